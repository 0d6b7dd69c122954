//! The summaries of applications and topics, their traffic, and the details of a topic.
//!
//! Not here: the details of an application (`screens/application`).

use super::SelectablePipelineNode;
use crate::glyphs;
use crate::list::{Cell, Column, List, ListCursor, ListSpec};
use crate::numbers::{UNKNOWN, format_bytes, format_count, format_duration, format_lag, pluralize};
use crate::pen::{Pen, wrap};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_view::{
    ClusterView, PartitionSeverity, PipelineApplication, PipelineEdge, PipelineGraph, PipelineTopic,
};
use ratatui::layout::Rect;

/// Cells of a label.
const LABEL_CELLS: u16 = 11;

fn find_topic<'a>(pipelines: &'a PipelineGraph, name: &str) -> Option<&'a PipelineTopic> {
    pipelines.topics.get(pipelines.topics.binary_search_by(|topic| (*topic.name).cmp(name)).ok()?)
}

/// The symbol and colour of an item.
pub(super) fn node_glyph(
    pipelines: &PipelineGraph,
    node: &SelectablePipelineNode,
) -> (&'static str, ColorRole) {
    match node {
        SelectablePipelineNode::Topic(_) => (glyphs::TOPIC, ColorRole::Sync),
        SelectablePipelineNode::Application(name) => {
            let application = pipelines.application(name);
            match application.map(|application| {
                (
                    application.reads.iter().any(|edge| !edge.own),
                    application.writes.iter().any(|edge| !edge.own),
                )
            }) {
                Some((false, _)) => (glyphs::SOURCE, ColorRole::Client),
                Some((true, false)) => (glyphs::SINK, ColorRole::Client),
                _ => (glyphs::OPERATOR, ColorRole::Focus),
            }
        }
    }
}

/// The kind of an item.
pub(super) fn node_kind(pipelines: &PipelineGraph, node: &SelectablePipelineNode) -> &'static str {
    let SelectablePipelineNode::Application(name) = node else { return "topic" };
    let kind = pipelines.application(name).map_or("", |application| application.kind.label());
    match node_glyph(pipelines, node).0 {
        _ if !kind.is_empty() => kind,
        glyphs::SOURCE => "source",
        glyphs::SINK => "sink",
        _ => "application",
    }
}

/// The words for the problem of a topic, the longest first. A healthy topic has none.
pub(super) fn topic_states(severity: PartitionSeverity) -> &'static [&'static str] {
    match severity {
        PartitionSeverity::Healthy => &[],
        PartitionSeverity::NoLeader => &["no leader"],
        PartitionSeverity::Stalled => &["stalled"],
        PartitionSeverity::MissingCopy => &["under-replicated", "ISR shrunk"],
    }
}

/// The most important property of an item, in a few words.
pub(super) fn node_summary(pipelines: &PipelineGraph, node: &SelectablePipelineNode) -> String {
    match node {
        SelectablePipelineNode::Topic(name) => {
            let Some(topic) = find_topic(pipelines, name) else { return String::new() };
            let partitions = pluralize(topic.partitions as u64, "partition");
            match topic_states(topic.severity).first() {
                Some(state) => format!("{partitions}, {state}"),
                None => partitions,
            }
        }
        SelectablePipelineNode::Application(name) => {
            let Some(application) = pipelines.application(name) else { return String::new() };
            let bottleneck = pipelines
                .bottleneck
                .as_ref()
                .filter(|bottleneck| bottleneck.application == application.name);
            if application.throttle_ms > 0 {
                return format!("throttled {}", format_duration(application.throttle_ms));
            }

            match (bottleneck, application.members) {
                (Some(bottleneck), _) => {
                    let [takes, offered] = bottleneck.format_rates(format_lag);
                    format!("{takes}/s of {offered}")
                }
                (None, 0) => application
                    .processes
                    .first()
                    .map_or_else(String::new, |process| process.name.to_string()),
                (None, members) => pluralize(members as u64, "member"),
            }
        }
    }
}

/// Draws the properties of a topic, each wrapped beside its label.
pub(super) fn draw_topic_details(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    pipelines: &PipelineGraph,
    name: &str,
    area: Rect,
) {
    let lines = find_topic(pipelines, name).map(|topic| topic_lines(view, pipelines, topic));

    let theme = pen.theme;
    let mut y = area.y;
    for (label, text, role) in lines.into_iter().flatten() {
        let cells = area.width.saturating_sub(LABEL_CELLS);
        for (at, line) in wrap(&text, cells).iter().enumerate() {
            if y >= area.bottom() {
                return;
            }
            if at == 0 {
                pen.draw_text(area.x, y, LABEL_CELLS, label, theme.fg(ColorRole::Dim));
            }
            pen.draw_text(area.x + LABEL_CELLS, y, cells, line, theme.fg(role));
            y += 1;
        }
    }
}

