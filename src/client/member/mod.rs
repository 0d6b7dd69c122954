//! A member of a consumer group, with the classic protocol (`classic`) or the consumer protocol of KIP-848 (`reconcile`). It finds its coordinator,
//! joins, sends heartbeats and commits offsets. It joins again by itself after its coordinator has died, the group has rebalanced, or the coordinator
//! no longer knows it. It reports its assigned partitions with their start offsets, and the partitions that it has to revoke.
//!
//! Invariants: offsets of processed records are committed before a partition is revoked or the member leaves, unless the coordinator is unreachable
//! for half the rebalance timeout. The member never commits offsets of partitions that it does not own. After `FENCED_INSTANCE_ID` or another fatal
//! error it ends with a reason.
//!
//! Not here: fetching (`client::group` connects this with the consumer), the assignment (`assignor`), and static members that are away: they keep
//! their partitions because they do not leave.

pub mod assignor;
mod classic;
mod coordinator;
mod offsets;
mod reconcile;
#[cfg(test)]
mod tests;

use crate::client::metadata::TopicPartition;
use crate::client::{Answer, Call, Machine, Target, Turn};
use crate::protocol::codec::{Request, Response};
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet};
use assignor::Assignor;
use classic::Classic;
use reconcile::Reconciling;

/// The group protocol (`group.protocol`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Protocol {
    /// The group's leader computes the assignment, and all members join again for another one.
    Classic,
    /// The coordinator decides, and each member moves there by itself (KIP-848).
    Consumer {
        /// The member's id, which the caller chooses, unique for each member.
        member_id: String,
    },
}

/// How a member works.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberOptions {
    pub group: String,
    /// The topics that it subscribes to.
    pub topics: Vec<String>,
    pub protocol: Protocol,
    /// `group.instance.id`: a static member, which keeps its partitions if it returns within the session timeout.
    pub instance: Option<String>,
    /// `partition.assignment.strategy`, the best first, in the classic protocol. Rebalances are cooperative only if all of these are.
    pub assignors: Vec<Assignor>,
    /// After this time without a heartbeat the coordinator removes the member, in milliseconds (`session.timeout.ms`);
    /// in the protocol of KIP-848 the coordinator decides it.
    pub session_timeout_ms: u32,
    /// The time between two heartbeats, in milliseconds (`heartbeat.interval.ms`); in the protocol of KIP-848 until the
    /// coordinator returns another one.
    pub heartbeat_interval_ms: u32,
    /// How long the others wait for it in a rebalance, in milliseconds (`max.poll.interval.ms`).
    pub rebalance_timeout_ms: u32,
    /// The interval of commits, in milliseconds; `None`: only manual ones, and none in a rebalance or when it leaves.
    pub auto_commit_interval_ms: Option<u64>,
    /// How often the leader checks whether topics have changed, in milliseconds (`metadata.max.age.ms`).
    pub metadata_max_age_ms: u64,
}

impl MemberOptions {
    /// Kafka's values, for a group and its topics, but with more frequent metadata requests.
    pub fn new(group: &str, topics: &[String]) -> MemberOptions {
        MemberOptions {
            group: group.to_owned(),
            topics: topics.to_vec(),
            protocol: Protocol::Classic,
            instance: None,
            assignors: vec![Assignor::Range, Assignor::RoundRobin, Assignor::CooperativeSticky],
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 3_000,
            rebalance_timeout_ms: 300_000,
            auto_commit_interval_ms: Some(5_000),
            metadata_max_age_ms: 10_000,
        }
    }

    fn is_cooperative(&self) -> bool {
        self.assignors.iter().all(|assignor| assignor.is_cooperative())
    }
}

/// A place in a partition: the next offset to be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    pub offset: i64,
    /// The leader epoch of the record before it; −1 if not known.
    pub leader_epoch: i32,
}

/// The events of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// It is in a generation of the group; how many partitions it has in it.
    Joined {
        /// The generation; in the protocol of KIP-848 the member's epoch.
        generation: i32,
        partitions: usize,
    },
    /// New partitions, each with its committed offset.
    Assigned(SortedMap<TopicPartition, Option<Position>>),
    /// Revoked partitions. Their processed offsets are committed before another member gets them.
    Revoked(SortedSet<TopicPartition>),
    /// The member was removed, so other members may have these partitions already. Nothing can be committed for them.
    Lost(SortedSet<TopicPartition>),
    /// A temporary error.
    Trouble(String),
}

