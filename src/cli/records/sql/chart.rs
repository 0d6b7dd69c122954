//! Draws the last column of a result as a chart.

use super::print::{SqlStdout, print_written_count};
use super::progress::QueryProgressPrinter;
use crate::cli::common::output;
use kafkarium_sql::cell::{format_cell, to_number};
use kafkarium_sql::{RowSink, ValueRef};
use kafkarium_tui::widgets::chart::{ChartPoint, parse_x_value, render_chart};
use std::io::{self, IsTerminal};

/// The width of a chart without a terminal.
const WIDTH: u16 = 80;
/// The rows of a line chart, with its title.
const HEIGHT: u16 = 17;
/// Rows that are drawn; more would not be seen.
const ROWS_MAX: usize = 100_000;

/// Collects the rows of a result, and draws its last column as a chart.
pub(super) struct ChartPrinter<'a> {
    out: SqlStdout<'a>,
    columns: Vec<String>,
    points: Vec<ChartPoint>,
}

impl<'a> ChartPrinter<'a> {
    pub(crate) fn new(ticker: &'a QueryProgressPrinter) -> ChartPrinter<'a> {
        ChartPrinter { out: SqlStdout::new(ticker), columns: Vec::new(), points: Vec::new() }
    }
}

impl RowSink for ChartPrinter<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        self.columns = columns.to_vec();
        self.points = Vec::new();
        Ok(())
    }

    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        let Some((last, names)) = cells.split_last() else { return Ok(()) };
        if matches!(last, ValueRef::Null) {
            return Ok(());
        }

        let wrong = |reason| Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        let Some(value) = to_number(*last) else {
            let name = self.columns.last().map_or("", String::as_str);
            let cell = format_cell(*last);
            return wrong(format!(
                "a chart draws the last column, {name}, and {cell} is not a number"
            ));
        };
        if self.points.len() == ROWS_MAX {
            return wrong(format!(
                "a chart has at most {ROWS_MAX} rows: group them, or add a limit"
            ));
        }

        let label: Vec<String> = names.iter().map(|cell| format_cell(*cell)).collect();
        let at = names
            .first()
            .and_then(|cell| to_number(*cell).or_else(|| parse_x_value(&format_cell(*cell))));
        self.points.push(ChartPoint { label: label.join(" "), at, value });
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        let width =
            if io::stdout().is_terminal() { crossterm::terminal::size().ok() } else { None };
        let width = width.map_or(WIDTH, |(columns, _)| columns).clamp(40, 400);
        if self.points.is_empty() {
            output::print_notice("There is nothing to draw.");
        }
        let title = self.columns.last().map_or("", String::as_str);
        for line in render_chart(&self.points, title, width, HEIGHT) {
            self.out.write(line.as_bytes())?;
            self.out.write(b"\n")?;
        }
        self.out.flush()
    }

    fn on_records_written(&mut self, records: u64) {
        print_written_count(records);
    }
}
