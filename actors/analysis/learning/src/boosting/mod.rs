//! Histogram-based gradient boosting of decision trees on the logistic loss, as in XGBoost and LightGBM. All tree
//! models are trained with this module.

mod bins;
mod calibrate;
mod grow;

pub(crate) use self::calibrate::Calibration;

use portcullis_detectors::risk::{MAX_NODE_VALUE, Node, Split, Tree};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use self::bins::BinEdges;
use self::grow::{BinnedData, GradientPair, Limits, UnscaledNode, grow};

/// Feature values, indexed as `matrix[feature][row]`.
pub(crate) type Matrix = Vec<Vec<i32>>;

/// Training hyperparameters.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BoostingParams {
    /// Seed for row and feature subsampling.
    pub(crate) seed: u64,
    /// Maximum number of trees.
    pub(crate) trees: usize,
    /// Training stops after this many trees without an improvement in validation loss.
    pub(crate) early_stopping_rounds: usize,
    /// Shrinkage factor applied to each tree.
    pub(crate) learning_rate: f64,
    /// Maximum number of leaves per tree.
    pub(crate) leaves: usize,
    /// Minimum sum of hessians in a leaf.
    pub(crate) min_child_hessian: f64,
    /// L2 regularisation of leaf values.
    pub(crate) l2: f64,
    /// Fraction of rows sampled for each tree.
    pub(crate) row_subsample: f64,
    /// Fraction of features sampled for each tree.
    pub(crate) feature_subsample: f64,
}

/// A labelled data set.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LabelledRows<'a> {
    pub(crate) matrix: &'a Matrix,
    pub(crate) outcomes: &'a [bool],
    /// Each row's weight in the loss.
    pub(crate) weights: &'a [f64],
    /// Each row's prior log-odds (natural log) from other sources. The trees fit only the residual.
    pub(crate) margins: &'a [f64],
}

/// The tree count and calibration selected on a validation set.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tuning {
    pub(crate) trees: usize,
    pub(crate) calibration: Calibration,
}

/// Trains on `training`, then selects the tree count and fits the calibration on `validation`. `progress` receives the
/// number of completed trees.
pub(crate) fn tune(
    training: LabelledRows<'_>,
    validation: LabelledRows<'_>,
    params: &BoostingParams,
    progress: &dyn Fn(u64),
) -> Tuning {
    tune_weighted(
        training,
        validation,
        &vec![1.0; validation.outcomes.len()],
        params,
        progress,
    )
}

/// Like [`tune`], but for a biased sample: the calibration weights the validation rows by `sample_weights`.
pub(crate) fn tune_weighted(
    training: LabelledRows<'_>,
    validation: LabelledRows<'_>,
    sample_weights: &[f64],
    params: &BoostingParams,
    progress: &dyn Fn(u64),
) -> Tuning {
    let mut scores = vec![0.0; validation.outcomes.len()];
    let (mut best_loss, mut best_tree_count, mut best_scores) = (f64::INFINITY, 0, scores.clone());
    let mut done = 0;
    let boosted = fit(training, params.trees, params, |intercept, tree| {
        for (row, score) in scores.iter_mut().enumerate() {
            *score += BoostedTrees::tree_value(tree, validation.matrix, row);
        }
        done += 1;
        let loss = loss(&scores, intercept, validation);
        if loss < best_loss {
            (best_loss, best_tree_count, best_scores) = (loss, done, scores.clone());
        }
        progress(done as u64);
        done < best_tree_count + params.early_stopping_rounds
    });
    let uncalibrated_scores: Vec<f64> = best_scores.iter().map(|score| score + boosted.base).collect();
    Tuning {
        trees: best_tree_count,
        calibration: Calibration::fit(
            &uncalibrated_scores,
            validation.margins,
            validation.outcomes,
            sample_weights,
        ),
    }
}

