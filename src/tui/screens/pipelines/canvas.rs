//! The graph in terminal cells: the positions of boxes, and the lines between them.
//!
//! Invariants: drawing and clicks use the same [`PipelineNodeGrid`]. Each cell of a line knows its
//! direction, so lines that join and lines that cross look different. The selected item is always
//! visible.
//!
//! Not here: the content of boxes (`view`).

use super::SelectablePipelineNode;
use super::layout::{GraphEdgeSegment, PipelineGraphLayout, PipelineGraphPosition};
use crate::numbers::{format_count, format_lag};
use crate::pen::{Pen, width};
use crate::theme::ColorRole;
use kafkarium_view::{PipelineEdge, PipelineGraph};
use ratatui::layout::{Position, Rect};
use std::collections::{BTreeMap, BTreeSet};

/// The least width of a box, and the greatest unless a name needs more.
const BOX_CELLS_MIN: u16 = 16;
const BOX_CELLS_MAX: u16 = 24;
/// The border of a box and the blanks inside it, at both sides.
const BOX_FRAME_CELLS: u16 = 4;
/// The least and greatest width of the gap between two boxes.
const GAP_CELLS_MIN: u16 = 9;
const GAP_CELLS_MAX: u16 = 14;

/// The directions in which a line leaves a cell.
const NORTH: u8 = 1;
const EAST: u8 = 2;
const SOUTH: u8 = 4;
const WEST: u8 = 8;

/// The positions of the boxes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PipelineNodeGrid {
    area: Rect,
    box_width: u16,
    gap: u16,
    /// Rows of a box with its border.
    pub box_height: u16,
    step: u16,
    /// The first visible column.
    first_column: usize,
    /// Their number.
    columns: usize,
    first_row: usize,
    rows: usize,
}

impl PipelineNodeGrid {
    /// Sizes the boxes for an area. If not all fit, the selected one is as central as possible.
    /// `None` if a name does not fit into its box.
    pub(super) fn new(
        plan: &PipelineGraphLayout,
        area: Rect,
        selected: Option<&SelectablePipelineNode>,
    ) -> Option<PipelineNodeGrid> {
        let most =
            usize::from((area.width + GAP_CELLS_MIN) / (BOX_CELLS_MIN + GAP_CELLS_MIN)).max(1);
        let columns = plan.columns.clamp(1, most);
        let column_count = u16::try_from(columns).unwrap_or(1);
        let column_cells = area.width / column_count;
        let gap = (column_cells / 3).clamp(GAP_CELLS_MIN, GAP_CELLS_MAX);
        let usual_width =
            column_cells.saturating_sub(gap).clamp(BOX_CELLS_MIN.min(area.width), BOX_CELLS_MAX);

        // Long names get the spare cells and a part of the gaps, but never another column's.
        let names = plan.slots.iter().filter_map(|slot| slot.node.as_ref());
        let widest_name = names.map(|node| width(node.name())).max().unwrap_or(0);
        let box_width = usual_width.max(widest_name.saturating_add(BOX_FRAME_CELLS));
        let gap_cells = area.width.checked_sub(box_width.checked_mul(column_count)?)?;
        let gap = gap_cells.checked_div(column_count - 1).map_or(gap, |room| room.min(gap));
        if gap < GAP_CELLS_MIN {
            return None;
        }

        // A low area first loses the row between two boxes, and then a row of each box.
        let fits = |height: u16, between: u16| {
            plan.rows <= usize::from((area.height + between) / (height + between))
        };
        let (box_height, between) = [(5, 1), (5, 0), (4, 0)]
            .into_iter()
            .find(|(height, between)| fits(*height, *between))
            .unwrap_or((4, 0));
        let step = box_height + between;
        let rows = usize::from((area.height + between) / step).max(1);

        let slot = selected.and_then(|node| plan.slot_of(node));
        let first = |at: usize, room: usize, all: usize| {
            at.saturating_sub(room / 2).min(all.saturating_sub(room))
        };
        Some(PipelineNodeGrid {
            area,
            box_width,
            gap,
            box_height,
            step,
            first_column: slot.map_or(0, |slot| first(slot.column, columns, plan.columns)),
            columns,
            first_row: slot.map_or(0, |slot| first(slot.row, rows, plan.rows)),
            rows,
        })
    }

