//! Draws the Learn screen: a page of a lesson, an incident, or the list of lessons.
//!
//! ```text
//!  The zombie leader · One offset, two records              ━━━━──── 4/8
//!  (picture)
//!
//!  $ produce orders --value two --acks all
//!    Sent 1 record to orders-0 at offset 1
//!
//!  Now two different records have offset 1.
//! ```
//! Not here: the areas (`layout`), the picture (`picture`), and the text of a page (`page`).

use super::layout::LessonLayout;
use super::page::PageText;
use super::steps::step_position;
use super::text::{self, RenderedLesson};
use super::{activity, list, picture, update};
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::overlays::explain;
use crate::pen::{Pen, StyledText, styled, styled_width};
use crate::screen::Screen;
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::widgets::panel::Panel;
use crate::widgets::styled_text::StyledLine;
use crate::{attached, glyphs};
use kafkarium_faults::{CLIENTS, FaultKind};
use kafkarium_view::{
    BrokerId, BrokerState, ClusterView, ExplanationSubject, LessonState, LessonView, ViewTimeMode,
};
use ratatui::layout::Rect;

/// The width of the bar that shows the progress in a lesson.
const PROGRESS_CELLS: usize = 8;

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(lesson) = &view.lesson else {
        list::draw_lesson_list(pen, &model.learn, frame);
        return;
    };
    let page = PageText::in_frame(model, frame, lesson);
    let layout =
        page.as_ref().map_or_else(|| LessonLayout::new(model, frame, lesson), |page| page.layout);

    picture::draw_picture(pen, model, view, lesson, layout);
    if layout.activity.height > 1 {
        activity::draw_client_activity(pen, view, layout.activity);
    }
    if model.is_in_page {
        return;
    }

    if layout.has_panes && frame.width > WidthBreakpoint::Narrow {
        let panel = Rect { width: layout.text.width + 2, ..frame.body };
        Panel::new(lesson.lesson.title.as_str()).focused(true).draw(pen, panel);
    }
    match page {
        Some(page) => page.draw(pen, model, lesson),
        None if lesson.is_in_replay() => draw_replay_text(pen, view, lesson, layout.text),
        None => draw_incident_text(pen, lesson, model.learn.scroll, layout.text),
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

/// The text of an incident, from a row on.
fn draw_incident_text(pen: &mut Pen<'_>, lesson: &LessonView, scroll: usize, area: Rect) {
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

pub(super) fn step_title(lesson: &LessonView) -> &str {
    lesson.lesson.scenes.get(lesson.scene).map_or("", |scene| scene.title.as_str())
}

/// Draws the titles of the lesson and of its step, and its progress, in the row of the headline.
pub(crate) fn draw_title(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    let y = frame.headline;
    let x = frame.area.x + 1;
    let mut end = frame.area.right() - 1;

    if !model.is_picture_only {
        let mut pieces = Vec::new();
        if model.shows_plain_page() {
            pen.set_background(Rect { y, height: 1, ..frame.area }, ThemeBackgroundRole::Raised);
            pieces = cluster_pieces(theme, view, lesson, frame);
        }
        if lesson.incident.is_none() && !lesson.is_away {
            pieces.extend(progress_pieces(theme, lesson));
        }
        end = pen.draw_styled_right(x, end, y, &pieces).saturating_sub(1);
    }

    let cells = end.saturating_sub(x);
    pen.draw_styled(x, y, cells, &title_pieces(theme, lesson, cells));
}

fn title_pieces<'a>(theme: &Theme, lesson: &'a LessonView, cells: u16) -> Vec<StyledText<'a>> {
    let title = &lesson.lesson.title;
    if let Some(phase) = lesson.incident {
        let (chip, role) = if phase.conceals_cause() {
            (" INCIDENT ", ColorRole::Dead)
        } else {
            (" SOLVED ", ColorRole::Sync)
        };
        return vec![
            styled(chip, theme.badge_style(role)),
            styled(format!(" {title}"), theme.bold(ColorRole::Text)),
            styled(format!("   seed {}", lesson.lesson.seed), theme.fg(ColorRole::Dim)),
        ];
    }
    if lesson.is_away {
        return vec![
            styled("You are elsewhere.", theme.bold(ColorRole::Lag)),
            styled(" →", theme.bold(ColorRole::Focus)),
            styled(" returns to the lesson, as it was.", theme.fg(ColorRole::Text)),
        ];
    }

    let step = styled(step_title(lesson), theme.bold(ColorRole::Text));
    let both = vec![styled(format!("{title} · "), theme.fg(ColorRole::Dim)), step.clone()];
    if step_title(lesson) != title && styled_width(&both) <= cells { both } else { vec![step] }
}

