//! The controller's view of brokers: registration, heartbeats, fencing, controlled shutdown,
//! removal (`ClusterControlManager`, `BrokerHeartbeatManager`).
//!
//! Invariants: a broker's epoch is the offset of its registration record, so a later registration
//! has a higher one. A fenced broker is unfenced only after it has applied its own registration.
//! After an unclean shutdown, a broker is in no ISR and no ELR when it registers again (KIP-966).
//! Without ELR, it stays in an ISR that would be empty.
//!
//! Sessions are not in the log: a new controller gives every unfenced broker a full session
//! timeout.
//!
//! Deviation from Kafka: a broker that registers again with the same log directory proves that its
//! old process has ended, because two processes cannot use one. So it is fenced before the session
//! timeout; `RESTART_GRACE_DIVISOR` explains why not at once.

use crate::controller::damaged;
use crate::controller::decision_builder::{
    BulkPartitionChangeCause, ControllerDecisionBuilder, LeaderAndIsrSweep,
};
use crate::controller::image::{BrokerImage, MetadataImage};
use crate::controller::leaders;
use crate::controller::record::MetadataRecord;
use crate::mutate::Mutate;
use crate::observe::{EventKind, FencingReason};
use kafka_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, RegisterBrokerRequest, RegisterBrokerResponse,
};
use std::collections::BTreeMap;

/// A broker that returns is fenced after this part of a session timeout, or as soon as all others
/// have returned. Brokers that return together are fenced together, so that each partition changes
/// once and not once per broker.
const RESTART_GRACE_DIVISOR: u64 = 12;

/// The metadata offset of a broker that has sent no heartbeat to this controller yet.
const UNKNOWN_METADATA_OFFSET: i64 = -1;

/// What the controller knows of a broker from its requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct BrokerHeartbeatSession {
    expires_at: Instant,
    is_fenced: bool,
    /// The last offset of the metadata log that it has applied.
    metadata_offset: i64,
    /// In controlled shutdown: the other brokers must apply the log up to here first.
    shutdown_offset: Option<i64>,
    /// Set when the broker's next process asks to register: this one has ended.
    restart: Option<PreviousBrokerShutdown>,
}

/// What a restarted broker reports when it registers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PreviousBrokerShutdown {
    /// It has lost no records.
    is_clean: bool,
}

/// The sessions of all brokers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BrokerHeartbeatSessions {
    timeout_ms: u64,
    by_broker: BTreeMap<BrokerId, BrokerHeartbeatSession>,
    /// When the old sessions of returned brokers end.
    restart_grace_until: Instant,
}

impl BrokerHeartbeatSessions {
    /// A new session for every registered broker.
    pub(crate) fn from_image(
        image: &MetadataImage,
        now: Instant,
        timeout_ms: u64,
    ) -> BrokerHeartbeatSessions {
        let mut sessions = BrokerHeartbeatSessions {
            timeout_ms,
            by_broker: BTreeMap::new(),
            restart_grace_until: now,
        };
        for (broker, registration) in &image.brokers {
            sessions.renew(*broker, now, UNKNOWN_METADATA_OFFSET).is_fenced = registration.fenced;
        }
        sessions
    }

    /// The unfenced brokers, each with the time at which its session runs out.
    pub(crate) fn unfenced_expiries(&self) -> impl Iterator<Item = (BrokerId, Instant)> {
        let unfenced = self.by_broker.iter().filter(|(_, session)| !session.is_fenced);
        unfenced.map(|(broker, session)| (*broker, session.expires_at))
    }

