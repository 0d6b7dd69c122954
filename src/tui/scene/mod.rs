//! The scene: a picture of a topic, with producers at the left, the logs of the brokers in the
//! middle and consumers at the right.
//!
//! ```text
//!                     ╭ broker 1 leader ──────────╮
//!                 ╭──►│ ◆  ■ ■ ■ □                │───┬──╮
//! ╭ producer ─╮   │   ╰───────────────────────────╯   ●  │  ╭ consumer ─╮
//! │ shop      │─●─╯   ╭ broker 2 follower ────────╮   │  ╰─►│ billing   │
//! ╰───────────╯       │    ■ ■ ■                  │◄──╯     ╰───────────╯
//!                     ╰───────────────────────────╯
//! ```
//! On a phone the producers are above the brokers, and the consumers below them. In a lesson the
//! first row names the topic, and the sentence is the last row.
//!
//! [`Scene::new`] lays out shapes on a grid of cells. `cells` paints them in a terminal, and `svg`
//! as a drawing.
//!
//! Invariants: the layout is a pure function of a view, and has no rule of Kafka: it shows what the
//! observer reports. Its only clock is that of the view. A painter knows only shapes.
//!
//! Not here: the keys (`screens/cluster`).

mod axis;
mod brokers;
mod cells;
mod clients;
mod dots;
mod geometry;
mod heading;
mod legend;
mod links;
mod log_cells;
mod logs;
mod script;
mod sentence;
mod svg;
mod traffic;

pub(crate) use dots::LinkDots;
pub(crate) use heading::shown_losses;
pub use log_cells::scene_log_cells;

use crate::pen::{truncate_end, truncate_middle, width};
use crate::theme::ColorRole;
use geometry::{SceneGeometry, SceneText};
use kafkarium_view::assessment::{Finding, assess};
use kafkarium_view::{
    BrokerCard, BrokerId, ClusterView, NetworkMessagesRequest, PartitionDetailRequest,
    PartitionDetailView, PartitionName, RecordTrafficKind, SceneLayer, SceneTopicView, ViewRequest,
    short_client_id,
};
use ratatui::layout::{Position, Rect};
use script::SceneScript;
use std::ops::Range;

/// How many samples of the last minute decide how many records a cell stands for.
const RATE_SAMPLES: usize = 12;
/// The least rows of a scene: the sentence, a broker and the legend.
const HEIGHT_MIN: u16 = 3;
const WIDTH_MIN: u16 = 40;

/// What a scene shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SceneOptions {
    /// Its neighbours are shown too if they fit.
    pub partition: PartitionName,
    pub layers: Vec<SceneLayer>,
    /// The broker that keys act on.
    pub selected_broker: Option<BrokerId>,
    /// Dots do not move.
    pub reduced_motion: bool,
}

impl SceneOptions {
    /// Adds the data of the scene to a request.
    pub fn add_to_request(&self, request: &mut ViewRequest) {
        self.add_logs_to_request(request);
        // No batches, but the leader epochs: they show where logs diverge.
        request.partition_detail =
            Some(PartitionDetailRequest { partition: self.partition.clone(), from: 0, to: 0 });
        request.wire =
            Some(NetworkMessagesRequest { routine: true, ..NetworkMessagesRequest::default() });
    }

    /// Adds only the logs and the clients, for [`Scene::without_text`]. Capturing messages would
    /// cost the brokers time.
    pub(crate) fn add_logs_to_request(&self, request: &mut ViewRequest) {
        request.scene = Some(self.partition.clone());
        request.pipelines = Some(RATE_SAMPLES);
    }
}

/// Something that fills one cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SceneSymbol {
    /// Records that some leader has committed.
    Committed,
    /// Records that are not known to be committed.
    Uncommitted,
    /// Records that the leader's log does not have.
    Diverged,
    /// Records of the leader that a replica lacks.
    Missing,
    /// Records that were just truncated, or the place where a link is cut.
    Cross,
    /// Records that are left out, so that a short log and a long one fit together.
    Gap,
    Leader,
    HighWatermark,
    Message(RecordTrafficKind),
    ArrowLeft,
    ArrowRight,
}

