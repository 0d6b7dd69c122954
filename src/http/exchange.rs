//! What both servers need of HTTP beyond `hyper`: routes, the parts of a request that handlers read, and the bodies of
//! responses.
//!
//! Invariants: a path is divided before its parts are decoded, so the name of a subject can contain a slash. The body of
//! a request has a largest size and a time limit. `HEAD` is answered like `GET`; `hyper` leaves out the body.
//!
//! Not here: connections (`server`), and what the endpoints respond (`routes`, `schema_registry`).

use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use hyper::{HeaderMap, Method, StatusCode, header};
use percent_encoding::percent_decode_str;
use serde::Serialize;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

/// The timeout for the body of a request.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) type Response = hyper::Response<ResponseBody>;
/// A response that is being prepared.
pub(super) type ResponseFuture = Pin<Box<dyn Future<Output = Response> + Send>>;
/// The status and the message of an error response.
pub(super) type HttpError = (StatusCode, String);

/// Responds to the requests of a server.
pub(super) trait HttpService: Send + Sync + 'static {
    fn handle(self: Arc<Self>, request: hyper::Request<Incoming>) -> ResponseFuture;
}

/// The body of a response.
pub(super) enum ResponseBody {
    Full(Bytes),
    Stream(Box<dyn BodyStream>),
}

/// A body that has no end, one part after the other.
pub(super) trait BodyStream: Send {
    /// Polls for the next part; `None` ends the body.
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>>;
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let part = match self.get_mut() {
            ResponseBody::Full(bytes) => Poll::Ready(Some(std::mem::take(bytes)).filter(|bytes| !bytes.is_empty())),
            ResponseBody::Stream(parts) => parts.poll_next(context),
        };
        part.map(|part| part.map(|part| Ok(Frame::data(part))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, ResponseBody::Full(bytes) if bytes.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            ResponseBody::Full(bytes) => SizeHint::with_exact(bytes.len() as u64),
            ResponseBody::Stream(_) => SizeHint::default(),
        }
    }
}

/// A response with a body of a media type.
pub(super) fn response(status: StatusCode, media_type: &'static str, body: impl Into<Bytes>) -> Response {
    response_with_body(status, media_type, ResponseBody::Full(body.into()))
}

pub(super) fn response_with_body(status: StatusCode, media_type: &'static str, body: ResponseBody) -> Response {
    let mut response = hyper::Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(media_type));
    response
}

/// A text as a successful response.
pub(super) fn text(body: impl Into<Bytes>) -> Response {
    response(StatusCode::OK, "text/plain; charset=utf-8", body)
}

/// A value as JSON.
pub(super) fn json(status: StatusCode, value: &impl Serialize) -> Response {
    match serde_json::to_vec(value) {
        Ok(body) => response(status, "application/json", body),
        Err(error) => response(StatusCode::INTERNAL_SERVER_ERROR, "text/plain; charset=utf-8", error.to_string()),
    }
}

/// A request, as its handler reads it.
pub(super) struct HttpRequest {
    pub(super) headers: HeaderMap,
    /// The parts of the path that the route leaves open, decoded.
    pub(super) path_params: Vec<String>,
    /// The parameters after the `?`, decoded.
    pub(super) query: Vec<(String, String)>,
    body: Incoming,
}

impl HttpRequest {
    /// The values of the parameters with these names.
    ///
    /// # Errors
    /// If there are others, or one of them twice.
    pub(super) fn query_params<const N: usize>(&self, names: [&str; N]) -> Result<[Option<&str>; N], HttpError> {
        let mut values = [None; N];
        for (name, value) in &self.query {
            let problem = match names.iter().position(|known| known == name) {
                Some(index) if values[index].is_none() => {
                    values[index] = Some(value.as_str());
                    continue;
                }
                Some(_) => format!("the parameter `{name}` is there twice"),
                None => format!("there is no parameter `{name}`: this page has `{}`", names.join("`, `")),
            };
            return Err((StatusCode::BAD_REQUEST, problem));
        }
        Ok(values)
    }

    /// Reads the body.
    ///
    /// # Errors
    /// If it is longer than `length_max` bytes, takes too long, or does not come to its end.
    pub(super) async fn read_body(self, length_max: usize) -> Result<Vec<u8>, HttpError> {
        let mut body = self.body;
        let read = async {
            let mut all = Vec::new();
            while let Some(frame) = std::future::poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
                let frame = frame.map_err(|error| (StatusCode::BAD_REQUEST, format!("the request is cut: {error}")))?;
                // Trailers are ignored.
                let Ok(part) = frame.into_data() else { continue };
                if part.len() > length_max - all.len() {
                    return Err((StatusCode::PAYLOAD_TOO_LARGE, format!("a request has at most {length_max} bytes")));
                }
                all.extend_from_slice(&part);
            }
            Ok(all)
        };
        let late = |_| Err((StatusCode::REQUEST_TIMEOUT, "the request did not come to its end".to_owned()));
        tokio::time::timeout(BODY_TIMEOUT, read).await.unwrap_or_else(late)
    }
}

/// Which handler responds to which requests.
pub(super) struct Route<S> {
    /// `{}` stands for any part that is not empty: `/subjects/{}/versions`.
    pub(super) path: &'static str,
    method: Method,
    handler: Box<dyn Fn(Arc<S>, HttpRequest) -> ResponseFuture + Send + Sync>,
}

