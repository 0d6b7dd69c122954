//! The console in a browser, without the browser: a function from a request of the page to a
//! response.
//!
//! The top folder `web/` has the page, in TypeScript. It sends input and the time as JSON
//! (`messages`), and gets terminal output, the scene as SVG, and the state of its texts and
//! buttons. `start` is its first screen. Console, simulator and lessons are those of the terminal
//! program.
//!
//! Invariants: no clock, thread, file or random number is used here, and the module imports no
//! function. So tests run natively.
//!
//! Not here: screens and their texts (`kafkarium_tui`), and the format of links
//! (`kafkarium_cluster`).
#![deny(unsafe_code)]

mod checks;
#[cfg(target_family = "wasm")]
mod exports;
mod lesson_text;
pub mod messages;
mod output;
mod page_state;
pub mod panic_link;
mod reload_state;
mod scene;
mod screen;
pub mod session;
mod start;
#[cfg(test)]
mod tests;
