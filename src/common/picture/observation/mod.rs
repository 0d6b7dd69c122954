//! Turns snapshots and events of brokers, and the actions of the host, into what the console draws.
//!
//! A host owns one [`Observer`] and feeds it: the time ([`Observer::set_moment`]) a few dozen times per second, a snapshot of each broker
//! ([`Observer::snapshot`]) a few times per second, every event ([`Observer::event`]), and its own actions ([`Observer::broker_is`],
//! [`Observer::note`], [`Observer::set_faults`]). It gets a [`ClusterView`] from [`Observer::view`], and also effects of commands, completions,
//! conditions, and the brokers that an argument such as `leader of orders-0` means.
//!
//! Invariants: snapshots determine what is shown; events add times and reasons. The cost of a view depends on its window, not on the size of the
//! cluster. A dead broker keeps its last state, marked as old. Memory is bounded by ring buffers.
//!
//! Not here: threads and clocks (the host passes the time), and drawing (`tui`).

mod accounts;
mod answers;
mod brokers;
mod clients;
mod forecast;
pub mod found;
mod happened;
mod meter;
mod once;
mod outlook;
mod outside;
mod partitions;
mod recording;
mod shared;
mod situation;
#[cfg(test)]
mod tests;
mod verdict;
mod whole;
mod why;

pub use clients::{flows, groups, shares};
pub use recording::{file, recorder};

use brokers::{broker, damage, quorum};
use clients::coordinated;
use happened::{facts, narrate, record_words};
use partitions::{partition, topics, xray};

pub use broker::DiskUse;
pub use outlook::LinkReport;
pub use outside::{Lag, between, coordinated_by};

use super::ledger::Report;
use super::rules::{self, Rules};
use super::view::{
    ActiveFault, BrokenRule, BrokerCard, BrokerState, Capabilities, Change, ClockMode, ClusterView, EventKind,
    FaultChip, Ledger, PartitionName, PartitionSeverity, Totals, ViewRequest,
};
use crate::common::link::Link;
use crate::engine::config::ClusterConfig;
use crate::engine::controller::configs;
use crate::engine::controller::image::MetadataImage;
use crate::engine::observe::{BrokerSnapshot, EventId, Scope};
use crate::protocol::ids::{BrokerId, PartitionId};
use crate::sorted::{LargeMap, SortedMap, Sorting};
use broker::Broker;
use coordinated::Coordinated;
use facts::{Facts, NewFact};
use flows::Flows;
use meter::Samples;
use outlook::LinkSeen;
use partition::{Life, Lives, Partition};
use partitions::{Partitions, Turned};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The topic that stores groups.
const GROUPS_TOPIC: &str = "__consumer_offsets";
/// The interval between samples of the strips, in milliseconds.
const STRIP_EVERY_MS: u64 = 250;
/// How many of them are kept: an hour.
const STRIP_LENGTH: usize = 14_400;
/// Up to this many partitions, every snapshot has all of them.
const SMALL: usize = 600;
/// With more partitions, every snapshot has at most this many that need attention.
const ATTENTION_MAX: usize = 200;
/// How far an event can be ahead of the metadata, in milliseconds. A decision that is not committed by then came from a controller
/// that had already been replaced.
const AHEAD_MAX_MS: u64 = 1_000;
/// With more partitions, every snapshot also has this many others, in turn.
const IN_TURN: usize = 1_000;

/// The fixed data of an observer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Setup {
    /// `local`, or the name of the attached cluster.
    pub name: String,
    /// `HOST:PORT,…` for clients.
    pub bootstrap_servers: String,
    /// What the host can do.
    pub can: Capabilities,
    /// What is lost when the user quits, as a sentence.
    pub quit_loses: Option<String>,
    /// The offset of the user's time zone from UTC, in seconds.
    pub utc_offset_s: i32,
    /// The configuration that all brokers share.
    pub cluster: ClusterConfig,
    /// The brokers and their ports for clients.
    pub brokers: Vec<(BrokerId, u16)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Moment {
    /// Cluster time, milliseconds since the cluster's start.
    pub at_ms: u64,
    /// The same time in milliseconds since 1970 UTC.
    pub wall_ms: i64,
    pub clock: ClockMode,
}

