//! `w`: the explanation, as sentences with their times.

use super::{DialogContext, draw_dialog_frame, scroll_for_key};
use crate::headline;
use crate::input::{KeyCode, KeyEvent};
use crate::msg::{Cmd, DialogResponse};
use crate::numbers::format_duration;
use crate::pen::{Pen, StyledText, styled, wrap};
use crate::theme::{ColorRole, Theme};
use crate::widgets::mark;
use kafkarium_view::{ClusterView, ExplanationSubject};
use ratatui::layout::Rect;

pub(crate) fn on_key(
    subject: &ExplanationSubject,
    scroll: &mut usize,
    key: &KeyEvent,
    context: DialogContext<'_>,
) -> DialogResponse {
    let area = context.body_area();
    let lines = build_lines(context.theme, subject, context.view, page_width(area)).len();
    if let Some(to) = scroll_for_key(*scroll, key, lines, visible_row_count(lines, area)) {
        *scroll = to;
        return DialogResponse::stay_open();
    }
    match key.code {
        KeyCode::Esc | KeyCode::Enter | KeyCode::Char('w' | 'q') => DialogResponse::close(),
        KeyCode::Char('u') => DialogResponse::close_with(Cmd::Run("undo".into())),
        KeyCode::Char('H') => DialogResponse::close_with(Cmd::Run("heal".into())),
        _ => DialogResponse::stay_open(),
    }
}

/// How wide the page is.
fn page_width(area: Rect) -> u16 {
    90.min(area.width.saturating_sub(2))
}

/// How many of these lines are visible: the border, the question, the keys and two blank rows take the others.
fn visible_row_count(lines: usize, area: Rect) -> usize {
    lines.min(usize::from(area.height.saturating_sub(6)))
}

/// Draws the chain.
pub(crate) fn draw_explanation(
    pen: &mut Pen<'_>,
    subject: &ExplanationSubject,
    scroll: usize,
    view: &ClusterView,
    area: Rect,
) {
    let theme = pen.theme;
    let mut keys = Vec::new();
    if !view.faults.is_empty() && view.host.can.faults {
        keys.extend([("u", "undo the last fault"), ("H", "remove every fault")]);
    }
    keys.push(("Esc", "close"));
    let explanation = view.explanation.as_ref().filter(|explanation| explanation.about == *subject);
    let question = match (explanation, subject) {
        (Some(explanation), _) => explanation.question.clone(),
        (None, ExplanationSubject::Headline) => "Why is it like this?".into(),
        (None, ExplanationSubject::Diagnosis(_) | ExplanationSubject::ClientError(_)) => "What do clients get?".into(),
        (None, ExplanationSubject::Clock) => "Why is time paused?".into(),
        (None, ExplanationSubject::Transaction(id)) => format!("Why is a transaction of {id} still open?"),
        (None, ExplanationSubject::Partition(name)) => format!("Why is {name} like this?"),
        (None, ExplanationSubject::Broker(broker)) => format!("Why is broker {broker} like this?"),
        (None, ExplanationSubject::Quorum) => "Why is the quorum like this?".into(),
        (None, ExplanationSubject::Group(name) | ExplanationSubject::Application(name)) => {
            format!("Why is {name} like this?")
        }
    };
    let lines = build_lines(theme, subject, view, page_width(area));
    let height = u16::try_from(lines.len()).unwrap_or(u16::MAX).saturating_add(6);
    let inside = draw_dialog_frame(pen, area, page_width(area), height, ColorRole::Focus, "Why?", &keys);
    pen.draw_text(inside.x, inside.y, inside.width, &question, theme.bold(ColorRole::Text));
    let visible_rows = visible_row_count(lines.len(), area);
    let first = scroll.min(lines.len() - visible_rows);
    for (y, line) in (inside.y + 2..).zip(&lines[first..first + visible_rows]) {
        pen.draw_styled(inside.x, y, inside.width, line);
    }
    pen.draw_hidden_row_count(
        inside.x,
        inside.bottom().saturating_sub(1),
        inside.width,
        lines.len() - visible_rows - first,
    );
}

/// The chain of causes, or that there is none.
pub(crate) fn build_lines(
    theme: &Theme,
    subject: &ExplanationSubject,
    view: &ClusterView,
    width: u16,
) -> Vec<Vec<StyledText<'static>>> {
    let text_cells = width.saturating_sub(18);
    let explanation = view.explanation.as_ref().filter(|explanation| explanation.about == *subject);
    let mut lines = Vec::new();
    if explanation.is_some_and(|explanation| explanation.truncated) {
        lines.push(vec![styled("Earlier causes are no longer kept.", theme.fg(ColorRole::Dim))]);
    }
    for step in explanation.into_iter().flat_map(|explanation| &explanation.steps) {
        let mark = mark::event_indicator(step.kind);
        let moment = if step.expected && step.at_ms <= view.at_ms {
            "then".to_owned()
        } else if step.expected {
            format!("in {}", format_duration(step.at_ms - view.at_ms))
        } else if step.at_ms >= view.at_ms {
            "now".to_owned()
        } else {
            format!("T−{}", format_duration(view.at_ms.saturating_sub(step.at_ms)))
        };
        let role = if step.expected { ColorRole::Dim } else { ColorRole::Text };
        for (row, text) in wrap(&step.text, text_cells).into_iter().enumerate() {
            let (moment, glyph) = if row == 0 { (moment.as_str(), mark.glyph) } else { ("", " ") };
            lines.push(vec![
                styled(format!("{moment:>11} "), theme.fg(ColorRole::Dim)),
                styled(format!("{glyph} "), theme.bold(mark.role)),
                styled(text, theme.fg(role)),
            ]);
        }
    }
    if explanation.is_none_or(|explanation| explanation.steps.is_empty()) {
        let headline = headline::cluster_headline(view);
        let text: String = headline.variants[2].iter().map(|(_, text)| text.as_str()).collect();
        let calm = headline.level == headline::sentence::HeadlineSeverity::Good;
        let reason = if calm { "Nothing is wrong, so there is nothing to explain." } else { &text };
        lines.extend(
            wrap(reason, width.saturating_sub(6)).into_iter().map(|text| vec![styled(text, theme.fg(ColorRole::Text))]),
        );
    }
    lines
}
