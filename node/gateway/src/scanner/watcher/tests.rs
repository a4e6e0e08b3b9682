mod file_servers;

use std::fs;
use std::io::Write as _;

use portcullis_scans::record::Mapping;
use portcullis_wire::scan::decode_record;
use tempfile::TempDir;
use v1::scan_file::Kind;

use super::*;
use crate::scanner::index::list;

const TICKETS: &str = include_str!("../../../../../docs/samples/weighbridge.csv");
const MAPPING: &str = include_str!("../../../../../docs/samples/weighbridge.toml");

/// A watched folder with a fake cluster that accepts every record.
struct Site {
    root: TempDir,
    scanner: Scanner,
    folder: Folder,
    cluster: Registration,
}

impl Site {
    fn new(mapping: &str, since_ms: u64) -> Self {
        let root = TempDir::new().unwrap();
        let mut scanner = Scanner::new("north", root.path().join("scans"));
        scanner.mapping = Some(Mapping::parse(mapping).unwrap());
        scanner.incomplete = Duration::ZERO;
        fs::create_dir(&scanner.folder).unwrap();
        let mut folder = Folder::new(Journal::open(root.path(), "north", since_ms).unwrap());
        let cluster = Registration {
            needs_signature: false,
            has_lane: true,
            cluster_id: "first".to_owned(),
            last_scan_at_ms: Some(10),
            restored_until_ms: None,
        };
        folder.journal.follow(&cluster).unwrap();
        Self {
            root,
            scanner,
            folder,
            cluster,
        }
    }

    fn append(&self, name: &str, bytes: impl AsRef<[u8]>) {
        let file = fs::File::options()
            .create(true)
            .append(true)
            .open(self.scanner.folder.join(name));
        file.unwrap().write_all(bytes.as_ref()).unwrap();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.scanner.folder.join(from), self.scanner.folder.join(to)).unwrap();
    }

    fn restart(&mut self) {
        self.folder = Folder::new(Journal::open(self.root.path(), "north", 0).unwrap());
    }

    fn look(&mut self) -> Vec<Group> {
        let (groups, failure) = self.folder.look(&self.scanner).unwrap();
        assert!(failure.is_none(), "{failure:?}");
        groups
    }

    /// Submits the complete records.
    fn deliver(&mut self) -> Vec<v1::ScanRecord> {
        let mut records = Vec::new();
        for group in self.look().into_iter().filter(|group| !group.is_incomplete(true)) {
            let record = prepare(&group, &self.scanner, Extent::Everything).unwrap().record;
            decode_record(record.clone()).unwrap();
            records.push(record);
            self.folder.note_delivered(group.stamps(), &self.cluster).unwrap();
            self.cluster.last_scan_at_ms = self.cluster.last_scan_at_ms.map(|at| at + 1);
        }
        records
    }
}

fn pass(minute: u32, tag: &str) -> String {
    let at = format!("10-{minute:02}-00");
    format!("GB,400,400,400,400,{at}.000\r\n{tag},80,81,79,78,{at}.200\r\nGX,1,0,0,0,{at}.400\r\n")
}

fn kinds(record: &v1::ScanRecord) -> Vec<Kind> {
    record.files.iter().map(v1::ScanFile::kind).collect()
}

#[test]
fn each_pass_is_submitted_once_through_growth_restarts_renames_and_copies() {
    let (mut site, mut records) = (Site::new("time_zone = 'UTC'", 0), Vec::new());
    let text = [pass(1, "GS"), pass(2, "GA"), pass(3, "GS")].concat();
    for (index, chunk) in text.as_bytes().chunks(11).enumerate() {
        site.append("20260301.dat", chunk);
        records.extend(site.deliver());
        if index % 7 == 0 {
            site.restart();
        }
    }
    assert_eq!(Vec::from_iter(records.iter().map(|one| one.alarms.len())), [0, 1, 0]);
    assert_eq!(kinds(&records[1]), [Kind::Portal, Kind::Raw]);
    site.rename("20260301.dat", "old.log");
    site.append("copy.txt", &text);
    assert!(site.look().is_empty() && site.folder.unread_to_report == 0);

    let mut at_once = Site::new("", 0);
    at_once.append("lane_2026-03-01.csv", &text);
    assert_eq!(at_once.deliver(), records);
}

