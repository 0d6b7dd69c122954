//! Draws the Topics screen: the topics, and the settings of the selected one.
//!
//! ```text
//!  Topics ────────────────────────── 24 partitions, 9.8 GiB   i shows 2 internal   1 of 7
//!  NAME       PARTITIONS  REPLICAS  RECORDS/S     SIZE  HEALTH ↑
//! ▍✕ clicks            4         2       1.6k  7.5 GiB  1 without leader
//!  Settings ───────────────────────────────────────────────────────────── e edit   1 of 35
//!  min.insync.replicas  2  topic  1  The in-sync replicas that acks=all needs.
//! ```
//! Invariant: the cost depends only on the visible topics and the settings of one.
//!
//! Not here: keys (`update`) and the form for changes (`overlays::forms`).

use super::settings::setting_list;
use super::state::HEALTH;
use super::update::{SETTINGS, TOPICS, selected_topic_detail};
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, HostSortKey, List, ListFocus, ListOrder};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_lag, format_offset, format_size, pluralize};
use crate::pen::{Pen, wrap};
use crate::theme::ColorRole;
use crate::widgets::panel::{Panel, inside, stack};
use crate::widgets::sparkline;
use kafkarium_view::Measured;
use kafkarium_view::{
    ClusterView, PartitionSeverity, TopicDetail, TopicListView, TopicRow, TopicSort,
};
use ratatui::layout::Rect;

/// The heights that the topics and the settings keep while the other list has the focus.
const TOPICS_ROWS_MIN: u16 = 6;
const SETTINGS_ROWS_MIN: u16 = 2;
/// The most rows for the description of a setting.
const DESCRIPTION_ROWS_MAX: u16 = 4;

/// The columns of the topics. While groups are unmeasured, the largest lag is only a lower bound.
fn topic_columns<'a>(has_unmeasured_groups: bool) -> Vec<Column<'a, &'a TopicRow>> {
    let count = |number: u32| {
        Cell::number(Some(number), |number| format_offset(number.into()), ColorRole::Text)
    };
    // An attached cluster may not return the settings.
    let setting = |row: &TopicRow, cell| {
        if row.has_settings { cell } else { Cell::new(UNKNOWN, ColorRole::Dim) }
    };

    vec![
        Column::name("NAME", |row: &&'a TopicRow| {
            let (glyph, role, _) = topic_health(row);
            Cell::new(&*row.name, if row.internal { ColorRole::Dim } else { ColorRole::Text })
                .with_glyph(glyph, role)
        })
        .sortable_by(HostSortKey::Topics(TopicSort::Name)),
        Column::number("PARTITIONS", move |row: &&TopicRow| count(row.partitions))
            .sortable_by(HostSortKey::Topics(TopicSort::Partitions)),
        Column::number("RECORDS", |row: &&TopicRow| {
            Cell::number(row.records, format_count, ColorRole::Text)
        })
        .sortable_by(HostSortKey::Topics(TopicSort::Records)),
        Column::number("LAG", move |row: &&TopicRow| {
            let of_other_groups = has_unmeasured_groups.then_some(Measured::Unknown);
            Cell::measured(
                Measured::max([row.lag].into_iter().chain(of_other_groups)),
                format_lag,
                ColorRole::Text,
            )
        })
        .at_least(5)
        .sortable_by(HostSortKey::Topics(TopicSort::Lag)),
        Column::number("REPLICAS", move |row: &&TopicRow| count(row.replicas))
            .priority(3)
            .sortable_by(HostSortKey::Topics(TopicSort::Replicas)),
        Column::number("MIN ISR", move |row: &&TopicRow| setting(row, count(row.min_isr)))
            .priority(4)
            .sortable_by(HostSortKey::Topics(TopicSort::MinIsr)),
        Column::number("RECORDS/S", |row: &&TopicRow| {
            Cell::new(row.records_per_s.format(format_lag), ColorRole::Text)
        })
        .priority(2)
        .sortable_by(HostSortKey::Topics(TopicSort::Rate)),
        Column::picture("", (14, 14), draw_rate_history).priority(6),
        Column::number("SIZE", |row: &&TopicRow| {
            Cell::number(row.bytes, format_size, ColorRole::Text)
        })
        .at_least(8)
        .priority(1)
        .sortable_by(HostSortKey::Topics(TopicSort::Size)),
        Column::word("CLEANUP", move |row: &&'a TopicRow| {
            setting(row, Cell::new(&*row.cleanup, ColorRole::Text))
        })
        .priority(5),
        Column::word(HEALTH, |row: &&TopicRow| {
            let (_, role, text) = topic_health(row);
            Cell::new(text, role)
        })
        .sortable_by(HostSortKey::Topics(TopicSort::WorstFirst)),
    ]
}

/// The order that the host has to sort by, and whether it is reversed.
pub(super) fn host_order(order: Option<&ListOrder>) -> (TopicSort, bool) {
    let Some(&ListOrder { host_key: Some(HostSortKey::Topics(sort)), is_descending, .. }) = order
    else {
        return (TopicSort::WorstFirst, false);
    };

    // The host begins with the largest number.
    let is_number = !matches!(sort, TopicSort::Name | TopicSort::WorstFirst);
    (sort, is_descending != is_number)
}

