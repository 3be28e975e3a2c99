//! Types for the members of requests, with the ranges of numbers.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

use bytes::Bytes;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, MapAccess, Visitor};

use crate::error::Error;

/// Text that is borrowed from the request unless it contains escapes. (A plain `Option<Cow<str>>` would always copy:
/// serde only borrows if the field itself is a `Cow`.)
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

impl Text<'_> {
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn into_string(self) -> String {
        self.0.into_owned()
    }

    /// The text as a slice of the body if it was borrowed from there, otherwise as a copy.
    pub(crate) fn into_slice_of(self, body: &Bytes) -> Bytes {
        match self.0 {
            Cow::Borrowed(text) if body.as_ptr_range().contains(&text.as_ptr()) => body.slice_ref(text.as_bytes()),
            text => Bytes::from(text.into_owned()),
        }
    }
}

/// The text of an optional parameter. SQS treats empty text as absent.
pub(crate) fn given<'t>(text: Option<&'t Text<'_>>) -> Option<&'t str> {
    text.map(Text::as_str).filter(|text| !text.is_empty())
}

/// The text of a required parameter.
pub(crate) fn required<'t>(text: Option<&'t Text<'_>>, parameter: &str) -> Result<&'t str, Error> {
    given(text).ok_or_else(|| Error::missing(parameter))
}

/// The texts of a required list, which must not be empty.
pub(crate) fn required_list(texts: Option<Vec<Text<'_>>>, parameter: &str) -> Result<Vec<String>, Error> {
    let texts = texts.filter(|texts| !texts.is_empty());
    let texts = texts.ok_or_else(|| Error::missing(parameter))?;
    Ok(texts.into_iter().map(Text::into_string).collect())
}

/// Splits a text at its last slash. For short segments, this is several times as fast as `rsplit_once`.
pub(crate) fn split_last_segment(text: &str) -> Option<(&str, &str)> {
    let at = text.bytes().rposition(|byte| byte == b'/')?;
    Some((&text[..at], &text[at + 1..]))
}

/// An integer whose range has not been checked yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Integer(pub(crate) i64);

impl Integer {
    /// The number, if it is between `min` and `max`.
    pub(crate) fn within(self, min: u32, max: u32, parameter: &str, reason: &str) -> Result<u32, Error> {
        u32::try_from(self.0)
            .ok()
            .filter(|number| (min..=max).contains(number))
            .ok_or_else(|| Error::invalid_value(self.0, parameter, reason))
    }

    /// Like [`within`](Self::within), with `message` as the error message.
    pub(crate) fn within_or_message(self, min: u32, max: u32, message: &str) -> Result<u32, Error> {
        let within = self.within(min, max, "", "");
        within.map_err(|_| Error::invalid_parameter(message))
    }
}

impl<'de> Deserialize<'de> for Integer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct IntegerVisitor;

        impl Visitor<'_> for IntegerVisitor {
            type Value = Integer;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an Integer")
            }

            fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<Integer, E> {
                Ok(Integer(number))
            }

            fn visit_u64<E: serde::de::Error>(self, number: u64) -> Result<Integer, E> {
                // A saturated number is out of every range.
                Ok(Integer(i64::try_from(number).unwrap_or(i64::MAX)))
            }

            /// PHP and Lua write integers as floating-point numbers.
            #[expect(clippy::cast_possible_truncation, reason = "saturates, out of every range")]
            fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<Integer, E> {
                if number.fract() == 0.0 {
                    Ok(Integer(number as i64))
                } else {
                    Err(E::custom("NUMBER_VALUE cannot be converted to Integer"))
                }
            }

            fn visit_str<E: serde::de::Error>(self, _: &str) -> Result<Integer, E> {
                Err(E::custom("STRING_VALUE cannot be converted to Integer"))
            }
        }

        // Not `deserialize_i64`, whose error message for strings differs from AWS's.
        deserializer.deserialize_any(IntegerVisitor)
    }
}

/// A structure with named members. (A derived `Deserialize` also accepts a list of members in order of declaration,
/// which SQS does not.)
#[derive(Debug)]
pub(crate) struct Structure<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Structure<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct StructureVisitor<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for StructureVisitor<T> {
            type Value = Structure<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a structure")
            }

            fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Structure<T>, A::Error> {
                T::deserialize(MapAccessDeserializer::new(members)).map(Structure)
            }
        }

        deserializer.deserialize_map(StructureVisitor(PhantomData))
    }
}
