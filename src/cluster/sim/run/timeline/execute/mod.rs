//! Executes the command language on a simulated cluster.
//!
//! Invariants: a command advances virtual time until its effect is complete. The same command at
//! the same point in time has the same effect.
//!
//! Not here: the meaning and the reply of a command (`cluster/common/execute`), and the speed of
//! time, which the host controls that shows the cluster (`interactive`).

#[cfg(test)]
mod account_tests;
mod clients;
#[cfg(test)]
mod event_tests;
#[cfg(test)]
mod failover_tests;
#[cfg(test)]
mod failure_tests;
mod host;
#[cfg(test)]
mod outage_tests;
mod query;
#[cfg(test)]
mod replication_tests;
pub(crate) mod tail;
#[cfg(test)]
mod tests;

use kafkarium_admin::current_metadata::fetch_current_metadata;
use kafkarium_client::ClientRequestError;
use kafkarium_cluster::execute::{ExecutedCommand, execute_undoable};
use kafkarium_command::limits::SIMULATED_BYTES;
use kafkarium_command::values::KeyValueArg;
use kafkarium_engine::controller::image::MetadataImage;
pub(crate) use query::newest_image;

use crate::run::timeline::SimTimeline;
use crate::world::{SimProcessState, World, wall_time};
use kafkarium_admin::{TopicLookup, Transport};
use kafkarium_base::time::Instant;
use kafkarium_client::DestinationBroker;
use kafkarium_command::predicate::ClusterFacts;
use kafkarium_command::{
    BrokerSelector, Command, DiskFaultCommand, ElectCommand, ProduceOrStopCommand, Reply,
    TopicCommand, resolve_selector,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use std::time::Duration;

/// How long a command can take, in virtual milliseconds.
const COMMAND_TIMEOUT_MS: u64 = 20_000;
/// The timeout of a request, in virtual milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 10_000;
/// The same for requests whose response is optional.
const SHORT_TIMEOUT_MS: u64 = 500;
/// How long a connection to a suspended broker is attempted, in virtual milliseconds.
const CONNECT_TIMEOUT_MS: u64 = 1_000;
/// How long a command waits for an election, in virtual milliseconds.
const ELECTION_TIMEOUT_MS: u64 = 10_000;

/// A message arrives within this virtual time, in milliseconds, unless its link is slow.
const IN_FLIGHT_MS: u64 = 5;
/// Aligned election timers end after this virtual time, in milliseconds.
const ALIGNED_AFTER_MS: u64 = 100;

/// A cluster forms in less virtual time than this, in milliseconds.
const STARTUP_TIMEOUT_MS: u64 = 10_000;

/// Executes a command.
pub(crate) fn execute(timeline: &mut SimTimeline, command: &Command) -> ExecutedCommand {
    if let Err(reason) = check_limits(timeline.world(), command) {
        return ExecutedCommand { reply: Reply::failed(reason), opposite: None };
    }

    let makes_topics = matches!(
        command,
        Command::Demo
            | Command::Topic(TopicCommand::Create { .. })
            | Command::Produce(ProduceOrStopCommand::Records(_))
    );
    if makes_topics {
        let left_ms = STARTUP_TIMEOUT_MS.saturating_sub(timeline.now().as_millis());
        advance_until(timeline, left_ms, has_started_up);
    }

    // No topic has an empty name, so these are the brokers' defaults.
    let is_unclean_by_default = timeline
        .world()
        .topic_config("")
        .is_some_and(|config| config.unclean_leader_election_enable);
    timeline.run_mut().world.may_lose_records |= is_unclean_by_default || may_lose_records(command);
    execute_undoable(timeline, command)
}

/// Checks the time and the memory that a command would take.
fn check_limits(world: &World, command: &Command) -> Result<(), String> {
    let Command::Produce(ProduceOrStopCommand::Records(produce)) = command else {
        return command.check_simulated_time();
    };
    let bytes = world.stored_bytes().saturating_add(produce.immediate_bytes());
    SIMULATED_BYTES
        .check(bytes)
        .map_err(|refusal| format!("{refusal}, because its disks are in memory"))
}

/// Whether a command may destroy more than Kafka's contract survives, or allow an election that
/// does.
fn may_lose_records(command: &Command) -> bool {
    match command {
        Command::Powerloss { .. } | Command::Wipe { .. } | Command::Plant { .. } => true,
        Command::Disk(disk) => matches!(disk, DiskFaultCommand::Corrupt { .. }),
        Command::Elect(elect) => matches!(elect, ElectCommand::Unclean { .. }),
        Command::Topic(TopicCommand::Create { config, .. }) => {
            config.iter().any(enables_unclean_elections)
        }
        _ => command
            .config_changes()
            .is_some_and(|(_, set, _)| set.iter().any(enables_unclean_elections)),
    }
}

fn enables_unclean_elections(setting: &KeyValueArg) -> bool {
    setting.key == "unclean.leader.election.enable"
        && setting.value.trim().eq_ignore_ascii_case("true")
}

/// Lets the election timers of all voters but the leader end at the same moment.
fn align_election_timers(timeline: &mut SimTimeline) -> Reply {
    // Messages that a dead leader has sent would reset them.
    advance_until(timeline, IN_FLIGHT_MS, |_| false);
    let world = &mut timeline.run_mut().world;
    let at = world.now.plus_millis(ALIGNED_AFTER_MS);
    world.align_election_timers(at);
    Reply::success(format!("The voters' timers end together in {ALIGNED_AFTER_MS} ms."))
}

/// Advances time until the running brokers have the newest metadata, if that is on its way.
fn deliver_metadata(timeline: &mut SimTimeline) {
    let Some(end) = newest_image(timeline.world()).map(|image| image.end_offset) else { return };
    advance_until(timeline, IN_FLIGHT_MS, |world| {
        let mut brokers = running_brokers(world).filter_map(|id| world.nodes[&id].broker.as_ref());
        brokers.all(|broker| broker.metadata_image().end_offset >= end)
    });
}

/// Whether every broker in its first run is unfenced: a live cluster is up before it gets commands.
fn has_started_up(world: &World) -> bool {
    let first_runs = world
        .nodes
        .values()
        .filter(|node| node.incarnation == 1 && node.power == SimProcessState::On);
    first_runs.filter_map(|node| node.broker.as_ref()).all(|broker| !broker.is_fenced())
}

/// The brokers that `selector` means now.
pub(crate) fn resolve_brokers(
    world: &World,
    selector: &BrokerSelector,
) -> Result<Vec<BrokerId>, String> {
    kafkarium_command::resolve_brokers(world, selector)
}

/// The command with the ids of its brokers. If there is no leader, controller or coordinator now,
/// this waits for the next election.
///
/// # Errors
/// If there is no such broker, or no election in time.
pub(crate) fn resolve_command_brokers(
    timeline: &mut SimTimeline,
    command: &Command,
) -> Result<Command, String> {
    let resolve = |world: &World| {
        resolve_selector(command.clone(), |selector| resolve_brokers(world, selector))
    };
    let found = resolve(timeline.world());
    if found.is_ok() || !awaits_election(timeline.world(), command) {
        return found;
    }

    advance_until(timeline, ELECTION_TIMEOUT_MS, |world| resolve(world).is_ok());
    resolve(timeline.world())
}

/// Whether a command means a leader, controller or coordinator that is yet to be elected.
pub(crate) fn awaits_election(world: &World, command: &Command) -> bool {
    let mut awaits = false;
    let _ = resolve_selector(command.clone(), |selector| {
        awaits |= kafkarium_command::awaits_election(world, selector);
        resolve_brokers(world, selector)
    });
    awaits
}

/// Advances virtual time until `condition` returns true. Returns whether it did.
fn advance_until(
    timeline: &mut SimTimeline,
    milliseconds: u64,
    mut condition: impl FnMut(&World) -> bool,
) -> bool {
    let end = timeline.now().plus_millis(milliseconds);
    loop {
        if condition(timeline.world()) {
            return true;
        }
        if timeline.next_event_at().is_none_or(|at| at > end) {
            // Time passes without events too. Otherwise a series of short waits would never reach
            // the next event.
            timeline.skip_idle_time(end);
            return false;
        }
        if timeline.advance().is_none() {
            return false;
        }
    }
}

/// Whether a running broker is fenced by the metadata of another one, and not by its own. It is cut
/// off then, and not merely a moment late.
fn has_outdated_broker(world: &World) -> bool {
    let running = world.brokers().filter(|(_, node)| node.power == SimProcessState::On);
    let images: Vec<_> = running
        .filter_map(|(id, node)| Some((*id, node.broker.as_ref()?.metadata_image())))
        .collect();

    images.iter().any(|(id, own)| {
        let is_fenced =
            |image: &MetadataImage| image.brokers.get(id).is_some_and(|broker| broker.fenced);
        !is_fenced(own)
            && images.iter().any(|(_, other)| other.end_offset > own.end_offset && is_fenced(other))
    })
}

/// The broker whose metadata of a topic is current, if the one that clients ask first is cut off.
pub(super) fn find_current_broker(timeline: &SimTimeline, topic: &str) -> Option<BrokerId> {
    if !has_outdated_broker(timeline.world()) {
        return None;
    }

    let mut copy = timeline.clone_without_history();
    let source = fetch_current_metadata(topic, &mut SimTransport::new(&mut copy)).ok()?.source?;
    Some(BrokerId(source.node_id.0))
}

/// The brokers that are neither down nor suspended, by id.
fn running_brokers(world: &World) -> impl Iterator<Item = BrokerId> {
    world.brokers().filter(|(_, node)| node.power == SimProcessState::On).map(|(id, _)| *id)
}

fn is_suspended(world: &World, broker: BrokerId) -> bool {
    world.nodes.get(&broker).is_some_and(|node| node.power == SimProcessState::Suspended)
}

/// Sends requests to simulated brokers, and advances time until they have responded.
struct SimTransport<'a> {
    timeline: &'a mut SimTimeline,
    deadline: Instant,
    /// Selects the broker for a request to any broker. It rises after each failure.
    next: usize,
}

