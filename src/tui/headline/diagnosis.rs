//! Headlines from diagnoses: a faulty disk or link, the problems of clients, and a group that falls
//! behind.

use super::sentence::{
    HeadlineSeverity, HeadlineSpan, HeadlineTextTone, StatusHeadline, fit_sentences, key_hint_span,
    new_headline, plain_span, strong_span, waiting_span,
};
use super::{ShownFinding, emphasized_span, symptom_span};
use crate::numbers::pluralize;
use crate::screens::groups::headline as groups;
use kafkarium_base::format::format_duration;
use kafkarium_view::assessment::{Finding, FindingLevel};
use kafkarium_view::{
    ClusterProblemDiagnosis, DiagnosisCause, GroupLagDiagnosis, Measured, StuckGroup,
};

/// A problem of a disk, a link or a client.
pub(super) fn diagnosis_headline(
    shown: ShownFinding<'_>,
    diagnosis: &ClusterProblemDiagnosis,
) -> StatusHeadline {
    let is_refusal = diagnosis.cause == DiagnosisCause::NotEnoughReplicas
        || (diagnosis.cause.is_of_clients() && shown.finding.level() == FindingLevel::Alarm);

    match diagnosis.cause {
        DiagnosisCause::DiskFull => {
            cause_headline(shown, diagnosis, "Deleting a topic frees space.")
        }
        // What clients get comes first.
        cause if is_refusal => {
            let further: Vec<HeadlineSpan> = shown
                .root_cause_span()
                .into_iter()
                .chain([plain_span(&diagnosis.summary)])
                .collect();
            let [short, medium, mut long] =
                fit_sentences(symptom_span(shown.finding), &further, None);
            if long.len() == 1 {
                // Wider terminals have room for a long reason.
                long.push(plain_span(format!(" {}", diagnosis.summary)));
            }
            new_headline(cause.label().to_uppercase(), [short, medium, long])
        }
        _ => cause_headline(shown, diagnosis, "w explains."),
    }
}

/// Puts a pause of real brokers before the headline of the other findings.
pub(super) fn with_pause(headline: StatusHeadline, pause: &Finding) -> StatusHeadline {
    let symptom = waiting_span(format!("{} ", pause.symptom()));
    let key = key_hint_span("Space resumes.");
    let short = vec![symptom.clone(), key.clone()];

    if headline.level == HeadlineSeverity::Good {
        let summary =
            pause.any_diagnosis().map(|diagnosis| strong_span(format!("{} ", diagnosis.summary)));
        let long: Vec<HeadlineSpan> = summary.into_iter().chain([symptom, key]).collect();
        return new_headline("PAUSED", [short, long.clone(), long])
            .with_explanation_subject(pause.subject());
    }

    let [medium, long, _] = headline.variants.map(|sentence| {
        [symptom.clone()]
            .into_iter()
            .chain(sentence)
            .filter(|(tone, _)| *tone != HeadlineTextTone::Keys)
            .collect()
    });
    StatusHeadline { chip: "PAUSED".to_owned(), variants: [short, medium, long], ..headline }
}

/// A cause and its symptom. A cause that is not certain follows the symptom.
pub(super) fn cause_headline(
    shown: ShownFinding<'_>,
    diagnosis: &ClusterProblemDiagnosis,
    keys: &str,
) -> StatusHeadline {
    let (first, second) = match diagnosis.is_certain {
        true => (&diagnosis.summary, &diagnosis.symptom),
        false => (&diagnosis.symptom, &diagnosis.summary),
    };
    let first = emphasized_span(shown.finding, first);
    let medium = vec![first.clone(), plain_span(format!(" {second}"))];

    let end = match diagnosis.suspects_sentence() {
        Some(suspects) => plain_span(format!(" {suspects}")),
        None => key_hint_span(format!(" {keys}")),
    };
    let long = [medium.clone(), vec![end]].concat();
    new_headline(diagnosis.cause.label().to_uppercase(), [vec![first], medium, long])
}

/// A group that makes no progress, with the cause if more is known than that a member is stuck.
pub(super) fn stuck_group_headline(stuck: &StuckGroup) -> StatusHeadline {
    let mut headline = groups::stuck_group_headline(stuck);
    if let Some(diagnosis) = &stuck.diagnosis
        && diagnosis.cause != DiagnosisCause::StuckConsumer
    {
        let [short, medium, long] = &mut headline.variants;
        let cause = plain_span(format!(" {}", diagnosis.summary));
        *medium = [short.clone(), vec![cause.clone()]].concat();
        *long = vec![waiting_span(&diagnosis.symptom), cause];
    }
    headline
}

pub(super) fn group_lag_headline(lagging: &GroupLagDiagnosis) -> StatusHeadline {
    let diagnosis = &lagging.diagnosis;
    let behind = match lagging.age_ms {
        Measured::Unknown => lagging.lag.describe(|lag| pluralize(lag, "record")),
        age_ms => age_ms.describe(|ms| format_duration(ms / 1_000 * 1_000)),
    };
    let subject = waiting_span(format!("{} is {behind} behind", lagging.group));

    let label = diagnosis.cause.label();
    let doubt = if diagnosis.is_certain { "." } else { "?" };
    let short = vec![subject.clone(), plain_span(format!(": {label}{doubt}"))];
    let medium = vec![subject, plain_span(format!(". {}", diagnosis.summary))];
    let long =
        vec![waiting_span(&diagnosis.symptom), plain_span(format!(" {}", diagnosis.summary))];

    let chip = match diagnosis.cause {
        DiagnosisCause::NoLeader => "CANNOT READ",
        DiagnosisCause::RecordsDeleted => "DELETED",
        _ => "LAG GROWS",
    };
    new_headline(chip, [short, medium, long])
}
