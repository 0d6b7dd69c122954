//! The endpoints and their description.
//!
//! Invariant: `openapi.json` describes every response. `tests/it/openapi.rs` checks it against OpenAPI and against real
//! responses.
//!
//! Not here: connections (`server`), access control (`guard`), metrics (`metrics`).

use super::command;
use super::events::{EventHub, StreamStart};
use super::exchange::{
    HttpError, HttpRequest, HttpService, Response, ResponseBody, ResponseFuture, Route, RouteError, dispatch, json,
    response, response_with_body, text, with_allow_header,
};
use super::guard::AccessGuard;
use super::lag::WatermarkHistory;
use super::metrics;
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::{Method, StatusCode};
use kafkarium_command::{Command, PipelineRecordsArgs, Reply};
use kafkarium_observer::cluster_api::{ClusterApi, ClusterReport, NameFilter, ReportScope, TopicLedger};
use kafkarium_observer::view::LedgerView;
use serde::Serialize;
use serde_json::Value;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};

/// The timeout for queries of the cluster's state.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// A request that waits for a cluster report of some scope.
pub(super) type ReportRequest = (ReportScope, oneshot::Sender<Arc<ClusterReport>>);

/// The state of all handlers.
pub(super) struct ApiState {
    pub(super) api: Arc<dyn ClusterApi>,
    pub(super) guard: AccessGuard,
    pub(super) events: Arc<EventHub>,
    pub(super) commands: Arc<Semaphore>,
    pub(super) report_requests: mpsc::Sender<ReportRequest>,
    pub(super) watermarks: Mutex<WatermarkHistory>,
}

/// The body of an error.
#[derive(Debug, Serialize)]
struct ErrorBody {
    /// In a sentence.
    error: String,
}

/// A refusal as a response.
fn error_response((status, error): HttpError) -> Response {
    json(status, &ErrorBody { error })
}

type HandlerResult<T = Response> = Result<T, HttpError>;
type SharedState = Arc<ApiState>;

/// A successful response in JSON.
fn json_ok(value: &impl Serialize) -> HandlerResult {
    Ok(json(StatusCode::OK, value))
}

fn unavailable_error<E>(_: E) -> HttpError {
    (StatusCode::SERVICE_UNAVAILABLE, "the cluster does not say how it is".to_owned())
}

impl ApiState {
    /// Returns a report that began after this call.
    async fn report(&self, scope: ReportScope) -> HandlerResult<Arc<ClusterReport>> {
        let (sender, receiver) = oneshot::channel();
        self.report_requests.try_send((scope, sender)).map_err(unavailable_error)?;
        tokio::time::timeout(QUERY_TIMEOUT, receiver).await.map_err(unavailable_error)?.map_err(unavailable_error)
    }

    /// Runs something that may wait for brokers.
    async fn call_api<T: Send + 'static>(
        &self,
        call: impl FnOnce(&dyn ClusterApi) -> T + Send + 'static,
    ) -> HandlerResult<T> {
        let api = Arc::clone(&self.api);
        let task = tokio::task::spawn_blocking(move || call(&*api));
        tokio::time::timeout(QUERY_TIMEOUT, task).await.map_err(unavailable_error)?.map_err(unavailable_error)
    }
}

/// Runs a command of the command language, and answers when it has ended.
///
/// The response is the output of `kafkarium ctl --output json`; `ok` and `exit_code` show whether the command
/// succeeded.
async fn command(service: SharedState, request: HttpRequest) -> HandlerResult {
    json_ok(&command::run(Arc::clone(&service.api), &service.commands, request).await?)
}

/// How the cluster is: its brokers, partitions, faults and records.
///
/// The same as the `data` of the command `status`.
async fn status(service: SharedState, _: HttpRequest) -> HandlerResult {
    reply_data(service.call_api(|api| api.execute(Command::Status)).await?)
}

fn reply_data(reply: Reply) -> HandlerResult {
    match reply {
        Reply::Done { data, .. } => json_ok(&data),
        Reply::Failed { reason, .. } => Err((StatusCode::SERVICE_UNAVAILABLE, reason)),
    }
}

/// Which applications write and read which topics, and how much.
///
/// The same as the `data` of the command `pipelines`.
async fn pipelines(service: SharedState, _: HttpRequest) -> HandlerResult {
    let command = Command::Pipelines { name: None, tapping: PipelineRecordsArgs::default() };
    reply_data(service.call_api(|api| api.execute(command)).await?)
}

/// All brokers, by id.
async fn brokers(service: SharedState, _: HttpRequest) -> HandlerResult {
    json_ok(&service.report(ReportScope::BROKERS).await?.brokers)
}

/// All topics, by name.
async fn topics(service: SharedState, _: HttpRequest) -> HandlerResult {
    json_ok(&service.report(partition_scope(None)).await?.topics())
}

/// The partitions of one topic, or of all, and no groups.
fn partition_scope(topic: Option<&str>) -> ReportScope {
    ReportScope { partitions: choice_of(topic), groups: NameFilter::None }
}

