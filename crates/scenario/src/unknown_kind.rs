//! The error for an unknown kind of fault, which suggests the kinds with similar names.

use std::fmt;

use strsim::normalized_damerau_levenshtein as similarity;

use crate::kind::Kind;

/// Longer names are cut to this length, because the comparison takes quadratic time. The names of kinds are far
/// shorter.
const MAX_CHARACTERS: usize = 60;
/// A name counts as similar with up to one wrong letter in four.
const MIN_SIMILARITY: f64 = 0.75;
const MAX_SUGGESTIONS: usize = 3;
/// The kinds that are suggested if no name is similar: a fault of a node, of the network, and of workers.
const EXAMPLES: [Kind; 3] = [Kind::Kill, Kind::Isolate, Kind::FailWorkers];

/// A name that matches no kind of fault.
pub(crate) struct UnknownKind<'n>(pub(crate) &'n str);

impl fmt::Display for UnknownKind<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name: String = self.0.chars().take(MAX_CHARACTERS).collect();
        write!(f, "`{}` is not a kind of fault", name.escape_debug())?;
        match &similar_kinds(&name.to_lowercase().replace(['_', ' '], "-"))[..] {
            [] => write!(f, ", such as {}.", alternatives(&EXAMPLES))?,
            similar => write!(f, ": did you mean {}?", alternatives(similar))?,
        }
        f.write_str(" docs/scenario-file.md lists all kinds")
    }
}

/// The kinds whose name or alias is nearly this one, or else those that have one of its words, in singular or plural.
/// The closest comes first.
fn similar_kinds(name: &str) -> Vec<Kind> {
    let closeness = |kind: Kind| {
        let names = kind.names();
        names.map(|it| similarity(name, &it)).fold(0.0, f64::max)
    };
    let shares_a_word = |kind: Kind| {
        let is_in_name = |kind_word: &str| {
            let mut words = name.split('-').map(|it| it.trim_end_matches('s'));
            words.any(|word| word == kind_word.trim_end_matches('s'))
        };
        kind.names().any(|it| it.split('-').any(is_in_name))
    };
    let mut kinds = Kind::ALL.to_vec();
    kinds.sort_by(|one, other| closeness(*other).total_cmp(&closeness(*one)));
    if closeness(kinds[0]) >= MIN_SIMILARITY {
        kinds.retain(|it| closeness(*it) >= MIN_SIMILARITY);
    } else {
        kinds.retain(|it| shares_a_word(*it));
    }
    kinds.truncate(MAX_SUGGESTIONS);
    kinds
}

/// `a`, `b` or `c`.
fn alternatives(kinds: &[Kind]) -> String {
    let names: Vec<String> = kinds.iter().map(|kind| format!("`{kind}`")).collect();
    match &names[..] {
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => names.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_kind_gets_the_similar_kinds_or_examples() {
        for (name, advice) in [
            ("kil", ": did you mean `kill`?"),
            ("crsh", ": did you mean `kill`?"),
            ("Power_Loss", ": did you mean `power-loss`?"),
            ("fail-worker", ": did you mean `fail-workers`?"),
            ("clocks", ": did you mean `clock-jump` or `clock-drift`?"),
            ("database", ", such as `kill`, `isolate` or `fail-workers`."),
        ] {
            assert_eq!(
                UnknownKind(name).to_string(),
                format!("`{name}` is not a kind of fault{advice} docs/scenario-file.md lists all kinds")
            );
        }
    }

    #[test]
    fn error_stays_short_for_a_common_word_and_for_a_long_name() {
        assert_eq!(similar_kinds("disk").len(), MAX_SUGGESTIONS);
        let message = UnknownKind(&"\u{1b}x".repeat(100_000)).to_string();
        assert!(message.len() < 400 && !message.contains('\u{1b}'), "{message}");
    }
}
