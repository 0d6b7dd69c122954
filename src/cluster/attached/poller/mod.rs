//! Decides which requests to send to which broker, and when: a state machine like every client,
//! that runs while the cluster is shown.
//!
//! Invariants: only data in view is requested, expensive data rarely, and no request is repeated
//! before its response. The budget always holds. A broker that does not answer gets one small
//! request from time to time, until it answers.
//!
//! Not here: connections and API versions (`net`), which brokers answer (`liveness`), whose
//! metadata counts (`metadata_source`), and the meaning of responses (`remote_state`, `feed`).

mod build;
mod liveness;
mod membership;
mod metadata_source;
mod poll_kind;
mod responses;
mod zookeeper;

use super::budget::AttachedClusterRateLimiter;
use super::remote_state::{
    AttachedClusterGroup, DescribedGroupType, METADATA_DELAY_MS, PolledClusterState,
};
use super::requests::PartitionsByTopic;
use build::PollRequest;
use kafka_protocol::messages::DescribeQuorumResponse;
use kafka_protocol::messages::describe_topic_partitions_request::Cursor;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestResult, ClientStateMachineOutput, DestinationBroker,
    OutgoingClientRequest,
};
use kafkarium_command::ClusterPredicate;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_net::address::BrokerAddress;
use kafkarium_net::zookeeper::may_use_zookeeper;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::AttachedClusterDataKind;
pub(super) use liveness::FailureCheck;
use metadata_source::MetadataSources;
use poll_kind::PollKind;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// This many brokers answer within the first second, even with the smallest budget.
pub(super) const INITIAL_POLL_BROKERS_MAX: usize = 30;

/// Pause before a broker is asked again that has just failed, and one that is silent, in
/// milliseconds.
const SUSPECT_PROBE_MS: u64 = 100;
const SILENT_PROBE_MS: u64 = 2_000;
/// How often changing data is requested, in milliseconds: more often while something happens.
const FAST_POLL_MS: u64 = 1_000;
const SLOW_POLL_MS: u64 = 2_000;
/// How often moves and sizes are requested while partitions move, in milliseconds.
const REASSIGNMENT_POLL_MS: u64 = 3_000;
/// The shortest pause between requests for the offsets of two groups, if the cluster returns one
/// group at a time, in milliseconds.
const NEXT_GROUP_MS: u64 = 50;
/// How often groups are described and their offsets requested, in milliseconds.
const GROUP_POLL_MS: u64 = 2_000;
/// How often the metadata of each broker is compared with that of the source, in milliseconds.
const COMPARISON_POLL_MS: u64 = 4_000;
/// The first version of Produce in Kafka 3.7 (KIP-951). That release has begun to limit
/// `min.insync.replicas` to the number of replicas.
const LIMITED_MIN_ISR_PRODUCE_VERSION: i16 = 10;
/// How long an event counts as recent, in milliseconds.
const FAST_POLL_WINDOW_MS: u64 = 30_000;
/// With up to this many partitions, all metadata is requested each time; with more, less often.
const FULL_POLL_PARTITIONS_MAX: u64 = 2_000;
/// The same for partitions of which only the end is needed. The trend of a lag needs one every few
/// seconds.
const FULL_POLL_ENDS_MAX: u64 = 5_000;
/// Requests to every broker take at most a quarter of the budget, and those for the view a half.
/// The rest is for what comes into view.
const BROKER_BUDGET_DIVISOR: u64 = 4;
const VIEW_BUDGET_DIVISOR: u64 = 2;
/// Topics whose leaders coordinate groups and transactions. Services may hide them.
const GROUPS_TOPIC: &str = "__consumer_offsets";
const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// At most this many groups, transactional ids and topics are described.
const DETAILS_MAX: usize = 100;

/// A predicate that a caller waits for. Only later responses decide it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct AwaitedPredicate {
    /// Unique among all watched predicates.
    pub(super) id: u64,
    pub(super) predicate: ClusterPredicate,
}

/// The data in view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct AttachedClusterPollScope {
    /// Partitions whose offsets are shown.
    pub(super) partitions: Vec<PartitionId>,
    /// The partition in the detail view.
    pub(super) detail: Option<PartitionId>,
    /// Partitions of which only the end is needed, for the lag of groups.
    pub(super) ends: Vec<PartitionId>,
    /// Partitions whose last stable offset is needed, because the lag of a group has risen.
    pub(super) stable_ends: Vec<PartitionId>,
    /// Groups in view, in order; `None`: no groups are.
    pub(super) groups: Option<Vec<Arc<str>>>,
    /// Groups that are not in view, and whose offsets are asked for in turn.
    pub(super) offscreen_groups: Vec<Arc<str>>,
    /// Transactions are in view.
    pub(super) transactions: bool,
    /// Topics whose settings are shown.
    pub(super) topics: Vec<String>,
    /// The quorum is in view.
    pub(super) quorum: bool,
    /// The program keeps running, so it can wait for a request that needs ZooKeeper.
    pub(super) is_continuous: bool,
    /// Predicates that callers wait for: their data is requested again, and as often as changing
    /// data.
    pub(super) predicates: Vec<AwaitedPredicate>,
}

/// Why a broker does not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BrokerPollFailure {
    pub(super) error: ClientRequestError,
    pub(super) since_ms: u64,
    /// When it answered last.
    pub(super) last_response_ms: Option<u64>,
    /// Since when its host has refused every connection.
    pub(super) refused_since_ms: Option<u64>,
    /// Whether its connection has ended before any timeout, as when its process ends.
    pub(super) has_disconnected: bool,
    /// What has to arrive before the failure and the metadata are known to hold at the same time.
    pub(super) check: Option<FailureCheck>,
}

