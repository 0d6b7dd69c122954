//! The endpoints and their description.
//!
//! Invariant: the OpenAPI document describes every response. It is derived from the handlers, whose
//! comments are its texts, and from the types of their responses. `tests/it/openapi.rs` checks it
//! against OpenAPI and against real responses.
//!
//! Not here: connections (`server`), access control (`guard`), metrics (`metrics`).

use super::command::{self, CommandRequestBody};
use super::events::EventStreamStart;
use super::guard::HttpAccessGuard;
use super::metrics;
use super::openapi::OpenApiAuthModifier;
use super::records;
use super::request::{HttpError, HttpErrorBody, UrlQueryParams};
use super::state::{HandlerResult, HttpApiState, SharedApiState};
use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::IntoResponse;
use axum::routing::{MethodRouter, get, post};
use axum::{Json, Router};
use kafkarium_command::{
    Command, CommandReplyJson, Reply, ReplyData, ShowPipelineRecordsArgs, StatusOptions,
};
use kafkarium_view::cluster_api::{
    BrokerReport, ClusterReportScope, GroupReport, PartitionReport, ReportItemSelection,
    TopicLedger, TopicReport,
};
use kafkarium_view::status::StatusReport;
use kafkarium_view::{LedgerView, PipelineGraph};
use serde::Serialize;
use serde_json::Value;
use std::sync::{Arc, LazyLock};
use utoipa::{OpenApi, ToSchema};

/// Runs a command of the command language, and answers when it has ended.
///
/// The response is that of `kafkarium ctl --output json`; `ok` and `exit_code` say whether the
/// command succeeded.
#[utoipa::path(post, path = "/command", operation_id = "command", request_body = CommandRequestBody, responses(
    (status = 200, description = "The result of the command", body = CommandReplyJson),
    (status = "4XX", description = "The request is invalid", body = HttpErrorBody),
    (status = 503, description = "Too many commands are running", body = HttpErrorBody),
))]
async fn post_command(
    State(service): SharedApiState,
    request: Request,
) -> HandlerResult<Json<CommandReplyJson>> {
    command::run_command(&service, request).await.map(Json)
}

/// The state of the cluster: brokers, partitions, faults and records.
///
/// The `data` of the command `status`.
#[utoipa::path(get, path = "/status", operation_id = "status",
    responses((status = 200, description = "The state", body = StatusReport)))]
async fn get_status(State(service): SharedApiState) -> HandlerResult<Json<ReplyData>> {
    reply_to_json(
        service.call_api(|api| api.execute(Command::Status(StatusOptions::default()))).await?,
    )
}

fn reply_to_json(reply: Reply) -> HandlerResult<Json<ReplyData>> {
    match reply {
        Reply::Done { data, .. } => Ok(Json(data)),
        Reply::Failed { reason, .. } => Err(HttpError(StatusCode::SERVICE_UNAVAILABLE, reason)),
    }
}

/// The applications that write and read topics, with their rates.
///
/// The `data` of the command `pipelines`.
#[utoipa::path(get, path = "/pipelines", operation_id = "pipelines",
    responses((status = 200, description = "The applications and topics", body = PipelineGraph)))]
async fn get_pipelines(State(service): SharedApiState) -> HandlerResult<Json<ReplyData>> {
    let command = Command::Pipelines { name: None, tapping: ShowPipelineRecordsArgs::default() };
    reply_to_json(service.call_api(|api| api.execute(command)).await?)
}

/// All brokers, ordered by id.
#[utoipa::path(get, path = "/brokers", operation_id = "brokers",
    responses((status = 200, description = "The brokers", body = [BrokerReport])))]
async fn get_brokers(State(service): SharedApiState) -> HandlerResult {
    Ok(Json(&service.report(ClusterReportScope::BROKERS).await?.brokers).into_response())
}

/// All topics, ordered by name.
#[utoipa::path(get, path = "/topics", operation_id = "topics",
    responses((status = 200, description = "The topics", body = [TopicReport])))]
async fn get_topics(State(service): SharedApiState) -> HandlerResult<Json<Vec<TopicReport>>> {
    Ok(Json(service.report(partition_scope(None)).await?.topics()))
}

