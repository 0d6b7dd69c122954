//! Collects the observations that the assessment needs: outages, replicas that catch up, the worst
//! partitions, and losses.
//!
//! Not here: the assessment (`view/assessment`), and the history of a finding (`explain`).

use super::Observer;
use super::diagnosis::ClusterDiagnosisReport;
use super::event_ring::EventRing;
use super::partition::BrokerAvailability;
use super::partition::ObservedPartition;
use crate::observation::ObservedClusterInfo;
use crate::observation::broker::ObservedBroker;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::brokers::{BrokerCardReader, ObservedBrokers, QuorumReader};
use crate::observation::clients::ClientReader;
use crate::observation::diagnosis::Diagnoser;
use crate::observation::groups::ObservedGroups;
use crate::observation::host_info::HostInfo;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use crate::observation::ledger::ObservedLedger;
use crate::observation::losses::{Loss, ObservedLosses};
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::observation::partitions::elections::ObservedElections;
use crate::observation::partitions::handovers::HandoverCause;
use crate::observation::rule_checks::RuleChecks;
use kafkarium_command::Acks;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::ReplicaRole;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::{Finding, RECENT_LOSS_MS, assess};
use kafkarium_view::ledger::AckedRecordLoss;
use kafkarium_view::{BlockedMove, MoveObstacle};
use kafkarium_view::{
    BrokerCatchUpView, BrokerState, ClusterTime, ClusterView, FailoverSteps, GroupLagDiagnosis,
    HealthSummary, LostRecords, Measured, OutageSummary, PartitionCount, PartitionName,
    StaleLeader, TimelineEventKind,
};
use std::sync::Arc;

/// How long a loss that is over still counts as recent, in milliseconds.
const RECENT_MS: u64 = 30_000;

/// How long the steps of a failover stay after the broker is in sync again, in milliseconds.
const REPAIR_SHOWN_MS: u64 = 60_000;

/// The most groups with one kind of problem that are reported.
const REPORTED_GROUPS_MAX: usize = 20;

/// A leader has learned that it is replaced within this time, unless it is cut off, in
/// milliseconds.
const METADATA_DELAY_MS: u64 = 1_000;

/// Collects the inputs of the assessment.
pub(crate) struct HealthReader<'a> {
    host: &'a HostInfo,
    setup: &'a ObservedClusterInfo,
    is_attached: bool,
    time: ClusterTime,
    events: &'a EventRing,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    io: &'a BrokerIoAnomalyDetector,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    elections: &'a ObservedElections,
    groups: &'a ObservedGroups,
    ledger: &'a ObservedLedger,
    losses: &'a ObservedLosses,
    rules: &'a RuleChecks,
    cards: BrokerCardReader<'a>,
    quorum: QuorumReader<'a>,
    clients: ClientReader<'a>,
    diagnoser: Diagnoser<'a>,
}

