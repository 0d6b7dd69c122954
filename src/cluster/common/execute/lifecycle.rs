//! Commands that start, stop, kill, add and remove brokers.

use super::faults::remove_faults;
use super::start::{start_brokers, wait_until_up};
use super::{
    BrokerListCommandRow, BrokerProcessRunState, BrokerStopMode, ClusterCommandHost, CommandError,
    CommandResult, HostClients, HostFaults, HostLifecycle, HostNodes, brokers_json, format_nodes,
    format_nodes_are,
};
use kafka_protocol::messages::UnregisterBrokerRequest;
use kafkarium_admin::retry::send_idempotent_change;
use kafkarium_base::format::format_internal_note;
use kafkarium_command::{BrokerCommand, BrokerSelector, Command, Reply};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_faults::Fault;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::topic_names::is_internal;
use kafkarium_view::BrokerState;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Executes `start`, `stop`, `kill` and other commands for a broker.
pub(super) fn execute_lifecycle(
    host: &mut impl ClusterCommandHost,
    command: &Command,
    selector: &BrokerSelector,
) -> CommandResult {
    let ids = host.resolve_brokers(selector)?;
    if matches!(command, Command::Wipe { .. }) {
        // Each of two wipes may leave a majority of the voters, where both together do not.
        host.with_lifecycle_lock(|host| change_processes(host, command, &ids))
    } else {
        change_processes(host, command, &ids)
    }
}

fn change_processes(
    host: &mut impl ClusterCommandHost,
    command: &Command,
    ids: &[BrokerId],
) -> CommandResult {
    // All brokers are checked first, so that a refused command changes none.
    for id in ids {
        check_process_state(host, command, *id)?;
    }
    if matches!(command, Command::Wipe { .. }) {
        check_quorum_survives(host, ids)?;
    }

    let state = match command {
        Command::Start { .. } => return start_brokers(host, ids),
        Command::Restart { down_for, .. } => {
            return super::restart::execute_restart(host, ids, *down_for);
        }
        Command::Stop { .. } => "stopped",
        Command::Kill { .. } => "dead",
        Command::Powerloss { .. } => "without power",
        Command::Suspend { .. } => "suspended",
        Command::Resume { .. } => "running again",
        _ => "down, with an empty disk",
    };

    for id in ids {
        match command {
            Command::Kill { .. } => host.stop_broker(*id, BrokerStopMode::Kill),
            Command::Powerloss { lose_unsynced, .. } => {
                host.stop_broker(*id, BrokerStopMode::PowerLoss { loses_unsynced: *lose_unsynced })
            }
            Command::Suspend { .. } => host.set_suspended(*id, true),
            Command::Resume { .. } => host.set_suspended(*id, false),
            Command::Wipe { .. } => {
                host.replace_disk(*id)?;
                // The new disk has no fault.
                remove_faults(
                    host,
                    |fault| matches!(fault, Fault::Disk(broker, _) if broker == id),
                )?;
            }
            _ => host.stop_broker(*id, BrokerStopMode::Stop),
        }
    }
    Ok(Reply::success_with_data(
        format!("{} {state}.", format_nodes_are(host, ids)),
        brokers_json(ids),
    ))
}

/// Whether a broker is in a state in which the command makes sense.
fn check_process_state(
    host: &mut impl HostNodes,
    command: &Command,
    id: BrokerId,
) -> Result<(), CommandError> {
    let process = host.process_state(id).ok_or(CommandError::UnknownBroker(id))?;
    let (is_allowed, reason) = match command {
        Command::Start { .. } if process == BrokerProcessRunState::Suspended => {
            (false, &*format!("is suspended: `resume {id}` lets it run again"))
        }
        Command::Start { .. } => (process == BrokerProcessRunState::Ended, "runs already"),
        Command::Resume { .. } => (process == BrokerProcessRunState::Suspended, "is not suspended"),
        Command::Suspend { .. } => (process == BrokerProcessRunState::Running, "does not run"),
        Command::Restart { .. } | Command::Wipe { .. } => (true, ""),
        Command::Stop { .. } if process == BrokerProcessRunState::Suspended => {
            return Err(CommandError::Suspended(id));
        }
        _ => (process != BrokerProcessRunState::Ended, "does not run"),
    };
    if is_allowed {
        Ok(())
    } else {
        Err(CommandError::WrongProcessState(format!("{} {reason}", format_nodes(host, &[id]))))
    }
}

