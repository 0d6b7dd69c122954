//! Judges the times of events: on the timeline, and in the steps of an explanation.
//!
//! Not here: events that change nothing in the cluster's health, such as a mark or a new setting.

use super::conditions::{
    is_out_of_service, is_silent, may_get_no_answer_from_controller, may_stall,
};
use super::history::PastEvent;
use super::judge::Judge;
use super::truth::Truth;
use crate::world::SimProcessState;
use kafkarium_engine::observe::{EventKind, GroupCoordinatorEvent, QuorumRole};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{ClusterView, PartitionName, TimelineEvent, TimelineEventKind as Kind};
use std::ops::RangeInclusive;

/// How far the time of an event may be off, in milliseconds: brokers report their state ten times a
/// second, and messages take time.
const PRECISION_MS: u64 = 300;

/// What a console says has happened.
#[derive(Debug)]
struct ShownEvent<'a> {
    kind: Kind,
    broker: Option<BrokerId>,
    partition: Option<&'a PartitionName>,
    /// It happened in this range, in milliseconds.
    time_ms: RangeInclusive<u64>,
}

impl Judge<'_> {
    /// Judges the time of each new event on the timeline, and of each past step of the explanation.
    pub(super) fn judge_times(&mut self, view: &ClusterView) {
        for event in &view.timeline.events {
            if self.verdicts.judged_events.insert(event.id) {
                let time_ms = self.time_range(event.since_ms, event.at_ms);
                let shown = ShownEvent {
                    kind: event.kind,
                    broker: event.broker,
                    partition: event.partition.as_ref(),
                    time_ms,
                };
                self.judge_time("time of an event", &event.text, &shown);
            }
        }
        self.judge_outages(&view.timeline.events);

        // A step at the present time describes a state, and its kind only chooses a symbol.
        let steps = view.explanation.iter().flat_map(|explanation| &explanation.steps);
        for step in steps.filter(|step| !step.expected && step.at_ms < view.at_ms) {
            // An attached console has the start of the range only in the text. The timeline has it
            // for the same event.
            let time_ms = self.time_range((!self.tolerances.is_hosted).then_some(0), step.at_ms);
            let shown = ShownEvent { kind: step.kind, broker: None, partition: None, time_ms };

            // The same symbol stands for a committed offset that does not move.
            let has_lag = |truth: &Truth| {
                let mut lags = truth.groups.keys().filter_map(|name| truth.group_lag(name));
                lags.any(|lag| lag.end.end() > lag.position.start())
            };
            let then = self.history.period(*shown.time_ms.start(), *shown.time_ms.end());
            if step.kind != Kind::HighWatermarkStalled || !then.any(has_lag) {
                self.judge_time("time in an explanation", &step.text, &shown);
            }
        }
    }

    /// Without a start of its own, the time of an attached console is when it noticed the event.
    fn time_range(&self, since_ms: Option<u64>, at_ms: u64) -> RangeInclusive<u64> {
        let delay_ms = if self.tolerances.is_hosted { 0 } else { self.tolerances.finding_ms };
        since_ms.unwrap_or(at_ms.saturating_sub(delay_ms)).saturating_sub(PRECISION_MS)
            ..=at_ms + PRECISION_MS
    }

    fn judge_time(&mut self, kind: &'static str, text: &str, shown: &ShownEvent<'_>) {
        if let Some(has_happened) = self.has_happened(shown) {
            self.check(kind, text, shown, has_happened);
        }
    }

    /// A broker has an ongoing outage on the timeline exactly while it is down.
    fn judge_outages(&mut self, events: &[TimelineEvent]) {
        let is_outage = |event: &&TimelineEvent| {
            event.ongoing
                && matches!(
                    event.kind,
                    Kind::BrokerDied | Kind::BrokerSilent | Kind::BrokerStopped | Kind::Suspended
                )
        };
        let is_hosted = self.tolerances.is_hosted;

        for &id in self.now().nodes.keys() {
            let outage = events.iter().filter(is_outage).find(|event| event.broker == Some(id));
            if let Some(outage) = outage {
                let is_down =
                    |truth: &Truth| if is_hosted { !truth.runs(id) } else { is_silent(truth, id) };
                self.check("ongoing outage", id, &outage.text, self.just_now().any(is_down));
            }
            self.require("missing outage", id, outage.is_some(), |truth| {
                is_hosted && !truth.runs(id)
            });
        }
    }

    /// Whether an event has happened in its range of time. Returns `None` for the kinds that say
    /// nothing about the cluster's health.
    fn has_happened(&self, shown: &ShownEvent<'_>) -> Option<bool> {
        let (from_ms, until_ms) = shown.time_ms.clone().into_inner();
        let then = self.history.period(from_ms, until_ms);
        let is_hosted = self.tolerances.is_hosted;
        let is_meant = |id: BrokerId| shown.broker.is_none_or(|broker| broker == id);
        let node_was = |holds: &dyn Fn(&Truth, BrokerId) -> bool| {
            then.any(|truth| truth.nodes.keys().any(|id| is_meant(*id) && holds(truth, *id)))
        };
        let has_exit = || {
            self.history
                .exits
                .iter()
                .any(|exit| is_meant(exit.node) && shown.time_ms.contains(&exit.at_ms))
        };

        // A fault is measured by its effects, which come later. It is never dated before it began.
        let until_then =
            self.history.period(from_ms.saturating_sub(self.tolerances.finding_ms), until_ms);

        Some(match shown.kind {
            // Without a broker, it is about a consumer that a command has slowed down.
            Kind::Suspended | Kind::Resumed if shown.broker.is_none() => return None,
            // A client knows of a dedicated controller only through brokers, and notices their
            // return late.
            Kind::BrokerDied | Kind::BrokerSilent if !is_hosted => {
                let is_controller = shown
                    .broker
                    .is_some_and(|id| self.now().node_is(id, |node| node.is_dedicated_controller));
                let was_unobservable = |id| until_then.any(|truth| !truth.is_observable(id));
                node_was(&is_silent)
                    || (is_controller && self.now().brokers().all(was_unobservable))
            }
            Kind::BrokerUp if !is_hosted => node_was(&|truth, id| truth.runs(id)),
            // A broker that resumes before it is fenced is up without any event.
            Kind::BrokerUp => self.has_returned_to_service(shown) || self.has_event(shown),
            Kind::GroupStable => self.had_stable_group(shown),
            Kind::BrokerDied => has_exit(),
            Kind::BrokerStopped => {
                has_exit() || node_was(&|truth, id| truth.nodes[&id].is_stopping)
            }
            Kind::BrokerStarting | Kind::Resumed => {
                node_was(&|truth, id| truth.nodes[&id].power != SimProcessState::Off)
            }
            Kind::Suspended => {
                node_was(&|truth, id| truth.nodes[&id].power == SimProcessState::Suspended)
            }
            Kind::LinkCut | Kind::LinkSlow | Kind::LinkLossy => {
                until_then.any(Truth::has_faulty_link)
            }
            Kind::DiskSlow => {
                until_then.any(|truth| truth.nodes.values().any(|node| node.has_faulty_disk))
            }
            Kind::ControllerLost if is_hosted => then.any(|truth| !truth.has_working_quorum()),
            Kind::ControllerLost => then.any(may_get_no_answer_from_controller),
            Kind::HighWatermarkStalled => self.had_stall(shown),
            // A client sees a decision of the controller only in the metadata.
            Kind::LeaderElected
            | Kind::LeaderLost
            | Kind::Fenced
            | Kind::IsrShrunk
            | Kind::IsrExpanded => self.has_event(shown) || self.has_commit(shown),
            // The leader of the quorum answers clients only once it is active.
            Kind::ControllerElected => {
                let is_active = |truth: &Truth| truth.controller.is_some_and(is_meant);
                self.has_event(shown) || (!is_hosted && then.any(is_active) && !then.all(is_active))
            }
            Kind::CandidateStands | Kind::Truncated => self.has_event(shown),
            _ => return None,
        })
    }

    /// Whether the samples of that time have the broker first out of service, and then up.
    fn has_returned_to_service(&self, shown: &ShownEvent<'_>) -> bool {
        let then = self.history.period(*shown.time_ms.start(), *shown.time_ms.end());
        let is_meant = |id: BrokerId| shown.broker.is_none_or(|broker| broker == id);

        then.any(|last| {
            let was_out = |id: BrokerId| {
                then.any(|truth| truth.at_ms < last.at_ms && is_out_of_service(truth, id))
            };
            let is_up = |id: BrokerId| {
                !is_out_of_service(last, id)
                    || (last.is_observable(id) && last.fencing(id).next() == Some(false))
            };
            last.nodes.keys().any(|id| is_meant(*id) && is_up(*id) && was_out(*id))
        })
    }

    /// Whether a group became stable at that time, or was stable or empty already. A console dates
    /// such a state from when it first saw the group.
    fn had_stable_group(&self, shown: &ShownEvent<'_>) -> bool {
        let then = self.history.period(*shown.time_ms.start(), *shown.time_ms.end());
        if then
            .any(|truth| truth.groups.values().any(|group| group.is_stable || group.members == 0))
        {
            return true;
        }

        self.history.events.iter().any(|event| {
            shown.time_ms.contains(&event.at_ms)
                && matches!(event.kind, EventKind::Group(GroupCoordinatorEvent::Stable { .. }))
        })
    }

    /// Whether a high watermark was below the log end at that time.
    fn had_stall(&self, shown: &ShownEvent<'_>) -> bool {
        // A stall begins between two samples.
        let period = self
            .history
            .period(*shown.time_ms.start(), shown.time_ms.end() + self.tolerances.view_interval_ms);
        period.any(|truth| {
            let mut names = truth.partition_names().into_iter();
            names.any(|name| {
                shown.partition.is_none_or(|one| *one == name) && truth.may_be(&name, may_stall)
            })
        })
    }

    /// Whether the metadata has got such a change at that time. A client sees it only when a broker
    /// has applied it.
    fn has_commit(&self, shown: &ShownEvent<'_>) -> bool {
        let (from_ms, until_ms) = shown.time_ms.clone().into_inner();
        let is_applied = |truth: &&Truth| {
            self.tolerances.is_hosted || truth.nodes.values().all(|node| !node.has_old_metadata)
        };
        let applied_ms = self
            .history
            .period(0, from_ms)
            .samples()
            .find(is_applied)
            .map_or(0, |truth| truth.at_ms);

        let period = self.history.period(applied_ms, until_ms);
        period
            .samples()
            .zip(period.samples().skip(1))
            .any(|(after, before)| commits_change(before, after, shown))
    }

    /// Whether a broker has reported such an event at that time.
    fn has_event(&self, shown: &ShownEvent<'_>) -> bool {
        let is_meant = |id: BrokerId| shown.broker.is_none_or(|broker| broker == id);
        let is_named = |id: PartitionId| {
            shown
                .partition
                .is_none_or(|name| self.ever().any(|truth| truth.may_be(name, |one| one.id == id)))
        };

        let events =
            self.history.events.iter().filter(|event| shown.time_ms.contains(&event.at_ms));
        events.filter_map(describe).any(|event| {
            event.kind == shown.kind
                && event.broker.is_none_or(is_meant)
                && event.partition.is_none_or(is_named)
        })
    }
}

