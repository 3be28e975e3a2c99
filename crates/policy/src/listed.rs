//! Elements of statements that can be negated, such as `Action` and `NotAction`.

use serde_json::Value;

/// The values of an element such as `Action` (`Only`), or of its negation such as `NotAction` (`AllBut`).
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum MatchList<T> {
    Only(Vec<T>),
    AllBut(Vec<T>),
}

impl<T> MatchList<T> {
    pub(crate) fn includes(&self, is_match: impl Fn(&T) -> bool) -> bool {
        match self {
            MatchList::Only(values) => values.iter().any(is_match),
            MatchList::AllBut(values) => !values.iter().any(is_match),
        }
    }
}

/// Reads a string or a list of strings.
pub(crate) fn texts(value: &Value) -> Result<Vec<String>, String> {
    let text = |value: &Value| value.as_str().map(str::to_owned);
    let texts = match value {
        Value::Array(values) => values.iter().map(text).collect(),
        value => text(value).map(|text| vec![text]),
    };
    texts.ok_or_else(|| "it must be a string or a list of strings".to_owned())
}
