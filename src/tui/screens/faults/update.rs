//! Keys and mouse of the Faults screen.
//!
//! Invariants: the selected link is a pair of names, the selected fault its text. A change is a
//! line of the command language.

use super::FaultsPane;
use super::layout::FaultsLayout;
use super::link::link_title;
use super::matrix::{LinkMatrixLayout, is_link, link_endpoints, selected_endpoints};
use super::side_panel::{broker_fault, fault_list};
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::list::input::move_in_focused;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::forms::broker_fault::{BrokerFault, broker_fault_form};
use crate::overlays::forms::link::link_form;
use crate::overlays::menu::{Actions, MenuItem};
use crate::screen::Screen;
use crate::screens::{MouseClick, MouseWheel};
use crate::selection::{SelectedItem, broker_item};
use crate::update::actions::open_form;
use crate::update::changes;
use crate::update::toasts::dismiss_notices;
use kafkarium_command::values::format_link_end;
use kafkarium_faults::CLIENTS;
use kafkarium_view::{BrokerCard, BrokerId, FaultKind};
use ratatui::layout::Position;

/// The next pane, or the one before.
pub(super) fn cycle_pane(model: &mut Model, is_forward: bool) -> Vec<Cmd> {
    model.faults.pane = match (model.faults.pane, is_forward) {
        (FaultsPane::Links, true) | (FaultsPane::Active, false) => FaultsPane::Broker,
        (FaultsPane::Broker, true) | (FaultsPane::Links, false) => FaultsPane::Active,
        (FaultsPane::Active, true) | (FaultsPane::Broker, false) => FaultsPane::Links,
    };
    Vec::new()
}

/// One step up.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    // The effect for the selected broker can always be there, so it does not use up the key.
    model.pending_confirm = None;
    if !dismiss_notices(model) && std::mem::take(&mut model.faults.pane) == FaultsPane::Links {
        model.screen = Screen::Cluster;
    }
    Vec::new()
}

/// Edits the link, or opens the actions on the fault or the broker.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    match model.faults.pane {
        FaultsPane::Links => edit_link_traffic(model),
        FaultsPane::Broker | FaultsPane::Active => changes::open_actions(model),
    }
}

/// The commands on the selected link, broker or fault.
pub(super) fn actions(model: &Model) -> Actions {
    let actions = match model.faults.pane {
        FaultsPane::Links => link_actions(model),
        FaultsPane::Broker => broker_actions(model),
        FaultsPane::Active => fault_actions(model),
    };
    actions.unwrap_or_default()
}

/// The broker for the keys of brokers.
fn selected_broker(model: &Model) -> Option<BrokerCard> {
    if model.view.host.can.faults { changes::selected_broker(model) } else { None }
}

/// The selected link, if its ends can exchange messages.
pub(super) fn selected_link(model: &Model) -> Option<(BrokerId, BrokerId)> {
    selected_endpoints(model)
        .filter(|link| is_link(&model.view, *link) && model.view.host.can.faults)
}

/// Cuts the link from its sender to its receiver. The key consumes on other screens, so its first
/// press shows the effect.
pub(super) fn cut_one_way(model: &mut Model) -> Vec<Cmd> {
    match cut_command(model, " to ") {
        Some(line) => changes::preview_or_run(model, "c", line, true),
        None => Vec::new(),
    }
}

/// Cuts the link both ways.
pub(super) fn cut_both_ways(model: &mut Model) -> Vec<Cmd> {
    Vec::from_iter(cut_command(model, " ").map(Cmd::Run))
}

fn cut_command(model: &Model, between: &str) -> Option<String> {
    let (from, to) = selected_link(model)?;
    Some(format!("link cut {}{between}{}", format_link_end(from), format_link_end(to)))
}

/// Opens the form for the faults of the selected link, at its traffic.
pub(super) fn edit_link_traffic(model: &mut Model) -> Vec<Cmd> {
    open_link_fault_form(model, "traffic")
}

/// Opens the form for the faults of the selected link, at its delay.
pub(super) fn edit_link_delay(model: &mut Model) -> Vec<Cmd> {
    open_link_fault_form(model, "delay")
}

/// Opens the form for the faults of the selected link, at its loss.
pub(super) fn edit_link_loss(model: &mut Model) -> Vec<Cmd> {
    open_link_fault_form(model, "loss")
}