impl std::fmt::Display for Event {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Event::Joined { generation, partitions } => {
                write!(f, "joins generation {generation} with {partitions} partitions")
            }
            Event::Assigned(partitions) => write!(f, "is assigned {} partitions", partitions.len()),
            Event::Revoked(partitions) => write!(f, "revokes {} partitions", partitions.len()),
            Event::Lost(partitions) => write!(f, "loses {} partitions", partitions.len()),
            Event::Trouble(reason) => f.write_str(reason),
        }
    }
}

/// The purpose of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Pending {
    Coordinator,
    Join,
    /// The leader reads the topics to assign their partitions.
    Topics,
    Sync,
    Heartbeat {
        generation: i32,
    },
    /// In the protocol of KIP-848, with the partitions that it reports.
    Reconcile {
        epoch: i32,
        owned: Option<SortedSet<TopicPartition>>,
    },
    /// The names of the topics in an assignment.
    Names,
    Fetch {
        generation: i32,
        partitions: SortedSet<TopicPartition>,
    },
    Commit {
        generation: i32,
        positions: SortedMap<TopicPartition, Position>,
    },
    /// The leader checks whether topics have changed.
    Watch {
        generation: i32,
    },
    /// A leader that came back asks what the members have.
    Kept {
        generation: i32,
    },
    Leave,
}

/// How it ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leaving {
    No,
    /// Since the moment in milliseconds until which it may try.
    Until(u64),
    /// It has left, or cannot be a member.
    Gone,
}

/// See the module.
#[derive(Debug, Clone)]
pub struct Member {
    options: MemberOptions,
    calls: SortedMap<u64, Pending>,
    last_call: u64,
    coordinator: Option<BrokerId>,
    /// Before this nothing that failed is tried again.
    not_before_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
    classic: Classic,
    reconciling: Reconciling,
    /// Empty until the coordinator gave one.
    member_id: String,
    /// −1 outside of any.
    generation: i32,
    owned: SortedSet<TopicPartition>,
    /// Owned partitions whose committed offsets are not known yet.
    unplaced: SortedSet<TopicPartition>,
    /// Revoked partitions whose offsets are not committed yet.
    leaving_hand: SortedSet<TopicPartition>,
    processed: SortedMap<TopicPartition, Position>,
    committed: SortedMap<TopicPartition, Position>,
    /// The committed offsets of the assigned partitions, from the coordinator.
    answered: SortedMap<TopicPartition, i64>,
    commit_at_ms: u64,
    commits_by_hand: bool,
    leaving: Leaving,
    failure: Option<String>,
    events: Vec<Event>,
}

/// Wait before a repetition, in milliseconds (`retry.backoff.ms`).
const RETRY_BACKOFF_MS: u64 = 100;
/// How long to wait for a response, in milliseconds; a JoinGroup may take longer by a rebalance.
const TIMEOUT_MS: u64 = 5_000;

impl Member {
    /// A member that is in no group yet.
    pub fn new(options: MemberOptions) -> Member {
        let member_id = match &options.protocol {
            Protocol::Classic => String::new(),
            Protocol::Consumer { member_id } => member_id.clone(),
        };
        Member {
            options,
            calls: SortedMap::new(),
            last_call: 0,
            coordinator: None,
            not_before_ms: 0,
            addresses: Vec::new(),
            classic: Classic::default(),
            reconciling: Reconciling::default(),
            member_id,
            generation: -1,
            owned: SortedSet::new(),
            unplaced: SortedSet::new(),
            leaving_hand: SortedSet::new(),
            processed: SortedMap::new(),
            committed: SortedMap::new(),
            answered: SortedMap::new(),
            commit_at_ms: 0,
            commits_by_hand: false,
            leaving: Leaving::No,
            failure: None,
            events: Vec::new(),
        }
    }

    /// The events since the last call, in order.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// Its partitions.
    pub fn owned(&self) -> &SortedSet<TopicPartition> {
        &self.owned
    }

    /// Its id, once the coordinator gave it one.
    pub fn id(&self) -> &str {
        &self.member_id
    }

    /// Its `group.instance.id`, if it is a static member.
    pub fn instance_id(&self) -> Option<&str> {
        self.options.instance.as_deref()
    }

