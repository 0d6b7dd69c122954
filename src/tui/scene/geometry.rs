//! The places of a scene's parts for a size.
//!
//! Invariant: the places depend only on the size, the brokers and the partitions, so nothing moves
//! in a failover. With less room the scene gives up, in this order: partitions, the frames of
//! racks, the boxes of brokers, and brokers without a replica.

use super::SceneOptions;
use super::script::SceneScript;
use super::traffic::UNNAMED_CLIENT;
use kafkarium_view::{
    BrokerCard, BrokerId, ClusterView, PartitionDetailView, SCENE_PARTITIONS_MAX, SceneLayer,
    SceneTopicView,
};
use ratatui::layout::{Constraint, Rect};

const WIDTH_MAX: u16 = 132;
const QUORUM_WIDTH: u16 = 76;
/// A box of this width has room for `NOT_ENOUGH_REPLICAS`.
const LESSON_PRODUCER_WIDTH: u16 = 23;
/// From this width on, clients have boxes and brokers have several partitions.
pub(super) const ROOMY_WIDTH: u16 = 70;
/// Below this width the scene runs from top to bottom, if it has the rows.
const HORIZONTAL_WIDTH_MIN: u16 = 56;
/// The columns for links at the left of a vertical scene.
const VERTICAL_LEFT_LANE: u16 = 3;
/// The same at its right, where the links of followers run too.
const VERTICAL_RIGHT_LANE: u16 = 5;
/// The most rows of the producers of a vertical scene.
const VERTICAL_PRODUCER_ROWS_MAX: usize = 3;
/// The columns at the right of the brokers in which the links of followers run.
const FOLLOWER_LANE: u16 = 3;

/// Whether a scene has its sentence, its legend and the dedicated controllers, or the screen around
/// it shows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SceneText {
    Included,
    LeftOut,
}

/// How much of the brokers is drawn.
#[derive(Debug, Clone, Copy)]
struct SceneDensity {
    partitions: u16,
    has_boxes: bool,
    rack_frames: u16,
    text: SceneText,
}

impl SceneDensity {
    fn broker_height(self) -> u16 {
        self.partitions + 2 * u16::from(self.has_boxes)
    }

    /// The least rows of the whole scene. The names of partitions need a second row of the legend.
    /// More than three partitions leave room for the sentence, the legend and the quorum.
    fn height(self, brokers: u16) -> u16 {
        let text_rows = match self.text {
            SceneText::Included => {
                2 + u16::from(self.partitions > 1) + 4 * u16::from(self.partitions > 3)
            }
            SceneText::LeftOut => 0,
        };
        brokers
            .saturating_mul(self.broker_height())
            .saturating_add(2 * self.rack_frames + text_rows)
    }

    /// The most detailed one that fits.
    fn choose(cards: &[&BrokerCard], partitions: u16, area: Rect, text: SceneText) -> SceneDensity {
        let racks = cards
            .chunk_by(|one, next| one.rack == next.rack)
            .filter(|rack| rack[0].rack.is_some())
            .count();
        let partitions_max = if area.width >= ROOMY_WIDTH { partitions } else { 1 };

        for rack_frames in [racks as u16, 0] {
            for partitions in (1..=partitions_max).rev() {
                let density = SceneDensity { partitions, has_boxes: true, rack_frames, text };
                if density.height(cards.len() as u16) <= area.height {
                    return density;
                }
            }
        }
        SceneDensity { partitions: 1, has_boxes: false, rack_frames: 0, text }
    }
}

/// The rows of an area that a scene without text can fill with content, whichever topic it shows.
pub(super) fn height_without_text(view: &ClusterView, area: Rect) -> u16 {
    let mut cards: Vec<&BrokerCard> = view.brokers.iter().collect();
    cards.sort_by_key(|&card| &card.rack);

    let partitions = view.user_totals().partitions.clamp(1, SCENE_PARTITIONS_MAX.unsigned_abs());
    let density = SceneDensity::choose(&cards, partitions as u16, area, SceneText::LeftOut);
    density.height(cards.len() as u16).min(area.height)
}

