//! The language as a table: lines and what they mean, invalid lines and their errors, and the round
//! trip.

use super::access::{AclChangeArgs, AclOperations, AclResource, QuotaTarget};
use super::predicate::{
    ClusterMetric, ClusterPredicateValueSource, ComparisonOp, GroupMetric, GroupPredicateValues,
    PartitionMetric, PipelinePredicateDirection, PredicateGroupState, PredicateResult,
    ReplicaListKind, ShareRecordCounts,
};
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

fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().map(|id| BrokerId(*id)).collect()
}

fn orders(partition: i32) -> PartitionArg {
    PartitionArg { topic: "orders".to_owned(), partition }
}

fn parsed(line: &str) -> Command {
    parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"))
}

#[test]
fn a_broker_selector_takes_several_words() {
    for (line, selector) in [
        ("kill 2", BrokerSelector::Ids(ids(&[2]))),
        ("kill 1 3", BrokerSelector::Ids(ids(&[1, 3]))),
        ("kill 1,3", BrokerSelector::Ids(ids(&[1, 3]))),
        ("kill 1, 3 3", BrokerSelector::Ids(ids(&[1, 3]))),
        ("kill leader of orders-0", BrokerSelector::LeaderOf(orders(0))),
        (
            "kill leader of eu-orders-12",
            BrokerSelector::LeaderOf(PartitionArg { topic: "eu-orders".to_owned(), partition: 12 }),
        ),
        ("kill controller", BrokerSelector::Controller),
        ("kill killed", BrokerSelector::Killed),
        ("kill coordinator of billing", BrokerSelector::CoordinatorOf("billing".to_owned())),
    ] {
        assert_eq!(parsed(line), Command::Kill { who: selector }, "{line}");
    }
}

#[test]
fn links_are_one_way_or_both() {
    let link = |from: &[i32], to: &[i32], one_way| LinkSelector::new(ids(from), ids(to), one_way);
    for (line, expected) in [
        ("link cut 1 2", link(&[1], &[2], false)),
        ("link cut 1>2", link(&[1], &[2], true)),
        ("link cut '1 > 2'", link(&[1], &[2], true)),
        ("link cut 1->2", link(&[1], &[2], true)),
        ("link cut 1 to 2", link(&[1], &[2], true)),
        ("links cut 1 2,3", link(&[1], &[2, 3], false)),
        ("link cut 1 clients", link(&[1], &[-1], false)),
        ("link cut clients to 1,2", link(&[-1], &[1, 2], true)),
        ("link cut 1 2,3,clients", link(&[1], &[2, 3, -1], false)),
    ] {
        assert_eq!(parsed(line), Command::Link(LinkFaultCommand::Cut { link: expected }), "{line}");
    }
    let pairs = |pairs: &[(i32, i32)]| {
        pairs.iter().map(|(a, b)| (BrokerId(*a), BrokerId(*b))).collect::<Vec<_>>()
    };
    assert_eq!(
        link(&[1], &[2, 3], false).directed_links(),
        pairs(&[(1, 2), (1, 3), (2, 1), (3, 1)])
    );
    assert_eq!(link(&[1, 2], &[2], true).directed_links(), pairs(&[(1, 2)]));
    assert_eq!(parsed("link heal 1 clients").to_string(), "link heal 1 clients");
    assert!(parse_line("link cut clients clients").is_err());
}

