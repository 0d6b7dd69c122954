//! Plans for different clusters.

use super::*;
use crate::parse_line;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;

fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().map(|id| BrokerId(*id)).collect()
}

fn placed(
    topic: &str,
    number: i32,
    replicas: &[i32],
    in_sync: &[i32],
) -> CurrentPartitionPlacement {
    let partition = PartitionArg { topic: topic.to_owned(), partition: number };
    let replicas = ids(replicas);
    let in_sync = ids(in_sync);
    CurrentPartitionPlacement {
        partition,
        replicas,
        adding: Vec::new(),
        removing: Vec::new(),
        leader: in_sync.first().copied(),
        in_sync,
        size_bytes: Some(1_000_000),
    }
}

/// Brokers from 1 on, each in the rack of its letter; a blank means none.
fn layout(racks: &str, partitions: Vec<CurrentPartitionPlacement>) -> ClusterReplicaPlacement {
    let racks = racks.chars().zip(1..);
    let brokers =
        racks.map(|(rack, id)| (BrokerId(id), Some(rack.to_string()).filter(|rack| rack != " ")));
    ClusterReplicaPlacement { brokers: brokers.collect(), cordoned: BTreeSet::new(), partitions }
}

fn whole_plan(layout: &ClusterReplicaPlacement, line: &str) -> Result<ReassignmentPlan, String> {
    let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    let (goal, options) = ReassignmentGoal::from_command(&command).expect("it moves");
    layout.plan(&goal, options).map_err(|error| error.to_string())
}

fn plan(layout: &ClusterReplicaPlacement, line: &str) -> Result<Vec<PartitionMove>, String> {
    whole_plan(layout, line).map(|plan| plan.moves)
}

/// The cluster after these moves.
fn apply_moves(
    layout: &ClusterReplicaPlacement,
    moves: &[PartitionMove],
) -> ClusterReplicaPlacement {
    let mut layout = layout.clone();
    for planned in moves {
        let place = layout
            .partitions
            .iter_mut()
            .find(|placed| placed.partition == planned.current.partition);
        let place = place.expect("one of them");
        place.replicas = planned.to.clone();
        place.in_sync = planned.to.clone();
        place.leader = planned.to.first().copied();
    }
    layout
}

/// The replicas and leaders on each broker.
fn broker_counts(layout: &ClusterReplicaPlacement, topic: &str) -> (Vec<usize>, Vec<usize>) {
    let of_topic =
        || layout.partitions.iter().filter(|placed| placed.partition.topic.starts_with(topic));
    let all = layout.brokers.keys();
    let copies =
        |broker: &BrokerId| of_topic().filter(|placed| placed.replicas.contains(broker)).count();
    let leaders =
        |broker: &BrokerId| of_topic().filter(|placed| placed.replicas[0] == *broker).count();
    (all.clone().map(copies).collect(), all.map(leaders).collect())
}

#[test]
fn a_remaining_in_sync_replica_leads_before_anything_is_copied() {
    let to = |current: CurrentPartitionPlacement, brokers: &str, line: &str| {
        let moves = plan(&layout(brokers, vec![current]), line).expect("a plan");
        moves.into_iter().next().map(|planned| planned.to)
    };
    let one = || placed("orders", 0, &[2, 1, 3], &[2, 3]);
    assert_eq!(to(one(), "    ", "drain 2"), Some(ids(&[3, 1, 4])));
    assert_eq!(to(one(), "    ", "drain 2 --leaders"), Some(ids(&[3, 1, 2])));
    assert_eq!(
        to(one(), "   ", "drain 2"),
        Some(ids(&[3, 1, 2])),
        "three replicas need three brokers"
    );
    assert_eq!(
        to(placed("orders", 0, &[2], &[2]), "  ", "drain 2"),
        Some(ids(&[1])),
        "the only copy"
    );
    assert_eq!(to(placed("orders", 0, &[2], &[2]), "  ", "drain 2 --leaders"), None);
    let follows = placed("orders", 0, &[1, 2, 3], &[1, 2, 3]);
    assert_eq!(to(follows, "    ", "drain 2"), Some(ids(&[1, 3, 4])), "the current leader stays");
    assert!(plan(&layout(" ", vec![]), "drain 1").is_err(), "nobody else runs");
    assert_eq!(plan(&layout("  ", vec![]), "drain 7"), Err("there is no broker 7".to_owned()));
}

