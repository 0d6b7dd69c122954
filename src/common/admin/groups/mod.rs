//! `group list`, `reset` and `delete`; `describe` is in [`describe`].
//!
//! Invariants: `reset` shows the present and the new offset of each partition, and changes them only with `--execute`. It refuses a group with
//! members, because their next commit would overwrite the offsets.
//!
//! Not here: membership in a group.

pub mod claim;
mod describe;
pub mod offsets;
mod shares;

use super::{Ask, Trouble, again, answer_to, broker_id, check, count, metadata, table, text, topics};
use crate::client::Target;
use crate::client::metadata::topic_name;
use crate::common::language::values::From;
use crate::common::language::{GroupCommand, Reply};
use crate::engine::group::snapshot::SHARE;
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, Sorting};
use claim::Seat;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{
    DeleteGroupsRequest, FindCoordinatorRequest, GroupId, ListGroupsRequest, OffsetCommitRequest, OffsetFetchRequest,
};
use serde_json::{Value, json};

/// Shown for an unknown value.
const NOTHING: &str = "–";

/// Why a group cannot be deleted yet, after its name.
pub const HAS_MEMBERS: &str = "has members";

/// Offsets by topic and partition.
type Offsets = SortedMap<(String, i32), i64>;

/// Runs a command about groups.
pub fn run(command: &GroupCommand, ask: &mut dyn Ask) -> Reply {
    let outcome = match command {
        GroupCommand::List => again(ask, list),
        GroupCommand::Describe { name } => again(ask, |ask| describe::describe(name, ask)),
        GroupCommand::Reset { name, topic, to, execute } => again(ask, |ask| reset(name, topic, *to, *execute, ask)),
        GroupCommand::Delete { name } => again(ask, |ask| delete(name, ask)),
    };
    outcome.unwrap_or_else(|trouble| Reply::failed(trouble.told(ask)))
}

fn list(ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let brokers = metadata(None, ask)?.brokers;
    let mut found = Vec::new();
    for broker in brokers {
        let to = Target::Broker(broker_id(broker.node_id));
        let response = answer_to!(ask, to, ListGroups, ListGroupsRequest::default())?;
        check(&format!("broker {}", broker.node_id.0), response.error_code, None)?;
        found.extend(response.groups.into_iter().map(|group| (group, broker.node_id.0)));
    }
    found.order_by(|(a, _), (b, _)| a.group_id.cmp(&b.group_id));
    let rows: Vec<Vec<String>> = found
        .iter()
        .map(|(group, coordinator)| {
            let kind = if group.protocol_type.is_empty() { NOTHING } else { group.protocol_type.as_str() };
            let protocol = if group.group_type.is_empty() { NOTHING } else { group.group_type.as_str() };
            [group.group_id.as_str(), group.group_state.as_str(), kind, protocol, &coordinator.to_string()]
                .map(str::to_owned)
                .to_vec()
        })
        .collect();
    let data = found.iter().map(|(group, coordinator)| {
        json!({
            "group": group.group_id.as_str(), "state": group.group_state.as_str(), "type": group.group_type.as_str(),
            "protocol_type": group.protocol_type.as_str(), "coordinator": coordinator,
        })
    });
    let data = Value::Array(data.collect());
    if rows.is_empty() {
        return Ok(Reply::told("no groups", data));
    }
    Ok(Reply::told(table(&["GROUP", "STATE", "KIND", "PROTOCOL", "COORDINATOR"], &rows), data))
}

fn coordinator(group: &str, ask: &mut dyn Ask) -> Result<BrokerId, Trouble> {
    let request = FindCoordinatorRequest::default().with_coordinator_keys(vec![text(group)]);
    let response = answer_to!(ask, Target::Any, FindCoordinator, request)?;
    let found = response.coordinators.into_iter().next().ok_or_else(|| Trouble::of("no coordinator was named"))?;
    check(group, found.error_code, None)?;
    Ok(broker_id(found.node_id))
}

fn group_id(group: &str) -> GroupId {
    GroupId(text(group))
}

fn committed(group: &str, coordinator: BrokerId, ask: &mut dyn Ask) -> Result<Offsets, Trouble> {
    let asked =
        OffsetFetchRequestGroup::default().with_group_id(group_id(group)).with_member_epoch(-1).with_topics(None);
    let request = OffsetFetchRequest::default().with_groups(vec![asked]);
    let response = answer_to!(ask, Target::Broker(coordinator), OffsetFetch, request)?;
    let mut offsets = Offsets::new();
    for found in response.groups {
        check(group, found.error_code, None)?;
        for topic in found.topics {
            let name = topic.name.0.to_string();
            let partitions = topic.partitions.iter().filter(|partition| partition.committed_offset >= 0);
            offsets.extend(
                partitions.map(|partition| ((name.clone(), partition.partition_index), partition.committed_offset)),
            );
        }
    }
    Ok(offsets)
}

fn topic_of(name: &str, ask: &mut dyn Ask) -> Result<MetadataResponseTopic, Trouble> {
    let topic = metadata(Some(name), ask)?.topics.into_iter().next();
    let topic = topic.ok_or_else(|| Trouble::of(format!("there is no topic {name}")))?;
    check(name, topic.error_code, None).map(|()| topic)
}

