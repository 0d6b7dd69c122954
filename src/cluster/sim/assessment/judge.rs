//! Compares findings with the truth: whether they are sound, and whether they are complete.
//!
//! Invariant: there is one tolerance for all kinds of findings. It compares values, never texts.

use super::truth::{Fact, RunHistory, present_facts};
use crate::world::World;
use kafkarium_command::predicate::ClusterPredicateValueSource;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_faults::CLIENTS;
use kafkarium_view::assessment::{Finding, FindingLevel, Problem};
use kafkarium_view::{ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, GroupLagDiagnosis, StuckGroup};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The recent truth of a run.
#[derive(Debug, Default)]
pub(super) struct Judge {
    /// A finding has to have been true within this time, and a problem that lasts this long needs one, in milliseconds.
    pub(super) tolerance_ms: u64,
    pub(super) history: RunHistory,
    now_ms: u64,
    metadata: Option<Arc<MetadataImage>>,
    /// The facts within the tolerance: since when each was true without a break or a finding, and when last.
    facts: BTreeMap<Fact, (u64, u64)>,
    /// The groups that a finding has named.
    groups: BTreeSet<String>,
}

impl Judge {
    pub(super) fn new(tolerance_ms: u64) -> Judge {
        Judge { tolerance_ms, ..Judge::default() }
    }

    /// Notes what is true now.
    pub(super) fn sample(&mut self, world: &World) {
        let previous_ms = std::mem::replace(&mut self.now_ms, world.now.as_millis());
        let lagging =
            self.groups.iter().filter(|name| world.group_metrics(name).is_none_or(|group| group.lag != Some(0)));
        for fact in present_facts(world, &mut self.metadata).into_iter().chain(lagging.cloned().map(Fact::GroupLags)) {
            let times = self.facts.entry(fact).or_insert((self.now_ms, previous_ms));
            *times = (if times.1 == previous_ms { times.0 } else { self.now_ms }, self.now_ms);
        }
        self.facts.retain(|_, (_, last_ms)| *last_ms + self.tolerance_ms >= self.now_ms);
    }

    fn was(&self, fact: &Fact) -> bool {
        self.facts.contains_key(fact)
    }

    fn was_any(&self, is_wanted: impl Fn(&Fact) -> bool) -> bool {
        self.facts.keys().any(is_wanted)
    }

    /// Whether a finding has been true lately; `None` if the simulator cannot tell.
    pub(super) fn is_sound(&mut self, finding: &Finding, world: &World) -> Option<bool> {
        let is_true = match &finding.problem {
            Problem::NoBroker { .. }
            | Problem::NotServing { .. }
            | Problem::UncleanElection(_)
            | Problem::UnderReplicated { .. }
                if !finding.is_certain =>
            {
                return None;
            }
            // An uncertain one does not claim that the leader serves the broker.
            Problem::CatchingUp(_) if !finding.is_certain => {
                return Some(self.was_any(|fact| matches!(fact, Fact::OutOfSync(_))));
            }
            Problem::NoBroker { .. } => self.was(&Fact::NoBroker),
            Problem::RuleBroken(_) => false,
            Problem::RecordsLost(lost) => lost.count <= *self.history.lost_records(world).end(),
            Problem::UncleanElection(election) => self.history.unclean_leaders.contains(&election.leader),
            Problem::NoController { election, .. } => {
                // A controller that is cut off is still active.
                let cut_off = election.as_ref().and_then(|election| election.cut_off);
                let has_no_path = |fact: &Fact| matches!(fact, Fact::FaultyLink(..) | Fact::Down(_));
                self.was(&Fact::NoController) || (cut_off.is_some() || !finding.is_certain) && self.was_any(has_no_path)
            }
            Problem::NodeDown { node, .. } => !finding.is_certain || self.was(&Fact::NotServing(node.id)),
            Problem::NotServing { node, .. } => self.was(&Fact::NotServing(node.id)),
            Problem::NoLeader { partition, count } => {
                !finding.is_certain
                    || self.was(&Fact::NoLeader(partition.name.clone()))
                        && self.was_leaderless_count(false, count.user)
                        && self.was_leaderless_count(true, count.internal)
            }
            Problem::StaleLeader(stale) => self.was(&Fact::StaleLeader(stale.name.clone(), stale.broker)),
            Problem::CatchingUp(one) => self.was(&Fact::FollowsOutOfSync(one.broker)),
            Problem::Stalled { partition, .. } => self.was(&Fact::Uncommitted(partition.name.clone())),
            Problem::UnderReplicated { example, .. } => self.was(&Fact::OutOfSync(example.clone()?)),
            Problem::Reassigning(_) => self.was(&Fact::Reassigning),
            Problem::Diagnosed(diagnosis) => return self.has_true_suspects(diagnosis),
            Problem::GroupLag(GroupLagDiagnosis { group, .. })
            | Problem::GroupStuck(StuckGroup { name: group, .. }) => {
                // Its lag is sampled from its first finding on.
                let fact = Fact::GroupLags(group.to_string());
                if self.groups.insert(group.to_string()) {
                    self.facts.insert(fact.clone(), (self.now_ms, self.now_ms));
                }
                self.was(&fact)
            }
            Problem::NoResponse
            | Problem::DiskLoss(_)
            | Problem::UnreadableRecords(_)
            | Problem::NoCoordinator(_)
            | Problem::CommitBeyondLogEnd(_)
            | Problem::OpenTransaction(_)
            | Problem::Throttled(_)
            | Problem::Bottleneck { .. }
            | Problem::NoSpareVoter(_)
            | Problem::CommitIntervalUnknown { .. }
            | Problem::NotObserved(_) => return None,
        };
        Some(
            is_true
                && finding.diagnosis.as_ref().and_then(|diagnosis| self.has_true_suspects(diagnosis)).unwrap_or(true),
        )
    }

