//! The commands under the heading “Operate a cluster” of `--help`, and with them all
//! others of the command language.

pub(crate) mod acls;
pub(crate) mod group;
pub(crate) mod language;
pub(crate) mod offsets_file;
pub(crate) mod users;
