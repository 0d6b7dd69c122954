//! The state of a list: the selected item, the scroll position, the filter and the order.
//!
//! Invariants: the selection is the name of an item, so it stays with its item when rows change. A
//! window knows only the names of its own rows; beyond it, the next view has them.

use super::NameWidths;
use crate::input::KeyCode;
use kafkarium_view::{GroupSort, GroupSummarySort, TopicSort};
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut, Range};

/// How a key moves the selection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SelectionMove {
    Up,
    Down,
    Left,
    Right,
    PageUp,
    PageDown,
    First,
    Last,
}

impl SelectionMove {
    /// The index after the move, in a list of `total` items with `page` items per page.
    pub(crate) fn target_index(self, from: usize, total: usize, page: usize) -> usize {
        let last = total.saturating_sub(1);
        let to = match self {
            SelectionMove::Up | SelectionMove::Left => from.saturating_sub(1),
            SelectionMove::Down | SelectionMove::Right => from + 1,
            SelectionMove::PageUp => from.saturating_sub(page),
            SelectionMove::PageDown => from + page,
            SelectionMove::First => 0,
            SelectionMove::Last => last,
        };
        to.min(last)
    }

    pub(crate) fn is_horizontal(self) -> bool {
        matches!(self, SelectionMove::Left | SelectionMove::Right)
    }

    /// The move of a key in a text, or in a list without a text field.
    pub(crate) fn from_pager_key(code: KeyCode) -> Option<SelectionMove> {
        match code {
            KeyCode::Home => Some(SelectionMove::First),
            KeyCode::End => Some(SelectionMove::Last),
            code => SelectionMove::from_dialog_key(code),
        }
    }

    /// The move of a key in a dialog, where letters are text.
    pub(crate) fn from_dialog_key(code: KeyCode) -> Option<SelectionMove> {
        Some(match code {
            KeyCode::Up => SelectionMove::Up,
            KeyCode::Down => SelectionMove::Down,
            KeyCode::PageUp => SelectionMove::PageUp,
            KeyCode::PageDown => SelectionMove::PageDown,
            _ => return None,
        })
    }
}

/// The first of `rows` visible rows, as close to `first` as possible, so that the one at `index` is
/// visible.
pub(crate) fn scroll_offset_for(first: usize, index: usize, rows: usize) -> usize {
    first.min(index).max((index + 1).saturating_sub(rows))
}

/// The visible items of `total` in `rows` rows: `index` is among them, the first is as close to
/// `first` as possible, and no row stays empty.
pub(crate) fn visible_rows(first: usize, index: usize, rows: usize, total: usize) -> Range<usize> {
    let first = scroll_offset_for(first, index, rows.max(1)).min(total.saturating_sub(rows));
    first..total.min(first + rows)
}

/// The column that a list is sorted by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListOrder {
    pub heading: String,
    pub is_descending: bool,
    /// `None` if the list sorts its rows itself, by the cells of the column.
    pub host_key: Option<HostSortKey>,
}

/// What the host sorts a list by, of which the console has only some rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostSortKey {
    Topics(TopicSort),
    Groups(GroupSort),
    GroupSummaries(GroupSummarySort),
}

/// The state that all lists have in common, whatever their items are.
#[derive(Debug, Clone, Default)]
pub struct ListCursor {
    /// The last index of the selected item.
    pub index: usize,
    /// The first visible row.
    pub first: usize,
    /// The selected item is the one at `index`: the next view has its name.
    pub is_item_pending: bool,
    /// The next view has the index of the selected item, and the window moves there.
    pub is_index_pending: bool,
    /// Only rows that contain this are listed.
    pub filter: String,
    /// `None`: the rows are in the order of their owner.
    pub order: Option<ListOrder>,
    /// The user moves in the list, so its rows keep their places although their values change.
    pub(crate) is_order_frozen: bool,
    /// The user or another screen has asked for the selection. Otherwise it is the list's default.
    pub(crate) is_selection_requested: bool,
    /// The widths of the names that its windows have had, so that the columns do not move while the
    /// user scrolls.
    pub(crate) name_widths: NameWidths,
}

