//! Rule-based baseline scoring of a manifest.
//!
//! Each rule is a simple condition with a small weight, chosen by judgement rather than fitted to data. The rules help
//! prioritise unusual declarations, but are too weak to decide a case alone (see [`RULE_WEIGHT_CAP`]). No rule uses a country, a
//! name or a person.
//!
//! Legal goods that resemble a threat (arms, explosives, radioactive material) add weight to that family because a
//! sensor must distinguish them from the threat. Declaring them is not suspicious in itself.
//!
//! A missing mass, code or seal adds no weight, since many sources have no field for it. At worst, the manifest loses
//! the negative weight that a complete declaration earns.

use std::sync::LazyLock;

use portcullis_documents::dangerous_goods::{is_explosive, is_radioactive};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{GoodsItem, Manifest};

use super::VagueGoods;
use super::vague::has_code_field;
use crate::interpretation::Interpretation;

/// Maximum absolute weight of all rules combined for one family, in milli-decibans.
pub const RULE_WEIGHT_CAP: i32 = 6_000;
/// The weight of a vague item without a code.
pub(super) const VAGUE_RULE_WEIGHT: i32 = 1_500;

/// Omits the port's own terms, because a weight must be reproducible from the log.
static VAGUE_GOODS: LazyLock<VagueGoods> = LazyLock::new(|| VagueGoods::new(&[]));

/// A rule that applies to a manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MatchedRule {
    /// Description of the rule, shown to officers.
    pub statement: &'static str,
    /// The threat family that the rule affects.
    pub family: ThreatFamily,
    /// The rule's weight, in milli-decibans.
    pub weight: i32,
}

/// Commodity chapters (first two digits) whose goods resemble or commonly conceal a threat, and so need a sensor check.
const CHAPTER_RULES: [(&str, ThreatFamily, i32, &str); 4] = [
    (
        "36",
        ThreatFamily::Explosives,
        3_000,
        "explosives, fireworks or matches are declared",
    ),
    ("93", ThreatFamily::Weapons, 3_000, "arms or ammunition are declared"),
    ("08", ThreatFamily::Narcotics, 1_000, "fresh fruit, a common cover load"),
    ("44", ThreatFamily::Narcotics, 500, "wood, a common cover load"),
];

/// Like `CHAPTER_RULES`, for commodity headings (first four digits).
const HEADING_RULES: [(&str, ThreatFamily, i32, &str); 3] = [
    ("2844", ThreatFamily::Nuclear, 3_000, "radioactive material is declared"),
    ("2845", ThreatFamily::Nuclear, 1_000, "isotopes are declared"),
    (
        "8401",
        ThreatFamily::Nuclear,
        3_000,
        "reactors or fuel elements are declared",
    ),
];

/// Scores a manifest using only the rules.
pub(super) fn score(manifest: &Manifest, equipment: &EquipmentId) -> Interpretation {
    let mut weights = Weights::ZERO;
    for rule in matching_rules(manifest, equipment) {
        let sum = weights
            .for_family(rule.family)
            .saturating_add(rule.weight)
            .clamp(-RULE_WEIGHT_CAP, RULE_WEIGHT_CAP);
        weights = weights.with_weight(rule.family, sum);
    }
    let findings = findings(manifest);
    // A laden container with no descriptions or codes cannot be properly assessed.
    let lacks_goods_details = !manifest.empty
        && manifest
            .goods
            .iter()
            .all(|item| item.description.is_empty() && item.commodity_code.is_empty());
    let ability = if lacks_goods_details {
        DetectionCapability::Degraded
    } else {
        DetectionCapability::Clear
    };
    Interpretation {
        weights,
        ability,
        findings,
    }
}

