//! The boxes of a scene's producers and consumers. In a lesson, each producer has the result of its
//! last write, which comes from the captured messages.

use super::geometry::ROOMY_WIDTH;
use super::traffic::{UNNAMED_CLIENT, route};
use super::{Scene, SceneInput, SceneShape, row_inside, skip_columns};
use crate::glyphs;
use crate::numbers::format_count;
use crate::pen::{to_single_line, width};
use crate::theme::ColorRole;
use kafkarium_view::{
    CapturedMessageEndpoint, NetworkMessageRow, NetworkMessageState, PartitionWriteState,
    PipelineApplication, PipelineEdge, RecordTrafficKind, short_client_id,
};
use ratatui::layout::Rect;
use std::collections::BTreeMap;
use textwrap::core::Word;
use textwrap::wrap_algorithms::wrap_first_fit;

/// A little more than Kafka's default of `auto.commit.interval.ms`.
const USUAL_LAG_SECONDS: u64 = 6;
/// The most lines about the producers, and about the consumers.
const CLIENT_LINES_MAX: u16 = 5;
/// A load always has a request in flight. It waits if that is older than this, in microseconds.
const WAITING_FROM_US: u64 = 50_000;

/// A line in the box of clients.
type ClientLine = (String, ColorRole);

/// The name that a script has given to a client of a topic; `None` if it has a default one.
fn own_name<'a>(client_id: &'a str, topic: &str) -> Option<&'a str> {
    let name = short_client_id(client_id);
    (name != UNNAMED_CLIENT && name != topic).then_some(name)
}

/// What has become of a producer's last write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProduceResult {
    Acknowledged,
    /// It is acknowledged, but so many earlier records that were acknowledged too are lost.
    AcknowledgedAfterLoss(u64),
    /// With `acks=0` there is no response.
    Sent,
    Waiting,
    /// The producer has ended without a response.
    GaveUp,
    /// With Kafka's name of the error.
    Refused(&'static str),
}

impl ProduceResult {
    /// Its text, and the shorter one beside a name.
    fn texts(self) -> (String, String, ColorRole) {
        let (text, short, role) = match self {
            ProduceResult::Acknowledged => ("acknowledged", glyphs::DONE, ColorRole::Sync),
            ProduceResult::AcknowledgedAfterLoss(lost) => {
                return (loss_text(lost), loss_text(lost), ColorRole::Dead);
            }
            ProduceResult::Sent => ("sent, acks=0", "sent", ColorRole::Dim),
            ProduceResult::Waiting => ("waiting", "waiting", ColorRole::Lag),
            ProduceResult::GaveUp => ("gave up", "gave up", ColorRole::Dead),
            ProduceResult::Refused(error) => (error, error, ColorRole::Dead),
        };
        (text.to_owned(), short.to_owned(), role)
    }
}

fn loss_text(lost: u64) -> String {
    format!("{} lost", format_count(lost))
}

/// How many acknowledged records the producer with a short name has lost, if it has lost any.
fn lost_records(input: &SceneInput<'_>, name: &str) -> Option<u64> {
    // All single writes share this name. The heading of the scene has their losses.
    if name == UNNAMED_CLIENT {
        return None;
    }

    let mut losses = input.view.client_activity.lost.iter();
    losses.find(|(application, _)| short_client_id(application) == name).map(|(_, lost)| *lost)
}

