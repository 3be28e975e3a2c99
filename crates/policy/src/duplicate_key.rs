//! Finds duplicate keys in JSON. Parsers keep one of the values, but not all of them keep the same one.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

/// The first key that occurs twice in an object.
pub(crate) fn duplicate_key_in(json: &str) -> Option<String> {
    let found: Result<Repeated, _> = serde_json::from_str(json);
    found.ok()?.0
}

struct Repeated(Option<String>);

impl<'de> Deserialize<'de> for Repeated {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Repeated, D::Error> {
        deserializer.deserialize_any(Finder)
    }
}

struct Finder;

impl<'de> Visitor<'de> for Finder {
    type Value = Repeated;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Repeated, A::Error> {
        let mut seen = BTreeSet::new();
        let mut found = None;
        while let Some((key, Repeated(nested))) = map.next_entry::<String, Repeated>()? {
            let is_repeated = seen.contains(&key);
            found = found.or(is_repeated.then(|| key.clone())).or(nested);
            seen.insert(key);
        }
        Ok(Repeated(found))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Repeated, A::Error> {
        let mut found = None;
        while let Some(Repeated(nested)) = list.next_element()? {
            found = found.or(nested);
        }
        Ok(Repeated(found))
    }

    fn visit_bool<E>(self, _: bool) -> Result<Repeated, E> {
        Ok(Repeated(None))
    }

    fn visit_i64<E>(self, _: i64) -> Result<Repeated, E> {
        Ok(Repeated(None))
    }

    fn visit_u64<E>(self, _: u64) -> Result<Repeated, E> {
        Ok(Repeated(None))
    }

    fn visit_f64<E>(self, _: f64) -> Result<Repeated, E> {
        Ok(Repeated(None))
    }

    fn visit_str<E>(self, _: &str) -> Result<Repeated, E> {
        Ok(Repeated(None))
    }

    fn visit_unit<E>(self) -> Result<Repeated, E> {
        Ok(Repeated(None))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_keys_are_found_despite_escapes() {
        for (json, found) in [
            (r#"{"a": 1, "b": {"a": [true, null, -1, 0.5]}}"#, None),
            (r#"[{"a": 1}, {"a": 2}]"#, None),
            (r#"{"a": 1, "a": 2}"#, Some("a")),
            (r#"{"a": 1, "\u0061": 2}"#, Some("a")),
            (r#"{"a": [{"b": {"c": "", "c": ""}}]}"#, Some("c")),
        ] {
            assert_eq!(duplicate_key_in(json).as_deref(), found, "{json}");
        }
    }
}
