//! The quotas in the metadata, and the one that applies to a client.
//!
//! Invariants: a limit is stored as it was set, to a billionth. The quota of a client depends only on its names, in
//! Kafka's order (`ClientQuotaManager`): the most specific entity first, and users before client ids.

use crate::controller::record::{MetadataRecord, pairs};
use core::fmt;
use core::net::IpAddr;
use core::str::FromStr;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The type of a quota, with Kafka's name (`QuotaConfig`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum QuotaKey {
    /// Bytes per second that producers write to a broker.
    ProducerByteRate,
    /// Bytes per second that consumers read from a broker.
    ConsumerByteRate,
    /// The time for requests, in percent of a thread.
    RequestPercentage,
    /// Partitions that are created and deleted per second.
    ControllerMutationRate,
    /// New connections per second from an address to a broker.
    ConnectionCreationRate,
}

impl QuotaKey {
    pub const ALL: [QuotaKey; 5] = [
        QuotaKey::ProducerByteRate,
        QuotaKey::ConsumerByteRate,
        QuotaKey::RequestPercentage,
        QuotaKey::ControllerMutationRate,
        QuotaKey::ConnectionCreationRate,
    ];

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            QuotaKey::ProducerByteRate => "producer_byte_rate",
            QuotaKey::ConsumerByteRate => "consumer_byte_rate",
            QuotaKey::RequestPercentage => "request_percentage",
            QuotaKey::ControllerMutationRate => "controller_mutation_rate",
            QuotaKey::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    pub fn by_name(name: &str) -> Option<QuotaKey> {
        QuotaKey::ALL.into_iter().find(|key| key.name() == name)
    }

    /// Whether it applies to addresses; the others apply to users and clients.
    pub fn is_ip_quota(self) -> bool {
        self == QuotaKey::ConnectionCreationRate
    }

    /// The largest integer that it can have; `None` if it may have a fraction.
    pub fn integer_max(self) -> Option<u64> {
        match self {
            QuotaKey::ProducerByteRate | QuotaKey::ConsumerByteRate => Some(1 << 63),
            QuotaKey::ConnectionCreationRate => Some(i32::MAX.unsigned_abs().into()),
            QuotaKey::RequestPercentage | QuotaKey::ControllerMutationRate => None,
        }
    }
}

/// One in billionths.
pub const ONE: u128 = 1_000_000_000;

/// A limit per second, in billionths. Clients send a floating-point number, and the engine does not calculate with these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct QuotaLimit(u128);

impl QuotaLimit {
    /// Reads a client's value; `None` if it is not a number above 0.
    pub fn from_wire(value: f64) -> Option<QuotaLimit> {
        value.to_string().parse().ok()
    }

    /// The value for a client.
    pub fn to_wire(self) -> f64 {
        self.to_string().parse().expect("digits")
    }

    /// An integer limit.
    pub fn from_integer(number: u64) -> QuotaLimit {
        QuotaLimit(u128::from(number) * ONE)
    }

    /// The value in billionths; never 0.
    pub fn billionths(self) -> u128 {
        self.0.max(1)
    }

    /// Whether its fraction is negligible (`getErrorForIntegralQuotaValue`).
    pub fn is_integer(self) -> bool {
        self.0 % ONE <= ONE / 1_000_000
    }
}

impl fmt::Display for QuotaLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0 / ONE)?;
        match self.0 % ONE {
            0 => Ok(()),
            rest => write!(f, ".{}", format!("{rest:09}").trim_end_matches('0')),
        }
    }
}

/// A text that is not a valid limit: limits are numbers above 0.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no number above 0")]
pub struct ParseLimitError(String);

impl FromStr for QuotaLimit {
    type Err = ParseLimitError;

    fn from_str(text: &str) -> Result<QuotaLimit, ParseLimitError> {
        let read = || {
            let (integer, fraction) = text.split_once('.').unwrap_or((text, "0"));
            let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
            if !is_number(integer) || !is_number(fraction) {
                return None;
            }
            // A number of more than 64 bits means no limit.
            let integer = integer.parse::<u64>().unwrap_or(u64::MAX);
            let fraction: String = fraction.chars().chain("000000000".chars()).take(9).collect();
            let billionths = u128::from(integer) * ONE + fraction.parse::<u128>().ok()?;
            let is_zero = billionths == 0 && text.bytes().all(|digit| matches!(digit, b'0' | b'.'));
            (!is_zero).then_some(QuotaLimit(billionths.max(1)))
        };
        read().ok_or_else(|| ParseLimitError(text.to_owned()))
    }
}

