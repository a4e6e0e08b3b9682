//! Extracts facts about declarations and opaque images by parsing finding details. The wording of those details is part
//! of the log format.

use super::SourceSummary;
use super::decisive::SourceObservation;
use crate::evidence::{DetectionCapability, Modality};
use crate::finding::FindingCode;
use crate::manifest::{GoodsItem, Manifest};
use crate::model::SIMULATED_MODEL_MARKER;

pub(super) fn is_image(modality: Modality) -> bool {
    matches!(modality, Modality::Radiography | Modality::RadiographyAbove)
}

/// Returns the percentage of the load that X-rays did not penetrate in the best image, or `None` if any image is
/// conclusive.
pub(super) fn opaque_percent(sources: &[SourceSummary]) -> Option<u32> {
    let images = sources.iter().filter(|source| is_image(source.modality));
    let percent = |source: &SourceSummary| -> Option<u32> {
        source
            .finding(FindingCode::NotPenetrated)?
            .detail
            .split_once(" %")?
            .0
            .parse()
            .ok()
    };
    let all_inconclusive = images
        .clone()
        .all(|source| source.ability == DetectionCapability::Shielded);
    images.filter_map(percent).min().filter(|_| all_inconclusive)
}

/// Derives a fact from the largest positive factor in a model's score detail, such as
/// `undeclared, goods item 1: +7.378 dB = unit price +4.224, mass -0.329`. Models trained on simulated data are
/// ignored, because their factors do not describe this port.
pub(super) fn declaration_fact(detail: &str, manifest: &Manifest) -> Option<SourceObservation> {
    let (head, terms) = detail
        .split_once(" = ")
        .filter(|(head, _)| !head.contains(SIMULATED_MODEL_MARKER))?;
    let mut terms = terms.split(", ").filter_map(|term| term.rsplit_once(' '));
    let (factor, _) = terms.find(|(_, contribution)| contribution.starts_with('+'))?;
    if factor.ends_with(" finds") {
        return Some(SourceObservation::PastFinds);
    }
    let sequence: u32 = head.split_once("goods item ")?.1.split_once(':')?.0.parse().ok()?;
    let mut items = manifest.goods.iter().filter(|item| item.sequence == sequence);
    match (items.next(), items.next()) {
        (Some(item), None) if factor.starts_with("unit price") => unit_price(item),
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
        for factor in ["origin: past finds", "unit price"] {
            let fact = |suffix| {
                declaration_fact(
                    &format!("undeclared, goods item 1: +4.000 dB{suffix} = {factor} +4.000"),
                    &manifest,
                )
            };
            assert!(fact("").is_some());
            assert_eq!(fact(SIMULATED_MODEL_MARKER), None);
        }
    }
}
