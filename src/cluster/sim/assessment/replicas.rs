//! Judges the values of brokers, partitions and replicas: the cards, the rows, and the details of a
//! partition.
//!
//! Not here: whether a predicted truncation happens (`predictions`), and the cells of the scene
//! (`scene`).

use super::conditions::{is_leaderless, is_out_of_service, is_silent, is_stale_leader, may_stall};
use super::console::ConsoleOutput;
use super::history::{LagBounds, Period};
use super::judge::{BrokerEvidence, Judge, is_true_count};
use super::truth::{PartitionTruth, Truth};
use crate::world::SimProcessState;
use kafkarium_engine::observe::{EventKind, ReplicaRole};
use kafkarium_faults::BrokerExit;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerState, ClusterView, InSyncCount, PartitionDetailView, PartitionName, PartitionRow,
    QuorumRoleView, ReplicaSyncStatus,
};
use std::fmt;

/// A replica as a row or the details show it.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShownReplica<'a> {
    pub(super) partition: &'a PartitionName,
    pub(super) broker: BrokerId,
    role: ReplicaSyncStatus,
    pub(super) log_end: Option<i64>,
    behind: u64,
    /// Whether the partition is shown with a leader. Otherwise the lag is that behind a last known
    /// log end.
    has_leader: bool,
    /// The offset from which on it will drop its records.
    pub(super) diverges_at: Option<i64>,
}

impl fmt::Display for ShownReplica<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.partition, self.broker)
    }
}

fn partition_rows(view: &ClusterView) -> impl Iterator<Item = &PartitionRow> {
    view.rows.rows.iter().filter(|row| !row.name.is_all_of_topic())
}

fn partition_details(view: &ClusterView) -> impl Iterator<Item = &PartitionDetailView> {
    let of_scene =
        view.scene.iter().flat_map(|scene| &scene.partitions).map(|(partition, _)| partition);
    view.partition_detail.as_deref().into_iter().chain(of_scene)
}

fn is_led(detail: &PartitionDetailView) -> bool {
    detail.leader_replica().is_some_and(|replica| replica.role == ReplicaSyncStatus::Leader)
}

/// Every replica on the screen.
pub(super) fn shown_replicas(view: &ClusterView) -> Vec<ShownReplica<'_>> {
    let mut shown = Vec::new();
    for row in partition_rows(view) {
        shown.extend(row.replicas.iter().map(|replica| ShownReplica {
            partition: &row.name,
            broker: replica.broker,
            role: replica.role,
            log_end: replica.log_end,
            behind: replica.behind,
            has_leader: row.leader.is_some(),
            diverges_at: match replica.log_end {
                Some(end) if replica.to_truncate > 0 => {
                    Some(end - replica.to_truncate.cast_signed())
                }
                _ => None,
            },
        }));
    }

    for detail in partition_details(view) {
        shown.extend(detail.replicas.iter().map(|replica| ShownReplica {
            partition: &detail.name,
            broker: replica.broker,
            role: replica.role,
            log_end: replica.log_end,
            behind: replica.behind,
            has_leader: is_led(detail),
            diverges_at: replica.diverges_at,
        }));
    }
    shown
}