/// A use of the rows that remain when every broker, the sentence and the legend have their least
/// height.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RowUse {
    /// A row for the producers above the brokers, and one for the consumers below them.
    VerticalLayout,
    /// In a vertical scene, a row for each further load of a lesson.
    ProducerRows,
    /// The row of the controllers, unless they are well and the offsets or the producers need it.
    UrgentQuorumRow,
    /// The sentence of a lesson's scene, whose first row is its heading.
    LessonSentenceRow,
    /// The offsets below the brokers.
    OffsetRow,
    QuorumRow,
    /// The second row of a sentence that is too narrow for one.
    NarrowSentenceRow,
    SecondLegendRow,
    WideSentenceRow,
    /// A further row of a legend that is narrow, or has the entries of layers.
    LongLegendRow,
    QuorumBorders,
    /// The borders of the clients in a vertical scene.
    ClientBorders,
    BlankAboveLegend,
    BlanksBetweenBrokers,
    LastLegendRow,
    BlankAboveBrokers,
    /// A blank row above and below the logs in each broker's box.
    BrokerPadding,
}

impl RowUse {
    fn is_for_text(self) -> bool {
        use RowUse::{
            BlankAboveLegend, LastLegendRow, LongLegendRow, NarrowSentenceRow, SecondLegendRow,
            WideSentenceRow,
        };
        matches!(
            self,
            NarrowSentenceRow
                | WideSentenceRow
                | SecondLegendRow
                | LongLegendRow
                | LastLegendRow
                | BlankAboveLegend
        )
    }
}

/// The order in which spare rows are used: content first, then borders, then blank rows. A use that
/// does not fit is skipped, so a later one that needs fewer rows can still get them.
const ROW_PRIORITY: [RowUse; 18] = [
    RowUse::VerticalLayout,
    RowUse::ProducerRows,
    RowUse::UrgentQuorumRow,
    RowUse::LessonSentenceRow,
    RowUse::OffsetRow,
    RowUse::QuorumRow,
    RowUse::NarrowSentenceRow,
    RowUse::SecondLegendRow,
    RowUse::WideSentenceRow,
    RowUse::LongLegendRow,
    RowUse::LongLegendRow,
    RowUse::QuorumBorders,
    RowUse::ClientBorders,
    RowUse::BlankAboveLegend,
    RowUse::BlanksBetweenBrokers,
    RowUse::LastLegendRow,
    RowUse::BlankAboveBrokers,
    RowUse::BrokerPadding,
];

/// What decides which uses of rows apply to a scene.
struct RowNeeds {
    density: SceneDensity,
    brokers: u16,
    /// The use that gives the dedicated controllers their row; `None` without any.
    quorum_row: Option<RowUse>,
    has_layers: bool,
    has_offset_row: bool,
    /// The loads of a lesson after its first.
    further_loads: u16,
    is_lesson: bool,
}

/// The heights of a scene's parts, in rows.
#[derive(Debug, Clone, Copy, Default)]
struct SceneRows {
    heading: u16,
    sentence: u16,
    above_brokers: u16,
    /// Of the producers and of the consumers, each; 0 unless the scene is vertical.
    clients: u16,
    /// What the producers have besides.
    further_producers: u16,
    /// Within each broker.
    padding: u16,
    between_brokers: u16,
    offsets: u16,
    quorum: u16,
    above_legend: u16,
    legend: u16,
    unused: u16,
}

