//! The brokers of a scene, with their logs as rows of records.
//!
//! Invariants: an offset of a partition is in the same column on every broker. All records of a
//! cell are on the same replicas and on the same side of the high watermark, so no scale hides a
//! record that only one replica has.

use super::script::SceneScript;
use super::{Scene, SceneInput, SceneLogRange, SceneShape, SceneSymbol, row_inside, skip_columns};
use crate::glyphs;
use crate::numbers::format_count;
use crate::pen::{to_single_line, truncate_partition_name, width};
use crate::theme::ColorRole;
use crate::widgets::{controller_row, fault_summary, mark};
use kafkarium_view::{
    BrokerCard, BrokerState, PartitionDetailView, QuorumRoleView, ReplicaLogView,
    ReplicaSyncStatus, SCENE_VALUES_MAX, SceneLayer, TruncationStage,
};
use ratatui::layout::{Position, Rect};
use std::ops::Range;

/// From this width on, a broker has room for words beside its name.
const WIDE_BROKER: u16 = 38;
/// A cell stands for so many records that a row takes at least this long to fill, in seconds.
const ROW_SECONDS_MIN: u64 = 1;
/// The columns of the tags `ISR` and `epoch 12`, each with a blank.
const ISR_TAG_COLUMNS: u16 = 4;
const EPOCH_TAG_COLUMNS: u16 = 9;

/// Adds racks, brokers and logs. Returns how many records a cell stands for.
pub(super) fn add_brokers(scene: &mut Scene, input: &SceneInput<'_>) -> i64 {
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

    let Some((_, first)) = input.geometry.brokers.first() else { return 1 };
    let columns = LogColumns::new(input, *first);
    for (index, partition) in input.partitions() {
        let axis = OffsetAxis::new(input, partition, &columns);
        for replica in &partition.replicas {
            let Some(row) = input.geometry.row(replica.broker, index) else { continue };
            add_labels(scene, input, partition, replica, &columns, row.y);
            add_records(
                scene,
                input,
                partition,
                replica,
                &axis,
                Rect { y: row.y, ..columns.records },
            );
        }
    }
    columns.records_per_cell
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
        is_dashed: active.is_none(),
        broker,
    });

    let mut row =
        scene.add_text(row_inside(area, area.y, 0), " controllers ", ColorRole::Text, true);
    if area.height > 1 {
        super::sentence::add_timer(scene, input, row);
        row = row_inside(area, area.y + 1, 1);
    }
    for cell in controller_row::cells(row, input.view, input.options.selected_broker) {
        scene.add_text(cell.area, &cell.text, cell.role, false);
    }
}

