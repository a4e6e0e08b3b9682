//! Renders the score breakdown: a waterfall chart per threat family on a common scale, all reasons, and the limitations
//! of the evidence.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reason::Reason;

use crate::formatting::{
    family_display_name, format_decibans, format_probability, modality_label, source_display_name, tier_badge,
};
use crate::language::{say, translate_code};
use crate::verdict::{finding, reason_sentence};

/// The lower end of the scale that all charts share, in decibans (10 × log10 of the odds of a threat).
const SCALE_MIN: f64 = -44.0;
/// The upper end of the scale, in decibans.
const SCALE_MAX: f64 = 20.0;
/// Smaller contributions are not mentioned next to their source.
const MIN_NOTABLE_MILLI_DECIBANS: i32 = 1_000;

/// From this weight of evidence, all marks of an image matter. Of 47 real loads that were released, none reached it.
const ALL_MARKS_MILLI_DECIBANS: i32 = 6_000;
/// From this weight, which doubles the odds, its first mark matters.
const FIRST_MARK_MILLI_DECIBANS: i32 = 3_000;

/// Returns a score's position on the scale, in percent.
fn scale_position(milli_decibans: i32) -> f64 {
    ((f64::from(milli_decibans) / 1000.0 - SCALE_MIN) / (SCALE_MAX - SCALE_MIN) * 100.0).clamp(0.0, 100.0)
}

fn svg_x(milli_decibans: i32) -> String {
    format!("{:.2}%", scale_position(milli_decibans))
}

fn family_label(scores: &pb::FamilyExplanation) -> String {
    family_display_name(scores.family(), &scores.custom_family)
}

/// Returns the verdict that the case's headline and explanation describe. This is normally the case's conclusion. If
/// they describe one of its scans instead, the node marks that scan as `leading`.
pub(crate) fn explained_verdict(case: &pb::Inspection) -> Option<&pb::Conclusion> {
    let scan = case.scans.iter().find(|scan| scan.leading);
    scan.map_or(&case.conclusion, |scan| &scan.verdict).as_ref()
}

/// Returns the explanation for the threat family that `reason` refers to.
fn explanation_for<'a>(case: &'a pb::Inspection, reason: &pb::Reason) -> Option<&'a pb::FamilyExplanation> {
    let Some(Reason::ScoreReached(score)) = &reason.reason else {
        return None;
    };
    let mut explanations = case.explanation.as_ref()?.families.iter();
    explanations.find(|scores| scores.family == score.family && scores.custom_family == reason.custom_family)
}

/// Returns the explanation for the threat family in the headline.
pub(crate) fn headline_family(case: &pb::Inspection) -> Option<&pb::FamilyExplanation> {
    explanation_for(case, case.headline.as_ref()?.cause.as_ref()?)
}

fn is_from(term: &pb::Contribution, evidence: &pb::Evidence) -> bool {
    let device = evidence.readings.as_ref().map(|range| &range.device);
    (term.modality, &term.sensor_kind) == (evidence.modality, &evidence.sensor_kind)
        && device.is_none_or(|device| *device == term.source)
}

/// Returns whether `evidence` raised a score that reached a threshold, or has a finding that stops the container. If no
/// score reached a threshold, raising any score counts. Returns true if the answer cannot be determined.
pub(crate) fn contributed_to_verdict(case: &pb::Inspection, evidence: &pb::Evidence) -> bool {
    let (Some(explanation), Some(verdict)) = (&case.explanation, explained_verdict(case)) else {
        return true;
    };
    let is_flagged = |scores: &pb::FamilyExplanation| tier_reached(scores) != pb::Tier::Release;
    let any_flagged = explanation.families.iter().any(is_flagged);
    let counted = explanation
        .families
        .iter()
        .filter(|scores| !any_flagged || is_flagged(scores));
    let mut terms = counted.flat_map(|scores| &scores.contributions);
    let has_finding = |code: &String| {
        evidence
            .findings
            .iter()
            .any(|item| item.finding.as_ref().is_some_and(|item| item.code == *code))
    };
    let mut reasons = verdict.reasons.iter();
    let is_scored = explanation
        .families
        .iter()
        .flat_map(|scores| &scores.contributions)
        .any(|term| is_from(term, evidence));
    !is_scored
        || terms.any(|term| is_from(term, evidence) && term.adds_milli_decibans > 0)
        || reasons.any(|item| matches!(&item.reason, Some(Reason::Found(code)) if has_finding(code)))
}

