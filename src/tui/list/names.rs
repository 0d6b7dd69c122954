//! Fits the names of a list into a column: first a prefix that most of them share is folded, then
//! each is shortened around the characters that distinguish it from the others.
//!
//! Invariants: different names get different texts, and a wider column shows no less of them.

use crate::pen::{grapheme_width, graphemes, longest_fitting, truncate_end, width};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

/// The characters that end a word of a name.
const SEPARATORS: [char; 6] = ['.', '-', '_', '/', ':', ' '];
/// A shorter prefix saves too little to be worth its explanation.
const PREFIX_CELLS_MIN: u16 = 4;
/// The cells of `… is `, which precedes the prefix in the heading.
const PREFIX_NOTE_CELLS: u16 = 5;

/// A name of at most this width never counts as unusually long.
const USUAL_CELLS: u16 = 32;
/// The cells that an unusually long name gets before the other columns get theirs.
const LONG_NAME_CELLS_MIN: u16 = 16;

/// The widths of the names of a list, in cells.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct NameWidths {
    pub widest: u16,
    /// The width without the names that are over half as long again as the median. These are
    /// shortened before a column is left out.
    pub usual: u16,
}

impl NameWidths {
    pub(crate) fn of(widths: impl Iterator<Item = u16>) -> NameWidths {
        let mut widths = Vec::from_iter(widths);
        widths.sort_unstable();
        let Some(&widest) = widths.last() else { return NameWidths::default() };

        let median = widths[(widths.len() - 1) / 2];
        let limit = median.saturating_add(median / 2).max(USUAL_CELLS);
        let usual = widths.into_iter().rfind(|cells| *cells <= limit).unwrap_or(median);
        NameWidths { widest, usual: usual.max(widest.min(LONG_NAME_CELLS_MIN)) }
    }

    /// The widths that are enough for both.
    #[must_use]
    pub(crate) fn union(self, other: NameWidths) -> NameWidths {
        NameWidths { widest: self.widest.max(other.widest), usual: self.usual.max(other.usual) }
    }
}

/// The visible names of a list, as they are drawn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FittedNames<'a> {
    /// What a leading `…` stands for; empty if nothing is folded.
    pub prefix: &'a str,
    pub texts: Vec<Cow<'a, str>>,
}

impl<'a> FittedNames<'a> {
    /// Fits `names[visible]` into `cells` cells. The other names and `widest`, the width of the
    /// longest name of the whole list, keep the prefix the same while the user scrolls.
    pub(crate) fn new(
        names: &[&'a str],
        visible: Range<usize>,
        widest: u16,
        cells: u16,
    ) -> FittedNames<'a> {
        FittedNames::with_prefix(prefix_to_fold(names, widest, cells), &names[visible], cells)
    }

    /// Fits all `names` into `cells` cells, with a prefix from [`prefix_to_fold`].
    pub(crate) fn with_prefix(prefix: &'a str, names: &[&'a str], cells: u16) -> FittedNames<'a> {
        let fold = |name: &&'a str| match name.strip_prefix(prefix) {
            Some(rest) if !prefix.is_empty() && !rest.is_empty() => Cow::Owned(format!("…{rest}")),
            _ => Cow::Borrowed(*name),
        };
        FittedNames { prefix, texts: shorten_names(names.iter().map(fold).collect(), cells) }
    }

    /// The heading of the column, with the folded prefix if there is one.
    pub(crate) fn heading(&self, heading: &str, cells: u16) -> String {
        if self.prefix.is_empty() {
            return heading.to_owned();
        }

        let note = format!("… is {}", self.prefix);
        longest_fitting(
            &[&format!("{heading}  ({note})"), &format!("{heading} {note}"), &note],
            cells,
        )
        .to_owned()
    }
}

