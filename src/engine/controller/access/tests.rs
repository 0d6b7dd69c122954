//! ACLs and passwords: what the controller accepts, and what its log restores.

use super::*;
use crate::controller::harness::ControllerHarness;
use crate::controller::image::MetadataImage;
use kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use kafka_protocol::messages::delete_acls_request::DeleteAclsFilter;
use kafkarium_protocol::api::ApiKey;

fn cluster() -> ControllerHarness {
    let mut cluster = ControllerHarness::new(1);
    cluster.config.has_authorizer = true;
    cluster
}

fn acl_creation(name: &'static str, pattern: PatternType) -> AclCreation {
    AclCreation::default()
        .with_resource_type(ResourceType::Topic.code())
        .with_resource_name(StrBytes::from_static_str(name))
        .with_resource_pattern_type(pattern.code())
        .with_principal(StrBytes::from_static_str("User:app"))
        .with_host(StrBytes::from_static_str("*"))
        .with_operation(Operation::Read.code())
        .with_permission_type(Permission::Allow.code())
}

fn create(cluster: &mut ControllerHarness, creations: Vec<AclCreation>) -> Vec<ErrorCode> {
    let request = CreateAclsRequest::default().with_creations(creations);
    let Response::CreateAcls(response) = cluster.send_admin_request(ApiKey::CreateAcls, &request)
    else {
        panic!("another API's")
    };
    response.results.iter().map(|result| ErrorCode::from_code(result.error_code)).collect()
}

fn delete(cluster: &mut ControllerHarness, name: Option<&'static str>) -> Vec<usize> {
    let any = DeleteAclsFilter::default().with_resource_type_filter(1).with_pattern_type_filter(1);
    let any = any
        .with_principal_filter(None)
        .with_host_filter(None)
        .with_operation(1)
        .with_permission_type(1);
    let filter = any.with_resource_name_filter(name.map(StrBytes::from_static_str));
    let request = DeleteAclsRequest::default().with_filters(vec![filter.clone(), filter]);
    let Response::DeleteAcls(response) = cluster.send_admin_request(ApiKey::DeleteAcls, &request)
    else {
        panic!("another API's")
    };
    response.filter_results.iter().map(|result| result.matching_acls.len()).collect()
}

#[test]
fn acls_are_created_once_and_deleted_by_filter() {
    let mut cluster = cluster();
    let literal = PatternType::Literal;
    let prefixed = PatternType::Prefixed;
    let creations = vec![
        acl_creation("orders", literal),
        acl_creation("orders", literal),
        acl_creation("ord", prefixed),
    ];
    assert_eq!(create(&mut cluster, creations.clone()), [ErrorCode::None; 3]);
    assert_eq!(cluster.last_decision.records.len(), 2);
    assert_eq!(create(&mut cluster, creations), [ErrorCode::None; 3]);
    assert!(cluster.last_decision.records.is_empty());
    assert_eq!(cluster.image().access.acls.iter().count(), 2);
    assert_eq!(cluster.replayed_image(), *cluster.image());
    assert_eq!(delete(&mut cluster, Some("orders")), [1, 1]);
    assert_eq!(cluster.last_decision.records.len(), 1);
    assert_eq!(delete(&mut cluster, None), [1, 1]);
    assert!(cluster.image().access.acls.is_empty());
    assert_eq!(cluster.replayed_image(), *cluster.image());
}

#[test]
fn an_invalid_acl_fails_without_affecting_the_others() {
    let literal = PatternType::Literal;
    let wrong = [
        acl_creation("", literal),
        acl_creation("orders", literal).with_resource_type(1),
        acl_creation("orders", literal).with_resource_type(ResourceType::Cluster.code()),
        acl_creation("orders", literal).with_resource_pattern_type(2),
        acl_creation("orders", literal).with_operation(1),
        acl_creation("orders", literal).with_permission_type(0),
        acl_creation("orders", literal).with_principal(StrBytes::from_static_str("app")),
    ];
    let mut cluster = cluster();
    for wrong in wrong {
        let description = format!("{wrong:?}");
        let errors = create(&mut cluster, vec![wrong, acl_creation("orders", literal)]);
        assert_eq!(errors, [ErrorCode::InvalidRequest, ErrorCode::None], "{description}");
    }
}

