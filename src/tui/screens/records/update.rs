//! Keys and mouse of the Records screen.
//!
//! Invariants: a new filter or start position reads the records again, with a [`Cmd::Read`]. Input takes effect with
//! `↵`, and `Esc` discards it.

use super::state::{RecordsQueryBarField, RecordsQueryFieldEdit, RecordsScreen};
use super::view::{self, max_scroll};
use crate::glyphs::ENTER;
use crate::headline::sentence::HeadlineSeverity;
use crate::input::{KeyCode, KeyEvent};
use crate::layout::ScreenLayout;
use crate::list::input::move_in_focused;
use crate::list::{ListSpec, SelectionMove};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::forms::produce::produce_form;
use crate::pen::KeyLabel;
use crate::screen::Screen;
use crate::screens::{MouseClick, query};
use crate::text_input::{apply_key, insert_text};
use crate::update::actions::{dismiss_notices, open_form, show_toast};
use crate::update::time;
use kafkarium_client::dead_letter::{DeadLetterOrigin, is_error_header};
use kafkarium_command::DisplayRecord;
use kafkarium_view::TailStart;
use std::sync::Arc;
use tui_input::Input;

pub(super) static RECORDS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.records.as_mut()?.list),
    select: |model, index| {
        let Some(screen) = &mut model.records else { return Vec::new() };
        screen.is_detail_focused = false;
        screen.select(index);
        Vec::from_iter(screen.try_extend_to_older().then(|| Cmd::Read(screen.request.clone())))
    },
};

/// Opens the newest records of a topic.
pub(crate) fn open_topic_records(model: &mut Model, topic: &str) -> Vec<Cmd> {
    open(model, RecordsScreen::new(topic))
}

/// Opens the records of a topic from a position, on any screen.
pub(crate) fn open_records_from(model: &mut Model, topic: &str, from: TailStart) -> Vec<Cmd> {
    if time::reject_read_in_past(model) {
        return Vec::new();
    }
    open(model, RecordsScreen::starting_at(topic, from))
}

fn open(model: &mut Model, mut screen: RecordsScreen) -> Vec<Cmd> {
    screen.last_view_ms = model.view.at_ms;
    screen.opened_from = model.visible_records_screen().map_or(model.screen, |open| open.opened_from);

    let stop_query = model.query.take().map(|_| Cmd::RunSql(None));
    let read = Cmd::Read(screen.request.clone());
    model.records = Some(screen);
    model.screen = Screen::Topics;
    stop_query.into_iter().chain([read]).collect()
}

/// A key of movement: along the records, or the lines of one.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let frame = model.layout();
    match &mut model.records {
        Some(screen) if screen.is_detail_focused && !to.is_horizontal() => {
            let last = frame.map_or(0, |frame| max_scroll(screen, &model.view, frame));
            screen.detail_line = to.target_index(screen.detail_line.min(last), last + 1, 10);
            Vec::new()
        }
        _ => move_in_focused(model, to),
    }
}

/// The keys while a field of the query bar is edited.
pub(super) fn typing_keys(model: &Model) -> Option<&'static [KeyLabel<'static>]> {
    model.records.as_ref()?.prompt.as_ref()?;
    Some(&[(ENTER, "read"), ("Esc", "cancel")])
}

/// Between the records and the selected one.
pub(super) fn switch_focus(model: &mut Model) -> Vec<Cmd> {
    if let Some(screen) = &mut model.records {
        screen.is_detail_focused = !screen.is_detail_focused;
    }
    Vec::new()
}

/// Shows records in the next format.
pub(super) fn cycle_format(model: &mut Model) -> Vec<Cmd> {
    if let Some(screen) = &mut model.records {
        screen.format = screen.format.next();
    }
    Vec::new()
}

/// Opens the field for the condition.
pub(super) fn prompt_filter_condition(model: &mut Model) -> Vec<Cmd> {
    let condition = model.records.as_ref().map(|screen| screen.condition.clone());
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
    if !time::reject_read_in_past(model)
        && let Some(screen) = &mut model.records
    {
        screen.prompt = Some(RecordsQueryFieldEdit { field, input: Input::new(text) });
    }
    Vec::new()
}

/// Opens the SQL editor for the topic, which replaces its records.
pub(super) fn open_sql_editor(model: &mut Model) -> Vec<Cmd> {
    let topic = model.records.as_ref().map(|screen| screen.topic.to_string());
    query::open_topic_query(model, &topic.unwrap_or_default())
}

