//! Tests the allowed requests in each state.

use super::*;
use std::collections::BTreeSet;

const NOW: i64 = 1_000;

fn no_id() -> Option<i64> {
    None
}

fn partition(number: i32) -> TopicPartition {
    (Arc::from("orders"), number)
}

fn ready_state(epoch: i16) -> TransactionMetadata {
    TransactionMetadata { producer_epoch: epoch, ..TransactionMetadata::new(7, 60_000, 0) }
}

fn open_state(epoch: i16) -> TransactionMetadata {
    ready_state(epoch)
        .add_partitions(producer(7, epoch), &BTreeSet::from([partition(0)]), 0, NOW)
        .expect("it may")
        .expect("a beginning")
}

fn end(epoch: i16, commits: bool, client_version: i16) -> EndTxnParams {
    EndTxnParams { producer_id: 7, producer_epoch: epoch, commits, client_version }
}

fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id, epoch }
}

fn init(expected: Option<(i64, i16)>) -> InitProducerParams {
    InitProducerParams { timeout_ms: 60_000, expected }
}

#[test]
fn each_incarnation_of_a_producer_has_its_own_epoch() {
    let Ok(InitProducerOutcome::Ready(first)) =
        TransactionMetadata::new(7, 1, 0).init_producer(init(None), NOW, &mut no_id)
    else {
        panic!("a new producer begins at once")
    };
    assert_eq!((first.producer_epoch, first.status), (0, TransactionStatus::Empty));
    let Ok(InitProducerOutcome::Ready(second)) = first.init_producer(init(None), NOW, &mut no_id)
    else {
        panic!("ready")
    };
    assert_eq!(second.producer_epoch, 1);
    let refused = second.add_partitions(producer(7, 0), &BTreeSet::from([partition(0)]), 0, NOW);
    assert_eq!(refused, Err(ErrorCode::ProducerFenced), "the life before");
    assert_eq!(second.end_txn(end(0, true, 0), NOW, &mut no_id), Err(ErrorCode::ProducerFenced));
}

#[test]
fn a_producer_that_sends_its_epoch_may_retry_and_a_zombie_may_not() {
    let Ok(InitProducerOutcome::Ready(bumped)) =
        ready_state(4).init_producer(init(Some((7, 4))), NOW, &mut no_id)
    else {
        panic!("ready")
    };
    assert_eq!((bumped.producer_epoch, bumped.last_producer_epoch), (5, 4));
    let Ok(InitProducerOutcome::Ready(again)) =
        bumped.init_producer(init(Some((7, 4))), NOW, &mut no_id)
    else {
        panic!("ready")
    };
    assert_eq!(again.producer_epoch, 5, "the response was lost; nothing is bumped twice");
    assert_eq!(
        bumped.init_producer(init(Some((7, 3))), NOW, &mut no_id),
        Err(ErrorCode::ProducerFenced)
    );
    assert_eq!(
        bumped.init_producer(init(Some((8, 5))), NOW, &mut no_id),
        Err(ErrorCode::ProducerFenced)
    );
}

#[test]
fn an_open_transaction_is_aborted_before_its_id_is_initialized_again() {
    let Ok(InitProducerOutcome::AbortFirst(fenced)) =
        open_state(2).init_producer(init(None), NOW, &mut no_id)
    else {
        panic!("fenced")
    };
    assert_eq!((fenced.status, fenced.producer_epoch), (TransactionStatus::PrepareAbort, 3));
    assert_eq!(fenced.partitions, BTreeSet::from([partition(0)]), "where markers go");
    assert_eq!(
        fenced.init_producer(init(None), NOW, &mut no_id),
        Err(ErrorCode::ConcurrentTransactions)
    );
    let Ok(InitProducerOutcome::Ready(next)) =
        fenced.complete(NOW).init_producer(init(None), NOW, &mut no_id)
    else {
        panic!("ready")
    };
    assert_eq!(next.producer_epoch, 4);
}

