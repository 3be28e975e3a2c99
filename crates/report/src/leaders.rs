//! Finds the leader of each term of a run. A node states its role together with its term, so a term has two leaders
//! only if a planted bug has elected two.

use serde::Serialize;
use zonemq_recording::Role;

use crate::figures::seconds;
use crate::timeline::Timeline;

/// The number of terms that the line for a terminal names.
const MAX_NAMED: usize = 8;

/// A term of the cluster's own group, and the time for which its leader was the latest one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct LedTerm {
    term: u64,
    node: usize,
    from: u64,
    /// When the node gave up its role, or the next leader took over. A leader that is cut off learns of that only later.
    to: u64,
}

impl Timeline {
    /// The terms that had a leader, in order.
    pub(crate) fn leaders(&self) -> Vec<LedTerm> {
        let mut terms: Vec<LedTerm> = Vec::new();
        for change in &self.roles {
            // A node that is asked late may still call itself the leader of an earlier term.
            let is_deposed = |it: &LedTerm| it.term > change.term && it.to > change.at;
            let is_new = change.role == Role::Leader && !terms.last().is_some_and(is_deposed);
            if let Some(last) = terms.last_mut().filter(|it| is_new || it.node == change.node) {
                last.to = last.to.min(change.at);
            }
            terms.extend(is_new.then_some(LedTerm {
                term: change.term,
                node: change.node,
                from: change.at,
                to: self.end.max(change.at),
            }));
        }
        terms
    }

    /// The leaders in one line, unless there was none.
    pub(crate) fn leaders_line(&self) -> Option<String> {
        let terms = self.leaders();
        let named = terms.iter().take(MAX_NAMED).filter_map(|it| {
            let name = &self.nodes.get(it.node)?.name;
            Some(format!("{name} in term {} from {:.1} s", it.term, seconds(it.from)))
        });
        let more = (terms.len() > MAX_NAMED).then(|| format!("and {} more", terms.len() - MAX_NAMED));
        let all: Vec<String> = named.chain(more).collect();
        (!all.is_empty()).then(|| format!("leaders: {}", all.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use zonemq_recording::RoleChange;

    use super::*;

    #[test]
    fn term_ends_with_the_next_election_although_its_leader_has_not_heard_of_that() {
        let roles = [
            (0, 1, Role::Leader, 2),
            (3, 0, Role::Leader, 3),
            (4, 2, Role::Leader, 1),
            (8, 1, Role::Follower, 3),
            (9, 0, Role::Down, 3),
            (10, 1, Role::Leader, 5),
        ];
        let roles = roles.map(|(at, node, role, term)| RoleChange { at, node, role, term });
        let run = Timeline { roles: roles.to_vec(), end: 20, ..Timeline::default() };
        let led = run.leaders().into_iter().map(|it| (it.term, it.node, it.from, it.to));
        assert_eq!(Vec::from_iter(led), [(2, 1, 0, 3), (3, 0, 3, 9), (5, 1, 10, 20)]);
    }
}
