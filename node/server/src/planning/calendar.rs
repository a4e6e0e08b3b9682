//! On the leader: opens and closes the lanes as their calendars say, and keeps the time zone's offsets in the ledger.

use std::time::Duration;

use jiff::tz::TimeZone;
use portcullis_consensus::Consensus;
use portcullis_domain::calendar::{UtcOffsets, WeeklyHours};
use portcullis_domain::command::{ClusterCommand, PlanningStep};
use portcullis_domain::id::Timestamp;
use portcullis_ledger::Ledger;
use tokio_util::sync::CancellationToken;

use crate::clock::PortTime;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const DAY_MS: u64 = 86_400_000;
/// The ledger's offsets are replaced when they are wrong within this time.
const CHECKED_MS: u64 = 30 * DAY_MS;
const STORED_MS: u64 = 2 * 366 * DAY_MS;

pub(super) async fn follow(consensus: &Consensus, port_time: &PortTime, zone: &TimeZone, stop: CancellationToken) {
    while tokio::time::timeout(POLL_INTERVAL, stop.cancelled()).await.is_err() {
        let steps = consensus.with_ledger(|ledger| due_steps(ledger, zone, port_time.now()));
        super::propose(
            consensus,
            steps.into_iter().map(ClusterCommand::Planning).collect(),
            &stop,
        )
        .await;
    }
}

fn due_steps(ledger: &Ledger, zone: &TimeZone, now: Timestamp) -> Vec<PlanningStep> {
    let mut calendars = ledger.lanes().filter_map(|(lane, _)| ledger.lane_calendar(lane));
    let has_hours = calendars.any(|calendar| calendar.hours != WeeklyHours::default());
    match has_hours && !agrees_with(ledger.utc_offsets(), zone, now) {
        true => vec![PlanningStep::SetUtcOffsets(offsets_of(zone, now, STORED_MS))],
        false => ledger.lanes_to_switch(now).map(PlanningStep::FollowCalendar).collect(),
    }
}

fn agrees_with(stored: &UtcOffsets, zone: &TimeZone, now: Timestamp) -> bool {
    let (actual, checked) = (offsets_of(zone, now, CHECKED_MS), now..now.plus_millis(CHECKED_MS));
    let mut changes = actual.0.iter().chain(&stored.0).map(|(from, _)| *from);
    changes.all(|at| !checked.contains(&at) || stored.at(at) == actual.at(at))
}

/// Returns the zone's offset at `from`, and its changes in the following `length_ms`.
fn offsets_of(zone: &TimeZone, from: Timestamp, length_ms: u64) -> UtcOffsets {
    portcullis_config::utc_offsets(zone, &(from..from.plus_millis(length_ms)))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::calendar::LaneCalendar;

    use super::*;

    fn at(text: &str) -> Timestamp {
        Timestamp(text.parse::<jiff::Timestamp>().unwrap().as_millisecond().unsigned_abs())
    }

    #[test]
    fn hours_follow_the_local_clocks_across_both_changes_of_a_year() {
        let offsets = offsets_of(
            &TimeZone::get("Europe/Paris").unwrap(),
            at("2027-01-09T12:00Z"),
            STORED_MS,
        );
        let calendar = LaneCalendar {
            hours: "22:00-06:00".parse().unwrap(),
            ..LaneCalendar::default()
        };
        for (evening, opens, closes) in [
            ("2027-03-27T18:00Z", "2027-03-27T21:00Z", "2027-03-28T04:00Z"),
            ("2027-10-30T18:00Z", "2027-10-30T20:00Z", "2027-10-31T05:00Z"),
        ] {
            assert_eq!(calendar.next_change(at(evening), &offsets), Some(at(opens)));
            assert_eq!(calendar.next_change(at(opens), &offsets), Some(at(closes)));
        }
    }

    #[test]
    fn offsets_are_replaced_for_another_zone_and_before_they_run_out() {
        let (paris, lagos) = (
            TimeZone::get("Europe/Paris").unwrap(),
            TimeZone::get("Africa/Lagos").unwrap(),
        );
        let stored = offsets_of(&paris, at("2027-01-09T12:00Z"), STORED_MS);
        assert!(!agrees_with(&UtcOffsets::default(), &paris, at("2027-01-09T12:00Z")));
        assert!(agrees_with(&stored, &paris, at("2028-10-15T00:00Z")));
        assert!(!agrees_with(&stored, &paris, at("2029-03-01T00:00Z")));
        assert!(!agrees_with(&stored, &lagos, at("2027-03-10T00:00Z")));
    }
}
