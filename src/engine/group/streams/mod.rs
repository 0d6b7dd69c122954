//! Streams groups (KIP-1071): the coordinator knows the topology of a Kafka Streams application,
//! creates the topics between its parts, and assigns tasks to its members.
//!
//! It works as consumer groups do (`group/consumer`): a *group epoch*, a *target epoch* and *member
//! epochs*, and members that move towards their target with each heartbeat. What is assigned are
//! tasks instead of partitions: a subtopology has one for each partition of its largest source
//! topic.
//!
//! - [`record`], [`image`]: the durable state, and the only way to change it.
//! - [`topics`], [`update`], [`reconcile`], [`assignor`]: decisions, which create records.
//! - [`handlers`]: timers, and the calls from the coordinator.
//!
//! Invariant: at any offset of the log, no task has two members with valid epochs that may both run
//! it as the active one.
//!
//! Not here: regular expressions for source topics, updates of a topology, warm-up tasks.

pub(crate) mod assignor;
pub(crate) mod handlers;
pub(crate) mod image;
pub(crate) mod reconcile;
pub(crate) mod record;
pub(crate) mod topics;
pub(crate) mod update;

use crate::group::consumer::record::MemberReconciliationState;
use crate::group::consumer::timers::{InMemoryGroupState, MemberTimer};
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::record::StreamsMember;
use crate::group::streams::topics::ConfiguredTopology;
use crate::group::streams::update::StreamsHeartbeat;
use kafkarium_base::time::Instant;
use std::sync::Arc;

/// The part of a Streams group's state that is not in its records. It is lost with the coordinator.
#[derive(Debug, Clone, Default)]
pub(crate) struct StreamsGroupTransientState {
    /// Its members' timers, and when the topics were last checked.
    pub timers: InMemoryGroupState,
    /// The result of the last check of the topics.
    topology: Option<Arc<ConfiguredTopology>>,
    /// The first member that requested a shutdown of the application.
    shut_down_by: Option<Arc<str>>,
    /// When the initial rebalance delay of a new group ends.
    initial_delay_until: Option<Instant>,
    /// Rises when the tasks of a member with an endpoint change.
    endpoint_epoch: i32,
}

impl StreamsGroupTransientState {
    /// The group of an image: its members' sessions start now.
    pub(crate) fn load(
        image: &StreamsGroupImage,
        now: Instant,
        session_timeout_ms: u64,
    ) -> StreamsGroupTransientState {
        let mut group = StreamsGroupTransientState::default();
        for (id, member) in image.members() {
            group.timers.set_timer(id, MemberTimer::Session, now.plus_millis(session_timeout_ms));
            if image.current_assignment(id).state == MemberReconciliationState::UnrevokedPartitions
            {
                group.timers.set_timer(
                    id,
                    MemberTimer::Revocation,
                    now.plus_millis(rebalance_timeout_ms(member)),
                );
            }
        }
        group
    }

    /// Records a member's request to shut down the application. It may send that when it leaves.
    fn record_shutdown_request(&mut self, heartbeat: &StreamsHeartbeat) {
        if heartbeat.shuts_down {
            self.shut_down_by.get_or_insert_with(|| Arc::clone(&heartbeat.member));
        }
    }
}

fn rebalance_timeout_ms(member: &StreamsMember) -> u64 {
    u64::try_from(member.rebalance_timeout_ms).unwrap_or(0)
}
