//! Integration tests for the store: byte-level erasure, trader histories, watch-list hits, expiry and backups.
#![allow(clippy::unwrap_used)]

use std::path::Path;

use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::manifest::{PartyRole, Personal};
use portcullis_domain::selection::TraderHistory;
use portcullis_personal::{BackupParts, Change, Cursor, Cutoffs, Error, HitStatus, Kind, Lookup, Record, Store};

const KEY: [u8; 32] = [7; 32];
const IMPORTER: Kind = Kind::Party(PartyRole::Importer);

fn record(kind: Kind, seed: u64, content: &str) -> Record {
    Record::new(kind, u128::from(seed).to_le_bytes(), content.as_bytes())
}

fn apply(store: &mut Store, at: u64, changes: impl IntoIterator<Item = Change>) {
    let changes: Vec<_> = changes.into_iter().map(|change| (Timestamp(at), change)).collect();
    store
        .apply(
            &changes,
            Cursor {
                next: at,
                linking: true,
            },
        )
        .unwrap();
}

fn link(no: u64, record: &Record) -> [Change; 2] {
    let no = InspectionNo(no);
    let (container, exercise) = ("MSKU1234565".to_owned(), false);
    [
        Change::Visit {
            no,
            container,
            exercise,
        },
        Change::Linked(no, record.id()),
    ]
}

/// Stores a record and links it to inspection `no`, also using `no` as the timestamp.
fn add(store: &mut Store, no: u64, kind: Kind, content: &str) -> Digest {
    let record = record(kind, (no << 8) + u64::from(kind.code()), content);
    store.put([&record]).unwrap();
    apply(store, no, link(no, &record));
    record.id()
}

fn occurrences(directory: &Path, text: &str) -> usize {
    let files = std::fs::read_dir(directory).unwrap();
    let contents = files.map(|file| std::fs::read(file.unwrap().path()).unwrap());
    contents
        .map(|bytes| String::from_utf8_lossy(&bytes).to_lowercase().matches(text).count())
        .sum()
}

#[test]
fn record_id_is_its_commitment_and_forgeries_are_rejected() {
    let party = Record::new(IMPORTER, [3; 16], b"Nordlicht");
    let plaintext_name = Personal::Open {
        salt: [3; 16],
        value: "Nordlicht".to_owned(),
    };
    assert_eq!(plaintext_name.sealed(), Personal::Sealed(party.id()));
    let verified = |kind, bytes: &[u8]| Record::verified(party.id(), kind, bytes.to_vec());
    assert_eq!(verified(IMPORTER.code(), party.bytes()).unwrap(), party);
    assert!(matches!(
        verified(IMPORTER.code(), &party.bytes()[1..]),
        Err(Error::Mismatch(_))
    ));
    assert!(matches!(verified(99, party.bytes()), Err(Error::Mismatch(_))));
}

#[test]
fn erasure_is_permanent_and_leaves_no_bytes_on_disk() {
    [None, Some(0), Some(2)].into_iter().for_each(erase_in_rounds);
}

