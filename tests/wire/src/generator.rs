//! A deserializer without input: it makes up a value of any type, and describes it.
//!
//! Options are present, collections have one element, and numbers and strings count up.

use std::any::type_name;

use serde::de::value::U32Deserializer;
use serde::de::{DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess, Visitor};
use serde_json::{Error, Value};

type Names = &'static [&'static str];

#[derive(Default)]
pub(crate) struct Generator<'a> {
    /// Values that are not made up, by the end of their type's name.
    pub(crate) given: &'a [(&'static str, Value)],
    /// The variant of each enum, in the order in which they occur. Further enums get their first variant.
    pub(crate) choices: &'a [u32],
    /// The enums that have occurred, with their variants.
    pub(crate) enums: Vec<(&'static str, Names)>,
    pub(crate) description: String,
    pub(crate) counter: u8,
}

impl Generator<'_> {
    fn write(&mut self, text: &str) {
        self.description.push_str(text);
    }

    /// A number that fits into every numeric type.
    fn number(&mut self) -> u8 {
        self.counter = self.counter % 99 + 1;
        self.counter
    }

    fn given<T>(&mut self) -> Option<Value> {
        let (_, value) = self.given.iter().find(|(name, _)| type_name::<T>().ends_with(name))?;
        self.write("given");
        Some(value.clone())
    }

    /// Visits an element for each name. Only fields have names that are not empty.
    fn elements<'de, V: Visitor<'de>>(
        &mut self,
        [open, close]: [&str; 2],
        names: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if let Some(value) = self.given::<V::Value>() {
            return value.deserialize_any(visitor);
        }
        self.write(open);
        let value = visitor.visit_seq(Elements { generator: self, names, next: 0 });
        self.write(close);
        value
    }
}

/// Defines methods that visit the next number. The description includes its type.
macro_rules! numbers {
    ($($method:ident),*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let number = self.number();
            self.write(&stringify!($method).replace("deserialize_", &number.to_string()));
            visitor.visit_u8(number)
        }
    )*};
}

/// Defines methods that visit the next number as text.
macro_rules! strings {
    ($($method:ident),*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let text = self.number().to_string();
            self.write(&format!("{text:?}"));
            visitor.visit_string(text)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Generator<'_> {
    type Error = Error;

    numbers! { deserialize_u8, deserialize_u16, deserialize_u32, deserialize_u64, deserialize_u128 }
    numbers! { deserialize_i8, deserialize_i16, deserialize_i32, deserialize_i64, deserialize_i128 }
    numbers! { deserialize_f32, deserialize_f64 }
    strings! { deserialize_str, deserialize_string, deserialize_bytes, deserialize_byte_buf }
    serde::forward_to_deserialize_any! { char identifier ignored_any }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let missing = || Error::custom(format!("{} needs a given value", type_name::<V::Value>()));
        self.given::<V::Value>().ok_or_else(missing)?.deserialize_any(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.write("true");
        visitor.visit_bool(true)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.write("?");
        visitor.visit_some(self)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.write("()");
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        // On the wire, a `RawValue` is the same as a `Value`.
        if name.ends_with("::RawValue")
            && let Some(value) = self.given::<Value>()
        {
            return value.deserialize_newtype_struct(name, visitor);
        }
        self.deserialize_tuple_struct(name, 1, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.write(name);
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.elements(["(", ")"], &vec![""; length], visitor)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.elements(["[", "]"], &[""], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: Names, visitor: V) -> Result<V::Value, Error> {
        self.elements(["{", "}"], fields, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        // A struct with a flattened field asks for a map too, and does not name its fields.
        if !type_name::<V::Value>().contains("Map<") {
            return self.deserialize_any(visitor);
        }
        self.write("{");
        let value = visitor.visit_map(Elements { generator: self, names: &[""], next: 0 });
        self.write("}");
        value
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, variants: Names, visitor: V) -> Result<V::Value, Error> {
        let index = self.choices.get(self.enums.len()).copied().unwrap_or(0);
        self.enums.push((type_name::<V::Value>(), variants));
        self.write(variants[index as usize]);
        visitor.visit_enum(Variant(self, index))
    }
}

struct Elements<'g, 'a> {
    generator: &'g mut Generator<'a>,
    names: &'g [&'g str],
    next: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_, '_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some(name) = self.names.get(self.next) else {
            return Ok(None);
        };
        if self.next > 0 {
            self.generator.write(", ");
        }
        if !name.is_empty() {
            self.generator.write(&format!("{name}: "));
        }
        self.next += 1;
        seed.deserialize(&mut *self.generator).map(Some)
    }
}

impl<'de> MapAccess<'de> for Elements<'_, '_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.generator.write(": ");
        seed.deserialize(&mut *self.generator)
    }
}

struct Variant<'g, 'a>(&'g mut Generator<'a>, u32);

impl<'de> EnumAccess<'de> for Variant<'_, '_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(U32Deserializer::<Error>::new(self.1))?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, '_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        self.0.write("(");
        let value = seed.deserialize(&mut *self.0);
        self.0.write(")");
        value
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_struct("", fields, visitor)
    }
}
