//! Determines the main reason for a verdict, the source that contributed most to it, and that source's observation.
//!
//! A verdict's *tier* is its recommendation: release, review or examination. Each threat *family*, such as weapons, has
//! a score in milli-decibans, a unit of log-odds. Each source of evidence contributes one term to that score.

use std::cmp::Reverse;

use super::facts::{declaration_fact, is_image, opaque_percent};
use super::place::{Appearance, ImageRegion};
use super::{ScoreBreakdown, SourceSummary};
use crate::evidence::{Modality, ThreatFamily};
use crate::finding::{Finding, FindingCode};
use crate::fusion::{Reason, Verdict};
use crate::manifest::Manifest;
use crate::screening::radiation_alarm::parse_nuclides;

/// Nuclides that occur naturally in stone, ceramics and fertiliser.
const NATURAL_NUCLIDES: [&str; 3] = ["K-40", "Ra-226", "Th-232"];
/// A source is notable if it contributes at least this amount, which doubles the odds of a threat. A notable source can
/// be cited instead of a stronger source that has only a score and no concrete observation.
const NOTABLE_MILLI_DECIBANS: i32 = 3_000;
const MAX_KEY_FACTS: usize = 3;

/// Explains why the evidence led to the verdict's tier. Holds and selections are excluded because they are not
/// evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// The leading reason.
    pub reason: Reason,
    /// The main source for `reason`, if any.
    pub decisive: Option<CitedEvidence>,
    /// Other families whose scores lead to the same tier, worst first.
    pub also: Vec<ThreatFamily>,
    /// Identified nuclides that `decisive` does not name.
    pub nuclides: Vec<String>,
    /// Up to three observations that raise suspicion, starting with `decisive`.
    pub key_facts: Vec<CitedEvidence>,
    /// All missing required evidence. If `reason` is an unmet requirement, inconclusive and stale evidence is included
    /// too.
    pub unmet: Vec<Reason>,
    /// The percentage of the load that X-rays did not penetrate. Set only if no image is conclusive.
    pub opaque_percent: Option<u32>,
}

/// A source and its observation, cited in support of a reason.
///
/// The source with the largest contribution is cited, unless it has only a score and another source with a notable
/// contribution has a concrete observation. For undeclared goods, notable facts about the whole load take precedence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CitedEvidence {
    /// The device id, or the modality's name if there is no device.
    pub source: String,
    /// The source's modality.
    pub modality: Modality,
    /// The observation.
    pub observed: SourceObservation,
    /// The finding from which the observation was derived.
    pub finding: Option<Finding>,
}

/// A source's observation, in a structured form that can be localised.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceObservation {
    /// A region of an image.
    Object(ImageRegion),
    /// Measured minus declared mass, in kilograms.
    ExcessMass(i32),
    /// Nuclides, such as `Cs-137`.
    Nuclides(Vec<String>),
    /// Substances on a swab or in a resonance spectrum.
    Substances(Vec<String>),
    /// An observation that the finding code's description covers.
    Finding(FindingCode),
    /// A score, without a finding that explains it.
    Score,
    /// A declared value that is unusual for the goods.
    UnitPrice {
        /// The price per kilogram of gross mass, as a decimal number.
        per_kg: String,
        /// ISO 4217 code.
        currency: String,
    },
    /// Past examinations found something on this route or in this kind of goods.
    PastFinds,
}

