//! An account for each client that produces, from the brokers' counts per connection
//! ([`client_counters`](crate::client_counters)).
//!
//! Invariants: an account covers the time since its client was first seen, and outlives the
//! client. There are at most [`ACCOUNTS_MAX`]; once one is dropped, the sums that may lack it are
//! lower bounds. Copies share the accounts that have not changed.
//!
//! Not here: the sums of an application (`sums`), and which application a client belongs to
//! (`pipelines/graph`).

mod sums;
#[cfg(test)]
mod tests;

pub use sums::AccountReader;

use crate::client_counters::{ConnectionTrafficReport, ConnectionWrites};
use crate::client_identity::ObservedClientKey;
use crate::observation::shared_map::CowMap;
use kafkarium_protocol::ids::{ConnectionId, PartitionId};
use kafkarium_view::accounts::{UnknownLatency, WriteTotals};
use kafkarium_view::{ApplicationFramework, ClusterTime};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The most accounts. Beyond it, the eighth that was silent longest is dropped.
const ACCOUNTS_MAX: usize = 4_096;
/// The most connections whose client is remembered, for the records that are lost later.
const CONNECTIONS_MAX: usize = 16_384;
/// The most applications of which it is remembered that they lack an account.
const PARTIAL_APPLICATIONS_MAX: usize = 1_024;
/// The most partitions that an account lists. Beyond it, it notes one partition of each topic.
const PARTITIONS_MAX: usize = 2_048;

/// A record that is older than this while nothing is wrong does not have the time of its sending,
/// in milliseconds.
const OLD_TIMESTAMP_MS: u64 = 60_000;
/// The same for an application that also reads, and so may pass on the timestamps of its input.
const COPIED_TIMESTAMP_MS: u64 = 5_000;
/// Producers take up to this long to recover after a disturbance, in milliseconds: Kafka's default
/// of `request.timeout.ms`.
const RECOVERY_MS: i64 = 30_000;
/// If the cluster's clock falls behind the wall clock by more than this, it was paused or slow. In
/// milliseconds.
const CLOCK_TOLERANCE_MS: i64 = 50;

/// Identifies an account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub(crate) struct AccountKey {
    pub(crate) client: ObservedClientKey,
    /// The connection whose process is still searched. Its account joins that of its client
    /// afterwards.
    pub(crate) unresolved: Option<u64>,
}

/// The application of a producer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProducerApplication {
    pub(crate) name: Arc<str>,
    pub(crate) kind: ApplicationFramework,
    /// It has a consumer group.
    pub(crate) reads: bool,
}

/// What the brokers have counted of one client's writes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ClientAccount {
    /// Its present application, or its last; `None` until it gets one.
    pub(crate) application: Option<ProducerApplication>,
    /// The name of its charts, which no other client has.
    pub(crate) chart_name: Arc<str>,
    pub(crate) totals: WriteTotals,
    /// The partitions that it has written to, or has tried to.
    #[serde(with = "crate::once")]
    partitions: Arc<BTreeSet<PartitionId>>,
    /// When it was opened, and when it last changed, in milliseconds of the cluster's clock.
    pub(crate) opened_ms: u64,
    pub(crate) written_ms: u64,
    /// The greatest age of one of its batches that no disturbance explains, in milliseconds.
    unexplained_age_ms: u64,
    has_future_timestamps: bool,
}

impl ClientAccount {
    fn new(client: &ObservedClientKey, at_ms: u64) -> ClientAccount {
        ClientAccount {
            application: None,
            chart_name: client.chart_name(),
            totals: WriteTotals::default(),
            partitions: Arc::default(),
            opened_ms: at_ms,
            written_ms: at_ms,
            unexplained_age_ms: 0,
            has_future_timestamps: false,
        }
    }

    fn add_partitions<'a>(&mut self, partitions: impl IntoIterator<Item = &'a PartitionId>) {
        for id in partitions {
            let is_listed = if self.partitions.len() < PARTITIONS_MAX {
                self.partitions.contains(id)
            } else {
                self.has_topic_of(*id) || self.partitions.len() >= 2 * PARTITIONS_MAX
            };
            if !is_listed {
                Arc::make_mut(&mut self.partitions).insert(*id);
            }
        }
    }

    fn has_topic_of(&self, id: PartitionId) -> bool {
        let mut from_topic = self.partitions.range(PartitionId::new(id.topic, i32::MIN)..);
        from_topic.next().is_some_and(|next| next.topic == id.topic)
    }

    /// Whether it has written to a partition, as far as its list shows.
    pub(crate) fn writes_to(&self, id: PartitionId) -> bool {
        self.partitions.contains(&id)
            || (self.partitions.len() >= PARTITIONS_MAX && self.has_topic_of(id))
    }

    /// Whether it belongs to the application with this name.
    pub(crate) fn belongs_to(&self, name: &str) -> bool {
        self.application.as_ref().is_some_and(|application| *application.name == *name)
    }

    /// Why the age of its batches is not their latency; `None` if it is.
    pub(crate) fn timestamp_problem(&self) -> Option<UnknownLatency> {
        let copies = self.application.as_ref().is_some_and(|application| {
            matches!(application.kind, ApplicationFramework::Streams | ApplicationFramework::Flink)
                || (application.reads && self.unexplained_age_ms > COPIED_TIMESTAMP_MS)
        });

        if copies {
            Some(UnknownLatency::CopiedTimestamps)
        } else if self.unexplained_age_ms > OLD_TIMESTAMP_MS {
            Some(UnknownLatency::OldTimestamps)
        } else {
            self.has_future_timestamps.then_some(UnknownLatency::FutureTimestamps)
        }
    }

    fn memory_bytes(&self) -> usize {
        size_of::<ClientAccount>()
            + self.totals.latency.heap_bytes()
            + 64 * self.totals.errors.len()
    }
}

