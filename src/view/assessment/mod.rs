//! The one assessment of a cluster: [`assess`] turns the observations in a view into ranked findings, on every host.
//!
//! Invariants: it never reads the injected faults. Missing evidence is a finding, so only an empty list means healthy. The simulator
//! checks the findings against the truth (`cluster/sim/assessment`).
//!
//! Not here: measuring disks, links and lags (`observation/diagnosis`), and the lengths of a headline (`tui`).

mod finding;
mod sentences;

pub use finding::{Finding, FindingLevel, Problem, Remedy};

use crate::{
    AttachedClusterDataKind, BrokerCard, BrokerId, BrokerState, ClusterProblemDiagnosis, ClusterView,
    DiagnosisCause as Cause, NodeName, PartitionSeverity, QuorumRoleView, UnhealthyPartition,
};

/// The controller has elected a replica that returns within this time, if it ever does, in milliseconds.
const ELECTION_MS: u64 = 2_000;

/// Every problem of a cluster, the most important first.
pub fn assess(view: &ClusterView) -> Vec<Finding> {
    let health = &view.health;
    if view.host.attached.as_ref().is_some_and(|attached| !attached.connection_errors.is_empty()) {
        // Every other observation is old.
        return vec![Problem::NoResponse.into()];
    }
    let diagnosed = |is_wanted: fn(Cause) -> bool| {
        health
            .diagnoses
            .iter()
            .filter(move |one| is_wanted(one.cause))
            .map(|one| Finding::from(Problem::Diagnosed(one.clone())))
    };
    let (permanent_losses, other_losses): (Vec<_>, Vec<_>) =
        losses(view).partition(|loss| loss.level() == FindingLevel::Alarm);
    let no_controller = no_controller(view);
    let mut found: Vec<Finding> = no_broker(view).into_iter().collect();
    found.extend(view.verdict.broken.clone().map(|broken| Problem::RuleBroken(broken).into()));
    found.extend(permanent_losses);
    found.extend(diagnosed(|cause| cause == Cause::DiskFull));
    found.extend(no_controller.clone());

    let brokers_down = nodes_down(view, &view.brokers);
    // An outage comes before its effects, unless the broker's return would not end them.
    let (unrelated, leaderless): (Vec<_>, Vec<_>) =
        leaderless(view, no_controller.as_ref()).partition(|one| outlasts(one, brokers_down.first()));
    let mut refused_writes = diagnosed(|cause| cause == Cause::NotEnoughReplicas);
    let has_hidden_cause =
        health.diagnoses.iter().any(|one| matches!(one.cause, Cause::DiskFailed | Cause::BrokerUnreachable));
    if view.totals.no_leader == 0 && !has_hidden_cause {
        found.extend(&mut refused_writes);
    }
    found.extend(unrelated);
    found.extend(brokers_down);
    found.extend(device_faults(view));
    found.extend(leaderless);
    found.extend(refused_writes);
    found.extend(health.stale_leader.clone().map(|stale| Problem::StaleLeader(stale).into()));
    found.extend(not_serving(view));
    found.extend(catching_up(view));

    let unexplained = || find_diagnosis(view, |one| one.cause == Cause::Unknown);
    let stalled = worst(view, PartitionSeverity::Stalled).next().cloned();
    let count = view.partition_count(PartitionSeverity::Stalled);
    found.extend(
        stalled.map(|partition| Finding { diagnosis: unexplained(), ..Problem::Stalled { partition, count }.into() }),
    );
    found.extend(diagnosed(Cause::is_of_clients));
    found.extend(health.lagging.clone().map(|lagging| Problem::GroupLag(lagging).into()));
    let stuck = health.stuck.clone().filter(|stuck| health.lagging.as_ref().is_none_or(|one| one.group != stuck.name));
    found.extend(stuck.map(|stuck| Problem::GroupStuck(stuck).into()));
    found.extend(other_losses);
    found.extend(
        (view.totals.moving > 0 && no_controller.is_none()).then(|| Problem::Reassigning(view.totals.moving).into()),
    );
    found.extend(under_replicated(view).map(|finding| Finding { diagnosis: unexplained(), ..finding }));
    // Only the active controller of an attached cluster reports the others.
    let is_active = |card: &BrokerCard| card.quorum == QuorumRoleView::Controller && card.state.is_responsive();
    if view.host.attached.is_none() || no_controller.is_none() && view.nodes().any(is_active) {
        found.extend(nodes_down(view, &view.controllers));
    }
    found.extend(diagnosed(|cause| cause == Cause::Paused));
    found.extend(missing_evidence(view).map(|kind| Problem::NotObserved(kind).into()));
    found
}

