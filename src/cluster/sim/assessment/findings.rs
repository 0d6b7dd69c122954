//! Judges whether findings are sound: what each one says was true within the tolerance.
//!
//! Invariant: every kind is judged. A finding that is not certain is judged by what its sentence
//! still claims.
//!
//! Not here: the findings that are missing (`omissions`), and remedies (`predictions`).

use super::SOUND;
use super::conditions::{
    has_unreadable, is_leaderless, is_out_of_service, is_silent, is_stale_leader,
    may_get_no_answer_from_controller, may_stall,
};
use super::history::PastElection;
use super::judge::{Judge, is_true_count};
use super::truth::{PartitionTruth, Truth};
use kafkarium_engine::observe::{EventKind, PartitionElectionReason};
use kafkarium_faults::{BrokerExit, CLIENTS};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::{Finding, Problem};
use kafkarium_view::{
    AttachedClusterDataKind, BrokerState, ClusterProblemDiagnosis, DiagnosisCause,
    DiskRecordLossView, FaultSuspect, LongTransaction, LostRecords, PartitionCount, PartitionName,
    UncleanElection, VoterShortage,
};

/// A finding has the throttle times of this period, in milliseconds.
const THROTTLE_SHOWN_MS: u64 = 15_000;
/// How far the age of a transaction may be off, in milliseconds. The wall clocks of brokers differ.
const TRANSACTION_PRECISION_MS: u64 = 1_000;