/// Reads the newest records, and follows new ones.
pub(super) fn follow_newest(model: &mut Model) -> Vec<Cmd> {
    if time::reject_read_in_past(model) {
        return Vec::new();
    }
    let Some(screen) = &mut model.records else { return Vec::new() };
    screen.follow_newest();
    vec![Cmd::Read(screen.request.clone())]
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

/// One step up: stops a search; then from the record to the list, to the newest record, to the screen that opened them.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    let Some(screen) = &mut model.records else { return Vec::new() };
    if screen.is_searching() {
        screen.is_stopped = true;
        return vec![Cmd::StopReading];
    }
    if screen.is_detail_focused {
        screen.is_detail_focused = false;
    } else if screen.request.is_paging && screen.until_ms.is_none() {
        return follow_newest(model);
    } else if screen.list.selected.is_some() {
        screen.select(0);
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

/// Opens the form that sends a record of a dead letter topic back to its first topic, without the error headers.
pub(super) fn open_dead_letter_form(model: &mut Model) -> Vec<Cmd> {
    let Some(record) = model.records.as_ref().and_then(RecordsScreen::selected_record) else { return Vec::new() };
    let mut bytes = record.original_bytes();
    let headers = bytes.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref().unwrap_or_default()));
    let Some(origin) = DeadLetterOrigin::from_headers(headers) else {
        let text = "This record does not say where it came from: its headers name no topic.".to_owned();
        show_toast(model, HeadlineSeverity::Notice, text, "r sends one like it.".to_owned());
        return Vec::new();
    };
    let headers = record.headers.iter().filter(|(name, _)| !is_error_header(name)).cloned().collect();
    bytes.headers.retain(|(name, _)| !is_error_header(name));
    let partition = origin.partition.unwrap_or(-1);
    let original = Some(Box::new(bytes));
    let record = DisplayRecord { partition, headers, original, ..record.clone() };
    open_prefilled_produce_form(model, &origin.topic, &record)
}

fn open_prefilled_produce_form(model: &mut Model, topic: &str, record: &DisplayRecord) -> Vec<Cmd> {
    open_form(model, produce_form(topic, Some(record), &model.schema_file_topics))
}

/// A key while the user edits a field of the query bar.
pub(super) fn on_key(model: &mut Model, key: &KeyEvent) -> Option<Vec<Cmd>> {
    model.records.as_ref()?.prompt.as_ref()?;
    Some(on_prompt_key(model, key))
}

fn on_prompt_key(model: &mut Model, key: &KeyEvent) -> Vec<Cmd> {
    // The mouse may have opened the past: the input waits for the present.
    if key.code == KeyCode::Enter && time::reject_read_in_past(model) {
        return Vec::new();
    }
    let view = Arc::clone(&model.view);
    let Some(screen) = &mut model.records else { return Vec::new() };
    let Some(prompt) = &mut screen.prompt else { return Vec::new() };
    match key.code {
        KeyCode::Esc => screen.prompt = None,
        KeyCode::Enter => {
            let prompt = prompt.clone();
            // An invalid text stays in the field, and the bar shows the error.
            let Ok((request, from)) = screen.parse_prompt_input(&prompt, &view) else { return Vec::new() };
            if prompt.field == RecordsQueryBarField::Where {
                screen.condition = prompt.input.value().trim().to_owned();
            }
            screen.request = request;
            screen.start_label = from;
            screen.prompt = None;
            screen.clear_records();
            return vec![Cmd::Read(screen.request.clone())];
        }
        _ => {
            apply_key(&mut prompt.input, key);
        }
    }
    Vec::new()
}

/// Pastes text into the field that the user edits.
pub(super) fn on_paste(model: &mut Model, text: &str) {
    if let Some(prompt) = model.records.as_mut().and_then(|screen| screen.prompt.as_mut()) {
        insert_text(&mut prompt.input, text.lines().next().unwrap_or_default());
    }
}

/// A click below the list gives the keys to the selected record.
pub(super) fn on_click(model: &mut Model, frame: ScreenLayout, click: MouseClick) -> Option<Vec<Cmd>> {
    let screen = model.records.as_mut().filter(|_| click.at.1 > frame.body.y)?;
    screen.is_detail_focused = !screen.is_empty();
    Some(Vec::new())
}

/// Breaks the shown value into lines again, if it or its width changed.
pub(crate) fn rewrap_value(model: &mut Model) {
    let frame = model.layout().filter(|_| model.screen == Screen::Topics);
    if let (Some(frame), Some(screen)) = (frame, &mut model.records) {
        view::rewrap_value(screen, frame);
    }
}

/// A new view. If time went back, the records are no longer valid and are read again.
pub(crate) fn on_view(model: &mut Model) -> Vec<Cmd> {
    let at_ms = model.view.at_ms;
    let Some(screen) = &mut model.records else { return Vec::new() };
    screen.until_ms = model.past.map(|_| model.view.wall_ms);
    if model.past.is_some() {
        // The user views the past, but the cluster did not go back.
        return Vec::new();
    }
    let went_back = at_ms < screen.last_view_ms;
    screen.last_view_ms = at_ms;
    if !went_back {
        return Vec::new();
    }
    screen.clear_records();
    vec![Cmd::Read(screen.request.clone())]
}
