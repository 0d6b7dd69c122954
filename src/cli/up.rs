//! `kafkarium up`, the default: starts a cluster in this process, and opens the console.

use super::console::ConsoleArgs;
use super::exit::{Exit, Failure, Outcome};
use super::host::HostArgs;
use super::ready::ReadyFile;
use super::serve::Hosted;
use super::signals::ending_signal;
use super::{output, ports, replay, serve};
use crate::cluster::hosts::live::LivePort;
use crate::cluster::hosts::options::ClusterOptions;
use crate::cluster::hosts::sim::run::Run;
use crate::cluster::hosts::sim::stage::Stage;
use crate::cluster::player::LessonPort;
use crate::common::language::{Command, Reply};
use crate::tui::run::{self, ConsoleOptions};
use crate::tui::screens::start::{PortChoice, PortTaken};
use clap::Args;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// How long the first picture may wait for the brokers.
const READY_TIME: Duration = Duration::from_secs(5);

/// How often the brokers are checked until the ready file is written.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// Options without a use in a simulated cluster, which are refused.
const SIM_HAS_NONE: [&str; 14] = [
    "data",
    "ready_file",
    "controllers",
    "timing",
    "settings",
    "port",
    "listen",
    "advertise",
    "also_advertise",
    "secure",
    "ephemeral",
    "durability",
    "memory_limit",
    "schema_registry",
];

/// Host a cluster and show it (the default)
#[derive(Debug, Clone, Args)]
pub struct Up {
    #[command(flatten)]
    host: HostArgs,
    /// Simulate the cluster: virtual time, network and disks, without ports and files. For `ctl` use --socket
    #[arg(long, help_heading = "Simulation", conflicts_with_all = SIM_HAS_NONE)]
    sim: bool,
    /// The seed of the simulation [default: a new one each time]
    #[arg(long, value_name = "S", requires = "sim", help_heading = "Simulation")]
    seed: Option<u64>,
    /// Start without the demo workload
    #[arg(long, help_heading = "Console")]
    empty: bool,
    #[command(flatten)]
    console: ConsoleArgs,
}

/// Lets the users of a secured cluster in, and writes the ready file, beside the console when the brokers serve: they may take long to recover their
/// logs, or have a slow clock.
fn tell_later(hosted: &Hosted, ready: Option<&ReadyFile>, is_over: &Receiver<()>) {
    let cluster = &hosted.cluster;
    while is_over.recv_timeout(LOOK_AGAIN) == Err(RecvTimeoutError::Timeout) {
        if cluster.wait_ready(Duration::ZERO).err().is_none_or(|error| error.is_partial()) {
            cluster.wait_led();
            // The console shows why, if they cannot be let in.
            let _ = cluster.admit_users();
            // That it can be written was tried before.
            let _ = ready.map(|ready| ready.write(&hosted.addresses(), hosted.secured()));
            return;
        }
    }
}

impl Up {
    /// Shows the cluster until the user quits.
    pub fn run(&self) -> Outcome {
        let console = self.console.options();
        if self.sim {
            return self.simulate();
        }
        let is_ending = if self.console.is_plain() { ending_signal()? } else { Arc::default() };
        let mut options = self.host.options(!self.empty)?;
        let ready = self.host.ready_file.as_deref().map(ReadyFile::prepare).transpose()?;
        let hosted = loop {
            match serve::host(&self.host, options.clone()) {
                Ok(hosted) => break hosted,
                Err(failure) if failure.exit == Exit::PortInUse && !self.console.is_plain() => {
                    match self.ask(&options, &console, failure)? {
                        Some(first_port) => options.first_port = first_port,
                        None => return Ok(()),
                    }
                }
                Err(failure) => return Err(failure),
            }
        };
        let cluster = &hosted.cluster;
        if let Some(warning) = options.open_plaintext_warning() {
            output::narrate(&format!("kafkarium: warning: {warning}"));
        }
        if let Some(also) = hosted.also().strip_prefix(", ").filter(|_| self.console.is_plain()) {
            output::narrate(&format!("kafkarium: {also}"));
        }
        // What keeps a broker from it, the console shows.
        let is_ready = cluster.wait_ready(READY_TIME).err().is_none_or(|error| error.is_partial());
        let is_owed = ready.is_some() || hosted.secured().is_some();
        if is_owed && is_ready {
            cluster.wait_led();
            cluster.admit_users().map_err(|reason| Failure::new(Exit::Failed, reason))?;
            ready.as_ref().map_or(Ok(()), |ready| ready.write(&hosted.addresses(), hosted.secured()))?;
        }
        cluster.give_leadership_back();
        let mut port = LivePort::open(cluster)?;
        if !self.empty {
            cluster.start_demo_load();
        }
        let hosted = &hosted;
        let ended = thread::scope(|scope| {
            // Dropped with the console, however that ends.
            let (_open, is_over) = mpsc::channel::<()>();
            if is_owed && !is_ready {
                let ready = ready.as_ref();
                scope.spawn(move || tell_later(hosted, ready, &is_over));
            }
            if self.console.is_plain() {
                self.console.lines(&mut port, &is_ending, false)
            } else {
                run::run(LessonPort::beside(port), console).map(|_| ()).map_err(Failure::from)
            }
        });
        cluster.shut_down();
        drop(ready);
        ended
    }

    /// The same console on a simulated cluster.
    fn simulate(&self) -> Outcome {
        let seed = self.seed.unwrap_or_else(replay::any_seed);
        let racks = self.host.racks.clone().unwrap_or_default();
        let run = Run::open_in(seed, i32::from(self.host.brokers), &racks, self.host.log_dirs.unwrap_or(1));
        let mut stage = Stage::new(run, seed);
        let mut first = vec![Command::Speed { speed: self.host.speed }];
        first.extend((!self.empty).then_some(Command::Demo));
        for command in first {
            if let Reply::Failed { reason, .. } = stage.execute(command) {
                return Err(Failure::new(Exit::Usage, reason));
            }
        }
        let racks = self.host.racks.as_ref().map(|racks| format!(" --racks {racks}")).unwrap_or_default();
        let log_dirs = self.host.log_dirs.map(|count| format!(" --log-dirs {count}")).unwrap_or_default();
        let again = format!("kafkarium up --sim --seed {seed} --brokers {}{racks}{log_dirs}", self.host.brokers);
        let http = self.host.http.take()?;
        replay::show(stage, &self.console, self.host.socket.as_deref(), http, &again)
    }

    /// Opens the page for a port in use, with its process and free ports.
    fn ask(
        &self,
        options: &ClusterOptions,
        console: &ConsoleOptions,
        failure: Failure,
    ) -> Result<Option<u16>, Failure> {
        let taken = (0..u16::from(options.brokers))
            .map(|offset| options.first_port + offset)
            .find(|port| std::net::TcpListener::bind((options.listen, *port)).is_err());
        let Some(port) = taken else { return Err(failure) };
        let free = ports::free_range(options.listen, options.first_port, options.brokers);
        let page = PortTaken { port, holder: ports::holder(port), free };
        match run::ask_port(&page, console)? {
            PortChoice::UseFrom(first) => Ok(Some(first)),
            PortChoice::TryAgain => Ok(Some(options.first_port)),
            PortChoice::Quit => Err(failure),
        }
    }
}
