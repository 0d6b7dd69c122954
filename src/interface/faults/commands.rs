//! From commands to faults, and back.

use crate::{
    BrokerExit, ConsumerFault, DiskFault, Fault, FaultEdit, FaultTarget, Link, LinkFault,
    LoginFault,
};
use kafkarium_command::client_faults::{ClientFaultCommand, FailRequestsArgs};
use kafkarium_command::values::{LinkSelector, SkewMillis};
use kafkarium_command::{
    BrokerSelector, CertCommand, ClockSkewArgs, ClockSkewCommand, Command, ConsumeCommand,
    DiskFaultCommand, DropMessageCommand, LinkFaultCommand, UserLoginFaultCommand,
};
use kafkarium_protocol::ids::BrokerId;

/// The edits of a command whose brokers are resolved to ids; `None` if it is another kind of
/// command. The commands for processes are no edits: a host observes their result.
#[deny(clippy::wildcard_enum_match_arm)]
pub fn fault_edits(command: &Command) -> Option<Vec<FaultEdit>> {
    use FaultEdit::{Heal, Set};

    match command {
        Command::Link(command) => {
            let links = command.link_selector().directed_links();
            Some(links.into_iter().map(|link| link_edit(command, link)).collect())
        }
        Command::Drop(DropMessageCommand::Next { traffic, broker, count }) => {
            Some(vec![Set(Fault::DropMessages {
                traffic: *traffic,
                broker: broker.as_ref().and_then(BrokerSelector::single_id),
                count: *count,
            })])
        }
        // `fail` without an error ends the injected errors of its API.
        Command::ClientFault(ClientFaultCommand::Fail(args)) if args.error.is_none() => {
            Some(vec![Heal(FaultTarget::Requests(args.api))])
        }
        Command::ClientFault(ClientFaultCommand::Fail(args)) => {
            Some(vec![Set(Fault::FailRequests(args.clone()))])
        }

        Command::Disk(command) => match command {
            DiskFaultCommand::Slow { who, by } => {
                per_broker(who, |id| Set(Fault::Disk(id, DiskFault::Slow(*by))))
            }
            DiskFaultCommand::Full { who } => {
                per_broker(who, |id| Set(Fault::Disk(id, DiskFault::Full)))
            }
            DiskFaultCommand::Fail { who } => {
                per_broker(who, |id| Set(Fault::Disk(id, DiskFault::Failing)))
            }
            DiskFaultCommand::Heal { who } => per_broker(who, |id| Heal(FaultTarget::Disk(id))),
            DiskFaultCommand::Corrupt { .. } => None,
        },
        Command::Clock(command) => match command {
            ClockSkewCommand::Skew(args) => {
                per_broker(&args.brokers, |id| Set(Fault::ClockSkew(id, args.skew.millis)))
            }
        },

        Command::Cert(command) => match command {
            CertCommand::Expire { who } => per_broker(who, |id| Set(Fault::CertExpired(id))),
            CertCommand::Renew { who } => per_broker(who, |id| Heal(FaultTarget::Certificate(id))),
            CertCommand::Rotate => None,
        },
        Command::User(command) => Some(vec![match command.clone() {
            UserLoginFaultCommand::Lock { name } => Set(Fault::Login(name, LoginFault::Locked)),
            UserLoginFaultCommand::Password { name } => {
                Set(Fault::Login(name, LoginFault::PasswordChanged))
            }
            UserLoginFaultCommand::Restore { name } => Heal(FaultTarget::User(name)),
            UserLoginFaultCommand::Scram(_) => return None,
        }]),

        Command::Consume(ConsumeCommand::Pause { name }) => {
            Some(vec![Set(Fault::Consumer(name.clone(), ConsumerFault::Paused))])
        }
        Command::Consume(ConsumeCommand::Slow { name, rate }) => {
            Some(vec![Set(Fault::Consumer(name.clone(), ConsumerFault::Slow(*rate)))])
        }
        Command::Consume(ConsumeCommand::Resume { name }) => {
            Some(vec![Heal(FaultTarget::Consumer(name.clone()))])
        }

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
        | Command::Message(_)
        | Command::Break { .. }
        | Command::ClientFault(_)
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
        | Command::Consume(_)
        | Command::Demo
        | Command::Status(_)
        | Command::Pipelines { .. }
        | Command::Wait { .. }
        | Command::Expect { .. }
        | Command::Console(_) => None,
    }
}

/// One edit for each broker of a selector; `None` if the selector is not resolved to ids.
fn per_broker(
    selector: &BrokerSelector,
    edit: impl Fn(BrokerId) -> FaultEdit,
) -> Option<Vec<FaultEdit>> {
    let BrokerSelector::Ids(ids) = selector else { return None };
    Some(ids.iter().copied().map(edit).collect())
}