fn draw_rate_history(pen: &mut Pen<'_>, row: &&TopicRow, area: Rect) {
    let role = topic_health(row).1.dimmed();
    sparkline::draw(pen, area.x, area.y, area.width, &row.rate_history, pen.theme.fg(role));
}

/// The symbol, role and text of a topic's state.
fn topic_health(row: &TopicRow) -> (&'static str, ColorRole, String) {
    match row.severity {
        PartitionSeverity::NoLeader => {
            (glyphs::DEAD, ColorRole::Dead, format!("{} without leader", row.no_leader))
        }
        PartitionSeverity::Stalled => {
            (glyphs::ATTENTION, ColorRole::Lag, format!("{} stalled", row.stalled))
        }
        PartitionSeverity::MissingCopy => (
            glyphs::OUT_OF_SYNC,
            ColorRole::Lag,
            format!("{} under-replicated", row.under_replicated),
        ),
        PartitionSeverity::Healthy if row.moving > 0 => {
            (glyphs::STARTING, ColorRole::Sync, format!("{} reassigning", row.moving))
        }
        PartitionSeverity::Healthy => (glyphs::ALIVE, ColorRole::Sync, "in sync".to_owned()),
    }
}

/// `24 partitions, 9.8 GiB`
fn format_totals(topics: &TopicListView, shows_internal: bool) -> String {
    let shown = [topics.own].into_iter().chain(shows_internal.then_some(topics.internal));
    let partitions =
        pluralize(shown.clone().map(|totals| u64::from(totals.partitions)).sum(), "partition");
    match shown.map(|totals| totals.bytes).sum() {
        Some(bytes) => format!("{partitions}, {}", format_size(bytes)),
        None => partitions,
    }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(topics) = &view.topics else { return };
    let screen = &model.topics;

    let internal = format!(
        "{} {} internal",
        if screen.internal { "hides" } else { "shows" },
        topics.internal.topics
    );
    let panel = Panel::new("Topics")
        .with_note(
            crate::attached::format_unmeasured_groups(view)
                .unwrap_or_else(|| format_totals(topics, screen.internal)),
        )
        .with_keys((topics.internal.topics > 0).then_some(("i", internal.as_str())));

    let empty_text = match topics.internal.topics {
        0 => "No topic yet: n creates one.",
        _ => "Only Kafka's own topics so far: i shows them, n creates one.",
    };
    let has_unmeasured_groups =
        view.host.attached.as_ref().is_some_and(|attached| attached.unmeasured_groups > 0);
    let list = List::new(topic_columns(has_unmeasured_groups), &topics.rows)
        .window(topics.first_row, topics.total)
        .with_state(&screen.list, |row| &row.name)
        .interactive(&TOPICS, ListFocus::focused_or(!screen.is_settings_focused, ListFocus::Parent))
        .titled(panel)
        .if_empty(empty_text, ColorRole::Dim);

    // The list that has the focus gets the height. One more row is for the whole name of the
    // selected topic.
    let wanted = list.full_height().saturating_add(1);
    let list_rows = if screen.is_settings_focused { wanted.min(TOPICS_ROWS_MIN) } else { wanted };
    let [above, below] = stack(frame.body, [(1, SETTINGS_ROWS_MIN), (0, list_rows), (1, u16::MAX)]);
    list.draw(pen, above);

    if let Some(detail) = selected_topic_detail(model) {
        draw_settings(pen, model, detail, below);
    }
}

fn draw_settings(pen: &mut Pen<'_>, model: &Model, detail: &TopicDetail, area: Rect) {
    let is_focused = model.topics.is_settings_focused;
    let edit = model.view.host.may_change_cluster().then_some(("e", "edit"));
    let keys = (!is_focused).then_some(("Tab", "all settings")).into_iter().chain(edit);
    let list = setting_list(model, detail)
        .interactive(&SETTINGS, ListFocus::focused_or(is_focused, ListFocus::Unfocused))
        .titled(Panel::new("Settings").with_keys(keys));

    // The description has the same rows for every setting, so that the list does not move.
    let selected = if is_focused { list.selected_row() } else { None };
    let description = selected.map(|setting| setting.doc);
    let heights = detail.settings.iter().map(|setting| wrap(setting.doc, inside(area).width).len());
    let rows = if description.is_some()
        && let Some(most) = heights.max()
    {
        (most as u16).min(DESCRIPTION_ROWS_MAX) + 1
    } else {
        0
    };
    let [above, below] = stack(area, [(1, rows.min(area.height / 3)), (0, u16::MAX)]);
    list.draw(pen, above);

    if let Some(description) = description {
        let text = Panel::new("Meaning").draw(pen, below);
        pen.draw_paragraph(text, text.y, description, pen.theme.fg(ColorRole::Text));
    }
}
