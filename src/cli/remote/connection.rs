//! The common part of the commands for any Kafka-compatible cluster: which cluster, how to connect,
//! and whether the cluster and the topic exist.
//!
//! Not here: the commands (`topics`, `produce`, `consume`, `clusters`), and the meaning of a client
//! configuration (`kafkarium_net::client_config`).

use super::name_hints::{self, UsedName};
use super::own_clusters;
use crate::cli::common::{output, progress};
use crate::cli::exit::{CliError, ExitStatus};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches};
use kafkarium_admin::Transport;
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_command::Reply;
use kafkarium_net::client_config::clusters::ClustersFile;
use kafkarium_net::client_config::{ClientConfigOverrides, ClientProperties};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_workload::commands::format_auto_created;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

/// The `client.id` of the commands.
const CLIENT_ID: &str = "kafkarium";

#[derive(Debug, Clone, Args)]
#[group(skip)]
struct UnresolvedConnectionArgs {
    /// Bootstrap servers, separated by commas
    #[arg(
        long = "bootstrap-server",
        short = 'b',
        value_name = "HOST:PORT",
        env = "KAFKARIUM_BOOTSTRAP"
    )]
    #[arg(default_value = "localhost:9092", global = true, help_heading = "Connection")]
    servers: String,
    /// A cluster that `kafkarium clusters add` has named
    #[arg(long, short = 'c', value_name = "NAME", conflicts_with = "command_config")]
    #[arg(global = true, help_heading = "Connection")]
    cluster: Option<String>,
    /// A client configuration with TLS and login settings: of Kafka's tools (client.properties),
    /// librdkafka or kcat
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    command_config: Option<PathBuf>,
    /// Accept any certificate. Insecure: others on the network can read and change the traffic
    #[arg(long, global = true, help_heading = "Connection")]
    insecure: bool,
}

/// The options that select a cluster, and how to connect to it.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionArgs {
    options: UnresolvedConnectionArgs,
    /// The address was typed: it overrides a configuration, which overrides a variable and the
    /// default.
    is_explicit: bool,
    /// The address was typed, or is from a variable.
    has_servers: bool,
    /// Resolved only once, because a password may come from a command that prompts the user.
    resolved: OnceLock<ResolvedConnectionOptions>,
}

/// The result of the options and of their files.
#[derive(Debug, Clone)]
struct ResolvedConnectionOptions {
    config: ConnectionConfig,
    /// Its entry in clusters.toml allows changes.
    allows_changes: bool,
    node_command: Option<String>,
}

