//! Training records from examined containers: one for each goods item, labelled with the result for the whole container.

use std::collections::BTreeMap;

use portcullis_detectors::manifest::declared_item;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::exchange::ExchangeRates;
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{Amount, Manifest};

use super::records::Record;

/// A container with an examination record.
#[derive(Debug, Clone)]
pub struct ExaminedContainer {
    /// Identifies the inspection.
    pub id: String,
    /// Announcement time. Prices are converted at that day's exchange rates.
    pub at: Timestamp,
    /// Announcement date, as `YYYY-MM-DD`.
    pub date: String,
    /// The declared cargo.
    pub manifest: Manifest,
    /// The threat families that the examination found.
    pub found: Vec<ThreatFamily>,
    /// The probability that the container was selected for examination, in (0, 1].
    pub probability: f64,
}

/// The input of [`train_weighted`](super::train_weighted).
#[derive(Debug, Clone, Default)]
pub struct TrainingSet {
    /// Training records in chronological order.
    pub records: Vec<Record>,
    /// The examination probability of each record.
    pub probabilities: Vec<f64>,
    /// The currency of all prices, or `None` if no price is declared.
    pub currency: Option<String>,
    /// Number of prices dropped for lack of an exchange rate.
    pub prices_left_out: usize,
}

impl TrainingSet {
    /// Builds a training set in which a container counts as fraud if the examination found a threat of `family` (or of
    /// any family, if `None`). Prices are converted to `currency`. If that is `None`, they are converted to the base
    /// currency of `rates` or, without rates, to the most common declared currency.
    pub fn from_examined(
        examined: &[ExaminedContainer],
        family: Option<ThreatFamily>,
        currency: Option<&str>,
        rates: Option<&ExchangeRates>,
    ) -> Self {
        let currency = currency
            .or(rates.map(|rates| rates.base.as_str()))
            .or_else(|| most_common_currency(examined));
        let mut set = Self {
            currency: currency.map(str::to_owned),
            ..Self::default()
        };
        let mut ordered: Vec<&ExaminedContainer> = examined.iter().collect();
        ordered.sort_by_key(|container| container.at);
        for container in ordered {
            let fraud = container
                .found
                .iter()
                .any(|found| family.is_none_or(|family| family == *found));
            for goods in &container.manifest.goods {
                let mut item = declared_item(&container.manifest, goods);
                if let Some(Amount { currency: from, .. }) = goods.amount.as_ref().filter(|_| item.price > 0) {
                    let price = currency.and_then(|to| convert_price(item.price, from, to, rates, container.at));
                    set.prices_left_out += usize::from(price.is_none());
                    item.price = price.unwrap_or(0);
                }
                set.probabilities.push(container.probability);
                set.records.push(Record {
                    id: format!("{}/{}", container.id, goods.sequence),
                    date: container.date.clone(),
                    item,
                    fraud,
                    critical: false,
                });
            }
        }
        set
    }
}

fn most_common_currency(examined: &[ExaminedContainer]) -> Option<&str> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let goods = examined.iter().flat_map(|container| &container.manifest.goods);
    let declared_currencies = goods.filter_map(|item| Some(item.amount.as_ref()?.currency.as_str()));
    for code in declared_currencies.filter(|code| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase()))
    {
        *counts.entry(code).or_default() += 1;
    }
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(code, _)| code)
}

fn convert_price(price: u64, from: &str, to: &str, rates: Option<&ExchangeRates>, at: Timestamp) -> Option<u64> {
    if from == to {
        return Some(price);
    }
    let units_per_base_currency = |currency| rates?.per_base(currency, at).map(u128::from);
    let price = (u128::from(price) * units_per_base_currency(to)?).checked_div(units_per_base_currency(from)?)?;
    Some(u64::try_from(price).unwrap_or(u64::MAX).max(1))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::exchange::{ExchangeRate, RATE_ONE};
    use portcullis_domain::manifest::GoodsItem;

    use super::*;
    use crate::risk::{TrainError, TrainOptions, train_weighted};

    fn examined(at: u64, origin: &str, currency: &str, found: bool, probability: f64) -> ExaminedContainer {
        let item = GoodsItem {
            commodity_code: "080390".into(),
            origin: origin.into(),
            amount: Some(Amount {
                hundredths: 1_000,
                currency: currency.into(),
            }),
            ..GoodsItem::default()
        };
        ExaminedContainer {
            id: at.to_string(),
            at: Timestamp(at),
            date: "1970-01-01".to_owned(),
            manifest: Manifest {
                goods: vec![item],
                ..Manifest::default()
            },
            found: Vec::from_iter(found.then_some(ThreatFamily::Narcotics)),
            probability,
        }
    }

    fn train_model(set: &TrainingSet) -> Result<portcullis_detectors::risk::RiskModel, TrainError> {
        train_weighted(&set.records, &set.probabilities, &TrainOptions::default(), &|_, _| ())
    }

    #[test]
    fn weighted_training_recovers_population_rates() {
        // Every container with narcotics is examined, as if after a tip-off, but only 10 % of the clean ones are. The
        // true odds are 1:10 for goods from Ecuador (EC) and 1:90 for goods from Germany (DE).
        let outcomes: Vec<ExaminedContainer> = (0..4_000)
            .map(|index| {
                let (origin, found) = match index % 2 {
                    0 => ("EC", index % 4 == 0),
                    _ => ("DE", index % 20 == 1),
                };
                examined(index, origin, "EUR", found, if found { 1.0 } else { 0.1 })
            })
            .collect();
        let set = TrainingSet::from_examined(&outcomes, Some(ThreatFamily::Narcotics), None, None);
        let model = train_model(&set).unwrap();
        for (index, odds) in [(0, -10_000), (1, -19_542)] {
            let score = model.score(&set.records[index].item).total;
            assert!((score - odds).abs() < 1_500, "{score} instead of {odds}");
        }
        // The sample represents 1,200 containers with narcotics and 28,000 clean ones.
        assert!((model.parts().prior + 13_680).abs() < 100, "{}", model.parts().prior);

        let weapons = TrainingSet::from_examined(&outcomes, Some(ThreatFamily::Weapons), None, None);
        assert!(matches!(
            train_model(&weapons),
            Err(TrainError::TooFew { frauds: 0, .. })
        ));
        let mut impossible = set;
        impossible.probabilities[7] = 0.0;
        assert!(matches!(train_model(&impossible), Err(TrainError::Option { .. })));
    }

    #[test]
    fn converts_or_drops_prices_and_sorts_by_time() {
        let outcomes =
            [(3, "JPY"), (2, "USD"), (1, "EUR"), (0, "USD")].map(|(at, code)| examined(at, "DE", code, false, 1.0));
        let prices = |set: &TrainingSet| Vec::from_iter(set.records.iter().map(|record| record.item.price));
        let without_rates = TrainingSet::from_examined(&outcomes, None, None, None);
        assert_eq!(without_rates.currency.as_deref(), Some("USD"));
        assert_eq!(
            (prices(&without_rates), without_rates.prices_left_out),
            (vec![10_000, 0, 10_000, 0], 2)
        );
        let rates = ExchangeRates {
            base: "EUR".to_owned(),
            rates: vec![ExchangeRate {
                currency: "USD".to_owned(),
                first_day: 0,
                last_day: 0,
                per_base: 2 * RATE_ONE,
            }],
        };
        let with_rates = TrainingSet::from_examined(&outcomes, None, None, Some(&rates));
        assert_eq!(
            (prices(&with_rates), with_rates.prices_left_out),
            (vec![5_000, 10_000, 5_000, 0], 1)
        );
    }
}