    /// Whether a count lies between the recent true ones.
    fn was_leaderless_count(&self, of_internal: bool, reported: u32) -> bool {
        let mut counts = self.facts.keys().filter_map(|fact| match fact {
            Fact::LeaderlessCount { is_internal, count } if *is_internal == of_internal => Some(*count),
            _ => None,
        });
        counts.clone().any(|count| count <= reported as usize) && counts.any(|count| count >= reported as usize)
    }

    /// Whether every suspect of a certain diagnosis is at fault, or one of an uncertain one.
    fn has_true_suspects(&self, diagnosis: &ClusterProblemDiagnosis) -> Option<bool> {
        let is_at_fault = |suspect: &FaultSuspect| {
            Some(match suspect {
                FaultSuspect::Broker { broker } if matches!(diagnosis.cause, DiagnosisCause::CatchingUp) => {
                    self.was(&Fact::FollowsOutOfSync(*broker))
                }
                FaultSuspect::Broker { broker } | FaultSuspect::Controller { broker } => {
                    self.was(&Fact::NotServing(*broker))
                        || self.was(&Fact::FaultyDisk(*broker))
                        || diagnosis.cause == DiagnosisCause::Unknown && self.was(&Fact::FollowsOutOfSync(*broker))
                }
                FaultSuspect::Disk { broker } => self.was(&Fact::FaultyDisk(*broker)),
                FaultSuspect::Link { brokers: [one, other] } => self.was(&Fact::link(*one, *other)),
                FaultSuspect::ClientLink { broker } => self.was(&Fact::link(*broker, CLIENTS)),
                FaultSuspect::Partition { partition } => self.was(&Fact::OutOfSync(partition.clone())),
                // The errors of clients are copied from the responses.
                _ => return None,
            })
        };
        let verdicts: Vec<bool> = diagnosis.suspects.iter().map(is_at_fault).collect::<Option<_>>()?;
        (!verdicts.is_empty())
            .then(|| if diagnosis.is_certain { !verdicts.contains(&false) } else { verdicts.contains(&true) })
    }

    /// A problem that has had no finding for the tolerance. `sees_clients`: the console observes the requests of other clients.
    pub(super) fn find_omission(&mut self, findings: &[Finding], sees_clients: bool) -> Option<&Fact> {
        let has = |is_wanted: &dyn Fn(&Problem) -> bool| {
            findings.iter().any(|one| is_wanted(&one.problem) || matches!(one.problem, Problem::NoBroker { .. }))
        };
        let has_problem = findings.iter().any(|finding| finding.level() != FindingLevel::Unknown);
        let is_omitted = |fact: &Fact| match fact {
            Fact::NoController => !has(&|problem| matches!(problem, Problem::NoController { .. })),
            // Without a controller, no running node may have the newest metadata.
            Fact::NoLeader(_) => {
                !has(&|problem| matches!(problem, Problem::NoLeader { .. } | Problem::NoController { .. }))
            }
            Fact::Down(id) if sees_clients => {
                !has(&|problem| matches!(problem, Problem::NodeDown { node, .. } if node.id == *id))
            }
            Fact::ProducerWaits { .. } => sees_clients && !has_problem,
            Fact::OutOfSync(_) => !has_problem,
            _ => false,
        };
        for (fact, (since_ms, last_ms)) in &mut self.facts {
            if !is_omitted(fact) {
                *since_ms = *last_ms;
            } else if *since_ms + self.tolerance_ms <= *last_ms {
                return Some(fact);
            }
        }
        None
    }
}
