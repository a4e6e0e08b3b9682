//! Encodes inspections for API clients, hiding details that the audience may not see.

mod checks;
mod gate;
mod headline;
pub(crate) mod image_reviews;
pub(crate) mod reports;
pub(crate) mod scans;

use std::collections::BTreeSet;

use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::explanation::{
    Explanation, Headline, ScoreBreakdown, ScoreTerm, describe_rescan, explain, explain_verdict,
};
use portcullis_domain::finding::{Exercise, Finding, FindingCode};
use portcullis_domain::fusion::{Reason, Verdict, applicable_requirements};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, EntryNo, PassNo, Timestamp};
use portcullis_domain::inspection::{Adjudication, Conclusion, Inspection, Stage};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::rescan::GrantedRescan;
use portcullis_domain::ruling::Awaited;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::air::{encode_air, encode_gases};
use crate::announcement::{encode_digest, encode_exercise, encode_manifest};
use crate::audience::Audience;
use crate::model::modalities_with_simulated_models;
use crate::selection::{encode_channel, encode_examination_result, encode_sensors};
use crate::visit::encode_visit;
use crate::vocabulary::{
    encode_ability, encode_custom_family, encode_family, encode_finding, encode_modality, encode_ruling,
    encode_sensor_kind, encode_stage, encode_tier, encode_weights,
};

pub use checks::add_offline_checks;
pub use headline::encode_headline;
pub(crate) use headline::encode_status_headline;
pub use image_reviews::encode_image_review;

/// The level of detail at which an inspection is returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InspectionView {
    /// Omits the manifest, evidence and explanation.
    Basic,
    /// Includes all details.
    Full,
}

/// Decodes the requested view. Returns `fallback` if the value is unspecified or unknown.
pub fn decode_view(view: i32, fallback: InspectionView) -> InspectionView {
    match pb::InspectionView::try_from(view) {
        Ok(pb::InspectionView::Basic) => InspectionView::Basic,
        Ok(pb::InspectionView::Full) => InspectionView::Full,
        Ok(pb::InspectionView::Unspecified) | Err(_) => fallback,
    }
}

/// Encodes an inspection for the least privileged audience. See [`encode_inspection_for`].
pub fn encode_inspection(
    inspection: &Inspection,
    policy: Option<&Policy>,
    view: InspectionView,
    now: Timestamp,
) -> pb::Inspection {
    encode_inspection_for(Audience::default(), inspection, policy, view, now)
}

/// Like [`encode_inspection_for`], with the policy and the release gate (the unmet conditions for release) looked up in
/// the ledger.
pub fn encode_with_policy(
    ledger: &Ledger,
    now: Timestamp,
    case: &Inspection,
    view: InspectionView,
    audience: Audience,
) -> pb::Inspection {
    let policy = match case.explained_policy() {
        Some(digest) => ledger.policy_by_digest(digest),
        None => ledger.policy().map(|(_, active)| active),
    };
    let air_policy = ledger
        .policy()
        .filter(|_| view == InspectionView::Full && audience == Audience::Customs);
    let mut encoded = pb::Inspection {
        air: air_policy.map(|(_, active)| encode_air(case, active, now)),
        release_gate: gate::encode_gate(audience, &ledger.release_blockers(case)),
        may_leave: Some(ledger.may_leave(case)),
        observe_only: view == InspectionView::Full && audience == Audience::Customs && ledger.only_observes_stop(case),
        instruction: ledger
            .instruction(case, now)
            .map(crate::instruction::encode_instruction),
        ..encode_inspection_for(
            audience,
            &ledger.inspection_for_clients(case),
            policy.map(AsRef::as_ref),
            view,
            now,
        )
    };
    if !encoded.evidence.is_empty() {
        let simulated = ledger.models().filter(|(_, model)| model.is_simulated());
        let simulated = Vec::from_iter(simulated.map(|(digest, _)| *digest));
        encoded.simulated_models =
            modalities_with_simulated_models(&encoded.evidence, policy.map(AsRef::as_ref), &simulated);
    }
    if let Some(headline) = encoded
        .headline
        .as_mut()
        .filter(|_| ledger.is_blocked_by_freeze(case.stage))
    {
        let reason = Blocker::Frozen.description().to_owned();
        *headline = pb::Headline {
            status: headline.status,
            sentence: reason.clone(),
            reason,
            ..Default::default()
        };
    }
    encoded
}

