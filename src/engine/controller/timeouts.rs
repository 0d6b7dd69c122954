//! Timeouts that belong together. The preset `lab` has shorter defaults than Kafka, so an interval
//! that is valid with Kafka's defaults could exceed its timeout here. A value that the user has not
//! set follows the one that it has set.
//!
//! Invariant: a value that the user has set never changes.

use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::static_config::{StaticConfigError, get_number, set_number};

/// A timeout follows an interval that fits into it less often than this.
const INTERVALS_MIN: u64 = 3;
/// It then has this many intervals, or Kafka's default if that is less.
const INTERVALS: u64 = 5;
/// Kafka's default for the sessions of consumer, share and Streams groups.
pub(crate) const KAFKA_GROUP_SESSION_MS: u64 = 45_000;

/// An interval, and the timeout that has to be longer.
struct TimeoutPair {
    interval: &'static str,
    timeout: &'static str,
    /// What happens otherwise; `None` if Kafka does not compare them.
    consequence: Option<&'static str>,
}

impl TimeoutPair {
    /// A pair that is refused if the interval is not shorter.
    const fn enforced(
        interval: &'static str,
        timeout: &'static str,
        consequence: &'static str,
    ) -> TimeoutPair {
        TimeoutPair { interval, timeout, consequence: Some(consequence) }
    }

    /// A pair that is adapted, but never refused.
    const fn adapted(interval: &'static str, timeout: &'static str) -> TimeoutPair {
        TimeoutPair { interval, timeout, consequence: None }
    }
}

const PAIRS: [TimeoutPair; 9] = [
    TimeoutPair::enforced(
        "broker.heartbeat.interval.ms",
        "broker.session.timeout.ms",
        BROKER_FENCED,
    ),
    TimeoutPair::enforced(
        "group.consumer.heartbeat.interval.ms",
        "group.consumer.session.timeout.ms",
        MEMBER_EXPIRES,
    ),
    TimeoutPair::enforced(
        "group.share.heartbeat.interval.ms",
        "group.share.session.timeout.ms",
        MEMBER_EXPIRES,
    ),
    TimeoutPair::enforced(
        "group.streams.heartbeat.interval.ms",
        "group.streams.session.timeout.ms",
        MEMBER_EXPIRES,
    ),
    TimeoutPair::adapted("replica.fetch.wait.max.ms", "replica.lag.time.max.ms"),
    TimeoutPair::adapted("replica.fetch.wait.max.ms", "replica.socket.timeout.ms"),
    TimeoutPair::adapted("replica.fetch.backoff.ms", "replica.lag.time.max.ms"),
    TimeoutPair::adapted(
        "controller.quorum.fetch.wait.max.ms",
        "controller.quorum.fetch.timeout.ms",
    ),
    TimeoutPair::adapted(
        "controller.quorum.fetch.wait.max.ms",
        "controller.quorum.request.timeout.ms",
    ),
];
const BROKER_FENCED: &str = "a healthy broker would be fenced";
const MEMBER_EXPIRES: &str = "a healthy member would be removed from its group";

/// The timeout for an interval that the user has set, from the timeout's default here and in Kafka,
/// in milliseconds.
pub(crate) fn timeout_for_interval(
    interval_ms: u64,
    default_ms: u64,
    kafka_default_ms: u64,
) -> u64 {
    if interval_ms.saturating_mul(INTERVALS_MIN) <= default_ms {
        return default_ms;
    }
    interval_ms.saturating_mul(INTERVALS).min(kafka_default_ms).max(default_ms)
}

