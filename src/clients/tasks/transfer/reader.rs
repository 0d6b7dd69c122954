//! Reads assigned partitions over TCP for `copy`, `resend` and `sql`, by the rules of `consume`.
//!
//! Not here: those rules. The consumer knows the ends and the gaps, and `workload::stall` the time
//! without progress.

use super::POLL_TIMEOUT;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, ReadGap};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_workload::job::JobFailure;
use kafkarium_workload::stall::StallTimedReader;

/// A consumer with its connections. It fails if it stalls, unless it follows its topics.
pub struct PartitionReader {
    driver: TcpClientDriver<StallTimedReader<Consumer>>,
    waits_without_limit: bool,
    /// The next offset of each partition at the last check.
    positions: Vec<Option<i64>>,
}

impl PartitionReader {
    /// A reader without partitions.
    pub fn new(options: ConsumerOptions, config: ConnectionConfig) -> PartitionReader {
        let waits_without_limit = options.follows;
        let consumer = StallTimedReader::new(Consumer::new_unassigned(options));
        let driver = TcpClientDriver::from_config(consumer, config);
        PartitionReader { driver, waits_without_limit, positions: Vec::new() }
    }

    /// The same reader, which outlasts any outage, as one that follows does.
    pub(super) fn without_time_limit(self) -> PartitionReader {
        PartitionReader { waits_without_limit: true, ..self }
    }

    pub fn consumer(&mut self) -> &mut Consumer {
        &mut self.driver.client.reader
    }

    /// Waits a moment for the cluster, and returns the new gaps. The future is cancel-safe.
    ///
    /// # Errors
    /// If the consumer has a permanent error or is stalled, or its topic or cluster was replaced.
    pub async fn step(&mut self) -> Result<Vec<ReadGap>, JobFailure> {
        self.driver.step(POLL_TIMEOUT).await;
        if let Some(error) = self.driver.other_cluster_error() {
            return Err(JobFailure::External(error.to_string()));
        }
        if let Some(error) = self.consumer().take_errors().into_iter().next() {
            return Err(JobFailure::Consumer(error));
        }

        let gaps = self.consumer().take_gaps();
        if !self.waits_without_limit {
            if let Some(gap) = gaps.iter().find(|gap| matches!(gap, ReadGap::TopicRecreated(_))) {
                return Err(JobFailure::Gap(gap.to_string()));
            }
            self.check_progress()?;
        }
        Ok(gaps)
    }

    fn first_unfinished(&self) -> Option<&TopicPartition> {
        let mut positions = self.driver.client.reader.positions();
        let (partition, ..) = positions.find(|(_, next, end)| *end < 0 || *next < Some(*end))?;
        Some(partition)
    }

    fn check_progress(&mut self) -> Result<(), JobFailure> {
        let positions = Vec::from_iter(self.consumer().positions().map(|(_, next, _)| next));
        let has_progress = positions != self.positions || self.first_unfinished().is_none();
        self.positions = positions;

        let now_ms = self.driver.now_ms();
        match (self.driver.client.check(now_ms, has_progress), self.first_unfinished()) {
            (Err(cause @ JobFailure::NoLeader), Some(partition)) => {
                let mut reason = format!("{partition}: {}", cause.to_text());
                if let Some(error) = self.driver.last_error() {
                    reason += &format!(". Last error: {error}");
                }
                Err(JobFailure::External(reason))
            }
            (result, _) => result,
        }
    }
}