    /// The generation it is in, or its epoch in the protocol of KIP-848; −1 outside of any.
    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// The generation of the partitions in [`owned`](Member::owned) (with KIP-848 the epoch); `None` if other members
    /// may already have them.
    pub fn believes_in(&self) -> Option<i32> {
        self.is_in_generation().then_some(self.generation)
    }

    /// The group coordinator, if it is known.
    pub fn coordinator(&self) -> Option<BrokerId> {
        self.coordinator
    }

    /// Notes that the records before a position are processed. Ignored for partitions that it does not own.
    pub fn processed(&mut self, partition: &TopicPartition, position: Position) {
        if self.owned.contains(partition) || self.leaving_hand.contains(partition) {
            self.processed.insert(partition.clone(), position);
        }
    }

    /// The committed offset that the coordinator returned last for a partition; −1: none is committed.
    pub fn answered(&self, partition: &TopicPartition) -> Option<i64> {
        self.answered.get(partition).copied()
    }

    /// The last known committed offsets of its partitions.
    pub fn committed(&self) -> impl Iterator<Item = (&TopicPartition, Position)> {
        self.committed.iter().map(|(partition, position)| (partition, *position))
    }

    /// Commits processed offsets as soon as possible.
    pub fn commit(&mut self) {
        self.commits_by_hand = true;
    }

    /// Whether all processed offsets are committed.
    pub fn is_committed(&self) -> bool {
        !self.is_dirty() && !self.calls.values().any(|pending| matches!(pending, Pending::Commit { .. }))
    }

    /// Leaves the group: commits, unless the caller does, and sends a LeaveGroup request unless the member is static.
    /// It has ended when [`is_gone`](Member::is_gone) is true, after `within_ms` milliseconds at most.
    pub fn leave(&mut self, now_ms: u64, within_ms: u64) {
        if self.leaving == Leaving::No {
            self.leaving = Leaving::Until(now_ms + within_ms);
        }
    }

    /// Whether it has ended: it has left, or [`failure`](Member::failure) has the reason why it cannot be a member.
    pub fn is_gone(&self) -> bool {
        self.leaving == Leaving::Gone
    }

    /// Why it cannot be a member.
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    fn call(&mut self, turn: &mut Turn, to: Target, request: Request, pending: Pending) {
        let timeout_ms = match pending {
            Pending::Join => TIMEOUT_MS + u64::from(self.options.rebalance_timeout_ms),
            Pending::Sync => TIMEOUT_MS.max(u64::from(self.options.rebalance_timeout_ms)),
            _ => TIMEOUT_MS,
        };
        self.last_call += 1;
        self.calls.insert(self.last_call, pending);
        turn.calls.push(Call { id: self.last_call, to, request, timeout_ms, expects_answer: true });
    }

    fn is_asking(&self, about: impl Fn(&Pending) -> bool) -> bool {
        self.calls.values().any(about)
    }

    /// It cannot be a member, and why.
    fn fail(&mut self, reason: String) {
        self.lose();
        self.failure = Some(reason);
        self.leaving = Leaving::Gone;
    }

    /// Whether it uses the protocol of KIP-848.
    fn reconciles(&self) -> bool {
        matches!(self.options.protocol, Protocol::Consumer { .. })
    }

    /// Whether the coordinator accepts its commits and heartbeats.
    fn is_in_generation(&self) -> bool {
        if self.reconciles() {
            self.generation > 0 && !self.reconciling.is_stale()
        } else {
            self.is_in_classic_generation()
        }
    }

    /// Whether it still commits processed records before it continues.
    fn is_releasing(&self) -> bool {
        if self.reconciles() { self.reconciling.is_releasing() } else { self.is_leaving_generation() }
    }

    /// Forgets the revoked partitions.
    fn forget_given_up(&mut self) {
        for partition in std::mem::take(&mut self.leaving_hand) {
            self.processed.remove(&partition);
            self.committed.remove(&partition);
        }
    }

    /// The latest time for the commit of processed offsets, in milliseconds.
    fn release_until_ms(&self, now_ms: u64) -> u64 {
        now_ms + u64::from(self.options.rebalance_timeout_ms / 2)
    }

    /// Stops reading partitions, whose processed offsets still have to be committed.
    fn give_up(&mut self, partitions: SortedSet<TopicPartition>) {
        if partitions.is_empty() {
            return;
        }
        self.owned.retain(|owned| !partitions.contains(owned));
        self.unplaced.retain(|unplaced| !partitions.contains(unplaced));
        self.leaving_hand.extend(partitions.iter().cloned());
        self.events.push(Event::Revoked(partitions));
    }

