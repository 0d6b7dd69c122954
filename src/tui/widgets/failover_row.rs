//! The row that follows a failed broker step by step, and stays a minute after its repair.
//!
//! ```text
//! Broker 2:  ✓ killed  ✓ fenced after 0.6 s  ✓ 5 new leaders  ○ started  ○ in sync
//! ```
//! Invariants: a step has its mark only after it was observed. An attached cluster has no
//! durations, because it is polled.

use crate::glyphs;
use crate::numbers::{format_duration, pluralize};
use crate::pen::{Pen, StyledText, styled, styled_width};
use crate::theme::ColorRole;
use kafkarium_view::{BrokerState, FailoverSteps};
use ratatui::layout::Rect;

/// How much a step says. A narrow row leaves out the details of earlier steps first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Detail {
    /// Only the failure and the last two steps.
    Ends,
    /// The details of the last step.
    LastStep,
    All,
}

/// Each step, and whether it has happened.
fn describe_steps(steps: &FailoverSteps, is_attached: bool, detail: Detail) -> Vec<(bool, String)> {
    let (failure, start) = match steps.state {
        BrokerState::Killed => ("killed", "started"),
        BrokerState::PowerLost => ("lost power", "started"),
        BrokerState::Stopped => ("stopped", "started"),
        BrokerState::Stopping => ("told to stop", "started"),
        BrokerState::Suspended => ("suspended", "resumed"),
        BrokerState::Crashed { .. } => ("crashed", "started"),
        _ => ("no answer", "answers"),
    };
    let after = |ms: u64| {
        if is_attached { String::new() } else { format!(" after {}", format_duration(ms)) }
    };
    let mut all = vec![(true, failure.to_owned())];

    // A broker that returns within its session is never fenced.
    match steps.fenced_after_ms {
        _ if detail == Detail::Ends && steps.in_sync_after_ms.is_some() => {}
        Some(ms) if detail == Detail::All => all.push((true, format!("fenced{}", after(ms)))),
        Some(_) => all.push((true, "fenced".to_owned())),
        None if !steps.is_started => all.push((false, "fenced".to_owned())),
        None => {}
    }
    if steps.elected > 0 && (detail > Detail::Ends || steps.in_sync_after_ms.is_none()) {
        all.push((true, pluralize(steps.elected.into(), "new leader")));
    }
    all.push((steps.is_started, start.to_owned()));

    let mut in_sync = "in sync".to_owned();
    if !is_attached && let Some(ms) = steps.in_sync_after_ms {
        in_sync += &after(ms);
        if steps.missed_records > 0 {
            in_sync += &format!(", {} copied", pluralize(steps.missed_records, "record"));
        }
    }
    all.push((steps.in_sync_after_ms.is_some(), in_sync));
    all
}

/// Whether the row says all that a sentence does, such as the reply `Broker 2 is dead.`
pub(crate) fn repeats(steps: &FailoverSteps, sentence: &str) -> bool {
    let state = match steps.state {
        BrokerState::Suspended if steps.is_started => "running again",
        _ if steps.is_started => "up",
        BrokerState::Killed => "dead",
        BrokerState::PowerLost => "without power",
        BrokerState::Stopped | BrokerState::Stopping => "stopped",
        BrokerState::Suspended => "suspended",
        _ => return false,
    };
    sentence == format!("Broker {} is {state}.", steps.broker)
}

pub(crate) fn draw(pen: &mut Pen<'_>, row: Rect, steps: &FailoverSteps, is_attached: bool) {
    let theme = pen.theme;
    let pieces = |detail| {
        let mut pieces: Vec<StyledText<'_>> =
            vec![styled(format!("Broker {}:", steps.broker), theme.bold(ColorRole::Text))];
        for (is_done, text) in describe_steps(steps, is_attached, detail) {
            let (glyph, mark, words) = match is_done {
                true => (glyphs::DONE, ColorRole::Sync, ColorRole::Text),
                false => (glyphs::OUT_OF_SYNC, ColorRole::Dim, ColorRole::Dim),
            };
            pieces.extend([
                styled(format!("  {glyph} "), theme.fg(mark)),
                styled(text, theme.fg(words)),
            ]);
        }
        pieces
    };

    let fitting = [Detail::All, Detail::LastStep]
        .map(pieces)
        .into_iter()
        .find(|pieces| styled_width(pieces) <= row.width);
    pen.draw_styled(row.x, row.y, row.width, &fitting.unwrap_or_else(|| pieces(Detail::Ends)));
}
