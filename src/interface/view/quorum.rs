//! The metadata quorum in the console.
//!
//! Invariants: the size depends only on the number of brokers. The lists of votes, epochs and
//! records are the newest entries of ring buffers.
//!
//! Not here: the display.

use super::{BrokerId, NextBrokerTimer};
use serde::{Deserialize, Serialize};

/// The quorum at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QuorumView {
    /// The highest epoch that any voter is in.
    pub epoch: i32,
    /// How many votes make a majority.
    pub needed: usize,
    /// The highest high watermark that any broker reports: everything before it is committed.
    pub committed: i64,
    /// The voters by id, then the observers by id.
    pub replicas: Vec<QuorumMemberView>,
    /// The present candidates; if there are none, those with votes in the present epoch.
    pub ballots: Vec<CandidateVotes>,
    /// The last votes that were requested, the newest first.
    pub votes: Vec<VoteHistoryEntry>,
    /// Requests of the quorum that are in flight, elections first.
    pub messages: Vec<InFlightQuorumRequestView>,
    /// The leaders and their terms, the oldest first.
    pub terms: Vec<QuorumLeaderTerm>,
    /// The newest records of the metadata log, the newest first.
    pub records: Vec<MetadataRecordRow>,
}

/// The state of a broker in the quorum (Kafka's `QuorumState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum QuorumState {
    /// It is not known yet.
    #[default]
    Unknown,
    /// Leads: the active controller.
    Leader,
    /// Follows the leader and votes.
    Follower,
    /// Reads the log and does not vote.
    Observer,
    /// Knows of no leader.
    Unattached,
    /// Asks whether it would be elected (KIP-996).
    Prospective,
    /// Asks for votes.
    Candidate,
    /// Has led this epoch and no longer leads.
    Resigned,
}

/// Whether a broker can reach the other voters; an observer, the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum QuorumReachability {
    /// It reaches a majority of the voters, itself included.
    #[default]
    Majority,
    /// It runs, and too few voters run or can be reached.
    Minority,
    Suspended,
    /// Its process is gone.
    Down,
    /// Nothing reports whether it runs.
    Unknown,
}

/// The state of one broker in the quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumMemberView {
    pub broker: BrokerId,
    /// Whether it votes.
    pub is_voter: bool,
    /// Its state, or its last one.
    pub state: QuorumState,
    /// Whether it can reach a majority.
    pub reach: QuorumReachability,
    /// Links to other voters that are cut.
    pub cut_from: Vec<BrokerId>,
    pub epoch: i32,
    /// The leader it knows.
    pub leader: Option<BrokerId>,
    /// The candidate that it voted for in its epoch.
    pub voted_for: Option<BrokerId>,
    /// The first offset of its log.
    pub log_start: i64,
    /// The offset after its last record.
    pub log_end: i64,
    /// The high watermark that it knows.
    pub high_watermark: i64,
    /// The newest epochs of its log, each with its first offset.
    pub epochs: Vec<(i32, i64)>,
    /// The offset at which its log diverges from the leader's, if it does: it will be truncated to
    /// here.
    pub cut_at: Option<i64>,
    /// Records of the leader that it does not have; `None` while there is no leader.
    pub behind: Option<u64>,
    /// The end of its latest snapshot of the metadata.
    pub snapshot_end: Option<i64>,
    /// How many elections it has lost in a row.
    pub failed_elections: u32,
    /// When it becomes a candidate, ends its candidacy or resigns, unless something happens first.
    pub timer: Option<NextBrokerTimer>,
    /// The time of its last fetch, as the leader recorded it.
    pub fetched_ms: Option<u64>,
}

impl QuorumMemberView {
    /// A broker that has reported nothing yet.
    pub fn unreported(
        broker: BrokerId,
        is_voter: bool,
        reach: QuorumReachability,
    ) -> QuorumMemberView {
        QuorumMemberView {
            broker,
            is_voter,
            state: QuorumState::Unknown,
            reach,
            cut_from: Vec::new(),
            epoch: 0,
            leader: None,
            voted_for: None,
            log_start: 0,
            log_end: 0,
            high_watermark: 0,
            epochs: Vec::new(),
            cut_at: None,
            behind: None,
            snapshot_end: None,
            failed_elections: 0,
            timer: None,
            fetched_ms: None,
        }
    }

