//! `POST /command`: runs a line of the command language, and returns the output of `kafkarium ctl --output json`.
//!
//! Invariants: a request that another site's page can send without permission (a form, plain text) is refused. At most
//! [`CONCURRENT_COMMANDS_MAX`] commands run at the same time, each on its own thread.
//!
//! Not here: the commands, and access control (`guard`).

use super::request::{HttpError, read_body};
use axum::extract::Request;
use axum::http::{StatusCode, header};
use kafkarium_command::{CommandReplyJson, execute_line};
use kafkarium_observer::cluster_api::ClusterApi;
use serde::Deserialize;
use std::sync::Arc;
use tokio::sync::Semaphore;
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

/// Reads the line.
///
/// # Errors
/// What is wrong with the request.
async fn read_command_line(request: Request) -> Result<String, HttpError> {
    let kind = request.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    if !kind.eq_ignore_ascii_case("application/json") {
        let reason = "a command is JSON: `Content-Type: application/json` and {\"line\": \"status\"}";
        return Err(HttpError(StatusCode::UNSUPPORTED_MEDIA_TYPE, reason.to_owned()));
    }
    let body = read_body(request, BODY_BYTES_MAX).await?;
    let parsed = serde_json::from_slice::<CommandRequestBody>(&body);
    let parsed =
        parsed.map_err(|error| HttpError(StatusCode::BAD_REQUEST, format!("no {{\"line\": \"…\"}}: {error}")))?;
    Ok(parsed.line)
}

/// Runs the command of a request.
///
/// # Errors
/// If the command cannot be run. A command that fails still has a reply.
pub(super) async fn run_command(
    api: Arc<dyn ClusterApi>,
    permits: &Arc<Semaphore>,
    request: Request,
) -> Result<CommandReplyJson, HttpError> {
    let line = read_command_line(request).await?;
    let busy = |_| {
        HttpError(StatusCode::SERVICE_UNAVAILABLE, format!("{CONCURRENT_COMMANDS_MAX} commands are running already"))
    };
    let permit = Arc::clone(permits).try_acquire_owned().map_err(busy)?;
    let running = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        CommandReplyJson::from(execute_line(&line, |command| api.execute(command)))
    });
    running.await.map_err(|_| HttpError(StatusCode::INTERNAL_SERVER_ERROR, "the command panicked".to_owned()))
}
