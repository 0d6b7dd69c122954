//! Finds the matches for the text at the `:` prompt: commands by name, screens and lessons by common words.
//!
//! Invariants: exact matches come first, then those that begin with the text, and of these the ones that only read.
//! Similar names come last, marked by their [`Rank`], and `↵` does not run them.

use super::words::{Meaning, WORDS};
use crate::common::language::{CommandDoc, Completion, CompletionValue};
use crate::common::lessons::lessons;
use crate::sorted::Sorting;
use crate::tui::keymap;
use crate::tui::screens::Screen;
use nucleo_matcher::pattern::{CaseMatching, Normalization, Pattern};
use nucleo_matcher::{Config, Matcher, Utf32Str};

/// The longest text that is compared with names.
const NAME_MAX: usize = 200;
/// Fewer letters match too many words.
const WORD_MIN: usize = 3;

/// How well an entry matches the typed text, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// It is the text.
    Same,
    /// The text is a synonym.
    Word,
    /// Its name begins with it.
    Begins,
    /// A later word begins with it.
    Part,
    /// It is similar, or its description matches.
    Like,
}

/// The effect of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Leads {
    /// The line becomes this.
    Line(String),
    /// A screen opens.
    Screen(Screen),
}

/// An entry of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Found {
    /// Its text in the list.
    pub text: String,
    /// Letters of `text` that match.
    pub letters: Vec<u32>,
    /// A note beside it.
    pub note: String,
    /// Its shortcut.
    pub key: &'static str,
    /// The effect if the user takes it.
    pub leads: Leads,
    /// The cluster would refuse it now.
    pub refused: bool,
    /// How well it matches.
    pub rank: Rank,
    /// It changes nothing.
    pub only_reads: bool,
}

/// The values for the end of a line.
pub(super) fn values(line: &str, completion: &Completion) -> Vec<Found> {
    let Some(head) = line.get(..completion.from.min(line.len())) else { return Vec::new() };
    let value = |value: &CompletionValue| Found {
        text: value.text.clone(),
        letters: Vec::new(),
        note: value.note.clone(),
        key: "",
        leads: Leads::Line(format!("{head}{}", value.text)),
        refused: value.refused,
        rank: Rank::Begins,
        only_reads: false,
    };
    completion.values.iter().map(value).collect()
}

fn command(doc: &CommandDoc, letters: Vec<u32>, rank: Rank) -> Found {
    Found {
        text: doc.name.clone(),
        letters,
        note: doc.summary.clone(),
        key: keymap::key_for_command(&doc.name).unwrap_or(""),
        leads: Leads::Line(if doc.arguments.is_empty() { doc.name.clone() } else { format!("{} ", doc.name) }),
        refused: false,
        rank,
        only_reads: doc.only_reads,
    }
}

fn meant(word: &str, meaning: Meaning, rank: Rank) -> Found {
    let (key, note, leads) = match meaning {
        Meaning::Screen(screen) => {
            let tab = screen.parts().tab;
            (screen.digit(), format!("{}: {}", screen.name(), tab.help), Leads::Screen(screen))
        }
        Meaning::Lesson(name) => {
            let title = lessons().iter().find(|demo| demo.name == name).map_or("", |demo| demo.title.as_str());
            ("", format!("lesson: {title}"), Leads::Line(format!("learn {name}")))
        }
        Meaning::Line(line) => ("", format!(":{line}"), Leads::Line(line.to_owned())),
    };
    Found { text: word.to_owned(), letters: Vec::new(), note, key, leads, refused: false, rank, only_reads: true }
}

/// How well a command's name matches; `None`: it is at most similar.
fn rank(name: &str, typed: &str, is_ended: bool) -> Option<Rank> {
    match name.strip_prefix(typed) {
        Some("") => return Some(Rank::Same),
        // `broker ` is a complete word, and not the beginning of `brokers`.
        Some(rest) if !is_ended || rest.starts_with(' ') => return Some(Rank::Begins),
        _ => {}
    }
    name.split(' ').skip(1).any(|word| word.starts_with(typed)).then_some(Rank::Part)
}

/// The commands, screens and lessons for a text; all commands for none.
pub(super) fn names(commands: &[CommandDoc], line: &str) -> Vec<Found> {
    let typed = line.trim();
    if typed.is_empty() {
        return commands.iter().map(|doc| command(doc, Vec::new(), Rank::Like)).collect();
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
    // Of equal rank: commands that only read, then the best match, then the shortest.
    let mut found: Vec<(u32, Found)> = Vec::new();
    for doc in commands {
        let mut letters = Vec::new();
        let score = pattern.indices(Utf32Str::new(&doc.name, &mut characters), &mut matcher, &mut letters);
        letters.order();
        match (rank(&doc.name, &lower, is_ended), score) {
            (Some(rank), _) => found.push((score.unwrap_or(0), command(doc, letters, rank))),
            (None, Some(score)) => found.push((score + 1_000, command(doc, letters, Rank::Like))),
            (None, None) if doc.summary.to_lowercase().contains(&lower) => {
                found.push((0, command(doc, Vec::new(), Rank::Like)));
            }
            (None, None) => {}
        }
    }
    for (word, meaning) in WORDS {
        if *word == lower {
            found.push((0, meant(word, *meaning, Rank::Word)));
        } else if lower.len() >= WORD_MIN && word.starts_with(&lower) {
            found.push((0, meant(word, *meaning, Rank::Part)));
        }
    }
    found.order_by(|(a, left), (b, right)| {
        let order = left.rank.cmp(&right.rank);
        let order = if left.rank == Rank::Like { order } else { order.then(right.only_reads.cmp(&left.only_reads)) };
        order.then(b.cmp(a)).then_with(|| left.text.len().cmp(&right.text.len()))
    });
    found.into_iter().map(|(_, found)| found).collect()
}

/// The common beginning of the names that begin with the text: `broker ` for `bro`.
pub(super) fn common_beginning(found: &[Found]) -> String {
    let mut names = found.iter().filter(|found| found.rank == Rank::Begins).map(|found| found.text.as_str());
    let Some(first) = names.next() else { return String::new() };
    let shared = |left: usize, name: &str| {
        let same = first[..left].char_indices().zip(name.chars()).find(|((_, a), b)| a != b);
        same.map_or(left.min(name.len()), |((at, _), _)| at)
    };
    first[..names.fold(first.len(), shared)].to_owned()
}
