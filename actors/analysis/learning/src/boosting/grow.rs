//! Grows one regression tree on gradients, always splitting the leaf with the highest gain.

use super::bins::{BinEdges, MAX_BINS};

/// The gradient and hessian of the loss, for one row or summed over several.
pub(super) type GradientPair = [f64; 2];
/// Gradient and hessian sums for each bin of one feature.
type Histogram = [GradientPair; MAX_BINS];

/// Size limits and regularisation for one tree.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) max_leaves: usize,
    pub(super) min_child_hessian: f64,
    pub(super) l2: f64,
}

/// Training data as bin indices, one column per feature.
pub(super) struct BinnedData<'a> {
    pub(super) edges: &'a [BinEdges],
    pub(super) bins: &'a [Vec<u8>],
}

/// A tree node whose value is in natural log-odds, before the learning rate is applied.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnscaledNode {
    pub(super) value: f64,
    /// Feature, threshold, left child, right child.
    pub(super) split: Option<(usize, i32, usize, usize)>,
}

struct SplitCandidate {
    gain: f64,
    feature: usize,
    bin: usize,
    left: GradientPair,
}

struct Leaf {
    node: usize,
    rows: Vec<u32>,
    sums: GradientPair,
    histograms: Vec<Histogram>,
    best_split: Option<SplitCandidate>,
}

/// Grows a tree on `rows`, splitting only on `features`. `gradients` is indexed by row and covers the whole data set.
pub(super) fn grow(
    data: &BinnedData<'_>,
    gradients: &[GradientPair],
    rows: Vec<u32>,
    features: &[usize],
    limits: Limits,
) -> Vec<UnscaledNode> {
    let sums = sum_gradients(gradients, &rows);
    let mut nodes = vec![UnscaledNode {
        value: leaf_value(sums, limits),
        split: None,
    }];
    let mut root = Leaf {
        node: 0,
        sums,
        histograms: histograms(data, gradients, &rows, features),
        rows,
        best_split: None,
    };
    root.best_split = find_best_split(data, &root, features, limits);
    let mut leaves = vec![root];
    while leaves.len() < limits.max_leaves {
        let Some((index, _)) = leaves
            .iter()
            .enumerate()
            .filter_map(|(index, leaf)| Some((index, leaf.best_split.as_ref()?.gain)))
            .max_by(|a, b| a.1.total_cmp(&b.1).then(b.0.cmp(&a.0)))
        else {
            break;
        };
        let leaf = leaves.swap_remove(index);
        let Some(best) = &leaf.best_split else { break };
        let (left, right) = (nodes.len(), nodes.len() + 1);
        nodes[leaf.node].split = Some((best.feature, data.edges[best.feature].threshold(best.bin), left, right));
        let column = &data.bins[best.feature];
        let (left_rows, right_rows): (Vec<u32>, Vec<u32>) = leaf
            .rows
            .iter()
            .partition(|row| usize::from(column[**row as usize]) <= best.bin);
        let right_sums = [leaf.sums[0] - best.left[0], leaf.sums[1] - best.left[1]];
        // Build histograms only for the smaller child. Subtracting them from the parent's gives the larger child's.
        let small_is_left = left_rows.len() <= right_rows.len();
        let small = histograms(
            data,
            gradients,
            if small_is_left { &left_rows } else { &right_rows },
            features,
        );
        let mut large = leaf.histograms;
        for (large, small) in large.iter_mut().zip(&small) {
            for (large, small) in large.iter_mut().zip(small) {
                large[0] -= small[0];
                large[1] -= small[1];
            }
        }
        let (left_histograms, right_histograms) = if small_is_left { (small, large) } else { (large, small) };
        for (node, rows, sums, histograms) in [
            (left, left_rows, best.left, left_histograms),
            (right, right_rows, right_sums, right_histograms),
        ] {
            nodes.push(UnscaledNode {
                value: leaf_value(sums, limits),
                split: None,
            });
            let mut child = Leaf {
                node,
                rows,
                sums,
                histograms,
                best_split: None,
            };
            child.best_split = find_best_split(data, &child, features, limits);
            leaves.push(child);
        }
    }
    nodes
}

fn sum_gradients(gradients: &[GradientPair], rows: &[u32]) -> GradientPair {
    rows.iter().fold([0.0; 2], |sums, row| {
        let pair = gradients[*row as usize];
        [sums[0] + pair[0], sums[1] + pair[1]]
    })
}

/// Returns the Newton step: the negated sum of gradients, divided by the sum of hessians plus the L2 penalty.
fn leaf_value(sums: GradientPair, limits: Limits) -> f64 {
    -sums[0] / (sums[1] + limits.l2)
}

fn histograms(data: &BinnedData<'_>, gradients: &[GradientPair], rows: &[u32], features: &[usize]) -> Vec<Histogram> {
    // Gather the gradients once, so that the per-feature loops read them sequentially.
    let gathered: Vec<GradientPair> = rows.iter().map(|row| gradients[*row as usize]).collect();
    features
        .iter()
        .map(|feature| {
            let mut histogram = [[0.0; 2]; MAX_BINS];
            let column = &data.bins[*feature];
            for (row, pair) in rows.iter().zip(&gathered) {
                let bin = &mut histogram[usize::from(column[*row as usize])];
                bin[0] += pair[0];
                bin[1] += pair[1];
            }
            histogram
        })
        .collect()
}

/// Returns the split with the highest positive gain, if any (Chen and Guestrin 2016, equation 7).
fn find_best_split(data: &BinnedData<'_>, leaf: &Leaf, features: &[usize], limits: Limits) -> Option<SplitCandidate> {
    let score = |sums: GradientPair| sums[0] * sums[0] / (sums[1] + limits.l2);
    let parent_score = score(leaf.sums);
    let mut best: Option<SplitCandidate> = None;
    if leaf.sums[1] < 2.0 * limits.min_child_hessian {
        return None;
    }
    for (feature, histogram) in features.iter().zip(&leaf.histograms) {
        let mut left = [0.0; 2];
        let last = data.edges[*feature].bin_count().saturating_sub(1);
        for (bin, sums) in histogram.iter().enumerate().take(last) {
            left[0] += sums[0];
            left[1] += sums[1];
            let right = [leaf.sums[0] - left[0], leaf.sums[1] - left[1]];
            if left[1] < limits.min_child_hessian {
                continue;
            }
            if right[1] < limits.min_child_hessian {
                break;
            }
            let gain = score(left) + score(right) - parent_score;
            if gain > 1e-9 && best.as_ref().is_none_or(|best| gain > best.gain) {
                best = Some(SplitCandidate {
                    gain,
                    feature: *feature,
                    bin,
                    left,
                });
            }
        }
    }
    best
}
