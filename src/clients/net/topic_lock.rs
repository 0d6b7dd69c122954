//! [`GroupBackedTopicLock`]: the thread that holds an exclusive lock on topics.
//!
//! Not here: the protocol of the lock (`admin/groups/topic_lock.rs`).

use crate::config::ConnectionConfig;
use crate::tcp_transport::TcpTransport;
use kafkarium_admin::groups::topic_lock::{
    MemberIdAndGeneration, TopicLockGroupMember, TopicLockStatus,
};
use kafkarium_client::metadata::TopicPartition;
use parking_lot::{Condvar, Mutex};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long attempts to acquire a lock are repeated.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(45);
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// The state that a lock shares with its heartbeat thread.
#[derive(Debug)]
struct TopicLockHeartbeatState {
    status: TopicLockStatus,
    /// The heartbeat thread has to leave the group.
    is_leaving: bool,
}

#[derive(Debug)]
struct TopicLockCondvar {
    state: Mutex<TopicLockHeartbeatState>,
    changed: Condvar,
}

impl TopicLockCondvar {
    fn set_status(&self, status: TopicLockStatus) {
        self.state.lock().status = status;
        self.changed.notify_all();
    }

    /// Waits; true if the lock is being released.
    fn wait_for_release(&self, pause: Duration) -> bool {
        let mut state = self.state.lock();
        self.changed.wait_while_for(&mut state, |state| !state.is_leaving, pause);
        state.is_leaving
    }
}

/// Why a lock could not be acquired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicLockAcquireError {
    /// Another process works on them.
    HeldByOthers,
    /// Any other reason.
    Other(String),
}

/// An exclusive lock on topics, held through membership in a group. Dropping it releases the
/// topics.
#[derive(Debug)]
pub struct GroupBackedTopicLock {
    shared: Arc<TopicLockCondvar>,
    thread: Option<JoinHandle<()>>,
}

impl GroupBackedTopicLock {
    /// Locks partitions through a group, and waits for the decision. If a process with some of them
    /// has died, this takes some seconds.
    ///
    /// # Errors
    /// If other members have some of their topics, or the group cannot be joined.
    pub fn acquire(
        config: ConnectionConfig,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<GroupBackedTopicLock, TopicLockAcquireError> {
        let state = TopicLockHeartbeatState { status: TopicLockStatus::Pending, is_leaving: false };
        let shared =
            Arc::new(TopicLockCondvar { state: Mutex::new(state), changed: Condvar::new() });

        let member = TopicLockGroupMember::new(group, partitions);
        let thread_shared = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("claim".to_owned());
        let thread = thread.spawn(move || join_and_heartbeat(member, &config, &thread_shared));
        let thread = thread.map_err(|error| TopicLockAcquireError::Other(error.to_string()))?;
        let lock = GroupBackedTopicLock { shared, thread: Some(thread) };

        let is_open =
            |state: &mut TopicLockHeartbeatState| state.status == TopicLockStatus::Pending;
        let mut state = lock.shared.state.lock();
        lock.shared.changed.wait_while(&mut state, is_open);
        let status = state.status.clone();
        drop(state);

        match status {
            TopicLockStatus::Pending | TopicLockStatus::Held(_) => Ok(lock),
            TopicLockStatus::HeldByOthers => Err(TopicLockAcquireError::HeldByOthers),
            TopicLockStatus::Ended(_, reason) => Err(TopicLockAcquireError::Other(reason)),
        }
    }

    /// Whether it is held, as far as is known.
    pub fn is_held(&self) -> bool {
        matches!(self.shared.state.lock().status, TopicLockStatus::Held(_))
    }

    /// The identity for commits. After the lock is lost, the coordinator refuses it.
    pub fn member_generation(&self) -> MemberIdAndGeneration {
        match &self.shared.state.lock().status {
            TopicLockStatus::Held(membership) | TopicLockStatus::Ended(membership, _) => {
                membership.clone()
            }
            TopicLockStatus::Pending | TopicLockStatus::HeldByOthers => {
                MemberIdAndGeneration::default()
            }
        }
    }
}

impl Drop for GroupBackedTopicLock {
    fn drop(&mut self) {
        self.shared.state.lock().is_leaving = true;
        self.shared.changed.notify_all();
        // The next process does not have to wait for the timeout.
        self.thread.take().map(JoinHandle::join);
    }
}

/// Joins, and sends heartbeats until it has to leave or is removed.
fn join_and_heartbeat(
    mut member: TopicLockGroupMember,
    access: &ConnectionConfig,
    shared: &TopicLockCondvar,
) {
    let began = Instant::now();
    loop {
        let mut transport = match TcpTransport::from_config(access.clone()) {
            Ok(transport) => transport,
            Err(error) => {
                shared.set_status(TopicLockStatus::Ended(member.membership, error.to_string()));
                return;
            }
        };

        let on_held = |membership| shared.set_status(TopicLockStatus::Held(membership));
        match member.run_membership(&mut transport, on_held, |pause| shared.wait_for_release(pause))
        {
            Ok(end) => {
                shared.set_status(end);
                return;
            }
            // A member with a claim keeps trying: the coordinator may have moved.
            Err(failure) if member.is_held && !failure.is_other_cluster() => {}
            Err(failure) if failure.is_temporary() && began.elapsed() < ACQUIRE_TIMEOUT => {}
            Err(failure) => {
                shared.set_status(TopicLockStatus::Ended(
                    member.membership,
                    failure.into_message(&transport),
                ));
                return;
            }
        }

        if shared.wait_for_release(RETRY_BACKOFF) {
            return;
        }
    }
}