/// What a broker is for the shown partitions: a symbol if something is wrong, a word, and their
/// colour.
fn describe_broker(
    input: &SceneInput<'_>,
    card: &BrokerCard,
) -> (&'static str, &'static str, ColorRole) {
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
        None if input.geometry.partitions.len() < input.topic.partition_count => {
            ("", "", ColorRole::Faint)
        }
        None => ("", "not used", ColorRole::Faint),
        Some(_)
            if input.partitions().any(|(_, partition)| is_catching_up(input, partition, card)) =>
        {
            ("", "catches up", ColorRole::Lag)
        }
        Some(partition) if partition.elr.contains(&card.id) => ("", "eligible", ColorRole::Lag),
        Some(_) if input.geometry.partitions.len() > 1 => ("", "", ColorRole::Dim),
        Some(partition) if partition.leader == Some(card.id) => ("", "leader", ColorRole::Lead),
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
        input.is_responsive(leader) && !super::links::is_cut(input.view, leader, card.id)
    });
    reaches_leader
        && card.faults.is_empty()
        && partition.replicas.iter().any(|replica| replica.broker == card.id && !replica.in_isr)
}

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

    let name =
        if is_selected { format!("[broker {}]", card.id) } else { format!(" broker {} ", card.id) };
    let name_role = if is_dead { ColorRole::Faint } else { ColorRole::Text };
    let after_name = scene.add_text(row_inside(area, area.y, 0), &name, name_role, !is_dead);

    // Without a box the log shares the row, and a narrow one has no room for the word.
    let (glyph, word, role) = describe_broker(input, card);
    let words = [glyph, if has_box || area.width >= WIDE_BROKER { word } else { "" }];
    let state: String =
        words.into_iter().filter(|word| !word.is_empty()).flat_map(|word| [word, " "]).collect();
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
    for fault in fault_summary::summarize(input.view, card) {
        notes.push((format!(" {} ", fault.longest_fitting(area.width / 2)), fault.role));
    }
    if let Some(rack) = card.rack.as_ref().filter(|_| input.geometry.racks.is_empty()) {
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

/// The columns of a log's row, and its scale.
struct LogColumns {
    /// The leader's mark, and the name of the partition if there are several.
    name: Rect,
    records: Rect,
    /// The layers ISR and epoch.
    tags: Rect,
    records_per_cell: i64,
}

impl LogColumns {
    fn new(input: &SceneInput<'_>, broker: Rect) -> LogColumns {
        // Without a box, the broker's name and state are in the same row.
        let title_width = if broker.width >= WIDE_BROKER { 21 } else { 12 };
        let inside = row_inside(broker, broker.y, 1);
        let row = if input.geometry.has_boxes { inside } else { skip_columns(inside, title_width) };

        let longest_name =
            input.partitions().map(|(_, partition)| width(&partition.name.to_string())).max();
        let has_names = input.geometry.partitions.len() > 1;
        let name_width =
            if has_names { 2 + longest_name.unwrap_or(0).min(row.width / 3) } else { 1 };
        let script = SceneScript::of(input.view, input.options);
        let needs_room = |layer| {
            input.has_layer(layer) || script.is_some_and(|script| script.shows_layer(layer))
        };
        let tags_width = ISR_TAG_COLUMNS * u16::from(needs_room(SceneLayer::Isr))
            + EPOCH_TAG_COLUMNS * u16::from(needs_room(SceneLayer::Epoch));
        let rest = skip_columns(row, name_width + 2);
        let records =
            Rect { width: rest.width.saturating_sub(tags_width).max(rest.width.min(4)), ..rest };

        // The scale is 1, or the next power of ten above what a cell needs.
        let cells = u64::from((records.width / 2).max(10));
        let records_per_s = match &script {
            Some(script) => script.records_per_s() / input.topic.partition_count as u64,
            None => peak_records_per_s(input),
        };
        let needed_per_cell = records_per_s * ROW_SECONDS_MIN / cells;
        LogColumns {
            name: Rect { width: name_width.min(row.width), ..row },
            records,
            tags: skip_columns(rest, records.width + 1),
            records_per_cell: needed_per_cell
                .checked_ilog10()
                .map_or(1, |digits| 10_i64.pow(digits + 1)),
        }
    }
}

/// The highest rate of a shown partition. It includes the topic's peak of the last minute, which
/// keeps the scale during a failover.
fn peak_records_per_s(input: &SceneInput<'_>) -> u64 {
    let topics = input.view.pipelines.iter().flat_map(|graph| &graph.topics);
    let history = topics
        .filter(|topic| topic.name == input.options.partition.topic)
        .flat_map(|one| &one.history);
    let past_peak = history.max().map(|rate| rate / input.topic.partition_count as u64);
    input
        .partitions()
        .filter_map(|(_, partition)| partition.records_per_s)
        .chain(past_peak)
        .max()
        .unwrap_or(0)
}

/// The offsets of a partition's cells.
struct OffsetAxis {
    /// The first offset of each cell, and the offset after the last cell. It is never empty.
    boundaries: Vec<i64>,
    /// The columns of a cell, with the space after it.
    pitch: u16,
    /// Whether each record has its value beside it.
    has_values: bool,
}

impl OffsetAxis {
    fn new(
        input: &SceneInput<'_>,
        partition: &PartitionDetailView,
        columns: &LogColumns,
    ) -> OffsetAxis {
        let ends = partition.replicas.iter().filter_map(|replica| replica.log_end);
        let end =
            ends.chain(truncated_offsets(partition).map(|offsets| offsets.end)).max().unwrap_or(0);
        let start = partition.replicas.iter().map(|replica| replica.log_start).min().unwrap_or(0);

        let pitch =
            2 + if input.has_layer(SceneLayer::Offsets) { width(&end.to_string()) } else { 0 };
        let value_pitch = value_pitch(input, partition, end - start, columns);
        let pitch = value_pitch.unwrap_or(pitch);
        let count = ((columns.records.width + 1) / pitch).max(1);
        let records_per_cell = columns.records_per_cell;

        // A long diverged log does not push the leader's records out of view.
        let visible_end =
            end.min(partition.log_end().unwrap_or(end) + i64::from(count / 2) * records_per_cell);

        // Outside a lesson the row moves by a third at a time: if it moved by one cell, a full row
        // would never change. It leaves room for the cells that a high watermark and a log end
        // usually split off.
        let whole_cells =
            i64::from(if records_per_cell > 1 { count.saturating_sub(2).max(1) } else { count });
        let step = if SceneScript::of(input.view, input.options).is_some() {
            1
        } else {
            i64::from(count / 3).max(1)
        };
        let first_cell = start / records_per_cell;
        let end_cell = (visible_end + records_per_cell - 1) / records_per_cell;
        let excess_cells = (end_cell - first_cell - whole_cells).max(0);
        let skipped_cells = (excess_cells + step - 1) / step * step;
        let first = (first_cell + skipped_cells) * records_per_cell;

        let whole = (0..=i64::from(count)).map(|index| first + index * records_per_cell);
        let splits = significant_offsets(partition).filter(|offset| *offset > first);
        let mut boundaries: Vec<i64> = whole.chain(splits).collect();
        boundaries.sort_unstable();
        boundaries.dedup();

        // With more splits than usual, the oldest cells give way.
        let needed_cells = boundaries.partition_point(|offset| *offset < visible_end);
        boundaries.drain(..needed_cells.saturating_sub(count.into()));
        boundaries.truncate(usize::from(count) + 1);
        OffsetAxis { boundaries, pitch, has_values: value_pitch.is_some() }
    }

    fn first(&self) -> i64 {
        self.boundaries[0]
    }
}

/// The offsets at which the replicas of a partition begin to differ, or its records are no longer
/// committed.
fn significant_offsets(partition: &PartitionDetailView) -> impl Iterator<Item = i64> {
    let of_replicas = partition
        .replicas
        .iter()
        .flat_map(|replica| [replica.log_end, replica.diverges_at])
        .flatten();
    let truncated =
        truncated_offsets(partition).into_iter().flat_map(|offsets| [offsets.start, offsets.end]);
    of_replicas.chain(partition.high_watermark).chain(truncated)
}

/// The columns of a cell with its value, if the whole log fits in that way. A stream of records has
/// no values, since they would vanish at once.
fn value_pitch(
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    records: i64,
    columns: &LogColumns,
) -> Option<u16> {
    let values =
        input.topic.values.iter().filter(|((number, ..), _)| *number == partition.name.partition);
    let pitch = 3 + values.map(|(_, value)| width(&to_single_line(value))).max()?;

    // If the values stopped fitting later in a script, the grown log would look shorter.
    let planned = SceneScript::of(input.view, input.options).map_or(0, SceneScript::record_count);
    let records = records
        .max(i64::try_from(planned / input.topic.partition_count as u64).unwrap_or(i64::MAX));

    let fits = records <= SCENE_VALUES_MAX.min(i64::from((columns.records.width + 1) / pitch));
    let is_stream =
        columns.records_per_cell > 1 || partition.records_per_s.is_some_and(|rate| rate > 2);
    (fits && !is_stream && !input.has_layer(SceneLayer::Offsets)).then_some(pitch)
}

/// The offsets that a replica has just truncated.
fn truncated_offsets(partition: &PartitionDetailView) -> Option<Range<i64>> {
    let truncation = partition.truncation.as_ref()?;
    (truncation.stage == TruncationStage::Truncated).then_some(truncation.to..truncation.from)
}

fn add_labels(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    columns: &LogColumns,
    y: u16,
) {
    let is_up = input.is_responsive(replica.broker);
    let dim = if is_up { ColorRole::Dim } else { ColorRole::Faint };

    if partition.leader == Some(replica.broker) {
        let log = Some(SceneLogRange {
            broker: replica.broker,
            partition: partition.name.partition,
            offsets: 0..0,
        });
        let role = if is_up { ColorRole::Lead } else { ColorRole::Faint };
        scene.shapes.push(SceneShape::Symbol {
            at: (columns.name.x, y).into(),
            symbol: SceneSymbol::Leader,
            role,
            log,
        });
    }

    let name = skip_columns(Rect { y, ..columns.name }, 2);
    let is_selected = is_up && partition.name == input.options.partition;
    let role = if is_selected { ColorRole::Text } else { dim };
    scene.add_text(
        name,
        &truncate_partition_name(&partition.name.to_string(), name.width),
        role,
        is_selected,
    );

    let mut tags = Rect { y, ..columns.tags };
    if input.has_layer(SceneLayer::Isr) {
        if replica.in_isr {
            scene.add_text(tags, "ISR", ColorRole::Sync, false);
        } else if partition.elr.contains(&replica.broker) {
            scene.add_text(tags, "ELR", ColorRole::Lag, false);
        }
        tags = skip_columns(tags, ISR_TAG_COLUMNS);
    }
    if let Some(epoch) = replica.leader_epoch.filter(|_| input.has_layer(SceneLayer::Epoch)) {
        scene.add_text(tags, &format!("epoch {epoch}"), dim, false);
    }
}

/// The symbol of a replica's cell with these offsets, and those of them that it stands for.
fn cell_content(
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    cell: &Range<i64>,
) -> Option<(SceneSymbol, Range<i64>)> {
    let part_in_cell = |log: Range<i64>| {
        Some(log.start.max(cell.start)..log.end.min(cell.end)).filter(|part| !part.is_empty())
    };
    if let Some(offsets) = part_in_cell(replica.log_start..replica.log_end?) {
        let is_diverged = replica.diverges_at.is_some_and(|offset| offset < offsets.end);
        let is_committed = partition.high_watermark.is_some_and(|offset| offset >= offsets.end);
        let symbol = if is_committed { SceneSymbol::Committed } else { SceneSymbol::Uncommitted };
        return Some((if is_diverged { SceneSymbol::Diverged } else { symbol }, offsets));
    }

    let has_truncated =
        partition.truncation.as_ref().is_some_and(|truncation| truncation.broker == replica.broker);
    if let Some(offsets) =
        truncated_offsets(partition).filter(|_| has_truncated).and_then(part_in_cell)
    {
        return Some((SceneSymbol::Cross, offsets));
    }

    // An in-sync replica lacks new records for a moment all the time.
    let missing =
        part_in_cell(replica.log_end?..known_log_end(partition)?).filter(|_| !replica.in_isr)?;
    Some((SceneSymbol::Missing, missing))
}

/// The end of the records that are known to exist. An attached console has only the last known log
/// of a silent broker, which may have lost records since.
fn known_log_end(partition: &PartitionDetailView) -> Option<i64> {
    let is_silent = |replica: &&ReplicaLogView| {
        matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete)
    };
    let end = partition.log_end()?;
    let current = partition.replicas.iter().filter(|one| !partition.is_attached || !is_silent(one));
    current.filter_map(|replica| replica.log_end).max().map(|highest| highest.min(end))
}

