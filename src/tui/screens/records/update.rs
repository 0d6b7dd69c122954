//! Keys and mouse of the Records screen.
//!
//! Invariants: keys only change the state, and [`after_update`] opens the tails that it then needs.
//! Input takes effect with `↵`, and `Esc` discards it.

use super::detail;
use super::prompt::{RecordsQueryBarField, RecordsQueryFieldEdit};
use super::query::RecordsStart;
use super::state::{RecordsScreen, TopicChange};
use super::view::list_and_record_areas;
use crate::glyphs::ENTER;
use crate::headline::sentence::HeadlineSeverity;
use crate::input::{KeyCode, KeyEvent};
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::list::input::move_in_focused;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::forms::produce::produce_form;
use crate::overlays::forms::save::save_records_form;
use crate::pen::KeyLabel;
use crate::screen::Screen;
use crate::screens::{MouseClick, query};
use crate::selection::SelectedItem;
use crate::text_input::{apply_key, insert_text};
use crate::update::actions::open_form;
use crate::update::toasts::{dismiss_notices, show_toast};
use crate::update::{changes, time};
use kafkarium_client::dead_letter::{DeadLetterOrigin, is_error_header};
use kafkarium_command::DisplayRecord;
use kafkarium_view::{RecordPosition, TailUpdate, TopicTailRequest};
use std::sync::Arc;
use tui_input::Input;

/// How long after the user has sent a record its topic opens at it, in milliseconds.
const JUST_SENT_MS: u64 = 120_000;

/// Changes the screen, if it is open.
fn change(model: &mut Model, change: impl FnOnce(&mut RecordsScreen)) -> Vec<Cmd> {
    if let Some(screen) = &mut model.records {
        change(screen);
    }
    Vec::new()
}

/// Opens the newest records of a topic.
pub(crate) fn open_topic_records(model: &mut Model, topic: &str) -> Vec<Cmd> {
    open(model, RecordsScreen::newest_of(topic))
}

/// Opens the records of a request, on any screen.
pub(crate) fn open_records(model: &mut Model, request: TopicTailRequest) -> Vec<Cmd> {
    if time::reject_read_in_past(model) {
        return Vec::new();
    }
    open(model, RecordsScreen::new(request))
}

fn open(model: &mut Model, mut screen: RecordsScreen) -> Vec<Cmd> {
    screen.last_view_ms = model.view.at_ms;
    screen.opened_from =
        model.visible_records_screen().map_or(model.screen, |open| open.opened_from);

    if screen.query.start == RecordsStart::Newest
        && let Some((sent, at_ms)) =
            model.sent_record.take_if(|(sent, _)| sent.partition.topic == screen.topic)
        && model.now_ms < at_ms + JUST_SENT_MS
    {
        screen.go_to_sent_record(sent);
    }

    let stop_query = model.query.take().map(|_| Cmd::RunSql(None));
    model.records = Some(screen);
    model.screen = Screen::Topics;
    stop_query.into_iter().chain([Cmd::CloseTail]).collect()
}

/// Remembers a record of the produce form for the next list of its topic. A list that is still at
/// the previous one moves on at once.
pub(crate) fn on_record_sent(model: &mut Model, sent: RecordPosition) {
    if let Some(screen) = &mut model.records
        && screen.topic == sent.partition.topic
        && screen.is_at_sent_record()
    {
        screen.go_to_sent_record(sent.clone());
    }
    model.sent_record = Some((sent, model.now_ms));
}

