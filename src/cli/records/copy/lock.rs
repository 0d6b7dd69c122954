//! Locks: two copies of the same topic to the same target exclude each other; other copies run at
//! the same time.
//!
//! Invariant: a copy reads its committed position only after the previous owner of the lock can no
//! longer write.
//!
//! Not here: the lock itself (`admin::groups::topic_lock`).

use super::plan::CrossClusterCopyPlan;
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use kafkarium_admin::groups::offsets::{self, OffsetsAndMetadata};
use kafkarium_admin::topic_copy;
use kafkarium_net::topic_lock::{GroupBackedTopicLock, TopicLockAcquireError};
use kafkarium_tasks::transfer::TRANSACTION_TIMEOUT_MS;
use std::time::{Duration, Instant};

/// The pause between two checks whether a transaction has ended.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// After this time a message explains what the command waits for.
const NOTICE_DELAY: Duration = Duration::from_secs(3);

/// Locks the target's partitions, and aborts the open transaction of an earlier copy.
///
/// # Errors
/// If another copy holds some of them.
pub(crate) fn acquire(
    plan: &CrossClusterCopyPlan,
    to: &ConnectionArgs,
) -> Result<GroupBackedTopicLock, CliError> {
    let config = to.connection_config()?;

    match GroupBackedTopicLock::acquire(config, &plan.group_id, &plan.target_partitions()) {
        Ok(lock) => fence_previous_copy(plan, to).map(|()| lock),
        Err(TopicLockAcquireError::HeldByOthers) => {
            let topics: Vec<&str> = plan.topics.iter().map(|topic| topic.to.as_str()).collect();
            Err(CliError::failed(format!(
                "another process runs the same copy on {}: run this command again after it has \
                 ended",
                topics.join(", ")
            )))
        }
        Err(TopicLockAcquireError::Other(reason)) => Err(CliError::failed(reason)),
    }
}

/// Acquires the lock again for the next attempt.
///
/// # Errors
/// If another copy has taken over meanwhile.
pub(crate) fn renew(
    lock: GroupBackedTopicLock,
    plan: &CrossClusterCopyPlan,
    to: &ConnectionArgs,
) -> Result<GroupBackedTopicLock, CliError> {
    if lock.is_held() { fence_previous_copy(plan, to).map(|()| lock) } else { acquire(plan, to) }
}

fn fence_previous_copy(plan: &CrossClusterCopyPlan, to: &ConnectionArgs) -> CliResult {
    let mut transport = to.open_retrying_transport()?;
    topic_copy::fence_producer(&plan.transactional_id, TRANSACTION_TIMEOUT_MS, &mut transport)
        .map_err(CliError::failed)
}

/// The stored progress of each partition. Waits for the end of a transaction that another copy has
/// left open.
pub(crate) fn fetch_stored_progress(
    plan: &CrossClusterCopyPlan,
    to: &ConnectionArgs,
) -> Result<OffsetsAndMetadata, CliError> {
    let started_at = Instant::now();
    let mut is_reported = false;
    loop {
        if let Some(progress) = offsets::fetch_stable_offsets(
            &plan.group_id,
            &plan.target_partitions(),
            &mut to.open_retrying_transport()?,
        )
        .map_err(CliError::failed)?
        {
            return Ok(progress);
        }

        if started_at.elapsed() > NOTICE_DELAY && !std::mem::replace(&mut is_reported, true) {
            let seconds = TRANSACTION_TIMEOUT_MS / 1_000;
            output::print_notice(&format!(
                "An earlier copy has left a transaction open: the cluster ends it within \
                 {seconds} s."
            ));
        }
        std::thread::sleep(RETRY_INTERVAL);
    }
}