fn add_records(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    axis: &OffsetAxis,
    row: Rect,
) {
    let Some(log_end) = replica.log_end else {
        scene.add_text(row, "not known", ColorRole::Faint, false);
        return;
    };

    if axis.first() > replica.log_start {
        scene.add_text(Rect::new(row.x - 1, row.y, 1, 1), "…", ColorRole::Faint, false);
    }
    if log_end <= axis.first() && axis.first() > replica.log_start {
        return add_log_before_axis(scene, input, partition, replica, row);
    }

    let is_dead = input.card(replica.broker).is_none_or(|card| card.state.is_dead());
    let has_watermark =
        input.has_layer(SceneLayer::HighWatermark) && partition.leader == Some(replica.broker);

    let watermark_index =
        axis.boundaries.iter().position(|offset| Some(*offset) == partition.high_watermark);
    if let Some(index) = watermark_index.filter(|_| has_watermark) {
        let at = Position::new(row.x + index as u16 * axis.pitch - 1, row.y);
        scene.add_symbol(at, SceneSymbol::HighWatermark, ColorRole::Text);
    }

    for (index, ends) in (0..).zip(axis.boundaries.windows(2)) {
        let first = ends[0];
        let at = Position::new(row.x + index * axis.pitch, row.y);
        let Some((symbol, offsets)) = cell_content(partition, replica, &(first..ends[1])) else {
            continue;
        };
        // A lesson that asks what will happen must not show the answer.
        let symbol = if symbol == SceneSymbol::Diverged && input.view.awaits_prediction() {
            SceneSymbol::Uncommitted
        } else {
            symbol
        };
        let role = if is_dead && symbol != SceneSymbol::Diverged {
            ColorRole::Faint
        } else {
            symbol.role()
        };

        if input.has_layer(SceneLayer::Offsets) && symbol != SceneSymbol::Missing {
            scene.add_text(
                skip_columns(row, index * axis.pitch + 1),
                &first.to_string(),
                role,
                false,
            );
        }
        let value = input.topic.values.get(&(partition.name.partition, replica.broker, first));
        if let Some(value) = value.filter(|_| {
            axis.has_values && !matches!(symbol, SceneSymbol::Missing | SceneSymbol::Cross)
        }) {
            scene.add_text(
                skip_columns(row, index * axis.pitch + 2),
                &to_single_line(value),
                role,
                false,
            );
        }

        let log = Some(SceneLogRange {
            broker: replica.broker,
            partition: partition.name.partition,
            offsets,
        });
        scene.shapes.push(SceneShape::Symbol { at, symbol, role, log });
    }
}

/// Describes a log that ends before the first cell: the records that only it has, and those that it
/// lacks.
fn add_log_before_axis(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    mut row: Rect,
) {
    let diverged =
        replica.diverges_at.zip(replica.log_end).filter(|_| !input.view.awaits_prediction());
    if let Some((from, to)) = diverged {
        let text = format!("{} only here", format_count(to.abs_diff(from)));
        row = skip_columns(scene.add_text(row, &text, ColorRole::Dead, false), 2);
    }
    if replica.behind > 0 && partition.leader != Some(replica.broker) {
        scene.add_text(
            row,
            &format!("{} missing", format_count(replica.behind)),
            ColorRole::Lag,
            false,
        );
    }
}
