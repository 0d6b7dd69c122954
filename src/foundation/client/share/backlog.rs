//! Looks up what share fetches do not show: the group's isolation level, its start offsets and
//! lags, and the ends of its partitions. They explain why a leader returns no records.
//!
//! Invariant: a lookup that fails never fails the member. The group's offsets are unknown then, and
//! the ends of partitions keep their last values. An isolation level that cannot be read counts as
//! `read_uncommitted`.

use super::progress::{SharePosition, ShareProgress};
use super::{ShareConsumer, ShareConsumerRequestKind, ShareLeaveState};
use crate::metadata::TopicPartition;
use crate::{ClientStateMachineOutput, DestinationBroker};
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{
    GROUP_RESOURCE, LATEST_TIMESTAMP, OffsetQuery, describe_configs_request, list_offsets_request,
};
use std::collections::{BTreeMap, BTreeSet};

const ISOLATION_LEVEL: &str = "share.isolation.level";
/// How often the isolation level is requested if no broker answers.
const ATTEMPTS_MAX: u32 = 3;
/// How long a lookup may take, in milliseconds.
const TIMEOUT_MS: u64 = 5_000;
/// The shortest time between two lookups of offsets, in milliseconds.
const REFRESH_MS: u64 = 1_000;
/// The most offsets of a partition that Kafka passes without an acknowledgement: the upper limit of
/// `share.partition.max.record.locks`.
const SKIPPABLE_MAX: i64 = 10_000;
/// The same for a partition in which the group may be beyond an open transaction.
const SKIPPABLE_IF_UNKNOWN: i64 = 100;

/// What a request of this module asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BacklogQuery {
    IsolationLevel,
    GroupOffsets,
    StableOffsets(BrokerId),
    HighWatermarks,
}

/// The results of the lookups.
#[derive(Debug, Clone, Default)]
pub(super) struct ShareBacklog {
    /// `None` until its lookup has ended.
    is_read_committed: Option<bool>,
    failed_attempts: u32,
    /// The leaders whose early responses have caused a pause since the last lookup.
    pub(super) paused_leaders: BTreeSet<BrokerId>,
    /// The leaders that were asked for their offsets.
    listed_leaders: BTreeSet<BrokerId>,
    stable_offsets: BTreeMap<TopicPartition, i64>,
    high_watermarks: BTreeMap<TopicPartition, i64>,
    /// Kafka has none for a partition until the group has acknowledged one of its records.
    positions: BTreeMap<TopicPartition, SharePosition>,
    /// Whether the member looks up the lag when it is drained.
    reports_lag: bool,
    /// Whether the last lookup began while it was drained, and it has got no record since.
    is_lag_current: bool,
    refresh_at_ms: u64,
}

impl ShareBacklog {
    /// The known lag may be outdated.
    pub(super) fn forget_lag(&mut self) {
        self.is_lag_current = false;
    }

    /// The most offsets of a partition that its leader can pass without delivering a record.
    fn skippable_offset_count(&self, partition: &TopicPartition) -> i64 {
        let Some(&stable_offset) = self.stable_offsets.get(partition) else {
            return SKIPPABLE_IF_UNKNOWN;
        };

        let has_open_transaction = self.high_watermarks.get(partition) != Some(&stable_offset);
        let count = match self.positions.get(partition) {
            Some(position) => stable_offset - position.start_offset,
            None if has_open_transaction => stable_offset.min(SKIPPABLE_IF_UNKNOWN),
            None => stable_offset,
        };
        count.clamp(0, SKIPPABLE_MAX)
    }

    fn set_positions(&mut self, response: &DescribeShareGroupOffsetsResponse) {
        let progress = response.groups.iter().flat_map(ShareProgress::read);
        let known = progress.filter_map(|(partition, one)| Some((partition, one.position()?)));
        self.positions = known.collect();
    }
}

