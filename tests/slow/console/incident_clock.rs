//! Incidents as a learner plays them: through the console's driver, with frames between the keys,
//! on a clock that only those frames advance.

use crate::support::console::driven::DrivenConsole;
use crate::support::{on_all_cores, sample};
use kafkarium_lessons::incidents;
use kafkarium_player::{LessonBackend, RunLinkReplay};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::driver::render_frame;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::modal_keys;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::screenshot;
use kafkarium_view::lesson_model::{
    Incident, LessonScriptAction, LessonScriptLine, ShownLessonPart,
};
use kafkarium_view::{
    ConsoleBackend, IncidentPhase, LessonReaderAction, LessonView, PartitionSeverity, ViewTimeMode,
};
use std::time::Duration;

const FRAME_MS: u64 = 250;
/// How long the learner takes to type a command.
const TYPING_TIME: Duration = Duration::from_secs(2);

struct Learner(DrivenConsole<LessonBackend<InteractiveSim, InteractiveSim>>);

impl Learner {
    fn open(incident: &str) -> Learner {
        let home = InteractiveSim::new_paused(SimRun::interactive(1, 1), 1);
        let mut backend = LessonBackend::with_base(home);
        backend.incident_seed = Some(7);

        let mut learner = Learner(DrivenConsole::new(backend));
        learner.run_line(&format!("learn {incident}"));
        learner
    }

    /// Lets the real time of a frame pass, and returns that frame.
    fn frame(&mut self) -> String {
        let console = &mut self.0;
        while console.backend.active_sim().advance(Duration::from_millis(FRAME_MS)) {}
        console.wait(FRAME_MS);
        console.driver.refresh_view(&mut console.backend);
        screenshot::to_text(&render_frame(&console.driver.model))
    }

    fn watch(&mut self, time: Duration) {
        for _ in 0..time.as_millis().div_ceil(FRAME_MS.into()) {
            self.frame();
        }
    }

    fn press(&mut self, code: KeyCode) {
        self.0.press(code);
        self.frame();
    }

    /// Runs a command, confirms it if it asks, and closes its output.
    fn run_line(&mut self, line: &str) {
        let DrivenConsole { backend, driver, now } = &mut self.0;
        driver.on_input(backend, Msg::Line(line.to_owned()), *now);
        self.frame();
        if let Some(Dialog::Confirm(_)) = self.0.driver.model.overlays.last() {
            let keys = modal_keys(&self.0.driver.model).expect("the keys of the dialog");
            let letter = keys.iter().find_map(|(key, _)| key.parse().ok()).expect("a letter");
            self.press(KeyCode::Char(letter));
        }
        self.0.driver.model.overlays.clear();
    }

    fn lesson(&self) -> &LessonView {
        self.0.driver.model.view.lesson.as_ref().expect("an incident")
    }

    fn is_running(&self) -> bool {
        matches!(self.0.driver.model.view.clock, ViewTimeMode::Live { .. })
    }

    fn name_cause(&mut self) {
        self.0.backend.apply_lesson_action(LessonReaderAction::SkipEvidence);
        self.frame();

        let incident = self.lesson().lesson.incident.as_ref().expect("an incident");
        let mut choices = ('a'..).zip(&incident.question.choices);
        let (letter, _) = choices.find(|(_, choice)| choice.is_right).expect("a cause");
        self.press(KeyCode::Char(letter));
        self.press(KeyCode::Enter);
        assert_eq!(self.lesson().incident, Some(IncidentPhase::Repairing));
    }

    /// Types a repair, and has it checked. Returns the last paragraph of the page then.
    fn repair(&mut self, lines: &[LessonScriptLine]) -> String {
        for line in lines {
            match line.action {
                LessonScriptAction::Advance(time) => self.watch(time),
                _ => self.run_line(&line.text),
            }
            self.watch(TYPING_TIME);
        }

        // The first presses scroll to the end of the text.
        while !self.0.backend.active_sim().has_lesson_timer() {
            self.0.press(KeyCode::Enter);
        }
        while self.0.backend.active_sim().has_lesson_timer() {
            self.frame();
        }
        match self.lesson().pages.last().map(|page| &page.part) {
            Some(ShownLessonPart::Text(paragraph)) => paragraph.text(),
            other => panic!("{other:?}"),
        }
    }
}

/// A wrong repair that loses no record, and that the solution does not have to take back.
fn harmless_wrong_repair<'a>(name: &str, incident: &'a Incident) -> &'a [LessonScriptLine] {
    match name {
        // All its wrong repairs lose records, so this is half of the solution.
        "a-long-night" => &incident.solution.lines[..1],
        // A restart of the consumer with the same options, as its other solution begins.
        "billing-stands-still" => &incident.other_solutions[0].lines[..2],
        "checkout-times-out" | "shipping-stutters" => &incident.wrong_repairs[1].lines,
        "reports-have-gaps" => &incident.wrong_repairs[2].lines,
        _ => &incident.wrong_repairs[0].lines,
    }
}

#[test]
fn the_solution_passes_after_a_wrong_repair_that_loses_nothing() {
    // The sample begins with `checkout-times-out`, whose wrong repair moves replicas.
    on_all_cores(&sample(incidents(), 4), |lesson| {
        let mut learner = Learner::open(&lesson.name);
        assert!(learner.is_running(), "{}", learner.frame());
        learner.name_cause();

        let incident = learner.lesson().lesson.incident.clone().expect("an incident");
        let verdict = learner.repair(harmless_wrong_repair(&lesson.name, &incident));
        let is_open =
            verdict.starts_with("Not repaired yet.") && !verdict.contains("takes that back");
        assert!(is_open, "{}: {verdict}", lesson.name);
        assert!(learner.is_running(), "{}", learner.frame());

        // Its solution starts two controllers in one line, which is refused once one of them runs.
        if lesson.name == "nothing-can-change" {
            learner.run_line("start killed");
        }
        let verdict = learner.repair(&incident.solution.lines);
        let screen = learner.frame();
        assert!(screen.contains("SOLVED"), "{}: {verdict}\n{screen}", lesson.name);

        // In some incidents a broker has to stay down.
        let view = &learner.0.driver.model.view;
        let is_in_sync =
            view.rows.rows.iter().all(|row| row.severity == PartitionSeverity::Healthy);
        assert!(
            is_in_sync || view.brokers.iter().any(|card| !card.state.is_responsive()),
            "{screen}"
        );
    });
}

#[test]
fn an_incident_runs_from_its_start_and_from_a_link_until_its_learner_pauses() {
    let link = "incident=checkout-times-out&seed=7&input=8+hint".parse().expect("a link");
    assert!(!RunLinkReplay::new(link).finish().is_paused());

    let mut learner = Learner::open("checkout-times-out");
    let opened_ms = learner.0.driver.model.view.at_ms;
    learner.frame();
    assert!(learner.0.driver.model.view.at_ms > opened_ms);

    learner.press(KeyCode::Char(' '));
    learner.press(KeyCode::Char('i'));
    learner.name_cause();
    learner.run_line("start killed");
    learner.run_line("topic create other");
    assert!(!learner.is_running(), "{}", learner.frame());
}