/// Returns how many of the detector's marks on `image` are shown by default: none if the verdict on it is a release
/// that nothing has overtaken, and all if it added to a score that stops the container. Otherwise its own weight
/// decides, as it does for an image analyst, who is not told the verdict.
pub(crate) fn notable_mark_count(case: &pb::Inspection, image: &pb::Evidence) -> usize {
    let is_image = |index: &u32| case.evidence.get(*index as usize).is_some_and(|item| item == image);
    let verdict = explained_verdict(case).filter(|verdict| verdict.evidence.iter().any(is_image));
    let is_score = |reason: &pb::Reason| matches!(reason.reason, Some(Reason::ScoreReached(_)));
    let weights = image.total.as_ref().and_then(|step| step.weights.as_ref());
    let weight = weights.and_then(|of| {
        [
            of.narcotics,
            of.explosives,
            of.nuclear,
            of.weapons,
            of.people,
            of.undeclared,
        ]
        .into_iter()
        .max()
    });
    let mut reviews = case.image_reviews.iter();
    let is_in_doubt = matches!(
        case.stage(),
        pb::Stage::UnderReview | pb::Stage::Held | pb::Stage::Seized
    ) || reviews.any(|review| review.outcome() == pb::ImageVerdict::Suspicious);
    match (verdict, weight) {
        (Some(verdict), _) if verdict.tier() == pb::Tier::Release && !is_in_doubt => 0,
        (Some(verdict), _) if verdict.reasons.iter().any(is_score) && contributed_to_verdict(case, image) => usize::MAX,
        (_, None | Some(ALL_MARKS_MILLI_DECIBANS..)) => usize::MAX,
        (_, Some(weight)) => usize::from(weight >= FIRST_MARK_MILLI_DECIBANS),
    }
}

/// Renders the number of marked regions. "No anomalies" is shown only if the image covers the whole load.
pub(crate) fn anomaly_count_label(case: &pb::Inspection, image: &pb::Evidence, count: usize) -> Markup {
    let unreadable = case
        .image_reviews
        .iter()
        .filter(|item| item.outcome() == pb::ImageVerdict::Unreadable);
    let mut unreadable = unreadable
        .flat_map(|item| &item.evidence)
        .filter_map(|index| case.evidence.get(*index as usize));
    // `Shielded` means that the load could not be seen at all, and `Degraded` that it was seen only in part.
    let visibility = match unreadable.any(|item| item.digest == image.digest) {
        true => pb::Ability::Shielded,
        false => image.total.as_ref().map(pb::EvidenceStep::ability).unwrap_or_default(),
    };
    html! {
        @match (visibility, count) {
            (pb::Ability::Shielded, 0) => b.tag.warn { (say!("load-unseen")) },
            (pb::Ability::Degraded, 0) => b.tag { (say!("load-partly-seen")) },
            _ => span.s.m { (say!("anomalies", count = count)) },
        }
    }
}

/// Renders whether `evidence` raises or lowers the headline family's score, and whether it was inconclusive or not
/// scored.
pub(crate) fn contribution_label(case: &pb::Inspection, evidence: &pb::Evidence) -> Markup {
    let headline_scores = headline_family(case);
    let Some(scores) = headline_scores.or_else(|| case.explanation.as_ref()?.families.first()) else {
        return Markup::default();
    };
    let Some(term) = scores.contributions.iter().find(|term| is_from(term, evidence)) else {
        return html! { b.s { (say!("not-weighed")) } };
    };
    html! {
        span.s.m {
            @let cause = limitation_cause(evidence).map(|limitation| translate_code("finding", &limitation.code, "").unwrap_or_else(|| limitation.meaning.clone()));
            @match term.ability() {
                pb::Ability::Shielded => { b { (say!("source-inconclusive")) } " " (cause.unwrap_or_default()) " " },
                pb::Ability::Degraded => { b { (say!("source-incomplete")) } " " (cause.unwrap_or_default()) " " },
                _ => {}
            }
            @if headline_scores.is_some() {
                @match term.adds_milli_decibans {
                    MIN_NOTABLE_MILLI_DECIBANS.. => (say!("source-raises", family = family_label(scores))),
                    delta if delta <= -MIN_NOTABLE_MILLI_DECIBANS => (say!("source-lowers", family = family_label(scores))),
                    _ => {}
                }
            }
        }
    }
}

