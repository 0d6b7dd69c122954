//! The view of an incident that is not solved yet.
//!
//! Invariant: it has what an operator can observe, and neither the injected faults nor a diagnosis.

use super::{
    CausalExplanation, CausalExplanationStep, ChartSubject, ClusterView, ExplanationSubject,
    GroupLagTrend, HostCapabilities, ProducerSummary, TimelineEventKind,
};
use crate::lesson_model::LessonFocus;
use std::sync::Arc;

impl TimelineEventKind {
    /// Whether the event is something that was done to the cluster, and not the cluster's reaction.
    pub fn is_intervention(self) -> bool {
        use TimelineEventKind as Kind;
        let is_of_process = matches!(
            self,
            Kind::BrokerDied
                | Kind::BrokerSilent
                | Kind::BrokerStopped
                | Kind::Suspended
                | Kind::Resumed
        );
        let is_of_device = matches!(
            self,
            Kind::LinkCut | Kind::LinkSlow | Kind::LinkLossy | Kind::DiskSlow | Kind::DiskFault
        );
        is_of_process
            || is_of_device
            || matches!(self, Kind::Healed | Kind::Clock | Kind::Access | Kind::Mark)
    }

    /// Whether the event may give away the cause of an incident.
    pub(crate) fn reveals_cause(self) -> bool {
        use TimelineEventKind as Kind;
        self.is_intervention()
            || matches!(self, Kind::Throttled | Kind::ConfigChanged | Kind::RecordsDeleted)
            || matches!(self, Kind::ProblemBegan | Kind::ProblemEnded)
    }
}

impl ExplanationSubject {
    /// What `w` explains in the replay of an incident with this focus.
    pub fn for_focus(focus: &LessonFocus) -> ExplanationSubject {
        match focus {
            LessonFocus::Group(name) => ExplanationSubject::Group(Arc::clone(name)),
            _ => ExplanationSubject::Headline,
        }
    }
}

impl ClusterView {
    /// Removes faults and diagnoses. `explain` is the subject of the requested explanation.
    pub fn conceal_causes(&mut self, explain: Option<&ExplanationSubject>) {
        self.faults = Vec::new();
        self.link = None;
        self.link_traffic = super::LinkTrafficTable::default();
        for card in self.brokers.iter_mut().chain(&mut self.controllers) {
            card.faults.clear();
        }
        self.conceal_own_clients();

        self.health.failover = None;
        self.health.diagnoses = Vec::new();
        self.health.lagging = Vec::new();
        self.health.throttled = None;
        self.health.stale_leader = None;
        if let Some(topic) = &mut self.scene {
            topic.old_leaders.clear();
        }
        for group in self.group_summaries.iter_mut().flat_map(|groups| &mut groups.rows) {
            group.cause = None;
            group.trend = group.trend.max(GroupLagTrend::Grows);
        }

        // A member's throttle time stays on the Groups screen, where the learner has to find it.
        for application in self.pipelines.iter_mut().flat_map(|graph| &mut graph.applications) {
            application.throttle_ms = 0;
        }
        if let Some(page) = &mut self.application {
            page.application.throttle_ms = 0;
        }
        self.timeline.events.retain(|event| !event.kind.reveals_cause());
        if let Some(list) = &mut self.event_list {
            list.rows.retain(|event| !event.kind.reveals_cause());
            list.selected.take_if(|(_, event)| event.kind.reveals_cause());
        }

        self.host.can = HostCapabilities {
            faults: false,
            rewind: false,
            step: false,
            demo: false,
            ..self.host.can
        };

        let text = "That is yours to find out. On screen 9, i gives a hint.".to_owned();
        let step = CausalExplanationStep {
            at_ms: self.at_ms,
            kind: TimelineEventKind::Mark,
            text,
            expected: false,
        };
        self.explanation = explain.map(|about| CausalExplanation {
            about: about.clone(),
            question: "What is the cause of the incident?".to_owned(),
            steps: vec![step],
            truncated: false,
        });
    }

    /// Lists the loads like any other producer, without their settings, and removes the consumers.
    fn conceal_own_clients(&mut self) {
        let activity = &mut self.client_activity;
        for client in std::mem::take(&mut self.own_clients) {
            // Only a view that was requested with producers has their charts.
            let chart = ChartSubject::Rate(Arc::clone(&client.name));
            if client.group.is_none() && activity.charts.contains_key(&chart) {
                activity.producers.push(ProducerSummary {
                    client_ids: vec![client.client_id()],
                    application: client.name,
                    topics: client.topics.into_iter().map(Arc::from).collect(),
                    records_per_s: client.acked_per_s,
                });
            }
        }
        activity.producers.sort_by(|one, other| one.application.cmp(&other.application));
    }
}
