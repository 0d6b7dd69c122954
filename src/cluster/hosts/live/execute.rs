//! The live host's part of commands (`hosts/execute`).
//!
//! Invariants: a command that needs time is refused while the cluster is paused. A command can be undone only after it
//! has succeeded.
//!
//! Not here: the commands and their replies (`hosts/execute`), and the brokers' processes (`supervisor.rs`).

use crate::cluster::hosts::execute::{DiskFault, Ending, Host, Listed, Process, carry_out, extent_of, with_http};
use crate::cluster::hosts::live::handle::LiveCluster;
use crate::cluster::hosts::live::history::Ended;
use crate::cluster::hosts::live::status::Phase;
use crate::cluster::hosts::live::supervisor::is_alive;
use crate::cluster::hosts::options::Durability;
use crate::cluster::workload::commands::Clients;
use crate::common::admin::Ask;
use crate::common::admin::accounts::{self, ITERATIONS};
use crate::common::admin::remote::Remote;
use crate::common::language::predicate::{Checked, Facts};
use crate::common::language::{
    Command, DropCommand, Execute, Far, LinkCommand, Predicate, Reply, TailRecord, UserCommand, Who, pin,
};
use crate::common::picture::census::Extent;
use crate::common::picture::deeds::Deed;
use crate::common::picture::view::{BrokerCard, NewPassword, Pipelines, ReadRequest};
use crate::engine::controller::image::MetadataImage;
use crate::protocol::ids::{BrokerId, DirectoryId, PartitionId};
use serde_json::Value;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

/// A broker that is still fenced after this long is reported.
const START_PATIENCE: Duration = Duration::from_secs(20);
/// How long a command waits for an election, in real time.
const ELECTION_PATIENCE: Duration = Duration::from_secs(10);
/// How long it takes until the first rates are known, in real time.
const RATES_PATIENCE: Duration = Duration::from_millis(1_500);
/// How often a predicate is checked while no event arrives.
const LOOK_AGAIN: Duration = Duration::from_millis(25);
/// The error of a command that needs time while time is paused.
pub(super) const PAUSED: &str = "paused: `run` continues";

impl Execute for LiveCluster {
    fn execute(&self, command: Command) -> Reply {
        let supervisor = &self.inner;
        if command.needs_time() && supervisor.host.clock.is_paused() {
            return Reply::failed(PAUSED);
        }
        let mut host = self.clone();
        let command = match pin(command, |who| host.resolve(who)) {
            Ok(command) => command,
            Err(reason) => return Reply::failed(reason),
        };
        let began = supervisor.host.clock.now();
        let reply = carry_out(&mut host, &command);
        if command == Command::Status {
            let url = supervisor.host.watch().observer.http().map(str::to_owned);
            return with_http(reply, url.as_deref());
        }
        if !reply.is_done() {
            return reply;
        }
        supervisor.faults().settle_undo(&command);
        let takes_part = !matches!(command, Command::Undo | Command::Run { .. } | Command::Resume { .. });
        if let Some(undo) = command.undo().filter(|_| takes_part) {
            supervisor.faults().push_undo(undo);
        }
        if !command.is_question() {
            let so_far = |moment: crate::engine::time::Instant| Duration::from_millis(moment.as_millis());
            let until = so_far(supervisor.host.clock.now());
            supervisor.faults().remember(Deed { at: so_far(began), until, command: command.without_secrets() });
        }
        reply
    }

    fn recording(&self) -> Result<Vec<u8>, String> {
        self.inner.refresh_groups(None);
        let recording = self.inner.host.watch().recording();
        recording.ok_or("nothing is recorded: a cluster is with a console, or with --http")?.to_bytes()
    }

    fn diary(&self) -> Result<Vec<Value>, String> {
        self.inner.refresh_groups(Some(Vec::new()));
        Ok(self.inner.host.watch().observer.diary())
    }
}

impl LiveCluster {
    /// Lets a user log in with a password.
    pub(super) fn set_password(&self, new: &NewPassword) -> Reply {
        if self.inner.host.clock.is_paused() {
            return Reply::failed(PAUSED);
        }
        match self.clone().asker() {
            Ok(mut asker) => accounts::set(new, ITERATIONS, &mut *asker),
            Err(reason) => Reply::failed(reason),
        }
    }

    fn pause(&self, is_paused: bool) -> Reply {
        let state = if is_paused { "paused" } else { "running" };
        let already = if self.inner.set_paused(is_paused) { "" } else { " already" };
        Reply::done(format!("The cluster is{already} {state}."))
    }

    fn speed(&self, permille: u32) -> Reply {
        if !(100..=1_000).contains(&permille) {
            return Reply::unavailable("a live cluster runs at 1 to 0.1: slower worlds are simulated ones");
        }
        self.inner.set_speed(permille);
        Reply::done(format!("Time runs at {}.", f64::from(permille) / 1_000.0))
    }

