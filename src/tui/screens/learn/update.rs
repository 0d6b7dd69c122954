//! Keys and mouse of the Learn screen: lessons, answers, navigation, and the reader's own faults.
//!
//! Invariants: new text is visible before the lesson continues. A lesson has its own cluster, so
//! selections and marks are not shared with the user's cluster.

use super::layout::{LessonLayout, is_presented};
use super::page::PageText;
use super::steps::step_position;
use super::text::RenderedLesson;
use super::{LearnScreen, list, picture};
use crate::headline::sentence::HeadlineSeverity;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::key_binding::KeyAction;
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::list::input::{move_in_focused, start_filter};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::confirm::ConfirmDialog;
use crate::screen::Screen;
use crate::screens::{MouseClick, partition};
use crate::update::actions::open_help;
use crate::update::changes;
use crate::update::toasts::{dismiss_notices, show_toast};
use kafkarium_lessons::next_lesson;
use kafkarium_view::lesson_model::{Lesson, LessonFocus};
use kafkarium_view::{IncidentPhase, LessonReaderAction, LessonState, LessonView, PartitionName};
use std::sync::Arc;

/// A key of this screen alone: the letter of an answer, the size of the presenter's letters, or the
/// selection of a broker.
pub(super) fn on_key(model: &mut Model, key: &KeyEvent) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let lesson = view.lesson.as_ref()?;
    let is_control = key.modifiers.contains(KeyModifiers::CONTROL);

    if model.is_presenting && !is_control && awaits_answer(lesson) {
        let choices = model.learn.choice_count(lesson);
        if let Some(cmds) = model.learn.votes.on_key(lesson, choices, key.code) {
            model.learn.part = usize::MAX;
            return Some(cmds);
        }
    }

    match key.code {
        KeyCode::Up | KeyCode::Down if is_control => {
            model.learn.is_large = Some(key.code == KeyCode::Up);
            Some(Vec::new())
        }
        KeyCode::Char(' ') if space_turns_page(model) => Some(open_or_advance_lesson(model)),
        KeyCode::Char(letter @ ('h' | 'l')) if !is_control && selects_brokers(model) => {
            Some(changes::select_adjacent_broker(model, letter == 'l'))
        }
        KeyCode::Char(letter @ 'a'..='z') if !is_control && awaits_answer(lesson) => {
            let choice = usize::from(letter as u8 - b'a');
            (choice < model.learn.choice_count(lesson))
                .then(|| choose_answer(model, lesson, choice))
        }
        _ => None,
    }
}

/// Whether `Space` is the key for the next slide. It stays the key of the clock in an incident,
/// after `t`, and for a command that it can end.
pub fn space_turns_page(model: &Model) -> bool {
    let is_slide = |lesson: &LessonView| lesson.incident.is_none() && !lesson.allows_experiments;
    model.is_presenting
        && model.screen == Screen::Learn
        && model.view.lesson.as_ref().is_some_and(is_slide)
        && !model.can_end_command()
}

/// Whether the learner has pressed `t`, so that keys act on a broker of the picture. In a web page,
/// a click on a broker offers its faults.
pub(super) fn selects_brokers(model: &Model) -> bool {
    let is_trying = |lesson: &LessonView| lesson.allows_experiments && lesson.incident.is_none();
    !model.is_in_page && model.view.lesson.as_ref().is_some_and(is_trying)
}

fn awaits_answer(lesson: &LessonView) -> bool {
    lesson.state == LessonState::Asking && !lesson.is_away
}

/// Selects an answer, and scrolls so that the reader sees it.
fn choose_answer(model: &mut Model, lesson: &LessonView, choice: usize) -> Vec<Cmd> {
    if let Some(page) = PageText::of(model) {
        model.learn.part = page.part_of_choice(choice).unwrap_or(page.part);
    } else if let Some((text, _)) = render_incident(model, lesson)
        && !shows_choices(model, lesson)
    {
        scroll(model, lesson, true, usize::MAX);
        let first_row = text.choices.get(choice).map_or(usize::MAX, |(from, _)| *from);
        model.learn.scroll = model.learn.scroll.min(first_row);
    }
    vec![Cmd::Lesson(LessonReaderAction::Choose(choice))]
}