/// A poll request that waits for its response.
struct InFlightClusterPoll {
    at_ms: u64,
    kind: PollKind,
    to: DestinationBroker,
    /// The groups that it asks about.
    groups: Vec<Arc<str>>,
    /// It asks for all topics.
    is_full: bool,
    /// The first request of its kind since the data came into view.
    is_first: bool,
    timeout_ms: u64,
}

impl InFlightClusterPoll {
    /// The broker whose liveness the result shows.
    fn broker(&self) -> Option<BrokerId> {
        match (self.kind, self.to) {
            (PollKind::BootstrapServer(_), _) => None,
            (_, DestinationBroker::Broker(broker)) => Some(broker),
            _ => None,
        }
    }
}

/// The id under which the driver knows a bootstrap server. No broker has a negative one.
fn bootstrap_server_id(index: usize) -> BrokerId {
    BrokerId(i32::try_from(index).map_or(i32::MIN, |index| -2 - index))
}

/// Polls an attached cluster for the data in view, within a request budget.
pub(super) struct ClusterPoller {
    pub(super) remote: PolledClusterState,
    pub(super) scope: AttachedClusterPollScope,
    budget: AttachedClusterRateLimiter,
    /// When each was asked last.
    last_sent_ms: BTreeMap<PollKind, u64>,
    in_flight: BTreeMap<u64, InFlightClusterPoll>,
    last_request_id: u64,
    /// Requests that this cluster does not support.
    unsupported: BTreeSet<&'static str>,
    /// How many groups of each broker were described so far.
    group_cursors: BTreeMap<BrokerId, usize>,
    /// Clusters before 3.0 are asked for the offsets of one group at a time.
    one_group_at_a_time: bool,
    sources: MetadataSources,
    /// The metadata of all brokers has been compared since the start.
    has_compared_once: bool,
    bootstrap_servers: Vec<BrokerAddress>,
    /// Where the last response with eligible leader replicas has ended, if it did not have all.
    eligible_leaders_cursor: Option<Cursor>,
    /// The response that ends an outage of the quorum. It counts with the next metadata, because
    /// the known metadata may be old. The number is the time of its request, in milliseconds.
    deferred_quorum: Option<(u64, DescribeQuorumResponse)>,
    /// Brokers that failed once since they answered last.
    suspect: BTreeSet<BrokerId>,
    /// Brokers that do not answer.
    pub(super) unresponsive: BTreeMap<BrokerId, BrokerPollFailure>,
    /// Brokers that have refused a connection in their last outage, so their process has ended.
    pub(super) ended_brokers: BTreeSet<BrokerId>,
    /// Brokers that answer, and when they did last.
    pub(super) responding: BTreeMap<BrokerId, u64>,
    /// Why no broker answers at the configured addresses.
    pub(super) bootstrap_error: Option<ClientRequestError>,
    /// Why the last login at a broker that had answered has failed, until a request succeeds.
    pub(super) login_error: Option<ClientRequestError>,
    /// How many requests were sent.
    pub(super) request_count: u64,
    /// The response time that timeouts allow for, in milliseconds. It starts high, and rises with
    /// each timeout.
    slowest_ms: u64,
    /// The slowest recent response time that was measured, in milliseconds.
    slowest_measured_ms: u64,
    fast_poll_until_ms: u64,
    /// When the first poll was sent that needs ZooKeeper, unless one has been answered since.
    zookeeper_wait_since_ms: Option<u64>,
    /// The time of the last call of `poll`.
    pub(super) now_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
}

impl ClusterPoller {
    /// A poller with a budget of requests per second.
    pub(super) fn new(per_second: u32) -> ClusterPoller {
        ClusterPoller {
            remote: PolledClusterState::default(),
            scope: AttachedClusterPollScope::default(),
            budget: AttachedClusterRateLimiter::new(per_second),
            last_sent_ms: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            last_request_id: 0,
            unsupported: BTreeSet::new(),
            group_cursors: BTreeMap::new(),
            one_group_at_a_time: false,
            sources: MetadataSources::default(),
            has_compared_once: false,
            bootstrap_servers: Vec::new(),
            eligible_leaders_cursor: None,
            deferred_quorum: None,
            suspect: BTreeSet::new(),
            unresponsive: BTreeMap::new(),
            ended_brokers: BTreeSet::new(),
            responding: BTreeMap::new(),
            bootstrap_error: None,
            login_error: None,
            request_count: 0,
            slowest_ms: liveness::INITIAL_RESPONSE_TIME_MS,
            slowest_measured_ms: 0,
            fast_poll_until_ms: FAST_POLL_WINDOW_MS,
            zookeeper_wait_since_ms: None,
            now_ms: 0,
            addresses: Vec::new(),
        }
    }

    /// The same, which also asks each of these servers if the metadata omits a broker.
    pub(super) fn with_bootstrap_servers(
        self,
        bootstrap_servers: Vec<BrokerAddress>,
    ) -> ClusterPoller {
        ClusterPoller { bootstrap_servers, ..self }
    }

