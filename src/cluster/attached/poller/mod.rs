//! Decides which requests to send to which broker, and when: a state machine like every client, that runs while the cluster is shown.
//!
//! Invariants: only data in view is requested, expensive data rarely, and no request is repeated before its response. The budget always holds. A
//! broker that does not answer gets one small request from time to time, until it answers.
//!
//! Not here: connections and API versions (`net`), and the meaning of responses (`remote_state`, `feed`).

mod build;
mod poll_kind;
mod responses;

use super::budget::AttachedClusterRateLimiter;
use super::remote_state::{DescribedGroupType, PolledClusterState};
use super::requests::PartitionsByTopic;
use kafka_protocol::messages::DescribeQuorumResponse;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult, ClientStateMachineOutput,
    DestinationBroker, OutgoingClientRequest,
};
use kafkarium_command::ClusterPredicate;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_net::address::BrokerAddress;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::AttachedClusterDataKind;
use poll_kind::AttachedClusterPollKind;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// This many brokers answer within the first second, even with the smallest budget.
pub(super) const INITIAL_POLL_BROKERS_MAX: usize = 30;
/// The bounds of the timeout after which a broker counts as unresponsive, in milliseconds.
const TIMEOUT_MS: (u64, u64) = (1_500, 15_000);
/// The timeout is this multiple of the slowest recent response time.
const TIMEOUT_FACTOR: u64 = 4;
/// Pause before a broker is asked again that has just failed, and one that is silent, in milliseconds.
const SUSPECT_PROBE_MS: u64 = 100;
/// A broker that gets no other request for this long gets the small one, in milliseconds.
const IDLE_PROBE_MS: u64 = 4_000;
const SILENT_PROBE_MS: u64 = 2_000;
/// How often changing data is requested, in milliseconds: more often while something happens.
const FAST_POLL_MS: u64 = 1_000;
const SLOW_POLL_MS: u64 = 2_000;
/// How often moves and sizes are requested while partitions move, in milliseconds.
const REASSIGNMENT_POLL_MS: u64 = 3_000;
/// Pause between requests for the offsets of two groups, if the cluster returns one group at a time, in milliseconds.
const NEXT_GROUP_MS: u64 = 100;
/// How long an event counts as recent, in milliseconds.
const FAST_POLL_WINDOW_MS: u64 = 30_000;
/// With up to this many partitions, all metadata is requested each time; with more, less often.
const FULL_POLL_PARTITIONS_MAX: u64 = 2_000;
/// The same for partitions of which only the end is needed. The trend of a lag needs one every few seconds.
const FULL_POLL_ENDS_MAX: u64 = 5_000;
/// Requests to every broker take at most a quarter of the budget, and those for the view a half. The rest is for what comes into view.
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
    /// Predicates that callers wait for: their data is requested again, and as often as changing data.
    pub(super) predicates: Vec<AwaitedPredicate>,
}

/// Why a broker does not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BrokerPollFailure {
    pub(super) error: ClientRequestError,
    pub(super) since_ms: u64,
    /// When it answered last.
    pub(super) last_response_ms: Option<u64>,
}

/// A poll request that waits for its response.
struct InFlightClusterPoll {
    at_ms: u64,
    kind: AttachedClusterPollKind,
    to: DestinationBroker,
    groups: Vec<Arc<str>>,
    is_full: bool,
    /// The first request of its kind since the data came into view.
    is_first: bool,
}