/// An event of the host: an action of it, or something that happened to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    pub kind: EventKind,
    /// One line: `link 1 ⇄ 3 cut`.
    pub text: String,
    pub broker: Option<BrokerId>,
    pub cause: Option<EventId>,
    /// It lasts until [`Observer::end`] (a cut, a slow disk).
    pub lasts: bool,
}

/// An active fault, with its chips on the brokers' cards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Its entry in the list.
    pub active: ActiveFault,
    /// The chip on each broker it acts on.
    pub chips: Vec<(BrokerId, FaultChip)>,
}

/// The data that groups need from partitions and coordinators.
struct Ends<'a> {
    partitions: &'a Partitions,
    lives: &'a Lives,
    offsets_told: Option<&'a SortedMap<Arc<str>, u64>>,
    coordinated: &'a Coordinated,
}

impl groups::Ends for Ends<'_> {
    fn high_watermark(&self, topic: &str, partition: i32) -> Option<i64> {
        self.partitions.by_name(topic, partition)?.high_watermark
    }

    fn coordinator(&self, partition: i32) -> Option<BrokerId> {
        if let Some(broker) = outside::coordinator_of(partition) {
            return matches!(self.lives.get(&broker), Some(Life::Up { .. })).then_some(broker);
        }
        self.partitions.by_name(GROUPS_TOPIC, partition)?.leader(self.lives)
    }

    fn offsets_told_ms(&self, group: &str) -> Option<u64> {
        self.offsets_told.map(|told| told.get(group).copied().unwrap_or(0))
    }

    fn shared_lag(&self, group: &str) -> Option<u64> {
        shares::lag_of(self.coordinated, self.partitions, self.lives, group)
    }
}

/// See the module. A clone continues independently.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Observer {
    #[serde(with = "once")]
    setup: Arc<Setup>,
    /// It observes an attached cluster: no bytes, no rules, no exact times.
    is_outside: bool,
    moment: Moment,
    brokers: SortedMap<BrokerId, Broker>,
    lives: Lives,
    #[serde(with = "once")]
    image: Arc<MetadataImage>,
    image_from: Option<BrokerId>,
    partitions: Partitions,
    coordinated: Coordinated,
    facts: Facts,
    stalls: Samples<u32>,
    bytes_in: Samples<u64>,
    faults: Vec<Fault>,
    links: SortedMap<Link, LinkSeen>,
    ledger: Option<Report>,
    notice: Option<String>,
    /// The URL of the HTTP interface.
    http: Option<String>,
    /// The folder with the settings for secured clients.
    #[serde(skip)]
    settings: Option<PathBuf>,
    unknown_since_ms: Option<u64>,
    #[serde(skip)]
    rules: Rules,
    /// The first violation of a rule that was seen, and its fact.
    broken: Option<(EventId, BrokenRule)>,
    controller: Option<BrokerId>,
    no_controller_since_ms: Option<u64>,
    /// The fact that there is no controller, while there is none.
    controller_lost: Option<EventId>,
    /// Partitions with an event that is newer than the metadata, and since when.
    #[serde(skip)]
    ahead: LargeMap<PartitionId, u64>,
    #[serde(skip)]
    deleted_topics: Vec<String>,
    groups: groups::Groups,
    /// The clients that write and read.
    #[serde(default)]
    flows: Flows,
    quorum: quorum::Memory,
    xray: xray::Xray,
    disk_losses: damage::DiskLosses,
    /// Rises with every change of a fact on the screen.
    revision: u64,
    /// Rises with every change of a number.
    progress: u64,
    shown: (u64, u64),
    #[serde(skip)]
    wanted: ViewRequest,
    /// When the offsets of groups were reported, in milliseconds; `None` if every snapshot has them.
    #[serde(skip)]
    offsets_told: Option<SortedMap<Arc<str>, u64>>,
    /// Where the next snapshot of each broker continues with the partitions that are not in view.
    #[serde(skip)]
    turns: SortedMap<BrokerId, usize>,
    /// How many snapshots of each broker were made since the last one with all groups.
    #[serde(skip)]
    rounds: SortedMap<BrokerId, usize>,
}