impl SceneRows {
    /// Distributes the rows of an area in the order of [`ROW_PRIORITY`].
    fn distribute(needs: &RowNeeds, area: Rect) -> SceneRows {
        let RowNeeds {
            density,
            brokers,
            quorum_row,
            has_layers,
            has_offset_row,
            further_loads,
            is_lesson,
        } = *needs;
        let is_narrow = area.width < ROOMY_WIDTH;
        let has_partition_names = density.partitions > 1;
        let has_text = density.text == SceneText::Included;
        let mut rows = SceneRows::default();
        if has_text {
            rows.heading = u16::from(is_lesson);
            rows.sentence = u16::from(!is_lesson);
            rows.legend = 1 + u16::from(has_partition_names);
        }
        let mut spare = area.height - density.height(brokers);

        for row_use in ROW_PRIORITY.into_iter().filter(|row_use| has_text || !row_use.is_for_text())
        {
            // Whether the use applies, the rows that it costs in all, the part that grows, and by
            // how much.
            let (applies, cost, part, growth) = match row_use {
                RowUse::VerticalLayout => (
                    area.width < HORIZONTAL_WIDTH_MIN && density.has_boxes,
                    2,
                    &mut rows.clients,
                    1,
                ),
                RowUse::ProducerRows => {
                    (rows.clients > 0, further_loads, &mut rows.further_producers, further_loads)
                }
                RowUse::UrgentQuorumRow | RowUse::QuorumRow => {
                    (quorum_row == Some(row_use), 1, &mut rows.quorum, 1)
                }
                RowUse::LessonSentenceRow => (is_lesson, 1, &mut rows.sentence, 1),
                RowUse::OffsetRow => {
                    (has_offset_row && !has_partition_names, 1, &mut rows.offsets, 1)
                }
                RowUse::NarrowSentenceRow => (is_narrow, 1, &mut rows.sentence, 1),
                RowUse::SecondLegendRow => (!has_partition_names, 1, &mut rows.legend, 1),
                RowUse::WideSentenceRow => (!is_narrow && !is_lesson, 1, &mut rows.sentence, 1),
                RowUse::LongLegendRow => {
                    (is_narrow || (has_layers && !is_lesson), 1, &mut rows.legend, 1)
                }
                RowUse::QuorumBorders => {
                    (rows.quorum > 0 && density.has_boxes, 2, &mut rows.quorum, 2)
                }
                RowUse::ClientBorders => {
                    (rows.clients > 0 && rows.further_producers == 0, 4, &mut rows.clients, 2)
                }
                RowUse::BlankAboveLegend => (true, 1, &mut rows.above_legend, 1),
                RowUse::BlanksBetweenBrokers => {
                    (true, brokers.saturating_sub(1), &mut rows.between_brokers, 1)
                }
                RowUse::LastLegendRow => (!is_lesson, 1, &mut rows.legend, 1),
                RowUse::BlankAboveBrokers => (true, 1, &mut rows.above_brokers, 1),
                RowUse::BrokerPadding => (density.has_boxes, 2 * brokers, &mut rows.padding, 2),
            };
            if applies && cost <= spare {
                spare -= cost;
                *part += growth;
            }
        }
        SceneRows { unused: spare, ..rows }
    }
}

