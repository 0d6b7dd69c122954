//! Tests the completion of groups, the predicted effects of their commands, and the age of a lag.

use super::*;
use kafkarium_view::Measured;

fn group(name: &str, members: usize, committed: i32) -> GroupSnapshot {
    let member = |number| GroupMemberSnapshot {
        member: format!("m-{number}").into(),
        instance: None,
        client_id: "app".into(),
        expires_at: None,
        host: Arc::from("/127.0.0.1"),
        subscribes: Vec::new(),
        rebalance_timeout_ms: 60_000,
        session_timeout_ms: 10_000,
        owns: Vec::new(),
        progress: None,
        tasks: Vec::new(),
    };
    let committed_offset = CommittedOffset {
        offset: 5,
        leader_epoch: -1,
        metadata: "".into(),
        committed_at_ms: 0,
        expires_at_ms: None,
        topic_id: kafkarium_protocol::ids::TopicId::NONE,
    };
    let offset = |partition| (partition, committed_offset.clone());
    GroupSnapshot {
        group: name.into(),
        partition: 0,
        state: if members > 0 { ClassicGroupState::Stable } else { ClassicGroupState::Empty },
        state_ends_at: None,
        consumer: None,
        protocol_type: None,
        protocol: None,
        generation: 1,
        leader: None,
        members: (0..members).map(member).collect(),
        offsets: BTreeMap::from([("orders".into(), (0..committed).map(offset).collect())]),
        rebalances: Vec::new(),
    }
}

#[test]
fn groups_are_completed_and_their_commands_predicted() {
    let mut host = FakeHost::new(6);
    let mut snapshot = host.snapshot_of(broker_id(2));
    snapshot.groups = vec![group("billing", 2, 6), group("audit", 0, 3)];
    host.observer.apply_snapshot(&snapshot);
    let values = |host: &FakeHost| -> Vec<(String, String)> {
        let completion = complete("group delete ", &host.observer);
        completion.values.into_iter().map(|value| (value.text, value.note)).collect()
    };
    let expected = [("audit", "empty"), ("billing", "stable")];
    assert_eq!(values(&host), expected.map(|(name, note)| (name.to_owned(), note.to_owned())));
    for (line, severity, text) in [
        (
            "group delete billing",
            CommandEffectSeverity::Refused,
            "billing has 2 members: stop its consumers first.",
        ),
        (
            "group delete audit",
            CommandEffectSeverity::Severe,
            "This removes what audit has committed for 3 partitions.",
        ),
        ("group delete nobody", CommandEffectSeverity::Refused, "There is no group nobody."),
        (
            "group reset audit orders --to 0",
            CommandEffectSeverity::Harmless,
            "Shows what would change; --execute does it.",
        ),
        (
            "group reset audit orders --to 0 --execute",
            CommandEffectSeverity::Severe,
            "What audit has committed for 3 partitions of orders is overwritten.",
        ),
        (
            "group reset audit clicks --to 0 --execute",
            CommandEffectSeverity::Refused,
            "There is no topic clicks.",
        ),
        (
            "transaction abort transfers",
            CommandEffectSeverity::Refused,
            "There is no transactional id transfers.",
        ),
    ] {
        assert_eq!(host.predict(line), (severity, text.to_owned()), "{line}");
    }
}

#[test]
fn a_jump_of_the_wall_clock_makes_the_age_of_a_lag_a_bound() {
    let mut host = FakeHost::new(1);
    let mut age_after = |seconds: u64, slept_ms: i64, end: i64| {
        for _ in 0..seconds {
            host.now_ms += 1_000;
            let wall_ms = host.now_ms.cast_signed() + slept_ms;
            let clock = ViewTimeMode::default();
            host.observer.set_real_time(ClusterTime { at_ms: host.now_ms, wall_ms, clock });
            host.ends.extend((1..=3).map(|id| ((broker_id(id), orders(0)), end)));

            let mut snapshot = host.snapshot_of(broker_id(1));
            let partition = coordinator_pseudo_partition(broker_id(1));
            snapshot.groups = vec![GroupSnapshot { partition, ..group("billing", 0, 1) }];
            host.observer.apply_snapshot(&snapshot);
        }
        host.observer.coordinators.groups().oldest_record_age("billing", host.now_ms)
    };

    age_after(2, 0, 5);
    assert_eq!(age_after(9, 0, 55), Measured::Current(8_000));
    assert_eq!(age_after(2, 9 * 3_600_000, 55), Measured::AtLeast(10_000));
}