/// Adapts the timeouts and intervals that are not set to those that are. `is_set` takes the name of
/// a setting.
///
/// # Errors
/// If an interval is not shorter than its timeout all the same. Kafka refuses that too.
pub fn align_timeouts(
    config: &mut ClusterConfig,
    is_set: impl Fn(&str) -> bool,
) -> Result<(), StaticConfigError> {
    let moved_by_bounds = clamp_group_timeouts(config, &is_set);

    let kafka = ClusterConfig::for_timing(Timing::Kafka, "", 1);
    for TimeoutPair { interval, timeout, consequence } in PAIRS {
        // If only one of the two is set, the other one follows it.
        let interval_ms = get_number(config, interval);
        let timeout_ms = get_number(config, timeout);
        let is_interval_set =
            is_set(interval) || moved_by_bounds.iter().any(|name| name == interval);
        match (is_interval_set, is_set(timeout)) {
            (true, false) => {
                set_number(
                    config,
                    timeout,
                    timeout_for_interval(interval_ms, timeout_ms, get_number(&kafka, timeout)),
                );
            }
            (false, true) if interval_ms >= timeout_ms => {
                set_number(config, interval, (timeout_ms / INTERVALS_MIN).max(1))
            }
            _ => {}
        }

        let interval_ms = get_number(config, interval);
        let timeout_ms = get_number(config, timeout);
        if let Some(consequence) = consequence
            && interval_ms >= timeout_ms
        {
            return Err(StaticConfigError::Contradiction(format!(
                "{interval} ({interval_ms}) must be less than {timeout} ({timeout_ms}): \
                 {consequence}"
            )));
        }
    }
    Ok(())
}

/// Moves the heartbeat intervals and session timeouts of groups that are not set into their bounds.
/// Returns the names of those that it has moved.
fn clamp_group_timeouts(config: &mut ClusterConfig, is_set: impl Fn(&str) -> bool) -> Vec<String> {
    let mut moved = Vec::new();
    for kind in ["consumer", "share", "streams"] {
        for setting in ["heartbeat.interval.ms", "session.timeout.ms"] {
            let name = format!("group.{kind}.{setting}");
            let value_ms = get_number(config, &name);
            let max_ms = get_number(config, &format!("group.{kind}.max.{setting}"));
            let min_ms = get_number(config, &format!("group.{kind}.min.{setting}"));

            let clamped_ms = value_ms.min(max_ms).max(min_ms);
            if clamped_ms != value_ms && !is_set(&name) {
                set_number(config, &name, clamped_ms);
                moved.push(name);
            }
        }
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::static_config::set_static_config;

    fn aligned(
        timing: Timing,
        settings: &[(&str, u64)],
    ) -> Result<ClusterConfig, StaticConfigError> {
        let mut config = ClusterConfig::for_timing(timing, "", 3);
        for (name, value) in settings {
            set_static_config(&mut config, name, &value.to_string())?;
        }
        align_timeouts(&mut config, |name| settings.iter().any(|(other, _)| *other == name))
            .map(|()| config)
    }

    #[test]
    fn the_presets_do_not_change() {
        for timing in [Timing::Lab, Timing::Kafka] {
            assert_eq!(aligned(timing, &[]), Ok(ClusterConfig::for_timing(timing, "", 3)));
        }
    }

    #[test]
    fn kafkas_default_of_each_interval_fits_three_times_into_its_timeout() {
        let kafka = ClusterConfig::for_timing(Timing::Kafka, "", 3);
        for TimeoutPair { interval, timeout, .. } in PAIRS {
            let interval_ms = get_number(&kafka, interval);
            let config = aligned(Timing::Lab, &[(interval, interval_ms)]).expect(interval);
            assert!(
                get_number(&config, interval) == interval_ms
                    && get_number(&config, timeout) >= 3 * interval_ms
            );
        }
    }

    #[test]
    fn a_value_follows_its_partner_and_its_bounds_unless_it_is_set() {
        let heartbeat = "group.consumer.heartbeat.interval.ms";
        let session = "group.consumer.session.timeout.ms";
        for (settings, expected) in [
            (&[(heartbeat, 15_000)][..], (15_000, 45_000)),
            (&[(heartbeat, 1_000)], (1_000, 10_000)),
            (&[(heartbeat, 5_000), (session, 6_000)], (5_000, 6_000)),
            (&[(session, 300)], (100, 300)),
            (&[("group.consumer.min.session.timeout.ms", 45_000)], (500, 45_000)),
            (&[("group.consumer.min.heartbeat.interval.ms", 5_000)], (5_000, 25_000)),
        ] {
            let config = aligned(Timing::Lab, settings).expect("valid");
            assert_eq!(
                (get_number(&config, heartbeat), get_number(&config, session)),
                expected,
                "{settings:?}"
            );
        }
        assert!(aligned(Timing::Lab, &[(heartbeat, 5_000), (session, 5_000)]).is_err());
        assert!(aligned(Timing::Kafka, &[("broker.heartbeat.interval.ms", 9_000)]).is_err());
    }
}