impl Cause {
    /// `breakdowns` must be sorted worst first, and `sources` must be in the same order as each breakdown's terms.
    pub(super) fn from_verdict(
        verdict: &Verdict,
        breakdowns: &[ScoreBreakdown],
        sources: &[SourceSummary],
        manifest: Option<&Manifest>,
    ) -> Self {
        let verdict = verdict.without_outstanding_controls();
        let observations = |reason: &Reason| observations(reason, breakdowns, sources, manifest);
        let tier_reasons = verdict.reasons.iter().filter(|reason| reason.tier() == verdict.tier);
        let mut causes: Vec<_> = tier_reasons
            .map(|item| (item, observations(item).into_iter().next().map(|(_, first)| first)))
            .collect();
        // Radiation comes first because it determines how the container can be approached safely. Next is the score
        // furthest above its threshold.
        causes.sort_by_key(|(reason, decisive)| {
            let is_radiation = decisive
                .as_ref()
                .is_some_and(|item| item.modality == Modality::Radiation);
            let rank = breakdowns
                .iter()
                .position(|breakdown| Some(breakdown.family) == family_of(reason));
            (!is_radiation, rank.unwrap_or(breakdowns.len()))
        });
        let mut causes = causes.into_iter();
        let (reason, decisive) = causes.next().unwrap_or((&Reason::NothingAgainst, None));
        let unexplained_sources = sources.iter().filter(|source| !source.is_explained_by_goods());
        let mut nuclides = parse_nuclides(unexplained_sources.flat_map(|source| &source.findings));
        if let Some(SourceObservation::Nuclides(named)) = decisive.as_ref().map(|item| &item.observed) {
            nuclides.retain(|item| !named.contains(item));
        }
        let opaque_percent = opaque_percent(sources);
        let unmet = verdict.reasons.iter().filter(|item| match item {
            Reason::Missing { .. } if verdict.lacks_required_evidence() => true,
            Reason::NotSeen { modality, .. } if is_image(*modality) && opaque_percent.is_some() => false,
            other => is_unmet(other) && is_unmet(reason),
        });
        Self {
            key_facts: key_facts(
                decisive.as_ref(),
                verdict.reasons.iter().flat_map(observations).collect(),
            ),
            unmet: unmet.cloned().collect(),
            opaque_percent,
            reason: reason.clone(),
            decisive,
            also: causes.filter_map(|(reason, _)| family_of(reason)).collect(),
            nuclides,
        }
    }

    /// Returns the suspected family, if the leading reason is a score.
    pub fn family(&self) -> Option<ThreatFamily> {
        family_of(&self.reason)
    }
}

impl CitedEvidence {
    fn from_source(summary: &SourceSummary, finding: Option<&Finding>) -> Self {
        Self {
            source: summary.source.clone(),
            modality: summary.modality,
            observed: finding.map_or(SourceObservation::Score, |finding| parse_observation(finding, summary)),
            finding: finding.cloned(),
        }
    }

    fn is_about_the_whole_load(&self) -> bool {
        use FindingCode::{GoodsMismatch, LoadInEmpty};
        matches!(
            self.observed,
            SourceObservation::ExcessMass(_) | SourceObservation::Finding(LoadInEmpty | GoodsMismatch)
        )
    }
}

impl SourceSummary {
    /// Returns whether the declared goods explain the gamma alarm and there is no other radiation alarm.
    fn is_explained_by_goods(&self) -> bool {
        let has = |code| self.finding(code).is_some();
        let natural = |name: &String| NATURAL_NUCLIDES.contains(&name.as_str());
        has(FindingCode::NaturalExplained)
            && !has(FindingCode::GammaUnexplained)
            && !has(FindingCode::NeutronAlarm)
            && parse_nuclides(self.findings.iter()).iter().all(natural)
    }
}

/// Returns whether `reason` concerns required evidence that is missing, inconclusive (`NotSeen`) or too old.
fn is_unmet(reason: &Reason) -> bool {
    matches!(
        reason,
        Reason::Missing { .. } | Reason::NotSeen { .. } | Reason::Stale { .. }
    )
}

fn family_of(reason: &Reason) -> Option<ThreatFamily> {
    match reason {
        Reason::Score { family, .. } => Some(*family),
        _ => None,
    }
}

/// Returns the contribution and observation of each source that supports `reason`, with the decisive source first.
fn observations(
    reason: &Reason,
    breakdowns: &[ScoreBreakdown],
    sources: &[SourceSummary],
    manifest: Option<&Manifest>,
) -> Vec<(i32, CitedEvidence)> {
    match reason {
        Reason::Score { family, .. } => {
            let terms = breakdowns
                .iter()
                .filter(|breakdown| breakdown.family == *family)
                .flat_map(|breakdown| &breakdown.terms);
            // `term.adds` is the source's contribution to the score.
            let positive_terms = terms.zip(sources).filter(|(term, _)| term.adds > 0);
            let mut supporting_facts = Vec::from_iter(
                positive_terms.map(|(term, source)| (term.adds, best_observation(source, *family, manifest))),
            );
            supporting_facts.sort_by_key(|(contribution, fact)| {
                let is_vague = matches!(fact.observed, SourceObservation::Score | SourceObservation::PastFinds);
                let is_concrete =
                    *contribution >= NOTABLE_MILLI_DECIBANS && (!is_vague || fact.modality == Modality::Radiation);
                let is_whole_load_fact =
                    is_concrete && *family == ThreatFamily::Undeclared && fact.is_about_the_whole_load();
                (is_whole_load_fact, is_concrete, *contribution)
            });
            supporting_facts.reverse();
            supporting_facts
        }
        // A finding imposed the tier regardless of the scores, so it outranks every contribution.
        Reason::Found { code, .. } => {
            let source = sources.iter().find(|source| source.finding(*code).is_some());
            Vec::from_iter(source.map(|source| {
                let nuclide = source.finding(FindingCode::NuclideFound);
                let nuclide = nuclide.filter(|_| *code == FindingCode::GammaUnexplained);
                (
                    i32::MAX,
                    CitedEvidence::from_source(source, nuclide.or_else(|| source.finding(*code))),
                )
            }))
        }
        _ => Vec::new(),
    }
}

