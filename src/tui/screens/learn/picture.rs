//! The picture of a lesson: the scene, or another screen of the console.
//!
//! Invariants: the code of those screens draws it. The picture of a topic reports only the losses
//! of that topic, and any other picture names the topic.

use super::layout::{LessonLayout, is_presented};
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::numbers::{format_cluster_time, pluralize};
use crate::pen::{Pen, styled, width};
use crate::regions::Target;
use crate::scene::{Scene, SceneOptions, is_audit_reader, shown_losses};
use crate::screen::Screen;
use crate::screenshot::{to_svg, without_blank_last_rows};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_lessons::ScriptedTopic;
use kafkarium_view::lesson_model::{LessonFocus, ShownLessonPart};
use kafkarium_view::{BrokerId, BrokerState, ClusterView, LessonView, PartitionName};
use ratatui::buffer::Buffer;
use ratatui::layout::{Constraint, Margin, Rect};

/// With fewer rows, nothing is drawn.
const PICTURE_ROWS_MIN: u16 = 4;
/// An older error of a client belongs to an earlier page.
const CURRENT_ERROR_MS: u64 = 1_500;

impl Model {
    /// Whether a lesson is shown without the console's header, tabs and timeline.
    pub(crate) fn shows_plain_page(&self) -> bool {
        let Some(lesson) = &self.view.lesson else { return false };
        let needs_console = lesson.is_hands_on() || self.past.is_some();
        self.screen == Screen::Learn && (!needs_console || is_presented(self))
    }

    /// Whether the picture of a lesson is shown, and the learner only watches it.
    pub(crate) fn is_watching_lesson(&self) -> bool {
        self.screen == Screen::Learn
            && self.view.lesson.as_ref().is_some_and(|lesson| !lesson.is_hands_on())
    }

