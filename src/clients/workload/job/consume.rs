//! The job that reads the records of a topic into a sink.
//!
//! Invariants: the records of a partition arrive in the order of their offsets. A member commits
//! only records that the sink has flushed, and leaves its group before the job is done. It joins
//! only once the topic is found, so a misspelt name causes no rebalance. Without a group, one
//! record at a time is decoded, and its key and value are not copied.
//!
//! Not here: fetching and the group protocols (`client`).

use super::read_bounds::{EndOffsetLookup, ReadEnd};
use super::read_warnings::ReadWarnings;
use super::topic_lookup::TopicLookup;
use super::{CHECK_INTERVAL_MS, JobFailure, JobOutcome, RecordSink};
use crate::COMMAND_TIMEOUT;
use crate::any_consumer::AnyConsumer;
use crate::stall::StallTimer;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{
    ConsumerOptions, ConsumerRecord, EndOffsetRule, FetchedBatch, ReadGap, ReadGaps, StartOffset,
};
use kafkarium_client::member::GroupMemberClientEvent;
use kafkarium_client::metadata::{INTERACTIVE_MAX_AGE_MS, TopicPartition};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError};
use kafkarium_command::positions::{ConsumeEndPosition, NumericTime};
use kafkarium_command::record_filter::{RecordFilter, UnseenFields};
use kafkarium_command::values::ConsumeStartPosition;
use kafkarium_command::{
    AutoOffsetReset, ConsumeOptions, Entrance, GroupMembershipArgs, GroupProtocolArg,
};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::records::{self, Record};
use kafkarium_view::cluster_api::Caller;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;

/// How long a member without partitions waits for some.
const NO_ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(5);
/// A member leaves a suspended coordinator after this many milliseconds, so that it can join at the
/// next one within [`COMMAND_TIMEOUT`].
const JOIN_TIMEOUT_MS: u64 = 20_000;
/// [`ReadUntil::Count`] has this long to reach the end once, also with a shorter timeout.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(5);
/// A job that follows until a time waits this much longer for the records of that time.
const LATE_RECORDS_WAIT: Duration = Duration::from_secs(1);
/// How long a member that has ended waits for its sink to deliver the rest of a record.
const LAST_FLUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// `fetch.max.bytes`. A job holds one response of each broker.
const FETCH_BYTES_MAX: u32 = 4 << 20;
/// The same for a member of a group, which decodes a whole response at once.
const GROUP_FETCH_BYTES_MAX: u32 = 1 << 20;

/// How many records a member of a share group gives to a sink that has any room.
const SHARE_RECORDS_PER_WRITE: usize = 8;
/// How many records such a member leaves unacknowledged until its reply. With more, a leader may
/// deliver no others (`group.share.partition.max.record.locks`).
const SHARE_RECORDS_DEFERRED_MAX: u64 = 99;

/// When a read ends, unless it reaches its largest number of records first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadUntil {
    /// At the end that every partition had when the read began.
    End,
    /// When no record has arrived for [`ConsumeJobOptions::stall_timeout`].
    Idle,
    /// When it is interrupted. It outlasts any outage.
    Interrupted,
    /// At the end of every partition, once at least `count` records match. It also waits for the
    /// topic. At the timeout, the count is enough.
    Count { count: u64, timeout: Duration },
}

/// What a [`ConsumeJob`] reads.
#[derive(Debug, Clone)]
pub struct ConsumeJobOptions {
    pub topic: String,
    pub consumer: ConsumerOptions,
    pub membership: GroupMembershipArgs,
    /// Selects the records for the sink.
    pub filter: RecordFilter,
    /// The most records for the sink.
    pub max_records: u64,
    pub until: ReadUntil,
    /// Where each partition ends, if before the end of its log. A member of a group has none.
    pub end: Option<ReadEnd>,
    /// The time for the whole job.
    pub within: Option<Duration>,
    /// The wall time at its start, in milliseconds since 1970. Only an `end` needs it.
    pub wall_ms: i64,
    /// The job is incomplete after this long without progress in its unfinished partitions.
    pub stall_timeout: Duration,
    /// Whether a rebalance of its group may take longer than that.
    pub waits_for_rebalance: bool,
    /// Whether a gap makes the job incomplete. If not, it is a warning.
    pub fails_at_gap: bool,
    /// The caller that gets all records in one reply. A member then commits only at its end, and
    /// the job ends without a commit if the caller hangs up.
    pub replies_to: Option<Caller>,
}

impl ConsumeJobOptions {
    /// The options for reading a topic to its end, without a group.
    pub fn new(topic: &str, consumer: ConsumerOptions) -> ConsumeJobOptions {
        ConsumeJobOptions {
            topic: topic.to_owned(),
            consumer,
            membership: GroupMembershipArgs::default(),
            filter: RecordFilter::default(),
            max_records: u64::MAX,
            until: ReadUntil::End,
            end: None,
            within: None,
            wall_ms: 0,
            stall_timeout: COMMAND_TIMEOUT,
            waits_for_rebalance: false,
            fails_at_gap: true,
            replies_to: None,
        }
    }

