//! Draws the last column of a result as a chart.

use super::print::{Out, written};
use super::progress::Ticker;
use crate::cli::output;
use crate::cluster::sql::cell::{number, shown};
use crate::cluster::sql::{Rows, ValueRef};
use crate::tui::widgets::chart::{Point, lines, place};
use std::io::{self, IsTerminal};

/// The width of a chart without a terminal.
const WIDTH: u16 = 80;
/// Rows of a picture of a line, with its title.
const HEIGHT: u16 = 17;
/// Rows that are drawn; more would not be seen.
const ROWS_MAX: usize = 100_000;

/// See the module.
pub(super) struct Chart<'a> {
    out: Out<'a>,
    columns: Vec<String>,
    points: Vec<Point>,
}

impl<'a> Chart<'a> {
    pub fn new(ticker: &'a Ticker) -> Chart<'a> {
        Chart { out: Out::new(ticker), columns: Vec::new(), points: Vec::new() }
    }
}

impl Rows for Chart<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        (self.columns, self.points) = (columns.to_vec(), Vec::new());
        Ok(())
    }

    fn row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        let Some((last, names)) = cells.split_last() else { return Ok(()) };
        if matches!(last, ValueRef::Null) {
            return Ok(());
        }
        let wrong = |reason| Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        let Some(value) = number(*last) else {
            let (name, cell) = (self.columns.last().map_or("", String::as_str), shown(*last));
            return wrong(format!("a chart draws the last column, {name}, and {cell} is no number"));
        };
        if self.points.len() == ROWS_MAX {
            return wrong(format!("a chart of more than {ROWS_MAX} rows: group them, or take fewer"));
        }
        let label: Vec<String> = names.iter().map(|cell| shown(*cell)).collect();
        let at = names.first().and_then(|cell| number(*cell).or_else(|| place(&shown(*cell))));
        self.points.push(Point { label: label.join(" "), at, value });
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        let width = if io::stdout().is_terminal() { crossterm::terminal::size().ok() } else { None };
        let width = width.map_or(WIDTH, |(columns, _)| columns).clamp(40, 400);
        if self.points.is_empty() {
            output::narrate("There is nothing to draw.");
        }
        let title = self.columns.last().map_or("", String::as_str);
        for line in lines(&self.points, title, width, HEIGHT) {
            self.out.write(line.as_bytes())?;
            self.out.write(b"\n")?;
        }
        self.out.flush()
    }

    fn written(&mut self, records: u64) {
        written(records);
    }
}