/// Returns the weighted mean logistic loss.
fn loss(scores: &[f64], intercept: f64, rows: LabelledRows<'_>) -> f64 {
    let mut sum = 0.0;
    let mut total_weight = 0.0;
    let prior = rows.margins.iter().map(|margin| margin + intercept);
    for (((score, prior), outcome), weight) in scores.iter().zip(prior).zip(rows.outcomes).zip(rows.weights) {
        let signed = if *outcome { score + prior } else { -(score + prior) };
        sum += weight * libm::log1p(libm::exp(-signed));
        total_weight += weight;
    }
    sum / total_weight
}

/// Converts natural log-odds to milli-decibans.
pub(crate) const MILLI_DECIBANS_PER_NAT: f64 = 10_000.0 * std::f64::consts::LOG10_E;

/// An ensemble of trees whose outputs sum to natural log-odds.
#[derive(Debug, Clone)]
pub(crate) struct BoostedTrees {
    /// The intercept, added to every row's score.
    pub(crate) base: f64,
    pub(crate) trees: Vec<Vec<ScaledNode>>,
}

/// A tree node whose value has been scaled by the learning rate.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ScaledNode {
    pub(crate) value: f64,
    /// Feature, threshold, left child, right child.
    pub(crate) split: Option<(usize, i32, usize, usize)>,
}

impl BoostedTrees {
    /// Returns the bias and trees in integer milli-decibans (10,000 times log10 of the odds). The calibration is
    /// applied to these values, so the model does not need to store it separately.
    pub(crate) fn quantise(&self, calibration: Calibration) -> (i32, Vec<Tree>) {
        let scale = calibration.slope * MILLI_DECIBANS_PER_NAT;
        let mut bias = self.base * scale + calibration.offset * MILLI_DECIBANS_PER_NAT;
        let mut trees = Vec::with_capacity(self.trees.len());
        for tree in &self.trees {
            let root = tree.first().map_or(0.0, |root| root.value);
            bias += root * scale;
            trees.push(Tree {
                nodes: tree.iter().map(|node| to_node(node, root, scale)).collect(),
            });
        }
        (libm::round(bias) as i32, trees)
    }

    /// Evaluates one tree on one row of `matrix`.
    pub(crate) fn tree_value(tree: &[ScaledNode], matrix: &Matrix, row: usize) -> f64 {
        let mut index = 0;
        loop {
            let node = tree[index];
            match node.split {
                None => return node.value,
                Some((feature, threshold, left, right)) => {
                    index = if matrix[feature][row] <= threshold { left } else { right };
                }
            }
        }
    }
}

/// Fits up to `trees` trees. Calls `on_tree` with the intercept and each new tree, and stops early if it returns false.
pub(crate) fn fit(
    rows: LabelledRows<'_>,
    trees: usize,
    params: &BoostingParams,
    mut on_tree: impl FnMut(f64, &[ScaledNode]) -> bool,
) -> BoostedTrees {
    let LabelledRows {
        matrix,
        outcomes,
        weights,
        margins,
    } = rows;
    let edges: Vec<BinEdges> = matrix.iter().map(|column| BinEdges::from_values(column)).collect();
    let bins: Vec<Vec<u8>> = matrix
        .iter()
        .zip(&edges)
        .map(|(column, edges)| column.iter().map(|value| edges.bin(*value)).collect())
        .collect();
    let data = BinnedData {
        edges: &edges,
        bins: &bins,
    };
    let mut rng = ChaCha8Rng::seed_from_u64(params.seed);
    let base = fit_intercept(rows);
    let mut scores: Vec<f64> = margins.iter().map(|margin| base + margin).collect();
    let mut boosted = BoostedTrees {
        base,
        trees: Vec::new(),
    };
    let limits = Limits {
        max_leaves: params.leaves,
        min_child_hessian: params.min_child_hessian,
        l2: params.l2,
    };
    for _ in 0..trees {
        let gradients: Vec<GradientPair> = scores
            .iter()
            .zip(outcomes)
            .zip(weights)
            .map(|((score, outcome), weight)| {
                let probability = 1.0 / (1.0 + libm::exp(-score));
                let target = f64::from(u8::from(*outcome));
                [
                    weight * (probability - target),
                    weight * (probability * (1.0 - probability)).max(1e-9),
                ]
            })
            .collect();
        let rows = sample(outcomes.len(), params.row_subsample, &mut rng);
        let features: Vec<usize> = sample(matrix.len(), params.feature_subsample, &mut rng)
            .into_iter()
            .map(|feature| feature as usize)
            .collect();
        let tree: Vec<ScaledNode> = grow(&data, &gradients, rows, &features, limits)
            .into_iter()
            .map(|UnscaledNode { value, split }| ScaledNode {
                value: value * params.learning_rate,
                split,
            })
            .collect();
        for (row, score) in scores.iter_mut().enumerate() {
            *score += BoostedTrees::tree_value(&tree, matrix, row);
        }
        let should_continue = on_tree(base, &tree);
        boosted.trees.push(tree);
        if !should_continue {
            break;
        }
    }
    boosted
}