/// Whether all answers of the last question are on the screen.
pub(super) fn shows_choices(model: &Model, lesson: &LessonView) -> bool {
    if let Some(page) = PageText::of(model) {
        return page.part_of_choice(0).is_none_or(|part| part <= page.part);
    }
    let Some((text, height)) = render_incident(model, lesson) else {
        return true;
    };
    let (Some((first, _)), Some((_, end))) = (text.choices.first(), text.choices.last()) else {
        return true;
    };

    // If more follows, the last row says so.
    let bottom = model.learn.scroll + height;
    let visible_end = bottom - usize::from(bottom < text.rows.len());
    *first >= model.learn.scroll && *end <= visible_end
}

/// A key of movement: in the list of lessons; in a lesson through its steps, the answers or the
/// text.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(lesson) = &view.lesson else {
        return if to == SelectionMove::Right {
            open_or_advance_lesson(model)
        } else {
            move_in_focused(model, to)
        };
    };

    match to {
        SelectionMove::Right => return open_or_advance_lesson(model),
        SelectionMove::Left => return previous_page(model, lesson),
        SelectionMove::First => {
            model.learn.part = 0;
            return vec![Cmd::Lesson(LessonReaderAction::Restart)];
        }
        SelectionMove::Up | SelectionMove::Down if awaits_answer(lesson) => {
            let choices = model.learn.choice_count(lesson);
            let last = choices.saturating_sub(1);
            let choice = match chosen_answer(lesson) {
                Some(now) => to.target_index(now, choices, 1),
                None if to == SelectionMove::Up => last,
                None => 0,
            };
            return choose_answer(model, lesson, choice);
        }
        SelectionMove::Up | SelectionMove::Down => {
            scroll(model, lesson, to == SelectionMove::Down, 1)
        }
        // A presentation remote sends these two. In an incident they only scroll.
        SelectionMove::PageDown if lesson.incident.is_none() => {
            return open_or_advance_lesson(model);
        }
        SelectionMove::PageUp if lesson.incident.is_none() => {
            return previous_page(model, lesson);
        }
        SelectionMove::PageUp => scroll(model, lesson, false, 8),
        SelectionMove::PageDown if !lesson.is_away => {
            try_page_down(model, lesson);
        }
        SelectionMove::Last => scroll(model, lesson, true, usize::MAX),
        SelectionMove::PageDown => {}
    }
    Vec::new()
}

/// Goes back by one part of a page, or to the end of the previous page.
fn previous_page(model: &mut Model, lesson: &LessonView) -> Vec<Cmd> {
    if let Some(PageText { part: part @ 1.., .. }) = PageText::of(model)
        && !lesson.is_away
    {
        model.learn.part = part - 1;
        return Vec::new();
    }
    model.learn.is_going_back = lesson.can_go_back && !lesson.is_away;
    vec![Cmd::Lesson(LessonReaderAction::Back)]
}

/// Searches for a lesson, or in a lesson for a term.
pub(super) fn open_search(model: &mut Model) -> Vec<Cmd> {
    if model.view.lesson.is_some() {
        return open_help(model);
    }
    start_filter(model, &list::LESSONS)
}

/// Opens the selected lesson, or continues the open one.
pub(super) fn open_or_advance_lesson(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(lesson) = &view.lesson else {
        return model
            .learn
            .selected_lesson()
            .map_or_else(Vec::new, |lesson| open_lesson(model, lesson));
    };
    model.learn.is_going_back = false;

    let is_answering = lesson.conceals_cause() && chosen_answer(lesson).is_some();
    if !lesson.is_away && !is_answering && try_page_down(model, lesson) {
        return Vec::new();
    }
    if lesson.state == LessonState::Finished && !lesson.is_away {
        return continue_after_lesson(model, lesson);
    }
    vec![Cmd::Lesson(LessonReaderAction::Next)]
}

