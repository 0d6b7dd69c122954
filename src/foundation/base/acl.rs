//! Evaluates access control lists: a pure function of the ACLs, the settings and the requested
//! operation (Kafka's `StandardAuthorizer`).
//!
//! A principal in `super.users` may do everything. Otherwise the ACLs whose pattern matches the
//! resource decide, and `Deny` overrides `Allow`. If none matches, `allow.everyone.if.no.acl.found`
//! decides. If some match and none allows the operation, it is denied.
//!
//! Not here: the rights that a request needs, and the storage of ACLs.

use core::net::IpAddr;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Bound;
use std::str::FromStr;

/// Matches any resource, any user (`User:*`) or any host.
pub const WILDCARD: &str = "*";

/// The name of the cluster as a resource (`Resource.CLUSTER_NAME`).
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// An enum with Kafka's codes on the wire and Kafka's names for people.
macro_rules! coded_enum {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $code:literal,)* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum $name { $($(#[$doc])* $variant,)* }

        impl $name {
            /// All values that an ACL can have.
            pub const ALL: &'static [$name] = &[$($name::$variant,)*];

            /// Kafka's number.
            pub fn code(self) -> i8 {
                match self { $($name::$variant => $code,)* }
            }

            /// The value of a code; `None` for `UNKNOWN`, `ANY`, `MATCH` and newer codes.
            pub fn from_code(code: i8) -> Option<$name> {
                match code { $($code => Some($name::$variant),)* _ => None }
            }

            /// Kafka's name, as in its tools.
            pub fn name(self) -> &'static str {
                match self { $($name::$variant => stringify!($variant),)* }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }

        impl FromStr for $name {
            type Err = String;

            /// Accepts `DescribeConfigs`, `describe_configs` and `DESCRIBE_CONFIGS`.
            fn from_str(text: &str) -> Result<$name, String> {
                let plain = text.replace(['_', '-'], "");
                let found = $name::ALL.iter().find(|one| one.name().eq_ignore_ascii_case(&plain));
                found.copied().ok_or_else(|| {
                    let known: Vec<&str> = $name::ALL.iter().map(|one| one.name()).collect();
                    format!("{text} is none of {}", known.join(", "))
                })
            }
        }
    };
}

coded_enum! {
    /// The type of a resource.
    ResourceType {
        /// A topic, by name.
        Topic = 2,
        /// A group, by id.
        Group = 3,
        /// The cluster: [`CLUSTER_NAME`].
        Cluster = 4,
        TransactionalId = 5,
        /// A delegation token, by id.
        DelegationToken = 6,
        /// A user for whom others may create and describe tokens.
        User = 7,
    }
}

coded_enum! {
    /// The type of a name in an ACL.
    PatternType {
        /// The resource with this name, or any with [`WILDCARD`].
        Literal = 3,
        /// All resources whose names start with it.
        Prefixed = 4,
    }
}

coded_enum! {
    /// An operation on a resource.
    Operation {
        All = 2,
        Read = 3,
        Write = 4,
        Create = 5,
        Delete = 6,
        Alter = 7,
        /// See that it exists.
        Describe = 8,
        /// Requests between brokers.
        ClusterAction = 9,
        /// Read its configuration.
        DescribeConfigs = 10,
        /// Change its configuration.
        AlterConfigs = 11,
        /// Write as an idempotent producer.
        IdempotentWrite = 12,
        /// Create delegation tokens for another user.
        CreateTokens = 13,
        /// Describe another user's delegation tokens.
        DescribeTokens = 14,
        /// Take part in a transaction of another system (KIP-939).
        TwoPhaseCommit = 15,
    }
}

coded_enum! {
    /// The effect of an ACL.
    Permission {
        Deny = 2,
        Allow = 3,
    }
}

/// One access control list entry.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acl {
    /// The resource type.
    pub resource: ResourceType,
    /// The resource's name, a prefix, or [`WILDCARD`].
    pub name: String,
    /// The pattern type.
    pub pattern: PatternType,
    /// The principal (`User:app`); `User:*` for all.
    pub principal: String,
    /// The client's address; [`WILDCARD`] for any.
    pub host: String,
    pub operation: Operation,
    /// Whether it allows or denies.
    pub permission: Permission,
}

