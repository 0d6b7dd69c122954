//! The common part of the commands for any Kafka-compatible cluster: which cluster, how to connect,
//! and whether the cluster and the topic exist.
//!
//! Invariant: the cluster is chosen once, before the first request, and a command never falls back
//! to another cluster than the one that is named.
//!
//! Not here: the commands (`topics`, `produce`, `consume`, `clusters`), and the meaning of a client
//! configuration (`kafkarium_net::client_config`).

use super::choice::{self, ChosenCluster, DefaultCluster};
use super::name_hints::{self, UsedName};
use super::names::NameSource;
use super::own_clusters::{self, OwnCluster};
use crate::cli::common::{output, progress};
use crate::cli::exit::{CliError, ExitStatus};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches};
use kafkarium_admin::Transport;
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_admin::retry::send_read;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_command::Entrance;
use kafkarium_net::client_config::clusters::ClustersFile;
use kafkarium_net::client_config::{ClientConfigOverrides, ClientProperties};
use kafkarium_net::cluster_identity::ClusterIdentity;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::connection_pool::ConnectionPool;
use kafkarium_net::tcp_transport::{RETRY_TIMEOUT, TcpTransport};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_workload::commands::format_auto_created;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

/// The `client.id` of the commands.
const CLIENT_ID: &str = "kafkarium";

#[derive(Debug, Clone, Default, Args)]
#[group(skip)]
struct UnresolvedConnectionArgs {
    /// Bootstrap servers, separated by commas [default: your running cluster or localhost:9092]
    #[arg(
        long = "bootstrap-server",
        short = 'b',
        value_name = "HOST:PORT",
        env = "KAFKARIUM_BOOTSTRAP"
    )]
    #[arg(default_value = "localhost:9092", hide_default_value = true)]
    #[arg(global = true, help_heading = "Connection")]
    servers: String,
    /// A cluster that `kafkarium clusters add` has named
    #[arg(long, short = 'c', value_name = "NAME", conflicts_with_all = ["command_config", "socket", "data"])]
    #[arg(global = true, help_heading = "Connection")]
    cluster: Option<String>,
    /// The control socket of a kafkarium cluster [default: that of KAFKARIUM_SOCKET]
    #[arg(long, value_name = "PATH", global = true, help_heading = "Connection")]
    socket: Option<PathBuf>,
    /// The data folder of a running kafkarium cluster [default: that of KAFKARIUM_DATA]
    #[arg(long, value_name = "DIR", global = true, help_heading = "Connection")]
    data: Option<PathBuf>,
    /// A client configuration with TLS and login settings: of Kafka's tools (client.properties),
    /// librdkafka or kcat
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    command_config: Option<PathBuf>,
    /// Accept any certificate. Insecure: others on the network can read and change the traffic
    #[arg(long, global = true, help_heading = "Connection")]
    insecure: bool,
}

/// The options that select a cluster, and how to connect to it.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConnectionArgs {
    options: UnresolvedConnectionArgs,
    /// The address was typed: it overrides a configuration, which overrides a variable and the
    /// default.
    is_explicit: bool,
    /// The address was typed, or is from a variable.
    has_servers: bool,
    /// Read only once, because the file may be a pipe.
    settings: OnceLock<ClientProperties>,
    chosen: OnceLock<ChosenCluster>,
    /// Resolved only once, because a password may come from a command that prompts the user.
    config: OnceLock<ConnectionConfig>,
}

impl FromArgMatches for ConnectionArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ConnectionArgs, clap::Error> {
        let source = matches.value_source("servers");
        let options = UnresolvedConnectionArgs::from_arg_matches(matches)?;
        let has_servers = source != Some(ValueSource::DefaultValue);
        let is_explicit = source == Some(ValueSource::CommandLine);
        Ok(ConnectionArgs { options, is_explicit, has_servers, ..ConnectionArgs::default() })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = ConnectionArgs::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ConnectionArgs {
    fn augment_args(command: clap::Command) -> clap::Command {
        UnresolvedConnectionArgs::augment_args(command)
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        UnresolvedConnectionArgs::augment_args_for_update(command)
    }
}

impl ConnectionArgs {
    /// Whether an option names the cluster, so that the variable does not.
    pub(crate) fn is_named(&self) -> bool {
        self.is_explicit
            || self.options.cluster.is_some()
            || self.options.command_config.is_some()
            || self.names_host()
    }

    /// Whether `--socket` or `--data` names the cluster.
    pub(crate) fn names_host(&self) -> bool {
        self.options.socket.is_some() || self.options.data.is_some()
    }

