//! Paging through a topic with one partition, whose tails are played by the test.

use super::super::prompt::RecordsQueryBarField;
use super::super::window::MAX_RECORDS;
use super::*;
use kafkarium_command::RecordTransaction;
use kafkarium_view::{ClusterView, TransactionMarker};
use std::collections::BTreeMap;
use tui_input::Input;

struct PagedTopic {
    screen: RecordsScreen,
    end: i64,
    value: String,
    /// The position of each open tail.
    tails: BTreeMap<TailDirection, i64>,
}

impl PagedTopic {
    fn open(from: TailStart, end: i64, value_bytes: usize) -> PagedTopic {
        let screen = RecordsScreen::new(TopicTailRequest { from, ..TopicTailRequest::default() });
        let mut topic =
            PagedTopic { screen, end, value: "v".repeat(value_bytes), tails: BTreeMap::new() };
        topic.settle();
        topic
    }

    /// Runs the tails until the screen wants nothing more.
    fn settle(&mut self) {
        for _ in 0..100 {
            let mut start_offsets = Vec::new();
            let cmds = self.screen.tail_commands();
            for cmd in &cmds {
                match cmd {
                    Cmd::StopReading(direction) => _ = self.tails.remove(direction),
                    Cmd::Read(request) => {
                        let offset = match (request.offsets.get(&0), request.from) {
                            (Some(&offset), _) | (None, TailStart::Offset(offset)) => offset,
                            (None, TailStart::End) => self.end,
                            (None, _) => 0,
                        };
                        self.tails.insert(request.direction, offset);
                        start_offsets.push((0, offset));
                    }
                    other => panic!("{other:?}"),
                }
            }

            let delivered: usize = TailDirection::BOTH
                .map(|direction| self.poll(direction, &start_offsets))
                .iter()
                .sum();
            if delivered == 0 && cmds.is_empty() {
                return;
            }
        }
        panic!("the screen reads without end");
    }

    fn poll(&mut self, direction: TailDirection, start_offsets: &[(i32, i64)]) -> usize {
        let Some(position) = self.tails.get_mut(&direction) else { return 0 };
        let limit = self.screen.remaining_capacity(direction).min((4 << 20) / self.value.len());
        let offsets: Vec<i64> = match direction {
            Forward => (*position..self.end).take(limit).collect(),
            Backward => (0..*position).rev().take(limit).collect(),
        };
        *position +=
            if direction == Forward { offsets.len() as i64 } else { -(offsets.len() as i64) };

        let left = if direction == Forward { self.end - *position } else { *position };
        let record = |offset: &i64| DisplayRecord {
            offset: *offset,
            value: Some(self.value.clone()),
            ..Default::default()
        };
        let records = offsets.iter().map(record).collect();
        let start_offsets = start_offsets.to_vec();
        self.screen.add_batch(TailUpdate {
            direction,
            records,
            start_offsets,
            left: Some(left as u64),
            ..Default::default()
        });
        offsets.len()
    }

    fn move_by(&mut self, rows: isize) -> i64 {
        self.screen.select(self.screen.selected_index().saturating_add_signed(rows));
        self.settle();
        self.selected_offset()
    }

    fn selected_offset(&self) -> i64 {
        self.screen.selected_record().expect("a record").offset
    }
}

#[test]
fn paging_passes_every_record_in_both_directions_with_a_bounded_window() {
    for (end, value_bytes, page, most) in [(9_001, 10, 100, MAX_RECORDS), (301, 1 << 20, 5, 70)] {
        let mut topic = PagedTopic::open(TailStart::Start, end, value_bytes);
        let pages = (end - 1) / page;

        for number in 1..=pages {
            assert_eq!(topic.move_by(page as isize), number * page);
            assert!(topic.screen.window.records().len() <= most);
        }
        for number in (0..pages).rev() {
            assert_eq!(topic.move_by(-page as isize), number * page);
            assert!(topic.screen.window.records().len() <= most);
        }
    }
}

#[test]
fn a_selection_stays_while_the_topic_grows_and_the_first_row_follows_it_again() {
    let mut topic = PagedTopic::open(TailStart::Last(20), 5_000, 10);
    assert_eq!((topic.selected_offset(), topic.move_by(3)), (4_999, 4_996));

    topic.end = 90_000;
    topic.settle();
    assert_eq!(topic.selected_offset(), 4_996);
    assert_eq!(topic.screen.selected_index() - topic.screen.list.first, 3, "it keeps its row");

    topic.screen.select_end(true);
    topic.settle();
    assert_eq!((topic.selected_offset(), topic.screen.is_following()), (89_999, true));

    topic.screen.select_end(false);
    topic.settle();
    assert_eq!(topic.selected_offset(), 0);
}

