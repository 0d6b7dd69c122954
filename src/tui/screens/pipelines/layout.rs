//! The layout of the graph: columns from left to right in the direction of the data, and rows so
//! that most lines are straight.
//!
//! This is Sugiyama's method: layers by the longest path, a place for each line in the layers that
//! it passes, and rows by the average of the neighbours.
//!
//! Invariants: a pure function. Each item has its own place. A line connects neighbouring columns.
//! Connections back (an application that writes to its own input) have no line and are in
//! `back_edges`.
//!
//! Not here: terminal cells (`canvas`).

use super::SelectablePipelineNode;
use kafkarium_view::{PipelineGraph, Rate};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How often the rows are aligned, in each direction.
const SWEEPS: usize = 3;
/// The most items in the graph, the busiest ones: no user could follow more lines.
pub(super) const NODES_MAX: usize = 120;

/// The column and row of a node, or of an edge that passes through the column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PipelineGraphPosition {
    /// The item; `None`: only a line.
    pub node: Option<SelectablePipelineNode>,
    /// From the left.
    pub column: usize,
    /// From the top.
    pub row: usize,
}

/// A segment of an edge, from a slot to one in the next column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct GraphEdgeSegment {
    /// Where it begins, in [`PipelineGraphLayout::slots`].
    pub from: usize,
    /// Where it ends.
    pub to: usize,
    /// Which line, in [`PipelineGraphLayout::lines`].
    pub line: usize,
}

/// Identifies an edge among the reads or writes of an application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PipelineEdgeId {
    pub application: usize,
    /// Whether the application reads; else it writes.
    pub reads: bool,
    /// The index of the edge among those that the application reads or writes.
    pub edge: usize,
}

/// The layout of the pipeline graph: a column and a row for each node, and the segments of each
/// edge.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct PipelineGraphLayout {
    /// Of items, and of passing lines.
    pub slots: Vec<PipelineGraphPosition>,
    /// All pieces of lines.
    pub segments: Vec<GraphEdgeSegment>,
    pub lines: Vec<PipelineEdgeId>,
    /// Lines that lead back to an earlier item.
    pub back_edges: Vec<PipelineEdgeId>,
    pub columns: usize,
    pub rows: usize,
    /// The number of items without a place, because there are too many.
    pub omitted: usize,
}

/// All that a layout depends on: the applications that get a place, and their topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PipelineGraphShape {
    applications: Vec<ShownApplication>,
    /// The number of applications without a place.
    omitted: usize,
}

/// An application that gets a place.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ShownApplication {
    name: Arc<str>,
    /// Its edges, each with its topic, except those to topics of its own.
    lines: Vec<(PipelineEdgeId, Arc<str>)>,
}

impl PipelineGraphShape {
    /// The shape of a graph, which has none of its numbers.
    pub(super) fn of(pipelines: &PipelineGraph) -> PipelineGraphShape {
        let mut applications = Vec::new();
        for application in shown_applications(pipelines) {
            let one = &pipelines.applications[application];
            let mut lines = Vec::new();
            for (reads, edges) in [(true, &one.reads), (false, &one.writes)] {
                for (index, edge) in edges.iter().enumerate().filter(|(_, edge)| !edge.own) {
                    let line = PipelineEdgeId { application, reads, edge: index };
                    lines.push((line, Arc::clone(&edge.topic)));
                }
            }
            applications.push(ShownApplication { name: Arc::clone(&one.name), lines });
        }

        let omitted = pipelines.applications.len() - applications.len();
        PipelineGraphShape { applications, omitted }
    }
}

/// The graph with its nodes identified by their indexes.
struct IndexedPipelineGraph {
    nodes: Vec<SelectablePipelineNode>,
    edges: Vec<IndexedEdge>,
}

/// An edge in the direction of the data.
struct IndexedEdge {
    from: usize,
    to: usize,
    line: PipelineEdgeId,
}

