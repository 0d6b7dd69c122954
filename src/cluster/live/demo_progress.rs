//! How far the start of the demo workload has come.
//!
//! Not here: the start itself (`cluster/common/execute/demo.rs`).

use crate::LiveCluster;
use kafkarium_cluster::execute::HostQueries;
use kafkarium_command::{ClusterPredicate, Command, DEMO_TOPICS};
use kafkarium_workload::demo::{CONSUMER_COUNT, FALLBACK_GROUP, GROUP};

impl LiveCluster {
    /// Whether the demo workload was started in this process. It may have been stopped since.
    pub fn has_started_demo(&self) -> bool {
        let commands = self.inner.lock_commands();
        commands.command_history().iter().any(|entry| matches!(entry.command, Command::Demo))
    }

    /// Whether the topics of the demo workload have leaders, and its consumers have partitions.
    pub fn is_demo_ready(&self) -> bool {
        let holds = |condition: String| {
            let predicate: ClusterPredicate = condition.parse().expect("a valid condition");
            self.clone().evaluate(&predicate).holds
        };

        DEMO_TOPICS.iter().all(|(topic, _)| holds(format!("leader {topic}-0 != none")))
            && [GROUP, FALLBACK_GROUP].iter().any(|group| {
                holds(format!("members {group} >= {CONSUMER_COUNT}"))
                    && holds(format!("state {group} = stable"))
            })
    }
}