    /// The entrance of a command that is made for any cluster.
    pub(crate) fn entrance(&self) -> Entrance {
        if self.names_host() { Entrance::ShellToHost } else { Entrance::Shell }
    }

    /// The cluster of this command. The first call chooses it, and `is_change` says whether the
    /// command changes it.
    pub(super) fn choose(
        &self,
        default: DefaultCluster,
        is_change: bool,
    ) -> Result<&ChosenCluster, CliError> {
        if let Some(chosen) = self.chosen.get() {
            return Ok(chosen);
        }
        let chosen = match self.named_cluster()? {
            Some(named) => named,
            None => choice::choose_unnamed(default, is_change)?,
        };
        Ok(self.chosen.get_or_init(|| chosen))
    }

    /// The cluster that an option names, or else a variable.
    fn named_cluster(&self) -> Result<Option<ChosenCluster>, CliError> {
        let own = match (&self.options.socket, &self.options.data) {
            (Some(socket), _) => OwnCluster::at(socket.clone()),
            (None, Some(folder)) => OwnCluster::in_folder(folder, "")?,
            (None, None) => {
                let configured = self.settings()?.bootstrap_servers();
                let of_variable = self.has_servers.then_some(self.options.servers.as_str());
                return Ok(match self.explicit_servers().or(configured).or(of_variable) {
                    Some(servers) => Some(ChosenCluster::Servers(servers.to_owned())),
                    None => OwnCluster::of_variables()?.map(ChosenCluster::Named),
                });
            }
        };

        if let Some(servers) = self.explicit_servers()
            && !own.has_any(servers)
        {
            own.check_readable()?;
            let socket = own.socket.display();
            let reason =
                format!("{servers} is not a broker of the kafkarium at {socket}: name one cluster");
            return Err(CliError::new(ExitStatus::Unreachable, reason));
        }
        Ok(Some(ChosenCluster::Named(own)))
    }

    /// The kafkarium of this user that hosts a cluster, if one does.
    pub(super) fn host_of(&self, chosen: &ChosenCluster) -> Option<OwnCluster> {
        let servers = match chosen {
            ChosenCluster::Named(own) | ChosenCluster::Found(own) => return Some(own.clone()),
            ChosenCluster::Servers(servers) => servers,
            ChosenCluster::DefaultAddress => return None,
        };
        // An option overrides the variables, but two variables have to agree.
        let candidates = match OwnCluster::of_variables() {
            Ok(Some(named)) if self.is_named() => [vec![named], OwnCluster::running()].concat(),
            Ok(Some(named)) => vec![named],
            Err(_) if !self.is_named() => Vec::new(),
            Ok(None) | Err(_) => OwnCluster::running(),
        };
        candidates.into_iter().find(|own| own.has_any(servers))
    }

    /// Whether [`ConnectionArgs::execute_on_host`] would find a control socket. It chooses nothing.
    pub(crate) fn has_host(&self) -> bool {
        match self.named_cluster() {
            Ok(Some(named)) => self.host_of(&named).is_some(),
            Ok(None) => !OwnCluster::running().is_empty(),
            Err(_) => false,
        }
    }

    /// Whether the cluster that is named is simulated. It chooses nothing.
    pub(crate) fn is_simulated(&self) -> Result<bool, CliError> {
        Ok(matches!(self.named_cluster()?, Some(ChosenCluster::Named(own)) if own.is_simulated()))
    }

    /// The id of the chosen cluster, if a socket or a folder names it.
    pub(super) fn named_cluster_id(&self) -> Option<&str> {
        let ChosenCluster::Named(own) = self.chosen.get()? else { return None };
        own.cluster_id()
    }

    /// The cluster that the brokers have to be in. A control socket reports its id in advance.
    fn identity(&self) -> ClusterIdentity {
        let id = match self.chosen.get() {
            Some(ChosenCluster::Named(own) | ChosenCluster::Found(own)) => own.cluster_id(),
            _ => None,
        };
        id.map(ClusterIdentity::of_control_socket).unwrap_or_default()
    }

    /// The bootstrap servers of the chosen cluster.
    pub(crate) fn servers(&self) -> Result<String, CliError> {
        match self.choose(DefaultCluster::PortFirst, false)? {
            ChosenCluster::Named(own) if !self.is_explicit => own.client_ports()?.live_servers(),
            ChosenCluster::Found(own) => Ok(own.client_ports()?.servers()),
            ChosenCluster::Servers(servers) => Ok(servers.clone()),
            ChosenCluster::Named(_) | ChosenCluster::DefaultAddress => {
                Ok(self.options.servers.clone())
            }
        }
    }

