//! Renders explanations as English text for customs officers.

use super::decisive::{Cause, CitedEvidence, SourceObservation};
use super::headline::{Circumstance, Headline, Status};
use super::place::Appearance;
use super::{ScoreTerm, SourceSummary};
use crate::evidence::{DetectionCapability, Evidence, Modality, ThreatFamily};
use crate::examination::Find;
use crate::finding::{Finding, FindingCode};
use crate::fusion::Reason;
use crate::id::SampleNo;
use crate::reading::SCORE_INTERPRETER;

/// Limits the findings in a source's summary. The rest are listed with the evidence.
const MAX_FINDINGS_SHOWN: usize = 3;
/// Limits the examination finds listed in a headline.
const MAX_FINDS_SHOWN: usize = 3;
const SEPARATOR: &str = "; ";
/// The summary of a source with a clear view and no findings.
const NO_FINDINGS: &str = "no findings";

/// Returns the display name of a threat family.
pub fn threat(family: ThreatFamily) -> &'static str {
    match family {
        ThreatFamily::Nuclear => "nuclear material",
        ThreatFamily::Undeclared => "undeclared goods",
        other => other.as_str(),
    }
}

/// Like [`threat`], but includes the name of a custom family.
pub(super) fn family_name(family: ThreatFamily) -> String {
    family
        .custom_name()
        .map_or_else(|| threat(family).to_owned(), |name| format!("{name} threat"))
}

/// Formats a probability in parts per million as a frequency, such as "about 1 in 6".
pub fn format_probability(ppm: u32) -> String {
    match ppm {
        0 => "less than 1 in a million".to_owned(),
        1..=333_333 => format!("about 1 in {}", group_thousands((1_000_000 + ppm / 2) / ppm)),
        _ => format!("about {} in 100", ((ppm + 5_000) / 10_000).min(99)),
    }
}

/// Formats a number with thousands separators, such as `12,345`.
fn group_thousands(number: u32) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Collects a source's findings up to and including `last_sample`. `capability` is how well the source could observe
/// the load.
pub(super) fn summarize_source(
    evidence: &Evidence,
    capability: DetectionCapability,
    last_sample: SampleNo,
) -> SourceSummary {
    // Load signatures serve only the similarity search and are not displayed.
    let visible = evidence.findings.iter();
    let visible = visible
        .filter(|recorded| recorded.sample <= last_sample && recorded.finding.code != FindingCode::LoadSignature);
    let mut findings: Vec<Finding> = visible.map(|recorded| recorded.finding.clone()).collect();
    // If the source is a sensor that reports a score, add that score as a finding. External algorithms already report
    // their score as a finding.
    if let Some(score) = evidence.score.filter(|_| evidence.interpreter == SCORE_INTERPRETER) {
        findings.push(Finding::new(FindingCode::SensorScored, "score", score.to_string()));
    }
    findings.sort_by_key(|finding| {
        (
            finding.code != FindingCode::NuclideFound,
            !finding.code.is_about_the_container(),
        )
    });
    SourceSummary {
        source: source_id(evidence),
        modality: evidence.modality,
        ability: capability,
        findings,
    }
}

impl SourceSummary {
    /// Summarises the source's limitations and findings in English.
    pub fn summary(&self) -> String {
        let shown = self.findings.iter().take(MAX_FINDINGS_SHOWN).map(describe_finding);
        let mut parts: Vec<String> = self
            .limitation_label()
            .map(str::to_owned)
            .into_iter()
            .chain(shown)
            .collect();
        if let Some(more) = self
            .findings
            .len()
            .checked_sub(MAX_FINDINGS_SHOWN)
            .filter(|more| *more > 0)
        {
            let noun = if more == 1 { "finding" } else { "findings" };
            parts.push(format!("{more} more {noun}"));
        }
        if parts.is_empty() {
            return NO_FINDINGS.to_owned();
        }
        parts.join(SEPARATOR)
    }

    pub(super) fn finding(&self, code: FindingCode) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.code == code)
    }

    /// Describes an incomplete or inconclusive view, with the cause if known. Returns `None` for a clear view.
    pub(super) fn describe_limitation(&self) -> Option<String> {
        let limitation = self.limitation_label()?;
        let is_data_quality_finding = |finding: &&Finding| {
            !finding.code.is_about_the_container() && finding.code != FindingCode::ContainerLocated
        };
        let cause = self.findings.iter().find(is_data_quality_finding).map(describe_finding);
        let parts: Vec<String> = std::iter::once(limitation.to_owned()).chain(cause).collect();
        Some(format!(
            "{} ({}): {}",
            self.modality.describe(),
            self.source,
            parts.join(SEPARATOR)
        ))
    }

    fn limitation_label(&self) -> Option<&'static str> {
        match self.ability {
            DetectionCapability::Clear => None,
            DetectionCapability::Degraded => Some("incomplete"),
            DetectionCapability::Shielded => Some("inconclusive"),
        }
    }
}

