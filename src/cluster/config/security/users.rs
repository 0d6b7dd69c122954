//! The users of a secured cluster, with their passwords and ACLs from the first start on.
//!
//! Invariants: passwords stay the same at every start, so the clients' settings stay valid. An
//! existing user gets no new ACLs, so removed ones stay removed.

use super::files;
use super::provisioning::ExistingUsers;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use kafka_protocol::messages::CreateAclsRequest;
use kafkarium_admin::retry::{send_idempotent_change, send_read};
use kafkarium_admin::{Transport, acls};
use kafkarium_base::acl::{
    Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD,
};
use kafkarium_base::secret_keys::DelegationSecretKey;
use kafkarium_client::DestinationBroker;
use kafkarium_client::secret::Secret;
use kafkarium_command::access::AclResourceFilter;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_net::scram_users;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_text::{FileSizeLimit, read_utf8_file};
use ring::rand::{SecureRandom, SystemRandom};
use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroU32;
use std::path::Path;
use std::sync::LazyLock;

/// The users, and what they may do.
pub(crate) const USERS: [(&str, &str); 3] = [
    ("admin", "may do everything"),
    ("app", "may do everything with topics, groups and transactions"),
    ("reader", "may read topics with their settings, and use groups"),
];

/// The rights of users, for resources of any name. `admin` is a super user (`super.users`).
const DEFAULT_ACLS: [(&str, ResourceType, Operation); 7] = [
    ("app", ResourceType::Topic, Operation::All),
    ("app", ResourceType::Group, Operation::All),
    ("app", ResourceType::TransactionalId, Operation::All),
    ("app", ResourceType::Cluster, Operation::IdempotentWrite),
    ("reader", ResourceType::Topic, Operation::Read),
    // `kafkarium copy` creates the topic in the target with the same settings.
    ("reader", ResourceType::Topic, Operation::DescribeConfigs),
    ("reader", ResourceType::Group, Operation::Read),
];

/// How often a password is hashed: as seldom as Kafka allows, since they are long and random.
pub(super) const ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).expect("more than none");

/// How many random bytes a password has.
const PASSWORD_BYTES: usize = 18;

/// The password that a login fault gives a user. No client has it, and it shows whether the user's
/// credentials are still those of the fault.
pub static FAULT_PASSWORD: LazyLock<Secret> = LazyLock::new(generate_password);

/// An unpredictable password, without characters that are special in a shell or a configuration.
fn generate_password() -> Secret {
    let mut bytes = [0; PASSWORD_BYTES];
    SystemRandom::new().fill(&mut bytes).expect("the system has randomness");
    // The letter keeps it from beginning with `-`, which a program may take for an option.
    Secret::from(format!("k{}", BASE64_URL_SAFE_NO_PAD.encode(bytes)).as_str())
}

/// Reads the passwords of a file. Missing ones are created and added.
///
/// # Errors
/// The error of the disk, or that the file is invalid.
pub(crate) fn load_or_create_passwords(path: &Path) -> io::Result<BTreeMap<String, Secret>> {
    let stored: BTreeMap<String, String> = match read_utf8_file(path, FileSizeLimit::SETTINGS) {
        Ok(text) => serde_json::from_str(&text)
            .map_err(|error| files::error_with_path(path, &error.into()))?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => BTreeMap::new(),
        Err(error) => return Err(files::error_with_path(path, &error)),
    };

    let mut all = stored.clone();
    for (user, _) in USERS {
        all.entry(user.to_owned()).or_insert_with(|| generate_password().reveal().to_owned());
    }
    if all != stored {
        files::write_private(path, &serde_json::to_vec_pretty(&all)?)?;
    }
    Ok(all.iter().map(|(user, password)| (user.clone(), Secret::from(password.as_str()))).collect())
}

/// The key that delegation tokens are signed with; made if it is missing.
///
/// # Errors
/// The error of the disk.
pub(crate) fn load_or_create_token_key(path: &Path) -> io::Result<Option<DelegationSecretKey>> {
    match read_utf8_file(path, FileSizeLimit::SETTINGS) {
        Ok(text) => Ok(DelegationSecretKey::new(text.trim())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let key = generate_password();
            files::write_private(path, key.reveal().as_bytes())?;
            Ok(DelegationSecretKey::new(key.reveal()))
        }
        Err(error) => Err(files::error_with_path(path, &error)),
    }
}

