//! Tests that a folder counts as caught up only if it shows that it is the scanner's.

use super::*;

const HOUR_MS: u64 = 3_600_000;

impl Fixture {
    /// Connects to a cluster whose last scan was recorded at `last_scan_ms`. A frozen cluster was restored since.
    fn connect(&mut self, last_scan_ms: Option<u64>, is_frozen: bool) {
        self.registration.last_scan_at_ms = last_scan_ms;
        if is_frozen {
            (self.registration.cluster_id, self.registration.restored_until_ms) = ("restored".to_owned(), last_scan_ms);
        }
        self.folder.journal.bind_to_cluster(&self.registration).unwrap();
        self.folder.recognition.set_cluster(&self.registration, is_frozen);
    }

    fn is_recognised(&mut self) -> bool {
        let (_, failure) = self.folder.find_pending(&self.scanner).unwrap();
        assert_eq!(self.folder.is_unmounted, failure.is_some());
        assert_eq!(self.folder.recognition.is_in_doubt, failure.is_some());
        failure.is_none()
    }
}

#[test]
fn frozen_cluster_needs_its_last_scan_or_a_later_one() {
    let (last_scan_ms, pass) = (time::now() - 5 * HOUR_MS, portal_pass(1, "GS"));
    for (name, content, modified_ms, is_recognised) in [
        ("README.md", "text", time::now(), false),
        ("invoice.pdf", "text", time::now(), false),
        ("settings.json", r#"{"a": 1}"#, time::now(), false),
        ("stale.png", "image", last_scan_ms - 2 * HOUR_MS, false),
        ("20260301.txt", pass.as_str(), last_scan_ms - 2 * HOUR_MS, false),
        ("last.png", "image", last_scan_ms - 2000, true),
        ("day/later.png", "image", time::now(), true),
        ("20260301.txt", pass.as_str(), last_scan_ms - 2000, true),
    ] {
        let mut fixture = Fixture::new("time_zone = 'UTC'", 0);
        fixture.connect(Some(last_scan_ms), true);
        assert!(!fixture.is_recognised());
        fixture.write(name, content, modified_ms);
        assert_eq!(fixture.is_recognised(), is_recognised, "{name} at {modified_ms}");
    }
}

#[test]
fn file_of_another_kind_of_device_does_not_show_the_folder() {
    use v1::Modality::{Ocr, Radiation, Radiography, RadiographyAbove, Weighbridge};
    for (sensors, name, is_recognised) in [
        (vec![Radiation], "a.png", false),
        (vec![Weighbridge], "a.png", false),
        (vec![Radiography], "a.n42", false),
        (vec![Radiography], "a.png", true),
        (vec![RadiographyAbove], "a.png", true),
        (vec![Ocr], "a.jpg", true),
        (vec![Radiography, Radiation], "a.n42", true),
    ] {
        let mut fixture = Fixture::new("", 0);
        fixture.registration.sensors.clone_from(&sensors);
        fixture.connect(Some(time::now()), true);
        fixture.append(name, "content");
        assert_eq!(fixture.is_recognised(), is_recognised, "{name} of {sensors:?}");
    }
}

#[test]
fn ticket_table_shows_the_folder() {
    let mut fixture = Fixture::new(MAPPING, 0);
    fixture.connect(Some(time::now()), true);
    fixture.append("tickets.csv", WEIGHBRIDGE_TICKETS);
    assert!(fixture.is_recognised());
}

#[test]
fn delivered_scan_shows_the_folder_after_a_lossless_restore() {
    let mut fixture = Fixture::new("", 0);
    fixture.connect(None, false);
    fixture.append("a.png", "a");
    assert_eq!(fixture.deliver_all(), ["a.png"]);
    fixture.connect(Some(time::now()), true);
    assert!(fixture.is_recognised() && fixture.poll().is_empty());
}

#[test]
fn emptied_or_unused_folder_is_in_doubt_only_during_the_freeze() {
    for last_scan_ms in [None, Some(time::now())] {
        let mut fixture = Fixture::new("", 0);
        fixture.connect(None, false);
        assert!(fixture.is_recognised());
        fixture.connect(last_scan_ms, true);
        assert!(!fixture.is_recognised());
        fixture.connect(last_scan_ms, false);
        assert!(fixture.is_recognised());
    }
}

#[test]
fn moved_gateway_waits_across_restarts_for_a_scan_or_the_operator() {
    let remedies: [fn(&Fixture); 3] = [
        |fixture| fixture.append("next.png", "image"),
        |fixture| fixture.write("no-clock.png", "image", 0),
        |fixture| fs::remove_file(fixture.folder.unrecognised_file()).unwrap(),
    ];
    for remedy in remedies {
        let mut fixture = Fixture::new("", 0);
        for _ in 0..2 {
            fixture.restart();
            fixture.connect(Some(time::now()), false);
            assert!(!fixture.is_recognised());
        }
        remedy(&fixture);
        assert!(fixture.is_recognised() && !fixture.folder.unrecognised_file().exists());
    }
}
