//! Binary deltas between two versions of a file.
//!
//! A delta is a sequence of steps. Each step starts with three big-endian u64 values, `literal_len`, `offset` and
//! `copy_len`, followed by `literal_len` bytes. Applying the step appends those bytes to the output, and then copies
//! `copy_len` bytes from `offset` in the old version.

use std::collections::HashMap;

use bytes::{Buf as _, BufMut as _};

/// The old version is indexed in blocks of this size.
const BLOCK_BYTES: usize = 128;
/// The base of the polynomial rolling hash.
const HASH_BASE: u64 = 0x9e37_79b9_7f4a_7c15;
/// The weight of the byte that has just left the window.
const OUTGOING_BYTE_WEIGHT: u64 = HASH_BASE.wrapping_pow(BLOCK_BYTES as u32);

fn roll(hash: u64, byte: &u8) -> u64 {
    hash.wrapping_mul(HASH_BASE).wrapping_add(u64::from(*byte))
}

/// Finds the first window of `new` that equals a block of `old`, and returns its offsets in `old` and `new`.
fn next_match(blocks: &HashMap<u64, usize>, old: &[u8], new: &[u8]) -> Option<(usize, usize)> {
    let (mut hash, mut new_offset) = (new.get(..BLOCK_BYTES)?.iter().fold(0, roll), 0);
    while !blocks.is_empty() {
        if let Some(&old_offset) = blocks.get(&hash)
            && old[old_offset..old_offset + BLOCK_BYTES] == new[new_offset..new_offset + BLOCK_BYTES]
        {
            return Some((old_offset, new_offset));
        }
        hash = roll(hash, new.get(new_offset + BLOCK_BYTES)?)
            .wrapping_sub(OUTGOING_BYTE_WEIGHT.wrapping_mul(u64::from(new[new_offset])));
        new_offset += 1;
    }
    None
}

fn common_prefix_len<T: PartialEq>(left: impl Iterator<Item = T>, right: impl Iterator<Item = T>) -> usize {
    left.zip(right).take_while(|(left, right)| left == right).count()
}

pub(super) fn between(old: &[u8], mut new: &[u8]) -> Vec<u8> {
    let hashes = old
        .as_chunks::<BLOCK_BYTES>()
        .0
        .iter()
        .map(|block| block.iter().fold(0, roll));
    // Map duplicate blocks to their first occurrence, so that a run of them is copied in one step.
    let blocks = hashes
        .enumerate()
        .rev()
        .map(|(number, hash)| (hash, number * BLOCK_BYTES))
        .collect();
    let mut delta = Vec::new();
    while !new.is_empty() {
        let (old_offset, new_offset) = next_match(&blocks, old, new).unwrap_or((old.len(), new.len()));
        // Extend the match backwards and forwards for as long as the bytes are equal.
        let matched_before = common_prefix_len(old[..old_offset].iter().rev(), new[..new_offset].iter().rev());
        let matched_after = common_prefix_len(old[old_offset..].iter(), new[new_offset..].iter());
        for number in [
            new_offset - matched_before,
            old_offset - matched_before,
            matched_before + matched_after,
        ] {
            delta.put_u64(number as u64);
        }
        delta.put_slice(&new[..new_offset - matched_before]);
        new = &new[new_offset + matched_after..];
    }
    delta
}

/// Applies a delta to `old`. Returns `None` if the delta is malformed, refers beyond `old`, or allocation fails.
pub(super) fn apply(old: &[u8], mut delta: &[u8]) -> Option<Vec<u8>> {
    let mut new = Vec::with_capacity(old.len() + delta.len());
    while !delta.is_empty() {
        let mut read_number = || usize::try_from(delta.try_get_u64().ok()?).ok();
        let (literal_len, offset, copy_len) = (read_number()?, read_number()?, read_number()?);
        for bytes in [delta.split_off(..literal_len)?, old.get(offset..)?.get(..copy_len)?] {
            new.try_reserve(bytes.len()).ok()?;
            new.extend_from_slice(bytes);
        }
    }
    Some(new)
}

#[cfg(test)]
mod tests {
    use rand::prelude::*;

    use super::*;

    #[test]
    fn delta_size_tracks_the_edits_and_corruption_does_not_panic() {
        let mut random = StdRng::seed_from_u64(1);
        for round in 0..200 {
            let mut old = vec![0_u8; round * 100];
            random.fill_bytes(&mut old);
            let (mut new, edits) = (old.clone(), round % 5);
            for _ in 0..edits {
                let at = random.random_range(0..=new.len());
                let end = new.len().min(at + random.random_range(0..300));
                new.splice(at..end, vec![7; random.random_range(0..40)]);
            }
            let mut delta = between(&old, &new);
            assert_eq!(apply(&old, &delta).as_ref(), Some(&new), "{round}");
            assert!(delta.len() <= 24 + edits * 3 * BLOCK_BYTES, "{round}: {}", delta.len());
            assert_eq!(apply(&[], &between(&[], &new)).as_ref(), Some(&new));
            if let Some((_, truncated)) = delta.split_last() {
                assert_eq!(apply(&old, truncated), None);
                *delta.choose_mut(&mut random).unwrap() = random.random();
                apply(&old, &delta);
            }
        }
    }
}
