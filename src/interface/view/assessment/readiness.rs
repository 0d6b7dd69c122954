//! Whether a cluster is ready for writes with `acks=all`, by its findings.

use super::{Finding, Problem, describe_root_cause, root_cause};
use crate::{DiagnosisCause as Cause, FaultSuspect};

/// Checks that every partition of the users' topics accepts a write with `acks=all`, and that no
/// broker is still starting.
///
/// # Errors
/// The worst finding that prevents it and its root cause, as sentences.
pub fn check_readiness(findings: &[Finding]) -> Result<(), String> {
    let Some(obstacle) = findings.iter().find(|finding| prevents_writes(finding, findings)) else {
        return Ok(());
    };

    let root = root_cause(obstacle, findings).map(|root| describe_root_cause(root, findings));
    let link = match &obstacle.problem {
        Problem::Diagnosed(diagnosis) if diagnosis.separates_isr => Some(diagnosis.summary.clone()),
        _ => None,
    };
    let sentences: Vec<String> = [obstacle.symptom()].into_iter().chain(root.or(link)).collect();
    Err(sentences.join(" "))
}

/// Whether a finding keeps the cluster from being ready. That can depend on the other `findings`.
fn prevents_writes(finding: &Finding, findings: &[Finding]) -> bool {
    match &finding.problem {
        Problem::Connecting | Problem::NoResponse | Problem::NoBroker { .. } => true,
        // A write from this machine does not reach that leader.
        Problem::BrokerSilent(silent) => silent.leaders.user > 0,
        Problem::NoLeader { count, .. } => count.user > 0,
        // Programs wait for readiness before they create topics that need every broker.
        Problem::NotServing { is_fenced, .. } => !is_fenced,
        // Leaders serve without a controller, but cannot remove a follower from the ISR.
        Problem::NoController { .. } | Problem::ControllerCannotCommit(_) => {
            findings.iter().any(stops_a_replica)
        }
        // A slow follower only delays the response.
        Problem::Stalled { count, .. } => {
            count.user > 0 && root_cause(finding, findings).is_some_and(stops_a_replica)
        }
        Problem::Diagnosed(diagnosis) => match (diagnosis.cause, diagnosis.suspects.first()) {
            (Cause::NotEnoughReplicas, Some(FaultSuspect::Partition { partition })) => {
                !partition.is_internal()
            }
            (Cause::LinkDown, _) => diagnosis.separates_isr,
            (cause, _) => matches!(cause, Cause::Paused | Cause::DiskFull | Cause::ClientLinkDown),
        },
        _ => false,
    }
}

/// Whether a broker cannot fetch at all, as far as is known.
fn stops_a_replica(finding: &Finding) -> bool {
    match &finding.problem {
        Problem::NodeDown { node, .. } => !node.is_dedicated_controller,
        Problem::BrokerSilent(_) => true,
        Problem::Diagnosed(diagnosis) => diagnosis.cause == Cause::LinkDown,
        _ => false,
    }
}
