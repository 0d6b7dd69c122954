//! Headlines about lost records and broken guarantees. A disk loses records for good, or until they
//! are fetched again.

use super::sentence::{
    StatusHeadline, error_span, new_headline, plain_span, strong_span, waiting_span,
};
use crate::numbers::{format_count, format_duration, format_offset, pluralize};
use kafkarium_base::format::capitalize;
use kafkarium_view::{ClusterView, DiskRecordLossView, LostRecords, ObservedInvariantViolation};

/// Worse than lost records: the cluster has broken one of its guarantees.
pub(super) fn invariant_violation_headline(
    view: &ClusterView,
    broken: &ObservedInvariantViolation,
) -> StatusHeadline {
    let ago = format_duration(view.at_ms.saturating_sub(broken.at_ms));
    let rule = || error_span(format!("{} does not hold", broken.rule));
    new_headline(
        "RULE BROKEN",
        [
            vec![rule(), plain_span(".")],
            vec![rule(), plain_span(format!(": it broke {ago} ago."))],
            vec![rule(), plain_span(format!(": {}.", broken.what))],
        ],
    )
}

/// Acknowledged records can no longer be read: how many, where, and by which rule.
pub(super) fn records_lost_headline(lost: &LostRecords) -> StatusHeadline {
    let were = if lost.count.value() == Some(1) { "was" } else { "were" };
    let earlier = if lost.is_recent { "" } else { " earlier" };
    let records = capitalize(&lost.count.describe(|count| pluralize(count, "acknowledged record")));
    let subject = error_span(format!("{records} {were} lost{earlier}"));

    let offsets = if lost.first_offset == lost.last_offset {
        format!("offset {}", format_offset(lost.first_offset))
    } else {
        format!(
            "offsets {} to {}",
            format_offset(lost.first_offset),
            format_offset(lost.last_offset)
        )
    };
    let newest = match lost.earlier {
        0 => String::new(),
        _ => format!(", the last {}", lost.newest_count().format(format_count)),
    };
    // The count is that of all partitions, and the offsets are those of the first one.
    let place = if lost.is_in_one_partition() {
        format!("{newest} in {}", lost.name)
    } else {
        format!("{newest}, some in {}", lost.name)
    };

    let ends = [
        ".".to_owned(),
        format!("{place}: {}.", lost.rule),
        format!("{place}, {offsets}: {}.", lost.rule),
    ];
    new_headline("RECORDS LOST", ends.map(|end| vec![subject.clone(), plain_span(end)]))
}

fn format_lost_offsets(loss: &DiskRecordLossView) -> String {
    match loss.until {
        Some(until) if until - loss.from == 1 => format!("offset {}", format_offset(loss.from)),
        Some(until) => {
            format!("offsets {} to {}", format_offset(loss.from), format_offset(until - 1))
        }
        None => format!("offsets from {} on", format_offset(loss.from)),
    }
}

/// A disk has lost records that no other replica has.
pub(super) fn permanent_loss_headline(loss: &DiskRecordLossView) -> StatusHeadline {
    let broker = loss.broker;
    let name = &loss.name;
    let offsets = format_lost_offsets(loss);
    let (lacks, chip) =
        if loss.is_certain { ("lacks", "RECORDS LOST") } else { ("may lack", "DISK DAMAGED") };

    new_headline(
        chip,
        [
            vec![
                error_span(format!("{name} {lacks} records")),
                plain_span(format!(" on broker {broker}.")),
            ],
            vec![
                error_span(format!("{name} {lacks} {offsets}")),
                plain_span(format!(": the disk of broker {broker} is damaged.")),
            ],
            vec![
                error_span(format!("{name} {lacks} {offsets}")),
                plain_span(format!(
                    ": the disk of broker {broker} is damaged, and no other replica is complete."
                )),
            ],
        ],
    )
}

/// A disk has lost records that the broker can fetch from another replica.
pub(super) fn repairable_loss_headline(loss: &DiskRecordLossView) -> StatusHeadline {
    let broker = strong_span(format!("Broker {}", loss.broker));
    let name = &loss.name;
    let fetches =
        |text: String| vec![broker.clone(), waiting_span(" fetches again"), plain_span(text)];
    new_headline(
        "DISK DAMAGED",
        [
            fetches(format!(" what it lost of {name}.")),
            fetches(format!(" what its disk has lost of {name}.")),
            fetches(format!(" what its disk has lost of {name}, {}.", format_lost_offsets(loss))),
        ],
    )
}
