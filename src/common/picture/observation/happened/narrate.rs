//! Turns the events of the engine and the host into events with a line of text.
//!
//! Invariants: every event is linked to its cause, also if it has no line. The last event of a partition is also stored
//! with the partition, so its reason outlives the ring buffer.
//!
//! Not here: the ring buffer (`facts`).

use super::super::partition::{Life, Mark, life};
use super::super::why::grouped;
use super::super::{Observer, Report};
use super::facts::NewFact;
use crate::common::language::access::AclResource;
use crate::common::language::values::join_ids;
use crate::common::picture::view::{BrokerState, EventKind as Shown, PartitionName, with_short_ids};
use crate::engine::log::Cleaned;
use crate::engine::observe::{ElectionReason, Event, EventId, EventKind, GroupEvent, QuorumRole, TruncationReason};
use crate::protocol::ids::{BrokerId, PartitionId};

/// The fact for the state of a broker's process; `None` if another event describes it better.
pub(in super::super) fn process(broker: BrokerId, state: &BrokerState) -> Option<(Shown, String)> {
    Some(match state {
        BrokerState::Killed => (Shown::BrokerDied, format!("kill −9 broker {broker}")),
        BrokerState::PowerLost => (Shown::BrokerDied, format!("broker {broker} lost power")),
        BrokerState::Crashed { message } => (Shown::BrokerDied, format!("broker {broker} crashed: {message}")),
        BrokerState::Silent { reason } => (Shown::BrokerDied, format!("broker {broker} does not answer: {reason}")),
        BrokerState::Stopped => (Shown::BrokerStopped, format!("broker {broker} stopped")),
        BrokerState::Suspended => (Shown::Suspended, format!("broker {broker} suspended")),
        BrokerState::Starting => (Shown::BrokerStarting, format!("broker {broker} starts")),
        BrokerState::Stopping => (Shown::BrokerStopped, format!("broker {broker} hands over to stop")),
        // A resumed broker just continues. A start is complete when the controller unfences the broker.
        BrokerState::Running | BrokerState::Fenced => return None,
    })
}

/// A list of brokers: `2,5`, or `none`.
fn ids(brokers: &[BrokerId]) -> String {
    if brokers.is_empty() { "none".to_owned() } else { join_ids(brokers) }
}

fn plural(count: i64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}

/// A range of offsets, as far as its end is known.
fn offsets(from: i64, until: Option<i64>) -> String {
    match until {
        Some(until) if until - from == 1 => format!("offset {from}"),
        Some(until) => format!("offsets {from} to {}", until - 1),
        None => format!("offsets from {from} on"),
    }
}

/// Part of the text about a client without authorization.
pub(in super::super) const NO_RIGHT: &str = "has no right to";

/// The kind, text and subject of a fact.
struct Line {
    kind: Shown,
    text: String,
    broker: Option<BrokerId>,
    partition: Option<(PartitionId, PartitionName)>,
    lasts: bool,
}

impl Line {
    fn new(kind: Shown, text: String) -> Line {
        Line { kind, text, broker: None, partition: None, lasts: false }
    }

    fn broker(self, broker: BrokerId) -> Line {
        Line { broker: Some(broker), ..self }
    }
}

