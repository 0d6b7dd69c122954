//! A group and its members as `group describe` shows them, for every kind of group.

use super::super::format_counted_noun;
use kafkarium_base::groups::STREAMS_GROUP_TYPE;
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// This much of an id distinguishes members with the same name.
const ID_CHARS: usize = 4;

/// A group, with any protocol.
pub(super) struct GroupDescription {
    pub(super) state: String,
    pub(super) protocol_type: String,
    /// The protocol that the members chose, or the coordinator's assignor.
    pub(super) protocol: String,
    /// The epochs of a group with the newer protocol: its own and its assignment's.
    pub(super) epochs: Option<(i32, i32)>,
    pub(super) members: Vec<MemberDescription>,
}

pub(super) struct MemberDescription {
    pub(super) id: String,
    pub(super) instance_id: Option<String>,
    pub(super) client_id: String,
    pub(super) host: String,
    pub(super) epoch: Option<i32>,
    pub(super) assigned: Vec<(String, i32)>,
    /// Its tasks, in a group of Kafka Streams.
    pub(super) tasks: Vec<String>,
}

impl MemberDescription {
    pub(super) fn name(&self) -> &str {
        self.instance_id.as_deref().unwrap_or(&self.client_id)
    }
}

/// The name of each member, by its id: its instance or client id, with the end of its member id if
/// another has the same name.
pub(super) fn member_display_names(members: &[MemberDescription]) -> BTreeMap<&str, String> {
    members.iter().map(|member| (member.id.as_str(), display_name(member, members))).collect()
}

fn display_name(member: &MemberDescription, members: &[MemberDescription]) -> String {
    if members.iter().filter(|other| other.name() == member.name()).count() == 1 {
        return member.name().to_owned();
    }
    let from = member.id.char_indices().rev().nth(ID_CHARS - 1).map_or(0, |(at, _)| at);
    format!("{} …{}", member.name(), &member.id[from..])
}

pub(super) fn format_heading(
    name: &str,
    group: &GroupDescription,
    coordinator: BrokerId,
) -> String {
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

pub(super) fn group_json(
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
