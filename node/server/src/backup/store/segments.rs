//! Packs personal records and tombstones into segments. Each segment becomes one object in a backup store.
//!
//! Each entry consists of its commitment (the hash that identifies the record), its kind code (0 for a tombstone), a
//! big-endian u32 length and the bytes. Segment boundaries depend on the commitments (content-defined chunking), so a
//! new or erased record changes only nearby segments. The tail after the last full segment is split into smaller
//! segments, so that it is not uploaded in full with every backup.

use bytes::{Buf as _, BufMut as _};
use portcullis_domain::id::Digest;
use portcullis_personal::Record;

const MEAN_SEGMENT_BYTES: u64 = 512 << 10;
const MEAN_TAIL_SEGMENT_BYTES: u64 = 16 << 10;
/// Forces a segment boundary at this size.
const MAX_SEGMENT_BYTES: usize = 4 << 20;
const TOMBSTONE: u8 = 0;

/// The first eight bytes of a commitment, which are uniformly distributed.
pub(super) fn digest_prefix(id: Digest) -> u64 {
    (&id.0[..]).get_u64()
}

#[derive(Default)]
pub(super) struct Packer {
    buffer: Vec<u8>,
    /// Offsets at which to split `buffer` if it ends up as the tail.
    tail_boundaries: Vec<usize>,
}

impl Packer {
    /// Adds a record, or a tombstone if `record` is `None`. Returns a segment if this entry completes one.
    pub(super) fn push(&mut self, id: Digest, record: Option<&Record>) -> Option<Vec<u8>> {
        let (kind, bytes) = record.map_or((TOMBSTONE, &[][..]), |record| (record.kind().code(), record.bytes()));
        let start = self.buffer.len();
        self.buffer.put_slice(&id.0);
        self.buffer.put_u8(kind);
        self.buffer.put_u32(bytes.len() as u32);
        self.buffer.put_slice(bytes);
        let size = (self.buffer.len() - start) as u64;
        // An entry ends a segment with probability `size / MEAN_SEGMENT_BYTES`, which gives segments of about that mean
        // size.
        if digest_prefix(id) % MEAN_SEGMENT_BYTES < size || self.buffer.len() >= MAX_SEGMENT_BYTES {
            return Some(std::mem::take(self).buffer);
        }
        if digest_prefix(id) % MEAN_TAIL_SEGMENT_BYTES < size {
            self.tail_boundaries.push(self.buffer.len());
        }
        None
    }

    /// Returns the remaining entries as one segment, if there are any.
    pub(super) fn finish(self) -> Option<Vec<u8>> {
        Some(self.buffer).filter(|segment| !segment.is_empty())
    }

    /// The remaining segments.
    pub(super) fn tail(&self) -> impl Iterator<Item = &[u8]> {
        let starts = [0].into_iter().chain(self.tail_boundaries.iter().copied());
        let ends = self.tail_boundaries.iter().copied().chain([self.buffer.len()]);
        starts
            .zip(ends)
            .map(|(start, end)| &self.buffer[start..end])
            .filter(|segment| !segment.is_empty())
    }
}

/// Decodes a segment's entries. Records that do not match their commitments are skipped; tombstones cannot be verified.
pub(super) fn unpack(mut segment: &[u8]) -> impl Iterator<Item = (Digest, Option<Record>)> {
    std::iter::from_fn(move || {
        loop {
            let id = Digest(segment.split_off(..32)?.try_into().ok()?);
            let (kind, length) = (segment.try_get_u8().ok()?, segment.try_get_u32().ok()?);
            let bytes = segment.split_off(..length as usize)?;
            if kind == TOMBSTONE {
                return Some((id, None));
            }
            if let Ok(record) = Record::verified(id, kind, bytes.to_vec()) {
                return Some((id, Some(record)));
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use portcullis_personal::Kind;
    use rand::prelude::*;

    use super::*;

    type Entry = (Digest, Option<Record>);

    fn notes(count: u128) -> Vec<Entry> {
        let notes = (0..count).map(|number| Record::new(Kind::Note, number.to_be_bytes(), &[b'x'; 400]));
        notes.map(|note| (note.id(), Some(note))).collect()
    }

    fn pack(entries: &[Entry]) -> Vec<Vec<u8>> {
        let mut packer = Packer::default();
        let mut segments: Vec<_> = entries
            .iter()
            .filter_map(|(id, record)| packer.push(*id, record.as_ref()))
            .collect();
        segments.extend(packer.tail().map(<[u8]>::to_vec));
        segments
    }

    #[test]
    fn new_and_erased_records_change_only_their_segments() {
        let mut entries = notes(20_000);
        let (before, after) = (pack(&entries[..19_990]), pack(&entries));
        let added: usize = after
            .iter()
            .filter(|packed| !before.contains(packed))
            .map(Vec::len)
            .sum();
        assert!(added < 100_000, "{added} of 9 MB");
        entries[5_000].1 = None;
        let erased = pack(&entries);
        assert_eq!(erased.iter().filter(|packed| !after.contains(packed)).count(), 1);
        assert!(erased.iter().flat_map(|segment| unpack(segment)).eq(entries));
    }

    #[test]
    fn corrupt_segment_yields_preceding_records_and_no_invalid_ones() {
        let (mut random, entries) = (StdRng::seed_from_u64(2), notes(10));
        let intact = pack(&entries).concat();
        for _ in 0..1_000 {
            let (mut segment, at) = (intact.clone(), random.random_range(0..intact.len()));
            segment[at] = random.random();
            segment.truncate(random.random_range(at..2 * intact.len()));
            let records: Vec<Record> = unpack(&segment).filter_map(|(_, record)| record).collect();
            assert!(records.len() >= at / (intact.len() / 10));
            assert!(records.iter().all(|record| record.bytes().ends_with(&[b'x'; 400])));
        }
    }
}