/// The partitions of one topic, or of all, and no groups.
fn partition_scope(topic: Option<&str>) -> ClusterReportScope {
    ClusterReportScope { partitions: name_filter(topic), groups: ReportItemSelection::None }
}

fn name_filter(name: Option<&str>) -> ReportItemSelection {
    name.map_or(ReportItemSelection::All, |name| ReportItemSelection::One(name.to_owned()))
}

/// Partitions with their replicas, ordered by name.
#[utoipa::path(get, path = "/partitions", operation_id = "partitions",
    params(("topic" = Option<String>, Query, description = "Only this topic")),
    responses((status = 200, description = "The partitions", body = [PartitionReport])))]
async fn get_partitions(
    State(service): SharedApiState,
    query: Query<UrlQueryParams>,
) -> HandlerResult {
    let [topic] = query.extract_rejecting_unknown(["topic"])?;
    Ok(Json(&service.report(partition_scope(topic)).await?.partitions).into_response())
}

/// Consumer groups with their members and offsets, ordered by name.
#[utoipa::path(get, path = "/groups", operation_id = "groups",
    params(("group" = Option<String>, Query, description = "Only the group with this name")),
    responses((status = 200, description = "The groups", body = [GroupReport])))]
async fn get_groups(State(service): SharedApiState, query: Query<UrlQueryParams>) -> HandlerResult {
    let [group] = query.extract_rejecting_unknown(["group"])?;
    let report = service
        .report(ClusterReportScope {
            partitions: ReportItemSelection::None,
            groups: name_filter(group),
        })
        .await?;
    Ok(Json(&report.groups).into_response())
}

/// What became of acknowledged records.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Accounts)]
struct LedgerResponse {
    /// Records that were acknowledged to any producer; `null` for attached and simulated clusters,
    /// where this is unknown
    acked: Option<u64>,
    /// Of those, records that can no longer be read though neither retention nor compaction took
    /// them
    lost: Option<u64>,
    /// Of those, records that could not be checked: their partition has no leader, or there are too
    /// many
    unchecked: Option<u64>,
    /// The same by topic
    topics: Option<Vec<TopicLedger>>,
    /// The records that the program itself writes, each followed to its reader; `null` if it wrote
    /// none
    own: Option<LedgerView>,
}

/// The records that were acknowledged to producers, and how many of them are lost.
#[utoipa::path(get, path = "/ledger", operation_id = "ledger",
    params(("topic" = Option<String>, Query, description = "Only this topic")),
    responses((status = 200, description = "The ledger", body = LedgerResponse)))]
async fn get_ledger(
    State(service): SharedApiState,
    query: Query<UrlQueryParams>,
) -> HandlerResult<Json<LedgerResponse>> {
    let [topic] = query.extract_rejecting_unknown(["topic"])?;
    let own = service.report(ClusterReportScope::BROKERS).await?.ledger;
    let topics = service.call_api(|api| api.topic_ledgers()).await?;
    let is_wanted = |one: &TopicLedger| topic.is_none_or(|topic| topic == one.topic);
    let topics = topics.map(|topics| topics.into_iter().filter(is_wanted).collect::<Vec<_>>());
    let sum =
        |of: fn(&TopicLedger) -> u64| topics.as_ref().map(|topics| topics.iter().map(of).sum());
    let acked = sum(|one| one.acked);
    let lost = sum(|one| one.lost);
    let unchecked = sum(|one| one.unchecked);
    Ok(Json(LedgerResponse { acked, lost, unchecked, topics, own }))
}

/// Events as they occur (server-sent events), each a JSON object as `serve` writes it.
///
/// `{"event":"gap"}` stands for events that are no longer kept; `missed` is their number, if it is
/// known.
#[utoipa::path(get, path = "/events", operation_id = "events",
    params(
        ("from_ms" = Option<u64>, Query,
            description = "Begin with events since this time, in milliseconds of cluster time; 0: with all events that are kept. Default: new events only"),
        ("after" = Option<String>, Query, description = "Begin after the event with this id, like the header `Last-Event-ID`"),
    ),
    responses((status = 200, description = "The events", body = String, content_type = "text/event-stream")))]
