//! The commands that change only the console. The `:` prompt lists them with the commands of the
//! cluster, in the same syntax.
//!
//! Not here: commands that change the cluster, which belong to the command language.

use super::theme::ThemeName;
use kafkarium_command::{
    ClientLibrary, Command, CommandDoc, CompletionCandidate, ConsoleCommand, LineCompletion, OnOff,
    PartitionSortArg, parse_line, parse_words, split_words,
};
use kafkarium_lessons::{lesson, lessons_and_incidents};
use kafkarium_view::lesson_model::Lesson;
use kafkarium_view::{PartitionName, PartitionRowOrder};
use std::path::{Path, PathBuf};

/// One of the console's own commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsoleOnlyCommand {
    /// `theme dark`.
    Theme(ThemeName),
    /// `theme 16`: the terminal's own 16 colours.
    AnsiColors,
    /// `mouse off`.
    Mouse(bool),
    /// `screenshot FILE.svg`.
    Screenshot(PathBuf),
    /// `record FILE`; `None`: `record off`.
    Record(Option<PathBuf>),
    /// `save NAME --force`; without a name a form opens.
    Save {
        /// The lesson's name.
        name: Option<String>,
        /// Whether an existing file is overwritten.
        overwrite: bool,
    },
    /// `filter orders`.
    Filter(String),
    /// `sort rate`.
    Sort(PartitionRowOrder),
    /// `legend off`.
    Legend(bool),
    /// `motion off`.
    Motion(bool),
    Copy,
    /// `copy java app`.
    CopySettings(ClientLibrary, String),
    /// `xray orders-0 --offset 12840`.
    PartitionDetail {
        /// Which partition; `None`: the selected one.
        partition: Option<PartitionName>,
        /// From which offset on; `None`: the end.
        offset: Option<i64>,
    },
    /// `xray --records`, which the cluster answers for the selected partition.
    SelectedPartitionRecords {
        /// From which offset on; `None`: from where a replica diverges.
        offset: Option<i64>,
    },
    /// `keep crash.krec`.
    SaveRecording(PathBuf),
    /// `events orders`; empty: all events.
    Events(String),
    /// `sql select count(*) from orders`; empty: opens the editor.
    Sql(String),
    /// `learn leader-failover`; `None`: the list of lessons.
    Learn(Option<&'static Lesson>),
    Help,
    Quit,
}

/// Parses a line if it begins with one of these commands.
pub(crate) fn parse_console_command(line: &str) -> Option<Result<ConsoleOnlyCommand, String>> {
    let verb = line.split_whitespace().next()?;
    let rest = line.trim_start()[verb.len()..].trim();
    if verb == "help" {
        return Some(Ok(ConsoleOnlyCommand::Help));
    }
    if !Command::is_console_verb(verb) {
        return None;
    }

    // Names of files and filters are one argument, even with spaces.
    let is_text = matches!(verb, "screenshot" | "record" | "keep" | "filter" | "events" | "sql")
        && !rest.is_empty();
    let is_quoted = split_words(rest).is_ok_and(|args| args.len() == 1);
    let command = if is_text && !is_quoted {
        parse_words(&[verb.to_owned(), rest.to_owned()])
    } else {
        parse_line(line)
    };

    match command {
        Ok(Command::Console(ConsoleCommand::Xray {
            partition: Some(_), records: true, ..
        })) => None,
        Ok(Command::Console(command)) => Some(to_console_only_command(command)),
        Ok(_) => None,
        Err(error) => Some(Err(error.to_string())),
    }
}

