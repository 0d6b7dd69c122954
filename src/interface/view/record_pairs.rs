//! Pairs the input and output records of an application by key.
//!
//! An output record is paired with an earlier input record of the same key: the one with the most
//! in common, or else the latest that the application had reached.
//!
//! Invariants: pure functions. Each output record is shown once, and never paired with a record of
//! another key or without a key.
//!
//! Not here: which records are read (`cluster/common/execute/record_sample.rs`).

use kafkarium_command::DisplayRecord;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How much the clocks of two producers may differ, in milliseconds.
const SKEW_MS: i64 = 1_000;
/// How many records of a key are compared before and after the one that the application should have
/// reached.
const COMPARE_WINDOW: usize = 200;

/// A header of a record.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PipelineRecordHeader {
    pub key: String,
    /// Its value, as text.
    pub value: String,
}

/// An input or output record of an application. It has the fields of the records that `consume`
/// prints, and the topic.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SampledPipelineRecord {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    /// Its timestamp, in milliseconds since 1970 UTC.
    pub timestamp: i64,
    /// Its key as text, if it has one.
    pub key: Option<String>,
    /// Its value as text; `None` for a tombstone.
    pub value: Option<String>,
    pub headers: Vec<PipelineRecordHeader>,
}

impl SampledPipelineRecord {
    pub fn from_record(topic: &str, record: DisplayRecord) -> SampledPipelineRecord {
        let DisplayRecord {
            partition, offset, timestamp_ms: timestamp, key, value, headers, ..
        } = record;
        let headers =
            headers.into_iter().map(|(key, value)| PipelineRecordHeader { key, value }).collect();
        SampledPipelineRecord {
            topic: topic.to_owned(),
            partition,
            offset,
            timestamp,
            key,
            value,
            headers,
        }
    }
}

/// An input record of the application, and the output record that was made from it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PipelineRecordPair {
    /// The input record; `None` if it is not known.
    pub before: Option<SampledPipelineRecord>,
    /// The output record; `None` if there is none.
    pub after: Option<SampledPipelineRecord>,
}

impl PipelineRecordPair {
    /// When it passed, by the timestamps of the records.
    fn at_ms(&self) -> i64 {
        self.before.as_ref().or(self.after.as_ref()).map_or(0, |record| record.timestamp)
    }
}

/// The last input and output records of an application.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PipelineRecordSample {
    pub application: String,
    /// Its input topics.
    pub reads: Vec<String>,
    /// Its output topics.
    pub writes: Vec<String>,
    /// The newest first.
    pub passages: Vec<PipelineRecordPair>,
    /// Notes for the reader, a sentence each.
    pub notes: Vec<String>,
}

/// The result of [`pair_records`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InputOutputRecordPairing {
    /// Input records with their output, in no order.
    pub pairs: Vec<PipelineRecordPair>,
    /// Input records between those, without an output.
    pub unpaired: Vec<SampledPipelineRecord>,
    /// How many features the paired records have in common, in total.
    pub similarity: usize,
}

impl InputOutputRecordPairing {
    /// The newest pairs, the newest first. Inputs without output are included unless they are the
    /// majority: an aggregate has many inputs.
    pub fn into_newest_pairs(self, max: usize) -> Vec<PipelineRecordPair> {
        let InputOutputRecordPairing { mut pairs, unpaired, .. } = self;
        if unpaired.len() <= pairs.len() {
            pairs.extend(
                unpaired
                    .into_iter()
                    .map(|before| PipelineRecordPair { before: Some(before), after: None }),
            );
        }
        newest_pairs(pairs, max)
    }
}

/// The newest `max` pairs, the newest first.
pub fn newest_pairs(mut pairs: Vec<PipelineRecordPair>, max: usize) -> Vec<PipelineRecordPair> {
    pairs.sort_by_key(|record_pair| Reverse(record_pair.at_ms()));
    pairs.truncate(max);
    pairs
}

