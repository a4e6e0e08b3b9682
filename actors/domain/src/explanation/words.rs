//! Renders explanations as English text for customs officers.

use super::decisive::{Cause, Decisive, Observed};
use super::headline::{Control, Headline, Status};
use super::place::Appearance;
use super::{Term, View};
use crate::evidence::{Ability, Evidence, Modality, ThreatFamily};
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
        .custom()
        .map_or_else(|| threat(family).to_owned(), |name| format!("{name} threat"))
}

/// Formats a probability in parts per million as a frequency, such as "about 1 in 6".
pub fn chance(ppm: u32) -> String {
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

/// Collects a source's findings up to and including sample `at`.
pub(super) fn view(evidence: &Evidence, ability: Ability, at: SampleNo) -> View {
    // Load signatures serve only the similarity search and are not displayed.
    let visible = evidence.findings.iter();
    let visible =
        visible.filter(|recorded| recorded.sample <= at && recorded.finding.code != FindingCode::LoadSignature);
    let mut findings: Vec<Finding> = visible.map(|recorded| recorded.finding.clone()).collect();
    // External algorithms already report their score as a finding, so only scoring sensors need one added.
    if let Some(score) = evidence.score.filter(|_| evidence.interpreter == SCORE_INTERPRETER) {
        findings.push(Finding::new(FindingCode::SensorScored, "score", score.to_string()));
    }
    findings.sort_by_key(|finding| {
        (
            finding.code != FindingCode::NuclideFound,
            !finding.code.is_about_the_container(),
        )
    });
    View {
        source: source_of(evidence),
        modality: evidence.modality,
        ability,
        findings,
    }
}

impl View {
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

    #[doc(hidden)]
    pub fn says(&self) -> String {
        self.summary()
    }

    pub(super) fn finding(&self, code: FindingCode) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.code == code)
    }

    /// Describes an incomplete or inconclusive view, with the cause if known. Returns `None` for a clear view.
    pub(super) fn describe_limitation(&self) -> Option<String> {
        let limitation = self.limitation_label()?;
        let about_the_data = |finding: &&Finding| {
            !finding.code.is_about_the_container() && finding.code != FindingCode::ContainerLocated
        };
        let cause = self.findings.iter().find(about_the_data).map(describe_finding);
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
            Ability::Clear => None,
            Ability::Degraded => Some("incomplete"),
            Ability::Shielded => Some("inconclusive"),
        }
    }
}