/// Encodes an inspection as of `now`. `policy` is the policy used for its conclusion, or else the active policy. If
/// `policy` is `None`, the explanation and the required sensors are omitted.
pub fn encode_inspection_for(
    audience: Audience,
    inspection: &Inspection,
    policy: Option<&Policy>,
    view: InspectionView,
    now: Timestamp,
) -> pb::Inspection {
    let full = view == InspectionView::Full;
    // A terminal system must not act on the recommendation of an observe-only lane.
    let show_conclusion = audience == Audience::Customs || !inspection.rollout.observed;
    let exercise = encode_visible_exercise(inspection);
    let explanation = policy
        .filter(|_| full && show_conclusion)
        .and_then(|policy| explain(policy, inspection));
    let visit_checks = if full {
        inspection.checks_under(policy)
    } else {
        Vec::new()
    };
    let required = policy
        .into_iter()
        .flat_map(|policy| required_sensors(inspection, policy));
    let (custom, built_in): (BTreeSet<_>, BTreeSet<_>) = required.partition(|item| item.custom_name().is_some());
    let is_visible = |finding: &&Finding| match finding.code {
        FindingCode::HiddenInExercise => false,
        _ if finding.is_for_customs_only() => audience == Audience::Customs,
        FindingCode::Simulated => exercise.is_some(),
        _ => true,
    };
    pb::Inspection {
        number: inspection.no.0,
        version: inspection.version.0,
        equipment_id: inspection.equipment.to_string(),
        terminal: inspection.terminal.to_string(),
        source: inspection.source.to_string(),
        other_sources: inspection.other_sources.iter().map(ToString::to_string).collect(),
        announced_at_ms: inspection.announced_at.0,
        ready_at_ms: inspection.ready_at.0,
        due_at_ms: inspection.due_at.map(|at| at.0),
        priority: u32::from(inspection.priority),
        call_up_from_ms: inspection.call_up_window().map(|window| window.from.0),
        call_up_until_ms: inspection.call_up_window().map(|window| window.until.0),
        missed_call_ups: crate::terminal::pending_missed_call_ups(inspection),
        manifest: full.then(|| encode_manifest(&inspection.manifest, false)),
        findings: inspection
            .findings
            .iter()
            .filter(is_visible)
            .map(encode_finding)
            .collect(),
        stage: encode_stage(inspection.stage) as i32,
        lane: inspection.stage.lane().map(|lane| lane.0),
        passes: inspection.passes.0,
        pass_complete: inspection.pass_complete,
        evidence: if full {
            let pieces = inspection.evidence.iter();
            pieces
                .map(|item| encode_evidence(&item.evidence, item.entry, item.pass, item.at))
                .collect()
        } else {
            Vec::new()
        },
        conclusion: inspection
            .conclusion
            .as_deref()
            .filter(|_| show_conclusion)
            .map(encode_conclusion),
        adjudications: (0..inspection.adjudications.len())
            .map(|index| encode_adjudication_for(inspection, index, audience))
            .collect(),
        departed_at_ms: inspection.departed_at.map(|at| at.0),
        headline: full.then(|| encode_headline(audience, inspection, explanation.as_ref())),
        explanation: explanation.as_ref().map(|explanation| {
            let tier = inspection
                .conclusion
                .as_ref()
                .map_or(Tier::Release, |conclusion| conclusion.verdict.tier);
            let qualified = checks::qualified_headline(audience, tier, &explanation.cause, &visit_checks);
            pb::Explanation {
                sentence: qualified.map_or_else(|| explanation.sentence.clone(), |headline| headline.sentence()),
                ..encode_explanation(explanation)
            }
        }),
        declarations: inspection
            .declarations
            .iter()
            .filter(|_| full)
            .map(|declaration| encode_manifest(declaration, false))
            .collect(),
        // The number of the last command that changed anything relevant to a decision.
        facts: inspection.facts_version().0,
        reservation: inspection.active_reservation(now).map(|item| pb::Reservation {
            by: item.by.to_string(),
            ends_at_ms: item.ends.0,
        }),
        awaited: inspection.pending_ruling(now).map(encode_pending_ruling),
        exercise,
        second_look: inspection.second_look.as_ref().map(encode_rescan),
        channel: inspection
            .targeting
            .channel()
            .map_or(0, |channel| encode_channel(channel).into()),
        required_sensor_kinds: custom.into_iter().map(encode_sensor_kind).collect(),
        required_sensors: encode_sensors(built_in),
        on_hold: inspection.targeting.hold.is_some() || !inspection.visit.stops.is_empty(),
        examination: encode_examination_result(inspection, audience).into(),
        release_gate: Vec::new(),
        checks: visit_checks
            .iter()
            .filter(|_| audience == Audience::Customs)
            .map(checks::encode_check)
            .collect(),
        scanned_at_ms: scans::latest_image_time(inspection).map(|at| at.0),
        observe_only: false,
        air: None,
        simulated_models: Vec::new(),
        instruction: None,
        // Only the ledger can determine whether a release is still valid.
        may_leave: (inspection.stage != Stage::Released).then_some(false),
        reports: match full && audience == Audience::Customs {
            true => reports::encode_reports(inspection),
            false => Vec::new(),
        },
        image_reviews: (inspection.image_reviews.iter())
            .filter(|_| full && audience == Audience::Customs)
            .map(|review| encode_image_review(inspection, review))
            .collect(),
        visit: encode_visit(audience, inspection, full),
        proposed_tier: inspection
            .proposed_tier()
            .map(|tier| {
                if audience.could_infer_verdict(inspection) {
                    tier.max(Tier::Review)
                } else {
                    tier
                }
            })
            .filter(|_| show_conclusion)
            .map_or(0, |tier| encode_tier(tier).into()),
        scans: if full {
            scans::encode_scans(inspection)
        } else {
            Vec::new()
        },
    }
}

