//! The simulated host's part of commands.

use super::clients::SimWorkloadControl;
use super::query::{self, build_pipeline_graph, newest_image, serving_leader};
use super::tail::SimTailReader;
use super::{
    COMMAND_TIMEOUT_MS, SimTransport, advance_until, align_election_timers, resolve_brokers,
};
use crate::run::SimPhase;
use crate::run::timeline::SimTimeline;
use crate::world::{PredicateWatch, SimBroker, SimProcessState, World};
use kafkarium_admin::Transport;
use kafkarium_base::groups::NamedMember;
use kafkarium_base::time::Instant;
use kafkarium_cluster::execute::pipelines::PipelinesReport;
use kafkarium_cluster::execute::{
    AwaitedMetadata, BrokerListCommandRow, BrokerProcessRunState, BrokerStopMode,
    ClusterCommandHost, CommandError, HostClients, HostFaults, HostIdentity, HostKind,
    HostLifecycle, HostNodes, HostQueries, HostTime, ObservationTime,
};
use kafkarium_command::client_faults::ClientRequestCounts;
use kafkarium_command::predicate::{ClusterFacts, Count, PredicateResult, RecordMetric};
use kafkarium_command::{BrokerSelector, ClusterPredicate, Command, ElectCommand, Reply};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::io::LogReader;
use kafkarium_faults::{FaultSet, FaultTarget, UndoStack};
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_view::cluster_api::ClusterReportScope;
use kafkarium_view::{
    BrokerState, PartitionDetailRequest, PartitionDetailView, PipelineGraph, TailUpdate,
    TopicTailRequest, ViewTimeMode,
};
use kafkarium_workload::commands::WorkloadLauncher;
use std::sync::Arc;
use std::time::Duration;

fn node_mut(timeline: &mut SimTimeline, id: BrokerId) -> &mut SimBroker {
    timeline.run_mut().world.nodes.get_mut(&id).expect("a broker that was resolved")
}

/// Applies the injected errors of an API to the fetches that wait at a broker.
fn fail_waiting_fetches(timeline: &mut SimTimeline, id: BrokerId, api: ApiKey) {
    let run = timeline.run_mut();
    for error in run.world.faults.errors_for_waiting_fetches(id, api, run.world.now) {
        let outcome = run.world.start_injection(id, api, (&error).into());
        run.check_invariants(&outcome);
    }
}

/// Damages a batch of a partition, or of the largest one. Returns false if there is none.
fn corrupt_disk(node: &mut SimBroker, partition: Option<PartitionId>, offset: Option<i64>) -> bool {
    // Damages the end of a stopped broker's journal; the next start truncates it.
    if partition.is_none() && node.power == SimProcessState::Off && node.damage_tail().is_some() {
        return true;
    }

    let disk = &mut node.disk;
    let data =
        disk.log_summaries().into_iter().filter(|log| log.partition != PartitionId::METADATA);
    let largest = data.max_by_key(|log| log.end_offset - log.start_offset).map(|log| log.partition);
    partition.or(largest).is_some_and(|partition| disk.corrupt_batch(partition, offset))
}

/// What a broker does, or how it has ended.
fn broker_state(timeline: &SimTimeline, id: BrokerId) -> BrokerState {
    let state = query::broker_state(timeline.world(), id).unwrap_or(BrokerState::Killed);
    if state.is_dead() { timeline.exit_state(id).unwrap_or(state) } else { state }
}

impl ClusterCommandHost for SimTimeline {
    /// Executes the commands that only a simulated cluster has. Returns `None` for all others.
    fn execute_host_command(&mut self, command: &Command) -> Option<Reply> {
        Some(match command {
            Command::Message(command) => {
                match self.run_mut().world.apply_message_command(command) {
                    Ok(text) => Reply::success(text),
                    Err(reason) => Reply::failed(reason),
                }
            }
            Command::Plant { bug } => {
                self.run_mut().world.plant_mutant(bug.0);
                Reply::success(match bug.0 {
                    Some(mutant) => {
                        format!("Brokers that start from now on have it: {}.", mutant.info().breaks)
                    }
                    None => "Brokers that start from now on keep to the rules.".to_owned(),
                })
            }
            Command::Elect(ElectCommand::Align) => align_election_timers(self),
            command if command.is_for_sim_viewer() => Reply::unavailable(format!(
                "`{command}` works only in the console of a simulated cluster"
            )),
            _ => return None,
        })
    }
}