/// Whether the quorum survives new disks of these brokers: a majority of the voters has to keep
/// theirs.
fn check_quorum_survives(host: &mut impl HostNodes, wiped: &[BrokerId]) -> Result<(), String> {
    let image = host.metadata_image().ok_or("no broker that knows the voters is running")?;
    // A voter whose disk was replaced has another directory id than the quorum knows.
    let mut has_its_log = |id: &BrokerId| {
        let directory = host.directory_id(*id).map(|(directory, _)| directory);
        directory.is_some() && image.voters.get(id) == directory.as_ref()
    };

    let all = image.voters.len();
    let needed = all / 2 + 1;
    let left = image.voters.keys().filter(|id| has_its_log(id) && !wiped.contains(id)).count();
    // A wipe that destroys no voter's log makes nothing worse.
    if left >= needed || !wiped.iter().any(has_its_log) {
        return Ok(());
    }
    Err(format!(
        "the metadata log would be left on {left} of {all} voters, and {needed} must have it: no \
         controller could be elected"
    ))
}

/// Executes `broker …`.
pub(super) fn execute_broker_command(
    host: &mut impl ClusterCommandHost,
    command: &BrokerCommand,
) -> CommandResult {
    match command {
        BrokerCommand::Add => {
            let id = host.add_broker()?;
            wait_until_up(host, id)?;
            Ok(Reply::success_with_data(
                format!("{} up.", format_nodes_are(host, &[id])),
                brokers_json(&[id]),
            ))
        }
        BrokerCommand::Remove { who } => {
            let ids = host.resolve_brokers(who)?;
            for id in &ids {
                remove_broker(host, *id)?;
            }
            Ok(Reply::success_with_data(
                format!("{} no longer part of the cluster.", format_nodes_are(host, &ids)),
                brokers_json(&ids),
            ))
        }
        BrokerCommand::Describe { .. } => {
            super::execute_admin_command(host, &Command::Broker(command.clone()))
        }
        BrokerCommand::Metrics => Ok(host.diagnose(super::ObservationTime::Now)?.metrics_reply()),
        BrokerCommand::List => {
            let mut brokers = host.list_nodes();
            brokers.retain(|node| !host.is_dedicated_controller(node.id));
            let image = host.metadata_image().unwrap_or_default();
            Ok(broker_list_reply(&brokers, &image, &host.identity()))
        }
    }
}

/// What runs the brokers of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HostKind {
    Live,
    /// Its ports exist only in the simulation, and another cluster may have the real ones.
    Simulated,
    Attached,
}

/// What a host states in each row of `broker list`, so that a client knows what the port leads to.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct HostIdentity {
    pub host_kind: HostKind,
    /// The id that the brokers report to clients; `None` while it is unknown.
    pub cluster_id: Option<String>,
}