    /// When the first of these sessions expires.
    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.unfenced_expiries().map(|(_, expires_at)| expires_at).min()
    }

    /// Records whether the metadata log has the broker fenced.
    pub(crate) fn set_fenced(&mut self, broker: BrokerId, is_fenced: bool) {
        if let Some(session) = self.by_broker.get_mut(&broker) {
            session.is_fenced = is_fenced;
        }
    }

    /// Gives a broker's session a full timeout from now. A broker without a session gets one, as a
    /// fenced broker.
    fn renew(
        &mut self,
        broker: BrokerId,
        now: Instant,
        metadata_offset: i64,
    ) -> &mut BrokerHeartbeatSession {
        let expires_at = now.plus_millis(self.timeout_ms);
        let fresh = BrokerHeartbeatSession {
            expires_at,
            is_fenced: true,
            metadata_offset,
            shutdown_offset: None,
            restart: None,
        };

        let session = self.by_broker.entry(broker).or_insert(fresh);
        session.expires_at = expires_at;
        session.metadata_offset = metadata_offset;
        session.restart = None;
        session
    }

    /// Whether a broker is unfenced and its session has not expired. Otherwise another process can
    /// register with its id.
    fn is_alive(&self, broker: BrokerId, now: Instant) -> bool {
        self.by_broker
            .get(&broker)
            .is_some_and(|session| !session.is_fenced && session.expires_at > now)
    }

    /// Shortens the session of a broker whose old process has ended.
    fn shorten_after_restart(
        &mut self,
        broker: BrokerId,
        now: Instant,
        restart: PreviousBrokerShutdown,
    ) {
        // The first broker that returns starts the grace period, and those that follow share it.
        if self.restart_grace_until <= now {
            self.restart_grace_until = now.plus_millis(self.timeout_ms / RESTART_GRACE_DIVISOR);
        }
        if let Some(session) = self.by_broker.get_mut(&broker) {
            session.restart = Some(restart);
        }

        // When every unfenced broker has returned, there is none left to wait for.
        let all_restarted =
            self.by_broker.values().all(|session| session.is_fenced || session.restart.is_some());
        let end = if all_restarted { now } else { self.restart_grace_until };
        for session in self.by_broker.values_mut().filter(|session| session.restart.is_some()) {
            session.expires_at = session.expires_at.min(end);
        }
    }

    /// The offset up to which all active brokers but one have applied the log.
    fn lowest_active_offset(&self, draft: &ControllerDecisionBuilder, except: BrokerId) -> i64 {
        let active = self
            .by_broker
            .iter()
            .filter(|(broker, _)| **broker != except && draft.is_broker_active(**broker));
        active.map(|(_, session)| session.metadata_offset).min().unwrap_or(i64::MAX)
    }
}

/// The registration behind a broker's request.
///
/// # Errors
/// STALE_BROKER_EPOCH if it is not the current one: the broker has to register again (KIP-631).
pub(super) fn check_broker_epoch(
    image: &MetadataImage,
    broker: BrokerId,
    broker_epoch: i64,
) -> Result<&BrokerImage, ErrorCode> {
    let registration = image.brokers.get(&broker).ok_or(ErrorCode::StaleBrokerEpoch)?;
    if registration.broker_epoch == broker_epoch {
        Ok(registration)
    } else {
        Err(ErrorCode::StaleBrokerEpoch)
    }
}

