//! DescribeClientQuotas (key 48, versions 0 and 1, KIP-546): the quotas of the entities that a
//! filter matches (`ClientQuotasImage.describe`).

use crate::api::{BrokerMetadataContext, MetadataBackedRequestHandler};
use crate::quota::limit::{QuotaEntity, QuotaLimit, QuotaType};
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use kafka_protocol::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;

/// How a part of the filter matches: a name, every other one, or any of a kind.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

/// Responds with the quotas that match the filter.
impl MetadataBackedRequestHandler for DescribeClientQuotasRequest {
    fn handle(
        &BrokerMetadataContext { image, .. }: &BrokerMetadataContext,
        _header: &RequestHeader,
        request: &Self,
    ) -> Response {
        let response = DescribeClientQuotasResponse::default();
        let filter = match QuotaFilter::new(&request.components, request.strict) {
            Ok(filter) => filter,
            Err((error, message)) => {
                let message = Some(StrBytes::from_string(message));
                return response
                    .with_error_code(error.code())
                    .with_error_message(message)
                    .with_entries(None)
                    .into();
            }
        };

        let found = image.quotas.iter().filter(|(entity, _)| filter.matches(entity));
        response
            .with_entries(Some(
                found.map(|(entity, quotas)| build_quota_entry(entity, quotas)).collect(),
            ))
            .into()
    }
}

/// Types and names that an entity needs; `None`: any name.
struct QuotaFilter<'a> {
    parts: BTreeMap<&'a str, Option<&'a str>>,
    is_strict: bool,
}

impl<'a> QuotaFilter<'a> {
    /// Reads the components of a request's filter, or returns Kafka's error for an invalid one.
    fn new(
        components: &'a [ComponentData],
        is_strict: bool,
    ) -> Result<QuotaFilter<'a>, (ErrorCode, String)> {
        let invalid = |message: String| Err((ErrorCode::InvalidRequest, message));
        let mut parts = BTreeMap::new();
        for component in components {
            let kind = component.entity_type.as_str();
            let name = component._match.as_deref();

            if kind.is_empty() {
                return invalid("Invalid empty entity type.".to_owned());
            }
            if parts.contains_key(kind) {
                return invalid(format!(
                    "Entity type {kind} cannot appear more than once in the filter."
                ));
            }
            if !matches!(kind, "user" | "client-id" | "ip") {
                return Err((
                    ErrorCode::UnsupportedVersion,
                    format!("Unsupported entity type {kind}"),
                ));
            }

            let pattern = match (component.match_type, name) {
                (EXACT, Some(name)) => Some(name),
                (DEFAULT, None) => Some(""),
                (SPECIFIED, None) => None,
                (EXACT, None) => return invalid("An exact match needs a match string.".to_owned()),
                (DEFAULT | SPECIFIED, Some(_)) => {
                    return invalid("This match type has no match string.".to_owned());
                }
                (other, _) => return invalid(format!("Unknown match type {other}")),
            };
            parts.insert(kind, pattern);
        }

        if parts.contains_key("ip") && parts.len() > 1 {
            return invalid("Invalid entity filter component combination.".to_owned());
        }
        Ok(QuotaFilter { parts, is_strict })
    }

    fn matches(&self, entity: &QuotaEntity) -> bool {
        if self.is_strict && entity.components().count() != self.parts.len() {
            return false;
        }
        self.parts.iter().all(|(kind, pattern)| {
            entity
                .components()
                .any(|(own, name)| own == *kind && pattern.is_none_or(|pattern| pattern == name))
        })
    }
}

fn build_quota_entry(entity: &QuotaEntity, quotas: &BTreeMap<QuotaType, QuotaLimit>) -> EntryData {
    let components = entity.components().map(|(kind, name)| {
        // The default entity has no name.
        let name = (!name.is_empty()).then(|| StrBytes::from_string(name.to_owned()));
        EntityData::default()
            .with_entity_type(StrBytes::from_static_str(kind))
            .with_entity_name(name)
    });
    let values = quotas.iter().map(|(key, limit)| {
        ValueData::default()
            .with_key(StrBytes::from_static_str(key.name()))
            .with_value(limit.to_wire())
    });
    EntryData::default().with_entity(components.collect()).with_values(values.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::record::MetadataRecord;
    use crate::quota::image::QuotaImage;

    fn component(part: &'static str) -> ComponentData {
        let (kind, pattern) = part.split_once('=').expect("a kind and a name");
        let component = ComponentData::default().with_entity_type(StrBytes::from_static_str(kind));
        match pattern {
            "*" => component.with_match_type(DEFAULT).with_match(None),
            "" => component.with_match_type(SPECIFIED).with_match(None),
            name => {
                component.with_match_type(EXACT).with_match(Some(StrBytes::from_static_str(name)))
            }
        }
    }

    /// `ClientQuotasImage.matches`.
    #[test]
    fn a_filter_matches_entities_with_all_of_its_components() {
        let mut quotas = QuotaImage::default();
        let named = |name: &str| Some(name.to_owned());
        let entities = [
            QuotaEntity { user: named("app"), ..QuotaEntity::default() },
            QuotaEntity { user: named(""), ..QuotaEntity::default() },
            QuotaEntity { user: named("app"), client_id: named("loud"), ip: None },
            QuotaEntity { client_id: named("loud"), ..QuotaEntity::default() },
        ];
        for entity in entities {
            let key = QuotaType::ProducerByteRate;
            let value = Some(QuotaLimit::from_integer(1));
            quotas.apply(&MetadataRecord::ClientQuota { entity, key, value });
        }
        let found = |filter: &[&'static str], is_strict: bool| {
            let components: Vec<ComponentData> =
                filter.iter().map(|part| component(part)).collect();
            let filter = QuotaFilter::new(&components, is_strict).expect("a filter");
            let found = quotas.iter().filter(|(entity, _)| filter.matches(entity));
            found.map(|(entity, _)| entity.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(found(&[], false).len(), 4);
        assert!(found(&[], true).is_empty());
        assert_eq!(found(&["user=app"], false), ["user app", "user app, client-id loud"]);
        assert_eq!(found(&["user=app"], true), ["user app"]);
        assert_eq!(found(&["user=*"], false), ["user *"]);
        assert_eq!(found(&["user="], true), ["user *", "user app"]);
        assert_eq!(found(&["user=", "client-id="], true), ["user app, client-id loud"]);
        for wrong in [&["user=a", "user=b"][..], &["ip=*", "user=*"], &["team=a"], &["=a"]] {
            let components: Vec<ComponentData> = wrong.iter().map(|part| component(part)).collect();
            assert!(QuotaFilter::new(&components, false).is_err(), "{wrong:?}");
        }
    }
}
