//! Which clients write and read which topics, from the brokers' counts per connection
//! ([`client_counters`](crate::client_counters)).
//!
//! Invariants: the connections of a client to all brokers count as one, so a client stays known
//! when a broker dies. A client that was silent for [`CLIENT_EXPIRY_MS`] is forgotten. Rates fall
//! to zero by themselves.
//!
//! Not here: how clients become applications (`graph`), and the content of a producer's account
//! (`accounts`).

use super::first_fetches::FirstFetches;
use super::graph::{PipelineConsumerGroup, ProducerNamer};
use crate::accounts::ProducerAccounts;
use crate::client_counters::{
    ConnectionIdentity, ConnectionTopicTraffic, ConnectionTrafficReport, TopicTrafficDirection,
};
use crate::client_identity::MemberClient;
pub use crate::client_identity::ObservedClientKey;
use crate::meter::{RateMeter, TimeSeriesRing};
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::group::snapshot::GroupMemberSnapshot;
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId, TopicId};
use kafkarium_protocol::telemetry::ClientMetrics;
pub use kafkarium_view::LocalProcess;
use kafkarium_view::{ClusterTime, Rate};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long a client is kept after its last report, in milliseconds.
pub(crate) const CLIENT_EXPIRY_MS: u64 = 60_000;
/// The maximum number of clients. Beyond it, those that were silent longest are dropped.
const CLIENTS_MAX: usize = 4_000;
/// How many more groups than exist a client may have. It can name a group before a snapshot has it.
const UNKNOWN_GROUPS_MAX: usize = 64;
/// After a longer gap between reports, rates are measured from the start, in milliseconds.
const GAP_MS: u64 = 1_500;
/// How often producers get their present applications, in milliseconds.
const NAMING_INTERVAL_MS: u64 = 1_000;
/// A client that was silent for this long keeps its last application, in milliseconds. The other
/// clients that decide it may expire a little earlier than itself.
const RENAMING_MS: u64 = CLIENT_EXPIRY_MS / 2;
/// The interval between rate samples, and their number: a minute in total.
const SAMPLE_MS: u64 = 1_000;
const SAMPLES: usize = 60;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ObservedClient {
    /// Its software, if it reports it.
    pub software: Arc<str>,
    /// Groups that it is a member of, or commits offsets for.
    pub groups: BTreeSet<Arc<str>>,
    /// The time of its last report.
    pub seen_ms: u64,
    /// The topics that it writes and reads. Boxed, because a map has room for eleven values, and
    /// most clients have one.
    pub streams: BTreeMap<(TopicId, TopicTrafficDirection), Box<ClientTopicTraffic>>,
    /// The time of the longest pause between a response with records and the next fetch, and its
    /// length.
    pause: Option<(u64, u64)>,
    /// The time of the longest throttling because of a quota, and its length.
    #[serde(default)]
    throttle: Option<(u64, u64)>,
    /// The metrics that it reports.
    #[serde(default)]
    measured: Option<ClientMetrics>,
    /// The partitions that it reads from a follower, each with the epoch of the leader that chose
    /// the follower.
    #[serde(default)]
    followers: BTreeMap<PartitionId, (i32, BrokerId)>,
    /// Whether any of its connections has fetched with read_committed; `None` before a fetch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    is_read_committed: Option<bool>,
}

/// The traffic between a client and a topic.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ClientTopicTraffic {
    records: u64,
    bytes: u64,
    records_rate: RateMeter,
    bytes_rate: RateMeter,
    #[serde(rename = "history")]
    rate_history: TimeSeriesRing<u64>,
    /// The last two times at which records passed, each with the timestamp of one of them in
    /// milliseconds since 1970 UTC; the newest last.
    marks: [Option<(u64, i64)>; 2],
    /// Records that were assigned to it long after they passed, and so belong to no rate.
    #[serde(default)]
    earlier_records: u64,
}

impl Default for ClientTopicTraffic {
    fn default() -> ClientTopicTraffic {
        ClientTopicTraffic {
            records: 0,
            bytes: 0,
            records_rate: RateMeter::default(),
            bytes_rate: RateMeter::default(),
            rate_history: TimeSeriesRing::new(SAMPLE_MS, SAMPLES),
            marks: [None; 2],
            earlier_records: 0,
        }
    }
}

