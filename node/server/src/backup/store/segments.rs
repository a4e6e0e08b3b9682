//! Personal records and tombstones, packed into the objects of a store.
//!
//! An entry is its commitment, the code of its kind (0 for a tombstone), a big-endian u32 length and the bytes. The commitments
//! decide where a segment ends (content-defined chunking), so a new or erased record changes only the segments around it. The
//! entries after the last full segment are cut finer, so that they are not all uploaded with every backup.

use bytes::{Buf as _, BufMut as _};
use portcullis_domain::id::Digest;
use portcullis_personal::Record;

/// The mean size of a full segment, and of those after the last one.
const FULL_BYTES: u64 = 512 << 10;
const TAIL_BYTES: u64 = 16 << 10;
/// A segment ends at this size, whatever its commitments.
const MAX_BYTES: usize = 4 << 20;
const TOMBSTONE: u8 = 0;

/// The first eight bytes of a commitment, which are uniformly distributed.
fn draw(id: Digest) -> u64 {
    (&id.0[..]).get_u64()
}

#[derive(Default)]
pub(super) struct Packer {
    open: Vec<u8>,
    /// Where `open` is cut if it turns out to be the tail.
    cuts: Vec<usize>,
}

impl Packer {
    /// Adds a record, or else a tombstone. Returns the segment that it completes.
    pub(super) fn push(&mut self, id: Digest, record: Option<&Record>) -> Option<Vec<u8>> {
        let (kind, bytes) = record.map_or((TOMBSTONE, &[][..]), |record| (record.kind().code(), record.bytes()));
        let start = self.open.len();
        self.open.put_slice(&id.0);
        self.open.put_u8(kind);
        self.open.put_u32(bytes.len() as u32);
        self.open.put_slice(bytes);
        let size = (self.open.len() - start) as u64;
        if draw(id) % FULL_BYTES < size || self.open.len() >= MAX_BYTES {
            return Some(std::mem::take(self).open);
        }
        if draw(id) % TAIL_BYTES < size {
            self.cuts.push(self.open.len());
        }
        None
    }

    /// The remaining segments.
    pub(super) fn tail(&self) -> impl Iterator<Item = &[u8]> {
        let starts = [0].into_iter().chain(self.cuts.iter().copied());
        let ends = self.cuts.iter().copied().chain([self.open.len()]);
        starts
            .zip(ends)
            .map(|(start, end)| &self.open[start..end])
            .filter(|segment| !segment.is_empty())
    }
}

/// The entries of a segment. Of a damaged one, it yields records that match their commitments; tombstones have no such proof.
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
        let added: usize = after.iter().filter(|one| !before.contains(one)).map(Vec::len).sum();
        assert!(added < 100_000, "{added} of 9 MB");
        entries[5_000].1 = None;
        let erased = pack(&entries);
        assert_eq!(erased.iter().filter(|one| !after.contains(one)).count(), 1);
        assert!(erased.iter().flat_map(|segment| unpack(segment)).eq(entries));
    }

    #[test]
    fn a_damaged_segment_yields_the_records_before_the_damage_and_no_other_content() {
        let (mut random, entries) = (StdRng::seed_from_u64(2), notes(10));
        let whole = pack(&entries).concat();
        for _ in 0..1_000 {
            let (mut segment, at) = (whole.clone(), random.random_range(0..whole.len()));
            segment[at] = random.random();
            segment.truncate(random.random_range(at..2 * whole.len()));
            let records: Vec<Record> = unpack(&segment).filter_map(|(_, record)| record).collect();
            assert!(records.len() >= at / (whole.len() / 10));
            assert!(records.iter().all(|record| record.bytes().ends_with(&[b'x'; 400])));
        }
    }
}