impl FromArgMatches for ConnectionArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ConnectionArgs, clap::Error> {
        let source = matches.value_source("servers");
        let options = UnresolvedConnectionArgs::from_arg_matches(matches)?;
        let has_servers = source != Some(ValueSource::DefaultValue);
        let is_explicit = source == Some(ValueSource::CommandLine);
        Ok(ConnectionArgs { options, is_explicit, has_servers, resolved: OnceLock::new() })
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
        self.is_explicit || self.options.cluster.is_some() || self.options.command_config.is_some()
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
        };
        Ok(ConnectionArgs { options, is_explicit, has_servers: true, resolved: OnceLock::new() })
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

    /// Fails if the cluster's entry forbids changes.
    pub(crate) fn check_writable(&self) -> Result<(), CliError> {
        match self.connection_config()?.is_read_only {
            true => Err(CliError::new(
                ExitStatus::Unavailable,
                "the cluster is read-only: its entry in clusters.toml has read-only = true",
            )),
            false => Ok(()),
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
            resolved: OnceLock::new(),
        }
    }

    /// Whether its entry allows changes, so that `--operate` is unnecessary.
    pub(crate) fn allows_changes(&self) -> Result<bool, CliError> {
        Ok(self.resolved_options()?.allows_changes)
    }

    /// The node command of the cluster's entry in `clusters.toml`. It belongs to the servers of
    /// that entry, and to no others.
    pub(crate) fn node_command(&self) -> Result<Option<&str>, CliError> {
        let node_command = self.resolved_options()?.node_command.as_deref();
        Ok(if self.explicit_servers().is_some() { None } else { node_command })
    }

    /// How to connect. Warnings are printed to standard error, once.
    pub(crate) fn connection_config(&self) -> Result<ConnectionConfig, CliError> {
        Ok(self.resolved_options()?.config.clone())
    }

    fn resolved_options(&self) -> Result<&ResolvedConnectionOptions, CliError> {
        if let Some(resolved) = self.resolved.get() {
            return Ok(resolved);
        }

        let UnresolvedConnectionArgs { servers, cluster, command_config, insecure } = &self.options;
        let (settings, wrong_exit) = match (cluster, command_config) {
            (Some(name), _) => {
                let settings = ClustersFile::load_default()
                    .map_err(CliError::config)?
                    .cluster_properties(name);
                // kcat's -c is a count.
                let hint = name
                    .parse::<u64>()
                    .map(|count| format!("\nfor a number of records, write -n {count}"));
                let hint = hint.unwrap_or_default();
                (
                    settings.map_err(|reason| CliError::usage(format!("{reason}{hint}")))?,
                    ExitStatus::Config,
                )
            }
            (None, Some(path)) if !path.exists() => {
                return Err(CliError::new(
                    ExitStatus::NoInput,
                    format!("{}: there is no such file", path.display()),
                ));
            }
            (None, Some(path)) => {
                (ClientProperties::from_file(path).map_err(CliError::config)?, ExitStatus::Config)
            }
            (None, None) => (ClientProperties::empty(), ExitStatus::Usage),
        };

        let own_servers = match self.has_servers || settings.bootstrap_servers().is_some() {
            true => None,
            false => own_clusters::find_servers()?,
        };
        let overrides = ClientConfigOverrides {
            servers: self.explicit_servers(),
            fallback_servers: Some(own_servers.as_ref().unwrap_or(servers)),
            client_id: CLIENT_ID,
            is_insecure: *insecure,
        };
        let config = settings
            .connection_config(overrides)
            .map_err(|reason| CliError::new(wrong_exit, reason))?;

        let config = ConnectionConfig { on_stall: Some(progress::print_wait), ..config };
        settings.warnings().iter().for_each(|note| output::print_notice(note));
        if config.skips_certificate_check() {
            output::print_notice(
                "insecure: the cluster's certificate is not checked, so others on the network can \
                 read and change the traffic",
            );
        }

        Ok(self.resolved.get_or_init(|| ResolvedConnectionOptions {
            config,
            allows_changes: settings.is_read_only == Some(false),
            node_command: settings.node_command.clone(),
        }))
    }

    /// A transport to the cluster. Nothing is sent yet.
    pub(crate) fn open_transport(&self) -> Result<TcpTransport, CliError> {
        TcpTransport::from_config(self.connection_config()?).map_err(CliError::internal)
    }

    /// A transport that retries until a dead broker is replaced.
    pub(crate) fn open_retrying_transport(&self) -> Result<TcpTransport, CliError> {
        Ok(self.open_transport()?.with_endless_retries())
    }

    /// A connection to a cluster that answers, so that an unreachable cluster has its own exit
    /// code.
    pub(crate) fn connect(&self) -> Result<TcpTransport, CliError> {
        let mut transport = self.open_transport()?;
        let response = transport
            .send(DestinationBroker::Any, ClientMetadataCache::build_request(Some(&[]), false));
        response.map_err(|reason| self.unreachable_error(&transport, &reason.message))?;
        Ok(transport)
    }

    /// Adds the nearest name for a misspelt one, or that a group is a share group.
    pub(crate) fn explain_names(&self, failure: CliError, names: &[UsedName]) -> CliError {
        name_hints::explain(failure, names, |command| {
            match kafkarium_admin::run(command, &mut self.open_transport().ok()?)? {
                Reply::Done { data, .. } => Some(data),
                Reply::Failed { .. } => None,
            }
        })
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
        self.resolved.get().map(|resolved| resolved.config.bootstrap_servers()).unwrap_or_default()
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

    /// Fails unless the cluster answers and has the topic. With `create`, a cluster that makes
    /// topics by itself does so, and a message says it.
    pub(crate) fn require_topic(&self, topic: &str, create: bool) -> Result<(), CliError> {
        let mut transport = self.open_transport()?;
        let mut is_creating = false;
        loop {
            let request =
                ClientMetadataCache::build_request(Some(&[topic.to_owned()]), is_creating);
            let response = transport
                .send(DestinationBroker::Any, request)
                .map_err(|reason| self.unreachable_error(&transport, &reason.message))?;
            let Response::Metadata(response) = response else {
                return Err(CliError::failed("the response to Metadata has an unexpected type"));
            };

            let error = response.topics.first().map_or(0, |topic| topic.error_code);
            match ErrorCode::from_code(error) {
                ErrorCode::None | ErrorCode::LeaderNotAvailable => {
                    if is_creating {
                        output::print_notice(&format_auto_created(topic));
                    }
                    return Ok(());
                }
                ErrorCode::UnknownTopicOrPartition if create && !is_creating => is_creating = true,
                // The topic is being created: this error means that it is not known yet.
                ErrorCode::UnknownTopicOrPartition
                    if create && transport.wait_before_retry(Duration::from_millis(50)) => {}
                ErrorCode::UnknownTopicOrPartition => {
                    let failure = CliError::failed(format!("there is no topic {topic}"));
                    return Err(self.explain_names(failure, &[UsedName::Topic(topic)]));
                }
                error => {
                    return Err(
                        CliError::failed(format!("{topic}: {error}")).with_code(Some(error))
                    );
                }
            }
        }
    }

    /// Fails unless the cluster supports this read-only request.
    pub(crate) fn check_request_supported(&self, request: Request) -> Result<(), CliError> {
        let response = self.open_transport()?.send(DestinationBroker::Any, request);
        response.map(drop).map_err(CliError::failed)
    }

    /// The error for a cluster that cannot be reached.
    fn unreachable_error(&self, transport: &TcpTransport, reason: &str) -> CliError {
        if transport.is_auth_failed() {
            return CliError::failed(reason);
        }
        self.no_answer_error(format!("no broker answers at {}: {reason}", self.resolved_servers()))
    }
}
