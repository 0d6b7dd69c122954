//! Any command that is written as a line is read as the same command.

use super::access::{AclChangeArgs, AclOperations, AclResource, QuotaTarget};
use super::predicate::{
    ClusterMetric, ComparisonOp, GroupMetric, NamedMetric, PartitionMetric,
    PipelinePredicateDirection, PredicateGroupState, ReplicaListKind,
};
use super::tests::ids;
use super::values::{
    ApiKeyArg, ApiNameArg, ByteRate, ByteSize, ConsumeStartPosition, KeyValueArg, LinkSelector,
    Percentage, RateTimeUnit, RecordRate, ReplicaAssignmentArg, SkewMillis, SpeedFactor,
};
use super::*;
use crate::Acks;
use kafka_protocol::messages::ApiKey;
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_protocol::ids::BrokerId;
use proptest::prelude::*;

fn any_id() -> impl Strategy<Value = BrokerId> {
    (1..=9_i32).prop_map(BrokerId)
}

fn any_ids() -> impl Strategy<Value = Vec<BrokerId>> {
    proptest::collection::btree_set(any_id(), 1..4).prop_map(|ids| ids.into_iter().collect())
}

fn any_name() -> impl Strategy<Value = String> {
    "[a-zA-Z0-9._-]{1,12}"
}

fn any_partition() -> impl Strategy<Value = PartitionArg> {
    (any_name(), 0..1_000_i32).prop_map(|(topic, partition)| PartitionArg { topic, partition })
}

fn any_duration() -> impl Strategy<Value = Duration> {
    (0..10_000_000_u64).prop_map(Duration::from_millis)
}

fn any_selector() -> impl Strategy<Value = BrokerSelector> {
    prop_oneof![
        any_ids().prop_map(BrokerSelector::Ids),
        any_partition().prop_map(BrokerSelector::LeaderOf),
        Just(BrokerSelector::Controller),
        any_name().prop_map(BrokerSelector::CoordinatorOf),
        Just(BrokerSelector::Killed)
    ]
}

fn any_link() -> impl Strategy<Value = LinkSelector> {
    let ends = || prop_oneof![4 => any_ids(), 1 => Just(ids(&[-1])), 1 => Just(ids(&[1, -1]))];
    (ends(), ends(), any::<bool>())
        .prop_map(|(from, to, one_way)| LinkSelector::new(from, to, one_way))
        .prop_filter("a link of its own", |link| !link.directed_links().is_empty())
}

fn any_setting() -> impl Strategy<Value = KeyValueArg> {
    ("[a-z.]{1,12}", ".{0,12}").prop_map(|(key, value)| KeyValueArg { key, value })
}

fn any_comparison() -> impl Strategy<Value = ComparisonOp> {
    prop_oneof![
        Just(ComparisonOp::Equal),
        Just(ComparisonOp::NotEqual),
        Just(ComparisonOp::Less),
        Just(ComparisonOp::AtMost),
        Just(ComparisonOp::Greater),
        Just(ComparisonOp::AtLeast)
    ]
}

fn any_rate() -> impl Strategy<Value = RecordRate> {
    let per = prop_oneof![
        Just(RateTimeUnit::Second),
        Just(RateTimeUnit::Minute),
        Just(RateTimeUnit::Hour)
    ];
    (1..=100_000_000_u32, per).prop_map(|(count, per)| RecordRate { count, per })
}

