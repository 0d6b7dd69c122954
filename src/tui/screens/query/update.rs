//! Keys and mouse of the SQL editor.
//!
//! Invariant: a query runs only with `↵`; `Esc` keeps the last one.

use super::completion::{SqlSuggestions, quote_table_name};
use super::state::SqlScreen;
use crate::glyphs::ENTER;
use crate::input::{KeyCode, KeyEvent, KeyModifiers};
use crate::layout::ScreenLayout;
use crate::list::{self, SelectionMove};
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::menu::{Actions, MenuItem};
use crate::pen::KeyLabel;
use crate::screen::Screen;
use crate::screens::MouseClick;
use crate::text_input::{apply_key, insert_text};
use crate::update::toasts::{dismiss_notices, show_refusal};
use crate::update::{changes, time};
use kafkarium_view::{TailDirection, TopicTailRequest};
use tui_input::Input;

/// Opens the editor with a query for a topic.
pub(crate) fn open_topic_query(model: &mut Model, topic: &str) -> Vec<Cmd> {
    let sql = match topic {
        "" => String::new(),
        topic => format!(
            "select * from {} where timestamp > ago('5 min') limit 100",
            quote_table_name(topic)
        ),
    };
    open_editor(model, topic, sql)
}

/// Opens a query and runs it.
pub(crate) fn open_and_run(model: &mut Model, sql: &str) -> Vec<Cmd> {
    let mut cmds = open_editor(model, "", sql.to_owned());
    cmds.extend(run_query(model));
    cmds
}

/// Runs a saved query.
pub(crate) fn run_saved_query(model: &mut Model, sql: &str) -> Vec<Cmd> {
    let Some(query) = &mut model.query else { return open_and_run(model, sql) };
    query.input = Input::new(sql.to_owned());
    run_query(model)
}

fn open_editor(model: &mut Model, topic: &str, sql: String) -> Vec<Cmd> {
    if time::reject_read_in_past(model) {
        return Vec::new();
    }
    if !model.view.host.can.sql {
        show_refusal(model, "SQL does not work on this cluster: no client can connect to it.");
        return vec![Cmd::ExplainRealBrokers];
    }

    model.screen = Screen::Topics;
    model.query = Some(SqlScreen::new(topic, sql));

    // The newest records supply the fields for suggestions.
    let fields = TopicTailRequest {
        topic: topic.to_owned(),
        direction: TailDirection::Backward,
        ..TopicTailRequest::default()
    };
    let mut cmds = vec![Cmd::CloseTail, Cmd::RequestTopics(String::new())];
    cmds.extend((!topic.is_empty()).then_some(Cmd::Read(fields)));
    cmds
}

/// Runs the query.
fn run_query(model: &mut Model) -> Vec<Cmd> {
    let Some(query) = &mut model.query else { return Vec::new() };
    let sql = query.input.value().trim().to_owned();
    if sql.is_empty() {
        return Vec::new();
    }
    query.is_typing = false;
    query.state = Default::default();
    (query.rows, query.first_column) = Default::default();
    query.last_sql.clone_from(&sql);
    vec![Cmd::RunSql(Some(sql))]
}

/// Edits the query.
pub(super) fn focus_editor(model: &mut Model) -> Vec<Cmd> {
    if !time::reject_read_in_past(model)
        && let Some(query) = &mut model.query
    {
        query.is_typing = true;
    }
    Vec::new()
}

/// Shows the result as a table, or as a chart.
pub(super) fn toggle_chart(model: &mut Model) -> Vec<Cmd> {
    if let Some(query) = &mut model.query {
        query.is_chart = !query.is_chart;
    }
    Vec::new()
}

/// Prompts for the name of a saved query.
pub(super) fn prompt_query_name(model: &mut Model) -> Vec<Cmd> {
    if let Some(query) = &mut model.query {
        query.save_name = Some(Input::default());
    }
    Vec::new()
}

/// Requests the saved queries.
pub(super) fn request_saved_queries(_: &mut Model) -> Vec<Cmd> {
    vec![Cmd::ListQueries]
}

/// Copies the result, with tabs between the cells.
pub(super) fn copy_result(model: &mut Model) -> Vec<Cmd> {
    let Some(result) = model.query.as_ref().and_then(SqlScreen::result) else { return Vec::new() };
    let mut lines = vec![result.columns.join("\t")];
    let row = |row: &Vec<kafkarium_view::SqlCell>| {
        row.iter().map(|cell| cell.text.as_str()).collect::<Vec<_>>().join("\t")
    };
    lines.extend(result.rows.iter().map(row));
    vec![Cmd::Copy(lines.join("\n"))]
}

/// One step up: from the editor to the result, then to the topics.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if dismiss_notices(model) {
        return Vec::new();
    }
    model.query = None;
    vec![Cmd::RunSql(None), Cmd::CloseTail]
}

/// A key of movement: along the rows, or the columns.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    match &mut model.query {
        Some(query) if to.is_horizontal() => {
            let columns = query.result().map_or(0, |result| result.columns.len());
            query.first_column = to.target_index(query.first_column, columns, 1);
            Vec::new()
        }
        _ => list::input::move_in_focused(model, to),
    }
}