    /// Sets the data in view. What was not in view before is requested at once.
    pub(super) fn set_scope(&mut self, scope: AttachedClusterPollScope) {
        if self.scope == scope {
            return;
        }
        if self.scope.transactions && !scope.transactions {
            // Without further responses, a transaction would seem to stay open.
            self.remote.transactions.clear();
        }

        let outdated = self.polls_outdated_by(&scope);
        for kind in &outdated {
            self.last_sent_ms.remove(kind);
        }

        // Requests in flight were sent before the data came into view.
        for pending in self.in_flight.values_mut() {
            pending.is_first |= outdated.contains(&pending.kind);
        }
        self.scope = scope;
    }

    /// The polls that were sent for the present scope, and lack something that `new` adds to it.
    fn polls_outdated_by(&self, new: &AttachedClusterPollScope) -> Vec<PollKind> {
        let old = &self.scope;
        let old_groups = old.groups.as_deref().unwrap_or(&[]);
        let has_new_group =
            new.groups.iter().flatten().any(|name| old_groups.binary_search(name).is_err());
        let has_new_partition =
            new.partitions.iter().any(|id| old.partitions.binary_search(id).is_err());
        let is_of_new_topic = |id: &PartitionId| {
            old.partitions.binary_search_by_key(&id.topic, |known| known.topic).is_err()
        };

        // These lead the partitions that a group reads, and whose end was not requested.
        let new_ends = new.ends.iter().filter(|id| old.ends.binary_search(id).is_err());
        let leaders: BTreeSet<BrokerId> =
            new_ends.filter_map(|id| self.remote.image.partition(*id)?.leader).collect();

        let has_new_data = |kind| match kind {
            PollKind::Groups(_) => new.groups.is_some() && old.groups.is_none(),
            PollKind::ClassicGroups(_)
            | PollKind::ConsumerGroups(_)
            | PollKind::ShareGroups(_)
            | PollKind::StreamsGroups(_)
            | PollKind::ShareStartOffsets(_)
            | PollKind::CommittedOffsets(_) => has_new_group,
            PollKind::Transactions(_) | PollKind::TransactionDetails(_) => {
                new.transactions && !old.transactions
            }
            PollKind::TopicConfigs => {
                new.topics != old.topics || new.partitions.iter().any(is_of_new_topic)
            }
            PollKind::Producers => new.detail != old.detail,
            PollKind::Quorum(_) => new.quorum && !old.quorum,
            PollKind::HighWatermarks(broker) => has_new_partition || leaders.contains(&broker),
            PollKind::EndOffsets(_) | PollKind::StartOffsets(_) => has_new_partition,
            _ => false,
        };

        let last_old_id = old.predicates.iter().map(|watched| watched.id).max();
        let affects_new_predicate = |kind| {
            let mut added = new.predicates.iter().filter(|watched| Some(watched.id) > last_old_id);
            added.any(|watched| self.affects_predicate(kind, &watched.predicate))
        };

        let sent = self.last_sent_ms.keys().copied();
        sent.filter(|kind| has_new_data(*kind) || affects_new_predicate(*kind)).collect()
    }

    /// Whether the response to a poll affects a predicate. Only the brokers that the predicate
    /// concerns are polled.
    fn affects_predicate(&self, kind: PollKind, predicate: &ClusterPredicate) -> bool {
        if !kind.affects_predicate(predicate) {
            return false;
        }

        let hosts = |broker: BrokerId| {
            let named = predicate.partition().and_then(|named| {
                self.remote.image.topic_by_name(&named.topic)?.partitions.get(&named.partition)
            });
            named.is_none_or(|state| state.replicas.contains(&broker))
        };
        let coordinates = |broker: BrokerId| {
            let coordinator =
                predicate.group().and_then(|name| self.remote.group_coordinator(name));
            coordinator.is_none_or(|coordinator| coordinator == broker)
        };

        match kind {
            // With very many partitions, those in view are enough.
            PollKind::Metadata => {
                predicate.partition().is_none()
                    || self.partition_count() <= FULL_POLL_PARTITIONS_MAX
            }
            // With very many brokers, the metadata shows which are alive.
            PollKind::Probe(_) => self.remote.nodes.len() <= INITIAL_POLL_BROKERS_MAX,
            PollKind::HighWatermarks(broker)
            | PollKind::EndOffsets(broker)
            | PollKind::StartOffsets(broker) => hosts(broker),
            PollKind::Groups(broker)
            | PollKind::ClassicGroups(broker)
            | PollKind::ConsumerGroups(broker)
            | PollKind::ShareGroups(broker)
            | PollKind::StreamsGroups(broker)
            | PollKind::ShareStartOffsets(broker)
            | PollKind::CommittedOffsets(broker) => coordinates(broker),
            _ => true,
        }
    }

    /// Whether a caller waits for a predicate that depends on this poll.
    fn is_awaited_by_predicate(&self, kind: PollKind) -> bool {
        self.scope.predicates.iter().any(|watched| self.affects_predicate(kind, &watched.predicate))
    }

    /// Whether a command may wait for the response to this poll.
    fn is_awaited_by_command(&self, kind: PollKind) -> bool {
        if kind.needs_zookeeper() && self.awaits_zookeeper() {
            return false;
        }
        kind.is_awaited_by_all_reads() || self.is_awaited_by_predicate(kind)
    }

    /// Requests everything at once, within the budget.
    pub(super) fn mark_all_polls_due(&mut self) {
        self.last_sent_ms.clear();
        self.unsupported.clear();
    }

    /// Requests changing data more often for a while, after an event.
    pub(super) fn poll_faster_temporarily(&mut self, now_ms: u64) {
        self.fast_poll_until_ms = now_ms + FAST_POLL_WINDOW_MS;
    }