async fn get_events(
    State(service): SharedApiState,
    query: Query<UrlQueryParams>,
    headers: HeaderMap,
) -> HandlerResult {
    let [from_ms, after] = query.extract_rejecting_unknown(["from_ms", "after"])?;
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let wrong = |problem: String| HttpError(StatusCode::BAD_REQUEST, problem);
    let from_ms = from_ms
        .map(|text| text.parse().map_err(|_| wrong(format!("from_ms={text} is not a number"))));
    let from = match (last.or(after), from_ms.transpose()?) {
        (Some(id), _) => service
            .events
            .parse_event_id(id)
            .ok_or_else(|| wrong(format!("{id:?} is not the id of an event")))?,
        (None, Some(at_ms)) => EventStreamStart::Moment(at_ms),
        (None, None) => EventStreamStart::Now,
    };
    Ok(Arc::clone(&service.events).subscribe(from))
}

/// A recording of the last ten minutes, as a file for `kafkarium open`.
#[utoipa::path(get, path = "/recording", operation_id = "recording", responses(
    (status = 200, description = "The recording", content_type = "application/octet-stream"),
    (status = 404, description = "The reason why there is no recording", body = HttpErrorBody),
))]
async fn get_recording(State(service): SharedApiState) -> HandlerResult {
    let file = service.call_api(|api| api.recording_file_bytes()).await?;
    let file = file.map_err(|reason| HttpError(StatusCode::NOT_FOUND, reason))?;
    Ok(([(header::CONTENT_DISPOSITION, "attachment; filename=\"cluster.krec\"")], file)
        .into_response())
}

/// Metrics for Prometheus.
#[utoipa::path(get, path = "/metrics", operation_id = "metrics",
    responses((status = 200, description = "Prometheus' text format", body = String)))]
async fn get_metrics(State(service): SharedApiState) -> HandlerResult {
    let report = service.report(ClusterReportScope::default()).await?;
    let page = {
        let mut watermarks = service.watermarks.lock();
        watermarks.record(&report);
        metrics::render_page(&report, &watermarks)
    };
    Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], page).into_response())
}

/// Whether the program responds.
#[utoipa::path(get, path = "/healthz", operation_id = "healthz", security(),
    responses((status = 200, description = "It responds", body = String)))]
async fn get_healthz() -> &'static str {
    "ok\n"
}

/// Whether a produce request with `acks=all` would succeed.
#[utoipa::path(get, path = "/readyz", operation_id = "readyz", security(), responses(
    (status = 200, description = "The cluster is ready", body = String),
    (status = 503, description = "The reason why the cluster is not ready", body = HttpErrorBody),
))]
async fn get_readyz(State(service): SharedApiState) -> HandlerResult<&'static str> {
    match service.call_api(|api| api.check_ready()).await? {
        Ok(()) => Ok("ok\n"),
        Err(reason) => Err(HttpError(StatusCode::SERVICE_UNAVAILABLE, reason)),
    }
}

#[derive(OpenApi)]
#[openapi(
    info(
        title = "kafkarium",
        description = "A Kafka-compatible cluster that kafkarium hosts or monitors: commands, state, events and metrics.",
    ),
    servers((url = "http://127.0.0.1:9308", description = "The default address of `--http`")),
    security((), ("token" = [])),
    paths(
        post_command, get_status, get_pipelines, get_brokers, get_topics, get_partitions, get_groups, get_ledger, get_events,
        get_recording, get_metrics, get_healthz, get_readyz, records::post_produce, records::post_consume,
    ),
    modifiers(&OpenApiAuthModifier),
)]
struct OpenApiDocument;

/// The endpoints as OpenAPI 3.1 in JSON. Tests compare it with the routes, the rules of OpenAPI,
/// and real responses.
pub static OPENAPI_JSON: LazyLock<String> = LazyLock::new(|| {
    // The descriptions are comments of Rust types, and their readers know JSON.
    OpenApiDocument::openapi()
        .to_pretty_json()
        .expect("the description is JSON")
        .replace("`None`", "`null`")
        + "\n"
});

