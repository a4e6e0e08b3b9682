//! Corruption tests. Recovery must either restore all acknowledged writes or fail with the location of the damage.

use std::io;
use std::path::{Path, PathBuf};

use openraft::storage::{RaftLogReader, RaftLogStorage};

use super::{LogContents, append, entry, files, open, open_existing, read_contents};
use crate::raft_log::types::{Vote, log_id};
use crate::simulated_storage::SimulatedDisk;
use crate::storage::disk::Disk;

/// Builds and closes a three-segment log with every kind of record. Returns its disk and contents.
async fn closed_log() -> (SimulatedDisk, LogContents) {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    log.save_vote(&Vote::new(2, 1)).await.unwrap();
    for index in 0..18 {
        let appended = append(&mut log, vec![entry(2, index, 400)]).await.unwrap();
        appended.durable().await.unwrap();
    }
    log.save_committed(Some(log_id(2, 1, 10))).await.unwrap();
    log.truncate_after(Some(log_id(2, 1, 16))).await.unwrap();
    log.purge(log_id(2, 1, 2)).await.unwrap();
    let appended = append(&mut log, vec![entry(3, 17, 30)]).await.unwrap();
    appended.durable().await.unwrap();
    let state = read_contents(&mut log).await;
    log.close().await;
    assert_eq!(files(&disk).len(), 3);
    (disk, state)
}

async fn recover(disk: &SimulatedDisk) -> io::Result<LogContents> {
    let mut log = open(disk)?;
    Ok(read_contents(&mut log).await)
}

fn assert_corrupt(result: io::Result<LogContents>, file: &Path, case: &str) {
    let error = result.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
    let text = error.to_string();
    assert!(
        text.contains(file.to_str().unwrap()) && text.contains("at offset"),
        "{case}: {text}"
    );
}

#[tokio::test]
async fn any_corrupt_byte_is_harmless_or_detected() {
    let (disk, state) = closed_log().await;
    let mut detected = 0;
    for file in files(&disk) {
        let content = disk.read(&file).unwrap();
        for at in 0..content.len() {
            let copy = disk.copy();
            let mut damaged = content.clone();
            damaged[at] ^= 0x41;
            copy.put(&file, damaged);
            match recover(&copy).await {
                Ok(found) => assert_eq!(found, state, "{} at {at}", file.display()),
                Err(error) => {
                    assert_corrupt(Err(error), Path::new(super::FOLDER), "flipped");
                    detected += 1;
                }
            }
        }
    }
    // Only corruption of unused bytes goes undetected.
    assert!(detected > 8000, "{detected}");
}

#[tokio::test]
async fn corruption_before_the_last_batch_is_detected_after_a_crash() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    let mut states = Vec::new();
    for index in 0..3 {
        let appended = append(&mut log, vec![entry(1, index, 100)]).await.unwrap();
        appended.durable().await.unwrap();
        states.push(read_contents(&mut log).await);
    }
    disk.crash(1);
    let file = &files(&disk)[0];
    let content = disk.read(file).unwrap();
    for at in 0..content.len() {
        let copy = disk.copy();
        let mut damaged = content.clone();
        damaged[at] ^= 0x41;
        copy.put(file, damaged);
        match recover(&copy).await {
            // No later record shows that the last batch was durable, so its corruption looks like a torn write.
            Ok(found) => assert!(found == states[1] || found == states[2], "at {at}"),
            Err(error) => assert_corrupt(Err(error), file, "flipped"),
        }
    }
}

#[tokio::test]
async fn bit_flip_in_last_batch_is_not_mistaken_for_torn_write() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    for index in 0..3 {
        let appended = append(&mut log, vec![entry(1, index, 60)]).await.unwrap();
        appended.durable().await.unwrap();
    }
    let state = read_contents(&mut log).await;
    disk.crash(1);
    let file = &files(&disk)[0];
    let content = disk.read(file).unwrap();
    let mut detected = 0;
    for bit in 0..content.len() * 8 {
        let copy = disk.copy();
        let mut damaged = content.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        copy.put(file, damaged);
        match recover(&copy).await {
            Ok(found) => assert_eq!(found, state, "bit {bit}"),
            Err(error) => {
                assert_corrupt(Err(error), file, "flipped");
                detected += 1;
            }
        }
    }
    assert!(detected > 3 * 60 * 8, "{detected}");
}

