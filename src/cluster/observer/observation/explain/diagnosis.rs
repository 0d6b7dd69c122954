//! Adds diagnoses to explanations: the causes that no event reports, such as a slow disk or a
//! silent link.

use super::{Explainer, explanation_of, observed_step};
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ClientErrorKey, ClusterProblemDiagnosis,
    DiagnosisCause, TimelineEventKind,
};

/// A stall that began at most this long before a cause was measured counts as its effect, in
/// milliseconds. The cause then takes the time of the stall, so this is also the error of that
/// time.
const MEASUREMENT_DELAY_MS: u64 = 250;

/// The kind of event whose symbol stands for a cause.
fn event_kind(cause: DiagnosisCause) -> TimelineEventKind {
    match cause {
        DiagnosisCause::DiskFailed | DiagnosisCause::DiskFull | DiagnosisCause::DiskDamaged => {
            TimelineEventKind::DiskFault
        }
        DiagnosisCause::BrokerDown => TimelineEventKind::BrokerDied,
        DiagnosisCause::BrokerUnreachable => TimelineEventKind::BrokerSilent,
        DiagnosisCause::LinkDown | DiagnosisCause::ClientLinkDown => TimelineEventKind::LinkCut,
        DiagnosisCause::LinkLosesMessages => TimelineEventKind::LinkLossy,
        DiagnosisCause::SlowDisk => TimelineEventKind::DiskSlow,
        DiagnosisCause::SlowLink | DiagnosisCause::SlowClientLink => TimelineEventKind::LinkSlow,
        DiagnosisCause::NoLeader => TimelineEventKind::LeaderLost,
        DiagnosisCause::Rebalances | DiagnosisCause::NoMember => TimelineEventKind::GroupRebalances,
        DiagnosisCause::NotEnoughReplicas => TimelineEventKind::IsrShrunk,
        DiagnosisCause::TlsHandshakeFailed
        | DiagnosisCause::LoginFailed
        | DiagnosisCause::AccessDenied => TimelineEventKind::Access,
        DiagnosisCause::Quota => TimelineEventKind::Throttled,
        _ => TimelineEventKind::Mark,
    }
}

/// The cause, the suspects and the details, without the symptom.
pub(super) fn cause_step(diagnosis: &ClusterProblemDiagnosis) -> CausalExplanationStep {
    let text = diagnosis.sentences().skip(1).collect::<Vec<_>>().join(" ");
    observed_step(diagnosis.since_ms, event_kind(diagnosis.cause), text)
}

/// The number of steps before the first expected one.
fn observed_count(explanation: &CausalExplanation) -> usize {
    explanation.steps.iter().take_while(|step| !step.expected).count()
}

/// Inserts a measured cause at its own time, before its effects.
fn insert_cause(explanation: &mut CausalExplanation, mut cause: CausalExplanationStep) {
    use TimelineEventKind::{BrokerUp, Healed, HighWatermarkStalled, IsrExpanded, Resumed};

    // Only a stall can begin before its cause is measured. Every other effect takes a timeout.
    let delay_ms = |step: &CausalExplanationStep| {
        if step.kind == HighWatermarkStalled { MEASUREMENT_DELAY_MS } else { 0 }
    };
    let is_earlier =
        |step: &&CausalExplanationStep| !step.expected && step.at_ms + delay_ms(step) < cause.at_ms;
    let mut index = explanation.steps.iter().take_while(is_earlier).count();

    // A chain of events can reach back into an earlier problem. If that had ended, it explains
    // nothing.
    let is_recovery = |step: &CausalExplanationStep| {
        matches!(step.kind, BrokerUp | Healed | IsrExpanded | Resumed)
    };
    if let Some(recovery) = explanation.steps[..index].iter().rposition(is_recovery) {
        explanation.steps.drain(..=recovery);
        explanation.truncated = false;
        index -= recovery + 1;
    }

    if let Some(effect) = explanation.steps.get(index).filter(|step| !step.expected) {
        cause.at_ms = cause.at_ms.min(effect.at_ms);
    }
    explanation.steps.insert(index, cause);
}