impl Judge<'_> {
    /// Judges the state on each node's card, and requires a card for each broker that serves.
    pub(super) fn judge_nodes(&mut self, view: &ClusterView) {
        let period = self.just_now();
        for card in view.nodes() {
            // An attached console knows a broker that has never registered only as a voter, and
            // shows it as one.
            let is_voter_only =
                !self.tolerances.is_hosted && view.node_name(card.id).is_dedicated_controller;
            let is_true = match card.state {
                BrokerState::Running if is_voter_only => period.any(|truth| truth.runs(card.id)),
                BrokerState::Unknown if is_voter_only => true,
                _ => self.was_in_state(period, card.id, &card.state),
            };
            self.check("broker state", card.id, &card.state, is_true);

            if card.quorum == QuorumRoleView::Controller {
                let leads_quorum =
                    period.any(|truth| truth.node_is(card.id, |node| node.leads_quorum));
                self.check("controller", card.id, card.quorum, leads_quorum);
            }
        }

        for id in self.now().brokers() {
            let serves =
                |truth: &Truth| truth.is_observable(id) && !truth.fencing(id).any(|fenced| fenced);
            self.require("missing broker", id, view.node(id).is_some(), serves);
        }
    }

    /// Whether a node was in a state at some time in the period, as far as this console can tell.
    pub(super) fn was_in_state(
        &self,
        period: Period<'_>,
        id: BrokerId,
        state: &BrokerState,
    ) -> bool {
        let is_hosted = self.tolerances.is_hosted;
        period.any(|truth| {
            let Some(node) = truth.nodes.get(&id) else { return false };
            let has_ended = |how| node.power == SimProcessState::Off && node.last_exit == how;
            let may_be_fenced = truth.fencing(id).any(|fenced| fenced);

            match state {
                BrokerState::Running if node.is_dedicated_controller => truth.runs(id),
                BrokerState::Running => {
                    truth.is_observable(id) && truth.fencing(id).any(|fenced| !fenced)
                }
                // An attached console says that such a broker has not answered yet.
                BrokerState::Starting => (truth.runs(id) || !is_hosted) && !truth.is_observable(id),
                BrokerState::Fenced => {
                    may_be_fenced
                        && (truth.runs(id)
                            || (!is_hosted && period.any(|one| one.is_observable(id))))
                }
                BrokerState::Stopping => node.is_stopping,
                BrokerState::Suspended => node.power == SimProcessState::Suspended,
                BrokerState::Stopped => has_ended(BrokerExit::Stopped),
                BrokerState::Killed => has_ended(BrokerExit::Killed),
                BrokerState::PowerLost => has_ended(BrokerExit::PowerLost),
                BrokerState::Crashed { .. } => has_ended(BrokerExit::Crashed),
                BrokerState::Silent { .. } => !is_hosted && is_silent(truth, id),
                BrokerState::Unknown => !is_hosted && node.is_dedicated_controller,
            }
        })
    }

    /// Judges the totals, then each partition in the rows and the details, then each replica.
    pub(super) fn judge_partitions(&mut self, output: &ConsoleOutput) {
        let view = &output.view;
        let brokers = &self.brokers.clone();
        self.judge_totals(view, brokers);
        if output.request.row_count > 0 {
            self.require("missing rows", "the table", !view.rows.rows.is_empty(), |truth| {
                truth
                    .partition_names()
                    .iter()
                    .any(|name| truth.must_be(name, |one| !is_leaderless(one)))
            });
        }

        for row in
            view.rows.rows.iter().filter(|row| row.summary.is_some() || !row.name.is_all_of_topic())
        {
            self.judge_in_sync_count(&row.name, row.in_sync(), brokers);
        }

        for row in partition_rows(view) {
            let is_leader = |one: PartitionTruth<'_>| match row.leader {
                Some(id) => one.leader == row.leader && brokers.may_answer(one.truth, id),
                None => brokers.may_lack_leader(one),
            };
            self.check_partition("leader", &row.name, row.leader, is_leader);
            self.judge_isr(&row.name, &row.isr);
            self.judge_high_watermark(&row.name, row.high_watermark, row.leader.is_none());
        }

        for detail in partition_details(view) {
            self.check_partition("leader", &detail.name, detail.leader, |one| {
                one.leader == detail.leader
            });
            self.judge_isr(&detail.name, &detail.isr);
            self.judge_in_sync_count(&detail.name, detail.in_sync(), brokers);
            self.judge_high_watermark(&detail.name, detail.high_watermark, !is_led(detail));
            self.judge_past_truncation(detail);
        }

        for replica in shown_replicas(view) {
            self.judge_replica(replica, brokers);
        }
    }

    fn check_partition(
        &mut self,
        kind: &'static str,
        name: &PartitionName,
        shown: impl fmt::Debug,
        holds: impl Fn(PartitionTruth<'_>) -> bool,
    ) {
        self.check(kind, name, shown, self.just_now().any(|truth| truth.may_be(name, &holds)));
    }

    fn judge_totals(&mut self, view: &ClusterView, brokers: &BrokerEvidence) {
        type Counts<'a> = &'a dyn Fn(PartitionTruth<'_>) -> bool;
        let totals = view.totals;
        let lacks_leader: Counts = &|one| brokers.may_lack_leader(one);
        let is_whole: Counts = &|one| {
            one.leader.is_some_and(|id| brokers.may_answer(one.truth, id))
                && !one.state.is_under_replicated()
        };

        let counts: [(&str, u32, Counts, Counts); 5] = [
            ("all", totals.partitions, &|_| true, &|_| true),
            ("without a leader", totals.no_leader, lacks_leader, &|one| {
                brokers.must_lack_leader(one)
            }),
            ("stalled", totals.stalled, &may_stall, &|_| false),
            ("under-replicated", totals.missing_copy, &|one| one.lacks_replica(), &|_| false),
            ("in sync", totals.all_in_sync, is_whole, &|_| false),
        ];

        for (subject, shown, may_count, must_count) in counts {
            let is_true = is_true_count(self.just_now(), shown, |_| true, may_count, must_count);
            self.check("count of partitions", subject, shown, is_true);
        }
    }

    fn judge_isr(&mut self, name: &PartitionName, isr: &[BrokerId]) {
        let is_same = |one: PartitionTruth<'_>| {
            one.state.isr.len() == isr.len() && isr.iter().all(|id| one.state.isr.contains(id))
        };
        self.check_partition("ISR", name, isr, is_same);
    }

    /// Judges the count of a partition, or of that partition of a topic which lacks the most.
    fn judge_in_sync_count(
        &mut self,
        name: &PartitionName,
        shown: InSyncCount,
        brokers: &BrokerEvidence,
    ) {
        let size = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        let bounds = |one: PartitionTruth<'_>| {
            let members = || one.state.isr.iter().copied();
            let serving = members()
                .filter(|id| !brokers.may_be_silent(*id) && !is_out_of_service(one.truth, *id));
            let answering = members().filter(|id| brokers.may_answer(one.truth, *id));
            size(serving.count())..=size(answering.count())
        };

        let of_versions = |truth: &Truth| -> Vec<_> {
            if !name.is_all_of_topic() {
                return truth.partition(name).into_iter().map(bounds).collect();
            }

            // All internal topics share one row.
            let is_in_row = |one: &PartitionName| {
                one.topic == name.topic || (one.is_internal() && name.is_internal())
            };
            let names = truth.partition_names().into_iter().filter(is_in_row);
            let all: Vec<_> = names.flat_map(|one| truth.partition(&one)).collect();

            let lacks =
                |one: &PartitionTruth<'_>, in_sync: i64| size(one.state.replicas.len()) - in_sync;
            let worst = all.iter().map(|one| lacks(one, *bounds(*one).end())).max().unwrap_or(0);
            let has_versions = truth.has_several_versions();
            let may_be_worst = |one: &&PartitionTruth<'_>| {
                has_versions || lacks(one, *bounds(**one).start()) >= worst
            };
            all.iter().filter(may_be_worst).copied().map(bounds).collect()
        };

        self.check(
            "count in sync",
            name,
            shown,
            self.just_now().spans(size(shown.running), of_versions),
        );
    }

    /// Without a leader, the screens show the last known high watermark.
    fn judge_high_watermark(&mut self, name: &PartitionName, shown: Option<i64>, is_old: bool) {
        self.require("missing high watermark", name, shown.is_some(), |truth| {
            truth.must_be(name, |one| one.has_observable_high_watermark())
        });
        let Some(shown) = shown else { return };

        let period = if is_old { self.ever() } else { self.just_now() };
        let bounds = |one: PartitionTruth<'_>| {
            let of_leader =
                one.leader_state().map(|leader| leader.high_watermark..=leader.high_watermark);
            one.truth.high_watermark(one.id).into_iter().chain(of_leader)
        };
        let is_true =
            period.spans(shown, |truth| truth.partition(name).into_iter().flat_map(bounds));
        self.check("high watermark", name, shown, is_true);
    }

    fn judge_past_truncation(&mut self, detail: &PartitionDetailView) {
        let Some(shown) =
            detail.truncation.as_ref().filter(|truncation| truncation.at_ms.is_some())
        else {
            return;
        };

        let has_happened = self.history.events.iter().any(|event| {
            let EventKind::Truncated { from, to, .. } = event.kind else { return false };
            (event.reporter, from, to) == (shown.broker, shown.from, shown.to)
        });
        self.check("past truncation", &detail.name, shown, has_happened);
    }

    /// Judges the state, the log end, the lag and the divergence of one replica.
    fn judge_replica(&mut self, replica: ShownReplica<'_>, brokers: &BrokerEvidence) {
        let ShownReplica { partition: name, broker, .. } = replica;
        let period = self.just_now();
        let is_hosted = self.tolerances.is_hosted;

        let has_role = match replica.role {
            // A client reads the ISR and the log end with different requests.
            ReplicaSyncStatus::CatchingUp if !is_hosted => {
                self.was(name, |one| one.is_out_of_sync(broker))
                    && self.was(name, |one| one.fetches(broker))
            }
            _ => period
                .any(|truth| truth.may_be(name, |one| has_role(one, replica, brokers, is_hosted))),
        };
        self.check("replica state", replica, replica.role, has_role);

        let history = self.history;
        let is_readable = |one: PartitionTruth<'_>| {
            // A broker refuses the request of a client until it has the metadata, and while the log
            // is damaged.
            let answers = is_hosted
                || (one.truth.node_is(broker, |node| !node.has_old_metadata)
                    && !history.is_damaged(one.id, broker));
            answers
                && one.truth.is_observable(broker)
                && one.replica(broker).is_some_and(|own| own.state.is_some())
        };
        self.require("missing log end", replica, replica.log_end.is_some(), |truth| {
            truth.must_be(name, is_readable)
        });
        let Some(log_end) = replica.log_end else { return };

        // Beside the mark of a silent broker, the log end is its last known one. A hosted console
        // reads the disk.
        let is_silent =
            matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete);
        let period = if is_silent && !is_hosted { self.ever() } else { period };
        let end =
            |one: PartitionTruth<'_>| one.replica(broker).map(|own| own.log_end..=own.peak_end);
        let is_true =
            period.spans(log_end, |truth| truth.partition(name).into_iter().filter_map(end));
        self.check("log end", replica, log_end, is_true);

        let period = if replica.has_leader || is_hosted { period } else { self.ever() };
        let bounds = |one: PartitionTruth<'_>| lag_bounds(one, broker, is_hosted);
        let is_true = period.spans_lag(replica.behind, |truth| {
            truth.partition(name).into_iter().filter_map(bounds)
        });
        self.check("replica lag", replica, replica.behind, is_true);

        self.judge_divergence(replica, log_end);
    }

    /// Requires that a hosted console shows a log that diverges from the leader's, and judges the
    /// shown offset.
    fn judge_divergence(&mut self, replica: ShownReplica<'_>, log_end: i64) {
        let ShownReplica { partition: name, broker, .. } = replica;
        let own_end = |one: PartitionTruth<'_>| one.replica(broker).map(|own| own.log_end);
        if self.tolerances.is_hosted {
            let diverges = |one: PartitionTruth<'_>| {
                one.leader_state().is_some()
                    && one.shared_end(broker).map(|shared| *shared.end()) < own_end(one)
            };
            let is_shown = replica.diverges_at.is_some();
            self.require("missing divergence", replica, is_shown, |truth| {
                truth.must_be(name, diverges)
            });
        }

        let Some(offset) = replica.diverges_at else { return };
        let diverges_there = |one: PartitionTruth<'_>| {
            one.shared_end(broker).is_some_and(|shared| shared.contains(&offset))
                && own_end(one) > Some(offset)
        };
        let is_true = self.just_now().any(|truth| truth.may_be(name, diverges_there));
        self.check("divergence", replica, offset..log_end, is_true);
    }
}

