//! Keys and mouse of the Pipelines screen.
//!
//! Invariant: the selection is a name, because the layout can change with every view.

use super::canvas::Grid;
use super::plan::{NodePlace, Plan};
use super::{Node, Question, Tapping, list, view};
use crate::common::language::{self as wish, Command, Reply};
use crate::sorted::Sorting;
use crate::tui::layout::Frame;
use crate::tui::list::Move;
use crate::tui::model::Model;
use crate::tui::msg::Cmd;
use crate::tui::screens::{Click, Screen, messages};
use crate::tui::search::fits;
use crate::tui::update::dismiss;
use crossterm::event::KeyEvent;
use std::sync::Arc;

/// A key of movement: along the lines, and up and down in a column.
pub(super) fn moved(model: &mut Model, to: Move) -> Vec<Cmd> {
    let shown = Arc::clone(&model.view);
    let Some(pipelines) = shown.pipelines.as_deref() else { return Vec::new() };
    let plan = Plan::of(pipelines);
    let Some(selected) = model.pipelines.selected(pipelines) else { return Vec::new() };
    let is_list = model.frame().is_some_and(view::is_list);
    if let Some(next) = if is_list { next_row(&plan, &selected, to) } else { next(&plan, &selected, to) } {
        model.pipelines.chosen = Some(next);
    }
    Vec::new()
}

/// The target of a movement in the list, where data flows from top to bottom.
fn next_row(plan: &Plan, selected: &Node, to: Move) -> Option<Node> {
    let rows = list::rows(plan);
    let at = rows.iter().position(|row| row.node == *selected)?;
    match to {
        Move::Left => rows[at].from.clone(),
        Move::Right => rows.iter().find(|row| row.from.as_ref() == Some(selected)).map(|row| row.node.clone()),
        _ => rows.get(to.lead(at, rows.len(), 5)).map(|row| row.node.clone()),
    }
}

/// The target of a movement.
fn next(plan: &Plan, selected: &Node, to: Move) -> Option<Node> {
    let here = plan.place_of(selected)?;
    let nodes = || plan.places.iter().filter(|place| place.node.is_some());
    let found = match to {
        Move::Left | Move::Right => {
            let tied = list::neighbours(plan, selected, to == Move::Right);
            let places = tied.iter().filter_map(|node| plan.place_of(node));
            places.min_by_key(|place| place.row.abs_diff(here.row))
        }
        _ => {
            let mut column: Vec<&NodePlace> = nodes().filter(|place| place.column == here.column).collect();
            column.order_by_key(|place| place.row);
            let at = column.iter().position(|place| place.row == here.row)?;
            column.get(to.lead(at, column.len(), 5)).copied()
        }
    };
    found?.node.clone()
}

fn selected(model: &Model) -> Option<Node> {
    model.pipelines.selected(model.view.pipelines.as_deref()?)
}

/// The group of the selected application, if it has one.
fn group_of(model: &Model, name: &str) -> Option<Arc<str>> {
    model.view.pipelines.as_ref()?.application(name)?.groups.first().cloned()
}

/// What `↵` opens, in a word.
pub(super) fn opens(model: &Model) -> &'static str {
    match selected(model) {
        Some(Node::Topic(_)) => "topic",
        Some(Node::Application(name)) if group_of(model, &name).is_some() => "group",
        _ => "",
    }
}

/// What `b` does, in a word.
pub(super) fn browses(model: &Model) -> &'static str {
    if matches!(selected(model), Some(Node::Topic(_))) { "records" } else { "" }
}

/// Opens a topic on the Topics screen, or the application's group on the Groups screen.
pub(super) fn open(model: &mut Model) -> Vec<Cmd> {
    match selected(model) {
        Some(Node::Topic(name)) => {
            model.topics.list.jump(name);
            model.screen = Screen::Topics;
        }
        Some(Node::Application(name)) => {
            if let Some(group) = group_of(model, &name) {
                model.groups.list.jump(group);
                model.screen = Screen::Groups;
            }
        }
        None => {}
    }
    Vec::new()
}

/// Reads the records of the selected topic.
pub(super) fn browse(model: &mut Model) -> Vec<Cmd> {
    let Some(Node::Topic(name)) = selected(model) else { return Vec::new() };
    model.screen = Screen::Topics;
    messages::open(model, &name)
}

/// What `t` does, in a word.
pub(super) fn taps(model: &Model) -> &'static str {
    match selected(model) {
        Some(Node::Application(_)) if model.pipelines.tapping.is_some() => "rates",
        Some(Node::Application(_)) => "records",
        _ => "",
    }
}