/// The place of a faulty disk or link among the others, the worst first; `None` for any other cause.
///
/// A link that delivers nothing stops requests, lost messages cost a timeout each, and a slow device only delays them.
fn device_fault_rank(cause: Cause) -> Option<u8> {
    match cause {
        Cause::LinkDown => Some(0),
        Cause::ClientLinkDown => Some(1),
        Cause::LinkLosesMessages => Some(2),
        Cause::SlowDisk => Some(3),
        Cause::SlowLink => Some(4),
        _ => None,
    }
}

/// The faulty disks and links, the worst first.
fn device_faults(view: &ClusterView) -> impl Iterator<Item = Finding> {
    let mut faults: Vec<_> =
        view.health.diagnoses.iter().filter(|one| device_fault_rank(one.cause).is_some()).collect();
    faults.sort_by_key(|one| device_fault_rank(one.cause));
    faults.into_iter().map(|one| Problem::Diagnosed(one.clone()).into())
}

fn find_diagnosis(
    view: &ClusterView,
    is_wanted: impl Fn(&ClusterProblemDiagnosis) -> bool,
) -> Option<ClusterProblemDiagnosis> {
    view.health.diagnoses.iter().find(|one| is_wanted(one)).cloned()
}

fn worst(view: &ClusterView, severity: PartitionSeverity) -> impl Iterator<Item = &UnhealthyPartition> {
    view.health.worst.iter().filter(move |partition| partition.severity == severity)
}

fn is_down(card: &BrokerCard) -> bool {
    card.state.is_dead() || card.state == BrokerState::Suspended
}

/// Those of these nodes that are down, or shut down.
fn down_among(view: &ClusterView, ids: &[BrokerId]) -> Vec<NodeName> {
    ids.iter()
        .filter(|id| view.node(**id).is_none_or(|card| is_down(card) || card.state == BrokerState::Stopping))
        .map(|id| view.node_name(*id))
        .collect()
}

fn no_broker(view: &ClusterView) -> Option<Finding> {
    if view.brokers.iter().any(|card| card.state.is_responsive()) {
        return None;
    }
    let is_starting = |card: &&BrokerCard| card.state == BrokerState::Starting;
    let starting = view.brokers.iter().filter(is_starting).count();
    let last = view.brokers.iter().find(is_starting).or_else(|| view.brokers.iter().max_by_key(|card| card.since_ms));
    let problem = Problem::NoBroker { starting, last: last.map(|card| view.node_name(card.id)) };
    // An attached console cannot tell a broker that starts from one that it has not asked yet.
    Some(Finding {
        is_certain: view.host.attached.is_none(),
        cause: no_controller(view).map(Box::new),
        ..problem.into()
    })
}

fn losses(view: &ClusterView) -> impl Iterator<Item = Finding> {
    let health = &view.health;
    let acknowledged = health.lost.clone().map(|lost| Problem::RecordsLost(lost).into());
    let on_disk =
        health.disk.clone().map(|loss| Finding { is_certain: loss.is_certain, ..Problem::DiskLoss(loss).into() });
    let by_election = health.unclean_election.clone().map(|election| {
        // Between two responses of an attached cluster, the replica may have joined the ISR.
        let is_certain = view.host.attached.is_none() || election.lost_offsets > 0;
        Finding { is_certain, ..Problem::UncleanElection(election).into() }
    });
    [acknowledged, on_disk, by_election].into_iter().flatten()
}