/// The part of a log that a symbol stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SceneLogRange {
    pub broker: BrokerId,
    pub partition: i32,
    /// Empty for the leader's mark.
    pub offsets: Range<i64>,
}

/// An element of a scene. Later ones cover earlier ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SceneShape {
    /// A box whose border runs through its outer cells. It is dashed for a rack and for a dead
    /// broker.
    Frame {
        area: Rect,
        role: ColorRole,
        is_dashed: bool,
        broker: Option<BrokerId>,
    },
    /// A line through adjacent cells. It is dashed if nothing can pass.
    Link {
        cells: Vec<Position>,
        /// Its brokers, or `CLIENTS` at one end.
        ends: (BrokerId, BrokerId),
        role: ColorRole,
        is_dashed: bool,
    },
    Text {
        at: Position,
        text: String,
        role: ColorRole,
        is_bold: bool,
    },
    Symbol {
        at: Position,
        symbol: SceneSymbol,
        role: ColorRole,
        log: Option<SceneLogRange>,
    },
    /// A bar that fills until the controller fences a broker.
    Timer {
        area: Rect,
        elapsed_permille: u16,
    },
}

/// The layout of a scene.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scene {
    /// The cells that it uses.
    pub area: Rect,
    /// What happens now. The shapes have it only if all of it fits.
    pub sentence: String,
    pub shapes: Vec<SceneShape>,
    /// The most records that a cell of a log stands for.
    records_per_cell: i64,
    /// How many partitions have rows.
    partitions_shown: usize,
    /// The messages on its links, from which an animation computes the dots of other times.
    dots: Vec<LinkDots>,
    /// The indexes of the shapes that are those dots at the time of the view.
    dot_shapes: Range<usize>,
}

impl Scene {
    /// Lays out a view within an area. The view is the response to
    /// [`SceneOptions::add_to_request`].
    pub fn new(view: &ClusterView, options: &SceneOptions, area: Rect) -> Scene {
        // A lesson shows its brokers before it has created the topic.
        let script = SceneScript::of(view, options);
        let no_topic = script.map(|_| SceneTopicView::missing());
        let topic = view.scene.as_ref().or(no_topic.as_ref());

        let (Some(topic), true) = (topic, area.height >= HEIGHT_MIN && area.width >= WIDTH_MIN)
        else {
            let text = if topic.is_some() {
                "The scene needs more space."
            } else {
                "There is no topic to show."
            };
            let area = Rect { height: area.height.min(1), ..area };
            let mut scene = Scene { sentence: text.to_owned(), ..Scene::empty(area) };
            scene.add_text(scene.area, text, ColorRole::Dim, false);
            return scene;
        };

        let geometry = SceneGeometry::new(view, topic, options, area, SceneText::Included);
        let input = SceneInput { view, findings: assess(view), script, topic, options, geometry };
        let mut scene = Scene::picture(&input);
        heading::add_heading(&mut scene, &input);
        sentence::add_sentence(&mut scene, &input);
        // The legend comes last, because it explains the symbols that the other parts have added.
        legend::add_legend(&mut scene, &input);
        scene
    }

    /// Only the clients and the brokers, for a screen that has its own headline and legend. `None`
    /// without a topic or without room.
    pub(crate) fn without_text(
        view: &ClusterView,
        options: &SceneOptions,
        area: Rect,
    ) -> Option<Scene> {
        if area.is_empty() || area.width < WIDTH_MIN {
            return None;
        }

        let topic = view.scene.as_ref()?;
        let geometry = SceneGeometry::new(view, topic, options, area, SceneText::LeftOut);
        Some(Scene::picture(&SceneInput {
            view,
            findings: Vec::new(),
            script: None,
            topic,
            options,
            geometry,
        }))
    }

    /// The rows of an area that [`Scene::without_text`] needs. It would only pad the others.
    pub(crate) fn height_without_text(view: &ClusterView, area: Rect) -> u16 {
        geometry::height_without_text(view, area)
    }

    fn empty(area: Rect) -> Scene {
        Scene {
            area,
            sentence: String::new(),
            shapes: Vec::new(),
            records_per_cell: 1,
            partitions_shown: 0,
            dots: Vec::new(),
            dot_shapes: 0..0,
        }
    }

