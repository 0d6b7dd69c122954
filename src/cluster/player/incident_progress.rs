//! A learner's way through an incident on any host: the evidence, the cause, the repair, and the
//! result. It builds the page of each phase.
//!
//! Invariant: the possible causes appear only after the evidence was found or skipped.
//!
//! Not here: the cluster, and who checks the repair (`sim_incident`, `class`).

use super::harm::RecordHarm;
use super::incident::{IncidentPlayer, UnmetRepairRequirement};
use kafkarium_base::format::format_counted_noun;
use kafkarium_view::incident_model::{EvidenceKind, EvidenceSubject};
use kafkarium_view::lesson_model::{
    LessonFocus, LessonScriptAction, LessonTextSpan, Paragraph, QuizChoice, QuizQuestion,
    ShownLessonPart,
};
use kafkarium_view::{IncidentPhase, LessonPage, LessonReaderAction, LessonState, LessonView};
use std::sync::Arc;

/// Who plays an incident.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IncidentRole {
    /// Has a simulated cluster, and can start again.
    Learner,
    /// Repairs real brokers for a class.
    #[cfg(not(target_family = "wasm"))]
    Teacher,
    /// Only watches them.
    #[cfg(not(target_family = "wasm"))]
    Student,
}

impl IncidentRole {
    /// What to do when the cause is known: a label and its text.
    fn repair_instruction(self) -> (&'static str, &'static str) {
        let label = "Now repair it";
        let text = "with commands, which begin with : in the console. Then check the repair.";
        match self {
            IncidentRole::Learner => (label, text),
            #[cfg(not(target_family = "wasm"))]
            IncidentRole::Teacher => (label, text),
            #[cfg(not(target_family = "wasm"))]
            IncidentRole::Student => {
                ("Now propose a repair.", "The teacher runs it, and checks it.")
            }
        }
    }

    /// What to do after a repair whose harm is final.
    fn restart_instruction(self) -> &'static str {
        if self == IncidentRole::Learner {
            " No command takes that back, so start the incident again."
        } else {
            " No command takes that back. To start the incident again, quit and run up --incident."
        }
    }
}

/// The state of one learner.
#[derive(Debug, Clone)]
pub(super) struct IncidentProgress {
    pub player: IncidentPlayer,
    pub phase: IncidentPhase,
    role: IncidentRole,
    /// The kind of evidence that the learner has chosen; then the question offers its subjects.
    evidence_kind: Option<EvidenceKind>,
    has_evidence: bool,
    chosen: Option<usize>,
    wrong_answers: usize,
    failed_checks: usize,
    cause_hints_shown: usize,
    repair_hints_shown: usize,
    /// The harm of the attempts that the learner has given up.
    harm: RecordHarm,
    /// The response to the learner's last answer, check or restart.
    feedback: Option<Paragraph>,
}

impl IncidentProgress {
    pub(super) fn new(player: IncidentPlayer, role: IncidentRole) -> IncidentProgress {
        let has_step = player.incident().evidence.is_some();
        IncidentProgress {
            player,
            phase: if has_step { IncidentPhase::Locating } else { IncidentPhase::Diagnosing },
            role,
            evidence_kind: None,
            has_evidence: false,
            chosen: None,
            wrong_answers: 0,
            failed_checks: 0,
            cause_hints_shown: 0,
            repair_hints_shown: 0,
            harm: RecordHarm::default(),
            feedback: None,
        }
    }

    /// Handles answers and hints. Other actions need a cluster.
    pub(super) fn handle_action(&mut self, action: &LessonReaderAction) {
        use IncidentPhase::{Diagnosing, Locating, Repairing};

        match (action, self.phase) {
            (LessonReaderAction::Choose(choice), Locating | Diagnosing)
                if *choice < self.question().choices.len() =>
            {
                self.chosen = Some(*choice);
                self.feedback = None;
            }
            (LessonReaderAction::Hint, Locating | Diagnosing | Repairing) => self.show_next_hint(),
            (LessonReaderAction::Next, Locating | Diagnosing) => match self.chosen {
                None => {
                    self.feedback =
                        Some(Paragraph::labelled("Choose an answer first,", "and then confirm it."))
                }
                Some(chosen) if self.phase == Locating => self.answer_evidence(chosen),
                Some(chosen) => self.answer_cause(chosen),
            },
            (LessonReaderAction::Back, Locating) => {
                self.evidence_kind = None;
                self.chosen = None;
                self.feedback = None;
            }
            (LessonReaderAction::PointAt(subject), Locating) => self.point_at(*subject),
            (LessonReaderAction::SkipEvidence, Locating) => self.begin_phase(Diagnosing),
            _ => {}
        }
    }

