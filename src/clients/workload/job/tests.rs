//! The outcomes of both jobs, with a scripted broker and a virtual clock.

use super::*;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{self, FetchRequest};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::Instant;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_client::{Client, ClientRequestError, ClientRequestResult, OutgoingClientRequest};
use kafkarium_command::{
    Command, ConsumeCommand, Entrance, ProduceOrStopCommand, ProduceRecordsCommandArgs, Reply,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::consumer_protocol::encode_assignment;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyPartition, FetchReplyTopic};
use kafkarium_protocol::ids::TopicId;
use kafkarium_protocol::records::BatchBuilder;
use std::assert_matches;

/// Broker 1, with the topic `orders`. It returns one record of each partition at a time.
struct Broker {
    /// The leader of each partition, or −1. Without any, the topic does not exist.
    leaders: Vec<i32>,
    /// Whether each fetch finds a new record. If not, a partition has three.
    has_load: bool,
    throttle_time_ms: i32,
    /// The first offset of each partition, and the end that ListOffsets returns.
    log_start: i64,
    listed_end: i64,
    fetch_error: ErrorCode,
    list_error: ErrorCode,
    /// The partitions that it assigns to a member.
    assigned: Vec<(String, i32)>,
    /// From when on it answers a request, in milliseconds.
    answers_from_ms: fn(&Request) -> u64,
    pending: Vec<OutgoingClientRequest>,
    was_joined: bool,
    now_ms: u64,
}

impl Broker {
    fn new(leaders: &[i32]) -> Broker {
        Broker {
            leaders: leaders.to_vec(),
            has_load: false,
            throttle_time_ms: 0,
            log_start: 0,
            listed_end: 3,
            fetch_error: ErrorCode::None,
            list_error: ErrorCode::None,
            assigned: Vec::new(),
            answers_from_ms: |_| 0,
            pending: Vec::new(),
            was_joined: false,
            now_ms: 0,
        }
    }

    fn now(&self) -> Instant {
        Instant::from_millis(self.now_ms)
    }

    /// Answers the requests of a client, and lets 100 ms pass.
    fn step(&mut self, client: &mut impl Client) {
        self.pending.extend(client.poll(self.now_ms).requests);
        for mut call in std::mem::take(&mut self.pending) {
            self.was_joined |= matches!(call.request, Request::JoinGroup(_));
            match self.respond(&call.request) {
                Some(response) if self.now_ms >= (self.answers_from_ms)(&call.request) => {
                    client.on_result(
                        self.now_ms,
                        call.id,
                        ClientRequestResult::Response(Box::new(response)),
                    );
                }
                // As a driver does. A request beyond its timeout would count as a slow response.
                _ if call.timeout_ms == 0 && matches!(call.request, Request::JoinGroup(_)) => {
                    let error = ClientRequestError::connection_failed("no response in time");
                    client.on_result(self.now_ms, call.id, ClientRequestResult::Failed(error));
                }
                _ => {
                    call.timeout_ms = call.timeout_ms.saturating_sub(100);
                    self.pending.push(call);
                }
            }
        }
        self.now_ms += 100;
    }

