//! `kafkarium up`, the default: starts a cluster in this process, and opens the console.

use crate::cli::common::console::ConsoleArgs;
use crate::cli::common::output;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::hosting::host::{LiveClusterArgs, TimingArg};
use crate::cli::hosting::hosted::{self, LiveClusterWithServers};
use crate::cli::hosting::ports;
use crate::cli::hosting::ready_file::ReadyFile;
use crate::cli::learn::incident::{self, ClassArgs};
use crate::cli::learn::replay;
use clap::{ArgGroup, Args};
use kafkarium_command::{Command, Reply};
use kafkarium_config::StartMessages;
use kafkarium_config::options::ClusterOptions;
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_player::LessonBackend;
use kafkarium_player::RunLinkReplay;
use kafkarium_sim::interactive::{RunLink, SimOrigin};
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_tui::screens::error_pages::{PortInUseChoice, PortInUseErrorPage};
use kafkarium_tui::terminal::run::{self, ConsoleOptions, StartMessage};
use kafkarium_tui::terminal::session::PlainInputEvent;
use kafkarium_view::lesson_model::Lesson;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// How long the first frame may wait for the brokers.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the first line of plain mode may wait for the demo workload.
const DEMO_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the brokers and the demo workload are checked while they start.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Options without a use in a simulated cluster, which are refused.
const SIM_CONFLICTS: [&str; 19] = [
    "incident",
    "data",
    "config",
    "compose",
    "ready_file",
    "controllers",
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
    "schema_file",
    "key_schema_file",
    "proto_path",
];

/// Host a cluster and show it (the default)
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("seeded").args(["sim", "incident"]))]
pub(crate) struct UpArgs {
    #[command(flatten)]
    host: LiveClusterArgs,
    /// Simulate the cluster: virtual time, network and disks, without ports and files. For `ctl`
    /// use --socket
    #[arg(long, help_heading = "Simulation", conflicts_with_all = SIM_CONFLICTS)]
    sim: bool,
    /// The seed of the simulation or of the incident [default: a new one each time]
    #[arg(long, value_name = "S", requires = "seeded", help_heading = "Simulation")]
    seed: Option<u64>,
    #[command(flatten)]
    class: ClassArgs,
    /// Start without the demo workload, as with --init and --compose
    #[arg(long, help_heading = "Console")]
    empty: bool,
    #[command(flatten)]
    console: ConsoleArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
}

/// Waits beside the console until the brokers serve, which takes long if they recover large logs or
/// have a slow clock. Then it initializes the cluster, writes the ready file and starts the demo.
fn announce_when_ready(
    hosted: &LiveClusterWithServers,
    ready: Option<&ReadyFile>,
    has_demo: bool,
    stopped: &Receiver<()>,
) {
    let cluster = &hosted.cluster;
    while stopped.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        if cluster.wait_ready(Duration::ZERO).err().is_none_or(|error| error.has_serving_brokers())
        {
            // The console shows why users cannot log in. Commands of `--init` have run before it
            // opened.
            let _ = hosted.initialize(&AtomicBool::new(false));
            // `ReadyFile::prepare` has checked that the file can be written.
            let _ = ready
                .map(|ready| ready.write(&hosted.ready_file_lines(), hosted.secure_endpoint()));
            if has_demo {
                cluster.start_demo_load();
            }
            return;
        }
    }
}

/// Waits until the demo workload has its topics and its group, the deadline has passed, or the
/// process has to end.
fn await_demo(cluster: &LiveCluster, deadline: Instant, shutdown: &AtomicBool) {
    while Instant::now() < deadline && !shutdown.load(Ordering::Acquire) && !cluster.is_demo_ready()
    {
        thread::sleep(POLL_INTERVAL);
    }
}

