//! Elements of statements that can be negated, such as `Action` and `NotAction`.

use serde_json::Value;

/// The values of such an element.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum MatchList<T> {
    These(Vec<T>),
    AllBut(Vec<T>),
}

impl<T> MatchList<T> {
    pub(crate) fn has(&self, is: impl Fn(&T) -> bool) -> bool {
        match self {
            MatchList::These(these) => these.iter().any(is),
            MatchList::AllBut(these) => !these.iter().any(is),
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