fn any_predicate() -> impl Strategy<Value = ClusterPredicate> {
    let one = || proptest::option::of(any_id());
    let list = prop_oneof![
        Just(ReplicaListKind::Isr),
        Just(ReplicaListKind::Elr),
        Just(ReplicaListKind::Replicas)
    ];
    let metric = prop_oneof![
        Just(PartitionMetric::LeaderEpoch),
        Just(PartitionMetric::LogStartOffset),
        Just(PartitionMetric::MinIsr),
        Just(PartitionMetric::LogEndOffset)
    ];
    let of_group = prop_oneof![
        Just(GroupMetric::Lag),
        Just(GroupMetric::Members),
        Just(GroupMetric::Generation)
    ];
    let phase = prop_oneof![
        Just(PredicateGroupState::Empty),
        Just(PredicateGroupState::Rebalancing),
        Just(PredicateGroupState::Stable)
    ];
    let named = proptest::sample::select(vec![
        NamedMetric::LostIn,
        NamedMetric::Outage,
        NamedMetric::AckedBy,
        NamedMetric::LostBy,
        NamedMetric::Failed,
        NamedMetric::Latency,
    ]);
    let count =
        proptest::sample::select(ClusterMetric::NAMES.to_vec()).prop_map(|(_, count)| count);
    prop_oneof![
        (any_partition(), any::<bool>(), one()).prop_map(|(partition, negated, broker)| {
            ClusterPredicate::Leader { partition, negated, broker }
        }),
        (any::<bool>(), one())
            .prop_map(|(negated, broker)| ClusterPredicate::Controller { negated, broker }),
        (list, any_partition(), any::<bool>(), prop_oneof![any_ids(), Just(Vec::new())]).prop_map(
            |(list, partition, negated, brokers)| ClusterPredicate::ReplicaList {
                list,
                partition,
                negated,
                brokers
            }
        ),
        (metric, any_partition(), one(), any_comparison(), 0..i64::MAX).prop_map(
            |(metric, partition, on, comparison, value)| ClusterPredicate::PartitionMetric {
                metric,
                partition,
                on,
                comparison,
                value
            }
        ),
        (of_group, any_name(), any_comparison(), 0..i64::MAX).prop_map(
            |(metric, group, comparison, value)| {
                ClusterPredicate::GroupMetric { metric, group, comparison, value }
            }
        ),
        (any_name(), any::<bool>(), phase).prop_map(|(group, negated, phase)| {
            ClusterPredicate::GroupState { group, negated, phase }
        }),
        (any_name(), any_partition(), any_comparison(), 0..i64::MAX).prop_map(
            |(group, partition, comparison, value)| ClusterPredicate::Committed {
                group,
                partition,
                comparison,
                value
            }
        ),
        (
            any::<bool>(),
            any_name(),
            any::<bool>(),
            proptest::collection::btree_set(any_name(), 0..3)
        )
            .prop_map(|(reads, topic, negated, names)| ClusterPredicate::Applications {
                access: if reads {
                    PipelinePredicateDirection::Read
                } else {
                    PipelinePredicateDirection::Write
                },
                topic,
                negated,
                names: names.into_iter().filter(|name| name != "none").collect()
            }),
        (named, any_name(), any_comparison(), 0..1_u64 << 40).prop_map(
            |(metric, name, comparison, value)| ClusterPredicate::NamedMetric {
                metric,
                name,
                comparison,
                value
            }
        ),
        (count, any_comparison(), any::<u64>()).prop_map(|(count, comparison, value)| {
            ClusterPredicate::ClusterMetric { count, comparison, value }
        }),
    ]
}

fn any_start_position() -> impl Strategy<Value = ConsumeStartPosition> {
    prop_oneof![
        Just(ConsumeStartPosition::Earliest),
        Just(ConsumeStartPosition::Latest),
        (0..i64::MAX).prop_map(ConsumeStartPosition::Offset),
        any::<u32>().prop_map(ConsumeStartPosition::Last),
        any_duration().prop_map(time::TimeArg::Ago).prop_map(ConsumeStartPosition::Time),
        (0..4_000_000_000_000_i64)
            .prop_map(time::TimeArg::Timestamp)
            .prop_map(ConsumeStartPosition::Time),
    ]
}

fn any_reset_position() -> impl Strategy<Value = values::ResetPosition> {
    use values::ResetPosition::{Back, Forward, Log};
    prop_oneof![
        any_start_position().prop_map(Log),
        any::<u64>().prop_map(Forward),
        (1..1_u64 << 63).prop_map(Back)
    ]
}

