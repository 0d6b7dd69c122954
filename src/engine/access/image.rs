//! The metadata about access: ACLs, credentials of users, and delegation tokens. In a cluster
//! without access control it is empty, and not part of snapshots.

use crate::access::delegation::DelegationTokens;
use crate::access::scram::ScramUsers;
use crate::controller::record::MetadataRecord;
use kafkarium_base::acl::AclIndex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The part of the metadata image with ACLs, SCRAM credentials and delegation tokens.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SecurityImage {
    /// The access control lists.
    pub acls: AclIndex,
    /// The SCRAM credentials, by user.
    pub users: ScramUsers,
    /// The delegation tokens, by id.
    #[serde(skip_serializing_if = "DelegationTokens::is_empty")]
    pub tokens: DelegationTokens,
}

impl SecurityImage {
    /// Whether it is empty, so that snapshots can omit it.
    pub fn is_empty(access: &Arc<SecurityImage>) -> bool {
        access.acls.is_empty() && access.users.is_empty() && access.tokens.is_empty()
    }

    /// Applies a record about ACLs, credentials or tokens, and ignores all others.
    pub(crate) fn apply(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::AccessControlEntry { acl } => {
                self.acls.insert(acl.clone());
            }
            MetadataRecord::RemoveAccessControlEntry { acl } => {
                self.acls.remove(acl);
            }
            MetadataRecord::UserScramCredential { user, mechanism, credential } => {
                self.users.entry(user.clone()).or_default().insert(*mechanism, credential.clone());
            }
            MetadataRecord::RemoveUserScramCredential { user, mechanism } => {
                let credentials = self.users.entry(user.clone()).or_default();
                credentials.remove(mechanism);
                if credentials.is_empty() {
                    self.users.remove(user);
                }
            }
            MetadataRecord::DelegationToken { token } => {
                self.tokens.insert(token.id.clone(), token.clone());
            }
            MetadataRecord::RemoveDelegationToken { id } => {
                self.tokens.remove(id);
            }
            _ => {}
        }
    }
}
