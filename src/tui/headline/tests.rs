//! Tests every headline in its three lengths, and what `w` explains of it.

use super::*;
use kafkarium_view::assessment::check_readiness;
use kafkarium_view::{
    AttachedClusterStatus, BrokerCard, BrokerCatchUpView, BrokerId, BrokerState,
    ClusterProblemDiagnosis, CommitBeyondLogEnd, DiskRecordLossView, FaultSuspect,
    GroupsWithoutCoordinator, HealthSummary, LongTransaction, LongTransactionState, LostRecords,
    OutageSummary, PartitionCount, PartitionHealthCounts, PartitionName, PartitionSeverity,
    QuorumLeaderTerm, QuorumMemberView, QuorumOutage, QuorumReachability, QuorumRoleView,
    QuorumView, Rate, StaleLeader, StuckGroup, StuckReason, ThrottledClient, UnhealthyPartition,
    UnreadableRecords, VoterShortage,
};

pub(crate) fn card(id: i32, state: BrokerState) -> BrokerCard {
    BrokerCard {
        id: BrokerId(id),
        port: 9_092,
        rack: None,
        state,
        since_ms: 0,
        cause: String::new(),
        fenced_at_ms: None,
        last_heartbeat_ms: None,
        quorum: QuorumRoleView::Voter,
        leaders: 0,
        replicas: 0,
        bytes_in_per_s: Some(0),
        bytes_out_per_s: Some(0),
        records_in_per_s: Rate::per_second(0),
        in_history: Vec::new(),
        out_history: Vec::new(),
        disk_bytes: Some(0),
        disk_used_permille: None,
        faults: Vec::new(),
        next_wake: None,
    }
}

fn view(states: [BrokerState; 3]) -> ClusterView {
    let brokers = states.into_iter().zip(1..).map(|(state, id)| card(id, state)).collect();
    let totals = PartitionHealthCounts {
        partitions: 28,
        all_in_sync: 28,
        records_in_per_s: Rate::per_second(3_412),
        ..PartitionHealthCounts::default()
    };
    ClusterView { at_ms: 3_600_000, brokers, totals, ..ClusterView::default() }
}

fn healthy_view() -> ClusterView {
    view([BrokerState::Running, BrokerState::Running, BrokerState::Running])
}

fn worst(severity: PartitionSeverity, broker: i32) -> UnhealthyPartition {
    let name = PartitionName::new("payments", 2);
    let waits_for = Some(BrokerId(broker));
    let candidates =
        kafkarium_view::LeaderCandidates { eligible: vec![BrokerId(broker)], ..Default::default() };
    UnhealthyPartition { name, severity, since_ms: 3_597_900, waits_for, candidates }
}

fn outage(state: BrokerState, ago_ms: u64, elected: u32) -> Option<OutageSummary> {
    let at_ms = 3_600_000 - ago_ms;
    let fence_at_ms = (ago_ms < 2_000).then_some(at_ms + 2_000);
    Some(OutageSummary {
        earliest_ms: None,
        took_at_least_ms: None,
        broker: BrokerId(2),
        at_ms,
        state,
        elected,
        took_ms: 310,
        fence_at_ms,
        back_at_ms: None,
        is_clean: true,
    })
}

/// What the Quorum screen sees, with one voter reached or not.
fn quorum(reach: QuorumReachability, from_ms: u64) -> ClusterView {
    let voter = |(broker, reach)| QuorumMemberView::unreported(BrokerId(broker), true, reach);
    let replicas =
        [(1, QuorumReachability::Majority), (2, QuorumReachability::Majority), (3, reach)]
            .map(voter)
            .to_vec();
    let before = QuorumLeaderTerm {
        epoch: 1_010,
        leader: BrokerId(3),
        from_ms: 3_000,
        until_ms: Some(from_ms - 412),
    };
    let terms = vec![
        before,
        QuorumLeaderTerm { epoch: 1_011, leader: BrokerId(1), from_ms, until_ms: None },
    ];
    let quorum = QuorumView { epoch: 1_011, needed: 2, replicas, terms, ..QuorumView::default() };
    let voter_shortage = (reach != QuorumReachability::Majority)
        .then(|| VoterShortage { voters: 3, missing: vec![BrokerId(3)] });
    let health = HealthSummary { voter_shortage, ..HealthSummary::default() };
    ClusterView { quorum: Some(Box::new(quorum)), health, ..healthy_view() }
}

