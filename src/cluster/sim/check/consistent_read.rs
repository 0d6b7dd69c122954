//! ConsistentRead: a consumer gets only committed records, at the offsets at which they were
//! committed, from leaders and followers (KIP-392). Compacted batches are not compared.

use crate::check::{CommittedBatchHistory, InvariantViolation};
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

pub(crate) fn check(
    history: &CommittedBatchHistory,
    broker: BrokerId,
    partition: PartitionId,
    reply: &ClientFetchResponse,
) -> Result<(), InvariantViolation> {
    if history.was_compacted(partition) {
        return Ok(());
    }

    let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
    for batch in partitions.flat_map(|data| &data.records) {
        let header = &batch.header;
        if !history
            .batch_at(partition, header.base_offset)
            .is_some_and(|committed| committed.matches(header))
        {
            let what = format!(
                "broker {broker} shows the batch at {} of epoch {} in {partition}, which is not \
                 what was committed there",
                header.base_offset, header.leader_epoch
            );
            return Err(InvariantViolation::new("ConsistentRead", what));
        }
    }
    Ok(())
}
