//! Faults as commands of the command language, for plans and for the trace.

use crate::cluster::hosts::sim::faults::disks::DiskFault;
use crate::cluster::hosts::sim::faults::links::{LATE_AT_LEAST, LinkFault};
use crate::cluster::hosts::sim::faults::{Fault, damages};
use crate::common::language::values::{Api, ByteRate, LinkSpec, Share, Size, Skew};
use crate::common::language::{
    ClockCommand, ClockSkew, Command, Direction, DiskCommand, DropCommand, LinkCommand, Traffic, Who,
};
use crate::protocol::ids::BrokerId;
use std::time::Duration;

/// A fault's line, in a cluster of so many brokers.
pub fn line_of(fault: Fault, brokers: i32) -> String {
    match fault {
        Fault::Disk(broker, DiskFault::Damage(damage, place)) => damages::line(broker, damage, place),
        fault => command_of(fault, brokers).to_string(),
    }
}

/// The command for a fault.
fn command_of(fault: Fault, brokers: i32) -> Command {
    let who = |id| Who::Ids(vec![id]);
    let all = || (1..=brokers).map(BrokerId).collect::<Vec<_>>();
    let link = |from, to, one_way| LinkSpec { from, to, one_way };
    match fault {
        Fault::Kill(id) => Command::Kill { who: who(id) },
        Fault::PowerLoss(id) => Command::Powerloss { who: who(id) },
        Fault::Wipe(id) => Command::Wipe { who: who(id) },
        Fault::Stop(id) => Command::Stop { who: who(id) },
        Fault::Suspend(id) => Command::Suspend { who: who(id) },
        Fault::Resume(id) => Command::Resume { who: who(id) },
        Fault::Start(id) => Command::Start { who: who(id) },
        Fault::CutOneWay(from, to) => Command::Link(LinkCommand::Cut { link: link(vec![from], vec![to], true) }),
        Fault::Cut(a, b) => Command::Link(LinkCommand::Cut { link: link(vec![a], vec![b], false) }),
        Fault::Isolate(id) => Command::Link(LinkCommand::Cut { link: link(vec![id], all(), false) }),
        Fault::Slow(from, to, us) => Command::Link(LinkCommand::Delay {
            link: link(vec![from], vec![to], true),
            by: Duration::ZERO,
            jitter: Some(Duration::from_micros(us)),
        }),
        Fault::HealOneWay(from, to) => Command::Link(LinkCommand::Heal { link: link(vec![from], vec![to], true) }),
        Fault::HealLinks => Command::Link(LinkCommand::Heal { link: link(all(), all(), false) }),
        Fault::Disk(id, fault) => Command::Disk(match fault {
            DiskFault::Slow(us) => DiskCommand::Slow { who: who(id), by: Duration::from_micros(us) },
            DiskFault::Full => DiskCommand::Full { who: who(id) },
            DiskFault::Fail => DiskCommand::Fail { who: who(id) },
            // The nearest command.
            DiskFault::DamageTail | DiskFault::Damage(..) => {
                DiskCommand::Corrupt { who: who(id), partition: None, offset: None }
            }
            DiskFault::Heal => DiskCommand::Heal { who: who(id) },
        }),
        Fault::Link(from, to, fault) => Command::Link(link_command_of(link(vec![from], vec![to], true), fault)),
        Fault::DropNext { broker, api, of_responses } => {
            let direction = if of_responses { Direction::Response } else { Direction::Request };
            let traffic = Traffic { direction, api: Api(api) };
            Command::Drop(DropCommand::Next { traffic, broker: Some(broker), count: 1 })
        }
        Fault::Skew(id, millis) => {
            Command::Clock(ClockCommand::Skew(ClockSkew { who: who(id), skew: Skew { millis } }))
        }
        Fault::KillAll => Command::Kill { who: Who::Ids(all()) },
    }
}

fn link_command_of(link: LinkSpec, fault: LinkFault) -> LinkCommand {
    match fault {
        LinkFault::Stop => LinkCommand::Cut { link },
        // `Fault::Slow` is written without a delay.
        LinkFault::Late(us) => LinkCommand::Delay { link, by: LATE_AT_LEAST, jitter: Some(Duration::from_micros(us)) },
        LinkFault::Lose(per_million) => LinkCommand::Lose { link, share: Share { per_million } },
        LinkFault::Reorder(per_million) => LinkCommand::Reorder { link, share: Share { per_million } },
        LinkFault::Hold => LinkCommand::Hold { link },
        LinkFault::Narrow(bytes_per_s) => LinkCommand::Throttle { link, rate: ByteRate(Size(bytes_per_s)) },
        LinkFault::Heal => LinkCommand::Heal { link },
    }
}
