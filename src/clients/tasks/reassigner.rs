//! The task that continues moves of partitions until all have ended.
//!
//! Not here: the next step (`admin::reassignment`).

use kafkarium_admin::reassignment::{
    ReassignmentOutcome, ReassignmentRunner, ReassignmentStateMachine,
};
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// A request that can wait for ZooKeeper is never repeated, so it has to outlast an outage.
const ZOOKEEPER_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// The task that continues partition moves. It ends when it is dropped; the cluster completes the
/// moves that have started.
#[derive(Debug)]
pub(crate) struct ReassignerTask {
    task: JoinHandle<()>,
    stop: watch::Sender<bool>,
    notice: oneshot::Receiver<String>,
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
        let (notice_sender, notice) = oneshot::channel();
        let task = runtime.spawn(run_reassigner(config, reassigner, stopped, notice_sender));
        ReassignerTask { task, stop, notice }
    }

    /// What the user has to know about its end. It is returned only once.
    pub(crate) fn take_notice(&mut self) -> Option<String> {
        self.notice.try_recv().ok()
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
    notice: oneshot::Sender<String>,
) {
    let mut driver = TcpClientDriver::from_config(ReassignmentRunner::new(reassigner, 0), config);
    driver.zookeeper_timeout = Some(ZOOKEEPER_TIMEOUT);
    while !driver.client.is_done() {
        if stopped.has_changed().unwrap_or(false) && *stopped.borrow_and_update() {
            driver.client.cancel_unstarted_moves();
        }
        driver.step(POLL_TIMEOUT).await;
    }

    let reassigner = &driver.client.reassigner;
    if let Some(ReassignmentOutcome::Failed(reason)) = &reassigner.outcome {
        let _ = notice.send(format!("the reassignment has failed: {reason}"));
    } else if reassigner.has_removed_stale_throttles() {
        let _ = notice.send("throttles that an earlier move had left are removed".to_owned());
    }
}
