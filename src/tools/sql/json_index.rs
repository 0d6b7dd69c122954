//! Finds the members of JSON objects and arrays, and keeps them for the last few texts: a record is
//! parsed once, however many of its fields a query reads.
//!
//! Invariant: a text has an index only if SQLite reads the same members in it. JSON5, names with
//! escapes and very deep nesting are left to SQLite.

use serde::de::{Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;
use std::ops::Range;

/// How many texts keep their index: a value, and the parts of it in `value->'items'->0->>'sku'`.
const CACHED_TEXTS: usize = 4;
/// SQLite treats JSON that is nested more deeply as malformed (`JSON_MAX_DEPTH`).
const SQLITE_DEPTH_MAX: usize = 1_000;

/// Selects a member of an object or an array.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JsonPathStep<'a> {
    Name(&'a str),
    Index(usize),
}

/// What a text is at its top level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JsonKind {
    Object,
    Array,
    Scalar,
}

/// The byte positions of a member in its text. In an array the name is empty.
#[derive(Debug)]
struct JsonMember {
    name: Range<usize>,
    value: Range<usize>,
}

/// A JSON text with the positions of its top-level members.
#[derive(Debug, Default)]
pub(super) struct JsonIndex {
    text: String,
    /// `None` if the text has no index.
    kind: Option<JsonKind>,
    members: Vec<JsonMember>,
    /// The number of the cache's last lookup of this text.
    last_lookup: u64,
}

impl JsonIndex {
    /// The JSON text of a member. Of members with the same name SQLite takes the first.
    pub(crate) fn member(&self, step: JsonPathStep<'_>) -> Option<&str> {
        let member = match (self.kind?, step) {
            (JsonKind::Object, JsonPathStep::Name(name)) => {
                self.members.iter().find(|member| self.name(member) == name)
            }
            (JsonKind::Array, JsonPathStep::Index(index)) => self.members.get(index),
            _ => None,
        };
        member.map(|member| &self.text[member.value.clone()])
    }

    /// Reduces an object to the members that have these names, and returns its new text; `None` if
    /// it is no object.
    pub(crate) fn project(&mut self, names: &[String]) -> Option<String> {
        if self.kind != Some(JsonKind::Object) {
            return None;
        }

        let mut object = String::with_capacity(self.text.len());
        object.push('{');
        self.members
            .retain(|member| names.iter().any(|name| *name == self.text[member.name.clone()]));
        for member in &mut self.members {
            if object.len() > 1 {
                object.push(',');
            }

            // The member is copied from the quote before its name, and its positions move with it.
            let from = member.name.start - 1;
            let to = object.len();
            object.push_str(&self.text[from..member.value.end]);
            for range in [&mut member.name, &mut member.value] {
                *range = range.start - from + to..range.end - from + to;
            }
        }
        object.push('}');

        object.clone_into(&mut self.text);
        Some(object)
    }

    fn name(&self, member: &JsonMember) -> &str {
        &self.text[member.name.clone()]
    }

    /// Indexes another text, in the same buffers.
    fn replace(&mut self, text: &str) {
        text.clone_into(&mut self.text);
        self.members.clear();

        let mut parser = serde_json::Deserializer::from_str(text);
        let kind = if text.trim_ascii_start().starts_with(['{', '[']) {
            parser.deserialize_any(MemberCollector { text, members: &mut self.members })
        } else {
            parser.deserialize_ignored_any(IgnoredAny).map(|_| JsonKind::Scalar)
        };
        self.kind = match kind {
            Ok(kind) if parser.end().is_ok() && !may_be_too_deep(text) => Some(kind),
            _ => None,
        };
    }
}

fn may_be_too_deep(json: &str) -> bool {
    json.len() >= 2 * SQLITE_DEPTH_MAX
        && json.bytes().filter(|byte| matches!(byte, b'{' | b'[')).count() >= SQLITE_DEPTH_MAX
}

