//! `xray --records`: the records of the replicas that diverge from their leader, beside the
//! leader's records at the same offsets.
//!
//! Invariant: a broker reads at most [`BATCHES_MAX`] batches, and decodes none.
//!
//! Not here: the batches and leader epochs of replicas (`xray`).

use super::record_sample::truncate_value;
use super::xray::{describe_partition, state_name};
use super::{CommandResult, HostQueries};
use kafkarium_base::format::format_table;
use kafkarium_command::{Reply, quote_word};
use kafkarium_engine::io::{LogReader, StoreLogSummary};
use kafkarium_engine::replica::moves::current_logs;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::records::{self, Record};
use kafkarium_view::{PartitionDetailView, ReplicaLogView, ReplicaSyncStatus};
use kafkarium_workload::escape_bytes;
use serde_json::{Value, json};
use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;

/// The most records that are shown of a replica.
const RECORDS_MAX: usize = 20;
/// The most batches that are read for them. Markers of transactions have no records.
const BATCHES_MAX: usize = 200;

/// The records of one replica.
struct Excerpt<'a> {
    replica: &'a ReplicaLogView,
    /// Where it begins; `None`: it has the last records.
    from: Option<i64>,
    /// `None` if the log cannot be read.
    records: Option<Vec<Record>>,
}

/// Shows the records from where replicas diverge, or from `offset`.
pub(super) fn execute_xray_records(
    host: &mut impl HostQueries,
    detail: &PartitionDetailView,
    offset: Option<i64>,
) -> CommandResult {
    let image = host.metadata_image();
    let topic = image.and_then(|image| image.topic_ids.get(&*detail.name.topic).copied());
    let name = detail.name.topic.to_string();
    let number = detail.name.partition;

    let mut excerpts = Vec::new();
    for (replica, from) in choose_replicas(detail, offset) {
        // Without a running broker there is no metadata, and only the name identifies the log.
        let name = name.clone();
        let is_meant = move |log: &StoreLogSummary| match topic {
            Some(topic) => log.partition == PartitionId::new(topic, number),
            None => log.topic == name && log.partition.partition == number,
        };
        let read = move |store: &dyn LogReader| {
            read_batches(store, &current_logs(store).into_iter().rfind(is_meant)?, from)
        };

        let batches = host.read_store(replica.broker, read).flatten();
        let records = batches.map(|batches| decode(&batches, from));
        excerpts.push(Excerpt { replica, from, records });
    }

    let mut paragraphs = vec![describe_partition(detail)];
    paragraphs.extend(excerpts.iter().map(|excerpt| describe_excerpt(detail, excerpt)));
    let data = json!({
        "partition": detail.name.to_string(),
        "leader": detail.leader.map(|id| id.0),
        "replicas": Vec::from_iter(excerpts.iter().map(excerpt_json)),
    });
    Ok(Reply::success_with_data(paragraphs.join("\n\n"), data))
}

/// The replicas to show, each with its first offset: those that diverge, and after them the leader.
/// Without a running leader no divergence is known, so it shows all.
fn choose_replicas(
    detail: &PartitionDetailView,
    offset: Option<i64>,
) -> Vec<(&ReplicaLogView, Option<i64>)> {
    let leader = detail.leader_replica().filter(|one| one.role == ReplicaSyncStatus::Leader);
    let Some(leader) = leader else {
        return detail.replicas.iter().map(|replica| (replica, offset)).collect();
    };

    let start_of = |replica: &ReplicaLogView| replica.diverges_at.map(|at| offset.unwrap_or(at));
    let mut chosen = Vec::new();
    for start in BTreeSet::from_iter(detail.replicas.iter().filter_map(start_of)) {
        let diverging = detail.replicas.iter().filter(|replica| start_of(replica) == Some(start));
        chosen.extend(diverging.chain([leader]).map(|replica| (replica, Some(start))));
    }

    if chosen.is_empty() {
        chosen.push((leader, offset));
    }
    chosen
}

/// The batches with the records from an offset on, or with the last ones. `None` if the first
/// cannot be read.
fn read_batches(
    store: &dyn LogReader,
    log: &StoreLogSummary,
    from: Option<i64>,
) -> Option<Vec<Batch>> {
    let first = match from {
        Some(from) => from.max(log.start_offset),
        None => find_last_records(store, log)?,
    };

    let mut batches = Vec::new();
    let mut next = first;
    let mut record_count = 0;
    for _ in 0..BATCHES_MAX {
        if next >= log.end_offset || (from.is_some() && record_count >= RECORDS_MAX) {
            break;
        }
        let batch = match store.read(log.log, next, 0) {
            Ok(read) => read.into_iter().next(),
            Err(_) if next == first => return None,
            Err(_) => None,
        };
        let Some(batch) = batch else { break };

        next = batch.header.next_offset();
        if !batch.header.is_control() {
            // The first batch may begin with earlier records, so it is not counted then.
            if batch.header.base_offset >= first {
                record_count += usize::try_from(batch.header.record_count).unwrap_or(0);
            }
            batches.push(batch);
        }
    }
    Some(batches)
}

