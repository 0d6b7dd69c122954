//! The order of findings: by their present harm to clients.
//!
//! Invariant: the order is written down here, and depends neither on the order of an enum's
//! variants nor on a screen.

use super::{Finding, Problem, Remedy};
use crate::{ClusterView, DiagnosisCause as Cause};

/// A loss of records gives way to every present problem after this time, in milliseconds.
pub const RECENT_LOSS_MS: u64 = 30_000;

/// What a finding means for clients now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Harm {
    /// No client gets a response.
    NoService,
    /// Some writes, reads or commits fail, or will with the next fault.
    Outage,
    /// Records have just been lost, or a guarantee was broken.
    RecentLoss,
    /// Working brokers refuse the requests of a client.
    ClientErrors,
    /// Clients work, but wait for the cluster.
    Delay,
    /// A broker is down, which concerns every application.
    BrokerDown,
    /// One application is slow or stuck.
    ApplicationDelay,
    /// Clients notice nothing, and the cluster tolerates fewer faults.
    LessRedundancy,
    /// No running client is affected: it is over, or concerns a group without members.
    NotNow,
    Unknown,
}

impl Harm {
    /// The worst has the lowest number.
    fn rank(self) -> u8 {
        match self {
            Harm::NoService => 0,
            Harm::Outage => 1,
            Harm::RecentLoss => 2,
            Harm::ClientErrors => 3,
            Harm::Delay => 4,
            Harm::BrokerDown => 5,
            Harm::ApplicationDelay => 6,
            Harm::LessRedundancy => 7,
            Harm::NotNow => 8,
            Harm::Unknown => 9,
        }
    }
}

/// Sorts findings, the worst first. Equal ones keep their order.
pub(super) fn sort_by_harm(findings: &mut [Finding], view: &ClusterView) {
    findings.sort_by_key(|finding| {
        let (harm, place) = harm_of(finding, view);
        (harm.rank(), place)
    });
}

/// The harm of a finding, and its place among those with the same harm, the lowest first.
fn harm_of(finding: &Finding, view: &ClusterView) -> (Harm, u8) {
    let loss =
        |is_recent: bool, place| (if is_recent { Harm::RecentLoss } else { Harm::NotNow }, place);

    match &finding.problem {
        Problem::NoResponse | Problem::NoBroker { .. } => (Harm::NoService, 0),

        // Partitions wait for the controller, so it has to come back first.
        Problem::NoController { .. } | Problem::ControllerCannotCommit(_)
            if view.totals.no_leader > 0 =>
        {
            (Harm::Outage, 1)
        }
        // The return of a broker does not end this one.
        Problem::NoLeader { .. } if matches!(finding.remedy, Remedy::ElectUnclean(_)) => {
            (Harm::Outage, 2)
        }
        Problem::NoLeader { .. } => (Harm::Outage, 3),
        Problem::NoController { .. } | Problem::ControllerCannotCommit(_) => (Harm::Outage, 6),
        Problem::StaleLeader(_) => (Harm::Outage, 7),
        Problem::NoCoordinator(_) => (Harm::Outage, 8),

        Problem::RuleBroken(_) => (Harm::RecentLoss, 0),
        Problem::RecordsLost(lost) => loss(lost.is_recent, 1),
        Problem::DiskLoss(disk) if disk.is_permanent => (Harm::RecentLoss, 2),
        Problem::UncleanElection(election) if election.lost_offsets > 0 => {
            loss(view.at_ms < election.at_ms + RECENT_LOSS_MS, 3)
        }

        Problem::Stalled { .. } => (Harm::Delay, 3),
        Problem::UnreadableRecords(_) => (Harm::Delay, 4),
        Problem::GroupLag(lagging) if lagging.diagnosis.cause == Cause::NoMember => {
            (Harm::NotNow, 5)
        }
        // It is an alarm, which a dead broker must not hide.
        Problem::GroupLag(lagging) if lagging.diagnosis.cause == Cause::RecordsDeleted => {
            (Harm::Delay, 6)
        }
        Problem::GroupLag(_) => (Harm::ApplicationDelay, 0),
        Problem::GroupStuck(_) => (Harm::ApplicationDelay, 1),
        Problem::OpenTransaction(_) => (Harm::ApplicationDelay, 2),
        Problem::Bottleneck { .. } => (Harm::ApplicationDelay, 3),
        Problem::Throttled(_) => (Harm::ApplicationDelay, 4),

        Problem::NodeDown { node, .. } if !node.is_dedicated_controller => (Harm::BrokerDown, 0),
        Problem::BrokerSilent(_) => (Harm::BrokerDown, 1),
        Problem::NotServing { .. } => (Harm::LessRedundancy, 2),
        Problem::CatchingUp(_) => (Harm::LessRedundancy, 3),
        Problem::DiskLoss(_) | Problem::UncleanElection(_) => (Harm::LessRedundancy, 4),
        Problem::Reassigning { .. } => (Harm::LessRedundancy, 5),
        Problem::UnderReplicated { .. } => (Harm::LessRedundancy, 6),
        Problem::NodeDown { .. } => (Harm::LessRedundancy, 7),
        Problem::NoSpareVoter(_) => (Harm::LessRedundancy, 8),

        Problem::CommitBeyondLogEnd(_) => (Harm::NotNow, 4),
        Problem::Connecting | Problem::CommitIntervalUnknown { .. } | Problem::NotObserved(_) => {
            (Harm::Unknown, 0)
        }

        Problem::Diagnosed(diagnosis) => match diagnosis.cause {
            Cause::Paused => (Harm::NoService, 1),
            Cause::DiskFull => (Harm::Outage, 0),
            Cause::ClientLinkDown => (Harm::Outage, 4),
            Cause::NotEnoughReplicas => (Harm::Outage, 5),
            // Their stalls come and go, so they have the harm themselves: otherwise the headline
            // would flicker.
            Cause::LinkLosesMessages => (Harm::Delay, 0),
            Cause::SlowDisk => (Harm::Delay, 1),
            Cause::SlowLink => (Harm::Delay, 2),
            Cause::SlowClientLink => (Harm::Delay, 5),
            // What it does to clients is a finding of its own.
            Cause::LinkDown | Cause::DiskFailed => (Harm::LessRedundancy, 1),
            _ => (Harm::ClientErrors, 0),
        },
    }
}
