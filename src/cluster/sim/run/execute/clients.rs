//! Clients that commands start in a simulated cluster: background producers with their consumers, background consumers,
//! and records that are written or read once.
//!
//! Not here: the commands and their replies (`workload/commands.rs`).

use super::advance_until;
use super::query::newest_image;
use crate::sim::clients::{ClientRole, CommandClient, SimClient, SimClientId, SimOneShotProducer, TopicCreator};
use crate::sim::run::timeline::Timeline;
use crate::sim::world::{World, wall_time};
use kafkarium_admin::reassignment::{Reassigner, ReassignmentRunner};
use kafkarium_client::consumer::{ConsumerOptions, StartOffset};
use kafkarium_command::values::Rate;
use kafkarium_command::{Acknowledgement, BackgroundConsumer, ConsumeOptions, DEMO_TOPICS, ProduceOptions, Reply};
use kafkarium_engine::time::Instant;
use kafkarium_observer::ledger::LoadId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_workload::any_consumer::AnyConsumer;
use kafkarium_workload::commands::{ConsumerAction, WorkloadClients};
use kafkarium_workload::consumers::{LedgerConsumer, PacedConsumer};
use kafkarium_workload::load::LoadProducer;
use kafkarium_workload::{
    COMMAND_TIMEOUT, DEMO, DEMO_GROUP, DEMO_READERS, DEMO_SESSION_TIMEOUT_MS, OneShotConsumer, OneShotProducer,
    ProduceJob, RecordSource, create_demo_topics, demo_reader, demo_reader_name, demo_topics, records_reply,
    start_position, to_tail_record,
};
use std::time::Duration;

/// How often a load writes a batch of records.
const LOAD_INTERVAL: Duration = Duration::from_millis(20);
/// How long a command that writes or reads can take at most, in milliseconds.
const ONE_SHOT_TIMEOUT_MS: u64 = 24 * 60 * 60 * 1_000;

/// The clients that commands start in a simulated cluster.
pub(super) struct SimWorkload<'a>(pub &'a mut Timeline);

