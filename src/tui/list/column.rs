//! The columns of a list, their cells, and how they share the width.

use super::state::HostSortKey;
use crate::numbers::UNKNOWN;
use crate::pen::{Pen, to_single_line, width};
use crate::theme::ColorRole;
use kafkarium_view::Measured;
use ratatui::layout::Rect;
use std::borrow::Cow;

/// The blank cells between two columns.
pub(crate) const GAP: u16 = 2;
/// The least width of a column of names.
pub(crate) const NAME_CELLS_MIN: u16 = 12;

/// The content of one column in one row.
#[derive(Debug, Clone)]
pub(crate) struct Cell<'a> {
    /// A symbol before the text, which is neither shortened nor searched.
    pub(super) glyph: Option<(Cow<'a, str>, ColorRole)>,
    pub(super) text: Cow<'a, str>,
    pub(super) role: ColorRole,
    pub(super) is_bold: bool,
    /// The indexes of the characters that a search has matched.
    pub(super) highlights: &'a [u32],
    /// What it is sorted by, before its text.
    pub(super) rank: Option<i128>,
}

impl<'a> Cell<'a> {
    pub(crate) fn new(text: impl Into<Cow<'a, str>>, role: ColorRole) -> Cell<'a> {
        let mut text = text.into();
        if text.contains(kafkarium_text::escape::is_control) || text.contains('\n') {
            text = to_single_line(&text).into();
        }
        Cell { glyph: None, text, role, is_bold: false, highlights: &[], rank: None }
    }

    /// A number that is sorted by its value; a dash if it is unknown.
    pub(crate) fn number<N: Into<i128> + Copy>(
        value: Option<N>,
        format: impl FnOnce(N) -> String,
        role: ColorRole,
    ) -> Cell<'a> {
        match value {
            Some(value) => Cell { rank: Some(value.into()), ..Cell::new(format(value), role) },
            None => Cell::new(UNKNOWN, ColorRole::Dim),
        }
    }

    /// A number that may not be current. An old one is dim.
    pub(crate) fn measured(
        number: Measured,
        format: impl FnOnce(u64) -> String,
        role: ColorRole,
    ) -> Cell<'a> {
        let role =
            if number.is_pending() || number == Measured::Unknown { ColorRole::Dim } else { role };
        Cell::new(number.format(format), role).sorted_as(number.value().map(i128::from))
    }

    #[must_use]
    pub(crate) fn sorted_as(self, rank: Option<i128>) -> Cell<'a> {
        Cell { rank, ..self }
    }

    #[must_use]
    pub(crate) fn bold_if(self, is_bold: bool) -> Cell<'a> {
        Cell { is_bold, ..self }
    }

    #[must_use]
    pub(crate) fn with_glyph(self, glyph: impl Into<Cow<'a, str>>, role: ColorRole) -> Cell<'a> {
        Cell { glyph: Some((glyph.into(), role)), ..self }
    }

    #[must_use]
    pub(crate) fn with_highlights(self, highlights: &'a [u32]) -> Cell<'a> {
        Cell { highlights, ..self }
    }

    /// The cells of its symbol and its text.
    pub(crate) fn width(&self) -> u16 {
        self.glyph_width().saturating_add(width(&self.text))
    }

    /// The cells of its symbol and of the blank after it.
    pub(super) fn glyph_width(&self) -> u16 {
        self.glyph.as_ref().map_or(0, |(glyph, _)| width(glyph) + 1)
    }
}

/// How a column treats its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ColumnKind {
    /// It identifies the item: it is folded and shortened so that items stay distinct.
    Name,
    /// It loses its end if there is no room.
    Text,
    /// Like a text, but it is cut inside a word too.
    Data,
    /// It is never shortened.
    Word,
    /// It is never shortened, and aligned to the right.
    Number,
    /// A function draws it.
    Picture,
}

type CellFn<'a, T> = Box<dyn Fn(&T) -> Cell<'a> + 'a>;
type DrawFn<'a, T> = Box<dyn Fn(&mut Pen<'_>, &T, Rect) + 'a>;

