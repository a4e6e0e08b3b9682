//! Explanations in words, for somebody who knows the port and not the program.

use super::{Sum, Term, View, decibans};
use crate::evidence::{Ability, Evidence, ThreatFamily};
use crate::finding::{Finding, FindingCode};
use crate::fusion::{Reason, Verdict};
use crate::id::SampleNo;
use crate::policy::Tier;

/// Findings of one source that are put into words; the others are listed with the evidence.
const FINDINGS_SHOWN: usize = 3;
/// Between two things that a source says.
const PART: &str = "; ";
/// What a source says that saw well and found nothing.
const NOTHING_UNUSUAL: &str = "noticed nothing unusual";

/// What people call what a family stands for.
pub fn threat(family: ThreatFamily) -> &'static str {
    match family {
        ThreatFamily::Nuclear => "nuclear material",
        ThreatFamily::Undeclared => "undeclared goods",
        other => other.as_str(),
    }
}

/// Millionths as odds that people can picture.
pub fn chance(ppm: u32) -> String {
    match ppm {
        0 => "less than 1 in a million".to_owned(),
        1..=333_333 => format!("about 1 in {}", grouped((1_000_000 + ppm / 2) / ppm)),
        _ => format!("about {} in 100", ((ppm + 5_000) / 10_000).min(99)),
    }
}

/// 12,345.
fn grouped(number: u32) -> String {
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

/// What a source saw up to a sample.
pub(super) fn view(evidence: &Evidence, ability: Ability, at: SampleNo) -> View {
    let known = evidence.findings.iter().filter(|noted| noted.sample <= at);
    let mut findings: Vec<Finding> = known.map(|noted| noted.finding.clone()).collect();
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
    /// What it saw, in words.
    pub fn says(&self) -> String {
        let shown = self.findings.iter().take(FINDINGS_SHOWN).map(said);
        let mut parts: Vec<String> = self.limits().map(str::to_owned).into_iter().chain(shown).collect();
        if let Some(more) = self.findings.len().checked_sub(FINDINGS_SHOWN).filter(|more| *more > 0) {
            let noun = if more == 1 { "finding" } else { "findings" };
            parts.push(format!("{more} more {noun}"));
        }
        if parts.is_empty() {
            return NOTHING_UNUSUAL.to_owned();
        }
        parts.join(PART)
    }

    /// Its first finding that bears on a family, else how well it saw. Models report each family under its name.
    fn foremost(&self, family: ThreatFamily) -> String {
        let about_another = |finding: &Finding| {
            ThreatFamily::ALL
                .iter()
                .any(|other| *other != family && finding.field == other.as_str())
        };
        let found = self.findings.iter().find(|finding| !about_another(finding)).map(said);
        found.unwrap_or_else(|| self.limits().unwrap_or(NOTHING_UNUSUAL).to_owned())
    }

    /// That it could not see, and why, as far as it knows.
    pub(super) fn unseen(&self) -> Option<String> {
        let limits = self.limits()?;
        let about_the_data = |finding: &&Finding| {
            !finding.code.is_about_the_container() && finding.code != FindingCode::ContainerLocated
        };
        let why = self.findings.iter().find(about_the_data).map(said);
        let says: Vec<String> = std::iter::once(limits.to_owned()).chain(why).collect();
        Some(format!(
            "{} ({}): {}",
            self.modality.instrument(),
            self.source,
            says.join(PART)
        ))
    }

    fn limits(&self) -> Option<&'static str> {
        match self.ability {
            Ability::Clear => None,
            Ability::Degraded => Some("saw only in part"),
            Ability::Shielded => Some("could not see"),
        }
    }
}

/// The device, or the modality where there is none.
pub(super) fn source_of(evidence: &Evidence) -> String {
    evidence
        .readings
        .as_ref()
        .map_or_else(|| evidence.modality.to_string(), |range| range.device.to_string())
}

fn said(finding: &Finding) -> String {
    let meaning = finding.code.meaning().trim_end_matches('.');
    if finding.detail.is_empty() {
        meaning.to_owned()
    } else {
        format!("{meaning} ({})", finding.detail)
    }
}

/// The whole in one sentence, or two.
pub(super) fn sentence(verdict: &Verdict, sums: &[Sum], views: &[View]) -> String {
    let outcome = match verdict.tier {
        Tier::Release => "Released",
        Tier::Review => "Held for an officer's review",
        Tier::Exam => "Held for an exam",
    };
    let decisive: Vec<&Reason> = verdict
        .reasons
        .iter()
        .filter(|reason| reason.tier() == verdict.tier)
        .collect();
    // Radiation comes first: it decides how the container may be approached.
    let nuclear = decisive.iter().find(|reason| {
        matches!(
            reason,
            Reason::Score {
                family: ThreatFamily::Nuclear,
                ..
            } | Reason::Found {
                code: FindingCode::GammaUnexplained | FindingCode::NeutronAlarm,
                ..
            }
        )
    });
    let why = nuclear.or(decisive.first()).map_or_else(
        || "no reason was recorded".to_owned(),
        |reason| plain(reason, sums, views),
    );
    let more = match decisive.len() {
        0 | 1 => String::new(),
        2 => " There is one more reason.".to_owned(),
        count => format!(" There are {} more reasons.", count - 1),
    };
    let nearest = sums.first().filter(|_| verdict.tier == Tier::Release).map(|sum| {
        let distance = i64::from(sum.review) - i64::from(sum.score);
        format!(
            " Nearest to a review is {}: {}, {} dB below where one begins.",
            threat(sum.family),
            chance(sum.probability_ppm),
            decibans(distance)
        )
    });
    let early = if verdict.stopped {
        format!(" Enough was known after sample {}.", verdict.at_sample)
    } else {
        String::new()
    };
    let mut findings = views.iter().flat_map(|view| &view.findings);
    let nuclide = findings
        .find(|finding| finding.code == FindingCode::NuclideFound)
        .map(said);
    let nuclide = nuclide
        .filter(|said| !why.contains(said))
        .map(|said| format!(" {said}."))
        .unwrap_or_default();
    format!("{outcome}: {why}.{nuclide}{more}{}{early}", nearest.unwrap_or_default())
}

