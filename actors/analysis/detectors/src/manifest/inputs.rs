//! Filters a goods item's inputs before scoring. A model may use only inputs that are declared, convertible to its
//! currency, and covered by its training data.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value, legacy};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{GoodsItem, Manifest};

use super::currency::CurrencyExchange;
use crate::risk::{DeclaredItem, Input, RiskModel};

/// Maximum number of input findings per manifest.
const FINDINGS_MAX: usize = 16;

/// Builds the model input for a goods item from the fields in the decision log. The price stays in its declared
/// currency. Fields available only to customs systems (office, parties, duties) are left empty, in both training and
/// scoring.
pub fn declared_item(manifest: &Manifest, item: &GoodsItem) -> DeclaredItem {
    let nonzero = |mass: Option<u64>| mass.filter(|grams| *grams > 0);
    DeclaredItem {
        // National codes are longer; the first six digits are the same everywhere.
        hs6: item.commodity_code.chars().take(6).collect(),
        departure: manifest.dispatch_country.to_string(),
        origin: item.origin.to_string(),
        net_mass_g: nonzero(item.net_mass_g).or(item.gross_mass_g).unwrap_or(0),
        price: item
            .amount
            .as_ref()
            .and_then(|amount| u64::try_from(amount.hundredths).ok())
            .unwrap_or(0)
            .saturating_mul(10),
        ..DeclaredItem::default()
    }
}

/// Prepares a manifest's goods items for scoring, and records which inputs were converted or dropped.
pub(super) struct InputFilter<'a> {
    manifest: &'a Manifest,
    exchange: CurrencyExchange<'a>,
    /// Maps each remark (finding code, input and detail text) to the sequence numbers of the goods items it applies to.
    remarks: BTreeMap<(FindingCode, Input, Detail), BTreeSet<u32>>,
}

impl<'a> InputFilter<'a> {
    pub(super) fn new(manifest: &'a Manifest, exchange: CurrencyExchange<'a>) -> Self {
        Self {
            manifest,
            exchange,
            remarks: BTreeMap::new(),
        }
    }

    /// Returns the item with unusable inputs removed. Returns `None` if the model must abstain, because no input
    /// remains or the goods are outside its training data.
    pub(super) fn prepare(&mut self, model: &RiskModel, goods: &GoodsItem) -> Option<DeclaredItem> {
        let mut item = declared_item(self.manifest, goods);
        if model.uses_input(Input::Price) {
            self.convert_price(model, goods, &mut item);
        }
        if !Input::Code.is_missing(&item)
            && !model.training_data_covers(Input::Code, &item)
            && !model.handles_unseen_commodity_codes()
        {
            let reason = detail!("model-input-goods-unseen");
            self.add_remark(FindingCode::InputNotWeighed, Input::Code, goods, reason);
            return None;
        }
        let inputs = || Input::ALL.into_iter().filter(|input| model.uses_input(*input));
        for input in inputs() {
            if let Some(reason) = exclusion_reason(model, input, &item) {
                self.add_remark(FindingCode::InputNotWeighed, input, goods, reason);
                input.remove_from(&mut item);
            }
        }
        inputs().any(|input| !input.is_missing(&item)).then_some(item)
    }

    /// Converts the price to the model's currency, or removes it if that is impossible. A model without a currency is
    /// assumed to use the base currency.
    fn convert_price(&mut self, model: &RiskModel, goods: &GoodsItem, item: &mut DeclaredItem) {
        let declared = goods.amount.as_ref().filter(|_| item.price > 0);
        let declared = declared.map(|amount| amount.currency.as_str());
        let reason = match (declared, model.currency().or(self.exchange.base_currency())) {
            (None, _) => detail!("model-input-not-stated"),
            (Some(_), None) => detail!("model-input-currency-unknown"),
            (Some(from), Some(to)) if from == to => return,
            (Some(from), Some(to)) => match self.exchange.rate(from, to) {
                None => detail!("model-input-exchange-rate-missing", from, to),
                Some(rate) => {
                    item.price = rate.convert(item.price);
                    let detail = detail!(
                        "model-input-price-converted",
                        from,
                        rate = Value::fixed(rate.to_f64(), 6),
                        to
                    );
                    return self.add_remark(FindingCode::CurrencyConverted, Input::Price, goods, detail);
                }
            },
        };
        Input::Price.remove_from(item);
        self.add_remark(FindingCode::PriceNotWeighed, Input::Price, goods, reason);
    }

    fn add_remark(&mut self, code: FindingCode, input: Input, goods: &GoodsItem, detail: Detail) {
        let items = self.remarks.entry((code, input, detail)).or_default();
        items.insert(goods.sequence);
    }

    /// Returns one finding per distinct remark, merged across items and models.
    pub(super) fn findings(self) -> impl Iterator<Item = Finding> {
        let mut remarks = Vec::from_iter(self.remarks);
        // The order decides which findings are kept, so it is the same in every release.
        remarks.sort_by_cached_key(|((code, input, detail), _)| (*code, *input, legacy::text(detail)));
        let findings = remarks.into_iter().filter_map(|((code, input, detail), items)| {
            let first = items.first()?;
            let detail = match items.len() - 1 {
                0 => detail!("model-input-of-item", item = first, remark = detail),
                more => detail!("model-input-of-items", item = first, more, remark = detail),
            };
            Some(Finding::typed(code, input.name(), detail))
        });
        findings.take(FINDINGS_MAX)
    }
}

/// Returns the reason to exclude `input`, if any. Earlier inputs in [`Input::ALL`] must already have been filtered. A
/// missing price is reported separately.
fn exclusion_reason(model: &RiskModel, input: Input, item: &DeclaredItem) -> Option<Detail> {
    let lacks = |needed: Input| model.uses_input(needed) && needed.is_missing(item);
    match input {
        _ if input.is_missing(item) => (input != Input::Price).then(|| detail!("model-input-not-stated")),
        Input::Mass | Input::Price if lacks(Input::Code) => Some(detail!("model-input-needs-commodity-code")),
        Input::Price if lacks(Input::Mass) => Some(detail!("model-input-needs-mass")),
        _ => (!model.training_data_covers(input, item)).then(|| detail!("model-input-outside-training")),
    }
}
