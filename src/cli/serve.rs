//! `kafkarium serve`: runs a cluster without the console, and prints events as JSON, one object per
//! line. SIGTERM, SIGINT and, with an option, the end of standard input stop the cluster cleanly
//! within a second, whether or not a program reads the events.
//!
//! Not here: the format of events (`kafkarium_live::events`) and the console (`up`).

use super::buffered_output::BackgroundOutputWriter;
use super::exit::{CliError, CliResult, ExitStatus};
use super::host::LiveClusterArgs;
use super::incident::ClassArgs;
use super::init_file::{InitFile, InitTarget};
use super::ready_file::ReadyFile;
use super::signals::register_shutdown_flag;
use super::{incident, output, ports, progress};
use clap::Args;
use kafkarium_cluster::control_socket::ControlSocketServer;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_http::HttpServer;
use kafkarium_live::events::{self, JsonEventEncoder};
use kafkarium_live::{BrokerOrHostEvent, ClusterStartError, LiveCluster};
use kafkarium_schemas::CompatibilityLevel;
use kafkarium_schemas::registry::SchemaRegistry;
use kafkarium_text::escape;
use kafkarium_view::cluster_api::ClusterApi;
use serde_json::{Value, json};
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long the cluster may make no progress towards being ready.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// How often an idle process checks for a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How many bytes of events are written at once.
const CHUNK_BYTES: usize = 1 << 16;

/// Host a cluster without the console
#[derive(Debug, Clone, Args)]
// Test kits have options of their own, and users add others: the last one counts.
#[command(args_override_self = true)]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    host: LiveClusterArgs,
    /// Stop when standard input closes, so that the cluster ends with the process that has started
    /// it
    #[arg(long, help_heading = "Control")]
    end_with_stdin: bool,
    #[command(flatten)]
    class: ClassArgs,
    /// The seed of the incident, which varies its brokers and names [default: a new one]
    #[arg(long, value_name = "N", requires = "incident", help_heading = "Teaching")]
    seed: Option<u64>,
}

/// A running cluster and the socket for its commands.
pub(crate) struct LiveClusterWithServers {
    pub cluster: LiveCluster,
    http_server: Option<HttpServer>,
    registry: Option<HttpServer>,
    /// The registry's state, and the compatibility level that a compose file names.
    default_compatibility: Option<(Arc<SchemaRegistry>, CompatibilityLevel)>,
    /// The commands of `--init`, and how they reach the cluster.
    init: Option<(InitFile, InitTarget)>,
    /// Whether [`LiveClusterWithServers::initialize`] has users, topics or commands.
    pub needs_initialization: bool,
    _control: ControlSocketServer,
}

impl LiveClusterWithServers {
    /// Creates the users and topics, and runs the commands of `--init` unless `shutdown` is set
    /// meanwhile. The brokers have to be ready. Returns the warnings about topics, which are events
    /// of the cluster too.
    ///
    /// # Errors
    /// Why a user cannot be created, or which command has failed.
    pub(crate) fn initialize(&self, shutdown: &AtomicBool) -> Result<Vec<String>, CliError> {
        self.cluster.wait_for_leaders();
        // The console stays open after this error, so clients must not wait for ever.
        self.cluster
            .create_users()
            .map_err(CliError::failed)
            .inspect_err(|_| self.cluster.admit_all())?;
        let topics = self.cluster.create_initial_topics()?;
        topics.notices.iter().for_each(|line| output::print_notice(&format!("kafkarium: {line}")));
        if let Some((registry, level)) = &self.default_compatibility {
            registry
                .set_default_compatibility(*level)
                .map_err(|error| CliError::failed(error.message))?;
        }
        if let Some((file, target)) = &self.init {
            file.run(target, &self.cluster, shutdown)?;
        }
        self.cluster.set_initializing(false);
        Ok(topics.warnings)
    }

    /// Where HTTP is answered, if it is.
    pub(crate) fn http_url(&self) -> Option<String> {
        self.http_server.as_ref().map(HttpServer::url)
    }

    /// Where its schema registry is, if it has one.
    pub(crate) fn registry_url(&self) -> Option<String> {
        self.registry.as_ref().map(HttpServer::url)
    }

