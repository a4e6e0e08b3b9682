//! Converts prices to the currency in which a model was trained.

use portcullis_domain::exchange::ExchangeRates;
use portcullis_domain::id::Timestamp;

/// A policy's exchange rates at a point in time.
#[derive(Debug, Clone, Copy)]
pub(super) struct CurrencyExchange<'a> {
    pub(super) table: Option<&'a ExchangeRates>,
    /// The time of the conversion. If `None`, no rate is valid.
    pub(super) at: Option<Timestamp>,
}

/// An exchange rate, as an exact fraction.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rate {
    numerator: u64,
    denominator: u64,
}

impl<'a> CurrencyExchange<'a> {
    /// The currency that the rates are quoted against.
    pub(super) fn base_currency(self) -> Option<&'a str> {
        self.table.map(|table| table.base.as_str())
    }

    /// Returns the cross rate via the base currency, or `None` if either currency has no valid rate.
    pub(super) fn rate(self, from: &str, to: &str) -> Option<Rate> {
        let (table, at) = self.table.zip(self.at)?;
        Some(Rate {
            numerator: table.per_base(to, at)?,
            denominator: table.per_base(from, at).filter(|rate| *rate > 0)?,
        })
    }
}

impl Rate {
    /// Converts `amount`, rounding to the nearest integer, with a minimum of 1.
    pub(super) fn convert(self, amount: u64) -> u64 {
        let denominator = u128::from(self.denominator);
        let converted = (u128::from(amount) * u128::from(self.numerator) + denominator / 2) / denominator;
        u64::try_from(converted).unwrap_or(u64::MAX).max(1)
    }

    /// Returns the approximate rate, for display.
    pub(super) fn to_f64(self) -> f64 {
        self.numerator as f64 / self.denominator as f64
    }
}