fn plain(reason: &Reason, sums: &[Sum], views: &[View]) -> String {
    match reason {
        Reason::Score { family, .. } => {
            let Some(sum) = sums.iter().find(|sum| sum.family == *family) else {
                return super::describe(reason);
            };
            let strongest = sum
                .terms
                .iter()
                .zip(views)
                .filter(|(term, _)| term.adds > 0)
                .max_by_key(|(term, _)| term.adds);
            let mostly = strongest.map(|(term, view)| {
                format!(
                    ", mostly because of {}: {}",
                    term.modality.instrument(),
                    view.foremost(*family)
                )
            });
            format!(
                "{} cannot be ruled out, {}{}",
                threat(*family),
                chance(sum.probability_ppm),
                mostly.unwrap_or_default()
            )
        }
        Reason::Missing { modality, .. } => {
            format!("{} gave no evidence, and the policy requires it", modality.instrument())
        }
        Reason::NotSeen { modality, ability, .. } => format!(
            "{} {}, and the policy requires a clear look",
            modality.instrument(),
            match ability {
                Ability::Shielded => "could not see",
                Ability::Degraded | Ability::Clear => "saw only in part",
            }
        ),
        Reason::Stale { modality, age_s, .. } => format!(
            "what {} saw is {} s old, and the policy wants it fresher",
            modality.instrument(),
            age_s
        ),
        Reason::Found { code, .. } => {
            if let Some((why, _)) = super::waiting::of_finding(*code) {
                return why.to_owned();
            }
            let meaning = code.meaning().trim_end_matches('.');
            let found = |view: &&View| view.findings.iter().any(|finding| finding.code == *code);
            let by = views.iter().find(found);
            let by = by.map(|view| format!(", according to {}", view.modality.instrument()));
            format!("\"{meaning}\"{}", by.unwrap_or_default())
        }
        Reason::PassesExhausted { passes } => format!("{passes} passes broke off, and no more are tried"),
        Reason::NothingAgainst => "nothing speaks against it".to_owned(),
        Reason::Drifting { .. } => format!("{}, so people have to look", super::describe(reason)),
    }
}

/// Sources whose contribution alone makes the difference between a score and what lies below a threshold.
pub(super) fn decisive_sources(terms: &[Term], score: i32, threshold: i32) -> Vec<&'static str> {
    let over = i64::from(score) - i64::from(threshold);
    let mut names: Vec<&'static str> = terms
        .iter()
        .filter(|term| i64::from(term.adds) > over)
        .map(|term| term.modality.instrument())
        .collect();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::{Modality, Noted};
    use crate::id::{Digest, Timestamp};

    #[test]
    fn chances_are_such_as_people_can_picture() {
        assert_eq!(chance(0), "less than 1 in a million");
        assert_eq!(chance(10), "about 1 in 100,000");
        assert_eq!(chance(163_000), "about 1 in 6");
        assert_eq!(chance(500_000), "about 50 in 100");
        assert_eq!(chance(1_000_000), "about 99 in 100");
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!(grouped(7), "7");
        assert_eq!(grouped(1_000), "1,000");
        assert_eq!(grouped(1_234_567), "1,234,567");
    }

    #[test]
    fn what_is_about_the_container_comes_first_and_what_hid_it_explains_a_poor_look() {
        let incomplete = Finding::new(FindingCode::ElementMissing, "ions", "one sign only");
        let substance = Finding::new(FindingCode::SubstanceFound, "peak", "TNT");
        let findings = [incomplete, substance].map(|finding| Noted {
            sample: SampleNo(1),
            finding,
        });
        let evidence = Evidence {
            modality: Modality::Trace,
            readings: None,
            digest: Digest::of(b"swab"),
            interpreter: "test/1".to_owned(),
            captured_at: Timestamp::ZERO,
            findings: findings.into(),
            steps: Vec::new(),
        };
        let seen = view(&evidence, Ability::Degraded, SampleNo(1));
        assert_eq!(
            seen.foremost(ThreatFamily::Explosives),
            "The drift time of a peak matches a known substance (TNT)"
        );
        let missing = "An element required by the standard is missing (one sign only)";
        assert_eq!(
            seen.says(),
            format!(
                "saw only in part; {}; {missing}",
                seen.foremost(ThreatFamily::Explosives)
            )
        );
        assert_eq!(
            seen.unseen().unwrap(),
            format!("the trace detector (trace): saw only in part; {missing}")
        );
        assert_eq!(view(&evidence, Ability::Clear, SampleNo(1)).unseen(), None);
        assert_eq!(view(&evidence, Ability::Clear, SampleNo(0)).says(), NOTHING_UNUSUAL);
    }
}
