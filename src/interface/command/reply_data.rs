//! The JSON of a reply.
//!
//! Invariant: its form does not change its value. Records, and JSON that was received or serialised
//! as text, become a tree only when code looks into them. A tree takes about 1 kB for each record,
//! and most callers only pass the JSON on or print the reply's text.

use crate::DisplayRecord;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

/// The result of a command for programs. It dereferences to its [`Value`].
#[derive(Debug, Clone)]
pub struct ReplyData(Form);

#[derive(Debug, Clone)]
enum Form {
    Tree(Value),
    Deferred(Arc<DeferredTree>),
}

#[derive(Debug)]
struct DeferredTree {
    source: Source,
    tree: OnceLock<Value>,
}

#[derive(Debug)]
enum Source {
    Records(Vec<DisplayRecord>),
    Text(Box<RawValue>),
}

/// A record in the reply to `consume`. The fields are in the order that a [`Value`] has them in.
#[derive(Serialize)]
struct RecordJson<'a> {
    headers: Vec<HeaderJson<'a>>,
    key: Option<&'a str>,
    offset: i64,
    partition: i32,
    timestamp: i64,
    value: Option<&'a str>,
}

#[derive(Serialize)]
struct HeaderJson<'a> {
    key: &'a str,
    value: &'a str,
}

impl RecordJson<'_> {
    fn new(record: &DisplayRecord) -> RecordJson<'_> {
        RecordJson {
            headers: record.headers.iter().map(|(key, value)| HeaderJson { key, value }).collect(),
            key: record.key.as_deref(),
            offset: record.offset,
            partition: record.partition,
            timestamp: record.timestamp_ms,
            value: record.value.as_deref(),
        }
    }
}

impl Serialize for Source {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Source::Records(records) => serializer.collect_seq(records.iter().map(RecordJson::new)),
            Source::Text(text) => text.serialize(serializer),
        }
    }
}

impl Source {
    /// `null` for a text that is nested more deeply than the parser allows, which no reply is.
    fn to_tree(&self) -> Value {
        serde_json::to_value(self).unwrap_or_default()
    }
}

impl ReplyData {
    /// A list of the records that `consume` has read.
    pub fn from_records(records: Vec<DisplayRecord>) -> ReplyData {
        ReplyData::deferred(Source::Records(records))
    }

    /// The JSON of a value, with its fields in the order of their declaration.
    pub(crate) fn from_serializable(value: &impl Serialize) -> serde_json::Result<ReplyData> {
        Ok(ReplyData::deferred(Source::Text(serde_json::value::to_raw_value(value)?)))
    }

    fn deferred(source: Source) -> ReplyData {
        ReplyData(Form::Deferred(Arc::new(DeferredTree { source, tree: OnceLock::new() })))
    }

    /// The JSON as a tree.
    pub fn into_value(self) -> Value {
        match self.0 {
            Form::Tree(tree) => tree,
            Form::Deferred(deferred) => deferred.source.to_tree(),
        }
    }
}

/// `null`.
impl Default for ReplyData {
    fn default() -> ReplyData {
        Value::Null.into()
    }
}

impl From<Value> for ReplyData {
    fn from(tree: Value) -> ReplyData {
        ReplyData(Form::Tree(tree))
    }
}

impl Deref for ReplyData {
    type Target = Value;

    fn deref(&self) -> &Value {
        match &self.0 {
            Form::Tree(tree) => tree,
            Form::Deferred(deferred) => deferred.tree.get_or_init(|| deferred.source.to_tree()),
        }
    }
}

impl PartialEq for ReplyData {
    fn eq(&self, other: &ReplyData) -> bool {
        **self == **other
    }
}

impl Serialize for ReplyData {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Form::Tree(tree) => tree.serialize(serializer),
            Form::Deferred(deferred) => deferred.source.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for ReplyData {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ReplyData, D::Error> {
        Ok(ReplyData::deferred(Source::Text(Deserialize::deserialize(deserializer)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn has_tree(data: &ReplyData) -> bool {
        match &data.0 {
            Form::Tree(_) => true,
            Form::Deferred(deferred) => deferred.tree.get().is_some(),
        }
    }

    #[test]
    fn records_are_sent_and_received_without_a_tree_and_have_the_text_of_one() {
        let record = DisplayRecord {
            partition: 2,
            offset: 7,
            timestamp_ms: 1_000,
            value: Some("a \"b\"".to_owned()),
            headers: vec![("trace".to_owned(), "7f".to_owned())],
            ..DisplayRecord::default()
        };
        let tree = json!([{
            "partition": 2, "offset": 7, "timestamp": 1_000, "key": null, "value": "a \"b\"",
            "headers": [{ "key": "trace", "value": "7f" }],
        }]);

        let sent = ReplyData::from_records(vec![record]);
        let text = serde_json::to_string(&sent).expect("JSON");
        let received: ReplyData = serde_json::from_str(&text).expect("JSON");
        assert_eq!(text, tree.to_string());
        assert_eq!(serde_json::to_string(&received).expect("JSON"), text);
        assert!(!has_tree(&sent) && !has_tree(&received));

        assert_eq!((&*sent, &*received), (&tree, &tree));
        assert_eq!(received.into_value(), tree);
    }

    #[test]
    fn a_serialised_value_is_sent_without_a_tree() {
        let data =
            ReplyData::from_serializable(&HeaderJson { key: "a", value: "b" }).expect("JSON");
        assert_eq!(serde_json::to_string(&data).expect("JSON"), r#"{"key":"a","value":"b"}"#);
        assert!(!has_tree(&data));
        assert_eq!(data["value"], "b");
    }
}
