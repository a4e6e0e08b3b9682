//! The bundle format: a file of 4096 consecutive decision log entries, byte-identical on every replica. The entries are
//! called leaves, because they are the leaves of the log's Merkle tree.
//!
//! ```text
//! "PTLB"  u8 format 2  u16 group  u64 number  u32 leaves
//! 16 x (u32 length of the page, 32 bytes Merkle root of the page)
//! 16 pages of 256 x (u32 length, bytes)
//! ```
//! Integers are big-endian. The first leaf is entry `number * 4096`. Each page can be read and verified on its own: its
//! leaves hash to the page root in the header, and the page roots hash to the bundle root, which is known from the
//! log's Merkle tree. This covers every byte of the file, so there is no separate checksum.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use portcullis_domain::event::LEAF_MAX;
use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{leaf_hash, leaf_hashes, root_of};
use portcullis_ledger::Leaves;

use crate::decision_log::merkle;
use crate::raft_log::types::GROUP;
use crate::storage::encoding::{get_bytes, invalid, truncated_field};

pub(crate) const BUNDLE_LEAVES: u64 = 4096;
pub(crate) const PAGE_LEAVES: u64 = 256;
pub(crate) const MAX_BUNDLE_BYTES: u64 = HEADER_BYTES as u64 + BUNDLE_LEAVES * (4 + LEAF_MAX as u64);
/// Number of bytes that [`BundleHeader::decode`] needs.
pub(crate) const HEADER_BYTES: usize = PREAMBLE_BYTES + BUNDLE_PAGES * (4 + 32);

const BUNDLE_PAGES: usize = (BUNDLE_LEAVES / PAGE_LEAVES) as usize;
const PREAMBLE_BYTES: usize = 4 + 1 + 2 + 8 + 4;
const MAGIC: &[u8; 4] = b"PTLB";
const FORMAT: u8 = 2;

/// An encoded bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Bundle {
    pub(crate) number: u64,
    /// Merkle root of its leaves.
    pub(crate) root: Digest,
    pub(crate) file: Bytes,
}

/// A leaf with the hash that was computed when its command was applied.
#[derive(Debug, Clone)]
pub(crate) struct HashedLeaf {
    pub(crate) bytes: Bytes,
    pub(crate) hash: Digest,
}

impl From<Bytes> for HashedLeaf {
    fn from(bytes: Bytes) -> Self {
        let hash = leaf_hash(&bytes);
        Self { bytes, hash }
    }
}

impl HashedLeaf {
    /// Splits newly applied leaves into individual values that share one allocation.
    pub(crate) fn split_batch(leaves: Leaves) -> impl Iterator<Item = Self> {
        let (mut bytes, ends) = leaves.into_parts();
        // Leaves stay in memory for a long time, so release unused capacity. For example, a batch of duplicate requests
        // produces no leaves, so most of its buffer is unused.
        if bytes.len() < bytes.capacity() / 2 {
            bytes.shrink_to_fit();
        }
        let bytes = Bytes::from(bytes);
        let mut start = 0;
        ends.map(move |(end, hash)| Self {
            bytes: bytes.slice(std::mem::replace(&mut start, end)..end),
            hash,
        })
    }
}

/// The header of a bundle file, with the length and Merkle root of each page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BundleHeader {
    /// Merkle root of all leaves.
    pub(crate) root: Digest,
    pages: [(u32, Digest); BUNDLE_PAGES],
}

impl Bundle {
    /// Hashes and encodes exactly [`BUNDLE_LEAVES`] leaves.
    pub(crate) fn from_leaves(number: u64, leaves: &[Bytes]) -> Self {
        let hashes = leaf_hashes(&leaves.iter().map(Bytes::as_ref).collect::<Vec<_>>());
        let pairs = leaves.iter().cloned().zip(hashes);
        let hashed: Vec<HashedLeaf> = pairs.map(|(bytes, hash)| HashedLeaf { bytes, hash }).collect();
        Self::from_hashed_leaves(number, &hashed, &mut BytesMut::new())
    }

