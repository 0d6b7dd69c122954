//! `restart`: a rolling restart, which takes one broker at a time out of the ISRs.
//!
//! Invariant: a broker is stopped only after the one before it has returned to its ISRs.

use super::start::start_brokers;
use super::{
    BrokerProcessRunState, BrokerStopMode, CommandError, CommandResult, HostLifecycle, HostQueries,
    HostTime, brokers_json, format_nodes_are,
};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::predicate::PartitionMetric;
use kafkarium_command::values::join_ids;
use kafkarium_command::{PartialResult, PartitionArg, Reply};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_observer::restart_progress::{MEASURED_PARTITIONS_MAX, RestartProgress};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::cluster_api::{ClusterReportScope, ReportItemSelection};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;

/// A restart fails after this long without progress, in milliseconds.
const STALL_TIMEOUT_MS: u64 = 30_000;
/// How often the ISRs are checked, in milliseconds.
const POLL_INTERVAL_MS: u64 = 20;
/// How often the lag is measured, in milliseconds. That needs an answer of every broker.
const LAG_INTERVAL_MS: u64 = 500;

/// Restarts brokers one after the other. It fails at the first one that does not return to its
/// ISRs. Each running broker stays down for `down_for`.
pub(super) fn execute_restart(
    host: &mut (impl HostLifecycle + HostQueries + HostTime),
    ids: &[BrokerId],
    down_for: Option<Duration>,
) -> CommandResult {
    let (running, down): (Vec<BrokerId>, Vec<BrokerId>) =
        ids.iter().partition(|id| host.process_state(**id) == Some(BrokerProcessRunState::Running));

    // Brokers that do not run come first, or the first restart would be a second failure. They
    // start together, because the quorum may need several of them.
    let mut out_of_sync = restart_together(host, &down, None, |state| &state.replicas)?;
    let mut waiting = running.as_slice();
    while out_of_sync.is_empty()
        && let [id, rest @ ..] = waiting
    {
        out_of_sync = restart_together(host, &[*id], down_for, |state| &state.isr)?;
        waiting = rest;
    }

    let restarted = Vec::from_iter(ids.iter().copied().filter(|id| !waiting.contains(id)));
    let mut data = brokers_json(&restarted);
    data["out_of_sync"] = json!(out_of_sync);
    if out_of_sync.is_empty() {
        return Ok(Reply::success_with_data(format!("{} up.", format_nodes_are(host, ids)), data));
    }

    let reason = describe_failure(&out_of_sync, waiting);
    let partial = PartialResult {
        text: String::new(),
        data: data.into(),
        cause: reason.clone(),
        missing_partitions: Vec::new(),
    };
    Ok(Reply::Failed {
        reason,
        exit_code: Reply::FAILED,
        error_code: None,
        partial: Some(Box::new(partial)),
    })
}

/// Why a restart has failed, and which brokers it has not stopped.
fn describe_failure(out_of_sync: &[OutOfSyncBroker], waiting: &[BrokerId]) -> String {
    let missing = Vec::from_iter(out_of_sync.iter().map(OutOfSyncBroker::describe)).join(", and ");
    let reason = format!("after {} s without progress, {missing}", STALL_TIMEOUT_MS / 1_000);
    if waiting.is_empty() {
        return reason;
    }
    format!("{reason}, so the restart has ended before broker {}", join_ids(waiting))
}

/// A restarted broker that has not returned to all of its ISRs in time.
#[derive(Serialize)]
struct OutOfSyncBroker {
    broker: i32,
    /// The names of these partitions; at least one.
    partitions: Vec<String>,
}

impl OutOfSyncBroker {
    fn describe(&self) -> String {
        format!(
            "broker {} is not back in the ISR of {} ({}{})",
            self.broker,
            format_counted_noun(self.partitions.len(), "partition"),
            self.partitions[0],
            if self.partitions.len() > 1 { ", …" } else { "" },
        )
    }
}

