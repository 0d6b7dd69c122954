//! Which groups read which topics of an attached cluster. Clients cannot see its producers.

use super::handle::AttachedCluster;
use crate::execute::pipelines;
use kafkarium_command::{PipelineRecordsArgs, Reply};
use kafkarium_observer::view::ReadRequest;

/// How long all groups are requested, in milliseconds.
const POLL_GROUPS_MS: u64 = 10_000;

impl AttachedCluster {
    /// Carries out `pipelines`.
    pub(super) fn execute_pipelines(&self, name: Option<&str>, tapping: &PipelineRecordsArgs) -> Reply {
        let now_ms = self.inner.now_ms();
        {
            let mut watch = self.inner.observed();
            watch.all_groups_until_ms = now_ms + POLL_GROUPS_MS;
            watch.poll_status.attached.is_loading = true;
        }
        self.wait_for_responses();
        let observed = self.inner.observed().observer.pipelines(0);
        let read = &mut |request: &ReadRequest, max| self.inner.workload.read_existing(request, max);
        pipelines::execute_pipelines(&observed, name, tapping, read).unwrap_or_else(|failed| failed)
    }
}
