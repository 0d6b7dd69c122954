//! Access control in the controller: ACLs (CreateAcls, key 30, and DeleteAcls, key 31, versions 1
//! to 3; `AclControlManager`), passwords (AlterUserScramCredentials, key 51, version 0, KIP-554;
//! `ScramControlManager`) and delegation tokens (`tokens.rs`).

use crate::access::filter::{AclBindingFilter, AclSearch};
use crate::access::scram::{ITERATIONS_MAX, ScramCredential};
use crate::api::admin_handler::{ControllerAdminRequestHandler, ToErrorResponse};
use crate::controller::admin_context::ControllerAdminDecisionContext;
use crate::controller::alter_configs::ApiError;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::record::MetadataRecord;
use kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use kafka_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::create_acls_response::AclCreationResult;
use kafka_protocol::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl,
};
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, CreateAclsRequest,
    CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::sasl::mechanism_from_code;
use kafkarium_protocol::sasl::{ITERATIONS_MIN, SaslMechanism};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) mod tokens;

const NO_AUTHORIZER: &str = "No Authorizer is configured.";

fn to_str_bytes(text: impl Into<String>) -> StrBytes {
    StrBytes::from_string(text.into())
}

fn invalid_request<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err((ErrorCode::InvalidRequest, message.into()))
}

impl ToErrorResponse for CreateAclsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        build_create_acls_response(
            self.creations.iter().map(|_| Err((error, error.name().to_owned()))),
        )
    }
}

impl ControllerAdminRequestHandler for CreateAclsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        if !context.draft.config.has_authorizer {
            let disabled = || Err((ErrorCode::SecurityDisabled, NO_AUTHORIZER.to_owned()));
            return build_create_acls_response(self.creations.iter().map(|_| disabled()));
        }

        let mut created = BTreeSet::new();
        let mut results = Vec::with_capacity(self.creations.len());
        for creation in &self.creations {
            let acl = match parse_acl(creation) {
                Ok(acl) => acl,
                Err(error) => {
                    results.push(Err(error));
                    continue;
                }
            };

            // An ACL that exists or is repeated in the request counts as created.
            if !context.draft.image.access.acls.contains(&acl) && created.insert(acl.clone()) {
                context.draft.push_record(MetadataRecord::AccessControlEntry { acl });
            }
            results.push(Ok(()));
        }

        build_create_acls_response(results.into_iter())
    }
}

fn build_create_acls_response(results: impl Iterator<Item = Result<(), ApiError>>) -> Response {
    let to_wire = |result: Result<(), ApiError>| match result {
        Ok(()) => AclCreationResult::default(),
        Err((error, message)) => AclCreationResult::default()
            .with_error_code(error.code())
            .with_error_message(Some(to_str_bytes(message))),
    };
    CreateAclsResponse::default().with_results(results.map(to_wire).collect()).into()
}

/// The ACL that a client requests.
fn parse_acl(creation: &AclCreation) -> Result<Acl, ApiError> {
    let name = creation.resource_name.as_str();
    let Some(resource) = ResourceType::from_code(creation.resource_type) else {
        return invalid_request(format!("Invalid resourceType {}", creation.resource_type));
    };
    if resource == ResourceType::Cluster && name != CLUSTER_NAME {
        return invalid_request(format!(
            "The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
        ));
    }
    if name.is_empty() {
        return invalid_request("Invalid empty resource name");
    }

    let Some(pattern) = PatternType::from_code(creation.resource_pattern_type) else {
        return invalid_request(format!("Invalid patternType {}", creation.resource_pattern_type));
    };
    let Some(operation) = Operation::from_code(creation.operation) else {
        return invalid_request(format!("Invalid operation {}", creation.operation));
    };
    let Some(permission) = Permission::from_code(creation.permission_type) else {
        return invalid_request(format!("Invalid permissionType {}", creation.permission_type));
    };

    let principal = creation.principal.as_str();
    if !principal.contains(':') {
        let message = "expected a string in format principalType:principalName but got";
        return invalid_request(format!(
            "Could not parse principal from `{principal}`: {message} {principal}"
        ));
    }

    let name = name.to_owned();
    let principal = principal.to_owned();
    let host = creation.host.to_string();
    Ok(Acl { resource, name, pattern, principal, host, operation, permission })
}

impl ToErrorResponse for DeleteAclsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        build_delete_acls_response(
            self.filters.iter().map(|_| Err((error, error.name().to_owned()))),
        )
    }
}

impl ControllerAdminRequestHandler for DeleteAclsRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        let image = context.draft.image;
        if !context.draft.config.has_authorizer {
            let disabled = || Err((ErrorCode::SecurityDisabled, NO_AUTHORIZER.to_owned()));
            return build_delete_acls_response(self.filters.iter().map(|_| disabled()));
        }

        let search = AclSearch::new(&image.access.acls, self.filters.len());

        // Several filters can match the same ACL. Each of them reports it, but it is removed once.
        let mut removed = BTreeSet::new();
        let mut results = Vec::with_capacity(self.filters.len());
        for requested in &self.filters {
            let Some(filter) = AclBindingFilter::from_delete_filter(requested) else {
                results.push(invalid_request("Unknown patternFilter."));
                continue;
            };
            let matching = search.find(&filter);
            removed.extend(matching.iter().copied().cloned());
            results.push(Ok(matching));
        }

        for acl in removed {
            context.draft.push_record(MetadataRecord::RemoveAccessControlEntry { acl });
        }
        build_delete_acls_response(results.into_iter())
    }
}

