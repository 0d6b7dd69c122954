//! The active faults as the console lists them: the same texts on a live and a simulated cluster.

use crate::{
    BrokerExit, CLIENTS, ConsumerFault, DiskFault, Fault, FaultEntry, FaultId, FaultKind, FaultSet,
    FaultTarget, Link, LinkFault, LinkFaultTable, LoginFault,
};
use kafkarium_base::format::format_counted_noun;
use kafkarium_base::format::format_signed_duration;
use kafkarium_base::time::Instant;
use kafkarium_command::client_faults::FailRequestsArgs;
use kafkarium_command::values::{LinkSelector, Percentage, format_duration_arg, format_link_end};
use kafkarium_command::{Command, DroppedMessageDirection, LinkFaultCommand};
use kafkarium_protocol::ids::BrokerId;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A row of the list of faults. Both directions of a link share a row if they have the same faults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActiveFault {
    /// One id, or those of both directions.
    pub ids: Vec<FaultId>,
    pub kind: FaultKind,
    /// `link 1 ⇄ 3 cut`, `broker 2 killed`.
    pub text: String,
    /// The fault without its target: `cut`, `+200 ms`.
    pub label: String,
    pub since_ms: u64,
    /// The command line that ends this fault and no other: `start 2`, `link heal 1 3`,
    /// `undo link cut 1 3`.
    pub undo: String,
    /// The links that it acts on.
    pub links: Vec<Link>,
    /// Its text on the card of each broker that it acts on.
    pub badges: Vec<(BrokerId, String)>,
    /// The broker or dedicated controller whose process it has ended or suspended.
    pub process: Option<BrokerId>,
    /// The background consumer that it acts on.
    pub consumer: Option<FaultyConsumer>,
}

/// A background consumer that has a fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultyConsumer {
    /// Its name in commands, which is also its client id.
    pub name: String,
    pub group: String,
}

impl ActiveFault {
    /// What the fault does, as the end of a sentence that begins with its text.
    pub fn effect(&self) -> &'static str {
        self.kind.effect(self.links.iter().any(|(from, to)| *from == CLIENTS || *to == CLIENTS))
    }

    /// Whether the card of this broker shows the fault.
    pub fn acts_on(&self, broker: BrokerId) -> bool {
        self.badges.iter().any(|(id, _)| *id == broker)
    }
}

impl FaultSet {
    /// The active faults, the newest first. The two directions of a link share their rows if they
    /// have the same faults. `links` has the numbers of held messages.
    pub fn list(&self, links: &LinkFaultTable, now: Instant) -> Vec<ActiveFault> {
        let mut counts: BTreeMap<FaultTarget, usize> = BTreeMap::new();
        for entry in self.active(now) {
            *counts.entry(entry.fault.target()).or_default() += 1;
        }

        let mut rows = Vec::new();
        for entry in self.active(now) {
            let mut row = FaultRow { entry, reverse: None, held: 0 };
            if let Fault::Link((from, to), fault) = entry.fault {
                row.held = links.held_message_count((from, to));
                if !entry.is_observed
                    && self.link_faults((from, to)) == self.link_faults((to, from))
                {
                    // The row of both directions starts at the lower id, and ends at the clients.
                    if from == CLIENTS || (to != CLIENTS && to < from) {
                        continue;
                    }
                    let reverse = Fault::Link((to, from), fault);
                    row.reverse = self
                        .entries
                        .iter()
                        .find(|other| !other.is_observed && other.fault == reverse);
                }
            }

            // Dropped messages have no narrower command than `heal`.
            let target = entry.fault.target();
            let is_alone =
                counts[&target] == 1 && (target != FaultTarget::Messages || counts.len() == 1);
            rows.push(row.to_active_fault(is_alone));
        }

        rows.sort_by_key(|row| Reverse((row.since_ms, row.ids[0])));
        rows
    }
}

/// The data of an [`ActiveFault`].
struct FaultRow<'a> {
    entry: &'a FaultEntry,
    /// The same fault in the other direction of its link.
    reverse: Option<&'a FaultEntry>,
    /// The number of messages that its link holds.
    held: usize,
}