/// Converts a command of the language. Fails if it names an unknown theme or lesson.
fn to_console_only_command(command: ConsoleCommand) -> Result<ConsoleOnlyCommand, String> {
    let is_on = |state| state == OnOff::On;
    Ok(match command {
        ConsoleCommand::Theme { name } if name == "16" => ConsoleOnlyCommand::AnsiColors,
        ConsoleCommand::Theme { name } => ConsoleOnlyCommand::Theme(find_theme(&name)?),
        ConsoleCommand::Mouse { state } => ConsoleOnlyCommand::Mouse(is_on(state)),
        ConsoleCommand::Legend { state } => ConsoleOnlyCommand::Legend(is_on(state)),
        ConsoleCommand::Motion { state } => ConsoleOnlyCommand::Motion(is_on(state)),
        ConsoleCommand::Screenshot { file } => ConsoleOnlyCommand::Screenshot(file),
        ConsoleCommand::Record { file } => {
            ConsoleOnlyCommand::Record((file != Path::new("off")).then_some(file))
        }
        ConsoleCommand::Keep { file } => ConsoleOnlyCommand::SaveRecording(file),
        ConsoleCommand::Save { name, force } => parse_save(&name, force)?,
        ConsoleCommand::Filter { text } => ConsoleOnlyCommand::Filter(text.unwrap_or_default()),
        ConsoleCommand::Sort { order } => ConsoleOnlyCommand::Sort(match order {
            PartitionSortArg::Worst => PartitionRowOrder::WorstFirst,
            PartitionSortArg::Topic => PartitionRowOrder::Topic,
            PartitionSortArg::Name => PartitionRowOrder::Name,
            PartitionSortArg::Behind => PartitionRowOrder::RecordsBehind,
            PartitionSortArg::Rate => PartitionRowOrder::Rate,
        }),
        ConsoleCommand::Xray { offset, records: true, .. } => {
            ConsoleOnlyCommand::SelectedPartitionRecords { offset }
        }
        ConsoleCommand::Xray { partition, offset, records: false } => {
            ConsoleOnlyCommand::PartitionDetail {
                partition: partition
                    .map(|partition| PartitionName::new(&partition.topic, partition.partition)),
                offset,
            }
        }
        ConsoleCommand::Events { text } => ConsoleOnlyCommand::Events(text.unwrap_or_default()),
        ConsoleCommand::Sql { query } => ConsoleOnlyCommand::Sql(query.unwrap_or_default()),
        ConsoleCommand::Learn { name: None } => ConsoleOnlyCommand::Learn(None),
        ConsoleCommand::Learn { name: Some(name) } => {
            ConsoleOnlyCommand::Learn(Some(find_lesson(&name)?))
        }
        ConsoleCommand::Copy { client: None, .. } => ConsoleOnlyCommand::Copy,
        ConsoleCommand::Copy { client: Some(client), user } => {
            ConsoleOnlyCommand::CopySettings(client, user.unwrap_or_else(|| "app".to_owned()))
        }
        ConsoleCommand::Quit => ConsoleOnlyCommand::Quit,
    })
}

fn find_theme(name: &str) -> Result<ThemeName, String> {
    ThemeName::parse(name).ok_or_else(|| {
        let names: Vec<_> = ThemeName::ALL.iter().map(|theme| theme.name()).collect();
        format!("There is no theme “{name}”. There are {} and 16.", names.join(", "))
    })
}

fn find_lesson(name: &str) -> Result<&'static Lesson, String> {
    if let Some(lesson) = lesson(name) {
        return Ok(lesson);
    }
    Err(match kafkarium_lessons::nearest_lesson_name(name) {
        Some(nearest) => format!("There is no lesson “{name}”: did you mean {nearest}?"),
        None => format!("There is no lesson “{name}”: 9 lists them."),
    })
}

/// Parses the arguments of `save`.
fn parse_save(args: &[String], overwrite: bool) -> Result<ConsoleOnlyCommand, String> {
    let name = match args {
        [] => None,
        [name] => Some(name.strip_suffix(".md").unwrap_or(name).to_owned()),
        _ => return Err("a lesson's name is one word: save lost-leader".to_owned()),
    };
    if let Some(name) = name.as_ref().filter(|name| !is_valid_lesson_name(name)) {
        return Err(format!(
            "“{name}” is not a valid name for a lesson: letters, digits, dot, dash and underscore"
        ));
    }
    Ok(ConsoleOnlyCommand::Save { name, overwrite })
}

