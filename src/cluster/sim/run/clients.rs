//! The clients of a run, chosen by its seed. They write about a hundred records per second, most of
//! them with idempotent producers, and read everything from the start; from time to time a consumer
//! starts elsewhere.
//!
//! Not here: the behaviour of each client (`clients`), and clients that commands start
//! (`execute/clients.rs`).

use crate::clients::{
    BankTransferConfig, BankTransferProducer, NewTopic, READERS_GROUP, RandomOffsetCommitter,
    RebalanceProtocol, SimAdminClient, SimAdminConfig, SimClient, SimClientId, SimClientRole,
    SimConsumer, SimConsumerConfig, SimGroupMember, SimMemberConfig, SimProducer,
    SimProducerConfig, SimShareMember, SimShareMemberConfig, SimTopicCreator,
};
use crate::world::{ScheduledSimEvent, World};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::StartOffset;
use kafkarium_command::Acks;
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_engine::txn::TRANSACTIONS_TOPIC;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;

/// How many partitions each of a seed's topics has, and how many replicas each of them.
const PARTITIONS: i32 = 2;
const REPLICAS: i16 = 3;
/// The racks of a seed that has some.
pub(crate) const RACKS: &str = "a,b,c";
/// The short delivery timeout of some producers, in milliseconds.
const SHORT_DELIVERY_MS_MIN: u64 = 1_600;
const SHORT_DELIVERY_MS_MAX: u64 = 5_000;
/// Time between two restarts of a producer that restarts, in milliseconds.
const RESTART_MS_MIN: u64 = 1_000;
const RESTART_MS_MAX: u64 = 8_000;

/// The topic of the accounts, in a seed that has transfers, and how many partitions it has.
const ACCOUNTS_TOPIC: &str = "accounts";
const ACCOUNT_PARTITIONS: i32 = 3;
/// How many partitions the topic of the transactions has: enough for two coordinators, and few
/// enough to be quick.
const TRANSACTION_PARTITIONS: i32 = 2;
/// One in so many transactions ends late, in seeds that have late ends.
const LATE_ENDS_MIN: u64 = 5;
const LATE_ENDS_MAX: u64 = 40;
/// How many partitions `__consumer_offsets` has.
const GROUP_PARTITIONS: i32 = 2;
/// The session timeout of a group's members, in milliseconds.
const SESSION_MS_MIN: u64 = 1_200;
const SESSION_MS_MAX: u64 = 4_000;
/// The topic for the results of the first topic's records, in seeds that process them.
const OUTPUT_TOPIC: &str = "processed";
const OUTPUT_PARTITIONS: i32 = 2;
/// The transaction timeout, in milliseconds.
const TRANSACTION_TIMEOUT_MS_MIN: u64 = 1_000;
const TRANSACTION_TIMEOUT_MS_MAX: u64 = 6_000;

/// The compacted topic, in seeds that have one, and the range of its `segment.ms`.
const COMPACTED_TOPIC: &str = "compacted";
const SEGMENT_MS_MIN: u64 = 100;
const SEGMENT_MS_MAX: u64 = 2_000;

/// Segment size of the coordinators' topics in seeds that compact them, in bytes.
const COORDINATORS_SEGMENT_MIN: u64 = 300;
const COORDINATORS_SEGMENT_MAX: u64 = 6_000;

/// The topics whose records an operator deletes, by DeleteRecords and by retention, and the one
/// that it deletes and creates again.
const TRIMMED_TOPIC: &str = "trimmed";
const EXPIRING_TOPIC: &str = "expiring";
const RECREATED_TOPIC: &str = "reborn";
/// The longest pause between two of its commands, in milliseconds.
const OPERATOR_PAUSE_MS_MIN: u64 = 200;
const OPERATOR_PAUSE_MS_MAX: u64 = 4_000;

/// How many clients a retry storm has, how often each writes, and its retry backoff, in
/// milliseconds. A shorter backoff only costs time: what counts is that all of them retry at once.
const STORM_CLIENTS_MIN: u64 = 10;
const STORM_CLIENTS_MAX: u64 = 16;
const STORM_INTERVAL_MS_MIN: u64 = 500;
const STORM_INTERVAL_MS_MAX: u64 = 3_000;
const STORM_BACKOFF_MS_MIN: u64 = 20;
const STORM_BACKOFF_MS_MAX: u64 = 80;