    /// Encodes exactly [`BUNDLE_LEAVES`] leaves into `buffer`. The allocation can be reused once the bundle is dropped,
    /// which matters because allocating this much memory costs as much as filling it.
    pub(crate) fn from_hashed_leaves(number: u64, leaves: &[HashedLeaf], buffer: &mut BytesMut) -> Self {
        assert_eq!(leaves.len() as u64, BUNDLE_LEAVES, "a bundle must be full");
        let size: usize = leaves.iter().map(|leaf| 4 + leaf.bytes.len()).sum();
        let out = buffer;
        out.reserve(HEADER_BYTES + size);
        out.put_slice(MAGIC);
        out.put_u8(FORMAT);
        out.put_u16(GROUP);
        out.put_u64(number);
        out.put_u32(leaves.len() as u32);
        let mut roots = Vec::with_capacity(BUNDLE_PAGES);
        for page in leaves.chunks(PAGE_LEAVES as usize) {
            let length: usize = page.iter().map(|leaf| 4 + leaf.bytes.len()).sum();
            let root = root_of(page.iter().map(|leaf| leaf.hash));
            out.put_u32(length as u32);
            out.put_slice(&root.0);
            roots.push(root);
        }
        for leaf in leaves {
            out.put_u32(leaf.bytes.len() as u32);
            out.put_slice(&leaf.bytes);
        }
        Bundle {
            number,
            root: merkle::root(&roots),
            file: out.split().freeze(),
        }
    }

    /// Verifies every byte of an untrusted file against the expected bundle number and root.
    pub(crate) fn verify(number: u64, root: Digest, file: Bytes) -> io::Result<Self> {
        let header = BundleHeader::decode(number, &file)?;
        if header.root != root {
            return Err(header.root_mismatch(&root));
        }
        if file.len() as u64 != header.file_bytes() {
            return Err(invalid(format!(
                "it has {} bytes, but its header specifies {}",
                file.len(),
                header.file_bytes()
            )));
        }
        for index in 0..BUNDLE_PAGES {
            let (offset, length) = header.page_extent(index);
            let mut page = &file[offset as usize..offset as usize + length];
            let mut leaves = Vec::with_capacity(PAGE_LEAVES as usize);
            for _ in 0..PAGE_LEAVES {
                let length = page.try_get_u32().map_err(truncated_field)? as usize;
                leaves.push(page.get(..length).ok_or_else(|| invalid("a leaf is truncated"))?);
                page.advance(length);
            }
            header.verify_page(index, page.len(), &leaves)?;
        }
        Ok(Bundle { number, root, file })
    }

    /// Returns all leaves as zero-copy slices of the file.
    pub(crate) fn leaves(&self) -> io::Result<Vec<Bytes>> {
        let mut rest = self.file.slice(HEADER_BYTES..);
        (0..BUNDLE_LEAVES).map(|_| get_bytes(&mut rest)).collect()
    }

    pub(crate) fn file_name(number: u64) -> String {
        format!("{number:020}.bundle")
    }

    /// Parses the bundle number from a file name.
    pub(crate) fn parse_file_name(name: &str) -> Option<u64> {
        name.strip_suffix(".bundle")?.parse().ok()
    }
}

impl BundleHeader {
    /// Decodes the first [`HEADER_BYTES`] of a bundle file.
    pub(crate) fn decode(number: u64, file: &[u8]) -> io::Result<Self> {
        let mut rest = file.get(..HEADER_BYTES).ok_or_else(|| invalid("the file is cut off"))?;
        if &rest[..4] != MAGIC {
            return Err(invalid("it is not a bundle"));
        }
        rest.advance(4);
        let format = rest.get_u8();
        if format != FORMAT {
            return Err(invalid(format!(
                "the bundle has format {format}, but this binary supports {FORMAT}"
            )));
        }
        let group = rest.get_u16();
        if group != GROUP {
            return Err(invalid(format!("the bundle belongs to group {group}")));
        }
        let found = rest.get_u64();
        if found != number {
            return Err(invalid(format!("it is bundle {found}, not {number}")));
        }
        let count = rest.get_u32();
        if u64::from(count) != BUNDLE_LEAVES {
            return Err(invalid(format!("it has {count} leaves, not {BUNDLE_LEAVES}")));
        }
        let pages = std::array::from_fn(|_| {
            let length = rest.get_u32();
            let mut root = Digest([0; 32]);
            rest.copy_to_slice(&mut root.0);
            (length, root)
        });
        let roots = pages.map(|(_, root)| root);
        Ok(BundleHeader {
            root: merkle::root(&roots),
            pages,
        })
    }

