//! Policy variables, such as `${aws:username}` and `${aws:username, 'nobody'}`.

use crate::condition_key::{ConditionKey, Context, ContextValue};
use crate::wildcard::Pattern;

/// `${*}`, `${?}` and `${$}` stand for the literal characters.
const SPECIAL_CHARACTERS: [&str; 3] = ["*", "?", "$"];

/// The values of condition keys and variables for one request.
#[derive(Clone, Copy)]
pub(crate) struct Values<'r> {
    pub(crate) context: &'r Context<'r>,
    /// Whether the default values of variables apply. If not, a variable with a default value matches nothing.
    pub(crate) applies_defaults: bool,
}

/// A reference to a condition key.
#[derive(Clone, Copy)]
pub(crate) struct Variable<'t> {
    pub(crate) key: &'t str,
    /// The value if the request lacks the key.
    pub(crate) default: Option<&'t str>,
}

impl<'t> Variable<'t> {
    /// Parses the text between the braces.
    fn parse(text: &'t str) -> Variable<'t> {
        let with_default = text.split_once(',').and_then(|(key, default)| {
            let default = default.trim().strip_prefix('\'')?.strip_suffix('\'')?;
            Some((key.trim(), Some(default)))
        });
        let (key, default) = with_default.unwrap_or((text, None));
        Variable { key, default }
    }

    /// All variables in a text.
    pub(crate) fn all_in(text: &'t str) -> impl Iterator<Item = Variable<'t>> {
        let starts = text.split("${").skip(1);
        let names = starts.map(|rest| rest.split_once('}').map_or(rest, |(name, _)| name));
        let names = names.filter(|name| !SPECIAL_CHARACTERS.contains(name));
        names.map(Variable::parse)
    }
}

enum Part<'t> {
    Written(&'t str),
    Value(&'t str),
}

impl Values<'_> {
    /// Replaces variables by the request's values. `None` if one of them has no value: such a text matches nothing.
    pub(crate) fn filled_in(self, text: &str) -> Option<String> {
        let mut filled = String::new();
        self.fill_in(text, |part| {
            filled.push_str(match part {
                Part::Written(text) | Part::Value(text) => text,
            });
        })?;
        Some(filled)
    }

    /// Like [`filled_in`](Self::filled_in), for a text in which `*` and `?` are wildcards. In the request's values,
    /// these characters are literal.
    pub(crate) fn pattern(self, text: &str) -> Option<Pattern> {
        let mut pattern = Pattern::default();
        self.fill_in(text, |part| match part {
            Part::Written(text) => pattern.add(text),
            Part::Value(text) => pattern.add_literally(text),
        })?;
        Some(pattern)
    }

    fn fill_in(self, text: &str, mut add: impl FnMut(Part<'_>)) -> Option<()> {
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("${") {
            let (name, after) = after.split_once('}')?;
            add(Part::Written(before));
            if SPECIAL_CHARACTERS.contains(&name) {
                add(Part::Value(name));
            } else {
                add(Part::Value(&self.variable_value(name)?));
            }
            rest = after;
        }
        add(Part::Written(rest));
        Some(())
    }

    fn variable_value(self, text: &str) -> Option<String> {
        let Variable { key, default } =
            if self.applies_defaults { Variable::parse(text) } else { Variable { key: text, default: None } };
        match ConditionKey::named(key).as_ref().and_then(self.context) {
            Some(ContextValue::One(value)) => Some(value),
            Some(ContextValue::Many(_)) => None,
            None => default.map(str::to_owned),
        }
    }
}
