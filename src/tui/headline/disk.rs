//! Headlines about records that a disk has lost: for good, or until they are fetched again.

use super::sentence::{
    HeadlineSeverity, StatusHeadline, error_span, new_headline, plain_span, strong_span, waiting_span,
};
use crate::numbers::format_offset;
use kafkarium_view::DiskRecordLossView;

fn format_lost_offsets(loss: &DiskRecordLossView) -> String {
    match loss.until {
        Some(until) if until - loss.from == 1 => format!("offset {}", format_offset(loss.from)),
        Some(until) => format!("offsets {} to {}", format_offset(loss.from), format_offset(until - 1)),
        None => format!("offsets from {} on", format_offset(loss.from)),
    }
}

/// No replica has them.
pub(super) fn permanent_loss_headline(loss: &DiskRecordLossView) -> StatusHeadline {
    let broker = loss.broker;
    let name = &loss.name;
    let offsets = format_lost_offsets(loss);
    let (lacks, chip) = if loss.is_certain { ("lacks", "RECORDS LOST") } else { ("may lack", "DISK DAMAGED") };
    new_headline(
        chip,
        HeadlineSeverity::Bad,
        [
            vec![error_span(format!("{name} {lacks} records")), plain_span(format!(": the disk of {broker}."))],
            vec![
                error_span(format!("{name} {lacks} {offsets}")),
                plain_span(format!(": the disk of {broker} is damaged.")),
            ],
            vec![
                error_span(format!("{name} {lacks} {offsets}")),
                plain_span(format!(": the disk of {broker} is damaged, and no other replica is complete.")),
            ],
        ],
    )
}

/// A replica has them.
pub(super) fn repairable_loss_headline(loss: &DiskRecordLossView) -> StatusHeadline {
    let broker = strong_span(loss.broker.to_string());
    let name = &loss.name;
    let fetches = |text: String| vec![broker.clone(), waiting_span(" fetches again"), plain_span(text)];
    new_headline(
        "DISK DAMAGED",
        HeadlineSeverity::Notice,
        [
            fetches(format!(" what it lost of {name}.")),
            fetches(format!(" what its disk has lost of {name}.")),
            fetches(format!(" what its disk has lost of {name}, {}: others have it.", format_lost_offsets(loss))),
        ],
    )
}