impl fmt::Display for Acl {
    /// `User:app from * is allowed Read on Topic orders` (a prefix as `orders*`).
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acl { resource, name, pattern, principal, host, operation, permission } = self;
        let verb = if *permission == Permission::Allow { "allowed" } else { "denied" };
        let rest = if *pattern == PatternType::Prefixed { WILDCARD } else { "" };
        write!(f, "{principal} from {host} is {verb} {operation} on {resource} {name}{rest}")
    }
}

impl Acl {
    /// Whether its pattern matches a resource of its type.
    pub fn matches_resource(&self, name: &str) -> bool {
        match self.pattern {
            PatternType::Literal => self.name == WILDCARD || self.name == name,
            PatternType::Prefixed => name.starts_with(&self.name),
        }
    }

    /// Whether it applies to a client and an operation. Some operations imply others, but only in
    /// `Allow`: a client that is denied Read may still have Describe.
    fn matches(&self, subject: AclPrincipalAndHost, operation: Operation) -> bool {
        let matches_principal = self.principal == subject.principal || self.principal == "User:*";
        matches_principal
            && (self.operation == Operation::All
                || self.operation == operation
                || self.implies(operation))
            && (self.host == WILDCARD || is_same_host(&self.host, subject.host))
    }

    fn implies(&self, operation: Operation) -> bool {
        use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
        self.permission == Permission::Allow
            && match operation {
                Describe => matches!(self.operation, Read | Write | Delete | Alter),
                DescribeConfigs => self.operation == AlterConfigs,
                _ => false,
            }
    }
}

/// Whether two texts name the same address. An IPv6 address has several spellings: Java writes
/// `::1` as `0:0:0:0:0:0:0:1`, and appends the zone to a link-local address (`%2`). A client's
/// address has no zone here.
fn is_same_host(host: &str, other: &str) -> bool {
    let parse = |text: &str| Some(text.split('%').next()?.parse::<IpAddr>().ok()?.to_canonical());
    host == other
        || (host.contains(':') && parse(host).is_some_and(|address| parse(other) == Some(address)))
}

/// A client, as ACLs identify it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AclPrincipalAndHost<'a> {
    /// Its principal, such as `User:app`.
    pub principal: &'a str,
    /// Its address, as text.
    pub host: &'a str,
}

/// The settings of logins and rights.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerAuthConfig {
    /// `super.users`: principals with all rights.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`: whether all clients may access a resource without ACLs.
    pub allow_everyone_if_no_acl_found: bool,
    /// `connections.max.reauth.ms`; 0: a login is valid for as long as its connection.
    pub connections_max_reauth_ms: u64,
}

impl BrokerAuthConfig {
    /// Reads `super.users`: principals separated by semicolons.
    ///
    /// # Errors
    /// If one of them is not `TYPE:NAME`.
    pub fn parse_super_users(text: &str) -> Result<BTreeSet<String>, String> {
        let users = text.split(';').map(str::trim).filter(|user| !user.is_empty());
        let checked = users.map(|user| match user.split_once(':') {
            Some(_) => Ok(user.to_owned()),
            None => Err(format!(
                "expected a string in format principalType:principalName but got {user}"
            )),
        });
        checked.collect()
    }
}

/// A decision and its reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AclDecision<'a> {
    /// Allowed: the principal is a super user.
    SuperUser,
    /// This ACL allows it.
    Allowed(&'a Acl),
    /// This ACL denies it, which overrides all that allow it.
    Denied(&'a Acl),
    /// No ACL matches the resource, so `allow.everyone.if.no.acl.found` decides.
    NoAclFound {
        /// The value of that setting.
        allows: bool,
    },
    /// Denied: ACLs match the resource, but none allows this client the operation.
    NoMatchingAllow,
}

impl AclDecision<'_> {
    /// Whether the operation is allowed.
    pub fn is_allowed(self) -> bool {
        matches!(
            self,
            AclDecision::SuperUser
                | AclDecision::Allowed(_)
                | AclDecision::NoAclFound { allows: true }
        )
    }
}

