//! The layout of the graph: columns from left to right in the direction of the data, and rows so that most lines are
//! straight.
//!
//! This is Sugiyama's method: layers by the longest path, a place for each line in the layers that it passes, and rows
//! by the average of the neighbours.
//!
//! Invariants: a pure function. Each item has its own place. A line connects neighbouring columns. Connections back (an
//! application that writes to its own input) have no line and are in `returns`.
//!
//! Not here: terminal cells (`canvas`).

use super::Node;
use crate::common::picture::view::Pipelines;
use crate::sorted::{SortedMap, Sorting};

/// How often the rows are aligned, in each direction.
const SWEEPS: usize = 3;
/// The most items in the graph, the busiest ones: no user could follow more lines.
pub(super) const NODES_MAX: usize = 120;

/// A place of an item, or one that a line passes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NodePlace {
    /// The item; `None`: only a line.
    pub node: Option<Node>,
    /// From the left.
    pub column: usize,
    /// From the top.
    pub row: usize,
}

/// A piece of a line, from a place to one in the next column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Piece {
    /// Where it begins, in [`Plan::places`].
    pub from: usize,
    /// Where it ends.
    pub to: usize,
    /// Which line, in [`Plan::lines`].
    pub line: usize,
}

/// The traffic between two items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub application: usize,
    /// Whether the application reads; else it writes.
    pub reads: bool,
    /// The index of the edge among those that the application reads or writes.
    pub edge: usize,
}

/// See the module.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Plan {
    /// Of items, and of passing lines.
    pub places: Vec<NodePlace>,
    /// All pieces of lines.
    pub pieces: Vec<Piece>,
    pub lines: Vec<Line>,
    /// Lines that lead back to an earlier item.
    pub returns: Vec<Line>,
    pub columns: usize,
    pub rows: usize,
    /// The number of items without a place, because there are too many.
    pub left_out: usize,
}

/// The graph by numbers.
struct Graph {
    nodes: Vec<Node>,
    /// From, to, and the line.
    edges: Vec<(usize, usize, Line)>,
}

fn graph(pipelines: &Pipelines) -> (Graph, usize) {
    let all = pipelines.applications.iter().enumerate();
    let mut applications: Vec<usize> = all.map(|(number, _)| number).collect();
    let mut left_out = 0;
    if applications.len() + pipelines.topics.len() > NODES_MAX {
        let busy = |number: &usize| {
            let one = &pipelines.applications[*number];
            let edges = one.reads.iter().chain(&one.writes);
            let waits = edges.clone().filter_map(|edge| edge.waits).max();
            std::cmp::Reverse((waits, edges.filter_map(|edge| edge.records_per_s).sum::<u64>()))
        };
        applications.order_by_key(busy);
        left_out = applications.len().saturating_sub(NODES_MAX / 2);
        applications.truncate(NODES_MAX / 2);
        applications.order();
    }
    let mut numbers: SortedMap<Node, usize> = SortedMap::new();
    let mut graph = Graph { nodes: Vec::new(), edges: Vec::new() };
    let mut number_of = |node: Node, nodes: &mut Vec<Node>| {
        *numbers.entry(node.clone()).or_insert_with(|| {
            nodes.push(node);
            nodes.len() - 1
        })
    };
    for application in applications {
        let one = &pipelines.applications[application];
        let own = number_of(Node::Application(one.name.clone()), &mut graph.nodes);
        let (reads, writes) = (one.reads.iter().enumerate(), one.writes.iter().enumerate());
        let edges = reads.map(|(edge, of)| (true, edge, of)).chain(writes.map(|(edge, of)| (false, edge, of)));
        for (reads, edge, of) in edges.filter(|(_, _, of)| !of.own) {
            let topic = number_of(Node::Topic(of.topic.clone()), &mut graph.nodes);
            let (from, to) = if reads { (topic, own) } else { (own, topic) };
            graph.edges.push((from, to, Line { application, reads, edge }));
        }
    }
    (graph, left_out)
}