impl<S> Route<S> {
    pub(super) fn new<F: Future<Output = Response> + Send + 'static>(
        method: Method,
        path: &'static str,
        handler: impl Fn(Arc<S>, HttpRequest) -> F + Send + Sync + 'static,
    ) -> Route<S> {
        Route { path, method, handler: Box::new(move |service, request| Box::pin(handler(service, request))) }
    }
}

/// Why no handler responds to a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RouteError {
    /// There is no such path.
    NotFound,
    /// The path has only these methods.
    MethodNotAllowed(String),
    /// A part of the path is no text.
    InvalidUtf8,
}

/// The parts of a path that a route leaves open; `None` if it is not the route's.
fn match_path<'p>(route: &str, path: &'p str) -> Option<Vec<&'p str>> {
    let (mut path_params, mut given) = (Vec::new(), path.split('/'));
    for expected in route.split('/') {
        match given.next()? {
            part if expected == "{}" && !part.is_empty() => path_params.push(part),
            part if expected == part => {}
            _ => return None,
        }
    }
    given.next().is_none().then_some(path_params)
}

/// The route of a request, and the open parts of its path.
fn find_route<'r, S>(
    routes: &'r [Route<S>],
    method: &Method,
    path: &str,
) -> Result<(&'r Route<S>, Vec<String>), RouteError> {
    let method = if method == Method::HEAD { &Method::GET } else { method };
    let mut allowed = String::new();
    for route in routes {
        let Some(path_params) = match_path(route.path, path) else { continue };
        if route.method == method {
            let text = |part: &str| percent_decode_str(part).decode_utf8().map(|text| text.into_owned());
            let path_params =
                path_params.into_iter().map(text).collect::<Result<_, _>>().map_err(|_| RouteError::InvalidUtf8)?;
            return Ok((route, path_params));
        }
        let comma = if allowed.is_empty() { "" } else { "," };
        let name = if route.method == Method::GET { "GET,HEAD" } else { route.method.as_str() };
        allowed.extend([comma, name]);
    }
    Err(if allowed.is_empty() { RouteError::NotFound } else { RouteError::MethodNotAllowed(allowed) })
}

/// The parameters after the `?` (`application/x-www-form-urlencoded`).
fn parse_query(query: &str) -> Vec<(String, String)> {
    let text = |part: &str| percent_decode_str(&part.replace('+', " ")).decode_utf8_lossy().into_owned();
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .map(|(name, value)| (text(name), text(value)))
        .collect()
}

/// Passes a request to its handler.
///
/// # Errors
/// If it has none.
pub(super) async fn dispatch<S>(
    routes: &[Route<S>],
    service: Arc<S>,
    request: hyper::Request<Incoming>,
) -> Result<Response, RouteError> {
    let (head, body) = request.into_parts();
    let (route, path_params) = find_route(routes, &head.method, head.uri.path())?;
    let query = parse_query(head.uri.query().unwrap_or_default());
    Ok((route.handler)(service, HttpRequest { headers: head.headers, path_params, query, body }).await)
}

/// Adds the methods of a path to the response that refuses another one.
pub(super) fn with_allow_header(mut response: Response, methods: &str) -> Response {
    let methods = header::HeaderValue::from_str(methods).expect("names of methods");
    response.headers_mut().insert(header::ALLOW, methods);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_goes_to_the_route_of_its_path_and_method() {
        let route = |method, path| Route::<()>::new(method, path, |_, _| async { text("") });
        let routes = [
            route(Method::GET, "/subjects"),
            route(Method::GET, "/subjects/{}/versions/{}"),
            route(Method::DELETE, "/subjects/{}/versions/{}"),
        ];
        let found = |method, path| {
            find_route(&routes, &method, path).map(|(route, path_params)| (route.path, path_params.join(" ")))
        };
        assert_eq!(found(Method::HEAD, "/subjects"), Ok(("/subjects", String::new())));
        let version = Ok(("/subjects/{}/versions/{}", "a/b ß 1".to_owned()));
        assert_eq!(found(Method::DELETE, "/subjects/a%2Fb%20%C3%9F/versions/1"), version);
        for path in ["/", "/subjects/", "/Subjects", "/subjects/a/versions", "/subjects//versions/1", "//subjects", ""]
        {
            assert_eq!(found(Method::GET, path), Err(RouteError::NotFound), "{path}");
        }
        assert_eq!(found(Method::GET, "/subjects/%FF/versions/1"), Err(RouteError::InvalidUtf8));
        assert_eq!(
            found(Method::PUT, "/subjects/a/versions/1"),
            Err(RouteError::MethodNotAllowed("GET,HEAD,DELETE".to_owned()))
        );
    }

    #[test]
    fn parameters_are_decoded() {
        let pairs = |query| parse_query(query).into_iter().map(|(name, value)| format!("{name}={value}")).collect();
        for (query, expected) in [
            ("", &[][..]),
            ("topic=a+b%20c%2B&x", &["topic=a b c+", "x="]),
            ("&a=b=c&=&%zz=%zz", &["a=b=c", "=", "%zz=%zz"]),
            ("%C3%9F=%FF", &["ß=\u{fffd}"]),
        ] {
            let found: Vec<String> = pairs(query);
            assert_eq!(found, expected, "{query}");
        }
    }
}
