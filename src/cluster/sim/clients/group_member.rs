//! A group member that joins, leaves, crashes, restarts, stops for longer than its session timeout,
//! and processes slowly. Some members only read and commit; others write results and offsets in one
//! transaction (`processor`).
//!
//! Invariants: a member commits only processed records. After a certain time it stays in the group,
//! so that the group becomes stable.
//!
//! Not here: the guarantees of groups (`check`).

use super::processor::SimTransactionalProcessor;
use super::{ClientContext, SimClientId};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{ConsumerOptions, ConsumerRecord, OffsetResetStrategy};
use kafkarium_client::group::GroupConsumer;
use kafkarium_client::member::assignor::ClientSideAssignor;
use kafkarium_client::member::{
    GroupMemberClientEvent, GroupMemberClientOptions, GroupProtocolChoice,
};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::transaction::TxnProducerOptions;
use kafkarium_client::{Client, ConsumerErrorKind};
use kafkarium_protocol::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The longest wait of a fetch, in milliseconds.
const FETCH_MAX_WAIT_MS: u32 = 300;
/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// A member that failed joins again after this time, in milliseconds.
const REJOIN_DELAY_MS: u64 = 400;
/// Longer than any run, in milliseconds.
const NEVER_MS: u64 = 1 << 40;
/// How long a member may take to leave, in milliseconds.
const LEAVE_TIMEOUT_MS: u64 = 1_500;
/// This long after the last write, in milliseconds, a leader's responses cover all written records.
const SETTLING_MS: u64 = 100;
/// The most records that a member takes at a time.
const MAX_POLL_RECORDS: usize = 100;
/// Errors that a correct member can get: another process has its instance id, or its group has
/// changed to the other protocol since it was removed.
const EXPECTED_ERRORS: [ErrorCode; 3] =
    [ErrorCode::FencedInstanceId, ErrorCode::UnreleasedInstanceId, ErrorCode::GroupIdNotFound];

/// How members of a group share partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebalanceProtocol {
    /// The classic protocol: members first give up all partitions.
    Eager,
    /// The classic protocol: members give up only partitions that move (KIP-429).
    Cooperative,
    /// The coordinator assigns partitions (KIP-848).
    Consumer,
}

/// A member's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimMemberConfig {
    pub group: String,
    /// The topics that it reads.
    pub topics: Vec<String>,
    /// How the group shares them.
    pub rebalance_protocol: RebalanceProtocol,
    /// Other members use another protocol: the group's generations restart when it changes.
    pub is_mixed: bool,
    /// The instance id of a static member.
    pub instance: Option<String>,
    /// After this long without a heartbeat it is removed, in milliseconds.
    pub session_timeout_ms: u32,
    /// How long the others wait for it in a rebalance, in milliseconds.
    pub rebalance_timeout_ms: u32,
    /// How long it processes the records of a poll, in milliseconds.
    pub work_ms: u64,
    /// It is a member for about this long, then away for as long, in milliseconds; `None`: it
    /// stays.
    pub membership_ms: Option<u64>,
    /// It stalls after one in so many polls with records; 0 for never.
    pub stalls_one_in: u64,
    /// The topic that it writes results to in transactions, and its number of partitions.
    pub output: Option<(String, i32)>,
    /// When it first joins.
    pub from: Instant,
    /// From then on it stays.
    pub until: Instant,
}

/// A committed offset that a member knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimMemberCommittedOffset {
    pub partition: TopicPartition,
    /// The member's generation or epoch.
    pub generation: i32,
    /// The next offset to be read; `None` if nothing is committed.
    pub offset: Option<i64>,
    /// From an OffsetFetch response; else from an acknowledged commit.
    pub is_fetched: bool,
}

/// What a member believes it owns.
#[derive(Debug, Clone, Copy)]
pub struct OwnedPartitions<'a> {
    pub group: &'a str,
    pub member: &'a str,
    /// Its generation, or epoch.
    pub generation: i32,
    /// Whether the group's generations can restart.
    pub is_mixed: bool,
    pub owned: &'a BTreeSet<TopicPartition>,
}

