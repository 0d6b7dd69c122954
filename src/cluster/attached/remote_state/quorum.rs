//! The metadata quorum as its leader describes it.

use super::{PolledClusterState, cluster_describe_acl, to_broker_id};
use kafka_protocol::messages::DescribeQuorumResponse;
use kafka_protocol::messages::describe_quorum_response::ReplicaState;
use kafkarium_base::time::Instant;
use kafkarium_engine::observe::{QuorumNodeStatus, QuorumRole};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::AttachedClusterDataKind;
use std::collections::BTreeMap;

/// A member that has fetched nothing for this long does not take part, in milliseconds (Kafka's
/// `controller.quorum.fetch.timeout.ms` is 2 s).
pub(crate) const ABSENT_MS: u64 = 6_000;

/// For this long a broker of Kafka can forward requests to a controller that is frozen or cut off,
/// although that one has a successor, in milliseconds (`request.timeout.ms`).
const FORWARDING_TIMEOUT_MS: u64 = 30_000;

/// A time in which no broker that answers reaches a controller.
#[derive(Debug, Clone, Copy)]
pub(super) struct ControllerOutage {
    since_ms: u64,
    /// The last request has not timed out: its response has said that the quorum has no leader.
    is_denial: bool,
}

/// Whether a response says that the quorum has no leader.
pub(crate) fn denies_controller(response: &DescribeQuorumResponse) -> bool {
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    response.error_code == 0
        && partitions.any(|partition| partition.error_code == 0 && partition.leader_id.0 < 0)
}

/// A member's position in the metadata log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PolledQuorumMember {
    is_voter: bool,
    log_end: i64,
    /// When it fetched last.
    fetched_ms: Option<u64>,
    /// Whether it has stopped fetching.
    pub(crate) is_absent: bool,
}

/// The metadata quorum of an attached cluster, from its last DescribeQuorum response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PolledQuorum {
    /// The leader, which is the active controller; `None`: there is none.
    pub(crate) leader: Option<BrokerId>,
    pub(crate) epoch: i32,
    /// No later leader was elected before this time, in milliseconds. A deposed leader still
    /// answers, so it is the time when a majority last fetched from this one.
    pub(crate) confirmed_ms: Option<u64>,
    high_watermark: i64,
    /// Voters and observers.
    pub(crate) members: BTreeMap<BrokerId, PolledQuorumMember>,
}

impl PolledQuorum {
    pub(crate) fn voters(&self) -> impl Iterator<Item = &BrokerId> {
        self.members.iter().filter(|(_, member)| member.is_voter).map(|(id, _)| id)
    }
}

/// A quorum of which nothing is known.
fn unknown_quorum() -> QuorumNodeStatus {
    QuorumNodeStatus {
        role: QuorumRole::Observer,
        epoch: -1,
        leader: None,
        voted_for: None,
        log_start: 0,
        log_end: 0,
        persisted_end: 0,
        high_watermark: 0,
        epochs: Vec::new(),
        snapshot_end: None,
        voters: Vec::new(),
        votes_granted: Vec::new(),
        votes_refused: Vec::new(),
        failed_elections: 0,
        vote_decisions: Vec::new(),
        requests: Vec::new(),
        timer: None,
        recent_records: Vec::new(),
        followers: Vec::new(),
    }
}

impl PolledClusterState {
    /// Whether a response shows that its broker reaches the active controller, which also is the
    /// one that denies the request. A controller that is cut off answers with an old epoch until it
    /// resigns.
    pub(crate) fn is_from_active_controller(&self, response: &DescribeQuorumResponse) -> bool {
        let partition = response.topics.iter().flat_map(|topic| &topic.partitions).next();
        let error_code = match partition {
            Some(partition) if response.error_code == 0 => partition.error_code,
            _ => response.error_code,
        };
        let active = self.quorum.as_ref().filter(|quorum| quorum.leader.is_some());

        match ErrorCode::from_code(error_code) {
            ErrorCode::None => partition.is_some_and(|partition| {
                partition.leader_id.0 >= 0
                    && active.is_none_or(|active| partition.leader_epoch >= active.epoch)
            }),
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::NotController => false,
            ErrorCode::RequestTimedOut
            | ErrorCode::NetworkException
            | ErrorCode::UnknownServerError => false,
            _ => true,
        }
    }

