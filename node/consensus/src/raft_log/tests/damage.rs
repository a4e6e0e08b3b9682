//! Corruption tests. Recovery must either restore all acknowledged writes or fail with the location of the damage.

use std::io;
use std::path::{Path, PathBuf};

use openraft::storage::{RaftLogReader, RaftLogStorage};

use super::{LogContents, append, entry, files, open, open_begun, read_contents};
use crate::raft_log::types::{Vote, log_id};
use crate::simulated_storage::ModelDisk;
use crate::storage::disk::Disk;

/// Builds and closes a three-segment log with every kind of record. Returns its disk and contents.
async fn closed() -> (ModelDisk, LogContents) {
    let disk = ModelDisk::default();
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

async fn state_of(disk: &ModelDisk) -> io::Result<LogContents> {
    let mut log = open(disk)?;
    Ok(read_contents(&mut log).await)
}

fn refused(result: io::Result<LogContents>, file: &Path, what: &str) {
    let error = result.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
    let text = error.to_string();
    assert!(
        text.contains(file.to_str().unwrap()) && text.contains("at offset"),
        "{what}: {text}"
    );
}

#[tokio::test]
async fn a_flipped_byte_anywhere_loses_nothing_or_is_refused() {
    let (disk, state) = closed().await;
    let mut refusals = 0;
    for file in files(&disk) {
        let content = disk.read(&file).unwrap();
        for at in 0..content.len() {
            let copy = disk.copy();
            let mut damaged = content.clone();
            damaged[at] ^= 0x41;
            copy.put(&file, damaged);
            match state_of(&copy).await {
                Ok(found) => assert_eq!(found, state, "{} at {at}", file.display()),
                Err(error) => {
                    refused(Err(error), Path::new(super::FOLDER), "flipped");
                    refusals += 1;
                }
            }
        }
    }
    // Only corruption of unused bytes goes undetected.
    assert!(refusals > 8000, "{refusals}");
}

#[tokio::test]
async fn damage_to_what_an_earlier_sync_covered_is_refused_also_after_a_crash() {
    let disk = ModelDisk::default();
    let mut log = open(&disk).unwrap();
    let mut ends = Vec::new();
    for index in 0..3 {
        let appended = append(&mut log, vec![entry(1, index, 100)]).await.unwrap();
        appended.durable().await.unwrap();
        ends.push(read_contents(&mut log).await);
    }
    disk.crash(1);
    let file = &files(&disk)[0];
    let content = disk.read(file).unwrap();
    for at in 0..content.len() {
        let copy = disk.copy();
        let mut damaged = content.clone();
        damaged[at] ^= 0x41;
        copy.put(file, damaged);
        match state_of(&copy).await {
            // No later record shows that the last batch was durable, so its corruption looks like a torn write.
            Ok(found) => assert!(found == ends[1] || found == ends[2], "at {at}"),
            Err(error) => refused(Err(error), file, "flipped"),
        }
    }
}

#[tokio::test]
async fn a_flipped_bit_of_the_very_last_batch_is_refused_and_not_taken_for_a_torn_write() {
    let disk = ModelDisk::default();
    let mut log = open(&disk).unwrap();
    for index in 0..3 {
        let appended = append(&mut log, vec![entry(1, index, 60)]).await.unwrap();
        appended.durable().await.unwrap();
    }
    let state = read_contents(&mut log).await;
    disk.crash(1);
    let file = &files(&disk)[0];
    let content = disk.read(file).unwrap();
    let mut refusals = 0;
    for bit in 0..content.len() * 8 {
        let copy = disk.copy();
        let mut damaged = content.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        copy.put(file, damaged);
        match state_of(&copy).await {
            Ok(found) => assert_eq!(found, state, "bit {bit}"),
            Err(error) => {
                refused(Err(error), file, "flipped");
                refusals += 1;
            }
        }
    }
    assert!(refusals > 3 * 60 * 8, "{refusals}");
}

#[tokio::test]
async fn a_record_of_which_a_crash_left_some_pieces_is_cut_off_wherever_it_lies() {
    const PIECE: usize = 512;
    let mut torn = 0;
    for bytes in (0..PIECE).step_by(8) {
        let disk = ModelDisk::default();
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
        for cut in (PIECE..=end).step_by(PIECE).filter(|cut| *cut > start) {
            for content in [
                [&after[..cut], &before[cut..]].concat(),
                [&before[..cut], &after[cut..]].concat(),
            ] {
                let copy = disk.copy();
                copy.put(file, content);
                state_of(&copy)
                    .await
                    .unwrap_or_else(|error| panic!("{bytes} bytes, torn at {cut}: {error}"));
                torn += 1;
            }
        }
    }
    assert!(torn > 10, "{torn}");
}

#[tokio::test]
async fn a_segment_that_is_cut_short_is_refused_at_every_length() {
    let (disk, _) = closed().await;
    let last = files(&disk).pop().unwrap();
    let content = disk.read(&last).unwrap();
    for length in 0..content.len() {
        let copy = disk.copy();
        copy.put(&last, content[..length].to_vec());
        refused(state_of(&copy).await, &last, "cut short");
    }
}

#[tokio::test]
async fn a_tail_that_was_zeroed_is_refused() {
    let (disk, _) = closed().await;
    let last = files(&disk).pop().unwrap();
    let content = disk.read(&last).unwrap();
    // The last bytes are padding.
    let used = content.iter().rposition(|byte| *byte != 0).unwrap();
    for length in 0..used {
        let copy = disk.copy();
        let mut damaged = content.clone();
        damaged[length..].fill(0);
        copy.put(&last, damaged);
        refused(state_of(&copy).await, &last, "zeroed");
    }
}

#[tokio::test]
async fn a_missing_segment_is_refused_by_name_the_newest_too() {
    let (disk, _) = closed().await;
    for file in files(&disk) {
        let copy = disk.copy();
        copy.remove(&file).unwrap();
        refused(state_of(&copy).await, &file, "missing");
    }
}

#[tokio::test]
async fn a_segment_under_the_name_of_another_is_refused() {
    let (disk, _) = closed().await;
    let names = files(&disk);
    disk.put(&names[1], disk.read(&names[0]).unwrap());
    refused(
        state_of(&disk).await,
        &names[1],
        "segment 1 copied over segment 2",
    );
}

#[tokio::test]
async fn a_segment_that_follows_another_history_is_refused() {
    let (disk, _) = closed().await;
    let other = ModelDisk::default();
    let mut log = open(&other).unwrap();
    for index in 0..18 {
        let appended = append(&mut log, vec![entry(9, index, 400)]).await.unwrap();
        appended.durable().await.unwrap();
    }
    log.close().await;
    let names = files(&disk);
    assert_eq!(files(&other), names);
    disk.put(&names[2], other.read(&names[2]).unwrap());
    refused(
        state_of(&disk).await,
        Path::new(super::FOLDER),
        "segment 3 from another log",
    );
}

#[tokio::test]
async fn a_folder_with_other_files_is_refused() {
    let disk = ModelDisk::default();
    let file = PathBuf::from("/raft/r-00000000000000000000.wal");
    disk.put(&file, vec![1, 2, 3]);
    let error = state_of(&disk).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::Unsupported);
    assert!(error.to_string().contains(file.to_str().unwrap()), "{error}");
}

#[tokio::test]
async fn a_log_that_was_begun_is_not_begun_anew_when_its_segments_are_gone() {
    let disk = ModelDisk::default();
    let mut log = open(&disk).unwrap();
    log.save_vote(&Vote::new(2, 1)).await.unwrap();
    log.close().await;
    let file = files(&disk).remove(0);
    let gone: fn(&ModelDisk, &Path) = |disk, file| disk.remove(file).unwrap();
    let emptied: fn(&ModelDisk, &Path) = |disk, file| disk.put(file, Vec::new());
    for harm in [gone, emptied] {
        let copy = disk.copy();
        harm(&copy, &file);
        let error = open_begun(&copy).err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
        assert!(error.to_string().contains("the votes that it has cast"), "{error}");
        // Without `must_exist`, the directory is indistinguishable from a new one.
        open(&copy).unwrap();
    }
    let mut log = open_begun(&disk).unwrap();
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(2, 1)));
}
