//! The decision trees used by all trained models, and their canonical encoding. Every node has a value, so each split's
//! contribution to the result is an exact integer.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

/// Maximum number of trees in an ensemble.
const MAX_TREES: usize = 16_384;
/// Maximum number of nodes in a tree.
const MAX_NODES: usize = 4096;

/// Maximum absolute value of a node relative to the root, in milli-decibans.
pub const MAX_NODE_VALUE: u32 = 100_000;

/// A threshold test on one feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Split {
    /// Index of the feature in the model.
    pub feature: u16,
    /// Values up to and including the threshold go left.
    pub threshold: i32,
    /// Index of the left child, always greater than its parent's.
    pub left: u16,
    /// Index of the right child, always greater than its parent's.
    pub right: u16,
}

/// A node of a tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Node {
    /// Score of an item that reaches this node, in milli-decibans. Always 0 at the root.
    pub value: i32,
    /// The node's split, or `None` for a leaf.
    pub split: Option<Split>,
}

/// A decision tree with its root at index 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tree {
    /// The nodes, each parent before its children.
    pub nodes: Vec<Node>,
}

impl Tree {
    /// Walks to a leaf and returns its value. Each step adds `child.value - parent.value` to the split feature's
    /// contribution, so the additions sum to the leaf value.
    pub(crate) fn walk(&self, values: &[i32], contributions: &mut [i32]) -> i32 {
        let mut current = self.nodes.first();
        let mut value = 0;
        while let Some(node) = current {
            let Some(split) = node.split else { break };
            let feature = usize::from(split.feature);
            let goes_left = values.get(feature).is_some_and(|value| *value <= split.threshold);
            let next = self
                .nodes
                .get(usize::from(if goes_left { split.left } else { split.right }));
            if let (Some(next), Some(contribution)) = (next, contributions.get_mut(feature)) {
                *contribution += next.value - value;
                value = next.value;
            }
            current = next;
        }
        value
    }

    /// Like [`walk`](Self::walk), but allows unknown values. A split on an unknown value contributes nothing and
    /// follows both branches, weighted by their share of the training rows. The shares are recovered from the node
    /// values, since a node's value is the weighted mean of its children's values.
    pub(crate) fn walk_averaging(&self, values: &[Option<i32>], contributions: &mut [f64]) {
        let node = |index: u16| self.nodes.get(usize::from(index));
        let mut stack = Vec::from_iter(node(0).map(|root| (root, 1.0)));
        while let Some((current, probability)) = stack.pop() {
            let Some(split) = current.split else { continue };
            let index = usize::from(split.feature);
            let (Some(left), Some(right), Some(contribution)) =
                (node(split.left), node(split.right), contributions.get_mut(index))
            else {
                continue;
            };
            if let Some(value) = values.get(index).copied().flatten() {
                let next = if value <= split.threshold { left } else { right };
                *contribution += probability * f64::from(next.value - current.value);
                stack.push((next, probability));
            } else {
                let left_share = match left.value - right.value {
                    0 => 0.5,
                    difference => (f64::from(current.value - right.value) / f64::from(difference)).clamp(0.0, 1.0),
                };
                stack.extend([
                    (left, probability * left_share),
                    (right, probability * (1.0 - left_share)),
                ]);
            }
        }
    }

