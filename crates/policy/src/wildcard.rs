//! Patterns with the wildcards `*` (any text) and `?` (one character).

/// A pattern. A `*` or `?` from the value of a variable is not a wildcard.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pattern(Vec<Symbol>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Symbol {
    Anything,
    AnyCharacter,
    Character(char),
}

impl Pattern {
    /// Appends text in which `*` and `?` are wildcards.
    pub(crate) fn add(&mut self, text: &str) {
        self.0.extend(text.chars().map(|character| match character {
            '*' => Symbol::Anything,
            '?' => Symbol::AnyCharacter,
            _ => Symbol::Character(character),
        }));
    }

    /// Appends literal text.
    pub(crate) fn add_literally(&mut self, text: &str) {
        self.0.extend(text.chars().map(Symbol::Character));
    }

    fn of(text: &str) -> Pattern {
        let mut pattern = Pattern::default();
        pattern.add(text);
        pattern
    }

    pub(crate) fn matches(&self, text: &str) -> bool {
        matches(text, &self.0)
    }

    /// Whether an ARN matches the pattern. The first five parts of the ARN are compared separately.
    pub(crate) fn matches_arn(&self, arn: &str) -> bool {
        let is_colon = |symbol: &Symbol| *symbol == Symbol::Character(':');
        let mut parts = arn.splitn(6, ':');
        let mut patterns = self.0.splitn(6, is_colon);
        loop {
            match (parts.next(), patterns.next()) {
                (None, None) => return true,
                (Some(part), Some(pattern)) if matches(part, pattern) => {}
                _ => return false,
            }
        }
    }
}

/// Whether a text matches a pattern in which `*` and `?` are wildcards.
pub(crate) fn is_like(text: &str, pattern: &str) -> bool {
    if pattern == "*" || !pattern.contains(['*', '?']) {
        return pattern == "*" || pattern == text;
    }
    Pattern::of(pattern).matches(text)
}

/// Whether a text matches a pattern. Takes at most as many steps as the product of both lengths.
fn matches(text: &str, pattern: &[Symbol]) -> bool {
    let text: Vec<char> = text.chars().collect();
    let mut in_text = 0;
    let mut in_pattern = 0;
    // The position of the last `*`, and the end of the text that it has matched so far.
    let mut star: Option<(usize, usize)> = None;
    while in_text < text.len() {
        match pattern.get(in_pattern) {
            Some(Symbol::Anything) => {
                star = Some((in_pattern, in_text));
                in_pattern += 1;
            }
            Some(symbol) if matches!(symbol, Symbol::AnyCharacter) || *symbol == Symbol::Character(text[in_text]) => {
                in_text += 1;
                in_pattern += 1;
            }
            _ => {
                let Some((position, matched_until)) = star else {
                    return false;
                };
                star = Some((position, matched_until + 1));
                in_text = matched_until + 1;
                in_pattern = position + 1;
            }
        }
    }
    let mut rest = pattern[in_pattern..].iter();
    rest.all(|symbol| *symbol == Symbol::Anything)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_match_any_text_or_one_character() {
        for (text, pattern) in [
            ("", ""),
            ("", "*"),
            ("orders", "orders"),
            ("orders", "o*s"),
            ("orders", "*"),
            ("orders", "??????"),
            ("aab", "*ab"),
            ("é", "?"),
        ] {
            assert!(is_like(text, pattern), "{text} {pattern}");
        }
        for (text, pattern) in [("", "?"), ("orders", "order"), ("orders", "o*x"), ("Orders", "orders")] {
            assert!(!is_like(text, pattern), "{text} {pattern}");
        }
        let explosive = "a*".repeat(1_000) + "b";
        assert!(!is_like(&"a".repeat(5_000), &explosive));
    }

    #[test]
    fn wildcard_in_an_arn_matches_only_within_one_arn_field() {
        let arn = "arn:aws:sqs:us-east-1:111111111111:orders";
        assert!(Pattern::of("arn:aws:sqs:*:111111111111:*").matches_arn(arn));
        assert!(!Pattern::of("arn:aws:sqs:*").matches_arn(arn));
        assert!(Pattern::of("arn:aws:s3:::b/*").matches_arn("arn:aws:s3:::b/a:c"));
    }

    #[test]
    fn asterisk_in_the_value_of_a_policy_variable_is_not_a_wildcard() {
        let mut pattern = Pattern::of("queue-");
        pattern.add_literally("*");
        assert!(pattern.matches("queue-*") && !pattern.matches("queue-a"));
        pattern.add("*");
        assert!(pattern.matches("queue-*b") && !pattern.matches("queue-b"));
    }
}
