//! The parts of a file that only an incident has: its blocks, its standard checks, and the subjects
//! of its evidence.
//!
//! Not here: Markdown (`parse`).

use kafkarium_base::config::dedicated_controller_ids;
use kafkarium_command::{Command, ConsumeCommand, ProduceOrStopCommand, TopicCommand};
use kafkarium_view::incident_model::{EvidenceKind, EvidenceSubject, StandardCheck};
use kafkarium_view::lesson_model::{
    Incident, IncidentRepairRequirement, Lesson, LessonCommandBlock, LessonSceneElement,
    LessonScriptAction, LessonTextSpan,
};
use std::collections::BTreeSet;

/// The most subjects of one kind: each is a choice with a letter.
const SUBJECTS_MAX: usize = 26;

/// Parses the value of `checks:`, which is `standard`, or `standard except records, offsets`.
pub(crate) fn parse_standard_checks(value: &str) -> Result<Vec<StandardCheck>, String> {
    let names: Vec<&str> = StandardCheck::ALL.iter().map(|check| check.name()).collect();
    let words: Vec<&str> = value.split([' ', ',']).filter(|word| !word.is_empty()).collect();
    let waived = match &words[..] {
        ["standard"] => &[],
        ["standard", "except", waived @ ..] if !waived.is_empty() => waived,
        _ => {
            return Err(format!(
                "checks is `standard`, or `standard except` and some of {}",
                names.join(", ")
            ));
        }
    };

    if let Some(unknown) = waived.iter().find(|word| !names.contains(word)) {
        return Err(format!("`{unknown}` is not a standard check: {}", names.join(", ")));
    }
    Ok(StandardCheck::ALL.iter().copied().filter(|check| !waived.contains(&check.name())).collect())
}

/// Adds a block. `role` is the second word of its tag, and `text` is the block with its fence.
pub(crate) fn add_incident_block(
    incident: &mut Incident,
    role: &str,
    commands: LessonCommandBlock,
    text: &str,
) -> Result<(), String> {
    // The first comment of a block is its requirement, and the following ones are the consequence.
    let with_comments = |commands| {
        let mut comments =
            text.lines().skip(1).map_while(|line| Some(line.trim().strip_prefix('#')?.trim()));
        let missing = || format!("a {role} begins with its requirement: `# No record is lost.`");
        let requirement = comments.next().ok_or_else(missing)?.to_owned();
        let consequence = comments.collect::<Vec<_>>().join(" ");
        Ok::<_, String>(IncidentRepairRequirement { requirement, consequence, commands })
    };

    match role {
        "setup" => incident.setup.lines.extend(commands.lines),
        "constraint" => incident.constraints.push(with_comments(commands)?),
        "cause" => incident.cause.lines.extend(commands.lines),
        "symptom" if incident.symptom.is_some() => {
            return Err("an incident has one symptom".to_owned());
        }
        "symptom" => incident.symptom = Some(with_comments(commands)?),
        "check" => incident.checks.push(with_comments(commands)?),
        "solution" => incident.solution.lines.extend(commands.lines),
        "alternative" => incident.other_solutions.push(commands),
        "wrong" => incident.wrong_repairs.push(commands),
        _ => {
            let roles = "setup, constraint, cause, symptom, check, solution, alternative, wrong";
            return Err(format!("`{role}` is not a block of an incident: {roles}"));
        }
    }
    Ok(())
}

/// What an incident lacks, or has and must not.
pub(crate) fn incident_problem(lesson: &Lesson, incident: &Incident) -> Option<String> {
    let is_text = |part: &LessonSceneElement| matches!(part, LessonSceneElement::Text(_));
    let has_symptom = incident.symptom.is_some();

    let missing = if incident.cause.lines.is_empty() {
        "a block `kafkarium cause`"
    } else if incident.question.choices.is_empty() {
        "a question `> [!CAUSE]`"
    } else if !has_symptom && !incident.standard_checks.is_empty() {
        "a block `kafkarium symptom` for its standard checks"
    } else if !has_symptom && incident.checks.is_empty() {
        "a block `kafkarium symptom` or `kafkarium check`"
    } else if incident.solution.lines.is_empty() {
        "a block `kafkarium solution`"
    } else if lesson.scenes.len() < 2 {
        "its symptom, and then a heading with what happened"
    } else if !lesson.scenes.iter().flat_map(|scene| &scene.parts).all(is_text) {
        "a second word in every tag, and no [!PREDICT]"
    } else {
        return None;
    };
    Some(format!("an incident needs {missing}"))
}

