//! Why a container is released or held, in the reader's language, from the parts that the contract gives of it.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reason::Reason;

use crate::language::{Language, language, of_code, phrase, say};
use crate::selection::waits_for;
use crate::words::{chance, chart_name, decibels, family, source, span, stage};

/// The verdict in a sentence or two, and what a detector said about it smaller.
pub(crate) fn sentence(case: &pb::Inspection) -> Markup {
    let waits = waits_for(case);
    // A release that a hold or a selection has overtaken is no longer the verdict.
    let stands = |concluded: &&pb::Conclusion| waits.is_none() || concluded.tier() != pb::Tier::Release;
    let Some(concluded) = case.conclusion.as_ref().filter(stands) else {
        return html! { (waits.unwrap_or_else(|| say!("stands", stage = stage(case.stage())))) };
    };
    let outcome = match concluded.tier() {
        pb::Tier::Release => say!("verdict-release"),
        pb::Tier::Review => say!("verdict-review"),
        pb::Tier::Exam => say!("verdict-exam"),
        pb::Tier::Unspecified => String::new(),
    };
    let families = case
        .explanation
        .as_ref()
        .map_or(&[][..], |explained| &explained.families[..]);
    let decisive = decisive(concluded, families);
    let nearest = families.first().filter(|_| concluded.tier() == pb::Tier::Release);
    let said = match decisive.first().and_then(|first| first.reason.as_ref()) {
        Some(Reason::ScoreReached(score)) => {
            strongest(families, score.family()).and_then(|modality| foremost(case, modality))
        }
        Some(Reason::Found(code)) if code == "GAMMA_UNEXPLAINED" => foremost(case, pb::Modality::Radiation),
        _ => None,
    };
    html! {
        (outcome) " "
        @if let Some(first) = decisive.first() { (why(first, families)) }
        @if decisive.len() > 1 { " " (say!("more-reasons", count = decisive.len() - 1)) }
        @if let Some(sum) = nearest {
            " " (say!("nearest-to-review", family = family(sum.family()), chance = chance(sum.probability_ppm)))
        }
        @if let Some(said) = said { " " span.m.s { (said) } }
    }
}

/// With what a container is looked at again, or was, and why; empty if one look decides.
pub(crate) fn again(case: &pb::Inspection) -> String {
    let Some(look) = &case.second_look else {
        return String::new();
    };
    let unseen = look.reasons.first().and_then(|first| match &first.reason {
        Some(Reason::NotSeen(unseen)) => Some(unseen.modality()),
        Some(Reason::Missing(modality)) => pb::Modality::try_from(*modality).ok(),
        _ => None,
    });
    let why = match unseen {
        Some(modality) => say!("again-unseen", source = source(modality)),
        None => {
            let scores = look.scores.unwrap_or_default();
            let families = [
                (pb::ThreatFamily::Narcotics, scores.narcotics),
                (pb::ThreatFamily::Explosives, scores.explosives),
                (pb::ThreatFamily::Nuclear, scores.nuclear),
                (pb::ThreatFamily::Weapons, scores.weapons),
                (pb::ThreatFamily::People, scores.people),
                (pb::ThreatFamily::Undeclared, scores.undeclared),
            ];
            let likeliest = families.into_iter().max_by_key(|(_, score)| *score);
            let likeliest = likeliest.map_or(pb::ThreatFamily::Unspecified, |(found, _)| found);
            say!("again-doubtful", family = family(likeliest))
        }
    };
    match case.conclusion {
        Some(_) => say!("looked-again", source = source(look.with()), why = why),
        None => say!("look-again", source = source(look.with()), why = why),
    }
}