/// Whether the shown state of a replica fits this version of the partition.
fn has_role(
    partition: PartitionTruth<'_>,
    shown: ShownReplica<'_>,
    brokers: &BrokerEvidence,
    is_hosted: bool,
) -> bool {
    let ShownReplica { broker, role, .. } = shown;
    let truth = partition.truth;
    let has_power = |power| truth.node_is(broker, |node| node.power == power);
    let is_dead =
        if is_hosted { has_power(SimProcessState::Off) } else { brokers.may_be_silent(broker) };
    let is_in_isr = partition.state.isr.contains(&broker);

    match role {
        ReplicaSyncStatus::Leader => {
            partition.leader == Some(broker) && brokers.may_answer(truth, broker)
        }
        ReplicaSyncStatus::InSync => {
            is_in_isr && (truth.runs(broker) || brokers.may_answer(truth, broker))
        }
        ReplicaSyncStatus::OutOfSync => partition.is_out_of_sync(broker),
        ReplicaSyncStatus::CatchingUp => {
            partition.is_out_of_sync(broker) && partition.fetches(broker)
        }
        ReplicaSyncStatus::Truncating => {
            partition.acting(broker, ReplicaRole::Truncating).is_some()
        }
        ReplicaSyncStatus::Dead => is_dead,
        ReplicaSyncStatus::LastComplete => {
            is_dead && (is_in_isr || partition.state.elr.contains(&broker))
        }
        ReplicaSyncStatus::Starting => {
            (truth.runs(broker) || !is_hosted) && brokers.may_not_answer(truth, broker)
        }
        ReplicaSyncStatus::StaleLeader => is_stale_leader(partition, broker),
        ReplicaSyncStatus::Suspended => has_power(SimProcessState::Suspended),
    }
}

