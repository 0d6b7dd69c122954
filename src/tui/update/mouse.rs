//! The mouse: a click focuses and selects, a double click opens, the wheel scrolls, and the right
//! button lists actions.
//!
//! Not here: the items of a picture (the `update` of its screen).

use super::{apply_dialog_response, on_key, press_key};
use crate::draw::regions_of;
use crate::input::{KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use crate::key_names::key_name;
use crate::keymap::list_move_for_key;
use crate::list::input as list_input;
use crate::model::{ClusterPane, Model};
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::regions::{Regions, Target};
use crate::screens::{self, MouseClick, MouseWheel};
use crate::widgets::event_list;
use crate::widgets::timeline::{TimeAxis, TimelineArea};
use ratatui::layout::Position;
use std::sync::Arc;

/// The lines that one turn of the wheel scrolls in a text.
const WHEEL_LINES: usize = 3;
/// Two presses within this time on one cell are a double click.
const DOUBLE_CLICK_MS: u64 = 400;

pub(super) fn on_mouse(model: &mut Model, mouse: MouseEvent) -> Vec<Cmd> {
    let at = Position::new(mouse.column, mouse.row);
    match mouse.kind {
        MouseEventKind::ScrollUp | MouseEventKind::ScrollDown => {
            let with_control = mouse.modifiers.contains(KeyModifiers::CONTROL);
            on_wheel(
                model,
                MouseWheel { at, is_up: mouse.kind == MouseEventKind::ScrollUp, with_control },
            )
        }
        MouseEventKind::Down(MouseButton::Left) => {
            let click = register_click(model, at);
            on_click(model, &regions_of(model), click)
        }
        MouseEventKind::Drag(MouseButton::Left) => on_drag(model, at),
        MouseEventKind::Down(MouseButton::Right) => on_right_click(model, at),
        MouseEventKind::Drag(MouseButton::Right) => Vec::new(),
    }
}

fn on_wheel(model: &mut Model, wheel: MouseWheel) -> Vec<Cmd> {
    let key = KeyEvent::from(if wheel.is_up { KeyCode::Up } else { KeyCode::Down });
    match model.overlays.last() {
        Some(Dialog::Help(_) | Dialog::Explain(..) | Dialog::Output(_)) => {
            let mut cmds = Vec::new();
            for _ in 0..WHEEL_LINES {
                cmds.extend(on_key(model, &key));
            }
            return cmds;
        }
        Some(Dialog::Palette(_) | Dialog::Menu(_)) => {
            return list_input::move_in_focused(model, wheel.to_selection_move());
        }
        Some(Dialog::Form(_) | Dialog::Confirm(_)) => return on_key(model, &key),
        None => {}
    }

    match (regions_of(model).list_at(wheel.at), model.layout()) {
        (Some(list), _) => list_input::move_in(model, list, wheel.to_selection_move()),
        (None, Some(frame)) => (model.screen_spec().on_wheel)(model, frame, wheel),
        (None, None) => Vec::new(),
    }
}

fn on_drag(model: &mut Model, at: Position) -> Vec<Cmd> {
    if model.overlays.is_empty()
        && let Some(axis) = model.drag_axis
    {
        return go_to_nearest_event(model, &axis, at.x);
    }

    // The pointer may leave the scrollbar on which it was pressed.
    let Some((_, x, y)) = model.last_click else { return Vec::new() };
    let regions = regions_of(model);
    match (regions.target_at(Position { x, y }), regions.list_at(Position { x, y })) {
        (Some(Target::Scrollbar), Some(list)) => {
            list_input::jump_to_scrollbar_row(model, list, at.y)
        }
        _ => Vec::new(),
    }
}

/// Selects the item below the pointer, and lists its actions.
fn on_right_click(model: &mut Model, at: Position) -> Vec<Cmd> {
    let regions = regions_of(model);
    let is_on_item = matches!(
        regions.target_at(at),
        None | Some(Target::List(_) | Target::Table(_) | Target::Row(_))
    );
    if !is_on_item
        || !model.overlays.is_empty()
        || !model.layout().is_some_and(|frame| frame.body.contains(at))
    {
        return Vec::new();
    }

    let mut cmds = on_click(model, &regions, MouseClick { at, is_double: false });
    cmds.extend(press_key(model, "x"));
    cmds
}

/// Notes a press of the left button, and whether it is the second one of a double click.
fn register_click(model: &mut Model, at: Position) -> MouseClick {
    let is_again = |(at_ms, x, y): (u64, u16, u16)| {
        Position { x, y } == at && model.now_ms.saturating_sub(at_ms) < DOUBLE_CLICK_MS
    };
    let is_double = model.last_click.is_some_and(is_again);
    model.last_click = if is_double { None } else { Some((model.now_ms, at.x, at.y)) };
    model.drag_axis = None;
    MouseClick { at, is_double }
}

/// Handles a click of the left button by the topmost region at its place.
fn on_click(model: &mut Model, regions: &Regions, click: MouseClick) -> Vec<Cmd> {
    let target = regions.target_at(click.at);

    // The second click of a double click must not confirm a kill, or act on a dialog that the first
    // has opened.
    let is_repeatable = match target {
        Some(Target::Key(key)) => {
            key_name(key).is_some_and(|name| list_move_for_key(&name).is_some())
        }
        Some(Target::BrokerKey(..) | Target::ScreenKey(_)) => false,
        _ => model.overlays.is_empty(),
    };
    if click.is_double && !is_repeatable {
        return Vec::new();
    }

    if !matches!(target, Some(Target::Key(_))) {
        model.filter_input = None;
    }

    match (target, regions.list_at(click.at)) {
        (Some(Target::Key(key)), _) => on_key_click(model, key),
        (Some(Target::ScreenKey(name)), _) => {
            model.overlays.clear();
            press_key(model, name)
        }
        (Some(Target::BrokerKey(broker, name)), _) => {
            model.cluster.broker = Some(*broker);
            model.cluster.focus_partitions();
            model.selection.is_displaced = false;
            press_key(model, name)
        }
        // The first click has selected the item, and may have moved the rows.
        (Some(Target::Row(_)), _) if click.is_double => on_key(model, &KeyCode::Enter.into()),
        (Some(Target::Row(index)), Some(list)) => {
            let mut cmds = list_input::select_row(model, list, *index);
            // In a dialog, one click chooses.
            if !model.overlays.is_empty() {
                cmds.extend(on_key(model, &KeyCode::Enter.into()));
            }
            cmds
        }
        (Some(Target::List(_)), Some(list)) if !list.is_focused => {
            list_input::select_row(model, list, list.selected)
        }
        (Some(Target::Scrollbar), Some(list)) => {
            list_input::jump_to_scrollbar_row(model, list, click.at.y)
        }
        (Some(Target::Heading(order)), list) => {
            if let Some(list) = list.or(regions.table_at(click.at)) {
                list_input::sort_by(model, list, order.clone());
            }
            Vec::new()
        }
        (Some(Target::Backdrop), _) => on_click_beside_dialog(model),
        (Some(Target::Form(part)), _) => match model.overlays.last_mut() {
            Some(Dialog::Form(form)) => {
                let response = form.on_click(part);
                apply_dialog_response(model, response)
            }
            _ => Vec::new(),
        },
        (None | Some(Target::Table(_)), _) => on_picture_click(model, click),
        (Some(_), _) => Vec::new(),
    }
}

/// Presses a key that is drawn. Such a letter is never text for a field of the screen.
fn on_key_click(model: &mut Model, key: &KeyEvent) -> Vec<Cmd> {
    match key_name(key) {
        Some(name)
            if matches!(key.code, KeyCode::Char(_))
                && model.overlays.is_empty()
                && model.is_typing() =>
        {
            model.filter_input = None;
            press_key(model, &name)
        }
        _ => on_key(model, key),
    }
}

/// Closes the dialog, unless that would discard what the user has entered in a form.
fn on_click_beside_dialog(model: &mut Model) -> Vec<Cmd> {
    match model.overlays.last() {
        Some(Dialog::Form(form)) if form.is_edited() => Vec::new(),
        // Esc would only clear its search.
        Some(Dialog::Help(_)) => {
            model.overlays.pop();
            Vec::new()
        }
        _ => on_key(model, &KeyCode::Esc.into()),
    }
}

/// A click outside of all regions: on the timeline, the headline, or a picture of the screen.
fn on_picture_click(model: &mut Model, click: MouseClick) -> Vec<Cmd> {
    let MouseClick { at: Position { x, y }, is_double } = click;
    let view = Arc::clone(&model.view);
    let Some(frame) =
        model.layout().filter(|frame| y < frame.message.y && !model.shows_welcome_page())
    else {
        return Vec::new();
    };

    let TimelineArea { whole, events, .. } = model.timeline_area(&view, frame);
    if whole.contains(Position { x, y }) {
        let axis = TimeAxis::new(frame.timeline, &model.view);
        if y == whole.y && x < axis.x {
            return press_key(model, screens::events::OPEN_KEY);
        }

        model.cluster.pane = ClusterPane::Timeline;
        if y >= events.y {
            let lines = event_list::lines(&view, events, model.cluster.event);
            let clicked = lines.iter().find(|(row, _)| *row == y && !is_double);
            return clicked
                .map_or_else(Vec::new, |(_, line)| super::time::show_event(model, line.newest()));
        }

        if x < axis.x {
            return Vec::new();
        }
        model.drag_axis = Some(axis);
        // The view has moved since the first click of a double click.
        return if is_double { Vec::new() } else { go_to_nearest_event(model, &axis, x) };
    }
    match (model.screen_spec().on_click)(model, frame, click) {
        Some(cmds) => cmds,
        None if y == frame.headline => press_key(model, "w"),
        None => Vec::new(),
    }
}

/// Selects the event nearest to a column of the timeline, and shows its time if it is recorded.
fn go_to_nearest_event(model: &mut Model, axis: &TimeAxis, x: u16) -> Vec<Cmd> {
    let nearest = model
        .view
        .timeline
        .events
        .iter()
        .filter_map(|event| Some((axis.column_of(event.at_ms)?.abs_diff(x), event.id)))
        .min();
    let cmds = super::time::seek_to_column(model, axis, x);
    if let Some((_, id)) = nearest {
        model.cluster.event = Some(id);
    }
    cmds
}
