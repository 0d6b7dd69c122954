//! Draws the Records screen: the query, the records, and the selected one.
//!
//! ```text
//!  from the newest   where key ~ "eu-"                               412 match of 71,204 read
//!  orders ───────────────────────────────────────────── newest first   ● following   1 of 412
//!  PARTITION  OFFSET  TIME (JST)    KEY      VALUE
//! ▍        0  12,844  12:04:31.332  eu-4412  {"id":88214,"total":…
//!  orders-0 @ 12,844 ─────────────────────────────────────────────────────────── json   v text
//!  key      eu-4412
//! ```
//! Invariant: only visible records are formatted.
//!
//! Not here: the selected record (`detail`), and keys (`update`).

use super::detail;
use super::list::record_list;
use super::prompt::{RecordsQueryFieldEdit, format_start};
use super::state::{RecordsScreen, TopicChange};
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::numbers::format_count;
use crate::pen::{Pen, styled, truncate_end, truncate_middle, width, wrap};
use crate::text_input::draw_input;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::panel::Panel;
use kafkarium_view::{ClusterView, TailDirection};
use ratatui::layout::{Margin, Rect};

/// The rows of the body that stay visible above a form, and the least rows for the form.
const ROWS_ABOVE_FORM: u16 = 7;
const FORM_ROWS_MIN: u16 = 20;
/// The cells of the query bar that its status leaves for the start.
const START_CELLS_MIN: u16 = 20;

/// The areas of the list and the record, below the query bar.
pub(super) fn list_and_record_areas(screen: &RecordsScreen, frame: ScreenLayout) -> (Rect, Rect) {
    let body =
        Rect { y: frame.body.y + 1, height: frame.body.height.saturating_sub(1), ..frame.body };
    if screen.detail.is_expanded {
        return (Rect::ZERO, if screen.detail.search_input.is_some() { body } else { frame.body });
    }

    let rows = body.height * 3 / 5;
    (Rect { height: rows, ..body }, Rect { y: body.y + rows, height: body.height - rows, ..body })
}

/// The area for a form below the newest records on a tall terminal, so that both are visible.
pub fn form_area(frame: ScreenLayout) -> Option<Rect> {
    let y = frame.body.y + ROWS_ABOVE_FORM;
    let height = frame.message.y.checked_sub(y).filter(|rows| *rows >= FORM_ROWS_MIN)?;
    Some(Rect { y, height, ..frame.body })
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let Some(screen) = &model.records else { return };
    let (list, record) = list_and_record_areas(screen, frame);
    let bar = Rect { height: 1, ..frame.body };
    detail::draw(pen, screen, view, record);

    if screen.detail.is_expanded {
        if let Some(input) = &screen.detail.search_input {
            let x =
                pen.draw_text(bar.x + 1, bar.y, bar.width, "search ", theme.bold(ColorRole::Focus));
            draw_input(pen, x, bar.y, bar.width / 2, input, true);
        }
        return;
    }

    let (glyph, role, word) = match screen.topic_change {
        Some(TopicChange::Deleted) => (glyphs::DEAD, ColorRole::Dead, "deleted"),
        _ if screen.is_stopped => (glyphs::HALTED, ColorRole::Lag, "stopped"),
        _ if screen.is_following() => (glyphs::ALIVE, ColorRole::Sync, "following"),
        _ => (glyphs::HALTED, ColorRole::Dim, "f follows"),
    };
    let order = if screen.is_newest_first() { "newest first   " } else { "oldest first   " };
    let details = [
        styled(order, theme.fg(ColorRole::Dim)),
        styled(format!("{glyph} {word}"), theme.fg(role)),
    ];

    pen.set_background(bar, ThemeBackgroundRole::Raised);
    let mut verdict_rows = 0;
    match &screen.prompt {
        Some(prompt) => verdict_rows = draw_prompt(pen, screen, prompt, view, frame.body),
        None => draw_query(pen, screen, view, bar.inner(Margin::new(1, 0))),
    }

    let list =
        Rect { y: list.y + verdict_rows, height: list.height.saturating_sub(verdict_rows), ..list };
    record_list(screen, view)
        .titled(Panel::new(&*screen.topic).with_details(details))
        .draw(pen, list);
}