fn open_link_fault_form(model: &mut Model, label: &str) -> Vec<Cmd> {
    let Some((from, to)) = selected_link(model) else { return Vec::new() };
    open_form(model, link_form(from, to, &model.view).with_focus(label))
}

/// Opens the form for a slow disk.
pub(super) fn open_slow_disk_form(model: &mut Model) -> Vec<Cmd> {
    open_broker_fault_form(model, BrokerFault::SlowDisk)
}

/// Opens the form for a damaged log.
pub(super) fn open_corrupt_log_form(model: &mut Model) -> Vec<Cmd> {
    open_broker_fault_form(model, BrokerFault::Corruption)
}

/// Opens the form for a skewed clock.
pub(super) fn open_clock_skew_form(model: &mut Model) -> Vec<Cmd> {
    open_broker_fault_form(model, BrokerFault::ClockSkew)
}

fn open_broker_fault_form(model: &mut Model, fault: BrokerFault) -> Vec<Cmd> {
    let Some(card) = selected_broker(model) else { return Vec::new() };
    open_form(model, broker_fault_form(fault, model.view.node_name(card.id)))
}

/// Fills a disk, after a preview if that is severe, or heals a full one.
pub(super) fn toggle_disk_full(model: &mut Model) -> Vec<Cmd> {
    let Some(card) = selected_broker(model) else { return Vec::new() };
    if let Some(full) = broker_fault(&model.view, card.id, FaultKind::DiskFull) {
        return vec![Cmd::Run(full.undo.clone())];
    }
    changes::preview_or_run(model, "F", format!("disk full {}", card.id), false)
}

fn link_actions(model: &Model) -> Option<Actions> {
    let (from, to) = selected_link(model)?;
    let title = link_title(&model.view, (from, to));
    let from = format_link_end(from);
    let to = format_link_end(to);
    let way = format!("{from} to {to}");
    let both = format!("{from} {to}");

    let items = vec![
        MenuItem::command('c', "cut one way", "the way back works", format!("link cut {way}")),
        MenuItem::command('X', "cut both ways", "silence until healed", format!("link cut {both}")),
        MenuItem::command(
            't',
            "delay",
            "120 ms later, up to 40 more",
            format!("link delay {way} 120ms --jitter 40ms"),
        ),
        MenuItem::command('o', "lose", "5 of 100 messages", format!("link lose {way} 5%")),
        MenuItem::command('n', "narrow", "64 KiB a second", format!("link throttle {way} 64KiB/s")),
        MenuItem::command('d', "hold", "kept until released", format!("link hold {way}")),
        MenuItem::command('r', "release", "delivers what is held", format!("link release {way}")),
        MenuItem::command('e', "heal", "both ways", format!("link heal {both}")),
    ];
    Some(Actions { title, items })
}

/// The commands on the selected broker's process, disk and clock; `None` if faults are not
/// possible.
fn broker_actions(model: &Model) -> Option<Actions> {
    let card = selected_broker(model)?;
    let id = card.id;
    let mut items = changes::broker_menu_items(&model.view, &card);

    if !card.state.is_dead() {
        items.extend([
            MenuItem::command(
                'W',
                "slow disk",
                "each write +200 ms",
                format!("disk slow {id} 200ms"),
            ),
            MenuItem::command('F', "disk full", "appends fail", format!("disk full {id}")),
            MenuItem::command(
                'E',
                "disk fails",
                "reads and writes fail",
                format!("disk fail {id}"),
            ),
        ]);
    }

    items.extend([
        MenuItem::command(
            'C',
            "corrupt tail",
            "flips a byte at the end",
            format!("disk corrupt {id}"),
        ),
        MenuItem::command('T', "clock ahead", "+5 s", format!("clock skew {id} +5s")),
        MenuItem::command('B', "clock behind", "-5 s", format!("clock skew {id} -5s")),
    ]);
    Some(Actions { title: format!("{:#}", model.view.node_name(id)), items })
}

fn fault_actions(model: &Model) -> Option<Actions> {
    if !model.view.host.can.faults {
        return None;
    }
    let fault = *fault_list(model, &model.view).selected_row()?;

    let item = |key, text: &str, note: &str, line: &str| {
        MenuItem::command(key, text, note, line.to_owned())
    };
    let items = vec![
        item('e', "undo this one", &fault.undo, &fault.undo),
        item('u', "undo the last", "whatever was done last", "undo"),
        item('H', "heal all", "brokers that are down are started", "heal"),
        item('s', "save as a demo", "the commands since the last heal", "save"),
    ];
    Some(Actions { title: fault.text.clone(), items })
}