/// A column of a list of `T`.
pub(crate) struct Column<'a, T> {
    pub(super) heading: Cow<'a, str>,
    pub(super) kind: ColumnKind,
    pub(super) cell: CellFn<'a, T>,
    pub(super) draw: Option<DrawFn<'a, T>>,
    /// Its least width.
    least: u16,
    /// The width that it gets before columns of lower priority get any, if its content is that
    /// wide.
    preferred: u16,
    /// The most cells of a picture.
    most: u16,
    /// 0: it always stays. The highest number leaves first.
    pub(super) priority: u8,
    pub(super) is_sortable: bool,
    pub(super) host_key: Option<HostSortKey>,
}

impl<'a, T> Column<'a, T> {
    fn new(
        kind: ColumnKind,
        heading: impl Into<Cow<'a, str>>,
        cell: impl Fn(&T) -> Cell<'a> + 'a,
    ) -> Column<'a, T> {
        Column {
            heading: heading.into(),
            kind,
            cell: Box::new(cell),
            draw: None,
            least: 0,
            preferred: u16::MAX,
            most: 0,
            priority: 0,
            is_sortable: false,
            host_key: None,
        }
    }

    /// The names of the items.
    pub(crate) fn name(
        heading: impl Into<Cow<'a, str>>,
        cell: impl Fn(&T) -> Cell<'a> + 'a,
    ) -> Column<'a, T> {
        Column::new(ColumnKind::Name, heading, cell).at_least(NAME_CELLS_MIN)
    }

    /// A text that is shortened to `least` cells before a more important column leaves.
    pub(crate) fn text(
        heading: impl Into<Cow<'a, str>>,
        least: u16,
        cell: impl Fn(&T) -> Cell<'a> + 'a,
    ) -> Column<'a, T> {
        Column::new(ColumnKind::Text, heading, cell).at_least(least)
    }

    /// The same for a user's data, of which as much as fits is shown.
    pub(crate) fn data(
        heading: &'a str,
        least: u16,
        cell: impl Fn(&T) -> Cell<'a> + 'a,
    ) -> Column<'a, T> {
        Column::new(ColumnKind::Data, heading, cell).at_least(least)
    }

    /// A short text that is shown whole or not at all.
    pub(crate) fn word(
        heading: impl Into<Cow<'a, str>>,
        cell: impl Fn(&T) -> Cell<'a> + 'a,
    ) -> Column<'a, T> {
        Column::new(ColumnKind::Word, heading, cell)
    }

    pub(crate) fn number(
        heading: impl Into<Cow<'a, str>>,
        cell: impl Fn(&T) -> Cell<'a> + 'a,
    ) -> Column<'a, T> {
        Column::new(ColumnKind::Number, heading, cell)
    }

    /// A bar or a sparkline of `least` to `most` cells, which `draw` paints.
    pub(crate) fn picture(
        heading: impl Into<Cow<'a, str>>,
        (least, most): (u16, u16),
        draw: impl Fn(&mut Pen<'_>, &T, Rect) + 'a,
    ) -> Column<'a, T> {
        let column = Column::new(ColumnKind::Picture, heading, |_| Cell::new("", ColorRole::Text));
        Column { draw: Some(Box::new(draw)), least, most, ..column }
    }

    /// Reserves cells, so that other columns do not move when the content changes.
    #[must_use]
    pub(crate) fn at_least(self, least: u16) -> Column<'a, T> {
        Column { least, ..self }
    }

    /// Lets it grow beyond this width only when all columns are shown.
    #[must_use]
    pub(crate) fn preferring(self, preferred: u16) -> Column<'a, T> {
        Column { preferred, ..self }
    }

    /// Lets it leave if there is no room, the highest number first.
    #[must_use]
    pub(crate) fn priority(self, priority: u8) -> Column<'a, T> {
        Column { priority, ..self }
    }

    /// Lets the user sort by it. Numbers start with the largest.
    #[must_use]
    pub(crate) fn sortable(self) -> Column<'a, T> {
        Column { is_sortable: true, ..self }
    }

    /// The same for a list that the host sorts.
    #[must_use]
    pub(crate) fn sortable_by(self, key: HostSortKey) -> Column<'a, T> {
        Column { host_key: Some(key), ..self.sortable() }
    }

    /// What it claims of the width, given its widest cell, the same without unusually long names,
    /// and the width of its heading.
    pub(super) fn demand(
        &self,
        content: u16,
        usual: u16,
        heading: u16,
        priority: u8,
    ) -> ColumnDemand {
        let whole = content.max(heading).max(self.least);
        let (least, whole) = match self.kind {
            ColumnKind::Word | ColumnKind::Number => (whole, whole),
            ColumnKind::Name | ColumnKind::Text | ColumnKind::Data => (self.least, whole),
            ColumnKind::Picture => (self.least, self.most.max(self.least)),
        };

        let preferred = self.preferred.clamp(least, whole);
        let usual = match self.kind {
            ColumnKind::Name => usual.max(heading).clamp(least, preferred),
            _ => preferred,
        };
        ColumnDemand { least, usual, preferred, whole, priority }
    }
}

