//! The row of the ledger: what has become of the acknowledged records, and a broken rule of the
//! cluster.
//!
//! Invariant: losses are shown at every width, also if only other programs write.

use crate::glyphs;
use crate::numbers::{format_count, format_duration, pluralize};
use crate::pen::{Pen, StyledText, styled, styled_width};
use crate::theme::{ColorRole, Theme};
use kafkarium_view::{ClusterView, LedgerView, Measured};
use ratatui::layout::Rect;

/// So many acknowledged records can be on their way to a reader that nothing holds up.
const IN_FLIGHT_MAX: u64 = 100;

/// Whether the row has something to show. The brokers of a hosted cluster report the losses of all
/// producers.
pub(crate) fn has_content(view: &ClusterView) -> bool {
    view.ledger.is_some() || (view.host.attached.is_none() && !view.health.no_topics)
}

/// Draws the verdict as a symbol, a broken rule if there is one, and the counts that fit.
pub(crate) fn draw(pen: &mut Pen<'_>, row: Rect, view: &ClusterView) {
    if !has_content(view) {
        return;
    }

    let theme = pen.theme;
    let broken = view.verdict.broken.as_ref();
    let is_harmed =
        view.ledger.is_some_and(|ledger| ledger.lost + ledger.duplicated + ledger.reordered > 0);
    let (glyph, role) = match view.ledger {
        _ if broken.is_some() || is_harmed || view.health.lost.is_some() => {
            (glyphs::DEAD, ColorRole::Dead)
        }
        Some(LedgerView { unknown_since_ms: None, .. }) => (glyphs::DONE, ColorRole::Sync),
        Some(_) => (glyphs::ATTENTION, ColorRole::Lag),
        None => (" ", ColorRole::Dim),
    };
    let mut pieces = vec![styled(format!("{glyph} "), theme.bold(role))];
    if let Some(broken) = broken {
        pieces.push(styled(format!("{} broken   ", broken.rule), theme.bold(ColorRole::Dead)));
    }

    let cells = row.width.saturating_sub(2);
    match (view.ledger, &view.health.lost) {
        (Some(ledger), _) => {
            // On a narrow terminal there are fewer words, but always the losses.
            let available = cells.saturating_sub(styled_width(&pieces));
            let counts = |(length, words)| ledger_pieces(theme, view, ledger, length, words);
            let mut longer_forms = FORMS.into_iter().map(counts);
            let fitting = longer_forms.find(|form| styled_width(form) <= available);
            pieces.extend(fitting.unwrap_or_else(|| counts(SHORTEST_FORM)));
        }
        (None, Some(lost)) => {
            pieces.push(styled(
                format!(
                    "{} lost",
                    lost.count.format(|count| pluralize(count, "acknowledged record"))
                ),
                theme.bold(ColorRole::Dead),
            ));
        }
        (None, None) => pieces
            .push(styled("No acknowledged record is known to be lost.", theme.fg(ColorRole::Dim))),
    }
    pen.draw_styled(row.x + 1, row.y, cells, &pieces);
}

/// How many words the ledger's row has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LedgerLength {
    Shortest,
    Short,
    Long,
    Full,
}

/// The forms of the row, the longest first, each with the words that follow its first count.
const FORMS: [(LedgerLength, &str); 5] = [
    (LedgerLength::Full, "acknowledged to built-in producers"),
    (LedgerLength::Long, "acknowledged to built-in producers"),
    (LedgerLength::Short, "acknowledged to built-in producers"),
    (LedgerLength::Short, "acked to built-in producers"),
    (LedgerLength::Short, "acked (built-in)"),
];
const SHORTEST_FORM: (LedgerLength, &str) = (LedgerLength::Shortest, "acked (built-in)");

/// The counts of the ledger with their words.
fn ledger_pieces(
    theme: &Theme,
    view: &ClusterView,
    ledger: LedgerView,
    length: LedgerLength,
    acknowledged: &str,
) -> Vec<StyledText<'static>> {
    let dim = theme.fg(ColorRole::Dim);
    let strong = theme.bold(ColorRole::Text);
    let noun = match length {
        LedgerLength::Full if ledger.acked != 1 => " records",
        _ => "",
    };
    let mut pieces = vec![
        styled(format_count(ledger.acked), strong),
        styled(format!("{noun} {acknowledged}"), dim),
    ];

    // The ledger counts what its own reader has seen, and a fault can hold that reader up.
    let is_reader_behind =
        !view.faults.is_empty() && ledger.acked > ledger.readable + ledger.lost + IN_FLIGHT_MAX;
    let seen = |count| {
        if is_reader_behind { Measured::AtLeast(count) } else { Measured::Current(count) }
            .format(format_count)
    };
    if length > LedgerLength::Shortest && !ledger.has_deleted_records {
        let readable = ledger.readable.saturating_sub(ledger.unavailable);
        pieces.extend([styled(format!("   {}", seen(readable)), strong), styled(" readable", dim)]);
    }
    if ledger.unavailable > 0 {
        pieces.push(styled(
            format!("   {} unavailable", seen(ledger.unavailable)),
            theme.bold(ColorRole::Lag),
        ));
    }

    // The other counts are those of the program's own producers, so they need not add up with the
    // losses.
    let has_foreign_losses = ledger.lost > ledger.acked.saturating_sub(ledger.readable);
    let lost = match length {
        _ if !has_foreign_losses => "lost",
        LedgerLength::Full | LedgerLength::Long => "lost, counting other programs too",
        LedgerLength::Short | LedgerLength::Shortest => "lost (all producers)",
    };
    let lost_count =
        view.health.lost.as_ref().map_or(Measured::Current(ledger.lost), |lost| lost.count);
    for (count, word) in [
        (lost_count, lost),
        (Measured::Current(ledger.duplicated), "duplicated"),
        (Measured::Current(ledger.reordered), "reordered"),
    ] {
        let is_zero = count == Measured::Current(0);
        if is_zero && word != lost && length <= LedgerLength::Short {
            continue;
        }
        let style = if is_zero { strong } else { theme.bold(ColorRole::Dead) };
        pieces.extend([
            styled(format!("   {}", count.format(format_count)), style),
            styled(format!(" {word}"), dim),
        ]);
    }

    if ledger.unacked_sent > 0 {
        let found = format_count(ledger.unacked_found);
        let sent = format_count(ledger.unacked_sent);
        pieces.push(styled(format!("   acks=0: {found} of {sent} stored"), dim));
    }
    if let Some(since_ms) = ledger.unknown_since_ms {
        let age = format_duration(view.at_ms.saturating_sub(since_ms));
        let text = match length {
            LedgerLength::Full | LedgerLength::Long => {
                format!("   these counts are uncertain for the last {age}")
            }
            LedgerLength::Short | LedgerLength::Shortest => format!("   unknown for {age}"),
        };
        pieces.push(styled(text, theme.fg(ColorRole::Lag)));
    }
    pieces
}
