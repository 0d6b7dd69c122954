//! Derives from the results of requests which brokers answer, and which of them reach the
//! controller.
//!
//! Invariant: a broker that holds a forwarded request is not silent. That request only says
//! something about the controller.

use super::super::broker_status::has_left_all_isrs;
use super::super::remote_state::METADATA_DELAY_MS;
use super::poll_kind::PollKind;
use super::{BrokerPollFailure, ClusterPoller, InFlightClusterPoll};
use kafkarium_client::{ClientRequestError, ClientRequestErrorKind, DestinationBroker};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_net::address::BrokerAddress;
use kafkarium_protocol::ids::BrokerId;

/// The bounds of the timeout after which a broker counts as unresponsive, in milliseconds.
const TIMEOUT_MS_MIN: u64 = 1_500;
const TIMEOUT_MS_MAX: u64 = 15_000;
/// The timeout is this multiple of the slowest recent response time.
const TIMEOUT_FACTOR: u64 = 4;
/// The response time that is assumed before any is measured, in milliseconds.
pub(super) const INITIAL_RESPONSE_TIME_MS: u64 = TIMEOUT_MS_MAX / TIMEOUT_FACTOR;
/// The least timeout of a request that is likely to get no response, in milliseconds.
const SHORT_TIMEOUT_MS_MIN: u64 = 3_000;

/// A broker that does not answer and that the metadata lists seems to be out of this machine's
/// reach. It also seems so in every restart, if one of the two observations is from before the
/// broker has stopped or returned. So a failure, the metadata and another failure have to follow
/// each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FailureCheck {
    /// The metadata is older than the failure.
    AwaitsMetadata,
    /// The metadata has still listed the broker at this time, in milliseconds.
    AwaitsProbe { listed_ms: u64 },
    /// The broker has ended its connections, and the metadata shows its return since this time, in
    /// milliseconds. Kafka opens its port shortly after the controller has unfenced it.
    Starting { listed_ms: u64 },
}

impl FailureCheck {
    /// Whether the failure of a request that was sent at `sent_ms` ends it.
    fn ends_with_failure(self, sent_ms: u64) -> bool {
        match self {
            FailureCheck::AwaitsMetadata => false,
            FailureCheck::AwaitsProbe { listed_ms } => sent_ms >= listed_ms,
            FailureCheck::Starting { listed_ms } => sent_ms >= listed_ms + METADATA_DELAY_MS,
        }
    }
}

impl ClusterPoller {
    /// The check that a broker's failure waits for. It delays the report of an outage by
    /// [`METADATA_DELAY_MS`] at most.
    pub(crate) fn failure_check(&self, broker: BrokerId) -> Option<FailureCheck> {
        let failure = self.unresponsive.get(&broker)?;
        let check = failure.check?;
        let is_recent = self.now_ms < failure.since_ms + METADATA_DELAY_MS;
        (is_recent || matches!(check, FailureCheck::Starting { .. })).then_some(check)
    }

    /// Compares the brokers that do not answer with new metadata, and probes those again that it
    /// lists, or has in an ISR, for the first time since their failure. `is_correction`: the
    /// metadata is from another broker, and may be the older one.
    pub(super) fn check_failed_brokers(
        &mut self,
        now_ms: u64,
        before: &MetadataImage,
        is_correction: bool,
    ) {
        for (broker, failure) in &mut self.unresponsive {
            let was_listed = before.brokers.get(broker).is_some_and(|known| !known.fenced);
            // The active controller can restart without a response that omits it.
            let has_rejoined = || {
                has_left_all_isrs(before, *broker)
                    && !has_left_all_isrs(&self.remote.image, *broker)
            };

            if !self.remote.is_listed(*broker) {
                failure.check = None;
            } else if !was_listed || has_rejoined() {
                // A short restart may refuse no connection, and only close one.
                let has_ended = failure.has_disconnected || self.ended_brokers.contains(broker);
                if has_ended && !is_correction {
                    self.ended_brokers.insert(*broker);
                    failure.refused_since_ms = failure.refused_since_ms.and(Some(now_ms));
                    failure.check = Some(FailureCheck::Starting { listed_ms: now_ms });
                }
                self.last_sent_ms.remove(&PollKind::Probe(*broker));
            } else if failure.check == Some(FailureCheck::AwaitsMetadata) {
                failure.check = Some(FailureCheck::AwaitsProbe { listed_ms: now_ms });
                self.last_sent_ms.remove(&PollKind::Probe(*broker));
            }
        }
    }

    /// The brokers whose last request has succeeded.
    pub(super) fn healthy_brokers(&self) -> Vec<BrokerId> {
        self.responding.keys().copied().filter(|broker| !self.suspect.contains(broker)).collect()
    }

