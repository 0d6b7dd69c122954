//! Counts reordered messages between brokers, and requests that arrive twice because of it, to
//! prove that this occurs.
//!
//! Invariant: it uses no random numbers and plans nothing.
//!
//! Not here: which messages are reordered (`faults/links.rs`).

use super::World;
use kafkarium_base::time::Instant;
use kafkarium_faults::Link;
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};

/// A message that later messages overtake.
#[derive(Debug, Clone)]
pub(super) struct ReorderedMessage {
    link: Link,
    arrives_at: Instant,
    message: PeerMessage,
    /// Whether anything has been sent since.
    is_overtaken: bool,
}

impl World {
    /// Records a message that will be overtaken.
    pub(super) fn record_overtaken_message(
        &mut self,
        link: Link,
        arrives_at: Instant,
        message: &PeerMessage,
    ) {
        let now = self.now;
        self.overtaken.retain(|earlier| earlier.arrives_at > now);
        self.overtaken.push(ReorderedMessage {
            link,
            arrives_at,
            message: message.clone(),
            is_overtaken: false,
        });
    }

    /// Records a message that overtakes them, and may repeat the request of one.
    pub(super) fn record_overtaking_message(&mut self, link: Link, message: &PeerMessage) {
        let now = self.now;
        let mut overtaken = 0;
        let mut duplicates = 0;
        for earlier in self
            .overtaken
            .iter_mut()
            .filter(|earlier| earlier.link == link && earlier.arrives_at > now)
        {
            if !earlier.is_overtaken {
                earlier.is_overtaken = true;
                overtaken += 1;
            }
            let is_request = matches!(message.body, PeerMessageBody::Request(_));
            if is_request && earlier.message.body == message.body {
                duplicates += 1;
            }
        }

        for (label, count) in
            [("messages overtaken", overtaken), ("requests asked twice", duplicates)]
        {
            if count > 0 {
                *self.counts.entry(label).or_default() += count;
            }
        }
    }
}
