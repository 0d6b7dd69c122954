//! The limits of JSON schemas, with the names that errors use.

/// The most that a schema, with its references, or one check may need of something.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limit {
    name: &'static str,
    pub max: usize,
    unit: &'static str,
}

pub(super) const SUBSCHEMAS: Limit = Limit { name: "subschemas", max: 50_000, unit: "" };
pub(super) const URI_LENGTH: Limit =
    Limit { name: "the length of a URI", max: 2_048, unit: " bytes" };
/// Schemas that apply to the same value through each other, by `$ref`, `allOf` and the like.
pub(super) const REFERENCE_DEPTH: Limit =
    Limit { name: "the depth of references and combinations", max: 200, unit: " levels" };
/// `$dynamicRef` needs a copy of a subschema for each set of anchors that leads to it.
pub(super) const DYNAMIC_COPIES: Limit =
    Limit { name: "copies for dynamic references", max: 4_000_000, unit: " bytes" };
/// The subschemas and names that all `unevaluatedProperties` and `unevaluatedItems` depend on.
pub(super) const UNEVALUATED_WORK: Limit = Limit {
    name: "work for unevaluatedProperties and unevaluatedItems",
    max: 100_000,
    unit: " steps",
};
pub(super) const PATTERNS: Limit = Limit { name: "patterns", max: 2_000, unit: "" };
pub(super) const PATTERN_LENGTH: Limit =
    Limit { name: "the length of a pattern", max: 20_000, unit: " bytes" };
/// For all patterns together, by an estimate that needs no compilation.
pub(super) const PATTERN_MEMORY: Limit =
    Limit { name: "memory for patterns", max: 100_000_000, unit: " bytes" };
pub(super) const BACKTRACKING: Limit =
    Limit { name: "backtracking in a pattern", max: 1_000_000, unit: " steps" };
pub(super) const COMPARISON_WORK: Limit =
    Limit { name: "work for a comparison", max: 10_000_000, unit: " steps" };
pub(super) const COMPARISON_DEPTH: Limit =
    Limit { name: "the depth of a comparison", max: 20_000, unit: " levels" };
/// Each byte of the record adds [`VALIDATION_STEPS_PER_BYTE`].
pub(super) const VALIDATION_WORK: Limit =
    Limit { name: "work for a record", max: 5_000_000, unit: " steps, and 100 for each byte" };
pub(super) const VALIDATION_STEPS_PER_BYTE: usize = 100;
/// Records are checked on the caller's thread, which has 2 MiB.
pub(super) const VALIDATION_STACK: Limit =
    Limit { name: "the stack for a record", max: 800_000, unit: " bytes" };

impl Limit {
    /// The message for what is beyond it.
    pub(crate) fn exceeded(self) -> String {
        format!("it exceeds the limit on {} ({}{})", self.name, self.max, self.unit)
    }

    /// # Errors
    /// If the amount is beyond it.
    pub(crate) fn check(self, amount: usize) -> Result<(), String> {
        if amount > self.max { Err(self.exceeded()) } else { Ok(()) }
    }
}

/// Runs work that recurses as deep as the limits allow. Only the used part of the stack takes
/// memory.
///
/// # Errors
/// If the thread does not start, or panics.
pub(super) fn on_large_stack<T: Send>(work: impl FnOnce() -> T + Send) -> Result<T, String> {
    // In a debug build a level of a comparison takes up to 8 KiB.
    const STACK_BYTES: usize = 256 << 20;
    std::thread::scope(|scope| {
        let builder =
            std::thread::Builder::new().name("json-schema".to_owned()).stack_size(STACK_BYTES);
        let thread = builder
            .spawn_scoped(scope, work)
            .map_err(|error| format!("a thread does not start: {error}"))?;
        thread.join().map_err(|_| "an internal error occurred".to_owned())
    })
}
