//! Commands that are aimed at clients: `fail`, `disconnect`, `rebalance`, `evict` and `requests`.

use super::{ClusterCommandHost, CommandResult};
use kafkarium_admin::format_table;
use kafkarium_command::client_faults::{ClientFaultCommand, matches_id};
use kafkarium_command::values::format_counted_noun;
use kafkarium_command::{BrokerSelector, Command, Reply};
use kafkarium_protocol::ids::BrokerId;
use serde_json::json;
use std::sync::Arc;

pub(super) fn execute_client_fault(host: &mut impl ClusterCommandHost, command: &ClientFaultCommand) -> CommandResult {
    match command {
        ClientFaultCommand::Fail(args) => {
            args.validate()?;
            check_broker_exists(host, args.broker)?;
            host.fail_requests(args);
            Ok(Reply::success(match args.error.is_none() {
                true => format!("{} gets no injected error.", args.api.name()),
                false => format!("`{}` is set.", Command::ClientFault(command.clone())),
            }))
        }
        ClientFaultCommand::Disconnect { client, broker } => {
            check_broker_exists(host, *broker)?;
            match host.close_client_connections(client, *broker) {
                0 => Err(Reply::failed(format!("{client} has no connection: `requests` lists the client ids"))),
                count => Ok(Reply::success_with_data(
                    format!("Closed {} of {client}.", format_counted_noun(count, "connection")),
                    json!({ "connections": count }),
                )),
            }
        }
        ClientFaultCommand::Rebalance { group } => {
            let (coordinator, _) = find_members(host, group)?;
            host.force_rebalance(coordinator, group, Vec::new()).map_err(Reply::timed_out)?;
            Ok(Reply::success(format!("{group} rebalances.")))
        }
        ClientFaultCommand::Evict { group, member } => {
            let (coordinator, mut members) = find_members(host, group)?;
            members.retain(|id| matches_id(member, id));
            if members.is_empty() {
                return Err(Reply::failed(format!("{group} has no member {member}")));
            }
            let text = format!("Removed {} from {group}.", format_counted_noun(members.len(), "member"));
            let data = json!({ "members": members });
            host.force_rebalance(coordinator, group, members).map_err(Reply::timed_out)?;
            Ok(Reply::success_with_data(text, data))
        }
        ClientFaultCommand::Requests { client } => Ok(list_requests(host, client)),
    }
}

fn check_broker_exists(host: &mut impl ClusterCommandHost, broker: Option<BrokerId>) -> Result<(), String> {
    broker.filter(|id| host.process_state(*id).is_none()).map_or(Ok(()), |id| Err(format!("there is no broker {id}")))
}

/// The coordinator and the members of a group that has some.
fn find_members(host: &mut impl ClusterCommandHost, group: &str) -> Result<(BrokerId, Vec<Arc<str>>), Reply> {
    let no_members = || Reply::failed(format!("{group} has no members"));
    let image = host.metadata_image();
    image.and_then(|image| kafkarium_engine::group::partition_of(&image, group)).ok_or_else(no_members)?;
    let coordinator =
        host.resolve_brokers(&BrokerSelector::CoordinatorOf(group.to_owned())).map_err(Reply::timed_out)?[0];
    let members = host.group_member_ids(coordinator, group);
    let members =
        members.ok_or_else(|| Reply::timed_out(format!("the coordinator of {group} has not loaded it yet")))?;
    if members.is_empty() { Err(no_members()) } else { Ok((coordinator, members)) }
}

fn list_requests(host: &mut impl ClusterCommandHost, pattern: &str) -> Reply {
    let counts = host.request_counts();
    let (rows, requests): (Vec<_>, Vec<_>) = (counts.matching(pattern))
        .map(|(client, api, count)| {
            let row = vec![client.to_owned(), api.name().to_owned(), count.to_string()];
            (row, json!({ "client": client, "api": api.name(), "count": count }))
        })
        .unzip();
    let text = match rows.is_empty() {
        true => "No such client has sent a request.".to_owned(),
        false => format_table(&["CLIENT", "API", "REQUESTS"], &rows),
    };
    Reply::success_with_data(text, json!({ "requests": requests }))
}
