//! The task for the consumer of a load.
//!
//! It is in no group, because group members can be paused, slowed down and killed, and the ledger
//! has to find every record.

use super::WorkloadShared;
use kafkarium_net::TcpClientDriver;
use kafkarium_workload::consumers::LedgerConsumer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// Reads partitions without end; `ready` becomes true once it has a position in each.
pub(super) async fn run_ledger_consumer(
    shared: Arc<WorkloadShared>,
    consumer: LedgerConsumer,
    ready: watch::Sender<bool>,
) {
    let config = shared.connection_config(&consumer.client_id);
    let mut driver = TcpClientDriver::from_config(consumer, config);

    loop {
        driver.step(POLL_TIMEOUT).await;
        let clock_ms = *shared.clock_ms.lock();
        driver.client.report_records(clock_ms, &mut shared.ledger.lock(), &mut |_| {});
        if !*ready.borrow() && driver.client.has_all_positions() {
            ready.send_replace(true);
        }
    }
}
