//! `xray` outside a console: the leader epochs and batches of a partition's replicas, as text and
//! as JSON.

use super::{CommandError, CommandResult, HostQueries, replica_records};
use kafkarium_base::format::format_table;
use kafkarium_base::log_summary::BatchSummary;
use kafkarium_command::values::join_ids;
use kafkarium_command::{PartitionArg, Reply};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    PartitionDetailRequest, PartitionDetailView, PartitionName, ReplicaLogView, ReplicaSyncStatus,
};
use serde_json::{Value, json};

/// Shows every replica from an offset on. Each broker reports a limited number of batches, so the
/// reply names the next offset. `shows_records` prints records instead of batches.
pub(super) fn execute_xray(
    host: &mut impl HostQueries,
    partition: Option<&PartitionArg>,
    offset: Option<i64>,
    shows_records: bool,
) -> CommandResult {
    let Some(partition) = partition else {
        return Err(CommandError::Usage(
            "the partition is missing: write xray orders-0".to_owned(),
        ));
    };

    let name = PartitionName::new(&partition.topic, partition.partition);
    let request =
        PartitionDetailRequest { partition: name, from: offset.unwrap_or(0).max(0), to: i64::MAX };
    let detail = host
        .partition_detail(&request)?
        .ok_or_else(|| format!("there is no partition {partition}"))?;
    if shows_records {
        return replica_records::execute_xray_records(host, &detail, offset);
    }

    let mut paragraphs = vec![describe_partition(&detail)];
    paragraphs
        .extend(detail.replicas.iter().map(|replica| describe_replica(&detail.name, replica)));
    Ok(Reply::success_with_data(paragraphs.join("\n\n"), partition_json(&detail)))
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "–".to_owned(), |value| value.to_string())
}

/// A batch has −1 for a producer id or a sequence that it lacks.
fn if_set(value: impl Into<i64>) -> Option<i64> {
    Some(value.into()).filter(|value| *value >= 0)
}

pub(super) fn state_name(state: ReplicaSyncStatus) -> &'static str {
    match state {
        ReplicaSyncStatus::Leader => "leader",
        ReplicaSyncStatus::InSync => "in sync",
        ReplicaSyncStatus::OutOfSync => "out of sync",
        ReplicaSyncStatus::CatchingUp => "catching up",
        ReplicaSyncStatus::Starting => "starting",
        ReplicaSyncStatus::StaleLeader => "zombie leader",
        ReplicaSyncStatus::Truncating => "truncating",
        ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete => "down",
        ReplicaSyncStatus::Suspended => "suspended",
    }
}

fn batch_kind(batch: &BatchSummary) -> &'static str {
    match (batch.is_control, batch.is_transactional) {
        (true, _) => "marker",
        (false, true) => "transactional",
        (false, false) => "records",
    }
}

/// The offset of the first batch that a replica has not reported, if there is one.
fn next_offset(replica: &ReplicaLogView) -> Option<i64> {
    let next = replica.batches.as_ref()?.last()?.last_offset + 1;
    (next < replica.log_end?).then_some(next)
}

pub(super) fn describe_partition(detail: &PartitionDetailView) -> String {
    format!(
        "{} · leader {} · epoch {} · isr {} · high watermark {} · last stable offset {}",
        detail.name,
        or_dash(detail.leader),
        detail.leader_epoch,
        or_dash((!detail.isr.is_empty()).then(|| join_ids(&detail.isr))),
        or_dash(detail.high_watermark),
        or_dash(detail.last_stable_offset),
    )
}

/// The paragraph about one replica: its state, its leader epochs, and a table of its batches.
fn describe_replica(partition: &PartitionName, replica: &ReplicaLogView) -> String {
    let heading = format!("broker {} · {}", replica.broker, state_name(replica.role));
    // The offsets of its last report may be those of a disk that was replaced.
    let Some(batches) = &replica.batches else {
        return format!("{heading} · it has no log that can be read now");
    };

    let mut lines =
        vec![format!("{heading} · offsets {} to {}", replica.log_start, or_dash(replica.log_end))];
    lines.extend(
        replica.diverges_at.map(|offset| format!("diverges from the leader at offset {offset}")),
    );
    if !replica.epochs.is_empty() {
        let epochs: Vec<String> = replica
            .epochs
            .iter()
            .map(|(epoch, start)| format!("{epoch} from offset {start}"))
            .collect();
        lines.push(format!("leader epochs: {}", epochs.join(", ")));
    }

    let row = |batch: &BatchSummary| {
        vec![
            batch.base_offset.to_string(),
            batch.last_offset.to_string(),
            batch.leader_epoch.to_string(),
            batch.records.to_string(),
            batch.size_bytes.to_string(),
            or_dash(if_set(batch.producer_id)),
            or_dash(if_set(batch.base_sequence)),
            batch_kind(batch).to_owned(),
        ]
    };
    let rows: Vec<Vec<String>> = batches.iter().map(row).collect();
    let heading = ["FIRST", "LAST", "EPOCH", "RECORDS", "BYTES", "PRODUCER", "SEQUENCE", "KIND"];
    lines.push(if rows.is_empty() {
        "no batches".to_owned()
    } else {
        format_table(&heading, &rows)
    });

    lines.extend(
        next_offset(replica)
            .map(|offset| format!("`xray {partition} --offset {offset}` shows the next batches")),
    );
    lines.join("\n")
}

fn partition_json(detail: &PartitionDetailView) -> Value {
    let ids = |brokers: &[BrokerId]| Vec::from_iter(brokers.iter().map(|id| id.0));
    json!({
        "partition": detail.name.to_string(),
        "leader": detail.leader.map(|id| id.0),
        "leader_epoch": detail.leader_epoch,
        "isr": ids(&detail.isr),
        "eligible_leader_replicas": ids(&detail.elr),
        "high_watermark": detail.high_watermark,
        "last_stable_offset": detail.last_stable_offset,
        "replicas": Vec::from_iter(detail.replicas.iter().map(replica_json)),
    })
}

fn replica_json(replica: &ReplicaLogView) -> Value {
    let epoch =
        |(epoch, start): &(i32, i64)| json!({ "leader_epoch": epoch, "start_offset": start });
    let batch = |batch: &BatchSummary| {
        json!({
            "base_offset": batch.base_offset,
            "last_offset": batch.last_offset,
            "leader_epoch": batch.leader_epoch,
            "records": batch.records,
            "bytes": batch.size_bytes,
            "producer_id": if_set(batch.producer_id),
            "base_sequence": if_set(batch.base_sequence),
            "transactional": batch.is_transactional,
            "control": batch.is_control,
        })
    };

    // Without batches, the offsets of its last report may be those of a disk that was replaced.
    let log = Some(replica).filter(|replica| replica.batches.is_some());
    json!({
        "broker": replica.broker.0,
        "state": state_name(replica.role).replace(' ', "_"),
        "log_start_offset": log.map(|log| log.log_start),
        "log_end_offset": log.and_then(|log| log.log_end),
        "diverges_at": log.and_then(|log| log.diverges_at),
        "leader_epochs": log.map(|log| Vec::from_iter(log.epochs.iter().map(epoch))),
        "batches": replica.batches.as_ref().map(|batches| Vec::from_iter(batches.iter().map(batch))),
        "next_offset": next_offset(replica),
    })
}
