//! Computes the commissioning report's metrics from trial results.

use std::collections::BTreeMap;

use portcullis_detectors::algorithm::Model;
use portcullis_detectors::radiography::declared_heading;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{FamilyRule, Policy, Tier};

use super::judging::Trial;
use super::rates::{curve, rate};
use super::report::{ByLoad, Cause, Curve, External, GoodsMatch, Holds, Named, Thresholds};
use super::thresholds::{HELD_ANYWAY, Levels, allowed, descending, holding};
use super::training::Trained;
use super::trials::{Projection, Tried};
use super::{draft, external};
use crate::projection::Shape;
use crate::recorded::Rate;

/// Evaluates a run's trials under a policy.
pub(super) struct Figures<'a> {
    pub(super) policy: &'a Policy,
    /// The same policy before the thresholds for object families were tuned.
    pub(super) unset: &'a Policy,
    pub(super) tried: &'a [Tried<'a>],
    pub(super) hold_rate: f64,
    pub(super) now: Timestamp,
}

impl<'a> Figures<'a> {
    pub(super) fn honest(&self) -> impl Iterator<Item = &'a Tried<'a>> + use<'a> {
        self.tried.iter().filter(|one| one.plain.member.container.is_honest())
    }

    pub(super) fn projections(&self) -> impl Iterator<Item = &'a Projection<'a>> + use<'a> {
        self.tried.iter().flat_map(|one| &one.projections)
    }

    pub(super) fn held<'t>(&self, trials: impl IntoIterator<Item = &'t Trial<'t>>) -> Option<Rate> {
        rate(
            trials
                .into_iter()
                .map(|trial| (trial.member, trial.is_held(self.policy, self.now))),
        )
    }

    /// Returns separate rates for laden and empty containers. Objects are far easier to find in empty ones, so a pooled
    /// rate is misleading.
    pub(super) fn by_load(&self) -> Vec<ByLoad> {
        let of = |(load, empty): (&'static str, bool)| {
            let wanted = |trial: &&Trial<'_>| trial.member.container.manifest.empty == empty;
            Some(ByLoad {
                load,
                honest: self.holds(self.honest().map(|one| &one.plain).filter(wanted))?,
                threats: self.holds(self.projections().map(|one| &one.trial).filter(wanted)),
            })
        };
        [("laden", false), ("empty", true)].into_iter().filter_map(of).collect()
    }

    fn holds(&self, trials: impl Iterator<Item = &'a Trial<'a>>) -> Option<Holds> {
        let outcome = |trial: &'a Trial<'a>| {
            let verdict = trial.verdict(self.policy, self.now);
            let held = verdict.tier != Tier::Release;
            let is_find = |reason: &Reason| matches!(reason, Reason::Score { .. } | Reason::Found { .. });
            (trial.member, held, held && verdict.reasons.iter().any(is_find))
        };
        let outcomes: Vec<_> = trials.map(outcome).collect();
        let share = |counts: fn(bool, bool) -> bool| {
            rate(
                outcomes
                    .iter()
                    .map(|&(member, held, found)| (member, counts(held, found))),
            )
        };
        Some(Holds {
            held: share(|held, _| held)?,
            found: share(|_, found| found)?,
            not_seen: share(|held, found| held && !found)?,
        })
    }

    /// Counts the hold reasons of these trials, most frequent first.
    pub(super) fn causes(&self, trials: &[&Trial<'_>]) -> Vec<Cause> {
        let mut causes: BTreeMap<String, Cause> = BTreeMap::new();
        for trial in trials {
            for reason in trial.verdict(self.policy, self.now).reasons.iter().filter_map(in_words) {
                let cause = causes.entry(reason.clone()).or_insert_with(|| Cause {
                    reason,
                    count: 0,
                    example: trial.member.container.name.clone(),
                });
                cause.count += 1;
            }
        }
        let mut causes: Vec<Cause> = causes.into_values().collect();
        causes.sort_by_key(|cause| std::cmp::Reverse(cause.count));
        causes
    }

    pub(super) fn shapes(&self) -> Vec<Curve> {
        let levels = Levels::of(self.unset, self.now);
        let honest: Vec<i32> = self.honest().map(|one| levels.level(&one.plain)).collect();
        let of = |shape: Option<Shape>| {
            let wanted = |one: &&Projection<'_>| shape.is_none_or(|shape| shape.name() == one.shape.name());
            let trials = || self.projections().filter(wanted).map(|one| &one.trial);
            Some(Curve {
                name: shape.map_or("all shapes", |shape| shape.name()).to_owned(),
                held: self.held(trials())?,
                points: curve(&honest, &Vec::from_iter(trials().map(|trial| levels.level(trial)))),
            })
        };
        [None]
            .into_iter()
            .chain(Shape::TESTING.map(Some))
            .filter_map(of)
            .collect()
    }

    /// Returns the hold rate of real finds by class and sensor. `unscanned` holds the containers without an X-ray scan.
    pub(super) fn real_finds(&self, unscanned: &[Trial<'_>]) -> Vec<Named> {
        let mut classes: BTreeMap<String, Vec<&Trial<'_>>> = BTreeMap::new();
        let trials = self.tried.iter().map(|one| &one.plain).chain(unscanned);
        for trial in trials.filter(|trial| trial.member.container.is_find()) {
            let seen_by = if trial.member.has_scan {
                "scans"
            } else {
                "portal passes"
            };
            let name = format!("{}, {seen_by}", trial.member.container.class);
            classes.entry(name).or_default().push(trial);
        }
        let classes = classes.into_iter();
        classes
            .filter_map(|(name, trials)| Named::of(&name, self.held(trials)))
            .collect()
    }

    /// Measures the check of images against declared goods. Returns `None` if the model has no trained HS headings.
    pub(super) fn goods_match(&self, trained: &Trained) -> Option<GoodsMatch> {
        let is_checked = |trial: &&Trial<'_>| {
            let mut findings = trial
                .evidence
                .iter()
                .flat_map(|one| &one.findings)
                .map(|noted| &noted.finding);
            !trial.has(FindingCode::ModelAbstained)
                && !findings.any(|one| one.code == FindingCode::InputNotWeighed && one.field == "commodity_code")
        };
        let mismatches = |trials: Vec<&'a Trial<'a>>| {
            rate(
                trials
                    .into_iter()
                    .map(|trial| (trial.member, trial.has(FindingCode::GoodsMismatch))),
            )
        };
        let declared = || {
            let trials = self.honest().map(|one| &one.plain);
            trials.filter(|trial| declared_heading(&trial.member.container.manifest).is_some())
        };
        let swapped = || self.honest().filter_map(|one| one.swapped.as_ref());
        let headings = trained.model.headings();
        (!headings.is_empty()).then(|| GoodsMatch {
            headings: headings.iter().map(|heading| format!("{heading:04}")).collect(),
            checked: rate(declared().map(|trial| (trial.member, is_checked(&trial)))),
            false_positives: mismatches(declared().filter(is_checked).collect()),
            swaps_noticed: mismatches(swapped().collect()),
            swaps_held: self.held(swapped()),
        })
    }

    /// Compares detection on the same trials between fold models trained on half of their scans and on all of them.
    pub(super) fn learning_curve(&self, trained: &Trained) -> Vec<Named> {
        let levels = Levels::of(&self.built_in_only(), self.now);
        let pairs = self.honest().filter_map(|one| Some([one.half.as_ref()?, &one.plain]));
        let honest: Vec<[&Trial<'_>; 2]> = pairs.collect();
        let pairs = self
            .projections()
            .filter_map(|one| Some([one.half.as_ref()?, &one.trial]));
        let threats: Vec<[&Trial<'_>; 2]> = pairs.collect();
        let scans = trained.scans_of_a_fold();
        let point = |(side, scans): (usize, usize)| {
            let [honest, threats] =
                [&honest, &threats].map(|pairs| Vec::from_iter(pairs.iter().map(|pair| pair[side])));
            let curve = self.at_hold_rate("", &honest, &threats, &|trial| levels.level(trial))?;
            Named::of(&format!("{scans} scans"), Some(curve.held))
        };
        [scans.div_ceil(2), scans]
            .into_iter()
            .enumerate()
            .filter_map(point)
            .collect()
    }

    pub(super) fn algorithm(&self, model: &Model) -> External {
        let name = external::kind_name(self.policy, model);
        let honest: Vec<&Trial<'_>> = self.honest().map(|one| &one.plain).collect();
        let threats: Vec<&Trial<'_>> = self.projections().map(|one| &one.trial).collect();
        let (built_in, both) = (
            Levels::of(&self.built_in_only(), self.now),
            Levels::of(self.unset, self.now),
        );
        // Use ranks, because raw scores may not fit in an `i32` weight.
        let mut scores = Vec::from_iter(
            honest
                .iter()
                .chain(&threats)
                .map(|trial| external::score_of(trial, name)),
        );
        scores.sort_unstable();
        let rank = |trial: &Trial<'_>| match built_in.level(trial) {
            HELD_ANYWAY => HELD_ANYWAY,
            _ => i32::try_from(scores.partition_point(|other| *other < external::score_of(trial, name))).unwrap_or(0),
        };
        let curves = [
            self.at_hold_rate("built-in model", &honest, &threats, &|trial| built_in.level(trial)),
            self.at_hold_rate(&model.name, &honest, &threats, &rank),
            self.at_hold_rate("both", &honest, &threats, &|trial| both.level(trial)),
        ];
        let kind = self.policy.sensor_kind(Modality::Custom(name));
        let points = kind.into_iter().flat_map(|kind| &kind.calibration);
        External {
            model: model.to_string(),
            kind: name.to_string(),
            calibration: points.map(|one| (one.score.to_f64(), decibans(one.weight))).collect(),
            curves: curves.into_iter().flatten().collect(),
        }
    }

    fn built_in_only(&self) -> Policy {
        let mut policy = self.unset.clone();
        for kind in self
            .unset
            .sensor_kinds
            .iter()
            .filter(|kind| kind.sensor() == Modality::Radiography)
        {
            draft::set_coefficient(&mut policy, kind.modality(), 0);
            policy.required.retain(|one| one.modality != kind.modality());
        }
        policy
    }

    fn at_hold_rate(
        &self,
        name: &str,
        honest: &[&Trial<'_>],
        threats: &[&Trial<'_>],
        level: &dyn Fn(&Trial<'_>) -> i32,
    ) -> Option<Curve> {
        let honest = descending(honest.iter().map(|trial| level(trial)).collect());
        let levels: Vec<i32> = threats.iter().map(|trial| level(trial)).collect();
        let threshold = holding(&honest, allowed(honest.len(), self.hold_rate));
        Some(Curve {
            name: name.to_owned(),
            held: rate(
                threats
                    .iter()
                    .zip(&levels)
                    .map(|(trial, level)| (trial.member, *level >= threshold)),
            )?,
            points: curve(&honest, &levels),
        })
    }
}

pub(super) fn thresholds(base: &Policy, policy: &Policy) -> Vec<Thresholds> {
    let above_prior = |rule: &FamilyRule| [rule.review, rule.exam].map(|threshold| decibans(threshold - rule.prior));
    let of = |rule: &FamilyRule| {
        Some(Thresholds {
            family: rule.family.to_string(),
            before: above_prior(base.family_rule(rule.family)?),
            after: above_prior(rule),
        })
    };
    policy.family_rules().filter_map(of).collect()
}

fn decibans(milli: i32) -> f64 {
    f64::from(milli) / 1_000.0
}

/// Describes a hold reason. Returns `None` for reasons that do not cause a hold.
pub(super) fn in_words(reason: &Reason) -> Option<String> {
    match reason {
        Reason::Score { family, .. } => Some(format!("score for {family}")),
        Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } | Reason::Stale { modality, .. } => {
            Some(no_view(*modality))
        }
        Reason::Found { code, .. } => Some(format!("finding {}", code.as_str())),
        _ => None,
    }
}

pub(super) fn no_view(modality: Modality) -> String {
    format!("no clear view from {}", modality.describe())
}
