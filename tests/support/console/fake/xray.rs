//! Details of the scripted cluster's partitions: the replica on broker 2 has fourteen records that
//! no other has.

use super::Scenario;
use kafkarium_base::log_summary::{BatchSummary, DescribedProducerState, ProducerStateDetail};
use kafkarium_view::PartitionWriteState;
use kafkarium_view::*;
use std::sync::Arc;

const BASE_OFFSETS: [i64; 18] = [
    12_741, 12_750, 12_759, 12_766, 12_772, 12_781, 12_788, 12_796, 12_805, 12_812, 12_820, 12_826,
    12_834, 12_840, 12_847, 12_856, 12_862, 12_869,
];
const EPOCHS: [(i32, i64); 3] = [(6, 12_604), (7, 12_772), (8, 12_840)];
const LOG_END: i64 = 12_873;
const DIVERGING_OFFSET: i64 = 12_840;

fn batches(end: i64, request: &PartitionDetailRequest) -> Arc<[BatchSummary]> {
    let ends = BASE_OFFSETS.iter().skip(1).copied().chain([LOG_END]);
    let head = |(base, next): (i64, i64)| BatchSummary {
        base_offset: base,
        last_offset: next - 1,
        leader_epoch: epoch_at(&EPOCHS, base).expect("an epoch"),
        records: (next - base) as i32,
        size_bytes: 900,
        producer_id: 4_001,
        base_sequence: 0,
        is_transactional: false,
        is_control: false,
    };
    let all = BASE_OFFSETS.into_iter().zip(ends).map(head);
    all.filter(|head| head.base_offset < end.min(request.to) && head.last_offset >= request.from)
        .collect()
}

fn replica(
    broker: i32,
    role: ReplicaSyncStatus,
    end: i64,
    epochs: usize,
    request: &PartitionDetailRequest,
) -> ReplicaLogView {
    ReplicaLogView {
        broker: BrokerId(broker),
        role,
        leader_epoch: Some(EPOCHS[epochs - 1].0),
        log_start: 12_604,
        log_end: Some(end),
        committed_end: end.min(12_866),
        in_isr: matches!(role, ReplicaSyncStatus::Leader | ReplicaSyncStatus::InSync),
        behind: (LOG_END - end) as u64,
        last_caught_up: None,
        diverges_at: None,
        // No one has read this log before its first batch.
        batches_from: batches(end, request).first().map_or(request.from, |head| head.base_offset),
        batches: Some(batches(end, request)),
        epochs: Arc::from(&EPOCHS[..epochs]),
    }
}

/// The replica on broker 2 at this stage of the scene, and its truncation.
fn diverging_replica(
    request: &PartitionDetailRequest,
    scene: Scenario,
) -> (ReplicaLogView, Option<TruncationView>) {
    let cut = TruncationView {
        broker: BrokerId(2),
        leader: Some(BrokerId(3)),
        from: 12_854,
        to: DIVERGING_OFFSET,
        epoch: Some(7),
        leader_epoch: 8,
        stage: TruncationStage::Diverged,
        at_ms: None,
        is_over: false,
    };
    let diverging = ReplicaLogView {
        diverges_at: Some(DIVERGING_OFFSET),
        behind: 33,
        ..replica(2, ReplicaSyncStatus::Dead, 12_854, 2, request)
    };
    match scene {
        Scenario::Failover | Scenario::BeforeFencing => (diverging, Some(cut)),
        Scenario::CatchingUp => {
            let truncation =
                TruncationView { stage: TruncationStage::Truncated, at_ms: Some(3_599_900), ..cut };
            (
                replica(2, ReplicaSyncStatus::CatchingUp, DIVERGING_OFFSET, 2, request),
                Some(truncation),
            )
        }
        Scenario::Large => {
            let truncation = TruncationView { stage: TruncationStage::FindingDivergence, ..cut };
            (ReplicaLogView { role: ReplicaSyncStatus::OutOfSync, ..diverging }, Some(truncation))
        }
        _ => (replica(2, ReplicaSyncStatus::InSync, 12_866, 3, request), None),
    }
}

/// The details that a host would return.
pub(crate) fn view(
    request: &PartitionDetailRequest,
    scene: Scenario,
) -> Option<Box<PartitionDetailView>> {
    if matches!(scene, Scenario::Empty | Scenario::Starting) {
        return None;
    }
    let producer =
        |(id, sequence, at, transaction_start): (i64, i32, i64, Option<i64>)| ProducerDetailView {
            state: ProducerStateDetail {
                summary: DescribedProducerState {
                    producer_id: id,
                    producer_epoch: 0,
                    last_sequence: sequence,
                    last_timestamp: 0,
                    coordinator_epoch: -1,
                    transaction_start_offset: transaction_start.unwrap_or(-1),
                },
                last_offset: Some(at),
            },
            transactional_id: transaction_start.map(|_| Arc::from("payments")),
        };
    let (second, truncation) = diverging_replica(request, scene);
    let name =
        |number| PartitionName { topic: Arc::clone(&request.partition.topic), partition: number };
    let number = request.partition.partition;
    Some(Box::new(PartitionDetailView {
        follower_readers: Vec::new(),
        is_attached: false,
        name: request.partition.clone(),
        previous: (number > 0).then(|| name(number - 1)),
        next: Some(name(number + 1)),
        leader: Some(BrokerId(3)),
        leader_epoch: 8,
        isr: if second.in_isr {
            vec![BrokerId(3), BrokerId(1), BrokerId(2)]
        } else {
            vec![BrokerId(3), BrokerId(1)]
        },
        elr: Vec::new(),
        min_isr: 2,
        high_watermark: Some(12_866),
        records_per_s: Some(Rate::per_second(12)),
        stalled_since_ms: None,
        writes: PartitionWriteState::Accepted,
        last_stable_offset: Some(12_860),
        reason: String::new(),
        replicas: vec![
            second,
            replica(3, ReplicaSyncStatus::Leader, LOG_END, 3, request),
            replica(1, ReplicaSyncStatus::InSync, 12_866, 3, request),
        ],
        producers: [
            (9_001, 17, 12_860, Some(12_860)),
            (4_001, 481, 12_872, None),
            (4_002, 96, 12_865, None),
        ]
        .map(producer)
        .to_vec(),
        producer_count: Some(3),
        truncation,
    }))
}
