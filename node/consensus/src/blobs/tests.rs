use proptest::prelude::*;

use super::*;
use crate::simulated_storage::{Call, ModelDisk};
use crate::storage::disk::StdDisk;

const FOLDER: &str = "/blobs";
const NO_SPACE: i32 = 28;

fn on(disk: &ModelDisk) -> Blobs {
    Blobs::with_packs_of(4000, Arc::new(disk.process()), FOLDER.into()).unwrap()
}

/// Returns a distinct blob for each `number`.
fn blob(number: u64) -> (Digest, Bytes) {
    let content: Bytes = number.to_be_bytes().repeat(1 + number as usize % 40).into();
    (Digest::of(&content), content)
}

async fn put(blobs: &Blobs, numbers: std::ops::Range<u64>) -> Result<(), String> {
    let content = numbers.map(blob).collect();
    blobs.put(Blocking::Inline, &TaskTracker::new(), content).await
}

fn missing(blobs: &Blobs, numbers: std::ops::Range<u64>) -> Vec<u64> {
    let gone = |number: &u64| {
        let (digest, content) = blob(*number);
        let found = blobs.get(digest).unwrap();
        assert!(found.is_none() || found == Some(content));
        found.is_none()
    };
    numbers.filter(gone).collect()
}

#[tokio::test]
async fn blobs_come_back_from_full_packs_and_the_one_that_is_written_also_after_a_restart() {
    let disk = ModelDisk::default();
    let mut blobs = on(&disk);
    for round in 0..20 {
        assert!(missing(&blobs, round * 7..(round + 1) * 7).len() == 7);
        put(&blobs, round * 7..(round + 1) * 7).await.unwrap();
        if round % 3 == 0 {
            blobs = on(&disk);
        }
        assert_eq!(missing(&blobs, 0..(round + 1) * 7), [0; 0]);
    }
    let names = disk.list(Path::new(FOLDER)).unwrap();
    let packs = names.iter().filter(|name| name.ends_with(".pack")).count();
    let tables = names.iter().filter(|name| name.ends_with(".table")).count();
    assert!(packs > 5 && tables + 1 == packs, "{names:?}");
    let large = names
        .iter()
        .map(|name| disk.len(&Path::new(FOLDER).join(name)).unwrap())
        .max();
    assert!(large.unwrap() <= 4000);
}

#[tokio::test]
async fn what_is_put_at_the_same_time_shares_a_sync_and_a_second_copy_takes_no_room() {
    let disk = ModelDisk::default();
    let blobs = Blobs::open(Arc::new(disk.process()), FOLDER.into()).unwrap();
    put(&blobs, 0..1).await.unwrap();
    let before = disk.calls(Call::Sync);
    let puts = (1..100).map(|number| put(&blobs, number..number + 1));
    for kept in futures::future::join_all(puts).await {
        kept.unwrap();
    }
    assert!(
        disk.calls(Call::Sync) - before <= 2,
        "{} syncs",
        disk.calls(Call::Sync) - before
    );
    let bytes = || disk.len(&Path::new(FOLDER).join(pack::file_name(0))).unwrap();
    let once = bytes();
    put(&blobs, 0..100).await.unwrap();
    assert_eq!(bytes(), once);
}

#[tokio::test]
async fn images_take_less_room_from_then_on_and_what_was_there_before_stays() {
    let disk = ModelDisk::default();
    let blobs = on(&disk);
    let (first, second) = (compression::tests::scan(1), compression::tests::scan(2));
    let keep = async |scan: &Bytes| {
        let content = vec![(Digest::of(scan), scan.clone())];
        blobs.put(Blocking::Inline, &TaskTracker::new(), content).await.unwrap();
    };
    let bytes = |number| disk.len(&Path::new(FOLDER).join(pack::file_name(number))).unwrap();
    keep(&first).await;
    blobs.squeeze();
    keep(&second).await;
    assert!(bytes(1) < bytes(0) * 2 / 3, "{} and {}", bytes(0), bytes(1));
    for blobs in [blobs, on(&disk)] {
        for scan in [&first, &second] {
            assert_eq!(blobs.get(Digest::of(scan)).unwrap().as_ref(), Some(scan));
        }
    }
    let blobs = on(&disk);
    assert_eq!(blobs.remove(&HashSet::from([Digest::of(&first)])).unwrap(), 1);
    assert_eq!(blobs.get(Digest::of(&second)).unwrap(), Some(second));
}

#[tokio::test]
async fn the_largest_blob_has_a_pack_of_its_own() {
    let disk = ModelDisk::default();
    let blobs = on(&disk);
    let content = Bytes::from(vec![3; 50_000]);
    let large = (Digest::of(&content), content.clone());
    put(&blobs, 0..3).await.unwrap();
    blobs
        .put(Blocking::Inline, &TaskTracker::new(), vec![large.clone()])
        .await
        .unwrap();
    put(&blobs, 3..6).await.unwrap();
    let again = on(&disk);
    assert_eq!(again.get(large.0).unwrap(), Some(content));
    assert_eq!(missing(&again, 0..6), [0; 0]);
}

