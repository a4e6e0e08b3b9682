//! The index by inspection: for each inspection, a posting list of the log entries about it.
//!
//! A posting list holds ascending entry numbers as delta-encoded varints (LEB128): base 128, low digits first, with the high
//! bit set on all digits but the last. Ten entries a few thousand apart take about twenty bytes.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;

use bytes::Bytes;
use portcullis_domain::event::Event;

use crate::decision_log::bundle::BUNDLE_LEAVES;
use crate::decision_log::leaf_cache::LeafCache;
use crate::index::state_store::{
    INDEXED_COUNT_KEY, StateBatch, StateStore, container_prefix, inspection_key, numbered_key, time_prefix,
};
use crate::storage::encoding::invalid;

/// Appends `entry` to a posting list that ends with `last`.
fn push_posting(postings: &mut Vec<u8>, last: Option<u64>, entry: u64) {
    let mut rest = last.map_or(entry, |last| entry - last);
    while rest >= 0x80 {
        postings.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    postings.push(rest as u8);
}

/// Decodes a posting list into ascending entry numbers.
pub(crate) fn decode_postings(postings: &[u8]) -> io::Result<Vec<u64>> {
    let damaged = || invalid("a list of entries in the index is damaged");
    let mut entries: Vec<u64> = Vec::new();
    let mut digits = postings.iter();
    while let Some(first) = digits.next() {
        let mut delta = u64::from(first & 0x7f);
        let (mut digit, mut shift) = (first, 7);
        while digit & 0x80 != 0 {
            digit = digits.next().ok_or_else(damaged)?;
            let part = u64::from(digit & 0x7f);
            if shift > 63 || part << shift >> shift != part {
                return Err(damaged());
            }
            delta |= part << shift;
            shift += 7;
        }
        let next = match entries.last() {
            None => delta,
            Some(last) if delta > 0 => last.checked_add(delta).ok_or_else(damaged)?,
            Some(_) => return Err(damaged()),
        };
        entries.push(next);
    }
    Ok(entries)
}

/// A posting list that may still grow.
#[derive(Debug)]
struct OpenPostingList {
    postings: Vec<u8>,
    last: Option<u64>,
}

/// Builds the index writes for the entries that follow those in the store.
pub(crate) fn build_batch(
    store: &dyn StateStore,
    entries: &[(u64, Bytes)],
    leaf_cache: &LeafCache,
) -> io::Result<StateBatch> {
    let (mut puts, mut lists) = (Vec::new(), BTreeMap::new());
    for (entry, leaf) in entries {
        let leaf = leaf_cache
            .decode(*entry, leaf)
            .map_err(|error| invalid(format!("entry {entry} of the decision log: {error}")))?;
        if entry.is_multiple_of(BUNDLE_LEAVES) {
            puts.push((numbered_key(time_prefix(leaf.at), *entry), Vec::new()));
        }
        let opens_inspection = matches!(leaf.event, Event::Announced { .. });
        let subjects = leaf.event.subjects();
        for inspection in subjects.inspections {
            let list = match lists.entry(inspection.0) {
                Entry::Occupied(loaded) => loaded.into_mut(),
                Entry::Vacant(slot) => slot.insert(OpenPostingList::load(store, inspection.0, opens_inspection)?),
            };
            if list.last.is_none_or(|last| last < *entry) {
                push_posting(&mut list.postings, list.last, *entry);
                list.last = Some(*entry);
            }
            if let Some(container) = subjects.equipment.as_ref().filter(|_| opens_inspection) {
                puts.push((numbered_key(container_prefix(container), inspection.0), Vec::new()));
            }
        }
    }
    if let Some((last, _)) = entries.last() {
        puts.push((INDEXED_COUNT_KEY.to_vec(), (last + 1).to_be_bytes().to_vec()));
    }
    puts.extend(lists.into_iter().map(|(no, list)| (inspection_key(no), list.postings)));
    Ok(StateBatch { puts, checkpoint: None })
}

impl OpenPostingList {
    /// Loads an inspection's posting list; it is empty if the inspection is just opening.
    fn load(store: &dyn StateStore, inspection_no: u64, is_new: bool) -> io::Result<Self> {
        let postings = match is_new {
            true => Vec::new(),
            false => store.get(&inspection_key(inspection_no))?.unwrap_or_default(),
        };
        let last = decode_postings(&postings)?.last().copied();
        Ok(Self { postings, last })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn encode_postings(numbers: &[u64]) -> Vec<u8> {
        let mut postings = Vec::new();
        let mut last = None;
        for number in numbers {
            push_posting(&mut postings, last, *number);
            last = Some(*number);
        }
        postings
    }

    #[test]
    fn typical_posting_list_takes_about_twenty_bytes() {
        let numbers: Vec<u64> = (0..10).map(|number| 9_000_000 + number * 3_000).collect();
        assert_eq!(encode_postings(&numbers).len(), 4 + 9 * 2);
    }

    /// `cargo test -p portcullis-consensus --lib a_million_inspections -- --ignored --nocapture`
    #[test]
    #[ignore = "manual: takes minutes; measures build time, size and reopen time of an index of a million inspections"]
    fn a_million_inspections_of_ten_entries() {
        use crate::index::sled_store::SledStore;

        const COUNT: u64 = 1_000_000;
        const STEPS: u64 = 10;
        /// Number of inspections that are open at the same time.
        const OPEN: u64 = 500;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let store = SledStore::open(&path).unwrap();
        let started = std::time::Instant::now();
        let mut indexing_time = std::time::Duration::ZERO;
        let mut next = 0;
        while next < COUNT * STEPS {
            let until = (next + 16 * 1024).min(COUNT * STEPS);
            // Groups of inspections go through their ten steps concurrently.
            let entries: Vec<(u64, Bytes)> = (next..until)
                .map(|entry| {
                    let (group, index_in_group) = (entry / (OPEN * STEPS), entry % (OPEN * STEPS));
                    let leaf = samples::leaf(
                        entry,
                        group * OPEN + index_in_group % OPEN,
                        index_in_group / OPEN,
                        STEPS,
                    );
                    (entry, leaf)
                })
                .collect();
            let since = std::time::Instant::now();
            let batch = build_batch(&store, &entries, &LeafCache::default()).unwrap();
            store.apply(batch).unwrap();
            store.flush().unwrap();
            indexing_time += since.elapsed();
            next = until;
        }
        eprintln!(
            "{} entries in {:.0} s ({:.0} s of it for the leaves), {} MB on disk, {} MB resident",
            COUNT * STEPS,
            started.elapsed().as_secs_f64(),
            (started.elapsed() - indexing_time).as_secs_f64(),
            store.disk_bytes() >> 20,
            samples::resident_bytes() >> 20,
        );
        drop(store);
        let resident = samples::resident_bytes();
        let since = std::time::Instant::now();
        let store = SledStore::open(&path).unwrap();
        let opened = since.elapsed();
        for inspection_no in (0..COUNT).step_by(997) {
            let postings = store.get(&inspection_key(inspection_no)).unwrap().unwrap();
            assert_eq!(decode_postings(&postings).unwrap().len() as u64, STEPS);
        }
        eprintln!(
            "opened again in {} ms; {} MB more resident after 1000 look-ups",
            opened.as_millis(),
            samples::resident_bytes().saturating_sub(resident) >> 20
        );
    }

    /// Leaves for the measurement.
    mod samples {
        use bytes::Bytes;
        use portcullis_domain::event::{Actor, Event, Leaf};
        use portcullis_domain::id::{CommandNo, InspectionNo, Principal, RequestId, SourceId, TerminalId, Timestamp};
        use portcullis_domain::manifest::{Announcement, Manifest};

        pub(super) fn leaf(entry: u64, inspection_no: u64, step: u64, steps: u64) -> Bytes {
            let inspection = InspectionNo(inspection_no);
            // Real container numbers arrive in no order.
            let equipment = format!("ABCU{:07}", inspection_no * 6_180_341 % 10_000_000)
                .parse()
                .unwrap();
            let event = match step {
                0 => Event::Announced {
                    inspection,
                    announcement: Announcement {
                        equipment,
                        terminal: TerminalId::new("T1").unwrap(),
                        ready_at: None,
                        due_at: None,
                        priority: 0,
                        manifest: Manifest::default().into(),
                        findings: Vec::new(),
                    },
                    findings: Vec::new(),
                },
                last if last + 1 == steps => Event::Departed { inspection, equipment },
                _ => Event::Enqueued { inspection },
            };
            let leaf = Leaf {
                number: CommandNo(entry),
                at: Timestamp(entry),
                actor: Actor::External {
                    source: SourceId::new("tos-1").unwrap(),
                    request: RequestId::new("r").unwrap(),
                    principal: Principal::new("tos-1").unwrap(),
                },
                event,
                salt: None,
            };
            leaf.bytes().into()
        }

        pub(super) fn resident_bytes() -> usize {
            let statm = std::fs::read_to_string("/proc/self/statm").unwrap();
            statm.split(' ').nth(1).unwrap().parse::<usize>().unwrap() * 4096
        }
    }

    proptest! {
        #[test]
        fn posting_list_round_trips(numbers in prop::collection::btree_set(any::<u64>(), 0..40)) {
            let numbers: Vec<u64> = numbers.into_iter().collect();
            prop_assert_eq!(decode_postings(&encode_postings(&numbers)).unwrap(), numbers);
        }

        #[test]
        fn arbitrary_bytes_decode_to_ascending_numbers_or_fail(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
            if let Ok(numbers) = decode_postings(&bytes) {
                prop_assert!(numbers.is_sorted_by(|one, next| one < next));
            }
        }
    }
}
