//! A member against a leader that answers as Apache Kafka does, and unlike our own brokers.

use super::*;
use bytes::Bytes;
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::share_fetch_response::{
    AcquiredRecords, PartitionData, ShareFetchableTopicResponse,
};
use kafka_protocol::messages::{MetadataResponse, ShareFetchResponse};
use kafkarium_protocol::records::BatchBuilder;

const TOPIC_ID: Uuid = Uuid::from_u128(7);
const MAX_WAIT_MS: u32 = 250;

/// A member that has the only partition of `jobs`, and its clock.
struct TestMember {
    consumer: ShareConsumer,
    now_ms: u64,
}

impl TestMember {
    fn new() -> TestMember {
        let options = ShareConsumerOptions {
            group: "crew".to_owned(),
            member_id: "one".to_owned(),
            topics: vec!["jobs".to_owned()],
            max_wait_ms: MAX_WAIT_MS,
            request_timeout_ms: 30_000,
            max_records: 10,
            keeps_records: true,
            environment: ClientEnvironment::Tcp,
        };
        let mut consumer = ShareConsumer::new(options, 0);
        consumer.enable_end_confirmation();

        let partition = MetadataResponsePartition::default().with_leader_id(1.into());
        let topic = MetadataResponseTopic::default()
            .with_name(Some(to_topic_name("jobs")))
            .with_topic_id(TOPIC_ID)
            .with_partitions(vec![partition]);
        consumer
            .metadata
            .update(&Response::Metadata(MetadataResponse::default().with_topics(vec![topic])));
        consumer.assigned.insert((TOPIC_ID, 0));
        TestMember { consumer, now_ms: 0 }
    }

    /// Answers the next fetch after a time. Returns how long that fetch lets the leader wait.
    fn respond(&mut self, after_ms: u32, records: &[u8], acquired: &[(i64, i64)]) -> i32 {
        let mut requests = self.consumer.poll(self.now_ms).requests.into_iter();
        let fetch = requests.find_map(|sent| match sent.request {
            Request::ShareFetch(fetch) => Some((sent.id, fetch.max_wait_ms)),
            _ => None,
        });
        let (call, max_wait_ms) = fetch.expect("a fetch");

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

        self.now_ms += u64::from(after_ms);
        self.consumer.on_result(
            self.now_ms,
            call,
            ClientRequestResult::Response(Box::new(response)),
        );
        max_wait_ms
    }

    fn take_offsets(&mut self) -> Vec<i64> {
        let ranges = self.consumer.take_acquired_ranges();
        let records = ranges.iter().flat_map(|range| self.consumer.take_records(range));
        records.map(|read| read.record.offset).collect()
    }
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
    assert_eq!(member.consumer.early_response_count(), 5);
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
