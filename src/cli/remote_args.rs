//! Commands of `kafkarium` whose subcommands are those of the command language, for any Kafka-compatible cluster:
//! `config`, `elect`, `quorum`, `transaction`, `quotas`.
//!
//! Not here: the requests (`kafkarium_admin`).

use super::connection::ConnectionArgs;
use super::exit::CliResult;
use super::output::OutputFormat;
use clap::{Args, Subcommand};
use kafkarium_command::{Command, ConfigCommand, ElectCommand, QuorumCommand, QuotaCommand, TransactionCommand};

/// The arguments of such a noun.
#[derive(Debug, Args)]
pub struct RemoteArgs<V: Subcommand> {
    #[command(flatten)]
    pub(super) cluster: ConnectionArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    pub(super) output: OutputFormat,
    /// What to do.
    #[command(subcommand)]
    pub(super) verb: V,
}

/// A verb that is a command of the language.
pub trait IntoCommand: Subcommand + Clone {
    fn into_command(self) -> Command;
}

macro_rules! impl_into_command {
    ($($verb:ident is $command:ident,)+) => {
        $(impl IntoCommand for $verb {
            fn into_command(self) -> Command {
                Command::$command(self)
            }
        })+
    };
}
impl_into_command! {
    ConfigCommand is Config,
    ElectCommand is Elect,
    QuorumCommand is Quorum,
    QuotaCommand is Quota,
    TransactionCommand is Transaction,
}

impl<V: IntoCommand> RemoteArgs<V> {
    /// Runs the subcommand.
    pub fn run(&self) -> CliResult {
        self.cluster.execute(&self.verb.clone().into_command(), self.output)
    }
}
