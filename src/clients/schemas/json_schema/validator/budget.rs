//! The work and the stack that the check of one record may still use.
//!
//! The crate `jsonschema` has no way to cancel a check. But it reads the record through `instance`
//! and calls `assertions`, which pay here. A payment beyond a limit unwinds to [`within_budget`],
//! without a panic's message.

use super::super::graph::NodeId;
use super::super::limits::{VALIDATION_STACK, VALIDATION_STEPS_PER_BYTE, VALIDATION_WORK};
use super::super::pattern::{MatchError, Pattern};
use crate::json::Json;
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// The most memory for the errors of the alternatives of `anyOf` and `oneOf`, which the validator
/// collects.
const ERRORS_BYTES_MAX: usize = 64 << 20;

thread_local! {
    static STEPS_LEFT: Cell<usize> = const { Cell::new(0) };
    static ERRORS_LEFT: Cell<usize> = const { Cell::new(0) };
    static STACK_START: Cell<usize> = const { Cell::new(0) };
    /// For each large object of the record, the indexes of its fields in the order of their names.
    static SORTED_FIELDS: RefCell<HashMap<*const (String, Json), Vec<usize>>> = RefCell::default();
    /// Whether a list or an object is valid for a subschema.
    static RESULTS: RefCell<HashMap<(NodeId, *const Json), bool>> = RefCell::default();
}

/// Why a check ends without a result.
struct Cancelled(String);

/// Runs a check of a record against a schema, of these sizes.
///
/// # Errors
/// Why it was cancelled.
pub(super) fn within_budget<T>(
    record_bytes: usize,
    schema_bytes: usize,
    check: impl FnOnce() -> T,
) -> Result<T, String> {
    STEPS_LEFT.set(
        VALIDATION_WORK.max.saturating_add(record_bytes.saturating_mul(VALIDATION_STEPS_PER_BYTE)),
    );
    // An error can have a copy of any name in the record or the schema.
    ERRORS_LEFT.set(16 + ERRORS_BYTES_MAX / (1_000 + record_bytes + schema_bytes));
    STACK_START.set(stack_position());

    let result = catch_unwind(AssertUnwindSafe(check));
    SORTED_FIELDS.take();
    RESULTS.take();

    result.map_err(|cause| {
        cause.downcast::<Cancelled>().map_or("an internal error occurred".to_owned(), |it| it.0)
    })
}

/// Ends the check.
pub(super) fn cancel(reason: String) -> ! {
    resume_unwind(Box::new(Cancelled(reason)))
}

fn stack_position() -> usize {
    let marker = 0_u8;
    std::ptr::from_ref(std::hint::black_box(&marker)).addr()
}

/// Pays for work. A step is about one call of the validator.
pub(super) fn spend(steps: usize) {
    STEPS_LEFT.set(
        STEPS_LEFT.get().checked_sub(steps).unwrap_or_else(|| cancel(VALIDATION_WORK.exceeded())),
    );
    if STACK_START.get().abs_diff(stack_position()) > VALIDATION_STACK.max {
        cancel(VALIDATION_STACK.exceeded());
    }
}

/// Pays for an error that the validator builds.
pub(super) fn spend_error() {
    ERRORS_LEFT.set(
        ERRORS_LEFT.get().checked_sub(1).unwrap_or_else(|| cancel(VALIDATION_WORK.exceeded())),
    );
}

/// Pays for the check of a value against a subschema, and runs it unless its result is known.
/// Without that, the alternatives of a recursive schema multiply the work at each level of a
/// record.
pub(super) fn remembered(id: NodeId, value: &Json, is_valid: impl FnOnce() -> bool) -> bool {
    const STEPS_WORTH_KEEPING: usize = 200;
    const RESULTS_MAX: usize = 500_000;

    spend(5);
    // The address of another value can be that of a temporary name.
    if !matches!(value, Json::List(_) | Json::Object(_)) {
        return is_valid();
    }

    let key = (id, std::ptr::from_ref(value));
    if let Some(known) = RESULTS.with_borrow(|results| results.get(&key).copied()) {
        return known;
    }

    let steps_before = STEPS_LEFT.get();
    let result = is_valid();
    let steps = steps_before - STEPS_LEFT.get();
    RESULTS.with_borrow_mut(|results| {
        if steps >= STEPS_WORTH_KEEPING && results.len() < RESULTS_MAX {
            results.insert(key, result);
        }
    });
    result
}

/// Pays for a match, and runs it.
pub(super) fn is_match(pattern: &Pattern, text: &str) -> bool {
    let mut steps_left = STEPS_LEFT.get();
    let result = pattern.is_match(text, &mut steps_left);
    STEPS_LEFT.set(steps_left);
    result.unwrap_or_else(|error| match error {
        MatchError::OutOfSteps => cancel(VALIDATION_WORK.exceeded()),
        MatchError::Pattern(reason) => cancel(reason),
    })
}

/// Pays for the search for a field, and runs it. Of repeated fields the last one counts.
pub(super) fn find_field<'a>(fields: &'a [(String, Json)], name: &str) -> Option<&'a Json> {
    const UNSORTED_MAX: usize = 32;
    spend(2 + name.len() / 32);
    if fields.len() <= UNSORTED_MAX {
        return fields.iter().rev().find_map(|(other, value)| (other == name).then_some(value));
    }

    SORTED_FIELDS.with_borrow_mut(|objects| {
        let sorted = objects.entry(fields.as_ptr()).or_insert_with(|| {
            let mut indexes: Vec<usize> = (0..fields.len()).collect();
            indexes.sort_by_key(|index| &fields[*index].0);
            indexes
        });

        let end = sorted.partition_point(|index| fields[*index].0.as_str() <= name);
        let (other, value) = &fields[*sorted[..end].last()?];
        (other == name).then_some(value)
    })
}
