//! Pins the names of the fields and variants in a recording, so that a rename fails.
//!
//! It reads the recordings in `tests/pinned`, and notes the names that each type in them accepts:
//! all of its fields and variants, also those that no file has.

use crate::observation::Observer;
use crate::once::with_read_deduplication;
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{
    DeserializeSeed, EnumAccess, Error as _, IntoDeserializer, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Formatter;
use std::path::Path;

/// The bytes before the compressed content of a file.
const HEADER_BYTES: usize = 8;

thread_local! {
    /// Each field and variant, after the name of its type.
    static NAMES: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

fn note_names(owner: &str, separator: &str, names: &[&str]) {
    NAMES.with_borrow_mut(|all| {
        all.extend(names.iter().map(|name| format!("{owner}{separator}{name}")));
    });
}

/// A value of MessagePack. As a deserializer, it notes the names that it is asked for.
enum Value {
    Nil,
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Text(String),
    Bytes(Vec<u8>),
    List(Vec<Value>),
    Map(Vec<(Value, Value)>),
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a value of MessagePack")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Nil)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Signed(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(Value::Unsigned(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::Text(value.to_owned()))
    }

    fn visit_bytes<E>(self, value: &[u8]) -> Result<Value, E> {
        Ok(Value::Bytes(value.to_vec()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let items = std::iter::from_fn(|| items.next_element().transpose());
        items.collect::<Result<_, _>>().map(Value::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let entries = std::iter::from_fn(|| entries.next_entry().transpose());
        entries.collect::<Result<_, _>>().map(Value::Map)
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Value, D::Error> {
        from.deserialize_any(ValueVisitor)
    }
}

impl IntoDeserializer<'_> for Value {
    type Deserializer = Value;

    fn into_deserializer(self) -> Value {
        self
    }
}

impl<'de> Deserializer<'de> for Value {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self {
            Value::Nil => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(value),
            Value::Signed(value) => visitor.visit_i64(value),
            Value::Unsigned(value) => visitor.visit_u64(value),
            Value::Float(value) => visitor.visit_f64(value),
            Value::Text(value) => visitor.visit_string(value),
            Value::Bytes(value) => visitor.visit_byte_buf(value),
            Value::List(items) => visitor.visit_seq(SeqDeserializer::new(items.into_iter())),
            Value::Map(entries) => visitor.visit_map(MapDeserializer::new(entries.into_iter())),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if matches!(self, Value::Nil) { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        note_names(name, ".", fields);
        self.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        note_names(name, "::", variants);
        let entry = match self {
            Value::Map(mut entries) => entries.pop(),
            unit => Some((unit, Value::Nil)),
        };
        let Some((Value::Text(variant), content)) = entry else {
            return Err(Error::custom(format!("a variant of {name} has no name")));
        };
        visitor.visit_enum(Variant { owner: name, name: variant, content })
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct map identifier ignored_any
    }
}

/// A variant of the enum `owner`.
struct Variant {
    owner: &'static str,
    name: String,
    content: Value,
}

impl<'de> EnumAccess<'de> for Variant {
    type Error = Error;
    type Variant = Variant;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Variant), Error> {
        Ok((seed.deserialize(Value::Text(self.name.clone()))?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.content)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.content.deserialize_any(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        note_names(&format!("{}::{}", self.owner, self.name), ".", fields);
        self.content.deserialize_any(visitor)
    }
}

/// Reads every state of a recording.
fn read_states(file: &[u8]) {
    let content = zstd::decode_all(&file[HEADER_BYTES..]).expect("it is complete");
    let mut rest = &content[..];
    let _head: Value = rmp_serde::from_read(&mut rest).expect("a head");

    with_read_deduplication(|| {
        while !rest.is_empty() {
            let state: Value = rmp_serde::from_read(&mut rest).expect("MessagePack");
            Observer::deserialize(state).expect("a state");
        }
    });
}

#[test]
#[ignore = "slow"]
fn the_names_in_a_recording_stay() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/pinned");
    for name in ["attached.krec", "clients.krec", "faults.krec"] {
        read_states(&std::fs::read(folder.join(name)).expect("the recording is there"));
    }

    let names = Vec::from_iter(NAMES.take()).join("\n");
    let description = "Names may be added, and types renamed. A field or a variant that is renamed \
                       needs `#[serde(rename)]`, or earlier recordings lose it.";
    insta::with_settings!({ description => description, omit_expression => true }, {
        insta::assert_snapshot!("stored_names", names);
    });
}