/// The features that two records can share: headers, and the value or, of a JSON object, its
/// fields.
fn matchable_fields(record: &SampledPipelineRecord) -> BTreeSet<String> {
    let headers = record.headers.iter().map(|header| format!("{}={}", header.key, header.value));
    let value = record.value.as_deref().unwrap_or_default();
    let fields = match serde_json::from_str(value) {
        Ok(Value::Object(fields)) => {
            fields.iter().map(|(name, value)| format!("{name}:{value}")).collect()
        }
        _ => vec![value.to_owned()],
    };
    headers.chain(fields).collect()
}

/// Finds the input record of each output record: among those with its key, the one that shares
/// the most fields with it, and then the nearest in time. `behind_ms` is the age of records when
/// the application reads them.
pub fn pair_records(
    mut read: Vec<SampledPipelineRecord>,
    written: &[SampledPipelineRecord],
    behind_ms: i64,
) -> InputOutputRecordPairing {
    let keys: BTreeSet<&String> = written.iter().filter_map(|record| record.key.as_ref()).collect();
    read.retain(|record| record.key.is_some());
    read.sort_by(|one, other| (&one.key, one.timestamp).cmp(&(&other.key, other.timestamp)));
    let describe = |record: &SampledPipelineRecord| {
        let is_candidate = keys.contains(record.key.as_ref()?);
        is_candidate.then(|| matchable_fields(record))
    };
    let input_features: Vec<Option<BTreeSet<String>>> = read.iter().map(describe).collect();

    let mut used: BTreeSet<usize> = BTreeSet::new();
    let mut pairs = InputOutputRecordPairing::default();
    for after in written.iter().filter(|record| record.key.is_some()) {
        let near = candidate_inputs(&read, after, behind_ms);
        let own = matchable_fields(after);
        let alike = |at: usize| {
            input_features[at].as_ref().map_or(0, |features| own.intersection(features).count())
        };
        let distance = |at: usize| (after.timestamp - behind_ms).abs_diff(read[at].timestamp);
        let found = near.map(|at| (alike(at), Reverse(distance(at)), at)).max();
        let Some((alike, _, at)) = found else { continue };

        used.insert(at);
        pairs.similarity += alike;
        pairs.pairs.push(PipelineRecordPair {
            before: Some(read[at].clone()),
            after: Some(after.clone()),
        });
    }

    pairs.unpaired = skipped_inputs(&read, &used);
    pairs
}

/// The indexes of the inputs with the key of `output` around the time at which its input is
/// expected. `read` is sorted by key and timestamp.
fn candidate_inputs(
    read: &[SampledPipelineRecord],
    output: &SampledPipelineRecord,
    behind_ms: i64,
) -> Range<usize> {
    let until = |ms: i64| {
        let record_id = (&output.key, output.timestamp.saturating_add(ms));
        read.partition_point(|record| (&record.key, record.timestamp) <= record_id)
    };
    let first = read.partition_point(|record| record.key < output.key);
    // Clocks differ: if there is no earlier record, a slightly later one is taken.
    let end = if until(0) > first { until(0) } else { until(SKEW_MS) };

    let nearest = first
        + read[first..end]
            .partition_point(|record| record.timestamp <= output.timestamp - behind_ms);
    nearest.saturating_sub(COMPARE_WINDOW).max(first)
        ..nearest.saturating_add(COMPARE_WINDOW).min(end)
}