/// Completes the arguments of these commands.
pub(crate) fn complete_arguments(line: &str) -> Option<LineCompletion> {
    let (verb, _) = line.split_once(' ')?;
    let values: Vec<&str> = match verb {
        "theme" => ThemeName::ALL.iter().map(|theme| theme.name()).chain(["16"]).collect(),
        "learn" => lessons_and_incidents().map(|lesson| lesson.name.as_str()).collect(),
        _ => return None,
    };

    let from = verb.len() + 1;
    let typed = &line[from..];
    let values = values
        .into_iter()
        .filter(|value| value.starts_with(typed.trim()))
        .map(|value| CompletionCandidate {
            text: value.to_string(),
            ..CompletionCandidate::default()
        })
        .collect();
    Some(LineCompletion { from, argument: "VALUE".into(), values, ..LineCompletion::default() })
}

/// The commands in the palette: those of the language, and `help`, which the console runs itself.
pub fn palette_commands(language: &[CommandDoc]) -> Vec<CommandDoc> {
    let help = CommandDoc {
        name: "help".to_owned(),
        usage: "help".to_owned(),
        summary: "keys and how to read the screen".to_owned(),
        description: "Lists the keys and explains the screen.".to_owned(),
        example: "help".to_owned(),
        ..CommandDoc::default()
    };
    language.iter().cloned().chain([help]).collect()
}

/// Whether a lesson may have this name: a file name without a path.
pub(crate) fn is_valid_lesson_name(name: &str) -> bool {
    let is_allowed =
        |character: char| character.is_alphanumeric() || matches!(character, '-' | '_' | '.');
    !name.is_empty()
        && !name.starts_with(['.', '-'])
        && name.len() <= 100
        && name.chars().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::command_docs;
    use std::assert_matches;

    /// The palette shows these examples, so each must be valid.
    #[test]
    fn every_example_works() {
        for doc in palette_commands(&command_docs())
            .into_iter()
            .filter(|doc| Command::is_console_verb(&doc.name))
        {
            assert_matches!(parse_console_command(&doc.example), Some(Ok(_)), "{}", doc.example);
        }
    }

    #[test]
    fn other_verbs_belong_to_the_cluster() {
        assert_eq!(parse_console_command("kill 2"), None);
        assert_eq!(parse_console_command(""), None);
        assert_eq!(
            (parse_console_command("q"), parse_console_command("exit")),
            (Some(Ok(ConsoleOnlyCommand::Quit)), Some(Ok(ConsoleOnlyCommand::Quit)))
        );
        assert_matches!(parse_console_command("theme pink"), Some(Err(_)));
    }

    #[test]
    fn names_of_files_and_filters_may_have_spaces() {
        let file = |line: &str| parse_console_command(line).and_then(Result::ok);
        assert_eq!(
            file("screenshot my cluster.svg"),
            Some(ConsoleOnlyCommand::Screenshot(PathBuf::from("my cluster.svg")))
        );
        assert_eq!(
            file("screenshot 'my cluster.svg'"),
            Some(ConsoleOnlyCommand::Screenshot(PathBuf::from("my cluster.svg")))
        );
        assert_eq!(file("filter"), Some(ConsoleOnlyCommand::Filter(String::new())));
        assert_eq!(file("filter -x !y"), Some(ConsoleOnlyCommand::Filter("-x !y".to_owned())));
        assert_eq!(file("record off"), Some(ConsoleOnlyCommand::Record(None)));
    }

    #[test]
    fn a_name_cannot_contain_a_path() {
        assert!(is_valid_lesson_name("lost-leader.v2"));
        for name in ["", "../x", "a/b", ".hidden", "-rf", "two words"] {
            assert!(!is_valid_lesson_name(name), "{name}");
        }
    }
}