/// From the records that a replica shares with the leader to the leader's log end, or to the
/// highest one while there is no leader.
fn lag_bounds(
    partition: PartitionTruth<'_>,
    broker: BrokerId,
    is_hosted: bool,
) -> Option<LagBounds> {
    let end = match partition.leader {
        Some(leader) => partition.replica(leader)?.log_end,
        None => partition.truth.highest_log_end(partition.id),
    };
    // A client with old metadata compares a replica that has been removed with the present leader.
    let Some(shared) = partition.shared_end(broker) else {
        return (!is_hosted).then_some(LagBounds { position: end..=end, end: end..=end });
    };

    // The epochs of a log are known only to a hosted console, and only once its leader runs.
    // Otherwise the log ends are compared.
    let knows_epochs = is_hosted && partition.leader_state().is_some();
    let own = partition.replica(broker)?;
    let own_end = own.log_end;
    let highest = if knows_epochs { *shared.end() } else { own.peak_end };

    // A client cannot read the log of a broker that is down, so without a leader its lag is a lower
    // bound.
    let is_end_readable = is_hosted || partition.observable_leader().is_some();
    let least_end = if is_end_readable { end } else { own_end.min(end) };

    // It can have read the leader's log end before the election. Without one, a lag counts up to
    // the highest.
    let peaks = partition
        .state
        .replicas
        .iter()
        .filter_map(|id| partition.replica(*id))
        .map(|replica| replica.peak_end);
    let most_end = if knows_epochs { end } else { peaks.fold(end, i64::max) };
    Some(LagBounds { position: *shared.start()..=highest, end: least_end..=most_end })
}