impl ListCursor {
    /// Applies a filter.
    pub(crate) fn set_filter(&mut self, text: &str) {
        text.trim().clone_into(&mut self.filter);
        self.first = 0;
        self.index = 0;
        self.is_selection_requested |= !self.filter.is_empty();
        self.name_widths = NameWidths::default();
    }

    /// Removes the filter, and keeps the selection in view. Returns whether there was one.
    pub(crate) fn clear_filter(&mut self) -> bool {
        let had_filter = !self.filter.is_empty();
        self.filter.clear();
        self.is_index_pending |= had_filter;
        had_filter
    }

    /// Applies an order. A default selection moves to the new first row.
    pub(crate) fn set_order(&mut self, order: ListOrder) {
        self.is_item_pending |= !self.is_selection_requested;
        self.order = Some(order);
        self.is_order_frozen = false;
        self.first = 0;
        self.index = 0;
    }

    /// The first visible row with which the selected item stays in its row of the screen at a new
    /// index. A list that shows its first row does not scroll.
    pub(crate) fn first_keeping_row_of(&self, index: usize) -> usize {
        if self.first == 0 { 0 } else { (self.first + index).saturating_sub(self.index) }
    }

    /// The first of the `rows` rows to request of a list of `total`. They include the visible ones
    /// at any smaller height.
    pub(crate) fn window_start(&self, rows: usize, total: usize) -> usize {
        visible_rows(self.first, self.index, rows, total).start
    }

    /// Notes the names of a window. `is_whole_list`: there are no others.
    pub(crate) fn measure_names(&mut self, widths: impl Iterator<Item = u16>, is_whole_list: bool) {
        let widths = NameWidths::of(widths);
        self.name_widths = if is_whole_list { widths } else { widths.union(self.name_widths) };
    }
}

/// A [`ListCursor`] with the name of the selected item. `K` identifies an item.
#[derive(Debug, Clone)]
pub struct ListState<K> {
    /// The selected item. `None`: the user has not selected one, and the owner of the list chooses.
    pub selected: Option<K>,
    cursor: ListCursor,
    /// The index of each item when the order was frozen.
    ranks: BTreeMap<K, usize>,
}

impl<K> Default for ListState<K> {
    fn default() -> ListState<K> {
        ListState { selected: None, cursor: ListCursor::default(), ranks: BTreeMap::new() }
    }
}

impl<K> Deref for ListState<K> {
    type Target = ListCursor;

    fn deref(&self) -> &ListCursor {
        &self.cursor
    }
}

impl<K> DerefMut for ListState<K> {
    fn deref_mut(&mut self) -> &mut ListCursor {
        &mut self.cursor
    }
}

impl<K: Ord> ListState<K> {
    /// A list that starts sorted by a column.
    pub(crate) fn sorted_by(
        heading: &str,
        is_descending: bool,
        host_key: Option<HostSortKey>,
    ) -> ListState<K> {
        let order = Some(ListOrder { heading: heading.to_owned(), is_descending, host_key });
        ListState { cursor: ListCursor { order, ..ListCursor::default() }, ..ListState::default() }
    }

    pub(super) fn frozen_ranks(&self) -> Option<&BTreeMap<K, usize>> {
        self.is_order_frozen.then_some(&self.ranks)
    }

    /// The selected item; `None` while the selection is on a row whose name is not known yet.
    pub(crate) fn current(&self) -> Option<&K> {
        if self.is_item_pending { None } else { self.selected.as_ref() }
    }