fn required_sensors(inspection: &Inspection, policy: &Policy) -> Vec<Modality> {
    if inspection.targeting.selection.is_none() {
        return Vec::new();
    }
    let policy = inspection.policy_for(policy);
    let required = applicable_requirements(&policy, &inspection.manifest).map(|requirement| requirement.modality);
    required.filter(|modality| modality.is_measured()).collect()
}

/// Encodes an adjudication for `audience`. Only customs may see why a seizure was reversed.
fn encode_adjudication_for(inspection: &Inspection, index: usize, audience: Audience) -> pb::Adjudication {
    let mut encoded = encode_adjudication(&inspection.adjudications[index]);
    if audience != Audience::Customs && inspection.is_seizure_reversal(index) {
        "seizure reversed".clone_into(&mut encoded.reason);
    }
    encoded
}

/// Wraps a verdict that was computed offline, without a cluster, in an inspection message. The message has no number,
/// stage, timestamps or log entries. `digest` identifies the policy that `policy` was derived from.
pub fn encode_verdict(
    policy: &Policy,
    digest: Digest,
    manifest: &Manifest,
    evidence: &[Evidence],
    verdict: &Verdict,
) -> pb::Inspection {
    let conclusion = Conclusion {
        verdict: verdict.clone(),
        policy: digest,
        evidence: (0..).take(evidence.len()).collect(),
        at: Timestamp::ZERO,
        entry: EntryNo(0),
    };
    let explanation = explain_verdict(policy, manifest, &Vec::from_iter(evidence), verdict);
    let encode_item = |item: &Evidence| {
        encode_evidence(
            item,
            EntryNo(0),
            PassNo(u32::from(item.modality.is_measured())),
            Timestamp::ZERO,
        )
    };
    pb::Inspection {
        manifest: Some(encode_manifest(manifest, false)),
        evidence: evidence.iter().map(encode_item).collect(),
        conclusion: Some(encode_conclusion(&conclusion)),
        explanation: Some(encode_explanation(&explanation)),
        headline: Some(headline::encode(&Headline::from_verdict(
            verdict.tier,
            explanation.cause,
        ))),
        ..pb::Inspection::default()
    }
}

fn encode_rescan(rescan: &GrantedRescan) -> pb::SecondLook {
    pb::SecondLook {
        with: encode_modality(rescan.with) as i32,
        after_pass: rescan.after.0,
        granted_at_ms: rescan.at.0,
        ends_at_ms: rescan.ends.0,
        entry: rescan.entry.0,
        tier: encode_tier(rescan.verdict.tier) as i32,
        reasons: rescan.verdict.reasons.iter().map(encode_reason).collect(),
        scores: Some(encode_weights(rescan.verdict.scores)),
        sentence: describe_rescan(rescan),
    }
}

