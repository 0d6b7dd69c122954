//! A condition on records, and one on the cluster.
#![no_main]

use kafkarium_command::record_filter::parse_record_filter;
use kafkarium_command::{ClusterPredicate, DisplayRecord};

libfuzzer_sys::fuzz_target!(|text: &str| {
    if let Ok(filter) = parse_record_filter(text, 1_769_860_800_000, 3_600) {
        let value = Some(r#"{"id":7,"items":[{"sku":"KB-104"}]}"#.into());
        filter.matches(&DisplayRecord { value, ..DisplayRecord::default() });
    }
    if let Ok(predicate) = text.parse::<ClusterPredicate>() {
        assert_eq!(predicate.to_string().parse(), Ok(predicate));
    }
});
