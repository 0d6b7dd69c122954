//! Faults as commands of the command language, for plans and for the trace.

use crate::faults::links::{MIN_EXTRA_DELAY, SimLinkFault};
use crate::faults::{SimDiskFault, SimFault, corruption};
use crate::world::NodeCounts;
use kafkarium_command::values::{
    ApiKeyArg, ByteRate, ByteSize, LinkSelector, Percentage, SkewMillis,
};
use kafkarium_command::{
    ApiMessageSelector, BrokerSelector, ClockSkewArgs, ClockSkewCommand, Command, DiskFaultCommand,
    DropMessageCommand, DroppedMessageDirection, LinkFaultCommand,
};
use std::time::Duration;

/// A fault's line, in a cluster of so many nodes.
pub(crate) fn format_fault(fault: SimFault, counts: NodeCounts) -> String {
    match fault {
        SimFault::Disk(broker, SimDiskFault::Damage(damage, place)) => {
            corruption::format_line(broker, damage, place)
        }
        fault => to_command(fault, counts).to_string(),
    }
}

/// The command for a fault.
pub(super) fn to_command(fault: SimFault, counts: NodeCounts) -> Command {
    let who = |id| BrokerSelector::Ids(vec![id]);
    let all = || counts.ids().collect::<Vec<_>>();
    let link = LinkSelector::new;

    match fault {
        SimFault::Kill(id) => Command::Kill { who: who(id) },
        SimFault::PowerLoss(id) => Command::Powerloss { who: who(id), lose_unsynced: false },
        SimFault::Wipe(id) => Command::Wipe { who: who(id) },
        SimFault::Stop(id) => Command::Stop { who: who(id) },
        SimFault::Suspend(id) => Command::Suspend { who: who(id) },
        SimFault::Resume(id) => Command::Resume { who: who(id) },
        SimFault::Start(id) => Command::Start { who: who(id) },
        SimFault::CutOneWay(from, to) => {
            Command::Link(LinkFaultCommand::Cut { link: link(vec![from], vec![to], true) })
        }
        SimFault::Cut(a, b) => {
            Command::Link(LinkFaultCommand::Cut { link: link(vec![a], vec![b], false) })
        }
        SimFault::Isolate(id) => {
            Command::Link(LinkFaultCommand::Cut { link: link(vec![id], all(), false) })
        }
        SimFault::Slow(from, to, us) => Command::Link(LinkFaultCommand::Delay {
            link: link(vec![from], vec![to], true),
            by: Duration::ZERO,
            jitter: Some(Duration::from_micros(us)),
        }),
        SimFault::HealOneWay(from, to) => {
            Command::Link(LinkFaultCommand::Heal { link: link(vec![from], vec![to], true) })
        }
        SimFault::HealLinks => {
            Command::Link(LinkFaultCommand::Heal { link: link(all(), all(), false) })
        }
        SimFault::Disk(id, fault) => Command::Disk(match fault {
            SimDiskFault::Slow(us) => {
                DiskFaultCommand::Slow { who: who(id), by: Duration::from_micros(us) }
            }
            SimDiskFault::Full => DiskFaultCommand::Full { who: who(id) },
            SimDiskFault::Fail => DiskFaultCommand::Fail { who: who(id) },
            // The nearest command.
            SimDiskFault::DamageTail | SimDiskFault::Damage(..) => {
                DiskFaultCommand::Corrupt { who: who(id), partition: None, offset: None }
            }
            SimDiskFault::Heal => DiskFaultCommand::Heal { who: who(id) },
        }),
        SimFault::Link(from, to, fault) => {
            Command::Link(to_link_command(link(vec![from], vec![to], true), fault))
        }
        SimFault::DropNext { broker, api, of_responses } => {
            let direction = if of_responses {
                DroppedMessageDirection::Response
            } else {
                DroppedMessageDirection::Request
            };
            let traffic = ApiMessageSelector { direction, api: ApiKeyArg(api) };
            Command::Drop(DropMessageCommand::Next { traffic, broker: Some(who(broker)), count: 1 })
        }
        SimFault::Skew(id, millis) => Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs {
            brokers: who(id),
            skew: SkewMillis { millis },
        })),
        SimFault::KillAll => Command::Kill { who: BrokerSelector::Ids(all()) },
    }
}

fn to_link_command(link: LinkSelector, fault: SimLinkFault) -> LinkFaultCommand {
    match fault {
        SimLinkFault::Stop => LinkFaultCommand::Cut { link },
        // `SimFault::Slow` is written without a delay.
        SimLinkFault::Late(us) => LinkFaultCommand::Delay {
            link,
            by: MIN_EXTRA_DELAY,
            jitter: Some(Duration::from_micros(us)),
        },
        SimLinkFault::Lose(per_million) => {
            LinkFaultCommand::Lose { link, share: Percentage { per_million } }
        }
        SimLinkFault::Reorder(per_million) => {
            LinkFaultCommand::Reorder { link, share: Percentage { per_million } }
        }
        SimLinkFault::Hold => LinkFaultCommand::Hold { link },
        SimLinkFault::Narrow(bytes_per_s) => {
            LinkFaultCommand::Throttle { link, rate: ByteRate(ByteSize(bytes_per_s)) }
        }
        SimLinkFault::Heal => LinkFaultCommand::Heal { link },
    }
}