impl ShareConsumer {
    /// Whether its group has `share.isolation.level=read_committed`; false if the member may not
    /// read that. `None` until the lookup has ended, which only a member that confirms the end
    /// makes.
    pub fn is_read_committed(&self) -> Option<bool> {
        self.backlog.is_read_committed
    }

    /// Makes it look up the lag of its group whenever it [is drained](ShareConsumer::is_drained).
    pub fn enable_lag_lookup(&mut self) {
        self.backlog.reports_lag = true;
    }

    /// Whether it has yet to learn the lag that its leaders have left it with.
    pub fn awaits_lag(&self) -> bool {
        self.backlog.reports_lag && (!self.backlog.is_lag_current || self.is_looking_up())
    }

    /// How many records the group has not processed in the partitions that are not finished, as far
    /// as that is known. `end_offset_of` returns the first offset of a partition that does not
    /// count, if there is one.
    pub fn remaining_lag(&self, end_offset_of: impl Fn(&TopicPartition) -> Option<i64>) -> u64 {
        if !self.backlog.is_lag_current {
            return 0;
        }

        let lag_of = |partition: &TopicPartition| {
            let position = self.backlog.positions.get(partition)?;
            let high_watermark = *self.backlog.high_watermarks.get(partition)?;
            let lag = position.lag(Some(high_watermark))?;
            let beyond_end = end_offset_of(partition).map_or(0, |end| high_watermark - end);
            u64::try_from(lag - beyond_end.max(0)).ok()
        };
        self.partitions_by_leader().values().flatten().filter_map(lag_of).sum()
    }

    /// The most offsets that a leader can pass without delivering a record, and so the most early
    /// responses that aborted records explain; `None` until that was looked up.
    pub(super) fn skippable_offset_count(&self, leader: BrokerId) -> Option<u64> {
        if !self.backlog.listed_leaders.contains(&leader) || self.is_looking_up() {
            return None;
        }

        let partitions = self.sessions.get(&leader)?.known.iter();
        let counts = partitions.map(|partition| self.backlog.skippable_offset_count(partition));
        Some(counts.map(i64::unsigned_abs).sum())
    }

    fn is_looking_up(&self) -> bool {
        self.calls.any(|pending| matches!(pending, ShareConsumerRequestKind::Backlog(_)))
    }

    fn send_query(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        query: BacklogQuery,
    ) {
        let pending = ShareConsumerRequestKind::Backlog(query);
        self.calls.send(output, to, request, TIMEOUT_MS, Some(pending));
    }

    /// Requests the group's isolation level, once.
    pub(super) fn request_isolation_level(&mut self, output: &mut ClientStateMachineOutput) {
        if !self.confirms_end || self.backlog.is_read_committed.is_some() || self.is_looking_up() {
            return;
        }

        let group = [&self.options.group];
        let request = describe_configs_request(GROUP_RESOURCE, group, Some(&[ISOLATION_LEVEL]));
        let request = Request::DescribeConfigs(request);
        self.send_query(output, DestinationBroker::Any, request, BacklogQuery::IsolationLevel);
    }

    /// Requests the group's offsets if the member is drained or a leader keeps answering early, and
    /// the offsets of the leaders concerned.
    pub(super) fn refresh_backlog(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let needs_lag = self.backlog.reports_lag && self.is_drained();
        let is_needed = needs_lag || !self.backlog.paused_leaders.is_empty();
        if !is_needed || self.leaving != ShareLeaveState::Staying || self.is_looking_up() {
            return;
        }

        // The first lag and the first offsets of a leader hold up the read, so they do not wait.
        let is_first = (needs_lag && !self.backlog.is_lag_current)
            || !self.backlog.paused_leaders.is_subset(&self.backlog.listed_leaders);
        if !is_first && now_ms < self.backlog.refresh_at_ms {
            output.wake_at(self.backlog.refresh_at_ms);
            return;
        }
        self.backlog.refresh_at_ms = now_ms + REFRESH_MS;
        self.backlog.is_lag_current = needs_lag;

        self.request_group_offsets(output);
        let paused_leaders = std::mem::take(&mut self.backlog.paused_leaders);
        for (leader, partitions) in self.partitions_by_leader() {
            if needs_lag || paused_leaders.contains(&leader) {
                self.request_end_offsets(output, leader, &partitions);
            }
        }
    }

