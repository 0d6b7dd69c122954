//! Parses what users type into fields and prompts: a value as a command takes it, or as the screen
//! shows it.
//!
//! Not here: the grammar of commands, in which a time without a zone is UTC.

use kafkarium_command::time::parse_time;
use kafkarium_command::values::{RecordRate, parse_duration};
use kafkarium_view::{ClusterView, LocalTimeZone};

/// The clock by which a screen shows times.
#[derive(Debug, Clone)]
pub(crate) struct ScreenClock {
    /// Milliseconds since 1970 UTC.
    now_ms: i64,
    /// When a simulated cluster has started, in the same unit.
    simulation_start_ms: Option<i64>,
    zone: LocalTimeZone,
}

impl ScreenClock {
    pub(crate) fn of(view: &ClusterView) -> ScreenClock {
        let start_ms = view.wall_ms.saturating_sub_unsigned(view.at_ms);
        ScreenClock {
            now_ms: view.wall_ms,
            simulation_start_ms: view.host.world.is_some().then_some(start_ms),
            zone: view.time_zone.clone(),
        }
    }

    /// Any time, and in a simulated cluster also the time since its start: `T 4.2 s`. Returns
    /// milliseconds since 1970 UTC.
    pub(crate) fn parse(&self, text: &str) -> Result<i64, String> {
        let (Some(since), Some(start_ms)) = (text.strip_prefix('T'), self.simulation_start_ms)
        else {
            return parse_time(text, self.now_ms, &self.zone);
        };

        let since = parse_duration(&without_blanks(since)).ok();
        let since_ms = since.and_then(|since| i64::try_from(since.as_millis()).ok());
        let since_ms = since_ms.ok_or_else(|| format!("`{text}` is not a time: write T 4.2s"))?;
        Ok(start_ms.saturating_add(since_ms))
    }

    /// A time for a command, with the offset of the screen's zone: `2026-01-31T12:00:00+09:00`.
    pub(crate) fn format_with_offset(&self, epoch_ms: i64) -> String {
        self.zone.to_zoned(epoch_ms).strftime("%FT%T%.f%:z").to_string()
    }
}

/// A number and its unit as one word: `1.5 s` becomes `1.5s`.
pub(crate) fn without_blanks(text: &str) -> String {
    text.split_whitespace().collect()
}

/// A number without the commas between its thousands. Any other text stays as it is, so that `1,5`
/// does not become 15.
pub(crate) fn without_separators(text: &str) -> String {
    let is_thousands =
        |group: &str| group.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit());
    let is_grouped = text.split_once(',').is_some_and(|(first, rest)| {
        first.parse::<i16>().is_ok_and(|first| first != 0) && rest.split(',').all(is_thousands)
    });
    if is_grouped { text.replace(',', "") } else { text.to_owned() }
}

/// A rate of records, also with a fraction: `0.2/s` is `12/m`.
pub(crate) fn parse_rate(text: &str) -> Result<RecordRate, String> {
    let number = without_separators(text.strip_suffix("/s").unwrap_or(text));
    let Ok(per_second) = number.parse::<f64>() else { return text.parse() };

    match (per_second * 3_600.0).round() as u64 {
        per_hour if per_hour.is_multiple_of(3_600) => format!("{}/s", per_hour / 3_600).parse(),
        per_hour if per_hour.is_multiple_of(60) => format!("{}/m", per_hour / 60).parse(),
        per_hour => format!("{per_hour}/h").parse(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_read_as_the_screen_shows_it() {
        for (typed, rate) in [
            ("20", "20/s"),
            ("0.2/s", "12/m"),
            ("0.01", "36/h"),
            ("1,500/s", "1500/s"),
            ("5/m", "5/m"),
        ] {
            assert_eq!(parse_rate(typed).map(|rate| rate.to_string()).as_deref(), Ok(rate));
        }
        for typed in ["", "0", "-1", "1,5", "0,500", "nan", "inf", "fast"] {
            assert!(parse_rate(typed).is_err(), "{typed}");
        }
    }
}
