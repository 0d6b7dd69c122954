//! Starts brokers and waits until they serve, for `start`, `restart`, `heal` and `broker add`.

use super::{
    BrokerProcessRunState, CommandError, CommandResult, HostLifecycle, HostQueries, brokers_json,
    format_nodes_are,
};
use kafkarium_command::{BrokerSelector, Reply};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::ClusterReportScope;

/// Starts brokers and waits until all of them serve.
pub(super) fn start_brokers(
    host: &mut (impl HostLifecycle + HostQueries),
    ids: &[BrokerId],
) -> CommandResult {
    for id in ids {
        host.start_broker(*id)?;
    }
    for id in ids {
        wait_until_up(host, *id)?;
    }
    Ok(Reply::success_with_data(format!("{} up.", format_nodes_are(host, ids)), brokers_json(ids)))
}

/// Starts all nodes whose process has ended, and waits until they serve or have been removed.
pub(super) fn start_ended_brokers(
    host: &mut (impl HostLifecycle + HostQueries),
) -> Result<(), CommandError> {
    let mut ended = host.node_ids();
    ended.retain(|id| host.process_state(*id) == Some(BrokerProcessRunState::Ended));
    for id in &ended {
        host.start_broker(*id)?;
    }

    for id in ended {
        // `broker remove` kills and removes a broker in one step.
        if let Err(error) = wait_until_up(host, id)
            && host.with_lifecycle_lock(|host| host.process_state(id).is_some())
        {
            return Err(error);
        }
    }
    Ok(())
}

/// Waits until a broker that has started serves clients. The error has what is known about the
/// reason.
pub(super) fn wait_until_up(
    host: &mut (impl HostLifecycle + HostQueries),
    id: BrokerId,
) -> Result<(), CommandError> {
    host.wait_serving(id).map_err(|error| match error {
        CommandError::StillFenced { .. } => {
            CommandError::TimedOut(format!("{error}: {}", describe_quorum(host)))
        }
        other => other,
    })
}

/// Whether there is a controller that could unfence a broker, and if not, which voters are missing.
fn describe_quorum(host: &mut impl HostQueries) -> String {
    if let Some(controller) =
        host.query_state(&ClusterReportScope::BROKERS, |cluster| cluster.controller())
    {
        return format!(
            "node {controller} is the controller, and `status --why` shows what is wrong between \
             them"
        );
    }

    let mut voters = host.resolve_brokers(&BrokerSelector::Controllers).unwrap_or_default();
    voters.retain(|id| host.process_state(*id) != Some(BrokerProcessRunState::Running));
    if voters.is_empty() {
        return "there is no active controller, although every voter runs".to_owned();
    }
    format!(
        "there is no active controller, and {} down",
        format_nodes_are(host, &voters).to_lowercase()
    )
}