    fn request_group_offsets(&mut self, output: &mut ClientStateMachineOutput) {
        let Some(coordinator) = self.coordinator else {
            self.backlog.positions.clear();
            return;
        };

        let group = DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(self.wire_group_id())
            .with_topics(None);
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
        self.send_query(
            output,
            DestinationBroker::Coordinator(coordinator),
            Request::DescribeShareGroupOffsets(request),
            BacklogQuery::GroupOffsets,
        );
    }

    /// Requests the last stable offsets and the high watermarks of a leader's partitions.
    fn request_end_offsets(
        &mut self,
        output: &mut ClientStateMachineOutput,
        leader: BrokerId,
        partitions: &BTreeSet<TopicPartition>,
    ) {
        for query in [BacklogQuery::StableOffsets(leader), BacklogQuery::HighWatermarks] {
            let latest = partitions
                .iter()
                .map(|one| OffsetQuery::new(&one.topic, one.partition, LATEST_TIMESTAMP));
            let is_read_committed = query != BacklogQuery::HighWatermarks;
            let request =
                list_offsets_request(latest).with_isolation_level(is_read_committed.into());
            let to = DestinationBroker::Broker(leader);
            self.send_query(output, to, Request::ListOffsets(request), query);
        }
    }

    /// Keeps the result of a lookup. `None`: no broker has answered.
    pub(super) fn on_backlog_response(
        &mut self,
        now_ms: u64,
        query: BacklogQuery,
        response: Option<Response>,
    ) {
        let backlog = &mut self.backlog;
        // Slow lookups must not follow each other without a pause, in which their results count.
        backlog.refresh_at_ms = now_ms + REFRESH_MS;

        match (query, response) {
            (BacklogQuery::IsolationLevel, Some(Response::DescribeConfigs(response))) => {
                let mut configs = response.results.iter().flat_map(|result| &result.configs);
                let level = configs.find(|config| config.name.as_str() == ISOLATION_LEVEL);
                let level = level.and_then(|config| config.value.as_deref()).unwrap_or_default();
                backlog.is_read_committed = Some(level.eq_ignore_ascii_case("read_committed"));
            }
            (BacklogQuery::IsolationLevel, _) => {
                backlog.failed_attempts += 1;
                if backlog.failed_attempts >= ATTEMPTS_MAX {
                    backlog.is_read_committed = Some(false);
                }
            }

            (BacklogQuery::GroupOffsets, Some(Response::DescribeShareGroupOffsets(response))) => {
                backlog.set_positions(&response);
            }
            (BacklogQuery::GroupOffsets, _) => backlog.positions.clear(),

            (BacklogQuery::StableOffsets(leader), response) => {
                backlog.listed_leaders.insert(leader);
                backlog.stable_offsets.extend(listed_offsets(response));
            }
            (BacklogQuery::HighWatermarks, response) => {
                backlog.high_watermarks.extend(listed_offsets(response));
            }
        }
    }
}

/// The offsets in a response to ListOffsets, without those of partitions with an error.
fn listed_offsets(response: Option<Response>) -> Vec<(TopicPartition, i64)> {
    let Some(Response::ListOffsets(response)) = response else { return Vec::new() };

    let mut offsets = Vec::new();
    for topic in &response.topics {
        for one in topic.partitions.iter().filter(|one| one.error_code == 0) {
            offsets.push((TopicPartition::new(&topic.name, one.partition_index), one.offset));
        }
    }
    offsets
}