impl ClientTopicTraffic {
    /// Records a second.
    pub fn records_per_s(&self) -> Rate {
        self.records_rate.rate()
    }

    /// Bytes a second.
    pub fn bytes_per_s(&self) -> u64 {
        self.bytes_rate.rate().rounded()
    }

    /// Records that have passed since the first report.
    pub fn record_count(&self) -> u64 {
        self.records + self.earlier_records
    }

    /// Records a second over the last minute, the newest last.
    pub fn rate_history(&self, samples: usize) -> Vec<u64> {
        let mean = |samples: &[u64]| samples.iter().sum::<u64>() / (samples.len() as u64).max(1);
        self.rate_history.downsample_latest(SAMPLE_MS * SAMPLES as u64, samples.max(1), mean)
    }

    /// The seconds of the last minute in which its rate was above zero.
    pub(crate) fn active_seconds(&self) -> usize {
        self.rate_history.newest_samples(SAMPLES).into_iter().filter(|rate| *rate > 0).count()
    }

    /// When the last records passed.
    pub(crate) fn last_transfer_ms(&self) -> Option<u64> {
        self.marks[1].map(|(at_ms, _)| at_ms)
    }

    /// The last transfer before a moment: its time, and the timestamp of one of its records.
    pub(crate) fn last_transfer_before(&self, at_ms: u64) -> Option<(u64, i64)> {
        self.marks
            .into_iter()
            .flatten()
            .rev()
            .find(|(last_transfer_ms, _)| *last_transfer_ms <= at_ms)
    }

    fn add(&mut self, flow: &ConnectionTopicTraffic) {
        self.records += flow.records;
        self.bytes += flow.bytes;
        if let Some(at) = flow.at {
            self.marks = [self.marks[1], Some((at.as_millis(), flow.timestamp_ms))];
        }
    }

    fn memory_bytes(&self) -> usize {
        let meters = self.records_rate.memory_bytes() + self.bytes_rate.memory_bytes();
        size_of::<ClientTopicTraffic>() + meters + self.rate_history.memory_bytes()
    }

    fn is_idle(&self) -> bool {
        self.records_rate.is_redundant_sample(self.records)
            && self.bytes_rate.is_redundant_sample(self.bytes)
            && self.rate_history.all_equal(0)
    }

    fn sample_rates(&mut self, at_ms: u64) {
        self.records_rate.record(at_ms, self.records);
        self.bytes_rate.record(at_ms, self.bytes);
        self.rate_history.push(at_ms, self.records_rate.rate().to_sample());
    }
}

impl ObservedClient {
    /// The longest recent time between a response with records and the next fetch, in milliseconds.
    pub(crate) fn max_fetch_gap_ms(&self) -> u64 {
        self.pause.map_or(0, |(_, pause_ms)| pause_ms)
    }

    /// The longest recent throttle time because of a quota, in milliseconds.
    pub(crate) fn max_throttle_ms(&self) -> u64 {
        self.throttle.map_or(0, |(_, throttle_ms)| throttle_ms)
    }

    /// The same, unless it has not been throttled lately. A client that has ended sends no report
    /// that would replace the time.
    pub(crate) fn recent_throttle_ms(&self, now_ms: u64) -> Option<u64> {
        let (at_ms, throttle_ms) = self.throttle?;
        (throttle_ms > 0 && now_ms <= at_ms + PAUSE_RETENTION_MS).then_some(throttle_ms)
    }

    /// The follower that it reads a partition from; `None`: the leader, as far as its present epoch
    /// has reported.
    pub(crate) fn follower_for(
        &self,
        partition: PartitionId,
        leader_epoch: i32,
    ) -> Option<BrokerId> {
        self.followers
            .get(&partition)
            .filter(|(epoch, _)| *epoch == leader_epoch)
            .map(|(_, broker)| *broker)
    }