    /// The index of the selected item, if it is in a window that starts at index `from`.
    pub(crate) fn index_in<'k>(
        &self,
        from: usize,
        window: impl IntoIterator<Item = &'k K>,
    ) -> Option<usize>
    where
        K: 'k,
    {
        let selected = self.current()?;
        Some(from + window.into_iter().position(|item| item == selected)?)
    }

    /// Stores the item that a list highlights, with its index, so that the selection stays with it
    /// from now on. An empty list has none, and changes nothing.
    pub(crate) fn keep(&mut self, highlighted: Option<(usize, K)>) {
        let Some((index, item)) = highlighted else { return };
        self.first = self.first_keeping_row_of(index);
        self.select_index(index, Some(item));
    }

    /// Replaces a default selection by another item with its index, or by none.
    pub(crate) fn replace_default(&mut self, other: Option<(usize, K)>) {
        if !self.is_selection_requested {
            let (index, item) = other.unzip();
            self.index = index.unwrap_or(0);
            self.selected = item;
        }
    }

    /// Selects the item at an index; `None` if its name is not known yet.
    pub(crate) fn select_index(&mut self, index: usize, item: Option<K>) {
        self.index = index;
        self.is_item_pending = item.is_none();
        self.selected = item.or(self.selected.take());
    }

    /// Selects the item at an index of all listed items, and freezes their order.
    pub(crate) fn select_among(&mut self, items: Vec<K>, index: usize)
    where
        K: Clone,
    {
        self.index = index;
        self.is_item_pending = false;
        self.selected = items.get(index).cloned();
        self.freeze_order(items);
    }

    /// Keeps the items of a sorted list in their present places until the user sorts it again.
    pub(crate) fn freeze_order(&mut self, items: Vec<K>) {
        // A filter hides items whose places would then be unknown.
        if self.order.is_some() && self.filter.is_empty() {
            self.ranks = items.into_iter().zip(0..).collect();
            self.is_order_frozen = true;
        }
    }

    /// Selects an item at any index.
    pub(crate) fn select_item(&mut self, item: K) {
        self.selected = Some(item);
        self.is_selection_requested = true;
        self.is_item_pending = false;
        self.is_index_pending = true;
    }

    /// Follows a new window of a list that the host filters and sorts: its first index and its
    /// items. `detailed` is the item that the view shows in detail, with its index. It is another
    /// one if the selected item is gone, or if the view is older than the selection.
    pub(crate) fn sync_window(
        &mut self,
        total: usize,
        (from, window): (usize, &[&K]),
        detailed: Option<(usize, &K)>,
    ) where
        K: Clone,
    {
        let index = match detailed {
            Some((index, item)) if self.current() == Some(item) => Some(index),
            _ => self.index_in(from, window.iter().copied()),
        };
        if let Some(index) = index
            && !self.is_index_pending
        {
            self.first = self.first_keeping_row_of(index);
        }

        let item_at = |index: usize| window.get(index.checked_sub(from)?).copied().cloned();
        self.sync_selection_index(total, index, item_at);
    }

    /// Takes the index of the selected item from a new view of `total` items. `None`: it is deleted
    /// or filtered out, and the item at its index is selected. Returns whether the window has to
    /// move.
    pub(crate) fn sync_selection_index(
        &mut self,
        total: usize,
        new_index: Option<usize>,
        item_at: impl FnOnce(usize) -> Option<K>,
    ) -> bool {
        let is_known = !self.is_item_pending && self.selected.is_some();
        if is_known && let Some(new_index) = new_index {
            self.index = new_index;
            return std::mem::take(&mut self.is_index_pending);
        }

        if total == 0 {
            if is_known {
                self.selected = None;
            }
            return false;
        }

        self.is_index_pending &= !is_known;
        let index = self.index.min(total - 1);
        self.select_index(index, item_at(index));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A list of letters, of which a view has only a window.
    fn items_in<'a>(
        rows: &'a str,
        window: std::ops::Range<usize>,
    ) -> impl Fn(usize) -> Option<char> + 'a {
        move |index| if window.contains(&index) { rows.chars().nth(index) } else { None }
    }

    fn list_at(rows: &str, item: char) -> ListState<char> {
        let index = rows.find(item).expect("it is listed");
        let mut list = ListState::default();
        list.select_index(index, Some(item));
        list
    }

    #[test]
    fn the_selection_stays_with_its_item_while_rows_move() {
        let mut list = list_at("abcdef", 'c');
        for rows in ["xxabcdef", "cab", "fedcba"] {
            assert!(
                !list.sync_selection_index(rows.len(), rows.find('c'), items_in(rows, 0..9)),
                "the window stays where it is"
            );
            assert_eq!(
                (list.selected, list.index),
                (Some('c'), rows.find('c').expect("it is there"))
            );
        }
        assert!(list.sync_selection_index(4, None, items_in("abde", 0..9)), "it is gone");
        assert_eq!((list.selected, list.index), (Some('e'), 3), "what took its place is next");
        assert!(list.sync_selection_index(2, None, items_in("ab", 0..9)));
        assert_eq!((list.selected, list.index), (Some('b'), 1), "or the last");
        assert!(!list.sync_selection_index(0, None, items_in("", 0..9)));
        assert_eq!(list.selected, None);
        assert!(list.sync_selection_index(2, None, items_in("xy", 0..9)));
        assert_eq!(list.selected, Some('y'), "where it was, as soon as there is something");
    }

    #[test]
    fn a_selection_beyond_the_window_gets_its_item_from_the_next_view() {
        let rows = "abcdefghij";
        let mut list = list_at(rows, 'a');
        list.select_index(9, items_in(rows, 0..4)(9));
        assert_eq!((list.selected, list.index, list.is_item_pending), (Some('a'), 9, true));
        // The view still has the index of the old one, not of the new selection.
        assert!(list.sync_selection_index(10, Some(0), items_in(rows, 6..10)));
        assert_eq!((list.selected, list.index, list.is_item_pending), (Some('j'), 9, false));
    }

    #[test]
    fn an_item_that_is_jumped_to_brings_the_window_along() {
        let mut list = list_at("abcdef", 'a');
        list.select_item('f');
        assert!(list.sync_selection_index(6, Some(5), items_in("abcdef", 0..6)));
        assert_eq!((list.index, list.window_start(2, 6)), (5, 4));
        assert!(!list.sync_selection_index(6, Some(5), items_in("abcdef", 0..6)), "once");
    }

    #[test]
    fn keys_of_movement_stay_within_the_list() {
        let keys = [
            SelectionMove::Up,
            SelectionMove::Down,
            SelectionMove::PageUp,
            SelectionMove::PageDown,
            SelectionMove::First,
            SelectionMove::Last,
        ];
        let from = |index: usize| keys.map(|to| to.target_index(index, 10, 4));
        assert_eq!(from(0), [0, 1, 0, 4, 0, 9]);
        assert_eq!(from(5), [4, 6, 1, 9, 0, 9]);
        assert_eq!(from(9), [8, 9, 5, 9, 0, 9]);
        assert_eq!(keys.map(|to| to.target_index(3, 0, 4)), [0; 6], "an empty list");
    }

    #[test]
    fn the_selection_is_visible_and_the_window_moves_as_little_as_it_can() {
        for (rows, total) in [(1, 9), (2, 9), (5, 9), (9, 9), (20, 9)] {
            for index in 0..total {
                for first in 0..total {
                    let visible = visible_rows(first, index, rows, total);
                    let case = format!("{rows} of {total}, {index} from {first}: {visible:?}");
                    assert!(visible.contains(&index) && visible.len() == rows.min(total), "{case}");

                    let was_right = (first..first + rows).contains(&index) && first + rows <= total;
                    assert!(!was_right || visible.start == first, "{case}");

                    let start = ListCursor { first, index, ..ListCursor::default() }
                        .window_start(rows + 3, total);
                    assert!(start <= visible.start && visible.end <= start + rows + 3, "{case}");
                }
            }
        }
    }

    #[test]
    fn the_selected_item_keeps_its_row_when_others_are_inserted_above_it() {
        let mut list = list_at("abcdef", 'e');
        list.first = 3;
        list.sync_window(8, (5, &[&'d', &'e', &'f']), Some((2, &'a')));
        assert_eq!((list.selected, list.index, list.first), (Some('e'), 6, 5));
    }
}
