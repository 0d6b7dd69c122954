//! The groups, transactional ids and share partitions in the last snapshot of each broker.
//!
//! Not here: the histories and the lag of groups (`groups`).

use super::super::partition::{LivenessByBroker, is_broker_up};
use super::super::partitions::ObservedPartitions;
use kafkarium_command::CompletionCandidate;
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_engine::observe::BrokerSnapshot;
use kafkarium_engine::share::snapshot::{SharePartitionProgressSnapshot, SharePartitionSnapshot};
use kafkarium_engine::txn::TRANSACTIONS_TOPIC;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    LONG_TRANSACTION_MS, LongTransaction, LongTransactionState, OpenTransaction, PartitionName,
    TransactionRow,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A transaction that is open for this long moves to the top, in milliseconds.
const LONG_OPEN_MS: i64 = 1_000;

/// The approximate sizes of a group, and of a transactional id, a share partition or one of its
/// ranges.
const GROUP_BYTES: usize = 128;
const ENTRY_BYTES: usize = 64;

/// What a forecast needs to know about a group.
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
    /// When it began, by its coordinator's wall clock, in milliseconds since 1970. Negative until
    /// an attached cluster has described it.
    started_at_ms: i64,
    /// The transaction timeout, in milliseconds.
    timeout_ms: u64,
    pub(crate) partitions: usize,
    /// These partitions by name, while the transaction is open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    open_in: Vec<(Arc<str>, i32)>,
}

impl ObservedTransactionalId {
    /// How long its transaction has been open, in milliseconds; `None` if that is unknown.
    fn open_ms(&self, wall_ms: i64) -> Option<u64> {
        if self.started_at_ms < 0 {
            return None;
        }
        u64::try_from(wall_ms.saturating_sub(self.started_at_ms)).ok()
    }

    fn ongoing_state(&self) -> LongTransactionState {
        LongTransactionState::Ongoing { timeout_ms: self.timeout_ms, partitions: self.partitions }
    }

    /// The state of its transaction in a partition that has records of it without a marker.
    pub(crate) fn state_in(&self, name: &PartitionName) -> LongTransactionState {
        if self.is_ending {
            LongTransactionState::Ending
        } else if self.open_in.contains(&(Arc::clone(&name.topic), name.partition)) {
            self.ongoing_state()
        } else {
            LongTransactionState::Hanging
        }
    }