/// The last time in which records may have waited for a reason in the cluster, in milliseconds
/// since 1970 UTC.
#[derive(Debug, Clone, Copy)]
struct Disturbance {
    from_ms: i64,
    until_ms: i64,
}

/// The accounts of all clients that have produced.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ProducerAccounts {
    accounts: CowMap<AccountKey, ClientAccount>,
    /// The account of each connection that has written.
    connections: CowMap<u64, AccountKey>,
    /// The applications of which an account was dropped.
    #[serde(with = "crate::once")]
    partial_applications: Arc<BTreeSet<Arc<str>>>,
    /// Any application may lack counts.
    is_any_partial: bool,
    /// An account has no application yet.
    #[serde(skip)]
    has_unnamed: bool,
    #[serde(skip)]
    time: Option<ClusterTime>,
    #[serde(skip)]
    disturbance: Option<Disturbance>,
}

impl ProducerAccounts {
    /// Moves on to the time of the next reports. `is_disturbed`: since the last call, the cluster
    /// has had a fault or an outage, or has throttled a client.
    pub(crate) fn set_time(&mut self, time: ClusterTime, is_disturbed: bool) {
        let before = self.time.replace(time).unwrap_or(time);
        let elapsed_ms = time.at_ms.saturating_sub(before.at_ms).cast_signed();
        let was_slow = time.wall_ms - before.wall_ms > elapsed_ms + CLOCK_TOLERANCE_MS;
        if !is_disturbed && !was_slow {
            return;
        }

        let continued = self.disturbance.filter(|last| before.wall_ms <= last.until_ms);
        self.disturbance = Some(Disturbance {
            from_ms: continued.map_or(before.wall_ms, |last| last.from_ms),
            until_ms: time.wall_ms + RECOVERY_MS,
        });
    }

    /// Adds the writes of a report to the account of its client.
    pub(crate) fn apply(&mut self, report: &ConnectionTrafficReport, client: &ObservedClientKey) {
        let Some(writes) = &report.writes else { return };
        let key = self.key_of(report, client);
        self.remember_connection(report.connection.0, &key);

        let unexplained_age_ms = self.unexplained_age_ms(writes);
        let at_ms = self.now_ms();
        let account = self.open(&key);
        account.totals.merge(&writes.totals);
        account.add_partitions(&writes.new_partitions);
        account.written_ms = at_ms;
        account.unexplained_age_ms = account.unexplained_age_ms.max(unexplained_age_ms);
        account.has_future_timestamps |= writes.has_future_timestamps;
    }

    fn key_of(&self, report: &ConnectionTrafficReport, client: &ObservedClientKey) -> AccountKey {
        let unresolved = report.awaits_process.then_some(report.connection.0);
        let mut key = AccountKey { client: client.clone(), unresolved };

        // The process of a connection that has closed is no longer found.
        if key.client.process.is_none()
            && let Some(known) = self.connections.get(&report.connection.0)
            && known.client.process.is_some()
        {
            key.client.process.clone_from(&known.client.process);
            key.unresolved = None;
        }
        key
    }

    fn now_ms(&self) -> u64 {
        self.time.map_or(0, |time| time.at_ms)
    }

    /// The longest latency of some writes, without the part in which the cluster was disturbed.
    fn unexplained_age_ms(&self, writes: &ConnectionWrites) -> u64 {
        let Some(longest) = writes.totals.latency.longest() else { return 0 };
        let Some(disturbance) = self.disturbance else { return longest.latency_ms };

        let stamped_ms = longest.wall_ms.saturating_sub_unsigned(longest.latency_ms);
        let overlap_ms =
            longest.wall_ms.min(disturbance.until_ms) - stamped_ms.max(disturbance.from_ms);
        longest.latency_ms.saturating_sub(u64::try_from(overlap_ms).unwrap_or(0))
    }