/// Returns the device id, or the modality's name if there is no device.
pub(super) fn source_id(evidence: &Evidence) -> String {
    evidence
        .readings
        .as_ref()
        .map_or_else(|| evidence.modality.to_string(), |range| range.device.to_string())
}

fn describe_finding(finding: &Finding) -> String {
    let meaning = finding.code.meaning().trim_end_matches('.');
    if finding.detail.is_empty() {
        meaning.to_owned()
    } else {
        format!("{meaning} ({})", finding.detail)
    }
}

pub(super) fn status_label(status: Status) -> &'static str {
    match status {
        Status::Announced => "Announced",
        Status::AwaitingScan => "Awaiting scan",
        Status::Scanning => "Being scanned",
        Status::Released => "Released",
        Status::ReleasedByOfficer => "Released by an officer",
        Status::Review => "Held for review",
        Status::Examination => "Held for examination",
        Status::Examined => "Held after examination",
        Status::OnHold => "On hold",
        Status::Seized => "Seized",
        Status::Removed => "Seized and removed under customs control",
        Status::Departed => "Departed",
        Status::Withdrawn => "Withdrawn",
        Status::Closed => "Closed without a release",
        Status::Observed => "Observed only, neither released nor held",
    }
}

/// Returns the sentences that follow the status in a headline. If the evidence disagrees with the status, as for a
/// flagged container that was released, it gets the prefix "Screening result".
pub(super) fn reason_text(headline: &Headline) -> String {
    let finds = (!headline.finds.is_empty()).then(|| describe_finds(&headline.finds));
    let circumstance = headline
        .control
        .filter(|item| *item != Circumstance::Found || finds.is_none());
    let circumstance = circumstance.map(|item| self::describe_circumstance(item, &headline.grounds));
    let Some(cause) = &headline.cause else {
        return Vec::from_iter(finds.into_iter().chain(circumstance)).join(" ");
    };
    let flagged = cause.reason != Reason::NothingAgainst;
    let cleared = matches!(
        headline.status,
        Status::Released | Status::ReleasedByOfficer | Status::Departed
    );
    let is_found = |family: ThreatFamily| headline.finds.iter().any(|find| find.family == family);
    let is_radiation = cause
        .decisive
        .as_ref()
        .is_some_and(|item| item.modality == Modality::Radiation);
    // If an examination found what the evidence suggested, report the find and omit the suspicion.
    let is_superseded_by_find = finds.is_some() && !is_radiation && (!flagged || cause.family().is_some_and(is_found));
    let evidence_first = flagged && finds.is_none() && headline.control != Some(Circumstance::LeftUnreleased);
    let needs_screening_label = flagged == cleared || headline.status == Status::Observed || finds.is_some();
    let would_reassure = !flagged && cause.opaque_percent.is_none() && !headline.not_made.is_empty();
    let evidence = (!is_superseded_by_find && !would_reassure).then(|| match needs_screening_label {
        true => format!("Screening result: {}", describe_evidence(cause)),
        false => describe_evidence(cause),
    });
    let ordered_sentences = if evidence_first {
        [evidence, circumstance]
    } else {
        [circumstance, evidence]
    };
    let mut parts = Vec::from_iter(finds.into_iter().chain(ordered_sentences.into_iter().flatten()));
    if !cause.nuclides.is_empty() {
        parts.push(format!("{} identified.", cause.nuclides.join(", ")));
    }
    let other_families = cause.also.iter().filter(|family| !is_found(**family));
    let other_families: Vec<_> = other_families.map(|family| family_name(*family)).collect();
    if !other_families.is_empty() {
        parts.push(format!("Also flagged: {}.", other_families.join(", ")));
    }
    parts.join(" ")
}

/// Formats finds as a sentence, such as `Found: cocaine, 12.5 kg.`
fn describe_finds(finds: &[Find]) -> String {
    let describe = |find: &Find| match &find.quantity {
        Some(quantity) => {
            let whole = u32::try_from(quantity.thousandths / 1000).unwrap_or(u32::MAX);
            let amount = format!("{}.{:03}", group_thousands(whole), quantity.thousandths % 1000);
            let amount = amount.trim_end_matches('0').trim_end_matches('.');
            format!("{}, {amount} {}", find.goods, quantity.unit)
        }
        None => find.goods.clone(),
    };
    let mut parts: Vec<_> = finds.iter().take(MAX_FINDS_SHOWN).map(describe).collect();
    if finds.len() > MAX_FINDS_SHOWN {
        parts.push(format!("and {} more", finds.len() - MAX_FINDS_SHOWN));
    }
    format!("Found: {}.", parts.join(SEPARATOR))
}

