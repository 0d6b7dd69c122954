//! The positions of the parts of the Cluster screen, which drawing and the mouse share.
//!
//! ```text
//! (controllers) │ brokers │ (headings) │ topics and partitions │ groups │ (errors) │ (scene) │ (legend)
//! ```
//! Invariants: a wider terminal never shows less. Errors take no row from partitions or groups, so no row moves when they appear.

use crate::layout::ScreenLayout;
use crate::list::{VisibleListRange, visible_range};
use crate::model::Model;
use kafkarium_view::{BrokerCard, BrokerId, BrokerState, ClusterView, PartitionRow};
use ratatui::layout::Rect;

/// The cells before a partition's name.
pub(super) const NAME_INDENT: u16 = 4;
/// The cells of the columns `IN SYNC`, `IN /s`, and `EPOCH` with `HIGH WATERMARK`.
const IN_SYNC_CELLS: u16 = 5;
const RATE_CELLS: u16 = 7;
pub(super) const OFFSETS_CELLS: u16 = 23;
/// From this height of the body on, brokers have cards.
const CARDS_FROM_ROWS: u16 = 34;
/// From this height of the body on, headings have a row of their own, and blank rows separate the parts.
const SPACIOUS_FROM_ROWS: u16 = 24;

/// Further groups leave this many of the free rows to errors and the legend.
const ERROR_ROWS: u16 = 4;
const LEGEND_ROWS_MAX: u16 = 2;

/// A column of the table that can grow.
#[derive(Debug, Clone, Copy)]
enum Column {
    Name,
    /// All columns of brokers, which have the same width.
    Brokers,
    /// It has its whole width or none.
    Rate,
    /// It has its whole width or none.
    Offsets,
}

/// The order in which columns get spare cells, each with the most that it grows in this turn.
const WIDENING_ORDER: [(Column, u16); 10] = [
    (Column::Brokers, 7),
    (Column::Name, 4),
    (Column::Rate, RATE_CELLS),
    (Column::Name, 5),
    (Column::Brokers, 9),
    (Column::Name, 5),
    (Column::Offsets, OFFSETS_CELLS),
    (Column::Brokers, 4),
    (Column::Name, 16),
    (Column::Brokers, 12),
];

/// One broker's column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BrokerColumn {
    /// The index of the broker in [`ClusterView::brokers`].
    pub index: usize,
    pub broker: BrokerId,
    /// The position of its left separator.
    pub x: u16,
}

/// The widths of the table's columns, in cells. A column without room has 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ColumnWidths {
    pub name: u16,
    pub rate: u16,
    /// With its separator, and a blank at both sides.
    pub broker: u16,
    pub offsets: u16,
    /// How many brokers have a column.
    pub broker_count: u16,
}

impl ColumnWidths {
    /// Gives every broker a narrow column first, and then widens the columns in the order of [`WIDENING_ORDER`].
    fn new(cells: u16, brokers: usize) -> ColumnWidths {
        let mut widths = ColumnWidths { name: 10, rate: 0, broker: 12, offsets: 0, broker_count: 0 };
        let available = cells.saturating_sub(widths.before_brokers() + 1);
        let count = (available / widths.broker).min(u16::try_from(brokers).unwrap_or(u16::MAX)).max(1);
        widths.broker_count = count;
        let mut spare = if usize::from(count) < brokers { 0 } else { available.saturating_sub(count * widths.broker) };

        for (column, growth_max) in WIDENING_ORDER {
            // The width that grows, by how much in a step, and the cells that a step costs in all.
            let (width, step, cost) = match column {
                Column::Name => (&mut widths.name, 1, 1),
                Column::Brokers => (&mut widths.broker, 1, count),
                Column::Rate => (&mut widths.rate, growth_max, growth_max),
                Column::Offsets => (&mut widths.offsets, growth_max, growth_max),
            };
            let growth = growth_max.min(spare / cost * step);
            *width += growth;
            spare -= growth / step * cost;

            // A later column must not take the rest, or it would lose it again on a wider terminal.
            if growth < growth_max {
                break;
            }
        }
        widths
    }

    pub(super) fn before_brokers(self) -> u16 {
        NAME_INDENT + self.name + IN_SYNC_CELLS + self.rate
    }
}

/// The parts of the screen. A part without room has no height.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ClusterLayout {
    /// The row of the dedicated controllers.
    pub controllers: Rect,
    pub brokers: Rect,
    /// The row of the headings: the brokers' last row, or the one below it.
    pub headings: u16,
    /// The rows of topics and partitions, with the one that counts the others.
    pub table: Rect,
    /// The height that the table can have.
    pub table_capacity: u16,
    /// The groups with their heading.
    pub groups: Rect,
    /// The errors of clients, with a heading if there is more than one row.
    pub errors: Rect,
    /// The rows that no other part needs, if they are enough for the scene of the selected topic and its title.
    pub scene: Rect,
    /// The last rows, if they are free. The legend uses as many of them as it needs.
    pub legend: Rect,
    pub widths: ColumnWidths,
    pub columns: Vec<BrokerColumn>,
}

/// How many groups have a row, however many partitions there are.
fn reserved_group_rows(frame: ScreenLayout) -> u16 {
    (frame.body.height / 6).max(1)
}