fn best_observation(source: &SourceSummary, family: ThreatFamily, manifest: Option<&Manifest>) -> CitedEvidence {
    let is_model_score =
        |candidate: &&Finding| candidate.code == FindingCode::DeclarationWeighed && candidate.field == family.name();
    let from_declaration = source.findings.iter().find(is_model_score).and_then(|finding| {
        Some(CitedEvidence {
            observed: declaration_fact(finding, manifest?)?,
            ..CitedEvidence::from_source(source, Some(finding))
        })
    });
    let ranked = source
        .findings
        .iter()
        .filter_map(|candidate| Some((relevance_rank(candidate, family)?, candidate)));
    from_declaration.unwrap_or_else(|| {
        CitedEvidence::from_source(
            source,
            ranked.min_by_key(|(rank, _)| *rank).map(|(_, candidate)| candidate),
        )
    })
}

/// Returns the decisive observation, then the other notable observations by contribution, with unexplained scores last.
fn key_facts(decisive: Option<&CitedEvidence>, mut others: Vec<(i32, CitedEvidence)>) -> Vec<CitedEvidence> {
    others.retain(|(contribution, _)| *contribution >= NOTABLE_MILLI_DECIBANS);
    others.sort_by_key(|(contribution, fact)| (fact.observed == SourceObservation::Score, Reverse(*contribution)));
    let mut facts = Vec::from_iter(decisive.cloned());
    for (_, fact) in others {
        let is_duplicate = |known: &CitedEvidence| {
            known.modality == fact.modality
                && (known.observed == fact.observed || fact.observed == SourceObservation::Score)
        };
        if facts.len() < MAX_KEY_FACTS && !facts.iter().any(is_duplicate) {
            facts.push(fact);
        }
    }
    facts
}

/// Ranks how well a finding explains a suspicion of `family`: 0 is best, and `None` means not at all. Callers break
/// ties by the source's order of findings.
fn relevance_rank(finding: &Finding, family: ThreatFamily) -> Option<u8> {
    use FindingCode as F;
    let refers_to = |family: ThreatFamily| finding.field == family.name();
    if !finding.code.is_about_the_container()
        || ThreatFamily::ALL
            .into_iter()
            .any(|other| other != family && refers_to(other))
    {
        return None;
    }
    let suspects_undeclared_goods = family == ThreatFamily::Undeclared;
    if let Some(region) = ImageRegion::from_finding(finding) {
        return Some(match (family, region.appearance) {
            _ if refers_to(family) => 1,
            (ThreatFamily::Undeclared, _) => 5,
            (ThreatFamily::People, Appearance::Person)
            | (ThreatFamily::Nuclear, Appearance::Dense | Appearance::Opaque) => 1,
            (_, Appearance::Lighter) => 3,
            _ => 2,
        });
    }
    match finding.code {
        F::NaturalExplained | F::NqrLineExplained | F::MagneticExplained | F::EmptyVerified => None,
        F::ImageWeighed | F::DeclarationWeighed | F::AlgorithmScored | F::SensorScored => None,
        F::NeutronAlarm | F::OcrMismatch => Some(0),
        F::NuclideFound | F::SubstanceFound | F::NqrLineFound => Some(1),
        F::LoadInEmpty | F::MassOverDeclared | F::MassUnderDeclared if suspects_undeclared_goods => Some(2),
        F::GoodsMismatch if suspects_undeclared_goods => Some(3),
        F::GammaUnexplained | F::SealBroken => Some(3),
        F::AxleOverloaded | F::MassOverRating | F::LoadUneven => Some(6),
        _ => Some(4),
    }
}