#[test]
fn faults_take_their_amount_last() {
    let link = LinkSelector::new(ids(&[1]), ids(&[2]), false);
    let by = Duration::from_millis(200);
    let delay = |jitter| Command::Link(LinkFaultCommand::Delay { link: link.clone(), by, jitter });
    assert_eq!(parsed("link delay 1 2 200ms"), delay(None));
    assert_eq!(
        parsed("link delay 1 2 200ms --jitter 50ms"),
        delay(Some(Duration::from_millis(50)))
    );
    let lose = Command::Link(LinkFaultCommand::Lose {
        link: link.clone(),
        share: Percentage { per_million: 205_000 },
    });
    assert_eq!(parsed("link lose 1 2 20.5%"), lose);
    let rate = ByteRate(ByteSize(64 * 1024));
    assert_eq!(
        parsed("link throttle 1 2 64KiB/s"),
        Command::Link(LinkFaultCommand::Throttle { link, rate })
    );
    let skew = |millis| {
        Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs {
            brokers: BrokerSelector::Ids(ids(&[2])),
            skew: SkewMillis { millis },
        }))
    };
    assert_eq!(parsed("clock skew 2 +5s"), skew(5_000));
    assert_eq!(parsed("clock skew 2 -500ms"), skew(-500));
    let slow = DiskFaultCommand::Slow {
        who: BrokerSelector::LeaderOf(orders(0)),
        by: Duration::from_millis(50),
    };
    assert_eq!(parsed("disk slow leader of orders-0 50ms"), Command::Disk(slow));
    let traffic = ApiMessageSelector {
        direction: DroppedMessageDirection::Response,
        api: ApiKeyArg(ApiKey::Produce),
    };
    assert_eq!(
        parsed("drop next response of produce"),
        Command::Drop(DropMessageCommand::Next { traffic, broker: None, count: 1 })
    );
}

#[test]
fn predicates_of_every_kind() {
    let wait =
        |predicate, seconds| Command::Wait { predicate, within: Duration::from_secs(seconds) };
    let leader =
        |negated, broker| ClusterPredicate::Leader { partition: orders(0), negated, broker };
    let isr = |brokers: &[i32]| ClusterPredicate::ReplicaList {
        list: ReplicaListKind::Isr,
        partition: orders(0),
        negated: false,
        brokers: ids(brokers),
    };
    let count =
        |count, comparison, value| ClusterPredicate::ClusterMetric { count, comparison, value };
    for (line, command) in [
        ("wait leader orders-0 = 2 --within 5s", wait(leader(false, Some(BrokerId(2))), 5)),
        ("wait leader orders-0 != none", wait(leader(true, None), 10)),
        ("wait --within 1m isr orders-0 = 1,2", wait(isr(&[1, 2]), 60)),
        ("wait isr orders-0=1,2", wait(isr(&[1, 2]), 10)),
        ("wait lost = 0", wait(count(ClusterMetric::Lost, ComparisonOp::Equal, 0), 10)),
        ("wait alive >= 2", wait(count(ClusterMetric::Alive, ComparisonOp::AtLeast, 2), 10)),
        (
            "wait acked > 10,000",
            wait(count(ClusterMetric::Acked, ComparisonOp::Greater, 10_000), 10),
        ),
        (
            "wait controller = 1",
            wait(ClusterPredicate::Controller { negated: false, broker: Some(BrokerId(1)) }, 10),
        ),
    ] {
        assert_eq!(parsed(line), command, "{line}");
    }
}