#[test]
fn used_up_epochs_lead_to_another_producer_id() {
    let last = i16::MAX - 1;
    assert_eq!(
        ready_state(last).init_producer(init(None), NOW, &mut no_id),
        Err(ErrorCode::CoordinatorLoadInProgress)
    );
    let Ok(InitProducerOutcome::Ready(next)) =
        ready_state(last).init_producer(init(None), NOW, &mut || Some(9))
    else {
        panic!("ready")
    };
    assert_eq!((next.producer_id, next.previous_producer_id, next.producer_epoch), (9, 7, 0));
    let Ok(EndTxnOutcome::Prepare(prepared)) =
        open_state(last).end_txn(end(last, true, 2), NOW, &mut || Some(9))
    else {
        panic!("ends")
    };
    assert_eq!(
        (prepared.producer_id, prepared.producer_epoch),
        (7, i16::MAX),
        "markers are the old producer's"
    );
    assert_eq!(prepared.next_id_and_epoch(), (9, 0));
    let next = prepared.add_partitions(producer(9, 0), &BTreeSet::from([partition(1)]), 2, NOW);
    assert_eq!(
        next,
        Err(ErrorCode::ConcurrentTransactions),
        "it is the new producer's, but not yet"
    );
    assert_eq!(
        prepared.init_producer(init(Some((9, 0))), NOW, &mut no_id),
        Err(ErrorCode::ConcurrentTransactions)
    );
    let complete = prepared.complete(NOW);
    assert_eq!(
        (complete.producer_id, complete.producer_epoch, complete.previous_producer_id),
        (9, 0, 7)
    );
    assert_eq!(
        complete.end_txn(end(last, true, 2), NOW, &mut no_id),
        Ok(EndTxnOutcome::AlreadyEnded),
        "the response was lost"
    );
}

#[test]
fn version_one_ends_once_and_only_as_it_was_decided() {
    let Ok(EndTxnOutcome::Prepare(prepared)) =
        open_state(0).end_txn(end(0, true, 0), NOW, &mut no_id)
    else {
        panic!("ends")
    };
    assert_eq!((prepared.status, prepared.producer_epoch), (TransactionStatus::PrepareCommit, 0));
    assert_eq!(
        prepared.end_txn(end(0, true, 0), NOW, &mut no_id),
        Err(ErrorCode::ConcurrentTransactions)
    );
    assert_eq!(
        prepared.end_txn(end(0, false, 0), NOW, &mut no_id),
        Err(ErrorCode::InvalidTxnState)
    );
    let more = prepared.add_partitions(producer(7, 0), &BTreeSet::from([partition(1)]), 0, NOW);
    assert_eq!(more, Err(ErrorCode::ConcurrentTransactions));
    let complete = prepared.complete(NOW);
    assert_eq!(complete.end_txn(end(0, true, 0), NOW, &mut no_id), Ok(EndTxnOutcome::AlreadyEnded));
    assert_eq!(
        complete.end_txn(end(0, false, 0), NOW, &mut no_id),
        Err(ErrorCode::InvalidTxnState)
    );
    assert_eq!(
        ready_state(0).end_txn(end(0, false, 0), NOW, &mut no_id),
        Err(ErrorCode::InvalidTxnState),
        "nothing was begun"
    );
}

