//! The consumer groups of the scripted cluster.

use super::Scenario;
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_base::time::Instant;
use kafkarium_view::*;
use std::sync::Arc;

/// The number of groups in large scenes.
const LARGE_GROUP_COUNT: usize = 500;

fn partition(
    topic: &str,
    number: i32,
    committed: i64,
    end: i64,
    owner: Option<usize>,
) -> GroupPartitionView {
    let lag = u64::try_from(end - committed).unwrap_or(0);
    GroupPartitionView {
        stalled_ms: 0,
        stuck_reason: None,
        name: PartitionName::new(topic, number),
        committed: Some(committed),
        end: Measured::Current(end.unsigned_abs()),
        owner,
        follower: None,
        age_ms: if lag * 5 < 60_000 {
            Measured::Current(lag * 5)
        } else {
            Measured::AtLeast(60_000)
        },
        lag_history: (0..20)
            .map(|n| lag * (3 + n * n % 5) / 8 + if n > 17 { lag } else { 0 })
            .collect(),
    }
}

fn member(number: u32, owns: &[i32], awaits: &[i32], last_request_ms: Option<u64>) -> GroupMember {
    let names = |numbers: &[i32]| {
        numbers.iter().map(|number| PartitionName::new("orders", *number)).collect()
    };
    GroupMember {
        tasks: Vec::new(),
        id: Arc::from(format!("billing-{number}-0f3a{number}b7c")),
        client: Arc::from(format!("billing-{number}")),
        instance: None,
        last_request_ms,
        session_timeout_ms: 6_000,
        host: Arc::from("/10.0.0.17"),
        subscribes: vec![Arc::from("orders")],
        rebalance_timeout_ms: 60_000,
        epoch: None,
        owns: names(owns),
        revoking: Vec::new(),
        pending_assignment: names(awaits),
        measured: Default::default(),
        throttle_ms: 0,
    }
}

fn classic_group(now_ms: u64) -> GroupDetail {
    let ends =
        [(12_310, 12_873), (11_982, 12_690), (11_540, 12_733), (10_810, 12_602), (11_402, 12_655)];
    GroupDetail {
        name: Arc::from("billing"),
        state: GroupState::Preparing,
        since_ms: now_ms - 2_400,
        stable_until_ms: Some(now_ms - 2_400),
        state_ends_ms: Some(now_ms + 7_400),
        reads_during_rebalance: false,
        is_consumer_protocol: false,
        is_streams: false,
        other_kind: None,
        assignor: Some(Arc::from("range")),
        generation: 43,
        target_epoch: None,
        coordinator: BrokerId(4),
        coordinator_before: Some(BrokerId(2)),
        members: vec![
            member(7, &[0, 1], &[], None),
            member(8, &[2, 3], &[], None),
            member(9, &[], &[4], Some(now_ms - 3_100)),
        ],
        partitions: (0..)
            .zip(ends)
            .map(|(number, (committed, end))| {
                partition(
                    "orders",
                    number,
                    committed,
                    end,
                    usize::try_from(number / 2).ok().filter(|owner| *owner < 2),
                )
            })
            .collect(),
        shared: Vec::new(),
        rebalances: vec![
            GroupRebalance {
                at_ms: now_ms - 2_400,
                generation: None,
                cause: "coordinator moved 2 → 4".into(),
                effect: None,
            },
            GroupRebalance {
                at_ms: now_ms - 252_000,
                generation: Some(41),
                cause: "billing-9-0f3a9b7c joined".into(),
                effect: Some(RebalanceOutcome { took_ms: Some(340), moved: 2, members: 3 }),
            },
            GroupRebalance {
                at_ms: now_ms - 590_000,
                generation: Some(40),
                cause: "billing-8-0f3a8b7c was silent for too long".into(),
                effect: None,
            },
        ],
    }
}

/// A partition of a share group, which commits no offset.
fn share_partition(number: i32) -> GroupPartitionView {
    GroupPartitionView {
        committed: None,
        end: Measured::Unknown,
        age_ms: Measured::Unknown,
        lag_history: Vec::new(),
        ..partition("pictures", number, 0, 0, None)
    }
}

