//! A naive baseline policy that gives every sensor full weight and sets thresholds as if the sensors were independent.

use portcullis_domain::policy::Policy;

use super::learning::{apply, claim};
use super::scoring::{never, score};
use super::thresholds::spend;
use super::{Claims, Labelled, LearnOptions, calibration, labelled};
use crate::world::World;

/// Returns the naive counterpart of `policy` and its claimed rates. The thresholds, calibration table and claims all
/// come from a copy of `world` with independent sensors, which is what an unweighted sum assumes.
pub(crate) fn naive(world: &World, policy: &Policy, options: &LearnOptions, containers: u64) -> (Policy, Claims) {
    let believed = world.unchanged().independent();
    let setting = labelled(&believed, containers, options.seed);
    let claiming = labelled(&believed, containers, options.seed.wrapping_add(1));
    let mut naive = policy.clone();
    "naive".clone_into(&mut naive.name);
    naive.stopping = never();
    for coefficient in &mut naive.coefficients {
        coefficient.permille = 1000;
    }
    let scored = score(&naive, &setting, &options.kept);
    apply(
        &mut naive,
        &options.kept,
        &spend(
            &scored,
            options.needless_review,
            options.needless_exam,
            &options.harm,
            &options.kept,
        ),
    );
    naive.calibration = calibration::table(&scored);
    let claiming: Vec<&Labelled> = claiming.iter().collect();
    let (claims, _) = claim(&naive, &claiming, options.alpha);
    (naive, claims)
}
