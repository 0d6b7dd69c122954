//! What both servers read from a request, and the error with which they refuse it.
//!
//! Invariant: the body of a request has a largest size and a time limit.
//!
//! Not here: connections (`server`), and what the endpoints respond (`routes`, `schema_registry`).

use axum::Json;
use axum::body::{Bytes, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use http_body_util::LengthLimitError;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// The timeout for the body of a request.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// The status and the message of an error response.
#[derive(Debug)]
pub(super) struct HttpError(pub(super) StatusCode, pub(super) String);

/// The body of an error.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Problem)]
pub(super) struct HttpErrorBody {
    /// The reason as a sentence.
    error: String,
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        (self.0, Json(HttpErrorBody { error: self.1 })).into_response()
    }
}

/// The parameters after the `?`, decoded. They stay pairs: the registry accepts a name twice, and
/// the API's errors list the names that a page has.
#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct UrlQueryParams(Vec<(String, String)>);

impl UrlQueryParams {
    /// The values of the parameters with this name.
    pub(super) fn values(&self, name: &str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    /// The values of the parameters with these names.
    ///
    /// # Errors
    /// If there are others, or one of them twice.
    pub(super) fn extract_rejecting_unknown<const N: usize>(
        &self,
        names: [&str; N],
    ) -> Result<[Option<&str>; N], HttpError> {
        let mut values = [None; N];
        for (name, value) in &self.0 {
            let problem = match names.iter().position(|known| known == name) {
                Some(index) if values[index].is_none() => {
                    values[index] = Some(value.as_str());
                    continue;
                }
                Some(_) => format!("the parameter `{name}` is there twice"),
                None => format!(
                    "there is no parameter `{name}`: this page has `{}`",
                    names.join("`, `")
                ),
            };
            return Err(HttpError(StatusCode::BAD_REQUEST, problem));
        }
        Ok(values)
    }
}

/// Reads the body.
///
/// # Errors
/// If it is longer than `length_max` bytes, takes too long, or does not come to its end.
pub(super) async fn read_body(request: Request, length_max: usize) -> Result<Bytes, HttpError> {
    let timed_out = |_| {
        HttpError(StatusCode::REQUEST_TIMEOUT, "the request did not come to its end".to_owned())
    };
    let body = tokio::time::timeout(BODY_TIMEOUT, to_bytes(request.into_body(), length_max))
        .await
        .map_err(timed_out)?;
    body.map_err(|error| match error.into_inner() {
        error if error.is::<LengthLimitError>() => HttpError(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!("a request has at most {length_max} bytes"),
        ),
        error => HttpError(StatusCode::BAD_REQUEST, format!("the request is cut: {error}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::extract::Query;

    #[test]
    fn parameters_are_decoded() {
        for (query, expected) in [
            ("", &[][..]),
            ("topic=a+b%20c%2B&x", &["topic=a b c+", "x="]),
            ("&a=b=c&=&%zz=%zz", &["a=b=c", "=", "%zz=%zz"]),
            ("%C3%9F=%FF", &["ß=\u{fffd}"]),
        ] {
            let uri = format!("/?{query}").parse().expect("a URI");
            let Query(UrlQueryParams(pairs)) =
                Query::try_from_uri(&uri).expect("every query has pairs");
            let found: Vec<String> =
                pairs.iter().map(|(name, value)| format!("{name}={value}")).collect();
            assert_eq!(found, expected, "{query}");
        }
    }
}
