//! The additional parts of the screen for an attached cluster: whether it may be changed, the age
//! of the data, and missing rights.
//!
//! ```text
//! kafkarium  1 Cluster …   3 brokers  1 s ago  r   READ-ONLY prod-eu   ● LIVE  12:04:31
//! ▲ not seen: groups, GROUP_AUTHORIZATION_FAILED. Describe on the groups shows them
//! ```
//! Invariant: whether commands can change the cluster is visible at every width, and red while a
//! dialog is open that can change it. So is the warning ` INSECURE ` if certificates are not
//! checked.

use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::numbers::{format_whole_seconds, pluralize};
use crate::overlays::Dialog;
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_middle, width, wrap};
use crate::screen::Screen;
use crate::theme::{ColorRole, Theme};
use kafkarium_view::{
    AttachedClusterDataKind, AttachedClusterStatus, ClusterView, UnavailableClusterData,
};
use ratatui::layout::Rect;

/// The most cells of a cluster's name in its chip.
const NAME_CELLS: u16 = 24;
/// The most cells of a cluster's name where room is short.
const NAME_CELLS_NARROW: u16 = 10;
/// The width of a page of sentences.
const PAGE_CELLS: u16 = 76;

fn access_mode_label(view: &ClusterView) -> Option<(&'static str, ColorRole)> {
    let attached = view.host.attached.as_ref()?;
    Some(match (attached.may_change, attached.is_limited_to_lesson) {
        (false, _) => ("READ-ONLY", ColorRole::Focus),
        (true, true) => ("LESSON", ColorRole::Dead),
        (true, false) => ("OPERATOR", ColorRole::Dead),
    })
}

/// ` INSECURE `, if the cluster's certificates are not checked.
fn insecure_badge(view: &ClusterView, theme: &Theme) -> Option<StyledText<'static>> {
    let is_insecure = view.host.attached.as_ref().is_some_and(|attached| attached.is_insecure);
    is_insecure.then(|| styled(" INSECURE ", theme.badge_style(ColorRole::Lag)))
}

/// The chip without the name, for little room.
fn short_mode_badge(view: &ClusterView, theme: &Theme) -> Vec<StyledText<'static>> {
    let label = access_mode_label(view)
        .map(|(label, role)| styled(format!(" {label} "), theme.badge_style(role)));
    insecure_badge(view, theme).into_iter().chain(label).collect()
}

/// ` READ-ONLY prod-eu `; empty for the user's own cluster.
pub(crate) fn access_mode_badge(
    view: &ClusterView,
    theme: &Theme,
    frame: ScreenLayout,
) -> Vec<StyledText<'static>> {
    let cells = if frame.width == WidthBreakpoint::Narrow { NAME_CELLS_NARROW } else { NAME_CELLS };
    named_mode_badge(view, theme, cells)
}

/// The widest chip that fits into `cells`, or else the one without the name.
pub(crate) fn fitting_mode_badge(
    view: &ClusterView,
    theme: &Theme,
    cells: u16,
) -> Vec<StyledText<'static>> {
    for name_cells in [NAME_CELLS, NAME_CELLS_NARROW] {
        let badge = named_mode_badge(view, theme, name_cells);
        if styled_width(&badge) <= cells {
            return badge;
        }
    }
    short_mode_badge(view, theme)
}

fn named_mode_badge(
    view: &ClusterView,
    theme: &Theme,
    name_cells: u16,
) -> Vec<StyledText<'static>> {
    let Some((label, role)) = access_mode_label(view) else { return Vec::new() };
    let named = [
        styled(
            format!(" {label} {} ", truncate_middle(&view.host.name, name_cells)),
            theme.badge_style(role),
        ),
        styled(" ", theme.fg(ColorRole::Dim)),
    ];
    insecure_badge(view, theme).into_iter().chain(named).collect()
}

/// The age of the data, in words.
pub(crate) fn format_data_age(attached: &AttachedClusterStatus) -> String {
    attached
        .last_response_age_ms
        .map_or_else(|| "asks".to_owned(), |ago_ms| format!("{} ago", format_whole_seconds(ago_ms)))
}