/// Returns the device id, or the modality's name if there is no device.
pub(super) fn source_of(evidence: &Evidence) -> String {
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

pub(super) fn status(status: Status) -> &'static str {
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

/// Returns the sentences that follow the status. Evidence that disagrees with the status is labelled as the screening
/// result.
pub(super) fn reason(headline: &Headline) -> String {
    let finds = (!headline.finds.is_empty()).then(|| describe_finds(&headline.finds));
    let control = headline.control.filter(|one| *one != Control::Found || finds.is_none());
    let control = control.map(|one| self::describe_control(one, &headline.grounds));
    let Some(cause) = &headline.cause else {
        return Vec::from_iter(finds.into_iter().chain(control)).join(" ");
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
        .is_some_and(|one| one.modality == Modality::Radiation);
    // A find replaces the suspicion that it confirms.
    let superseded = finds.is_some() && !is_radiation && (!flagged || cause.family().is_some_and(is_found));
    let evidence_first = flagged && finds.is_none() && headline.control != Some(Control::LeftUnreleased);
    let labelled = flagged == cleared || headline.status == Status::Observed || finds.is_some();
    let evidence = (!superseded).then(|| match labelled {
        true => format!("Screening result: {}", describe_evidence(cause)),
        false => describe_evidence(cause),
    });
    let rest = if evidence_first {
        [evidence, control]
    } else {
        [control, evidence]
    };
    let mut parts = Vec::from_iter(finds.into_iter().chain(rest.into_iter().flatten()));
    if !cause.nuclides.is_empty() {
        parts.push(format!("{} identified.", cause.nuclides.join(", ")));
    }
    let also = cause.also.iter().filter(|family| !is_found(**family));
    let also: Vec<_> = also.map(|family| family_name(*family)).collect();
    if !also.is_empty() {
        parts.push(format!("Also flagged: {}.", also.join(", ")));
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

fn describe_control(control: Control, grounds: &[&str]) -> String {
    let text = match control {
        Control::Hold => "An officer placed a hold",
        Control::Examination => "Selected for examination",
        Control::DocumentCheck => "Selected for a document check",
        Control::Found => "The examination made a find",
        Control::RelatedFind => "Another container on its bill of lading had a find",
        Control::NothingFound => "The examination found nothing",
        Control::Referred => "An officer referred it for examination",
        Control::GoodsChanged => "Its documents and reports disagree",
        Control::Ended => "It was stopped earlier and still needs a decision",
        Control::NotScanned => "No scan was required",
        Control::LeftUnreleased => "A gate reported that it left without a release",
        Control::SeizureReversed => "Two officers reversed its seizure",
        Control::Unannounced => "It was scanned, and no document has named it yet",
        Control::Unidentified => "Its number is missing or misread",
        Control::ScanUploaded => "Its scan was uploaded by hand",
        Control::ScanRevised => "An earlier analysis of its scan was suspicious",
        Control::AwaitsReading => "An image analyst has still to read its scan",
        Control::ReadSuspicious => "An image analyst found its scan suspicious",
        Control::ReadUnreadable => "An image analyst could not read its scan",
        Control::ScanDetached => "Its scan turned out to show another container",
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
    match modality.custom() {
        Some(name) => name.to_string(),
        None => modality.instrument().trim_start_matches("the ").to_owned(),
    }
}

impl Decisive {
    /// Describes the observation and its source in English, without a full stop.
    pub fn sentence(&self) -> String {
        format!("{} ({})", observed(&self.observed), source_name(self.modality))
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
            ability: Ability::Shielded,
            ..
        } => ("inconclusive", modality),
        Reason::NotSeen { modality, .. } => ("incomplete", modality),
        Reason::Stale { modality, .. } => ("too old", modality),
        _ => return None,
    })
}

fn describe_leading_reason(cause: &Cause) -> Option<String> {
    Some(match (&cause.reason, cause.decisive.as_ref().map(Decisive::sentence)) {
        (Reason::Score { family, .. }, observation) => {
            let observation = observation.unwrap_or_else(|| observed(&Observed::Score));
            format!("{observation}: possible {}.", suspicion(*family))
        }
        (Reason::Found { .. }, Some(observation)) => format!("{observation}."),
        (Reason::Found { code, .. }, None) => code.meaning().to_owned(),
        (Reason::PassesExhausted { passes }, _) => format!("The scan was aborted {passes} times."),
        (Reason::Drifting { chart, .. }, _) => format!("A drift alarm affects the evidence ({chart})."),
        (Reason::NothingAgainst, _) if cause.opaque_percent.is_none() => "No risk indicators.".to_owned(),
        (Reason::NothingAgainst | Reason::Missing { .. } | Reason::NotSeen { .. } | Reason::Stale { .. }, _) => {
            return None;
        }
    })
}

/// Returns the phrase for a family that follows the word "possible".
fn suspicion(family: ThreatFamily) -> String {
    match family {
        ThreatFamily::Nuclear => "nuclear or radioactive material".to_owned(),
        ThreatFamily::People => "concealed people".to_owned(),
        other => family_name(other),
    }
}

fn observed(observed: &Observed) -> String {
    match observed {
        Observed::Object(place) => {
            let object = match place.appearance {
                Appearance::Dense => "Dense object",
                Appearance::Opaque => "Impenetrable object",
                Appearance::Denser => "Denser area",
                Appearance::Lighter => "Lighter area",
                Appearance::Person => "Human shape",
                Appearance::Load => "Undeclared load",
                Appearance::InReeferUnit => "Object in the reefer unit",
                Appearance::Other => "Anomaly",
            };
            let tenths = place.from_front_mm.saturating_add(50) / 100;
            format!("{object} {}.{} m from the front", tenths / 10, tenths % 10)
        }
        Observed::ExcessMass(kg) => {
            let comparison = if *kg < 0 { "lighter" } else { "heavier" };
            format!("{} kg {comparison} than declared", group_thousands(kg.unsigned_abs()))
        }
        Observed::Nuclides(names) => format!("{} identified", names.join(", ")),
        Observed::Substances(names) => format!("Signs of {}", names.join(", ")),
        Observed::Finding(code) => code.meaning().trim_end_matches('.').to_owned(),
        Observed::UnitPrice { per_kg, currency } => format!("Unusual declared value of {per_kg} {currency}/kg"),
        Observed::PastFinds => "Earlier finds on this route or in these goods".to_owned(),
        Observed::Score => "High risk score".to_owned(),
    }
}

/// Returns the names of the sources whose removal alone would bring `score` below `threshold`.
pub(super) fn decisive_sources(terms: &[Term], score: i32, threshold: i32) -> Vec<String> {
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
        assert_eq!(chance(0), "less than 1 in a million");
        assert_eq!(chance(10), "about 1 in 100,000");
        assert_eq!(chance(163_000), "about 1 in 6");
        assert_eq!(chance(500_000), "about 50 in 100");
        assert_eq!(chance(1_000_000), "about 99 in 100");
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
        let degraded = view(&evidence, Ability::Degraded, SampleNo(1));
        let found = "The drift time of a peak matches a known substance (TNT)";
        let missing = "An element required by the standard is missing (one sign only)";
        assert_eq!(degraded.summary(), format!("incomplete; {found}; {missing}"));
        assert_eq!(
            degraded.describe_limitation().unwrap(),
            format!("the trace detector (trace): incomplete; {missing}")
        );
        assert_eq!(view(&evidence, Ability::Clear, SampleNo(1)).describe_limitation(), None);
        assert_eq!(view(&evidence, Ability::Clear, SampleNo(0)).summary(), NO_FINDINGS);
    }
}
