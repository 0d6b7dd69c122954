//! A group and its members as `group describe` shows them, for every kind of group.

use crate::{format_if_known, unknown_offsets_warning};
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_base::groups::{
    NON_CONSUMER_GROUP_TYPES, SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE, member_label,
};
use kafkarium_command::Reply;
use kafkarium_command::placement::format_partition_names;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The protocol type whose assignments can be read.
pub(super) const CONSUMER: &str = "consumer";

/// The result of `group describe`.
#[derive(Debug)]
pub struct GroupReport {
    pub(super) name: String,
    pub(super) coordinator: BrokerId,
    pub(super) group: GroupDescription,
    /// Those with an offset, a member, or records that no member reads, in their order.
    pub partitions: Vec<PartitionProgress>,
    /// Those for which the coordinator has returned an error in place of a start offset.
    pub(super) failures: Vec<((String, i32), ErrorCode)>,
}

/// The position of a group in a partition. What is unknown is `None`.
#[derive(Debug)]
pub struct PartitionProgress {
    pub topic: String,
    pub partition: i32,
    /// The committed offset, or the start offset of a share group.
    pub offset: Option<i64>,
    /// The high watermark.
    pub end: Option<i64>,
    pub lag: Option<i64>,
    /// The members that read it. Only a share group has several.
    pub member_ids: Vec<String>,
}

/// A group, with any protocol.
#[derive(Debug)]
pub(super) struct GroupDescription {
    pub(super) state: String,
    pub(super) protocol_type: String,
    /// The protocol that the members chose, or the coordinator's assignor.
    pub(super) protocol: String,
    /// The epochs of a group with the newer protocol: its own and its assignment's.
    pub(super) epochs: Option<(i32, i32)>,
    pub(super) members: Vec<MemberDescription>,
}

impl GroupDescription {
    /// Whether its coordinator only lists it, and cannot describe it.
    pub(super) fn lacks_details(&self) -> bool {
        NON_CONSUMER_GROUP_TYPES.contains(&self.protocol_type.as_str()) && self.epochs.is_none()
    }
}

#[derive(Debug)]
pub(super) struct MemberDescription {
    pub(super) id: String,
    pub(super) instance_id: Option<String>,
    pub(super) client_id: String,
    pub(super) host: String,
    pub(super) epoch: Option<i32>,
    pub(super) assigned: Vec<(String, i32)>,
    /// The topics that it has named, if it is a consumer.
    pub(super) subscribed: Vec<String>,
    /// Its tasks, in a group of Kafka Streams.
    pub(super) tasks: Vec<String>,
}

impl MemberDescription {
    /// The topics that it subscribes to or reads, with repetitions.
    pub(super) fn topics(&self) -> impl Iterator<Item = &String> {
        self.subscribed.iter().chain(self.assigned.iter().map(|(topic, _)| topic))
    }

    pub(super) fn name(&self) -> &str {
        self.instance_id.as_deref().unwrap_or(&self.client_id)
    }
}

/// The name of each member, by its id: its instance or client id, with the end of its member id if
/// another has the same name.
fn member_display_names(members: &[MemberDescription]) -> BTreeMap<&str, String> {
    members.iter().map(|member| (member.id.as_str(), display_name(member, members))).collect()
}

fn display_name(member: &MemberDescription, members: &[MemberDescription]) -> String {
    if members.iter().filter(|other| other.name() == member.name()).count() == 1 {
        return member.name().to_owned();
    }
    member_label(member.name(), &member.id)
}

fn format_heading(name: &str, group: &GroupDescription, coordinator: BrokerId) -> String {
    let epochs = match group.epochs {
        Some((epoch, assigned)) if epoch != assigned => {
            format!("epoch {epoch}, assigned {assigned} · ")
        }
        Some((epoch, _)) => format!("epoch {epoch} · "),
        None => String::new(),
    };
    format!(
        "{name}: {} · {} · {epochs}coordinator {coordinator} · {}",
        group.state,
        if group.protocol.is_empty() { "no protocol" } else { group.protocol.as_str() },
        format_counted_noun(group.members.len(), "member"),
    )
}

fn group_json(
    name: &str,
    group: &GroupDescription,
    coordinator: BrokerId,
    partitions: Vec<Value>,
) -> Value {
    let members = group.members.iter().map(|member| {
        json!({
            "member": member.id, "instance": member.instance_id, "client": member.client_id, "host": member.host,
            "epoch": member.epoch, "tasks": (group.protocol_type == STREAMS_GROUP_TYPE).then_some(&member.tasks),
        })
    });
    json!({
        "group": name, "state": group.state, "protocol_type": group.protocol_type, "protocol": group.protocol,
        "epoch": group.epochs.map(|(epoch, _)| epoch),
        "assignment_epoch": group.epochs.map(|(_, assigned)| assigned),
        "coordinator": coordinator, "members": members.collect::<Vec<_>>(), "partitions": partitions,
    })
}