#[derive(Debug, Clone)]
enum SimConsumerOrProcessor {
    Consumer(Box<GroupConsumer>),
    Processor(Box<SimTransactionalProcessor>),
}

/// A simulated member of a consumer group that joins, leaves, crashes and stalls.
#[derive(Debug, Clone)]
pub struct SimGroupMember {
    /// Its settings.
    pub config: SimMemberConfig,
    client: SimClientId,
    rng: Prng,
    worker: Option<SimConsumerOrProcessor>,
    /// How often it has started.
    starts: u32,
    /// When it joins or leaves next.
    next_change_at: Instant,
    is_leaving: bool,
    /// It leaves and does not return.
    is_retired: bool,
    /// When it has processed its records.
    works_until: Option<Instant>,
    stall: Option<Duration>,
    /// Since when no client writes to its topics.
    quiet_since: Option<Instant>,
    pub(super) violation: Option<String>,
    /// The committed offsets that it got, in order.
    pub known_offsets: Vec<SimMemberCommittedOffset>,
    known: BTreeMap<TopicPartition, i64>,
    /// How many records it has taken.
    pub records: u64,
}

impl SimGroupMember {
    /// A member that has not joined yet.
    pub fn new(client: SimClientId, config: SimMemberConfig, rng: Prng) -> SimGroupMember {
        let next_change_at = config.from;
        SimGroupMember {
            config,
            client,
            rng,
            worker: None,
            starts: 0,
            next_change_at,
            is_leaving: false,
            is_retired: false,
            works_until: None,
            stall: None,
            quiet_since: None,
            violation: None,
            known_offsets: Vec::new(),
            known: BTreeMap::new(),
            records: 0,
        }
    }

    /// Whether it writes results in transactions.
    pub(crate) fn is_processor(&self) -> bool {
        self.config.output.is_some()
    }

    /// Whether a call is its producer's, if it processes.
    pub(super) fn is_producer_request_id(call: u64) -> bool {
        !call.is_multiple_of(2)
    }

