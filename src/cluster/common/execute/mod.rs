//! Executes the command language on a host with brokers, live or simulated. All decisions and
//! replies are here, and exist once.
//!
//! Invariants: a command returns when its effect is complete (`kill`: the broker is dead; `start`:
//! it accepts requests and is unfenced), or with the reason why it is not. The brokers that a
//! command means are resolved before it changes anything.
//!
//! Not here: the grammar (`command`), requests to the cluster (`admin`), clients that commands
//! start (`workload`), and what differs between hosts: how time passes, and the physical effects of
//! faults. `host.rs` has the traits for that.

mod chaos;
mod client_faults;
mod demo;
mod describe;
mod error;
mod faults;
mod host;
mod lifecycle;
pub mod pipelines;
mod record_sample;
mod replica_records;
mod restart;
mod start;
mod status;
mod undo;
mod wait;
mod xray;

pub use crate::status::BrokerListCommandRow;
pub use chaos::ChaosRun;
pub use demo::start_demo;
pub use describe::AwaitedMetadata;
pub use error::{CommandError, CommandResult};
pub use faults::FaultEvent;
pub use host::{
    BrokerProcessRunState, BrokerStopMode, ClusterCommandHost, HostClients, HostFaults,
    HostLifecycle, HostNodes, HostQueries, HostTime, ObservationTime,
};
pub use lifecycle::{HostIdentity, HostKind, broker_list_reply};
pub use status::read_status;
pub use undo::{ExecutedCommand, execute_undoable};
pub use wait::LogCheckLimiter;

use kafkarium_base::format::capitalize;
use kafkarium_command::client_faults::ClientFaultCommand;
use kafkarium_command::predicate::GroupMetric;
use kafkarium_command::values::join_ids_with_spaces;
use kafkarium_command::{
    BrokerSelector, CertCommand, ClusterPredicate, Command, ConsoleCommand, ConsumeCommand,
    DiskFaultCommand, GroupProtocolArg, PartitionArg, ProduceOrStopCommand, Reply, TopicCommand,
};
use kafkarium_faults::{CLIENTS, fault_edits};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::TopicTailRequest;
use kafkarium_view::cluster_api::{ClusterReportScope, ReportItemSelection};
use kafkarium_workload::commands::{self};
use serde_json::{Value, json};
use std::time::Duration;

/// Executes a command whose brokers are resolved to ids, without an entry for `undo`.
fn execute(host: &mut impl ClusterCommandHost, command: &Command) -> Reply {
    try_execute(host, command).unwrap_or_else(Reply::from)
}

