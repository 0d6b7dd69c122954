//! The quota for partitions that clients create and delete (KIP-599).
//!
//! Above the limit, newer versions of CreateTopics, DeleteTopics and CreatePartitions are refused
//! with THROTTLING_QUOTA_EXCEEDED. Older versions succeed, and the broker then stops reading from
//! the client for a while.

use crate::quota::image::{QuotaImage, QuotaSharingKey};
use crate::quota::limit::{QuotaLimit, QuotaType};
use crate::quota::rate::TokenBucket;
use kafkarium_base::config::QuotaWindows;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;

/// Above this number of buckets, those without a negative balance are removed.
const BUCKETS_MAX: usize = 1_024;

/// The token buckets of clients that create and delete partitions. They are lost with the
/// controller, as in Kafka.
#[derive(Debug, Clone, Default)]
pub(crate) struct ControllerMutationQuotas {
    buckets: BTreeMap<QuotaSharingKey, TokenBucket>,
}

impl ControllerMutationQuotas {
    /// The number of changes that a client may make now.
    pub(crate) fn budget_for_client(
        &mut self,
        quotas: &QuotaImage,
        (user, client_id): (&str, &str),
        windows: QuotaWindows,
        now: Instant,
    ) -> PartitionMutationBudget<'_> {
        let now_ms = now.as_millis();
        let quota = quotas.client_quota(QuotaType::ControllerMutationRate, user, client_id);

        if quota.is_some() && self.buckets.len() >= BUCKETS_MAX {
            self.buckets.retain(|group, bucket| {
                let limit = quotas.client_quota(
                    QuotaType::ControllerMutationRate,
                    &group.user,
                    &group.client_id,
                );
                limit.is_some_and(|(_, limit)| bucket.throttle_time_ms(windows, now_ms, limit) > 0)
            });
        }

        let entry = quota.map(|(group, limit)| (self.buckets.entry(group).or_default(), limit));
        PartitionMutationBudget { bucket: entry, windows, now_ms, throttle_ms: 0 }
    }
}

/// The partitions that a client may create or delete in one request, and its throttle time.
#[derive(Debug, Default)]
pub(crate) struct PartitionMutationBudget<'a> {
    /// `None`: unlimited.
    bucket: Option<(&'a mut TokenBucket, QuotaLimit)>,
    windows: QuotaWindows,
    now_ms: u64,
    /// The throttle time of the client for this request, in milliseconds.
    pub throttle_ms: u64,
}

impl PartitionMutationBudget<'_> {
    /// Takes tokens for partitions. With `is_strict` it fails while the balance is negative.
    ///
    /// # Errors
    /// Why the request is refused.
    pub(crate) fn acquire(
        &mut self,
        partitions: usize,
        is_strict: bool,
    ) -> Result<(), (ErrorCode, String)> {
        let Some((bucket, limit)) = &mut self.bucket else { return Ok(()) };
        let debt_ms = bucket.throttle_time_ms(self.windows, self.now_ms, *limit);
        if is_strict && debt_ms > 0 {
            self.throttle_ms = self.throttle_ms.max(debt_ms);
            let message = "The throttling quota has been exceeded.";
            return Err((ErrorCode::ThrottlingQuotaExceeded, message.to_owned()));
        }

        bucket.take(QuotaLimit::from_integer(partitions as u64).billionths());
        if !is_strict {
            self.throttle_ms =
                self.throttle_ms.max(bucket.throttle_time_ms(self.windows, self.now_ms, *limit));
        }
        Ok(())
    }
}
