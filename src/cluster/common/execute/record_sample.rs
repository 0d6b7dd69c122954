//! `pipelines APPLICATION --records`: the last records that an application has read, and what it
//! wrote for each.
//!
//! The command first reads the newest output records, then the input records shortly before them.
//! The distance is unknown, so it reads further back until it has found most of them. With a high
//! rate there can be more records than the limit; the output then has a note.
//!
//! Invariant: a topic that cannot be read is reported, and does not hide the others.
//!
//! Not here: how records are paired (`view/record_pairs.rs`).

use super::{CommandError, CommandResult};
use kafkarium_base::format::format_table;
use kafkarium_command::predicate::PipelinePredicateDirection;
use kafkarium_command::{Reply, ShowPipelineRecordsArgs};
use kafkarium_view::record_pairs::{
    InputOutputRecordPairing, PipelineRecordPair, PipelineRecordSample, SampledPipelineRecord,
    newest_pairs, pair_records,
};
use kafkarium_view::{
    PipelineApplication, PipelineEdge, PipelineGraph, TailStart, TailUpdate, TopicTailRequest,
};
use serde_json::json;
use std::cmp::Reverse;

/// How many of the newest records of each partition are read.
const NEWEST_RECORDS: u32 = 50;
/// The most output records that are paired.
const WRITTEN_MAX: usize = 200;
/// The most records that one read takes from a topic.
const READ_MAX: usize = 20_000;
/// The most topics that are read, and that are written.
const TOPICS_MAX: usize = 6;
/// How far before the written records their input is searched, in milliseconds.
const LOOKBACK_MS: [i64; 3] = [1_000, 8_000, 64_000];
/// The most characters of a value in a line.
const VALUE_CHARS_MAX: usize = 50;

/// Reads the existing records of a topic, up to a number; or why not, in words.
pub(crate) type ReadRecordsFn<'a> =
    &'a mut dyn FnMut(&TopicTailRequest, usize) -> Result<TailUpdate, String>;

/// Shows the last records before and after an application.
///
/// # Errors
/// If it does not use a topic that is named.
pub(crate) fn execute_sample(
    pipelines: &PipelineGraph,
    application: &PipelineApplication,
    options: &ShowPipelineRecordsArgs,
    read: ReadRecordsFn,
) -> CommandResult {
    let mut notes = Vec::new();
    let reads =
        select_topics(application, PipelinePredicateDirection::Read, &options.reads, &mut notes)?;
    let writes =
        select_topics(application, PipelinePredicateDirection::Write, &options.writes, &mut notes)?;

    let mut sampler =
        PipelineRecordSampler { read, notes, lag_ms: record_age_ms(pipelines, application) };
    let pairs = if writes.is_empty() {
        sampler.sample_inputs(&reads, options.max)
    } else if reads.is_empty() {
        newest_unpaired_outputs(sampler.sample_outputs(&writes), options.max)
    } else {
        sampler.sample_input_output_pairs(&reads, &writes, options.max)
    };

    // The sample of such a topic may have records of the other applications.
    for topic in &writes {
        let mut others = pipelines.applications_accessing(PipelinePredicateDirection::Write, topic);
        others.retain(|name| *name != *application.name);
        if !others.is_empty() {
            sampler.notes.push(format!("{topic} is written by {} too.", others.join(", ")));
        }
    }

    let sample = PipelineRecordSample {
        application: application.name.to_string(),
        reads,
        writes,
        passages: pairs,
        notes: sampler.notes,
    };
    let data =
        serde_json::to_value(&sample).unwrap_or_else(|error| json!({ "error": error.to_string() }));
    Ok(Reply::success_with_data(format_sample(&sample), data))
}

