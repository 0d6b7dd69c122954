//! Observes an attached cluster through client requests. Its brokers report no events, so an event
//! is the difference between two responses and has a range of time. Bytes, votes and sessions are
//! unknown, and rules of replication are not checked, because the responses are from different
//! moments.
//!
//! Not here: the requests (`cluster/attached`).

use super::clients::ClientReader;
use super::coverage::{Freshness, GroupCoverage, KnownLogValues, OldOffsets};
use super::event_ring::NewClusterEvent;
use super::partitions::detail_view::PartitionDetailReader;
use super::partitions::partition::ObservedPartition;
use super::snapshot_planner::ATTENTION_MAX;
use super::{ObservedClusterInfo, Observer, PolledBrokerStatus};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{CausalEventId, PartitionElectionReason, QuorumNodeStatus};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    Measured, TimelineEventKind, TopicConfigRow, UnavailableClusterData, ViewRequest,
};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

impl Observer {
    /// An observer of an attached cluster.
    pub fn for_attached(setup: ObservedClusterInfo) -> Observer {
        let mut observer = Observer::empty(Arc::new(setup), true);
        // Nothing is in view before the console requests a view.
        observer.planner.set_request(ViewRequest { row_count: 0, ..ViewRequest::default() });
        observer
    }

    /// Lets a new observer take the place of that of another cluster. The ids of its events follow
    /// the old ones, so that their readers miss none.
    pub fn continue_after(&mut self, old: &Observer) {
        self.timeline.events_mut().start_after(old.timeline.events().last_id());
        if let Some(url) = old.http_url() {
            self.set_http_url(url);
        }
        self.changes.record_state_change();
    }

    /// Later events happened after this time, in milliseconds; `None`: at their own time.
    pub fn set_earliest_event_time(&mut self, since_ms: Option<u64>) {
        self.timeline.events_mut().since_ms = since_ms;
    }

    /// Sets whether the cluster is known to have no client quota.
    pub fn set_without_quotas(&mut self, is_without_quotas: bool) {
        self.clients.set_without_quotas(is_without_quotas);
    }

    /// Sets the brokers whose last connection was refused.
    pub fn set_refusing_brokers(&mut self, brokers: Vec<BrokerId>) {
        self.brokers.set_refusing(brokers);
    }

    /// Sets whether a broker answers and is listed, before a new state of it is set. `quorum` is
    /// the controller's report of a broker that does not answer.
    pub fn set_polled_status(
        &mut self,
        broker: BrokerId,
        status: PolledBrokerStatus,
        quorum: Option<QuorumNodeStatus>,
    ) {
        if self.brokers.set_polled_status(broker, status, quorum) {
            self.changes.record_state_change();
            self.refresh_brokers();
        }
    }

    /// Whether the last event of a broker says only that it is silent, and it is now known to be
    /// down. Setting its state again then reports its death.
    pub fn has_unreported_death(&self, id: BrokerId) -> bool {
        self.brokers.get(id).is_some_and(|broker| broker.has_unreported_death())
    }

    /// Sets the log directories of a running broker that have failed.
    pub fn set_failed_log_dirs(&mut self, broker: BrokerId, paths: &[String]) {
        if self.brokers.set_failed_log_dirs(broker, paths) {
            self.changes.record_state_change();
        }
    }

    /// Sets whether all log directories of a broker are cordoned (KIP-1066).
    pub fn set_cordoned(&mut self, broker: BrokerId, is_cordoned: bool) {
        self.brokers.set_cordoned(broker, is_cordoned);
    }

    /// Sets the partitions that a broker leads by its own metadata, and that have another leader in
    /// a later epoch.
    pub fn set_stale_leaderships(&mut self, broker: BrokerId, partitions: Vec<PartitionId>) {
        if self.brokers.set_stale_leaderships(broker, partitions) {
            self.changes.record_state_change();
        }
    }

    /// Sets whether the brokers require all of `min.insync.replicas` even of a partition with fewer
    /// replicas, as Kafka does before 3.7.
    pub fn set_unlimited_min_isr(&mut self, is_unlimited: bool) {
        if self.partitions.has_unlimited_min_isr != is_unlimited {
            self.partitions.has_unlimited_min_isr = is_unlimited;
            self.refresh_min_isr(&Arc::clone(self.metadata.image()));
        }
    }

    /// Sets the settings that the cluster has returned, by topic.
    pub fn set_topic_settings(&mut self, settings: &BTreeMap<String, Arc<[TopicConfigRow]>>) {
        self.coverage.settings.update(settings);
    }

