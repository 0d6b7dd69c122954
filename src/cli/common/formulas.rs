//! Puts `'` before CSV cells that a spreadsheet would run as formulas, and reports how many there
//! are.

use super::output;
use kafkarium_base::format::format_counted_noun;
use kafkarium_text::escape::is_csv_formula;
use std::borrow::Cow;

/// The help of `--exact-cells`.
pub(crate) const EXACT_CELLS_HELP: &str =
    "Print CSV cells unchanged, without ' before text that a spreadsheet would run";

/// Escapes CSV cells that a spreadsheet would run as formulas, and counts them.
#[derive(Debug)]
pub(crate) struct CsvFormulaEscaper {
    /// `--exact-cells`: no cell is changed.
    is_exact: bool,
    escaped: usize,
}

impl CsvFormulaEscaper {
    /// Starts with a count of zero.
    pub(crate) fn new(is_exact: bool) -> CsvFormulaEscaper {
        CsvFormulaEscaper { is_exact, escaped: 0 }
    }

    /// The text of a cell as it is printed.
    pub(crate) fn escape<'a>(&mut self, cell: &'a [u8]) -> Cow<'a, [u8]> {
        if self.is_exact || !is_csv_formula(cell) {
            return cell.into();
        }
        self.escaped += 1;
        [b"'", cell].concat().into()
    }

    /// Prints the number of changed cells to standard error, if there are any.
    pub(crate) fn print_escaped_count(&self) {
        if self.escaped > 0 {
            output::print_notice(&format!(
                "{} got a leading ', so that a spreadsheet runs no formula; --exact-cells prints \
                 cells unchanged.",
                format_counted_noun(self.escaped, "cell")
            ));
        }
    }
}
