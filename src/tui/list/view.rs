//! Builds a list from columns and rows, and draws it with ratatui's `Table` and `Scrollbar`.

use super::column::{Cell, Column, ColumnKind, GAP, column_widths};
use super::spec::DrawnList;
use super::{FittedNames, ListCursor, ListOrder, ListSpec, ListState, NameWidths, visible_rows};
use crate::glyphs;
use crate::numbers::{format_count, pluralize};
use crate::pen::{Pen, split_to_width, styled, truncate_data, truncate_end, width};
use crate::regions::Target;
use crate::search::matches_filter;
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::widgets::panel::Panel;
use ratatui::layout::{Constraint, Flex, Margin, Rect};
use ratatui::text::{Line, Span};
use ratatui::widgets::{
    Row, Scrollbar, ScrollbarOrientation, ScrollbarState, StatefulWidget, Table, Widget,
};
use std::borrow::Cow;
use std::ops::Range;

/// All rows of a shorter list decide the widths of its columns, so that nothing moves while it
/// scrolls.
const MEASURED_ROWS: usize = 128;
/// The most rows for the whole name of the selected item.
const NAME_ROWS_MAX: u16 = 5;

/// Whether a list gets the keys, and shows its selection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListFocus {
    Focused,
    /// Another pane gets the keys, and shows details of the selected item.
    Parent,
    Unfocused,
}

impl ListFocus {
    pub(crate) fn focused_or(is_focused: bool, otherwise: ListFocus) -> ListFocus {
        if is_focused { ListFocus::Focused } else { otherwise }
    }
}

impl DrawnList {
    /// Draws the scrollbar of rows that a screen draws itself into their last column, and lets the
    /// mouse use it.
    pub(crate) fn draw_scrollbar_for(
        pen: &mut Pen<'_>,
        spec: &'static ListSpec,
        rows: Rect,
        visible: &Range<usize>,
        (selected, total): (usize, usize),
    ) {
        if visible.len() >= total || rows.is_empty() {
            return;
        }

        let bar = Rect { x: rows.right() - 1, width: 1, ..rows };
        let list = DrawnList {
            spec,
            is_focused: false,
            rows,
            first: visible.start,
            selected,
            total,
            orders: Vec::new(),
        };
        draw_scrollbar(pen, bar, visible, total);
        pen.record(bar, || Target::List(list));
        pen.record(bar, || Target::Scrollbar);
    }
}

/// A list of `T` with everything that its drawing needs.
pub(crate) struct List<'a, T> {
    columns: Vec<Column<'a, T>>,
    rows: Vec<T>,
    /// The index of `rows[0]`. It is not 0 if the rows are only a window of the list.
    rows_from: usize,
    total: usize,
    selected: usize,
    /// The row at `selected` is the selected item, and not only the place to scroll to.
    has_highlight: bool,
    cursor: Option<&'a ListCursor>,
    /// The order that its headings show.
    order: Option<&'a ListOrder>,
    /// The first visible row, before it is moved to show the selection.
    first: usize,
    spec: Option<&'static ListSpec>,
    /// Keys and the mouse select its rows, and do not only sort them.
    is_selectable: bool,
    focus: ListFocus,
    panel: Option<Panel<'a>>,
    empty_text: (Cow<'a, str>, ColorRole),
    /// Blank rows above the headings, in which the caller draws.
    top_margin: u16,
    is_name_shown_elsewhere: bool,
    excerpt: Option<Excerpt>,
}

/// How the rows of a list relate to a longer one, from which their owner has chosen them.
pub(crate) struct Excerpt {
    /// The index of each row in the longer list, in which keys and the mouse move.
    pub indexes: Vec<usize>,
    /// The length of that list.
    pub total: usize,
    /// The items that not even that list has. The title counts them too.
    pub omitted: usize,
    /// The orders in which the owner can sort it.
    pub orders: Vec<ListOrder>,
}

/// The cells of the rows around the selection, and the widths that follow from them.
struct MeasuredRows<'a> {
    /// The index of the first of them in the list.
    from: usize,
    /// For each column, its cell in each of these rows.
    cells: Vec<Vec<Cell<'a>>>,
    contents: Vec<ContentWidths>,
    widths: Vec<u16>,
}

