//! Tests the records file of period packs.

use std::fs;

use portcullis_domain::version::Version;

use super::assert_fails;
use super::fixtures::{NOTE, TempPack, standard_log};
use crate::{Attachment, AttachmentContent, AttachmentKind, FORMAT, OmissionReason, Pack, Writer};

const RECORDS: &str = "personal/records";

/// Returns a period pack whose only record is a note, that record, and the entry that references it.
fn pack_with_note() -> (TempPack, Attachment, usize) {
    let log = standard_log(Version::NEWEST);
    let entry = log.last_index_of("hold_placed");
    let note = Attachment::referenced_by(&log.leaves[entry].event)[0];
    (log.period_pack(), note, entry)
}

#[test]
fn a_period_has_its_notes_in_one_file_and_verifies_as_in_the_first_format() {
    let (pack, note, _) = pack_with_note();
    assert_eq!(pack.path("personal").read_dir().unwrap().count(), 1);
    let content = Pack::open(&pack.path("")).unwrap().read_attachment(note).unwrap();
    assert!(matches!(content, AttachmentContent::Present { bytes, .. } if bytes == NOTE));
    let report = pack.verify();
    assert!(report.verified, "{report:#?}");

    let record = fs::read(pack.path(RECORDS)).unwrap();
    fs::remove_file(pack.path(RECORDS)).unwrap();
    assert_fails(&pack.verify(), None, "personal/records is missing");
    fs::write(pack.path(&note.path("salt")), &record[35..51]).unwrap();
    fs::write(pack.path(&note.path("txt")), NOTE).unwrap();
    let manifest = fs::read_to_string(pack.path("pack.json")).unwrap();
    fs::write(
        pack.path("pack.json"),
        manifest.replace("portcullis-audit-pack/2", FORMAT),
    )
    .unwrap();
    assert_eq!(serde_json::json!(pack.verify()), serde_json::json!(report));
}

#[test]
fn an_erased_record_is_counted_with_its_reason() {
    let mut log = standard_log(Version::NEWEST);
    log.files.retain(|_, (salt, _)| salt.is_empty());
    let pack = log.period_pack();
    let report = pack.verify();
    let erased = report.files.iter().find(|files| files.kind == AttachmentKind::Personal);
    assert!(report.verified && pack.path(RECORDS).exists(), "{report:#?}");
    assert_eq!(erased.unwrap().omitted, Some(OmissionReason::Erased));
}

#[test]
fn photos_documents_and_large_records_stay_separate_files() {
    let (_, note, _) = pack_with_note();
    let document = Attachment {
        kind: AttachmentKind::Documents,
        ..note
    };
    for (attachment, salt, content, extension) in [
        (note, &[0; 16][..], &b"\xff\xd8\xff\xe0photo"[..], "jpg"),
        (note, &[0; 16], &[b'a'; 4081], "txt"),
        (document, &[], b"container,goods", "txt"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::create(&directory.path().join("pack")).unwrap();
        writer.append(&[b"entry"]).unwrap();
        writer.attach(attachment, salt, content).unwrap();
        assert_eq!(
            fs::read(writer.path().join(attachment.path(extension))).unwrap(),
            content
        );
    }
}

#[test]
fn every_changed_or_missing_byte_fails() {
    let (pack, ..) = pack_with_note();
    let original = fs::read(pack.path(RECORDS)).unwrap();
    for at in 0..original.len() {
        let mut changed = original.clone();
        changed[at] ^= 1;
        for bytes in [&changed[..], &original[..at]] {
            fs::write(pack.path(RECORDS), bytes).unwrap();
            assert!(!pack.verify().verified, "byte {at}");
        }
    }
}

#[test]
fn the_damaged_record_is_named() {
    let (pack, note, entry) = pack_with_note();
    let record = fs::read(pack.path(RECORDS)).unwrap();
    let second = format!("record 2, at byte {}, is damaged", record.len());
    let changed_note = [&record[..record.len() - 1], b"!"].concat();
    for (bytes, entry, expected_error) in [
        (changed_note, Some(entry), format!("the record {} in", note.digest)),
        (record.repeat(2), None, format!("the record {} twice", note.digest)),
        (
            [&record[..], &record[..40]].concat(),
            None,
            format!("{second}: it is cut off"),
        ),
        (
            [&record[..], &[0; 99]].concat(),
            None,
            format!("{second}: its state or length"),
        ),
        (
            [&record[..], &[0xff; 99]].concat(),
            None,
            format!("{second}: its state or length"),
        ),
    ] {
        fs::write(pack.path(RECORDS), bytes).unwrap();
        assert_fails(&pack.verify(), entry, &expected_error);
    }
}

#[test]
fn a_file_that_contradicts_a_record_fails() {
    let (pack, note, entry) = pack_with_note();
    fs::write(pack.path(&note.path("salt")), [0; 16]).unwrap();
    fs::write(pack.path(&note.path("txt")), "planted").unwrap();
    assert_fails(&pack.verify(), Some(entry), "is not the file that the entry names");
}
