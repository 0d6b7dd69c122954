//! The positions of the parts of the Cluster screen, which drawing and the mouse share.
//!
//! ```text
//! (controllers) │ (racks) │ brokers │ (headings) │ partitions │ (scene) │ (legend) │ clients
//! ```
//! Invariants: a wider terminal never shows less. Errors take no row from partitions or groups, so
//! no row moves when they appear. Which topics are expanded depends on nothing below the table.

use super::{client_rows, racks};
use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::list::{NameWidths, visible_rows};
use crate::model::Model;
use crate::scene::Scene;
use crate::update::kill_preview;
use kafkarium_view::{BrokerCard, BrokerId, BrokerState, ClusterView, PartitionRow};
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Layout, Rect};
use std::ops::Range;

/// The cells before a partition's name.
pub(super) const NAME_INDENT: u16 = 4;
/// The cells of the columns `IN SYNC`, `IN /s`, and `EPOCH` with `HIGH WATERMARK`.
const IN_SYNC_CELLS: u16 = 5;
const RATE_CELLS: u16 = 7;
pub(super) const OFFSETS_CELLS: u16 = 23;
/// From this height of the body on, brokers have cards.
const CARDS_FROM_ROWS: u16 = 33;
/// From this height of the body on, headings have a row of their own, and blank rows separate the
/// parts.
const SPACIOUS_FROM_ROWS: u16 = 24;

/// The clients keep a fifth of the body's rows, however many partitions there are.
const CLIENT_ROWS_DIVISOR: u16 = 5;
/// Topics expand by themselves as far as that leaves so many rows for clients, or that fifth.
const USUAL_CLIENT_ROWS: u16 = 4;
/// The title of the clients and one row, which expanded topics leave beside any notice.
const CLIENT_LIST_ROWS_MIN: u16 = 2;
const LEGEND_ROWS_MAX: u16 = 2;

/// A column of the table that can grow.
#[derive(Debug, Clone, Copy)]
enum Column {
    Name,
    /// All columns of brokers, which have the same width unless a lag needs more.
    Brokers,
    /// It has its whole width or none.
    Rate,
    /// It has its whole width or none.
    Offsets,
}

/// The least widths of a broker's column with a symbol, with words, and with a card.
const SYMBOL_CELLS: u16 = 4;
const WORD_CELLS: u16 = 12;
const CARD_CELLS: u16 = 16;
/// The least width of the column of a broker with lag: its symbol, and a number such as `12.3k`.
const LAG_CELLS: u16 = 9;
/// Brokers lose their columns before a name gets narrower than this.
const NAME_CELLS_MIN: u16 = 24;
/// The same while more than [`FEW_LAGS`] brokers have a lag.
const NAME_CELLS_BESIDE_LAGS: u16 = 14;
/// So many lags fit into 80 cells beside nine brokers and names of [`NAME_CELLS_MIN`].
const FEW_LAGS: usize = 2;

/// The order in which columns get spare cells, each with the width that it reaches in this turn.
fn widening_order(names: NameWidths) -> [(Column, u16); 14] {
    [
        // This is enough for most names once their common prefix is folded.
        (Column::Name, names.usual.min(44)),
        (Column::Brokers, WORD_CELLS),
        (Column::Name, names.usual.min(72)),
        (Column::Brokers, 19),
        (Column::Name, 14),
        (Column::Rate, RATE_CELLS),
        (Column::Name, 19),
        (Column::Name, names.widest.min(72)),
        (Column::Brokers, 28),
        (Column::Name, names.widest.max(24)),
        (Column::Offsets, OFFSETS_CELLS),
        (Column::Brokers, 32),
        (Column::Name, 40),
        (Column::Brokers, 44),
    ]
}

/// One broker's column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BrokerColumn {
    /// The index of the broker in [`ClusterView::brokers`].
    pub index: usize,
    pub broker: BrokerId,
    /// The position of its left separator.
    pub x: u16,
    /// With that separator, and a blank at both sides.
    pub width: u16,
}

/// The widths of the table's columns, in cells. A column without room has 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ColumnWidths {
    pub name: u16,
    pub rate: u16,
    /// That of a broker without lag.
    pub broker: u16,
    pub offsets: u16,
    /// How many brokers have a column.
    pub broker_count: u16,
}