/// A key of movement: along the records, the lines of one, or the brokers.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let (Some(frame), Some(screen)) = (model.layout(), &mut model.records) else {
        return Vec::new();
    };
    let (_, area) = list_and_record_areas(screen, frame);

    match to {
        SelectionMove::Left if screen.detail.is_expanded => {
            screen.select(screen.selected_index().saturating_sub(1))
        }
        SelectionMove::Right if screen.detail.is_expanded => {
            screen.select(screen.selected_index() + 1)
        }
        SelectionMove::Left | SelectionMove::Right => {
            return changes::select_adjacent_broker(model, to == SelectionMove::Right);
        }
        _ if screen.detail.is_focused => {
            let last = screen.detail.max_first_line(area);
            let page = area.height.saturating_sub(2).max(1);
            screen.detail.first_line =
                to.target_index(screen.detail.first_line.min(last), last + 1, page.into());
        }
        SelectionMove::First | SelectionMove::Last => screen.select_end(to == SelectionMove::First),
        // An empty list may have records before its start.
        _ if screen.is_empty() => screen.select(0),
        _ => return move_in_focused(model, to),
    }
    Vec::new()
}

/// The keys while a field is edited.
pub(super) fn typing_keys(model: &Model) -> Option<&'static [KeyLabel<'static>]> {
    let screen = model.records.as_ref()?;
    if screen.detail.search_input.is_some() {
        return Some(&[(ENTER, "search"), ("Esc", "cancel")]);
    }
    screen.prompt.as_ref().map(|_| &[(ENTER, "read"), ("Esc", "cancel")][..])
}

/// Between the records and the selected one.
pub(super) fn switch_focus(model: &mut Model) -> Vec<Cmd> {
    change(model, |screen| {
        screen.detail.is_focused = !screen.detail.is_focused && !screen.is_empty()
    })
}

/// Gives the whole screen to the selected record, or back to the list.
pub(super) fn toggle_whole_record(model: &mut Model) -> Vec<Cmd> {
    change(model, |screen| {
        // A new record must not replace the one that the user reads.
        let Some((id, _)) = screen.selected_entry() else { return };
        screen.list.selected = Some(id);
        screen.list.index = screen.selected_index();

        screen.detail.is_expanded = !screen.detail.is_expanded;
        screen.detail.is_focused = screen.detail.is_expanded;
        screen.detail.first_line = 0;
        screen.detail.set_search("");
    })
}

pub(super) fn prompt_record_search(model: &mut Model) -> Vec<Cmd> {
    change(model, |screen| screen.detail.search_input = Some(Input::default()))
}

pub(super) fn show_next_match(model: &mut Model) -> Vec<Cmd> {
    change(model, |screen| screen.detail.show_next_match())
}

/// Shows records in the next format.
pub(super) fn cycle_format(model: &mut Model) -> Vec<Cmd> {
    change(model, |screen| screen.format = screen.format.next())
}

/// Hides the records of aborted transactions, or shows them again.
pub(super) fn toggle_aborted(model: &mut Model) -> Vec<Cmd> {
    change(model, |screen| {
        screen.query.request.hides_aborted = !screen.query.request.hides_aborted;
        screen.restart();
    })
}

/// Opens the field for the condition.
pub(super) fn prompt_filter_condition(model: &mut Model) -> Vec<Cmd> {
    let condition = model.records.as_ref().map(|screen| screen.query.condition.clone());
    open_prompt(model, RecordsQueryBarField::Where, condition.unwrap_or_default())
}

/// Opens the field for the first offset.
pub(super) fn prompt_start_offset(model: &mut Model) -> Vec<Cmd> {
    open_prompt(model, RecordsQueryBarField::Offset, String::new())
}

/// Opens the field for the first time.
pub(super) fn prompt_start_time(model: &mut Model) -> Vec<Cmd> {
    open_prompt(model, RecordsQueryBarField::Time, String::new())
}

fn open_prompt(model: &mut Model, field: RecordsQueryBarField, text: String) -> Vec<Cmd> {
    if time::reject_read_in_past(model) {
        return Vec::new();
    }
    change(model, |screen| {
        screen.prompt = Some(RecordsQueryFieldEdit { field, input: Input::new(text) })
    })
}

/// Opens the SQL editor for the topic, which replaces its records.
pub(super) fn open_sql_editor(model: &mut Model) -> Vec<Cmd> {
    let topic = model.records.as_ref().map(|screen| screen.topic.to_string());
    query::open_topic_query(model, &topic.unwrap_or_default())
}