    /// Stores the quorum, requested at `sent_ms` and received at `now_ms` (`wall_ms` on the wall
    /// clock).
    pub(crate) fn on_describe_quorum(
        &mut self,
        sent_ms: u64,
        now_ms: u64,
        wall_ms: i64,
        response: &DescribeQuorumResponse,
    ) {
        let hint = "Describe on the cluster shows it";
        self.controller_outage = None;
        if !self.check_success_with_acl(
            AttachedClusterDataKind::Quorum,
            response.error_code,
            cluster_describe_acl,
            hint,
        ) {
            return;
        }
        self.is_quorum_outdated = false;

        let Some(part) = response.topics.iter().flat_map(|topic| &topic.partitions).next() else {
            return;
        };
        let leader = match ErrorCode::from_code(part.error_code) {
            ErrorCode::None => to_broker_id(part.leader_id),
            error => {
                self.mark_data_unavailable(AttachedClusterDataKind::Quorum, error.name(), hint);
                return;
            }
        };
        self.mark_data_available(AttachedClusterDataKind::Quorum);

        let newest_ms =
            part.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or(-1);
        let member = |replica: &ReplicaState, is_voter: bool| {
            let fetched = Some(replica.last_fetch_timestamp).filter(|at_ms| *at_ms >= 0);
            // Clocks differ: the leader's newest timestamp is the reference.
            let silent_ms = fetched.map(|at_ms| newest_ms.max(at_ms).abs_diff(at_ms));
            let ago_ms = fetched.map(|at_ms| u64::try_from(wall_ms - at_ms).unwrap_or(0));
            let is_leader = to_broker_id(replica.replica_id) == leader;
            PolledQuorumMember {
                is_voter,
                log_end: replica.log_end_offset,
                fetched_ms: ago_ms.map(|ago_ms| now_ms.saturating_sub(ago_ms)),
                // A voter that was down before the election has never fetched from this leader.
                is_absent: !is_leader && silent_ms.map_or(newest_ms >= 0, |ms| ms > ABSENT_MS),
            }
        };
        let voters = part.current_voters.iter().map(|replica| (replica, true));
        let all = voters.chain(part.observers.iter().map(|replica| (replica, false)));
        let members = all.filter_map(|(replica, is_voter)| {
            Some((to_broker_id(replica.replica_id)?, member(replica, is_voter)))
        });

        // A majority of the voters has fetched at the median of their times, or later.
        let mut fetch_times =
            Vec::from_iter(part.current_voters.iter().map(|voter| voter.last_fetch_timestamp));
        fetch_times.sort_unstable_by_key(|at_ms| std::cmp::Reverse(*at_ms));
        let majority_ms = fetch_times.get(fetch_times.len() / 2).filter(|at_ms| **at_ms >= 0);

        self.quorum = Some(PolledQuorum {
            leader,
            confirmed_ms: majority_ms
                .map(|at_ms| sent_ms.saturating_sub(newest_ms.abs_diff(*at_ms))),
            epoch: part.leader_epoch,
            high_watermark: part.high_watermark,
            members: members.collect(),
        });
        self.mark_all_nodes_updated();
    }

    /// Notes that none of the brokers that answer reaches a controller.
    pub(crate) fn on_controller_unreachable(&mut self, sent_ms: u64, is_denial: bool) {
        let since_ms = self.controller_outage.map_or(sent_ms, |outage| outage.since_ms);
        self.controller_outage = Some(ControllerOutage { since_ms, is_denial });
        if let Some(quorum) = &mut self.quorum {
            quorum.leader = None;
            self.mark_all_nodes_updated();
        }
    }

    fn mark_all_nodes_updated(&mut self) {
        self.updated_brokers
            .extend(self.nodes.keys().chain(self.quorum.iter().flat_map(PolledQuorum::voters)));
    }

    /// Whether no broker reaches a controller. With ZooKeeper, the metadata says so.
    pub(crate) fn lacks_controller(&self) -> bool {
        self.controller_outage.is_some() || (self.is_zookeeper && self.controller.is_none())
    }

    /// Whether the last description of the quorum names a controller. Without this and without
    /// [`Self::lacks_controller`] it is unknown: the request is denied, or the cluster uses
    /// ZooKeeper, and its metadata still names a controller while ZooKeeper is down.
    pub(crate) fn has_confirmed_controller(&self) -> bool {
        self.quorum.as_ref().is_some_and(|quorum| quorum.leader.is_some())
            && !self.is_quorum_outdated
            && !self.unavailable.contains_key(&AttachedClusterDataKind::Quorum)
    }

    /// Whether there is evidence that the cluster has no controller, beyond requests that have
    /// timed out for a short while.
    pub(crate) fn has_lost_controller(
        &self,
        now_ms: u64,
        is_down: impl Fn(BrokerId) -> bool,
    ) -> bool {
        let Some(outage) = self.controller_outage else { return self.lacks_controller() };

        // Without a description of the quorum, only the brokers are known.
        let voters: Vec<BrokerId> = match &self.quorum {
            Some(quorum) => quorum.voters().copied().collect(),
            None => self.nodes.keys().chain(&self.hosts_without_address).copied().collect(),
        };
        let lacks_majority = voters.iter().filter(|id| !is_down(**id)).count() <= voters.len() / 2;

        outage.is_denial || lacks_majority || now_ms >= outage.since_ms + FORWARDING_TIMEOUT_MS
    }

    /// A broker's place in the quorum, in the form of its own snapshot.
    pub(crate) fn quorum_node_status(&self, broker: BrokerId) -> QuorumNodeStatus {
        let Some(quorum) = &self.quorum else {
            // With ZooKeeper the metadata names the controller, and there is no quorum of brokers.
            let is_controller = self.controller == Some(broker)
                && self.unavailable.contains_key(&AttachedClusterDataKind::Quorum);
            if is_controller && self.is_zookeeper {
                return QuorumNodeStatus {
                    role: QuorumRole::Leader,
                    epoch: 0,
                    leader: Some(broker),
                    ..unknown_quorum()
                };
            }
            return unknown_quorum();
        };

        let Some(member) = quorum.members.get(&broker) else { return unknown_quorum() };
        let role = if quorum.leader == Some(broker) && !self.is_quorum_outdated {
            QuorumRole::Leader
        } else if member.is_voter {
            QuorumRole::Follower
        } else {
            QuorumRole::Observer
        };

        let followers =
            quorum.members.iter().filter(|(id, _)| role == QuorumRole::Leader && **id != broker);
        let fetched = |(id, member): (&BrokerId, &PolledQuorumMember)| {
            Some((*id, member.log_end, Instant::from_millis(member.fetched_ms?)))
        };
        let log_end = member.log_end.max(0);
        QuorumNodeStatus {
            role,
            epoch: quorum.epoch.max(0),
            leader: quorum.leader,
            log_end,
            persisted_end: log_end,
            high_watermark: quorum.high_watermark.min(log_end),
            voters: quorum.voters().copied().collect(),
            followers: followers.filter_map(fetched).collect(),
            ..unknown_quorum()
        }
    }
}
