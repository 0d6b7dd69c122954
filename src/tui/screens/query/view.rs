//! Draws the SQL editor: the text with suggestions, and the result as a table or a chart.
//!
//! ```text
//! ╭─ SQL ───────────────────────────────────────────────────── 3 rows   ● live ─╮
//! │ select value->>'city' city, count(*) from orders group by 1                 │
//! │ Tab city   customer   total                                                 │
//! ╰─────────────────────────────────────────────────────────────────────────────╯
//!   city    count(*)
//!   Berlin        34
//! ```
//!
//! Not here: suggestions (`completion`) and keys (`update`).

use super::keys;
use super::state::SqlScreen;
use crate::key_binding::ScreenKeymap;
use crate::layout::ScreenLayout;
use crate::list::{scroll_offset_for, visible_range};
use crate::model::Model;
use crate::numbers::format_count;
use crate::pen::{Pen, StyledText, styled, truncate_middle, width};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::chart::{ChartPoint, parse_x_value, render_chart};
use crate::widgets::hints::KeyHintRow;
use crate::{glyphs, overlays};
use kafkarium_view::{ClusterView, SqlResult};
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use unicode_width::UnicodeWidthChar;

/// The most rows of a query; of a longer one those around the cursor.
const LINES_MAX: usize = 8;
/// The most columns of a cell, if there are other cells beside it.
const CELL_MAX: u16 = 48;

/// The text in the editor, in rows, and the position of the cursor.
struct WrappedEditorText {
    rows: Vec<String>,
    cursor: (usize, u16),
}

fn wrap_input(query: &SqlScreen, cells: u16) -> WrappedEditorText {
    let mut rows = vec![String::new()];
    let mut at = 0;
    let mut cursor = (0, 0);
    for (index, character) in query.input.value().chars().enumerate() {
        let wide = character.width().unwrap_or(0) as u16;
        if character != '\n' && at + wide > cells {
            rows.push(String::new());
            at = 0;
        }
        if index == query.input.cursor() {
            cursor = (rows.len() - 1, at);
        }
        if character == '\n' {
            rows.push(String::new());
            at = 0;
        } else {
            rows.last_mut().expect("there is one").push(character);
            at += wide;
        }
    }
    if query.input.cursor() >= query.input.value().chars().count() {
        if at == cells {
            rows.push(String::new());
            at = 0;
        }
        cursor = (rows.len() - 1, at);
    }
    WrappedEditorText { rows, cursor }
}

/// The rows of the query, with its border.
pub(super) fn editor_height(model: &Model, frame: ScreenLayout) -> u16 {
    let rows = model.query.as_ref().map_or(1, |query| wrap_input(query, editor_width(frame)).rows.len());
    let most = LINES_MAX.min(usize::from(frame.body.height / 3).max(1));
    rows.min(most) as u16 + 3
}

/// The columns of the query's rows.
fn editor_width(frame: ScreenLayout) -> u16 {
    frame.body.width.saturating_sub(5)
}

/// The area of the result.
fn result_area(model: &Model, frame: ScreenLayout) -> Rect {
    let taken = editor_height(model, frame).min(frame.body.height);
    let body = frame.body;
    Rect { x: body.x + 1, y: body.y + taken, width: body.width.saturating_sub(2), height: body.height - taken }
}

/// The number of visible rows of the result.
pub(super) fn visible_row_count(model: &Model, frame: ScreenLayout) -> usize {
    usize::from(result_area(model, frame).height.saturating_sub(1))
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: ScreenLayout) {
    let Some(query) = &model.query else { return };
    let height = editor_height(model, frame).min(frame.body.height);
    draw_editor(pen, query, Rect { height, ..frame.body }, editor_width(frame));
    let area = result_area(model, frame);
    let Some(result) = query.result().filter(|_| area.height > 0) else { return };
    let mut area = area;
    if !result.problem.is_empty() {
        for line in crate::pen::wrap(&result.problem, area.width.saturating_sub(2)).iter().take(4) {
            let text = format!("{} {line}", glyphs::ATTENTION);
            pen.draw_text(area.x, area.y, area.width, &text, pen.theme.fg(ColorRole::Dead));
            area = Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..area };
        }
    }
    match query.is_chart {
        true => draw_chart(pen, result, area),
        false => draw_table(pen, query, result, area),
    }
}

