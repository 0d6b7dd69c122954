//! Draws the page of a broker.
//!
//! ```text
//!  Broker 2 ──────────────────────────────────────────────── running
//!  address  localhost:9093   rack  b   role  broker, active controller
//!  lag      3 replicas, last caught up 12 s ago in orders-0
//!  LOG DIRECTORY  REPLICAS    SIZE     FREE
//!  /data/2              14  48 MiB  310 GiB
//!  Leads ──────────────────────────────────────────────────── 1 of 3
//!  Settings ─────────────────────────────────────────────── 1 of 120
//! ```

use super::lists::{LEADS, LOG_DIRS, SETTINGS, description, lead_list, log_dir_list, setting_list};
use super::state::BrokerDescription;
use crate::layout::ScreenLayout;
use crate::list::ListFocus;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_lag_time, pluralize};
use crate::pen::{Pen, styled, truncate_partition_name, width};
use crate::theme::ColorRole;
use crate::widgets::mark;
use crate::widgets::panel::{Panel, stack};
use kafkarium_view::{BrokerCard, BrokerState, ClusterView, QuorumRoleView};
use ratatui::layout::{Margin, Rect};

/// The title and the three rows of facts.
const FACT_ROWS: u16 = 4;
/// The height of a list without the focus, and of the log directories.
const FEW_ROWS: u16 = 4;

/// Draws the facts about the selected broker, and below them its log directories, the partitions
/// that it leads and its settings, or the reason why these are unknown.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let card = model.cluster.broker.and_then(|id| view.node(id));
    let (Some(page), Some(card)) = (&model.cluster.broker_page, card) else { return };
    let [facts, rest] = stack(frame.body, [(0, FACT_ROWS), (1, u16::MAX)]);
    draw_facts(pen, view, card, description(page), facts);

    let Some(description) = description(page) else {
        let text = match &page.description {
            Some(Err(reason)) => reason,
            _ if page.requested.is_some() => "Asking the broker…",
            _ if view.node_name(card.id).is_dedicated_controller => {
                "Clients cannot ask a dedicated controller for more."
            }
            _ if card.state == BrokerState::Running => {
                "Its log directories and settings are not recorded."
            }
            _ => "Its log directories and settings are unknown while it does not serve clients.",
        };
        pen.draw_paragraph(
            rest.inner(Margin::new(1, 0)),
            rest.y,
            text,
            pen.theme.fg(ColorRole::Dim),
        );
        return;
    };

    let focus = |is_focused| ListFocus::focused_or(is_focused, ListFocus::Unfocused);
    let log_dirs = log_dir_list(description).sortable_table(&LOG_DIRS, &page.log_dirs);
    let leads = lead_list(page)
        .interactive(&LEADS, focus(!page.is_settings_focused))
        .titled(Panel::new("Leads"))
        .if_empty("It leads no partition.", ColorRole::Dim);
    let settings = setting_list(page)
        .interactive(&SETTINGS, focus(page.is_settings_focused))
        .titled(Panel::new("Settings"))
        .if_empty(
            format!("Its settings are unknown. {}", description.settings_error),
            ColorRole::Dim,
        );

    // The list that has the focus gets the height.
    let lead_rows = if page.is_settings_focused {
        leads.full_height().min(FEW_ROWS)
    } else {
        leads.full_height()
    };
    let dir_rows = log_dirs.full_height().min((rest.height / 3).max(FEW_ROWS));
    let steps =
        [(0, dir_rows), (1, lead_rows.min(FEW_ROWS)), (2, FEW_ROWS), (1, lead_rows), (2, u16::MAX)];
    let [dirs_area, leads_area, settings_area] = stack(rest, steps);

    log_dirs.draw(pen, dirs_area);
    leads.draw(pen, leads_area);
    settings.draw(pen, settings_area);
}

/// Draws a broker's state, address, rack, role, number of leaders, and lag.
fn draw_facts(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    card: &BrokerCard,
    description: Option<&BrokerDescription>,
    area: Rect,
) {
    let theme = pen.theme;
    let name = view.node_name(card.id);
    let state = mark::broker_indicator(card);
    let status = vec![styled(format!("{} {}", state.glyph, state.label), theme.fg(state.role))];
    let rows = Panel::new(format!("{name:#}")).with_status(status).draw(pen, area);

    let address = match description {
        Some(description) => description.address.clone(),
        None if card.port > 0 && view.host.world.is_none() => format!("port {}", card.port),
        None => UNKNOWN.to_owned(),
    };
    let role = match (name.is_dedicated_controller, card.quorum) {
        (true, QuorumRoleView::Controller) => "active controller",
        (true, _) => "controller",
        (false, QuorumRoleView::Controller) => "broker and active controller",
        (false, QuorumRoleView::Voter | QuorumRoleView::Candidate) => "broker and voter",
        (false, QuorumRoleView::Observer) => "broker",
    };

    let leads = format!(
        "{} of its {} replicas",
        format_count(card.leaders.into()),
        format_count(card.replicas.into())
    );
    let facts = [
        [("address ", address), ("rack ", card.rack.clone().unwrap_or_else(|| "none".to_owned()))],
        [("role    ", role.to_owned()), ("leads ", leads)],
    ];

    for (facts, y) in facts.into_iter().zip(rows.y..rows.bottom()) {
        let pieces = facts.map(|(label, value)| {
            [
                styled(label, theme.fg(ColorRole::Dim)),
                styled(format!("{value}   "), theme.fg(ColorRole::Text)),
            ]
        });
        pen.draw_styled(rows.x, y, rows.width, pieces.as_flattened());
    }

    if rows.height >= FACT_ROWS - 1 && !name.is_dedicated_controller {
        let label = "lag     ";
        let (lag, role) = describe_replica_lag(view, rows.width.saturating_sub(width(label)));
        let pieces = [styled(label, theme.fg(ColorRole::Dim)), styled(lag, theme.fg(role))];
        pen.draw_styled(rows.x, rows.y + 2, rows.width, &pieces);
    }
}

/// How many replicas of the broker lag, and the longest time since one was caught up.
fn describe_replica_lag(view: &ClusterView, cells: u16) -> (String, ColorRole) {
    let Some(lag) = &view.replica_lag else {
        return ("no replica is known to lag".to_owned(), ColorRole::Text);
    };

    let replicas = pluralize(lag.replicas.into(), "replica");
    let text = match format_lag_time(lag.last_caught_up.lag_ms(view.at_ms)) {
        Some(time) => {
            let words = format!("{replicas}, last caught up {time} ago in ");
            let room = cells.saturating_sub(width(&words));
            format!("{words}{}", truncate_partition_name(&lag.partition.to_string(), room))
        }
        None => replicas,
    };
    (text, ColorRole::Lag)
}