impl UpArgs {
    /// Shows the cluster until the user quits.
    pub(crate) fn run(&self) -> CliResult {
        let console = ConsoleOptions { ..self.console.options() };

        if self.sim {
            return self.run_simulated(console);
        }
        let shutdown =
            if self.console.is_line_mode() { register_shutdown_flag()? } else { Arc::default() };
        if let Some(incident) = self.class.load(self.seed)? {
            return self.run_incident(&incident, console, &shutdown);
        }

        let (mut options, messages) = self.host.build_options(!self.empty)?;
        let schema_files = self.schema_files.load()?;
        let ready = self.host.ready_file.as_deref().map(ReadyFile::prepare).transpose()?;
        let Some(hosted) = self.start_on_free_ports(&mut options, &messages, &console)? else {
            return Ok(());
        };
        let cluster = &hosted.cluster;
        cluster.use_schema_files(schema_files);

        let mut warnings = cluster.start_warnings();
        output::print_warnings(&warnings);
        if self.console.is_line_mode()
            && let Some(also) = hosted.format_extra_addresses().strip_prefix(", ")
        {
            output::print_notice(&format!("kafkarium: {also}"));
        }

        // The console opens even if a broker is not ready, and shows why. Only a project's commands
        // need ready brokers.
        let has_commands = self.host.has_project(&options);
        let timeout = if has_commands { hosted::READY_TIMEOUT } else { READY_TIMEOUT };
        let started = hosted::with_start_notice(cluster, || cluster.wait_ready(timeout));
        let unready = started.err().filter(|error| !error.has_serving_brokers());
        if has_commands && let Some(error) = &unready {
            return Err(CliError::failed(format!("the brokers did not become ready: {error}")));
        }
        let is_ready = unready.is_none();
        if is_ready {
            for warning in hosted.initialize(&shutdown)? {
                output::print_warning(&warning);
                warnings.push(warning);
            }
            if let Some(ready) = &ready {
                ready.write(&hosted.ready_file_lines(), hosted.secure_endpoint())?;
            }
        }

        let mut backend = LiveBackend::open(cluster)?.with_sql(RepeatingQuery::start);
        // A project has topics of its own to show.
        let has_demo = !self.empty && !has_commands;
        if has_demo
            && is_ready
            && let Some(warning) = cluster.start_demo_load()
        {
            output::print_warning(&warning);
            warnings.push(warning);
        }

        let start_message = start_message(hosted.export_line.as_deref(), &warnings);
        let console = ConsoleOptions { start_message, ..console };
        let hosted = &hosted;
        let ended = thread::scope(|scope| {
            // Dropped with the console, however that ends.
            let (_open, stopped) = mpsc::channel::<()>();
            if !is_ready {
                let ready = ready.as_ref();
                scope.spawn(move || announce_when_ready(hosted, ready, has_demo, &stopped));
            }
            if self.console.is_line_mode() {
                let starts_demo = has_demo && (!is_ready || cluster.has_started_demo());
                let deadline = Instant::now() + DEMO_TIMEOUT;
                let on_input = |event| {
                    if starts_demo && event == PlainInputEvent::FirstLine {
                        await_demo(cluster, deadline, &shutdown);
                    }
                };
                self.console.run_line_mode_with(&mut backend, &shutdown, false, &on_input)
            } else {
                run::run_console(LessonBackend::new(backend), console)
                    .map(|_| ())
                    .map_err(CliError::from)
            }
        });
        cluster.shut_down();
        drop(ready);
        ended
    }

    /// Starts the cluster, and offers other ports while one is in use. `None`: the user quits.
    fn start_on_free_ports(
        &self,
        options: &mut ClusterOptions,
        messages: &StartMessages,
        console: &ConsoleOptions,
    ) -> Result<Option<LiveClusterWithServers>, CliError> {
        loop {
            match hosted::start_cluster(&self.host, options.clone(), messages.clone()) {
                Err(failure)
                    if failure.status == ExitStatus::PortInUse && !self.console.is_line_mode() =>
                {
                    let Some(first_port) = self.prompt_for_port(options, console, failure)? else {
                        return Ok(None);
                    };
                    options.first_port = first_port;
                }
                started => return started.map(Some),
            }
        }
    }

    /// The teacher's console, on the real brokers of an incident.
    fn run_incident(
        &self,
        incident: &Arc<Lesson>,
        console: ConsoleOptions,
        shutdown: &Arc<AtomicBool>,
    ) -> CliResult {
        let ready = self.host.ready_file.as_deref().map(ReadyFile::prepare).transpose()?;
        let (options, messages) = incident::cluster_options(&self.host, incident)?;
        let hosted = hosted::start_cluster(&self.host, options, messages)?;
        let cluster = &hosted.cluster;

        let show = || {
            cluster.wait_ready(hosted::READY_TIMEOUT).map_err(CliError::failed)?;
            hosted.initialize(shutdown)?;
            let mut backend =
                LessonBackend::new(LiveBackend::open(cluster)?.with_sql(RepeatingQuery::start));
            let Some(class) = incident::start_on_live_cluster(incident, cluster, shutdown)? else {
                return Ok(());
            };
            backend.cluster_lesson = Some(Box::new(class));
            if let Some(ready) = &ready {
                ready.write(&hosted.ready_file_lines(), hosted.secure_endpoint())?;
            }

            if self.console.is_line_mode() {
                self.console.run_line_mode(&mut backend, shutdown, false)
            } else {
                let start_message = start_message(hosted.export_line.as_deref(), &[]);
                let console = ConsoleOptions { start_message, ..console };
                run::run_console(backend, console).map(|_| ()).map_err(CliError::from)
            }
        };

        let ended = show();
        cluster.shut_down();
        ended
    }

