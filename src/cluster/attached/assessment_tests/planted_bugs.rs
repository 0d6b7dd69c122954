//! Bugs for a console: constant answers, omissions and wrong values. Each names the kind of mistake
//! that the rule has to report.

use kafkarium_sim::assessment::{ConsoleOutput, PlantedConsoleBug};
use kafkarium_view::assessment::{Finding, Problem, Remedy};
use kafkarium_view::{
    AttachedClusterDataKind, BrokerCatchUpView, BrokerId, BrokerState, DiagnosisCause,
    FaultSuspect, GroupRow, GroupState, Measured, PartitionName, PredictedOutcome,
    ReplicaSyncStatus, ReplicaView, SceneRecordState, StuckGroup, StuckReason, TimelineEventKind,
};

const fn bug(
    name: &'static str,
    found_as: &'static str,
    apply: fn(&mut ConsoleOutput),
) -> PlantedConsoleBug {
    PlantedConsoleBug { name, found_as, apply }
}

/// Bugs that show on either console while a broker is down, and a group reads.
pub(super) const OF_ANY_CONSOLE: &[PlantedConsoleBug] = &[
    bug("always healthy", "missing node_down", |output| output.findings.clear()),
    bug("always unknown", "not_observed", say_unknown),
    bug("only unknown", "missing under_replicated", say_unknown),
    bug("always no broker", "no_broker", |output| {
        let problem = Problem::NoBroker { starting: 0, last: None };
        output.findings = vec![Finding { is_certain: false, ..problem.into() }];
    }),
    bug("always no response", "no_response", |output| {
        output.findings = vec![Problem::NoResponse.into()]
    }),
    bug("no values, and no finding says why", "mark of old values", |output| {
        output
            .view
            .host
            .attached
            .get_or_insert_default()
            .connection_errors
            .push(Default::default());
    }),
    bug("no brokers", "missing broker", |output| output.view.brokers.clear()),
    bug("every broker runs", "broker state", |output| {
        output.view.brokers.iter_mut().for_each(|card| card.state = BrokerState::Running);
    }),
    bug("every partition is in sync", "count of partitions", |output| {
        output.view.totals.all_in_sync = output.view.totals.partitions;
    }),
    bug("the first replica always leads", "leader", |output| {
        output
            .view
            .rows
            .rows
            .iter_mut()
            .for_each(|row| row.leader = row.replicas.first().map(|one| one.broker));
    }),
    bug("every replica is in the ISR", "ISR", |output| {
        output
            .view
            .rows
            .rows
            .iter_mut()
            .for_each(|row| row.isr = row.replicas.iter().map(|one| one.broker).collect());
    }),
    bug("every replica is in sync", "replica state", |output| {
        replicas(output).for_each(|replica| replica.role = ReplicaSyncStatus::InSync);
    }),
    bug("a dead replica counts as in sync", "count in sync", |output| {
        for replica in replicas(output).filter(|replica| !replica.role.is_running()) {
            replica.role = ReplicaSyncStatus::InSync;
            replica.in_isr = true;
        }
    }),
    bug("a log end one too high", "log end", |output| {
        replicas(output).for_each(|replica| replica.log_end = replica.log_end.map(|end| end + 1));
    }),
    bug("a follower with records of its own", "divergence", truncate_followers),
    bug("a lag beyond the log", "lag of a group", |output| {
        group_rows(output).for_each(|row| row.lag = Measured::Current(1_000_000));
    }),
    bug("a lag that is older than the cluster", "age of a lag", |output| {
        let age_ms = output.view.at_ms + 10_000;
        let summaries = output.view.group_summaries.iter_mut().flat_map(|groups| &mut groups.rows);
        summaries.for_each(|summary| summary.age_ms = Measured::Current(age_ms));
    }),
    bug("every group is empty", "group state", |output| {
        group_rows(output).for_each(|row| row.state = GroupState::Empty);
    }),
    bug("events are early", "time of an event", |output| {
        for event in output
            .view
            .timeline
            .events
            .iter_mut()
            .filter(|event| event.kind == TimelineEventKind::BrokerDied)
        {
            event.at_ms /= 2;
            event.since_ms = Some(event.at_ms);
        }
    }),
    bug("a stuck group that commits", "group_stuck", |output| {
        let partition = PartitionName::new("orders", 0);
        let stuck = StuckGroup {
            reason: StuckReason::NoCommit,
            name: "billing".into(),
            partition,
            partitions: 1,
            stalled_ms: 54_000,
            behind: 1,
            diagnosis: None,
        };
        output.findings.push(Problem::GroupStuck(stuck).into());
    }),
];

