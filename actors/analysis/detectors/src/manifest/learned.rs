//! Scores a manifest with a model trained on past outcomes.

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;

use super::inputs::InputFilter;
use crate::risk::RiskModel;

/// Maximum absolute weight that documents alone can give a threat family, in milli-decibans: a likelihood ratio of
/// about 30.
pub const MODEL_WEIGHT_CAP: i32 = 15_000;

/// Number of feature contributions listed in a finding. The rest are summed.
const LISTED_CONTRIBUTIONS: usize = 4;

/// A model's weight for a container, with an explanatory finding.
pub(super) struct ModelAssessment {
    /// In milli-decibans.
    pub(super) weight: i32,
    pub(super) finding: Finding,
    /// Whether the model abstained on some of the goods items.
    pub(super) has_skipped_items: bool,
}

/// Returns the weight of the riskiest goods item: its predicted odds relative to the base odds of the training data.
/// Returns `None` if the model can score no item.
pub(super) fn assess(
    model: &RiskModel,
    family: ThreatFamily,
    manifest: &Manifest,
    filter: &mut InputFilter<'_>,
) -> Option<ModelAssessment> {
    let scored: Vec<_> = manifest
        .goods
        .iter()
        .filter_map(|item| Some((item, model.score_manifest_item(&filter.prepare(model, item)?))))
        .collect();
    let has_skipped_items = scored.len() < manifest.goods.len();
    let (item, score) = scored
        .into_iter()
        .max_by_key(|(item, score)| (score.total, std::cmp::Reverse(item.sequence)))?;
    let log_ratio = i64::from(score.total) - i64::from(model.parts().prior);
    let weight = log_ratio.clamp(-i64::from(MODEL_WEIGHT_CAP), i64::from(MODEL_WEIGHT_CAP)) as i32;
    let listed = model.explain(&score, LISTED_CONTRIBUTIONS);
    // The bias term plus the unlisted features.
    let rest = log_ratio
        - listed
            .iter()
            .map(|(_, contribution)| i64::from(*contribution))
            .sum::<i64>();
    let terms = listed
        .iter()
        .map(|(name, contribution)| (model.describe_feature(name), i64::from(*contribution)));
    let terms = terms.chain([(detail!("factor-other"), rest)]);
    let terms = terms.map(|(factor, milli)| detail!("score-term", factor, weight_db = decibans(milli)));
    let cap = (i64::from(weight) != log_ratio).then(|| detail!("score-capped", weight_db = decibans(weight.into())));
    let simulated = model.is_simulated().then(|| detail!("score-model-simulated"));
    let detail = detail!(
        "score-of-declaration",
        family,
        item = item.sequence,
        weight_db = decibans(log_ratio),
        simulated,
        cap,
        terms = Value::list(", ", terms)
    );
    let finding = Finding::typed(FindingCode::DeclarationWeighed, family.as_str(), detail);
    Some(ModelAssessment {
        weight,
        finding,
        has_skipped_items,
    })
}

