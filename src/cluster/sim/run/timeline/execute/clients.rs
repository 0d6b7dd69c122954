//! Clients that commands start in a simulated cluster: background producers with their consumers,
//! background consumers, and records that are written or read once.
//!
//! Not here: the commands and their replies (`workload/commands.rs`).

use super::advance_until;
use super::query::newest_image;
use crate::clients::{SimClient, SimClientId, SimClientRole, SimTopicCreator, SimWorkloadClient};
use crate::run::timeline::SimTimeline;
use crate::world::{World, wall_time};
use kafkarium_admin::reassignment::{ReassignmentRunner, ReassignmentStateMachine};
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::StartOffset;
use kafkarium_client::producer::CountsAsSent;
use kafkarium_command::predicate::{LossScope, RecordMetric};
use kafkarium_command::{
    AcknowledgeTypeArg, BackgroundConsumerSpec, ConsumeOptions, DEMO_TOPICS, Entrance,
    LoadControlAction, ProduceRecordsCommandArgs, Reply,
};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::Caller;
use kafkarium_workload::any_consumer::AnyConsumer;
use kafkarium_workload::commands::{
    ConsumerControlAction, WorkloadLauncher, audit_printed_records,
};
use kafkarium_workload::consumers::{LedgerConsumer, RateLimitedConsumer};
use kafkarium_workload::demo::{self, DemoScope};
use kafkarium_workload::inventory::{ClusterInventory, WorkloadInventory};
use kafkarium_workload::job::{
    CollectorLimit, ConsumeJob, ConsumeJobOptions, GeneratedRecords, ProduceJob, ProduceJobOptions,
    RecordCollector,
};
use kafkarium_workload::ledger::WorkloadId;
use kafkarium_workload::load::LoadProducer;
use kafkarium_workload::{DEMO, LoadRecordSource};
use std::time::Duration;

/// How often a load writes a batch of records.
const LOAD_INTERVAL: Duration = Duration::from_millis(20);
/// How long a command that writes or reads can take at most, in milliseconds.
const JOB_TIMEOUT_MS: u64 = 24 * 60 * 60 * 1_000;

/// The clients that commands start in a simulated cluster.
pub(super) struct SimWorkloadControl<'a>(pub &'a mut SimTimeline);

