//! Every fault that lasts, and the part of a cluster that it acts on.
//!
//! Not here: interventions without a duration, such as `wipe`, `disk corrupt` and `disconnect`.

use crate::{FaultKind, Link};
use kafkarium_command::client_faults::FailRequestsArgs;
use kafkarium_command::values::{ByteRate, Percentage, RecordRate};
use kafkarium_command::{ApiMessageSelector, DroppedMessageDirection};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::BrokerId;
use std::time::Duration;

/// A fault with its parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// A broker's process has ended.
    Down(BrokerId, BrokerExit),
    /// A broker's process is stopped, as by SIGSTOP.
    Suspended(BrokerId),
    /// A fault of one direction.
    Link(Link, LinkFault),
    /// The next `count` messages of a kind are lost, at one broker or at any.
    DropMessages {
        traffic: ApiMessageSelector,
        broker: Option<BrokerId>,
        count: u32,
    },
    /// Requests of clients get an error.
    FailRequests(FailRequestsArgs),
    Disk(BrokerId, DiskFault),
    /// A broker's wall clock is ahead by so many milliseconds, or behind if they are negative.
    ClockSkew(BrokerId, i64),
    CertExpired(BrokerId),
    /// The clients of a user cannot log in.
    Login(String, LoginFault),
    /// A fault of the background consumer with this name.
    Consumer(String, ConsumerFault),
}

/// How a broker's process has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerExit {
    /// By a controlled shutdown.
    Stopped,
    Killed,
    PowerLost,
    /// By an error of its disk, or a failed assertion.
    Crashed,
}

/// What a link does with messages. A link can have one fault of each variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    Cut,
    /// Each message is late by `by`, and by a random time of up to `jitter`.
    Delay {
        by: Duration,
        jitter: Duration,
    },
    Lose(Percentage),
    /// Later messages overtake this share.
    Reorder(Percentage),
    /// Messages wait until the fault ends.
    Hold,
    Throttle(ByteRate),
}

/// What a disk does with reads and writes. A disk can have one fault of each variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    /// Each write takes this much longer.
    Slow(Duration),
    /// Writes fail.
    Full,
    /// Reads and writes fail.
    Failing,
}

/// Why logins fail. A user has one of these at most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginFault {
    /// The user has no credentials.
    Locked,
    /// The user has a password that its clients do not know.
    PasswordChanged,
}

/// What holds a background consumer back. It can have one fault of each variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsumerFault {
    /// It sends no requests, like a suspended process.
    Paused,
    /// It processes records at this rate, instead of the one that it was started with.
    Slow(RecordRate),
}

/// The part of a cluster that a fault acts on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultTarget {
    Process(BrokerId),
    Link(Link),
    /// Single messages on any link.
    Messages,
    /// The clients' requests of an API.
    Requests(ApiKey),
    Disk(BrokerId),
    Clock(BrokerId),
    Certificate(BrokerId),
    User(String),
    /// A background consumer, by its name.
    Consumer(String),
}

impl Fault {
    pub fn target(&self) -> FaultTarget {
        match self {
            Fault::Down(broker, _) | Fault::Suspended(broker) => FaultTarget::Process(*broker),
            Fault::Link(link, _) => FaultTarget::Link(*link),
            Fault::DropMessages { .. } => FaultTarget::Messages,
            Fault::FailRequests(args) => FaultTarget::Requests(args.api),
            Fault::Disk(broker, _) => FaultTarget::Disk(*broker),
            Fault::ClockSkew(broker, _) => FaultTarget::Clock(*broker),
            Fault::CertExpired(broker) => FaultTarget::Certificate(*broker),
            Fault::Login(user, _) => FaultTarget::User(user.clone()),
            Fault::Consumer(name, _) => FaultTarget::Consumer(name.clone()),
        }
    }

