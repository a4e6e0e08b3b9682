//! Tests for file server behaviour: old archives, moved files, unmounts and clock skew.

use std::time::UNIX_EPOCH;

use super::*;
use crate::scanner::catalog::Catalog;

const DAY_MS: u64 = 86_400_000;
const NO_SCANS: [&str; 0] = [];

impl Fixture {
    pub(super) fn write(&self, name: &str, content: &str, modified_ms: u64) {
        let path = self.scanner.folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        let modified = UNIX_EPOCH + Duration::from_millis(modified_ms) + Duration::from_micros(1);
        fs::File::open(path).unwrap().set_modified(modified).unwrap();
    }

    /// Marks every pending scan as delivered and returns each scan's file names, joined by spaces.
    pub(super) fn deliver_all(&mut self) -> Vec<String> {
        let mut scans = Vec::new();
        for group in self.poll() {
            self.folder
                .mark_delivered(group.fingerprints(), &self.registration)
                .unwrap();
            scans.push(Vec::from_iter(group.entries().map(|entry| entry.name.as_str())).join(" "));
        }
        scans
    }

    fn unmount(&self) {
        fs::rename(&self.scanner.folder, self.root.path().join("share")).unwrap();
        fs::create_dir(&self.scanner.folder).unwrap();
    }

    fn mount(&self) {
        fs::rename(self.root.path().join("share"), &self.scanner.folder).unwrap();
    }

    fn reports_unmounted(&mut self) -> bool {
        let (_, failure) = self.folder.find_pending(&self.scanner).unwrap();
        self.folder.is_unmounted && failure.unwrap().what.contains("vanished")
    }
}

#[test]
fn moved_file_is_resubmitted_only_after_restore() {
    for restarts in [false, true] {
        let mut fixture = Fixture::new("", time::now() - DAY_MS);
        fixture.write("in/old.png", "old", DAY_MS);
        fixture.write("in/new.png", "new", time::now());
        assert_eq!(fixture.deliver_all(), ["in/new.png"]);
        fixture.rename("in/old.png", "renamed.png");
        fixture.rename("in", "archive");
        if restarts {
            fixture.restart();
        }
        assert_eq!(fixture.deliver_all(), NO_SCANS);
        (fixture.registration.cluster_id, fixture.registration.restored_until_ms) = ("restored".to_owned(), Some(10));
        fixture.folder.journal.bind_to_cluster(&fixture.registration).unwrap();
        assert_eq!(fixture.deliver_all(), ["archive/new.png"]);
    }
}

#[test]
fn file_with_same_metadata_is_new_if_content_or_container_differs() {
    let mut fixture = Fixture::new("", 0);
    fixture.write("1/image.tif", "one", DAY_MS);
    fixture.deliver_all();
    fixture.write("copy/image.tif", "one", DAY_MS);
    fixture.write("2/image.tif", "two", DAY_MS);
    assert_eq!(fixture.deliver_all(), ["2/image.tif"]);
    fixture.rename("1", "MSKU1234565");
    assert_eq!(fixture.deliver_all(), ["MSKU1234565/image.tif"]);
}

#[test]
fn upgraded_0_5_0_journal_keeps_entries_and_tracks_moves() {
    let mut fixture = Fixture::new("", 0);
    fixture.write("in/a.png", "a", 5000);
    fixture.write("in/b.png", "b", 6000);
    let fingerprint = portcullis_domain::id::Digest::of(b"in/a.png 1 5 1000").0;
    let rows: [&[u8]; 4] = [&[7; 16], &[0; 8], &fingerprint[..16], &9_u64.to_be_bytes()];
    fs::write(
        fixture.folder.journal.mount_file().with_extension("journal"),
        rows.concat(),
    )
    .unwrap();
    fixture.unmount();
    fixture.restart();
    assert!(fixture.reports_unmounted());
    fixture.mount();
    assert_eq!(fixture.deliver_all(), ["in/b.png"]);
    fixture.rename("in", "archive");
    assert_eq!(fixture.deliver_all(), NO_SCANS);
}

