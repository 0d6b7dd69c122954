//! Metrics that clients push to the broker (KIP-714; `ClientMetricsManager`): subscriptions, and
//! checks of pushes.
//!
//! Invariants: at most `INSTANCES_MAX` clients are known. The metrics of a push are decoded here
//! only after all other checks. The observer decodes them itself, also those of a refused push.
//!
//! Deviations from Kafka: after UNKNOWN_SUBSCRIPTION_ID a client may ask again at once, as KIP-714
//! has it; patterns about `client_source_port` match no client.
//!
//! Not here: what is made of the metrics (`observer`).

pub(crate) mod subscriptions;

use crate::api::request_context::RequestContext;
use crate::controller::image::MetadataImage;
use crate::io::Ctx;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use kafka_protocol::messages::{
    ApiVersionsRequest, GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
    PushTelemetryRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::Instant;
use kafkarium_protocol::compression::Compression;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_protocol::telemetry::ClientMetrics;
use std::collections::BTreeMap;
use subscriptions::RequestedMetrics;
use uuid::Uuid;

/// The maximum number of known clients (`CACHE_MAX_SIZE`). The least recently active ones are
/// dropped first.
const INSTANCES_MAX: usize = 16_384;
/// The codecs that clients may use, in order of preference.
const CODECS: [Compression; 4] =
    [Compression::Zstd, Compression::Lz4, Compression::Gzip, Compression::Snappy];

/// The maximum length of a client's software name or version, in bytes, because a client can send
/// them before its login.
const SOFTWARE_MAX: usize = 128;

/// The name and version of a client's software; `None` if they are missing or too long.
pub fn client_software(request: &ApiVersionsRequest) -> Option<(&str, &str)> {
    let name = request.client_software_name.as_str();
    let version = request.client_software_version.as_str();
    let is_short = name.len() <= SOFTWARE_MAX && version.len() <= SOFTWARE_MAX;
    (is_short && !name.is_empty()).then_some((name, version))
}

/// The subscription of a client, and its last requests.
#[derive(Debug, Clone)]
struct ClientMetricsInstance {
    connection: ConnectionId,
    metrics: RequestedMetrics,
    subscription_id: i32,
    subscribed_at: Option<Instant>,
    pushed_at: Option<Instant>,
    /// The client needs new subscriptions, and may request them at once.
    may_resubscribe: bool,
    /// The client has sent its last push.
    is_terminated: bool,
}

impl ClientMetricsInstance {
    fn last_request_at(&self) -> Option<Instant> {
        self.subscribed_at.max(self.pushed_at)
    }

    fn has_interval_elapsed(&self, now: Instant, since: Option<Instant>) -> bool {
        since.is_none_or(|since| since.plus_millis(self.metrics.interval_ms) <= now)
    }
}

/// The clients that push metrics to this broker, with their subscriptions (KIP-714).
#[derive(Debug, Clone, Default)]
pub(crate) struct ClientMetricsManager {
    instances: BTreeMap<Uuid, ClientMetricsInstance>,
    /// The name and version of clients' software, by connection.
    software: BTreeMap<ConnectionId, (String, String)>,
}

impl ClientMetricsManager {
    /// Records the software of a client from its ApiVersions request.
    pub(crate) fn on_api_versions(
        &mut self,
        connection: ConnectionId,
        request: &ApiVersionsRequest,
    ) {
        if let Some((name, version)) = client_software(request) {
            self.software.insert(connection, (name.to_owned(), version.to_owned()));
        }
    }

    /// Forgets a closed connection.
    pub(crate) fn on_connection_closed(&mut self, connection: ConnectionId) {
        self.software.remove(&connection);
        self.instances.retain(|_, instance| instance.connection != connection);
    }

    /// The state of a client. It starts anew if the subscriptions that match the client have
    /// changed. A new client replaces the least recently active one if the limit is reached.
    fn get_or_create_instance(
        &mut self,
        image: &MetadataImage,
        id: Uuid,
        caller: &RequestContext,
    ) -> &mut ClientMetricsInstance {
        let metrics = RequestedMetrics::for_client(image, |attribute| match attribute {
            "client_id" => caller.header.client_id.clone(),
            "client_instance_id" => Some(BASE64_URL_SAFE_NO_PAD.encode(id)),
            "client_software_name" => {
                self.software.get(&caller.connection).map(|(name, _)| name.clone())
            }
            "client_software_version" => {
                self.software.get(&caller.connection).map(|(_, version)| version.clone())
            }
            "client_source_address" => {
                caller.header.client_host.map(|host| host.to_canonical().to_string())
            }
            _ => None,
        });

        if self.instances.len() >= INSTANCES_MAX && !self.instances.contains_key(&id) {
            let oldest = self
                .instances
                .iter()
                .min_by_key(|(_, instance)| instance.last_request_at())
                .map(|(id, _)| *id);
            if let Some(oldest) = oldest {
                self.instances.remove(&oldest);
            }
        }

        let fresh = |metrics: RequestedMetrics| ClientMetricsInstance {
            connection: caller.connection,
            subscription_id: subscription_id(&metrics, id),
            metrics,
            subscribed_at: None,
            pushed_at: None,
            may_resubscribe: false,
            is_terminated: false,
        };
        let instance = self.instances.entry(id).or_insert_with(|| fresh(metrics.clone()));
        if instance.metrics != metrics {
            *instance = fresh(metrics);
        }
        instance
    }

    /// Returns the metrics that a client has to push, and gives a new client its id. A client may
    /// ask once in a push interval, or again after an error that needs new subscriptions.
    pub(crate) fn handle_get_subscriptions(
        &mut self,
        cx: &mut Ctx,
        image: &MetadataImage,
        max_bytes: i32,
        caller: &RequestContext,
        request: &GetTelemetrySubscriptionsRequest,
    ) -> GetTelemetrySubscriptionsResponse {
        let requested_id = request.client_instance_id;
        let id = if requested_id.is_nil() { cx.rng.uuid() } else { requested_id };
        let instance = self.get_or_create_instance(image, id, caller);

        let response = GetTelemetrySubscriptionsResponse::default();
        if !instance.may_resubscribe
            && !instance.has_interval_elapsed(cx.now, instance.last_request_at())
        {
            return response.with_error_code(ErrorCode::ThrottlingQuotaExceeded.code());
        }
        instance.subscribed_at = Some(cx.now);
        instance.may_resubscribe = false;

        let names = instance.metrics.metrics.iter().map(|name| StrBytes::from_string(name.clone()));
        response
            .with_client_instance_id(id)
            .with_subscription_id(instance.subscription_id)
            .with_accepted_compression_types(CODECS.map(|codec| codec.number() as i8).into())
            .with_push_interval_ms(i32::try_from(instance.metrics.interval_ms).unwrap_or(i32::MAX))
            .with_telemetry_max_bytes(max_bytes)
            .with_delta_temporality(true)
            .with_requested_metrics(names.collect())
    }

    /// Checks the time, the subscription and the content of a push, and returns the response's
    /// error code.
    pub(crate) fn handle_push(
        &mut self,
        now: Instant,
        image: &MetadataImage,
        max_bytes: i32,
        caller: &RequestContext,
        request: &PushTelemetryRequest,
    ) -> ErrorCode {
        // Ids that Kafka reserves (`Uuid.RESERVED`).
        if request.client_instance_id.as_u128() <= 1 {
            return ErrorCode::InvalidRequest;
        }

        let instance = self.get_or_create_instance(image, request.client_instance_id, caller);
        if instance.is_terminated {
            return ErrorCode::InvalidRequest;
        }
        instance.is_terminated = request.terminating;

        // The first push after a subscription can come at any time.
        let is_first = instance.subscribed_at > instance.pushed_at;
        if !is_first
            && !instance.has_interval_elapsed(now, instance.pushed_at)
            && !request.terminating
        {
            return ErrorCode::ThrottlingQuotaExceeded;
        }
        instance.pushed_at = Some(now);

        let codec = Compression::from_number(request.compression_type.into());
        let error = match codec {
            _ if request.subscription_id != instance.subscription_id => {
                ErrorCode::UnknownSubscriptionId
            }
            None => ErrorCode::UnsupportedCompressionType,
            Some(_) if request.metrics.len() > usize::try_from(max_bytes).unwrap_or(0) => {
                ErrorCode::TelemetryTooLarge
            }
            Some(codec) => match ClientMetrics::decode(codec, &request.metrics) {
                Ok(_) => ErrorCode::None,
                Err(_) => ErrorCode::InvalidRecord,
            },
        };

        instance.may_resubscribe = matches!(
            error,
            ErrorCode::UnknownSubscriptionId | ErrorCode::UnsupportedCompressionType
        );
        error
    }
}

/// An id that differs between sets of subscriptions and between clients.
fn subscription_id(metrics: &RequestedMetrics, id: Uuid) -> i32 {
    let text = format!("{:?} {} {id}", metrics.metrics, metrics.interval_ms);
    crc32c::crc32c(text.as_bytes()).cast_signed()
}

#[cfg(test)]
mod tests;