    /// The addresses besides the bootstrap servers, each after a comma.
    pub(crate) fn format_extra_addresses(&self) -> String {
        let http = self.http_url().map(|url| format!(", HTTP at {url}")).unwrap_or_default();
        let registry = self
            .registry_url()
            .map(|url| format!(", schema registry at {url}"))
            .unwrap_or_default();
        let secured = self.secure_endpoint().map(|(servers, folder)| {
            format!(", secured at {servers} with the settings in {}", folder.display())
        });
        http + &registry + &secured.unwrap_or_default()
    }

    /// Where secured clients connect, and the folder with their settings, if there are any.
    pub(crate) fn secure_endpoint(&self) -> Option<(String, PathBuf)> {
        self.cluster.secure_bootstrap_and_config_dir()
    }

    /// The lines of the ready file.
    pub(crate) fn ready_file_lines(&self) -> Vec<String> {
        [Some(self.cluster.bootstrap_servers()), self.http_url(), self.registry_url()]
            .into_iter()
            .flatten()
            .collect()
    }
}

/// Starts a cluster for a command of the command line, with its control socket.
///
/// # Errors
/// If a port or the data are taken, or a setting is wrong: each with what the user can do.
pub(crate) fn start_cluster(
    args: &LiveClusterArgs,
    mut options: ClusterOptions,
) -> Result<LiveClusterWithServers, CliError> {
    let init_file = args.init.as_deref().map(InitFile::read).transpose()?;
    let needs_initialization =
        args.has_project(&options) || options.is_secure || !options.users.is_empty();
    options.holds_clients = needs_initialization;
    let imported = options.registry.clone();
    let keeps_data = options.durability != Durability::Memory;
    let level = imported
        .as_ref()
        .and_then(|registry| CompatibilityLevel::from_name(registry.compatibility.as_ref()?));
    let listener = args.http.bind()?;
    let registry_listener =
        args.registry.bind(&args.http, imported.map(|registry| registry.port))?;
    let mut data = DataDir::open(&options.data_location).map_err(CliError::from)?;
    data.register_running();
    let socket = args.socket.clone().unwrap_or_else(|| data.default_socket_path());
    // The file can be read in another folder.
    data.record_lock_owner(Some(std::path::absolute(&socket)?)).map_err(CliError::from)?;
    let cluster = start_brokers(options, data)?;
    cluster.set_initializing(needs_initialization);
    let control = bind_control_socket(&socket, cluster.control_socket_api())
        .inspect_err(|_| cluster.shut_down())?;
    let http_server = listener
        .map(|listener| listener.serve_live_cluster(&cluster))
        .transpose()
        .inspect_err(|_| cluster.shut_down())?;
    let registry = registry_listener.map(|listener| listener.serve_registry(&cluster)).transpose();
    let (registry, schemas) = registry.inspect_err(|_| cluster.shut_down())?.unzip();
    cluster
        .start_notices()
        .iter()
        .for_each(|line| output::print_notice(&format!("kafkarium: {line}")));
    let target = InitTarget {
        bootstrap_servers: cluster.internal_bootstrap_servers(),
        socket: std::path::absolute(&socket)?,
        registry_url: registry.as_ref().map(HttpServer::url),
        registry_token: args.http.token(),
        data_folder: std::path::absolute(cluster.data_dir().folder())?,
        keeps_data,
    };
    let init = init_file.map(|file| (file, target));
    let default_compatibility = schemas.zip(level);
    Ok(LiveClusterWithServers {
        cluster,
        http_server,
        registry,
        default_compatibility,
        init,
        needs_initialization,
        _control: control,
    })
}

/// Listens for the commands of other processes.
///
/// # Errors
/// If there can be no socket, or another process has it.
pub(crate) fn bind_control_socket(
    socket: &Path,
    executor: Arc<dyn ClusterApi>,
) -> Result<ControlSocketServer, CliError> {
    let failed = |error| CliError::at_path(ExitStatus::Io, socket, error);
    ControlSocketServer::bind(socket, executor).map_err(failed)
}

/// Starts the brokers.
///
/// # Errors
/// Why they cannot start, with what the user can do.
pub(crate) fn start_brokers(
    options: ClusterOptions,
    data: DataDir,
) -> Result<LiveCluster, CliError> {
    let has_configured_listeners = options.has_configured_listeners;
    let is_of_compose = options.project.is_some();
    LiveCluster::start(options, data)
        .map_err(|error| to_cli_error(error, has_configured_listeners, is_of_compose))
}