impl WorkloadClients for SimWorkload<'_> {
    fn start_demo(&mut self) -> bool {
        if is_load_running(self.0.world(), DEMO) {
            return false;
        }
        let now = self.0.now();
        let are_there = partition_count(self.0.world(), &demo_topics(), 0) > 0;
        let world = &mut self.0.run_mut().world;
        add_client(world, ClientRole::TopicCreator(Box::new(TopicCreator::from_request(create_demo_topics()))));
        for number in 1..=DEMO_READERS {
            let inner = demo_reader(DEMO_SESSION_TIMEOUT_MS, !are_there);
            let steady = PacedConsumer::new(&demo_reader_name(number), DEMO_GROUP, inner, now);
            add_client(world, ClientRole::Command(CommandClient::GroupMember(Box::new(steady))));
        }
        start_load_with_reader(self.0, DEMO, RecordSource::Demo);
        true
    }

    fn start_load(&mut self, produce: &ProduceOptions) -> bool {
        let is_free = !is_load_running(self.0.world(), produce.load_name());
        if is_free {
            start_load_with_reader(self.0, produce.load_name(), RecordSource::Command(Box::new(produce.clone())));
        }
        is_free
    }

    /// Without a name, the producers of a seed's run end too.
    fn stop_loads(&mut self, name: Option<&str>) -> Vec<String> {
        let now = self.0.now();
        let is_selected = |load: &LoadProducer| load.status.is_running && name.is_none_or(|name| name == load.name);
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
            leave_groups(world, |steady| steady.group == DEMO_GROUP, now);
        }
        if name.is_none() {
            let own =
                world.clients.values_mut().filter(|client| client.as_command().is_none() && !client.is_quiet(now));
            let own: Vec<_> = own.map(|client| client.wind_down(now)).collect();
            if !own.is_empty() {
                names.push(format!("{} producers of the seed", own.len()));
            }
        }
        names
    }

    fn produce_once(&mut self, produce: &ProduceOptions) -> Reply {
        let writer = SimOneShotProducer::new(OneShotProducer::new(ProduceJob::from_command(produce)));
        let id = add_client(&mut self.0.run_mut().world, ClientRole::Command(CommandClient::Writer(Box::new(writer))));
        let topic = &produce.topic;
        let Some(CommandClient::Writer(writer)) = run_until_done(self.0, id) else {
            return Reply::timed_out(format!("{topic}: not acknowledged in time"));
        };
        match (writer.outcome.clone(), writer.client().written()) {
            (Some(Ok(())), Some(written)) => written.to_reply(topic),
            (Some(Err(reason)), _) => Reply::failed(format!("{topic}: {reason}")),
            _ => Reply::timed_out(format!("{topic}: not acknowledged in {} s", COMMAND_TIMEOUT.as_secs())),
        }
    }

    fn start_consumer(&mut self, join: &BackgroundConsumer) -> bool {
        let name = &join.name;
        if group_members(self.0.world()).any(|(_, steady)| steady.name == *name) {
            return false;
        }
        let now = self.0.now();
        let world = &mut self.0.run_mut().world;
        let ConsumeOptions { read_committed, rack, .. } = &join.consume;
        let options =
            ConsumerOptions { read_committed: *read_committed, rack: rack.clone(), ..ConsumerOptions::default() };
        let inner = AnyConsumer::new(&join.consume, options, || world.rng().uuid().to_string());
        let reader = PacedConsumer::from_command(join, inner, now);
        add_client(world, ClientRole::Command(CommandClient::GroupMember(Box::new(reader))));
        true
    }

    fn stop_consumers(&mut self, name: Option<&str>) -> Vec<String> {
        let now = self.0.now();
        let is_selected = |steady: &PacedConsumer| name.is_none_or(|name| name == steady.name);
        let names: Vec<String> = group_members(self.0.world())
            .filter(|(_, steady)| is_selected(steady))
            .map(|(_, steady)| steady.name.clone())
            .collect();
        leave_groups(&mut self.0.run_mut().world, |steady| names.contains(&steady.name), now);
        names
    }

    fn control_consumer(&mut self, name: &str, how: ConsumerAction) -> bool {
        let found = group_members(self.0.world()).find(|(_, steady)| steady.name == *name).map(|(id, _)| id);
        let Some(id) = found else { return false };
        let now = self.0.now();
        let world = &mut self.0.run_mut().world;
        match how {
            ConsumerAction::Kill => drop(world.remove_client(id)),
            ConsumerAction::Pause => world.pause_client(id),
            ConsumerAction::Slow(rate) => set_pace(world, id, Some(rate), now),
            ConsumerAction::Resume => {
                set_pace(world, id, None, now);
                world.resume_client(id);
            }
            ConsumerAction::Acknowledge(with) => return acknowledge(world, id, with),
        }
        true
    }

    fn consume_once(&mut self, consume: &ConsumeOptions) -> Reply {
        let now = self.0.now();
        let world = &mut self.0.run_mut().world;
        let start = start_position(consume.from, wall_time(now).0);
        let options = ConsumerOptions {
            start,
            partitions: consume.partition.clone(),
            read_committed: consume.read_committed,
            rack: consume.rack.clone(),
            ..ConsumerOptions::default()
        };
        let inner = AnyConsumer::new(consume, options, || world.rng().uuid().to_string());
        let reader = OneShotConsumer::new(inner, consume.clone(), now);
        let id = add_client(world, ClientRole::Command(CommandClient::Reader(Box::new(reader))));
        let Some(CommandClient::Reader(reader)) = run_until_done(self.0, id) else {
            return Reply::failed("the reader ended without a word");
        };
        match reader.outcome() {
            Some(Ok(records)) => records_reply(&consume.topic, &records.iter().map(to_tail_record).collect::<Vec<_>>()),
            Some(Err(reason)) => Reply::failed(format!("{}: {reason}", consume.topic)),
            None => Reply::timed_out(format!("{}: nothing more comes", consume.topic)),
        }
    }

    fn start_mover(&mut self, mover: Reassigner) {
        let inner = ReassignmentRunner::new(mover, self.0.now().as_millis());
        add_client(&mut self.0.run_mut().world, ClientRole::Command(CommandClient::Reassignment(Box::new(inner))));
    }

    fn stop_movers(&mut self) {
        let world = &mut self.0.run_mut().world;
        for client in world.clients.values_mut() {
            if let Some(CommandClient::Reassignment(inner)) = client.as_command_mut() {
                inner.stop();
            }
        }
    }

    fn on_topic_deleted(&mut self, topic: &str) {
        let world = self.0.world();
        let now = world.now;
        let loads: Vec<SimClientId> =
            all_loads(world).filter(|(_, load)| load.writes_to(topic)).map(|(id, _)| id).collect();
        let reads_it = |commanded: &CommandClient| matches!(commanded, CommandClient::LedgerReader(following) if following.topics == [topic]);
        let readers: Vec<SimClientId> =
            command_clients(world).filter(|(_, commanded)| reads_it(commanded)).map(|(id, _)| id).collect();
        let world = &mut self.0.run_mut().world;
        loads.into_iter().for_each(|id| end_load(world, id, now));
        readers.into_iter().for_each(|id| _ = world.remove_client(id));
        world.commanded_ledger.on_topic_deleted(topic);
    }
}

/// Adds a client. Returns its id.
fn add_client(world: &mut World, role: ClientRole) -> SimClientId {
    let brokers: Vec<BrokerId> = world.nodes.keys().copied().collect();
    let id = world.next_client_id();
    world.add_client(SimClient::new(id, role, brokers));
    id
}