type NodeDetailLines = Vec<(&'static str, String, ColorRole)>;

/// The properties of a topic: its partitions, its rate, and the applications that use it.
fn topic_lines(
    view: &ClusterView,
    pipelines: &PipelineGraph,
    topic: &PipelineTopic,
) -> NodeDetailLines {
    let client_names = |edges: fn(&PipelineApplication) -> &[PipelineEdge], unseen: &str| {
        let uses_topic = |application: &&PipelineApplication| {
            edges(application).iter().any(|edge| edge.topic == topic.name)
        };
        let names: Vec<&str> = pipelines
            .applications
            .iter()
            .filter(uses_topic)
            .map(|application| &*application.name)
            .collect();
        match (names.is_empty(), view.host.attached.is_some()) {
            (false, _) => names.join(", "),
            (true, true) => unseen.to_owned(),
            (true, false) => "no client in the last minute".to_owned(),
        }
    };

    vec![
        (
            "partitions",
            node_summary(pipelines, &SelectablePipelineNode::Topic(topic.name.clone())),
            ColorRole::Text,
        ),
        ("takes in", format!("{}/s", topic.records_per_s.format(format_count)), ColorRole::Text),
        (
            "written by",
            client_names(
                |application| &application.writes,
                "Kafka names no producers: 2 shows their ids",
            ),
            ColorRole::Text,
        ),
        (
            "read by",
            client_names(|application| &application.reads, "no group is known"),
            ColorRole::Text,
        ),
    ]
}

pub(super) static TRAFFIC: ListSpec =
    ListSpec::without_selection(|model| Some(&mut model.pipelines.traffic));

/// What an application does with a topic.
struct TrafficRow<'a> {
    verb: &'static str,
    /// The end that is not selected.
    other: &'a str,
    edge: &'a PipelineEdge,
}

/// The value by which a column of rates sorts an edge.
fn rate_rank(edge: &PipelineEdge) -> Option<i128> {
    edge.records_per_s.map(|rate| rate.thousandths().into())
}

/// Draws the traffic between an item and its neighbours.
pub(super) fn draw_traffic(
    pen: &mut Pen<'_>,
    pipelines: &PipelineGraph,
    node: &SelectablePipelineNode,
    cursor: &ListCursor,
    area: Rect,
) {
    let mut rows = Vec::new();
    for application in &pipelines.applications {
        let reads = application.reads.iter().map(|edge| ("reads", edge));
        for (verb, edge) in reads.chain(application.writes.iter().map(|edge| ("writes", edge))) {
            let other = match node {
                SelectablePipelineNode::Application(name)
                    if *name == application.name && !edge.own =>
                {
                    &edge.topic
                }
                SelectablePipelineNode::Topic(name) if *name == edge.topic => &application.name,
                _ => continue,
            };
            rows.push(TrafficRow { verb, other, edge });
        }
    }

    let number = |heading, value: fn(&PipelineEdge) -> Option<u64>, format: fn(u64) -> String| {
        Column::number(heading, move |row: &TrafficRow<'_>| {
            Cell::number(value(row.edge), format, ColorRole::Text)
        })
        .sortable()
    };
    let columns = vec![
        Column::word("", |row: &TrafficRow<'_>| Cell::new(row.verb, ColorRole::Dim)),
        Column::name("", |row: &TrafficRow<'_>| Cell::new(row.other, ColorRole::Text))
            .preferring(30),
        Column::number("RECORDS/S", |row: &TrafficRow<'_>| {
            let rate = row.edge.records_per_s.map(|rate| rate.format(format_count));
            Cell::new(rate.unwrap_or_else(|| UNKNOWN.to_owned()), ColorRole::Text)
                .sorted_as(rate_rank(row.edge))
        })
        .sortable(),
        number("BYTES/S", |edge| edge.bytes_per_s, format_bytes).priority(2),
        Column::number("LAG", |row: &TrafficRow<'_>| {
            let lag = row.edge.waits;
            Cell::number(lag.lower_bound(), |_| lag.format(format_count), ColorRole::Text)
        })
        .sortable(),
        number("AGE", |edge| edge.age_ms, format_duration).priority(1),
    ];

    let panel = match node {
        SelectablePipelineNode::Application(name) => {
            Panel::new(format!("Traffic of {name}")).with_keys([("↵", "details")])
        }
        SelectablePipelineNode::Topic(_) => Panel::new("Traffic"),
    };
    List::new(columns, rows).sortable_table(&TRAFFIC, cursor).titled(panel).draw(pen, area);
}