/// The indexes of the applications that get a place. In a large graph they are those with the
/// largest lag, and then with the highest rate.
fn shown_applications(pipelines: &PipelineGraph) -> Vec<usize> {
    let mut applications = Vec::from_iter(0..pipelines.applications.len());
    if applications.len() + pipelines.topics.len() <= NODES_MAX {
        return applications;
    }

    applications.sort_by_cached_key(|index| {
        let application = &pipelines.applications[*index];
        let edges = application.reads.iter().chain(&application.writes);
        let lag = edges.clone().filter_map(|edge| edge.waits.lower_bound()).max();
        std::cmp::Reverse((lag, edges.filter_map(|edge| edge.records_per_s).sum::<Rate>()))
    });
    applications.truncate(NODES_MAX / 2);
    applications.sort();
    applications
}

/// Numbers the applications and their topics.
fn build_graph(shape: &PipelineGraphShape) -> IndexedPipelineGraph {
    let mut numbers: BTreeMap<SelectablePipelineNode, usize> = BTreeMap::new();
    let mut graph = IndexedPipelineGraph { nodes: Vec::new(), edges: Vec::new() };
    let mut number_of = |node: SelectablePipelineNode, nodes: &mut Vec<SelectablePipelineNode>| {
        *numbers.entry(node.clone()).or_insert_with(|| {
            nodes.push(node);
            nodes.len() - 1
        })
    };

    for ShownApplication { name, lines } in &shape.applications {
        let own = number_of(SelectablePipelineNode::Application(name.clone()), &mut graph.nodes);
        for (line, topic) in lines {
            let topic = number_of(SelectablePipelineNode::Topic(topic.clone()), &mut graph.nodes);
            let (from, to) = if line.reads { (topic, own) } else { (own, topic) };
            graph.edges.push(IndexedEdge { from, to, line: line.clone() });
        }
    }
    graph
}

/// Removes and returns the edges that close a cycle: in a depth-first search, those that lead to a
/// node on the present path.
fn remove_back_edges(graph: &mut IndexedPipelineGraph) -> Vec<PipelineEdgeId> {
    #[derive(Clone, Copy, PartialEq)]
    enum VisitState {
        New,
        Open,
        Done,
    }

    let count = graph.nodes.len();
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); count];
    let mut has_source = vec![false; count];
    for (number, IndexedEdge { from, to, .. }) in graph.edges.iter().enumerate() {
        next[*from].push(number);
        has_source[*to] = true;
    }

    // The search starts at the sources, so that the remaining edges lead away from them.
    let mut marks = vec![VisitState::New; count];
    let mut leads_back = vec![false; graph.edges.len()];
    let begins = (0..count).filter(|node| !has_source[*node]).chain(0..count);
    for begin in begins.collect::<Vec<_>>() {
        if marks[begin] != VisitState::New {
            continue;
        }

        // Each node on the path has the index of its next edge.
        marks[begin] = VisitState::Open;
        let mut path = vec![(begin, 0)];
        while let Some((node, at)) = path.last_mut() {
            let Some(edge) = next[*node].get(*at).copied() else {
                marks[*node] = VisitState::Done;
                path.pop();
                continue;
            };
            *at += 1;

            let to = graph.edges[edge].to;
            match marks[to] {
                VisitState::New => {
                    marks[to] = VisitState::Open;
                    path.push((to, 0));
                }
                VisitState::Open => leads_back[edge] = true,
                VisitState::Done => {}
            }
        }
    }

    let mut back_edges = Vec::new();
    for (edge, is_back_edge) in std::mem::take(&mut graph.edges).into_iter().zip(leads_back) {
        if is_back_edge {
            back_edges.push(edge.line);
        } else {
            graph.edges.push(edge);
        }
    }
    back_edges
}

/// The longest path to each node, in steps.
fn assign_layers(graph: &IndexedPipelineGraph) -> Vec<usize> {
    let mut layers = vec![0; graph.nodes.len()];
    // Without cycles this ends after as many rounds as the longest path has steps.
    for _ in 0..graph.nodes.len() {
        let mut is_changed = false;
        for IndexedEdge { from, to, .. } in &graph.edges {
            if layers[*to] <= layers[*from] {
                layers[*to] = layers[*from] + 1;
                is_changed = true;
            }
        }
        if !is_changed {
            break;
        }
    }

    // A source is beside its nearest topic.
    let mut has_source = vec![false; graph.nodes.len()];
    let mut nearest = vec![usize::MAX; graph.nodes.len()];
    for IndexedEdge { from, to, .. } in &graph.edges {
        has_source[*to] = true;
        nearest[*from] = nearest[*from].min(layers[*to]);
    }
    for IndexedEdge { from, .. } in graph.edges.iter().filter(|edge| !has_source[edge.from]) {
        layers[*from] = nearest[*from] - 1;
    }
    layers
}

