//! Compares the seal on the container doors with the declared seals.
//!
//! Smugglers who add drugs in transit must break the seal, although many replace it with a clone that cameras cannot
//! detect. Undeclared goods are usually loaded at origin, under the declared seal. Compliant containers can also have a
//! mismatched seal, after a customs or veterinary inspection en route or because of a typo. All probabilities are
//! assumptions, since no data is published.
//!
//! Reads of the same seal have correlated errors, so only the most suspicious read is used.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{Recognition, SealReading, SealState};

use super::alignment::likelihood;
use super::confusion::{ReadQuality, Symbol, SymbolDistribution};
use super::numbers::OcrText;
use super::{DECISIVE_RATIO, rank_candidates};
use crate::interpretation::leading_names;
use crate::interpretation::{WEIGHT_CAP, milli_decibans};

/// Probability that a compliant container's seal differs from those declared.
const P_COMPLIANT_MISMATCH: f64 = 0.03;
/// Probability that a compliant container's declared seal is broken or missing.
const P_COMPLIANT_OPEN: f64 = 0.005;
/// Maximum number of declared seals to compare. A declaration can list a hundred.
const SEALS_MAX: usize = 16;

/// Seal anomaly rates for containers that carry a threat of `family`.
struct SealRates {
    family: ThreatFamily,
    /// Probability that the seal matches none of those declared.
    mismatch: f64,
    /// Probability that the seal is broken or missing.
    open: f64,
}

const THREAT_RATES: [SealRates; 2] = [
    SealRates {
        family: ThreatFamily::Narcotics,
        mismatch: 0.20,
        open: 0.04,
    },
    SealRates {
        family: ThreatFamily::Undeclared,
        mismatch: 0.10,
        open: 0.03,
    },
];

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct SealEvidence {
    /// Weight for each affected threat family, in milli-decibans.
    pub(super) weights: Vec<(ThreatFamily, i32)>,
    pub(super) findings: Vec<Finding>,
}

impl SealEvidence {
    fn max_weight(&self) -> i32 {
        self.weights.iter().map(|(_, weight)| *weight).max().unwrap_or(i32::MIN)
    }
}

/// Compares the seal readings with the declared seals. Returns empty evidence if none was declared.
pub(super) fn interpret(recognitions: &[Recognition], manifest: &Manifest) -> SealEvidence {
    let declared: Vec<OcrText> = manifest
        .seals
        .iter()
        .take(SEALS_MAX)
        .filter_map(|seal| OcrText::parse(seal))
        .collect();
    if declared.is_empty() {
        return SealEvidence::default();
    }
    let mut reads: Vec<SealEvidence> = recognitions
        .iter()
        .filter_map(|recognition| recognition.seal.as_ref())
        .map(|seal| evaluate_read(seal, &declared))
        .collect();
    // Break ties by findings, so that the input order does not matter.
    reads.sort_by(|a, b| {
        b.max_weight()
            .cmp(&a.max_weight())
            .then_with(|| a.findings.cmp(&b.findings))
    });
    reads.into_iter().next().unwrap_or_default()
}

fn evaluate_read(seal: &SealReading, declared: &[OcrText]) -> SealEvidence {
    let seal_numbers = || leading_names(declared.iter().map(OcrText::to_string));
    let open_seal_evidence = |code, problem: Detail| SealEvidence {
        weights: weights(|rates| rates.open / P_COMPLIANT_OPEN),
        findings: vec![Finding::typed(
            code,
            "seal",
            detail!("seal-read-not-intact", problem, declared = seal_numbers()),
        )],
    };
    match seal.state {
        SealState::Broken => return open_seal_evidence(FindingCode::SealBroken, detail!("seal-read-broken")),
        SealState::Absent => return open_seal_evidence(FindingCode::SealAbsent, detail!("seal-read-absent")),
        SealState::Intact => {}
    }
    let Some((candidates, residual)) = rank_candidates(&seal.candidates) else {
        let detail = detail!(
            "seal-read-illegible",
            candidates = seal.candidates.len(),
            declared = seal_numbers()
        );
        return SealEvidence {
            weights: Vec::new(),
            findings: vec![Finding::typed(FindingCode::SealUnreadable, "seal", detail)],
        };
    };
    // Likelihood ratio of a declared seal against any other seal. `residual` is the probability that none of the
    // candidate texts is right, and enters with a neutral ratio of 1.
    let candidate_ratio: f64 = candidates
        .iter()
        .map(|(text, probability)| probability * match_ratio(text, declared))
        .sum();
    let ratio = candidate_ratio + residual;
    let mut findings = Vec::new();
    if candidate_ratio <= (1.0 - residual) / DECISIVE_RATIO
        && let Some((text, _)) = candidates.first()
    {
        let detail = detail!("seal-read-differs", read = text, declared = seal_numbers());
        findings.push(Finding::typed(FindingCode::SealDiffers, "seal", detail));
    }
    SealEvidence {
        weights: weights(|rates| {
            ((1.0 - rates.mismatch) * ratio + rates.mismatch)
                / ((1.0 - P_COMPLIANT_MISMATCH) * ratio + P_COMPLIANT_MISMATCH)
        }),
        findings,
    }
}