/// Whether the key that continues has an effect on the last page of a lesson. One key too many must
/// not end a talk or a course.
pub(super) fn continues_after(model: &Model, finished: &LessonView) -> bool {
    let course = &model.learn.course;
    match course.iter().position(|name| *name == finished.lesson.name) {
        Some(index) => index + 1 < course.len(),
        None => model.learn.next_title.is_some() || !model.is_presenting,
    }
}

/// Goes on after the last page of a lesson: to the next one of the course, of the console's caller,
/// or of the list.
fn continue_after_lesson(model: &mut Model, lesson: &LessonView) -> Vec<Cmd> {
    if !continues_after(model, lesson) {
        return Vec::new();
    }

    let finished = &lesson.lesson.name;
    let course = &model.learn.course;
    if let Some(index) = course.iter().position(|name| name == finished) {
        let next = course.get(index + 1).and_then(|name| kafkarium_lessons::lesson(name));
        return next.map_or_else(Vec::new, |next| open_lesson(model, next));
    }

    if model.learn.next_title.is_some() {
        return vec![Cmd::Quit];
    }
    match next_lesson(finished) {
        Some(next) => open_lesson(model, next),
        None => vec![Cmd::Lesson(LessonReaderAction::Leave)],
    }
}

/// Shows this step again.
pub(super) fn replay_step(model: &mut Model) -> Vec<Cmd> {
    run_if_lesson_open(model, |_| vec![Cmd::Lesson(LessonReaderAction::Replay)])
}

/// Shows the next hint of an incident.
pub(super) fn show_hint(model: &mut Model) -> Vec<Cmd> {
    run_if_lesson_open(model, |_| vec![Cmd::Lesson(LessonReaderAction::Hint)])
}

/// Gives the lesson's cluster to the reader, or takes it back.
pub(super) fn toggle_free_play(model: &mut Model) -> Vec<Cmd> {
    let Some(lesson) = &model.view.lesson else { return Vec::new() };

    // A narrow key bar has no room for the hint that shows the state.
    if model.view.host.world.is_some() && lesson.incident.is_none() {
        let (title, body) = match lesson.allows_experiments {
            false => ("You can inject faults now.", "The lesson discards them when it continues."),
            true => ("Only the lesson changes the cluster now.", ""),
        };
        show_toast(model, HeadlineSeverity::Good, title.into(), body.into());
    }
    vec![Cmd::Lesson(LessonReaderAction::TryOut)]
}

/// Leaves the lesson, after a confirmation, or closes the list.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }

    let view = Arc::clone(&model.view);
    match &view.lesson {
        // The incident of a class runs on the user's cluster.
        Some(lesson) if lesson.incident.is_some() && view.host.world.is_none() => {
            model.screen = Screen::Cluster;
            return Vec::new();
        }
        Some(lesson) => return leave_lesson(model, lesson),
        None => {}
    }

    if model.learn.list.filter.is_empty() {
        model.screen = Screen::Cluster;
    } else if let Some(lesson) = model.learn.selected_lesson() {
        model.learn.select_lesson(&lesson.name);
    } else {
        model.learn.list.filter.clear();
    }
    Vec::new()
}

/// Runs an action if a lesson is open: the list has no cluster.
pub(super) fn run_if_lesson_open(model: &mut Model, action: KeyAction) -> Vec<Cmd> {
    if model.view.lesson.is_some() { action(model) } else { Vec::new() }
}

/// Runs an action unless the lesson controls the cluster: a letter that is meant as an answer opens
/// no form.
pub(super) fn run_if_free_play(model: &mut Model, action: KeyAction) -> Vec<Cmd> {
    let is_free = model.view.lesson.as_ref().is_none_or(|lesson| lesson.allows_experiments);
    if is_free { action(model) } else { Vec::new() }
}

/// Opens a lesson, as `learn NAME` does.
pub(crate) fn open_lesson(model: &mut Model, lesson: &Lesson) -> Vec<Cmd> {
    model.screen = Screen::Learn;
    model.learn.select_lesson(&lesson.name);
    vec![Cmd::Lesson(LessonReaderAction::Open(lesson.name.as_str().into()))]
}

