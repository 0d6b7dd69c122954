//! Reads the existing records of a topic, without waiting for new ones.
//!
//! Invariants: only records of committed transactions are returned. A partition without a leader is
//! skipped after [`IDLE_TIMEOUT`].
//!
//! Not here: following a topic (`tail`), and the command `consume` (`one_shot`).

use super::one_shot::decode_records;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_command::DisplayRecord;
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_schemas::TopicSchemas;
use kafkarium_view::{TailStart, TopicTailRequest};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Reading ends after this long without a record.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(100);
/// `fetch.max.wait.ms`: a broker does not delay its response for more records.
const FETCH_MAX_WAIT_MS: u32 = 1;

/// Reads at most `max` records.
///
/// # Errors
/// Why nothing can be read.
pub(super) async fn read_existing_records(
    config: ConnectionConfig,
    request: TopicTailRequest,
    max: usize,
    schemas: Option<Arc<TopicSchemas>>,
) -> Result<Vec<DisplayRecord>, String> {
    let options = ConsumerOptions {
        start: to_start_offset(request.from),
        partitions: request.partitions,
        read_committed: true,
        max_wait_ms: FETCH_MAX_WAIT_MS,
        ..ConsumerOptions::default()
    };
    let config = config.with_current_broker_first(&request.topic).await;
    let mut driver = TcpClientDriver::from_config(
        Consumer::new(std::slice::from_ref(&request.topic), options),
        config,
    );

    let mut records = Vec::new();
    let mut last_received = Instant::now();
    while records.len() < max && !driver.client.is_at_end() {
        driver.step(POLL_TIMEOUT).await;
        let new = driver.client.take_records();
        if !new.is_empty() {
            last_received = Instant::now();
        }
        records.extend(new);

        if let Some(error) = driver.client.take_errors().into_iter().next() {
            return Err(error.message);
        }
        if last_received.elapsed() > IDLE_TIMEOUT {
            if records.is_empty() {
                return Err(driver
                    .last_error()
                    .map_or_else(|| "no leader answers".to_owned(), str::to_owned));
            }
            break;
        }
    }

    records.truncate(max);
    let decoded = decode_records(records, schemas.as_ref()).await;
    Ok(decoded.into_iter().filter(|record| request.query.matches(record)).collect())
}

fn to_start_offset(from: TailStart) -> StartOffset {
    match from {
        TailStart::End => StartOffset::Latest,
        TailStart::Start => StartOffset::Earliest,
        TailStart::Last(count) => StartOffset::LastRecords(count),
        TailStart::Offset(offset) => StartOffset::Offset(offset),
        TailStart::Time(time_ms) => StartOffset::Timestamp(time_ms),
    }
}