    pub fn kind(&self) -> FaultKind {
        match self {
            Fault::Down(..) => FaultKind::Down,
            Fault::Suspended(_) => FaultKind::Suspended,
            Fault::Link(_, LinkFault::Cut) => FaultKind::LinkCut,
            Fault::Link(_, LinkFault::Delay { .. }) => FaultKind::LinkDelay,
            Fault::Link(_, LinkFault::Lose(_)) => FaultKind::LinkLoss,
            Fault::Link(_, LinkFault::Reorder(_)) => FaultKind::LinkReorder,
            Fault::Link(_, LinkFault::Hold) => FaultKind::LinkHold,
            Fault::Link(_, LinkFault::Throttle(_)) => FaultKind::LinkThrottle,
            Fault::DropMessages { traffic, .. } => match traffic.direction {
                DroppedMessageDirection::Request => FaultKind::DroppedRequests,
                DroppedMessageDirection::Response => FaultKind::DroppedResponses,
            },
            Fault::FailRequests(_) => FaultKind::FailedRequests,
            Fault::Disk(_, DiskFault::Slow(_)) => FaultKind::DiskSlow,
            Fault::Disk(_, DiskFault::Full) => FaultKind::DiskFull,
            Fault::Disk(_, DiskFault::Failing) => FaultKind::DiskFailing,
            Fault::ClockSkew(..) => FaultKind::ClockSkew,
            Fault::CertExpired(_) => FaultKind::CertExpired,
            Fault::Login(_, LoginFault::Locked) => FaultKind::UserLocked,
            Fault::Login(_, LoginFault::PasswordChanged) => FaultKind::PasswordChanged,
            Fault::Consumer(_, ConsumerFault::Paused) => FaultKind::ConsumerPaused,
            Fault::Consumer(_, ConsumerFault::Slow(_)) => FaultKind::ConsumerSlow,
        }
    }

    /// The brokers that the fault names. The end of a link can be [`CLIENTS`](crate::CLIENTS).
    pub fn brokers(&self) -> Vec<BrokerId> {
        match self {
            Fault::FailRequests(args) => Vec::from_iter(args.broker_id()),
            Fault::DropMessages { broker, .. } => broker.iter().copied().collect(),
            other => other.target().brokers(),
        }
    }

    /// Whether the value is that of a healthy cluster, such as a delay of zero. It only ends the
    /// value before it.
    pub fn is_zero(&self) -> bool {
        match self {
            Fault::Link(_, LinkFault::Delay { by, jitter }) => by.is_zero() && jitter.is_zero(),
            Fault::Link(_, LinkFault::Lose(share) | LinkFault::Reorder(share)) => {
                share.per_million == 0
            }
            Fault::Disk(_, DiskFault::Slow(by)) => by.is_zero(),
            Fault::ClockSkew(_, skew_ms) => *skew_ms == 0,
            Fault::Down(..)
            | Fault::Suspended(_)
            | Fault::Link(_, LinkFault::Cut | LinkFault::Hold | LinkFault::Throttle(_))
            | Fault::DropMessages { .. }
            | Fault::FailRequests(_)
            | Fault::Disk(_, DiskFault::Full | DiskFault::Failing)
            | Fault::CertExpired(_)
            | Fault::Login(..)
            | Fault::Consumer(..) => false,
        }
    }

    /// Whether both faults are values of one setting, so that only one can be active. Rules for
    /// messages add up.
    pub(crate) fn replaces(&self, other: &Fault) -> bool {
        match self {
            Fault::DropMessages { .. } | Fault::FailRequests(_) => false,
            Fault::Link(..) | Fault::Disk(..) | Fault::Consumer(..) => {
                self.kind() == other.kind() && self.target() == other.target()
            }
            Fault::Down(..)
            | Fault::Suspended(_)
            | Fault::ClockSkew(..)
            | Fault::CertExpired(_)
            | Fault::Login(..) => self.target() == other.target(),
        }
    }
}

impl FaultTarget {
    /// The broker that the target belongs to, or both ends of a link.
    pub fn brokers(&self) -> Vec<BrokerId> {
        match self {
            FaultTarget::Link((from, to)) => vec![*from, *to],
            FaultTarget::Process(broker)
            | FaultTarget::Disk(broker)
            | FaultTarget::Clock(broker)
            | FaultTarget::Certificate(broker) => vec![*broker],
            FaultTarget::Messages
            | FaultTarget::Requests(_)
            | FaultTarget::User(_)
            | FaultTarget::Consumer(_) => Vec::new(),
        }
    }
}
