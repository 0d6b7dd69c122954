//! Feeds the observer of a live cluster.
//!
//! Invariants: events reach the observer once, in the order of the history. The observer assigns the ids of host
//! events, so it knows every cause that brokers pass on.
//!
//! Not here: the resulting view (`observation`).

use crate::cluster::hosts::live::clock::LiveClock;
use crate::cluster::hosts::live::history::{Ended, Fact, FactKind, FaultSort, History, HostFact};
use crate::cluster::hosts::live::status::Phase;
use crate::cluster::hosts::live::supervisor::Supervisor;
use crate::cluster::hosts::options::Durability;
use crate::common::picture::census::Extent;
use crate::common::picture::observation::file::Recording;
use crate::common::picture::observation::recorder::Recorder;
use crate::common::picture::observation::{DiskUse, Moment, Note, Observer, found};
use crate::common::picture::view::{BrokerState, ClockMode, ClusterView, EventKind, ViewRequest};
use crate::engine::controller::image::MetadataImage;
use crate::engine::io::LogInfo;
use crate::engine::observe::{Event, EventKind as Told, Scope};
use crate::protocol::ids::BrokerId;
use crate::protocol::peer::EventId;
use crate::sorted::SortedMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The observer, and how far it has been fed.
pub struct Watch {
    /// Builds every view.
    pub observer: Observer,
    /// Its earlier states, once recording has begun.
    recorder: Option<Recorder>,
    fed: u64,
    /// Active faults, by their text.
    lasting: SortedMap<String, EventId>,
    /// The logs of dead brokers that were reported, and the end of the metadata then.
    told_of_dead: Vec<(Arc<[LogInfo]>, i64)>,
}

impl Watch {
    /// A watch without events.
    pub fn new(observer: Observer) -> Watch {
        Watch { observer, recorder: None, fed: 0, lasting: SortedMap::new(), told_of_dead: Vec::new() }
    }

    /// Records the states of the observer from now on.
    pub fn begin_recording(&mut self) {
        self.recorder.get_or_insert_default();
    }

    /// The recording up to now.
    pub fn recording(&self) -> Option<Recording> {
        self.recorder.as_ref().map(|recorder| recorder.recording(&self.observer))
    }

    /// The present, or the moment of the recording that is wanted.
    pub fn view(&mut self, want: &ViewRequest) -> ClusterView {
        let Watch { observer, recorder, .. } = self;
        let past = match (recorder.as_mut(), want.at_ms) {
            (Some(recorder), Some(at_ms)) => recorder.recall(observer, want, at_ms),
            _ => None,
        };
        past.unwrap_or_else(|| {
            let recorded = recorder.as_mut().and_then(Recorder::until_now);
            ClusterView { recorded, ..observer.view(want) }
        })
    }

    /// Reports the time and all new facts of brokers to the observer. `newest` is the newest known metadata: facts about a topic without a name wait for it.
    pub fn catch_up(&mut self, clock: &LiveClock, history: &History, newest: Option<&Arc<MetadataImage>>) {
        let mode = if clock.is_paused() {
            ClockMode::Paused { stale_ms: None }
        } else {
            ClockMode::Live { speed_permille: clock.speed_permille() }
        };
        let moment = Moment { at_ms: clock.now().as_millis(), wall_ms: clock.wall(0).0, clock: mode };
        self.observer.set_moment(moment);
        let (mut facts, has_gap) = history.after(self.fed);
        if let Some(place) = facts.iter().position(|fact| self.is_unnamed(fact)) {
            let known = self.observer.image();
            match newest {
                Some(newest) if (newest.epoch, newest.end_offset) > (known.epoch, known.end_offset) => {
                    self.observer.decide(Arc::clone(newest));
                }
                Some(_) => {}
                None => facts.truncate(place),
            }
        }
        if has_gap {
            self.observer.gap();
        }
        for fact in facts {
            self.fed = fact.number;
            if let FactKind::Broker(kind) = fact.kind {
                self.observer.event(&Event { id: fact.id, cause: fact.cause, at: fact.at, kind });
            }
        }
    }

