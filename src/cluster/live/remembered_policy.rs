//! Gives the existing topics the cleanup policy of an earlier start as their own setting, so that
//! the data folder can forget it.
//!
//! Invariant: no topic changes its effective policy. Until the folder has forgotten the policy, the
//! brokers start with it, and new topics get the default as their own setting. So a start can end
//! at any point.
//!
//! Not here: which policy is remembered (`cluster/config/retention.rs`).

use crate::handle::LiveCluster;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{ConfigCommand, ConfigResourceArg};
use kafkarium_engine::controller::configs::inherits_static_value;
use kafkarium_engine::controller::record::ConfigResource;

impl LiveCluster {
    /// Moves a remembered cleanup policy into the topics that have it from the brokers. The cluster
    /// has to be ready. Returns a warning if that is left to the next start.
    pub(super) fn keep_remembered_policy(&self) -> Option<String> {
        let policy = self.inner.remembered_policy.as_ref()?;
        let reason = self.set_policy_of_existing_topics(policy).err()?;
        Some(format!("{policy} stays the brokers' setting until the next start: {reason}"))
    }

    fn set_policy_of_existing_topics(&self, policy: &KeyValueArg) -> Result<(), String> {
        let image = self.inner.fetch_serving_image().ok_or("no broker answers")?;
        for name in image.topic_ids.keys() {
            let own = image.configs.get(&ConfigResource::Topic(name.clone()));
            if !inherits_static_value(&image, &self.inner.config, own, &policy.key) {
                continue;
            }

            self.alter_config(ConfigCommand::Alter {
                entity: ConfigResourceArg::Topic(name.clone()),
                set: vec![policy.clone()],
                delete: Vec::new(),
            })?;
        }

        self.inner.lock_manifest().forget_cleanup_policy().map_err(|error| error.to_string())
    }
}
