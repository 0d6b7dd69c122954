//! The properties of each command: what it changes, what it is for, whether it needs a running
//! clock, how it reaches a cluster, which brokers it names, and which command reverts it.
//!
//! Invariant: no `match` here has a wildcard arm, so a new command does not compile until it is
//! described.
//!
//! Not here: what a command changes on a cluster of another program (`cluster::attached`).
#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use crate::client_faults::ClientFaultCommand;
use crate::values::{MutantArg, SkewMillis};
use crate::{
    AclCommand, BrokerCommand, BrokerSelector, ClockSkewArgs, ClockSkewCommand, Command,
    ConfigCommand, ConsoleCommand, ConsumeCommand, DiskFaultCommand, ElectCommand, GroupCommand,
    LinkFaultCommand, LoadControlAction, ProduceOrStopCommand, QuorumCommand, QuotaCommand,
    ReassignCommand, RunCommandDuration, ScramUserCommand, TopicCommand, TransactionCommand,
    UserLoginFaultCommand,
};

/// What a command is for. A saved lesson keeps or omits a command by its role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandRole {
    /// It injects a fault or heals one.
    Fault,
    /// It creates or changes brokers, topics, settings or loads, which later commands may need.
    Setup,
    /// It controls the time of a simulated cluster, or names a moment of it.
    Playback,
    /// It only reads, changes the console, or changes what a lesson cannot recreate: the groups,
    /// transactions and rights of other clients, or one message in flight.
    Other,
}

/// What a command needs of a cluster, and so how a shell sends it there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandRoute {
    /// Kafka's admin requests, which every cluster answers.
    Requests,
    /// What a console can read: the host of a kafkarium cluster answers, and any other cluster is
    /// attached first.
    Observation,
    /// The process that hosts the brokers, for faults, time and the clients that run in it.
    Host,
}

/// What a command changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// Nothing. It reports the present state, so it can be repeated.
    Query,
    /// Neither the cluster nor a file, but it is no query: it waits, reads records or changes the
    /// display.
    ReadOnly,
    /// The cluster, or a file.
    Change,
    /// It destroys something that no other command restores.
    Destructive,
}

/// The properties of one command.
#[derive(Debug, Clone, Copy)]
struct Properties {
    role: CommandRole,
    effect: Effect,
    /// Whether it waits for the cluster to do something, and so fails while time is paused.
    needs_running_clock: bool,
}

impl Properties {
    const QUERY: Properties = Properties::new(CommandRole::Other, Effect::Query);
    const FAULT: Properties = Properties::new(CommandRole::Fault, Effect::Change);
    const SETUP: Properties = Properties::new(CommandRole::Setup, Effect::Change);
    const PLAYBACK: Properties = Properties::new(CommandRole::Playback, Effect::Change);
    const OTHER: Properties = Properties::new(CommandRole::Other, Effect::Change);

    const fn new(role: CommandRole, effect: Effect) -> Properties {
        Properties { role, effect, needs_running_clock: false }
    }

    fn read_only(self) -> Properties {
        Properties { effect: Effect::ReadOnly, ..self }
    }

    fn destructive(self) -> Properties {
        Properties { effect: Effect::Destructive, ..self }
    }

    fn with_clock(self) -> Properties {
        Properties { needs_running_clock: true, ..self }
    }
}

