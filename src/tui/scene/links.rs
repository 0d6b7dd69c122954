//! The links of a scene on which records travel, and the messages on them.
//!
//! Not here: where a message is on its link (`dots`).

use super::clients::{add_consumers, add_producers};
use super::dots::{DOT_MS, DotMessage, LinkDots};
use super::traffic::{is_cut, route};
use super::{Scene, SceneInput, SceneShape, SceneSymbol};
use crate::theme::ColorRole;
use kafkarium_faults::CLIENTS;
use kafkarium_view::{BrokerId, PartitionDetailView, RecordTrafficKind, ViewTimeMode};
use ratatui::layout::{Position, Rect};

/// The way of a partition's records from one end to another. [`CLIENTS`] stands for the producers
/// or the consumers.
struct SceneLink<'a> {
    partition: &'a PartitionDetailView,
    from: BrokerId,
    to: BrokerId,
    cells: Vec<Position>,
}

/// Adds the clients, then the links, then the dots.
pub(super) fn add_clients_and_links(scene: &mut Scene, input: &SceneInput<'_>) {
    let source = add_producers(scene, input);
    let sink = add_consumers(scene, input);

    let links: Vec<SceneLink<'_>> = input
        .partitions()
        .flat_map(|(index, partition)| links_of(input, index, partition, source, sink))
        .collect();
    let is_open = |link: &SceneLink<'_>| {
        let is_up = |end: BrokerId| end == CLIENTS || input.is_responsive(end);
        is_up(link.from) && is_up(link.to) && !is_cut(input.view, link.from, link.to)
    };

    // Open links cover the others where they share cells.
    for is_dashed in [true, false] {
        for link in links.iter().filter(|link| is_open(link) != is_dashed) {
            let role = if is_dashed { ColorRole::Line } else { ColorRole::Faint };
            scene.shapes.push(SceneShape::Link {
                cells: link.cells.clone(),
                ends: (link.from, link.to),
                role,
                is_dashed,
            });
        }
    }

    // A link ends in an arrow, or has a cross before its end.
    for link in &links {
        let last = link.cells.len() - 1;
        if is_cut(input.view, link.from, link.to) {
            scene.add_symbol(link.cells[last - 1], SceneSymbol::Cross, ColorRole::Dead);
        } else if is_open(link) {
            let points_left = link.cells[last].x < link.cells[last - 1].x;
            let arrow = if points_left { SceneSymbol::ArrowLeft } else { SceneSymbol::ArrowRight };
            scene.add_symbol(link.cells[last], arrow, ColorRole::Faint);
        }
    }

    // Records come last, so that they cover other dots in the same cell.
    let first_dot = scene.shapes.len();
    for kind in
        [RecordTrafficKind::Fetch, RecordTrafficKind::Acknowledgement, RecordTrafficKind::Records]
    {
        for link in links.iter().filter(|link| is_open(link)) {
            add_dots(scene, input, link, kind);
        }
    }
    scene.dot_shapes = first_dot..scene.shapes.len();
}

