//! The observations behind the findings about clients: missing coordinators, commits beyond a log,
//! long transactions, and quotas.

use super::super::partition::ObservedPartition;
use super::super::snapshot_planner::ROUND_ROBIN_PARTITIONS;
use super::ClientReader;
use super::groups::ObservedGroupLookups;
use kafkarium_engine::observe::ReplicaRole;
use kafkarium_engine::txn::TRANSACTIONS_TOPIC;
use kafkarium_view::{
    CONSOLE_CLIENT_ID, CommitBeyondLogEnd, GroupsWithoutCoordinator, LONG_TRANSACTION_MS,
    LongTransaction, LongTransactionState, Measured, ThrottledClient,
};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A hosted broker sends a snapshot within this time, in milliseconds.
const SNAPSHOT_DELAY_MS: u64 = 1_000;

impl ClientReader<'_> {
    pub(crate) fn groups_without_coordinator(&self) -> Option<GroupsWithoutCoordinator> {
        // A coordinator is the leader of a partition, so a healthy cluster needs no pass over its
        // groups.
        if self.partitions.health_counts().no_leader == 0 {
            return None;
        }
        self.groups.without_coordinator(&self.group_lookups())
    }

    pub(crate) fn commits_beyond_log_end(&self) -> Vec<CommitBeyondLogEnd> {
        let log_end = |topic: &str, number, since_ms| {
            let partition = self.partitions.by_name(topic, number)?;
            let leader = partition.counted.leader?;
            let report = partition.replica_report(leader)?;
            let is_current = report.role == ReplicaRole::Leader
                && self.groups.has_reported_ends_since(leader, since_ms);
            is_current.then_some(report.log_end)
        };
        self.groups.commits_beyond_log_end(&self.group_lookups(), self.report_delay_ms(), log_end)
    }

    /// Whether a commit seems to be beyond a log, and a later report has to confirm that.
    pub(crate) fn has_unconfirmed_commit_ahead(&self) -> bool {
        self.groups.has_unconfirmed_commit_ahead(self.time.at_ms, self.report_delay_ms())
    }

    /// The longest time until every partition has a new report, in milliseconds.
    fn report_delay_ms(&self) -> u64 {
        let rounds = self.partitions.len().div_ceil(ROUND_ROBIN_PARTITIONS).max(1) as u64;
        rounds * SNAPSHOT_DELAY_MS + 2 * self.partitions.poll_period_ms()
    }

    /// The transaction that has held readers back for longest. Partitions of users come first.
    pub(crate) fn long_transaction(&self) -> Option<LongTransaction> {
        if self.is_attached {
            return self.coordinated.long_transaction(self.liveness, self.time.wall_ms);
        }

        let blocked = self.partitions.blocked_by_transactions(self.time.at_ms);
        let long = Vec::from_iter(blocked.filter(|(_, for_ms)| *for_ms >= LONG_TRANSACTION_MS));
        let (partition, _) =
            long.iter().min_by_key(|(one, for_ms)| (one.name.is_internal(), Reverse(*for_ms)))?;
        let producers = BTreeSet::from_iter(long.iter().map(|(one, _)| one.blocking_producer_id));
        let oldest = self.blocking_transaction(partition)?;
        Some(LongTransaction { transaction_count: producers.len(), ..oldest })
    }

    /// The transaction at the last stable offset of a partition, however young it is.
    pub(crate) fn blocking_transaction(
        &self,
        partition: &ObservedPartition,
    ) -> Option<LongTransaction> {
        let offset = partition.open_transaction_offset?;
        let since_ms = partition.blocked_since_ms?;
        let for_ms = self.time.at_ms.saturating_sub(since_ms);
        let is_exact = since_ms > self.partitions.observed_since_ms;

        let mut transactions = self.coordinated.transactions(self.liveness);
        let known =
            transactions.find(|one| Some(one.producer_id) == partition.blocking_producer_id);
        let lacks_coordinator = || {
            self.partitions.names_in_topic(TRANSACTIONS_TOPIC).any(|name| {
                !self.group_lookups().has_current_high_watermark(&name.topic, name.partition)
            })
        };
        let state = match known {
            Some(known) => known.state_in(&partition.name),
            None if partition.blocking_producer_id.is_none() => LongTransactionState::Ending,
            None if lacks_coordinator() => LongTransactionState::Unknown,
            None => LongTransactionState::Hanging,
        };

        Some(LongTransaction {
            id: known.map(|known| Arc::clone(&known.id)),
            blocked: Some((partition.name.clone(), offset)),
            for_ms: if is_exact { Measured::Current(for_ms) } else { Measured::AtLeast(for_ms) },
            state,
            transaction_count: 1,
        })
    }

    /// Whether a transaction has held readers back for a while, but not long enough for a finding.
    pub(crate) fn has_unconfirmed_long_transaction(&self) -> bool {
        let mut blocked = self.partitions.blocked_by_transactions(self.time.at_ms);
        blocked.any(|(_, for_ms)| (SNAPSHOT_DELAY_MS..LONG_TRANSACTION_MS).contains(&for_ms))
    }

    pub(crate) fn throttled_client(&self) -> Option<ThrottledClient> {
        let clients =
            self.traffic.clients().filter(|(key, _)| *key.client_id != *CONSOLE_CLIENT_ID);
        let mut throttled: Vec<(&Arc<str>, u64)> = clients
            .filter_map(|(key, client)| {
                Some((&key.client_id, client.recent_throttle_ms(self.time.at_ms)?))
            })
            .collect();
        let (client, throttle_ms) =
            throttled.iter().copied().max_by_key(|(_, throttle_ms)| *throttle_ms)?;

        // They are sorted by client id, and several processes can share one.
        throttled.dedup_by_key(|(client, _)| *client);
        Some(ThrottledClient {
            client: Arc::clone(client),
            throttle_ms,
            client_count: throttled.len(),
        })
    }
}
