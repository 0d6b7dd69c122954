//! The layout for each size of the terminal, with all breakpoints.
//!
//! Invariants: a pure function of the size, the number of brokers and a few flags, which drawing and the mouse share.
//! Each part is always at the same place. Nothing depends on the number of partitions.
//!
//! ```text
//! header │ (blank) │ headline │ (ledger) │ heads, table, legend │ timeline │ hints
//! ```

use kafkarium_observer::view::{BrokerCard, BrokerId, BrokerState, PartitionRow};
use ratatui::layout::Rect;

/// The smallest size the cluster is drawn at.
pub const MIN_SIZE: (u16, u16) = (60, 16);

/// Classes of width.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WidthBreakpoint {
    /// 60–99: one pane, digits as tabs, the short headline.
    Narrow,
    /// 100–139: short labels, the medium headline.
    Medium,
    /// 140–179: everything.
    Full,
    /// 180 and more: wider bars.
    Wide,
}

impl WidthBreakpoint {
    fn from_columns(cells: u16) -> WidthBreakpoint {
        match cells {
            ..100 => WidthBreakpoint::Narrow,
            100..140 => WidthBreakpoint::Medium,
            140..180 => WidthBreakpoint::Full,
            _ => WidthBreakpoint::Wide,
        }
    }
}

/// Classes of height.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HeightBreakpoint {
    /// 16–29: no borders, one row of timeline.
    Short,
    /// 30–39: cards of 5 rows, timeline of 4.
    Middle,
    /// 40 and more: cards of 6 rows, timeline of 6.
    Tall,
}

impl HeightBreakpoint {
    fn from_rows(rows: u16) -> HeightBreakpoint {
        match rows {
            ..30 => HeightBreakpoint::Short,
            30..40 => HeightBreakpoint::Middle,
            _ => HeightBreakpoint::Tall,
        }
    }
}

/// How many rows a screen leaves for the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimelineHeight {
    /// As usual for the height.
    Usual,
    /// Lanes with names on a tall terminal, else one row: for screens that use every row.
    Less,
    /// One row.
    Least,
}

/// The layout around every screen: header, headline, body, timeline and hints.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScreenLayout {
    pub area: Rect,
    /// Class of width.
    pub width: WidthBreakpoint,
    /// Class of height.
    pub height: HeightBreakpoint,
    /// Row of the header.
    pub header: u16,
    /// Row of the headline.
    pub headline: u16,
    /// Row of the ledger's verdict, where there is room.
    pub ledger: Option<u16>,
    /// The area of the screen.
    pub body: Rect,
    pub timeline: Rect,
    /// Row of the hints.
    pub hints: u16,
    /// Whether this is the view beside a lesson: larger, with fewer elements.
    pub is_lesson_view: bool,
}

impl ScreenLayout {
    /// The frame of a screen that is shown beside a lesson: all of `area` is its body.
    pub fn for_lesson_pane(area: Rect) -> ScreenLayout {
        let (width, height) = (WidthBreakpoint::from_columns(area.width), HeightBreakpoint::from_rows(area.height));
        let none = Rect { y: area.bottom(), height: 0, ..area };
        let (header, headline, hints) = (area.y, area.y, area.bottom());
        ScreenLayout {
            area,
            width,
            height,
            header,
            headline,
            ledger: None,
            body: area,
            timeline: none,
            hints,
            is_lesson_view: true,
        }
    }

    /// The frame for an area, or `None` where it is too small.
    pub fn new(area: Rect, share: TimelineHeight) -> Option<ScreenLayout> {
        if area.width < MIN_SIZE.0 || area.height < MIN_SIZE.1 {
            return None;
        }
        let (width, height) = (WidthBreakpoint::from_columns(area.width), HeightBreakpoint::from_rows(area.height));
        let (headline, body_from) = if height == HeightBreakpoint::Short { (1, 2) } else { (2, 4) };
        let timeline = match (height, share) {
            (HeightBreakpoint::Short, _)
            | (_, TimelineHeight::Least)
            | (HeightBreakpoint::Middle, TimelineHeight::Less) => 1,
            (HeightBreakpoint::Middle, TimelineHeight::Usual) | (HeightBreakpoint::Tall, TimelineHeight::Less) => 4,
            (HeightBreakpoint::Tall, TimelineHeight::Usual) => 6,
        };
        let hints = area.bottom() - 1;
        let timeline = Rect { x: area.x, y: hints - timeline, width: area.width, height: timeline };
        let body_y = area.y + body_from;
        Some(ScreenLayout {
            area,
            width,
            height,
            header: area.y,
            headline: area.y + headline,
            ledger: (height != HeightBreakpoint::Short).then_some(area.y + 3),
            body: Rect { x: area.x, y: body_y, width: area.width, height: timeline.y.saturating_sub(body_y) },
            timeline,
            hints,
            is_lesson_view: false,
        })
    }
}