/// Shows records before and after the selected application, or its traffic again.
pub(super) fn tap(model: &mut Model) -> Vec<Cmd> {
    // The bottleneck may be another application when the records arrive.
    model.pipelines.chosen = selected(model);
    model.pipelines.tapping = match model.pipelines.tapping {
        None => Some(Tapping::default()),
        Some(_) => None,
    };
    ask_for_records(model)
}

/// The interval between requests for newer records, in milliseconds; it is shorter in a simulated cluster, where they cost nothing.
const ASK_EVERY_MS: u64 = 2_000;
const ASK_WORLD_EVERY_MS: u64 = 400;
/// The timeout of a request, in milliseconds.
const PATIENCE_MS: u64 = 30_000;
/// The number of requested records: more than any terminal has rows.
const RECORDS: usize = 60;

/// Requests the records of the selected application, if they are shown and there may be newer ones.
pub(in crate::tui) fn ask_for_records(model: &mut Model) -> Vec<Cmd> {
    if model.screen != Screen::Pipelines || model.past.is_some() || model.pipelines.tapping.is_none() {
        return Vec::new();
    }
    let Some(Node::Application(name)) = selected(model) else { return Vec::new() };
    let (now_ms, moment_ms) = (model.now_ms, model.view.at_ms);
    let rest_ms = if model.view.host.world.is_some() { ASK_WORLD_EVERY_MS } else { ASK_EVERY_MS };
    let Some(tapping) = &mut model.pipelines.tapping else { return Vec::new() };
    let is_due = tapping.asked.as_ref().is_none_or(|asked| {
        let since_ms = now_ms.saturating_sub(asked.at_ms);
        let may_be_newer = since_ms >= rest_ms && asked.moment_ms != moment_ms;
        if asked.is_answered { asked.name != name || may_be_newer } else { since_ms >= PATIENCE_MS }
    });
    if !is_due {
        return Vec::new();
    }
    let wish = wish::Tapping { records: true, max: RECORDS, ..wish::Tapping::default() };
    let line = Command::Pipelines { name: Some(name.to_string()), tapping: wish }.to_string();
    tapping.asked = Some(Question { name, at_ms: now_ms, moment_ms, is_answered: false });
    vec![Cmd::Tap(line)]
}

/// The answer to [`Cmd::Tap`].
pub(in crate::tui) fn on_records(model: &mut Model, reply: Reply) -> Vec<Cmd> {
    if let Some(tapping) = &mut model.pipelines.tapping {
        tapping.answered(reply);
    }
    // The user may have selected another application meanwhile.
    ask_for_records(model)
}

/// Starts the search for an application or a topic.
pub(super) fn search(model: &mut Model) -> Vec<Cmd> {
    model.pipelines.search.open_filter();
    Vec::new()
}

/// A key while the user types a name: the first match is selected.
pub(super) fn typed(model: &mut Model, key: &KeyEvent) -> Option<Vec<Cmd>> {
    if !model.pipelines.search.on_key(key) {
        return None;
    }
    if let Some(first) = found(model).into_iter().next() {
        model.pipelines.chosen = Some(first);
    }
    if model.pipelines.search.typed.is_none() {
        model.pipelines.search.filter.clear();
    }
    Some(Vec::new())
}

/// The items whose name contains the typed text; none without a text.
pub(super) fn found(model: &Model) -> Vec<Node> {
    let wanted = model.pipelines.search.wanted().trim();
    let Some(pipelines) = model.view.pipelines.as_deref().filter(|_| !wanted.is_empty()) else { return Vec::new() };
    let nodes = list::rows(&Plan::of(pipelines)).into_iter().map(|row| row.node);
    nodes.filter(|node| fits(wanted, &[node.name()])).collect()
}

/// Back to the cluster.
pub(super) fn back(model: &mut Model) -> Vec<Cmd> {
    if !dismiss(model) {
        model.screen = Screen::Cluster;
    }
    Vec::new()
}

/// A click selects; a double click opens.
pub(super) fn clicked(model: &mut Model, frame: Frame, click: Click) -> Option<Vec<Cmd>> {
    let shown = Arc::clone(&model.view);
    let pipelines = shown.pipelines.as_deref()?;
    let plan = Plan::of(pipelines);
    let selected = model.pipelines.selected(pipelines);
    let found = if view::is_list(frame) {
        list::node_at(&plan, selected.as_ref()?, frame, click.at)
    } else {
        Grid::of(&plan, view::graph_area(frame), selected.as_ref()).node_at(&plan, click.at)
    };
    model.pipelines.chosen = Some(found?);
    Some(if click.is_double { open(model) } else { Vec::new() })
}
