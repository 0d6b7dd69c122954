//! Draws the Cluster screen: brokers, partitions, the scene, the legend and the clients.

use super::client_commands::selected_client;
use super::layout::ClusterLayout;
use super::partitions::PartitionTable;
use super::{clients, legend, racks, scene, welcome};
use crate::layout::ScreenLayout;
use crate::list::format_position;
use crate::model::Model;
use crate::numbers::{format_bytes, format_count, pluralize};
use crate::pen::{Pen, longest_fitting, styled};
use crate::theme::ColorRole;
use crate::widgets::broker_card::{self, RecoveryHint};
use crate::widgets::{controller_row, mark};
use kafkarium_view::{ClusterView, PartitionCount, PartitionSeverity};
use ratatui::layout::Rect;

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    if model.shows_welcome_page() {
        welcome::draw(pen, view, frame.body, model.cluster.broker);
        let last_row = Rect { y: frame.body.bottom() - 1, height: 1, ..frame.body };
        controller_row::draw(pen, last_row, view, model.cluster.broker);
        return;
    }
    if let Some(scene) = model.scene(view, frame) {
        scene.draw(pen);
        return;
    }

    let layout = ClusterLayout::new(model, view, frame);
    let table = PartitionTable::new(model, view, &layout);
    draw_corner(pen, &layout, model, view, frame);
    controller_row::draw(pen, layout.controllers, view, model.marked_broker());
    racks::draw(pen, &layout, view);
    draw_brokers(pen, &layout, &table, model, view);
    table.draw(pen);
    clients::draw(pen, model, view, frame, layout.clients);
    let scene = scene::draw_below_table(pen, model, view, layout.scene);
    legend::draw(pen, view, &layout, &table, scene.as_ref());
}

/// The area at the left of the brokers: the totals, the brokers without a column, the filter and
/// the position.
fn draw_corner(
    pen: &mut Pen<'_>,
    layout: &ClusterLayout,
    model: &Model,
    view: &ClusterView,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    let totals = view.user_totals();
    let x = frame.body.x + 1;
    let cells = layout.widths.before_brokers() - 1;
    let dim = theme.fg(ColorRole::Dim);

    let mut lines = vec![(pluralize(totals.partitions.into(), "partition"), dim)];
    for severity in
        [PartitionSeverity::NoLeader, PartitionSeverity::Stalled, PartitionSeverity::MissingCopy]
    {
        let mark = mark::partition_health_indicator(severity);
        let count = match severity {
            PartitionSeverity::MissingCopy if view.totals.missing_copy > 0 => {
                view.under_replicated_count()
            }
            severity => view.partition_count(severity),
        };
        let text = match count {
            PartitionCount { user: 0, internal: 0 } => continue,
            // They are not among the partitions of the first line.
            PartitionCount { user: 0, internal } => {
                format!("{} internal {}", format_count(internal.into()), mark.label)
            }
            PartitionCount { user, .. } => format!("{} {}", format_count(user.into()), mark.label),
        };
        lines.push((text, theme.fg(mark.role)));
    }

    if let Some((bytes_in, bytes_out)) = totals.bytes_in_per_s.zip(totals.bytes_out_per_s) {
        lines.push((format!("in  {}/s", format_bytes(bytes_in)), dim));
        lines.push((format!("out {}/s", format_bytes(bytes_out)), dim));
    }

    let last_y = layout.headings.saturating_sub(1);
    for (y, (text, style)) in (layout.racks.y..last_y).zip(lines) {
        pen.draw_text(x, y, cells, &text, style);
    }

    let mut at = x;
    let end = x + cells - 1;
    if let hidden @ 1.. = view.brokers.len() - layout.columns.len() {
        let text = format!("+{} ›", pluralize(hidden as u64, "broker"));
        at = pen.draw_text(at, last_y, cells, &text, theme.bold(ColorRole::Focus)) + 2;
    }

    let list = &model.cluster.list;
    if !list.filter.is_empty() {
        at = pen.draw_text(
            at,
            last_y,
            end.saturating_sub(at),
            &format!("/{}", list.filter),
            theme.fg(ColorRole::Focus),
        ) + 2;
    }

    if view.rows.total > layout.table.height.into() && !frame.is_lesson_view {
        pen.draw_styled_right(
            at,
            end,
            last_y,
            &[styled(format_position(list.index, view.rows.total), dim)],
        );
    }
}

/// Draws the top of each broker's column: a card or two rows, and the heading of its lag.
fn draw_brokers(
    pen: &mut Pen<'_>,
    layout: &ClusterLayout,
    table: &PartitionTable,
    model: &Model,
    view: &ClusterView,
) {
    let first_separator =
        if layout.has_broker_cards() { layout.headings } else { layout.brokers.y };
    (first_separator..=layout.headings).for_each(|y| table.draw_separators(pen, y));

    for column in &layout.columns {
        let card = &view.brokers[column.index];
        let is_selected = model.marked_broker() == Some(card.id);
        let hint = if !view.host.can.faults || model.past.is_some() {
            RecoveryHint::None
        } else if is_selected && selected_client(model).is_none() {
            RecoveryHint::Key
        } else {
            RecoveryHint::Command
        };

        // On a low terminal the headings are in the row of the brokers' status, where a fault
        // matters more.
        let is_row_shared = layout.headings < layout.brokers.bottom();
        let has_room =
            layout.cell(column, 0).width >= 3 && (!is_row_shared || card.faults.is_empty());
        let has_heading = has_room && table.largest_lag(column) > 0;

        if layout.has_broker_cards() {
            let area = Rect { x: column.x, width: column.width, ..layout.brokers };
            broker_card::draw(pen, area, view, card, is_selected, hint);
        } else {
            broker_card::draw_title(
                pen,
                layout.cell(column, layout.brokers.y),
                view,
                card,
                is_selected,
            );
            if !(has_heading && is_row_shared) {
                broker_card::draw_status(
                    pen,
                    layout.cell(column, layout.brokers.y + 1),
                    view,
                    card,
                    hint,
                );
            }
        }

        if has_heading {
            let cell = layout.cell(column, layout.headings);
            let heading =
                longest_fitting(&["replica lag, in records", "replica lag", "lag"], cell.width);
            pen.draw_text(cell.x, cell.y, cell.width, heading, pen.theme.fg(ColorRole::Faint));
        }
    }
}