/// The widest symbol and the widest text of a column, in cells.
#[derive(Clone, Copy)]
struct ContentWidths {
    glyph: u16,
    text: u16,
}

impl<'a, T> List<'a, T> {
    /// A list without a selection. It shows its first rows, and counts the others.
    pub(crate) fn new(
        columns: Vec<Column<'a, T>>,
        rows: impl IntoIterator<Item = T>,
    ) -> List<'a, T> {
        let rows = Vec::from_iter(rows);
        List {
            columns,
            rows_from: 0,
            total: rows.len(),
            rows,
            selected: 0,
            has_highlight: true,
            cursor: None,
            order: None,
            first: 0,
            spec: None,
            is_selectable: false,
            focus: ListFocus::Unfocused,
            panel: None,
            empty_text: (Cow::default(), ColorRole::Dim),
            top_margin: 0,
            is_name_shown_elsewhere: false,
            excerpt: None,
        }
    }

    /// Filters and sorts the rows as the user has chosen, and finds the selected one by its key.
    #[must_use]
    pub(crate) fn arranged<K: Ord>(
        mut self,
        state: &'a ListState<K>,
        key: impl Fn(&T) -> K,
    ) -> List<'a, T> {
        if !state.filter.trim().is_empty() {
            let searched =
                || self.columns.iter().filter(|column| column.kind != ColumnKind::Number);
            self.rows.retain(|row| {
                let cells: Vec<Cell<'_>> = searched().map(|column| (column.cell)(row)).collect();
                matches_filter(&state.filter, &Vec::from_iter(cells.iter().map(|cell| &*cell.text)))
            });
        }

        self = self.sorted_unless_frozen(state, &key);
        self.total = self.rows.len();
        let found = state
            .current()
            .and_then(|selected| self.rows.iter().position(|row| key(row) == *selected));
        let selected = found.unwrap_or(state.index);
        List { first: state.first_keeping_row_of(selected), ..self.with_cursor(state, selected) }
    }

    /// Sorts the rows as the user has chosen, or keeps the places that the state has frozen.
    #[must_use]
    pub(crate) fn sorted_unless_frozen<K: Ord>(
        mut self,
        state: &'a ListState<K>,
        key: impl Fn(&T) -> K,
    ) -> List<'a, T> {
        let Some(ranks) = state.frozen_ranks() else { return self.sorted(state) };
        self.rows.sort_by_cached_key(|row| ranks.get(&key(row)).copied().unwrap_or(usize::MAX));
        self.showing_order(state)
    }

    /// Lets the user sort a list that has no selection.
    #[must_use]
    pub(crate) fn sortable_table(
        self,
        spec: &'static ListSpec,
        cursor: &'a ListCursor,
    ) -> List<'a, T> {
        List { spec: Some(spec), ..self.sorted(cursor) }
    }

    /// Marks the heading by which the rows are sorted already.
    #[must_use]
    pub(crate) fn showing_order(self, cursor: &'a ListCursor) -> List<'a, T> {
        List { order: cursor.order.as_ref(), ..self }
    }

    fn sorted(mut self, cursor: &'a ListCursor) -> List<'a, T> {
        if let Some(order) = &cursor.order {
            self.sort(order);
        }
        self.showing_order(cursor)
    }

    fn sort(&mut self, order: &ListOrder) {
        let Some(column) = self.columns.iter().find(|column| column.heading == order.heading)
        else {
            return;
        };
        let sort_key = |row: &T| {
            let cell = (column.cell)(row);
            (cell.rank, natural_sort_key(&cell.text))
        };

        // Equal rows keep their order in both directions.
        if order.is_descending {
            self.rows.sort_by_cached_key(|row| std::cmp::Reverse(sort_key(row)));
        } else {
            self.rows.sort_by_cached_key(sort_key);
        }
    }

    /// Declares that the rows start at index `from` of a list of `total`, which their owner has
    /// filtered and sorted.
    #[must_use]
    pub(crate) fn window(self, from: usize, total: usize) -> List<'a, T> {
        List { rows_from: from, total, ..self }
    }

    /// Declares that the rows are chosen from a longer list.
    #[must_use]
    pub(crate) fn excerpt(self, excerpt: Excerpt) -> List<'a, T> {
        List { excerpt: Some(excerpt), ..self }
    }

    /// Lets a window scroll, and highlights the selected item if the window has it.
    #[must_use]
    pub(crate) fn with_state<K: Ord>(
        self,
        state: &'a ListState<K>,
        key: impl Fn(&T) -> &'a K,
    ) -> List<'a, T> {
        let index = state.index_in(self.rows_from, self.rows.iter().map(key));
        List {
            has_highlight: index.is_some(),
            ..self.with_cursor(state, index.unwrap_or(state.index))
        }
    }

    /// Lets it scroll, with the row at an index selected.
    #[must_use]
    pub(crate) fn with_cursor(self, cursor: &'a ListCursor, selected: usize) -> List<'a, T> {
        List {
            cursor: Some(cursor),
            first: cursor.first,
            ..self.showing_order(cursor).with_selection(selected)
        }
    }

    #[must_use]
    pub(crate) fn with_selection(self, selected: usize) -> List<'a, T> {
        List { selected: selected.min(self.total.saturating_sub(1)), ..self }
    }

    /// Lets keys and the mouse act on it.
    #[must_use]
    pub(crate) fn interactive(self, spec: &'static ListSpec, focus: ListFocus) -> List<'a, T> {
        List { spec: Some(spec), is_selectable: true, focus, ..self }
    }

    /// Gives it a title row, which also shows its filter and the position.
    #[must_use]
    pub(crate) fn titled(self, panel: Panel<'a>) -> List<'a, T> {
        List { panel: Some(panel), ..self }
    }

    /// The text in place of the rows if there are none, and no filter is the reason.
    #[must_use]
    pub(crate) fn if_empty(self, text: impl Into<Cow<'a, str>>, role: ColorRole) -> List<'a, T> {
        List { empty_text: (text.into(), role), ..self }
    }

    #[must_use]
    pub(crate) fn with_top_margin(self, top_margin: u16) -> List<'a, T> {
        List { top_margin, ..self }
    }

    /// Saves the row for the selected item's whole name, if the screen shows it anyway.
    #[must_use]
    pub(crate) fn name_shown_elsewhere(self, is_name_shown_elsewhere: bool) -> List<'a, T> {
        List { is_name_shown_elsewhere, ..self }
    }

    /// The keys of all listed items, in their order.
    pub(crate) fn keys<K>(&self, key: impl FnMut(&T) -> K) -> Vec<K> {
        self.rows.iter().map(key).collect()
    }

    pub(crate) fn selected_row(&self) -> Option<&T> {
        self.rows.get(self.selected.checked_sub(self.rows_from)?)
    }

    /// The index and the key of the highlighted row, for [`ListState::keep`].
    pub(crate) fn highlighted<K>(&self, key: impl FnOnce(&T) -> K) -> Option<(usize, K)> {
        Some((self.selected, key(self.selected_row()?)))
    }

    /// The height in which all rows are visible.
    pub(crate) fn full_height(&self) -> u16 {
        let headings = u16::from(self.total > 0 && self.has_headings()) + self.top_margin;
        u16::try_from(self.total.max(1))
            .unwrap_or(u16::MAX)
            .saturating_add(u16::from(self.panel.is_some()) + headings)
    }

    fn has_headings(&self) -> bool {
        self.columns.iter().any(|column| !column.heading.is_empty())
    }

    fn order_of(&self, column: &Column<'a, T>) -> Option<&'a ListOrder> {
        self.order.filter(|order| column.is_sortable && order.heading == column.heading)
    }

    fn heading(&self, column: &Column<'a, T>) -> String {
        match self.order_of(column) {
            Some(order) => {
                format!("{} {}", column.heading, if order.is_descending { "↓" } else { "↑" })
            }
            None => column.heading.to_string(),
        }
    }

    /// Builds the cells of the rows that can be visible, and shares the width among the columns.
    fn measure(&self, area: Rect) -> MeasuredRows<'a> {
        // Three pages around the selection have every row that can be visible.
        let page = usize::from(area.height.max(1));
        let start = (self.selected.saturating_sub(self.rows_from) / page).saturating_sub(1) * page;
        let range = match self.rows.len() {
            all @ ..=MEASURED_ROWS => 0..all,
            all => start.min(all)..(start + 3 * page).min(all),
        };

        let mut measured = MeasuredRows {
            from: self.rows_from + range.start,
            cells: Vec::new(),
            contents: Vec::new(),
            widths: Vec::new(),
        };
        let mut demands = Vec::new();
        for column in &self.columns {
            let cells: Vec<Cell<'a>> = self.rows[range.clone()].iter().map(&column.cell).collect();
            let glyph = cells.iter().map(Cell::glyph_width).max().unwrap_or(0);
            let mut texts = NameWidths::of(cells.iter().map(|cell| width(&cell.text)));
            if let Some(cursor) = self.cursor
                && column.kind == ColumnKind::Name
            {
                texts = texts.union(cursor.name_widths);
            }

            // The heading that shows the order stays.
            let priority = if self.order_of(column).is_some() { 0 } else { column.priority };
            demands.push(column.demand(
                glyph.saturating_add(texts.widest),
                glyph.saturating_add(texts.usual),
                width(&self.heading(column)),
                priority,
            ));
            measured.cells.push(cells);
            measured.contents.push(ContentWidths { glyph, text: texts.widest });
        }

        measured.widths = column_widths(&demands, area.width);
        measured
    }

    /// The index of the column that identifies the items, if it is too narrow for some of them.
    fn shortened_name_column(&self, measured: &MeasuredRows<'_>) -> Option<usize> {
        let index = self.columns.iter().position(|column| column.kind == ColumnKind::Name)?;
        let ContentWidths { glyph, text } = measured.contents[index];
        (glyph.saturating_add(text) > measured.widths[index]).then_some(index)
    }

    /// Draws it. The first column of `area` is for the mark of the selection, and the last for the
    /// scrollbar. Returns the area of each column's heading, which has no width if the column is
    /// left out.
    pub(crate) fn draw(mut self, pen: &mut Pen<'_>, area: Rect) -> Vec<Rect> {
        let mut headings = vec![Rect::ZERO; self.columns.len()];
        if area.is_empty() {
            return headings;
        }

        let panel = self.panel.take();
        let mut rows = below(area.inner(Margin::new(1, 0)), panel.is_some().into());
        let measured = self.measure(rows);
        let has_heading =
            self.total > 0 && self.has_headings() && rows.height > 1 + self.top_margin;
        if has_heading {
            rows = below(rows, 1 + self.top_margin);
        }

        let shows_whole_name = self.focus != ListFocus::Unfocused && !self.is_name_shown_elsewhere;
        let mut name_column =
            if shows_whole_name { self.shortened_name_column(&measured) } else { None };
        if let Some(index) = name_column {
            if self.excerpt.is_some() {
                // Its owner has chosen the rows, so only a shortened name gets those that are free.
                let selected = measured.cells[index].get(self.selected);
                if selected.is_none_or(|cell| cell.width() <= measured.widths[index]) {
                    name_column = None;
                }
                rows.height = rows.height.min(u16::try_from(self.total).unwrap_or(u16::MAX));
            } else {
                // The whole name has as many rows as the longest one needs, so that the list does
                // not move with the selection.
                let name_rows = measured.contents[index].text.div_ceil(rows.width.max(1));
                rows.height -= name_rows.min(NAME_ROWS_MAX).min(rows.height.saturating_sub(1));
            }
        }

        // Without a title or a heading, the count of the rows needs a row too.
        let has_count_row =
            panel.is_none() && !has_heading && rows.height > 1 && self.total > rows.height.into();
        rows.height -= u16::from(has_count_row);
        let visible = visible_rows(self.first, self.selected, rows.height.into(), self.total);

        let status = self.status(&visible);
        self.record(pen, area, rows, &visible);
        if let Some(panel) = panel {
            self.draw_title(pen, panel, &measured, &status, area);
        }
        if self.total == 0 {
            self.draw_empty_text(pen, rows);
            return headings;
        }

        let mut x = rows.x;
        for (heading, cells) in
            headings.iter_mut().zip(&measured.widths).filter(|(_, cells)| **cells > 0)
        {
            *heading =
                Rect { x, y: rows.y.saturating_sub(1), width: *cells, height: has_heading.into() };
            x += cells + GAP;
        }

        self.draw_rows(pen, &measured, &headings, rows, &visible);
        if self.cursor.is_some() {
            draw_scrollbar(pen, Rect { x: rows.right(), width: 1, ..rows }, &visible, self.total);
        }

        // A list without a title shows its status beside the headings, or in a row of its own.
        if rows.y - u16::from(has_heading) == area.y && visible.len() < self.total {
            let y = if has_count_row { area.bottom() - 1 } else { area.y };
            pen.draw_text_right(
                rows.x,
                rows.right(),
                y,
                &format!("  {status}"),
                pen.theme.fg(ColorRole::Dim),
            );
        }

        let selected_name = name_column
            .and_then(|index| measured.cells[index].get(self.selected.checked_sub(measured.from)?));
        let lines =
            selected_name.map(|cell| split_to_width(&cell.text, rows.width)).unwrap_or_default();
        for (line, y) in lines.into_iter().zip(rows.bottom()..area.bottom()) {
            pen.draw_text(rows.x, y, rows.width, line, pen.theme.bold(ColorRole::Text));
        }
        headings
    }

    /// Draws the title row with the filter, the number of columns that are left out, and a status.
    fn draw_title(
        &self,
        pen: &mut Pen<'_>,
        panel: Panel<'a>,
        measured: &MeasuredRows<'_>,
        status: &str,
        area: Rect,
    ) {
        let filter = match self.cursor.map_or("", |cursor| cursor.filter.trim()) {
            "" => String::new(),
            filter => format!("/{}   ", truncate_end(filter, 24)),
        };

        let hidden_columns = measured.widths.iter().filter(|cells| **cells == 0).count();
        let columns = if hidden_columns > 0 && self.total > 0 {
            format!("+{}   ", pluralize(hidden_columns as u64, "column"))
        } else {
            String::new()
        };

        let status = vec![
            styled(filter, pen.theme.fg(ColorRole::Focus)),
            styled(format!("{columns}{status}"), pen.theme.fg(ColorRole::Dim)),
        ];
        panel.with_status(status).focused(self.focus == ListFocus::Focused).draw(pen, area);
    }

    /// The position of the selection, or else the number of rows that are left out.
    fn status(&self, visible: &Range<usize>) -> String {
        if let Some(Excerpt { total, omitted, .. }) = &self.excerpt
            && (1..total + omitted).contains(&visible.len())
        {
            return format!("+{} more", format_count((total + omitted - visible.len()) as u64));
        }

        match self.total - visible.len() {
            _ if self.cursor.is_some() && self.total > 0 => {
                format_position(self.selected, self.total)
            }
            0 => String::new(),
            hidden => format!("{} more", format_count(hidden as u64)),
        }
    }

    fn draw_empty_text(&self, pen: &mut Pen<'_>, area: Rect) {
        let (text, role) = match self.cursor {
            Some(cursor) if !cursor.filter.trim().is_empty() => {
                ("Nothing matches: Esc shows all.", ColorRole::Dim)
            }
            _ => (&*self.empty_text.0, self.empty_text.1),
        };
        pen.draw_paragraph(area, area.y, text, pen.theme.fg(role));
    }

    /// Records the list and its rows for keys and the mouse.
    fn record(&self, pen: &mut Pen<'_>, area: Rect, rows: Rect, visible: &Range<usize>) {
        let Some(spec) = self.spec else { return };
        if !pen.is_recording() {
            return;
        }

        let whole_index = |index: usize| match &self.excerpt {
            Some(excerpt) => excerpt.indexes.get(index).copied().unwrap_or(0),
            None => index,
        };
        let sortable = self.columns.iter().filter(|column| column.is_sortable);
        let (total, orders) = match &self.excerpt {
            Some(excerpt) => (excerpt.total, excerpt.orders.clone()),
            None => (self.total, sortable.map(first_order).collect()),
        };

        let drawn = DrawnList {
            spec,
            is_focused: self.focus == ListFocus::Focused,
            rows,
            first: whole_index(visible.start),
            selected: whole_index(self.selected),
            total,
            orders,
        };
        if !self.is_selectable {
            pen.record(area, || Target::Table(drawn));
            return;
        }

        pen.record(area, || Target::List(drawn));
        for (index, y) in visible.clone().zip(rows.y..) {
            pen.record(Rect { x: area.x, y, width: area.width - 1, height: 1 }, || {
                Target::Row(whole_index(index))
            });
        }
        if self.cursor.is_some() && visible.len() < self.total {
            pen.record(Rect { x: rows.right(), width: 1, ..rows }, || Target::Scrollbar);
        }
    }

    /// Draws the headings, the selection and the visible rows.
    fn draw_rows(
        &self,
        pen: &mut Pen<'_>,
        measured: &MeasuredRows<'a>,
        headings: &[Rect],
        area: Rect,
        visible: &Range<usize>,
    ) {
        let theme = pen.theme;
        let row_y = |index: usize| area.y + (index - visible.start) as u16;
        let is_selected = |index: usize| {
            index == self.selected && self.has_highlight && self.focus != ListFocus::Unfocused
        };

        if visible.contains(&self.selected) && is_selected(self.selected) {
            let is_focused = self.focus == ListFocus::Focused;
            let background = if is_focused {
                ThemeBackgroundRole::Selection
            } else {
                ThemeBackgroundRole::Raised
            };
            pen.draw_selection(area, area.x - 1, row_y(self.selected), background);
        }

        // A window that has just moved has its rows in the next view.
        let measured_end = measured.from + measured.cells.first().map_or(0, Vec::len);
        let known = visible.start.max(measured.from)..visible.end.min(measured_end);
        let in_measured = if known.is_empty() {
            0..0
        } else {
            known.start - measured.from..known.end - measured.from
        };

        let shown =
            || self.columns.iter().enumerate().filter(|(index, _)| headings[*index].width > 0);
        let mut lines: Vec<Vec<Line<'_>>> = vec![Vec::new(); known.len()];
        for (index, column) in shown() {
            let cells = &measured.cells[index];
            let ContentWidths { glyph, text: widest } = measured.contents[index];
            let text_width = headings[index].width.saturating_sub(glyph);

            let mut heading = self.heading(column);
            let texts = if column.kind == ColumnKind::Name {
                let names: Vec<&str> = cells.iter().map(|cell| &*cell.text).collect();
                // Without a heading nothing would explain a folded prefix.
                let widest = if headings[index].height > 0 { widest } else { 0 };
                let fitted = FittedNames::new(&names, in_measured.clone(), widest, text_width);
                heading = fitted.heading(&heading, headings[index].width);
                fitted.texts
            } else {
                let truncate =
                    if column.kind == ColumnKind::Data { truncate_data } else { truncate_end };
                let cells = cells[in_measured.clone()].iter();
                cells
                    .map(|cell| {
                        truncate(
                            &cell.text,
                            headings[index].width.saturating_sub(cell.glyph_width()),
                        )
                    })
                    .collect()
            };

            draw_heading(pen, column, &heading, headings[index], self.order_of(column).is_some());

            for (at, (line, text)) in lines.iter_mut().zip(texts).enumerate() {
                let is_strong = column.kind == ColumnKind::Name && is_selected(known.start + at);
                line.push(cell_line(
                    theme,
                    &cells[in_measured.start + at],
                    text,
                    column.kind,
                    is_strong,
                ));
            }
        }
        if known.is_empty() {
            return;
        }

        let constraints = shown().map(|(index, _)| Constraint::Length(headings[index].width));
        let table = Table::new(lines.into_iter().map(Row::new), constraints)
            .column_spacing(GAP)
            .flex(Flex::Start);
        let table_area = below(area, row_y(known.start) - area.y).intersection(pen.buffer.area);
        Widget::render(table, table_area, pen.buffer);

        // Pictures are drawn over their empty cells of the table.
        for (index, draw) in
            shown().filter_map(|(index, column)| Some((index, column.draw.as_ref()?)))
        {
            for row in known.clone() {
                draw(
                    pen,
                    &self.rows[row - self.rows_from],
                    Rect { y: row_y(row), height: 1, ..headings[index] },
                );
            }
        }
    }
}

