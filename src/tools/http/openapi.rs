//! The parts of the OpenAPI document that no handler and no response type provides.
//!
//! Invariant: generated clients use the names of schemas and operations, so `#[schema(as)]` and
//! `operation_id` keep them when an item is renamed.
//!
//! Not here: the endpoints, from which the document is derived (`routes`).

use super::request::HttpErrorBody;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{OpenApi, Ref};
use utoipa::{Modify, ToResponse};

/// An error: 400 for an invalid request, 401 without the token, 403 for requests from pages of
/// other sites, 503 if the cluster does not respond in time
// The OpenAPI document publishes this name.
#[derive(ToResponse)]
#[expect(dead_code, reason = "only its schema is used")]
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