#[test]
fn reports_replaced_folder_across_restart_but_not_emptied_folder() {
    let mut fixture = Fixture::new("", 0);
    fixture.append("a.png", "a");
    fixture.deliver_all();
    fixture.unmount();
    assert!(fixture.reports_unmounted());
    fixture.restart();
    assert!(fixture.reports_unmounted() && fixture.folder.listed_at.is_none());
    fixture.mount();
    assert_eq!(fixture.deliver_all(), NO_SCANS);
    fs::remove_file(fixture.scanner.folder.join("a.png")).unwrap();
    assert!(!fixture.reports_unmounted());
}

#[test]
fn skips_archive_mounted_after_first_start() {
    let mut fixture = Fixture::new("", time::now() - DAY_MS);
    fixture.write("old.png", "old", DAY_MS);
    fixture.unmount();
    fixture.poll();
    fixture.restart();
    fixture.poll();
    fixture.mount();
    assert_eq!(fixture.deliver_all(), NO_SCANS);
    assert_eq!(fixture.folder.unread_to_report, 1);
}

#[test]
fn scans_from_device_without_clock_are_not_mistaken_for_moves() {
    let mut fixture = Fixture::new("", time::now() - DAY_MS);
    let scan = |fixture: &mut Fixture, directory: &str| {
        let name = format!("{directory}/image.tif");
        fixture.write(&name, directory, 0);
        fs::File::open(fixture.scanner.folder.join(name))
            .unwrap()
            .set_modified(UNIX_EPOCH)
            .unwrap();
        fixture.deliver_all()
    };
    assert_eq!(scan(&mut fixture, "1"), NO_SCANS);
    assert_eq!(scan(&mut fixture, "2"), ["2/image.tif"]);
    fixture.rename("1", ".1");
    fixture.rename("2", ".2");
    assert_eq!(scan(&mut fixture, "3"), ["3/image.tif"]);
}

#[test]
fn scan_with_old_mtime_in_new_directory_is_new() {
    let since_ms = time::now() + DAY_MS;
    let mut fixture = Fixture::new("", since_ms);
    fixture.poll();
    fixture.write("today/a.png", "a", DAY_MS);
    let directory = fs::File::open(fixture.scanner.folder.join("today")).unwrap();
    directory
        .set_modified(UNIX_EPOCH + Duration::from_millis(since_ms + DAY_MS))
        .unwrap();
    assert_eq!(fixture.deliver_all(), ["today/a.png"]);
}

#[test]
fn lossless_restore_still_requires_new_listing() {
    let mut fixture = Fixture::new("", 0);
    fixture.poll();
    fixture.registration.cluster_id = "restored".to_owned();
    assert_eq!(
        fixture.folder.journal.bind_to_cluster(&fixture.registration).unwrap(),
        0
    );
    assert_eq!(fixture.folder.backlog(Instant::now(), 0), None);
    fixture.poll();
    assert!(fixture.folder.backlog(Instant::now(), 0).is_some());
}

#[test]
fn clock_skew_does_not_hide_or_postdate_scans() {
    // All server timestamps predate the gateway's first start.
    let mut fixture = Fixture::new("", time::now() + 9 * DAY_MS);
    fixture.poll();
    fixture.append("behind.png", "a");
    assert_eq!(fixture.deliver_all(), ["behind.png"]);
    fixture.restart();
    let before = time::now();
    fixture.write("ahead.png", "b", before + DAY_MS);
    let captured = captured_at_ms(&fixture.poll()[0]);
    assert!((before..=time::now()).contains(&captured));
}

#[test]
fn skips_server_metadata_and_reports_too_deep_directory() {
    let mut fixture = Fixture::new("", 0);
    for directory in [
        "@eaDir",
        "#recycle",
        "~snapshot",
        "a/@Recycle",
        "DfsrPrivate",
        ".zfs",
        "#1",
    ] {
        fixture.write(&format!("{directory}/a.png"), "a", DAY_MS);
    }
    assert_eq!(fixture.deliver_all(), ["#1/a.png"]);
    assert_eq!(fixture.folder.unread_to_report, 0);
    fixture.write(&("d/".repeat(DEPTH_MAX + 1) + "b.png"), "b", DAY_MS);
    assert!(fixture.deliver_all().is_empty() && fixture.folder.unread_to_report == 1);
}