/// The prefix that leaves the fewest characters to be cut, and of equal ones the shortest. It ends
/// a word, most names have it, and the heading has room for it.
pub(crate) fn prefix_to_fold<'a>(names: &[&'a str], widest: u16, cells: u16) -> &'a str {
    if widest <= cells || names.len() < 2 {
        return "";
    }

    // A prefix of more than half of the names is also one of their median.
    let mut sorted = names.to_vec();
    let median = *sorted.select_nth_unstable(names.len() / 2).1;
    let is_foldable = |prefix: &&str| {
        let sharing = names.iter().filter(|name| name.starts_with(*prefix)).count();
        (PREFIX_CELLS_MIN..=cells.saturating_sub(PREFIX_NOTE_CELLS)).contains(&width(prefix))
            && sharing * 2 > names.len()
    };
    // In a name with dots, a hyphen is within a word, such as `eu-west-1`.
    let separators: &[char] = if median.contains(['.', '/']) { &['.', '/'] } else { &SEPARATORS };
    let prefixes =
        median.match_indices(separators).map(|(at, _)| &median[..=at]).filter(is_foldable);

    let widths: Vec<(&str, u16)> =
        names.iter().map(|name| (*name, width(name))).chain([(median, widest)]).collect();
    let cut_cells = |prefix: &&str| -> u32 {
        let saved = width(prefix).saturating_sub(1);
        let folded = widths
            .iter()
            .map(|(name, whole)| if name.starts_with(*prefix) { whole - saved } else { *whole });
        folded.map(|needed| u32::from(needed.saturating_sub(cells))).sum()
    };
    [""].into_iter().chain(prefixes).min_by_key(cut_cells).unwrap_or_default()
}

/// Shortens the names that are wider than `cells`, so that they can still be told apart.
pub(crate) fn shorten_names(names: Vec<Cow<'_, str>>, cells: u16) -> Vec<Cow<'_, str>> {
    if names.iter().all(|name| width(name) <= cells) {
        return names;
    }

    let characters: Vec<Vec<&str>> = names.iter().map(|name| graphemes(name).collect()).collect();
    let shorten = |distinction| {
        let mut texts = names.clone();
        for (text, own) in texts.iter_mut().zip(&characters).filter(|(text, _)| width(text) > cells)
        {
            let order = characters_by_importance(own, &characters, distinction);
            *text = keep_characters(own, order, cells).into();
        }
        texts
    };

    // Whole words are easier to read than single characters, but may not be enough.
    let texts = shorten(Distinction::Words);
    if BTreeSet::from_iter(&texts).len() == BTreeSet::from_iter(&names).len() {
        return texts;
    }
    let mut texts = shorten(Distinction::Characters);

    // In a very narrow column even the distinguishing characters do not fit.
    for index in 0..texts.len() {
        if (0..texts.len())
            .any(|other| texts[other] == texts[index] && names[other] != names[index])
            && texts[index] != names[index]
        {
            let number = format!("#{}", index + 1);
            texts[index] = format!(
                "{}{number}",
                truncate_end(&texts[index], cells.saturating_sub(width(&number)))
            )
            .into();
        }
    }
    texts
}

/// What a shortened name keeps first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Distinction {
    /// The word in which it differs from the most similar name, and then those of the others.
    Words,
    /// The first character in which it differs from each other name, and then those words.
    Characters,
}

/// The indexes of a name's graphemes, the most important first. An index can occur several times.
fn characters_by_importance(
    name: &[&str],
    all: &[Vec<&str>],
    distinction: Distinction,
) -> impl Iterator<Item = usize> {
    let last = name.len() - 1;
    let word_at = |index: usize| {
        let start = name[..index]
            .iter()
            .rposition(|one| one.starts_with(SEPARATORS))
            .map_or(0, |at| at + 1);
        let length =
            name[index..].iter().skip(1).take_while(|one| !one.starts_with(SEPARATORS)).count();
        (start..=index).rev().chain(index + 1..=index + length)
    };

    // Where it first differs from each other name, the most similar one first.
    let others = all.iter().filter(|other| *other != name);
    let mut differences: Vec<usize> = others
        .map(|other| name.iter().zip(other).take_while(|(own, its)| own == its).count().min(last))
        .collect();
    differences.sort_unstable_by(|one, other| other.cmp(one));
    differences.dedup();

    // The first character stays, because a leading `…` means the folded prefix.
    let first = usize::from(name[0] == "…").min(last);
    let words = differences.clone().into_iter().chain([last, first]).flat_map(word_at);
    let characters = if distinction == Distinction::Characters { differences } else { Vec::new() };
    (0..=first).chain(characters).chain(words).chain((0..=last).rev())
}

