//! Inclusion and consistency proofs (RFC 9162, section 2.1).
//!
//! A proof is the roots of some subtrees, from the bottom up. The `_ranges` functions say which, so that a prover can take the roots
//! from whatever it stores.

use std::ops::Range;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{node_hash, root_of};

use crate::checkpoint::Checkpoint;
use crate::error::Error;

/// Where a subtree of at least two leaves is split: after the largest power of two below its size.
fn middle(range: &Range<u64>) -> u64 {
    range.start + (1 << (range.end - range.start - 1).ilog2())
}

/// The subtrees of the inclusion proof of entry `index` in a tree of `size` leaves; none if it is beyond the tree.
pub fn inclusion_ranges(index: u64, size: u64) -> Vec<Range<u64>> {
    let (mut tree, mut ranges) = (0..size, Vec::new());
    while index < size && tree.end - tree.start > 1 {
        let middle = middle(&tree);
        let (left, right) = (tree.start..middle, middle..tree.end);
        let (inside, beside) = if index < middle { (left, right) } else { (right, left) };
        ranges.push(beside);
        tree = inside;
    }
    ranges.reverse();
    ranges
}

/// The subtrees of the consistency proof between two sizes; none unless `0 < old < new`.
pub fn consistency_ranges(old: u64, new: u64) -> Vec<Range<u64>> {
    let (mut tree, mut ranges) = (0..new, Vec::new());
    if old == 0 || old >= new {
        return ranges;
    }
    while tree.end != old {
        let middle = middle(&tree);
        let (left, right) = (tree.start..middle, middle..tree.end);
        let (inside, beside) = if old <= middle { (left, right) } else { (right, left) };
        ranges.push(beside);
        tree = inside;
    }
    // The verifier knows the root of the whole old tree.
    if tree.start > 0 {
        ranges.push(tree);
    }
    ranges.reverse();
    ranges
}

fn roots(hashes: &[Digest], ranges: Vec<Range<u64>>) -> Vec<Digest> {
    let root = |range: Range<u64>| root_of(hashes[range.start as usize..range.end as usize].iter().copied());
    ranges.into_iter().map(root).collect()
}

/// The inclusion proof of entry `index` in the tree over these leaf hashes, in linear time.
pub fn prove_inclusion(hashes: &[Digest], index: u64) -> Vec<Digest> {
    roots(hashes, inclusion_ranges(index, hashes.len() as u64))
}

/// The consistency proof from the first `old` of these leaf hashes to all of them, in linear time.
pub fn prove_consistency(hashes: &[Digest], old: u64) -> Vec<Digest> {
    roots(hashes, consistency_ranges(old, hashes.len() as u64))
}

/// Checks that the leaf with this hash is entry `index` of the checkpoint's tree.
///
/// # Errors
/// [`Error::NotIncluded`].
pub fn verify_inclusion(leaf_hash: Digest, index: u64, proof: &[Digest], tree: &Checkpoint) -> Result<(), Error> {
    let ranges = inclusion_ranges(index, tree.size);
    let up = |hash, (range, beside): (&Range<u64>, &Digest)| match range.start < index {
        true => node_hash(beside, &hash),
        false => node_hash(&hash, beside),
    };
    let root = ranges.iter().zip(proof).fold(leaf_hash, up);
    match index < tree.size && ranges.len() == proof.len() && root == tree.root {
        true => Ok(()),
        false => Err(Error::NotIncluded { index, size: tree.size }),
    }
}

/// Checks that the tree of `old` is a prefix of the tree of `new`. Origins are not compared: a restored log continues the tree of
/// its backup.
///
/// # Errors
/// [`Error::Inconsistent`].
pub fn verify_consistency(old: &Checkpoint, new: &Checkpoint, proof: &[Digest]) -> Result<(), Error> {
    let ranges = consistency_ranges(old.size, new.size);
    let (mut old_root, mut new_root) = (old.root, old.root);
    for (at, (range, hash)) in ranges.iter().zip(proof).enumerate() {
        if at == 0 && range.end == old.size {
            (old_root, new_root) = (*hash, *hash);
        } else if range.start < old.size {
            (old_root, new_root) = (node_hash(hash, &old_root), node_hash(hash, &new_root));
        } else {
            new_root = node_hash(&new_root, hash);
        }
    }
    let roots_match = match old.size {
        0 => old.root == root_of([]) && (new.size > 0 || new.root == old.root),
        _ => (old_root, new_root) == (old.root, new.root),
    };
    match old.size <= new.size && ranges.len() == proof.len() && roots_match {
        true => Ok(()),
        false => Err(Error::Inconsistent {
            old: old.size,
            new: new.size,
        }),
    }
}
