//! The state of the metadata quorum, from the reports of its members and the measured links.
//!
//! Invariants: the cost depends only on the number of brokers; records and epochs are ring buffers. A broker that is
//! down keeps its last report. Whether two brokers can reach each other follows from their messages, never from the
//! injected faults.
//!
//! Not here: the texts for metadata records (`events/metadata_text`), and the explanation (`explain/quorum`).

use super::super::Observer;
use super::super::metadata_text::{MetadataRecordTopicNames, describe_record};
use super::broker::ObservedBroker;
use kafkarium_engine::observe::{BrokerSnapshot, CausalEventId, QuorumNodeStatus, QuorumRole};
use kafkarium_engine::quorum::{MetadataLogEntry, PendingQuorumRequestKind, VoteDecision, VoteRejection};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, CandidateVotes, InFlightQuorumRequestView, MetadataRecordRow, NextBrokerTimer, QuorumLeaderTerm,
    QuorumMemberView, QuorumOutage, QuorumReachability, QuorumState, QuorumView, VoteHistoryEntry, VoterAnswer,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

use kafkarium_base::format::format_thousands;

/// How many metadata records are kept as text.
const RECORDS_MAX: usize = 64;
/// How many terms are kept.
const TERMS_MAX: usize = 64;
/// The maximum number of votes in a view.
const VOTES_MAX: usize = 32;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct ObservedMetadataRecord {
    epoch: i32,
    at_ms: u64,
    /// Shared, because each new record copies the list.
    text: Arc<str>,
    /// The record is applied, so that the names of its topics are known.
    is_final: bool,
}

/// The metadata records, terms and voters that are retained beyond the last snapshots.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedQuorumHistory {
    #[serde(with = "crate::once")]
    records: Arc<BTreeMap<i64, ObservedMetadataRecord>>,
    #[serde(with = "crate::once")]
    terms: Arc<Vec<QuorumLeaderTerm>>,
    /// The event of the last election.
    pub(crate) elected: Option<CausalEventId>,
    /// The last reported voters.
    voters: Vec<BrokerId>,
}

impl ObservedQuorumHistory {
    /// Its approximate size in memory, without the data that it shares with another.
    pub(crate) fn unshared_bytes(&self, other: &ObservedQuorumHistory) -> usize {
        let records = if Arc::ptr_eq(&self.records, &other.records) { 0 } else { self.records.len() * 160 };
        let terms = if Arc::ptr_eq(&self.terms, &other.terms) {
            0
        } else {
            self.terms.capacity() * size_of::<QuorumLeaderTerm>()
        };
        records + terms
    }

    /// Stores the voters. Returns whether they have changed.
    pub(crate) fn update_voters(&mut self, voters: &[BrokerId]) -> bool {
        let has_changed = self.voters != voters;
        self.voters = voters.to_vec();
        has_changed
    }

    /// Applies the metadata records that a broker reports.
    fn apply_records(
        &mut self,
        at_ms: u64,
        quorum: &QuorumNodeStatus,
        applied: i64,
        names: MetadataRecordTopicNames<'_>,
    ) {
        let is_known = |one: &MetadataLogEntry| {
            let known = self.records.get(&one.offset);
            known.is_some_and(|known| known.epoch >= one.epoch && (known.is_final || one.offset >= applied))
        };
        let is_old = |one: &MetadataLogEntry| {
            self.records.len() >= RECORDS_MAX && self.records.keys().next().is_some_and(|first| one.offset < *first)
        };
        if quorum.recent_records.iter().all(|one| is_known(one) || is_old(one)) {
            return;
        }
        let records = Arc::make_mut(&mut self.records);
        for one in &quorum.recent_records {
            let is_final = one.offset < applied;
            match records.get_mut(&one.offset) {
                Some(known) if known.epoch > one.epoch => {}
                Some(known) if known.epoch == one.epoch => {
                    if is_final && !known.is_final {
                        known.text = describe_record(&one.record, names).into();
                        known.is_final = true;
                    }
                }
                _ => {
                    let line = ObservedMetadataRecord {
                        epoch: one.epoch,
                        at_ms,
                        text: describe_record(&one.record, names).into(),
                        is_final,
                    };
                    records.insert(one.offset, line);
                }
            }
        }
        while records.len() > RECORDS_MAX {
            records.pop_first();
        }
    }