impl WorkloadLauncher for SimWorkloadControl<'_> {
    fn start_demo(&mut self, scope: DemoScope) -> bool {
        if is_load_running(self.0.world(), DEMO) {
            return false;
        }

        let now = self.0.now();
        let has_topics = count_partitions_to_read(self.0.world(), &scope.topics, 0) > 0;
        let world = &mut self.0.run_mut().world;
        let creator = SimTopicCreator::from_request(demo::create_sim_topics_request());
        add_client(world, SimClientRole::TopicCreator(Box::new(creator)));

        for number in 1..=demo::CONSUMER_COUNT {
            let inner = demo::new_consumer(&scope, demo::SESSION_TIMEOUT_MS, 0, !has_topics);
            let consumer =
                RateLimitedConsumer::new(&demo::consumer_name(number), scope.group, inner, now);
            add_client(
                world,
                SimClientRole::Command(SimWorkloadClient::GroupMember(Box::new(consumer))),
            );
        }

        start_load_with_reader(self.0, DEMO, LoadRecordSource::Demo(scope));
        true
    }

    fn start_load(&mut self, produce: &ProduceRecordsCommandArgs) -> bool {
        if is_load_running(self.0.world(), produce.workload_name()) {
            return false;
        }

        let source = LoadRecordSource::Command(Box::new(produce.clone()));
        start_load_with_reader(self.0, produce.workload_name(), source);
        true
    }

    /// Without a name, the producers of a seed's run end too.
    fn stop_loads(&mut self, name: Option<&str>) -> Vec<String> {
        let now = self.0.now();
        let is_selected = |load: &LoadProducer| {
            load.status.is_running && name.is_none_or(|name| name == load.name)
        };
        let selected: Vec<(SimClientId, String)> = all_loads(self.0.world())
            .filter(|(_, load)| is_selected(load))
            .map(|(id, load)| (id, load.name.clone()))
            .collect();

        let world = &mut self.0.run_mut().world;
        for (id, _) in &selected {
            end_load(world, *id, now);
        }
        let mut names: Vec<String> = selected.into_iter().map(|(_, name)| name).collect();

        if names.iter().any(|name| name == DEMO) {
            let readers: Vec<String> =
                (1..=demo::CONSUMER_COUNT).map(demo::consumer_name).collect();
            make_consumers_leave(world, |consumer| readers.contains(&consumer.name), now);
        }

        if name.is_none() {
            let mut stopped = 0;
            for client in world.clients.values_mut() {
                if client.as_workload().is_none() && !client.has_stopped_writing(now) {
                    client.stop_new_work(now);
                    stopped += 1;
                }
            }
            if stopped > 0 {
                names.push(format!("{stopped} producers of the seed"));
            }
        }
        names
    }

    fn control_load(&mut self, name: &str, action: LoadControlAction) -> bool {
        let found =
            all_loads(self.0.world()).find(|(_, load)| load.status.is_running && load.name == name);
        let Some((id, _)) = found else { return false };
        let client = self.0.run_mut().world.clients.get_mut(&id);
        if let Some(SimWorkloadClient::Load(load)) =
            client.and_then(|client| client.as_workload_mut())
        {
            load.control(action);
        }

        if action == LoadControlAction::Kill {
            self.stop_loads(Some(name));
        }
        true
    }

    fn produce_once(&mut self, produce: &ProduceRecordsCommandArgs, is_new_topic: bool) -> Reply {
        let mut options = ProduceJobOptions::from_command(produce, Entrance::Language);
        options.producer.counts_as_sent = CountsAsSent::Immediately;
        let records = GeneratedRecords::new(produce, Entrance::Language);
        let mut job = ProduceJob::new(options, records, self.0.now());
        job.is_new_topic = is_new_topic;

        let role = SimClientRole::Command(SimWorkloadClient::Writer(Box::new(job)));
        let id = add_client(&mut self.0.run_mut().world, role);
        match run_until_client_done(self.0, id) {
            Some(SimWorkloadClient::Writer(job)) => job.to_reply(None),
            _ => Reply::failed("the producer ended without a result"),
        }
    }

    fn start_consumer(&mut self, join: &BackgroundConsumerSpec) -> bool {
        let name = &join.name;
        if group_members(self.0.world()).any(|(_, consumer)| consumer.name == *name) {
            return false;
        }

        let now = self.0.now();
        let world = &mut self.0.run_mut().world;
        let inner = AnyConsumer::for_background(&join.consume, || world.rng().uuid().to_string());
        let reader = RateLimitedConsumer::from_command(join, inner, now);
        add_client(world, SimClientRole::Command(SimWorkloadClient::GroupMember(Box::new(reader))));
        true
    }

    fn stop_consumers(&mut self, name: Option<&str>) -> Vec<String> {
        let now = self.0.now();
        let is_selected =
            |consumer: &RateLimitedConsumer| name.is_none_or(|name| name == consumer.name);
        let names: Vec<String> = group_members(self.0.world())
            .filter(|(_, consumer)| is_selected(consumer))
            .map(|(_, consumer)| consumer.name.clone())
            .collect();
        make_consumers_leave(
            &mut self.0.run_mut().world,
            |consumer| names.contains(&consumer.name),
            now,
        );
        names
    }

    fn consumer_group(&self, name: &str) -> Option<String> {
        group_members(self.0.world())
            .find(|(_, consumer)| consumer.name == name)
            .map(|(_, consumer)| consumer.group.clone())
    }

    fn control_consumer(&mut self, name: &str, action: ConsumerControlAction) -> bool {
        let found = group_members(self.0.world())
            .find(|(_, consumer)| consumer.name == *name)
            .map(|(id, _)| id);
        let Some(id) = found else { return false };

        let world = &mut self.0.run_mut().world;
        match action {
            ConsumerControlAction::RemoveRateLimit => {
                if let Some(SimWorkloadClient::GroupMember(consumer)) =
                    world.clients.get_mut(&id).and_then(|client| client.as_workload_mut())
                {
                    consumer.initial_rate = None;
                }
            }
            ConsumerControlAction::Kill => drop(world.remove_client(id)),
            ConsumerControlAction::Acknowledge(with) => {
                return set_acknowledgement(world, id, with);
            }
        }
        true
    }

    fn consume_until_done(&mut self, consume: &ConsumeOptions, _: &Caller) -> Reply {
        let now = self.0.now();
        // A wait for a silent broker would end the moment that the command is to show.
        let first_broker = super::find_current_broker(self.0, &consume.topic)
            .or_else(|| super::running_brokers(self.0.world()).next());
        let world = &mut self.0.run_mut().world;
        let options =
            match ConsumeJobOptions::from_command(consume, Entrance::Language, wall_time(now).0) {
                Ok(options) => options,
                Err(reason) => return Reply::failed(reason),
            };
        let sink = RecordCollector::new(CollectorLimit::REPLY);
        let job = ConsumeJob::new(options, sink, || world.rng().uuid().to_string(), now);

        let role = SimClientRole::Command(SimWorkloadClient::Reader(Box::new(job)));
        let id = add_client_with_first_broker(world, role, first_broker);
        let Some(SimWorkloadClient::Reader(mut job)) = run_until_client_done(self.0, id) else {
            return Reply::failed("the reader ended without a result");
        };

        let records = std::mem::take(&mut job.sink.records);
        audit_printed_records(&mut self.0.run_mut().world.command_ledger, consume, &records);
        job.to_reply(records, None)
    }

    fn start_reassigner(&mut self, mover: ReassignmentStateMachine) {
        let inner = ReassignmentRunner::new(mover, self.0.now().as_millis());
        add_client(
            &mut self.0.run_mut().world,
            SimClientRole::Command(SimWorkloadClient::Reassignment(Box::new(inner))),
        );
    }

    fn stop_reassigners(&mut self) {
        let world = &mut self.0.run_mut().world;
        for client in world.clients.values_mut() {
            if let Some(SimWorkloadClient::Reassignment(inner)) = client.as_workload_mut() {
                inner.cancel_unstarted_moves();
            }
        }
    }

    fn on_topic_deleted(&mut self, topic: &str) {
        let world = self.0.world();
        let now = world.now;
        let loads: Vec<SimClientId> = all_loads(world)
            .filter(|(_, load)| load.writes_only_to(topic))
            .map(|(id, _)| id)
            .collect();
        let readers: Vec<SimClientId> = workload_clients(world)
            .filter_map(|(id, client)| match client {
                SimWorkloadClient::LedgerReader(reader) if reader.topics == [topic] => Some(id),
                _ => None,
            })
            .collect();

        let world = &mut self.0.run_mut().world;
        for id in loads {
            end_load(world, id, now);
        }
        for id in readers {
            world.remove_client(id);
        }
        world.command_ledger.on_topic_deleted(topic);
    }
}

