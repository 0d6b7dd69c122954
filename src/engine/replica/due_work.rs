//! The part of [`crate::due_work`] that concerns replicas: ISRs, throttles, and the maintenance of
//! logs.

use super::ReplicaManager;
use super::leader::IsrCheckContext;
use super::partition::Replica;
use crate::config::BrokerConfig;
use crate::controller::configs::{cleaner_backoff_ms, producer_id_expiration_ms};
use crate::controller::image::MetadataImage;
use crate::due_work::{DueWork, DueWorkKind, DueWorkLimit};
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::ids::{BrokerId, PartitionId};

impl ReplicaManager {
    /// The work that is due in all replicas.
    pub(crate) fn find_due_work(
        &self,
        image: &MetadataImage,
        broker: &BrokerConfig,
        now: Instant,
        wall: WallTime,
    ) -> Vec<DueWork> {
        // Without current metadata, the settings of the topics are unknown.
        let mut found = Vec::new();
        if !self.is_metadata_current {
            return found;
        }

        let config = &broker.cluster;
        for (partition, replica) in self.replicas() {
            let mut work = self.due_log_maintenance(partition, replica, image, broker, wall);

            // Kafka checks the ISRs twice in a lag time (`ReplicaManager.startup`).
            let isr_limit = DueWorkLimit::Interval(config.replica_lag_time_max_ms / 2);
            for follower in lagging_followers(replica, image, config, now) {
                work.push((DueWorkKind::IsrShrink { follower }, isr_limit));
            }

            // Kafka checks its quota at each fetch.
            let throttle_limit = DueWorkLimit::Interval(config.replica_fetch_wait_max_ms);
            for (&follower, session) in &self.follower_sessions {
                let is_held_back = session.throttled_partitions().any(|id| id == partition);
                let rate = self.throttle_rate_limit(partition, follower);
                if is_held_back && !self.throttle.is_paused(now, rate) {
                    work.push((DueWorkKind::ThrottleEnd { follower }, throttle_limit));
                }
            }

            let leader_epoch = replica.leader_epoch;
            for (kind, limit) in work {
                found.push(DueWork { partition, leader_epoch, kind, limit });
            }
        }
        found
    }

    /// What is due in one log: retention, a roll, compaction, and the expiry of a producer.
    fn due_log_maintenance(
        &self,
        id: PartitionId,
        replica: &Replica,
        image: &MetadataImage,
        broker: &BrokerConfig,
        wall: WallTime,
    ) -> Vec<(DueWorkKind, DueWorkLimit)> {
        let config = &broker.cluster;
        let log = &replica.log;
        let mut work = Vec::new();

        if log.has_deletable_segment(wall.0, replica.high_watermark, &replica.config) {
            let interval_ms = if replica.config.has_own_retention {
                config.own_retention_check_interval_ms
            } else {
                config.retention_check_interval_ms
            };
            let kind = DueWorkKind::Retention { log_start: log.start_offset() };
            work.push((kind, DueWorkLimit::Interval(interval_ms)));
        }

        if let Some(base_offset) = log.segment_due_to_roll(wall) {
            work.push((DueWorkKind::Roll { base_offset }, DueWorkLimit::LogEnd(log.end_offset())));
        }

        let may_clean =
            config.cleaner_enabled && !self.damages.is_damaged(id) && !self.is_moving(id);
        if may_clean
            && log.cleaning_priority(wall, replica.high_watermark, &replica.config).is_some()
        {
            let kind = DueWorkKind::Compaction { first_dirty: log.first_dirty_offset() };
            let interval_ms = cleaner_backoff_ms(image, config, broker.broker);
            work.push((kind, DueWorkLimit::Interval(interval_ms)));
        }

        let expiration_ms = producer_id_expiration_ms(image, config, broker.broker);
        if let Some(producer_id) = log.first_expired_producer(wall, expiration_ms) {
            let limit = DueWorkLimit::Interval(config.producer_id_expiration_check_interval_ms);
            work.push((DueWorkKind::ProducerExpiry { producer_id }, limit));
        }
        work
    }
}

/// The members of the ISR whose removal a leader would propose now. It proposes nothing while
/// another change is pending.
fn lagging_followers(
    replica: &Replica,
    image: &MetadataImage,
    config: &ClusterConfig,
    now: Instant,
) -> Vec<BrokerId> {
    let Some(leader) = replica.as_leader().filter(|leader| leader.pending_isr.is_none()) else {
        return Vec::new();
    };

    let context = IsrCheckContext {
        image,
        config: &replica.config,
        now,
        lag_time_max_ms: config.replica_lag_time_max_ms,
        mutant: None,
    };
    leader.out_of_sync_replicas(replica.log.end_offset(), &context)
}