/// Passes a command to the code that executes it: the host's own, an edit of the faults, a function
/// of this module, or admin requests.
#[deny(clippy::wildcard_enum_match_arm)]
fn try_execute(host: &mut impl ClusterCommandHost, command: &Command) -> CommandResult {
    if let Some(reply) = host.execute_host_command(command) {
        return Ok(reply);
    }

    if let Some(edits) = fault_edits(command) {
        faults::execute_edits(host, command, &edits)?;
        return Ok(faults::edit_reply(host, command, &edits));
    }

    match command {
        Command::Stop { who }
        | Command::Kill { who }
        | Command::Powerloss { who, .. }
        | Command::Wipe { who }
        | Command::Suspend { who }
        | Command::Resume { who }
        | Command::Start { who }
        | Command::Restart { who, .. } => lifecycle::execute_lifecycle(host, command, who),
        Command::Broker(command) => lifecycle::execute_broker_command(host, command),

        Command::ClientFault(ClientFaultCommand::Disconnect { client, broker }) => {
            client_faults::disconnect(
                host,
                client,
                broker.as_ref().and_then(BrokerSelector::single_id),
            )
        }
        Command::ClientFault(ClientFaultCommand::Rebalance { group }) => {
            client_faults::rebalance(host, group)
        }
        Command::ClientFault(ClientFaultCommand::Evict { group, member, id_end }) => match id_end {
            Some(end) => client_faults::evict(host, group, &format!("{member} {end}")),
            None => client_faults::evict(host, group, member),
        },
        Command::ClientFault(ClientFaultCommand::Requests { client }) => {
            Ok(client_faults::list_requests(host, client))
        }

        Command::Disk(DiskFaultCommand::Corrupt { who, partition, offset }) => {
            faults::execute_corrupt(host, who, partition.as_ref(), *offset)
        }
        Command::Cert(CertCommand::Rotate) => faults::execute_cert_rotation(host),
        Command::Chaos { seed, lasts } => chaos::run_chaos(host, *seed, *lasts),
        Command::Heal => faults::execute_heal(host),

        Command::Demo => Ok(demo::execute_demo(host)),
        Command::Produce(command) => {
            let reply = execute_produce(host, command);
            // The demo's consumers end with its load.
            faults::remove_faults_of_ended_consumers(host).map(|()| reply)
        }
        Command::Consume(command) => {
            reject_consumer_in_share_group(host, command)?;
            let caller = host.caller();
            let reply = commands::execute_consume(&mut *host.workload_clients(), command, &caller);
            faults::remove_faults_of_ended_consumers(host).map(|()| reply)
        }

        Command::Wait { predicate, within } => Ok(wait::execute_wait(host, predicate, *within)),
        Command::Expect { predicate } => {
            Ok(host.evaluate(predicate).with_expectation(predicate).into())
        }
        Command::Status(options) => read_status(host, *options).map(Reply::from),
        Command::Pipelines { name, tapping } => {
            let report = host.pipelines_report(name.as_deref());
            let read = &mut |request: &TopicTailRequest, max| host.read_records(request, max);
            pipelines::execute_pipelines(&report, name.as_deref(), tapping, read)
        }
        Command::Console(ConsoleCommand::Xray { partition, offset, records }) => {
            xray::execute_xray(host, partition.as_ref(), *offset, *records)
        }
        Command::Topic(TopicCommand::Describe { name }) => describe::execute_describe(host, name),
        // Requests to the brokers, and commands that the host or a fault edit has handled above.
        Command::Pause
        | Command::Run { .. }
        | Command::Step { .. }
        | Command::Rewind { .. }
        | Command::Branch
        | Command::Url { .. }
        | Command::Speed { .. }
        | Command::Link(_)
        | Command::Drop(_)
        | Command::Message(_)
        | Command::Break { .. }
        | Command::ClientFault(_)
        | Command::Disk(_)
        | Command::Clock(_)
        | Command::Cert(_)
        | Command::User(_)
        | Command::Plant { .. }
        | Command::Undo { .. }
        | Command::Topic(_)
        | Command::Config(_)
        | Command::Reassign(_)
        | Command::Drain { .. }
        | Command::Spread { .. }
        | Command::Elect(_)
        | Command::Quorum(_)
        | Command::Group(_)
        | Command::Transaction(_)
        | Command::Acl(_)
        | Command::Quota(_)
        | Command::Console(_) => execute_admin_command(host, command),
    }
}

/// Executes a command that consists of requests to the brokers.
fn execute_admin_command(host: &mut impl HostClients, command: &Command) -> CommandResult {
    if let Command::Topic(TopicCommand::Delete { names, if_exists }) = command {
        let exists = |name: &&String| {
            host.metadata_image().is_some_and(|image| image.topic_by_name(name).is_some())
        };
        let existing: Vec<&String> = names.iter().filter(exists).collect();
        if *if_exists || existing.len() == names.len() {
            // Before the deletion, so that none of our loads creates them again.
            existing.into_iter().for_each(|name| host.workload_clients().on_topic_deleted(name));
        }
    }
    if command.cancels_all_reassignments() {
        host.workload_clients().stop_reassigners();
    }

    let mut transport = host.new_transport()?;
    if let Some((reply, reassigner)) =
        kafkarium_admin::reassignment::start_command(command, &mut *transport)
    {
        // The moves continue in the background. The transport borrows the host.
        drop(transport);
        if let Some(reassigner) = reassigner {
            host.workload_clients().start_reassigner(reassigner);
        }
        return Ok(reply);
    }

    let reply = kafkarium_admin::run(command, &mut *transport);
    Ok(reply.unwrap_or_else(|| {
        Reply::failed(format!("`{command}` works only in the console: type it at its `:` prompt"))
    }))
}

/// How long `status --why` observes offsets to see a stalled high watermark, in milliseconds.
pub const STALL_TREND_MS: u64 = 3_000;
/// How long it observes them to see a growing lag.
pub const LAG_TREND: Duration = Duration::from_secs(18);

