//! Which users a start has created, and what the next start may still do to them.
//!
//! Invariants: a user is created once in a cluster's life. After that, a start sets its password
//! only if the configured one has changed, or to end a login fault. So a user that was removed, and
//! a password that was replaced, stay so.
//!
//! Not here: the requests (`users.rs`), and the file with the record (`live/roster.rs`).

use super::users::{ITERATIONS, USERS};
use kafkarium_client::secret::Secret;
use kafkarium_command::access::ScramCredentialJson;
use kafkarium_protocol::sasl::ScramHash;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a login fault has done to a user's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoredLoginFault {
    Locked,
    PasswordChanged,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct ProvisionedUser {
    /// The salted hash of the password that was configured at the last start. `None`: the creation
    /// of the user has begun, and may be incomplete.
    password_hash: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<StoredLoginFault>,
}

/// The users that the starts of a cluster have created, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ProvisionedUsers(BTreeMap<String, ProvisionedUser>);

/// The users that a start asks for.
#[derive(Debug)]
pub struct ConfiguredUsers<'a> {
    /// The passwords of `secure/` and of the JAAS settings, by user.
    pub passwords: BTreeMap<&'a str, &'a Secret>,
    /// Whether an earlier start had `--secure`, as this one has.
    pub was_secure: bool,
    /// The salt of the hashes.
    pub cluster_id: &'a str,
}

/// The users that a cluster has.
#[derive(Debug, Default)]
pub struct ExistingUsers {
    pub(super) credentials: Vec<ScramCredentialJson>,
    /// The users that an ACL names.
    pub(super) with_acls: BTreeSet<String>,
}

impl ExistingUsers {
    pub(super) fn knows(&self, user: &str) -> bool {
        self.can_log_in(user) || self.with_acls.contains(user)
    }

    fn can_log_in(&self, user: &str) -> bool {
        self.credentials.iter().any(|credential| credential.user == user)
    }

    /// Whether a user has a password that is neither from a start nor from a fault. These have
    /// fewer iterations than `users add` has by default.
    fn has_own_password(&self, user: &str) -> bool {
        let mut own = self.credentials.iter().filter(|credential| credential.user == user);
        own.any(|credential| credential.iterations != ITERATIONS.get().cast_signed())
    }
}

/// What a start has to do.
#[derive(Debug)]
pub struct ProvisioningPlan<'a> {
    /// The users that are new to the cluster's life.
    pub created: Vec<&'a str>,
    /// The users whose configured password is set, among them the created ones.
    pub updated: Vec<&'a str>,
    /// The record to store before the first request, so that a kill leaves no half-created user.
    pub before: ProvisionedUsers,
    /// The record to store after the last one.
    pub after: ProvisionedUsers,
}

impl ProvisionedUsers {
    /// Whether no user is recorded.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The recorded login fault of a user.
    pub fn fault(&self, user: &str) -> Option<StoredLoginFault> {
        self.0.get(user)?.fault
    }

    /// Records the login fault of a user, or its end.
    pub fn set_fault(&mut self, user: &str, fault: Option<StoredLoginFault>) {
        self.0.entry(user.to_owned()).or_default().fault = fault;
    }

    /// Decides which users a start creates, and which passwords it sets.
    pub fn plan<'a>(
        &self,
        configured: &ConfiguredUsers<'a>,
        existing: &ExistingUsers,
    ) -> ProvisioningPlan<'a> {
        // Earlier versions created the users of `--secure` without a record.
        let has_unrecorded_users = configured.was_secure
            && USERS.iter().any(|(user, _)| !self.0.contains_key(*user) && existing.knows(user));

        let mut plan = ProvisioningPlan {
            created: Vec::new(),
            updated: Vec::new(),
            before: self.clone(),
            after: self.clone(),
        };
        for (&user, password) in &configured.passwords {
            let salt = format!("{}{user}", configured.cluster_id);
            let hash = hex::encode(ScramHash::Sha256.salted_password(
                password.reveal(),
                salt.as_bytes(),
                ITERATIONS,
            ));

            let exists = existing.can_log_in(user);
            let is_unchanged = !existing.has_own_password(user);
            let is_updated = match self.0.get(user) {
                Some(ProvisionedUser { password_hash: Some(last), fault }) => {
                    let is_healed = match fault {
                        Some(StoredLoginFault::Locked) => is_unchanged,
                        Some(StoredLoginFault::PasswordChanged) => exists && is_unchanged,
                        None => false,
                    };
                    is_healed || (exists && *last != hash)
                }
                None if has_unrecorded_users && USERS.iter().any(|(name, _)| *name == user) => {
                    exists && is_unchanged
                }
                _ => {
                    plan.created.push(user);
                    plan.before.0.insert(user.to_owned(), ProvisionedUser::default());
                    true
                }
            };

            plan.updated.extend(is_updated.then_some(user));
            let recorded = ProvisionedUser { password_hash: Some(hash), fault: None };
            plan.after.0.insert(user.to_owned(), recorded);
        }
        plan
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A start with the users of `--secure` and `ann`, on a cluster in which the users of
    /// `existing` log in. A `+` marks a password of `users add`.
    fn plan(
        record: &ProvisionedUsers,
        password: &str,
        existing: &str,
    ) -> (String, [ProvisionedUsers; 2]) {
        let password = Secret::from(password);
        let passwords = ["admin", "ann", "app", "reader"].map(|user| (user, &password)).into();
        let credential = |user: &str| ScramCredentialJson {
            user: user.trim_end_matches('+').to_owned(),
            mechanism: String::new(),
            iterations: if user.ends_with('+') { 8_192 } else { 4_096 },
        };
        let credentials = existing.split_whitespace().map(credential).collect();

        let configured = ConfiguredUsers { passwords, was_secure: true, cluster_id: "id" };
        let plan = record.plan(&configured, &ExistingUsers { credentials, ..Default::default() });
        (plan.updated.join(" "), [plan.before, plan.after])
    }

    #[test]
    fn a_user_is_created_once_and_gets_only_a_changed_password() {
        let (updated, [begun, done]) = plan(&ProvisionedUsers::default(), "one", "");
        assert_eq!(updated, "admin ann app reader");
        assert_eq!(plan(&begun, "one", "admin").0, updated, "an interrupted start is completed");

        assert_eq!(plan(&done, "one", "admin app+").0, "");
        assert_eq!(plan(&done, "two", "admin app+").0, "admin app");
    }

    #[test]
    fn a_fault_is_healed_unless_the_user_was_changed_meanwhile() {
        let (_, [_, mut record]) = plan(&ProvisionedUsers::default(), "one", "");
        record.set_fault("app", Some(StoredLoginFault::Locked));
        record.set_fault("reader", Some(StoredLoginFault::PasswordChanged));

        let (updated, [_, healed]) = plan(&record, "one", "reader");
        assert_eq!(updated, "app reader");
        assert_eq!(plan(&healed, "one", "").0, "");
        assert_eq!(plan(&record, "one", "app+").0, "");
    }

    #[test]
    fn the_changes_in_a_folder_without_a_record_stay() {
        assert_eq!(plan(&ProvisionedUsers::default(), "one", "app+ reader").0, "ann reader");
    }
}