/// The areas of a scene.
pub(super) struct SceneGeometry<'a> {
    pub area: Rect,
    /// The row that names the topic; empty outside a lesson.
    pub heading: Rect,
    pub sentence: Rect,
    /// The row of the offsets. Without it, each record has its offset beside it.
    pub offsets: Rect,
    pub legend: Rect,
    /// The room for the producers.
    pub producers: Rect,
    /// The same for the consumers; empty in a lesson without any.
    pub consumers: Rect,
    /// The partitions that have a row.
    pub partitions: &'a [(PartitionDetailView, Option<u64>)],
    /// By rack, then by id.
    pub brokers: Vec<(&'a BrokerCard, Rect)>,
    /// The box of the dedicated controllers: three rows, one, or none.
    pub quorum: Rect,
    /// The frames of racks; empty if they do not fit.
    pub racks: Vec<(&'a str, Rect)>,
    /// Whether brokers are boxes, or single rows.
    pub has_boxes: bool,
    pub has_client_boxes: bool,
    /// Whether the clients are above and below the brokers.
    pub is_vertical: bool,
    /// Whether they are boxes there, or single rows.
    pub has_vertical_client_boxes: bool,
}

/// Whether the topic has a consumer, or may get one. If not, the brokers take its columns.
fn expects_consumers(view: &ClusterView, options: &SceneOptions) -> bool {
    let mut reads = view
        .pipelines
        .iter()
        .flat_map(|graph| &graph.applications)
        .filter(|application| &*application.name != UNNAMED_CLIENT)
        .flat_map(|application| &application.reads);
    SceneScript::of(view, options).is_none_or(SceneScript::may_consume)
        || reads.any(|edge| edge.topic == options.partition.topic)
}

impl<'a> SceneGeometry<'a> {
    /// Chooses the brokers and partitions that fit into an area, distributes its rows and then its
    /// columns, and places the brokers.
    pub(super) fn new(
        view: &'a ClusterView,
        topic: &'a SceneTopicView,
        options: &SceneOptions,
        area: Rect,
        text: SceneText,
    ) -> Self {
        let width = area.width.min(WIDTH_MAX);
        let area = Rect { x: area.x + (area.width - width) / 2, width, ..area };
        let has_controllers = !view.controllers.is_empty() && text == SceneText::Included;

        let mut cards: Vec<&BrokerCard> = view.brokers.iter().collect();
        cards.sort_by_key(|&card| &card.rack);
        let above_quorum = Rect { height: area.height - u16::from(has_controllers), ..area };
        let density =
            SceneDensity::choose(&cards, topic.partitions.len().max(1) as u16, above_quorum, text);

        // The first partitions, or those that end with the selected one.
        let count = usize::from(density.partitions);
        let selected =
            topic.partitions.iter().position(|(one, _)| one.name == options.partition).unwrap_or(0);
        let first = (selected + 1).saturating_sub(count);
        let partitions = topic.partitions.get(first..first + count).unwrap_or_default();

        // Not even a row for each broker fits. The sentence and the legend keep one row each.
        if density.height(cards.len() as u16) > area.height {
            if let Some((partition, _)) = partitions.first() {
                cards.retain(|card| {
                    partition.replicas.iter().any(|replica| replica.broker == card.id)
                });
            }
            cards.truncate(usize::from(area.height - density.height(0)));
        }

        let script =
            if text == SceneText::Included { SceneScript::of(view, options) } else { None };
        let is_lesson = script.is_some();
        let is_quorum_urgent = view
            .controllers
            .iter()
            .any(|card| card.state.is_dead() || options.selected_broker == Some(card.id));
        let has_offset_row = script.is_some_and(|script| script.shows_layer(SceneLayer::Offsets));
        let loads = script.map_or(0, SceneScript::load_count).min(VERTICAL_PRODUCER_ROWS_MAX);
        let further_loads = (loads as u16).saturating_sub(1);
        let has_producer_rows = further_loads > 0 && width < HORIZONTAL_WIDTH_MIN;
        let quorum_row = if is_quorum_urgent || !(has_offset_row || has_producer_rows) {
            RowUse::UrgentQuorumRow
        } else {
            RowUse::QuorumRow
        };
        let needs = RowNeeds {
            density,
            brokers: cards.len() as u16,
            quorum_row: has_controllers.then_some(quorum_row),
            has_layers: !options.layers.is_empty(),
            has_offset_row,
            further_loads,
            is_lesson,
        };
        let rows = SceneRows::distribute(&needs, area);

        // A lesson's picture stays at the top, and its sentence is next to the text below it.
        let margin = if is_lesson { 0 } else { rows.unused / 3 };
        let area = Rect { y: area.y + margin, height: area.height - rows.unused, ..area };
        let (sentence_y, top, legend_end) = if is_lesson {
            let sentence_y = area.bottom() - rows.sentence;
            (sentence_y, area.y + rows.heading, sentence_y)
        } else {
            (area.y, area.y + rows.sentence, area.bottom())
        };
        let top = top + rows.above_brokers;
        let bottom = legend_end - rows.legend - rows.above_legend - rows.quorum - rows.offsets;
        let body = Rect { y: top, height: bottom - top, ..area };

        let has_client_boxes = density.has_boxes && width >= ROOMY_WIDTH && body.height >= 4;
        let client_width =
            if has_client_boxes { (width / 6).max(15) } else { (width / 8).clamp(8, 20) };
        let has_consumers = expects_consumers(view, options);
        let has_room_for_errors = is_lesson && has_client_boxes && (!has_consumers || width >= 100);
        let producer_width = if has_room_for_errors { LESSON_PRODUCER_WIDTH } else { client_width };
        let mut geometry = SceneGeometry {
            area,
            heading: Rect { height: rows.heading, ..area },
            sentence: Rect { y: sentence_y, height: rows.sentence, ..area },
            offsets: Rect { y: bottom, height: rows.offsets, ..area },
            legend: Rect { y: legend_end - rows.legend, height: rows.legend, ..area },
            producers: Rect { width: producer_width, ..body },
            consumers: Rect { x: body.right() - client_width, width: client_width, ..body },
            partitions,
            brokers: Vec::new(),
            racks: Vec::new(),
            quorum: Rect { y: bottom + rows.offsets, height: rows.quorum, ..area }
                .centered_horizontally(Constraint::Max(QUORUM_WIDTH)),
            has_boxes: density.has_boxes,
            has_client_boxes,
            is_vertical: rows.clients > 0,
            has_vertical_client_boxes: rows.clients > 1,
        };

        let broker_height = density.broker_height() + rows.padding;
        let first_broker = if geometry.is_vertical {
            let box_width = width - VERTICAL_LEFT_LANE - VERTICAL_RIGHT_LANE;
            let height = rows.clients + rows.further_producers;
            let producers = Rect::new(body.x + VERTICAL_LEFT_LANE, top, box_width, height);
            geometry.producers = producers;
            // The offsets belong to the brokers, so they stand above the consumers.
            geometry.offsets.y = bottom - rows.clients;
            geometry.consumers =
                Rect { y: geometry.offsets.bottom(), height: rows.clients, ..producers };
            Rect { y: producers.bottom(), height: broker_height, ..producers }
        } else {
            let client_lane = (width / 9).saturating_sub(3 + 2 * u16::from(is_lesson)).max(3);
            let consumer_columns = if has_consumers { client_width + client_lane } else { 0 };
            if consumer_columns == 0 {
                geometry.consumers = Rect::default();
            }
            // The frame of a rack needs a column beyond the lane.
            let broker_width =
                width - (producer_width + client_lane) - consumer_columns.max(1) - FOLLOWER_LANE;
            Rect::new(body.x + producer_width + client_lane, top, broker_width, broker_height)
        };
        geometry.stack_brokers(&cards, first_broker, rows.between_brokers, density.rack_frames > 0);
        geometry
    }

    /// Places the brokers one below the other. `next` is the place of the first.
    fn stack_brokers(
        &mut self,
        cards: &[&'a BrokerCard],
        mut next: Rect,
        gap: u16,
        has_rack_frames: bool,
    ) {
        for rack in cards.chunk_by(|one, next| one.rack == next.rack) {
            let first: &'a BrokerCard = rack[0];
            let top: u16 = next.y;
            let name = if has_rack_frames { first.rack.as_deref() } else { None };
            next.y += u16::from(name.is_some());

            for &card in rack {
                self.brokers.push((card, next));
                next.y += next.height + gap;
            }

            if let Some(name) = name {
                next.y += 1;
                self.racks
                    .push((name, Rect::new(next.x - 2, top, next.width + 4, next.y - gap - top)));
            }
        }
    }

    /// The row of the partition with this index in a broker, with the borders; `None` if the broker
    /// is not shown.
    pub(super) fn row(&self, broker: BrokerId, index: u16) -> Option<Rect> {
        let (_, frame) = self.brokers.iter().find(|(card, _)| card.id == broker)?;
        Some(Rect {
            y: frame.y + (frame.height - self.partitions.len() as u16) / 2 + index,
            height: 1,
            ..*frame
        })
    }
}
