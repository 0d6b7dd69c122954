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
use std::str::FromStr;

/// Longer values cannot be encoded (`ConfigurationControlManager`: `Short.MAX_VALUE`).
const MAX_VALUE_BYTES: usize = 32_767;

impl ConfigDef {
    /// Whether a value is allowed.
    ///
    /// # Errors
    /// The reason, with Kafka's message where tools show it.
    pub fn validate(&self, value: &str) -> Result<(), String> {
        if value.len() > MAX_VALUE_BYTES {
            let reason = "cannot be added because it exceeds the maximum value size of";
            return Err(format!("The configuration value {reason} {MAX_VALUE_BYTES} bytes."));
        }

        match self.kind {
            ConfigType::Boolean => {
                let is_bool = value.trim().eq_ignore_ascii_case("true")
                    || value.trim().eq_ignore_ascii_case("false");
                if !is_bool {
                    return Err(
                        self.invalid_value(value, "Expected value to be either true or false")
                    );
                }
                self.validate_text(value)
            }
            ConfigType::Short => self.validate_integer::<i16>(value, "16-bit"),
            ConfigType::Int => self.validate_integer::<i32>(value, "32-bit"),
            ConfigType::Long => self.validate_integer::<i64>(value, "64-bit"),
            ConfigType::Double if self.validator == Ratio => match parse_millionths(value) {
                Some(0..=1_000_000) => Ok(()),
                _ => Err(self.invalid_value(value, "Value must be a number from 0 to 1")),
            },
            ConfigType::Double => match value.trim().parse::<f64>() {
                Ok(_) => Ok(()),
                Err(_) => Err(self.invalid_value(value, "Not a number of type DOUBLE")),
            },
            ConfigType::String | ConfigType::List | ConfigType::Class | ConfigType::Password => {
                self.validate_text(value)
            }
        }
    }

    fn invalid_value(&self, value: &str, reason: &str) -> String {
        format!("Invalid value {value} for configuration {}: {reason}", self.name)
    }

    /// Checks that a value is a `T` within the validator's bounds. `kind` names `T` in the error.
    fn validate_integer<T: FromStr + Into<i64>>(
        &self,
        value: &str,
        kind: &str,
    ) -> Result<(), String> {
        let invalid = |reason: String| Err(self.invalid_value(value, &reason));
        let Ok(number) = value.trim().parse::<T>() else {
            return invalid(format!("Not a number of type {kind}"));
        };

        let number: i64 = number.into();
        match self.validator {
            AtLeast(least) | Between(least, _) if number < least => {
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

    /// Applies the validators for names, lists and other texts with a syntax.
    fn validate_text(&self, value: &str) -> Result<(), String> {
        let invalid = |reason: String| Err(self.invalid_value(value, &reason));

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
    fn only_the_error_for_a_ratio_names_a_range() {
        for (name, reason) in [
            ("log.cleaner.min.cleanable.ratio", "from 0 to 1"),
            ("log.cleaner.io.max.bytes.per.second", "Not a number of type DOUBLE"),
        ] {
            let def = find_config_def(ConfigScope::Broker, name).expect(name);
            let error = def.validate("much").expect_err(name);
            assert!(error.ends_with(reason), "{error}");
        }
    }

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
