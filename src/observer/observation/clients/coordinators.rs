//! The groups and transactional ids of the coordinators, for completion and forecasts.
//!
//! Invariant: a broker that is down coordinates nothing; the new coordinator reports its groups again.
//!
//! Not here: members, offsets and lag.

use super::super::Observer;
use super::super::partition::{BrokerAvailability, LivenessByBroker, liveness_of};
use kafkarium_command::CompletionCandidate;
use kafkarium_engine::observe::BrokerSnapshot;
use kafkarium_engine::share::snapshot::{SharePartitionProgressSnapshot, SharePartitionSnapshot};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{GroupsScreenData, GroupsViewParameters, OpenTransaction, PartitionName, TransactionRow};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A transaction that is open for this long moves to the top, in milliseconds.
const LONG_OPEN_MS: i64 = 1_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupOverview {
    pub(crate) name: Arc<str>,
    pub(crate) members: usize,
    /// How many partitions it has committed offsets for, by topic.
    pub(crate) committed: BTreeMap<String, usize>,
}

/// A transactional id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ObservedTransactionalId {
    pub(crate) id: Arc<str>,
    pub(crate) producer_id: i64,
    /// Whether its transaction is open or ending.
    pub(crate) is_open: bool,
    /// Its result is decided.
    is_ending: bool,
    /// When it began, by its coordinator's wall clock, in milliseconds since 1970.
    started_at_ms: i64,
    /// The transaction timeout, in milliseconds.
    timeout_ms: u64,
    pub(crate) partitions: usize,
    /// These partitions by name, while the transaction is open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    open_in: Vec<(Arc<str>, i32)>,
}

impl ObservedTransactionalId {
    fn to_transaction_row(&self, coordinator: BrokerId, wall_ms: i64) -> TransactionRow {
        let open = self.is_open.then(|| OpenTransaction {
            for_ms: u64::try_from(wall_ms.saturating_sub(self.started_at_ms)).unwrap_or(0),
            timeout_ms: self.timeout_ms,
            partitions: self.partitions,
            is_ending: self.is_ending,
        });
        TransactionRow { id: Arc::clone(&self.id), coordinator, open }
    }
}

/// The groups, transactional ids and share partitions that each broker last reported.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct CoordinatorSnapshots {
    #[serde(with = "crate::once::values")]
    groups: BTreeMap<BrokerId, Arc<Vec<GroupOverview>>>,
    #[serde(with = "crate::once::values")]
    transactions: BTreeMap<BrokerId, Arc<Vec<ObservedTransactionalId>>>,
    /// The records of share groups, by the leader of their partitions.
    #[serde(default, with = "crate::once::values")]
    pub(super) shares: BTreeMap<BrokerId, Arc<Vec<SharePartitionSnapshot>>>,
    /// The stored progress of share groups, by the coordinator of their partitions.
    #[serde(default, with = "crate::once::values")]
    pub(super) stored_shares: BTreeMap<BrokerId, Arc<Vec<SharePartitionProgressSnapshot>>>,
}

impl CoordinatorSnapshots {
    /// Stores the groups and transactional ids that a broker coordinates.
    pub(crate) fn apply_snapshot(&mut self, snapshot: &BrokerSnapshot) {
        replace_if_changed(&mut self.shares, snapshot.broker, snapshot.shares.clone());
        replace_if_changed(&mut self.stored_shares, snapshot.broker, snapshot.stored_shares.clone());
        if snapshot.requested_groups.is_some() {
            // The snapshot has only some groups. The last one with all of them remains.
            return;
        }
        let groups = snapshot.groups.iter().map(|group| {
            let committed = group.offsets.iter().map(|(topic, partitions)| (topic.to_string(), partitions.len()));
            GroupOverview {
                name: Arc::clone(&group.group),
                members: group.members.len(),
                committed: committed.collect(),
            }
        });
        replace_if_changed(&mut self.groups, snapshot.broker, groups.collect());
        let transactions = snapshot.transactions.iter().map(|transaction| ObservedTransactionalId {
            id: Arc::clone(&transaction.id),
            producer_id: transaction.state.producer_id,
            is_open: transaction.is_open(),
            is_ending: transaction.state.status.is_prepared(),
            started_at_ms: transaction.state.started_at_ms,
            timeout_ms: u64::try_from(transaction.state.timeout_ms).unwrap_or(0),
            partitions: transaction.state.partitions.len(),
            open_in: transaction.state.partitions.iter().filter(|_| transaction.is_open()).cloned().collect(),
        });
        replace_if_changed(&mut self.transactions, snapshot.broker, transactions.collect());
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &CoordinatorSnapshots) -> usize {
        let groups = self
            .groups
            .iter()
            .filter(|(id, known)| !other.groups.get(id).is_some_and(|other| Arc::ptr_eq(other, known)));
        let transactions = self
            .transactions
            .iter()
            .filter(|(id, known)| !other.transactions.get(id).is_some_and(|other| Arc::ptr_eq(other, known)));
        let shares = self
            .shares
            .iter()
            .filter(|(id, known)| !other.shares.get(id).is_some_and(|other| Arc::ptr_eq(other, known)));
        groups.map(|(_, known)| known.len() * 128).sum::<usize>()
            + shares.flat_map(|(_, known)| known.iter()).map(|one| 64 + one.ranges.len() * 64).sum::<usize>()
            + transactions.map(|(_, known)| known.len() * 64).sum::<usize>()
    }