impl HostNodes for SimTimeline {
    fn resolve_brokers(&mut self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        resolve_brokers(self.world(), selector)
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

    fn node_ids(&mut self) -> Vec<BrokerId> {
        self.world().nodes.keys().copied().collect()
    }

    fn is_dedicated_controller(&self, id: BrokerId) -> bool {
        self.world().nodes.get(&id).is_some_and(|node| node.config.is_dedicated_controller)
    }

    fn quorum_request_timeout_ms(&self) -> u64 {
        let node = self.world().nodes.values().next().expect("a cluster has nodes");
        node.config.cluster.quorum_request_timeout_ms
    }

    fn identity(&self) -> HostIdentity {
        let node = self.world().nodes.values().next();
        let cluster_id = node.map(|node| node.config.cluster.cluster_id.clone());
        HostIdentity { host_kind: HostKind::Simulated, cluster_id }
    }

    fn list_nodes(&mut self) -> Vec<BrokerListCommandRow> {
        let world = self.world();
        let image = newest_image(world);
        let count = |is_counted: &dyn Fn(&PartitionState) -> bool| {
            let states = image.into_iter().flat_map(|image| image.partitions());
            u32::try_from(states.filter(|(_, _, state)| is_counted(state)).count())
                .unwrap_or(u32::MAX)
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
}

impl HostQueries for SimTimeline {
    fn query_state<T>(
        &mut self,
        _: &ClusterReportScope,
        query: impl FnOnce(&dyn ClusterFacts) -> T,
    ) -> T {
        query(self.world())
    }

    fn evaluate(&mut self, predicate: &ClusterPredicate) -> PredicateResult {
        self.world().check_predicate(predicate)
    }

    fn count_in_logs(&mut self, metric: RecordMetric) -> Count {
        self.world().count_in_logs(metric)
    }

    fn diagnose(&mut self, time: ObservationTime) -> Result<ClusterDiagnosisReport, CommandError> {
        if matches!(time, ObservationTime::For(_)) {
            return Err(CommandError::AlwaysObserved);
        }
        self.diagnosis_report().ok_or(CommandError::NoObserver)
    }

    fn pipelines_report(&mut self, name: Option<&str>) -> PipelinesReport {
        let graph = build_pipeline_graph(self.world(), name);

        // Only an observer knows whose lag grows, and reads the accounts.
        let Some(mut feed) = self.observer.clone() else {
            return PipelinesReport { graph, ..PipelinesReport::default() };
        };
        feed.refresh_for_view(self.world(), ViewTimeMode::default());
        let bottleneck = feed.observer.pipeline_graph_with(name).bottleneck;
        let bottleneck = bottleneck.filter(|one| graph.application(&one.application).is_some());
        PipelinesReport::new(PipelineGraph { bottleneck, ..graph }, name, &feed.observer)
    }

    fn partition_detail(
        &mut self,
        request: &PartitionDetailRequest,
    ) -> Result<Option<Box<PartitionDetailView>>, CommandError> {
        let mut feed = self.observer.clone().ok_or(CommandError::NoObserver)?;
        // The first round brings the metadata of a topic that was just created.
        feed.refresh_for_view(self.world(), ViewTimeMode::default());
        feed.observer.select_partition_for_report(request);
        feed.refresh_for_view(self.world(), ViewTimeMode::default());
        Ok(feed.observer.partition_detail_view(request))
    }

    fn read_store<T: Send + 'static>(
        &mut self,
        id: BrokerId,
        read: impl FnOnce(&dyn LogReader) -> T + Send + 'static,
    ) -> Option<T> {
        Some(read(&self.world().nodes.get(&id)?.disk))
    }

    /// Reads records without a trace in the run, and without virtual time.
    fn read_records(
        &mut self,
        request: &TopicTailRequest,
        max: usize,
    ) -> Result<TailUpdate, String> {
        let read = SimTailReader::new(request).poll(self.world(), max);
        if read.records.is_empty() && !read.problem.is_empty() {
            Err(read.problem)
        } else {
            Ok(read)
        }
    }

    fn with_awaited_metadata<T>(
        &mut self,
        access: impl FnOnce(&mut Option<AwaitedMetadata>) -> T,
    ) -> T {
        access(&mut self.awaited)
    }
}

impl HostLifecycle for SimTimeline {
    /// A broker whose controlled shutdown takes too long is killed, as by a service manager.
    fn stop_broker(&mut self, id: BrokerId, mode: BrokerStopMode) {
        let run = self.run_mut();
        match mode {
            BrokerStopMode::Kill => run.world.kill_broker(id),
            BrokerStopMode::PowerLoss { loses_unsynced } => run.world.cut_power(id, loses_unsynced),
            BrokerStopMode::Stop => {
                run.world.resume_broker(id);
                let outcome = run.world.stop_broker(id);
                run.check_invariants(&outcome);

                let has_ended = |world: &World| world.nodes[&id].power == SimProcessState::Off;
                if !advance_until(self, COMMAND_TIMEOUT_MS, has_ended) {
                    self.run_mut().world.kill_broker(id);
                }
            }
        }
    }

    fn set_suspended(&mut self, id: BrokerId, is_suspended: bool) {
        let world = &mut self.run_mut().world;
        if is_suspended {
            world.suspend_broker(id);
            return;
        }

        world.resume_broker(id);
        // It has missed the errors that began meanwhile.
        for api in [ApiKey::Fetch, ApiKey::ShareFetch] {
            fail_waiting_fetches(self, id, api);
        }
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

    fn wait_serving(&mut self, id: BrokerId) -> Result<(), CommandError> {
        let serves = |world: &World| {
            world.nodes[&id].broker.as_ref().is_some_and(|broker| !broker.is_fenced_or_starting())
        };
        let has_ended = |world: &World| world.nodes[&id].power == SimProcessState::Off;
        let started_at = self.now();
        if !advance_until(self, COMMAND_TIMEOUT_MS, |world| serves(world) || has_ended(world)) {
            return Err(CommandError::StillFenced {
                broker: id,
                after: self.now().duration_since(started_at),
            });
        }

        if serves(self.world()) {
            return Ok(());
        }
        match self.exit_state(id) {
            Some(BrokerState::Crashed { message }) => {
                Err(CommandError::CrashedAtStart { broker: id, message })
            }
            _ => Err(CommandError::EndedAtStart(id)),
        }
    }

    fn add_broker(&mut self) -> Result<BrokerId, String> {
        let id = self.run_mut().world.add_broker();
        self.start_broker(id)?;
        Ok(id)
    }

    fn check_removal_allowed(&self) -> Result<(), String> {
        if self.phase() != SimPhase::Interactive {
            return Err(
                "the brokers of a seed's run stay: its faults are meant for them".to_owned()
            );
        }
        Ok(())
    }

    fn remove_broker(&mut self, id: BrokerId) -> Result<(), String> {
        self.run_mut().world.remove_broker(id);
        Ok(())
    }
}

impl HostClients for SimTimeline {
    fn workload_clients(&mut self) -> Box<dyn WorkloadLauncher + '_> {
        Box::new(SimWorkloadControl(self))
    }

    fn new_transport(&mut self) -> Result<Box<dyn Transport + '_>, String> {
        Ok(Box::new(SimTransport::new(self)))
    }

    fn close_client_connections(&mut self, client: &str, broker: Option<BrokerId>) -> usize {
        self.run_mut().world.disconnect_clients(client, broker)
    }

    fn group_members(&mut self, coordinator: BrokerId, group: &str) -> Option<Vec<NamedMember>> {
        self.world().nodes.get(&coordinator)?.broker.as_ref()?.group_members(group)
    }

    fn force_rebalance(
        &mut self,
        coordinator: BrokerId,
        group: &str,
        evicted: Vec<Arc<str>>,
    ) -> Result<(), CommandError> {
        if self.process_state(coordinator) != Some(BrokerProcessRunState::Running) {
            return Err(CommandError::NoResponse(coordinator));
        }
        let run = self.run_mut();
        let outcome = run.world.force_rebalance(coordinator, group, evicted);
        run.check_invariants(&outcome);
        Ok(())
    }

    fn request_counts(&mut self) -> ClientRequestCounts {
        self.world().request_counts().clone()
    }
}

impl HostFaults for SimTimeline {
    fn with_faults<T>(&mut self, access: impl FnOnce(&mut FaultSet) -> T) -> T {
        access(&mut self.run_mut().world.faults)
    }