    /// The cells of a place, if it is visible.
    pub(super) fn box_area(&self, slot: &PipelineGraphPosition) -> Option<Rect> {
        let column =
            slot.column.checked_sub(self.first_column).filter(|column| *column < self.columns)?;
        let row = slot.row.checked_sub(self.first_row).filter(|row| *row < self.rows)?;
        let column = u16::try_from(column).ok()?;
        let row = u16::try_from(row).ok()?;
        let x = self.area.x + column * (self.box_width + self.gap);
        let y = self.area.y + row * self.step;
        Some(Rect { x, y, width: self.box_width, height: self.box_height })
    }

    /// The arrow that points to a place outside the visible ones.
    pub(super) fn direction_of_hidden(&self, slot: &PipelineGraphPosition) -> Option<&'static str> {
        let sides = [
            ("←", slot.column < self.first_column),
            ("→", slot.column >= self.first_column + self.columns),
            ("↑", slot.row < self.first_row),
            ("↓", slot.row >= self.first_row + self.rows),
        ];
        sides.into_iter().find(|(_, is_beyond)| *is_beyond).map(|(arrow, _)| arrow)
    }

    /// The item at a cell.
    pub(super) fn node_at(
        &self,
        plan: &PipelineGraphLayout,
        at: Position,
    ) -> Option<SelectablePipelineNode> {
        let is_there = |slot: &&PipelineGraphPosition| {
            self.box_area(slot).is_some_and(|cells| cells.contains(at))
        };
        plan.slots.iter().filter(|slot| slot.node.is_some()).find(is_there)?.node.clone()
    }
}

/// The lines, cell by cell.
#[derive(Debug, Default)]
struct GraphEdgeCanvas {
    cells: BTreeMap<(u16, u16), (u8, bool)>,
}

impl GraphEdgeCanvas {
    fn mark_cell(&mut self, at: (u16, u16), directions: u8, is_heavy: bool) {
        let cell = self.cells.entry(at).or_default();
        *cell = (cell.0 | directions, cell.1 || is_heavy);
    }

    /// From one box to the next: right, up or down at `turn`, and right.
    fn add_edge(&mut self, (x1, y1): (u16, u16), (x2, y2): (u16, u16), turn: u16, is_heavy: bool) {
        for x in x1..=x2 {
            let y = if x < turn { y1 } else { y2 };
            if x != turn || y1 == y2 {
                self.mark_cell((x, y), EAST | WEST, is_heavy);
            }
        }
        if y1 == y2 {
            return;
        }

        let (out, back) = if y2 > y1 { (SOUTH, NORTH) } else { (NORTH, SOUTH) };
        self.mark_cell((turn, y1), WEST | out, is_heavy);
        for y in y1.min(y2) + 1..y1.max(y2) {
            self.mark_cell((turn, y), NORTH | SOUTH, is_heavy);
        }
        self.mark_cell((turn, y2), EAST | back, is_heavy);
    }

    fn is_free(&self, x: u16, y: u16, cells: u16) -> bool {
        (x..x.saturating_add(cells)).all(|x| !self.cells.contains_key(&(x, y)))
    }
}

fn line_glyph(directions: u8, is_heavy: bool) -> &'static str {
    const ALONG: u8 = EAST | WEST;
    const UPRIGHT: u8 = NORTH | SOUTH;
    const HEAVY: [(u8, &str); 6] = [
        (ALONG, "━"),
        (UPRIGHT, "┃"),
        (EAST | SOUTH, "┏"),
        (WEST | SOUTH, "┓"),
        (EAST | NORTH, "┗"),
        (WEST | NORTH, "┛"),
    ];
    const LIGHT: [(u8, &str); 10] = [
        (ALONG, "─"),
        (UPRIGHT, "│"),
        (EAST | SOUTH, "╭"),
        (WEST | SOUTH, "╮"),
        (EAST | NORTH, "╰"),
        (WEST | NORTH, "╯"),
        (UPRIGHT | EAST, "├"),
        (UPRIGHT | WEST, "┤"),
        (ALONG | SOUTH, "┬"),
        (ALONG | NORTH, "┴"),
    ];

    // Junctions have no heavy form here.
    let preferred: &[_] = if is_heavy { &HEAVY } else { &[] };
    let found = preferred.iter().chain(&LIGHT).find(|(known, _)| *known == directions);
    found.map_or("┼", |(_, glyph)| glyph)
}

