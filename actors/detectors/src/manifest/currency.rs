//! Prices in the currency that a model was trained in.

use portcullis_domain::exchange::ExchangeRates;
use portcullis_domain::id::Timestamp;

/// The exchange rates of a policy at one time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Exchange<'a> {
    pub(super) table: Option<&'a ExchangeRates>,
    /// Without a time, no rate is valid.
    pub(super) at: Option<Timestamp>,
}

/// What one unit of a currency is worth in another, as a fraction.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rate {
    numerator: u64,
    denominator: u64,
}

impl<'a> Exchange<'a> {
    /// The currency that the rates are quoted against.
    pub(super) fn base(self) -> Option<&'a str> {
        self.table.map(|table| table.base.as_str())
    }

    /// The rate between two currencies, by way of the base currency; none unless both have a valid rate.
    pub(super) fn rate(self, from: &str, to: &str) -> Option<Rate> {
        let (table, at) = self.table.zip(self.at)?;
        Some(Rate {
            numerator: table.per_base(to, at)?,
            denominator: table.per_base(from, at).filter(|rate| *rate > 0)?,
        })
    }
}

impl Rate {
    /// An amount in the other currency, rounded to the nearest whole number and at least 1.
    pub(super) fn convert(self, amount: u64) -> u64 {
        let denominator = u128::from(self.denominator);
        let converted = (u128::from(amount) * u128::from(self.numerator) + denominator / 2) / denominator;
        u64::try_from(converted).unwrap_or(u64::MAX).max(1)
    }

    /// For people.
    pub(super) fn approximately(self) -> f64 {
        self.numerator as f64 / self.denominator as f64
    }
}