    /// Checks the cluster until a condition holds, for `within` at most.
    fn look<T>(&self, within: Duration, mut look: impl FnMut(&LiveCluster) -> (bool, T)) -> T {
        let until = Instant::now() + within;
        let mut seen = self.inner.host.history.changes();
        loop {
            let (is_so, found) = look(self);
            let left = until.saturating_duration_since(Instant::now());
            if is_so || left.is_zero() {
                return found;
            }
            seen = self.inner.host.history.wait(seen, left.min(LOOK_AGAIN));
        }
    }
}

impl Host for LiveCluster {
    fn own(&mut self, command: &Command) -> Option<Reply> {
        Some(match command {
            Command::Pause => self.pause(true),
            Command::Run { far: Far::On } => self.pause(false),
            Command::Speed { speed } => self.speed(speed.permille),
            Command::Run { .. } | Command::Step { .. } | Command::Rewind { .. } | Command::Branch => {
                Reply::unavailable("only a simulated world can be stepped and rewound: `kafkarium up --sim` has one")
            }
            Command::Plant { .. } => Reply::unavailable(
                "only a simulated world's brokers can be given a bug of Kafka's history: `kafkarium up --sim` has one",
            ),
            Command::Message(_) | Command::Break { .. } => Reply::unavailable(
                "only a simulated world's messages can be stopped one by one: `kafkarium up --sim` has one",
            ),
            _ => return None,
        })
    }

    fn resolve(&mut self, who: &Who) -> Result<Vec<BrokerId>, String> {
        let is_elected = match who {
            Who::Controller | Who::CoordinatorOf(_) => true,
            Who::LeaderOf(partition) => self.inner.host.watch().observer.partition_id(partition).is_some(),
            Who::Ids(_) | Who::Killed => false,
        };
        let patience = if is_elected { ELECTION_PATIENCE } else { Duration::ZERO };
        let ids = self.look(patience, |cluster| {
            if !matches!(who, Who::Ids(_)) {
                cluster.inner.refresh_extent(&Extent::BROKERS);
            }
            let found = cluster.inner.host.watch().observer.resolve(who);
            (found.is_ok() || cluster.inner.host.clock.is_paused(), found)
        })?;
        if ids.is_empty() { Err("there is no such broker now".to_owned()) } else { Ok(ids) }
    }

    fn facts<T>(&mut self, extent: &Extent, look: impl FnOnce(&dyn Facts) -> T) -> T {
        self.inner.refresh_extent(extent);
        look(&self.inner.host.watch().observer)
    }

    fn pipelines(&mut self) -> Pipelines {
        self.look(RATES_PATIENCE, |cluster| {
            cluster.inner.refresh_groups(None);
            let watch = cluster.inner.host.watch();
            (watch.observer.knows_rates(), watch.observer.pipelines(0))
        })
    }

    fn records(&mut self, want: &ReadRequest, max: usize) -> Result<Vec<TailRecord>, String> {
        if self.inner.host.clock.is_paused() {
            return Err(PAUSED.to_owned());
        }
        self.inner.workload.look(want, max)
    }

    fn wait(&mut self, predicate: &Predicate, within: Duration) -> Checked {
        self.look(within, |cluster| {
            let verdict = cluster.clone().facts(&extent_of(predicate), |facts| predicate.check(facts));
            (verdict.holds, verdict)
        })
    }

    fn image(&mut self) -> Option<Arc<MetadataImage>> {
        self.inner.refresh_extent(&Extent::BROKERS);
        Some(Arc::clone(self.inner.host.watch().observer.image()))
    }

    fn process(&mut self, id: BrokerId) -> Option<Process> {
        self.inner.slots().get(&id).map(|slot| match (is_alive(slot), slot.status.is_suspended()) {
            (false, _) => Process::Ended,
            (true, true) => Process::Suspended,
            (true, false) => Process::Runs,
        })
    }

    fn directory(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)> {
        let directory = self.inner.slots().get(&id)?.member.directory;
        Some((directory, self.inner.roster().voters().contains_key(&id)))
    }

    fn list(&mut self) -> Vec<Listed> {
        self.inner.refresh_extent(&Extent::BROKERS);
        let cards = self.inner.host.watch().observer.cards(1);
        let listed = |card: &BrokerCard| Listed {
            id: card.id,
            port: card.port,
            state: card.state.clone(),
            leaders: card.leaders,
            replicas: card.replicas,
            rack: card.rack.clone(),
        };
        cards.iter().map(listed).collect()
    }

    fn end(&mut self, id: BrokerId, how: Ending) {
        match how {
            Ending::Stop => self.inner.stop(id),
            Ending::Kill => self.inner.kill(id),
            Ending::PowerLoss => self.inner.power_loss(id),
        };
    }

