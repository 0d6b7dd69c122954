//! `POST /command`: runs a line of the command language, and returns the output of
//! `kafkarium ctl --output json`.
//!
//! Invariants: a request that another site's page can send without permission (a form, plain text)
//! is refused. At most [`CONCURRENT_COMMANDS_MAX`] commands run at the same time, each on its own
//! thread. Without a token, no command runs with the login or the node command of the user.
//!
//! Not here: the commands, and access control (`guard`).

use super::request::{HttpError, read_body};
use super::state::HttpApiState;
use axum::extract::Request;
use axum::http::{StatusCode, header};
use kafkarium_command::{CommandReplyJson, execute_line};
use kafkarium_view::cluster_api::{Caller, ClusterApi};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use utoipa::ToSchema;

/// Commands that run at once, at most.
pub(super) const CONCURRENT_COMMANDS_MAX: usize = 64;
/// The largest request in bytes, larger than any command.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The JSON body of `POST /command`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Line)]
pub(super) struct CommandRequestBody {
    /// A line of the command language: `kill leader of orders-0`.
    line: String,
}

/// Reads a body of JSON with up to `bytes_max` bytes. `form` shows in an error what is expected.
///
/// # Errors
/// What is wrong with the request.
pub(super) async fn read_json<T: DeserializeOwned>(
    request: Request,
    bytes_max: usize,
    form: &str,
) -> Result<T, HttpError> {
    let kind = request
        .headers()
        .get(header::CONTENT_TYPE)
        .and_then(|kind| kind.to_str().ok())
        .unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    if !kind.eq_ignore_ascii_case("application/json") {
        let reason = format!("a command is JSON: `Content-Type: application/json` and {form}");
        return Err(HttpError(StatusCode::UNSUPPORTED_MEDIA_TYPE, reason));
    }
    let body = read_body(request, bytes_max).await?;
    serde_json::from_slice(&body)
        .map_err(|error| HttpError(StatusCode::BAD_REQUEST, format!("no {form}: {error}")))
}

/// Runs a call that may wait long, as one of the concurrent commands.
///
/// # Errors
/// If too many commands run, or the call panics.
pub(super) async fn run_blocking<T: Send + 'static>(
    service: &HttpApiState,
    call: impl FnOnce(&dyn ClusterApi) -> T + Send + 'static,
) -> Result<T, HttpError> {
    let busy = |_| {
        HttpError(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("{CONCURRENT_COMMANDS_MAX} commands are running already"),
        )
    };
    let permit = Arc::clone(&service.commands).try_acquire_owned().map_err(busy)?;
    let api = Arc::clone(&service.api);
    let running = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        call(&*api)
    });
    running.await.map_err(|_| {
        HttpError(StatusCode::INTERNAL_SERVER_ERROR, "the command panicked".to_owned())
    })
}

/// Runs the command of a request.
///
/// # Errors
/// If the command cannot be run. A command that fails still has a reply.
pub(super) async fn run_command(
    service: &HttpApiState,
    request: Request,
) -> Result<CommandReplyJson, HttpError> {
    let CommandRequestBody { line } =
        read_json(request, BODY_BYTES_MAX, r#"{"line": "…"}"#).await?;
    if !service.has_token && service.api.has_private_access() {
        let reason = "every user of this machine can reach this port, and commands would use your \
                      login, client certificate or node command: set KAFKARIUM_HTTP_TOKEN for \
                      `attach`, and send that token";
        return Err(HttpError(StatusCode::FORBIDDEN, reason.to_owned()));
    }

    // The server drops this future, and with it `request_lifetime`, when the connection closes.
    let request_lifetime = Arc::new(());
    let watched = Arc::downgrade(&request_lifetime);
    let caller = Caller::new(move || watched.strong_count() == 0);

    run_blocking(service, move |api| {
        CommandReplyJson::from(execute_line(&line, |command| api.execute_for(command, &caller)))
    })
    .await
}
