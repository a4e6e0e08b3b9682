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

const SHIPPED: [(ThreatFamily, &[u8]); 2] = [
    (
        ThreatFamily::Narcotics,
        include_bytes!("../../../../cluster-config/models/narcotics.model"),
    ),
    (
        ThreatFamily::Undeclared,
        include_bytes!("../../../../cluster-config/models/undeclared.model"),
    ),
];
/// The shipped policy's review threshold for undeclared goods, in milli-decibans.
const REMARKABLE: i32 = 1_700;
/// The only day on which [`yen_rates`] are valid.
const DAY: u32 = 20_000;
const ON_THE_DAY: Timestamp = Timestamp(DAY as u64 * DAY_MS);

fn yen() -> ExchangeRates {
    let rate = |currency: &str, per_base| ExchangeRate {
        currency: currency.to_owned(),
        first_day: DAY,
        last_day: DAY,
        per_base,
    };
    ExchangeRates {
        base: "USD".to_owned(),
        rates: vec![rate("EUR", RATE_ONE * 8 / 10), rate("JPY", RATE_ONE * 160)],
    }
}

fn shipped(exchange_rates: Option<ExchangeRates>) -> ManifestModels {
    let models = SHIPPED.map(|(family, bytes)| (family, LearnedModel::read(bytes).unwrap()));
    let named = models.iter().map(|(family, model)| ManifestModel {
        family: *family,
        model: model.digest(),
    });
    let policy = Policy {
        manifest_models: named.collect(),
        exchange_rates,
        ..Policy::first()
    };
    let find = |digest: &_| {
        models
            .iter()
            .map(|(_, model)| model.clone())
            .find(|model| model.digest() == *digest)
    };
    LearnedModels::of(&policy, find).manifests
}

fn number() -> EquipmentId {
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
const USUAL: i64 = 168_000;
const LOW: i64 = USUAL / 8;

fn undeclared(known: &Interpretation) -> i32 {
    known.weights.of(ThreatFamily::Undeclared)
}

fn detail<'k>(known: &'k Interpretation, code: FindingCode, field: &str) -> &'k str {
    let found = known.findings.iter().find(|one| one.code == code && one.field == field);
    &found.unwrap_or_else(|| panic!("no {code} {field}: {known:?}")).detail
}

#[test]
fn a_price_in_another_currency_weighs_the_same_by_the_rate_of_the_day_or_not_at_all() {
    let models = shipped(Some(yen()));
    for euros in [USUAL, LOW] {
        let in_euros = interpret(&shirts(euros, "EUR"), &number(), &models);
        assert_eq!(undeclared(&in_euros) > REMARKABLE, euros == LOW, "{in_euros:?}");
        let in_yen = interpret_at(&shirts(euros * 200, "JPY"), &number(), &models, ON_THE_DAY);
        assert_eq!(in_yen.weights, in_euros.weights);
        let said = detail(&in_yen, FindingCode::CurrencyConverted, "price");
        assert_eq!(said, "goods item 1: converted at 1 JPY = 0.005000 EUR");
    }
    let unpriced = interpret(&shirts(0, "EUR"), &number(), &models);
    assert_eq!(
        detail(&unpriced, FindingCode::PriceNotWeighed, "price"),
        "goods item 1: not stated"
    );
    for (currency, models, at) in [
        ("JPY", &models, ON_THE_DAY.plus_millis(DAY_MS)),
        ("KRW", &models, ON_THE_DAY),
        ("JPY", &shipped(None), ON_THE_DAY),
    ] {
        let known = interpret_at(&shirts(LOW, currency), &number(), models, at);
        assert_eq!(known.weights, unpriced.weights);
        assert!(detail(&known, FindingCode::PriceNotWeighed, "price").contains("no valid exchange rate"));
    }
}

#[test]
fn an_input_that_is_missing_or_outside_the_training_data_is_reported_and_weighs_little() {
    type Change = fn(&mut GoodsItem);
    let changes: [(&str, Change); 6] = [
        ("commodity code", |item| item.commodity_code = "".into()),
        ("mass", |item| (item.gross_mass_g, item.net_mass_g) = (None, None)),
        ("mass", |item| item.net_mass_g = Some(9_000)),
        ("price", |item| item.amount.as_mut().unwrap().hundredths *= 1_000),
        ("price", |item| item.amount.as_mut().unwrap().hundredths /= 1_000),
        ("origin", |item| (item.origin, item.amount) = ("IS".into(), None)),
    ];
    let models = shipped(None);
    for (input, change) in changes {
        let mut manifest = shirts(USUAL, "EUR");
        change(&mut manifest.goods[0]);
        let known = interpret(&manifest, &number(), &models);
        assert!(detail(&known, FindingCode::InputNotWeighed, input).starts_with("goods item 1: "));
        assert!(undeclared(&known).abs() < REMARKABLE, "{input}: {known:?}");
    }
}

#[test]
fn goods_that_are_only_described_weigh_nothing() {
    let described = Manifest {
        goods: vec![GoodsItem {
            sequence: 1,
            description: "steel pipes".into(),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    };
    let known = interpret(&described, &number(), &shipped(None));
    assert_eq!(known.weights, Weights::ZERO);
    assert_eq!(
        detail(&known, FindingCode::PriceNotWeighed, "price"),
        "goods item 1: not stated"
    );
}

#[test]
fn familiar_goods_do_not_vouch_for_unknown_ones_beside_them() {
    let mut manifest = shirts(USUAL, "EUR");
    assert!(undeclared(&interpret(&manifest, &number(), &shipped(None))) < 0);
    manifest.goods.extend([2, 3].map(|sequence| GoodsItem {
        sequence,
        description: "steel pipes".into(),
        commodity_code: "730419".into(),
        ..GoodsItem::default()
    }));
    let known = interpret(&manifest, &number(), &shipped(None));
    assert_eq!(undeclared(&known), 0);
    let said = detail(&known, FindingCode::InputNotWeighed, "commodity code");
    assert!(
        said.starts_with("goods item 2 and 1 more: these goods are not in the training data"),
        "{said}"
    );
}

#[test]
fn a_model_without_a_currency_weighs_prices_in_the_base_currency_alone() {
    let LearnedModel::Manifest(model) = LearnedModel::read(SHIPPED[1].1).unwrap() else {
        panic!("not a manifest model");
    };
    let parts = ModelParts {
        name: "a port's own".to_owned(),
        ..model.parts().clone()
    };
    let first = ManifestModels::none().with(ThreatFamily::Undeclared, Some(RiskModel::new(parts).unwrap().into()));
    let known = interpret(&shirts(LOW, "USD"), &number(), &first);
    assert!(detail(&known, FindingCode::PriceNotWeighed, "price").contains("records no currency"));
    assert!(undeclared(&known).abs() < REMARKABLE, "{known:?}");
    let known = interpret(&shirts(LOW, "USD"), &number(), &first.with_rates(Some(yen())));
    assert!(undeclared(&known) > REMARKABLE, "{known:?}");
}

fn manifest(name: &str) -> Option<Manifest> {
    let read = declaration::read_amendment(&test_data::load(name)?).unwrap_or_else(|error| panic!("{name}: {error}"));
    Some(read.containers(|| [0; 16]).remove(0).manifest)
}

#[test]
fn public_declarations_are_unremarkable() {
    let models = shipped(None);
    for name in test_data::list("wco-dm/declarations") {
        let known = interpret(&manifest(&name).unwrap(), &number(), &models);
        for (family, _) in SHIPPED {
            assert!(known.weights.of(family).abs() < REMARKABLE, "{name}: {known:?}");
        }
    }
}
