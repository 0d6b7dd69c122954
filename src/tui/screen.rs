//! The names of the screens. `screens` has their state, keys and drawing.

/// What the body shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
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
    pub const ALL: [Screen; 10] = {
        use Screen::{
            Access, Cluster, Faults, Groups, Learn, Partition, Pipelines, Quorum, Topics, Wire,
        };
        [Cluster, Partition, Wire, Groups, Topics, Quorum, Faults, Pipelines, Learn, Access]
    };
}
