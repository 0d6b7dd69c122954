//! Lets the crate `jsonschema` read a [`Json`] without a copy. Each access pays into the `budget`.

use super::super::values::canonical_text;
use super::budget::{find_field, spend, spend_error};
use crate::json::Json;
use jsonschema::JsonType;
use jsonschema::json::{Array, JsonNumber, Node, NodeIdentity, Object};
use kafkarium_command::decimal::Decimal;
use serde_json::{Number, Value};
use std::borrow::Cow;
use std::collections::HashSet;
use std::iter::Map;
use std::slice::Iter;

/// The representation of records.
pub(super) struct Record;

impl jsonschema::json::Json for Record {
    type Node<'a> = Instance<'a>;
    type PreparedKey = String;
    type StringBuffer = ();
    const ACYCLIC: bool = true;

    fn prepare_key(key: &str) -> String {
        key.to_owned()
    }

    fn with_string_node<T>((): &mut (), text: &str, read: impl FnOnce(Instance<'_>) -> T) -> T {
        read(Instance(&text.into()))
    }
}

/// A value in a record.
#[derive(Clone, Copy)]
pub(super) struct Instance<'a>(pub &'a Json);

impl<'a> Instance<'a> {
    fn read(self) -> &'a Json {
        spend(1);
        self.0
    }
}

impl<'a> Node<'a, Record> for Instance<'a> {
    type Object = Fields<'a>;
    type Array = Items<'a>;
    type Number = Digits<'a>;

    fn as_object(&self) -> Option<Fields<'a>> {
        if let Json::Object(fields) = self.read() { Some(Fields(fields)) } else { None }
    }

    fn as_array(&self) -> Option<Items<'a>> {
        if let Json::List(items) = self.read() { Some(Items(items)) } else { None }
    }

    fn as_string(&self) -> Option<Cow<'a, str>> {
        let text = self.read().as_str()?;
        spend(text.len() / 64);
        Some(Cow::Borrowed(text))
    }

    fn as_number(&self) -> Option<Digits<'a>> {
        let number = self.read().as_number()?;
        spend(number.as_str().len() / 4);
        Some(Digits(number))
    }

    fn as_boolean(&self) -> Option<bool> {
        if let Json::Bool(value) = self.read() { Some(*value) } else { None }
    }

    fn is_null(&self) -> bool {
        matches!(self.read(), Json::Null)
    }

    fn json_type(&self) -> JsonType {
        match self.read() {
            Json::Null => JsonType::Null,
            Json::Bool(_) => JsonType::Boolean,
            Json::Number(_) => JsonType::Number,
            Json::Text(_) => JsonType::String,
            Json::List(_) => JsonType::Array,
            Json::Object(_) => JsonType::Object,
        }
    }

    /// Only errors need it, because `assertions` compares values. A message finds its value by the
    /// error's path.
    fn to_value(&self) -> Cow<'a, Value> {
        spend_error();
        Cow::Owned(Value::Null)
    }

    fn identity(&self) -> Option<NodeIdentity> {
        Some(NodeIdentity::new(std::ptr::from_ref(self.read()).addr()))
    }
}

pub(super) struct Fields<'a>(&'a [(String, Json)]);

impl<'a> Object<'a, Record> for Fields<'a> {
    type Node = Instance<'a>;
    type MemberName = &'a str;
    type MembersIter =
        Map<Iter<'a, (String, Json)>, fn(&'a (String, Json)) -> (&'a str, Instance<'a>)>;

    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, name: &String) -> Option<Instance<'a>> {
        find_field(self.0, name).map(Instance)
    }

    fn members(&self) -> Self::MembersIter {
        self.0.iter().map(|(name, value)| {
            spend(1 + name.len() / 32);
            (name.as_str(), Instance(value))
        })
    }
}

pub(super) struct Items<'a>(&'a [Json]);

impl<'a> Array<'a, Record> for Items<'a> {
    type Node = Instance<'a>;
    type ElementsIter = Map<Iter<'a, Json>, fn(&'a Json) -> Instance<'a>>;

    fn len(&self) -> usize {
        self.0.len()
    }

    fn elements(&self) -> Self::ElementsIter {
        self.0.iter().map(|item| Instance(Instance(item).read()))
    }

    fn is_unique(&self) -> bool {
        let mut seen = HashSet::new();
        self.0.iter().all(|item| seen.insert(paid_canonical_text(item)))
    }
}

pub(super) fn paid_canonical_text(value: &Json) -> String {
    let text = canonical_text(value);
    spend(4 + text.len() / 2);
    text
}

/// A number. The validator only asks whether it is an integer.
pub(super) struct Digits<'a>(&'a Decimal);

impl JsonNumber for Digits<'_> {
    fn as_u64(&self) -> Option<u64> {
        self.0.as_str().parse().ok()
    }

    fn as_i64(&self) -> Option<i64> {
        self.0.to_i64()
    }

    fn as_f64(&self) -> Option<f64> {
        Some(self.0.to_f64())
    }

    fn as_str(&self) -> Cow<'_, str> {
        Cow::Borrowed(self.0.as_str())
    }

    fn to_number(&self) -> Cow<'_, Number> {
        Cow::Owned(
            Number::from_f64(self.0.to_f64().clamp(f64::MIN, f64::MAX)).expect("it is finite"),
        )
    }

    fn is_integer(&self) -> bool {
        self.0.is_integer()
    }
}
