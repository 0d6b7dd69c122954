//! The state of a broker's page, and the data of `broker describe`.

use crate::list::{ListCursor, ListState};
use kafkarium_view::BrokerId;
use serde::Deserialize;

#[derive(Debug, Clone, Default)]
pub struct BrokerPage {
    /// The last request: its broker, how many partitions that led then, and the real time in
    /// milliseconds.
    pub(super) requested: Option<(BrokerId, u32, u64)>,
    /// Its result, or why there is none.
    pub(super) description: Option<Result<BrokerDescription, String>>,
    /// The settings get the keys, not the partitions.
    pub(super) is_settings_focused: bool,
    pub(super) log_dirs: ListCursor,
    pub(super) leads: ListState<String>,
    pub(super) settings: ListState<String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct BrokerDescription {
    pub address: String,
    pub leads: Vec<LedTopic>,
    pub log_dirs: Vec<LogDir>,
    pub log_dirs_error: String,
    pub settings: Vec<BrokerSetting>,
    pub settings_error: String,
}

/// The partitions of a topic that the broker leads.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct LedTopic {
    pub topic: String,
    pub partitions: Vec<i32>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct LogDir {
    pub path: String,
    pub replicas: u64,
    pub bytes: u64,
    pub usable_bytes: Option<u64>,
    pub error: Option<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct BrokerSetting {
    pub name: String,
    /// `None` for null, and for a secret.
    pub value: Option<String>,
    pub source: String,
    pub sensitive: bool,
}