fn no_controller(view: &ClusterView) -> Option<Finding> {
    let since_ms = view.health.no_controller_since_ms;
    let election = view.health.election.clone();
    if since_ms.is_none() && election.is_none() {
        return None;
    }
    let voters: Vec<BrokerId> =
        view.nodes().filter(|card| card.quorum != QuorumRoleView::Observer).map(|card| card.id).collect();
    let down = down_among(view, &voters);
    // A voter whose disk has lost records does not vote, so a majority that runs may not be enough.
    let remedy = if down.is_empty() || election.is_none() { Remedy::None } else { Remedy::Start(down) };
    Some(Finding {
        is_certain: view.host.attached.is_none(),
        remedy,
        ..Problem::NoController { since_ms, election }.into()
    })
}

/// The nodes that are down: first those with a cause that their state does not show, then the one that failed last.
fn nodes_down(view: &ClusterView, cards: &[BrokerCard]) -> Vec<Finding> {
    let finding = |card: &BrokerCard| {
        let has_returned = matches!(card.state, BrokerState::Starting | BrokerState::Fenced);
        let outage = view
            .health
            .last_outage
            .clone()
            .filter(|outage| outage.broker == card.id && outage.back_at_ms.is_none() && !has_returned);
        if !is_down(card) && outage.is_none() {
            return None;
        }
        let diagnosis = find_diagnosis(view, |one| {
            matches!(one.cause, Cause::DiskFailed | Cause::BrokerDown | Cause::BrokerUnreachable)
                && one.involves_broker(card.id)
        });
        let is_plain = diagnosis.as_ref().is_none_or(|one| one.cause == Cause::BrokerDown);
        let rank = (is_plain, outage.is_none());
        let node = view.node_name(card.id);
        let is_certain = diagnosis.as_ref().is_none_or(|one| one.is_certain);
        let remedy = if is_plain && is_down(card) { Remedy::Start(vec![node]) } else { Remedy::None };
        let problem = Problem::NodeDown { node, state: card.state.clone(), outage };
        Some((rank, Finding { problem, is_certain, diagnosis, cause: None, remedy }))
    };
    let mut found: Vec<_> = cards.iter().filter_map(finding).collect();
    found.sort_by_key(|(rank, _)| *rank);
    found.into_iter().map(|(_, finding)| finding).collect()
}

fn not_serving(view: &ClusterView) -> impl Iterator<Item = Finding> {
    view.brokers.iter().filter(|card| matches!(card.state, BrokerState::Starting | BrokerState::Fenced)).map(|card| {
        let problem =
            Problem::NotServing { node: view.node_name(card.id), is_fenced: card.state == BrokerState::Fenced };
        Finding { is_certain: view.host.attached.is_none(), ..problem.into() }
    })
}

fn catching_up(view: &ClusterView) -> impl Iterator<Item = Finding> {
    view.health.catching_up.iter().map(|one| {
        let diagnosis =
            find_diagnosis(view, |known| known.cause == Cause::CatchingUp && known.involves_broker(one.broker));
        Finding {
            diagnosis,
            // An attached console sees no fetch.
            is_certain: view.host.attached.is_none() && !view.health.has_uncommitted_elections,
            ..Problem::CatchingUp(one.clone()).into()
        }
    })
}

