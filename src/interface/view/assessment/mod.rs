//! The one assessment of a cluster: [`assess`] turns the observations in a view into ranked
//! findings, on every host.
//!
//! Invariants: it never reads the injected faults. Missing evidence is a finding, so only an empty
//! list means healthy. The simulator checks the findings against the truth
//! (`cluster/sim/assessment`).
//!
//! Not here: measuring disks, links and lags (`observation/diagnosis`), and the lengths of a
//! headline (`tui`).

mod finding;
mod groups;
mod rank;
mod readiness;
mod sentences;

pub use finding::{Finding, FindingLevel, Problem, Remedy};
pub use groups::{FindingGroup, describe_root_cause, group_findings, nodes_down_with, root_cause};
pub use rank::RECENT_LOSS_MS;
pub use readiness::check_readiness;
pub use sentences::format_nodes;

use crate::{
    AttachedClusterDataKind, BrokerCard, BrokerId, BrokerState, ClusterProblemDiagnosis,
    ClusterView, DiagnosisCause as Cause, GroupDetail, GroupState, GroupsWithoutCoordinator,
    NodeName, PartitionSeverity, QuorumRoleView, StuckGroup, UnhealthyPartition,
};

/// The controller has elected a replica that returns within this time, if it ever does, in
/// milliseconds.
const ELECTION_MS: u64 = 2_000;

/// Every problem of a cluster, ranked by its present harm to clients.
pub fn assess(view: &ClusterView) -> Vec<Finding> {
    if view.host.attached.as_ref().is_some_and(|attached| !attached.connection_errors.is_empty()) {
        // Every other observation is old.
        return vec![Problem::NoResponse.into()];
    }
    if is_connecting(view) {
        return vec![Problem::Connecting.into()];
    }

    let no_controller = no_controller(view);
    let mut found: Vec<Finding> = no_broker(view).into_iter().collect();
    found.extend(view.verdict.broken.clone().map(|broken| Problem::RuleBroken(broken).into()));
    found.extend(losses(view));
    found.extend(diagnosed(view));
    found.extend(node_problems(view, no_controller.as_ref()));
    found.extend(partition_problems(view, no_controller.as_ref()));
    found.extend(client_problems(view));
    found.extend(no_controller);
    found.extend(missing_evidence(view).map(|kind| Problem::NotObserved(kind).into()));

    rank::sort_by_harm(&mut found, view);
    found
}

/// Whether no broker of an attached cluster has answered, and one may still do so.
fn is_connecting(view: &ClusterView) -> bool {
    let is_awaited = |card: &BrokerCard| card.state == BrokerState::Starting;
    view.host.attached.is_some()
        && !view.brokers.iter().any(|card| card.state.is_responsive())
        && (view.brokers.is_empty() || view.brokers.iter().any(is_awaited))
}

/// The findings as the console words them: about internal partitions only where no others have the
/// same problem.
pub fn without_internal_partitions(findings: Vec<Finding>) -> Vec<Finding> {
    let leaderless = |finding: &Finding| match &finding.problem {
        Problem::NoLeader { partition, .. } => Some(partition.name.is_internal()),
        _ => None,
    };
    let affects_users = findings.iter().any(|finding| leaderless(finding) == Some(false));

    let shown = findings
        .into_iter()
        .filter(|finding| !(affects_users && leaderless(finding) == Some(true)));
    shown.map(Finding::shortened).collect()
}

/// The diagnoses that are problems of their own. The others belong to the finding about a node or a
/// partition.
fn diagnosed(view: &ClusterView) -> impl Iterator<Item = Finding> {
    let is_own_problem = |cause: Cause| {
        cause.is_of_replication()
            || cause.is_of_clients()
            || matches!(
                cause,
                Cause::DiskFull | Cause::ClientLinkDown | Cause::NotEnoughReplicas | Cause::Paused
            )
    };

    // A broker that has ended because of its disk has a finding of its own.
    let is_of_log_dir = |one: &ClusterProblemDiagnosis| {
        one.cause == Cause::DiskFailed
            && view
                .brokers
                .iter()
                .any(|card| card.state.is_responsive() && one.involves_broker(card.id))
    };

    view.health
        .diagnoses
        .iter()
        .filter(move |one| is_own_problem(one.cause) || is_of_log_dir(one))
        .map(|one| {
            let finding = Finding::from(Problem::Diagnosed(one.clone()));
            match one.cause {
                Cause::NotEnoughReplicas => {
                    finding.awaiting(view.health.missing_for_min_isr.clone())
                }
                _ => finding,
            }
        })
}

