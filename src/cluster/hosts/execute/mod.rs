//! Executes the command language on a host with brokers, live or simulated. All decisions and replies are here, and exist once.
//!
//! Invariants: a command returns when its effect is complete (`kill`: the broker is dead; `start`: it accepts requests and is unfenced), or with the
//! reason why it is not. The brokers that a command means are resolved before it changes anything.
//!
//! Not here: the grammar (`language`), requests to the cluster (`admin`), clients that commands start (`workload`), and what differs between hosts:
//! how time passes, and which changes can be undone.

mod chaos;
mod faults;
mod lives;
pub mod pipelines;
mod status;
mod tap;

pub use status::with_http;

use crate::cluster::workload::commands::{self, Clients};
use crate::common::admin::{self, Ask};
use crate::common::language::predicate::{Checked, Facts};
use crate::common::language::{
    ClockCommand, Command, DropCommand, LinkCommand, Partition, Predicate, Reply, TailRecord, TopicCommand,
    UserCommand, Who,
};
use crate::common::picture::census::{Choice, Extent};
use crate::common::picture::view::{BrokerState, Pipelines, ReadRequest};
use crate::engine::controller::image::MetadataImage;
use crate::engine::time::Instant;
use crate::protocol::ids::{BrokerId, DirectoryId, PartitionId};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The result of a command, or its failure.
pub type Outcome = Result<Reply, Reply>;

/// What a broker's process does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Process {
    Runs,
    /// It is frozen, and continues later.
    Suspended,
    Ended,
}

/// How a broker's process is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// Controlled shutdown: it hands its partitions over.
    Stop,
    /// kill −9.
    Kill,
    /// Its machine loses power.
    PowerLoss,
}

/// A broker as `broker list` shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub id: BrokerId,
    /// Where it listens.
    pub port: u16,
    pub state: BrokerState,
    /// How many partitions it leads.
    pub leaders: u32,
    /// How many replicas it has.
    pub replicas: u32,
    pub rack: Option<String>,
}

/// What a host can do with its brokers, their links, disks and clocks, without checking whether it makes sense.
pub trait Host {
    /// Executes commands that only this kind of host has, or refuses them: time, single messages, planted bugs. `None`: it is a command like any other.
    fn own(&mut self, command: &Command) -> Option<Reply>;

    /// The brokers that `who` means now. It waits for a leader that is about to be elected.
    ///
    /// # Errors
    /// If there is none, in words.
    fn resolve(&mut self, who: &Who) -> Result<Vec<BrokerId>, String>;
    /// Reads the present facts. Offsets and groups outside the extent cost nothing, and may be out of date.
    fn facts<T>(&mut self, extent: &Extent, look: impl FnOnce(&dyn Facts) -> T) -> T;
    /// What clients do with topics.
    fn pipelines(&mut self) -> Pipelines;
    /// Reads existing records, `max` at most, and waits for none.
    ///
    /// # Errors
    /// Why they cannot be read.
    fn records(&mut self, want: &ReadRequest, max: usize) -> Result<Vec<TailRecord>, String>;
    /// Lets time pass until a statement is true, for `within` at most.
    fn wait(&mut self, predicate: &Predicate, within: Duration) -> Checked;

    /// The newest metadata that a broker has; `None` if none runs.
    fn image(&mut self) -> Option<Arc<MetadataImage>>;
    /// What a broker's process does; `None` if there is no such broker.
    fn process(&mut self, id: BrokerId) -> Option<Process>;
    /// The id of a broker's log directory, and whether it was a voter when the cluster was made.
    fn directory(&mut self, id: BrokerId) -> Option<(DirectoryId, bool)>;
    /// Every broker, by id.
    fn list(&mut self) -> Vec<Listed>;

    /// Ends a broker's process; returns when it has ended.
    fn end(&mut self, id: BrokerId, how: Ending);
    /// Freezes a broker's process, or lets it continue.
    fn suspend(&mut self, id: BrokerId, is_suspended: bool);
    /// Ends a broker's process and gives it an empty disk.
    ///
    /// # Errors
    /// If its folder cannot be emptied.
    fn replace_disk(&mut self, id: BrokerId) -> Result<(), String>;
    /// Starts a broker's process, if it has none.
    ///
    /// # Errors
    /// If it cannot be started, in words.
    fn launch(&mut self, id: BrokerId) -> Result<(), String>;
    /// Waits until a broker answers and is unfenced.
    ///
    /// # Errors
    /// Why it is not.
    fn wait_serving(&mut self, id: BrokerId) -> Result<(), Reply>;
    /// Makes another broker and starts it.
    ///
    /// # Errors
    /// If there is no port or folder for it.
    fn add(&mut self) -> Result<BrokerId, String>;
    /// Whether brokers may leave the cluster for good.
    ///
    /// # Errors
    /// Why not.
    fn allows_removal(&self) -> Result<(), String> {
        Ok(())
    }
    /// Forgets a broker that has ended.
    ///
    /// # Errors
    /// If its folder cannot be removed.
    fn forget(&mut self, id: BrokerId) -> Result<(), String>;