impl Command {
    /// Classifies the command. Every command is listed, so a new one has to be classified too.
    fn properties(&self) -> Properties {
        // A dry run only shows what would move.
        if self.reassign_options().is_some_and(|options| options.plan) {
            return Properties::QUERY;
        }

        match self {
            Command::Kill { .. }
            | Command::Suspend { .. }
            | Command::Resume { .. }
            | Command::Link(_)
            | Command::Drop(_)
            | Command::Clock(_)
            | Command::Cert(_)
            | Command::Plant { .. }
            | Command::Heal
            | Command::Undo { .. } => Properties::FAULT,
            Command::Stop { .. }
            | Command::Start { .. }
            | Command::Restart { .. }
            | Command::Chaos { .. } => Properties::FAULT.with_clock(),
            Command::Powerloss { .. } | Command::Wipe { .. } => Properties::FAULT.destructive(),
            Command::Drain { .. } | Command::Spread { .. } | Command::Demo => {
                Properties::SETUP.with_clock()
            }
            Command::Pause
            | Command::Run { .. }
            | Command::Speed { .. }
            | Command::Step { .. }
            | Command::Rewind { .. }
            | Command::Branch
            | Command::Break { .. } => Properties::PLAYBACK,
            Command::Url { .. } => Properties::PLAYBACK.read_only(),
            Command::Message(_) => Properties::OTHER,
            Command::Status(_)
            | Command::Pipelines { .. }
            | Command::Expect { .. }
            | Command::Quorum(QuorumCommand::Describe) => Properties::QUERY,
            Command::Wait { .. } => Properties::OTHER.read_only().with_clock(),
            Command::ClientFault(command) => match command {
                ClientFaultCommand::Requests { .. } => Properties::QUERY,
                ClientFaultCommand::Fail(_)
                | ClientFaultCommand::Disconnect { .. }
                | ClientFaultCommand::Rebalance { .. }
                | ClientFaultCommand::Evict { .. } => Properties::FAULT,
            },
            Command::Disk(command) => match command {
                DiskFaultCommand::Slow { .. }
                | DiskFaultCommand::Full { .. }
                | DiskFaultCommand::Fail { .. }
                | DiskFaultCommand::Heal { .. } => Properties::FAULT,
                DiskFaultCommand::Corrupt { .. } => Properties::FAULT.destructive(),
            },
            Command::Broker(command) => match command {
                BrokerCommand::List | BrokerCommand::Metrics => Properties::QUERY,
                BrokerCommand::Describe { .. } => Properties::QUERY.with_clock(),
                BrokerCommand::Add => Properties::SETUP.with_clock(),
                BrokerCommand::Remove { .. } => Properties::SETUP.destructive().with_clock(),
            },
            Command::Topic(command) => match command {
                TopicCommand::List { .. } | TopicCommand::Describe { .. } => Properties::QUERY,
                TopicCommand::Create { .. }
                | TopicCommand::Alter { .. }
                | TopicCommand::Replicate { .. } => Properties::SETUP.with_clock(),
                TopicCommand::Delete { .. }
                | TopicCommand::DeleteRecords { .. }
                | TopicCommand::Empty { .. } => Properties::SETUP.destructive().with_clock(),
            },
            Command::Config(command) => match command {
                ConfigCommand::Describe { .. } => Properties::QUERY,
                ConfigCommand::Alter { .. } => Properties::SETUP.with_clock(),
            },
            Command::Reassign(command) => match command {
                ReassignCommand::List => Properties::QUERY,
                ReassignCommand::Start { .. }
                | ReassignCommand::Topic { .. }
                | ReassignCommand::Cancel { .. } => Properties::SETUP.with_clock(),
            },
            Command::Elect(command) => match command {
                ElectCommand::Preferred { .. } | ElectCommand::Align => {
                    Properties::SETUP.with_clock()
                }
                ElectCommand::Unclean { .. } => Properties::SETUP.destructive().with_clock(),
            },
            Command::Group(command) => match command {
                GroupCommand::List { .. }
                | GroupCommand::Describe { .. }
                | GroupCommand::Reset { execute: false, .. } => Properties::QUERY,
                GroupCommand::Reset { execute: true, .. }
                | GroupCommand::Delete { .. }
                | GroupCommand::DeleteOffsets { .. } => Properties::OTHER.destructive(),
            },
            Command::Transaction(command) => match command {
                TransactionCommand::List | TransactionCommand::Describe { .. } => Properties::QUERY,
                TransactionCommand::Abort { .. } => Properties::OTHER.destructive(),
            },
            // Removing a right, a user or a quota is destructive, because clients that work today
            // may be refused from then on.
            Command::Acl(command) => match command {
                AclCommand::List { .. } | AclCommand::Explain { .. } => Properties::QUERY,
                AclCommand::Add(_) => Properties::OTHER.with_clock(),
                AclCommand::Remove(_) => Properties::OTHER.destructive().with_clock(),
            },
            Command::User(command) => match command {
                UserLoginFaultCommand::Lock { .. }
                | UserLoginFaultCommand::Password { .. }
                | UserLoginFaultCommand::Restore { .. } => Properties::FAULT.with_clock(),
                UserLoginFaultCommand::Scram(ScramUserCommand::List) => {
                    Properties::QUERY.with_clock()
                }
                UserLoginFaultCommand::Scram(ScramUserCommand::Remove { .. }) => {
                    Properties::OTHER.destructive().with_clock()
                }
            },
            Command::Quota(command) => match command {
                QuotaCommand::List => Properties::QUERY,
                QuotaCommand::Set { .. } => Properties::OTHER.with_clock(),
                QuotaCommand::Remove { .. } => Properties::OTHER.destructive().with_clock(),
            },
            Command::Produce(command) => match command {
                ProduceOrStopCommand::Records(_) => Properties::SETUP.with_clock(),
                ProduceOrStopCommand::Stop { .. } | ProduceOrStopCommand::Control { .. } => {
                    Properties::SETUP
                }
            },
            Command::Consume(command) => match command {
                ConsumeCommand::Records(options) if options.membership.group.is_none() => {
                    Properties::SETUP.read_only().with_clock()
                }
                ConsumeCommand::Records(_) | ConsumeCommand::Join(_) => {
                    Properties::SETUP.with_clock()
                }
                ConsumeCommand::Stop { .. }
                | ConsumeCommand::Kill { .. }
                | ConsumeCommand::Pause { .. }
                | ConsumeCommand::Resume { .. }
                | ConsumeCommand::Slow { .. }
                | ConsumeCommand::Acknowledge { .. } => Properties::SETUP,
            },
            Command::Console(command) => match command {
                ConsoleCommand::Xray { .. } => Properties::QUERY,
                ConsoleCommand::Theme { .. }
                | ConsoleCommand::Mouse { .. }
                | ConsoleCommand::Filter { .. }
                | ConsoleCommand::Sort { .. }
                | ConsoleCommand::Legend { .. }
                | ConsoleCommand::Motion { .. }
                | ConsoleCommand::Events { .. }
                | ConsoleCommand::Sql { .. }
                | ConsoleCommand::Learn { .. }
                | ConsoleCommand::Copy { .. } => Properties::OTHER.read_only(),
                ConsoleCommand::Screenshot { .. }
                | ConsoleCommand::Record { .. }
                | ConsoleCommand::Keep { .. }
                | ConsoleCommand::Save { .. }
                | ConsoleCommand::Quit => Properties::OTHER,
            },
        }
    }

