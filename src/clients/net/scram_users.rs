//! The users with a SCRAM password.
//!
//! Invariant: passwords leave this process only salted and hashed, as from Kafka's own tool.
//!
//! Not here: the users' rights.

use super::account::random_nonce;
use bytes::Bytes;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_admin::retry::{send_idempotent_change, send_read};
use kafkarium_admin::{Transport, str_bytes};
use kafkarium_base::format::format_table;
use kafkarium_client::DestinationBroker;
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_client::sasl::SaslMechanism;
use kafkarium_client::secret::Secret;
use kafkarium_command::access::ScramCredentialJson;
use kafkarium_command::{Reply, ScramUserCommand};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::sasl::{mechanism_code, mechanism_from_code};
use serde_json::json;
use std::num::NonZeroU32;

/// How often a password is hashed by default.
pub const DEFAULT_ITERATIONS: NonZeroU32 = NonZeroU32::new(8_192).expect("more than none");
/// The mechanisms whose passwords a cluster keeps.
pub const MECHANISMS: [SaslMechanism; 2] = [SaslMechanism::ScramSha256, SaslMechanism::ScramSha512];

/// The mechanisms for which a new password is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordScope {
    /// Only the one that is named.
    NamedMechanism,
    /// That one and each that the user has, so that no old password stays valid.
    AllMechanisms,
}

/// Turns an error code into a message. For a missing right, it names the right and how to get it.
fn check_error(
    code: i16,
    message: Option<&StrBytes>,
    transport: &dyn Transport,
) -> Result<(), String> {
    let error = ErrorCode::from_code(code);
    if error == ErrorCode::None {
        return Ok(());
    }

    if error == ErrorCode::ClusterAuthorizationFailed
        && let Some(denial) = transport.explain_denial(error, "")
    {
        return Err(denial);
    }
    let message = message.map(|message| format!(": {message}")).unwrap_or_default();
    Err(format!("{error}{message}"))
}

/// The users with a password, without passwords.
///
/// # Errors
/// Why they are unknown.
pub fn describe_credentials(
    transport: &mut dyn Transport,
) -> Result<Vec<ScramCredentialJson>, String> {
    // An empty list means all users as well. Without a list, Kafka's brokers do not answer at all
    // where the right is missing.
    let all = Some(Vec::new());
    let request = Request::DescribeUserScramCredentials(
        DescribeUserScramCredentialsRequest::default().with_users(all),
    );
    let response =
        send_read(transport, DestinationBroker::Any, request).map_err(|error| error.reason)?;
    let Response::DescribeUserScramCredentials(response) = response else {
        return Err(
            "the response to DescribeUserScramCredentials has an unexpected type".to_owned()
        );
    };
    check_error(response.error_code, response.error_message.as_ref(), transport)?;

    let mut found = Vec::new();
    for result in &response.results {
        check_error(result.error_code, result.error_message.as_ref(), transport)?;
        found.extend(result.credential_infos.iter().map(|info| ScramCredentialJson {
            user: result.user.to_string(),
            mechanism: mechanism_name(info.mechanism),
            iterations: info.iterations,
        }));
    }
    found.sort_by(|a, b| (&a.user, &a.mechanism).cmp(&(&b.user, &b.mechanism)));
    Ok(found)
}

fn mechanism_name(code: i8) -> String {
    mechanism_from_code(code)
        .map_or_else(|| format!("mechanism {code}"), |mechanism| mechanism.name().to_owned())
}

fn scram_mechanism_code(mechanism: SaslMechanism) -> Result<i8, String> {
    mechanism_code(mechanism)
        .ok_or_else(|| format!("{mechanism} keeps no passwords in the cluster"))
}

/// Sets a user's password, and replaces the old one.
///
/// # Errors
/// Why the password was not set.
pub fn set_password(
    user: &str,
    mechanism: SaslMechanism,
    iterations: NonZeroU32,
    password: &Secret,
    transport: &mut dyn Transport,
) -> Result<(), String> {
    let code = scram_mechanism_code(mechanism)?;
    let salt = random_nonce();
    let salted = mechanism
        .salted_password(password.reveal(), salt.as_bytes(), iterations)
        .unwrap_or_default();

    let credential = ScramCredentialUpsertion::default()
        .with_name(str_bytes(user))
        .with_mechanism(code)
        .with_iterations(i32::try_from(iterations.get()).unwrap_or(i32::MAX))
        .with_salt(Bytes::from(salt.into_bytes()))
        .with_salted_password(Bytes::from(salted));
    alter_credentials(
        AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential]),
        transport,
    )
}

