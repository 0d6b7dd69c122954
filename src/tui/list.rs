//! The state of a list: the selected item, the visible rows, and the filter.
//!
//! Invariants: the selection is the name of an item, so it stays with its item when rows change. The selected row is
//! visible. A window knows only the names of its own rows; beyond it, the next view has them.

use super::text_input::{apply_key, insert_text};
use crate::input::{KeyCode, KeyEvent};
use tui_input::Input;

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

/// The first of `rows` visible rows, as close to `first` as possible, so that the one at `index` is visible.
pub(crate) fn scroll_offset_for(first: usize, index: usize, rows: usize) -> usize {
    first.min(index).max((index + 1).saturating_sub(rows))
}

/// The visible items of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct VisibleListRange {
    pub first: usize,
    pub count: usize,
    /// How many items follow: the row below the last item shows it.
    pub below: usize,
}

/// The visible items of `total` in `rows` rows: `index` is among them, and the first is as close to `first` as
/// possible. If more follow, the last row counts them.
pub(crate) fn visible_range(first: usize, index: usize, rows: usize, total: usize) -> VisibleListRange {
    let from = scroll_offset_for(first, index, rows);
    if from + rows >= total || rows < 2 {
        return VisibleListRange { first: from, count: total.saturating_sub(from).min(rows), below: 0 };
    }
    let from = scroll_offset_for(first, index, rows - 1);
    let count = rows - 1;
    match total - from - count {
        // A single item that follows gets the row that would count it.
        0 | 1 => VisibleListRange { first: total - rows, count: rows, below: 0 },
        below => VisibleListRange { first: from, count, below },
    }
}

/// The index of the item in a row of a list that shows `rows` of `total` items from `first` on.
pub(crate) fn index_at_row(row: usize, first: usize, rows: usize, total: usize) -> Option<usize> {
    Some(first + row).filter(|index| row < rows && *index < total)
}

/// The selection, scroll position and filter of a list. `K` identifies an item.
#[derive(Debug, Clone)]
pub struct ListState<K> {
    /// The selected item. `None`: the user has not selected one, and the owner of the list chooses.
    pub selected: Option<K>,
    /// Its last index.
    pub index: usize,
    /// The first visible row.
    pub first: usize,
    /// The selected item is the one at `index`: the next view has its name.
    pub is_item_pending: bool,
    /// The next view has the index of the selected item, and the window moves there.
    pub is_index_pending: bool,
    /// Only rows that contain this are listed.
    pub filter: String,
    /// The filter while it is typed.
    pub filter_input: Option<Input>,
}

impl<K> Default for ListState<K> {
    fn default() -> ListState<K> {
        ListState {
            selected: None,
            index: 0,
            first: 0,
            is_item_pending: false,
            is_index_pending: false,
            filter: String::new(),
            filter_input: None,
        }
    }
}

impl<K: PartialEq> ListState<K> {
    /// Selects the item at an index; `None` if its name is not known yet.
    pub(crate) fn select_index(&mut self, index: usize, item: Option<K>) {
        self.index = index;
        self.is_item_pending = item.is_none();
        self.selected = item.or(self.selected.take());
    }

    /// Moves the selection in a list of `total` items, where a page is `page` of them.
    pub(crate) fn move_selection(
        &mut self,
        to: SelectionMove,
        total: usize,
        page: usize,
        item_at: impl FnOnce(usize) -> Option<K>,
    ) {
        if total > 0 {
            let index = to.target_index(self.index, total, page);
            self.select_index(index, item_at(index));
        }
    }

    /// Moves the selection in a list whose items are all known.
    pub(crate) fn move_selection_in(&mut self, to: SelectionMove, mut items: Vec<K>, page: usize) {
        self.index = self.selected_index_in(&items);
        self.move_selection(to, items.len(), page, |index| Some(items.swap_remove(index)));
    }

    /// Selects an item at any index.
    pub(crate) fn select_item(&mut self, item: K) {
        self.selected = Some(item);
        self.is_item_pending = false;
        self.is_index_pending = true;
    }

