//! Draws the Learn screen: the text of a lesson beside the part of the cluster that it describes,
//! or the list of lessons.
//!
//! ```text
//!  2 / 5  The leader dies   Who leads now?   ━━━━━━━━━━━───────────
//!  The leader dies ─────────────────   orders-0 ──────────────── paused at 00:02.1
//!  ✓ 1  The leader dies                OFFSET        0       1       2
//!  ▸ 2  Who leads now?                 ✕ broker 2    ▏0      ▏1      ▏2
//!                                      ◆ broker 3    ▏0      ▏1
//!  The controller chose a copy …
//!  Predict                             Meanwhile ─────────────────────────────────
//!     a  The producer sends it again.  shop       ✕ connection reset, 3 times
//! ```
//! Invariants: the right side is drawn by the code of the other screens. Drawing and keys share
//! [`layout`].

use super::text::{self, RenderedLesson};
use super::{activity, list, update};
use crate::glyphs;
use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::numbers::{format_cluster_time, pluralize};
use crate::overlays::explain;
use crate::pen::{Pen, StyledText, styled, width};
use crate::regions::Target;
use crate::scene::SceneOptions;
use crate::screen::Screen;
use crate::screenshot::{to_svg, without_blank_last_rows};
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::widgets::panel::Panel;
use crate::widgets::styled_text::StyledLine;
use kafkarium_view::lesson_model::{LessonFocus, ShownLessonPart};
use kafkarium_view::{ClusterView, ExplanationSubject, LessonState, LessonView, Measured};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;

/// The areas of a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LessonLayout {
    /// The text with its title, if it has one.
    pub panel: Rect,
    /// The steps of the lesson; no height if there is no room.
    pub steps: Rect,
    pub text: Rect,
    /// The part of the cluster that the lesson describes.
    pub cluster_pane: Rect,
    /// Other events; no height if there is no room.
    pub activity: Rect,
}

/// The areas for a lesson with this many steps.
pub(super) fn layout(frame: ScreenLayout, steps: usize) -> LessonLayout {
    let body = frame.body;
    let none = Rect { height: 0, ..body };
    if frame.width == WidthBreakpoint::Narrow {
        let cluster_pane = (body.height * 2 / 5).clamp(4, 16);
        let panel = Rect { height: body.height.saturating_sub(cluster_pane), ..body };
        let text = Rect { x: panel.x + 1, width: panel.width.saturating_sub(2), ..panel };
        let cluster_pane = Rect { y: panel.bottom(), height: cluster_pane, ..body };
        return LessonLayout { panel, steps: none, text, cluster_pane, activity: none };
    }
    let wide = if frame.width == WidthBreakpoint::Medium { 50 } else { text::MAX_WIDTH + 4 };
    let panel = Rect { width: wide, ..body };
    let inside = Rect {
        x: panel.x + 1,
        y: panel.y + 1,
        width: panel.width.saturating_sub(4),
        height: panel.height.saturating_sub(1),
    };
    let rows = u16::try_from(steps).unwrap_or(u16::MAX).saturating_add(1);
    let has_steps = steps > 1 && rows <= inside.height / 4;
    let steps = Rect { height: if has_steps { rows } else { 0 }, ..inside };
    let text = Rect { y: steps.bottom(), height: inside.height - steps.height, ..inside };
    let right = Rect { x: panel.right() + 1, width: body.width.saturating_sub(wide + 1), ..body };
    let below = activity_rows(frame);
    let cluster_pane = Rect { height: right.height.saturating_sub(below), ..right };
    LessonLayout {
        panel,
        steps,
        text,
        cluster_pane,
        activity: Rect { y: cluster_pane.bottom(), height: below, ..right },
    }
}

fn activity_rows(frame: ScreenLayout) -> u16 {
    match frame.height {
        HeightBreakpoint::Short => 0,
        HeightBreakpoint::Middle => 7,
        HeightBreakpoint::Tall => 10,
    }
}

