//! The mouse: a click focuses and selects, a double click opens, the wheel scrolls, and the right button lists actions.
//!
//! Not here: the items of a screen (its `update`).

use super::press_key;
use crate::draw::hinted_key_at;
use crate::header;
use crate::input::{KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use crate::model::{ClusterPane, Model};
use crate::msg::Cmd;
use crate::overlays::DialogContext;
use crate::screens::{MouseClick, MouseWheel};
use crate::widgets::event_list;
use crate::widgets::timeline::{self, TimeAxis};
use ratatui::layout::Position;
use std::sync::Arc;

/// Two presses within this time on one cell are a double click.
const DOUBLE_CLICK_MS: u64 = 400;

pub(super) fn on_mouse(model: &mut Model, mouse: MouseEvent) -> Vec<Cmd> {
    let at = (mouse.column, mouse.row);
    match mouse.kind {
        MouseEventKind::ScrollUp | MouseEventKind::ScrollDown => {
            let with_control = mouse.modifiers.contains(KeyModifiers::CONTROL);
            on_wheel(model, MouseWheel { at, is_up: mouse.kind == MouseEventKind::ScrollUp, with_control })
        }
        _ if !model.overlays.is_empty() => Vec::new(),
        MouseEventKind::Down(MouseButton::Left) => on_click(model, at),
        MouseEventKind::Drag(MouseButton::Left) => match model.drag_axis {
            Some(axis) => go_to_nearest_event(model, &axis, mouse.column),
            None => Vec::new(),
        },
        MouseEventKind::Down(MouseButton::Right) if mouse.row + 1 < model.area.bottom() => {
            let mut cmds = on_click(model, at);
            cmds.extend(press_key(model, "x"));
            cmds
        }
        _ => Vec::new(),
    }
}

fn on_wheel(model: &mut Model, wheel: MouseWheel) -> Vec<Cmd> {
    if let Some(top) = model.overlays.last_mut() {
        let code = if wheel.is_up { KeyCode::Up } else { KeyCode::Down };
        let view = Arc::clone(&model.view);
        let context = DialogContext { terminal: model.area, view: &view, theme: &model.theme };
        let outcome = top.on_key(&KeyEvent::new(code, KeyModifiers::NONE), context);
        return super::apply_dialog_response(model, outcome);
    }
    match model.layout() {
        Some(frame) => (model.screen_spec().on_wheel)(model, frame, wheel),
        None => Vec::new(),
    }
}

fn on_click(model: &mut Model, at: (u16, u16)) -> Vec<Cmd> {
    let now = model.now_ms;
    let (x, y) = at;
    let again =
        |&(at, column, row): &(u64, u16, u16)| column == x && row == y && now.saturating_sub(at) < DOUBLE_CLICK_MS;
    let is_double = model.last_click.as_ref().is_some_and(again);
    model.last_click = if is_double { None } else { Some((now, x, y)) };
    let view = Arc::clone(&model.view);
    let Some(frame) = model.layout() else { return Vec::new() };
    model.drag_axis = None;
    if y == frame.hints {
        // A double click must not confirm a kill.
        let key = hinted_key_at(model, frame, x).filter(|_| !is_double);
        return key.map_or_else(Vec::new, |key| super::on_key(model, &key.into()));
    }
    if let Some(digit) = header::tab_key_at(model, &view, frame, at) {
        return press_key(model, digit);
    }
    if model.shows_welcome_page() {
        return Vec::new();
    }
    if frame.timeline.contains(Position { x, y }) {
        model.cluster.pane = ClusterPane::Timeline;
        let events = timeline::event_area(frame.timeline);
        if y < events.bottom() {
            let lines = event_list::lines(&view, events, model.cluster.event);
            let clicked = lines.iter().find(|(row, _)| *row == y && !is_double);
            return clicked.map_or_else(Vec::new, |(_, line)| super::time::show_event(model, line.newest()));
        }

        let axis = TimeAxis::new(frame.timeline, &model.view);
        model.drag_axis = Some(axis);
        // The view has moved since the first click of a double click.
        return if is_double { Vec::new() } else { go_to_nearest_event(model, &axis, x) };
    }
    match (model.screen_spec().on_click)(model, frame, MouseClick { at, is_double }) {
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