/// The problems of brokers and of the quorum's voters.
fn node_problems(view: &ClusterView, no_controller: Option<&Finding>) -> Vec<Finding> {
    let mut found = nodes_down(view, &view.brokers);
    found.extend(not_serving(view));
    found.extend(catching_up(view));

    // Only the active controller of an attached cluster reports the others.
    let is_active =
        |card: &BrokerCard| card.quorum == QuorumRoleView::Controller && card.state.is_responsive();
    if view.host.attached.is_none() || (no_controller.is_none() && view.nodes().any(is_active)) {
        found.extend(nodes_down(view, &view.controllers));
    }

    if let Some(shortage) = &view.health.voter_shortage
        && no_controller.is_none()
    {
        let finding = Finding::from(Problem::NoSpareVoter(shortage.clone()))
            .awaiting(shortage.missing.clone());
        found.push(Finding { is_certain: view.host.attached.is_none(), ..finding });
    }
    found
}

/// The problems of leaders, high watermarks and ISRs.
fn partition_problems(view: &ClusterView, no_controller: Option<&Finding>) -> Vec<Finding> {
    let health = &view.health;
    let mut found: Vec<Finding> = leaderless(view, no_controller).collect();
    if let Some(stale) = &health.stale_leader {
        found.push(Finding::from(Problem::StaleLeader(stale.clone())).awaiting(vec![stale.broker]));
    }

    found.extend(stalled(view));
    found.extend(
        health.unreadable.clone().map(|unreadable| Problem::UnreadableRecords(unreadable).into()),
    );
    found.extend(under_replicated(view));
    if view.totals.moving > 0 && no_controller.is_none() {
        let blocked = health.blocked_move.clone();
        let awaited = blocked.iter().map(|blocked| blocked.broker).collect();
        let problem = Problem::Reassigning { count: view.totals.moving, blocked };
        found.push(Finding::from(problem).awaiting(awaited));
    }
    found
}

/// The problems of groups, transactions and quotas.
fn client_problems(view: &ClusterView) -> Vec<Finding> {
    let health = &view.health;
    let mut problems: Vec<Problem> =
        health.lagging.iter().cloned().map(Problem::GroupLag).collect();
    problems.extend(stuck_groups(view).into_iter().map(Problem::GroupStuck));
    problems.extend(health.commits_beyond_log_end.iter().cloned().map(Problem::CommitBeyondLogEnd));
    problems.extend(health.long_transaction.clone().map(Problem::OpenTransaction));
    problems.extend(health.throttled.clone().map(Problem::Throttled));
    let is_simulated = view.host.can.step;
    for (group, records) in health.awaiting_commit.iter().cloned() {
        problems.push(Problem::CommitIntervalUnknown { group, records, is_simulated });
    }

    let mut found: Vec<Finding> = problems.into_iter().map(Finding::from).collect();
    found.extend(bottleneck(view));
    found.extend(no_coordinator(view));
    found
}

fn selected_group(view: &ClusterView) -> Option<&GroupDetail> {
    view.groups.as_ref()?.detail.as_deref()
}

/// The groups that make no progress, with the selected one. The diagnosis of a lag says more, so it
/// replaces this finding.
fn stuck_groups(view: &ClusterView) -> Vec<StuckGroup> {
    let health = &view.health;
    let is_listed = |selected: &StuckGroup| {
        health.stuck.iter().any(|stuck| stuck.name == selected.name)
            || health.lagging.iter().any(|lagging| lagging.group == selected.name)
    };
    let selected = selected_group(view).and_then(|group| group.stuck_summary(view.at_ms));
    health.stuck.iter().cloned().chain(selected.filter(|one| !is_listed(one))).collect()
}

/// The groups without a coordinator. It names the selected group if that is one of them.
fn no_coordinator(view: &ClusterView) -> Option<Finding> {
    let all = view.health.without_coordinator.as_ref();
    let groups = match selected_group(view).filter(|group| group.state == GroupState::NoCoordinator)
    {
        Some(selected) => GroupsWithoutCoordinator {
            group: selected.name.clone(),
            coordinator: selected.coordinator,
            group_count: all.map_or(1, |all| all.group_count),
        },
        None => all?.clone(),
    };

    let coordinator = groups.coordinator;
    if view.health.is_only_silent(coordinator) {
        return None;
    }
    let finding = Finding::from(Problem::NoCoordinator(groups)).awaiting(vec![coordinator]);
    Some(Finding { is_certain: view.host.attached.is_none(), ..finding })
}

