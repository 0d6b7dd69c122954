//! Tests when clients may push their metrics, and which pushes are refused.

use crate::group::tests::Cluster;
use crate::telemetry::subscriptions::BUILT_IN_SUBSCRIPTION;
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::assert_matches;
use uuid::Uuid;

impl Cluster {
    fn subscriptions(&mut self, id: Uuid) -> m::GetTelemetrySubscriptionsResponse {
        let request = m::GetTelemetrySubscriptionsRequest::default().with_client_instance_id(id);
        call!(self, GetTelemetrySubscriptions, 0, request)
    }

    fn push(&mut self, push: &m::PushTelemetryRequest) -> ErrorCode {
        ErrorCode::from_code(call!(self, PushTelemetry, 0, push.clone()).error_code)
    }

    /// Sets a subscription's settings; one without a value is removed.
    fn subscribe(&mut self, name: &str, settings: &[(&str, Option<&str>)]) -> ErrorCode {
        let config = |(key, value): &(&str, Option<&str>)| {
            let operation = i8::from(value.is_none());
            AlterableConfig::default()
                .with_name(to_str_bytes(key))
                .with_config_operation(operation)
                .with_value(value.map(to_str_bytes))
        };
        let resource = AlterConfigsResource::default()
            .with_resource_type(16)
            .with_resource_name(to_str_bytes(name));
        let resource = resource.with_configs(settings.iter().map(config).collect());
        let alter = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        ErrorCode::from_code(call!(self, IncrementalAlterConfigs, 1, alter).responses[0].error_code)
    }
}

fn names(response: &m::GetTelemetrySubscriptionsResponse) -> Vec<&str> {
    response.requested_metrics.iter().map(|name| name.as_str()).collect()
}

#[test]
fn a_client_gets_its_subscription_and_pushes_at_its_interval() {
    let mut cluster = Cluster::new();
    let response = cluster.subscriptions(Uuid::nil());
    assert_eq!(
        (response.error_code, response.push_interval_ms, response.accepted_compression_types.len()),
        (0, 10_000, 4)
    );
    assert!(names(&response).contains(&"org.apache.kafka.consumer.time.between.poll.max"));
    let id = response.client_instance_id;
    assert!(!id.is_nil());
    assert_eq!(cluster.subscriptions(id).error_code, ErrorCode::ThrottlingQuotaExceeded.code());
    let push = m::PushTelemetryRequest::default()
        .with_client_instance_id(id)
        .with_subscription_id(response.subscription_id);
    assert_eq!(cluster.push(&push), ErrorCode::None, "the first comes when it likes");
    assert_eq!(cluster.push(&push), ErrorCode::ThrottlingQuotaExceeded);
    cluster.advance(10_000);
    assert_eq!(cluster.push(&push), ErrorCode::None);
    let last = push.clone().with_terminating(true);
    assert_eq!(cluster.push(&last), ErrorCode::None, "the last one too");
    assert_eq!(cluster.push(&last), ErrorCode::InvalidRequest);
}

#[test]
fn an_invalid_push_is_rejected_with_its_error_code() {
    let mut cluster = Cluster::with_config(|config| config.clients.telemetry_max_bytes = 64);
    let response = cluster.subscriptions(Uuid::nil());
    let good = m::PushTelemetryRequest::default()
        .with_client_instance_id(response.client_instance_id)
        .with_subscription_id(response.subscription_id);
    let wrong = [
        (good.clone().with_client_instance_id(Uuid::nil()), ErrorCode::InvalidRequest),
        (
            good.clone().with_subscription_id(response.subscription_id ^ 1),
            ErrorCode::UnknownSubscriptionId,
        ),
        (good.clone().with_compression_type(9), ErrorCode::UnsupportedCompressionType),
        (good.clone().with_metrics(Bytes::from_static(&[0; 65])), ErrorCode::TelemetryTooLarge),
        (good.clone().with_metrics(Bytes::from_static(&[0xFF; 20])), ErrorCode::InvalidRecord),
        (
            good.clone().with_metrics(Bytes::from_static(b"zip")).with_compression_type(1),
            ErrorCode::InvalidRecord,
        ),
    ];
    for (push, error) in wrong {
        assert_eq!(cluster.push(&push), error, "{push:?}");
        cluster.advance(10_000);
    }
    assert_eq!(cluster.push(&good), ErrorCode::None);
}

#[test]
fn a_changed_subscription_can_be_requested_at_once() {
    let mut cluster = Cluster::new();
    let before = cluster.subscriptions(Uuid::nil());
    let id = before.client_instance_id;
    let push = m::PushTelemetryRequest::default().with_client_instance_id(id);
    let set = [
        ("metrics", Some("org.apache.kafka.consumer.")),
        ("interval.ms", Some("500")),
        ("match", Some("client_id=cli.*")),
    ];
    assert_eq!(cluster.subscribe("all-of-consumers", &set), ErrorCode::None);
    assert_eq!(
        cluster.subscribe("others", &[("metrics", Some("*")), ("match", Some("client_id=web"))]),
        ErrorCode::None
    );
    assert_eq!(
        cluster.push(&push.with_subscription_id(before.subscription_id)),
        ErrorCode::UnknownSubscriptionId
    );
    let response = cluster.subscriptions(id);
    assert_eq!((response.error_code, response.push_interval_ms), (0, 500));
    assert!(
        names(&response).contains(&"org.apache.kafka.consumer.")
            && !names(&response).contains(&"*")
    );
    // The default subscription can be set to request no metrics.
    assert_eq!(cluster.subscribe(BUILT_IN_SUBSCRIPTION, &[("metrics", Some(""))]), ErrorCode::None);
    assert_eq!(names(&cluster.subscriptions(id)), ["org.apache.kafka.consumer."]);
    assert_eq!(cluster.subscribe("others", &[("metrics", None), ("match", None)]), ErrorCode::None);
}

#[test]
fn settings_are_checked() {
    let mut cluster = Cluster::new();
    for wrong in [
        ("interval.ms", "99"),
        ("interval.ms", "soon"),
        ("match", "client_id"),
        ("match", "colour=red"),
        ("match", "client_id=("),
        ("speed", "1"),
    ] {
        let error = cluster.subscribe("mine", &[(wrong.0, Some(wrong.1))]);
        assert_matches!(
            error,
            ErrorCode::InvalidConfig | ErrorCode::InvalidRequest,
            "{wrong:?}: {error:?}"
        );
    }
    assert_eq!(cluster.subscribe("", &[("interval.ms", Some("1000"))]), ErrorCode::InvalidRequest);
}