    /// The options of a command, with the defaults of its entrance. Times such as `5m` refer to
    /// `wall_ms`, in milliseconds since 1970.
    ///
    /// # Errors
    /// If its condition is invalid, or its end lies before its start.
    pub fn from_command(
        consume: &ConsumeOptions,
        entrance: Entrance,
        wall_ms: i64,
    ) -> Result<ConsumeJobOptions, String> {
        let consumer = ConsumerOptions {
            start: to_start_offset(consume.from, wall_ms),
            partitions: consume.partition.clone(),
            read_committed: consume.read_committed,
            rack: consume.rack.clone(),
            ..ConsumerOptions::default()
        };

        let end = match consume.until {
            Some(ConsumeEndPosition::Offset(offset)) => Some(ReadEnd::Offset(offset)),
            Some(ConsumeEndPosition::Time(time)) => {
                Some(ReadEnd::Timestamp(time.to_epoch_ms_in_utc(wall_ms)))
            }
            Some(ConsumeEndPosition::Latest) | None => None,
        };
        if end.is_some_and(|end| is_reversed(consumer.start, end)) {
            return Err("--until lies before --from, so there is nothing to read".to_owned());
        }

        let can_wait = entrance.defaults().waits_until_interrupted;
        let starts_at_end = consume.from == ConsumeStartPosition::Latest
            || consume.membership.reset == AutoOffsetReset::Latest;
        let waits = match consume.within {
            Some(_) => consume.follow || starts_at_end || consume.max.is_some(),
            None => can_wait && (consume.follow || starts_at_end),
        };
        let until = if consume.until == Some(ConsumeEndPosition::Latest) {
            ReadUntil::End
        } else if waits {
            ReadUntil::Interrupted
        } else if consume.follow {
            ReadUntil::Idle
        } else {
            ReadUntil::End
        };

        Ok(ConsumeJobOptions {
            membership: consume.membership.clone(),
            filter: consume.parse_filter(wall_ms)?,
            max_records: consume.max.unwrap_or(u64::MAX),
            until,
            end,
            within: consume.within,
            wall_ms,
            waits_for_rebalance: can_wait,
            fails_at_gap: consume.membership.group.is_none() && !consume.follow && !starts_at_end,
            ..ConsumeJobOptions::new(&consume.topic, consumer)
        })
    }

    fn follows(&self) -> bool {
        matches!(self.until, ReadUntil::Idle | ReadUntil::Interrupted)
    }

    /// The options that the job's consumer gets.
    fn for_consumer(&self) -> ConsumerOptions {
        let has_group = self.membership.group.is_some();
        let is_endless = self.end.is_none() && self.within.is_none();
        let end_rule = match self.until {
            ReadUntil::End => EndOffsetRule::Listed,
            ReadUntil::Interrupted if is_endless => EndOffsetRule::LastFetched,
            _ => EndOffsetRule::AtLeastListed,
        };

        ConsumerOptions {
            end_rule,
            reports_gaps: true,
            awaits_metadata_after_failure: true,
            raw_batches: !has_group,
            follows: self.follows(),
            max_bytes: if has_group { GROUP_FETCH_BYTES_MAX } else { FETCH_BYTES_MAX },
            metadata_max_age_ms: INTERACTIVE_MAX_AGE_MS,
            ..self.consumer.clone()
        }
    }

    /// Whether its start or its end is a number that may be a time.
    fn has_ambiguous_number(&self) -> bool {
        let may_be_time = |number| NumericTime::plausible(number).is_some();
        matches!(self.consumer.start, StartOffset::Offset(number) if may_be_time(number))
            || matches!(self.end, Some(ReadEnd::Offset(number)) if may_be_time(number))
    }

    /// Whether a member of a share group reads up to the ends at its start.
    fn needs_share_ends(&self) -> bool {
        let GroupMembershipArgs { group, protocol, .. } = &self.membership;
        let is_share_member = group.is_some() && *protocol == GroupProtocolArg::Share;
        is_share_member && self.until == ReadUntil::End
    }

    /// Whether it fails unless it gets its largest number of records in time.
    fn needs_max_records(&self) -> bool {
        self.within.is_some() && self.max_records < u64::MAX
    }
}

/// Whether an end lies before a start of the same kind.
fn is_reversed(start: StartOffset, end: ReadEnd) -> bool {
    match (start, end) {
        (StartOffset::Timestamp(start_ms), ReadEnd::Timestamp(end_ms)) => end_ms < start_ms,
        (StartOffset::Offset(start), ReadEnd::Offset(end)) => {
            match [start, end].map(NumericTime::plausible) {
                [Some(start), Some(end)] => end.epoch_ms < start.epoch_ms,
                [None, None] => end < start,
                _ => false,
            }
        }
        _ => false,
    }
}