    /// Whether every request for `scope` was answered once, except by silent brokers and for rarely
    /// requested data, such as sizes.
    pub(super) fn has_polled_scope(&self, scope: &AttachedClusterPollScope) -> bool {
        let is_pending = |kind: PollKind| {
            !self.last_sent_ms.contains_key(&kind)
                && !self.unsupported.contains(kind.name())
                && self.is_awaited_by_command(kind)
                && self.build_request(kind).is_some()
        };
        let is_known = |broker: &BrokerId| {
            !self.one_group_at_a_time || self.first_group_without_offsets(*broker).is_none()
        };

        self.scope == *scope
            && self.responding.keys().all(is_known)
            && !self
                .in_flight
                .values()
                .any(|pending| pending.is_first && self.is_awaited_by_command(pending.kind))
            && !self.polls_by_due_time(0).into_iter().any(|(_, kind)| is_pending(kind))
    }

    /// Whether a request was sent and has ended, or is not needed.
    fn has_polled(&self, kind: PollKind) -> bool {
        let is_in_flight =
            self.in_flight.values().any(|pending| pending.kind == kind && pending.is_first);
        let is_sent =
            self.last_sent_ms.contains_key(&kind) || self.unsupported.contains(kind.name());
        !is_in_flight && (is_sent || self.build_request(kind).is_none())
    }

    /// Whether the log directories of every broker that responds, and the settings that decide
    /// about writes, were requested.
    pub(super) fn has_polled_disks_and_settings(&self) -> bool {
        let log_dirs = self.responding.keys().map(|broker| PollKind::LogDirs(*broker));
        let settings = [PollKind::BrokerConfigs, PollKind::TopicConfigs];
        log_dirs.chain(settings).all(|kind| self.has_polled(kind))
    }

    /// Whether the high watermarks and the log end offsets in the scope were requested from every
    /// broker that responds.
    pub(super) fn has_polled_offsets(&self) -> bool {
        let kinds =
            |broker: &BrokerId| [PollKind::HighWatermarks(*broker), PollKind::EndOffsets(*broker)];
        self.responding.keys().flat_map(kinds).all(|kind| self.has_polled(kind))
    }

    /// Those of some partitions whose leader answers, and has not returned their high watermark
    /// lately. A new leader refuses that request until it has committed all records of its
    /// predecessor (KIP-207).
    pub(super) fn with_old_high_watermark(
        &self,
        partitions: &[PartitionId],
        now_ms: u64,
    ) -> BTreeSet<PartitionId> {
        const MISSED_POLLS: u64 = 3;
        const AGE_MIN_MS: u64 = 10_000;

        // The period takes a pass over the scope, so it is computed only if one of them is old.
        let mut period_ms = None;
        let mut old = BTreeSet::new();
        for &id in partitions {
            if let Some(polled_ms) = self.remote.high_watermark_polled_ms(id)
                && now_ms > polled_ms + AGE_MIN_MS
                && let Some(leader) = self.remote.image.partition(id).and_then(|state| state.leader)
                && self.responding.contains_key(&leader)
            {
                let period_ms =
                    *period_ms.get_or_insert_with(|| self.offsets_period_ms(leader, now_ms));
                if now_ms > polled_ms + MISSED_POLLS * period_ms {
                    old.insert(id);
                }
            }
        }
        old
    }

    /// The requests that can find the address of a broker that has replicas, and that the metadata
    /// omits.
    fn address_polls(&self) -> Vec<PollKind> {
        if self.remote.hosts_without_address.is_empty() {
            return Vec::new();
        }

        let is_known = |server: &BrokerAddress| {
            self.remote
                .nodes
                .values()
                .any(|node| (&node.host, node.port) == (&server.host, server.port))
        };
        let servers =
            self.bootstrap_servers.iter().enumerate().filter(|(_, server)| !is_known(server));
        let servers = servers.map(|(index, _)| PollKind::BootstrapServer(index));
        servers.chain([PollKind::FencedBrokers]).collect()
    }

    /// Whether a broker that the metadata omits may yet be found, and asked.
    pub(super) fn is_locating_brokers(&self) -> bool {
        !self.address_polls().into_iter().all(|kind| self.has_polled(kind))
    }

    /// Whether the known metadata is that of the best source among all brokers that answer, and no
    /// broker may be an unconfirmed zombie.
    pub(super) fn has_compared_brokers(&self) -> bool {
        // Of very many brokers, it is enough that one reaches the controller.
        let is_large = self.remote.nodes.len() > INITIAL_POLL_BROKERS_MAX;
        let is_compared = |id: &BrokerId| {
            let is_optional =
                self.unresponsive.contains_key(id) || (is_large && self.remote.is_listed(*id));
            is_optional
                || (self.sources.has_metadata_of(*id) && !self.sources.has_unconfirmed_claim(*id))
        };

        self.remote.metadata_ms.is_some()
            && self
                .sources
                .source()
                .is_none_or(|source| self.remote.metadata_source == Some(source))
            && self.remote.nodes.keys().all(is_compared)
            && !self.is_locating_brokers()
    }

    /// Whether no broker answers at the configured addresses, and no request is in flight.
    pub(super) fn is_unreachable(&self) -> bool {
        self.bootstrap_error.is_some() && self.in_flight.is_empty()
    }