    /// Sets which starts and sizes in the next snapshot of a broker are known.
    pub fn set_known_log_values(&mut self, broker: BrokerId, known: KnownLogValues) {
        self.coverage.set_log_values(broker, known);
        self.coverage.retain_brokers(|id| self.brokers.get(id).is_some());
    }

    /// Sets the offsets that are too old to describe the present.
    pub fn set_old_offsets(&mut self, old: OldOffsets) {
        if self.coverage.set_old_offsets(old) {
            self.changes.record_number_change();
        }
    }

    /// Sets what is known of each group that a coordinator lists.
    pub fn set_group_coverage(&mut self, groups: BTreeMap<Arc<str>, GroupCoverage>) {
        if self.coverage.set_groups(groups) {
            self.changes.record_number_change();
        }
    }

    /// Sets the data that the cluster does not return.
    pub fn set_refused_data(&mut self, refused: Vec<UnavailableClusterData>) {
        if self.coverage.set_refused(refused) {
            self.changes.record_state_change();
        }
    }

    /// Sets whether the cluster is too large to poll the end of every log.
    pub fn set_lacks_topic_rates(&mut self, lacks_rates: bool) {
        self.coverage.lacks_topic_rates = lacks_rates;
    }

    /// The settings that the cluster has last returned for a topic.
    pub fn topic_settings(&self, topic: &str) -> Option<&[TopicConfigRow]> {
        self.coverage.topic_settings(topic)
    }

    /// Whether the offsets of a group were never returned, and can be requested.
    pub fn awaits_group_offsets(&self, group: &str) -> bool {
        self.coverage.group(group).offsets == Freshness::Awaited
    }

    /// The number of such groups.
    pub fn unmeasured_group_count(&self) -> usize {
        self.coverage.unmeasured_group_count()
    }

    /// Sets whether the count of lost records waits for the end of a leader's log.
    pub fn set_awaits_log_end(&mut self, awaits_log_end: bool) {
        self.ledger.awaits_log_end = awaits_log_end;
    }

    /// Reports that a new leader lacks these offsets below the earlier high watermark. So its
    /// election was unclean, whatever the metadata has suggested.
    pub fn report_election_loss(&mut self, id: PartitionId, leader: BrokerId, lost: Range<i64>) {
        let revise = |partition: &mut ObservedPartition| {
            let (election, reason) = partition.election.as_mut()?;
            let was_clean = !matches!(
                reason,
                PartitionElectionReason::Unclean | PartitionElectionReason::LastKnownLeader
            );
            if was_clean {
                *reason = PartitionElectionReason::Unclean;
            }
            Some((partition.name.clone(), election.event, was_clean))
        };

        if let Some((name, election, was_clean)) = self.update_partition(id, revise) {
            let text = format!(
                "{name} has lost records: {leader} was elected out of sync, and its log ends at {}, \
                 below the high watermark {}",
                lost.start, lost.end
            );
            let at_ms = self.timeline.now_ms();
            let events = self.timeline.events_mut();
            let event = events.allocate_host_event_id();
            events.add_or_merge(NewClusterEvent {
                event,
                cause: Some(election),
                at_ms,
                kind: TimelineEventKind::RecordsLost,
                text,
                broker: Some(leader),
                partition: Some((id, name)),
                is_ongoing: false,
            });
            if was_clean {
                self.brokers.record_unclean_election();
                self.elections.recount_as_unclean();
            }
        }

        self.elections.record_loss(id, leader, lost, self.timeline.now_ms());
        self.changes.record_state_change();
    }

    /// Sets how often high watermarks are requested.
    pub fn set_offsets_period_ms(&mut self, period_ms: u64) {
        self.partitions.set_poll_period_ms(period_ms);
    }

    /// Sets when the offsets of the groups in the next snapshot were reported, in milliseconds, if
    /// that was before it.
    pub fn set_offsets_reported_at(&mut self, reported: BTreeMap<Arc<str>, u64>) {
        self.coordinators.set_offsets_reported_at(reported);
    }

    /// Sets when each broker has last returned high watermarks, in milliseconds.
    pub fn set_ends_reported_at(&mut self, reported: BTreeMap<BrokerId, u64>) {
        self.coordinators.set_ends_reported_at(reported);
    }

    /// Adopts the newest metadata, from any broker.
    pub fn set_metadata_image(&mut self, image: Arc<MetadataImage>) {
        self.replace_image(&image);
        self.refresh_brokers();
    }

    /// A new id for an event of a broker that was derived from two responses.
    pub fn allocate_event_id(&mut self, broker: BrokerId) -> CausalEventId {
        CausalEventId { broker, ..self.timeline.events_mut().allocate_host_event_id() }
    }