impl From<QuotaLimit> for String {
    fn from(limit: QuotaLimit) -> String {
        limit.to_string()
    }
}

impl TryFrom<String> for QuotaLimit {
    type Error = ParseLimitError;

    fn try_from(text: String) -> Result<QuotaLimit, ParseLimitError> {
        text.parse()
    }
}

/// The entity of a quota: a user, a client by its `client.id`, or both; or an address. An empty name is the default (`--entity-default`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "named for what they are")]
pub struct QuotaEntity {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
}

impl QuotaEntity {
    /// Its names, with Kafka's entity type for each.
    pub fn components(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let parts = [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)];
        parts.into_iter().filter_map(|(kind, name)| Some((kind, name.as_deref()?)))
    }
}

impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (kind, name)) in self.components().enumerate() {
            let (gap, name) = (if index == 0 { "" } else { ", " }, if name.is_empty() { "*" } else { name });
            write!(f, "{gap}{kind} {name}")?;
        }
        Ok(())
    }
}

/// Clients whose usage is counted together: with the same user, the same client id, or both. Empty names match all.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "named for what they are")]
pub struct QuotaGroup {
    pub user: String,
    pub client_id: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaImage {
    #[serde(with = "pairs")]
    entities: BTreeMap<QuotaEntity, BTreeMap<QuotaKey, QuotaLimit>>,
}

impl QuotaImage {
    /// Whether there are no quotas to store.
    pub fn is_unused(quotas: &Arc<QuotaImage>) -> bool {
        quotas.is_empty()
    }

    pub fn is_empty(&self) -> bool {
        self.entities.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<QuotaKey, QuotaLimit>)> {
        self.entities.iter()
    }

    /// The limit that is set for exactly this entity.
    pub fn get(&self, entity: &QuotaEntity, key: QuotaKey) -> Option<QuotaLimit> {
        self.entities.get(entity)?.get(&key).copied()
    }

    /// Whether any entity has a quota of a type.
    pub fn has_quota(&self, key: QuotaKey) -> bool {
        self.entities.values().any(|quotas| quotas.contains_key(&key))
    }

    /// The quota that applies to a client, and the clients that share it. Brokers have no user name, and no quota.
    pub fn for_client(&self, key: QuotaKey, user: &str, client_id: &str) -> Option<(QuotaGroup, QuotaLimit)> {
        if user.is_empty() {
            return None;
        }
        let (by_user, by_client) = ((Some(user), None), (None, Some(client_id)));
        let order = [
            (Some(user), Some(client_id)),
            (Some(user), Some("")),
            by_user,
            (Some(""), Some(client_id)),
            (Some(""), Some("")),
            (Some(""), None),
            by_client,
            (None, Some("")),
        ];
        order.into_iter().find_map(|(of_user, of_client)| {
            // Quotas for client ids do not apply to a client without one.
            if of_client.is_some() && client_id.is_empty() {
                return None;
            }
            let entity =
                QuotaEntity { user: of_user.map(str::to_owned), client_id: of_client.map(str::to_owned), ip: None };
            let limit = self.get(&entity, key)?;
            let counted = |name: &str, counts: bool| if counts { name.to_owned() } else { String::new() };
            let group = QuotaGroup {
                user: counted(user, of_user.is_some()),
                client_id: counted(client_id, of_client.is_some()),
            };
            Some((group, limit))
        })
    }

    /// The maximum number of new connections per second from an address.
    pub fn for_address(&self, address: IpAddr) -> Option<QuotaLimit> {
        let named = |ip: String| QuotaEntity { ip: Some(ip), ..QuotaEntity::default() };
        let limit = |entity: &QuotaEntity| self.get(entity, QuotaKey::ConnectionCreationRate);
        limit(&named(address.to_canonical().to_string())).or_else(|| limit(&named(String::new())))
    }

