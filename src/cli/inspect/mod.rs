//! The commands under the heading “Look at a cluster” of `--help`.

pub(crate) mod attach;
pub(crate) mod cluster_prompt;
pub(crate) mod clusters;
pub(crate) mod open;
