//! The length of a bar of lag.
//!
//! Invariant: the scale is fixed and logarithmic, so a bar never gets shorter while its lag grows.

/// The lag of a full bar, in records.
const FULL_BAR_RECORDS: u64 = 1 << 20;

/// The cells of a bar that has `full_bar` at most. Any lag has at least one.
pub(crate) fn length(lag: u64, full_bar: u16) -> u16 {
    let Some(bits) = lag.min(FULL_BAR_RECORDS).checked_ilog2() else { return 0 };
    ((bits + 1) * u32::from(full_bar)).div_ceil(FULL_BAR_RECORDS.ilog2() + 1) as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_grows_with_its_lag_up_to_its_width() {
        let lags = [0, 1, 63, 64, 65, 257, 4_000, 1 << 19, 1 << 20, u64::MAX];
        assert_eq!(lags.map(|lag| length(lag, 10)), [0, 1, 3, 4, 4, 5, 6, 10, 10, 10]);
    }
}