impl<'a> HealthReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> HealthReader<'a> {
        HealthReader {
            host: &observer.host,
            setup: observer.host.setup(),
            is_attached: observer.host.is_attached(),
            time: observer.timeline.time(),
            events: observer.timeline.events(),
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            io: observer.brokers.io(),
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            elections: &observer.elections,
            groups: observer.coordinators.groups(),
            ledger: &observer.ledger,
            losses: &observer.losses,
            rules: &observer.rules,
            cards: BrokerCardReader::new(observer),
            quorum: QuorumReader::new(observer),
            clients: ClientReader::new(observer),
            diagnoser: Diagnoser::new(observer),
        }
    }

    /// The present findings. They need no partition rows and no timeline.
    pub(super) fn findings(&self) -> Vec<Finding> {
        self.assess(self.health_summary(self.diagnoser.lagging_groups(None)))
    }

    /// The findings and diagnoses for `status --why`, which examines more groups than a view does.
    pub(super) fn diagnosis_report(&self) -> ClusterDiagnosisReport {
        let awaiting_commit = self
            .groups
            .without_commit_interval()
            .filter(|(name, _)| {
                !self.groups.has_last_known_lag(name, &self.clients.group_lookups())
            })
            .take(REPORTED_GROUPS_MAX)
            .collect();
        let lagging = self.diagnoser.all_lagging_groups(REPORTED_GROUPS_MAX);
        let mut health = HealthSummary { awaiting_commit, ..self.health_summary(lagging) };
        health.awaiting_commit.retain(|(name, _)| health.stuck.iter().all(|one| one.name != *name));

        let findings = self.assess(health.clone());
        self.diagnoser.report(health, findings)
    }

    fn assess(&self, health: HealthSummary) -> Vec<Finding> {
        // Building the graph takes time, and only the trend of a lag confirms a bottleneck in it.
        let is_lagging =
            |group: &Arc<str>| health.lagging.iter().any(|lagging| lagging.group == *group);
        let pipelines = (!health.lagging.is_empty())
            .then(|| Box::new(self.clients.pipeline_graph(0)))
            .filter(|graph| {
                let slowest = graph
                    .bottleneck
                    .as_ref()
                    .and_then(|bottleneck| graph.application(&bottleneck.application));
                slowest.is_some_and(|application| application.groups.iter().any(is_lagging))
            });

        assess(&ClusterView {
            at_ms: self.time.at_ms,
            host: self.host.view(),
            totals: self.partitions.health_counts(),
            internal: self.partitions.internal_counts(),
            brokers: self.cards.broker_cards(0),
            controllers: self.cards.controller_cards(),
            health,
            verdict: self.rules.verdict(),
            pipelines,
            ..ClusterView::default()
        })
    }

    /// A broker that acts as the leader of partitions that have another one.
    fn stale_leader(&self) -> Option<StaleLeader> {
        self.brokers.iter().filter(|broker| broker.state.is_responsive()).find_map(|broker| {
            let names: Vec<&PartitionName> = self
                .stale_leaderships(broker)
                .into_iter()
                .map(|partition| &partition.name)
                .collect();
            let name = (*names.iter().min_by_key(|name| name.is_internal())?).clone();

            let internal = names.iter().filter(|name| name.is_internal()).count() as u32;
            let count = PartitionCount { user: names.len() as u32 - internal, internal };
            Some(StaleLeader { name, broker: broker.id, count })
        })
    }

    /// The partitions that a broker still acts as the leader of, although another one is elected.
    fn stale_leaderships(&self, broker: &ObservedBroker) -> Vec<&'a ObservedPartition> {
        let is_replaced = |partition: &&ObservedPartition| {
            partition.state.leader.is_some_and(|leader| leader != broker.id)
        };

        // The brokers of an attached cluster do not report their roles, but their metadata shows
        // them.
        if self.is_attached {
            return broker
                .stale_leaderships
                .iter()
                .filter_map(|id| self.partitions.get(*id))
                .filter(is_replaced)
                .collect();
        }

        let acts_as_leader = |partition: &&ObservedPartition| {
            self.time.at_ms >= partition.leader_since_ms + METADATA_DELAY_MS
                && partition.state.replicas.contains(&broker.id)
                && partition
                    .replica_report(broker.id)
                    .is_some_and(|report| report.role == ReplicaRole::Leader)
        };

        // A broker stays unfenced if its heartbeats arrive, and the metadata does not. That is
        // rare, so a few partitions decide it.
        let is_zombie = broker.state != BrokerState::Running
            || self.partitions.worst_first().filter(is_replaced).any(|one| acts_as_leader(&one));
        if !is_zombie {
            return Vec::new();
        }
        let unhealthy = self.partitions.unhealthy().filter_map(|id| self.partitions.get(id));
        unhealthy.filter(is_replaced).filter(acts_as_leader).collect()
    }

    /// The first reassignment whose new replica cannot fetch, or else one that its throttle keeps
    /// from ending.
    fn blocked_move(&self) -> Option<BlockedMove> {
        if self.partitions.health_counts().moving == 0 {
            return None;
        }

        let blocked = self.partitions.iter().find_map(|partition| {
            let state = &partition.state;
            let mut copying = state.adding.iter().filter(|id| !state.isr.contains(id));
            copying.find_map(|&broker| {
                let obstacle = self.move_obstacle(partition, broker)?;
                Some(BlockedMove { name: partition.name.clone(), broker, obstacle })
            })
        });
        blocked.or_else(|| self.diagnoser.move_behind_throttle())
    }

    fn move_obstacle(&self, partition: &ObservedPartition, id: BrokerId) -> Option<MoveObstacle> {
        let broker = self.brokers.get(id)?;
        let Some(leader) = partition.counted.leader else { return Some(MoveObstacle::NoLeader) };

        match broker.availability() {
            BrokerAvailability::Up { .. } if broker.has_full_disk() => Some(MoveObstacle::DiskFull),
            BrokerAvailability::Up { .. } => {
                self.io.is_link_silent(leader, id).then_some(MoveObstacle::LinkDown(leader))
            }
            // It may be only this machine that does not reach it.
            BrokerAvailability::OnlyListed => None,
            _ => Some(MoveObstacle::NotServing),
        }
    }

    /// The recent outage that matters most: one that still lasts first, then that of a broker
    /// before a controller's, then the newest.
    fn last_outage(&self) -> Option<OutageSummary> {
        let outages =
            self.brokers.iter().filter_map(|broker| Some((broker, broker.outage.as_ref()?)));
        let recent = outages.filter(|(_, outage)| {
            outage
                .back_at_ms
                .is_none_or(|back_ms| self.time.at_ms.saturating_sub(back_ms) < RECENT_MS)
        });
        let (broker, _) = recent.max_by_key(|(broker, outage)| {
            (outage.back_at_ms.is_none(), !broker.is_controller_only, outage.at_ms)
        })?;

        let can_predict_fencing = self.controller.can_predict_fencing(self.is_attached);
        broker.outage_summary(self.setup.cluster.broker_session_timeout_ms, can_predict_fencing)
    }

    /// Whether a broker is back and leads nothing, although it is a preferred replica in sync.
    fn awaits_preferred_election(&self, outage: &OutageSummary) -> bool {
        let broker = outage.broker;
        let is_preferred = |partition: &ObservedPartition| {
            partition.state.replicas.first() == Some(&broker)
                && partition.state.isr.contains(&broker)
        };
        outage.back_at_ms.is_some()
            && self.partitions.broker_partition_counts(broker).leaders == 0
            && self.partitions.iter().any(is_preferred)
    }

    /// The steps of the broker that failed last, or of an earlier one that is not repaired yet.
    /// Those of a repair end after [`REPAIR_SHOWN_MS`], or with the next fault.
    fn failover_steps(&self) -> Option<FailoverSteps> {
        let brokers = self
            .brokers
            .iter()
            .filter(|broker| !broker.is_controller_only && !broker.is_unreachable());
        let failed = brokers.filter_map(|broker| {
            Some((broker.failover_steps()?, broker.repaired_at_ms(), broker.outage.as_ref()?.at_ms))
        });
        let (steps, repaired_ms, _) = failed
            .max_by_key(|(_, repaired_ms, at_ms)| (repaired_ms.is_none(), *repaired_ms, *at_ms))?;

        let is_over = repaired_ms.is_some_and(|at_ms| {
            self.time.at_ms >= at_ms + REPAIR_SHOWN_MS || self.has_fault_since(at_ms)
        });
        (!is_over).then_some(steps)
    }

    /// Whether a fault has begun at or after a time.
    fn has_fault_since(&self, at_ms: u64) -> bool {
        use TimelineEventKind as Kind;
        let kinds = [
            Kind::BrokerDied,
            Kind::BrokerStopped,
            Kind::Suspended,
            Kind::LinkCut,
            Kind::LinkSlow,
            Kind::LinkLossy,
            Kind::DiskSlow,
            Kind::DiskFault,
            Kind::Clock,
            Kind::Access,
        ];
        // A pause and a refused login have these kinds too, but no duration.
        let mut events = kinds.into_iter().flat_map(|kind| self.events.of_kind_since(kind, at_ms));
        events.any(|event| {
            event.at_ms <= self.time.at_ms
                && (event.until_ms.is_some() || event.is_ongoing_at(at_ms))
        })
    }

    /// The progress of a broker that is back from an outage; `None` if it has nothing to fetch, or
    /// cannot.
    fn catch_up_progress(&self, broker: &ObservedBroker) -> Option<BrokerCatchUpView> {
        if !broker.is_back || broker.state != BrokerState::Running {
            return None;
        }
        self.partitions.find_to_catch_up(broker.id, self.io, self.is_attached)?;

        // Replicas of internal topics are only counted when no others are left.
        let counts = self.partitions.broker_partition_counts(broker.id);
        let internal = self
            .partitions
            .internal_counts()
            .brokers
            .get(&broker.id)
            .map_or(0, |counts| counts.out_of_sync);
        let replicas = if counts.lagging > internal { counts.lagging - internal } else { internal };
        (replicas > 0).then_some(BrokerCatchUpView {
            broker: broker.id,
            replicas,
            records: counts.lagging_records,
            truncated: broker.truncated_records,
            is_fetching: self.partitions.is_fetching_out_of_sync(broker.id),
        })
    }

    /// The observations of the present, with the `lagging` groups that the caller has diagnosed.
    pub(super) fn health_summary(&self, lagging: Vec<GroupLagDiagnosis>) -> HealthSummary {
        let last_outage = self.last_outage();
        HealthSummary {
            awaits_preferred_election: last_outage
                .as_ref()
                .is_some_and(|outage| self.awaits_preferred_election(outage)),
            last_outage,
            failover: self.failover_steps(),
            silent_brokers: self
                .brokers
                .iter()
                .filter_map(|broker| broker.to_silent_broker(self.partitions))
                .collect(),
            catching_up: self
                .brokers
                .iter()
                .filter_map(|broker| self.catch_up_progress(broker))
                .collect(),
            worst: self.partitions.worst_per_severity(self.liveness),
            no_controller_since_ms: self.controller.missing_since_ms(),
            election: self.quorum.quorum_outage(),
            commit_stall: self.controller.commit_stall(self.is_attached),
            stuck: self.diagnoser.stuck_groups(REPORTED_GROUPS_MAX, &lagging),
            lost: self.lost_records(),
            disk: self.brokers.disk_losses().view(self.partitions, self.time.at_ms),
            diagnoses: self.diagnoser.all_diagnoses(),
            client_errors: self.diagnoser.recent_client_errors(),
            lagging,
            awaiting_commit: Vec::new(),
            without_coordinator: self.clients.groups_without_coordinator(),
            commits_beyond_log_end: self.clients.commits_beyond_log_end(),
            long_transaction: self.clients.long_transaction(),
            throttled: self.clients.throttled_client(),
            voter_shortage: self.quorum.voter_shortage(),
            missing_for_min_isr: self
                .partitions
                .find_below_min_isr()
                .map(ObservedPartition::out_of_sync)
                .unwrap_or_default(),
            unreadable: self.partitions.unreadable_records(),
            unclean_election: self.elections.worst_unclean(self.partitions, self.time.at_ms),
            stale_leader: self.stale_leader(),
            blocked_move: self.blocked_move(),
            has_uncommitted_elections: !self.elections.uncommitted().is_empty(),
            has_unaudited_election: self.elections.has_unaudited,
            lacks_serving_broker: !self.brokers.has_serving_broker(),
            no_topics: self.image.topics.is_empty(),
        }
    }

    /// The acknowledged records that the ledger has found lost; `None` if there are none.
    pub(super) fn lost_records(&self) -> Option<LostRecords> {
        let report = self.ledger.loss_report().filter(|report| report.counts.lost > 0)?;
        let all = report.lost.as_ref()?;
        // An older recording has only the sum of the losses.
        let newest = self.losses.newest();
        let loss = newest.map_or(all, |newest| &newest.records);

        let count = if self.diverged_records() > all.count {
            Measured::AtLeast(all.count)
        } else {
            Measured::Current(all.count)
        };
        let recent_from_ms = self.time.at_ms.saturating_sub(RECENT_LOSS_MS);
        let mut recent = self.events.of_kind_since(TimelineEventKind::RecordsLost, recent_from_ms);

        Some(LostRecords {
            count,
            earlier: newest.map_or(0, |newest| newest.earlier_count),
            name: PartitionName::new(&loss.partition.topic, loss.partition.partition),
            by_topic: self.ledger.lost_by_topic(),
            first_offset: loss.first_offset,
            last_offset: loss.last_offset,
            partitions: newest.map(Loss::newest_offsets).unwrap_or_default(),
            rule: self.describe_loss_cause(loss),
            is_recent: recent.next().is_some(),
        })
    }

    /// The records of users that former leaders will truncate. A loss among them may be found only
    /// then.
    fn diverged_records(&self) -> u64 {
        let unhealthy = self.partitions.unhealthy().filter_map(|id| self.partitions.get(id));
        let of_users = unhealthy.filter(|partition| !partition.name.is_internal());
        of_users
            .filter_map(|partition| {
                partition.state.replicas.iter().map(|id| partition.records_to_truncate(*id)).max()
            })
            .sum()
    }

    /// The rule of Kafka that allows the loss.
    fn describe_loss_cause(&self, loss: &AckedRecordLoss) -> String {
        let partition = self.partitions.by_name(&loss.partition.topic, loss.partition.partition);
        let cause = match self.losses.newest().and_then(|newest| newest.handover()) {
            Some(handover) => Some(partition.map_or(handover, |one| one.revise(handover)).cause),
            None => {
                partition.and_then(|one| one.cause_of_loss(loss.first_offset, loss.leader_epoch))
            }
        };
        let power_was_lost = self.brokers.iter().any(|broker| {
            broker.has_lost_power
                || broker
                    .outage
                    .as_ref()
                    .is_some_and(|outage| outage.state == BrokerState::PowerLost)
        });

        match (cause, loss.acks) {
            (Some(HandoverCause::Unclean), _) => "a leader was elected out of sync",
            (Some(HandoverCause::LastKnownLeader), _) => {
                "the last known leader came back without them"
            }
            (Some(HandoverCause::LeaderDied), Acks::Leader) => "acks=1 and the leader died",
            (_, Acks::Leader) => "acks=1 and the leader was replaced",
            (_, Acks::All) if power_was_lost => "power was lost before they were synced",
            _ => "no rule allows it",
        }
        .to_owned()
    }
}
