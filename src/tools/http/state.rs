//! The state that the handlers of the HTTP API share, and their queries of the cluster.

use super::events::EventBroadcaster;
use super::lag::WatermarkHistory;
use super::request::HttpError;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use kafkarium_view::cluster_api::{ClusterApi, ClusterReport, ClusterReportScope};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot};

/// The timeout for queries of the cluster's state.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// A request that waits for a cluster report of some scope.
pub(super) type ReportRequest = (ClusterReportScope, oneshot::Sender<Arc<ClusterReport>>);

/// The state of all handlers.
pub(super) struct HttpApiState {
    pub(super) api: Arc<dyn ClusterApi>,
    /// Whether only clients with the token get as far as a handler.
    pub(super) has_token: bool,
    pub(super) events: Arc<EventBroadcaster>,
    pub(super) commands: Arc<Semaphore>,
    pub(super) report_requests: mpsc::Sender<ReportRequest>,
    pub(super) watermarks: Mutex<WatermarkHistory>,
}

pub(super) type HandlerResult<T = Response> = Result<T, HttpError>;
pub(super) type SharedApiState = State<Arc<HttpApiState>>;

fn unavailable_error<E>(_: E) -> HttpError {
    HttpError(StatusCode::SERVICE_UNAVAILABLE, "the cluster's state is not available".to_owned())
}

impl HttpApiState {
    /// Returns a report that began after this call.
    pub(super) async fn report(
        &self,
        scope: ClusterReportScope,
    ) -> HandlerResult<Arc<ClusterReport>> {
        let (sender, receiver) = oneshot::channel();
        self.report_requests.try_send((scope, sender)).map_err(unavailable_error)?;
        tokio::time::timeout(QUERY_TIMEOUT, receiver)
            .await
            .map_err(unavailable_error)?
            .map_err(unavailable_error)
    }

    /// Runs something that may wait for brokers.
    pub(super) async fn call_api<T: Send + 'static>(
        &self,
        call: impl FnOnce(&dyn ClusterApi) -> T + Send + 'static,
    ) -> HandlerResult<T> {
        let api = Arc::clone(&self.api);
        let task = tokio::task::spawn_blocking(move || call(&*api));
        tokio::time::timeout(QUERY_TIMEOUT, task)
            .await
            .map_err(unavailable_error)?
            .map_err(unavailable_error)
    }
}