/// Renders the conclusion's score breakdown, collapsed unless `open` is set.
pub(crate) fn breakdown(case: &pb::Inspection, open: bool) -> Markup {
    let (Some(verdict), Some(explanation)) = (explained_verdict(case), &case.explanation) else {
        return Markup::default();
    };
    let expanded = headline_family(case).or(explanation.families.first());
    let limitations = evidence_limitations(case, explanation);
    html! {
        @if let Some(caveat) = simulation_caveat(case) { p.s.m { (caveat) } }
        details.rule.fold #why open[open] {
            summary { h2 { (say!("score-breakdown")) } span.s.m { (say!("ten-decibels-mean")) } }
            div.two {
                div { @for item in &explanation.families { (waterfall(item, Some(item) == expanded)) } }
                div {
                    h3 { (say!("all-reasons")) }
                    ul.notes.s { @for item in &verdict.reasons { li { (tier_badge(item.tier())) br; (reason(case, item)) } } }
                    // `with` is the kind of sensor used for the rescan.
                    @if let Some(rescan) = &case.second_look { p.s { (say!("rescan", source = modality_label(rescan.with()))) } }
                    @if !limitations.is_empty() {
                        h3.gap { (say!("what-was-unseen")) }
                        ul.notes.s { @for item in &limitations { li { (item) } } }
                    }
                }
            }
        }
    }
}

fn simulation_caveat(case: &pb::Inspection) -> Option<String> {
    let simulated_image_model = case
        .simulated_models()
        .any(|modality| modality != pb::Modality::Manifest);
    let simulated_manifest_model = case
        .simulated_models()
        .any(|modality| modality == pb::Modality::Manifest);
    match (simulated_image_model, simulated_manifest_model) {
        (true, true) => Some(say!("simulated-models")),
        (true, false) => Some(say!("simulated-image-model")),
        (false, true) => Some(say!("simulated-declaration-model")),
        (false, false) => None,
    }
}

/// Describes a reason. For a score, also lists the decisive sources: removing any one would put the score below its
/// threshold.
fn reason(case: &pb::Inspection, reason: &pb::Reason) -> String {
    let (Some(scores), Some(Reason::ScoreReached(score))) = (explanation_for(case, reason), &reason.reason) else {
        // A user who may not see the checks gets a headline without a cause instead.
        let is_incomplete = case.checks.iter().any(|check| check.state == "not_made")
            || case.headline.as_ref().is_some_and(|headline| headline.cause.is_none());
        return match reason.reason {
            Some(Reason::NothingAgainst(_)) if is_incomplete => say!("why-nothing-measured"),
            _ => reason_sentence(reason, None),
        };
    };
    let margin = scores
        .score_milli_decibans
        .saturating_sub(score.threshold_milli_decibans);
    let decisive = scores
        .contributions
        .iter()
        .filter(|term| term.adds_milli_decibans > margin);
    let decisive: Vec<_> = decisive
        .map(|term| source_display_name(term.modality(), &term.sensor_kind))
        .collect();
    let summary = say!(
        "past-threshold",
        family = family_label(scores),
        chance = format_probability(scores.probability_ppm),
        decibels = format_decibans(margin, false)
    );
    match decisive.is_empty() {
        true => summary,
        false => format!("{summary} {}", say!("decisive-evidence", sources = decisive.join(", "))),
    }
}

/// Lists the inconclusive or incomplete sources, with the cause if a finding gives one.
fn evidence_limitations(case: &pb::Inspection, explanation: &pb::Explanation) -> Vec<Markup> {
    let describe_limitation = |view: &pb::SourceView| {
        let source = source_display_name(view.modality(), &view.sensor_kind);
        let description = match view.ability() {
            pb::Ability::Shielded if view.modality() == pb::Modality::Custom => say!("gave-no-result", source = source),
            pb::Ability::Shielded => say!("could-not-see", source = source),
            pb::Ability::Degraded => say!("saw-in-part", source = source),
            _ => return None,
        };
        let matches_view =
            |evidence: &&pb::Evidence| evidence.modality == view.modality && evidence.sensor_kind == view.sensor_kind;
        let cause = case.evidence.iter().rfind(matches_view).and_then(limitation_cause);
        Some(html! { (description) @if let Some(cause) = cause { " " (finding(cause)) } })
    };
    explanation.sources.iter().filter_map(describe_limitation).collect()
}

/// Returns the finding that explains why a source was inconclusive or incomplete.
fn limitation_cause(evidence: &pb::Evidence) -> Option<&pb::Finding> {
    let mut findings = evidence.findings.iter().filter_map(|noted| noted.finding.as_ref());
    let routine = ["CONTAINER_LOCATED", "LOAD_SIGNATURE"];
    let is_limitation = |item: &&pb::Finding| !item.about_container && !routine.contains(&item.code.as_str());
    findings
        .clone()
        .find(|item| item.code == "NOT_PENETRATED")
        .or_else(|| findings.find(is_limitation))
}