/// The last result of each producer of the shown partitions, by its short client id.
fn produce_results<'a>(input: &SceneInput<'a>) -> BTreeMap<&'a str, ProduceResult> {
    let mut results = BTreeMap::new();
    let Some(wire) = &input.view.wire else { return results };
    let is_shown = |message| {
        input.partitions().any(|(_, partition)| route(input, partition, message).is_some())
    };
    let is_load = |name: &str| {
        input
            .view
            .own_clients
            .iter()
            .any(|one| one.group.is_none() && !one.is_paused && *one.name == *name)
    };

    // A response with an error lists no partition, so it is matched with its request.
    let mut requests = BTreeMap::new();
    let mut last_writer = None;
    for message in wire.messages.iter().filter(|message| message.api == "Produce") {
        match (&message.from, &message.to) {
            (CapturedMessageEndpoint::Client(client), broker) => {
                let name = short_client_id(client);
                requests.insert((name, broker, message.correlation_id), is_shown(message));
                if !is_shown(message) {
                    continue;
                }

                let is_recent = wire.at_us < message.sent_us + WAITING_FROM_US;
                let result = match results.get(name) {
                    _ if message.is_one_way => ProduceResult::Sent,
                    Some(last) if is_recent && is_load(name) => *last,
                    _ => ProduceResult::Waiting,
                };
                results.insert(name, result);
                last_writer = Some(name);
            }
            (broker, CapturedMessageEndpoint::Client(client)) => {
                let name = short_client_id(client);
                let has_arrived = matches!(message.state, NetworkMessageState::Delivered(_));
                let was_shown =
                    requests.remove(&(name, broker, message.correlation_id)) == Some(true);
                if has_arrived && was_shown {
                    results.insert(
                        name,
                        message.error.map_or(ProduceResult::Acknowledged, ProduceResult::Refused),
                    );
                }
            }
            _ => {}
        }
    }

    // A single write is history once another producer has written after it.
    if last_writer != Some(UNNAMED_CLIENT) {
        results.remove(UNNAMED_CLIENT);
    }

    for (name, result) in &mut results {
        let has_ended = || input.script.is_some_and(|script| script.has_ended(name, input.view));
        if *result == ProduceResult::Waiting && has_ended() {
            *result = ProduceResult::GaveUp;
        }
        if *result == ProduceResult::Acknowledged
            && let Some(lost) = lost_records(input, name)
        {
            *result = ProduceResult::AcknowledgedAfterLoss(lost);
        }
    }

    // A load that cannot connect sends no request.
    if input.partitions().all(|(_, partition)| partition.writes == PartitionWriteState::NoLeader) {
        for (_, result) in results.iter_mut().filter(|(name, _)| is_load(name)) {
            *result = ProduceResult::Waiting;
        }
    }
    results
}

/// The lines of a lesson's producers. An error that is wider than `columns` is split after a `_`.
fn lesson_producer_lines(
    input: &SceneInput<'_>,
    producers: &BTreeMap<&str, Option<ProduceResult>>,
    columns: u16,
) -> Vec<ClientLine> {
    let mut lines = Vec::new();
    for (client, result) in producers {
        let name = own_name(client, &input.options.partition.topic).map(to_single_line);
        let Some((text, short, role)) = result.map(ProduceResult::texts) else {
            lines.extend(name.map(|name| (name, ColorRole::Client)));
            continue;
        };
        if let Some(name) = &name
            && producers.len() > 1
            && width(name) + width(&short) < columns
        {
            lines.push((format!("{name} {short}"), role));
            continue;
        }

        lines.extend(name.map(|name| (name, ColorRole::Client)));
        let text = if width(&text) > columns { short } else { text };
        let words: Vec<Word<'_>> = text.split_inclusive('_').map(Word::from).collect();
        for line in wrap_first_fit(&words, &[columns.into()]) {
            lines.push((line.iter().map(|word| word.word).collect(), role));
        }
    }
    lines
}

/// Adds the producers. Returns the row at which links end.
pub(super) fn add_producers(scene: &mut Scene, input: &SceneInput<'_>) -> Rect {
    let column = input.geometry.producers;
    let mut names = client_names(input, |application| &application.writes);
    if input.script.is_some() {
        let mut producers: BTreeMap<&str, _> =
            names.iter().map(|name| (name.as_str(), None)).collect();
        producers
            .extend(produce_results(input).into_iter().map(|(name, result)| (name, Some(result))));

        let borders = if input.geometry.has_client_boxes { 3 } else { 0 };
        let lines = lesson_producer_lines(input, &producers, column.width.saturating_sub(borders));
        return add_box(scene, input, ("producer", producers.len()), lines, column);
    }

    if names.is_empty() {
        // A producer is counted only after its first acknowledgement.
        names.extend(last_client_with_records(input, |message| &message.from));
    }
    let lost: u64 = names.iter().filter_map(|name| lost_records(input, name)).sum();
    let warning = (lost > 0).then(|| (loss_text(lost), ColorRole::Dead));
    let mut lines = name_lines(input, &names, warning, column);
    for (_, role) in lines.iter_mut().filter(|(name, _)| lost_records(input, name).is_some()) {
        *role = ColorRole::Dead;
    }
    add_box(scene, input, ("producer", names.len()), lines, column)
}

