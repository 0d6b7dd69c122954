//! The simulated host's part of commands.

use super::clients::OnWorld;
use super::facts::{self, leader_of, newest_image, pipelines};
use super::tail::Tail;
use super::{Asker, PATIENCE_MS, align, pass_until, resolve};
use crate::cluster::hosts::execute::{DiskFault, Ending, Host, Listed, Process, UNSECURED};
use crate::cluster::hosts::sim::run::Phase;
use crate::cluster::hosts::sim::run::timeline::Timeline;
use crate::cluster::hosts::sim::world::disk::DiskFailure;
use crate::cluster::hosts::sim::world::{Node, Power, World};
use crate::cluster::workload::commands::Clients;
use crate::common::admin::Ask;
use crate::common::language::predicate::{Checked, Facts};
use crate::common::language::{
    Command, Direction, DropCommand, ElectCommand, LinkCommand, Predicate, Reply, TailRecord, Who,
};
use crate::common::link::{CLIENTS, Drops, Link, LinkFaults};
use crate::common::picture::census::Extent;
use crate::common::picture::view::{BrokerState, Pipelines, ReadRequest, TailBatch};
use crate::engine::controller::image::MetadataImage;
use crate::engine::controller::record::PartitionState;
use crate::engine::io::LogRead;
use crate::engine::time::Instant;
use crate::protocol::ids::{BrokerId, DirectoryId, PartitionId};
use crate::protocol::peer::PeerMessage;
use crate::sorted::SortedSet;
use std::sync::Arc;
use std::time::Duration;

fn node_mut(timeline: &mut Timeline, id: BrokerId) -> &mut Node {
    timeline.run_mut().world.nodes.get_mut(&id).expect("a broker that was resolved")
}

/// Sends what a link has held, if possible.
fn let_go(world: &mut World, link: Link, released: Vec<PeerMessage>) {
    for message in released {
        world.transmit(link.0, link.1, world.now, message);
    }
    world.let_go(link);
}

/// What a broker does, or how it has ended.
fn state_of(timeline: &Timeline, id: BrokerId) -> BrokerState {
    let state = facts::broker_state(timeline.world(), id).unwrap_or(BrokerState::Killed);
    if state.is_dead() { timeline.ended_as(id).unwrap_or(state) } else { state }
}

impl Host for Timeline {
    fn own(&mut self, command: &Command) -> Option<Reply> {
        Some(match command {
            Command::Message(command) => self.run_mut().world.treat(command).map_or_else(Reply::failed, Reply::done),
            Command::Plant { bug } => {
                self.run_mut().world.plant(bug.0);
                Reply::done(match bug.0 {
                    Some(mutant) => format!("Brokers that start from now on have it: {}.", mutant.story().breaks),
                    None => "Brokers that start from now on keep to the rules.".to_owned(),
                })
            }
            Command::Elect(ElectCommand::Align) => align(self),
            Command::Pause
            | Command::Run { .. }
            | Command::Speed { .. }
            | Command::Step { .. }
            | Command::Rewind { .. }
            | Command::Branch
            | Command::Break { .. } => {
                Reply::unavailable(format!("`{command}` is the host's that shows the world, not the world's"))
            }
            _ => return None,
        })
    }

    fn resolve(&mut self, who: &Who) -> Result<Vec<BrokerId>, String> {
        resolve(self.world(), who)
    }

    fn facts<T>(&mut self, _: &Extent, look: impl FnOnce(&dyn Facts) -> T) -> T {
        look(self.world())
    }

    fn pipelines(&mut self) -> Pipelines {
        pipelines(self.world())
    }

    /// Reads records without a trace in the run, and without virtual time.
    fn records(&mut self, want: &ReadRequest, max: usize) -> Result<Vec<TailRecord>, String> {
        let TailBatch { records, problem, .. } = Tail::new(want).poll(self.world(), max);
        if records.is_empty() && !problem.is_empty() { Err(problem) } else { Ok(records) }
    }