/// The share group of a seed that has one.
const SHARE_GROUP: &str = "sharers";
/// One in so many seeds has one. This excludes all seeds that were recorded before share groups
/// existed.
const SHARES_ONE_IN: u64 = 18;
const SHARES_REMAINDER: u64 = 17;
/// How long a member holds acquired records at most, in milliseconds.
const SHARE_LOCK_MS: u64 = 2_000;
/// The session timeout of a share group's members, in milliseconds.
const SHARE_SESSION_MS: u64 = 4_000;
const SHARE_HEARTBEAT_MS: u64 = 500;
/// How many partitions `__share_group_state` has.
const SHARE_PARTITIONS: i32 = 2;

/// Changes the configuration of a cluster for its clients, before any broker has started.
pub(crate) fn configure_cluster(world: &mut World, mut rng: Prng) {
    if rng.chance(1, 3) {
        let mut bytes = || rng.next_between(COORDINATORS_SEGMENT_MIN, COORDINATORS_SEGMENT_MAX);
        let offsets_bytes = bytes();
        let txn_bytes = bytes();
        world.configure_brokers(|cluster| {
            cluster.offsets_topic_segment_bytes = offsets_bytes;
            cluster.transaction_topic_segment_bytes = txn_bytes;
        });
    }

    world.configure_brokers(|cluster| {
        cluster.transaction_topic_num_partitions = TRANSACTION_PARTITIONS;
        cluster.offsets_topic_num_partitions = GROUP_PARTITIONS;
        cluster.group_consumer_session_timeout_ms = SESSION_MS_MAX;
        cluster.share.topic_num_partitions = SHARE_PARTITIONS;
        cluster.share.session_timeout_ms = SHARE_SESSION_MS;
        cluster.share.heartbeat_interval_ms = SHARE_HEARTBEAT_MS;
        cluster.share.record_lock_ms = SHARE_LOCK_MS;
        // The limit is never reached: in the end every record has to be accepted.
        cluster.share.delivery_count_limit = u64::from(u16::MAX >> 1);
    });
}

/// Adds clients that transfer amounts in transactions and a consumer with read_committed, in a
/// third of all seeds or on request.
pub(crate) fn add_transfer_clients(
    world: &mut World,
    mut rng: Prng,
    until: Instant,
    is_forced: bool,
) {
    if !rng.chance(1, 3) && !is_forced {
        return;
    }
    add_topic_creator(world, &[new_topic(ACCOUNTS_TOPIC, ACCOUNT_PARTITIONS, REPLICAS)]);

    let shares_name = rng.chance(1, 4);
    for number in 0..rng.next_between(1, 2) {
        let timeout_ms = rng.next_between(TRANSACTION_TIMEOUT_MS_MIN, TRANSACTION_TIMEOUT_MS_MAX);
        let transfers = BankTransferConfig {
            topic: ACCOUNTS_TOPIC.to_owned(),
            partitions: ACCOUNT_PARTITIONS,
            transactional_id: format!("bank-{}", if shares_name { 0 } else { number }),
            transaction_timeout_ms: i32::try_from(timeout_ms).expect("a few seconds"),
            interval_ms: rng.next_between(1, 200),
            from: world.now.plus_millis(rng.next_between(0, 5_000)),
            until,
        };
        let transferring =
            BankTransferProducer::new(world.next_client_id(), transfers, rng.fork("transfers"));
        add_client(world, SimClientRole::TransferProducer(Box::new(transferring)));
    }

    if rng.chance(1, 2) {
        world.late_ends_one_in = rng.next_between(LATE_ENDS_MIN, LATE_ENDS_MAX);
    }

    let topics = vec![ACCOUNTS_TOPIC.to_owned()];
    let begins_at = world.now;
    add_consumer(
        world,
        SimConsumerConfig {
            read_committed: true,
            ..untracked_consumer_config(topics, begins_at, until)
        },
    );
}

/// Adds clients that write values and tombstones of a few keys to a compacted topic with short
/// segments, in a third of all seeds.
pub(crate) fn add_compaction_clients(world: &mut World, mut rng: Prng, until: Instant) {
    if !rng.chance(1, 3) {
        return;
    }

    let configs = vec![
        ("cleanup.policy", "compact".to_owned()),
        ("segment.ms", rng.next_between(SEGMENT_MS_MIN, SEGMENT_MS_MAX).to_string()),
        ("min.cleanable.dirty.ratio", "0.01".to_owned()),
    ];
    let topic = NewTopic { configs, ..new_topic(COMPACTED_TOPIC, 1, REPLICAS) };
    add_topic_creator(world, &[topic]);

    for _ in 0..rng.next_between(1, 2) {
        let load = SimProducerConfig {
            until,
            is_tracked: false,
            is_compacted: true,
            ..SimProducerConfig::new(COMPACTED_TOPIC, 1, rng.next_between(20, 200))
        };
        let acks = *rng.choose(&[Acks::All, Acks::All, Acks::Leader]).expect("a choice");
        add_producer(world, SimProducerConfig { acks, ..load }, rng.fork("producer"));
    }
}

