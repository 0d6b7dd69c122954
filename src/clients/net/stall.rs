//! Detects that a client is stalled: its requests keep failing, or get no response.
//!
//! Invariants: a failover that is shorter than the timeout is not reported. A stall reports each of
//! its reasons once.

use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::response_errors::{
    connection_error, for_each_failed_topic, group_error, transaction_error,
};
use std::time::Duration;
use tokio::time::Instant;

/// How long a command waits before it reports for what. Kafka delays the first rebalance of a group
/// by 3 s.
pub const STALL_TIMEOUT: Duration = Duration::from_millis(3_500);
/// A stall has ended after this long without an error. Clients retry much sooner.
const RECOVERY_TIME: Duration = Duration::from_millis(800);
/// The most reasons that one stall reports.
const REASONS_MAX: usize = 5;

/// The present series of errors of a client.
#[derive(Debug)]
pub(crate) struct StallDetector {
    /// How long a series lasts before it is reported.
    pub(crate) timeout: Duration,
    /// When it began, and the time of its last error.
    series: Option<(Instant, Instant)>,
    reported: Vec<String>,
    last_error: Option<String>,
}

impl Default for StallDetector {
    fn default() -> StallDetector {
        StallDetector {
            timeout: STALL_TIMEOUT,
            series: None,
            reported: Vec::new(),
            last_error: None,
        }
    }
}

impl StallDetector {
    /// Records the error of a request. Returns it if it has to be reported.
    pub(crate) fn on_error(
        &mut self,
        sent_at: Instant,
        now: Instant,
        error: String,
    ) -> Option<&str> {
        let began_at = match self.series {
            Some((began_at, last_at)) if sent_at <= last_at + RECOVERY_TIME => {
                began_at.min(sent_at)
            }
            _ => {
                self.reported.clear();
                sent_at
            }
        };
        self.series = Some((began_at, now));
        let error = self.last_error.insert(error);

        if now < began_at + self.timeout
            || self.reported.len() == REASONS_MAX
            || self.reported.contains(error)
        {
            return None;
        }
        self.reported.push(error.clone());
        Some(error)
    }

    pub(crate) fn last_error(&self) -> Option<&str> {
        self.last_error.as_deref()
    }
}

/// The first error in a response, or its first partition without a leader.
pub(crate) fn describe_error(response: &Response) -> Option<String> {
    let mut first = None;
    for_each_failed_topic(response, |topic, _, partition, code| {
        first.get_or_insert_with(|| match partition {
            Some(partition) if topic.is_empty() => {
                format!("partition {partition}: {}", ErrorCode::from_code(code))
            }
            Some(partition) => format!("{topic}-{partition}: {}", ErrorCode::from_code(code)),
            None => format!("{topic}: {}", ErrorCode::from_code(code)),
        });
    });
    first.or_else(|| describe_leaderless(response)).or_else(|| {
        let code =
            group_error(response).or(transaction_error(response)).or(connection_error(response))?;
        Some(format!("{}: {}", response.api().name(), ErrorCode::from_code(code)))
    })
}

fn describe_leaderless(response: &Response) -> Option<String> {
    let Response::Metadata(metadata) = response else { return None };
    let partitions = metadata
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)));
    let mut leaderless = partitions.filter(|(_, partition)| partition.leader_id.0 < 0);
    let (topic, partition) = leaderless.next()?;
    let name = format!("{}-{}", topic.name.as_ref()?.as_str(), partition.partition_index);
    Some(match leaderless.count() {
        0 => format!("{name} has no leader ({})", ErrorCode::LeaderNotAvailable),
        others => {
            format!("{name} and {others} more have no leader ({})", ErrorCode::LeaderNotAvailable)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times of the reports, for errors at these times in milliseconds.
    fn reports(times_ms: impl Iterator<Item = u64>, reason: impl Fn(u64) -> u64) -> Vec<u64> {
        let start = Instant::now();
        let mut detector = StallDetector::default();
        let is_reported = |at_ms: &u64| {
            let at = start + Duration::from_millis(*at_ms);
            detector.on_error(at, at, reason(*at_ms).to_string()).is_some()
        };
        times_ms.filter(is_reported).collect()
    }

    #[test]
    fn only_a_long_series_is_reported_and_each_reason_once() {
        assert_eq!(reports((0..9_000).step_by(100), |at_ms| at_ms / 6_000), [3_500, 6_000]);
        assert_eq!(reports((0..4_000).chain(10_000..14_000).step_by(100), |_| 0), [3_500, 13_500]);
        assert_eq!(reports((0..9_000).step_by(100), |at_ms| at_ms).len(), REASONS_MAX);
        assert!(
            reports((0..3_000).chain(5_000..8_000).step_by(100), |_| 0).is_empty(),
            "two failovers"
        );
        assert!(
            reports((0..60_000).step_by(1_000), |_| 0).is_empty(),
            "the metadata of a partition that is not read"
        );
    }
}