    fn start_term(&mut self, leader: BrokerId, epoch: i32, at_ms: u64) {
        let index = self.terms.partition_point(|term| term.epoch < epoch);
        if self.terms.get(index).is_some_and(|term| term.epoch == epoch) {
            return;
        }
        let terms = Arc::make_mut(&mut self.terms);
        for term in &mut terms[..index] {
            term.until_ms = Some(term.until_ms.unwrap_or(at_ms).min(at_ms));
        }
        let until_ms = terms.get(index).map(|next| next.from_ms);
        terms.insert(index, QuorumLeaderTerm { epoch, leader, from_ms: at_ms, until_ms });
        if terms.len() > TERMS_MAX {
            terms.remove(0);
        }
    }

    /// A broker no longer leads.
    pub(crate) fn end_term(&mut self, leader: BrokerId, at_ms: u64) {
        let last = self.terms.iter().rposition(|term| term.leader == leader);
        if let Some(last) = last.filter(|last| self.terms[*last].until_ms.is_none()) {
            Arc::make_mut(&mut self.terms)[last].until_ms = Some(at_ms);
        }
    }

    /// Handles the event that a broker has a new role.
    pub(crate) fn on_role_change(
        &mut self,
        event: CausalEventId,
        at_ms: u64,
        from: QuorumRole,
        to: QuorumRole,
        epoch: i32,
    ) {
        if to == QuorumRole::Leader {
            self.elected = Some(event);
            self.start_term(event.broker, epoch, at_ms);
        } else if from == QuorumRole::Leader {
            self.end_term(event.broker, at_ms);
        }
    }

    pub(crate) fn led_since_ms(&self, leader: BrokerId) -> Option<u64> {
        self.terms.last().filter(|term| term.leader == leader).map(|term| term.from_ms)
    }
}

/// Whether a broker's process takes part in the quorum.
fn is_participating(broker: &ObservedBroker) -> bool {
    broker.state.is_responsive() || (broker.state == BrokerState::Starting && broker.host_state == BrokerState::Running)
}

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

