//! `restart`: a rolling restart, which takes one broker at a time out of the ISRs.

use super::start::start_brokers;
use super::{
    BrokerProcessRunState, BrokerStopMode, CommandError, CommandResult, HostLifecycle, HostNodes,
    HostQueries, HostTime, brokers_json, format_nodes_are,
};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::Reply;
use kafkarium_command::values::format_duration_arg;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;

/// How long a restarted broker may take to return to its ISRs.
const ISR_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Restarts brokers one after the other. The reply warns of each that has not returned to its ISRs
/// in time.
pub(super) fn execute_restart(
    host: &mut (impl HostLifecycle + HostQueries + HostTime),
    ids: &[BrokerId],
) -> CommandResult {
    let (running, down): (Vec<BrokerId>, Vec<BrokerId>) =
        ids.iter().partition(|id| host.process_state(**id) == Some(BrokerProcessRunState::Running));

    // Brokers that do not run come first, or the first restart would be a second failure. They
    // start together, because the quorum may need several of them.
    let mut out_of_sync = restart_together(host, &down, |state| &state.replicas)?;
    for id in running {
        out_of_sync.extend(restart_together(host, &[id], |state| &state.isr)?);
    }

    let mut lines = vec![format!("{} up.", format_nodes_are(host, ids))];
    lines.extend(out_of_sync.iter().map(OutOfSyncBroker::warning));
    let mut data = brokers_json(ids);
    data["out_of_sync"] = json!(out_of_sync);
    Ok(Reply::success_with_data(lines.join("\n"), data))
}

/// A restarted broker that has not returned to all of its ISRs in time.
#[derive(Serialize)]
struct OutOfSyncBroker {
    broker: i32,
    /// The names of these partitions; at least one.
    partitions: Vec<String>,
}

impl OutOfSyncBroker {
    fn warning(&self) -> String {
        format!(
            "warning: after {}, broker {} was not back in the ISR of {} ({}{})",
            format_duration_arg(ISR_TIMEOUT),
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
    members: fn(&PartitionState) -> &Vec<BrokerId>,
) -> Result<Vec<OutOfSyncBroker>, CommandError> {
    let before = host.metadata_image().unwrap_or_default();
    for id in ids {
        host.stop_broker(*id, BrokerStopMode::Stop);
    }
    start_brokers(host, ids)?;

    let mut out_of_sync = Vec::new();
    for id in ids {
        let expected = before.partitions().filter(|(_, _, state)| members(state).contains(id));
        let expected: Vec<PartitionId> = expected.map(|(partition, ..)| partition).collect();
        let partitions = wait_for_isrs(host, &before, *id, &expected);
        if !partitions.is_empty() {
            out_of_sync.push(OutOfSyncBroker { broker: id.0, partitions });
        }
    }
    Ok(out_of_sync)
}

/// Returns the names of the partitions whose ISR a restarted broker has not joined in time.
fn wait_for_isrs(
    host: &mut (impl HostNodes + HostTime),
    before: &MetadataImage,
    id: BrokerId,
    partitions: &[PartitionId],
) -> Vec<String> {
    let mut polls_left = ISR_TIMEOUT.as_millis() / POLL_INTERVAL.as_millis();
    let started_at = host.cluster_time();
    loop {
        let missing = find_missing_replicas(
            before,
            &host.metadata_image().unwrap_or_default(),
            id,
            partitions,
        );
        // The polls end the wait if time is paused meanwhile.
        if missing.is_empty()
            || polls_left == 0
            || host.cluster_time().duration_since(started_at) >= ISR_TIMEOUT
        {
            return missing;
        }

        polls_left -= 1;
        let heals = host.heal_count();
        host.sleep_unless_healed(POLL_INTERVAL, heals);
    }
}

/// The names of those partitions whose ISR still lacks a restarted broker.
fn find_missing_replicas(
    before: &MetadataImage,
    now: &MetadataImage,
    id: BrokerId,
    partitions: &[PartitionId],
) -> Vec<String> {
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
        is_missing.then(|| format!("{}-{}", now.topics[&partition.topic].name, partition.partition))
    };
    partitions.iter().filter_map(name_if_missing).collect()
}
