//! Derives the page's buttons from the console's model. Their labels are the console's key hints.

use crate::lesson_text::{lesson_list, lesson_text};
use crate::messages::{KeyButton, PagePicture, PageState, StartScreen};
use kafkarium_tui::headline::cluster_headline;
use kafkarium_tui::headline::sentence::HeadlineSeverity;
use kafkarium_tui::key_binding::{ScreenKeymap, pause_key_hint};
use kafkarium_tui::keymap::key_for_command;
use kafkarium_tui::model::Model;
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::overlays::toast::Toast;
use kafkarium_tui::screen::Screen;

/// The keys that every dialog has.
const DIALOG_KEYS: [(&str, &str); 4] =
    [("Esc", "close"), ("↑", "up"), ("↓", "down"), ("↵", "choose")];
const FORM_KEYS: [(&str, &str); 4] =
    [("Tab", "next field"), ("←", "left"), ("→", "right"), ("Backspace", "delete")];
/// The keys that every screen of a cluster has, after its own.
const SELECTION_KEYS: [(&str, &str); 5] =
    [("←", "left"), ("→", "right"), ("↑", "up"), ("↓", "down"), ("x", "actions")];

/// The state of the page.
pub(crate) fn page_state(
    model: &Model,
    picture: PagePicture,
    start: Option<StartScreen>,
) -> PageState {
    let tab = |screen: Screen| KeyButton {
        is_pressed: screen == model.screen,
        ..KeyButton::new(screen.tab_key(), screen.spec().name)
    };
    let text_of = |toast: &Toast| format!("{} {}", toast.title, toast.body);
    let has_terminal = matches!(picture, PagePicture::Console | PagePicture::LessonCells);
    // The scene shows events itself, and on the first screen the effect of each command.
    let is_needed = |toast: &Toast| {
        toast.event.is_none() && (start.is_none() || toast.level != HeadlineSeverity::Good)
    };
    let reply = model.toasts.last().filter(|toast| !has_terminal && is_needed(toast));
    let is_counting = model
        .view
        .lesson
        .as_ref()
        .is_some_and(|open| model.learn.votes.choice_being_counted(open).is_some());
    let lesson = model.view.lesson.as_ref().map(|lesson| lesson_text(model, lesson));
    let mut keys = if start.is_some() && model.overlays.is_empty() {
        Vec::new()
    } else {
        screen_buttons(model)
    };
    // Both would pause.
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
        is_modal: !model.overlays.is_empty() || is_counting,
        reply: reply.map(text_of),
        keys,
        screens: Screen::ALL.iter().copied().map(tab).collect(),
        status: model.toasts.last().map_or_else(|| cluster_headline(&model.view).chip, text_of),
        scores: model.learn.scores.clone(),
    }
}

/// Whether a dialog with fields is open.
pub(crate) fn has_form(model: &Model) -> bool {
    matches!(model.overlays.last(), Some(Dialog::Form(_)))
}

/// The hints that name a single key.
pub(crate) fn hint_buttons(model: &Model, keymap: ScreenKeymap) -> Vec<KeyButton> {
    keymap.button_hints(model).into_iter().map(|(key, label)| KeyButton::new(key, label)).collect()
}

fn screen_buttons(model: &Model) -> Vec<KeyButton> {
    if let Some(pending) = &model.pending_confirm {
        let confirm = KeyButton::new(pending.key, format!("confirm: {}", pending.forecast.line));
        return vec![KeyButton::new("Esc", "cancel"), confirm];
    }
    let fixed = |keys: &[(&str, &str)]| {
        keys.iter().map(|&(key, label)| KeyButton::new(key, label)).collect::<Vec<_>>()
    };
    if let Some(Dialog::Confirm(dialog)) = model.overlays.last() {
        return vec![KeyButton::new("Esc", "cancel"), KeyButton::new(dialog.key, dialog.verb)];
    }
    let is_learn = model.screen == Screen::Learn;
    if !model.overlays.is_empty() {
        let field_keys: &[_] = if has_form(model) { &FORM_KEYS } else { &[] };
        return [fixed(&DIALOG_KEYS), fixed(field_keys)].concat();
    }
    let mut buttons = Vec::new();
    if !is_learn {
        let pause = KeyButton::new("Space", pause_key_hint(&model.view));
        let heal = key_for_command("heal").filter(|_| !model.view.faults.is_empty());
        buttons.extend(heal.map(|key| KeyButton::new(key, "heal")));
        let own = hint_buttons(model, model.screen_spec().keys);
        for next in [KeyButton::new("w", "why?"), pause]
            .into_iter()
            .chain(own)
            .chain(fixed(&SELECTION_KEYS))
        {
            if buttons.iter().all(|known: &KeyButton| known.key != next.key) {
                buttons.push(next);
            }
        }
    }
    buttons
}