impl SimTransport<'_> {
    fn new(timeline: &mut SimTimeline) -> SimTransport<'_> {
        let deadline = timeline.now().plus_millis(COMMAND_TIMEOUT_MS);
        SimTransport { timeline, deadline, next: 0 }
    }

    /// Sends a request, and waits for the response for at most so many milliseconds.
    fn send_with_timeout(
        &mut self,
        to: DestinationBroker,
        request: Request,
        timeout_ms: u64,
    ) -> Result<Response, ClientRequestError> {
        let world = self.timeline.world();
        let running = Vec::from_iter(running_brokers(world));
        let broker = match to {
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker)
                if world.broker_ids().contains(&broker) =>
            {
                broker
            }
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => {
                return Err(ClientRequestError::no_such_broker(format!(
                    "there is no broker {broker}"
                )));
            }
            DestinationBroker::Any if running.is_empty() => {
                return Err(ClientRequestError::no_such_broker("no broker runs"));
            }
            DestinationBroker::Any => running[self.next % running.len()],
        };

        let may_have_arrived = world.nodes[&broker].power != SimProcessState::Off;
        let request_id = self.timeline.run_mut().world.send_admin_request(broker, request);
        let end = self.timeline.now().plus_millis(timeout_ms);
        loop {
            match self.timeline.run_mut().world.take_admin_response(request_id) {
                Some(Some(response)) => return Ok(response),
                Some(None) => {
                    self.next += 1;
                    let reason = format!("broker {broker} closed the connection");
                    return Err(ClientRequestError {
                        may_have_arrived,
                        ..ClientRequestError::connection_failed(reason)
                    });
                }
                None => {}
            }
            if self.timeline.next_event_at().is_none_or(|at| at > end)
                || self.timeline.advance().is_none()
            {
                self.next += 1;
                // Without a controller there is no failover to wait for.
                let is_retriable = self.timeline.world().controller().is_some();
                let reason = format!("broker {broker} does not answer");
                return Err(ClientRequestError {
                    is_retriable,
                    ..ClientRequestError::connection_failed(reason)
                });
            }
        }
    }
}