/// A share group: a member gets a record for the third time, and another record is archived.
fn share_group(now_ms: u64) -> GroupDetail {
    use ShareRecordState::{Acknowledged, Acquired, Archived, Available};
    let range = |first, last, state, deliveries, member: Option<&str>| ShareRecordRange {
        first,
        last,
        state,
        deliveries,
        member: member.map(Arc::from),
        until: member.map(|_| Instant::from_millis(now_ms + 21_400)),
    };
    let shared = |number, ranges: Vec<ShareRecordRange>, finished: (u64, u64)| {
        let count = |state| {
            let of = ranges.iter().filter(|of: &&ShareRecordRange| of.state == state);
            of.map(|of| u64::try_from(of.last + 1 - of.first).expect("forwards")).sum()
        };
        SharePartitionView {
            name: PartitionName::new("pictures", number),
            start: ranges[0].first,
            end: ranges.last().expect("some").last + 1,
            available: count(Available),
            acquired: count(Acquired),
            acknowledged: finished.0,
            archived: finished.1,
            delivery_limit: 5,
            ranges,
        }
    };
    let cleo = member(1, &[0, 1], &[], Some(now_ms - 900));
    let dan = member(2, &[0, 1], &[], Some(now_ms - 2_100));
    let own = |one: GroupMember, name: &str| GroupMember {
        id: Arc::from(format!("{name}-id")),
        client: Arc::from(name),
        owns: vec![PartitionName::new("pictures", 0), PartitionName::new("pictures", 1)],
        subscribes: vec![Arc::from("pictures")],
        epoch: Some(3),
        ..one
    };
    GroupDetail {
        state: GroupState::Stable,
        since_ms: now_ms - 62_000,
        stable_until_ms: None,
        other_kind: Some(Arc::from("share")),
        assignor: Some(Arc::from("simple")),
        generation: 3,
        coordinator: BrokerId(3),
        coordinator_before: None,
        members: vec![own(cleo, "cleo"), own(dan, "dan")],
        partitions: vec![share_partition(0), share_partition(1)],
        shared: vec![
            shared(
                0,
                vec![
                    range(412, 412, Acquired, 3, Some("cleo-id")),
                    range(413, 420, Acknowledged, 1, None),
                    range(421, 421, Archived, 5, None),
                    range(422, 423, Available, 2, None),
                    range(424, 427, Acquired, 1, Some("dan-id")),
                    range(428, 440, Available, 0, None),
                ],
                (419, 2),
            ),
            shared(1, vec![range(380, 392, Available, 0, None)], (380, 0)),
        ],
        rebalances: Vec::new(),
        ..classic_group(now_ms)
    }
}

/// A group of Kafka Streams with tasks of every kind.
fn streams_group(now_ms: u64) -> GroupDetail {
    let own = |number, tasks: &[&str], owns: &[i32]| GroupMember {
        tasks: tasks.iter().map(|task| (*task).to_owned()).collect(),
        client: Arc::from("totals"),
        id: Arc::from(format!("totals-{number}")),
        epoch: Some(7),
        ..member(number, owns, &[], Some(now_ms - 400))
    };
    GroupDetail {
        state: GroupState::Stable,
        stable_until_ms: None,
        is_consumer_protocol: true,
        is_streams: true,
        reads_during_rebalance: true,
        assignor: Some(Arc::from("streams")),
        generation: 7,
        members: vec![
            own(1, &["0_0", "0_1", "1_0", "0_2 standby"], &[0, 1]),
            own(2, &["0_2", "1_1", "0_0 standby", "0_3 warm-up"], &[2]),
            own(3, &["0_3", "0_4", "0_1 standby"], &[3, 4]),
        ],
        rebalances: Vec::new(),
        ..classic_group(now_ms)
    }
}

/// A stable group whose first member reads from the follower in its rack.
fn rack_aware_group(now_ms: u64) -> GroupDetail {
    let mut group = GroupDetail {
        state: GroupState::Stable,
        stable_until_ms: None,
        is_consumer_protocol: true,
        ..classic_group(now_ms)
    };
    group.partitions.iter_mut().take(2).for_each(|one| one.follower = Some(BrokerId(3)));
    group
}