/// Adds the consumers, if there are any. Returns the row at which links end.
pub(super) fn add_consumers(scene: &mut Scene, input: &SceneInput<'_>) -> Option<Rect> {
    let column = input.geometry.consumers;
    let mut names = client_names(input, |application| &application.reads);
    if names.is_empty() {
        names.extend(last_client_with_records(input, |message| &message.to));
    }
    if input.script.is_some() {
        names.retain(|name| name != UNNAMED_CLIENT);
    }
    if names.is_empty() || column.is_empty() {
        return None;
    }

    let warning = consumer_lag(input).map(|lag| (lag, ColorRole::Lag));
    let lines = name_lines(input, &names, warning, column);
    Some(add_box(scene, input, ("consumer", names.len()), lines, column))
}

/// The applications that have the topic among their `edges`.
fn client_names(
    input: &SceneInput<'_>,
    edges: fn(&PipelineApplication) -> &[PipelineEdge],
) -> Vec<String> {
    let applications = input.view.pipelines.iter().flat_map(|graph| &graph.applications);
    let of_topic = applications
        .filter(|one| edges(one).iter().any(|edge| edge.topic == input.options.partition.topic));
    of_topic.map(|application| to_single_line(short_client_id(&application.name))).collect()
}

/// The highest lag of the topic's consumers, if it is more than they read between two commits.
fn consumer_lag(input: &SceneInput<'_>) -> Option<String> {
    let reads = input
        .view
        .pipelines
        .iter()
        .flat_map(|graph| &graph.applications)
        .flat_map(|application| &application.reads);
    let lags =
        reads.filter(|edge| edge.topic == input.options.partition.topic).filter_map(|edge| {
            edge.waits.lower_bound().filter(|lag| {
                *lag > edge.commits_per_s.or(edge.records_per_s).unwrap_or_default().rounded()
                    * USUAL_LAG_SECONDS
            })
        });
    Some(format!("lag {}", format_count(lags.max()?)))
}

/// The client at one `end` of the latest captured message with records for a shown partition.
fn last_client_with_records(
    input: &SceneInput<'_>,
    end: fn(&NetworkMessageRow) -> &CapturedMessageEndpoint,
) -> Option<String> {
    input.view.wire.as_ref()?.messages.iter().rev().find_map(|message| {
        let CapturedMessageEndpoint::Client(name) = end(message) else { return None };
        let traffic = message.traffic.as_ref()?;
        let has_records =
            traffic.kind == RecordTrafficKind::Records && !traffic.partitions.is_empty();
        let is_shown =
            input.partitions().any(|(_, partition)| route(input, partition, message).is_some());
        (has_records && is_shown).then(|| to_single_line(short_client_id(name)))
    })
}

/// How many lines fit below the title of a box in a column.
fn line_capacity(input: &SceneInput<'_>, column: Rect) -> u16 {
    column.height.saturating_sub(1 + u16::from(input.geometry.has_client_boxes))
}

