//! `group list`: the groups of all coordinators.
//!
//! Not here: the requests for their members and lags (`lags`).

use super::listed_group::ListedGroup;
use super::{AdminError, lags};
use crate::all_brokers::{BrokerResponses, ask_all_brokers};
use crate::{Transport, topics};
use kafka_protocol::messages::ListGroupsRequest;
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_command::{NameListArgs, Reply};
use kafkarium_protocol::codec::{Request, Response};
use serde_json::json;

/// The result of `group list`.
pub(crate) struct GroupList {
    listed: NameListArgs,
    /// In the order of their names.
    pub(crate) groups: Vec<ListedGroup>,
    /// The partitions of `__consumer_offsets` without a leader, whose groups are missing.
    leaderless_partitions: usize,
}

/// Lists the groups, and with `measures_lag` also their members and lags. The error beside the
/// list names the brokers whose groups are missing.
pub(crate) fn list_groups(
    listed: &NameListArgs,
    measures_lag: bool,
    transport: &mut dyn Transport,
) -> Result<(GroupList, Option<AdminError>), AdminError> {
    let request = Request::ListGroups(ListGroupsRequest::default());
    let BrokerResponses { metadata, responses, failure } =
        ask_all_brokers(&request, "groups", transport)?;

    let mut groups = Vec::new();
    for (coordinator, response) in responses {
        let Response::ListGroups(response) = response else { continue };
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
    if measures_lag {
        lags::measure(&mut groups, transport);
    }

    let leaderless_partitions = metadata
        .topics
        .iter()
        .filter(|topic| topics::topic_name_of(topic) == "__consumer_offsets")
        .flat_map(|topic| &topic.partitions)
        .filter(|partition| partition.leader_id.0 < 0)
        .count();
    Ok((GroupList { listed: listed.clone(), groups, leaderless_partitions }, failure))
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
