//! Derives the page's buttons from the console's model. Their labels are the console's key hints.

use crate::lesson_text::{lesson_list, lesson_text};
use crate::messages::{
    CommandFieldMode, KeyButton, PagePicture, PageState, StartScreen, hint_buttons,
};
use crate::output::wide_output;
use kafkarium_tui::headline::cluster_headline;
use kafkarium_tui::headline::sentence::HeadlineSeverity;
use kafkarium_tui::key_binding::pause_key_hint;
use kafkarium_tui::keymap::{key_for_command, key_for_name};
use kafkarium_tui::modal_keys;
use kafkarium_tui::model::Model;
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::overlays::toast::Toast;
use kafkarium_tui::screen::Screen;

/// The keys that scroll a dialog, or move through its rows.
const ROW_KEYS: [(&str, &str); 2] = [("↑", "up"), ("↓", "down")];
const FORM_KEYS: [(&str, &str); 3] = [("←", "left"), ("→", "right"), ("Backspace", "delete")];
/// The keys that every screen of a cluster has, after its own.
const SELECTION_KEYS: [(&str, &str); 5] =
    [("←", "left"), ("→", "right"), ("↑", "up"), ("↓", "down"), ("x", "actions")];

/// The state of the page. `is_command_typed`: the last command came from the command field.
pub(crate) fn page_state(
    model: &Model,
    picture: PagePicture,
    start: Option<StartScreen>,
    is_command_typed: bool,
) -> PageState {
    let tab = |screen: Screen| KeyButton {
        is_pressed: screen == model.screen,
        ..KeyButton::new(screen.tab_key(), screen.spec().name)
    };
    let text_of = |toast: &Toast| format!("{} {}", toast.title, toast.body);
    let has_terminal = matches!(picture, PagePicture::Console | PagePicture::LessonCells);
    // The scene shows events itself, and on the first screen the effect of each button.
    let is_needed = |toast: &Toast| {
        toast.event.is_none()
            && (start.is_none() || is_command_typed || toast.level != HeadlineSeverity::Good)
    };
    let reply = model.toasts.last().filter(|toast| !has_terminal && is_needed(toast));

    let lesson = model.view.lesson.as_ref().map(|lesson| lesson_text(model, lesson));
    let mut keys = if start.is_some() && model.overlays.is_empty() {
        Vec::new()
    } else {
        screen_buttons(model)
    };
    // If the lesson has a button that pauses, the screen needs none.
    keys.retain(|button| {
        button.key != "Space"
            || lesson.iter().flat_map(|text| &text.keys).all(|key| key.key != "Space")
    });

    PageState {
        title: model.view.lesson.as_ref().map(|open| open.lesson.title.clone()),
        picture,
        start,
        lesson,
        lessons: if picture == PagePicture::LessonList { lesson_list(model) } else { Vec::new() },
        output: wide_output(model),
        is_modal: !model.overlays.is_empty() || is_counting_hands(model),
        field: command_field_mode(model),
        reply: reply.map(text_of),
        computing: model.time_reached_by_command(),
        keys,
        screens: Screen::ALL.iter().copied().map(tab).collect(),
        status: model.toasts.last().map_or_else(|| cluster_headline(&model.view).chip, text_of),
        scores: model.learn.scores.clone(),
    }
}

pub(crate) fn is_counting_hands(model: &Model) -> bool {
    let lesson = model.view.lesson.as_ref();
    lesson.is_some_and(|open| model.learn.votes.choice_being_counted(open).is_some())
}

/// The command field follows whatever takes the console's keys.
pub(crate) fn command_field_mode(model: &Model) -> CommandFieldMode {
    let text = |label: &str| CommandFieldMode::Text { label: label.to_owned(), is_secret: false };
    let choice = |label: &str| CommandFieldMode::Choice { label: label.to_owned() };

    match model.overlays.last() {
        Some(Dialog::Form(form)) if form.is_typing() => CommandFieldMode::Text {
            label: form.focused_label().to_owned(),
            is_secret: form.is_typing_secret(),
        },
        Some(Dialog::Form(form)) => choice(form.focused_label()),
        Some(Dialog::Menu(_)) => choice("action"),
        Some(Dialog::Palette(_)) => text("command"),
        Some(Dialog::Help(_)) => text("search"),
        Some(Dialog::Confirm(_) | Dialog::Explain(..) | Dialog::Output(_)) => {
            CommandFieldMode::Keys
        }
        None if model.filter_input.is_some() => text("filter"),
        None if modal_keys(model).is_some() => text("search"),
        None if is_counting_hands(model) => text("hands"),
        None if model.pending_confirm.is_some() => CommandFieldMode::Keys,
        None => CommandFieldMode::Command,
    }
}

/// The buttons of a dialog or a text field with these hints. The way out is always the first.
fn dialog_buttons(model: &Model, hints: &[(&str, &str)]) -> Vec<KeyButton> {
    let movements = match model.overlays.last() {
        None | Some(Dialog::Confirm(_)) => Vec::new(),
        // The browser scrolls it.
        Some(Dialog::Output(_)) if wide_output(model).is_some() => Vec::new(),
        Some(Dialog::Form(_)) => [&ROW_KEYS[..], &FORM_KEYS].concat(),
        Some(_) => ROW_KEYS.to_vec(),
    };
    let mut keys = hints.to_vec();
    keys.retain(|(key, _)| {
        key_for_name(key).is_some() && movements.iter().all(|(other, _)| other != key)
    });
    keys.extend(movements);

    // A phone has room for two buttons, and its keyboard lacks Esc and Tab. Only some fields of a
    // form have Space, so it comes last.
    keys.sort_by_key(|(key, _)| (*key != "Esc", *key != "Tab", *key == "Space"));
    keys.into_iter().map(|(key, label)| KeyButton::new(key, label)).collect()
}

/// The buttons for whatever takes the keys: a dialog, a command that awaits its confirmation, or
/// the screen. No key has two buttons.
fn screen_buttons(model: &Model) -> Vec<KeyButton> {
    if let Some(hints) = modal_keys(model) {
        return dialog_buttons(model, &hints);
    }
    if let Some(pending) = &model.pending_confirm {
        let confirm = KeyButton::new(pending.key, format!("confirm: {}", pending.forecast.line));
        return vec![KeyButton::new("Esc", "cancel"), confirm];
    }

    let mut buttons = Vec::new();
    if model.screen != Screen::Learn {
        let effect = if model.can_end_command() { "end it" } else { pause_key_hint(&model.view) };
        let pause = KeyButton::new("Space", effect);
        if model.view.host.can.faults
            && let Some(key) = key_for_command("heal")
        {
            let is_disabled = model.view.faults.is_empty();
            buttons.push(KeyButton { is_disabled, ..KeyButton::new(key, "heal") });
        }

        let own = hint_buttons(model, model.screen_spec().keys);
        for next in [KeyButton::new("w", "why?"), pause]
            .into_iter()
            .chain(own)
            .chain(SELECTION_KEYS.map(|(key, label)| KeyButton::new(key, label)))
        {
            if buttons.iter().all(|known: &KeyButton| known.key != next.key) {
                buttons.push(next);
            }
        }
    }
    buttons
}