#[test]
fn without_an_authorizer_there_are_no_acls() {
    let mut cluster = ControllerHarness::new(1);
    let errors = create(&mut cluster, vec![acl_creation("orders", PatternType::Literal)]);
    assert_eq!(errors, [ErrorCode::SecurityDisabled]);
    assert_eq!(delete(&mut cluster, None), [0, 0]);
    assert!(cluster.last_decision.records.is_empty());
}

fn alter(
    cluster: &mut ControllerHarness,
    request: &AlterUserScramCredentialsRequest,
) -> Vec<(String, ErrorCode)> {
    let Response::AlterUserScramCredentials(response) =
        cluster.send_admin_request(ApiKey::AlterUserScramCredentials, request)
    else {
        panic!("another API's")
    };
    let result = |result: &AlterUserScramCredentialsResult| {
        (result.user.to_string(), ErrorCode::from_code(result.error_code))
    };
    response.results.iter().map(result).collect()
}

fn upsertion(user: &'static str, mechanism: i8, iterations: i32) -> ScramCredentialUpsertion {
    ScramCredentialUpsertion::default()
        .with_name(StrBytes::from_static_str(user))
        .with_mechanism(mechanism)
        .with_iterations(iterations)
        .with_salt(bytes::Bytes::from_static(b"salt"))
        .with_salted_password(bytes::Bytes::from_static(b"salted"))
}

fn deletion(user: &'static str, mechanism: i8) -> ScramCredentialDeletion {
    ScramCredentialDeletion::default()
        .with_name(StrBytes::from_static_str(user))
        .with_mechanism(mechanism)
}

#[test]
fn credentials_are_set_and_deleted() {
    let mut cluster = ControllerHarness::new(1);
    let set = |upsertions| AlterUserScramCredentialsRequest::default().with_upsertions(upsertions);
    let request = set(vec![
        upsertion("app", 1, 4_096),
        upsertion("twice", 1, 4_096),
        upsertion("twice", 2, 4_096),
        upsertion("weak", 1, 4_095),
        upsertion("slow", 2, 16_385),
        upsertion("other", 3, 4_096),
        upsertion("", 1, 4_096),
    ]);
    let expected = [
        ("", ErrorCode::UnacceptableCredential),
        ("app", ErrorCode::None),
        ("other", ErrorCode::UnsupportedSaslMechanism),
        ("slow", ErrorCode::UnacceptableCredential),
        ("twice", ErrorCode::DuplicateResource),
        ("weak", ErrorCode::UnacceptableCredential),
    ];
    assert_eq!(
        alter(&mut cluster, &request),
        expected.map(|(user, error)| (user.to_owned(), error))
    );
    assert_eq!(cluster.image().access.users.keys().collect::<Vec<_>>(), ["app"]);
    assert_eq!(cluster.replayed_image(), *cluster.image());
    let snapshot = cluster.image().to_snapshot_bytes();
    assert_eq!(
        MetadataImage::from_snapshot_bytes(&snapshot).expect("it was just written"),
        *cluster.image()
    );
    let request =
        AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion("app", 2)]);
    assert_eq!(alter(&mut cluster, &request), [("app".to_owned(), ErrorCode::ResourceNotFound)]);
    let request =
        AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion("app", 1)]);
    assert_eq!(alter(&mut cluster, &request), [("app".to_owned(), ErrorCode::None)]);
    assert!(cluster.image().access.users.is_empty());
    assert!(
        !String::from_utf8_lossy(&cluster.image().to_snapshot_bytes()).contains("access"),
        "a snapshot of before"
    );
}
