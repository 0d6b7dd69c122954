//! ACLs, SCRAM users and quotas as JSON, one object for each.

use kafkarium_base::acl::Acl;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AclJson {
    /// `User:app`.
    pub principal: String,
    /// An address, or `*`.
    pub host: String,
    /// `Write`.
    pub operation: String,
    /// `Allow` or `Deny`.
    pub permission: String,
    /// `Topic`.
    pub resource_type: String,
    /// `orders`.
    pub resource_name: String,
    /// `Literal` or `Prefixed`.
    pub pattern_type: String,
}

impl From<&Acl> for AclJson {
    fn from(acl: &Acl) -> AclJson {
        AclJson {
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation.to_string(),
            permission: acl.permission.to_string(),
            resource_type: acl.resource.to_string(),
            resource_name: acl.name.clone(),
            pattern_type: acl.pattern.to_string(),
        }
    }
}

impl AclJson {
    /// Converts it to an ACL; `None` if it has a value that this version does not know.
    pub fn to_acl(&self) -> Option<Acl> {
        Some(Acl {
            resource: self.resource_type.parse().ok()?,
            name: self.resource_name.clone(),
            pattern: self.pattern_type.parse().ok()?,
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: self.operation.parse().ok()?,
            permission: self.permission.parse().ok()?,
        })
    }
}

/// The user, mechanism and iterations of a SCRAM credential, without the password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredentialJson {
    pub user: String,
    /// `SCRAM-SHA-512`.
    pub mechanism: String,
    /// How often the password is hashed.
    pub iterations: i32,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct QuotaJson {
    /// The user. It is empty for the default quota of all users.
    pub user: Option<String>,
    /// The `client.id`. It is empty for the default quota of all clients.
    pub client_id: Option<String>,
    /// The address. It is empty for the default quota of all addresses.
    pub ip: Option<String>,
    /// `producer_byte_rate` and the like.
    pub key: String,
    /// The limit: an amount per second, or a percentage of a thread.
    pub value: f64,
}