/// Returns the constant that must be added to every row's prior log-odds so that the predicted positive rate equals the
/// observed rate. The observed rate is smoothed with a pseudo-count of 0.5 per class.
fn fit_intercept(rows: LabelledRows<'_>) -> f64 {
    let weighted = || rows.outcomes.iter().zip(rows.weights);
    let positive: f64 = weighted()
        .filter(|(outcome, _)| **outcome)
        .map(|(_, weight)| weight)
        .sum();
    let total_weight: f64 = rows.weights.iter().sum();
    let observed_rate = (positive + 0.5) / (total_weight + 1.0);
    let mut intercept = libm::log(observed_rate / (1.0 - observed_rate));
    if rows.margins.iter().all(|margin| *margin == 0.0) {
        return intercept;
    }
    for _ in 0..50 {
        let (mut expected, mut curvature) = (0.0, 1e-6);
        for (margin, weight) in rows.margins.iter().zip(rows.weights) {
            let probability = 1.0 / (1.0 + libm::exp(-(margin + intercept)));
            expected += weight * probability;
            curvature += weight * probability * (1.0 - probability);
        }
        intercept += ((observed_rate * total_weight - expected) / curvature).clamp(-1.0, 1.0);
    }
    intercept
}

fn to_node(node: &ScaledNode, root: f64, scale: f64) -> Node {
    let limit = f64::from(MAX_NODE_VALUE);
    Node {
        value: libm::round((node.value - root) * scale).clamp(-limit, limit) as i32,
        // The casts cannot truncate: options and encodings stay within a model's limits of 4096 nodes per tree and 1024
        // features.
        split: node.split.map(|(feature, threshold, left, right)| Split {
            feature: feature as u16,
            threshold,
            left: left as u16,
            right: right as u16,
        }),
    }
}