fn any_produce() -> impl Strategy<Value = Command> {
    let rate = any_rate();
    let text = || proptest::option::of(".{0,12}");
    let load = (
        proptest::option::of(1..=crate::limits::RECORD_COUNT.max),
        proptest::option::of(rate),
        (0..=crate::limits::RECORD_SIZE.max).prop_map(ByteSize),
        proptest::option::of(".{1,8}"),
    );
    let acks = prop_oneof![Just(Acks::All), Just(Acks::Leader), Just(Acks::None)];
    let header = proptest::collection::vec(any_setting(), 0..3);
    (any_name(), text(), text(), header, proptest::option::of(0..99_i32), acks, load).prop_map(
        |(topic, value, key, header, partition, acks, (count, rate, size, name))| {
            let size = value.is_none().then_some(size);
            // A transaction takes neither.
            let open_transaction =
                if acks == Acks::All && rate.is_none() { name.clone() } else { None };
            let tombstone = value.is_none() && size.is_none() && key.is_some();
            let topic = if topic == "stop" || topic == "help" { "halt".to_owned() } else { topic };
            Command::Produce(ProduceOrStopCommand::Records(ProduceRecordsCommandArgs {
                topic,
                records: ProduceRecordOptions {
                    value,
                    tombstone,
                    size,
                    count,
                    rate,
                    key,
                    header,
                    partition,
                    acks,
                    no_idempotence: rate.is_some(),
                    retries: rate.map(|_| 3),
                    max_in_flight: rate.map(|_| 5),
                    compression: rate.map_or(CompressionArg::None, |_| CompressionArg::Lz4),
                },
                name,
                escapes: open_transaction.is_some(),
                transaction_timeout: open_transaction.as_ref().map(|_| Duration::from_secs(90)),
                open_transaction,
                within: (rate.is_none() && count.is_some()).then_some(Duration::from_millis(300)),
            }))
        },
    )
}

fn any_membership() -> impl Strategy<Value = GroupMembershipArgs> {
    let reset = prop_oneof![
        Just(AutoOffsetReset::Earliest),
        Just(AutoOffsetReset::Latest),
        Just(AutoOffsetReset::None)
    ];
    let protocol = prop_oneof![
        Just(GroupProtocolArg::Classic),
        Just(GroupProtocolArg::Cooperative),
        Just(GroupProtocolArg::Consumer),
        Just(GroupProtocolArg::Share)
    ];
    (".{1,12}", reset, proptest::option::of(".{1,8}"), any_duration(), protocol).prop_map(
        |(group, reset, instance_id, session_timeout, protocol)| GroupMembershipArgs {
            group: Some(group),
            reset,
            instance_id,
            session_timeout,
            protocol,
        },
    )
}

fn any_topic_command() -> impl Strategy<Value = TopicCommand> {
    let settings = || proptest::collection::vec(any_setting(), 0..3);
    prop_oneof![
        (proptest::option::of(".{0,8}"), any::<[bool; 2]>()).prop_map(
            |(pattern, [names_only, internal])| TopicCommand::List {
                listed: NameListArgs { pattern, names_only },
                internal
            }
        ),
        any_name().prop_map(|name| TopicCommand::Describe { name }),
        (
            any_name(),
            proptest::option::of(1..=1_000_000_i32),
            proptest::option::of(1..9_i16),
            settings()
        )
            .prop_map(|(name, partitions, replicas, config)| {
                TopicCommand::Create {
                    name,
                    partitions,
                    replicas,
                    assignment: None,
                    config,
                    if_not_exists: false,
                }
            }),
        (any_name(), proptest::collection::vec(any_ids(), 1..4), settings()).prop_map(
            |(name, replicas, config)| {
                let assignment = Some(ReplicaAssignmentArg(replicas));
                TopicCommand::Create {
                    name,
                    partitions: None,
                    replicas: None,
                    assignment,
                    config,
                    if_not_exists: false,
                }
            }
        ),
        (any_name(), 1..=1_000_000_i32, settings()).prop_map(|(name, count, config)| {
            TopicCommand::Alter { name, partitions: Some(count), config }
        }),
        any_name().prop_map(|name| TopicCommand::Empty { name }),
        (proptest::collection::vec(any_name(), 1..3), any::<bool>())
            .prop_map(|(names, if_exists)| TopicCommand::Delete { names, if_exists }),
        (any_partition(), any::<bool>(), proptest::option::of(0..i64::MAX)).prop_map(
            |(partition, is_explicit, before)| TopicCommand::DeleteRecords {
                target: PartitionTarget { partition, is_explicit },
                before
            }
        ),
    ]
}