    /// Adds the report of one of the client's connections: its traffic, its delays, and the
    /// followers that it reads from.
    fn apply_counts(&mut self, counts: &ConnectionTrafficReport, at_ms: u64) {
        let ConnectionIdentity { software, group, is_read_committed, .. } = &*counts.identity;
        self.seen_ms = at_ms;
        self.is_read_committed = self.is_read_committed.max(*is_read_committed);
        if !software.is_empty() {
            self.software = Arc::clone(software);
        }
        if !group.is_empty() && !self.groups.contains(group) {
            self.groups.insert(Arc::clone(group));
        }

        for (key, flow) in &counts.flows {
            let stream = self.streams.entry(*key).or_insert_with(|| {
                // The records of the first report passed before it.
                let mut new = Box::<ClientTopicTraffic>::default();
                new.sample_rates(at_ms);
                new
            });
            stream.add(flow);
        }

        update_recent_max(&mut self.pause, at_ms, counts.pause_ms);
        update_recent_max(&mut self.throttle, at_ms, counts.throttle_ms);
        self.measured = counts
            .measured
            .map(|newest| newest.with_previous_means(self.measured))
            .or(self.measured);

        for change in &counts.read_replicas {
            match change.follower {
                Some(follower) => {
                    self.followers.insert(change.partition, (change.leader_epoch, follower));
                }
                None => {
                    self.followers.remove(&change.partition);
                }
            }
        }
    }
}

fn client_key(identity: &ConnectionIdentity, process: Option<LocalProcess>) -> ObservedClientKey {
    ObservedClientKey {
        client_id: Arc::clone(&identity.client_id),
        host: identity.host.map_or_else(|| Arc::from(""), |host| Arc::from(format!("/{host}"))),
        process,
        transactional_id: Arc::clone(&identity.transactional_id),
    }
}

/// Whether a report shows a producer or a consumer, and not just an open connection.
fn has_client_data(counts: &ConnectionTrafficReport) -> bool {
    let has_name =
        !counts.identity.group.is_empty() || !counts.identity.transactional_id.is_empty();
    let has_measurements =
        counts.measured.is_some() || !counts.read_replicas.is_empty() || counts.throttle_ms > 0;
    let has_traffic =
        !counts.flows.is_empty() || !counts.first_fetches.is_empty() || counts.writes.is_some();
    has_traffic || has_name || has_measurements
}

/// How long the longest pause of a client is kept, in milliseconds.
const PAUSE_RETENTION_MS: u64 = 15_000;

/// Keeps the longest recent duration in `known`, with the time at which it was measured.
fn update_recent_max(known: &mut Option<(u64, u64)>, at_ms: u64, new_ms: u64) {
    if known.is_none_or(|(since_ms, longest_ms)| {
        since_ms + PAUSE_RETENTION_MS < at_ms || new_ms >= longest_ms
    }) {
        *known = Some((at_ms, new_ms));
    }
}

/// The approximate memory of a B-tree with this many entries of a size. A node has room for eleven,
/// and holds six after a split.
fn map_bytes(len: usize, entry_bytes: usize) -> usize {
    len.div_ceil(6) * 11 * entry_bytes
}

/// The clients that write and read each topic, with their rates.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ObservedClientTraffic {
    #[serde(with = "crate::once::values")]
    clients: BTreeMap<ObservedClientKey, Arc<ObservedClient>>,
    /// Since when clients are counted without a gap, and until when.
    counted: Option<(u64, u64)>,
    /// They outlive the entries of their clients, which expire while a consumer is paused.
    #[serde(skip)]
    first_fetches: Arc<FirstFetches>,
    /// Earlier recordings have none.
    #[serde(default)]
    accounts: ProducerAccounts,
    /// When producers last got their applications.
    #[serde(skip)]
    named_ms: u64,
}