#[test]
fn a_new_broker_gets_its_share_and_no_more_is_copied_than_that_takes() {
    let all = (0..8).map(|number| placed("orders", number, &[1, 2, 3], &[1, 2, 3])).collect();
    let before = layout("    ", all);
    for line in ["spread", "spread orders", "reassign topic orders --to 1,2,3,4"] {
        let moves = plan(&before, line).expect("a plan");
        assert_eq!(
            broker_counts(&apply_moves(&before, &moves), "orders"),
            (vec![6; 4], vec![2; 4]),
            "{line}"
        );
        let copies: usize = moves.iter().map(|planned| planned.added_replicas().count()).sum();
        assert_eq!(copies, 6, "{line}");
        assert_eq!(
            plan(&apply_moves(&before, &moves), line),
            Ok(Vec::new()),
            "{line}: it is so already"
        );
    }
    let away =
        plan(&layout("      ", before.partitions.clone()), "reassign topic orders --to 4,5,6")
            .expect("a plan");
    assert!(away.iter().all(|planned| planned.to.iter().collect::<BTreeSet<_>>().len() == 3));
    assert!(away.iter().all(|planned| planned.to.iter().all(|id| id.0 > 3)));
    let error = plan(&before, "reassign topic orders --to 1,2").expect_err("too few");
    assert_eq!(error, "orders has 3 replicas of each partition: 2 brokers cannot hold them");
    assert_eq!(plan(&before, "spread nothing"), Err("there is no topic nothing".to_owned()));
}

#[test]
fn many_small_topics_are_spread_as_one() {
    let topics =
        (0..12).map(|number| placed(&format!("t{number:02}"), 0, &[1, 2], &[1, 2])).collect();
    let before = layout("    ", topics);
    let moves = plan(&before, "spread").expect("a plan");
    assert_eq!(broker_counts(&apply_moves(&before, &moves), "t"), (vec![6; 4], vec![3; 4]));
    assert_eq!(
        moves.iter().map(|planned| planned.added_replicas().count()).sum::<usize>(),
        12,
        "half of all"
    );
}

#[test]
fn a_partly_executed_plan_is_continued_not_restarted() {
    let all = (0..40)
        .map(|number| placed(&format!("t{}", number % 7), number, &[1, 2, 3], &[1, 2, 3]))
        .collect();
    let mut layout = layout("abcab", all);
    for line in ["spread", "drain 2"] {
        let mut rounds = 0;
        let all_at_once = plan(&layout, line).expect("a plan");
        loop {
            let moves = plan(&layout, line).expect("a plan");
            let Some(first) = moves.get(..1) else { break };
            layout = apply_moves(&layout, first);
            rounds += 1;
            assert!(rounds <= 2 * all_at_once.len(), "{line}: no end after {rounds} moves");
        }
        assert!(rounds >= all_at_once.len().min(1));
    }
    assert!(layout.partitions.iter().all(|placed| !placed.replicas.contains(&BrokerId(2))));
}

#[test]
fn replicas_are_in_racks_of_their_own_while_there_are_enough() {
    let rack = |layout: &ClusterReplicaPlacement, broker: &BrokerId| layout.brokers[broker].clone();
    let racks = |layout: &ClusterReplicaPlacement, placed: &CurrentPartitionPlacement| {
        placed.replicas.iter().map(|broker| rack(layout, broker)).collect::<BTreeSet<_>>().len()
    };
    // 1, 2, 3 are in one rack, 4 and 5 in two others.
    let all: Vec<CurrentPartitionPlacement> =
        (0..9).map(|number| placed("orders", number, &[1, 2, 3], &[1, 2, 3])).collect();
    let crowded = layout("aaabc", all);
    let apart = apply_moves(&crowded, &plan(&crowded, "spread").expect("a plan"));
    assert!(apart.partitions.iter().all(|placed| racks(&apart, placed) == 3), "{apart:?}");
    assert_eq!(
        plan(&apart, "spread"),
        Ok(Vec::new()),
        "evener it gets only at the price of a rack"
    );
    // Broker 5's replicas can only move to racks that have one.
    let drained = apply_moves(&apart, &plan(&apart, "drain 5").expect("a plan"));
    assert!(drained.partitions.iter().all(|placed| racks(&drained, placed) == 2));
    let one: Vec<CurrentPartitionPlacement> =
        (0..4).map(|number| placed("small", number, &[1], &[1])).collect();
    let one = layout("aabb", one);
    let two = apply_moves(&one, &plan(&one, "topic replicate small 2").expect("a plan"));
    assert!(
        two.partitions
            .iter()
            .all(|placed| racks(&two, placed) == 2 && placed.replicas[0] == BrokerId(1))
    );
    assert_eq!(broker_counts(&two, "small").0, [4, 0, 2, 2]);
}

