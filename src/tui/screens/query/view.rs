//! Draws the SQL editor: the text with suggestions, and the result as a table or a chart.
//!
//! ```text
//!  SQL ─────────────────────────────────────────────────────────────── ● live
//!  select value->>'city' city, count(*) from orders group by 1
//!  Tab city  customer   total
//!  Result ───────────────────────────────────────────────────────────── 1 of 3
//!  city    count(*)
//! ▍Berlin        34
//! ```
//!
//! Not here: suggestions (`completion`) and keys (`update`).

use super::result::{RESULT, result_list};
use super::state::SqlScreen;
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::list::{ListFocus, scroll_offset_for};
use crate::model::Model;
use crate::numbers::{format_count, pluralize};
use crate::pen::{KEY_GAP, Pen, StyledText, graphemes, styled, width};
use crate::text_input::draw_input;
use crate::theme::ColorRole;
use crate::widgets::chart::{ChartPoint, parse_x_value, render_chart};
use crate::widgets::panel::{Panel, inside};
use kafkarium_view::{ClusterView, SqlCell, SqlResult};
use ratatui::layout::Rect;
use ratatui::style::Modifier;

/// The most rows of a query; of a longer one those around the cursor.
const LINES_MAX: usize = 8;

/// The text in the editor, in rows, and the position of the cursor.
struct WrappedEditorText {
    rows: Vec<String>,
    cursor: (usize, u16),
}

/// Breaks the query into rows of `cells` cells, and finds the row and the column of the cursor.
fn wrap_input(query: &SqlScreen, cells: u16) -> WrappedEditorText {
    let mut rows = vec![String::new()];
    let mut at = 0;
    let mut cursor = (0, 0);

    // The cursor counts characters, and a grapheme may have several.
    let mut index = 0;
    for grapheme in graphemes(query.input.value()) {
        let wide = width(grapheme);
        let next_index = index + grapheme.chars().count();
        if grapheme != "\n" && at + wide > cells {
            rows.push(String::new());
            at = 0;
        }
        if (index..next_index).contains(&query.input.cursor()) {
            cursor = (rows.len() - 1, at);
        }
        index = next_index;

        if grapheme == "\n" {
            rows.push(String::new());
            at = 0;
        } else {
            rows.last_mut().expect("there is one").push_str(grapheme);
            at += wide;
        }
    }

    // A cursor at the end needs a cell of its own.
    if query.input.cursor() >= index {
        if at == cells {
            rows.push(String::new());
            at = 0;
        }
        cursor = (rows.len() - 1, at);
    }
    WrappedEditorText { rows, cursor }
}

/// The rows of the query, with its title and its suggestions.
pub(super) fn editor_height(model: &Model, frame: ScreenLayout) -> u16 {
    let rows =
        model.query.as_ref().map_or(1, |query| wrap_input(query, editor_width(frame)).rows.len());
    let most = LINES_MAX.min(usize::from(frame.body.height / 3).max(1));
    rows.min(most) as u16 + 2
}

/// The columns of the query's rows.
fn editor_width(frame: ScreenLayout) -> u16 {
    frame.body.width.saturating_sub(3)
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: ScreenLayout) {
    let Some(query) = &model.query else { return };
    let height = editor_height(model, frame).min(frame.body.height);
    draw_editor(pen, query, Rect { height, ..frame.body }, editor_width(frame));
    let Some(result) = query.result() else { return };

    let mut area =
        Rect { y: frame.body.y + height, height: frame.body.height - height, ..frame.body };
    if !result.problem.is_empty() {
        let text = Rect { y: area.y, height: area.height.min(4), ..inside(area) };
        let y = pen.draw_paragraph(
            text,
            text.y,
            &format!("{} {}", glyphs::ATTENTION, result.problem),
            pen.theme.fg(ColorRole::Dead),
        );
        area = Rect { y, height: area.bottom() - y, ..area };
    }

    if query.is_chart {
        let chart = Panel::new("Chart").draw(pen, area);
        draw_chart(pen, result, chart);
        return;
    }

    let note = if query.first_column > 0 {
        format!("‹ {}", pluralize(query.first_column as u64, "column"))
    } else {
        String::new()
    };
    result_list(query, result)
        .interactive(&RESULT, ListFocus::focused_or(!query.is_typing, ListFocus::Unfocused))
        .titled(Panel::new("Result").with_note(note))
        .if_empty(if result.problem.is_empty() { "No row so far." } else { "" }, ColorRole::Dim)
        .draw(pen, area);
}