    fn respond(&self, request: &Request) -> Option<Response> {
        let text = StrBytes::from_static_str;
        Some(match request {
            Request::Metadata(_) => self.metadata(),
            Request::Fetch(fetch) => self.fetch(fetch),
            Request::ListOffsets(request) => self.list_offsets(request),
            Request::InitProducerId(_) => messages::InitProducerIdResponse::default().into(),
            Request::Heartbeat(_) => messages::HeartbeatResponse::default().into(),
            Request::Produce(produce) => {
                let parts = produce.topic_data[0].partition_data.iter();
                let parts = parts.map(|part| {
                    PartitionProduceResponse::default().with_index(part.index).with_base_offset(12)
                });
                let topic = TopicProduceResponse::default()
                    .with_name(to_topic_name("orders"))
                    .with_partition_responses(parts.collect());
                messages::ProduceResponse::default().with_responses(vec![topic]).into()
            }
            Request::OffsetFetch(_) => {
                use messages::offset_fetch_response::{
                    OffsetFetchResponseGroup, OffsetFetchResponsePartitions,
                    OffsetFetchResponseTopics,
                };
                let topic = OffsetFetchResponseTopics::default()
                    .with_name(to_topic_name("orders"))
                    .with_partitions(vec![OffsetFetchResponsePartitions::default()]);
                let group = OffsetFetchResponseGroup::default()
                    .with_group_id(text("mail").into())
                    .with_topics(vec![topic]);
                messages::OffsetFetchResponse::default().with_groups(vec![group]).into()
            }
            Request::FindCoordinator(_) => {
                let found = Coordinator::default()
                    .with_key(text("mail"))
                    .with_node_id(messages::BrokerId(1));
                let found = found.with_host(text("localhost")).with_port(9_092);
                messages::FindCoordinatorResponse::default().with_coordinators(vec![found]).into()
            }
            Request::JoinGroup(_) => {
                let joined = messages::JoinGroupResponse::default()
                    .with_generation_id(4)
                    .with_member_id(text("m-1"));
                joined.with_protocol_name(Some(text("range"))).with_leader(text("another")).into()
            }
            Request::SyncGroup(_) => {
                let assigned = encode_assignment(&self.assigned);
                messages::SyncGroupResponse::default().with_assignment(assigned).into()
            }
            _ => return None,
        })
    }

    fn metadata(&self) -> Response {
        let partitions = (0..).zip(&self.leaders).map(|(index, leader)| {
            MetadataResponsePartition::default()
                .with_partition_index(index)
                .with_leader_id(messages::BrokerId(*leader))
        });
        let error = if self.leaders.is_empty() {
            ErrorCode::UnknownTopicOrPartition
        } else {
            ErrorCode::None
        };
        let topic = MetadataResponseTopic::default()
            .with_name(Some(to_topic_name("orders")))
            .with_error_code(error.code())
            .with_partitions(partitions.collect());
        messages::MetadataResponse::default().with_topics(vec![topic]).into()
    }

    fn list_offsets(&self, request: &messages::ListOffsetsRequest) -> Response {
        use messages::list_offsets_response::{
            ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
        };
        let parts = request.topics[0].partitions.iter().map(|part| {
            ListOffsetsPartitionResponse::default()
                .with_partition_index(part.partition_index)
                .with_error_code(self.list_error.code())
                .with_offset(if part.timestamp == -1 { self.listed_end } else { self.log_start })
        });
        let topic = ListOffsetsTopicResponse::default()
            .with_name(to_topic_name("orders"))
            .with_partitions(parts.collect());
        messages::ListOffsetsResponse::default().with_topics(vec![topic]).into()
    }

    fn fetch(&self, request: &FetchRequest) -> Response {
        let mut partitions = Vec::new();
        for part in &request.topics[0].partitions {
            let mut reply = FetchReplyPartition::from_error(part.partition, self.fetch_error);
            reply.high_watermark = if self.has_load { part.fetch_offset + 1 } else { 3 };
            if part.fetch_offset < self.log_start {
                reply.error = ErrorCode::OffsetOutOfRange;
            } else if part.fetch_offset < reply.high_watermark {
                let mut batch = BatchBuilder::new().with_base_offset(part.fetch_offset);
                batch.push(7, None, None, &[]);
                reply.records.push(batch.build().unwrap());
            }
            partitions.push(reply);
        }

        let topic = FetchReplyTopic {
            name: "orders".to_owned(),
            id: TopicId(uuid::Uuid::nil()),
            partitions,
        };
        Response::Fetch(ClientFetchResponse {
            topics: vec![topic],
            throttle_time_ms: self.throttle_time_ms,
            ..ClientFetchResponse::from_error(ErrorCode::None)
        })
    }

    /// Runs a job until it ends, or until a time in seconds.
    fn write(&mut self, job: &mut ProduceJob<impl RecordSource>, until_s: u64) {
        while job.outcome().is_none() && self.now_ms < until_s * 1_000 {
            job.send_records(self.now(), 0);
            self.step(job);
            job.collect_reports(self.now());
        }
    }

