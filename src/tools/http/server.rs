//! The HTTP server: a thread that accepts and serves connections until the [`HttpServer`] is
//! dropped.
//!
//! Invariants: connections above the limit get no response. The head of a request has to arrive
//! within [`HEAD_TIMEOUT`], so that silent clients do not use up connections. The end of a
//! connection does not affect others. `axum::serve` has neither these limits nor TLS, so this
//! module gives the connections to `hyper` itself.
//!
//! Not here: the responses (`routes`).

use super::command::CONCURRENT_COMMANDS_MAX;
use super::events::EventBroadcaster;
use super::guard::HttpAccessGuard;
use super::routes;
use super::schema_registry;
use super::state::{HttpApiState, ReportRequest};
use axum::Router;
use futures_util::future::join_all;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use kafkarium_client::secret::Secret;
use kafkarium_schemas::registry::SchemaRegistry;
use kafkarium_view::cluster_api::ClusterApi;
use rustls::ServerConfig;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::Runtime;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_rustls::TlsAcceptor;

/// The timeout for a request's head, also on an idle connection, and for the TLS handshake.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest head, bytes.
const HEAD_MAX: usize = 16 << 10;
/// The most requests that wait for a report.
const REPORT_REQUESTS_MAX: usize = 4_096;
/// The most connections of a schema registry: clients request each schema once.
const REGISTRY_CONNECTIONS_MAX: usize = 512;
/// The most requests that wait for a schema registry's topic.
const REGISTRY_THREADS_MAX: usize = 32;
/// The pause after an error of `accept`, so that files can be closed.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// Serves until it is dropped.
pub struct HttpServer {
    scheme: &'static str,
    address: SocketAddr,
    /// Dropped to stop the server.
    shutdown: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl HttpServer {
    /// Serves a cluster. Clients need the `token`; without one only clients on this machine have
    /// access. With `tls` clients use HTTPS. The URL has the address of the first listener.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn start(
        listeners: Vec<TcpListener>,
        tls: Option<Arc<ServerConfig>>,
        token: Option<&Secret>,
        api: Arc<dyn ClusterApi>,
    ) -> io::Result<HttpServer> {
        let runtime = build_runtime(CONCURRENT_COMMANDS_MAX + 8)?;
        let (report_requests, requests) = mpsc::channel(REPORT_REQUESTS_MAX);
        let events = Arc::new(EventBroadcaster::default());
        runtime.spawn(Arc::clone(&events).poll_cluster(Arc::clone(&api)));
        runtime.spawn(serve_report_requests(Arc::clone(&api), requests));

        let connections_max = api.max_connections();
        let commands = Arc::new(Semaphore::new(CONCURRENT_COMMANDS_MAX));
        let cluster = Arc::clone(&api);
        let state = HttpApiState {
            api,
            has_token: token.is_some(),
            events,
            commands,
            report_requests,
            watermarks: Default::default(),
        };
        let router = routes::router(state, HttpAccessGuard::new(token));

        let server = HttpServer::spawn(runtime, listeners, tls, router, connections_max)?;
        cluster.set_http_url(&server.url());
        Ok(server)
    }

    /// Serves a schema registry. `tls` and `token` are the same as for a cluster.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn start_registry(
        listeners: Vec<TcpListener>,
        tls: Option<Arc<ServerConfig>>,
        token: Option<&Secret>,
        registry: Arc<SchemaRegistry>,
    ) -> io::Result<HttpServer> {
        let router = schema_registry::router(registry, HttpAccessGuard::new(token));
        HttpServer::spawn(
            build_runtime(REGISTRY_THREADS_MAX)?,
            listeners,
            tls,
            router,
            REGISTRY_CONNECTIONS_MAX,
        )
    }

    /// Starts the thread that serves a router on the listeners.
    fn spawn(
        runtime: Runtime,
        listeners: Vec<TcpListener>,
        tls: Option<Arc<ServerConfig>>,
        router: Router,
        connections_max: usize,
    ) -> io::Result<HttpServer> {
        listeners.iter().try_for_each(|listener| listener.set_nonblocking(true))?;
        let address = listeners.first().ok_or(io::ErrorKind::InvalidInput)?.local_addr()?;
        let (shutdown, shutdown_receiver) = oneshot::channel::<()>();
        let scheme = if tls.is_some() { "https" } else { "http" };

        let acceptor = HttpAcceptor {
            router,
            tls: tls.map(TlsAcceptor::from),
            permits: Arc::new(Semaphore::new(connections_max)),
        };
        let thread = std::thread::Builder::new()
            .name("http".to_owned())
            .spawn(move || serve(runtime, listeners, &acceptor, shutdown_receiver))?;
        Ok(HttpServer { scheme, address, shutdown: Some(shutdown), thread: Some(thread) })
    }

    /// The URL: `http://127.0.0.1:9308`. If the server listens on all addresses, it has this
    /// machine's name.
    pub fn url(&self) -> String {
        let ip = self.address.ip();
        let here = match ip {
            std::net::IpAddr::V4(_) => std::net::Ipv4Addr::LOCALHOST.into(),
            std::net::IpAddr::V6(_) => std::net::Ipv6Addr::LOCALHOST.into(),
        };
        let ip = if ip.is_unspecified() { here } else { ip };
        format!("{}://{}", self.scheme, SocketAddr::new(ip, self.address.port()))
    }
}

