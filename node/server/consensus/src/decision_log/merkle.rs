//! RFC 6962 Merkle trees, computed from the hashes of equally sized subtrees.
//!
//! The decision log is stored in pages of 256 leaves and bundles of 4096 leaves, and each is a complete subtree. A
//! bundle's root can therefore be computed from one hash per page. Likewise, the log's root can be computed from one
//! hash per bundle, where the last bundle may be partial.

use bytes::Bytes;
use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{leaf_hash, node_hash, root_of};

/// Returns the root over leaf hashes, or over the roots of equally sized subtrees. An empty tree's root is the SHA-256
/// of empty input.
pub(crate) fn root(hashes: &[Digest]) -> Digest {
    match hashes {
        [] => Digest::of(&[]),
        [one] => *one,
        many => {
            let (left, right) = many.split_at(split_point(many.len()));
            node_hash(&root(left), &root(right))
        }
    }
}

/// Returns a decision log's root, given the roots of its full bundles and the leaves that follow them.
pub(crate) fn log_root(bundles: &[Digest], unbundled: &[Bytes]) -> Digest {
    if unbundled.is_empty() {
        return root(bundles);
    }
    let mut hashes = bundles.to_vec();
    hashes.push(root_of(unbundled.iter().map(|leaf| leaf_hash(leaf))));
    root(&hashes)
}

/// Returns the inclusion path of `hashes[index]`: the sibling hashes from leaf to root, with `true` for a left sibling.
pub(crate) fn inclusion_path(hashes: &[Digest], index: usize) -> Vec<(bool, Digest)> {
    if hashes.len() < 2 {
        return Vec::new();
    }
    let (left, right) = hashes.split_at(split_point(hashes.len()));
    let (mut path, sibling) = match index.checked_sub(left.len()) {
        None => (self::inclusion_path(left, index), (false, root(right))),
        Some(index) => (self::inclusion_path(right, index), (true, root(left))),
    };
    path.push(sibling);
    path
}

/// Returns the largest power of two below `count`. Requires `count >= 2`.
fn split_point(count: usize) -> usize {
    count.next_power_of_two() / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(count: usize) -> Vec<Digest> {
        (0..count).map(|i| leaf_hash(&i.to_be_bytes())).collect()
    }

    #[test]
    fn roots_match_rfc_6962_vectors() {
        // Test vectors of the certificate-transparency project: the empty tree and its first leaves.
        assert_eq!(
            root(&[]).to_string(),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
        let leaves: [&[u8]; 3] = [b"", &[0], &[0x10]];
        let leaves: Vec<Digest> = leaves.iter().map(|leaf| leaf_hash(leaf)).collect();
        assert_eq!(
            root(&leaves[..1]).to_string(),
            "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d"
        );
        assert_eq!(
            root(&leaves[..2]).to_string(),
            "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125"
        );
        assert_eq!(
            root(&leaves).to_string(),
            "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77"
        );
    }

    #[test]
    fn root_over_bundles_equals_root_over_leaves() {
        for count in (1..70).chain([255, 256, 257, 511, 512, 513, 1000, 1024, 1300]) {
            let leaves = hashes(count);
            for bundle in [1, 2, 16, 256] {
                let bundles: Vec<Digest> = leaves.chunks(bundle).map(root).collect();
                assert_eq!(root(&bundles), root(&leaves), "{count} leaves in bundles of {bundle}");
            }
            assert_eq!(
                root_of(leaves.iter().copied()),
                root(&leaves),
                "{count} leaves one by one"
            );
        }
    }
}