/// The number of brokers, and the key for a refresh, as much as fits.
pub(crate) fn draw_refresh_hint(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    from: u16,
    until: u16,
    y: u16,
) {
    let brokers = format!("{}   ", pluralize(view.brokers.len() as u64, "broker"));
    let x = pen.draw_keys_right(from, until.saturating_sub(2), y, &[("r", "asks again")]);
    pen.draw_styled_right(from, x, y, &[styled(brokers, pen.theme.fg(ColorRole::Dim))]);
}

/// The parts of the data that a screen shows, the most important first.
fn screen_data_kinds(screen: Screen) -> &'static [AttachedClusterDataKind] {
    match screen {
        Screen::Cluster => &[
            AttachedClusterDataKind::Topics,
            AttachedClusterDataKind::Replicas,
            AttachedClusterDataKind::Offsets,
            AttachedClusterDataKind::FollowerOffsets,
            AttachedClusterDataKind::Quorum,
            AttachedClusterDataKind::Sizes,
            AttachedClusterDataKind::Reassignments,
        ],
        Screen::Partition => &[
            AttachedClusterDataKind::Replicas,
            AttachedClusterDataKind::Offsets,
            AttachedClusterDataKind::FollowerOffsets,
            AttachedClusterDataKind::Producers,
            AttachedClusterDataKind::Topics,
        ],
        Screen::Groups => &[
            AttachedClusterDataKind::Groups,
            AttachedClusterDataKind::Offsets,
            AttachedClusterDataKind::Transactions,
        ],
        Screen::Topics => &[
            AttachedClusterDataKind::Topics,
            AttachedClusterDataKind::Settings,
            AttachedClusterDataKind::Sizes,
        ],
        Screen::Pipelines => &[
            AttachedClusterDataKind::Groups,
            AttachedClusterDataKind::Offsets,
            AttachedClusterDataKind::Topics,
        ],
        Screen::Quorum => &[AttachedClusterDataKind::Quorum],
        Screen::Wire | Screen::Faults | Screen::Learn | Screen::Access => &[],
    }
}

/// Whether a screen has data of an attached cluster.
pub(crate) fn supports_screen(view: &ClusterView, screen: Screen) -> bool {
    // The lists of the Access screen show missing data themselves.
    screen == Screen::Access
        || (screen == Screen::Faults && view.host.can.faults)
        || (screen == Screen::Learn && view.lesson.is_some())
        || !screen_data_kinds(screen).is_empty()
}

/// The missing data, that of this screen first.
fn missing_data(attached: &AttachedClusterStatus, screen: Screen) -> Vec<&UnavailableClusterData> {
    let index = |part: AttachedClusterDataKind| {
        screen_data_kinds(screen).iter().position(|known| *known == part).unwrap_or(usize::MAX)
    };
    let mut all: Vec<&UnavailableClusterData> = attached.missing.iter().collect();
    all.sort_by_key(|missing| index(missing.kind));
    all
}

/// Whether [`draw_status_row`] has anything to draw.
pub(crate) fn has_status_row(attached: &AttachedClusterStatus) -> bool {
    attached.restart_progress.is_some() || !attached.missing.is_empty()
}

/// The row with the progress of a restart, or else with the missing data.
pub(crate) fn draw_status_row(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    frame: ScreenLayout,
    y: u16,
) {
    let Some(attached) = &view.host.attached else { return };
    let Some(progress) = &attached.restart_progress else {
        draw_missing_data_row(pen, model, attached, frame, y);
        return;
    };

    let theme = pen.theme;
    let pieces = [
        styled(format!("{} restart waits: ", glyphs::STARTING), theme.fg(ColorRole::Lag)),
        styled(format!("{progress}  "), theme.fg(ColorRole::Text)),
    ];

    // It takes the place of the ledger.
    pen.draw_repeated_glyph(frame.area.x, y, frame.area.width, " ", theme.fg(ColorRole::Text));
    let x = pen.draw_styled(frame.area.x + 1, y, frame.area.width.saturating_sub(2), &pieces);
    pen.draw_keys(x, y, frame.area.right().saturating_sub(x), &[("u", "cancel")]);
}

