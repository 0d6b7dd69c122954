//! A member against a leader that answers as Apache Kafka does, and unlike our own brokers.

use super::*;
use bytes::Bytes;
use kafka_protocol::messages::describe_share_group_offsets_response as described;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::share_fetch_response::{
    AcquiredRecords, PartitionData, ShareFetchableTopicResponse,
};
use kafka_protocol::messages::{
    DescribeConfigsResponse, ListOffsetsResponse, MetadataResponse, ShareFetchResponse,
};
use kafkarium_protocol::records::BatchBuilder;

const TOPIC_ID: Uuid = Uuid::from_u128(7);
const MAX_WAIT_MS: u32 = 250;

/// A member that has all partitions of `jobs`, its clock, and the offsets of each partition.
struct TestMember {
    consumer: ShareConsumer,
    now_ms: u64,
    /// The group's start offset, or −1.
    start_offset: i64,
    stable_offset: i64,
    high_watermark: i64,
}

/// A ShareFetch that the member has sent.
struct SentFetch {
    call: u64,
    leader: DestinationBroker,
    max_wait_ms: i32,
}

impl TestMember {
    fn new() -> TestMember {
        TestMember::with_leaders(1)
    }

    /// Each leader has one partition.
    fn with_leaders(count: i32) -> TestMember {
        let options = ShareConsumerOptions {
            group: "crew".to_owned(),
            member_id: "one".to_owned(),
            topics: vec!["jobs".to_owned()],
            max_wait_ms: MAX_WAIT_MS,
            request_timeout_ms: 30_000,
            max_records: 10,
            keeps_records: true,
            refuses_gaps: false,
        };
        let mut consumer = ShareConsumer::new(options, 0);
        consumer.enable_end_confirmation();

        let partitions = (0..count).map(|number| {
            let partition = MetadataResponsePartition::default().with_partition_index(number);
            partition.with_leader_id((number + 1).into())
        });
        let topic = MetadataResponseTopic::default()
            .with_name(Some(to_topic_name("jobs")))
            .with_topic_id(TOPIC_ID)
            .with_partitions(partitions.collect());
        consumer
            .metadata
            .update(&Response::Metadata(MetadataResponse::default().with_topics(vec![topic])));
        consumer.assigned.extend((0..count).map(|number| (TOPIC_ID, number)));
        consumer.coordinator = Some(BrokerId(1));
        TestMember { consumer, now_ms: 0, start_offset: 0, stable_offset: 0, high_watermark: 0 }
    }

    /// Answers the member's lookups for the first partition, and returns its new fetches.
    fn poll(&mut self) -> Vec<SentFetch> {
        let mut fetches = Vec::new();
        for sent in self.consumer.poll(self.now_ms).requests {
            let response: Response = match sent.request {
                Request::ShareFetch(fetch) => {
                    let max_wait_ms = fetch.max_wait_ms;
                    fetches.push(SentFetch { call: sent.id, leader: sent.to, max_wait_ms });
                    continue;
                }
                Request::DescribeConfigs(_) => DescribeConfigsResponse::default().into(),
                Request::ListOffsets(list) if list.isolation_level == 1 => {
                    listed_offset(self.stable_offset)
                }
                Request::ListOffsets(_) => listed_offset(self.high_watermark),
                Request::DescribeShareGroupOffsets(_) => described_start(self.start_offset),
                _ => continue,
            };
            let result = ClientRequestResult::Response(Box::new(response));
            self.consumer.on_result(self.now_ms, sent.id, result);
        }
        fetches
    }

    /// Lets the leader answer at once and without records for a second. Returns how often it has.
    fn respond_early_for_a_second(&mut self) -> usize {
        let end_ms = self.now_ms + 1_000;
        let mut count = 0;
        while self.now_ms < end_ms {
            for fetch in self.poll() {
                self.answer(fetch.call, &[], &[]);
                count += 1;
            }
            self.now_ms += 1;
        }
        count
    }

    /// Answers the next fetch after a time. Returns how long that fetch lets the leader wait.
    fn respond(&mut self, after_ms: u32, records: &[u8], acquired: &[(i64, i64)]) -> i32 {
        let fetch = self.poll().pop().expect("a fetch");
        self.now_ms += u64::from(after_ms);
        self.answer(fetch.call, records, acquired);
        fetch.max_wait_ms
    }

    fn answer(&mut self, call: u64, records: &[u8], acquired: &[(i64, i64)]) {
        let range = |&(first, last): &(i64, i64)| {
            AcquiredRecords::default().with_first_offset(first).with_last_offset(last)
        };
        let partition = PartitionData::default()
            .with_records(Some(Bytes::copy_from_slice(records)))
            .with_acquired_records(acquired.iter().map(range).collect());
        let topic = ShareFetchableTopicResponse::default()
            .with_topic_id(TOPIC_ID)
            .with_partitions(vec![partition]);
        let response =
            Response::ShareFetch(ShareFetchResponse::default().with_responses(vec![topic]));

        self.consumer.on_result(
            self.now_ms,
            call,
            ClientRequestResult::Response(Box::new(response)),
        );
    }

    fn take_offsets(&mut self) -> Vec<i64> {
        let ranges = self.consumer.take_acquired_ranges();
        let records = ranges.iter().flat_map(|range| self.consumer.take_records(range));
        records.map(|read| read.record.offset).collect()
    }
}

fn listed_offset(offset: i64) -> Response {
    let topic = ListOffsetsTopicResponse::default()
        .with_name(to_topic_name("jobs"))
        .with_partitions(vec![ListOffsetsPartitionResponse::default().with_offset(offset)]);
    ListOffsetsResponse::default().with_topics(vec![topic]).into()
}