/// The topics to read: those that are named, else the busiest ones that pass data on.
fn select_topics(
    application: &PipelineApplication,
    access: PipelinePredicateDirection,
    named: &[String],
    notes: &mut Vec<String>,
) -> Result<Vec<String>, CommandError> {
    let verb = if access == PipelinePredicateDirection::Read { "reads" } else { "writes" };
    let all_edges = application.edges(access);
    let mut edges: Vec<&PipelineEdge> = all_edges.iter().filter(|edge| !edge.own).collect();
    let topics_of = |edges: &[&PipelineEdge]| {
        edges.iter().map(|edge| edge.topic.to_string()).collect::<Vec<_>>()
    };

    // Clients cannot see which programs write, so without any edge the user may name any topic.
    let is_known = |topic: &String| {
        all_edges.is_empty() || all_edges.iter().any(|edge| *edge.topic == **topic)
    };
    if let Some(unknown) = named.iter().find(|topic| !is_known(topic)) {
        let known = topics_of(&edges).join(", ");
        return Err(CommandError::Failed(format!(
            "{} {verb} no {unknown}: it {verb} {known}",
            application.name
        )));
    }
    if !named.is_empty() {
        return Ok(named.to_vec());
    }

    edges.sort_by_key(|edge| Reverse(edge.records_per_s));
    if edges.len() > TOPICS_MAX {
        notes.push(format!(
            "It {verb} {} more topics: --{verb} names one.",
            edges.len() - TOPICS_MAX
        ));
    }
    edges.truncate(TOPICS_MAX);
    Ok(topics_of(&edges))
}

/// The newest `max` of the output records, each without an input.
fn newest_unpaired_outputs(
    written: Vec<SampledPipelineRecord>,
    max: usize,
) -> Vec<PipelineRecordPair> {
    let pairs =
        written.into_iter().map(|after| PipelineRecordPair { before: None, after: Some(after) });
    newest_pairs(pairs.collect(), max)
}

/// The result of reading topics.
#[derive(Default)]
struct RecordsRead {
    records: Vec<SampledPipelineRecord>,
    /// Whether a topic has reached [`READ_MAX`], so that it may have more.
    is_truncated: bool,
}

/// Reads the records of one sample, and collects the notes about it.
struct PipelineRecordSampler<'a> {
    read: ReadRecordsFn<'a>,
    notes: Vec<String>,
    /// How old records are when the application reads them, in milliseconds.
    lag_ms: i64,
}

/// How old records are when an application reads them. It follows from the group's lag, because
/// clients fetch ahead.
fn record_age_ms(pipelines: &PipelineGraph, application: &PipelineApplication) -> i64 {
    // The time in which the topic gets as many records as the lag has.
    let lag_ms_of = |edge: &PipelineEdge| {
        let topic = pipelines.topics.iter().find(|topic| topic.name == edge.topic)?;
        topic.records_per_s.duration_ms(edge.waits.lower_bound()?)
    };
    let lag_ms =
        application.reads.iter().filter(|edge| !edge.own).filter_map(lag_ms_of).max().unwrap_or(0);
    i64::try_from(lag_ms).unwrap_or(0)
}

