//! Turns the events of the engine and the host into events with a line of text.
//!
//! Invariants: every event is linked to its cause, also if it has no line. The last event of a
//! partition is also stored with the partition, so its reason outlives the ring buffer.
//!
//! Not here: the ring buffer (`event_ring`).

use super::super::partition::{BrokerAvailability, EventIdAndTime, liveness_of};
use kafkarium_command::quote_word;

use super::super::Observer;
use super::super::disk_loss::ObservedDiskRecordLoss;
use super::event_ring::NewClusterEvent;
use kafkarium_base::format::{format_counted_noun, format_thousands};
use kafkarium_command::access::AclResource;
use kafkarium_command::values::join_ids_or_none;
use kafkarium_engine::log::CleanerStats;
use kafkarium_engine::observe::{
    BrokerEvent, CausalEventId, EventKind, FailoverDifference, FencingReason,
    GroupCoordinatorEvent, PartitionElectionReason, QuorumRole, TruncationReason,
};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    BrokerState, NodeName, PartitionName, TimelineEventKind as TimelineKind, shorten_member_ids,
};

/// The minimum time between two entries for the same failed login, in milliseconds.
const LOGIN_FAILURE_INTERVAL_MS: u64 = 60_000;

/// The entry for the state of a broker's process; `None` if another event describes it better.
pub(crate) fn describe_process_state(
    node: NodeName,
    state: &BrokerState,
) -> Option<(TimelineKind, String)> {
    Some(match state {
        BrokerState::Killed => (TimelineKind::BrokerDied, format!("kill −9 {node}")),
        BrokerState::PowerLost => (TimelineKind::BrokerDied, format!("{node} lost power")),
        BrokerState::Crashed { message } => {
            (TimelineKind::BrokerDied, format!("{node} crashed: {message}"))
        }
        BrokerState::Silent { reason } => {
            (TimelineKind::BrokerDied, format!("{node} {}", BrokerState::describe_silence(reason)))
        }
        BrokerState::Stopped => (TimelineKind::BrokerStopped, format!("{node} stopped")),
        BrokerState::Suspended => (TimelineKind::Suspended, format!("{node} suspended")),
        BrokerState::Starting => (TimelineKind::BrokerStarting, format!("{node} starts")),
        BrokerState::Stopping => {
            (TimelineKind::BrokerStopped, format!("{node} hands over to stop"))
        }
        // A resumed broker just continues. A start is complete when the controller unfences the
        // broker.
        BrokerState::Running | BrokerState::Fenced | BrokerState::Unknown => return None,
    })
}

/// A range of offsets, as far as its end is known.
fn format_offset_range(from: i64, until: Option<i64>) -> String {
    match until {
        Some(until) if until - from == 1 => format!("offset {from}"),
        Some(until) => format!("offsets {from} to {}", until - 1),
        None => format!("offsets from {from} on"),
    }
}

/// The kind, text and subject of an entry.
struct EventDescription {
    kind: TimelineKind,
    text: String,
    broker: Option<BrokerId>,
    partition: Option<(PartitionId, PartitionName)>,
    is_ongoing: bool,
}

impl EventDescription {
    fn new(kind: TimelineKind, text: String) -> EventDescription {
        EventDescription { kind, text, broker: None, partition: None, is_ongoing: false }
    }

    fn with_broker(self, broker: BrokerId) -> EventDescription {
        EventDescription { broker: Some(broker), ..self }
    }

    fn with_partition(self, id: PartitionId, name: PartitionName) -> EventDescription {
        EventDescription { partition: Some((id, name)), ..self }
    }
}