fn describe_vote_rejection(rejection: VoteRejection, candidate: BrokerId, voter: BrokerId) -> String {
    match rejection {
        VoteRejection::OtherDirectory => "its disk is another one now".to_owned(),
        VoteRejection::NotAVoter => format!("{candidate} is not a voter"),
        VoteRejection::Recovering => "its disk has lost something".to_owned(),
        VoteRejection::StaleEpoch { epoch } => format!("it is in epoch {epoch} already"),
        VoteRejection::LogBehind { theirs, ours } if theirs.0 == ours.0 => {
            format!("its log is longer: {} against {}", format_thousands(ours.1), format_thousands(theirs.1))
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
    let mut bounds: Vec<i64> = firsts.chain([from]).filter(|at| (from..until).contains(at)).collect();
    bounds.sort();
    let differs = |at: &i64| match (log.epoch_at(*at), leader.epoch_at(*at)) {
        (Some(ours), Some(theirs)) => ours != theirs,
        // Older than the reported epochs of either log.
        _ => false,
    };
    bounds.into_iter().find(differs).or((log.log_end > leader.log_end).then_some(leader.log_end.max(log.log_start)))
}

impl Observer {
    /// Applies what a broker reports of the quorum. Called before its metadata is adopted.
    pub(crate) fn apply_quorum_snapshot(&mut self, snapshot: &BrokerSnapshot) {
        let quorum = &snapshot.quorum;
        let at_ms = snapshot.at.as_millis();
        let names =
            MetadataRecordTopicNames { images: [&snapshot.image, &self.image], records: &quorum.recent_records };
        self.quorum.apply_records(at_ms, quorum, snapshot.image.end_offset, names);
        for (id, ends_at) in &snapshot.sessions {
            if let Some(broker) = self.brokers.get_mut(id) {
                broker.session_ends_ms = Some(ends_at.as_millis());
            }
        }
        if quorum.role == QuorumRole::Leader {
            self.quorum.start_term(snapshot.broker, quorum.epoch, at_ms);
        } else {
            self.quorum.end_term(snapshot.broker, at_ms);
        }
    }

    /// How many voters a broker can reach, itself included if it votes.
    fn reachable_voter_count(
        &self,
        one: BrokerId,
        voters: &[BrokerId],
        is_cut: impl Fn(BrokerId, BrokerId) -> bool,
    ) -> usize {
        let is_reachable = |other: &&BrokerId| {
            **other == one || (self.brokers.get(other).is_some_and(is_participating) && !is_cut(one, **other))
        };
        voters.iter().filter(is_reachable).count()
    }

    fn quorum_reachability(&self, broker: &ObservedBroker, voters: &[BrokerId]) -> QuorumReachability {
        // An observer needs the leader alone: it does not vote.
        let leader = self.controller.filter(|_| !voters.contains(&broker.id));
        let needed = leader.as_ref().map_or(voters, std::slice::from_ref);
        match &broker.state {
            BrokerState::Suspended => QuorumReachability::Suspended,
            _ if !is_participating(broker) => QuorumReachability::Down,
            _ if self.reachable_voter_count(broker.id, needed, |one, other| self.io.is_link_silent(one, other))
                > needed.len() / 2 =>
            {
                QuorumReachability::Majority
            }
            _ => QuorumReachability::Minority,
        }
    }

    fn quorum_member_view(&self, broker: &ObservedBroker, voters: &[BrokerId]) -> QuorumMemberView {
        let cut_from = voters.iter().filter(|voter| **voter != broker.id && self.io.is_link_silent(broker.id, **voter));
        let replica = QuorumMemberView {
            cut_from: cut_from.copied().collect(),
            ..QuorumMemberView::unreported(
                broker.id,
                voters.contains(&broker.id),
                self.quorum_reachability(broker, voters),
            )
        };
        let Some(known) = &broker.quorum else { return replica };
        let leader = self.controller.and_then(|leader| self.quorum_node_status(leader));
        let fetched = leader.and_then(|leader| leader.followers.iter().find(|(id, ..)| *id == broker.id));
        let timer = known.timer.filter(|_| is_participating(broker));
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
            timer: timer.map(|timer| NextBrokerTimer { at_ms: timer.at.as_millis(), why: timer.reason.to_owned() }),
            fetched_ms: fetched.map(|(_, _, at)| at.as_millis()),
            ..replica
        }
    }

    /// The quorum for the console.
    pub(crate) fn quorum_view(&self) -> QuorumView {
        let voters = self.voters();
        let mut replicas: Vec<QuorumMemberView> =
            self.brokers.values().map(|broker| self.quorum_member_view(broker, &voters)).collect();
        replicas.sort_by_key(|replica| (!replica.is_voter, replica.broker));
        if let Some(leader) = replicas.iter().find(|replica| Some(replica.broker) == self.controller).cloned() {
            for replica in replicas.iter_mut().filter(|replica| replica.state != QuorumState::Unknown) {
                replica.cut_at = divergence_offset(replica, &leader).filter(|_| replica.broker != leader.broker);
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
            terms: self.quorum.terms.to_vec(),
            records: self.metadata_record_rows(&replicas, committed),
            replicas,
        }
    }

    fn quorum_node_status(&self, broker: BrokerId) -> Option<&QuorumNodeStatus> {
        self.brokers.get(&broker)?.quorum.as_deref()
    }

    fn quorum_epoch(&self, voters: &[BrokerId]) -> i32 {
        voters.iter().filter_map(|voter| self.quorum_node_status(*voter)).map(|known| known.epoch).max().unwrap_or(0)
    }

    fn metadata_record_rows(&self, replicas: &[QuorumMemberView], committed: i64) -> Vec<MetadataRecordRow> {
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
        self.quorum.records.iter().rev().filter(|line| *line.0 < committed || is_held(line)).map(to_view).collect()
    }

    /// The present candidates, by epoch and votes.
    fn election_candidates(&self, voters: &[BrokerId]) -> Vec<(&ObservedBroker, &QuorumNodeStatus)> {
        let known = voters.iter().filter_map(|voter| self.brokers.get(voter)).filter(|broker| is_participating(broker));
        let mut candidates: Vec<(&ObservedBroker, &QuorumNodeStatus)> = known
            .filter_map(|broker| Some((broker, broker.quorum.as_deref()?)))
            .filter(|(_, known)| matches!(known.role, QuorumRole::Candidate | QuorumRole::Prospective))
            .collect();
        candidates
            .sort_by_key(|(broker, known)| std::cmp::Reverse((known.epoch, known.votes_granted.len(), broker.id)));
        candidates
    }

    pub(crate) fn votes_by_candidate(&self, voters: &[BrokerId]) -> Vec<CandidateVotes> {
        let candidates = self.election_candidates(voters);
        if !candidates.is_empty() {
            return candidates
                .into_iter()
                .map(|(broker, known)| self.ongoing_election_votes(broker.id, known, voters))
                .collect();
        }
        let epoch = self.quorum_epoch(voters);
        let votes = self.vote_counts(voters, epoch);
        let ballot = |candidate: BrokerId| CandidateVotes {
            candidate,
            epoch,
            is_pre_vote: false,
            is_won: self.quorum.terms.iter().any(|term| (term.epoch, term.leader) == (epoch, candidate)),
            votes: voters.iter().map(|voter| (*voter, self.past_voter_answer(*voter, candidate, epoch))).collect(),
        };
        votes.into_iter().map(|(candidate, _)| ballot(candidate)).collect()
    }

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
                VoterAnswer::Refused(self.vote_rejection_reason(candidate, voter, known.epoch, is_pre_vote))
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
        let broker = self.brokers.get(&to)?;
        match &broker.state {
            BrokerState::Suspended => Some("suspended"),
            _ if !is_participating(broker) => Some("down"),
            _ if from != to && self.io.is_link_silent(from, to) => Some("link is cut"),
            _ => None,
        }
    }

    /// Why a voter refused, as it reports itself.
    fn vote_rejection_reason(&self, candidate: BrokerId, voter: BrokerId, epoch: i32, is_pre_vote: bool) -> String {
        let is_match = |response: &&VoteDecision| {
            (response.candidate, response.epoch, response.is_pre_vote) == (candidate, epoch, is_pre_vote)
        };
        let response =
            self.quorum_node_status(voter).and_then(|known| known.vote_decisions.iter().rev().find(is_match));
        let rejection = response.and_then(|response| response.rejection);
        rejection.map_or_else(|| "refused".to_owned(), |rejection| describe_vote_rejection(rejection, candidate, voter))
    }

    /// The votes of an epoch, most first.
    fn vote_counts(&self, voters: &[BrokerId], epoch: i32) -> Vec<(BrokerId, usize)> {
        let mut votes: BTreeMap<BrokerId, usize> = BTreeMap::new();
        for known in
            voters.iter().filter_map(|voter| self.quorum_node_status(*voter)).filter(|known| known.epoch == epoch)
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
            Some(Some(other)) if other == voter => VoterAnswer::Refused("it chose itself".to_owned()),
            Some(Some(other)) => VoterAnswer::Refused(format!("it chose {other}")),
            // It follows without a vote.
            Some(None) => VoterAnswer::Unknown,
            None => self.unreachable_reason(candidate, voter).map_or(VoterAnswer::Unknown, VoterAnswer::Silent),
        }
    }

    fn vote_history(&self) -> Vec<VoteHistoryEntry> {
        let to_view = |voter: BrokerId, response: &VoteDecision| VoteHistoryEntry {
            at_ms: response.at.as_millis(),
            epoch: election_epoch(response.epoch, response.is_pre_vote),
            candidate: response.candidate,
            voter,
            is_pre_vote: response.is_pre_vote,
            rejection: response
                .rejection
                .map(|rejection| describe_vote_rejection(rejection, response.candidate, voter)),
        };
        let known = self.brokers.values().filter_map(|broker| Some((broker.id, broker.quorum.as_ref()?)));
        let mut notes: Vec<VoteHistoryEntry> = known
            .flat_map(|(voter, known)| known.vote_decisions.iter().map(move |response| to_view(voter, response)))
            .collect();
        notes.sort_by_key(|note| (std::cmp::Reverse(note.at_ms), note.voter));
        notes.truncate(VOTES_MAX);
        notes
    }

    fn in_flight_quorum_requests(&self) -> Vec<InFlightQuorumRequestView> {
        let mut messages = Vec::new();
        for broker in self.brokers.values().filter(|broker| is_participating(broker)) {
            let Some(known) = &broker.quorum else { continue };
            for (to, request) in &known.requests {
                let (name, detail) = match request {
                    PendingQuorumRequestKind::Vote { epoch, is_pre_vote } => {
                        let name = if *is_pre_vote { "PreVote" } else { "Vote" };
                        let epoch = election_epoch(*epoch, *is_pre_vote);
                        (name, format!("epoch {epoch}, log end {}", format_thousands(known.log_end)))
                    }
                    PendingQuorumRequestKind::Begin => ("BeginEpoch", format!("leads epoch {}", known.epoch)),
                    PendingQuorumRequestKind::End => ("EndEpoch", format!("leads epoch {} no more", known.epoch)),
                    PendingQuorumRequestKind::Fetch { offset } => {
                        ("Fetch", format!("from {}", format_thousands(*offset)))
                    }
                    PendingQuorumRequestKind::Snapshot => ("Snapshot", "its log begins too late".to_owned()),
                };
                let lost = self.unreachable_reason(broker.id, *to);
                messages.push((request, InFlightQuorumRequestView { from: broker.id, to: *to, name, detail, lost }));
            }
        }
        messages.sort_by_key(|(request, message)| (**request, message.from, message.to));
        let mut messages: Vec<InFlightQuorumRequestView> = messages.into_iter().map(|(_, message)| message).collect();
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
        let voters = self.voters();
        let needed = voters.len() / 2 + 1;
        let controller = self.controller.and_then(|leader| self.brokers.get(&leader));
        let reachable_from =
            |id| self.reachable_voter_count(id, &voters, |one, other| self.io.is_link_silent(one, other));
        let cut_off = controller.filter(|broker| reachable_from(broker.id) < needed);
        if voters.is_empty() || (controller.is_some() && cut_off.is_none()) {
            return None;
        }
        let up: Vec<&ObservedBroker> = voters
            .iter()
            .filter_map(|voter| self.brokers.get(voter))
            .filter(|broker| is_participating(broker))
            .collect();
        let reachable = up.iter().map(|broker| reachable_from(broker.id)).max().unwrap_or(0);
        let candidates = self.election_candidates(&voters);
        let epoch = self.quorum_epoch(&voters);
        let timer = |broker: &ObservedBroker| broker.quorum.as_ref()?.timer.map(|timer| timer.at.as_millis());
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
                .map(|(broker, known)| (broker.id, known.votes_granted.len(), known.role == QuorumRole::Prospective))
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
            broker.quorum.as_ref().is_some_and(|known| known.epoch == epoch && known.voted_for.is_some())
        };
        let undecided = up.len() - up.iter().filter(has_voted).count();
        let most = tally.first().map_or(0, |(_, votes)| *votes);
        let has_leader = self.quorum.terms.iter().any(|term| term.epoch == epoch);
        (tally.len() > 1 && most + undecided < needed && !has_leader).then_some(tally)
    }
}
