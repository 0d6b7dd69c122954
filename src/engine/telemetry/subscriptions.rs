//! Subscriptions of client metrics: the configurations of CLIENT_METRICS resources
//! (`ClientMetricsConfigs`), and their meaning for a client.
//!
//! The subscription [`BUILT_IN_SUBSCRIPTION`] always exists, and requests the metrics that the
//! console shows. Its settings can be changed like any others; with an empty list of `metrics` it
//! requests nothing.

use crate::controller::image::MetadataImage;
use crate::controller::record::ConfigResource;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table::{self, split_list};
use kafkarium_base::pattern;
use kafkarium_protocol::telemetry;
use std::collections::{BTreeMap, BTreeSet};

/// The subscription that is there from the start.
pub(crate) const BUILT_IN_SUBSCRIPTION: &str = "kafkarium";
/// How often clients push for it, in milliseconds.
const BUILT_IN_INTERVAL_MS: u64 = 10_000;
/// Requests all metrics (`ALL_SUBSCRIBED_METRICS_CONFIG`).
const ALL_METRICS: &str = "*";
/// The attributes that a pattern can match.
const ATTRIBUTES: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// The value of a subscription's setting: its own, or the default.
pub(crate) fn config_value(image: &MetadataImage, subscription: &str, key: &str) -> String {
    let own = image.config_override(&ConfigResource::ClientMetrics(subscription.to_owned()), key);
    let built_in = || match key {
        "metrics" if subscription == BUILT_IN_SUBSCRIPTION => {
            telemetry::requested_metric_names().collect::<Vec<_>>().join(",")
        }
        "interval.ms" if subscription == BUILT_IN_SUBSCRIPTION => BUILT_IN_INTERVAL_MS.to_string(),
        _ => config_table::find_config_def(ConfigScope::ClientMetrics, key)
            .and_then(|def| def.default)
            .unwrap_or_default()
            .to_owned(),
    };
    own.map_or_else(built_in, str::to_owned)
}

/// All subscriptions, by name.
pub(crate) fn subscription_names(image: &MetadataImage) -> BTreeSet<String> {
    let set = image.configs.keys().filter_map(|resource| match resource {
        ConfigResource::ClientMetrics(name) => Some(name.clone()),
        _ => None,
    });
    set.chain([BUILT_IN_SUBSCRIPTION.to_owned()]).collect()
}

/// Whether a subscription may have these settings.
///
/// # Errors
/// Kafka's error message if not.
pub(crate) fn validate(values: &BTreeMap<String, String>) -> Result<(), String> {
    for (name, config_value) in values {
        let Some(def) = config_table::find_config_def(ConfigScope::ClientMetrics, name) else {
            return Err(format!("Unknown client metrics configuration: {name}"));
        };
        def.validate(config_value)?;
        if name == "match" {
            split_list(config_value).try_for_each(|part| parse_match_pattern(part).map(drop))?;
        }
    }
    Ok(())
}

/// The attribute and the expression of a part of `match`.
fn parse_match_pattern(part: &str) -> Result<(&str, regex_lite::Regex), String> {
    let illegal = || format!("Illegal client matching pattern: {part}");
    let (attribute, expression) = part.split_once('=').ok_or_else(illegal)?;
    if !ATTRIBUTES.contains(&attribute.trim()) || expression.contains('=') {
        return Err(illegal());
    }
    Ok((attribute.trim(), pattern::compile_full_match(expression.trim()).map_err(|_| illegal())?))
}

/// The metrics that a client has to push.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RequestedMetrics {
    /// Names of metrics, or prefixes of them.
    pub metrics: BTreeSet<String>,
    /// How often it pushes them.
    pub interval_ms: u64,
}

impl RequestedMetrics {
    /// Combines all subscriptions that match a client. `attribute` returns the client's attributes.
    pub(crate) fn for_client(
        image: &MetadataImage,
        attribute: impl Fn(&str) -> Option<String>,
    ) -> RequestedMetrics {
        let default = config_table::find_config_def(ConfigScope::ClientMetrics, "interval.ms")
            .and_then(|def| def.default?.parse().ok());
        let mut requested =
            RequestedMetrics { metrics: BTreeSet::new(), interval_ms: default.unwrap_or(300_000) };

        for name in subscription_names(image) {
            let matches = config_value(image, &name, "match");
            let is_match = split_list(&matches).all(|part| {
                let Ok((key, expression)) = parse_match_pattern(part) else { return false };
                attribute(key).is_some_and(|value| expression.is_match(&value))
            });

            let metrics = config_value(image, &name, "metrics");
            if is_match && split_list(&metrics).next().is_some() {
                requested.metrics.extend(split_list(&metrics).map(str::to_owned));
                let interval_ms = config_value(image, &name, "interval.ms")
                    .trim()
                    .parse()
                    .unwrap_or(requested.interval_ms);
                requested.interval_ms = requested.interval_ms.min(interval_ms);
            }
        }

        if requested.metrics.contains(ALL_METRICS) {
            requested.metrics = BTreeSet::from([ALL_METRICS.to_owned()]);
        }
        requested
    }
}