impl Observer {
    /// Applies an event of a broker. Only events without an entry may be missing; for others, call
    /// [`Observer::record_event_gap`].
    pub fn apply_event(&mut self, event: &BrokerEvent) {
        let at_ms = event.at.as_millis();
        if !self.host.is_attached() {
            self.rules.check_event(event, &mut self.timeline);
        }

        let cause = event.cause.or_else(|| self.infer_cause(&event.kind));
        let event_ref = EventIdAndTime { at_ms, event: event.id };
        let line = match &event.kind {
            EventKind::Appended { .. }
            | EventKind::HighWatermark { .. }
            | EventKind::MetadataCommitted { .. }
            | EventKind::DecisionAppended { .. } => {
                self.changes.record_number_change();
                return;
            }
            EventKind::LeaderElected { partition, leader, leader_epoch, reason } => {
                self.on_leader_elected(event_ref, *partition, *leader, *leader_epoch, *reason)
            }
            EventKind::IsrChanged { partition, isr, elr: _, shrunk } => {
                self.on_isr_changed(event_ref, *partition, isr, *shrunk)
            }
            EventKind::BecameLeader { partition, leader_epoch, log_end, .. } => {
                self.update_partition_at(*partition, at_ms, |partition| {
                    partition.on_became_leader(event.id.broker, *leader_epoch, *log_end);
                    Some(())
                });
                None
            }
            EventKind::Truncated { partition, from, to, reason } => {
                self.log_details.record_truncation(event.id.broker, *partition, *from, *to, at_ms);
                self.update_partition(*partition, |partition| {
                    partition.on_truncated(event.id.broker, *to);
                    Some(())
                });

                // Other replicas have the records after a damaged range.
                let is_repair = *reason == TruncationReason::Damaged;
                if is_repair {
                    None
                } else {
                    self.on_truncated(event.id.broker, *partition, from - to)
                }
            }
            EventKind::LogDamaged { .. }
            | EventKind::LogRepaired { .. }
            | EventKind::LeadsWithLoss { .. } => self.on_log_damage(event),
            EventKind::LogDirChanged { partition, from, to } => {
                let broker = event.id.broker;
                let what = format!("moved from log directory {from} to {to} on broker {broker}");
                self.describe_partition_change(*partition, &what)
            }
            EventKind::LogCleaned { partition, stats, .. } => {
                self.describe_compaction(event.id.broker, *partition, stats)
            }
            EventKind::ReassignmentDone { partition, replicas } => {
                let what = format!("moved to {}", join_ids_or_none(replicas));
                self.describe_partition_change(*partition, &what)
            }
            EventKind::KafkaDiffers { partition, difference } => {
                self.describe_difference(*partition, *difference)
            }
            EventKind::Group(payload) => self.on_group_event(event.id, payload),
            EventKind::QuorumRole { from, to, epoch, .. } => {
                self.controller.history_mut().on_role_change(event.id, at_ms, *from, *to, *epoch);
                self.on_broker_event(event.id, at_ms, &event.kind)
            }
            EventKind::AuthenticationFailed { host, user, error, .. } => {
                let client = user.clone().unwrap_or_else(|| format!("a client at {host}"));
                self.describe_login_failure(
                    event.id.broker,
                    at_ms,
                    format!("{client} cannot log in: {error}"),
                )
            }
            kind => self.on_broker_event(event.id, at_ms, kind),
        };

        self.record_event(event, cause, line);
    }

    /// Adds an event to the timeline. Of one without a description, only the cause is kept.
    fn record_event(
        &mut self,
        event: &BrokerEvent,
        cause: Option<CausalEventId>,
        line: Option<EventDescription>,
    ) {
        let at_ms = event.at.as_millis();
        let Some(EventDescription { kind, text, broker, partition, is_ongoing }) = line else {
            self.timeline.events_mut().link_cause(event.id, cause);
            return;
        };

        let new = NewClusterEvent {
            event: event.id,
            cause,
            at_ms,
            kind,
            text,
            broker,
            partition,
            is_ongoing,
        };
        self.timeline.events_mut().add_with_source(new, Some(&event.kind));
    }

    /// The line with a partition's name and `what` has happened to it; `None` if it is unknown.
    fn describe_partition_change(&self, id: PartitionId, what: &str) -> Option<EventDescription> {
        let partition = self.partitions.get(id)?;
        let text = format!("{} {what}", partition.name);
        let line = EventDescription::new(TimelineKind::TopicChanged, text);
        Some(line.with_partition(partition.id, partition.name.clone()))
    }