/// Adds members of a group, in two of five seeds. In some they process records in transactions, and
/// a read_committed consumer reads the results.
pub(crate) fn add_group_clients(world: &mut World, mut rng: Prng, until: Instant) {
    if rng.chance(1, 6) {
        let span = (world.now.plus_millis(500), until);
        let committer =
            RandomOffsetCommitter::new("topic-0", PARTITIONS, span, rng.fork("staging"));
        add_client(world, SimClientRole::OffsetCommitter(Box::new(committer)));
    }

    if !rng.chance(2, 5) {
        return;
    }

    let processes = rng.chance(1, 2);
    let protocols =
        [RebalanceProtocol::Eager, RebalanceProtocol::Cooperative, RebalanceProtocol::Consumer];
    let protocol = *rng.choose(&protocols).expect("a choice");
    let is_mixed = protocol != RebalanceProtocol::Cooperative && rng.chance(1, 5);
    let has_churn = rng.chance(2, 3);
    let stalls_one_in = if rng.chance(1, 2) { rng.next_between(10, 60) } else { 0 };

    if processes {
        add_topic_creator(world, &[new_topic(OUTPUT_TOPIC, OUTPUT_PARTITIONS, REPLICAS)]);
    }
    for number in 0..rng.next_between(2, 4) {
        let is_other = is_mixed && rng.chance(1, 2);
        let other = if protocol == RebalanceProtocol::Eager {
            RebalanceProtocol::Consumer
        } else {
            RebalanceProtocol::Eager
        };
        let timeout_ms =
            u32::try_from(rng.next_between(SESSION_MS_MIN, SESSION_MS_MAX)).expect("a few seconds");

        let config = SimMemberConfig {
            group: READERS_GROUP.to_owned(),
            topics: vec!["topic-0".to_owned()],
            rebalance_protocol: if is_other { other } else { protocol },
            is_mixed,
            instance: rng.chance(1, 4).then(|| format!("instance-{number}")),
            session_timeout_ms: timeout_ms,
            rebalance_timeout_ms: timeout_ms,
            work_ms: if rng.chance(1, 5) {
                rng.next_between(200, 2_000)
            } else {
                rng.next_between(1, 50)
            },
            membership_ms: has_churn.then(|| rng.next_between(800, 8_000)),
            stalls_one_in,
            output: processes.then(|| (OUTPUT_TOPIC.to_owned(), OUTPUT_PARTITIONS)),
            from: world.now.plus_millis(rng.next_between(0, 6_000)),
            until,
        };
        let membership = SimGroupMember::new(world.next_client_id(), config, rng.fork("member"));
        add_client(world, SimClientRole::GroupMember(Box::new(membership)));
    }

    if processes {
        let topics = vec![OUTPUT_TOPIC.to_owned()];
        let begins_at = world.now;
        add_consumer(
            world,
            SimConsumerConfig {
                read_committed: true,
                ..untracked_consumer_config(topics, begins_at, until)
            },
        );
    }
}

/// Adds members of a share group, in some seeds or on request.
pub(crate) fn add_share_clients(world: &mut World, mut rng: Prng, until: Instant, is_forced: bool) {
    if world.seed() % SHARES_ONE_IN != SHARES_REMAINDER && !is_forced {
        return;
    }

    let has_churn = rng.chance(2, 3);
    for _ in 0..rng.next_between(2, 4) {
        let config = SimShareMemberConfig {
            group: SHARE_GROUP.to_owned(),
            topic: "topic-0".to_owned(),
            work_ms: rng.next_between(2, 300),
            reads_ahead: rng.chance(1, 2),
            lock_ms: SHARE_LOCK_MS,
            membership_ms: has_churn.then(|| rng.next_between(800, 8_000)),
            from: world.now.plus_millis(rng.next_between(0, 4_000)),
            until,
        };
        let reading = SimShareMember::new(world.next_client_id(), config, rng.fork("member"));
        add_client(world, SimClientRole::ShareMember(Box::new(reading)));
    }
}

