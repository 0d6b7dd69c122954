//! `group list`: the groups of all coordinators.
//!
//! Not here: the requests for their members and lags (`lags`).

use super::listed_group::ListedGroup;
use super::{AdminError, lags};
use crate::{
    Transport, check_error, fetch_metadata, from_wire_broker_id, send_request, topics, with_retries,
};
use kafka_protocol::messages::ListGroupsRequest;
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_client::DestinationBroker;
use kafkarium_command::{NameListArgs, Reply};
use serde_json::json;

/// The result of `group list`.
pub(crate) struct GroupList {
    listed: NameListArgs,
    /// In the order of their names.
    pub(crate) groups: Vec<ListedGroup>,
    /// The partitions of `__consumer_offsets` without a leader, whose groups are missing.
    leaderless_partitions: usize,
}

/// Lists the groups, and with `measures_lag` also their members and lags.
pub(crate) fn list_groups(
    listed: &NameListArgs,
    measures_lag: bool,
    transport: &mut dyn Transport,
) -> Result<GroupList, AdminError> {
    let mut list = with_retries(transport, |transport| fetch_groups(listed, transport))?;
    if measures_lag {
        lags::measure(&mut list.groups, transport);
    }
    Ok(list)
}

fn fetch_groups(
    listed: &NameListArgs,
    transport: &mut dyn Transport,
) -> Result<GroupList, AdminError> {
    let metadata = fetch_metadata(None, transport)?;
    let mut groups = Vec::new();
    for broker in &metadata.brokers {
        let coordinator = from_wire_broker_id(broker.node_id);
        let to = DestinationBroker::Broker(coordinator);
        let response = send_request!(transport, to, ListGroups, ListGroupsRequest::default())?;
        check_error(&format!("broker {coordinator}"), response.error_code, None)?;

        groups.extend(response.groups.iter().map(|group| ListedGroup {
            name: group.group_id.to_string(),
            state: group.group_state.to_string(),
            group_type: group.group_type.to_string(),
            protocol_type: group.protocol_type.to_string(),
            coordinator,
            activity: None,
        }));
    }
    groups.retain(|group| listed.selects(&group.name));
    groups.sort_by(|one, other| one.name.cmp(&other.name));

    let leaderless_partitions = metadata
        .topics
        .iter()
        .filter(|topic| topics::topic_name_of(topic) == "__consumer_offsets")
        .flat_map(|topic| &topic.partitions)
        .filter(|partition| partition.leader_id.0 < 0)
        .count();
    Ok(GroupList { listed: listed.clone(), groups, leaderless_partitions })
}

impl From<GroupList> for Reply {
    fn from(GroupList { listed, groups, leaderless_partitions }: GroupList) -> Reply {
        let warning = listed.warning(groups.len());
        let leaderless = format_counted_noun(leaderless_partitions, "partition");
        let missing = (leaderless_partitions > 0).then(|| {
            format!("groups may be missing: __consumer_offsets has {leaderless} without a leader")
        });
        if listed.names_only {
            let names = Vec::from_iter(groups.into_iter().map(|group| group.name));
            return Reply::success_with_data(names.join("\n"), json!(names))
                .with_warnings(missing.or(warning));
        }

        let heading = ["GROUP", "STATE", "KIND", "PROTOCOL", "COORDINATOR", "MEMBERS", "LAG"];
        let rows: Vec<Vec<String>> = groups.iter().map(ListedGroup::to_row).collect();
        let mut text = match rows.first() {
            Some(row) => format_table(&heading[..row.len()], &rows),
            None => listed.empty_text("groups"),
        };

        text.extend(missing.map(|missing| format!("\n{missing}")));
        Reply::success_with_data(text, groups.iter().map(ListedGroup::to_json).collect())
            .with_warnings(warning)
    }
}
