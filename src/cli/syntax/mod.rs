//! What clap does not do: help in groups, the command lines of other tools, and tips in errors.

pub(crate) mod grouped_help;
pub(crate) mod habits;
pub(crate) mod short_help;
pub(crate) mod tips;
pub(crate) mod version;