/// Formats milli-decibans as signed decibans.
fn decibans(milli: i64) -> Value {
    let sign = if milli < 0 { '-' } else { '+' };
    let magnitude = milli.unsigned_abs();
    Value::number(format_args!("{sign}{}.{:03}", magnitude / 1_000, magnitude % 1_000))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::{DetectionCapability, Weights};
    use portcullis_domain::manifest::GoodsItem;

    use super::super::{ManifestModels, interpret};
    use super::*;
    use crate::risk::{Category, CategoryTable, Feature, Field, ModelParts, Node, Split, Tree};
    use std::sync::Arc;

    /// Builds a model trained on origins CO and BE. Its tree splits on the origin's odds, then on mass. `risky_score`
    /// is the value of the CO branch.
    fn model(risky_score: i32) -> RiskModel {
        let category = |key: &str, odds| Category {
            key: key.to_owned(),
            odds,
            critical_odds: odds,
            count: 100,
        };
        let node = |value, split: Option<(u16, i32, u16, u16)>| Node {
            value,
            split: split.map(|(feature, threshold, left, right)| Split {
                feature,
                threshold,
                left,
                right,
            }),
        };
        RiskModel::new(ModelParts {
            name: "by hand".to_owned(),
            prior: -20_000,
            categories: vec![CategoryTable {
                fields: vec![Field::Origin],
                prior: -20_000,
                critical_prior: -20_000,
                categories: vec![category("BE", -22_000), category("CO", -14_000)],
            }],
            prices: Vec::new(),
            features: vec![Feature::Odds(0), Feature::Mass],
            bias: -20_500,
            trees: vec![Tree {
                nodes: vec![
                    node(0, Some((0, -18_000, 1, 2))),
                    node(-1_500, None),
                    node(risky_score, Some((1, 70_000, 3, 4))),
                    node(risky_score - 250, None),
                    node(risky_score + 1_000, None),
                ],
            }],
        })
        .unwrap()
    }

    fn manifest(origins: &[&str]) -> Manifest {
        let goods = origins.iter().zip(1..).map(|(origin, sequence)| GoodsItem {
            sequence,
            commodity_code: "0803900000".into(),
            description: "Bananas, fresh".into(),
            origin: (*origin).into(),
            net_mass_g: Some(18_000_000),
            gross_mass_g: Some(19_000_000),
            ..GoodsItem::default()
        });
        Manifest {
            goods: goods.collect(),
            seals: vec!["S1".into()],
            ..Manifest::default()
        }
    }

    fn equipment_id() -> portcullis_domain::equipment::EquipmentId {
        portcullis_domain::equipment::EquipmentId::new("CBHU6192031").unwrap()
    }

    fn narcotics_models(risky_score: i32) -> ManifestModels {
        ManifestModels::none().with_model(ThreatFamily::Narcotics, Some(Arc::new(model(risky_score))))
    }

    #[test]
    fn riskiest_item_sets_weight_and_contributions_add_up() {
        let result = interpret(&manifest(&["BE", "CO"]), &equipment_id(), &narcotics_models(5_000));
        // A bias of -20.5 dB plus a leaf of 6 dB, relative to a prior of -20 dB.
        assert_eq!(result.weights.for_family(ThreatFamily::Narcotics), 5_500);
        let detail = &result.findings.last().unwrap().detail;
        assert_eq!(
            detail,
            "narcotics, goods item 2: +5.500 dB = origin: past finds +5.000, mass +1.000, other factors -0.500"
        );
    }

    #[test]
    fn families_without_model_use_rule_weights() {
        let by_rules = interpret(&manifest(&["BE"]), &equipment_id(), &ManifestModels::none());
        let result = interpret(&manifest(&["BE"]), &equipment_id(), &narcotics_models(5_000));
        assert_eq!(result.weights.for_family(ThreatFamily::Narcotics), -2_000);
        assert_eq!(
            result.weights.with_weight(ThreatFamily::Narcotics, 0),
            by_rules.weights.with_weight(ThreatFamily::Narcotics, 0)
        );
        assert!(
            by_rules.weights.for_family(ThreatFamily::Narcotics) > 0,
            "the rules should flag fruit"
        );
    }

    #[test]
    fn model_weight_is_capped() {
        let result = interpret(&manifest(&["CO"]), &equipment_id(), &narcotics_models(60_000));
        assert_eq!(result.weights.for_family(ThreatFamily::Narcotics), MODEL_WEIGHT_CAP);
        let detail = &result.findings.last().unwrap().detail;
        assert!(detail.contains("+60.500 dB, capped at +15.000 dB"), "{detail}");
    }

    #[test]
    fn container_without_goods_uses_rules() {
        let empty = Manifest {
            empty: true,
            ..Manifest::default()
        };
        let result = interpret(&empty, &equipment_id(), &narcotics_models(5_000));
        assert_eq!((result.weights, result.findings.len()), (Weights::ZERO, 0));
    }

    #[test]
    fn unreadable_model_is_reported_and_falls_back_to_rules() {
        let models = ManifestModels::none().with_model(ThreatFamily::Narcotics, None);
        let result = interpret(&manifest(&["CO"]), &equipment_id(), &models);
        assert_eq!(result.ability, DetectionCapability::Degraded);
        assert_eq!(result.findings.last().unwrap().code, FindingCode::ModelUnreadable);
        assert!(result.weights.for_family(ThreatFamily::Narcotics) > 0);
        assert_eq!(models.version(), "manifest-rules/3");
    }

    #[test]
    fn version_identifies_the_models() {
        let models = narcotics_models(5_000);
        let version = models.version();
        assert!(
            version.starts_with("manifest-learned/3:") && version.len() <= 64,
            "{version}"
        );
        assert_eq!(version, narcotics_models(5_000).version());
        assert_ne!(version, narcotics_models(5_001).version());
        let other = ManifestModels::none().with_model(ThreatFamily::People, Some(Arc::new(model(5_000))));
        assert_ne!(version, other.version());
    }

    #[test]
    fn simulated_model_is_labelled_and_can_be_removed() {
        let parts = ModelParts {
            name: "9 declarations from simulation to simulation, seed 7".to_owned(),
            ..model(5_000).parts().clone()
        };
        let mut models = narcotics_models(5_000)
            .with_model(ThreatFamily::Undeclared, Some(Arc::new(RiskModel::new(parts).unwrap())));
        let result = interpret(&manifest(&["CO"]), &equipment_id(), &models);
        let detail = &result.findings.last().unwrap().detail;
        assert!(
            detail.contains("+5.500 dB (simulated model) = origin: simulated risk +5.000"),
            "{detail}"
        );
        assert!(result.findings.last().unwrap().is_from_simulated_model());
        assert_eq!(models.remove_simulated(), [ThreatFamily::Undeclared]);
        assert_eq!(models.version(), narcotics_models(5_000).version());
    }
}