    /// The broker that a picture marks as selected. A lesson marks none until keys can act on it.
    pub(crate) fn marked_broker(&self) -> Option<BrokerId> {
        if self.is_watching_lesson() { None } else { self.cluster.broker }
    }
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

/// Whether the lesson has nothing to show yet but its brokers.
fn has_only_brokers(view: &ClusterView, lesson: &LessonView) -> bool {
    let has_commands =
        lesson.pages.iter().any(|page| matches!(page.part, ShownLessonPart::Command { .. }));
    let is_starting = view.brokers.iter().all(|card| card.state == BrokerState::Starting);
    let awaits_partition = |name: &PartitionName| match ScriptedTopic::of(lesson, &name.topic) {
        ScriptedTopic::Created => view.health.no_topics,
        ScriptedTopic::CreatedLater => {
            view.partition_detail.as_ref().is_none_or(|detail| detail.name != *name)
        }
        ScriptedTopic::Missing => false,
    };
    let awaits_topic = (view.health.no_topics && is_starting)
        || matches!(&lesson.focus, LessonFocus::Partition(name) if awaits_partition(name));
    let is_first_page = lesson.scene == 0 && !has_commands && !lesson.is_away;
    lesson.incident.is_none() && (is_first_page || awaits_topic)
}

/// What the scene of the open lesson shows; `None` if its picture is something else.
pub fn lesson_scene_options(model: &Model) -> Option<SceneOptions> {
    let lesson = model.view.lesson.as_ref()?;
    if model.screen != Screen::Learn {
        return None;
    }

    // No topic has an empty name.
    let without_topic = has_only_brokers(&model.view, lesson).then(|| SceneOptions {
        partition: PartitionName::new("", 0),
        layers: Vec::new(),
        selected_broker: model.marked_broker(),
        reduced_motion: true,
    });
    model.scene_options().or(without_topic)
}

/// The scene of the open lesson at its place; `None` if its picture is something else.
pub(super) fn placed_scene(
    model: &Model,
    view: &ClusterView,
    layout: LessonLayout,
) -> Option<Scene> {
    let area = layout.picture_frame(true).body.inner(Margin::new(1, 0));
    Some(Scene::new(view, &lesson_scene_options(model)?, area))
}

pub(super) fn draw_picture(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    layout: LessonLayout,
) {
    let area = layout.picture;
    if area.height < PICTURE_ROWS_MIN {
        return;
    }

    if layout.has_panes {
        draw_pane_title(pen, view, lesson, area);
    } else if let Some(notice) = loss_notice(view, lesson) {
        pen.draw_text(area.x + 1, area.y, area.width - 1, &notice, pen.theme.bold(ColorRole::Dead));
    }

    match placed_scene(model, view, layout) {
        Some(scene) => scene.draw(pen),
        None => draw_embedded_screen(pen, model, view, lesson, layout.picture_frame(false)),
    }

    // A screen with few rows may have drawn below them.
    pen.clear(layout.text, ThemeBackgroundRole::Canvas);
}

/// The name of the picture, and whether time passes.
fn draw_pane_title(pen: &mut Pen<'_>, view: &ClusterView, lesson: &LessonView, area: Rect) {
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
    if let Some(notice) = loss_notice(view, lesson) {
        title.push(styled(format!("  {notice}"), theme.bold(ColorRole::Dead)));
    }
    let time = [styled(time, theme.fg(ColorRole::Dim))];
    pen.draw_titled_rule(area.x, area.right().saturating_sub(1), area.y, &title, &time);
}

/// How many acknowledged records were lost, if any were. A scene reports that itself.
fn loss_notice(view: &ClusterView, lesson: &LessonView) -> Option<String> {
    let lost = shown_losses(view)?;
    let (count, topics) = match &lesson.focus {
        LessonFocus::Scene(..) => return None,
        LessonFocus::Partition(name) => (lost.in_topic(&name.topic)?, name.topic.to_string()),
        _ => (lost.count, lost.describe_topics()),
    };
    let records = count.format(|count| pluralize(count, "acknowledged record"));
    Some(format!("{} {topics}: {records} lost", glyphs::DEAD))
}

/// A view without keys for faults, and with only the errors that the lesson's clients get now.
fn without_distractions(view: &ClusterView) -> ClusterView {
    let mut reduced = view.clone();
    reduced.host.can.faults = false;
    reduced.health.client_errors.retain(|error| {
        let is_current = view.at_ms < error.last_ms + CURRENT_ERROR_MS && !error.has_recovered;
        is_current && !is_audit_reader(&error.key.client)
    });
    reduced
}

/// Draws the screen of the console that the lesson has in focus, as its picture.
fn draw_embedded_screen(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    lesson: &LessonView,
    frame: ScreenLayout,
) {
    let shown_group = view.groups.as_ref().and_then(|groups| groups.detail.as_ref());
    if let LessonFocus::Group(name) = &lesson.focus
        && shown_group.is_none_or(|group| group.name != *name)
        && model.is_watching_lesson()
    {
        let text = format!("There is no group {name}.");
        let row = frame.body.centered(Constraint::Length(width(&text)), Constraint::Length(1));
        pen.draw_text(row.x, row.y, row.width, &text, pen.theme.fg(ColorRole::Dim));
        return;
    }

    let reduced = model.is_watching_lesson().then(|| without_distractions(view));

    let before = pen.regions.as_ref().map_or(0, |regions| regions.0.len());
    (screen_for_focus(&lesson.focus).spec().draw)(
        pen,
        model,
        reduced.as_ref().unwrap_or(view),
        frame,
    );

    // The lists and keys of that screen do not work in a lesson. Those of brokers do.
    if let Some(regions) = &mut pen.regions {
        let added = regions.0.split_off(before);
        regions.0.extend(
            added.into_iter().filter(|(_, target)| matches!(target, Target::BrokerKey(..))),
        );
    }
}

/// Only the picture, in the whole area of a model, for a handout.
pub fn lesson_picture_svg(model: &Model) -> String {
    let layout = LessonLayout {
        text: Rect::ZERO,
        picture: model.area,
        activity: Rect::ZERO,
        has_panes: false,
    };
    if let Some(scene) = placed_scene(model, &model.view, layout) {
        return scene.to_svg(&model.theme);
    }

    let mut buffer = Buffer::empty(model.area);
    let mut pen = Pen::new(&mut buffer, &model.theme);
    pen.clear(model.area, ThemeBackgroundRole::Canvas);
    if let Some(lesson) = &model.view.lesson {
        draw_picture(&mut pen, model, &model.view, lesson, layout);
    }
    to_svg(&without_blank_last_rows(buffer), &model.theme)
}