fn erase_in_rounds(upgrade_in_round: Option<u64>) {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(directory.path(), KEY).unwrap();
    // Use many record sizes over several rounds, to force page splits and cell reuse.
    let mut kept = Vec::new();
    for round in 0..4 {
        if upgrade_in_round == Some(round) {
            store.upgrade().unwrap();
        }
        let make_record = |no: u64| {
            let word = if no.is_multiple_of(3) { "Staying" } else { "Vanishing" };
            match no % 4 {
                0 => record(
                    Kind::Note,
                    no,
                    &format!("{word} ").repeat((no * no % 1500) as usize + 1),
                ),
                1 => Record::hit(
                    u128::from(no).to_le_bytes(),
                    &format!("{word} {no}"),
                    "list/1",
                    word.as_bytes(),
                ),
                _ => record(
                    IMPORTER,
                    no,
                    &format!("{word} {no} {}", "x".repeat((no % 200) as usize)),
                ),
            }
        };
        let numbered: Vec<(u64, Record)> = (round * 500..(round + 1) * 500)
            .map(|no| (no, make_record(no)))
            .collect();
        store.put(numbered.iter().map(|(_, record)| record)).unwrap();
        let (to_keep, to_remove): (Vec<_>, Vec<_>) = numbered.into_iter().partition(|(no, _)| no.is_multiple_of(3));
        let (orphans, erased) = to_remove.split_at(50);
        apply(
            &mut store,
            1,
            to_keep.iter().chain(erased).flat_map(|(no, record)| link(*no, record)),
        );
        assert!(store.checkpoint().unwrap());
        assert!(occurrences(directory.path(), "vanishing") > 0);

        apply(
            &mut store,
            2,
            erased.iter().map(|(_, record)| Change::Erased(record.id())),
        );
        let unreferenced = store.unreferenced().unwrap();
        assert_eq!(unreferenced.len(), orphans.len());
        store
            .delete_unreferenced(&[&unreferenced[..], &[to_keep[0].1.id()]].concat())
            .unwrap();
        store.put(erased.iter().map(|(_, record)| record)).unwrap();
        assert!(store.checkpoint().unwrap());
        assert_eq!(occurrences(directory.path(), "vanishing"), 0);
        assert_eq!(store.get(erased[0].1.id()).unwrap(), Lookup::Erased);
        assert_eq!(store.get(orphans[0].1.id()).unwrap(), Lookup::Missing);
        kept.extend(to_keep);
    }
    drop(store);
    let mut store = Store::open(directory.path(), KEY).unwrap();
    for (_, record) in kept {
        assert_eq!(store.get(record.id()).unwrap(), Lookup::Found(record));
    }
}

#[test]
fn history_counts_earlier_visits_across_spellings_and_reflects_corrections() {
    let mut store = Store::in_memory(KEY).unwrap();
    let no = InspectionNo;
    let first = add(&mut store, 1, IMPORTER, "Müller GmbH");
    add(&mut store, 1, Kind::Party(PartyRole::Declarant), "Müller GmbH");
    add(&mut store, 2, IMPORTER, "Müller AG");
    add(&mut store, 3, IMPORTER, "Müller GmbH");
    let container = String::new();
    apply(
        &mut store,
        4,
        [
            Change::Withdrawn(no(3)),
            Change::Visit {
                no: no(4),
                container,
                exercise: true,
            },
        ],
    );
    add(&mut store, 4, IMPORTER, "Müller GmbH");
    // The visit and its outcome are applied before the record arrives.
    let late = record(IMPORTER, 5, "muller gmbh");
    apply(
        &mut store,
        5,
        link(5, &late)
            .into_iter()
            .chain([Change::Examined(no(5), true), Change::Examined(no(1), true)]),
    );
    assert_eq!(store.missing_records(0, 9).unwrap()[0].1, late.id());
    store.put([&late]).unwrap();
    let current = add(&mut store, 6, IMPORTER, "MÜLLER G.m.b.H.");
    add(&mut store, 7, IMPORTER, "Müller GmbH");

    let history = |visits, examined, found| TraderHistory {
        visits,
        examined,
        found,
    };
    assert_eq!(store.history(current).unwrap(), history(2, 2, 2));
    assert_eq!(store.earlier_visits(current, no(6), 9).unwrap(), [no(5), no(1)]);
    assert_eq!(store.earlier_visits(current, no(6), 1).unwrap(), [no(5)]);
    assert_eq!(store.history(first).unwrap(), TraderHistory::default());
    apply(&mut store, 8, [Change::Examined(no(1), false), Change::Erased(first)]);
    assert_eq!(
        store.history(current).unwrap(),
        history(2, 2, 1),
        "the trader is still the declarant of inspection 1"
    );
    apply(&mut store, 9, [Change::Erased(late.id())]);
    assert_eq!(store.history(current).unwrap(), history(1, 1, 0));

    let found = store.search_traders("LLER", 9, 2).unwrap();
    assert_eq!(
        Vec::from_iter(found.iter().map(|trader| trader.name.as_str())),
        ["Müller GmbH", "Müller AG"]
    );
    assert_eq!(found[0].history, history(3, 1, 0));
    assert_eq!(
        Vec::from_iter(found[0].visits.iter().map(|visit| visit.inspection.0)),
        [7, 6]
    );
}