/// The areas of an open lesson. An incident has no steps, and on a narrow terminal its text needs
/// all rows until the replay.
pub(crate) fn layout_for_lesson(
    model: &Model,
    frame: ScreenLayout,
    lesson: &LessonView,
) -> LessonLayout {
    if model.is_in_page {
        let body = frame.body;
        let none = Rect { height: 0, ..frame.body };
        let is_scene = matches!(lesson.focus, LessonFocus::Scene(..));
        let below = if is_scene { 0 } else { activity_rows(frame) };
        let cluster_pane =
            Rect { x: body.x + 1, y: body.y, width: body.width - 1, height: body.height - below };
        let activity = Rect { y: cluster_pane.bottom(), height: below, ..cluster_pane };
        return LessonLayout { panel: none, steps: none, text: none, cluster_pane, activity };
    }
    if lesson.incident.is_none() {
        let areas = layout(frame, lesson.lesson.scenes.len());
        if !matches!(lesson.focus, LessonFocus::Scene(..)) {
            return areas;
        }
        // The scene shows the other events itself, without their terms.
        let cluster_pane = Rect {
            height: areas.cluster_pane.height + areas.activity.height,
            ..areas.cluster_pane
        };
        return LessonLayout {
            cluster_pane,
            activity: Rect { height: 0, ..areas.activity },
            ..areas
        };
    }
    let areas = layout(frame, 0);
    if frame.width > WidthBreakpoint::Narrow || lesson.is_in_replay() {
        return areas;
    }
    let text = Rect { height: frame.body.height, ..areas.text };
    let cluster_pane = Rect { height: 0, ..areas.cluster_pane };
    LessonLayout { panel: frame.body, text, cluster_pane, ..areas }
}

/// The areas of the open lesson's steps, text, picture and events, in that order.
pub fn lesson_panes(model: &Model) -> Option<[Rect; 4]> {
    let areas = layout_for_lesson(model, model.layout()?, model.view.lesson.as_ref()?);
    Some([areas.steps, areas.text, areas.cluster_pane, areas.activity])
}

/// The frame of the described part, below its title.
pub fn cluster_pane_layout(frame: ScreenLayout, steps: usize) -> ScreenLayout {
    layout_below_title(layout(frame, steps).cluster_pane)
}

pub(crate) fn layout_below_title(stage: Rect) -> ScreenLayout {
    ScreenLayout::for_lesson_pane(Rect {
        y: stage.y + 1,
        height: stage.height.saturating_sub(1),
        ..stage
    })
}

/// What the scene of the open lesson shows; `None` if its picture is something else.
pub fn lesson_scene_options(model: &Model) -> Option<SceneOptions> {
    let lesson = model.view.lesson.as_ref().filter(|_| model.screen == Screen::Learn)?;
    model.scene_options().filter(|_| has_picture(&model.view, lesson))
}

/// The screen that a lesson shows.
pub fn screen_for_focus(focus: &LessonFocus) -> Screen {
    match focus {
        LessonFocus::Cluster | LessonFocus::Scene(..) => Screen::Cluster,
        LessonFocus::Partition(_) => Screen::Partition,
        LessonFocus::Group(_) => Screen::Groups,
        LessonFocus::Quorum => Screen::Quorum,
        LessonFocus::Wire(_) => Screen::Wire,
        LessonFocus::Pipelines => Screen::Pipelines,
    }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(lesson) = &view.lesson else {
        list::draw_lesson_list(pen, &model.learn, frame);
        return;
    };
    let layout = layout_for_lesson(model, frame, lesson);
    if frame.width > WidthBreakpoint::Narrow && !model.is_in_page {
        let panel = Rect { width: layout.text.width + 2, ..layout.panel };
        Panel::new(lesson.lesson.title.as_str()).focused(true).draw(pen, panel);
        draw_steps(pen, lesson, layout.steps);
    }
    match (model.is_in_page, lesson.is_in_replay()) {
        (true, _) => {}
        (false, true) => draw_replay_text(pen, view, lesson, layout.text),
        (false, false) => draw_text(pen, lesson, model.learn.scroll, layout.text),
    }
    if layout.cluster_pane.height > 0 {
        draw_cluster_pane(pen, model, view, lesson, layout.cluster_pane);
    }
    if layout.activity.height > 1 {
        activity::draw_client_activity(pen, view, layout.activity);
    }
}

