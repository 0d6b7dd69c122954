//! `restart`: a rolling restart, which takes one broker at a time out of the ISRs.

use super::lifecycle::wait_until_up;
use super::{
    BrokerProcessRunState, BrokerStopMode, ClusterCommandHost, CommandError, CommandResult, brokers_json,
    format_nodes_are,
};
use kafkarium_command::Reply;
use kafkarium_command::values::{format_counted_noun, format_duration_arg};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use serde_json::json;
use std::time::Duration;

/// How long a restarted broker may take to return to its ISRs.
const ISR_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Restarts brokers one after the other. The reply warns of each that has not returned to its ISRs in time.
pub(super) fn execute_restart(host: &mut impl ClusterCommandHost, ids: &[BrokerId]) -> CommandResult {
    // Brokers that do not run come first, or the first restart would be a second failure.
    let mut order = ids.to_vec();
    order.sort_by_key(|id| host.process_state(*id) == Some(BrokerProcessRunState::Running));

    let mut lines = vec![format!("{} up.", format_nodes_are(host, ids))];
    let mut out_of_sync = Vec::new();
    for id in order {
        let missing = restart_broker(host, id)?;
        let Some(first) = missing.first() else { continue };
        lines.push(format!(
            "warning: after {}, broker {id} was not back in the ISR of {} ({first}{})",
            format_duration_arg(ISR_TIMEOUT),
            format_counted_noun(missing.len(), "partition"),
            if missing.len() > 1 { ", …" } else { "" },
        ));
        out_of_sync.push(json!({ "broker": id.0, "partitions": missing }));
    }

    let mut data = brokers_json(ids);
    data["out_of_sync"] = json!(out_of_sync);
    Ok(Reply::success_with_data(lines.join("\n"), data))
}

/// Restarts a broker, and waits for its replicas. Returns the names of the partitions whose ISR it has not joined in time.
fn restart_broker(host: &mut impl ClusterCommandHost, id: BrokerId) -> Result<Vec<String>, CommandError> {
    let before = host.metadata_image().unwrap_or_default();
    // One that does not run has left its ISRs earlier, so all of its replicas count.
    let was_running = host.process_state(id) == Some(BrokerProcessRunState::Running);
    let left = before
        .partitions()
        .filter(|(_, _, state)| if was_running { &state.isr } else { &state.replicas }.contains(&id));
    let left: Vec<PartitionId> = left.map(|(partition, ..)| partition).collect();

    host.stop_broker(id, BrokerStopMode::Stop);
    host.start_broker(id)?;
    wait_until_up(host, id)?;

    let mut polls_left = ISR_TIMEOUT.as_millis() / POLL_INTERVAL.as_millis();
    let started_at = host.cluster_time();
    loop {
        let missing = find_missing_replicas(&before, &host.metadata_image().unwrap_or_default(), id, &left);
        // The polls end the wait if time is paused meanwhile.
        if missing.is_empty() || polls_left == 0 || host.cluster_time().duration_since(started_at) >= ISR_TIMEOUT {
            return Ok(missing);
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
    let broker_epoch = |image: &MetadataImage| image.brokers.get(&id).map(|registration| registration.broker_epoch);
    let is_current = broker_epoch(now) > broker_epoch(before);

    let name_if_missing = |partition: &PartitionId| {
        let state = now.partition(*partition)?;
        // Without a leader no replica can join, and the next restart does no further harm.
        let can_join = state.replicas.contains(&id) && state.leader.is_some();
        let is_missing = !is_current || can_join && !state.isr.contains(&id);
        is_missing.then(|| format!("{}-{}", now.topics[&partition.topic].name, partition.partition))
    };
    partitions.iter().filter_map(name_if_missing).collect()
}