/// The edited field with its verdict. Returns the rows below the bar that a verdict takes if it
/// does not fit beside the field.
fn draw_prompt(
    pen: &mut Pen<'_>,
    screen: &RecordsScreen,
    prompt: &RecordsQueryFieldEdit,
    view: &ClusterView,
    body: Rect,
) -> u16 {
    let theme = pen.theme;
    let row = body.inner(Margin::new(1, 0));
    let (label, examples) = prompt.label_and_examples(view);
    let x = pen.draw_text(row.x, row.y, row.width, label, theme.bold(ColorRole::Focus));
    let x =
        draw_input(pen, x, row.y, (body.width / 2).min(row.right() - x), &prompt.input, true) + 1;

    let (text, role) = match prompt.apply(&screen.query, view) {
        _ if prompt.input.value().trim().is_empty() => (examples.to_owned(), ColorRole::Dim),
        Ok(query) => {
            (format!("{} from {}", glyphs::DONE, format_start(query.start, view)), ColorRole::Sync)
        }
        Err(reason) => (format!("{} {reason}", glyphs::DEAD), ColorRole::Dead),
    };
    if x + width(&text) <= row.right() {
        pen.draw_text(x, row.y, row.right() - x, &text, theme.fg(role));
        return 0;
    }

    let lines = wrap(&text, row.width);
    for (line, y) in lines.iter().zip(row.y + 1..row.bottom()) {
        pen.clear(Rect { y, height: 1, ..body }, ThemeBackgroundRole::Raised);
        pen.draw_text(row.x, y, row.width, line, theme.fg(role));
    }
    lines.len().min(row.height.into()) as u16
}

/// What is read, and what is not shown.
fn draw_query(pen: &mut Pen<'_>, screen: &RecordsScreen, view: &ClusterView, row: Rect) {
    let theme = pen.theme;
    let (role, status) = format_status(screen);
    let status = truncate_end(&status, row.width.saturating_sub(START_CELLS_MIN));
    let until =
        pen.draw_text_right(row.x, row.right(), row.y, &status, theme.fg(role)).saturating_sub(2);

    let request = &screen.query.request;
    let parts = [
        ("from ", format_start(screen.query.start, view)),
        ("partition ", Vec::from_iter(request.partitions.iter().map(i32::to_string)).join(",")),
        ("without ", if request.hides_aborted { "aborted".to_owned() } else { String::new() }),
        ("where ", screen.query.condition.clone()),
    ];

    let mut x = row.x;
    for (label, value) in parts.iter().filter(|(_, value)| !value.is_empty()) {
        let Some(cells @ 3..) = until.checked_sub(x + width(label)) else { break };
        x = pen.draw_text(x, row.y, width(label), label, theme.fg(ColorRole::Focus));
        x = pen.draw_text(
            x,
            row.y,
            cells,
            &truncate_middle(value, cells),
            theme.bold(ColorRole::Text),
        ) + 3;
    }
}

/// Why records are missing, or `412 match of 71,204 read`, or how many are beyond the list.
fn format_status(screen: &RecordsScreen) -> (ColorRole, String) {
    let edges = TailDirection::BOTH.map(|direction| screen.window.edge(direction));
    let problem =
        edges.iter().map(|edge| edge.problem.as_str()).find(|problem| !problem.is_empty());
    let problem = match screen.topic_change {
        Some(TopicChange::Deleted) => Some("the topic was deleted, and these records with it"),
        _ => problem,
    };
    if let Some(problem) = problem {
        return (ColorRole::Dead, format!("{} {problem}", glyphs::ATTENTION));
    }

    if screen.is_filtered() {
        let progress = match screen.percent_read() {
            percent if screen.is_stopped => format!(", stopped at {percent} %"),
            percent if screen.is_searching() => format!(", {percent} %   Esc stops"),
            percent if edges.iter().any(|edge| edge.left > Some(0)) => {
                format!(", {percent} % so far")
            }
            _ => String::new(),
        };
        let counts =
            format!("{} match of {} read", format_count(screen.matched), format_count(screen.read));
        return (ColorRole::Text, counts + &progress);
    }

    // Markers and compacted records have offsets too, so these are upper bounds.
    let [newer, older] = edges.map(|edge| edge.left.filter(|left| *left > 0));
    let newer = if screen.is_following() { None } else { newer };
    let beyond = [(older, "older"), (newer, "newer")];
    let beyond = Vec::from_iter(
        beyond.iter().filter_map(|(left, word)| Some(format!("{} {word}", format_count((*left)?)))),
    );
    let text = if beyond.is_empty() {
        String::new()
    } else {
        format!("up to {} not listed", beyond.join(" and "))
    };
    (ColorRole::Dim, text)
}