    fn suspend(&mut self, id: BrokerId, is_suspended: bool) {
        if is_suspended {
            self.inner.suspend(id)
        } else {
            self.inner.resume(id)
        };
    }

    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String> {
        self.inner.kill(id);
        self.inner.wipe(id).map_err(|error| format!("broker {id}: {error}"))
    }

    fn launch(&mut self, id: BrokerId) -> Result<(), String> {
        self.inner.revive(id).map(drop).map_err(|error| error.to_string())
    }

    fn wait_serving(&mut self, id: BrokerId) -> Result<(), Reply> {
        if LiveCluster::wait_serving(self, id, START_PATIENCE) {
            return Ok(());
        }
        let phase = self.inner.slots().get(&id).map(|slot| slot.status.phase());
        Err(match phase {
            Some(Phase::Ended(Ended::Crashed { message })) => Reply::failed(format!("broker {id} crashed: {message}")),
            Some(Phase::Ended(_)) | None => Reply::failed(format!("broker {id} was ended before it was up")),
            _ => Reply::timed_out(format!(
                "broker {id} runs and is still fenced after {} s: is there a controller?",
                START_PATIENCE.as_secs()
            )),
        })
    }

    fn add(&mut self) -> Result<BrokerId, String> {
        let id = self.inner.add().map_err(|error| error.to_string())?;
        self.launch(id)?;
        Ok(id)
    }

    fn forget(&mut self, id: BrokerId) -> Result<(), String> {
        self.inner.forget(id).map(drop).map_err(|error| error.to_string())
    }

    fn change_links(&mut self, command: &LinkCommand) {
        self.inner.change_links(command);
    }

    fn drop_next(&mut self, command: &DropCommand) {
        self.inner.drop_next(command);
    }

    fn has_disks(&self) -> Result<(), String> {
        if self.inner.options.durability == Durability::Memory {
            return Err("the brokers use no disk in mode `memory` (--ephemeral)".to_owned());
        }
        Ok(())
    }

    fn change_disk(&mut self, id: BrokerId, fault: DiskFault) {
        match fault {
            DiskFault::Slow(by) => self.inner.slow_disk(id, by),
            DiskFault::Full => self.inner.fill_disk(id),
            DiskFault::Failing => self.inner.fail_disk(id),
            DiskFault::None => self.inner.heal_disk(id),
        }
    }

    fn corrupt(&mut self, id: BrokerId, partition: Option<PartitionId>, offset: Option<i64>) -> Result<String, String> {
        self.inner.corrupt_disk(id, partition, offset)
    }

    fn skew_clock(&mut self, id: BrokerId, ms: i64) {
        self.inner.skew_clock(id, ms);
    }

    fn change_certificates(&mut self, ids: Option<&[BrokerId]>, is_expired: bool) -> Result<(), String> {
        self.inner.change_certificates(ids, is_expired)
    }

    fn change_user(&mut self, command: &UserCommand) -> Result<(), String> {
        self.inner.change_user(command)
    }

    fn restore_users(&mut self) -> Result<(), String> {
        self.inner.restore_users()
    }

    fn heal(&mut self) {
        self.inner.heal();
    }

    fn heals(&mut self) -> u64 {
        self.inner.faults().heals
    }

    fn moment(&self) -> crate::engine::time::Instant {
        self.inner.host.clock.now()
    }

    fn pass(&mut self, time: Duration, heals: u64) -> bool {
        !self.look(time, |cluster| {
            let is_healed = cluster.inner.faults().heals > heals;
            (is_healed, is_healed)
        })
    }

    fn take_undo(&mut self) -> Result<Option<Command>, String> {
        let mut faults = self.inner.faults();
        let needs_time = faults.next_undo().is_some_and(Command::needs_time);
        if needs_time && self.inner.host.clock.is_paused() {
            return Err(PAUSED.to_owned());
        }
        Ok(faults.pop_undo())
    }

    fn forget_undo(&mut self) {
        self.inner.faults().forget_undo();
    }

    fn clients(&mut self) -> Box<dyn Clients + '_> {
        Box::new(&self.inner.workload)
    }

    fn asker(&mut self) -> Result<Box<dyn Ask + '_>, String> {
        // While the cluster is watched, the known controller is recent.
        let watching = self.inner.watching.lock().unwrap_or_else(PoisonError::into_inner).upgrade();
        if watching.is_none() {
            self.inner.refresh_extent(&Extent::BROKERS);
        }
        let controller = self.inner.host.watch().observer.controller();
        let servers = self.inner.own_servers_from(controller);
        let remote = Remote::new(&servers, "kafkarium").map_err(|error| error.to_string())?;
        Ok(Box::new(remote))
    }
}