impl ColumnWidths {
    /// Gives every broker a column for its symbol and its lag first, and then widens the columns in
    /// the order of [`widening_order`]. `brokers` has the most important one first, and for each
    /// whether it has a lag.
    fn new(cells: u16, brokers: &[(BrokerId, bool)], names: NameWidths) -> ColumnWidths {
        // The heading of the selected broker is its id in brackets.
        let id_digits =
            brokers.iter().filter_map(|(id, _)| id.0.checked_ilog10()).max().unwrap_or(0) as u16;
        let lag_count = brokers.iter().filter(|(_, has_lag)| *has_lag).count();
        let name_cells = if lag_count > FEW_LAGS { NAME_CELLS_BESIDE_LAGS } else { NAME_CELLS_MIN };
        let mut widths = ColumnWidths {
            name: names.usual.clamp(10, name_cells),
            rate: 0,
            broker: SYMBOL_CELLS + id_digits,
            offsets: 0,
            broker_count: 0,
        };

        let mut spare = cells.saturating_sub(widths.before_brokers() + 1);
        for (_, has_lag) in brokers {
            let needed = widths.of_broker(*has_lag);
            if needed > spare && widths.broker_count > 0 {
                return widths;
            }
            spare = spare.saturating_sub(needed);
            widths.broker_count += 1;
        }

        let count = widths.broker_count.max(1);
        for (column, target) in widening_order(names) {
            // The width that grows, and by how much in a step.
            let (width, step) = match column {
                Column::Name => (&mut widths.name, 1),
                Column::Brokers => (&mut widths.broker, 1),
                Column::Rate => (&mut widths.rate, target),
                Column::Offsets => (&mut widths.offsets, target),
            };

            while *width < target {
                let cost = match column {
                    Column::Brokers if *width < LAG_CELLS => count - lag_count as u16,
                    Column::Brokers => count,
                    _ => step,
                };
                // A later column must not take the rest, or it would lose it on a wider terminal.
                if cost > spare {
                    return widths;
                }
                spare -= cost;
                *width += step;
            }
        }
        widths
    }