    /// The same console on a simulated cluster.
    fn run_simulated(&self, console: ConsoleOptions) -> CliResult {
        let seed = self.seed.unwrap_or_else(replay::random_seed);
        let racks = self.host.racks.clone().unwrap_or_default();

        if self.host.timing == TimingArg::Kafka {
            return Err(CliError::usage("--timing kafka cannot be used with --sim"));
        }
        if self.host.init.is_some() {
            return Err(CliError::usage(
                "--init needs brokers with ports: a simulated cluster has none",
            ));
        }

        let mut warnings = Vec::new();
        if self.host.timing == TimingArg::Tolerant {
            warnings.push(
                "--timing tolerant has no effect with --sim: a busy machine does not delay \
                 simulated brokers"
                    .to_owned(),
            );
        }
        output::print_warnings(&warnings);

        let brokers = self.host.brokers.unwrap_or(LiveClusterArgs::DEFAULT_BROKERS);
        let dedicated_controllers = self.host.dedicated_controllers.unwrap_or(0);
        let origin = SimOrigin::Cluster {
            seed,
            brokers,
            dedicated_controllers,
            racks,
            log_dirs: self.host.log_dirs.unwrap_or(1),
        };
        let mut sim = RunLinkReplay::new(RunLink::new(origin)).finish();
        let mut first = vec![Command::Speed { speed: self.host.speed }];
        if !self.empty {
            first.push(Command::Demo);
        }
        for command in first {
            if let Reply::Failed { reason, .. } = sim.execute(command) {
                return Err(CliError::usage(reason));
            }
        }

        let racks =
            self.host.racks.as_ref().map(|racks| format!(" --racks {racks}")).unwrap_or_default();
        let log_dirs =
            self.host.log_dirs.map(|count| format!(" --log-dirs {count}")).unwrap_or_default();
        let controllers = self
            .host
            .dedicated_controllers
            .map(|count| format!(" --dedicated-controllers {count}"))
            .unwrap_or_default();
        let repro_command = format!(
            "kafkarium up --sim --seed {seed} --brokers {brokers}{controllers}{racks}{log_dirs}"
        );
        let http = self.host.http.bind()?;
        replay::run_sim_console(
            sim,
            &self.console,
            self.host.socket.as_deref(),
            http,
            &repro_command,
            ConsoleOptions { start_message: start_message(None, &warnings), ..console },
        )
    }

    /// Opens the page for a port in use, with its process and free ports.
    fn prompt_for_port(
        &self,
        options: &ClusterOptions,
        console: &ConsoleOptions,
        failure: CliError,
    ) -> Result<Option<u16>, CliError> {
        let taken = (0..u16::from(options.brokers))
            .map(|offset| options.first_port + offset)
            .find(|port| kafkarium_live::bind_port((options.listen, *port).into()).is_err());
        // Another first port does not help if the settings name the listeners.
        let port = match taken {
            Some(port) if !options.has_configured_listeners => port,
            _ => return Err(failure),
        };

        let free = ports::find_free_range(options.listen, options.first_port, options.brokers);
        let page =
            PortInUseErrorPage { port, holder: ports::describe_listening_process(port), free };
        match run::prompt_for_port(&page, console)? {
            PortInUseChoice::UseFrom(first) => Ok(Some(first)),
            PortInUseChoice::TryAgain => Ok(Some(options.first_port)),
            PortInUseChoice::Quit => Err(failure),
        }
    }
}

/// The console hides what the start has printed, so it shows the `export` line and the first
/// warning.
fn start_message(export_line: Option<&str>, warnings: &[String]) -> Option<StartMessage> {
    let summary = summarize_warnings(warnings);
    let Some(line) = export_line else {
        return summary.map(|(title, text)| StartMessage { title, text, stays: false });
    };

    let text = match summary {
        Some((title, first)) => format!("{line}\n{title}: {first}"),
        None => line.to_owned(),
    };
    Some(StartMessage { title: hosted::EXPORT_HINT.to_owned(), text, stays: true })
}

/// A title that counts the warnings, and the first of them.
fn summarize_warnings(warnings: &[String]) -> Option<(String, String)> {
    let title = match warnings.len() {
        1 => "The start has a warning".to_owned(),
        count => format!("{count} warnings: all are shown after you quit"),
    };
    warnings.first().map(|first| (title, first.clone()))
}
