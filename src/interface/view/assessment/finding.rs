//! A finding: one problem of a cluster as a value.
//!
//! Invariant: the names of problems, levels and remedies are an interface for programs.

use crate::BlockedMove;
use crate::{
    AttachedClusterDataKind, BrokerCatchUpView, BrokerId, BrokerState, ClusterProblemDiagnosis,
    CommitBeyondLogEnd, CommitStall, DiagnosisCause, DiskRecordLossView, ExplanationSubject,
    FaultSuspect, GroupLagDiagnosis, GroupsWithoutCoordinator, LongTransaction,
    LongTransactionState, LostRecords, NodeName, ObservedInvariantViolation, OutageSummary,
    PartitionCount, PartitionName, PipelineBottleneck, QuorumOutage, SilentBroker, StaleLeader,
    StuckGroup, ThrottledClient, UncleanElection, UnhealthyPartition, UnreadableRecords,
    VoterShortage,
};
use serde::Serialize;
use std::sync::Arc;

/// A problem, its cause, and what ends it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub problem: Problem,
    /// Whether the observations prove the problem and its remedy.
    pub is_certain: bool,
    /// The broker, disk or link behind it, or the suspects. A problem that is a diagnosis has none
    /// here.
    pub diagnosis: Option<ClusterProblemDiagnosis>,
    /// Another finding that has to end first.
    pub cause: Option<Box<Finding>>,
    pub remedy: Remedy,
    /// The nodes whose failure would explain the problem. [`super::root_cause`] looks for it among
    /// them.
    pub awaited_brokers: Vec<BrokerId>,
}

/// What is wrong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The first requests to the brokers of an attached cluster have no result yet.
    Connecting,
    /// An attached cluster answers no request.
    NoResponse,
    /// No broker serves clients. `last` has changed its state last.
    NoBroker {
        starting: usize,
        last: Option<NodeName>,
    },
    RuleBroken(ObservedInvariantViolation),
    RecordsLost(LostRecords),
    DiskLoss(DiskRecordLossView),
    UncleanElection(UncleanElection),
    /// No controller can commit a change. An attached cluster does not report the `election`.
    NoController {
        since_ms: Option<u64>,
        election: Option<QuorumOutage>,
    },
    /// True while the active controller has records that have not reached a majority of the voters
    /// for two seconds.
    ControllerCannotCommit(CommitStall),
    /// A process has ended, is suspended, or does not answer. Only the node that failed last has
    /// its `outage`.
    NodeDown {
        node: NodeName,
        state: BrokerState,
        outage: Option<OutageSummary>,
    },
    /// The cause may be the link from this machine, so its partitions keep their leader.
    BrokerSilent(SilentBroker),
    /// A broker runs, but starts or is fenced.
    NotServing {
        node: NodeName,
        is_fenced: bool,
    },
    /// `count` has all partitions without a leader, whatever their candidates.
    NoLeader {
        partition: UnhealthyPartition,
        count: PartitionCount,
    },
    StaleLeader(StaleLeader),
    CatchingUp(BrokerCatchUpView),
    /// A high watermark waits for a member of the ISR. Partitions below `min.insync.replicas` are
    /// not counted here.
    Stalled {
        partition: UnhealthyPartition,
        count: PartitionCount,
    },
    /// True while a partition has a leader, an ISR smaller than its `min.insync.replicas`, and a
    /// log end offset on the leader above the high watermark. The leader has acknowledged those
    /// records that had `acks=1`, and consumers cannot read them (KIP-966).
    UnreadableRecords(UnreadableRecords),
    UnderReplicated {
        example: Option<PartitionName>,
        count: PartitionCount,
    },
    /// `count` partitions are being reassigned.
    Reassigning {
        count: u32,
        blocked: Option<BlockedMove>,
    },
    /// A problem of a disk, a link or a client.
    Diagnosed(ClusterProblemDiagnosis),
    GroupLag(GroupLagDiagnosis),
    GroupStuck(StuckGroup),
    /// True while the named group's partition of `__consumer_offsets` has no leader that serves
    /// clients.
    NoCoordinator(GroupsWithoutCoordinator),
    /// True while the group's committed offset in the named partition is greater than the log end
    /// offset of its leader.
    CommitBeyondLogEnd(CommitBeyondLogEnd),
    /// True while the last stable offset of the named partition is below its high watermark, and
    /// has not moved for [`crate::LONG_TRANSACTION_MS`]. In an attached cluster, the named
    /// transaction began that long ago.
    OpenTransaction(LongTransaction),
    /// True if a broker has given the named client a throttle time within the last 15 s.
    Throttled(ThrottledClient),
    /// True while one of the `groups` of an application has a lag, and commits fewer records a
    /// second than are written to the topic.
    Bottleneck {
        bottleneck: PipelineBottleneck,
        groups: Vec<Arc<str>>,
    },
    /// True while there is an active controller, and each `missing` voter is down or reaches no
    /// majority, so that the others are exactly a majority.
    NoSpareVoter(VoterShortage),
    /// Records wait for a group that has not committed often enough to be judged.
    CommitIntervalUnknown {
        group: Arc<str>,
        records: u64,
        is_simulated: bool,
    },
    /// Data that a healthy state needs as evidence is missing.
    NotObserved(AttachedClusterDataKind),
}