/// The slowest application of the pipelines, if the view has them.
fn bottleneck(view: &ClusterView) -> Option<Finding> {
    let pipelines = view.pipelines_for_findings()?;
    let bottleneck = pipelines.bottleneck.clone()?;
    let groups = pipelines.application(&bottleneck.application)?.groups.clone();
    Some(Problem::Bottleneck { bottleneck, groups }.into())
}

fn find_diagnosis(
    view: &ClusterView,
    is_wanted: impl Fn(&ClusterProblemDiagnosis) -> bool,
) -> Option<ClusterProblemDiagnosis> {
    view.health.diagnoses.iter().find(|one| is_wanted(one)).cloned()
}

fn worst(
    view: &ClusterView,
    severity: PartitionSeverity,
) -> impl Iterator<Item = &UnhealthyPartition> {
    view.health.worst.iter().filter(move |partition| partition.severity == severity)
}

fn is_down(card: &BrokerCard) -> bool {
    card.state.is_dead() || card.state == BrokerState::Suspended
}

/// Those of these nodes that are down, or shut down.
fn down_among(view: &ClusterView, ids: &[BrokerId]) -> Vec<NodeName> {
    ids.iter()
        .filter(|id| !view.health.is_only_silent(**id))
        .filter(|id| {
            view.node(**id).is_none_or(|card| is_down(card) || card.state == BrokerState::Stopping)
        })
        .map(|id| view.node_name(*id))
        .collect()
}

fn no_broker(view: &ClusterView) -> Option<Finding> {
    if !view.health.lacks_serving_broker
        && view.brokers.iter().any(|card| card.state.is_responsive())
    {
        return None;
    }

    let is_starting = |card: &&BrokerCard| card.state == BrokerState::Starting;
    let starting = view.brokers.iter().filter(is_starting).count();
    let last = view
        .brokers
        .iter()
        .find(is_starting)
        .or_else(|| view.brokers.iter().max_by_key(|card| card.since_ms));
    let problem = Problem::NoBroker { starting, last: last.map(|card| view.node_name(card.id)) };

    // An attached console cannot tell a broker that starts from one that it has not asked yet.
    Some(Finding {
        is_certain: view.host.attached.is_none(),
        cause: no_controller(view).map(Box::new),
        ..problem.into()
    })
}

/// The losses of acknowledged records, on a disk, and in an unclean election.
fn losses(view: &ClusterView) -> impl Iterator<Item = Finding> {
    let health = &view.health;
    let acknowledged = health.lost.clone().map(|lost| Problem::RecordsLost(lost).into());
    let on_disk = health
        .disk
        .clone()
        .map(|loss| Finding { is_certain: loss.is_certain, ..Problem::DiskLoss(loss).into() });
    let by_election = health.unclean_election.clone().map(|election| {
        // Between two responses of an attached cluster, the replica may have joined the ISR.
        let is_certain = view.host.attached.is_none() || election.lost_offsets > 0;
        Finding { is_certain, ..Problem::UncleanElection(election).into() }
    });

    [acknowledged, on_disk, by_election].into_iter().flatten()
}

/// What keeps the metadata from changing.
fn no_controller(view: &ClusterView) -> Option<Finding> {
    let since_ms = view.health.no_controller_since_ms;
    let election = view.health.election.clone();
    if since_ms.is_none() && election.is_none() {
        return view.health.commit_stall.map(|stall| Problem::ControllerCannotCommit(stall).into());
    }

    let voters: Vec<BrokerId> = view
        .nodes()
        .filter(|card| card.quorum != QuorumRoleView::Observer)
        .map(|card| card.id)
        .collect();
    let down = down_among(view, &voters);
    // A voter whose disk has lost records does not vote, so a majority that runs may not be enough.
    let remedy =
        if down.is_empty() || election.is_none() { Remedy::None } else { Remedy::Start(down) };

    Some(Finding {
        is_certain: view.host.attached.is_none(),
        remedy,
        ..Problem::NoController { since_ms, election }.into()
    })
}

/// The nodes that are down: first those with a cause that their state does not show, then the one
/// that failed last.
fn nodes_down(view: &ClusterView, cards: &[BrokerCard]) -> Vec<Finding> {
    let mut found: Vec<Finding> = cards.iter().filter_map(|card| node_down(view, card)).collect();
    found.sort_by_key(|finding| {
        let has_failed_last = matches!(finding.problem, Problem::NodeDown { outage: Some(_), .. });
        (finding.plainly_down_node().is_some(), !has_failed_last)
    });
    found
}

