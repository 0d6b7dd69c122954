//! Conditions on a count that may be incomplete, and on those that a hosted cluster takes from its
//! logs.
//!
//! Not here: how the logs are read (`cluster/common`).

use super::{
    ClusterMetric, ClusterPredicate, ClusterPredicateValueSource, ComparisonOp, PredicateResult,
    build_result, why_loss_is_unknown,
};
use crate::Acks;

/// A count, which may be a lower bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordCount {
    pub count: u64,
    /// Why the true count may be higher, as a clause; `None` if it is exact.
    pub lower_bound_reason: Option<&'static str>,
}

impl RecordCount {
    /// The value of a metric without a look at the logs.
    pub fn read(
        metric: ClusterMetric,
        source: &dyn ClusterPredicateValueSource,
    ) -> Option<RecordCount> {
        let mut count = source.cluster_metric(metric)?;
        let mut lower_bound_reason = None;
        if metric == ClusterMetric::UnderReplicated {
            count += source.partitions_with_outdated_isr().len() as u64;
            lower_bound_reason = source.why_isrs_may_be_outdated();
        } else if metric.is_loss() {
            lower_bound_reason = source.why_losses_are_incomplete();
        }
        Some(RecordCount { count, lower_bound_reason })
    }
}

impl ClusterMetric {
    /// Whether it counts acknowledged records that are lost.
    pub fn is_loss(self) -> bool {
        matches!(self, ClusterMetric::Lost | ClusterMetric::LostWithAcks(Acks::Leader | Acks::All))
    }

    /// Whether a hosted cluster reads its logs for it, because the cached count may be behind.
    pub fn is_counted_in_logs(self) -> bool {
        self.is_loss() || matches!(self, ClusterMetric::Duplicated | ClusterMetric::Reordered)
    }
}

impl ClusterPredicate {
    /// The metric of a condition for which a hosted cluster reads its logs.
    pub fn metric_counted_in_logs(&self) -> Option<ClusterMetric> {
        match self {
            ClusterPredicate::ClusterMetric { count, .. } if count.is_counted_in_logs() => {
                Some(*count)
            }
            _ => None,
        }
    }

    /// Evaluates a condition with the count that `count_in_logs` returns. `None` if it is no
    /// condition on such a count.
    pub fn evaluate_on_logs(
        &self,
        count_in_logs: impl FnOnce(ClusterMetric) -> Option<RecordCount>,
    ) -> Option<PredicateResult> {
        let metric = self.metric_counted_in_logs()?;
        let ClusterPredicate::ClusterMetric { comparison, value, .. } = self else { return None };

        let observed = count_in_logs(metric);
        let mut result = compare(metric, *comparison, *value, observed);
        if observed.is_none()
            && let Some(reason) = why_loss_is_unknown(metric)
        {
            result.observed += &format!(": {reason}");
        }
        Some(result)
    }
}

/// Compares a count. A lower bound satisfies only a condition that every higher count does too.
pub(super) fn compare(
    metric: ClusterMetric,
    comparison: ComparisonOp,
    value: u64,
    observed: Option<RecordCount>,
) -> PredicateResult {
    let holds = |observed: &RecordCount| match observed.lower_bound_reason {
        None => comparison.holds(&observed.count, &value),
        Some(_) => comparison.holds_from(observed.count, value),
    };
    let text = |observed: &RecordCount| match observed.lower_bound_reason {
        None => observed.count.to_string(),
        Some(reason) => format!("at least {}: {reason}", observed.count),
    };
    build_result(metric.name().to_owned(), observed, holds, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_bound_proves_no_absence() {
        let observed = RecordCount { count: 2, lower_bound_reason: Some("a disk cannot be read") };
        for (condition, holds) in
            [("lost = 2", false), ("lost < 9", false), ("lost > 1", true), ("lost != 0", true)]
        {
            let predicate: ClusterPredicate = condition.parse().expect("a condition");
            let result = predicate.evaluate_on_logs(|_| Some(observed)).expect("a count");
            assert_eq!(result.holds, holds, "{condition}");
            assert_eq!(result.observed, "lost is at least 2: a disk cannot be read");
        }
    }
}