/// Encodes the details of a simulated training case (an exercise). They are withheld until the case is decided, so that
/// officers treat it like any other.
fn encode_visible_exercise(inspection: &Inspection) -> Option<pb::Exercise> {
    let exercise = Exercise::from_findings(&inspection.findings).filter(|_| inspection.is_disclosed_exercise())?;
    Some(match inspection.is_undecided() {
        true => pb::Exercise::default(),
        false => encode_exercise(exercise),
    })
}

fn encode_pending_ruling(pending: &Awaited) -> pb::Awaited {
    let ends_at_ms = pending.expires_at().0;
    match pending {
        Awaited::Second { by, at, .. } => pb::Awaited {
            by: vec![by.to_string()],
            since_ms: at.0,
            ends_at_ms,
            adjudications: Vec::new(),
        },
        Awaited::Third { first, second, .. } => pb::Awaited {
            by: vec![first.by.to_string(), second.by.to_string()],
            since_ms: second.at.0,
            ends_at_ms,
            adjudications: [first, second].map(encode_adjudication).to_vec(),
        },
    }
}

/// Encodes a piece of evidence with the log entry, pass and time at which it was recorded.
pub(crate) fn encode_evidence(evidence: &Evidence, entry: EntryNo, pass: PassNo, at: Timestamp) -> pb::Evidence {
    pb::Evidence {
        entry: entry.0,
        pass: pass.0,
        recorded_at_ms: at.0,
        modality: encode_modality(evidence.modality) as i32,
        sensor_kind: encode_sensor_kind(evidence.modality),
        readings: evidence.readings.as_ref().map(|range| pb::ReadingRange {
            device: range.device.to_string(),
            boot: range.boot,
            first: range.first,
            last: range.last,
        }),
        digest: encode_digest(&evidence.digest),
        interpreter: evidence.interpreter.clone(),
        captured_at_ms: evidence.captured_at.0,
        findings: evidence
            .findings
            .iter()
            .map(|noted| pb::NotedFinding {
                sample: noted.sample.0,
                finding: Some(encode_finding(&noted.finding)),
            })
            .collect(),
        total: evidence.final_step().map(|step| pb::EvidenceStep {
            sample: step.sample.0,
            // How well the sensor could inspect the container.
            ability: encode_ability(step.ability) as i32,
            weights: Some(encode_weights(step.weights)),
        }),
        gases: encode_gases(&evidence.gases),
        score_millionths: evidence.score.map(|score| score.0),
        step_count: u32::try_from(evidence.steps.len()).unwrap_or(u32::MAX),
    }
}

pub(crate) fn encode_conclusion(conclusion: &Conclusion) -> pb::Conclusion {
    let verdict = &conclusion.verdict;
    pb::Conclusion {
        tier: encode_tier(verdict.tier) as i32,
        scores: Some(encode_weights(verdict.scores)),
        at_sample: verdict.at_sample.0,
        // Whether the evidence was sufficient before the pass ended.
        stopped: verdict.stopped,
        reasons: verdict.reasons.iter().map(encode_reason).collect(),
        policy_sha256: encode_digest(&conclusion.policy),
        evidence: conclusion.evidence.clone(),
        concluded_at_ms: conclusion.at.0,
        entry: conclusion.entry.0,
    }
}

