//! `kafkarium replay`: opens a simulated run in the console.
//!
//! Invariant: if the run panics, the panic is reported after the console has closed, with the
//! command that repeats the run.
//!
//! Not here: the simulated cluster and its time (`kafkarium_sim`).

use super::open_target::OpenTarget;
use super::world::{SimWorldArgs, check_family, read_fault_plan};
use crate::cli::common::console::ConsoleArgs;
use crate::cli::common::output;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::hosting::hosted::bind_control_socket;
use crate::cli::hosting::http::HttpListener;
use clap::{Args, ValueEnum};
use kafkarium_command::quote_word;
use kafkarium_player::{LessonBackend, RunLinkReplay};
use kafkarium_sim::backend::SimConsoleBackend;
use kafkarium_sim::interactive::{InteractiveSim, RunLink, SimOrigin};
use kafkarium_sim::run::{SimOptions, SimRun};
use kafkarium_tui::terminal::run::{self, ConsoleOptions};
use kafkarium_tui::terminal::session::PlainInputEvent;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

/// The limit for random seeds, which people read out and type again.
const RANDOM_SEED_MAX: u64 = 1_000_000;

/// Where a replay opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum SimReplayStart {
    /// At the start
    Start,
    /// At the first broken rule
    Violation,
}

/// The argument that names a run.
#[derive(Debug, Clone)]
enum SeedOrLink {
    Seed(u64),
    /// Not parsed yet: clap would repeat all of it in an error.
    Link(String),
}

fn parse_seed_or_link(text: &str) -> Result<SeedOrLink, String> {
    match text.parse() {
        Ok(seed) => Ok(SeedOrLink::Seed(seed)),
        Err(_) if text.contains('=') => Ok(SeedOrLink::Link(text.to_owned())),
        Err(_) => Err(match OpenTarget::detect(Path::new(text)) {
            Some(target) => target.hint(text),
            None => "write a number, or a whole link with its part after #".to_owned(),
        }),
    }
}

/// Open a simulated run in the console, paused.
#[derive(Debug, Clone, Args)]
pub(crate) struct SimReplayArgs {
    /// The seed of the run, as `sim` prints it; or a link from `url` or the browser, in quotes
    #[arg(value_name = "SEED", required_unless_present = "plan", conflicts_with = "plan", value_parser = parse_seed_or_link)]
    run: Option<SeedOrLink>,
    /// Run the fault plan in this file instead of random faults
    #[arg(long, value_name = "FILE", conflicts_with = "brokers")]
    plan: Option<PathBuf>,
    #[command(flatten)]
    world: SimWorldArgs,
    /// The point in time to open
    #[arg(long, value_enum, default_value_t = SimReplayStart::Start)]
    at: SimReplayStart,
    /// The control socket for `kafkarium ctl`
    #[arg(long, value_name = "PATH")]
    socket: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) console: ConsoleArgs,
}

impl SimReplayArgs {
    /// Shows the run until the user quits.
    pub(crate) fn run(&self) -> CliResult {
        let (options, plan, run_arguments) = match (&self.run, &self.plan) {
            (Some(SeedOrLink::Link(link)), _) => return self.open_link(link),
            (Some(SeedOrLink::Seed(seed)), _) => {
                (SimOptions::for_seed(*seed), None, seed.to_string())
            }
            (None, path) => {
                let path = path.as_ref().expect("clap requires a seed or a plan");
                let file = read_fault_plan(path)?;
                (
                    file.options,
                    Some(file.plan),
                    format!("--plan {}", quote_word(&path.to_string_lossy())),
                )
            }
        };

        let options = self.world.apply_to(options);
        check_family(options)?;

        let mut sim = InteractiveSim::new_paused(SimRun::new(options, plan), options.seed);
        if self.plan.is_none() && self.world.to_flags().is_empty() {
            sim = sim.with_origin(SimOrigin::RandomFaults { seed: options.seed });
        }

        if self.at == SimReplayStart::Violation && !sim.seek_and_report_violation() {
            return Err(CliError::failed(format!(
                "every rule holds in the run of seed {}",
                options.seed
            )));
        }

        run_sim_console(
            sim,
            &self.console,
            self.socket.as_deref(),
            None,
            &format!("kafkarium replay {run_arguments}{}", self.world.to_flags()),
            self.console.options(),
        )
    }