    /// The brokers, the clients and the links between them.
    fn picture(input: &SceneInput<'_>) -> Scene {
        let mut scene = Scene {
            partitions_shown: input.geometry.partitions.len(),
            ..Scene::empty(input.geometry.area)
        };
        brokers::add_brokers(&mut scene, input);
        scene.records_per_cell = logs::add_logs(&mut scene, input);
        links::add_clients_and_links(&mut scene, input);
        scene
    }

    pub(crate) fn partitions_shown(&self) -> usize {
        self.partitions_shown
    }

    /// The broker whose box has a cell.
    pub fn broker_at(&self, at: Position) -> Option<BrokerId> {
        self.shapes.iter().find_map(|shape| match shape {
            SceneShape::Frame { area, broker, .. } if area.contains(at) => *broker,
            _ => None,
        })
    }

    /// Adds a text in the first row of an area, shortened to its width. Returns the rest of the
    /// area.
    fn add_text(&mut self, row: Rect, text: &str, role: ColorRole, is_bold: bool) -> Rect {
        if row.is_empty() || text.is_empty() {
            return row;
        }
        // The end of a name tells it from similar ones.
        let is_name = role == ColorRole::Client;
        let text =
            if is_name { truncate_middle(text, row.width) } else { truncate_end(text, row.width) }
                .into_owned();
        let rest = skip_columns(row, width(&text));
        self.shapes.push(SceneShape::Text { at: row.as_position(), text, role, is_bold });
        rest
    }

    fn add_symbol(&mut self, at: Position, symbol: SceneSymbol, role: ColorRole) {
        self.shapes.push(SceneShape::Symbol { at, symbol, role, log: None });
    }
}

/// Whether a client only counts the records of the program's own workload. Pictures leave it out.
pub(crate) fn is_audit_reader(client_id: &str) -> bool {
    short_client_id(client_id) != client_id && client_id.ends_with("-reader")
}

/// An area without its first columns.
fn skip_columns(area: Rect, columns: u16) -> Rect {
    let columns = columns.min(area.width);
    Rect { x: area.x + columns, width: area.width - columns, ..area }
}

/// Row `y` of a frame, without the border and `margin` further columns at each side.
fn row_inside(frame: Rect, y: u16, margin: u16) -> Rect {
    Rect::new(frame.x + 1 + margin, y, frame.width.saturating_sub(2 + 2 * margin), 1)
}

/// Everything that the parts of a scene are computed from.
struct SceneInput<'a> {
    view: &'a ClusterView,
    findings: Vec<Finding>,
    /// The lesson whose picture it is.
    script: Option<SceneScript<'a>>,
    topic: &'a SceneTopicView,
    options: &'a SceneOptions,
    geometry: SceneGeometry<'a>,
}

impl SceneInput<'_> {
    /// The partitions that have a row, each with its index.
    fn partitions(&self) -> impl Iterator<Item = (u16, &PartitionDetailView)> {
        (0..).zip(self.geometry.partitions.iter().map(|(partition, _)| partition))
    }

    fn has_layer(&self, layer: SceneLayer) -> bool {
        self.options.layers.contains(&layer)
    }

    /// Whether a layer is shown now, or on another page of the lesson.
    fn reserves_layer(&self, layer: SceneLayer) -> bool {
        self.has_layer(layer) || self.script.is_some_and(|script| script.shows_layer(layer))
    }

    /// Whether a replica still acts as the leader, although another one has replaced it.
    fn is_old_leader(&self, partition: &PartitionDetailView, broker: BrokerId) -> bool {
        let reports_it = self.topic.old_leaders.contains(&(partition.name.partition, broker));

        // The brokers of an attached cluster report no roles, but their metadata can show it.
        let stale = self.view.health.stale_leader.as_ref();
        let is_found =
            stale.is_some_and(|stale| stale.broker == broker && stale.name == partition.name);
        self.is_responsive(broker) && (reports_it || is_found)
    }

    fn card(&self, broker: BrokerId) -> Option<&BrokerCard> {
        self.view.brokers.iter().find(|card| card.id == broker)
    }

    fn is_responsive(&self, broker: BrokerId) -> bool {
        self.card(broker).is_some_and(|card| card.state.is_responsive())
    }
}