/// Removes the edges that lead back: those to an item on the present path.
fn without_returns(graph: &mut Graph) -> Vec<Line> {
    #[derive(Clone, Copy, PartialEq)]
    enum Mark {
        New,
        Open,
        Done,
    }
    let count = graph.nodes.len();
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); count];
    let mut has_source = vec![false; count];
    for (number, (from, to, _)) in graph.edges.iter().enumerate() {
        next[*from].push(number);
        has_source[*to] = true;
    }
    let mut marks = vec![Mark::New; count];
    let mut leads_back = vec![false; graph.edges.len()];
    let begins = (0..count).filter(|node| !has_source[*node]).chain(0..count);
    for begin in begins.collect::<Vec<_>>() {
        if marks[begin] != Mark::New {
            continue;
        }
        marks[begin] = Mark::Open;
        let mut path = vec![(begin, 0)];
        while let Some((node, at)) = path.last_mut() {
            let Some(edge) = next[*node].get(*at).copied() else {
                marks[*node] = Mark::Done;
                path.pop();
                continue;
            };
            *at += 1;
            let to = graph.edges[edge].1;
            match marks[to] {
                Mark::New => {
                    marks[to] = Mark::Open;
                    path.push((to, 0));
                }
                Mark::Open => leads_back[edge] = true,
                Mark::Done => {}
            }
        }
    }
    let mut returns = Vec::new();
    let mut number = 0;
    graph.edges.retain(|(_, _, line)| {
        number += 1;
        if leads_back[number - 1] {
            returns.push(line.clone());
        }
        !leads_back[number - 1]
    });
    returns
}