    /// The line for a case in which Kafka would behave differently; `None` for internal partitions.
    fn describe_difference(
        &self,
        id: PartitionId,
        difference: FailoverDifference,
    ) -> Option<EventDescription> {
        let name = &self.partitions.get(id).filter(|partition| !partition.name.is_internal())?.name;
        let text = match difference {
            FailoverDifference::EligibleReplicasKept => format!(
                "Kafka would leave {name} offline until an unclean election: it clears the \
                 eligible replicas when min.insync.replicas changes. Here they stay eligible"
            ),
            FailoverDifference::EmptyLeaderExcluded(broker) => format!(
                "Kafka would elect the empty broker {broker} for {name} and lose every record, \
                 unless an eligible replica returns. Here only an unclean election does that"
            ),
            FailoverDifference::MarkerAwaitsLeader => format!(
                "Kafka would end this transaction without a marker in {name}, which blocks its \
                 consumers with read_committed. Here the producer waits until {name} has a leader"
            ),
            FailoverDifference::DeletedTopicOffsetsRemoved => format!(
                "Kafka would keep offsets of the deleted topic, and a group would skip records of \
                 the new {name}. Here they are removed"
            ),
            FailoverDifference::ShareStartOffsetLowered => format!(
                "Kafka would keep a share group beyond the end of {name}, so that it skips new \
                 records. Here it continues at the end"
            ),
            FailoverDifference::OlderBatchRecognized => format!(
                "Kafka would answer a repeated batch for {name} with OUT_OF_ORDER_SEQUENCE_NUMBER \
                 after a restart. Here it is recognized as a duplicate"
            ),
        };

        Some(
            EventDescription::new(TimelineKind::KafkaDiffers, text)
                .with_partition(id, name.clone()),
        )
    }

    /// Clients retry many times a second, which would push other events out of the timeline: a text
    /// is shown once a minute.
    fn describe_login_failure(
        &self,
        broker: BrokerId,
        at_ms: u64,
        text: String,
    ) -> Option<EventDescription> {
        let since_ms = at_ms.saturating_sub(LOGIN_FAILURE_INTERVAL_MS);
        let mut recent = self.timeline.events().of_kind_since(TimelineKind::Access, since_ms);
        let is_repeated = recent.any(|entry| entry.text() == text);
        (!is_repeated)
            .then(|| EventDescription::new(TimelineKind::Access, text).with_broker(broker))
    }

    /// The line for records that a disk has lost, or that the broker has again.
    fn on_log_damage(&mut self, event: &BrokerEvent) -> Option<EventDescription> {
        let at_ms = self.timeline.now_ms();
        let disk_loss = |from, until, is_certain| ObservedDiskRecordLoss {
            at_ms,
            event: event.id,
            from,
            until,
            is_certain,
            is_permanent: false,
        };

        match &event.kind {
            EventKind::LogDamaged { partition, from, until, is_certain, reason } => {
                self.brokers
                    .disk_losses_mut()
                    .record(*partition, disk_loss(*from, *until, *is_certain));
                let lacks = if *is_certain { "lacks" } else { "may lack" };
                let text = format!("{lacks} {}: {reason}", format_offset_range(*from, *until));
                Some(self.describe_log_damage(
                    event.id.broker,
                    *partition,
                    TimelineKind::DiskFault,
                    &text,
                ))
            }
            EventKind::LogRepaired { partition } => {
                self.brokers.disk_losses_mut().clear(event.id.broker, *partition);
                Some(self.describe_log_damage(
                    event.id.broker,
                    *partition,
                    TimelineKind::TopicChanged,
                    "has all of its records again",
                ))
            }
            EventKind::LeadsWithLoss { partition, from, until, is_certain } => {
                let loss = ObservedDiskRecordLoss {
                    is_permanent: true,
                    ..disk_loss(*from, *until, *is_certain)
                };
                self.brokers.disk_losses_mut().record(*partition, loss);

                let are = match (is_certain, *until == Some(from + 1)) {
                    (true, true) => "is",
                    (true, false) => "are",
                    (false, _) => "may be",
                };
                let text = format!(
                    "leads with what is left, no other replica is complete: {} {are} lost",
                    format_offset_range(*from, *until)
                );
                Some(self.describe_log_damage(
                    event.id.broker,
                    *partition,
                    TimelineKind::RecordsLost,
                    &text,
                ))
            }
            _ => None,
        }
    }