#[tokio::test]
async fn a_damaged_blob_is_not_here_and_is_kept_again_when_it_was_fetched() {
    let disk = ModelDisk::default();
    let blobs = on(&disk);
    put(&blobs, 0..60).await.unwrap();
    drop(blobs);
    for number in [0, 2] {
        let path = Path::new(FOLDER).join(pack::file_name(number));
        let mut content = disk.read(&path).unwrap();
        let last = content.len() - 1;
        content[last] ^= 1;
        disk.put(&path, content);
    }
    let blobs = on(&disk);
    let gone = missing(&blobs, 0..60);
    assert_eq!(gone.len(), 2, "{gone:?}");
    for number in gone {
        put(&blobs, number..number + 1).await.unwrap();
    }
    assert_eq!(missing(&blobs, 0..60), [0; 0]);
    assert_eq!(missing(&on(&disk), 0..60), [0; 0]);
}

#[tokio::test]
async fn damage_costs_the_blobs_that_it_is_in_and_no_others() {
    let disk = ModelDisk::default();
    put(&on(&disk), 0..12).await.unwrap();
    let path = Path::new(FOLDER).join(pack::file_name(0));
    let whole = disk.read(&path).unwrap();
    // Corrupt the file header, then the record headers of the first and second blobs.
    let second = pack::HEAD + pack::record_bytes(&blob(0).1) as usize;
    for (at, lost) in [
        (2, 0..0),
        (pack::HEAD + 1, 0..1),
        (second + 7, 1..2),
        (second + 38, 1..2),
    ] {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x10;
        disk.put(&path, damaged);
        assert_eq!(missing(&on(&disk), 0..12), lost.collect::<Vec<_>>(), "byte {at}");
    }
}

#[tokio::test]
async fn a_table_that_is_lost_or_damaged_is_made_again() {
    let disk = ModelDisk::default();
    put(&on(&disk), 0..60).await.unwrap();
    let path = Path::new(FOLDER).join(table::file_name(1));
    let whole = disk.read(&path).unwrap();
    for at in [0, 5, 20, whole.len() / 3, whole.len() - 1] {
        let mut damaged = whole.clone();
        damaged[at] ^= 0x40;
        disk.put(&path, damaged);
        assert_eq!(missing(&on(&disk), 0..60), [0; 0]);
        assert_eq!(disk.read(&path).unwrap(), whole, "byte {at}");
    }
    disk.put(&path, whole[..whole.len() - 9].to_vec());
    assert_eq!(missing(&on(&disk), 0..60), [0; 0]);
    disk.remove(&path).unwrap();
    assert_eq!(missing(&on(&disk), 0..60), [0; 0]);
}

#[tokio::test]
async fn a_full_disk_is_told_and_what_comes_after_it_goes_to_another_pack() {
    for call in [Call::Write, Call::Sync] {
        let disk = ModelDisk::default();
        let blobs = on(&disk);
        put(&blobs, 0..5).await.unwrap();
        disk.fail(call, 0, NO_SPACE);
        let error = put(&blobs, 5..9).await.unwrap_err();
        assert!(error.contains("free space") && error.contains(".pack"), "{error}");
        for _ in 0..3 {
            put(&blobs, 5..9).await.unwrap_err();
        }
        let packs = disk.list(Path::new(FOLDER)).unwrap();
        assert_eq!(
            packs.iter().filter(|name| name.ends_with(".pack")).count(),
            1,
            "{packs:?}"
        );
        disk.fail(call, u64::MAX, NO_SPACE);
        put(&blobs, 5..9).await.unwrap();
        assert_eq!(missing(&blobs, 0..9), [0; 0]);
        let names = disk.list(Path::new(FOLDER)).unwrap();
        assert_eq!(
            names.iter().filter(|name| name.ends_with(".pack")).count(),
            2,
            "{names:?}"
        );
        assert_eq!(missing(&on(&disk), 0..9), [0; 0]);
    }
}