    fn show_next_hint(&mut self) {
        let (hints, shown) = self.hints();
        let shown = hints.len().min(shown + 1);
        match self.phase {
            IncidentPhase::Repairing => self.repair_hints_shown = shown,
            _ => self.cause_hints_shown = shown,
        }
        self.feedback = None;
    }

    fn begin_phase(&mut self, phase: IncidentPhase) {
        self.phase = phase;
        self.chosen = None;
        self.feedback = None;
    }

    fn subjects(&self) -> &[EvidenceSubject] {
        self.player.incident().evidence.as_ref().map_or(&[], |evidence| &evidence.subjects)
    }

    fn evidence_kinds(&self) -> Vec<EvidenceKind> {
        self.subjects()
            .chunk_by(|one, next| one.kind == next.kind)
            .map(|same| same[0].kind)
            .collect()
    }

    /// Takes an answer about the evidence: first its kind, and then a subject of that kind.
    fn answer_evidence(&mut self, chosen: usize) {
        match self.evidence_kind {
            None => {
                self.evidence_kind = Some(self.evidence_kinds()[chosen]);
                self.chosen = None;
            }
            Some(kind) => {
                let first_of_kind = self.subjects().partition_point(|subject| subject.kind < kind);
                self.point_at(first_of_kind + chosen);
            }
        }
    }

    /// Takes the subject at `index` as the learner's answer to where the cause is.
    fn point_at(&mut self, index: usize) {
        let Some(subject) = self.subjects().get(index).cloned() else { return };
        self.evidence_kind = None;
        self.chosen = None;
        self.has_evidence = subject.is_right;
        if subject.is_right {
            self.begin_phase(IncidentPhase::Diagnosing);
            return;
        }

        self.wrong_answers += 1;
        self.feedback = Some(Paragraph::labelled(
            "Look again.",
            &format!("The cause is not at {}.", subject.label),
        ));
    }

    fn answer_cause(&mut self, chosen: usize) {
        let choice = &self.player.incident().question.choices[chosen];
        if choice.is_right {
            self.begin_phase(IncidentPhase::Repairing);
            return;
        }

        self.feedback = Some(Paragraph::labelled("That is not the cause.", &choice.explanation));
        self.wrong_answers += 1;
    }

    /// Announces a check of the repair.
    pub(super) fn begin_check(&mut self) {
        let text = if self.role == IncidentRole::Learner {
            "on a copy of the cluster. This can take some seconds."
        } else {
            "on the running cluster. This can take a minute, and can kill and start brokers."
        };
        self.feedback = Some(Paragraph::labelled("Checking the repair", text));
    }

    pub(super) fn end_check(&mut self, result: Result<(), UnmetRepairRequirement>) {
        let Err(UnmetRepairRequirement { requirement, consequence, observed, is_final }) = result
        else {
            self.begin_phase(IncidentPhase::Solved);
            return;
        };

        self.failed_checks += 1;
        let advice = if is_final { self.role.restart_instruction() } else { "" };
        let observed = observed.trim_end_matches('.');
        let text =
            format!("{consequence} This has to hold: {requirement} Found: {observed}.{advice}");
        self.feedback = Some(Paragraph::labelled("Not repaired yet.", text.trim_start()));
    }

    /// The learner has given up an attempt that did this harm.
    pub(super) fn restart(&mut self, harm: RecordHarm) {
        self.harm = self.harm.plus(harm);
        self.feedback = Some(Paragraph::labelled(
            "The incident starts again.",
            "Your commands are taken back.",
        ));
    }

    /// The hints of the present phase, and how many of them are shown.
    fn hints(&self) -> (&[Paragraph], usize) {
        let incident = self.player.incident();
        match self.phase {
            IncidentPhase::Repairing => (&incident.repair_hints, self.repair_hints_shown),
            _ => (&incident.hints, self.cause_hints_shown),
        }
    }

    /// The open question. The evidence takes two, so that each has few letters.
    fn question(&self) -> QuizQuestion {
        let (text, choices): (String, Vec<String>) = match (self.phase, self.evidence_kind) {
            (IncidentPhase::Locating, None) => {
                let kinds =
                    self.evidence_kinds().into_iter().map(|kind| format!("At a {}", kind.name()));
                ("Where is the cause?".to_owned(), kinds.collect())
            }
            (IncidentPhase::Locating, Some(kind)) => {
                let of_kind = self.subjects().iter().filter(|subject| subject.kind == kind);
                (
                    format!("At which {}?", kind.name()),
                    of_kind.map(|subject| subject.label.clone()).collect(),
                )
            }
            _ => return self.player.incident().question.clone(),
        };

        let choice = |text| QuizChoice { text, is_right: false, explanation: String::new() };
        QuizQuestion { line: 0, text, choices: choices.into_iter().map(choice).collect() }
    }

