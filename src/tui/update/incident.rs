//! The reply to a key that a lesson or an unsolved incident has turned off.

use super::changes::selected_broker;
use super::toasts::show_toast;
use crate::headline::sentence::HeadlineSeverity;
use crate::key_binding::{KeyBinding, KeyBindingRequirement};
use crate::model::Model;
use crate::screen::Screen;
use kafkarium_view::LessonView;

/// Shows why a key has no effect, if a lesson or an incident is the reason.
pub(super) fn explain_unavailable_key(model: &mut Model, binding: &KeyBinding) {
    use KeyBindingRequirement::{Change, Demo, Faults, Frames, Past, Rewind, Step};

    if model.view.host.is_locked_by_lesson()
        && matches!(binding.requirement, Change | Demo | Faults)
    {
        show_lesson_lock(model);
        return;
    }
    if !model.view.lesson.as_ref().is_some_and(LessonView::conceals_cause) {
        return;
    }
    let (title, advice) = match binding.requirement {
        Faults | Demo => {
            ("In an incident, you repair with commands.", suggest_command(model, binding))
        }
        Step | Rewind | Past | Frames => (
            "In an incident, you cannot step or go back in time.",
            "On screen 9 you can start it again.".to_owned(),
        ),
        _ => return,
    };
    show_toast(model, HeadlineSeverity::Notice, title.to_owned(), advice);
}

/// Shows that the lesson refuses changes now, and how to get past that.
pub(super) fn show_lesson_lock(model: &mut Model) {
    let title = "This cluster belongs to the lesson.".to_owned();
    show_toast(model, HeadlineSeverity::Notice, title, unlock_advice(model).to_owned());
}

/// How the reader of a lesson gets to change its cluster.
pub(crate) fn unlock_advice(model: &Model) -> &'static str {
    match &model.view.lesson {
        Some(lesson) if lesson.allows_experiments => "You can change it when this step has ended.",
        _ if model.screen == Screen::Learn => "t lets you change it.",
        _ => "t on screen 9 lets you change it.",
    }
}

/// What to type in place of a key.
fn suggest_command(model: &Model, binding: &KeyBinding) -> String {
    match selected_broker(model) {
        Some(card) if binding.commands.contains(&"start") => {
            let verb = if card.state.is_dead() { "start" } else { "restart" };
            format!("Type :{verb} {}", card.id)
        }
        _ => "Type : to see them.".to_owned(),
    }
}