impl Explainer<'_> {
    pub(super) fn symptom_step(
        &self,
        diagnosis: &ClusterProblemDiagnosis,
    ) -> CausalExplanationStep {
        self.present_step(TimelineEventKind::HighWatermarkStalled, &diagnosis.symptom)
    }

    /// The diagnoses that say more than the events of a chain do.
    fn diagnoses_beyond_events(&self) -> Vec<ClusterProblemDiagnosis> {
        let mut found = self.diagnoser.cluster_diagnoses();
        found.retain(|one| match one.cause {
            DiagnosisCause::BrokerDown => !one.is_certain,
            cause => !matches!(cause, DiagnosisCause::DiskDamaged | DiagnosisCause::CatchingUp),
        });
        found
    }

    /// Puts the relevant causes before the events that follow from them. Returns whether there are
    /// any.
    pub(super) fn insert_diagnoses(
        &self,
        explanation: &mut CausalExplanation,
        is_relevant: impl Fn(&ClusterProblemDiagnosis) -> bool,
    ) -> bool {
        let mut found = self.diagnoses_beyond_events();
        found.retain(is_relevant);

        // Of causes that began together, the worst ends up first.
        for diagnosis in found.iter().rev().filter(|one| one.is_certain) {
            insert_cause(explanation, cause_step(diagnosis));
        }

        // Suspects are a conclusion, so they follow what was observed.
        let uncertain = found.iter().filter(|one| !one.is_certain);
        let conclusions = uncertain
            .map(|one| CausalExplanationStep { at_ms: self.time.at_ms, ..cause_step(one) });
        let index = observed_count(explanation);
        explanation.steps.splice(index..index, conclusions);
        !found.is_empty()
    }

    /// The diagnoses and their symptoms, while no partition has a problem to explain.
    pub(super) fn explain_diagnoses(&self) -> Option<CausalExplanation> {
        let worst = self.diagnoses_beyond_events().into_iter().next()?;
        let mut explanation =
            explanation_of("What is wrong with the cluster?", vec![self.symptom_step(&worst)]);
        self.insert_diagnoses(&mut explanation, |_| true);
        Some(explanation)
    }

    /// What clients get, and why.
    pub(super) fn explain_client_diagnosis(
        &self,
        diagnosis: &ClusterProblemDiagnosis,
    ) -> CausalExplanation {
        let earlier = match diagnosis.cause {
            // Denials name the ACL that would allow the request.
            DiagnosisCause::AccessDenied => {
                self.explain_denials().or_else(|| self.explain_faults())
            }
            DiagnosisCause::Paused => {
                self.explain_present_problem().or_else(|| self.explain_faults())
            }
            _ => self.explain_faults(),
        };

        let steps = earlier.map(|earlier| earlier.steps).unwrap_or_default();
        let mut explanation = explanation_of("What do clients get?", steps);
        self.append_diagnosis(&mut explanation, diagnosis);
        explanation
    }

    /// One error of a client, and then all other recent ones; `None` if it is forgotten.
    pub(super) fn explain_client_errors(
        &self,
        first: &ClientErrorKey,
    ) -> Option<CausalExplanation> {
        let error = self.client_errors.series.iter().find(|error| error.key == *first)?;
        let mut explanation =
            self.explain_client_diagnosis(&self.diagnoser.diagnose_client_error(error));

        for other in self.diagnoser.recent_client_errors().iter().filter(|one| one.key != *first) {
            self.append_diagnosis(&mut explanation, &self.diagnoser.diagnose_client_error(other));
        }
        Some(explanation)
    }

    /// Adds a symptom and its cause after the observed steps.
    pub(super) fn append_diagnosis(
        &self,
        explanation: &mut CausalExplanation,
        diagnosis: &ClusterProblemDiagnosis,
    ) {
        let index = observed_count(explanation);
        let cause = CausalExplanationStep { at_ms: self.time.at_ms, ..cause_step(diagnosis) };
        explanation.steps.splice(index..index, [self.symptom_step(diagnosis), cause]);
    }

    /// The lag of a group and its cause; none if the group keeps up.
    pub(super) fn lag_steps(&self, group: &str) -> Vec<CausalExplanationStep> {
        let Some(lagging) = self.diagnoser.diagnose_lag(group) else { return Vec::new() };
        vec![self.symptom_step(&lagging.diagnosis), cause_step(&lagging.diagnosis)]
    }

    /// The causes of the disk loss in the headline.
    pub(super) fn explain_disk_loss(&self) -> Option<CausalExplanation> {
        let (partition, loss) = self.brokers.disk_losses().worst(self.time.at_ms)?;
        let name = &self.partitions.get(partition)?.name;
        let broker = loss.event.broker;

        let text = if loss.is_permanent {
            format!("No other replica of {name} is complete: {broker} leads with what it has.")
        } else {
            format!(
                "{broker} fetches them again from the leader of {name}, and joins the ISR when it \
                 has all."
            )
        };
        let kind = if loss.is_permanent {
            TimelineEventKind::RecordsLost
        } else {
            TimelineEventKind::DiskFault
        };
        let next = CausalExplanationStep {
            at_ms: self.time.at_ms,
            kind,
            text,
            expected: !loss.is_permanent,
        };
        Some(self.build_explanation(
            format!("Why does {broker} lack records of {name}?"),
            Some(loss.event),
            Some(next),
        ))
    }
}
