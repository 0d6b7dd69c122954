//! Every symbol of the console, each one cell wide, and its ASCII replacement.
//!
//! Invariants: no symbol has an emoji form, which some terminals draw two cells wide. Every non-ASCII character of this
//! file is in [`replace_non_ascii`].
//!
//! Not here: roles. A symbol always stands beside a word or at a place with the same meaning.

use ratatui::buffer::Buffer;

/// Partition leader.
pub const LEADER: &str = "◆";
/// Active controller.
pub const CONTROLLER: &str = "★";
/// Voter or candidate.
pub const VOTER: &str = "☆";
/// Alive, in sync.
pub const ALIVE: &str = "●";
/// Out of sync, under-replicated.
pub const OUT_OF_SYNC: &str = "○";
/// Dead, refused, dropped, cut.
pub const DEAD: &str = "✕";
/// Last complete replica, not electable while down.
pub const LAST_COPY: &str = "◎";
/// Needs attention; stalled.
pub const ATTENTION: &str = "▲";
/// Something shrank.
pub const SHRUNK: &str = "▼";
/// Starting, truncating, catching up.
pub const STARTING: &str = "◌";
/// Suspended, paused, stalled.
pub const HALTED: &str = "‖";
/// Fenced by the controller.
pub const FENCED: &str = "⊘";
/// Slow disk or link.
pub const SLOW: &str = "≈";
/// Loses messages.
pub const LOSSY: &str = "▽";
/// Log: committed.
pub const COMMITTED: &str = "▆";
/// Log: above the high watermark.
pub const ABOVE_HW: &str = "▂";
/// Log: missing.
pub const MISSING: &str = "·";
/// Log: will be cut.
pub const CUT: &str = "╱";
/// High watermark, playhead.
pub const BAR: &str = "┃";
/// Selected row.
pub const SELECTED: &str = "▍";
pub const TOPIC: &str = "≡";
/// It only writes.
pub const SOURCE: &str = "▸";
/// It only reads.
pub const SINK: &str = "◂";
/// It reads and writes.
pub const OPERATOR: &str = "ƒ";
pub const REWOUND: &str = "◂";
pub const DONE: &str = "✓";
pub const ENTER: &str = "↵";
/// A hidden letter.
pub const MASKED: &str = "•";
/// Steps of a spark, lowest first; never the full block, so that rows stay apart.
pub const SPARK: [&str; 7] = ["▁", "▂", "▃", "▄", "▅", "▆", "▇"];

/// The ASCII replacement of a symbol; `None` if it is ASCII already, or if it came from the user's data.
fn ascii_replacement(character: char) -> Option<&'static str> {
    Some(match character {
        '◆' => "L",
        '★' => "C",
        '☆' => "c",
        '●' | '•' => "*",
        '○' => "o",
        '✕' | '×' => "X",
        '◎' => "e",
        '▲' => "!",
        '▼' => "v",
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
        '┏' | '┓' | '┗' | '┛' | '╭' | '╮' | '╰' | '╯' | '┬' | '┴' | '┼' | '├' | '┤' | '┐' | '┌' | '└' | '┘' | '⊥' => {
            "+"
        }
        '✓' => "v",
        '⇄' => "=",
        '↵' => "$",
        '↑' => "^",
        '↓' => "v",
        '⇧' => "^",
        '…' => "~",
        'ƒ' => "f",
        '∅' => "0",
        '’' | '‘' => "'",
        '“' | '”' => "\"",
        '□' | '▢' => "_",
        _ => return None,
    })
}

/// Replaces everything that is not ASCII in the finished buffer; unknown symbols become `?`.
pub fn replace_non_ascii(buffer: &mut Buffer) {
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

    /// A glyph without an entry would show as `?` on every ASCII terminal; one that is two cells wide breaks the
    /// columns.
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
            COMMITTED,
            ABOVE_HW,
            MISSING,
            CUT,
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
    fn no_glyph_has_an_emoji_form() {
        let emoji = ['⚠', '⏸', '\u{25B6}', '\u{25C0}', '↔', '✔', '✖', '⚡'];
        let source = include_str!("glyphs.rs");
        let table = source.split("#[cfg(test)]").next().unwrap();
        assert!(!table.chars().any(|character| emoji.contains(&character)));
    }
}
