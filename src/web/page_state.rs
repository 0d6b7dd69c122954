//! Derives the page's buttons and the text of a lesson from the console's model. Their labels are the console's key hints.

use crate::messages::{KeyButton, LessonText, PageState, TextParagraph, TextSpan};
use kafkarium_command::parse_line;
use kafkarium_tui::headline::cluster_headline;
use kafkarium_tui::key_binding::{ScreenKeymap, pause_key_hint};
use kafkarium_tui::keymap::key_for_name;
use kafkarium_tui::model::Model;
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::pen::StyledText;
use kafkarium_tui::screen::Screen;
use kafkarium_tui::screens::learn::text::{RenderedLesson, choice_letter};
use kafkarium_view::lesson_model::{LessonTextSpan, Paragraph, ShownLessonPart};
use kafkarium_view::{LessonState, LessonView};
use ratatui::style::{Color, Modifier};

/// The keys that every dialog has.
const DIALOG_KEYS: [(&str, &str); 4] = [("Esc", "close"), ("↑", "up"), ("↓", "down"), ("↵", "choose")];
const FORM_KEYS: [(&str, &str); 4] = [("Tab", "next field"), ("←", "left"), ("→", "right"), ("Backspace", "delete")];
/// The keys that every screen of a cluster has, after its own.
const SELECTION_KEYS: [(&str, &str); 5] = [("←", "left"), ("→", "right"), ("↑", "up"), ("↓", "down"), ("x", "actions")];

/// The state of the page. `last_key` is the name of the key that the user has pressed last.
pub(crate) fn page_state(model: &Model, last_key: &str) -> PageState {
    let tab = |screen: Screen| KeyButton {
        is_pressed: screen == model.screen,
        ..button(screen.tab_key(), screen.spec().name)
    };
    let status = match model.toasts.last() {
        Some(toast) => format!("{} {}", toast.title, toast.body),
        None => cluster_headline(&model.view).chip,
    };
    PageState {
        title: model.view.lesson.as_ref().map(|open| open.lesson.title.clone()),
        lesson: model.view.lesson.as_ref().map(|lesson| lesson_text(model, lesson)),
        keys: screen_buttons(model, last_key),
        screens: Screen::ALL.map(tab).into(),
        status,
        scores: model.learn.scores.clone(),
    }
}

/// Whether a dialog with fields is open.
pub(crate) fn has_form(model: &Model) -> bool {
    matches!(model.overlays.last(), Some(Dialog::Form(_) | Dialog::Fault(_) | Dialog::GroupReset(_)))
}

fn button(key: &str, label: &str) -> KeyButton {
    KeyButton { key: key.to_owned(), label: label.to_owned(), is_pressed: false }
}

/// The hints that name a single key.
fn hint_buttons(model: &Model, keymap: ScreenKeymap) -> Vec<KeyButton> {
    let hints = keymap.hints(model).into_iter().filter(|(key, _)| key_for_name(key).is_some());
    hints.map(|(key, label)| button(key, label)).collect()
}

fn screen_buttons(model: &Model, last_key: &str) -> Vec<KeyButton> {
    if let Some(pending) = &model.pending_confirm {
        return vec![button("Esc", "cancel"), button(last_key, &format!("confirm: {}", pending.forecast.line))];
    }
    let fixed = |keys: &[(&str, &str)]| keys.iter().map(|(key, label)| button(key, label)).collect::<Vec<_>>();
    if let Some(Dialog::Confirm(dialog)) = model.overlays.last() {
        let cancel = button(if dialog.is_exit_prompt { "↵" } else { "Esc" }, "cancel");
        return vec![cancel, button(&dialog.key.to_string(), dialog.verb)];
    }
    let is_learn = model.screen == Screen::Learn;
    if !model.overlays.is_empty() || is_learn && model.view.lesson.is_none() {
        let field_keys: &[_] = if has_form(model) { &FORM_KEYS } else { &[] };
        return [fixed(&DIALOG_KEYS), fixed(field_keys)].concat();
    }
    let mut buttons = Vec::new();
    if !is_learn {
        let pause = button("Space", pause_key_hint(&model.view));
        let own = hint_buttons(model, model.screen_spec().keys);
        for next in [button("w", "why?"), pause].into_iter().chain(own).chain(fixed(&SELECTION_KEYS)) {
            if buttons.iter().all(|known: &KeyButton| known.key != next.key) {
                buttons.push(next);
            }
        }
    }
    buttons
}

