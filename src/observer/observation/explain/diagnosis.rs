//! Adds diagnoses to explanations: the causes that no event reports, such as a slow disk or a silent link.

use super::Explainer;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ClusterProblemDiagnosis, DiagnosisCause, TimelineEventKind,
};

/// The kind of event whose symbol stands for a cause.
fn event_kind(cause: DiagnosisCause) -> TimelineEventKind {
    match cause {
        DiagnosisCause::DiskFailed | DiagnosisCause::DiskFull | DiagnosisCause::DiskDamaged => {
            TimelineEventKind::DiskFault
        }
        DiagnosisCause::BrokerDown | DiagnosisCause::BrokerUnreachable => TimelineEventKind::BrokerDied,
        DiagnosisCause::LinkDown | DiagnosisCause::ClientLinkDown => TimelineEventKind::LinkCut,
        DiagnosisCause::LinkLosesMessages => TimelineEventKind::LinkLossy,
        DiagnosisCause::SlowDisk => TimelineEventKind::DiskSlow,
        DiagnosisCause::SlowLink | DiagnosisCause::SlowClientLink => TimelineEventKind::LinkSlow,
        DiagnosisCause::NoLeader => TimelineEventKind::LeaderLost,
        DiagnosisCause::Rebalances | DiagnosisCause::NoMember => TimelineEventKind::GroupRebalances,
        DiagnosisCause::NotEnoughReplicas => TimelineEventKind::IsrShrunk,
        DiagnosisCause::TlsHandshakeFailed | DiagnosisCause::LoginFailed | DiagnosisCause::AccessDenied => {
            TimelineEventKind::Access
        }
        DiagnosisCause::Quota => TimelineEventKind::Throttled,
        _ => TimelineEventKind::Mark,
    }
}

/// The cause, the suspects and the details, without the symptom.
fn cause_step(diagnosis: &ClusterProblemDiagnosis) -> CausalExplanationStep {
    let text = diagnosis.sentences().skip(1).collect::<Vec<_>>().join(" ");
    CausalExplanationStep { at_ms: diagnosis.since_ms, kind: event_kind(diagnosis.cause), text, expected: false }
}

impl Explainer<'_> {
    fn symptom_step(&self, diagnosis: &ClusterProblemDiagnosis) -> CausalExplanationStep {
        let at_ms = self.time.at_ms;
        let kind = TimelineEventKind::HighWatermarkStalled;
        CausalExplanationStep { at_ms, kind, text: diagnosis.symptom.clone(), expected: false }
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

    /// Puts the relevant causes before the events that follow from them. Returns whether there are any.
    pub(super) fn prepend_diagnoses(
        &self,
        explanation: &mut CausalExplanation,
        is_relevant: impl Fn(&ClusterProblemDiagnosis) -> bool,
    ) -> bool {
        let found: Vec<ClusterProblemDiagnosis> =
            self.diagnoses_beyond_events().into_iter().filter(is_relevant).collect();
        let (certain, uncertain): (Vec<&ClusterProblemDiagnosis>, Vec<&ClusterProblemDiagnosis>) =
            found.iter().partition(|one| one.is_certain);
        // A cause is measured a moment after its first effect.
        let first_ms = explanation.steps.first().map_or(u64::MAX, |step| step.at_ms);
        let causes = certain
            .into_iter()
            .map(cause_step)
            .map(|step| CausalExplanationStep { at_ms: step.at_ms.min(first_ms), ..step });
        explanation.steps.splice(0..0, causes);
        // Suspects are a conclusion, so they follow what was observed.
        let observed = explanation.steps.iter().take_while(|step| !step.expected).count();
        let conclusions =
            uncertain.into_iter().map(|one| CausalExplanationStep { at_ms: self.time.at_ms, ..cause_step(one) });
        explanation.steps.splice(observed..observed, conclusions);
        !found.is_empty()
    }

    /// The diagnoses and their symptoms, while no partition has a problem to explain.
    pub(super) fn explain_diagnoses(&self) -> Option<CausalExplanation> {
        let worst = self.diagnoses_beyond_events().into_iter().next()?;
        let mut explanation = self.build_explanation("What is wrong with the cluster?".to_owned(), None, None);
        explanation.steps.push(self.symptom_step(&worst));
        self.prepend_diagnoses(&mut explanation, |_| true);
        Some(explanation)
    }

    /// What clients get, and why.
    pub(super) fn explain_client_diagnosis(&self, diagnosis: &ClusterProblemDiagnosis) -> CausalExplanation {
        let earlier = match diagnosis.cause {
            // Denials name the ACL that would allow the request.
            DiagnosisCause::AccessDenied => self.explain_denials().or_else(|| self.explain_faults()),
            DiagnosisCause::Paused => self.explain_worst_problem(),
            _ => self.explain_faults(),
        };
        let mut explanation = self.build_explanation("What do clients get?".to_owned(), None, None);
        explanation.steps.extend(earlier.into_iter().flat_map(|earlier| earlier.steps));
        self.append_diagnosis(&mut explanation, diagnosis);
        explanation
    }

    /// Adds a symptom and its cause after the observed steps.
    pub(super) fn append_diagnosis(&self, explanation: &mut CausalExplanation, diagnosis: &ClusterProblemDiagnosis) {
        let observed = explanation.steps.iter().take_while(|step| !step.expected).count();
        let cause = CausalExplanationStep { at_ms: self.time.at_ms, ..cause_step(diagnosis) };
        explanation.steps.splice(observed..observed, [self.symptom_step(diagnosis), cause]);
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
            format!("{broker} fetches them again from the leader of {name}, and joins the ISR when it has all.")
        };
        let kind = if loss.is_permanent { TimelineEventKind::RecordsLost } else { TimelineEventKind::DiskFault };
        let next = CausalExplanationStep { at_ms: self.time.at_ms, kind, text, expected: !loss.is_permanent };
        Some(self.build_explanation(format!("Why does {broker} lack records of {name}?"), Some(loss.event), Some(next)))
    }
}
