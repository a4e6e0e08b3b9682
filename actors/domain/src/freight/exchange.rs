//! Exchange rates: a dated table that the port supplies with its policy.

use crate::base::codec::canonical;
use crate::base::id::Timestamp;

/// The most rates of one table: a year of monthly rates for 160 currencies. A policy has to fit one log entry.
pub const RATES_MAX: usize = 2_000;
/// 9999-12-29, the last day that a rate may name.
pub const DAY_MAX: u32 = 2_932_894;
/// Rates are in billionths.
pub const RATE_ONE: u64 = 1_000_000_000;
/// Milliseconds of a day.
pub const DAY_MS: u64 = 86_400_000;

/// The rate of one currency during a period.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExchangeRate {
    /// ISO 4217 code.
    pub currency: String,
    /// The first day on which it is valid, days of UTC since 1970.
    pub first_day: u32,
    /// The last such day.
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
    /// Billionths of `currency` for one unit of the base currency; none if no rate is valid at that time.
    pub fn per_base(&self, currency: &str, at: Timestamp) -> Option<u64> {
        if currency == self.base {
            return Some(RATE_ONE);
        }
        let day = u32::try_from(at.0 / DAY_MS).ok()?;
        let after = self
            .rates
            .partition_point(|rate| (rate.currency.as_str(), rate.first_day) <= (currency, day));
        let rate = self.rates[..after].last()?;
        (rate.currency == currency && day <= rate.last_day).then_some(rate.per_base)
    }
}
