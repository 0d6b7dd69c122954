//! The places of a scene's parts for a size.
//!
//! Invariant: the places depend only on the size, the brokers and the partitions, so nothing moves in a failover. With less room the scene
//! gives up, in this order: partitions, the frames of racks, the boxes of brokers, and brokers without a replica.

use super::SceneOptions;
use kafkarium_view::{BrokerCard, BrokerId, ClusterView, PartitionDetailView, SceneTopicView};
use ratatui::layout::{Constraint, Rect};

const WIDTH_MAX: u16 = 132;
const QUORUM_WIDTH: u16 = 60;
/// From this width on, clients have boxes and brokers have several partitions.
pub(super) const ROOMY_WIDTH: u16 = 70;
/// Below this width the scene runs from top to bottom, if it has the rows.
const HORIZONTAL_WIDTH_MIN: u16 = 56;
/// The columns for links at the left and at the right of a vertical scene.
const VERTICAL_LANES: (u16, u16) = (3, 5);

/// How much of the brokers is drawn.
#[derive(Debug, Clone, Copy)]
struct SceneDensity {
    partitions: u16,
    has_boxes: bool,
    rack_frames: u16,
}

impl SceneDensity {
    fn broker_height(self) -> u16 {
        self.partitions + 2 * u16::from(self.has_boxes)
    }

    /// The least rows of the whole scene. The names of partitions need a second row of the legend. More than three
    /// partitions leave room for the sentence, the legend and the quorum.
    fn height(self, brokers: u16) -> u16 {
        let words = 2 + u16::from(self.partitions > 1) + 4 * u16::from(self.partitions > 3);
        brokers.saturating_mul(self.broker_height()).saturating_add(2 * self.rack_frames + words)
    }

    /// The most detailed one that fits.
    fn choose(cards: &[&BrokerCard], partitions: u16, area: Rect) -> SceneDensity {
        let racks = cards.chunk_by(|one, next| one.rack == next.rack).filter(|rack| rack[0].rack.is_some()).count();
        let most = if area.width >= ROOMY_WIDTH { partitions } else { 1 };
        let mut boxed = [racks as u16, 0].into_iter().flat_map(|rack_frames| {
            (1..=most).rev().map(move |partitions| SceneDensity { partitions, has_boxes: true, rack_frames })
        });
        let rows = SceneDensity { partitions: 1, has_boxes: false, rack_frames: 0 };
        boxed.find(|density| density.height(cards.len() as u16) <= area.height).unwrap_or(rows)
    }
}

/// The areas of a scene.
pub(super) struct SceneGeometry<'a> {
    pub area: Rect,
    pub sentence: Rect,
    pub legend: Rect,
    /// The room for the producers.
    pub producers: Rect,
    /// The same for the consumers.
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
}