fn reset(name: &str, topic: &str, to: From, execute: bool, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let coordinator = coordinator(name, ask)?;
    let is_share = refuse_members(name, coordinator, ask)?;
    let before = match is_share {
        true => shares::starts(name, coordinator, ask)?,
        false => committed(name, coordinator, ask)?,
    };
    let found = topic_of(topic, ask)?;
    let after = targets(&found, to, ask);
    if after.len() < found.partitions.len() {
        return Err(Trouble::passing(format!("not every partition of {topic} has a leader")));
    }
    let after = after.into_iter().map(|(part, offset)| ((topic.to_owned(), part), offset)).collect();
    if execute {
        match is_share {
            true => shares::begin_at(name, &after, coordinator, ask)?,
            false => commit(name, &after, coordinator, ask)?,
        }
    }
    Ok(moved(name, &before, &after, execute))
}

/// Refuses a group with members, whose commits would overwrite a reset. Returns whether it is a share group.
fn refuse_members(name: &str, coordinator: BrokerId, ask: &mut dyn Ask) -> Result<bool, Trouble> {
    match describe::described(name, coordinator, ask) {
        Ok(group) if !group.members.is_empty() => {
            let members = count(group.members.len(), "member");
            Err(Trouble::of(format!("{name} has {members}: stop them first, or they commit over it")))
        }
        Ok(group) => Ok(group.protocol_type == SHARE),
        // A group that does not exist yet can get start offsets.
        Err(trouble) if !trouble.passes => Ok(false),
        Err(trouble) => Err(trouble),
    }
}

/// The offsets of a group before and after a reset.
fn moved(name: &str, before: &Offsets, after: &Offsets, execute: bool) -> Reply {
    let told = |offset: Option<&i64>| offset.map_or_else(|| NOTHING.to_owned(), ToString::to_string);
    let row = |(at, offset): (&(String, i32), &i64)| {
        vec![format!("{}/{}", at.0, at.1), told(before.get(at)), offset.to_string()]
    };
    let rows: Vec<Vec<String>> = after.iter().map(row).collect();
    let last = if execute { "Committed." } else { "Nothing has changed: --execute does it." };
    let text = format!("{}\n{last}", table(&["PARTITION", "BEFORE", "AFTER"], &rows));
    let partition = |(at, offset): (&(String, i32), &i64)| json!({"topic": at.0, "partition": at.1, "before": before.get(at), "after": offset});
    let partitions: Vec<Value> = after.iter().map(partition).collect();
    Reply::told(text, json!({"group": name, "executed": execute, "partitions": partitions}))
}

/// The new offset of each partition, within its log.
fn targets(topic: &MetadataResponseTopic, to: From, ask: &mut dyn Ask) -> SortedMap<i32, i64> {
    let (starts, ends) = topics::spans(topic, ask);
    let moment_ms = match to {
        From::Moment(at_ms) => Some(at_ms),
        From::Ago(ago) => Some(ask.wall_ms().saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX))),
        _ => None,
    };
    let at_moment = moment_ms.map(|at_ms| topics::offsets(topic, at_ms, ask)).unwrap_or_default();
    let target = |(part, end): (i32, i64)| {
        let start = starts.get(&part).copied()?;
        let wanted = match to {
            From::Earliest => start,
            From::Latest => end,
            From::Offset(offset) => offset,
            From::Last(records) => end - i64::from(records),
            From::Ago(_) | From::Moment(_) => match at_moment.get(&part).copied()? {
                // No record is that late.
                ..0 => end,
                offset => offset,
            },
        };
        Some((part, wanted.clamp(start, end)))
    };
    ends.into_iter().filter_map(target).collect()
}

fn commit(name: &str, offsets: &Offsets, coordinator: BrokerId, ask: &mut dyn Ask) -> Result<(), Trouble> {
    let bare = offsets.iter().map(|((topic, part), offset)| (topic.as_str(), *part, *offset, ""));
    commit_noted(name, bare, None, coordinator, ask)
}

/// Commits offsets, each with its partition and metadata: as a member of the group, or without one if the group has no members.
fn commit_noted<'a>(
    name: &str,
    offsets: impl Iterator<Item = (&'a str, i32, i64, &'a str)>,
    seat: Option<&Seat>,
    coordinator: BrokerId,
    ask: &mut dyn Ask,
) -> Result<(), Trouble> {
    let mut topics: SortedMap<&str, Vec<OffsetCommitRequestPartition>> = SortedMap::new();
    for (topic, part, offset, note) in offsets {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(part)
            .with_committed_offset(offset)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(text(note)));
        topics.entry(topic).or_default().push(partition);
    }
    let topic = |(name, partitions): (&str, _)| {
        OffsetCommitRequestTopic::default().with_name(topic_name(name)).with_partitions(partitions)
    };
    let request = OffsetCommitRequest::default()
        .with_group_id(group_id(name))
        .with_generation_id_or_member_epoch(seat.map_or(-1, |seat| seat.generation))
        .with_member_id(text(seat.map_or("", |seat| &seat.member)))
        .with_topics(topics.into_iter().map(topic).collect());
    let response = answer_to!(ask, Target::Broker(coordinator), OffsetCommit, request)?;
    let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.try_for_each(|partition| check(name, partition.error_code, None))
}

fn delete(name: &str, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let coordinator = coordinator(name, ask)?;
    let request = DeleteGroupsRequest::default().with_groups_names(vec![group_id(name)]);
    let response = answer_to!(ask, Target::Broker(coordinator), DeleteGroups, request)?;
    let error = response.results.first().map_or(0, |result| result.error_code);
    match ErrorCode::from_code(error) {
        ErrorCode::GroupIdNotFound => Err(Trouble::of(format!("there is no group {name}"))),
        ErrorCode::NonEmptyGroup => Err(Trouble::of(format!("{name} {HAS_MEMBERS}: stop them first"))),
        _ => check(name, error, None).map(|()| Reply::told(format!("{name} is deleted."), json!({"group": name}))),
    }
}