#[tokio::test]
async fn torn_record_is_truncated_at_any_alignment() {
    const SECTOR_BYTES: usize = 512;
    let mut torn_cases = 0;
    for bytes in (0..SECTOR_BYTES).step_by(8) {
        let disk = SimulatedDisk::default();
        let mut log = open(&disk).unwrap();
        let first = append(&mut log, vec![entry(1, 0, bytes)]).await.unwrap();
        first.durable().await.unwrap();
        let file = &files(&disk)[0];
        let before = disk.read(file).unwrap();
        let second = append(&mut log, vec![entry(1, 1, 1)]).await.unwrap();
        second.durable().await.unwrap();
        disk.crash(1);
        let after = disk.read(file).unwrap();
        let changed = |(_, (before, after)): &(usize, (&u8, &u8))| before != after;
        let changes: Vec<usize> = before
            .iter()
            .zip(&after)
            .enumerate()
            .filter(changed)
            .map(|(at, _)| at)
            .collect();
        let (start, end) = (changes[0], changes[changes.len() - 1]);
        for cut in (SECTOR_BYTES..=end).step_by(SECTOR_BYTES).filter(|cut| *cut > start) {
            for content in [
                [&after[..cut], &before[cut..]].concat(),
                [&before[..cut], &after[cut..]].concat(),
            ] {
                let copy = disk.copy();
                copy.put(file, content);
                recover(&copy)
                    .await
                    .unwrap_or_else(|error| panic!("{bytes} bytes, torn at {cut}: {error}"));
                torn_cases += 1;
            }
        }
    }
    assert!(torn_cases > 10, "{torn_cases}");
}

#[tokio::test]
async fn truncated_segment_is_detected_at_every_length() {
    let (disk, _) = closed_log().await;
    let last = files(&disk).pop().unwrap();
    let content = disk.read(&last).unwrap();
    for length in 0..content.len() {
        let copy = disk.copy();
        copy.put(&last, content[..length].to_vec());
        assert_corrupt(recover(&copy).await, &last, "cut short");
    }
}

#[tokio::test]
async fn zeroed_tail_is_detected() {
    let (disk, _) = closed_log().await;
    let last = files(&disk).pop().unwrap();
    let content = disk.read(&last).unwrap();
    // The last bytes are padding.
    let used = content.iter().rposition(|byte| *byte != 0).unwrap();
    for length in 0..used {
        let copy = disk.copy();
        let mut damaged = content.clone();
        damaged[length..].fill(0);
        copy.put(&last, damaged);
        assert_corrupt(recover(&copy).await, &last, "zeroed");
    }
}

#[tokio::test]
async fn any_missing_segment_is_reported_by_name() {
    let (disk, _) = closed_log().await;
    for file in files(&disk) {
        let copy = disk.copy();
        copy.remove(&file).unwrap();
        assert_corrupt(recover(&copy).await, &file, "missing");
    }
}

#[tokio::test]
async fn misnamed_segment_is_rejected() {
    let (disk, _) = closed_log().await;
    let names = files(&disk);
    disk.put(&names[1], disk.read(&names[0]).unwrap());
    assert_corrupt(recover(&disk).await, &names[1], "segment 1 copied over segment 2");
}

#[tokio::test]
async fn segment_from_another_log_is_rejected() {
    let (disk, _) = closed_log().await;
    let other = SimulatedDisk::default();
    let mut log = open(&other).unwrap();
    for index in 0..18 {
        let appended = append(&mut log, vec![entry(9, index, 400)]).await.unwrap();
        appended.durable().await.unwrap();
    }
    log.close().await;
    let names = files(&disk);
    assert_eq!(files(&other), names);
    disk.put(&names[2], other.read(&names[2]).unwrap());
    assert_corrupt(
        recover(&disk).await,
        Path::new(super::FOLDER),
        "segment 3 from another log",
    );
}

#[tokio::test]
async fn directory_with_unknown_files_is_rejected() {
    let disk = SimulatedDisk::default();
    let file = PathBuf::from("/raft/r-00000000000000000000.wal");
    disk.put(&file, vec![1, 2, 3]);
    let error = recover(&disk).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::Unsupported);
    assert!(error.to_string().contains(file.to_str().unwrap()), "{error}");
}

#[tokio::test]
async fn existing_log_is_not_recreated_after_losing_its_segments() {
    let disk = SimulatedDisk::default();
    let mut log = open(&disk).unwrap();
    log.save_vote(&Vote::new(2, 1)).await.unwrap();
    log.close().await;
    let file = files(&disk).remove(0);
    let delete: fn(&SimulatedDisk, &Path) = |disk, file| disk.remove(file).unwrap();
    let truncate: fn(&SimulatedDisk, &Path) = |disk, file| disk.put(file, Vec::new());
    for fault in [delete, truncate] {
        let copy = disk.copy();
        fault(&copy, &file);
        let error = open_existing(&copy).err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
        assert!(error.to_string().contains("the votes that it has cast"), "{error}");
        // Without `must_exist`, the directory is indistinguishable from a new one.
        open(&copy).unwrap();
    }
    let mut log = open_existing(&disk).unwrap();
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(2, 1)));
}