    /// Repeats the run that a link describes, and shows it until the user quits.
    fn open_link(&self, text: &str) -> CliResult {
        if !self.world.to_flags().is_empty() || self.at != SimReplayStart::Start {
            return Err(CliError::usage(
                "a link names its cluster and its moment: it takes no options for them",
            ));
        }

        let link: RunLink = text.parse().map_err(CliError::usage)?;
        let is_lesson = link.origin.is_lesson();
        let repro_command = format!("kafkarium replay '{link}'");
        let options = ConsoleOptions {
            screen_name: link.screen.clone(),
            selection: link.selection.clone(),
            ..self.console.options()
        };
        let mut replay = RunLinkReplay::new(link);
        while !replay.advance() {}
        let warning = replay.warning();
        let mut sim = replay.finish();

        if let Some(warning) = warning {
            output::print_notice(&format!("kafkarium: {warning}"));
            if !self.console.is_line_mode() {
                sim.reject_command("replay", &warning);
            }
        }

        if !is_lesson || self.console.is_line_mode() {
            return run_sim_console(
                sim,
                &self.console,
                self.socket.as_deref(),
                None,
                &repro_command,
                options,
            );
        }

        // A lesson opens on top of a demo cluster.
        let home =
            SimConsoleBackend::open(RunLinkReplay::new(RunLink::demo(random_seed())).finish())?;
        let api = home.api();
        let mut backend = LessonBackend::new(home);
        let api = backend.install_forwarding_api(api);
        let _control =
            self.socket.as_deref().map(|path| bind_control_socket(path, api)).transpose()?;
        backend.open_lesson_sim(sim)?;
        let console = ConsoleOptions { starts_in_lesson: true, ..options };
        run::run_console(backend, console).map(|_| ()).map_err(CliError::from)
    }
}

pub(crate) fn random_seed() -> u64 {
    RandomState::new().build_hasher().finish() % RANDOM_SEED_MAX
}

/// Shows a simulated cluster until the user quits, and reports a panic of the run. `socket` is for
/// `kafkarium ctl`, `http` for other programs, and `repro_command` is the command that repeats the
/// run.
pub(crate) fn run_sim_console(
    sim: InteractiveSim,
    console: &ConsoleArgs,
    socket: Option<&Path>,
    http: Option<HttpListener>,
    repro_command: &str,
    options: ConsoleOptions,
) -> CliResult {
    let shutdown = if console.is_line_mode() { Some(register_shutdown_flag()?) } else { None };
    let is_paused = sim.time_to_next_event().is_none();

    // The speed of a pipe must not decide at which moment its commands run.
    let mut backend = SimConsoleBackend::open_with_held_clock(sim)?;
    let clock = backend.clock_handle();
    if std::io::stdin().is_terminal() {
        clock.release();
    }
    let on_input = |event| {
        if event == PlainInputEvent::Idle {
            clock.release();
        }
    };

    let _control = socket.map(|path| bind_control_socket(path, backend.api())).transpose()?;
    let http = http.map(|listener| listener.serve_without_tls(backend.api())).transpose()?;
    if console.is_line_mode()
        && let Some(http) = &http
    {
        output::print_notice(&format!("kafkarium: HTTP at {}", http.url()));
    }

    let panic_slot = backend.panic_handle();
    let result = match shutdown {
        Some(shutdown) => console.run_line_mode_with(&mut backend, &shutdown, is_paused, &on_input),
        None => run::run_console(LessonBackend::new(backend), options)
            .map(|_| ())
            .map_err(CliError::from),
    };

    match panic_slot.message() {
        None => result,
        Some(panic) => Err(CliError::failed(format!(
            "the simulated run panicked: {panic}\nit runs again with: {repro_command}"
        ))),
    }
}