    /// A line about a replica that has lost records.
    fn describe_log_damage(
        &self,
        broker: BrokerId,
        id: PartitionId,
        kind: TimelineKind,
        what: &str,
    ) -> EventDescription {
        let partition =
            self.partitions.get(id).map(|partition| (partition.id, partition.name.clone()));
        let name = match &partition {
            Some((_, name)) => name.to_string(),
            None if id == PartitionId::METADATA => "the metadata log".to_owned(),
            None => "a partition".to_owned(),
        };
        EventDescription {
            partition,
            ..EventDescription::new(kind, format!("{name} on {broker} {what}"))
        }
        .with_broker(broker)
    }

    fn describe_compaction(
        &self,
        broker: BrokerId,
        partition: PartitionId,
        done: &CleanerStats,
    ) -> Option<EventDescription> {
        let number =
            |count: u64| i64::try_from(count).map_or_else(|_| count.to_string(), format_thousands);
        let before = number(done.records_before);
        let after = number(done.records_after);
        let records = if done.records_before == 1 { "record" } else { "records" };

        let what = format!("compacted on broker {broker}: {before} {records} to {after}");
        Some(self.describe_partition_change(partition, &what)?.with_broker(broker))
    }

    /// Records an event of a group's coordinator. Only the start and the end of a rebalance have a
    /// line.
    fn on_group_event(
        &mut self,
        event: CausalEventId,
        change: &GroupCoordinatorEvent,
    ) -> Option<EventDescription> {
        Some(match change {
            GroupCoordinatorEvent::Rebalancing { group, cause, .. } => {
                self.coordinators.record_rebalance_event(group, event);
                EventDescription::new(
                    TimelineKind::GroupRebalances,
                    format!("{group} rebalances: {}", shorten_member_ids(cause)),
                )
            }
            GroupCoordinatorEvent::Stable { group, generation, members } => {
                let members =
                    format_counted_noun(i64::try_from(*members).unwrap_or(i64::MAX), "member");
                EventDescription::new(
                    TimelineKind::GroupStable,
                    format!("{group} is stable, generation {generation}, {members}"),
                )
            }
            GroupCoordinatorEvent::CoordinatorLoaded { partition, .. } => {
                self.coordinators.record_load(
                    partition.partition,
                    event.broker,
                    self.timeline.now_ms(),
                );
                return None;
            }
            GroupCoordinatorEvent::CoordinatorUnloaded { .. }
            | GroupCoordinatorEvent::Empty { .. }
            | GroupCoordinatorEvent::Deleted { .. } => return None,
        })
    }

    /// Records an event about a broker, the quorum, a topic or a client, and returns its line if it
    /// has one.
    fn on_broker_event(
        &mut self,
        event: CausalEventId,
        at_ms: u64,
        kind: &EventKind,
    ) -> Option<EventDescription> {
        let reporter = event.broker;
        Some(match kind {
            EventKind::BrokerFenced { broker: id, .. } => {
                self.brokers.record_fenced(*id, event, at_ms);
                EventDescription::new(TimelineKind::Fenced, format!("fenced {id}")).with_broker(*id)
            }
            EventKind::BrokerUnfenced { broker } => {
                self.brokers.record_unfenced(*broker);
                EventDescription::new(
                    TimelineKind::BrokerUp,
                    format!("{} is up", self.brokers.name_of(*broker)),
                )
                .with_broker(*broker)
            }
            EventKind::QuorumRole { to: QuorumRole::Leader, epoch, .. } => {
                let text = format!("{reporter} is the controller, epoch {epoch}");
                EventDescription::new(TimelineKind::ControllerElected, text).with_broker(reporter)
            }
            EventKind::QuorumRole { to: QuorumRole::Candidate, epoch, .. } => {
                EventDescription::new(
                    TimelineKind::CandidateStands,
                    format!("{reporter} is a candidate in epoch {epoch}"),
                )
                .with_broker(reporter)
            }
            // Each broker reports it when it reads the record in its log.
            EventKind::VotersChanged { voters } => {
                if !self.controller.history_mut().update_voters(reporter, voters) {
                    return None;
                }
                EventDescription::new(
                    TimelineKind::ConfigChanged,
                    format!("the quorum's voters are {}", join_ids_or_none(voters)),
                )
            }
            EventKind::TopicCreated { topic, partitions, .. } => {
                let text = format!(
                    "topic {topic} created, {}",
                    format_counted_noun(i64::from(*partitions), "partition")
                );
                EventDescription::new(TimelineKind::TopicChanged, text)
            }
            EventKind::TopicDeleted { topic } => {
                EventDescription::new(TimelineKind::TopicChanged, format!("topic {topic} deleted"))
            }
            EventKind::StorageFailed { reason } => {
                self.brokers.record_disk_error(reporter, reason.clone());
                EventDescription::new(
                    TimelineKind::DiskFault,
                    format!("{}'s disk failed: {reason}", self.brokers.name_of(reporter)),
                )
                .with_broker(reporter)
            }
            EventKind::StoreDamaged { everything, reason: why } => {
                let what = if *everything {
                    "nothing on it can be read"
                } else {
                    "votes and settings may be old"
                };
                EventDescription::new(
                    TimelineKind::DiskFault,
                    format!("broker {reporter}'s disk is damaged, {what}: {why}"),
                )
                .with_broker(reporter)
            }
            _ => return describe_client_event(reporter, kind),
        })
    }

