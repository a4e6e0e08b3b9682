//! An ordered map that packs many key-value pairs into each value of a sled tree.
//!
//! sled's pages hold at most 16 keys, however small they are. Every page takes memory even while it is not cached, and
//! time at startup.
//! ```text
//! sled key:    u8 tag  0x00  the block's last key     or, for the tag's final block:  u8 tag  0x01
//! sled value:  n x (u32 length, key, u32 length, value), in ascending order
//! ```
//! Integers are big-endian. A key's tag is its first byte, and tags share no block, so a counter is rewritten alone.
//! Keys are never removed, so no block is empty.

use std::collections::BTreeMap;
use std::io;

use bytes::BufMut;
use sled::IVec;

use crate::storage::encoding::invalid;

/// A block is split above this size, about 2 kB. Each change rewrites a whole block.
const MAX_BLOCK_PAIRS: usize = 64;

type Pair<'a> = (&'a [u8], &'a [u8]);

#[derive(Debug)]
pub(super) struct BlockTree(pub(super) sled::Tree);

impl BlockTree {
    /// Inserts or overwrites pairs atomically. If a key repeats, its last value wins.
    pub(super) fn insert_all<'a>(&mut self, pairs: impl Iterator<Item = Pair<'a>>) -> io::Result<()> {
        let mut pending = BTreeMap::from_iter(pairs).into_iter().peekable();
        let (mut changes, mut changed_blocks) = (sled::Batch::default(), 0);
        while let Some((key, _)) = pending.peek() {
            let (bound, block) = self.block_for(key)?;
            let mut merged = decode(&block)?;
            while let Some(pair) = pending.next_if(|(key, _)| bound_at(key)[..] <= bound[..]) {
                match merged.binary_search_by_key(&pair.0, |(key, _)| *key) {
                    Ok(at) => merged[at] = pair,
                    Err(at) => merged.insert(at, pair),
                }
            }
            let block_count = merged.len().div_ceil(MAX_BLOCK_PAIRS);
            let mut parts = merged.chunks(merged.len().div_ceil(block_count)).peekable();
            while let Some(part) = parts.next() {
                match parts.peek() {
                    Some(_) => changes.insert(bound_at(part[part.len() - 1].0), encode(part)),
                    None => changes.insert(bound.clone(), encode(part)),
                }
            }
            changed_blocks += block_count;
        }
        self.0.apply_batch(changes)?;
        // Each change leaves a stale copy of a page in memory. sled frees a few such copies every so many API calls,
        // and a whole batch counts as only one call. So make one dummy read per change. Otherwise, batches of thousands
        // of changes use gigabytes of memory.
        for _ in 0..changed_blocks {
            self.0.get(b"")?;
        }
        Ok(())
    }

    pub(super) fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let (_, block) = self.block_for(key)?;
        let pair = decode(&block)?.into_iter().find(|pair| pair.0 == key);
        Ok(pair.map(|(_, value)| value.to_vec()))
    }

    /// Returns up to `max` keys with `prefix`, in ascending order starting at `from`.
    pub(super) fn keys(&self, prefix: &[u8], from: &[u8], max: usize) -> io::Result<Vec<Vec<u8>>> {
        let mut keys = Vec::new();
        for block in self.0.range(bound_at(from)..).values() {
            for (key, _) in decode(&block?)?.into_iter().filter(|(key, _)| *key >= from) {
                if !key.starts_with(prefix) || keys.len() == max {
                    return Ok(keys);
                }
                keys.push(key.to_vec());
            }
        }
        Ok(keys)
    }

    /// Returns the greatest key that is less than `end`.
    pub(super) fn key_before(&self, end: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let search = |block: &[u8]| -> io::Result<_> {
            let pair = decode(block)?.into_iter().rfind(|(key, _)| *key < end);
            Ok(pair.map(|(key, _)| key.to_vec()))
        };
        let (bound, block) = self.block_for(end)?;
        match search(&block)? {
            Some(key) => Ok(Some(key)),
            None => search(&self.0.get_lt(bound)?.unwrap_or_default().1),
        }
    }

    /// Returns the sled key and content of the block in which `key` belongs. The content is empty for a new tag.
    fn block_for(&self, key: &[u8]) -> io::Result<(IVec, IVec)> {
        let final_bound = vec![tag(key), 1];
        let found = self.0.range(bound_at(key)..=final_bound.clone()).next().transpose()?;
        Ok(found.unwrap_or_else(|| (final_bound.into(), IVec::default())))
    }
}

