//! The keys of the Learn screen. Keys for faults act on the lesson's cluster, after `t`.

use super::page::PageText;
use super::sequel::LessonSequel;
use super::update::{self, run_if_free_play, run_if_lesson_open};
use crate::key_binding::KeyBindingRequirement::Simulation;
use crate::key_binding::{
    KeyBinding, help_only_binding, hint_only_binding, key_binding, label_if, pause_key_hint,
};
use crate::keymap::{
    CONSUME, CUT, DELETE_TOPIC, KILL, NEW_TOPIC, POWER_LOSS, PRODUCE, RESTART, SUSPEND,
};
use crate::model::Model;
use crate::update::actions::{open_consume_form, open_new_topic_form, open_produce_form};
use crate::update::changes;
use kafkarium_view::{LessonState, LessonView};

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only_binding("j k ↓ ↑", "lesson, answer, text"),
    key_binding("↵", "continue", update::open_or_advance_lesson)
        .with_hint(2, "↵", enter_hint)
        .in_menu_if(|model| model.view.lesson.is_none()),
    help_only_binding("→ PgDn", "continue"),
    help_only_binding("a b c …", "predict an answer").handled_by_screen(),
    help_only_binding("← PgUp", "one step back").with_requirement(Simulation).with_hint(
        3,
        "←",
        |model| rewind_hint(model, "back"),
    ),
    key_binding("r", "repeat this step", update::replay_step)
        .with_requirement(Simulation)
        .overriding_global()
        .with_hint(7, "r", |model| {
            if model.learn.incident.is_some() { "" } else { rewind_hint(model, "again") }
        }),
    key_binding("i", "a hint, in an incident", update::show_hint)
        .with_hint(3, "i", |model| incident_hint(model, "hint")),
    help_only_binding("g", "start again")
        .with_requirement(Simulation)
        .with_hint(4, "g", |model| incident_hint(model, "start again")),
    help_only_binding("1 – 8", "other screens; 9 returns")
        .with_hint(6, "1–8", |model| hint_if_lesson_open(model, |_| "look around")),
    key_binding("t", "try it yourself", update::toggle_free_play)
        .with_requirement(Simulation)
        .with_hint(4, "t", free_play_hint),
    key_binding("/", "", update::open_search)
        .with_hint(5, "/", |model| if model.view.lesson.is_some() { "" } else { "search" }),
    help_only_binding("P", "presenter mode, for a class")
        .with_hint(8, "P", |model| hint_if_lesson_open(model, |_| "presenter")),
    help_only_binding("Space", "continue, in presenter mode").handled_by_screen(),
    help_only_binding("#", "count hands").handled_by_screen(),
    help_only_binding("Ctrl-↑ Ctrl-↓", "text size").handled_by_screen(),
    KILL.with_unlisted_action(|model| run_if_lesson_open(model, changes::kill_selected_broker)),
    RESTART.with_unlisted_action(|model| run_if_lesson_open(model, changes::restart_broker)),
    SUSPEND.with_unlisted_action(|model| run_if_lesson_open(model, changes::toggle_suspend)),
    POWER_LOSS.with_unlisted_action(|model| run_if_lesson_open(model, changes::cut_broker_power)),
    CUT.with_unlisted_action(|model| run_if_lesson_open(model, changes::open_cut_link_menu))
        .in_menu_if(|model| model.view.lesson.is_some()),
    PRODUCE
        .with_unlisted_action(|model| run_if_free_play(model, open_produce_form))
        .in_menu_if(allows_experiments),
    CONSUME
        .with_unlisted_action(|model| run_if_free_play(model, open_consume_form))
        .in_menu_if(allows_experiments),
    NEW_TOPIC.with_unlisted_action(|model| run_if_free_play(model, open_new_topic_form)),
    DELETE_TOPIC.with_unlisted_action(|model| {
        run_if_lesson_open(model, |model| run_if_free_play(model, changes::delete_topic))
    }),
    help_only_binding("h l", "select a broker, after t").with_requirement(Simulation).with_hint(
        2,
        "h l",
        |model| label_if(update::selects_brokers(model), "broker"),
    ),
    hint_only_binding("K", 2, |model| {
        label_if(update::selects_brokers(model) && !changes::is_selected_broker_dead(model), "kill")
    }),
    hint_only_binding("R", 2, |model| {
        label_if(update::selects_brokers(model) && changes::is_selected_broker_dead(model), "start")
    }),
    help_only_binding("K R S O X x", "inject faults, after t").with_requirement(Simulation),
    hint_only_binding("Space", 5, |model| {
        if model.view.host.world.is_some() && !update::space_turns_page(model) {
            hint_if_lesson_open(model, |lesson| {
                let can_run =
                    lesson.is_hands_on() || matches!(lesson.state, LessonState::Running(_));
                label_if(can_run, pause_key_hint(&model.view))
            })
        } else {
            ""
        }
    }),
    key_binding("Esc", "leave the lesson", update::go_back)
        .with_hint(9, "Esc", |model| if model.view.lesson.is_some() { "leave" } else { "back" }),
];

