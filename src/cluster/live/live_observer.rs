//! The observer of a live cluster with its recording, and how events reach it.
//!
//! Invariants: events reach the observer once, in the order of the history. The observer assigns
//! the ids of host events, so it knows every cause that brokers pass on.
//!
//! Not here: the snapshots of the brokers (`observer_feed.rs`).

use crate::clock::LiveClock;
use crate::events::describe_busy_periods;
use crate::history::{
    BrokerExitReason, BrokerOrHostEvent, ClusterEvent, HostHistoryEvent, LiveClusterEventHistory,
};
use kafkarium_base::format::format_duration_compact;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{BrokerEvent, EventKind as BrokerEventKind};
use kafkarium_observer::observation::file::ClusterStateRecording;
use kafkarium_observer::observation::recorder::ClusterStateRecorder;
use kafkarium_observer::observation::{ClusterTime, HostEventDescription, Observer};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::CausalEventId;
use kafkarium_view::{BrokerState, ClusterView, TimelineEventKind, ViewRequest, ViewTimeMode};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a notice about the machine outlasts its cause. It is real time, so a notice also ends
/// while the cluster is paused.
const NOTICE_DURATION: Duration = Duration::from_secs(30);

/// A notice in the console's header, which ends by itself.
#[derive(Default)]
struct MachineNotice {
    text: String,
    ends_at: Option<Instant>,
}

impl MachineNotice {
    /// Shows a text from now on. Returns false if that only extends the notice.
    fn show(&mut self, text: String, now: Instant) -> bool {
        let is_new = self.text_at(now) != Some(&text);
        *self = MachineNotice { text, ends_at: Some(now + NOTICE_DURATION) };
        is_new
    }

    fn text_at(&self, now: Instant) -> Option<&String> {
        (now < self.ends_at?).then_some(&self.text)
    }
}

/// The observer, and how far it has been fed.
pub(crate) struct LiveObserver {
    /// Builds every view.
    pub observer: Observer,
    /// Its earlier states, once recording has begun.
    pub(super) recorder: Option<ClusterStateRecorder>,
    reported_dead_logs: Vec<ReportedLogs>,
    stall_notice: MachineNotice,
    /// It hides the notice of a stall or of a busy broker.
    advice: MachineNotice,
}

/// The logs of a dead broker that the observer got.
struct ReportedLogs {
    logs: Arc<[StoredLog]>,
    /// The end of the observer's metadata at that time.
    metadata_end_offset: i64,
}

impl LiveObserver {
    /// An observer without events.
    pub(crate) fn new(observer: Observer) -> LiveObserver {
        LiveObserver {
            observer,
            recorder: None,
            reported_dead_logs: Vec::new(),
            stall_notice: MachineNotice::default(),
            advice: MachineNotice::default(),
        }
    }

    /// Shows advice about this machine from the next refresh on. Returns whether it is new.
    pub(crate) fn show_advice(&mut self, text: String) -> bool {
        self.advice.show(text, Instant::now())
    }

    /// Records the states of the observer from now on.
    pub(crate) fn begin_recording(&mut self) {
        self.recorder.get_or_insert_default();
    }

    /// The recording up to now.
    pub(crate) fn recording(&self) -> Option<ClusterStateRecording> {
        self.recorder.as_ref().map(|recorder| recorder.to_recording(&self.observer))
    }

    /// The present, or the moment of the recording that is wanted.
    pub(crate) fn view(&mut self, request: &ViewRequest) -> ClusterView {
        let LiveObserver { observer, recorder, .. } = self;
        let past = match (recorder.as_mut(), request.at_ms) {
            (Some(recorder), Some(at_ms)) => recorder.view_at(observer, request, at_ms),
            _ => None,
        };
        past.unwrap_or_else(|| {
            let recorded = recorder.as_mut().and_then(ClusterStateRecorder::range_until_now);
            ClusterView { recorded, ..observer.view(request) }
        })
    }

    /// Reports the time and all new broker events to the observer. `newest` is the newest known
    /// metadata: events about a topic without a name wait for it.
    pub(crate) fn observe_new_events(
        &mut self,
        clock: &LiveClock,
        history: &LiveClusterEventHistory,
        newest: Option<&Arc<MetadataImage>>,
    ) {
        let mode = if clock.is_paused() {
            ViewTimeMode::Paused { stale_ms: None }
        } else {
            ViewTimeMode::Live { speed_permille: clock.speed_permille() }
        };
        let moment = ClusterTime {
            at_ms: clock.now().as_millis(),
            wall_ms: clock.wall_time(0).0,
            clock: mode,
        };
        self.observer.set_real_time(moment);

        let now = Instant::now();
        let notice = self.advice.text_at(now).or(self.stall_notice.text_at(now));
        self.observer.set_machine_notice(notice.cloned());

        let (mut events, has_gap) = history.unobserved_events();
        if let Some(index) = events.iter().position(|event| self.has_unknown_topic(event)) {
            let known = self.observer.metadata_image();
            match newest {
                Some(newest)
                    if (newest.epoch, newest.end_offset) > (known.epoch, known.end_offset) =>
                {
                    self.observer.set_metadata_image(Arc::clone(newest));
                }
                Some(_) => {}
                None => events.truncate(index),
            }
        }

        if has_gap {
            self.observer.record_event_gap();
        }
        if let Some(last) = events.last() {
            history.mark_observed(last.number);
        }
        for event in events {
            if let BrokerOrHostEvent::Broker(kind) = event.kind {
                self.observer.apply_event(&BrokerEvent {
                    id: event.id,
                    cause: event.cause,
                    at: event.at,
                    kind,
                });
            }
        }
    }

