//! `kafkarium ctl COMMAND …`: a command with the grammar and the defaults of the console's prompt.
//!
//! Not here: its way to the cluster (`remote::execute`).

use crate::cli::exit::CliResult;
use crate::cli::records::produce::with_generator_warnings;
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::reply::{OutputArgs, ReplyPrinter};
use clap::Args;
use kafkarium_command::{Command, Entrance, ProduceOrStopCommand};

/// Arguments of `ctl`. It means the user's own cluster, whatever `KAFKARIUM_BOOTSTRAP` names.
#[derive(Debug, Args)]
#[command(mut_arg("servers", |servers| servers.env(None)))]
pub(crate) struct CtlArgs {
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// The command.
    #[command(subcommand)]
    command: Command,
}

impl CtlArgs {
    /// Runs the command and prints the reply.
    pub(crate) fn run(&self) -> CliResult {
        let mut command = self.command.clone();
        command.split_setting_lists();
        let printer = ReplyPrinter { entrance: Entrance::Language, format: self.output.output };

        let execute = || self.cluster.execute(&command, printer);
        match &command {
            Command::Produce(ProduceOrStopCommand::Records(produce)) => {
                with_generator_warnings(produce, execute)
            }
            _ => execute(),
        }
    }
}