    /// How many transactional ids are known.
    pub(crate) fn transactional_id_count(&self) -> usize {
        self.transactions.values().map(|known| known.len()).sum()
    }

    /// The groups whose coordinator is up.
    fn groups<'a>(&'a self, liveness: &'a LivenessByBroker) -> impl Iterator<Item = &'a GroupOverview> {
        self.groups.iter().filter(|(id, _)| is_broker_up(liveness, **id)).flat_map(|(_, groups)| groups.iter())
    }

    /// The transactional ids whose coordinator is up.
    fn transactions<'a>(&'a self, liveness: &'a LivenessByBroker) -> impl Iterator<Item = &'a ObservedTransactionalId> {
        self.transactions.iter().filter(|(id, _)| is_broker_up(liveness, **id)).flat_map(|(_, known)| known.iter())
    }

    pub(crate) fn group<'a>(&'a self, liveness: &'a LivenessByBroker, name: &str) -> Option<&'a GroupOverview> {
        self.groups(liveness).find(|group| *group.name == *name)
    }

    pub(crate) fn transaction<'a>(
        &'a self,
        liveness: &'a LivenessByBroker,
        id: &str,
    ) -> Option<&'a ObservedTransactionalId> {
        self.transactions(liveness).find(|known| *known.id == *id)
    }

    /// The transactional id that writes with a producer id.
    pub(crate) fn transactional_id_of_producer(
        &self,
        liveness: &LivenessByBroker,
        producer_id: i64,
    ) -> Option<Arc<str>> {
        self.transactions(liveness).find(|known| known.producer_id == producer_id).map(|known| Arc::clone(&known.id))
    }

    /// The transactional ids with this prefix, at most `limit`, in order.
    pub(crate) fn transactional_id_completions(
        &self,
        liveness: &LivenessByBroker,
        start: &str,
        limit: usize,
    ) -> Vec<CompletionCandidate> {
        let mut found: Vec<&ObservedTransactionalId> =
            self.transactions(liveness).filter(|known| known.id.starts_with(start)).collect();
        found.sort_by(|a, b| a.id.cmp(&b.id));
        let value = |known: &ObservedTransactionalId| {
            let note = if known.is_open { "open" } else { "no open transaction" };
            CompletionCandidate { text: known.id.to_string(), note: note.to_owned(), is_rejected: false }
        };
        found.into_iter().take(limit).map(value).collect()
    }
}

impl Observer {
    /// A transactional id and its transaction.
    pub(crate) fn transaction_row(&self, id: &str) -> Option<TransactionRow> {
        let known = self.coordinated.transactions.iter().filter(|(broker, _)| is_broker_up(&self.liveness, **broker));
        let mut all = known.flat_map(|(broker, known)| known.iter().map(move |one| (*broker, one)));
        let (broker, known) = all.find(|(_, known)| *known.id == *id)?;
        Some(known.to_transaction_row(broker, self.time.wall_ms))
    }

    /// The transaction that has been open in a partition for longest, and for how long, in milliseconds.
    pub(crate) fn oldest_transaction_in(&self, name: &PartitionName) -> Option<(Arc<str>, u64)> {
        let partition = (Arc::clone(&name.topic), name.partition);
        let open = self.coordinated.transactions(&self.liveness).filter(|one| one.open_in.contains(&partition));
        let oldest = open.min_by_key(|one| one.started_at_ms)?;
        Some((Arc::clone(&oldest.id), u64::try_from(self.time.wall_ms.saturating_sub(oldest.started_at_ms)).ok()?))
    }

