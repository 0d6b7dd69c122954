//! Tests every headline in its three lengths, and what `w` explains of it.

use super::*;
use kafkarium_view::{
    AttachedClusterStatus, BrokerCard, BrokerId, DiskRecordLossView, GroupsScreenData, HealthSummary, LostRecords,
    OpenTransaction, PartitionHealthCounts, PartitionName, QuorumLeaderTerm, QuorumMemberView, QuorumOutage,
    QuorumReachability, QuorumRoleView, QuorumView, StuckGroup, TransactionRow,
};

fn card(id: i32, state: BrokerState) -> BrokerCard {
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
        records_in_per_s: 0,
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
        records_in_per_s: 3_412,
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
    let candidates = kafkarium_view::LeaderCandidates { eligible: vec![BrokerId(broker)], ..Default::default() };
    UnhealthyPartition { name, severity, since_ms: 3_597_900, waits_for, candidates }
}

fn outage(state: BrokerState, ago_ms: u64, elected: u32) -> Option<OutageSummary> {
    let at_ms = 3_600_000 - ago_ms;
    let fence_at_ms = (ago_ms < 2_000).then_some(at_ms + 2_000);
    Some(OutageSummary {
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
        [(1, QuorumReachability::Majority), (2, QuorumReachability::Majority), (3, reach)].map(voter).to_vec();
    let before = QuorumLeaderTerm { epoch: 1_010, leader: BrokerId(3), from_ms: 3_000, until_ms: Some(from_ms - 412) };
    let terms = vec![before, QuorumLeaderTerm { epoch: 1_011, leader: BrokerId(1), from_ms, until_ms: None }];
    let quorum = QuorumView { epoch: 1_011, needed: 2, replicas, terms, ..QuorumView::default() };
    ClusterView { quorum: Some(Box::new(quorum)), ..healthy_view() }
}

/// The view of the Groups screen with a transaction that stays open.
fn open_transaction_view() -> ClusterView {
    let open = OpenTransaction { for_ms: 41_200, timeout_ms: 60_000, partitions: 3, is_ending: false };
    let row = TransactionRow { id: "payments-1".into(), coordinator: BrokerId(3), open: Some(open) };
    ClusterView {
        groups: Some(GroupsScreenData { transactions: vec![row], ..GroupsScreenData::default() }),
        ..healthy_view()
    }
}

/// The same for headlines about the quorum.
fn quorum_cases() -> Vec<(&'static str, ClusterView)> {
    let contest =
        || QuorumOutage { epoch: 1_012, voters: 3, needed: 2, up: 3, reachable: 3, ..QuorumOutage::default() };
    let no_controller_since_ms = Some(3_595_800);
    let contested =
        |contest| HealthSummary { no_controller_since_ms, election: Some(contest), ..HealthSummary::default() };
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
    StuckGroup { name, partition, partitions: 5, stalled_ms: 42_100, behind: 1_214 }
}

fn disk_loss(is_permanent: bool) -> DiskRecordLossView {
    let name = PartitionName::new("payments", 2);
    DiskRecordLossView { broker: BrokerId(2), name, from: 12_840, until: Some(12_854), is_certain: true, is_permanent }
}

#[test]
fn before_any_election_the_headline_counts_leaderless_partitions() {
    let of = |no_leader, elected| {
        let worst = vec![worst(PartitionSeverity::NoLeader, 2)];
        let health = HealthSummary {
            last_outage: outage(BrokerState::Killed, 4_700, elected),
            worst,
            ..HealthSummary::default()
        };
        let totals = PartitionHealthCounts { partitions: 28, no_leader, ..PartitionHealthCounts::default() };
        let view = ClusterView { health, totals, ..healthy_view() };
        let [_, _, long] = failover_headline(&view, view.health.last_outage.as_ref().expect("a loss")).variants;
        long.iter().map(|(_, text)| &**text).collect::<String>().trim_end().to_owned()
    };
    assert_eq!(of(5, 0), "Broker 2 died 4.7 s ago. 5 partitions have no leader.");
    assert_eq!(of(1, 0), "Broker 2 died 4.7 s ago. payments-2 has no leader: only 2 had every record.");
    assert!(of(1, 3).ends_with("payments-2 has none: only 2 had every record."));
}

/// A view for every headline, with its chip.
fn headline_cases() -> Vec<(&'static str, ClusterView)> {
    let with = |health: HealthSummary, totals: PartitionHealthCounts| ClusterView { health, totals, ..healthy_view() };
    let totals = |no_leader, stalled, missing_copy| PartitionHealthCounts {
        partitions: 28,
        no_leader,
        stalled,
        missing_copy,
        records_in_per_s: 9_999,
        ..PartitionHealthCounts::default()
    };
    let none = HealthSummary::default;
    let offline = || vec![worst(PartitionSeverity::NoLeader, 2), worst(PartitionSeverity::Stalled, 5)];
    let stalled = || vec![worst(PartitionSeverity::Stalled, 5)];
    let lost = LostRecords {
        count: 14,
        name: PartitionName::new("orders", 0),
        first_offset: 12_840,
        last_offset: 12_853,
        rule: "acks=1 and the leader died".into(),
    };
    let back = |truncated| vec![BrokerCatchUpView { broker: BrokerId(2), replicas: 12, records: 1_022, truncated }];
    let dead =
        |state, ago, elected| HealthSummary { last_outage: outage(state, ago, elected), worst: offline(), ..none() };
    vec![
        ("NO BROKER", view([BrokerState::Killed, BrokerState::Suspended, BrokerState::Stopped])),
        ("STARTING", view([BrokerState::Starting, BrokerState::Starting, BrokerState::Stopped])),
        ("RECORDS LOST", with(HealthSummary { lost: Some(lost), ..none() }, totals(0, 0, 0))),
        ("RECORDS LOST", with(HealthSummary { disk: Some(disk_loss(true)), ..none() }, totals(0, 0, 0))),
        ("DISK DAMAGED", with(HealthSummary { disk: Some(disk_loss(false)), ..none() }, totals(0, 0, 0))),
        ("ELECTION", with(HealthSummary { no_controller_since_ms: Some(3_599_800), ..none() }, totals(0, 0, 0))),
        ("BROKER 2 DOWN", with(dead(BrokerState::Killed, 1_200, 0), totals(14, 3, 0))),
        ("FAILOVER", with(dead(BrokerState::PowerLost, 2_400, 3), totals(1, 1, 5))),
        ("FAILOVER", with(dead(BrokerState::Suspended, 2_400, 0), totals(1, 1, 5))),
        ("BROKER 2 DOWN", with(dead(BrokerState::Suspended, 134_000, 3), totals(1, 1, 15))),
        (
            "BROKER 2 DOWN",
            with(HealthSummary { last_outage: outage(BrokerState::Stopped, 134_000, 3), ..none() }, totals(0, 0, 15)),
        ),
        ("NO LEADER", with(HealthSummary { worst: offline(), ..none() }, totals(14, 1, 0))),
        ("CATCHING UP", with(HealthSummary { catching_up: back(0), ..none() }, totals(0, 0, 5))),
        ("CATCHING UP", with(HealthSummary { catching_up: back(14), ..none() }, totals(0, 0, 5))),
        ("STALLED", with(HealthSummary { worst: stalled(), ..none() }, totals(0, 3, 0))),
        ("COMMITS NOTHING", with(HealthSummary { stuck: Some(stuck()), ..none() }, totals(0, 0, 28))),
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
        ("OPEN TRANSACTION", open_transaction_view()),
        ("HEALTHY", healthy_view()),
    ]
}

/// Every headline has the three lengths that the layout expects, and the most severe one wins.
#[test]
fn every_headline_has_three_lengths() {
    for (chip, view) in headline_cases().into_iter().chain(quorum_cases()) {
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
fn a_broker_that_was_down_at_attach_has_no_failure_time() {
    let state = BrokerState::Silent { reason: "connection refused".into() };
    let health = HealthSummary { last_outage: outage(state, 1_200, 0), ..HealthSummary::default() };
    let totals = PartitionHealthCounts { partitions: 28, missing_copy: 15, ..PartitionHealthCounts::default() };
    let mut view = ClusterView { health, totals, ..healthy_view() };
    view.host.attached = Some(AttachedClusterStatus::default());
    assert!(cluster_headline(&view).to_text().contains("1.2 s"), "{}", cluster_headline(&view).to_text());
    view.host.attached =
        Some(AttachedClusterStatus { silent_from_start: vec![BrokerId(2)], ..AttachedClusterStatus::default() });
    let headline = cluster_headline(&view);
    assert_eq!(
        (headline.chip.as_str(), headline.subject.clone()),
        ("BROKER 2 DOWN", ExplanationSubject::Broker(BrokerId(2)))
    );
    assert!(
        headline.to_text().starts_with("Broker 2 does not answer. No response since this console connected"),
        "{}",
        headline.to_text()
    );
    assert!(!headline.to_text().contains("1.2 s"));
}

#[test]
fn partitions_with_consumer_lag_are_not_called_readable() {
    let totals = PartitionHealthCounts {
        partitions: 28,
        missing_copy: 3,
        records_in_per_s: 100,
        ..PartitionHealthCounts::default()
    };
    let text = |readable| {
        let ledger = Some(kafkarium_view::LedgerView { acked: 9_000, readable, ..Default::default() });
        cluster_headline(&ClusterView { totals, ledger, ..healthy_view() }).to_text()
    };
    assert!(text(8_900).contains("written and read"), "{}", text(8_900));
    assert!(text(4_000).ends_with("consumers have a lag of 5,000 records."), "{}", text(4_000));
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
    for (chip, view) in headline_cases().into_iter().chain(quorum_cases()) {
        let about = cluster_headline(&view).subject;
        let expected = match chip {
            "NO BROKER" | "STARTING" => broker(broker_id_of(&about)),
            "BROKER 2 DOWN" | "FAILOVER" => broker(2),
            "NO LEADER" | "STALLED" => partition(),
            "COMMITS NOTHING" => ExplanationSubject::Group("orders-app".into()),
            "OPEN TRANSACTION" => ExplanationSubject::Transaction("payments-1".into()),
            "NO SPARE VOTER" => broker(3),
            "ELECTION" | "SPLIT VOTE" | "NO CONTROLLER" | "CUT OFF" | "ELECTED" | "QUORUM" => quorum.clone(),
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
        cluster_headline(view).variants.map(|sentence| sentence.last().expect("keys").1.trim().to_owned())
    };
    assert_eq!(keys(&view), ["R starts it."; 3]);
    let chip = kafkarium_view::FaultBadge { kind: kafkarium_view::FaultGlyphKind::Disk, text: "full".into() };
    view.brokers[1].faults.push(chip);
    assert_eq!(keys(&view), ["H heals its disk."; 3]);
}