impl ObservedClientTraffic {
    /// Applies the brokers' counts since the last call. `process_of` finds the process of a
    /// connection. `has_fault`: the cluster has had a fault or an outage meanwhile.
    pub fn apply_counts(
        &mut self,
        connections: &[ConnectionTrafficReport],
        process_of: impl Fn(ConnectionId) -> Option<LocalProcess>,
        moment: &ClusterTime,
        has_fault: bool,
    ) {
        let at_ms = moment.at_ms;
        let has_throttled = connections.iter().any(|counts| counts.throttle_ms > 0);
        self.accounts.set_time(*moment, has_fault || has_throttled);

        // Time also jumps backwards, when a simulated cluster is rewound.
        let is_gap =
            self.counted.is_none_or(|(_, until_ms)| until_ms + GAP_MS < at_ms || until_ms > at_ms);
        let since_ms =
            if is_gap { at_ms } else { self.counted.map_or(at_ms, |(since_ms, _)| since_ms) };
        self.counted = Some((since_ms, at_ms));

        for counts in connections.iter().filter(|counts| has_client_data(counts)) {
            let key = client_key(&counts.identity, process_of(counts.connection));
            for fetch in &counts.first_fetches {
                Arc::make_mut(&mut self.first_fetches).add(&key, *fetch);
            }
            self.accounts.apply(counts, &key);
            Arc::make_mut(self.clients.entry(key).or_default()).apply_counts(counts, at_ms);
        }

        self.clients.retain(|_, client| client.seen_ms + CLIENT_EXPIRY_MS >= at_ms);
        self.sample_rates(at_ms, is_gap);
        self.evict_oldest_clients();
    }

    /// Gives producers their applications, if one has none or that is due. `groups` returns the
    /// groups that the host knows, which need no lag.
    pub fn name_producers(
        &mut self,
        image: &MetadataImage,
        groups: impl FnOnce() -> Vec<PipelineConsumerGroup>,
    ) {
        let Some((_, at_ms)) = self.counted else { return };
        let is_due = at_ms.abs_diff(self.named_ms) >= NAMING_INTERVAL_MS;
        if self.accounts.is_empty() || !(is_due || self.accounts.has_unnamed()) {
            return;
        }
        self.named_ms = at_ms;

        // A group that a client names counts before its coordinator has reported it.
        let mut groups = groups();
        let mut unreported = BTreeSet::from_iter(self.clients.values().flat_map(|one| &one.groups));
        groups.iter().for_each(|group| _ = unreported.remove(&group.name));
        groups.extend(unreported.into_iter().map(|name| PipelineConsumerGroup {
            name: Arc::clone(name),
            ..PipelineConsumerGroup::default()
        }));

        let mut accounts = std::mem::take(&mut self.accounts);
        let namer = ProducerNamer::new(self, image, &groups);
        let no_traffic = ObservedClient::default();
        accounts.set_applications(|key, has_application| {
            let client = self.clients.get(key).map_or(&no_traffic, |client| &**client);
            let is_active = self.clients.contains_key(key) && at_ms < client.seen_ms + RENAMING_MS;
            (is_active || !has_application).then(|| namer.application_of(key, client))
        });
        self.accounts = accounts;
    }

    /// The accounts of the producers.
    pub fn accounts(&self) -> &ProducerAccounts {
        &self.accounts
    }

    /// Notes that the host has dropped reports.
    pub(crate) fn record_missed_reports(&mut self) {
        self.accounts.record_missed_reports();
    }

    /// Moves the traffic of a report that was counted without a process to the client with its
    /// process, and adds the report's first fetches.
    pub(crate) fn assign_process(
        &mut self,
        mut report: ConnectionTrafficReport,
        process: Option<LocalProcess>,
        at_ms: u64,
    ) {
        let key = client_key(&report.identity, process);
        for fetch in &report.first_fetches {
            Arc::make_mut(&mut self.first_fetches).add(&key, *fetch);
        }
        self.accounts.resolve(report.connection, &key);
        if key.process.is_none() || !has_client_data(&report) {
            return;
        }

        let unknown_key = client_key(&report.identity, None);
        let mut unknown =
            Arc::unwrap_or_clone(self.clients.remove(&unknown_key).unwrap_or_default());
        let client = Arc::make_mut(self.clients.entry(key).or_default());
        for stream_key in std::mem::take(&mut report.flows).into_keys() {
            let counted = unknown.streams.remove(&stream_key).unwrap_or_default();
            let records = counted.record_count();
            let stream = client.streams.entry(stream_key);
            stream.and_modify(|stream| stream.earlier_records += records).or_insert(counted);
        }
        client.apply_counts(&report, at_ms);

        // Other clients with the same id may have no known process.
        unknown.groups.remove(&report.identity.group);
        if !unknown.streams.is_empty() || !unknown.groups.is_empty() {
            self.clients.insert(unknown_key, Arc::new(unknown));
        }
    }