/// The names that fit, and a last line with the warning or the number of the others.
fn name_lines(
    input: &SceneInput<'_>,
    clients: &[String],
    warning: Option<ClientLine>,
    column: Rect,
) -> Vec<ClientLine> {
    let room = if input.geometry.is_vertical {
        1
    } else {
        usize::from(line_capacity(input, column).min(CLIENT_LINES_MAX))
    };
    let named = if clients.len() > room { room.saturating_sub(1).max(1) } else { clients.len() };
    let mut lines: Vec<_> =
        clients.iter().take(named).map(|name| (name.clone(), ColorRole::Client)).collect();

    let last = match clients.len() {
        // An attached cluster reports only groups.
        0 if input.view.host.attached.is_some() => "unknown".to_owned(),
        0 => "none".to_owned(),
        count if count > named => format!("+{} more", count - named),
        _ => String::new(),
    };
    lines.push(warning.unwrap_or((last, ColorRole::Dim)));
    lines
}

/// Adds the box of so many producers or consumers in the middle of their column. Returns the row at
/// which links end.
fn add_box(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    (noun, count): (&str, usize),
    mut lines: Vec<ClientLine>,
    column: Rect,
) -> Rect {
    if input.geometry.has_vertical_client_boxes {
        return add_client_row(scene, noun, &lines, column);
    }
    if input.geometry.is_vertical {
        return add_client_rows(scene, noun, &lines, column);
    }

    let has_box = input.geometry.has_client_boxes;
    let border = 1 + u16::from(has_box);
    lines.truncate(line_capacity(input, column).into());

    let height = (lines.len() as u16).max(2).saturating_add(border).min(column.height);
    let area = Rect { y: column.y + (column.height - height).div_ceil(2), height, ..column };
    let title = if count > 1 && area.width > 8 { format!("{noun}s") } else { noun.to_owned() };
    if has_box {
        scene.shapes.push(SceneShape::Frame {
            area,
            role: ColorRole::Dim,
            is_dashed: false,
            broker: None,
        });
        scene.add_text(row_inside(area, area.y, 0), &format!(" {title} "), ColorRole::Text, true);
    } else {
        scene.add_text(area, &title, ColorRole::Text, true);
    }
    for ((text, role), y) in lines.iter().zip(area.y + 1..) {
        scene.add_text(
            if has_box { skip_columns(row_inside(area, y, 0), 1) } else { Rect { y, ..area } },
            text,
            *role,
            false,
        );
    }

    // A text keeps a column away from its link.
    let gap = u16::from(!has_box && input.geometry.area.width >= ROOMY_WIDTH);
    Rect::new(area.x.saturating_sub(gap), area.y + u16::from(height > 1), area.width + gap, 1)
}

/// Divides the lines among the rows of an area, of which the last ones are used first. Returns the
/// row at which links end.
fn add_client_rows(scene: &mut Scene, noun: &str, lines: &[ClientLine], area: Rect) -> Rect {
    let last = Rect { y: area.bottom() - 1, height: 1, ..area };
    if lines.is_empty() {
        return add_client_row(scene, noun, lines, last);
    }

    let rows = lines.chunks(lines.len().div_ceil(area.height.into()));
    for (lines, y) in rows.rev().zip((area.y..area.bottom()).rev()) {
        add_client_row(scene, noun, lines, Rect { y, ..last });
    }
    last
}

/// Adds producers or consumers of a vertical scene, side by side. Returns the row at which links
/// end.
fn add_client_row(scene: &mut Scene, noun: &str, lines: &[ClientLine], area: Rect) -> Rect {
    scene.shapes.push(SceneShape::Frame {
        area,
        role: ColorRole::Dim,
        is_dashed: false,
        broker: None,
    });
    let middle = Rect { y: area.y + area.height / 2, height: 1, ..area };

    // In a single row, the names and their results come before the title.
    let top = row_inside(area, area.y, 0);
    let title = format!(" {noun} ");
    let text_width: u16 = lines.iter().map(|(text, _)| width(text) + 1).sum();
    let has_title = area.height > 1 || width(&title) + text_width <= top.width + 1;
    let rest = scene.add_text(top, if has_title { &title } else { " " }, ColorRole::Text, true);

    let mut row = if area.height == 1 { rest } else { row_inside(area, middle.y, 1) };
    for (text, role) in lines {
        row = skip_columns(scene.add_text(row, text, *role, false), 1);
    }
    middle
}