/// The query or the field for its name, with suggestions.
fn draw_editor(pen: &mut Pen<'_>, query: &SqlScreen, area: Rect, cells: u16) {
    let theme = pen.theme;
    let has_keys = query.is_typing || query.save_name.is_some();
    let border = theme.fg(if has_keys { ColorRole::Focus } else { ColorRole::Line });
    let title = [styled("SQL", theme.bold(if has_keys { ColorRole::Focus } else { ColorRole::Text }))];
    let inside = pen.draw_border(area, border, false, &title, &query_status_text(pen, query));
    let WrappedEditorText { rows, cursor } = wrap_input(query, cells);
    let capacity = usize::from(inside.height.saturating_sub(1));
    let first = scroll_offset_for(0, cursor.0, capacity);
    for (y, row) in (inside.y..).zip(rows.iter().skip(first).take(capacity)) {
        pen.draw_text(inside.x + 1, y, cells, row, theme.fg(ColorRole::Text));
    }
    if query.is_typing && query.save_name.is_none() {
        let at = Rect { x: inside.x + 1 + cursor.1, y: inside.y + (cursor.0 - first) as u16, width: 1, height: 1 };
        let style = theme.fg(ColorRole::Text).add_modifier(Modifier::REVERSED);
        pen.buffer.set_style(at.intersection(pen.buffer.area), style);
    }
    let y = inside.bottom().saturating_sub(1);
    if let Some(name) = &query.save_name {
        let x = pen.draw_text(inside.x + 1, y, cells, "save as ", theme.bold(ColorRole::Focus));
        overlays::draw_input(pen, x, y, 30.min(cells.saturating_sub(8)), name, true);
        return;
    }
    let suggestions = if query.is_typing { query.suggestions().items } else { Vec::new() };
    let mut pieces: Vec<StyledText<'_>> = Vec::new();
    for (index, word) in suggestions.iter().enumerate() {
        let label = if index == 0 { "Tab " } else { "" };
        pieces.push(styled(label, theme.bold(ColorRole::Focus)));
        let role = if index == 0 { ColorRole::Text } else { ColorRole::Dim };
        pieces.push(styled(format!("{}   ", word.trim_matches('\'')), theme.fg(role)));
    }
    pen.draw_styled(inside.x + 1, y, cells, &pieces);
}

/// The state of the query.
fn query_status_text(pen: &Pen<'_>, query: &SqlScreen) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    if query.last_sql.is_empty() {
        return vec![styled(format!("{} asks", glyphs::ENTER), theme.fg(ColorRole::Dim))];
    }
    let mut pieces = Vec::new();
    if let Some(result) = query.result() {
        let more = if result.has_more { "first " } else { "" };
        let rows = if result.rows.len() == 1 { "row" } else { "rows" };
        pieces.push(styled(
            format!("{more}{} {rows}   ", format_count(result.rows.len() as u64)),
            theme.fg(ColorRole::Dim),
        ));
        if result.not_json > 0 {
            let text = format!("{} values are not JSON   ", format_count(result.not_json));
            pieces.push(styled(text, theme.fg(ColorRole::Lag)));
        }
    }
    let (role, text) = match (&query.state.result, query.state.percent) {
        (None, percent) => (ColorRole::Lag, format!("{} reading, {} %", glyphs::STARTING, percent.unwrap_or(0))),
        (Some(result), _) if !result.problem.is_empty() => {
            (ColorRole::Dead, format!("{} asks again", glyphs::ATTENTION))
        }
        (Some(_), _) => (ColorRole::Sync, format!("{} live", glyphs::ALIVE)),
    };
    pieces.push(styled(text, theme.fg(role)));
    pieces
}

/// The width of each column, from the first visible one.
fn column_widths(result: &SqlResult, first: usize) -> Vec<u16> {
    let wide = |index: usize| {
        let cells = result.rows.iter().filter_map(|row| row.get(index)).map(|cell| width(&cell.text));
        cells.chain([width(&result.columns[index])]).max().unwrap_or(0).clamp(1, CELL_MAX)
    };
    (first..result.columns.len()).map(wide).collect()
}

