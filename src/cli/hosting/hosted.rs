//! Starts a live cluster with its control socket and HTTP servers, and explains why a start fails.
//!
//! Not here: the options (`host`), and what the commands do with the cluster.

use super::host::LiveClusterArgs;
use super::http::HttpListener;
use super::init_file::{InitFile, InitTarget};
use super::ports;
use crate::cli::common::{output, progress};
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_cluster::control_socket::ControlSocketServer;
use kafkarium_command::quote_word;
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation, Durability};
use kafkarium_http::HttpServer;
use kafkarium_live::{ClusterStartError, LiveCluster};
use kafkarium_schemas::CompatibilityLevel;
use kafkarium_schemas::registry::SchemaRegistry;
use kafkarium_view::cluster_api::ClusterApi;
use std::io::{self};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// How long the cluster may make no progress towards being ready.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_mins(1);

/// What stands before [`LiveClusterWithServers::export_line`].
pub(crate) const EXPORT_HINT: &str = "Port 9092 is taken. To send commands to this cluster, run:";

/// A running cluster with its control socket and its HTTP servers.
pub(crate) struct LiveClusterWithServers {
    pub cluster: LiveCluster,
    http_server: Option<HttpServer>,
    registry: Option<HttpServer>,
    /// The registry's state, and the compatibility level that a compose file names.
    default_compatibility: Option<(Arc<SchemaRegistry>, CompatibilityLevel)>,
    /// The commands of `--init`, and how they reach the cluster.
    init: Option<(InitFile, InitTarget)>,
    /// The shell command that makes later commands reach this cluster, if they would reach another
    /// program on the default port.
    pub export_line: Option<String>,
    _control: ControlSocketServer,
}

impl LiveClusterWithServers {
    /// Restores the preferred leaders, updates the stored settings, creates the users and topics,
    /// and runs the commands of `--init` unless `shutdown` is set meanwhile. The brokers have to be
    /// ready. Returns the warnings about settings and topics, which are events of the cluster too.
    ///
    /// # Errors
    /// Why a user cannot be created, or which command has failed.
    pub(crate) fn initialize(&self, shutdown: &AtomicBool) -> Result<Vec<String>, CliError> {
        self.cluster.wait_for_leaders();
        self.cluster.restore_preferred_leaders();

        let print = |line: &String| output::print_notice(&format!("kafkarium: {line}"));
        let settings = self.cluster.update_stored_settings();
        settings.notices.iter().for_each(print);

        // The console stays open after this error, so clients must not wait for ever.
        self.cluster
            .create_users()
            .map_err(CliError::failed)
            .inspect_err(|_| self.cluster.admit_all())?;

        let topics = self.cluster.create_initial_topics()?;
        topics.notices.iter().for_each(print);
        if let Some((registry, level)) = &self.default_compatibility {
            registry
                .set_default_compatibility(*level)
                .map_err(|error| CliError::failed(error.message))?;
        }

        if let Some((file, target)) = &self.init {
            file.run(target, &self.cluster, shutdown)?;
        }
        self.cluster.set_initializing(false);
        Ok([settings.warnings, topics.warnings].concat())
    }

    /// The URL of the HTTP API, if there is one.
    pub(crate) fn http_url(&self) -> Option<String> {
        self.http_server.as_ref().map(HttpServer::url)
    }

    /// The URL of the schema registry, if there is one.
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

/// Starts a cluster with its control socket and the HTTP servers that the options ask for.
///
/// # Errors
/// If a port or the data folder is in use, or a setting is wrong. The message has the remedy.
pub(crate) fn start_cluster(
    args: &LiveClusterArgs,
    mut options: ClusterOptions,
    mut messages: StartMessages,
) -> Result<LiveClusterWithServers, CliError> {
    let init_file = args.init.as_deref().map(InitFile::read).transpose()?;
    options.holds_clients =
        args.has_project(&options) || options.is_secure || !options.users.is_empty();
    let imported = options.registry.clone();
    let keeps_data = options.durability != Durability::Memory;
    let level = imported
        .as_ref()
        .and_then(|registry| CompatibilityLevel::from_name(registry.compatibility.as_ref()?));

    // The ports are bound first, so that one in use is reported before anything starts.
    let listener = args.http.bind()?;
    let registry_listener =
        args.registry.bind(&args.http, imported.map(|registry| registry.port))?;
    messages
        .warnings
        .extend(listener.iter().chain(&registry_listener).filter_map(HttpListener::warning));

    let mut data = DataDir::open(&options.data_location).map_err(CliError::from)?;
    data.register_running();
    let socket = args.socket.clone().unwrap_or_else(|| data.default_socket_path());
    // The lock file is also read from other working directories, so the path is absolute.
    data.record_lock_owner(Some(std::path::absolute(&socket)?)).map_err(CliError::from)?;

    // Before the brokers start, because one of them may take the default port.
    let export_line = export_line(args, &options, data.folder(), &std::path::absolute(&socket)?);
    let cluster = start_brokers(options, messages, data)?;
    cluster.set_initializing(true);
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
    if let Some(line) = &export_line {
        output::print_notice(&format!("kafkarium: {EXPORT_HINT}\n{line}"));
    }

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
        export_line,
        _control: control,
    })
}