pub(super) fn typing_keys(model: &Model) -> Option<&'static [KeyLabel<'static>]> {
    let query = model.query.as_ref()?;
    if query.save_name.is_some() {
        Some(&[(ENTER, "save"), ("Esc", "cancel")])
    } else if query.is_typing {
        Some(&[(ENTER, "run"), ("Ctrl-J", "new line"), ("Esc", "cancel")])
    } else {
        None
    }
}

/// A click gives the keys to the editor or the result.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let height = super::view::editor_height(model, frame);
    let query = model.query.as_mut()?;
    if click.at.y < frame.body.y {
        return None;
    }

    query.is_typing = click.at.y < frame.body.y + height;
    Some(Vec::new())
}

/// A key while the user types.
pub(super) fn on_key(model: &mut Model, key: &KeyEvent) -> Option<Vec<Cmd>> {
    let query = model.query.as_mut()?;
    if let Some(name) = &mut query.save_name {
        match key.code {
            KeyCode::Esc => query.save_name = None,
            KeyCode::Enter => {
                let cmd = Cmd::SaveQuery {
                    name: name.value().trim().to_owned(),
                    sql: query.input.value().to_owned(),
                };
                query.save_name = None;
                return Some(vec![cmd]);
            }
            _ => {
                apply_key(name, key);
            }
        }
        return Some(Vec::new());
    }

    if !query.is_typing {
        return None;
    }

    let begins_line = key.modifiers.intersects(KeyModifiers::ALT | KeyModifiers::SHIFT);
    match key.code {
        KeyCode::Esc if query.last_sql.is_empty() => return Some(go_back(model)),
        KeyCode::Esc => {
            query.input = Input::new(query.last_sql.clone());
            query.is_typing = false;
        }
        KeyCode::Enter if begins_line => insert_text(&mut query.input, "\n"),
        KeyCode::Char('j') if key.modifiers.contains(KeyModifiers::CONTROL) => {
            insert_text(&mut query.input, "\n");
        }
        KeyCode::Enter => return Some(run_query(model)),
        KeyCode::Tab => accept_suggestion(query),
        KeyCode::Up | KeyCode::Down => move_cursor_vertically(query, key.code == KeyCode::Down),
        _ => {
            if apply_key(&mut query.input, key) {
                return Some(request_topic_suggestions(query));
            }
        }
    }
    Some(Vec::new())
}

/// Requests topics whose names contain the typed text.
fn request_topic_suggestions(query: &SqlScreen) -> Vec<Cmd> {
    let is_of_name =
        |character: char| character.is_alphanumeric() || ['_', '.', '-'].contains(&character);
    let before = query.text_before_cursor();
    let typed = &before[before.trim_end_matches(is_of_name).len()..];
    vec![Cmd::RequestTopics(typed.to_owned())]
}

/// Replaces the typed part of a word with the first suggestion.
fn accept_suggestion(query: &mut SqlScreen) {
    let SqlSuggestions { from, items } = query.suggestions();
    let Some(word) = items.first() else { return };
    let text = query.input.value();
    let cursor = query.input.cursor();
    let head: String = text.chars().take(from).collect();
    let tail: String = text.chars().skip(cursor).collect();
    // A function needs its argument next.
    let gap = if word.ends_with(['(', '\'']) || tail.starts_with(' ') { "" } else { " " };
    let cursor = from + word.chars().count() + gap.len();
    query.input = Input::new(format!("{head}{word}{gap}{tail}")).with_cursor(cursor);
}

/// Moves the cursor to the same place of the line above or below.
fn move_cursor_vertically(query: &mut SqlScreen, down: bool) {
    let lines: Vec<usize> =
        query.input.value().split('\n').map(|line| line.chars().count()).collect();
    let mut line = 0;
    let mut column = query.input.cursor();
    while column > lines[line] {
        column -= lines[line] + 1;
        line += 1;
    }
    let to = if down { (line + 1).min(lines.len() - 1) } else { line.saturating_sub(1) };
    let line_start: usize = lines[..to].iter().map(|length| length + 1).sum();
    query.input = query.input.clone().with_cursor(line_start + column.min(lines[to]));
}

/// Pastes text into the editor.
pub(super) fn on_paste(model: &mut Model, text: &str) {
    let Some(query) = &mut model.query else { return };
    if let Some(name) = &mut query.save_name {
        insert_text(name, text.lines().next().unwrap_or_default());
        return;
    }

    query.is_typing = true;
    insert_text(&mut query.input, &text.replace('\t', " "));
}

/// Opens a menu with the saved queries.
pub(crate) fn open_saved_queries_menu(model: &mut Model, names: &[String]) -> Vec<Cmd> {
    if names.is_empty() {
        return show_refusal(model, "No query is saved yet: s saves this one.");
    }
    // Only nine have a digit. The arrow keys select the others.
    let keys = ('1'..='9').map(Some).chain(std::iter::repeat(None));
    let item = |(key, name): (Option<char>, &String)| {
        let text = name.clone();
        let cmd = Cmd::OpenQuery(name.clone());
        MenuItem { key, text, note: String::new(), cmd }
    };
    changes::open_menu(
        model,
        Actions { title: "Saved queries".to_owned(), items: keys.zip(names).map(item).collect() },
    )
}
