//! The evaluation of a policy on containers of simulated lanes.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::policy::Policy;
use serde::Serialize;

use super::fusion::{FamilyMeasure, by_family};
use super::measure::{Judged, Measure, measure};
use super::practice::{self, Practice};
use crate::estimate::{Estimate, Share, Tally};
use crate::hiding::Hiding;
use crate::policy::{Claims, Labelled, again, look};

/// What a second look takes, minutes: the way to the other lane, the wait there and the pass. Assumed.
const SECOND_LOOK_MINUTES: f64 = 3.0;
/// Shares of second looks that the curve shows.
const SHARES: [f64; 6] = [0.05, 0.1, 0.2, 0.3, 0.5, 1.0];

/// How good a policy is on lanes.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct LanesReport {
    /// The policy's name.
    pub policy: String,
    /// Containers judged.
    pub containers: u64,
    /// What the policy did.
    #[serde(flatten)]
    pub measure: Measure,
    /// Of each family that occurs.
    pub by_family: BTreeMap<&'static str, FamilyMeasure>,
    /// Of each way of hiding that occurs.
    pub by_hiding: BTreeMap<&'static str, FamilyMeasure>,
    /// What looking again did; none if the policy or the lanes do not.
    pub second_looks: Option<SecondLooks>,
    /// Beside what customs reach in practice.
    #[serde(rename = "founding")]
    pub practice: Vec<Practice>,
}

/// What second looks did, and what more or fewer would.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SecondLooks {
    /// Containers that were looked at again, of all.
    pub share: Estimate,
    /// Threats that the same policy releases without second looks, of all threats.
    pub missed_without: Estimate,
    /// Innocent containers that it holds without them, of all innocent ones.
    pub needless_without: Estimate,
    /// Misses against minutes, at the needless holds of the policy. The odds from which on containers are looked at again, and held
    /// afterwards, are those that fit these containers.
    pub by_share: Vec<AtShare>,
}

/// What a share of second looks comes to.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct AtShare {
    /// Of all containers, looked at again.
    pub share: f64,
    /// Mean time of a container, second looks included.
    pub minutes: f64,
    /// Threats that are released, of all threats.
    pub missed: Estimate,
}

/// Judges labelled containers. Without `claims` the policy claims what its calibration table says of them.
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
    // Samples are seconds.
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