    fn remember_connection(&mut self, connection: u64, key: &AccountKey) {
        if self.connections.get(&connection) == Some(key) {
            return;
        }

        self.connections.insert(connection, key.clone());
        let oldest = self.connections.iter().next().map(|(oldest, _)| *oldest);
        if let Some(oldest) = oldest
            && self.connections.len() > CONNECTIONS_MAX
        {
            self.connections.remove(&oldest);
        }
    }

    fn open(&mut self, key: &AccountKey) -> &mut ClientAccount {
        if self.accounts.get(key).is_none() {
            if self.accounts.len() >= ACCOUNTS_MAX {
                self.drop_oldest();
            }
            self.accounts.insert(key.clone(), ClientAccount::new(&key.client, self.now_ms()));
            self.has_unnamed = true;
        }
        self.accounts.get_mut(key).expect("it was just inserted")
    }

    fn drop_oldest(&mut self) {
        let mut by_age =
            Vec::from_iter(self.accounts.iter().map(|(key, one)| (one.written_ms, key)));
        by_age.sort_unstable();
        let oldest = by_age.into_iter().take(ACCOUNTS_MAX / 8).map(|(_, key)| key.clone());

        for key in Vec::from_iter(oldest) {
            let Some(dropped) = self.accounts.remove(&key) else { continue };
            match &dropped.application {
                Some(application) if self.partial_applications.len() < PARTIAL_APPLICATIONS_MAX => {
                    let names = Arc::make_mut(&mut self.partial_applications);
                    names.insert(Arc::clone(&application.name));
                }
                _ => self.is_any_partial = true,
            }
        }
    }

    /// Notes that reports were dropped, of whichever clients.
    pub(crate) fn record_missed_reports(&mut self) {
        self.is_any_partial = true;
    }

    /// Adds what a connection wrote during the search for its process to the account of `client`.
    pub(crate) fn resolve(&mut self, connection: ConnectionId, client: &ObservedClientKey) {
        let without_process = ObservedClientKey { process: None, ..client.clone() };
        let pending_key = AccountKey { client: without_process, unresolved: Some(connection.0) };
        let Some(pending) = self.accounts.remove(&pending_key) else { return };

        let key = AccountKey { client: client.clone(), unresolved: None };
        self.remember_connection(connection.0, &key);
        let account = self.open(&key);
        account.totals.merge(&pending.totals);
        account.add_partitions(pending.partitions.iter());
        account.written_ms = account.written_ms.max(pending.written_ms);
        account.unexplained_age_ms = account.unexplained_age_ms.max(pending.unexplained_age_ms);
        account.has_future_timestamps |= pending.has_future_timestamps;
    }

    pub(crate) fn has_unnamed(&self) -> bool {
        self.has_unnamed
    }

    /// Gives the accounts their present applications. One for which `application_of` returns `None`
    /// keeps its last; it is told whether the account has one.
    pub(crate) fn set_applications(
        &mut self,
        application_of: impl Fn(&ObservedClientKey, bool) -> Option<ProducerApplication>,
    ) {
        let mut changes = Vec::new();
        for (key, account) in self.accounts.iter() {
            let application = application_of(&key.client, account.application.is_some());
            if application.is_some() && application != account.application {
                changes.push((key.clone(), application));
            }
        }

        for (key, application) in changes {
            if let Some(account) = self.accounts.get_mut(&key) {
                account.application = application;
            }
        }
        self.has_unnamed = false;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.accounts.len() == 0
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&AccountKey, &ClientAccount)> {
        self.accounts.iter()
    }

    /// The account of a client. That of a connection whose process is searched comes second.
    pub(crate) fn of_client(
        &self,
        client: &ObservedClientKey,
    ) -> Option<(&AccountKey, &ClientAccount)> {
        let first = AccountKey { client: client.clone(), unresolved: None };
        self.accounts.iter_from(&first).next().filter(|(key, _)| key.client == *client)
    }

    /// The accounts of the clients with an id.
    pub(crate) fn with_client_id(
        &self,
        client_id: Arc<str>,
    ) -> impl Iterator<Item = &ClientAccount> {
        let client = ObservedClientKey { client_id, ..ObservedClientKey::default() };
        let first = AccountKey { client, unresolved: None };
        let from_first = Vec::from_iter(
            self.accounts
                .iter_from(&first)
                .take_while(|(key, _)| key.client.client_id == first.client.client_id),
        );
        from_first.into_iter().map(|(_, account)| account)
    }

    /// The account that a connection has written to; `None` if it is forgotten.
    fn of_connection(&self, connection: u64) -> Option<(&AccountKey, &ClientAccount)> {
        let key = self.connections.get(&connection)?;
        Some((key, self.accounts.get(key)?))
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &ProducerAccounts) -> usize {
        self.accounts.unshared_bytes(&other.accounts, ClientAccount::memory_bytes)
            + self.connections.unshared_bytes(&other.connections, |_| size_of::<AccountKey>())
    }
}