    /// Runs a job until it ends, or until a time in seconds.
    fn read(&mut self, job: &mut ConsumeJob<RecordCollector>, until_s: u64) -> Option<JobOutcome> {
        while job.outcome().is_none() && self.now_ms < until_s * 1_000 {
            self.step(job);
            job.deliver_records(self.now());
        }
        job.outcome().cloned()
    }
}

fn parse_produce(options: &str) -> ProduceRecordsCommandArgs {
    match format!("produce orders {options}").parse() {
        Ok(Command::Produce(ProduceOrStopCommand::Records(produce))) => produce,
        other => panic!("{other:?}"),
    }
}

fn produce(options: &str, entrance: Entrance) -> ProduceJob<GeneratedRecords> {
    let produce = parse_produce(options);
    let options = ProduceJobOptions::from_command(&produce, entrance);
    ProduceJob::new(options, GeneratedRecords::new(&produce, entrance), Instant::ZERO)
}

fn consume(options: &str, entrance: Entrance) -> ConsumeJob<RecordCollector> {
    let Ok(Command::Consume(ConsumeCommand::Records(consume))) =
        format!("consume orders {options}").parse()
    else {
        panic!("{options}")
    };
    let options = ConsumeJobOptions::from_command(&consume, entrance, 0).unwrap();
    ConsumeJob::new(
        options,
        RecordCollector::new(CollectorLimit::REPLY),
        || "m-1".to_owned(),
        Instant::ZERO,
    )
}

fn text_of(reply: Reply) -> String {
    let (Reply::Done { text, .. } | Reply::Failed { reason: text, .. }) = reply;
    text
}

#[test]
fn each_entrance_numbers_and_pads_records_in_its_way() {
    let generate =
        |options, entrance| RecordTemplate::new(&parse_produce(options), entrance).generate(6, 5);

    let record =
        generate("--key user-%n --value %n:%n --header a=b --partition 2", Entrance::Language);
    assert_eq!((record.key, record.value), (Some("user-7".into()), Some("7:7".into())));
    assert_eq!(
        (record.headers, record.partition),
        (vec![("a".to_owned(), Some("b".into()))], Some(2))
    );

    assert_eq!(generate("--size 11", Entrance::Language).value.unwrap(), "record 7...");
    assert_eq!(generate("--size 11", Entrance::Shell).value.unwrap(), "record 6 xx");
    assert_eq!(generate("--key a --tombstone", Entrance::Shell).value, None);
}

#[test]
fn large_records_wait_until_earlier_ones_are_acknowledged() {
    let mut job = produce("--size 300KiB --count 1000", Entrance::Language);
    job.send_records(Instant::ZERO, 0);
    assert_eq!(job.progress().taken, 2);
}

#[test]
fn the_reply_to_a_write_says_how_far_it_got() {
    let unfinished = "wrote 5 of 10 records, but could not finish orders-1";
    for (leaders, options, expected) in [
        ([1, 1], "--partition 1", "Sent 1 record to orders-1 at offset 12"),
        ([1, 1], "-n 10", "Sent 10 records to 2 partitions of orders"),
        ([1, 1], "--partition 2", "orders: orders has 2 partitions: there is no 2"),
        ([1, -1], "-n 10", &format!("orders: not acknowledged in time; {unfinished}")),
        ([1, -1], "-n 10 --within 2s", &format!("orders: not acknowledged in 2s; {unfinished}")),
    ] {
        let mut job = produce(options, Entrance::Language);
        Broker::new(&leaders).write(&mut job, 60);
        assert_eq!(text_of(job.to_reply(None)), expected);
    }
}

#[test]
fn an_interrupted_write_succeeds_only_if_it_has_no_end_and_nothing_in_flight() {
    let in_flight = JobOutcome::Incomplete { partitions: vec![0], cause: JobFailure::Interrupted };
    for (leader, options, expected) in [
        (1, "--rate 5/s", JobOutcome::AtLimit),
        (1, "--rate 5/s -n 100", JobFailure::Interrupted.into()),
        (-1, "--rate 5/s", in_flight),
    ] {
        let mut broker = Broker::new(&[leader]);
        let mut job = produce(options, Entrance::Shell);
        broker.write(&mut job, 2);
        job.interrupt(broker.now());
        broker.write(&mut job, 4);
        assert_eq!((job.outcome(), job.progress().taken), (Some(&expected), 10), "{options}");
    }
}