/// How much a finding affects clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingLevel {
    /// Clients fail, records are lost, or no failover is possible.
    Alarm,
    /// Clients work, but more slowly or with less redundancy.
    Notice,
    Unknown,
}

/// What ends a problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Remedy {
    /// None is known, or the diagnosis names it.
    None,
    /// The cluster ends the problem itself, once the finding's cause has ended.
    Wait,
    /// Start or resume all of these nodes.
    Start(Vec<NodeName>),
    /// An unclean election, which can lose records.
    ElectUnclean(PartitionName),
}

impl From<Problem> for Finding {
    fn from(problem: Problem) -> Finding {
        let finding = Finding {
            problem,
            is_certain: true,
            diagnosis: None,
            cause: None,
            remedy: Remedy::None,
            awaited_brokers: Vec::new(),
        };

        // That a group is stuck is measured, whatever is known of the cause.
        let is_certain = finding.level() != FindingLevel::Unknown
            && (matches!(finding.problem, Problem::GroupStuck(_))
                || finding.any_diagnosis().is_none_or(|one| one.is_certain));
        Finding { is_certain, ..finding }
    }
}

impl Finding {
    pub(super) fn awaiting(self, awaited_brokers: Vec<BrokerId>) -> Finding {
        Finding { awaited_brokers, ..self }
    }

    /// The diagnosis that it is, or has.
    pub fn any_diagnosis(&self) -> Option<&ClusterProblemDiagnosis> {
        match &self.problem {
            Problem::Diagnosed(diagnosis)
            | Problem::GroupLag(GroupLagDiagnosis { diagnosis, .. }) => Some(diagnosis),
            Problem::GroupStuck(stuck) => stuck.diagnosis.as_ref(),
            _ => self.diagnosis.as_ref(),
        }
    }

    /// The node that is down, unless a diagnosis has another cause for that than its process.
    pub fn plainly_down_node(&self) -> Option<NodeName> {
        let Problem::NodeDown { node, .. } = self.problem else { return None };
        self.diagnosis
            .as_ref()
            .is_none_or(|one| one.cause == DiagnosisCause::BrokerDown)
            .then_some(node)
    }

