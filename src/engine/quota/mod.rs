//! Quotas of clients (KIP-13, KIP-55, KIP-124, KIP-219, KIP-599, KIP-612): how much a user, a
//! client or an address may ask of a broker, and how long it has to wait once that was more.
//!
//! | file | contents |
//! |---|---|
//! | `limit.rs` | the entity, type and limit of one quota |
//! | `image.rs` | quotas in the metadata, and which of them applies to a client |
//! | `rate.rs` | how usage is measured |
//! | `connections.rs` | new connections by address |
//! | `mutations.rs` | partitions that the controller creates and deletes |
//!
//! A request is recorded when it arrives, and charged with its response. The response goes out at
//! once with the client's throttle time. Its connection is muted for that time, so that clients
//! that ignore it wait too.
//!
//! Invariants: without quotas, a request only costs the check of an option. Each broker counts
//! separately, as in Kafka.
//!
//! Deviations from Kafka: a Produce request counts with its records, without the frame around them.
//! A throttled Fetch loses its records, but not its other fields. A throttled ShareFetch keeps its
//! records, which would otherwise stay locked and lose a delivery. A consumer that got no records
//! in all windows gets them whatever their size; otherwise it would never progress. The time of a
//! request is that of its step (live), or [`SIMULATED_REQUEST_NS`] (simulated).

pub mod connections;
pub mod image;
pub mod limit;
pub(crate) mod mutations;
pub mod rate;

use crate::io::{Ctx, Effect, RequestKey, RequestToken};
use crate::observe::EventKind;
use crate::quota::limit::{ONE, QuotaLimit, QuotaType};
use bytes::Bytes;
use image::{QuotaImage, QuotaSharingKey};
use kafka_protocol::messages::{FetchRequest, ShareFetchRequest};
use kafkarium_base::config::QuotaWindows;
use kafkarium_base::time::Instant;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::ids::ConnectionId;
use rate::SampledRate;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The thread time of a request to a simulated broker, in nanoseconds.
pub const SIMULATED_REQUEST_NS: u64 = 100_000;
/// How often old usage is removed, in milliseconds.
const SWEEP_INTERVAL_MS: u64 = 10_000;

/// A quota of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
struct AppliedQuota {
    group: Arc<QuotaSharingKey>,
    limit: QuotaLimit,
}

/// A connection's client, with its quotas.
#[derive(Debug, Clone)]
struct ResolvedClientQuotas {
    user: String,
    client_id: String,
    produce: Option<AppliedQuota>,
    fetch: Option<AppliedQuota>,
    requests: Option<AppliedQuota>,
}

/// A request without a response yet.
#[derive(Debug, Clone)]
struct PendingQuotaCharge {
    connection: ConnectionId,
    client: Arc<ResolvedClientQuotas>,
    /// The size of its records, in bytes.
    bytes: usize,
}

/// The result of charging a request to one quota.
struct ChargedQuota {
    key: QuotaType,
    quota: AppliedQuota,
    /// How long the client has to wait; 0 if it is within the quota.
    throttle_ms: u64,
}

/// The usage of a quota.
#[derive(Debug, Clone, Default)]
struct QuotaUsage {
    rate: SampledRate,
    /// The end of the last throttling.
    throttled_until: Option<Instant>,
}

/// Measures the usage of a broker's clients, and throttles those that exceed a quota (Kafka's
/// `ClientQuotaManager`).
#[derive(Debug, Clone)]
pub(crate) struct QuotaManager {
    image: Arc<QuotaImage>,
    windows: QuotaWindows,
    clients: BTreeMap<ConnectionId, Arc<ResolvedClientQuotas>>,
    in_flight: BTreeMap<RequestToken, PendingQuotaCharge>,
    usage: BTreeMap<(QuotaType, Arc<QuotaSharingKey>), QuotaUsage>,
    has_request_quota: bool,
    next_sweep: Instant,
}

