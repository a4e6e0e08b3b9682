//! End-to-end tests of declaration scoring with the shipped models, in particular that missing inputs are not scored as
//! values. Tests skip with a message if their files are not under `PORTCULLIS_TEST_DATA`.

use portcullis_detectors::declaration;
use portcullis_detectors::manifest::{ManifestModels, interpret, interpret_at};
use portcullis_detectors::risk::{ModelParts, RiskModel};
use portcullis_detectors::{Interpretation, LearnedModel, LearnedModels};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{ThreatFamily, Weights};
use portcullis_domain::exchange::{DAY_MS, ExchangeRate, ExchangeRates, RATE_ONE};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{Amount, GoodsItem, Manifest};
use portcullis_domain::policy::{ManifestModel, Policy};

use crate::test_data;

const SHIPPED_MODELS: [(ThreatFamily, &[u8]); 2] = [
    (
        ThreatFamily::Narcotics,
        include_bytes!("../../../../../cluster-config/models/narcotics.model"),
    ),
    (
        ThreatFamily::Undeclared,
        include_bytes!("../../../../../cluster-config/models/undeclared.model"),
    ),
];
/// The shipped policy's review threshold for undeclared goods, in milli-decibans.
const REVIEW_THRESHOLD: i32 = 1_700;
/// The only day on which [`yen_rates`] are valid.
const RATE_DAY: u32 = 20_000;
const RATE_DAY_START: Timestamp = Timestamp(RATE_DAY as u64 * DAY_MS);

fn yen_rates() -> ExchangeRates {
    let rate = |currency: &str, per_base| ExchangeRate {
        currency: currency.to_owned(),
        first_day: RATE_DAY,
        last_day: RATE_DAY,
        per_base,
    };
    ExchangeRates {
        base: "USD".to_owned(),
        rates: vec![rate("EUR", RATE_ONE * 8 / 10), rate("JPY", RATE_ONE * 160)],
    }
}

fn shipped_models(exchange_rates: Option<ExchangeRates>) -> ManifestModels {
    let models = SHIPPED_MODELS.map(|(family, bytes)| (family, LearnedModel::read(bytes).unwrap()));
    let entries = models.iter().map(|(family, model)| ManifestModel {
        family: *family,
        model: model.digest(),
    });
    let policy = Policy {
        manifest_models: entries.collect(),
        exchange_rates,
        ..Policy::initial()
    };
    let find_model = |digest: &_| {
        models
            .iter()
            .map(|(_, model)| model.clone())
            .find(|model| model.digest() == *digest)
    };
    LearnedModels::for_policy(&policy, find_model).manifests
}

fn equipment_id() -> EquipmentId {
    EquipmentId::new("CBHU6192031").unwrap()
}

/// Returns a manifest for nine tonnes of T-shirts, which occur in the simulated training data. `price` is in whole
/// currency units.
fn shirts(price: i64, currency: &str) -> Manifest {
    Manifest {
        goods: vec![GoodsItem {
            sequence: 1,
            commodity_code: "61091000".into(),
            description: "T-shirts".into(),
            origin: "CN".into(),
            gross_mass_g: Some(9_400_000),
            net_mass_g: Some(9_000_000),
            amount: Some(Amount {
                hundredths: price * 100,
                currency: currency.into(),
            }),
            ..GoodsItem::default()
        }],
        dispatch_country: "CN".into(),
        ..Manifest::default()
    }
}

/// The simulator's price for [`shirts`].
const TYPICAL_PRICE: i64 = 168_000;
const LOW_PRICE: i64 = TYPICAL_PRICE / 8;

fn undeclared_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Undeclared)
}

fn finding_detail<'k>(result: &'k Interpretation, code: FindingCode, field: &str) -> &'k str {
    let found = result
        .findings
        .iter()
        .find(|finding| finding.code == code && finding.field == field);
    &found.unwrap_or_else(|| panic!("no {code} {field}: {result:?}")).detail
}

#[test]
fn foreign_price_is_converted_at_valid_rate_or_ignored() {
    let models = shipped_models(Some(yen_rates()));
    for euros in [TYPICAL_PRICE, LOW_PRICE] {
        let in_euros = interpret(&shirts(euros, "EUR"), &equipment_id(), &models);
        assert_eq!(
            undeclared_weight(&in_euros) > REVIEW_THRESHOLD,
            euros == LOW_PRICE,
            "{in_euros:?}"
        );
        let in_yen = interpret_at(&shirts(euros * 200, "JPY"), &equipment_id(), &models, RATE_DAY_START);
        assert_eq!(in_yen.weights, in_euros.weights);
        let message = finding_detail(&in_yen, FindingCode::CurrencyConverted, "price");
        assert_eq!(message, "goods item 1: converted at 1 JPY = 0.005000 EUR");
    }
    // In finding codes, "not weighed" means that the input was not used as evidence.
    let unpriced = interpret(&shirts(0, "EUR"), &equipment_id(), &models);
    assert_eq!(
        finding_detail(&unpriced, FindingCode::PriceNotWeighed, "price"),
        "goods item 1: not stated"
    );
    for (currency, models, scored_at) in [
        ("JPY", &models, RATE_DAY_START.plus_millis(DAY_MS)),
        ("KRW", &models, RATE_DAY_START),
        ("JPY", &shipped_models(None), RATE_DAY_START),
    ] {
        let result = interpret_at(&shirts(LOW_PRICE, currency), &equipment_id(), models, scored_at);
        assert_eq!(result.weights, unpriced.weights);
        assert!(finding_detail(&result, FindingCode::PriceNotWeighed, "price").contains("no valid exchange rate"));
    }
}

