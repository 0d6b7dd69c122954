//! What clap does not do: help in groups, short help, and options after arguments.

pub(crate) mod grouped_help;
pub(super) mod long_help;
pub(crate) mod short_help;
pub(crate) mod trailing_options;
pub(crate) mod version;
