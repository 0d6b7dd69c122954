//! The boxes of a scene's racks, brokers and controllers.
//!
//! Not here: the records in them (`logs`).

use super::{Scene, SceneInput, SceneShape, row_inside};
use crate::glyphs;
use crate::pen::width;
use crate::theme::ColorRole;
use crate::widgets::{controller_row, fault_summary, mark};
use kafkarium_view::{BrokerCard, BrokerState, PartitionDetailView, QuorumRoleView, SceneLayer};
use ratatui::layout::Rect;

/// From this width on, a broker has room for words beside its name.
pub(super) const WIDE_BROKER: u16 = 38;

/// Adds racks, brokers and controllers.
pub(super) fn add_brokers(scene: &mut Scene, input: &SceneInput<'_>) {
    for (name, area) in &input.geometry.racks {
        scene.shapes.push(SceneShape::Frame {
            area: *area,
            role: ColorRole::Line,
            is_dashed: true,
            broker: None,
        });
        scene.add_text(
            row_inside(*area, area.y, 0),
            &format!(" rack {name} "),
            ColorRole::Dim,
            false,
        );
    }

    for (card, area) in &input.geometry.brokers {
        add_frame(scene, input, card, *area);
    }
    add_quorum(scene, input);
}

/// Whether it is the first page of a lesson, on which no time has passed.
fn is_before_start(input: &SceneInput<'_>) -> bool {
    input.geometry.partitions.is_empty()
        && input.view.brokers.iter().all(|card| card.state == BrokerState::Starting)
}

/// Whether too few voters reach each other to elect a controller.
fn has_no_majority(input: &SceneInput<'_>) -> bool {
    input.view.health.election.as_ref().is_some_and(|outage| outage.reachable < outage.needed)
}

/// Adds one box for all dedicated controllers. A click on it means the active one.
fn add_quorum(scene: &mut Scene, input: &SceneInput<'_>) {
    let area = input.geometry.quorum;
    if area.is_empty() {
        return;
    }

    let controllers = &input.view.controllers;
    let active = controllers.iter().find(|card| card.quorum == QuorumRoleView::Controller);
    let broker = active.or(controllers.first()).map(|card| card.id);
    scene.shapes.push(SceneShape::Frame {
        area,
        role: ColorRole::Dim,
        is_dashed: active.is_none() && !is_before_start(input),
        broker,
    });

    let mut row =
        scene.add_text(row_inside(area, area.y, 0), " controllers ", ColorRole::Text, true);
    if has_no_majority(input) && !is_before_start(input) {
        row = scene.add_text(row, "no majority ", ColorRole::Dead, true);
    }
    if area.height > 1 {
        super::sentence::add_timer(scene, input, row);
        row = row_inside(area, area.y + 1, 1);
    }
    for cell in controller_row::cells(row, input.view, input.options.selected_broker) {
        if is_before_start(input) {
            scene.add_text(cell.area, &format!("  {}", cell.id), ColorRole::Dim, false);
        } else {
            scene.add_text(cell.area, &cell.text, cell.role, false);
        }
    }
}

/// What a broker is for the shown partitions: a symbol if something is wrong, a word, and their
/// colour.
fn describe_broker(
    input: &SceneInput<'_>,
    card: &BrokerCard,
) -> (&'static str, &'static str, ColorRole) {
    if is_before_start(input) {
        return ("", "", ColorRole::Faint);
    }
    if input.partitions().any(|(_, partition)| input.is_old_leader(partition, card.id)) {
        return ("", "old leader", ColorRole::Dead);
    }

    let mut partitions = input.partitions().map(|(_, partition)| partition);
    if card.state != BrokerState::Running {
        let state = mark::broker_indicator(card);
        // The scene's own legend does not explain fencing.
        let is_unexplained = card.state == BrokerState::Fenced && !input.geometry.legend.is_empty();
        return (state.glyph, if is_unexplained { "excluded" } else { state.label }, state.role);
    }

    match partitions
        .find(|partition| partition.replicas.iter().any(|replica| replica.broker == card.id))
    {
        // It may have a partition that the scene leaves out.
        None if input.geometry.partitions.len() < input.topic.partition_count.max(1) => {
            ("", "", ColorRole::Faint)
        }
        None => ("", "not used", ColorRole::Faint),
        Some(_)
            if input.partitions().any(|(_, partition)| is_catching_up(input, partition, card)) =>
        {
            ("", "catches up", ColorRole::Lag)
        }
        Some(partition)
            if partition.elr.contains(&card.id) && !input.has_layer(SceneLayer::Isr) =>
        {
            ("", "eligible", ColorRole::Lag)
        }
        Some(_) if input.geometry.partitions.len() > 1 => ("", "", ColorRole::Dim),
        Some(partition) if partition.leader == Some(card.id) => ("", "leader", ColorRole::Lead),
        Some(partition) if partition.leader.is_none() => ("", "no leader", ColorRole::Lag),
        Some(_) => ("", "follower", ColorRole::Dim),
    }
}