impl PipelineGraphLayout {
    /// Gives each node a column by its distance from the sources, and a row near its neighbours.
    pub(super) fn new(shape: &PipelineGraphShape) -> PipelineGraphLayout {
        let mut graph = build_graph(shape);
        let back_edges = remove_back_edges(&mut graph);
        let layers = assign_layers(&graph);

        let slot = |(node, column): (&SelectablePipelineNode, &usize)| PipelineGraphPosition {
            node: Some(node.clone()),
            column: *column,
            row: 0,
        };
        let mut plan = PipelineGraphLayout {
            slots: graph.nodes.iter().zip(&layers).map(slot).collect(),
            back_edges,
            omitted: shape.omitted,
            columns: layers.iter().max().map_or(0, |last| last + 1),
            ..PipelineGraphLayout::default()
        };

        // A line that spans several columns has a place of its own in each of those between.
        for IndexedEdge { from, to, line } in graph.edges {
            plan.lines.push(line);
            let line = plan.lines.len() - 1;
            let mut before = from;
            for column in layers[from] + 1..layers[to] {
                plan.slots.push(PipelineGraphPosition { node: None, column, row: 0 });
                let between = plan.slots.len() - 1;
                plan.segments.push(GraphEdgeSegment { from: before, to: between, line });
                before = between;
            }
            plan.segments.push(GraphEdgeSegment { from: before, to, line });
        }

        plan.assign_rows();
        plan
    }

    /// The places of each column, from the top.
    fn slots_by_column(&self) -> Vec<Vec<usize>> {
        let mut order = vec![Vec::new(); self.columns];
        for (number, slot) in self.slots.iter().enumerate() {
            order[slot.column].push(number);
        }
        order
    }

    /// Aligns the columns with their neighbours, from the left and from the right in turn.
    fn assign_rows(&mut self) {
        let mut order = self.slots_by_column();
        for column in &order {
            for (row, slot) in column.iter().enumerate() {
                self.slots[*slot].row = row;
            }
        }

        let [before, after] = [false, true].map(|forward| self.connected_slots(forward));
        for sweep in 0..SWEEPS * 2 {
            let forward = sweep % 2 == 0;
            let columns: Vec<usize> = if forward {
                (0..self.columns).collect()
            } else {
                (0..self.columns).rev().collect()
            };
            for column in columns {
                self.align_column(&mut order[column], if forward { &before } else { &after });
            }
        }

        let first = self.slots.iter().map(|slot| slot.row).min().unwrap_or(0);
        self.slots.iter_mut().for_each(|slot| slot.row -= first);
        self.rows = self.slots.iter().map(|slot| slot.row + 1).max().unwrap_or(0);
    }

    /// For each place, those in the next column or in the one before to which it has a segment.
    pub(super) fn connected_slots(&self, forward: bool) -> Vec<Vec<usize>> {
        let mut connected = vec![Vec::new(); self.slots.len()];
        for &GraphEdgeSegment { from, to, .. } in &self.segments {
            let (here, there) = if forward { (from, to) } else { (to, from) };
            connected[here].push(there);
        }
        connected
    }

    /// Moves each item of a column to the middle of the places that it is `connected` to.
    fn align_column(&mut self, column: &mut [usize], connected: &[Vec<usize>]) {
        let preferred = |number: usize| {
            let rows = connected[number].iter().map(|other| self.slots[*other].row);
            // Twice the row, so that the middle of two rows is an integer.
            if connected[number].is_empty() {
                self.slots[number].row * 2
            } else {
                rows.sum::<usize>() * 2 / connected[number].len()
            }
        };

        let mut preferred_rows: Vec<(usize, usize)> =
            column.iter().map(|number| (preferred(*number), *number)).collect();
        preferred_rows.sort_by_key(|(preferred, _)| *preferred);

        // An item whose row is taken gets the next free one.
        let mut free = 0;
        for (at, (preferred, number)) in preferred_rows.into_iter().enumerate() {
            let row = (preferred / 2).max(free);
            self.slots[number].row = row;
            column[at] = number;
            free = row + 1;
        }
    }

