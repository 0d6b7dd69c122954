//! The hosts. Two run the engine: the live one on sockets, and the simulated one with a seed. Two only observe: attached clusters and recordings. The
//! options and the data folder of a cluster are here too.

pub mod attached;
pub mod control_socket;
pub mod data_dir;
mod event_json;
pub mod execute;
pub mod listeners;
pub mod live;
pub mod options;
pub mod racks;
pub mod recorded;
mod requests;
pub mod sim;