    fn wait(&mut self, predicate: &Predicate, within: Duration) -> Checked {
        let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX / 2_000_000);
        pass_until(self, within_ms, |world| predicate.check(world).holds);
        predicate.check(self.world())
    }

    fn image(&mut self) -> Option<Arc<MetadataImage>> {
        newest_image(self.world()).cloned()
    }

    fn process(&mut self, id: BrokerId) -> Option<Process> {
        self.world().nodes.get(&id).map(|node| match node.power {
            Power::On => Process::Runs,
            Power::Suspended => Process::Suspended,
            Power::Off => Process::Ended,
        })
    }

    fn directory(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)> {
        let config = &self.world().nodes.get(&id)?.config;
        Some((config.directory, config.initial_voters.contains_key(&id)))
    }

    fn list(&mut self) -> Vec<Listed> {
        let world = self.world();
        let image = newest_image(world);
        let count = |is_meant: &dyn Fn(&PartitionState) -> bool| {
            let states = image.into_iter().flat_map(|image| image.partitions());
            u32::try_from(states.filter(|(_, _, state)| is_meant(state)).count()).unwrap_or(u32::MAX)
        };
        let listed = |(id, node): (&BrokerId, &Node)| Listed {
            id: *id,
            port: node.config.port,
            state: state_of(self, *id),
            leaders: count(&|state| leader_of(world, state) == Some(*id)),
            replicas: count(&|state| state.replicas.contains(id)),
            rack: node.config.rack.clone(),
        };
        world.nodes.iter().map(listed).collect()
    }

    /// A broker whose controlled shutdown takes too long is killed, as by a service manager.
    fn end(&mut self, id: BrokerId, how: Ending) {
        let run = self.run_mut();
        match how {
            Ending::Kill => run.world.kill(id),
            Ending::PowerLoss => run.world.power_loss(id),
            Ending::Stop => {
                run.world.resume(id);
                let outcome = run.world.stop(id);
                run.check(&outcome);
                if !pass_until(self, PATIENCE_MS, |world| world.nodes[&id].power == Power::Off) {
                    self.run_mut().world.kill(id);
                }
            }
        }
    }

    fn suspend(&mut self, id: BrokerId, is_suspended: bool) {
        let world = &mut self.run_mut().world;
        if is_suspended { world.suspend(id) } else { world.resume(id) }
    }

    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String> {
        self.run_mut().world.wipe(id);
        Ok(())
    }

    fn launch(&mut self, id: BrokerId) -> Result<(), String> {
        let run = self.run_mut();
        let outcome = run.world.start(id);
        run.check(&outcome);
        if run.world.nodes[&id].power == Power::Off {
            return Err(format!("broker {id} cannot read its disk"));
        }
        Ok(())
    }

    fn wait_serving(&mut self, id: BrokerId) -> Result<(), Reply> {
        let serves = |world: &World| world.nodes[&id].broker.as_ref().is_some_and(|broker| !broker.is_fenced());
        if pass_until(self, PATIENCE_MS, serves) {
            return Ok(());
        }
        let reason =
            format!("broker {id} runs and is still fenced after {} s: is there a controller?", PATIENCE_MS / 1_000);
        Err(Reply::timed_out(reason))
    }

    fn add(&mut self) -> Result<BrokerId, String> {
        let id = self.run_mut().world.add_broker();
        self.launch(id)?;
        Ok(id)
    }

    fn allows_removal(&self) -> Result<(), String> {
        if self.phase() != Phase::Open {
            return Err("the brokers of a seed's run stay: its faults are meant for them".to_owned());
        }
        Ok(())
    }

    fn forget(&mut self, id: BrokerId) -> Result<(), String> {
        self.run_mut().world.remove_broker(id);
        Ok(())
    }

    fn change_links(&mut self, command: &LinkCommand) {
        let world = &mut self.run_mut().world;
        for (from, to) in command.link().directed() {
            let released = world.links.change((from, to), |faults| command.change(faults));
            if matches!(command, LinkCommand::Heal { .. }) && from != CLIENTS && to != CLIENTS {
                world.network.link(from, to).is_cut = false;
            }
            let_go(world, (from, to), released);
        }
    }

    fn drop_next(&mut self, command: &DropCommand) {
        let DropCommand::Next { traffic, broker, count } = command;
        let of_responses = traffic.direction == Direction::Response;
        let drops = Drops { of_responses, api: traffic.api.to_string(), by: *broker, left: *count };
        self.run_mut().world.links.drop_next(drops);
    }

    fn change_disk(&mut self, id: BrokerId, fault: DiskFault) {
        let node = node_mut(self, id);
        match fault {
            DiskFault::Slow(by) => node.write_delay = by,
            DiskFault::Full => node.disk.set_fault(Some(DiskFailure::Full)),
            DiskFault::Failing => node.disk.set_fault(Some(DiskFailure::Failing)),
            DiskFault::None => node.heal_disk(),
        }
    }

    fn corrupt(&mut self, id: BrokerId, partition: Option<PartitionId>, offset: Option<i64>) -> Result<String, String> {
        let node = node_mut(self, id);
        // Damages the end of a stopped broker's journal; the next start truncates it.
        if partition.is_none() && node.power == Power::Off && node.damage_tail().is_some() {
            return Ok(String::new());
        }
        let disk = &mut node.disk;
        let data = disk.logs().into_iter().filter(|log| log.partition != PartitionId::METADATA);
        let largest = data.max_by_key(|log| log.end_offset - log.start_offset).map(|log| log.partition);
        let is_damaged = partition.or(largest).is_some_and(|partition| disk.damage(partition, offset));
        if is_damaged { Ok(String::new()) } else { Err(format!("broker {id} has no such batch")) }
    }

    fn skew_clock(&mut self, id: BrokerId, ms: i64) {
        node_mut(self, id).skew_ms = ms;
    }

    /// Simulated clients have no users of their own: only certificates can change.
    fn change_certificates(&mut self, ids: Option<&[BrokerId]>, is_expired: bool) -> Result<(), String> {
        let expired = self.run_mut().world.expired.as_mut().ok_or(UNSECURED)?;
        match ids {
            Some(ids) if is_expired => expired.extend(ids.iter().copied()),
            Some(ids) => expired.retain(|id| !ids.contains(id)),
            None => expired.clear(),
        }
        Ok(())
    }

    fn heal(&mut self) {
        let world = &mut self.run_mut().world;
        world.expired.iter_mut().for_each(SortedSet::clear);
        world.network.heal();
        world.links.forget_drops();
        let faulty: Vec<_> = world.links.faulty().map(|(link, _)| link).collect();
        for (from, to) in faulty {
            let released = world.links.change((from, to), |faults| *faults = LinkFaults::default());
            let_go(world, (from, to), released);
        }
        let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
        for id in ids {
            self.run_mut().world.resume(id);
            let node = node_mut(self, id);
            node.heal_disk();
            node.skew_ms = 0;
        }
    }

    /// Nothing else heals faults while a command takes time.
    fn heals(&mut self) -> u64 {
        0
    }

    fn moment(&self) -> Instant {
        self.now()
    }

    fn pass(&mut self, time: Duration, _heals: u64) -> bool {
        pass_until(self, u64::try_from(time.as_millis()).unwrap_or(PATIENCE_MS), |_| false);
        true
    }

    fn take_undo(&mut self) -> Result<Option<Command>, String> {
        Ok(self.undo_stack().pop())
    }

    fn forget_undo(&mut self) {
        self.undo_stack().clear();
    }

    fn clients(&mut self) -> Box<dyn Clients + '_> {
        Box::new(OnWorld(self))
    }

    fn asker(&mut self) -> Result<Box<dyn Ask + '_>, String> {
        Ok(Box::new(Asker::new(self)))
    }
}
