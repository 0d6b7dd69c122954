//! Executes the command language on a host with brokers, live or simulated. All decisions and
//! replies are here, and exist once.
//!
//! Invariants: a command returns when its effect is complete (`kill`: the broker is dead; `start`:
//! it accepts requests and is unfenced), or with the reason why it is not. The brokers that a
//! command means are resolved before it changes anything.
//!
//! Not here: the grammar (`command`), requests to the cluster (`admin`), clients that commands
//! start (`workload`), and what differs between hosts: how time passes, and the physical effects of
//! faults.

mod chaos;
mod client_faults;
mod demo;
mod describe;
mod error;
mod faults;
mod lifecycle;
pub mod pipelines;
mod record_sample;
mod restart;
mod start;
mod status;
mod undo;
mod xray;

pub use crate::status::BrokerListCommandRow;
pub use demo::start_demo;
pub use describe::AwaitedMetadata;
pub use error::{CommandError, CommandResult};
pub use faults::FaultEvent;
pub use lifecycle::{HostIdentity, HostKind, broker_list_reply};
pub use status::read_status;
pub use undo::{ExecutedCommand, execute_undoable};

use kafkarium_admin::Transport;
use kafkarium_base::format::capitalize;
use kafkarium_base::groups::NamedMember;
use kafkarium_base::time::Instant;
use kafkarium_command::client_faults::{ClientFaultCommand, ClientRequestCounts};
use kafkarium_command::predicate::{ClusterPredicateValueSource, GroupMetric, PredicateResult};
use kafkarium_command::values::join_ids_with_spaces;
use kafkarium_command::{
    BrokerSelector, CertCommand, ClusterPredicate, Command, ConsoleCommand, ConsumeCommand,
    DiskFaultCommand, GroupProtocolArg, PartitionArg, ProduceOrStopCommand, Reply, TopicCommand,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_faults::{CLIENTS, FaultSet, FaultTarget, UndoStack, fault_edits};
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_view::cluster_api::{ClusterReportScope, ReportItemSelection};
use kafkarium_view::{
    PartitionDetailRequest, PartitionDetailView, PipelineGraph, TailUpdate, TopicTailRequest,
};
use kafkarium_workload::commands::{self, WorkloadLauncher};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// What a broker's process does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerProcessRunState {
    Running,
    /// It is frozen, and continues later.
    Suspended,
    Ended,
}

/// How a broker's process is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerStopMode {
    /// Controlled shutdown: it hands its partitions over.
    Stop,
    /// kill −9.
    Kill,
    /// Its machine loses power.
    PowerLoss {
        /// A simulated disk keeps none of its unsynced writes. A live one never does.
        loses_unsynced: bool,
    },
}

/// How long a host observes its cluster before a diagnosis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObservationTime {
    /// Not at all: the present state is enough.
    Now,
    /// Until the trends of lags and high watermarks are known.
    Trends,
    /// For this long.
    For(Duration),
}

/// What a host can do with its brokers, their links, disks and clocks, without checking whether it
/// makes sense.
pub trait ClusterCommandHost {
    /// Executes commands that only this kind of host has, or refuses them: time, single messages,
    /// planted bugs. `None`: it is a command like any other.
    fn execute_host_command(&mut self, command: &Command) -> Option<Reply>;