    /// Commits processed offsets until a time in milliseconds; true when that is done or no longer possible.
    fn has_released(&mut self, now_ms: u64, until_ms: u64, turn: &mut Turn) -> bool {
        let commits = self.options.auto_commit_interval_ms.is_some() || self.commits_by_hand;
        if commits && !self.is_committed() && now_ms < until_ms {
            turn.wake(until_ms);
            self.commit_dirty(now_ms, turn);
            return false;
        }
        true
    }

    /// The group has continued without it.
    fn lose(&mut self) {
        self.generation = -1;
        let mut lost = std::mem::take(&mut self.owned);
        lost.append(&mut self.leaving_hand);
        self.unplaced.clear();
        self.processed.clear();
        self.committed.clear();
        if !lost.is_empty() {
            self.events.push(Event::Lost(lost));
        }
    }

    fn leave_group(&mut self, now_ms: u64, until_ms: u64, turn: &mut Turn) {
        let commits = self.options.auto_commit_interval_ms.is_some() || self.commits_by_hand;
        let is_late = now_ms >= until_ms;
        if self.is_in_generation() && commits && !self.is_committed() && !is_late {
            turn.wake(until_ms);
            return self.commit_dirty(now_ms, turn);
        }
        let is_known = if self.reconciles() {
            self.generation >= 0
        } else {
            !self.member_id.is_empty() && self.options.instance.is_none()
        };
        match self.coordinator {
            Some(coordinator) if is_known && !is_late => {
                turn.wake(until_ms);
                if !self.is_asking(|pending| *pending == Pending::Leave) {
                    let request = if self.reconciles() { self.farewell_request() } else { self.leave_request() };
                    self.call(turn, Target::Coordinator(coordinator), request, Pending::Leave);
                }
            }
            _ => self.over(),
        }
    }

    fn over(&mut self) {
        self.leaving = Leaving::Gone;
        let mut owned = std::mem::take(&mut self.owned);
        owned.append(&mut self.leaving_hand);
        if !owned.is_empty() {
            self.events.push(Event::Revoked(owned));
        }
    }
}

impl Machine for Member {
    fn turn(&mut self, now_ms: u64) -> Turn {
        let mut turn = Turn { addresses: std::mem::take(&mut self.addresses), ..Turn::default() };
        match self.leaving {
            Leaving::Gone => return turn,
            Leaving::Until(until_ms) => {
                self.find_coordinator(now_ms, &mut turn);
                self.leave_group(now_ms, until_ms, &mut turn);
                return turn;
            }
            Leaving::No => {}
        }
        if self.find_coordinator(now_ms, &mut turn) {
            if self.reconciles() {
                self.reconcile(now_ms, &mut turn);
            } else {
                self.take_part(now_ms, &mut turn);
            }
            self.place(now_ms, &mut turn);
            self.commit_when_due(now_ms, &mut turn);
        }
        turn
    }

    fn answer(&mut self, now_ms: u64, call: u64, answer: Answer) {
        let Some(pending) = self.calls.remove(&call) else { return };
        if self.is_gone() {
            return;
        }
        let response: Option<Response> = match answer {
            Answer::Response(response) => Some(*response),
            Answer::Failed(_) => None,
        };
        let is_of_anybody =
            matches!(pending, Pending::Coordinator | Pending::Topics | Pending::Watch { .. } | Pending::Names);
        if response.is_none() && !is_of_anybody {
            self.forget_coordinator(now_ms);
        }
        match pending {
            Pending::Coordinator => self.on_coordinator(now_ms, response),
            Pending::Join => self.on_joined(now_ms, response),
            Pending::Topics => self.on_topics(now_ms, response),
            Pending::Sync => self.on_synced(now_ms, response),
            Pending::Heartbeat { generation } => self.on_heartbeat(now_ms, generation, response),
            Pending::Reconcile { epoch, owned } => self.on_reconciled(now_ms, epoch, owned, response),
            Pending::Names => self.on_names(now_ms, response),
            Pending::Fetch { generation, partitions } => self.on_offsets(now_ms, generation, &partitions, response),
            Pending::Commit { generation, positions } => self.on_committed(now_ms, generation, positions, response),
            Pending::Watch { generation } => self.on_watched(now_ms, generation, response),
            Pending::Kept { generation } => self.on_kept(now_ms, generation, response),
            Pending::Leave => self.over(),
        }
    }
}