impl FaultRow<'_> {
    /// The row with its texts, and the command that ends it. `is_alone` means that healing the
    /// fault's target ends no other fault.
    fn to_active_fault(&self, is_alone: bool) -> ActiveFault {
        let fault = &self.entry.fault;
        let (inject, heal, links) = match fault {
            Fault::Link((from, to), fault) => {
                let link = LinkSelector::new(vec![*from], vec![*to], self.reverse.is_none());
                let links = link.directed_links();
                (fault.command(link.clone()), Command::Link(LinkFaultCommand::Heal { link }), links)
            }
            other => (other.command(), other.heal_command(), Vec::new()),
        };

        let label = self.label();
        let subject = self.subject();
        let predicate = if fault.kind() == FaultKind::LinkLoss {
            format!("loses {label}")
        } else {
            label.clone()
        };

        let since =
            self.reverse.map_or(self.entry.since, |reverse| reverse.since.max(self.entry.since));
        ActiveFault {
            ids: [self.entry].into_iter().chain(self.reverse).map(|entry| entry.id).collect(),
            kind: fault.kind(),
            text: format!("{subject} {predicate}"),
            label,
            since_ms: since.as_millis(),
            undo: if is_alone { heal.to_string() } else { format!("undo {inject}") },
            links,
            badges: badges(fault, &predicate, self.held),
            process: match fault {
                Fault::Down(id, _) | Fault::Suspended(id) => Some(*id),
                _ => None,
            },
            consumer: match (fault, &self.entry.group) {
                (Fault::Consumer(name, _), Some(group)) => {
                    Some(FaultyConsumer { name: name.clone(), group: group.clone() })
                }
                _ => None,
            },
        }
    }

    /// The start of the text, which names the target.
    fn subject(&self) -> String {
        let at =
            |broker: &Option<BrokerId>| broker.map(|id| format!(" at {id}")).unwrap_or_default();

        match &self.entry.fault {
            Fault::Down(id, _) | Fault::Suspended(id) => format!("broker {id}"),
            Fault::Link((from, to), _) => {
                let arrow = if self.reverse.is_some() { "⇄" } else { "→" };
                format!("link {} {arrow} {}", format_link_end(*from), format_link_end(*to))
            }
            Fault::DropMessages { traffic, broker, .. } => {
                let noun = if traffic.direction == DroppedMessageDirection::Response {
                    "response"
                } else {
                    "request"
                };
                match self.entry.remaining {
                    Some(count @ 2..) => {
                        format!("next {count} {noun}s of {}{}", traffic.api, at(broker))
                    }
                    _ => format!("next {noun} of {}{}", traffic.api, at(broker)),
                }
            }
            Fault::FailRequests(args @ FailRequestsArgs { api, client, topic, .. }) => {
                let client =
                    client.as_ref().map(|client| format!(" of {client}")).unwrap_or_default();
                let topic = topic.as_ref().map(|topic| format!(" for {topic}")).unwrap_or_default();
                format!("{}{client}{topic}{}", api.name(), at(&args.broker_id()))
            }
            Fault::Disk(id, _) => format!("disk of {id}"),
            Fault::ClockSkew(id, _) => format!("clock of {id}"),
            Fault::CertExpired(id) => format!("certificate of {id}"),
            Fault::Login(user, _) => format!("user {user}"),
            Fault::Consumer(name, _) => format!("consumer {name}"),
        }
    }

    /// The state or value of the fault without its target: `killed`, `cut`, `5 %`.
    fn label(&self) -> String {
        let percent = |share: &Percentage| f64::from(share.per_million) / 10_000.0;
        let signed = |ms: i64| format_signed_duration(ms).replace('-', "−");

        match &self.entry.fault {
            Fault::Down(_, BrokerExit::Stopped) => "stopped".to_owned(),
            Fault::Down(_, BrokerExit::Killed) => "killed".to_owned(),
            Fault::Down(_, BrokerExit::PowerLost) => "without power".to_owned(),
            Fault::Down(_, BrokerExit::Crashed) => "crashed".to_owned(),
            Fault::Suspended(_) => "suspended".to_owned(),

            Fault::Link(_, LinkFault::Cut) => "cut".to_owned(),
            Fault::Link(_, LinkFault::Delay { by, .. }) => format!("+{}", format_duration_arg(*by)),
            Fault::Link(_, LinkFault::Lose(share)) => format!("{} %", percent(share)),
            Fault::Link(_, LinkFault::Reorder(share)) => format!("reorders {} %", percent(share)),
            Fault::Link(_, LinkFault::Hold) if self.held == 0 => "held".to_owned(),
            Fault::Link(_, LinkFault::Hold) => format!("holds {}", self.held),
            Fault::Link(_, LinkFault::Throttle(rate)) => {
                format!("{}/s", bytesize::ByteSize::b(rate.0.0).display().si())
            }
            Fault::DropMessages { .. } => "dropped".to_owned(),
            Fault::FailRequests(args) => {
                let share = args.share.map(|share| format!(", {share}")).unwrap_or_default();
                let more =
                    self.entry.remaining.map(|count| format!(", {count} more")).unwrap_or_default();
                format!("fails with {}{share}{more}", args.error)
            }

            Fault::Disk(_, DiskFault::Slow(by)) => {
                signed(i64::try_from(by.as_millis()).unwrap_or(i64::MAX))
            }
            Fault::Disk(_, DiskFault::Full) => "full".to_owned(),
            Fault::Disk(_, DiskFault::Failing) => "failing".to_owned(),
            Fault::ClockSkew(_, skew_ms) => signed(*skew_ms),

            Fault::CertExpired(_) => "expired".to_owned(),
            Fault::Login(_, LoginFault::Locked) => "locked".to_owned(),
            Fault::Login(_, LoginFault::PasswordChanged) => "has another password".to_owned(),
            Fault::Consumer(_, ConsumerFault::Paused) => "paused".to_owned(),
            Fault::Consumer(_, ConsumerFault::Slow(rate)) => format!("slowed to {rate}"),
        }
    }
}

/// The text of a fault on each broker's card. `held` is the number of messages that its link holds.
fn badges(fault: &Fault, text: &str, held: usize) -> Vec<(BrokerId, String)> {
    match *fault {
        Fault::Link((from, to), fault) => {
            let badge = |other: BrokerId| match fault {
                LinkFault::Cut if other == CLIENTS => "no client".to_owned(),
                LinkFault::Cut => format!("cut from {other}"),
                LinkFault::Hold if held > 0 => {
                    format!("holds {}", format_counted_noun(held, "message"))
                }
                _ => text.to_owned(),
            };
            [(from, badge(to)), (to, badge(from))]
                .into_iter()
                .filter(|(end, _)| *end != CLIENTS)
                .collect()
        }

        Fault::Disk(id, _) => vec![(id, format!("disk {text}"))],
        Fault::ClockSkew(id, _) => vec![(id, format!("clock {text}"))],
        Fault::CertExpired(id) => vec![(id, format!("certificate {text}"))],

        // The card shows the state of the process.
        Fault::Down(..) | Fault::Suspended(_) => Vec::new(),
        Fault::DropMessages { .. }
        | Fault::FailRequests(_)
        | Fault::Login(..)
        | Fault::Consumer(..) => Vec::new(),
    }
}
