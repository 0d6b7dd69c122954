//! `kafkarium acls …`: the ACLs of any Kafka-compatible cluster.
//!
//! The subcommands are those of the command language. In a terminal, `remove` first shows the ACLs
//! and asks; in a script it does not.
//!
//! Not here: the requests (`kafkarium_admin::acls`).

use super::admin_args::AdminCommandArgs;
use crate::cli::common::input;
use crate::cli::exit::{CliError, CliResult};
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches, Subcommand};
use kafkarium_admin::acls;
use kafkarium_command::AclCommand;
use kafkarium_command::access::AclChangeArgs;
use std::io::{self, IsTerminal};

/// Arguments of `acls`.
pub(crate) type AclsArgs = AdminCommandArgs<AclSubcommand>;

/// A command of the language, and whether it asks for confirmation.
#[derive(Debug)]
pub(crate) struct AclSubcommand {
    command: AclCommand,
    is_confirmed: bool,
}

/// The argument that only a command line has.
const YES: &str = "yes";

impl Subcommand for AclSubcommand {
    fn augment_subcommands(command: Command) -> Command {
        let yes = Arg::new(YES)
            .long("yes")
            .action(ArgAction::SetTrue)
            .help("Do not ask for confirmation");
        AclCommand::augment_subcommands(command).mut_subcommand("remove", |remove| remove.arg(yes))
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        AclSubcommand::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        AclCommand::has_subcommand(name)
    }
}

impl FromArgMatches for AclSubcommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<AclSubcommand, clap::Error> {
        let is_confirmed =
            matches.subcommand().is_some_and(|(verb, args)| verb == "remove" && args.get_flag(YES));
        Ok(AclSubcommand { command: AclCommand::from_arg_matches(matches)?, is_confirmed })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = AclSubcommand::from_arg_matches(matches)?;
        Ok(())
    }
}

impl AclsArgs {
    /// Runs the subcommand.
    pub(crate) fn run(&self) -> CliResult {
        let AclSubcommand { command, is_confirmed } = &self.verb;
        if let AclCommand::Remove(change) = command
            && !is_confirmed
            && io::stdin().is_terminal()
        {
            self.confirm_removal(change)?;
        }
        self.cluster.execute_command(&kafkarium_command::Command::Acl(command.clone()), self.output)
    }

    /// Shows the ACLs that would be removed, and asks for confirmation.
    fn confirm_removal(&self, change: &AclChangeArgs) -> CliResult {
        self.cluster.check_writable()?;
        let matching = acls::preview_removal(change, &mut self.cluster.connect()?)
            .map_err(CliError::failed)?;
        if matching.is_empty() {
            // The command itself reports it.
            return Ok(());
        }
        let question = format!(
            "Clients that need these ACLs are refused without them:\n{matching}\nType yes to \
             remove them: "
        );
        if input::confirm(&question)? {
            Ok(())
        } else {
            Err(CliError::failed("nothing was removed"))
        }
    }
}
