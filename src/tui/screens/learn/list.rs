//! The list of lessons, in their order.

use super::LearnScreen;
use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::list::{VisibleListRange, index_at_row, visible_range};
use crate::model::Model;
use crate::numbers::pluralize;
use crate::pen::{Pen, truncate_middle, wrap};
use crate::screens::FilterPrompt;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_lessons::lessons_and_incidents;
use kafkarium_view::lesson_model::Lesson;
use ratatui::layout::Rect;

/// The list, and the description of the selected lesson.
fn list_and_description_areas(frame: ScreenLayout) -> (Rect, Rect) {
    let body = frame.body;
    if frame.width == WidthBreakpoint::Narrow {
        let detail_rows = 4;
        let list =
            Rect { x: body.x + 1, width: body.width - 2, height: body.height.saturating_sub(detail_rows), ..body };
        return (list, Rect { y: list.bottom(), height: detail_rows, ..list });
    }
    let list = Rect { x: body.x + 1, width: 56, ..body };
    let x = list.right() + 3;
    (list, Rect { x, width: body.right().saturating_sub(x + 2), ..body })
}

/// The visible lessons, around the selected one.
fn visible_lessons(screen: &LearnScreen, total: usize, height: u16) -> VisibleListRange {
    let capacity = usize::from(height);
    let index = screen.list.index.min(total.saturating_sub(1));
    let first = index.saturating_sub(capacity / 2).min(total.saturating_sub(capacity));
    visible_range(first, index, capacity, total)
}

/// The lesson at a place.
pub(super) fn lesson_index_at(screen: &LearnScreen, frame: ScreenLayout, at: (u16, u16)) -> Option<usize> {
    let (list, _) = list_and_description_areas(frame);
    let row = list.contains(at.into()).then(|| usize::from(at.1 - list.y))?;
    let total = screen.matching_lessons().len();
    let shown = visible_lessons(screen, total, list.height);
    index_at_row(row, shown.first, shown.count, total)
}

/// The filter while it is typed.
pub(super) fn filter_prompt(model: &Model) -> Option<FilterPrompt<'_>> {
    let input = model.learn.list.filter_input.as_ref()?;
    Some(FilterPrompt { input, match_count: model.learn.matching_lessons().len(), escape_hint: " show all" })
}

pub(super) fn draw_lesson_list(pen: &mut Pen<'_>, screen: &LearnScreen, frame: ScreenLayout) {
    let (list, detail) = list_and_description_areas(frame);
    let theme = pen.theme;
    let lessons = screen.matching_lessons();
    if lessons.is_empty() {
        let text = format!("No lesson is about “{}”.", screen.list.active_filter().trim());
        let at = pen.draw_text(list.x + 1, list.y, list.width, &text, theme.fg(ColorRole::Text));
        let keys = theme.styled_key_hint("  Esc", " shows all");
        pen.draw_styled(at, list.y, list.right().saturating_sub(at), &keys);
        return;
    }
    let shown = visible_lessons(screen, lessons.len(), list.height);
    let selected = screen.selected_lesson().map(|lesson| &lesson.name);
    for ((index, lesson), y) in lessons.iter().enumerate().skip(shown.first).take(shown.count).zip(list.y..) {
        let is_selected = selected == Some(&lesson.name);
        if is_selected {
            pen.draw_selection(list, list.x, y, ThemeBackgroundRole::Selection);
        }
        let read = screen.scores.get(lesson.name.as_str());
        let glyph = if read.is_some() { glyphs::DONE } else { " " };
        pen.draw_text(list.x + 1, y, 1, glyph, theme.fg(ColorRole::Sync));
        let number = lessons_and_incidents().position(|other| other.name == lesson.name).unwrap_or(0) + 1;
        pen.draw_text_right(list.x + 2, list.x + 5, y, &number.to_string(), theme.fg(ColorRole::Dim));
        let style = if is_selected { theme.bold(ColorRole::Text) } else { theme.fg(ColorRole::Text) };
        let at = pen.draw_text(list.x + 7, y, list.width.saturating_sub(16), &lesson.title, style);
        if index == 0 || section_label(lessons[index - 1]) != section_label(lesson) {
            let cells = (list.right() - 10).saturating_sub(at + 2);
            pen.draw_text(at + 2, y, cells, &section_label(lesson), theme.fg(ColorRole::Dim));
        }
        if let Some((right, answered)) = read.filter(|(_, answered)| *answered > 0) {
            pen.draw_text_right(
                at + 1,
                list.right() - 1,
                y,
                &format!("{right} of {answered}"),
                theme.fg(ColorRole::Dim),
            );
        }
    }
    pen.draw_hidden_row_count(list.x + 7, list.bottom().saturating_sub(1), list.width.saturating_sub(7), shown.below);
    if let Some(lesson) = screen.selected_lesson() {
        draw_description(pen, lesson, detail, frame.width == WidthBreakpoint::Narrow);
    }
}

/// The label beside the first lesson of a level, and beside the first incident.
pub fn section_label(lesson: &Lesson) -> String {
    match (&lesson.incident, lesson.level) {
        (Some(_), _) => "incidents".to_owned(),
        (None, level) => level.map_or_else(String::new, |level| format!("for {}", level.name())),
    }
}

/// What a lesson teaches, to whom, and how long it takes.
pub fn lesson_summary(lesson: &Lesson) -> String {
    let audience = lesson.level.map_or_else(String::new, |level| format!("For {}, ", level.name()));
    match lesson.incident {
        Some(_) => format!(
            "An incident for {}: you find its hidden cause, and repair it.",
            lesson.level.map_or("everyone", |level| level.name())
        ),
        None => format!("You learn {}. {audience}{} min.", lesson.teaches, kafkarium_lessons::duration_minutes(lesson)),
    }
}

/// The subject of a lesson, and its form.
fn draw_description(pen: &mut Pen<'_>, lesson: &Lesson, area: Rect, is_short: bool) {
    let theme = pen.theme;
    let mut y = area.y;
    if !is_short {
        pen.draw_text(area.x, y, area.width, &lesson.title, theme.bold(ColorRole::Text));
        y += 2;
    }
    let mut line = |pen: &mut Pen<'_>, text: &str, role: ColorRole| {
        for row in wrap(text, area.width.min(72)) {
            if y < area.bottom() {
                pen.draw_text(area.x, y, area.width, &row, theme.fg(role));
                y += 1;
            }
        }
    };
    line(pen, &lesson_summary(lesson), ColorRole::Text);
    if !is_short {
        line(pen, "", ColorRole::Text);
        for (at, scene) in lesson.scenes.iter().enumerate().filter(|_| lesson.incident.is_none()) {
            line(pen, &truncate_middle(&format!("{}  {}", at + 1, scene.title), area.width), ColorRole::Dim);
        }
        line(pen, "", ColorRole::Text);
        let world = format!(
            "It runs on {} of its own; your cluster keeps running.",
            pluralize(u64::from(lesson.brokers), "broker")
        );
        line(pen, &world, ColorRole::Dim);
        line(pen, "", ColorRole::Text);
    }
    if y < area.bottom() {
        let keys =
            theme.styled_key_hint(glyphs::ENTER, if lesson.incident.is_some() { " starts it" } else { " reads it" });
        pen.draw_styled(area.x, y, area.width, &keys);
    }
}