#[test]
fn missing_or_out_of_range_input_is_reported_and_scores_low() {
    type Change = fn(&mut GoodsItem);
    let changes: [(&str, Change); 6] = [
        ("commodity code", |item| item.commodity_code = "".into()),
        ("mass", |item| (item.gross_mass_g, item.net_mass_g) = (None, None)),
        ("mass", |item| item.net_mass_g = Some(9_000)),
        ("price", |item| item.amount.as_mut().unwrap().hundredths *= 1_000),
        ("price", |item| item.amount.as_mut().unwrap().hundredths /= 1_000),
        ("origin", |item| (item.origin, item.amount) = ("IS".into(), None)),
    ];
    let models = shipped_models(None);
    for (input, change) in changes {
        let mut manifest = shirts(TYPICAL_PRICE, "EUR");
        change(&mut manifest.goods[0]);
        let result = interpret(&manifest, &equipment_id(), &models);
        assert!(finding_detail(&result, FindingCode::InputNotWeighed, input).starts_with("goods item 1: "));
        assert!(
            undeclared_weight(&result).abs() < REVIEW_THRESHOLD,
            "{input}: {result:?}"
        );
    }
}

#[test]
fn description_alone_gives_no_evidence() {
    let description_only = Manifest {
        goods: vec![GoodsItem {
            sequence: 1,
            description: "steel pipes".into(),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    };
    let result = interpret(&description_only, &equipment_id(), &shipped_models(None));
    assert_eq!(result.weights, Weights::ZERO);
    assert_eq!(
        finding_detail(&result, FindingCode::PriceNotWeighed, "price"),
        "goods item 1: not stated"
    );
}

#[test]
fn known_goods_do_not_lower_risk_of_unknown_goods() {
    let mut manifest = shirts(TYPICAL_PRICE, "EUR");
    assert!(undeclared_weight(&interpret(&manifest, &equipment_id(), &shipped_models(None))) < 0);
    manifest.goods.extend([2, 3].map(|sequence| GoodsItem {
        sequence,
        description: "steel pipes".into(),
        commodity_code: "730419".into(),
        ..GoodsItem::default()
    }));
    let result = interpret(&manifest, &equipment_id(), &shipped_models(None));
    assert_eq!(undeclared_weight(&result), 0);
    let message = finding_detail(&result, FindingCode::InputNotWeighed, "commodity code");
    assert!(
        message.starts_with("goods item 2 and 1 more: these goods are not in the training data"),
        "{message}"
    );
}

#[test]
fn model_without_currency_scores_only_base_currency_prices() {
    let LearnedModel::Manifest(model) = LearnedModel::read(SHIPPED_MODELS[1].1).unwrap() else {
        panic!("not a manifest model");
    };
    let parts = ModelParts {
        name: "a port's own".to_owned(),
        ..model.parts().clone()
    };
    let v1_models =
        ManifestModels::none().with_model(ThreatFamily::Undeclared, Some(RiskModel::new(parts).unwrap().into()));
    let result = interpret(&shirts(LOW_PRICE, "USD"), &equipment_id(), &v1_models);
    assert!(finding_detail(&result, FindingCode::PriceNotWeighed, "price").contains("records no currency"));
    assert!(undeclared_weight(&result).abs() < REVIEW_THRESHOLD, "{result:?}");
    let result = interpret(
        &shirts(LOW_PRICE, "USD"),
        &equipment_id(),
        &v1_models.with_rates(Some(yen_rates())),
    );
    assert!(undeclared_weight(&result) > REVIEW_THRESHOLD, "{result:?}");
}

fn load_manifest(name: &str) -> Option<Manifest> {
    let parsed = declaration::read_amendment(&test_data::load(name)?).unwrap_or_else(|error| panic!("{name}: {error}"));
    Some(parsed.containers(|| [0; 16]).remove(0).manifest)
}

#[test]
fn public_declarations_score_below_review_threshold() {
    let models = shipped_models(None);
    for name in test_data::list("wco-dm/declarations") {
        let result = interpret(&load_manifest(&name).unwrap(), &equipment_id(), &models);
        for (family, _) in SHIPPED_MODELS {
            assert!(
                result.weights.for_family(family).abs() < REVIEW_THRESHOLD,
                "{name}: {result:?}"
            );
        }
    }
}
