//! The predicted effect of a command, as dialogs and the row above the key bar show it.

use super::styled_text::StyledLine;
use crate::glyphs;
use crate::msg::CommandEffectPreview;
use crate::pen::{styled, wrap};
use crate::theme::{ColorRole, Theme};
use kafkarium_view::CommandEffectSeverity;

/// The role and symbol of an effect.
pub(crate) fn severity_color_and_glyph(
    severity: CommandEffectSeverity,
) -> (ColorRole, &'static str) {
    match severity {
        CommandEffectSeverity::Harmless => (ColorRole::Sync, glyphs::ALIVE),
        CommandEffectSeverity::Notice => (ColorRole::Lag, glyphs::ATTENTION),
        CommandEffectSeverity::Severe => (ColorRole::Dead, glyphs::ATTENTION),
        CommandEffectSeverity::Refused => (ColorRole::Dead, glyphs::DEAD),
    }
}

/// The effect of a line with its symbol, in rows of at most `cells` cells.
pub(crate) fn effect_lines(
    theme: &Theme,
    forecast: &CommandEffectPreview,
    cells: u16,
) -> Vec<StyledLine> {
    let Some(effect) = &forecast.effect else { return Vec::new() };
    let (role, glyph) = severity_color_and_glyph(effect.severity);
    let rows = wrap(&effect.text, cells.saturating_sub(2)).into_iter().enumerate();
    rows.map(|(index, text)| {
        let margin = if index == 0 { glyph } else { " " };
        vec![styled(format!("{margin} {text}"), theme.fg(role))]
    })
    .collect()
}
