//! Every symbol of the console, each one cell wide, and its ASCII replacement.
//!
//! Invariants: no symbol has an emoji form, which some terminals draw two cells wide. Every
//! non-ASCII character in the console's texts is in [`replace_non_ascii`].
//!
//! Not here: roles. A symbol always stands beside a word or at a place with the same meaning.

use ratatui::buffer::{Buffer, Cell};

/// Partition leader.
pub(crate) const LEADER: &str = "◆";
/// Active controller.
pub(crate) const CONTROLLER: &str = "★";
/// Voter or candidate.
pub(crate) const VOTER: &str = "☆";
/// Alive, in sync.
pub(crate) const ALIVE: &str = "●";
/// Out of sync, under-replicated.
pub(crate) const OUT_OF_SYNC: &str = "○";
/// Dead, refused, dropped, cut.
pub(crate) const DEAD: &str = "✕";
/// Last complete replica, not electable while down.
pub(crate) const LAST_COPY: &str = "◎";
/// A replica that is down, and still in the ISR.
pub(crate) const IN_ISR: &str = "∈";
/// Needs attention; stalled.
pub(crate) const ATTENTION: &str = "▲";
/// Something shrank.
pub(crate) const SHRUNK: &str = "▼";
/// Starting, truncating, catching up.
pub(crate) const STARTING: &str = "◌";
/// Suspended, paused, stalled.
pub(crate) const HALTED: &str = "‖";
/// Fenced by the controller.
pub(crate) const FENCED: &str = "⊘";
/// A partition whose leader refuses writes.
pub(crate) const REFUSES: &str = "⊘";
/// Slow disk or link.
pub(crate) const SLOW: &str = "≈";
/// Loses messages.
pub(crate) const LOSSY: &str = "▽";
/// The bar of a replica's lag.
pub(crate) const LAG: &str = "▆";
/// A topic whose partitions have rows.
pub(crate) const EXPANDED: &str = "▾";
/// A topic whose partitions have none.
pub(crate) const COLLAPSED: &str = "▸";
/// Log: committed.
pub(crate) const COMMITTED: &str = "▆";
/// Log: above the high watermark.
pub(crate) const ABOVE_HW: &str = "▂";
/// Log: missing.
pub(crate) const MISSING: &str = "·";
/// Log: will be cut.
pub(crate) const CUT: &str = "╱";
/// Scene: committed.
pub(crate) const RECORD: &str = "■";
/// Scene: above the high watermark.
pub(crate) const UNCOMMITTED_RECORD: &str = "□";
pub(crate) const ARROW_LEFT: &str = "◄";
pub(crate) const ARROW_RIGHT: &str = "►";
/// High watermark, playhead.
pub(crate) const BAR: &str = "┃";
/// Selected row.
pub(crate) const SELECTED: &str = "▍";
pub(crate) const TOPIC: &str = "≡";
/// It only writes.
pub(crate) const SOURCE: &str = "▸";
/// It only reads.
pub(crate) const SINK: &str = "◂";
/// It reads and writes.
pub(crate) const OPERATOR: &str = "ƒ";
pub(crate) const REWOUND: &str = "◂";
pub(crate) const DONE: &str = "✓";
pub(crate) const ENTER: &str = "↵";
/// A hidden letter.
pub(crate) const MASKED: &str = "•";
/// The last digit of the leader epoch in which a record was written.
pub(crate) const EPOCH_DIGITS: [&str; 10] = ["⁰", "¹", "²", "³", "⁴", "⁵", "⁶", "⁷", "⁸", "⁹"];
/// Steps of a spark, lowest first; never the full block, so that rows stay apart.
pub(crate) const SPARK: [&str; 7] = ["▁", "▂", "▃", "▄", "▅", "▆", "▇"];

