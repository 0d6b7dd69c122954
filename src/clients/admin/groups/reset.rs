//! `group reset`.
//!
//! Invariants: it shows the present and the new offset of each partition, and changes them only
//! with `--execute`. It refuses a group with members, because their next commit would overwrite the
//! offsets. The new offsets are computed once, so that a repeated commit does not move a group by
//! `+N` twice. If only some are committed, the failure says which. A shift never counts from a
//! start offset that the group is known to have passed.

use super::super::{AdminError, Transport, format_if_known, last_records, topics, with_retries};
use super::{
    GroupOffsets, OffsetsByPartition, RefusedOffsets, commit_offsets, describe, find_coordinator,
    share_groups,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::share::progress::ShareProgress;
use kafkarium_command::Reply;
use kafkarium_command::placement::format_partition_names;
use kafkarium_command::positions::{ClampedOffsets, NumericTime};
use kafkarium_command::time::TimeArg;
use kafkarium_command::values::{ConsumeStartPosition, ResetPosition};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::LATEST_TIMESTAMP;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The result of `group reset`.
struct OffsetReset {
    group: String,
    kind: GroupKind,
    before: OffsetsByPartition,
    after: NewOffsets,
    is_executed: bool,
    /// The sentence that names the zone of a time that was given without one.
    zone_notice: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum GroupKind {
    Consumer,
    Share,
    /// It does not exist, and the reset creates it as a consumer group.
    New,
}

/// The offsets after a reset, and how they differ from what was typed.
#[derive(Default)]
struct NewOffsets {
    offsets: OffsetsByPartition,
    clamped: ClampedOffsets,
    read_as_time: Option<NumericTime>,
}

/// Resets a group in a topic, or in one partition. `topic` can also be the name of a partition.
pub(super) fn reset_topic(
    group: &str,
    topic: &str,
    partition: Option<i32>,
    to: ResetPosition,
    execute: bool,
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let notice = assumed_zone_notice(to, transport);
    reset(group, execute, notice, transport, |before, transport| {
        let found = match partition {
            Some(number) => {
                topics::select_partition(topics::fetch_current_topic(topic, transport)?, number)?
            }
            None => topics::fetch_topic_or_partition(topic, transport)?.0,
        };

        let mut after = NewOffsets::default();
        resolve_position(group, &found, to, before, &mut after, transport)?;
        if after.offsets.is_empty() {
            let place =
                partition.map_or_else(|| topic.to_owned(), |number| format!("{topic}-{number}"));
            return Err(AdminError::new(format!(
                "{to} counts from the committed offset, and {group} has none in {place}"
            )));
        }
        Ok(after)
    })
}

/// Shows the new offsets of a group without members in every topic with committed offsets, and
/// commits them if `execute` is set.
pub(super) fn reset_all_topics(
    group: &str,
    to: ResetPosition,
    execute: bool,
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let notice = assumed_zone_notice(to, transport);
    reset(group, execute, notice, transport, |before, transport| {
        let names: BTreeSet<&str> = before.partitions().map(|(topic, _)| topic.as_str()).collect();
        if names.is_empty() {
            let reason = format!("{group} has committed no offsets: name a topic");
            return Err(AdminError::from_code_and_reason(ErrorCode::GroupIdNotFound, reason));
        }

        let mut after = NewOffsets::default();
        for name in names {
            let topic = topics::fetch_current_topic(name, transport)?;
            resolve_position(group, &topic, to, before, &mut after, transport)?;
        }
        Ok(after)
    })
}

/// Shows the new offsets of a group without members, and commits them if `execute` is set. An
/// offset outside a partition's log is replaced by the nearer end.
pub fn reset_to_offsets(
    group: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
    execute: bool,
    transport: &mut dyn Transport,
) -> Reply {
    let result = reset(group, execute, None, transport, |_, transport| {
        let mut after = NewOffsets::default();
        clamp_to_logs(offsets, &mut after, transport).map(|()| after)
    });
    result.unwrap_or_else(|error| error.into_reply(transport))
}

/// The sentence that names the zone of a time that was given without one.
fn assumed_zone_notice(to: ResetPosition, transport: &mut dyn Transport) -> Option<String> {
    let ResetPosition::Log(position) = to else { return None };
    position.time()?.assumed_zone_notice(transport.wall_ms()?)
}

/// Resets a group to the offsets that `new_offsets` computes from its present ones. The reply has
/// `notice` below its table.
fn reset(
    group: &str,
    execute: bool,
    notice: Option<String>,
    transport: &mut dyn Transport,
    new_offsets: impl Fn(&GroupOffsets, &mut dyn Transport) -> Result<NewOffsets, AdminError>,
) -> Result<Reply, AdminError> {
    let (kind, before, after) = with_retries(transport, |transport| {
        let coordinator = find_coordinator(group, transport)?;
        let kind = require_no_members(group, coordinator, transport)?;
        let before = GroupOffsets::fetch(group, kind == GroupKind::Share, coordinator, transport)?;
        let after = new_offsets(&before, transport)?;
        Ok((kind, before.by_partition, after))
    })?;

    let group_name = group.to_owned();
    let reset = OffsetReset {
        group: group_name,
        kind,
        before,
        after,
        is_executed: execute,
        zone_notice: notice,
    };
    if !execute {
        return Ok(reset.into());
    }

    let mut refused = RefusedOffsets::default();
    let result = with_retries(transport, |transport| {
        let coordinator = find_coordinator(group, transport)?;
        let is_share = kind == GroupKind::Share;
        refused =
            alter_group_offsets(group, is_share, &reset.after.offsets, coordinator, transport)?;
        refused.require_none()
    });
    match result {
        Ok(()) => Ok(reset.into()),
        Err(error) if (1..reset.after.offsets.len()).contains(&refused.0.len()) => {
            Ok(reset.add_to_failure(&refused, error.into_reply(transport)))
        }
        Err(error) => Err(error),
    }
}

/// Adds the new offset of each partition of a topic to `after`. A shift leaves out those without a
/// committed offset.
fn resolve_position(
    group: &str,
    topic: &MetadataResponseTopic,
    to: ResetPosition,
    before: &GroupOffsets,
    after: &mut NewOffsets,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let shift = match to {
        ResetPosition::Log(position) => {
            return resolve_log_position(topic, position, after, transport);
        }
        ResetPosition::Forward(count) => 0_i64.saturating_add_unsigned(count),
        ResetPosition::Back(count) => 0_i64.saturating_sub_unsigned(count),
    };

    if before.share.is_some() {
        require_current_starts(group, topic, to, transport)?;
    }

    let name = topics::topic_name_of(topic);
    let mut wanted = BTreeMap::new();
    for number in topic.partitions.iter().map(|partition| partition.partition_index) {
        if let Some(offset) = before.by_partition.get(&(name.clone(), number)) {
            wanted.insert(TopicPartition::new(&name, number), offset.saturating_add(shift));
        }
    }
    clamp_to_logs(&wanted, after, transport)
}

/// Refuses to shift a share group from a start offset that is unknown, or beyond which it has
/// finished records: a reset delivers those again.
fn require_current_starts(
    group: &str,
    topic: &MetadataResponseTopic,
    to: ResetPosition,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    // The ends come first, so that records which arrive meanwhile do not count as finished.
    let ends = topics::list_offsets(topic, LATEST_TIMESTAMP, transport);
    let coordinator = find_coordinator(group, transport)?;
    let offsets = share_groups::fetch_share_offsets(group, coordinator, transport)?;

    let name = topics::topic_name_of(topic);
    for number in BTreeSet::from_iter(topic.partitions.iter().map(|part| part.partition_index)) {
        let at = format!("{name}-{number}");
        let position = match offsets.partitions.get(&(name.clone(), number)) {
            Some(ShareProgress::Known(position)) => position,
            Some(ShareProgress::Failed(error)) => {
                let what = format!("the start offset of {group} in {at}");
                return Err(AdminError::from_code(&what, *error, None));
            }
            Some(ShareProgress::NotStarted) | None => continue,
        };

        let end = ends.require(number, &format!("{at} has no leader that answers"))?;
        let start = position.start_offset;
        let finished = position.reached_offset(end) - start;
        if finished > 0 {
            let records = format_counted_noun(finished, "record");
            return Err(AdminError::new(format!(
                "{to} counts from the start offset, which is {start} in {at}, but {group} has \
                 finished {records} beyond it and would get them again: name an offset, a time, \
                 earliest or latest"
            )));
        }
    }
    Ok(())
}

/// Adds offsets to `after`. One outside its partition's log is replaced by the nearer end.
fn clamp_to_logs(
    offsets: &BTreeMap<TopicPartition, i64>,
    after: &mut NewOffsets,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let names: BTreeSet<&str> = offsets.keys().map(|at| at.topic.as_str()).collect();
    for name in names {
        let topic = topics::fetch_current_topic(name, transport)?;
        let (starts, ends) = topics::fetch_offset_ranges(&topic, transport);

        for (at, offset) in offsets.iter().filter(|(at, _)| at.topic == name) {
            if !topic.partitions.iter().any(|part| part.partition_index == at.partition) {
                let has = format_counted_noun(topic.partitions.len(), "partition");
                return Err(AdminError::new(format!(
                    "{name} has {has}: there is no partition {}",
                    at.partition
                )));
            }

            let no_leader = format!("{at} has no leader that answers");
            let start = starts.require(at.partition, &no_leader)?;
            let end = ends.require(at.partition, &no_leader)?;
            let offset = after.clamped.clamp(at, *offset, start..end);
            after.offsets.insert((name.to_owned(), at.partition), offset);
        }
    }
    Ok(())
}

/// Changes the committed offsets of a group, or the start offsets of a share group.
fn alter_group_offsets(
    name: &str,
    is_share: bool,
    offsets: &OffsetsByPartition,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<RefusedOffsets, AdminError> {
    if is_share {
        share_groups::alter_start_offsets(name, offsets, coordinator, transport)
    } else {
        commit_offsets(name, offsets, coordinator, transport)
    }
}

/// Refuses a group with members, whose commits would overwrite a reset.
fn require_no_members(
    name: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<GroupKind, AdminError> {
    match describe::describe_group(name, coordinator, transport) {
        Ok(group) if !group.members.is_empty() => {
            let members = format_counted_noun(group.members.len(), "member");
            Err(AdminError::new(format!(
                "{name} has {members}: stop its consumers first, or they overwrite the new offsets"
            )))
        }
        Ok(group) if group.protocol_type == SHARE_GROUP_TYPE => Ok(GroupKind::Share),
        Ok(_) => Ok(GroupKind::Consumer),
        Err(error) if error.code == Some(ErrorCode::GroupIdNotFound) => Ok(GroupKind::New),
        // The requests for its offsets report such an error too, if it matters.
        Err(error) if !error.is_retriable => Ok(GroupKind::Consumer),
        Err(error) => Err(error),
    }
}

/// Adds the offset of a position in each partition of a topic to `after`.
fn resolve_log_position(
    topic: &MetadataResponseTopic,
    mut to: ConsumeStartPosition,
    after: &mut NewOffsets,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let name = topics::topic_name_of(topic);
    let (starts, ends) = topics::fetch_offset_ranges(topic, transport);
    if let ConsumeStartPosition::Offset(number) = to
        && let Some(time) = NumericTime::beyond(number, ends.offsets.values().copied())
    {
        to = time.position();
        after.read_as_time = Some(time);
    }

    let mut last_starts = BTreeMap::new();
    for part in &topic.partitions {
        let number = part.partition_index;
        if let (ConsumeStartPosition::Last(count), Some(start), Some(end)) =
            (to, starts.offsets.get(&number), ends.offsets.get(&number))
        {
            let source = (&TopicPartition::new(&name, number), BrokerId(part.leader_id.0));
            last_starts.insert(
                number,
                last_records::find_start_offset(source, *start..*end, count, transport)?,
            );
        }
    }

    let timestamp_ms = match to.time() {
        Some(TimeArg::Timestamp(at_ms)) => Some(at_ms),
        time => time.zip(transport.wall_ms()).map(|(time, now_ms)| time.to_epoch_ms_in_utc(now_ms)),
    };
    let at_timestamp =
        timestamp_ms.map(|at_ms| topics::list_offsets(topic, at_ms, transport)).unwrap_or_default();

    let no_leader = format!("not every partition of {name} has a leader");
    for part in BTreeSet::from_iter(topic.partitions.iter().map(|part| part.partition_index)) {
        let of = |listed: &topics::ListedOffsets| listed.require(part, &no_leader);
        let start = of(&starts)?;
        let end = of(&ends)?;
        let offset = match to {
            ConsumeStartPosition::Earliest => start,
            ConsumeStartPosition::Latest => end,
            ConsumeStartPosition::Offset(offset) => {
                after.clamped.clamp(TopicPartition::new(&name, part), offset, start..end)
            }
            ConsumeStartPosition::Last(_) => last_starts[&part],
            ConsumeStartPosition::Time(_) => match of(&at_timestamp)? {
                // No record is that late.
                ..0 => end,
                offset => offset,
            },
        };
        after.offsets.insert((name.clone(), part), offset.min(end).max(start));
    }
    Ok(())
}

impl OffsetReset {
    /// The offsets before and after the reset: as a table, and as JSON.
    fn render(&self) -> (String, Value) {
        let mut rows = Vec::new();
        let mut partitions = Vec::new();
        for (at @ (topic, number), offset) in &self.after.offsets {
            let before = self.before.get(at);
            rows.push(vec![format_partition(at), format_if_known(before), offset.to_string()]);
            partitions.push(
                json!({"topic": topic, "partition": number, "before": before, "after": offset}),
            );
        }

        let data =
            json!({"group": self.group, "executed": self.is_executed, "partitions": partitions});
        (format_table(&["PARTITION", "BEFORE", "AFTER"], &rows), data)
    }

    /// Adds the offsets that are committed, and the partitions of the others, to a failure.
    fn add_to_failure(mut self, refused: &RefusedOffsets, failure: Reply) -> Reply {
        self.after.offsets.retain(|at, _| !refused.0.contains_key(at));
        let moved = Vec::from_iter(self.after.offsets.keys().map(format_partition));
        let refused = Vec::from_iter(refused.0.keys().map(format_partition));
        let sentence = format!(
            "{} has moved in {}, but not in {}",
            self.group,
            format_partition_names(&moved),
            format_partition_names(&refused)
        );

        let (table, mut data) = self.render();
        data["refused"] = json!(refused);
        failure.with_partial_result(&sentence, table, data)
    }
}

fn format_partition((topic, number): &(String, i32)) -> String {
    format!("{topic}-{number}")
}

impl From<OffsetReset> for Reply {
    /// A table of the offsets before and after the reset, which says whether they are committed.
    fn from(reset: OffsetReset) -> Reply {
        let (table, data) = reset.render();
        let OffsetReset { group, kind, after, is_executed, zone_notice, .. } = reset;
        let notice = zone_notice.map(|notice| format!("{notice}\n")).unwrap_or_default();
        let last =
            if is_executed { "Committed." } else { "Nothing has changed: --execute does it." };

        let created = match (kind, is_executed) {
            (GroupKind::New, true) => Some(format!("there was no group {group}, so it is created")),
            (GroupKind::New, false) => {
                Some(format!("there is no group {group}, so --execute would create it"))
            }
            _ => None,
        };
        let warnings =
            [created, after.read_as_time.map(NumericTime::warning), after.clamped.warning()];
        Reply::success_with_data(format!("{table}\n{notice}{last}"), data)
            .with_warnings(warnings.into_iter().flatten())
    }
}
