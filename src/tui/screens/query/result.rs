//! The list of a query's result: its columns, and how a row is selected.

use super::state::SqlScreen;
use crate::list::{Cell, Column, List, ListSpec};
use crate::theme::ColorRole;
use kafkarium_view::{SqlCell, SqlResult};

/// The least width of a column with text, and the most before all other columns are shown.
const TEXT_CELLS_MIN: u16 = 6;

const TEXT_CELLS_PREFERRED: u16 = 48;

pub(super) static RESULT: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.query.as_mut()?.rows),
    select: |model, index| {
        if let Some(query) = &mut model.query {
            let rows =
                query.result().map(|result| result_list(query, result).keys(|(index, _)| *index));
            query.rows.select_among(rows.unwrap_or_default(), index);
            query.is_typing = false;
        }
        Vec::new()
    },
};

/// The rows of a result with their indexes, from the first visible column on.
pub(super) fn result_list<'a>(
    query: &'a SqlScreen,
    result: &'a SqlResult,
) -> List<'a, (usize, &'a Vec<SqlCell>)> {
    let is_null = |cell: &SqlCell| cell.number.is_none() && cell.text == "null";
    let column = |(priority, index): (u8, usize)| {
        let cell = move |(_, row): &(usize, &'a Vec<SqlCell>)| {
            let cell = &row[index];
            // The list sorts by whole numbers.
            let millionths = cell.number.map(|number| (number * 1e6) as i128);
            Cell::new(&*cell.text, if is_null(cell) { ColorRole::Dim } else { ColorRole::Text })
                .sorted_as(millionths)
        };

        let heading = result.columns[index].as_str();
        let is_number =
            result.rows.iter().all(|row| row[index].number.is_some() || is_null(&row[index]));
        let column = if is_number {
            Column::number(heading, cell)
        } else {
            Column::text(heading, TEXT_CELLS_MIN, cell)
        };
        column.preferring(TEXT_CELLS_PREFERRED).priority(priority).sortable()
    };

    let first = query.first_column.min(result.columns.len().saturating_sub(1));
    let priorities = (0..u8::MAX).chain(std::iter::repeat(u8::MAX));
    let columns = priorities.zip(first..result.columns.len()).map(column).collect();
    List::new(columns, result.rows.iter().enumerate()).arranged(&query.rows, |(index, _)| *index)
}