/// Adds an operator, in a third of all seeds, and producers for the topics whose records it
/// deletes.
pub(crate) fn add_operator(world: &mut World, mut rng: Prng, until: Instant) {
    if !rng.chance(1, 3) {
        return;
    }

    let written = world.clients.values().filter_map(|client| Some(client.as_producer()?.config()));
    let written: BTreeSet<(String, i32)> =
        written.map(|load| (load.topic.clone(), load.partitions)).collect();
    let coordinators =
        [(OFFSETS_TOPIC, GROUP_PARTITIONS), (TRANSACTIONS_TOPIC, TRANSACTION_PARTITIONS)];
    let coordinators = coordinators.map(|(name, partitions)| (name.to_owned(), partitions));
    let moved = if rng.chance(3, 4) {
        written.into_iter().chain(coordinators).collect()
    } else {
        Vec::new()
    };

    let mut maybe_create = |name: &str, configs: Vec<(&'static str, String)>| {
        if !rng.chance(1, 2) {
            return None;
        }
        add_topic_creator(world, &[NewTopic { configs, ..new_topic(name, PARTITIONS, REPLICAS) }]);
        Some((name.to_owned(), PARTITIONS))
    };
    let trimmed = maybe_create(TRIMMED_TOPIC, Vec::new());
    let expiring = maybe_create(EXPIRING_TOPIC, vec![("segment.ms", SEGMENT_MS_MIN.to_string())]);
    let recreated = rng.chance(1, 2).then(|| (RECREATED_TOPIC.to_owned(), PARTITIONS));

    for (name, _) in trimmed.iter().chain(&expiring).chain(&recreated) {
        let load = SimProducerConfig {
            until,
            is_tracked: false,
            ..SimProducerConfig::new(name, PARTITIONS, rng.next_between(20, 200))
        };
        let delivery_timeout_ms = rng.next_between(SHORT_DELIVERY_MS_MIN, SHORT_DELIVERY_MS_MAX);
        add_producer(
            world,
            SimProducerConfig { delivery_timeout_ms, ..load },
            rng.fork("producer"),
        );
    }

    let config = SimAdminConfig {
        brokers: world.broker_ids(),
        replication_factor: usize::try_from(REPLICAS).expect("a few replicas"),
        moved,
        trimmed,
        expiring,
        recreated,
        pause_ms: rng.next_between(OPERATOR_PAUSE_MS_MIN, OPERATOR_PAUSE_MS_MAX),
        from: world.now.plus_millis(rng.next_between(1_000, 5_000)),
        until,
    };
    add_client(
        world,
        SimClientRole::Operator(Box::new(SimAdminClient::new(config, rng.fork("operator")))),
    );
}

/// Adds clients that read from the replicas in their rack, some of them with read_committed.
pub(crate) fn add_rack_consumers(world: &mut World, mut rng: Prng, until: Instant) {
    let transfers = world
        .clients
        .values()
        .any(|client| matches!(client.role, SimClientRole::TransferProducer(_)));

    let mut chosen_racks = Vec::new();
    for rack in RACKS.split(',') {
        if rng.chance(2, 3) {
            chosen_racks.push(rack);
        }
    }

    for rack in chosen_racks {
        let read_committed = transfers && rng.chance(1, 2);
        let topics = vec![if read_committed { ACCOUNTS_TOPIC } else { "topic-0" }.to_owned()];
        let begins_at = world.now.plus_millis(rng.next_between(0, 10_000));
        let rack = Some(rack.to_owned());
        add_consumer(
            world,
            SimConsumerConfig {
                read_committed,
                rack,
                ..untracked_consumer_config(topics, begins_at, until)
            },
        );
    }
}

/// Adds many clients that write seldom and retry soon without a response.
pub(crate) fn add_retry_storm_clients(world: &mut World, mut rng: Prng, until: Instant) {
    for _ in 0..rng.next_between(STORM_CLIENTS_MIN, STORM_CLIENTS_MAX) {
        let interval_ms = rng.next_between(STORM_INTERVAL_MS_MIN, STORM_INTERVAL_MS_MAX);
        let retry_backoff_ms = rng.next_between(STORM_BACKOFF_MS_MIN, STORM_BACKOFF_MS_MAX);
        let load = SimProducerConfig {
            until,
            retry_backoff_ms,
            ..SimProducerConfig::new("topic-0", PARTITIONS, interval_ms)
        };
        add_producer(world, load, rng.fork("producer"));
    }
}

