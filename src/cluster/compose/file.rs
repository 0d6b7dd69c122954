//! [`ComposeFile`]: one parsed compose file.
//!
//! Not here: reading and merging files (`project.rs`), and the fields of a service (`service.rs`).

use crate::Variables;
use crate::variables::interpolate;
use std::path::PathBuf;
use std::rc::Rc;
use yaml_serde::Value;

/// The YAML of one file, and what its values are relative to.
pub(crate) struct ComposeFile {
    pub root: Value,
    /// Relative paths in it start here.
    pub folder: PathBuf,
    /// The values of its substitutions.
    pub variables: Rc<Variables>,
}

impl ComposeFile {
    /// The entry of a name in a section such as `secrets`.
    pub(crate) fn definition(&self, section: &str, name: &str) -> Option<&Value> {
        self.root.get(section)?.get(name)
    }

    /// The services. A file of Compose 1 has them at its top.
    pub(crate) fn services(&self) -> impl Iterator<Item = (&str, &Value)> {
        let is_old = self.root.get("services").is_none();
        let section =
            self.root.get("services").unwrap_or(&self.root).as_mapping().into_iter().flatten();
        let named = section.filter_map(|(name, service)| Some((name.as_str()?, service)));
        named.filter(move |(name, service)| {
            !is_old || (!name.starts_with("x-") && service.get("image").is_some())
        })
    }

    pub(crate) fn path(&self, value: &Value) -> Option<PathBuf> {
        Some(self.folder.join(interpolate(value.as_str()?, &self.variables).ok()?))
    }
}
