//! The state of the metadata quorum, from the reports of its members and the measured links.
//!
//! Invariants: the cost depends only on the number of brokers. A broker that is down keeps its last
//! report. Whether two brokers can reach each other follows from their messages, never from the
//! injected faults.
//!
//! Not here: the explanation (`explain/quorum`).

use super::super::Observer;
use super::broker::ObservedBroker;
use super::quorum::ObservedMetadataRecord;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use kafkarium_base::format::format_thousands;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{QuorumNodeStatus, QuorumRole};
use kafkarium_engine::quorum::{PendingQuorumRequestKind, VoteDecision, VoteRejection};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, CandidateVotes, InFlightQuorumRequestView, MetadataRecordRow, NextBrokerTimer,
    QuorumMemberView, QuorumOutage, QuorumReachability, QuorumRoleView, QuorumState, QuorumView,
    VoteHistoryEntry, VoterAnswer, VoterShortage,
};
use std::collections::BTreeMap;

/// The maximum number of votes in a view.
const VOTES_MAX: usize = 32;

fn to_quorum_state(role: QuorumRole) -> QuorumState {
    match role {
        QuorumRole::Unattached => QuorumState::Unattached,
        QuorumRole::Prospective => QuorumState::Prospective,
        QuorumRole::Candidate => QuorumState::Candidate,
        QuorumRole::Follower => QuorumState::Follower,
        QuorumRole::Observer => QuorumState::Observer,
        QuorumRole::Leader => QuorumState::Leader,
        QuorumRole::Resigned => QuorumState::Resigned,
    }
}

/// The epoch of an election: a pre-vote is about the next one.
fn election_epoch(epoch: i32, is_pre_vote: bool) -> i32 {
    epoch + i32::from(is_pre_vote)
}

fn describe_vote_rejection(
    rejection: VoteRejection,
    candidate: BrokerId,
    voter: BrokerId,
) -> String {
    match rejection {
        VoteRejection::OtherDirectory => "its disk is another one now".to_owned(),
        VoteRejection::NotAVoter => format!("{candidate} is not a voter"),
        VoteRejection::Recovering => "its disk has lost something".to_owned(),
        VoteRejection::StaleEpoch { epoch } => format!("it is in epoch {epoch} already"),
        VoteRejection::LogBehind { theirs, ours } if theirs.0 == ours.0 => {
            format!(
                "its log is longer: {} against {}",
                format_thousands(ours.1),
                format_thousands(theirs.1)
            )
        }
        VoteRejection::LogBehind { theirs, ours } => {
            format!("its log is newer: epoch {} against {}", ours.0, theirs.0)
        }
        VoteRejection::VotedFor(other) if other == voter => "it chose itself".to_owned(),
        VoteRejection::VotedFor(other) => format!("it chose {other}"),
        VoteRejection::HasLeader(leader) if leader == voter => "it leads itself".to_owned(),
        VoteRejection::HasLeader(leader) => format!("it hears leader {leader}"),
    }
}

/// The offset where a log diverges from the leader's.
fn divergence_offset(log: &QuorumMemberView, leader: &QuorumMemberView) -> Option<i64> {
    let from = log.log_start.max(leader.log_start);
    let until = log.log_end.min(leader.log_end);
    let firsts = log.epochs.iter().chain(&leader.epochs).map(|(_, first)| *first);
    let mut bounds: Vec<i64> =
        firsts.chain([from]).filter(|at| (from..until).contains(at)).collect();
    bounds.sort();

    let differs = |at: &i64| match (log.epoch_at(*at), leader.epoch_at(*at)) {
        (Some(ours), Some(theirs)) => ours != theirs,
        // Older than the reported epochs of either log.
        _ => false,
    };
    bounds
        .into_iter()
        .find(differs)
        .or((log.log_end > leader.log_end).then_some(leader.log_end.max(log.log_start)))
}

