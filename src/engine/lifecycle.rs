//! A broker's registration with the controller: registration, heartbeats, fencing, controlled
//! shutdown (Kafka's `BrokerLifecycleManager`). It creates the requests and handles the responses;
//! the broker sends them.
//!
//! A broker whose store was not closed cleanly registers without its former epoch, and the
//! controller removes it from ISR and ELR (KIP-966).

use crate::config::BrokerConfig;
use crate::controller::BrokerToControllerRequest;
use crate::data_loss::StoreDataLoss;
use crate::io::{Ctx, StorageOp};
use crate::observe::EventKind;
use crate::replica::damaged::DamagedReplicaTracker;
use bytes::Bytes;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, PeerResponse, RegisterBrokerRequest,
    RegisterBrokerResponse,
};

/// The broker epoch of the last registration. After a clean shutdown it proves that no records were
/// lost.
const EPOCH_KEY: &str = "broker/epoch";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BrokerRegistrationState {
    /// A dedicated controller never registers.
    NotABroker,
    Unregistered,
    Registered {
        broker_epoch: i64,
    },
}

/// A broker's registration, heartbeats and controlled shutdown (Kafka's `BrokerLifecycleManager`).
#[derive(Debug, Clone)]
pub(crate) struct BrokerLifecycle {
    registration: BrokerRegistrationState,
    previous_broker_epoch: i64,
    is_fenced: bool,
    is_shutdown_requested: bool,
    may_stop: bool,
    in_flight: bool,
    next_attempt: Instant,
}

impl BrokerLifecycle {
    /// The state at the broker's start.
    pub(crate) fn recover(
        cx: &mut Ctx,
        is_dedicated_controller: bool,
        losses: &StoreDataLoss,
    ) -> BrokerLifecycle {
        let stored = cx
            .log_reader()
            .meta_value(EPOCH_KEY)
            .and_then(|bytes| Some(i64::from_be_bytes(bytes.as_ref().try_into().ok()?)));

        // If named values may be outdated, there is no proof of a clean shutdown.
        let is_clean = cx.log_reader().was_closed_cleanly()
            && losses.values.is_none()
            && losses.everything.is_none();
        if !is_clean && stored.is_some() {
            // This start may end cleanly before the registration, which proves nothing about the
            // previous one.
            cx.write(StorageOp::DeleteMeta { key: EPOCH_KEY.to_owned() });
        }

        let previous_broker_epoch = if is_clean { stored.unwrap_or(-1) } else { -1 };
        BrokerLifecycle {
            registration: if is_dedicated_controller {
                BrokerRegistrationState::NotABroker
            } else {
                BrokerRegistrationState::Unregistered
            },
            previous_broker_epoch,
            is_fenced: !is_dedicated_controller,
            is_shutdown_requested: false,
            may_stop: false,
            in_flight: false,
            next_attempt: cx.now,
        }
    }

    /// The broker epoch, once registered.
    pub(crate) fn broker_epoch(&self) -> Option<i64> {
        match self.registration {
            BrokerRegistrationState::NotABroker | BrokerRegistrationState::Unregistered => None,
            BrokerRegistrationState::Registered { broker_epoch } => Some(broker_epoch),
        }
    }

    /// Whether the controller has fenced it, as far as the broker knows.
    pub(crate) fn is_fenced(&self) -> bool {
        self.is_fenced
    }

    /// Whether a controlled shutdown is in progress.
    pub(crate) fn is_shutting_down(&self) -> bool {
        self.is_shutdown_requested
    }

    /// Whether the controller allows it to stop.
    pub(crate) fn may_stop(&self) -> bool {
        self.may_stop
    }

    /// Starts a controlled shutdown, with a heartbeat at once.
    pub(crate) fn begin_shutdown(&mut self, cx: &mut Ctx) {
        if !self.is_shutdown_requested {
            self.is_shutdown_requested = true;
            self.may_stop = self.registration == BrokerRegistrationState::NotABroker;
            self.next_attempt = cx.now;
            cx.emit(EventKind::ShutdownBegan);
        }
    }

    /// After a change of the controller or the metadata: sends the next request at once if the
    /// broker waits for something.
    pub(crate) fn retry_now_if_waiting(&mut self, now: Instant) {
        if !self.in_flight
            && (self.registration == BrokerRegistrationState::Unregistered
                || self.is_fenced
                || self.is_shutdown_requested)
        {
            self.next_attempt = self.next_attempt.min(now);
        }
    }

    /// Sends the next heartbeat at once, because it has urgent content.
    pub(crate) fn heartbeat_now(&mut self, now: Instant) {
        self.next_attempt = self.next_attempt.min(now);
    }

