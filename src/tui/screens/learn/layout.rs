//! The areas of an open lesson, which drawing, keys and the mouse share.
//!
//! Invariant: the place and the size of the picture depend on the terminal, and not on the page.
//! Only a question with its answers can take rows from it.

use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use kafkarium_view::LessonView;
use kafkarium_view::lesson_model::LessonFocus;
use ratatui::layout::{Constraint, Margin, Rect};

/// The width of the widest scene, with its margins.
const PAGE_WIDTH_MAX: u16 = 134;
/// Longer lines are hard to read.
const TEXT_WIDTH_MAX: u16 = 100;
const PICTURE_ROWS_MAX: u16 = 24;
const TEXT_ROWS_MIN: u16 = 5;
/// The rows of the title and the key bar.
const ROWS_AROUND_PAGE: u16 = 2;

/// The areas of a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LessonLayout {
    pub text: Rect,
    /// The part of the cluster that the lesson describes.
    pub picture: Rect,
    /// Other events; empty on a page, and if there is no room.
    pub activity: Rect,
    /// Whether the picture is a pane of the console, with a title in its first row.
    pub(super) has_panes: bool,
}

impl LessonLayout {
    pub(crate) fn new(model: &Model, frame: ScreenLayout, lesson: &LessonView) -> LessonLayout {
        let is_narrow = frame.width == WidthBreakpoint::Narrow;
        if model.is_in_page {
            LessonLayout::without_text(frame, lesson)
        } else if is_presented(model) {
            let body = frame.area.inner(Margin::new(0, 1));
            let page = LessonLayout::of_page(frame.area, body);
            // Large letters need the whole width.
            let whole = if model.learn.is_large == Some(true) { body } else { page.picture };
            LessonLayout {
                text: Rect { x: whole.x + 1, width: whole.width - 2, ..page.text },
                ..page
            }
        } else if lesson.incident.is_some() && is_narrow {
            LessonLayout::of_narrow_incident(frame.body, lesson)
        } else if lesson.is_hands_on() && !is_narrow {
            LessonLayout::side_by_side(frame)
        } else {
            LessonLayout::of_page(frame.area, frame.body)
        }
    }

    /// The width of a page's picture.
    pub(crate) fn page_width(terminal: Rect) -> u16 {
        terminal.width.min(PAGE_WIDTH_MAX)
    }

    /// The picture above the text. A notice takes its rows from the text.
    fn of_page(terminal: Rect, body: Rect) -> LessonLayout {
        let page = body.centered_horizontally(Constraint::Max(PAGE_WIDTH_MAX));
        let wanted = (terminal.height - ROWS_AROUND_PAGE).saturating_mul(3) / 5;
        let rows = wanted.min(PICTURE_ROWS_MAX).min(page.height.saturating_sub(TEXT_ROWS_MIN));

        let text = Rect::new(
            page.x + 1,
            page.y + rows,
            (page.width - 2).min(TEXT_WIDTH_MAX),
            page.height - rows,
        );
        LessonLayout {
            text,
            picture: Rect { height: rows, ..page },
            activity: Rect::ZERO,
            has_panes: false,
        }
    }

    /// A web page shows the text itself.
    fn without_text(frame: ScreenLayout, lesson: &LessonView) -> LessonLayout {
        let has_panes = lesson.is_hands_on();
        let has_activity = has_panes && !matches!(lesson.focus, LessonFocus::Scene(..));
        let area = Rect { x: frame.body.x + 1, width: frame.body.width - 1, ..frame.body };
        let (picture, activity) =
            split_off_last_rows(area, if has_activity { activity_rows(frame) } else { 0 });
        LessonLayout { text: Rect::ZERO, picture, activity, has_panes }
    }

    /// The text needs all rows until the replay.
    fn of_narrow_incident(body: Rect, lesson: &LessonView) -> LessonLayout {
        let rows = if lesson.is_in_replay() { (body.height * 2 / 5).clamp(4, 16) } else { 0 };
        let (text, picture) = split_off_last_rows(body, rows);
        LessonLayout {
            text: text.inner(Margin::new(1, 0)),
            picture,
            activity: Rect::ZERO,
            has_panes: true,
        }
    }

    fn side_by_side(frame: ScreenLayout) -> LessonLayout {
        let body = frame.body;
        let columns = if frame.width == WidthBreakpoint::Medium { 46 } else { 60 };
        let text = Rect::new(body.x + 1, body.y + 1, columns, body.height.saturating_sub(1));

        let x = text.right() + 4;
        let right = Rect { x, width: body.right() - x, ..body };
        let (picture, activity) = split_off_last_rows(right, activity_rows(frame));
        LessonLayout { text, picture, activity, has_panes: true }
    }

    /// The same with at least so many rows for the text, as far as the picture above it has them.
    #[must_use]
    pub(super) fn with_text_rows(self, rows: u16) -> LessonLayout {
        if self.has_panes {
            return self;
        }
        let taken = rows.saturating_sub(self.text.height).min(self.picture.height);
        LessonLayout {
            picture: Rect { height: self.picture.height - taken, ..self.picture },
            text: Rect { y: self.text.y - taken, height: self.text.height + taken, ..self.text },
            ..self
        }
    }

    /// The frame of the screen that serves as the picture. A scene has its own first and last row.
    pub(crate) fn picture_frame(self, is_scene: bool) -> ScreenLayout {
        let above = u16::from(self.has_panes || !is_scene);
        let below = u16::from(!self.has_panes && !is_scene);
        let height = self.picture.height.saturating_sub(above + below);
        ScreenLayout::for_lesson_pane(Rect { y: self.picture.y + above, height, ..self.picture })
    }
}

fn split_off_last_rows(area: Rect, rows: u16) -> (Rect, Rect) {
    let upper = Rect { height: area.height.saturating_sub(rows), ..area };
    (upper, Rect { y: upper.bottom(), height: area.height - upper.height, ..area })
}

fn activity_rows(frame: ScreenLayout) -> u16 {
    match frame.height {
        HeightBreakpoint::Short => 0,
        HeightBreakpoint::Middle => 7,
        HeightBreakpoint::Tall => 10,
    }
}

/// Whether the console shows lessons in the layout for an audience.
pub(crate) fn is_presented(model: &Model) -> bool {
    model.is_presenting && !model.is_in_page
}