impl Judge<'_> {
    /// Records a verdict on each finding. Its problem, its cause and its diagnosis all have to be
    /// true.
    pub(super) fn judge_findings(&mut self, findings: &[Finding]) {
        let at_ms = self.now().at_ms;
        for finding in findings {
            let has_true_cause =
                finding.cause.as_ref().is_none_or(|cause| self.is_true_problem(cause));
            let has_true_diagnosis =
                finding.diagnosis.as_ref().is_none_or(|one| self.is_true_diagnosis(one));
            let is_true = self.is_true_problem(finding) && has_true_cause && has_true_diagnosis;
            let describe = || format!("{} {:?}", finding.sentences().join(" "), finding.problem);
            self.verdicts.record(SOUND, finding.kind(), at_ms, (!is_true).then_some(describe));

            if !finding.is_certain {
                *self.verdicts.counts.entry("uncertain findings").or_default() += 1;
            }
            if let Problem::GroupLag(lagging) = &finding.problem {
                self.judge_lag_of_finding(lagging);
            }
            if let Problem::RecordsLost(lost) = &finding.problem {
                self.check(
                    "cause of a loss",
                    &lost.name,
                    &lost.rule,
                    self.is_true_cause_of_loss(lost),
                );
            }
        }
    }

    /// Whether the problem that a finding reports has existed within the tolerance.
    fn is_true_problem(&self, finding: &Finding) -> bool {
        let lately = self.lately();
        let is_hosted = self.tolerances.is_hosted;

        match &finding.problem {
            Problem::Connecting | Problem::NoResponse | Problem::NoBroker { .. } => {
                self.had_no_broker()
            }
            Problem::BrokerSilent(silent) => {
                self.brokers.may_be_silent(silent.broker)
                    && self.brokers.may_be_listed(silent.broker)
            }
            // The rules of the simulator end a run that breaks one, so only a planted bug gets this
            // far.
            Problem::RuleBroken(_) => {
                self.world.nodes.values().any(|node| node.disk.mutant.is_some())
            }
            Problem::RecordsLost(lost) => (1..=*self.history.lost_records(self.world).end())
                .contains(&lost.count.value().unwrap_or(0)),
            Problem::DiskLoss(loss) => self.is_true_disk_loss(loss),
            Problem::UncleanElection(election) => {
                self.is_true_unclean_election(election, finding.is_certain)
            }
            Problem::NoController { election, .. } if finding.is_certain => {
                // A controller that is cut off is still active.
                let is_cut_off =
                    election.as_ref().is_some_and(|election| election.cut_off.is_some());
                lately.any(|truth| {
                    truth.controller.is_none() || (is_cut_off && !truth.has_working_quorum())
                })
            }
            Problem::NoController { .. } => lately.any(may_get_no_answer_from_controller),
            Problem::ControllerCannotCommit(_) => lately.any(|truth| !truth.has_working_quorum()),
            Problem::NodeDown { node, state, .. } => {
                let is_up = matches!(
                    state,
                    BrokerState::Running | BrokerState::Starting | BrokerState::Fenced
                );
                !is_up && self.was_in_state(lately, node.id, state)
            }
            Problem::NotServing { node, is_fenced } => {
                let state = if *is_fenced { BrokerState::Fenced } else { BrokerState::Starting };
                self.was_in_state(lately, node.id, &state)
            }
            Problem::NoLeader { partition, count } => {
                let brokers = &self.brokers;
                let lacks_leader =
                    |partition: PartitionTruth<'_>| brokers.may_lack_leader(partition);
                self.was(&partition.name, lacks_leader)
                    && self.was_count(*count, lacks_leader, |one| brokers.must_lack_leader(one))
            }
            Problem::StaleLeader(stale) => {
                self.was(&stale.name, |partition| is_stale_leader(partition, stale.broker))
            }
            // An uncertain one says that the broker has to fetch, and not that it does.
            Problem::CatchingUp(one) => {
                let brokers = &self.brokers;
                self.was_any(|partition| {
                    partition.is_out_of_sync(one.broker)
                        && (partition.truth.runs(one.broker)
                            || brokers.may_answer(partition.truth, one.broker))
                        && (!finding.is_certain || partition.fetches(one.broker))
                })
            }
            Problem::Stalled { partition, count } => {
                self.was(&partition.name, may_stall) && self.was_count(*count, may_stall, |_| false)
            }
            Problem::UnreadableRecords(unreadable) => {
                self.was(&unreadable.partition, has_unreadable)
                    && self.was_count(unreadable.count, has_unreadable, |_| false)
            }
            Problem::NoSpareVoter(shortage) => self.is_true_voter_shortage(shortage),
            Problem::NoCoordinator(groups) => self.lacked_coordinator(lately, &groups.group),
            Problem::CommitBeyondLogEnd(commit) => self.is_true_commit_beyond_log_end(commit),
            Problem::OpenTransaction(long) => self.is_true_long_transaction(long),
            Problem::Throttled(throttled) => self.was_throttled(&throttled.client),
            Problem::Bottleneck { bottleneck, groups } => {
                let share = bottleneck.waits.div_ceil(groups.len().max(1) as u64);
                groups.iter().any(|group| self.has_waiting_records(group, share))
            }
            Problem::UnderReplicated { example, count } => {
                let lacks_replica = |partition: PartitionTruth<'_>| partition.lacks_replica();
                example.as_ref().is_none_or(|name| self.was(name, lacks_replica))
                    && self.was_count(*count, lacks_replica, |partition| {
                        partition.state.is_under_replicated()
                    })
            }
            Problem::Reassigning { count, .. } => {
                let moves = |partition: PartitionTruth<'_>| partition.state.is_reassigning();
                *count > 0 && is_true_count(lately, *count, |_| true, moves, moves)
            }
            Problem::Diagnosed(diagnosis) => self.is_true_diagnosis(diagnosis),
            Problem::GroupLag(lagging) => {
                lagging.lag.value() > Some(0)
                    && self.is_true_cause_of_lag(&lagging.group, &lagging.diagnosis)
            }
            Problem::GroupStuck(stuck) => self.is_true_stuck_group(stuck),
            Problem::CommitIntervalUnknown { group, records, .. } => {
                self.has_waiting_records(group, *records)
            }
            // No simulated cluster denies a request, so only the quorum can be out of reach.
            Problem::NotObserved(kind) => {
                let is_hidden = |truth: &Truth| {
                    let is_silent_broker =
                        |id| truth.brokers().any(|one| one == id) && !truth.is_observable(id);
                    may_get_no_answer_from_controller(truth)
                        || truth.controller.is_some_and(is_silent_broker)
                };
                !is_hosted && *kind == AttachedClusterDataKind::Quorum && lately.any(is_hidden)
            }
        }
    }

    /// Whether the last stable offset has stayed where it is shown for that long. In an attached
    /// console, the transaction has to be that old.
    fn is_true_long_transaction(&self, long: &LongTransaction) -> bool {
        let now_ms = self.now().at_ms;
        let for_ms = long.for_ms.value().unwrap_or(0).saturating_sub(TRANSACTION_PRECISION_MS);

        if let Some((name, offset)) = &long.blocked {
            let is_blocked = |truth: &Truth| {
                truth.may_be(name, |partition| partition.blocked_offset() == Some(*offset))
            };
            return self.lately().any(is_blocked)
                && self.history.period(0, now_ms.saturating_sub(for_ms)).any(is_blocked);
        }
        self.lately().any(|truth| {
            let open = long.id.as_ref().and_then(|id| truth.transactions.get(id));
            open.is_some_and(|open| {
                let stamped_age_ms = now_ms.saturating_add_signed(-open.stamped_since_ms);
                (now_ms - open.since_ms).max(stamped_age_ms) >= for_ms
            })
        })
    }

    /// Whether a broker has throttled a client, and quotas were set in the period of the finding.
    fn was_throttled(&self, client: &str) -> bool {
        let period = self.history.last(THROTTLE_SHOWN_MS + self.tolerances.finding_ms);
        period.any(Truth::has_quotas)
            && self.history.events.iter().any(|event| match &event.kind {
                EventKind::ClientThrottled { client_id, .. } => **client_id == *client,
                _ => false,
            })
    }

    /// Whether each broker was out of the console's reach at some time within the tolerance.
    pub(super) fn had_no_broker(&self) -> bool {
        self.now().brokers().all(|id| self.lately().any(|truth| !truth.is_observable(id)))
    }

    /// Whether something was true of a partition within the tolerance.
    pub(super) fn was(
        &self,
        name: &PartitionName,
        holds: impl Fn(PartitionTruth<'_>) -> bool,
    ) -> bool {
        self.lately().any(|truth| truth.may_be(name, &holds))
    }

    fn was_any(&self, holds: impl Fn(PartitionTruth<'_>) -> bool) -> bool {
        self.lately()
            .any(|truth| truth.partition_names().iter().any(|name| truth.may_be(name, &holds)))
    }

    /// Whether both parts of a count were true. A partition with a worse problem is counted there,
    /// so not all that may count must.
    fn was_count(
        &self,
        count: PartitionCount,
        may_count: impl Fn(PartitionTruth<'_>) -> bool,
        must_count: impl Fn(PartitionTruth<'_>) -> bool,
    ) -> bool {
        let is_true = |shown, is_internal| {
            is_true_count(
                self.lately(),
                shown,
                |name| name.is_internal() == is_internal,
                &may_count,
                &must_count,
            )
        };
        !count.is_zero() && is_true(count.user, false) && is_true(count.internal, true)
    }

    /// Whether each missing voter was down or had a faulty link, and the others are exactly a
    /// majority.
    fn is_true_voter_shortage(&self, shown: &VoterShortage) -> bool {
        let is_missing = |truth: &Truth, id: BrokerId| {
            let is_cut_off = truth.voters().iter().any(|other| truth.is_link_faulty(id, *other));
            !truth.runs(id) || is_cut_off || (!self.tolerances.is_hosted && is_silent(truth, id))
        };
        let is_bare_majority =
            shown.voters.checked_sub(shown.missing.len()) == Some(shown.voters / 2 + 1);

        let lately = self.lately();
        is_bare_majority
            && lately.any(|truth| {
                truth.nodes.values().any(|node| node.leads_quorum)
                    && truth.voters().len() == shown.voters
            })
            && shown.missing.iter().all(|id| lately.any(|truth| is_missing(truth, *id)))
    }

    /// The elections of the last partition that has had this name.
    fn elections_of(&self, name: &PartitionName) -> &[PastElection] {
        let id = self.ever().samples().find_map(|truth| truth.partition_id(name));
        id.map_or(&[], |id| self.history.elections(id))
    }

    /// Whether the broker has won an unclean election, with a log that lacked at least the offsets
    /// that are shown as lost.
    fn is_true_unclean_election(&self, shown: &UncleanElection, is_certain: bool) -> bool {
        let mut won = self
            .elections_of(&shown.name)
            .iter()
            .filter(|election| election.leader == shown.leader);
        if !is_certain {
            // It says that the leader was last seen out of sync.
            let was_out_of_sync =
                |truth: &Truth| truth.may_be(&shown.name, |one| one.is_out_of_sync(shown.leader));
            return won.next().is_some()
                && self.history.period(0, shown.at_ms).any(was_out_of_sync);
        }

        won.filter(|election| election.is_unclean()).any(|election| {
            let before = self.history.period(0, election.at_ms);
            let committed = before
                .samples()
                .filter_map(|truth| truth.high_watermark(truth.partition_id(&shown.name)?));
            let committed = committed.map(|range| *range.end()).max().unwrap_or(0);

            let is_shorter = |partition: PartitionTruth<'_>| {
                let lacks = |end: i64| (committed - end).max(0).unsigned_abs();
                partition
                    .replica(shown.leader)
                    .is_some_and(|replica| lacks(replica.log_end) >= shown.lost_offsets)
            };
            self.history
                .period(election.at_ms, u64::MAX)
                .any(|truth| truth.may_be(&shown.name, is_shorter))
        })
    }

    /// Whether the broker has found its log damaged, and had not repaired it before the tolerance.
    fn is_true_disk_loss(&self, shown: &DiskRecordLossView) -> bool {
        let id = self.ever().samples().find_map(|truth| truth.partition_id(&shown.name));
        let mut is_damaged = false;
        for event in self.history.events.iter().filter(|event| event.reporter == shown.broker) {
            match event.kind {
                EventKind::LogDamaged { partition, .. } if Some(partition) == id => {
                    is_damaged |= !shown.is_permanent
                }
                EventKind::LeadsWithLoss { partition, .. } if Some(partition) == id => {
                    is_damaged = true
                }
                EventKind::LogRepaired { partition } if Some(partition) == id => {
                    is_damaged &= event.at_ms + self.tolerances.finding_ms >= self.now().at_ms;
                }
                _ => {}
            }
        }
        is_damaged
    }

    /// Whether the cause fits a leader that wrote at the first lost offset, and the elections after
    /// it.
    fn is_true_cause_of_loss(&self, lost: &LostRecords) -> bool {
        let Some(id) = self.ever().samples().find_map(|truth| truth.partition_id(&lost.name))
        else {
            return false;
        };

        self.history.batches_at(id, lost.first_offset).any(|batch| {
            let later = || {
                self.history
                    .elections(id)
                    .iter()
                    .filter(|one| one.leader_epoch > batch.leader_epoch)
            };
            let has_election = |reason| later().any(|election| election.reason == reason);
            let exits = || self.history.exits.iter().filter(|exit| exit.at_ms >= batch.at_ms);
            let replaced_ms = later().next().map_or(u64::MAX, |election| election.at_ms);
            let has_died =
                exits().any(|exit| exit.node == batch.leader && exit.at_ms <= replaced_ms);

            match &*lost.rule {
                "a leader was elected out of sync" => {
                    has_election(PartitionElectionReason::Unclean)
                }
                "the last known leader came back without them" => {
                    has_election(PartitionElectionReason::LastKnownLeader)
                }
                "acks=1 and the leader was replaced" => later().next().is_some(),
                "acks=1 and the leader died" => has_died,
                "power was lost before they were synced" => {
                    exits().any(|exit| exit.how == BrokerExit::PowerLost)
                }
                _ => false,
            }
        })
    }

    /// Whether every suspect of a certain diagnosis is at fault, or one of an uncertain one.
    pub(super) fn is_true_diagnosis(&self, diagnosis: &ClusterProblemDiagnosis) -> bool {
        let mut verdicts =
            diagnosis.suspects.iter().map(|suspect| self.is_at_fault(suspect, diagnosis.cause));
        match diagnosis.suspects.len() {
            0 => self.has_client_error(diagnosis.cause, None),
            _ if diagnosis.is_certain => verdicts.all(|is_at_fault| is_at_fault),
            _ => verdicts.any(|is_at_fault| is_at_fault),
        }
    }

    /// Whether a suspect has had a fault that fits the cause.
    pub(super) fn is_at_fault(&self, suspect: &FaultSuspect, cause: DiagnosisCause) -> bool {
        let lately = self.lately();
        let has_faulty_disk =
            |id: BrokerId| lately.any(|truth| truth.node_is(id, |node| node.has_faulty_disk));
        let is_behind = |id: BrokerId| {
            let brokers = &self.brokers;
            self.was_any(|partition| {
                partition.is_out_of_sync(id)
                    && partition
                        .leader
                        .is_some_and(|leader| brokers.may_answer(partition.truth, leader))
            })
        };

        match *suspect {
            FaultSuspect::Broker { broker } if cause == DiagnosisCause::CatchingUp => {
                is_behind(broker)
            }
            FaultSuspect::Broker { broker } | FaultSuspect::Controller { broker } => {
                lately.any(|truth| is_out_of_service(truth, broker))
                    || has_faulty_disk(broker)
                    || (cause == DiagnosisCause::Unknown && is_behind(broker))
            }
            FaultSuspect::Disk { broker } if cause == DiagnosisCause::DiskDamaged => {
                let is_damage = |kind: &_| {
                    matches!(kind, EventKind::LogDamaged { .. } | EventKind::LeadsWithLoss { .. })
                };
                self.history
                    .events
                    .iter()
                    .any(|event| event.reporter == broker && is_damage(&event.kind))
            }
            FaultSuspect::Disk { broker } => has_faulty_disk(broker),
            FaultSuspect::Link { brokers: [one, other] } => {
                lately.any(|truth| truth.is_link_faulty(one, other))
            }
            FaultSuspect::ClientLink { broker } => {
                lately.any(|truth| truth.is_link_faulty(broker, CLIENTS))
            }
            FaultSuspect::Partition { ref partition } => match cause {
                DiagnosisCause::NoLeader => self.was(partition, is_leaderless),
                DiagnosisCause::NotEnoughReplicas => {
                    self.was(partition, |partition| partition.is_below_min_isr())
                }
                _ => self.was(partition, |partition| partition.lacks_replica()),
            },
            FaultSuspect::Client { ref client } => self.has_client_error(cause, Some(client)),
            // They are only causes of a group's lag, which `groups` judges.
            FaultSuspect::Group { .. }
            | FaultSuspect::Quota { .. }
            | FaultSuspect::Transaction { .. } => false,
        }
    }

    /// Whether a broker has answered a client with an error of this cause. The finding says how
    /// long ago that was.
    fn has_client_error(&self, cause: DiagnosisCause, client: Option<&str>) -> bool {
        self.world.client_errors().series().iter().any(|error| {
            let is_recent = error.last_ms + self.tolerances.finding_ms >= self.now().at_ms;
            let is_meant = client.map_or(is_recent, |client| *error.key.client == *client);
            error.key.kind.meaning().cause == cause && is_meant
        })
    }
}