/// The reply to `broker list`.
pub fn broker_list_reply(
    brokers: &[BrokerListCommandRow],
    image: &MetadataImage,
    host: &HostIdentity,
) -> Reply {
    let line = |broker: &BrokerListCommandRow, leaders: &str| {
        let BrokerListCommandRow { id, port, .. } = broker;
        let rack = broker.rack.as_ref().map(|rack| format!("rack {rack:<4}  ")).unwrap_or_default();
        format!("{id:>2}  port {port:<5}  {rack}leads {leaders:<4}  {}", broker.state.description())
    };
    let data = |broker: &BrokerListCommandRow| {
        let reason =
            if let BrokerState::Crashed { message } = &broker.state { Some(message) } else { None };
        json!({
            "broker": broker.id.0, "port": broker.port, "state": broker.state.name(), "reason": reason,
            "leaders": broker.leaders, "replicas": broker.replicas, "rack": broker.rack,
            "host_kind": host.host_kind, "cluster_id": host.cluster_id,
        })
    };

    let count_with_note = |broker: &BrokerListCommandRow| {
        let internal = image.partitions().filter(|(_, topic, state)| {
            state.leader == Some(broker.id) && is_internal(&topic.name)
        });
        // A broker that is down leads nothing, even before the metadata shows that.
        let internal = internal.count().min(broker.leaders as usize);
        format!("{}{}", broker.leaders, format_internal_note(internal))
    };
    let counts: Vec<String> = brokers.iter().map(count_with_note).collect();
    let width = counts.iter().map(String::len).max().unwrap_or(0);

    let plain = brokers.iter().map(|broker| line(broker, &broker.leaders.to_string()));
    let detailed =
        brokers.iter().zip(&counts).map(|(broker, count)| line(broker, &format!("{count:width$}")));
    Reply::success_with_data(Vec::from_iter(plain).join("\n"), brokers.iter().map(data).collect())
        .with_detailed_text(Vec::from_iter(detailed).join("\n"))
}

/// Removes a broker without replicas that is not a voter.
fn remove_broker(
    host: &mut (impl HostClients + HostFaults + HostLifecycle),
    id: BrokerId,
) -> Result<(), CommandError> {
    host.check_removal_allowed()?;
    let image = host
        .metadata_image()
        .ok_or_else(|| "no broker that knows its replicas is running".to_owned())?;

    // A broker whose disk was replaced may not vote now, and will again.
    if image.voters.contains_key(&id)
        || host.directory_id(id).is_some_and(|(_, is_first_voter)| is_first_voter)
    {
        return Err(CommandError::Failed(format!(
            "{} votes in the metadata quorum: it cannot be removed",
            format_nodes(host, &[id])
        )));
    }

    for topic in image.topics.values() {
        if let Some((number, _)) =
            topic.partitions.iter().find(|(_, state)| state.replicas.contains(&id))
        {
            return Err(CommandError::HasReplica {
                broker: id,
                partition: format!("{}-{number}", topic.name),
            });
        }
    }

    host.stop_broker(id, BrokerStopMode::Stop);
    unregister_broker(host, id, false)?;

    // The next broker that is added gets the same id.
    remove_faults(host, |fault| fault.brokers().contains(&id))?;
    let was_started = host.with_lifecycle_lock(|host| {
        let state = host.process_state(id);
        let was_started = state.is_some_and(|state| state != BrokerProcessRunState::Ended);
        if was_started {
            host.stop_broker(id, BrokerStopMode::Kill);
        }
        host.remove_broker(id).map(|()| was_started)
    })?;

    // Another command has started it meanwhile, so it may have registered again.
    if was_started { unregister_broker(host, id, true) } else { Ok(()) }
}

/// Removes a broker from the metadata. With `is_repeat`, it need not be registered.
fn unregister_broker(
    host: &mut impl HostClients,
    id: BrokerId,
    is_repeat: bool,
) -> Result<(), CommandError> {
    let request =
        UnregisterBrokerRequest::default().with_broker_id(kafka_protocol::messages::BrokerId(id.0));
    let mut transport = host.new_transport()?;
    let (result, may_have_changed) =
        send_idempotent_change(&mut *transport, &Request::UnregisterBroker(request))
            .map_err(|error| CommandError::Failed(error.into_message(&*transport)))?;
    drop(transport);

    let may_be_gone = is_repeat || may_have_changed;
    let is_done =
        |code| code == 0 || (may_be_gone && code == ErrorCode::BrokerIdNotRegistered.code());
    match result {
        Response::UnregisterBroker(response) if is_done(response.error_code) => Ok(()),
        Response::UnregisterBroker(response) => {
            let message = response.error_message.map(|text| text.to_string()).unwrap_or_default();
            Err(CommandError::Failed(format!(
                "the controller refuses (error {}): {message}",
                response.error_code
            )))
        }
        _ => Err(CommandError::Failed("the controller's response is invalid".to_owned())),
    }
}