fn allows_experiments(model: &Model) -> bool {
    model.view.lesson.as_ref().is_some_and(|lesson| lesson.allows_experiments)
}

/// The hint for the open lesson; none in the list of lessons.
fn hint_if_lesson_open(model: &Model, word: impl Fn(&LessonView) -> &'static str) -> &'static str {
    model.view.lesson.as_ref().map_or("", word)
}

/// The hint, in an incident that is not solved yet.
fn incident_hint(model: &Model, word: &'static str) -> &'static str {
    hint_if_lesson_open(model, |lesson| if lesson.conceals_cause() { word } else { "" })
}

/// The hint, if the lesson can go back.
fn rewind_hint(model: &Model, word: &'static str) -> &'static str {
    hint_if_lesson_open(model, |lesson| if lesson.can_go_back { word } else { "" })
}

/// The present effect of `↵`.
fn enter_hint(model: &Model) -> &'static str {
    let Some(lesson) = &model.view.lesson else {
        return label_if(model.learn.selected_lesson().is_some(), "read it");
    };

    match &lesson.state {
        LessonState::Broken(_) => {
            label_if(PageText::of(model).is_some_and(|page| page.has_next_part()), "more")
        }
        _ if lesson.is_away => "return",
        LessonState::Asking | LessonState::Finished
            if PageText::of(model).is_some_and(|page| page.has_next_part()) =>
        {
            "continue"
        }
        LessonState::Asking if lesson.incident.is_some() => "answer",
        // Only the teacher of a class checks a repair.
        LessonState::Waiting if lesson.conceals_cause() && model.view.host.attached.is_some() => "",
        LessonState::Running(_) if lesson.conceals_cause() => "",
        LessonState::Waiting if lesson.conceals_cause() => "check the repair",
        LessonState::Waiting if lesson.incident.is_some() => "replay what happened",
        LessonState::Finished if !update::continues_after(model, lesson) => "",
        LessonState::Finished if lesson.incident.is_some() => "next incident",
        LessonState::Asking => "show the answer",
        LessonState::Running(_) => label_if(model.view.host.world.is_some(), "hurry"),
        LessonState::Finished => match LessonSequel::of(model, lesson) {
            LessonSequel::Nothing if model.learn.next_title.is_none() => "all lessons",
            _ => "next lesson",
        },
        LessonState::Waiting => "continue",
    }
}

fn free_play_hint(model: &Model) -> &'static str {
    hint_if_lesson_open(model, |lesson| {
        match (lesson.incident.is_none(), lesson.allows_experiments) {
            (false, _) => "",
            (true, true) => "hands off",
            (true, false) => "try it yourself",
        }
    })
}
