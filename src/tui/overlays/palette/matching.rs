//! Finds the matches for the text at the `:` prompt: commands by name, screens and lessons by
//! common words.
//!
//! Invariants: exact matches come first, then those that begin with the text, and of these the ones
//! that only read. Similar names come last, marked by their [`PaletteMatchRank`], and `↵` does not
//! run them.

use super::synonyms::{PaletteAliasTarget, SYNONYMS};
use crate::keymap;
use crate::overlays::masking::mask_secrets;
use crate::screen::Screen;
use kafkarium_command::{CommandDoc, CompletionCandidate, LineCompletion};
use kafkarium_lessons::lessons;
use nucleo_matcher::pattern::{CaseMatching, Normalization, Pattern};
use nucleo_matcher::{Config, Matcher, Utf32Str};

/// The longest text that is compared with names.
const NAME_MAX: usize = 200;
/// Fewer letters match too many words.
const WORD_MIN: usize = 3;

/// How well an entry matches the typed text, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PaletteMatchRank {
    /// It is the text.
    Exact,
    /// The text is a synonym.
    Synonym,
    /// Its name begins with it.
    Prefix,
    /// A later word begins with it.
    WordPrefix,
    /// It is similar, or its description matches.
    Fuzzy,
}

/// The effect of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PaletteAction {
    /// The line becomes this.
    Line(String),
    /// A screen opens.
    Screen(Screen),
}

/// An entry of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CommandPaletteMatch {
    /// Its text in the list.
    pub text: String,
    /// Letters of `text` that match.
    pub highlights: Vec<u32>,
    /// A note beside it.
    pub note: String,
    /// Its shortcut.
    pub key: &'static str,
    /// The effect if the user takes it.
    pub target: PaletteAction,
    /// The cluster would refuse it now.
    pub refused: bool,
    /// How well it matches.
    pub rank: PaletteMatchRank,
    /// It changes nothing.
    pub is_read_only: bool,
}

/// The values for the end of a line.
pub(super) fn completion_matches(
    line: &str,
    completion: &LineCompletion,
) -> Vec<CommandPaletteMatch> {
    let Some(head) = line.get(..completion.from.min(line.len())) else { return Vec::new() };
    let value = |value: &CompletionCandidate| CommandPaletteMatch {
        text: value.text.clone(),
        highlights: Vec::new(),
        note: value.note.clone(),
        key: "",
        target: PaletteAction::Line(format!("{head}{}", value.text)),
        refused: value.is_rejected,
        rank: PaletteMatchRank::Prefix,
        is_read_only: false,
    };
    completion.values.iter().map(value).collect()
}

/// The entry for the command that a complete line stands for, as `topic create a` for
/// `create topic a`.
pub(super) fn spelled_out_match(line: String, doc: Option<&CommandDoc>) -> CommandPaletteMatch {
    CommandPaletteMatch {
        text: mask_secrets(&line),
        highlights: Vec::new(),
        note: doc.map(|doc| doc.summary.clone()).unwrap_or_default(),
        key: doc.and_then(|doc| keymap::key_for_command(&doc.name)).unwrap_or(""),
        target: PaletteAction::Line(line),
        refused: false,
        rank: PaletteMatchRank::Exact,
        is_read_only: doc.is_some_and(|doc| doc.is_read_only),
    }
}

fn build_command_match(
    doc: &CommandDoc,
    highlights: Vec<u32>,
    rank: PaletteMatchRank,
) -> CommandPaletteMatch {
    CommandPaletteMatch {
        text: doc.name.clone(),
        highlights,
        note: doc.summary.clone(),
        key: keymap::key_for_command(&doc.name).unwrap_or(""),
        target: PaletteAction::Line(if doc.arguments.is_empty() {
            doc.name.clone()
        } else {
            format!("{} ", doc.name)
        }),
        refused: false,
        rank,
        is_read_only: doc.is_read_only,
    }
}

