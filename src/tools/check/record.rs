//! One input record of a check, and its outputs.

use crate::options::Scenario;
use crate::traffic::{Commit, Traffic};
use kafkarium_client::metadata::TopicPartition;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The name of the topic for the input command, and for outputs in a database.
pub(crate) const NO_TOPIC: &str = "";
/// How many words of an output are compared.
const WORDS_MAX: usize = 500;

/// The hashes of an output's pairs of neighbouring words, without the key of its input. A pair
/// keeps a value with its name.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OutputWords(pub BTreeSet<u64>);

impl OutputWords {
    pub(crate) fn new(text: &str, key: &str) -> OutputWords {
        let text = text.replace(key, "key");
        let words =
            text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty());
        let words: Vec<&str> = [""].into_iter().chain(words.take(WORDS_MAX)).collect();

        let hash = |pair: &[&str]| {
            let mut hasher = DefaultHasher::new();
            pair.hash(&mut hasher);
            hasher.finish()
        };
        OutputWords(words.windows(2).map(hash).collect())
    }
}

/// An output of the service.
#[derive(Debug, Clone, Default)]
pub(crate) struct Output {
    /// When the check saw it, in milliseconds of cluster time.
    pub at_ms: u64,
    pub topic: String,
    /// Its partition and offset; `None` in a database.
    pub position: Option<(i32, i64)>,
    pub words: OutputWords,
}

/// How far an input record has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    InFlight,
    /// It is in its partition, at this offset.
    Written(i64),
    /// The input command has succeeded, which promises as much as a commit.
    Accepted(Commit),
    /// The input command has failed, so it needs no output.
    Refused,
}

/// What a scenario has done with an input record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum InputKind {
    Plain,
    /// It belongs to an aborted transaction, so it must have no output.
    Aborted,
    /// It is written twice.
    Repeated,
    /// It cannot be parsed, so it needs no output.
    Malformed,
}

/// A record that the check has written.
#[derive(Debug, Clone)]
pub(crate) struct InputRecord {
    pub key: String,
    pub scenario: Scenario,
    pub source: TopicPartition,
    /// The index of its value among those of its topic.
    pub template: usize,
    pub kind: InputKind,
    pub delivery: Delivery,
    /// In all topics.
    pub outputs: Vec<Output>,
    /// It has every expected output, or is a dead letter.
    pub is_finished: bool,
}

impl InputRecord {
    pub(crate) fn lacks_output(&self) -> bool {
        let is_owed = matches!(self.kind, InputKind::Plain | InputKind::Repeated)
            && self.delivery != Delivery::Refused;
        is_owed && !self.is_finished
    }

    /// The first commit that has passed it.
    pub(crate) fn commit(&self, traffic: &Traffic) -> Option<Commit> {
        match self.delivery {
            Delivery::Written(offset) => traffic.commit_past(&self.source, offset),
            Delivery::Accepted(commit) => Some(commit),
            Delivery::InFlight | Delivery::Refused => None,
        }
    }

    pub(crate) fn outputs_in<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = &'a Output> {
        self.outputs.iter().filter(move |output| output.topic == topic)
    }
}