#[test]
fn more_and_fewer_replicas_leave_the_leader_where_it_is() {
    let current = CurrentPartitionPlacement {
        leader: Some(BrokerId(3)),
        ..placed("orders", 0, &[1, 2, 3], &[1, 3])
    };
    let three = layout("    ", vec![current]);
    let to = |line: &str| {
        plan(&three, line)
            .map(|moves| moves.into_iter().map(|planned| planned.to).collect::<Vec<_>>())
    };
    assert_eq!(
        to("topic replicate orders 2"),
        Ok(vec![ids(&[1, 3])]),
        "a replica that is not in sync is removed first"
    );
    assert_eq!(to("topic replicate orders 1"), Ok(vec![ids(&[3])]));
    assert_eq!(to("topic replicate orders 3"), Ok(vec![]));
    assert_eq!(to("topic replicate orders 4"), Ok(vec![ids(&[1, 2, 3, 4])]));
    assert_eq!(
        to("topic replicate orders 5"),
        Err("5 replicas need as many brokers, and 4 brokers run".to_owned())
    );
}

#[test]
fn copies_on_brokers_that_are_down_stay_where_they_are() {
    let all = (0..4).map(|number| placed("orders", number, &[1, 9], &[1])).collect();
    let before = layout("  ", all);
    let moves = plan(&before, "spread").expect("a plan");
    assert!(moves.iter().all(|planned| planned.to.contains(&BrokerId(9))));
    assert_eq!(broker_counts(&apply_moves(&before, &moves), "orders").0, [2, 2]);
}

#[test]
fn a_plan_reports_its_cost() {
    let all: Vec<CurrentPartitionPlacement> =
        (0..4).map(|number| placed("orders", number, &[1, 2], &[1, 2])).collect();
    let four = layout("   ", [all, vec![placed("pay", 0, &[1, 2], &[1])]].concat());
    let plan_for = |line: &str| whole_plan(&four, line).expect("a plan");
    let plan = plan_for("drain 2 --throttle 1MB/s --batch 2");
    assert_eq!((plan.new_replica_count(), plan.bytes_to_copy()), (5, Some(5_000_000)));
    // Three batches: two at once, all to broker 3.
    assert_eq!(plan.estimated_duration_ms(1_000_000), Some(5_000));
    let sentences = plan.summary();
    assert_eq!(sentences[0], "5 partitions move: 5 new replicas, 5.0 MB to copy.");
    assert_eq!(sentences[1], "At 1.0 MB/s per broker this takes about 5 s, 2 at once.");
    assert_eq!(
        sentences[2],
        "Until then these partitions have fewer in-sync replicas: pay-0 (1 of 2)."
    );
    assert_eq!(
        plan.to_json()["reassignment"]["partitions"][4]["replicas"],
        serde_json::json!([1, 3])
    );
    assert!(plan.to_text().contains("--reassignment-json-file FILE --throttle 1000000"));
    let only_orders = plan_for("spread orders");
    assert!(
        only_orders.summary()[2].contains("stay until the new ones are in sync"),
        "{:?}",
        only_orders.summary()
    );
    let mut unknown = plan_for("drain 2");
    unknown.moves[0].current.size_bytes = None;
    assert_eq!((unknown.bytes_to_copy(), unknown.estimated_duration_ms(1)), (None, None));
    assert_eq!(plan_for("reassign start orders-0 --to 1,2").to_text(), "Nothing has to move.");
}

/// A partition of `orders` whose move from some replicas to others is in progress.
fn moving(number: i32, from: &[i32], to: &[i32]) -> CurrentPartitionPlacement {
    let only_in = |one: &[i32], other: &[i32]| {
        one.iter().filter(|id| !other.contains(id)).map(|id| BrokerId(*id)).collect()
    };
    CurrentPartitionPlacement {
        adding: only_in(to, from),
        removing: only_in(from, to),
        ..placed("orders", number, to, from)
    }
}

#[test]
fn a_drain_keeps_the_replica_of_a_broker_that_is_down() {
    let to = |replicas: &[i32], in_sync: &[i32], line: &str| {
        let cluster = layout("   ", vec![placed("orders", 0, replicas, in_sync)]);
        plan(&cluster, line).expect("a plan").pop().map(|planned| planned.to)
    };
    assert_eq!(to(&[1, 9], &[1], "drain 1"), Some(ids(&[2, 9])));
    assert_eq!(to(&[1, 9], &[1], "drain 1 --leaders"), None);
    assert_eq!(to(&[1, 9], &[1], "drain 9"), Some(ids(&[1, 2])), "a dead broker can be drained");
    assert_eq!(to(&[9, 1, 2], &[1, 2], "drain 2"), Some(ids(&[9, 1, 3])), "9 stays preferred");
    assert_eq!(to(&[9, 1, 2], &[1, 2], "drain 1"), Some(ids(&[2, 3, 9])), "2 can lead at once");
}

