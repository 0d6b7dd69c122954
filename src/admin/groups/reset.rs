//! `group reset`.
//!
//! Invariants: it shows the present and the new offset of each partition, and changes them only
//! with `--execute`. It refuses a group with members, because their next commit would overwrite the
//! offsets. The new offsets are computed once, so that a repeated commit does not move a group by
//! `+N` twice.

use super::super::{AdminError, Transport, last_records, topics, with_retries};
use super::{
    OffsetsByPartition, PLACEHOLDER, commit_offsets, describe, fetch_committed, find_coordinator,
    share_groups,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::Reply;
use kafkarium_command::time::TimeArg;
use kafkarium_command::values::{ConsumeStartPosition, ResetPosition};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The offsets of a group before and after a reset.
struct PlannedReset {
    is_share: bool,
    before: OffsetsByPartition,
    after: OffsetsByPartition,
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

        let after = resolve_position(&found, to, before, transport)?;
        if after.is_empty() {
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
        let names: BTreeSet<&str> = before.keys().map(|(topic, _)| topic.as_str()).collect();
        if names.is_empty() {
            return Err(AdminError::new(format!("{group} has committed no offsets: name a topic")));
        }

        let mut after = OffsetsByPartition::new();
        for name in names {
            let topic = topics::fetch_current_topic(name, transport)?;
            after.extend(resolve_position(&topic, to, before, transport)?);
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
    reset(group, execute, None, transport, |_, transport| clamp_to_logs(offsets, transport))
        .unwrap_or_else(|error| error.into_reply(transport))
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
    new_offsets: impl Fn(
        &OffsetsByPartition,
        &mut dyn Transport,
    ) -> Result<OffsetsByPartition, AdminError>,
) -> Result<Reply, AdminError> {
    let PlannedReset { is_share, before, after } = with_retries(transport, |transport| {
        let coordinator = find_coordinator(group, transport)?;
        let is_share = require_no_members(group, coordinator, transport)?;
        let before = fetch_group_offsets(group, is_share, coordinator, transport)?;
        let after = new_offsets(&before, transport)?;
        Ok(PlannedReset { is_share, before, after })
    })?;

    if execute {
        with_retries(transport, |transport| {
            let coordinator = find_coordinator(group, transport)?;
            alter_group_offsets(group, is_share, &after, coordinator, transport)
        })?;
    }
    Ok(offset_reset_reply(group, &before, &after, execute, notice))
}

/// The new offset of each partition of a topic. `+N` leaves out those without a committed offset.
fn resolve_position(
    topic: &MetadataResponseTopic,
    to: ResetPosition,
    committed: &OffsetsByPartition,
    transport: &mut dyn Transport,
) -> Result<OffsetsByPartition, AdminError> {
    let name = topics::topic_name_of(topic);
    match to {
        ResetPosition::Log(position) => {
            let offsets = resolve_log_position(topic, position, transport)?;
            if offsets.len() < topic.partitions.len() {
                return Err(AdminError::new_retriable(format!(
                    "not every partition of {name} has a leader"
                )));
            }
            Ok(offsets
                .into_iter()
                .map(|(partition, offset)| ((name.clone(), partition), offset))
                .collect())
        }
        ResetPosition::Forward(count) => {
            let mut wanted = BTreeMap::new();
            for number in topic.partitions.iter().map(|partition| partition.partition_index) {
                if let Some(offset) = committed.get(&(name.clone(), number)) {
                    wanted.insert(
                        TopicPartition::new(&name, number),
                        offset.saturating_add_unsigned(count),
                    );
                }
            }
            clamp_to_logs(&wanted, transport)
        }
    }
}

/// Replaces each offset outside its partition's log by the nearer end.
fn clamp_to_logs(
    offsets: &BTreeMap<TopicPartition, i64>,
    transport: &mut dyn Transport,
) -> Result<OffsetsByPartition, AdminError> {
    let names: BTreeSet<&str> = offsets.keys().map(|at| at.topic.as_str()).collect();
    let mut clamped = OffsetsByPartition::new();
    for name in names {
        let topic = topics::fetch_current_topic(name, transport)?;
        let (starts, ends) = topics::fetch_offset_ranges(&topic, transport);

        for (at, offset) in offsets.iter().filter(|(at, _)| at.topic == name) {
            if !topic.partitions.iter().any(|part| part.partition_index == at.partition) {
                let has = format_counted_noun(topic.partitions.len(), "partition");
                return Err(AdminError::new(format!(
                    "{name} has {has}: there is no {}",
                    at.partition
                )));
            }
            let (Some(start), Some(end)) = (starts.get(&at.partition), ends.get(&at.partition))
            else {
                return Err(AdminError::new_retriable(format!("{at} has no leader that answers")));
            };
            clamped.insert((name.to_owned(), at.partition), *offset.clamp(start, end));
        }
    }
    Ok(clamped)
}

/// The committed offsets of a group, or the start offsets of a share group.
fn fetch_group_offsets(
    name: &str,
    is_share: bool,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<OffsetsByPartition, AdminError> {
    match is_share {
        true => share_groups::fetch_start_offsets(name, coordinator, transport),
        false => fetch_committed(name, coordinator, transport),
    }
}

/// Changes what [`fetch_group_offsets`] returns.
fn alter_group_offsets(
    name: &str,
    is_share: bool,
    offsets: &OffsetsByPartition,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    match is_share {
        true => share_groups::alter_start_offsets(name, offsets, coordinator, transport),
        false => commit_offsets(name, offsets, coordinator, transport),
    }
}

/// Refuses a group with members, whose commits would overwrite a reset. Returns whether it is a
/// share group.
fn require_no_members(
    name: &str,
    coordinator: BrokerId,
    transport: &mut dyn Transport,
) -> Result<bool, AdminError> {
    match describe::describe_group(name, coordinator, transport) {
        Ok(group) if !group.members.is_empty() => {
            let members = format_counted_noun(group.members.len(), "member");
            Err(AdminError::new(format!(
                "{name} has {members}: stop its consumers first, or they overwrite the new offsets"
            )))
        }
        Ok(group) => Ok(group.protocol_type == SHARE_GROUP_TYPE),
        // A group that does not exist yet can get start offsets.
        Err(error) if !error.is_retriable => Ok(false),
        Err(error) => Err(error),
    }
}

/// The offsets of a group before and after a reset.
fn offset_reset_reply(
    name: &str,
    before: &OffsetsByPartition,
    after: &OffsetsByPartition,
    execute: bool,
    notice: Option<String>,
) -> Reply {
    let render =
        |offset: Option<&i64>| offset.map_or_else(|| PLACEHOLDER.to_owned(), ToString::to_string);
    let row = |(at, offset): (&(String, i32), &i64)| {
        vec![format!("{}-{}", at.0, at.1), render(before.get(at)), offset.to_string()]
    };
    let rows: Vec<Vec<String>> = after.iter().map(row).collect();

    let last = if execute { "Committed." } else { "Nothing has changed: --execute does it." };
    let notice = notice.map(|notice| format!("{notice}\n")).unwrap_or_default();
    let text =
        format!("{}\n{notice}{last}", format_table(&["PARTITION", "BEFORE", "AFTER"], &rows));
    let partition = |(at, offset): (&(String, i32), &i64)| json!({"topic": at.0, "partition": at.1, "before": before.get(at), "after": offset});
    let partitions: Vec<Value> = after.iter().map(partition).collect();
    Reply::success_with_data(
        text,
        json!({"group": name, "executed": execute, "partitions": partitions}),
    )
}

/// The offset of a position in each partition whose leader answers, within its log.
fn resolve_log_position(
    topic: &MetadataResponseTopic,
    to: ConsumeStartPosition,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<i32, i64>, AdminError> {
    let (starts, ends) = topics::fetch_offset_ranges(topic, transport);
    let mut last_starts = BTreeMap::new();
    for part in &topic.partitions {
        let number = part.partition_index;
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        if let (ConsumeStartPosition::Last(count), Some(start), Some(end)) =
            (to, starts.get(&number), ends.get(&number))
        {
            let source = (&TopicPartition::new(name, number), BrokerId(part.leader_id.0));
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

    let targets = ends.into_iter().filter_map(|(part, end)| {
        let start = starts.get(&part).copied()?;
        let wanted = match to {
            ConsumeStartPosition::Earliest => start,
            ConsumeStartPosition::Latest => end,
            ConsumeStartPosition::Offset(offset) => offset,
            ConsumeStartPosition::Last(_) => *last_starts.get(&part)?,
            ConsumeStartPosition::Time(_) => {
                match at_timestamp.get(&part).copied()? {
                    // No record is that late.
                    ..0 => end,
                    offset => offset,
                }
            }
        };
        Some((part, wanted.clamp(start, end)))
    });
    Ok(targets.collect())
}
