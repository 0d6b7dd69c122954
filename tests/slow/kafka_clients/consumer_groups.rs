//! Consumer groups of KIP-848 with librdkafka's consumers (`group.protocol=consumer`): they share,
//! one dies without a word, the coordinator dies, and a classic group becomes one and is one no
//! more while it reads.

use super::groups::{
    GROUP, GroupProgress, PARTITIONS, TOPIC, classic_member, committed_offsets, complete_commits,
    coordinator, group_command, has_assignment_sizes, produce,
};
use crate::support::kafka_clients::{client_config, create_topic};
use crate::support::{ServerProcess, TIMEOUT, eventually};
use bytes::Bytes;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, GroupId, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use rdkafka::consumer::{BaseConsumer, Consumer};
use std::io::{Read, Write};
use std::net::TcpStream;

/// Sessions short enough to be waited for.
const FLAGS: &[&str] = &[
    "--durability=memory",
    "--set=group.consumer.session.timeout.ms=6000",
    "--set=group.consumer.heartbeat.interval.ms=200",
];

fn consumer_protocol_member(server: &ServerProcess, more: &[(&str, &str)]) -> BaseConsumer {
    let mut config = client_config(server);
    config
        .set("group.id", GROUP)
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    config.set("group.protocol", "consumer").set("fetch.wait.max.ms", "50");
    for (name, value) in more {
        config.set(*name, *value);
    }
    let consumer: BaseConsumer = config.create().expect("a consumer");
    consumer.subscribe(&[TOPIC]).expect("subscribed");
    consumer
}

/// One heartbeat of a member that has no client: it joins with epoch 0.
fn heartbeat(
    server: &ServerProcess,
    broker: i32,
    id: &str,
    epoch: i32,
) -> ConsumerGroupHeartbeatResponse {
    let text = |text: &str| StrBytes::from_string(text.to_owned());
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(GROUP)))
        .with_member_id(text(id))
        .with_member_epoch(epoch)
        .with_rebalance_timeout_ms(1_000)
        .with_subscribed_topic_names(Some(vec![TopicName(text(TOPIC))]))
        .with_topic_partitions(Some(Vec::new()));
    let header = RequestHeader {
        api: ApiKey::ConsumerGroupHeartbeat,
        version: 1,
        correlation_id: 1,
        client_id: None,
        client_host: None,
    };
    let frame =
        codec::encode_request(&header, &Request::ConsumerGroupHeartbeat(request)).expect("encodes");
    let port = server.port(u16::try_from(broker).expect("a broker"));
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a socket");
    stream.write_all(&frame.to_bytes()).expect("sent");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("an answer");
    let mut payload = vec![0; usize::try_from(u32::from_be_bytes(length)).expect("short")];
    stream.read_exact(&mut payload).expect("a whole answer");
    match codec::decode_response(header.api, header.version, Bytes::from(payload))
        .expect("an answer")
    {
        (_, Response::ConsumerGroupHeartbeat(response)) => response,
        other => panic!("{other:?}"),
    }
}

#[test]
fn members_share_partitions_and_survive_a_dead_member_and_a_dead_coordinator() {
    let server = ServerProcess::start(FLAGS);
    create_topic(&server, TOPIC, PARTITIONS);
    produce(&server, 20);
    let mut members: Vec<BaseConsumer> =
        (0..2).map(|_| consumer_protocol_member(&server, &[])).collect();
    let mut progress = GroupProgress::default();
    eventually("three partitions each", || {
        progress.poll(&members);
        has_assignment_sizes(&members, &[3, 3]).then_some(())
    });
    // A third one joins, and is never heard of again: what it is to have comes back when its
    // session has ended.
    let at = coordinator(&members[0]);
    let joined = heartbeat(&server, at, "silent", 0);
    assert_eq!((joined.error_code, joined.member_id.as_deref()), (0, Some("silent")));
    eventually("what is left for the others is two partitions each", || {
        progress.poll(&members);
        own_distinct_partitions(&members, 4).then_some(())
    });
    eventually("the silent one's partitions come back", || {
        progress.poll(&members);
        has_assignment_sizes(&members, &[3, 3]).then_some(())
    });
    assert_ne!(heartbeat(&server, at, "silent", joined.member_epoch).error_code, 0, "it is out");
    let mut records = 20;
    for round in 1..=2 {
        eventually(&format!("round {round}: everything is read and committed"), || {
            progress.poll(&members);
            (progress.has_read(records) && complete_commits(&members, records)).then_some(())
        });
        let before = committed_offsets(&members[0]);
        let victim = coordinator(&members[0]);
        server.ctl(&format!("kill {victim}"));
        eventually("another coordinator", || {
            progress.poll(&members);
            Some(coordinator(&members[0])).filter(|next| *next != victim)
        });
        assert_eq!(
            committed_offsets(&members[0]),
            before,
            "round {round}: what the next coordinator knows"
        );
        produce(&server, 20);
        records += 20;
        eventually(&format!("round {round}: the group reads on"), || {
            progress.poll(&members);
            progress.has_read(records).then_some(())
        });
        server.ctl(&format!("start {victim}"));
        server.ctl("wait under-replicated = 0 --within 60s");
    }
    eventually("the group is stable", || {
        progress.poll(&members);
        group_command(&server, "list").ok()?.contains("billing  Stable  consumer").then_some(())
    });
    members.truncate(1);
    eventually("all partitions are the last one's", || {
        progress.poll(&members);
        has_assignment_sizes(&members, &[PARTITIONS]).then_some(())
    });
}

/// Whether the members have so many partitions together, none twice.
fn own_distinct_partitions(members: &[BaseConsumer], count: usize) -> bool {
    let mut all: Vec<i32> = Vec::new();
    for member in members {
        let assigned = member.assignment().expect("an assignment");
        all.extend(assigned.elements().iter().map(|element| element.partition()));
    }
    let owned = all.len();
    all.sort_unstable();
    all.dedup();
    (all.len(), owned) == (count, count)
}

#[test]
fn a_classic_group_is_upgraded_and_downgraded_while_it_reads() {
    let server = ServerProcess::start(FLAGS);
    create_topic(&server, TOPIC, PARTITIONS);
    let mut progress = GroupProgress::default();
    for (strategy, records) in [("range", 20), ("cooperative-sticky", 40)] {
        produce(&server, 20);
        let mut members =
            vec![classic_member(&server, strategy, &[]), classic_member(&server, strategy, &[])];
        let mut shared = |what: &str, members: &[BaseConsumer], counts: &[usize]| {
            eventually(&format!("{strategy}: {what}"), || {
                progress.poll(members);
                has_assignment_sizes(members, counts).then_some(())
            });
        };
        shared("two classic members", &members, &[3, 3]);
        members.push(consumer_protocol_member(&server, &[]));
        shared("two classic members and one of the other protocol", &members, &[2, 2, 2]);
        members.remove(0);
        members.push(consumer_protocol_member(&server, &[]));
        shared("one classic member and two of the other protocol", &members, &[2, 2, 2]);
        members.remove(0);
        shared("none is classic any more", &members, &[3, 3]);
        members.push(classic_member(&server, strategy, &[]));
        shared("a classic member comes back", &members, &[2, 2, 2]);
        members.remove(0);
        members.remove(0);
        shared("only the classic member is left", &members, &[PARTITIONS]);
        let before = committed_offsets(&members[0]);
        eventually(&format!("{strategy}: nothing that was committed is lost"), || {
            progress.poll(&members);
            (progress.has_read(records)
                && committed_offsets(&members[0]).iter().all(|(at, offset)| *offset >= before[at]))
            .then_some(())
        });
    }
}
