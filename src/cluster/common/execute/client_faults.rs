//! Commands that are aimed at clients: `disconnect`, `rebalance`, `evict` and `requests`.

use super::{CommandError, CommandResult, HostClients, check_brokers_exist};
use kafkarium_base::format::{format_counted_noun, format_table};
use kafkarium_base::groups::{NamedMember, member_label};
use kafkarium_command::client_faults::matches_id;
use kafkarium_command::{BrokerSelector, Reply};
use kafkarium_protocol::ids::BrokerId;
use serde_json::json;
use std::sync::Arc;

pub(super) fn disconnect(
    host: &mut impl HostClients,
    client: &str,
    broker: Option<BrokerId>,
) -> CommandResult {
    check_brokers_exist(host, broker)?;
    match host.close_client_connections(client, broker) {
        0 => Err(CommandError::NotConnected(client.to_owned())),
        count => Ok(Reply::success_with_data(
            format!("Closed {} of {client}.", format_counted_noun(count, "connection")),
            json!({ "connections": count }),
        )),
    }
}

pub(super) fn rebalance(host: &mut impl HostClients, group: &str) -> CommandResult {
    let (coordinator, _) = find_members(host, group)?;
    host.force_rebalance(coordinator, group, Vec::new())?;
    Ok(Reply::success(format!("{group} rebalances.")))
}

/// Removes the members whose ids match the pattern `member`, or else the one with that name.
pub(super) fn evict(host: &mut impl HostClients, group: &str, member: &str) -> CommandResult {
    let (coordinator, all) = find_members(host, group)?;
    let ids = all.iter().map(|one| Arc::clone(&one.id));
    let mut members: Vec<Arc<str>> = ids.filter(|id| matches_id(member, id)).collect();
    if members.is_empty() {
        members.push(find_by_name(&all, group, member)?);
    }

    let text = format!("Removed {} from {group}.", format_counted_noun(members.len(), "member"));
    let data = json!({ "members": members });
    host.force_rebalance(coordinator, group, members)?;
    Ok(Reply::success_with_data(text, data))
}

/// The id of the only member that the console or `group describe` shows with this name.
fn find_by_name(
    members: &[NamedMember],
    group: &str,
    name: &str,
) -> Result<Arc<str>, CommandError> {
    let called: Vec<&NamedMember> = members.iter().filter(|one| one.is_called(name)).collect();
    match called[..] {
        [] => Err(CommandError::Failed(format!("{group} has no member {name}"))),
        [only] => Ok(Arc::clone(&only.id)),
        [first, ..] => Err(CommandError::Failed(format!(
            "{group} has {} members called {name}: name one of them, such as {}, or give its id",
            called.len(),
            member_label(&first.name, &first.id)
        ))),
    }
}

/// The coordinator and the members of a group that has some.
fn find_members(
    host: &mut impl HostClients,
    group: &str,
) -> Result<(BrokerId, Vec<NamedMember>), CommandError> {
    let no_members = || CommandError::Failed(format!("{group} has no members"));
    // Without the offsets topic there is no group, and no coordinator to wait for.
    let image = host.metadata_image();
    image
        .and_then(|image| kafkarium_engine::group::partition_of(&image, group))
        .ok_or_else(no_members)?;

    let selector = BrokerSelector::CoordinatorOf(group.to_owned());
    let coordinator = host.resolve_brokers(&selector).map_err(CommandError::TimedOut)?[0];
    let members = host.group_members(coordinator, group);
    let members = members.ok_or_else(|| {
        CommandError::TimedOut(format!("the coordinator of {group} has not loaded it yet"))
    })?;
    if members.is_empty() { Err(no_members()) } else { Ok((coordinator, members)) }
}

pub(super) fn list_requests(host: &mut impl HostClients, pattern: &str) -> Reply {
    let counts = host.request_counts();
    let mut rows = Vec::new();
    let mut requests = Vec::new();
    for (client, api, count) in counts.matching(pattern) {
        rows.push(vec![client.to_owned(), api.name().to_owned(), count.to_string()]);
        requests.push(json!({ "client": client, "api": api.name(), "count": count }));
    }

    let text = if rows.is_empty() {
        "No such client has sent a request.".to_owned()
    } else {
        format_table(&["CLIENT", "API", "REQUESTS"], &rows)
    };
    Reply::success_with_data(text, json!({ "requests": requests }))
}