    /// The timeout of a request, in milliseconds. A health check waits for the controller and for
    /// brokers that the metadata omits, so their timeout depends only on measured times.
    pub(super) fn request_timeout_ms(&self, to: DestinationBroker) -> u64 {
        let usual_ms = (self.slowest_ms * TIMEOUT_FACTOR).clamp(TIMEOUT_MS_MIN, TIMEOUT_MS_MAX);
        let short_ms =
            (self.slowest_measured_ms * TIMEOUT_FACTOR).clamp(SHORT_TIMEOUT_MS_MIN, TIMEOUT_MS_MAX);
        match to {
            DestinationBroker::Coordinator(_) => short_ms,
            DestinationBroker::Broker(broker) if !self.remote.is_listed(broker) => {
                short_ms.min(usual_ms)
            }
            _ => usual_ms,
        }
    }

    /// Notes the time of a response, and that its broker is alive. Any response shows that, even a
    /// refusal.
    pub(super) fn on_request_success(&mut self, now_ms: u64, pending: &InFlightClusterPoll) {
        self.login_error = None;

        // The time of a forwarded request includes the election of a controller.
        if matches!(pending.to, DestinationBroker::Coordinator(_)) {
            return;
        }

        // A slow response counts less with time.
        let response_time_ms = now_ms.saturating_sub(pending.at_ms);
        self.slowest_ms = response_time_ms.max(self.slowest_ms * 15 / 16);
        self.slowest_measured_ms = response_time_ms.max(self.slowest_measured_ms * 15 / 16);

        let Some(broker) = pending.broker() else { return };
        let was_suspect = self.suspect.remove(&broker);
        let is_new = self.responding.insert(broker, now_ms).is_none();
        let was_silent = self.unresponsive.remove(&broker).is_some();
        if is_new || was_silent {
            self.remote.updated_brokers.insert(broker);
        }

        if was_silent {
            self.poll_faster_temporarily(now_ms);
            self.remote.returning_brokers.insert(broker);

            // Metadata in flight is too old, and a request to the bootstrap servers may wait for
            // its timeout.
            self.in_flight.retain(|_, poll| {
                poll.kind != PollKind::Metadata && poll.to != DestinationBroker::Any
            });
            self.last_sent_ms.remove(&PollKind::LogDirs(broker));
        }
        if was_silent || was_suspect {
            self.poll_leaders_now();
        }
    }

    /// Notes what a failure shows: a request that the cluster does not support, a problem with our
    /// login, a missing controller, or a broker that does not answer.
    pub(super) fn on_request_failure(
        &mut self,
        now_ms: u64,
        pending: &InFlightClusterPoll,
        error: ClientRequestError,
    ) {
        // The broker has responded nevertheless.
        match (error.kind, pending.kind) {
            (ClientRequestErrorKind::UnsupportedApi, _)
            | (ClientRequestErrorKind::UnsupportedField, PollKind::FencedBrokers) => {
                self.mark_unsupported(pending.kind, error.message);
                return;
            }
            (ClientRequestErrorKind::UnsupportedField, PollKind::CommittedOffsets(_)) => {
                self.one_group_at_a_time = true;
                return;
            }
            _ => {}
        }

        // A login that cannot be renewed is our problem. The data gets old, and the brokers are not
        // dead.
        let is_of_login = matches!(
            error.kind,
            ClientRequestErrorKind::Authentication | ClientRequestErrorKind::NoToken
        );
        if is_of_login
            && !self.responding.is_empty()
            && pending.broker().is_none_or(|id| self.responding.contains_key(&id))
        {
            self.login_error =
                Some(ClientRequestError::new(error.kind, short_failure_reason(&error.message)));
            return;
        }

        let has_timed_out = now_ms >= pending.at_ms + pending.timeout_ms;
        let half_timeout_at_ms = pending.at_ms + pending.timeout_ms / 2;
        let has_answered_since =
            |broker| self.responding.get(&broker).is_some_and(|at_ms| *at_ms > half_timeout_at_ms);
        let error = ClientRequestError::new(error.kind, short_failure_reason(&error.message));
        match (pending.kind, pending.broker()) {
            // The timeout of an earlier request on the connection ends this one too.
            (PollKind::Quorum(broker), _) if now_ms >= half_timeout_at_ms => {
                self.on_controller_failure(pending.at_ms, broker, false);
            }
            (_, Some(broker)) if has_timed_out && has_answered_since(broker) => {}
            (_, Some(broker)) => self.on_broker_failure(now_ms, broker, pending, error),
            (_, None) if pending.to == DestinationBroker::Any => self.bootstrap_error = Some(error),
            _ => {}
        }

        // Either the broker is gone, or the connection has become slower.
        if has_timed_out && !matches!(pending.to, DestinationBroker::Coordinator(_)) {
            self.slowest_ms = self.slowest_ms.saturating_mul(2).min(TIMEOUT_MS_MAX);
        }
    }

