//! Rules out sealed packs without disk access. Otherwise each lookup of an absent or old blob would read the table of
//! every pack, and a year of images fills thousands.

use portcullis_domain::id::Digest;

use super::pack::Extents;
use super::{Blobs, Inner, locked, table};

/// The first four bytes of each digest in a pack, sorted.
pub(super) struct PackFilter(Box<[u32]>);

impl PackFilter {
    pub(super) fn new(extents: &Extents) -> Self {
        let mut fingerprints: Box<[u32]> = extents.keys().copied().map(fingerprint).collect();
        fingerprints.sort_unstable();
        Self(fingerprints)
    }

    fn matches(&self, digest: Digest) -> bool {
        self.0.binary_search(&fingerprint(digest)).is_ok()
    }
}

fn fingerprint(Digest([a, b, c, d, ..]): Digest) -> u32 {
    u32::from_be_bytes([a, b, c, d])
}

impl Blobs {
    /// Returns the memory that the loaded filters take.
    pub(crate) fn filter_bytes(&self) -> usize {
        locked(&self.0.filters)
            .values()
            .map(|filter| size_of_val(&*filter.0))
            .sum()
    }
}

impl Inner {
    /// Returns `false` only if the sealed pack's table lacks the blob. Loads the pack's filter on first use.
    pub(super) fn may_contain(&self, pack: u64, digest: Digest) -> bool {
        if let Some(filter) = locked(&self.filters).get(&pack) {
            return filter.matches(digest);
        }
        // The lookup that follows rebuilds a damaged table, or reports the error.
        let Ok(extents) = table::extents(&*self.disk, &self.path(&table::file_name(pack)), pack) else {
            return true;
        };
        let filter = PackFilter::new(&extents);
        locked(&self.filters).entry(pack).or_insert(filter).matches(digest)
    }
}
