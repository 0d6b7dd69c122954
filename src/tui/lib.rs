//! The console: one model, one update function, one view.
//!
//! [`update::update`] takes a message, changes the `model` and returns commands as data. [`draw::draw`] draws model and view into a buffer.
//! [`run::run`] is the loop around them. A screen is a folder of `screens`, with its [`screens::Parts`]; dialogs are a closed enum.
//!
//! Invariants: only [`kafkarium_observer::view::ConsoleBackend`] gives access to the cluster. `draw` and `update` are pure. Colours are only in
//! `theme`, symbols in `glyphs`, keys in `keymap` and in each screen's `keys`.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod asciicast;
pub mod commands;
pub mod draw;
pub mod glyphs;
pub mod header;
pub mod headline;
pub mod keymap;
pub mod layout;
pub mod list;
pub mod model;
pub mod msg;
pub mod numbers;
pub mod overlays;
pub mod pen;
pub mod plain;
pub mod recording;
pub mod run;
pub mod saving;
pub mod screens;
pub mod screenshot;
pub mod search;
pub mod terminal;
pub mod theme;
pub mod update;
pub mod widgets;
