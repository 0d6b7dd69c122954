//! The language as a table: lines and what they mean, and invalid lines with their errors.

use super::predicate::{
    ClusterFacts, ClusterMetric, ComparisonOp, Count, GroupPredicateValues, LossScope,
    NodeActivity, NodeFacts, PartitionFacts, PartitionMetric, PipelinePredicateDirection,
    PredicateGroupState, PredicateResult, ProducerFacts, RecordMetric, ReplicaListKind,
    ShareRecordCounts,
};
use super::values::{
    ApiKeyArg, ByteRate, ByteSize, ConsumeStartPosition, LinkSelector, Percentage, RateTimeUnit,
    RecordRate, SkewMillis, SpeedFactor,
};
use super::*;
use crate::Acks;
use kafka_protocol::messages::ApiKey;
use kafkarium_protocol::ids::BrokerId;
use std::assert_matches;

pub(super) fn ids(ids: &[i32]) -> Vec<BrokerId> {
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
    impl ClusterFacts for FakeCluster {
        fn session_timeout_ms(&self) -> u64 {
            1_000
        }
        fn node_facts(&self) -> Vec<NodeFacts<'_>> {
            let node = |(id, activity, down_for_ms)| NodeFacts {
                id: BrokerId(id),
                rack: None,
                activity,
                down_for_ms,
                is_only_listed: false,
            };
            [(1, NodeActivity::Responsive, 0), (3, NodeActivity::Ended, 2_000)].map(node).into()
        }
        fn alive_count(&self) -> usize {
            2
        }
        fn voters(&self) -> Vec<BrokerId> {
            ids(&[1])
        }
        fn controller(&self) -> Option<BrokerId> {
            Some(BrokerId(1))
        }
        fn quorum_epoch(&self) -> Option<i32> {
            None
        }
        fn look_up_coordinators(&self, _: &str) -> [CoordinatorLookup; 2] {
            [CoordinatorLookup::NoTopic; 2]
        }
        fn fault_count(&self) -> usize {
            0
        }
        fn partition_facts(&self, partition: &PartitionArg) -> Option<PartitionFacts<'_>> {
            self.all_partitions().next().filter(|one| {
                (one.topic, one.number) == (partition.topic.as_str(), partition.partition)
            })
        }
        fn all_partitions(&self) -> Box<dyn Iterator<Item = PartitionFacts<'_>> + '_> {
            Box::new(std::iter::once(PartitionFacts {
                topic: "orders",
                number: 0,
                leader: None,
                metadata_leader: Some(BrokerId(3)),
                replicas: &[BrokerId(3), BrokerId(1)],
                isr: &[BrokerId(3), BrokerId(1)],
                elr: &[],
                is_under_replicated: false,
                min_isr: Some(2),
            }))
        }
        fn topic_config(&self, _: &str) -> Option<kafkarium_base::config::TopicConfig> {
            None
        }
        fn longest_outage_ms(&self, _: &str) -> Count {
            Count::Exact(1_500)
        }
        fn producer_names(&self) -> std::collections::BTreeSet<std::sync::Arc<str>> {
            ["idle".into(), "shop".into()].into()
        }
        fn producer_facts(&self, name: &str) -> Option<ProducerFacts> {
            self.producer_names().contains(name).then(|| ProducerFacts {
                acked: Count::Exact(if name == "shop" { 7 } else { 0 }),
                lost: Count::Exact(0),
                failed: Count::Exact(1),
                longest_latency_ms: Count::AtLeast(20, "it is no load".into()),
            })
        }
        fn reprocessed_records(&self, _: &str) -> Option<u64> {
            None
        }
        fn partition_metric(
            &self,
            _: PartitionMetric,
            _: &PartitionArg,
            on: Option<BrokerId>,
        ) -> Option<i64> {
            Some(if on.is_some() { 9 } else { 4 })
        }
        fn record_count(&self, metric: RecordMetric) -> Count {
            let is_of_orders = metric == RecordMetric::Lost(LossScope::Topic("orders"));
            if is_of_orders { Count::Exact(4) } else { Count::unknown("no load has run") }
        }
        fn group_metrics(&self, group: &str) -> Option<GroupPredicateValues> {
            let phase = PredicateGroupState::Rebalancing;
            let committed = vec![(orders(0), 5)];
            let share_stats =
                Some(ShareRecordCounts { available: 3, acquired: 0, acknowledged: 9, archived: 1 });
            let members = Some(2);
            let generation = Some(7);
            let lag = None;
            let is_share_group = true;
            let values = GroupPredicateValues {
                phase,
                members,
                generation,
                lag,
                uncommitted: Vec::new(),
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
        ("lost = 0", false, "lost is not known: no load has run"),
        ("lost in orders > 3", true, "lost in orders is 4"),
        (
            "lost in order != 1",
            false,
            "lost in order is not known: there is no such topic, only orders",
        ),
        ("outage orders < 2s", true, "outage orders is 1.5 s"),
        ("outage orders < 1s500ms", false, "outage orders is 1.5 s"),
        ("acked by shop > 6", true, "acked by shop is 7"),
        ("lost by shop = 0", true, "lost by shop is 0"),
        (
            "lost by idle = 0",
            false,
            "lost by idle is not known: none of its records is acknowledged yet",
        ),
        (
            "failed shp = 0",
            false,
            "failed shp is not known: there is no such producer, only idle, shop",
        ),
        ("latency shop < 1s", false, "latency shop is at least 20 ms: it is no load"),
        ("offline = 0", false, "offline is 1"),
        ("under-replicated = 0", false, "under-replicated is 1"),
        ("under-min-isr = 1", true, "under-min-isr is 1"),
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
        ("isolate 1", "link cut 1 nodes"),
        ("link isolate leader of orders-0", "link cut leader of orders-0 nodes"),
        ("isolate", "link cut BROKER nodes"),
        ("rolling-restart", "restart"),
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
            "`1` is not a link: write 1 2 (both ways), 1 to 2 (one way), 1 clients, 1 controllers or rack a; `link cut 1 nodes` cuts 1 off from all others",
            "",
        ),
        (
            "start all",
            "`all` is not a broker: write nodes for all of them, killed for those that are down, or suspended, as in `kill nodes` and `start killed`",
            "",
        ),
        ("--bogus 1", "unexpected argument '--bogus' found", ""),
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
                assert!(shown.starts_with(usage), "{line}: {shown}");
                assert!(!shown.contains("<COMMAND>"), "{line}: {shown}");
            }
            other => panic!("{line}: {other:?}"),
        }
    }
}

#[test]
fn help_is_returned_as_text() {
    for line in ["kill --help", "help kill", "topic --help", "help"] {
        assert_matches!(
            parse_line(line),
            Err(CommandParseError::Help(text)) if text.contains("Usage"),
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
        ("5m", ConsumeStartPosition::Time(time::TimeArg::Ago(Duration::from_mins(5)))),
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

#[test]
fn the_error_for_a_start_position_in_a_group_names_reset() {
    for options in ["--group g --from latest", "--from latest --name a --group g"] {
        let error = parse_line(&format!("consume t {options}")).expect_err(options).to_string();
        assert!(error.contains("`--reset latest`"), "{error}");
    }
}