fn to_cli_error(
    error: ClusterStartError,
    has_configured_listeners: bool,
    is_of_compose: bool,
) -> CliError {
    let owner = |port| {
        ports::describe_listening_process(port)
            .map(|process| format!(" by {process}"))
            .unwrap_or_default()
    };
    let port_in_use = match &error {
        ClusterStartError::PortInUse { address, .. } => Some(address.port()),
        ClusterStartError::Listen { address, error }
            if error.kind() == io::ErrorKind::AddrInUse =>
        {
            Some(address.port())
        }
        _ => None,
    };
    if let Some(port) = port_in_use.filter(|_| is_of_compose) {
        let remedy = "stop that program, or the file's own brokers with `docker compose stop`";
        return CliError::new(
            ExitStatus::PortInUse,
            format!("port {port} is in use{}: {remedy}", owner(port)),
        );
    }
    match &error {
        ClusterStartError::PortInUse { address, free, port_count: needed, .. } => {
            let port = address.port();
            // The same ports that the console's page offers.
            let count = u8::try_from(*needed).unwrap_or(u8::MAX);
            let free =
                ports::find_free_range(address.ip(), port, count).map_or(*free, |(first, _)| first);
            let owner = owner(port);
            let remedy = match has_configured_listeners {
                true => "change the port in listeners and advertised.listeners".to_owned(),
                false => format!("--port {free}"),
            };
            let reason =
                format!("port {port} is in use{owner}; free ports begin at {free}: {remedy}");
            CliError::new(ExitStatus::PortInUse, reason)
        }
        _ if port_in_use.is_some() => CliError::new(ExitStatus::PortInUse, error.to_string()),
        ClusterStartError::Setting { .. } | ClusterStartError::Settings(_) => {
            CliError::usage(error)
        }
        _ => CliError::new(ExitStatus::Io, error.to_string()),
    }
}

impl ServeArgs {
    /// Runs until a signal comes.
    pub(crate) fn run(&self) -> CliResult {
        let incident = self.class.load(self.seed)?;
        let options = match &incident {
            Some(incident) => incident::cluster_options(&self.host, incident)?,
            None => self.host.build_options(false)?,
        };
        let shutdown = register_shutdown_flag()?;
        if self.end_with_stdin {
            stop_on_stdin_close(Arc::clone(&shutdown))?;
        }
        let ready = self.host.ready_file.as_deref().map(ReadyFile::prepare).transpose()?;
        let hosted = start_cluster(&self.host, options)?;
        let cluster = &hosted.cluster;
        let bootstrap = cluster.bootstrap_servers();
        // On a teacher's terminal, events would bury the symptom and show the cause.
        let output = match incident.is_some() && io::stdout().is_terminal() {
            true => BackgroundOutputWriter::spawn(io::sink(), Arc::clone(&shutdown))?,
            false => {
                BackgroundOutputWriter::spawn(escape::sanitized_stdout(), Arc::clone(&shutdown))?
            }
        };
        let mut printer =
            EventPrinter { cluster, output, last_event: 0, encoder: JsonEventEncoder::default() };
        let ready_event =
            with_start_notice(cluster, || await_ready(cluster, &mut printer, &shutdown));
        if ready_event.is_err() || shutdown.load(Ordering::Acquire) {
            cluster.shut_down();
            return ready_event;
        }
        let topic_warnings = hosted.initialize(&shutdown).inspect_err(|_| cluster.shut_down())?;
        if !topic_warnings.is_empty() {
            // A script that waits for the ready file finds them in the output.
            printer.print_new_events();
        }
        let started = incident
            .as_ref()
            .map(|incident| incident::start_on_live_cluster(incident, cluster, &shutdown));
        let class = started.transpose().inspect_err(|_| cluster.shut_down())?.flatten();
        match &incident {
            Some(incident) if class.is_some() => incident::announce(incident, cluster),
            Some(_) => {}
            None => drop(cluster.spawn_preferred_leader_restore()),
        }
        if shutdown.load(Ordering::Acquire) {
            cluster.shut_down();
            return Ok(());
        }
        let mut ready_event = json!({ "event": "ready", "bootstrap_servers": bootstrap });
        for (name, url) in [("http", hosted.http_url()), ("schema_registry", hosted.registry_url())]
        {
            if let Some(url) = url {
                ready_event[name] = json!(url);
            }
        }
        if let Some((servers, folder)) = hosted.secure_endpoint() {
            ready_event["secure"] = json!({ "bootstrap_servers": servers, "folder": folder });
        }
        output::print_notice(&format!(
            "kafkarium: ready at {bootstrap}{}",
            hosted.format_extra_addresses()
        ));
        if let Some(ready) = &ready {
            ready.write(&hosted.ready_file_lines(), hosted.secure_endpoint())?;
        }
        printer.print_line(&ready_event);
        let mut version = 0;
        while !shutdown.load(Ordering::Acquire) {
            printer.print_new_events();
            version = cluster.wait_for_change(version, POLL_INTERVAL);
        }
        cluster.shut_down();
        drop(ready);
        Ok(())
    }
}