/// Whether a running broker is out of sync, and nothing keeps it from fetching.
fn is_catching_up(
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    card: &BrokerCard,
) -> bool {
    let reaches_leader = partition.leader.is_some_and(|leader| {
        input.is_responsive(leader) && !super::traffic::is_cut(input.view, leader, card.id)
    });
    reaches_leader
        && card.faults.is_empty()
        && partition.replicas.iter().any(|replica| replica.broker == card.id && !replica.in_isr)
}

/// Adds the box of a broker, with its name and role at the top and notes in the bottom border.
fn add_frame(scene: &mut Scene, input: &SceneInput<'_>, card: &BrokerCard, area: Rect) {
    let is_dead = card.state.is_dead();
    let is_selected = input.options.selected_broker == Some(card.id);
    let has_box = input.geometry.has_boxes;

    let border = match (is_selected, is_dead) {
        (true, _) => ColorRole::Focus,
        (false, true) => ColorRole::Line,
        (false, false) => ColorRole::Dim,
    };
    scene.shapes.push(SceneShape::Frame {
        area,
        role: border,
        is_dashed: is_dead,
        broker: Some(card.id),
    });

    // Without a box the log shares the row, and a narrow one has no room for the word.
    let (glyph, word, role) = describe_broker(input, card);
    let words = [glyph, if has_box || area.width >= WIDE_BROKER { word } else { "" }];
    let state: String =
        words.into_iter().filter(|word| !word.is_empty()).flat_map(|word| [word, " "]).collect();

    let name = match (is_selected, state.is_empty()) {
        (true, true) => format!("[broker {}]", card.id),
        (true, false) => format!("[broker {}] ", card.id),
        (false, _) => format!(" broker {} ", card.id),
    };
    let name_role = if is_dead { ColorRole::Faint } else { ColorRole::Text };
    let after_name = scene.add_text(row_inside(area, area.y, 0), &name, name_role, !is_dead);

    let state = if width(&state) > after_name.width { state.trim_end() } else { &state };
    let is_bold = role != ColorRole::Dim && role != ColorRole::Faint;
    let after_state = scene.add_text(after_name, state, role, is_bold);

    let is_controller = card.quorum == QuorumRoleView::Controller && card.state.is_responsive();
    if !has_box {
        scene.add_text(
            after_state,
            if is_controller { glyphs::CONTROLLER } else { "" },
            ColorRole::Lead,
            false,
        );
        return;
    }

    // The bottom border has the notes that fit.
    let mut notes = Vec::new();
    if is_controller {
        notes.push((format!(" {} controller ", glyphs::CONTROLLER), ColorRole::Lead));
    }
    // Without dedicated controllers, the voters that are left report it.
    let is_voter = card.quorum != QuorumRoleView::Observer && card.state == BrokerState::Running;
    if is_voter && has_no_majority(input) {
        notes.push((" no majority of voters ".to_owned(), ColorRole::Dead));
    }
    // In a lesson, only the broker that is cut off says so.
    if input.script.is_none() || !fault_summary::is_far_end_of_cut(input.view, card) {
        for fault in fault_summary::summarize(input.view, card) {
            notes.push((format!(" {} ", fault.longest_fitting(area.width * 2 / 3)), fault.role));
        }
        notes.dedup();
    }
    if let Some(rack) = &card.rack
        && input.geometry.racks.is_empty()
    {
        notes.push((format!(" rack {rack} "), border));
    }

    let mut free = row_inside(area, area.bottom() - 1, 0);
    for (text, role) in notes {
        if width(&text) <= free.width {
            free = scene.add_text(free, &text, role, false);
        }
    }
    if is_controller {
        super::sentence::add_timer(scene, input, free);
    }
}
