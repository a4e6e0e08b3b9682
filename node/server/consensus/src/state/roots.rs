//! Detects diverging decision logs. Each replica stores its recent pairs of log size and Merkle root, and checks its
//! peers' pairs against them.

use std::collections::VecDeque;

use portcullis_domain::id::Digest;

/// The number of pairs to keep. Replicas that are more than this many pairs apart can only be compared once the slower
/// one has caught up.
const MAX_PAIRS: usize = 8192;

/// The result of comparing a log root with this replica's root at the same size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RootComparison {
    /// The roots match.
    Same,
    /// The roots differ, so one of the two replicas is wrong.
    Different,
    /// No root is recorded for that size: it is too new, too old, or not at a Raft entry boundary.
    Unknown,
}

/// Recent (size, root) pairs in ascending size. A pair is recorded after each Raft entry, so all replicas record the
/// same sizes.
#[derive(Debug, Default)]
pub(crate) struct RecentRoots {
    pairs: VecDeque<(u64, Digest)>,
}

impl RecentRoots {
    /// Records a pair, unless its size is no larger than the last one.
    pub(crate) fn push(&mut self, size: u64, root: Digest) {
        if self.pairs.back().is_some_and(|(last, _)| size <= *last) {
            return;
        }
        if self.pairs.len() == MAX_PAIRS {
            self.pairs.pop_front();
        }
        self.pairs.push_back((size, root));
    }

    pub(crate) fn check(&self, size: u64, root: &Digest) -> RootComparison {
        match self.pairs.binary_search_by_key(&size, |(size, _)| *size) {
            Ok(at) if self.pairs[at].1 == *root => RootComparison::Same,
            Ok(_) => RootComparison::Different,
            Err(_) => RootComparison::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_equal_different_and_unknown_roots() {
        let mut roots = RecentRoots::default();
        for size in [0, 2, 2, 5] {
            roots.push(size, Digest([size as u8; 32]));
        }
        assert_eq!(roots.check(2, &Digest([2; 32])), RootComparison::Same);
        assert_eq!(roots.check(5, &Digest([2; 32])), RootComparison::Different);
        assert_eq!(roots.check(3, &Digest([3; 32])), RootComparison::Unknown);
        assert_eq!(roots.check(9, &Digest([9; 32])), RootComparison::Unknown);
    }

    #[test]
    fn old_pairs_are_evicted() {
        let mut roots = RecentRoots::default();
        for size in 0..=MAX_PAIRS as u64 {
            roots.push(size, Digest([0; 32]));
        }
        assert_eq!(roots.check(0, &Digest([0; 32])), RootComparison::Unknown);
        assert_eq!(roots.check(1, &Digest([0; 32])), RootComparison::Same);
        assert_eq!(roots.pairs.len(), MAX_PAIRS);
    }
}