fn weights(ratio: impl Fn(&SealRates) -> f64) -> Vec<(ThreatFamily, i32)> {
    THREAT_RATES
        .iter()
        .map(|rates| (rates.family, milli_decibans(ratio(rates).ln(), -WEIGHT_CAP, WEIGHT_CAP)))
        .collect()
}

/// Returns the likelihood ratio of `text` for a declared seal, against a random alphanumeric seal of the same length.
fn match_ratio(text: &OcrText, declared: &[OcrText]) -> f64 {
    let painted = |seal: &OcrText| -> Vec<SymbolDistribution> {
        seal.symbols
            .iter()
            .map(|symbol| SymbolDistribution::painted(*symbol, ReadQuality::Sharp))
            .collect()
    };
    let any_character = SymbolDistribution::any_of(Symbol::digits().chain(Symbol::letters()), ReadQuality::Sharp);
    let random_seal_likelihood = likelihood(&vec![any_character; text.symbols.len()], &text.symbols);
    let declared_likelihood_sum: f64 = declared
        .iter()
        .map(|seal| likelihood(&painted(seal), &text.symbols))
        .sum();
    declared_likelihood_sum / declared.len().max(1) as f64 / random_seal_likelihood
}

#[cfg(test)]
mod tests {
    use portcullis_domain::reading::OcrCandidate;

    use super::*;

    fn seal_read(state: SealState, text: &str, confidence_permille: u32) -> Recognition {
        Recognition {
            seal: Some(SealReading {
                state,
                candidates: vec![OcrCandidate {
                    text: text.to_owned(),
                    confidence_permille,
                }],
            }),
            ..Recognition::default()
        }
    }

    fn manifest_with_seals() -> Manifest {
        Manifest {
            seals: vec!["SL0012345".into(), "EU-884411".into()],
            ..Manifest::default()
        }
    }

    fn weight(seals: &SealEvidence, family: ThreatFamily) -> i32 {
        seals.weights.iter().find(|(other, _)| *other == family).unwrap().1
    }

    #[test]
    fn matching_seal_is_weak_negative_evidence_even_if_misread() {
        for text in ["SL0012345", "SLOO12345", "eu 884411", "SL001234"] {
            let seals = interpret(&[seal_read(SealState::Intact, text, 900)], &manifest_with_seals());
            assert!(
                (-1_000..0).contains(&weight(&seals, ThreatFamily::Narcotics)),
                "{text}: {seals:?}"
            );
            assert!(seals.findings.is_empty(), "{seals:?}");
        }
    }

    #[test]
    fn mismatch_suggests_narcotics_more_than_undeclared_goods() {
        let seals = interpret(
            &[seal_read(SealState::Intact, "QX7755119", 950)],
            &manifest_with_seals(),
        );
        let (narcotics, undeclared) = (
            weight(&seals, ThreatFamily::Narcotics),
            weight(&seals, ThreatFamily::Undeclared),
        );
        assert!(narcotics > undeclared && undeclared > 2_000, "{seals:?}");
        assert!(narcotics < 9_000, "{seals:?}");
        assert_eq!(seals.findings[0].code, FindingCode::SealDiffers);
    }

    #[test]
    fn open_seal_weight_follows_from_assumed_rates() {
        for (state, code) in [
            (SealState::Broken, FindingCode::SealBroken),
            (SealState::Absent, FindingCode::SealAbsent),
        ] {
            let seals = interpret(&[seal_read(state, "", 0)], &manifest_with_seals());
            // 0.04 against 0.005 is 9.03 decibans.
            assert_eq!(weight(&seals, ThreatFamily::Narcotics), 9_031);
            assert_eq!(seals.findings[0].code, code);
        }
    }

    #[test]
    fn unreadable_seal_gives_a_finding_but_no_weight() {
        let seals = interpret(&[seal_read(SealState::Intact, "????", 900)], &manifest_with_seals());
        assert!(seals.weights.is_empty());
        assert_eq!(seals.findings[0].code, FindingCode::SealUnreadable);
    }

    #[test]
    fn evidence_requires_both_declared_seal_and_reading() {
        let read = seal_read(SealState::Broken, "", 0);
        assert_eq!(interpret(&[read], &Manifest::default()), SealEvidence::default());
        assert_eq!(
            interpret(&[Recognition::default()], &manifest_with_seals()),
            SealEvidence::default()
        );
    }

    #[test]
    fn most_suspicious_read_wins_in_any_order() {
        let reads = [
            seal_read(SealState::Broken, "", 0),
            seal_read(SealState::Intact, "SL0012345", 990),
        ];
        let reversed = [reads[1].clone(), reads[0].clone()];
        assert_eq!(
            interpret(&reads, &manifest_with_seals()),
            interpret(&reversed, &manifest_with_seals())
        );
        assert_eq!(
            interpret(&reads, &manifest_with_seals()).findings[0].code,
            FindingCode::SealBroken
        );
    }
}
