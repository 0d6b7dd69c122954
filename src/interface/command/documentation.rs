//! The documentation of a command: usage, summary, description and an example.

/// One command of the language.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommandDoc {
    /// The words before its arguments: `topic create`.
    pub name: String,
    /// `topic create NAME [--partitions N] [--replicas N]`.
    pub usage: String,
    /// A few words: `stop a broker at once`.
    pub summary: String,
    /// The full description as plain text, with an empty line between paragraphs.
    pub description: String,
    /// A line that works: `kill leader of orders-0`.
    pub example: String,
    /// Names of commands to see as well.
    pub see_also: Vec<String>,
    /// Its arguments and flags.
    pub arguments: Vec<ArgumentDoc>,
    /// Its example changes nothing: neither the cluster nor a file.
    pub is_read_only: bool,
}

/// An argument or a flag of a command.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ArgumentDoc {
    /// `BROKER`, `--after`.
    pub name: String,
    /// What it means, or examples of values.
    pub help: String,
}

/// The help of a command beyond clap's summary: its effect, examples and related commands.
pub(super) struct ExtendedCommandHelp {
    /// The command without its arguments.
    pub name: &'static str,
    /// Its effect on a cluster, in a few sentences.
    pub effect: &'static str,
    /// Lines that parse, the most useful first. They work in a shell too: `<` and `>` are in
    /// quotes.
    pub examples: &'static [&'static str],
    /// Related commands.
    pub see_also: &'static [&'static str],
}

pub(super) const fn define_help(
    name: &'static str,
    effect: &'static str,
    examples: &'static [&'static str],
    see_also: &'static [&'static str],
) -> ExtendedCommandHelp {
    ExtendedCommandHelp { name, effect, examples, see_also }
}