/// Returns the matching rules, in a fixed order.
pub fn matching_rules(manifest: &Manifest, equipment: &EquipmentId) -> Vec<MatchedRule> {
    let mut rules = Vec::new();
    let mut add_if = |applies: bool, statement, family, weight| {
        if applies {
            rules.push(MatchedRule {
                statement,
                family,
                weight,
            });
        }
    };
    let undeclared = ThreatFamily::Undeclared;
    let goods = &manifest.goods;
    let any_item = |test: fn(&GoodsItem) -> bool| goods.iter().any(test);
    let laden = !manifest.empty;
    let lacks_goods_items = laden && goods.is_empty();
    add_if(
        lacks_goods_items,
        "a laden container without goods items",
        undeclared,
        2_000,
    );
    let mass = manifest.declared_mass_g();
    add_if(
        laden && !lacks_goods_items && mass == Some(0),
        "a mass of zero is declared",
        undeclared,
        1_000,
    );
    add_if(
        any_item(net_above_gross),
        "the net mass exceeds the gross mass",
        undeclared,
        1_000,
    );
    let is_fully_coded = !any_item(lacks_valid_code_field);
    let is_unidentified = !is_fully_coded
        && VAGUE_GOODS
            .classify(manifest)
            .vague
            .iter()
            .any(|index| lacks_valid_code_field(&goods[*index]));
    add_if(
        is_unidentified,
        "a vague goods description",
        undeclared,
        VAGUE_RULE_WEIGHT,
    );
    add_if(
        any_item(|item| !item.commodity_code.is_empty() && has_invalid_code(item)),
        "a malformed commodity code",
        undeclared,
        1_000,
    );
    let malformed_id = !equipment.findings().is_empty();
    add_if(
        malformed_id,
        "the container number deviates from ISO 6346",
        undeclared,
        500,
    );
    add_if(
        manifest.empty && !goods.is_empty(),
        "goods in a container declared empty",
        undeclared,
        2_000,
    );
    let complete = mass.is_some_and(|mass| mass > 0) && is_fully_coded;
    let is_consistent = laden && !lacks_goods_items && complete && !malformed_id && !any_item(net_above_gross);
    add_if(
        is_consistent,
        "a complete and consistent declaration",
        undeclared,
        -1_000,
    );
    for (code, family, weight, statement) in CHAPTER_RULES.into_iter().chain(HEADING_RULES) {
        let declared = goods.iter().any(|item| item.commodity_code.starts_with(code));
        add_if(declared, statement, family, weight);
    }
    let is_explosive_item = |item: &GoodsItem| item.dangerous_goods.is_some_and(is_explosive);
    add_if(
        goods.iter().any(is_explosive_item),
        "dangerous goods of class 1",
        ThreatFamily::Explosives,
        1_000,
    );
    let is_radioactive_item = |item: &GoodsItem| item.dangerous_goods.is_some_and(is_radioactive);
    add_if(
        goods.iter().any(is_radioactive_item),
        "dangerous goods of class 7",
        ThreatFamily::Nuclear,
        1_000,
    );
    rules
}

fn findings(manifest: &Manifest) -> Vec<Finding> {
    /// A manifest may have 999 items. Reporting the first few is enough.
    const MAX_FINDINGS_PER_CODE: usize = 10;
    let mut findings = Vec::new();
    let mut report_items = |code, test: &dyn Fn(&GoodsItem) -> bool, detail: fn() -> Detail| {
        findings.extend(
            manifest
                .goods
                .iter()
                .filter(|item| test(item))
                .take(MAX_FINDINGS_PER_CODE)
                .map(|item| Finding::typed(code, format!("goods item {}", item.sequence), detail())),
        );
    };
    let has_total = manifest.declared_mass_g().is_some() || manifest.mass_bound_g().is_some();
    report_items(
        FindingCode::MassMissing,
        &|item| !has_total && item.gross_mass_g.is_none() && item.net_mass_g.is_none(),
        || detail!("goods-item-mass-missing"),
    );
    // A further code of the same goods is an item without quantities, whose mass another item includes.
    let has_quantity = |item: &GoodsItem| item.gross_mass_g.max(item.net_mass_g) > Some(0) || item.packages > Some(0);
    let is_weightless = manifest.declared_mass_g() == Some(0);
    report_items(
        FindingCode::MassZero,
        &|item| (item.gross_mass_g == Some(0) || item.net_mass_g == Some(0)) && (is_weightless || has_quantity(item)),
        || detail!("goods-item-mass-zero"),
    );
    report_items(FindingCode::MassInconsistent, &net_above_gross, || {
        detail!("goods-item-net-above-gross")
    });
    report_items(FindingCode::CommodityCodeOdd, &has_invalid_code, || {
        detail!("goods-item-code-malformed")
    });
    if !manifest.empty && manifest.goods.is_empty() {
        findings.push(Finding::typed(
            FindingCode::ElementMissing,
            "goods",
            detail!("goods-items-missing"),
        ));
    }
    findings
}

fn net_above_gross(item: &GoodsItem) -> bool {
    matches!((item.net_mass_g, item.gross_mass_g), (Some(net), Some(gross)) if net > gross)
}

fn lacks_valid_code_field(item: &GoodsItem) -> bool {
    has_invalid_code(item) || !has_code_field(item)
}