/// As many characters as fit, in this order of importance, with `…` for each gap.
fn keep_characters(name: &[&str], order: impl Iterator<Item = usize>, cells: u16) -> String {
    let mut is_kept = vec![false; name.len()];
    let mut used = 1;
    for index in order {
        if is_kept[index] {
            continue;
        }

        // The character replaces its gap, shortens it, or divides it in two.
        let has_gap_before = index > 0 && !is_kept[index - 1];
        let has_gap_after = is_kept.get(index + 1) == Some(&false);
        let needed = used
            + grapheme_width(name[index])
            + usize::from(has_gap_before)
            + usize::from(has_gap_after)
            - 1;
        if needed > usize::from(cells) {
            break;
        }
        used = needed;
        is_kept[index] = true;
    }

    let mut text = String::new();
    for (index, character) in name.iter().enumerate() {
        // A gap of one narrow character saves nothing.
        let is_single_gap =
            index > 0 && is_kept[index - 1] && is_kept.get(index + 1) != Some(&false);
        if is_kept[index] || (is_single_gap && grapheme_width(character) == 1) {
            text.push_str(character);
        } else if index == 0 || is_kept[index - 1] {
            text.push('…');
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fit<'a>(names: &[&'a str], cells: u16) -> FittedNames<'a> {
        let widest = names.iter().map(|name| width(name)).max().unwrap_or(0);
        FittedNames::new(names, 0..names.len(), widest, cells)
    }

    const GROUPS: [&str; 5] = [
        "com.example.prod.billing.customer-projector.blue",
        "com.example.prod.billing.customer-projector.blue-canary",
        "com.example.prod.billing.invoice-projector.blue",
        "com.example.prod.shop.invoice-projector.blue",
        "orders-app",
    ];

    #[test]
    fn no_more_is_folded_than_the_width_needs() {
        assert_eq!(
            fit(&GROUPS, 55),
            FittedNames { prefix: "", texts: GROUPS.map(Cow::from).to_vec() }
        );
        assert_eq!(fit(&GROUPS, 50).prefix, "com.example.");

        let names = fit(&GROUPS, 40);
        assert_eq!(names.texts[1], "…billing.customer-projector.blue-canary");
        assert_eq!(names.texts[4], "orders-app");
        assert_eq!(names.heading("NAME", 40), "NAME  (… is com.example.prod.)");
    }

    #[test]
    fn a_shortened_name_keeps_the_words_that_distinguish_it() {
        let names = fit(&GROUPS, 30);
        assert_eq!(names.texts[1], "…customer…rojector.blue-canary");
    }

    #[test]
    fn different_names_never_look_the_same() {
        let numbered: Vec<String> = (0..30)
            .map(|n| format!("客户-a-very-long-name-{}-with-{}-an-end", n / 5, n % 5))
            .collect();
        let similar: Vec<String> =
            (0..12).map(|n| format!("{}x{}", "a".repeat(3 * n), "a".repeat(40 - 3 * n))).collect();
        for names in [GROUPS.map(String::from).to_vec(), numbered, similar] {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            for cells in 4..60 {
                let texts = fit(&names, cells).texts;
                assert!(texts.iter().all(|text| width(text) <= cells), "{cells}: {texts:?}");
                assert_eq!(BTreeSet::from_iter(&texts).len(), names.len(), "{cells}: {texts:?}");
            }
        }
    }
}
