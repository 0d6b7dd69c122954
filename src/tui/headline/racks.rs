//! Names the racks in which every broker is down.

use super::ShownFinding;
use super::sentence::{
    HeadlineTextTone, StatusHeadline, StyledSentence, VARIANT_COLUMNS, plain_span,
};
use crate::pen::width;
use kafkarium_base::format::capitalize;
use kafkarium_view::assessment::{Finding, FindingGroup, Problem};
use kafkarium_view::{ClusterView, DownRack, format_racks_down};

/// A chip with longer names would leave a narrow headline no room for its sentence.
const CHIP_NAMES_CELLS_MAX: u16 = 12;

fn is_in_rack(finding: &Finding, rack: &DownRack<'_>) -> bool {
    matches!(finding.problem, Problem::NodeDown { node, .. } if rack.brokers.contains(&node.id))
}

/// `Rack a is down.`
fn racks_sentence(racks: &[DownRack<'_>]) -> String {
    let names = Vec::from_iter(racks.iter().map(|rack| rack.name));
    format!("{}.", capitalize(&format_racks_down(&names)))
}

/// Names the racks in the chip if the finding is about one of their brokers or follows from one,
/// and else in each version of the sentence that has room.
pub(super) fn with_down_racks(
    mut headline: StatusHeadline,
    shown: ShownFinding<'_>,
) -> StatusHeadline {
    let racks = shown.view.down_racks();
    let has_no_broker =
        matches!(shown.finding.problem, Problem::NoBroker { .. } | Problem::NoResponse);
    if racks.is_empty() || has_no_broker {
        return headline;
    }

    let root = shown.root_cause().unwrap_or(shown).finding;
    let names = Vec::from_iter(racks.iter().map(|rack| rack.name)).join(", ");
    if racks.iter().any(|rack| is_in_rack(root, rack)) {
        let noun = if racks.len() == 1 { "RACK" } else { "RACKS" };
        if width(&names) <= CHIP_NAMES_CELLS_MAX {
            return StatusHeadline { chip: format!("{noun} {names} DOWN"), ..headline };
        }
        headline.chip = format!("{noun} DOWN");
    }

    let sentence = format!(" {}", racks_sentence(&racks));
    for (variant, columns) in headline.variants.iter_mut().zip(VARIANT_COLUMNS) {
        add_if_fitting(variant, &sentence, columns);
    }
    headline
}

/// Adds a sentence before the hints of keys, if the version stays within `columns`.
fn add_if_fitting(variant: &mut StyledSentence, sentence: &str, columns: u16) {
    let used = variant.iter().map(|(_, text)| width(text)).fold(0, u16::saturating_add);
    if used.saturating_add(width(sentence)) <= columns {
        let last_words = variant.iter().rposition(|(tone, _)| *tone != HeadlineTextTone::Keys);
        variant.insert(last_words.map_or(0, |index| index + 1), plain_span(sentence));
    }
}

/// The summary of a problem, after the racks of its brokers that are down.
pub(super) fn summary_with_racks(view: &ClusterView, group: &FindingGroup<'_>) -> String {
    let mut racks = view.down_racks();
    racks.retain(|rack| group.findings.iter().any(|finding| is_in_rack(finding, rack)));
    if racks.is_empty() {
        return group.summary();
    }
    format!("{} {}", racks_sentence(&racks), group.summary())
}
