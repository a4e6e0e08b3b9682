//! A sequential test of whether a hold rate lies in a band.
//!
//! The upper and the lower limit each have a test martingale. It compares the limit `p` with an alternative rate whose
//! odds are `r` times those of `p`. Each container multiplies the likelihood ratio by `r / (1 + (r - 1) p)` if its
//! outcome favours the alternative, and by `1 / (1 + (r - 1) p)` otherwise.
//!
//! Neither the size of a deviation nor its start is known in advance. The test statistic therefore averages the ratios
//! over three values of `r`, and over every container `n` at which the deviation could have started. Start `n` has the
//! weight `1 / (n (n + 1))`, and these weights sum to 1.
//!
//! While the rate is inside the band, Ville's inequality bounds the probability that the statistic ever reaches 200 by
//! 0.5 %, however long the canary runs. Every step rounds down, which preserves that bound.

use std::fmt;

use super::Percent;
use crate::base::codec::canonical;
use crate::screening::policy::CERTAIN_PPM;

/// The fixed-point unit of a likelihood ratio.
const ONE: u64 = 1_000_000_000_000_000;
/// The odds ratios of the alternatives, multiplied by 4: a slight, a clear and a gross deviation.
const ODDS_RATIOS_IN_QUARTERS: [u128; 3] = [5, 8, 32];
/// Rejection threshold for the sum of the three ratios, equivalent to a mean of 200.
const THRESHOLD: u64 = 3 * 200 * ONE;

/// An inclusive range of hold rates, in parts per million.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Band {
    /// The lower limit.
    pub low_ppm: u32,
    /// The upper limit.
    pub high_ppm: u32,
}

canonical!(struct Band { low_ppm, high_ppm });

impl Band {
    /// Returns whether the limits are ordered and at most 100 %.
    pub fn is_valid(self) -> bool {
        self.low_ppm <= self.high_ppm && self.high_ppm <= CERTAIN_PPM
    }
}

impl fmt::Display for Band {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} to {}", Percent(self.low_ppm), Percent(self.high_ppm))
    }
}

/// The side on which a hold rate has left its band.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// Too many containers are held.
    Above,
    /// Too few containers are held.
    Below,
}

canonical!(enum Side { 1 => Above, 2 => Below });

impl Side {
    /// Returns the name used in messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Above => "above",
            Self::Below => "below",
        }
    }
}

/// The likelihood ratios of the alternatives on one side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Ratios {
    slight: u64,
    clear: u64,
    gross: u64,
}

canonical!(struct Ratios { slight, clear, gross });

impl Ratios {
    /// Updates the ratios with one observation. `limit_ppm` is the highest acceptable rate of adverse observations.
    fn observe(&mut self, start_weight: u64, limit_ppm: u32, is_adverse: bool) {
        let (million, limit) = (u128::from(CERTAIN_PPM), u128::from(limit_ppm));
        let ratios = [&mut self.slight, &mut self.clear, &mut self.gross];
        for (ratio, odds_ratio_quarters) in ratios.into_iter().zip(ODDS_RATIOS_IN_QUARTERS) {
            let factor = million * if is_adverse { odds_ratio_quarters } else { 4 };
            let next = (u128::from(*ratio) + u128::from(start_weight)) * factor
                / (4 * million + (odds_ratio_quarters - 4) * limit);
            *ratio = u64::try_from(next).unwrap_or(u64::MAX);
        }
    }

    fn reaches_threshold(self) -> bool {
        self.slight.saturating_add(self.clear).saturating_add(self.gross) >= THRESHOLD
    }
}

/// The state of the test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BandTest {
    containers: u64,
    above: Ratios,
    below: Ratios,
}

canonical!(struct BandTest { containers, above, below });

impl BandTest {
    /// Records whether the next container was held.
    pub fn observe(&mut self, band: Band, held: bool) {
        self.containers += 1;
        let start_weight = ONE / self.containers / (self.containers + 1);
        self.above.observe(start_weight, band.high_ppm, held);
        self.below
            .observe(start_weight, CERTAIN_PPM.saturating_sub(band.low_ppm), !held);
    }

    /// Returns the side on which the rate has left the band, once the deviation is significant.
    pub fn breach(&self) -> Option<Side> {
        match (self.above.reaches_threshold(), self.below.reaches_threshold()) {
            (true, _) => Some(Side::Above),
            (false, true) => Some(Side::Below),
            (false, false) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BAND: Band = Band {
        low_ppm: 50_000,
        high_ppm: 150_000,
    };

    /// Simulates 2,000 containers and returns the first breach. `rate_ppm` gives the hold probability of the nth
    /// container.
    fn first_breach(band: Band, seed: u64, rate_ppm: impl Fn(u64) -> u64) -> Option<(u64, Side)> {
        let (mut test, mut state) = (BandTest::default(), seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        (1..=2_000).find_map(|container| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            test.observe(band, (state >> 32) % 1_000_000 < rate_ppm(container));
            Some((container, test.breach()?))
        })
    }

    #[test]
    fn false_rollback_rate_is_below_one_percent() {
        for rate in [50_000, 100_000, 150_000] {
            let false_rollbacks = (0..1_000).filter_map(|seed| first_breach(BAND, seed, |_| rate)).count();
            println!("rate {rate} ppm: {false_rollbacks} of 1000 runs rolled back");
            assert!(false_rollbacks < 10, "{rate}: {false_rollbacks}");
        }
    }

    #[test]
    fn larger_deviations_are_detected_sooner() {
        for (rate, side, max_median) in [
            (1_000_000, Side::Above, 6),
            (500_000, Side::Above, 30),
            (300_000, Side::Above, 130),
            (10_000, Side::Below, 300),
            (0, Side::Below, 150),
        ] {
            let mut breaches: Vec<_> = (0..101)
                .map(|seed| first_breach(BAND, seed, |_| rate).unwrap())
                .collect();
            assert!(
                breaches.iter().all(|(_, breached_side)| *breached_side == side),
                "{rate}"
            );
            breaches.sort_by_key(|(container_count, _)| *container_count);
            println!("rate {rate} ppm: rolled back after a median of {}", breaches[50].0);
            assert!(breaches[50].0 <= max_median, "{rate}: {:?}", breaches[50]);
        }
    }

    #[test]
    fn detects_change_after_long_in_band_period() {
        let (container_count, side) = first_breach(
            BAND,
            1,
            |container| if container <= 1_500 { 100_000 } else { 1_000_000 },
        )
        .unwrap();
        assert!(
            side == Side::Above && (1_501..=1_520).contains(&container_count),
            "{container_count}"
        );
    }

    #[test]
    fn limits_of_0_and_100_percent_are_never_breached() {
        let all = Band {
            low_ppm: 0,
            high_ppm: CERTAIN_PPM,
        };
        assert_eq!(
            (first_breach(all, 1, |_| 0), first_breach(all, 1, |_| 1_000_000)),
            (None, None)
        );
        assert_eq!(format!("{BAND}, {}", Percent(1_250)), "5 % to 15 %, 0.125 %");
    }
}