fn choice_of(name: Option<&str>) -> NameFilter {
    name.map_or(NameFilter::All, |name| NameFilter::One(name.to_owned()))
}

/// All partitions with their replicas, by name.
async fn partitions(service: SharedState, request: HttpRequest) -> HandlerResult {
    let [topic] = request.query_params(["topic"])?;
    json_ok(&service.report(partition_scope(topic)).await?.partitions)
}

/// All consumer groups with their members and offsets, by name.
async fn groups(service: SharedState, request: HttpRequest) -> HandlerResult {
    let [group] = request.query_params(["group"])?;
    json_ok(&service.report(ReportScope { partitions: NameFilter::None, groups: choice_of(group) }).await?.groups)
}

/// What became of acknowledged records.
#[derive(Debug, Serialize)]
struct LedgerResponse {
    /// Records that were acknowledged to any producer; `null` for attached and simulated clusters, where this is
    /// unknown
    acked: Option<u64>,
    /// Of those, records that can no longer be read though neither retention nor compaction took them
    lost: Option<u64>,
    /// Of those, records that could not be checked: their partition has no leader, or there are too many
    unchecked: Option<u64>,
    /// The same by topic
    topics: Option<Vec<TopicLedger>>,
    /// The records that the program itself writes, each followed to its reader; `null` if it wrote none
    own: Option<LedgerView>,
}

/// The records that were acknowledged to any producer, and how many of them are lost.
async fn ledger(service: SharedState, request: HttpRequest) -> HandlerResult {
    let [topic] = request.query_params(["topic"])?;
    let own = service.report(ReportScope::BROKERS).await?.ledger;
    let topics = service.call_api(|api| api.ledger()).await?;
    let is_wanted = |one: &TopicLedger| topic.is_none_or(|topic| topic == one.topic);
    let topics = topics.map(|topics| topics.into_iter().filter(is_wanted).collect::<Vec<_>>());
    let sum = |of: fn(&TopicLedger) -> u64| topics.as_ref().map(|topics| topics.iter().map(of).sum());
    let (acked, lost, unchecked) = (sum(|one| one.acked), sum(|one| one.lost), sum(|one| one.unchecked));
    json_ok(&LedgerResponse { acked, lost, unchecked, topics, own })
}

/// Events as they occur (server-sent events): the JSON objects that `serve` prints, one for each event.
///
/// `{"event":"gap"}` means that events are missing; `missed` has their number if it is known.
///
/// `from_ms` starts with the events since this moment, in milliseconds of the cluster's time. `after` starts after the
/// event with this id, as the header `Last-Event-ID` does.
async fn events(service: SharedState, request: HttpRequest) -> HandlerResult {
    let [from_ms, after] = request.query_params(["from_ms", "after"])?;
    let last = request.headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let wrong = |problem: String| (StatusCode::BAD_REQUEST, problem);
    let from_ms = from_ms.map(|text| text.parse().map_err(|_| wrong(format!("from_ms={text} is no number"))));
    let from = match (last.or(after), from_ms.transpose()?) {
        (Some(id), _) => service.events.parse_id(id).ok_or_else(|| wrong(format!("{id:?} is no event's id")))?,
        (None, Some(at_ms)) => StreamStart::Moment(at_ms),
        (None, None) => StreamStart::Now,
    };
    let events = Arc::clone(&service.events).subscribe(from);
    Ok(response_with_body(StatusCode::OK, "text/event-stream", ResponseBody::Stream(Box::new(events))))
}

/// What was seen of the cluster in the last ten minutes, as a file that `kafkarium open` shows.
async fn recording(service: SharedState, _: HttpRequest) -> HandlerResult {
    let file = service.call_api(|api| api.recording()).await?.map_err(|reason| (StatusCode::NOT_FOUND, reason))?;
    let mut response = response(StatusCode::OK, "application/octet-stream", file);
    let name = HeaderValue::from_static("attachment; filename=\"cluster.krec\"");
    response.headers_mut().insert(header::CONTENT_DISPOSITION, name);
    Ok(response)
}

/// Metrics for Prometheus.
async fn metrics(service: SharedState, _: HttpRequest) -> HandlerResult {
    let report = service.report(ReportScope::default()).await?;
    let page = {
        let mut watermarks = service.watermarks.lock().unwrap_or_else(PoisonError::into_inner);
        watermarks.record(&report);
        metrics::render_page(&report, &watermarks)
    };
    Ok(response(StatusCode::OK, "text/plain; version=0.0.4; charset=utf-8", page))
}

/// Whether the program answers.
async fn healthz(_: SharedState, _: HttpRequest) -> HandlerResult {
    Ok(text("ok\n"))
}

/// Whether a produce with `acks=all` would succeed.
async fn readyz(service: SharedState, _: HttpRequest) -> HandlerResult {
    match service.call_api(|api| api.check_ready()).await? {
        Ok(()) => Ok(text("ok\n")),
        Err(reason) => Err((StatusCode::SERVICE_UNAVAILABLE, reason)),
    }
}