/// The groups that a host would return.
pub(crate) fn view(
    request: &GroupsViewParameters,
    now_ms: u64,
    scene: Scenario,
) -> GroupsScreenData {
    let mut rows = Vec::new();
    if !matches!(scene, Scenario::Empty | Scenario::Starting) {
        let row = |name: &str, state, members, lag: Option<u64>| GroupRow {
            name: Arc::from(name),
            state,
            members: Measured::Current(members),
            lag: lag.into(),
            is_stuck: false,
            lag_history: (0..request.spark_samples as u64)
                .map(|n| n * n % 7 * lag.unwrap_or(0) / 7)
                .collect(),
        };
        rows.push(row("billing", GroupState::Preparing, 3, Some(6_214)));
        rows.push(row("email", GroupState::Stable, 2, Some(12)));
        rows.push(row("fraud-check", GroupState::NoCoordinator, 2, Some(188)));
        rows.push(row("reports-of-the-whole-company", GroupState::Empty, 0, Some(1_204_113)));
        if scene == Scenario::GroupKinds {
            rows.clear();
            rows.push(row("near", GroupState::Stable, 3, Some(6_214)));
            rows.push(row("queue", GroupState::Stable, 2, Some(33)));
            rows.push(row("totals", GroupState::Stable, 3, Some(6_214)));
        }
        let more = if scene == Scenario::Large { LARGE_GROUP_COUNT } else { 0 };
        rows.extend(
            (0..more).map(|n| row(&format!("team-{n:03}"), GroupState::Stable, 2, Some(n as u64))),
        );
    }
    let known = rows.len();
    rows.retain(|row| row.name.contains(&request.filter));
    if request.sort == GroupSort::Lag {
        rows.sort_by_key(|row| std::cmp::Reverse(row.lag.value()));
    }
    let total = rows.len();
    let selected_index =
        rows.iter().position(|row| request.selected.as_ref() == Some(&row.name)).unwrap_or(0);
    let detail = rows.get(selected_index).map(|row| {
        let detail = GroupDetail { name: Arc::clone(&row.name), ..classic_group(now_ms) };
        Box::new(match row.state {
            _ if &*row.name == "near" => {
                GroupDetail { name: Arc::clone(&row.name), ..rack_aware_group(now_ms) }
            }
            _ if &*row.name == "queue" => {
                GroupDetail { name: Arc::clone(&row.name), ..share_group(now_ms) }
            }
            _ if &*row.name == "totals" => {
                GroupDetail { name: Arc::clone(&row.name), ..streams_group(now_ms) }
            }
            GroupState::Preparing => detail,
            GroupState::Empty => GroupDetail {
                state: row.state,
                members: Vec::new(),
                stable_until_ms: None,
                ..detail
            },
            state => GroupDetail {
                state,
                is_consumer_protocol: true,
                reads_during_rebalance: true,
                stable_until_ms: None,
                ..detail
            },
        })
    });
    let rows = rows.into_iter().skip(request.first_row).take(request.row_count).collect();
    let open = |for_ms, is_ending| OpenTransaction {
        for_ms,
        timeout_ms: 60_000,
        partitions: 3,
        is_ending,
    };
    let transaction =
        |id: &str, coordinator, open| TransactionRow { id: Arc::from(id), coordinator, open };
    let transactions = match scene {
        Scenario::Empty | Scenario::Starting => Vec::new(),
        _ => vec![
            transaction("payments-1", BrokerId(3), Some(open(41_200, false))),
            transaction("enricher-0", BrokerId(1), Some(open(130, true))),
            transaction("enricher-1", BrokerId(1), Some(open(12, false))),
            transaction("import", BrokerId(5), None),
        ],
    };
    let first_row = request.first_row;
    let transactional_ids = transactions.len();
    GroupsScreenData {
        rows,
        first_row,
        total,
        known,
        selected_index,
        detail,
        transactions,
        transactional_ids,
        ranks: None,
    }
}
