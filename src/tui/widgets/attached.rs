//! The additional parts of the screen for an attached cluster: whether it may be changed, the age of the data, and
//! missing rights.
//!
//! ```text
//! kafkarium  1 Cluster …   3 brokers  1 s ago  r   READ-ONLY prod-eu   ● LIVE  12:04:31
//! ▲ not seen: groups, GROUP_AUTHORIZATION_FAILED. Describe on the groups shows them
//! ```
//! Invariant: whether commands can change the cluster is visible at every width, and red while a dialog is open that
//! can change it. So is the warning ` INSECURE ` if certificates are not checked.

use crate::common::picture::view::{Attached, ClusterView, Part, Unseen};
use crate::sorted::Sorting;
use crate::tui::glyphs;
use crate::tui::layout::{Frame, Width};
use crate::tui::model::Model;
use crate::tui::numbers::plural;
use crate::tui::overlays::{Overlay, form::FormKind};
use crate::tui::pen::{Pen, Piece, cut_middle, piece, pieces_width, width, wrap};
use crate::tui::screens::Screen;
use crate::tui::theme::{Role, Theme};
use ratatui::layout::Rect;

/// The most cells of a cluster's name in its chip.
const NAME_CELLS: u16 = 24;
/// ... on a narrow terminal.
const NAME_CELLS_NARROW: u16 = 10;
/// The width of a page of sentences.
const PAGE_CELLS: u16 = 76;

fn word(view: &ClusterView) -> Option<(&'static str, Role)> {
    let attached = view.host.attached.as_ref()?;
    Some(if attached.may_change { ("OPERATOR", Role::Dead) } else { ("READ-ONLY", Role::Focus) })
}

/// ` INSECURE `, if the cluster's certificates are not checked.
fn insecure(view: &ClusterView, theme: &Theme) -> Option<Piece<'static>> {
    let is_insecure = view.host.attached.as_ref().is_some_and(|attached| attached.is_insecure);
    is_insecure.then(|| piece(" INSECURE ", theme.chip(Role::Lag)))
}

/// The chip without the name, for little room.
pub fn bare_chip(view: &ClusterView, theme: &Theme) -> Vec<Piece<'static>> {
    let word = word(view).map(|(word, role)| piece(format!(" {word} "), theme.chip(role)));
    insecure(view, theme).into_iter().chain(word).collect()
}

/// ` READ-ONLY prod-eu `; empty for the user's own cluster.
pub fn chip(view: &ClusterView, theme: &Theme, frame: Frame) -> Vec<Piece<'static>> {
    let Some((word, role)) = word(view) else { return Vec::new() };
    let cells = if frame.width == Width::Narrow { NAME_CELLS_NARROW } else { NAME_CELLS };
    let named = [
        piece(format!(" {word} {} ", cut_middle(&view.host.name, cells)), theme.chip(role)),
        piece(" ", theme.fg(Role::Dim)),
    ];
    insecure(view, theme).into_iter().chain(named).collect()
}

/// The age of the data, in words.
pub fn age(attached: &Attached) -> String {
    attached.heard_ms_ago.map_or_else(|| "asks".to_owned(), |ago_ms| format!("{} s ago", ago_ms / 1_000))
}

/// The number of brokers, and the key for a refresh, as much as fits.
pub fn facts(pen: &mut Pen<'_>, view: &ClusterView, from: u16, until: u16, y: u16) {
    let theme = pen.theme;
    let brokers = format!("{}   ", plural(view.brokers.len() as u64, "broker"));
    for brokers in [brokers.as_str(), ""] {
        let pieces = [
            piece(brokers, theme.fg(Role::Dim)),
            piece("r", theme.bold(Role::Focus)),
            piece(" asks again  ", theme.fg(Role::Dim)),
        ];
        if from + pieces_width(&pieces) <= until {
            pen.pieces_right(from, until, y, &pieces);
            return;
        }
    }
}

/// The parts of the data that a screen shows, the most important first.
fn parts_of(screen: Screen) -> &'static [Part] {
    match screen {
        Screen::Cluster => &[Part::Topics, Part::Offsets, Part::Copies, Part::Quorum, Part::Sizes, Part::Moves],
        Screen::Partition => &[Part::Offsets, Part::Copies, Part::Producers, Part::Topics],
        Screen::Groups => &[Part::Groups, Part::Offsets, Part::Transactions],
        Screen::Topics => &[Part::Topics, Part::Settings, Part::Sizes],
        Screen::Pipelines => &[Part::Groups, Part::Offsets, Part::Topics],
        Screen::Quorum => &[Part::Quorum],
        Screen::Wire | Screen::Faults | Screen::Learn | Screen::Access => &[],
    }
}

/// Whether a screen has data of an attached cluster.
pub fn shows(screen: Screen) -> bool {
    // The lists of the Access screen show missing data themselves.
    screen == Screen::Access || !parts_of(screen).is_empty()
}

/// The missing data, that of this screen first.
fn missing(attached: &Attached, screen: Screen) -> Vec<&Unseen> {
    let place = |part: Part| parts_of(screen).iter().position(|known| *known == part).unwrap_or(usize::MAX);
    let mut all: Vec<&Unseen> = attached.unseen.iter().collect();
    all.order_by_key(|unseen| place(unseen.part));
    all
}

