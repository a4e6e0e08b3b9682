//! Fits each modality's fusion coefficient by logistic regression on the weights of evidence.
//!
//! If the scores are normally distributed with a common covariance, the regression recovers the optimal coefficients
//! `(R^-1 d)_i / d_i`, where R is the sensors' correlation matrix and d holds their d' values. Otherwise it still finds
//! the linear combination that separates the classes best.
//!
//! A policy has one coefficient per modality, shared by all families, because the correlation between sensor errors
//! does not depend on the threat. Oversampling threats affects only the intercepts, which are discarded (Prentice and
//! Pyke 1979).

use portcullis_domain::evidence::{Evidence, Modality, ThreatFamily};
use portcullis_domain::policy::Coefficient;

use super::LabelledSample;

/// Features are converted to nats, so that a coefficient of 1 leaves a sensor's weight unchanged.
const MILLI_DECIBANS_PER_NAT: f64 = 10_000.0 / std::f64::consts::LN_10;
/// Newton's method usually converges in about ten iterations.
const ITERATIONS_MAX: usize = 50;
/// Ridge penalty towards a coefficient of 1, in pseudo-observations. Matters only where the samples are uninformative.
const RIDGE: f64 = 1.0;
/// The largest coefficient that policy validation accepts.
const COEFFICIENT_MAX: f64 = 2.0;

/// Returns the upper bound of a modality's coefficient. Radiation is limited to 1. Its large weights come from rules
/// that keep identified natural sources below the hold thresholds, and a higher coefficient would cause containers with
/// such sources to be held.
fn max_coefficient(modality: Modality) -> f64 {
    if modality == Modality::Radiation {
        1.0
    } else {
        COEFFICIENT_MAX
    }
}

/// Returns all of a container's evidence, including that from a rescan.
fn all_evidence(sample: &LabelledSample) -> impl Iterator<Item = &Evidence> {
    sample.evidence.iter().chain(&sample.again)
}

/// A regression row: each modality's weight for one family, in nats.
struct Row {
    weights: Vec<f64>,
    family: ThreatFamily,
    threat: bool,
}

/// Fits a coefficient for each modality that occurs in the samples.
pub(super) fn fit(samples: &[&LabelledSample]) -> Vec<Coefficient> {
    let modalities: Vec<Modality> = Modality::ALL
        .into_iter()
        .filter(|modality| {
            samples
                .iter()
                .any(|sample| all_evidence(sample).any(|evidence| evidence.modality == *modality))
        })
        .collect();
    let rows = rows(samples, &modalities);
    // Repeatedly pin the coefficient that is furthest out of range to its bound, and refit the others.
    let mut fixed: Vec<Option<f64>> = vec![None; modalities.len()];
    let mut fitted = fit_by_newton(&rows, &fixed);
    while let Some((index, limit)) = worst_violation(&modalities, &fitted, &fixed) {
        if let Some(slot) = fixed.get_mut(index) {
            *slot = Some(limit);
        }
        fitted = fit_by_newton(&rows, &fixed);
    }
    modalities
        .into_iter()
        .zip(fitted)
        .map(|(modality, value)| Coefficient {
            modality,
            permille: (1000.0 * value.clamp(0.0, max_coefficient(modality))).round() as i32,
        })
        .collect()
}

/// Returns the index of the free coefficient that is furthest out of range, and the bound that it violates.
fn worst_violation(modalities: &[Modality], fitted: &[f64], fixed: &[Option<f64>]) -> Option<(usize, f64)> {
    let all = modalities.iter().zip(fitted).zip(fixed).enumerate();
    all.filter(|(_, (_, fixed))| fixed.is_none())
        .map(|(index, ((modality, value), _))| {
            let limit = value.clamp(0.0, max_coefficient(*modality));
            (index, limit, (value - limit).abs())
        })
        .filter(|(_, _, distance_out_of_range)| *distance_out_of_range > 0.0)
        .max_by(|a, b| a.2.total_cmp(&b.2))
        .map(|(index, limit, _)| (index, limit))
}

/// Builds one row per sample. Threats are positives for their own family. Compliant containers are negatives, assigned
/// to the families round-robin.
fn rows(samples: &[&LabelledSample], modalities: &[Modality]) -> Vec<Row> {
    let present_families: Vec<ThreatFamily> = ThreatFamily::ALL
        .into_iter()
        .filter(|family| samples.iter().any(|sample| sample.content == Some(*family)))
        .collect();
    let mut round_robin = present_families.iter().cycle();
    samples
        .iter()
        .filter_map(|sample| {
            let family = match sample.content {
                Some(family) => family,
                None => *round_robin.next()?,
            };
            let weights = modalities
                .iter()
                .map(|modality| {
                    let source_weights: Vec<f64> = all_evidence(sample)
                        .filter(|evidence| evidence.modality == *modality)
                        .filter_map(|evidence| {
                            Some(f64::from(evidence.final_step()?.weights.for_family(family)) / MILLI_DECIBANS_PER_NAT)
                        })
                        .collect();
                    // Average sources of the same modality, as fusion does at run time.
                    source_weights.iter().sum::<f64>() / source_weights.len().max(1) as f64
                })
                .collect();
            Some(Row {
                weights,
                family,
                threat: sample.content.is_some(),
            })
        })
        .collect()
}