fn build_delete_acls_response<'a>(
    results: impl Iterator<Item = Result<Vec<&'a Acl>, ApiError>>,
) -> Response {
    let matching_acl = |acl: &Acl| {
        DeleteAclsMatchingAcl::default()
            .with_error_message(None)
            .with_resource_type(acl.resource.code())
            .with_resource_name(to_str_bytes(&*acl.name))
            .with_pattern_type(acl.pattern.code())
            .with_principal(to_str_bytes(&*acl.principal))
            .with_host(to_str_bytes(&*acl.host))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code())
    };

    let to_wire = |result: Result<Vec<&Acl>, ApiError>| match result {
        Ok(found) => {
            let matching = found.into_iter().map(matching_acl).collect();
            DeleteAclsFilterResult::default().with_error_message(None).with_matching_acls(matching)
        }
        Err((error, message)) => DeleteAclsFilterResult::default()
            .with_error_code(error.code())
            .with_error_message(Some(to_str_bytes(message))),
    };

    DeleteAclsResponse::default().with_filter_results(results.map(to_wire).collect()).into()
}

impl ToErrorResponse for AlterUserScramCredentialsRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let deleted_users = self.deletions.iter().map(|deletion| deletion.name.as_str());
        let upserted_users = self.upsertions.iter().map(|upsertion| upsertion.name.as_str());
        let users: BTreeSet<&str> = deleted_users.chain(upserted_users).collect();

        let results = users
            .into_iter()
            .map(|user| credential_result(user, Err((error, error.name().to_owned()))));
        AlterUserScramCredentialsResponse::default().with_results(results.collect()).into()
    }
}

impl ControllerAdminRequestHandler for AlterUserScramCredentialsRequest {
    /// A request can change a user only once, whatever the mechanism.
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        let mut changes: BTreeMap<&str, Result<MetadataRecord, ApiError>> = BTreeMap::new();
        let mut add_change = |user, change| {
            let message = "A user credential cannot be altered twice in the same request";
            let is_repeated = changes.contains_key(user);
            changes.insert(
                user,
                if is_repeated {
                    Err((ErrorCode::DuplicateResource, message.to_owned()))
                } else {
                    change
                },
            );
        };
        for deletion in &self.deletions {
            add_change(
                deletion.name.as_str(),
                build_credential_deletion(context.draft, &deletion.name, deletion.mechanism),
            );
        }
        for upsertion in &self.upsertions {
            add_change(upsertion.name.as_str(), build_credential_upsertion(upsertion));
        }

        let mut results = Vec::with_capacity(changes.len());
        for (user, change) in changes {
            let outcome = change.map(|record| context.draft.push_record(record));
            results.push(credential_result(user, outcome));
        }
        AlterUserScramCredentialsResponse::default().with_results(results).into()
    }
}

fn credential_result(user: &str, outcome: Result<(), ApiError>) -> AlterUserScramCredentialsResult {
    let result = AlterUserScramCredentialsResult::default().with_user(to_str_bytes(user));
    match outcome {
        Ok(()) => result.with_error_code(ErrorCode::None.code()).with_error_message(None),
        Err((error, message)) => {
            result.with_error_code(error.code()).with_error_message(Some(to_str_bytes(message)))
        }
    }
}

fn validate_user_and_mechanism(user: &str, mechanism: i8) -> Result<SaslMechanism, ApiError> {
    if user.is_empty() {
        return Err((ErrorCode::UnacceptableCredential, "Username must not be empty".to_owned()));
    }
    mechanism_from_code(mechanism)
        .ok_or((ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism".to_owned()))
}

fn build_credential_deletion(
    draft: &ControllerDecisionBuilder,
    user: &str,
    mechanism: i8,
) -> Result<MetadataRecord, ApiError> {
    let mechanism = validate_user_and_mechanism(user, mechanism)?;
    if !draft
        .image
        .access
        .users
        .get(user)
        .is_some_and(|credentials| credentials.contains_key(&mechanism))
    {
        let message = "Attempt to delete a user credential that does not exist";
        return Err((ErrorCode::ResourceNotFound, message.to_owned()));
    }
    Ok(MetadataRecord::RemoveUserScramCredential { user: user.to_owned(), mechanism })
}

fn build_credential_upsertion(
    upsertion: &ScramCredentialUpsertion,
) -> Result<MetadataRecord, ApiError> {
    let mechanism = validate_user_and_mechanism(&upsertion.name, upsertion.mechanism)?;
    let hash = mechanism.scram_hash().expect("credentials are kept for SCRAM alone");

    let iterations = u32::try_from(upsertion.iterations).unwrap_or(0);
    if iterations < ITERATIONS_MIN {
        return Err((ErrorCode::UnacceptableCredential, "Too few iterations".to_owned()));
    }
    if iterations > ITERATIONS_MAX {
        return Err((ErrorCode::UnacceptableCredential, "Too many iterations".to_owned()));
    }

    let credential = ScramCredential::from_salted_password(
        hash,
        &upsertion.salted_password,
        &upsertion.salt,
        iterations,
    );
    Ok(MetadataRecord::UserScramCredential {
        user: upsertion.name.to_string(),
        mechanism,
        credential,
    })
}

#[cfg(test)]
mod tests;
