//! The settings of a share group: its own, else the brokers' (`GroupConfigManager`, `ShareGroupConfig`).

use crate::config::ClusterConfig;
use crate::controller::configs::GroupHeartbeatTimeouts;
use crate::controller::image::MetadataImage;
use crate::controller::record::ConfigResource;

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

/// The start position in a partition that the group has never read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShareOffsetReset {
    /// With the first record.
    Earliest,
    /// After the last record.
    Latest,
    /// At the records of the last milliseconds.
    ByDuration(u64),
}

impl ShareOffsetReset {
    /// Reads a value: `earliest`, `latest` or `by_duration:PnDTnHnMn.nS`.
    pub(crate) fn parse(value: &str) -> Option<ShareOffsetReset> {
        let value = value.trim();
        if value.eq_ignore_ascii_case("earliest") {
            return Some(ShareOffsetReset::Earliest);
        }
        if value.eq_ignore_ascii_case("latest") {
            return Some(ShareOffsetReset::Latest);
        }
        parse_iso_duration_ms(value.strip_prefix("by_duration:")?).map(ShareOffsetReset::ByDuration)
    }
}

/// A duration of ISO 8601, as Java reads it, in milliseconds.
fn parse_iso_duration_ms(text: &str) -> Option<u64> {
    let text = text.to_ascii_uppercase();
    let (days, times) = text.strip_prefix('P')?.split_once('T').unwrap_or((&text[1..], ""));
    let mut total = 0_u64;
    let mut is_any = false;
    for (mut rest, units) in
        [(days, &[('D', 86_400_000_u64)][..]), (times, &[('H', 3_600_000), ('M', 60_000), ('S', 1_000)])]
    {
        for (unit, unit_ms) in units {
            let Some((number, after)) = rest.split_once(*unit) else { continue };
            let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
            let integer: u64 = integer.parse().ok()?;
            total = total.checked_add(integer.checked_mul(*unit_ms)?)?;
            if !fraction.is_empty() {
                if *unit != 'S' || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
                    return None;
                }
                total = total.checked_add(format!("{fraction:0<3}")[..3].parse().ok()?)?;
            }
            rest = after;
            is_any = true;
        }
        if !rest.is_empty() {
            return None;
        }
    }
    is_any.then_some(total)
}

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
pub(crate) fn share_group_config(image: &MetadataImage, cluster: &ClusterConfig, group: &str) -> ShareGroupConfig {
    let own = if image.configs.is_empty() { None } else { image.configs.get(&ConfigResource::Group(group.to_owned())) };
    let text = |name: &str| own.and_then(|own| own.get(name)).map(|value| value.trim());
    let number = |name: &str, default: u64| text(name).and_then(|value| value.parse().ok()).unwrap_or(default);
    let timeouts = GroupHeartbeatTimeouts::resolve(
        [HEARTBEAT_INTERVAL_CONFIG, SESSION_TIMEOUT_CONFIG].map(|name| text(name)?.parse().ok()),
        [cluster.share.heartbeat_interval_ms, cluster.share.session_timeout_ms],
    );
    ShareGroupConfig {
        heartbeat_interval_ms: timeouts.heartbeat_interval_ms,
        session_timeout_ms: timeouts.session_timeout_ms,
        lock_ms: number(LOCK_DURATION_CONFIG, cluster.share.record_lock_ms),
        delivery_limit: i16::try_from(number(DELIVERY_LIMIT_CONFIG, cluster.share.delivery_count_limit))
            .unwrap_or(i16::MAX),
        max_locks: i64::try_from(number(MAX_LOCKS_CONFIG, cluster.share.max_record_locks)).unwrap_or(i64::MAX),
        reset: text(OFFSET_RESET_CONFIG).and_then(ShareOffsetReset::parse).unwrap_or(ShareOffsetReset::Latest),
        read_committed: text(ISOLATION_LEVEL_CONFIG) == Some("read_committed"),
        allows_renewal: text(RENEW_ENABLE_CONFIG).is_none_or(|value| !value.eq_ignore_ascii_case("false")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_reset_is_a_keyword_or_a_duration() {
        let day_and_more = 86_400_000 + 2 * 3_600_000 + 3 * 60_000 + 4_500;
        for (text, reset) in [
            ("earliest", Some(ShareOffsetReset::Earliest)),
            (" latest ", Some(ShareOffsetReset::Latest)),
            ("by_duration:P1DT2H3M4.5S", Some(ShareOffsetReset::ByDuration(day_and_more))),
            ("by_duration:PT10M", Some(ShareOffsetReset::ByDuration(600_000))),
            ("by_duration:P2D", Some(ShareOffsetReset::ByDuration(172_800_000))),
            ("by_duration:P", None),
            ("by_duration:-PT1S", None),
            ("by_duration:PT1", None),
            ("by_duration:PT1.5H", None),
            ("none", None),
        ] {
            assert_eq!(ShareOffsetReset::parse(text), reset, "{text}");
        }
    }
}
