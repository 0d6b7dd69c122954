//! The commands of the language as subcommands of the program: `kill`, `topics`, `status`, `wait`.
//!
//! Invariant: their arguments are declared in `kafkarium_command`. A shell adds only what concerns
//! connections, files and output.
//!
//! Not here: `produce` and `consume`, which read and write streams (`records`).

use super::acls::{self, ConfirmationArgs};
use super::group::{self, OffsetsFileCommand};
use super::users::AddUserArgs;
use crate::cli::common::output::OutputFormat;
use crate::cli::exit::CliResult;
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::reply::{OutputArgs, ReplyPrinter};
use crate::cli::remote::status::StatusConnectionArgs;
use clap::error::ErrorKind;
use clap::{ArgMatches, Args, FromArgMatches, Subcommand};
use kafkarium_command::access::AclChangeArgs;
use kafkarium_command::{
    AclCommand, Command, CommandRoute, ConsoleCommand, Entrance, GroupCommand, StatusOptions,
};
use std::io::{self, IsTerminal};

/// The commands of the language whose names belong to a command of `records`.
const RECORD_COMMANDS: [&str; 4] = ["produce", "consume", "sql", "copy"];
/// The commands whose plural is their name in a shell, and whose singular is the alias.
const PLURAL_COMMANDS: [&str; 4] = ["topic", "acl", "user", "quota"];

/// A command of the language, with the options of a shell.
#[derive(Debug)]
pub(crate) struct LanguageArgs {
    cluster: ConnectionArgs,
    format: OutputFormat,
    action: ShellAction,
}

/// The command, with what a shell adds to it alone.
#[derive(Debug)]
enum ShellAction {
    Execute(Box<Command>),
    Status(StatusOptions, StatusConnectionArgs),
    RemoveAcls(AclChangeArgs, ConfirmationArgs),
    OffsetsFile(OffsetsFileCommand),
    AddUser(AddUserArgs),
}

/// Hides a command that only a console has. It still parses, so that its error can say so.
pub(crate) fn hide_if_console_only(verb: clap::Command) -> clap::Command {
    let name = verb.get_name();
    let is_local = ConsoleCommand::has_subcommand(name) && !Command::is_shared_with_ctl(name);
    verb.hide(is_local)
}

/// A command of the language as a shell has it.
fn with_shell_options(verb: clap::Command) -> clap::Command {
    let name = verb.get_name().to_owned();
    let verb = OutputArgs::augment_args(ConnectionArgs::augment_args(hide_if_console_only(verb)));
    let verb = match name.as_str() {
        "status" => StatusConnectionArgs::augment_args(verb),
        "group" => group::with_offsets_file(verb),
        "acl" => verb.mut_subcommand("remove", ConfirmationArgs::augment_args),
        "user" => verb
            .about("List, add, remove and lock users")
            .subcommand(AddUserArgs::augment_args(clap::Command::new("add"))),
        _ => verb,
    };

    if PLURAL_COMMANDS.contains(&name.as_str()) {
        verb.name(format!("{name}s")).alias(None).visible_alias(name)
    } else {
        verb
    }
}

impl Subcommand for LanguageArgs {
    fn augment_subcommands(program: clap::Command) -> clap::Command {
        let language = kafkarium_command::add_help_texts(
            Command::augment_subcommands(clap::Command::default()),
            "kafkarium ",
        );
        let verbs =
            language.get_subcommands().filter(|verb| !RECORD_COMMANDS.contains(&verb.get_name()));
        program.subcommands(verbs.cloned().map(with_shell_options))
    }

    fn augment_subcommands_for_update(program: clap::Command) -> clap::Command {
        LanguageArgs::augment_subcommands(program)
    }

    fn has_subcommand(name: &str) -> bool {
        let is_plural = name.strip_suffix('s').is_some_and(|one| PLURAL_COMMANDS.contains(&one));
        is_plural || (Command::has_subcommand(name) && !RECORD_COMMANDS.contains(&name))
    }
}

