//! Joins findings with their root causes, so that one fault is one entry in every list of problems.
//!
//! Invariants: each finding is in exactly one group, and the groups have the order of their first
//! findings. Two alarms share a group only if they are the same problem.

use super::sentences::{format_nodes, start_sentence};
use super::{Finding, FindingLevel, Problem, Remedy};
use crate::{DiagnosisCause as Cause, NodeName, StuckGroup};
use kafkarium_base::format::capitalize;

/// A problem with its root cause, and the lesser effects of that cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FindingGroup<'a> {
    /// The worst first. It is never empty.
    pub findings: Vec<&'a Finding>,
}

/// Groups ranked findings. A finding joins the group with the same problem, or else that of its
/// root cause. An alarm never joins a group only because of its root cause.
pub fn group_findings(findings: &[Finding]) -> Vec<FindingGroup<'_>> {
    let mut groups: Vec<FindingGroup<'_>> = Vec::new();
    let position = |groups: &[FindingGroup<'_>], wanted: &Finding| {
        groups
            .iter()
            .position(|group| group.findings.iter().any(|member| is_same_problem(member, wanted)))
    };

    for finding in findings {
        if groups.iter().any(|group| group.contains(finding)) {
            continue;
        }

        let root = root_cause(finding, findings);
        let group_of_root = root.and_then(|root| position(&groups, root));
        let index = match (position(&groups, finding), group_of_root) {
            (Some(index), _) => index,
            (None, Some(index)) if finding.level() != FindingLevel::Alarm => index,
            (None, _) => {
                groups.push(FindingGroup { findings: Vec::new() });
                groups.len() - 1
            }
        };

        groups[index].findings.push(finding);
        // A root cause joins its worst effect.
        if group_of_root.is_none() {
            groups[index].findings.extend(root);
        }
    }

    for group in &mut groups {
        // The reader gets the whole problem, then all nodes that are down, then the rest.
        let kind = group.first().kind();
        group.findings[1..].sort_by_key(|one| match one.plainly_down_node() {
            None if one.kind() == kind => (0, None),
            Some(node) => (1, Some(node)),
            None => (2, None),
        });
    }
    groups
}

/// The finding about a node, link or disk that explains `effect`.
pub fn root_cause<'a>(effect: &Finding, findings: &'a [Finding]) -> Option<&'a Finding> {
    let is_awaited = |id| effect.awaited_brokers.contains(&id);
    let find = |is_root: &dyn Fn(&Problem) -> bool| {
        findings.iter().find(|one| !std::ptr::eq(*one, effect) && is_root(&one.problem))
    };

    let node_down = |problem: &Problem| matches!(problem, Problem::NodeDown { node, .. } if is_awaited(node.id));
    let device_fault = |problem: &Problem| match problem {
        Problem::Diagnosed(diagnosis) => {
            (diagnosis.cause.is_of_replication() || diagnosis.cause == Cause::DiskFailed)
                && effect.awaited_brokers.iter().any(|id| diagnosis.involves_broker(*id))
        }
        _ => false,
    };
    let recovery = |problem: &Problem| match problem {
        Problem::NotServing { node, .. } => is_awaited(node.id),
        Problem::BrokerSilent(silent) => is_awaited(silent.broker),
        // Such a broker is outside the ISR, so no high watermark waits for it.
        Problem::CatchingUp(one) => {
            is_awaited(one.broker) && !matches!(effect.problem, Problem::Stalled { .. })
        }
        _ => false,
    };

    find(&node_down).or_else(|| find(&device_fault)).or_else(|| find(&recovery))
}

/// A root cause in one sentence. For a node that is down, it names all such nodes of its role.
pub fn describe_root_cause(root: &Finding, findings: &[Finding]) -> String {
    match &nodes_down_with(root, findings)[..] {
        nodes @ [_, _, ..] if root.is_certain => {
            format!("{} are down.", capitalize(&format_nodes(nodes)))
        }
        nodes @ [_, _, ..] => format!("{} do not answer.", capitalize(&format_nodes(nodes))),
        _ => root.statements().swap_remove(0),
    }
}

/// The nodes that are down like that of `finding`, by id, including it.
pub fn nodes_down_with(finding: &Finding, findings: &[Finding]) -> Vec<NodeName> {
    let same = findings.iter().filter(|other| is_same_problem(finding, other));
    let mut nodes: Vec<NodeName> = same.filter_map(Finding::plainly_down_node).collect();
    nodes.sort();
    nodes
}