fn described_start(offset: i64) -> Response {
    let partition = described::DescribeShareGroupOffsetsResponsePartition::default();
    let topic = described::DescribeShareGroupOffsetsResponseTopic::default()
        .with_topic_name(to_topic_name("jobs"))
        .with_partitions(vec![partition.with_start_offset(offset)]);
    let group = described::DescribeShareGroupOffsetsResponseGroup::default();
    described::DescribeShareGroupOffsetsResponse::default()
        .with_groups(vec![group.with_topics(vec![topic])])
        .into()
}

/// A batch of two records.
fn batch(base_offset: i64) -> Bytes {
    let builder = BatchBuilder::new().with_base_offset(base_offset);
    let builder = builder.with_keyless_record(7, b"a").with_keyless_record(7, b"b");
    builder.build().expect("a batch").to_bytes()
}

#[test]
fn only_empty_responses_that_the_leader_has_held_are_the_end() {
    let mut member = TestMember::new();
    for after_ms in [1, 1, 1, 150, MAX_WAIT_MS, MAX_WAIT_MS, 1, MAX_WAIT_MS, MAX_WAIT_MS] {
        member.respond(after_ms, &[], &[]);
        assert!(!member.consumer.is_drained(), "at {} ms", member.now_ms);
    }

    member.respond(MAX_WAIT_MS, &[], &[]);
    assert!(member.consumer.is_drained());
    assert_eq!(member.consumer.skipping_response_count(), 5);
}

#[test]
fn a_response_that_has_only_crossed_a_slow_network_was_not_held() {
    let mut member = TestMember::new();
    member.consumer.round_trip_ms = Some(400);
    for _ in 0..2 * EMPTY_RESPONSES_MAX {
        assert_eq!(member.respond(400, &[], &[]), 800);
    }
    assert!(!member.consumer.is_drained());

    for _ in 0..EMPTY_RESPONSES_MAX {
        member.respond(1_200, &[], &[]);
    }
    assert!(member.consumer.is_drained());
}

#[test]
fn a_range_may_begin_end_or_lie_in_a_gap() {
    let cut_short = [&batch(20)[..], &batch(30)[..70]].concat();
    for (records, acquired, offsets) in [
        (&batch(20)[..], (15, 21), &[20, 21][..]),
        (&batch(20), (20, 25), &[20, 21]),
        (&batch(20), (5, 14), &[]),
        (&[], (5, 14), &[]),
        (&cut_short, (15, 21), &[20, 21]),
    ] {
        let mut member = TestMember::new();
        member.respond(1, records, &[acquired]);

        assert_eq!(member.consumer.take_unexpected_errors(), [], "{acquired:?}");
        assert_eq!(member.consumer.unacknowledged_ranges().len(), 1, "{acquired:?}");
        assert_eq!(member.take_offsets(), offsets, "{acquired:?}");
    }
}

#[test]
fn a_range_in_an_incomplete_batch_is_an_error_and_is_not_acknowledged() {
    let mut member = TestMember::new();
    member.respond(1, &batch(20)[..70], &[(20, 21)]);

    assert_eq!(member.consumer.take_unexpected_errors().len(), 1);
    assert_eq!(member.consumer.unacknowledged_ranges(), []);
}

#[test]
fn early_responses_beyond_an_open_transaction_cause_pauses_and_are_the_end() {
    for (start_offset, fetches_max) in [(900_025, 20), (-1, 120)] {
        let mut member = TestMember::new();
        member.start_offset = start_offset;
        member.stable_offset = 900_000;
        member.high_watermark = 900_025;

        let fetches = member.respond_early_for_a_second() + member.respond_early_for_a_second();
        assert!(fetches <= fetches_max, "{fetches} fetches from {start_offset}");
        assert!(member.consumer.is_drained());
    }
}

#[test]
fn early_responses_that_aborted_records_explain_are_not_slowed_down() {
    for (start_offset, high_watermark) in [(0, 2_000), (0, 2_025), (-1, 2_000)] {
        let mut member = TestMember::new();
        member.start_offset = start_offset;
        member.stable_offset = 2_000;
        member.high_watermark = high_watermark;

        assert!(member.respond_early_for_a_second() > 700, "from {start_offset}");
        assert!(!member.consumer.is_drained());
    }
}

#[test]
fn leaders_are_asked_one_at_a_time_and_none_waits_before_all_were_asked() {
    let mut member = TestMember::with_leaders(3);
    member.consumer.enable_leader_turns();

    let mut leaders = BTreeSet::new();
    for expected_wait_ms in [0, 0, 0, 83, 83, 83] {
        let fetches = member.poll();
        assert_eq!((fetches.len(), member.poll().len()), (1, 0));
        assert_eq!(fetches[0].max_wait_ms, expected_wait_ms);

        leaders.insert(fetches[0].leader);
        member.now_ms += u64::from(expected_wait_ms.unsigned_abs());
        member.answer(fetches[0].call, &[], &[]);
    }
    assert_eq!(leaders.len(), 3);

    member.respond(1, &batch(0), &[(0, 1)]);
    assert_eq!(member.respond(1, &[], &[]), 0, "the others may have records again");
}

#[test]
fn a_leader_that_does_not_answer_loses_its_turn() {
    let mut member = TestMember::with_leaders(2);
    member.consumer.enable_leader_turns();

    let unanswered = member.poll().pop().expect("a fetch");
    member.now_ms += 3_000;
    assert_ne!(member.poll().pop().expect("a fetch").leader, unanswered.leader);
}
