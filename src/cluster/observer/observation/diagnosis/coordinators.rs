//! What groups and transactions cannot do while the partition of their coordinator is below
//! `min.insync.replicas`. A coordinator writes every change with `acks=all`.

use super::super::partition::ObservedPartition;
use super::Diagnoser;
use kafkarium_engine::group::{self, OFFSETS_TOPIC};
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::PartitionWriteState;
use std::sync::Arc;

const TRANSACTIONS_TOPIC: &str = "__transaction_state";
const SHARE_TOPIC: &str = "__share_group_state";
/// The most groups or transactional ids that a sentence names.
const NAMED_MAX: usize = 5;

/// Whether only coordinators write to a topic.
pub(super) fn is_of_coordinators(topic: &str) -> bool {
    [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_TOPIC].contains(&topic)
}

/// ` That affects billing, mail and 3 more.`; empty without names.
fn format_affected(mut names: Vec<Arc<str>>) -> String {
    names.sort();
    names.dedup();
    let (named, others) = names.split_at(names.len().min(NAMED_MAX));
    match (named.join(", "), others.len()) {
        _ if names.is_empty() => String::new(),
        (named, 0) => format!(" That affects {named}."),
        (named, more) => format!(" That affects {named} and {more} more."),
    }
}

impl Diagnoser<'_> {
    /// The partition with this id, if it has a leader and too few in-sync replicas.
    fn if_refusing(&self, id: Option<PartitionId>) -> Option<&ObservedPartition> {
        self.partitions.get(id?).filter(|partition| {
            self.brokers.write_state_of(partition) == PartitionWriteState::NotEnoughReplicas
        })
    }

    /// The partition of a group's coordinator, if it has too few in-sync replicas.
    pub(super) fn refusing_partition_of_group(&self, name: &str) -> Option<&ObservedPartition> {
        self.if_refusing(group::partition_of(self.image, name))
    }

    /// `3 of the 50 partitions of TOPIC are below min.insync.replicas`; `None` if none is.
    fn describe_refusing(&self, topic: &str) -> Option<String> {
        let topic = self.image.topic_by_name(topic)?;
        let ids = topic.partitions.keys().map(|number| PartitionId::new(topic.id, *number));
        let count = ids.filter_map(|id| self.if_refusing(Some(id))).count();

        let subject = match (count, topic.partitions.len()) {
            (0, _) => return None,
            (count, all) if count == all => format!("{} is", topic.name),
            (1, all) => format!("1 of the {all} partitions of {} is", topic.name),
            (count, all) => format!("{count} of the {all} partitions of {} are", topic.name),
        };
        Some(format!("{subject} below min.insync.replicas"))
    }

    /// What fails for each topic of coordinators that refuses writes, and for whom.
    pub(super) fn effects_on_coordinators(&self) -> Vec<String> {
        let mut effects = Vec::new();
        if self.partitions.below_min_isr_count().internal == 0 {
            return effects;
        }

        if let Some(cause) = self.describe_refusing(OFFSETS_TOPIC) {
            let mut groups = self.groups.names(usize::MAX);
            groups.retain(|name| self.refusing_partition_of_group(name).is_some());
            let affected = format_affected(groups);
            effects.push(format!("{cause}, so the groups there cannot join or commit.{affected}"));
        }
        if let Some(cause) = self.describe_refusing(TRANSACTIONS_TOPIC) {
            let ids =
                self.coordinated.transactions(self.liveness).map(|known| Arc::clone(&known.id));
            let is_affected = |id: &Arc<str>| {
                self.if_refusing(TransactionCoordinators::partition_of(self.image, id)).is_some()
            };
            let affected = format_affected(ids.filter(is_affected).collect());
            effects
                .push(format!("{cause}, so the transactions there cannot begin or end.{affected}"));
        }
        if let Some(cause) = self.describe_refusing(SHARE_TOPIC) {
            effects.push(format!("{cause}, so the share groups there cannot acknowledge records."));
        }
        effects
    }
}