/// The query or the field for its name, with suggestions.
fn draw_editor(pen: &mut Pen<'_>, query: &SqlScreen, area: Rect, cells: u16) {
    let theme = pen.theme;
    let has_keys = query.is_typing || query.save_name.is_some();
    let inside = Panel::new("SQL")
        .with_status(query_status_text(pen, query))
        .focused(has_keys)
        .draw(pen, area);

    let WrappedEditorText { rows, cursor } = wrap_input(query, cells);
    let capacity = usize::from(inside.height.saturating_sub(1));
    let first = scroll_offset_for(0, cursor.0, capacity);
    for (y, row) in (inside.y..).zip(rows.iter().skip(first).take(capacity)) {
        pen.draw_text(inside.x, y, cells, row, theme.fg(ColorRole::Text));
    }

    if query.is_typing && query.save_name.is_none() {
        let at = Rect {
            x: inside.x + cursor.1,
            y: inside.y + (cursor.0 - first) as u16,
            width: 1,
            height: 1,
        };
        let style = theme.fg(ColorRole::Text).add_modifier(Modifier::REVERSED);
        pen.buffer.set_style(at.intersection(pen.buffer.area), style);
    }

    // The last row has the field for a name, or else the suggestions.
    let y = inside.bottom().saturating_sub(1);
    if let Some(name) = &query.save_name {
        let x = pen.draw_text(inside.x, y, cells, "save as ", theme.bold(ColorRole::Focus));
        draw_input(pen, x, y, 30.min(cells.saturating_sub(8)), name, true);
        return;
    }

    let suggestions = if query.is_typing { query.suggestions().items } else { Vec::new() };
    let words: Vec<&str> = suggestions.iter().map(|word| word.trim_matches('\'')).collect();
    if let Some((first, others)) = words.split_first() {
        let x = pen.draw_keys(inside.x, y, cells, &[("Tab", first)]) + KEY_GAP;
        pen.draw_text(
            x,
            y,
            inside.right().saturating_sub(x),
            &others.join("  "),
            theme.fg(ColorRole::Faint),
        );
    }
}

/// The state of the query.
fn query_status_text(pen: &Pen<'_>, query: &SqlScreen) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    if query.last_sql.is_empty() {
        return Vec::new();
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
        (None, percent) => {
            (ColorRole::Lag, format!("{} reading, {} %", glyphs::STARTING, percent.unwrap_or(0)))
        }
        (Some(result), _) if !result.problem.is_empty() => {
            (ColorRole::Dead, format!("{} asks again", glyphs::ATTENTION))
        }
        (Some(_), _) => (ColorRole::Sync, format!("{} live", glyphs::ALIVE)),
    };
    pieces.push(styled(text, theme.fg(role)));
    pieces
}

/// The last column as bars, or as a line if the first one grows.
fn draw_chart(pen: &mut Pen<'_>, result: &SqlResult, area: Rect) {
    let theme = pen.theme;
    let point = |row: &Vec<SqlCell>| {
        let (last, names) = row.split_last()?;
        let label: Vec<&str> = names.iter().map(|cell| cell.text.as_str()).collect();
        let at = names.first().and_then(|cell| cell.number.or_else(|| parse_x_value(&cell.text)));
        Some(ChartPoint { label: label.join(" "), at, value: last.number? })
    };
    let points: Vec<ChartPoint> = result.rows.iter().filter_map(point).collect();

    let title = result.columns.last().map_or("", String::as_str);
    if points.is_empty() {
        let text = format!(
            "A chart draws the last column, {title}, and there is no number in it. v shows the \
             table."
        );
        pen.draw_text(area.x, area.y, area.width, &text, theme.fg(ColorRole::Dim));
        return;
    }

    for (y, line) in
        (area.y..area.bottom()).zip(render_chart(&points, title, area.width, area.height))
    {
        pen.draw_text(area.x, y, area.width, &line, theme.fg(ColorRole::Sync));
    }
}