/// A text split before the number that it ends with, so that `orders-2` comes before `orders-10`.
fn natural_sort_key(text: &str) -> (String, Option<u64>) {
    let stem = text.trim_end_matches(|last: char| last.is_ascii_digit());
    match text[stem.len()..].parse() {
        Ok(number) => (stem.to_owned(), Some(number)),
        Err(_) => (text.to_owned(), None),
    }
}

/// An area without its first rows.
fn below(area: Rect, rows: u16) -> Rect {
    Rect { y: area.y + rows.min(area.height), height: area.height.saturating_sub(rows), ..area }
}

/// The order of the first click on a heading.
fn first_order<T>(column: &Column<'_, T>) -> ListOrder {
    ListOrder {
        heading: column.heading.to_string(),
        is_descending: column.kind == ColumnKind::Number,
        host_key: column.host_key,
    }
}

fn draw_heading<T>(
    pen: &mut Pen<'_>,
    column: &Column<'_, T>,
    text: &str,
    area: Rect,
    is_sorted: bool,
) {
    if area.is_empty() {
        return;
    }

    let style = pen.theme.fg(if is_sorted { ColorRole::Dim } else { ColorRole::Faint });
    if column.kind == ColumnKind::Number {
        pen.draw_text_right(area.x, area.right(), area.y, text, style);
    } else {
        pen.draw_text(area.x, area.y, area.width, text, style);
    }
    if column.is_sortable {
        pen.record(area, || Target::Heading(first_order(column)));
    }
}

