//! The console: one model, one update function, one view.
//!
//! [`update::update`] takes a message, changes the `model` and returns commands as data.
//! [`draw::draw`] draws model and view into a buffer. [`driver::ConsoleModelDriver`] is the loop
//! around them. A screen is a folder of `screens`, with its `ScreenSpec`; dialogs are a closed
//! enum.
//!
//! Invariants: only [`kafkarium_view::ConsoleBackend`] gives access to the cluster. `draw` and
//! `update` are pure. Colours are only in `theme`, symbols in `glyphs`, keys in `keymap` and in
//! each screen's `keys`. Only `terminal` uses a terminal, threads, files, the environment or the
//! wall clock, so all other modules compile for a browser.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]
// Only the terminal and plain mode use some functions.
#![cfg_attr(target_family = "wasm", allow(dead_code))]

mod attached;
mod busy_sim;
pub mod commands;
mod dot_animation;
pub mod draw;
pub mod driver;
mod glyphs;
mod header;
pub mod headline;
mod held_key;
pub mod input;
mod key_bar;
pub mod key_binding;
mod key_names;
pub mod keymap;
mod layout;
pub mod list;
pub mod model;
pub mod msg;
mod notices;
pub mod numbers;
pub mod overlays;
pub mod pen;
pub mod plain;
pub mod regions;
pub mod saved_lesson;
pub mod scene;
pub mod screen;
pub mod screens;
pub mod screenshot;
mod search;
mod selection;
#[cfg(not(target_family = "wasm"))]
pub mod terminal;
pub mod text_input;
pub mod theme;
mod typed_values;
pub mod update;
pub mod widgets;

pub use glyphs::ascii_replacement;
pub use key_bar::modal_keys;