/// ACLs, indexed by resource type and name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Acl>", into = "Vec<Acl>")]
pub struct AclIndex {
    by_name: BTreeMap<ResourceType, BTreeMap<String, BTreeSet<Acl>>>,
}

impl FromIterator<Acl> for AclIndex {
    fn from_iter<I: IntoIterator<Item = Acl>>(from: I) -> AclIndex {
        let mut acls = AclIndex::default();
        for acl in from {
            acls.insert(acl);
        }
        acls
    }
}

impl From<Vec<Acl>> for AclIndex {
    fn from(acls: Vec<Acl>) -> AclIndex {
        acls.into_iter().collect()
    }
}

impl From<AclIndex> for Vec<Acl> {
    fn from(acls: AclIndex) -> Vec<Acl> {
        acls.iter().cloned().collect()
    }
}

impl AclIndex {
    /// Adds an ACL. False if it exists.
    pub fn insert(&mut self, acl: Acl) -> bool {
        self.by_name
            .entry(acl.resource)
            .or_default()
            .entry(acl.name.clone())
            .or_default()
            .insert(acl)
    }

    /// Removes an ACL. False if it does not exist.
    pub fn remove(&mut self, acl: &Acl) -> bool {
        let Some(of_kind) = self.by_name.get_mut(&acl.resource) else { return false };
        let Some(of_name) = of_kind.get_mut(&acl.name) else { return false };
        let was_there = of_name.remove(acl);

        if of_name.is_empty() {
            of_kind.remove(&acl.name);
        }
        if of_kind.is_empty() {
            self.by_name.remove(&acl.resource);
        }
        was_there
    }

    /// All ACLs, by resource type and name.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.by_name.values().flat_map(BTreeMap::values).flat_map(BTreeSet::iter)
    }

    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Whether the ACL exists.
    pub fn contains(&self, acl: &Acl) -> bool {
        let of_name = self.by_name.get(&acl.resource).and_then(|of_kind| of_kind.get(&acl.name));
        of_name.is_some_and(|acls| acls.contains(acl))
    }

    /// Decides whether a client may perform an operation on a resource.
    pub fn authorize(
        &self,
        config: &BrokerAuthConfig,
        subject: AclPrincipalAndHost,
        operation: Operation,
        resource: (ResourceType, &str),
    ) -> AclDecision<'_> {
        if config.super_users.contains(subject.principal) {
            return AclDecision::SuperUser;
        }

        let mut allows = None;
        let mut is_covered = false;
        let (resource_type, name) = resource;
        for acl in self.acls_for_resource(resource_type, name) {
            is_covered = true;
            if acl.matches(subject, operation) {
                match acl.permission {
                    Permission::Deny => return AclDecision::Denied(acl),
                    Permission::Allow => allows = allows.or(Some(acl)),
                }
            }
        }

        match allows {
            Some(acl) => AclDecision::Allowed(acl),
            None if is_covered => AclDecision::NoMatchingAllow,
            None => AclDecision::NoAclFound { allows: config.allow_everyone_if_no_acl_found },
        }
    }

    /// Whether a client may perform an operation on at least one resource of a type, which need not
    /// exist (`Authorizer.authorizeByResourceType`).
    pub fn authorize_by_resource_type(
        &self,
        config: &BrokerAuthConfig,
        subject: AclPrincipalAndHost,
        operation: Operation,
        resource: ResourceType,
    ) -> bool {
        // As in Kafka, a request for an arbitrary name covers super users and wildcards.
        if self.authorize(config, subject, operation, (resource, "hardcode")).is_allowed() {
            return true;
        }

        let of_kind = self.iter().filter(|acl| acl.resource == resource);
        // Implied operations do not count here, as in Kafka.
        let names_operation =
            |acl: &&Acl| matches!(acl.operation, Operation::All) || acl.operation == operation;
        let matching: Vec<&Acl> =
            of_kind.filter(names_operation).filter(|acl| acl.matches(subject, operation)).collect();
        let (allowing, denying): (Vec<&Acl>, Vec<&Acl>) =
            matching.into_iter().partition(|acl| acl.permission == Permission::Allow);

        // A denied prefix covers all longer ones, and a denied name only itself.
        let is_overridden = |allowed: &Acl| {
            denying.iter().any(|denied| match denied.pattern {
                PatternType::Prefixed => {
                    allowed.name != WILDCARD && allowed.name.starts_with(&denied.name)
                }
                PatternType::Literal => {
                    denied.name == WILDCARD
                        || (denied.name == allowed.name && allowed.pattern == PatternType::Literal)
                }
            })
        };
        allowing.into_iter().any(|allowed| !is_overridden(allowed))
    }

    /// The ACLs whose pattern matches a resource. Their names are prefixes of the resource's name,
    /// and are looked up from the longest on. The lookup skips the names between two of them,
    /// however many ACLs there are.
    fn acls_for_resource<'a, 'n>(
        &'a self,
        resource: ResourceType,
        name: &'n str,
    ) -> impl Iterator<Item = &'a Acl> + use<'a, 'n> {
        let of_kind = self.by_name.get(&resource);
        let mut upto = Some(Bound::Included(name));
        let prefixes = std::iter::from_fn(move || {
            loop {
                let (found, acls) =
                    of_kind?.range::<str, _>((Bound::Unbounded, upto?)).next_back()?;
                let common = &name[..common_prefix_length(name, found)];
                if common.len() == found.len() {
                    upto = Some(Bound::Excluded(common));
                    return Some(acls);
                }
                upto = Some(Bound::Included(common));
            }
        });

        // For a name that begins with the wildcard, the prefixes already include its ACLs.
        let any = match of_kind {
            Some(acls) if !name.starts_with(WILDCARD) => acls.get(WILDCARD),
            _ => None,
        };
        prefixes.chain(any).flat_map(BTreeSet::iter).filter(move |acl| acl.matches_resource(name))
    }
}