    /// Applies a record about a quota; ignores others.
    pub(crate) fn apply(&mut self, record: &MetadataRecord) {
        let MetadataRecord::ClientQuota { entity, key, value } = record else { return };
        let quotas = self.entities.entry(entity.clone()).or_default();
        match value {
            Some(value) => quotas.insert(*key, *value),
            None => quotas.remove(key),
        };
        if quotas.is_empty() {
            self.entities.remove(entity);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: QuotaKey = QuotaKey::ProducerByteRate;

    fn entity(user: Option<&str>, client_id: Option<&str>) -> QuotaEntity {
        QuotaEntity { user: user.map(str::to_owned), client_id: client_id.map(str::to_owned), ip: None }
    }

    #[test]
    fn a_limit_round_trips_exactly() {
        for (value, text) in [(1_000_000.0, "1000000"), (0.5, "0.5"), (12.25, "12.25"), (1e18, "1000000000000000000")] {
            let limit = QuotaLimit::from_wire(value).expect("a limit");
            assert_eq!((limit.to_string().as_str(), limit.to_wire()), (text, value));
            let json = serde_json::to_string(&limit).expect("written");
            assert_eq!(serde_json::from_str::<QuotaLimit>(&json).expect("read"), limit);
        }
        for value in [0.0, -1.0, f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            assert_eq!(QuotaLimit::from_wire(value), None, "{value}");
        }
        assert_eq!(QuotaLimit::from_wire(1e-30).map(QuotaLimit::billionths), Some(1));
        assert_eq!(QuotaLimit::from_wire(1e300), Some(QuotaLimit::from_integer(u64::MAX)));
        assert!(
            QuotaLimit::from_wire(3.0).is_some_and(QuotaLimit::is_integer)
                && !QuotaLimit::from_wire(3.1).is_some_and(QuotaLimit::is_integer)
        );
    }

    /// `ClientQuotaManager.DefaultQuotaCallback`: from the most specific entity to the least.
    #[test]
    fn the_most_specific_entity_applies() {
        let order = [
            (entity(None, Some("")), ("", "loud")),
            (entity(None, Some("loud")), ("", "loud")),
            (entity(Some(""), None), ("app", "")),
            (entity(Some(""), Some("")), ("app", "loud")),
            (entity(Some(""), Some("loud")), ("app", "loud")),
            (entity(Some("app"), None), ("app", "")),
            (entity(Some("app"), Some("")), ("app", "loud")),
            (entity(Some("app"), Some("loud")), ("app", "loud")),
        ];
        let mut image = QuotaImage::default();
        assert_eq!(image.for_client(KEY, "app", "loud"), None);
        for (number, (entity, (user, client_id))) in (1..).zip(order) {
            let record =
                MetadataRecord::ClientQuota { entity, key: KEY, value: Some(QuotaLimit::from_integer(number)) };
            image.apply(&record);
            let group = QuotaGroup { user: user.to_owned(), client_id: client_id.to_owned() };
            assert_eq!(
                image.for_client(KEY, "app", "loud"),
                Some((group, QuotaLimit::from_integer(number))),
                "{record:?}"
            );
        }
        // It has no client id: the user's quota applies.
        assert_eq!(image.for_client(KEY, "app", "").map(|(_, limit)| limit), Some(QuotaLimit::from_integer(6)));
        assert_eq!(image.for_client(KEY, "", "loud"), None, "a broker");
        assert_eq!(image.for_client(QuotaKey::ConsumerByteRate, "app", "loud"), None);
    }

    #[test]
    fn addresses_have_their_own_quota_or_that_of_all_others() {
        let key = QuotaKey::ConnectionCreationRate;
        let mut image = QuotaImage::default();
        for (ip, limit) in [("", 5), ("10.0.0.7", 2)] {
            let entity = QuotaEntity { ip: Some(ip.to_owned()), ..QuotaEntity::default() };
            image.apply(&MetadataRecord::ClientQuota { entity, key, value: Some(QuotaLimit::from_integer(limit)) });
        }
        let limit = |address: &str| image.for_address(address.parse().expect("an address"));
        assert_eq!(limit("::ffff:10.0.0.7"), Some(QuotaLimit::from_integer(2)));
        assert_eq!(limit("10.0.0.8"), Some(QuotaLimit::from_integer(5)));
    }
}
