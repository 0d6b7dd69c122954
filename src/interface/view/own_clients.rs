//! The producers and consumers that commands have started on the console's side.

use crate::Rate;
use crate::messages::OWN_CLIENT_PREFIX;
use kafkarium_command::values::RecordRate;
use std::sync::Arc;

/// The `client.id` of this program's commands and forms.
pub const OWN_CLIENT_ID: &str = "kafkarium";

/// A load, or a member of a group, that runs in the background.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OwnClient {
    /// Its name in commands. A load and a consumer may have the same one.
    pub name: Arc<str>,
    /// The group of a consumer; `None` for a load.
    pub group: Option<Arc<str>>,
    /// The topics of a load.
    pub topics: Vec<String>,
    /// The rate that a load tries to keep.
    pub rate: Option<RecordRate>,
    /// The acknowledged records of a load.
    pub acked: u64,
    /// Their rate, which the observer measures. With `acks=0`, that of the records in the logs.
    pub acked_per_s: Rate,
    /// Whether a load is paused. The pause of a consumer is a fault.
    pub is_paused: bool,
}

impl OwnClient {
    pub fn load(
        name: &str,
        topics: Vec<String>,
        rate: RecordRate,
        acked: u64,
        is_paused: bool,
    ) -> OwnClient {
        OwnClient {
            name: name.into(),
            topics,
            rate: Some(rate),
            acked,
            is_paused,
            ..OwnClient::default()
        }
    }

    pub fn consumer(name: &str, group: &str) -> OwnClient {
        OwnClient { name: name.into(), group: Some(group.into()), ..OwnClient::default() }
    }

    /// The `client.id` of its requests.
    pub fn client_id(&self) -> Arc<str> {
        match self.group {
            Some(_) => Arc::clone(&self.name),
            None => load_client_id(&self.name),
        }
    }
}

/// The `client.id` of the load with this name.
pub fn load_client_id(name: &str) -> Arc<str> {
    format!("{OWN_CLIENT_PREFIX}{name}").into()
}

/// The `client.id` with which the console reads records for its own screens. It shows its errors
/// there, so they are no findings.
pub const CONSOLE_CLIENT_ID: &str = "kafkarium-console";

/// The `client.id` with which the demo deletes its own old records. Like retention, that has no
/// event.
pub const DEMO_RETENTION_CLIENT_ID: &str = "kafkarium-demo-retention";

/// Whether a `client.id` is that of a command of this program, or of one of its loads.
pub fn is_own_client_id(id: &str) -> bool {
    id == OWN_CLIENT_ID || id.starts_with(OWN_CLIENT_PREFIX)
}