#[test]
fn only_appended_bytes_are_read_even_if_the_file_grows_after_it_is_listed() {
    let mut site = Site::new("time_zone = 'UTC'", 0);
    let text = String::from_iter((0..50).map(|minute| pass(minute, "GS")));
    site.append("20260301.txt", &text);
    assert_eq!(site.deliver().len(), 50);
    // Insert an alarm mid-file. It is found only if old bytes are re-read.
    let changed = text.replace(&pass(25, "GS"), &pass(25, "GA")) + &pass(50, "GS");
    fs::write(site.scanner.folder.join("20260301.txt"), changed).unwrap();
    let (listing, _) = list(&site.scanner.folder, 0, &[]).unwrap();
    site.append("20260301.txt", pass(51, "GS"));
    let Folder { logs, journal, .. } = &mut site.folder;
    let (groups, _) = logs.update(&listing, &site.scanner, &|_| true, Some(journal));
    assert_eq!(Vec::from_iter(groups.iter().map(Group::name)), ["20260301.txt:152"]);
}

#[test]
fn a_restore_resubmits_the_lost_passes_of_an_open_or_retired_log() {
    for is_retired in [false, true] {
        let mut site = Site::new("time_zone = 'UTC'", 0);
        site.append("20260301.txt", pass(1, "GS") + &pass(2, "GA"));
        let records = site.deliver();
        if is_retired {
            let tomorrow = Instant::now() + Duration::from_secs(24 * 3600);
            site.folder.logs.retire(&mut site.folder.journal, tomorrow).unwrap();
            site.restart();
            assert!(site.look().is_empty() && site.folder.logs.record_stamps().is_empty());
        }
        (site.cluster.cluster_id, site.cluster.restored_until_ms) = ("restored".to_owned(), Some(11));
        site.folder.journal.follow(&site.cluster).unwrap();
        assert_eq!(site.deliver(), records[1..]);
    }
}

#[test]
fn an_unfinished_alarm_outlasts_its_file_and_is_replaced_by_its_whole_pass() {
    let (mut site, text) = (Site::new("time_zone = 'UTC'", 0), pass(1, "GA"));
    let (start, end) = text.split_at(text.find("GX").unwrap());
    site.append("a.txt", start);
    site.look();
    site.rename("a.txt", ".hidden");
    let kept = site.look().remove(0);
    assert_eq!(
        kept.incomplete_timeout(Duration::from_secs(120)),
        Duration::from_secs(5)
    );
    site.rename(".hidden", "b.txt");
    site.append("b.txt", end);
    assert_eq!(Some(site.deliver().remove(0).record_id), kept.record.id);
    assert!(site.look().is_empty());
}

#[test]
fn a_growing_log_in_an_unknown_time_zone_is_reported() {
    let mut site = Site::new("", 0);
    site.append("20200301.txt", pass(1, "GS"));
    site.deliver();
    site.append("20200301.txt", pass(2, "GS"));
    assert!(site.deliver()[0].problems[0].contains("set time_zone"));
}

#[test]
fn tickets_are_submitted_and_bad_rows_and_other_tables_are_reported() {
    let mut site = Site::new(MAPPING, 0);
    site.append(
        "tickets.csv",
        format!("{TICKETS}1044;damaged\n1045;02.03.2026;10:09:00;;;31.000;1.400"),
    );
    site.append("other.csv", "a,b\n1,2\n");
    let mut records = site.deliver();
    records.sort_by_key(|record| record.problems.len());
    assert_eq!(
        Vec::from_iter(records.iter().map(|one| one.containers.len())),
        [1, 0, 2, 0]
    );
    assert_eq!(kinds(&records[0]), [Kind::Weighing, Kind::Record]);
    assert_eq!(
        &records[0].files[0].content[..],
        br#"{"gross_kg":29900,"vehicle_kg":14000}"#
    );
    assert_eq!(time::with_day(records[0].captured_at_ms), "2026-03-02 09:00:10Z");
    assert!(records[3].problems[0].starts_with("line 5: the row has 2 values"));
    assert_eq!(site.folder.unread_to_report, 1);
}