    /// The cause of an event that names none: the host's action on the broker. A session expires
    /// because the broker is silent, and only the host knows why it is.
    fn infer_cause(&self, kind: &EventKind) -> Option<CausalEventId> {
        match kind {
            // The cause is the end of the old process. The registration of the new one reveals it.
            EventKind::BrokerFenced { broker, reason: FencingReason::Restarted }
                if let Some(outage) = &self.brokers.get(*broker)?.outage
                    && outage.back_at_ms.is_none()
                    && outage.start_event.is_some() =>
            {
                outage.start_event
            }
            EventKind::BrokerFenced { broker, .. } => {
                let known = self.brokers.get(*broker)?;
                match liveness_of(self.brokers.liveness(), *broker) {
                    BrokerAvailability::Up { .. } if known.host_state != BrokerState::Stopping => {
                        None
                    }
                    _ => known.state_event,
                }
            }
            EventKind::BrokerUnfenced { broker } => self.brokers.get(*broker)?.state_event,
            EventKind::LeaderElected { partition, .. }
            | EventKind::IsrChanged { partition, shrunk: true, .. } => {
                if let Some(start) = self.find_start_of_bulk_change(*partition, kind) {
                    return Some(start);
                }

                // A periodic heartbeat, which has no cause, asks for a controlled shutdown.
                let replicas = &self.partitions.get(*partition)?.state.replicas;
                let mut brokers = replicas.iter().filter_map(|id| self.brokers.get(*id));
                brokers.find(|broker| broker.host_state == BrokerState::Stopping)?.state_event
            }
            EventKind::QuorumRole { to: QuorumRole::Leader | QuorumRole::Candidate, .. } => {
                self.controller.lost_event()
            }
            _ => None,
        }
    }

    /// The fencing or unfencing that has changed a partition. The controller changes many
    /// partitions in several steps, and only the first step names its cause.
    fn find_start_of_bulk_change(
        &self,
        id: PartitionId,
        kind: &EventKind,
    ) -> Option<CausalEventId> {
        if self.host.is_attached() {
            return None;
        }
        let events = self.timeline.events();

        // A partition without a leader has waited for the return of its new one.
        if let EventKind::LeaderElected { leader: Some(leader), reason, .. } = kind
            && *reason != PartitionElectionReason::Unclean
            && let Some(lost) = events.ongoing_for_partition(TimelineKind::LeaderLost, id)
        {
            let returns = events.of_kind_since(TimelineKind::BrokerUp, lost.at_ms);
            return Some(returns.filter(|entry| entry.broker == Some(*leader)).last()?.event);
        }

        let mut in_sync = self.partitions.get(id)?.last_event_isr.iter();
        let fencing = in_sync.find_map(|broker| self.brokers.get(*broker)?.fencing)?;
        let at_ms = events.entry_or_nearest_cause(fencing).ok()??.at_ms;

        // Of several brokers that are fenced at once, the first step names the last one.
        let fencings = events.of_kind_since(TimelineKind::Fenced, at_ms);
        Some(fencings.take_while(|entry| entry.at_ms == at_ms).last()?.event)
    }