/// HS headings have 4 digits, subheadings have 6, and national codes have 8 to 12.
fn has_invalid_code(item: &GoodsItem) -> bool {
    let code = &item.commodity_code;
    !matches!(code.len(), 4 | 6 | 8..=12) || !code.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cocoa_manifest() -> Manifest {
        Manifest {
            goods: vec![GoodsItem {
                sequence: 1,
                commodity_code: "18040000".into(),
                description: "Cocoa butter".into(),
                gross_mass_g: Some(15_000),
                net_mass_g: Some(10_000),
                ..GoodsItem::default()
            }],
            seals: vec!["S1".into()],
            ..Manifest::default()
        }
    }

    fn equipment_id() -> EquipmentId {
        EquipmentId::new("CBHU6192031").unwrap()
    }

    #[test]
    fn complete_declaration_slightly_lowers_risk() {
        let result = score(&cocoa_manifest(), &equipment_id());
        assert_eq!(
            result.weights,
            Weights::ZERO.with_weight(ThreatFamily::Undeclared, -1_000)
        );
        assert_eq!((result.ability, result.findings.len()), (DetectionCapability::Clear, 0));
    }

    #[test]
    fn missing_fields_add_no_weight() {
        let undeclared_weight = |change: fn(&mut Manifest)| {
            let mut manifest = cocoa_manifest();
            change(&mut manifest);
            score(&manifest, &equipment_id())
                .weights
                .for_family(ThreatFamily::Undeclared)
        };
        assert_eq!(undeclared_weight(|manifest| manifest.goods[0].gross_mass_g = None), 0);
        assert_eq!(
            undeclared_weight(|manifest| manifest.goods[0].commodity_code = "".into()),
            0
        );
        assert_eq!(undeclared_weight(|manifest| manifest.seals.clear()), -1_000);
        assert_eq!(
            undeclared_weight(|manifest| manifest.goods[0].description = "".into()),
            -1_000
        );
        assert_eq!(undeclared_weight(|manifest| manifest.gross_mass_g = Some(0)), 1_000);
        assert_eq!(
            undeclared_weight(|manifest| manifest.goods[0].commodity_code = "1804000".into()),
            1_000
        );
    }

    #[test]
    fn declared_dangerous_goods_raise_their_threat_family() {
        for (code, family) in [
            ("93062100", ThreatFamily::Weapons),
            ("360410", ThreatFamily::Explosives),
            ("284410", ThreatFamily::Nuclear),
        ] {
            let mut manifest = cocoa_manifest();
            manifest.goods[0].commodity_code = code.into();
            assert!(
                score(&manifest, &equipment_id()).weights.for_family(family) >= 1_000,
                "{code}"
            );
        }
    }

    #[test]
    fn blank_manifest_is_degraded() {
        let result = score(&Manifest::default(), &equipment_id());
        assert_eq!(result.ability, DetectionCapability::Degraded);
        assert_eq!(result.weights.for_family(ThreatFamily::Undeclared), 2_000);
        assert_eq!(result.findings[0].code, FindingCode::ElementMissing);
    }

    #[test]
    fn an_empty_container_without_goods_is_fine() {
        let manifest = Manifest {
            empty: true,
            ..Manifest::default()
        };
        let result = score(&manifest, &equipment_id());
        assert_eq!((result.weights, result.findings.len()), (Weights::ZERO, 0));
    }

    #[test]
    fn combined_rule_weight_is_capped() {
        let mut manifest = cocoa_manifest();
        let item = manifest.goods.remove(0);
        manifest.goods.extend(["2844", "2845", "8401"].map(|code| GoodsItem {
            commodity_code: code.into(),
            ..item.clone()
        }));
        let result = score(&manifest, &equipment_id());
        assert_eq!(result.weights.for_family(ThreatFamily::Nuclear), RULE_WEIGHT_CAP);
    }

    #[test]
    fn vague_goods_without_a_code_are_evidence() {
        for (description, weight) in [("GENERAL CARGO FREIGHT PREPAID", 1_500), ("SAID TO CONTAIN COCOA", 0)] {
            let mut manifest = cocoa_manifest();
            manifest.goods[0].commodity_code = "".into();
            manifest.goods[0].description = description.into();
            assert_eq!(
                score(&manifest, &equipment_id())
                    .weights
                    .for_family(ThreatFamily::Undeclared),
                weight
            );
        }
    }

    #[test]
    fn a_heading_and_a_stock_phrase_add_no_risk() {
        let mut manifest = cocoa_manifest();
        manifest.goods[0].commodity_code = "0901".into();
        manifest.goods[0].description = "SAID TO CONTAIN 300 BAGS GREEN COFFEE".into();
        let result = score(&manifest, &equipment_id());
        assert_eq!(
            (result.weights.for_family(ThreatFamily::Undeclared), result.findings),
            (-1_000, vec![])
        );
    }

    #[test]
    fn the_item_of_a_further_code_has_no_mass_of_zero() {
        for (first_g, is_zero) in [(Some(9_000_000), false), (None, false), (Some(0), true)] {
            let goods = [first_g, Some(0)]
                .map(|gross_mass_g| GoodsItem {
                    gross_mass_g,
                    ..GoodsItem::default()
                })
                .into();
            let found = findings(&Manifest {
                goods,
                ..Manifest::default()
            });
            assert_eq!(
                found.iter().any(|finding| finding.code == FindingCode::MassZero),
                is_zero
            );
        }
    }
}