/// Registers a broker that has started. It starts fenced, after its previous registration has left
/// all ISRs.
///
/// The response is DUPLICATE_BROKER_REGISTRATION while the previous session lasts, and
/// OPERATION_NOT_ATTEMPTED while partitions remain to be changed.
pub(super) fn register_broker(
    sessions: &mut BrokerHeartbeatSessions,
    draft: &mut ControllerDecisionBuilder,
    now: Instant,
    request: &RegisterBrokerRequest,
) -> RegisterBrokerResponse {
    let error_response = |error| RegisterBrokerResponse { error, broker_epoch: -1 };
    let broker = request.broker;
    let existing = draft.image.brokers.get(&broker);

    if let Some(existing) = existing {
        if existing.incarnation == request.incarnation {
            // It missed the response and repeats the request: nothing has changed.
            sessions.renew(broker, now, UNKNOWN_METADATA_OFFSET).is_fenced = existing.fenced;
            return RegisterBrokerResponse {
                error: ErrorCode::None,
                broker_epoch: existing.broker_epoch,
            };
        }

        if sessions.is_alive(broker, now) {
            // Two processes cannot use one log directory, so the old one has ended.
            if existing.directory == request.directory {
                let is_clean = is_clean_restart(draft, existing, request);
                sessions.shorten_after_restart(broker, now, PreviousBrokerShutdown { is_clean });
                fence_expired_brokers(sessions, draft, now);
            }
            return error_response(ErrorCode::DuplicateBrokerRegistration);
        }
    }

    let mut others = draft.image.brokers.iter().filter(|(other, _)| **other != broker);
    if others.any(|(_, other)| other.directory == request.directory) {
        return error_response(ErrorCode::InvalidRegistration);
    }
    if draft.is_leaving_isrs(broker) {
        // Its old process has not left all ISRs yet.
        return error_response(ErrorCode::OperationNotAttempted);
    }

    // The previous registration leaves the ISRs, and after an unclean shutdown the ELRs too.
    let is_wiped = has_new_disk(draft, request);
    let is_clean =
        !is_wiped && existing.is_some_and(|existing| is_clean_restart(draft, existing, request));
    damaged::on_broker_registered(draft, broker, &request.damage);
    let cause = if is_clean {
        BulkPartitionChangeCause::BrokerLeft(broker)
    } else {
        BulkPartitionChangeCause::UncleanRestart { broker, is_wiped }
    };
    let was_unfenced = existing.is_some_and(|existing| !existing.fenced);
    let has_left = LeaderAndIsrSweep::new(cause).run_before_registration(draft, was_unfenced);
    if was_unfenced {
        draft.emit_event(EventKind::BrokerFenced { broker, reason: FencingReason::Restarted });
    }
    if !has_left {
        return error_response(ErrorCode::OperationNotAttempted);
    }

    // A broker's epoch is the offset of its registration record.
    let broker_epoch = draft.next_offset();
    draft.push_record(MetadataRecord::RegisterBroker {
        broker,
        incarnation: request.incarnation,
        directory: request.directory,
        broker_epoch,
        host: request.host.clone(),
        port: request.port,
        rack: request.rack.clone(),
        is_controller: request.is_controller,
    });
    sessions.by_broker.remove(&broker);
    sessions.renew(broker, now, UNKNOWN_METADATA_OFFSET);

    RegisterBrokerResponse { error: ErrorCode::None, broker_epoch }
}

/// Whether a broker registers with another log directory than the last time. With ELR that includes
/// a broker that was unregistered meanwhile, because it can still be a last known leader.
fn has_new_disk(draft: &ControllerDecisionBuilder, request: &RegisterBrokerRequest) -> bool {
    if let Some(existing) = draft.image.brokers.get(&request.broker) {
        return existing.directory != request.directory;
    }
    if !draft.has_elr() {
        return false;
    }

    let last_directory = draft.image.unregistered_directories.get(&request.broker);
    let is_new = last_directory.is_some_and(|directory| *directory != request.directory);
    draft.config.mutate(Mutant::WipedReplicaKeepsClaim, is_new, || false)
}

/// Whether a broker with the same disk has kept all records: it names its last registration only
/// after a clean shutdown (KIP-966).
fn is_clean_restart(
    draft: &ControllerDecisionBuilder,
    existing: &BrokerImage,
    request: &RegisterBrokerRequest,
) -> bool {
    let is_clean = existing.broker_epoch == request.previous_broker_epoch;
    draft.config.mutate(Mutant::UncleanReplicaKeepsPlace, is_clean, || true)
}

/// A broker's states, which heartbeats change (`BrokerControlState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BrokerControlState {
    Fenced,
    Unfenced,
    ControlledShutdown,
    ShutdownNow,
}