    /// The symptom, what the learner has found, hints, feedback, and the open question.
    fn investigation_parts(&self) -> Vec<ShownLessonPart> {
        let incident = self.player.incident();
        let (hints, hints_shown) = self.hints();
        let labelled = |label: String, text: &Paragraph| Paragraph {
            spans: [LessonTextSpan::Strong(label)].into_iter().chain(text.spans.clone()).collect(),
            ..text.clone()
        };

        let mut texts: Vec<Paragraph> =
            self.player.lesson().scenes[0].paragraphs().cloned().collect();
        let right = incident.question.choices.iter().find(|choice| choice.is_right);
        if self.phase == IncidentPhase::Repairing
            && let Some(right) = right
        {
            let (label, instruction) = self.role.repair_instruction();
            texts.push(Paragraph::labelled(format!("Right: {}.", right.text), &right.explanation));
            texts.push(Paragraph::labelled(label, instruction));
        } else if self.has_evidence
            && let Some(evidence) = &incident.evidence
        {
            texts.push(labelled("You have found it:".to_owned(), &evidence.text));
        } else if hints_shown == 0 && self.feedback.is_none() {
            texts.push(Paragraph::labelled(
                "Investigate first:",
                "the cluster runs, and takes commands such as status and broker metrics.",
            ));
        }

        for (number, hint) in (1..).zip(&hints[..hints_shown]) {
            texts.push(labelled(format!("Hint {number} of {}:", hints.len()), hint));
        }
        texts.extend(self.feedback.clone());

        let mut parts = Vec::from_iter(texts.into_iter().map(ShownLessonPart::Text));
        if self.phase < IncidentPhase::Repairing {
            parts.push(ShownLessonPart::Question(self.question()));
        }
        parts
    }

    /// The hints used, the wrong answers, the failed checks, and the records that attempts have
    /// harmed.
    fn result(&self) -> Paragraph {
        let hints = self.cause_hints_shown + self.repair_hints_shown;
        let counts = [
            (hints, "hint"),
            (self.wrong_answers, "wrong answer"),
            (self.failed_checks, "failed check"),
        ];
        let counts = counts.map(|(count, noun)| format_counted_noun(count, noun)).join(", ");

        let text = match self.harm.summary(&self.player.incident().standard_checks) {
            Some(records) => format!("{counts}. {records}"),
            None => format!("{counts}."),
        };
        Paragraph::labelled("Your result:", &text)
    }

    /// The part of the console that the incident's `cause` names for the replay.
    fn replay_focus(&self) -> Option<LessonFocus> {
        self.player.incident().cause.lines.iter().find_map(|line| match &line.action {
            LessonScriptAction::LessonFocus(focus) => Some(focus.clone()),
            _ => None,
        })
    }

    /// The page of the present phase, on a cluster whose time runs.
    pub(super) fn view(&self) -> LessonView {
        use IncidentPhase::{Diagnosing, Locating, Repairing, Replayed, Replaying, Solved};
        let lesson = self.player.lesson();
        let is_concealed = self.phase.conceals_cause();
        let explanation =
            || lesson.scenes[1..].iter().flat_map(|scene| scene.paragraphs().cloned());

        let (parts, state) = match self.phase {
            Locating | Diagnosing => (self.investigation_parts(), LessonState::Asking),
            Repairing => (self.investigation_parts(), LessonState::Waiting),
            Solved => {
                let parts = [self.result()]
                    .into_iter()
                    .chain(explanation())
                    .map(ShownLessonPart::Text)
                    .collect();
                // Only a simulated cluster has a replay.
                let has_replay = self.role == IncidentRole::Learner;
                (parts, if has_replay { LessonState::Waiting } else { LessonState::Finished })
            }
            // The console shows `w` instead, and at the end the sentence to remember.
            Replaying => (Vec::new(), LessonState::Running("replay".to_owned())),
            Replayed => (
                explanation().last().map(ShownLessonPart::Text).into_iter().collect(),
                LessonState::Finished,
            ),
        };

        // The first scene has the symptom. The later ones, and their focus, give the cause away.
        let (scene, focus) = if is_concealed { (0, None) } else { (1, self.replay_focus()) };
        LessonView {
            lesson: Arc::clone(lesson),
            scene,
            pages: parts
                .into_iter()
                .map(|part| LessonPage { part, chosen: self.chosen, is_revealed: false })
                .collect(),
            state,
            progress: (self.phase as usize, Replayed as usize),
            score: if is_concealed { (0, 0) } else { (u32::from(self.wrong_answers == 0), 1) },
            focus: focus.unwrap_or(LessonFocus::Cluster),
            can_go_back: self.phase == Locating && self.evidence_kind.is_some(),
            is_away: false,
            allows_experiments: true,
            stopped_at_ms: None,
            incident: Some(self.phase),
        }
    }
}