impl ClusterLayout {
    pub(super) fn new(model: &Model, view: &ClusterView, frame: ScreenLayout) -> ClusterLayout {
        let body = frame.body;
        let is_dense = model.cluster.dense;
        let to_rows = |count: usize| u16::try_from(count).unwrap_or(u16::MAX - 1);
        let has_cards = body.height >= CARDS_FROM_ROWS && !is_dense;
        let gap = u16::from(body.height >= SPACIOUS_FROM_ROWS && !is_dense);
        let part = |y: u16, height: u16| Rect { y, height: height.min(body.bottom().saturating_sub(y)), ..body };

        let controllers = part(body.y, u16::from(!view.controllers.is_empty()));
        let brokers = part(controllers.bottom(), if has_cards { 6 } else { 2 });
        let table_y = brokers.bottom() + gap;

        let group_count = view.group_summaries.as_ref().map_or(0, |groups| to_rows(groups.rows.len()));
        let group_rows =
            if group_count == 0 && frame.is_lesson_view { 0 } else { 1 + group_count.min(reserved_group_rows(frame)) };
        // A lesson is about its partitions, so the other parts get only the rows that these leave.
        let reserved =
            if is_dense || frame.is_lesson_view { 0 } else { gap + group_rows + if has_cards { 3 } else { 1 } };
        let table_capacity = body.bottom().saturating_sub(table_y + reserved);
        let table = part(table_y, to_rows(view.rows.total).max(1).min(table_capacity));

        // Further groups get the rows that the table does not need.
        let more_groups = group_count
            .saturating_sub(reserved_group_rows(frame))
            .min((table_capacity - table.height).saturating_sub(ERROR_ROWS));
        let groups = part(table.bottom() + gap, group_rows + more_groups);
        let groups = if groups.height < group_rows.min(2) { Rect { height: 0, ..groups } } else { groups };

        let error_rows =
            if view.health.client_errors.is_empty() { 0 } else { 1 + to_rows(view.health.client_errors.len()) };
        let is_separated = groups.bottom() + gap + error_rows <= body.bottom();
        let errors = part(groups.bottom() + if is_separated { gap } else { 0 }, error_rows);
        let used_until = if errors.is_empty() { groups.bottom() } else { errors.bottom() };

        // The free rows go to the first row of the legend, the scene, the rest of the legend, and a blank row above the scene, in this order.
        let free_rows = body.bottom().saturating_sub(used_until);
        let legend_rows_max = if model.legend && !is_dense { LEGEND_ROWS_MAX } else { 0 };
        let title_and_brokers = 1 + to_rows(view.brokers.len());
        let has_scene = has_cards && !frame.is_lesson_view && free_rows >= title_and_brokers + legend_rows_max.min(1);
        let spare_rows = if has_scene { free_rows - title_and_brokers } else { free_rows };
        let legend_rows = legend_rows_max.min(spare_rows);
        let legend = part(body.bottom() - legend_rows, legend_rows);
        let scene_y = used_until + u16::from(spare_rows > legend_rows);
        let scene = part(scene_y, if has_scene { legend.y - scene_y } else { 0 });

        let widths = ColumnWidths::new(body.width, view.brokers.len());
        let shown = visible_brokers(model, view, widths.broker_count.into());
        let positions = (body.x + widths.before_brokers()..).step_by(widths.broker.into());
        let columns = shown.into_iter().zip(positions).map(|(index, x)| BrokerColumn {
            index,
            broker: view.brokers[index].id,
            x,
        });

        ClusterLayout {
            controllers,
            brokers,
            headings: table_y.saturating_sub(1),
            table,
            table_capacity,
            groups,
            errors,
            scene,
            legend,
            widths,
            columns: columns.collect(),
        }
    }

    pub(super) fn has_broker_cards(&self) -> bool {
        self.brokers.height > 2
    }

    /// The cells of a broker's column in a row, without separator and blanks.
    pub(super) fn cell(&self, column: &BrokerColumn, y: u16) -> Rect {
        Rect { x: column.x + 2, y, width: self.widths.broker - 3, height: 1 }
    }

    /// The position of the separator after the last broker.
    pub(super) fn brokers_end(&self) -> u16 {
        self.table.x + self.widths.before_brokers() + self.widths.broker_count * self.widths.broker
    }

    pub(super) fn broker_at(&self, x: u16) -> Option<BrokerId> {
        self.columns
            .iter()
            .find(|column| (column.x..column.x + self.widths.broker).contains(&x))
            .map(|column| column.broker)
    }

    /// The rows of the table, if it starts with row `first` of `total`.
    pub(super) fn visible_rows(&self, first: usize, total: usize) -> VisibleListRange {
        visible_range(first, first, self.table.height.max(1).into(), total)
    }
}

/// The brokers that get a column when not all fit, in the order of their ids: the selected one, dead and slow ones, the
/// selected row's replicas, then the others.
fn visible_brokers(model: &Model, view: &ClusterView, fit: usize) -> Vec<usize> {
    let selected_row = view.rows.rows.iter().find(|row| Some(&row.name) == model.cluster.list.selected.as_ref());
    let rank = |card: &BrokerCard| {
        let is_in_row = |row: &PartitionRow| row.replicas.iter().any(|replica| replica.broker == card.id);
        let is_healthy = card.state == BrokerState::Running && card.faults.is_empty();
        (model.cluster.broker != Some(card.id), is_healthy, !selected_row.is_some_and(is_in_row))
    };

    let mut order: Vec<usize> = (0..view.brokers.len()).collect();
    order.sort_by_key(|index| rank(&view.brokers[*index]));
    order.truncate(fit);
    order.sort();
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wider_terminal_never_shows_less() {
        let parts = |it: ColumnWidths| [it.name, it.rate, it.broker, it.offsets, it.broker_count];
        for brokers in 1..12 {
            for cells in 60..300 {
                let narrow = ColumnWidths::new(cells, brokers);
                let wide = ColumnWidths::new(cells + 1, brokers);
                assert!(parts(narrow).iter().zip(parts(wide)).all(|(less, more)| *less <= more), "{narrow:?} {wide:?}");
                assert!(
                    narrow.before_brokers() + narrow.broker * narrow.broker_count + narrow.offsets < cells,
                    "{narrow:?}"
                );
            }
        }
    }
}
