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
const ZOOKEEPER_TIMEOUT: Duration = Duration::from_mins(20);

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
    let mut notice = Some(notice);
    while !driver.client.is_done() {
        if stopped.has_changed().unwrap_or(false) && *stopped.borrow_and_update() {
            driver.client.cancel_unstarted_moves();
        }
        driver.step(POLL_TIMEOUT).await;

        // A failure is reported at once, also if the removal of throttles waits for other moves.
        if let Some(ReassignmentOutcome::Failed(reason)) = &driver.client.reassigner.outcome
            && let Some(notice) = notice.take()
        {
            let _ = notice.send(format!("the reassignment has failed: {reason}"));
        }
    }

    if let Some((notice, text)) = notice.zip(driver.client.reassigner.throttle_notice()) {
        let _ = notice.send(text);
    }
}
