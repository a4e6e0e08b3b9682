//! Tests with corrupted and malicious packs. Set `PORTCULLIS_FUZZ_CASES` and `PORTCULLIS_FUZZ_SEED` for longer runs.

use std::fs;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::id::Digest;
use portcullis_domain::version::Version;

use super::assert_fails;
use super::fixtures::{standard_log, trust};
use crate::{Pack, SUMMARY_FILE, verify};

/// Yields the seed, index and 16 random numbers of each fuzz case.
fn fuzz_cases(default_count: u64) -> impl Iterator<Item = ((u64, u64), [usize; 16])> {
    let setting = |name| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let seed = setting("PORTCULLIS_FUZZ_SEED").unwrap_or(1);
    (0..setting("PORTCULLIS_FUZZ_CASES").unwrap_or(default_count)).map(move |case| {
        let random = Digest::of(format!("{seed} {case}").as_bytes()).0;
        let number = |at: usize| usize::from(u16::from_le_bytes([random[2 * at], random[2 * at + 1]]));
        ((seed, case), std::array::from_fn(number))
    })
}

fn corrupt(bytes: &mut Vec<u8>, random: &[usize]) {
    let at = random[0] % bytes.len().max(1);
    match random[1] % 5 {
        _ if bytes.is_empty() => bytes.push(random[2] as u8),
        0 => bytes.truncate(at),
        1 => bytes.insert(at, random[2] as u8),
        2 => bytes.iter_mut().skip(at).take(8).for_each(|byte| *byte = 0xff),
        3 => bytes.iter_mut().skip(at).take(4).for_each(|byte| *byte = 0),
        _ => bytes[at] ^= 1 << (random[2] % 8),
    }
}

#[test]
fn corrupted_file_is_rejected_without_panic() {
    let log = standard_log(Version::NEWEST);
    let saved = [log.checkpoint(9)];
    let packs = [log.period_pack_until(log.leaves.len() - 1, &[]), log.case_pack(&[9])];
    for (case, random) in fuzz_cases(600) {
        let pack = &packs[random[0] % 2];
        let mut files = pack.files();
        files.retain(|file| !file.ends_with(SUMMARY_FILE));
        let file = &files[random[1] % files.len()];
        let original = fs::read(file).unwrap();
        let mut bytes = original.clone();
        corrupt(&mut bytes, &random[2..]);
        fs::write(file, &bytes).unwrap();
        let passes = Pack::open(&pack.path("")).is_ok_and(|pack| verify(&pack, Some(&trust()), &saved).0.verified);
        // Some corruption of text files is harmless, such as in a proof's unused copy of the checkpoint.
        let every_byte_matters = file.parent().unwrap().ends_with("log")
            || file.ends_with("personal/records")
            || file
                .extension()
                .is_some_and(|extension| extension != "json" && extension != "tlog-proof");
        assert!(
            !(passes && every_byte_matters && bytes != original),
            "{case:?}: {}",
            file.display()
        );
        fs::write(file, original).unwrap();
    }
}

#[test]
fn validly_signed_corrupt_entry_never_panics_or_blames_an_earlier_entry() {
    let original = standard_log(Version::NEWEST);
    let is_candidate = |entry: &usize| original.leaves[*entry].event.kind() != "placed" || entry.is_multiple_of(16);
    let entries: Vec<usize> = (0..original.leaves.len()).filter(is_candidate).collect();
    let mut rejected = 0;
    for (case, random) in fuzz_cases(600) {
        let (mut log, entry) = (original.clone(), entries[random[0] % entries.len()]);
        let mut bytes = log.leaves[entry].bytes();
        corrupt(&mut bytes, &random[1..]);
        let Ok(leaf) = from_bytes(&bytes) else { continue };
        log.leaves[entry] = leaf;
        for report in [log.period_pack().verify(), log.case_pack(&[]).verify()] {
            assert!(
                report.first_wrong_entry.is_none_or(|wrong| wrong >= entry as u64),
                "{case:?}: {report:#?}"
            );
            rejected += u32::from(!report.verified);
        }
    }
    assert!(rejected > 0);
}

#[cfg(unix)]
#[test]
fn rejects_symlink_even_to_valid_contents() {
    let log = standard_log(Version::NEWEST);
    for (name, entry) in [
        ("readings", Some(log.last_index_of("evidence_recorded"))),
        ("checkpoint", None),
    ] {
        let pack = log.case_pack(&[]);
        fs::rename(pack.path(name), pack.path("../outside")).unwrap();
        std::os::unix::fs::symlink("../outside", pack.path(name)).unwrap();
        assert_fails(&pack.verify(), entry, "not a regular file");
    }
}

#[test]
fn rejects_oversized_entry_count_and_file_before_reading() {
    let log = standard_log(Version::NEWEST);
    let pack = log.period_pack();
    let manifest = fs::read_to_string(pack.path("pack.json")).unwrap();
    let huge = manifest.replace(
        &format!("\"entries\": {}", log.leaves.len()),
        &format!("\"entries\": {}", u64::MAX),
    );
    fs::write(pack.path("pack.json"), huge).unwrap();
    assert_fails(&pack.verify(), None, "more than the checkpoint has");

    let pack = log.case_pack(&[]);
    let readings = pack
        .files()
        .into_iter()
        .find(|file| file.parent().unwrap().ends_with("readings"));
    fs::File::create(readings.unwrap()).unwrap().set_len(600 << 20).unwrap();
    assert_fails(
        &pack.verify(),
        Some(log.last_index_of("evidence_recorded")),
        "larger than the limit",
    );
}

#[test]
fn reports_unreferenced_file() {
    let pack = standard_log(Version::NEWEST).case_pack(&[]);
    fs::write(pack.path("personal/confession.txt"), "planted").unwrap();
    let report = pack.verify();
    assert!(
        report
            .not_checked
            .iter()
            .any(|line| line.contains("personal/confession.txt"))
    );
}