    /// A broker is suspect after one failure, and unresponsive if a probe fails too.
    fn on_broker_failure(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        pending: &InFlightClusterPoll,
        error: ClientRequestError,
    ) {
        let is_refusal = error.kind == ClientRequestErrorKind::ConnectionRefused;
        if is_refusal {
            self.ended_brokers.insert(broker);
        } else if !self.unresponsive.contains_key(&broker) && !self.suspect.contains(&broker) {
            self.ended_brokers.remove(&broker);
        }

        if let Some(failure) = self.unresponsive.get_mut(&broker) {
            failure.refused_since_ms =
                is_refusal.then(|| failure.refused_since_ms.unwrap_or(now_ms));
            failure.error = error;
            failure.check.take_if(|check| check.ends_with_failure(pending.at_ms));
            return;
        }

        self.poll_faster_temporarily(now_ms);
        self.sources.forget(broker);
        self.choose_metadata_source();

        // One failure is enough for a broker that has never answered, if the controller has fenced
        // it or the request has had the longest timeout.
        let was_suspect = !self.suspect.insert(broker);
        let has_waited_longest = now_ms >= pending.at_ms + TIMEOUT_MS_MAX;
        let needs_no_probe = !self.responding.contains_key(&broker)
            && (!self.remote.is_listed(broker) || has_waited_longest);
        let has_probe_failed = was_suspect && matches!(pending.kind, PollKind::Probe(_));
        if !needs_no_probe && !has_probe_failed {
            return;
        }

        self.suspect.remove(&broker);
        let last_response_ms = self.responding.remove(&broker);
        let refused_since_ms = is_refusal.then_some(now_ms);

        // During a timeout, the other brokers have returned new metadata.
        let has_disconnected =
            last_response_ms.is_some() && now_ms < pending.at_ms + pending.timeout_ms;
        let may_have_stopped =
            has_disconnected && self.remote.is_listed(broker) && !self.healthy_brokers().is_empty();
        let check = may_have_stopped.then_some(FailureCheck::AwaitsMetadata);
        let failure = BrokerPollFailure {
            error,
            since_ms: now_ms,
            last_response_ms,
            refused_since_ms,
            has_disconnected,
            check,
        };
        self.unresponsive.insert(broker, failure);

        // It is the broker that does not answer them, and not ZooKeeper.
        let is_stuck = |poll: &InFlightClusterPoll| {
            poll.kind.needs_zookeeper() && poll.to == DestinationBroker::Coordinator(broker)
        };
        if self.in_flight.values().any(is_stuck) {
            self.in_flight.retain(|_, poll| !is_stuck(poll));
            self.zookeeper_wait_since_ms = None;
        }

        self.remote.is_quorum_outdated |= last_response_ms.is_some() && self.responding.is_empty();
        self.remote.expire_high_watermarks(broker);
        self.remote.stale_leaderships.remove(&broker);
        self.poll_leaders_now();

        // The settings decide whether the elections that follow can be unclean.
        self.last_sent_ms.remove(&PollKind::TopicConfigs);
    }

    /// A broker has not passed a request from `sent_ms` on to a controller. `is_denial`: it has
    /// answered that there is none.
    pub(super) fn on_controller_failure(
        &mut self,
        sent_ms: u64,
        broker: BrokerId,
        is_denial: bool,
    ) {
        let healthy = self.healthy_brokers();
        if self.sources.on_controller_failure(sent_ms, broker, &healthy) && !healthy.is_empty() {
            self.deferred_quorum = None;
            self.remote.on_controller_unreachable(sent_ms, is_denial);
        }
        self.choose_metadata_source();
    }

    /// Chooses the broker whose metadata counts, and requests that of a new one at once.
    pub(super) fn choose_metadata_source(&mut self) {
        if self.sources.choose_source() {
            self.last_sent_ms.remove(&PollKind::Metadata);
        }
    }
}

/// A failure without the address before it and the system's number for it: `connection refused`.
fn short_failure_reason(reason: &str) -> String {
    let is_address = |text: &str| text.contains(':') && text.parse::<BrokerAddress>().is_ok();
    let message = match reason.split_once(": ") {
        Some((address, message)) if is_address(address) => message,
        _ => reason,
    };
    let message = message.split(" (os error").next().unwrap_or(message);

    // The first letter becomes lower case, unless it begins an abbreviation.
    let mut letters = message.chars();
    match (letters.next(), letters.clone().next()) {
        (Some(first), Some(second)) if second.is_lowercase() => {
            first.to_lowercase().chain(letters).collect()
        }
        _ => message.to_owned(),
    }
}