/// Executes `produce`. The reply has a note if that has created the topic.
fn execute_produce(host: &mut impl HostClients, command: &ProduceOrStopCommand) -> Reply {
    let is_missing = match command {
        ProduceOrStopCommand::Records(produce) => {
            host.metadata_image().is_some_and(|image| image.topic_by_name(&produce.topic).is_none())
        }
        ProduceOrStopCommand::Stop { .. } | ProduceOrStopCommand::Control { .. } => false,
    };
    commands::execute_produce(&mut *host.workload_clients(), command, is_missing)
}

/// Refuses a consumer that would join a share group. The coordinator would refuse it too, but a
/// background consumer has no output to report that.
fn reject_consumer_in_share_group(
    host: &mut impl HostQueries,
    command: &ConsumeCommand,
) -> Result<(), CommandError> {
    let ConsumeCommand::Join(join) = command else { return Ok(()) };
    let membership = &join.consume.membership;
    let Some(group) = &membership.group else { return Ok(()) };
    if membership.protocol == GroupProtocolArg::Share {
        return Ok(());
    }

    let scope = ClusterReportScope {
        partitions: ReportItemSelection::None,
        groups: ReportItemSelection::One(group.clone()),
    };
    let is_share_group = host.query_state(&scope, |cluster| {
        cluster.group_metrics(group).is_some_and(|values| values.is_share_group)
    });
    if is_share_group { Err(CommandError::ShareGroup(group.clone())) } else { Ok(()) }
}

/// The offsets and groups that a condition needs. Leaders, replicas and counts come from the
/// metadata.
pub fn required_report_scope(predicate: &ClusterPredicate) -> ClusterReportScope {
    match predicate {
        // Applications are distinguished by their groups.
        ClusterPredicate::Applications { .. } => ClusterReportScope::default(),
        ClusterPredicate::GroupMetric { metric: GroupMetric::Expired, .. } => {
            ClusterReportScope::default()
        }
        ClusterPredicate::PartitionMetric { partition, .. } => ClusterReportScope {
            partitions: ReportItemSelection::One(partition.topic.clone()),
            ..ClusterReportScope::BROKERS
        },
        other => {
            let groups = other.group().map_or(ReportItemSelection::None, |group| {
                ReportItemSelection::One(group.to_owned())
            });
            ClusterReportScope { groups, ..ClusterReportScope::BROKERS }
        }
    }
}

/// Checks that each id is a broker's, or stands for the clients.
fn check_brokers_exist(
    host: &mut impl HostNodes,
    ids: impl IntoIterator<Item = BrokerId>,
) -> Result<(), CommandError> {
    let unknown = ids.into_iter().find(|id| *id != CLIENTS && host.process_state(*id).is_none());
    unknown.map_or(Ok(()), |id| Err(CommandError::UnknownBroker(id)))
}

fn resolve_partition(
    host: &mut impl HostNodes,
    named: &PartitionArg,
) -> Result<PartitionId, String> {
    let image = host.metadata_image();
    let found = image.as_ref().and_then(|image| {
        let id = PartitionId::new(*image.topic_ids.get(&named.topic)?, named.partition);
        image.partition(id).map(|_| id)
    });
    found.ok_or_else(|| format!("there is no partition {named}"))
}

/// `broker 1`, `brokers 1, 3 and controller 101`.
fn format_nodes(host: &impl HostNodes, ids: &[BrokerId]) -> String {
    let (controllers, brokers): (Vec<BrokerId>, Vec<BrokerId>) =
        ids.iter().partition(|id| host.is_dedicated_controller(**id));

    let mut parts = Vec::new();
    for (noun, ids) in [("broker", brokers), ("controller", controllers)] {
        match ids.len() {
            0 => {}
            1 => parts.push(format!("{noun} {}", join_ids_with_spaces(&ids))),
            _ => parts.push(format!("{noun}s {}", join_ids_with_spaces(&ids))),
        }
    }
    parts.join(" and ")
}

/// `Done on broker 1.`
fn format_done_on(host: &impl HostNodes, ids: &[BrokerId]) -> String {
    format!("Done on {}.", format_nodes(host, ids))
}

/// `Broker 1 is`, `Brokers 1, 3 are`.
fn format_nodes_are(host: &impl HostNodes, ids: &[BrokerId]) -> String {
    format!(
        "{} {}",
        capitalize(&format_nodes(host, ids)),
        if ids.len() == 1 { "is" } else { "are" }
    )
}

/// The changed brokers, for programs.
fn brokers_json(ids: &[BrokerId]) -> Value {
    json!({ "brokers": ids.iter().map(|id| id.0).collect::<Vec<_>>() })
}
