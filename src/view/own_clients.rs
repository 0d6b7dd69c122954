//! The producers and consumers that commands have started on the console's side.

use std::sync::Arc;

/// A load, or a member of a group, that runs in the background.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnClient {
    /// Its name in commands. A load and a consumer may have the same one.
    pub name: Arc<str>,
    /// The group of a consumer; `None` for a load.
    pub group: Option<Arc<str>>,
}

impl OwnClient {
    pub fn load(name: &str) -> OwnClient {
        OwnClient { name: name.into(), group: None }
    }

    pub fn consumer(name: &str, group: &str) -> OwnClient {
        OwnClient { name: name.into(), group: Some(group.into()) }
    }
}