fn chosen_answer(lesson: &LessonView) -> Option<usize> {
    lesson.pages.last()?.chosen
}

/// In the middle of a lesson, the user has to confirm. So it is on every page of a talk on real
/// brokers, which cannot be opened again.
fn leave_lesson(model: &mut Model, lesson: &LessonView) -> Vec<Cmd> {
    let cmd = Cmd::Lesson(LessonReaderAction::Leave);
    let is_live_talk = model.view.host.world.is_none();
    let is_at_an_end = lesson.state == LessonState::Finished || !lesson.can_go_back;
    if is_at_an_end && !is_live_talk && !lesson.conceals_cause() {
        return vec![cmd];
    }

    let (step, steps) = step_position(lesson);
    let position = format!("You are at step {step} of {steps}.");
    let starts_over = "It starts over when you open it again.";
    let (title, text, verb) = match lesson.incident {
        Some(_) => ("Leave the incident?", format!("It is not solved yet. {starts_over}"), "leave"),
        None if is_live_talk => {
            let effect = "The talk ends, and you cannot return to it. The brokers keep running.";
            ("End the talk?", format!("{position} {effect}"), "end it")
        }
        None => ("Leave the lesson?", format!("{position} {starts_over}"), "leave"),
    };
    model.overlays.push(Dialog::Confirm(ConfirmDialog::new(title.into(), text, ("q", verb), cmd)));
    Vec::new()
}

/// The text of an incident as it is drawn, and the number of visible rows; `None` if no text
/// scrolls.
fn render_incident(model: &Model, lesson: &LessonView) -> Option<(RenderedLesson, usize)> {
    if lesson.incident.is_none() || model.is_in_page || is_presented(model) {
        return None;
    }
    let area = LessonLayout::new(model, model.layout()?, lesson).text;
    Some((RenderedLesson::new(lesson, &model.theme, area.width), usize::from(area.height)))
}

/// Shows the text that follows. False if the end was visible.
fn try_page_down(model: &mut Model, lesson: &LessonView) -> bool {
    if let Some(page) = PageText::of(model) {
        let turns = page.has_next_part() && !matches!(lesson.state, LessonState::Running(_));
        model.learn.part = page.part + usize::from(turns);
        return turns;
    }

    let Some((text, height)) = render_incident(model, lesson) else {
        return false;
    };
    let last = text.rows.len().saturating_sub(height);
    if model.learn.scroll >= last {
        return false;
    }
    // The last row only showed that more follows.
    model.learn.scroll = (model.learn.scroll + height.saturating_sub(1).max(1)).min(last);
    true
}

fn scroll(model: &mut Model, lesson: &LessonView, is_down: bool, by: usize) {
    if let Some(page) = PageText::of(model) {
        model.learn.part =
            if is_down { page.part.saturating_add(by) } else { page.part.saturating_sub(1) };
    }
    let Some((text, height)) = render_incident(model, lesson) else { return };
    let last = text.rows.len().saturating_sub(height);
    let now = model.learn.scroll;
    model.learn.scroll =
        if is_down { now.saturating_add(by).min(last) } else { now.saturating_sub(by) };
}

/// A new view: new text becomes visible, and the selections follow the lesson.
pub(super) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    match &view.lesson {
        Some(lesson) => sync_with_lesson(model, lesson),
        None if model.learn.focus.is_some() => {
            let LearnScreen { list, scores, .. } = std::mem::take(&mut model.learn);
            model.learn = LearnScreen { list, scores, ..LearnScreen::default() };
        }
        None => {}
    }
    Vec::new()
}