/// Restarts brokers, and waits until each is in the ISR of the partitions whose `members` had it
/// before.
fn restart_together(
    host: &mut (impl HostLifecycle + HostQueries + HostTime),
    ids: &[BrokerId],
    down_for: Option<Duration>,
    members: fn(&PartitionState) -> &Vec<BrokerId>,
) -> Result<Vec<OutOfSyncBroker>, CommandError> {
    let before = host.metadata_image().unwrap_or_default();
    for id in ids {
        host.stop_broker(*id, BrokerStopMode::Stop);
    }
    if let Some(time) = down_for {
        let heals = host.heal_count();
        host.sleep_unless_healed(time, heals);
    }
    start_brokers(host, ids)?;

    let mut out_of_sync = Vec::new();
    for id in ids {
        let expected = before.partitions().filter(|(_, _, state)| members(state).contains(id));
        let expected: Vec<PartitionId> = expected.map(|(partition, ..)| partition).collect();
        let missing = wait_for_isrs(host, &before, *id, &expected);
        let partitions = Vec::from_iter(missing.iter().map(ToString::to_string));
        if !partitions.is_empty() {
            out_of_sync.push(OutOfSyncBroker { broker: id.0, partitions });
        }
    }
    Ok(out_of_sync)
}

/// Waits for as long as a restarted broker makes progress. Returns the partitions whose ISR it has
/// not joined.
fn wait_for_isrs(
    host: &mut (impl HostQueries + HostTime),
    before: &MetadataImage,
    id: BrokerId,
    partitions: &[PartitionId],
) -> Vec<PartitionArg> {
    let started_at = host.cluster_time();
    let mut progress = RestartProgress::new(0, STALL_TIMEOUT_MS);
    let mut slept_ms = 0;
    loop {
        let image = host.metadata_image().unwrap_or_default();
        let missing = find_missing_replicas(before, &image, id, partitions);
        if missing.is_empty() {
            return missing;
        }

        // The polls end the wait if time is paused meanwhile.
        let waited_ms = slept_ms.max(host.cluster_time().as_millis() - started_at.as_millis());
        let is_lag_due = slept_ms > 0 && slept_ms.is_multiple_of(LAG_INTERVAL_MS);
        let lag = if is_lag_due { measure_lag(host, id, &missing) } else { None };
        progress.observe(waited_ms, missing.len(), lag);
        if progress.is_stalled(waited_ms) {
            return missing;
        }

        slept_ms += POLL_INTERVAL_MS;
        let heals = host.heal_count();
        host.sleep_unless_healed(Duration::from_millis(POLL_INTERVAL_MS), heals);
    }
}

/// How many offsets a broker is behind the leaders of some partitions; `None` if that is unknown.
fn measure_lag(host: &mut impl HostQueries, id: BrokerId, missing: &[PartitionArg]) -> Option<u64> {
    let scope =
        ClusterReportScope { partitions: ReportItemSelection::All, ..ClusterReportScope::BROKERS };
    host.query_state(&scope, |cluster| {
        let lag = |partition: &PartitionArg| {
            let end = |on| cluster.partition_metric(PartitionMetric::LogEndOffset, partition, on);
            Some(u64::try_from(end(None)? - end(Some(id))?).unwrap_or(0))
        };
        missing.iter().take(MEASURED_PARTITIONS_MAX).filter_map(lag).reduce(u64::saturating_add)
    })
}

/// Those partitions whose ISR still lacks a restarted broker.
fn find_missing_replicas(
    before: &MetadataImage,
    now: &MetadataImage,
    id: BrokerId,
    partitions: &[PartitionId],
) -> Vec<PartitionArg> {
    // Metadata with the old registration may still have the old process in every ISR.
    let broker_epoch = |image: &MetadataImage| {
        image.brokers.get(&id).map(|registration| registration.broker_epoch)
    };
    let is_current = broker_epoch(now) > broker_epoch(before);

    let name_if_missing = |partition: &PartitionId| {
        let state = now.partition(*partition)?;
        // Without a leader no replica can join, and the next restart does no further harm.
        let can_join = state.replicas.contains(&id) && state.leader.is_some();
        let is_missing = !is_current || (can_join && !state.isr.contains(&id));
        is_missing.then(|| PartitionArg {
            topic: now.topics[&partition.topic].name.to_string(),
            partition: partition.partition,
        })
    };
    partitions.iter().filter_map(name_if_missing).collect()
}
