//! The settings that an attached cluster has returned for its topics, with their sources.
//!
//! Invariant: a recording has the name, the value and the source of each. Its default and its
//! description come from the program that shows it.

use super::shared_map::CowMap;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table;
use kafkarium_view::{TopicConfigRow, TopicConfigSourceView};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The most names that are not Kafka's own: a service has a handful.
const UNKNOWN_NAMES_MAX: usize = 1_000;

/// Interns the name of a setting that is not in our table, for the lifetime of the process.
fn intern_name(name: &str) -> Option<&'static str> {
    // Not `parking_lot`, which would add its queues of waiting threads to the page.
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return Some(known);
    }
    if names.len() >= UNKNOWN_NAMES_MAX {
        return None;
    }

    let name: &'static str = Box::leak(name.to_owned().into_boxed_str());
    names.insert(name);
    Some(name)
}

/// What a setting means in Kafka: the text after the semicolon is about our own brokers.
fn strip_kafkarium_note(doc: &'static str) -> &'static str {
    doc.split(';').next().unwrap_or(doc).trim_end_matches('.')
}

/// A setting of a topic in an attached cluster; `None` after too many names that are not Kafka's.
pub fn polled_topic_setting(
    name: &str,
    value: Option<String>,
    set_by: TopicConfigSourceView,
) -> Option<TopicConfigRow> {
    let def = config_table::find_config_def(ConfigScope::Topic, name);
    Some(TopicConfigRow {
        name: def.map(|def| def.name).or_else(|| intern_name(name))?,
        value,
        set_by,
        default: def.and_then(|def| def.default),
        doc: def.map_or("A setting of this service, not of Kafka's own", |def| {
            strip_kafkarium_note(def.doc)
        }),
    })
}

/// The settings of one topic. A recording stores each as a tuple.
#[derive(Debug, Clone)]
struct SettingRows(Arc<[TopicConfigRow]>);

impl Serialize for SettingRows {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.0.iter().map(|row| (row.name, &row.value, row.set_by)))
    }
}

impl<'de> Deserialize<'de> for SettingRows {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<SettingRows, D::Error> {
        let stored = Vec::<(String, Option<String>, TopicConfigSourceView)>::deserialize(from)?;
        let rows = stored
            .into_iter()
            .filter_map(|(name, value, set_by)| polled_topic_setting(&name, value, set_by));
        Ok(SettingRows(rows.collect()))
    }
}

/// The settings of the topics that were in view.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct PolledTopicSettings(CowMap<Arc<str>, SettingRows>);

impl PolledTopicSettings {
    pub(super) fn get(&self, topic: &str) -> Option<&[TopicConfigRow]> {
        self.0.get(topic).map(|rows| &*rows.0)
    }

    /// Adopts the newest settings of all topics.
    pub(super) fn update(&mut self, newest: &BTreeMap<String, Arc<[TopicConfigRow]>>) {
        for (topic, rows) in newest {
            if !self.0.get(topic.as_str()).is_some_and(|known| Arc::ptr_eq(&known.0, rows)) {
                self.0.insert(Arc::from(topic.as_str()), SettingRows(Arc::clone(rows)));
            }
        }

        if self.0.len() > newest.len() {
            let topics = self.0.iter().map(|(topic, _)| Arc::clone(topic));
            for deleted in Vec::from_iter(topics.filter(|topic| !newest.contains_key(&**topic))) {
                self.0.remove(&deleted);
            }
        }
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(super) fn unshared_bytes(&self, other: &PolledTopicSettings) -> usize {
        self.0.unshared_bytes(&other.0, |rows| size_of_val(&*rows.0))
    }
}