    /// What the command needs of a cluster.
    pub fn route(&self) -> CommandRoute {
        match self {
            Command::Topic(_)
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
            | Command::User(UserLoginFaultCommand::Scram(_)) => CommandRoute::Requests,

            Command::Status(_)
            | Command::Pipelines { .. }
            | Command::Wait { .. }
            | Command::Expect { .. }
            | Command::Broker(
                BrokerCommand::List | BrokerCommand::Describe { .. } | BrokerCommand::Metrics,
            ) => CommandRoute::Observation,
            Command::Consume(_) if self.is_read_only() => CommandRoute::Observation,

            Command::Stop { .. }
            | Command::Kill { .. }
            | Command::Powerloss { .. }
            | Command::Wipe { .. }
            | Command::Suspend { .. }
            | Command::Resume { .. }
            | Command::Start { .. }
            | Command::Restart { .. }
            | Command::Broker(_)
            | Command::Pause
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
            | Command::Chaos { .. }
            | Command::Heal
            | Command::Undo { .. }
            | Command::Produce(_)
            | Command::Consume(_)
            | Command::Demo
            | Command::Console(_) => CommandRoute::Host,
        }
    }

    /// What the command is for.
    pub fn role(&self) -> CommandRole {
        self.properties().role
    }

    /// Whether the command is for the viewer of a simulated cluster, and not for the cluster.
    pub fn is_for_sim_viewer(&self) -> bool {
        self.role() == CommandRole::Playback
    }