fn describe_circumstance(circumstance: Circumstance, grounds: &[&str]) -> String {
    let text = match circumstance {
        Circumstance::Hold => "An officer placed a hold",
        Circumstance::Examination => "Selected for examination",
        Circumstance::DocumentCheck => "Selected for a document check",
        Circumstance::Found => "The examination made a find",
        Circumstance::RelatedFind => "Another container on its bill of lading had a find",
        Circumstance::NothingFound => "The examination found nothing",
        Circumstance::Referred => "An officer referred it for examination",
        Circumstance::GoodsChanged => "Its documents and reports disagree",
        // The reason for stopping the container has ended, but the case is still open.
        Circumstance::Ended => "It has no release yet, and needs an officer's decision",
        Circumstance::NotScanned => "No scan was required",
        Circumstance::ScanWaived => "Two officers waived its scan",
        Circumstance::LeftUnreleased => "A gate reported that it left without a release",
        Circumstance::SeizureReversed => "Two officers reversed its seizure",
        Circumstance::Unannounced => "It was scanned, and no document has named it yet",
        Circumstance::Unidentified => "Its number is missing or misread",
        Circumstance::ScanUploaded => "Its scan was uploaded by hand",
        Circumstance::ScanRevised => "An earlier analysis of its scan was suspicious",
        Circumstance::AwaitsReading => "An image analyst has still to read its scan",
        Circumstance::ReadSuspicious => "An image analyst found its scan suspicious",
        Circumstance::ReadUnreadable => "An image analyst could not read its scan",
        Circumstance::ScanDetached => "Its scan turned out to show another container",
    };
    let names = grounds.iter().map(|kind| match *kind {
        "rule" => "targeting rule",
        "rule_unknown" => "data missing for a targeting rule",
        "list" => "watch-list hit",
        "list_dismissed" => "dismissed watch-list hit",
        "unscreened" => "watch lists not checked",
        "random" => "random sample",
        "risk" => "declaration risk score",
        "referral" => "officer's referral",
        "carried" => "earlier announcement",
        other => other,
    });
    match grounds {
        [] => format!("{text}."),
        _ => format!("{text} ({}).", names.collect::<Vec<_>>().join(", ")),
    }
}

/// Returns a source's name without the leading article.
fn source_name(modality: Modality) -> String {
    match modality.custom_name() {
        Some(name) => name.to_string(),
        None => modality.instrument().trim_start_matches("the ").to_owned(),
    }
}

impl CitedEvidence {
    /// Describes the observation and its source in English, without a full stop.
    pub fn sentence(&self) -> String {
        format!(
            "{} ({})",
            describe_observation(&self.observed),
            source_name(self.modality)
        )
    }
}

/// Describes the leading reason, followed by any gaps in the evidence.
fn describe_evidence(cause: &Cause) -> String {
    let opaque = cause
        .opaque_percent
        .map(|percent| format!("X-rays did not penetrate {percent}% of the load."));
    let mut parts = Vec::from_iter(describe_leading_reason(cause).into_iter().chain(opaque));
    for kind in ["missing", "inconclusive", "incomplete", "too old"] {
        let of_kind = cause
            .unmet
            .iter()
            .filter_map(unmet_requirement)
            .filter(|(label, _)| *label == kind);
        let sources = Vec::from_iter(of_kind.map(|(_, modality)| source_name(modality)));
        if !sources.is_empty() {
            parts.push(format!("Required evidence is {kind} ({}).", sources.join(", ")));
        }
    }
    parts.join(" ")
}

fn unmet_requirement(reason: &Reason) -> Option<(&'static str, Modality)> {
    Some(match *reason {
        Reason::Missing { modality, .. } => ("missing", modality),
        Reason::NotSeen {
            modality,
            ability: DetectionCapability::Shielded,
            ..
        } => ("inconclusive", modality),
        Reason::NotSeen { modality, .. } => ("incomplete", modality),
        Reason::Stale { modality, .. } => ("too old", modality),
        _ => return None,
    })
}

fn describe_leading_reason(cause: &Cause) -> Option<String> {
    Some(
        match (&cause.reason, cause.decisive.as_ref().map(CitedEvidence::sentence)) {
            (Reason::Score { family, .. }, observation) => {
                let observation = observation.unwrap_or_else(|| describe_observation(&SourceObservation::Score));
                format!("{observation}: possible {}.", suspicion_phrase(*family))
            }
            (Reason::Found { .. }, Some(observation)) => format!("{observation}."),
            (Reason::Found { code, .. }, None) => code.meaning().to_owned(),
            (Reason::PassesExhausted { passes }, _) => format!("The scan was aborted {passes} times."),
            (Reason::Drifting { chart, .. }, _) => format!("A drift alarm affects the evidence ({chart})."),
            (Reason::NothingAgainst, _) if cause.opaque_percent.is_none() => "No risk indicators.".to_owned(),
            (Reason::NothingAgainst | Reason::Missing { .. } | Reason::NotSeen { .. } | Reason::Stale { .. }, _) => {
                return None;
            }
        },
    )
}

