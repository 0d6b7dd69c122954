//! `status` in a shell: the options of its connection, and an exit code for scripts.
//!
//! Not here: its text, and what counts as healthy (`kafkarium_cluster::status`).

use super::attached::{self, BROKERS_TIMEOUT, DEFAULT_BUDGET};
use super::connection::ConnectionArgs;
use super::control;
use super::reply::ReplyPrinter;
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::with_wait_notice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use clap::Args;
use kafkarium_attached::ChangePermission;
use kafkarium_cluster::status::{ClusterHealth, ClusterStatus};
use kafkarium_command::{Command, CommandReplyJson, Reply, StatusOptions};
use serde::Deserialize;
use std::time::Duration;

/// Check a cluster's health (exit code 0 healthy, 1 degraded, 68 unreachable)
#[derive(Debug, Default, Args)]
pub(crate) struct StatusConnectionArgs {
    /// The highest number of requests per second, on average, to observe the cluster [default: 20]
    #[arg(long, value_name = "N", help_heading = "Connection")]
    #[arg(value_parser = clap::value_parser!(u32).range(attached::BUDGET_RANGE))]
    budget: Option<u32>,
    /// The timeout for the brokers' responses [default: 5s without progress, at most 30s]
    #[arg(long, value_name = "DURATION", help_heading = "Connection")]
    #[arg(value_parser = kafkarium_command::limits::DURATION.duration_parser())]
    within: Option<Duration>,
}

impl StatusConnectionArgs {
    /// Checks the cluster once and prints the result.
    pub(crate) fn run(
        &self,
        cluster: &ConnectionArgs,
        options: StatusOptions,
        printer: ReplyPrinter,
    ) -> CliResult {
        let command = Command::Status(options);
        let Some(host) = cluster.route(&command, printer.entrance)? else {
            let status = self.observe(cluster, options)?;
            let health = status.health();
            if health == ClusterHealth::Unreachable && printer.format == OutputFormat::Text {
                return Err(cluster.no_answer_error(status.to_text()));
            }

            let fails = printer.entrance.defaults().fails_if_degraded
                || health == ClusterHealth::Unreachable;
            let exit_code = if fails { exit_code_of(health) } else { 0 };
            // Output without the field `ok` has the status itself, also of an unreachable cluster.
            let ok =
                health != ClusterHealth::Unreachable || !printer.entrance.defaults().wraps_json;
            return printer.print(CommandReplyJson { ok, exit_code, ..Reply::from(status).into() });
        };

        if self.budget.is_some() || self.within.is_some() {
            output::print_notice(
                "--budget and --within have no effect here, because the control socket answers.",
            );
        }
        // The exit code needs the health in `data`.
        let mut reply = control::send(&host, &command, OutputFormat::Json)?;
        if reply.ok && printer.entrance.defaults().fails_if_degraded {
            let health = ClusterHealth::deserialize(&reply.data["health"])
                .map_err(|_| host.unreadable_reply_error())?;
            reply.exit_code = exit_code_of(health);
        }
        printer.print(reply)
    }

    /// The status as a client finds it.
    fn observe(
        &self,
        cluster: &ConnectionArgs,
        options: StatusOptions,
    ) -> Result<ClusterStatus, CliError> {
        let budget = self.budget.unwrap_or(DEFAULT_BUDGET);
        let cluster = attached::attach_cluster(cluster, None, budget, ChangePermission::ReadOnly)?;

        let reason = if options.why {
            "--why observes the cluster, and --for says how long"
        } else {
            "a broker or the controller has not answered"
        };
        let observe = || {
            match self.within {
                Some(limit) => cluster.wait_for_brokers_within(limit),
                None => cluster.wait_for_brokers(BROKERS_TIMEOUT),
            };
            if options.why {
                cluster.status_with_diagnosis(options.observe_for)
            } else {
                cluster.status()
            }
        };
        Ok(with_wait_notice(|| reason.to_owned(), observe))
    }
}

fn exit_code_of(health: ClusterHealth) -> u8 {
    let status = match health {
        ClusterHealth::Healthy => ExitStatus::Done,
        ClusterHealth::Degraded => ExitStatus::Failed,
        ClusterHealth::Unreachable => ExitStatus::Unreachable,
    };
    status.code()
}