    /// The cluster that an argument names, with a configuration if there is one: `HOST:PORT`,
    /// several with commas between, or a name in clusters.toml.
    ///
    /// # Errors
    /// If it is a name and has a configuration as well.
    pub(crate) fn from_name_or_address(
        target: &str,
        command_config: Option<&PathBuf>,
        insecure: bool,
    ) -> Result<ConnectionArgs, CliError> {
        let is_explicit = target.contains(':');
        if !is_explicit && let Some(path) = command_config {
            let reason = format!(
                "{target} is a name in clusters.toml, which says how that cluster is reached: \
                 with {} write HOST:PORT",
                path.display()
            );
            return Err(CliError::usage(reason));
        }

        let cluster = (!is_explicit).then(|| target.to_owned());
        let options = UnresolvedConnectionArgs {
            servers: target.to_owned(),
            cluster,
            command_config: command_config.cloned(),
            insecure,
            ..UnresolvedConnectionArgs::default()
        };
        Ok(ConnectionArgs { options, is_explicit, has_servers: true, ..ConnectionArgs::default() })
    }

    /// The default address, if no cluster is named.
    pub(crate) fn default_servers(&self) -> Option<&str> {
        (!self.has_servers && !self.is_named()).then_some(self.options.servers.as_str())
    }

    /// Its name in clusters.toml, if it was selected by name.
    pub(crate) fn cluster_name(&self) -> Option<&str> {
        self.options.cluster.as_deref()
    }

    /// The address, if it was typed.
    pub(crate) fn explicit_servers(&self) -> Option<&str> {
        self.is_explicit.then_some(self.options.servers.as_str())
    }

    /// The configuration that was named.
    pub(crate) fn command_config_path(&self) -> Option<&PathBuf> {
        self.options.command_config.as_ref()
    }

    /// Whether certificates are not checked.
    pub(crate) fn skips_certificate_check(&self) -> bool {
        self.options.insecure
    }

    /// Chooses the cluster for a command that may change it. Call it before any other use.
    pub(crate) fn choose_for_change(&self) -> Result<(), CliError> {
        self.choose(DefaultCluster::PortFirst, true).map(drop)
    }

    /// Why [`ConnectionArgs::choose_for_change`] would refuse a script, if it would. It chooses
    /// nothing.
    pub(crate) fn refusal_of_change(&self) -> Result<Option<String>, CliError> {
        Ok(if self.named_cluster()?.is_some() { None } else { choice::refusal_of_unnamed_change() })
    }

    /// Chooses the cluster for a change, and fails if its entry forbids changes.
    pub(crate) fn check_writable(&self) -> Result<(), CliError> {
        self.choose_for_change()?;
        if self.settings()?.is_read_only == Some(true) {
            Err(CliError::new(
                ExitStatus::Unavailable,
                "the cluster is read-only: its entry in clusters.toml has read-only = true",
            ))
        } else {
            Ok(())
        }
    }

    /// The same options for the cluster of a name.
    pub(crate) fn with_cluster_name(&self, name: &str) -> ConnectionArgs {
        let options =
            UnresolvedConnectionArgs { cluster: Some(name.to_owned()), ..self.options.clone() };
        ConnectionArgs {
            options,
            is_explicit: self.is_explicit,
            has_servers: self.has_servers,
            ..ConnectionArgs::default()
        }
    }

    /// Whether its entry allows changes, so that `--operate` is unnecessary.
    pub(crate) fn allows_changes(&self) -> Result<bool, CliError> {
        Ok(self.settings()?.is_read_only == Some(false))
    }

    /// The node command of the cluster's entry in `clusters.toml`. It belongs to the servers of
    /// that entry, and to no others.
    pub(crate) fn node_command(&self) -> Result<Option<&str>, CliError> {
        let node_command = self.settings()?.node_command.as_deref();
        Ok(if self.explicit_servers().is_some() { None } else { node_command })
    }

