//! The parameters of a request. Lists are numbered under `member`, maps under `entry`.

use std::collections::BTreeMap;

/// Parameters by name. For a nested structure, without its prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Parameters(pub(crate) BTreeMap<String, String>);

impl Parameters {
    /// The value of a parameter, which may be empty.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// The value of a parameter, if it is not empty.
    pub(crate) fn given(&self, name: &str) -> Option<&str> {
        self.text(name).filter(|text| !text.is_empty())
    }

    /// The elements below a prefix, in the order of their numbers.
    fn numbered(&self, path: &str) -> Vec<Parameters> {
        let mut found: BTreeMap<u32, Parameters> = BTreeMap::new();
        for (name, value) in &self.0 {
            let rest = name.strip_prefix(path).and_then(|it| it.strip_prefix('.'));
            let Some(rest) = rest else { continue };
            let (number, rest) = rest.split_once('.').unwrap_or((rest, ""));
            if let Ok(number) = number.parse() {
                let element = found.entry(number).or_default();
                element.0.insert(rest.to_owned(), value.clone());
            }
        }
        found.into_values().collect()
    }

    /// Whether a list is in the request. SDKs write an empty list as its name without a value.
    pub(crate) fn has_list(&self, name: &str) -> bool {
        self.text(name).is_some() || !self.list(name).is_empty()
    }

    /// The elements of a list.
    pub(crate) fn list(&self, name: &str) -> Vec<Parameters> {
        self.numbered(&format!("{name}.member"))
    }

    /// The elements of a list of strings.
    pub(crate) fn texts(&self, name: &str) -> Vec<String> {
        let elements = self.list(name).into_iter();
        elements.filter_map(|mut element| element.0.remove("")).collect()
    }

    /// The entries of a map.
    pub(crate) fn entries(&self, name: &str) -> Vec<Parameters> {
        self.numbered(&format!("{name}.entry"))
    }

    /// A map from strings to strings.
    pub(crate) fn map(&self, name: &str) -> BTreeMap<String, String> {
        let entries = self.entries(name).into_iter();
        let pairs =
            entries.filter_map(|mut entry| Some((entry.0.remove("key")?, entry.0.remove("value").unwrap_or_default())));
        pairs.collect()
    }
}