    /// Begins or ends a fault of links between brokers that exist.
    fn change_links(&mut self, command: &LinkCommand);
    /// Drops the next messages of a kind.
    fn drop_next(&mut self, command: &DropCommand);
    /// Whether the brokers use disks.
    ///
    /// # Errors
    /// Why they do not.
    fn has_disks(&self) -> Result<(), String> {
        Ok(())
    }
    /// Begins or ends a fault of a broker's disk.
    fn change_disk(&mut self, id: BrokerId, fault: DiskFault);
    /// Damages data that a broker has stored. Returns what, if it is known.
    ///
    /// # Errors
    /// If there is nothing to damage.
    fn corrupt(&mut self, id: BrokerId, partition: Option<PartitionId>, offset: Option<i64>) -> Result<String, String>;
    /// Sets how far a broker's wall clock is ahead, in milliseconds.
    fn skew_clock(&mut self, id: BrokerId, ms: i64);
    /// Gives brokers new certificates, which have expired or not; all of them, or those with these ids.
    ///
    /// # Errors
    /// If they have none.
    fn change_certificates(&mut self, ids: Option<&[BrokerId]>, is_expired: bool) -> Result<(), String> {
        let _ = (ids, is_expired);
        Err(UNSECURED.to_owned())
    }
    /// Begins or ends a fault of a user.
    ///
    /// # Errors
    /// If there is no such user, or the brokers do not do it.
    fn change_user(&mut self, command: &UserCommand) -> Result<(), String> {
        let _ = command;
        Err(UNSECURED.to_owned())
    }
    /// Lets every user log in again with the password that its clients have.
    ///
    /// # Errors
    /// If the brokers do not do it.
    fn restore_users(&mut self) -> Result<(), String> {
        Ok(())
    }
    /// Ends every fault, except that brokers are down, and faults of users.
    fn heal(&mut self);
    /// How often that was done: `chaos` ends when the number rises.
    fn heals(&mut self) -> u64;
    /// The cluster's time.
    fn moment(&self) -> Instant;
    /// Lets time pass. Returns false, and earlier, if the cluster was healed more than `heals` times.
    fn pass(&mut self, time: Duration, heals: u64) -> bool;

    /// The command that undoes the last intervention, which is removed; `None` if there is none.
    ///
    /// # Errors
    /// Why it cannot be taken back now: time is paused, and it needs time.
    fn take_undo(&mut self) -> Result<Option<Command>, String>;
    /// Forgets what could be undone.
    fn forget_undo(&mut self);

    /// The clients that commands start.
    fn clients(&mut self) -> Box<dyn Clients + '_>;
    /// A client for requests to the brokers.
    ///
    /// # Errors
    /// If no broker can be asked.
    fn asker(&mut self) -> Result<Box<dyn Ask + '_>, String>;
}

/// The error if there are neither certificates nor users.
pub const UNSECURED: &str = "the cluster is not secured: start it with --secure";

/// A fault of a broker's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    /// Every write takes this much longer.
    Slow(Duration),
    /// It accepts no write.
    Full,
    /// It answers every read and write with an error.
    Failing,
    /// Nothing.
    None,
}

/// Carries out a command.
pub fn carry_out(host: &mut impl Host, command: &Command) -> Reply {
    execute(host, command).unwrap_or_else(|failed| failed)
}