/// Where a reader begins, at a wall time in milliseconds.
fn to_start_offset(from: ConsumeStartPosition, wall_ms: i64) -> StartOffset {
    match from {
        ConsumeStartPosition::Earliest => StartOffset::Earliest,
        ConsumeStartPosition::Latest => StartOffset::Latest,
        ConsumeStartPosition::Offset(offset) => StartOffset::Offset(offset),
        ConsumeStartPosition::Last(count) => StartOffset::LastRecords(count),
        ConsumeStartPosition::Time(time) => {
            StartOffset::Timestamp(time.to_epoch_ms_in_utc(wall_ms))
        }
    }
}

/// Whether the sink of a member keeps up with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SinkState {
    Ready,
    /// It has delivered its records, and takes no more for now.
    Blocked,
    /// It has not delivered all of its records yet.
    Flushing,
}

/// Reads the records of a topic into a sink.
///
/// Its driver runs it as a [`Client`] and calls [`deliver_records`](ConsumeJob::deliver_records) in
/// turn, until it [`is_done`](ConsumeJob::is_done).
#[derive(Debug, Clone)]
pub struct ConsumeJob<K> {
    pub sink: K,
    options: ConsumeJobOptions,
    consumer: AnyConsumer,
    lookup: TopicLookup,
    /// It runs instead of the consumer until the meaning of a number is known, or beside a member
    /// of a share group until that has its ends.
    end_lookup: Option<Box<EndOffsetLookup>>,
    /// Whether that lookup has yet to begin, because a share group's isolation level is unknown.
    awaits_isolation_level: bool,
    /// The partitions that have reached [`ConsumeJobOptions::end`].
    ended: BTreeSet<TopicPartition>,
    warnings: ReadWarnings,
    /// The gaps that are not reported yet, and the partitions of all gaps.
    gaps: ReadGaps,
    gap_partitions: BTreeSet<i32>,
    sink_state: SinkState,
    /// When it leaves its group at the latest, if it has ended while its sink was flushing.
    leave_at: Option<Instant>,
    unseen_fields: UnseenFields,
    stall: StallTimer,
    /// Whether it has ended because its leaders have returned nothing.
    pub(super) has_stalled: bool,
    /// The responses of a share group's leaders that have passed aborted records.
    skipping_responses: u64,
    /// The lag of its share group, if it has ended because the leaders had no records for it.
    remaining_lag: u64,
    scanned: u64,
    selected: u64,
    /// The partitions that are not read to their ends, with their positions.
    unfinished: Vec<(i32, Option<i64>)>,
    has_reached_end: bool,
    started_at: Instant,
    /// Since when it has been a member without partitions.
    unassigned_since: Option<Instant>,
    check_at: Instant,
    outcome: Option<JobOutcome>,
}

impl<K: RecordSink> ConsumeJob<K> {
    /// A job that has read nothing. `member_id` returns an id that no other member has, and `now`
    /// is the time on the driver's clock.
    pub fn new(
        options: ConsumeJobOptions,
        sink: K,
        member_id: impl FnOnce() -> String,
        now: Instant,
    ) -> ConsumeJob<K> {
        let consumer = options.for_consumer();
        let end_lookup = options
            .has_ambiguous_number()
            .then(|| Box::new(EndOffsetLookup::new(&options.topic, consumer.clone(), false)));

        let mut consumer =
            AnyConsumer::new(&options.topic, &options.membership, consumer, member_id);
        if let AnyConsumer::Group(member) = &mut consumer
            && !options.waits_for_rebalance
        {
            member.limit_request_timeout(JOIN_TIMEOUT_MS);
        }
        if let AnyConsumer::Share(member) = &mut consumer {
            member.adapt_to_output();
            member.enable_end_confirmation();
            if options.until != ReadUntil::Interrupted {
                member.enable_lag_lookup();
            }
        }

        ConsumeJob {
            sink,
            consumer,
            lookup: TopicLookup::new(&options.topic),
            end_lookup,
            awaits_isolation_level: options.needs_share_ends(),
            ended: BTreeSet::new(),
            warnings: ReadWarnings::default(),
            gaps: ReadGaps::default(),
            gap_partitions: BTreeSet::new(),
            sink_state: SinkState::Ready,
            leave_at: None,
            unseen_fields: options.filter.unseen_fields(),
            options,
            stall: StallTimer::default(),
            has_stalled: false,
            skipping_responses: 0,
            remaining_lag: 0,
            scanned: 0,
            selected: 0,
            unfinished: Vec::new(),
            has_reached_end: false,
            started_at: now,
            unassigned_since: None,
            check_at: now,
            outcome: None,
        }
    }

    pub fn topic(&self) -> &str {
        &self.options.topic
    }

    /// How many records it has read, whether or not they match its filter.
    pub fn scanned_count(&self) -> u64 {
        self.scanned
    }

    /// How many records it has given to its sink.
    pub fn selected_count(&self) -> u64 {
        self.selected
    }

