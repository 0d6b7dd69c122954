//! The shared state of a broker's group coordinators: DeleteGroups requests for several of them,
//! transaction markers with their results, and whether the broker was paused.

use crate::io::{Ctx, RequestToken};
use crate::share::state_client::ShareStateRequestBatch;
use crate::txn::markers::TxnMarkerId;
use kafka_protocol::messages::DeleteGroupsResponse;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;

/// How long a broker waits for missed metadata after it was paused, in milliseconds.
const STALE_AFTER_PAUSE_MS: u64 = 100;

/// A DeleteGroups request that waits for its groups.
#[derive(Debug, Clone)]
struct PendingDeleteGroups {
    token: RequestToken,
    response: DeleteGroupsResponse,
    remaining: usize,
}

/// The state that a broker's group coordinators share: pending DeleteGroups requests, results of
/// transaction markers, and whether the broker was paused.
#[derive(Debug, Clone, Default)]
pub struct CrossShardGroupState {
    deletions: BTreeMap<u64, PendingDeleteGroups>,
    last_deletion: u64,
    /// The results of transaction markers.
    pub(crate) marker_results: Vec<(TxnMarkerId, ErrorCode)>,
    /// Requests for the coordinators of share partitions. With an error they fail instead.
    pub(crate) share_operations: Vec<(ShareStateRequestBatch, Result<(), ErrorCode>)>,
    /// The time of the broker's last step.
    last_step_at: Option<Instant>,
    /// The broker was paused. Until then other brokers may coordinate its groups without its
    /// knowledge.
    stale_until: Instant,
}

impl CrossShardGroupState {
    /// Records a step of the broker. After a pause as long as a broker session (SIGSTOP, a
    /// suspended machine), its groups may have another coordinator. Until it had time to receive
    /// that change, it returns no committed state from before the pause.
    pub(crate) fn detect_broker_pause(&mut self, now: Instant, config: &ClusterConfig) {
        // The controller counts from the last heartbeat.
        let min_pause_ms =
            config.broker_session_timeout_ms.saturating_sub(config.broker_heartbeat_interval_ms);
        if self.last_step_at.is_some_and(|before| now >= before.plus_millis(min_pause_ms)) {
            self.stale_until = now.plus_millis(STALE_AFTER_PAUSE_MS);
        }
        self.last_step_at = Some(now);
    }

    pub(super) fn may_be_stale(&self) -> bool {
        self.last_step_at.is_some_and(|now| now < self.stale_until)
    }

    /// Registers a DeleteGroups request and returns its number. The response follows when its last
    /// group is done.
    pub(crate) fn register_delete_groups_request(
        &mut self,
        token: RequestToken,
        response: DeleteGroupsResponse,
    ) -> u64 {
        self.last_deletion += 1;
        let remaining = response.results.len();
        self.deletions
            .insert(self.last_deletion, PendingDeleteGroups { token, response, remaining });
        self.last_deletion
    }

    /// Groups of DeleteGroups requests are done: request, index in it, error.
    pub(crate) fn finish_group_deletions(
        &mut self,
        cx: &mut Ctx,
        done: Vec<(u64, usize, ErrorCode)>,
    ) {
        for (request, index, error) in done {
            let Some(deletion) = self.deletions.get_mut(&request) else { continue };
            deletion.response.results[index].error_code = error.code();
            deletion.remaining -= 1;
            if deletion.remaining == 0 {
                let done = self.deletions.remove(&request).expect("just seen");
                cx.respond(done.token, done.response);
            }
        }
    }
}