fn with_health(health: HealthSummary) -> ClusterView {
    ClusterView { health, ..healthy_view() }
}

fn records_lost(is_recent: bool) -> Option<LostRecords> {
    let name = PartitionName::new("orders", 0);
    let rule = "acks=1 and the leader died".into();
    Some(LostRecords {
        earlier: 0,
        count: kafkarium_view::Measured::Current(14),
        name,
        by_topic: Vec::new(),
        first_offset: 12_840,
        last_offset: 12_853,
        partitions: Vec::new(),
        rule,
        is_recent,
    })
}

fn diagnosis(
    cause: DiagnosisCause,
    suspect: FaultSuspect,
    symptom: &str,
    summary: &str,
) -> ClusterProblemDiagnosis {
    ClusterProblemDiagnosis {
        cause,
        is_certain: true,
        suspects: vec![suspect],
        symptom: symptom.into(),
        summary: summary.into(),
        details: Vec::new(),
        since_ms: 0,
        separates_isr: false,
    }
}

/// The same for problems of clients.
fn client_cases() -> Vec<(&'static str, ClusterView)> {
    let partition = || PartitionName::new("payments", 2);
    let count = PartitionCount { user: 12, internal: 17 };
    let long_transaction = Some(LongTransaction {
        id: Some("payments-1".into()),
        blocked: Some((partition(), 120)),
        for_ms: Some(41_200).into(),
        state: LongTransactionState::Ongoing { timeout_ms: 60_000, partitions: 3 },
        transaction_count: 1,
    });
    let throttled =
        Some(ThrottledClient { client: "orders-app".into(), throttle_ms: 1_200, client_count: 3 });
    let groups = GroupsWithoutCoordinator {
        group: "orders-app".into(),
        coordinator: BrokerId(2),
        group_count: 4,
    };
    let ahead = CommitBeyondLogEnd {
        group: "orders-app".into(),
        partition: partition(),
        committed: 30,
        log_end: 25,
        partition_count: 1,
    };
    let unreadable = Some(UnreadableRecords {
        partition: partition(),
        count: PartitionCount { user: 1, internal: 0 },
        records: 20,
    });
    let stale_leader = Some(StaleLeader { name: partition(), broker: BrokerId(2), count });

    let none = HealthSummary::default;
    vec![
        ("OPEN TRANSACTION", with_health(HealthSummary { long_transaction, ..none() })),
        ("QUOTA", with_health(HealthSummary { throttled, ..none() })),
        (
            "NO COORDINATOR",
            with_health(HealthSummary { without_coordinator: Some(groups), ..none() }),
        ),
        (
            "OFFSET AHEAD",
            with_health(HealthSummary { commits_beyond_log_end: vec![ahead], ..none() }),
        ),
        ("NOT READABLE", with_health(HealthSummary { unreadable, ..none() })),
        ("ZOMBIE LEADER", with_health(HealthSummary { stale_leader, ..none() })),
    ]
}

fn all_cases() -> impl Iterator<Item = (&'static str, ClusterView)> {
    headline_cases().into_iter().chain(quorum_cases()).chain(client_cases())
}

/// Broker 2 has been down for long, and its partitions have other leaders.
fn one_broker_down() -> ClusterView {
    let mut view = view([BrokerState::Running, BrokerState::Killed, BrokerState::Running]);
    view.totals.missing_copy = 15;
    view.health.last_outage = outage(BrokerState::Killed, 134_000, 3);
    view.health.voter_shortage = Some(VoterShortage { voters: 3, missing: vec![BrokerId(2)] });
    view
}

#[test]
fn the_effects_of_one_fault_are_one_problem() {
    let view = one_broker_down();
    let headline = cluster_headline(&view);
    assert_eq!(assess(&view).len(), 3);
    assert_eq!(
        (&*headline.chip, headline.level, headline.more_count),
        ("BROKER 2 DOWN", HeadlineSeverity::Notice, 0)
    );
    assert_eq!(check_readiness(&assess(&view)), Ok(()));
}