/// The entry for a word that stands for a screen, a lesson or a command line.
fn build_synonym_match(
    word: &str,
    synonym: PaletteAliasTarget,
    rank: PaletteMatchRank,
) -> CommandPaletteMatch {
    let (key, note, target) = match synonym {
        PaletteAliasTarget::Screen(screen) => {
            let tab = screen.spec().tab;
            (
                screen.tab_key(),
                format!("{}: {}", screen.name(), tab.help),
                PaletteAction::Screen(screen),
            )
        }
        PaletteAliasTarget::Lesson(name) => {
            let title = lessons()
                .iter()
                .find(|lesson| lesson.name == name)
                .map_or("", |lesson| lesson.title.as_str());
            ("", format!("lesson: {title}"), PaletteAction::Line(format!("learn {name}")))
        }
        PaletteAliasTarget::Line(line) => {
            ("", format!(":{line}"), PaletteAction::Line(line.to_owned()))
        }
    };

    CommandPaletteMatch {
        text: word.to_owned(),
        highlights: Vec::new(),
        note,
        key,
        target,
        refused: false,
        rank,
        is_read_only: true,
    }
}

/// How well a command's name matches; `None`: it is at most similar.
fn rank_name_match(name: &str, typed: &str, is_ended: bool) -> Option<PaletteMatchRank> {
    match name.strip_prefix(typed) {
        Some("") => return Some(PaletteMatchRank::Exact),
        // `broker ` is a complete word, and not the beginning of `brokers`.
        Some(rest) if !is_ended || rest.starts_with(' ') => return Some(PaletteMatchRank::Prefix),
        _ => {}
    }
    name.split(' ')
        .skip(1)
        .any(|word| word.starts_with(typed))
        .then_some(PaletteMatchRank::WordPrefix)
}

/// The commands, screens and lessons for a text; all commands for none.
pub(super) fn match_names(commands: &[CommandDoc], line: &str) -> Vec<CommandPaletteMatch> {
    let typed = line.trim();
    if typed.is_empty() {
        return commands
            .iter()
            .map(|doc| build_command_match(doc, Vec::new(), PaletteMatchRank::Fuzzy))
            .collect();
    }
    // No command has such a long name, and the comparison would be slow.
    if typed.len() > NAME_MAX {
        return Vec::new();
    }

    let lower = typed.to_lowercase();
    let is_ended = line.ends_with(' ');
    let mut matcher = Matcher::new(Config::DEFAULT);
    let pattern = Pattern::parse(typed, CaseMatching::Ignore, Normalization::Smart);
    let mut characters = Vec::new();

    // Each match with its score.
    let mut found: Vec<(u32, CommandPaletteMatch)> = Vec::new();
    for doc in commands {
        let mut letters = Vec::new();
        let score =
            pattern.indices(Utf32Str::new(&doc.name, &mut characters), &mut matcher, &mut letters);
        letters.sort();
        match (rank_name_match(&doc.name, &lower, is_ended), score) {
            (Some(rank), _) => {
                found.push((score.unwrap_or(0), build_command_match(doc, letters, rank)))
            }

            // A similar name comes before a match in the summary.
            (None, Some(score)) => found
                .push((score + 1_000, build_command_match(doc, letters, PaletteMatchRank::Fuzzy))),
            (None, None) if doc.summary.to_lowercase().contains(&lower) => {
                found.push((0, build_command_match(doc, Vec::new(), PaletteMatchRank::Fuzzy)));
            }
            (None, None) => {}
        }
    }

    for (word, synonym) in SYNONYMS {
        if *word == lower {
            found.push((0, build_synonym_match(word, *synonym, PaletteMatchRank::Synonym)));
        } else if lower.len() >= WORD_MIN && word.starts_with(&lower) {
            found.push((0, build_synonym_match(word, *synonym, PaletteMatchRank::WordPrefix)));
        }
    }

    // Of equal rank: commands that only read, then the best match, then the shortest.
    found.sort_by_key(|(score, found)| {
        let is_demoted = found.rank != PaletteMatchRank::Fuzzy && !found.is_read_only;
        (found.rank, is_demoted, std::cmp::Reverse(*score), found.text.len())
    });
    found.into_iter().map(|(_, found)| found).collect()
}

/// The common beginning of the names that begin with the text: `broker ` for `bro`.
pub(super) fn common_prefix(found: &[CommandPaletteMatch]) -> String {
    let mut names = found
        .iter()
        .filter(|found| found.rank == PaletteMatchRank::Prefix)
        .map(|found| found.text.as_str());
    let Some(first) = names.next() else { return String::new() };
    let shared = |left: usize, name: &str| {
        let same = first[..left].char_indices().zip(name.chars()).find(|((_, a), b)| a != b);
        same.map_or(left.min(name.len()), |((at, _), _)| at)
    };
    first[..names.fold(first.len(), shared)].to_owned()
}
