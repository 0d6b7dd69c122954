//! The parts of the OpenAPI document that no handler and no response type provides.
//!
//! Invariant: generated clients use the names of schemas and operations, so `#[schema(as)]` and
//! `operation_id` keep them when an item is renamed.
//!
//! Not here: the endpoints, from which the document is derived (`routes`).
#![expect(dead_code, reason = "only the schemas of the types are used")]

use super::request::HttpErrorBody;
use std::collections::BTreeMap;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{ObjectBuilder, OpenApi, Ref, Type};
use utoipa::{Modify, ToResponse, ToSchema};

/// An error: 400 for an invalid request, 401 without the token, 403 for requests from pages of
/// other sites, 503 if the cluster does not respond in time
// The OpenAPI document publishes this name.
#[derive(ToResponse)]
struct Refused(HttpErrorBody);

/// Adds the token, and the error response of each endpoint that needs it.
pub(super) struct OpenApiAuthModifier;

impl Modify for OpenApiAuthModifier {
    fn modify(&self, document: &mut OpenApi) {
        let token = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(
            "The token of `--http-token`. Without a token, only programs on the same machine get \
             responses.",
        ));
        let (name, response) = Refused::response();
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("token", SecurityScheme::Http(token.build()));
        components.responses.insert(name.to_owned(), response);

        let paths = document.paths.paths.values_mut();
        for operation in paths.flat_map(|path| path.get.iter_mut().chain(&mut path.post)) {
            // Generators would name their classes after tags.
            operation.tags = None;
            if operation.security.is_none() {
                operation
                    .responses
                    .responses
                    .insert("default".to_owned(), Ref::from_response_name(name).into());
            }
        }
    }
}

// Each host builds the `data` of the command `status` as a JSON value, so these types only describe
// it.
/// The state of the cluster. Some fields exist for hosted clusters only, others for monitored
/// clusters only.
#[derive(ToSchema)]
#[schema(as = Status)]
pub(super) struct StatusSchema {
    /// The state of each broker, by id: `Running`, `Killed`, `Suspended`.
    brokers: BTreeMap<String, String>,
    /// The active controller; `null` if there is none.
    #[schema(required)]
    controller: Option<i32>,
    /// `null` if no broker responds.
    #[schema(required)]
    partitions: Option<PartitionCounts>,
    /// The rack of each broker, by id; `null` without racks.
    racks: Option<BTreeMap<String, String>>,
    /// The address of this API.
    #[schema(required = false)]
    http: String,
    /// Hosted clusters only: the number of active faults.
    #[schema(required = false)]
    faults: usize,
    /// Hosted clusters only: the records of the program's own producers; `null` if there are none.
    records: Option<AckedRecordCounts>,
    /// Monitored clusters only: the name.
    #[schema(required = false)]
    cluster: String,
    #[schema(required = false, schema_with = health_schema)]
    health: String,
    /// Monitored clusters only: addresses that do not respond.
    #[schema(required = false)]
    silence: Vec<UnreachableAddress>,
    /// Monitored clusters only: data that cannot be read.
    #[schema(required = false)]
    not_seen: Vec<MissingDataSchema>,
    /// Monitored clusters only: sentences about the problems that the other fields do not show,
    /// such as writes that are refused.
    #[schema(required = false)]
    problems: Vec<String>,
    /// Monitored clusters only: a replaced leader that still claims its partitions.
    #[schema(required = false)]
    zombie: ZombieLeader,
}

/// A broker that acts as the leader of partitions that have a later one.
#[derive(ToSchema)]
struct ZombieLeader {
    broker: i32,
    /// The number of these partitions.
    partitions: usize,
    /// The name of one of them.
    example: String,
}

fn health_schema() -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::String)
        .description(Some("Monitored clusters only: the health."))
        .enum_values(Some(["healthy", "degraded", "silent"]))
}

/// Numbers of partitions.
#[derive(ToSchema)]
struct PartitionCounts {
    /// All partitions.
    all: usize,
    /// Partitions without a leader.
    leaderless: usize,
    /// Under-replicated partitions.
    under_replicated: usize,
    /// Monitored clusters only: partitions with a reassignment in progress.
    #[schema(required = false)]
    moving: usize,
}

/// The records of the program's own producers.
#[derive(ToSchema)]
#[schema(as = RecordCounts)]
struct AckedRecordCounts {
    /// Acknowledged records.
    acked: usize,
    /// Of those, records that can no longer be read.
    lost: usize,
    /// Of those, records that can be read more than once.
    duplicated: usize,
    /// Of those, records in another order than they were written in.
    reordered: usize,
}

/// An address that does not respond.
#[derive(ToSchema)]
#[schema(as = Silence)]
struct UnreachableAddress {
    /// `HOST:PORT`.
    address: String,
    /// The reason as a sentence.
    why: String,
}

/// Data that cannot be read from a monitored cluster.
#[derive(ToSchema)]
#[schema(as = Unseen)]
struct MissingDataSchema {
    /// The missing data.
    part: String,
    /// The reason.
    why: String,
    /// The permission that is needed.
    #[schema(required)]
    right: Option<String>,
    /// The command that grants the permission.
    #[schema(required)]
    grant: Option<String>,
}
