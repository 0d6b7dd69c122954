//! The lists of ACLs, users and quotas: their columns, and how a row is selected.

use super::AccessPane;
use super::state::AccessTableRow;
use crate::list::{Cell, Column, List, ListCursor, ListFocus, ListSpec};
use crate::model::Model;
use crate::msg::Cmd;
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;

/// The lists, in the order of [`AccessPane::ALL`].
pub(super) static LISTS: [ListSpec; 3] = [
    ListSpec { cursor: cursor::<0>, select: select::<0> },
    ListSpec { cursor: cursor::<1>, select: select::<1> },
    ListSpec { cursor: cursor::<2>, select: select::<2> },
];

fn cursor<const PANE: usize>(model: &mut Model) -> Option<&mut ListCursor> {
    Some(&mut model.access.tables[PANE].list)
}

fn select<const PANE: usize>(model: &mut Model, index: usize) -> Vec<Cmd> {
    model.access.pane = AccessPane::ALL[PANE];
    let keys = access_list(model, model.access.pane).keys(|row| row.cells.clone());
    model.access.tables[PANE].list.select_among(keys, index);
    Vec::new()
}

/// The rows of a pane, as the user has filtered and sorted them.
pub(super) fn access_list<'a>(model: &'a Model, pane: AccessPane) -> List<'a, &'a AccessTableRow> {
    let cell = |index: usize| {
        move |row: &&'a AccessTableRow| {
            Cell::new(
                &*row.cells[index],
                if row.denies { ColorRole::Dead } else { ColorRole::Text },
            )
        }
    };
    let name = |heading: &'static str, index| Column::name(heading, cell(index)).sortable();
    let word = |heading: &'static str, index| Column::word(heading, cell(index));
    let number = |heading: &'static str, index| {
        Column::number(heading, move |row: &&'a AccessTableRow| {
            cell(index)(row).sorted_as(row.thousandths)
        })
        .sortable()
    };

    let (title, columns) = match pane {
        AccessPane::Acls => {
            let permission = word("PERMISSION", 1).sortable();
            let operation = word("OPERATION", 2).sortable();
            (
                "ACLs",
                vec![
                    name("PRINCIPAL", 0),
                    permission,
                    operation,
                    name("RESOURCE", 3),
                    word("HOST", 4),
                ],
            )
        }
        AccessPane::Users => {
            ("Users", vec![name("USER", 0), word("MECHANISM", 1), number("ITERATIONS", 2)])
        }
        AccessPane::Quotas => {
            ("Quotas", vec![name("ENTITY", 0), word("QUOTA", 1).sortable(), number("LIMIT", 2)])
        }
    };

    let table = model.access.table(pane);
    List::new(columns, table.response.iter().flatten().flatten())
        .arranged(&table.list, |row| row.cells.clone())
        .interactive(
            &LISTS[pane as usize],
            ListFocus::focused_or(model.access.pane == pane, ListFocus::Unfocused),
        )
        .titled(Panel::new(title))
}
