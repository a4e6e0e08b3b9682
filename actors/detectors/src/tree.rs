//! Decision trees with a value at every node, so that each split's share of the result is an integer; what every learned model is
//! made of, with their canonical bytes.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

/// Greatest number of trees in one sum.
const TREES: usize = 16_384;
/// Greatest number of nodes in one tree.
const NODES: usize = 4096;

/// No node may be worth more than this, in milli-decibans, above or below the root of its tree.
pub const NODE_LIMIT: u32 = 100_000;

/// A question: values up to the threshold go left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Split {
    /// Position of the feature in the model.
    pub feature: u16,
    /// The greatest value that goes left.
    pub threshold: i32,
    /// Position of the left child in the tree; greater than that of its parent.
    pub left: u16,
    /// Position of the right child in the tree; greater than that of its parent.
    pub right: u16,
}

/// A node of a tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Node {
    /// What an item that gets here is worth, in milli-decibans; 0 at the root.
    pub value: i32,
    /// Where it goes on; nothing at a leaf.
    pub split: Option<Split>,
}

/// A tree; the root comes first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tree {
    /// The nodes, each parent before its children.
    pub nodes: Vec<Node>,
}

impl Tree {
    /// Walks down and adds to the share of each split's feature what the step is worth: the child's value minus the
    /// parent's. The shares telescope to the value of the leaf, which is returned.
    pub(crate) fn walk(&self, values: &[i32], shares: &mut [i32]) -> i32 {
        let mut here = self.nodes.first();
        let mut value = 0;
        while let Some(node) = here {
            let Some(split) = node.split else { break };
            let at = usize::from(split.feature);
            let left = values.get(at).is_some_and(|value| *value <= split.threshold);
            let next = self.nodes.get(usize::from(if left { split.left } else { split.right }));
            if let (Some(next), Some(share)) = (next, shares.get_mut(at)) {
                *share += next.value - value;
                value = next.value;
            }
            here = next;
        }
        value
    }

    /// Like [`walk`](Self::walk) with some values unknown: at a split on one of these it goes both ways, in the proportion of the
    /// training rows, and the step counts for nothing. That proportion follows from the nodes, since the value of each is the mean
    /// of its children's.
    pub(crate) fn walk_averaging(&self, values: &[Option<i32>], shares: &mut [f64]) {
        let node = |at: u16| self.nodes.get(usize::from(at));
        let mut open = Vec::from_iter(node(0).map(|root| (root, 1.0)));
        while let Some((here, reach)) = open.pop() {
            let Some(split) = here.split else { continue };
            let at = usize::from(split.feature);
            let (Some(left), Some(right), Some(share)) = (node(split.left), node(split.right), shares.get_mut(at))
            else {
                continue;
            };
            if let Some(value) = values.get(at).copied().flatten() {
                let next = if value <= split.threshold { left } else { right };
                *share += reach * f64::from(next.value - here.value);
                open.push((next, reach));
            } else {
                let to_left = match left.value - right.value {
                    0 => 0.5,
                    apart => (f64::from(here.value - right.value) / f64::from(apart)).clamp(0.0, 1.0),
                };
                open.extend([(left, reach * to_left), (right, reach * (1.0 - to_left))]);
            }
        }
    }

    /// Refuses what is not a tree, and else returns the greatest sum of steps, each without its sign, on any way down.
    pub(crate) fn check(&self, features: usize) -> Result<i64, String> {
        let count = self.nodes.len();
        match self.nodes.first() {
            None => return Err("a tree has no nodes".to_owned()),
            Some(root) if root.value != 0 => return Err("the root of a tree has a value other than 0".to_owned()),
            Some(_) => {}
        }
        // The sum of steps to each node; filled in from above, since children come later.
        let mut steps: Vec<Option<i64>> = vec![None; count];
        if let Some(root) = steps.first_mut() {
            *root = Some(0);
        }
        let mut most = 0;
        for (at, node) in self.nodes.iter().enumerate() {
            if node.value.unsigned_abs() > NODE_LIMIT {
                return Err(format!("the value of node {at} exceeds {NODE_LIMIT} milli-decibans"));
            }
            let Some(so_far) = steps.get(at).copied().flatten() else {
                return Err(format!("no split leads to node {at}"));
            };
            most = most.max(so_far);
            let Some(split) = node.split else { continue };
            if usize::from(split.feature) >= features {
                return Err(format!(
                    "node {at} refers to feature {}, which does not exist",
                    split.feature
                ));
            }
            for child in [split.left, split.right] {
                let child = usize::from(child);
                let (Some(below), Some(step)) = (self.nodes.get(child), steps.get_mut(child)) else {
                    return Err(format!("node {at} leads to node {child}, which does not exist"));
                };
                if child <= at || step.is_some() {
                    return Err(format!("node {at} leads back to node {child}"));
                }
                *step = Some(so_far + (i64::from(below.value) - i64::from(node.value)).abs());
            }
        }
        Ok(most)
    }
}

/// Refuses sums of trees that are larger than a reader accepts.
pub(crate) fn check_sizes(trees: &[Tree]) -> Result<(), String> {
    within("trees", trees.len(), TREES)?;
    trees
        .iter()
        .try_for_each(|tree| within("nodes in a tree", tree.nodes.len(), NODES))
}

/// Refuses a list that is longer than its bound.
pub(crate) fn within(what: &str, count: usize, most: usize) -> Result<(), String> {
    if count > most {
        return Err(format!("{count} {what}; at most {most} are allowed"));
    }
    Ok(())
}

/// Writes a list with its length; one that is longer than its bound was refused when the model was made.
pub(crate) fn put_list<T>(list: &[T], out: &mut Vec<u8>, put: impl Fn(&T, &mut Vec<u8>)) {
    u32::try_from(list.len()).unwrap_or(u32::MAX).put(out);
    for element in list {
        put(element, out);
    }
}

/// Reads a list of at most so many.
pub(crate) fn take_list<T>(
    from: &mut Reader<'_>,
    most: usize,
    what: &'static str,
    take: impl Fn(&mut Reader<'_>) -> Result<T, CodecError>,
) -> Result<Vec<T>, CodecError> {
    let count = u32::take(from)? as usize;
    if count > most {
        let why = format!("{count} entries; at most {most} are allowed");
        return Err(CodecError::Invalid { what, why });
    }
    if count > from.remaining() {
        return Err(CodecError::Truncated { what });
    }
    (0..count).map(|_| take(from)).collect()
}

/// Writes trees.
pub(crate) fn put_trees(trees: &[Tree], out: &mut Vec<u8>) {
    put_list(trees, out, |tree, out| put_list(&tree.nodes, out, put_node));
}

/// Reads trees.
pub(crate) fn take_trees(from: &mut Reader<'_>) -> Result<Vec<Tree>, CodecError> {
    take_list(from, TREES, "trees", |from| {
        let nodes = take_list(from, NODES, "nodes", take_node)?;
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

fn take_node(from: &mut Reader<'_>) -> Result<Node, CodecError> {
    let value = i32::take(from)?;
    let split = match bool::take(from)? {
        false => None,
        true => Some(Split {
            feature: u16::take(from)?,
            threshold: i32::take(from)?,
            left: u16::take(from)?,
            right: u16::take(from)?,
        }),
    };
    Ok(Node { value, split })
}
