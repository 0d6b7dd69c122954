//! The observations behind the findings about clients: missing coordinators, commits beyond a log,
//! long transactions, and quotas.

use super::super::snapshot_planner::ROUND_ROBIN_PARTITIONS;
use super::ClientReader;
use kafkarium_engine::observe::ReplicaRole;
use kafkarium_view::{
    CommitBeyondLogEnd, GroupsWithoutCoordinator, LongTransaction, ThrottledClient,
};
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

    pub(crate) fn long_transaction(&self) -> Option<LongTransaction> {
        self.coordinated.long_transaction(self.liveness, self.time.wall_ms)
    }

    pub(crate) fn throttled_client(&self) -> Option<ThrottledClient> {
        let clients = self.traffic.clients();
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