    fn of_broker(self, has_lag: bool) -> u16 {
        if has_lag { self.broker.max(LAG_CELLS) } else { self.broker }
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
    /// The row with the names of the racks.
    pub racks: Rect,
    pub brokers: Rect,
    /// The row of the headings: the brokers' last row, or the one below it.
    pub headings: u16,
    /// The rows of topics and partitions.
    pub table: Rect,
    /// The row below them, if there are more of them, or if names are shortened.
    pub footer: Rect,
    /// How many rows the table can show without scrolling, whatever is below it.
    pub table_capacity: u16,
    /// The producers and groups with their title.
    pub clients: Rect,
    /// The rows that no other part needs, if they are enough for the scene of the selected topic
    /// and its title.
    pub scene: Rect,
    /// The rows above the clients. The legend uses as many of them as it needs.
    pub legend: Rect,
    /// The last rows of the body that no part needs, which the timeline gets.
    pub spare_rows: u16,
    pub width_class: WidthBreakpoint,
    pub widths: ColumnWidths,
    pub columns: Vec<BrokerColumn>,
}

impl ClusterLayout {
    /// Divides the body of a frame from top to bottom. The clients reserve a few rows first, the
    /// table gets the others, and what it leaves goes to the clients, the scene, the legend and the
    /// timeline.
    pub(super) fn new(model: &Model, view: &ClusterView, frame: ScreenLayout) -> ClusterLayout {
        let body = frame.body;
        let is_dense = model.cluster.dense;
        let to_rows = |count: usize| u16::try_from(count).unwrap_or(u16::MAX - 1);

        let names = model.cluster.list.name_widths;
        let widest_name = names.widest;
        let with_lag = |index: &usize| {
            let id = view.brokers[*index].id;
            (id, model.cluster.lagging_brokers.contains_key(&id))
        };
        let mut shown = brokers_by_importance(model, view);
        let widths =
            ColumnWidths::new(body.width, &Vec::from_iter(shown.iter().map(with_lag)), names);

        // Notices come and go, so the rows that they take decide nothing.
        let has_kill_row =
            kill_preview::is_offered(model) && frame.height != HeightBreakpoint::Short;
        let usual_height = (body.height + frame.lent_rows).saturating_sub(has_kill_row.into());

        let is_tall = usual_height >= CARDS_FROM_ROWS && !is_dense;
        let has_cards = is_tall && widths.broker >= CARD_CELLS;
        let gap = u16::from(usual_height >= SPACIOUS_FROM_ROWS && !is_dense);
        let controller_rows = u16::from(!view.controllers.is_empty());
        let rack_rows = u16::from(view.brokers.iter().any(|card| card.rack.is_some()));
        let broker_rows = if has_cards { 6 } else { 2 };
        let [controllers, racks, brokers, _, below_brokers] = body.layout(&Layout::vertical([
            Length(controller_rows),
            Length(rack_rows),
            Length(broker_rows),
            Length(gap),
            Fill(1),
        ]));

        // A lesson is about its partitions, so the clients get only the rows that these leave.
        let client_count = to_rows(client_rows::count(view, frame)).min(body.height);
        let reserved_for = |clients: u16| {
            let rows = clients.min(usual_height / CLIENT_ROWS_DIVISOR).max(2);
            if is_dense || frame.is_lesson_view { 0 } else { gap + 1 + rows + gap }
        };

        // Clients come and go too, and so do the lags that take cells from the names.
        let rows_above_table = controller_rows + rack_rows + broker_rows + gap;
        let usual_rows =
            usual_height.saturating_sub(rows_above_table + reserved_for(USUAL_CLIENT_ROWS));
        let without_lags = Vec::from_iter(view.brokers.iter().map(|card| (card.id, false)));
        let usual_name_cells = ColumnWidths::new(body.width, &without_lags, names).name;
        let table_capacity =
            usual_rows - u16::from(widest_name > usual_name_cells && usual_rows > 1);

        // A table within its capacity takes the rows that it lacks from the clients.
        let has_short_names = widest_name > widths.name;
        let mut available = below_brokers.height.saturating_sub(reserved_for(client_count));
        if requested_row_count(model, view) <= table_capacity.into() {
            let needed = to_rows(view.rows.total) + u16::from(has_short_names);
            let most = below_brokers.height.saturating_sub(gap + CLIENT_LIST_ROWS_MIN);
            available = available.max(needed.min(most));
        }

        let name_rows = u16::from(has_short_names && available > 1);
        let footer_rows = if to_rows(view.rows.total) > available - name_rows {
            u16::from(available > 1)
        } else {
            name_rows
        };
        let table_rows = to_rows(view.rows.total).max(1).min(available - footer_rows);
        let [table, footer, below_table] = below_brokers.layout(&Layout::vertical([
            Length(table_rows),
            Length(footer_rows),
            Fill(1),
        ]));

        let legend_rows_max = if model.legend && !is_dense { LEGEND_ROWS_MAX } else { 0 };
        let title_and_brokers = 1 + to_rows(view.brokers.len());
        let scene_and_legend = title_and_brokers + legend_rows_max.min(1);
        let has_scene = is_tall
            && !frame.is_lesson_view
            && below_table.height > scene_and_legend + client_count.max(1);

        // The clients have a title, and if there is room a last row that stays free for errors.
        let rows_above = if has_scene { scene_and_legend } else { gap };
        let has_list =
            !frame.is_lesson_view || client_count > 0 || !view.health.client_errors.is_empty();
        let list_rows = match below_table.height.saturating_sub(rows_above) {
            rows @ 2.. if has_list => rows.min(1 + client_count + 1),
            _ => 0,
        };

        // The other rows go to the first row of the legend, the scene, the rest of the legend, and
        // a blank row below the table, in this order.
        let free_rows = below_table.height - list_rows;
        let scene_rows_min = if has_scene { title_and_brokers } else { 0 };
        let legend_rows = legend_rows_max.min(free_rows - scene_rows_min);
        let needs_gap = has_scene || legend_rows < gap;
        let blank_rows = u16::from(needs_gap && free_rows > scene_rows_min + legend_rows);
        let rest = free_rows - legend_rows - blank_rows;
        let scene_rows = if has_scene {
            let picture = Rect { width: body.width.saturating_sub(2), height: rest - 1, ..body };
            1 + Scene::height_without_text(view, picture)
        } else {
            0
        };

        // The charts of the clients stand directly above the timeline, which the picture of a
        // lesson lacks.
        let (scene, legend, clients) = if frame.is_lesson_view {
            let [_, clients, _, legend] = below_table.layout(&Layout::vertical([
                Length(gap),
                Length(list_rows),
                Fill(1),
                Length(legend_rows_max.min(free_rows.saturating_sub(gap))),
            ]));
            (Rect { height: 0, ..legend }, legend, clients)
        } else {
            let scene = Rect { y: below_table.y + blank_rows, height: scene_rows, ..below_table };
            let legend = Rect { y: scene.bottom(), height: legend_rows, ..below_table };
            (scene, legend, Rect { y: legend.bottom(), height: list_rows, ..below_table })
        };
        let spare_rows = if frame.is_lesson_view { 0 } else { rest - scene_rows };

        // The most important brokers get the columns, and stand in their racks.
        shown.truncate(widths.broker_count.into());
        shown.sort_by_key(|index| racks::column_order(&view.brokers[*index]));
        let mut columns = Vec::new();
        let mut x = body.x + widths.before_brokers();
        for index in shown {
            let (broker, has_lag) = with_lag(&index);
            let width = widths.of_broker(has_lag);
            columns.push(BrokerColumn { index, broker, x, width });
            x += width;
        }

        ClusterLayout {
            controllers,
            racks,
            brokers,
            headings: table.y.saturating_sub(1),
            table,
            footer,
            table_capacity,
            clients,
            scene,
            legend,
            spare_rows,
            width_class: frame.width,
            widths,
            columns,
        }
    }