    /// Whether a fact is about a topic that the observer does not know.
    fn is_unnamed(&self, fact: &Fact) -> bool {
        let FactKind::Broker(Told::LeaderElected { partition, .. } | Told::IsrChanged { partition, .. }) = &fact.kind
        else {
            return false;
        };
        !self.observer.image().topics.contains_key(&partition.topic)
    }

    /// Takes a fact of the host in; returns its id.
    pub fn hear(&mut self, fact: &HostFact, cause: Option<EventId>) -> EventId {
        let mut state = |broker: BrokerId, state: BrokerState| self.observer.broker_is(broker, state, cause);
        match fact {
            HostFact::BrokerStarting { broker } => state(*broker, BrokerState::Starting),
            HostFact::BrokerRunning { broker } | HostFact::Resumed { broker } => state(*broker, BrokerState::Running),
            HostFact::BrokerStopping { broker } => state(*broker, BrokerState::Stopping),
            HostFact::Suspended { broker } => state(*broker, BrokerState::Suspended),
            HostFact::BrokerEnded { broker, how } => state(*broker, ended(how)),
            HostFact::Wiped { broker } => {
                self.note(EventKind::DiskFault, format!("broker {broker}'s disk replaced"), Some(*broker), cause, false)
            }
            HostFact::FaultBegan { sort, text, brokers } => {
                let broker = brokers.first().copied().filter(|_| brokers.len() == 1);
                let note = Note { kind: shown(*sort), text: text.clone(), broker, cause, lasts: true };
                let id = self.observer.note_between(brokers, note);
                if let Some(again) = self.lasting.insert(text.clone(), id) {
                    self.observer.end(again);
                }
                id
            }
            HostFact::FaultEnded { text, broker } => {
                // The active faults show which ones are over.
                self.note(EventKind::Healed, text.clone(), *broker, cause, false)
            }
            HostFact::MachineStalled { by } => {
                let text = format!("machine stalled {:.1} s", by.as_secs_f64());
                self.observer.set_notice(Some(text.clone()));
                self.note(EventKind::Clock, text, None, cause, false)
            }
            HostFact::Paused { is_paused } => {
                let text = if *is_paused { "time is paused" } else { "time runs" };
                self.note(EventKind::Clock, text.to_owned(), None, cause, false)
            }
            HostFact::Speed { permille } => {
                let text = format!("speed {}", f64::from(*permille) / 1_000.0);
                self.note(EventKind::Clock, text, None, cause, false)
            }
            HostFact::ClientRefused { peer, reason } => {
                self.note(EventKind::Mark, format!("client {peer} refused: {reason}"), None, cause, false)
            }
            HostFact::Warning { text } => self.note(EventKind::Mark, format!("warning: {text}"), None, cause, false),
        }
    }

    fn note(
        &mut self,
        kind: EventKind,
        text: String,
        broker: Option<BrokerId>,
        cause: Option<EventId>,
        lasts: bool,
    ) -> EventId {
        self.observer.note(Note { kind, text, broker, cause, lasts })
    }

    /// Ends all faults that were reported so far.
    pub fn all_healed(&mut self) {
        for id in std::mem::take(&mut self.lasting).into_values() {
            self.observer.end(id);
        }
    }

    /// Ends the faults whose text `is_over` accepts.
    pub fn healed(&mut self, is_over: impl Fn(&str) -> bool) {
        let over: Vec<String> = self.lasting.keys().filter(|text| is_over(text)).cloned().collect();
        for text in over {
            if let Some(id) = self.lasting.remove(&text) {
                self.observer.end(id);
            }
        }
    }
}

fn ended(how: &Ended) -> BrokerState {
    match how {
        Ended::Stopped => BrokerState::Stopped,
        Ended::Killed => BrokerState::Killed,
        Ended::PowerLost => BrokerState::PowerLost,
        Ended::Crashed { message } => BrokerState::Crashed { message: message.clone() },
    }
}

fn shown(sort: FaultSort) -> EventKind {
    match sort {
        FaultSort::LinkCut => EventKind::LinkCut,
        FaultSort::LinkSlow => EventKind::LinkSlow,
        FaultSort::LinkLossy => EventKind::LinkLossy,
        FaultSort::DiskSlow => EventKind::DiskSlow,
        FaultSort::DiskFault => EventKind::DiskFault,
        FaultSort::Clock => EventKind::Clock,
        FaultSort::Access => EventKind::Access,
    }
}