#[test]
fn a_broker_that_is_down_hides_no_worse_problem() {
    let mut view = one_broker_down();
    let slow_disk = FaultSuspect::Disk { broker: BrokerId(3) };
    let client_link = FaultSuspect::ClientLink { broker: BrokerId(1) };
    view.health.diagnoses = vec![
        diagnosis(DiagnosisCause::SlowDisk, slow_disk, "Writes wait.", "Broker 3's disk is slow."),
        diagnosis(
            DiagnosisCause::ClientLinkDown,
            client_link,
            "Clients fail.",
            "Clients do not reach broker 1.",
        ),
    ];

    let headline = cluster_headline(&view);
    assert_eq!(
        (&*headline.chip, headline.level, headline.more_count),
        ("LINK DOWN", HeadlineSeverity::Bad, 2)
    );
    let listed: Vec<String> =
        list_problems(&view).into_iter().map(|(_, summary)| summary).collect();
    assert_eq!(
        listed,
        [
            "Clients do not reach broker 1. Clients fail.",
            "Broker 3's disk is slow. Writes wait.",
            "Broker 2 is down: killed. 15 partitions are under-replicated. Only 2 of 3 voters are up and connected. Bring broker 2 back.",
        ]
    );
    assert_eq!(check_readiness(&assess(&view)), Err("Clients fail.".to_owned()));
}

#[test]
fn a_loss_gives_way_to_an_outage_at_once_and_later_to_every_problem() {
    let chip = |mut view: ClusterView, is_recent| {
        view.health.lost = records_lost(is_recent);
        let headline = cluster_headline(&view);
        (headline.chip, headline.more_count)
    };
    let mut leaderless = with_health(HealthSummary {
        worst: vec![worst(PartitionSeverity::NoLeader, 2)],
        ..HealthSummary::default()
    });
    leaderless.totals.no_leader = 1;

    assert_eq!(chip(leaderless, true), ("NO LEADER".to_owned(), 1));
    assert_eq!(chip(one_broker_down(), true), ("RECORDS LOST".to_owned(), 1));
    assert_eq!(chip(one_broker_down(), false), ("BROKER 2 DOWN".to_owned(), 1));
    assert_eq!(chip(healthy_view(), false), ("RECORDS LOST".to_owned(), 0));
}

#[test]
fn several_brokers_that_are_down_are_all_named() {
    let view = view([BrokerState::Running, BrokerState::Killed, BrokerState::Stopped]);
    let headline = cluster_headline(&view);
    assert_eq!(
        (&*headline.chip, &*headline.to_text()),
        ("2 BROKERS DOWN", "Brokers 2 and 3 are down.")
    );
}

#[test]
fn leaders_are_ready_without_a_controller_until_a_follower_fails() {
    let health = || HealthSummary { no_controller_since_ms: Some(0), ..HealthSummary::default() };
    assert_eq!(check_readiness(&assess(&with_health(health()))), Ok(()));

    let view = ClusterView { health: health(), ..one_broker_down() };
    assert_eq!(check_readiness(&assess(&view)), Err("There is no controller.".to_owned()));
}