/// The widths that a column can use, in cells.
#[derive(Debug, Clone, Copy)]
pub(super) struct ColumnDemand {
    least: u16,
    /// What it gets while other columns still wait for their least width.
    usual: u16,
    preferred: u16,
    whole: u16,
    priority: u8,
}

/// The width of each column in `cells` cells; 0 if it is left out.
///
/// The steps have a fixed order, and the first that does not fit is the last. A later step must not
/// take the rest, or it would lose it again on a wider terminal.
pub(super) fn column_widths(demands: &[ColumnDemand], cells: u16) -> Vec<u16> {
    let mut widths = vec![0; demands.len()];
    // The last column needs no gap.
    let mut spare = cells.saturating_add(GAP);
    let mut order: Vec<usize> = (0..demands.len()).collect();
    order.sort_by_key(|index| demands[*index].priority);

    let by_priority =
        || order.chunk_by(|one, other| demands[*one].priority == demands[*other].priority);

    for same_priority in by_priority() {
        for index in same_priority {
            let Some(rest) = spare.checked_sub(demands[*index].least.saturating_add(GAP)) else {
                return widths;
            };
            spare = rest;
            widths[*index] = demands[*index].least;
        }

        let is_last = same_priority.last() == order.last();
        if !is_last && !widen(&mut widths, &mut spare, same_priority, |index| demands[index].usual)
        {
            return widths;
        }
    }

    for same_priority in by_priority() {
        if !widen(&mut widths, &mut spare, same_priority, |index| demands[index].preferred) {
            return widths;
        }
    }

    widen(&mut widths, &mut spare, &order, |index| demands[index].whole);
    widths
}

/// Widens some columns up to their limits, always the narrowest one. Returns whether all have
/// reached them.
fn widen(
    widths: &mut [u16],
    spare: &mut u16,
    columns: &[usize],
    limit: impl Fn(usize) -> u16,
) -> bool {
    loop {
        let growing = columns.iter().copied().filter(|index| widths[*index] < limit(*index));
        let Some(narrowest) = growing.min_by_key(|index| widths[*index]) else { return true };
        if *spare == 0 {
            return false;
        }
        widths[narrowest] += 1;
        *spare -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_comes_first_and_no_column_shrinks_on_a_wider_terminal() {
        let demand = |least, preferred, whole, priority| ColumnDemand {
            least,
            usual: preferred,
            preferred,
            whole,
            priority,
        };
        let demands =
            [demand(12, 50, 50, 0), demand(8, 8, 8, 2), demand(6, 6, 6, 0), demand(10, 20, 90, 1)];
        assert_eq!(column_widths(&demands, 40), [32, 0, 6, 0]);
        assert_eq!(column_widths(&demands, 75), [50, 0, 6, 15]);
        assert_eq!(column_widths(&demands, 100), [50, 8, 6, 30]);

        for cells in 0..200 {
            let narrow = column_widths(&demands, cells);
            let wide = column_widths(&demands, cells + 1);
            assert!(
                narrow.iter().zip(&wide).all(|(less, more)| less <= more),
                "{narrow:?} {wide:?}"
            );

            let used: u16 =
                narrow.iter().filter(|width| **width > 0).map(|width| width + GAP).sum();
            assert!(used <= cells + GAP, "{cells}: {narrow:?}");
        }
    }
}