/// The finding about a node that is down, shuts down, or has not returned from the last outage.
fn node_down(view: &ClusterView, card: &BrokerCard) -> Option<Finding> {
    let has_returned = matches!(card.state, BrokerState::Starting | BrokerState::Fenced);
    let outage =
        view.health.last_outage.clone().filter(|outage| {
            outage.broker == card.id && outage.back_at_ms.is_none() && !has_returned
        });
    if !is_down(card) && card.state != BrokerState::Stopping && outage.is_none() {
        return None;
    }

    let diagnosis = find_diagnosis(view, |one| {
        matches!(one.cause, Cause::DiskFailed | Cause::BrokerDown | Cause::BrokerUnreachable)
            && one.involves_broker(card.id)
    });
    if let Some(silent) = view.health.silent_brokers.iter().find(|one| one.broker == card.id) {
        return Some(Finding {
            is_certain: false,
            diagnosis,
            ..Problem::BrokerSilent(*silent).into()
        });
    }

    let is_plain = diagnosis.as_ref().is_none_or(|one| one.cause == Cause::BrokerDown);
    let is_certain = diagnosis.as_ref().is_none_or(|one| one.is_certain);

    let node = view.node_name(card.id);
    let remedy = if is_plain && is_down(card) { Remedy::Start(vec![node]) } else { Remedy::None };
    let problem = Problem::NodeDown { node, state: card.state.clone(), outage };
    Some(Finding { is_certain, diagnosis, remedy, ..problem.into() })
}

fn not_serving(view: &ClusterView) -> impl Iterator<Item = Finding> {
    view.brokers
        .iter()
        .filter(|card| matches!(card.state, BrokerState::Starting | BrokerState::Fenced))
        .map(|card| {
            let problem = Problem::NotServing {
                node: view.node_name(card.id),
                is_fenced: card.state == BrokerState::Fenced,
            };
            Finding { is_certain: view.host.attached.is_none(), ..problem.into() }
                .awaiting(vec![card.id])
        })
}

fn catching_up(view: &ClusterView) -> impl Iterator<Item = Finding> {
    view.health.catching_up.iter().map(|one| {
        let diagnosis = find_diagnosis(view, |known| {
            known.cause == Cause::CatchingUp && known.involves_broker(one.broker)
        });
        Finding {
            diagnosis,
            // An attached console sees no fetch.
            is_certain: one.is_fetching
                && view.host.attached.is_none()
                && !view.health.has_uncommitted_elections,
            ..Problem::CatchingUp(one.clone()).into()
        }
    })
}

/// One finding for each set of candidates among the partitions without a leader.
fn leaderless(
    view: &ClusterView,
    no_controller: Option<&Finding>,
) -> impl Iterator<Item = Finding> {
    worst(view, PartitionSeverity::NoLeader).map(move |partition| {
        let (remedy, is_certain) = leaderless_remedy(view, partition);
        // The next controller can commit a change of its predecessor that makes another replica
        // eligible.
        let may_need_others = no_controller.is_some()
            && !down_among(view, &partition.candidates.ineligible).is_empty();
        let may_lose_replica = no_controller.is_some() && may_lose_running_replica(view, partition);
        let is_certain = is_certain
            && !may_need_others
            && !may_lose_replica
            && !view.health.has_uncommitted_elections;

        let problem = Problem::NoLeader {
            partition: partition.clone(),
            count: view.partition_count(PartitionSeverity::NoLeader),
        };
        let awaited_brokers = match &remedy {
            Remedy::Start(nodes) => nodes.iter().map(|node| node.id).collect(),
            Remedy::ElectUnclean(_) => Vec::new(),
            // A leader that is down stays in the ISR until the controller fences it.
            Remedy::Wait | Remedy::None => partition.candidates.eligible.clone(),
        };

        let cause = no_controller.cloned().map(Box::new);
        Finding { problem, is_certain, diagnosis: None, cause, remedy, awaited_brokers }
    })
}

/// Whether a controller that resumes may leave only replicas that are down in the ISR. All sessions
/// have expired by then, and old heartbeats of those brokers can reach it first.
fn may_lose_running_replica(view: &ClusterView, partition: &UnhealthyPartition) -> bool {
    let eligible = &partition.candidates.eligible;
    let is_suspended_voter = |card: &BrokerCard| {
        card.state == BrokerState::Suspended && card.quorum != QuorumRoleView::Observer
    };
    view.nodes().any(is_suspended_voter)
        && (1..eligible.len()).contains(&down_among(view, eligible).len())
}