/// The longest path to each node, in steps.
fn layers(graph: &Graph) -> Vec<usize> {
    let mut layers = vec![0; graph.nodes.len()];
    // Without cycles this ends after as many rounds as the longest path has steps.
    for _ in 0..graph.nodes.len() {
        let mut is_changed = false;
        for (from, to, _) in &graph.edges {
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
    for node in 0..graph.nodes.len() {
        let has_source = graph.edges.iter().any(|(_, to, _)| *to == node);
        let nearest = graph.edges.iter().filter(|(from, _, _)| *from == node).map(|(_, to, _)| layers[*to]).min();
        if let Some(nearest) = nearest.filter(|_| !has_source) {
            layers[node] = nearest - 1;
        }
    }
    layers
}

impl Plan {
    /// Computes the layout.
    pub(super) fn of(pipelines: &Pipelines) -> Plan {
        let (mut graph, left_out) = graph(pipelines);
        let returns = without_returns(&mut graph);
        let layers = layers(&graph);
        let place = |(node, column): (&Node, &usize)| NodePlace { node: Some(node.clone()), column: *column, row: 0 };
        let mut plan = Plan {
            places: graph.nodes.iter().zip(&layers).map(place).collect(),
            returns,
            left_out,
            columns: layers.iter().max().map_or(0, |last| last + 1),
            ..Plan::default()
        };
        for (from, to, line) in graph.edges {
            plan.lines.push(line);
            let line = plan.lines.len() - 1;
            let mut before = from;
            for column in layers[from] + 1..layers[to] {
                plan.places.push(NodePlace { node: None, column, row: 0 });
                let between = plan.places.len() - 1;
                plan.pieces.push(Piece { from: before, to: between, line });
                before = between;
            }
            plan.pieces.push(Piece { from: before, to, line });
        }
        plan.give_rows();
        plan
    }

    /// The places of each column, from the top.
    fn order(&self) -> Vec<Vec<usize>> {
        let mut order = vec![Vec::new(); self.columns];
        for (number, place) in self.places.iter().enumerate() {
            order[place.column].push(number);
        }
        order
    }

    fn give_rows(&mut self) {
        let mut order = self.order();
        for column in &order {
            for (row, place) in column.iter().enumerate() {
                self.places[*place].row = row;
            }
        }
        for sweep in 0..SWEEPS * 2 {
            let forward = sweep % 2 == 0;
            let columns: Vec<usize> =
                if forward { (0..self.columns).collect() } else { (0..self.columns).rev().collect() };
            for column in columns {
                self.even_out(&mut order[column], forward);
            }
        }
        let first = self.places.iter().map(|place| place.row).min().unwrap_or(0);
        self.places.iter_mut().for_each(|place| place.row -= first);
        self.rows = self.places.iter().map(|place| place.row + 1).max().unwrap_or(0);
    }

    /// Moves each item of a column to the middle of its neighbours in the column before it or after it.
    fn even_out(&mut self, column: &mut [usize], forward: bool) {
        let wish = |number: usize| {
            let tied = self.pieces.iter().filter_map(|piece| match forward {
                true if piece.to == number => Some(piece.from),
                false if piece.from == number => Some(piece.to),
                _ => None,
            });
            let rows: Vec<usize> = tied.map(|other| self.places[other].row).collect();
            // Twice the row, so that the middle of two rows is an integer.
            if rows.is_empty() { self.places[number].row * 2 } else { rows.iter().sum::<usize>() * 2 / rows.len() }
        };
        let mut wishes: Vec<(usize, usize)> = column.iter().map(|number| (wish(*number), *number)).collect();
        wishes.order_by_key(|(wish, _)| *wish);
        let mut free = 0;
        for (at, (wish, number)) in wishes.into_iter().enumerate() {
            let row = (wish / 2).max(free);
            self.places[number].row = row;
            column[at] = number;
            free = row + 1;
        }
    }

    /// The place of an item.
    pub(super) fn place_of(&self, node: &Node) -> Option<&NodePlace> {
        self.places.iter().find(|place| place.node.as_ref() == Some(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::picture::view::{Application, Edge, PipedTopic};
    use std::sync::Arc;

    fn pipelines(applications: &[(&str, &[&str], &[&str])]) -> Pipelines {
        let edges = |topics: &[&str]| -> Vec<Edge> {
            topics.iter().map(|topic| Edge { topic: Arc::from(*topic), ..Edge::default() }).collect()
        };
        let one = |(name, reads, writes): &(&str, &[&str], &[&str])| Application {
            name: Arc::from(*name),
            reads: edges(reads),
            writes: edges(writes),
            ..Application::default()
        };
        let mut names: Vec<&str> =
            applications.iter().flat_map(|(_, reads, writes)| reads.iter().chain(*writes)).copied().collect();
        names.sort_unstable();
        names.dedup();
        let topic = |name: &str| PipedTopic { name: Arc::from(name), ..PipedTopic::default() };
        Pipelines {
            applications: applications.iter().map(one).collect(),
            topics: names.into_iter().map(topic).collect(),
            bottleneck: None,
        }
    }

    fn at(plan: &Plan, name: &str) -> (usize, usize) {
        let place = plan.places.iter().find(|place| place.node.as_ref().is_some_and(|node| **node.name() == *name));
        place.map(|place| (place.column, place.row)).unwrap_or_else(|| panic!("{name} has no place"))
    }

    #[test]
    fn data_flow_from_left_to_right_and_straight() {
        let plan = Plan::of(&pipelines(&[
            ("shop", &[], &["orders"]),
            ("enrich", &["orders"], &["big-orders"]),
            ("mail", &["big-orders"], &[]),
        ]));
        let names = ["shop", "orders", "enrich", "big-orders", "mail"];
        assert_eq!(names.map(|name| at(&plan, name)), [(0, 0), (1, 0), (2, 0), (3, 0), (4, 0)]);
        assert_eq!((plan.columns, plan.rows, plan.pieces.len()), (5, 1, 4));
    }

    #[test]
    fn nothing_stands_where_something_else_does_or_a_line_passes() {
        let plan = Plan::of(&pipelines(&[
            ("a", &[], &["t1", "t2", "t3"]),
            ("b", &["t1", "t2"], &["t4"]),
            ("c", &["t4", "t1"], &["t5"]),
            ("d", &["t3", "t5"], &[]),
            ("e", &["t1"], &[]),
        ]));
        let mut places: Vec<(usize, usize)> = plan.places.iter().map(|place| (place.column, place.row)).collect();
        places.sort_unstable();
        let count = places.len();
        places.dedup();
        assert_eq!(places.len(), count);
        for piece in &plan.pieces {
            assert_eq!(plan.places[piece.from].column + 1, plan.places[piece.to].column);
        }
    }

    #[test]
    fn what_leads_back_has_no_line() {
        let plan =
            Plan::of(&pipelines(&[("a", &["t", "retry"], &["retry"]), ("b", &["x"], &["y"]), ("c", &["y"], &["x"])]));
        assert_eq!(plan.returns.len(), 2);
        assert!(plan.columns >= 3);
    }

    #[test]
    fn many_are_laid_out_in_part_and_it_says_so() {
        let names: Vec<String> = (0..500).map(|number| format!("app-{number}")).collect();
        let many: Vec<(&str, &[&str], &[&str])> =
            names.iter().map(|name| (name.as_str(), &[][..], &["t"][..])).collect();
        let plan = Plan::of(&pipelines(&many));
        assert_eq!(plan.left_out, 500 - NODES_MAX / 2);
        assert_eq!(Plan::of(&Pipelines::default()), Plan::default());
    }
}
