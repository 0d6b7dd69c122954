//! The quotas in the metadata, and the one that applies to a client.
//!
//! Invariants: a limit is stored as it was set, to a billionth. The quota of a client depends only
//! on its names, in Kafka's order (`ClientQuotaManager`): the most specific entity first, and users
//! before client ids.

use crate::controller::record::{MetadataRecord, pairs};
use crate::quota::limit::{QuotaEntity, QuotaLimit, QuotaType};
use core::net::IpAddr;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Clients whose usage is counted together: with the same user, the same client id, or both. Empty
/// names match all.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "named for what they are")]
pub struct QuotaSharingKey {
    pub user: String,
    pub client_id: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaImage {
    #[serde(with = "pairs")]
    entities: BTreeMap<QuotaEntity, BTreeMap<QuotaType, QuotaLimit>>,
}

impl QuotaImage {
    /// Whether there are no quotas to store.
    pub(crate) fn has_no_quotas(quotas: &Arc<QuotaImage>) -> bool {
        quotas.is_empty()
    }

    pub fn is_empty(&self) -> bool {
        self.entities.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &BTreeMap<QuotaType, QuotaLimit>)> {
        self.entities.iter()
    }

    /// The limit that is set for exactly this entity.
    pub fn get(&self, entity: &QuotaEntity, key: QuotaType) -> Option<QuotaLimit> {
        self.entities.get(entity)?.get(&key).copied()
    }

    /// Whether any entity has a quota of a type.
    pub fn has_quota_of_type(&self, key: QuotaType) -> bool {
        self.entities.values().any(|quotas| quotas.contains_key(&key))
    }

    /// The quota that applies to a client, and the clients that share it. Brokers have no user
    /// name, and no quota.
    pub(crate) fn client_quota(
        &self,
        key: QuotaType,
        user: &str,
        client_id: &str,
    ) -> Option<(QuotaSharingKey, QuotaLimit)> {
        if user.is_empty() {
            return None;
        }

        // The user and the client id of each entity, most specific first. An empty name is the
        // default entity.
        let order = [
            (Some(user), Some(client_id)),
            (Some(user), Some("")),
            (Some(user), None),
            (Some(""), Some(client_id)),
            (Some(""), Some("")),
            (Some(""), None),
            (None, Some(client_id)),
            (None, Some("")),
        ];

        order.into_iter().find_map(|(of_user, of_client)| {
            // Quotas for client ids do not apply to a client without one.
            if of_client.is_some() && client_id.is_empty() {
                return None;
            }
            let entity = QuotaEntity {
                user: of_user.map(str::to_owned),
                client_id: of_client.map(str::to_owned),
                ip: None,
            };
            let limit = self.get(&entity, key)?;

            // Clients share the quota if they agree in the kinds of names that its entity has.
            let counted =
                |name: &str, counts: bool| if counts { name.to_owned() } else { String::new() };
            let group = QuotaSharingKey {
                user: counted(user, of_user.is_some()),
                client_id: counted(client_id, of_client.is_some()),
            };
            Some((group, limit))
        })
    }

    /// The maximum number of new connections per second from an address.
    pub(crate) fn connection_rate_limit(&self, address: IpAddr) -> Option<QuotaLimit> {
        let named = |ip: String| QuotaEntity { ip: Some(ip), ..QuotaEntity::default() };
        let limit = |entity: &QuotaEntity| self.get(entity, QuotaType::ConnectionCreationRate);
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

    const KEY: QuotaType = QuotaType::ProducerByteRate;

    fn entity(user: Option<&str>, client_id: Option<&str>) -> QuotaEntity {
        QuotaEntity {
            user: user.map(str::to_owned),
            client_id: client_id.map(str::to_owned),
            ip: None,
        }
    }

    #[test]
    fn a_limit_round_trips_exactly() {
        for (value, text) in [
            (1_000_000.0, "1000000"),
            (0.5, "0.5"),
            (12.25, "12.25"),
            (1e18, "1000000000000000000"),
        ] {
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
        assert_eq!(image.client_quota(KEY, "app", "loud"), None);
        for (number, (entity, (user, client_id))) in (1..).zip(order) {
            let record = MetadataRecord::ClientQuota {
                entity,
                key: KEY,
                value: Some(QuotaLimit::from_integer(number)),
            };
            image.apply(&record);
            let group = QuotaSharingKey { user: user.to_owned(), client_id: client_id.to_owned() };
            assert_eq!(
                image.client_quota(KEY, "app", "loud"),
                Some((group, QuotaLimit::from_integer(number))),
                "{record:?}"
            );
        }
        // It has no client id: the user's quota applies.
        assert_eq!(
            image.client_quota(KEY, "app", "").map(|(_, limit)| limit),
            Some(QuotaLimit::from_integer(6))
        );
        assert_eq!(image.client_quota(KEY, "", "loud"), None, "a broker");
        assert_eq!(image.client_quota(QuotaType::ConsumerByteRate, "app", "loud"), None);
    }

    #[test]
    fn addresses_have_their_own_quota_or_that_of_all_others() {
        let key = QuotaType::ConnectionCreationRate;
        let mut image = QuotaImage::default();
        for (ip, limit) in [("", 5), ("10.0.0.7", 2)] {
            let entity = QuotaEntity { ip: Some(ip.to_owned()), ..QuotaEntity::default() };
            image.apply(&MetadataRecord::ClientQuota {
                entity,
                key,
                value: Some(QuotaLimit::from_integer(limit)),
            });
        }
        let limit =
            |address: &str| image.connection_rate_limit(address.parse().expect("an address"));
        assert_eq!(limit("::ffff:10.0.0.7"), Some(QuotaLimit::from_integer(2)));
        assert_eq!(limit("10.0.0.8"), Some(QuotaLimit::from_integer(5)));
    }
}
