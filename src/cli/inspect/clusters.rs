//! `kafkarium clusters …`: the names of clusters, and the test of a connection.
//!
//! Not here: the file (`kafkarium_net::client_config::clusters`) and the steps of a test
//! (`kafkarium_net::connection_check`).

use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::with_wait_notice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::connection::ConnectionArgs;
use clap::{Args, Subcommand};
use kafkarium_command::values::KeyValueArg;
use kafkarium_net::client_config::ClientConfigOverrides;
use kafkarium_net::client_config::clusters::{self, ClustersFileEntry};
use kafkarium_net::connection_check::{self, ConnectionCheckStep};
use serde_json::json;

/// Arguments of `clusters`.
#[derive(Debug, Args)]
pub(crate) struct ClustersArgs {
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
    /// The subcommand.
    #[command(subcommand)]
    verb: ClustersSubcommand,
}

#[derive(Debug, Subcommand)]
enum ClustersSubcommand {
    /// Add a name for a cluster
    Add(AddSavedClusterArgs),
    /// List the names
    List,
    /// Test the connection, and report which step fails: name, port, TLS, login, version, rights or
    /// brokers
    Test(ConnectionTestArgs),
    /// Remove a name
    Remove {
        /// The name
        name: String,
    },
}

#[derive(Debug, Args)]
struct AddSavedClusterArgs {
    /// The new name
    name: String,
    #[command(flatten)]
    cluster: ConnectionArgs,
    /// A client setting, such as security.protocol=SSL; repeat the option for more
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<KeyValueArg>,
    /// Refuse every command that would change the cluster through this name; -b is not affected
    #[arg(long)]
    read_only: bool,
}

#[derive(Debug, Args)]
struct ConnectionTestArgs {
    /// The name; without it use --bootstrap-server or --command-config
    name: Option<String>,
    #[command(flatten)]
    cluster: ConnectionArgs,
}

fn load_clusters() -> Result<clusters::ClustersFile, CliError> {
    clusters::ClustersFile::load_default().map_err(CliError::config)
}

fn save_clusters(clusters: &clusters::ClustersFile) -> CliResult {
    clusters.save().map_err(|reason| CliError::new(ExitStatus::Io, reason))
}

/// Each cluster in a line: its name, where it is, and whether it may be changed.
pub(crate) fn format_cluster_lines(clusters: &clusters::ClustersFile) -> Vec<String> {
    let entries = clusters.entries();
    let width = entries.iter().map(|entry| entry.name.chars().count()).max().unwrap_or(0);
    entries
        .iter()
        .map(|ClustersFileEntry { name, is_read_only, .. }| {
            let servers = match clusters.cluster_properties(name) {
                Ok(settings) => {
                    settings.bootstrap_servers().unwrap_or("no bootstrap.servers").to_owned()
                }
                Err(reason) => reason,
            };
            let read_only = if *is_read_only == Some(true) { "  read-only" } else { "" };
            format!("{name:width$}  {servers}{read_only}")
        })
        .collect()
}

impl ClustersArgs {
    /// Runs the subcommand.
    pub(crate) fn run(&self) -> CliResult {
        match &self.verb {
            ClustersSubcommand::Add(add) => add.run(),
            ClustersSubcommand::List => self.list(),
            ClustersSubcommand::Test(test) => self.test_connection(test),
            ClustersSubcommand::Remove { name } => {
                let mut clusters = load_clusters()?;
                if !clusters.remove(name) {
                    return Err(CliError::failed(format!("no cluster is named {name}")));
                }
                save_clusters(&clusters)
            }
        }
    }

    fn list(&self) -> CliResult {
        let clusters = load_clusters()?;
        let entries = clusters.entries();
        if entries.is_empty() {
            output::print_notice(&format!(
                "none in {}: `kafkarium clusters add NAME` makes one",
                clusters.path().display()
            ));
        }

        if self.output == OutputFormat::Text {
            return format_cluster_lines(&clusters)
                .iter()
                .try_for_each(|row| output::print_text(row));
        }

        for ClustersFileEntry { name, config, is_read_only, .. } in &entries {
            let settings = clusters.cluster_properties(name);
            let servers = settings.as_ref().ok().and_then(|settings| settings.bootstrap_servers());
            let problem = settings.as_ref().err();
            output::print_json(&json!({
                "name": name, "servers": servers, "config": config, "read_only": is_read_only, "problem": problem,
            }))?;
        }
        Ok(())
    }