/// Polls an attached cluster for the data in view, within a request budget.
pub(super) struct ClusterPoller {
    pub(super) remote: PolledClusterState,
    scope: AttachedClusterPollScope,
    budget: AttachedClusterRateLimiter,
    /// When each was asked last.
    last_sent_ms: BTreeMap<AttachedClusterPollKind, u64>,
    in_flight: BTreeMap<u64, InFlightClusterPoll>,
    last_request_id: u64,
    /// Requests that this cluster does not support.
    unsupported: BTreeSet<&'static str>,
    /// How many groups of each broker were described so far.
    group_cursors: BTreeMap<BrokerId, usize>,
    /// Clusters before 3.0 are asked for the offsets of one group at a time.
    one_group_at_a_time: bool,
    /// The last broker that has reached the controller. The metadata of a broker that does not reach it is old.
    metadata_broker: Option<BrokerId>,
    /// The response that ends an outage of the quorum. It counts with the next metadata, because the known metadata may be old.
    deferred_quorum: Option<DescribeQuorumResponse>,
    /// Brokers that failed once since they answered last.
    suspect: BTreeSet<BrokerId>,
    /// Brokers that do not answer.
    pub(super) unresponsive: BTreeMap<BrokerId, BrokerPollFailure>,
    /// Brokers that answer, and when they did last.
    pub(super) responding: BTreeMap<BrokerId, u64>,
    /// Why no broker answers at the configured addresses.
    pub(super) bootstrap_error: Option<ClientRequestError>,
    /// How many requests were sent.
    pub(super) request_count: u64,
    /// The slowest recent response time, in milliseconds.
    slowest_ms: u64,
    fast_poll_until_ms: u64,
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
            metadata_broker: None,
            deferred_quorum: None,
            suspect: BTreeSet::new(),
            unresponsive: BTreeMap::new(),
            responding: BTreeMap::new(),
            bootstrap_error: None,
            request_count: 0,
            slowest_ms: TIMEOUT_MS.1 / TIMEOUT_FACTOR,
            fast_poll_until_ms: FAST_POLL_WINDOW_MS,
            addresses: Vec::new(),
        }
    }

    /// Sets the data in view. What was not in view before is requested at once.
    pub(super) fn set_scope(&mut self, scope: AttachedClusterPollScope) {
        use AttachedClusterPollKind as Kind;
        if self.scope == scope {
            return;
        }
        let before = &self.scope;
        let now = &scope;
        let mut fresh: Vec<fn(&AttachedClusterPollKind) -> bool> = Vec::new();
        let has_new =
            |now: &[Arc<str>], before: &[Arc<str>]| now.iter().any(|name| before.binary_search(name).is_err());
        if has_new(now.groups.as_deref().unwrap_or(&[]), before.groups.as_deref().unwrap_or(&[])) {
            fresh.push(|kind| {
                matches!(
                    kind,
                    Kind::ClassicGroups(_)
                        | Kind::ConsumerGroups(_)
                        | Kind::ShareGroups(_)
                        | Kind::StreamsGroups(_)
                        | Kind::ShareStartOffsets(_)
                        | Kind::CommittedOffsets(_)
                )
            });
        }
        if now.groups.is_some() && before.groups.is_none() {
            fresh.push(|kind| matches!(kind, Kind::Groups(_)));
        }
        if before.transactions && !now.transactions {
            // Without further responses, a transaction would seem to stay open.
            self.remote.transactions.clear();
        }
        if now.transactions && !before.transactions {
            fresh.push(|kind| matches!(kind, Kind::Transactions(_) | Kind::TransactionDetails(_)));
        }
        let is_new_topic =
            |id: &PartitionId| before.partitions.binary_search_by_key(&id.topic, |known| known.topic).is_err();
        if now.topics != before.topics || now.partitions.iter().any(is_new_topic) {
            fresh.push(|kind| matches!(kind, Kind::TopicConfigs));
        }
        if now.detail != before.detail {
            fresh.push(|kind| matches!(kind, Kind::Producers));
        }
        if now.quorum && !before.quorum {
            fresh.push(|kind| matches!(kind, Kind::Quorum));
        }
        if now.partitions.iter().any(|id| before.partitions.binary_search(id).is_err()) {
            fresh.push(|kind| matches!(kind, Kind::HighWatermarks(_) | Kind::EndOffsets(_) | Kind::StartOffsets(_)));
        }
        // Leaders of partitions that a group reads, and whose end was not requested.
        let new = now.ends.iter().filter(|id| before.ends.binary_search(id).is_err());
        let leaders: BTreeSet<BrokerId> = new.filter_map(|id| self.remote.image.partition(*id)?.leader).collect();
        let known = before.predicates.iter().map(|watched| watched.id).max();
        let predicates: Vec<&AwaitedPredicate> =
            now.predicates.iter().filter(|watched| Some(watched.id) > known).collect();
        let is_fresh = |kind: &AttachedClusterPollKind| {
            fresh.iter().any(|is_fresh| is_fresh(kind))
                || matches!(kind, Kind::HighWatermarks(broker) if leaders.contains(broker))
                || predicates.iter().any(|watched| self.affects_predicate(*kind, &watched.predicate))
        };
        let fresh: Vec<AttachedClusterPollKind> =
            self.last_sent_ms.keys().filter(|kind| is_fresh(kind)).copied().collect();
        fresh.iter().for_each(|kind| _ = self.last_sent_ms.remove(kind));
        // Requests in flight were sent before the data came into view.
        self.in_flight.values_mut().for_each(|pending| pending.is_first |= fresh.contains(&pending.kind));
        self.scope = scope;
    }

    /// Whether the response to a poll affects a predicate. Only the brokers that the predicate concerns are polled.
    fn affects_predicate(&self, kind: AttachedClusterPollKind, predicate: &ClusterPredicate) -> bool {
        let hosts = |broker: BrokerId| {
            let named = predicate
                .partition()
                .and_then(|named| self.remote.image.topic_by_name(&named.topic)?.partitions.get(&named.partition));
            named.is_none_or(|state| state.replicas.contains(&broker))
        };
        let coordinates = |broker: BrokerId| {
            let coordinator = predicate.group().and_then(|name| self.remote.group_coordinator(name));
            coordinator.is_none_or(|coordinator| coordinator == broker)
        };
        kind.affects_predicate(predicate)
            && match kind {
                // With very many partitions, those in view are enough.
                AttachedClusterPollKind::Metadata => {
                    predicate.partition().is_none() || self.partition_count() <= FULL_POLL_PARTITIONS_MAX
                }
                // With very many brokers, the metadata shows which are alive.
                AttachedClusterPollKind::Probe(_) => self.remote.nodes.len() <= INITIAL_POLL_BROKERS_MAX,
                AttachedClusterPollKind::HighWatermarks(broker)
                | AttachedClusterPollKind::EndOffsets(broker)
                | AttachedClusterPollKind::StartOffsets(broker) => hosts(broker),
                AttachedClusterPollKind::Groups(broker)
                | AttachedClusterPollKind::ClassicGroups(broker)
                | AttachedClusterPollKind::ConsumerGroups(broker)
                | AttachedClusterPollKind::ShareGroups(broker)
                | AttachedClusterPollKind::StreamsGroups(broker)
                | AttachedClusterPollKind::ShareStartOffsets(broker)
                | AttachedClusterPollKind::CommittedOffsets(broker) => coordinates(broker),
                _ => true,
            }
    }

    /// Whether a caller waits for a predicate that depends on this poll.
    fn is_awaited_by_predicate(&self, kind: AttachedClusterPollKind) -> bool {
        self.scope.predicates.iter().any(|watched| self.affects_predicate(kind, &watched.predicate))
    }

    /// Whether a command may wait for the response to this poll.
    fn is_awaited_by_command(&self, kind: AttachedClusterPollKind) -> bool {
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

    /// Whether every request for `scope` was answered once, except by silent brokers and for rarely requested data, such as sizes.
    pub(super) fn has_polled_scope(&self, scope: &AttachedClusterPollScope) -> bool {
        let is_pending = |kind: AttachedClusterPollKind| {
            !self.last_sent_ms.contains_key(&kind)
                && !self.unsupported.contains(kind.name())
                && self.is_awaited_by_command(kind)
                && self.build_request(kind).is_some()
        };
        let is_known =
            |broker: &BrokerId| !self.one_group_at_a_time || self.first_group_without_offsets(*broker).is_none();
        self.scope == *scope
            && self.responding.keys().all(is_known)
            && !self.in_flight.values().any(|pending| pending.is_first && self.is_awaited_by_command(pending.kind))
            && !self.polls_by_due_time(0).into_iter().any(|(_, kind)| is_pending(kind))
    }

    /// Whether every broker that responds was asked for its log directories, and that request has ended.
    pub(super) fn has_polled_log_dirs(&self) -> bool {
        self.responding.keys().map(|broker| AttachedClusterPollKind::LogDirs(*broker)).all(|kind| {
            (self.last_sent_ms.contains_key(&kind) || self.unsupported.contains(kind.name()))
                && !self.in_flight.values().any(|pending| pending.kind == kind)
        })
    }

    /// Whether no broker answers at the configured addresses, and no request is in flight.
    pub(super) fn is_unreachable(&self) -> bool {
        self.bootstrap_error.is_some() && self.in_flight.is_empty()
    }

    /// Whether every broker that may coordinate groups has listed them since they are in view.
    pub(super) fn has_listed_all_groups(&self) -> bool {
        let is_known = |broker: &BrokerId| {
            let kind = AttachedClusterPollKind::Groups(*broker);
            let is_in_flight = || self.in_flight.values().any(|pending| pending.kind == kind);
            !self.may_lead_topic(*broker, GROUPS_TOPIC) || self.last_sent_ms.contains_key(&kind) && !is_in_flight()
        };
        let is_refused = self.remote.unavailable.contains_key(&AttachedClusterDataKind::Groups);
        self.scope.groups.is_some() && !is_refused && self.remote.nodes.keys().all(is_known)
    }

    /// Whether the cluster returns the offsets of groups of a kind.
    pub(super) fn can_fetch_offsets(&self, kind: DescribedGroupType) -> bool {
        kind.commits_offsets()
            || !self.unsupported.contains(AttachedClusterPollKind::ShareStartOffsets(BrokerId(0)).name())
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

    /// How often the data in view is requested, in milliseconds: more often while something happens, less often if it takes many requests.
    fn view_period_ms(&self, now_ms: u64) -> u64 {
        let mut leaders = BTreeSet::new();
        let mut hosts = BTreeSet::new();
        for state in self.scope.partitions.iter().filter_map(|id| self.remote.image.partition(*id)) {
            leaders.extend(state.leader);
            hosts.extend(state.replicas.iter().copied());
        }
        leaders.extend(self.scope.ends.iter().filter_map(|id| self.remote.image.partition(*id)?.leader));
        let view_ms = if now_ms < self.fast_poll_until_ms { FAST_POLL_MS } else { SLOW_POLL_MS };
        view_ms.max(self.budget.cost_ms(leaders.len() + hosts.len()) * VIEW_BUDGET_DIVISOR)
    }

    /// How often a broker is asked for high watermarks, in milliseconds.
    pub(super) fn offsets_period_ms(&self, broker: BrokerId, now_ms: u64) -> u64 {
        self.base_period_ms(AttachedClusterPollKind::HighWatermarks(broker), self.view_period_ms(now_ms))
    }

    /// How often a kind of request is sent, in milliseconds, if data in view is requested every `view_ms`.
    fn period_ms(&self, kind: AttachedClusterPollKind, view_ms: u64) -> u64 {
        let period_ms = self.base_period_ms(kind, view_ms);
        let is_infrequent = period_ms > view_ms && kind != AttachedClusterPollKind::Metadata;
        if is_infrequent && self.is_awaited_by_predicate(kind) {
            self.per_broker_period_ms(view_ms).min(period_ms)
        } else {
            period_ms
        }
    }

    /// The same while no caller waits for the response.
    fn base_period_ms(&self, kind: AttachedClusterPollKind, view_ms: u64) -> u64 {
        match kind {
            // Metadata of very many partitions costs the cluster something.
            AttachedClusterPollKind::Metadata => view_ms * (self.partition_count() / FULL_POLL_PARTITIONS_MAX + 1),
            AttachedClusterPollKind::Probe(broker) if self.suspect.contains(&broker) => SUSPECT_PROBE_MS,
            AttachedClusterPollKind::Probe(_) => SILENT_PROBE_MS,
            AttachedClusterPollKind::MetadataInView => view_ms,
            // Offsets of very many partitions cost it something too.
            AttachedClusterPollKind::HighWatermarks(_) => {
                let shown = self.scope.partitions.len() as u64 / FULL_POLL_PARTITIONS_MAX;
                view_ms * (shown.max(self.scope.ends.len() as u64 / FULL_POLL_ENDS_MAX) + 1)
            }
            AttachedClusterPollKind::EndOffsets(_) => {
                view_ms * (self.scope.partitions.len() as u64 / FULL_POLL_PARTITIONS_MAX + 1)
            }
            AttachedClusterPollKind::CommittedOffsets(broker)
                if self.one_group_at_a_time && self.first_group_without_offsets(broker).is_some() =>
            {
                NEXT_GROUP_MS
            }
            AttachedClusterPollKind::Quorum if self.scope.quorum || self.remote.describe_quorum_failure_count() > 0 => {
                view_ms
            }
            AttachedClusterPollKind::ClassicGroups(_)
            | AttachedClusterPollKind::ConsumerGroups(_)
            | AttachedClusterPollKind::ShareGroups(_)
            | AttachedClusterPollKind::StreamsGroups(_)
            | AttachedClusterPollKind::ShareStartOffsets(_)
            | AttachedClusterPollKind::CommittedOffsets(_) => 2_000,
            AttachedClusterPollKind::TransactionDetails(_) | AttachedClusterPollKind::Producers => 2_000,
            // The user follows the progress of a move.
            AttachedClusterPollKind::Reassignments if self.is_reassigning() => REASSIGNMENT_POLL_MS,
            AttachedClusterPollKind::LogDirs(_) if self.is_reassigning() => {
                self.per_broker_period_ms(REASSIGNMENT_POLL_MS)
            }
            AttachedClusterPollKind::Groups(_) | AttachedClusterPollKind::Transactions(_) => {
                self.per_broker_period_ms(5_000)
            }
            AttachedClusterPollKind::Quorum
            | AttachedClusterPollKind::EligibleLeaders
            | AttachedClusterPollKind::Reassignments => 5_000,
            AttachedClusterPollKind::LogDirs(_) => self.per_broker_period_ms(15_000),
            AttachedClusterPollKind::StartOffsets(_) | AttachedClusterPollKind::TopicConfigs => 30_000,
            AttachedClusterPollKind::BrokerConfigs => 60_000,
            AttachedClusterPollKind::Quotas if self.remote.is_without_quotas => 5_000,
            AttachedClusterPollKind::Quotas => 60_000,
        }
    }

    /// Every kind of request with its due time, the longest overdue first.
    fn polls_by_due_time(&self, now_ms: u64) -> Vec<(u64, AttachedClusterPollKind)> {
        let mut kinds = vec![
            AttachedClusterPollKind::Metadata,
            AttachedClusterPollKind::MetadataInView,
            AttachedClusterPollKind::Quorum,
            AttachedClusterPollKind::TopicConfigs,
            AttachedClusterPollKind::BrokerConfigs,
            AttachedClusterPollKind::Producers,
            AttachedClusterPollKind::Quotas,
            AttachedClusterPollKind::EligibleLeaders,
            AttachedClusterPollKind::Reassignments,
        ];
        let view_ms = self.view_period_ms(now_ms);
        let quiet_ms = self.per_broker_period_ms(IDLE_PROBE_MS);
        for broker in self.remote.nodes.keys().copied() {
            if self.unresponsive.contains_key(&broker) || self.suspect.contains(&broker) {
                kinds.push(AttachedClusterPollKind::Probe(broker));
                continue;
            }
            // A broker that gets no other request is probed.
            let is_quiet =
                self.responding.get(&broker).is_none_or(|last_response_ms| last_response_ms + quiet_ms < now_ms);
            if is_quiet || self.is_awaited_by_predicate(AttachedClusterPollKind::Probe(broker)) {
                kinds.push(AttachedClusterPollKind::Probe(broker));
            }
            kinds.extend([
                AttachedClusterPollKind::HighWatermarks(broker),
                AttachedClusterPollKind::EndOffsets(broker),
                AttachedClusterPollKind::StartOffsets(broker),
                AttachedClusterPollKind::LogDirs(broker),
                AttachedClusterPollKind::Groups(broker),
                AttachedClusterPollKind::ClassicGroups(broker),
                AttachedClusterPollKind::ConsumerGroups(broker),
                AttachedClusterPollKind::ShareGroups(broker),
                AttachedClusterPollKind::StreamsGroups(broker),
                AttachedClusterPollKind::ShareStartOffsets(broker),
                AttachedClusterPollKind::CommittedOffsets(broker),
                AttachedClusterPollKind::Transactions(broker),
                AttachedClusterPollKind::TransactionDetails(broker),
            ]);
        }
        let is_free = |kind: &AttachedClusterPollKind| !self.in_flight.values().any(|pending| pending.kind == *kind);
        let due = |kind: AttachedClusterPollKind| {
            (self.last_sent_ms.get(&kind).map_or(0, |at_ms| at_ms + self.period_ms(kind, view_ms)), kind)
        };
        let mut due_polls: Vec<(u64, AttachedClusterPollKind)> = kinds.into_iter().filter(is_free).map(due).collect();
        due_polls.sort();
        due_polls
    }

    /// The partitions in view of which a broker has a replica, by topic.
    fn hosted_partitions_in_view(&self, broker: BrokerId) -> PartitionsByTopic<'_> {
        self.partitions_by_topic(self.scope.partitions.iter(), |state| state.replicas.contains(&broker))
    }

    /// The partitions of which a broker is the leader, and whose end is needed.
    fn led_partitions_in_scope(&self, broker: BrokerId) -> PartitionsByTopic<'_> {
        let shown = &self.scope.partitions;
        let read = &self.scope.ends;
        let only_read = read.iter().filter(|id| shown.binary_search(id).is_err());
        self.partitions_by_topic(shown.iter().chain(only_read), |state| state.leader == Some(broker))
    }

    fn partitions_by_topic<'a>(
        &self,
        ids: impl Iterator<Item = &'a PartitionId>,
        is_included: impl Fn(&PartitionState) -> bool,
    ) -> PartitionsByTopic<'_> {
        let mut found = PartitionsByTopic::new();
        for id in ids {
            let Some(topic) = self.remote.image.topics.get(&id.topic) else { continue };
            if topic.partitions.get(&id.partition).is_some_and(&is_included) {
                found.entry(&topic.name).or_default().push(id.partition);
            }
        }
        found
    }

    /// Whether a broker leads a partition of a topic, or the topic is unknown.
    fn may_lead_topic(&self, broker: BrokerId, topic: &str) -> bool {
        let topic = self.remote.image.topic_by_name(topic);
        topic.is_none_or(|topic| topic.partitions.values().any(|state| state.leader == Some(broker)))
    }

    /// Whether a request to a broker without failures is in flight: any response shows that it is alive.
    fn awaits_response_from(&self, broker: BrokerId) -> bool {
        let has_request = self.in_flight.values().any(|pending| pending.to == DestinationBroker::Broker(broker));
        has_request && !self.suspect.contains(&broker) && !self.unresponsive.contains_key(&broker)
    }

    /// The groups in view of a kind that a broker coordinates.
    fn groups_in_view(&self, broker: BrokerId, matches_kind: impl Fn(DescribedGroupType) -> bool) -> Vec<Arc<str>> {
        let coordinated = self.remote.groups.get(&broker);
        let names = self.scope.groups.iter().flatten().filter(|name| {
            coordinated.and_then(|groups| groups.get(&**name)).is_some_and(|group| matches_kind(group.kind))
        });
        let mut names: Vec<Arc<str>> = names.cloned().collect();
        if names.len() > DETAILS_MAX {
            // Of more the next ones in turn.
            let from = self.group_cursors.get(&broker).copied().unwrap_or(0) % names.len();
            names.rotate_left(from);
            names.truncate(DETAILS_MAX);
        }
        names
    }

    /// The groups whose offsets a broker is asked for next: those in view, then as many others as fit, in turn.
    fn next_offset_fetch_groups(&self, broker: BrokerId) -> Vec<Arc<str>> {
        let mut names = self.groups_in_view(broker, DescribedGroupType::commits_offsets);
        let coordinated = self.remote.groups.get(&broker);
        let is_here = |name: &&Arc<str>| {
            coordinated.and_then(|groups| groups.get(&***name)).is_some_and(|group| group.kind.commits_offsets())
        };
        let offscreen: Vec<&Arc<str>> = self.scope.offscreen_groups.iter().filter(is_here).collect();
        let from = self.group_cursors.get(&broker).copied().unwrap_or(0).checked_rem(offscreen.len()).unwrap_or(0);
        let capacity = DETAILS_MAX.saturating_sub(names.len()).min(offscreen.len());
        names.extend(offscreen.iter().cycle().skip(from).take(capacity).map(|name| Arc::clone(name)));
        names
    }

    /// A group in view whose committed offsets are not known yet.
    fn first_group_without_offsets(&self, broker: BrokerId) -> Option<Arc<str>> {
        let is_pending = |name: &Arc<str>| self.remote.group(name).is_some_and(|group| group.offsets_ms.is_none());
        self.groups_in_view(broker, DescribedGroupType::commits_offsets).into_iter().find(is_pending)
    }

    /// The receiver of requests that any broker answers: the same one while it reaches the controller, to keep one connection.
    fn any_broker(&self) -> DestinationBroker {
        self.failover_target(0)
    }

    /// Another broker after each failure: a broker may forward a request to a controller that is gone, and wait.
    fn failover_target(&self, failures: usize) -> DestinationBroker {
        let healthy = || self.responding.keys().filter(|broker| !self.suspect.contains(broker));
        let first = healthy().position(|broker| Some(*broker) == self.metadata_broker).unwrap_or(0);
        let index = (first + failures).checked_rem(healthy().count()).unwrap_or(0);
        healthy().nth(index).map_or(DestinationBroker::Any, |broker| DestinationBroker::Broker(*broker))
    }

    /// Records that the cluster does not support a kind of request.
    fn mark_unsupported(&mut self, kind: AttachedClusterPollKind, reason: String) {
        self.unsupported.insert(kind.name());
        self.remote.is_zookeeper |= kind == AttachedClusterPollKind::Quorum;
        if let Some(part) = kind.data_kind() {
            self.remote.mark_data_unavailable(part, reason, "");
        }
    }

    /// Makes the requests for the metadata and the quorum due.
    fn poll_leaders_now(&mut self) {
        use AttachedClusterPollKind::{Metadata, MetadataInView, Quorum};
        self.last_sent_ms.retain(|kind, _| !matches!(kind, Metadata | MetadataInView | Quorum));
    }

    fn request_timeout_ms(&self) -> u64 {
        (self.slowest_ms * TIMEOUT_FACTOR).clamp(TIMEOUT_MS.0, TIMEOUT_MS.1)
    }

    fn on_request_failure(&mut self, now_ms: u64, pending: &InFlightClusterPoll, error: ClientRequestError) {
        if error.kind == ClientRequestErrorKind::UnsupportedApi {
            // The broker has responded nevertheless.
            return self.mark_unsupported(pending.kind, error.message);
        }
        if let AttachedClusterPollKind::CommittedOffsets(_) = pending.kind
            && !self.one_group_at_a_time
            && error.kind == ClientRequestErrorKind::UnsupportedField
        {
            self.one_group_at_a_time = true;
            return;
        }
        if now_ms >= pending.at_ms + self.request_timeout_ms() {
            // Either the broker is gone, or the connection has become slower.
            self.slowest_ms = self.slowest_ms.saturating_mul(2).min(TIMEOUT_MS.1);
        }
        // The timeout of an earlier request on the connection ends this one too.
        if pending.kind == AttachedClusterPollKind::Quorum && now_ms >= pending.at_ms + TIMEOUT_MS.0 / 2 {
            self.remote.on_describe_quorum_failure();
        }
        let error = ClientRequestError::new(error.kind, short_failure_reason(&error.message));
        match pending.to {
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => {
                if let Some(silence) = self.unresponsive.get_mut(&broker) {
                    silence.error = error;
                    return;
                }
                self.poll_faster_temporarily(now_ms);
                if self.suspect.insert(broker) {
                    return;
                }
                if matches!(pending.kind, AttachedClusterPollKind::Probe(_)) {
                    self.suspect.remove(&broker);
                    let last_response_ms = self.responding.remove(&broker);
                    self.unresponsive.insert(broker, BrokerPollFailure { error, since_ms: now_ms, last_response_ms });
                    self.remote.is_quorum_outdated |= last_response_ms.is_some() && self.responding.is_empty();
                    self.remote.forget_stalls(broker);
                    self.poll_leaders_now();
                }
            }
            DestinationBroker::Any => self.bootstrap_error = Some(error),
        }
    }
}

