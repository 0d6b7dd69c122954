//! AlterClientQuotas (key 49, versions 0 and 1, KIP-546): sets and removes quotas
//! (`ClientQuotaControlManager`).
//!
//! Invariant: an entity is changed completely or not at all.
//!
//! Deviation: an address has to be literal. Kafka resolves host names.

use crate::api::admin_handler::{ControllerAdminRequestHandler, ToErrorResponse};
use crate::controller::admin_context::ControllerAdminDecisionContext;
use crate::controller::alter_configs::ApiError;
use crate::controller::record::MetadataRecord;
use crate::quota::image::QuotaImage;
use crate::quota::limit::{QuotaEntity, QuotaLimit, QuotaType};
use core::net::IpAddr;
use kafka_protocol::messages::alter_client_quotas_request::{
    EntityData as RequestedEntity, EntryData as RequestedEntry, OpData,
};
use kafka_protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use kafka_protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

impl ToErrorResponse for AlterClientQuotasRequest {
    fn error_response(&self, _version: i16, error: ErrorCode) -> Response {
        let entries = self
            .entries
            .iter()
            .map(|entry| entry_result(entry, Err((error, error.name().to_owned()))));
        AlterClientQuotasResponse::default().with_entries(entries.collect()).into()
    }
}

impl ControllerAdminRequestHandler for AlterClientQuotasRequest {
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response {
        let mut seen = BTreeSet::new();
        let mut records = Vec::new();
        let mut entries = Vec::with_capacity(self.entries.len());
        for entry in &self.entries {
            let changes = parse_entity(entry).and_then(|entity| {
                if !seen.insert(entity.clone()) {
                    return invalid_request(format!("Ignoring duplicate entity {entity}"));
                }
                quota_records(&context.draft.image.quotas, &entity, &entry.ops)
            });
            let outcome = changes.map(|changes| records.extend(changes));
            entries.push(entry_result(entry, outcome));
        }

        if !self.validate_only {
            for record in records {
                context.draft.push_record(record);
            }
        }
        AlterClientQuotasResponse::default().with_entries(entries).into()
    }
}

fn invalid_request<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err((ErrorCode::InvalidRequest, message.into()))
}

/// The part of the response for one requested entity.
fn entry_result(entry: &RequestedEntry, outcome: Result<(), ApiError>) -> EntryData {
    let to_wire = |part: &RequestedEntity| {
        EntityData::default()
            .with_entity_type(part.entity_type.clone())
            .with_entity_name(part.entity_name.clone())
    };
    // Kafka answers from a hash map, in which `client-id` comes before `user`.
    let mut entity: Vec<EntityData> = entry.entity.iter().map(to_wire).collect();
    entity.sort_by(|a, b| a.entity_type.cmp(&b.entity_type));

    let result = EntryData::default().with_entity(entity);
    match outcome {
        Ok(()) => result.with_error_code(ErrorCode::None.code()).with_error_message(None),
        Err((error, message)) => result
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_string(message))),
    }
}

/// The entity that an entry names: a user, a client id, both, or an address alone.
fn parse_entity(entry: &RequestedEntry) -> Result<QuotaEntity, ApiError> {
    let mut entity = QuotaEntity::default();
    for part in &entry.entity {
        let kind = part.entity_type.as_str();
        let field = match kind {
            "user" => &mut entity.user,
            "client-id" => &mut entity.client_id,
            "ip" => &mut entity.ip,
            _ => return invalid_request(format!("Unhandled client quota entity type: {kind}")),
        };
        if field.is_some() {
            return invalid_request(format!(
                "Invalid client quota entity, duplicate entity entry {kind}"
            ));
        }

        // No name means the default; an empty name is invalid.
        *field = match part.entity_name.as_deref() {
            Some("") => return invalid_request(format!("Empty {kind} not supported")),
            name => Some(name.unwrap_or_default().to_owned()),
        };
    }

    match &mut entity {
        QuotaEntity { user: None, client_id: None, ip: None } => {
            invalid_request("Invalid empty client quota entity")
        }
        QuotaEntity { ip: None, .. } => Ok(entity),
        QuotaEntity { user: None, client_id: None, ip: Some(ip) } => {
            // An address is stored in its canonical form, so that each spelling names the same
            // entity.
            if !ip.is_empty() {
                let Ok(address) = ip.parse::<IpAddr>() else {
                    return invalid_request(format!("{ip} is not a valid IP or resolvable host."));
                };
                *ip = address.to_canonical().to_string();
            }
            Ok(entity)
        }
        _ => invalid_request(
            "Invalid quota entity combination, IP entity should not be combined with User or \
             ClientId",
        ),
    }
}