#[test]
fn hit_is_logged_per_inspection_but_dismissed_globally() {
    let mut store = Store::in_memory(KEY).unwrap();
    let hit = Record::hit([1; 16], "Zarvenko LLC", "ofac/12", b"{}");
    store.put([&hit]).unwrap();
    assert_eq!(
        store.get(hit.id()).unwrap().map(Record::into_content),
        Lookup::Found(b"{}".to_vec())
    );
    let status = |store: &Store, entry, no| store.hit_status("ZARVENKO llc", entry, InspectionNo(no)).unwrap();
    assert_eq!(status(&store, "ofac/12", 1), HitStatus::New);
    apply(&mut store, 1, link(1, &hit));
    assert_eq!(
        (status(&store, "ofac/12", 1), status(&store, "ofac/12", 2)),
        (HitStatus::Logged, HitStatus::New)
    );
    apply(&mut store, 2, [Change::Dismissed(hit.id())]);
    assert_eq!(
        (status(&store, "ofac/12", 2), status(&store, "ofac/13", 2)),
        (HitStatus::Dismissed, HitStatus::New)
    );
}

#[test]
fn lookup_by_name_excludes_other_parties_and_watch_lists() {
    let mut store = Store::in_memory(KEY).unwrap();
    let mut expected = vec![
        add(&mut store, 1, IMPORTER, "Ana Roe"),
        add(&mut store, 1, Kind::Note, "doors welded"),
        add(&mut store, 1, Kind::Photo, "jpeg"),
        add(&mut store, 2, Kind::Note, "same driver as for ANA ROE."),
    ];
    let identification_number = record(IMPORTER, 9, "DE4711");
    store.put([&identification_number]).unwrap();
    apply(
        &mut store,
        1,
        link(1, &identification_number)
            .into_iter()
            .chain([Change::Paired(identification_number.id(), expected[0])]),
    );
    expected.extend([
        identification_number.id(),
        add(&mut store, 5, Kind::Note, "see de 4711"),
    ]);
    assert_eq!(
        store.records_about("DE4711").unwrap(),
        store.records_about("Ana Roe").unwrap()
    );
    let carrier = add(&mut store, 1, Kind::Party(PartyRole::Carrier), "Blue Line");
    assert!(matches!(&store.records_about("Blue Line").unwrap()[..], [only] if only.id == carrier));
    add(&mut store, 2, IMPORTER, "Ana Roeder");
    add(&mut store, 3, Kind::Note, "called Ana Roeder");
    add(&mut store, 4, Kind::WatchList, "name\nAna Roe");
    expected.sort();
    assert_eq!(
        Vec::from_iter(store.records_about("ana roe").unwrap().iter().map(|record| record.id)),
        expected
    );
}

#[test]
fn aliases_without_a_visit_survive_the_late_arrival_of_their_records() {
    let mut store = Store::in_memory(KEY).unwrap();
    let (name, number) = (record(IMPORTER, 1, "Ana Roe"), record(IMPORTER, 2, "DE4711"));
    let standing = [&name, &number].map(|record| Change::Standing {
        id: record.id(),
        owner: record.id().to_string(),
        until: None,
    });
    apply(
        &mut store,
        1,
        standing.into_iter().chain([Change::Paired(name.id(), number.id())]),
    );
    store.put([&name, &number]).unwrap();
    assert_eq!(store.aliases("Ana Roe").unwrap(), ["DE4711"]);
}