    /// Applies the controller's election to a partition, and returns its line. The first leader of
    /// a new partition has none.
    fn on_leader_elected(
        &mut self,
        mark: EventIdAndTime,
        id: PartitionId,
        leader: Option<BrokerId>,
        epoch: i32,
        reason: PartitionElectionReason,
    ) -> Option<EventDescription> {
        if reason == PartitionElectionReason::Created {
            self.elections.record_uncommitted_topic(id.topic, self.timeline.now_ms());
            return None;
        }

        self.elections.count_election(reason);
        let former =
            self.partitions.get(id).and_then(|partition| self.brokers.get(partition.last_leader?));
        let has_died = former.is_some_and(|former| {
            matches!(
                former.state,
                BrokerState::Killed | BrokerState::PowerLost | BrokerState::Crashed { .. }
            )
        });

        let outage = former.and_then(|former| former.outage.as_ref());
        let failed_ms = outage.filter(|one| one.back_at_ms.is_none()).map(|one| one.at_ms);

        // A new controller can decide an epoch again that its predecessor has not committed.
        let committed =
            self.metadata.image().partition(id).filter(|state| state.leader_epoch < epoch).cloned();
        let deposed = self.update_partition_at(id, mark.at_ms, |partition| {
            if let Some(committed) = committed
                && epoch <= partition.state.leader_epoch
            {
                partition.revert_to_committed(committed);
            }
            partition.record_election(mark, leader, epoch, reason, has_died, failed_ms);
            Some(partition.set_leader(mark.at_ms, leader, epoch))
        })?;
        self.record_leader_change(id, deposed, mark.at_ms);

        if matches!(
            reason,
            PartitionElectionReason::Unclean | PartitionElectionReason::LastKnownLeader
        ) {
            self.brokers.record_unclean_election();
            if let Some(leader) = leader {
                let committed = self
                    .partitions
                    .get(id)
                    .and_then(|partition| partition.high_watermark)
                    .unwrap_or(0);
                self.elections.record_unclean(
                    id,
                    leader,
                    reason,
                    committed,
                    self.timeline.now_ms(),
                );
            }
        }
        self.elections.record_uncommitted(id, self.timeline.now_ms());

        let name = self.partitions.get(id)?.name.clone();
        let line = match leader {
            Some(leader) => {
                self.timeline.events_mut().end_for_partition(
                    TimelineKind::LeaderLost,
                    id,
                    mark.at_ms,
                );
                let how = match reason {
                    PartitionElectionReason::Unclean => {
                        ", elected out of sync: records may be lost"
                    }
                    PartitionElectionReason::EligibleLeaderReplica => ", from the ELR",
                    PartitionElectionReason::Preferred => ", its preferred replica",
                    _ => "",
                };
                EventDescription::new(
                    TimelineKind::LeaderElected,
                    format!("{name} led by {leader}, epoch {epoch}{how}"),
                )
                .with_broker(leader)
            }
            None => {
                let text = format!("{name} has no leader: no eligible replica runs");
                EventDescription {
                    is_ongoing: true,
                    ..EventDescription::new(TimelineKind::LeaderLost, text)
                }
            }
        };
        Some(EventDescription { partition: Some((id, name)), ..line })
    }

