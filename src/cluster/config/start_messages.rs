//! What a start reports about the options of a cluster and its data folder.

/// The lines that the steps of a start collect for the user. They change nothing in the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StartMessages {
    /// Where the options come from.
    pub notices: Vec<String>,
    /// A notice that applies only if the cluster gets the voters of a compose file.
    pub controllers_notice: Option<String>,
    /// What differs from the options. The console shows only the first one.
    pub warnings: Vec<String>,
}