#[test]
fn records_expire_with_their_inspection_or_owner() {
    let mut store = Store::in_memory(KEY).unwrap();
    let [ordinary, with_find, seized, departed_late] = [1, 2, 3, 4].map(|no| add(&mut store, no, IMPORTER, "Ana Roe"));
    let lists = [1, 2].map(|seed| record(Kind::WatchList, seed, "list"));
    store.put(&lists).unwrap();
    // A `Standing` record belongs to an owner, here the watch list, and supersedes that owner's previous record.
    let import = |list: &Record| Change::Standing {
        id: list.id(),
        owner: "list/un".to_owned(),
        until: None,
    };
    let no = InspectionNo;
    apply(
        &mut store,
        5,
        [
            Change::Examined(no(2), true),
            Change::Seized(no(3), true),
            import(&lists[0]),
        ],
    );
    apply(&mut store, 50, [Change::Departed(no(4)), import(&lists[1])]);
    let expired = |store: &Store, ordinary, found, lists_before| {
        let [ordinary, found, before] = [ordinary, found, lists_before].map(Timestamp);
        let due = store.expired(
            Cutoffs {
                ordinary,
                found,
                lists: before,
            },
            9,
            |record| record.id != lists[1].id(),
        );
        Vec::from_iter(due.unwrap().iter().map(|record| record.id))
    };
    assert_eq!(expired(&store, 50, 0, 50), [ordinary]);
    apply(&mut store, 60, [Change::Erased(ordinary)]);
    assert_eq!(
        expired(&store, 51, 51, 51),
        [with_find, seized, departed_late, lists[0].id()]
    );
}

#[test]
fn online_backup_blocks_checkpoints_and_can_be_restored() {
    let (directory, restored) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut store = Store::open(directory.path(), KEY).unwrap();
    let photo = add(&mut store, 1, Kind::Photo, &"x".repeat(9 << 20));
    let name = add(&mut store, 2, IMPORTER, "Ana Roe");
    let parts = BackupParts::read(directory.path()).unwrap();
    let later = add(&mut store, 3, IMPORTER, "Blue Line");
    assert!(!store.checkpoint().unwrap());
    for part in parts {
        let (name, part) = part.unwrap();
        BackupParts::restore(restored.path(), &name, &part).unwrap();
    }
    assert!(store.checkpoint().unwrap());
    assert!(BackupParts::restore(restored.path(), "../records.sqlite.1", b"").is_err());

    let mut copy = Store::open(restored.path(), [0; 32]).unwrap();
    copy.reset_log_state().unwrap();
    assert_eq!(
        (copy.cursor().unwrap(), copy.unreferenced().unwrap()),
        (Cursor::default(), vec![photo, name])
    );
    assert_eq!(
        (copy.get(photo).unwrap(), copy.get(later).unwrap()),
        (store.get(photo).unwrap(), Lookup::Missing)
    );
}

#[test]
fn seizure_is_cleared_by_reversal_but_not_by_departure() {
    let mut store = Store::in_memory(KEY).unwrap();
    let [departed, reversed, ordinary] = [1, 2, 3].map(|no| {
        add(&mut store, no, IMPORTER, "Nordlicht");
        InspectionNo(no)
    });
    let changes = [
        Change::Seized(departed, true),
        Change::Departed(departed),
        Change::Seized(reversed, true),
        Change::Seized(reversed, false),
    ];
    apply(&mut store, 4, changes);
    let candidates = [departed, reversed, ordinary, InspectionNo(9)].into();
    assert_eq!(Vec::from_iter(store.seized_among(&candidates).unwrap()), [departed]);
}

