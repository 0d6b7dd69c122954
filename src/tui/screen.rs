//! The names of the screens. `screens` has their state, keys and drawing.

/// What the body shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, strum::VariantArray)]
pub enum Screen {
    /// Brokers and partitions.
    #[default]
    Cluster,
    /// The replicas and records of one partition.
    Partition,
    /// Messages in flight.
    Wire,
    /// Consumer groups.
    Groups,
    /// Topics and their settings.
    Topics,
    /// The metadata quorum.
    Quorum,
    /// Links, faults, and the effects of more.
    Faults,
    /// Where data flows.
    Pipelines,
    /// Lessons.
    Learn,
    /// ACLs, users and quotas.
    Access,
}

impl Screen {
    /// Every screen, in the order of the tabs.
    pub const ALL: &[Screen] = <Screen as strum::VariantArray>::VARIANTS;
}