/// The links of the partition with this index: none without a leader. Only the selected partition
/// has those of its followers, which would otherwise cross each other.
fn links_of<'a>(
    input: &SceneInput<'_>,
    index: u16,
    partition: &'a PartitionDetailView,
    source: Rect,
    sink: Option<Rect>,
) -> Vec<SceneLink<'a>> {
    let row = |broker: BrokerId| Some((broker, input.geometry.row(broker, index)?));
    let Some((leader, of_leader)) = partition.leader.and_then(row) else { return Vec::new() };
    let link = |from, to, start: (u16, u16), turn_x: u16, end: (u16, u16)| SceneLink {
        partition,
        from,
        to,
        cells: path_cells(start.into(), turn_x, end.into()),
    };

    let left = of_leader.x;
    let right = of_leader.right();
    let source_x = if input.geometry.is_vertical { source.x - 1 } else { source.right() };
    let (receiver, of_receiver) =
        stale_receiver(input, partition).and_then(row).unwrap_or((leader, of_leader));
    let mut links =
        vec![link(CLIENTS, receiver, (source_x, source.y), left - 3, (left - 1, of_receiver.y))];

    let replicas = partition.replicas.iter().map(|replica| replica.broker);
    let followers =
        replicas.filter(|broker| *broker != leader && partition.name == input.options.partition);
    for (follower, of_follower) in
        followers.filter(|broker| input.is_responsive(*broker)).filter_map(row)
    {
        links.push(link(leader, follower, (right, of_leader.y), right + 2, (right, of_follower.y)));
    }

    let Some(sink) = sink else { return links };
    let (sink_turn_x, sink_x) = if input.geometry.is_vertical {
        (right + 4, sink.right())
    } else {
        (sink.x - 2, sink.x - 1)
    };
    let near = partition.follower_readers.iter().filter_map(|reader| row(reader.broker));
    for (broker, of_broker) in near.chain([(leader, of_leader)]) {
        links.push(link(broker, CLIENTS, (right, of_broker.y), sink_turn_x, (sink_x, sink.y)));
    }
    links
}

/// The cells of a path that runs from `start` to the column `turn_x`, along it to the row of `end`,
/// and on to `end`.
fn path_cells(start: Position, turn_x: u16, end: Position) -> Vec<Position> {
    let step = |from: u16, to: u16| from + u16::from(to > from) - u16::from(to < from);
    let mut cells = vec![start];
    let mut at = start;
    for corner in [Position::new(turn_x, start.y), Position::new(turn_x, end.y), end] {
        while at != corner {
            at = Position::new(step(at.x, corner.x), step(at.y, corner.y));
            cells.push(at);
        }
    }
    cells
}

/// The replaced leader that got the producers' latest records, if it still runs in its old epoch.
fn stale_receiver(input: &SceneInput<'_>, partition: &PartitionDetailView) -> Option<BrokerId> {
    let mut routes = input
        .view
        .wire
        .as_ref()?
        .messages
        .iter()
        .rev()
        .filter_map(|message| route(input, partition, message));
    let (_, receiver, _) =
        routes.find(|(from, _, kind)| *from == CLIENTS && *kind == RecordTrafficKind::Records)?;
    let epoch =
        partition.replicas.iter().find(|replica| replica.broker == receiver)?.leader_epoch?;
    (epoch < partition.leader_epoch && input.is_responsive(receiver)).then_some(receiver)
}

/// Adds the messages of one kind. Only the selected partition has fetches and acknowledgements.
fn add_dots(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    link: &SceneLink<'_>,
    kind: RecordTrafficKind,
) {
    let is_along = kind == RecordTrafficKind::Records;
    // At a pause of a lesson, the routine of fetches would only distract.
    let is_narrated = input.script.is_some_and(|script| script.is_narrated);
    let is_shown = is_along || (link.partition.name == input.options.partition && !is_narrated);
    if !is_shown {
        return;
    }

    let Some(wire) = &input.view.wire else { return };
    let least_us = match input.view.clock {
        ViewTimeMode::Live { speed_permille } => DOT_MS * u64::from(speed_permille),
        ViewTimeMode::Paused { .. } | ViewTimeMode::Rewound { .. } => 0,
    };

    let wanted =
        Some(if is_along { (link.from, link.to, kind) } else { (link.to, link.from, kind) });
    let messages =
        wire.messages.iter().filter(|message| route(input, link.partition, message) == wanted);
    let dots = LinkDots {
        kind,
        // The last cell has the arrow.
        cells: link.cells[..link.cells.len() - 1].to_vec(),
        messages: messages.map(DotMessage::of).collect(),
        view_us: wire.at_us,
        least_us,
        is_still: input.options.reduced_motion,
    };

    let symbol = SceneSymbol::Message(kind);
    for at in dots.positions_at(wire.at_us) {
        scene.add_symbol(at, symbol, symbol.role());
    }
    scene.dots.push(dots);
}
