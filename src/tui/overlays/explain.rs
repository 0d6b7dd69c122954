//! `w`: all problems of the cluster, and the explanation of one subject as sentences with their
//! times.

use super::{
    DialogContext, FRAME_ROWS, dialog_rect, draw_dialog_frame, draw_scrolled_lines, scroll_for_key,
    vim_keys_as_arrows,
};
use crate::glyphs;
use crate::headline::{self, sentence::HeadlineSeverity};
use crate::input::{KeyCode, KeyEvent};
use crate::msg::{Cmd, DialogResponse};
use crate::numbers::format_duration;
use crate::pen::{KeyLabel, Pen, StyledText, styled, wrap};
use crate::theme::{ColorRole, Theme};
use crate::widgets::mark;
use kafkarium_view::assessment::FindingLevel;
use kafkarium_view::{CausalExplanation, CausalExplanationStep, ClusterView, ExplanationSubject};
use ratatui::layout::Rect;

type Line = Vec<StyledText<'static>>;

/// The columns of the border and its padding.
const FRAME_COLUMNS: u16 = 6;

pub(crate) fn keys(view: &ClusterView) -> Vec<KeyLabel<'static>> {
    let mut keys = Vec::new();
    if !view.faults.is_empty() && view.host.can.faults {
        keys.extend([("u", "undo the last fault"), ("H", "remove every fault")]);
    }
    keys.push(("Esc", "close"));
    keys
}

pub(crate) fn on_key(
    subject: &ExplanationSubject,
    scroll: &mut usize,
    key: &KeyEvent,
    context: DialogContext<'_>,
) -> DialogResponse {
    let area = context.area;
    let lines = page_lines(context.theme, subject, context.view, page_width(area)).len();
    if let Some(to) = scroll_for_key(
        *scroll,
        &vim_keys_as_arrows(key),
        lines,
        area.height.saturating_sub(FRAME_ROWS),
    ) {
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

pub(crate) fn draw_explanation(
    pen: &mut Pen<'_>,
    subject: &ExplanationSubject,
    scroll: usize,
    view: &ClusterView,
    area: Rect,
) {
    let lines = page_lines(pen.theme, subject, view, page_width(area));
    let height = u16::try_from(lines.len()).unwrap_or(u16::MAX).saturating_add(FRAME_ROWS);
    let inside = draw_dialog_frame(
        pen,
        dialog_rect(area, page_width(area), height),
        ColorRole::Focus,
        "Why?",
    );
    draw_scrolled_lines(pen, inside, &lines, scroll);
}

/// The list of problems if there are several, then the question, then its answer.
fn page_lines(
    theme: &Theme,
    subject: &ExplanationSubject,
    view: &ClusterView,
    width: u16,
) -> Vec<Line> {
    let mut lines = problem_lines(theme, view, width);
    lines.push(vec![styled(question(subject, view), theme.bold(ColorRole::Text))]);
    lines.push(Vec::new());
    lines.extend(build_lines(theme, subject, view, width));
    lines
}

/// The problems that the headline counts, and a blank line after them.
fn problem_lines(theme: &Theme, view: &ClusterView, width: u16) -> Vec<Line> {
    let problems = headline::list_problems(view);
    let heading = match problems.len() {
        0 => return Vec::new(),
        1 => "There is 1 problem:".to_owned(),
        count => format!("There are {count} problems, the worst first:"),
    };

    let mut lines = vec![vec![styled(heading, theme.bold(ColorRole::Text))]];
    for (level, summary) in problems {
        let (glyph, role) = match level {
            FindingLevel::Alarm => (glyphs::DEAD, ColorRole::Dead),
            FindingLevel::Notice | FindingLevel::Unknown => (glyphs::ATTENTION, ColorRole::Lag),
        };
        for (row, text) in
            wrap(&summary, width.saturating_sub(FRAME_COLUMNS + 2)).into_iter().enumerate()
        {
            let glyph = if row == 0 { glyph } else { " " };
            lines.push(vec![
                styled(format!("{glyph} "), theme.bold(role)),
                styled(text, theme.fg(ColorRole::Text)),
            ]);
        }
    }
    lines.push(Vec::new());
    lines
}

/// The view's explanation, unless it is still that of an earlier request.
fn explanation_of<'a>(
    subject: &ExplanationSubject,
    view: &'a ClusterView,
) -> Option<&'a CausalExplanation> {
    view.explanation.as_ref().filter(|explanation| explanation.about == *subject)
}

