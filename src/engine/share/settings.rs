//! The settings of a share group: its own, else the brokers' (`GroupConfigManager`,
//! `ShareGroupConfig`).

use crate::controller::configs::GroupHeartbeatTimeouts;
use crate::controller::image::MetadataImage;
use crate::controller::record::ConfigResource;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::share_offset_reset::ShareOffsetReset;

/// The interval between a member's heartbeats, in milliseconds.
pub(crate) const HEARTBEAT_INTERVAL_CONFIG: &str = "share.heartbeat.interval.ms";
/// After how long a silent member is out, in milliseconds.
pub(crate) const SESSION_TIMEOUT_CONFIG: &str = "share.session.timeout.ms";
/// For how long a member has a record, in milliseconds.
pub(crate) const LOCK_DURATION_CONFIG: &str = "share.record.lock.duration.ms";
/// How often a record is delivered at most.
pub(crate) const DELIVERY_LIMIT_CONFIG: &str = "share.delivery.count.limit";
/// The maximum number of records of a partition in flight.
pub(crate) const MAX_LOCKS_CONFIG: &str = "share.partition.max.record.locks";
/// The start position of a group.
pub(crate) const OFFSET_RESET_CONFIG: &str = "share.auto.offset.reset";
/// Which records of transactions it reads.
pub(crate) const ISOLATION_LEVEL_CONFIG: &str = "share.isolation.level";
/// Whether members may renew their locks.
pub(crate) const RENEW_ENABLE_CONFIG: &str = "share.renew.acknowledge.enable";

/// The effective configuration of a share group: its own values, else those of the brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShareGroupConfig {
    /// The interval between a member's heartbeats, in milliseconds.
    pub heartbeat_interval_ms: u64,
    /// After how long a silent member is out, in milliseconds.
    pub session_timeout_ms: u64,
    /// For how long a member has a record, in milliseconds.
    pub lock_ms: u64,
    /// How often a record is delivered at most.
    pub delivery_limit: i16,
    /// The maximum number of records of a partition in flight.
    pub max_locks: i64,
    /// The start position of the group.
    pub reset: ShareOffsetReset,
    /// Whether it only reads committed records.
    pub read_committed: bool,
    /// Whether members may renew their locks.
    pub allows_renewal: bool,
}

/// The settings of a group, whether or not it exists.
pub(crate) fn share_group_config(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    group: &str,
) -> ShareGroupConfig {
    let own = if image.configs.is_empty() {
        None
    } else {
        image.configs.get(&ConfigResource::Group(group.to_owned()))
    };
    let text = |name: &str| own.and_then(|own| own.get(name)).map(|value| value.trim());
    let number = |name: &str, default: u64| {
        text(name).and_then(|value| value.parse().ok()).unwrap_or(default)
    };

    let own_ms = |name: &str| text(name)?.parse().ok();
    let timeouts = GroupHeartbeatTimeouts::share_defaults(cluster)
        .with_overrides(own_ms(HEARTBEAT_INTERVAL_CONFIG), own_ms(SESSION_TIMEOUT_CONFIG));
    ShareGroupConfig {
        heartbeat_interval_ms: timeouts.heartbeat_interval_ms,
        session_timeout_ms: timeouts.session_timeout_ms,
        lock_ms: number(LOCK_DURATION_CONFIG, cluster.share.record_lock_ms),
        delivery_limit: i16::try_from(number(
            DELIVERY_LIMIT_CONFIG,
            cluster.share.delivery_count_limit,
        ))
        .unwrap_or(i16::MAX),
        max_locks: i64::try_from(number(MAX_LOCKS_CONFIG, cluster.share.max_record_locks))
            .unwrap_or(i64::MAX),
        reset: text(OFFSET_RESET_CONFIG)
            .and_then(ShareOffsetReset::parse)
            .unwrap_or(ShareOffsetReset::Latest),
        read_committed: text(ISOLATION_LEVEL_CONFIG) == Some("read_committed"),
        allows_renewal: text(RENEW_ENABLE_CONFIG)
            .is_none_or(|value| !value.eq_ignore_ascii_case("false")),
    }
}
