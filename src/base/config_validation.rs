//! The values that a configuration may have: by type, range and words, as in
//! [`super::config_table`]. Conditions between configurations are checked in
//! `engine/controller/configs.rs`.

use crate::acl::BrokerAuthConfig;
use crate::config_def::ConfigValidator::{
    self, AnyOf, AtLeast, Between, Level, ListOf, MappingRules, OneOf, Principals, Ratio, Replicas,
};
use crate::config_def::{ConfigDef, ConfigType};
use crate::config_table::split_list;
use crate::principal_mapping;
use crate::share_offset_reset::ShareOffsetReset;

/// Longer values cannot be encoded (`ConfigurationControlManager`: `Short.MAX_VALUE`).
const MAX_VALUE_BYTES: usize = 32_767;

impl ConfigDef {
    /// Whether a value is allowed.
    ///
    /// # Errors
    /// The reason, with Kafka's message where tools show it.
    pub fn validate(&self, value: &str) -> Result<(), String> {
        let invalid = |reason: String| {
            Err(format!("Invalid value {value} for configuration {}: {reason}", self.name))
        };
        if value.len() > MAX_VALUE_BYTES {
            let reason = "cannot be added because it exceeds the maximum value size of";
            return Err(format!("The configuration value {reason} {MAX_VALUE_BYTES} bytes."));
        }
        let (low, high, kind) = match self.kind {
            ConfigType::Boolean => {
                let is_bool = value.trim().eq_ignore_ascii_case("true")
                    || value.trim().eq_ignore_ascii_case("false");
                if !is_bool {
                    return invalid("Expected value to be either true or false".to_owned());
                }
                return self.validate_text(value);
            }
            ConfigType::Short => (i64::from(i16::MIN), i64::from(i16::MAX), "16-bit"),
            ConfigType::Int => (i64::from(i32::MIN), i64::from(i32::MAX), "32-bit"),
            ConfigType::Long => (i64::MIN, i64::MAX, "64-bit"),
            ConfigType::Double => {
                let is_ratio = || parse_millionths(value).is_some_and(|ratio| ratio <= 1_000_000);
                let is_valid = if self.validator == Ratio {
                    is_ratio()
                } else {
                    value.trim().parse::<f64>().is_ok()
                };
                return if is_valid {
                    Ok(())
                } else {
                    invalid("Value must be a number from 0 to 1".to_owned())
                };
            }
            ConfigType::String | ConfigType::List | ConfigType::Class | ConfigType::Password => {
                return self.validate_text(value);
            }
        };
        let Some(number) =
            value.trim().parse::<i64>().ok().filter(|number| (low..=high).contains(number))
        else {
            return invalid(format!("Not a number of type {kind}"));
        };
        match self.validator {
            AtLeast(least) if number < least => invalid(format!("Value must be at least {least}")),
            Between(least, _) if number < least => {
                invalid(format!("Value must be at least {least}"))
            }
            Between(_, most) if number > most => {
                invalid(format!("Value must be no more than {most}"))
            }
            Level(most) if number != -1 && !(1..=most).contains(&number) => {
                invalid(format!("Value must be between 1 and {most} or equal to -1"))
            }
            _ => Ok(()),
        }
    }

    fn validate_text(&self, value: &str) -> Result<(), String> {
        let invalid = |reason: String| {
            Err(format!("Invalid value {value} for configuration {}: {reason}", self.name))
        };
        match self.validator {
            OneOf(allowed) if !allowed.contains(&value) => {
                invalid(format!("String must be one of: {}", allowed.join(", ")))
            }
            ListOf(allowed) | AnyOf(allowed) => {
                let unknown = split_list(value).find(|element| !allowed.contains(element));
                match unknown {
                    Some(element) => invalid(format!(
                        "String must be one of: {} (and not {element})",
                        allowed.join(", ")
                    )),
                    None if self.validator == ListOf(allowed)
                        && split_list(value).next().is_none() =>
                    {
                        invalid("The list must not be empty".to_owned())
                    }
                    None => Ok(()),
                }
            }
            Replicas if !is_throttled_replica_list(value) => invalid(
                "Must be the literal '*' or a list of replicas as [partitionId]:[brokerId],..."
                    .to_owned(),
            ),
            ConfigValidator::ShareReset if ShareOffsetReset::parse(value).is_none() => invalid(
                "Must be earliest, latest, or by_duration: and a duration as ISO 8601 has it"
                    .to_owned(),
            ),
            Principals => BrokerAuthConfig::parse_super_users(value).map(drop).or_else(invalid),
            MappingRules => principal_mapping::validate_rules(value).or_else(invalid),
            _ => Ok(()),
        }
    }
}

/// A non-negative decimal fraction in millionths, rounded up; `None` for other text.
fn parse_millionths(value: &str) -> Option<u64> {
    let (integer, fraction) = value.trim().split_once('.').unwrap_or((value.trim(), ""));
    let is_number = |digits: &str| digits.bytes().all(|digit| digit.is_ascii_digit());
    if (integer.is_empty() && fraction.is_empty()) || !is_number(integer) || !is_number(fraction) {
        return None;
    }
    let integer: u64 = if integer.is_empty() { 0 } else { integer.parse().ok()? };
    let (millionths, rest) = fraction.split_at(fraction.len().min(6));
    let millionths: u64 = format!("{millionths:0<6}").parse().ok()?;
    let rounded = u64::from(rest.bytes().any(|digit| digit != b'0'));
    integer.checked_mul(1_000_000)?.checked_add(millionths + rounded)
}

fn is_throttled_replica_list(value: &str) -> bool {
    let is_number =
        |digits: &str| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    value == "*"
        || split_list(value)
            .all(|pair| pair.split_once(':').is_some_and(|(a, b)| is_number(a) && is_number(b)))
}

#[cfg(test)]
mod tests {
    use crate::config_def::ConfigScope;
    use crate::config_table::find_config_def;

    #[test]
    fn values_are_checked_by_type_and_range() {
        let check = |name, value| {
            find_config_def(ConfigScope::Topic, name).expect(name).validate(value).is_ok()
        };
        assert!(
            check("retention.ms", "-1")
                && !check("retention.ms", "-2")
                && !check("retention.ms", "soon")
        );
        assert!(check("segment.bytes", "1024") && !check("segment.bytes", "4294967296"));
        assert!(
            check("cleanup.policy", "compact,delete") && !check("cleanup.policy", "compact,melt")
        );
        assert!(check("cleanup.policy", ""), "records stay for ever");
        assert!(["-1", "1", "9"].iter().all(|level| check("compression.gzip.level", level)));
        assert!(["-2", "0", "10"].iter().all(|level| !check("compression.gzip.level", level)));
        assert!(check("preallocate", "TRUE") && !check("preallocate", "yes"));
        assert!(check("compression.type", "zstd") && !check("compression.type", "brotli"));
        for (ratio, is_valid) in
            [("0.5", true), ("1", true), (".25", true), ("1.0000001", false), ("-0.1", false)]
        {
            assert_eq!(check("min.cleanable.dirty.ratio", ratio), is_valid, "{ratio}");
        }
        let throttled = "leader.replication.throttled.replicas";
        assert!(check(throttled, "*") && check(throttled, "0:1,1:2") && !check(throttled, "0-1"));
    }
}
