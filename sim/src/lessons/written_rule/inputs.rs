//! The inputs of the two rules, the answers of the Raft paper, and the table on which a written rule is compared with
//! them.

use std::collections::BTreeSet;
use std::fmt;

use zonemq_lessons::{Decision, WrittenRule};

/// Longer than any factor with which a student would weigh the term against the index.
const HUGE_INDEX: u64 = 1 << 40;
const TERMS: [u64; 6] = [1, 2, 3, 4, 5, 100];
const INDEXES: [u64; 6] = [1, 2, 3, 4, 5, HUGE_INDEX];
/// A share such as 55 or 51 percent equals a majority in small clusters only.
const SIZES: [u64; 11] = [1, 2, 3, 4, 5, 6, 7, 11, 20, 101, 100_001];
/// At most this many numbers from the rule's text are also tried as inputs, because each one enlarges the table.
const MAX_LITERALS: usize = 3;
/// The range of these numbers. Smaller ones are in every table, and larger ones would let the rule overflow.
const LITERAL_RANGE: std::ops::RangeInclusive<u64> = 5..=1_000_000;

/// The values for which a rule is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Inputs {
    /// The term and the index of the last entry of the candidate's log, and of the voter's. An empty log has 0 and 0.
    Vote { candidate: (u64, u64), voter: (u64, u64) },
    /// `copies` includes the leader's own.
    Commit { copies: u64, nodes: u64, entry_term: u64, current_term: u64 },
}

/// The variables of a rule.
pub(super) const fn names(decision: Decision) -> [&'static str; 4] {
    match decision {
        Decision::Vote => ["their_term", "their_index", "my_term", "my_index"],
        Decision::Commit => ["copies", "nodes", "entry_term", "current_term"],
    }
}

impl Inputs {
    /// Each variable with its value.
    pub(super) fn named(self) -> impl Iterator<Item = (&'static str, u64)> {
        let (decision, values) = match self {
            Inputs::Vote { candidate, voter } => (Decision::Vote, [candidate.0, candidate.1, voter.0, voter.1]),
            Inputs::Commit { copies, nodes, entry_term, current_term } => {
                (Decision::Commit, [copies, nodes, entry_term, current_term])
            }
        };
        names(decision).into_iter().zip(values)
    }

    /// The answer of the paper: section 5.4.1 for votes, and the last rule for leaders in figure 2 for commits.
    pub(super) fn paper_answer(self) -> bool {
        match self {
            Inputs::Vote { candidate, voter } => candidate >= voter,
            Inputs::Commit { copies, nodes, entry_term, current_term } => {
                2 * copies > nodes && entry_term == current_term
            }
        }
    }

    /// Inputs that Raft can produce, the simplest first. In particular, no entry has a later term than its leader.
    pub(super) fn table(rule: &WrittenRule) -> Vec<Inputs> {
        let literals = literals_in(&rule.text);
        let with_literals = |usual: &[u64]| -> BTreeSet<u64> { usual.iter().chain(&literals).copied().collect() };
        let mut table = Vec::new();
        let terms = with_literals(&TERMS);
        match rule.decision {
            Decision::Vote => {
                let mut logs = vec![(0, 0)];
                let indexes = with_literals(&INDEXES);
                for &term in &terms {
                    logs.extend(indexes.iter().map(|&index| (term, index)));
                }
                for &candidate in &logs {
                    table.extend(logs.iter().map(|&voter| Inputs::Vote { candidate, voter }));
                }
            }
            Decision::Commit => {
                let sizes = with_literals(&SIZES).into_iter().flat_map(|nodes| {
                    let half = nodes / 2;
                    let copies = with_literals(&[1, 2, 3, 4, 5, 6, half, half + 1, half + 2, nodes - 1, nodes]);
                    let possible = copies.into_iter().filter(move |it| (1..=nodes).contains(it));
                    possible.map(move |it| (it, nodes))
                });
                for (copies, nodes) in sizes {
                    for &current_term in &terms {
                        let earlier = terms.range(..=current_term);
                        table.extend(earlier.map(|&entry_term| Inputs::Commit {
                            copies,
                            nodes,
                            entry_term,
                            current_term,
                        }));
                    }
                }
            }
        }
        table.sort_by_key(|inputs| inputs.named().map(|(_, value)| value).sum::<u64>());
        table
    }

    /// A sentence about a rule that gives another answer than the paper for these inputs.
    pub(super) fn difference(self) -> String {
        let paper = self.paper_answer();
        format!("For {self}, your rule says {}, and the paper says {paper}.", !paper)
    }
}

/// The smallest numbers in the text of a rule, each with its successor, because the rule's answer may change there.
fn literals_in(text: &str) -> Vec<u64> {
    let words = text.split(|it: char| !it.is_ascii_digit() && it != '_');
    let numbers = words.filter_map(|word| word.replace('_', "").parse().ok());
    let numbers: BTreeSet<u64> = numbers.filter(|it| LITERAL_RANGE.contains(it)).collect();
    let first = numbers.into_iter().take(MAX_LITERALS);
    first.flat_map(|it| [it, it + 1]).collect()
}

impl fmt::Display for Inputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = self.named().map(|(name, value)| format!("{name} = {value}"));
        f.write_str(&values.collect::<Vec<_>>().join(", "))
    }
}