/// Whether the committed metadata of two samples differs by an event.
fn commits_change(before: &Truth, after: &Truth, shown: &ShownEvent<'_>) -> bool {
    let is_meant = |id: BrokerId| shown.broker.is_none_or(|broker| broker == id);
    if shown.kind == Kind::Fenced {
        return after.brokers().any(|id| {
            is_meant(id)
                && before.fencing(id).next() == Some(false)
                && after.fencing(id).next() == Some(true)
        });
    }

    let mut names = after
        .partition_names()
        .into_iter()
        .filter(|name| shown.partition.is_none_or(|one| one == name));
    names.any(|name| {
        let [Some(old), Some(new)] =
            [before, after].map(|truth| truth.partition(&name).first().map(|one| one.state))
        else {
            return false;
        };

        match shown.kind {
            Kind::LeaderElected => {
                new.leader_epoch > old.leader_epoch && new.leader.is_some_and(is_meant)
            }
            Kind::LeaderLost => new.leader_epoch > old.leader_epoch && new.leader.is_none(),
            Kind::IsrShrunk => old.isr.iter().any(|id| !new.isr.contains(id)),
            _ => new.isr.iter().any(|id| !old.isr.contains(id)),
        }
    })
}

/// An event of a broker in the terms of the timeline.
struct TrueEvent {
    kind: Kind,
    broker: Option<BrokerId>,
    partition: Option<PartitionId>,
}