impl Supervisor {
    /// Passes snapshots of all brokers to the observer: in a large cluster of what is in view, and of the rest in turn. Takes as long as the slowest broker's
    /// step, 200 ms at most.
    pub(super) fn refresh(&self) {
        self.refresh_in(Observer::next_scope);
    }

    /// The same with these groups, or with all.
    pub(super) fn refresh_groups(&self, groups: Option<Vec<Arc<str>>>) {
        self.refresh_in(|observer, id| Scope { groups: groups.clone(), ..observer.next_scope(id) });
    }

    /// The same with everything that is to be counted.
    pub(super) fn refresh_extent(&self, extent: &Extent) {
        let scope = self.host.watch().observer.scope_of(extent);
        self.refresh_in(|_, _| scope.clone());
        // A group may have committed offsets in further partitions, whose ends its lag needs.
        let wider = self.host.watch().observer.scope_of(extent);
        if scope.partitions.is_some() && wider != scope {
            self.refresh_in(|_, _| wider.clone());
        }
    }

    fn refresh_in(&self, scope: impl Fn(&mut Observer, BrokerId) -> Scope) {
        // One refresh at a time.
        let mut owners = self.round.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let ids: Vec<BrokerId> = self.slots().keys().copied().collect();
        let scopes = {
            let mut watch = self.host.watch();
            ids.into_iter().map(|id| (id, scope(&mut watch.observer, id))).collect()
        };
        let snapshots = self.snapshots(&scopes);
        let accounts = self.client_accounts(&mut owners);
        self.outsiders.store(self.count_outsiders(&owners), Ordering::Relaxed);
        let mut dead = Vec::new();
        let mut disks = Vec::new();
        for (id, slot) in self.slots().iter() {
            if matches!(slot.status.phase(), Phase::Ended(_)) && !slot.logs.is_empty() {
                dead.push((*id, Arc::clone(&slot.logs)));
            }
            disks.extend(slot.status.store().map(|store| (*id, store.bytes())));
        }
        let faults = self.shown_faults();
        let passed = self.host.passed();
        let links = self.host.with_links(|links| found::reports(links, &passed));
        let report = self.workload.ledger();
        let count = u64::from(self.options.brokers.max(1));
        let limit = self.options.memory_limit.filter(|_| self.options.durability == Durability::Memory);
        let mut watch = self.host.watch();
        let newest =
            snapshots.iter().map(|snapshot| &snapshot.image).max_by_key(|image| (image.epoch, image.end_offset));
        watch.catch_up(&self.host.clock, &self.host.history, newest);
        // The last message that was to be dropped may have been.
        watch.healed(|fault| fault.starts_with("drop ") && self.is_over(fault));
        let Watch { observer, told_of_dead, .. } = &mut *watch;
        for snapshot in &snapshots {
            observer.snapshot(snapshot);
        }
        observer.hear_of_clients(&accounts, |connection| owners.process_of(connection));
        // Repeated only after new metadata, which may have more partitions.
        let end_offset = observer.image().end_offset;
        let told = std::mem::take(told_of_dead);
        for (id, logs) in dead {
            if !told.iter().any(|(before, of)| Arc::ptr_eq(before, &logs) && *of == end_offset) {
                observer.store_of_dead(id, &logs);
            }
            told_of_dead.push((logs, end_offset));
        }
        for (id, bytes) in disks {
            observer.set_disk(id, DiskUse { bytes, limit: limit.map(|limit| limit.0 / count) });
        }
        observer.set_faults(faults);
        observer.set_links(links);
        let deleted = observer.take_deleted_topics();
        if deleted.is_empty() {
            observer.set_ledger(report);
        }
        if let Watch { observer, recorder: Some(recorder), .. } = &mut *watch {
            recorder.record(observer);
        }
        drop(watch);
        deleted.iter().for_each(|topic| self.workload.topic_deleted(topic));
    }
}