/// Draws the most important data that the cluster does not show, with the reason.
fn draw_missing_data_row(
    pen: &mut Pen<'_>,
    model: &Model,
    attached: &AttachedClusterStatus,
    frame: ScreenLayout,
    y: u16,
) {
    let missing = missing_data(attached, model.screen);
    let Some(first) = missing.first() else { return };

    let theme = pen.theme;
    let more = if missing.len() > 1 {
        format!("   and {} more", missing.len() - 1)
    } else {
        String::new()
    };
    let available = frame.area.width.saturating_sub(2);
    let remedy =
        if first.remedy.is_empty() { String::new() } else { format!(". {}", first.remedy) };

    // If the row is too long, it loses the remedy first, and then the count of the other data.
    for (remedy, more) in [(remedy.as_str(), more.as_str()), ("", more.as_str()), ("", "")] {
        let pieces = [
            styled(format!("{} not seen: ", glyphs::ATTENTION), theme.fg(ColorRole::Lag)),
            styled(first.kind.label(), theme.bold(ColorRole::Text)),
            styled(format!(", {}{remedy}", first.reason), theme.fg(ColorRole::Dim)),
            styled(more, theme.fg(ColorRole::Dim)),
        ];
        if styled_width(&pieces) <= available || (remedy.is_empty() && more.is_empty()) {
            pen.draw_styled(frame.area.x + 1, y, available, &pieces);
            return;
        }
    }
}

/// `You are changing a real cluster`, while a dialog that can do so is open.
pub(crate) fn draw_real_cluster_warning(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    frame: ScreenLayout,
) {
    let may_change = view.host.attached.as_ref().is_some_and(|attached| attached.may_change);
    let has_changing_dialog = model.overlays.iter().any(|overlay| match overlay {
        Dialog::Form(form) => form.changes_cluster(),
        Dialog::Confirm(_) | Dialog::Menu(_) | Dialog::Palette(_) => true,
        _ => false,
    });
    if !may_change || !has_changing_dialog {
        return;
    }

    let style = pen.theme.badge_style(ColorRole::Dead);
    let row = Rect { y: frame.header + 1, height: 1, ..frame.area };
    let brokers = pluralize(view.brokers.len() as u64, "broker");
    let text = format!("You are changing a real cluster: {}, {brokers}", view.host.name);
    pen.draw_repeated_glyph(row.x, row.y, row.width, " ", style);
    pen.draw_styled_centered(row, row.y, &[styled(text, style)]);
}

/// The title and the lines of a screen for which this cluster has no data; `None` if it has some.
fn no_data_text(
    model: &Model,
    view: &ClusterView,
    attached: &AttachedClusterStatus,
) -> Option<(String, Vec<String>)> {
    if attached.last_response_age_ms.is_none() {
        let name = &view.host.name;
        let tried = attached.connection_errors.iter().map(|(address, reason)| {
            match reason.starts_with(address.as_str()) {
                true => reason.clone(),
                false => format!("{address}: {reason}"),
            }
        });
        let headline = match attached.is_login_refused {
            true => format!("{name} refuses the login."),
            false => format!("No broker has answered at {name} yet."),
        };
        return Some((headline, tried.chain(["r asks again.".to_owned()]).collect()));
    }

    let lacks = |part: AttachedClusterDataKind| {
        attached.missing.iter().find(|missing| missing.kind == part)
    };
    let has_groups = view.groups.as_ref().is_some_and(|groups| groups.known > 0);
    let missing = match model.screen {
        Screen::Wire => {
            return Some((
                "Requests and responses are shown only for a cluster that kafkarium hosts."
                    .to_owned(),
                vec!["Kafka does not report them to other clients.".to_owned()],
            ));
        }
        Screen::Faults if !view.host.can.faults => {
            return Some((
                "No faults here: another operator runs this cluster.".to_owned(),
                vec![
                    "Kafka has no request that kills, suspends or cuts off a broker. With \
                     --operate and --node-command, the console does that on its machine."
                        .to_owned(),
                    "kafkarium hosts a cluster on which you can try all of this.".to_owned(),
                ],
            ));
        }
        Screen::Groups if !has_groups => lacks(AttachedClusterDataKind::Groups),
        Screen::Quorum if attached.has_no_quorum => {
            let text = "That is normal with ZooKeeper, which keeps the metadata and elects the controller.";
            return Some((
                "This cluster has no metadata quorum.".to_owned(),
                vec![text.to_owned()],
            ));
        }
        Screen::Quorum => lacks(AttachedClusterDataKind::Quorum),
        Screen::Topics | Screen::Cluster if view.health.no_topics => {
            lacks(AttachedClusterDataKind::Topics)
        }
        _ => None,
    }?;

    let title = format!("This cluster does not show {}.", missing.kind.label());
    let mut lines = vec![format!("It answers {}.", missing.reason)];
    if !missing.remedy.is_empty() {
        lines.push(format!("{}.", missing.remedy));
    }
    Some((title, lines))
}