/// The same for headlines about the quorum.
fn quorum_cases() -> Vec<(&'static str, ClusterView)> {
    let contest = || QuorumOutage {
        epoch: 1_012,
        voters: 3,
        needed: 2,
        up: 3,
        reachable: 3,
        ..QuorumOutage::default()
    };
    let no_controller_since_ms = Some(3_595_800);
    let contested = |contest| HealthSummary {
        no_controller_since_ms,
        election: Some(contest),
        ..HealthSummary::default()
    };
    let with = |contest| ClusterView { health: contested(contest), ..healthy_view() };
    let cut_off = Some((BrokerId(1), Some(3_600_620)));
    let next = Some((BrokerId(3), 3_600_620));
    let standing = || vec![(BrokerId(3), 1, true)];
    let split = Some(vec![(BrokerId(2), 1), (BrokerId(3), 1)]);
    let mut after_a_cut = quorum(QuorumReachability::Minority, 3_599_900);
    if let Some(quorum) = &mut after_a_cut.quorum {
        quorum.terms[0].until_ms = Some(3_599_900);
    }
    let lost = ClusterView {
        health: contested(QuorumOutage { up: 1, reachable: 1, ..contest() }),
        ..view([BrokerState::Running, BrokerState::Killed, BrokerState::Killed])
    };
    let leaderless = ClusterView {
        totals: PartitionHealthCounts { no_leader: 1_064, ..PartitionHealthCounts::default() },
        ..lost.clone()
    };
    vec![
        ("NO CONTROLLER", lost),
        ("NO CONTROLLER", leaderless),
        ("NO CONTROLLER", with(QuorumOutage { reachable: 1, ..contest() })),
        ("CUT OFF", with(QuorumOutage { cut_off, ..contest() })),
        ("ELECTION", with(QuorumOutage { cut_off, candidates: standing(), ..contest() })),
        ("SPLIT VOTE", with(QuorumOutage { split, next, ..contest() })),
        ("ELECTION", with(QuorumOutage { candidates: standing(), ..contest() })),
        ("ELECTED", quorum(QuorumReachability::Down, 3_599_900)),
        ("ELECTED", after_a_cut),
        ("NO SPARE VOTER", quorum(QuorumReachability::Down, 3_000_000)),
        ("QUORUM", quorum(QuorumReachability::Majority, 3_000_000)),
    ]
}

fn stuck() -> StuckGroup {
    let name = "orders-app".into();
    let partition = PartitionName::new("payments", 2);
    StuckGroup {
        name,
        partition,
        partitions: 5,
        stalled_ms: 42_100,
        behind: 1_214,
        reason: StuckReason::NoCommit,
        diagnosis: None,
    }
}

fn disk_loss(is_permanent: bool) -> DiskRecordLossView {
    let name = PartitionName::new("payments", 2);
    DiskRecordLossView {
        broker: BrokerId(2),
        name,
        from: 12_840,
        until: Some(12_854),
        is_certain: true,
        is_permanent,
    }
}

#[test]
fn only_an_election_is_a_failover() {
    let of = |no_leader, elected| {
        let mut view = view([BrokerState::Running, BrokerState::Killed, BrokerState::Running]);
        view.health.last_outage = outage(BrokerState::Killed, 4_700, elected);
        view.health.worst = vec![worst(PartitionSeverity::NoLeader, 2)];
        view.totals.no_leader = no_leader;
        let headline = cluster_headline(&view);
        format!("{}: {}", headline.chip, headline.to_text())
    };
    assert!(of(5, 0).starts_with(
        "NO LEADER: 5 partitions have no leader. Broker 2 is down: killed. Bring broker 2 back."
    ));
    assert_eq!(
        of(5, 3),
        "FAILOVER: Broker 2 died 4.7 s ago. 5 partitions have no leader. 3 partitions got new leaders in 310 ms. Bring broker 2 back."
    );
}