/// The row with the missing data.
pub fn unseen(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: Frame, y: u16) {
    let Some(attached) = &view.host.attached else { return };
    let missing = missing(attached, model.screen);
    let Some(first) = missing.first() else { return };
    let theme = pen.theme;
    let more = if missing.len() > 1 { format!("   and {} more", missing.len() - 1) } else { String::new() };
    let room = frame.area.width.saturating_sub(2);
    let remedy = if first.remedy.is_empty() { String::new() } else { format!(". {}", first.remedy) };
    for (remedy, more) in [(remedy.as_str(), more.as_str()), ("", more.as_str()), ("", "")] {
        let pieces = [
            piece(format!("{} not seen: ", glyphs::ATTENTION), theme.fg(Role::Lag)),
            piece(first.part.words(), theme.bold(Role::Text)),
            piece(format!(", {}{remedy}", first.why), theme.fg(Role::Dim)),
            piece(more, theme.fg(Role::Dim)),
        ];
        if pieces_width(&pieces) <= room || (remedy.is_empty() && more.is_empty()) {
            pen.pieces(frame.area.x + 1, y, room, &pieces);
            return;
        }
    }
}

/// `You are changing a real cluster`, while a dialog that can do so is open.
pub fn warning(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: Frame) {
    let may_change = view.host.attached.as_ref().is_some_and(|attached| attached.may_change);
    let can = model.overlays.iter().any(|overlay| match overlay {
        Overlay::Form(form) => form.kind != FormKind::Consume,
        Overlay::Fault(form) => form.changes(),
        Overlay::Ask(_) | Overlay::Menu(_) | Overlay::Palette(_) => true,
        _ => false,
    });
    if !may_change || !can {
        return;
    }
    let style = pen.theme.chip(Role::Dead);
    let row = Rect { y: frame.header + 1, height: 1, ..frame.area };
    let brokers = plural(view.brokers.len() as u64, "broker");
    let text = format!("You are changing a real cluster: {}, {brokers}", view.host.name);
    pen.repeat(row.x, row.y, row.width, " ", style);
    pen.centred(row, row.y, &[piece(text, style)]);
}

/// The text of a screen for which this cluster has no data.
fn sentences(model: &Model, view: &ClusterView, attached: &Attached) -> Option<(String, Vec<String>)> {
    if attached.heard_ms_ago.is_none() {
        let name = &view.host.name;
        let tried = attached.silence.iter().map(|(address, reason)| match reason.starts_with(address.as_str()) {
            true => reason.clone(),
            false => format!("{address}: {reason}"),
        });
        let said = match attached.is_login_refused() {
            true => format!("{name} refuses the login."),
            false => format!("No broker has answered at {name} yet."),
        };
        return Some((said, tried.chain(["r asks again.".to_owned()]).collect()));
    }
    let lacks = |part: Part| attached.unseen.iter().find(|unseen| unseen.part == part);
    let has_groups = view.groups.as_ref().is_some_and(|groups| groups.known > 0);
    let unseen = match model.screen {
        Screen::Wire => {
            return Some((
                "Requests and responses are shown only of a cluster that kafkarium hosts.".to_owned(),
                vec!["Kafka does not report them to other clients.".to_owned()],
            ));
        }
        Screen::Faults => {
            return Some((
                "No faults here: another operator runs this cluster.".to_owned(),
                vec![
                    "To kill, suspend or cut off a broker takes the machine that it runs on, and no request of Kafka's does it.".to_owned(),
                    "kafkarium hosts a cluster where all of it can be tried.".to_owned(),
                ],
            ));
        }
        Screen::Groups if !has_groups => lacks(Part::Groups),
        Screen::Quorum => lacks(Part::Quorum),
        Screen::Topics | Screen::Cluster if view.situation.no_topics => lacks(Part::Topics),
        _ => None,
    }?;
    let remedy = Some(format!("{}.", unseen.remedy)).filter(|_| !unseen.remedy.is_empty());
    let title = format!("This cluster does not show {}.", unseen.part.words());
    Some((title, [format!("It answers {}.", unseen.why)].into_iter().chain(remedy).collect()))
}

/// Draws the page that explains why there is no data. False: there is some.
pub fn instead(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, body: Rect) -> bool {
    let Some(attached) = &view.host.attached else { return false };
    let Some((title, lines)) = sentences(model, view, attached) else { return false };
    let theme = pen.theme;
    let cells = PAGE_CELLS.min(body.width.saturating_sub(2));
    let rows: Vec<String> = lines.iter().flat_map(|line| wrap(line, cells)).collect();
    let widest = rows.iter().map(|row| width(row)).chain([width(&title)]).max().unwrap_or(0).min(cells);
    let height = u16::try_from(rows.len()).unwrap_or(u16::MAX).saturating_add(2);
    let x = body.x + body.width.saturating_sub(widest) / 2;
    let y = body.y + body.height.saturating_sub(height) / 3;
    pen.text(x, y, cells, &title, theme.bold(Role::Text));
    for (row, y) in rows.iter().zip(y + 2..body.bottom()) {
        pen.text(x, y, cells, row, theme.fg(Role::Dim));
    }
    true
}

/// Why an action is impossible on a recording or an attached cluster; `None`: it is possible.
pub fn refusal(view: &ClusterView, changes: bool) -> Option<(String, &'static str)> {
    if view.host.is_recording() {
        return Some(("This is a recording.".to_owned(), "It is read-only."));
    }
    let attached = view.host.attached.as_ref()?;
    if !changes {
        return Some((
            format!("That cannot be done to {}.", view.host.name),
            "Another operator runs its machines and links.",
        ));
    }
    let refused = (!attached.may_change).then(|| format!("{} is read-only here.", view.host.name));
    let remedy = match attached.is_locked {
        true => "Its entry in clusters.toml says so.",
        false => "kafkarium attach --operate may change it.",
    };
    refused.map(|title| (title, remedy))
}
