//! Exchange rates: a dated table that the port supplies with its policy.

use crate::base::codec::canonical;
use crate::base::id::Timestamp;

/// Maximum number of rates per table: a year of monthly rates for 160 currencies. A policy must fit in one log entry.
pub const RATES_MAX: usize = 2_000;
/// The latest supported day, 9999-12-29.
pub const DAY_MAX: u32 = 2_932_894;
/// A rate of 1.0. Rates are in billionths.
pub const RATE_ONE: u64 = 1_000_000_000;
/// Milliseconds per day.
pub const DAY_MS: u64 = 86_400_000;

/// The rate of one currency during a period.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExchangeRate {
    /// ISO 4217 code.
    pub currency: String,
    /// First day of validity, in UTC days since 1970.
    pub first_day: u32,
    /// Last day of validity, inclusive.
    pub last_day: u32,
    /// Units of this currency that one unit of the base currency buys, in billionths.
    pub per_base: u64,
}

canonical!(struct ExchangeRate { currency, first_day, last_day, per_base });

/// Rates against one base currency.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExchangeRates {
    /// ISO 4217 code.
    pub base: String,
    /// Sorted by currency and day; periods of one currency do not overlap.
    pub rates: Vec<ExchangeRate>,
}

canonical!(struct ExchangeRates { base, rates });

impl ExchangeRates {
    /// Returns the amount of `currency` per unit of the base currency, in billionths, or `None` if no rate is valid at
    /// `at`.
    pub fn per_base(&self, currency: &str, at: Timestamp) -> Option<u64> {
        if currency == self.base {
            return Some(RATE_ONE);
        }
        let day = u32::try_from(at.0 / DAY_MS).ok()?;
        let first_later_index = self
            .rates
            .partition_point(|rate| (rate.currency.as_str(), rate.first_day) <= (currency, day));
        let rate = self.rates[..first_later_index].last()?;
        (rate.currency == currency && day <= rate.last_day).then_some(rate.per_base)
    }
}