    /// Validates the tree and returns the largest sum of absolute contributions on any path from the root.
    pub(crate) fn check(&self, feature_count: usize) -> Result<i64, String> {
        let count = self.nodes.len();
        match self.nodes.first() {
            None => return Err("a tree has no nodes".to_owned()),
            Some(root) if root.value != 0 => return Err("the root of a tree has a value other than 0".to_owned()),
            Some(_) => {}
        }
        // The path sum for each node. One forward pass suffices because children follow their parents.
        let mut path_sums: Vec<Option<i64>> = vec![None; count];
        if let Some(root) = path_sums.first_mut() {
            *root = Some(0);
        }
        let mut max_sum = 0;
        for (index, node) in self.nodes.iter().enumerate() {
            if node.value.unsigned_abs() > MAX_NODE_VALUE {
                return Err(format!(
                    "the value of node {index} exceeds {MAX_NODE_VALUE} milli-decibans"
                ));
            }
            let Some(path_sum) = path_sums.get(index).copied().flatten() else {
                return Err(format!("no split leads to node {index}"));
            };
            max_sum = max_sum.max(path_sum);
            let Some(split) = node.split else { continue };
            if usize::from(split.feature) >= feature_count {
                return Err(format!(
                    "node {index} refers to feature {}, which does not exist",
                    split.feature
                ));
            }
            for child in [split.left, split.right] {
                let child = usize::from(child);
                let (Some(child_node), Some(child_sum)) = (self.nodes.get(child), path_sums.get_mut(child)) else {
                    return Err(format!("node {index} leads to node {child}, which does not exist"));
                };
                if child <= index || child_sum.is_some() {
                    return Err(format!("node {index} leads back to node {child}"));
                }
                *child_sum = Some(path_sum + (i64::from(child_node.value) - i64::from(node.value)).abs());
            }
        }
        Ok(max_sum)
    }
}

/// Rejects ensembles that exceed the decoder's limits.
pub(crate) fn check_sizes(trees: &[Tree]) -> Result<(), String> {
    check_count("trees", trees.len(), MAX_TREES)?;
    trees
        .iter()
        .try_for_each(|tree| check_count("nodes in a tree", tree.nodes.len(), MAX_NODES))
}

/// Fails if `count` exceeds `limit`.
pub(crate) fn check_count(what: &str, count: usize, limit: usize) -> Result<(), String> {
    if count > limit {
        return Err(format!("{count} {what}; at most {limit} are allowed"));
    }
    Ok(())
}

/// Encodes a length-prefixed list. Its length was validated when the model was built.
pub(crate) fn put_list<T>(list: &[T], out: &mut Vec<u8>, put: impl Fn(&T, &mut Vec<u8>)) {
    u32::try_from(list.len()).unwrap_or(u32::MAX).put(out);
    for element in list {
        put(element, out);
    }
}

/// Decodes a length-prefixed list of at most `limit` elements.
pub(crate) fn take_list<T>(
    reader: &mut Reader<'_>,
    limit: usize,
    what: &'static str,
    take: impl Fn(&mut Reader<'_>) -> Result<T, CodecError>,
) -> Result<Vec<T>, CodecError> {
    let count = u32::take(reader)? as usize;
    if count > limit {
        let why = format!("{count} entries; at most {limit} are allowed");
        return Err(CodecError::Invalid { what, why });
    }
    if count > reader.remaining() {
        return Err(CodecError::Truncated { what });
    }
    (0..count).map(|_| take(reader)).collect()
}

/// Encodes a tree ensemble.
pub(crate) fn put_trees(trees: &[Tree], out: &mut Vec<u8>) {
    put_list(trees, out, |tree, out| put_list(&tree.nodes, out, put_node));
}

/// Decodes a tree ensemble.
pub(crate) fn take_trees(reader: &mut Reader<'_>) -> Result<Vec<Tree>, CodecError> {
    take_list(reader, MAX_TREES, "trees", |reader| {
        let nodes = take_list(reader, MAX_NODES, "nodes", take_node)?;
        Ok(Tree { nodes })
    })
}

fn put_node(node: &Node, out: &mut Vec<u8>) {
    node.value.put(out);
    match node.split {
        None => out.push(0),
        Some(split) => {
            out.push(1);
            split.feature.put(out);
            split.threshold.put(out);
            split.left.put(out);
            split.right.put(out);
        }
    }
}

fn take_node(reader: &mut Reader<'_>) -> Result<Node, CodecError> {
    let value = i32::take(reader)?;
    let split = match bool::take(reader)? {
        false => None,
        true => Some(Split {
            feature: u16::take(reader)?,
            threshold: i32::take(reader)?,
            left: u16::take(reader)?,
            right: u16::take(reader)?,
        }),
    };
    Ok(Node { value, split })
}
