//! The reply to a key that an unsolved incident has turned off.

use super::changes::selected_broker;
use super::toasts::show_toast;
use crate::headline::sentence::HeadlineSeverity;
use crate::key_binding::{KeyBinding, KeyBindingRequirement};
use crate::model::Model;
use kafkarium_view::LessonView;

/// Shows why a key has no effect, if an incident is the reason.
pub(super) fn explain_unavailable_key(model: &mut Model, binding: &KeyBinding) {
    use KeyBindingRequirement::{Demo, Faults, Frames, Past, Rewind, Step};

    if !model.view.lesson.as_ref().is_some_and(LessonView::conceals_cause) {
        return;
    }
    let (title, advice) = match binding.requirement {
        Faults | Demo => {
            ("In an incident, you repair with commands.", suggest_command(model, binding))
        }
        Step | Rewind | Past | Frames => (
            "In an incident, you cannot step or go back in time.",
            "g on screen 9 starts it again.".to_owned(),
        ),
        _ => return,
    };
    show_toast(model, HeadlineSeverity::Notice, title.to_owned(), advice);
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
