//! JSON whose objects keep the order of their members, since SNS reports the first error in the text of a policy.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

/// A JSON value.
#[derive(Debug)]
pub(crate) enum Json {
    Object(Vec<Member>),
    Array(Vec<Json>),
    /// Neither an object nor an array.
    Scalar(Value),
}

/// A name and its value. If an object repeats a name, the last member counts.
pub(crate) type Member = (String, Json);

impl Json {
    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            Json::Scalar(value) => value.as_str(),
            Json::Object(_) | Json::Array(_) => None,
        }
    }

    pub(crate) fn as_object(&self) -> Option<&[Member]> {
        match self {
            Json::Object(members) => Some(members),
            Json::Scalar(_) | Json::Array(_) => None,
        }
    }

    pub(crate) fn to_value(&self) -> Value {
        match self {
            Json::Object(members) => {
                let members = members.iter();
                members.map(|(name, it)| (name.clone(), it.to_value())).collect()
            }
            Json::Array(elements) => elements.iter().map(Json::to_value).collect(),
            Json::Scalar(value) => value.clone(),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(JsonVisitor)
    }
}

struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Scalar(Value::Null))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Scalar(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(Json::Scalar(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        Ok(Json::Scalar(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        Ok(Json::Scalar(value.into()))
    }

    fn visit_str<E>(self, value: &str) -> Result<Json, E> {
        Ok(Json::Scalar(value.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Json, A::Error> {
        let elements = std::iter::from_fn(|| array.next_element().transpose());
        elements.collect::<Result<_, _>>().map(Json::Array)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Json, A::Error> {
        let mut by_name = BTreeMap::new();
        let mut position = 0_usize;
        while let Some((name, value)) = object.next_entry::<String, Json>()? {
            by_name.insert(name, (position, value));
            position += 1;
        }
        let mut members: Vec<_> = by_name.into_iter().collect();
        members.sort_by_key(|(_, (position, _))| *position);
        let members = members.into_iter().map(|(name, (_, value))| (name, value));
        Ok(Json::Object(members.collect()))
    }
}
