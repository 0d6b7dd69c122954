//! The task for a group member until it leaves: for `consume --name`, and for the demo workload.
//!
//! Invariants: a paused member does nothing, like a suspended process. A member that is stopped
//! leaves its group, also when its handle is dropped.
//!
//! Not here: the processing of records (`consumers`), and the consumers for the ledger
//! (`ledger_consumer`).

use super::WorkloadShared;
use kafkarium_base::time::Instant;
use kafkarium_command::values::RecordRate;
use kafkarium_command::{AcknowledgeTypeArg, BackgroundConsumerSpec};
use kafkarium_net::TcpClientDriver;
use kafkarium_workload::consumers::RateLimitedConsumer;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// The same while it leaves or has a limited rate, when it has work without any response.
const SHORT_POLL_TIMEOUT: Duration = Duration::from_millis(100);

/// The state that commands have requested of a consumer.
#[derive(Debug, Clone, Copy, Default)]
struct ConsumerDesiredState {
    should_leave: bool,
    is_paused: bool,
    rate: Option<RecordRate>,
    acknowledgement: Option<AcknowledgeTypeArg>,
}

/// The task of a background consumer in a group.
#[derive(Debug)]
pub(crate) struct BackgroundConsumerTask {
    task: JoinHandle<()>,
    control: watch::Sender<ConsumerDesiredState>,
    group: String,
    /// The command that has started it; `None` for a member of the demo workload.
    pub(super) command: Option<BackgroundConsumerSpec>,
    is_share_member: bool,
    initial_rate: Option<RecordRate>,
    generation: watch::Receiver<Option<i32>>,
}

impl Drop for BackgroundConsumerTask {
    fn drop(&mut self) {
        // A member that leaves ends by itself, after it has notified its group.
        if !self.control.borrow().should_leave {
            self.task.abort();
        }
    }
}

impl BackgroundConsumerTask {
    /// Starts to read, at full speed or with a limit.
    pub(super) fn spawn(
        runtime: &Handle,
        shared: &Arc<WorkloadShared>,
        reader: RateLimitedConsumer,
        rate: Option<RecordRate>,
    ) -> BackgroundConsumerTask {
        let (control, control_receiver) =
            watch::channel(ConsumerDesiredState { rate, ..ConsumerDesiredState::default() });
        let (generation_sender, generation) = watch::channel(None);
        let group = reader.group.clone();
        let is_share_member = reader.is_share_member();
        BackgroundConsumerTask {
            command: reader.command.clone(),
            task: runtime.spawn(run_consumer(
                Arc::clone(shared),
                reader,
                control_receiver,
                generation_sender,
            )),
            control,
            group,
            is_share_member,
            initial_rate: rate,
            generation,
        }
    }

    /// Its group and its generation in that group, while it is a member.
    pub(crate) fn group_and_generation(&self) -> Option<(&str, i32)> {
        if !self.is_running() {
            return None;
        }
        Some((&self.group, (*self.generation.borrow())?))
    }

    /// Whether it is in its group, or on the way into it or out of it.
    pub(super) fn is_running(&self) -> bool {
        !self.task.is_finished() && !self.control.borrow().should_leave
    }

    /// Whether it was stopped, and has not left its group yet.
    pub(super) fn is_leaving(&self) -> bool {
        !self.task.is_finished() && self.control.borrow().should_leave
    }

    /// The same for a member of a share group, whose last fetch still acquires new records.
    pub(super) fn is_leaving_share_group(&self) -> bool {
        self.is_share_member && self.is_leaving()
    }

    pub(crate) fn leave(&self) {
        self.control
            .send_modify(|control| (control.should_leave, control.is_paused) = (true, false));
    }

    pub(super) fn group(&self) -> &str {
        &self.group
    }

    /// Without `rate`, it reads as fast as at its start.
    pub(super) fn set_faults(&self, is_paused: bool, rate: Option<RecordRate>) {
        self.control.send_modify(|control| {
            control.is_paused = is_paused;
            control.rate = rate.or(self.initial_rate);
        });
    }

    pub(super) fn remove_rate_limit(&mut self) {
        self.initial_rate = None;
        self.control.send_modify(|control| control.rate = None);
    }

    /// False if it is in no share group.
    pub(super) fn set_acknowledgement(&self, acknowledgement: AcknowledgeTypeArg) -> bool {
        self.control.send_modify(|control| control.acknowledgement = Some(acknowledgement));
        self.is_share_member
    }
}

/// Drives a consumer until it is done or its handle is dropped. Between the steps it applies the
/// desired state, and publishes its generation.
async fn run_consumer(
    shared: Arc<WorkloadShared>,
    reader: RateLimitedConsumer,
    mut control_receiver: watch::Receiver<ConsumerDesiredState>,
    generation: watch::Sender<Option<i32>>,
) {
    let config = shared.connection_config(&reader.name);
    let mut driver = TcpClientDriver::from_config(reader, config);
    let mut rate = None;
    while !driver.client.is_done() {
        let control = *control_receiver.borrow_and_update();
        if control.is_paused {
            if control_receiver.changed().await.is_err() {
                return;
            }
            continue;
        }

        let now = Instant::from_millis(driver.now_ms());
        if control.should_leave && driver.client.is_running() {
            driver.client.leave(now);
        }
        if control.rate != rate {
            rate = control.rate;
            driver.client.set_rate(rate, now);
        }
        if let Some(acknowledgement) = control.acknowledgement {
            driver.client.set_acknowledgement(acknowledgement);
        }

        let is_leaving = !driver.client.is_running();
        let timeout = if rate.is_some() || is_leaving { SHORT_POLL_TIMEOUT } else { POLL_TIMEOUT };
        tokio::select! {
            () = driver.step(timeout) => {}
            changed = control_receiver.changed(), if !is_leaving => if changed.is_err() { return },
        }

        // The fetch that was in flight at the stop can bring later records. Leaving releases them.
        let releases_records =
            driver.client.is_share_member() && control_receiver.borrow().should_leave;
        if !releases_records {
            let now = Instant::from_millis(driver.now_ms());
            driver.client.process_due_records(now, &mut shared.ledger.lock(), &mut |_| {});
        }
        generation.send_replace(driver.client.generation());
    }
}