    /// The next request to the controller, if one is due. `applied_end` is the end of the applied
    /// metadata.
    pub(crate) fn poll_request(
        &mut self,
        now: Instant,
        config: &BrokerConfig,
        applied_end: i64,
        damages: &DamagedReplicaTracker,
    ) -> Option<BrokerToControllerRequest> {
        if self.in_flight || now < self.next_attempt || self.may_stop {
            return None;
        }

        self.in_flight = true;
        self.next_attempt = now.plus_millis(config.cluster.broker_heartbeat_interval_ms);

        Some(match self.registration {
            BrokerRegistrationState::NotABroker => return None,
            BrokerRegistrationState::Unregistered => {
                BrokerToControllerRequest::Register(RegisterBrokerRequest {
                    broker: config.broker,
                    incarnation: config.incarnation,
                    directory: config.directory,
                    host: config.host.clone(),
                    port: config.port,
                    rack: config.rack.clone(),
                    previous_broker_epoch: self.previous_broker_epoch,
                    is_controller: config.initial_voters.contains_key(&config.broker),
                    damage: damages.all_losses(),
                })
            }
            BrokerRegistrationState::Registered { broker_epoch } => {
                BrokerToControllerRequest::Heartbeat(BrokerHeartbeatRequest {
                    broker: config.broker,
                    broker_epoch,
                    current_metadata_offset: applied_end - 1,
                    want_fence: false,
                    want_shut_down: self.is_shutdown_requested,
                    damaged: damages.unreported_losses(),
                })
            }
        })
    }

    /// Handles the controller's response; `None` if there was none.
    pub(crate) fn on_response(
        &mut self,
        cx: &mut Ctx,
        config: &BrokerConfig,
        peer_response: Option<PeerResponse>,
    ) {
        self.in_flight = false;
        match peer_response {
            Some(PeerResponse::RegisterBroker(response)) => {
                self.on_register_response(cx, config, &response)
            }
            Some(PeerResponse::BrokerHeartbeat(response)) => {
                self.on_heartbeat_response(cx, config, &response)
            }
            _ => self.schedule_retry(cx.now, config),
        }
    }

    /// Repeats a failed request soon, so that a failover does not cost a complete interval.
    fn schedule_retry(&mut self, now: Instant, config: &BrokerConfig) {
        self.next_attempt = now.plus_millis(config.cluster.broker_heartbeat_interval_ms / 4 + 1);
    }

    fn on_register_response(
        &mut self,
        cx: &mut Ctx,
        config: &BrokerConfig,
        response: &RegisterBrokerResponse,
    ) {
        if response.error != ErrorCode::None {
            self.schedule_retry(cx.now, config);
            return;
        }

        self.registration =
            BrokerRegistrationState::Registered { broker_epoch: response.broker_epoch };
        self.is_fenced = true;
        self.next_attempt = cx.now;

        let value = Bytes::copy_from_slice(&response.broker_epoch.to_be_bytes());
        cx.write(StorageOp::PutMeta { key: EPOCH_KEY.to_owned(), value });
        cx.emit(EventKind::Registered { broker_epoch: response.broker_epoch });
    }

    fn on_heartbeat_response(
        &mut self,
        cx: &mut Ctx,
        config: &BrokerConfig,
        response: &BrokerHeartbeatResponse,
    ) {
        match response.error {
            ErrorCode::None => {
                self.is_fenced = response.is_fenced;
                self.may_stop = self.is_shutdown_requested && response.should_shut_down;
            }
            // The controller does not know this registration: the broker has to register again.
            ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered => {
                if let BrokerRegistrationState::Registered { broker_epoch } = self.registration {
                    self.previous_broker_epoch = broker_epoch;
                }
                self.registration = BrokerRegistrationState::Unregistered;
                self.is_fenced = true;
                self.schedule_retry(cx.now, config);
            }
            _ => self.schedule_retry(cx.now, config),
        }
    }

    /// When the next request is due.
    pub(crate) fn next_wake(&self) -> Option<Wake> {
        let reason = match self.registration {
            BrokerRegistrationState::NotABroker => return None,
            BrokerRegistrationState::Unregistered => "registration",
            BrokerRegistrationState::Registered { .. } => "heartbeat",
        };
        (!self.in_flight && !self.may_stop).then_some(Wake { at: self.next_attempt, reason })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::StepHarness;

    #[test]
    fn a_clean_shutdown_before_registration_does_not_hide_an_earlier_crash() {
        let mut broker = StepHarness::new(1);
        let value = Bytes::copy_from_slice(&7i64.to_be_bytes());
        broker.step(|cx| cx.write(StorageOp::PutMeta { key: EPOCH_KEY.to_owned(), value }));
        let previous_epochs = [true, false, true].map(|was_clean| {
            broker.store.unclean = !was_clean;
            broker.step(|cx| {
                let losses = StoreDataLoss::read(cx.log_reader());
                BrokerLifecycle::recover(cx, false, &losses).previous_broker_epoch
            })
        });
        assert_eq!(previous_epochs, [7, -1, -1]);
    }
}