    /// The brokers that a selector means now, or an error message if there is none. It waits for a
    /// leader that is about to be elected.
    ///
    /// # Errors
    /// A message if there is none.
    fn resolve_brokers(&mut self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String>;
    /// Queries the present state of the cluster. Offsets and groups outside the scope cost nothing,
    /// and may be out of date.
    fn query_state<T>(
        &mut self,
        scope: &ClusterReportScope,
        query: impl FnOnce(&dyn ClusterPredicateValueSource) -> T,
    ) -> T;
    /// Evaluates a predicate on the present state of the cluster.
    fn evaluate(&mut self, predicate: &ClusterPredicate) -> PredicateResult {
        self.query_state(&required_report_scope(predicate), |cluster| predicate.explain_on(cluster))
    }
    /// Looks for lost records of other programs' producers, so that the next query counts them.
    fn audit_records(&mut self) {}
    /// The causes of the present problems.
    ///
    /// # Errors
    /// If nothing observes this cluster, or it cannot be observed for that time.
    fn diagnose(&mut self, time: ObservationTime) -> Result<ClusterDiagnosisReport, CommandError>;
    /// The brokers that refuse records because their real disk is full.
    fn brokers_with_full_disk(&mut self) -> Vec<BrokerId> {
        Vec::new()
    }
    /// What clients do with topics. It includes `group` even if that has no members.
    fn pipeline_graph(&mut self, group: Option<&str>) -> PipelineGraph;
    /// The replicas of a partition as the Partition screen shows them, without a change of any
    /// console. `None`: there is no such partition.
    ///
    /// # Errors
    /// If nothing observes this cluster.
    fn partition_detail(
        &mut self,
        request: &PartitionDetailRequest,
    ) -> Result<Option<Box<PartitionDetailView>>, CommandError>;
    /// Reads existing records, `max` at most, and waits for none.
    ///
    /// # Errors
    /// Why they cannot be read.
    fn read_records(
        &mut self,
        request: &TopicTailRequest,
        max: usize,
    ) -> Result<TailUpdate, String>;
    /// Lets time pass until a predicate is true, for `within` at most.
    fn wait_until(&mut self, predicate: &ClusterPredicate, within: Duration) -> PredicateResult;

    /// The newest metadata that a broker has; `None` if none runs.
    fn metadata_image(&mut self) -> Option<Arc<MetadataImage>>;
    /// What a broker's process does; `None` if there is no such broker.
    fn process_state(&mut self, id: BrokerId) -> Option<BrokerProcessRunState>;
    /// The id of a broker's log directory, and whether it was a voter when the cluster was made.
    fn directory_id(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)>;
    /// The brokers and the dedicated controllers.
    fn node_ids(&mut self) -> Vec<BrokerId>;
    fn is_dedicated_controller(&self, id: BrokerId) -> bool;
    /// `controller.quorum.request.timeout.ms`.
    fn quorum_request_timeout_ms(&self) -> u64;
    /// The kind of this host, and the id of its cluster.
    fn identity(&self) -> HostIdentity;
    /// Every node with its state and counts, by id.
    fn list_nodes(&mut self) -> Vec<BrokerListCommandRow>;

    /// Ends a broker's process; returns when it has ended.
    fn stop_broker(&mut self, id: BrokerId, mode: BrokerStopMode);
    /// Freezes a broker's process, or lets it continue.
    fn set_suspended(&mut self, id: BrokerId, is_suspended: bool);
    /// Ends a broker's process and gives it an empty disk.
    ///
    /// # Errors
    /// If its folder cannot be emptied.
    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String>;
    /// Starts a broker's process, if it has none.
    ///
    /// # Errors
    /// A message if it cannot be started.
    fn start_broker(&mut self, id: BrokerId) -> Result<(), String>;
    /// Waits until a broker answers and is unfenced.
    ///
    /// # Errors
    /// Why it is not.
    fn wait_serving(&mut self, id: BrokerId) -> Result<(), CommandError>;
    /// Makes another broker and starts it.
    ///
    /// # Errors
    /// If there is no port or folder for it.
    fn add_broker(&mut self) -> Result<BrokerId, String>;
    /// Whether brokers may leave the cluster for good.
    ///
    /// # Errors
    /// Why not.
    fn check_removal_allowed(&self) -> Result<(), String> {
        Ok(())
    }
    /// Forgets a broker that has ended.
    ///
    /// # Errors
    /// If its folder cannot be removed.
    fn remove_broker(&mut self, id: BrokerId) -> Result<(), String>;

    /// Closes the connections of the clients that match a pattern, at one broker or at all. Returns
    /// their number.
    fn close_client_connections(&mut self, client: &str, broker: Option<BrokerId>) -> usize;
    /// The members of a group; `None` if the broker has not loaded it.
    fn group_members(&mut self, coordinator: BrokerId, group: &str) -> Option<Vec<NamedMember>>;
    /// Starts a rebalance without the evicted members.
    ///
    /// # Errors
    /// If the coordinator does not respond.
    fn force_rebalance(
        &mut self,
        coordinator: BrokerId,
        group: &str,
        evicted: Vec<Arc<str>>,
    ) -> Result<(), CommandError>;
    fn request_counts(&mut self) -> ClientRequestCounts;
    /// Damages data that a broker has stored. Returns what, if it is known.
    ///
    /// # Errors
    /// If there is nothing to damage.
    fn corrupt_data(
        &mut self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<String, String>;
    /// Raises [`ClusterCommandHost::heal_count`], on a host that can run `heal` beside `chaos`.
    fn interrupt_chaos(&mut self) {}
    /// How often `heal` was called: `chaos` ends when the number rises.
    fn heal_count(&mut self) -> u64;
    /// The cluster's time.
    fn cluster_time(&self) -> Instant;
    /// Lets time pass. Returns false, and earlier, if [`ClusterCommandHost::heal_count`] rises
    /// above `heals`.
    fn sleep_unless_healed(&mut self, time: Duration, heals: u64) -> bool;

    /// Whether commands that need time have to fail. A simulated cluster advances its time for
    /// them.
    fn is_paused(&self) -> bool {
        false
    }

    /// Reads or changes the active faults. [`ClusterCommandHost::apply_faults`] gives a change its
    /// effect.
    fn with_faults<T>(&mut self, access: impl FnOnce(&mut FaultSet) -> T) -> T;
    /// Makes a link, disk, clock, certificate, user or consumer behave as the active faults
    /// describe it.
    ///
    /// # Errors
    /// If the cluster has no such target, or the brokers refuse.
    fn apply_faults(&mut self, target: &FaultTarget) -> Result<(), CommandError>;
    /// Adds the event of a command to the host's history. A simulated cluster reports each new
    /// fault by itself, because its plan injects faults too.
    fn report_fault_event(&mut self, _event: FaultEvent) {}
    fn with_undo_stack<T>(&mut self, access: impl FnOnce(&mut UndoStack) -> T) -> T;
    /// Reads or replaces what a `wait` has left for `topic describe`.
    fn with_awaited_metadata<T>(
        &mut self,
        access: impl FnOnce(&mut Option<AwaitedMetadata>) -> T,
    ) -> T;

    /// The clients that commands start.
    fn workload_clients(&mut self) -> Box<dyn WorkloadLauncher + '_>;
    /// A client for requests to the brokers.
    ///
    /// # Errors
    /// If no broker can be asked.
    fn new_transport(&mut self) -> Result<Box<dyn Transport + '_>, String>;
}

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
        | Command::Restart { who } => lifecycle::execute_lifecycle(host, command, who),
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
            let reply = commands::execute_consume(&mut *host.workload_clients(), command);
            faults::remove_faults_of_ended_consumers(host).map(|()| reply)
        }