/// The partitions, groups and clients that a command creates.
fn created_by(command: &Command) -> Vec<(EvidenceKind, String)> {
    let group = |group: &Option<String>| group.clone().map(|name| (EvidenceKind::Group, name));

    match command {
        Command::Topic(TopicCommand::Create { name, partitions, assignment, .. }) => {
            let assigned = assignment.as_ref().map(|assignment| assignment.0.len());
            let count = assigned.or_else(|| usize::try_from((*partitions)?).ok()).unwrap_or(1);
            (0..count.min(SUBJECTS_MAX))
                .map(|number| (EvidenceKind::Partition, format!("{name}-{number}")))
                .collect()
        }
        Command::Produce(ProduceOrStopCommand::Records(produce))
            if produce.records.rate.is_some() =>
        {
            vec![(EvidenceKind::Client, produce.workload_name().to_owned())]
        }
        Command::Consume(ConsumeCommand::Records(consume)) => {
            group(&consume.membership.group).into_iter().collect()
        }
        Command::Consume(ConsumeCommand::Join(join)) => group(&join.consume.membership.group)
            .into_iter()
            .chain([(EvidenceKind::Client, join.name.clone())])
            .collect(),
        _ => Vec::new(),
    }
}

/// Fills in what the learner can point at: the brokers, and what the incident's commands create. An
/// error has its line.
pub(crate) fn list_evidence_subjects(
    incident: &mut Incident,
    brokers: u8,
    controllers: u8,
) -> Result<(), (usize, String)> {
    let Some(evidence) = &mut incident.evidence else { return Ok(()) };

    // Sorted by name, so that the order of the file gives nothing away.
    let mut all: BTreeSet<_> =
        (1..=brokers).map(|id| (EvidenceKind::Broker, id.to_string())).collect();
    all.extend(
        dedicated_controller_ids()
            .take(controllers.into())
            .map(|id| (EvidenceKind::Controller, id.to_string())),
    );
    for line in incident.setup.lines.iter().chain(&incident.cause.lines) {
        if let LessonScriptAction::Command(command) = &line.action {
            all.extend(created_by(command));
        }
    }

    let subject = |(kind, name): (EvidenceKind, String)| EvidenceSubject {
        kind,
        label: format!("{} {name}", kind.name()),
        is_right: false,
    };
    evidence.subjects = all.into_iter().map(subject).collect();

    // The right subjects are those that the text of the evidence names in code spans.
    let error = |reason: String| Err((evidence.text.line, reason));
    for span in &evidence.text.spans {
        let LessonTextSpan::Code(code) = span else { continue };
        let is_subject = matches!(
            code.split(' ').collect::<Vec<_>>()[..],
            ["broker" | "controller" | "partition" | "group" | "client", _]
        );
        match evidence.subjects.iter_mut().find(|subject| subject.label == *code) {
            Some(subject) => subject.is_right = true,
            None if is_subject => return error(format!("the incident has no {code}")),
            None => {}
        }
    }

    if evidence
        .subjects
        .chunk_by(|one, next| one.kind == next.kind)
        .any(|kind| kind.len() > SUBJECTS_MAX)
    {
        return error(format!(
            "an incident with evidence has at most {SUBJECTS_MAX} partitions, groups and clients \
             each"
        ));
    }
    if !evidence.subjects.iter().any(|subject| subject.is_right) {
        return error(
            "the evidence names its broker, partition, group or client as code: `broker 2`"
                .to_owned(),
        );
    }
    Ok(())
}