/// The table of KIP-890 for repeated ends, and for ends without a transaction.
#[test]
fn version_two_bumps_at_each_end_and_knows_a_repetition() {
    let Ok(EndTxnOutcome::Prepare(prepared)) =
        open_state(0).end_txn(end(0, true, 2), NOW, &mut no_id)
    else {
        panic!("ends")
    };
    assert_eq!(
        (prepared.status, prepared.next_id_and_epoch()),
        (TransactionStatus::PrepareCommit, (7, 1))
    );
    assert_eq!(
        prepared.end_txn(end(0, true, 2), NOW, &mut no_id),
        Err(ErrorCode::ConcurrentTransactions)
    );
    // It already has its next epoch, and ends a transaction that it has not started.
    assert_eq!(
        prepared.end_txn(end(1, false, 2), NOW, &mut no_id),
        Err(ErrorCode::ConcurrentTransactions)
    );
    let more = prepared.add_partitions(producer(7, 1), &BTreeSet::from([partition(1)]), 2, NOW);
    assert_eq!(more, Err(ErrorCode::ConcurrentTransactions));
    let committed = prepared.complete(NOW);
    let aborted =
        TransactionMetadata { status: TransactionStatus::CompleteAbort, ..committed.clone() };
    let empty = TransactionMetadata { status: TransactionStatus::Empty, ..committed.clone() };
    let bumps = |state: &TransactionMetadata, epoch: i16| {
        let Ok(EndTxnOutcome::Prepare(next)) = state.end_txn(end(epoch, false, 2), NOW, &mut no_id)
        else {
            return None;
        };
        Some((next.status, next.producer_epoch))
    };
    assert_eq!(
        committed.end_txn(end(0, true, 2), NOW, &mut no_id),
        Ok(EndTxnOutcome::AlreadyEnded)
    );
    assert_eq!(
        committed.end_txn(end(0, false, 2), NOW, &mut no_id),
        Err(ErrorCode::InvalidTxnState)
    );
    assert_eq!(
        committed.end_txn(end(1, true, 2), NOW, &mut no_id),
        Err(ErrorCode::InvalidTxnState)
    );
    assert_eq!(bumps(&committed, 1), Some((TransactionStatus::PrepareAbort, 2)));
    assert_eq!(aborted.end_txn(end(0, false, 2), NOW, &mut no_id), Ok(EndTxnOutcome::AlreadyEnded));
    assert_eq!(
        aborted.end_txn(end(0, true, 2), NOW, &mut no_id),
        Err(ErrorCode::ProducerFenced),
        "it took too long"
    );
    assert_eq!(aborted.end_txn(end(1, true, 2), NOW, &mut no_id), Err(ErrorCode::InvalidTxnState));
    assert_eq!(bumps(&aborted, 1), Some((TransactionStatus::PrepareAbort, 2)));
    assert_eq!(empty.end_txn(end(0, false, 2), NOW, &mut no_id), Err(ErrorCode::ProducerFenced));
    assert_eq!(empty.end_txn(end(1, true, 2), NOW, &mut no_id), Err(ErrorCode::InvalidTxnState));
    assert_eq!(bumps(&empty, 1), Some((TransactionStatus::PrepareAbort, 2)));
}

#[test]
fn partitions_are_added_once_and_verified_one_by_one() {
    let state = open_state(0);
    assert_eq!((state.started_at_ms, state.status), (NOW, TransactionStatus::Ongoing));
    assert_eq!(
        state.add_partitions(producer(7, 0), &BTreeSet::from([partition(0)]), 0, NOW + 5),
        Ok(None)
    );
    let more = state
        .add_partitions(producer(7, 0), &BTreeSet::from([partition(1)]), 0, NOW + 5)
        .expect("it may")
        .expect("one more");
    assert_eq!((more.started_at_ms, more.partitions.len()), (NOW, 2));
    assert_eq!(state.verify_partition(producer(7, 0), &partition(0)), Ok(()));
    assert_eq!(
        state.verify_partition(producer(7, 0), &partition(1)),
        Err(ErrorCode::TransactionAbortable)
    );
    assert_eq!(
        state.verify_partition(producer(8, 0), &partition(0)),
        Err(ErrorCode::InvalidProducerIdMapping)
    );
}

#[test]
fn open_transactions_time_out_and_idle_ids_expire() {
    assert!(!open_state(0).is_timed_out(60_000) && open_state(0).is_timed_out(60_001));
    assert!(!ready_state(0).is_timed_out(i64::MAX));
    assert!(
        ready_state(0).is_expired(500, 500)
            && !ready_state(0).is_expired(499, 500)
            && !open_state(0).is_expired(i64::MAX, 500)
    );
}