fn lesson_text(model: &Model, lesson: &LessonView) -> LessonText {
    let mut text = RenderedLesson::unwrapped(lesson, &model.theme);
    let mut answers = Vec::new();
    let page = lesson.pages.last().filter(|_| lesson.state == LessonState::Asking && !lesson.is_away);
    if let Some(ShownLessonPart::Question(question)) = page.map(|page| &page.part) {
        // The buttons replace their rows.
        text.rows.truncate(text.choices.first().map_or(text.rows.len(), |(first_row, _)| *first_row));
        answers.extend(question.choices.iter().enumerate().map(|(index, choice)| KeyButton {
            is_pressed: text.chosen == Some(index),
            ..button(&choice_letter(index).to_string(), &choice.text)
        }));
    }
    let scenes = &lesson.lesson.scenes;
    let title = match scenes.get(lesson.scene).filter(|_| lesson.incident.is_none()) {
        Some(scene) => format!("{} / {}  {}", lesson.scene + 1, scenes.len(), scene.title),
        None => lesson.lesson.title.clone(),
    };
    let rows = text.rows.iter().enumerate().filter(|(_, row)| !row.is_empty());
    let is_monospace = |index: usize| text.monospace.iter().any(|rows| rows.contains(&index));
    let paragraphs =
        rows.map(|(index, row)| TextParagraph { spans: join_spans(row), is_monospace: is_monospace(index) }).collect();
    let keys = if model.overlays.is_empty() { hint_buttons(model, Screen::Learn.spec().keys) } else { Vec::new() };
    LessonText { title, paragraphs, answers, commands: hinted_commands(lesson), keys }
}

/// The commands in the hints that are shown. With them a mouse is enough for a repair.
fn hinted_commands(lesson: &LessonView) -> Vec<KeyButton> {
    let Some(incident) = lesson.lesson.incident.as_ref().filter(|_| lesson.conceals_cause()) else { return Vec::new() };
    // An early hint names only the start of a command, such as `:produce stop`.
    let is_start = |line: &str| {
        incident.repair_hints.iter().flat_map(commands_of).any(|whole| whole != line && whole.starts_with(line))
    };
    let shown = lesson
        .pages
        .iter()
        .filter_map(|page| if let ShownLessonPart::Text(text) = &page.part { Some(text) } else { None });
    let mut commands = Vec::new();
    for line in shown.flat_map(commands_of).filter(|line| !is_start(line) && parse_line(line).is_ok()) {
        commands.extend(Some(button(line, line)).filter(|command| !commands.contains(command)));
    }
    commands
}

/// A hint writes a command as `:start 2`.
fn commands_of(hint: &Paragraph) -> impl Iterator<Item = &str> {
    hint.spans
        .iter()
        .filter_map(|span| if let LessonTextSpan::Code(code) = span { code.strip_prefix(':') } else { None })
}

/// The pieces of a row, with neighbours of one style joined.
fn join_spans(row: &[StyledText<'_>]) -> Vec<TextSpan> {
    let css = |color| {
        if let Some(Color::Rgb(red, green, blue)) = color { Some(format!("rgb({red} {green} {blue})")) } else { None }
    };
    let spans = row.chunk_by(|(_, one), (_, next)| one == next).map(|pieces| {
        let style = pieces[0].1;
        TextSpan {
            text: pieces.iter().map(|(text, _)| &**text).collect(),
            is_bold: style.add_modifier.contains(Modifier::BOLD),
            color: css(style.fg),
            background: css(style.bg),
        }
    });
    spans.collect()
}
