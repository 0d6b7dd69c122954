//! Members of share groups (KIP-932), and the partitions that each of them reads. Several members
//! read the same partition, and a member may use its assignment at once.
//!
//! As in consumer groups there are a group epoch, a target epoch and member epochs, and members
//! send heartbeats. `engine/share/` has the delivery state of records. It is initialized before a
//! partition is assigned for the first time, and ends with the group, with the topic, or when an
//! administrator deletes it.
//!
//! - [`record`], [`image`]: the durable state, and the only way to change it.
//! - [`update`], [`assignor`]: decisions, which create records.
//! - [`handlers`], [`states`]: the calls from the coordinator.

pub(crate) mod assignor;
pub(crate) mod handlers;
pub(crate) mod image;
pub(crate) mod record;
pub(crate) mod states;
pub(crate) mod update;

use crate::group::consumer::timers::{InMemoryGroupState, MemberTimer};
use crate::group::share::image::ShareGroupImage;
use kafkarium_base::time::Instant;

/// The part of a share group's state that is not in its records.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShareGroupRuntime {
    /// Its members' timers, and its last rebalances.
    pub timers: InMemoryGroupState,
    /// Whether share coordinators are initializing states of its partitions.
    pub is_initializing: bool,
}

impl ShareGroupRuntime {
    /// The group of an image: its members' sessions start now.
    pub(crate) fn load(
        image: &ShareGroupImage,
        now: Instant,
        session_timeout_ms: u64,
    ) -> ShareGroupRuntime {
        let mut group = ShareGroupRuntime::default();
        for (id, _) in image.members() {
            group.timers.set_timer(id, MemberTimer::Session, now.plus_millis(session_timeout_ms));
        }
        group
    }
}