impl PipelineRecordSampler<'_> {
    /// Reads up to [`READ_MAX`] records of each topic. A topic that cannot be read gets a note.
    fn read_records(&mut self, topics: &[String], from: TailStart) -> RecordsRead {
        let mut all = RecordsRead::default();
        for topic in topics {
            let request =
                TopicTailRequest { topic: topic.clone(), from, ..TopicTailRequest::default() };
            let note = match (self.read)(&request, READ_MAX) {
                Ok(TailUpdate { records, problem, .. }) => {
                    all.is_truncated |= records.len() >= READ_MAX;
                    all.records.extend(
                        records
                            .into_iter()
                            .map(|record| SampledPipelineRecord::from_record(topic, record)),
                    );
                    if problem.is_empty() {
                        continue;
                    }
                    format!("Some records of {topic} are missing: {problem}.")
                }
                Err(reason) => format!("{topic} cannot be read: {reason}."),
            };

            // A sample can read a topic several times.
            if !self.notes.contains(&note) {
                self.notes.push(note);
            }
        }
        all
    }

    /// The last written records, the newest first.
    fn sample_outputs(&mut self, topics: &[String]) -> Vec<SampledPipelineRecord> {
        let mut written = self.read_records(topics, TailStart::Last(NEWEST_RECORDS)).records;
        written.sort_by_key(|record| Reverse(record.timestamp));
        written.truncate(WRITTEN_MAX);
        written
    }

    /// The last records that an application without output has read, without its lag.
    fn sample_inputs(&mut self, topics: &[String], max: usize) -> Vec<PipelineRecordPair> {
        let mut all = Vec::new();
        for topic in topics {
            let topics = std::slice::from_ref(topic);
            let newest = self.read_records(topics, TailStart::Last(NEWEST_RECORDS)).records;
            let newest_ms = newest.iter().map(|record| record.timestamp).max();
            let until_ms = match newest_ms {
                Some(newest_ms) if self.lag_ms > 0 => newest_ms - self.lag_ms,
                _ => {
                    all.extend(newest);
                    continue;
                }
            };

            // The application has not read the newest records yet, only those that are older than
            // its lag.
            let mut read =
                self.read_records(topics, TailStart::Time(until_ms - LOOKBACK_MS[0])).records;
            read.retain(|record| record.timestamp <= until_ms);
            all.extend(if read.is_empty() { newest } else { read });
        }

        let pairs =
            all.into_iter().map(|before| PipelineRecordPair { before: Some(before), after: None });
        newest_pairs(pairs.collect(), max)
    }

    /// The last written records, each with its input.
    fn sample_input_output_pairs(
        &mut self,
        reads: &[String],
        writes: &[String],
        max: usize,
    ) -> Vec<PipelineRecordPair> {
        let written = self.sample_outputs(writes);
        let keyed = || written.iter().filter(|record| record.key.is_some());
        let with_key = keyed().count();

        // Try several distances, the one that the lag suggests first. Stop when another one is no
        // better, and more than half of the records have a pair.
        let mut best = InputOutputRecordPairing::default();
        let mut is_truncated = false;
        if let Some(oldest_ms) = keyed().map(|record| record.timestamp).min() {
            let expected_lookback_ms = self.lag_ms + self.lag_ms / 4 + LOOKBACK_MS[0] / 2;
            for lookback_ms in std::iter::once(expected_lookback_ms).chain(LOOKBACK_MS) {
                let read = self
                    .read_records(reads, TailStart::Time(oldest_ms.saturating_sub(lookback_ms)));
                is_truncated |= read.is_truncated;
                let found = pair_records(read.records, &written, self.lag_ms);
                let is_better =
                    (found.pairs.len(), found.similarity) > (best.pairs.len(), best.similarity);
                if is_better {
                    best = found;
                } else if best.pairs.len() * 2 > with_key {
                    break;
                }
            }
        }
        if !best.pairs.is_empty() {
            return best.into_newest_pairs(max);
        }

        // Without any pair, outputs and inputs are shown separately, with the reason.
        if !written.is_empty() {
            self.notes.push(match (with_key, is_truncated) {
                (0, _) => "What it writes has no keys, so records cannot be matched.".to_owned(),
                (_, true) => format!("No records match among the last {READ_MAX}."),
                (_, false) => "What it writes has other keys than what it reads, so records \
                               cannot be matched."
                    .to_owned(),
            });
        }
        let mut pairs = newest_unpaired_outputs(written, max.div_ceil(2));
        let capacity = max - pairs.len();
        pairs.extend(self.sample_inputs(reads, capacity));
        pairs
    }
}