/// What gives a partition a leader, and whether that is certain.
fn leaderless_remedy(view: &ClusterView, partition: &UnhealthyPartition) -> (Remedy, bool) {
    let candidates = &partition.candidates;
    let is_hosted = view.host.attached.is_none();
    let is_running =
        |id: &BrokerId| view.node(*id).is_some_and(|card| card.state == BrokerState::Running);
    if candidates.eligible.iter().any(is_running) {
        return (Remedy::Wait, is_hosted);
    }

    // A crash ends a replica's eligibility when it registers again, so one of several may not be
    // enough (KIP-966).
    let needed =
        if candidates.eligible.is_empty() { &candidates.ineligible } else { &candidates.eligible };
    let mut down = down_among(view, needed);
    if !down.is_empty() {
        // If all of them have crashed, the controller waits for the last leader.
        let stays_eligible = |id: &BrokerId| {
            view.node(*id).is_some_and(|card| {
                matches!(card.state, BrokerState::Stopped | BrokerState::Suspended)
            })
        };
        if is_hosted && !needed.iter().any(stays_eligible) {
            down.extend(down_among(
                view,
                candidates.last_leader.filter(|id| !needed.contains(id)).as_slice(),
            ));
        }
        return (Remedy::Start(down), is_hosted && !candidates.eligible.is_empty());
    }

    // None of them is down. If the controller has had time for a clean election, none will come.
    let changed_ms = needed
        .iter()
        .filter_map(|id| view.node(*id))
        .map(|card| card.since_ms)
        .fold(partition.since_ms, u64::max);
    if needed.iter().all(is_running) && view.at_ms >= changed_ms + ELECTION_MS {
        (Remedy::ElectUnclean(partition.name.clone()), true)
    } else {
        (Remedy::None, is_hosted)
    }
}

/// The suspects of a partition's problem that no node, disk or link explains.
fn unexplained(view: &ClusterView) -> Option<ClusterProblemDiagnosis> {
    find_diagnosis(view, |one| one.cause == Cause::Unknown)
}

fn stalled(view: &ClusterView) -> Option<Finding> {
    let partition = worst(view, PartitionSeverity::Stalled).next()?.clone();
    let all = view.partition_count(PartitionSeverity::Stalled);
    // Below `min.insync.replicas`, a write with `acks=all` does not wait: it is refused.
    let refusing =
        view.health.unreadable.as_ref().map(|unreadable| unreadable.count).unwrap_or_default();
    let count = all.without(refusing);

    let in_sync = [partition.waits_for.as_slice(), &partition.candidates.eligible].concat();
    let diagnosis = if down_among(view, &in_sync).is_empty() { unexplained(view) } else { None };
    Some(Finding { diagnosis, ..Problem::Stalled { partition, count }.into() }.awaiting(in_sync))
}

fn under_replicated(view: &ClusterView) -> Option<Finding> {
    if view.partition_count(PartitionSeverity::MissingCopy).is_zero() {
        return None;
    }

    let partition = worst(view, PartitionSeverity::MissingCopy).next();
    let problem = Problem::UnderReplicated {
        example: partition.map(|one| one.name.clone()),
        count: view.under_replicated_count(),
    };
    // Without a controller the brokers can disagree, and a client cannot tell whose metadata is the
    // newest.
    let is_certain = view.host.attached.is_none() || view.health.no_controller_since_ms.is_none();
    let diagnosis = unexplained(view);

    let out_of_sync = match partition {
        _ if diagnosis.is_some() => Vec::new(),
        Some(partition) => {
            [partition.waits_for.as_slice(), &partition.candidates.ineligible].concat()
        }
        None => view.brokers.iter().map(|card| card.id).collect(),
    };
    Some(Finding { is_certain, diagnosis, ..problem.into() }.awaiting(out_of_sync))
}

/// What an attached cluster has not shown, and a healthy state needs.
fn missing_evidence(view: &ClusterView) -> impl Iterator<Item = AttachedClusterDataKind> {
    let lacks = |kind| {
        view.host
            .attached
            .iter()
            .flat_map(|attached| &attached.missing)
            .any(|data| data.kind == kind)
    };
    let knows_controller = view.host.attached.is_none()
        || view.health.no_controller_since_ms.is_some()
        || view.nodes().any(|card| card.quorum == QuorumRoleView::Controller);

    [
        lacks(AttachedClusterDataKind::Topics).then_some(AttachedClusterDataKind::Topics),
        lacks(AttachedClusterDataKind::Replicas).then_some(AttachedClusterDataKind::Replicas),
        (!knows_controller).then_some(AttachedClusterDataKind::Quorum),
    ]
    .into_iter()
    .flatten()
}