#[test]
fn predicate_results_name_the_observed_value() {
    struct FakeCluster;
    impl ClusterPredicateValueSource for FakeCluster {
        fn leader(&self, partition: &PartitionArg) -> Option<Option<BrokerId>> {
            (partition == &orders(0)).then_some(None)
        }
        fn controller(&self) -> Option<Option<BrokerId>> {
            Some(Some(BrokerId(1)))
        }
        fn replica_list(&self, _: ReplicaListKind, _: &PartitionArg) -> Option<Vec<BrokerId>> {
            Some(ids(&[3, 1]))
        }
        fn partition_metric(
            &self,
            _: PartitionMetric,
            _: &PartitionArg,
            on: Option<BrokerId>,
        ) -> Option<i64> {
            Some(if on.is_some() { 9 } else { 4 })
        }
        fn cluster_metric(&self, count: ClusterMetric) -> Option<u64> {
            (count == ClusterMetric::Alive).then_some(2)
        }
        fn group_metrics(&self, group: &str) -> Option<GroupPredicateValues> {
            let phase = PredicateGroupState::Rebalancing;
            let committed = vec![(orders(0), 5)];
            let share_stats =
                Some(ShareRecordCounts { available: 3, acquired: 0, acknowledged: 9, archived: 1 });
            let members = 2;
            let generation = Some(7);
            let lag = None;
            let is_share_group = true;
            let values = GroupPredicateValues {
                phase,
                members,
                generation,
                lag,
                uncommitted: Vec::new(),
                is_lag_lower_bound: false,
                committed,
                is_share_group,
                share_stats,
            };
            (group == "app").then_some(values)
        }
        fn applications_using_topic(
            &self,
            does: PipelinePredicateDirection,
            topic: &str,
        ) -> Option<Vec<String>> {
            let readers = vec!["audit".to_owned(), "billing".to_owned()];
            (topic == "orders").then(|| {
                if does == PipelinePredicateDirection::Read { readers } else { Vec::new() }
            })
        }
    }
    for (predicate, holds, observed) in [
        ("leader orders-0 = none", true, "leader orders-0 is none"),
        ("leader orders-0 != none", false, "leader orders-0 is none"),
        ("leader orders-1 != none", false, "leader orders-1 is not known"),
        ("controller != none", true, "controller is 1"),
        ("isr orders-0 = 1,3", true, "isr orders-0 is 3,1"),
        ("replicas orders-0 = 1,3", false, "replicas orders-0 is 3,1"),
        ("epoch orders-0 > 4", false, "epoch orders-0 is 4"),
        ("epoch orders-0 >= 4", true, "epoch orders-0 is 4"),
        ("log-end orders-0 on 2 = 9", true, "log-end orders-0 on 2 is 9"),
        ("log-start orders-0 on 2 = 4", false, "log-start orders-0 on 2 is 9"),
        ("alive < 3", true, "alive is 2"),
        ("lost = 0", false, "lost is not known"),
        ("members app = 2", true, "members app is 2"),
        ("generation app > 7", false, "generation app is 7"),
        ("available app > 2", true, "available app is 3"),
        ("archived app = 0", false, "archived app is 1"),
        ("lag app < 10", false, "lag app is not known"),
        ("members nobody = 0", false, "members nobody is not known"),
        ("state app != stable", true, "state app is rebalancing"),
        ("committed app orders-0 >= 5", true, "committed app orders-0 is 5"),
        ("committed app orders-1 >= 0", false, "committed app orders-1 is not known"),
        ("reads orders = billing, audit", true, "reads orders is audit,billing"),
        ("reads orders = billing", false, "reads orders is audit,billing"),
        ("reads orders != billing", true, "reads orders is audit,billing"),
        ("writes orders = none", true, "writes orders is none"),
        ("writes nothing = none", false, "writes nothing is not known"),
    ] {
        let verdict = predicate
            .parse::<ClusterPredicate>()
            .unwrap_or_else(|error| panic!("{error}"))
            .evaluate_on(&FakeCluster);
        assert_eq!(
            verdict,
            PredicateResult { holds, observed: observed.to_owned() },
            "{predicate}"
        );
    }
}

#[test]
fn produce_writes_or_stops() {
    let Command::Produce(ProduceOrStopCommand::Records(produce)) =
        parsed("produce orders --rate 50/s --acks 1 --name shop")
    else {
        panic!("no records")
    };
    assert_eq!((produce.topic.as_str(), produce.records.acks), ("orders", Acks::Leader));
    assert_eq!(produce.records.rate, Some(RecordRate { count: 50, per: RateTimeUnit::Second }));
    assert_eq!(produce.records.rate.map(RecordRate::interval), Some(Duration::from_millis(20)));
    let stop = |name: Option<&str>| {
        Command::Produce(ProduceOrStopCommand::Stop { name: name.map(str::to_owned) })
    };
    assert_eq!(parsed("produce stop"), stop(None));
    assert_eq!(parsed("produce stop shop"), stop(Some("shop")));
}

