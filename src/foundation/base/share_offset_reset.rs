//! The values of `share.auto.offset.reset` (KIP-932).
//!
//! Durations are read by hand, because Kafka reads them with Java's `Duration`, and no type of
//! `jiff` has that syntax. Its `SignedDuration` refuses days. Its `Span` accepts years, months,
//! weeks and fractions of hours, which Kafka refuses.

/// The start position in a partition that the group has never read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareOffsetReset {
    /// With the first record.
    Earliest,
    /// After the last record.
    Latest,
    /// At the records of the last milliseconds.
    ByDuration(u64),
}

impl ShareOffsetReset {
    /// Reads a value: `earliest`, `latest` or `by_duration:PnDTnHnMn.nS`.
    pub fn parse(value: &str) -> Option<ShareOffsetReset> {
        let value = value.trim();
        if value.eq_ignore_ascii_case("earliest") {
            return Some(ShareOffsetReset::Earliest);
        }
        if value.eq_ignore_ascii_case("latest") {
            return Some(ShareOffsetReset::Latest);
        }
        parse_iso_duration_ms(value.strip_prefix("by_duration:")?).map(ShareOffsetReset::ByDuration)
    }
}

/// A duration of ISO 8601, as Java reads it, in milliseconds.
fn parse_iso_duration_ms(text: &str) -> Option<u64> {
    let text = text.to_ascii_uppercase();
    let (days, times) = text.strip_prefix('P')?.split_once('T').unwrap_or((&text[1..], ""));
    if days.is_empty() && times.is_empty() {
        return None;
    }

    let days_ms = parse_amounts_ms(days, &[('D', 86_400_000)])?;
    let times_ms = parse_amounts_ms(times, &[('H', 3_600_000), ('M', 60_000), ('S', 1_000)])?;
    days_ms.checked_add(times_ms)
}

/// The sum of amounts such as `2H30M`, in milliseconds. `units` has the allowed letters in their
/// order, each with its milliseconds. Only seconds can have a fraction.
fn parse_amounts_ms(mut rest: &str, units: &[(char, u64)]) -> Option<u64> {
    let mut total = 0_u64;
    for &(unit, unit_ms) in units {
        let Some((number, after)) = rest.split_once(unit) else { continue };
        rest = after;

        let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
        let integer: u64 = integer.parse().ok()?;
        total = total.checked_add(integer.checked_mul(unit_ms)?)?;

        if !fraction.is_empty() {
            if unit != 'S' || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
                return None;
            }
            total = total.checked_add(format!("{fraction:0<3}")[..3].parse().ok()?)?;
        }
    }
    rest.is_empty().then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_reset_is_a_keyword_or_a_duration() {
        let day_and_more = 86_400_000 + 2 * 3_600_000 + 3 * 60_000 + 4_500;
        for (text, reset) in [
            ("earliest", Some(ShareOffsetReset::Earliest)),
            (" latest ", Some(ShareOffsetReset::Latest)),
            ("by_duration:P1DT2H3M4.5S", Some(ShareOffsetReset::ByDuration(day_and_more))),
            ("by_duration:PT10M", Some(ShareOffsetReset::ByDuration(600_000))),
            ("by_duration:P2D", Some(ShareOffsetReset::ByDuration(172_800_000))),
            ("by_duration:P", None),
            ("by_duration:-PT1S", None),
            ("by_duration:PT1", None),
            ("by_duration:PT1.5H", None),
            ("none", None),
        ] {
            assert_eq!(ShareOffsetReset::parse(text), reset, "{text}");
        }
    }
}