fn parse_observation(finding: &Finding, source: &SourceSummary) -> SourceObservation {
    let same_code = source.findings.iter().filter(|other| other.code == finding.code);
    let specific = match finding.code {
        FindingCode::MassOverDeclared | FindingCode::MassUnderDeclared => {
            finding.excess_kg().map(SourceObservation::ExcessMass)
        }
        FindingCode::NuclideFound => Some(parse_nuclides(same_code))
            .filter(|named| !named.is_empty())
            .map(SourceObservation::Nuclides),
        FindingCode::SubstanceFound | FindingCode::NqrLineFound => Some(SourceObservation::Substances(distinct(
            same_code.map(|other| other.field.clone()),
        ))),
        _ => ImageRegion::from_finding(finding).map(SourceObservation::Object),
    };
    specific.unwrap_or(SourceObservation::Finding(finding.code))
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut known = Vec::new();
    for name in names {
        if !known.contains(&name) {
            known.push(name);
        }
    }
    known
}

#[cfg(test)]
mod tests {
    use super::super::{Headline, ScoreTerm};
    use super::*;
    use crate::evidence::{DetectionCapability, Weights};
    use crate::id::SampleNo;
    use crate::manifest::{Amount, GoodsItem};
    use crate::policy::Tier;

    const REGION_DETAIL: &str = "0.13 x 0.13 m at 3.65 m from the front, 1.09 m below the roof";

    /// Builds the headline for an `Exam` verdict on `families`, worst first. Each source adds its given contribution to
    /// every family.
    fn sentence(families: &[ThreatFamily], sources: &[(Modality, i32, &[Finding])]) -> String {
        Headline::from_verdict(Tier::Exam, cause(families, sources, None)).sentence()
    }

    fn cause(families: &[ThreatFamily], sources: &[(Modality, i32, &[Finding])], manifest: Option<&Manifest>) -> Cause {
        let (capability, tier, source) = (DetectionCapability::Clear, Tier::Exam, String::new);
        let term = |&(modality, contribution, _): &(Modality, i32, &[Finding])| ScoreTerm {
            source: source(),
            modality,
            ability: capability,
            adds: contribution,
        };
        let summary = |&(modality, _, findings): &(Modality, i32, &[Finding])| SourceSummary {
            source: source(),
            modality,
            ability: capability,
            findings: findings.to_vec(),
        };
        let breakdown = |&family: &ThreatFamily| ScoreBreakdown {
            family,
            prior: 0,
            terms: sources.iter().map(term).collect(),
            score: 0,
            probability_ppm: 0,
            review: 0,
            exam: 0,
            review_ppm: 0,
            exam_ppm: 0,
        };
        let reason = |&family: &ThreatFamily| Reason::Score {
            family,
            score: 0,
            threshold: 0,
            tier,
        };
        let verdict = Verdict {
            tier,
            scores: Weights::ZERO,
            at_sample: SampleNo(1),
            gaps: Vec::new(),
            stopped: false,
            reasons: families.iter().rev().map(reason).collect(),
        };
        let (breakdowns, summaries) = (
            Vec::from_iter(families.iter().map(breakdown)),
            Vec::from_iter(sources.iter().map(summary)),
        );
        Cause::from_verdict(&verdict, &breakdowns, &summaries, manifest)
    }

    #[test]
    fn nuclear_suspicion_cites_the_dense_object_not_the_first_anomaly() {
        let lighter = "lighter: -6 kg, 0.42 x 0.42 m at 0.90 m from the front, 1.44 m below the roof";
        let anomalies = [
            Finding::new(FindingCode::DensityAnomaly, "image.1", lighter),
            Finding::new(
                FindingCode::DensityAnomaly,
                "image.2",
                format!("dense: +6 kg, {REGION_DETAIL}"),
            ),
        ];
        assert_eq!(
            sentence(
                &[ThreatFamily::Nuclear, ThreatFamily::Weapons],
                &[(Modality::Radiography, 30_000, &anomalies)]
            ),
            "Held for examination. Dense object 3.7 m from the front (X-ray image): possible nuclear or radioactive \
             material. Also flagged: weapons."
        );
    }

    #[test]
    fn undeclared_goods_cite_the_excess_mass_and_a_nuclide_is_always_named() {
        let image = [
            Finding::new(
                FindingCode::DensityAnomaly,
                "image.1",
                format!("denser: +16 kg, {REGION_DETAIL}"),
            ),
            Finding::new(
                FindingCode::MassOverDeclared,
                "image",
                "21400 kg in the image, 18600 kg declared",
            ),
        ];
        let portal = [Finding::new(FindingCode::NuclideFound, "industrial", "Co60 900 counts")];
        let sources = [
            (Modality::Radiation, 0, &portal[..]),
            (Modality::Radiography, 9_000, &image[..]),
        ];
        assert_eq!(
            sentence(&[ThreatFamily::Undeclared], &sources),
            "Held for examination. 2,800 kg heavier than declared (X-ray image): possible undeclared goods. Co-60 identified."
        );
    }