impl Observer {
    /// Takes in an event of a broker. Only events without a fact may be missing; for others, call [`Observer::gap`].
    pub fn event(&mut self, event: &Event) {
        let at_ms = event.at.as_millis();
        if !self.is_outside {
            let judged = self.rules.event(event);
            self.judge(judged);
        }
        let cause = event.cause.or_else(|| self.cause_of(&event.kind));
        let line = match &event.kind {
            EventKind::Appended { .. } | EventKind::HighWatermark { .. } | EventKind::MetadataCommitted { .. } => {
                self.progress += 1;
                return;
            }
            EventKind::LeaderElected { partition, leader, leader_epoch, reason } => {
                let told = Mark { at_ms, event: event.id };
                self.elected(told, *partition, *leader, *leader_epoch, *reason)
            }
            EventKind::IsrChanged { partition, isr, elr: _, shrunk } => {
                self.isr_changed(Mark { at_ms, event: event.id }, *partition, isr, *shrunk)
            }
            EventKind::BecameLeader { partition, leader_epoch, log_end, .. } => {
                self.change(*partition, |partition| {
                    partition.epoch_start = Some((*leader_epoch, *log_end));
                    Some(())
                });
                None
            }
            EventKind::Truncated { partition, from, to, reason } => {
                self.xray.cut(event.id.broker, *partition, *from, *to, at_ms);
                // Other replicas have the records after a damaged range.
                let is_repair = *reason == TruncationReason::Damaged;
                if is_repair { None } else { self.truncated(event.id.broker, *partition, from - to) }
            }
            EventKind::LogDamaged { .. } | EventKind::LogWhole { .. } | EventKind::LeadsWithLoss { .. } => {
                self.about_damaged_log(event)
            }
            EventKind::LogDirChanged { partition, from, to } => self.partitions.get(*partition).map(|partition| {
                let (broker, name) = (event.id.broker, &partition.name);
                let text = format!("{name} moved from log directory {from} to {to} on broker {broker}");
                Line { partition: Some((partition.id, name.clone())), ..Line::new(Shown::TopicChanged, text) }
            }),
            EventKind::LogCleaned { partition, done, .. } => self.cleaned(event.id.broker, *partition, done),
            EventKind::ReassignmentDone { partition, replicas } => self.partitions.get(*partition).map(|partition| {
                let text = format!("{} moved to {}", partition.name, ids(replicas));
                Line { partition: Some((partition.id, partition.name.clone())), ..Line::new(Shown::TopicChanged, text) }
            }),
            EventKind::Group(told) => self.about_group(event.id, told),
            EventKind::QuorumRole { from, to, epoch, .. } => {
                self.quorum.turned(event.id, at_ms, *from, *to, *epoch);
                self.about_brokers(event.id, at_ms, &event.kind)
            }
            EventKind::AuthenticationFailed { host, user, error, .. } => {
                let client = user.clone().unwrap_or_else(|| format!("a client at {host}"));
                let text = format!("{client} cannot log in: {error}");
                // Clients retry many times a second, which would push other facts out of the timeline.
                let is_repeated =
                    self.facts.since(Shown::Access, at_ms.saturating_sub(60_000)).any(|fact| fact.text() == text);
                (!is_repeated).then(|| Line::new(Shown::Access, text).broker(event.id.broker))
            }
            kind => self.about_brokers(event.id, at_ms, kind),
        };
        let Some(Line { kind, text, broker, partition, lasts }) = line else {
            self.facts.pass(event.id, cause);
            return;
        };
        self.facts.add(NewFact { event: event.id, cause, at_ms, kind, text, broker, partition, lasts });
        self.facts.diary.last_is(&event.kind);
    }

    /// The line for records that a disk has lost, or that the broker has again.
    fn about_damaged_log(&mut self, event: &Event) -> Option<Line> {
        match &event.kind {
            EventKind::LogDamaged { partition, from, until, is_certain, why } => {
                self.disk_lost(event.id, *partition, *from, *until, *is_certain, false);
                let lacks = if *is_certain { "lacks" } else { "may lack" };
                let text = format!("{lacks} {}: {why}", offsets(*from, *until));
                Some(self.about_damage(event.id.broker, *partition, Shown::DiskFault, &text))
            }
            EventKind::LogWhole { partition } => {
                self.disk_is_whole(event.id.broker, *partition);
                Some(self.about_damage(
                    event.id.broker,
                    *partition,
                    Shown::TopicChanged,
                    "has all of its records again",
                ))
            }
            EventKind::LeadsWithLoss { partition, from, until, is_certain } => {
                self.disk_lost(event.id, *partition, *from, *until, *is_certain, true);
                let are = if *is_certain { "are" } else { "may be" };
                let text = format!(
                    "leads with what is left, no other replica is complete: {} {are} lost",
                    offsets(*from, *until)
                );
                Some(self.about_damage(event.id.broker, *partition, Shown::RecordsLost, &text))
            }
            _ => None,
        }
    }

    /// A line about a replica that has lost records.
    fn about_damage(&self, broker: BrokerId, id: PartitionId, kind: Shown, what: &str) -> Line {
        let partition = self.partitions.get(id).map(|partition| (partition.id, partition.name.clone()));
        let name = match &partition {
            Some((_, name)) => name.to_string(),
            None if id == PartitionId::METADATA => "the metadata log".to_owned(),
            None => "a partition".to_owned(),
        };
        Line { partition, ..Line::new(kind, format!("{name} on {broker} {what}")) }.broker(broker)
    }

    fn cleaned(&self, broker: BrokerId, partition: PartitionId, done: &Cleaned) -> Option<Line> {
        let partition = self.partitions.get(partition)?;
        let number = |count: u64| i64::try_from(count).map_or_else(|_| count.to_string(), grouped);
        let (before, after) = (number(done.records_before), number(done.records_after));
        let text = format!("{} compacted on broker {broker}: {before} records to {after}", partition.name);
        let about = Some((partition.id, partition.name.clone()));
        Some(Line { partition: about, ..Line::new(Shown::TopicChanged, text) }.broker(broker))
    }

