//! The tables of endpoints and metrics in `docs/reference/http.md`.
//!
//! Not here: the texts, which are beside the endpoints (`http`).

use kafkarium_http::list_endpoints;
use kafkarium_http::metrics::METRICS;
use std::fmt::Write as _;

/// The table of endpoints.
pub(crate) fn endpoints_table() -> String {
    let mut text = "| request | answer |\n|---|---|\n".to_owned();
    for (request, summary) in list_endpoints() {
        // Writing into a string cannot fail.
        let _ = writeln!(text, "| `{request}` | {summary} |");
    }
    text
}

/// Every metric.
pub(crate) fn metrics_table() -> String {
    let mut text = "| metric | labels | what it says |\n|---|---|---|\n".to_owned();
    for metric in METRICS {
        let labels =
            metric.labels.iter().map(|label| format!("`{label}`")).collect::<Vec<_>>().join(", ");
        let _ = writeln!(text, "| `{}` | {labels} | {} |", metric.name, metric.help);
    }
    text
}
