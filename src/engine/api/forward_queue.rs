//! The admin requests that wait for the active controller, with their retries and timeouts.
//! `forward.rs` sends them.

use crate::io::RequestToken;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::peer::ForwardRequest;
use std::collections::{BTreeMap, BTreeSet};

/// The pause after a failed attempt, in milliseconds: a former controller refuses at once, and
/// would otherwise get the request again immediately.
const RETRY_BACKOFF_MS: u64 = 20;

/// A request in progress.
#[derive(Debug, Clone)]
pub(crate) struct ForwardedRequest {
    pub(super) request: ForwardRequest,
    pub(super) deadline: Instant,
}

/// The requests in progress, including those that wait for a controller.
#[derive(Debug, Clone, Default)]
pub(crate) struct ForwardingManager {
    pub(super) pending: BTreeMap<RequestToken, ForwardedRequest>,
    pub(super) unsent: BTreeSet<RequestToken>,
    /// Requests that wait before a retry, by the time of the retry.
    pub(super) backing_off: BTreeSet<(Instant, RequestToken)>,
    pub(super) deadlines: BTreeSet<(Instant, RequestToken)>,
}

impl ForwardingManager {
    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Removes an answered request.
    pub(crate) fn remove_answered(&mut self, token: RequestToken) {
        if let Some(forward) = self.pending.remove(&token) {
            self.unsent.remove(&token);
            self.backing_off.retain(|(_, backing_off)| *backing_off != token);
            self.deadlines.remove(&(forward.deadline, token));
        }
    }

    /// Retries a request after a pause, with the controller of that time.
    pub(crate) fn schedule_retry(&mut self, now: Instant, token: RequestToken) {
        if self.pending.contains_key(&token) {
            self.backing_off.insert((now.plus_millis(RETRY_BACKOFF_MS), token));
        }
    }

    /// Ends the pause of requests that are due for a retry.
    pub(super) fn end_backoffs(&mut self, now: Instant) {
        while let Some(&(at, token)) = self.backing_off.first()
            && at <= now
        {
            self.backing_off.pop_first();
            self.unsent.insert(token);
        }
    }

    /// When the first pause or timeout ends.
    pub(crate) fn next_wake(&self) -> Option<Wake> {
        let over =
            self.deadlines.first().map(|&(at, _)| Wake { at, reason: "admin request times out" });
        let backoff = self
            .backing_off
            .first()
            .map(|&(at, _)| Wake { at, reason: "passes an admin request on again" });
        Wake::earlier(over, backoff)
    }

    pub(super) fn enqueue(&mut self, token: RequestToken, forward: ForwardedRequest) {
        self.deadlines.insert((forward.deadline, token));
        self.unsent.insert(token);
        self.pending.insert(token, forward);
    }

    pub(super) fn take_expired(&mut self, now: Instant) -> Vec<(RequestToken, ForwardedRequest)> {
        let mut expired = Vec::new();
        while let Some(&(deadline, token)) = self.deadlines.first() {
            if deadline > now {
                break;
            }
            self.deadlines.pop_first();
            self.unsent.remove(&token);
            self.backing_off.retain(|(_, backing_off)| *backing_off != token);
            expired.extend(self.pending.remove(&token).map(|forward| (token, forward)));
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::UpdateFeaturesRequest;
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::codec::{AdminRequest, RequestHeader};

    #[test]
    fn a_rejected_request_is_retried_after_a_backoff() {
        let token = RequestToken(7);
        let at = Instant::from_millis;
        let header = RequestHeader {
            api: ApiKey::UpdateFeatures,
            version: 2,
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        let request = AdminRequest::UpdateFeatures(UpdateFeaturesRequest::default());
        let mut forwards = ForwardingManager::default();
        let forward = ForwardRequest { header, request, principal: None };
        forwards.enqueue(token, ForwardedRequest { request: forward, deadline: at(30_000) });
        forwards.unsent.clear();
        forwards.schedule_retry(at(100), token);
        forwards.end_backoffs(at(100 + RETRY_BACKOFF_MS - 1));
        assert!(forwards.unsent.is_empty());
        assert_eq!(forwards.next_wake().map(|wake| wake.at), Some(at(100 + RETRY_BACKOFF_MS)));
        forwards.end_backoffs(at(100 + RETRY_BACKOFF_MS));
        assert!(forwards.unsent.contains(&token));
        forwards.schedule_retry(at(200), token);
        forwards.remove_answered(token);
        assert_eq!(forwards.next_wake(), None);
    }
}
