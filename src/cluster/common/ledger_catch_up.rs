//! Counts duplicated and reordered records for a condition. The ledger's reader is a client, and
//! may be far behind, as after a failover. So a copy of the ledger gets the rest of the committed
//! records from the logs.
//!
//! Not here: lost records (`ack_audit`), and which replica is read (the hosts).

use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::{Count, RecordMetric};
use kafkarium_engine::io::LogReadError;
use kafkarium_observer::observation::CommittedLog;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::records;
use kafkarium_workload::ledger::{Ledger, LedgerReadPosition};

/// The most bytes that a broker reads in one step.
pub const READ_BYTES_MAX: usize = 4 * 1024 * 1024;

const UNREAD_RECORDS: &str = "some records could not be read";

/// The logs of a host.
pub trait CommittedLogReader {
    /// The replica from which a partition is read: its running leader, or else the one with the
    /// most committed records. `None` if no replica can be read.
    fn committed_log(&self, partition: &PartitionArg) -> Option<CommittedLog>;

    /// Reads at most [`READ_BYTES_MAX`] from an offset on. `None` if the broker does not answer in
    /// time.
    fn read_batches(
        &self,
        log: &CommittedLog,
        from: i64,
    ) -> Option<Result<Vec<Batch>, LogReadError>>;
}

/// The value of `duplicated` or `reordered` once `ledger` has read all committed records. It
/// includes `elsewhere`, the number that another ledger has found.
pub fn count_in_logs(
    metric: RecordMetric,
    mut ledger: Ledger,
    elsewhere: u64,
    logs: &impl CommittedLogReader,
) -> Count {
    let mut is_complete = true;
    for position in ledger.read_positions() {
        let named = PartitionArg {
            topic: position.partition.topic.clone(),
            partition: position.partition.partition,
        };
        if let Some(log) = logs.committed_log(&named) {
            is_complete &= read_rest_of_log(&mut ledger, &position, &log, logs);
        }
    }

    let counts = ledger.counts();
    let own = if metric == RecordMetric::Reordered { counts.reordered } else { counts.duplicated };
    Count::Exact(own + elsewhere).at_least_if((!is_complete).then_some(UNREAD_RECORDS))
}

/// Gives the ledger the committed records after a position. Returns whether it has got all.
fn read_rest_of_log(
    ledger: &mut Ledger,
    position: &LedgerReadPosition,
    log: &CommittedLog,
    logs: &impl CommittedLogReader,
) -> bool {
    // After an unclean election, the log has other records from the next epoch on (KIP-320).
    let next_epoch = log.epochs.iter().find(|(epoch, _)| Some(*epoch) > position.leader_epoch);
    let mut next = match next_epoch {
        Some((_, start)) if position.leader_epoch.is_some() => position.offset.min(*start),
        _ => position.offset,
    };
    next = next.max(log.offsets.start);

    while next < log.offsets.end {
        let batches = match logs.read_batches(log, next) {
            Some(Ok(batches)) if batches.is_empty() => break,
            Some(Ok(batches)) => batches,
            // No consumer gets a damaged batch from this log.
            Some(Err(LogReadError { damaged: Some(damaged), .. })) => {
                next = damaged.end.max(next + 1);
                continue;
            }
            Some(Err(_)) | None => return false,
        };

        for batch in &batches {
            if !batch.header.is_control() {
                let Ok(records) = records::decode(batch) else { return false };
                let unread = next..log.offsets.end;
                for record in records.iter().filter(|record| unread.contains(&record.offset)) {
                    ledger.on_record_read(&position.partition, batch.header.leader_epoch, record);
                }
            }
            next = batch.header.next_offset();
        }
    }
    true
}