/// Renews a broker's session, and moves the broker towards the state that it requests: fenced,
/// unfenced or shut down.
pub(super) fn handle_heartbeat(
    sessions: &mut BrokerHeartbeatSessions,
    draft: &mut ControllerDecisionBuilder,
    now: Instant,
    request: &BrokerHeartbeatRequest,
) -> BrokerHeartbeatResponse {
    let broker = request.broker;
    let registration = match check_broker_epoch(draft.image, broker, request.broker_epoch) {
        Ok(registration) => registration,
        Err(error) => {
            return BrokerHeartbeatResponse {
                error,
                is_caught_up: false,
                is_fenced: true,
                should_shut_down: false,
            };
        }
    };
    let current = match (registration.fenced, registration.in_controlled_shutdown) {
        (true, _) => BrokerControlState::Fenced,
        (false, true) => BrokerControlState::ControlledShutdown,
        (false, false) => BrokerControlState::Unfenced,
    };

    sessions.renew(broker, now, request.current_metadata_offset);
    let is_caught_up = request.current_metadata_offset >= registration.broker_epoch;
    let response = |is_fenced, should_shut_down| {
        let error = ErrorCode::None;
        BrokerHeartbeatResponse { error, is_caught_up, is_fenced, should_shut_down }
    };

    // A fenced broker that leaves will register again: this is a late heartbeat of its old process.
    if draft.is_being_fenced(broker) || (registration.fenced && draft.is_leaving_isrs(broker)) {
        return response(true, false);
    }
    damaged::on_damage_reported(draft, broker, &request.damaged);

    let next = next_broker_state(sessions, draft, current, request);
    let mut is_transition_complete = true;
    if next != current {
        is_transition_complete = apply_state_transition(draft, broker, registration, next);
    } else if next == BrokerControlState::ControlledShutdown
        && !draft.is_leaving_isrs(broker)
        && has_leaderships(draft, broker)
    {
        // The previous controller had not moved all leaderships.
        LeaderAndIsrSweep::new(BulkPartitionChangeCause::BrokerLeft(broker)).run_batch(draft);
    }

    // Once the broker has handed over its partitions, the session keeps the offset of that moment.
    // The other brokers have to apply the log up to there before it may stop.
    let has_handed_over = !draft.is_leaving_isrs(broker);
    let last_offset = draft.next_offset() - 1;
    let session = sessions.renew(broker, now, request.current_metadata_offset);
    session.is_fenced =
        matches!(next, BrokerControlState::Fenced | BrokerControlState::ShutdownNow);
    session.shutdown_offset = match next {
        BrokerControlState::ControlledShutdown if has_handed_over => {
            Some(session.shutdown_offset.unwrap_or(last_offset))
        }
        _ => None,
    };

    let should_shut_down = next == BrokerControlState::ShutdownNow && is_transition_complete;
    response(session.is_fenced, should_shut_down)
}

fn has_leaderships(draft: &ControllerDecisionBuilder, broker: BrokerId) -> bool {
    draft.image.partitions().any(|(_, _, state)| state.leader == Some(broker))
}

/// The state that a broker has after this heartbeat.
fn next_broker_state(
    sessions: &BrokerHeartbeatSessions,
    draft: &ControllerDecisionBuilder,
    current: BrokerControlState,
    request: &BrokerHeartbeatRequest,
) -> BrokerControlState {
    let is_leading =
        || draft.is_leaving_isrs(request.broker) || has_leaderships(draft, request.broker);
    let is_caught_up = request.current_metadata_offset >= request.broker_epoch;

    match current {
        BrokerControlState::Fenced if request.want_shut_down => BrokerControlState::ShutdownNow,
        BrokerControlState::Fenced if !request.want_fence && is_caught_up => {
            BrokerControlState::Unfenced
        }
        BrokerControlState::Unfenced
            if request.want_shut_down && (request.want_fence || !is_leading()) =>
        {
            BrokerControlState::ShutdownNow
        }
        BrokerControlState::Unfenced if request.want_shut_down => {
            BrokerControlState::ControlledShutdown
        }
        BrokerControlState::Unfenced if request.want_fence => BrokerControlState::Fenced,
        BrokerControlState::ControlledShutdown => {
            let required_offset =
                sessions.by_broker.get(&request.broker).and_then(|session| session.shutdown_offset);
            // A new controller does not know the offset: the others have to reach the end of the
            // log.
            let required_offset = required_offset.unwrap_or(draft.next_offset() - 1);
            let others_have_applied =
                required_offset <= sessions.lowest_active_offset(draft, request.broker);
            if !is_leading() && others_have_applied {
                BrokerControlState::ShutdownNow
            } else {
                current
            }
        }
        state => state,
    }
}