fn execute(host: &mut impl Host, command: &Command) -> Outcome {
    if let Some(reply) = host.own(command) {
        return Ok(reply);
    }
    match command {
        Command::Stop { who }
        | Command::Kill { who }
        | Command::Powerloss { who }
        | Command::Wipe { who }
        | Command::Suspend { who }
        | Command::Resume { who }
        | Command::Start { who }
        | Command::Restart { who } => lives::change(host, command, who),
        Command::Broker(command) => lives::brokers(host, command),
        Command::Link(command) => faults::links(host, command),
        Command::Drop(drop) => {
            host.drop_next(drop);
            Ok(Reply::done(format!("`{command}` is set.")))
        }
        Command::Disk(command) => faults::disks(host, command),
        Command::Clock(ClockCommand::Skew(skew)) => each(host, &skew.who, |host, id| {
            host.skew_clock(id, skew.skew.millis);
            Ok(())
        }),
        Command::Cert(command) => faults::certificates(host, command),
        Command::User(command) if !matches!(command, UserCommand::Scram(_)) => {
            host.change_user(command)?;
            Ok(Reply::done(format!("`{}` is done.", Command::User(command.clone()))))
        }
        Command::Chaos { seed, lasts } => chaos::wreak(host, *seed, *lasts),
        Command::Heal => faults::heal(host),
        Command::Undo => match host.take_undo()? {
            Some(undo) => Ok(told_undo(&undo, carry_out(host, &undo))),
            None => Err(Reply::failed("there is nothing to undo")),
        },
        Command::Demo => Ok(commands::demo(&mut *host.clients())),
        Command::Produce(command) => Ok(commands::produce(&mut *host.clients(), command)),
        Command::Consume(command) => Ok(commands::consume(&mut *host.clients(), command)),
        Command::Wait { predicate, within } => Ok(wait(host, predicate, *within)),
        Command::Expect { predicate } => Ok(expect(host, predicate)),
        Command::Status => Ok(status::tell(host)),
        Command::Pipelines { name, tapping } => {
            let seen = host.pipelines();
            let read = &mut |want: &ReadRequest, max| host.records(want, max);
            pipelines::tell(&seen, name.as_deref(), tapping, read)
        }
        other => {
            if let Command::Topic(TopicCommand::Delete { name }) = other
                && host.image().is_some_and(|image| image.topic_by_name(name).is_some())
            {
                // Before the deletion, so that none of our loads creates it again.
                host.clients().topic_deleted(name);
            }
            if other.calls_all_moves_off() {
                host.clients().stop_moving();
            }
            let mut asker = host.asker()?;
            if let Some((reply, rest)) = admin::moves::begin(other, &mut *asker) {
                drop(asker);
                rest.into_iter().for_each(|mover| host.clients().keep_moving(mover));
                return Ok(reply);
            }
            let reply = admin::run(other, &mut *asker);
            Ok(reply.unwrap_or_else(|| {
                Reply::failed(format!("`{other}` works only in the console: type it at its `:` prompt"))
            }))
        }
    }
}

/// The reply of `undo`: the command, and its result.
fn told_undo(undo: &Command, reply: Reply) -> Reply {
    match reply {
        Reply::Done { text, data } => Reply::Done { text: format!("`{undo}`: {text}"), data },
        Reply::Failed { reason, exit_code } => Reply::Failed { reason: format!("`{undo}`: {reason}"), exit_code },
    }
}

fn wait(host: &mut impl Host, predicate: &Predicate, within: Duration) -> Reply {
    let Checked { holds, seen } = host.wait(predicate, within);
    if holds {
        return Reply::told(format!("{seen}."), json!({ "seen": seen }));
    }
    Reply::timed_out(format!("{predicate} is still false: {seen}"))
}

/// The offsets and groups that a condition needs. Leaders, replicas and counts come from the metadata.
pub(super) fn extent_of(predicate: &Predicate) -> Extent {
    match predicate {
        // Applications are distinguished by their groups.
        Predicate::Applications { .. } => Extent::default(),
        Predicate::Measure { partition, .. } => {
            Extent { partitions: Choice::One(partition.topic.clone()), ..Extent::BROKERS }
        }
        other => {
            let groups = other.group().map_or(Choice::None, |group| Choice::One(group.to_owned()));
            Extent { groups, ..Extent::BROKERS }
        }
    }
}

fn expect(host: &mut impl Host, predicate: &Predicate) -> Reply {
    let Checked { holds, seen } = host.facts(&extent_of(predicate), |facts| predicate.check(facts));
    if holds {
        return Reply::told(format!("{seen}."), json!({ "seen": seen }));
    }
    Reply::failed(format!("expected {predicate}, but {seen}"))
}

/// Applies a change to each of these brokers.
fn each<H: Host>(host: &mut H, who: &Who, mut act: impl FnMut(&mut H, BrokerId) -> Result<(), String>) -> Outcome {
    let ids = host.resolve(who)?;
    for id in &ids {
        act(host, *id)?;
    }
    Ok(Reply::told(format!("Done on {}.", listed(&ids)), about(&ids)))
}

fn partition_id(host: &mut impl Host, named: &Partition) -> Result<PartitionId, String> {
    let image = host.image();
    let found = image.as_ref().and_then(|image| {
        let id = PartitionId::new(*image.topic_ids.get(&named.topic)?, named.partition);
        image.partition(id).map(|_| id)
    });
    found.ok_or_else(|| format!("there is no partition {named}"))
}

/// `1, 2, 3`.
fn listed(ids: &[BrokerId]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// `Broker 1 is`, `Brokers 1, 3 are`.
fn are(ids: &[BrokerId]) -> String {
    if ids.len() == 1 { format!("Broker {} is", ids[0]) } else { format!("Brokers {} are", listed(ids)) }
}

/// The changed brokers, for programs.
fn about(ids: &[BrokerId]) -> Value {
    json!({ "brokers": ids.iter().map(|id| id.0).collect::<Vec<_>>() })
}
