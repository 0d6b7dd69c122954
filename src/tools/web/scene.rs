//! The scene as a drawing for the page, with the faults that a click on a broker or a link offers.
//!
//! Not here: its layout and its painter (`kafkarium_tui::scene`).

use crate::messages::{KeyButton, SceneFrame, SceneTarget};
use kafkarium_faults::{CLIENTS, FaultKind};
use kafkarium_tui::model::Model;
use kafkarium_tui::scene::{Scene, SceneOptions, SceneShape};
use kafkarium_view::{BrokerCard, BrokerId, BrokerState, ClusterView};
use ratatui::layout::Rect;
use std::cmp::Reverse;

/// The scene within an area. A lesson's cluster offers faults only after `t`.
pub(crate) fn scene_frame(model: &Model, options: &SceneOptions, area: Rect) -> SceneFrame {
    let scene = Scene::new(&model.view, options, area);
    let allows_faults = model.view.lesson.as_ref().is_none_or(|lesson| lesson.allows_experiments);
    let targets = if allows_faults { targets(&scene, &model.view) } else { Vec::new() };
    SceneFrame { svg: scene.to_svg(&model.theme), targets, sentence: scene.sentence }
}

/// The parts of a scene that take clicks: the links, the largest first, and then the brokers.
fn targets(scene: &Scene, view: &ClusterView) -> Vec<SceneTarget> {
    let mut links = Vec::new();
    let mut brokers = Vec::new();

    for shape in &scene.shapes {
        match shape {
            SceneShape::Frame { area, broker: Some(id), .. }
                if view.node_name(*id).is_dedicated_controller =>
            {
                let commands = view.controllers.iter().map(controller_command).collect();
                brokers.push(SceneTarget {
                    name: "Controllers".to_owned(),
                    bounds: scene.svg_bounds_permille(*area),
                    commands,
                });
            }
            SceneShape::Frame { area, broker: Some(id), .. } => {
                let commands = view
                    .brokers
                    .iter()
                    .filter(|card| card.id == *id)
                    .flat_map(broker_commands)
                    .collect();
                brokers.push(SceneTarget {
                    name: format!("Broker {id}"),
                    bounds: scene.svg_bounds_permille(*area),
                    commands,
                });
            }
            SceneShape::Link { cells, ends, .. } => {
                let area = cells
                    .iter()
                    .map(|at| Rect::new(at.x, at.y, 1, 1))
                    .reduce(Rect::union)
                    .unwrap_or_default();
                links.push(link_target(view, *ends, scene.svg_bounds_permille(area)));
            }
            _ => {}
        }
    }

    links.sort_by_key(|link| Reverse(link.bounds[2] * link.bounds[3]));
    [links, brokers].concat()
}

fn controller_command(card: &BrokerCard) -> KeyButton {
    let (verb, label) = if card.state.is_dead() { ("start", "Start") } else { ("kill", "Kill") };
    KeyButton::new(format!("{verb} {}", card.id), format!("{label} controller {}", card.id))
}

fn broker_commands(card: &BrokerCard) -> Vec<KeyButton> {
    let commands: &[(&str, &str)] = match card.state {
        BrokerState::Suspended => &[("resume", "Resume it"), ("kill", "Kill it")],
        BrokerState::Stopped => &[("start", "Start it")],
        _ if card.state.is_dead() => &[("start", "Start it")],
        _ => &[("kill", "Kill it"), ("stop", "Stop it cleanly"), ("suspend", "Suspend it")],
    };
    commands
        .iter()
        .map(|&(verb, label)| KeyButton::new(format!("{verb} {}", card.id), label))
        .collect()
}

/// A link as a target of clicks, with the commands that suit its present faults.
fn link_target(
    view: &ClusterView,
    (from, to): (BrokerId, BrokerId),
    bounds: [i32; 4],
) -> SceneTarget {
    let (name, ends) = match (from, to) {
        (CLIENTS, broker) => {
            (format!("Link from the producers to broker {broker}"), format!("{broker} clients"))
        }
        (broker, CLIENTS) => {
            (format!("Link from broker {broker} to the consumers"), format!("{broker} clients"))
        }
        _ => (format!("Link from broker {from} to broker {to}"), format!("{from} {to}")),
    };

    let faults = view
        .faults
        .iter()
        .filter(|fault| fault.links.iter().any(|link| [(from, to), (to, from)].contains(link)));
    let kinds: Vec<FaultKind> = faults.map(|fault| fault.kind).collect();

    let mut commands = Vec::new();
    if !kinds.is_empty() {
        commands.push(KeyButton::new(format!("link heal {ends}"), "Heal it"));
    }
    if !kinds.contains(&FaultKind::LinkCut) {
        commands.push(KeyButton::new(format!("link cut {ends}"), "Cut it"));
    }
    if kinds.is_empty() {
        commands.push(KeyButton::new(format!("link delay {ends} 150ms"), "Delay it by 150 ms"));
    }

    SceneTarget { name, bounds, commands }
}