    /// The place of an item.
    pub(super) fn slot_of(&self, node: &SelectablePipelineNode) -> Option<&PipelineGraphPosition> {
        self.slots.iter().find(|slot| slot.node.as_ref() == Some(node))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use kafkarium_view::{PipelineApplication, PipelineEdge, PipelineTopic};

    fn layout_of(pipelines: &PipelineGraph) -> PipelineGraphLayout {
        PipelineGraphLayout::new(&PipelineGraphShape::of(pipelines))
    }

    /// A graph of applications, each with the topics that it reads and those that it writes.
    pub(crate) fn pipelines(applications: &[(&str, &[&str], &[&str])]) -> PipelineGraph {
        let edges = |topics: &[&str]| -> Vec<PipelineEdge> {
            topics
                .iter()
                .map(|topic| PipelineEdge { topic: Arc::from(*topic), ..PipelineEdge::default() })
                .collect()
        };
        let one = |(name, reads, writes): &(&str, &[&str], &[&str])| PipelineApplication {
            name: Arc::from(*name),
            reads: edges(reads),
            writes: edges(writes),
            ..PipelineApplication::default()
        };
        let mut names: Vec<&str> = applications
            .iter()
            .flat_map(|(_, reads, writes)| reads.iter().chain(*writes))
            .copied()
            .collect();
        names.sort_unstable();
        names.dedup();
        let topic =
            |name: &str| PipelineTopic { name: Arc::from(name), ..PipelineTopic::default() };
        PipelineGraph {
            applications: applications.iter().map(one).collect(),
            topics: names.into_iter().map(topic).collect(),
            bottleneck: None,
        }
    }

    fn at(plan: &PipelineGraphLayout, name: &str) -> (usize, usize) {
        let slot = plan
            .slots
            .iter()
            .find(|slot| slot.node.as_ref().is_some_and(|node| **node.name() == *name));
        slot.map(|slot| (slot.column, slot.row)).unwrap_or_else(|| panic!("{name} has no place"))
    }

    #[test]
    fn data_flow_from_left_to_right_and_straight() {
        let plan = layout_of(&pipelines(&[
            ("shop", &[], &["orders"]),
            ("enrich", &["orders"], &["big-orders"]),
            ("mail", &["big-orders"], &[]),
        ]));
        let names = ["shop", "orders", "enrich", "big-orders", "mail"];
        assert_eq!(names.map(|name| at(&plan, name)), [(0, 0), (1, 0), (2, 0), (3, 0), (4, 0)]);
        assert_eq!((plan.columns, plan.rows, plan.segments.len()), (5, 1, 4));
    }

    #[test]
    fn nodes_and_passing_edges_never_share_a_slot() {
        let plan = layout_of(&pipelines(&[
            ("a", &[], &["t1", "t2", "t3"]),
            ("b", &["t1", "t2"], &["t4"]),
            ("c", &["t4", "t1"], &["t5"]),
            ("d", &["t3", "t5"], &[]),
            ("e", &["t1"], &[]),
        ]));
        let mut places: Vec<(usize, usize)> =
            plan.slots.iter().map(|slot| (slot.column, slot.row)).collect();
        places.sort_unstable();
        let count = places.len();
        places.dedup();
        assert_eq!(places.len(), count);
        for segment in &plan.segments {
            assert_eq!(plan.slots[segment.from].column + 1, plan.slots[segment.to].column);
        }
    }

    #[test]
    fn back_edges_have_no_line() {
        let plan = layout_of(&pipelines(&[
            ("a", &["t", "retry"], &["retry"]),
            ("b", &["x"], &["y"]),
            ("c", &["y"], &["x"]),
        ]));
        assert_eq!(plan.back_edges.len(), 2);
        assert!(plan.columns >= 3);
    }

    #[test]
    fn a_large_graph_is_laid_out_in_part_and_counts_omitted_nodes() {
        let names: Vec<String> = (0..500).map(|number| format!("app-{number}")).collect();
        let many: Vec<(&str, &[&str], &[&str])> =
            names.iter().map(|name| (name.as_str(), &[][..], &["t"][..])).collect();
        let plan = layout_of(&pipelines(&many));
        assert_eq!(plan.omitted, 500 - NODES_MAX / 2);
        assert_eq!(layout_of(&PipelineGraph::default()), PipelineGraphLayout::default());
    }
}