impl Drop for HttpServer {
    fn drop(&mut self) {
        drop(self.shutdown.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// One thread serves requests. Work that waits for brokers has up to `waiting` other threads.
fn build_runtime(waiting: usize) -> io::Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .max_blocking_threads(waiting)
        .thread_name("http")
        .enable_all()
        .build()
}

/// The state that new connections need.
struct HttpAcceptor {
    router: Router,
    /// `None`: without encryption.
    tls: Option<TlsAcceptor>,
    permits: Arc<Semaphore>,
}

fn serve(
    runtime: Runtime,
    listeners: Vec<TcpListener>,
    acceptor: &HttpAcceptor,
    shutdown_receiver: oneshot::Receiver<()>,
) {
    runtime.block_on(async {
        let accepting =
            listeners.into_iter().map(|listener| accept_connections(listener, acceptor));
        tokio::select! {
            _ = join_all(accepting) => {}
            _ = shutdown_receiver => {}
        }
    });
    // Commands that still run are abandoned: their cluster stops.
    runtime.shutdown_background();
}

/// Serves each new connection in a task, and closes those above the limit at once.
async fn accept_connections(listener: TcpListener, acceptor: &HttpAcceptor) {
    let Ok(listener) = tokio::net::TcpListener::from_std(listener) else { return };
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // One connection failed, or too many files are open: retrying at once would keep a core
            // busy.
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            continue;
        };

        let Ok(permit) = Arc::clone(&acceptor.permits).try_acquire_owned() else { continue };
        let router = acceptor.router.clone();
        let tls = acceptor.tls.clone();
        tokio::spawn(async move {
            let _permit = permit;
            let _ = stream.set_nodelay(true);
            match tls {
                None => serve_connection(stream, router).await,
                Some(tls) => {
                    if let Ok(Ok(stream)) =
                        tokio::time::timeout(HEAD_TIMEOUT, tls.accept(stream)).await
                    {
                        serve_connection(stream, router).await;
                    }
                }
            }
        });
    }
}

/// Answers a connection's requests until one side ends it.
async fn serve_connection(stream: impl AsyncRead + AsyncWrite + Unpin + 'static, router: Router) {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(HEAD_MAX);
    // The peer sees the end of its connection anyway.
    let _ = http.serve_connection(TokioIo::new(stream), TowerToHyperService::new(router)).await;
}

/// Builds a report for waiting requests. Those of the same scope that came before it share it.
async fn serve_report_requests(
    api: Arc<dyn ClusterApi>,
    mut requests: mpsc::Receiver<ReportRequest>,
) {
    let mut waiting = Vec::new();
    while requests.recv_many(&mut waiting, REPORT_REQUESTS_MAX).await > 0 {
        while let Some((scope, _)) = waiting.first() {
            let api = Arc::clone(&api);
            let scope = scope.clone();
            let same = waiting.extract_if(.., |(requested, _)| *requested == scope);
            let same: Vec<_> = same.map(|(_, sender)| sender).collect();

            // After a panic waiting requests get no response, and the next one starts a new thread.
            if let Ok(report) =
                tokio::task::spawn_blocking(move || Arc::new(api.report(&scope))).await
            {
                for sender in same {
                    let _ = sender.send(Arc::clone(&report));
                }
            }
        }
    }
}