impl Observer {
    /// An observer that knows only which brokers there are.
    pub fn new(setup: Setup) -> Observer {
        let brokers: SortedMap<BrokerId, Broker> =
            setup.brokers.iter().map(|(id, port)| (*id, Broker::new(*id, *port, 0))).collect();
        let lives = brokers.iter().map(|(id, broker)| (*id, broker.life())).collect();
        Observer {
            setup: Arc::new(setup),
            is_outside: false,
            moment: Moment::default(),
            brokers,
            lives,
            image: Arc::default(),
            image_from: None,
            partitions: Partitions::default(),
            coordinated: Coordinated::default(),
            facts: Facts::default(),
            stalls: Samples::new(STRIP_EVERY_MS, STRIP_LENGTH),
            bytes_in: Samples::new(STRIP_EVERY_MS, STRIP_LENGTH),
            faults: Vec::new(),
            links: SortedMap::new(),
            ledger: None,
            notice: None,
            http: None,
            settings: None,
            unknown_since_ms: None,
            rules: Rules::default(),
            broken: None,
            controller: None,
            no_controller_since_ms: Some(0),
            controller_lost: None,
            ahead: LargeMap::new(),
            deleted_topics: Vec::new(),
            groups: groups::Groups::default(),
            flows: Flows::default(),
            quorum: quorum::Memory::default(),
            xray: xray::Xray::default(),
            disk_losses: damage::DiskLosses::default(),
            revision: 0,
            progress: 0,
            shown: (u64::MAX, u64::MAX),
            wanted: ViewRequest::default(),
            offsets_told: None,
            turns: SortedMap::new(),
            rounds: SortedMap::new(),
        }
    }

    /// Sets the time of all data that is passed in from now on. Called before each round of snapshots.
    pub fn set_moment(&mut self, moment: Moment) {
        if std::mem::discriminant(&moment.clock) != std::mem::discriminant(&self.moment.clock) {
            self.revision += 1;
        }
        self.moment = moment;
        let totals = self.partitions.totals();
        let at_ms = moment.at_ms;
        self.stalls.push(at_ms, totals.no_leader + totals.stalled);
        let bytes_in = self.brokers.values().map(|broker| broker.rates().0).sum();
        self.bytes_in.push(at_ms, if self.is_outside { totals.records_in_per_s } else { bytes_in });
        for broker in self.brokers.values_mut() {
            let records = self.is_outside.then(|| self.partitions.share(broker.id).records_per_s);
            broker.sample(at_ms, records);
        }
        self.partitions.topics().sample(at_ms);
    }

    /// The time that was set last.
    pub fn moment(&self) -> Moment {
        self.moment
    }

    /// Adds a broker. It is down until its host reports otherwise.
    pub fn add_broker(&mut self, broker: BrokerId, port: u16) {
        self.brokers.entry(broker).or_insert_with(|| Broker::new(broker, port, self.moment.at_ms));
        self.relive();
    }

    /// Removes a broker permanently.
    pub fn remove_broker(&mut self, broker: BrokerId) {
        if let Some(fact) = self.brokers.remove(&broker).and_then(|broker| broker.fact) {
            self.facts.end(fact, self.moment.at_ms);
        }
        self.relive();
    }

    /// Sets the addresses for clients.
    pub fn set_bootstrap_servers(&mut self, servers: String) {
        Arc::make_mut(&mut self.setup).bootstrap_servers = servers;
        self.revision += 1;
    }

    /// Sets the URL of the HTTP interface.
    pub fn set_http(&mut self, url: &str) {
        self.http = Some(url.to_owned());
        self.revision += 1;
    }

    /// Sets the folder with the settings for secured clients.
    pub fn set_settings(&mut self, folder: &Path) {
        self.settings = Some(folder.to_owned());
        self.revision += 1;
    }

    /// The URL of the HTTP interface.
    pub fn http(&self) -> Option<&str> {
        self.http.as_deref()
    }

    /// Sets a notice about this machine that the user must know: `machine stalled 1.2 s`.
    pub fn set_notice(&mut self, notice: Option<String>) {
        if self.notice != notice {
            self.notice = notice;
            self.revision += 1;
        }
    }

    /// Sets the size of a broker's store.
    pub fn set_disk(&mut self, broker: BrokerId, disk: DiskUse) {
        if let Some(broker) = self.brokers.get_mut(&broker) {
            broker.disk = Some(disk);
        }
    }

    /// Sets the active faults, newest first.
    pub fn set_faults(&mut self, faults: Vec<Fault>) {
        if faults == self.faults {
            return;
        }
        for broker in self.brokers.values_mut() {
            let chips = faults.iter().flat_map(|fault| &fault.chips).filter(|(id, _)| *id == broker.id);
            broker.chips = chips.map(|(_, chip)| chip.clone()).collect();
        }
        self.faults = faults;
        self.revision += 1;
    }