    /// Where the read may differ from what its user meant, as far as that is known yet.
    pub fn warnings(&self) -> Vec<String> {
        let ConsumeJobOptions { topic, consumer, filter, membership, .. } = &self.options;
        let mut warnings = filter.warnings().to_vec();
        warnings.extend(self.warnings.of_positions(topic, consumer.start));
        if self.outcome.is_some() {
            warnings.extend(self.gaps.to_text());
        }

        if self.scanned > 0 && self.outcome == Some(JobOutcome::Complete) {
            warnings.extend(self.unseen_fields.warning());
        }
        if let Some(group) = &membership.group
            && self.selected < self.scanned
        {
            warnings.push(format!("{group} also moves past the records that --where leaves out"));
        }
        if let Some(group) = &membership.group
            && self.remaining_lag > 0
        {
            warnings.push(format!(
                "{group} still has a lag of {} in {topic}, but its leaders deliver no more \
                 records: other members may hold them, or a transaction blocks them",
                self.remaining_lag
            ));
        }
        warnings
    }

    /// The warning of the gaps since the last call, unless they make the job fail.
    pub fn take_gap_warning(&mut self) -> Option<String> {
        if self.options.fails_at_gap {
            return None;
        }
        std::mem::take(&mut self.gaps).to_text()
    }

    /// The warning that records of a share group come twice, once the lock of one has expired.
    pub fn repeat_warning(&self) -> Option<String> {
        let AnyConsumer::Share(member) = &self.consumer else { return None };
        let group = self.options.membership.group.as_ref()?;
        member.has_expired_lock().then(|| {
            format!(
                "{group}: records may be repeated, because they have waited for the output for \
                 longer than their lock, and the broker has not renewed it"
            )
        })
    }

    /// Whether it has fetched records of aborted or open transactions, and does not leave them out.
    pub fn has_uncommitted_records(&self) -> bool {
        self.warnings.has_uncommitted
    }

    /// How it has ended; `None` while it reads.
    pub fn outcome(&self) -> Option<&JobOutcome> {
        self.outcome.as_ref()
    }

    /// Whether it has ended, and has left its group if it was in one.
    pub fn is_done(&self) -> bool {
        self.outcome.is_some() && (self.is_looking_for_topic() || self.consumer.has_left())
    }

    /// Whether every partition is read to its last known end.
    pub fn is_at_end(&self) -> bool {
        self.consumer.is_at_end()
            && self.end_lookup.is_none()
            && !self.awaits_isolation_level
            && self.unfinished.is_empty()
            && self.sink_state != SinkState::Flushing
    }

    /// When its driver has to run it next.
    pub fn next_poll_at(&self) -> Instant {
        self.check_at
    }

    /// What has happened in its group since the last call.
    pub fn take_group_events(&mut self) -> Vec<GroupMemberClientEvent> {
        self.consumer.take_group_events()
    }

    /// Whether its group, if it has one, has the offsets of all delivered records.
    pub fn all_offsets_committed(&self) -> bool {
        self.consumer.all_offsets_committed() && self.sink_state != SinkState::Flushing
    }

    /// Stops reading. That is a success only if the job waits for new records without an end.
    pub fn interrupt(&mut self, now: Instant) {
        let outcome = match self.options.until {
            _ if self.options.needs_max_records() || self.options.end.is_some() => {
                self.incomplete(JobFailure::Interrupted)
            }
            ReadUntil::Idle | ReadUntil::Interrupted => JobOutcome::AtLimit,
            ReadUntil::End | ReadUntil::Count { .. } => self.incomplete(JobFailure::Interrupted),
        };
        self.end(now, outcome);
    }

    /// Ends it as incomplete, unless it has ended.
    pub fn abort(&mut self, now: Instant, cause: JobFailure) {
        self.end(now, self.incomplete(cause));
    }

    /// Gives the fetched records to the sink, and ends the job if it is done.
    pub fn deliver_records(&mut self, now: Instant) {
        self.check_at = now.plus_millis(CHECK_INTERVAL_MS);
        if self.outcome.is_none()
            && self.options.replies_to.as_ref().is_some_and(Caller::has_hung_up)
        {
            self.abort(now, JobFailure::Interrupted);
        }
        if self.outcome.is_none()
            && let Break(outcome) = self.advance(now)
        {
            self.end(now, outcome);
        }

        if let Some(leave_at) = self.leave_at
            && (self.flush_sink() != Continue(false) || now >= leave_at)
        {
            self.leave_at = None;
            self.consumer.leave(now.as_millis());
        }
        if self.sink_state != SinkState::Ready
            && (self.outcome.is_none() || self.leave_at.is_some())
        {
            // The sink itself waits a moment for its reader.
            self.check_at = now;
        }
    }

