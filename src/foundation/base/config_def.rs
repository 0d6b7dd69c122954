//! The definition of a configuration: its type, scope, allowed values and synonyms (Kafka's
//! `ConfigDef`).

/// The type of a value (`ConfigDef.Type`), with its number in DescribeConfigs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are Kafka's own")]
#[repr(i8)]
pub enum ConfigType {
    Boolean = 1,
    String = 2,
    Int = 3,
    Short = 4,
    Long = 5,
    Double = 6,
    List = 7,
    Class = 8,
    Password = 9,
}

/// What a configuration belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigScope {
    Topic,
    /// A broker, or all of them.
    Broker,
    Group,
    /// A subscription of clients' metrics.
    ClientMetrics,
}

/// Whether a value may change while brokers run (KIP-226).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigUpdateMode {
    /// Only at a broker's start.
    ReadOnly,
    /// For one broker or for all.
    PerBroker,
    /// For all brokers; for a single one only as a test.
    ClusterWide,
}

/// Which values are allowed, beyond what the type allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigValidator {
    Any,
    /// Numbers from this one up.
    AtLeast(i64),
    /// Numbers from the first to the second.
    Between(i64, i64),
    /// −1, or numbers from 1 to this.
    Level(i64),
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// Some of these words, and one at least.
    ListOf(&'static [&'static str]),
    /// Some of these words, or none.
    AnyOf(&'static [&'static str]),
    /// A decimal fraction from 0 to 1.
    Ratio,
    /// `partition:broker` pairs, or `*`.
    Replicas,
    /// Where a share group starts.
    ShareReset,
    /// Principals between semicolons.
    Principals,
    /// Rules for the names of certificates.
    MappingRules,
}

/// A broker configuration that a topic configuration falls back on, and the factor between their
/// units.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BrokerConfigFallback {
    /// The broker's configuration.
    pub name: &'static str,
    /// 3,600,000 for `log.retention.hours` and `retention.ms`.
    pub factor: i64,
}

/// One configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConfigDef {
    /// Kafka's name.
    pub name: &'static str,
    /// The type of its values.
    pub kind: ConfigType,
    /// Kafka's default; `None` for null.
    pub default: Option<&'static str>,
    /// What it belongs to.
    pub scope: ConfigScope,
    /// Whether it may change while brokers run.
    pub update: ConfigUpdateMode,
    /// Which values are allowed.
    pub validator: ConfigValidator,
    /// For topics and groups: the configurations that they fall back on. The first that is set
    /// applies.
    pub synonyms: &'static [BrokerConfigFallback],
    pub doc: &'static str,
    /// False if it is only accepted and shown.
    pub has_effect: bool,
}

impl ConfigDef {
    pub const fn without_effect(self) -> ConfigDef {
        ConfigDef { has_effect: false, ..self }
    }
}