/// The steps of the lesson, with the finished ones.
fn draw_steps(pen: &mut Pen<'_>, lesson: &LessonView, area: Rect) {
    let theme = pen.theme;
    for ((at, scene), y) in lesson.lesson.scenes.iter().enumerate().zip(area.y..area.bottom()) {
        let (glyph, role) = match at.cmp(&lesson.scene) {
            std::cmp::Ordering::Less => (glyphs::DONE, ColorRole::Dim),
            std::cmp::Ordering::Equal => ("▸", ColorRole::Focus),
            std::cmp::Ordering::Greater => (" ", ColorRole::Faint),
        };
        let style = if at == lesson.scene { theme.bold(role) } else { theme.fg(role) };
        let done = if at < lesson.scene { theme.fg(ColorRole::Sync) } else { style };
        pen.draw_text(area.x, y, 1, glyph, done);
        pen.draw_text(
            area.x + 2,
            y,
            area.width.saturating_sub(2),
            &format!("{}  {}", at + 1, scene.title),
            style,
        );
    }
}

/// What `w` shows at this moment of an incident's replay, in rows of a width.
pub fn replay_rows(
    theme: &Theme,
    view: &ClusterView,
    lesson: &LessonView,
    cells: u16,
) -> Vec<StyledLine> {
    let subject = ExplanationSubject::for_focus(&lesson.focus);
    let question = view.explanation.as_ref().map_or("", |explanation| &explanation.question);
    let mut rows = vec![vec![
        styled(" Why? ", theme.badge_style(ColorRole::Focus)),
        styled(format!(" {question}"), theme.bold(ColorRole::Text)),
    ]];
    // Without a border, the lines have its columns too.
    rows.extend(explain::build_lines(theme, &subject, view, cells.saturating_add(4)));
    rows
}

/// The explanation of the replay, and below it the sentence to remember.
fn draw_replay_text(pen: &mut Pen<'_>, view: &ClusterView, lesson: &LessonView, area: Rect) {
    let takeaway = RenderedLesson::new(lesson, pen.theme, area.width).rows;
    let mut rows = replay_rows(pen.theme, view, lesson, area.width);
    rows.truncate(usize::from(area.height).saturating_sub(takeaway.len() + 1));
    rows.push(Vec::new());
    for (row, y) in rows.iter().chain(&takeaway).zip(area.y..area.bottom()) {
        pen.draw_styled(area.x, y, area.width, row);
    }
}

/// The text, from a row on.
fn draw_text(pen: &mut Pen<'_>, lesson: &LessonView, scroll: usize, area: Rect) {
    let text = RenderedLesson::new(lesson, pen.theme, area.width);
    let below = text.rows.len().saturating_sub(scroll + usize::from(area.height));
    for ((at, row), y) in text.rows.iter().enumerate().skip(scroll).zip(area.y..area.bottom()) {
        if text
            .chosen
            .is_some_and(|chosen| (text.choices[chosen].0..text.choices[chosen].1).contains(&at))
        {
            pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Selection);
        }
        pen.draw_styled(area.x, y, area.width, row);
    }
    if below > 0 {
        let y = area.bottom().saturating_sub(1);
        pen.clear(Rect { y, height: 1, ..area }, ThemeBackgroundRole::Canvas);
        pen.draw_keys(area.x, y, area.width, &[(glyphs::ENTER, "more")]);
    }
}

/// The described part, with its name and whether time passes.
fn draw_cluster_pane(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    area: Rect,
) {
    let theme = pen.theme;
    let name = match &lesson.focus {
        LessonFocus::Cluster => "The cluster".to_owned(),
        LessonFocus::Partition(name) => name.to_string(),
        LessonFocus::Group(name) => format!("Group {name}"),
        LessonFocus::Scene(topic, _) => format!("Topic {topic}"),
        LessonFocus::Quorum => "The quorum".to_owned(),
        LessonFocus::Wire(_) => "Messages".to_owned(),
        LessonFocus::Pipelines => "Producers and consumers".to_owned(),
    };
    let time = match (lesson.stopped_at_ms, view.host.world.is_some()) {
        (_, false) => "live".to_owned(),
        (Some(at_ms), true) if !lesson.is_away => {
            format!("paused at {}", format_cluster_time(view, at_ms, 3))
        }
        _ => "time runs".to_owned(),
    };
    let mut title = vec![styled(name, theme.bold(ColorRole::Text))];
    title.extend(
        loss_notice(view, lesson)
            .map(|text| styled(format!("  {text}"), theme.bold(ColorRole::Dead))),
    );
    let time = [styled(time, theme.fg(ColorRole::Dim))];
    pen.draw_titled_rule(area.x, area.right().saturating_sub(1), area.y, &title, &time);
    draw_embedded_screen(pen, model, view, lesson, layout_below_title(area));
}