/// A view for every headline, with its chip.
fn headline_cases() -> Vec<(&'static str, ClusterView)> {
    let with = |health: HealthSummary, totals: PartitionHealthCounts| ClusterView {
        health,
        totals,
        ..healthy_view()
    };
    let totals = |no_leader, stalled, missing_copy| PartitionHealthCounts {
        partitions: 28,
        no_leader,
        stalled,
        missing_copy,
        records_in_per_s: Rate::per_second(9_999),
        ..PartitionHealthCounts::default()
    };
    let none = HealthSummary::default;
    let offline =
        || vec![worst(PartitionSeverity::NoLeader, 2), worst(PartitionSeverity::Stalled, 5)];
    let stalled = || vec![worst(PartitionSeverity::Stalled, 5)];
    let back = |truncated| {
        vec![BrokerCatchUpView {
            broker: BrokerId(2),
            replicas: 12,
            records: 1_022,
            truncated,
            is_fetching: true,
        }]
    };
    let dead = |state, ago, elected| HealthSummary {
        last_outage: outage(state, ago, elected),
        worst: offline(),
        ..none()
    };
    vec![
        ("NO BROKER", view([BrokerState::Killed, BrokerState::Suspended, BrokerState::Stopped])),
        ("STARTING", view([BrokerState::Starting, BrokerState::Starting, BrokerState::Stopped])),
        (
            "RECORDS LOST",
            with(HealthSummary { lost: records_lost(true), ..none() }, totals(0, 0, 0)),
        ),
        (
            "RECORDS LOST",
            with(HealthSummary { disk: Some(disk_loss(true)), ..none() }, totals(0, 0, 0)),
        ),
        (
            "DISK DAMAGED",
            with(HealthSummary { disk: Some(disk_loss(false)), ..none() }, totals(0, 0, 0)),
        ),
        (
            "ELECTION",
            with(
                HealthSummary { no_controller_since_ms: Some(3_599_800), ..none() },
                totals(0, 0, 0),
            ),
        ),
        ("BROKER 2 DOWN", with(dead(BrokerState::Killed, 1_200, 0), totals(14, 3, 0))),
        ("FAILOVER", with(dead(BrokerState::PowerLost, 2_400, 3), totals(1, 1, 5))),
        (
            "BROKER 2 DOWN",
            with(
                HealthSummary { last_outage: outage(BrokerState::Stopped, 134_000, 3), ..none() },
                totals(0, 0, 15),
            ),
        ),
        ("NO LEADER", with(HealthSummary { worst: offline(), ..none() }, totals(14, 1, 0))),
        ("CATCHING UP", with(HealthSummary { catching_up: back(0), ..none() }, totals(0, 0, 5))),
        ("CATCHING UP", with(HealthSummary { catching_up: back(14), ..none() }, totals(0, 0, 5))),
        ("STALLED", with(HealthSummary { worst: stalled(), ..none() }, totals(0, 3, 0))),
        (
            "COMMITS NOTHING",
            with(HealthSummary { stuck: vec![stuck()], ..none() }, totals(0, 0, 28)),
        ),
        ("REASSIGNING", with(none(), PartitionHealthCounts { moving: 1, ..totals(0, 0, 2) })),
        (
            "REASSIGNING",
            with(
                none(),
                PartitionHealthCounts {
                    moving: 1_204,
                    moving_copied: 650_000_000,
                    moving_bytes: 1_000_000_000,
                    ..totals(0, 0, 0)
                },
            ),
        ),
        ("UNDER-REPLICATED", with(none(), totals(0, 0, 28))),
        ("READY", with(HealthSummary { no_topics: true, ..none() }, totals(0, 0, 0))),
        ("HEALTHY", healthy_view()),
    ]
}

/// Every headline has the three lengths that the layout expects, and the most severe one wins.
#[test]
fn every_headline_has_three_lengths() {
    for (chip, view) in all_cases() {
        let headline = cluster_headline(&view);
        assert_eq!(headline.chip, chip);
        for (sentence, most) in headline.variants.iter().zip([55, 95, 135]) {
            let text: String = sentence.iter().map(|(_, text)| text.as_str()).collect();
            let cells = crate::pen::width(&text);
            assert!(cells <= most, "{cells} cells instead of {most}: {text}");
            assert!(!text.trim().is_empty() && !text.contains('!'), "{text}");
        }
    }
}

#[test]
fn a_returned_broker_without_lag_is_not_said_to_fetch_what_it_missed() {
    let returned = BrokerCatchUpView {
        broker: BrokerId(2),
        replicas: 14,
        records: 0,
        truncated: 0,
        is_fetching: true,
    };
    let health = HealthSummary { catching_up: vec![returned], ..HealthSummary::default() };

    let text = cluster_headline(&ClusterView { health, ..healthy_view() }).to_text();
    assert!(text.contains("Broker 2 is back, with 14 replicas outside the ISR."), "{text}");
}

#[test]
fn a_broker_that_was_down_at_attach_has_no_failure_time() {
    let state = BrokerState::Silent { reason: "connection refused".into() };
    let health = HealthSummary { last_outage: outage(state, 1_200, 0), ..HealthSummary::default() };
    let totals = PartitionHealthCounts {
        partitions: 28,
        missing_copy: 15,
        ..PartitionHealthCounts::default()
    };
    let mut view = ClusterView { health, totals, ..healthy_view() };
    view.host.attached = Some(AttachedClusterStatus::default());
    assert!(
        cluster_headline(&view).to_text().contains("1.2 s"),
        "{}",
        cluster_headline(&view).to_text()
    );
    view.host.attached = Some(AttachedClusterStatus {
        silent_from_start: vec![BrokerId(2)],
        ..AttachedClusterStatus::default()
    });
    let headline = cluster_headline(&view);
    assert_eq!(
        (headline.chip.as_str(), headline.subject.clone()),
        ("BROKER 2 DOWN", ExplanationSubject::Broker(BrokerId(2)))
    );
    assert!(
        headline.to_text().ends_with("That began before this console connected."),
        "{}",
        headline.to_text()
    );
    assert!(!headline.to_text().contains("1.2 s"));
}