fn command_clients(world: &World) -> impl Iterator<Item = (SimClientId, &CommandClient)> {
    world.clients.values().filter_map(|client| Some((client.id(), client.as_command()?)))
}

/// Starts a load and its reader.
fn start_load_with_reader(timeline: &mut Timeline, name: &str, source: RecordSource) {
    let now = timeline.now();
    let (topics, partitions) = (source.topics(), source.partitions());
    let count = partition_count(timeline.world(), &topics, partitions.len());
    // Skips older records of existing topics, but reads new topics from their first record.
    let start = if count > 0 { StartOffset::Latest } else { StartOffset::Earliest };
    let world = &mut timeline.run_mut().world;
    let client_id = format!("kafkarium-{name}-reader");
    let following = LedgerConsumer::new(topics, partitions, start, client_id);
    add_client(world, ClientRole::Command(CommandClient::LedgerReader(Box::new(following))));
    let count = match &source {
        // It creates its topics first.
        RecordSource::Demo => {
            DEMO_TOPICS.iter().map(|(_, partitions)| usize::try_from(*partitions).expect("a few")).sum()
        }
        RecordSource::Command(_) => count,
    };
    let id = LoadId(u64::from(world.next_client_id().0));
    world.commanded_ledger.start_load(id, source.acks());
    let load = LoadProducer::new(name, source, count, id, LOAD_INTERVAL, now);
    add_client(world, ClientRole::Command(CommandClient::Load(Box::new(load))));
}

/// How many partitions a reader will read: all of the topics, or `named` at most if that is not 0.
fn partition_count(world: &World, topics: &[String], named: usize) -> usize {
    let Some(image) = newest_image(world) else { return 0 };
    let count = topics.iter().filter_map(|topic| image.topic_by_name(topic)).map(|topic| topic.partitions.len()).sum();
    if named > 0 { named.min(count) } else { count }
}

fn all_loads(world: &World) -> impl Iterator<Item = (SimClientId, &LoadProducer)> {
    command_clients(world).filter_map(|(id, commanded)| {
        if let CommandClient::Load(load) = commanded { Some((id, &**load)) } else { None }
    })
}

fn is_load_running(world: &World, name: &str) -> bool {
    all_loads(world).any(|(_, load)| load.status.is_running && load.name == name)
}

fn end_load(world: &mut World, id: SimClientId, now: Instant) {
    if let Some(CommandClient::Load(load)) = world.clients.get_mut(&id).and_then(|client| client.as_command_mut()) {
        load.stop(now);
    }
    world.poll_client_soon(id);
}

/// Members leave their group.
fn leave_groups(world: &mut World, is_selected: impl Fn(&PacedConsumer) -> bool, now: Instant) {
    let selected = command_clients(world)
        .filter(|(_, commanded)| matches!(commanded, CommandClient::GroupMember(steady) if is_selected(steady)));
    let selected: Vec<SimClientId> = selected.map(|(id, _)| id).collect();
    for id in selected {
        // A paused member cannot leave.
        world.resume_client(id);
        if let Some(CommandClient::GroupMember(steady)) =
            world.clients.get_mut(&id).and_then(|client| client.as_command_mut())
        {
            steady.leave(now);
        }
        world.poll_client_soon(id);
    }
}

/// False if it is in no share group.
fn acknowledge(world: &mut World, id: SimClientId, with: Acknowledgement) -> bool {
    match world.clients.get_mut(&id).and_then(|client| client.as_command_mut()) {
        Some(CommandClient::GroupMember(steady)) => steady.set_acknowledgement(with),
        _ => false,
    }
}

fn set_pace(world: &mut World, id: SimClientId, rate: Option<Rate>, now: Instant) {
    if let Some(CommandClient::GroupMember(steady)) =
        world.clients.get_mut(&id).and_then(|client| client.as_command_mut())
    {
        steady.set_rate(rate, now);
    }
    world.poll_client_soon(id);
}

/// Members that stay and have not left.
fn group_members(world: &World) -> impl Iterator<Item = (SimClientId, &PacedConsumer)> {
    let steady = command_clients(world).filter_map(|(id, commanded)| match commanded {
        CommandClient::GroupMember(steady) => Some((id, &**steady)),
        _ => None,
    });
    steady.filter(|(_, steady)| steady.is_running())
}

/// Advances virtual time until a client is done, and removes the client.
fn run_until_done(timeline: &mut Timeline, id: SimClientId) -> Option<CommandClient> {
    let is_done = |world: &World| {
        world.clients.get(&id).is_none_or(|client| client.is_done(world.now) && !client.connections.has_queued())
    };
    advance_until(timeline, ONE_SHOT_TIMEOUT_MS, is_done);
    match timeline.run_mut().world.remove_client(id)?.role {
        ClientRole::Command(commanded) => Some(commanded),
        _ => None,
    }
}