/// With fewer rows there is no row for the ledger.
const LEDGER_ROWS: u16 = 20;

impl ScreenLayout {
    /// The same with a row for the ledger even if rows are scarce: the body then has one less.
    #[must_use]
    pub fn with_ledger_row(self) -> ScreenLayout {
        if self.ledger.is_some() || self.area.height < LEDGER_ROWS {
            return self;
        }
        let body = Rect { y: self.body.y + 1, height: self.body.height.saturating_sub(1), ..self.body };
        ScreenLayout { ledger: Some(self.body.y), body, ..self }
    }
}

/// One broker's column of the matrix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionMatrixBrokerColumn {
    /// The index of the broker in [`kafkarium_observer::view::ClusterView::brokers`].
    pub index: usize,
    pub broker: BrokerId,
    /// Where the column begins.
    pub x: u16,
}

/// The Cluster screen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterScreenLayout {
    /// The frame around it.
    pub frame: ScreenLayout,
    /// Totals and cards.
    pub cards_area: Rect,
    /// Row of the column headings.
    pub headings: Option<u16>,
    /// The rows of partitions with their group headings and the `… more` line.
    pub table: Rect,
    /// Row of the legend.
    pub legend: Option<u16>,
    /// The columns that fit.
    pub columns: Vec<PartitionMatrixBrokerColumn>,
    /// Brokers that do not fit.
    pub hidden: usize,
    /// How a cell of the matrix is laid out.
    pub shape: LogBarLayout,
    /// Cells for a partition's name, from column 3.
    pub name_cells: u16,
    /// Column where the epoch ends.
    pub epoch_end: Option<u16>,
    /// Column of the ISR.
    pub isr: u16,
    /// Columns of the high watermark: it ends at the first, its rate begins at the second.
    pub high_watermark: Option<(u16, u16)>,
}

/// What a layout depends on besides the size.
#[derive(Debug, Clone, Copy)]
pub struct ClusterScreenLayoutInput<'a> {
    pub brokers: &'a [BrokerCard],
    /// The broker of the selected column.
    pub selected_broker: Option<BrokerId>,
    pub selected_row: Option<&'a PartitionRow>,
    /// As many rows as possible (`z`).
    pub dense: bool,
    /// Show the legend.
    pub legend: bool,
}

/// The cells beside the matrix, left and right, and the narrowest and widest column, for a width.
fn margins_and_column_widths(width: WidthBreakpoint) -> (u16, u16, u16, u16) {
    match width {
        WidthBreakpoint::Narrow => (18, 0, 12, 20),
        WidthBreakpoint::Medium => (21, 14, 17, 28),
        WidthBreakpoint::Full => (28, 22, 22, 36),
        WidthBreakpoint::Wide => (38, 24, 24, 44),
    }
}

/// The width class for columns of names: with few brokers there is room for full names.
fn name_column_breakpoint(width: WidthBreakpoint, brokers: usize) -> WidthBreakpoint {
    if width == WidthBreakpoint::Full && brokers <= 3 { WidthBreakpoint::Wide } else { width }
}