/// Reads the newest records of every partition, and follows new ones.
pub(super) fn follow_newest(model: &mut Model) -> Vec<Cmd> {
    if time::reject_read_in_past(model) {
        return Vec::new();
    }
    change(model, |screen| {
        screen.query.start = RecordsStart::Newest;
        screen.query.request.partitions.clear();
        screen.restart();
    })
}

/// Returns to the present; in the present to the newest records.
pub(super) fn go_to_newest(model: &mut Model) -> Vec<Cmd> {
    if model.past.is_some() || model.view.is_past() {
        time::go_to_present_or_list_end(model)
    } else {
        follow_newest(model)
    }
}

/// Copies the record's value.
pub(super) fn copy_value(model: &mut Model) -> Vec<Cmd> {
    let value = model.records.as_ref().and_then(|screen| screen.selected_record()?.value.clone());
    value.map(Cmd::Copy).into_iter().collect()
}

/// Opens the form that saves the records of the query.
pub(super) fn open_save_form(model: &mut Model) -> Vec<Cmd> {
    match model.records.as_ref().map(RecordsScreen::request_for_all) {
        Some(request) => open_form(model, save_records_form(request)),
        None => Vec::new(),
    }
}

/// One step up: stops a search; then from the record to the list, to the newest record, to the
/// screen that opened them.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    let Some(screen) = &mut model.records else { return Vec::new() };
    let has_moved = !screen.is_following() && !screen.is_at_sent_record();

    if screen.detail.is_expanded {
        return toggle_whole_record(model);
    } else if screen.is_searching() {
        screen.is_stopped = true;
    } else if screen.detail.is_focused {
        screen.detail.is_focused = false;
    } else if screen.is_newest_first() && has_moved && screen.until_ms.is_none() {
        screen.restart();
    } else {
        model.screen = screen.opened_from;
        model.records = None;
        return vec![Cmd::CloseTail];
    }
    Vec::new()
}

/// Opens the form with the selected record.
pub(super) fn open_resend_form(model: &mut Model) -> Vec<Cmd> {
    let Some(screen) = &model.records else { return Vec::new() };
    let Some(record) = screen.selected_record().cloned() else { return Vec::new() };
    let topic = screen.topic.to_string();
    open_prefilled_produce_form(model, &topic, &record)
}

/// Opens the form that sends a record of a dead letter topic back to its first topic, without the
/// error headers.
pub(super) fn open_dead_letter_form(model: &mut Model) -> Vec<Cmd> {
    let Some(record) = model.records.as_ref().and_then(RecordsScreen::selected_record) else {
        return Vec::new();
    };

    let mut bytes = record.original_bytes();
    let headers = bytes
        .headers
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_deref().unwrap_or_default()));
    let Some(origin) = DeadLetterOrigin::from_headers(headers) else {
        let text = "This record has no header with its original topic.".to_owned();
        show_toast(model, HeadlineSeverity::Notice, text, "r sends one like it.".to_owned());
        return Vec::new();
    };

    let headers =
        record.headers.iter().filter(|(name, _)| !is_error_header(name)).cloned().collect();
    bytes.headers.retain(|(name, _)| !is_error_header(name));
    let partition = origin.partition.unwrap_or(-1);
    let original = Some(Box::new(bytes));
    let record = DisplayRecord { partition, headers, original, ..record.clone() };
    open_prefilled_produce_form(model, &origin.topic, &record)
}

fn open_prefilled_produce_form(model: &mut Model, topic: &str, record: &DisplayRecord) -> Vec<Cmd> {
    open_form(model, produce_form(topic, Some(record)))
}

/// Stops following new records while a menu offers to act on the highlighted one.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    if matches!(model.overlays.last(), Some(Dialog::Menu(_)))
        && let Some(screen) = &mut model.records
    {
        screen.list.selected = screen.selected_entry().map(|(id, _)| id);
    }
    Vec::new()
}

