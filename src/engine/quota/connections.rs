//! The connection quota by address (KIP-612): a connection above the quota is delayed for a while,
//! and then closed without a response (`ConnectionQuotas`).
//!
//! The host that accepts connections asks this module first. The engine sees a connection only
//! after that.

use crate::quota::image::QuotaImage;
use crate::quota::limit::QuotaLimit;
use crate::quota::rate::SampledRate;
use core::net::IpAddr;
use kafkarium_base::config::QuotaWindows;
use kafkarium_base::time::Instant;
use std::collections::BTreeMap;

/// Above this number of addresses, those without recent connections are removed.
const ADDRESSES_MAX: usize = 1_024;

/// The rates of new connections to a broker.
#[derive(Debug, Clone, Default)]
pub struct ConnectionQuotas {
    rates: BTreeMap<IpAddr, SampledRate>,
}

impl ConnectionQuotas {
    /// Counts a new connection. Returns the delay before it is closed, in milliseconds; `None` if
    /// it is accepted.
    pub fn record_connection(
        &mut self,
        quotas: &QuotaImage,
        windows: QuotaWindows,
        now: Instant,
        address: IpAddr,
    ) -> Option<u64> {
        let limit = quotas.connection_rate_limit(address)?;
        let now_ms = now.as_millis();
        if self.rates.len() >= ADDRESSES_MAX {
            self.rates.retain(|_, rate| rate.retain_recent_usage(windows, now_ms));
        }

        let rate = self.rates.entry(address.to_canonical()).or_default();
        let one = QuotaLimit::from_integer(1).billionths();
        rate.record(windows, now_ms, one);
        let excess_ms = rate.throttle_time_ms(windows, now_ms, limit).min(windows.window_size_ms());
        if excess_ms == 0 {
            return None;
        }

        // A connection that is refused does not count.
        rate.unrecord(one);
        Some(excess_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::record::MetadataRecord;
    use crate::quota::limit::{QuotaEntity, QuotaType};

    #[test]
    fn only_the_address_that_exceeds_its_quota_is_delayed() {
        let mut quotas = QuotaImage::default();
        let mut connections = ConnectionQuotas::default();
        let windows = QuotaWindows::default();
        let [exceeding, within_quota] =
            ["10.0.0.7", "10.0.0.8"].map(|address| address.parse().expect("an address"));
        let now = Instant::from_millis(1_000);
        assert_eq!(connections.record_connection(&quotas, windows, now, exceeding), None);
        let entity = QuotaEntity { ip: Some(String::new()), ..QuotaEntity::default() };
        let key = QuotaType::ConnectionCreationRate;
        let value = Some(QuotaLimit::from_integer(2));
        quotas.apply(&MetadataRecord::ClientQuota { entity, key, value });
        let held = (0..25)
            .filter_map(|_| connections.record_connection(&quotas, windows, now, exceeding))
            .collect::<Vec<_>>();
        assert_eq!(held, [500; 5], "twenty in ten seconds, and then each waits for its turn");
        assert_eq!(connections.record_connection(&quotas, windows, now, within_quota), None);
        assert_eq!(
            connections.record_connection(&quotas, windows, now.plus_millis(11_000), exceeding),
            None
        );
    }
}