/// Translates an event of a broker. Returns `None` if no time on the timeline is judged by it.
fn describe(event: &PastEvent) -> Option<TrueEvent> {
    let reporter = Some(event.reporter);
    let (kind, broker, partition) = match event.kind {
        EventKind::BrokerUnfenced { broker } => (Kind::BrokerUp, Some(broker), None),
        EventKind::BrokerFenced { broker, .. } => (Kind::Fenced, Some(broker), None),
        EventKind::LeaderElected { partition, leader: None, .. } => {
            (Kind::LeaderLost, None, Some(partition))
        }
        EventKind::LeaderElected { partition, leader, .. } => {
            (Kind::LeaderElected, leader, Some(partition))
        }
        EventKind::QuorumRole { to: QuorumRole::Leader, .. } => {
            (Kind::ControllerElected, reporter, None)
        }
        EventKind::QuorumRole { to: QuorumRole::Candidate, .. } => {
            (Kind::CandidateStands, reporter, None)
        }
        EventKind::IsrChanged { partition, shrunk: true, .. } => {
            (Kind::IsrShrunk, None, Some(partition))
        }
        EventKind::IsrChanged { partition, .. } => (Kind::IsrExpanded, None, Some(partition)),
        EventKind::Truncated { partition, .. } => (Kind::Truncated, reporter, Some(partition)),
        _ => return None,
    };
    Some(TrueEvent { kind, broker, partition })
}
