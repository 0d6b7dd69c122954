//! Plants a bug beside a rule, for `sim --mutant`.
//!
//! A rule is written whole and right first. Its sabotage follows in a statement of its own, so that
//! deleting that statement leaves the correct program:
//!
//! ```text
//! let is_behind = theirs < ours;
//! let is_behind = cx.mutate(Mutant::VoteForShorterLog, is_behind, || false);
//! ```
//!
//! An early return under `if cx.has_mutant(…)` does the same for a whole step, and so does a
//! block under that condition that only adds a wrong step. The rule's own condition never names a
//! mutant.

use crate::io::Ctx;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::mutant::Mutant;

/// Something that knows which bug is planted, if any.
pub(crate) trait Mutate {
    fn planted_mutant(&self) -> Option<Mutant>;

    /// Returns `right`, or the result of `wrong` if this bug is planted.
    fn mutate<T>(&self, mutant: Mutant, right: T, wrong: impl FnOnce() -> T) -> T {
        if self.planted_mutant() == Some(mutant) { wrong() } else { right }
    }
}

impl Mutate for Option<Mutant> {
    fn planted_mutant(&self) -> Option<Mutant> {
        *self
    }
}

impl Mutate for Ctx<'_> {
    fn planted_mutant(&self) -> Option<Mutant> {
        self.mutant
    }
}

impl Mutate for ClusterConfig {
    fn planted_mutant(&self) -> Option<Mutant> {
        self.mutant()
    }
}
