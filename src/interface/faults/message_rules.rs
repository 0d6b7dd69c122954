//! Decides which messages `drop next` loses, and which requests get the error of a `fail`. The
//! oldest rule that matches counts the message.
//!
//! Not here: the state that an error leaves (`engine/injection`).

use crate::{Fault, FaultSet};
use kafkarium_base::injectable::ChosenError;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::DroppedMessageDirection;
use kafkarium_command::client_faults::matches_id;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};

impl FaultSet {
    /// The number of active `drop next` and `fail` commands.
    pub fn message_rule_count(&self, now: Instant) -> usize {
        self.active(now)
            .filter(|entry| {
                matches!(entry.fault, Fault::DropMessages { .. } | Fault::FailRequests(_))
            })
            .count()
    }

    /// Whether a message is to be lost; if so, this counts it. `at` is the sender, or the receiver
    /// of a client's request.
    pub fn take_drop(&mut self, at: BrokerId, is_response: bool, api: &str) -> bool {
        for entry in &mut self.entries {
            if let Fault::DropMessages { traffic, broker, .. } = &entry.fault
                && let Some(remaining @ 1..) = &mut entry.remaining
                && (traffic.direction == DroppedMessageDirection::Response) == is_response
                && broker.is_none_or(|broker| broker == at)
                && traffic.api.to_string() == api
            {
                *remaining -= 1;
                return true;
            }
        }
        false
    }

    /// [`FaultSet::take_drop`] for a message between brokers.
    pub fn take_peer_drop(&mut self, sender: BrokerId, message: &PeerMessage) -> bool {
        match &message.body {
            PeerMessageBody::Request(request) => self.take_drop(sender, false, request.api_name()),
            PeerMessageBody::Response(response) => {
                self.take_drop(sender, true, response.api_name())
            }
        }
    }

    /// The errors that a broker has to know at once, because fetches may already wait there.
    pub fn errors_for_waiting_fetches(
        &self,
        broker: BrokerId,
        api: ApiKey,
        now: Instant,
    ) -> Vec<ChosenError> {
        if !matches!(api, ApiKey::Fetch | ApiKey::ShareFetch) {
            return Vec::new();
        }

        let errors = self.active(now).filter_map(|entry| match &entry.fault {
            Fault::FailRequests(args)
                if args.api == api && args.broker_id().is_none_or(|id| id == broker) =>
            {
                Some(ChosenError { error: args.error, topic: args.topic.clone() })
            }
            _ => None,
        });
        errors.collect()
    }

    /// The error for a request that has reached a broker, if there is one. This counts the request.
    /// `applies` returns whether the request has a part that can get an error.
    pub fn take_error(
        &mut self,
        (broker, header): (BrokerId, &RequestHeader),
        applies: impl Fn(&ChosenError) -> bool,
        now: Instant,
        rng: &mut Prng,
    ) -> Option<ChosenError> {
        for entry in &mut self.entries {
            let Fault::FailRequests(args) = &entry.fault else { continue };
            if args.api != header.api || !entry.is_active(now) {
                continue;
            }

            let injected = ChosenError { error: args.error, topic: args.topic.clone() };
            let client_id = header.client_id.as_deref().unwrap_or("");
            let fails = args.broker_id().is_none_or(|id| id == broker)
                && args.client.as_ref().is_none_or(|pattern| matches_id(pattern, client_id))
                && applies(&injected)
                && args
                    .share
                    .is_none_or(|share| rng.next_below(1_000_000) < u64::from(share.per_million));
            if fails {
                if let Some(remaining) = &mut entry.remaining {
                    *remaining -= 1;
                }
                return Some(injected);
            }
        }
        None
    }
}