/// A failure without the address before it and the system's number for it: `connection refused`.
fn short_failure_reason(reason: &str) -> String {
    let is_address = |text: &str| text.contains(':') && text.parse::<BrokerAddress>().is_ok();
    let after_address = reason.split_once(": ").filter(|(address, _)| is_address(address)).map(|(_, message)| message);
    let message = after_address.unwrap_or(reason);
    let message = message.split(" (os error").next().unwrap_or(message);
    let mut letters = message.chars();
    match (letters.next(), letters.clone().next()) {
        // No abbreviation.
        (Some(first), Some(second)) if second.is_lowercase() => first.to_lowercase().chain(letters).collect(),
        _ => message.to_owned(),
    }
}

impl Client for ClusterPoller {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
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
            if matches!(kind, AttachedClusterPollKind::Probe(broker) if self.awaits_response_from(broker)) {
                continue;
            }
            let Some((to, request, groups)) = self.build_request(kind) else { continue };
            if !self.budget.try_acquire(now_ms) {
                output.wake_at(self.budget.next_available_ms().max(now_ms + 1));
                break;
            }
            self.last_request_id += 1;
            self.request_count += 1;
            let is_first = self.last_sent_ms.insert(kind, now_ms).is_none();
            if let AttachedClusterPollKind::CommittedOffsets(broker) = kind {
                let is_shown = |name: &&Arc<str>| self.scope.groups.iter().flatten().any(|shown| shown == *name);
                let shown = groups.iter().filter(is_shown).count();
                // The turn is of those beyond the view, where there are any.
                *self.group_cursors.entry(broker).or_default() +=
                    if shown < groups.len() { groups.len() - shown } else { shown };
            }
            let is_full = match &request {
                Request::Metadata(request) => request.topics.is_none(),
                Request::DescribeLogDirs(request) => request.topics.is_none(),
                _ => false,
            };
            let timeout_ms = self.request_timeout_ms();
            output.requests.push(OutgoingClientRequest {
                id: self.last_request_id,
                to,
                request,
                timeout_ms,
                expects_response: true,
            });
            self.in_flight.insert(
                self.last_request_id,
                InFlightClusterPoll { at_ms: now_ms, kind, to, groups, is_full, is_first },
            );
        }
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.in_flight.remove(&call) else { return };
        match result {
            ClientRequestResult::Response(response) => {
                // A slow response counts less with time.
                self.slowest_ms = now_ms.saturating_sub(pending.at_ms).max(self.slowest_ms * 15 / 16);
                if let DestinationBroker::Broker(broker) = pending.to {
                    self.suspect.remove(&broker);
                    let is_new = self.responding.insert(broker, now_ms).is_none();
                    let was_silent = self.unresponsive.remove(&broker).is_some();
                    if is_new || was_silent {
                        // Any response shows that the broker is alive, even a refusal.
                        self.remote.updated_brokers.insert(broker);
                    }
                    if was_silent {
                        self.poll_faster_temporarily(now_ms);
                        self.remote.returning_brokers.insert(broker);
                        // Metadata in flight is too old, and a request to the bootstrap servers may wait for its timeout.
                        self.in_flight.retain(|_, poll| {
                            poll.kind != AttachedClusterPollKind::Metadata && poll.to != DestinationBroker::Any
                        });
                        self.poll_leaders_now();
                    }
                }
                self.on_response(now_ms, &pending, &response);
            }
            ClientRequestResult::Failed(error) => self.on_request_failure(now_ms, &pending, error),
        }
    }
}
