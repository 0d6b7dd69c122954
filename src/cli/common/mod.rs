//! What every command may need: input, output, progress, signals, and the options of the console
//! and of schema files.

pub(crate) mod buffered_output;
pub(crate) mod console;
pub(crate) mod formulas;
pub(crate) mod input;
pub(crate) mod output;
pub(crate) mod progress;
pub(crate) mod runtime;
pub(crate) mod schema_files;
pub(crate) mod signals;
