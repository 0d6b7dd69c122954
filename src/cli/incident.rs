//! An incident without the console: as lines of text for one learner, or on a served cluster for a class.
//!
//! Not here: the rules of an incident (`cluster::player`).

use super::exit::{CliError, CliResult};
use super::{input, output};
use kafkarium_command::{Command, Reply, RunCommandDuration, parse_line};
use kafkarium_live::LiveCluster;
use kafkarium_player::LiveLessonHost;
use kafkarium_player::{IncidentPlayer, build_interactive_sim, new_incident_seed};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_tui::plain::lesson::{format_lesson_part, parse_choice};
use kafkarium_view::lesson_model::{Lesson, LessonFocus, ShownLessonPart};
use kafkarium_view::{ConsoleBackend, ExplanationSubject, LessonReaderAction, LessonState, LessonView, ViewRequest};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The cluster time that passes after each line.
const LINE_TIME: Duration = Duration::from_secs(1);
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(100);
const INSTRUCTIONS: &str = "Type a command such as `status`, `broker metrics` or `run 10s`, the letter of a cause, `hint`, `check` or `restart`.";

/// An incident with this seed, or with a new one. A lesson stays as it is.
///
/// # Errors
/// If a lesson gets a seed, or the seed makes a line invalid.
pub(crate) fn with_seed(lesson: Lesson, seed: Option<u64>) -> Result<Lesson, CliError> {
    match (&lesson.incident, seed) {
        (Some(_), seed) => {
            kafkarium_lessons::reseed_incident(&lesson, seed.unwrap_or_else(new_incident_seed)).map_err(CliError::usage)
        }
        (None, None) => Ok(lesson),
        (None, Some(_)) => {
            Err(CliError::usage(format!("{} is a lesson: only an incident takes another seed", lesson.name)))
        }
    }
}

/// Plays an incident with the lines of standard input.
///
/// # Errors
/// If the input ends before it is solved.
pub(crate) fn play_in_line_mode(incident: Lesson) -> CliResult {
    output::print_text(&format!("## {} (seed {})\n", incident.title, incident.seed))?;
    let mut sim = build_interactive_sim(Arc::new(incident));
    let (mut printed, mut has_checked) = (Vec::new(), false);
    loop {
        let view = lesson_view(&mut sim);
        if let LessonState::Broken(reason) = view.state {
            return Err(CliError::failed(reason));
        }
        let texts: Vec<String> = view.pages.iter().map(|page| format_lesson_part(&page.part)).collect();
        texts.iter().filter(|text| !printed.contains(*text)).try_for_each(|text| output::print_text(text))?;
        if !view.conceals_cause() {
            return print_explanation(&mut sim, &view.focus);
        }
        if printed.is_empty() {
            output::print_text(INSTRUCTIONS)?;
        }
        let line = input::read_stdin_line()?
            .ok_or_else(|| CliError::failed("the input has ended, and the incident is not solved"))?;
        let has_feedback = has_checked && view.state != LessonState::Asking;
        // A second check may have the same result as the first one, and prints it again.
        printed = texts[..texts.len() - usize::from(has_feedback && line.trim() == "check")].to_vec();
        has_checked =
            line.trim() == "check" && view.state != LessonState::Asking || has_feedback && line.trim() != "hint";
        handle_line(&mut sim, &view, line.trim())?;
    }
}

fn lesson_view(sim: &mut InteractiveSim) -> LessonView {
    sim.view(&ViewRequest::default()).lesson.clone().expect("the simulation has an incident")
}

fn handle_line(sim: &mut InteractiveSim, view: &LessonView, line: &str) -> CliResult {
    let choice = view.pages.last().and_then(|page| match &page.part {
        ShownLessonPart::Question(question) => parse_choice(line, question),
        _ => None,
    });
    let actions = match (line, choice) {
        (_, Some(choice)) => vec![LessonReaderAction::Choose(choice), LessonReaderAction::Next],
        ("check", _) if view.state == LessonState::Asking => {
            return output::print_text("Name the cause first: type its letter.");
        }
        ("check", _) => vec![LessonReaderAction::Next],
        ("hint", _) => vec![LessonReaderAction::Hint],
        ("restart", _) => vec![LessonReaderAction::Restart],
        ("" | "help", _) => return output::print_text(INSTRUCTIONS),
        _ => {
            let reply =
                parse_line(line).map_or_else(|error| Reply::failed(error.to_string()), |command| sim.execute(command));
            sim.execute(Command::Run { far: RunCommandDuration::For(LINE_TIME) });
            sim.execute(Command::Run { far: RunCommandDuration::Unlimited });
            let (Reply::Done { text, .. } | Reply::Failed { reason: text, .. }) = reply;
            return output::print_text(&text);
        }
    };
    actions.iter().for_each(|action| sim.handle_lesson_action(action));
    while sim.has_lesson_timer() {
        sim.advance(LINE_TIME);
    }
    Ok(())
}

/// Replays the fault at once, and prints what `w` shows at its end.
fn print_explanation(sim: &mut InteractiveSim, focus: &LessonFocus) -> CliResult {
    sim.handle_lesson_action(&LessonReaderAction::Replay);
    sim.handle_lesson_action(&LessonReaderAction::Next);
    let view = sim.view(&ViewRequest { explain: Some(ExplanationSubject::for_focus(focus)), ..ViewRequest::default() });
    let Some(explanation) = &view.explanation else { return Ok(()) };
    output::print_text(&explanation.question)?;
    explanation.steps.iter().try_for_each(|step| output::print_text(&format!("  {}", step.text)))
}

/// Starts an incident on a live cluster that is ready, and prints its symptom and its question. It returns early if
/// `shutdown` is set.
///
/// # Errors
/// If the cluster contradicts a line of it.
pub(crate) fn start_on_live_cluster(incident: &Arc<Lesson>, cluster: &LiveCluster, shutdown: &AtomicBool) -> CliResult {
    let player = IncidentPlayer::new(incident).expect("the caller has an incident");
    if incident.is_secure {
        cluster.set_workload_user("app").map_err(CliError::failed)?;
    }
    let (mut host, (sender, started)) = (LiveLessonHost::new(cluster.clone()), mpsc::channel());
    std::thread::Builder::new().name("incident".to_owned()).spawn(move || sender.send(player.start(&mut host)))?;
    loop {
        match started.recv_timeout(SHUTDOWN_POLL_INTERVAL) {
            Ok(result) => break result.map(drop).map_err(CliError::failed)?,
            Err(RecvTimeoutError::Timeout) if shutdown.load(Ordering::Acquire) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                return Err(CliError::internal("the incident's thread has panicked"));
            }
        }
    }
    let question = incident.incident.iter().map(|incident| ShownLessonPart::Question(incident.question.clone()));
    let parts = incident.scenes[0].paragraphs().cloned().map(ShownLessonPart::Text).chain(question);
    let text: Vec<String> = parts.map(|part| format_lesson_part(&part)).collect();
    output::print_notice(&format!(
        "\n{}\n\n{}\nThe class attaches with `kafkarium attach -b {}`. `kafkarium handout {} --seed {}` has the hints and the solution.",
        incident.title,
        text.join("\n"),
        cluster.bootstrap_servers(),
        if kafkarium_lessons::lesson(&incident.name).is_some_and(|builtin| builtin.file == incident.file) {
            &incident.name
        } else {
            &incident.file
        },
        incident.seed,
    ));
    Ok(())
}