/// Whether two findings describe one problem, for different subjects or in different words.
fn is_same_problem(one: &Finding, other: &Finding) -> bool {
    if let (Some(one), Some(other)) = (one.plainly_down_node(), other.plainly_down_node()) {
        return one.is_dedicated_controller == other.is_dedicated_controller;
    }

    let cause = one.any_diagnosis().map(|diagnosis| diagnosis.cause);
    match (&one.problem, &other.problem) {
        _ if std::ptr::eq(one, other) => true,
        (Problem::NoLeader { .. }, Problem::NoLeader { .. }) => true,
        // Without any broker, these say nothing new.
        (Problem::NoBroker { .. }, Problem::NodeDown { node, .. }) => {
            !node.is_dedicated_controller && other.plainly_down_node().is_some()
        }
        (Problem::NoBroker { .. }, Problem::NotServing { .. } | Problem::NoController { .. }) => {
            true
        }
        (Problem::NoBroker { .. }, Problem::NoLeader { .. } | Problem::NoCoordinator(_)) => true,
        (Problem::Stalled { .. }, Problem::UnderReplicated { .. }) => {
            one.diagnosis.is_some() && one.diagnosis == other.diagnosis
        }
        (Problem::GroupLag(lagging), Problem::Bottleneck { groups, .. }) => {
            groups.contains(&lagging.group)
        }
        (Problem::GroupLag(_) | Problem::GroupStuck(_), Problem::Throttled(_)) => {
            cause == Some(Cause::Quota)
        }
        (Problem::GroupLag(_) | Problem::GroupStuck(_), Problem::OpenTransaction(_)) => {
            cause == Some(Cause::OpenTransaction)
        }
        (Problem::RecordsLost(lost), Problem::UncleanElection(election)) => {
            lost.name == election.name
        }
        _ => false,
    }
}

impl<'a> FindingGroup<'a> {
    /// Its worst finding.
    pub fn first(&self) -> &'a Finding {
        self.findings[0]
    }

    /// Whether this very finding, and not an equal one, is in the group.
    pub fn contains(&self, finding: &Finding) -> bool {
        self.findings.iter().any(|member| std::ptr::eq(*member, finding))
    }

    /// Everything that its findings state, each sentence once, and then what ends them.
    pub fn sentences(&self) -> Vec<String> {
        self.collect_sentences(|_| usize::MAX)
    }

    /// The problems, their causes and what ends them, without details.
    pub fn summary(&self) -> String {
        // The second sentence of a diagnosis is its cause, and that of a missing controller says
        // how many voters run.
        let length = |finding: &Finding| match finding.problem {
            Problem::Diagnosed(_)
            | Problem::GroupLag(_)
            | Problem::GroupStuck(StuckGroup { diagnosis: Some(_), .. })
            | Problem::NoController { .. } => 2,
            _ => 1,
        };
        self.collect_sentences(length).join(" ")
    }

    fn collect_sentences(&self, length: impl Fn(&Finding) -> usize) -> Vec<String> {
        let mut sentences: Vec<String> = Vec::new();
        for finding in &self.findings {
            let mut statements = finding.statements();
            if let Problem::Diagnosed(diagnosis) = &finding.problem
                && diagnosis.cause.is_of_replication()
                && self.findings.len() > 1
            {
                // The other findings are its symptoms.
                statements.retain(|sentence| *sentence != diagnosis.symptom);
            }

            statements.truncate(length(finding));
            statements.retain(|sentence| !sentences.contains(sentence));
            sentences.extend(statements);
        }

        sentences.extend(self.remedy_sentences());
        sentences.extend(self.findings.iter().find_map(|finding| finding.remedy_warning()));
        sentences
    }

    /// What ends its problems, if an operator has to act. One sentence names all nodes that have to
    /// start.
    pub fn remedy_sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        let mut to_start = Vec::new();
        // The return of a broker alone changes nothing while its partitions wait for a controller.
        let causes = self.findings.iter().filter_map(|finding| finding.cause.as_deref());
        for finding in self.findings.iter().copied().chain(causes) {
            match &finding.remedy {
                Remedy::Start(nodes) => to_start.extend(nodes),
                _ => sentences.extend(finding.remedy_sentence()),
            }
        }

        to_start.sort();
        to_start.dedup();
        if !to_start.is_empty() {
            sentences.push(start_sentence(&to_start));
        }
        sentences
    }
}
