//! LedgerBalances: consumers find each acknowledged record of an idempotent producer once and in
//! order (FifoPerKey: the records of a key are in one partition); at the end all of them. Live
//! clusters have the same ledger.

use crate::check::InvariantViolation;
use crate::world::World;

const RULE: &str = "LedgerBalances";

pub(super) fn check(world: &World) -> Result<(), InvariantViolation> {
    let counts = world.ledger.counts();
    if counts.lost == 0 && counts.duplicated == 0 && counts.reordered == 0 {
        return Ok(());
    }

    let what = match world.ledger.report().lost {
        Some(lost) => {
            format!(
                "{} acknowledged and gone, from {} at {} on",
                lost.count, lost.partition, lost.first_offset
            )
        }
        None => format!("read twice: {}, out of order: {}", counts.duplicated, counts.reordered),
    };
    Err(InvariantViolation::new(RULE, what))
}

/// After healing, when every reader has read to the end.
pub(super) fn check_final(world: &World) -> Result<(), InvariantViolation> {
    let counts = world.ledger.counts();
    if counts.acked == counts.readable {
        return Ok(());
    }
    let what = format!("{} records were acknowledged, {} were read", counts.acked, counts.readable);
    Err(InvariantViolation::new(RULE, what))
}