    /// Prints the result of each step of connecting to a cluster. After a failure, the cluster
    /// counts as unreachable unless a connection got as far as the login.
    fn test_connection(&self, test: &ConnectionTestArgs) -> CliResult {
        let config = match &test.name {
            Some(name) if test.cluster.names_host() => {
                return Err(CliError::usage(format!(
                    "{name} names the cluster: leave out --socket and --data"
                )));
            }
            Some(name) => test.cluster.with_cluster_name(name).connection_config()?,
            None => test.cluster.connection_config()?,
        };
        let reason = || format!("not every broker of {} has answered", config.bootstrap_servers());
        let checks = with_wait_notice(reason, || connection_check::run(&config))
            .map_err(CliError::internal)?;

        let mut broker = None;
        for check in &checks {
            match self.output {
                OutputFormat::Json => output::print_json(check)?,
                OutputFormat::Text => {
                    let is_next_broker = check.broker.is_some() && check.broker != broker;
                    if is_next_broker && config.addresses.len() > 1 {
                        output::print_text(check.broker.as_deref().unwrap_or_default())?;
                    }
                    broker.clone_from(&check.broker);
                    output::print_text(&format_check_step(check))?;
                }
            }
        }

        let Some(failed) = checks.iter().find(|check| !check.ok) else { return Ok(()) };
        let is_reached = checks.iter().any(|check| check.ok && check.step == "login");
        let exit = if is_reached || failed.step == "login" {
            ExitStatus::Failed
        } else {
            ExitStatus::Unreachable
        };
        Err(CliError::new(exit, format!("{} fails", failed.step)))
    }
}

fn format_check_step(check: &ConnectionCheckStep) -> String {
    format!("{:7}  {:6}  {}", check.step, if check.ok { "ok" } else { "FAILS" }, check.text)
}

/// Makes a value that names a file an absolute path, so that it works from any folder.
fn absolutize_path(key: &str, value: &str) -> String {
    let names_file = key == "config" || key.ends_with(".location") || key.ends_with(".file");
    // librdkafka's word for the system's own authorities.
    let is_keyword = value.is_empty() || value == "probe";
    if !names_file || is_keyword || value.starts_with("~/") {
        return value.to_owned();
    }
    std::path::absolute(value).map_or_else(|_| value.to_owned(), |path| path.display().to_string())
}

impl AddSavedClusterArgs {
    /// Adds the cluster to the file of named clusters, with the connection settings of the
    /// arguments.
    fn run(&self) -> CliResult {
        let mut clusters = load_clusters()?;
        let mut pairs: Vec<(String, String)> = Vec::new();
        if let Some(path) = self.cluster.command_config_path() {
            // The name can be used in another folder.
            let missing = |error| CliError::at_path(ExitStatus::NoInput, path, error);
            let path = std::fs::canonicalize(path).map_err(missing)?;
            pairs.push(("config".to_owned(), path.display().to_string()));
        }

        if self.cluster.explicit_servers().is_some() || self.cluster.names_host() {
            pairs.push(("bootstrap.servers".to_owned(), self.cluster.servers()?));
        }
        if self.cluster.skips_certificate_check() {
            pairs.push(("enable.ssl.certificate.verification".to_owned(), "false".to_owned()));
        }
        pairs.extend(
            self.set.iter().map(|setting| {
                (setting.key.clone(), absolutize_path(&setting.key, &setting.value))
            }),
        );

        if pairs.is_empty() {
            return Err(CliError::usage(
                "the address is missing: use -b HOST:PORT or --command-config FILE",
            ));
        }

        clusters
            .add(&self.name, &pairs, self.read_only.then_some(true))
            .map_err(CliError::usage)?;
        let settings = clusters.cluster_properties(&self.name).map_err(CliError::usage)?;
        save_clusters(&clusters)?;
        settings.warnings().iter().for_each(|note| output::print_notice(note));

        // The entry stays even if it cannot be used yet: its variable may be set later, or its file
        // written.
        if let Err(reason) = settings.connection_config(ClientConfigOverrides::default()) {
            output::print_notice(&format!("It is added, but cannot be used yet. {reason}"));
        }
        Ok(())
    }
}