impl ClusterScreenLayout {
    pub fn new(frame: ScreenLayout, input: ClusterScreenLayoutInput<'_>) -> ClusterScreenLayout {
        let compact = input.dense || frame.height == HeightBreakpoint::Short;
        let head_rows = match frame.height {
            _ if compact => 2,
            HeightBreakpoint::Middle | HeightBreakpoint::Short => 5,
            HeightBreakpoint::Tall => 6,
        };
        let body = frame.body;
        let cards_area = Rect { height: head_rows.min(body.height), ..body };
        let headings = (frame.height != HeightBreakpoint::Short).then_some(cards_area.bottom());
        let table_y = cards_area.bottom() + u16::from(headings.is_some());
        let legend_rows = u16::from(input.legend && !input.dense && body.bottom() > table_y + 6);
        let table_end = body.bottom().saturating_sub(legend_rows).max(table_y);
        let names = name_column_breakpoint(frame.width, input.brokers.len());
        let (left, ..) = margins_and_column_widths(names);
        let (_, right, narrowest, widest) = margins_and_column_widths(frame.width);
        let available = frame.area.width - left - right;
        let fit = usize::from((available / narrowest).max(1));
        let shown = visible_brokers(input, fit);
        let count = shown.len().max(1) as u16;
        let stride = (available / count).clamp(narrowest, widest);
        let columns = shown
            .iter()
            .zip(0..)
            .map(|(&index, position)| PartitionMatrixBrokerColumn {
                index,
                broker: input.brokers[index].id,
                x: frame.area.x + left + position * stride,
            })
            .collect();
        let matrix_end = frame.area.x + left + count * stride;
        let (bar, gap) = match frame.width {
            WidthBreakpoint::Narrow => (stride - 7, 0),
            WidthBreakpoint::Medium => (stride - 9, 1),
            WidthBreakpoint::Full | WidthBreakpoint::Wide => (stride - 11, 1),
        };
        let long_labels = frame.width >= WidthBreakpoint::Full;
        ClusterScreenLayout {
            frame,
            cards_area,
            headings,
            table: Rect { y: table_y, height: table_end - table_y, ..body },
            legend: (legend_rows > 0).then_some(table_end),
            columns,
            hidden: input.brokers.len() - shown.len(),
            shape: LogBarLayout { bar, gap, width: stride - 1, long_labels },
            name_cells: match names {
                WidthBreakpoint::Narrow => 10,
                WidthBreakpoint::Medium => 12,
                WidthBreakpoint::Full => 15,
                WidthBreakpoint::Wide => 23,
            },
            epoch_end: match names {
                WidthBreakpoint::Narrow | WidthBreakpoint::Medium => None,
                WidthBreakpoint::Full => Some(21),
                WidthBreakpoint::Wide => Some(31),
            },
            isr: match names {
                WidthBreakpoint::Narrow => 14,
                WidthBreakpoint::Medium => 16,
                WidthBreakpoint::Full => 23,
                WidthBreakpoint::Wide => 33,
            },
            high_watermark: match frame.width {
                WidthBreakpoint::Narrow => None,
                WidthBreakpoint::Medium => Some((matrix_end + 9, matrix_end + 10)),
                WidthBreakpoint::Full | WidthBreakpoint::Wide => Some((matrix_end + 9, matrix_end + 11)),
            },
        }
    }

    /// Width of a column with its gap.
    pub fn column_stride(&self) -> u16 {
        self.shape.width + 1
    }

    /// Whether brokers have cards, and not just two rows.
    pub fn has_broker_cards(&self) -> bool {
        self.cards_area.height >= 5
    }

    /// The area of a column's card.
    pub fn card_area(&self, column: &PartitionMatrixBrokerColumn) -> Rect {
        Rect { x: column.x, y: self.cards_area.y, width: self.shape.width, height: self.cards_area.height }
    }

    /// The column at a cell of the screen.
    pub fn column_at(&self, x: u16) -> Option<&PartitionMatrixBrokerColumn> {
        self.columns.iter().find(|column| (column.x..column.x + self.column_stride()).contains(&x))
    }
}