/// Fits by maximum likelihood with one intercept per family. Returns the coefficients without the intercepts.
fn fit_by_newton(rows: &[Row], fixed: &[Option<f64>]) -> Vec<f64> {
    let modality_count = fixed.len();
    let size = modality_count + ThreatFamily::ALL.len();
    let mut beta: Vec<f64> = fixed
        .iter()
        .map(|fixed| fixed.unwrap_or(1.0))
        .chain(ThreatFamily::ALL.map(|_| 0.0))
        .collect();
    let start = beta.clone();
    for _ in 0..ITERATIONS_MAX {
        let mut gradient: Vec<f64> = beta
            .iter()
            .zip(&start)
            .map(|(current, start)| RIDGE * (current - start))
            .collect();
        let mut hessian: Vec<Vec<f64>> = (0..size)
            .map(|i| (0..size).map(|j| if i == j { RIDGE } else { 0.0 }).collect())
            .collect();
        for row in rows {
            let intercept = modality_count + row.family.index();
            // Visit only the non-zero features: the sensor weights and this family's intercept.
            let entries = || row.weights.iter().copied().enumerate().chain([(intercept, 1.0)]);
            let z: f64 = entries().map(|(i, x)| x * beta.get(i).copied().unwrap_or(0.0)).sum();
            let p = 1.0 / (1.0 + libm::exp(-z));
            let error = p - f64::from(u8::from(row.threat));
            let curvature = p * (1.0 - p);
            for (i, x) in entries() {
                if let Some(slope) = gradient.get_mut(i) {
                    *slope += error * x;
                }
                let Some(hessian_row) = hessian.get_mut(i) else {
                    continue;
                };
                for (j, y) in entries() {
                    if let Some(cell) = hessian_row.get_mut(j) {
                        *cell += curvature * x * y;
                    }
                }
            }
        }
        for (i, _) in fixed.iter().enumerate().filter(|(_, fixed)| fixed.is_some()) {
            pin_variable(&mut hessian, &mut gradient, i);
        }
        let step = solve(hessian, gradient);
        let largest = step.iter().fold(0.0_f64, |largest, step| largest.max(step.abs()));
        // Limit the step size. Far from the optimum the curvature vanishes and Newton's method overshoots.
        let step_scale = if largest > 1.0 { 1.0 / largest } else { 1.0 };
        for (value, step) in beta.iter_mut().zip(&step) {
            *value -= step_scale * step;
        }
        if largest < 1e-9 {
            break;
        }
    }
    beta.truncate(modality_count);
    beta
}

/// Removes one variable from the linear system by forcing its solution to zero.
fn pin_variable(matrix: &mut [Vec<f64>], rhs: &mut [f64], index: usize) {
    for (i, row) in matrix.iter_mut().enumerate() {
        for (j, cell) in row.iter_mut().enumerate() {
            if i == index || j == index {
                *cell = if i == j { 1.0 } else { 0.0 };
            }
        }
    }
    if let Some(value) = rhs.get_mut(index) {
        *value = 0.0;
    }
}

/// Gauss-Jordan elimination; the matrix is positive definite, so no pivoting is needed.
fn solve(mut matrix: Vec<Vec<f64>>, mut rhs: Vec<f64>) -> Vec<f64> {
    for i in 0..rhs.len() {
        let (Some(pivot_row), Some(value)) = (matrix.get(i).cloned(), rhs.get(i).copied()) else {
            continue;
        };
        let pivot = pivot_row.get(i).copied().unwrap_or(1.0);
        for (j, (row, target)) in matrix.iter_mut().zip(&mut rhs).enumerate() {
            if j == i {
                continue;
            }
            let factor = row.get(i).copied().unwrap_or(0.0) / pivot;
            for (cell, pivot_row_cell) in row.iter_mut().zip(&pivot_row) {
                *cell -= factor * pivot_row_cell;
            }
            *target -= factor * value;
        }
    }
    matrix
        .iter()
        .zip(&rhs)
        .enumerate()
        .map(|(i, (row, value))| value / row.get(i).copied().unwrap_or(1.0))
        .collect()
}