#[tokio::test]
async fn a_pack_of_a_later_version_is_refused_and_a_stray_file_is_not_appended_to() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Blobs::open(Arc::new(StdDisk), folder.path().to_owned());
    let path = folder.path().join(pack::file_name(4));
    std::fs::write(&path, b"something else").unwrap();
    let blobs = open().unwrap();
    put(&blobs, 0..3).await.unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), b"something else");
    assert_eq!(missing(&open().unwrap(), 0..3), [0; 0]);
    let mut newer = pack::head(4, Format::Squeezed);
    newer[4] = 3;
    std::fs::write(&path, newer).unwrap();
    let _ = std::fs::remove_file(folder.path().join(table::file_name(4)));
    let error = open().unwrap_err().to_string();
    assert!(
        error.contains("format 3") && error.contains(&*path.to_string_lossy()),
        "{error}"
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn a_deletion_that_fails_or_is_interrupted_costs_no_other_blob_and_is_made_up_for(
        deletes in any::<u64>(), call in 0..3_usize, after in 0..6_u64, crash in prop::option::of(any::<u64>())
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let disk = ModelDisk::default();
        let blobs = on(&disk);
        runtime.block_on(put(&blobs, 0..60)).unwrap();
        let goes = |number: &u64| deletes >> number & 1 == 1;
        let gone = digests((0..60).filter(goes));
        disk.fail([Call::Write, Call::Sync, Call::SyncDir][call], after, NO_SPACE);
        let first = blobs.remove(&gone);
        disk.fail([Call::Write, Call::Sync, Call::SyncDir][call], u64::MAX, NO_SPACE);
        let blobs = match crash {
            Some(seed) => {
                disk.crash(seed);
                on(&disk)
            }
            None => blobs,
        };
        prop_assert!(missing(&blobs, 0..60).iter().all(goes), "after {:?}", first);
        blobs.remove(&gone).unwrap();
        prop_assert_eq!(missing(&blobs, 0..60), (0..60).filter(goes).collect::<Vec<_>>());
    }

    #[test]
    fn whatever_a_crash_loses_no_kept_blob_is_among_it(rounds in prop::collection::vec((1_u64..12, any::<u64>(), any::<bool>()), 1..12)) {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let disk = ModelDisk::default();
        let mut blobs = on(&disk);
        let mut next = 0;
        let mut kept = Vec::new();
        for (count, seed, crash) in rounds {
            // Sometimes put the earlier blobs again: a blob torn by a crash must not be skipped as a duplicate.
            let from = if seed % 4 == 0 { 0 } else { next };
            let fails = crash && seed % 2 == 0;
            if fails {
                disk.fail([Call::Write, Call::Sync, Call::SyncDir][(seed / 4 % 3) as usize], seed % 3, NO_SPACE);
            }
            let outcome = runtime.block_on(put(&blobs, from..next + count));
            if outcome.is_ok() {
                kept.push(from..next + count);
            }
            prop_assert!(fails || outcome.is_ok(), "{:?}", outcome);
            next += count;
            if crash {
                disk.crash(seed);
                blobs = on(&disk);
            }
            for kept in &kept {
                prop_assert_eq!(missing(&blobs, kept.clone()), Vec::<u64>::new());
            }
        }
    }
}

fn digests(numbers: impl IntoIterator<Item = u64>) -> HashSet<Digest> {
    numbers.into_iter().map(|number| blob(number).0).collect()
}

#[tokio::test]
async fn deleted_blobs_free_the_disk_and_the_others_stay() {
    let disk = ModelDisk::default();
    let blobs = on(&disk);
    put(&blobs, 0..60).await.unwrap();
    let bytes = || {
        let names = disk.list(Path::new(FOLDER)).unwrap();
        let of = |name: &String| disk.len(&Path::new(FOLDER).join(name)).unwrap();
        names.iter().filter(|name| name.ends_with(".pack")).map(of).sum::<u64>()
    };
    let before = bytes();
    assert_eq!(blobs.remove(&digests(100..200)).unwrap(), 0);
    assert_eq!(
        blobs.remove(&digests((0..60).filter(|number| number % 3 > 0))).unwrap(),
        40
    );
    assert!(bytes() < before / 2, "{} of {before}", bytes());
    assert_eq!(missing(&blobs, 0..60).len(), 40);
    assert_eq!(blobs.remove(&digests(0..60)).unwrap(), 20);
    assert_eq!(bytes(), 0);
    put(&blobs, 0..3).await.unwrap();
    assert_eq!(missing(&on(&disk), 0..4), [3]);
}

#[tokio::test]
async fn a_scrub_makes_damaged_blobs_absent_until_they_are_copied_again() {
    let disk = ModelDisk::default();
    let blobs = on(&disk);
    put(&blobs, 0..60).await.unwrap();
    let packs = blobs.pack_numbers();
    for number in &packs {
        let path = Path::new(FOLDER).join(pack::file_name(*number));
        let mut bytes = disk.read(&path).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        disk.open(&path).unwrap().write_at(0, &bytes).unwrap();
        blobs.scrub(*number).unwrap();
    }
    let absent = || Vec::from_iter((0..60).filter(|number| !blobs.has(blob(*number).0).unwrap()));
    assert_eq!(absent().len(), packs.len());
    for number in absent() {
        assert!(!blobs.inventory().unwrap().has(blob(number).0));
        put(&blobs, number..number + 1).await.unwrap();
    }
    put(&blobs, 60..120).await.unwrap();
    assert_eq!((absent(), missing(&blobs, 0..120)), (Vec::new(), Vec::new()));
}