    /// Records of its log that are not committed.
    pub fn uncommitted_record_count(&self, committed: i64) -> u64 {
        u64::try_from(self.log_end - committed).unwrap_or(0)
    }

    /// The epoch of the record at an offset of its log.
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        if !(self.log_start..self.log_end).contains(&offset) {
            return None;
        }
        self.epochs.iter().rev().find(|(_, first)| *first <= offset).map(|(epoch, _)| *epoch)
    }
}

/// A present or former candidate, and the vote of each voter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CandidateVotes {
    pub candidate: BrokerId,
    /// The epoch it would lead.
    pub epoch: i32,
    /// It is a pre-vote (KIP-996).
    pub is_pre_vote: bool,
    /// It has won.
    pub is_won: bool,
    /// The voters by id, with the candidate.
    pub votes: Vec<(BrokerId, VoterAnswer)>,
}

impl CandidateVotes {
    /// How many votes it has.
    pub fn granted_count(&self) -> usize {
        self.votes.iter().filter(|(_, vote)| *vote == VoterAnswer::Granted).count()
    }
}

/// A voter's response to a candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VoterAnswer {
    Granted,
    /// The request is in flight.
    Requested,
    /// None: it was not asked, or its answer is no longer known.
    Unknown,
    /// No, for this reason: `it chose 3`.
    Refused(String),
    /// None: it is down or cannot be reached: `down`, `link is cut`.
    Silent(&'static str),
}

/// A vote that was requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoteHistoryEntry {
    pub at_ms: u64,
    /// The epoch of the election.
    pub epoch: i32,
    pub candidate: BrokerId,
    pub voter: BrokerId,
    /// It is a pre-vote.
    pub is_pre_vote: bool,
    /// The reason of a refusal; `None`: the vote was granted.
    pub rejection: Option<String>,
}

/// A request of the quorum that is in flight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InFlightQuorumRequestView {
    pub from: BrokerId,
    pub to: BrokerId,
    /// Its name: `VoterAnswer`.
    pub name: &'static str,
    /// Its contents: `epoch 12, log end 4,417`.
    pub detail: String,
    /// Why no response will arrive: `link is cut`.
    pub lost: Option<&'static str>,
}

/// The leader of an epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumLeaderTerm {
    pub epoch: i32,
    pub leader: BrokerId,
    pub from_ms: u64,
    /// When it ended; `None`: it still leads.
    pub until_ms: Option<u64>,
}

/// A record of the metadata log as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetadataRecordRow {
    pub offset: i64,
    /// The epoch of the leader that wrote it.
    pub epoch: i32,
    /// When it was first reported.
    pub at_ms: u64,
    /// Its contents: `orders-0 led by 3, ISR 3,1`.
    pub text: String,
    /// Whether a majority has it.
    pub is_committed: bool,
}

/// Why the quorum cannot decide: there is no leader, or the leader cannot reach a majority.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QuorumOutage {
    /// The epoch that is contested.
    pub epoch: i32,
    pub voters: usize,
    /// How many make a majority.
    pub needed: usize,
    /// How many are up.
    pub up: usize,
    /// The largest number of voters that can reach each other.
    pub reachable: usize,
    /// The leader that cannot reach a majority, and when it resigns.
    pub cut_off: Option<(BrokerId, Option<u64>)>,
    /// The candidates: the broker, its votes, and whether they are pre-votes; most votes first.
    pub candidates: Vec<(BrokerId, usize, bool)>,
    /// The votes of the epoch are split so that no candidate can win: how many each candidate has.
    pub split: Option<Vec<(BrokerId, usize)>>,
    /// The voter that becomes a candidate next, and when.
    pub next: Option<(BrokerId, u64)>,
}
