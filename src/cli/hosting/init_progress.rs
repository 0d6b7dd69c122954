//! Which commands of an `--init` file have run on a data folder: the content of `init.json`.
//!
//! Invariant: a command that may have run does not run again, also if its input has changed.
//!
//! Not here: reading and running the file (`init_file.rs`).

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The CRC32C of a command's arguments, and that of its input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CommandChecksums {
    pub args: u32,
    pub input: u32,
}

/// Whether a command of the file has run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommandState {
    New,
    Done,
    /// It has run with another input.
    Edited,
    /// Some of the commands with its arguments have run, and their inputs are unknown.
    Ambiguous,
}

/// The commands that have succeeded. Earlier versions read and write only `checksums`.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct InitProgress {
    /// The checksum of each command's arguments.
    checksums: Vec<u32>,
    /// The checksum of a command's input, by the command's index.
    inputs: BTreeMap<usize, u32>,
    /// The indices of the commands that the last file did not have. A new command is no edit of
    /// those.
    removed: BTreeSet<usize>,
}

impl InitProgress {
    /// Records that a command has succeeded.
    pub(crate) fn push(&mut self, command: CommandChecksums) {
        self.inputs.insert(self.checksums.len(), command.input);
        self.checksums.push(command.args);
    }

    /// Returns the state of each command of a file, and records the present input of all that are
    /// not new. In a doubt, `has_effect` says whether the cluster shows the effect of the command
    /// at an index.
    pub(crate) fn reconcile(
        &mut self,
        commands: &[CommandChecksums],
        has_effect: impl Fn(usize) -> bool,
    ) -> Vec<CommandState> {
        let mut states = vec![CommandState::New; commands.len()];
        let mut unmatched: BTreeSet<usize> = (0..self.checksums.len()).collect();

        // First match the commands whose arguments and input have both run.
        let mut by_args: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (index, command) in commands.iter().enumerate() {
            let is_same = |entry: &usize| {
                self.checksums[*entry] == command.args
                    && self.inputs.get(entry) == Some(&command.input)
            };
            match unmatched.iter().copied().find(is_same) {
                Some(entry) => {
                    unmatched.remove(&entry);
                    states[index] = CommandState::Done;
                }
                None => by_args.entry(command.args).or_default().push(index),
            }
        }

        // Then match the others by their arguments alone.
        for (args, mut candidates) in by_args {
            let may_match =
                |entry: &usize| self.checksums[*entry] == args && !self.removed.contains(entry);
            let entries: Vec<usize> = unmatched.iter().copied().filter(may_match).collect();
            // If only some of several different commands have run, the cluster has to show which
            // ones.
            let differ = candidates.iter().any(|index| commands[*index] != commands[candidates[0]]);
            let mut is_ambiguous = false;
            if differ && (1..candidates.len()).contains(&entries.len()) {
                let proven: Vec<usize> =
                    candidates.iter().copied().filter(|index| has_effect(*index)).collect();
                is_ambiguous = proven.len() != entries.len();
                if !is_ambiguous {
                    candidates = proven;
                }
            }

            for (entry, index) in entries.iter().zip(&candidates) {
                unmatched.remove(entry);
                let earlier_input = self.inputs.insert(*entry, commands[*index].input);
                states[*index] = earlier_input.map_or(CommandState::Done, |_| CommandState::Edited);
            }
            if is_ambiguous {
                candidates[entries.len()..].iter().for_each(|index| self.push(commands[*index]));
                candidates.iter().for_each(|index| states[*index] = CommandState::Ambiguous);
            }
        }

        // An entry without an input can match only by its arguments.
        self.removed =
            unmatched.into_iter().filter(|entry| self.inputs.contains_key(entry)).collect();
        states
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts with each file in turn, and returns the blocks that run. A letter is the input of a
    /// block.
    fn run(stored: &str, in_topic: &str, files: &[&str]) -> String {
        let mut progress: InitProgress = serde_json::from_str(stored).expect("JSON");
        let mut ran = String::new();
        for file in files {
            let commands: Vec<_> = file
                .bytes()
                .map(|input| CommandChecksums { args: 7, input: input.into() })
                .collect();
            let states =
                progress.reconcile(&commands, |index| in_topic.contains(&file[index..=index]));
            for index in (0..file.len()).filter(|index| states[*index] == CommandState::New) {
                progress.push(commands[index]);
                ran.push_str(&file[index..=index]);
            }
        }
        ran
    }

    #[test]
    fn each_block_runs_once_wherever_it_is_added() {
        assert_eq!(run("{}", "", &["a", "ba", "bca", "abc", "abca"]), "abca");
        assert_eq!(run("{}", "", &["a", "b", "cb"]), "ac", "an edit does not run");
        assert_eq!(
            run("{}", "", &["ab", "b", "bc", "abc"]),
            "abc",
            "a removed block hides no new one"
        );
    }

    #[test]
    fn what_an_earlier_version_has_run_does_not_run_again() {
        let stored = r#"{"checksums": [7]}"#;
        assert_eq!(run(stored, "", &["", "a", "ba"]), "b");
        assert_eq!(run(stored, "a", &["bac", "bac"]), "bc");
        assert_eq!(run(stored, "", &["ba", "bac"]), "c", "nothing shows which one has run");
        assert_eq!(run(stored, "", &["aa"]), "a");
    }
}