/// Derives the state of the quorum from the reports of its members.
pub(crate) struct QuorumReader<'a> {
    is_attached: bool,
    brokers: &'a ObservedBrokers,
    io: &'a BrokerIoAnomalyDetector,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
}

impl<'a> QuorumReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> QuorumReader<'a> {
        QuorumReader {
            is_attached: observer.host.is_attached(),
            brokers: &observer.brokers,
            io: observer.brokers.io(),
            controller: &observer.controller,
            image: observer.metadata.image(),
        }
    }

    /// How many voters a broker can reach, itself included if it votes. One whose state is unknown
    /// does not count as missing.
    fn reachable_voter_count(&self, from: BrokerId, voters: &[BrokerId]) -> usize {
        let may_run =
            |broker: &ObservedBroker| broker.is_in_quorum() || broker.state == BrokerState::Unknown;
        let is_reachable = |voter: BrokerId| {
            self.brokers.get(voter).is_some_and(may_run) && !self.io.is_link_silent(from, voter)
        };
        voters.iter().filter(|voter| **voter == from || is_reachable(**voter)).count()
    }

    fn quorum_reachability(
        &self,
        broker: &ObservedBroker,
        voters: &[BrokerId],
    ) -> QuorumReachability {
        // An observer needs the leader alone: it does not vote.
        let leader = self.controller.active();
        let needed = match &leader {
            Some(leader) if !voters.contains(&broker.id) => std::slice::from_ref(leader),
            _ => voters,
        };

        match &broker.state {
            BrokerState::Suspended => QuorumReachability::Suspended,
            BrokerState::Unknown => QuorumReachability::Unknown,
            _ if broker.is_only_listed() && !broker.is_in_quorum() => QuorumReachability::Unknown,
            _ if !broker.is_in_quorum() => QuorumReachability::Down,
            _ if self.reachable_voter_count(broker.id, needed) > needed.len() / 2 => {
                QuorumReachability::Majority
            }
            _ => QuorumReachability::Minority,
        }
    }

    /// The voters that are missing, if the others are exactly a majority.
    pub(crate) fn voter_shortage(&self) -> Option<VoterShortage> {
        self.controller.active()?;
        let voters = self.brokers.voters(self.image);
        let is_missing = |broker: &ObservedBroker| match broker.state {
            // An attached console has not asked it yet.
            BrokerState::Starting if self.is_attached => false,
            BrokerState::Unknown => false,
            _ if broker.is_only_listed() => false,
            _ => self.quorum_reachability(broker, &voters) != QuorumReachability::Majority,
        };

        let missing: Vec<BrokerId> = voters
            .iter()
            .copied()
            .filter(|id| self.brokers.get(*id).is_some_and(is_missing))
            .collect();
        let is_bare_majority = voters.len() - missing.len() == voters.len() / 2 + 1;
        (!missing.is_empty() && is_bare_majority)
            .then_some(VoterShortage { voters: voters.len(), missing })
    }

    /// A node's role and metadata log as it has last reported them, and the voters that it cannot
    /// reach.
    fn quorum_member_view(&self, broker: &ObservedBroker, voters: &[BrokerId]) -> QuorumMemberView {
        let cut_from = voters
            .iter()
            .filter(|voter| **voter != broker.id && self.io.is_link_silent(broker.id, **voter));
        let replica = QuorumMemberView {
            cut_from: cut_from.copied().collect(),
            ..QuorumMemberView::unreported(
                broker.id,
                voters.contains(&broker.id),
                self.quorum_reachability(broker, voters),
            )
        };
        let Some(known) = &broker.quorum else { return replica };

        let leader = self.controller.active().and_then(|leader| self.quorum_node_status(leader));
        let fetched =
            leader.and_then(|leader| leader.followers.iter().find(|(id, ..)| *id == broker.id));
        let timer = if broker.is_in_quorum() { known.timer } else { None };
        QuorumMemberView {
            state: to_quorum_state(known.role),
            epoch: known.epoch,
            leader: known.leader,
            voted_for: known.voted_for,
            log_start: known.log_start,
            log_end: known.log_end,
            high_watermark: known.high_watermark,
            epochs: known.epochs.clone(),
            snapshot_end: known.snapshot_end,
            failed_elections: known.failed_elections,
            timer: timer.map(|timer| NextBrokerTimer {
                at_ms: timer.at.as_millis(),
                why: timer.reason.to_owned(),
            }),
            fetched_ms: fetched.map(|(_, _, at)| at.as_millis()),
            ..replica
        }
    }

    /// The quorum for the console.
    pub(crate) fn quorum_view(&self) -> QuorumView {
        let voters = self.brokers.voters(self.image);
        let mut replicas: Vec<QuorumMemberView> =
            self.brokers.iter().map(|broker| self.quorum_member_view(broker, &voters)).collect();
        replicas.sort_by_key(|replica| (!replica.is_voter, replica.broker));

        // Each log is compared with the leader's.
        if let Some(leader) = replicas
            .iter()
            .find(|replica| Some(replica.broker) == self.controller.active())
            .cloned()
        {
            for replica in
                replicas.iter_mut().filter(|replica| replica.state != QuorumState::Unknown)
            {
                let is_leader = replica.broker == leader.broker;
                replica.cut_at = if is_leader { None } else { divergence_offset(replica, &leader) };
                let shared = replica.cut_at.unwrap_or(replica.log_end);
                replica.behind = u64::try_from(leader.log_end - shared).ok();
            }
        }

        let committed = replicas.iter().map(|replica| replica.high_watermark).max().unwrap_or(0);
        QuorumView {
            epoch: self.quorum_epoch(&voters),
            needed: voters.len() / 2 + 1,
            committed,
            ballots: self.votes_by_candidate(&voters),
            votes: self.vote_history(),
            messages: self.in_flight_quorum_requests(),
            terms: self.controller.history().terms().to_vec(),
            records: self.metadata_record_rows(&replicas, committed),
            replicas,
        }
    }

    fn quorum_node_status(&self, broker: BrokerId) -> Option<&QuorumNodeStatus> {
        self.brokers.get(broker)?.quorum.as_deref()
    }

    fn quorum_epoch(&self, voters: &[BrokerId]) -> i32 {
        voters
            .iter()
            .filter_map(|voter| self.quorum_node_status(*voter))
            .map(|known| known.epoch)
            .max()
            .unwrap_or(0)
    }

    fn metadata_record_rows(
        &self,
        replicas: &[QuorumMemberView],
        committed: i64,
    ) -> Vec<MetadataRecordRow> {
        // Uncommitted records of a former leader that are in no log any more are left out.
        let is_held = |(offset, line): &(&i64, &ObservedMetadataRecord)| {
            replicas.iter().any(|log| log.epoch_at(**offset) == Some(line.epoch))
        };
        let to_view = |(offset, line): (&i64, &ObservedMetadataRecord)| MetadataRecordRow {
            offset: *offset,
            epoch: line.epoch,
            at_ms: line.at_ms,
            text: line.text.to_string(),
            is_committed: *offset < committed,
        };
        self.controller
            .history()
            .records()
            .iter()
            .rev()
            .filter(|line| *line.0 < committed || is_held(line))
            .map(to_view)
            .collect()
    }

    /// The present candidates, by epoch and votes.
    fn election_candidates(
        &self,
        voters: &[BrokerId],
    ) -> Vec<(&ObservedBroker, &QuorumNodeStatus)> {
        let known = voters
            .iter()
            .filter_map(|voter| self.brokers.get(*voter))
            .filter(|broker| broker.is_in_quorum());
        let mut candidates: Vec<(&ObservedBroker, &QuorumNodeStatus)> = known
            .filter_map(|broker| Some((broker, broker.quorum.as_deref()?)))
            .filter(|(_, known)| {
                matches!(known.role, QuorumRole::Candidate | QuorumRole::Prospective)
            })
            .collect();
        candidates.sort_by_key(|(broker, known)| {
            std::cmp::Reverse((known.epoch, known.votes_granted.len(), broker.id))
        });
        candidates
    }

    /// The votes of the present election, or else of the last one.
    pub(crate) fn votes_by_candidate(&self, voters: &[BrokerId]) -> Vec<CandidateVotes> {
        let candidates = self.election_candidates(voters);
        if !candidates.is_empty() {
            return candidates
                .into_iter()
                .map(|(broker, known)| self.ongoing_election_votes(broker.id, known, voters))
                .collect();
        }

        // Without a candidate, the votes of the last election are shown.
        let epoch = self.quorum_epoch(voters);
        let votes = self.vote_counts(voters, epoch);
        let ballot = |candidate: BrokerId| CandidateVotes {
            candidate,
            epoch,
            is_pre_vote: false,
            is_won: self
                .controller
                .history()
                .terms()
                .iter()
                .any(|term| (term.epoch, term.leader) == (epoch, candidate)),
            votes: voters
                .iter()
                .map(|voter| (*voter, self.past_voter_answer(*voter, candidate, epoch)))
                .collect(),
        };
        votes.into_iter().map(|(candidate, _)| ballot(candidate)).collect()
    }

    /// Each voter's answer to a candidate so far, with the reason for a refusal or for silence.
    fn ongoing_election_votes(
        &self,
        candidate: BrokerId,
        known: &QuorumNodeStatus,
        voters: &[BrokerId],
    ) -> CandidateVotes {
        let is_pre_vote = known.role == QuorumRole::Prospective;
        let vote = |voter: BrokerId| {
            let is_requested = known.requests.iter().any(|(to, request)| {
                *to == voter && matches!(request, PendingQuorumRequestKind::Vote { epoch, .. } if *epoch == known.epoch)
            });
            if known.votes_granted.contains(&voter) {
                VoterAnswer::Granted
            } else if known.votes_refused.contains(&voter) {
                VoterAnswer::Refused(self.vote_rejection_reason(
                    candidate,
                    voter,
                    known.epoch,
                    is_pre_vote,
                ))
            } else if let Some(reason) = self.unreachable_reason(candidate, voter) {
                VoterAnswer::Silent(reason)
            } else if is_requested {
                VoterAnswer::Requested
            } else {
                VoterAnswer::Unknown
            }
        };

        CandidateVotes {
            candidate,
            epoch: election_epoch(known.epoch, is_pre_vote),
            is_pre_vote,
            is_won: false,
            votes: voters.iter().map(|voter| (*voter, vote(*voter))).collect(),
        }
    }

    /// Why no response will arrive.
    fn unreachable_reason(&self, from: BrokerId, to: BrokerId) -> Option<&'static str> {
        let broker = self.brokers.get(to)?;
        match &broker.state {
            BrokerState::Suspended => Some("suspended"),
            _ if !broker.is_in_quorum() => Some("down"),
            _ if from != to && self.io.is_link_silent(from, to) => Some("link is cut"),
            _ => None,
        }
    }

    /// Why a voter refused, as it reports itself.
    fn vote_rejection_reason(
        &self,
        candidate: BrokerId,
        voter: BrokerId,
        epoch: i32,
        is_pre_vote: bool,
    ) -> String {
        let is_match = |response: &&VoteDecision| {
            (response.candidate, response.epoch, response.is_pre_vote)
                == (candidate, epoch, is_pre_vote)
        };
        let response = self
            .quorum_node_status(voter)
            .and_then(|known| known.vote_decisions.iter().rev().find(is_match));
        let rejection = response.and_then(|response| response.rejection);
        rejection.map_or_else(
            || "refused".to_owned(),
            |rejection| describe_vote_rejection(rejection, candidate, voter),
        )
    }

    /// The votes of an epoch, most first.
    fn vote_counts(&self, voters: &[BrokerId], epoch: i32) -> Vec<(BrokerId, usize)> {
        let mut votes: BTreeMap<BrokerId, usize> = BTreeMap::new();
        for known in voters
            .iter()
            .filter_map(|voter| self.quorum_node_status(*voter))
            .filter(|known| known.epoch == epoch)
        {
            if let Some(candidate) = known.voted_for {
                *votes.entry(candidate).or_default() += 1;
            }
        }

        let mut votes: Vec<_> = votes.into_iter().collect();
        votes.sort_by_key(|(candidate, votes)| (std::cmp::Reverse(*votes), *candidate));
        votes
    }

    fn past_voter_answer(&self, voter: BrokerId, candidate: BrokerId, epoch: i32) -> VoterAnswer {
        let known = self.quorum_node_status(voter).filter(|known| known.epoch == epoch);
        match known.map(|known| known.voted_for) {
            Some(Some(other)) if other == candidate => VoterAnswer::Granted,
            Some(Some(other)) if other == voter => {
                VoterAnswer::Refused("it chose itself".to_owned())
            }
            Some(Some(other)) => VoterAnswer::Refused(format!("it chose {other}")),
            // It follows without a vote.
            Some(None) => VoterAnswer::Unknown,
            None => self
                .unreachable_reason(candidate, voter)
                .map_or(VoterAnswer::Unknown, VoterAnswer::Silent),
        }
    }

    fn vote_history(&self) -> Vec<VoteHistoryEntry> {
        let to_view = |voter: BrokerId, decision: &VoteDecision| VoteHistoryEntry {
            at_ms: decision.at.as_millis(),
            epoch: election_epoch(decision.epoch, decision.is_pre_vote),
            candidate: decision.candidate,
            voter,
            is_pre_vote: decision.is_pre_vote,
            rejection: decision
                .rejection
                .map(|rejection| describe_vote_rejection(rejection, decision.candidate, voter)),
        };

        let known =
            self.brokers.iter().filter_map(|broker| Some((broker.id, broker.quorum.as_ref()?)));
        let mut entries: Vec<VoteHistoryEntry> = known
            .flat_map(|(voter, known)| {
                known.vote_decisions.iter().map(move |decision| to_view(voter, decision))
            })
            .collect();

        entries.sort_by_key(|entry| (std::cmp::Reverse(entry.at_ms), entry.voter));
        entries.truncate(VOTES_MAX);
        entries
    }

    /// The requests between the quorum's nodes that wait for a response, ordered by kind and
    /// sender.
    fn in_flight_quorum_requests(&self) -> Vec<InFlightQuorumRequestView> {
        let mut messages = Vec::new();
        for broker in self.brokers.iter().filter(|broker| broker.is_in_quorum()) {
            let Some(known) = &broker.quorum else { continue };
            for (to, request) in &known.requests {
                let (name, detail) = match request {
                    PendingQuorumRequestKind::Vote { epoch, is_pre_vote } => {
                        let name = if *is_pre_vote { "PreVote" } else { "Vote" };
                        let epoch = election_epoch(*epoch, *is_pre_vote);
                        (
                            name,
                            format!("epoch {epoch}, log end {}", format_thousands(known.log_end)),
                        )
                    }
                    PendingQuorumRequestKind::Begin => {
                        ("BeginEpoch", format!("leads epoch {}", known.epoch))
                    }
                    PendingQuorumRequestKind::End => {
                        ("EndEpoch", format!("leads epoch {} no more", known.epoch))
                    }
                    PendingQuorumRequestKind::Fetch { offset } => {
                        ("Fetch", format!("from {}", format_thousands(*offset)))
                    }
                    PendingQuorumRequestKind::Snapshot => {
                        ("Snapshot", "its log begins too late".to_owned())
                    }
                };
                let lost = self.unreachable_reason(broker.id, *to);
                messages.push((
                    request,
                    InFlightQuorumRequestView { from: broker.id, to: *to, name, detail, lost },
                ));
            }
        }

        messages.sort_by_key(|(request, message)| (**request, message.from, message.to));
        let mut messages: Vec<InFlightQuorumRequestView> =
            messages.into_iter().map(|(_, message)| message).collect();
        // A request can be sent again before the first one has timed out.
        messages.dedup();
        messages
    }

    /// Why the quorum cannot decide now; `None` while it can.
    pub(crate) fn quorum_outage(&self) -> Option<QuorumOutage> {
        if self.is_attached {
            // An attached cluster does not report votes, nor which brokers reach each other.
            return None;
        }

        // The quorum works while its leader reaches a majority.
        let voters = self.brokers.voters(self.image);
        let needed = voters.len() / 2 + 1;
        let controller = self.controller.active().and_then(|leader| self.brokers.get(leader));
        let reachable_from = |id| self.reachable_voter_count(id, &voters);
        let cut_off = controller.filter(|broker| reachable_from(broker.id) < needed);
        if voters.is_empty() || (controller.is_some() && cut_off.is_none()) {
            return None;
        }

        let up: Vec<&ObservedBroker> = voters
            .iter()
            .filter_map(|voter| self.brokers.get(*voter))
            .filter(|broker| broker.is_in_quorum())
            .collect();
        let reachable = up.iter().map(|broker| reachable_from(broker.id)).max().unwrap_or(0);
        let candidates = self.election_candidates(&voters);
        let epoch = self.quorum_epoch(&voters);

        // The next election begins when the first timer of a voter expires.
        let timer = |broker: &ObservedBroker| {
            broker.quorum.as_ref()?.timer.map(|timer| timer.at.as_millis())
        };
        let others = up.iter().filter(|broker| cut_off.is_none_or(|leader| leader.id != broker.id));
        let next = others.filter_map(|broker| Some((timer(broker)?, broker.id))).min();

        Some(QuorumOutage {
            epoch: candidates.first().map_or(epoch, |(_, known)| {
                election_epoch(known.epoch, known.role == QuorumRole::Prospective).max(epoch)
            }),
            voters: voters.len(),
            needed,
            up: up.len(),
            reachable,
            cut_off: cut_off.map(|leader| (leader.id, timer(leader))),
            candidates: candidates
                .iter()
                .map(|(broker, known)| {
                    (broker.id, known.votes_granted.len(), known.role == QuorumRole::Prospective)
                })
                .collect(),
            split: self.split_vote_counts(&voters, epoch, needed, &up),
            next: next.map(|(at_ms, broker)| (broker, at_ms)),
        })
    }

    /// The votes of an epoch, if no candidate can win any more.
    fn split_vote_counts(
        &self,
        voters: &[BrokerId],
        epoch: i32,
        needed: usize,
        up: &[&ObservedBroker],
    ) -> Option<Vec<(BrokerId, usize)>> {
        let tally = self.vote_counts(voters, epoch);
        let has_voted = |broker: &&&ObservedBroker| {
            broker
                .quorum
                .as_ref()
                .is_some_and(|known| known.epoch == epoch && known.voted_for.is_some())
        };
        let undecided = up.len() - up.iter().filter(has_voted).count();

        let most = tally.first().map_or(0, |(_, votes)| *votes);
        let has_leader = self.controller.history().terms().iter().any(|term| term.epoch == epoch);
        (tally.len() > 1 && most + undecided < needed && !has_leader).then_some(tally)
    }

    pub(crate) fn quorum_role(&self, broker: &ObservedBroker) -> QuorumRoleView {
        if self.controller.active() == Some(broker.id) {
            return QuorumRoleView::Controller;
        }
        let is_candidate = broker.state.is_responsive()
            && broker.quorum.as_ref().is_some_and(|quorum| {
                matches!(quorum.role, QuorumRole::Candidate | QuorumRole::Prospective)
            });
        match (is_candidate, self.brokers.voters(self.image).contains(&broker.id)) {
            (true, _) => QuorumRoleView::Candidate,
            (false, true) => QuorumRoleView::Voter,
            (false, false) => QuorumRoleView::Observer,
        }
    }
}