    /// The partitions that it believes it owns, and its generation; `None` while it has none.
    pub fn owned_partitions(&self) -> Option<OwnedPartitions<'_>> {
        let member = self.consumer()?.member();
        let generation = member.owned_partitions_generation()?;
        let SimMemberConfig { group, is_mixed, .. } = &self.config;
        Some(OwnedPartitions {
            group,
            member: member.id(),
            generation,
            is_mixed: *is_mixed,
            owned: member.owned_partitions(),
        })
    }

    fn consumer(&self) -> Option<&GroupConsumer> {
        match self.worker.as_ref()? {
            SimConsumerOrProcessor::Consumer(consumer) => Some(consumer),
            SimConsumerOrProcessor::Processor(processor) => Some(&processor.consumer),
        }
    }

    pub(super) fn state_machine_mut(&mut self) -> Option<&mut dyn Client> {
        match self.worker.as_mut()? {
            SimConsumerOrProcessor::Consumer(consumer) => Some(consumer.as_mut()),
            SimConsumerOrProcessor::Processor(processor) => Some(processor.as_mut()),
        }
    }

    pub(super) fn take_stall_duration(&mut self) -> Option<Duration> {
        self.stall.take()
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        if self.is_retired {
            return None;
        }
        let change = (self.worker.is_none() || self.next_change_at < self.config.until)
            .then_some(self.next_change_at);
        [change, self.works_until].into_iter().flatten().min()
    }

    /// Makes it leave its group for good.
    pub(crate) fn leave_permanently(&mut self) {
        self.is_retired = true;
        self.next_change_at = Instant::ZERO;
    }

    /// Whether it has to leave for good.
    pub(crate) fn must_leave(&self) -> bool {
        self.is_retired
    }

    /// What it still has to do after the last write to its topics.
    pub(super) fn describe_pending_work(&self, now: Instant) -> Option<String> {
        if self.is_retired {
            return self.worker.is_some().then(|| format!("to leave {}", self.config.group));
        }
        let quiet_since = match self.quiet_since {
            Some(since) if now >= self.config.until => since,
            _ => return Some("time left as a member".to_owned()),
        };
        let (Some(worker), Some(consumer)) = (&self.worker, self.consumer()) else {
            return Some(format!("to come back to {}", self.config.group));
        };

        let member = consumer.member();
        let has_joined = member.owned_partitions_generation().is_some();
        let settled_ms = quiet_since.plus_millis(SETTLING_MS).as_millis();
        let is_at_end = consumer.is_at_end() && consumer.is_transaction_free_since(settled_ms);
        let has_read_all = member.owned_partitions().is_empty() || is_at_end;
        let is_idle = match worker {
            SimConsumerOrProcessor::Consumer(_) => member.has_committed_all(),
            SimConsumerOrProcessor::Processor(processor) => processor.is_idle(),
        };

        if has_joined && has_read_all && is_idle && self.works_until.is_none() {
            return None;
        }
        Some(format!("work to do in {}", self.config.group))
    }

    pub(super) fn is_done(&self, now: Instant) -> bool {
        self.describe_pending_work(now).is_none()
    }

    /// Joins or leaves if it is time for that, and finishes the records whose processing time is
    /// over.
    pub(super) fn feed_client(&mut self, cx: &ClientContext) {
        let now = cx.now;
        self.quiet_since = cx.is_source_quiet.then(|| self.quiet_since.unwrap_or(now));

        if self.is_retired {
            self.leave_group(now);
            return;
        }
        if self.next_change_at <= now {
            self.join_or_leave(now);
        }

        if self.works_until.is_some_and(|at| at <= now) {
            self.works_until = None;
            if let Some(SimConsumerOrProcessor::Consumer(consumer)) = &mut self.worker {
                consumer.mark_processed();
            }
        }

        if self.works_until.is_none()
            && !self.is_leaving
            && let Some(SimConsumerOrProcessor::Processor(processor)) = &mut self.worker
        {
            processor.begin_transaction(cx.wall);
        }
    }

    fn leave_group(&mut self, now: Instant) {
        match &mut self.worker {
            Some(SimConsumerOrProcessor::Consumer(consumer)) => {
                consumer.leave(now.as_millis(), LEAVE_TIMEOUT_MS)
            }
            Some(SimConsumerOrProcessor::Processor(processor)) => {
                processor.consumer.leave(now.as_millis(), LEAVE_TIMEOUT_MS)
            }
            None => {}
        }
    }

    /// It has left, or the coordinator refused it.
    fn on_member_exit(&mut self, now: Instant) {
        let failure = self.consumer().and_then(|consumer| consumer.member().fatal_error()).cloned();
        if let Some(failure) = failure {
            if !matches!(failure.kind, ConsumerErrorKind::Broker(code) if EXPECTED_ERRORS.contains(&code))
            {
                self.violation
                    .get_or_insert(format!("a member that does everything right got {failure}"));
            }
            self.next_change_at = now.plus_millis(REJOIN_DELAY_MS);
        }

        self.next_change_at =
            self.next_change_at.min(self.config.until.max(now.plus_millis(REJOIN_DELAY_MS)));
        self.stop_client();
    }

    fn stop_client(&mut self) {
        self.worker = None;
        self.works_until = None;
        self.is_leaving = false;
        self.known.clear();
    }

    /// Starts a client if none runs. Otherwise the member leaves or crashes, unless it has to stay
    /// by now.
    fn join_or_leave(&mut self, now: Instant) {
        let membership_ms = match self.config.membership_ms {
            Some(typical_ms) => self.rng.next_between(typical_ms / 2, typical_ms * 2),
            None => NEVER_MS,
        };

        if self.worker.is_none() {
            self.worker = Some(self.build_client());
            self.next_change_at = now.plus_millis(membership_ms);
        } else if now < self.config.until {
            self.next_change_at = now.plus_millis(membership_ms).min(self.config.until);
            match &mut self.worker {
                // A member that has not finished leaving loses its connections.
                Some(SimConsumerOrProcessor::Consumer(consumer))
                    if !self.is_leaving && self.rng.chance(1, 2) =>
                {
                    consumer.leave(now.as_millis(), LEAVE_TIMEOUT_MS);
                    self.is_leaving = true;
                }
                _ => self.stop_client(),
            }
        } else {
            self.next_change_at = now.plus_millis(NEVER_MS);
        }
    }

    /// A new process of this member: a consumer, with a transactional producer if it has an output
    /// topic.
    fn build_client(&mut self) -> SimConsumerOrProcessor {
        self.starts += 1;
        let config = &self.config;
        let protocol = match config.rebalance_protocol {
            RebalanceProtocol::Eager | RebalanceProtocol::Cooperative => {
                GroupProtocolChoice::Classic
            }
            RebalanceProtocol::Consumer => GroupProtocolChoice::Consumer {
                member_id: format!("{}-{}-{}", config.group, self.client.0, self.starts),
            },
        };
        let assignors = match config.rebalance_protocol {
            RebalanceProtocol::Cooperative => vec![ClientSideAssignor::CooperativeSticky],
            RebalanceProtocol::Eager | RebalanceProtocol::Consumer => {
                vec![ClientSideAssignor::Range, ClientSideAssignor::RoundRobin]
            }
        };

        let member = GroupMemberClientOptions {
            protocol,
            assignors,
            instance_id: config.instance.clone(),
            session_timeout_ms: config.session_timeout_ms,
            heartbeat_interval_ms: config.session_timeout_ms / 4,
            rebalance_timeout_ms: config.rebalance_timeout_ms,
            auto_commit_interval_ms: (!self.is_processor()).then_some(500),
            ..GroupMemberClientOptions::new(&config.group, &config.topics)
        };

        let options = ConsumerOptions {
            max_wait_ms: FETCH_MAX_WAIT_MS,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            reset: OffsetResetStrategy::Earliest,
            read_committed: true,
            ..ConsumerOptions::default()
        };
        let consumer = GroupConsumer::new(member, options);

        match &config.output {
            None => SimConsumerOrProcessor::Consumer(Box::new(consumer)),
            Some((topic, partitions)) => {
                let options = TxnProducerOptions {
                    transactional_id: format!("{}-{}", config.group, self.client.0),
                    transaction_timeout_ms: i32::try_from(config.session_timeout_ms)
                        .expect("a few seconds"),
                    request_timeout_ms: REQUEST_TIMEOUT_MS,
                    retry_backoff_ms: 50,
                };
                SimConsumerOrProcessor::Processor(Box::new(SimTransactionalProcessor::new(
                    consumer,
                    options,
                    config.group.clone(),
                    (topic.clone(), *partitions),
                )))
            }
        }
    }

    /// Takes the client's events and errors, and new records unless it still processes some. A
    /// processor restarts if it cannot know whether its open transaction commits.
    pub(super) fn collect_results(
        &mut self,
        cx: &mut ClientContext,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        let now = cx.now;
        if self.consumer().is_some_and(|consumer| consumer.member().has_left_or_failed()) {
            self.on_member_exit(now);
            return;
        }

        let can_take = self.works_until.is_none() && !self.is_leaving;
        let Some(worker) = &mut self.worker else { return };
        let (events, errors, taken) = match worker {
            SimConsumerOrProcessor::Consumer(consumer) => {
                let events = consumer.take_events();
                let errors = consumer.take_errors();
                let taken: Vec<ConsumerRecord> =
                    if can_take { consumer.take_records(MAX_POLL_RECORDS) } else { Vec::new() };
                if can_take && taken.is_empty() {
                    // A position that was found without a record is committed too.
                    consumer.mark_processed();
                }
                (events, errors, taken.len())
            }
            SimConsumerOrProcessor::Processor(processor) => {
                let (events, has_lost) = processor.take_events();
                let errors = processor.consumer.take_errors();
                let must_restart = processor.handle_transaction_outcome(trace) || has_lost;
                if must_restart {
                    self.next_change_at = now.plus_millis(REJOIN_DELAY_MS);
                    self.stop_client();
                    return;
                }

                let taken = if can_take { processor.take_input_records() } else { 0 };
                (events, errors, taken)
            }
        };

        self.records += taken as u64;
        if let Some(error) = errors.into_iter().next() {
            self.violation.get_or_insert(format!("a member of a group got {error}"));
        }
        self.record_events(&events, trace);
        self.record_acknowledged_commits();

        if taken > 0 {
            let work_ms = if now < self.config.until { self.config.work_ms } else { 1 };
            self.works_until = Some(now.plus_millis(work_ms.max(1)));
            self.maybe_stall(now);
        }
    }

    fn maybe_stall(&mut self, now: Instant) {
        if self.config.stalls_one_in == 0 || !self.rng.chance(1, self.config.stalls_one_in) {
            return;
        }
        let session_ms = u64::from(self.config.session_timeout_ms);
        let pause_ms = self.rng.next_between(session_ms / 2, session_ms * 3);
        if now.plus_millis(pause_ms) < self.config.until {
            self.stall = Some(Duration::from_millis(pause_ms));
        }
    }

    /// Traces the member's events, and stores the committed offset that it has fetched for each
    /// newly assigned partition.
    fn record_events(
        &mut self,
        events: &[GroupMemberClientEvent],
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        for event in events {
            match event {
                GroupMemberClientEvent::Joined { generation, partitions } => {
                    trace(format_args!(
                        "is in generation {generation} of {} with {partitions}",
                        self.config.group
                    ));
                }
                GroupMemberClientEvent::Assigned(assigned) => {
                    let generation =
                        self.consumer().map_or(-1, |consumer| consumer.member().generation());
                    for (partition, position) in assigned {
                        let offset = position.map(|position| position.offset);
                        let partition = partition.clone();
                        trace(format_args!(
                            "continues in {partition} at {offset:?} in generation {generation}"
                        ));
                        if let Some(offset) = offset {
                            self.known.insert(partition.clone(), offset);
                        }

                        // It can continue at a position that it has not committed, so only the
                        // coordinator's response counts.
                        let fetched = self.consumer().and_then(|consumer| {
                            consumer.member().last_fetched_committed_offset(&partition)
                        });
                        let offset = fetched.filter(|offset| *offset >= 0);
                        self.known_offsets.push(SimMemberCommittedOffset {
                            partition,
                            generation,
                            offset,
                            is_fetched: true,
                        });
                    }
                }
                GroupMemberClientEvent::Revoked(partitions)
                | GroupMemberClientEvent::Lost(partitions) => {
                    trace(format_args!("gives up {} partitions", partitions.len()));
                }
                GroupMemberClientEvent::Warning(what) => trace(format_args!("{what}")),
            }
        }
    }

    /// Stores the offsets whose commit was acknowledged since the last call.
    fn record_acknowledged_commits(&mut self) {
        let committed: Vec<(TopicPartition, i64)> = match &mut self.worker {
            Some(SimConsumerOrProcessor::Consumer(consumer)) => consumer
                .member()
                .committed_offsets()
                .map(|(partition, position)| (partition.clone(), position.offset))
                .collect(),
            Some(SimConsumerOrProcessor::Processor(processor)) => {
                let Some((generation, positions)) = processor.take_committed_offsets() else {
                    return;
                };
                let known_offsets =
                    positions.into_iter().map(|(partition, position)| SimMemberCommittedOffset {
                        partition,
                        generation,
                        offset: Some(position.offset),
                        is_fetched: false,
                    });
                self.known_offsets.extend(known_offsets);
                return;
            }
            None => return,
        };

        // A consumer returns all its committed offsets each time, so only the changed ones are new.
        let generation = self.consumer().map_or(-1, |consumer| consumer.member().generation());
        self.known.retain(|partition, _| committed.iter().any(|(known, _)| known == partition));
        for (partition, offset) in committed {
            if self.known.insert(partition.clone(), offset) != Some(offset) {
                self.known_offsets.push(SimMemberCommittedOffset {
                    partition,
                    generation,
                    offset: Some(offset),
                    is_fetched: false,
                });
            }
        }
    }
}