    /// Sets the newest report of the ledger.
    pub fn set_ledger(&mut self, report: Option<Report>) {
        let lost = |report: &Option<Report>| report.as_ref().map_or(0, |report| report.counts.lost);
        if lost(&report) > lost(&self.ledger) {
            self.records_lost(report.as_ref());
        }
        if report != self.ledger {
            self.progress += 1;
        }
        self.ledger = report;
    }

    /// The host changed the state of a broker's process, or the process ended by itself. The returned id is the cause in the broker's
    /// steps and messages that follow.
    pub fn broker_is(&mut self, id: BrokerId, state: BrokerState, cause: Option<EventId>) -> EventId {
        let at_ms = self.moment.at_ms;
        let event = self.facts.next_host_event();
        let Some(broker) =
            self.brokers.get_mut(&id).filter(|broker| broker.host_state != state || broker.fact.is_none())
        else {
            // It is not new, or the broker is not known. Other events can still name this one as their cause.
            self.facts.pass(event, cause);
            return event;
        };
        let before = broker.fact;
        let line = match (&broker.host_state, &state) {
            (BrokerState::Suspended, BrokerState::Running) => {
                Some((EventKind::Resumed, format!("broker {id} resumed")))
            }
            _ => narrate::process(id, &state),
        };
        // Without another cause, the end of a start, stop or suspension is caused by its beginning.
        let follows = matches!(state, BrokerState::Running | BrokerState::Stopped);
        let cause = cause.or(before.filter(|_| follows));
        broker.turn(at_ms, state.clone(), line.is_some().then_some(event));
        if state.is_dead() {
            self.quorum.ended(id, at_ms);
        }
        match line {
            Some((kind, text)) => {
                if let Some(before) = before {
                    self.facts.end(before, at_ms);
                }
                let lasts = state.is_dead() || matches!(state, BrokerState::Suspended | BrokerState::Starting);
                self.facts.add(NewFact { event, cause, at_ms, kind, text, broker: Some(id), partition: None, lasts });
            }
            // The process is up, but the start lasts until the controller unfences the broker.
            None => self.facts.pass(event, cause),
        }
        self.settle();
        event
    }

    /// Adds a fact of the host. The returned id is the cause of what follows.
    pub fn note(&mut self, note: Note) -> EventId {
        let event = self.facts.next_host_event();
        let Note { kind, text, broker, cause, lasts } = note;
        let at_ms = self.moment.at_ms;
        self.facts.add(NewFact { event, cause, at_ms, kind, text, broker, partition: None, lasts });
        event
    }

    /// Ends the fact of a note.
    pub fn end(&mut self, event: EventId) {
        self.facts.end(event, self.moment.at_ms);
    }

    /// Ends all lasting facts with this text.
    pub fn end_of(&mut self, text: &str) {
        self.facts.end_of(text, self.moment.at_ms);
    }

    /// What the next snapshot of a broker should contain: everything if that is little; else the partitions in view, those that need
    /// attention, and some of the others in turn.
    pub fn next_scope(&mut self, broker: BrokerId) -> Scope {
        let inside = self.stretch();
        let groups = self.next_groups(broker);
        if self.is_small() {
            return Scope { partitions: None, inside, groups };
        }
        let ids = self.partitions.ids();
        let turn = self.turns.entry(broker).or_default();
        let from = *turn % ids.len();
        *turn = from + IN_TURN;
        let in_turn = ids.iter().copied().cycle().skip(from).take(IN_TURN.min(ids.len()));
        let window = self.partitions.window(self.wanted.first_row, self.wanted.row_count);
        let mut wanted: Vec<PartitionId> = window
            .chain(self.partitions.attention().take(ATTENTION_MAX))
            .chain(in_turn)
            .chain(inside.map(|stretch| stretch.partition))
            .collect();
        wanted.order();
        wanted.dedup();
        Scope { partitions: Some(wanted), inside, groups }
    }

    /// Whether every snapshot has all partitions.
    fn is_small(&self) -> bool {
        self.partitions.len() <= SMALL
    }

