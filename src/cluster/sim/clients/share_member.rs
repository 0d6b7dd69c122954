//! A member of a share group (KIP-932) that leaves, loses its connections, or is replaced by
//! another member while it still holds records. It accepts most records and releases some. For
//! others it sends no acknowledgement, or one that is too late.
//!
//! Invariant: after a certain time it stays and accepts every record, so that the group reaches the
//! end.
//!
//! Not here: the guarantees of share groups (`check/share_groups`).

use super::{ClientContext, SimClientId};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_client::Client;
use kafkarium_client::share::{
    AcknowledgeType, AcquiredOffsetRange, CompletedShareAck, ShareAckOutcome, ShareConsumer,
    ShareConsumerOptions,
};

/// The longest wait of a fetch, in milliseconds.
const FETCH_MAX_WAIT_MS: u32 = 300;
/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// It gets about so many records at once.
const RECORDS_MAX: i32 = 20;
/// A member that left returns after this time, in milliseconds.
const REJOIN_DELAY_MS: u64 = 400;
/// Longer than any run, in milliseconds.
const NEVER_MS: u64 = 1 << 40;

/// The settings of a share group's member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimShareMemberConfig {
    pub group: String,
    /// The topic that it reads.
    pub topic: String,
    /// How long it processes records at most, in milliseconds.
    pub work_ms: u64,
    /// Whether it fetches more records before it has acknowledged all.
    pub reads_ahead: bool,
    /// How long it holds a record at most, in milliseconds, before others get it.
    pub lock_ms: u64,
    /// It is a member for about this long, in milliseconds; `None`: it stays.
    pub membership_ms: Option<u64>,
    /// When it first joins.
    pub from: Instant,
    /// From then on it stays.
    pub until: Instant,
}

/// An acknowledgement that a member sends once it has processed the records.
#[derive(Debug, Clone)]
struct PlannedShareAck {
    at: Instant,
    range: AcquiredOffsetRange,
    ack_type: AcknowledgeType,
}

/// A simulated member of a share group that accepts, releases or ignores the records it gets.
#[derive(Debug, Clone)]
pub struct SimShareMember {
    /// Its settings.
    pub config: SimShareMemberConfig,
    client: SimClientId,
    rng: Prng,
    consumer: Option<ShareConsumer>,
    last_call: u64,
    starts: u32,
    /// When it joins or leaves next.
    next_change_at: Instant,
    is_retired: bool,
    planned_acks: Vec<PlannedShareAck>,
    pub(super) violation: Option<String>,
    /// All deliveries to it, in order.
    pub delivered: Vec<AcquiredOffsetRange>,
    /// Results of its acknowledgements, in order.
    pub ack_results: Vec<CompletedShareAck>,
}

impl SimShareMember {
    /// A member that has not joined yet.
    pub fn new(client: SimClientId, config: SimShareMemberConfig, rng: Prng) -> SimShareMember {
        let next_change_at = config.from;
        SimShareMember {
            config,
            client,
            rng,
            consumer: None,
            last_call: 0,
            starts: 0,
            next_change_at,
            is_retired: false,
            planned_acks: Vec::new(),
            violation: None,
            delivered: Vec::new(),
            ack_results: Vec::new(),
        }
    }

    /// The records it has not acknowledged.
    pub(crate) fn unacknowledged_ranges(&self) -> &[AcquiredOffsetRange] {
        self.consumer.as_ref().map_or(&[], ShareConsumer::unacknowledged_ranges)
    }

    /// Makes it leave its group for good.
    pub(crate) fn leave_permanently(&mut self) {
        self.is_retired = true;
    }

    /// Whether it has to leave for good.
    pub(crate) fn must_leave(&self) -> bool {
        self.is_retired
    }

    /// What it still has to do. Only the brokers know whether its group is done with all records.
    pub(super) fn describe_pending_work(&self, now: Instant) -> Option<String> {
        if self.is_retired {
            return self.consumer.is_some().then(|| format!("to leave {}", self.config.group));
        }
        (now < self.config.until).then(|| "time left as a member of a share group".to_owned())
    }

    pub(super) fn state_machine_mut(&mut self) -> Option<&mut dyn Client> {
        self.consumer.as_mut().map(|consumer| consumer as &mut dyn Client)
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        if self.is_retired {
            return None;
        }
        let change = (self.consumer.is_none() || self.next_change_at < self.config.until)
            .then_some(self.next_change_at);
        self.planned_acks.iter().map(|ack| ack.at).chain(change).min()
    }

    pub(super) fn feed_client(&mut self, now: Instant) {
        if self.is_retired {
            if let Some(consumer) = &mut self.consumer {
                consumer.leave();
            }
            return;
        }
        if self.next_change_at <= now {
            self.join_or_leave(now);
        }

        let due: Vec<PlannedShareAck> =
            self.planned_acks.extract_if(.., |ack| ack.at <= now).collect();
        let Some(consumer) = &mut self.consumer else { return };
        for ack in due {
            consumer.acknowledge(&ack.range, ack.ack_type);
        }
        consumer.set_fetch_paused(!self.config.reads_ahead && !self.planned_acks.is_empty());
    }