/// Encodes a reason for a verdict.
pub fn encode_reason(reason: &Reason) -> pb::Reason {
    use pb::reason::{NotSeen, Reason as Kind, ScoreReached, Stale};
    let kind = match reason {
        Reason::Score {
            family,
            score,
            threshold,
            ..
        } => Kind::ScoreReached(ScoreReached {
            family: encode_family(*family) as i32,
            score_milli_decibans: *score,
            threshold_milli_decibans: *threshold,
        }),
        Reason::Missing { modality, .. } => Kind::Missing(encode_modality(*modality) as i32),
        Reason::NotSeen { modality, ability, .. } => Kind::NotSeen(NotSeen {
            modality: encode_modality(*modality) as i32,
            ability: encode_ability(*ability) as i32,
        }),
        Reason::Stale { modality, age_s, .. } => Kind::Stale(Stale {
            modality: encode_modality(*modality) as i32,
            age_s: *age_s,
        }),
        Reason::Found { code, .. } => Kind::Found(code.as_str().to_owned()),
        Reason::PassesExhausted { passes } => Kind::PassesExhausted(*passes),
        Reason::NothingAgainst => Kind::NothingAgainst(true),
        Reason::Drifting { chart, .. } => Kind::Drifting(chart.to_string()),
    };
    pb::Reason {
        tier: encode_tier(reason.tier()) as i32,
        reason: Some(kind),
        sensor_kind: match reason {
            Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } | Reason::Stale { modality, .. } => {
                encode_sensor_kind(*modality)
            }
            _ => String::new(),
        },
        custom_family: match reason {
            Reason::Score { family, .. } => encode_custom_family(*family),
            _ => String::new(),
        },
        meaning: match reason {
            Reason::Found { code, .. } => code.meaning().to_owned(),
            _ => String::new(),
        },
    }
}

pub(crate) fn encode_adjudication(adjudication: &Adjudication) -> pb::Adjudication {
    pb::Adjudication {
        ruling: encode_ruling(adjudication.ruling) as i32,
        by: adjudication.by.to_string(),
        reason: adjudication.reason.clone(),
        adjudicated_at_ms: adjudication.at.0,
    }
}

/// Encodes the prior and the contributions that add up to a threat family's score.
pub(crate) fn encode_family_explanation(breakdown: &ScoreBreakdown) -> pb::FamilyExplanation {
    let contribution = |term: &ScoreTerm| pb::Contribution {
        source: term.source.clone(),
        modality: encode_modality(term.modality) as i32,
        sensor_kind: encode_sensor_kind(term.modality),
        ability: encode_ability(term.ability) as i32,
        adds_milli_decibans: term.adds,
    };
    pb::FamilyExplanation {
        family: encode_family(breakdown.family) as i32,
        custom_family: encode_custom_family(breakdown.family),
        prior_milli_decibans: breakdown.prior,
        contributions: breakdown.terms.iter().map(contribution).collect(),
        score_milli_decibans: breakdown.score,
        probability_ppm: breakdown.probability_ppm,
        review_milli_decibans: breakdown.review,
        exam_milli_decibans: breakdown.exam,
        review_probability_ppm: breakdown.review_ppm,
        exam_probability_ppm: breakdown.exam_ppm,
    }
}

