//! An incident without the console: as lines of text for one learner, or on a served cluster for a
//! class.
//!
//! Not here: the rules of an incident (`cluster::player`).

use super::lesson_source;
use crate::cli::common::{input, output};
use crate::cli::exit::{CliError, CliResult};
use crate::cli::hosting::host::{DurabilityArg, LiveClusterArgs};
use clap::Args;
use kafkarium_cluster::published_incident::CLUSTER_ID_PREFIX;
use kafkarium_command::{Command, Reply, RunCommandDuration, parse_line, quote_word};
use kafkarium_config::StartMessages;
use kafkarium_config::options::ClusterOptions;
use kafkarium_live::LiveCluster;
use kafkarium_player::{
    ClassIncident, IncidentPlayer, LiveLessonHost, build_interactive_sim, lesson_racks,
    new_incident_seed,
};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_tui::plain::incident::{IncidentLine, IncidentPrinter};
use kafkarium_tui::plain::lesson::format_lesson_part;
use kafkarium_view::lesson_model::{Lesson, LessonFocus, ShownLessonPart};
use kafkarium_view::{
    ConsoleBackend, ExplanationSubject, LessonReaderAction, LessonState, LessonView, ViewRequest,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The cluster time that passes after each line.
const LINE_TIME: Duration = Duration::from_secs(1);
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(100);
const INSTRUCTIONS: &str = "Type a command such as `status`, `broker metrics` or `run 10s`, an \
                            answer, `hint`, `check` or `restart`.";

/// An incident with this seed, or with a new one. A lesson stays as it is.
///
/// # Errors
/// If a lesson gets a seed, or the seed makes a line invalid.
pub(crate) fn with_seed(lesson: Lesson, seed: Option<u64>) -> Result<Lesson, CliError> {
    match (&lesson.incident, seed) {
        (Some(_), seed) => {
            kafkarium_lessons::reseed_incident(&lesson, seed.unwrap_or_else(new_incident_seed))
                .map_err(CliError::usage)
        }
        (None, None) => Ok(lesson),
        (None, Some(seed)) => Err(CliError::usage(format!(
            "{} is a lesson: write `seed: {seed}` in its header, or test that seed with --check",
            lesson.name
        ))),
    }
}

/// Plays an incident with the lines of standard input.
///
/// # Errors
/// If the input ends before it is solved.
pub(crate) fn play_in_line_mode(incident: Lesson) -> CliResult {
    let mut sim = build_interactive_sim(Arc::new(incident));
    let mut printer = IncidentPrinter::default();
    let mut view = print_page(&mut sim, &mut printer)?;
    output::print_text(INSTRUCTIONS)?;

    while view.conceals_cause() {
        let line = input::read_stdin_line()?.ok_or_else(|| {
            CliError::failed("the input has ended, and the incident is not solved")
        })?;
        match IncidentLine::parse(line.trim(), &view) {
            IncidentLine::Actions(actions) => {
                for action in &actions {
                    sim.handle_lesson_action(action);
                    print_page(&mut sim, &mut printer)?;
                }
                while sim.has_lesson_timer() {
                    sim.advance(LINE_TIME);
                }
            }
            IncidentLine::Message(text) => output::print_text(text)?,
            IncidentLine::Other if ["", "help"].contains(&line.trim()) => {
                output::print_text(INSTRUCTIONS)?
            }
            IncidentLine::Other => run_command(&mut sim, line.trim())?,
        }
        view = print_page(&mut sim, &mut printer)?;
    }

    print_explanation(&mut sim, &view.focus)
}

/// Prints what is new on the page, and returns the page.
fn print_page(
    sim: &mut InteractiveSim,
    printer: &mut IncidentPrinter,
) -> Result<LessonView, CliError> {
    let view = sim.lesson_view().expect("the simulation has an incident");
    if let LessonState::Broken(reason) = view.state {
        return Err(CliError::failed(reason));
    }
    printer.new_paragraphs(&view).iter().try_for_each(|text| output::print_text(text))?;
    Ok(view)
}

fn run_command(sim: &mut InteractiveSim, line: &str) -> CliResult {
    let reply = parse_line(line)
        .map_or_else(|error| Reply::failed(error.to_string()), |command| sim.execute(command));
    sim.execute(Command::Run { far: RunCommandDuration::For(LINE_TIME) });
    sim.execute(Command::Run { far: RunCommandDuration::Unlimited });
    let (Reply::Done { text, .. } | Reply::Failed { reason: text, .. }) = reply;
    output::print_text(&text)
}

/// Replays the fault at once, and prints what `w` shows at its end.
fn print_explanation(sim: &mut InteractiveSim, focus: &LessonFocus) -> CliResult {
    sim.handle_lesson_action(&LessonReaderAction::Replay);
    sim.handle_lesson_action(&LessonReaderAction::Next);
    let view = sim.view(&ViewRequest {
        explain: Some(ExplanationSubject::for_focus(focus)),
        ..ViewRequest::default()
    });
    let Some(explanation) = &view.explanation else { return Ok(()) };
    output::print_text(&explanation.question)?;
    explanation.steps.iter().try_for_each(|step| output::print_text(&format!("  {}", step.text)))
}

/// The options of `up` and `serve` for a class.
#[derive(Debug, Clone, Args)]
pub(crate) struct ClassArgs {
    /// Run an incident for a class, by its name or file, on the brokers that it needs and with
    /// temporary data
    #[arg(long, value_name = "INCIDENT", help_heading = "Teaching")]
    #[arg(conflicts_with_all = ["data", "compose", "brokers", "controllers", "dedicated_controllers", "racks", "timing"])]
    incident: Option<String>,
}

impl ClassArgs {
    /// The incident of `--incident`, with this seed or a new one.
    pub(crate) fn load(&self, seed: Option<u64>) -> Result<Option<Arc<Lesson>>, CliError> {
        let Some(name) = &self.incident else { return Ok(None) };
        match lesson_source::find_lesson(name)? {
            lesson if lesson.incident.is_some() => Ok(Some(Arc::new(with_seed(lesson, seed)?))),
            _ => Err(CliError::usage(format!(
                "{name} is a lesson: `kafkarium lessons` lists the incidents"
            ))),
        }
    }
}

/// The options of the cluster that an incident needs.
pub(crate) fn cluster_options(
    host: &LiveClusterArgs,
    incident: &Lesson,
) -> Result<(ClusterOptions, StartMessages), CliError> {
    let host = LiveClusterArgs {
        brokers: Some(incident.brokers),
        dedicated_controllers: Some(incident.dedicated_controllers),
        racks: Some(lesson_racks(incident)),
        settings: [&incident.settings[..], &host.settings].concat(),
        secure: host.secure.or(incident.is_secure.then_some(None)),
        ephemeral: true,
        // Faults of disks need a journal.
        durability: host.durability.or(Some(DurabilityArg::Process)),
        ..host.clone()
    };
    let cluster_id = Some(format!("{CLUSTER_ID_PREFIX}{}", std::process::id()));
    let (options, messages) = host.build_options(false)?;
    Ok((ClusterOptions { timing: incident.timing, cluster_id, ..options }, messages))
}

/// Starts an incident on a live cluster that is ready, and publishes it when its symptom shows.
/// `None` if `shutdown` is set before.
///
/// # Errors
/// If the cluster contradicts a line of it.
pub(crate) fn start_on_live_cluster(
    incident: &Arc<Lesson>,
    cluster: &LiveCluster,
    shutdown: &AtomicBool,
) -> Result<Option<ClassIncident>, CliError> {
    let player = IncidentPlayer::new(incident).expect("the caller has an incident");
    if incident.is_secure {
        cluster.set_workload_user("app").map_err(CliError::failed)?;
    }

    output::print_notice("kafkarium: the incident starts, which takes up to half a minute");
    let mut host = LiveLessonHost::new(cluster.clone());
    let (sender, started) = mpsc::channel();
    let starting = player.clone();
    std::thread::Builder::new()
        .name("incident".to_owned())
        .spawn(move || sender.send(starting.start(&mut host)).is_ok())?;

    let baseline = loop {
        match started.recv_timeout(SHUTDOWN_POLL_INTERVAL) {
            Ok(result) => break result.map_err(CliError::failed)?,
            Err(RecvTimeoutError::Timeout) if shutdown.load(Ordering::Acquire) => return Ok(None),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                return Err(CliError::internal("the incident's thread has panicked"));
            }
        }
    };
    Ok(Some(ClassIncident::for_teacher(player, baseline, cluster)?))
}

/// Prints the symptom, and how the class and the teacher continue, for a cluster without a console.
pub(crate) fn announce(incident: &Lesson, cluster: &LiveCluster) {
    let symptom = incident.scenes[0]
        .paragraphs()
        .map(|text| format_lesson_part(&ShownLessonPart::Text(text.clone())));
    let name =
        if kafkarium_lessons::is_builtin(incident) { &incident.name } else { &incident.file };
    let name = quote_word(name);
    let seed = incident.seed;
    output::print_notice(&format!(
        "\n{}\n\n{}\nThe class attaches with `kafkarium attach -b {}`.\n`kafkarium handout {name} \
         --seed {seed}` has the hints and the solution.\nFor a console that checks the repair, \
         use `kafkarium up --incident {name} --seed {seed}` instead.",
        incident.title,
        symptom.collect::<Vec<_>>().join("\n"),
        cluster.bootstrap_servers(),
    ));
}