/// One finding for each set of candidates among the partitions without a leader.
fn leaderless(view: &ClusterView, no_controller: Option<&Finding>) -> impl Iterator<Item = Finding> {
    worst(view, PartitionSeverity::NoLeader).map(move |partition| {
        let (remedy, is_certain) = leaderless_remedy(view, partition);
        // The next controller can commit a change of its predecessor that makes another replica eligible.
        let may_need_others = no_controller.is_some() && !down_among(view, &partition.candidates.ineligible).is_empty();
        let is_certain = is_certain && !may_need_others && !view.health.has_uncommitted_elections;
        let problem = Problem::NoLeader {
            partition: partition.clone(),
            count: view.partition_count(PartitionSeverity::NoLeader),
        };
        Finding { problem, is_certain, diagnosis: None, cause: no_controller.cloned().map(Box::new), remedy }
    })
}

/// What gives a partition a leader, and whether that is certain.
fn leaderless_remedy(view: &ClusterView, partition: &UnhealthyPartition) -> (Remedy, bool) {
    let candidates = &partition.candidates;
    let is_hosted = view.host.attached.is_none();
    let is_running = |id: &BrokerId| view.node(*id).is_some_and(|card| card.state == BrokerState::Running);
    if candidates.eligible.iter().any(is_running) {
        return (Remedy::Wait, is_hosted);
    }
    // A crash ends a replica's eligibility when it registers again, so one of several may not be enough (KIP-966).
    let needed = if candidates.eligible.is_empty() { &candidates.ineligible } else { &candidates.eligible };
    let mut down = down_among(view, needed);
    if !down.is_empty() {
        // If all of them have crashed, the controller waits for the last leader.
        let stays_eligible = |id: &BrokerId| {
            view.node(*id).is_some_and(|card| matches!(card.state, BrokerState::Stopped | BrokerState::Suspended))
        };
        if is_hosted && !needed.iter().any(stays_eligible) {
            down.extend(down_among(view, candidates.last_leader.filter(|id| !needed.contains(id)).as_slice()));
        }
        return (Remedy::Start(down), is_hosted && !candidates.eligible.is_empty());
    }
    let changed_ms =
        needed.iter().filter_map(|id| view.node(*id)).map(|card| card.since_ms).fold(partition.since_ms, u64::max);
    if needed.iter().all(is_running) && view.at_ms >= changed_ms + ELECTION_MS {
        (Remedy::ElectUnclean(partition.name.clone()), true)
    } else {
        (Remedy::None, is_hosted)
    }
}

/// Whether a partition stays without a leader if the broker of this outage returns.
fn outlasts(leaderless: &Finding, outage: Option<&Finding>) -> bool {
    let Some(Problem::NodeDown { node, .. }) = outage.map(|outage| &outage.problem) else { return false };
    match &leaderless.remedy {
        Remedy::Start(needed) => !needed.contains(node),
        Remedy::ElectUnclean(_) => true,
        Remedy::Wait | Remedy::None => false,
    }
}

fn under_replicated(view: &ClusterView) -> Option<Finding> {
    let count = view.partition_count(PartitionSeverity::MissingCopy);
    let example = worst(view, PartitionSeverity::MissingCopy).next().map(|partition| partition.name.clone());
    // Without a controller the brokers can disagree, and a client cannot tell whose metadata is the newest.
    let is_certain = view.host.attached.is_none() || view.health.no_controller_since_ms.is_none();
    (!count.is_zero()).then(|| Finding { is_certain, ..Problem::UnderReplicated { example, count }.into() })
}

/// What an attached cluster has not shown, and a healthy state needs.
fn missing_evidence(view: &ClusterView) -> impl Iterator<Item = AttachedClusterDataKind> {
    let mut missing = view.host.attached.iter().flat_map(|attached| &attached.missing);
    let lacks_topics = missing.any(|data| data.kind == AttachedClusterDataKind::Topics);
    let knows_controller = view.host.attached.is_none()
        || view.health.no_controller_since_ms.is_some()
        || view.nodes().any(|card| card.quorum == QuorumRoleView::Controller);
    [
        lacks_topics.then_some(AttachedClusterDataKind::Topics),
        (!knows_controller).then_some(AttachedClusterDataKind::Quorum),
    ]
    .into_iter()
    .flatten()
}