    /// The settings of `--cluster` or `--command-config`.
    pub(crate) fn settings(&self) -> Result<&ClientProperties, CliError> {
        if let Some(settings) = self.settings.get() {
            return Ok(settings);
        }

        let settings = match (&self.options.cluster, &self.options.command_config) {
            (Some(name), _) => {
                let settings = ClustersFile::load_default()
                    .map_err(CliError::config)?
                    .cluster_properties(name);
                match (settings, name.parse::<u64>()) {
                    // kcat's -c is a count.
                    (Err(_), Ok(count)) => {
                        return Err(CliError::usage(format!(
                            "no cluster is named {name}: for a number of records, write -n {count}"
                        )));
                    }
                    (settings, _) => settings.map_err(CliError::usage)?,
                }
            }
            (None, Some(path)) if !path.exists() => {
                return Err(CliError::at_path(ExitStatus::NoInput, path, "there is no such file"));
            }
            (None, Some(path)) => ClientProperties::from_file(path).map_err(CliError::config)?,
            (None, None) => ClientProperties::empty(),
        };
        Ok(self.settings.get_or_init(|| settings))
    }

    /// Whether the options have client settings, which may include a login.
    pub(crate) fn has_client_settings(&self) -> bool {
        self.options.cluster.is_some() || self.options.command_config.is_some()
    }

    /// How to connect. Warnings are printed to standard error, once.
    pub(crate) fn connection_config(&self) -> Result<ConnectionConfig, CliError> {
        if let Some(config) = self.config.get() {
            return Ok(config.clone());
        }

        let settings = self.settings()?;
        let servers = self.servers()?;
        let wrong_exit =
            if self.has_client_settings() { ExitStatus::Config } else { ExitStatus::Usage };
        let overrides = ClientConfigOverrides {
            servers: (self.is_explicit || self.names_host()).then_some(&servers),
            fallback_servers: Some(&servers),
            client_id: CLIENT_ID,
            is_insecure: self.options.insecure,
        };
        let config = settings
            .connection_config(overrides)
            .map_err(|reason| CliError::new(wrong_exit, reason))?;

        let config = ConnectionConfig {
            on_stall: Some(progress::print_wait),
            identity: self.identity(),
            pool: ConnectionPool::start(),
            ..config
        };
        settings.warnings().iter().for_each(|note| output::print_notice(note));
        if config.skips_certificate_check() {
            output::print_notice(
                "insecure: the cluster's certificate is not checked, so others on the network can \
                 read and change the traffic",
            );
        }

        Ok(self.config.get_or_init(|| config).clone())
    }

    /// A transport to the cluster. Nothing is sent yet.
    pub(crate) fn open_transport(&self) -> Result<TcpTransport, CliError> {
        let transport = TcpTransport::from_config(self.connection_config()?);
        Ok(transport.map_err(CliError::internal)?.with_failover_timeout())
    }

    /// A transport that retries until a dead broker is replaced.
    pub(crate) fn open_retrying_transport(&self) -> Result<TcpTransport, CliError> {
        Ok(self.open_transport()?.with_endless_retries())
    }

    /// A connection to a cluster that answers, so that an unreachable cluster has its own exit
    /// code.
    pub(crate) fn connect(&self) -> Result<TcpTransport, CliError> {
        let mut transport = self.open_transport()?;
        transport
            .connect()
            .map_err(|reason| self.unreachable_error(&transport, &reason.message))?;
        Ok(transport)
    }

    /// The brokers of the chosen cluster as a source of names.
    pub(crate) fn names_from_brokers(&self) -> Option<NameSource> {
        let config = ConnectionConfig { on_stall: None, ..self.connection_config().ok()? };
        Some(NameSource::Brokers(Box::new(config)))
    }

    /// Chooses the cluster, as for a fault if `prefers_host`. Only its host knows the dead brokers.
    pub(crate) fn choose_name_source(&self, prefers_host: bool) -> Option<NameSource> {
        let default =
            if prefers_host { DefaultCluster::OwnFirst } else { DefaultCluster::PortFirst };
        let host = match self.choose(default, false).ok()? {
            chosen if prefers_host => self.host_of(chosen),
            ChosenCluster::Named(own) | ChosenCluster::Found(own) if own.is_simulated() => {
                Some(own.clone())
            }
            _ => None,
        };
        host.map(|own| NameSource::Host(own.socket)).or_else(|| self.names_from_brokers())
    }

    /// Adds the nearest name for a misspelt one, or that a group is a share group.
    pub(crate) fn explain_names(&self, failure: CliError, names: &[UsedName]) -> CliError {
        if failure.status != ExitStatus::Failed || names.is_empty() {
            return failure;
        }
        match self.names_from_brokers() {
            Some(source) => name_hints::explain(failure, names, source),
            None => failure,
        }
    }

    /// Warns if a command is about to create a name that is nearly an existing one.
    pub(crate) fn warn_if_misspelt(&self, name: UsedName) {
        if let Some(source) = self.names_from_brokers() {
            name_hints::warn_if_misspelt(name, source);
        }
    }