#[test]
fn rows_from_before_the_first_start_are_left_out_unless_the_whole_log_is_old() {
    // 09:01 and 10:00 UTC on the day of the tickets.
    for (since_ms, count) in [(1_772_442_060_000, 2), (1_772_445_600_000, 3)] {
        let mut site = Site::new(MAPPING, since_ms);
        site.append("tickets.csv", TICKETS);
        let file = fs::File::options()
            .write(true)
            .open(site.scanner.folder.join("tickets.csv"));
        file.unwrap()
            .set_modified(std::time::UNIX_EPOCH + Duration::from_millis(since_ms))
            .unwrap();
        assert_eq!(site.deliver().len(), count);
    }
}

#[test]
fn a_cameras_record_is_complete_by_itself_and_its_picture_is_no_x_ray_image() {
    let mut site = Site::new("camera = true\ncontainers = ['no']", 0);
    site.append("7.json", r#"{"no": "MSKU1234565"}"#);
    site.append("7.jpg", "picture");
    assert_eq!(
        kinds(&site.deliver()[0]),
        [Kind::Recognition, Kind::Record, Kind::Photo]
    );
}

#[test]
fn the_backlog_reaches_back_to_the_listing_and_to_the_oldest_record_that_the_cluster_lacks() {
    let mut site = Site::new("time_zone = 'UTC'", 0);
    assert_eq!(site.folder.backlog(Instant::now(), 0), None);
    site.append("20260301.txt", pass(1, "GS") + &pass(2, "GS"));
    let groups = site.look();
    let now = site.folder.listed_at.unwrap() + Duration::from_secs(3);
    let now_ms = groups[0].record.captured_at_ms.unwrap() + 100_000;
    let seconds = |site: &Site| site.folder.backlog(now, now_ms).unwrap().as_secs();
    assert_eq!(seconds(&site), 100);
    site.folder.pending.get_mut(&groups[0].stamps()).unwrap().partial = 1;
    assert_eq!(seconds(&site), 40);
    site.folder.note_delivered(groups[1].stamps(), &site.cluster).unwrap();
    assert_eq!(seconds(&site), 3);
}

#[test]
fn the_gateways_time_zone_applies_unless_the_mapping_names_one() {
    let load = |zone: &str, mapping: &str| {
        let mut site = Site::new("", 0);
        let file = site.root.path().join("gateway.toml");
        fs::write(site.root.path().join("utc.toml"), "time_zone = 'UTC'").unwrap();
        let text = format!("state_dir = 'state'\ntime_zone = '{zone}'\n[scanners.north]\nfolder = 'scans'\n{mapping}");
        fs::write(&file, text).unwrap();
        site.scanner = crate::scanner::settings::Settings::load(&file).ok()?.scanners.remove(0);
        site.append("20260301.dat", pass(1, "GA"));
        Some((site.deliver().remove(0), site.scanner.expects_records()))
    };
    let read_in = |zone: &str| {
        let mut site = Site::new(&format!("time_zone = '{zone}'"), 0);
        site.append("20260301.dat", pass(1, "GA"));
        site.deliver().remove(0)
    };
    assert_ne!(read_in("Asia/Tokyo"), read_in("UTC"));
    assert_eq!(load("Asia/Tokyo", ""), Some((read_in("Asia/Tokyo"), false)));
    assert_eq!(load("Asia/Tokyo", "mapping = 'utc.toml'"), Some((read_in("UTC"), true)));
    assert_eq!(load("Mars", ""), None);
}
