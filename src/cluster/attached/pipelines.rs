//! Which groups read which topics of an attached cluster. Clients cannot see its producers.

use super::handle::AttachedCluster;
use kafkarium_cluster::execute::pipelines::{self, PipelinesReport};
use kafkarium_command::{Reply, ShowPipelineRecordsArgs};
use kafkarium_view::TopicTailRequest;

/// How long all groups are requested, in milliseconds.
const POLL_GROUPS_MS: u64 = 10_000;

impl AttachedCluster {
    /// Executes the `pipelines` command.
    pub(super) fn execute_pipelines_command(
        &self,
        name: Option<&str>,
        records_args: &ShowPipelineRecordsArgs,
    ) -> Reply {
        let now_ms = self.inner.now_ms();
        let mut observed = self.inner.lock_state();
        observed.all_groups_until_ms = now_ms + POLL_GROUPS_MS;
        observed.poll_status.attached.is_loading = true;
        drop(observed);
        self.wait_for_responses();

        let observed = self.inner.lock_state();
        let observer = &observed.observer;
        let report = PipelinesReport::new(observer.pipeline_graph_with(name), name, observer);
        drop(observed);

        let read = &mut |request: &TopicTailRequest, max| {
            self.inner.workload.read_existing_records(request, max)
        };
        pipelines::execute_pipelines(&report, name, records_args, read).unwrap_or_else(Reply::from)
    }
}