#[test]
fn finds_related_record_and_background_in_large_directory() {
    let mut fixture = Fixture::new("", time::now() - DAY_MS);
    fixture.write("background.n42", "", 0);
    for nth in 100..300 {
        let record =
            format!("<manifest><accession>{nth}</accession><file type='XRAYJPEG'>X{nth}.JPG</file></manifest>");
        fixture.write(&format!("{nth}.xml"), &record, nth * 1000);
        fixture.write(&format!("x{nth}.jpg"), "image", nth * 1000);
    }
    assert_eq!(fixture.deliver_all(), NO_SCANS);
    fixture.append("x110.jpg", "more");
    fixture.append("Thumbs.db", "unrelated");
    assert_eq!(fixture.deliver_all(), ["110.xml x110.jpg"]);
    assert!(fixture.deliver_all().is_empty() && fixture.folder.watched.values().next().is_none());
    fixture.append("z.n42", "pass");
    assert_eq!(fixture.poll()[0].background.as_ref().unwrap().name, "background.n42");
    let catalog = &fixture.folder.index.catalog;
    assert!(
        catalog
            .with_neighbours(&[&catalog.get("z.n42").unwrap()])
            .values()
            .count()
            < 200
    );
}

#[test]
fn full_state_disk_is_reported_and_neither_loses_a_scan_nor_submits_an_old_one() {
    let faults: [fn(&Folder); 2] = [
        |folder| folder.index.catalog.store.fill_disk(),
        |folder| folder.journal.fill_disk(),
    ];
    for fill_disk in faults {
        let mut fixture = Fixture::new("", time::now() - DAY_MS);
        (0..400).for_each(|nth| fixture.write(&format!("in/{nth}.png"), "old", nth));
        fixture.write("first.png", "first", time::now());
        assert_eq!(fixture.deliver_all(), ["first.png"]);
        let listed_at = fixture.folder.listed_at;

        fill_disk(&fixture.folder);
        fixture.rename("in", &"archive".repeat(20));
        fixture.write("second.png", "second", time::now());
        let failure = fixture.folder.find_pending(&fixture.scanner).unwrap_err();
        assert!(failure.what.contains("disk is full"), "{failure}");
        assert_eq!(fixture.folder.listed_at, listed_at);
        assert_eq!(fixture.deliver_all(), ["second.png"]);
    }
}

#[test]
fn old_files_are_counted_although_the_disk_fills_while_they_are_recorded() {
    let mut fixture = Fixture::new("", time::now() + DAY_MS);
    (0..400).for_each(|nth| fixture.write(&format!("{nth}.png"), "old", nth));
    let (listing, _) = list(&fixture.scanner.folder, 0, &[]).unwrap();
    let (mut catalog, journal, mut skipped) = (Catalog::from(&listing), &mut fixture.folder.journal, 0);
    journal.fill_disk();
    let failure = arrivals::classify(false, &mut catalog, journal, &fixture.scanner, &mut skipped).unwrap_err();
    assert!(failure.what.contains("disk is full"), "{failure}");
    assert_eq!(skipped, 400);
    // The next listing finds them known, and so cannot count them.
    journal.reload_if_failed().unwrap();
    assert!(listing.values().all(|file| !journal.is_new(file)));
}

#[test]
fn compaction_forgets_only_deleted_files() {
    let mut fixture = Fixture::new("", time::now() - DAY_MS);
    fixture.write("in/old.png", "old", DAY_MS);
    fixture.write("in/new.png", "new", time::now());
    assert_eq!(fixture.deliver_all(), ["in/new.png"]);
    let deleted = Vec::from_iter((1..100_100).map(u128::to_be_bytes));
    fixture
        .folder
        .journal
        .add_submitted(deleted.clone(), &fixture.registration)
        .unwrap();
    assert_eq!(fixture.deliver_all(), NO_SCANS);
    fixture.rename("in", "archive");
    fixture.restart();
    assert!(!fixture.folder.journal.contains(&deleted[0]));
    assert_eq!(fixture.deliver_all(), NO_SCANS);
}
