//! What clap does not do: help in groups, short help, and tips in errors.

pub(crate) mod grouped_help;
pub(super) mod long_help;
pub(crate) mod short_help;
pub(crate) mod tips;
pub(crate) mod trailing_options;
pub(crate) mod version;
