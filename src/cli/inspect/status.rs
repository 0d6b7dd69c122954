//! `kafkarium status`: prints a cluster's health once, with an exit code for scripts.
//!
//! Not here: what counts as healthy (`cluster/attached`).

use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::with_wait_notice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::attached::{self, AttachRateLimitArgs};
use crate::cli::remote::connection::ConnectionArgs;
use clap::Args;
use kafkarium_attached::{ChangePermission, ClusterHealth};
use kafkarium_command::Reply;
use std::time::Duration;

/// Arguments of `status`.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    looks: AttachRateLimitArgs,
    /// The timeout for the brokers' responses
    #[arg(long, value_name = "DURATION", default_value = "5s", help_heading = "Connection")]
    #[arg(value_parser = kafkarium_command::limits::DURATION.duration_parser())]
    within: Duration,
    /// Diagnose each problem, and each group that falls behind
    #[arg(long)]
    why: bool,
    /// How long --why observes the cluster [default: 3s, and 18s if a group has a lag]
    #[arg(long = "for", value_name = "DURATION", requires = "why")]
    #[arg(value_parser = kafkarium_command::limits::DURATION.duration_parser())]
    observe_for: Option<Duration>,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

impl StatusArgs {
    /// Checks the cluster once and prints the result.
    pub(crate) fn run(&self) -> CliResult {
        let cluster = attached::attach_cluster(
            &self.cluster,
            None,
            self.looks.budget,
            ChangePermission::ReadOnly,
        )?;

        let reason = if self.why {
            "--why observes the cluster, and --for says how long"
        } else {
            "a broker or the controller has not answered"
        };
        let observe = || {
            cluster.wait_for_brokers(self.within);
            if self.why {
                cluster.status_with_diagnosis(self.observe_for)
            } else {
                cluster.status()
            }
        };
        let (health, reply) = with_wait_notice(|| reason.to_owned(), observe);

        match (&reply, self.output) {
            (Reply::Done { data, .. }, OutputFormat::Json) => output::print_json(data)?,
            (_, OutputFormat::Text) if health != ClusterHealth::Unreachable => {
                output::print_text(&attached::reply_text(&reply))?
            }
            _ => {}
        }

        match health {
            ClusterHealth::Healthy => Ok(()),
            // The result was printed already.
            ClusterHealth::Degraded => Err(CliError::failed("")),
            ClusterHealth::Unreachable if self.output == OutputFormat::Json => {
                Err(CliError::new(ExitStatus::Unreachable, ""))
            }
            ClusterHealth::Unreachable => {
                Err(self.cluster.no_answer_error(attached::reply_text(&reply)))
            }
        }
    }
}