    fn end(&mut self, now: Instant, outcome: JobOutcome) {
        if self.outcome.is_some() {
            return;
        }

        let is_success = matches!(outcome, JobOutcome::Complete | JobOutcome::AtLimit);
        let failure = if is_success { self.take_gap_failure() } else { None };
        if let AnyConsumer::Share(member) = &self.consumer
            && is_success
            && member.consumer().is_drained()
        {
            self.remaining_lag = member.remaining_lag();
        }
        self.outcome = Some(failure.unwrap_or(outcome));
        self.check_at = now.plus_millis(1);

        match self.options.replies_to.as_ref().map(Caller::has_hung_up) {
            Some(true) => self.selected -= self.sink.discard(&|_| true),
            Some(false) => {
                self.discard_revoked();
                self.consumer.mark_processed();
            }
            None => {}
        }

        if self.sink_state == SinkState::Flushing {
            self.leave_at = Some(now + LAST_FLUSH_TIMEOUT);
        } else {
            self.consumer.leave(now.as_millis());
        }
    }

    /// Whether the records so far are committed only at the end. A member of a share group that
    /// reads to the end of the log cannot wait: it finishes a partition only while it holds none.
    fn defers_commit(&self) -> bool {
        let can_defer = !matches!(self.consumer, AnyConsumer::Share(_))
            || (self.options.follows() && self.scanned <= SHARE_RECORDS_DEFERRED_MAX);
        self.options.replies_to.is_some() && can_defer
    }

    /// Drops the records of revoked partitions from a reply. They are not committed, so the next
    /// owner reads them again.
    fn discard_revoked(&mut self) {
        let AnyConsumer::Group(consumer) = &mut self.consumer else { return };
        if self.options.replies_to.is_none() {
            return;
        }

        for event in consumer.take_events() {
            if let GroupMemberClientEvent::Revoked(revoked)
            | GroupMemberClientEvent::Lost(revoked) = event
            {
                revoked.iter().for_each(|partition| consumer.forget_returned(partition));
                let count =
                    self.sink.discard(&|number| revoked.iter().any(|one| one.partition == number));
                self.selected -= count;
                self.scanned -= count;
            }
        }
    }

    /// The outcome of a job that fails because it has missed records.
    fn take_gap_failure(&mut self) -> Option<JobOutcome> {
        if !self.options.fails_at_gap || self.gap_partitions.is_empty() {
            return None;
        }

        let cause = JobFailure::Gap(std::mem::take(&mut self.gaps).to_text()?);
        let partitions = self.gap_partitions.iter().copied().collect();
        Some(JobOutcome::Incomplete { partitions, cause })
    }

    /// Keeps the consumer's gaps within the job's bounds. Ends a read to the end of a topic that
    /// another one has replaced.
    fn collect_gaps(&mut self) -> ControlFlow<JobOutcome> {
        for mut gap in self.consumer.take_gaps() {
            match &mut gap {
                ReadGap::Deleted(partition, offsets) => {
                    if let Some(ReadEnd::Offset(end)) = self.options.end {
                        offsets.end = offsets.end.min(end);
                    }
                    if offsets.is_empty() || self.ended.contains(partition) {
                        continue;
                    }
                    self.gap_partitions.insert(partition.partition);
                }
                ReadGap::TopicRecreated(_) => {
                    if self.options.fails_at_gap && self.options.until == ReadUntil::End {
                        return Break(self.incomplete(JobFailure::Gap(gap.to_string())));
                    }
                    self.ended.clear();
                }
            }
            self.gaps.extend([gap]);
        }
        Continue(())
    }

    fn incomplete(&self, cause: JobFailure) -> JobOutcome {
        let partitions = self.unfinished.iter().map(|(partition, _)| *partition).collect();
        JobOutcome::Incomplete { partitions, cause }
    }

    fn is_looking_for_topic(&self) -> bool {
        self.options.membership.group.is_some() && !self.lookup.was_found
    }

    /// Delivers the fetched records, and breaks with the outcome if the job has reached its end, a
    /// limit or an error.
    fn advance(&mut self, now: Instant) -> ControlFlow<JobOutcome> {
        self.resolve_numbers();
        self.discard_revoked();
        let scanned_before = self.scanned;
        self.feed_sink()?;
        self.collect_gaps()?;
        self.revoke_ended();

        // New records in finished partitions must not hide that another one is stalled. A share
        // group has no positions, so there each record counts.
        let has_records = self.scanned > scanned_before;
        let is_share_member = matches!(self.consumer, AnyConsumer::Share(_));
        let unfinished = self.find_unfinished();
        let has_progress = self.has_skipped_records()
            || unfinished != self.unfinished
            || self.sink_state != SinkState::Ready
            || (has_records && (is_share_member || self.options.until == ReadUntil::Idle));
        self.unfinished = unfinished;
        self.has_reached_end |= self.is_at_end();

        self.check_errors_and_limits()?;
        self.check_bounds(now)?;
        match self.options.until {
            ReadUntil::End => {
                self.check_end(now)?;
                self.check_stall(now, has_progress)
            }
            ReadUntil::Idle => self.check_stall(now, has_progress),
            ReadUntil::Interrupted => Continue(()),
            ReadUntil::Count { count, timeout } => self.check_count(now, count, timeout),
        }
    }

    /// Whether the leaders of a share group have passed aborted records since the last call.
    fn has_skipped_records(&mut self) -> bool {
        let AnyConsumer::Share(member) = &self.consumer else { return false };
        let count = member.consumer().skipping_response_count();
        std::mem::replace(&mut self.skipping_responses, count) < count
    }

