//! Tests the journal of a gateway that waits for the lease.

use super::*;

const DAY_MS: u64 = 86_400_000;

#[test]
fn a_scan_is_adopted_only_if_the_holder_must_have_delivered_it() {
    let (captured_ms, recorded_ms) = (time::now() - 60_000, time::now());
    for (lag_s, last_scan_ms, seen_ago_s, is_adopted) in [
        (Some(10), Some(recorded_ms), 200, true),
        (Some(10), Some(recorded_ms), 60, false),
        (Some(100), Some(recorded_ms), 200, false),
        (None, Some(recorded_ms), 200, false),
        (Some(10), Some(captured_ms - DAY_MS), 200, false),
        (Some(10), None, 200, false),
    ] {
        let mut fixture = Fixture::new("", 0);
        fixture.write("MSKU1234565.png", "image", captured_ms);
        assert_eq!(fixture.poll().len(), 1);
        fixture.registration.delivery_lag = lag_s.map(Duration::from_secs);
        fixture.registration.last_scan_at_ms = last_scan_ms;
        let requested_at = Instant::now() + Duration::from_secs(seen_ago_s);
        fixture
            .folder
            .adopt_deliveries(&fixture.registration, requested_at)
            .unwrap();
        fixture.restart();
        assert_eq!(
            fixture.poll().is_empty(),
            is_adopted,
            "{lag_s:?} {last_scan_ms:?} {seen_ago_s}"
        );
    }
}

#[test]
fn a_new_journal_reaches_back_to_the_last_delivery_of_another_member() {
    let (now_ms, mut fixture) = (time::now(), Fixture::new("", 0));
    let state_dir = TempDir::new().unwrap();
    let mut journal = Journal::open(state_dir.path(), "north", now_ms - DAY_MS).unwrap();
    fixture.registration.last_scan_at_ms = Some(now_ms - DAY_MS);
    fixture.registration.delivery_lag = Some(Duration::from_millis(5 * DAY_MS));
    journal.rewind_for_takeover(&fixture.registration, now_ms);
    journal.bind_to_cluster(&fixture.registration).unwrap();
    assert_eq!(journal.since_ms, now_ms - 6 * DAY_MS);

    fixture.registration.delivery_lag = Some(Duration::from_millis(9 * DAY_MS));
    journal.rewind_for_takeover(&fixture.registration, now_ms);
    assert_eq!(
        journal.since_ms,
        now_ms - 6 * DAY_MS,
        "a journal in use keeps its start"
    );
}