/// Returns the words that complete "possible ..." for a threat family, such as "concealed people".
fn suspicion_phrase(family: ThreatFamily) -> String {
    match family {
        ThreatFamily::Nuclear => "nuclear or radioactive material".to_owned(),
        ThreatFamily::People => "concealed people".to_owned(),
        other => family_name(other),
    }
}

fn describe_observation(observed: &SourceObservation) -> String {
    match observed {
        SourceObservation::Object(region) => {
            let object = match region.appearance {
                Appearance::Dense => "Dense object",
                Appearance::Opaque => "Impenetrable object",
                Appearance::Denser => "Denser area",
                Appearance::Lighter => "Lighter area",
                Appearance::Person => "Human shape",
                Appearance::Load => "Undeclared load",
                Appearance::InReeferUnit => "Object in the reefer unit",
                Appearance::Other => "Anomaly",
            };
            let tenths = region.from_front_mm.saturating_add(50) / 100;
            format!("{object} {}.{} m from the front", tenths / 10, tenths % 10)
        }
        SourceObservation::ExcessMass(kg) => {
            let comparison = if *kg < 0 { "lighter" } else { "heavier" };
            format!("{} kg {comparison} than declared", group_thousands(kg.unsigned_abs()))
        }
        SourceObservation::Nuclides(names) => format!("{} identified", names.join(", ")),
        SourceObservation::Substances(names) => format!("Signs of {}", names.join(", ")),
        SourceObservation::Finding(code) => code.meaning().trim_end_matches('.').to_owned(),
        SourceObservation::UnitPrice { per_kg, currency } => {
            format!("Unusual declared value of {per_kg} {currency}/kg")
        }
        SourceObservation::PastFinds => "Earlier finds on this route or in these goods".to_owned(),
        SourceObservation::Score => "High risk score".to_owned(),
    }
}

/// Returns the names of the decisive sources. A source is decisive if `score` would be below `threshold` without its
/// contribution (`term.adds`).
pub(super) fn decisive_sources(terms: &[ScoreTerm], score: i32, threshold: i32) -> Vec<String> {
    let excess = i64::from(score) - i64::from(threshold);
    let mut names: Vec<String> = terms
        .iter()
        .filter(|term| i64::from(term.adds) > excess)
        .map(|term| term.modality.describe())
        .collect();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::SampleFinding;
    use crate::id::{Digest, Timestamp};

    #[test]
    fn formats_probabilities_as_frequencies() {
        assert_eq!(format_probability(0), "less than 1 in a million");
        assert_eq!(format_probability(10), "about 1 in 100,000");
        assert_eq!(format_probability(163_000), "about 1 in 6");
        assert_eq!(format_probability(500_000), "about 50 in 100");
        assert_eq!(format_probability(1_000_000), "about 99 in 100");
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!(group_thousands(7), "7");
        assert_eq!(group_thousands(1_000), "1,000");
        assert_eq!(group_thousands(1_234_567), "1,234,567");
    }

    #[test]
    fn container_findings_come_first_and_data_findings_explain_limitations() {
        let incomplete = Finding::new(FindingCode::ElementMissing, "ions", "one sign only");
        let substance = Finding::new(FindingCode::SubstanceFound, "peak", "TNT");
        let findings = [incomplete, substance].map(|finding| SampleFinding {
            sample: SampleNo(1),
            finding,
        });
        let evidence = Evidence {
            modality: Modality::Trace,
            readings: None,
            digest: Digest::of(b"swab"),
            interpreter: "test/1".to_owned(),
            score: None,
            gases: Vec::new(),
            captured_at: Timestamp::ZERO,
            findings: findings.into(),
            steps: Vec::new(),
        };
        let degraded = summarize_source(&evidence, DetectionCapability::Degraded, SampleNo(1));
        let found = "The drift time of a peak matches a known substance (TNT)";
        let missing = "An element required by the standard is missing (one sign only)";
        assert_eq!(degraded.summary(), format!("incomplete; {found}; {missing}"));
        assert_eq!(
            degraded.describe_limitation().unwrap(),
            format!("the trace detector (trace): incomplete; {missing}")
        );
        assert_eq!(
            summarize_source(&evidence, DetectionCapability::Clear, SampleNo(1)).describe_limitation(),
            None
        );
        assert_eq!(
            summarize_source(&evidence, DetectionCapability::Clear, SampleNo(0)).summary(),
            NO_FINDINGS
        );
    }
}