#[test]
fn write_amplification_stays_low_as_upgraded_store_grows() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(directory.path(), KEY).unwrap();
    store.upgrade().unwrap();
    let wal_bytes_per_batch = Vec::from_iter((0..100_u64).map(|batch| {
        let numbers = batch * 400..(batch + 1) * 400;
        let records = Vec::from_iter(
            numbers
                .clone()
                .map(|no| record(IMPORTER, no, &format!("T{}", no * no % 10_007))),
        );
        store.put(&records).unwrap();
        apply(
            &mut store,
            batch,
            numbers.zip(&records).flat_map(|(no, record)| link(no, record)),
        );
        let wal = directory.path().join("records.sqlite-wal").metadata().unwrap().len();
        assert!(wal > 0 && store.checkpoint().unwrap());
        wal
    }));
    let [early, late] =
        [&wal_bytes_per_batch[5..25], &wal_bytes_per_batch[80..]].map(|batches| batches.iter().sum::<u64>());
    assert!(late < early * 3 / 2, "{early} bytes early, {late} late");
}

#[test]
fn scanned_plate_is_found_by_trader_by_plate_number_and_by_expiry() {
    let mut store = Store::in_memory(KEY).unwrap();
    let vehicle = Kind::Party(PartyRole::Vehicle);
    let [scan_with_trader, scan_without_trader] = [(1, "HH-A 1"), (2, "HH-B 2")].map(|(no, plate)| {
        let ids = [
            add(&mut store, no, Kind::Photo, "signed"),
            add(&mut store, no, vehicle, plate),
        ];
        apply(&mut store, no, [Change::Paired(ids[0], ids[1])]);
        ids
    });
    let trader = add(&mut store, 1, IMPORTER, "Nordlicht");
    add(&mut store, 1, vehicle, "COLLECTOR 3");
    apply(&mut store, 50, [Change::Departed(InspectionNo(1))]);
    let (ordinary, found, lists) = (Timestamp(10), Timestamp(10), Timestamp(10));
    for (records, expected) in [
        (
            store.records_about("Nordlicht"),
            vec![trader, scan_with_trader[0], scan_with_trader[1]],
        ),
        (store.records_about("HH-B 2"), scan_without_trader.to_vec()),
        (
            store.expired(Cutoffs { ordinary, found, lists }, 100, |_| true),
            scan_without_trader.to_vec(),
        ),
    ] {
        let records = records.unwrap();
        assert_eq!(records.len(), expected.len(), "{records:?}");
        // Each record must be linked to its inspection, because a legal hold on the inspection protects only linked
        // records.
        assert!(
            records
                .iter()
                .all(|linked| expected.contains(&linked.id) && linked.inspections.len() == 1)
        );
    }
}

#[test]
fn retention_deletes_a_scanned_plate_and_its_signed_record_from_disk() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(directory.path(), KEY).unwrap();
    let [old, _] = [(1, "hhxq4711"), (20, "hbzk815")].map(|(no, plate)| {
        let ids = [
            add(&mut store, no, Kind::Photo, &format!("signed {plate}")),
            add(&mut store, no, Kind::Party(PartyRole::Vehicle), plate),
        ];
        apply(
            &mut store,
            no,
            [Change::Paired(ids[0], ids[1]), Change::Departed(InspectionNo(no))],
        );
        ids
    });
    assert!(store.checkpoint().unwrap());
    assert!(occurrences(directory.path(), "hhxq4711") > 0);
    let (ordinary, found, lists) = (Timestamp(10), Timestamp(10), Timestamp(10));
    let expired = store
        .expired(Cutoffs { ordinary, found, lists }, 100, |_| true)
        .unwrap();
    apply(&mut store, 30, expired.iter().map(|linked| Change::Erased(linked.id)));
    for id in old {
        assert!(matches!(store.get(id).unwrap(), Lookup::Erased));
    }
    assert!(store.checkpoint().unwrap());
    assert_eq!(occurrences(directory.path(), "hhxq4711"), 0);
    assert!(occurrences(directory.path(), "hbzk815") > 0);
}