/// What alone leads to the tier that was concluded: the suspicion that is furthest beyond its threshold first.
fn decisive<'a>(concluded: &'a pb::Conclusion, families: &[pb::FamilyExplanation]) -> Vec<&'a pb::Reason> {
    let of_tier = concluded.reasons.iter().filter(|one| one.tier() == concluded.tier());
    let mut decisive: Vec<_> = of_tier.collect();
    let place = |family: i32| families.iter().position(|sum| sum.family == family);
    decisive.sort_by_key(|one| match &one.reason {
        Some(Reason::ScoreReached(score)) => place(score.family).unwrap_or(families.len()),
        _ => families.len(),
    });
    decisive
}

/// The first reason in few words, for a list.
pub(crate) fn because(case: &pb::WaitingCase) -> String {
    if let Some(waits) = case.inspection.as_ref().and_then(waits_for) {
        return waits;
    }
    let families = case.worst.as_slice();
    let concluded = case
        .inspection
        .as_ref()
        .and_then(|inspection| inspection.conclusion.as_ref());
    let Some(first) = concluded.and_then(|concluded| decisive(concluded, families).first().copied()) else {
        return String::new();
    };
    match &first.reason {
        Some(Reason::ScoreReached(score)) => {
            let suspicion = family(score.family());
            let likely = families.iter().find(|sum| sum.family == score.family);
            let likely = likely.map(|sum| chance(sum.probability_ppm)).unwrap_or_default();
            match strongest(families, score.family()) {
                Some(modality) => say!(
                    "because-of-source",
                    family = suspicion,
                    chance = likely,
                    source = source(modality)
                ),
                None => format!("{suspicion} {likely}"),
            }
        }
        _ => why(first, families),
    }
}

/// What says most for a suspicion.
fn strongest(families: &[pb::FamilyExplanation], family: pb::ThreatFamily) -> Option<pb::Modality> {
    let sum = families.iter().find(|sum| sum.family() == family)?;
    let most = sum.contributions.iter().max_by_key(|one| one.adds_milli_decibans)?;
    (most.adds_milli_decibans > 0).then(|| most.modality())
}

fn why(reason: &pb::Reason, families: &[pb::FamilyExplanation]) -> String {
    let seen = |modality: i32| source(pb::Modality::try_from(modality).unwrap_or_default());
    let Some(kind) = &reason.reason else {
        return String::new();
    };
    match kind {
        Reason::ScoreReached(score) => {
            let sum = families.iter().find(|sum| sum.family == score.family);
            let likely = sum.map(|sum| chance(sum.probability_ppm)).unwrap_or_default();
            say!("why-score", family = family(score.family()), chance = likely)
        }
        Reason::Missing(modality) => say!("why-missing", source = seen(*modality)),
        Reason::NotSeen(unseen) => match unseen.ability() {
            pb::Ability::Shielded => say!("why-not-seen", source = seen(unseen.modality)),
            _ => say!("why-seen-in-part", source = seen(unseen.modality)),
        },
        Reason::Stale(stale) => {
            let age = span(u64::from(stale.age_s) * 1000);
            say!("why-stale", source = seen(stale.modality), age = age)
        }
        Reason::Found(code) => of_code("finding", code, "").unwrap_or_else(|| reason.meaning.clone()),
        Reason::PassesExhausted(passes) => say!("why-passes", count = *passes),
        Reason::NothingAgainst(_) => say!("why-nothing-against"),
        Reason::Drifting(chart) => say!("why-drifting", chart = chart_name(chart)),
    }
}

/// A finding: what it means, and what exactly was found, which detectors and readers of documents say in English.
pub(crate) fn finding(finding: &pb::Finding) -> Markup {
    let meaning = of_code("finding", &finding.code, "");
    let english = (language() != Language::English).then_some("en");
    html! {
        @match meaning { Some(meaning) => (meaning), None => span lang=[english] { (finding.meaning) } }
        @if !finding.detail.is_empty() { " " span.m lang=[english] { (finding.detail) } }
    }
}