fn any_fault() -> impl Strategy<Value = Command> {
    let api = proptest::sample::select(ApiKey::iter().collect::<Vec<_>>()).prop_map(ApiKeyArg);
    let direction = prop_oneof![
        Just(DroppedMessageDirection::Request),
        Just(DroppedMessageDirection::Response)
    ];
    let link = prop_oneof![
        any_link().prop_map(|link| LinkFaultCommand::Cut { link }),
        (any_link(), any_duration(), proptest::option::of(any_duration()))
            .prop_map(|(link, by, jitter)| LinkFaultCommand::Delay { link, by, jitter }),
        (any_link(), 0..=1_000_000_u32).prop_map(|(link, per_million)| {
            LinkFaultCommand::Lose { link, share: Percentage { per_million } }
        }),
        (any_link(), 0..=1_000_000_u32).prop_map(|(link, per_million)| {
            LinkFaultCommand::Reorder { link, share: Percentage { per_million } }
        }),
        (any_link(), 1..=crate::limits::BYTE_RATE.max).prop_map(|(link, bytes)| {
            LinkFaultCommand::Throttle { link, rate: ByteRate(ByteSize(bytes)) }
        }),
        any_link().prop_map(|link| LinkFaultCommand::Hold { link }),
        any_link().prop_map(|link| LinkFaultCommand::Release { link }),
        any_link().prop_map(|link| LinkFaultCommand::Heal { link }),
    ];
    let disk = prop_oneof![
        (any_selector(), any_duration())
            .prop_map(|(selector, by)| DiskFaultCommand::Slow { who: selector, by }),
        any_selector().prop_map(|selector| DiskFaultCommand::Full { who: selector }),
        any_selector().prop_map(|selector| DiskFaultCommand::Fail { who: selector }),
        (any_selector(), any_partition(), proptest::option::of(0..i64::MAX)).prop_map(
            |(selector, partition, offset)| {
                DiskFaultCommand::Corrupt { who: selector, partition: Some(partition), offset }
            }
        ),
    ];
    let message = prop_oneof![
        any::<u64>().prop_map(|id| InFlightMessageCommand::Deliver { id }),
        any::<u64>().prop_map(|id| InFlightMessageCommand::Drop { id }),
        (any::<u64>(), any_duration())
            .prop_map(|(id, by)| InFlightMessageCommand::Delay { id, by }),
    ];
    let watched =
        proptest::sample::select(vec!["Produce", "Vote", "QuorumFetch"]).prop_map(ApiNameArg);
    let bugs: Vec<&str> = MutantArg::names().collect();
    let bug = proptest::sample::select(bugs).prop_map(|word| word.parse().expect("a bug"));
    prop_oneof![
        bug.prop_map(|bug| Command::Plant { bug }),
        message.prop_map(Command::Message),
        (watched, any::<bool>()).prop_map(|(api, off)| Command::Break { api: Some(api), off }),
        (1..9_u64, proptest::option::of(".{0,9}")).prop_map(|(count, message)| Command::Step {
            count,
            back: false,
            message
        }),
        link.prop_map(Command::Link),
        disk.prop_map(Command::Disk),
        (any_selector(), -10_000_000..10_000_000_i64).prop_map(
            |(selector, millis)| Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs {
                brokers: selector,
                skew: SkewMillis { millis }
            }))
        ),
        (direction, api, proptest::option::of(any_id()), 1..9_u32).prop_map(
            |(direction, api, broker, count)| {
                Command::Drop(DropMessageCommand::Next {
                    traffic: ApiMessageSelector { direction, api },
                    broker: broker.map(Into::into),
                    count,
                })
            }
        ),
    ]
}