    /// Its name in JSON.
    pub fn kind(&self) -> &'static str {
        match self.problem {
            Problem::NoResponse => "no_response",
            Problem::NoBroker { .. } => "no_broker",
            Problem::RuleBroken(_) => "rule_broken",
            Problem::RecordsLost(_) => "records_lost",
            Problem::DiskLoss(_) => "disk_loss",
            Problem::UncleanElection(_) => "unclean_election",
            Problem::NoController { .. } => "no_controller",
            Problem::ControllerCannotCommit(_) => "controller_cannot_commit",
            Problem::NodeDown { .. } => "node_down",
            Problem::BrokerSilent(_) => "broker_silent",
            Problem::Connecting => "connecting",
            Problem::NotServing { .. } => "not_serving",
            Problem::NoLeader { .. } => "no_leader",
            Problem::StaleLeader(_) => "stale_leader",
            Problem::CatchingUp(_) => "catching_up",
            Problem::Stalled { .. } => "stalled",
            Problem::UnderReplicated { .. } => "under_replicated",
            Problem::Reassigning { .. } => "reassigning",
            Problem::Diagnosed(_) => "diagnosed",
            Problem::GroupLag(_) => "group_lag",
            Problem::GroupStuck(_) => "group_stuck",
            Problem::UnreadableRecords(_) => "unreadable_records",
            Problem::NoCoordinator(_) => "no_coordinator",
            Problem::CommitBeyondLogEnd(_) => "commit_beyond_log_end",
            Problem::OpenTransaction(_) => "open_transaction",
            Problem::Throttled(_) => "throttled",
            Problem::Bottleneck { .. } => "bottleneck",
            Problem::NoSpareVoter(_) => "no_spare_voter",
            Problem::CommitIntervalUnknown { .. } => "commit_interval_unknown",
            Problem::NotObserved(_) => "not_observed",
        }
    }

    /// How much it affects clients. It sets the colour wherever the finding is shown.
    pub fn level(&self) -> FindingLevel {
        use DiagnosisCause as Cause;

        let is_alarm = match &self.problem {
            Problem::Connecting
            | Problem::CommitIntervalUnknown { .. }
            | Problem::NotObserved(_) => {
                return FindingLevel::Unknown;
            }

            Problem::NoResponse
            | Problem::NoBroker { .. }
            | Problem::RuleBroken(_)
            | Problem::RecordsLost(_)
            | Problem::NoController { .. }
            | Problem::NoLeader { .. }
            | Problem::StaleLeader(_)
            | Problem::ControllerCannotCommit(_)
            | Problem::NoCoordinator(_) => true,

            Problem::DiskLoss(loss) => loss.is_permanent,
            Problem::UncleanElection(election) => election.lost_offsets > 0,
            Problem::Diagnosed(diagnosis) => !matches!(
                diagnosis.cause,
                Cause::LinkDown
                    | Cause::LinkLosesMessages
                    | Cause::SlowDisk
                    | Cause::SlowLink
                    | Cause::SlowClientLink
                    | Cause::DiskFailed
                    | Cause::Unknown
            ),
            Problem::GroupLag(lagging) => lagging.diagnosis.cause == Cause::RecordsDeleted,

            Problem::NodeDown { .. }
            | Problem::NotServing { .. }
            | Problem::BrokerSilent(_)
            | Problem::CatchingUp(_)
            | Problem::Stalled { .. }
            | Problem::UnderReplicated { .. }
            | Problem::Reassigning { .. }
            | Problem::GroupStuck(_)
            | Problem::UnreadableRecords(_)
            | Problem::CommitBeyondLogEnd(_)
            | Problem::OpenTransaction(_)
            | Problem::Throttled(_)
            | Problem::Bottleneck { .. }
            | Problem::NoSpareVoter(_) => false,
        };

        if is_alarm { FindingLevel::Alarm } else { FindingLevel::Notice }
    }

    /// What `w` explains. [`ExplanationSubject::Headline`] stands for the finding itself.
    pub fn subject(&self) -> ExplanationSubject {
        match &self.problem {
            Problem::NoController { .. } | Problem::ControllerCannotCommit(_) => {
                ExplanationSubject::Quorum
            }
            Problem::NoBroker { last: Some(node), .. }
            | Problem::NodeDown { node, .. }
            | Problem::NotServing { node, .. } => ExplanationSubject::Broker(node.id),
            Problem::BrokerSilent(silent) => ExplanationSubject::Broker(silent.broker),
            Problem::NoLeader { partition, .. } | Problem::Stalled { partition, .. } => {
                ExplanationSubject::Partition(partition.name.clone())
            }
            Problem::UnderReplicated { example: Some(name), .. }
            | Problem::StaleLeader(StaleLeader { name, .. }) => {
                ExplanationSubject::Partition(name.clone())
            }
            Problem::UnreadableRecords(unreadable) => {
                ExplanationSubject::Partition(unreadable.partition.clone())
            }
            Problem::OpenTransaction(LongTransaction {
                id: Some(id),
                state: LongTransactionState::Ongoing { .. },
                ..
            }) => ExplanationSubject::Transaction(Arc::clone(id)),
            Problem::Bottleneck { bottleneck, .. } => {
                ExplanationSubject::Application(Arc::clone(&bottleneck.application))
            }
            Problem::NoSpareVoter(shortage) => shortage
                .missing
                .first()
                .map_or(ExplanationSubject::Quorum, |id| ExplanationSubject::Broker(*id)),
            Problem::GroupLag(GroupLagDiagnosis { group, .. })
            | Problem::NoCoordinator(GroupsWithoutCoordinator { group, .. })
            | Problem::CommitBeyondLogEnd(CommitBeyondLogEnd { group, .. })
            | Problem::GroupStuck(StuckGroup { name: group, .. }) => {
                ExplanationSubject::Group(Arc::clone(group))
            }
            Problem::Diagnosed(diagnosis) => match diagnosis.suspects.first() {
                Some(FaultSuspect::Partition { partition }) => {
                    ExplanationSubject::Partition(partition.clone())
                }
                _ if diagnosis.cause.is_of_clients()
                    || diagnosis.cause == DiagnosisCause::Paused =>
                {
                    ExplanationSubject::Diagnosis(diagnosis.cause)
                }
                _ => ExplanationSubject::Headline,
            },
            _ => ExplanationSubject::Headline,
        }
    }
}