/// Records the positions of the members while serde_json checks the text.
struct MemberCollector<'a> {
    text: &'a str,
    members: &'a mut Vec<JsonMember>,
}

impl MemberCollector<'_> {
    /// The position of a slice of the text.
    fn range_of(&self, slice: &str) -> Range<usize> {
        let start = slice.as_ptr().addr() - self.text.as_ptr().addr();
        start..start + slice.len()
    }
}

impl<'de> Visitor<'de> for MemberCollector<'de> {
    type Value = JsonKind;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<JsonKind, A::Error> {
        // A name with escapes cannot be borrowed, and is an error.
        while let Some((name, value)) = object.next_entry::<&str, &RawValue>()? {
            self.members
                .push(JsonMember { name: self.range_of(name), value: self.range_of(value.get()) });
        }
        Ok(JsonKind::Object)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<JsonKind, A::Error> {
        while let Some(value) = array.next_element::<&RawValue>()? {
            self.members.push(JsonMember { name: 0..0, value: self.range_of(value.get()) });
        }
        Ok(JsonKind::Array)
    }
}

/// The indexes of the texts that were used last.
#[derive(Debug, Default)]
pub(super) struct JsonIndexCache {
    indexes: [JsonIndex; CACHED_TEXTS],
    lookups: u64,
}

impl JsonIndexCache {
    /// The index of a text; `None` if it is not JSON, or is left to SQLite.
    pub(crate) fn get(&mut self, text: &str) -> Option<&mut JsonIndex> {
        let index = match self.indexes.iter().position(|index| index.text == text) {
            Some(position) => &mut self.indexes[position],
            None => {
                let oldest = self.indexes.iter_mut().min_by_key(|index| index.last_lookup)?;
                oldest.replace(text);
                oldest
            }
        };

        self.lookups += 1;
        index.last_lookup = self.lookups;
        index.kind.is_some().then_some(index)
    }

    /// Whether a text is JSON by RFC 8259.
    pub(crate) fn is_json(&mut self, text: &str) -> bool {
        self.get(text).is_some() || serde_json::from_str::<IgnoredAny>(text).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_projection_has_the_named_members_in_their_order() {
        let names = ["b", "c"].map(str::to_owned);
        let mut cache = JsonIndexCache::default();
        let mut project = |text: &str| cache.get(text)?.project(&names);
        let object = r#" {"a": {"b": 0}, "c" : [1, "}"], "b": 2, "bb": 3, "b": 4} "#;
        assert_eq!(project(object).as_deref(), Some(r#"{"c" : [1, "}"],"b": 2,"b": 4}"#));
        assert_eq!(project(r#"{"a": 1}"#).as_deref(), Some("{}"));
        for unchanged in ["[1]", "7", "", "{b: 1}", r#"{"\u0062": 1}"#, r#"{"b": 1} x"#] {
            assert_eq!(project(unchanged), None, "{unchanged}");
        }
    }

    #[test]
    fn a_projection_keeps_its_index() {
        let mut cache = JsonIndexCache::default();
        let whole = r#"{"a": 1, "b" : "é", "c": 3, "d": [4]}"#;
        let projected =
            cache.get(whole).and_then(|index| index.project(&["b", "d"].map(str::to_owned)));
        let mut members = |text: &str| {
            let index = cache.get(text).expect("JSON");
            ["a", "b", "d"]
                .map(|name| index.member(JsonPathStep::Name(name)).unwrap_or("-").to_owned())
        };
        assert_eq!(members(&projected.expect("an object")), ["-", "\"é\"", "[4]"]);
        assert_eq!(members(whole), ["1", "\"é\"", "[4]"]);
    }

    #[test]
    fn json_without_an_index_is_json() {
        let mut cache = JsonIndexCache::default();
        assert_eq!(
            [r#"{"\u0062": 1}"#, "7", "{", ""].map(|text| cache.is_json(text)),
            [true, true, false, false]
        );
    }
}