fn tag(key: &[u8]) -> u8 {
    key.first().copied().unwrap_or(0)
}

/// Returns the sled key of a block that ends with `key`.
fn bound_at(key: &[u8]) -> Vec<u8> {
    [&[tag(key), 0], key].concat()
}

fn encode(pairs: &[Pair<'_>]) -> Vec<u8> {
    let mut block = Vec::new();
    for field in pairs.iter().flat_map(|(key, value)| [key, value]) {
        block.put_u32(field.len() as u32);
        block.put_slice(field);
    }
    block
}

fn decode(mut block: &[u8]) -> io::Result<Vec<Pair<'_>>> {
    let mut pairs = Vec::with_capacity(MAX_BLOCK_PAIRS);
    while !block.is_empty() {
        let pair = take_field(&mut block).zip(take_field(&mut block));
        pairs.push(pair.ok_or_else(|| invalid("a block of the index is damaged"))?);
    }
    Ok(pairs)
}

fn take_field<'a>(block: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = block.split_first_chunk()?;
    let (field, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    *block = rest;
    Some(field)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::Digest;

    use super::*;

    /// Returns a key of one to four bytes. Many keys repeat, or are prefixes of others.
    fn key(number: u32) -> Vec<u8> {
        let hash = Digest::of(&number.to_be_bytes()).0;
        [hash[0] % 3 * 127, hash[1], hash[2] % 2 * 255, hash[3]][..usize::from(hash[4] % 8).min(3) + 1].to_vec()
    }

    #[test]
    fn behaves_like_an_ordered_map_with_a_fraction_of_the_sled_keys() {
        let folder = tempfile::tempdir().unwrap();
        let db = sled::open(folder.path()).unwrap();
        let (mut tree, mut model) = (BlockTree(db.open_tree("blocks").unwrap()), BTreeMap::new());
        let mut next = 0_u32;
        for count in [0, 1, 2, 100, 200, 1, 5_000, 7, 1_000, 2_000] {
            let pairs = Vec::from_iter((next..next + count).map(|number| (key(number), number.to_be_bytes().to_vec())));
            next += count;
            tree.insert_all(pairs.iter().map(|(key, value)| (&key[..], &value[..])))
                .unwrap();
            model.extend(pairs);
            for key in (0..next + 200).map(key).chain([vec![1], vec![255]]) {
                assert_eq!(tree.get(&key).unwrap().as_ref(), model.get(&key));
                let before = model.range(..key.clone()).next_back().map(|(key, _)| key.clone());
                assert_eq!(tree.key_before(&key).unwrap(), before);
                let after = model.range(key.clone()..).map(|(key, _)| key.clone()).take(3);
                let after = Vec::from_iter(after.filter(|other| other[0] == key[0]));
                assert_eq!(tree.keys(&key[..1], &key, 3).unwrap(), after);
            }
        }
        assert!(tree.keys(b"", b"", usize::MAX).unwrap().iter().eq(model.keys()));
        assert!(tree.0.len() * MAX_BLOCK_PAIRS / 2 < model.len(), "{}", tree.0.len());
    }

    #[test]
    fn block_bytes_are_stable_and_truncation_is_an_error() {
        let block = encode(&[(b"k", b"vv")]);
        assert_eq!(block, b"\0\0\0\x01k\0\0\0\x02vv");
        assert!((1..block.len()).all(|length| decode(&block[..length]).is_err()));
    }
}
