//! The task that continues moves of partitions until all have ended.
//!
//! Not here: the next step (`admin::reassignment`).

use kafkarium_admin::reassignment::{ReassignmentRunner, ReassignmentStateMachine};
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// The task that continues partition moves. It ends when it is dropped; the cluster completes the
/// moves that have started.
#[derive(Debug)]
pub(crate) struct ReassignerTask {
    task: JoinHandle<()>,
    stop: watch::Sender<bool>,
    throttles_cleared: Arc<AtomicBool>,
}

impl Drop for ReassignerTask {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl ReassignerTask {
    pub(super) fn spawn(
        runtime: &Handle,
        config: ConnectionConfig,
        reassigner: ReassignmentStateMachine,
    ) -> ReassignerTask {
        let (stop, stopped) = watch::channel(false);
        let throttles_cleared = Arc::new(AtomicBool::new(false));
        let task = runtime.spawn(run_reassigner(
            config,
            reassigner,
            stopped,
            Arc::clone(&throttles_cleared),
        ));
        ReassignerTask { task, stop, throttles_cleared }
    }

    /// Whether it has removed throttles that an earlier move had left; true only once.
    pub(crate) fn take_throttles_cleared(&self) -> bool {
        self.throttles_cleared.swap(false, Ordering::Relaxed)
    }

    pub(super) fn is_running(&self) -> bool {
        !self.task.is_finished()
    }

    /// Starts no further moves.
    pub(super) fn stop(&self) {
        self.stop.send_replace(true);
    }
}

async fn run_reassigner(
    config: ConnectionConfig,
    reassigner: ReassignmentStateMachine,
    mut stopped: watch::Receiver<bool>,
    throttles_cleared: Arc<AtomicBool>,
) {
    let mut driver = TcpClientDriver::from_config(ReassignmentRunner::new(reassigner, 0), config);
    while !driver.client.is_done() {
        if stopped.has_changed().unwrap_or(false) && *stopped.borrow_and_update() {
            driver.client.cancel_unstarted_moves();
        }
        driver.step(POLL_TIMEOUT).await;
    }
    throttles_cleared
        .store(driver.client.reassigner.has_removed_stale_throttles(), Ordering::Relaxed);
}
