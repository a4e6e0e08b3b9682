//! Tests with corrupted and malicious packs. Set `PORTCULLIS_FUZZ_CASES` and `PORTCULLIS_FUZZ_SEED` for longer runs.

use std::fs;

use macro_rules_attribute::apply;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::id::Digest;
use portcullis_domain::version::Version;
use portcullis_driver::from_v3;

use super::assert_fails;
use super::port::{log, trust};
use crate::{Pack, SUMMARY, verify};

/// Yields the seed, index and 16 random numbers of each fuzz case.
fn cases(default: u64) -> impl Iterator<Item = ((u64, u64), [usize; 16])> {
    let setting = |name| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let seed = setting("PORTCULLIS_FUZZ_SEED").unwrap_or(1);
    (0..setting("PORTCULLIS_FUZZ_CASES").unwrap_or(default)).map(move |case| {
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

#[apply(from_v3!)]
fn a_corrupted_file_never_panics_and_corrupted_contents_never_pass(version: Version) {
    let log = log(version);
    let kept = [log.checkpoint(9)];
    let packs = [log.period_until(log.leaves.len() - 1, &[]), log.case(&[9])];
    for (case, random) in cases(600) {
        let pack = &packs[random[0] % 2];
        let mut files = pack.files();
        files.retain(|file| !file.ends_with(SUMMARY));
        let file = &files[random[1] % files.len()];
        let original = fs::read(file).unwrap();
        let mut bytes = original.clone();
        corrupt(&mut bytes, &random[2..]);
        fs::write(file, &bytes).unwrap();
        let passes = Pack::open(&pack.path("")).is_ok_and(|pack| verify(&pack, Some(&trust()), &kept).0.verified);
        // Some corruption of text files is harmless, such as in a proof's unused copy of the checkpoint.
        let exact = file.parent().unwrap().ends_with("log")
            || file.extension().is_some_and(|one| one != "json" && one != "tlog-proof");
        assert!(!(passes && exact && bytes != original), "{case:?}: {}", file.display());
        fs::write(file, original).unwrap();
    }
}

#[apply(from_v3!)]
fn a_corrupted_entry_under_the_real_key_never_panics_and_no_earlier_entry_is_blamed(version: Version) {
    let honest = log(version);
    let open = |entry: &usize| honest.leaves[*entry].event.kind() != "placed" || entry.is_multiple_of(16);
    let entries: Vec<usize> = (0..honest.leaves.len()).filter(open).collect();
    let mut refused = 0;
    for (case, random) in cases(600) {
        let (mut log, entry) = (honest.clone(), entries[random[0] % entries.len()]);
        let mut bytes = log.leaves[entry].bytes();
        corrupt(&mut bytes, &random[1..]);
        let Ok(leaf) = from_bytes(&bytes) else { continue };
        log.leaves[entry] = leaf;
        for report in [log.period().verified(), log.case(&[]).verified()] {
            assert!(
                report.first_wrong_entry.is_none_or(|wrong| wrong >= entry as u64),
                "{case:?}: {report:#?}"
            );
            refused += u32::from(!report.verified);
        }
    }
    assert!(refused > 0);
}

#[cfg(unix)]
#[apply(from_v3!)]
fn a_link_is_not_followed_even_to_the_right_contents(version: Version) {
    let log = log(version);
    for (name, entry) in [("readings", Some(log.last("evidence_recorded"))), ("checkpoint", None)] {
        let pack = log.case(&[]);
        fs::rename(pack.path(name), pack.path("../outside")).unwrap();
        std::os::unix::fs::symlink("../outside", pack.path(name)).unwrap();
        assert_fails(&pack.verified(), entry, "not a regular file");
    }
}

#[apply(from_v3!)]
fn sizes_that_a_pack_states_or_has_are_refused_before_they_are_read(version: Version) {
    let log = log(version);
    let pack = log.period();
    let manifest = fs::read_to_string(pack.path("pack.json")).unwrap();
    let huge = manifest.replace(
        &format!("\"entries\": {}", log.leaves.len()),
        &format!("\"entries\": {}", u64::MAX),
    );
    fs::write(pack.path("pack.json"), huge).unwrap();
    assert_fails(&pack.verified(), None, "more than the checkpoint has");

    let pack = log.case(&[]);
    let readings = pack
        .files()
        .into_iter()
        .find(|file| file.parent().unwrap().ends_with("readings"));
    fs::File::create(readings.unwrap()).unwrap().set_len(600 << 20).unwrap();
    assert_fails(
        &pack.verified(),
        Some(log.last("evidence_recorded")),
        "larger than the limit",
    );
}

#[apply(from_v3!)]
fn a_file_that_no_entry_names_is_reported(version: Version) {
    let pack = log(version).case(&[]);
    fs::write(pack.path("personal/confession.txt"), "planted").unwrap();
    let report = pack.verified();
    assert!(
        report
            .not_checked
            .iter()
            .any(|line| line.contains("personal/confession.txt"))
    );
}
