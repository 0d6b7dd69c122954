//! The simulated host: the brokers' own state machines with a simulated clock, network and disk. The same seed gives exactly the same run, and every
//! rule is checked after every event.

#[cfg(not(target_family = "wasm"))]
pub mod backend;
pub mod check;
pub mod clients;
pub mod faults;
pub mod interactive;
pub mod run;
pub mod world;