fn any_move() -> impl Strategy<Value = Command> {
    let throttle = proptest::option::of(
        (1..=crate::limits::BYTE_RATE.max).prop_map(|bytes| ByteRate(ByteSize(bytes))),
    );
    let moving = (any::<bool>(), throttle, proptest::option::of(1..u32::MAX));
    let moving = moving
        .prop_map(|(plan, throttle, batch)| ReassignOptions { plan, throttle, batch })
        .boxed();
    let partitions = || proptest::collection::vec(any_partition(), 1..4);
    let replicas = || any_ids().prop_map(|ids| ids.into_iter().map(BrokerSelector::from).collect());
    let topics = || proptest::collection::vec(any_name(), 1..3);
    prop_oneof![
        (partitions(), replicas(), moving.clone()).prop_map(|(partitions, to, moving)| {
            Command::Reassign(ReassignCommand::Start { partitions, to, moving })
        }),
        (topics(), replicas(), moving.clone()).prop_map(|(topics, to, moving)| Command::Reassign(
            ReassignCommand::Topic { topics, to, moving }
        )),
        partitions()
            .prop_map(|partitions| Command::Reassign(ReassignCommand::Cancel { partitions })),
        (any_selector(), any::<bool>(), moving.clone()).prop_map(|(selector, leaders, moving)| {
            Command::Drain { who: selector, leaders, moving }
        }),
        (topics(), moving.clone()).prop_map(|(topics, moving)| Command::Spread { topics, moving }),
        (any_name(), 1..999_u16, moving).prop_map(|(name, replicas, moving)| Command::Topic(
            TopicCommand::Replicate { name, replicas, moving }
        )),
    ]
}

fn any_access() -> impl Strategy<Value = Command> {
    let resource = prop_oneof![
        Just(AclResource::cluster()),
        any_name().prop_map(|name| AclResource { kind: ResourceType::Topic, name }),
        "[a-z] ?[*a-z.:-]{1,9}".prop_map(|name| AclResource { kind: ResourceType::Group, name }),
    ];
    let operation = || proptest::sample::select(Operation::ALL);
    let user = || "User:[!-~]{1,9}";
    let change = (user(), operation(), resource.clone(), any::<[bool; 2]>(), "[*0-9.]{1,9}")
        .prop_map(|(principal, operation, resource, [prefixed, deny], host)| {
            let operations = AclOperations(vec![operation]);
            AclChangeArgs { principal, operations, resource, prefixed, host, deny }
        });
    let name = || proptest::option::of("[a-z.]{0,9}");
    let target = (".{0,9}", name()).prop_map(|(user, client)| {
        // The sign for every other one cannot be a name.
        let user = Some(if user == "*" { String::new() } else { user });
        QuotaTarget { user, client, ip: None }
    });
    let quotas = proptest::collection::vec(("[a-z_]{1,9}", 1..u32::MAX), 1..3);
    prop_oneof![
        change.clone().prop_map(|change| Command::Acl(AclCommand::Add(change))),
        change.prop_map(|change| Command::Acl(AclCommand::Remove(change))),
        (user(), operation(), resource, name()).prop_map(
            |(principal, operation, resource, host)| {
                Command::Acl(AclCommand::Explain { principal, operation, resource, host })
            }
        ),
        any_name().prop_map(|name| Command::User(UserLoginFaultCommand::Scram(
            ScramUserCommand::Remove { name }
        ))),
        (target, quotas).prop_map(|(target, quotas)| {
            let quota = |(key, value): (String, u32)| KeyValueArg { key, value: value.to_string() };
            Command::Quota(QuotaCommand::Set {
                whose: target,
                quotas: quotas.into_iter().map(quota).collect(),
            })
        }),
    ]
}