/// A value in a line of a table.
pub(super) fn truncate_value(value: Option<&str>) -> String {
    let Some(value) = value else { return "(tombstone)".to_owned() };
    let mut letters = value.chars().map(|letter| if letter.is_control() { ' ' } else { letter });
    let mut short: String = letters.by_ref().take(VALUE_CHARS_MAX).collect();
    if letters.next().is_some() {
        short.pop();
        short.push('…');
    }
    short
}

/// `orders-0@17 VALUE`, or a dash if there is no record.
fn format_record_cell(record: Option<&SampledPipelineRecord>) -> String {
    let Some(record) = record else { return "-".to_owned() };
    format!(
        "{}-{}@{} {}",
        record.topic,
        record.partition,
        record.offset,
        truncate_value(record.value.as_deref())
    )
}

/// The notes, and a table with a row for each pair.
fn format_sample(sample: &PipelineRecordSample) -> String {
    let row = |pair: &PipelineRecordPair| {
        let key =
            pair.before.as_ref().or(pair.after.as_ref()).and_then(|record| record.key.as_deref());
        let key = key.map_or_else(|| "-".to_owned(), |key| truncate_value(Some(key)));
        vec![key, format_record_cell(pair.before.as_ref()), format_record_cell(pair.after.as_ref())]
    };
    let rows: Vec<Vec<String>> = sample.passages.iter().map(row).collect();

    let table = if rows.is_empty() {
        format!("No records have passed {}.", sample.application)
    } else {
        format_table(&["KEY", "READ", "WRITTEN"], &rows)
    };
    sample.notes.iter().cloned().chain([table]).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::DisplayRecord;
    use kafkarium_view::PipelineTopic;
    use std::sync::Arc;

    fn application(reads: &[&str], writes: &[&str]) -> PipelineApplication {
        let edges = |topics: &[&str]| {
            topics
                .iter()
                .map(|topic| PipelineEdge { topic: Arc::from(*topic), ..PipelineEdge::default() })
                .collect()
        };
        PipelineApplication {
            name: Arc::from("enrich"),
            reads: edges(reads),
            writes: edges(writes),
            ..PipelineApplication::default()
        }
    }

    /// A record of a key every 10 ms in `orders`; `slow` has them 20 s later, `other` by other
    /// keys.
    fn records(request: &TopicTailRequest, max: usize) -> Result<TailUpdate, String> {
        let (late_ms, prefix) = match request.topic.as_str() {
            "orders" | "partial" => (0, "eu"),
            "slow" => (20_000, "eu"),
            "other" => (0, "us"),
            topic => return Err(format!("there is no topic {topic}")),
        };
        let one = |offset: i64| DisplayRecord {
            offset,
            timestamp_ms: offset * 10 + late_ms,
            key: Some(format!("{prefix}-{offset}")),
            value: Some("{\n}".to_owned()),
            ..DisplayRecord::default()
        };
        let end = if late_ms > 0 { 8_000 } else { 10_000 };
        let first = match request.from {
            TailStart::Last(count) => end - i64::from(count),
            TailStart::Time(time_ms) => (time_ms - late_ms) / 10,
            _ => 0,
        };
        let records = (first.max(0)..end).take(max).map(one).collect();
        let problem = if request.topic == "partial" { "partition 1 is offline" } else { "" };
        Ok(TailUpdate { records, problem: problem.to_owned(), ..TailUpdate::default() })
    }

    fn sample(
        one: &PipelineApplication,
        options: ShowPipelineRecordsArgs,
    ) -> Result<PipelineRecordSample, String> {
        sample_of(&PipelineGraph::default(), one, options)
    }

    fn sample_of(
        observed: &PipelineGraph,
        one: &PipelineApplication,
        options: ShowPipelineRecordsArgs,
    ) -> Result<PipelineRecordSample, String> {
        match execute_sample(observed, one, &options, &mut records) {
            Ok(Reply::Done { data, .. }) => {
                Ok(serde_json::from_value(data.into_value()).expect("a tap"))
            }
            other => Err(format!("{other:?}")),
        }
    }

    fn offsets(sample: &PipelineRecordSample) -> Vec<(Option<i64>, Option<i64>)> {
        let offset =
            |record: &Option<SampledPipelineRecord>| record.as_ref().map(|record| record.offset);
        sample.passages.iter().map(|pair| (offset(&pair.before), offset(&pair.after))).collect()
    }

    #[test]
    fn an_input_record_long_before_its_output_is_found() {
        let options = ShowPipelineRecordsArgs { max: 2, ..ShowPipelineRecordsArgs::default() };
        let found = sample(&application(&["orders"], &["slow"]), options.clone()).expect("records");
        assert_eq!(offsets(&found), [(Some(7_999), Some(7_999)), (Some(7_998), Some(7_998))]);
        assert_eq!(found.notes, [""; 0]);
        let found = sample(&application(&["orders"], &["other"]), options).expect("records");
        assert_eq!(offsets(&found), [(None, Some(9_999)), (Some(9_999), None)]);
        assert!(found.notes[0].contains("other keys"), "{:?}", found.notes);
    }

    #[test]
    fn a_lagging_application_shows_the_records_it_has_read() {
        let mut sink = application(&["orders"], &[]);
        sink.reads[0].waits = kafkarium_view::Measured::Current(500);
        let orders = PipelineTopic {
            name: Arc::from("orders"),
            records_per_s: kafkarium_view::Rate::per_second(100),
            ..PipelineTopic::default()
        };
        let observed = PipelineGraph { topics: vec![orders], ..PipelineGraph::default() };
        let found = sample_of(
            &observed,
            &sink,
            ShowPipelineRecordsArgs { max: 1, ..ShowPipelineRecordsArgs::default() },
        )
        .expect("records");
        assert_eq!(offsets(&found), [(Some(9_499), None)]);
    }

    #[test]
    fn topics_can_be_chosen_and_failures_are_reported() {
        let both = application(&["orders", "gone"], &["slow"]);
        let found = sample(&both, ShowPipelineRecordsArgs::default()).expect("records");
        assert!(found.notes.iter().any(|note| note.contains("no topic gone")), "{:?}", found.notes);
        assert_eq!(found.passages.len(), ShowPipelineRecordsArgs::default().max);
        let of = |topic: &str| ShowPipelineRecordsArgs {
            reads: vec![topic.to_owned()],
            ..ShowPipelineRecordsArgs::default()
        };
        assert_eq!(sample(&both, of("orders")).expect("records").notes, [""; 0]);
        let refused = sample(&both, of("others")).expect_err("it does not read that");
        assert!(refused.contains("reads no others: it reads orders, gone"), "{refused}");
        let unknown_access = ShowPipelineRecordsArgs {
            writes: vec!["slow".to_owned()],
            max: 1,
            ..ShowPipelineRecordsArgs::default()
        };
        let found = sample(&application(&["orders"], &[]), unknown_access).expect("records");
        assert_eq!(offsets(&found), [(Some(7_999), Some(7_999))], "somebody knows what it writes");
    }

    #[test]
    fn a_sample_names_the_partitions_that_it_lacks() {
        let found = sample(&application(&[], &["partial"]), Default::default()).expect("records");
        assert_eq!(found.notes, ["Some records of partial are missing: partition 1 is offline."]);
        assert!(!found.passages.is_empty());
    }

    #[test]
    fn a_record_takes_a_line() {
        let found = sample(
            &application(&[], &["orders"]),
            ShowPipelineRecordsArgs { max: 1, ..ShowPipelineRecordsArgs::default() },
        )
        .expect("records");
        assert_eq!(
            format_sample(&found),
            "KEY      READ  WRITTEN\neu-9999  -     orders-0@9999 { }"
        );
        assert_eq!(
            truncate_value(Some(&"x".repeat(VALUE_CHARS_MAX + 1))).chars().count(),
            VALUE_CHARS_MAX
        );
    }
}