impl<'a> SceneGeometry<'a> {
    pub(super) fn new(view: &'a ClusterView, topic: &'a SceneTopicView, options: &SceneOptions, area: Rect) -> Self {
        let width = area.width.min(WIDTH_MAX);
        let area = Rect { x: area.x + (area.width - width) / 2, width, ..area };
        let mut cards: Vec<&BrokerCard> = view.brokers.iter().collect();
        cards.sort_by_key(|&card| &card.rack);
        let above_quorum = Rect { height: area.height - u16::from(!view.controllers.is_empty()), ..area };
        let density = SceneDensity::choose(&cards, topic.partitions.len() as u16, above_quorum);
        let count = usize::from(density.partitions);
        let selected = topic.partitions.iter().position(|(one, _)| one.name == options.partition).unwrap_or(0);
        let partitions = &topic.partitions[(selected + 1).saturating_sub(count)..][..count];
        if density.height(cards.len() as u16) > area.height {
            cards.retain(|card| partitions[0].0.replicas.iter().any(|replica| replica.broker == card.id));
            cards.truncate(usize::from(area.height - 2));
        }
        let brokers = cards.len() as u16;
        let mut spare = area.height - density.height(brokers);
        let mut take = |rows: u16| {
            let fits = rows <= spare;
            spare -= if fits { rows } else { 0 };
            u16::from(fits)
        };
        let is_vertical = width < HORIZONTAL_WIDTH_MIN && density.has_boxes && take(2) > 0;
        let mut quorum_rows = if view.controllers.is_empty() { 0 } else { take(1) };
        // A narrow sentence needs its second row first.
        let early_sentence_row = if width < ROOMY_WIDTH { take(1) } else { 0 };
        let mut legend = 1 + if density.partitions > 1 { 1 } else { take(1) };
        let sentence = 1 + if width < ROOMY_WIDTH { early_sentence_row } else { take(1) };
        legend += if width < ROOMY_WIDTH || !options.layers.is_empty() { take(1) + take(1) } else { 0 };
        quorum_rows += if quorum_rows > 0 && density.has_boxes { 2 * take(2) } else { 0 };
        let client_rows = if is_vertical { 1 + 2 * take(4) } else { 0 };
        let above_legend = take(1);
        let gap = take(brokers.saturating_sub(1));
        legend += take(1);
        let above_brokers = take(1);
        let padding = if density.has_boxes { 2 * take(2 * brokers) } else { 0 };
        let area = Rect { y: area.y + spare / 3, height: area.height - spare, ..area };
        let top = area.y + sentence + above_brokers;
        let body = Rect { y: top, height: area.bottom() - legend - above_legend - quorum_rows - top, ..area };
        let has_client_boxes = density.has_boxes && width >= ROOMY_WIDTH && body.height >= 4;
        let client = if has_client_boxes { (width / 6).max(15) } else { (width / 8).clamp(8, 20) };
        let lane = (width / 9).saturating_sub(3).max(3);
        let mut geometry = SceneGeometry {
            area,
            sentence: Rect { height: sentence, ..area },
            legend: Rect { y: area.bottom() - legend, height: legend, ..area },
            producers: Rect { width: client, ..body },
            consumers: Rect { x: body.right() - client, width: client, ..body },
            partitions,
            brokers: Vec::new(),
            racks: Vec::new(),
            quorum: Rect { y: body.bottom(), height: quorum_rows, ..area }
                .centered_horizontally(Constraint::Max(QUORUM_WIDTH)),
            has_boxes: density.has_boxes,
            has_client_boxes,
            is_vertical,
        };
        let broker_height = density.broker_height() + padding;
        if is_vertical {
            let (left, right) = VERTICAL_LANES;
            let row = Rect::new(body.x + left, top, width - left - right, client_rows);
            geometry.producers = row;
            geometry.consumers = Rect { y: body.bottom() - client_rows, ..row };
            let first = Rect { y: row.bottom(), height: broker_height, ..row };
            geometry.stack_brokers(&cards, first, gap, density.rack_frames > 0);
            return geometry;
        }
        // The links of followers run at the right of the brokers.
        let broker_width = width - 2 * (client + lane) - 3;
        let first = Rect::new(body.x + client + lane, top, broker_width, broker_height);
        geometry.stack_brokers(&cards, first, gap, density.rack_frames > 0);
        geometry
    }

    /// Places the brokers one below the other. `next` is the place of the first.
    fn stack_brokers(&mut self, cards: &[&'a BrokerCard], mut next: Rect, gap: u16, has_rack_frames: bool) {
        for rack in cards.chunk_by(|one, next| one.rack == next.rack) {
            let first: &'a BrokerCard = rack[0];
            let top: u16 = next.y;
            let name = first.rack.as_deref().filter(|_| has_rack_frames);
            next.y += u16::from(name.is_some());
            for &card in rack {
                self.brokers.push((card, next));
                next.y += next.height + gap;
            }
            if let Some(name) = name {
                next.y += 1;
                self.racks.push((name, Rect::new(next.x - 2, top, next.width + 4, next.y - gap - top)));
            }
        }
    }

    /// The row of the partition with this index in a broker, with the borders; `None` if the broker is not shown.
    pub(super) fn row(&self, broker: BrokerId, index: u16) -> Option<Rect> {
        let (_, frame) = self.brokers.iter().find(|(card, _)| card.id == broker)?;
        Some(Rect { y: frame.y + (frame.height - self.partitions.len() as u16) / 2 + index, height: 1, ..*frame })
    }
}