#[test]
fn a_read_is_complete_at_its_limit_or_incomplete() {
    let offline = JobOutcome::Incomplete { partitions: vec![1], cause: JobFailure::NoLeader };
    for entrance in [Entrance::Shell, Entrance::Language] {
        for (leaders, options, outcome, count) in [
            ([1, 1], "--from 0", JobOutcome::Complete, 6),
            ([1, -1], "--from 0", offline.clone(), 3),
            ([1, -1], "--from 0 --max 2", JobOutcome::AtLimit, 2),
            ([1, -1], "--from 0 --partition 0", JobOutcome::Complete, 3),
        ] {
            let mut job = consume(options, entrance);
            assert_eq!(Broker::new(&leaders).read(&mut job, 60), Some(outcome), "{options}");
            assert_eq!(job.sink.records.len(), count, "{options}");
        }
    }

    let mut busy = Broker { has_load: true, ..Broker::new(&[1, -1]) };
    assert_eq!(busy.read(&mut consume("--from 0", Entrance::Shell), 60), Some(offline));
}

#[test]
fn a_quota_and_a_blocked_sink_are_no_stall() {
    let mut throttled = Broker { throttle_time_ms: 40_000, ..Broker::new(&[1]) };
    assert_eq!(
        throttled.read(&mut consume("--from 0", Entrance::Shell), 200),
        Some(JobOutcome::Complete)
    );

    let mut broker = Broker::new(&[-1]);
    let mut job = consume("--from 2", Entrance::Shell);
    broker.read(&mut job, 1);
    broker.now_ms += 100_000;
    broker.leaders = vec![1];
    assert_eq!(broker.read(&mut job, 200), Some(JobOutcome::Complete));
    assert_eq!(text_of(job.to_reply(job.sink.records.clone(), None)), "orders-0@2 (tombstone)");
}

#[test]
fn only_a_read_that_follows_may_be_interrupted() {
    for (options, until_s, is_success) in [("--from 0 --follow", 100, true), ("--from 0", 5, false)]
    {
        let mut broker = Broker::new(&[1, -1]);
        let mut job = consume(options, Entrance::Shell);
        assert_eq!(broker.read(&mut job, until_s), None);
        job.interrupt(broker.now());
        assert_eq!(job.to_reply(Vec::new(), None).is_success(), is_success, "{options}");
    }
}

#[test]
fn a_misspelt_topic_fails_soon_and_joins_no_group() {
    for options in ["", "--group mail", "--follow --max 1", "--group mail --protocol share"] {
        let mut broker = Broker::new(&[]);
        let mut job = consume(options, Entrance::Language);
        assert_eq!(broker.read(&mut job, 2), Some(JobFailure::UnknownTopic.into()), "{options}");
        assert!(job.is_done() && !broker.was_joined, "{options}");
    }
}

#[test]
fn a_full_sink_fails_a_read_but_a_member_keeps_what_it_has_committed() {
    for (options, expected) in
        [("--from 0", JobFailure::SinkFull.into()), ("--group mail", JobOutcome::AtLimit)]
    {
        let mut job = consume(options, Entrance::Language);
        job.sink = RecordCollector::new(CollectorLimit { bytes: 300, ..CollectorLimit::REPLY });
        let mut broker = Broker { assigned: vec![("orders".to_owned(), 0)], ..Broker::new(&[1]) };
        assert_eq!((broker.read(&mut job, 60), job.sink.records.len()), (Some(expected), 2));
    }
}