fn tier_reached(scores: &pb::FamilyExplanation) -> pb::Tier {
    match scores.score_milli_decibans {
        score if score >= scores.exam_milli_decibans => pb::Tier::Exam,
        score if score >= scores.review_milli_decibans => pb::Tier::Review,
        _ => pb::Tier::Release,
    }
}

fn waterfall(scores: &pb::FamilyExplanation, open: bool) -> Markup {
    let tier_reached = tier_reached(scores);
    let dot_class = if tier_reached == pb::Tier::Release { "f1" } else { "fx" };
    let neutral_sources: Vec<_> = scores
        .contributions
        .iter()
        .filter(|term| term.adds_milli_decibans == 0)
        .map(|term| source_display_name(term.modality(), &term.sensor_kind))
        .collect();
    // Contributions that raise the score come first, those that lower it last.
    let mut terms: Vec<_> = scores
        .contributions
        .iter()
        .filter(|term| term.adds_milli_decibans != 0)
        .collect();
    terms.sort_by_key(|term| -term.adds_milli_decibans);
    let mut running_total = scores.prior_milli_decibans;
    let steps: Vec<_> = terms
        .iter()
        .map(|term| {
            let before = running_total;
            running_total += term.adds_milli_decibans;
            (
                source_display_name(term.modality(), &term.sensor_kind),
                term.adds_milli_decibans,
                before,
                running_total,
            )
        })
        .collect();
    // Positive if the score is above the examination threshold.
    let gap = scores.score_milli_decibans - scores.exam_milli_decibans;
    html! {
        details.fam open[open] {
            summary {
                span { (family_label(scores)) }
                span.r.s.m.nw { (format_decibans(scores.score_milli_decibans, true)) "\u{2002}" }
                span.vh { (tier_badge(tier_reached)) ", " (format_probability(scores.probability_ppm)) }
                svg height="28" aria-hidden="true" {
                    line class="k0" x1="0" x2="100%" y1="14" y2="14" {}
                    line class="k3" x1=(svg_x(scores.review_milli_decibans)) x2=(svg_x(scores.review_milli_decibans)) y1="7" y2="21" {}
                    line class="k1" x1=(svg_x(scores.exam_milli_decibans)) x2=(svg_x(scores.exam_milli_decibans)) y1="7" y2="21" {}
                    circle class=(dot_class) cx=(svg_x(scores.score_milli_decibans)) cy="14" r="5" {}
                }
            }
            table.sum {
                tr.ax {
                    th scope="row" { span.vh { (say!("thresholds")) } }
                    td.r.s.m { (say!("score-unit")) }
                    td.t {
                        svg height="30" {
                            @if scores.review_milli_decibans != scores.exam_milli_decibans {
                                text x=(svg_x(scores.review_milli_decibans)) dx="-6" y="12" text-anchor="end" { (say!("review-from", decibels = format_decibans(scores.review_milli_decibans, false))) }
                            }
                            text class="i" x=(svg_x(scores.exam_milli_decibans)) dx="6" y="12" { (say!("exam-begins", decibels = format_decibans(scores.exam_milli_decibans, false))) }
                            (threshold_lines(scores, 17))
                        }
                    }
                }
                tr {
                    th scope="row" { (say!("before-anything")) }
                    td.r { (format_decibans(scores.prior_milli_decibans, true)) }
                    td.t { svg height="24" { (threshold_lines(scores, 0)) rect class="f2" x="0" y="9" width=(svg_x(scores.prior_milli_decibans)) height="6" {} } }
                }
                @for (source, delta, before, after) in &steps {
                    tr {
                        th scope="row" { (source) }
                        td.r { (format_decibans(*delta, true)) }
                        td.t {
                            svg height="24" {
                                (threshold_lines(scores, 0))
                                line class="k1" x1=(svg_x(*before)) x2=(svg_x(*before)) y1="0" y2="8" {}
                                rect class=(if *delta > 0 { "f3" } else { "f2" }) x=(svg_x(*before.min(after))) y="8"
                                    width=(format!("{:.2}%", (scale_position(*after) - scale_position(*before)).abs())) height="8" {}
                                line class="k1" x1=(svg_x(*after)) x2=(svg_x(*after)) y1="16" y2="24" {}
                            }
                        }
                    }
                }
                tr.eq {
                    th scope="row" { (say!("sum")) }
                    td.r { (format_decibans(scores.score_milli_decibans, true)) }
                    td.t {
                        svg height="24" {
                            (threshold_lines(scores, 0))
                            @let (from, to) = (scale_position(scores.exam_milli_decibans.min(scores.score_milli_decibans)), scale_position(scores.exam_milli_decibans.max(scores.score_milli_decibans)));
                            rect class=(if gap >= 0 { "fx" } else { "f0" }) x=(format!("{from:.2}%")) y="4" width=(format!("{:.2}%", to - from)) height="16" {}
                            // The label goes inside the bar if it fits, else on the side that has room.
                            @let (class, x, anchor, gap_px) = match (to - from > 36.0, to < 64.0) {
                                (true, _) => (if gap >= 0 { "on" } else { "i" }, from, "start", 6),
                                (false, true) => ("i", to, "start", 6),
                                (false, false) => ("i", from, "end", -6),
                            };
                            text class=(class) x=(format!("{x:.2}%")) dx=(gap_px) y="16" text-anchor=(anchor) {
                                @if gap >= 0 { (say!("past-exam", decibels = format_decibans(gap, false))) }
                                @else { (say!("below-exam", decibels = format_decibans(-gap, false))) }
                            }
                        }
                    }
                }
            }
            @if !neutral_sources.is_empty() { p.s.m { (say!("nothing-from", sources = neutral_sources.join(", "))) } }
        }
    }
}