    /// Whether every broker that may coordinate groups has listed them since they are in view.
    pub(super) fn has_listed_all_groups(&self) -> bool {
        let is_known = |broker: &BrokerId| {
            let kind = PollKind::Groups(*broker);
            let is_in_flight = || self.in_flight.values().any(|pending| pending.kind == kind);
            !self.may_lead_topic(*broker, GROUPS_TOPIC)
                || (self.last_sent_ms.contains_key(&kind) && !is_in_flight())
        };

        let is_refused = self.remote.unavailable.contains_key(&AttachedClusterDataKind::Groups);
        self.scope.groups.is_some() && !is_refused && self.remote.nodes.keys().all(is_known)
    }

    /// Whether the cluster returns the offsets of groups of a kind.
    pub(super) fn can_fetch_offsets(&self, kind: DescribedGroupType) -> bool {
        kind.commits_offsets()
            || !self.unsupported.contains(PollKind::ShareStartOffsets(BrokerId(0)).name())
    }

    /// Whether the ends of all logs can be requested every few seconds. In a larger cluster that
    /// would delay the rows in view.
    pub(super) fn can_poll_all_ends(&self) -> bool {
        const PARTITIONS_MAX: u64 = 15_000;
        const BROKERS_MAX: usize = 20;
        self.partition_count() <= PARTITIONS_MAX && self.remote.nodes.len() <= BROKERS_MAX
    }

    fn partition_count(&self) -> u64 {
        self.remote.image.topics.values().map(|topic| topic.partitions.len() as u64).sum()
    }

    /// How often something is asked of every broker, in milliseconds.
    fn per_broker_period_ms(&self, min_ms: u64) -> u64 {
        min_ms.max(self.budget.cost_ms(self.remote.nodes.len()) * BROKER_BUDGET_DIVISOR)
    }

    /// Whether partitions move.
    fn is_reassigning(&self) -> bool {
        self.remote.reassignment_count.is_some_and(|moves| moves > 0)
    }

    /// Whether a request for the list of reassignments is likely to succeed.
    fn can_list_reassignments(&self) -> bool {
        !self.remote.unavailable.contains_key(&AttachedClusterDataKind::Reassignments)
            && self.build_request(PollKind::Reassignments).is_some()
    }

    /// How often the data in view is requested, in milliseconds: more often while something
    /// happens, less often if it takes many requests.
    fn view_period_ms(&self, now_ms: u64) -> u64 {
        let mut leaders = BTreeSet::new();
        let mut hosts = BTreeSet::new();
        for state in self.scope.partitions.iter().filter_map(|id| self.remote.image.partition(*id))
        {
            leaders.extend(state.leader);
            hosts.extend(state.replicas.iter().copied());
        }
        leaders.extend(
            self.scope.ends.iter().filter_map(|id| self.remote.image.partition(*id)?.leader),
        );

        let view_ms = if now_ms < self.fast_poll_until_ms { FAST_POLL_MS } else { SLOW_POLL_MS };
        view_ms.max(self.budget.cost_ms(leaders.len() + hosts.len()) * VIEW_BUDGET_DIVISOR)
    }

    /// How often a broker is asked for high watermarks, in milliseconds.
    pub(super) fn offsets_period_ms(&self, broker: BrokerId, now_ms: u64) -> u64 {
        self.base_period_ms(PollKind::HighWatermarks(broker), self.view_period_ms(now_ms))
    }

    /// How often a kind of request is sent, in milliseconds, if data in view is requested every
    /// `view_ms`.
    fn period_ms(&self, kind: PollKind, view_ms: u64) -> u64 {
        let period_ms = self.base_period_ms(kind, view_ms);
        let is_infrequent = period_ms > view_ms && kind != PollKind::Metadata;
        if is_infrequent && self.is_awaited_by_predicate(kind) {
            self.per_broker_period_ms(view_ms).min(period_ms)
        } else {
            period_ms
        }
    }