fn question(subject: &ExplanationSubject, view: &ClusterView) -> String {
    if let Some(explanation) = explanation_of(subject, view) {
        return explanation.question.clone();
    }

    match subject {
        ExplanationSubject::Headline => "Why is it like this?".into(),
        ExplanationSubject::Diagnosis(_) | ExplanationSubject::ClientError(_) => {
            "What do clients get?".into()
        }
        ExplanationSubject::Event(_) => "What led to this event, and what followed?".into(),
        ExplanationSubject::Clock => "Why is time paused?".into(),
        ExplanationSubject::Transaction(id) => format!("Why is a transaction of {id} still open?"),
        ExplanationSubject::Partition(name) => format!("Why is {name} like this?"),
        ExplanationSubject::Broker(broker) => format!("Why is broker {broker} like this?"),
        ExplanationSubject::Quorum => "Why is the quorum like this?".into(),
        ExplanationSubject::Group(name) | ExplanationSubject::Application(name) => {
            format!("Why is {name} like this?")
        }
    }
}

/// The chain of causes, or that there is none.
pub(crate) fn build_lines(
    theme: &Theme,
    subject: &ExplanationSubject,
    view: &ClusterView,
    width: u16,
) -> Vec<Line> {
    let explanation = explanation_of(subject, view);
    let mut lines = Vec::new();
    if explanation.is_some_and(|explanation| explanation.truncated) {
        lines.push(vec![styled("Earlier causes are no longer kept.", theme.fg(ColorRole::Dim))]);
    }

    let steps = explanation.map_or(&[][..], |explanation| &explanation.steps);
    lines.extend(steps.iter().flat_map(|step| step_lines(theme, step, view.at_ms, width)));

    if steps.is_empty() {
        let headline = headline::cluster_headline(view);
        let reason: String = match headline.level {
            HeadlineSeverity::Good => {
                "Nothing is wrong, so there is nothing to explain.".to_owned()
            }
            _ => headline.variants[2].iter().map(|(_, text)| text.as_str()).collect(),
        };
        let rows = wrap(&reason, width.saturating_sub(FRAME_COLUMNS));
        lines.extend(rows.into_iter().map(|text| vec![styled(text, theme.fg(ColorRole::Text))]));
    }
    lines
}

/// A step with its time and its symbol.
fn step_lines(theme: &Theme, step: &CausalExplanationStep, now_ms: u64, width: u16) -> Vec<Line> {
    /// The columns of the border, the time and the symbol.
    const MARGIN_COLUMNS: u16 = 18;

    let moment = match step.expected {
        true if step.at_ms <= now_ms => "then".to_owned(),
        true => format!("in {}", format_duration(step.at_ms - now_ms)),
        false if step.at_ms >= now_ms => "now".to_owned(),
        false => format!("T−{}", format_duration(now_ms - step.at_ms)),
    };
    let mark = mark::event_indicator(step.kind);
    let role = if step.expected { ColorRole::Dim } else { ColorRole::Text };

    let line = |(row, text): (usize, String)| {
        let (moment, glyph) = if row == 0 { (moment.as_str(), mark.glyph) } else { ("", " ") };
        vec![
            styled(format!("{moment:>11} "), theme.fg(ColorRole::Dim)),
            styled(format!("{glyph} "), theme.bold(mark.role)),
            styled(text, theme.fg(role)),
        ]
    };
    wrap(&step.text, width.saturating_sub(MARGIN_COLUMNS))
        .into_iter()
        .enumerate()
        .map(line)
        .collect()
}
