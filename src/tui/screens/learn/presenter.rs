//! A lesson for an audience: its page with the presenter's keys, or a slide with its caption.
//!
//! Invariant: the picture has the same place on all slides of a lesson.
//!
//! Not here: the text of a page (`page`), and the choice of a caption (`captions`).

use super::captions::slide_captions;
use super::layout::LessonLayout;
use super::page::PageText;
use super::picture::draw_picture;
use super::steps::step_position;
use super::text::choice_keys;
use super::update::continues_after;
use super::view::{draw_title, step_title};
use crate::key_binding::label_if;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::pen::{Pen, width, wrap};
use crate::screenshot::SVG_TEXT_SCALE;
use crate::theme::ColorRole;
use crate::widgets::large_text::draw_enlarged_line;
use crate::{glyphs, headline, notices};
use kafkarium_view::{ClusterView, LessonState, LessonView};
use ratatui::layout::{Margin, Rect};
use ratatui::style::Style;

/// The lines for the cluster's headline, which stands in for a missing caption.
const HEADLINE_LINES: u16 = 3;

/// Draws the lesson in place of the whole console.
pub(crate) fn draw_presenter_mode(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    frame: ScreenLayout,
) {
    if lesson.running_screenshot().is_some() {
        draw_slide(pen, model, view, lesson, frame.area);
        return;
    }

    let Some(page) = PageText::in_frame(model, frame, lesson) else { return };
    draw_title(pen, model, view, lesson, frame);
    draw_picture(pen, model, view, lesson, page.layout);
    page.draw(pen, model, lesson);

    // A talk on real brokers can begin with a warning about its script.
    let is_live_start = view.host.world.is_none() && step_position(lesson).0 == 1;
    if (lesson.allows_experiments || is_live_start) && lesson.incident.is_none() {
        notices::draw(pen, model, frame.message);
    }
    if !model.is_picture_only {
        draw_key_hints(pen, model, lesson, &page, frame.area);
    }
}

/// A title or a caption, wrapped into lines.
struct SlideText {
    lines: Vec<String>,
    /// The cells that a letter takes in each direction.
    scale: u16,
}

impl SlideText {
    /// In letters of this scale if they fit into `room`, or else in normal ones.
    fn new(text: &str, room: Rect, scale: u16) -> SlideText {
        let large = SlideText { lines: wrap(text, room.width / scale), scale };
        if large.height() <= room.height {
            large
        } else {
            SlideText { lines: wrap(text, room.width), scale: 1 }
        }
    }

    fn height(&self) -> u16 {
        u16::try_from(self.lines.len()).unwrap_or(u16::MAX).saturating_mul(self.scale)
    }

    fn draw(&self, pen: &mut Pen<'_>, area: Rect, style: Style) {
        for (line, y) in self.lines.iter().zip((area.y..area.bottom()).step_by(self.scale.into())) {
            if self.scale == 1 {
                pen.draw_text(area.x, y, width(line), line, style);
            } else {
                draw_enlarged_line(pen, Rect { y, height: self.scale, ..area }, line, style);
            }
        }
    }
}

/// Draws the title of the step, the picture, and a caption: that of the running line, or else the
/// cluster's headline.
fn draw_slide(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    area: Rect,
) {
    let theme = pen.theme;
    let scale = if pen.svg_texts.is_some() { SVG_TEXT_SCALE } else { 1 };
    let inside = Rect { height: area.height - 1, ..area.inner(Margin::new(2, 0)) };
    let title = SlideText::new(step_title(lesson), Rect { height: scale, ..inside }, scale);
    title.draw(pen, Rect { height: scale + 1, ..inside }, theme.bold(ColorRole::Text));

    let room = Rect { height: area.height / 3, ..inside };
    let captions: Vec<_> = lesson.lesson.scenes.iter().flat_map(slide_captions).collect();
    let running = lesson.running_line().map(|line| line.number);
    let caption = match captions.iter().find(|(line, _)| Some(*line) == running) {
        Some((_, text)) if !text.is_empty() => SlideText::new(text, room, scale),
        _ => SlideText::new(&headline::cluster_headline(view).to_text(), room, scale),
    };

    // Every slide has the rows of the highest caption.
    let heights = captions.iter().map(|(_, text)| match text.as_str() {
        "" => HEADLINE_LINES * scale,
        text => SlideText::new(text, room, scale).height(),
    });
    let top = inside.y + scale + 1;
    let shared_rows = inside.bottom() - top;
    let rows = heights.max().unwrap_or(0).min(room.height).max(caption.height()).min(shared_rows);

    let picture = Rect { y: top, height: shared_rows - rows, ..area };
    let text = Rect { y: picture.bottom(), height: rows, ..inside };
    draw_picture(
        pen,
        model,
        view,
        lesson,
        LessonLayout { text, picture, activity: Rect::ZERO, has_panes: false },
    );
    caption.draw(pen, text, theme.fg(ColorRole::Text));
}

/// The last row: those keys of the presenter that have an effect now.
fn draw_key_hints(
    pen: &mut Pen<'_>,
    model: &Model,
    lesson: &LessonView,
    page: &PageText,
    area: Rect,
) {
    let next = model.learn.next_title.as_ref().map(|title| format!("next: {title}"));
    let forward = match (&lesson.state, &next) {
        // Real brokers cannot be hurried.
        (LessonState::Running(_), _) => label_if(model.view.host.world.is_some(), "continue"),
        _ if page.has_next_part() => "continue",
        (LessonState::Waiting, _) => "continue",
        (LessonState::Asking, _) => "show the answer",
        (LessonState::Finished, Some(next)) => next,
        (LessonState::Finished, None) => label_if(continues_after(model, lesson), "continue"),
        (LessonState::Broken(_), _) => "",
    };
    let back = label_if(lesson.can_go_back || page.part > 0, "back");

    let letters = choice_keys(model.learn.choice_count(lesson));
    let mut keys = match lesson.state {
        LessonState::Asking if model.learn.votes.choice_being_counted(lesson).is_some() => {
            vec![("0–9", "hands"), (glyphs::ENTER, "next choice"), ("Esc", "all counted")]
        }
        LessonState::Asking if !page.has_next_part() => vec![
            (letters.as_str(), "choose"),
            (glyphs::ENTER, forward),
            ("#", "count hands"),
            ("←", back),
            ("P", "leave"),
            ("Ctrl-↑ Ctrl-↓", "size"),
        ],
        _ => vec![
            (glyphs::ENTER, forward),
            ("←", back),
            ("P", "leave presenter"),
            ("Ctrl-↑ Ctrl-↓", "bigger, smaller"),
        ],
    };
    if model.can_end_command() {
        keys.insert(0, ("Space", "end the command"));
    }
    keys.retain(|(_, label)| !label.is_empty());

    pen.draw_keys(area.x + 1, area.bottom() - 1, area.width - 1, &keys);
}