    /// The groups and transactional ids.
    pub(crate) fn groups_view(&self, request: &GroupsViewParameters) -> GroupsScreenData {
        let known = &self.coordinated.transactions;
        let up = known.iter().filter(|(id, _)| is_broker_up(&self.liveness, **id));
        let mut all: Vec<(BrokerId, &ObservedTransactionalId)> =
            up.flat_map(|(id, known)| known.iter().map(move |one| (*id, one))).collect();
        let transactional_ids = all.len();
        sort_and_truncate_transactions(&mut all, request.row_count, self.time.wall_ms);
        let mut view = self.groups.view(request, &self.group_data_source());
        for member in view.detail.iter_mut().flat_map(|detail| &mut detail.members) {
            member.measured = self.flows.client_metrics(&member.client, &member.host);
            member.throttle_ms = self.flows.max_throttle_ms(&member.client, &member.host);
        }
        if let Some(detail) = &mut view.detail {
            self.fill_read_replicas(detail);
        }
        self.fill_share_partitions(&mut view);
        GroupsScreenData {
            transactions: all.iter().map(|(id, one)| one.to_transaction_row(*id, self.time.wall_ms)).collect(),
            transactional_ids,
            ..view
        }
    }
}

/// Keeps the first `count`. Transactions that are open for long come first, the oldest at the top. The others are ordered by name, so that rows do
/// not jump.
fn sort_and_truncate_transactions(all: &mut Vec<(BrokerId, &ObservedTransactionalId)>, count: usize, wall_ms: i64) {
    let since = |one: &ObservedTransactionalId| {
        let is_long_open = one.is_open && wall_ms.saturating_sub(one.started_at_ms) >= LONG_OPEN_MS;
        if is_long_open { one.started_at_ms } else { i64::MAX }
    };
    let order = |(_, one): &(BrokerId, &ObservedTransactionalId), (_, other): &(BrokerId, &ObservedTransactionalId)| {
        (since(one), &one.id).cmp(&(since(other), &other.id))
    };
    // Rows out of view are not sorted, because this runs for every view.
    if count < all.len() {
        all.select_nth_unstable_by(count, order);
        all.truncate(count);
    }
    all.sort_by(order);
}

/// Keeps the old list if it has not changed, because copies share it.
fn replace_if_changed<T: PartialEq>(known: &mut BTreeMap<BrokerId, Arc<Vec<T>>>, broker: BrokerId, reported: Vec<T>) {
    if known.get(&broker).is_none_or(|before| **before != reported) {
        known.insert(broker, Arc::new(reported));
    }
}

fn is_broker_up(liveness: &LivenessByBroker, broker: BrokerId) -> bool {
    matches!(liveness_of(liveness, broker), BrokerAvailability::Up { .. })
}

/// `no members`, `1 member`, `2 members`.
pub(crate) fn format_member_count(count: usize) -> String {
    match count {
        0 => "no members".to_owned(),
        1 => "1 member".to_owned(),
        count => format!("{count} members"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn known(id: &str, started_at_ms: Option<i64>) -> ObservedTransactionalId {
        ObservedTransactionalId {
            id: Arc::from(id),
            producer_id: 1,
            is_open: started_at_ms.is_some(),
            is_ending: false,
            started_at_ms: started_at_ms.unwrap_or(-1),
            timeout_ms: 60_000,
            partitions: 2,
            open_in: Vec::new(),
        }
    }

    #[test]
    fn hanging_transactions_come_first_and_short_ones_keep_their_order() {
        let reported = [known("a", None), known("b", Some(9_900)), known("c", Some(5_000)), known("d", Some(2_000))];
        let mut all: Vec<(BrokerId, &ObservedTransactionalId)> =
            reported.iter().map(|one| (BrokerId(1), one)).collect();
        sort_and_truncate_transactions(&mut all, 9, 10_000);
        assert_eq!(all.iter().map(|(_, one)| &*one.id).collect::<Vec<_>>(), ["d", "c", "a", "b"]);
        sort_and_truncate_transactions(&mut all, 3, 10_000);
        assert_eq!(all.iter().map(|(_, one)| &*one.id).collect::<Vec<_>>(), ["d", "c", "a"]);
        let row = all[0].1.to_transaction_row(BrokerId(1), 10_000);
        assert_eq!(row.open.map(|open| (open.for_ms, open.partitions)), Some((8_000, 2)));
    }
}
