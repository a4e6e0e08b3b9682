//! A naive baseline policy that gives every sensor full weight and sets thresholds as if the sensors were independent.

use portcullis_domain::policy::Policy;

use super::learning::{apply_thresholds, measure_claims};
use super::scoring::{no_early_stopping, score_samples};
use super::thresholds::fit_to_budget;
use super::{ClaimedRates, LabelledSample, LearnOptions, calibration, draw_samples};
use crate::world::World;

/// Returns the naive counterpart of `policy` and the error rates that it predicts for itself. An unweighted sum assumes
/// independent sensors, so the thresholds, calibration table and predicted rates all come from a copy of `world` in
/// which the sensors are independent.
pub(crate) fn naive(world: &World, policy: &Policy, options: &LearnOptions, containers: u64) -> (Policy, ClaimedRates) {
    let assumed_world = world.baseline().with_independent_sensors();
    let tuning = draw_samples(&assumed_world, containers, options.seed);
    let held_out = draw_samples(&assumed_world, containers, options.seed.wrapping_add(1));
    let mut naive = policy.clone();
    "naive".clone_into(&mut naive.name);
    naive.stopping = no_early_stopping();
    for coefficient in &mut naive.coefficients {
        coefficient.permille = 1000;
    }
    let (untuned_families, miss_costs) = (&options.kept, &options.harm);
    let scored = score_samples(&naive, &tuning, untuned_families);
    apply_thresholds(
        &mut naive,
        untuned_families,
        &fit_to_budget(
            &scored,
            options.needless_review,
            options.needless_exam,
            miss_costs,
            untuned_families,
        ),
    );
    naive.calibration = calibration::table(&scored);
    let held_out: Vec<&LabelledSample> = held_out.iter().collect();
    let (claims, _) = measure_claims(&naive, &held_out, options.alpha);
    (naive, claims)
}
