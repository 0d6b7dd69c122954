//! The list of transactions, below the groups: the state and duration for each transactional id.

use crate::glyphs;
use crate::list::{Cell, Column, List};
use crate::model::Model;
use crate::numbers::format_duration;
use crate::theme::ColorRole;
use kafkarium_view::{GroupsScreenData, TransactionRow};
use std::sync::Arc;

/// The transactional ids. The view has all of them only while they have the focus.
pub(super) fn transaction_list<'a>(
    model: &'a Model,
    groups: &'a GroupsScreenData,
) -> List<'a, &'a TransactionRow> {
    let columns = vec![
        Column::name("TRANSACTIONAL ID", |row: &&'a TransactionRow| {
            let (glyph, role, _) = transaction_state(row);
            Cell::new(&*row.id, ColorRole::Text).with_glyph(glyph, role)
        })
        .sortable(),
        Column::word("STATE", |row: &&TransactionRow| {
            let (_, role, state) = transaction_state(row);
            Cell::new(state, role)
        })
        .at_least(12),
        Column::word("COORDINATOR", |row: &&TransactionRow| {
            Cell::new(format!("broker {}", row.coordinator), ColorRole::Dim)
        })
        .priority(1),
    ];

    let list = List::new(columns, &groups.transactions)
        .arranged(&model.groups.transactions, |row| Arc::clone(&row.id));
    if groups.transactions.len() < groups.transactional_ids {
        return list.window(0, groups.transactional_ids);
    }
    list
}

fn transaction_state(row: &TransactionRow) -> (&'static str, ColorRole, String) {
    match &row.open {
        None => (glyphs::OUT_OF_SYNC, ColorRole::Dim, "none open".to_owned()),
        Some(open) if open.is_ending => (glyphs::STARTING, ColorRole::Dim, "ends".to_owned()),
        // Times below a second would flicker.
        Some(open) if open.for_ms < 1_000 => (glyphs::ALIVE, ColorRole::Sync, "open".to_owned()),
        Some(open) => {
            // A transaction that is open for half of its timeout delays consumers with
            // read_committed.
            let role = if open.for_ms.saturating_mul(2) >= open.timeout_ms {
                ColorRole::Lag
            } else {
                ColorRole::Sync
            };
            (glyphs::ALIVE, role, format!("open {}", format_duration(open.for_ms)))
        }
    }
}