/// The inputs that will not get an output any more. A partition is read in order, so these are the
/// records between two that have one. `used` has the indexes of the inputs with an output.
fn skipped_inputs(
    read: &[SampledPipelineRecord],
    used: &BTreeSet<usize>,
) -> Vec<SampledPipelineRecord> {
    let mut between: BTreeMap<(&str, i32), (i64, i64)> = BTreeMap::new();
    for record in used.iter().map(|at| &read[*at]) {
        let (first, last) = between
            .entry((&record.topic, record.partition))
            .or_insert((record.offset, record.offset));
        *first = record.offset.min(*first);
        *last = record.offset.max(*last);
    }

    let is_over = |record: &SampledPipelineRecord| {
        let range = between.get(&(record.topic.as_str(), record.partition));
        range.is_some_and(|(first, last)| (*first..*last).contains(&record.offset))
    };
    let without =
        read.iter().enumerate().filter(|(at, record)| !used.contains(at) && is_over(record));
    without.map(|(_, record)| record.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(topic: &str, offset: i64, timestamp: i64, key: &str) -> SampledPipelineRecord {
        let key = (!key.is_empty()).then(|| key.to_owned());
        SampledPipelineRecord {
            topic: topic.to_owned(),
            offset,
            timestamp,
            key,
            ..SampledPipelineRecord::default()
        }
    }

    fn describe(pairs: &[PipelineRecordPair]) -> Vec<String> {
        let one = |record: &Option<SampledPipelineRecord>| {
            record.as_ref().map_or_else(
                || "-".to_owned(),
                |record| format!("{}@{}", record.topic, record.offset),
            )
        };
        pairs
            .iter()
            .map(|record_pair| {
                format!("{} > {}", one(&record_pair.before), one(&record_pair.after))
            })
            .collect()
    }

    #[test]
    fn an_output_is_paired_with_the_newest_earlier_input_of_its_key() {
        let read = vec![
            record("orders", 0, 100, "a"),
            record("orders", 1, 200, "b"),
            record("orders", 2, 300, "a"),
            record("orders", 3, 900, "a"),
        ];
        let written =
            [record("big", 0, 150, "a"), record("big", 1, 350, "a"), record("big", 2, 300, "c")];
        let pairs = pair_records(read, &written, 0);
        assert_eq!(
            describe(&newest_pairs(pairs.pairs.clone(), 9)),
            ["orders@2 > big@1", "orders@0 > big@0"]
        );
        assert_eq!(
            pairs.unpaired.iter().map(|record| record.offset).collect::<Vec<_>>(),
            [1],
            "3 may still lead to one"
        );
        assert_eq!(describe(&pairs.into_newest_pairs(2)), ["orders@2 > big@1", "orders@1 > -"]);
    }

    #[test]
    fn clocks_may_differ_a_little_and_keys_not_at_all() {
        let read = || vec![record("orders", 0, 1_000, "a"), record("orders", 1, 1_000, "")];
        assert_eq!(
            describe(&pair_records(read(), &[record("big", 0, 700, "a")], 0).pairs),
            ["orders@0 > big@0"]
        );
        for unknown in
            [record("big", 0, -900, "a"), record("big", 0, 2_000, "b"), record("big", 0, 2_000, "")]
        {
            assert_eq!(pair_records(read(), &[unknown], 0), InputOutputRecordPairing::default());
        }
    }

    #[test]
    fn of_several_inputs_the_most_similar_or_the_last_reached_is_chosen() {
        let order = |offset: i64| SampledPipelineRecord {
            value: Some(format!(r#"{{"id":{offset},"customer":"a"}}"#)),
            ..record("orders", offset, offset * 100, "a")
        };
        let read = || (0..50).map(order).collect::<Vec<_>>();
        let big = SampledPipelineRecord {
            value: Some(r#"{"customer":"a","id":7,"tier":1}"#.to_owned()),
            ..record("big", 0, 4_900, "a")
        };
        assert_eq!(describe(&pair_records(read(), &[big], 0).pairs), ["orders@7 > big@0"]);
        let count = record("counts", 0, 4_900, "a");
        assert_eq!(
            describe(&pair_records(read(), std::slice::from_ref(&count), 0).pairs),
            ["orders@49 > counts@0"]
        );
        assert_eq!(
            describe(&pair_records(read(), &[count], 2_000).pairs),
            ["orders@29 > counts@0"],
            "it is two seconds behind"
        );
    }

    #[test]
    fn an_aggregate_shows_only_the_inputs_of_its_outputs() {
        let read = (0..20).map(|offset| record("orders", offset, offset * 10, "a")).collect();
        let written = [record("sums", 0, 0, "a"), record("sums", 1, 190, "a")];
        let pairs = pair_records(read, &written, 0);
        assert_eq!(pairs.unpaired.len(), 18);
        assert_eq!(
            describe(&pairs.into_newest_pairs(9)),
            ["orders@19 > sums@1", "orders@0 > sums@0"]
        );
    }
}
