//! Simulates the OCR camera's reading of the door seal.
//!
//! The seal's true state is also generated here. Drug smugglers break the seal and often reseal the doors, sometimes
//! with an undetectable copy. A swapped container has its own seal. Even compliant containers occasionally have a
//! different seal than declared.

use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{OcrCandidate, SealReading, SealState};

use super::recognition::misread;
use crate::noise::SeededRng;
use crate::plan::Visit;

/// Share of passes in which the doors are visible to the camera.
const DOORS_VISIBLE_PERMILLE: u32 = 850;
/// Share of visible seals whose number is unreadable.
const UNREADABLE_PERMILLE: u32 = 80;
/// Share of readable seals that are misread.
const WRONG_PERMILLE: u32 = 50;

/// Rates of seal anomalies, per thousand containers.
struct AnomalyRates {
    mismatched: u32,
    broken_or_absent: u32,
}

const COMPLIANT: AnomalyRates = AnomalyRates {
    mismatched: 20,
    broken_or_absent: 4,
};
const NARCOTICS: AnomalyRates = AnomalyRates {
    mismatched: 230,
    broken_or_absent: 50,
};
const UNDECLARED: AnomalyRates = AnomalyRates {
    mismatched: 80,
    broken_or_absent: 20,
};
const SWAPPED: AnomalyRates = AnomalyRates {
    mismatched: 900,
    broken_or_absent: 10,
};

/// Returns the camera's seal reading, or `None` if the doors are not visible or no seal is declared.
pub(super) fn read_seal(seed: u64, visit: &Visit) -> Option<SealReading> {
    let declared = visit.announcement.manifest.seals.first()?;
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Ocr, SampleNo(2));
    let visible = rng.chance(DOORS_VISIBLE_PERMILLE);
    let (state, number) = actual_seal(&mut rng, visit, declared);
    visible.then(|| {
        let readable = state == SealState::Intact && !rng.chance(UNREADABLE_PERMILLE);
        let (wrong, confidence) = (rng.chance(WRONG_PERMILLE), rng.between(700, 980));
        let text = if wrong { misread(&mut rng, &number) } else { number };
        SealReading {
            state,
            candidates: readable
                .then_some(OcrCandidate {
                    text,
                    confidence_permille: confidence as u32,
                })
                .into_iter()
                .collect(),
        }
    })
}

fn actual_seal(rng: &mut SeededRng, visit: &Visit, declared: &str) -> (SealState, String) {
    let families = &visit.truth.families;
    let rates = if visit.truth.painted != visit.equipment {
        SWAPPED
    } else if families.contains(&ThreatFamily::Narcotics) {
        NARCOTICS
    } else if families.contains(&ThreatFamily::Undeclared) {
        UNDECLARED
    } else {
        COMPLIANT
    };
    let roll = rng.below(1_000);
    let other_number = format!(
        "{}{:07}",
        ["SL", "EU", "HQ"][rng.below(3) as usize],
        rng.below(10_000_000)
    );
    let absent = rng.chance(300);
    if roll < u64::from(rates.broken_or_absent) {
        let state = if absent { SealState::Absent } else { SealState::Broken };
        (state, declared.to_owned())
    } else if roll < u64::from(rates.broken_or_absent + rates.mismatched) {
        (SealState::Intact, other_number)
    } else {
        (SealState::Intact, declared.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{PortOptions, PortPlan};

    #[test]
    fn seal_anomalies_are_more_common_with_narcotics() {
        let mut options = PortOptions::for_terminal("T").unwrap();
        options.threat_permille = [300, 0, 0, 0, 0, 0];
        options.swapped_permille = 0;
        let plan = PortPlan::new(5, 4_000, options);
        let anomaly_rate = |has_drugs: bool| {
            let mut counts = (0, 0);
            for visit in plan
                .visits()
                .iter()
                .filter(|visit| visit.truth.is_compliant() != has_drugs)
            {
                let Some(seal) = read_seal(5, visit) else { continue };
                let declared = &visit.announcement.manifest.seals[0];
                let matches_declared = seal
                    .candidates
                    .first()
                    .is_none_or(|candidate| candidate.text == *declared);
                counts.0 += u32::from(seal.state != SealState::Intact || !matches_declared);
                counts.1 += 1;
            }
            f64::from(counts.0) / f64::from(counts.1)
        };
        assert!((0.22..0.38).contains(&anomaly_rate(true)), "{}", anomaly_rate(true));
        assert!((0.04..0.10).contains(&anomaly_rate(false)), "{}", anomaly_rate(false));
    }
}