#[test]
fn the_longest_that_fits_is_shown() {
    let headline = cluster_headline(&healthy_view());
    assert_eq!(headline.longest_fitting(200), &headline.variants[2]);
    assert_eq!(headline.longest_fitting(60), &headline.variants[1]);
    assert_eq!(headline.longest_fitting(3), &headline.variants[0]);
}

#[test]
fn w_explains_the_subject_of_the_headline() {
    let quorum = ExplanationSubject::Quorum;
    let broker = |id| ExplanationSubject::Broker(BrokerId(id));
    let partition = || ExplanationSubject::Partition(PartitionName::new("payments", 2));
    for (chip, view) in all_cases() {
        let about = cluster_headline(&view).subject;
        let expected = match chip {
            "NO BROKER" | "STARTING" => broker(broker_id_of(&about)),
            "BROKER 2 DOWN" | "FAILOVER" => broker(2),
            "NO LEADER" | "STALLED" | "NOT READABLE" | "ZOMBIE LEADER" => partition(),
            "COMMITS NOTHING" | "NO COORDINATOR" | "OFFSET AHEAD" => {
                ExplanationSubject::Group("orders-app".into())
            }
            "OPEN TRANSACTION" => ExplanationSubject::Transaction("payments-1".into()),
            "NO SPARE VOTER" => broker(3),
            "ELECTION" | "SPLIT VOTE" | "NO CONTROLLER" | "CUT OFF" | "ELECTED" | "QUORUM" => {
                quorum.clone()
            }
            _ => ExplanationSubject::Headline,
        };
        assert_eq!(about, expected, "{chip}");
    }
    let fault = kafkarium_view::ActiveFault {
        ids: Vec::new(),
        kind: kafkarium_faults::FaultKind::ClockSkew,
        label: "+5 s".into(),
        badges: Vec::new(),
        text: "clock of 2 +5 s".into(),
        since_ms: 0,
        undo: "clock skew 2 +0s".into(),
        process: None,
        consumer: None,
        links: Vec::new(),
    };
    assert_eq!(
        cluster_headline(&ClusterView { faults: vec![fault], ..healthy_view() }).to_text(),
        cluster_headline(&healthy_view()).to_text(),
        "a fault without a symptom has no headline"
    );
}

fn broker_id_of(about: &ExplanationSubject) -> i32 {
    if let ExplanationSubject::Broker(id) = about { id.0 } else { -1 }
}

/// The broker would stop at once.
#[test]
fn a_broker_whose_disk_is_full_is_not_offered_a_start() {
    let crashed = BrokerState::Crashed { message: "no space left".into() };
    let mut view = view([BrokerState::Running, crashed.clone(), BrokerState::Running]);
    view.health.last_outage = outage(crashed, 134_000, 3);
    let keys = |view: &ClusterView| {
        cluster_headline(view)
            .variants
            .map(|sentence| sentence.last().expect("keys").1.trim().to_owned())
    };
    assert_eq!(keys(&view), ["Type :start 2."; 3]);
    let chip = kafkarium_view::FaultBadge {
        kind: kafkarium_view::FaultGlyphKind::Disk,
        text: "full".into(),
    };
    view.brokers[1].faults.push(chip);
    assert_eq!(keys(&view), ["H heals its disk."; 3]);
}

#[test]
fn a_dead_broker_comes_before_a_stuck_consumer() {
    let mut view = view([BrokerState::Running, BrokerState::Stopped, BrokerState::Running]);
    view.health.last_outage = outage(BrokerState::Stopped, 134_000, 3);
    view.health.stuck = vec![stuck()];

    let headline = cluster_headline(&view);
    assert_eq!((broker_id_of(&headline.subject), headline.more_count), (2, 1));
}