impl FromArgMatches for LanguageArgs {
    fn from_arg_matches(program: &ArgMatches) -> Result<LanguageArgs, clap::Error> {
        let Some((name, verb)) = program.subcommand() else {
            return Err(clap::Error::new(ErrorKind::MissingSubcommand));
        };
        Ok(LanguageArgs {
            cluster: ConnectionArgs::from_arg_matches(verb)?,
            format: OutputArgs::from_arg_matches(verb)?.output,
            action: ShellAction::read(program, name, verb)?,
        })
    }

    fn update_from_arg_matches(&mut self, program: &ArgMatches) -> Result<(), clap::Error> {
        *self = LanguageArgs::from_arg_matches(program)?;
        Ok(())
    }
}

impl ShellAction {
    /// `verb` has the arguments of the program's subcommand `name`.
    fn read(
        program: &ArgMatches,
        name: &str,
        verb: &ArgMatches,
    ) -> Result<ShellAction, clap::Error> {
        if name == "group"
            && let Some(command) = OffsetsFileCommand::from_matches(verb)
        {
            return Ok(ShellAction::OffsetsFile(command));
        }

        let mut command = match (name, verb.subcommand()) {
            ("status", _) => return Ok(ShellAction::Status(read(verb)?, read(verb)?)),
            ("acls", Some(("remove", remove))) => {
                return Ok(ShellAction::RemoveAcls(read(remove)?, read(remove)?));
            }
            ("users", Some(("add", add))) => return Ok(ShellAction::AddUser(read(add)?)),
            ("topics", _) => Command::Topic(read(verb)?),
            ("acls", _) => Command::Acl(read(verb)?),
            ("users", _) => Command::User(read(verb)?),
            ("quotas", _) => Command::Quota(read(verb)?),
            _ => read(program)?,
        };
        command.split_setting_lists();
        Ok(ShellAction::Execute(Box::new(command)))
    }
}

fn read<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, clap::Error> {
    T::from_arg_matches(matches)
}

impl LanguageArgs {
    /// Whose defaults the command has.
    pub(crate) fn entrance(&self) -> Entrance {
        match &self.action {
            ShellAction::Execute(command) if command.route() != CommandRoute::Requests => {
                Entrance::ShellToHost
            }
            _ => self.cluster.entrance(),
        }
    }

    /// The command, if the shell adds nothing to it and no option names its cluster.
    pub(crate) fn plain_command(&self) -> Option<&Command> {
        match &self.action {
            ShellAction::Execute(command) if !self.cluster.is_named() => Some(command),
            _ => None,
        }
    }

    /// Whether standard input may hold a password.
    pub(crate) fn reads_password(&self) -> bool {
        matches!(self.action, ShellAction::AddUser(_))
    }

    /// Runs the command.
    pub(crate) fn run(&self) -> CliResult {
        let LanguageArgs { cluster, format, action } = self;
        let printer = ReplyPrinter { entrance: self.entrance(), format: *format };
        let defaults = printer.entrance.defaults();

        match action {
            ShellAction::Execute(command) => {
                let mut command = Command::clone(command);
                if let Command::Group(GroupCommand::List { listed, lag }) = &mut command
                    && !listed.names_only
                    && defaults.lists_lag
                {
                    // Programs read the columns of the plain table.
                    *lag |= *format == OutputFormat::Json || io::stdout().is_terminal();
                }
                cluster.execute(&command, printer)
            }
            ShellAction::Status(options, connection) => connection.run(cluster, *options, printer),
            ShellAction::RemoveAcls(change, confirmation) => {
                if defaults.confirms_acl_removal && !confirmation.yes && io::stdin().is_terminal() {
                    acls::confirm_removal(cluster, change)?;
                }
                cluster.execute(&Command::Acl(AclCommand::Remove(change.clone())), printer)
            }
            ShellAction::OffsetsFile(command) => command.run(cluster, printer),
            ShellAction::AddUser(add) => add.run(cluster, printer),
        }
    }
}
