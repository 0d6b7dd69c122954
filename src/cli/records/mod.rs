//! The commands under the heading “Records” of `--help`.

pub(crate) mod consume;
mod consume_output;
pub(crate) mod copy;
pub(crate) mod csv_input;
pub(crate) mod format;
pub(crate) mod produce;
mod produce_check;
mod produce_guards;
mod produce_input;
mod produce_run;
mod produce_warnings;
pub(crate) mod resend;
pub(crate) mod schemas;
mod shared_verb;
pub(crate) mod sql;