impl QuotaManager {
    /// Applies the metadata's quotas; without any, `quotas` becomes `None`.
    pub(crate) fn apply_image(
        quotas: &mut Option<Box<QuotaManager>>,
        image: &Arc<QuotaImage>,
        windows: QuotaWindows,
    ) {
        if image.is_empty() {
            *quotas = None;
            return;
        }
        let quotas = quotas.get_or_insert_with(|| Box::new(QuotaManager::new(windows)));
        if !Arc::ptr_eq(&quotas.image, image) {
            quotas.image = Arc::clone(image);
            quotas.has_request_quota = image.has_quota_of_type(QuotaType::RequestPercentage);
            quotas.clients.clear();
        }
    }

    fn new(windows: QuotaWindows) -> QuotaManager {
        QuotaManager {
            image: Arc::default(),
            windows,
            clients: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            usage: BTreeMap::new(),
            has_request_quota: false,
            next_sweep: Instant::ZERO,
        }
    }

    /// Whether the time of requests has to be measured.
    pub(crate) fn has_request_quota(&self) -> bool {
        self.has_request_quota
    }

    /// Forgets a closed connection.
    pub(crate) fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.clients.remove(&connection);
        self.in_flight.retain(|_, in_flight| in_flight.connection != connection);
    }

    /// The quotas of a connection's client. They are cached until its names or the quotas change.
    fn resolve_client_quotas(
        &mut self,
        connection: ConnectionId,
        user: &str,
        client_id: &str,
    ) -> Arc<ResolvedClientQuotas> {
        let known = self
            .clients
            .get(&connection)
            .filter(|client| client.user == user && client.client_id == client_id);
        if let Some(client) = known {
            return Arc::clone(client);
        }

        let quota = |key| {
            let (group, limit) = self.image.client_quota(key, user, client_id)?;
            Some(AppliedQuota { group: Arc::new(group), limit })
        };
        let client = Arc::new(ResolvedClientQuotas {
            produce: quota(QuotaType::ProducerByteRate),
            fetch: quota(QuotaType::ConsumerByteRate),
            requests: quota(QuotaType::RequestPercentage),
            user: user.to_owned(),
            client_id: client_id.to_owned(),
        });
        self.clients.insert(connection, Arc::clone(&client));
        client
    }

    /// Records a client's request before it is handled.
    pub(crate) fn on_request(
        &mut self,
        now: Instant,
        RequestKey { connection, token }: RequestKey,
        user: &str,
        header: &RequestHeader,
        request: &mut Request,
    ) {
        self.remove_expired(now);
        let client = self.resolve_client_quotas(
            connection,
            user,
            header.client_id.as_deref().unwrap_or_default(),
        );

        let mut bytes = 0;
        match request {
            Request::Produce(produce) => {
                let partitions = produce.topic_data.iter().flat_map(|topic| &topic.partition_data);
                bytes = partitions
                    .filter_map(|partition| partition.records.as_ref())
                    .map(|records| records.len())
                    .sum();
            }
            Request::Fetch(FetchRequest { max_bytes, .. })
            | Request::ShareFetch(ShareFetchRequest { max_bytes, .. }) => {
                // A larger response would always be throttled.
                if let Some(quota) = &client.fetch {
                    let allowed =
                        i32::try_from(rate::max_unthrottled_usage(self.windows, quota.limit))
                            .unwrap_or(i32::MAX);
                    *max_bytes = allowed.max(1).min(*max_bytes);
                }
            }
            // Requests for authentication and from coordinators are exempt
            // (`sendResponseExemptThrottle`).
            Request::SaslHandshake(_)
            | Request::SaslAuthenticate(_)
            | Request::WriteTxnMarkers(_) => return,
            _ => {}
        }

        self.in_flight.insert(token, PendingQuotaCharge { connection, client, bytes });
    }

    /// Adds the thread time of a connection's request, in nanoseconds.
    pub(crate) fn record_request_time(
        &mut self,
        now: Instant,
        connection: ConnectionId,
        nanoseconds: u64,
    ) {
        let Some(quota) = self.clients.get(&connection).and_then(|client| client.requests.clone())
        else {
            return;
        };

        // One percent of a second is 10 ms.
        let windows = self.windows;
        let percent = u128::from(nanoseconds) * ONE / 10_000_000;
        self.usage_mut(QuotaType::RequestPercentage, &quota).rate.record(
            windows,
            now.as_millis(),
            percent,
        );
    }

    fn usage_mut(&mut self, key: QuotaType, quota: &AppliedQuota) -> &mut QuotaUsage {
        self.usage.entry((key, Arc::clone(&quota.group))).or_default()
    }

    /// Charges the requests that a step has answered, before their responses go out.
    pub(crate) fn throttle_responses(&mut self, cx: &mut Ctx) {
        let now = cx.now;
        let mut muted = Vec::new();
        let mut events = Vec::new();
        for effect in cx.effects_mut().iter_mut() {
            let (token, mut response) = match effect {
                Effect::Respond { token, response } => (*token, Some(response)),
                Effect::NoResponse { token } => (*token, None),
                _ => continue,
            };
            let Some(PendingQuotaCharge { connection, client, bytes }) =
                self.in_flight.remove(&token)
            else {
                continue;
            };

            // The controller has set it for partitions that are created or deleted.
            let controller_ms = response.as_deref().map_or(0, Response::throttled_ms);
            let charged = self.charge_request(now, &client, bytes, response.as_deref_mut());
            let mut throttle_ms = controller_ms;
            if let Some(charged) = charged {
                throttle_ms = throttle_ms.max(charged.throttle_ms);
                events.extend(self.record_throttling(now, &client, &charged));
            }

            if throttle_ms > 0 {
                if let Some(field) = response.and_then(Response::throttle_ms) {
                    *field = i32::try_from(throttle_ms).unwrap_or(i32::MAX);
                }
                muted.push(Effect::Mute { connection, milliseconds: throttle_ms });
            }
        }

        // Before the responses, so that no further request arrives in between.
        cx.effects_mut().splice(0..0, muted);
        for event in events {
            cx.emit(event);
        }
    }

    /// Charges a request that has produced `bytes`, or the records of its response. Returns the
    /// exceeded quota with the longest throttle time.
    fn charge_request(
        &mut self,
        now: Instant,
        client: &ResolvedClientQuotas,
        bytes: usize,
        response: Option<&mut Response>,
    ) -> Option<ChargedQuota> {
        // Requests without a response (acks=0) are not charged for their time.
        let for_time = match &client.requests {
            Some(quota) if response.is_some() => Some(self.check_request_time(now, quota)),
            _ => None,
        };

        let for_bytes = match (response, &client.fetch, &client.produce) {
            (Some(Response::Fetch(reply)), quota, _) => {
                let is_throttled = for_time.as_ref().is_some_and(|time| time.throttle_ms > 0);
                self.charge_fetch(now, quota.as_ref(), reply, is_throttled)
            }
            (Some(Response::ShareFetch(reply)), Some(quota), _) => {
                let partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
                let records = partitions.filter_map(|partition| partition.records.as_ref());
                let bytes = records.map(Bytes::len).sum();
                Some(self.charge_bytes(now, QuotaType::ConsumerByteRate, quota, bytes))
            }
            (_, _, Some(quota)) if bytes > 0 => {
                Some(self.charge_bytes(now, QuotaType::ProducerByteRate, quota, bytes))
            }
            _ => None,
        };

        [for_time, for_bytes]
            .into_iter()
            .flatten()
            .filter(|charged| charged.throttle_ms > 0)
            .max_by_key(|charged| charged.throttle_ms)
    }

    /// Compares the recorded thread time with its quota. It throttles for one window at most.
    fn check_request_time(&mut self, now: Instant, quota: &AppliedQuota) -> ChargedQuota {
        let key = QuotaType::RequestPercentage;
        let windows = self.windows;
        let rate = &mut self.usage_mut(key, quota).rate;
        let excess_ms = rate.throttle_time_ms(windows, now.as_millis(), quota.limit);
        let throttle_ms = excess_ms.min(windows.window_size_ms());
        ChargedQuota { key, quota: quota.clone(), throttle_ms }
    }

    /// Charges the records of a Fetch response. They are removed from it, and do not count, if they
    /// exceed the quota, or if the client already `is_throttled` for the time of its requests.
    fn charge_fetch(
        &mut self,
        now: Instant,
        quota: Option<&AppliedQuota>,
        reply: &mut ClientFetchResponse,
        is_throttled: bool,
    ) -> Option<ChargedQuota> {
        let Some(quota) = quota else {
            if is_throttled {
                remove_records(reply);
            }
            return None;
        };

        let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
        let bytes = partitions.map(|partition| partition.records_size() as u64).sum();
        let amount = QuotaLimit::from_integer(bytes).billionths();

        let key = QuotaType::ConsumerByteRate;
        let windows = self.windows;
        let now_ms = now.as_millis();
        let rate = &mut self.usage_mut(key, quota).rate;
        let was_used = rate.retain_recent_usage(windows, now_ms);
        rate.record(windows, now_ms, amount);
        let throttle_ms = rate.throttle_time_ms(windows, now_ms, quota.limit);

        // A consumer without recent usage gets records of any size, or it would never progress.
        if is_throttled || (throttle_ms > 0 && was_used) {
            rate.unrecord(amount);
            remove_records(reply);
        }
        Some(ChargedQuota { key, quota: quota.clone(), throttle_ms })
    }

    /// Adds bytes to the usage of a quota.
    fn charge_bytes(
        &mut self,
        now: Instant,
        key: QuotaType,
        quota: &AppliedQuota,
        bytes: usize,
    ) -> ChargedQuota {
        let windows = self.windows;
        let rate = &mut self.usage_mut(key, quota).rate;
        rate.record(windows, now.as_millis(), QuotaLimit::from_integer(bytes as u64).billionths());
        let throttle_ms = rate.throttle_time_ms(windows, now.as_millis(), quota.limit);
        ChargedQuota { key, quota: quota.clone(), throttle_ms }
    }

    /// Records that a client is throttled. Returns an event if it was not throttled for a while.
    fn record_throttling(
        &mut self,
        now: Instant,
        client: &ResolvedClientQuotas,
        charged: &ChargedQuota,
    ) -> Option<EventKind> {
        let quiet_ms = self.windows.total_span_ms();
        let meter = self.usage_mut(charged.key, &charged.quota);
        let is_new = meter.throttled_until.is_none_or(|until| until.plus_millis(quiet_ms) < now);
        meter.throttled_until = Some(now.plus_millis(charged.throttle_ms));

        is_new.then(|| EventKind::ClientThrottled {
            user: client.user.clone(),
            client_id: client.client_id.clone(),
            quota: charged.key,
            limit: charged.quota.limit,
            throttle_ms: charged.throttle_ms,
        })
    }

    fn remove_expired(&mut self, now: Instant) {
        if now < self.next_sweep {
            return;
        }
        self.next_sweep = now.plus_millis(SWEEP_INTERVAL_MS);

        let windows = self.windows;
        self.usage.retain(|_, meter| {
            let is_muted = meter
                .throttled_until
                .is_some_and(|until| until.plus_millis(windows.total_span_ms()) > now);
            meter.rate.retain_recent_usage(windows, now.as_millis()) || is_muted
        });
    }
}

/// Removes the records and their aborted transactions from a response, and keeps its other fields.
fn remove_records(reply: &mut ClientFetchResponse) {
    for partition in reply.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        partition.records.clear();
        if let Some(aborted) = &mut partition.aborted {
            aborted.clear();
        }
    }
}

#[cfg(test)]
mod tests;