    /// Samples the rates of all clients. Idle ones are not touched, so that recorded states keep
    /// sharing them.
    fn sample_rates(&mut self, at_ms: u64, follows_gap: bool) {
        for client in self.clients.values_mut() {
            if client.streams.values().all(|stream| stream.is_idle()) {
                continue;
            }

            for stream in Arc::make_mut(client).streams.values_mut() {
                if follows_gap {
                    // The records of the gap would count as if they had passed now.
                    stream.records_rate = RateMeter::default();
                    stream.bytes_rate = RateMeter::default();
                }
                stream.sample_rates(at_ms);
            }
        }
    }

    /// Keeps at most [`CLIENTS_MAX`] clients: those that have reported last.
    fn evict_oldest_clients(&mut self) {
        if self.clients.len() <= CLIENTS_MAX {
            return;
        }

        let mut last_reports: Vec<u64> =
            self.clients.values().map(|client| client.seen_ms).collect();
        let excess = last_reports.len() - CLIENTS_MAX;
        let (_, &mut cutoff_ms, _) = last_reports.select_nth_unstable(excess);
        self.clients.retain(|_, client| client.seen_ms > cutoff_ms);
    }

    /// Drops the traffic of topics that the metadata does not have. Clients that share an id can
    /// keep one entry alive forever.
    pub(crate) fn forget_deleted_topics(&mut self, image: &MetadataImage) {
        let exists = |topic: &TopicId| image.topics.contains_key(topic);
        for client in self.clients.values_mut() {
            // Recorded states share the clients that have not changed.
            if !client.streams.keys().all(|(topic, _)| exists(topic)) {
                let client = Arc::make_mut(client);
                client.streams.retain(|(topic, _), _| exists(topic));
                client.followers.retain(|partition, _| exists(&partition.topic));
            }
        }
    }

    /// Drops the deleted groups of each client that names many more groups than the `group_count`
    /// that exist.
    pub(crate) fn forget_deleted_groups(
        &mut self,
        group_count: usize,
        exists: impl Fn(&str) -> bool,
    ) {
        for client in self
            .clients
            .values_mut()
            .filter(|client| client.groups.len() > group_count + UNKNOWN_GROUPS_MAX)
        {
            Arc::make_mut(client).groups.retain(|group| exists(group));
        }
    }

    /// Every client.
    pub fn clients(&self) -> impl Iterator<Item = (&ObservedClientKey, &ObservedClient)> {
        self.clients.iter().map(|(key, client)| (key, &**client))
    }

    /// The clients with a client id and host. A client has an entry for each of its transactional
    /// ids.
    pub(crate) fn by_id_and_host(
        &self,
        client_id: &Arc<str>,
        host: &Arc<str>,
    ) -> impl Iterator<Item = &ObservedClient> {
        self.entries_by_id_and_host(client_id, host).map(|(_, client)| client)
    }

    /// The offset at which a member has begun to read a partition, if its fetch was observed.
    pub(crate) fn start_offset(
        &self,
        group: &str,
        member: &MemberClient,
        partition: PartitionId,
        rebalanced_at: Instant,
        left_at: Option<Instant>,
    ) -> Option<i64> {
        let pids: Vec<u32> = self
            .entries_by_id_and_host(&member.client_id, &member.host)
            .filter(|(_, client)| client.groups.contains(group))
            .filter_map(|(key, _)| Some(key.process.as_ref()?.pid))
            .collect();
        self.first_fetches.start_offset(member, partition, &pids, rebalanced_at, left_at)
    }

    /// A copy without the first fetches, whose results the groups keep.
    pub(crate) fn clone_for_recording(&self) -> ObservedClientTraffic {
        ObservedClientTraffic {
            clients: self.clients.clone(),
            counted: self.counted,
            accounts: self.accounts.clone(),
            ..ObservedClientTraffic::default()
        }
    }

    fn entries_by_id_and_host(
        &self,
        client_id: &Arc<str>,
        host: &Arc<str>,
    ) -> impl Iterator<Item = (&ObservedClientKey, &ObservedClient)> {
        let first = ObservedClientKey {
            client_id: Arc::clone(client_id),
            host: Arc::clone(host),
            ..ObservedClientKey::default()
        };
        let is_match = |key: &ObservedClientKey| (&key.client_id, &key.host) == (client_id, host);
        self.clients
            .range(first..)
            .take_while(move |(key, _)| is_match(key))
            .map(|(key, client)| (key, &**client))
    }