/// Pauses clients for a while, in a third of all seeds: they become zombies that continue with
/// outdated knowledge, or slow readers.
pub(crate) fn plan_client_pauses(world: &mut World, mut rng: Prng, until: Instant) {
    if !rng.chance(1, 3) {
        return;
    }

    let clients: Vec<SimClientId> = world.clients.keys().copied().collect();
    let mut at = world.now;
    loop {
        at = at.plus_millis(rng.next_between(500, 8_000));
        if at >= until {
            return;
        }

        let client = *rng.choose(&clients).expect("a seed has clients");
        let pause_ms = if rng.chance(1, 3) {
            rng.next_between(2_000, 15_000)
        } else {
            rng.next_between(10, 2_000)
        };
        world.schedule(at, ScheduledSimEvent::ClientPause { client });
        world.schedule(
            at.plus_millis(pause_ms).min(until),
            ScheduledSimEvent::ClientResume { client },
        );
    }
}

/// Adds the clients that a seed draws; they write until a moment.
pub(crate) fn add_base_clients(world: &mut World, choices: &mut Prng, until: Instant) {
    let producers = choices.next_between(1, 3);
    let names: Vec<String> =
        (0..producers.min(2)).map(|number| format!("topic-{number}")).collect();
    let topics: Vec<NewTopic> =
        names.iter().map(|name| new_topic(name, PARTITIONS, REPLICAS)).collect();
    add_topic_creator(world, &topics);

    for number in 0..producers {
        let interval_ms = if choices.chance(1, 4) {
            choices.next_between(300, 2_000)
        } else {
            choices.next_between(10, 60)
        };
        let topic = if number == 0 { &names[0] } else { choices.choose(&names).expect("a topic") };
        let mut load =
            SimProducerConfig { until, ..SimProducerConfig::new(topic, PARTITIONS, interval_ms) };

        if number > 0 {
            // The first producer starts at once, with `acks=all`.
            if choices.chance(1, 2) {
                load.from = world.now.plus_millis(choices.next_between(1_000, 15_000));
            }
            load.acks = *choices
                .choose(&[Acks::All, Acks::All, Acks::All, Acks::Leader, Acks::None])
                .expect("a choice");
        }

        if choices.chance(1, 4) {
            load.delivery_timeout_ms =
                choices.next_between(SHORT_DELIVERY_MS_MIN, SHORT_DELIVERY_MS_MAX);
        }
        if choices.chance(1, 3) {
            load.renewed_every_ms = Some(choices.next_between(RESTART_MS_MIN, RESTART_MS_MAX));
        }
        let rng = choices.fork("producer");
        add_producer(world, load, rng);
    }

    add_consumer(
        world,
        SimConsumerConfig {
            is_tracked: true,
            ..untracked_consumer_config(names.clone(), world.now, until)
        },
    );

    if choices.chance(1, 3) {
        let begins_at = world.now.plus_millis(choices.next_between(1_000, 15_000));
        let start = *choices
            .choose(&[StartOffset::Earliest, StartOffset::Latest, StartOffset::BeforeEnd(50)])
            .expect("a choice");
        add_consumer(
            world,
            SimConsumerConfig { start, ..untracked_consumer_config(names, begins_at, until) },
        );
    }
}

fn new_topic(name: &str, partitions: i32, replication_factor: i16) -> NewTopic {
    NewTopic { name: name.to_owned(), partitions, replication_factor, configs: Vec::new() }
}

/// Adds a client that creates these topics.
pub(super) fn add_topic_creator(world: &mut World, topics: &[NewTopic]) {
    add_client(world, SimClientRole::TopicCreator(Box::new(SimTopicCreator::new(topics))));
}

/// A reader of all records from the leaders, which does not report to the ledger.
fn untracked_consumer_config(
    topics: Vec<String>,
    begins_at: Instant,
    until: Instant,
) -> SimConsumerConfig {
    let start = StartOffset::Earliest;
    SimConsumerConfig {
        topics,
        start,
        begins_at,
        until,
        is_tracked: false,
        read_committed: false,
        rack: None,
    }
}

fn add_producer(world: &mut World, load: SimProducerConfig, rng: Prng) {
    let producer = SimProducer::new(world.next_client_id(), load, rng, &mut world.ledger);
    add_client(world, SimClientRole::Producer(Box::new(producer)));
}

fn add_consumer(world: &mut World, config: SimConsumerConfig) {
    add_client(world, SimClientRole::Consumer(Box::new(SimConsumer::new(config))));
}

fn add_client(world: &mut World, role: SimClientRole) {
    let brokers: Vec<BrokerId> = world.broker_ids();
    world.add_client(SimClient::new(world.next_client_id(), role, brokers));
}
