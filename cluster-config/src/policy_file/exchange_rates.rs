//! The exchange rate table in a policy file.

use jiff::ToSpan as _;
use jiff::civil::{Date, date};
use portcullis_domain::exchange::{DAY_MAX, ExchangeRate, ExchangeRates, RATE_ONE};
use serde::{Deserialize, Serialize};

use super::PolicyFileError;

const EPOCH: Date = date(1970, 1, 1);

/// The `[exchange_rates]` table.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RatesEntry {
    base: String,
    rates: Vec<RateEntry>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RateEntry {
    currency: String,
    /// A TOML date or a date string.
    from: toml::Value,
    to: toml::Value,
    /// Units of `currency` per unit of the base currency.
    per_base: f64,
}

impl RatesEntry {
    pub(super) fn read(&self) -> Result<ExchangeRates, PolicyFileError> {
        let rates = self.rates.iter().enumerate().map(|(index, rate)| rate.read(index));
        let mut rates = rates.collect::<Result<Vec<_>, _>>()?;
        rates.sort();
        Ok(ExchangeRates {
            base: self.base.to_ascii_uppercase(),
            rates,
        })
    }
}

impl RateEntry {
    fn read(&self, index: usize) -> Result<ExchangeRate, PolicyFileError> {
        let invalid = |key: &str, value: String, expected: &str| PolicyFileError::Word {
            key: format!("exchange_rates.rates[{index}].{key}"),
            value,
            expected: expected.to_owned(),
        };
        let parse_day = |key: &str, value: &toml::Value| {
            let text = match value {
                toml::Value::String(text) => text.clone(),
                toml::Value::Datetime(date) => date.to_string(),
                other => other.to_string(),
            };
            let days = text.parse::<Date>().ok().map(|date| (date - EPOCH).get_days());
            let days = days.and_then(|days| u32::try_from(days).ok());
            // Clamp rather than reject, because 9999-12-31 commonly means "until further notice".
            days.map(|days| days.min(DAY_MAX))
                .ok_or_else(|| invalid(key, text, "a date such as 2026-01-31"))
        };
        if !(1e-9..=1e9).contains(&self.per_base) {
            return Err(invalid(
                "per_base",
                self.per_base.to_string(),
                "a rate from 1e-9 to 1e9",
            ));
        }
        Ok(ExchangeRate {
            currency: self.currency.to_ascii_uppercase(),
            first_day: parse_day("from", &self.from)?,
            last_day: parse_day("to", &self.to)?,
            per_base: (self.per_base * RATE_ONE as f64).round() as u64,
        })
    }
}

impl From<&ExchangeRates> for RatesEntry {
    fn from(table: &ExchangeRates) -> Self {
        let date = |day: u32| {
            EPOCH
                .saturating_add(i64::from(day.min(DAY_MAX)).days())
                .to_string()
                .into()
        };
        let rates = table.rates.iter().map(|rate| RateEntry {
            currency: rate.currency.clone(),
            from: date(rate.first_day),
            to: date(rate.last_day),
            per_base: rate.per_base as f64 / RATE_ONE as f64,
        });
        Self {
            base: table.base.clone(),
            rates: rates.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::exchange::DAY_MS;
    use portcullis_domain::id::Timestamp;
    use portcullis_domain::policy::Policy;

    use crate::{policy_from_toml, policy_to_toml};

    const TABLE: &str = r#"
[exchange_rates]
base = "EUR"
rates = [
    { currency = "USD", from = "2026-02-01", to = "2026-02-28", per_base = 2 },
    { currency = "usd", from = 2026-01-01, to = 2026-01-31, per_base = 1.08 },
]"#;

    fn file(table: &str) -> String {
        policy_to_toml(&Policy::initial()).unwrap() + table
    }

    #[test]
    fn a_rate_is_valid_during_its_period_only_and_survives_export() {
        let policy = policy_from_toml(&file(TABLE)).unwrap();
        assert_eq!(policy_from_toml(&policy_to_toml(&policy).unwrap()).unwrap(), policy);
        let table = policy.exchange_rates.unwrap();
        let rate_on = |day_of_2026: u64| table.per_base("USD", Timestamp((20_453 + day_of_2026) * DAY_MS));
        let (january, february) = (Some(1_080_000_000), Some(2_000_000_000));
        assert_eq!(
            [0, 1, 31, 32, 59, 60].map(rate_on),
            [None, january, january, february, february, None]
        );
    }

    #[test]
    fn a_bad_table_is_refused_with_its_cause() {
        for (good, bad, cause) in [
            ("2026-02-01", "2026-01-31", "two periods overlap"),
            ("2026-02-01", "01.02.2026", "rates[0].from"),
            ("2026-02-28", "2025-02-28", "ends before it begins"),
            ("1.08", "nan", "rates[1].per_base"),
            ("EUR", "euro", "exchange_rates.base"),
        ] {
            let error = policy_from_toml(&file(&TABLE.replace(good, bad))).unwrap_err();
            assert!(error.to_string().contains(cause), "{error}");
        }
    }
}