/// Records the score of a finished lesson, selects what the lesson shows, and scrolls to new text.
fn sync_with_lesson(model: &mut Model, lesson: &LessonView) {
    let phase_before = std::mem::replace(&mut model.learn.incident, lesson.incident);
    // The page of a class arrives by itself, and so does its end.
    let was_concealed = phase_before.map(IncidentPhase::conceals_cause);
    if model.view.host.world.is_none()
        && was_concealed != lesson.incident.map(IncidentPhase::conceals_cause)
    {
        model.screen = Screen::Learn;
    }

    // A link can open any page. The reader has then not played the lesson, and has no score.
    model.learn.has_seen_start |= match lesson.incident {
        Some(phase) => phase.conceals_cause(),
        None => !lesson.can_go_back,
    };
    let is_over =
        lesson.state == LessonState::Finished || lesson.incident >= Some(IncidentPhase::Solved);
    if is_over && model.learn.has_seen_start {
        model.learn.scores.insert(lesson.lesson.name.as_str().into(), lesson.score);
    }

    // A lesson may show a partition or a group before it exists, while another is selected.
    let is_missed = match &lesson.focus {
        LessonFocus::Partition(name) => {
            model.screen == Screen::Learn && model.cluster.list.selected.as_ref() != Some(name)
        }
        LessonFocus::Group(name) => {
            model.is_watching_lesson() && model.groups.list.selected.as_ref() != Some(name)
        }
        _ => false,
    };
    if is_missed || model.learn.focus.as_ref() != Some(&lesson.focus) {
        model.learn.focus = Some(lesson.focus.clone());
        select_lesson_focus(model, &lesson.focus);
    }

    let revealed = lesson.pages.last().is_some_and(|page| page.is_revealed);
    let has_failed = matches!(lesson.state, LessonState::Broken(_));
    let now = (lesson.scene, lesson.pages.len(), revealed, has_failed);
    let before = std::mem::replace(&mut model.learn.last_text_state, now);
    if before == now && phase_before == lesson.incident {
        return;
    }

    // Hints, feedback and the result of an incident are at the end of its text. A script without
    // text shows its newest commands.
    let is_addition = phase_before.is_some() && before.0 == now.0;
    let is_going_back = std::mem::take(&mut model.learn.is_going_back);
    let shows_end = is_addition || is_going_back || lesson.lesson.prose().next().is_none();
    model.learn.part = if shows_end && !has_failed { usize::MAX } else { 0 };
    model.learn.scroll = 0;
    if is_addition {
        scroll(model, lesson, true, usize::MAX);

        // A class has to see a hint that stands before the question.
        if let Some(question) = PageText::of(model).and_then(|page| page.part_of_choice(0)) {
            model.learn.part = question.saturating_sub(1);
        }
    }
}

/// Selects what the lesson shows, also on the other screens.
fn select_lesson_focus(model: &mut Model, focus: &LessonFocus) {
    match focus {
        LessonFocus::Partition(name) => {
            model.cluster.list.select_item(name.clone());
            partition::update_axis(model);
        }
        LessonFocus::Scene(topic, _) => {
            model.cluster.list.select_item(PartitionName::new(topic, 0))
        }
        LessonFocus::Group(name) => model.groups.list.selected = Some(Arc::clone(name)),
        LessonFocus::Wire(filter) => model.wire.list.filter.clone_from(filter),
        LessonFocus::Cluster | LessonFocus::Quorum | LessonFocus::Pipelines => {}
    }
}

/// A click selects an answer, or after `t` a broker.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let lesson = view.lesson.as_ref()?;
    if let Some(page) = PageText::of(model) {
        let scene = picture::placed_scene(model, &view, page.layout);
        if let Some(broker) = scene.and_then(|scene| scene.broker_at(click.at))
            && selects_brokers(model)
        {
            model.cluster.broker = Some(broker);
            return Some(changes::request_broker_forecast(model));
        }
        return Some(match page.choice_at(click.at) {
            Some(choice) if awaits_answer(lesson) => choose_answer(model, lesson, choice),
            _ => Vec::new(),
        });
    }

    let area = LessonLayout::new(model, frame, lesson).text;
    if !awaits_answer(lesson) || !area.contains(click.at) {
        return Some(Vec::new());
    }

    let (text, _) = render_incident(model, lesson)?;
    let row = model.learn.scroll + usize::from(click.at.y - area.y);
    let choice = text.choices.iter().position(|(from, to)| (*from..*to).contains(&row));
    Some(choice.map(|choice| Cmd::Lesson(LessonReaderAction::Choose(choice))).into_iter().collect())
}