    fn apply_faults(&mut self, target: &FaultTarget) -> Result<(), CommandError> {
        let world = &mut self.run_mut().world;
        match target {
            // Simulated clients have no users of their own.
            FaultTarget::User(_) => return Err(CommandError::NotSecured),
            FaultTarget::Certificate(_) if !world.uses_tls => return Err(CommandError::NotSecured),
            FaultTarget::Link(link) => world.end_removed_network_fault(*link),
            _ => {}
        }

        world.apply_faults(target);
        if let FaultTarget::Requests(api) = target {
            for id in self.node_ids() {
                fail_waiting_fetches(self, id, *api);
            }
        }
        Ok(())
    }

    fn with_undo_stack<T>(&mut self, access: impl FnOnce(&mut UndoStack) -> T) -> T {
        access(&mut self.undo)
    }

    fn corrupt_data(
        &mut self,
        id: BrokerId,
        partition: Option<PartitionId>,
        offset: Option<i64>,
    ) -> Result<String, String> {
        if !corrupt_disk(node_mut(self, id), partition, offset) {
            return Err(format!("broker {id} has no such batch"));
        }
        if let Some(feed) = &mut self.observer {
            feed.on_data_corrupted(&self.run.world, id);
        }
        Ok(String::new())
    }
}

impl HostTime for SimTimeline {
    fn cluster_time(&self) -> Instant {
        self.now()
    }

    fn wait_until(&mut self, predicate: &ClusterPredicate, within: Duration) -> PredicateResult {
        let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX / 2_000_000);
        let mut watch = PredicateWatch::new(predicate);
        advance_until(self, within_ms, |world| watch.ends_wait(world));
        let result = self.world().check_predicate(predicate);

        // Partitions are counted in the controller's metadata. The next line may ask a leader,
        // which holds its high watermark until it knows of a larger ISR too.
        if result.holds && predicate.partition_problem().is_some() {
            super::deliver_metadata(self);
        }
        result
    }

    fn sleep_unless_healed(&mut self, time: Duration, _heals: u64) -> bool {
        advance_until(self, u64::try_from(time.as_millis()).unwrap_or(COMMAND_TIMEOUT_MS), |_| {
            false
        });
        true
    }

    /// Nothing else heals faults while a command takes time.
    fn heal_count(&mut self) -> u64 {
        0
    }
}
