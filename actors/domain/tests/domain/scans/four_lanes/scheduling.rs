//! Tests for how the scheduler directs containers to lanes with installed scanners.

use super::*;

fn advised(site: &Site, container: &str) -> Option<LaneId> {
    match site.instruction(container) {
        Some(Instruction::GoToLane(lane)) => lane,
        _ => None,
    }
}

#[test]
fn advice_is_diverted_from_a_closed_or_silent_lane_and_a_pass_elsewhere_counts() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.heartbeat(LANES[1], Radiation, site.now);
    site.schedule();
    assert_eq!(advised(&site, BOX), Some(LANES[0]));
    site.switch(LANES[0], false);
    site.schedule();
    assert_eq!(advised(&site, BOX), Some(LANES[1]));
    site.advance(2 * MINUTE_MS);
    site.schedule();
    assert_eq!((advised(&site, BOX), site.stage(BOX)), (Some(LANES[2]), Stage::Queued));
    site.check();
    site.drive(BOX);
    assert!(site.may_leave(BOX));
    site.check();
}

#[test]
fn trucks_that_never_come_do_not_keep_the_others_waiting() {
    let mut site = Site::unattended();
    (0..=60).for_each(|serial| site.land(&container(serial)));
    site.schedule();
    assert_eq!(site.instruction(&container(60)), Some(Instruction::Wait));
    site.advance(15 * MINUTE_MS);
    site.schedule();
    assert!((0..=60).all(|serial| advised(&site, &container(serial)).is_some()));
}

#[test]
fn without_a_scheduled_lane_a_container_may_go_to_any() {
    let mut site = Site::unattended();
    let announcement = build::announcement(id(BOX), "west", cuscar("M", "090111", 12));
    site.external("tos", ExternalBody::Announce(announcement)).unwrap();
    site.run_actors();
    assert_eq!(site.instruction(BOX), Some(Instruction::GoToLane(None)));
}