#[test]
fn a_move_in_progress_is_waited_for_or_named() {
    let cluster = layout("    ", vec![moving(0, &[1, 2], &[1, 3])]);
    let plan_for = |line: &str| whole_plan(&cluster, line).expect("a plan");

    for line in ["drain 2", "spread", "reassign start orders-0 --to 1,3"] {
        let text = plan_for(line).to_text();
        assert!(text.contains("orders-0 · replicas 2,1 → 1,3 · 1.0 MB · in progress"), "{text}");
    }
    for line in ["drain 3", "drain 1", "topic replicate orders 3", "reassign topic orders --to 2,4"]
    {
        assert_eq!(
            plan_for(line).to_text(),
            "No replica moves.\norders-0 is left alone, because it already moves elsewhere.",
            "{line}"
        );
    }
    for line in ["drain 2 --leaders", "topic replicate orders 2"] {
        assert_eq!(plan_for(line).to_text(), "Nothing has to move.", "{line}");
    }
    let redirected = plan_for("reassign start orders-0 --to 1,4").to_text();
    assert!(redirected.contains("replaces its move to 1,3"), "{redirected}");
}

#[test]
fn a_plan_names_the_leaders_that_change_without_a_move() {
    let cluster = layout("  ", vec![placed("orders", 0, &[1, 2], &[2, 1])]);
    for line in ["spread", "drain 2 --leaders"] {
        assert_eq!(
            whole_plan(&cluster, line).expect("a plan").to_text(),
            "No replica moves.\nThe preferred replica becomes the leader of orders-0."
        );
    }
}

#[test]
fn a_throttled_batch_fits_into_the_list_of_its_topic() {
    let batch_size = |partitions: i32, line: &str| {
        let all = (0..partitions).map(|number| placed("orders", number, &[1, 2], &[1, 2]));
        whole_plan(&layout("   ", all.collect()), line).expect("a plan").batch_size
    };
    assert_eq!(batch_size(2_000, "drain 1 --throttle 1MB/s"), usize::MAX);
    assert_eq!(batch_size(3_000, "drain 1"), usize::MAX);
    assert_eq!(batch_size(3_000, "drain 1 --throttle 1MB/s"), 1_170);
    assert_eq!(batch_size(3_000, "drain 1 --throttle 1MB/s --batch 10"), 10);
}

/// Four brokers. Broker 2 has two replicas of `orders`, broker 4 has none, and both are cordoned.
fn cordoned_layout(racks: &str) -> ClusterReplicaPlacement {
    let replicas: [&[i32]; 6] = [&[1, 2], &[1, 2], &[1], &[1], &[1], &[1]];
    let all = replicas.iter().zip(0..).map(|(on, number)| placed("orders", number, on, on));
    ClusterReplicaPlacement {
        cordoned: BTreeSet::from_iter(ids(&[2, 4])),
        ..layout(racks, all.collect())
    }
}

#[test]
fn a_cordoned_broker_keeps_its_replicas_and_gets_no_new_one() {
    let lines =
        ["drain 1", "spread", "topic replicate orders 2", "reassign topic orders --to 2,3,4"];
    for (racks, line) in ["    ", "aabc"].into_iter().flat_map(|one| lines.map(|line| (one, line)))
    {
        let cordoned = cordoned_layout(racks);
        let counts = |layout: &ClusterReplicaPlacement| {
            broker_counts(&apply_moves(layout, &plan(layout, line).expect("a plan")), "orders").0
        };
        let after = counts(&cordoned);
        assert!(after[1] == 2 && after[2] > 0 && after[3] == 0, "{line}: {after:?}");

        let notes = whole_plan(&cordoned, line).expect("a plan").notes();
        assert_eq!(notes, ["Brokers 2,4 are cordoned, and get no new replica."]);

        let open = ClusterReplicaPlacement { cordoned: BTreeSet::new(), ..cordoned };
        assert!(counts(&open)[3] > 0, "{line}");
    }
}

#[test]
fn a_goal_that_needs_a_cordoned_broker_is_refused() {
    let layout = cordoned_layout("    ");
    let refusal = "orders-2 cannot get its new replicas: brokers 2,4 are cordoned";
    for line in ["topic replicate orders 3", "reassign start orders-2 --to 2"] {
        assert_eq!(plan(&layout, line), Err(refusal.to_owned()), "{line}");
    }
    let error = plan(&layout, "reassign topic orders --to 2,4").expect_err("both are cordoned");
    assert!(error.starts_with("orders-0 cannot get its new replicas"), "{error}");

    assert!(plan(&layout, "reassign start orders-0 --to 2,3").is_ok());
    let drained = apply_moves(&layout, &plan(&layout, "drain 2").expect("a plan"));
    assert_eq!(broker_counts(&drained, "orders").0, [6, 0, 2, 0]);
}