    /// When a client with this id last wrote or read records of a topic.
    pub(crate) fn last_transfer_ms(&self, client_id: &Arc<str>, topic: TopicId) -> Option<u64> {
        let first =
            ObservedClientKey { client_id: Arc::clone(client_id), ..ObservedClientKey::default() };
        let clients =
            self.clients.range(first..).take_while(|(key, _)| key.client_id == *client_id);
        let directions =
            (topic, TopicTrafficDirection::Writes)..=(topic, TopicTrafficDirection::Reads);
        let streams = clients.flat_map(|(_, client)| client.streams.range(directions.clone()));
        streams.filter_map(|(_, traffic)| traffic.last_transfer_ms()).max()
    }

    /// The timestamp of the last record of a topic that a member has fetched, in milliseconds since
    /// 1970 UTC. `None` also if its client cannot be distinguished from that of another group.
    pub(crate) fn last_fetched_timestamp_ms(
        &self,
        group: &str,
        member: &GroupMemberSnapshot,
        topic: TopicId,
    ) -> Option<i64> {
        let clients = self
            .by_id_and_host(&member.client_id, &member.host)
            .filter(|client| client.groups.iter().map(|name| &**name).eq([group]));
        let marks = clients.filter_map(|client| {
            client.streams.get(&(topic, TopicTrafficDirection::Reads))?.marks[1]
        });
        marks.map(|(_, timestamp_ms)| timestamp_ms).min()
    }

    /// Whether all members of a group read beyond open transactions; `None` if none has fetched.
    pub(crate) fn reads_uncommitted(&self, members: &[GroupMemberSnapshot]) -> Option<bool> {
        let clients = members.iter().flat_map(|one| self.by_id_and_host(&one.client_id, &one.host));
        let is_read_committed = clients.filter_map(|client| client.is_read_committed).max()?;
        Some(!is_read_committed)
    }

    /// The metrics of the clients with a client id and host. They can report them over any of their
    /// connections.
    pub(crate) fn client_metrics(&self, client_id: &Arc<str>, host: &Arc<str>) -> ClientMetrics {
        let reported = self.by_id_and_host(client_id, host).filter_map(|client| client.measured);
        reported.fold(ClientMetrics::default(), ClientMetrics::worst_of)
    }

    /// The longest recent throttle time of the clients with a client id and host, in milliseconds.
    pub(crate) fn max_throttle_ms(&self, client_id: &Arc<str>, host: &Arc<str>) -> u64 {
        self.by_id_and_host(client_id, host).map(ObservedClient::max_throttle_ms).max().unwrap_or(0)
    }

    /// Since when clients are counted without a gap: rates are known a second later. `None`: they
    /// are not counted.
    pub(crate) fn counted_since_ms(&self) -> Option<u64> {
        self.counted.map(|(since_ms, _)| since_ms)
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &ObservedClientTraffic) -> usize {
        let is_own = |(key, client): &(&ObservedClientKey, &Arc<ObservedClient>)| {
            !other.clients.get(*key).is_some_and(|other| Arc::ptr_eq(other, client))
        };
        let held = |client: &Arc<ObservedClient>| -> usize {
            let streams = client.streams.values().map(|stream| stream.memory_bytes());
            let maps = map_bytes(
                client.streams.len(),
                size_of::<((TopicId, TopicTrafficDirection), Box<()>)>(),
            ) + map_bytes(client.groups.len(), size_of::<Arc<str>>())
                + map_bytes(client.followers.len(), size_of::<(PartitionId, (i32, BrokerId))>());
            size_of::<ObservedClient>() + maps + streams.sum::<usize>()
        };

        let own: usize = self.clients.iter().filter(is_own).map(|(_, client)| held(client)).sum();
        own + map_bytes(self.clients.len(), size_of::<(ObservedClientKey, Arc<ObservedClient>)>())
            + self.accounts.unshared_bytes(&other.accounts)
    }
}
