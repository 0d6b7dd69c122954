//! Streams groups (KIP-1071): the coordinator knows the topology of a Kafka Streams application, creates the topics between its parts, and assigns
//! tasks to its members.
//!
//! It works as consumer groups do (`group/consumer`): a *group epoch*, a *target epoch* and *member epochs*, and members that move towards their target
//! with each heartbeat. What is assigned are tasks instead of partitions: a subtopology has one for each partition of its largest source topic.
//!
//! - [`record`], [`image`]: the durable state, and the only way to change it.
//! - [`topics`], [`update`], [`reconcile`], [`assignor`]: decisions, which create records.
//! - [`handlers`]: timers, and the calls from the coordinator.
//!
//! Invariant: at any offset of the log, no task has two members with valid epochs that may both run it as the active one.
//!
//! Not here, as in Kafka 4.2: static members, regular expressions for source topics, updates of a topology, warm-up tasks.

pub mod assignor;
pub mod handlers;
pub mod image;
pub mod reconcile;
pub mod record;
pub mod topics;
pub mod update;