    /// All groups if they are few. Otherwise those in view, and from time to time all: the more there are, the less often, so that the cost stays the same.
    fn next_groups(&mut self, broker: BrokerId) -> Option<Vec<Arc<str>>> {
        let every = (self.groups.len() + self.coordinated.transactions_len()).div_ceil(SMALL).max(1);
        let round = self.rounds.entry(broker).or_default();
        *round = (*round + 1) % every;
        if *round == 0 {
            return None;
        }
        let in_view = self.wanted.groups.as_ref().map(|want| self.groups.view(want, &self.ends()));
        let names = in_view.into_iter().flat_map(|view| {
            let detail = view.detail.map(|detail| detail.name);
            view.rows.into_iter().map(|row| row.name).chain(detail)
        });
        let mut names: Vec<_> = names.collect();
        names.order();
        names.dedup();
        Some(names)
    }

    fn ends(&self) -> Ends<'_> {
        let Observer { partitions, lives, offsets_told, coordinated, .. } = self;
        Ends { offsets_told: offsets_told.as_ref(), partitions, lives, coordinated }
    }

    /// Sets when the offsets of the groups in the next snapshot were reported, in milliseconds, if that was before it.
    pub fn set_offsets_told(&mut self, told: SortedMap<Arc<str>, u64>) {
        self.offsets_told = Some(told);
    }

    /// Changes a partition, and updates what depends on it.
    fn change<T>(&mut self, id: PartitionId, change: impl FnOnce(&mut Partition) -> Option<T>) -> Option<T> {
        let (changed, turned) = self.partitions.change(id, self.moment.at_ms, &self.lives, change)?;
        if turned.from != turned.to {
            self.turned(id, turned);
        }
        Some(changed)
    }

    fn turned(&mut self, id: PartitionId, turned: Turned) {
        self.revision += 1;
        let at_ms = self.moment.at_ms;
        if turned.from == PartitionSeverity::Stalled {
            self.facts.close(EventKind::HighWatermarkStalled, id, at_ms);
        }
        let Some(partition) = self.partitions.get(id) else { return };
        if turned.to == PartitionSeverity::Stalled {
            let waits_for = partition.waits_for(turned.to, &self.lives);
            let trouble = waits_for.and_then(|broker| self.facts.trouble_of(broker)).map(|fact| fact.event);
            let text = match waits_for {
                Some(broker) => format!("{}'s high watermark waits for {broker}", partition.name),
                None => format!("{}'s high watermark does not advance", partition.name),
            };
            let new = NewFact {
                event: self.facts.next_host_event(),
                cause: trouble.or(partition.isr_change.map(|told| told.event)),
                at_ms: partition.severity_since_ms,
                kind: EventKind::HighWatermarkStalled,
                text,
                broker: waits_for,
                partition: Some((id, partition.name.clone())),
                lasts: true,
            };
            self.facts.add(new);
        }
    }

    /// Adopts the newest metadata: that of the active controller or, while there is none, the newest of any broker.
    fn adopt(&mut self, snapshot: &BrokerSnapshot) {
        let newer = (snapshot.image.epoch, snapshot.image.end_offset) > (self.image.epoch, self.image.end_offset);
        // Images of one broker share what has not changed, which makes the comparison cheap. Another broker's image is only used if that
        // one is not available.
        let from = self.image_from.filter(|from| matches!(self.lives.get(from), Some(Life::Up { .. })));
        let is_due = from.is_none_or(|from| {
            from == snapshot.broker
                || self.controller == Some(snapshot.broker)
                || self
                    .brokers
                    .get(&from)
                    .is_none_or(|source| source.seen_at_ms + 1_000 < self.moment.at_ms && self.controller != Some(from))
        });
        if newer && is_due {
            self.image_from = Some(snapshot.broker);
            self.take_over(&snapshot.image);
        }
    }

    /// Replaces the metadata, and updates what depends on it.
    fn take_over(&mut self, newest: &Arc<MetadataImage>) {
        let delta = MetadataImage::diff(&self.image, newest);
        if !self.is_outside {
            self.judge(rules::decided(&self.setup.cluster, &self.image, newest, &delta));
        }
        self.image = Arc::clone(newest);
        for (id, topic) in &delta.removed_topics {
            self.partitions.remove_topic(*id);
            for number in topic.partitions.keys() {
                for trouble in [EventKind::LeaderLost, EventKind::HighWatermarkStalled] {
                    self.facts.close(trouble, PartitionId::new(*id, *number), self.moment.at_ms);
                }
            }
            self.deleted_topics.push(topic.name.clone());
        }
        let image = Arc::clone(&self.image);
        let mut min_isr: Option<(&str, i32)> = None;
        for id in &delta.partitions {
            let Some(topic) = image.topics.get(&id.topic) else { continue };
            let Some(state) = topic.partitions.get(&id.partition) else {
                self.partitions.remove_one(*id);
                continue;
            };
            let configured = match min_isr {
                Some((name, configured)) if name == topic.name => configured,
                _ => configs::min_insync_replicas(&image, &self.setup.cluster, &topic.name),
            };
            min_isr = Some((&topic.name, configured));
            let min_isr = u32::try_from(state.effective_min_isr(configured)).unwrap_or(1);
            self.decided(*id, &topic.name, state.clone(), min_isr);
        }
        if !delta.configs.is_empty() {
            self.reconfigured(&image);
        }
        self.revision += 1;
    }

    fn decided(
        &mut self,
        id: PartitionId,
        topic: &str,
        state: crate::engine::controller::record::PartitionState,
        min_isr: u32,
    ) {
        let at_ms = self.moment.at_ms;
        if self.partitions.get(id).is_none() {
            let name = PartitionName::new(topic, id.partition);
            self.partitions.add(Partition::new(id, name, state, min_isr, at_ms));
            self.change(id, |_| Some(()));
            return;
        }
        let deposed = self.change(id, |partition| {
            partition.min_isr = min_isr;
            Some(partition.decide(at_ms, state))
        });
        self.note_deposed(deposed.flatten(), at_ms);
    }

    fn note_deposed(&mut self, deposed: Option<BrokerId>, at_ms: u64) {
        if let Some(broker) = deposed.and_then(|broker| self.brokers.get_mut(&broker)) {
            broker.deposed(at_ms);
        }
    }

    fn reconfigured(&mut self, image: &MetadataImage) {
        for topic in image.topics.values() {
            let configured = configs::min_insync_replicas(image, &self.setup.cluster, &topic.name);
            for (number, state) in &topic.partitions {
                let min_isr = u32::try_from(state.effective_min_isr(configured)).unwrap_or(1);
                self.change(PartitionId::new(topic.id, *number), |partition| {
                    let is_new = partition.min_isr != min_isr;
                    partition.min_isr = min_isr;
                    is_new.then_some(())
                });
            }
        }
    }

    /// Updates the brokers' states, the controller and what depends on them.
    fn settle(&mut self) {
        let at_ms = self.moment.at_ms;
        let image = Arc::clone(&self.image);
        let mut is_changed = false;
        for broker in self.brokers.values_mut() {
            if broker.settle(at_ms, &image) {
                is_changed = true;
                if broker.state == BrokerState::Running
                    && let Some(start) = broker.fact
                {
                    self.facts.end(start, at_ms);
                }
            }
            if broker.is_back
                && broker.state == BrokerState::Running
                && self.partitions.share(broker.id).lagging == 0
                && broker.seen_at_ms > broker.since_ms
            {
                broker.is_back = false;
                is_changed = true;
            }
        }
        if is_changed {
            self.revision += 1;
            self.relive();
        }
        self.find_controller();
        self.forget_uncommitted();
    }

    /// Takes back elections that were reported and never committed.
    fn forget_uncommitted(&mut self) {
        let at_ms = self.moment.at_ms;
        for (id, since_ms) in self.ahead.clone() {
            let committed = self.image.topics.get(&id.topic).and_then(|topic| topic.partitions.get(&id.partition));
            let told = self.partitions.get(id).map(|partition| partition.state.leader_epoch);
            match (committed.cloned(), told) {
                (Some(committed), Some(told)) if told > committed.leader_epoch => {
                    if since_ms + AHEAD_MAX_MS > at_ms {
                        continue;
                    }
                    if committed.leader.is_some() {
                        self.facts.close(EventKind::LeaderLost, id, at_ms);
                    }
                    self.change(id, |partition| {
                        partition.fall_back(committed);
                        Some(())
                    });
                    self.revision += 1;
                }
                _ => {}
            }
            self.ahead.remove(&id);
        }
    }

    /// Updates the partitions after a change of the brokers' states.
    fn relive(&mut self) {
        let lives: Lives = self.brokers.iter().map(|(id, broker)| (*id, broker.life())).collect();
        if lives == self.lives {
            return;
        }
        let before = std::mem::replace(&mut self.lives, lives);
        let ids: Vec<BrokerId> = before.keys().chain(self.lives.keys()).copied().collect();
        let changed: Vec<BrokerId> = ids.into_iter().filter(|id| before.get(id) != self.lives.get(id)).collect();
        let hosted = |partition: &&Partition| partition.state.replicas.iter().any(|broker| changed.contains(broker));
        let ids: Vec<PartitionId> = self.partitions.iter().filter(hosted).map(|partition| partition.id).collect();
        for id in ids {
            self.change(id, |_| Some(()));
        }
    }

    /// The topics that were deleted since the last call.
    pub fn take_deleted_topics(&mut self) -> Vec<String> {
        std::mem::take(&mut self.deleted_topics)
    }

    /// The metadata that the views show.
    pub fn image(&self) -> &Arc<MetadataImage> {
        &self.image
    }

    /// What has changed since the last view.
    pub fn changed(&self) -> Change {
        if self.shown.0 != self.revision + self.facts.revision {
            Change::Facts
        } else if self.shown.1 != self.progress {
            Change::Progress
        } else {
            Change::Nothing
        }
    }

    /// Every broker, by id, with this many samples of its rates.
    pub fn cards(&self, samples: usize) -> Vec<BrokerCard> {
        let session_timeout_ms = self.setup.cluster.broker_session_timeout_ms;
        let expects_fence = self.expects_fence();
        let cards = self.brokers.values().filter(|broker| !broker.only_votes).map(|broker| {
            let fence_at_ms = broker.fence_at_ms(session_timeout_ms, expects_fence);
            let card = broker.card(self.partitions.share(broker.id), self.quorum_role(broker), fence_at_ms, samples);
            let card = if self.is_outside { broker.card_from_outside(card) } else { card };
            let heard_at_ms = fence_at_ms.map(|at_ms| at_ms.saturating_sub(session_timeout_ms));
            let rack = self.image.brokers.get(&broker.id).and_then(|registered| registered.rack.clone());
            BrokerCard { heard_at_ms, rack, ..card }
        });
        cards.collect()
    }

    /// The cluster at the time that was set last, as far as it is requested.
    pub fn view(&mut self, want: &ViewRequest) -> ClusterView {
        self.shown = (self.revision + self.facts.revision, self.progress);
        self.wanted = want.clone();
        let now_ms = self.moment.at_ms;
        let brokers = self.cards(want.spark_samples);
        let timeline = self.timeline(want.end_ms.unwrap_or(now_ms), want);
        ClusterView {
            at_ms: now_ms,
            wall_ms: self.moment.wall_ms,
            utc_offset_s: self.setup.utc_offset_s,
            clock: self.moment.clock,
            host: self.host_facts(),
            totals: Totals {
                bytes_in_per_s: (!self.is_outside).then(|| brokers.iter().filter_map(|card| card.bytes_in_per_s).sum()),
                bytes_out_per_s: (!self.is_outside)
                    .then(|| brokers.iter().filter_map(|card| card.bytes_out_per_s).sum()),
                ..self.partitions.totals()
            },
            rows: self.partitions.rows(want, &self.lives),
            timeline,
            situation: self.situation(),
            why: want.why.as_ref().and_then(|about| self.why(about)),
            verdict: self.verdict(),
            ledger: self.ledger.as_ref().map(|report| Ledger {
                unknown_since_ms: self.unknown_since_ms.or(report.counts.unknown_since_ms),
                ..report.counts
            }),
            faults: self.faults.iter().map(|fault| fault.active.clone()).collect(),
            // The player of lessons and the recorder fill these in.
            lesson: None,
            recorded: None,
            groups: want.groups.as_ref().map(|want| self.groups_view(want)),
            topics: (want.topics.as_ref())
                .map(|want| self.partitions.topics().view(want, &self.image, &self.setup.cluster)),
            placement: want.placement.as_ref().map(|want| topics::placement(want, &self.image)),
            wire: None,
            pipelines: want.pipelines.map(|samples| Box::new(self.pipelines(samples))),
            quorum: want.quorum.then(|| Box::new(self.quorum_view())),
            place: want.place.as_ref().and_then(|name| self.place(name)),
            xray: want.xray.as_ref().and_then(|want| self.xray_view(want)),
            link_faults: want.faults.as_ref().map(|want| Box::new(self.faults_view(want))),
            brokers,
        }
    }
}