/// Samples each index below `count` with probability `share`. Returns all indices if the sample is empty.
fn sample(count: usize, share: f64, rng: &mut ChaCha8Rng) -> Vec<u32> {
    let taken: Vec<u32> = (0..count as u32)
        .filter(|_| f64::from(rng.next_u32()) < share * 4_294_967_296.0)
        .collect();
    if taken.is_empty() {
        (0..count as u32).collect()
    } else {
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options() -> BoostingParams {
        BoostingParams {
            seed: 1,
            trees: 600,
            early_stopping_rounds: 60,
            learning_rate: 0.3,
            leaves: 4,
            min_child_hessian: 0.1,
            l2: 5.0,
            row_subsample: 1.0,
            feature_subsample: 1.0,
        }
    }

    fn fit(
        matrix: &Matrix,
        outcomes: &[bool],
        weights: &[f64],
        trees: usize,
        params: &BoostingParams,
        on_tree: impl FnMut(f64, &[ScaledNode]) -> bool,
    ) -> BoostedTrees {
        let rows = LabelledRows {
            matrix,
            outcomes,
            weights,
            margins: &vec![0.0; outcomes.len()],
        };
        super::fit(rows, trees, params, on_tree)
    }

    fn score(boosted: &BoostedTrees, matrix: &Matrix, row: usize) -> f64 {
        let trees: f64 = boosted
            .trees
            .iter()
            .map(|tree| BoostedTrees::tree_value(tree, matrix, row))
            .sum();
        boosted.base + trees
    }

    #[test]
    fn trees_learn_feature_interactions() {
        // The label is the XOR of two features. A few extra rows break the symmetry, so that the first split has a
        // gain.
        let rows: Vec<(i32, i32)> = (0..430).map(|i| (i % 2, (i / 2) % 2)).chain([(1, 0); 20]).collect();
        let matrix: Matrix = vec![
            rows.iter().map(|row| row.0).collect(),
            rows.iter().map(|row| row.1).collect(),
        ];
        let outcomes: Vec<bool> = rows.iter().map(|row| row.0 != row.1).collect();
        let boosted = fit(&matrix, &outcomes, &vec![1.0; rows.len()], 60, &options(), |_, _| true);
        for (row, outcome) in outcomes.iter().enumerate() {
            let score = score(&boosted, &matrix, row);
            assert!(if *outcome { score > 2.0 } else { score < -2.0 }, "row {row}: {score}");
        }
    }

    #[test]
    fn a_leaf_takes_the_newton_step() {
        let matrix: Matrix = vec![vec![0, 0, 0, 0, 1, 1, 1, 1]];
        let outcomes = [false, false, false, false, true, true, true, true];
        let boosted = fit(&matrix, &outcomes, &[1.0; 8], 1, &options(), |_, _| true);
        // At the initial even odds, each row has gradient ±0.5 and hessian 0.25. Each leaf has four rows, and l2 is 5.
        let step = 0.3 * 2.0 / (1.0 + 5.0);
        assert!((score(&boosted, &matrix, 0) + step).abs() < 1e-12);
        assert!((score(&boosted, &matrix, 7) - step).abs() < 1e-12);
    }

    #[test]
    fn trees_do_not_relearn_the_margins() {
        let matrix: Matrix = vec![(0..400).map(|i| i % 2).collect()];
        let outcomes: Vec<bool> = (0..400).map(|i| i % 2 == 1 && i % 8 != 1).collect();
        // The positive rate is 3/4 where the feature is 1, and zero elsewhere. The margins already predict this, up to
        // a constant.
        let margins: Vec<f64> = (0..400).map(|i| if i % 2 == 1 { 8.0 } else { -6.0 }).collect();
        let rows = LabelledRows {
            matrix: &matrix,
            outcomes: &outcomes,
            weights: &[1.0; 400],
            margins: &margins,
        };
        let boosted = super::fit(rows, 20, &options(), |_, _| true);
        assert!((boosted.base + 8.0 - libm::log(3.0)).abs() < 0.1, "{}", boosted.base);
        for row in 0..2 {
            let learned = score(&boosted, &matrix, row) - boosted.base;
            assert!(learned.abs() < 0.1, "{row}: {learned}");
        }
    }

    #[test]
    fn fit_respects_leaf_limit_and_stop_callback() {
        let matrix: Matrix = vec![(0..500).map(|i| (i * 37) % 500).collect()];
        let outcomes: Vec<bool> = (0..500).map(|i| ((i * 37) % 500 / 20) % 2 == 0).collect();
        let mut trees = 0;
        let boosted = fit(&matrix, &outcomes, &[1.0; 500], 50, &options(), |_, _| {
            trees += 1;
            trees < 7
        });
        assert_eq!(boosted.trees.len(), 7);
        for tree in &boosted.trees {
            assert!(tree.iter().filter(|node| node.split.is_none()).count() <= 4);
        }
    }
}
