//! Lays out the table of a lesson as rows of text.
//!
//! Invariant: no word is cut or left out. Cells wrap inside their columns. If the longest words do
//! not fit side by side, each cell gets a row of its own, after the name of its column.

use super::styled_text::{StyledLine, wrap};
use crate::pen::{styled, styled_width};
use kafkarium_view::lesson_model::ColumnAlignment;
use ratatui::style::Style;

/// The cells between two columns.
const GAP: u16 = 2;

/// The rows of a table in at most `cells` cells. `table` begins with the head, below which `rule`
/// is repeated.
pub(crate) fn table_rows(
    table: &[Vec<StyledLine>],
    alignments: &[ColumnAlignment],
    cells: u16,
    (rule, rule_style): (&str, Style),
) -> Vec<StyledLine> {
    let Some(widths) = column_widths(table, alignments.len(), cells) else {
        return stacked_rows(table, cells);
    };
    let records: Vec<Vec<StyledLine>> =
        table.iter().map(|record| record_rows(record, &widths, alignments)).collect();

    let rules: Vec<String> = widths.iter().map(|width| rule.repeat(usize::from(*width))).collect();
    let rules = vec![styled(rules.join(&" ".repeat(usize::from(GAP))), rule_style)];

    // Without a rule, the second row of a cell would look like the next record.
    let is_wrapped = records.iter().skip(1).any(|rows| rows.len() > 1);
    let mut rows = Vec::new();
    for (index, record) in records.into_iter().enumerate() {
        if index == 1 || (index > 1 && is_wrapped) {
            rows.push(rules.clone());
        }
        rows.extend(record);
    }
    rows
}

/// The rows of one record, with each cell wrapped and aligned in its column.
fn record_rows(
    record: &[StyledLine],
    widths: &[u16],
    alignments: &[ColumnAlignment],
) -> Vec<StyledLine> {
    let columns: Vec<Vec<StyledLine>> =
        record.iter().zip(widths).map(|(cell, width)| wrap(cell, *width)).collect();
    let height = columns.iter().map(Vec::len).max().unwrap_or(0);

    let mut rows = vec![StyledLine::new(); height];
    for (index, row) in rows.iter_mut().enumerate() {
        // Blanks are written only before a text, so that no row ends with them.
        let mut blanks = 0;
        for ((column, width), alignment) in columns.iter().zip(widths).zip(alignments) {
            let text = column.get(index).map_or(&[][..], Vec::as_slice);
            let free = width.saturating_sub(styled_width(text));
            let before = match alignment {
                ColumnAlignment::Left => 0,
                ColumnAlignment::Center => free / 2,
                ColumnAlignment::Right => free,
            };

            blanks += before;
            if !text.is_empty() {
                row.push(styled(" ".repeat(usize::from(blanks)), Style::new()));
                row.extend_from_slice(text);
                blanks = 0;
            }
            blanks += free - before + GAP;
        }
    }
    rows
}
/// The width of each column; the widest ones shrink first. `None`: their longest words do not fit.
fn column_widths(table: &[Vec<StyledLine>], columns: usize, cells: u16) -> Option<Vec<u16>> {
    let available = usize::from(cells).checked_sub(usize::from(GAP) * columns.saturating_sub(1))?;
    let mut widths = vec![1; columns];
    let mut longest_words = vec![1; columns];
    for (column, cell) in table.iter().flat_map(|record| record.iter().take(columns).enumerate()) {
        let text: String = cell.iter().map(|(text, _)| &**text).collect();
        widths[column] = styled_width(cell).min(cells).max(widths[column]);
        longest_words[column] =
            text.split_whitespace().map(crate::pen::width).fold(longest_words[column], u16::max);
    }

    let total = |widths: &[u16]| widths.iter().copied().map(usize::from).sum::<usize>();
    for _ in available..total(&widths) {
        let shrinkable = (0..columns).filter(|column| widths[*column] > longest_words[*column]);
        let widest = shrinkable.max_by_key(|column| widths[*column])?;
        widths[widest] -= 1;
    }
    Some(widths)
}

/// `name: value` for each cell, with an empty row between records.
fn stacked_rows(table: &[Vec<StyledLine>], cells: u16) -> Vec<StyledLine> {
    let Some((head, records)) = table.split_first() else { return Vec::new() };
    if records.is_empty() {
        return head.iter().flat_map(|name| wrap(name, cells)).collect();
    }
    let field = |(name, cell): (&StyledLine, &StyledLine)| {
        let colon = name.last().map(|(_, style)| styled(": ", *style));
        wrap(&[&name[..], colon.as_slice(), &cell[..]].concat(), cells)
    };
    let records: Vec<Vec<StyledLine>> =
        records.iter().map(|record| head.iter().zip(record).flat_map(field).collect()).collect();
    records.join(&StyledLine::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_aligned_then_wrapped_then_stacked() {
        let table = [["name", "ms"], ["a long one", "5"], ["b", "300"]]
            .map(|record| record.map(|cell| vec![styled(cell, Style::new())]).to_vec());
        let text = |cells| {
            let rows = table_rows(
                &table,
                &[ColumnAlignment::Left, ColumnAlignment::Right],
                cells,
                ("-", Style::new()),
            );
            rows.iter()
                .map(|row| row.iter().map(|(text, _)| &**text).collect())
                .collect::<Vec<String>>()
        };
        assert_eq!(
            text(20),
            ["name         ms", "----------  ---", "a long one    5", "b           300"]
        );
        assert_eq!(
            text(11),
            ["name     ms", "------  ---", "a long    5", "one", "------  ---", "b       300"]
        );
        assert_eq!(text(8), ["name: a", "long one", "ms: 5", "", "name: b", "ms: 300"]);
    }
}