    fn join_or_leave(&mut self, now: Instant) {
        let membership_ms = match self.config.membership_ms {
            Some(typical_ms) => self.rng.next_between(typical_ms / 2, typical_ms * 2),
            None => NEVER_MS,
        };
        self.next_change_at = now.plus_millis(membership_ms);

        let is_over = now >= self.config.until;
        match &mut self.consumer {
            None => self.start_client(),
            Some(_) if is_over => self.next_change_at = now.plus_millis(NEVER_MS),
            Some(consumer) => match self.rng.next_below(3) {
                0 => consumer.leave(),
                // Its connections end, and it returns soon.
                1 => self.stop_client(now),
                // Another member takes over its connections without a leave.
                _ => {
                    self.stop_client(now);
                    self.next_change_at = now.plus_millis(membership_ms);
                    self.start_client();
                }
            },
        }
    }

    fn start_client(&mut self) {
        self.starts += 1;
        let options = ShareConsumerOptions {
            group: self.config.group.clone(),
            member_id: format!("{}-{}-{}", self.config.group, self.client.0, self.starts),
            topics: vec![self.config.topic.clone()],
            max_wait_ms: FETCH_MAX_WAIT_MS,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            max_records: RECORDS_MAX,
            keeps_records: false,
            refuses_gaps: true,
        };
        self.consumer = Some(ShareConsumer::new(options, self.last_call));
    }

    fn stop_client(&mut self, now: Instant) {
        if let Some(consumer) = self.consumer.take() {
            self.last_call = consumer.last_request_id();
            self.ack_results.extend(consumer.close_without_leaving(now.as_millis()));
        }
        self.planned_acks.clear();
        self.next_change_at = now.plus_millis(REJOIN_DELAY_MS);
    }

    /// Keeps the results of acknowledgements and the new deliveries for the rules, and plans how it
    /// acknowledges each delivery.
    pub(super) fn collect_results(
        &mut self,
        cx: &ClientContext,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        let now = cx.now;
        let Some(consumer) = &mut self.consumer else { return };
        let delivered = consumer.take_acquired_ranges();
        let settled = consumer.take_ack_results();
        let errors = consumer.take_unexpected_errors();
        let has_left = consumer.has_left();

        if let Some(error) = errors.into_iter().next() {
            self.violation.get_or_insert(format!("a member of a share group got {error}"));
        }

        for CompletedShareAck { range, ack_type, outcome, .. } in &settled {
            let outcome = match outcome {
                ShareAckOutcome::Stored => "stored",
                ShareAckOutcome::Invalid => "rejected",
                ShareAckOutcome::Unknown => "unknown",
            };
            let first = range.first;
            let last = range.last;
            let partition = &range.partition;
            let kind = *ack_type as i8;
            trace(format_args!(
                "acknowledges {first} to {last} of {partition} with type {kind}: {outcome}"
            ));
        }
        self.ack_results.extend(settled);

        for range in &delivered {
            trace(format_args!(
                "is given {} to {} of {} for the {}. time",
                range.first, range.last, range.partition, range.delivery_count
            ));
            self.plan_ack(now, range);
        }
        self.delivered.extend(delivered);

        if has_left {
            self.stop_client(now);
        }
    }

    /// Plans its acknowledgement of new records.
    fn plan_ack(&mut self, now: Instant, delivery: &AcquiredOffsetRange) {
        let mut plan =
            |at, range, ack_type| self.planned_acks.push(PlannedShareAck { at, range, ack_type });
        if now >= self.config.until {
            plan(now.plus_millis(1), delivery.clone(), AcknowledgeType::Accept);
            return;
        }

        let at = now.plus_millis(self.rng.next_between(1, self.config.work_ms));
        match self.rng.next_below(20) {
            // No acknowledgement: others get them after the lock.
            0 => {}
            // The acknowledgement comes after the lock has expired.
            1 => {
                let late_ms = self.rng.next_between(self.config.lock_ms, 2 * self.config.lock_ms);
                plan(now.plus_millis(late_ms), delivery.clone(), AcknowledgeType::Accept);
            }
            2 => plan(at, delivery.clone(), AcknowledgeType::Release),
            3 if delivery.first < delivery.last => {
                let middle = delivery.first + (delivery.last - delivery.first) / 2;
                let first_half = AcquiredOffsetRange { last: middle, ..delivery.clone() };
                let second_half = AcquiredOffsetRange { first: middle + 1, ..delivery.clone() };
                plan(at, first_half, AcknowledgeType::Accept);
                plan(at, second_half, AcknowledgeType::Release);
            }
            _ => plan(at, delivery.clone(), AcknowledgeType::Accept),
        }
    }
}