    /// How often a kind of request is sent while no caller waits for its response, in
    /// milliseconds. Data in view is requested every `view_ms`.
    fn base_period_ms(&self, kind: PollKind, view_ms: u64) -> u64 {
        match kind {
            // Metadata of very many partitions costs the cluster something.
            PollKind::Metadata => view_ms * (self.partition_count() / FULL_POLL_PARTITIONS_MAX + 1),
            PollKind::Probe(broker) if self.suspect.contains(&broker) => SUSPECT_PROBE_MS,
            PollKind::Probe(broker) if self.failure_check(broker).is_some() => SUSPECT_PROBE_MS,
            PollKind::Probe(_) => SILENT_PROBE_MS,
            PollKind::MetadataInView => view_ms,
            PollKind::BrokerMetadata(broker) if self.sources.has_unconfirmed_claim(broker) => {
                METADATA_DELAY_MS
            }
            PollKind::BrokerMetadata(broker) if !self.remote.is_listed(broker) => {
                self.base_period_ms(PollKind::Metadata, view_ms)
            }
            PollKind::BrokerMetadata(_) => self.per_broker_period_ms(COMPARISON_POLL_MS),
            PollKind::FencedBrokers if self.remote.hosts_without_address.is_empty() => 5_000,
            PollKind::FencedBrokers | PollKind::BootstrapServer(_) => 30_000,
            PollKind::EligibleLeaders if self.eligible_leaders_cursor.is_some() => FAST_POLL_MS,

            // Offsets of very many partitions cost it something too.
            PollKind::HighWatermarks(_) | PollKind::LastStableOffsets(_) => {
                let shown = self.scope.partitions.len() as u64 / FULL_POLL_PARTITIONS_MAX;
                view_ms * (shown.max(self.scope.ends.len() as u64 / FULL_POLL_ENDS_MAX) + 1)
            }
            PollKind::EndOffsets(_) => {
                view_ms * (self.scope.partitions.len() as u64 / FULL_POLL_PARTITIONS_MAX + 1)
            }
            PollKind::CommittedOffsets(broker) if self.one_group_at_a_time => {
                // The groups take turns, and together they get at most the view's share of the
                // budget.
                let groups = self.groups_with_offsets_in_scope(broker).count().max(1) as u64;
                let least_ms = NEXT_GROUP_MS
                    .max(self.budget.cost_ms(self.remote.groups.len()) * VIEW_BUDGET_DIVISOR);
                if self.first_group_without_offsets(broker).is_some() {
                    least_ms
                } else {
                    least_ms.max(GROUP_POLL_MS / groups)
                }
            }

            PollKind::Quorum(_)
                if self.scope.quorum || self.sources.controller_path().is_none() =>
            {
                view_ms
            }
            PollKind::ClassicGroups(_)
            | PollKind::ConsumerGroups(_)
            | PollKind::ShareGroups(_)
            | PollKind::StreamsGroups(_)
            | PollKind::ShareStartOffsets(_)
            | PollKind::CommittedOffsets(_) => GROUP_POLL_MS,
            PollKind::TransactionDetails(_) | PollKind::Producers => 2_000,

            // The user follows the progress of a move.
            PollKind::Reassignments if self.is_reassigning() => REASSIGNMENT_POLL_MS,
            PollKind::LogDirs(_) if self.is_reassigning() => {
                self.per_broker_period_ms(REASSIGNMENT_POLL_MS)
            }
            PollKind::Groups(_) | PollKind::Transactions(_) => self.per_broker_period_ms(5_000),
            PollKind::Quorum(_) | PollKind::EligibleLeaders | PollKind::Reassignments => 5_000,
            PollKind::LogDirs(_) => self.per_broker_period_ms(15_000),
            PollKind::StartOffsets(_) | PollKind::TopicConfigs => 30_000,
            PollKind::BrokerConfigs => 60_000,
            PollKind::Quotas if self.remote.is_without_quotas => 5_000,
            PollKind::Quotas => 60_000,
        }
    }

    /// The polls that the known brokers call for. One that has failed only gets a probe.
    fn wanted_polls(&self) -> Vec<PollKind> {
        let mut kinds = vec![
            PollKind::Metadata,
            PollKind::MetadataInView,
            PollKind::TopicConfigs,
            PollKind::BrokerConfigs,
            PollKind::Producers,
            PollKind::Quotas,
            PollKind::EligibleLeaders,
            PollKind::Reassignments,
        ];

        kinds.extend(self.address_polls());
        if !kinds.contains(&PollKind::FencedBrokers) && !self.removal_candidates().is_empty() {
            kinds.push(PollKind::FencedBrokers);
        }
        kinds.extend(
            self.sources.quorum_brokers(&self.healthy_brokers()).into_iter().map(PollKind::Quorum),
        );

        for broker in self.remote.nodes.keys().copied() {
            if self.unresponsive.contains_key(&broker) || self.suspect.contains(&broker) {
                kinds.push(PollKind::Probe(broker));
                continue;
            }

            // The comparison also shows that a broker is alive that gets no other request.
            if self.sources.source() != Some(broker) {
                kinds.push(PollKind::BrokerMetadata(broker));
            }
            if self.is_awaited_by_predicate(PollKind::Probe(broker)) {
                kinds.push(PollKind::Probe(broker));
            }

            // The first response of a broker shows that it can be reached. Until then, more
            // requests would only wait behind that one.
            if !self.responding.contains_key(&broker) && !self.remote.is_listed(broker) {
                continue;
            }
            kinds.extend([
                PollKind::HighWatermarks(broker),
                PollKind::LastStableOffsets(broker),
                PollKind::EndOffsets(broker),
                PollKind::StartOffsets(broker),
                PollKind::LogDirs(broker),
                PollKind::Groups(broker),
                PollKind::ClassicGroups(broker),
                PollKind::ConsumerGroups(broker),
                PollKind::ShareGroups(broker),
                PollKind::StreamsGroups(broker),
                PollKind::ShareStartOffsets(broker),
                PollKind::CommittedOffsets(broker),
                PollKind::Transactions(broker),
                PollKind::TransactionDetails(broker),
            ]);
        }
        kinds
    }

    /// Every poll that is not in flight, with its due time, the longest overdue first.
    fn polls_by_due_time(&self, now_ms: u64) -> Vec<(u64, PollKind)> {
        let view_ms = self.view_period_ms(now_ms);
        let is_large = self.remote.nodes.len() > INITIAL_POLL_BROKERS_MAX;

        let mut due_polls = Vec::new();
        for kind in self.wanted_polls() {
            if self.in_flight.values().any(|pending| pending.kind == kind) {
                continue;
            }

            let due_ms = match (self.last_sent_ms.get(&kind), kind) {
                (Some(sent_ms), PollKind::Metadata) => {
                    let due_ms = sent_ms + self.period_ms(kind, view_ms);
                    match self.remote.first_reassignment_check_ms() {
                        Some(check_ms) if check_ms > *sent_ms => due_ms.min(check_ms),
                        _ => due_ms,
                    }
                }
                (Some(sent_ms), _) => sent_ms + self.period_ms(kind, view_ms),
                // Comparing very many brokers would use up the budget, so it comes after all other
                // first requests.
                (None, PollKind::BrokerMetadata(broker))
                    if is_large && self.remote.is_listed(broker) =>
                {
                    1
                }
                (None, _) => 0,
            };
            due_polls.push((due_ms, kind));
        }

        due_polls.sort();
        due_polls
    }