/// The records that set an entity's quotas as requested.
fn quota_records(
    quotas: &QuotaImage,
    entity: &QuotaEntity,
    ops: &[OpData],
) -> Result<Vec<MetadataRecord>, ApiError> {
    let mut requested: BTreeMap<QuotaType, Option<QuotaLimit>> = BTreeMap::new();
    for op in ops {
        let key =
            QuotaType::by_name(&op.key).filter(|key| key.is_ip_quota() == entity.ip.is_some());
        let Some(key) = key else {
            return invalid_request(format!("Invalid configuration key {}", op.key));
        };
        let value = if op.remove { None } else { Some(parse_limit(key, op.value)?) };
        if requested.insert(key, value).is_some() {
            return invalid_request(format!(
                "Duplicate quota key {} not updating quota for this entity {entity}",
                op.key
            ));
        }
    }

    let changed = requested.into_iter().filter(|(key, value)| quotas.get(entity, *key) != *value);
    Ok(changed
        .map(|(key, value)| MetadataRecord::ClientQuota { entity: entity.clone(), key, value })
        .collect())
}

/// A quota's limit from its value in a request. It has to be positive, and for some quotas an
/// integer up to a maximum.
fn parse_limit(key: QuotaType, value: f64) -> Result<QuotaLimit, ApiError> {
    let name = key.name();
    let Some(limit) = QuotaLimit::from_wire(value) else {
        return invalid_request(format!("Quota {name} must be greater than 0"));
    };

    match key.integer_max() {
        Some(max) if limit > QuotaLimit::from_integer(max) => {
            invalid_request(format!("Proposed value for {name} is too large."))
        }
        Some(_) if !limit.is_integer() => {
            invalid_request(format!("{name} cannot be a fractional value."))
        }
        _ => Ok(limit),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::harness::ControllerHarness;
    use crate::controller::image::MetadataImage;
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::messages::to_str_bytes;

    /// An entry for an entity, as `user=app,client-id=*`, with quotas; one without a value is
    /// removed.
    fn entry(entity: &str, ops: &[(&str, Option<f64>)]) -> RequestedEntry {
        let part = |part: &str| {
            let (kind, name) = part.split_once('=').expect("a kind and a name");
            RequestedEntity::default()
                .with_entity_type(to_str_bytes(kind))
                .with_entity_name((name != "*").then(|| to_str_bytes(name)))
        };
        let op = |(key, value): &(&str, Option<f64>)| {
            OpData::default()
                .with_key(to_str_bytes(key))
                .with_value(value.unwrap_or(0.0))
                .with_remove(value.is_none())
        };
        let parts = entity.split(',').filter(|part| !part.is_empty()).map(part).collect();
        RequestedEntry::default().with_entity(parts).with_ops(ops.iter().map(op).collect())
    }

    fn alter(cluster: &mut ControllerHarness, entries: Vec<RequestedEntry>) -> Vec<ErrorCode> {
        let request = AlterClientQuotasRequest::default().with_entries(entries);
        let Response::AlterClientQuotas(response) =
            cluster.send_admin_request(ApiKey::AlterClientQuotas, &request)
        else {
            panic!("another API's")
        };
        response.entries.iter().map(|entry| ErrorCode::from_code(entry.error_code)).collect()
    }

    #[test]
    fn quotas_are_set_changed_and_removed() {
        let mut cluster = ControllerHarness::new(1);
        let set = vec![
            entry(
                "user=app",
                &[("producer_byte_rate", Some(1_000.0)), ("request_percentage", Some(12.5))],
            ),
            entry("user=*,client-id=loud", &[("consumer_byte_rate", Some(5.0))]),
            entry("ip=10.0.0.7", &[("connection_creation_rate", Some(3.0))]),
        ];
        assert_eq!(alter(&mut cluster, set.clone()), [ErrorCode::None; 3]);
        assert_eq!(cluster.last_decision.records.len(), 4);
        assert_eq!(alter(&mut cluster, set), [ErrorCode::None; 3]);
        assert!(cluster.last_decision.records.is_empty(), "there is nothing new");
        assert_eq!(cluster.replayed_image(), *cluster.image());
        let snapshot = cluster.image().to_snapshot_bytes();
        assert_eq!(
            MetadataImage::from_snapshot_bytes(&snapshot).expect("it was just written"),
            *cluster.image()
        );
        let removals = vec![
            entry("user=app", &[("producer_byte_rate", None), ("request_percentage", None)]),
            entry(
                "user=*,client-id=loud",
                &[("consumer_byte_rate", None), ("producer_byte_rate", None)],
            ),
            entry("ip=::ffff:10.0.0.7", &[("connection_creation_rate", None)]),
        ];
        assert_eq!(alter(&mut cluster, removals), [ErrorCode::None; 3]);
        assert!(cluster.image().quotas.is_empty());
        assert!(
            !String::from_utf8_lossy(&cluster.image().to_snapshot_bytes()).contains("quotas"),
            "a snapshot of before"
        );
    }

    #[test]
    fn an_invalid_quota_fails_without_affecting_the_others() {
        let good = ("producer_byte_rate", Some(1.0));
        let wrong = [
            entry("", &[good]),
            entry("user=", &[good]),
            entry("user=a,user=b", &[good]),
            entry("team=a", &[good]),
            entry("user=a,ip=10.0.0.7", &[good]),
            entry("ip=10.0.0.7", &[good]),
            entry("ip=nowhere", &[("connection_creation_rate", Some(1.0))]),
            entry("user=a", &[("connection_creation_rate", Some(1.0))]),
            entry("user=a", &[("speed", Some(1.0))]),
            entry("user=a", &[good, good]),
            entry("user=a", &[("producer_byte_rate", Some(0.0))]),
            entry("user=a", &[("producer_byte_rate", Some(f64::NAN))]),
            entry("user=a", &[("producer_byte_rate", Some(1.5))]),
            entry("user=a", &[("producer_byte_rate", Some(1e30))]),
            entry("user=a", &[good, ("controller_mutation_rate", Some(-1.0))]),
        ];
        for wrong in wrong {
            let mut cluster = ControllerHarness::new(1);
            let description = format!("{wrong:?}");
            let errors = alter(&mut cluster, vec![wrong, entry("user=fine", &[good])]);
            assert_eq!(errors, [ErrorCode::InvalidRequest, ErrorCode::None], "{description}");
            assert_eq!(cluster.last_decision.records.len(), 1, "{description}");
        }
    }

    #[test]
    fn validate_only_writes_no_records() {
        let mut cluster = ControllerHarness::new(1);
        let request = AlterClientQuotasRequest::default().with_validate_only(true);
        let request =
            request.with_entries(vec![entry("user=app", &[("producer_byte_rate", Some(1.0))])]);
        cluster.send_admin_request(ApiKey::AlterClientQuotas, &request);
        assert!(cluster.last_decision.records.is_empty());
    }
}
