//! The commands under the heading “Learn” of `--help`.

pub(crate) mod handout;
pub(crate) mod incident;
pub(crate) mod lesson_output;
pub(crate) mod lesson_source;
pub(crate) mod lessons;
pub(crate) mod mutant_search;
pub(crate) mod open_target;
pub(crate) mod play;
pub(crate) mod play_attached;
pub(crate) mod play_live;
pub(crate) mod play_recorder;
pub(crate) mod replay;
pub(crate) mod sim;
pub(crate) mod sim_progress;
pub(crate) mod world;