/// A key while the user edits a field.
pub(super) fn on_key(model: &mut Model, key: &KeyEvent) -> Option<Vec<Cmd>> {
    let screen = model.records.as_mut()?;
    if let Some(mut input) = screen.detail.search_input.take() {
        match key.code {
            KeyCode::Esc => {}
            KeyCode::Enter => {
                screen.detail.set_search(input.value());
                screen.detail.show_next_match();
            }
            _ => {
                apply_key(&mut input, key);
                screen.detail.search_input = Some(input);
            }
        }
        return Some(Vec::new());
    }

    screen.prompt.as_ref()?;
    on_prompt_key(model, key);
    Some(Vec::new())
}

fn on_prompt_key(model: &mut Model, key: &KeyEvent) {
    // The mouse may have opened the past: the input waits for the present.
    if key.code == KeyCode::Enter && time::reject_read_in_past(model) {
        return;
    }
    let view = Arc::clone(&model.view);
    let Some(screen) = &mut model.records else { return };
    let Some(prompt) = &mut screen.prompt else { return };

    match key.code {
        KeyCode::Esc => screen.prompt = None,
        KeyCode::Enter => {
            // An invalid text stays in the field, and the bar shows the error.
            let Ok(query) = prompt.apply(&screen.query, &view) else { return };
            screen.query = query;
            screen.prompt = None;
            screen.restart();
        }
        _ => {
            apply_key(&mut prompt.input, key);
        }
    }
}

/// Pastes text into the field that the user edits.
pub(super) fn on_paste(model: &mut Model, text: &str) {
    let Some(screen) = &mut model.records else { return };
    if let Some(input) = screen
        .detail
        .search_input
        .as_mut()
        .or(screen.prompt.as_mut().map(|prompt| &mut prompt.input))
    {
        insert_text(input, text.lines().next().unwrap_or_default());
    }
}

/// A click below the list gives the keys to the selected record, and a double click the whole
/// screen.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let screen = model.records.as_mut()?;
    if click.at.y <= frame.body.y {
        return None;
    }

    screen.detail.is_focused = !screen.is_empty();
    Some(if click.is_double { toggle_whole_record(model) } else { Vec::new() })
}

/// Adds the records of a tail, and announces a topic that was replaced.
pub(crate) fn on_tail_update(model: &mut Model, update: TailUpdate) {
    let Some(screen) = &mut model.records else { return };
    screen.add_batch(update);

    if screen.topic_change.take_if(|change| *change == TopicChange::Replaced).is_some() {
        let title = format!("{} was deleted and created again.", screen.topic);
        show_toast(
            model,
            HeadlineSeverity::Notice,
            title,
            "The list has the records of the new topic.".to_owned(),
        );
    }
}

/// Follows every message: wraps the shown record, and opens the tails that the list needs.
pub(crate) fn after_update(model: &mut Model) -> Vec<Cmd> {
    if model.records.is_none() {
        return Vec::new();
    }
    let frame = if model.screen == Screen::Topics { model.layout() } else { None };
    let Some(screen) = &mut model.records else { return Vec::new() };

    if let Some(frame) = frame {
        let (_, area) = list_and_record_areas(screen, frame);
        detail::rewrap(screen, &model.view, area);
    }
    if model.query.is_some() {
        screen.on_tails_closed();
    }
    if model.query.is_some() || model.past.is_some() { Vec::new() } else { screen.tail_commands() }
}

/// A new view. If time went back, the records are no longer valid and are read again.
pub(crate) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let at_ms = model.view.at_ms;
    let Some(screen) = &mut model.records else { return Vec::new() };
    screen.until_ms = model.past.map(|_| model.view.wall_ms);

    // While the user views the past, the cluster itself does not go back.
    if model.past.is_none() && at_ms < std::mem::replace(&mut screen.last_view_ms, at_ms) {
        screen.forget_topic();
        screen.restart();
    }
    Vec::new()
}
