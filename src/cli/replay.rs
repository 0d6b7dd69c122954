//! `kafkarium replay`: opens a simulated run in the console.
//!
//! Invariant: if the run panics, the panic is reported after the console has closed, with the command that repeats the
//! run.
//!
//! Not here: the simulated cluster and its time (`kafkarium_cluster::sim`).

use super::console::ConsoleArgs;
use super::exit::{CliError, CliResult};
use super::http::HttpListener;
use super::output;
use super::serve::bind_control_socket;
use super::signals::register_shutdown_flag;
use super::world::{SimWorldArgs, read_fault_plan};
use clap::{Args, ValueEnum};
use kafkarium_cluster::player::LessonBackend;
use kafkarium_cluster::sim::backend::SimConsoleBackend;
use kafkarium_cluster::sim::interactive::InteractiveSim;
use kafkarium_cluster::sim::run::{SimOptions, SimRun};
use kafkarium_tui::terminal::run;
use std::hash::{BuildHasher, Hasher, RandomState};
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

/// Open a simulated run in the console, paused.
#[derive(Debug, Clone, Args)]
pub struct SimReplayArgs {
    /// The seed of the run, as `sim` prints it
    #[arg(value_name = "SEED", required_unless_present = "plan", conflicts_with = "plan")]
    seed: Option<u64>,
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
    console: ConsoleArgs,
}

impl SimReplayArgs {
    /// Shows the run until the user quits.
    pub fn run(&self) -> CliResult {
        let (options, plan, which) = match &self.plan {
            Some(path) => {
                let file = read_fault_plan(path)?;
                (file.options, Some(file.plan), format!("--plan {}", path.display()))
            }
            None => {
                let seed = self.seed.expect("clap requires a seed or a plan");
                (SimOptions::for_seed(seed), None, seed.to_string())
            }
        };
        let mut sim = InteractiveSim::new_paused(SimRun::new(self.world.apply_to(options), plan), options.seed);
        if self.at == SimReplayStart::Violation && !sim.seek_and_report_violation() {
            return Err(CliError::failed(format!("every rule holds in the run of seed {}", options.seed)));
        }
        run_sim_console(
            sim,
            &self.console,
            self.socket.as_deref(),
            None,
            &format!("kafkarium replay {which}{}", self.world.to_flags()),
        )
    }
}

pub(super) fn random_seed() -> u64 {
    RandomState::new().build_hasher().finish() % RANDOM_SEED_MAX
}

/// Shows a simulated cluster until the user quits, and reports a panic of the run. `socket` is for `kafkarium ctl`,
/// `http` for other programs, and `repro_command` is the command that repeats the run.
pub(super) fn run_sim_console(
    sim: InteractiveSim,
    console: &ConsoleArgs,
    socket: Option<&Path>,
    http: Option<HttpListener>,
    repro_command: &str,
) -> CliResult {
    let shutdown = if console.is_line_mode() { Some(register_shutdown_flag()?) } else { None };
    let is_paused = sim.time_to_next_event().is_none();
    let mut backend = SimConsoleBackend::open(sim)?;
    let _control = socket.map(|path| bind_control_socket(path, backend.api())).transpose()?;
    let http = http.map(|listener| listener.serve_without_tls(backend.api())).transpose()?;
    if let Some(http) = http.as_ref().filter(|_| console.is_line_mode()) {
        output::print_notice(&format!("kafkarium: HTTP at {}", http.url()));
    }
    let panic_slot = backend.panic_handle();
    let result = match shutdown {
        Some(shutdown) => console.run_line_mode(&mut backend, &shutdown, is_paused),
        None => run::run_console(LessonBackend::new(backend), console.options()).map(|_| ()).map_err(CliError::from),
    };
    match panic_slot.message() {
        None => result,
        Some(panic) => {
            Err(CliError::failed(format!("the simulated run panicked: {panic}\nit runs again with: {repro_command}")))
        }
    }
}
