//! Starts to observe an existing cluster, for `attach`, lessons, and commands that read its state
//! or name brokers by their role.
//!
//! Not here: the requests to the cluster (`kafkarium_attached`).

use super::connection::ConnectionArgs;
use crate::cli::common::progress::with_wait_notice;
use crate::cli::exit::CliError;
use clap::Args;
use kafkarium_attached::{AttachOptions, AttachedCluster, ChangePermission};
use kafkarium_command::{Command, Reply, resolve_selector};
use kafkarium_net::config::ConnectionConfig;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The default of `--budget`, in requests per second.
pub(super) const DEFAULT_BUDGET: u32 = 20;
pub(super) const BUDGET_RANGE: RangeInclusive<i64> = 1..=10_000;

/// How long a command waits for the first response of all brokers.
pub(super) const BROKERS_TIMEOUT: Duration = Duration::from_secs(5);

/// The limit on the requests with which a console observes a cluster.
#[derive(Debug, Clone, Args)]
pub(crate) struct AttachRateLimitArgs {
    /// The highest number of requests per second, on average, to observe the cluster
    #[arg(long, value_name = "N", default_value_t = DEFAULT_BUDGET, help_heading = "Connection")]
    #[arg(value_parser = clap::value_parser!(u32).range(BUDGET_RANGE))]
    pub budget: u32,
}

/// Starts to observe a cluster.
pub(crate) fn attach_cluster(
    cluster: &ConnectionArgs,
    name: Option<&str>,
    budget: u32,
    permission: ChangePermission,
) -> Result<AttachedCluster, CliError> {
    if permission != ChangePermission::ReadOnly {
        cluster.check_writable()?;
    }
    attach_with_config(cluster, cluster.connection_config()?, name, budget, permission)
}

/// Executes a command that only reads, as an attached console does.
pub(super) fn execute_observation(
    connection: &ConnectionArgs,
    command: &Command,
) -> Result<Reply, CliError> {
    let cluster = attach_cluster(connection, None, DEFAULT_BUDGET, ChangePermission::ReadOnly)?;
    let execute = || {
        if !cluster.wait_for_brokers(BROKERS_TIMEOUT) {
            return Err(connection.no_answer_error(cluster.status().to_text()));
        }
        Ok(cluster.execute_command(command.clone()))
    };
    with_wait_notice(|| format!("`{command}` has not ended"), execute)
}

/// The command with ids for the brokers that it names by their role. Only such a command observes
/// the cluster first.
pub(crate) fn resolve_roles(
    connection: &ConnectionArgs,
    command: &Command,
) -> Result<Command, CliError> {
    if let Ok(command) = resolve_selector(command.clone(), |selector| {
        selector.ids().map(<[_]>::to_vec).ok_or_else(String::new)
    }) {
        return Ok(command);
    }
    let cluster = attach_cluster(connection, None, DEFAULT_BUDGET, ChangePermission::ReadOnly)?;
    cluster.wait_for_brokers(BROKERS_TIMEOUT);
    resolve_selector(command.clone(), |selector| cluster.resolve_brokers(selector))
        .map_err(CliError::failed)
}

/// Starts to observe a cluster with this connection config.
pub(crate) fn attach_with_config(
    cluster: &ConnectionArgs,
    config: ConnectionConfig,
    name: Option<&str>,
    requests_per_s: u32,
    permission: ChangePermission,
) -> Result<AttachedCluster, CliError> {
    let name = name.or(cluster.cluster_name()).unwrap_or_default().to_owned();
    // The view shows what does not answer.
    let config = ConnectionConfig { on_stall: None, ..config };
    let options = AttachOptions { config, name, requests_per_s, permission };
    AttachedCluster::start_observing(options).map_err(CliError::internal)
}

/// The text of a reply.
pub(crate) fn reply_text(reply: &Reply) -> String {
    match reply {
        Reply::Done { text, .. } => text.clone(),
        Reply::Failed { reason, .. } => reason.clone(),
    }
}