/// The styled line of a cell whose text is shortened to `text`. The matches of a search are marked
/// only in a whole text, because their indexes refer to that.
fn cell_line<'t>(
    theme: &Theme,
    cell: &Cell<'_>,
    text: Cow<'t, str>,
    kind: ColumnKind,
    is_strong: bool,
) -> Line<'t> {
    let glyph =
        cell.glyph.iter().map(|(glyph, role)| Span::styled(format!("{glyph} "), theme.bold(*role)));
    let style = if cell.is_bold || is_strong { theme.bold(cell.role) } else { theme.fg(cell.role) };

    let mut line = Line::from_iter(glyph);
    if cell.highlights.is_empty() || text != cell.text {
        line.push_span(Span::styled(text, style));
    } else {
        let style_at = |index| {
            if cell.highlights.contains(&index) { theme.bold(ColorRole::Focus) } else { style }
        };
        line.extend(
            (0..)
                .zip(text.chars())
                .map(|(index, character)| Span::styled(character.to_string(), style_at(index))),
        );
    }

    if kind == ColumnKind::Number { line.right_aligned() } else { line }
}

/// `6 of 240`, for the item at an index.
pub(crate) fn format_position(index: usize, total: usize) -> String {
    let whole = |number: usize| crate::numbers::format_offset(number as i64);
    format!("{} of {}", whole(index + 1), whole(total))
}

/// Draws a scrollbar into a column of cells, unless all rows are visible.
pub(crate) fn draw_scrollbar(pen: &mut Pen<'_>, area: Rect, visible: &Range<usize>, total: usize) {
    let area = area.intersection(pen.buffer.area);
    if visible.len() >= total || area.is_empty() {
        return;
    }

    // ratatui counts the positions of the first row.
    let positions = total - visible.len() + 1;
    let mut state = ScrollbarState::new(positions)
        .position(visible.start)
        .viewport_content_length(visible.len());
    Scrollbar::new(ScrollbarOrientation::VerticalRight)
        .begin_symbol(None)
        .end_symbol(None)
        .thumb_symbol(glyphs::BAR)
        .thumb_style(pen.theme.fg(ColorRole::Dim))
        .track_symbol(Some("│"))
        .track_style(pen.theme.fg(ColorRole::Line))
        .render(area, pen.buffer, &mut state);
}