/// What a command does to one direction of a link.
fn link_edit(command: &LinkFaultCommand, link: Link) -> FaultEdit {
    let fault = match *command {
        LinkFaultCommand::Cut { .. } => LinkFault::Cut,
        LinkFaultCommand::Delay { by, jitter, .. } => {
            LinkFault::Delay { by, jitter: jitter.unwrap_or_default() }
        }
        LinkFaultCommand::Lose { share, .. } => LinkFault::Lose(share),
        LinkFaultCommand::Reorder { share, .. } => LinkFault::Reorder(share),
        LinkFaultCommand::Hold { .. } => LinkFault::Hold,
        LinkFaultCommand::Throttle { rate, .. } => LinkFault::Throttle(rate),
        LinkFaultCommand::Release { .. } => {
            return FaultEdit::Remove(Fault::Link(link, LinkFault::Hold));
        }
        LinkFaultCommand::Heal { .. } => return FaultEdit::Heal(FaultTarget::Link(link)),
    };
    FaultEdit::Set(Fault::Link(link, fault))
}

/// The selector of one broker.
fn only(broker: BrokerId) -> BrokerSelector {
    BrokerSelector::Ids(vec![broker])
}

/// The selector of one direction of a link.
fn one_way(link: Link) -> LinkSelector {
    let (from, to) = link;
    LinkSelector::new(vec![from], vec![to], true)
}

impl LinkFault {
    /// The command that sets this fault on some links.
    pub(crate) fn command(self, link: LinkSelector) -> Command {
        Command::Link(match self {
            LinkFault::Cut => LinkFaultCommand::Cut { link },
            LinkFault::Delay { by, jitter } => {
                LinkFaultCommand::Delay { link, by, jitter: (!jitter.is_zero()).then_some(jitter) }
            }
            LinkFault::Lose(share) => LinkFaultCommand::Lose { link, share },
            LinkFault::Reorder(share) => LinkFaultCommand::Reorder { link, share },
            LinkFault::Hold => LinkFaultCommand::Hold { link },
            LinkFault::Throttle(rate) => LinkFaultCommand::Throttle { link, rate },
        })
    }
}

impl Fault {
    /// The command that injects this fault. A crash has that of a kill.
    pub fn command(&self) -> Command {
        match self.clone() {
            Fault::Down(id, BrokerExit::Stopped) => Command::Stop { who: only(id) },
            Fault::Down(id, BrokerExit::Killed | BrokerExit::Crashed) => {
                Command::Kill { who: only(id) }
            }
            Fault::Down(id, BrokerExit::PowerLost) => {
                Command::Powerloss { who: only(id), lose_unsynced: false }
            }
            Fault::Suspended(id) => Command::Suspend { who: only(id) },

            Fault::Link(link, fault) => fault.command(one_way(link)),
            Fault::DropMessages { traffic, broker, count } => {
                Command::Drop(DropMessageCommand::Next { traffic, broker: broker.map(only), count })
            }
            Fault::FailRequests(args) => Command::ClientFault(ClientFaultCommand::Fail(args)),

            Fault::Disk(id, DiskFault::Slow(by)) => {
                Command::Disk(DiskFaultCommand::Slow { who: only(id), by })
            }
            Fault::Disk(id, DiskFault::Full) => {
                Command::Disk(DiskFaultCommand::Full { who: only(id) })
            }
            Fault::Disk(id, DiskFault::Failing) => {
                Command::Disk(DiskFaultCommand::Fail { who: only(id) })
            }
            Fault::ClockSkew(id, millis) => Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs {
                brokers: only(id),
                skew: SkewMillis { millis },
            })),

            Fault::CertExpired(id) => Command::Cert(CertCommand::Expire { who: only(id) }),
            Fault::Login(name, LoginFault::Locked) => {
                Command::User(UserLoginFaultCommand::Lock { name })
            }
            Fault::Login(name, LoginFault::PasswordChanged) => {
                Command::User(UserLoginFaultCommand::Password { name })
            }

            Fault::Consumer(name, ConsumerFault::Paused) => {
                Command::Consume(ConsumeCommand::Pause { name })
            }
            Fault::Consumer(name, ConsumerFault::Slow(rate)) => {
                Command::Consume(ConsumeCommand::Slow { name, rate })
            }
        }
    }

    /// The command that ends this fault, and the others of its target.
    pub(crate) fn heal_command(&self) -> Command {
        match self {
            Fault::Suspended(id) => Command::Resume { who: only(*id) },
            other => other.target().heal_command(),
        }
    }
}

impl FaultTarget {
    /// The narrowest command that ends all faults of the target.
    pub fn heal_command(&self) -> Command {
        match self.clone() {
            FaultTarget::Process(id) => Command::Start { who: only(id) },
            FaultTarget::Link(link) => {
                Command::Link(LinkFaultCommand::Heal { link: one_way(link) })
            }
            FaultTarget::Messages => Command::Heal,
            FaultTarget::Requests(api) => {
                Command::ClientFault(ClientFaultCommand::Fail(FailRequestsArgs::none(api)))
            }
            FaultTarget::Disk(id) => Command::Disk(DiskFaultCommand::Heal { who: only(id) }),
            FaultTarget::Clock(id) => Fault::ClockSkew(id, 0).command(),
            FaultTarget::Certificate(id) => Command::Cert(CertCommand::Renew { who: only(id) }),
            FaultTarget::User(name) => Command::User(UserLoginFaultCommand::Restore { name }),
            FaultTarget::Consumer(name) => Command::Consume(ConsumeCommand::Resume { name }),
        }
    }
}