/// The brokers that get a column when not all fit, in the order of their ids: the selected one, dead and slow ones, the
/// selected row's replicas, then the others.
fn visible_brokers(input: ClusterScreenLayoutInput<'_>, fit: usize) -> Vec<usize> {
    let brokers = input.brokers;
    let mut order: Vec<usize> = (0..brokers.len()).collect();
    if brokers.len() > fit {
        let rank = |index: &usize| {
            let card = &brokers[*index];
            let in_row = |row: &PartitionRow| row.replicas.iter().any(|replica| replica.broker == card.id);
            if input.selected_broker == Some(card.id) {
                0
            } else if card.state != BrokerState::Running || !card.faults.is_empty() {
                1
            } else if input.selected_row.is_some_and(in_row) {
                2
            } else {
                3
            }
        };
        order.sort_by_key(rank);
        order.truncate(fit);
        order.sort();
    }
    order
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartitionTableLine {
    /// `Needs attention ─── 7`.
    AttentionHeading,
    /// `Healthy ─── 21`.
    HealthyHeading,
    /// The row of that index.
    Row(usize),
    /// `… 5 more healthy`.
    More(usize),
}

/// The lines of a table of `height` rows that begins with row `first`. `headed` puts a heading over the first group
/// too (left out where rows are scarce and the first group needs attention anyway).
pub fn build_table_lines(
    first: usize,
    total: usize,
    attention: usize,
    height: u16,
    headed: bool,
) -> Vec<PartitionTableLine> {
    let height = usize::from(height);
    let mut lines = Vec::with_capacity(height);
    let mut index = first.min(total);
    if index < attention {
        if headed {
            lines.push(PartitionTableLine::AttentionHeading);
        }
    } else if index < total {
        lines.push(PartitionTableLine::HealthyHeading);
    }
    while index < total && lines.len() < height {
        if index == attention && index > first {
            lines.push(PartitionTableLine::HealthyHeading);
            if lines.len() == height {
                break;
            }
        }
        lines.push(PartitionTableLine::Row(index));
        index += 1;
    }
    lines.truncate(height);
    if index < total && height > 3 {
        let hidden = total - index + usize::from(matches!(lines.last(), Some(PartitionTableLine::Row(_))));
        lines.pop();
        lines.push(PartitionTableLine::More(hidden));
    }
    lines
}

/// How a cell of the matrix is laid out, by the width of the terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogBarLayout {
    /// Cells of the bar.
    pub bar: u16,
    /// A column between glyph and bar.
    pub gap: u16,
    /// All cells, with the number.
    pub width: u16,
    /// `leader` in full, or `lead`.
    pub long_labels: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::list::ListState;

    #[test]
    fn groups_have_headings_and_what_is_hidden_is_counted() {
        use PartitionTableLine::*;
        assert_eq!(
            build_table_lines(0, 6, 2, 20, true),
            [AttentionHeading, Row(0), Row(1), HealthyHeading, Row(2), Row(3), Row(4), Row(5)]
        );
        assert_eq!(
            build_table_lines(0, 28, 2, 6, true),
            [AttentionHeading, Row(0), Row(1), HealthyHeading, Row(2), More(25)]
        );
        assert_eq!(build_table_lines(25, 28, 2, 6, true), [HealthyHeading, Row(25), Row(26), Row(27)]);
        assert_eq!(build_table_lines(0, 2, 2, 6, false), [Row(0), Row(1)]);
        assert!(build_table_lines(0, 0, 0, 6, true).is_empty());
    }

    /// At every size, shown and hidden rows add up to all rows.
    #[test]
    fn no_row_is_lost() {
        for total in 0..30 {
            for attention in 0..=total {
                for height in 4..20 {
                    let lines = build_table_lines(0, total, attention, height, true);
                    let rows = lines.iter().filter(|line| matches!(line, PartitionTableLine::Row(_))).count();
                    let hidden = lines
                        .iter()
                        .find_map(|line| if let PartitionTableLine::More(n) = line { Some(*n) } else { None });
                    assert_eq!(rows + hidden.unwrap_or(0), total, "{total} {attention} {height}: {lines:?}");
                    assert!(lines.len() <= usize::from(height));
                }
            }
        }
    }

    #[test]
    fn the_selection_is_always_in_view() {
        for height in 1..12 {
            for selected in 0..30 {
                for first in 0..30 {
                    let mut list = ListState::<()> { index: selected, first, ..ListState::default() };
                    let shows = |first| {
                        build_table_lines(first, 30, 7, height, true).contains(&PartitionTableLine::Row(selected))
                    };
                    list.scroll_to_selection(30, height.into(), shows);
                    assert!(height < 3 || shows(list.first), "{height} {selected} {first}");
                }
            }
        }
    }
}