/// Bugs that show in the failover of a hosted cluster.
pub(super) const OF_FAILOVER: &[PlantedConsoleBug] = &[
    bug("previews ignore the quorum", "preview", |output| {
        for outcome in output.preview.iter_mut().flat_map(|preview| &mut preview.outcomes) {
            if let PredictedOutcome::NoLeader(names) = outcome {
                *outcome = PredictedOutcome::NewLeaders(std::mem::take(names));
            }
        }
    }),
    bug("no no_broker", "missing no_broker", |output| omit(output, "no_broker")),
    bug("no no_controller", "missing no_controller", |output| omit(output, "no_controller")),
    bug("no not_serving", "missing not_serving", |output| omit(output, "not_serving")),
    bug("no no_leader", "missing no_leader", |output| omit(output, "no_leader")),
    bug("no stale_leader", "missing stale_leader", |output| omit(output, "stale_leader")),
    bug("no records_lost", "missing records_lost", |output| omit(output, "records_lost")),
    bug("no unreadable_records", "missing unreadable_records", |output| {
        omit(output, "unreadable_records")
    }),
    bug("no no_coordinator", "missing no_coordinator", |output| omit(output, "no_coordinator")),
    bug("no no_spare_voter", "missing no_spare_voter", |output| omit(output, "no_spare_voter")),
    bug("no refused writes", "missing refused writes", |output| {
        omit_cause(output, DiagnosisCause::NotEnoughReplicas)
    }),
    bug("no rows", "missing rows", |output| output.view.rows.rows.clear()),
    bug("no log ends", "missing log end", |output| {
        replicas(output).for_each(|replica| replica.log_end = None)
    }),
    bug("no high watermarks", "missing high watermark", |output| {
        output.view.rows.rows.iter_mut().for_each(|row| row.high_watermark = None);
    }),
    bug("no outages", "missing outage", |output| output.view.timeline.events.clear()),
    bug("no divergence", "missing divergence", |output| {
        replicas(output).for_each(|replica| replica.to_truncate = 0);
        let of_scene = output
            .view
            .scene
            .iter_mut()
            .flat_map(|scene| &mut scene.partitions)
            .map(|(one, _)| one);
        let details = output.view.partition_detail.as_deref_mut().into_iter().chain(of_scene);
        details
            .flat_map(|detail| &mut detail.replicas)
            .for_each(|replica| replica.diverges_at = None);
    }),
    bug("no replica lags", "replica lag", |output| {
        replicas(output).for_each(|replica| replica.behind = 0)
    }),
    bug("a zombie catches up", "replica state", |output| {
        let zombies = replicas(output).filter(|replica| replica.to_truncate > 0 && !replica.in_isr);
        zombies.for_each(|replica| replica.role = ReplicaSyncStatus::CatchingUp);
    }),
    bug("a follower will drop records", "predicted truncation", truncate_followers),
    bug("a leader that was cut off has died", "cause of a loss", |output| {
        for finding in &mut output.findings {
            if let Problem::RecordsLost(lost) = &mut finding.problem {
                lost.rule = "acks=1 and the leader died".to_owned();
            }
        }
    }),
    bug("a cut link is dated before it began", "time in an explanation", |output| {
        let steps =
            output.view.explanation.iter_mut().flat_map(|explanation| &mut explanation.steps);
        steps
            .filter(|step| step.kind == TimelineEventKind::LinkCut)
            .for_each(|step| step.at_ms = 0);
    }),
    bug("a healthy link is at fault", "diagnosed", |output| {
        for finding in &mut output.findings {
            if let Problem::Diagnosed(diagnosis) = &mut finding.problem {
                diagnosis.suspects.push(FaultSuspect::link(BrokerId(2), BrokerId(3)));
            }
        }
    }),
    bug("a broker catches up without a leader", "catching_up", |output| {
        let catching_up = BrokerCatchUpView {
            broker: BrokerId(2),
            replicas: 1,
            records: 0,
            truncated: 0,
            is_fetching: true,
        };
        output.findings.push(Problem::CatchingUp(catching_up).into());
    }),
    bug("internal partitions count as the users'", "no_leader", |output| {
        for finding in &mut output.findings {
            if let Problem::NoLeader { count, .. } = &mut finding.problem {
                count.user += count.internal;
            }
        }
    }),
    bug("waiting starts a broker", "remedy", |output| {
        let first = output
            .findings
            .iter()
            .find(|one| matches!(one.problem, Problem::NodeDown { .. }))
            .cloned();
        output.findings =
            first.map(|finding| Finding { remedy: Remedy::Wait, ..finding }).into_iter().collect();
    }),
    bug("the scene draws every record as diverged", "cell of the scene", |output| {
        output.scene.iter_mut().for_each(|cell| cell.state = SceneRecordState::Diverged);
    }),
];