    fn about_group(&mut self, event: EventId, told: &GroupEvent) -> Option<Line> {
        Some(match told {
            GroupEvent::Rebalancing { group, cause, .. } => {
                self.groups.told_of_rebalance(group, event);
                Line::new(Shown::GroupRebalances, format!("{group} rebalances: {}", with_short_ids(cause)))
            }
            GroupEvent::Stable { group, generation, members } => {
                let members = plural(i64::try_from(*members).unwrap_or(i64::MAX), "member");
                Line::new(Shown::GroupStable, format!("{group} is stable, generation {generation}, {members}"))
            }
            GroupEvent::CoordinatorLoaded { .. }
            | GroupEvent::CoordinatorUnloaded { .. }
            | GroupEvent::Empty { .. }
            | GroupEvent::Deleted { .. } => return None,
        })
    }

    fn about_brokers(&mut self, event: EventId, at_ms: u64, kind: &EventKind) -> Option<Line> {
        let teller = event.broker;
        Some(match kind {
            EventKind::BrokerFenced { broker: id } => {
                if let Some(broker) = self.brokers.get_mut(id) {
                    (broker.fenced_at_ms, broker.fencing) = (Some(at_ms), Some(event));
                }
                Line::new(Shown::Fenced, format!("fenced {id}")).broker(*id)
            }
            EventKind::BrokerUnfenced { broker } => {
                if let Some(known) = self.brokers.get_mut(broker) {
                    (known.fenced_at_ms, known.fencing) = (None, None);
                }
                Line::new(Shown::BrokerUp, format!("broker {broker} is up")).broker(*broker)
            }
            EventKind::QuorumRole { to: QuorumRole::Leader, epoch, .. } => {
                let text = format!("{teller} is the controller, epoch {epoch}");
                Line::new(Shown::ControllerElected, text).broker(teller)
            }
            EventKind::QuorumRole { to: QuorumRole::Candidate, epoch, .. } => {
                Line::new(Shown::CandidateStands, format!("{teller} is a candidate in epoch {epoch}")).broker(teller)
            }
            // Each broker reports it when it reads the record in its log.
            EventKind::VotersChanged { voters } => {
                if !self.quorum.hear_voters(voters) {
                    return None;
                }
                Line::new(Shown::ConfigChanged, format!("the quorum's voters are {}", ids(voters)))
            }
            EventKind::TopicCreated { topic, partitions, .. } => {
                let text = format!("topic {topic} created, {}", plural(i64::from(*partitions), "partition"));
                Line::new(Shown::TopicChanged, text)
            }
            EventKind::TopicDeleted { topic } => Line::new(Shown::TopicChanged, format!("topic {topic} deleted")),
            EventKind::ClientThrottled { user, client_id, quota, limit, .. } => {
                let who = match (&**client_id, &**user) {
                    ("", user) => format!("user {user}"),
                    (client_id, "ANONYMOUS") => client_id.to_owned(),
                    (client_id, user) => format!("{client_id} of user {user}"),
                };
                let text = format!("{who} is throttled, {} is {limit}", quota.name());
                Line::new(Shown::Throttled, text).broker(teller)
            }
            EventKind::AuthorizationFailed { principal, operation, resource, name, is_denied, .. } => {
                let on = AclResource { kind: *resource, name: name.clone() };
                let (user, right) = (principal.trim_start_matches("User:"), operation.name());
                let advice = if *is_denied {
                    "an ACL denies it".to_owned()
                } else {
                    format!("acl add {user} {right} {on} allows it")
                };
                Line::new(Shown::Access, format!("{user} {NO_RIGHT} {right} {on}: {advice}")).broker(teller)
            }
            EventKind::StorageFailed { reason } => {
                Line::new(Shown::DiskFault, format!("broker {teller}'s disk failed: {reason}")).broker(teller)
            }
            EventKind::StoreDamaged { everything, why } => {
                let what = if *everything { "nothing on it can be read" } else { "votes and settings may be old" };
                Line::new(Shown::DiskFault, format!("broker {teller}'s disk is damaged, {what}: {why}")).broker(teller)
            }
            _ => return None,
        })
    }