    pub(super) fn has_broker_cards(&self) -> bool {
        self.brokers.height > 2
    }

    /// The cells of a broker's column in a row, without separator and blanks.
    pub(super) fn cell(&self, column: &BrokerColumn, y: u16) -> Rect {
        Rect { x: column.x + 2, y, width: column.width - 3, height: 1 }
    }

    /// The position of the separator after the last broker.
    pub(super) fn brokers_end(&self) -> u16 {
        let cells: u16 = self.columns.iter().map(|column| column.width).sum();
        self.table.x + self.widths.before_brokers() + cells
    }

    pub(super) fn broker_at(&self, x: u16) -> Option<BrokerId> {
        self.columns
            .iter()
            .find(|column| (column.x..column.x + column.width).contains(&x))
            .map(|column| column.broker)
    }

    /// The rows of the table, if it starts with row `first` of `total`.
    pub(super) fn visible_rows(&self, first: usize, total: usize) -> Range<usize> {
        visible_rows(first, first, self.table.height.into(), total)
    }
}

/// The number of rows, without that of the internal topics if it is there only for their problem.
pub(super) fn requested_row_count(model: &Model, view: &ClusterView) -> usize {
    let is_internal = |row: &PartitionRow| row.summary.is_some() && row.name.is_internal();
    let has_extra_row =
        !model.cluster.shows_internal && view.rows.rows.last().is_some_and(is_internal);
    view.rows.total.saturating_sub(has_extra_row.into())
}

/// The indexes of the brokers in the order in which they get a column: the selected one, those with
/// lag, dead and slow ones, the selected row's replicas, then the others.
fn brokers_by_importance(model: &Model, view: &ClusterView) -> Vec<usize> {
    let selected_row =
        view.rows.rows.iter().find(|row| Some(&row.name) == model.cluster.list.selected.as_ref());
    let rank = |card: &BrokerCard| {
        let is_in_row =
            |row: &PartitionRow| row.replicas.iter().any(|replica| replica.broker == card.id);
        let is_healthy = card.state == BrokerState::Running && card.faults.is_empty();
        let has_lag = model.cluster.lagging_brokers.contains_key(&card.id);
        (
            model.cluster.broker != Some(card.id),
            !has_lag,
            is_healthy,
            !selected_row.is_some_and(is_in_row),
        )
    };

    let mut order: Vec<usize> = (0..view.brokers.len()).collect();
    order.sort_by_key(|index| rank(&view.brokers[*index]));
    order
}

pub(super) fn current_layout(model: &Model) -> Option<ClusterLayout> {
    Some(ClusterLayout::new(model, &model.view, model.displayed_layout()?))
}

/// The last rows of a frame's body that the Cluster screen leaves to the timeline.
pub(crate) fn spare_rows(model: &Model, view: &ClusterView, frame: ScreenLayout) -> u16 {
    let shows_table = !model.cluster.has_page() && !model.cluster.shows_scene;
    if shows_table { ClusterLayout::new(model, view, frame).spare_rows } else { 0 }
}

/// How many rows topics and partitions can have.
pub(crate) fn table_capacity(model: &Model) -> usize {
    current_layout(model).map_or(0, |layout| layout.table_capacity.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wider_terminal_never_shows_less() {
        let parts = |it: ColumnWidths| [it.name, it.rate, it.broker, it.offsets, it.broker_count];
        for (count, widest_name) in
            (1..30).flat_map(|count| [8, 30, 65, 249].map(|name| (count, name)))
        {
            let brokers = Vec::from_iter((1..=count).map(|id| (BrokerId(id), id <= count % 5)));
            let names = NameWidths { widest: widest_name, usual: widest_name.min(50) };
            for cells in 60..300 {
                let narrow = ColumnWidths::new(cells, &brokers, names);
                let wide = ColumnWidths::new(cells + 1, &brokers, names);
                assert!(
                    parts(narrow).iter().zip(parts(wide)).all(|(less, more)| *less <= more),
                    "{narrow:?} {wide:?}"
                );

                let shown = brokers.iter().take(narrow.broker_count.into());
                let broker_cells: u16 = shown.map(|(_, has_lag)| narrow.of_broker(*has_lag)).sum();
                assert!(
                    narrow.before_brokers() + broker_cells + narrow.offsets < cells,
                    "{narrow:?}"
                );
            }
        }
    }
}