impl SimTimeline {
    /// The state that a repair may harm. The first call begins to note the offsets.
    pub fn inventory(&mut self) -> ClusterInventory {
        let offsets = self.run_mut().world.command_ledger.offsets.get_or_insert_default().clone();
        let world = self.world();
        let loads = all_loads(world).map(|(_, load)| load).filter(|load| load.status.is_running);
        let workload = WorkloadInventory {
            producers: loads
                .filter_map(|load| Some((load.command()?.clone(), load.status.acked)))
                .collect(),
            consumers: group_members(world)
                .filter_map(|(_, consumer)| consumer.command.clone())
                .collect(),
            offsets,
        };
        let faults =
            world.faults.list(&world.links, world.now).into_iter().flat_map(|fault| fault.ids);
        let lost = world.count_in_logs(RecordMetric::Lost(LossScope::All)).least().unwrap_or(0);
        ClusterInventory::collect(world, workload, faults.collect(), lost)
    }
}

fn is_client_done(world: &World, id: SimClientId) -> bool {
    world.clients.get(&id).is_none_or(|client| {
        client.is_done(world.now) && !client.connections.has_calls_awaiting_versions()
    })
}

/// Adds a client. Returns its id.
fn add_client(world: &mut World, role: SimClientRole) -> SimClientId {
    add_client_with_first_broker(world, role, None)
}

/// Adds a client that asks this broker first for metadata, or else the one with the lowest id.
fn add_client_with_first_broker(
    world: &mut World,
    role: SimClientRole,
    first: Option<BrokerId>,
) -> SimClientId {
    let mut brokers: Vec<BrokerId> = world.broker_ids();
    brokers.sort_by_key(|broker| Some(*broker) != first);

    let id = world.next_client_id();
    world.add_client(SimClient::new(id, role, brokers));
    id
}

fn workload_clients(world: &World) -> impl Iterator<Item = (SimClientId, &SimWorkloadClient)> {
    world.clients.values().filter_map(|client| Some((client.id(), client.as_workload()?)))
}