/// What a source found first of all about the container.
fn foremost(case: &pb::Inspection, modality: pb::Modality) -> Option<Markup> {
    let last = case.evidence.iter().rev().find(|one| one.modality() == modality)?;
    let mut about = last.findings.iter().filter_map(|noted| noted.finding.as_ref());
    let nuclide = about.clone().find(|one| one.code == "NUCLIDE_FOUND");
    let first = nuclide.or_else(|| about.find(|one| one.about_container))?;
    Some(phrase!(
        "source-says",
        source = source(modality),
        finding = finding(first)
    ))
}

/// What could not be seen, and why, as far as it is known.
pub(crate) fn unseen(case: &pb::Inspection) -> Vec<Markup> {
    let views = case.explanation.iter().flat_map(|explained| &explained.sources);
    let poor = views.filter_map(|view| {
        let how = match view.ability() {
            pb::Ability::Shielded => say!("could-not-see", source = source(view.modality())),
            pb::Ability::Degraded => say!("saw-in-part", source = source(view.modality())),
            _ => return None,
        };
        let evidence = case.evidence.iter().rev().find(|one| one.modality == view.modality);
        let findings = evidence.iter().flat_map(|one| &one.findings);
        let mut findings = findings.filter_map(|noted| noted.finding.as_ref());
        let why = findings.find(|one| !one.about_container && one.code != "CONTAINER_LOCATED");
        Some(html! { (how) @if let Some(why) = why { " " (finding(why)) } })
    });
    let reasons = case.conclusion.iter().flat_map(|concluded| &concluded.reasons);
    let missing = reasons.filter_map(|one| match one.reason {
        Some(Reason::Missing(modality)) => {
            let modality = pb::Modality::try_from(modality).unwrap_or_default();
            Some(html! { (say!("why-missing", source = source(modality))) })
        }
        _ => None,
    });
    poor.chain(missing).collect()
}

/// What would have led to another proposal.
pub(crate) fn would_change(case: &pb::Inspection) -> Vec<String> {
    let (Some(concluded), Some(explained)) = (&case.conclusion, &case.explanation) else {
        return Vec::new();
    };
    if concluded.tier() == pb::Tier::Release {
        let nearest = explained.families.iter().take(2);
        let more = nearest.map(|sum| {
            let missing = sum.review_milli_decibans.saturating_sub(sum.score_milli_decibans);
            say!(
                "change-more",
                family = family(sum.family()),
                decibels = decibels(missing, false),
                then = chance(sum.review_probability_ppm),
                now = chance(sum.probability_ppm)
            )
        });
        return more.collect();
    }
    let look = |modality: i32| {
        let modality = pb::Modality::try_from(modality).unwrap_or_default();
        say!("change-look", source = source(modality))
    };
    let changes = decisive(concluded, &explained.families)
        .into_iter()
        .filter_map(|reason| {
            Some(match reason.reason.as_ref()? {
                Reason::ScoreReached(score) => {
                    let sum = explained.families.iter().find(|sum| sum.family == score.family)?;
                    less(sum, score.threshold_milli_decibans)
                }
                Reason::Missing(modality) => look(*modality),
                Reason::NotSeen(unseen) => look(unseen.modality),
                Reason::Stale(stale) => look(stale.modality),
                Reason::Found(_) => say!("change-finding", finding = why(reason, &[])),
                Reason::PassesExhausted(_) => say!("change-pass"),
                Reason::Drifting(chart) => say!("change-drift", chart = chart_name(chart)),
                Reason::NothingAgainst(_) => return None,
            })
        });
    changes.collect()
}