#[test]
fn a_line_is_split_like_a_shell_does() {
    let Command::Produce(ProduceOrStopCommand::Records(produce)) =
        parsed(r#"produce orders --value "two words" --key='a b' # a comment"#)
    else {
        panic!("no records")
    };
    assert_eq!(
        (produce.records.value.as_deref(), produce.records.key.as_deref()),
        (Some("two words"), Some("a b"))
    );
    assert_eq!(parse_line("kill '2"), Err(CommandParseError::UnclosedQuote));
    assert_eq!(parse_line("  # nothing"), Err(CommandParseError::Empty));
}

#[test]
fn aliases_are_plurals_and_ls() {
    for (alias, line) in [
        ("topics ls", "topic list"),
        ("brokers ls", "broker list"),
        ("configs describe topic a", "config describe topic a"),
        ("topic rm orders", "topic delete orders"),
        ("acls ls topic orders", "acl list topic orders"),
        (
            "acl rm app READ,describe_configs cluster",
            "acl remove User:app Read,DescribeConfigs cluster",
        ),
        ("quotas set --user '*' consumer_byte_rate=1", "quota set consumer_byte_rate=1 --user '*'"),
        ("q", "quit"),
    ] {
        assert_eq!(parsed(alias).to_string(), line);
    }
}

#[test]
fn unknown_commands_suggest_the_nearest() {
    for (typed, nearest) in [
        ("kil 2", "kill"),
        ("ikll 2", "kill"),
        ("cut 1 2", "link cut"),
        ("topic creat orders", "topic create"),
        ("create orders", "topic create"),
        ("topci list", "topic list"),
        ("describe", "topic describe"),
        ("expct lost = 0", "expect"),
        ("config set topic orders retention.ms=1", "config alter"),
        ("configs get topic orders", "config describe"),
        ("topic show orders", "topic describe"),
        ("broker delete 4", "broker remove"),
        ("set retention.ms=1", "config alter"),
        ("move orders-0", "reassign start"),
        ("frobnicate", ""),
    ] {
        match parse_line(typed) {
            Err(CommandParseError::UnknownCommand { nearest: named, .. }) => {
                assert_eq!(named, nearest, "{typed}")
            }
            other => panic!("{typed}: {other:?}"),
        }
    }
}

#[test]
fn without_a_similar_command_the_error_lists_the_commands() {
    let error_of = |line: &str| parse_line(line).expect_err(line).to_string();
    assert_eq!(
        error_of("config frob"),
        "no such command `config frob`: `config` has describe, alter"
    );
    assert_eq!(error_of("frobnicate"), "no such command `frobnicate`: `help` lists them");
    assert_eq!(
        error_of("config set brokers a=1"),
        "no such command `config set`: did you mean `config alter`?"
    );
}

#[test]
fn a_line_is_stored_without_secrets() {
    for (line, redacted) in [
        (
            "config alter broker 1 --set ssl.key.password=hunter2 --set log.retention.ms=1",
            "config alter broker 1 --set 'ssl.key.password=[hidden]' --set log.retention.ms=1",
        ),
        (
            "configs alter  brokers --set log.retention.ms=1",
            "configs alter  brokers --set log.retention.ms=1",
        ),
        ("config alter topic a --set retention.ms=1", "config alter topic a --set retention.ms=1"),
        (
            "config set brokers ssl.key.password=hunter2",
            "config set brokers ssl.key.password=[hidden]",
        ),
        ("kil 2", "kil 2"),
    ] {
        assert_eq!(redact_line(line), redacted);
    }
}

#[test]
fn errors_are_one_sentence_with_the_usage() {
    for (line, reason, usage) in [
        (
            "kill",
            "the following required arguments were not provided: <BROKER>...",
            "kill <BROKER>...",
        ),
        (
            "kill bob",
            "`bob` is not a broker: write 2, 1 3, leader of orders-0, controller, rack a or killed",
            "",
        ),
        ("kill leader", "the partition is missing: write leader of orders-0", ""),
        (
            "kill -- -1",
            "`-1` is not a broker: write 2, 1 3, leader of orders-0, controller, rack a or killed",
            "",
        ),
        ("link cut 1 1", "a broker has no link to itself", ""),
        (
            "link cut 1",
            "`1` is not a link: write 1 2 (both ways), 1 to 2 (one way), 1 clients, 1 controllers or rack a",
            "",
        ),
        (
            "wait",
            "the following required arguments were not provided: <CONDITION>...",
            "wait <CONDITION>...",
        ),
        ("wait isr orders-0 < 2", "`isr orders-0 < 2`: brokers are compared with = or !=", ""),
        ("speed 0", "invalid value '0' for '<SPEED>': speed 0 is not possible: use `pause`", ""),
        (
            "topic alter orders",
            "the following required arguments were not provided: <--partitions <N>|--set <KEY=VALUE>>",
            "",
        ),
    ] {
        match parse_line(line) {
            Err(CommandParseError::Usage { reason: actual, usage: shown }) => {
                assert_eq!(actual, reason, "{line}");
                assert!(usage.is_empty() || shown.starts_with(usage), "{line}: {shown}");
            }
            other => panic!("{line}: {other:?}"),
        }
    }
}

#[test]
fn help_is_returned_as_text() {
    for line in ["kill --help", "help kill", "topic --help", "help"] {
        assert!(
            matches!(parse_line(line), Err(CommandParseError::Help(text)) if text.contains("Usage")),
            "{line}"
        );
    }
}

#[test]
fn undo_is_the_opposite_where_the_line_alone_determines_it() {
    for (line, opposite) in [
        ("kill 2", Some("start 2")),
        ("kill leader of orders-0", None),
        ("suspend 1,2", Some("resume 1,2")),
        ("link cut 1 to 2", Some("link heal 1 to 2")),
        ("link hold 1 2", Some("link release 1 2")),
        ("disk full 3", Some("disk heal 3")),
        ("disk fail 3", Some("disk heal 3")),
        ("disk corrupt 3", None),
        ("clock skew 2 +5s", Some("clock skew 2 +0s")),
        ("produce orders --rate 5/s", Some("produce stop orders")),
        ("produce orders", None),
        ("pause", Some("run")),
        ("topic delete orders", None),
    ] {
        assert_eq!(
            parsed(line).undo_command().map(|command| command.to_string()).as_deref(),
            opposite,
            "{line}"
        );
    }
}

#[test]
fn values_keep_their_meaning() {
    for (text, size) in
        [("500", 500), ("1KiB", 1_024), ("64MiB", 64 << 20), ("2MB", 2_000_000), ("1.5KiB", 1_536)]
    {
        assert_eq!(text.parse(), Ok(ByteSize(size)), "{text}");
    }
    for (text, from) in [
        ("earliest", ConsumeStartPosition::Earliest),
        ("120", ConsumeStartPosition::Offset(120)),
        ("-10", ConsumeStartPosition::Last(10)),
        ("5m", ConsumeStartPosition::Time(time::TimeArg::Ago(Duration::from_secs(300)))),
        ("1970-01-01T00:00:01Z", ConsumeStartPosition::Time(time::TimeArg::Timestamp(1_000))),
    ] {
        assert_eq!(text.parse(), Ok(from), "{text}");
    }
    for wrong in ["1.2345", "-1", "", ".", "1e3", "0.0"] {
        assert!(wrong.parse::<SpeedFactor>().is_err(), "{wrong}");
    }
    assert_eq!("0.25x".parse(), Ok(SpeedFactor { permille: 250 }));
    for wrong in ["101%", "20", "%", "0.00001%"] {
        assert!(wrong.parse::<Percentage>().is_err(), "{wrong}");
    }
    for wrong in ["orders", "-0", "orders-", "orders--1x", "or ders-0", "orders-99999999999"] {
        assert!(wrong.parse::<PartitionArg>().is_err(), "{wrong}");
    }
}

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
                (acks == Acks::All && rate.is_none()).then(|| name.clone()).flatten();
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
                Command::Consume(match stays.filter(|_| consume.membership.group.is_some()) {
                    Some((name, rate)) => ConsumeCommand::Join(Box::new(BackgroundConsumerSpec {
                        consume,
                        name,
                        rate,
                    })),
                    None => ConsumeCommand::Records(consume),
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
