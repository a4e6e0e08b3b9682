//! Extracts facts about declarations and opaque images from findings.

use super::SourceSummary;
use super::decisive::SourceObservation;
use crate::base::detail::{Detail, Value, legacy};
use crate::evidence::{DetectionCapability, Modality};
use crate::finding::{Finding, FindingCode};
use crate::manifest::{GoodsItem, Manifest};

pub(super) fn is_image(modality: Modality) -> bool {
    matches!(modality, Modality::Radiography | Modality::RadiographyAbove)
}

/// Returns the percentage of the load that X-rays did not penetrate in the best image, or `None` if any image is
/// conclusive.
pub(super) fn opaque_percent(sources: &[SourceSummary]) -> Option<u32> {
    let images = sources.iter().filter(|source| is_image(source.modality));
    let percent = |source: &SourceSummary| source.finding(FindingCode::NotPenetrated)?.opaque_percent();
    let all_inconclusive = images
        .clone()
        .all(|source| source.ability == DetectionCapability::Shielded);
    images.filter_map(percent).min().filter(|_| all_inconclusive)
}

/// Returns the message id of the largest positive factor in a declaration's score, and the goods item.
fn leading_factor(score: &Detail) -> Option<(&str, Option<u32>)> {
    let mut terms = score.get("terms")?.items().iter().filter_map(Value::as_detail);
    let factor = terms.find_map(|term| match term.get("weight_db")? {
        Value::Number(weight) if !weight.as_str().starts_with('-') => term.get("factor")?.as_detail(),
        _ => None,
    })?;
    Some((factor.id(), score.get("item").and_then(Value::as_number)))
}

/// Derives a fact from the largest positive factor in a model's score. Models trained on simulated data are ignored,
/// because their factors do not describe this port.
pub(super) fn declaration_fact(finding: &Finding, manifest: &Manifest) -> Option<SourceObservation> {
    let factor = match &finding.facts {
        _ if finding.is_from_simulated_model() => None,
        Some(facts) => leading_factor(facts),
        None => legacy::evidence::leading_factor(&finding.detail),
    };
    let sequence = match factor? {
        ("factor-past-finds" | "factor-past-critical-finds", _) => return Some(SourceObservation::PastFinds),
        ("factor-unit-price" | "factor-relative-unit-price", sequence) => sequence?,
        _ => return None,
    };
    let mut items = manifest.goods.iter().filter(|item| item.sequence == sequence);
    match (items.next(), items.next()) {
        (Some(item), None) => unit_price(item),
        _ => None,
    }
}

fn unit_price(item: &GoodsItem) -> Option<SourceObservation> {
    let (amount, grams) = (item.amount.as_ref()?, item.gross_mass_g.or(item.net_mass_g)?);
    let millionths_per_kg = (u128::try_from(amount.hundredths).ok()? * 10_000_000).checked_div(grams.into())?;
    let per_kg = match (millionths_per_kg + 5_000) / 10_000 {
        0 => format!("0.{:04}", (millionths_per_kg + 50) / 100),
        hundredths => format!("{}.{:02}", hundredths / 100, hundredths % 100),
    };
    Some(SourceObservation::UnitPrice {
        per_kg,
        currency: amount.currency.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::Amount;

    #[test]
    fn ignores_models_trained_on_simulated_data() {
        let item = GoodsItem {
            sequence: 1,
            gross_mass_g: Some(1_000),
            amount: Some(Amount {
                hundredths: 14,
                currency: "EUR".into(),
            }),
            ..GoodsItem::default()
        };
        let manifest = Manifest {
            goods: vec![item],
            ..Manifest::default()
        };
        for factor in [
            detail!("factor-past-finds", key = "origin"),
            detail!("factor-unit-price"),
        ] {
            let terms = Value::list(
                ", ",
                [
                    detail!("score-term", factor = detail!("factor-mass"), weight_db = -5),
                    detail!("score-term", factor, weight_db = Value::signed(4.0, 3)),
                ],
            );
            for simulated in [None, Some(detail!("score-model-simulated"))] {
                let score = detail!(
                    "score-of-declaration",
                    family = "undeclared",
                    item = 1,
                    weight_db = -1,
                    simulated,
                    cap = None::<Detail>,
                    terms
                );
                let typed = Finding::typed(FindingCode::DeclarationWeighed, "undeclared", score);
                let fact = declaration_fact(&typed, &manifest);
                assert_eq!(fact.is_some(), simulated.is_none());
                assert_eq!(fact, declaration_fact(&legacy::downgraded(&typed), &manifest));
            }
        }
    }
}