    /// Adds a controller that is not a broker: it is only part of the quorum.
    pub fn add_controller_only_node(&mut self, id: BrokerId, rack: Option<String>) {
        self.brokers.add_controller_only(id, rack, self.timeline.now_ms());
        self.apply_liveness_to_partitions();
    }

    /// Sets a broker's port for clients. A node that looked like a controller while it was down may
    /// be a broker too.
    pub fn set_broker_port(&mut self, id: BrokerId, port: u16) {
        self.brokers.set_port(id, port);
    }

    /// The quorum has no leader. `before` was the last one, if that is known.
    pub fn on_controller_missing(&mut self, before: Option<BrokerId>) {
        self.controller.record_missing(before, &mut self.timeline, &mut self.changes);
    }

    /// Whether the quorum is known to have no leader.
    pub fn is_controller_missing(&self) -> bool {
        self.controller.missing_since_ms().is_some()
    }

    /// The controller has decided something: there is one, even if it is not known which broker it
    /// is.
    pub fn on_controller_decision(&mut self) {
        self.controller.record_present(&mut self.timeline);
    }

    /// All known nodes, and whether each is only a controller.
    pub fn nodes(&self) -> impl Iterator<Item = (BrokerId, bool)> {
        self.brokers.iter().map(|broker| (broker.id, broker.is_controller_only))
    }

    /// The names of at most `limit` groups.
    pub fn group_names(&self, limit: usize) -> Vec<Arc<str>> {
        self.coordinators.groups().names(limit)
    }

    /// Whether a group has to be observed for longer: it has a lag, or a commit that may be beyond
    /// the end of a log.
    pub fn any_group_has_lag(&self) -> bool {
        self.coordinators.groups().has_lag()
            || ClientReader::new(self).has_unconfirmed_commit_ahead()
    }

    /// Whether a transaction has to be observed for longer before it is a finding.
    pub fn has_unconfirmed_long_transaction(&self) -> bool {
        ClientReader::new(self).has_unconfirmed_long_transaction()
    }

    /// Every partition, in order.
    pub fn partition_ids(&self) -> Vec<PartitionId> {
        self.partitions.ids()
    }

    /// The present users of a topic, a line each: groups that read it, and whether it is written
    /// to.
    pub fn describe_topic_usage(&self, topic: &str) -> Vec<String> {
        ClientReader::new(self).describe_topic_usage(topic)
    }

    /// The partitions whose offsets to request now: all partitions of users if they are few, else
    /// those in view and the worst.
    pub fn partitions_to_poll(&self) -> Vec<PartitionId> {
        let request = self.planner.last_request();
        let clients = ClientReader::new(self);
        let lookups = clients.group_lookups();
        let group = request
            .groups
            .as_ref()
            .and_then(|request| self.coordinators.groups().view(request, &lookups).detail);
        let scene = request
            .scene
            .as_ref()
            .and_then(|name| PartitionDetailReader::new(self).scene_topic_view(name));

        // Only the start of its log shows whether a partition without a member has records.
        let unassigned = self.coordinators.groups().unassigned_partitions().take(ATTENTION_MAX);
        let unassigned = unassigned
            .filter_map(|(topic, number)| Some(self.partitions.by_name(topic, number)?.id));
        self.planner.partitions_to_poll(
            &self.partitions,
            group.as_deref(),
            scene.as_ref(),
            unassigned,
        )
    }

    /// The partitions with committed offsets of these groups: their lag depends on the ends of
    /// these.
    pub fn partitions_read_by(&self, groups: &[Arc<str>]) -> Vec<PartitionId> {
        ClientReader::new(self).partitions_read_by(groups)
    }

    /// The partitions of these groups whose last stable offsets matter, because a lag has risen.
    pub fn partitions_with_risen_lag<'a>(
        &self,
        groups: impl Iterator<Item = &'a Arc<str>>,
    ) -> Vec<PartitionId> {
        let risen = groups.filter(|name| self.coordinators.groups().has_lag_risen(name));
        self.partitions_read_by(&Vec::from_iter(risen.cloned()))
    }

    /// The lag of a group. It is only known if its offsets are recent, and the end of every
    /// partition is known.
    pub fn group_lag(&self, group: &str) -> Measured {
        self.coordinators.groups().lag(group, &ClientReader::new(self).group_lookups())
    }

    /// The type of a group that is known not to be a consumer group, such as `share`.
    pub fn other_group_kind(&self, group: &str) -> Option<String> {
        let clients = ClientReader::new(self);
        let detail = self.coordinators.groups().detail(group, &clients.group_lookups())?;
        detail.other_kind.as_deref().map(str::to_owned)
    }
}