/// How many acknowledged records were lost, if any were. A picture of something else must not hide
/// that.
pub(super) fn loss_notice(view: &ClusterView, lesson: &LessonView) -> Option<String> {
    if lesson.awaits_prediction() || lesson.conceals_cause() {
        return None;
    }

    let of_ledger = view.ledger.map(|ledger| Measured::Current(ledger.lost));
    let lost = view
        .health
        .lost
        .as_ref()
        .map(|lost| lost.count)
        .or(of_ledger)
        .filter(|lost| lost.value() > Some(0))?;
    Some(format!(
        "{} {} lost",
        glyphs::DEAD,
        lost.format(|count| pluralize(count, "acknowledged record"))
    ))
}

/// Whether the lesson has begun, so that there is something to show.
fn has_picture(view: &ClusterView, lesson: &LessonView) -> bool {
    let awaits_topic = view.health.no_topics
        && matches!(lesson.focus, LessonFocus::Partition(_) | LessonFocus::Scene(..));
    (lesson.scene > 0 && !awaits_topic)
        || lesson.incident.is_some()
        || lesson.is_away
        || lesson.pages.iter().any(|page| matches!(page.part, ShownLessonPart::Command { .. }))
}

/// The described part.
pub(super) fn draw_embedded_screen(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    inner: ScreenLayout,
) {
    let theme = pen.theme;
    if !has_picture(view, lesson) {
        let brokers = view.brokers.len() as u64;
        let are = if brokers == 1 { "is" } else { "are" };
        let text = format!("{} {are} about to start.", pluralize(brokers, "broker"));
        let keys = Vec::from_iter((!model.is_picture_only).then_some((glyphs::ENTER, "begins")));
        let cells = width(&text) + if keys.is_empty() { 0 } else { 2 + pen.keys_width(&keys) };
        let area = inner.body;
        let y = area.y + area.height / 2;
        let x = area.x + area.width.saturating_sub(cells) / 2;
        let x = pen.draw_text(x, y, area.width, &text, theme.fg(ColorRole::Dim)) + 2;
        pen.draw_keys(x, y, area.right().saturating_sub(x), &keys);
        return;
    }
    let draw = |pen: &mut Pen<'_>, model, view: &ClusterView, inner| {
        let before = pen.regions.as_ref().map_or(0, |regions| regions.0.len());
        (screen_for_focus(&lesson.focus).spec().draw)(pen, model, view, inner);

        // The lists and keys of that screen do not work in a lesson. Those of brokers do.
        if let Some(regions) = &mut pen.regions {
            let added = regions.0.split_off(before);
            regions.0.extend(
                added.into_iter().filter(|(_, target)| matches!(target, Target::BrokerKey(..))),
            );
        }
    };
    if !lesson.awaits_prediction() {
        return draw(pen, model, view, inner);
    }
    // A truncation that is yet to come would answer the question.
    let mut view = view.clone();
    if let Some(partition) = &mut view.partition_detail {
        partition.truncation.take_if(|truncation| truncation.at_ms.is_none());
        partition.replicas.iter_mut().for_each(|replica| replica.diverges_at = None);
    }
    draw(pen, model, &view, inner);
}

/// Only the described part of a lesson's cluster, for a handout. The model has to be in presenter
/// mode, whose views fit the whole area.
pub fn lesson_picture_svg(model: &Model) -> String {
    let frame = ScreenLayout::for_lesson_pane(model.area);
    if let Some(scene) = model.scene(&model.view, frame) {
        return scene.to_svg(&model.theme);
    }
    let mut buffer = Buffer::empty(model.area);
    let mut pen = Pen::new(&mut buffer, &model.theme);
    pen.clear(model.area, ThemeBackgroundRole::Canvas);
    if let Some(lesson) = &model.view.lesson {
        draw_embedded_screen(&mut pen, model, &model.view, lesson, frame);
    }
    to_svg(&without_blank_last_rows(buffer), &model.theme)
}

