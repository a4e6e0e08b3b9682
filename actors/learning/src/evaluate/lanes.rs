//! Evaluates a policy on containers scanned by simulated lanes.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::policy::Policy;
use serde::Serialize;

use super::fusion::{FamilyMeasure, by_family};
use super::measure::{Judged, Measure, measure};
use super::practice::{self, Practice};
use crate::estimate::{Estimate, Share, Tally};
use crate::hiding::Hiding;
use crate::policy::{Claims, Labelled, again, look};

/// Assumed duration of a rescan, including the drive to the other lane, queueing and the pass.
const SECOND_LOOK_MINUTES: f64 = 3.0;
/// Rescan rates at which the trade-off between misses and lane time is reported.
const SHARES: [f64; 6] = [0.05, 0.1, 0.2, 0.3, 0.5, 1.0];

/// A policy's performance on simulated lanes.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct LanesReport {
    /// The policy's name.
    pub policy: String,
    /// Number of containers evaluated.
    pub containers: u64,
    /// The policy's performance.
    #[serde(flatten)]
    pub measure: Measure,
    /// Results for each threat family in the sample.
    pub by_family: BTreeMap<&'static str, FamilyMeasure>,
    /// Results for each concealment method in the sample.
    pub by_hiding: BTreeMap<&'static str, FamilyMeasure>,
    /// The effect of rescans, or `None` if the policy or the lanes do not rescan.
    pub second_looks: Option<SecondLooks>,
    /// A comparison with published customs detection rates.
    #[serde(rename = "founding")]
    pub practice: Vec<Practice>,
}

/// The effect of rescans, at the policy's rescan rate and at other rates.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SecondLooks {
    /// The fraction of containers that were rescanned.
    pub share: Estimate,
    /// The policy's miss rate without rescans.
    pub missed_without: Estimate,
    /// The policy's false positive rate without rescans.
    pub needless_without: Estimate,
    /// Miss rate and lane time at several rescan rates, at the policy's false positive rate. The thresholds for
    /// rescanning and for holding afterwards are fitted on the evaluated containers.
    pub by_share: Vec<AtShare>,
}

/// Results at one rescan rate.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct AtShare {
    /// The fraction of containers that are rescanned.
    pub share: f64,
    /// Mean lane time per container, including rescans.
    pub minutes: f64,
    /// The fraction of threats that are released.
    pub missed: Estimate,
}

/// Evaluates a policy on labelled containers. If `claims` is `None`, the claimed rates are predicted from the policy's
/// calibration table.
pub fn lanes(policy: &Policy, containers: &[Labelled], claims: Option<&Claims>) -> LanesReport {
    let judged: Vec<Judged> = containers.iter().map(|container| judged(policy, container)).collect();
    let ways: BTreeSet<Hiding> = containers.iter().filter_map(|container| container.hiding).collect();
    let of_way = |hiding: Hiding| {
        let both = judged.iter().zip(containers);
        FamilyMeasure::of(
            both.filter(|(_, one)| one.hiding == Some(hiding))
                .map(|(judged, _)| judged),
        )
    };
    LanesReport {
        policy: policy.name.clone(),
        containers: containers.len() as u64,
        measure: measure(&judged, claims),
        by_family: by_family(&judged),
        by_hiding: ways
            .into_iter()
            .map(|hiding| (hiding.words(), of_way(hiding)))
            .collect(),
        second_looks: second_looks(policy, containers),
        practice: practice::figures(&judged),
    }
}

fn judged(policy: &Policy, container: &Labelled) -> Judged {
    let looked = look(policy, container);
    let last = container
        .evidence
        .iter()
        .filter_map(|one| one.total())
        .map(|step| step.sample.0);
    let through = if looked.verdict.stopped {
        looked.verdict.at_sample.0
    } else {
        last.max().unwrap_or(0)
    };
    // Each sample lasts one second.
    let minutes = f64::from(through) / 60.0 + if looked.again { SECOND_LOOK_MINUTES } else { 0.0 };
    Judged::new(container.content, container.weight, &looked.verdict, policy, minutes)
}

fn second_looks(policy: &Policy, containers: &[Labelled]) -> Option<SecondLooks> {
    policy.look_again?;
    if containers.iter().all(|container| container.again.is_empty()) {
        return None;
    }
    let samples: Vec<&Labelled> = containers.iter().collect();
    let mut share = Share::default();
    for sample in containers {
        share.add(look(policy, sample).again, sample.weight);
    }
    let measured = |policy: &Policy| {
        let mut tally = Tally::default();
        let (mut minutes, mut all) = (0.0, 0.0);
        for sample in containers {
            let judged = judged(policy, sample);
            tally.add(sample.content, sample.weight, judged.tier);
            minutes += sample.weight * judged.minutes;
            all += sample.weight;
        }
        (tally, minutes / all)
    };
    let needless = |tally: &Tally| tally.needless_review.value() + tally.needless_exam.value();
    let budget = needless(&measured(policy).0);
    let one_look = Policy {
        look_again: None,
        ..policy.clone()
    };
    let (without, _) = measured(&one_look);
    let by_share = SHARES.map(|share| {
        let mut tried = one_look.clone();
        again::set(&mut tried, &samples, share, budget);
        let (tally, minutes) = measured(&tried);
        AtShare {
            share: again::looked_again(&tried, &samples),
            minutes,
            missed: tally.missed.estimate(),
        }
    });
    Some(SecondLooks {
        share: share.estimate(),
        missed_without: without.missed.estimate(),
        needless_without: super::measure::sum(without.needless_review.estimate(), without.needless_exam.estimate()),
        by_share: by_share.to_vec(),
    })
}