#[test]
fn a_member_waits_for_its_assignment_however_long_joining_took() {
    let run = |entrance, answers_from_ms| {
        let mut broker = Broker { answers_from_ms, ..Broker::new(&[1]) };
        let outcome = broker.read(&mut consume("--group mail --max 1", entrance), 60);
        (outcome, broker.now_ms / 1_000)
    };
    assert_eq!(run(Entrance::Language, |_| 9_000), (Some(JobOutcome::AtLimit), 14));

    let late_sync =
        |request: &Request| if matches!(request, Request::SyncGroup(_)) { 20_000 } else { 0 };
    assert_eq!(run(Entrance::Language, late_sync), (Some(JobOutcome::AtLimit), 25));

    let late_join =
        |request: &Request| if matches!(request, Request::JoinGroup(_)) { 45_000 } else { 0 };
    let rebalancing = JobFailure::Rebalancing("mail".to_owned());
    assert_eq!(run(Entrance::Language, late_join), (Some(rebalancing.into()), 30));
    assert_eq!(run(Entrance::Shell, late_join), (Some(JobOutcome::AtLimit), 50));
}

#[test]
fn a_read_ends_at_its_bound_or_its_time() {
    let late = |partitions| JobOutcome::Incomplete {
        partitions,
        cause: JobFailure::TimedOut(Duration::from_secs(5)),
    };
    for (leaders, options, outcome, count) in [
        ([1, 1], "--until 2", JobOutcome::Complete, 4),
        ([1, 1], "--until 9", JobOutcome::Complete, 6),
        ([1, 1], "--until 3 --follow", JobOutcome::Complete, 6),
        ([1, 1], "--until 1970-01-01T00:00:00.007Z", JobOutcome::Complete, 0),
        ([1, 1], "--until 1970-01-01T00:00:09Z --follow", JobOutcome::Complete, 6),
        ([1, 1], "--within 5s", JobOutcome::Complete, 6),
        ([1, 1], "--within 5s --follow", JobOutcome::AtLimit, 6),
        ([1, 1], "--within 5s --max 6", JobOutcome::AtLimit, 6),
        ([1, 1], "--within 5s --max 7", late(vec![]), 6),
        ([1, -1], "--within 5s --follow", late(vec![1]), 3),
        ([1, -1], "--within 5s --until 2", late(vec![1]), 2),
    ] {
        let mut job = consume(&format!("--from 0 {options}"), Entrance::Shell);
        let ended = Broker::new(&leaders).read(&mut job, 20);
        assert_eq!((ended, job.selected_count()), (Some(outcome), count), "{options}");
    }
}

#[test]
fn a_gap_fails_a_read_after_the_rest_unless_it_follows_or_has_a_group() {
    let gap = "offset 1 of orders-0 was deleted before it was read";
    for (options, fails) in
        [("", true), ("--max 2", true), ("--follow --max 2", false), ("--group mail", false)]
    {
        let mut broker = Broker { assigned: vec![("orders".to_owned(), 0)], ..Broker::new(&[1]) };
        let mut job = consume(options, Entrance::Language);
        while job.selected_count() == 0 {
            assert!(broker.now_ms < 60_000, "{options}");
            broker.step(&mut job);
            job.deliver_records(broker.now());
        }
        broker.log_start = 2;
        broker.read(&mut job, 60);

        assert_eq!(job.selected_count(), 2, "{options}");
        match job.to_reply(Vec::new(), None) {
            Reply::Done { warnings, .. } if !fails => assert_eq!(warnings, [gap]),
            Reply::Failed { reason, partial, .. } if fails => {
                assert_eq!(reason, format!("{gap}; read 2 records"));
                assert_eq!(partial.unwrap().missing_partitions, [0], "a lesson goes on");
            }
            reply => panic!("{options}: {reply:?}"),
        }
    }
}

#[test]
fn records_that_were_gone_before_the_first_fetch_are_no_gap() {
    let mut job = consume("--from 0", Entrance::Shell);
    let outcome = Broker { log_start: 2, ..Broker::new(&[1]) }.read(&mut job, 60);
    assert_eq!((outcome, job.selected_count()), (Some(JobOutcome::Complete), 1));
}

#[test]
fn a_read_ends_at_the_listed_end_and_not_at_the_high_watermark_of_a_fetch() {
    for (has_load, listed_end) in [(false, 2), (true, 7)] {
        let mut job = consume("", Entrance::Shell);
        let outcome = Broker { has_load, listed_end, ..Broker::new(&[1]) }.read(&mut job, 60);
        assert_eq!(
            (outcome, job.selected_count()),
            (Some(JobOutcome::Complete), listed_end as u64)
        );
    }
}

