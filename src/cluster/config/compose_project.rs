//! [`ComposeProject`]: the identity of a compose project, as options and data folders record it.

use serde::{Deserialize, Serialize};
use std::path::Path;
use xxhash_rust::xxh3::xxh3_64;

/// A cluster of a compose project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComposeProject {
    /// The absolute path that identifies the project.
    pub file: String,
    /// The first broker, unless the cluster is the file's first one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// The hash of the file's content, by which a project is recognised after a move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_hash: Option<String>,
}

impl ComposeProject {
    /// `content` is that of the compose file, if it can be read again.
    pub fn new(file: &Path, service: Option<String>, content: Option<&str>) -> ComposeProject {
        let content_hash = content.map(|text| format!("{:016x}", xxh3_64(text.as_bytes())));
        ComposeProject { file: file.to_string_lossy().into_owned(), service, content_hash }
    }

    /// Whether `recorded` is a cluster of the same project, which may have been moved since.
    pub(crate) fn has_file_of(&self, recorded: &ComposeProject) -> bool {
        let has_same_content =
            self.content_hash.is_some() && self.content_hash == recorded.content_hash;
        let is_gone = || !Path::new(&recorded.file).parent().is_some_and(Path::exists);
        self.file == recorded.file || (has_same_content && is_gone())
    }
}
