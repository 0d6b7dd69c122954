//! The users with a SCRAM password.
//!
//! Invariant: passwords leave this process only salted and hashed, as from Kafka's own tool.
//!
//! Not here: the users' rights.

use super::dial::account::nonce;
use super::dial::direct::Direct;
use super::rights::{Resource, Right};
use super::{Ask, table, text};
use crate::client::sasl::Mechanism;
use crate::client::secret::Secret;
use crate::common::language::access::CredentialData;
use crate::common::language::{CredentialCommand, Reply};
use crate::common::picture::view::NewPassword;
use crate::engine::access::scram::{mechanism_code, mechanism_of};
use crate::protocol::error::ErrorCode;
use crate::sorted::Sorting;
use bytes::Bytes;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};
use kafka_protocol::protocol::StrBytes;
use serde_json::json;
use std::num::NonZeroU32;

/// How often a password is hashed by default.
pub const ITERATIONS: NonZeroU32 = NonZeroU32::new(8_192).expect("more than none");
/// The mechanisms whose passwords a cluster keeps.
pub const MECHANISMS: [Mechanism; 2] = [Mechanism::ScramSha256, Mechanism::ScramSha512];

fn check(code: i16, words: Option<&StrBytes>, right: &'static str, direct: &Direct) -> Result<(), String> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        ErrorCode::ClusterAuthorizationFailed => Err(Right::new(right, Resource::Cluster).missing(direct.access())),
        error => {
            let words = words.map(|words| format!(": {words}")).unwrap_or_default();
            Err(format!("{error}{words}"))
        }
    }
}

/// The users with a password, without passwords.
///
/// # Errors
/// Why they are unknown.
pub fn credentials(direct: &mut Direct) -> Result<Vec<CredentialData>, String> {
    // An empty list means all users as well. Without a list, Kafka's brokers do not answer at all where the right is missing.
    let all = Some(Vec::new());
    let response = direct.ask(&DescribeUserScramCredentialsRequest::default().with_users(all))?;
    check(response.error_code, response.error_message.as_ref(), "Describe", direct)?;
    let mut found = Vec::new();
    for result in &response.results {
        check(result.error_code, result.error_message.as_ref(), "Describe", direct)?;
        found.extend(result.credential_infos.iter().map(|info| CredentialData {
            user: result.user.to_string(),
            mechanism: named(info.mechanism),
            iterations: info.iterations,
        }));
    }
    found.order_by(|a, b| (&a.user, &a.mechanism).cmp(&(&b.user, &b.mechanism)));
    Ok(found)
}

fn named(code: i8) -> String {
    mechanism_of(code).map_or_else(|| format!("mechanism {code}"), |mechanism| mechanism.name().to_owned())
}

fn code_of(mechanism: Mechanism) -> Result<i8, String> {
    mechanism_code(mechanism).ok_or_else(|| format!("{mechanism} keeps no passwords in the cluster"))
}

/// Sets a user's password, and replaces the old one.
///
/// # Errors
/// Why the password was not set.
pub fn set_password(
    user: &str,
    mechanism: Mechanism,
    iterations: NonZeroU32,
    password: &Secret,
    direct: &mut Direct,
) -> Result<(), String> {
    let code = code_of(mechanism)?;
    let salt = nonce();
    let salted = mechanism.salted(password.reveal(), salt.as_bytes(), iterations).unwrap_or_default();
    let credential = ScramCredentialUpsertion::default()
        .with_name(text(user))
        .with_mechanism(code)
        .with_iterations(i32::try_from(iterations.get()).unwrap_or(i32::MAX))
        .with_salt(Bytes::from(salt.into_bytes()))
        .with_salted_password(Bytes::from(salted));
    alter(&AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential]), direct)
}

/// Removes passwords. Open connections stay.
///
/// # Errors
/// Why they may still be valid.
pub fn forget(user: &str, mechanisms: &[Mechanism], direct: &mut Direct) -> Result<(), String> {
    mechanisms.iter().try_for_each(|mechanism| {
        // One by one: a controller accepts a user once a request (`ScramControlManager`).
        let deletion = ScramCredentialDeletion::default().with_name(text(user)).with_mechanism(code_of(*mechanism)?);
        alter(&AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]), direct)
    })
}

fn alter(request: &AlterUserScramCredentialsRequest, direct: &mut Direct) -> Result<(), String> {
    let response = direct.ask(request)?;
    let mut results = response.results.iter();
    results.try_for_each(|result| check(result.error_code, result.error_message.as_ref(), "Alter", direct))
}

/// A connection to a cluster that keeps passwords.
fn open(ask: &mut dyn Ask) -> Result<Direct, String> {
    ask.direct().unwrap_or_else(|| Err("a simulated cluster has no SCRAM users".to_owned()))
}

/// Sets a new password, hashed `iterations` times.
pub fn set(new: &NewPassword, iterations: NonZeroU32, ask: &mut dyn Ask) -> Reply {
    let NewPassword { user, mechanism, password } = new;
    let set = open(ask).and_then(|mut direct| set_password(user, *mechanism, iterations, password, &mut direct));
    match set {
        Ok(()) => Reply::told(format!("{user} can log in by {mechanism}."), json!({ "user": user })),
        Err(reason) => Reply::failed(reason),
    }
}

/// Runs a command about SCRAM users.
pub fn run_users(command: &CredentialCommand, ask: &mut dyn Ask) -> Reply {
    let reply = open(ask).and_then(|mut direct| match command {
        CredentialCommand::List => list_users(&mut direct),
        CredentialCommand::Remove { name } => remove_user(name, &mut direct),
    });
    reply.unwrap_or_else(Reply::failed)
}

fn list_users(direct: &mut Direct) -> Result<Reply, String> {
    let known = credentials(direct)?;
    let row = |one: &CredentialData| vec![one.user.clone(), one.mechanism.clone(), one.iterations.to_string()];
    let text = match known.as_slice() {
        [] => "no users".to_owned(),
        known => table(&["USER", "MECHANISM", "ITERATIONS"], &known.iter().map(row).collect::<Vec<_>>()),
    };
    Ok(Reply::told(text, json!(known)))
}

fn remove_user(name: &str, direct: &mut Direct) -> Result<Reply, String> {
    let known = credentials(direct)?;
    let has = |mechanism: &Mechanism| known.iter().any(|one| one.user == name && one.mechanism == mechanism.name());
    let kept: Vec<Mechanism> = MECHANISMS.into_iter().filter(has).collect();
    if kept.is_empty() {
        return Err(format!("there is no user {name}"));
    }
    forget(name, &kept, direct)?;
    Ok(Reply::told(format!("{name} is removed."), json!({ "user": name })))
}
