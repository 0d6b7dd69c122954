//! The list of lessons, in their order. The heading of a subject stands beside its first lesson.

use super::LearnScreen;
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, List, ListFocus, ListSpec};
use crate::numbers::pluralize;
use crate::pen::Pen;
use crate::theme::ColorRole;
use crate::widgets::panel::{Panel, stack};
use kafkarium_lessons::{lesson_subject, lessons_and_incidents};
use kafkarium_view::lesson_model::Lesson;
use ratatui::layout::Rect;

/// The width of the list if the description is beside it, and the least width of the terminal for
/// that.
const LIST_CELLS: u16 = 78;
const SIDE_BY_SIDE_CELLS: u16 = 120;
/// The rows of the description below the list.
const DESCRIPTION_ROWS: u16 = 3;

pub(super) static LESSONS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.learn.list),
    select: |model, index| {
        model.learn.list.index = index;
        Vec::new()
    },
};

struct LessonRow {
    /// Empty unless the row is the first of its subject.
    heading: &'static str,
    lesson: &'static Lesson,
}

/// The lessons that match the filter.
fn lesson_rows(screen: &LearnScreen) -> Vec<LessonRow> {
    let mut rows = Vec::new();
    let mut section_above = None;
    for lesson in screen.matching_lessons() {
        let (subject, level) = match lesson_subject(&lesson.name) {
            Some(subject) => (subject, lesson.level),
            None => ("Incidents", None),
        };
        let heading = if section_above == Some((subject, level)) { "" } else { subject };
        section_above = Some((subject, level));
        rows.push(LessonRow { heading, lesson });
    }
    rows
}

fn lesson_columns(screen: &LearnScreen) -> Vec<Column<'_, LessonRow>> {
    let score = |lesson: &Lesson| screen.scores.get(lesson.name.as_str());

    vec![
        Column::word("", |row: &LessonRow| Cell::new(row.heading, ColorRole::Text).bold_if(true))
            .priority(2),
        Column::number("", |&LessonRow { lesson, .. }| {
            let number =
                lessons_and_incidents().position(|other| other.name == lesson.name).unwrap_or(0)
                    + 1;
            Cell::new(number.to_string(), ColorRole::Dim)
        }),
        Column::name("", move |&LessonRow { lesson, .. }| {
            let glyph = if score(lesson).is_some() { glyphs::DONE } else { " " };
            Cell::new(lesson.title.as_str(), ColorRole::Text).with_glyph(glyph, ColorRole::Sync)
        }),
        Column::word("", move |&LessonRow { lesson, .. }| match score(lesson) {
            Some((right, answered @ 1..)) => {
                Cell::new(format!("{right} of {answered} right"), ColorRole::Dim)
            }
            _ => Cell::new(section_label(lesson), ColorRole::Dim),
        })
        .priority(1),
    ]
}

pub(super) fn draw_lesson_list(pen: &mut Pen<'_>, screen: &LearnScreen, frame: ScreenLayout) {
    let body = frame.body;
    let is_side_by_side = body.width >= SIDE_BY_SIDE_CELLS;
    let [list, description] = if is_side_by_side {
        let list = Rect { width: LIST_CELLS, ..body };
        [list, Rect { x: body.x + LIST_CELLS, width: body.width - LIST_CELLS, ..body }]
    } else {
        stack(body, [(1, DESCRIPTION_ROWS), (0, u16::MAX)])
    };

    List::new(lesson_columns(screen), lesson_rows(screen))
        .with_cursor(&screen.list, screen.list.index)
        .interactive(&LESSONS, ListFocus::Focused)
        .titled(Panel::new("Lessons"))
        .draw(pen, list);
    if let Some(lesson) = screen.selected_lesson() {
        draw_description(pen, lesson, description, is_side_by_side);
    }
}

/// The level of a lesson, or that it is an incident.
fn section_label(lesson: &Lesson) -> String {
    match (&lesson.incident, lesson.level) {
        (Some(_), _) => "incidents".to_owned(),
        (None, level) => level.map_or_else(String::new, |level| format!("for {}", level.name())),
    }
}

/// The level and the subject of a lesson as one heading, or that it is an incident.
pub fn section_heading(lesson: &Lesson) -> String {
    match lesson_subject(&lesson.name) {
        Some(subject) => format!("{subject} {}", section_label(lesson)),
        None => section_label(lesson),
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
        None => format!(
            "You learn {}. {audience}{} min.",
            lesson.teaches,
            kafkarium_lessons::duration_minutes(lesson)
        ),
    }
}

/// The subject of a lesson, and with `has_room` its steps.
fn draw_description(pen: &mut Pen<'_>, lesson: &Lesson, area: Rect, has_room: bool) {
    let theme = pen.theme;
    let action = if lesson.incident.is_some() { "starts it" } else { "reads it" };
    let area =
        Panel::new(lesson.name.as_str()).with_keys([(glyphs::ENTER, action)]).draw(pen, area);
    let area = if has_room { Rect { width: area.width.min(72), ..area } } else { area };
    let mut y =
        pen.draw_paragraph(area, area.y, &lesson_summary(lesson), theme.fg(ColorRole::Text)) + 1;
    if !has_room {
        return;
    }

    if lesson.incident.is_none() {
        for (number, scene) in (1..).zip(&lesson.scenes) {
            y = pen.draw_paragraph(
                area,
                y,
                &format!("{number}. {}", scene.title),
                theme.fg(ColorRole::Dim),
            );
        }
        y += 1;
    }
    let brokers = pluralize(u64::from(lesson.brokers), "broker");
    let world = format!("It runs on {brokers} of its own; your cluster keeps running.");
    pen.draw_paragraph(area, y, &world, theme.fg(ColorRole::Dim));
}