    fn to_transaction_row(&self, coordinator: BrokerId, wall_ms: i64) -> TransactionRow {
        let open = self.is_open.then(|| OpenTransaction {
            for_ms: self.open_ms(wall_ms).unwrap_or(0),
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
    pub(super) fn apply_snapshot(
        &mut self,
        snapshot: &BrokerSnapshot,
        partitions: &ObservedPartitions,
    ) {
        replace_if_changed(&mut self.shares, snapshot.broker, snapshot.shares.clone());
        replace_if_changed(
            &mut self.stored_shares,
            snapshot.broker,
            snapshot.stored_shares.clone(),
        );
        if snapshot.requested_groups.is_some() {
            // The snapshot has only some groups. The last one with all of them remains.
            return;
        }

        // A coordinator that is cut off does not learn of its successor, and keeps its old state.
        let is_replaced = |topic: &str, number: i32| {
            let leader = partitions.by_name(topic, number).and_then(|known| known.last_leader);
            leader.is_some_and(|leader| leader != snapshot.broker)
        };

        let groups =
            snapshot.groups.iter().filter(|group| !is_replaced(OFFSETS_TOPIC, group.partition));
        let groups = groups.map(|group| {
            let committed = group
                .offsets
                .iter()
                .map(|(topic, partitions)| (topic.to_string(), partitions.len()));
            GroupOverview {
                name: Arc::clone(&group.group),
                members: group.members.len(),
                committed: committed.collect(),
            }
        });
        replace_if_changed(&mut self.groups, snapshot.broker, groups.collect());

        let transactions = snapshot
            .transactions
            .iter()
            .filter(|transaction| !is_replaced(TRANSACTIONS_TOPIC, transaction.partition))
            .map(|transaction| ObservedTransactionalId {
                id: Arc::clone(&transaction.id),
                producer_id: transaction.state.producer_id,
                is_open: transaction.is_open(),
                is_ending: transaction.state.status.is_prepared(),
                started_at_ms: transaction.state.started_at_ms,
                timeout_ms: u64::try_from(transaction.state.timeout_ms).unwrap_or(0),
                partitions: transaction.state.partitions.len(),
                open_in: if transaction.is_open() {
                    transaction.state.partitions.iter().cloned().collect()
                } else {
                    Vec::new()
                },
            });
        replace_if_changed(&mut self.transactions, snapshot.broker, transactions.collect());
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &CoordinatorSnapshots) -> usize {
        let groups = unshared_entries(&self.groups, &other.groups).count();
        let transactions = unshared_entries(&self.transactions, &other.transactions).count();
        let shares: usize =
            unshared_entries(&self.shares, &other.shares).map(|share| 1 + share.ranges.len()).sum();
        groups * GROUP_BYTES + (transactions + shares) * ENTRY_BYTES
    }

    /// How many transactional ids are known.
    pub(crate) fn transactional_id_count(&self) -> usize {
        self.transactions.values().map(|known| known.len()).sum()
    }

    /// The groups whose coordinator is up.
    fn groups<'a>(
        &'a self,
        liveness: &'a LivenessByBroker,
    ) -> impl Iterator<Item = &'a GroupOverview> {
        self.groups
            .iter()
            .filter(|(id, _)| is_broker_up(liveness, **id))
            .flat_map(|(_, groups)| groups.iter())
    }

    /// The transactional ids whose coordinator is up.
    pub(crate) fn transactions<'a>(
        &'a self,
        liveness: &'a LivenessByBroker,
    ) -> impl Iterator<Item = &'a ObservedTransactionalId> {
        self.transactions
            .iter()
            .filter(|(id, _)| is_broker_up(liveness, **id))
            .flat_map(|(_, known)| known.iter())
    }

    pub(crate) fn group<'a>(
        &'a self,
        liveness: &'a LivenessByBroker,
        name: &str,
    ) -> Option<&'a GroupOverview> {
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
        self.transactions(liveness)
            .find(|known| known.producer_id == producer_id)
            .map(|known| Arc::clone(&known.id))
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
            CompletionCandidate {
                text: known.id.to_string(),
                note: note.to_owned(),
                is_rejected: false,
            }
        };
        found.into_iter().take(limit).map(value).collect()
    }

    /// The transactional ids whose coordinator is up, each with that broker.
    fn transactions_with_coordinator<'a>(
        &'a self,
        liveness: &'a LivenessByBroker,
    ) -> impl Iterator<Item = (BrokerId, &'a ObservedTransactionalId)> {
        let up = self.transactions.iter().filter(|(broker, _)| is_broker_up(liveness, **broker));
        up.flat_map(|(broker, known)| known.iter().map(move |one| (*broker, one)))
    }

    /// The oldest of the transactions that have been open for long by their coordinators' clocks.
    pub(crate) fn long_transaction(
        &self,
        liveness: &LivenessByBroker,
        wall_ms: i64,
    ) -> Option<LongTransaction> {
        let is_long = |one: &ObservedTransactionalId| {
            one.is_open && !one.is_ending && one.open_ms(wall_ms) >= Some(LONG_TRANSACTION_MS)
        };
        let long = || self.transactions(liveness).filter(|one| is_long(one));

        let oldest = long().min_by_key(|one| one.started_at_ms)?;
        Some(LongTransaction {
            id: Some(Arc::clone(&oldest.id)),
            blocked: None,
            for_ms: oldest.open_ms(wall_ms).into(),
            state: oldest.ongoing_state(),
            transaction_count: long().count(),
        })
    }

    /// A transactional id and its transaction.
    pub(crate) fn transaction_row(
        &self,
        liveness: &LivenessByBroker,
        id: &str,
        wall_ms: i64,
    ) -> Option<TransactionRow> {
        let (coordinator, known) =
            self.transactions_with_coordinator(liveness).find(|(_, known)| *known.id == *id)?;
        Some(known.to_transaction_row(coordinator, wall_ms))
    }

    /// The first `count` rows of transactional ids, and the number of all.
    pub(crate) fn transaction_rows(
        &self,
        liveness: &LivenessByBroker,
        count: usize,
        wall_ms: i64,
    ) -> (Vec<TransactionRow>, usize) {
        let mut all: Vec<_> = self.transactions_with_coordinator(liveness).collect();
        let total = all.len();
        sort_and_truncate_transactions(&mut all, count, wall_ms);

        let rows =
            all.iter().map(|(coordinator, known)| known.to_transaction_row(*coordinator, wall_ms));
        (rows.collect(), total)
    }

    /// The transactions that are open in a partition, the oldest first, each with its age in
    /// milliseconds.
    pub(crate) fn transactions_in(
        &self,
        liveness: &LivenessByBroker,
        name: &PartitionName,
        wall_ms: i64,
    ) -> Vec<(Arc<str>, u64)> {
        let partition = (Arc::clone(&name.topic), name.partition);
        let open = self.transactions(liveness).filter(|one| one.open_in.contains(&partition));
        let ages = open.filter_map(|one| Some((Arc::clone(&one.id), one.open_ms(wall_ms)?)));

        let mut ages = Vec::from_iter(ages);
        ages.sort_by_key(|(_, open_ms)| std::cmp::Reverse(*open_ms));
        ages
    }
}

