//! Features: the levels of a new cluster, and their changes.

use crate::controller::features::{FEATURES, METADATA_VERSION};
use crate::controller::harness::{ControllerHarness, broker_ids};
use crate::controller::image::ELIGIBLE_LEADER_REPLICAS;
use crate::controller::record::ConfigResource;
use kafka_protocol::messages::UpdateFeaturesRequest;
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;

const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;

fn update(cluster: &mut ControllerHarness, name: &str, level: i16, kind: i8) -> ErrorCode {
    let key = FeatureUpdateKey::default()
        .with_feature(StrBytes::from_string(name.to_owned()))
        .with_max_version_level(level)
        .with_upgrade_type(kind);
    let request = UpdateFeaturesRequest::default().with_feature_updates(vec![key]);
    match cluster.send_admin_request(ApiKey::UpdateFeatures, &request) {
        Response::UpdateFeatures(response) => ErrorCode::from_code(response.error_code),
        other => panic!("UpdateFeatures is answered, not {other:?}"),
    }
}

#[test]
fn a_new_cluster_has_its_features_and_its_minimum_of_in_sync_replicas() {
    let cluster = ControllerHarness::new(3);
    for feature in FEATURES {
        assert_eq!(cluster.image().feature_level(feature.name), feature.initial);
        assert!(feature.min <= feature.initial && feature.initial <= feature.max);
    }
    assert_eq!(
        cluster.image().config_override(&ConfigResource::Cluster, "min.insync.replicas"),
        Some("2")
    );
}

#[test]
fn levels_stay_within_their_bounds_and_a_downgrade_is_explicit() {
    let mut cluster = ControllerHarness::new(3);
    assert_eq!(
        update(&mut cluster, METADATA_VERSION, 99, UPGRADE),
        ErrorCode::InvalidUpdateVersion
    );
    assert_eq!(update(&mut cluster, "teleport", 1, UPGRADE), ErrorCode::InvalidUpdateVersion);
    assert_eq!(
        update(&mut cluster, METADATA_VERSION, 25, UPGRADE),
        ErrorCode::InvalidUpdateVersion
    );
    assert!(cluster.last_decision.records.is_empty());
    assert_eq!(update(&mut cluster, METADATA_VERSION, 25, SAFE_DOWNGRADE), ErrorCode::None);
    assert_eq!(cluster.image().feature_level(METADATA_VERSION), 25);
    assert_eq!(update(&mut cluster, METADATA_VERSION, 30, UPGRADE), ErrorCode::None);
}

#[test]
fn one_unknown_feature_fails_all_in_every_version() {
    let mut cluster = ControllerHarness::new(3);
    let key = FeatureUpdateKey::default()
        .with_feature(StrBytes::from_static_str("teleport"))
        .with_max_version_level(1)
        .with_upgrade_type(UPGRADE);
    let request = UpdateFeaturesRequest::default().with_feature_updates(vec![key]);
    let header = RequestHeader {
        api: ApiKey::UpdateFeatures,
        version: 1,
        correlation_id: 1,
        client_id: None,
        client_host: None,
    };
    let Response::UpdateFeatures(response) = cluster.send_admin_with_header(&header, &request)
    else {
        panic!("UpdateFeatures is answered");
    };
    assert_eq!(response.error_code, ErrorCode::InvalidUpdateVersion.code());
    assert!(response.results.is_empty());
}

#[test]
fn without_elr_the_last_replica_of_many_partitions_registers_again() {
    for is_clean in [true, false] {
        let mut cluster = ControllerHarness::with_brokers(1);
        cluster.create_topic("orders", &[&[1], &[1], &[1]]);
        let disabled = update(&mut cluster, ELIGIBLE_LEADER_REPLICAS, 0, SAFE_DOWNGRADE);
        assert_eq!(disabled, ErrorCode::None);
        let previous_epoch = if is_clean { cluster.broker_epoch_of(1) } else { -1 };
        cluster.advance_time(cluster.config.broker_session_timeout_ms);

        cluster.config.partitions_per_step = 1;
        assert_eq!(cluster.register_broker(1, previous_epoch).error, ErrorCode::None);
    }
}

#[test]
fn without_elr_the_last_replica_stays_in_the_isr() {
    let mut cluster = ControllerHarness::with_brokers(2);
    let partition = cluster.create_topic("orders", &[&[1, 2]]);
    let epochs = [1, 2].map(|id| cluster.broker_epoch_of(id));
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    let refused = update(&mut cluster, ELIGIBLE_LEADER_REPLICAS, 0, SAFE_DOWNGRADE);
    assert_eq!(refused, ErrorCode::InvalidUpdateVersion, "the ELR would be lost");
    cluster.start_broker(1, epochs[0]);
    cluster.start_broker(2, epochs[1]);
    cluster.request_isr_change(partition, &[1, 2]);
    assert_eq!(update(&mut cluster, ELIGIBLE_LEADER_REPLICAS, 0, SAFE_DOWNGRADE), ErrorCode::None);
    cluster.advance_time(cluster.config.broker_session_timeout_ms);
    let state = cluster.partition_state(partition);
    assert_eq!((state.leader, &state.isr, &state.elr), (None, &broker_ids(&[1]), &vec![]));
    assert_eq!(&cluster.replayed_image(), cluster.image());
}