    #[test]
    fn custom_sensor_and_family_are_shown_by_name() {
        let (kind, family) = (
            Modality::Custom("dog".parse().unwrap()),
            ThreatFamily::Custom("ivory".parse().unwrap()),
        );
        assert_eq!(
            sentence(&[family], &[(Modality::Manifest, 1_000, &[]), (kind, 9_000, &[])]),
            "Held for examination. High risk score (dog): possible ivory threat."
        );
    }

    #[test]
    fn excess_mass_and_unit_price_outrank_a_small_image_anomaly() {
        let factors =
            "undeclared, goods item 1: +24.385 dB = mass -16.000, unit price against the usual for HS code +15.108";
        let declared = [Finding::new(FindingCode::DeclarationWeighed, "undeclared", factors)];
        let image = [Finding::new(
            FindingCode::DensityAnomaly,
            "image.1",
            format!("not penetrated: +15 kg, {REGION_DETAIL}"),
        )];
        let weighbridge = [Finding::new(
            FindingCode::MassOverDeclared,
            "",
            "measured 31590 kg, declared 24292 kg, sigma 459 kg",
        )];
        let item = GoodsItem {
            sequence: 1,
            gross_mass_g: Some(24_292_000),
            amount: Some(Amount {
                hundredths: 351_000,
                currency: "EUR".into(),
            }),
            ..GoodsItem::default()
        };
        let manifest = Manifest {
            goods: vec![item],
            ..Manifest::default()
        };
        let sources = [
            (Modality::Manifest, 16_695, &declared[..]),
            (Modality::Radiography, 10_981, &image[..]),
            (Modality::Magnetometer, 12_000, &[][..]),
            (Modality::Weighbridge, 9_907, &weighbridge[..]),
        ];
        let cause = cause(&[ThreatFamily::Undeclared], &sources, Some(&manifest));
        assert_eq!(cause.decisive.as_ref(), cause.key_facts.first());
        assert_eq!(
            Vec::from_iter(cause.key_facts.iter().map(CitedEvidence::sentence)),
            [
                "7,298 kg heavier than declared (weighbridge)",
                "Unusual declared value of 0.14 EUR/kg (declaration)",
                "Impenetrable object 3.7 m from the front (X-ray image)"
            ]
        );
    }

    #[test]
    fn an_opaque_load_comes_first_and_every_missing_sensor_is_named() {
        let (modality, capability, tier) = (Modality::Radiography, DetectionCapability::Shielded, Tier::Review);
        let findings = vec![Finding::new(
            FindingCode::NotPenetrated,
            "image",
            "83 % of the scanned load",
        )];
        let side_view = SourceSummary {
            source: String::new(),
            modality,
            ability: capability,
            findings,
        };
        let reason = |reasons: &[Reason], views: &[SourceSummary]| {
            let verdict = Verdict {
                tier,
                scores: Weights::ZERO,
                at_sample: SampleNo(1),
                gaps: Vec::new(),
                stopped: false,
                reasons: reasons.to_vec(),
            };
            Headline::from_verdict(reasons[0].tier(), Cause::from_verdict(&verdict, &[], views, None)).reason()
        };
        let missing = [Modality::Magnetometer, Modality::Trace, Modality::Weighbridge];
        let mut reasons = Vec::from(missing.map(|modality| Reason::Missing { modality, tier }));
        reasons.push(Reason::NotSeen {
            modality,
            ability: capability,
            tier,
        });
        let top_view = SourceSummary {
            modality: Modality::RadiographyAbove,
            ability: DetectionCapability::Clear,
            ..side_view.clone()
        };
        let (views, opaque) = ([side_view, top_view], "X-rays did not penetrate 83% of the load.");
        assert_eq!(
            reason(&reasons, &views[..1]),
            format!("{opaque} Required evidence is missing (magnetometers, trace detector, weighbridge).")
        );
        assert_eq!(reason(&[Reason::NothingAgainst], &views[..1]), opaque);
        assert_eq!(reason(&[Reason::NothingAgainst], &views), "No risk indicators.");
    }
}
