//! Rules for what a cluster reports. The same code checks each step of a simulated run, and the
//! events, decisions and snapshots of a live cluster in the console.
//!
//! Invariants: only observed data can break a rule, never missing data. Memory is bounded by the
//! number of partitions, not by time. Nothing is done per record or request.
//!
//! Not here: rules that need more than brokers report (disks, messages, guarantees to clients),
//! which only the simulator can check (`sim/check`), and the fate of records (`ledger`).

pub mod election_safety;
pub mod high_watermark_monotonic;
pub mod leader_in_isr;
pub mod valid_isr_and_elr;

use election_safety::ElectionSafetyChecker;
use high_watermark_monotonic::HighWatermarkChecker;
use kafkarium_base::config::ClusterConfig;
use kafkarium_engine::controller::image::{MetadataDelta, MetadataImage};
use kafkarium_engine::observe::{BrokerEvent, BrokerSnapshot};
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;
use std::fmt;

/// How many epochs of a partition are kept: a leader that was cut off may report late that it led.
const EPOCHS_RETAINED: i32 = 64;

/// A rule was broken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvariantViolation {
    pub rule: &'static str,
    /// The description that people read.
    pub what: String,
}

impl InvariantViolation {
    pub fn new(rule: &'static str, what: String) -> InvariantViolation {
        InvariantViolation { rule, what }
    }

    /// Puts a text, such as the name of a partition, before the description.
    #[must_use]
    pub fn with_prefix(mut self, prefix: &str) -> InvariantViolation {
        self.what.insert_str(0, prefix);
        self
    }
}

impl fmt::Display for InvariantViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.rule, self.what)
    }
}

impl std::error::Error for InvariantViolation {}

/// Writes a list or an optional value for the message of a violation: `1, 2`, or `none`.
pub fn list_or_none(values: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let values = Vec::from_iter(values.into_iter().map(|value| value.to_string()));
    if values.is_empty() { "none".to_owned() } else { values.join(", ") }
}

/// All of these rules, with their state, for a cluster that is seen from outside.
#[derive(Debug, Clone, Default)]
pub struct ObservedInvariantCheckers {
    leaders: ElectionSafetyChecker,
    high_watermarks: HighWatermarkChecker,
}

impl ObservedInvariantCheckers {
    /// Checks an event of a broker.
    ///
    /// # Errors
    /// The rule that is broken.
    pub fn check_event(&mut self, event: &BrokerEvent) -> Result<(), InvariantViolation> {
        self.leaders.check_event(event.id.broker, &event.kind)?;
        high_watermark_monotonic::check_epoch_start(event.id.broker, &event.kind)
    }

    /// Checks the snapshot of a broker.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub(crate) fn check_snapshot(
        &mut self,
        snapshot: &BrokerSnapshot,
    ) -> Result<(), InvariantViolation> {
        let mut replicas = snapshot.replicas.iter();
        replicas
            .try_for_each(|replica| self.high_watermarks.check_replica(snapshot.broker, replica))
    }

    /// Drops the epochs of topics that the metadata does not have.
    pub(crate) fn forget_deleted_topics(&mut self, image: &MetadataImage) {
        self.leaders.forget_deleted_topics(image);
        self.high_watermarks.forget_deleted_topics(image);
    }
}

/// Checks a decision of the controller: the metadata before and after it, and the difference.
///
/// # Errors
/// The first rule that is broken.
pub(crate) fn check_metadata_change(
    cluster: &ClusterConfig,
    before: &MetadataImage,
    image: &MetadataImage,
    delta: &MetadataDelta,
) -> Result<(), InvariantViolation> {
    let check = |id: PartitionId| {
        let Some(topic) = image.topics.get(&id.topic) else { return Ok(()) };
        let Some(state) = topic.partitions.get(&id.partition) else { return Ok(()) };
        leader_in_isr::check(&topic.name, id, before.partition(id), state)?;
        valid_isr_and_elr::check(image, cluster, &topic.name, id, state)
    };

    if delta.brokers.is_empty() {
        return delta.partitions.iter().copied().try_for_each(check);
    }
    // A change of a broker, such as fencing, can affect every partition.
    image.partitions().try_for_each(|(id, _, _)| check(id))
}

/// Keeps the epochs of the metadata quorum and of the topics that exist.
fn retain_existing_topics<V>(map: &mut BTreeMap<(PartitionId, i32), V>, image: &MetadataImage) {
    map.retain(|(id, _), _| *id == PartitionId::METADATA || image.topics.contains_key(&id.topic));
}

/// Keeps only the newest epochs of a partition, after one was added.
fn forget_old_epochs<V>(
    map: &mut BTreeMap<(PartitionId, i32), V>,
    (id, epoch): (PartitionId, i32),
) {
    while let Some((&oldest, _)) =
        map.range((id, i32::MIN)..(id, epoch.saturating_sub(EPOCHS_RETAINED))).next()
    {
        map.remove(&oldest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_names_every_rule() {
        let rules = [
            election_safety::RULE,
            high_watermark_monotonic::RULE,
            leader_in_isr::RULE,
            valid_isr_and_elr::RULE,
        ];
        assert_eq!(rules, kafkarium_view::RULE_NAMES);
    }
}
