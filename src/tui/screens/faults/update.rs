//! Keys and mouse of the Faults screen.
//!
//! Invariants: the selected link is a pair of names, the selected fault its text. A change is a line of the command
//! language.

use super::FaultsPane;
use super::matrix::{link_endpoints, selected_endpoints};
use super::side_panel::broker_fault;
use super::view::{FaultsClickTarget, active_faults, hit_test};
use crate::layout::ScreenLayout;
use crate::list::SelectionMove;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::fault_form::{CommandForm, CommandFormKind};
use crate::screen::Screen;
use crate::screens::{MouseClick, MouseWheel};
use crate::update::actions::dismiss_notices;
use crate::update::changes;
use kafkarium_command::values::format_link_end;
use kafkarium_faults::CLIENTS;
use kafkarium_view::{BrokerCard, BrokerId, FaultKind};
use std::sync::Arc;

/// The next pane, or the one before.
pub(super) fn cycle_pane(model: &mut Model, is_forward: bool) -> Vec<Cmd> {
    model.faults.pane = match (model.faults.pane, is_forward) {
        (FaultsPane::Links, true) | (FaultsPane::Active, false) => FaultsPane::Broker,
        (FaultsPane::Broker, true) | (FaultsPane::Links, false) => FaultsPane::Active,
        (FaultsPane::Active, true) | (FaultsPane::Broker, false) => FaultsPane::Links,
    };
    Vec::new()
}

/// One step up. The effect of a key is shown beside the links, so it stays.
pub(super) fn go_back(model: &mut Model) -> Vec<Cmd> {
    if !model.toasts.is_empty() {
        dismiss_notices(model);
    } else if std::mem::take(&mut model.faults.pane) == FaultsPane::Links {
        model.screen = Screen::Cluster;
    }
    Vec::new()
}

/// Edits the link, or opens the actions on the fault or the broker.
pub(super) fn open_selected(model: &mut Model) -> Vec<Cmd> {
    match model.faults.pane {
        FaultsPane::Links => edit_link_traffic(model),
        FaultsPane::Broker => open_broker_menu(model),
        FaultsPane::Active => open_fault_menu(model),
    }
}

/// Opens all actions on the selected item.
pub(super) fn open_actions(model: &mut Model) -> Vec<Cmd> {
    match model.faults.pane {
        FaultsPane::Links => open_link_menu(model),
        FaultsPane::Broker => open_broker_menu(model),
        FaultsPane::Active => open_fault_menu(model),
    }
}

/// The broker for the keys of brokers.
fn selected_broker(model: &Model) -> Option<BrokerCard> {
    changes::selected_broker(model).filter(|_| model.view.host.can.faults)
}

/// The selected link, if its ends differ.
fn selected_link(model: &Model) -> Option<(BrokerId, BrokerId)> {
    selected_endpoints(model).filter(|(from, to)| from != to && model.view.host.can.faults)
}

/// Cuts the link from its sender to its receiver.
pub(super) fn cut_one_way(model: &mut Model) -> Vec<Cmd> {
    cut_link(model, " to ")
}

/// Cuts the link both ways.
pub(super) fn cut_both_ways(model: &mut Model) -> Vec<Cmd> {
    cut_link(model, " ")
}

fn cut_link(model: &Model, between: &str) -> Vec<Cmd> {
    let Some((from, to)) = selected_link(model) else { return Vec::new() };
    vec![Cmd::Run(format!("link cut {}{between}{}", format_link_end(from), format_link_end(to)))]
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
    let form = CommandForm::new(CommandFormKind::Link(from, to), &model.view).with_focus(label);
    changes::open_command_form(model, form)
}

/// Opens the form for a slow disk.
pub(super) fn open_slow_disk_form(model: &mut Model) -> Vec<Cmd> {
    open_broker_fault_form(model, CommandFormKind::SlowDisk)
}

/// Opens the form for a damaged log.
pub(super) fn open_corrupt_log_form(model: &mut Model) -> Vec<Cmd> {
    open_broker_fault_form(model, CommandFormKind::Corrupt)
}

/// Opens the form for a skewed clock.
pub(super) fn open_clock_skew_form(model: &mut Model) -> Vec<Cmd> {
    open_broker_fault_form(model, CommandFormKind::Skew)
}

fn open_broker_fault_form(model: &mut Model, subject: fn(BrokerId) -> CommandFormKind) -> Vec<Cmd> {
    let Some(card) = selected_broker(model) else { return Vec::new() };
    let form = CommandForm::new(subject(card.id), &model.view);
    changes::open_command_form(model, form)
}

/// Fills a disk after the effect was shown, or heals a full one.
pub(super) fn toggle_disk_full(model: &mut Model) -> Vec<Cmd> {
    let Some(card) = selected_broker(model) else { return Vec::new() };
    if let Some(full) = broker_fault(&model.view, card.id, FaultKind::DiskFull) {
        return vec![Cmd::Run(full.undo.clone())];
    }
    let line = format!("disk full {}", card.id);
    if model.pending_confirm.as_ref().is_some_and(|pending| pending.forecast.line == line) {
        model.pending_confirm = None;
        return vec![Cmd::Run(line)];
    }
    model.pending_change = Some(line.clone());
    vec![Cmd::RequestForecast(line)]
}