    /// Returns a page's offset and length in bytes.
    pub(crate) fn page_extent(&self, index: usize) -> (u64, usize) {
        let preceding_page_bytes: u64 = self.pages[..index].iter().map(|(length, _)| u64::from(*length)).sum();
        (HEADER_BYTES as u64 + preceding_page_bytes, self.pages[index].0 as usize)
    }

    /// Decodes a page's leaves and verifies them against the page root.
    pub(crate) fn decode_page(&self, index: usize, bytes: Bytes) -> io::Result<Vec<Bytes>> {
        let mut rest = bytes;
        let mut leaves = Vec::with_capacity(PAGE_LEAVES as usize);
        for _ in 0..PAGE_LEAVES {
            leaves.push(get_bytes(&mut rest)?);
        }
        self.verify_page(index, rest.len(), &leaves.iter().map(Bytes::as_ref).collect::<Vec<_>>())?;
        Ok(leaves)
    }

    /// Returns the error for a bundle whose root does not match the log's Merkle tree.
    pub(crate) fn root_mismatch(&self, expected: &Digest) -> io::Error {
        invalid(format!("its root is {}, but the log expects {expected}", self.root))
    }

    fn verify_page(&self, index: usize, trailing_bytes: usize, leaves: &[&[u8]]) -> io::Result<()> {
        if trailing_bytes > 0 {
            return Err(invalid(format!("{trailing_bytes} bytes are left over in page {index}")));
        }
        if root_of(leaf_hashes(leaves)) != self.pages[index].1 {
            return Err(invalid(format!(
                "the leaves of page {index} do not have the root recorded in the header"
            )));
        }
        Ok(())
    }

    fn file_bytes(&self) -> u64 {
        let (offset, length) = self.page_extent(BUNDLE_PAGES - 1);
        offset + length as u64
    }
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    fn leaves() -> Vec<Bytes> {
        (0..BUNDLE_LEAVES as u32)
            .map(|i| Bytes::from(i.to_be_bytes().repeat(3)))
            .collect()
    }

    #[test]
    fn verify_accepts_intact_bundle_and_rejects_any_change() {
        let bundle = Bundle::from_leaves(3, &leaves());
        let verify = |file: Vec<u8>| Bundle::verify(3, bundle.root, file.into());
        let bytes = bundle.file.to_vec();
        assert_eq!(verify(bytes.clone()).unwrap(), bundle);
        assert!(Bundle::verify(4, bundle.root, bundle.file.clone()).is_err());
        let other = Bundle::verify(3, Digest::of(b"other"), bundle.file.clone()).unwrap_err();
        assert!(other.to_string().contains("its root is"), "{other}");
        for at in (0..HEADER_BYTES).chain((HEADER_BYTES..bytes.len()).step_by(997)) {
            let mut bad = bytes.clone();
            bad[at] ^= 1;
            assert!(verify(bad).is_err(), "byte {at}");
        }
        for length in [0, 3, HEADER_BYTES - 1, HEADER_BYTES, bytes.len() - 1] {
            assert!(verify(bytes[..length].to_vec()).is_err(), "cut after {length}");
        }
        let mut longer = bytes;
        longer.push(0);
        assert!(verify(longer).is_err());
    }

    #[test]
    fn page_is_verified_independently() {
        let leaves = leaves();
        let bundle = Bundle::from_leaves(0, &leaves);
        let header = BundleHeader::decode(0, &bundle.file).unwrap();
        assert_eq!(header.root, bundle.root);
        let (offset, length) = header.page_extent(5);
        let bytes = bundle.file.slice(offset as usize..offset as usize + length);
        assert_eq!(header.decode_page(5, bytes.clone()).unwrap(), leaves[5 * 256..6 * 256]);
        assert!(header.decode_page(6, bytes.clone()).is_err());
        assert!(header.decode_page(5, bytes.slice(..length - 1)).is_err());
    }

    #[test]
    fn bundle_root_equals_merkle_root_of_leaves() {
        let leaves = leaves();
        let hashes: Vec<Digest> = leaves.iter().map(|leaf| leaf_hash(leaf)).collect();
        assert_eq!(Bundle::from_leaves(0, &leaves).root, merkle::root(&hashes));
    }

    #[test]
    fn bundle_encoding_is_stable() {
        let sum = Sha256::digest(Bundle::from_leaves(1, &leaves()).file);
        assert_eq!(
            hex::encode(sum),
            "29eda534bf5b31e60c50593eac2b0759de914951f6311eff8189e5abb9e3dd04"
        );
    }
}