/// How much less of a suspicion would not count, and which sources make that difference alone.
fn less(sum: &pb::FamilyExplanation, threshold: i32) -> String {
    let begins = match threshold == sum.exam_milli_decibans {
        true => sum.exam_probability_ppm,
        false => sum.review_probability_ppm,
    };
    let over = sum.score_milli_decibans.saturating_sub(threshold).saturating_add(1);
    let alone = sum.contributions.iter().filter(|one| one.adds_milli_decibans >= over);
    let alone: Vec<_> = alone.map(|one| source(one.modality())).collect();
    let less = say!(
        "change-less",
        family = family(sum.family()),
        decibels = decibels(over, false),
        begins = chance(begins)
    );
    match alone.is_empty() {
        true => less,
        false => format!("{less} {}", say!("change-without", sources = alone.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    fn held() -> pb::Inspection {
        let contribution = |modality: pb::Modality, adds| pb::Contribution {
            modality: modality.into(),
            adds_milli_decibans: adds,
            ..pb::Contribution::default()
        };
        let score = pb::reason::ScoreReached {
            family: pb::ThreatFamily::Narcotics.into(),
            score_milli_decibans: -6_000,
            threshold_milli_decibans: -12_000,
        };
        let exam = pb::Tier::Exam;
        let reason = |reason| pb::Reason {
            tier: exam.into(),
            reason: Some(reason),
            meaning: String::new(),
        };
        let found = |code: &str, about_container, detail: &str| pb::NotedFinding {
            finding: Some(pb::Finding {
                code: code.to_owned(),
                meaning: format!("{code}, in English."),
                detail: detail.to_owned(),
                about_container,
                ..pb::Finding::default()
            }),
            ..pb::NotedFinding::default()
        };
        pb::Inspection {
            conclusion: Some(pb::Conclusion {
                tier: exam.into(),
                reasons: vec![
                    reason(Reason::ScoreReached(score)),
                    reason(Reason::Missing(pb::Modality::Trace.into())),
                ],
                ..pb::Conclusion::default()
            }),
            explanation: Some(pb::Explanation {
                families: vec![pb::FamilyExplanation {
                    family: score.family,
                    probability_ppm: 210_000,
                    score_milli_decibans: score.score_milli_decibans,
                    exam_milli_decibans: score.threshold_milli_decibans,
                    review_milli_decibans: -13_000,
                    exam_probability_ppm: 50_000,
                    contributions: vec![
                        contribution(pb::Modality::Manifest, 1_000),
                        contribution(pb::Modality::Radiography, 9_000),
                    ],
                    ..pb::FamilyExplanation::default()
                }],
                sources: vec![pb::SourceView {
                    modality: pb::Modality::Radiography.into(),
                    ability: pb::Ability::Degraded.into(),
                    ..pb::SourceView::default()
                }],
                ..pb::Explanation::default()
            }),
            evidence: vec![pb::Evidence {
                modality: pb::Modality::Radiography.into(),
                findings: vec![
                    found("NOT_PENETRATED", false, "3 %"),
                    found("DENSITY_ANOMALY", true, "<b>denser</b>"),
                ],
                ..pb::Evidence::default()
            }],
            ..pb::Inspection::default()
        }
    }

    #[test]
    fn a_verdict_says_what_is_suspected_and_what_a_detector_found() {
        let case = held();
        let told = sentence(&case).into_string();
        for part in [
            "Held for an exam.",
            "Narcotics",
            "about 21 in 100",
            "one more reason",
            "&lt;b&gt;",
        ] {
            assert!(told.contains(part), "{part}: {told}");
        }
        let unseen: Vec<_> = unseen(&case).into_iter().map(Markup::into_string).collect();
        assert!(
            unseen[0].contains("NOT_PENETRATED, in English.") && unseen[1].contains("Trace"),
            "{unseen:?}"
        );
        let changes = would_change(&case);
        assert!(
            changes[0].contains("6.0 dB less") && changes[0].contains("X-ray image"),
            "{changes:?}"
        );
        assert!(!changes[0].contains("Declaration"), "{changes:?}");
    }

    #[test]
    fn in_another_language_only_what_detectors_wrote_is_in_english() {
        let told = in_german(|| sentence(&held())).into_string();
        assert!(told.contains("Rauschgift") && told.contains("lang=\"en\""), "{told}");
        assert!(!told.contains("in English."), "{told}");
    }
}