/// Draws the review and examination thresholds as vertical lines through a row.
fn threshold_lines(scores: &pb::FamilyExplanation, top: u32) -> Markup {
    let exam_class = if tier_reached(scores) == pb::Tier::Exam {
        "kx"
    } else {
        "k1"
    };
    html! {
        line class="k3" x1=(svg_x(scores.review_milli_decibans)) x2=(svg_x(scores.review_milli_decibans)) y1=(top) y2="100%" {}
        line class=(exam_class) x1=(svg_x(scores.exam_milli_decibans)) x2=(svg_x(scores.exam_milli_decibans)) y1=(top)
            y2="100%" {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_add_up_to_the_score() {
        let term = |modality: pb::Modality, delta| pb::Contribution {
            modality: modality.into(),
            adds_milli_decibans: delta,
            ..pb::Contribution::default()
        };
        let scores = pb::FamilyExplanation {
            family: pb::ThreatFamily::Narcotics.into(),
            prior_milli_decibans: -20_000,
            contributions: vec![
                term(pb::Modality::Trace, -2_000),
                term(pb::Modality::Radiography, 30_000),
                term(pb::Modality::Nqr, 0),
            ],
            score_milli_decibans: 8_000,
            review_milli_decibans: -13_000,
            exam_milli_decibans: -12_000,
            ..pb::FamilyExplanation::default()
        };
        let rendered = waterfall(&scores, true).into_string();
        let offset_of = |text: &str| rendered.find(text).unwrap_or_else(|| panic!("{text}: {rendered}"));
        assert!(offset_of("+30.0") < offset_of("−2.0") && offset_of("−2.0") < offset_of("20.0 points above"));
        // The last step ends at the total score.
        assert!(rendered.contains(&format!("x1=\"{}\" x2=\"{}\" y1=\"16\"", svg_x(8_000), svg_x(8_000))));
        assert!(rendered.contains("No contribution: NQR coil"));
    }

    #[test]
    fn evidence_after_early_stop_is_labelled_as_not_scored() {
        let case = pb::Inspection {
            explanation: Some(pb::Explanation {
                families: vec![pb::FamilyExplanation::default()],
                ..pb::Explanation::default()
            }),
            ..pb::Inspection::default()
        };
        assert!(
            contribution_label(&case, &pb::Evidence::default())
                .into_string()
                .contains("Not included in the score")
        );
    }

    #[test]
    fn no_anomalies_label_requires_a_fully_visible_load() {
        use pb::Ability::{Clear, Degraded, Shielded};
        for (ability, expected) in [
            (Clear, ">No anomalies<"),
            (Degraded, ">Load seen only in part<"),
            (Shielded, ">Load not seen<"),
        ] {
            let total = pb::EvidenceStep {
                ability: ability.into(),
                ..Default::default()
            };
            let image = pb::Evidence {
                total: Some(total),
                ..Default::default()
            };
            assert!(
                anomaly_count_label(&pb::Inspection::default(), &image, 0)
                    .into_string()
                    .contains(expected),
                "{expected}"
            );
        }
    }
}