    /// Whether the command waits for the cluster to do something, and so fails while a live cluster
    /// is paused.
    pub fn needs_running_clock(&self) -> bool {
        self.properties().needs_running_clock
    }

    /// Whether the command only queries the cluster, so that it can be repeated.
    pub fn is_query(&self) -> bool {
        self.properties().effect == Effect::Query
    }

    /// Whether the command changes neither the cluster nor a file.
    pub fn is_read_only(&self) -> bool {
        matches!(self.properties().effect, Effect::Query | Effect::ReadOnly)
    }

    /// Whether the command destroys something that no other command restores. The console asks for
    /// confirmation.
    pub fn is_destructive(&self) -> bool {
        self.properties().effect == Effect::Destructive
    }

    /// The brokers that the command applies to, if they are its positional argument.
    pub(crate) fn selector_mut(&mut self) -> Option<&mut BrokerSelector> {
        match self {
            Command::Stop { who: selector }
            | Command::Kill { who: selector }
            | Command::Powerloss { who: selector, .. }
            | Command::Wipe { who: selector }
            | Command::Suspend { who: selector }
            | Command::Resume { who: selector }
            | Command::Start { who: selector }
            | Command::Restart { who: selector, .. }
            | Command::Drain { who: selector, .. }
            | Command::Broker(BrokerCommand::Remove { who: selector })
            | Command::Disk(
                DiskFaultCommand::Slow { who: selector, .. }
                | DiskFaultCommand::Full { who: selector }
                | DiskFaultCommand::Fail { who: selector }
                | DiskFaultCommand::Corrupt { who: selector, .. }
                | DiskFaultCommand::Heal { who: selector },
            ) => Some(selector),
            Command::Clock(ClockSkewCommand::Skew(skew)) => Some(&mut skew.brokers),
            Command::Cert(cert) => cert.selector_mut(),
            Command::Broker(_)
            | Command::Pause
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
            | Command::User(_)
            | Command::Plant { .. }
            | Command::Chaos { .. }
            | Command::Heal
            | Command::Undo { .. }
            | Command::Topic(_)
            | Command::Config(_)
            | Command::Reassign(_)
            | Command::Spread { .. }
            | Command::Elect(_)
            | Command::Quorum(_)
            | Command::Group(_)
            | Command::Transaction(_)
            | Command::Acl(_)
            | Command::Quota(_)
            | Command::Produce(_)
            | Command::Consume(_)
            | Command::Demo
            | Command::Status(_)
            | Command::Pipelines { .. }
            | Command::Wait { .. }
            | Command::Expect { .. }
            | Command::Console(_) => None,
        }
    }

