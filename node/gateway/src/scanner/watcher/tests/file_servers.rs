//! Tests for file server behaviour: old archives, moved files, unmounts and clock skew.

use std::time::UNIX_EPOCH;

use super::*;

const DAY_MS: u64 = 86_400_000;
const NOTHING: [&str; 0] = [];

impl Site {
    fn write(&self, name: &str, content: &str, modified_ms: u64) {
        let path = self.scanner.folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        let modified = UNIX_EPOCH + Duration::from_millis(modified_ms) + Duration::from_micros(1);
        fs::File::open(path).unwrap().set_modified(modified).unwrap();
    }

    /// Marks every pending scan as delivered and returns each scan's file names, joined by spaces.
    fn take(&mut self) -> Vec<String> {
        let mut scans = Vec::new();
        for group in self.look() {
            self.folder.note_delivered(group.stamps(), &self.cluster).unwrap();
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

    fn has_vanished(&mut self) -> bool {
        let (_, failure) = self.folder.look(&self.scanner).unwrap();
        self.folder.is_unmounted && failure.unwrap().what.contains("vanished")
    }
}

#[test]
fn a_moved_file_is_not_new_until_a_restore_loses_it() {
    for restarts in [false, true] {
        let mut site = Site::new("", time::now() - DAY_MS);
        site.write("in/old.png", "old", DAY_MS);
        site.write("in/new.png", "new", time::now());
        assert_eq!(site.take(), ["in/new.png"]);
        site.rename("in/old.png", "renamed.png");
        site.rename("in", "archive");
        if restarts {
            site.restart();
        }
        assert_eq!(site.take(), NOTHING);
        (site.cluster.cluster_id, site.cluster.restored_until_ms) = ("restored".to_owned(), Some(10));
        site.folder.journal.follow(&site.cluster).unwrap();
        assert_eq!(site.take(), ["archive/new.png"]);
    }
}

#[test]
fn a_file_with_the_same_name_size_and_time_is_new_if_its_content_or_container_differs() {
    let mut site = Site::new("", 0);
    site.write("1/image.tif", "one", DAY_MS);
    site.take();
    site.write("copy/image.tif", "one", DAY_MS);
    site.write("2/image.tif", "two", DAY_MS);
    assert_eq!(site.take(), ["2/image.tif"]);
    site.rename("1", "MSKU1234565");
    assert_eq!(site.take(), ["MSKU1234565/image.tif"]);
}

#[test]
fn a_journal_of_0_5_0_keeps_its_files_and_learns_to_follow_them() {
    let mut site = Site::new("", 0);
    site.write("in/a.png", "a", 5000);
    site.write("in/b.png", "b", 6000);
    let stamp = portcullis_domain::id::Digest::of(b"in/a.png 1 5 1000").0;
    let rows: [&[u8]; 4] = [&[7; 16], &[0; 8], &stamp[..16], &9_u64.to_be_bytes()];
    fs::write(
        site.folder.journal.mount_file().with_extension("journal"),
        rows.concat(),
    )
    .unwrap();
    site.unmount();
    site.restart();
    assert!(site.has_vanished());
    site.mount();
    assert_eq!(site.take(), ["in/b.png"]);
    site.rename("in", "archive");
    assert_eq!(site.take(), NOTHING);
}

#[test]
fn a_replaced_folder_is_reported_across_a_restart_but_an_emptied_one_is_not() {
    let mut site = Site::new("", 0);
    site.append("a.png", "a");
    site.take();
    site.unmount();
    assert!(site.has_vanished());
    site.restart();
    assert!(site.has_vanished() && site.folder.listed_at.is_none());
    site.mount();
    assert_eq!(site.take(), NOTHING);
    fs::remove_file(site.scanner.folder.join("a.png")).unwrap();
    assert!(!site.has_vanished());
}

#[test]
fn an_archive_that_is_mounted_after_the_first_start_is_left_out() {
    let mut site = Site::new("", time::now() - DAY_MS);
    site.write("old.png", "old", DAY_MS);
    site.unmount();
    site.look();
    site.restart();
    site.look();
    site.mount();
    assert_eq!(site.take(), NOTHING);
    assert_eq!(site.folder.unread_to_report, 1);
}

#[test]
fn scans_that_all_have_one_name_size_and_time_are_new_even_if_the_earlier_ones_are_deleted() {
    let mut site = Site::new("", time::now() - DAY_MS);
    let scan = |site: &mut Site, directory: &str| {
        let name = format!("{directory}/image.tif");
        site.write(&name, directory, 0);
        fs::File::open(site.scanner.folder.join(name))
            .unwrap()
            .set_modified(UNIX_EPOCH)
            .unwrap();
        site.take()
    };
    assert_eq!(scan(&mut site, "1"), NOTHING);
    assert_eq!(scan(&mut site, "2"), ["2/image.tif"]);
    site.rename("1", ".1");
    site.rename("2", ".2");
    assert_eq!(scan(&mut site, "3"), ["3/image.tif"]);
}

#[test]
fn a_scan_with_early_times_in_a_newly_written_directory_is_new() {
    let since_ms = time::now() + DAY_MS;
    let mut site = Site::new("", since_ms);
    site.look();
    site.write("today/a.png", "a", DAY_MS);
    let directory = fs::File::open(site.scanner.folder.join("today")).unwrap();
    directory
        .set_modified(UNIX_EPOCH + Duration::from_millis(since_ms + DAY_MS))
        .unwrap();
    assert_eq!(site.take(), ["today/a.png"]);
}

#[test]
fn a_restore_that_loses_no_file_still_needs_a_new_listing() {
    let mut site = Site::new("", 0);
    site.look();
    site.cluster.cluster_id = "restored".to_owned();
    assert_eq!(site.folder.journal.follow(&site.cluster).unwrap(), 0);
    assert_eq!(site.folder.backlog(Instant::now(), 0), None);
    site.look();
    assert!(site.folder.backlog(Instant::now(), 0).is_some());
}

#[test]
fn a_wrong_clock_neither_hides_a_scan_nor_dates_it_in_the_future() {
    // All server timestamps predate the gateway's first start.
    let mut site = Site::new("", time::now() + 9 * DAY_MS);
    site.look();
    site.append("behind.png", "a");
    assert_eq!(site.take(), ["behind.png"]);
    site.restart();
    let before = time::now();
    site.write("ahead.png", "b", before + DAY_MS);
    let captured = captured_at_ms(&site.look()[0]);
    assert!((before..=time::now()).contains(&captured));
}

#[test]
fn a_servers_own_directories_are_skipped_and_one_that_is_too_deep_is_reported() {
    let mut site = Site::new("", 0);
    for directory in [
        "@eaDir",
        "#recycle",
        "~snapshot",
        "a/@Recycle",
        "DfsrPrivate",
        ".zfs",
        "#1",
    ] {
        site.write(&format!("{directory}/a.png"), "a", DAY_MS);
    }
    assert_eq!(site.take(), ["#1/a.png"]);
    assert_eq!(site.folder.unread_to_report, 0);
    site.write(&("d/".repeat(DEPTH_MAX + 1) + "b.png"), "b", DAY_MS);
    assert!(site.take().is_empty() && site.folder.unread_to_report == 1);
}

#[test]
fn a_rewritten_file_finds_its_scan_and_a_pass_its_background_in_a_large_directory() {
    let mut site = Site::new("", time::now() - DAY_MS);
    site.write("background.n42", "", 0);
    for nth in 100..300 {
        let record =
            format!("<manifest><accession>{nth}</accession><file type='XRAYJPEG'>X{nth}.JPG</file></manifest>");
        site.write(&format!("{nth}.xml"), &record, nth * 1000);
        site.write(&format!("x{nth}.jpg"), "image", nth * 1000);
    }
    assert_eq!(site.take(), NOTHING);
    site.append("x110.jpg", "more");
    site.append("Thumbs.db", "unrelated");
    assert_eq!(site.take(), ["110.xml x110.jpg"]);
    assert!(site.take().is_empty() && site.folder.watched.by_name().is_empty());
    site.append("z.n42", "pass");
    assert_eq!(site.look()[0].background.as_ref().unwrap().name, "background.n42");
    let listing = &site.folder.index.listing;
    assert!(listing.around(&[&listing["z.n42"]]).len() < 200);
}
