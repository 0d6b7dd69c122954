//! Headlines from diagnoses: a faulty disk or link, the problems of clients, and a group that falls behind.

use super::sentence::{
    HeadlineSeverity, HeadlineTextTone, StatusHeadline, error_span, key_hint_span, new_headline, plain_span,
    strong_span, waiting_span,
};
use crate::numbers::{format_count, format_duration};
use kafkarium_view::{ClusterProblemDiagnosis, ClusterView, DiagnosisCause, ExplanationSubject, FaultSuspect};

fn find_diagnosis(view: &ClusterView, is_wanted: impl Fn(DiagnosisCause) -> bool) -> Option<&ClusterProblemDiagnosis> {
    view.health.diagnoses.iter().find(|diagnosis| is_wanted(diagnosis.cause))
}

/// A broker that is down for a reason that its state does not show.
pub(super) fn outage_cause_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let diagnosis =
        find_diagnosis(view, |cause| matches!(cause, DiagnosisCause::DiskFailed | DiagnosisCause::BrokerUnreachable))?;
    let (FaultSuspect::Disk { broker } | FaultSuspect::Broker { broker }) = *diagnosis.suspects.first()? else {
        return None;
    };
    let headline = cause_headline(diagnosis, HeadlineSeverity::Bad, super::broker_recovery_key_hint(view, broker));
    Some(headline.with_explanation_subject(ExplanationSubject::Broker(broker)))
}

/// Brokers that refuse records, because their real disk is full.
pub(super) fn full_disk_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let diagnosis = find_diagnosis(view, |cause| cause == DiagnosisCause::DiskFull)?;
    Some(cause_headline(diagnosis, HeadlineSeverity::Bad, "Deleting a topic frees space"))
}

/// A disk or link whose measurements explain a symptom.
pub(super) fn disk_or_link_headline(view: &ClusterView) -> Option<StatusHeadline> {
    use DiagnosisCause::{ClientLinkDown, LinkDown, LinkLosesMessages, SlowDisk, SlowLink};
    let diagnosis = find_diagnosis(view, |cause| {
        matches!(cause, LinkDown | ClientLinkDown | LinkLosesMessages | SlowDisk | SlowLink)
    })?;
    let is_bad = view.totals.no_leader > 0 || diagnosis.cause == ClientLinkDown;
    Some(cause_headline(diagnosis, if is_bad { HeadlineSeverity::Bad } else { HeadlineSeverity::Notice }, "w explains"))
}

/// A partition below `min.insync.replicas`, unless others have no leader at all.
pub(super) fn refused_writes_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let diagnosis =
        find_diagnosis(view, |cause| cause == DiagnosisCause::NotEnoughReplicas && view.totals.no_leader == 0)?;
    let FaultSuspect::Partition { partition } = diagnosis.suspects.first()? else { return None };
    let short = vec![error_span(format!("{partition} is below min.insync.replicas."))];
    let root_cause = view.health.diagnoses.first().filter(|first| first.is_certain && first.cause != diagnosis.cause);
    let root_cause = plain_span(root_cause.map(|cause| format!(" {}", cause.summary)).unwrap_or_default());
    let medium = vec![short[0].clone(), root_cause.clone()];
    let long = vec![error_span(&diagnosis.symptom), plain_span(format!(" {}", diagnosis.summary)), root_cause];
    let headline = new_headline("WRITES REFUSED", HeadlineSeverity::Bad, [short, medium, long]);
    Some(headline.with_explanation_subject(ExplanationSubject::Partition(partition.clone())))
}

/// Clients that get errors or slow responses.
pub(super) fn client_problem_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let diagnosis =
        find_diagnosis(view, |cause| (DiagnosisCause::SlowClientLink..=DiagnosisCause::RequestsFail).contains(&cause))?;
    let headline = if diagnosis.cause == DiagnosisCause::SlowClientLink {
        cause_headline(diagnosis, HeadlineSeverity::Notice, "w explains")
    } else {
        let short = vec![error_span(&diagnosis.symptom)];
        let long = vec![short[0].clone(), plain_span(format!(" {}", diagnosis.summary))];
        new_headline(diagnosis.cause.label().to_uppercase(), HeadlineSeverity::Bad, [short.clone(), short, long])
    };
    Some(headline.with_explanation_subject(ExplanationSubject::Diagnosis(diagnosis.cause)))
}

/// Puts a pause of real brokers first. A problem stays in the headline, because users pause to look at it.
pub(super) fn with_pause(headline: StatusHeadline, view: &ClusterView) -> StatusHeadline {
    let Some(pause) = find_diagnosis(view, |cause| cause == DiagnosisCause::Paused) else { return headline };
    let (symptom, key) = (waiting_span(format!("{} ", pause.symptom)), key_hint_span("Space resumes."));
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

fn cause_headline(diagnosis: &ClusterProblemDiagnosis, level: HeadlineSeverity, keys: &str) -> StatusHeadline {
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
pub(super) fn with_suspected_causes(mut headline: StatusHeadline, view: &ClusterView) -> StatusHeadline {
    let unknown = find_diagnosis(view, |cause| cause == DiagnosisCause::Unknown);
    if let Some(suspects) = unknown.and_then(ClusterProblemDiagnosis::suspects_sentence) {
        let short = headline.variants[0].clone();
        headline.variants[1] =
            [short.clone(), vec![plain_span(" The cause is not known: w lists the suspects.")]].concat();
        headline.variants[2] = [short, vec![plain_span(format!(" {suspects}"))]].concat();
    }
    headline
}

/// The selected group of the Groups screen if it falls behind, or with `any` the worst one.
pub(super) fn group_lag_headline(view: &ClusterView, any: bool) -> Option<StatusHeadline> {
    let lagging = view.health.lagging.as_ref()?;
    let selected = view.groups.as_ref().and_then(|groups| Some(&groups.detail.as_ref()?.name));
    if !any && selected != Some(&lagging.group) {
        return None;
    }
    let diagnosis = &lagging.diagnosis;
    let behind = lagging.behind_ms.filter(|ms| *ms > 0);
    let behind = behind.map_or_else(|| format!("{} records", format_count(lagging.lag)), format_duration);
    let subject = waiting_span(format!("{} is {behind} behind", lagging.group));
    let (label, doubt) = (diagnosis.cause.label(), if diagnosis.is_certain { "." } else { "?" });
    let short = vec![subject.clone(), plain_span(format!(": {label}{doubt}"))];
    let medium = vec![subject, plain_span(format!(". {}", diagnosis.summary))];
    let long = vec![waiting_span(&diagnosis.symptom), plain_span(format!(" {}", diagnosis.summary))];
    let (chip, level) = match diagnosis.cause {
        DiagnosisCause::NoLeader => ("CANNOT READ", HeadlineSeverity::Notice),
        DiagnosisCause::RecordsDeleted => ("RETENTION", HeadlineSeverity::Bad),
        _ => ("LAG GROWS", HeadlineSeverity::Notice),
    };
    let headline = new_headline(chip, level, [short, medium, long]);
    Some(headline.with_explanation_subject(ExplanationSubject::Group(lagging.group.clone())))
}