        Command::Wait { predicate, within } => Ok(execute_wait(host, predicate, *within)),
        Command::Expect { predicate } => {
            Ok(host.evaluate(predicate).with_expectation(predicate).into())
        }
        Command::Status(options) => read_status(host, *options).map(Reply::from),
        Command::Pipelines { name, tapping } => {
            let graph = host.pipeline_graph(name.as_deref());
            let read = &mut |request: &TopicTailRequest, max| host.read_records(request, max);
            pipelines::execute_pipelines(&graph, name.as_deref(), tapping, read)
        }
        Command::Console(ConsoleCommand::Xray { partition, offset }) => {
            xray::execute_xray(host, partition.as_ref(), *offset)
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
fn execute_admin_command(host: &mut impl ClusterCommandHost, command: &Command) -> CommandResult {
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
fn execute_produce(host: &mut impl ClusterCommandHost, command: &ProduceOrStopCommand) -> Reply {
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
    host: &mut impl ClusterCommandHost,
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

fn execute_wait(
    host: &mut impl ClusterCommandHost,
    predicate: &ClusterPredicate,
    within: Duration,
) -> Reply {
    if let Some(reason) = predicate.never_holds_reason(|selector| host.resolve_brokers(selector)) {
        return Reply::failed(reason);
    }

    let PredicateResult { holds, observed } = host.wait_until(predicate, within);
    if holds {
        describe::note_awaited(host, predicate);
        return Reply::success_with_data(format!("{observed}."), json!({ "seen": observed }));
    }
    Reply::timed_out(format!("{predicate} is still false: {observed}"))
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
    host: &mut impl ClusterCommandHost,
    ids: impl IntoIterator<Item = BrokerId>,
) -> Result<(), CommandError> {
    let unknown = ids.into_iter().find(|id| *id != CLIENTS && host.process_state(*id).is_none());
    unknown.map_or(Ok(()), |id| Err(CommandError::UnknownBroker(id)))
}

fn resolve_partition(
    host: &mut impl ClusterCommandHost,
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
fn format_nodes(host: &impl ClusterCommandHost, ids: &[BrokerId]) -> String {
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
fn format_done_on(host: &impl ClusterCommandHost, ids: &[BrokerId]) -> String {
    format!("Done on {}.", format_nodes(host, ids))
}

/// `Broker 1 is`, `Brokers 1, 3 are`.
fn format_nodes_are(host: &impl ClusterCommandHost, ids: &[BrokerId]) -> String {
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