/// A key of movement: along the links, the brokers, or the faults.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    match model.faults.pane {
        FaultsPane::Active => move_in_focused(model, to),
        _ if matches!(to, SelectionMove::PageUp | SelectionMove::PageDown) => Vec::new(),
        FaultsPane::Links => move_link_selection(model, to),
        FaultsPane::Broker => {
            let to_next =
                matches!(to, SelectionMove::Right | SelectionMove::Down | SelectionMove::Last);
            changes::select_adjacent_broker(model, to_next)
        }
    }
}

/// Moves the selection. The keys of brokers act on the sender.
fn move_link_selection(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let Some((from, receiver)) = selected_endpoints(model) else { return Vec::new() };
    let ends = link_endpoints(&model.view);
    let beside = |end: BrokerId| {
        ends[to.target_index(
            ends.iter().position(|other| *other == end).unwrap_or(0),
            ends.len(),
            1,
        )]
    };

    let (from, receiver) = match to {
        SelectionMove::Left | SelectionMove::Right => (from, beside(receiver)),
        _ => (beside(from), receiver),
    };
    model.faults.from = Some(from);
    model.faults.to = Some(receiver);
    select_link_broker(model)
}

/// Opens the screen on a link of the selected broker.
pub(super) fn open(model: &mut Model) -> Vec<Cmd> {
    model.screen = Screen::Faults;
    if let (Some(broker), Some((from, to))) = (model.cluster.broker, selected_endpoints(model))
        && broker != if from == CLIENTS { to } else { from }
    {
        let other = if to == broker {
            link_endpoints(&model.view).into_iter().find(|end| *end != broker)
        } else {
            Some(to)
        };
        model.faults.from = Some(broker);
        model.faults.to = other;
    }
    select_link_broker(model)
}

/// The keys act on the sender of the selected link, or on its receiver if clients send.
fn select_link_broker(model: &mut Model) -> Vec<Cmd> {
    let Some((from, to)) = selected_endpoints(model) else { return Vec::new() };
    let broker = if from == CLIENTS { to } else { from };
    model.cluster.broker = Some(broker).filter(|broker| *broker != CLIENTS);
    changes::request_broker_forecast(model)
}

/// The pane of links or of the broker, if a cell is in it.
fn pane_at(panels: FaultsLayout, at: Position) -> Option<FaultsPane> {
    let is_in_links = panels.links.union(panels.link).contains(at);
    is_in_links
        .then_some(FaultsPane::Links)
        .or(panels.broker.contains(at).then_some(FaultsPane::Broker))
}

/// A click selects; a double click opens.
pub(super) fn on_click(
    model: &mut Model,
    frame: ScreenLayout,
    click: MouseClick,
) -> Option<Vec<Cmd>> {
    let panels = FaultsLayout::new(frame, &model.view);
    model.faults.pane = pane_at(panels, click.at)?;
    if click.is_double {
        return Some(open_selected(model));
    }

    let link =
        LinkMatrixLayout::new(model, &model.view, panels.links).link_at(click.at.x, click.at.y);
    let Some((from, to)) = link else { return Some(Vec::new()) };
    if link == selected_endpoints(model) {
        return Some(Vec::new());
    }

    model.faults.from = Some(from);
    model.faults.to = Some(to);
    Some(select_link_broker(model))
}

/// The wheel moves the selection of the pane below it.
pub(super) fn on_wheel(model: &mut Model, frame: ScreenLayout, wheel: MouseWheel) -> Vec<Cmd> {
    let Some(pane) = pane_at(FaultsLayout::new(frame, &model.view), wheel.at) else {
        return Vec::new();
    };
    model.faults.pane = pane;
    on_move(model, wheel.to_selection_move())
}

/// Keeps the selection on the highlighted fault, while the faults have the focus.
pub(super) fn resolve_selection(model: &mut Model) -> Vec<SelectedItem> {
    let mut items = broker_item(model);
    if model.faults.pane == FaultsPane::Active {
        let highlighted = fault_list(model, &model.view).highlighted(|fault| fault.ids.clone());
        model.faults.active.keep(highlighted);

        let fault = fault_list(model, &model.view).selected_row().copied();
        items.extend(fault.map(|fault| SelectedItem::RemovedBy(fault.undo.clone())));
    }
    items
}
