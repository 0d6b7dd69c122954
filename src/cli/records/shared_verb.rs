//! Uses the command language's declaration of `produce` and `consume` in the shell.
//!
//! In the shell a topic may have the name of a subcommand: `consume stop` reads the topic `stop`,
//! and `consume stop worker-1` stops a reader. clap would decide by the first word alone, so here
//! the subcommands and their arguments are positional words. `produce stop` is always the
//! subcommand, and `produce -t stop` names the topic.

use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::connection::ConnectionArgs;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};
use kafkarium_command::RecordsVerb;
use kafkarium_command::habits::TOPIC_MARKER;

/// The id of the words after the first one.
const SUBCOMMAND_ARGS: &str = "subcommand_args";

/// The options for files and output that the shell adds to a verb.
pub(crate) trait ShellOptions: Args {
    /// Whether only `-t` can name a topic that has the name of a subcommand.
    const NEEDS_TOPIC_OPTION: bool;
}

/// A verb of the command language, with the options `O` for files and output that the shell adds.
#[derive(Debug)]
pub(crate) struct SharedVerb<V, O> {
    pub(super) verb: V,
    pub(super) cluster: ConnectionArgs,
    pub(super) options: O,
    /// The first of those options that the line has and a host lacks, such as `--file`.
    pub(super) shell_option: Option<String>,
}

impl<V, O> SharedVerb<V, O> {
    /// Fails if the line has an option that a client in the cluster's process lacks. `cause` is the
    /// part of the line that needs such a client.
    pub(super) fn refuse_shell_option(&self, cause: &str) -> CliResult {
        let Some(option) = &self.shell_option else { return Ok(()) };
        Err(CliError::usage(format!(
            "{cause} is for a client inside the cluster, which has no {option}: leave out one of \
             the two"
        )))
    }

    /// Fails if `--socket` or `--data` names a cluster without ports, which `need` requires.
    pub(super) fn require_ports(&self, need: &str) -> CliResult {
        if !self.cluster.names_host() || !self.cluster.is_simulated()? {
            return Ok(());
        }
        let need = self.shell_option.as_deref().unwrap_or(need);
        let reason =
            format!("{need} needs a connection to brokers, and a simulated cluster has no ports");
        Err(CliError::new(ExitStatus::Unavailable, reason))
    }
}

/// The verb as the command language declares it.
fn declaration<V: RecordsVerb>() -> Command {
    let verb = Command::new(V::NAME).bin_name(format!("kafkarium {}", V::NAME));
    V::augment_args(verb.no_binary_name(true))
}

/// The first option of `declared` that was typed, apart from `--output`, which every host has.
fn first_typed_option(declared: &Command, matches: &ArgMatches) -> Option<String> {
    let typed = declared.get_arguments().filter(|option| {
        matches.value_source(option.get_id().as_str()) == Some(ValueSource::CommandLine)
    });
    typed.filter_map(Arg::get_long).find(|long| *long != "output").map(|long| format!("--{long}"))
}

/// The help for the first word, which lists the subcommands.
fn first_word_help(declared: &Command) -> String {
    let mut help = "The topic, or a command for a client in the background:\n".to_owned();
    for subcommand in declared.get_subcommands() {
        let names = subcommand.get_positionals().filter_map(Arg::get_value_names).flatten();
        let names = Vec::from_iter(names.map(|name| name.as_str())).join(" ");
        let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
        help += &format!("\n- {} {names}: {about}", subcommand.get_name());
    }
    help
}

fn unexpected_argument(verb: &str, word: &str) -> Error {
    let mut error = Error::new(ErrorKind::UnknownArgument);
    error.insert(ContextKind::InvalidArg, ContextValue::String(word.to_owned()));
    let usage = format!("Usage: kafkarium {verb} [OPTIONS] <TOPIC>");
    error.insert(ContextKind::Usage, ContextValue::StyledStr(usage.into()));
    error
}

impl<V: RecordsVerb, O: ShellOptions> Args for SharedVerb<V, O> {
    fn augment_args(command: Command) -> Command {
        let help = first_word_help(&declaration::<V>());
        let command = V::augment_options(command)
            .mut_arg("topic", |topic| topic.long_help(help))
            .arg(Arg::new(SUBCOMMAND_ARGS).action(clap::ArgAction::Append).hide(true))
            .arg(
                Arg::new(TOPIC_MARKER)
                    .long(TOPIC_MARKER)
                    .action(clap::ArgAction::SetTrue)
                    .hide(true),
            );
        O::augment_args(ConnectionArgs::augment_args(command))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<V: RecordsVerb, O: ShellOptions> FromArgMatches for SharedVerb<V, O> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let declared = declaration::<V>();
        let cluster = ConnectionArgs::from_arg_matches(matches)?;
        let shell_option = first_typed_option(&O::augment_args(Command::new(V::NAME)), matches);
        let any_option = first_typed_option(&declared, matches).or(shell_option.clone());

        let first = matches.get_one::<String>("topic").map_or("", String::as_str);
        let rest = matches.get_many::<String>(SUBCOMMAND_ARGS).unwrap_or_default();
        let rest: Vec<&str> = rest.map(String::as_str).collect();
        let subcommand =
            if matches.get_flag(TOPIC_MARKER) { None } else { declared.find_subcommand(first) };
        let is_subcommand = match (subcommand, rest.first(), &any_option) {
            (None, Some(word), _) => return Err(unexpected_argument(V::NAME, word)),
            (Some(_), Some(_), Some(option)) => return Err(unexpected_argument(V::NAME, option)),
            (Some(_), Some(_), None) => true,
            (Some(_), None, Some(option)) if O::NEEDS_TOPIC_OPTION => {
                let reason = format!(
                    "`{} {first}` is a command, which has no {option}: -t {first} names the topic",
                    V::NAME
                );
                return Err(declaration::<V>().error(ErrorKind::ArgumentConflict, reason));
            }
            // If the line names a host, a word alone is read as by `ctl`.
            (Some(_), None, None) => O::NEEDS_TOPIC_OPTION || cluster.names_host(),
            (_, None, _) => false,
        };

        let verb = if is_subcommand {
            V::from_arg_matches(
                &declared.try_get_matches_from([first, "--"].into_iter().chain(rest))?,
            )?
        } else {
            V::from_arg_matches(matches)?
        };
        Ok(SharedVerb { verb, cluster, options: O::from_arg_matches(matches)?, shell_option })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