    /// The error if no broker answers. It names a running broker if the cluster is one of this
    /// user.
    pub(crate) fn no_answer_error(&self, reason: String) -> CliError {
        let reason = own_clusters::with_running_brokers(
            reason,
            &self.resolved_servers(),
            self.default_servers().is_some(),
        );
        CliError::new(ExitStatus::Unreachable, reason)
    }

    /// Names the cluster on standard error, once its options are resolved.
    pub(crate) fn print_cluster(&self) {
        let name = self.cluster_name().map(|name| format!("{name} at ")).unwrap_or_default();
        own_clusters::print_cluster(&(name + &self.resolved_servers()));
    }

    fn resolved_servers(&self) -> String {
        self.config.get().map(ConnectionConfig::bootstrap_servers).unwrap_or_default()
    }

    /// Adds the missing ACL to an authorization error of a client.
    pub(crate) fn explain_missing_acl(
        &self,
        failure: CliError,
        topic_acl: RequiredAcl,
        group: Option<&str>,
    ) -> CliError {
        match self.connection_config() {
            Ok(config) => CliError {
                reason: config.explain_denial(failure.reason, failure.code, topic_acl, group),
                ..failure
            },
            Err(_) => failure,
        }
    }

    /// Fails unless the cluster answers and has the topic with these partitions. With `create`, a
    /// cluster that makes topics by itself does so, and a message says it. Returns the transport
    /// for further requests.
    pub(crate) fn require_topic(
        &self,
        topic: &str,
        partitions: &[i32],
        create: bool,
    ) -> Result<TcpTransport, CliError> {
        let mut transport = self.open_transport()?;
        let mut is_creating = false;
        loop {
            let request =
                ClientMetadataCache::build_request(Some(&[topic.to_owned()]), is_creating);
            let response = send_read(&mut transport, DestinationBroker::Any, request)
                .map_err(|error| self.unreachable_error(&transport, &error.reason))?;
            let Response::Metadata(response) = response else {
                return Err(CliError::failed("the response to Metadata has an unexpected type"));
            };

            let error = response.topics.first().map_or(0, |topic| topic.error_code);
            match ErrorCode::from_code(error) {
                ErrorCode::None | ErrorCode::LeaderNotAvailable => {
                    if is_creating {
                        output::print_notice(&format_auto_created(topic));
                    }
                    let count = response.topics.first().map_or(0, |topic| topic.partitions.len());
                    // A topic that is being created has no partitions yet.
                    let is_missing =
                        |number: &&i32| count > 0 && number.unsigned_abs() as usize >= count;
                    return match partitions.iter().find(is_missing) {
                        Some(number) => Err(CliError::failed(name_hints::unknown_partition(
                            topic, *number, count,
                        ))),
                        None => Ok(transport),
                    };
                }
                ErrorCode::UnknownTopicOrPartition if create && !is_creating => {
                    transport.release_connections();
                    self.warn_if_misspelt(UsedName::Topic(topic));
                    is_creating = true;
                    // A cluster that creates no topics by itself never has it.
                    transport.restart_timeout(RETRY_TIMEOUT);
                }
                // The topic is being created: this error means that it is not known yet.
                ErrorCode::UnknownTopicOrPartition
                    if create && transport.wait_before_retry(Duration::from_millis(50)) => {}
                ErrorCode::UnknownTopicOrPartition => {
                    let failure = CliError::failed(format!("there is no topic {topic}"))
                        .with_code(Some(ErrorCode::UnknownTopicOrPartition));
                    transport.release_connections();
                    return Err(self.explain_names(failure, &[UsedName::Topic(topic)]));
                }
                error => {
                    let failure = CliError::failed(format!("{topic}: {error}"));
                    return Err(failure.with_code(Some(error)).with_advice());
                }
            }
        }
    }

    /// Fails unless the cluster supports this read-only request.
    pub(crate) fn check_request_supported(&self, request: Request) -> Result<(), CliError> {
        let response = send_read(&mut self.open_transport()?, DestinationBroker::Any, request);
        response.map(drop).map_err(|error| CliError::failed(error.reason))
    }

    /// The error for a cluster that cannot be reached.
    fn unreachable_error(&self, transport: &TcpTransport, reason: &str) -> CliError {
        if transport.is_auth_failed() {
            return CliError::failed(reason);
        }
        self.no_answer_error(format!("no broker answers at {}: {reason}", self.resolved_servers()))
    }
}