#[test]
fn records_before_a_chosen_start_are_read_on_request() {
    let mut topic = PagedTopic::open(TailStart::Offset(700), 1_000, 10);
    assert_eq!((topic.selected_offset(), topic.screen.selected_index()), (700, 0));
    assert_eq!([topic.move_by(-1), topic.move_by(-1)], [700, 699]);
}

#[test]
fn a_marker_decides_only_the_records_of_its_own_transaction() {
    let open = |offset, producer_id| DisplayRecord {
        offset,
        transaction: RecordTransaction::Open { producer_id },
        ..DisplayRecord::default()
    };
    let marker =
        |offset, is_commit| TransactionMarker { partition: 0, offset, producer_id: 7, is_commit };
    let mut screen = RecordsScreen::newest_of("payments");

    screen.add_batch(TailUpdate { markers: vec![marker(6, true)], ..TailUpdate::default() });
    let records = vec![open(5, 7), open(4, 8), open(2, 7)];
    screen.add_batch(TailUpdate {
        direction: Backward,
        records,
        markers: vec![marker(3, false)],
        ..Default::default()
    });

    let states = Vec::from_iter(screen.iter_in_list_order().map(|(_, record)| record.transaction));
    assert_eq!(
        states,
        [RecordTransaction::Committed, open(4, 8).transaction, RecordTransaction::Aborted]
    );
}

#[test]
fn the_records_of_a_replaced_topic_are_dropped() {
    let batch = |topic| TailUpdate {
        topic,
        records: vec![DisplayRecord::default()],
        ..TailUpdate::default()
    };
    let mut screen = RecordsScreen::newest_of("orders");
    screen.add_batch(batch(TailTopicState::Exists(1)));

    screen.add_batch(TailUpdate { topic: TailTopicState::Missing, ..TailUpdate::default() });
    assert_eq!((screen.topic_change, screen.is_empty()), (Some(TopicChange::Deleted), false));

    screen.add_batch(batch(TailTopicState::Exists(2)));
    assert_eq!((screen.topic_change, screen.is_empty()), (Some(TopicChange::Replaced), true));
}

#[test]
fn old_metadata_of_a_tail_does_not_create_a_deleted_topic_again() {
    let report = |screen: &mut RecordsScreen, direction, topic| {
        screen.add_batch(TailUpdate { direction, topic, ..TailUpdate::default() });
        (screen.topic_change, screen.is_topic_missing())
    };
    let deleted = (Some(TopicChange::Deleted), true);
    let mut screen = RecordsScreen::newest_of("orders");
    report(&mut screen, Forward, TailTopicState::Exists(1));

    assert_eq!(report(&mut screen, Forward, TailTopicState::Missing), deleted);
    assert_eq!(report(&mut screen, Backward, TailTopicState::Exists(1)), deleted);
    // The tail that has missed the topic corrects itself.
    assert_eq!(report(&mut screen, Forward, TailTopicState::Exists(1)), (None, false));
}

#[test]
fn the_prompts_set_the_start() {
    use RecordsQueryBarField::{Offset, Time, Where};
    let view = ClusterView { wall_ms: 43_471_520, ..ClusterView::default() };
    let newest = RecordsScreen::newest_of("orders").query;
    let apply = |query: &RecordsQuery, field, text: &str| {
        RecordsQueryFieldEdit { field, input: Input::new(text.to_owned()) }.apply(query, &view)
    };
    let start = |field, text| {
        apply(&newest, field, text).ok().map(|query| (query.start, query.request.partitions))
    };

    assert_eq!(
        start(Offset, "12,840"),
        Some((RecordsStart::At(TailStart::Offset(12_840)), vec![]))
    );
    assert_eq!(start(Offset, "3:7"), Some((RecordsStart::At(TailStart::Offset(7)), vec![3])));
    assert_eq!(
        start(Time, "10m ago"),
        Some((RecordsStart::At(TailStart::Time(42_871_520)), vec![]))
    );
    for (field, text) in [(Offset, "x:7"), (Offset, "-1"), (Time, "later"), (Where, "price > 1")] {
        assert_eq!(start(field, text), None, "{text}");
    }

    // A search only of the newest records would find nothing, and not show why.
    let search = apply(&newest, Where, "eu-").expect("a condition");
    assert_eq!(search.start, RecordsStart::Search);
    assert_eq!(apply(&search, Where, "").map(|query| query.start), Ok(RecordsStart::Newest));

    let at_offset = apply(&newest, Offset, "7").expect("an offset");
    assert_eq!(apply(&at_offset, Where, "eu-").map(|query| query.start), Ok(at_offset.start));
}