/// The length of the common prefix of two names, in bytes and without partial characters.
fn common_prefix_length(name: &str, other: &str) -> usize {
    let letters = name.char_indices().zip(other.chars());
    let last = letters.take_while(|((_, letter), other)| letter == other).last();
    last.map_or(0, |((at, letter), _)| at + letter.len_utf8())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    const TOPIC: ResourceType = ResourceType::Topic;

    /// `allow User:app Read topic:orders*`: `*` marks a prefix, and alone any name; `@HOST` may
    /// follow.
    fn acl(text: &str) -> Acl {
        let (text, host) = text.split_once('@').unwrap_or((text, WILDCARD));
        let [permission, principal, operation, on] = text.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{text}")
        };
        let (resource, name) = on.split_once(':').expect("a resource");
        let prefix = name.strip_suffix('*').filter(|rest| !rest.is_empty());
        Acl {
            resource: resource.parse().expect("a kind of resource"),
            name: prefix.unwrap_or(name).to_owned(),
            pattern: if prefix.is_some() { PatternType::Prefixed } else { PatternType::Literal },
            principal: principal.to_owned(),
            host: host.to_owned(),
            operation: operation.parse().expect("an operation"),
            permission: permission.parse().expect("a permission"),
        }
    }

    fn acls(text: &str) -> AclIndex {
        text.split(';').map(str::trim).filter(|one| !one.is_empty()).map(acl).collect()
    }

    fn config(allow_everyone: bool) -> BrokerAuthConfig {
        let super_users =
            BrokerAuthConfig::parse_super_users("User:admin; User:root").expect("principals");
        BrokerAuthConfig {
            super_users,
            allow_everyone_if_no_acl_found: allow_everyone,
            ..BrokerAuthConfig::default()
        }
    }

    const APP: AclPrincipalAndHost<'_> =
        AclPrincipalAndHost { principal: "User:app", host: "10.0.0.7" };

    fn is_allowed(acls: &AclIndex, operation: Operation, name: &str) -> bool {
        acls.authorize(&config(false), APP, operation, (TOPIC, name)).is_allowed()
    }

    /// ACLs, an operation of `User:app` from 10.0.0.7 on a topic, and whether it is allowed; after
    /// `StandardAuthorizerTest`.
    const TABLE: &[(&str, Operation, &str, bool)] = &[
        ("", Operation::Read, "orders", false),
        ("allow User:app Read topic:orders", Operation::Read, "orders", true),
        ("allow User:app Read topic:orders", Operation::Read, "orders2", false),
        ("allow User:app Read topic:orders", Operation::Read, "order", false),
        ("allow User:app Read topic:orders", Operation::Write, "orders", false),
        ("allow User:other Read topic:orders", Operation::Read, "orders", false),
        ("allow User:* Read topic:orders", Operation::Read, "orders", true),
        ("allow Group:app Read topic:orders", Operation::Read, "orders", false),
        ("allow User:app Read group:orders", Operation::Read, "orders", false),
        // Patterns.
        ("allow User:app Read topic:*", Operation::Read, "orders", true),
        ("allow User:app Read topic:ord*", Operation::Read, "orders", true),
        ("allow User:app Read topic:orders*", Operation::Read, "orders", true),
        ("allow User:app Read topic:ordx*", Operation::Read, "orders", false),
        (
            "allow User:app Read topic:o*; allow User:app Write topic:orange; deny User:app Read topic:orders-eu",
            Operation::Read,
            "orders",
            true,
        ),
        // Hosts.
        ("allow User:app Read topic:orders@10.0.0.7", Operation::Read, "orders", true),
        ("allow User:app Read topic:orders@10.0.0.8", Operation::Read, "orders", false),
        (
            "allow User:app Read topic:orders; deny User:app Read topic:orders@10.0.0.8",
            Operation::Read,
            "orders",
            true,
        ),
        // Deny overrides Allow in any order.
        (
            "allow User:app Read topic:orders; deny User:app Read topic:orders",
            Operation::Read,
            "orders",
            false,
        ),
        (
            "allow User:app Read topic:orders; deny User:* Read topic:*",
            Operation::Read,
            "orders",
            false,
        ),
        (
            "allow User:app All topic:orders; deny User:app Read topic:o*",
            Operation::Read,
            "orders",
            false,
        ),
        (
            "allow User:app All topic:orders; deny User:app Read topic:o*",
            Operation::Write,
            "orders",
            true,
        ),
        (
            "allow User:app Read topic:*; deny User:app All topic:orders",
            Operation::Describe,
            "orders",
            false,
        ),
        // Operations that Allow implies.
        ("allow User:app Read topic:orders", Operation::Describe, "orders", true),
        ("allow User:app Write topic:orders", Operation::Describe, "orders", true),
        ("allow User:app Delete topic:orders", Operation::Describe, "orders", true),
        ("allow User:app Alter topic:orders", Operation::Describe, "orders", true),
        ("allow User:app Create topic:orders", Operation::Describe, "orders", false),
        ("allow User:app AlterConfigs topic:orders", Operation::DescribeConfigs, "orders", true),
        ("allow User:app AlterConfigs topic:orders", Operation::Describe, "orders", false),
        ("allow User:app Describe topic:orders", Operation::Read, "orders", false),
        (
            "allow User:app Describe topic:orders; deny User:app Read topic:orders",
            Operation::Describe,
            "orders",
            true,
        ),
        ("allow User:app All topic:orders", Operation::AlterConfigs, "orders", true),
    ];

    #[test]
    fn acls_decide_as_in_kafka() {
        for (text, operation, name, expected) in TABLE {
            assert_eq!(
                is_allowed(&acls(text), *operation, name),
                *expected,
                "{text}: {operation} {name}"
            );
        }
    }

    #[test]
    fn a_host_matches_in_every_spelling_of_its_address() {
        for (host, client, is_denied) in [
            ("0:0:0:0:0:0:0:1", "::1", true),
            ("::1", "::1", true),
            ("2001:DB8:0:0:0:0:0:07", "2001:db8::7", true),
            ("fe80:0:0:0:0:0:0:1%2", "fe80::1", true),
            ("::ffff:10.0.0.7", "10.0.0.7", true),
            ("0:0:0:0:0:0:0:2", "::1", false),
            ("no:address", "", false),
        ] {
            let acls =
                acls(&format!("allow User:app Read topic:*; deny User:app Read topic:*@{host}"));
            let decision = acls.authorize(
                &config(false),
                AclPrincipalAndHost { host: client, ..APP },
                Operation::Read,
                (TOPIC, "orders"),
            );
            assert_eq!(!decision.is_allowed(), is_denied, "{host} {client}");
        }
    }

    #[test]
    fn super_users_are_always_allowed_and_a_setting_decides_without_acls() {
        let acls = acls("deny User:* All topic:*; allow User:app Read group:billing");
        let admin = AclPrincipalAndHost { principal: "User:admin", host: "10.0.0.7" };
        let decide = |subject, allow_everyone, resource| {
            acls.authorize(&config(allow_everyone), subject, Operation::Write, resource)
        };
        assert_eq!(decide(admin, false, (TOPIC, "orders")), AclDecision::SuperUser);
        assert_matches!(decide(APP, true, (TOPIC, "orders")), AclDecision::Denied(_));
        // An ACL for another operation also matches the group.
        assert_eq!(
            decide(APP, true, (ResourceType::Group, "billing")),
            AclDecision::NoMatchingAllow
        );
        for allows in [true, false] {
            let verdict = decide(APP, allows, (ResourceType::Group, "shipping"));
            assert_eq!(
                (verdict, verdict.is_allowed()),
                (AclDecision::NoAclFound { allows }, allows)
            );
        }
        assert!(BrokerAuthConfig::parse_super_users("admin").is_err());
    }

    #[test]
    fn a_right_on_any_resource_of_a_kind_is_found() {
        for (text, expected) in [
            ("", false),
            ("allow User:app Write topic:orders", true),
            ("allow User:app Write topic:ord*", true),
            ("allow User:app Write topic:*", true),
            ("allow User:app Read topic:orders", false),
            ("allow User:app Write group:orders", false),
            ("allow User:app Write topic:orders; deny User:app Write topic:orders", false),
            ("allow User:app Write topic:orders; deny User:app Write topic:ord*", false),
            ("allow User:app Write topic:ord*; deny User:app Write topic:orders", true),
            ("allow User:app Write topic:ord*; deny User:* All topic:*", false),
            ("allow User:app All topic:orders; deny User:app Write topic:other", true),
        ] {
            let found =
                acls(text).authorize_by_resource_type(&config(false), APP, Operation::Write, TOPIC);
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn the_lookup_by_name_agrees_with_a_linear_search() {
        let names = ["a", "ab", "abc", "abcé", "abcè", "abd", "b", "ba", "*", "é", "éa", "zz"];
        let mut all = AclIndex::default();
        for name in names {
            for pattern in [PatternType::Literal, PatternType::Prefixed] {
                all.insert(Acl {
                    name: name.to_owned(),
                    pattern,
                    ..acl("allow User:app Read topic:x")
                });
            }
        }
        for name in names.into_iter().chain(["", "abce", "abcéd", "c", "**", "ê"]) {
            let mut found: Vec<&Acl> = all.acls_for_resource(TOPIC, name).collect();
            found.sort();
            assert_eq!(
                found,
                all.iter().filter(|acl| acl.matches_resource(name)).collect::<Vec<_>>(),
                "{name}"
            );
        }
        for acl in all.clone().iter() {
            assert!(all.contains(acl) && all.remove(acl) && !all.remove(acl));
        }
        assert!(all.is_empty());
    }

    #[test]
    fn names_and_codes_are_kafkas() {
        assert_eq!("describe_configs".parse(), Ok(Operation::DescribeConfigs));
        assert_eq!("TransactionalId".parse(), Ok(ResourceType::TransactionalId));
        assert!("Any".parse::<Operation>().is_err());
        for operation in Operation::ALL {
            assert_eq!(Operation::from_code(operation.code()), Some(*operation));
        }
        assert_eq!(
            acl("deny User:app Read topic:ord*").to_string(),
            "User:app from * is denied Read on Topic ord*"
        );
    }
}