/// The offset from which on a log has its last [`RECORDS_MAX`] records. Markers and compaction
/// leave offsets without one, so the search doubles its distance until it has enough.
fn find_last_records(store: &dyn LogReader, log: &StoreLogSummary) -> Option<i64> {
    let mut distance = RECORDS_MAX as i64;
    loop {
        let from = log.end_offset.saturating_sub(distance).max(log.start_offset);
        let mut last: VecDeque<(i64, usize)> = VecDeque::new();
        let mut count = 0;
        let scanned = store.scan_headers(log.log, from, &mut |header| {
            let records = usize::try_from(header.record_count).unwrap_or(0);
            if !header.is_control() && records > 0 {
                last.push_back((header.base_offset, records));
                count += records;
            }
            while let Some((_, oldest)) =
                last.pop_front_if(|(_, oldest)| count - *oldest >= RECORDS_MAX)
            {
                count -= oldest;
            }
            ControlFlow::Continue(())
        });
        scanned.ok()?;

        if count >= RECORDS_MAX || from == log.start_offset {
            return Some(last.front().map_or(log.end_offset, |(offset, _)| from.max(*offset)));
        }
        distance = distance.saturating_mul(2);
    }
}

/// The first records from an offset on, or else the last ones.
fn decode(batches: &[Batch], from: Option<i64>) -> Vec<Record> {
    let all = batches.iter().filter_map(|batch| records::iter_records(batch).ok());
    let all = all.flatten().flatten();
    if let Some(from) = from {
        return all.filter(|record| record.offset >= from).take(RECORDS_MAX).collect();
    }

    let mut last = Vec::from_iter(all);
    last.split_off(last.len().saturating_sub(RECORDS_MAX))
}

impl Excerpt<'_> {
    /// The offset after its records, if it is full and the log goes on.
    fn next_offset(&self) -> Option<i64> {
        let records = self.records.as_ref().filter(|records| records.len() == RECORDS_MAX)?;
        let next = records.last()?.offset + 1;
        (self.from.is_some() && next < self.replica.log_end?).then_some(next)
    }
}

fn describe_excerpt(detail: &PartitionDetailView, excerpt: &Excerpt<'_>) -> String {
    let replica = excerpt.replica;
    let heading = format!("broker {} · {}", replica.broker, state_name(replica.role));
    let Some(records) = &excerpt.records else {
        return format!("{heading} · it has no log that can be read now");
    };

    let mut lines = vec![match (replica.diverges_at, excerpt.from) {
        (Some(offset), _) => format!("{heading} · diverges from the leader at offset {offset}"),
        (None, Some(offset)) => format!("{heading} · from offset {offset}"),
        (None, None) => format!("{heading} · its last records"),
    }];

    let row = |record: &Record| {
        let key = record.key.as_ref().map(escape_bytes);
        let key = key.map_or_else(|| "–".to_owned(), |key| truncate_value(Some(&key)));
        let value = record.value.as_ref().map(escape_bytes);
        vec![record.offset.to_string(), key, truncate_value(value.as_deref())]
    };
    let rows = Vec::from_iter(records.iter().map(row));
    lines.push(if rows.is_empty() {
        "no records".to_owned()
    } else {
        format_table(&["OFFSET", "KEY", "VALUE"], &rows)
    });

    let partition = quote_word(&detail.name.to_string());
    lines.extend(excerpt.next_offset().map(|offset| {
        format!("`xray {partition} --offset {offset} --records` shows the next records")
    }));
    lines.join("\n")
}

fn excerpt_json(excerpt: &Excerpt<'_>) -> Value {
    let record = |record: &Record| {
        json!({
            "offset": record.offset,
            "key": record.key.as_ref().map(escape_bytes),
            "value": record.value.as_ref().map(escape_bytes),
        })
    };
    json!({
        "broker": excerpt.replica.broker.0,
        "state": state_name(excerpt.replica.role).replace(' ', "_"),
        "diverges_at": excerpt.replica.diverges_at,
        "records": excerpt.records.as_ref().map(|all| Vec::from_iter(all.iter().map(record))),
        "next_offset": excerpt.next_offset(),
    })
}
