//! Tests for how the scheduler directs containers to lanes with installed scanners.

use super::*;

fn advised_lane(site: &Site, container: &str) -> Option<LaneId> {
    match site.instruction(container) {
        Some(Instruction::GoToLane(lane)) => lane,
        _ => None,
    }
}

#[test]
fn scheduler_avoids_closed_or_silent_lanes_and_accepts_pass_on_any_lane() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.heartbeat(LANES[1], Radiation, site.now);
    site.schedule();
    assert_eq!(advised_lane(&site, CONTAINER), Some(LANES[0]));
    site.set_lane_open(LANES[0], false);
    site.schedule();
    assert_eq!(advised_lane(&site, CONTAINER), Some(LANES[1]));
    site.advance(2 * MINUTE_MS);
    site.schedule();
    assert_eq!(
        (advised_lane(&site, CONTAINER), site.stage(CONTAINER)),
        (Some(LANES[2]), Stage::Queued)
    );
    site.assert_consistent();
    site.drive(CONTAINER);
    assert!(site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn no_show_trucks_do_not_block_the_queue() {
    let mut site = Site::without_image_review();
    (0..=60).for_each(|serial| site.declare_default_cargo(&container(serial)));
    site.schedule();
    assert_eq!(site.instruction(&container(60)), Some(Instruction::Wait));
    site.advance(15 * MINUTE_MS);
    site.schedule();
    assert!((0..=60).all(|serial| advised_lane(&site, &container(serial)).is_some()));
}

#[test]
fn container_may_use_any_lane_if_none_is_scheduled() {
    let mut site = Site::without_image_review();
    let announcement = build::announcement(id(CONTAINER), "west", cuscar("M", "090111", 12));
    site.external("tos", ExternalBody::Announce(announcement)).unwrap();
    site.run_actors();
    assert_eq!(site.instruction(CONTAINER), Some(Instruction::GoToLane(None)));
}

#[test]
fn deadline_at_the_end_of_an_old_queue_is_advised_at_once() {
    let mut site = Site::without_image_review();
    (0..70).for_each(|serial| site.declare_default_cargo(&container(serial)));
    site.advance(120 * MINUTE_MS);
    let amend = ExternalBody::Amend {
        equipment: id(&container(69)),
        amendment: portcullis_domain::event::Amendment {
            due_at: Some(site.now.plus_millis(20 * MINUTE_MS)),
            ..Default::default()
        },
        declaration: None,
        replaces: None,
        findings: Vec::new(),
    };
    site.external("tos", amend).unwrap();
    site.schedule();
    assert!(advised_lane(&site, &container(69)).is_some());
    assert_eq!(site.instruction(&container(68)), Some(Instruction::Wait));
}