/// The ASCII replacement of a symbol; `None` if it is ASCII already, or if it came from the user's
/// data.
pub fn ascii_replacement(character: char) -> Option<&'static str> {
    Some(match character {
        '◆' => "L",
        '★' => "C",
        '☆' => "c",
        '●' | '•' => "*",
        '○' => "o",
        '✕' | '×' => "X",
        '◎' => "e",
        '∈' => "i",
        '▲' => "!",
        '▼' | '▾' => "v",
        '‖' => "=",
        '◌' | '≈' => "~",
        '⊘' => "#",
        '▽' => "%",
        '▆' | '▇' | '▅' | '█' | '■' => "#",
        '▂' | '▃' | '▄' | '≡' => "=",
        '▁' => "_",
        '·' => ".",
        '╱' => "/",
        '⇤' | '◄' | '◂' | '←' | '‹' => "<",
        '►' | '▸' | '→' | '›' => ">",
        '┃' | '│' | '▍' | '▏' => "|",
        '┊' | '╎' => ":",
        '─' | '╌' | '━' | '−' | '–' | '—' => "-",
        '┏' | '┓' | '┗' | '┛' | '╭' | '╮' | '╰' | '╯' | '┬' | '┴' | '┼' | '├' | '┤' | '┐' | '┌'
        | '└' | '┘' | '⊥' => "+",
        '✓' => "v",
        '⇄' => "=",
        '↵' => "$",
        '↑' => "^",
        '↓' => "v",
        '⇧' => "^",
        '…' => "~",
        'ƒ' => "f",
        '∅' | '⁰' => "0",
        '¹' => "1",
        '²' => "2",
        '³' => "3",
        '⁴' => "4",
        '⁵' => "5",
        '⁶' => "6",
        '⁷' => "7",
        '⁸' => "8",
        '⁹' => "9",
        '’' | '‘' => "'",
        '“' | '”' | '„' => "\"",
        '□' | '▢' => "_",
        '≤' => "<",
        '≥' => ">",
        '±' => "~",
        '╲' => "\\",
        '¶' => "$",
        '§' => "S",
        '？' => "?",
        // The other blocks, of bars and large letters.
        '\u{2580}'..='\u{259F}' => "#",
        // Braille patterns, of plots.
        '\u{2800}' => " ",
        '\u{2801}'..='\u{28FF}' => "*",
        _ => return None,
    })
}

/// Writes `≤` as `<=` and `≥` as `>=` where a blank beside it has room, because `> 8` excludes 8.
fn spell_out_bounds(row: &mut [Cell]) {
    for index in 0..row.len() {
        let sign = match row[index].symbol() {
            "≤" => "<",
            "≥" => ">",
            _ => continue,
        };
        let is_blank = |index: usize| row.get(index).is_some_and(|cell| cell.symbol() == " ");
        let first = if is_blank(index + 1) {
            index
        } else if index > 0 && is_blank(index - 1) {
            index - 1
        } else {
            continue;
        };
        row[first].set_symbol(sign);
        row[first + 1].set_symbol("=");
    }
}

/// Replaces everything that is not ASCII in the finished buffer; unknown symbols become `?`.
pub(crate) fn replace_non_ascii(buffer: &mut Buffer) {
    for row in buffer.content.chunks_mut(buffer.area.width.max(1).into()) {
        spell_out_bounds(row);
    }

    for cell in &mut buffer.content {
        let symbol = cell.symbol();
        if symbol.is_ascii() {
            continue;
        }
        let mut characters = symbol.chars();
        let replacement = match (characters.next(), characters.next()) {
            (Some(character), None) => ascii_replacement(character).unwrap_or("?"),
            _ => "?",
        };
        cell.set_symbol(replacement);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use unicode_width::UnicodeWidthStr;

    /// A glyph without an entry would show as `?` on every ASCII terminal; one that is two cells
    /// wide breaks the columns.
    #[test]
    fn every_glyph_is_one_cell_and_has_an_ascii_form() {
        let single = [
            LEADER,
            CONTROLLER,
            VOTER,
            ALIVE,
            OUT_OF_SYNC,
            DEAD,
            LAST_COPY,
            ATTENTION,
            SHRUNK,
            STARTING,
            HALTED,
            FENCED,
            SLOW,
            LOSSY,
            LAG,
            EXPANDED,
            COLLAPSED,
            COMMITTED,
            ABOVE_HW,
            MISSING,
            CUT,
            RECORD,
            UNCOMMITTED_RECORD,
            ARROW_LEFT,
            ARROW_RIGHT,
            BAR,
            SELECTED,
            TOPIC,
            REWOUND,
            SOURCE,
            SINK,
            OPERATOR,
            DONE,
            "⇄",
            ENTER,
            MASKED,
        ];
        for glyph in single.into_iter().chain(SPARK) {
            assert_eq!(glyph.width(), 1, "{glyph}");
            let character = glyph.chars().next().unwrap();
            assert!(ascii_replacement(character).is_some(), "{glyph} has no ASCII form");
        }
    }

    #[test]
    fn a_bound_keeps_its_meaning_in_ascii() {
        let mut buffer = Buffer::with_lines(["≤ 2 s  ≥12 ⡠ é"]);
        replace_non_ascii(&mut buffer);
        assert_eq!(buffer, Buffer::with_lines(["<=2 s >=12 * ?"]));
    }

    #[test]
    fn no_glyph_has_an_emoji_form() {
        let emoji = ['⚠', '⏸', '\u{25B6}', '\u{25C0}', '↔', '✔', '✖', '⚡'];
        let source = include_str!("glyphs.rs");
        let table = source.split("#[cfg(test)]").next().unwrap();
        assert!(!table.chars().any(|character| emoji.contains(&character)));
    }
}