/// Bugs that show while the clients of a hosted cluster have problems.
pub(super) const OF_CLIENTS: &[PlantedConsoleBug] = &[
    bug("no group_lag", "missing group_lag", |output| {
        omit(output, "group_lag");
        omit(output, "group_stuck");
    }),
    bug("no open_transaction", "missing open_transaction", |output| {
        omit(output, "open_transaction")
    }),
    bug("no commit_beyond_log_end", "missing commit_beyond_log_end", |output| {
        omit(output, "commit_beyond_log_end")
    }),
    bug("no groups", "missing group", |output| {
        output.view.groups = None;
        output.view.group_summaries = None;
    }),
    bug("no lags", "missing lag of a group", |output| {
        group_rows(output).for_each(|row| row.lag = Measured::Unknown)
    }),
    bug("every lag is 0", "lag of a group", |output| {
        group_rows(output).for_each(|row| row.lag = Measured::Current(0))
    }),
    bug("every lag is young", "age of a lag", |output| {
        let summaries = output.view.group_summaries.iter_mut().flat_map(|groups| &mut groups.rows);
        summaries.for_each(|summary| summary.age_ms = summary.age_ms.value().map(|_| 2_000).into());
    }),
];

/// Bugs that show while links are cut.
pub(super) const OF_LINKS: &[PlantedConsoleBug] = &[
    bug("no faulty link", "missing faulty link", |output| {
        output.findings.retain(|finding| finding.any_diagnosis().is_none());
    }),
    bug("no reassigning", "missing reassigning", |output| omit(output, "reassigning")),
];

pub(super) const SILENT_CLIENT_LINKS: PlantedConsoleBug =
    bug("healthy while producers wait", "missing cause of a waiting producer", |output| {
        output.findings.clear()
    });

fn say_unknown(output: &mut ConsoleOutput) {
    output.findings = vec![Problem::NotObserved(AttachedClusterDataKind::Quorum).into()];
}

fn omit(output: &mut ConsoleOutput, kind: &str) {
    output.findings.retain(|finding| finding.kind() != kind);
}

fn omit_cause(output: &mut ConsoleOutput, cause: DiagnosisCause) {
    output
        .findings
        .retain(|finding| finding.any_diagnosis().is_none_or(|diagnosis| diagnosis.cause != cause));
}

fn truncate_followers(output: &mut ConsoleOutput) {
    let followers = replicas(output).filter(|replica| replica.role == ReplicaSyncStatus::InSync);
    followers
        .filter(|replica| replica.log_end > Some(5))
        .for_each(|replica| replica.to_truncate = 5);
}

fn replicas(output: &mut ConsoleOutput) -> impl Iterator<Item = &mut ReplicaView> {
    output.view.rows.rows.iter_mut().flat_map(|row| &mut row.replicas)
}

fn group_rows(output: &mut ConsoleOutput) -> impl Iterator<Item = &mut GroupRow> {
    let summaries = output.view.group_summaries.iter_mut().flat_map(|groups| &mut groups.rows);
    output
        .view
        .groups
        .iter_mut()
        .flat_map(|groups| &mut groups.rows)
        .chain(summaries.map(|summary| &mut summary.row))
}