    /// Records the new ISR of a partition. The line is about the first broker that left or joined.
    fn on_isr_changed(
        &mut self,
        mark: EventIdAndTime,
        id: PartitionId,
        isr: &[BrokerId],
        shrunk: bool,
    ) -> Option<EventDescription> {
        let before = self.update_partition(id, |partition| {
            partition.isr_change = Some(mark);
            Some(std::mem::replace(&mut partition.last_event_isr, isr.to_vec()))
        });
        self.elections.count_isr_change(before.as_deref(), isr, shrunk);
        let before = before?;

        let name = self.partitions.get(id)?.name.clone();
        let kind = if shrunk { TimelineKind::IsrShrunk } else { TimelineKind::IsrExpanded };
        let text = format!("{name} ISR {} → {}", join_ids_or_none(&before), join_ids_or_none(isr));

        let changed = if shrunk {
            before.iter().find(|broker| !isr.contains(broker))
        } else {
            // The controller also reports a change of the ELR alone, which adds nobody to the ISR.
            Some(isr.iter().find(|broker| !before.contains(broker))?)
        };
        Some(EventDescription {
            broker: changed.copied(),
            partition: Some((id, name)),
            ..EventDescription::new(kind, text)
        })
    }

    fn on_truncated(
        &mut self,
        broker: BrokerId,
        id: PartitionId,
        records: i64,
    ) -> Option<EventDescription> {
        let name = self.partitions.get(id)?.name.clone();
        if records <= 0 {
            return None;
        }

        self.brokers.record_truncation(broker, records.unsigned_abs());
        let text = format!(
            "{name} on {broker} truncated {} that no other replica had",
            format_counted_noun(records, "record")
        );
        Some(EventDescription {
            partition: Some((id, name)),
            ..EventDescription::new(TimelineKind::Truncated, text).with_broker(broker)
        })
    }

    /// Adds an entry for the newest loss of acknowledged records.
    pub(crate) fn on_records_lost(&mut self) {
        let Some(newest) = self.losses.newest() else { return };
        let loss = &newest.records;

        let partition = self.partitions.by_name(&loss.partition.topic, loss.partition.partition);
        let named = partition.map(|partition| (partition.id, partition.name.clone()));
        let cause = newest.handover().and_then(|handover| Some(handover.election?.event));

        let count = i64::try_from(loss.count).unwrap_or(i64::MAX);
        // The count is that of all partitions, and the offsets are those of the first one.
        let is_only_partition = newest.partitions.len() <= 1
            && loss.count <= loss.last_offset.abs_diff(loss.first_offset) + 1;
        let earlier = match newest.earlier_count {
            0 => String::new(),
            count => format!(", after {count} earlier"),
        };
        let text = format!(
            "{} lost{} in {}, {}{earlier}",
            format_counted_noun(count, "acknowledged record"),
            if is_only_partition { "" } else { ", some" },
            loss.partition,
            format_offset_range(loss.first_offset, Some(loss.last_offset + 1))
        );

        let event = self.timeline.events_mut().allocate_host_event_id();
        let at_ms = self.timeline.now_ms();
        let kind = TimelineKind::RecordsLost;
        self.timeline.events_mut().add_or_merge(NewClusterEvent {
            event,
            cause,
            at_ms,
            kind,
            text,
            broker: None,
            partition: named,
            is_ongoing: false,
        });
    }
}

/// Describes the event of a broker that throttled or refused a client.
fn describe_client_event(reporter: BrokerId, kind: &EventKind) -> Option<EventDescription> {
    Some(match kind {
        EventKind::ClientThrottled { user, client_id, quota, limit, .. } => {
            let client = match (&**client_id, &**user) {
                ("", user) => format!("user {user}"),
                (client_id, "ANONYMOUS") => client_id.to_owned(),
                (client_id, user) => format!("{client_id} of user {user}"),
            };
            let text = format!("{client} is throttled, {} is {limit}", quota.name());
            EventDescription::new(TimelineKind::Throttled, text).with_broker(reporter)
        }
        EventKind::AuthorizationFailed {
            principal, operation, resource, name, is_denied, ..
        } => {
            let on = AclResource { kind: *resource, name: name.clone() };
            let user = principal.trim_start_matches("User:");
            let right = operation.name();
            let advice = if *is_denied {
                "an ACL denies it".to_owned()
            } else {
                let quoted = AclResource { kind: *resource, name: quote_word(name) };
                format!("acl add {} {right} {quoted} allows it", quote_word(user))
            };
            EventDescription::new(
                TimelineKind::Access,
                format!("{user} has no right to {right} {on}: {advice}"),
            )
            .with_broker(reporter)
        }
        _ => return None,
    })
}
