//! Subscriptions by regular expression (KIP-848, version 1 of the heartbeat).
//!
//! Deviation from Kafka: internal topics are subscribed to by name only.

use crate::controller::image::MetadataImage;
use kafkarium_base::pattern;
use kafkarium_protocol::topic_names::is_internal;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The names of all topics that an expression matches.
///
/// # Errors
/// The error message.
pub(crate) fn matching_topics(
    expression: &str,
    metadata: &MetadataImage,
) -> Result<BTreeSet<Arc<str>>, String> {
    let compiled = pattern::compile_full_match(expression)?;
    let is_match = |name: &&String| !is_internal(name) && compiled.is_match(name);
    Ok(metadata.topic_ids.keys().filter(is_match).map(|name| Arc::from(name.as_str())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::OFFSETS_TOPIC;
    use kafkarium_protocol::ids::TopicId;
    use uuid::Uuid;

    fn resolved(expression: &str) -> Result<Vec<String>, String> {
        let mut metadata = MetadataImage::default();
        for (name, number) in ["orders", "orders-eu", "bills", OFFSETS_TOPIC].iter().zip(1..) {
            metadata.topic_ids.insert((*name).to_owned(), TopicId(Uuid::from_u128(number)));
        }
        matching_topics(expression, &metadata)
            .map(|names| names.iter().map(|name| name.to_string()).collect())
    }

    #[test]
    fn the_full_name_has_to_match_and_internal_topics_never_do() {
        assert_eq!(resolved("orders"), Ok(vec!["orders".to_owned()]));
        assert_eq!(resolved("orders.*|b"), Ok(vec!["orders".to_owned(), "orders-eu".to_owned()]));
        assert_eq!(resolved(".*").map(|names| names.len()), Ok(3));
        assert_eq!(resolved("order"), Ok(vec![]));
        assert!(resolved("(").is_err());
    }
}
