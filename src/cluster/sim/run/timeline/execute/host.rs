//! The simulated host's part of commands.

use super::clients::SimWorkloadControl;
use super::query::{self, build_pipeline_graph, newest_image, serving_leader};
use super::tail::SimTailReader;
use super::{COMMAND_TIMEOUT_MS, SimTransport, advance_until, align_election_timers, resolve_brokers};
use crate::execute::{
    BrokerListCommandRow, BrokerProcessRunState, BrokerStopMode, ClusterCommandHost, DiskFault, NOT_SECURED_ERROR,
};
use crate::sim::run::SimPhase;
use crate::sim::run::timeline::SimTimeline;
use crate::sim::world::disk::DiskFailureMode;
use crate::sim::world::{SimBroker, SimProcessState, World};
use kafkarium_admin::Transport;
use kafkarium_command::client_faults::{ClientRequestCounts, FailRequestsArgs};
use kafkarium_command::link_faults::{CLIENTS, Link, LinkFaults, MessageDropRule};
use kafkarium_command::predicate::{ClusterPredicateValueSource, PredicateResult};
use kafkarium_command::{
    BrokerSelector, ClusterPredicate, Command, DisplayRecord, DropMessageCommand, DroppedMessageDirection,
    ElectCommand, LinkFaultCommand, Reply,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::time::Instant;
use kafkarium_observer::cluster_api::ClusterReportScope;
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_observer::view::{BrokerState, PipelineGraph, TailUpdate, TopicTailRequest};
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_protocol::peer::PeerMessage;
use kafkarium_workload::commands::WorkloadLauncher;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

fn node_mut(timeline: &mut SimTimeline, id: BrokerId) -> &mut SimBroker {
    timeline.run_mut().world.nodes.get_mut(&id).expect("a broker that was resolved")
}

/// Sends what a link has held, if possible.
fn send_held_messages(world: &mut World, link: Link, released: Vec<PeerMessage>) {
    for message in released {
        world.schedule_delivery(link.0, link.1, world.now, message);
    }
    world.send_stalled_messages(link);
}

/// What a broker does, or how it has ended.
fn broker_state(timeline: &SimTimeline, id: BrokerId) -> BrokerState {
    let state = query::broker_state(timeline.world(), id).unwrap_or(BrokerState::Killed);
    if state.is_dead() { timeline.exit_state(id).unwrap_or(state) } else { state }
}

impl ClusterCommandHost for SimTimeline {
    fn execute_host_command(&mut self, command: &Command) -> Option<Reply> {
        Some(match command {
            Command::Message(command) => {
                self.run_mut().world.apply_message_command(command).map_or_else(Reply::failed, Reply::success)
            }
            Command::Plant { bug } => {
                self.run_mut().world.plant_mutant(bug.0);
                Reply::success(match bug.0 {
                    Some(mutant) => format!("Brokers that start from now on have it: {}.", mutant.info().breaks),
                    None => "Brokers that start from now on keep to the rules.".to_owned(),
                })
            }
            Command::Elect(ElectCommand::Align) => align_election_timers(self),
            command if command.is_for_sim_viewer() => {
                Reply::unavailable(format!("`{command}` works only in the console of a simulated cluster"))
            }
            _ => return None,
        })
    }

    fn resolve_brokers(&mut self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        resolve_brokers(self.world(), selector)
    }

    fn query_state<T>(
        &mut self,
        _: &ClusterReportScope,
        query: impl FnOnce(&dyn ClusterPredicateValueSource) -> T,
    ) -> T {
        query(self.world())
    }

    fn diagnose(&mut self, _needs_trends: bool) -> Option<ClusterDiagnosisReport> {
        self.diagnosis_report()
    }

    fn pipeline_graph(&mut self) -> PipelineGraph {
        build_pipeline_graph(self.world())
    }

    /// Reads records without a trace in the run, and without virtual time.
    fn read_records(&mut self, request: &TopicTailRequest, max: usize) -> Result<Vec<DisplayRecord>, String> {
        let TailUpdate { records, problem: error, .. } = SimTailReader::new(request).poll(self.world(), max);
        if records.is_empty() && !error.is_empty() { Err(error) } else { Ok(records) }
    }

    fn wait_until(&mut self, predicate: &ClusterPredicate, within: Duration) -> PredicateResult {
        let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX / 2_000_000);
        advance_until(self, within_ms, |world| predicate.evaluate_on(world).holds);
        predicate.evaluate_on(self.world())
    }

    fn metadata_image(&mut self) -> Option<Arc<MetadataImage>> {
        newest_image(self.world()).cloned()
    }

    fn process_state(&mut self, id: BrokerId) -> Option<BrokerProcessRunState> {
        self.world().nodes.get(&id).map(|node| match node.power {
            SimProcessState::On => BrokerProcessRunState::Running,
            SimProcessState::Suspended => BrokerProcessRunState::Suspended,
            SimProcessState::Off => BrokerProcessRunState::Ended,
        })
    }

    fn directory_id(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)> {
        let config = &self.world().nodes.get(&id)?.config;
        Some((config.directory, config.initial_voters.contains_key(&id)))
    }

    fn list_brokers(&mut self) -> Vec<BrokerListCommandRow> {
        let world = self.world();
        let image = newest_image(world);
        let count = |is_counted: &dyn Fn(&PartitionState) -> bool| {
            let states = image.into_iter().flat_map(|image| image.partitions());
            u32::try_from(states.filter(|(_, _, state)| is_counted(state)).count()).unwrap_or(u32::MAX)
        };
        let listed = |(id, node): (&BrokerId, &SimBroker)| BrokerListCommandRow {
            id: *id,
            port: node.config.port,
            state: broker_state(self, *id),
            leaders: count(&|state| serving_leader(world, state) == Some(*id)),
            replicas: count(&|state| state.replicas.contains(id)),
            rack: node.config.rack.clone(),
        };
        world.nodes.iter().map(listed).collect()
    }

    /// A broker whose controlled shutdown takes too long is killed, as by a service manager.
    fn stop_broker(&mut self, id: BrokerId, mode: BrokerStopMode) {
        let run = self.run_mut();
        match mode {
            BrokerStopMode::Kill => run.world.kill_broker(id),
            BrokerStopMode::PowerLoss => run.world.cut_power(id),
            BrokerStopMode::Stop => {
                run.world.resume_broker(id);
                let outcome = run.world.stop_broker(id);
                run.check_invariants(&outcome);
                if !advance_until(self, COMMAND_TIMEOUT_MS, |world| world.nodes[&id].power == SimProcessState::Off) {
                    self.run_mut().world.kill_broker(id);
                }
            }
        }
    }

    fn set_suspended(&mut self, id: BrokerId, is_suspended: bool) {
        let world = &mut self.run_mut().world;
        if is_suspended { world.suspend_broker(id) } else { world.resume_broker(id) }
    }

    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String> {
        self.run_mut().world.wipe_disk(id);
        Ok(())
    }

    fn start_broker(&mut self, id: BrokerId) -> Result<(), String> {
        let run = self.run_mut();
        let outcome = run.world.start_broker(id);
        run.check_invariants(&outcome);
        if run.world.nodes[&id].power == SimProcessState::Off {
            return Err(format!("broker {id} cannot read its disk"));
        }
        Ok(())
    }

    fn wait_serving(&mut self, id: BrokerId) -> Result<(), Reply> {
        let serves = |world: &World| world.nodes[&id].broker.as_ref().is_some_and(|broker| !broker.is_fenced());
        if advance_until(self, COMMAND_TIMEOUT_MS, serves) {
            return Ok(());
        }
        let reason = format!(
            "broker {id} runs and is still fenced after {} s: is there a controller?",
            COMMAND_TIMEOUT_MS / 1_000
        );
        Err(Reply::timed_out(reason))
    }

    fn add_broker(&mut self) -> Result<BrokerId, String> {
        let id = self.run_mut().world.add_broker();
        self.start_broker(id)?;
        Ok(id)
    }

    fn check_removal_allowed(&self) -> Result<(), String> {
        if self.phase() != SimPhase::Interactive {
            return Err("the brokers of a seed's run stay: its faults are meant for them".to_owned());
        }
        Ok(())
    }

    fn remove_broker(&mut self, id: BrokerId) -> Result<(), String> {
        self.run_mut().world.remove_broker(id);
        Ok(())
    }

    fn apply_link_command(&mut self, command: &LinkFaultCommand) {
        let world = &mut self.run_mut().world;
        for (from, to) in command.link_selector().directed_links() {
            let released = world.links.update_faults((from, to), |faults| command.apply_to(faults));
            if matches!(command, LinkFaultCommand::Heal { .. }) && from != CLIENTS && to != CLIENTS {
                world.network.link_mut(from, to).is_cut = false;
            }
            send_held_messages(world, (from, to), released);
        }
    }

    fn drop_next_messages(&mut self, command: &DropMessageCommand) {
        let DropMessageCommand::Next { traffic, broker, count } = command;
        let drops_responses = traffic.direction == DroppedMessageDirection::Response;
        let drops =
            MessageDropRule { drops_responses, api: traffic.api.to_string(), sender: *broker, remaining: *count };
        self.run_mut().world.links.add_drop_rule(drops);
    }

    fn fail_requests(&mut self, args: &FailRequestsArgs) {
        let world = &mut self.run_mut().world;
        world.links.error_rules.apply(args, world.now);
    }

    fn close_client_connections(&mut self, client: &str, broker: Option<BrokerId>) -> usize {
        self.run_mut().world.disconnect_clients(client, broker)
    }

    fn group_member_ids(&mut self, coordinator: BrokerId, group: &str) -> Option<Vec<Arc<str>>> {
        self.world().nodes.get(&coordinator)?.broker.as_ref()?.group_member_ids(group)
    }

    fn force_rebalance(&mut self, coordinator: BrokerId, group: &str, evicted: Vec<Arc<str>>) -> Result<(), String> {
        if self.process_state(coordinator) != Some(BrokerProcessRunState::Running) {
            return Err(format!("broker {coordinator} does not respond"));
        }
        let run = self.run_mut();
        let outcome = run.world.force_rebalance(coordinator, group, evicted);
        run.check_invariants(&outcome);
        Ok(())
    }

    fn request_counts(&mut self) -> ClientRequestCounts {
        self.world().request_counts().clone()
    }

    fn set_disk_fault(&mut self, id: BrokerId, fault: DiskFault) {
        let node = node_mut(self, id);
        match fault {
            DiskFault::Slow(by) => node.write_delay = by,
            DiskFault::Full => node.disk.set_fault(Some(DiskFailureMode::Full)),
            DiskFault::Failing => node.disk.set_fault(Some(DiskFailureMode::Failing)),
            DiskFault::None => node.heal_disk(),
        }
    }

    fn corrupt_data(
        &mut self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<String, String> {
        let node = node_mut(self, id);
        // Damages the end of a stopped broker's journal; the next start truncates it.
        if partition.is_none() && node.power == SimProcessState::Off && node.damage_tail().is_some() {
            return Ok(String::new());
        }
        let disk = &mut node.disk;
        let data = disk.log_summaries().into_iter().filter(|log| log.partition != PartitionId::METADATA);
        let largest = data.max_by_key(|log| log.end_offset - log.start_offset).map(|log| log.partition);
        let is_damaged = partition.or(largest).is_some_and(|partition| disk.corrupt_batch(partition, offset));
        if is_damaged { Ok(String::new()) } else { Err(format!("broker {id} has no such batch")) }
    }

    fn skew_clock(&mut self, id: BrokerId, ms: i64) {
        node_mut(self, id).skew_ms = ms;
    }

    /// Simulated clients have no users of their own: only certificates can change.
    fn reissue_certificates(&mut self, ids: Option<&[BrokerId]>, is_expired: bool) -> Result<(), String> {
        let expired = self.run_mut().world.expired_certs.as_mut().ok_or(NOT_SECURED_ERROR)?;
        match ids {
            Some(ids) if is_expired => expired.extend(ids.iter().copied()),
            Some(ids) => expired.retain(|id| !ids.contains(id)),
            None => expired.clear(),
        }
        Ok(())
    }

    fn heal(&mut self) {
        let world = &mut self.run_mut().world;
        world.expired_certs.iter_mut().for_each(BTreeSet::clear);
        world.network.heal();
        world.links.clear_message_rules();
        let faulty: Vec<_> = world.links.faulty_links().map(|(link, _)| link).collect();
        for (from, to) in faulty {
            let released = world.links.update_faults((from, to), |faults| *faults = LinkFaults::default());
            send_held_messages(world, (from, to), released);
        }
        let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
        for id in ids {
            self.run_mut().world.resume_broker(id);
            let node = node_mut(self, id);
            node.heal_disk();
            node.skew_ms = 0;
        }
    }

    /// Nothing else heals faults while a command takes time.
    fn heal_count(&mut self) -> u64 {
        0
    }

    fn cluster_time(&self) -> Instant {
        self.now()
    }

    fn sleep_unless_healed(&mut self, time: Duration, _heals: u64) -> bool {
        advance_until(self, u64::try_from(time.as_millis()).unwrap_or(COMMAND_TIMEOUT_MS), |_| false);
        true
    }

    fn take_undo_command(&mut self) -> Result<Option<Command>, String> {
        Ok(self.undo_stack().pop())
    }

    fn clear_undo_stack(&mut self) {
        self.undo_stack().clear();
    }

    fn workload_clients(&mut self) -> Box<dyn WorkloadLauncher + '_> {
        Box::new(SimWorkloadControl(self))
    }

    fn new_transport(&mut self) -> Result<Box<dyn Transport + '_>, String> {
        Ok(Box::new(SimTransport::new(self)))
    }
}