fn encode_explanation(explanation: &Explanation) -> pb::Explanation {
    pb::Explanation {
        sentence: explanation.sentence.clone(),
        families: explanation.sums.iter().map(encode_family_explanation).collect(),
        // Sentences on what the detectors could not see.
        unseen: explanation.unseen.clone(),
        // Sentences on what would have led to a different recommendation.
        would_change: explanation.would_change.clone(),
        sources: explanation
            .views
            .iter()
            .map(|view| pb::SourceView {
                source: view.source.clone(),
                modality: encode_modality(view.modality) as i32,
                sensor_kind: encode_sensor_kind(view.modality),
                ability: encode_ability(view.ability) as i32,
                says: view.summary(),
            })
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    #[test]
    fn full_view_contributions_add_up_to_the_score() {
        let policy = Policy::initial();
        let inspection = samples::concluded_inspection(&policy);
        let encoded = encode_inspection(&inspection, Some(&policy), InspectionView::Full, Timestamp(0));
        let conclusion = encoded.conclusion.unwrap();
        let explanation = encoded.explanation.unwrap();
        assert_eq!(explanation.families.len(), 6);
        for family in explanation.families {
            let sum: i32 = family.contributions.iter().map(|c| c.adds_milli_decibans).sum();
            assert_eq!(family.prior_milli_decibans + sum, family.score_milli_decibans);
            if family.family == pb::ThreatFamily::Nuclear as i32 {
                assert_eq!(conclusion.scores.unwrap().nuclear, family.score_milli_decibans);
            }
        }
        assert_eq!(encoded.evidence.len(), inspection.evidence.len());
        assert_eq!(encoded.manifest.unwrap().goods.len(), 1);
        assert!(!conclusion.reasons.is_empty());
        assert!(
            conclusion
                .reasons
                .iter()
                .all(|reason| reason.reason.is_some() && reason.tier != 0)
        );
    }

    #[test]
    fn scan_time_is_the_capture_time_of_an_image() {
        let mut case = samples::concluded_inspection(&Policy::initial());
        for (modality, expected) in [(Modality::Radiography, Some(77)), (Modality::Weighbridge, None)] {
            for item in &mut case.evidence {
                let evidence = std::sync::Arc::make_mut(&mut item.evidence);
                (evidence.modality, evidence.captured_at) = (modality, Timestamp(77));
            }
            let encoded = encode_inspection(&case, None, InspectionView::Basic, Timestamp(0));
            assert_eq!(encoded.scanned_at_ms, expected);
        }
    }

    #[test]
    fn basic_view_omits_large_fields() {
        let policy = Policy::initial();
        let encoded = encode_inspection(
            &samples::concluded_inspection(&policy),
            Some(&policy),
            InspectionView::Basic,
            Timestamp(0),
        );
        assert_eq!(
            (encoded.manifest, encoded.evidence.len(), encoded.explanation),
            (None, 0, None)
        );
        assert!(encoded.conclusion.is_some());
    }

    #[test]
    fn without_the_policy_there_is_no_explanation() {
        let encoded = encode_inspection(
            &samples::concluded_inspection(&Policy::initial()),
            None,
            InspectionView::Full,
            Timestamp(0),
        );
        assert_eq!(encoded.explanation, None);
    }

    #[test]
    fn controls_are_public_but_examination_results_are_customs_only() {
        use pb::inspection::ExaminationResult;
        let policy = samples::selective_policy();
        let mut case = samples::examined_inspection();
        let encode = |case: &Inspection, audience| {
            encode_inspection_for(audience, case, Some(&policy), InspectionView::Full, Timestamp(0))
        };
        let (customs, public) = (encode(&case, Audience::Customs), encode(&case, Audience::default()));
        assert_eq!((customs.channel(), customs.on_hold), (pb::Channel::Examination, true));
        let sensors: Vec<_> = customs.required_sensors().collect();
        assert!(sensors.contains(&pb::Modality::Nqr) && sensors.contains(&pb::Modality::Weighbridge));
        assert_eq!(customs.examination(), ExaminationResult::Found);
        let mut expected = customs.clone();
        assert_eq!(customs.reports[0].kind, "declaration");
        expected.reports.clear();
        assert!(!customs.checks.is_empty());
        expected.checks.clear();
        expected.set_examination(ExaminationResult::Unspecified);
        for reversal in &mut expected.adjudications[1..] {
            reversal.reason = "seizure reversed".to_owned();
        }
        assert!(customs.headline.as_ref().unwrap().sentence.contains("hold"));
        assert_ne!(expected.adjudications, customs.adjudications);
        assert!(customs.headline.as_ref().unwrap().reason.starts_with("Found: "));
        let public_headline = public.headline.as_ref().unwrap();
        assert!(
            public_headline.finds.is_empty()
                && public_headline.reason.contains("hold")
                && !public_headline.sentence.contains("Found")
        );
        expected.headline.clone_from(&public.headline);
        assert_eq!(public, expected);

        let selection = case.targeting.selection.as_mut().map(std::sync::Arc::make_mut).unwrap();
        selection.controls = Default::default();
        let released = encode(&case, Audience::default());
        assert_eq!(released.channel(), pb::Channel::Release);
        assert_eq!(released.required_sensors, [pb::Modality::Radiation as i32]);
    }

    #[test]
    fn every_reason_is_encoded() {
        for reason in samples::reasons() {
            let encoded = encode_reason(&reason);
            assert_eq!(encoded.tier, encode_tier(reason.tier()) as i32);
            assert!(encoded.reason.is_some());
        }
    }

    #[test]
    fn unspecified_or_unknown_view_uses_the_fallback() {
        assert_eq!(decode_view(0, InspectionView::Full), InspectionView::Full);
        assert_eq!(decode_view(1, InspectionView::Full), InspectionView::Basic);
        assert_eq!(decode_view(2, InspectionView::Basic), InspectionView::Full);
        assert_eq!(decode_view(99, InspectionView::Basic), InspectionView::Basic);
    }
}