/// Starts a load and its reader.
fn start_load_with_reader(timeline: &mut SimTimeline, name: &str, source: LoadRecordSource) {
    let now = timeline.now();
    let topics = source.topics();
    let partitions = source.target_partitions();
    let count = count_partitions_to_read(timeline.world(), &topics, partitions.len());
    // Skips older records of existing topics, but reads new topics from their first record.
    let start = if count > 0 { StartOffset::Latest } else { StartOffset::Earliest };

    let world = &mut timeline.run_mut().world;
    let client_id = format!("kafkarium-{name}-reader");
    let reader = LedgerConsumer::new(topics, partitions, start, client_id, 0);
    add_client(world, SimClientRole::Command(SimWorkloadClient::LedgerReader(Box::new(reader))));

    let count = match &source {
        // It creates its topics first.
        LoadRecordSource::Demo(scope) => {
            let topics =
                DEMO_TOPICS.iter().filter(|(name, _)| scope.topics.iter().any(|own| own == name));
            topics.map(|(_, partitions)| usize::try_from(*partitions).expect("a few")).sum()
        }
        LoadRecordSource::Command(_) => count,
    };

    let id = WorkloadId(u64::from(world.next_client_id().0));
    world.command_ledger.start_workload(id, source.acks());
    // A wake-up costs little here, and lessons show single records.
    let tick = LOAD_INTERVAL.min(source.rate().interval());
    let load = LoadProducer::new(name, source, count, id, tick, now)
        .with_counts_as_sent(CountsAsSent::Immediately);
    add_client(world, SimClientRole::Command(SimWorkloadClient::Load(Box::new(load))));
}

/// How many partitions a reader will read: all of the topics, or `named` at most if that is not 0.
fn count_partitions_to_read(world: &World, topics: &[String], named: usize) -> usize {
    let Some(image) = newest_image(world) else { return 0 };
    let count = topics
        .iter()
        .filter_map(|topic| image.topic_by_name(topic))
        .map(|topic| topic.partitions.len())
        .sum();
    if named > 0 { named.min(count) } else { count }
}

fn all_loads(world: &World) -> impl Iterator<Item = (SimClientId, &LoadProducer)> {
    workload_clients(world).filter_map(|(id, command_client)| {
        if let SimWorkloadClient::Load(load) = command_client { Some((id, &**load)) } else { None }
    })
}

fn is_load_running(world: &World, name: &str) -> bool {
    all_loads(world).any(|(_, load)| load.status.is_running && load.name == name)
}

fn end_load(world: &mut World, id: SimClientId, now: Instant) {
    if let Some(SimWorkloadClient::Load(load)) =
        world.clients.get_mut(&id).and_then(|client| client.as_workload_mut())
    {
        load.stop(now);
    }
    world.poll_client_soon(id);
}

/// Makes the selected consumers leave their groups.
fn make_consumers_leave(
    world: &mut World,
    is_selected: impl Fn(&RateLimitedConsumer) -> bool,
    now: Instant,
) {
    let selected: Vec<SimClientId> = workload_clients(world)
        .filter_map(|(id, client)| match client {
            SimWorkloadClient::GroupMember(consumer) if is_selected(consumer) => Some(id),
            _ => None,
        })
        .collect();

    for id in selected {
        // A paused member cannot leave.
        world.resume_client(id);
        if let Some(SimWorkloadClient::GroupMember(consumer)) =
            world.clients.get_mut(&id).and_then(|client| client.as_workload_mut())
        {
            consumer.leave(now);
        }
        world.poll_client_soon(id);
    }
}

/// Sets how a consumer acknowledges records. Returns false if it is in no share group.
fn set_acknowledgement(
    world: &mut World,
    id: SimClientId,
    acknowledgement: AcknowledgeTypeArg,
) -> bool {
    match world.clients.get_mut(&id).and_then(|client| client.as_workload_mut()) {
        Some(SimWorkloadClient::GroupMember(consumer)) => {
            consumer.set_acknowledgement(acknowledgement)
        }
        _ => false,
    }
}

/// The background consumers that have not left their groups.
fn group_members(world: &World) -> impl Iterator<Item = (SimClientId, &RateLimitedConsumer)> {
    let consumer =
        workload_clients(world).filter_map(|(id, command_client)| match command_client {
            SimWorkloadClient::GroupMember(consumer) => Some((id, &**consumer)),
            _ => None,
        });
    consumer.filter(|(_, consumer)| consumer.is_running())
}

/// Advances virtual time until a client is done or the time is over, and removes the client.
fn run_until_client_done(timeline: &mut SimTimeline, id: SimClientId) -> Option<SimWorkloadClient> {
    advance_until(timeline, JOB_TIMEOUT_MS, |world| is_client_done(world, id));
    match timeline.run_mut().world.remove_client(id)?.role {
        SimClientRole::Command(command_client) => Some(command_client),
        _ => None,
    }
}
