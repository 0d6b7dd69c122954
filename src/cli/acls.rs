//! `kafkarium acls …`: the ACLs of any Kafka-compatible cluster.
//!
//! The subcommands are those of the command language. In a terminal, `remove` first shows the ACLs and asks; in a
//! script it does not.
//!
//! Not here: the requests (`common::admin::acls`).

use super::exit::{Exit, Failure, Outcome};
use super::spoken::Spoken;
use crate::common::admin::acls;
use crate::common::escape;
use crate::common::language::access::AclChange;
use crate::common::language::{self, AclCommand};
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches, Subcommand};
use std::io::{self, BufRead, IsTerminal, Write};

/// Arguments of `acls`.
pub type Acls = Spoken<Verb>;

/// A command of the language, and whether it asks for confirmation.
#[derive(Debug)]
pub struct Verb {
    spoken: AclCommand,
    is_sure: bool,
}

/// The argument that only a command line has.
const YES: &str = "yes";

impl Subcommand for Verb {
    fn augment_subcommands(command: Command) -> Command {
        let yes = Arg::new(YES).long("yes").action(ArgAction::SetTrue).help("Do not ask for confirmation");
        AclCommand::augment_subcommands(command).mut_subcommand("remove", |remove| remove.arg(yes))
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Verb::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        AclCommand::has_subcommand(name)
    }
}

impl FromArgMatches for Verb {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Verb, clap::Error> {
        let is_sure = matches.subcommand().is_some_and(|(verb, words)| verb == "remove" && words.get_flag(YES));
        Ok(Verb { spoken: AclCommand::from_arg_matches(matches)?, is_sure })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Verb::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Acls {
    /// Does it.
    pub fn run(&self) -> Outcome {
        let Verb { spoken, is_sure } = &self.verb;
        if let AclCommand::Remove(change) = spoken
            && !is_sure
            && io::stdin().is_terminal()
        {
            self.ask_first(change)?;
        }
        self.cluster.carry_out(&language::Command::Acl(spoken.clone()), self.output)
    }

    /// Shows what is removed, and asks.
    fn ask_first(&self, change: &AclChange) -> Outcome {
        self.cluster.may_change()?;
        let failed = |reason: String| Failure::new(Exit::Failed, reason);
        let doomed = acls::doomed(change, &mut self.cluster.reach()?).map_err(failed)?;
        if doomed.is_empty() {
            // The command itself reports it.
            return Ok(());
        }
        let mut out = escape::stderr();
        writeln!(out, "Clients that need these ACLs are refused without them:\n{doomed}")?;
        write!(out, "Type yes to remove them: ")?;
        out.flush()?;
        let mut answer = String::new();
        io::stdin().lock().read_line(&mut answer)?;
        if answer.trim() == "yes" { Ok(()) } else { Err(failed("nothing was removed".to_owned())) }
    }
}