/// Removes passwords. Open connections stay.
///
/// # Errors
/// Why they may still be valid.
pub fn delete_credentials(
    user: &str,
    mechanisms: &[SaslMechanism],
    transport: &mut dyn Transport,
) -> Result<(), String> {
    mechanisms.iter().try_for_each(|mechanism| {
        // One by one: a controller accepts a user once a request (`ScramControlManager`).
        let deletion = ScramCredentialDeletion::default()
            .with_name(str_bytes(user))
            .with_mechanism(scram_mechanism_code(*mechanism)?);
        alter_credentials(
            AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]),
            transport,
        )
    })
}

fn alter_credentials(
    request: AlterUserScramCredentialsRequest,
    transport: &mut dyn Transport,
) -> Result<(), String> {
    let request = Request::AlterUserScramCredentials(request);
    let (response, may_have_changed) = send_idempotent_change(transport, &request)
        .map_err(|error| error.into_message(transport))?;
    let Response::AlterUserScramCredentials(response) = response else {
        return Err("the response to AlterUserScramCredentials has an unexpected type".to_owned());
    };

    // An attempt without a response has removed the password.
    let is_removed = |code| may_have_changed && code == ErrorCode::ResourceNotFound.code();
    let mut results = response.results.iter().filter(|result| !is_removed(result.error_code));
    results.try_for_each(|result| {
        check_error(result.error_code, result.error_message.as_ref(), transport)
    })
}

/// Sets a new password, hashed `iterations` times.
pub(crate) fn run_set_password(
    new: &NewScramCredential,
    iterations: NonZeroU32,
    scope: PasswordScope,
    transport: &mut dyn Transport,
) -> Result<Reply, String> {
    let NewScramCredential { user, mechanism, password } = new;
    let mut mechanisms = vec![*mechanism];
    if scope == PasswordScope::AllMechanisms {
        let existing = fetch_mechanisms(user, transport)?;
        mechanisms.extend(existing.into_iter().filter(|other| other != mechanism));
    }

    for one in &mechanisms {
        set_password(user, *one, iterations, password, transport).map_err(|reason| {
            if one == mechanism {
                return reason;
            }
            format!("{user} has the new password for {mechanism}, but not for {one}: {reason}")
        })?;
    }
    let names = Vec::from_iter(mechanisms.iter().map(|one| one.name())).join(" and ");
    Ok(Reply::success_with_data(format!("{user} can log in by {names}."), json!({ "user": user })))
}

/// The mechanisms for which a user has a password.
fn fetch_mechanisms(
    user: &str,
    transport: &mut dyn Transport,
) -> Result<Vec<SaslMechanism>, String> {
    let known = describe_credentials(transport)?;
    let has = |mechanism: &SaslMechanism| {
        known.iter().any(|one| one.user == user && one.mechanism == mechanism.name())
    };
    Ok(MECHANISMS.into_iter().filter(has).collect())
}

/// Runs a command about SCRAM users.
pub(crate) fn run_credential_command(
    command: &ScramUserCommand,
    transport: &mut dyn Transport,
) -> Reply {
    let reply = match command {
        ScramUserCommand::List => list_users(transport),
        ScramUserCommand::Remove { name } => remove_user(name, transport),
    };
    reply.unwrap_or_else(Reply::failed)
}

fn list_users(transport: &mut dyn Transport) -> Result<Reply, String> {
    let known = describe_credentials(transport)?;
    let row = |one: &ScramCredentialJson| {
        vec![one.user.clone(), one.mechanism.clone(), one.iterations.to_string()]
    };
    let text = match known.as_slice() {
        [] => "no users".to_owned(),
        known => format_table(
            &["USER", "MECHANISM", "ITERATIONS"],
            &known.iter().map(row).collect::<Vec<_>>(),
        ),
    };
    Ok(Reply::success_with_data(text, json!(known)))
}

fn remove_user(name: &str, transport: &mut dyn Transport) -> Result<Reply, String> {
    let mechanisms = fetch_mechanisms(name, transport)?;
    if mechanisms.is_empty() {
        return Err(format!("there is no user {name}"));
    }
    delete_credentials(name, &mechanisms, transport)?;
    Ok(Reply::success_with_data(format!("{name} is removed."), json!({ "user": name })))
}