/// What a page keeps of the header: the name or address of real brokers, and the reader's pause.
fn cluster_pieces(
    theme: &Theme,
    view: &ClusterView,
    lesson: &LessonView,
    frame: ScreenLayout,
) -> Vec<StyledText<'static>> {
    let mut pieces = attached::access_mode_badge(view, theme, frame);
    if view.host.world.is_none() && view.host.attached.is_none() {
        pieces.push(match reachable_address(view) {
            Some(address) => styled(format!("{address}  "), theme.fg(ColorRole::Client)),
            None => styled("no broker answers  ", theme.fg(ColorRole::Dead)),
        });
    }

    let should_run = matches!(lesson.state, LessonState::Running(_)) || view.host.world.is_none();
    if should_run && matches!(view.clock, ViewTimeMode::Paused { .. }) {
        pieces.push(styled(format!("{} paused  ", glyphs::HALTED), theme.bold(ColorRole::Lag)));
    }
    pieces
}

/// The address of the first broker that answers clients. A fenced broker comes last, because its
/// metadata can be old.
fn reachable_address(view: &ClusterView) -> Option<&str> {
    let card = view
        .brokers
        .iter()
        .filter(|card| card.state.is_responsive() && !is_cut_off_from_clients(view, card.id))
        .min_by_key(|card| card.state != BrokerState::Running)?;

    let port = format!(":{}", card.port);
    view.host.bootstrap_servers.split(',').find(|address| address.ends_with(&port))
}

fn is_cut_off_from_clients(view: &ClusterView, broker: BrokerId) -> bool {
    view.faults
        .iter()
        .filter(|fault| matches!(fault.kind, FaultKind::LinkCut | FaultKind::LinkHold))
        .flat_map(|fault| &fault.links)
        .any(|link| *link == (broker, CLIENTS) || *link == (CLIENTS, broker))
}

/// `━━━━──── 4/8`, and the score while an answer is shown.
fn progress_pieces(theme: &Theme, lesson: &LessonView) -> Vec<StyledText<'static>> {
    let dim = theme.fg(ColorRole::Dim);
    let mut pieces = Vec::new();
    if let (right, answered @ 1..) = lesson.score
        && lesson.pages.last().is_some_and(|page| page.is_revealed)
    {
        pieces.push(styled(format!("{right} of {answered} right  "), dim));
    }

    let (step, steps) = step_position(lesson);
    let (played, all) = lesson.progress;
    let done = (PROGRESS_CELLS * played / all.max(1)).min(PROGRESS_CELLS);
    pieces.extend([
        styled("━".repeat(done), theme.fg(ColorRole::Focus)),
        styled("─".repeat(PROGRESS_CELLS - done), theme.fg(ColorRole::Faint)),
        styled(format!(" {step}/{steps}"), dim),
    ]);
    pieces
}

/// The letters of the answers and their label, while a question waits on the screen.
pub(crate) fn answer_keys(model: &Model) -> Option<(String, &'static str)> {
    if model.screen != Screen::Learn || model.is_in_page {
        return None;
    }

    let lesson = model.view.lesson.as_ref()?;
    if lesson.state != LessonState::Asking
        || lesson.is_away
        || !update::shows_choices(model, lesson)
    {
        return None;
    }

    let label = if lesson.conceals_cause() { "choose" } else { "predict" };
    Some((text::choice_keys(model.learn.choice_count(lesson)), label))
}