/// Keeps the first `count`. Transactions that are open for long come first, the oldest at the top.
/// The others are ordered by name, so that rows do not jump.
fn sort_and_truncate_transactions(
    all: &mut Vec<(BrokerId, &ObservedTransactionalId)>,
    count: usize,
    wall_ms: i64,
) {
    let since = |one: &ObservedTransactionalId| {
        let is_long_open =
            one.is_open && one.open_ms(wall_ms) >= Some(LONG_OPEN_MS.cast_unsigned());
        if is_long_open { one.started_at_ms } else { i64::MAX }
    };
    let order = |(_, one): &(BrokerId, &ObservedTransactionalId),
                 (_, other): &(BrokerId, &ObservedTransactionalId)| {
        (since(one), &one.id).cmp(&(since(other), &other.id))
    };

    // Rows out of view are not sorted, because this runs for every view.
    if count < all.len() {
        all.select_nth_unstable_by(count, order);
        all.truncate(count);
    }
    all.sort_by(order);
}

/// The entries of the lists that are not shared with another state.
fn unshared_entries<'a, T>(
    own: &'a BTreeMap<BrokerId, Arc<Vec<T>>>,
    other: &'a BTreeMap<BrokerId, Arc<Vec<T>>>,
) -> impl Iterator<Item = &'a T> {
    let unshared = own
        .iter()
        .filter(|(broker, list)| !other.get(broker).is_some_and(|other| Arc::ptr_eq(other, list)));
    unshared.flat_map(|(_, list)| list.iter())
}

/// Keeps the old list if it has not changed, because copies share it.
fn replace_if_changed<T: PartialEq>(
    known: &mut BTreeMap<BrokerId, Arc<Vec<T>>>,
    broker: BrokerId,
    reported: Vec<T>,
) {
    if known.get(&broker).is_none_or(|before| **before != reported) {
        known.insert(broker, Arc::new(reported));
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
        let reported = [
            known("a", None),
            known("b", Some(9_900)),
            known("c", Some(5_000)),
            known("d", Some(2_000)),
        ];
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