/// All actions on the selected link.
fn open_link_menu(model: &mut Model) -> Vec<Cmd> {
    let Some((from, to)) = selected_link(model) else { return Vec::new() };
    let from = format_link_end(from);
    let to = format_link_end(to);
    let way = format!("{from} to {to}");
    let both = format!("{from} {to}");
    let items = vec![
        changes::new_menu_item('c', "cut one way", "the way back works", format!("link cut {way}")),
        changes::new_menu_item('X', "cut both ways", "silence until healed", format!("link cut {both}")),
        changes::new_menu_item(
            't',
            "delay",
            "120 ms later, up to 40 more",
            format!("link delay {way} 120ms --jitter 40ms"),
        ),
        changes::new_menu_item('o', "lose", "5 of 100 messages", format!("link lose {way} 5%")),
        changes::new_menu_item('n', "narrow", "64 KiB a second", format!("link throttle {way} 64KiB/s")),
        changes::new_menu_item('d', "hold", "kept until released", format!("link hold {way}")),
        changes::new_menu_item('r', "release", "delivers what is held", format!("link release {way}")),
        changes::new_menu_item('e', "heal", "both ways", format!("link heal {both}")),
    ];
    changes::open_menu(model, format!("Link {from} → {to}"), items)
}

/// All actions on the broker.
fn open_broker_menu(model: &mut Model) -> Vec<Cmd> {
    let Some(card) = selected_broker(model) else { return Vec::new() };
    let id = card.id;
    let mut items = changes::broker_menu_items(&model.view, &card);
    if !card.state.is_dead() {
        items.extend([
            changes::new_menu_item('W', "slow disk", "each write +200 ms", format!("disk slow {id} 200ms")),
            changes::new_menu_item('F', "disk full", "appends fail", format!("disk full {id}")),
            changes::new_menu_item('E', "disk fails", "reads and writes fail", format!("disk fail {id}")),
        ]);
    }
    items.extend([
        changes::new_menu_item('C', "corrupt tail", "flips a byte at the end", format!("disk corrupt {id}")),
        changes::new_menu_item('T', "clock ahead", "+5 s", format!("clock skew {id} +5s")),
        changes::new_menu_item('B', "clock behind", "-5 s", format!("clock skew {id} -5s")),
    ]);
    changes::open_menu(model, format!("Broker {id}"), items)
}

fn open_fault_menu(model: &mut Model) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    let Some(fault) = active_faults(model, &view).filter(|_| view.host.can.faults) else { return Vec::new() };
    let item = |key, text: &str, note: &str, line: &str| changes::new_menu_item(key, text, note, line.to_owned());
    let items = vec![
        item('e', "undo this one", &fault.undo, &fault.undo),
        item('u', "undo the last", "whatever was done last", "undo"),
        item('H', "heal all", "brokers that are down are started", "heal"),
        item('s', "save as a demo", "the commands since the last heal", "save"),
    ];
    changes::open_menu(model, fault.text.clone(), items)
}

/// Opens the form that saves the latest commands as a lesson.
pub(crate) fn open_save_lesson_form(model: &mut Model) {
    let form = CommandForm::new(CommandFormKind::Save, &model.view);
    model.overlays.push(Dialog::Fault(Box::new(form)));
}

/// A key of movement: along the links, the brokers, or the faults.
pub(super) fn on_move(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    if matches!(to, SelectionMove::PageUp | SelectionMove::PageDown) {
        return Vec::new();
    }
    match model.faults.pane {
        FaultsPane::Links => return move_link_selection(model, to),
        FaultsPane::Broker => {
            return changes::select_adjacent_broker(
                model,
                matches!(to, SelectionMove::Right | SelectionMove::Down | SelectionMove::Last),
            );
        }
        FaultsPane::Active => {
            let view = Arc::clone(&model.view);
            model.faults.active.move_selection_in(to, view.faults.iter().map(|fault| fault.ids.clone()).collect(), 1);
        }
    }
    Vec::new()
}

/// Moves the selection. The keys of brokers act on the sender.
fn move_link_selection(model: &mut Model, to: SelectionMove) -> Vec<Cmd> {
    let Some((from, receiver)) = selected_endpoints(model) else { return Vec::new() };
    let ends = link_endpoints(&model.view);
    let beside =
        |end: BrokerId| ends[to.target_index(ends.iter().position(|other| *other == end).unwrap_or(0), ends.len(), 1)];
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
        let other =
            if to == broker { link_endpoints(&model.view).into_iter().find(|end| *end != broker) } else { Some(to) };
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

/// A click selects; a double click opens.
pub(super) fn on_click(model: &mut Model, frame: ScreenLayout, click: MouseClick) -> Option<Vec<Cmd>> {
    let view = Arc::clone(&model.view);
    let (pane, cmds) = match hit_test(model, &view, frame, click.at) {
        FaultsClickTarget::Nothing => return None,
        FaultsClickTarget::Link(from, to) => {
            let is_other = selected_endpoints(model) != Some((from, to));
            model.faults.from = Some(from);
            model.faults.to = Some(to);
            (FaultsPane::Links, if is_other { select_link_broker(model) } else { Vec::new() })
        }
        FaultsClickTarget::Fault(fault) => {
            model.faults.active.selected = Some(fault);
            (FaultsPane::Active, Vec::new())
        }
        FaultsClickTarget::Pane(pane) => (pane, Vec::new()),
    };
    model.faults.pane = pane;
    Some(if click.is_double { open_selected(model) } else { cmds })
}

/// The wheel moves the list below it.
pub(super) fn on_wheel(model: &mut Model, frame: ScreenLayout, wheel: MouseWheel) -> Vec<Cmd> {
    let view = Arc::clone(&model.view);
    model.faults.pane = match hit_test(model, &view, frame, wheel.at) {
        FaultsClickTarget::Link(..) => FaultsPane::Links,
        FaultsClickTarget::Fault(_) => FaultsPane::Active,
        FaultsClickTarget::Pane(pane) => pane,
        FaultsClickTarget::Nothing => return Vec::new(),
    };
    on_move(model, wheel.to_selection_move())
}