    /// The opposite of this command, if it follows from the command alone. Only the host knows
    /// earlier settings, replica lists and faults.
    pub fn undo_command(&self) -> Option<Command> {
        match self {
            Command::Stop { who: brokers }
            | Command::Kill { who: brokers }
            | Command::Powerloss { who: brokers, .. } => {
                match brokers {
                    BrokerSelector::Ids(_) => Some(Command::Start { who: brokers.clone() }),
                    // The leader or controller has changed since: only the host knows which broker
                    // to start.
                    BrokerSelector::LeaderOf(_)
                    | BrokerSelector::ReplicasOf(..)
                    | BrokerSelector::Nodes
                    | BrokerSelector::Controller
                    | BrokerSelector::Controllers
                    | BrokerSelector::CoordinatorOf(_)
                    | BrokerSelector::Rack(_)
                    | BrokerSelector::Suspended
                    | BrokerSelector::Killed => None,
                }
            }
            Command::Suspend { who: brokers @ BrokerSelector::Ids(_) } => {
                Some(Command::Resume { who: brokers.clone() })
            }
            Command::Resume { who: brokers @ BrokerSelector::Ids(_) } => {
                Some(Command::Suspend { who: brokers.clone() })
            }

            Command::Pause => Some(Command::Run { far: RunCommandDuration::Unlimited }),
            Command::Run { far: RunCommandDuration::Unlimited } => Some(Command::Pause),

            Command::Link(link) => match link {
                LinkFaultCommand::Heal { .. } => None,
                LinkFaultCommand::Hold { link } => {
                    Some(Command::Link(LinkFaultCommand::Release { link: link.clone() }))
                }
                LinkFaultCommand::Cut { .. }
                | LinkFaultCommand::Delay { .. }
                | LinkFaultCommand::Lose { .. }
                | LinkFaultCommand::Reorder { .. }
                | LinkFaultCommand::Release { .. }
                | LinkFaultCommand::Throttle { .. } => {
                    Some(Command::Link(LinkFaultCommand::Heal {
                        link: link.link_selector().clone(),
                    }))
                }
            },
            Command::Disk(
                DiskFaultCommand::Slow { who: brokers, .. }
                | DiskFaultCommand::Full { who: brokers }
                | DiskFaultCommand::Fail { who: brokers },
            ) => Some(Command::Disk(DiskFaultCommand::Heal { who: brokers.clone() })),
            Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs { brokers, .. })) => {
                let skew = SkewMillis { millis: 0 };
                Some(Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs {
                    brokers: brokers.clone(),
                    skew,
                })))
            }

            Command::Produce(ProduceOrStopCommand::Records(produce))
                if produce.records.rate.is_some() =>
            {
                let name = produce.workload_name().to_owned();
                Some(Command::Produce(ProduceOrStopCommand::Stop { name: Some(name) }))
            }
            Command::Produce(ProduceOrStopCommand::Control {
                name,
                action: LoadControlAction::Pause,
            }) => {
                let resume = ProduceOrStopCommand::Control {
                    name: name.clone(),
                    action: LoadControlAction::Resume,
                };
                Some(Command::Produce(resume))
            }
            Command::Consume(consume) => consume.undo_command().map(Command::Consume),
            Command::Demo => {
                Some(Command::Produce(ProduceOrStopCommand::Stop { name: Some("demo".to_owned()) }))
            }

            Command::ClientFault(fault) => fault.undo_command().map(Command::ClientFault),
            Command::Cert(cert) => cert.undo_command().map(Command::Cert),
            Command::User(user) => user.undo_command().map(Command::User),
            Command::Plant { bug: MutantArg(Some(_)) } => {
                Some(Command::Plant { bug: MutantArg(None) })
            }
            Command::Break { api: Some(api), off } => {
                Some(Command::Break { api: Some(*api), off: !off })
            }

            Command::Wipe { .. }
            | Command::Suspend { .. }
            | Command::Resume { .. }
            | Command::Start { .. }
            | Command::Restart { .. }
            | Command::Broker(_)
            | Command::Run { .. }
            | Command::Step { .. }
            | Command::Rewind { .. }
            | Command::Branch
            | Command::Url { .. }
            | Command::Speed { .. }
            | Command::Drop(_)
            | Command::Message(_)
            | Command::Break { .. }
            | Command::Disk(_)
            | Command::Plant { .. }
            | Command::Chaos { .. }
            | Command::Heal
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
            | Command::Produce(_)
            | Command::Status(_)
            | Command::Pipelines { .. }
            | Command::Wait { .. }
            | Command::Expect { .. }
            | Command::Console(_) => None,
        }
    }
}