fn any_command() -> impl Strategy<Value = Command> {
    let entity = prop_oneof![
        any_name().prop_map(ConfigResourceArg::Topic),
        any_name().prop_map(ConfigResourceArg::Group),
        any_name().prop_map(ConfigResourceArg::ClientMetrics),
        any_id().prop_map(|id| ConfigResourceArg::Broker(id.into())),
        Just(ConfigResourceArg::Brokers)
    ];
    let partitions = || proptest::collection::vec(any_partition(), 1..4);
    let partition_numbers = proptest::collection::vec(0..99_i32, 0..3);
    prop_oneof![
        any_selector().prop_map(|selector| Command::Kill { who: selector }),
        any_selector()
            .prop_map(|selector| Command::Broker(BrokerCommand::Remove { who: selector })),
        (1..100_000_u32).prop_map(|permille| Command::Speed { speed: SpeedFactor { permille } }),
        any_fault(),
        any_topic_command().prop_map(Command::Topic),
        (
            entity,
            proptest::collection::vec(any_setting(), 1..3),
            proptest::collection::vec("[a-z.]{1,9}", 0..3)
        )
            .prop_map(|(entity, set, delete)| Command::Config(ConfigCommand::Alter {
                entity,
                set,
                delete
            })),
        any_move(),
        any_access(),
        partitions().prop_map(|partitions| Command::Elect(ElectCommand::Unclean { partitions })),
        any_produce(),
        (
            any_name(),
            any_start_position(),
            partition_numbers,
            proptest::option::of(1..u64::MAX / 2),
            any::<[bool; 2]>()
        )
            .prop_map(|(topic, from, partition, max, [follow, read_committed])| {
                let membership = GroupMembershipArgs::default();
                let rack = follow.then(|| topic.clone());
                let condition = read_committed.then(|| format!("key = {topic}"));
                let consume = ConsumeOptions {
                    topic,
                    from,
                    until: from.to_string().parse().ok(),
                    within: follow.then_some(Duration::from_secs(5)),
                    partition,
                    condition,
                    max,
                    follow,
                    read_committed,
                    rack,
                    membership,
                };
                Command::Consume(ConsumeCommand::Records(consume))
            }),
        (
            any_name(),
            any_membership(),
            proptest::option::of((any_name(), proptest::option::of(any_rate())))
        )
            .prop_map(|(topic, membership, stays)| {
                let from = ConsumeStartPosition::Earliest;
                let partition = Vec::new();
                let read_committed = stays.is_some();
                let condition = None;
                let max = None;
                let follow = false;
                let rack = None;
                let consume = ConsumeOptions {
                    topic,
                    from,
                    until: None,
                    within: None,
                    partition,
                    condition,
                    max,
                    follow,
                    read_committed,
                    rack,
                    membership,
                };
                Command::Consume(match stays {
                    Some((name, rate)) if consume.membership.group.is_some() => {
                        ConsumeCommand::Join(Box::new(BackgroundConsumerSpec {
                            consume,
                            name,
                            rate,
                        }))
                    }
                    _ => ConsumeCommand::Records(consume),
                })
            }),
        proptest::option::of(any_name())
            .prop_map(|name| Command::Consume(ConsumeCommand::Stop { name })),
        (any_name(), any_rate())
            .prop_map(|(name, rate)| Command::Consume(ConsumeCommand::Slow { name, rate })),
        any_name().prop_map(|name| {
            let with = AcknowledgeTypeArg::Release;
            Command::Consume(ConsumeCommand::Acknowledge { name, with })
        }),
        (
            ".{1,12}",
            proptest::option::of(any_name()),
            proptest::option::of(0..99_i32),
            any_reset_position(),
            any::<bool>()
        )
            .prop_map(|(name, topic, partition, to, execute)| {
                let partition = topic.as_ref().and(partition);
                Command::Group(GroupCommand::Reset { name, topic, partition, to, execute })
            }),
        ".{1,12}".prop_map(|name| Command::Group(GroupCommand::delete(name))),
        (any_predicate(), any_duration())
            .prop_map(|(predicate, within)| Command::Wait { predicate, within }),
        any_predicate().prop_map(|predicate| Command::Expect { predicate }),
        (proptest::option::of(any::<u64>()), any_duration())
            .prop_map(|(seed, lasts)| Command::Chaos { seed, lasts }),
        ".{1,20}"
            .prop_map(|file| Command::Console(ConsoleCommand::Screenshot { file: file.into() }))
    ]
}

proptest! {
    #[test]
    fn a_command_written_is_the_command_read(command in any_command()) {
        let line = command.to_string();
        prop_assert_eq!(parse_line(&line), Ok(command), "{}", line);
    }

    #[test]
    fn any_line_is_a_command_or_an_error(line in ".{0,60}") {
        if let Ok(command) = parse_line(&line) {
            prop_assert_eq!(parse_line(&command.to_string()), Ok(command));
        }
    }
}
