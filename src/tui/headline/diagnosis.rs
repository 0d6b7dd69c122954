//! Headlines from diagnoses: a faulty disk or link, the problems of clients, and a group that falls behind.

use super::sentence::{
    HeadlineSeverity, HeadlineTextTone, StatusHeadline, error_span, key_hint_span, new_headline, plain_span,
    strong_span, waiting_span,
};
use crate::numbers::{format_count, format_duration};
use kafkarium_view::assessment::Finding;
use kafkarium_view::{
    ClusterProblemDiagnosis, ClusterView, DiagnosisCause, ExplanationSubject, FaultSuspect, GroupLagDiagnosis,
    PartitionName,
};

/// A problem of a disk, a link or a client.
pub(super) fn diagnosis_headline(
    view: &ClusterView,
    diagnosis: &ClusterProblemDiagnosis,
    level: HeadlineSeverity,
) -> StatusHeadline {
    match (diagnosis.cause, diagnosis.suspects.first()) {
        (DiagnosisCause::DiskFull, _) => cause_headline(diagnosis, level, "Deleting a topic frees space"),
        (DiagnosisCause::NotEnoughReplicas, Some(FaultSuspect::Partition { partition })) => {
            refused_writes_headline(view, diagnosis, partition)
        }
        (cause, _) if cause.is_of_clients() && level == HeadlineSeverity::Bad => {
            let short = vec![error_span(&diagnosis.symptom)];
            let long = vec![short[0].clone(), plain_span(format!(" {}", diagnosis.summary))];
            new_headline(cause.label().to_uppercase(), level, [short.clone(), short, long])
        }
        // The symptom of the disk or link is then a missing leader.
        _ if view.totals.no_leader > 0 => cause_headline(diagnosis, HeadlineSeverity::Bad, "w explains"),
        _ => cause_headline(diagnosis, level, "w explains"),
    }
}

/// A partition below `min.insync.replicas`.
fn refused_writes_headline(
    view: &ClusterView,
    diagnosis: &ClusterProblemDiagnosis,
    partition: &PartitionName,
) -> StatusHeadline {
    let short = vec![error_span(format!("{partition} is below min.insync.replicas."))];
    let root_cause = view.health.diagnoses.first().filter(|first| first.is_certain && first.cause != diagnosis.cause);
    let root_cause = plain_span(root_cause.map(|cause| format!(" {}", cause.summary)).unwrap_or_default());
    let medium = vec![short[0].clone(), root_cause.clone()];
    let long = vec![error_span(&diagnosis.symptom), plain_span(format!(" {}", diagnosis.summary)), root_cause];
    new_headline("WRITES REFUSED", HeadlineSeverity::Bad, [short, medium, long])
}

/// Puts a pause of real brokers first. A problem stays in the headline, because users pause to look at it.
pub(super) fn with_pause(headline: StatusHeadline, view: &ClusterView) -> StatusHeadline {
    let Some(pause) = view.health.diagnoses.iter().find(|one| one.cause == DiagnosisCause::Paused) else {
        return headline;
    };
    let symptom = waiting_span(format!("{} ", pause.symptom));
    let key = key_hint_span("Space resumes.");
    let short = vec![symptom.clone(), key.clone()];
    if headline.level == HeadlineSeverity::Good {
        let long = vec![strong_span(format!("{} ", pause.summary)), symptom, key];
        let paused = new_headline("PAUSED", HeadlineSeverity::Notice, [short, long.clone(), long]);
        return paused.with_explanation_subject(ExplanationSubject::Diagnosis(pause.cause));
    }
    let [medium, long, _] = headline.variants.map(|sentence| {
        [symptom.clone()].into_iter().chain(sentence).filter(|(tone, _)| *tone != HeadlineTextTone::Keys).collect()
    });
    new_headline("PAUSED", headline.level, [short, medium, long]).with_explanation_subject(headline.subject)
}

pub(super) fn cause_headline(
    diagnosis: &ClusterProblemDiagnosis,
    level: HeadlineSeverity,
    keys: &str,
) -> StatusHeadline {
    let (first, second) = match diagnosis.is_certain {
        true => (&diagnosis.summary, &diagnosis.symptom),
        false => (&diagnosis.symptom, &diagnosis.summary),
    };
    let first = if level == HeadlineSeverity::Bad { error_span(first) } else { strong_span(first) };
    let medium = vec![first.clone(), plain_span(format!(" {second}"))];
    let end = diagnosis
        .suspects_sentence()
        .map_or_else(|| key_hint_span(format!(" {keys}.")), |text| plain_span(format!(" {text}")));
    let long = [medium.clone(), vec![end]].concat();
    new_headline(diagnosis.cause.label().to_uppercase(), level, [vec![first], medium, long])
}

/// Adds the suspects to the headline of a symptom whose cause is not known.
pub(super) fn with_suspected_causes(mut headline: StatusHeadline, finding: &Finding) -> StatusHeadline {
    if let Some(suspects) = finding.diagnosis.as_ref().and_then(ClusterProblemDiagnosis::suspects_sentence) {
        let short = headline.variants[0].clone();
        headline.variants[1] =
            [short.clone(), vec![plain_span(" The cause is not known: w lists the suspects.")]].concat();
        headline.variants[2] = [short, vec![plain_span(format!(" {suspects}"))]].concat();
    }
    headline
}

/// The selected group of the Groups screen if it falls behind.
pub(super) fn selected_group_lag_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let selected = &view.groups.as_ref()?.detail.as_ref()?.name;
    view.health.lagging.as_ref().filter(|lagging| lagging.group == *selected).map(group_lag_headline)
}

pub(super) fn group_lag_headline(lagging: &GroupLagDiagnosis) -> StatusHeadline {
    let diagnosis = &lagging.diagnosis;
    let behind = lagging.behind_ms.filter(|ms| *ms > 0);
    let behind = behind.map_or_else(|| format!("{} records", format_count(lagging.lag)), format_duration);
    let subject = waiting_span(format!("{} is {behind} behind", lagging.group));
    let label = diagnosis.cause.label();
    let doubt = if diagnosis.is_certain { "." } else { "?" };
    let short = vec![subject.clone(), plain_span(format!(": {label}{doubt}"))];
    let medium = vec![subject, plain_span(format!(". {}", diagnosis.summary))];
    let long = vec![waiting_span(&diagnosis.symptom), plain_span(format!(" {}", diagnosis.summary))];
    let (chip, level) = match diagnosis.cause {
        DiagnosisCause::NoLeader => ("CANNOT READ", HeadlineSeverity::Notice),
        DiagnosisCause::RecordsDeleted => ("RETENTION", HeadlineSeverity::Bad),
        _ => ("LAG GROWS", HeadlineSeverity::Notice),
    };
    let headline = new_headline(chip, level, [short, medium, long]);
    headline.with_explanation_subject(ExplanationSubject::Group(lagging.group.clone()))
}
