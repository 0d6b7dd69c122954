//! Reduces a failing plan: removes faults, first halves, then smaller parts, as long as the same
//! rule fails (delta debugging). The result needs every remaining fault, unless the limit of
//! attempts was reached first.

use crate::faults::FaultPlan;
use crate::run::{SimOptions, SimRun};

/// The rule that a plan breaks, if any.
pub fn find_broken_rule(options: SimOptions, plan: &FaultPlan) -> Option<&'static str> {
    SimRun::new(options, Some(plan.clone()))
        .run_and_report()
        .failure
        .map(|failure| failure.violation.rule)
}

/// Removes faults that are not needed to fail, in so many tries at most. Returns the plan and the
/// number of tries.
pub fn shrink(
    plan: &FaultPlan,
    tries_max: usize,
    mut fails: impl FnMut(&FaultPlan) -> bool,
) -> (FaultPlan, usize) {
    let mut smallest = plan.clone();
    let mut tries = 0;
    let mut size = smallest.faults.len().div_ceil(2);

    while size > 0 {
        let mut from = 0;
        while from < smallest.faults.len() {
            if tries == tries_max {
                return (smallest, tries);
            }

            let mut smaller = smallest.clone();
            let until = (from + size).min(smaller.faults.len());
            smaller.faults.drain(from..until);
            tries += 1;
            if fails(&smaller) {
                smallest = smaller;
            } else {
                from += size;
            }
        }
        size = if size == 1 { 0 } else { size.div_ceil(2) };
    }
    (smallest, tries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::SimFault;
    use kafkarium_base::time::Instant;
    use kafkarium_protocol::ids::BrokerId;

    #[test]
    fn what_is_not_needed_is_left_out() {
        let fault = |n: i32| {
            (Instant::from_millis(u64::try_from(n).expect("positive")), SimFault::Kill(BrokerId(n)))
        };
        let plan = FaultPlan { faults: (1..=40).map(fault).collect() };
        let needed = [fault(7), fault(31)];
        let (small, tries) =
            shrink(&plan, 500, |plan| needed.iter().all(|fault| plan.faults.contains(fault)));
        assert_eq!(small.faults, needed);
        assert!(tries < 100, "{tries} tries");
        let (untouched, tries) = shrink(&plan, 3, |_| false);
        assert_eq!((untouched, tries), (plan, 3));
    }
}
