//! The commands under the heading “Records” of `--help`.

pub(crate) mod consume;
pub(crate) mod copy;
pub(crate) mod csv_input;
pub(crate) mod format;
pub(crate) mod produce;
pub(crate) mod resend;
pub(crate) mod schemas;
pub(crate) mod send_window;
pub(crate) mod sql;