/// The traffic of a line, and whether its records wait for the bottleneck.
fn edge_of_segment<'a>(
    pipelines: &'a PipelineGraph,
    plan: &PipelineGraphLayout,
    segment: &GraphEdgeSegment,
) -> Option<(&'a PipelineEdge, bool)> {
    let line = plan.lines.get(segment.line)?;
    let application = pipelines.applications.get(line.application)?;
    let edge = if line.reads {
        application.reads.get(line.edge)
    } else {
        application.writes.get(line.edge)
    }?;
    let slow = pipelines.bottleneck.as_ref();
    let waits = line.reads
        && slow
            .is_some_and(|slow| slow.application == application.name && slow.topic == edge.topic);
    Some((edge, waits))
}

/// A visible piece of a line.
struct VisibleEdgeSegment<'a> {
    segment: &'a GraphEdgeSegment,
    from: (u16, u16),
    to: (u16, u16),
    turn: u16,
}

/// Draws all lines with their traffic.
pub(super) fn draw_edges(
    pen: &mut Pen<'_>,
    pipelines: &PipelineGraph,
    plan: &PipelineGraphLayout,
    grid: &PipelineNodeGrid,
) {
    let drawn = visible_segments(plan, grid);
    let mut wires = GraphEdgeCanvas::default();
    for visible in &drawn {
        let waits =
            edge_of_segment(pipelines, plan, visible.segment).is_some_and(|(_, waits)| waits);
        wires.add_edge(visible.from, visible.to, visible.turn, waits);

        // A line passes through its own place between two boxes.
        let slot = &plan.slots[visible.segment.to];
        if slot.node.is_none()
            && let Some(cells) = grid.box_area(slot)
        {
            for x in cells.x..cells.right() {
                wires.mark_cell((x, visible.to.1), EAST | WEST, waits);
            }
        }
    }

    let theme = pen.theme;
    for ((x, y), (directions, is_heavy)) in &wires.cells {
        let style =
            if *is_heavy { theme.bold(ColorRole::Lag) } else { theme.fg(ColorRole::SyncLow) };
        pen.draw_text(*x, *y, 1, line_glyph(*directions, *is_heavy), style);
    }

    for visible in drawn.iter().filter(|visible| plan.slots[visible.segment.to].node.is_some()) {
        let waits =
            edge_of_segment(pipelines, plan, visible.segment).is_some_and(|(_, waits)| waits);
        let style = if waits { theme.bold(ColorRole::Lag) } else { theme.fg(ColorRole::SyncLow) };
        pen.draw_text(visible.to.0, visible.to.1, 1, "►", style);
    }

    draw_traffic_labels(pen, pipelines, plan, &drawn, &wires);
}

/// For each column, the places whose lines change their row, in the order in which they turn from
/// left to right. A line has to leave a row before another one enters it, or they look like one. So
/// the top one of the rising lines turns first, and the bottom one of the falling lines.
fn turn_order(plan: &PipelineGraphLayout) -> BTreeMap<usize, Vec<usize>> {
    let row_of = |slot: usize| plan.slots[slot].row;
    let mut rising = BTreeSet::new();
    let mut falling = BTreeSet::new();
    for &GraphEdgeSegment { from, to, .. } in &plan.segments {
        if row_of(to) < row_of(from) {
            rising.insert((row_of(from), from));
        } else if row_of(to) > row_of(from) {
            falling.insert((row_of(from), from));
        }
    }

    let only_rising = rising.difference(&falling);
    let mut turns: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for &(_, slot) in only_rising.chain(falling.iter().rev()) {
        turns.entry(plan.slots[slot].column).or_default().push(slot);
    }
    turns
}

/// The segments of lines whose two ends are visible, with their cells on the screen.
fn visible_segments<'a>(
    plan: &'a PipelineGraphLayout,
    grid: &PipelineNodeGrid,
) -> Vec<VisibleEdgeSegment<'a>> {
    let mut drawn = Vec::new();
    let turns = turn_order(plan);

    for segment in &plan.segments {
        let from = &plan.slots[segment.from];
        let to = &plan.slots[segment.to];
        let (Some(left), Some(right)) = (grid.box_area(from), grid.box_area(to)) else { continue };
        let x1 = left.right();
        let x2 = right.x.saturating_sub(1);

        let turning = turns.get(&from.column);
        let at =
            turning.and_then(|all| all.iter().position(|slot| *slot == segment.from)).unwrap_or(0);
        let room = usize::from(x2.saturating_sub(x1 + 3)).max(1);
        let turn = x1 + 1 + u16::try_from(at * 2 % room).unwrap_or(0);
        drawn.push(VisibleEdgeSegment {
            segment,
            from: (x1, left.y + 2),
            to: (x2, right.y + 2),
            turn,
        });
    }
    drawn
}

