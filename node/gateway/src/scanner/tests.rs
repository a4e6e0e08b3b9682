mod broken_records;

use std::fs;

use portcullis_domain::scan::FileKind;
use portcullis_wire::scan::{FILE_BYTES_MAX, decode_record};
use tempfile::TempDir;

use super::groups::{Group, Parsed};
use super::request::{Extent, prepare};
use super::*;

const N42: &str = include_str!("../../../../docs/samples/quiet.n42");
const JPEG: &[u8] = b"\xff\xd8\xff\xe0\x00\x02\xff\xd9";

fn folder(files: &[(&str, &[u8])]) -> (TempDir, Scanner) {
    let root = TempDir::new().unwrap();
    for (name, content) in files {
        let path = root.path().join("scans").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    let scanner = Scanner::new("north", root.path().join("scans"));
    (root, scanner)
}

fn record(files: &[&str]) -> String {
    let files: String = files
        .iter()
        .map(|name| format!("<file type='XRAYJPEG'>{name}</file>"))
        .collect();
    format!("<manifest><accession>7</accession><createdate>2026-03-01T12:00:00Z</createdate>{files}</manifest>")
}

fn groups(scanner: &Scanner) -> Vec<Group> {
    let (listing, _) = index::list(&scanner.folder, 9, &scanner.ignore).unwrap();
    let mut groups = Parsed::default().groups(&listing, scanner, &|_| true);
    groups.sort_by_key(|group| group.lead.name.clone());
    groups
}

fn names(group: &Group) -> Vec<&str> {
    group.entries().map(|entry| entry.name.as_str()).collect()
}

#[test]
fn a_path_in_a_record_cannot_leave_its_folder() {
    let (root, scanner) = folder(&[("day/inside.jpg", JPEG)]);
    let outside = root.path().join("secret.jpg");
    fs::write(&outside, JPEG).unwrap();
    std::os::unix::fs::symlink(&outside, scanner.folder.join("day/link.jpg")).unwrap();
    std::os::unix::fs::symlink(root.path(), scanner.folder.join("day/up")).unwrap();
    let paths = [
        "../../secret.jpg",
        outside.to_str().unwrap(),
        "link.jpg",
        "up/secret.jpg",
        "D:\\Scans\\INSIDE.JPG",
    ];
    fs::write(scanner.folder.join("day/7.xml"), record(&paths)).unwrap();
    let found = groups(&scanner);
    assert_eq!(
        Vec::from_iter(found.iter().map(names)),
        [["day/7.xml", "day/inside.jpg"]]
    );
    assert!(found[0].is_incomplete(true));
}

#[test]
fn a_portal_record_without_a_number_waits_only_in_a_folder_that_has_records() {
    let (_root, scanner) = folder(&[("pass-17.n42", N42.as_bytes())]);
    let found = groups(&scanner);
    assert_eq!(
        [false, true].map(|has_records| found[0].is_incomplete(has_records)),
        [false, true]
    );
}

#[test]
fn a_data_file_is_unread_unless_a_record_names_it_or_it_is_ignored() {
    let named = record(&["a.jpg", "notes.txt"]);
    let (_root, mut scanner) = folder(&[
        ("1.xml", named.as_bytes()),
        ("a.jpg", JPEG),
        ("notes.txt", b"x"),
        ("portal/2026-03-01.TXT", b"15:05:05 gamma alarm"),
        ("weights.csv", b"MSKU1234565,21000"),
        ("index.csv", b"x"),
        ("Thumbs.db", b""),
    ]);
    scanner.ignore.push("index.csv".to_owned());
    let (listing, _) = index::list(&scanner.folder, 9, &scanner.ignore).unwrap();
    let unread = unread::find(&listing, &groups(&scanner), &|_| true);
    assert_eq!(unread, ["portal/2026-03-01.TXT", "weights.csv"]);
}

#[test]
fn every_file_belongs_to_one_scan_and_only_a_numbered_image_needs_no_record() {
    let whole = record(&["a.jpg"]);
    let (_root, mut scanner) = folder(&[
        ("1.xml", whole.as_bytes()),
        ("a.jpg", JPEG),
        ("1.uff", b"raw"),
        ("2.xml", &whole.as_bytes()[..40]),
        ("MSKU1234565.jpg", JPEG),
        ("MSKU1234565_Low.jpg", JPEG),
        ("b.uff", b"raw"),
        ("Thumbs.db", b""),
        ("c.jpg.part", b""),
    ]);
    scanner.low_energy_suffix = Some("_low".to_owned());
    let found = groups(&scanner);
    let summary = found.iter().map(|one| {
        (
            names(one).join(" "),
            one.is_incomplete(false),
            one.record.problems.len(),
        )
    });
    let expected = [
        ("1.xml a.jpg 1.uff", false, 0),
        ("2.xml", true, 1),
        ("MSKU1234565.jpg MSKU1234565_Low.jpg", false, 0),
        ("b.uff", true, 1),
    ];
    assert_eq!(
        Vec::from_iter(summary),
        expected.map(|(names, waits, problems)| (names.to_owned(), waits, problems))
    );
    assert_eq!(found[2].files[1].1, FileKind::LowEnergyImage);
    assert!(found[2].is_incomplete(true), "its record may still come");
}

#[test]
fn a_rewritten_record_is_an_update_and_a_reused_image_name_is_a_new_scan() {
    let (_root, scanner) = folder(&[("1.xml", record(&[]).as_bytes()), ("MSKU1234565.jpg", JPEG)]);
    let read = || {
        let records = groups(&scanner)
            .into_iter()
            .map(|one| prepare(&one, &scanner, Extent::Everything).unwrap().record);
        Vec::from_iter(
            records
                .map(|one| decode_record(one).unwrap())
                .map(|one| (one.id, one.revision())),
        )
    };
    let before = read();
    assert_eq!(read(), before);
    fs::write(scanner.folder.join("1.xml"), record(&["late.jpg"])).unwrap();
    fs::write(scanner.folder.join("MSKU1234565.jpg"), [JPEG, b"\0"].concat()).unwrap();
    let after = read();
    assert_eq!(
        (
            after[0].0 == before[0].0,
            after[0].1 == before[0].1,
            after[1].0 == before[1].0
        ),
        (true, false, false)
    );
}

#[test]
fn a_truncated_image_is_recognised_and_one_past_the_limit_is_reported_unread() {
    let (_root, scanner) = folder(&[("MSKU1234565.jpg", &JPEG[..6]), ("TSTU1000019.jpg", b"")]);
    let large = fs::File::options()
        .write(true)
        .open(scanner.folder.join("TSTU1000019.jpg"));
    large.unwrap().set_len(1000 * FILE_BYTES_MAX as u64).unwrap();
    let read = Vec::from_iter(
        groups(&scanner)
            .iter()
            .map(|one| prepare(one, &scanner, Extent::Everything).unwrap()),
    );
    assert_eq!((read[0].is_truncated, read[1].is_truncated), (true, false));
    assert!(read[1].record.files[0].content.is_empty() && read[1].record.problems[0].contains("30 MiB"));
}

fn registration(cluster: &str, last_scan_at_ms: Option<u64>) -> sender::Registration {
    sender::Registration {
        needs_signature: false,
        has_lane: true,
        cluster_id: cluster.to_owned(),
        last_scan_at_ms,
        restored_until_ms: None,
    }
}

#[test]
fn after_a_restore_the_scans_since_its_backup_are_new_again() {
    let (root, scanner) = folder(&[("a.jpg", JPEG), ("b.jpg", JPEG), ("c.jpg", JPEG)]);
    let (listing, _) = index::list(&scanner.folder, 0, &[]).unwrap();
    let open = || Journal::open(root.path(), "north", 0).unwrap();
    // The cluster records the three scans at times 10, 20 and 30.
    for (entry, last) in listing.values().zip([None, Some(10), Some(20)]) {
        assert_eq!(open().follow(&registration("first", last)).unwrap(), 0);
        open().add(vec![entry.stamp], &registration("first", last)).unwrap();
    }
    for (cluster, last, new) in [("restored", Some(20), [false, false, true]), ("blank", None, [true; 3])] {
        let restored = sender::Registration {
            restored_until_ms: last,
            ..registration(cluster, Some(40))
        };
        open().follow(&restored).unwrap();
        assert_eq!(Vec::from_iter(listing.values().map(|one| open().is_new(one))), new);
    }
}

#[test]
fn a_new_journal_reaches_back_to_the_backup_of_a_restored_cluster() {
    const DAY_MS: u64 = 86_400_000;
    for is_restored in [false, true] {
        let (root, scanner) = folder(&[("a.jpg", JPEG)]);
        let (listing, _) = index::list(&scanner.folder, 0, &[]).unwrap();
        let file = &listing["a.jpg"];
        let mut journal = Journal::open(root.path(), "north", file.modified_ms + 5 * DAY_MS).unwrap();
        journal.leave_out_old(&listing).unwrap();
        let last_scan = file.modified_ms - DAY_MS;
        let cluster = sender::Registration {
            restored_until_ms: is_restored.then_some(last_scan),
            ..registration("a", Some(last_scan))
        };
        journal.follow(&cluster).unwrap();
        journal.leave_out_old(&listing).unwrap();
        assert_eq!(journal.is_new(file), is_restored);
    }
}

#[test]
fn the_journal_keeps_its_start_and_survives_a_torn_write() {
    let (root, scanner) = folder(&[("a.jpg", JPEG), ("b.jpg", JPEG)]);
    let (listing, _) = index::list(&scanner.folder, 0, &[]).unwrap();
    let open = |since_ms| Journal::open(root.path(), "north/1", since_ms).unwrap();
    open(5)
        .add(vec![listing["a.jpg"].stamp], &registration("a", None))
        .unwrap();
    let file = fs::read_dir(root.path())
        .unwrap()
        .map(|one| one.unwrap().path())
        .find(|path| path.is_file())
        .unwrap();
    fs::write(&file, [fs::read(&file).unwrap(), vec![1; 7]].concat()).unwrap();
    assert_eq!(
        ["a.jpg", "b.jpg"].map(|name| open(u64::MAX).is_new(&listing[name])),
        [false, true]
    );
    open(0)
        .add(vec![listing["b.jpg"].stamp], &registration("a", None))
        .unwrap();
    assert!(!open(0).is_new(&listing["b.jpg"]));
}

#[test]
fn a_wrong_configuration_names_its_key() {
    for (scanner, named) in [
        ("folder = '.'", "contains state_dir"),
        ("folder = 'a'\nenergies_mev = [9, 6]", "energies_mev"),
        ("folder = 'a'\nlow_energy_suffix = '_l'", "low_energy_suffix"),
        ("folder = 'a'\npixel_mm = [4000, 4000]", "pixel_mm"),
        ("folder = 'a'\nordre = 'unknown'", "unknown field `ordre`"),
    ] {
        let (_root, at) = folder(&[(
            "gateway.toml",
            format!("state_dir = 'state'\n[scanners.north]\n{scanner}").as_bytes(),
        )]);
        let failure = Settings::load(&at.folder.join("gateway.toml")).unwrap_err();
        assert!(failure.what.contains(named), "{failure}");
    }
}

#[test]
fn an_unreadable_record_takes_the_files_with_its_name_into_one_scan() {
    let (_root, scanner) = folder(&[
        ("2026-17.xml", b"<manifest>"),
        ("2026-17S.jpg", JPEG),
        ("cam1-2026-17.jpg", JPEG),
        ("2026-170.jpg", JPEG),
        ("Background_1.n42", b""),
        ("lost+found/a.jpg", JPEG),
    ]);
    let found = groups(&scanner);
    assert_eq!(
        Vec::from_iter(found.iter().map(|one| names(one).join(" "))),
        ["2026-17.xml 2026-17S.jpg cam1-2026-17.jpg", "2026-170.jpg"]
    );
}

#[test]
fn a_record_without_a_time_is_identified_by_its_image_however_much_of_it_is_sent() {
    let text = "<manifest><accession>7</accession><file type='XRAYJPEG'>a.jpg</file></manifest>";
    let (_root, scanner) = folder(&[("1.xml", text.as_bytes()), ("a.jpg", JPEG)]);
    let id = |extent| {
        prepare(&groups(&scanner)[0], &scanner, extent)
            .unwrap()
            .record
            .record_id
    };
    let first = id(Extent::Everything);
    assert_eq!(id(Extent::Notice), first);
    fs::write(scanner.folder.join("a.jpg"), [JPEG, b"\0"].concat()).unwrap();
    assert_ne!(id(Extent::Everything), first);
}

#[test]
fn old_files_are_left_out_at_the_first_start_but_not_if_they_are_copied_in_later() {
    let (root, scanner) = folder(&[("a.jpg", JPEG)]);
    let with_old = |name| {
        let file = fs::File::create(scanner.folder.join(name)).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        index::list(&scanner.folder, 0, &[]).unwrap().0
    };
    let open = || Journal::open(root.path(), "north", 1000).unwrap();
    assert_eq!(open().leave_out_old(&with_old("b.jpg")).unwrap(), 1);
    let (mut journal, listing) = (open(), with_old("c.jpg"));
    assert_eq!(journal.leave_out_old(&listing).unwrap(), 0);
    assert_eq!(
        Vec::from_iter(listing.values().map(|one| journal.is_new(one))),
        [true, false, true]
    );
}

#[test]
fn files_that_a_record_does_not_list_join_it_by_its_id_unless_they_may_be_a_scan() {
    let text = record(&["2026030100XS.jpg"]).replace(">7<", ">2026030100X<");
    let (_root, scanner) = folder(&[
        ("2026030100X.xml", text.as_bytes()),
        ("2026030100XS.jpg", JPEG),
        ("2026030100XS_icon.jpg", JPEG),
        ("2026030100X_ocr.xml", b"<ocr/>"),
        ("2026030100X_2.xml", b"<manifest>"),
        ("2026030100X_MSKU1234565.jpg", JPEG),
    ]);
    assert_eq!(
        Vec::from_iter(groups(&scanner).iter().map(|one| names(one).join(" "))),
        [
            "2026030100X.xml 2026030100XS.jpg 2026030100X_ocr.xml 2026030100XS_icon.jpg",
            "2026030100X_2.xml",
            "2026030100X_MSKU1234565.jpg"
        ]
    );
}

fn prepared(files: &[(&str, &[u8])]) -> Vec<v1::ScanRecord> {
    let (_root, scanner) = folder(files);
    let record = |one| prepare(&one, &scanner, Extent::Everything).unwrap().record;
    groups(&scanner).into_iter().map(record).collect()
}

#[test]
fn a_fresh_copy_of_an_old_file_keeps_the_date_in_its_content_or_name() {
    let records = prepared(&[("MSKU1234565.n42", N42.as_bytes()), ("MSKU1234565_20240229.jpg", JPEG)]);
    assert_eq!(
        Vec::from_iter(records.iter().map(|one| time::with_day(one.captured_at_ms))),
        ["2026-03-02 09:00:00Z", "2024-03-01 12:00:00Z"]
    );
}

#[test]
fn a_portal_record_is_read_under_any_name_and_gets_a_background_if_it_has_none() {
    use v1::scan_file::Kind::{Background, Portal, Record};
    let (bare, listing) = (N42.replace(">Background<", ">Calibration<"), record(&["rad.xml"]));
    let records = prepared(&[
        ("1.xml", listing.as_bytes()),
        ("rad.xml", N42.as_bytes()),
        ("MSKU1234565.xml", bare.as_bytes()),
        ("TSTU1000019.n42", bare.as_bytes()),
        ("TSTU1000019_background.n42", N42.as_bytes()),
        ("Background.xml", N42.as_bytes()),
    ]);
    let files = records
        .iter()
        .map(|one| Vec::from_iter(one.files.iter().map(|file| (&*file.name, file.kind()))));
    assert_eq!(
        Vec::from_iter(files),
        [
            [("rad.xml", Portal), ("1.xml", Record)],
            [("MSKU1234565.xml", Portal), ("Background.xml", Background)],
            [("TSTU1000019.n42", Portal), ("TSTU1000019_background.n42", Background)],
        ]
    );
}

#[test]
fn a_stray_file_takes_no_scan_that_shares_a_word_or_a_date_with_it() {
    let files = [
        "20260301.xml",
        "20260301_MSKU1234565.jpg",
        "20260301_MSKU1234565.n42",
        "scan.xml",
        "scan_17.jpg",
    ];
    let (_root, scanner) = folder(&files.map(|name| (name, &b"<a/>"[..])));
    assert_eq!(
        Vec::from_iter(groups(&scanner).iter().map(names)),
        files.map(|name| [name])
    );
}