/// Stops the cluster when standard input closes. Its content does not matter.
fn stop_on_stdin_close(shutdown: Arc<AtomicBool>) -> io::Result<()> {
    let wait = move || {
        // An input that cannot be read has ended, too.
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        shutdown.store(true, Ordering::Release);
    };
    std::thread::Builder::new().name("stdin".to_owned()).spawn(wait).map(|_| ())
}

/// Runs a call that waits for the brokers, and prints their states if it takes long.
pub(crate) fn with_start_notice<T>(cluster: &LiveCluster, wait: impl FnOnce() -> T) -> T {
    let reason = || {
        cluster
            .wait_ready(Duration::ZERO)
            .map_or_else(|error| error.reason, |()| "the brokers start".to_owned())
    };
    progress::with_wait_notice(reason, wait)
}

/// Waits until the cluster is ready or has to stop, and prints events meanwhile.
fn await_ready(
    cluster: &LiveCluster,
    printer: &mut EventPrinter,
    shutdown: &AtomicBool,
) -> CliResult {
    let mut until = Instant::now() + READY_TIMEOUT;
    let mut version = 0;
    loop {
        let ready = cluster.wait_ready(POLL_INTERVAL);
        if cluster.poll_startup_progress(&mut version) {
            until = Instant::now() + READY_TIMEOUT;
        }
        printer.print_new_events();
        match ready {
            Err(error) if error.has_serving_brokers() => {
                output::print_notice(&format!("kafkarium: {error}; the others serve"));
                return Ok(());
            }
            Err(error) if error.is_final || Instant::now() >= until => {
                return Err(CliError::failed(format!("the brokers did not become ready: {error}")));
            }
            Err(_) if !shutdown.load(Ordering::Acquire) => {}
            _ => return Ok(()),
        }
    }
}

/// Prints events as lines. It continues without a reader.
struct EventPrinter<'a> {
    cluster: &'a LiveCluster,
    output: BackgroundOutputWriter,
    /// The number of the last printed event.
    last_event: u64,
    encoder: JsonEventEncoder,
}

impl EventPrinter<'_> {
    fn print_line(&self, line: &Value) {
        self.output.push(format!("{line}\n").as_bytes());
    }

    /// Prints the new events. Without a reader they stay in the history, which drops the oldest
    /// ones.
    fn print_new_events(&mut self) {
        if !self.output.has_capacity() {
            return;
        }
        let (events, has_gap) = self.cluster.events_after(self.last_event);
        if has_gap {
            self.print_line(&json!({ "event": "gap" }));
        }
        let EventPrinter { cluster, output, last_event, encoder } = self;
        // Many at once: each time the writing thread wakes up.
        let mut written = Vec::new();
        encoder.encode_each(cluster, &events, |event, line| {
            if written.len() >= CHUNK_BYTES {
                output.push(&written);
                written.clear();
                if !output.has_capacity() {
                    return false;
                }
            }
            *last_event = event.number;
            if let BrokerOrHostEvent::Host(event) = &event.kind
                && let Some(notice) = events::format_host_notice(event)
            {
                output::print_notice(&format!("kafkarium: {notice}"));
            }
            if let Some(line) = line {
                if let Some(loss) = events::format_data_loss(&line) {
                    output::print_notice(&format!("kafkarium: {loss}"));
                }
                serde_json::to_writer(&mut written, &line).expect("a vector takes everything");
                written.push(b'\n');
            }
            true
        });
        if !written.is_empty() {
            output.push(&written);
        }
    }
}