    /// Takes the index of the selected item from a new view of `total` items. `None`: it is deleted or filtered out,
    /// and the item at its index is selected. Returns whether the window has to move.
    pub(crate) fn sync_selection_index(
        &mut self,
        total: usize,
        new_index: Option<usize>,
        item_at: impl FnOnce(usize) -> Option<K>,
    ) -> bool {
        let is_known = !self.is_item_pending && self.selected.is_some();
        if let Some(new_index) = new_index.filter(|_| is_known) {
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

    /// The index of the selected item among all items; 0 if there is none.
    pub(crate) fn selected_index_in<'a>(&self, items: impl IntoIterator<Item = &'a K>) -> usize
    where
        K: 'a,
    {
        items.into_iter().position(|item| Some(item) == self.selected.as_ref()).unwrap_or(0)
    }

    /// Moves the window of `rows` rows as little as possible, so that the selection is visible. `shows` checks this
    /// for a first row, because a list may have headings.
    pub(crate) fn scroll_to_selection(&mut self, total: usize, rows: usize, shows: impl Fn(usize) -> bool) {
        let last = total.saturating_sub(1);
        let index = self.index.min(last);
        self.first = scroll_offset_for(self.first.min(last), index, rows);
        while self.first < index && !shows(self.first) {
            self.first += 1;
        }
    }

    /// The filter in force, also while the user types it.
    pub(crate) fn active_filter(&self) -> &str {
        self.filter_input.as_ref().map_or(&self.filter, Input::value)
    }

    /// Applies a filter.
    pub(crate) fn set_filter(&mut self, text: &str) {
        self.filter = text.trim().to_owned();
        self.first = 0;
        self.index = 0;
    }

    /// Begins to type the filter.
    pub(crate) fn start_filter_input(&mut self) {
        self.filter_input = Some(Input::new(self.filter.clone()));
    }

    /// Handles a key if the user types the filter. Returns whether that is so.
    pub(crate) fn on_filter_key(&mut self, key: &KeyEvent) -> bool {
        let Some(input) = &mut self.filter_input else { return false };
        match key.code {
            KeyCode::Enter => {
                self.filter = input.value().trim().to_owned();
                self.filter_input = None;
            }
            KeyCode::Esc => {
                self.filter.clear();
                self.filter_input = None;
                self.is_index_pending = true;
            }
            _ if apply_key(input, key) => (self.first, self.index) = (0, 0),
            _ => {}
        }
        true
    }

    /// Pastes the first line of a text, if the user types the filter.
    pub(crate) fn on_filter_paste(&mut self, text: &str) {
        if let Some(input) = &mut self.filter_input {
            insert_text(input, text.lines().next().unwrap_or_default());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A list of letters, of which a view has only a window.
    fn items_in<'a>(rows: &'a str, window: std::ops::Range<usize>) -> impl Fn(usize) -> Option<char> + 'a {
        move |index| rows.chars().nth(index).filter(|_| window.contains(&index))
    }

    fn list_at(rows: &str, item: char) -> ListState<char> {
        let index = rows.find(item).expect("it is listed");
        ListState { selected: Some(item), index, ..ListState::default() }
    }

    #[test]
    fn the_selection_stays_with_its_item_while_rows_move() {
        let mut list = list_at("abcdef", 'c');
        for rows in ["xxabcdef", "cab", "fedcba"] {
            assert!(
                !list.sync_selection_index(rows.len(), rows.find('c'), items_in(rows, 0..9)),
                "the window stays where it is"
            );
            assert_eq!((list.selected, list.index), (Some('c'), rows.find('c').expect("it is there")));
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
        list.move_selection(SelectionMove::Last, 10, 3, items_in(rows, 0..4));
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
        list.scroll_to_selection(6, 2, |_| true);
        assert_eq!((list.index, list.first), (5, 4));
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
        let mut list = list_at("abcd", 'b');
        list.move_selection_in(SelectionMove::Down, "dcba".chars().collect(), 10);
        assert_eq!(list.selected, Some('a'), "from where it stands now");
    }

    #[test]
    fn the_selection_is_visible_and_the_window_moves_as_little_as_it_can() {
        for rows in 1..8 {
            for index in 0..20 {
                for first in 0..20 {
                    let mut list = ListState::<()> { index, first, ..ListState::default() };
                    list.scroll_to_selection(20, rows, |_| true);
                    assert!((list.first..list.first + rows).contains(&index), "{rows} {index} {first}: {list:?}");
                    assert!(list.first == first || !(first..first + rows).contains(&index), "it was in sight already");
                }
            }
        }
        // A heading takes one row.
        let mut list = ListState::<()> { index: 7, ..ListState::default() };
        list.scroll_to_selection(20, 4, |first| 7 < first + 3);
        assert_eq!(list.first, 5);
    }

    #[test]
    fn hidden_rows_are_counted_and_the_selection_is_visible() {
        for (rows, total) in [(1, 9), (2, 9), (5, 9), (9, 9), (20, 9), (4, 0)] {
            for index in 0..total.max(1) {
                for first in 0..total.max(1) {
                    let VisibleListRange { first, count, below } = visible_range(first, index, rows, total);
                    let case = format!("{rows} of {total}, {index}: {first} {count} {below}");
                    assert!(total == 0 || (first..first + count).contains(&index), "{case}");
                    assert!(count + usize::from(below > 0) <= rows, "{case}");
                    assert!(rows < 2 || first + count + below == total, "{case}");
                }
            }
        }
        assert_eq!(visible_range(0, 0, 5, 29), VisibleListRange { first: 0, count: 4, below: 25 });
    }

    #[test]
    fn the_mouse_finds_the_row_that_is_shown() {
        assert_eq!((index_at_row(0, 5, 4, 20), index_at_row(3, 5, 4, 20)), (Some(5), Some(8)));
        assert_eq!(
            (index_at_row(4, 5, 4, 20), index_at_row(3, 5, 4, 7)),
            (None, None),
            "below the list, below its end"
        );
    }

    #[test]
    fn a_filter_is_in_force_while_it_is_typed_and_escape_shows_all() {
        let mut list = list_at("abcdef", 'e');
        assert!(!list.on_filter_key(&KeyCode::Char('x').into()), "nothing is typed");
        list.start_filter_input();
        list.on_filter_paste("  or\nders");
        assert!(list.on_filter_key(&KeyCode::Char('d').into()));
        assert_eq!((list.active_filter(), &*list.filter, list.index), ("  ord", "", 0));
        assert!(list.on_filter_key(&KeyCode::Enter.into()) && list.filter_input.is_none());
        assert_eq!(list.active_filter(), "ord");
        list.start_filter_input();
        assert!(list.on_filter_key(&KeyCode::Esc.into()));
        assert_eq!((list.active_filter(), list.is_index_pending), ("", true));
    }
}
