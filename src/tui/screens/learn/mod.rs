//! The Learn screen: a lesson with a picture of the cluster on which it runs.

mod activity;
mod captions;
mod help;
mod keys;
mod layout;
pub mod list;
mod page;
mod picture;
pub(crate) mod presenter;
mod sequel;
mod state;
mod steps;
pub mod text;
mod update;
mod view;
pub mod votes;

pub use layout::LessonLayout;
pub use page::{PageText, is_echo};
pub use picture::{lesson_picture_svg, lesson_scene_options, screen_for_focus};
pub use state::{LearnScreen, LessonScores};
pub use steps::step_position;
pub use update::space_turns_page;
pub use view::replay_rows;

pub(crate) use layout::is_presented;
pub(crate) use update::open_lesson;
pub(crate) use view::{answer_keys, draw_title};

use super::{ScreenSpec, wire};
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::overlays::menu::Actions;
use crate::screen::Screen;
use crate::update::changes;
use kafkarium_view::ExplanationSubject;

/// The name, keys and handlers of the Learn screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Learn",
    tab: key_binding("9", "lessons", |model| super::show_screen(model, Screen::Learn))
        .with_commands(&["learn"]),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    request: |model, want| {
        if model.view.lesson.is_some() {
            // A lesson shows the status of its clients. The scene requests other messages.
            (wire::SPEC.request)(model, want);
            (model.displayed_screen().spec().request)(model, want);
        }
        if let Some(lesson) = model.view.lesson.as_ref().filter(|lesson| lesson.is_in_replay()) {
            want.explain.get_or_insert_with(|| ExplanationSubject::for_focus(&lesson.focus));
        }
    },
    on_view: update::on_view,
    on_cluster_change: |model| model.learn.reset_lesson_state(),
    on_key: update::on_key,
    actions: |model| match model.view.lesson {
        Some(_) => changes::broker_and_partition_actions(model),
        None => Actions::default(),
    },
    on_move: update::on_move,
    on_click: update::on_click,
    draw: view::draw,
    ..super::DEFAULTS
};
