//! A truncation in four steps: extra records, the request for the diverging offset, the truncation,
//! the fetch.
//!
//! Invariant: the present step is highlighted by border, symbol and text. The bars are a sketch
//! with fixed proportions; the numbers in the text are those of the partition.

use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::numbers::{format_offset, pluralize};
use crate::pen::{Pen, styled, wrap};
use crate::theme::ColorRole;
use kafkarium_view::{PartitionDetailView, TruncationStage, TruncationView};
use ratatui::layout::Rect;

/// The number of a step.
fn step_number(stage: TruncationStage) -> u8 {
    match stage {
        TruncationStage::Diverged => 1,
        TruncationStage::FindingDivergence => 2,
        TruncationStage::Truncated => 3,
        TruncationStage::Rejoining => 4,
    }
}

/// Draws the steps. `replayed` is highlighted instead of the present one.
pub(super) fn draw_truncation_steps(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    truncation: &TruncationView,
    replayed: Option<u8>,
    area: Rect,
    frame: ScreenLayout,
) {
    let highlighted = replayed.unwrap_or(step_number(truncation.stage));
    // A narrow terminal shows the present step and the one before it.
    let shown: Vec<u8> = if frame.width == WidthBreakpoint::Narrow {
        vec![highlighted.clamp(2, 4) - 1, highlighted.clamp(2, 4)]
    } else {
        vec![1, 2, 3, 4]
    };

    let count = u16::try_from(shown.len()).unwrap_or(1);
    let step_width = area.width.saturating_sub(2) / count;
    for (step, index) in shown.into_iter().zip(0_u16..) {
        let outside = Rect {
            x: area.x + 1 + index * step_width,
            width: step_width.saturating_sub(1),
            ..area
        };
        draw_step(pen, detail, truncation, step, step == highlighted, outside);
    }
}

fn step_title(step: u8, truncation: &TruncationView) -> String {
    match step {
        1 => format!(" 1 Has {} extra ", format_offset(truncation.from - truncation.to)),
        2 => " 2 Asks the leader ".to_owned(),
        3 => " 3 Truncates ".to_owned(),
        _ => " 4 Catches up ".to_owned(),
    }
}

/// What the follower does in a step, from 1 to 4.
fn step_text(step: u8, truncation: &TruncationView) -> String {
    let leader = truncation
        .leader
        .map_or_else(|| "the next leader".to_owned(), |leader| format!("broker {leader}"));
    let old = truncation
        .epoch
        .map_or_else(|| "an older epoch".to_owned(), |epoch| format!("epoch {epoch}"));

    match step {
        1 => format!(
            "Broker {} wrote {} in {old}. No replica copied them.",
            truncation.broker,
            pluralize(truncation.record_count(), "record")
        ),
        2 => {
            let at = format_offset(truncation.from);
            let to = format_offset(truncation.to);
            format!("It fetches at {at}, and {leader} replies that {old} ends at {to}.")
        }
        3 => format!(
            "It truncates to {}. Its log now matches the leader’s.",
            format_offset(truncation.to)
        ),
        _ if truncation.is_over => {
            format!("It has fetched epoch {} and is in sync again.", truncation.leader_epoch)
        }
        _ => format!(
            "It fetches epoch {}, and rejoins the ISR at the high watermark.",
            truncation.leader_epoch
        ),
    }
}

/// The text of a step for a box that has no room for [`step_text`].
fn short_step_text(step: u8, truncation: &TruncationView) -> String {
    match step {
        1 => format!("Only broker {} has these records.", truncation.broker),
        2 => format!("The logs diverge at {}.", format_offset(truncation.to)),
        3 => format!("It truncates to {}.", format_offset(truncation.to)),
        _ if truncation.is_over => "It is in sync again.".to_owned(),
        _ => format!("It fetches epoch {}.", truncation.leader_epoch),
    }
}

/// Draws the box of one step: a sketch of the leader's and the follower's log, and its text.
fn draw_step(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    truncation: &TruncationView,
    step: u8,
    is_current: bool,
    area: Rect,
) {
    let theme = pen.theme;
    let (border, title_style) = if is_current {
        (theme.fg(ColorRole::Lag), theme.badge_style(ColorRole::Lag))
    } else {
        (theme.fg(ColorRole::Line), theme.fg(ColorRole::Dim))
    };
    let inside = pen.draw_border(
        area,
        border,
        false,
        &[styled(step_title(step, truncation), title_style)],
        &[],
    );
    let inside = Rect { x: inside.x + 1, width: inside.width.saturating_sub(2), ..inside };

    // Each bar starts with the records that both logs have.
    let is_spacious = inside.height >= 6;
    let y = inside.y + u16::from(is_spacious);
    let bar = Rect { x: inside.x + 4, y, width: inside.width.saturating_sub(4), height: 1 };
    let shared = bar.width * 5 / 9;
    let extra = bar.width * 2 / 7;
    let old = theme.epoch_style(truncation.epoch.unwrap_or(truncation.leader_epoch - 1));
    let new = theme.epoch_style(truncation.leader_epoch);

    // The leader's log.
    let leader =
        truncation.leader.or(detail.leader).map_or("–".to_owned(), |leader| leader.to_string());
    pen.draw_text(
        inside.x,
        y,
        4,
        &format!("{} {leader}", glyphs::LEADER),
        theme.fg(ColorRole::Lead),
    );
    pen.draw_repeated_glyph(bar.x, y, shared, " ", old);
    pen.draw_repeated_glyph(bar.x + shared, y, bar.width - shared, " ", new);

    // The follower's log, as this step leaves it.
    let y = y + 1;
    let (glyph, role) = if step == 4 {
        (glyphs::ALIVE, ColorRole::Sync)
    } else {
        (glyphs::STARTING, ColorRole::Lag)
    };
    pen.draw_text(inside.x, y, 4, &format!("{glyph} {}", truncation.broker), theme.fg(role));
    pen.draw_repeated_glyph(bar.x, y, shared, " ", old);
    let x = bar.x + shared;
    match step {
        1 => {
            pen.draw_repeated_glyph(x, y, extra, " ", old);
        }
        2 => {
            pen.draw_text(x, y, 1, glyphs::ATTENTION, old);
            pen.draw_repeated_glyph(x + 1, y, extra.saturating_sub(1), "?", old);
        }
        3 => {
            pen.draw_text(x, y, 1, "⇤", theme.bold(ColorRole::Dead));
            pen.draw_repeated_glyph(
                x + 1,
                y,
                extra.saturating_sub(1),
                glyphs::CUT,
                theme.fg(ColorRole::Dead),
            );
        }
        _ => {
            pen.draw_repeated_glyph(x, y, bar.width - shared, " ", new);
        }
    }

    let text_y = y + 1 + u16::from(is_spacious);
    let style = theme.fg(if is_current { ColorRole::Text } else { ColorRole::Dim });
    let mut text = step_text(step, truncation);
    if wrap(&text, inside.width).len() > inside.bottom().saturating_sub(text_y).into() {
        text = short_step_text(step, truncation);
    }
    pen.draw_paragraph(inside, text_y, &text, style);
}
