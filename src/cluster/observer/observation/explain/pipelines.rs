//! Explains why an application falls behind its input.
//!
//! Invariants: as in `explain`. The application's own work is invisible here, so it is named as the
//! cause only if nothing else explains the lag.

use super::{Explainer, explanation_of};
use kafkarium_base::format::{format_duration, format_thousands};
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, GroupState, Measured, PipelineApplication,
    PipelineBottleneck, TimelineEventKind,
};

/// A consumer that takes longer between two polls is busy with its records, in milliseconds.
pub(super) const PAUSE_MS: u64 = 1_000;

fn format_number(value: u64) -> String {
    format_thousands(i64::try_from(value).unwrap_or(i64::MAX))
}

impl Explainer<'_> {
    pub(crate) fn explain_application(&self, name: &str) -> Option<CausalExplanation> {
        let writes = self.producer_steps(name);
        let Some(mut explanation) = self.explain_throughput(name, !writes.is_empty()) else {
            let question = format!("What has become of the writes of {name}?");
            let mut explanation = explanation_of(question, writes);
            if explanation.steps.is_empty() {
                return None;
            }
            // A producer also waits for slow disks and links.
            self.insert_diagnoses(&mut explanation, |_| true);
            return Some(explanation);
        };
        explanation.steps.extend(writes);
        Some(explanation)
    }

    /// Why an application lags or is throttled, or that it keeps up. `None` if it has no traffic,
    /// or if it `has_account` and only writes, without a throttle.
    fn explain_throughput(&self, name: &str, has_account: bool) -> Option<CausalExplanation> {
        let pipelines = self.clients.pipeline_graph(0);
        let application = pipelines.application(name)?;
        if has_account && application.reads.is_empty() && application.throttle_ms == 0 {
            return None;
        }

        let lag_steps: Vec<_> =
            application.groups.iter().flat_map(|group| self.lag_steps(group)).collect();
        if !lag_steps.is_empty() {
            return Some(explanation_of(format!("Why does {name} lag?"), lag_steps));
        }

        let bottleneck = pipelines
            .bottleneck
            .as_ref()
            .filter(|bottleneck| bottleneck.application == application.name);
        let question = match bottleneck {
            Some(bottleneck) => format!("Why do records wait in {} for {name}?", bottleneck.topic),
            None if application.throttle_ms > 0 => format!("Why do brokers make {name} wait?"),
            None => format!("Does {name} keep up?"),
        };

        let mut explanation =
            explanation_of(question, self.throughput_steps(application, bottleneck));
        // An application that writes also waits for slow disks and links.
        self.insert_diagnoses(&mut explanation, |_| !application.writes.is_empty());
        Some(explanation)
    }

    /// What slows an application, or else its lag.
    fn throughput_steps(
        &self,
        application: &PipelineApplication,
        bottleneck: Option<&PipelineBottleneck>,
    ) -> Vec<CausalExplanationStep> {
        let mut steps = self.quota_steps(application);
        steps.extend(application.groups.iter().filter_map(|group| self.rebalance_step(group)));
        let long_pause = self.long_pause_step(application);
        // Too few members do not explain why each of them is slow.
        let is_explained = !steps.is_empty() || long_pause.is_some();
        steps.extend(
            bottleneck.and_then(|bottleneck| self.member_shortage_step(application, bottleneck)),
        );
        steps.extend(long_pause);

        if let Some(bottleneck) = bottleneck {
            if !is_explained && !bottleneck.takes_per_s.is_zero() {
                let text =
                    "Its consumers poll regularly: processing is slower than records arrive.";
                steps.push(self.present_step(TimelineEventKind::GroupStable, text));
            }
            let [takes, offered] = bottleneck.format_rates(format_number);
            let text = format!(
                "It takes {takes} records/s of {offered}, and {} wait.",
                format_number(bottleneck.waits)
            );
            steps.push(self.present_step(TimelineEventKind::HighWatermarkStalled, text));
        } else if application.throttle_ms == 0 {
            let lag = Measured::sum(application.reads.iter().map(|edge| edge.waits));
            let text = format!("Its lag is {}.", lag.describe(format_number));
            steps.push(self.present_step(TimelineEventKind::GroupStable, text));
        }
        steps
    }

    /// The quota that it has used up, if there is one.
    fn quota_steps(&self, application: &PipelineApplication) -> Vec<CausalExplanationStep> {
        if application.throttle_ms == 0 {
            return Vec::new();
        }

        let event = self.events.newest_mentioning(TimelineEventKind::Throttled, &application.name);
        let quota = event.map(|event| format!("{}.", event.text()));
        let effect = format!(
            "Brokers read nothing from it for up to {} after a request.",
            format_duration(application.throttle_ms)
        );
        quota
            .into_iter()
            .chain([effect])
            .map(|text| self.present_step(TimelineEventKind::Throttled, text))
            .collect()
    }

    /// That one of its groups rebalances, or has no coordinator.
    fn rebalance_step(&self, group: &str) -> Option<CausalExplanationStep> {
        let status = self.groups.group_status(group, &self.clients.group_lookups())?;
        let since = format_duration(self.time.at_ms.saturating_sub(status.since_ms));

        let text = match status.state {
            GroupState::Stable | GroupState::Empty => return None,
            GroupState::NoCoordinator => format!("Its group {group} has no coordinator."),
            _ => format!(
                "Its group {group} has rebalanced for {since}: w on the Groups screen (4) says why."
            ),
        };
        Some(self.present_step(TimelineEventKind::GroupRebalances, text))
    }

    /// That it has fewer members than partitions, if these take any records.
    fn member_shortage_step(
        &self,
        application: &PipelineApplication,
        bottleneck: &PipelineBottleneck,
    ) -> Option<CausalExplanationStep> {
        let partitions = self.image.topic_by_name(&bottleneck.topic)?.partitions.len();
        let subject = match application.members {
            _ if bottleneck.takes_per_s.is_zero() => return None,
            members if members == 0 || members >= partitions => return None,
            1 => "One member reads".to_owned(),
            members => format!("{members} members read"),
        };

        let text = format!(
            "{subject} {partitions} partitions: as many as {partitions} could share the work."
        );
        Some(self.present_step(TimelineEventKind::Mark, text))
    }

    fn long_pause_step(&self, application: &PipelineApplication) -> Option<CausalExplanationStep> {
        let pause = format_duration(application.pause_ms);
        let text = format!("A consumer took {pause} to process a fetch before its next poll.");
        (application.pause_ms >= PAUSE_MS)
            .then(|| self.present_step(TimelineEventKind::Suspended, text))
    }
}
