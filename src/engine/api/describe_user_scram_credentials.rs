//! DescribeUserScramCredentials (key 50, version 0, KIP-554): the users with a SCRAM password, and
//! the number of iterations.

use crate::access::scram::ScramCredential;
use crate::api::{BrokerMetadataContext, MetadataBackedRequestHandler};
use kafka_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use kafka_protocol::messages::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::sasl::SaslMechanism;
use kafkarium_protocol::sasl::mechanism_code;
use std::collections::BTreeMap;

const DUPLICATE_USER_MESSAGE: &str =
    "Cannot describe SCRAM credentials for the same user twice in a single request";
const UNKNOWN_USER_MESSAGE: &str = "Attempt to describe a user credential that does not exist";

/// Responds with the requested users, or all.
impl MetadataBackedRequestHandler for DescribeUserScramCredentialsRequest {
    fn handle(
        &BrokerMetadataContext { image, .. }: &BrokerMetadataContext,
        _header: &RequestHeader,
        request: &Self,
    ) -> Response {
        let users = &image.access.users;
        // An empty list requests all users, like a missing one.
        let requested = request.users.as_ref().filter(|users| !users.is_empty());
        let results: Vec<DescribeUserScramCredentialsResult> = match requested {
            None => {
                users.iter().map(|(name, credentials)| describe_user(name, credentials)).collect()
            }
            Some(requested) => {
                let mut times: BTreeMap<&str, usize> = BTreeMap::new();
                requested
                    .iter()
                    .for_each(|user| *times.entry(user.name.as_str()).or_default() += 1);
                times
                    .into_iter()
                    .map(|(name, times)| match users.get(name) {
                        _ if times > 1 => {
                            error_result(name, ErrorCode::DuplicateResource, DUPLICATE_USER_MESSAGE)
                        }
                        None => {
                            error_result(name, ErrorCode::ResourceNotFound, UNKNOWN_USER_MESSAGE)
                        }
                        Some(credentials) => describe_user(name, credentials),
                    })
                    .collect()
            }
        };

        DescribeUserScramCredentialsResponse::default().with_results(results).into()
    }
}

fn describe_user(
    user: &str,
    credentials: &BTreeMap<SaslMechanism, ScramCredential>,
) -> DescribeUserScramCredentialsResult {
    let infos = credentials.iter().filter_map(|(mechanism, credential)| {
        let code = mechanism_code(*mechanism)?;
        let iterations = i32::try_from(credential.iterations).unwrap_or(i32::MAX);
        Some(CredentialInfo::default().with_mechanism(code).with_iterations(iterations))
    });
    DescribeUserScramCredentialsResult::default()
        .with_user(StrBytes::from_string(user.to_owned()))
        .with_credential_infos(infos.collect())
}

fn error_result(user: &str, error: ErrorCode, reason: &str) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult::default()
        .with_user(StrBytes::from_string(user.to_owned()))
        .with_error_code(error.code())
        .with_error_message(Some(StrBytes::from_string(format!("{reason}: {user}"))))
}
