//! ReplayEqualsLive for coordinators: the groups and committed offsets in memory equal those in the
//! partition of `__consumer_offsets`, and the transactions those in `__transaction_state`. Checked
//! after a coordinator has loaded, from time to time, and when the cluster is idle
//! (redpanda#31483).

use crate::check::InvariantViolation;
use crate::world::disk::SimDiskPartitionLog;
use crate::world::{SimBroker, SimStepOutcome, World};
use bytes::Bytes;
use kafkarium_base::time::Instant;
use kafkarium_engine::group::image::{GroupImageChange, GroupShardImage};
use kafkarium_engine::group::record::GroupRecord;
use kafkarium_engine::log::is_commit_marker;
use kafkarium_engine::observe::{EventKind, GroupCoordinatorEvent, TransactionEvent};
use kafkarium_engine::txn::record::TransactionLogRecord;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::records;
use std::collections::BTreeMap;

const RULE: &str = "ReplayEqualsLive";
/// Milliseconds between two checks of running coordinators, and what each batch of the longest log
/// adds to them.
const CHECK_INTERVAL_MS: u64 = 4_000;
const DELAY_PER_BATCH_MS: u64 = 4;

/// Checks that the in-memory state of group and transaction coordinators equals a replay of their
/// logs.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CoordinatorReplayChecker {
    next_check: Option<Instant>,
}

impl CoordinatorReplayChecker {
    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        if self.next_check.is_none_or(|at| at <= world.now) {
            let batches = check_all(world)?;
            self.next_check =
                Some(world.now.plus_millis(CHECK_INTERVAL_MS + DELAY_PER_BATCH_MS * batches));
            return Ok(());
        }

        let has_loaded = |kind: &EventKind| {
            matches!(
                kind,
                EventKind::Group(GroupCoordinatorEvent::CoordinatorLoaded { .. })
                    | EventKind::Transaction(TransactionEvent::CoordinatorLoaded { .. })
            )
        };
        match outcome.stepped {
            Some(id) if outcome.events.iter().any(|event| has_loaded(&event.kind)) => {
                check_broker(id, &world.nodes[&id]).map(|_| ())
            }
            _ => Ok(()),
        }
    }
}

/// Checks all coordinators on all brokers. Returns the length of their longest log in batches.
pub(super) fn check_all(world: &World) -> Result<u64, InvariantViolation> {
    world.nodes.iter().try_fold(0, |longest, (id, node)| Ok(longest.max(check_broker(*id, node)?)))
}

/// Compares each active coordinator of a broker with a replay of its log. Returns the length of the
/// longest log in batches.
fn check_broker(id: BrokerId, node: &SimBroker) -> Result<u64, InvariantViolation> {
    let Some(broker) = &node.broker else { return Ok(0) };
    let mut longest = 0;

    for shard in broker.group_coordinators().shards().filter(|shard| shard.is_active()) {
        let Some(log) = node.disk.partition_log(shard.id()) else { continue };
        longest = longest.max(log.batches.len());
        let replayed = replay_groups(log);
        if *shard.appended_image() != replayed {
            let violation = describe_difference(shard.appended_image(), &replayed);
            return Err(violation.with_prefix(&difference_prefix(id, log, shard.id().partition)));
        }
    }

    for shard in broker.transaction_coordinators().shards().filter(|shard| shard.is_active()) {
        let Some(log) = node.disk.partition_log(shard.partition_id()) else { continue };
        let live: BTreeMap<String, Bytes> = shard
            .latest_states()
            .filter_map(|(id, state)| {
                let record = TransactionLogRecord { id: id.clone(), value: Some(state.clone()) };
                Some((id.to_string(), record.encode_value()?))
            })
            .collect();

        longest = longest.max(log.batches.len());
        let replayed = replay_transactions(log);
        let differs = |id: &&String| live.get(*id) != replayed.get(*id);
        if let Some(name) = live.keys().chain(replayed.keys()).find(differs) {
            let prefix = difference_prefix(id, log, shard.partition_id().partition);
            return Err(InvariantViolation::new(RULE, format!("{prefix}the state of {name}")));
        }
    }

    Ok(u64::try_from(longest).unwrap_or(u64::MAX))
}

/// The beginning of the description of a difference.
fn difference_prefix(id: BrokerId, log: &SimDiskPartitionLog, partition: i32) -> String {
    format!("{}-{partition} on broker {id}: its coordinator differs from the log in ", log.topic)
}

/// The state that a log of `__consumer_offsets` produces.
fn replay_groups(log: &SimDiskPartitionLog) -> GroupShardImage {
    let mut image = GroupShardImage::default();
    for batch in log.batches.iter() {
        let producer_id = batch.header.producer_id;
        if batch.header.is_control() {
            if let Some(commits) = is_commit_marker(batch) {
                image.apply_change(&GroupImageChange::TransactionEnded { producer_id, commits });
            }
            continue;
        }

        let decoded = records::decode(batch).unwrap_or_default().into_iter();
        let read = decoded.filter_map(|record| {
            GroupRecord::decode(&record.key?, record.value.as_deref()).ok()?
        });
        let read: Vec<GroupRecord> = read.collect();

        let change = if batch.header.is_transactional() {
            GroupImageChange::InTransaction {
                producer_id,
                end: batch.header.next_offset(),
                records: read,
            }
        } else {
            GroupImageChange::Plain(read)
        };
        image.apply_change(&change);
    }
    image
}

/// The last state of each transactional id in a log of `__transaction_state`.
fn replay_transactions(log: &SimDiskPartitionLog) -> BTreeMap<String, Bytes> {
    let mut states = BTreeMap::new();
    for batch in log.batches.iter().filter(|batch| !batch.header.is_control()) {
        for record in records::decode(batch).unwrap_or_default() {
            let Some(key) = record.key else { continue };
            let Ok(Some(read)) = TransactionLogRecord::decode(&key, record.value.as_deref()) else {
                continue;
            };
            match read.encode_value() {
                Some(value) => states.insert(read.id.to_string(), value),
                None => states.remove(&*read.id),
            };
        }
    }
    states
}

fn describe_difference(live: &GroupShardImage, replayed: &GroupShardImage) -> InvariantViolation {
    let names = live.groups().chain(replayed.groups()).map(|(name, _)| name);
    let Some(name) = names.into_iter().find(|name| live.group(name) != replayed.group(name)) else {
        return InvariantViolation::new(RULE, "offsets of open transactions".to_owned());
    };

    let what = match (live.group(name), replayed.group(name)) {
        (None, _) => format!("group {name}, which is only in the log"),
        (_, None) => format!("group {name}, which is not in the log"),
        _ => format!("the members or offsets of group {name}"),
    };
    InvariantViolation::new(RULE, what)
}