    /// Passes the number of wanted records to a member of a share group, and begins the lookup of
    /// its ends once the group's isolation level is known.
    fn update_share_bounds(&mut self) {
        let wanted = self.wanted_count();
        let AnyConsumer::Share(member) = &mut self.consumer else { return };
        let options = &self.options;
        if options.max_records < u64::MAX {
            member.set_wanted_count(wanted);
        }

        if self.awaits_isolation_level
            && let Some(read_committed) = member.consumer().is_read_committed()
        {
            let lookup =
                EndOffsetLookup::new(&options.topic, options.for_consumer(), read_committed);
            self.end_lookup = Some(Box::new(lookup));
            self.awaits_isolation_level = false;
        }
    }

    /// Decides between offsets and times once the end offsets are known, and starts the consumer.
    fn resolve_numbers(&mut self) {
        if self.options.needs_share_ends() {
            return;
        }
        let Some(lookup) = &mut self.end_lookup else { return };
        let Some(ends) = lookup.ends(&self.lookup.leaderless) else { return };
        self.end_lookup = None;

        let options = &mut self.options;
        if let StartOffset::Offset(number) = options.consumer.start
            && let Some(time) = NumericTime::beyond(number, ends.iter().copied())
        {
            options.consumer.start = StartOffset::Timestamp(time.epoch_ms);
            self.warnings.times.push(time);
        }
        if let Some(ReadEnd::Offset(number)) = options.end
            && let Some(time) = NumericTime::beyond(number, ends.iter().copied())
        {
            options.end = Some(ReadEnd::Timestamp(time.epoch_ms));
            self.warnings.times.push(time);
        }

        // A job with a start or an end has no group, and so needs no member id.
        self.consumer = AnyConsumer::new(
            &options.topic,
            &options.membership,
            options.for_consumer(),
            String::new,
        );
    }

    /// Ends the job at `--until` or `--within`.
    fn check_bounds(&self, now: Instant) -> ControlFlow<JobOutcome> {
        if let AnyConsumer::Standalone(consumer) = &self.consumer
            && !self.ended.is_empty()
            && consumer.positions().next().is_none()
        {
            return Break(JobOutcome::Complete);
        }

        let elapsed = now.duration_since(self.started_at);
        if let Some(ReadEnd::Timestamp(end_ms)) = self.options.end {
            let left_ms = u64::try_from(end_ms.saturating_sub(self.options.wall_ms)).unwrap_or(0);
            if self.is_at_end() && elapsed >= Duration::from_millis(left_ms) + LATE_RECORDS_WAIT {
                return Break(JobOutcome::Complete);
            }
        }

        match self.options.within {
            Some(within) if elapsed >= within => {
                let has_caught_up = self.has_reached_end || self.consumer.has_empty_assignment();
                if has_caught_up && !self.options.needs_max_records() {
                    Break(JobOutcome::AtLimit)
                } else {
                    Break(self.incomplete(JobFailure::TimedOut(within)))
                }
            }
            _ => Continue(()),
        }
    }

    /// Stops fetching the partitions that have ended. New metadata assigns them again.
    fn revoke_ended(&mut self) {
        let AnyConsumer::Standalone(consumer) = &mut self.consumer else { return };

        // The last offset may have no record, as at a transaction marker, and none need follow.
        if let Some(ReadEnd::Offset(until)) = self.options.end
            && self.options.follows()
        {
            let passed =
                consumer.positions().filter(|(_, next, end)| *end >= 0 && *next >= Some(until));
            self.ended.extend(passed.map(|(partition, ..)| partition.clone()));
        }
        self.ended.iter().for_each(|partition| consumer.revoke(partition));
    }

    /// Gives the sink as many records as it takes. A member fetches no more while it takes none.
    fn feed_sink(&mut self) -> ControlFlow<JobOutcome> {
        if self.sink_state == SinkState::Flushing && !self.flush_sink()? {
            return Continue(());
        }

        self.sink_state = SinkState::Ready;
        if let Break(outcome) = self.write_fetched() {
            self.sink.flush()?;
            return Break(outcome);
        }
        self.flush_sink()?;

        if let AnyConsumer::Group(consumer) = &mut self.consumer {
            consumer.set_paused(self.sink_state != SinkState::Ready);
            consumer.set_processing(self.sink_state == SinkState::Flushing);
        }
        Continue(())
    }

    /// Returns whether the sink has delivered all of its records, which can be committed then.
    fn flush_sink(&mut self) -> ControlFlow<JobOutcome, bool> {
        if self.sink_state == SinkState::Flushing {
            self.sink_state = SinkState::Ready;
        }

        let is_flushed = self.sink.flush()?;
        let defers_commit = self.defers_commit();
        if let AnyConsumer::Share(member) = &mut self.consumer {
            member.defers_acknowledgements = defers_commit;
        }

        if !is_flushed {
            self.sink_state = SinkState::Flushing;
        } else if !defers_commit {
            self.consumer.mark_processed();
        }
        Continue(is_flushed)
    }