    /// The partitions in view of which a broker has a replica, by topic.
    fn hosted_partitions_in_view(&self, broker: BrokerId) -> PartitionsByTopic<'_> {
        self.partitions_by_topic(self.scope.partitions.iter(), |state| {
            state.replicas.contains(&broker)
        })
    }

    /// The partitions of which a broker is the leader, and whose end is needed.
    fn led_partitions_in_scope(&self, broker: BrokerId) -> PartitionsByTopic<'_> {
        let shown = &self.scope.partitions;
        let read = &self.scope.ends;
        let only_read = read.iter().filter(|id| shown.binary_search(id).is_err());
        self.partitions_by_topic(shown.iter().chain(only_read), |state| {
            state.leader == Some(broker)
        })
    }

    fn partitions_by_topic<'a>(
        &self,
        ids: impl Iterator<Item = &'a PartitionId>,
        is_included: impl Fn(&PartitionState) -> bool,
    ) -> PartitionsByTopic<'_> {
        let mut found = PartitionsByTopic::new();
        for id in ids {
            let Some(topic) = self.remote.image.topics.get(&id.topic) else { continue };
            if topic.partition(id.partition).is_some_and(&is_included) {
                found.entry(&topic.name).or_default().push(id.partition);
            }
        }
        found
    }

    /// Whether a broker leads a partition of a topic, or the topic is unknown.
    fn may_lead_topic(&self, broker: BrokerId, topic: &str) -> bool {
        let topic = self.remote.image.topic_by_name(topic);
        topic
            .is_none_or(|topic| topic.partitions.values().any(|state| state.leader == Some(broker)))
    }

    /// Whether a request to a broker without failures is in flight: any response shows that it is
    /// alive.
    fn awaits_response_from(&self, broker: BrokerId) -> bool {
        let has_request =
            self.in_flight.values().any(|pending| pending.to == DestinationBroker::Broker(broker));
        has_request && !self.suspect.contains(&broker) && !self.unresponsive.contains_key(&broker)
    }

    /// The groups in view of a kind that a broker coordinates.
    fn groups_in_view(
        &self,
        broker: BrokerId,
        matches_kind: impl Fn(DescribedGroupType) -> bool,
    ) -> Vec<Arc<str>> {
        let coordinated = self.remote.groups.get(&broker);
        let names = self.scope.groups.iter().flatten().filter(|name| {
            coordinated
                .and_then(|groups| groups.get(&**name))
                .is_some_and(|group| matches_kind(group.kind))
        });
        let mut names: Vec<Arc<str>> = names.cloned().collect();

        if names.len() > DETAILS_MAX {
            // They do not fit into one request, so they take turns.
            let from = self.group_cursors.get(&broker).copied().unwrap_or(0) % names.len();
            names.rotate_left(from);
            names.truncate(DETAILS_MAX);
        }
        names
    }

    /// The groups whose offsets a broker is asked for next: those in view, then as many others as
    /// fit, in turn.
    fn next_offset_fetch_groups(&self, broker: BrokerId) -> Vec<Arc<str>> {
        let mut names = self.groups_in_view(broker, DescribedGroupType::commits_offsets);

        let coordinated = self.remote.groups.get(&broker);
        let is_here = |name: &&Arc<str>| {
            coordinated
                .and_then(|groups| groups.get(&***name))
                .is_some_and(|group| group.kind.commits_offsets())
        };
        let offscreen: Vec<&Arc<str>> =
            self.scope.offscreen_groups.iter().filter(is_here).collect();

        let cursor = self.group_cursors.get(&broker).copied().unwrap_or(0);
        let from = cursor.checked_rem(offscreen.len()).unwrap_or(0);
        let capacity = DETAILS_MAX.saturating_sub(names.len()).min(offscreen.len());
        names.extend(
            offscreen.iter().cycle().skip(from).take(capacity).map(|name| Arc::clone(name)),
        );
        names
    }

    /// A group in view whose committed offsets were not requested yet.
    fn first_group_without_offsets(&self, broker: BrokerId) -> Option<Arc<str>> {
        let is_in_flight =
            |name: &Arc<str>| self.in_flight.values().any(|pending| pending.groups.contains(name));
        let is_pending = |name: &Arc<str>| {
            self.remote.group(name).is_some_and(|group| {
                group.offsets_ms.is_none()
                    && (group.offsets_requested_ms.is_none() || is_in_flight(name))
            })
        };
        self.groups_in_view(broker, DescribedGroupType::commits_offsets)
            .into_iter()
            .find(is_pending)
    }

    /// The groups of a coordinator whose committed offsets are wanted, in view or not.
    fn groups_with_offsets_in_scope(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = (&Arc<str>, &AttachedClusterGroup)> {
        let coordinated = self.remote.groups.get(&broker);
        let names = self.scope.groups.iter().flatten().chain(&self.scope.offscreen_groups);
        names
            .filter_map(move |name| coordinated?.get_key_value(name))
            .filter(|(_, group)| group.kind.commits_offsets())
    }

    /// The receiver of requests that any broker answers: the source of the metadata, or until there
    /// is one, any broker that answers.
    fn any_broker(&self) -> DestinationBroker {
        let broker = self.sources.source().or_else(|| self.healthy_brokers().first().copied());
        broker.map_or(DestinationBroker::Any, DestinationBroker::Broker)
    }

    /// Records that the cluster does not support a kind of request.
    fn mark_unsupported(&mut self, kind: PollKind, reason: String) {
        self.unsupported.insert(kind.name());
        self.remote.is_zookeeper |= matches!(kind, PollKind::Quorum(_));
        if let Some(part) = kind.data_kind() {
            self.remote.mark_data_unavailable(part, reason, "");
        }
    }

    /// Makes the requests for the metadata and the quorum due.
    fn poll_leaders_now(&mut self) {
        use PollKind::{BrokerMetadata, Metadata, MetadataInView, Quorum};
        let is_unknown = |broker: BrokerId| !self.sources.has_metadata_of(broker);
        self.last_sent_ms.retain(|kind, _| match kind {
            Metadata | MetadataInView | Quorum(_) => false,
            BrokerMetadata(broker) => !is_unknown(*broker),
            _ => true,
        });
    }

    /// Adds a poll to the output, and notes that it is in flight.
    fn send_poll(
        &mut self,
        now_ms: u64,
        kind: PollKind,
        poll: PollRequest,
        output: &mut ClientStateMachineOutput,
    ) {
        let PollRequest { to, request, groups } = poll;
        self.last_request_id += 1;
        self.request_count += 1;
        let is_first = self.last_sent_ms.insert(kind, now_ms).is_none();

        if let PollKind::BootstrapServer(index) = kind {
            let BrokerAddress { host, port } = self.bootstrap_servers[index].clone();
            output.addresses.push((bootstrap_server_id(index), host, port));
        }
        if let PollKind::CommittedOffsets(broker) = kind {
            self.note_offsets_requested(now_ms, broker, &groups);
        }

        let is_full = match &request {
            Request::Metadata(request) => request.topics.is_none(),
            Request::DescribeLogDirs(request) => request.topics.is_none(),
            _ => false,
        };
        let timeout_ms = if self.remote.is_zookeeper && kind.needs_zookeeper() {
            self.zookeeper_wait_since_ms.get_or_insert(now_ms);
            zookeeper::TIMEOUT_MS
        } else {
            self.request_timeout_ms(to)
        };

        output.requests.push(OutgoingClientRequest {
            id: self.last_request_id,
            to,
            request,
            timeout_ms,
            expects_response: true,
        });
        self.in_flight.insert(
            self.last_request_id,
            InFlightClusterPoll { at_ms: now_ms, kind, to, groups, is_full, is_first, timeout_ms },
        );
    }

    /// Notes that a broker is asked for the offsets of these groups, so that others come next.
    fn note_offsets_requested(&mut self, now_ms: u64, broker: BrokerId, groups: &[Arc<str>]) {
        if let [name] = groups
            && let Some(group) = self.remote.group_mut(broker, name)
        {
            group.offsets_requested_ms = Some(now_ms);
        }

        // If the request has groups that are not in view, only those take turns.
        let is_shown =
            |name: &&Arc<str>| self.scope.groups.iter().flatten().any(|shown| shown == *name);
        let shown = groups.iter().filter(is_shown).count();
        let offscreen = groups.len() - shown;
        *self.group_cursors.entry(broker).or_default() +=
            if offscreen > 0 { offscreen } else { shown };
    }
}