#[test]
fn an_end_that_an_unclean_election_has_removed_is_a_gap() {
    let mut broker = Broker { listed_end: 5, ..Broker::new(&[1]) };
    let mut job = consume("", Entrance::Shell);
    assert_eq!(broker.read(&mut job, 5), None);

    broker.listed_end = 3;
    broker.read(&mut job, 10);
    assert!(
        text_of(job.to_reply(Vec::new(), None))
            .starts_with("offsets 3 to 4 of orders-0 were deleted")
    );
}

#[test]
fn a_read_retries_what_kafkas_client_does_and_names_the_error() {
    let none = ErrorCode::None;
    for (fetch_error, list_error, is_retried) in [
        (ErrorCode::UnknownServerError, none, true),
        (ErrorCode::CorruptMessage, none, false),
        (none, ErrorCode::UnknownServerError, true),
        (none, ErrorCode::OffsetNotAvailable, true),
        (none, ErrorCode::TopicAuthorizationFailed, false),
    ] {
        let error = if fetch_error == none { list_error } else { fetch_error };
        let mut broker = Broker { fetch_error, list_error, ..Broker::new(&[1]) };
        let mut job = consume("", Entrance::Shell);
        assert_eq!(broker.read(&mut job, 20).is_none(), is_retried, "{error}");

        let Some(JobOutcome::Incomplete { cause, .. }) = broker.read(&mut job, 60) else {
            panic!("{error}")
        };
        assert_eq!(cause.code(), Some(error));
    }
}

#[test]
fn a_write_retries_for_the_whole_of_its_time() {
    for (leader, expected) in [(1, "Sent 1 record"), (-1, "orders: not acknowledged in 1m")] {
        let mut broker = Broker::new(&[-1]);
        let mut job = produce("--within 60s", Entrance::Language);
        broker.write(&mut job, 50);
        broker.leaders = vec![leader];
        broker.write(&mut job, 70);
        let text = text_of(job.to_reply(None));
        assert!(text.starts_with(expected), "{text}");
    }
}

#[test]
fn without_acknowledgements_a_record_counts_once_the_socket_has_taken_it() {
    let answers_from_ms =
        |request: &Request| if matches!(request, Request::Produce(_)) { 9_000 } else { 0 };
    let mut broker = Broker { answers_from_ms, ..Broker::new(&[1]) };
    let mut job = produce("--acks 0 -n 100 --size 100KiB", Entrance::Shell);
    broker.write(&mut job, 8);
    assert_eq!((job.progress().written, job.progress().taken), (0, 6));

    broker.write(&mut job, 60);
    assert_eq!((job.outcome(), job.progress().written), (Some(&JobOutcome::Complete), 100));
}

#[test]
fn a_record_for_a_missing_partition_fails_the_job_after_the_others_are_written() {
    /// One record for each of these partitions.
    struct ToPartitions(std::ops::Range<i32>);

    impl RecordSource for ToPartitions {
        fn next_record(&mut self, _: i64) -> Result<NextRecord, String> {
            let Some(partition) = self.0.next() else { return Ok(NextRecord::End) };
            let record = OutgoingRecord { partition: Some(partition), ..OutgoingRecord::default() };
            Ok(NextRecord::Ready(record))
        }

        fn total(&self) -> Option<u64> {
            None
        }
    }

    let options = ProduceJobOptions::new("orders");
    let mut job = ProduceJob::new(options, ToPartitions(0..2), Instant::ZERO);
    let mut broker = Broker::new(&[1]);
    broker.answers_from_ms = |request| if matches!(request, Request::Produce(_)) { 600 } else { 0 };
    broker.write(&mut job, 5);

    assert_eq!((job.progress().written, job.progress().failed), (1, 1));
    assert_matches!(
        job.outcome(),
        Some(JobOutcome::Incomplete { cause: JobFailure::Delivery(_), .. })
    );
}