    /// How many more records the sink may get.
    fn wanted_count(&self) -> u64 {
        if self.sink.is_full() { 0 } else { self.options.max_records - self.selected }
    }

    fn write_fetched(&mut self) -> ControlFlow<JobOutcome> {
        if let AnyConsumer::Standalone(consumer) = &mut self.consumer {
            return consumer
                .take_batches()
                .into_iter()
                .try_for_each(|batch| self.write_batch(batch));
        }

        // A member commits what it takes, so it takes no more than it needs.
        loop {
            let wanted = usize::try_from(self.wanted_count()).unwrap_or(usize::MAX);
            let capacity = self.sink.capacity()?;
            if capacity == 0 {
                self.sink_state = SinkState::Blocked;
                break;
            }

            let records = match &mut self.consumer {
                AnyConsumer::Group(consumer) => consumer.pop_records(wanted.min(capacity)),
                AnyConsumer::Share(member) => {
                    member.take_next_records(wanted.min(capacity.max(SHARE_RECORDS_PER_WRITE)))
                }
                AnyConsumer::Standalone(_) => Vec::new(),
            };
            if records.is_empty() {
                break;
            }
            let written = records.iter().try_for_each(|record| self.write_record(record));
            if let (Break(_), AnyConsumer::Share(member)) = (&written, &mut self.consumer) {
                member.forget_taken();
            }
            written?;
        }

        if let AnyConsumer::Group(consumer) = &mut self.consumer {
            consumer.store_positions();
        }
        Continue(())
    }

    /// Decodes a batch one record at a time, and delivers those within the job's bounds.
    fn write_batch(&mut self, fetched: FetchedBatch) -> ControlFlow<JobOutcome> {
        let FetchedBatch { partition, batch, from } = fetched;
        if self.wanted_count() == 0 || self.ended.contains(&partition) {
            return Continue(());
        }

        let corrupt = |error| {
            let error = ConsumerError::corrupt_batch(&partition, batch.header.base_offset, error);
            let partitions = vec![partition.partition];
            Break(JobOutcome::Incomplete { partitions, cause: JobFailure::Consumer(error) })
        };
        let records = match records::iter_records(&batch) {
            Ok(records) => records,
            Err(error) => return corrupt(error),
        };

        let mut read = ConsumerRecord {
            partition: partition.clone(),
            record: Record::default(),
            leader_epoch: batch.header.leader_epoch,
        };
        for record in records {
            read.record = match record {
                Ok(record) => record,
                Err(error) => return corrupt(error),
            };
            if read.record.offset < from || self.wanted_count() == 0 {
                continue;
            }

            let is_excluded = self.options.end.is_some_and(|end| end.excludes(&read.record));
            if !is_excluded {
                self.write_record(&read)?;
            }
            if is_excluded
                || self.options.end == Some(ReadEnd::Offset(read.record.offset.saturating_add(1)))
            {
                self.ended.insert(read.partition);
                break;
            }
        }
        Continue(())
    }

    fn write_record(&mut self, record: &ConsumerRecord) -> ControlFlow<JobOutcome> {
        match self.select(record) {
            Ok(true) => {
                self.scanned += 1;
                self.sink.write(record)?;
                self.selected += 1;
            }
            Ok(false) => self.scanned += 1,
            Err(reason) => return Break(JobFailure::External(reason).into()),
        }
        Continue(())
    }

    /// Whether the sink gets a record. Fails if a schema is not available that the filter needs, or
    /// without which a group would commit a record that is not decoded.
    fn select(&mut self, record: &ConsumerRecord) -> Result<bool, String> {
        let filter = &self.options.filter;
        if !filter.is_match_all() {
            let text = self.sink.decode(record, filter)?;
            self.unseen_fields.observe(&text);
            if !filter.matches(&text) {
                return Ok(false);
            }
        }

        if self.options.membership.group.is_some() {
            self.sink.require_schemas(record)?;
        }
        Ok(true)
    }

    /// The partitions that are not read to their ends, each with its position if that is known.
    fn find_unfinished(&self) -> Vec<(i32, Option<i64>)> {
        let positions: Vec<_> = match &self.consumer {
            AnyConsumer::Standalone(consumer) => consumer.positions().collect(),
            AnyConsumer::Group(consumer) => consumer.positions().collect(),
            AnyConsumer::Share(_) => {
                return self.lookup.leaderless.iter().map(|partition| (*partition, None)).collect();
            }
        };
        positions
            .into_iter()
            .filter(|(_, next, end)| *end < 0 || next.is_none_or(|next| next < *end))
            .map(|(partition, next, _)| (partition.partition, next))
            .collect()
    }

