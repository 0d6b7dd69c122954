//! Parses the header of a lesson.

use crate::incident_parts::parse_standard_checks;
use kafkarium_base::config::{ClusterConfig, DEDICATED_CONTROLLERS_MAX, Timing};
use kafkarium_base::static_config::set_static_config;
use kafkarium_command::values::KeyValueArg;
use kafkarium_view::lesson_model::Lesson;
use std::str::FromStr;

/// Parses a line of the header: `seed: 7`.
pub(crate) fn parse_header_line(lesson: &mut Lesson, line: &str) -> Result<(), String> {
    if line.is_empty() {
        return Ok(());
    }

    let Some((key, value)) = line.split_once(':') else {
        return Err(format!("`{line}` is not a line of a header: write `seed: 7`"));
    };
    let value = value.trim();
    let number = |text: &str| text.parse::<u64>().map_err(|_| format!("`{text}` is not a number"));

    match key.trim() {
        "title" => lesson.title = value.to_owned(),
        "teaches" => lesson.teaches = value.to_owned(),
        "set" => lesson.settings = parse_broker_settings(value)?,
        "at-most" => lesson.setting_limits = parse_setting_limits(value)?,
        "racks" if value.split(',').any(|name| name.split_whitespace().count() != 1) => {
            return Err(format!("racks are names with commas between, as a,b,c, not `{value}`"));
        }
        "racks" => lesson.racks = value.to_owned(),
        "timing" => {
            lesson.timing = match value {
                "lab" => Timing::Lab,
                "kafka" => Timing::Kafka,
                _ => return Err(format!("timing is lab or kafka, not `{value}`")),
            }
        }
        // The parser draws them when it knows the seed.
        "vary" => {}
        "checks" => {
            lesson.incident.get_or_insert_default().standard_checks = parse_standard_checks(value)?
        }
        "level" => lesson.level = Some(value.parse()?),
        "seed" => lesson.seed = number(value)?,
        "live" => {
            lesson.is_live =
                value.parse().map_err(|_| format!("live is true or false, not `{value}`"))?
        }
        "secure" => {
            lesson.is_secure =
                value.parse().map_err(|_| format!("secure is true or false, not `{value}`"))?;
            // A simulated cluster has neither TLS nor users.
            lesson.is_live |= lesson.is_secure;
        }
        "dedicated-controllers" => {
            let count = u8::try_from(number(value)?)
                .ok()
                .filter(|count| *count <= DEDICATED_CONTROLLERS_MAX);
            lesson.dedicated_controllers =
                count.ok_or("a cluster has 0 to 9 dedicated controllers")?;
        }
        "needs" => {
            let count = value.split_whitespace().next().unwrap_or_default();
            lesson.brokers = u8::try_from(number(count)?)
                .ok()
                .filter(|brokers| (1..=9).contains(brokers))
                .ok_or("a cluster has 1 to 9 brokers: needs: 3 brokers")?;
        }
        name @ ("brokers" | "broker" | "nodes") => {
            let count = number(value).unwrap_or(4);
            return Err(format!(
                "`{name}` is not a field of the header: write `needs: {count} brokers`"
            ));
        }
        other => {
            return Err(format!(
                "`{other}` is not a field of the header: title, teaches, level, needs, \
                 dedicated-controllers, racks, timing, set, at-most, seed, vary, checks, live, \
                 secure"
            ));
        }
    }
    Ok(())
}

/// Settings of the brokers, separated by spaces: each as for `--set`.
fn parse_broker_settings(text: &str) -> Result<Vec<KeyValueArg>, String> {
    let mut config = ClusterConfig::for_timing(Timing::Lab, "", 3);
    let setting = |text: &str| {
        let setting = KeyValueArg::from_str(text)?;
        set_static_config(&mut config, &setting.key, &setting.value)
            .map_err(|error| error.to_string())?;
        Ok(setting)
    };
    text.split_whitespace().map(setting).collect()
}

/// Settings of the brokers whose values are numbers.
fn parse_setting_limits(text: &str) -> Result<Vec<KeyValueArg>, String> {
    let limits = parse_broker_settings(text)?;
    match limits.iter().find(|limit| limit.value.parse::<i64>().is_err()) {
        Some(limit) => Err(format!("at-most takes numbers, not `{limit}`")),
        None => Ok(limits),
    }
}