/// Lets a user log in with a password, by every mechanism whose passwords a cluster keeps.
///
/// # Errors
/// Why the cluster does not.
pub fn set_credentials(
    user: &str,
    password: &Secret,
    transport: &mut dyn Transport,
) -> Result<(), String> {
    for mechanism in scram_users::MECHANISMS {
        scram_users::set_password(user, mechanism, ITERATIONS, password, transport)?;
    }
    Ok(())
}

/// Prevents logins as a user. Existing connections remain.
///
/// # Errors
/// Why the cluster does not, or that there is no such user.
pub fn delete_credentials(user: &str, transport: &mut dyn Transport) -> Result<(), String> {
    scram_users::delete_credentials(user, &scram_users::MECHANISMS, transport)
}

/// Whether a user has one of these passwords for each mechanism. With `may_be_missing`, a mechanism
/// may also have none.
pub fn has_only_passwords(
    image: &MetadataImage,
    user: &str,
    passwords: &[&Secret],
    may_be_missing: bool,
) -> bool {
    scram_users::MECHANISMS.into_iter().all(|mechanism| {
        let stored = image.access.users.get(user).and_then(|all| all.get(&mechanism));
        let Some((credential, hash)) = stored.zip(mechanism.scram_hash()) else {
            return may_be_missing;
        };
        passwords.iter().any(|password| credential.matches_password(hash, password.reveal()))
    })
}

/// The users that have a password or an ACL. `has_acls`: the cluster has an authorizer.
///
/// # Errors
/// Why the cluster does not report them.
pub fn fetch_existing_users(
    has_acls: bool,
    transport: &mut dyn Transport,
) -> Result<ExistingUsers, String> {
    let credentials = scram_users::describe_credentials(transport)?;
    if !has_acls {
        return Ok(ExistingUsers { credentials, ..ExistingUsers::default() });
    }

    let request =
        Request::DescribeAcls(acls::build_describe_request(&AclResourceFilter::default(), None));
    let response =
        send_read(transport, DestinationBroker::Any, request).map_err(|error| error.reason)?;
    let Response::DescribeAcls(described) = response else {
        return Err("the answer to DescribeAcls is of another kind".to_owned());
    };
    let acls = described.resources.iter().flat_map(|resource| &resource.acls);
    let users = acls.filter_map(|acl| acl.principal.strip_prefix("User:"));
    Ok(ExistingUsers { credentials, with_acls: users.map(str::to_owned).collect() })
}

/// Creates the ACLs of `--secure` for those of `created` that the cluster does not know.
///
/// # Errors
/// Why the cluster does not.
pub fn grant_default_acls(
    created: &[&str],
    existing: &ExistingUsers,
    transport: &mut dyn Transport,
) -> Result<(), String> {
    let is_new = |user: &str| created.contains(&user) && !existing.knows(user);
    let right = |(user, kind, operation): &(&str, ResourceType, Operation)| {
        acls::to_acl_creation(&Acl {
            resource: *kind,
            name: if *kind == ResourceType::Cluster { CLUSTER_NAME } else { WILDCARD }.to_owned(),
            pattern: PatternType::Literal,
            principal: format!("User:{user}"),
            host: WILDCARD.to_owned(),
            operation: *operation,
            permission: Permission::Allow,
        })
    };
    let rights: Vec<_> = DEFAULT_ACLS.iter().filter(|(user, ..)| is_new(user)).map(right).collect();
    if !rights.is_empty() {
        let request = Request::CreateAcls(CreateAclsRequest::default().with_creations(rights));
        let (response, _) = send_idempotent_change(transport, &request)
            .map_err(|error| error.into_message(transport))?;
        let Response::CreateAcls(response) = response else {
            return Err("the answer to CreateAcls is of another kind".to_owned());
        };
        for result in response.results {
            match ErrorCode::from_code(result.error_code) {
                ErrorCode::None => {}
                error => return Err(format!("rights are not given: {error}")),
            }
        }
    }
    Ok(())
}
