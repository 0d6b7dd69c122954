//! The commands under the heading “Run a cluster” of `--help`.

pub(crate) mod check;
pub(crate) mod ctl;
pub(crate) mod data;
pub(crate) mod serve;
pub(crate) mod up;