impl Transport for SimTransport<'_> {
    fn wall_ms(&self) -> Option<i64> {
        Some(wall_time(self.timeline.now()).0)
    }

    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        // A suspended broker does not answer ApiVersions, so a client never sends it the request.
        if let DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) = to
            && !advance_until(self.timeline, CONNECT_TIMEOUT_MS, |world| {
                !is_suspended(world, broker)
            })
        {
            let error =
                ClientRequestError::connection_failed(format!("broker {broker} does not answer"));
            return Err(ClientRequestError { may_have_arrived: false, ..error });
        }
        self.send_with_timeout(to, request, REQUEST_TIMEOUT_MS)
    }

    fn look_up_topic(&mut self, name: &str) -> TopicLookup {
        match newest_image(self.timeline.world()).map(|image| image.topic_by_name(name)) {
            Some(Some(topic)) => {
                TopicLookup::Present { id: topic.id, partition_count: topic.partitions.len() }
            }
            Some(None) => TopicLookup::Absent,
            None => TopicLookup::Unknown,
        }
    }

    fn send_best_effort(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        self.send_with_timeout(to, request, SHORT_TIMEOUT_MS)
    }

    fn send_to_each(
        &mut self,
        brokers: &[BrokerId],
        request: &Request,
    ) -> Vec<(BrokerId, Response)> {
        if !has_outdated_broker(self.timeline.world()) {
            return Vec::new();
        }

        // On a copy, the wait for a silent broker takes no time of the run. So a command that only
        // looks does not end the moment that a demo shows.
        let mut copy = self.timeline.clone_without_history();
        let mut transport = SimTransport::new(&mut copy);
        let mut responses = Vec::new();
        for &broker in brokers {
            let to = DestinationBroker::Broker(broker);
            if let Ok(response) = transport.send_best_effort(to, request.clone()) {
                responses.push((broker, response));
            }
        }
        responses
    }

    fn wait_before_retry(&mut self, pause: Duration) -> bool {
        let pause_ms = u64::try_from(pause.as_millis()).unwrap_or(REQUEST_TIMEOUT_MS);
        advance_until(self.timeline, pause_ms, |_| false);
        // At the end of a run time passes no more.
        self.timeline.next_event_at().is_some() && self.timeline.now() < self.deadline
    }
}
