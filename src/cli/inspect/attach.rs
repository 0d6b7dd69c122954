//! `kafkarium attach`: the console on an existing cluster.
//!
//! Not here: the requests to the cluster (`cluster::attached`) and the connection (`connection`).

use super::cluster_prompt;
use crate::cli::common::buffered_output::BackgroundOutputWriter;
use crate::cli::common::console::ConsoleArgs;
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::common::signals::ShutdownSignal;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::hosting::http::HttpArgs;
use crate::cli::remote::attached::{AttachRateLimitArgs, attach_with_config};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::node_faults::{self, HealPolicy};
use crate::cli::remote::registry_url::RegistryUrlArgs;
use clap::Args;
use kafkarium_attached::{AttachedBackend, AttachedCluster, ChangePermission, NodeCommand};
use kafkarium_http::HttpServer;
use kafkarium_net::client_config::clusters::ClustersFile;
use kafkarium_player::{ClassIncident, LessonBackend};
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_text::escape;
use kafkarium_tui::terminal::run::{self, ConsoleOptions};
use kafkarium_view::cluster_api::ClusterApi;
use serde_json::json;
use std::io::{IsTerminal, Write, stdin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long the first view may wait for the brokers.
const FIRST_VIEW_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest wait for an event before it checks whether the process is ending.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Open the console on an existing cluster
#[derive(Debug, Clone, Args)]
pub(crate) struct AttachArgs {
    /// The cluster: a name from `kafkarium clusters`, or bootstrap servers [default: choose one of
    /// the names]
    #[arg(value_name = "CLUSTER")]
    which: Option<String>,
    #[command(flatten)]
    cluster: ConnectionArgs,
    /// The title in the console [default: the name of the cluster, or its first address]
    #[arg(long, value_name = "NAME", help_heading = "Connection")]
    name: Option<String>,
    /// Allow commands that change the cluster [default: only if clusters.toml has read-only =
    /// false]
    #[arg(long, help_heading = "Connection")]
    operate: bool,
    /// The shell command that stops and starts nodes, for `kill` and the other faults: {verb} is
    /// kill, stop, suspend, resume or start, and {id} is the node; with {peer} it also gets cut and
    /// heal
    #[arg(long, value_name = "COMMAND", help_heading = "Connection")]
    node_command: Option<NodeCommand>,
    #[command(flatten)]
    looks: AttachRateLimitArgs,
    /// json prints each event as a line of JSON instead of opening the console
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    #[command(flatten)]
    http: HttpArgs,
    #[command(flatten)]
    console: ConsoleArgs,
}

impl AttachArgs {
    /// The cluster that the options name. Without any, a person at a terminal chooses one of the
    /// names.
    fn choose_cluster(&self, is_line_output: bool) -> Result<ConnectionArgs, CliError> {
        let default_servers = match self.cluster.default_servers() {
            Some(servers) if !is_line_output => servers,
            _ => return Ok(self.cluster.clone()),
        };

        let clusters = ClustersFile::load_default().map_err(CliError::config)?;
        let chosen = cluster_prompt::choose_cluster(
            &clusters,
            default_servers,
            &mut stdin().lock(),
            &mut escape::sanitized_stderr(),
        )?;
        Ok(chosen
            .map_or_else(|| self.cluster.clone(), |name| self.cluster.with_cluster_name(&name)))
    }

    /// The cluster, from at most one of the options.
    fn resolve_cluster(&self, is_line_output: bool) -> Result<ConnectionArgs, CliError> {
        let Some(which) = &self.which else { return self.choose_cluster(is_line_output) };
        if let Some(other) = self.cluster.explicit_servers().or(self.cluster.cluster_name()) {
            return Err(CliError::usage(format!(
                "both {which} and {other} name a cluster: leave out one of them"
            )));
        }
        if self.cluster.names_host() {
            return Err(CliError::usage(format!(
                "{which} names the cluster: leave out --socket and --data"
            )));
        }
        ConnectionArgs::from_name_or_address(
            which,
            self.cluster.command_config_path(),
            self.cluster.skips_certificate_check(),
        )
    }

    /// Shows the cluster until the user quits.
    pub(crate) fn run(&self) -> CliResult {
        let is_line_output = self.console.is_line_mode() || self.output == OutputFormat::Json;
        // Before the console opens, Ctrl-C has to end the question about the cluster.
        let early_signal = is_line_output.then(ShutdownSignal::register).transpose()?;
        let schema_files = self.schema_files.load()?;
        let listener = self.http.bind()?;

        let connection = self.resolve_cluster(is_line_output)?;
        if self.operate || self.node_command.is_some() {
            connection.check_writable()?;
        }
        let may_change = self.operate || connection.allows_changes()?;
        let node_command = self.node_command(&connection, may_change)?;

        let config = self.schemas.config_with_registry(&connection)?;
        let permission =
            if may_change { ChangePermission::Operator } else { ChangePermission::ReadOnly };
        let cluster = attach_with_config(
            &connection,
            config,
            self.name.as_deref(),
            self.looks.budget,
            permission,
        )?;
        // Piped commands end soon, and a probe may repeat them.
        if stdin().is_terminal() || self.output == OutputFormat::Json {
            cluster.poll_continuously();
        }

        let signal = early_signal.map_or_else(ShutdownSignal::register, Ok)?;
        node_faults::close_on_signal(&cluster, &signal);
        cluster.use_schema_files(schema_files);
        if let Some(node_command) = node_command {
            cluster.use_node_command(node_command, false);
        }
        let http = listener
            .map(|listener| listener.serve_without_tls(cluster.enable_api()))
            .transpose()?;
        let url = http.as_ref().map(HttpServer::url);

        // The console itself shows that no broker answers. Plain output starts with a complete
        // view.
        let has_responded = !is_line_output || cluster.wait_for_brokers(FIRST_VIEW_TIMEOUT);
        if self.output == OutputFormat::Json {
            return follow_events(&cluster, url, &signal.flag);
        }

        let mut backend =
            LessonBackend::new(AttachedBackend::new(&cluster).with_sql(RepeatingQuery::start));
        backend.cluster_lesson = Some(Box::new(ClassIncident::for_student(&cluster)?));
        if !is_line_output {
            let options = ConsoleOptions { ..self.console.options() };
            let exit =
                node_faults::catch_panic(|| Ok(run::run_console(backend, options).map(drop)?));
            signal.set_ending(true);
            node_faults::leave_cluster(&cluster, &signal, HealPolicy::AskOrKeep.after(&exit))?;
            return exit;
        }

        if !has_responded {
            return Err(connection.no_answer_error(cluster.status().to_text()));
        }
        if let Some(url) = url {
            output::print_notice(&format!("kafkarium: HTTP at {url}"));
        }

        let result = node_faults::catch_panic(|| {
            self.console.run_line_mode(&mut backend, &signal.flag, false)
        });
        node_faults::leave_cluster(&cluster, &signal, HealPolicy::AskOrKeep.after(&result))?;
        result
    }

    /// The node command, if this console may use one.
    fn node_command(
        &self,
        cluster: &ConnectionArgs,
        may_change: bool,
    ) -> Result<Option<NodeCommand>, CliError> {
        let refusal = match self.output {
            _ if !may_change => "--node-command stops real servers, so it needs --operate",
            OutputFormat::Json => {
                "--node-command needs a console, which asks before the first fault: leave out \
                 --output json"
            }
            OutputFormat::Text => {
                return node_faults::choose_node_command(self.node_command.as_ref(), cluster);
            }
        };
        self.node_command.as_ref().map_or(Ok(None), |_| Err(CliError::usage(refusal)))
    }
}

/// Prints the cluster's status, then each event, until the process is asked to end.
fn follow_events(
    cluster: &AttachedCluster,
    http: Option<String>,
    shutdown: &Arc<AtomicBool>,
) -> CliResult {
    let mut stdout =
        BackgroundOutputWriter::spawn(escape::sanitized_stdout(), Arc::clone(shutdown))?;

    let status = cluster.status().to_json();
    let mut first = json!({ "event": "attached", "status": status });
    if let Some(url) = http {
        first["http"] = json!(url);
    }
    stdout.push(format!("{first}\n").as_bytes());

    let mut last = 0;
    while !shutdown.load(Ordering::Acquire) {
        let page = cluster.events_after(last, POLL_INTERVAL);
        last = page.last_id;
        for event in page.events {
            // Waits for a slow reader. Without a reader, the HTTP API continues.
            let _ = stdout.write_all(format!("{}\n", event.json).as_bytes());
        }
    }
    Ok(())
}