fn draw_table(pen: &mut Pen<'_>, query: &SqlScreen, result: &SqlResult, area: Rect) {
    let theme = pen.theme;
    if area.height == 0 {
        return;
    }
    let first_column = query.first_column.min(result.columns.len().saturating_sub(1));
    let widths = column_widths(result, first_column);
    let capacity = usize::from(area.height - 1);
    let chosen = query.rows.index.min(result.rows.len().saturating_sub(1));
    let visible = visible_range(query.rows.first, chosen, capacity, result.rows.len());
    let shown = result.rows.iter().enumerate().skip(visible.first).take(visible.count);
    pen.draw_hidden_row_count(area.x, area.bottom().saturating_sub(1), area.width, visible.below);
    for (y, (index, _)) in (area.y + 1..).zip(shown.clone()) {
        if index == chosen {
            pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Selection);
        }
    }
    let mut x = area.x;
    for (column, cells) in (first_column..).zip(widths) {
        let left = area.right().saturating_sub(x);
        // The last visible column gets the rest.
        let is_last = column + 1 == result.columns.len() || left <= cells + 2;
        let is_number = result.rows.iter().all(|row| row[column].number.is_some() || row[column].text == "null");
        let cells = if is_last && !is_number { left } else { cells.min(left) };
        if left == 0 {
            break;
        }
        let write = |pen: &mut Pen<'_>, y: u16, text: &str, style| {
            let text = truncate_middle(text, cells);
            match is_number {
                true => _ = pen.draw_text_right(x, x + cells, y, &text, style),
                false => _ = pen.draw_text(x, y, cells, &text, style),
            }
        };
        write(pen, area.y, &result.columns[column], theme.fg(ColorRole::Faint));
        for (y, (_, row)) in (area.y + 1..).zip(shown.clone()) {
            let is_null = row[column].number.is_none() && row[column].text == "null";
            write(pen, y, &row[column].text, theme.fg(if is_null { ColorRole::Dim } else { ColorRole::Text }));
        }
        x += cells + 2;
        if is_last {
            break;
        }
    }
    if result.rows.is_empty() && result.problem.is_empty() && capacity > 0 {
        pen.draw_text(area.x, area.y + 1, area.width, "No row so far.", theme.fg(ColorRole::Dim));
    }
}

/// The last column as bars, or as a line if the first one grows.
fn draw_chart(pen: &mut Pen<'_>, result: &SqlResult, area: Rect) {
    let theme = pen.theme;
    let point = |row: &Vec<kafkarium_view::SqlCell>| {
        let (last, names) = row.split_last()?;
        let label: Vec<&str> = names.iter().map(|cell| cell.text.as_str()).collect();
        let at = names.first().and_then(|cell| cell.number.or_else(|| parse_x_value(&cell.text)));
        Some(ChartPoint { label: label.join(" "), at, value: last.number? })
    };
    let points: Vec<ChartPoint> = result.rows.iter().filter_map(point).collect();
    let title = result.columns.last().map_or("", String::as_str);
    if points.is_empty() {
        let text = format!("A chart draws the last column, {title}, and there is no number in it. v shows the table.");
        pen.draw_text(area.x, area.y, area.width, &text, theme.fg(ColorRole::Dim));
        return;
    }
    for (y, line) in (area.y..area.bottom()).zip(render_chart(&points, title, area.width, area.height)) {
        pen.draw_text(area.x, y, area.width, &line, theme.fg(ColorRole::Sync));
    }
}

/// The hint row of this screen.
pub(super) fn draw_hints(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: ScreenLayout) {
    let row = KeyHintRow::draw_global_keys(pen, frame);
    let Some(query) = &model.query else { return };
    if query.save_name.is_some() {
        return row.draw_keys(pen, &[(glyphs::ENTER, "save"), ("Esc", "leave it")]);
    }
    if query.is_typing {
        let keys = [(glyphs::ENTER, "ask"), ("Tab", "complete"), ("Alt-↵", "new line"), ("Esc", "leave it")];
        return row.draw_keys(pen, &keys);
    }
    row.draw_keys(pen, &ScreenKeymap(keys::KEYS).hints(model));
}