    /// Whether an event is about a topic that the observer does not know.
    fn has_unknown_topic(&self, event: &ClusterEvent) -> bool {
        let BrokerOrHostEvent::Broker(
            BrokerEventKind::LeaderElected { partition, .. }
            | BrokerEventKind::IsrChanged { partition, .. },
        ) = &event.kind
        else {
            return false;
        };
        !self.observer.metadata_image().topics.contains_key(&partition.topic)
    }

    /// Passes the logs of dead brokers to the observer. The same logs are passed again only after
    /// new metadata, which may have more partitions.
    pub(super) fn report_dead_logs(&mut self, dead_logs: Vec<(BrokerId, Arc<[StoredLog]>)>) {
        let metadata_end_offset = self.observer.metadata_image().end_offset;
        let previous = std::mem::take(&mut self.reported_dead_logs);
        for (id, logs) in dead_logs {
            let is_known = previous.iter().any(|reported| {
                Arc::ptr_eq(&reported.logs, &logs)
                    && reported.metadata_end_offset == metadata_end_offset
            });
            if !is_known {
                self.observer.apply_stored_logs(id, &logs);
            }
            self.reported_dead_logs.push(ReportedLogs { logs, metadata_end_offset });
        }
    }

    /// Records an event of the host, and returns its id.
    pub(crate) fn on_host_event(
        &mut self,
        event: &HostHistoryEvent,
        cause: Option<CausalEventId>,
    ) -> CausalEventId {
        let mut state = |broker: BrokerId, state: BrokerState| {
            self.observer.set_broker_state(broker, state, cause)
        };

        match event {
            HostHistoryEvent::BrokerStarting { broker } => state(*broker, BrokerState::Starting),
            HostHistoryEvent::BrokerRunning { broker } | HostHistoryEvent::Resumed { broker } => {
                state(*broker, BrokerState::Running)
            }
            HostHistoryEvent::BrokerStopping { broker } => state(*broker, BrokerState::Stopping),
            HostHistoryEvent::Suspended { broker } => state(*broker, BrokerState::Suspended),
            HostHistoryEvent::BrokerEnded { broker, reason } => {
                state(*broker, state_after_exit(reason))
            }

            HostHistoryEvent::Wiped { broker } => self.observer.record_disk_replacement(*broker),
            HostHistoryEvent::DiskFull { broker, .. } => {
                let text = format!("broker {broker}'s disk is full");
                self.record_host_note(TimelineEventKind::DiskFault, text, Some(*broker), cause)
            }
            HostHistoryEvent::DiskHasSpace { broker } => {
                let text = format!("broker {broker}'s disk has space");
                self.record_host_note(TimelineEventKind::Healed, text, Some(*broker), cause)
            }
            HostHistoryEvent::FaultBegan { category, text, brokers, ids } => {
                self.observer.record_fault_event(*category, text.clone(), brokers, ids.clone())
            }
            HostHistoryEvent::FaultEnded { text, broker } => {
                // The active faults show which ones are over.
                self.record_host_note(TimelineEventKind::Healed, text.clone(), *broker, cause)
            }

            HostHistoryEvent::MachineStalled { by } => {
                let by_ms = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
                let text = format!("machine stalled {}", format_duration_compact(by_ms));
                self.stall_notice.show(text.clone(), Instant::now());
                self.record_host_note(TimelineEventKind::Clock, text, None, cause)
            }
            HostHistoryEvent::BrokerBusy { broker, duration, count } => {
                let node = self.observer.node_name(*broker);
                let text = format!("{node} {}", describe_busy_periods(*duration, *count));
                self.stall_notice.show(text.clone(), Instant::now());
                self.record_host_note(TimelineEventKind::Clock, text, None, cause)
            }
            HostHistoryEvent::Paused { is_paused } => {
                let text = if *is_paused { "time is paused" } else { "time runs" };
                self.record_host_note(TimelineEventKind::Clock, text.to_owned(), None, cause)
            }
            HostHistoryEvent::Speed { permille } => {
                let text = format!("speed {}", f64::from(*permille) / 1_000.0);
                self.record_host_note(TimelineEventKind::Clock, text, None, cause)
            }

            HostHistoryEvent::ClientRefused { peer, reason } => {
                let text = format!("client {peer} refused: {reason}");
                self.record_host_note(TimelineEventKind::Mark, text, None, cause)
            }
            HostHistoryEvent::Note { text } => {
                self.record_host_note(TimelineEventKind::Mark, text.clone(), None, cause)
            }
            HostHistoryEvent::Warning { text } => self.record_host_note(
                TimelineEventKind::Mark,
                format!("warning: {text}"),
                None,
                cause,
            ),
        }
    }

    fn record_host_note(
        &mut self,
        kind: TimelineEventKind,
        text: String,
        broker: Option<BrokerId>,
        cause: Option<CausalEventId>,
    ) -> CausalEventId {
        self.observer.record_host_event(HostEventDescription {
            kind,
            text,
            broker,
            cause,
            is_ongoing: false,
        })
    }
}

fn state_after_exit(reason: &BrokerExitReason) -> BrokerState {
    match reason {
        BrokerExitReason::Stopped => BrokerState::Stopped,
        BrokerExitReason::Killed => BrokerState::Killed,
        BrokerExitReason::PowerLost => BrokerState::PowerLost,
        BrokerExitReason::Crashed { message } => BrokerState::Crashed { message: message.clone() },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_ends_half_a_minute_after_its_last_cause() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut notice = MachineNotice::default();

        assert!(notice.show("slow disk".to_owned(), at(0)));
        assert!(!notice.show("slow disk".to_owned(), at(20)), "one warning is enough");
        assert!(notice.text_at(at(49)).is_some());
        assert_eq!(notice.text_at(at(50)), None);
        assert!(notice.show("slow disk".to_owned(), at(60)));
    }
}