/// The title and the lines of the Faults screen while an incident conceals its cause.
fn concealed_faults_text(view: &ClusterView) -> (String, Vec<String>) {
    let commands = match view.host.attached {
        Some(_) => ":broker metrics and :broker list show the measurements of the brokers.",
        None => {
            "An operator's commands work: :broker metrics, :start 2, :disk heal 2, :link heal 1 2."
        }
    };
    ("The faults are hidden until the incident is solved.".to_owned(), vec![commands.to_owned()])
}

/// Draws the page that explains why the screen has no data. Returns false if it has some.
pub(crate) fn draw_no_data_page(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    body: Rect,
) -> bool {
    let is_concealed = model.screen == Screen::Faults
        && view.lesson.as_ref().is_some_and(|lesson| lesson.conceals_cause());
    let text = if is_concealed {
        Some(concealed_faults_text(view))
    } else {
        view.host.attached.as_ref().and_then(|attached| no_data_text(model, view, attached))
    };
    let Some((title, lines)) = text else { return false };

    let theme = pen.theme;
    let cells = PAGE_CELLS.min(body.width.saturating_sub(2));
    let rows: Vec<String> = lines.iter().flat_map(|line| wrap(line, cells)).collect();
    let widest =
        rows.iter().map(|row| width(row)).chain([width(&title)]).max().unwrap_or(0).min(cells);
    let height = u16::try_from(rows.len()).unwrap_or(u16::MAX).saturating_add(2);
    let x = body.x + body.width.saturating_sub(widest) / 2;
    let y = body.y + body.height.saturating_sub(height) / 3;

    pen.draw_text(x, y, cells, &title, theme.bold(ColorRole::Text));
    for (row, y) in rows.iter().zip(y + 2..body.bottom()) {
        pen.draw_text(x, y, cells, row, theme.fg(ColorRole::Dim));
    }
    true
}

/// Why an action is impossible on a recording or an attached cluster; `None`: it is possible.
pub(crate) fn action_unavailable_reason(
    view: &ClusterView,
    changes: bool,
) -> Option<(String, &'static str)> {
    if view.host.is_replay() {
        return Some(("This is a recording.".to_owned(), "It is read-only."));
    }
    let attached = view.host.attached.as_ref()?;
    if view.lesson.as_ref().is_some_and(|lesson| lesson.incident.is_some()) {
        return Some(("The class shares this cluster.".to_owned(), "Only the teacher changes it."));
    }

    if !changes {
        return Some((
            format!("That cannot be done to {}.", view.host.name),
            "Another operator runs its machines. --operate with --node-command can reach them.",
        ));
    }
    if attached.may_change {
        return None;
    }

    let remedy = match attached.is_locked {
        true => "Its entry in clusters.toml says so.",
        false if attached.replacement.is_some() => {
            "It is another cluster than at the start. Attach again to change it."
        }
        false => "kafkarium attach --operate may change it.",
    };
    Some((format!("{} is read-only here.", view.host.name), remedy))
}

/// The groups whose lag an attached console does not know now: `40 groups not measured yet`.
pub(crate) fn format_unmeasured_groups(view: &ClusterView) -> Option<String> {
    let attached = view.host.attached.as_ref()?;
    let groups = |count: usize| crate::numbers::pluralize(count as u64, "group");
    match (attached.unmeasured_groups, attached.stale_groups) {
        (0, 0) => None,
        (0, stale) => Some(format!("{} with an old lag", groups(stale))),
        (unmeasured, _) => Some(format!("{} not measured yet", groups(unmeasured))),
    }
}
