//! NoHangingTransaction: some time after the last fault no transaction is open for longer than its
//! timeout: its producer or its coordinator has ended it, and the last stable offset equals the
//! high watermark (KIP-98, KIP-664).

use crate::world::{World, wall_time};
use kafkarium_engine::observe::BrokerSnapshotScope;

/// The rule's name.
pub(crate) const RULE: &str = "NoHangingTransaction";

/// How long a transaction is open when it hangs, in milliseconds: more than any transaction timeout
/// and any clock error.
const HANGING_AFTER_MS: i64 = 15_000;

/// Describes a transaction that has been open for too long, on its coordinator or in a log.
pub(crate) fn find_hanging(world: &World) -> Option<String> {
    let now_ms = wall_time(world.now).0;
    for (id, node) in &world.nodes {
        let Some(broker) = &node.broker else { continue };

        let open = broker.transaction_coordinators().snapshot().into_iter().find(|transaction| {
            let changed_at_ms =
                transaction.state.updated_at_ms.max(transaction.state.started_at_ms);
            transaction.is_open() && now_ms - changed_at_ms > HANGING_AFTER_MS
        });
        if let Some(open) = open {
            return Some(format!(
                "{} is {} on its coordinator {id}",
                open.id,
                open.state.status.name()
            ));
        }

        for replica in broker.replica_manager().snapshot(&BrokerSnapshotScope::default()) {
            let stable = replica.last_stable_offset;
            if stable >= replica.high_watermark {
                continue;
            }

            let log = node.disk.partition_log(replica.partition)?;
            let batch = &log.batches[log.batch_index(stable)];
            if now_ms - batch.header.max_timestamp > HANGING_AFTER_MS {
                let producer = batch.header.producer_id;
                let what = format!(
                    "{} on {id} is stable up to {stable} of {}",
                    log.topic, replica.high_watermark
                );
                return Some(format!("{what}: producer {producer} has a transaction open there"));
            }
        }
    }
    None
}
