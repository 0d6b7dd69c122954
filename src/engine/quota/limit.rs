//! The parts of one quota: its entity, its type and its limit.

use core::fmt;
use core::str::FromStr;
use serde::{Deserialize, Serialize};

/// The type of a quota, with Kafka's name (`QuotaConfig`).
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
pub enum QuotaType {
    /// Bytes per second that producers write to a broker.
    ProducerByteRate,
    /// Bytes per second that consumers read from a broker.
    ConsumerByteRate,
    /// The time for requests, in percent of a thread.
    RequestPercentage,
    /// Partitions that are created and deleted per second.
    ControllerMutationRate,
    /// New connections per second from an address to a broker.
    ConnectionCreationRate,
}

impl QuotaType {
    pub const ALL: &[QuotaType] = <QuotaType as strum::VariantArray>::VARIANTS;

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            QuotaType::ProducerByteRate => "producer_byte_rate",
            QuotaType::ConsumerByteRate => "consumer_byte_rate",
            QuotaType::RequestPercentage => "request_percentage",
            QuotaType::ControllerMutationRate => "controller_mutation_rate",
            QuotaType::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    pub fn by_name(name: &str) -> Option<QuotaType> {
        QuotaType::ALL.iter().copied().find(|key| key.name() == name)
    }

    /// Whether it applies to addresses; the others apply to users and clients.
    pub(crate) fn is_ip_quota(self) -> bool {
        self == QuotaType::ConnectionCreationRate
    }

    /// The largest integer that it can have; `None` if it may have a fraction.
    pub(crate) fn integer_max(self) -> Option<u64> {
        match self {
            QuotaType::ProducerByteRate | QuotaType::ConsumerByteRate => Some(1 << 63),
            QuotaType::ConnectionCreationRate => Some(i32::MAX.unsigned_abs().into()),
            QuotaType::RequestPercentage | QuotaType::ControllerMutationRate => None,
        }
    }
}

/// One in billionths.
pub const ONE: u128 = 1_000_000_000;

/// A limit per second, in billionths. Clients send a floating-point number, and the engine does not
/// calculate with these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct QuotaLimit(u128);

impl QuotaLimit {
    /// Reads a client's value; `None` if it is not a number above 0.
    pub(crate) fn from_wire(value: f64) -> Option<QuotaLimit> {
        value.to_string().parse().ok()
    }

    /// The value for a client.
    pub fn to_wire(self) -> f64 {
        self.to_string().parse().expect("digits")
    }

    /// An integer limit.
    pub(crate) fn from_integer(number: u64) -> QuotaLimit {
        QuotaLimit(u128::from(number) * ONE)
    }

    /// The value in billionths; never 0.
    pub(crate) fn billionths(self) -> u128 {
        self.0.max(1)
    }

    /// Whether its fraction is negligible (`getErrorForIntegralQuotaValue`).
    pub fn is_integer(self) -> bool {
        self.0 % ONE <= ONE / 1_000_000
    }
}

impl fmt::Display for QuotaLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0 / ONE)?;
        match self.0 % ONE {
            0 => Ok(()),
            rest => write!(f, ".{}", format!("{rest:09}").trim_end_matches('0')),
        }
    }
}

/// A text that is not a valid limit: limits are numbers above 0.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a number above 0")]
pub struct ParseQuotaLimitError(String);

impl FromStr for QuotaLimit {
    type Err = ParseQuotaLimitError;

    fn from_str(text: &str) -> Result<QuotaLimit, ParseQuotaLimitError> {
        let read = || {
            let (integer, fraction) = text.split_once('.').unwrap_or((text, "0"));
            let is_number = |digits: &str| {
                !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit())
            };
            if !is_number(integer) || !is_number(fraction) {
                return None;
            }

            // A number of more than 64 bits means no limit.
            let integer = integer.parse::<u64>().unwrap_or(u64::MAX);
            let fraction: String = fraction.chars().chain("000000000".chars()).take(9).collect();
            let billionths = u128::from(integer) * ONE + fraction.parse::<u128>().ok()?;

            // A positive number below a billionth is rounded up.
            let is_zero = billionths == 0 && text.bytes().all(|digit| matches!(digit, b'0' | b'.'));
            (!is_zero).then_some(QuotaLimit(billionths.max(1)))
        };
        read().ok_or_else(|| ParseQuotaLimitError(text.to_owned()))
    }
}

impl From<QuotaLimit> for String {
    fn from(limit: QuotaLimit) -> String {
        limit.to_string()
    }
}

impl TryFrom<String> for QuotaLimit {
    type Error = ParseQuotaLimitError;

    fn try_from(text: String) -> Result<QuotaLimit, ParseQuotaLimitError> {
        text.parse()
    }
}

/// The entity of a quota: a user, a client by its `client.id`, or both; or an address. An empty
/// name is the default (`--entity-default`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[expect(missing_docs, reason = "named for what they are")]
pub struct QuotaEntity {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
}

impl QuotaEntity {
    /// Its names, with Kafka's entity type for each.
    pub fn components(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let parts = [("user", &self.user), ("client-id", &self.client_id), ("ip", &self.ip)];
        parts.into_iter().filter_map(|(kind, name)| Some((kind, name.as_deref()?)))
    }
}

impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (kind, name)) in self.components().enumerate() {
            let gap = if index == 0 { "" } else { ", " };
            let name = if name.is_empty() { "*" } else { name };
            write!(f, "{gap}{kind} {name}")?;
        }
        Ok(())
    }
}