/// The tasks of each member of a group of Kafka Streams.
fn format_tasks(group: &GroupDescription, names: &BTreeMap<&str, String>) -> Option<String> {
    let busy = group.members.iter().filter(|member| !member.tasks.is_empty());
    let lines: Vec<String> = busy
        .map(|member| {
            format!("tasks of {}: {}", names[member.id.as_str()], member.tasks.join(", "))
        })
        .collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// The members that no line about a partition names.
fn format_idle_members(group: &GroupDescription, names: &BTreeMap<&str, String>) -> Option<String> {
    let idle = group.members.iter().filter(|member| member.assigned.is_empty());
    let idle: Vec<&str> = idle.map(|member| names[member.id.as_str()].as_str()).collect();
    // The assignments of other types of members, such as Connect's tasks, are not shown.
    let what = if group.protocol_type == CONSUMER { "without a partition" } else { "members" };
    (!idle.is_empty()).then(|| format!("{what}: {}", idle.join(", ")))
}

impl GroupReport {
    /// Kafka's name of its state, such as `Stable`.
    pub fn state(&self) -> &str {
        &self.group.state
    }

    /// `consumer`, `share`, `streams`, or what its members have chosen.
    pub fn protocol_type(&self) -> &str {
        &self.group.protocol_type
    }

    /// The names of the partitions whose leaders have not returned their ends.
    pub fn partitions_without_end(&self) -> Vec<String> {
        let unknown = self.partitions.iter().filter(|at| at.end.is_none());
        unknown.map(|at| format!("{}-{}", at.topic, at.partition)).collect()
    }

    /// Whether it is a share group.
    pub fn is_share(&self) -> bool {
        self.group.protocol_type == SHARE_GROUP_TYPE
    }

    /// A warning for each error that hides start offsets, with its partitions.
    fn failure_warnings(&self) -> Vec<String> {
        let mut by_error: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for ((topic, number), error) in &self.failures {
            by_error.entry(error.name()).or_default().push(format!("{topic}-{number}"));
        }

        let warning = |(error, names): (&str, Vec<String>)| {
            let names = format_partition_names(&names);
            format!("the start and the lag of {names} are unknown: the coordinator returns {error}")
        };
        by_error.into_iter().map(warning).collect()
    }

    fn partition_row(&self, at: &PartitionProgress, names: &BTreeMap<&str, String>) -> Vec<String> {
        let mut members = at.member_ids.iter().map(|id| names[id.as_str()].clone());
        let members = if self.is_share() {
            members.reduce(|list, name| format!("{list}, {name}"))
        } else {
            members.next_back()
        };
        vec![
            format!("{}-{}", at.topic, at.partition),
            format_if_known(at.offset),
            format_if_known(at.end),
            format_if_known(at.lag),
            format_if_known(members),
        ]
    }

    fn partition_json(&self, at: &PartitionProgress) -> Value {
        let (offset_field, members_field, members) = if self.is_share() {
            ("start", "members", json!(at.member_ids))
        } else {
            ("committed", "member", json!(at.member_ids.last()))
        };
        json!({
            "topic": at.topic,
            "partition": at.partition,
            offset_field: at.offset,
            "end": at.end,
            "lag": at.lag,
            members_field: members,
        })
    }

    fn to_text(&self) -> String {
        let GroupReport { name, coordinator, group, partitions, .. } = self;
        if group.lacks_details() {
            return format!(
                "{name}: {} · a {} group, without further details · coordinator {coordinator}",
                group.state, group.protocol_type
            );
        }

        let names = member_display_names(&group.members);
        let rows = Vec::from_iter(partitions.iter().map(|at| self.partition_row(at, &names)));
        let table = match (self.is_share(), rows.is_empty()) {
            (true, true) => "nothing read".to_owned(),
            (true, false) => format_table(&["PARTITION", "START", "END", "LAG", "MEMBERS"], &rows),
            (false, true) => "nothing committed".to_owned(),
            (false, false) => {
                format_table(&["PARTITION", "COMMITTED", "END", "LAG", "MEMBER"], &rows)
            }
        };

        let mut lines = vec![format_heading(name, group, *coordinator), table];
        if !self.is_share() {
            lines.extend(format_idle_members(group, &names));
            lines.extend(format_tasks(group, &names));
        }
        lines.join("\n")
    }

    fn to_json(&self) -> Value {
        let GroupReport { name, coordinator, group, partitions, .. } = self;
        if group.lacks_details() {
            return json!({
                "group": name,
                "state": group.state,
                "protocol_type": group.protocol_type,
                "coordinator": coordinator,
            });
        }
        let partitions = partitions.iter().map(|at| self.partition_json(at)).collect();
        group_json(name, group, *coordinator, partitions)
    }
}

impl From<GroupReport> for Reply {
    fn from(report: GroupReport) -> Reply {
        let warning = unknown_offsets_warning("end and the lag", &report.partitions_without_end());
        let warnings = warning.into_iter().chain(report.failure_warnings());
        Reply::success_with_data(report.to_text(), report.to_json()).with_warnings(warnings)
    }
}