    /// The cause of an event that names none: the host's action on the broker. A session expires because the broker is silent, and only
    /// the host knows why it is.
    fn cause_of(&self, kind: &EventKind) -> Option<EventId> {
        match kind {
            EventKind::BrokerFenced { broker } => {
                let known = self.brokers.get(broker)?;
                match life(&self.lives, *broker) {
                    Life::Up { .. } => self.facts.trouble_of(*broker).map(|fact| fact.event),
                    _ => known.fact,
                }
            }
            EventKind::BrokerUnfenced { broker } => self.brokers.get(broker)?.fact,
            EventKind::QuorumRole { to: QuorumRole::Leader | QuorumRole::Candidate, .. } => self.controller_lost,
            _ => None,
        }
    }

    fn elected(
        &mut self,
        told: Mark,
        id: PartitionId,
        leader: Option<BrokerId>,
        epoch: i32,
        reason: ElectionReason,
    ) -> Option<Line> {
        if reason == ElectionReason::Created {
            return None;
        }
        let deposed = self.change(id, |partition| {
            partition.election = Some((told, reason));
            Some(partition.led_by(told.at_ms, leader, epoch))
        })?;
        self.note_deposed(deposed, told.at_ms);
        if matches!(reason, ElectionReason::Unclean | ElectionReason::LastKnownLeader) {
            let losses = self.brokers.values_mut().filter_map(|broker| broker.loss.as_mut());
            losses.for_each(|loss| loss.was_unclean = true);
        }
        self.ahead.insert(id, self.moment.at_ms);
        let name = self.partitions.get(id)?.name.clone();
        let line = match leader {
            Some(leader) => {
                self.facts.close(Shown::LeaderLost, id, told.at_ms);
                let how = match reason {
                    ElectionReason::Unclean => ", elected out of sync: records may be lost",
                    ElectionReason::EligibleLeaderReplica => ", from the ELR",
                    ElectionReason::Preferred => ", its preferred replica",
                    _ => "",
                };
                Line::new(Shown::LeaderElected, format!("{name} led by {leader}, epoch {epoch}{how}")).broker(leader)
            }
            None => {
                let text = format!("{name} has no leader: no replica is eligible");
                Line { lasts: true, ..Line::new(Shown::LeaderLost, text) }
            }
        };
        Some(Line { partition: Some((id, name)), ..line })
    }

    fn isr_changed(&mut self, told: Mark, id: PartitionId, isr: &[BrokerId], shrunk: bool) -> Option<Line> {
        let before = self.change(id, |partition| {
            partition.isr_change = Some(told);
            Some(std::mem::replace(&mut partition.isr_told, isr.to_vec()))
        })?;
        let name = self.partitions.get(id)?.name.clone();
        let kind = if shrunk { Shown::IsrShrunk } else { Shown::IsrExpanded };
        let text = format!("{name} ISR {} → {}", ids(&before), ids(isr));
        let changed = if shrunk {
            before.iter().find(|broker| !isr.contains(broker))
        } else {
            isr.iter().find(|broker| !before.contains(broker))
        };
        Some(Line { broker: changed.copied(), partition: Some((id, name)), ..Line::new(kind, text) })
    }

    fn truncated(&mut self, broker: BrokerId, id: PartitionId, records: i64) -> Option<Line> {
        let name = self.partitions.get(id)?.name.clone();
        if records <= 0 {
            return None;
        }
        if let Some(broker) = self.brokers.get_mut(&broker) {
            broker.cut += u64::try_from(records).unwrap_or(0);
        }
        let text = format!("{name} on {broker} truncated {} that no other replica had", plural(records, "record"));
        Some(Line { partition: Some((id, name)), ..Line::new(Shown::Truncated, text).broker(broker) })
    }

    /// Adds a fact for the acknowledged records that the ledger has found lost.
    pub(in super::super) fn records_lost(&mut self, report: Option<&Report>) {
        let Some(loss) = report.and_then(|report| report.lost.as_ref()) else { return };
        let partition = self.partitions.by_name(&loss.partition.topic, loss.partition.partition);
        let named = partition.map(|partition| (partition.id, partition.name.clone()));
        let cause = partition.and_then(|partition| partition.election).map(|(told, _)| told.event);
        let count = i64::try_from(loss.count).unwrap_or(i64::MAX);
        let text = format!(
            "{} lost in {}, offsets {} to {}",
            plural(count, "acknowledged record"),
            loss.partition,
            loss.first_offset,
            loss.last_offset
        );
        let (event, at_ms) = (self.facts.next_host_event(), self.moment.at_ms);
        let kind = Shown::RecordsLost;
        self.facts.add(NewFact { event, cause, at_ms, kind, text, broker: None, partition: named, lasts: false });
    }
}