/// Writes the traffic of each line beside it, if there is room.
fn draw_traffic_labels(
    pen: &mut Pen<'_>,
    pipelines: &PipelineGraph,
    plan: &PipelineGraphLayout,
    drawn: &[VisibleEdgeSegment<'_>],
    wires: &GraphEdgeCanvas,
) {
    let theme = pen.theme;
    let mut taken: Vec<Rect> = Vec::new();
    for visible in drawn {
        let Some((edge, waits)) = edge_of_segment(pipelines, plan, visible.segment) else {
            continue;
        };
        let line = &plan.lines[visible.segment.line];

        // Beside the application, where no other line has the same traffic.
        let is_last = plan.slots[visible.segment.to].node.is_some();
        let is_first = plan.slots[visible.segment.from].node.is_some();
        if (line.reads && !is_last) || (!line.reads && !is_first) {
            continue;
        }

        let text = match (waits, edge.waits.lower_bound(), edge.records_per_s) {
            (true, Some(_), _) => format!("{} wait", edge.waits.format(format_count)),
            (_, _, Some(rate)) => format!("{}/s", rate.format(format_lag)),
            _ => continue,
        };
        let cells = width(&text);
        let near = visible.to.0.saturating_sub(cells);
        let far = visible.from.0 + 1;
        let room = visible.to.0.saturating_sub(visible.from.0);
        if cells > room {
            continue;
        }

        // The label takes the first free place above or below either end of the line.
        let at_end = [(near, visible.to.1 - 1), (near, visible.to.1 + 1)];
        let at_begin = [(far, visible.from.1 - 1), (far, visible.from.1 + 1)];
        let places =
            if line.reads { [at_end, at_begin].concat() } else { [at_begin, at_end].concat() };

        let is_free = |(x, y): &(u16, u16)| {
            let own = Rect { x: *x, y: *y, width: cells, height: 1 };
            wires.is_free(*x, *y, cells) && !taken.iter().any(|other| other.intersects(own))
        };
        if let Some((x, y)) = places.into_iter().find(is_free) {
            taken.push(Rect { x, y, width: cells, height: 1 });
            let style = if waits { theme.bold(ColorRole::Lag) } else { theme.fg(ColorRole::Sync) };
            pen.draw_text(x, y, cells, &text, style);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_meet_are_joined() {
        let mut wires = GraphEdgeCanvas::default();
        wires.add_edge((0, 0), (6, 0), 2, false);
        wires.add_edge((0, 0), (6, 3), 2, false);
        let at = |x, y| line_glyph(wires.cells[&(x, y)].0, wires.cells[&(x, y)].1);
        assert_eq!([at(1, 0), at(2, 0), at(2, 1), at(2, 3), at(6, 3)], ["─", "┬", "│", "╰", "─"]);
        assert!(wires.is_free(3, 1, 4) && !wires.is_free(1, 1, 4));
    }

    #[test]
    fn a_heavy_line_has_heavy_corners() {
        let mut wires = GraphEdgeCanvas::default();
        wires.add_edge((0, 4), (6, 0), 3, true);
        let at = |x, y| line_glyph(wires.cells[&(x, y)].0, wires.cells[&(x, y)].1);
        assert_eq!([at(0, 4), at(3, 4), at(3, 2), at(3, 0), at(5, 0)], ["━", "┛", "┃", "┏", "━"]);
    }

    /// The order of the turns of lines between two columns, each given by its two rows.
    fn order_of(lines: &[(usize, usize)]) -> Vec<usize> {
        let mut plan = PipelineGraphLayout::default();
        for (line, &(from_row, to_row)) in lines.iter().enumerate() {
            plan.slots.push(PipelineGraphPosition { node: None, column: 0, row: from_row });
            plan.slots.push(PipelineGraphPosition { node: None, column: 1, row: to_row });
            plan.segments.push(GraphEdgeSegment { from: 2 * line, to: 2 * line + 1, line });
        }
        turn_order(&plan)[&0].iter().map(|slot| plan.slots[*slot].row).collect()
    }

    #[test]
    fn a_line_leaves_its_row_before_the_next_one_enters_it() {
        assert_eq!(order_of(&[(2, 1), (0, 0), (1, 0), (3, 2)]), [1, 2, 3]);
        assert_eq!(order_of(&[(0, 1), (2, 3), (1, 2)]), [2, 1, 0]);
    }
}
