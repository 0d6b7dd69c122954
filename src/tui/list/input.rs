//! What keys and the mouse do to any list: move the selection, scroll, sort and filter.
//!
//! Invariant: sizes and positions come from the list as it was drawn.

use super::spec::ListSpec;
use super::{DrawnList, ListOrder, SelectionMove, scroll_offset_for};
use crate::draw::regions_of;
use crate::input::{KeyCode, KeyEvent};
use crate::model::Model;
use crate::msg::Cmd;
use crate::text_input::{apply_key, insert_text};
use tui_input::Input;

/// A filter while it is typed.
#[derive(Debug, Clone)]
pub struct FilterInput {
    pub(crate) list: &'static ListSpec,
    pub input: Input,
}

/// Selects the row at an index, and scrolls as little as possible.
pub(crate) fn select_row(model: &mut Model, list: &DrawnList, index: usize) -> Vec<Cmd> {
    if let Some(cursor) = (list.spec.cursor)(model) {
        cursor.is_selection_requested = true;
        cursor.first = scroll_offset_for(list.first, index, list.rows.height.max(1).into());
    }
    model.selection.is_displaced = false;
    (list.spec.select)(model, index)
}

pub(crate) fn move_in(model: &mut Model, list: &DrawnList, to: SelectionMove) -> Vec<Cmd> {
    if list.total == 0 || to.is_horizontal() {
        return Vec::new();
    }
    select_row(
        model,
        list,
        to.target_index(list.selected, list.total, list.rows.height.max(1).into()),
    )
}

/// Moves the selection of the list that has the focus.
pub(crate) fn move_in_focused(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    match regions_of(model).focused_list() {
        Some(list) => move_in(model, list, to),
        None => Vec::new(),
    }
}

/// Selects the row that corresponds to a row of the scrollbar.
pub(crate) fn jump_to_scrollbar_row(model: &mut Model, list: &DrawnList, y: u16) -> Vec<Cmd> {
    let steps = usize::from(list.rows.height.max(2) - 1);
    let step = usize::from(y.saturating_sub(list.rows.y)).min(steps);
    select_row(model, list, step * list.total.saturating_sub(1) / steps)
}

/// Sorts by a column, or reverses the order if it is sorted by it.
pub(crate) fn sort_by(model: &mut Model, list: &DrawnList, order: ListOrder) {
    let Some(cursor) = (list.spec.cursor)(model) else { return };
    let is_descending = match &cursor.order {
        Some(present) if present.heading == order.heading => !present.is_descending,
        _ => order.is_descending,
    };
    cursor.set_order(ListOrder { is_descending, ..order });
}

/// Sorts the list that has the focus, or else a table, by its next column, from right to left.
pub(crate) fn sort_by_next_column(model: &mut Model) -> Vec<Cmd> {
    let regions = regions_of(model);
    let Some(list) = regions.list_to_sort() else { return Vec::new() };
    let present = (list.spec.cursor)(model).and_then(|cursor| cursor.order.clone());

    let before = list
        .orders
        .iter()
        .take_while(|order| present.as_ref().is_none_or(|it| it.heading != order.heading));
    if let Some(next) = before.last().or(list.orders.last()) {
        sort_by(model, list, next.clone());
    }
    Vec::new()
}

/// Reverses the order of the list that has the focus, or else of a table.
pub(crate) fn reverse_order(model: &mut Model) -> Vec<Cmd> {
    let regions = regions_of(model);
    let Some(list) = regions.list_to_sort() else { return Vec::new() };
    let present = (list.spec.cursor)(model).and_then(|cursor| cursor.order.clone());

    if let Some(order) = present.or_else(|| list.orders.first().cloned()) {
        sort_by(model, list, order);
    }
    Vec::new()
}

/// Starts to type the filter of a list.
pub(crate) fn start_filter(model: &mut Model, list: &'static ListSpec) -> Vec<Cmd> {
    let text = (list.cursor)(model).map(|cursor| cursor.filter.clone());
    model.filter_input = text.map(|text| FilterInput { list, input: Input::new(text) });
    Vec::new()
}

/// Starts to type the filter of the list that has the focus, or else of the screen's main one. Even
/// while no list is shown, the letters after `/` must not become commands.
pub(crate) fn filter_focused(model: &mut Model, main: &'static ListSpec) -> Vec<Cmd> {
    let focused = regions_of(model).focused_list().map(|list| list.spec);
    start_filter(model, focused.unwrap_or(main))
}

/// Handles a key while the user types a filter, which is in force at once.
pub(crate) fn on_filter_key(model: &mut Model, key: &KeyEvent) -> Vec<Cmd> {
    let Some(FilterInput { list, input }) = &mut model.filter_input else { return Vec::new() };
    match key.code {
        KeyCode::Enter => model.filter_input = None,
        KeyCode::Esc => {
            if let Some(cursor) = (list.cursor)(model) {
                cursor.clear_filter();
            }
            model.filter_input = None;
        }
        _ if apply_key(input, key) => apply_filter_input(model),
        code => {
            // The user can choose among the matches without leaving the field.
            if let Some(to) = SelectionMove::from_dialog_key(code) {
                return (model.screen_spec().on_move)(model, to);
            }
        }
    }
    Vec::new()
}

/// Pastes the first line of a text into the filter.
pub(crate) fn on_filter_paste(model: &mut Model, text: &str) {
    if let Some(filter) = &mut model.filter_input {
        insert_text(&mut filter.input, text.lines().next().unwrap_or_default());
        apply_filter_input(model);
    }
}

fn apply_filter_input(model: &mut Model) {
    let Some(FilterInput { list, input }) = model.filter_input.clone() else { return };
    if let Some(cursor) = (list.cursor)(model) {
        cursor.set_filter(input.value());
    }
}
