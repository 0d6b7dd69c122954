//! The commands under the heading “Operate a cluster” of `--help`.

pub(crate) mod acls;
pub(crate) mod admin_args;
pub(crate) mod group;
pub(crate) mod offsets_file;
pub(crate) mod reassign;
pub(crate) mod users;