/// Writes the records that put a broker into the state `next`, and changes its partitions
/// accordingly. Returns whether that is complete; if not, later steps continue it.
fn apply_state_transition(
    draft: &mut ControllerDecisionBuilder,
    broker: BrokerId,
    registration: &BrokerImage,
    next: BrokerControlState,
) -> bool {
    let change = |fenced, in_controlled_shutdown| MetadataRecord::BrokerRegistrationChange {
        broker,
        broker_epoch: registration.broker_epoch,
        fenced,
        in_controlled_shutdown,
    };

    match next {
        BrokerControlState::Fenced | BrokerControlState::ShutdownNow if registration.fenced => true,
        BrokerControlState::Fenced | BrokerControlState::ShutdownNow => {
            let is_shutdown = next == BrokerControlState::ShutdownNow;
            let reason = if is_shutdown {
                FencingReason::ControlledShutdown
            } else {
                FencingReason::Requested
            };
            draft.emit_event(EventKind::BrokerFenced { broker, reason });
            LeaderAndIsrSweep::with_fencing(BulkPartitionChangeCause::BrokerLeft(broker))
                .run_batch(draft)
        }
        BrokerControlState::Unfenced => {
            draft.push_record(change(Some(false), None));
            draft.emit_event(EventKind::BrokerUnfenced { broker });
            LeaderAndIsrSweep::new(BulkPartitionChangeCause::BrokerUnfenced(broker))
                .run_batch(draft)
        }
        BrokerControlState::ControlledShutdown => {
            draft.push_record(change(None, Some(true)));
            LeaderAndIsrSweep::new(BulkPartitionChangeCause::BrokerLeft(broker)).run_batch(draft)
        }
    }
}

/// Fences every broker whose session has expired.
pub(super) fn fence_expired_brokers(
    sessions: &mut BrokerHeartbeatSessions,
    draft: &mut ControllerDecisionBuilder,
    now: Instant,
) {
    let image = draft.image;
    let mut brokers = Vec::new();
    let mut unclean = Vec::new();
    for (&broker, session) in &mut sessions.by_broker {
        let is_expired = session.expires_at <= now && !session.is_fenced;
        let is_unfenced =
            image.brokers.get(&broker).is_some_and(|registration| !registration.fenced);
        if !is_expired || !is_unfenced {
            continue;
        }

        session.is_fenced = true;
        session.shutdown_offset = None;
        brokers.push(broker);
        if session.restart.is_some_and(|restart| !restart.is_clean) {
            unclean.push(broker);
        }

        let reason = if session.restart.is_some() {
            FencingReason::Restarted
        } else {
            FencingReason::SessionExpired
        };
        draft.emit_event(EventKind::BrokerFenced { broker, reason });
    }

    // One sweep removes all of them, so that each partition changes only once.
    if !brokers.is_empty() {
        LeaderAndIsrSweep::with_fencing(BulkPartitionChangeCause::SessionsExpired {
            brokers,
            unclean,
        })
        .run_batch(draft);
    }
}

/// Removes a broker. Its replicas stay assigned, but leave ISR and ELR.
pub(super) fn unregister_broker(
    sessions: &mut BrokerHeartbeatSessions,
    draft: &mut ControllerDecisionBuilder,
    request: &UnregisterBrokerRequest,
) -> UnregisterBrokerResponse {
    let broker = BrokerId::from(request.broker_id);
    let Some(registration) = draft.image.brokers.get(&broker) else {
        let message = format!("Broker ID {broker} is not currently registered");
        return UnregisterBrokerResponse::default()
            .with_error_code(ErrorCode::BrokerIdNotRegistered.code())
            .with_error_message(Some(StrBytes::from_string(message)));
    };

    if !registration.fenced {
        draft.emit_event(EventKind::BrokerFenced { broker, reason: FencingReason::Unregistered });
    }
    leaders::on_broker_unregistered(draft, broker);
    draft.push_record(MetadataRecord::UnregisterBroker {
        broker,
        broker_epoch: registration.broker_epoch,
    });
    sessions.by_broker.remove(&broker);
    UnregisterBrokerResponse::default()
}

#[cfg(test)]
mod tests;