/// `2 / 5  The leader dies   Who leads now? ━━━━━━───`, in the row of the headline.
pub(crate) fn draw_headline(pen: &mut Pen<'_>, lesson: &LessonView, frame: ScreenLayout) {
    let theme = pen.theme;
    let x = frame.area.x + u16::from(frame.width != WidthBreakpoint::Narrow);
    let y = frame.headline;
    let end = frame.area.right() - 1;
    if let Some(phase) = lesson.incident {
        let (chip, role) = if phase.conceals_cause() {
            (" INCIDENT ", ColorRole::Dead)
        } else {
            (" SOLVED ", ColorRole::Sync)
        };
        let pieces = [
            styled(chip, theme.badge_style(role)),
            styled(format!(" {}", lesson.lesson.title), theme.bold(ColorRole::Text)),
            styled(format!("   seed {}", lesson.lesson.seed), theme.fg(ColorRole::Dim)),
        ];
        pen.draw_styled(x, y, end.saturating_sub(x), &pieces);
        return;
    }
    let step = lesson.scene + 1;
    let steps = lesson.lesson.scenes.len();
    let title = lesson.lesson.scenes.get(lesson.scene).map_or("", |scene| scene.title.as_str());
    let mut pieces: Vec<StyledText<'_>> =
        vec![styled(format!(" {step} / {steps} "), theme.badge_style(ColorRole::Focus))];
    if lesson.is_away {
        pieces.push(styled(" You are elsewhere.", theme.bold(ColorRole::Lag)));
        pieces.push(styled(" →", theme.bold(ColorRole::Focus)));
        pieces.push(styled(" returns to the lesson, as it was.", theme.fg(ColorRole::Text)));
    } else {
        pieces.push(styled(format!(" {title}"), theme.bold(ColorRole::Text)));
        let (right, answered) = lesson.score;
        if answered > 0 {
            pieces
                .push(styled(format!("   {right} of {answered} right"), theme.fg(ColorRole::Dim)));
        }
    }
    let at = pen.draw_styled(x, y, end.saturating_sub(x), &pieces) + 3;
    let (played, beats) = lesson.progress;
    let cells = end.saturating_sub(at).min(40);
    if cells >= 12 && !lesson.is_away {
        let done =
            u16::try_from(usize::from(cells) * played / beats.max(1)).unwrap_or(cells).min(cells);
        let after = pen.draw_repeated_glyph(at, y, done, "━", theme.fg(ColorRole::Focus));
        pen.draw_repeated_glyph(after, y, cells - done, "─", theme.fg(ColorRole::Line));
    }
}

/// The letters of the answers and their label, while a question waits on the screen.
pub(crate) fn answer_keys(model: &Model) -> Option<(String, &'static str)> {
    let lesson = model
        .view
        .lesson
        .as_ref()
        .filter(|_| model.screen == Screen::Learn && !model.is_in_page)?;
    if lesson.state != LessonState::Asking
        || lesson.is_away
        || !update::shows_choices(model, lesson)
    {
        return None;
    }
    let label = if lesson.conceals_cause() { "choose" } else { "predict" };
    Some((text::choice_keys(model.learn.choice_count(lesson)), label))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::TimelineHeight;

    #[test]
    fn nothing_overlaps_at_any_size() {
        for (columns, rows) in [(60, 16), (80, 24), (100, 30), (120, 36), (160, 45), (200, 60)] {
            for steps in [1, 5, 9] {
                let frame =
                    ScreenLayout::new(Rect::new(0, 0, columns, rows), TimelineHeight::Usual)
                        .expect("large enough");
                let layout = layout(frame, steps);
                let context = format!("{columns}x{rows} {steps} {layout:?}");
                assert!(layout.text.height >= 6 && layout.cluster_pane.height >= 4, "{context}");
                assert!(layout.panel.intersection(layout.cluster_pane).is_empty(), "{context}");
                assert!(layout.cluster_pane.intersection(layout.activity).is_empty(), "{context}");
                assert!(layout.activity.bottom() <= frame.body.bottom(), "{context}");
                assert!(layout.steps.intersection(layout.text).is_empty(), "{context}");
                assert!(layout.panel.union(layout.text) == layout.panel, "{context}");
            }
        }
    }
}
