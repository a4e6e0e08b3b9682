//! Computes the commissioning report's metrics from trial results.

use std::collections::BTreeMap;

use portcullis_detectors::algorithm::Model;
use portcullis_detectors::radiography::declared_heading;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{FamilyRule, Policy, Tier};

use super::rates::{hit_rate, roc_curve};
use super::report::{
    AlgorithmReport, Curve, GoodsMatch, GroupRate, HoldRates, HoldReasonCount, LoadRates, ThresholdChange, keyword,
};
use super::scoring::Trial;
use super::thresholds::{ALWAYS_HELD, HoldScorer, hold_budget, sorted_descending, threshold_for_count};
use super::training::TrainedModels;
use super::trials::{Projection, ScanTrials};
use super::{draft, external};
use crate::projection::Shape;
use crate::recorded::Rate;

/// Evaluates a run's trials under a policy.
pub(super) struct TrialMetrics<'a> {
    pub(super) policy: &'a Policy,
    /// The same policy before its thresholds for hidden objects (narcotics, explosives, weapons, people) were tuned.
    pub(super) untuned: &'a Policy,
    pub(super) scans: &'a [ScanTrials<'a>],
    pub(super) target_hold_rate: f64,
    pub(super) now: Timestamp,
}

impl<'a> TrialMetrics<'a> {
    pub(super) fn compliant(&self) -> impl Iterator<Item = &'a ScanTrials<'a>> + use<'a> {
        self.scans
            .iter()
            .filter(|scan| scan.unmodified.member.container.is_compliant())
    }

    pub(super) fn projections(&self) -> impl Iterator<Item = &'a Projection<'a>> + use<'a> {
        self.scans.iter().flat_map(|scan| &scan.projections)
    }

    pub(super) fn measured_hold_rate<'t>(&self, trials: impl IntoIterator<Item = &'t Trial<'t>>) -> Option<Rate> {
        hit_rate(
            trials
                .into_iter()
                .map(|trial| (trial.member, trial.is_held(self.policy, self.now))),
        )
    }

    /// Returns separate rates for laden and empty containers. Objects are far easier to find in empty ones, so a pooled
    /// rate is misleading.
    pub(super) fn by_load(&self) -> Vec<LoadRates> {
        let rates_for = |(load, empty): (&'static str, bool)| {
            let matches_load = |trial: &&Trial<'_>| trial.member.container.manifest.empty == empty;
            Some(LoadRates {
                load,
                honest: self.hold_rates_by_cause(self.compliant().map(|item| &item.unmodified).filter(matches_load))?,
                threats: self.hold_rates_by_cause(self.projections().map(|item| &item.trial).filter(matches_load)),
            })
        };
        [("laden", false), ("empty", true)]
            .into_iter()
            .filter_map(rates_for)
            .collect()
    }

    fn hold_rates_by_cause(&self, trials: impl Iterator<Item = &'a Trial<'a>>) -> Option<HoldRates> {
        let outcome = |trial: &'a Trial<'a>| {
            let verdict = trial.verdict(self.policy, self.now);
            let held = verdict.tier != Tier::Release;
            // `Reason::Found` means that a finding forces the hold, regardless of the scores.
            let is_detection = |reason: &Reason| matches!(reason, Reason::Score { .. } | Reason::Found { .. });
            (trial.member, held, held && verdict.reasons.iter().any(is_detection))
        };
        let outcomes: Vec<_> = trials.map(outcome).collect();
        let rate_where = |predicate: fn(bool, bool) -> bool| {
            hit_rate(
                outcomes
                    .iter()
                    .map(|&(member, held, detected)| (member, predicate(held, detected))),
            )
        };
        Some(HoldRates {
            held: rate_where(|held, _| held)?,
            found: rate_where(|_, detected| detected)?,
            // Held only because a sensor had no clear view.
            not_seen: rate_where(|held, detected| held && !detected)?,
        })
    }

    /// Counts the hold reasons of these trials, most frequent first.
    pub(super) fn hold_reasons(&self, trials: &[&Trial<'_>]) -> Vec<HoldReasonCount> {
        let mut causes: BTreeMap<String, HoldReasonCount> = BTreeMap::new();
        for trial in trials {
            for reason in trial
                .verdict(self.policy, self.now)
                .reasons
                .iter()
                .filter_map(describe_reason)
            {
                let cause = causes.entry(reason.to_string()).or_insert_with(|| HoldReasonCount {
                    reason: reason.to_string(),
                    facts: reason,
                    count: 0,
                    example: trial.member.container.name.clone(),
                });
                cause.count += 1;
            }
        }
        let mut causes: Vec<HoldReasonCount> = causes.into_values().collect();
        causes.sort_by_key(|cause| std::cmp::Reverse(cause.count));
        causes
    }

    pub(super) fn curves_by_shape(&self) -> Vec<Curve> {
        let hold_scorer = HoldScorer::new(self.untuned, self.now);
        let compliant: Vec<i32> = self
            .compliant()
            .map(|item| hold_scorer.score(&item.unmodified))
            .collect();
        let curve_for = |shape: Option<Shape>| {
            let matches_shape = |item: &&Projection<'_>| shape.is_none_or(|shape| shape.name() == item.shape.name());
            let trials = || self.projections().filter(matches_shape).map(|item| &item.trial);
            Some(Curve {
                name: shape.map_or("all shapes", |shape| shape.name()).to_owned(),
                held: self.measured_hold_rate(trials())?,
                points: roc_curve(
                    &compliant,
                    &Vec::from_iter(trials().map(|trial| hold_scorer.score(trial))),
                ),
            })
        };
        [None]
            .into_iter()
            .chain(Shape::TESTING.map(Some))
            .filter_map(curve_for)
            .collect()
    }

    /// Returns the hold rate of real finds by class and sensor. `unscanned` holds the containers without an X-ray scan.
    pub(super) fn real_finds(&self, unscanned: &[Trial<'_>]) -> Vec<GroupRate> {
        let mut classes: BTreeMap<String, (Detail, Vec<&Trial<'_>>)> = BTreeMap::new();
        let trials = self.scans.iter().map(|scan| &scan.unmodified).chain(unscanned);
        for trial in trials.filter(|trial| trial.member.container.has_confirmed_find()) {
            let class = &trial.member.container.class;
            let name = match trial.member.has_scan {
                true => detail!("commission-row-class-scans", class),
                false => detail!("commission-row-class-passes", class),
            };
            let (_, group) = classes.entry(name.to_string()).or_insert((name, Vec::new()));
            group.push(trial);
        }
        let classes = classes.into_values();
        classes
            .filter_map(|(name, trials)| GroupRate::from_rate(name, self.measured_hold_rate(trials)))
            .collect()
    }

    /// Measures how well the model notices images that do not match the declared goods. Returns `None` if the model was
    /// not trained on any HS heading.
    pub(super) fn goods_match(&self, trained: &TrainedModels) -> Option<GoodsMatch> {
        let is_checked = |trial: &&Trial<'_>| {
            let mut findings = trial
                .evidence
                .iter()
                .flat_map(|item| &item.findings)
                .map(|entry| &entry.finding);
            !trial.has_finding(FindingCode::ModelAbstained)
                && !findings.any(|item| item.code == FindingCode::InputNotWeighed && item.field == "commodity_code")
        };
        let mismatch_rate = |trials: Vec<&'a Trial<'a>>| {
            hit_rate(
                trials
                    .into_iter()
                    .map(|trial| (trial.member, trial.has_finding(FindingCode::GoodsMismatch))),
            )
        };
        let with_declared_heading = || {
            let trials = self.compliant().map(|item| &item.unmodified);
            trials.filter(|trial| declared_heading(&trial.member.container.manifest).is_some())
        };
        let with_wrong_heading = || self.compliant().filter_map(|item| item.with_wrong_hs_heading.as_ref());
        let headings = trained.model.hs_headings();
        (!headings.is_empty()).then(|| GoodsMatch {
            headings: headings.iter().map(|heading| format!("{heading:04}")).collect(),
            checked: hit_rate(with_declared_heading().map(|trial| (trial.member, is_checked(&trial)))),
            false_positives: mismatch_rate(with_declared_heading().filter(is_checked).collect()),
            swaps_noticed: mismatch_rate(with_wrong_heading().collect()),
            swaps_held: self.measured_hold_rate(with_wrong_heading()),
        })
    }

    /// Shows whether more training data helps. Returns two detection rates on the same trials: for the cross-validation
    /// models trained on half of their scans, and for those trained on all of their scans.
    pub(super) fn learning_curve(&self, trained: &TrainedModels) -> Vec<GroupRate> {
        let hold_scorer = HoldScorer::new(&self.policy_without_image_algorithms(), self.now);
        let pairs = self
            .compliant()
            .filter_map(|item| Some([item.with_half_training_set.as_ref()?, &item.unmodified]));
        let compliant: Vec<[&Trial<'_>; 2]> = pairs.collect();
        let pairs = self
            .projections()
            .filter_map(|item| Some([item.with_half_training_set.as_ref()?, &item.trial]));
        let threats: Vec<[&Trial<'_>; 2]> = pairs.collect();
        let scans = trained.scans_per_fold_model();
        let point = |(pair_index, scans): (usize, usize)| {
            let [compliant, threats] =
                [&compliant, &threats].map(|pairs| Vec::from_iter(pairs.iter().map(|pair| pair[pair_index])));
            let curve = self.detection_curve("", &compliant, &threats, &|trial| hold_scorer.score(trial))?;
            GroupRate::from_rate(detail!("commission-row-scans", scans), Some(curve.held))
        };
        [scans.div_ceil(2), scans]
            .into_iter()
            .enumerate()
            .filter_map(point)
            .collect()
    }

    pub(super) fn compare_algorithm(&self, model: &Model) -> AlgorithmReport {
        let name = external::kind_name(self.policy, model);
        let compliant: Vec<&Trial<'_>> = self.compliant().map(|item| &item.unmodified).collect();
        let threats: Vec<&Trial<'_>> = self.projections().map(|item| &item.trial).collect();
        let (built_in, combined) = (
            HoldScorer::new(&self.policy_without_image_algorithms(), self.now),
            HoldScorer::new(self.untuned, self.now),
        );
        // Use ranks, because raw scores may not fit in an `i32` weight.
        let mut scores = Vec::from_iter(
            compliant
                .iter()
                .chain(&threats)
                .map(|trial| external::score_of(trial, name)),
        );
        scores.sort_unstable();
        let rank = |trial: &Trial<'_>| match built_in.score(trial) {
            ALWAYS_HELD => ALWAYS_HELD,
            _ => i32::try_from(scores.partition_point(|other| *other < external::score_of(trial, name))).unwrap_or(0),
        };
        let curves = [
            self.detection_curve("built-in model", &compliant, &threats, &|trial| built_in.score(trial)),
            self.detection_curve(&model.name, &compliant, &threats, &rank),
            self.detection_curve("both", &compliant, &threats, &|trial| combined.score(trial)),
        ];
        let kind = self.policy.sensor_kind(Modality::Custom(name));
        let points = kind.into_iter().flat_map(|kind| &kind.calibration);
        AlgorithmReport {
            model: model.to_string(),
            kind: name.to_string(),
            calibration: points
                .map(|item| (item.score.to_f64(), decibans(item.weight)))
                .collect(),
            curves: curves.into_iter().flatten().collect(),
        }
    }

    fn policy_without_image_algorithms(&self) -> Policy {
        let mut policy = self.untuned.clone();
        for kind in self
            .untuned
            .sensor_kinds
            .iter()
            .filter(|kind| kind.sensor() == Modality::Radiography)
        {
            draft::set_coefficient(&mut policy, kind.modality(), 0);
            policy
                .required
                .retain(|requirement| requirement.modality != kind.modality());
        }
        policy
    }

    fn detection_curve(
        &self,
        name: &str,
        compliant: &[&Trial<'_>],
        threats: &[&Trial<'_>],
        hold_score: &dyn Fn(&Trial<'_>) -> i32,
    ) -> Option<Curve> {
        let compliant = sorted_descending(compliant.iter().map(|trial| hold_score(trial)).collect());
        let threat_scores: Vec<i32> = threats.iter().map(|trial| hold_score(trial)).collect();
        let threshold = threshold_for_count(&compliant, hold_budget(compliant.len(), self.target_hold_rate));
        Some(Curve {
            name: name.to_owned(),
            held: hit_rate(
                threats
                    .iter()
                    .zip(&threat_scores)
                    .map(|(trial, score)| (trial.member, *score >= threshold)),
            )?,
            points: roc_curve(&compliant, &threat_scores),
        })
    }
}

pub(super) fn threshold_changes(base: &Policy, policy: &Policy) -> Vec<ThresholdChange> {
    let above_prior = |rule: &FamilyRule| [rule.review, rule.exam].map(|threshold| decibans(threshold - rule.prior));
    let compare = |rule: &FamilyRule| {
        Some(ThresholdChange {
            family: rule.family.to_string(),
            before: above_prior(base.family_rule(rule.family)?),
            after: above_prior(rule),
        })
    };
    policy.family_rules().filter_map(compare).collect()
}

fn decibans(milli: i32) -> f64 {
    f64::from(milli) / 1_000.0
}

/// Describes a hold reason. Returns `None` for reasons that do not cause a hold.
pub(super) fn describe_reason(reason: &Reason) -> Option<Detail> {
    match reason {
        Reason::Score { family, .. } => Some(detail!(
            "commission-reason-score",
            family = keyword(&family.to_string())
        )),
        Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } | Reason::Stale { modality, .. } => {
            Some(inconclusive_reason(*modality))
        }
        Reason::Found { code, .. } => Some(detail!("commission-reason-finding", code = code.as_str())),
        _ => None,
    }
}

pub(super) fn inconclusive_reason(modality: Modality) -> Detail {
    detail!("commission-reason-unseen", instrument = keyword(&modality.describe()))
}
