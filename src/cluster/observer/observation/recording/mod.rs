//! The recording of a cluster: the recorded states, the views of them, and the file.

pub mod file;
pub(super) mod past;
pub mod recorder;
mod stored_faults;
mod stored_state;