/// The endpoints as OpenAPI 3.1 in JSON. Tests compare it with [`guarded_routes`] and [`public_routes`], the rules of
/// OpenAPI, and real responses.
pub const OPENAPI_JSON: &str = include_str!("openapi.json");

/// Each endpoint, and its response in a sentence.
pub fn list_endpoints() -> Vec<(String, String)> {
    let description: Value = serde_json::from_str(OPENAPI_JSON).expect("the description is JSON");
    let paths = description["paths"].as_object().expect("it has paths");
    let of_path = |(path, methods): (&String, &Value)| {
        let methods = methods.as_object().into_iter().flatten();
        let entries = methods.map(|(method, operation)| {
            (format!("{} {path}", method.to_uppercase()), operation["summary"].as_str().unwrap_or_default().to_owned())
        });
        entries.collect::<Vec<_>>()
    };
    paths.iter().flat_map(of_path).collect()
}

async fn openapi(_: SharedState, _: HttpRequest) -> HandlerResult {
    Ok(response(StatusCode::OK, "application/json", OPENAPI_JSON))
}

/// A page with all endpoints, for browsers.
async fn index(_: SharedState, _: HttpRequest) -> HandlerResult {
    let line = |(request, summary): (String, String)| format!("{request:<16} {summary}\n");
    let lines: String = list_endpoints().into_iter().map(line).collect();
    Ok(text(format!("kafkarium over HTTP; /openapi.json describes it.\n\n{lines}")))
}

/// The response to a request that no handler responds to.
fn route_error_response(reason: RouteError) -> Response {
    match reason {
        RouteError::MethodNotAllowed(methods) => with_allow_header(
            error_response((StatusCode::METHOD_NOT_ALLOWED, format!("this page has only {methods}"))),
            &methods,
        ),
        RouteError::NotFound | RouteError::InvalidUtf8 => {
            error_response((StatusCode::NOT_FOUND, "there is no such page: /openapi.json lists all".to_owned()))
        }
    }
}

type Routes = Vec<Route<ApiState>>;

fn route<F: Future<Output = HandlerResult> + Send + 'static>(
    method: Method,
    path: &'static str,
    handler: fn(SharedState, HttpRequest) -> F,
) -> Route<ApiState> {
    Route::new(method, path, move |service, request| {
        let result = handler(service, request);
        async { result.await.unwrap_or_else(error_response) }
    })
}

/// Endpoints that need the token, if there is one.
fn guarded_routes() -> Routes {
    vec![
        route(Method::GET, "/", index),
        route(Method::POST, "/command", command),
        route(Method::GET, "/status", status),
        route(Method::GET, "/pipelines", pipelines),
        route(Method::GET, "/brokers", brokers),
        route(Method::GET, "/topics", topics),
        route(Method::GET, "/partitions", partitions),
        route(Method::GET, "/groups", groups),
        route(Method::GET, "/ledger", ledger),
        route(Method::GET, "/events", events),
        route(Method::GET, "/recording", recording),
        route(Method::GET, "/metrics", metrics),
        route(Method::GET, "/openapi.json", openapi),
    ]
}

/// The health checks, which need no token.
fn public_routes() -> Routes {
    vec![route(Method::GET, "/healthz", healthz), route(Method::GET, "/readyz", readyz)]
}

/// All endpoints of a cluster.
pub(super) struct ClusterService {
    service: Arc<ApiState>,
    guarded_routes: Routes,
    public_routes: Routes,
}

impl ClusterService {
    pub(super) fn new(service: ApiState) -> ClusterService {
        ClusterService { service: Arc::new(service), guarded_routes: guarded_routes(), public_routes: public_routes() }
    }
}

impl HttpService for ClusterService {
    fn handle(self: Arc<Self>, request: hyper::Request<Incoming>) -> ResponseFuture {
        Box::pin(async move {
            let service = Arc::clone(&self.service);
            if self.public_routes.iter().any(|route| route.path == request.uri().path()) {
                return dispatch(&self.public_routes, service, request).await.unwrap_or_else(route_error_response);
            }
            if let Err(error) = service.guard.check(request.headers()) {
                return error_response(error);
            }
            let mut response =
                dispatch(&self.guarded_routes, service, request).await.unwrap_or_else(route_error_response);
            let headers = response.headers_mut();
            headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
            headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
            response
        })
    }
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
        let routes = guarded_routes().into_iter().chain(public_routes()).map(|route| route.path.to_owned());
        let served: BTreeSet<String> = routes.filter(|path| !["/", "/openapi.json"].contains(&path.as_str())).collect();
        assert_eq!(described, served);
        let version = serde_json::from_str::<Value>(OPENAPI_JSON).expect("JSON")["info"]["version"].clone();
        assert_eq!(version, env!("CARGO_PKG_VERSION"));
    }
}