    /// Ends the job after a permanent error, at `--max`, with a full sink, or without its topic.
    fn check_errors_and_limits(&mut self) -> ControlFlow<JobOutcome> {
        if let Some(error) = self.consumer.take_errors().into_iter().next() {
            return Break(self.incomplete(JobFailure::Consumer(error)));
        }
        if self.selected >= self.options.max_records && self.sink_state != SinkState::Flushing {
            return Break(JobOutcome::AtLimit);
        }
        if self.sink.is_full() {
            // The next reader of a group continues where this one has committed.
            let has_group = self.options.membership.group.is_some();
            return Break(if has_group {
                JobOutcome::AtLimit
            } else {
                JobFailure::SinkFull.into()
            });
        }

        let waits_for_topic = match self.options.until {
            ReadUntil::End => false,
            ReadUntil::Idle | ReadUntil::Interrupted => self.lookup.was_found,
            ReadUntil::Count { .. } => true,
        };
        if self.lookup.is_missing && !waits_for_topic {
            return Break(self.incomplete(JobFailure::UnknownTopic));
        }
        Continue(())
    }

    /// Ends a job that reads to the end, once it is there or has waited in vain for partitions.
    fn check_end(&mut self, now: Instant) -> ControlFlow<JobOutcome> {
        let awaits_lag =
            matches!(&self.consumer, AnyConsumer::Share(member) if member.consumer().awaits_lag());
        if self.is_at_end() && !awaits_lag {
            return Break(JobOutcome::Complete);
        }

        if !self.consumer.has_empty_assignment() {
            self.unassigned_since = None;
            return Continue(());
        }

        let unassigned_since = *self.unassigned_since.get_or_insert(now);
        if now.duration_since(unassigned_since) > NO_ASSIGNMENT_TIMEOUT {
            // The other members have all partitions.
            return Break(JobOutcome::AtLimit);
        }
        Continue(())
    }

    /// Ends the job after too long without progress. That is a failure unless it has nothing to
    /// read.
    fn check_stall(&mut self, now: Instant, has_progress: bool) -> ControlFlow<JobOutcome> {
        let of_group = match &self.options.membership.group {
            Some(group) => self.consumer.group_wait(group),
            None => None,
        };
        let is_expected = match &self.consumer {
            AnyConsumer::Share(member) => {
                member.consumer().awaits_second_heartbeat(now.as_millis())
            }
            _ => {
                self.options.waits_for_rebalance
                    && matches!(of_group, Some(JobFailure::Rebalancing(_)))
            }
        };
        let stalled_for = self.stall.check(now.as_millis(), has_progress || is_expected);
        if stalled_for <= self.options.stall_timeout {
            return Continue(());
        }

        if self.is_at_end() || self.consumer.has_empty_assignment() {
            return Break(JobOutcome::AtLimit);
        }
        if let Some(cause) = of_group {
            return Break(self.incomplete(cause));
        }

        self.has_stalled = true;
        Break(self.incomplete(self.stall.cause()))
    }

    /// Ends a job with [`ReadUntil::Count`].
    fn check_count(&self, now: Instant, count: u64, timeout: Duration) -> ControlFlow<JobOutcome> {
        let has_count = self.selected >= count;
        let limit = if self.has_reached_end { timeout } else { timeout.max(FIRST_READ_TIMEOUT) };

        if has_count && self.is_at_end() {
            Break(JobOutcome::Complete)
        } else if now.duration_since(self.started_at) < limit {
            Continue(())
        } else if has_count && count > 0 {
            Break(JobOutcome::AtLimit)
        } else {
            Break(self.incomplete(JobFailure::TimedOut(timeout)))
        }
    }
}

impl<K: RecordSink> Client for ConsumeJob<K> {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.update_share_bounds();
        let output = if self.is_looking_for_topic() {
            self.lookup.poll(now_ms)
        } else if let Some(lookup) = &mut self.end_lookup {
            let mut output = lookup.poll(now_ms);
            if self.options.needs_share_ends() {
                output.merge(self.consumer.poll(now_ms));
            }
            output
        } else {
            self.consumer.poll(now_ms)
        };
        output.requests.iter().for_each(|request| self.stall.on_request(now_ms, request));
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.stall.on_result(now_ms, call, &result);
        if let ClientRequestResult::Response(response) = &result {
            self.lookup.on_response(now_ms, response);
        }

        if EndOffsetLookup::REQUEST_IDS.contains(&call) {
            if let Some(lookup) = &mut self.end_lookup {
                lookup.on_result(now_ms, call, result);
                if let AnyConsumer::Share(member) = &mut self.consumer
                    && lookup.pass_ends_to(member)
                {
                    self.end_lookup = None;
                }
            }
        } else if !self.lookup.on_request_ended(now_ms, call) {
            if let ClientRequestResult::Response(response) = &result
                && let Response::Fetch(fetched) = &**response
            {
                self.warnings.on_fetch(fetched, &self.options.consumer);
            }
            self.consumer.on_result(now_ms, call, result);
        }
    }

    fn on_api_versions(&mut self, broker: BrokerId, versions: &BTreeMap<i16, (i16, i16)>) {
        if let AnyConsumer::Share(member) = &mut self.consumer {
            member.on_api_versions(broker, versions);
        }
    }
}