/// Each endpoint, and its response in a sentence.
pub fn list_endpoints() -> Vec<(String, String)> {
    let description: Value = serde_json::from_str(&OPENAPI_JSON).expect("the description is JSON");
    let paths = description["paths"].as_object().expect("it has paths");
    let of_path = |(path, methods): (&String, &Value)| {
        let methods = methods.as_object().into_iter().flatten();
        let entries = methods.map(|(method, operation)| {
            (
                format!("{} {path}", method.to_uppercase()),
                operation["summary"].as_str().unwrap_or_default().to_owned(),
            )
        });
        entries.collect::<Vec<_>>()
    };
    paths.iter().flat_map(of_path).collect()
}

async fn openapi() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], OPENAPI_JSON.as_str())
}

/// A page with all endpoints, for browsers.
async fn index() -> String {
    let line = |(request, summary): (String, String)| format!("{request:<16} {summary}\n");
    let lines: String = list_endpoints().into_iter().map(line).collect();
    format!("kafkarium over HTTP; /openapi.json describes it.\n\n{lines}")
}

async fn not_found() -> HttpError {
    HttpError(StatusCode::NOT_FOUND, "there is no such page: /openapi.json lists all".to_owned())
}

async fn method_not_allowed(allowed: &str) -> HttpError {
    HttpError(StatusCode::METHOD_NOT_ALLOWED, format!("this page has only {allowed}"))
}

/// Refuses requests without access, and keeps browsers from storing the other responses or guessing
/// their type.
async fn check_access(
    State(guard): State<HttpAccessGuard>,
    request: Request,
    next: Next,
) -> HandlerResult {
    guard.check(request.headers())?;
    let headers =
        [(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    Ok((headers, next.run(request).await).into_response())
}

/// Paths and their handlers, as a list that a test compares with the OpenAPI document.
type Routes = Vec<(&'static str, MethodRouter<Arc<HttpApiState>>)>;

/// Endpoints that need the token, if there is one.
fn guarded_routes() -> Routes {
    vec![
        ("/", get(index)),
        ("/command", post(post_command).fallback(|| method_not_allowed("POST"))),
        ("/produce", post(records::post_produce).fallback(|| method_not_allowed("POST"))),
        ("/consume", post(records::post_consume).fallback(|| method_not_allowed("POST"))),
        ("/status", get(get_status)),
        ("/pipelines", get(get_pipelines)),
        ("/brokers", get(get_brokers)),
        ("/topics", get(get_topics)),
        ("/partitions", get(get_partitions)),
        ("/groups", get(get_groups)),
        ("/ledger", get(get_ledger)),
        ("/events", get(get_events)),
        ("/recording", get(get_recording)),
        ("/metrics", get(get_metrics)),
        ("/openapi.json", get(openapi)),
    ]
}

/// The health checks, which need no token.
fn public_routes() -> Routes {
    vec![("/healthz", get(get_healthz)), ("/readyz", get(get_readyz))]
}

/// All endpoints of a cluster.
pub(super) fn router(state: HttpApiState, guard: HttpAccessGuard) -> Router {
    let state = Arc::new(state);
    let to_router = |routes: Routes| -> Router {
        let router = routes
            .into_iter()
            .fold(Router::new(), |router, (path, handlers)| router.route(path, handlers));
        router
            .method_not_allowed_fallback(|| method_not_allowed("GET,HEAD"))
            .with_state(Arc::clone(&state))
    };
    // The outer router runs the check before the routing, so that a refusal is the same for every
    // path and method.
    Router::new()
        .fallback_service(to_router(guarded_routes()).fallback(not_found))
        .layer(middleware::from_fn_with_state(guard, check_access))
        .merge(to_router(public_routes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_route_is_described_and_no_other() {
        let described: BTreeSet<String> = list_endpoints()
            .into_iter()
            .map(|(request, _)| request.split(' ').nth(1).expect("a path").to_owned())
            .collect();
        let routes =
            guarded_routes().into_iter().chain(public_routes()).map(|(path, _)| path.to_owned());
        let served: BTreeSet<String> =
            routes.filter(|path| !["/", "/openapi.json"].contains(&path.as_str())).collect();
        assert_eq!(described, served);
        let version =
            serde_json::from_str::<Value>(&OPENAPI_JSON).expect("JSON")["info"]["version"].clone();
        assert_eq!(version, env!("CARGO_PKG_VERSION"));
    }
}