impl Client for ClusterPoller {
    /// Sends the polls that are due, the longest overdue first, until the budget is used up.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.now_ms = now_ms;
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };

        for (due_ms, kind) in self.polls_by_due_time(now_ms) {
            if due_ms > now_ms {
                output.wake_at(due_ms);
                break;
            }
            if self.unsupported.contains(kind.name()) {
                continue;
            }
            if let PollKind::Probe(broker) = kind
                && self.awaits_response_from(broker)
            {
                continue;
            }

            let Some(poll) = self.build_request(kind) else { continue };
            if !self.budget.try_acquire(now_ms) {
                output.wake_at(self.budget.next_available_ms().max(now_ms + 1));
                break;
            }
            self.send_poll(now_ms, kind, poll, &mut output);
        }
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.in_flight.remove(&call) else { return };
        if pending.kind.needs_zookeeper() {
            let has_timed_out = now_ms >= pending.at_ms + pending.timeout_ms;
            if !has_timed_out {
                self.zookeeper_wait_since_ms = None;
            }
        }

        match result {
            ClientRequestResult::Response(response) => {
                self.on_request_success(now_ms, &pending);
                self.on_response(now_ms, &pending, &response);
            }
            ClientRequestResult::Failed(error) => {
                self.on_request_failure(now_ms, &pending, error);
                if pending.kind == PollKind::Reassignments {
                    self.remote.drop_assumed_reassignments();
                }
            }
        }
        if !self.can_list_reassignments() {
            self.remote.drop_assumed_reassignments();
        }

        self.has_compared_once = self.has_compared_once || self.has_compared_brokers();
    }

    fn on_api_versions(&mut self, broker: BrokerId, versions: &BTreeMap<i16, (i16, i16)>) {
        self.remote.is_zookeeper |= may_use_zookeeper(versions);
        if self.remote.nodes.contains_key(&broker)
            && let Some((_, newest)) = versions.get(&ApiKey::Produce.key())
        {
            self.remote.limits_min_isr.insert(broker, *newest >= LIMITED_MIN_ISR_PRODUCE_VERSION);
        }
    }
}
