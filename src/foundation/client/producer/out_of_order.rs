//! Handles OUT_OF_ORDER_SEQUENCE_NUMBER for a batch although the producer has skipped none. Either
//! an unclean election has removed the previous batches, or the broker is no longer the leader and
//! does not know it: then it lacks batches that the new leader has acknowledged.
//!
//! The producer repeats the same batch until it knows which case applies, because no leader accepts
//! the same batch twice. With a new epoch it would be a different batch, and a leader that has the
//! first one would accept it again. `TransactionManager.canRetry` changes the epoch at once, so
//! records can be written twice.
//!
//! Invariant: a broker counts as the leader only if most brokers in the producer's metadata name it
//! as the leader, in the same epoch. A broker that is cut off still lists brokers that it cannot
//! reach, and no other broker confirms its metadata.

use super::{Producer, ProducerRequestKind};
use crate::metadata::{ClientMetadataCache, TopicPartition};
use crate::{ClientStateMachineOutput, DestinationBroker};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;

/// How often a batch is repeated unchanged after OUT_OF_ORDER_SEQUENCE_NUMBER, before its sequence
/// counts as lost.
pub(super) const OUT_OF_ORDER_MAX: u32 = 10;

/// A leader's refusal, and the brokers that confirm it as the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SequenceErrorLeaderCheck {
    leader: Option<BrokerId>,
    leader_epoch: i32,
    /// How often in a row.
    attempts: u32,
    confirmed_by: BTreeSet<BrokerId>,
}

impl Producer {
    /// A batch was refused as out of order.
    pub(super) fn on_out_of_order(&mut self, partition: &TopicPartition) {
        let leader = self.metadata.leader(partition);
        let leader_epoch = self.metadata.leader_epoch(partition);
        let Some(queue) = self.queues.get_mut(partition) else { return };
        let mut refused = match queue.out_of_order.take() {
            Some(refused) if (refused.leader, refused.leader_epoch) == (leader, leader_epoch) => {
                refused
            }
            _ => SequenceErrorLeaderCheck {
                leader,
                leader_epoch,
                attempts: 0,
                confirmed_by: BTreeSet::new(),
            },
        };
        refused.attempts += 1;
        if refused.attempts <= OUT_OF_ORDER_MAX
            || refused.confirmed_by.len() * 2 <= self.brokers.len()
        {
            queue.out_of_order = Some(refused);
            self.needs_leader_check = true;
            return;
        }

        // A majority confirms this leader, so the earlier batches are really gone.
        queue.is_sequence_lost = true;
        if queue.producer == self.producer {
            self.bump_epoch();
        }
    }

    /// Requests the leader from every broker, if the current one is not confirmed yet.
    pub(super) fn request_leader_checks(&mut self, output: &mut ClientStateMachineOutput) {
        if !std::mem::take(&mut self.needs_leader_check) {
            return;
        }
        for broker in self.brokers.clone() {
            let check = ProducerRequestKind::LeaderCheck(broker);
            if !self.calls.any(|pending| *pending == check) {
                let request = ClientMetadataCache::build_request(Some(&self.topics), false);
                self.send_request(output, DestinationBroker::Broker(broker), request, check, true);
            }
        }
    }

    /// The response of a broker about the leader.
    pub(super) fn on_leader_check(&mut self, broker: BrokerId, response: &Response) {
        let mut reported = ClientMetadataCache::default();
        reported.update(response);
        for (partition, queue) in &mut self.queues {
            if let Some(refused) = &mut queue.out_of_order
                && (reported.leader(partition), reported.leader_epoch(partition))
                    == (refused.leader, refused.leader_epoch)
            {
                refused.confirmed_by.insert(broker);
            }
        }
    }
}