/// See [`LiveClusterWithServers::export_line`]. Both paths are absolute.
fn export_line(
    args: &LiveClusterArgs,
    options: &ClusterOptions,
    folder: &Path,
    socket: &Path,
) -> Option<String> {
    let default_address = (Ipv4Addr::LOCALHOST, ClusterOptions::default().first_port);
    if !kafkarium_live::is_port_taken(default_address.into()) {
        return None;
    }

    // A data folder stays the same after a restart, and its socket may not.
    let has_lasting_folder = options.data_location != DataDirLocation::Ephemeral;
    let (variable, path) = if has_lasting_folder && args.socket.is_none() {
        ("KAFKARIUM_DATA", folder)
    } else {
        ("KAFKARIUM_SOCKET", socket)
    };
    Some(format!("export {variable}={}", quote_word(&path.to_string_lossy())))
}

/// Listens for the commands of other processes.
///
/// # Errors
/// If there can be no socket, or another process has it.
pub(crate) fn bind_control_socket(
    socket: &Path,
    executor: Arc<dyn ClusterApi>,
) -> Result<ControlSocketServer, CliError> {
    ControlSocketServer::bind(socket, executor).map_err(|error| {
        if error.kind() == io::ErrorKind::Unsupported {
            let reason = "this folder cannot hold a socket: name another with --socket";
            return CliError::at_path(ExitStatus::Io, socket, reason);
        }
        CliError::at_path(ExitStatus::Io, socket, error)
    })
}

/// Starts the brokers.
///
/// # Errors
/// Why they cannot start, with what the user can do.
pub(crate) fn start_brokers(
    options: ClusterOptions,
    messages: StartMessages,
    data: DataDir,
) -> Result<LiveCluster, CliError> {
    let has_configured_listeners = options.has_configured_listeners;
    let is_of_compose = options.project.is_some();
    LiveCluster::start(options, messages, data)
        .map_err(|error| to_cli_error(error, has_configured_listeners, is_of_compose))
}

/// Explains why the brokers cannot start. The remedy for a port in use depends on where the port
/// comes from: a compose file, the `listeners` setting, or `--port`.
fn to_cli_error(
    error: ClusterStartError,
    has_configured_listeners: bool,
    is_of_compose: bool,
) -> CliError {
    let port_in_use = match &error {
        ClusterStartError::PortInUse { address, .. } => Some(address.port()),
        ClusterStartError::Listen { address, error }
            if error.kind() == io::ErrorKind::AddrInUse =>
        {
            Some(address.port())
        }
        _ => None,
    };

    if is_of_compose && let Some(port) = port_in_use {
        let remedy = "stop that program, or the file's own brokers with `docker compose stop`";
        return CliError::new(
            ExitStatus::PortInUse,
            format!("port {port} is in use{}: {remedy}", describe_port_owner(port)),
        );
    }

    match &error {
        ClusterStartError::PortInUse { address, free, port_count: needed, .. } => {
            let port = address.port();
            // The same ports that the console's page offers.
            let count = u8::try_from(*needed).unwrap_or(u8::MAX);
            let free =
                ports::find_free_range(address.ip(), port, count).map_or(*free, |(first, _)| first);
            let owner = describe_port_owner(port);
            let remedy = if has_configured_listeners {
                "change the port in listeners and advertised.listeners".to_owned()
            } else {
                format!("--port {free}")
            };
            let reason =
                format!("port {port} is in use{owner}; free ports begin at {free}: {remedy}");
            CliError::new(ExitStatus::PortInUse, reason)
        }
        _ if port_in_use.is_some() => CliError::new(ExitStatus::PortInUse, error.to_string()),
        ClusterStartError::Setting { .. }
        | ClusterStartError::Settings(_)
        | ClusterStartError::Unsecured(_) => CliError::usage(error),
        _ => CliError::new(ExitStatus::Io, error.to_string()),
    }
}

/// ` by java (process 4121)`, or nothing if the process on the port is unknown.
fn describe_port_owner(port: u16) -> String {
    ports::describe_listening_process(port)
        .map(|process| format!(" by {process}"))
        .unwrap_or_default()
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
