use super::*;

const CAMERA: usize = 0;
const X_RAY: usize = 1;
const PORTAL: usize = 2;
const SCALE: usize = 3;
const START_S: u64 = 100_000;

fn at(second: u64) -> Timestamp {
    Timestamp((START_S + second) * 1000)
}

/// A lane whose trucks are named by the second at which they pass.
#[derive(Default)]
struct Lane(Vec<LaneRecord>);

impl Lane {
    fn add(&mut self, device: usize, second: u64) -> &mut LaneRecord {
        self.0.push(LaneRecord {
            id: Digest::of(&self.0.len().to_le_bytes()),
            device,
            stated: Interval::instant(at(second)),
            received_at: at(second + 1),
            sequence: 0,
            reads: Vec::new(),
            same_plate: Vec::new(),
            content: Content {
                containers: 1,
                has_image: device == X_RAY,
                has_evidence: true,
                is_quiet: device != X_RAY,
                ..Content::default()
            },
            credited: Vec::new(),
        });
        self.0.last_mut().unwrap()
    }

    fn read(&mut self, device: usize, second: u64, truck: u64) -> &mut LaneRecord {
        let record = self.add(device, second);
        record.reads.push(Read {
            visit: (InspectionNo(truck), format!("T{truck}").parse().unwrap()),
            is_misread: false,
        });
        record
    }

    fn with_trucks(seconds: &[u64]) -> Self {
        let mut lane = Self::default();
        for &second in seconds {
            lane.read(CAMERA, second, second);
            lane.read(X_RAY, second + 5, second);
        }
        lane
    }

    fn quiet(&mut self, seconds: &[u64]) {
        for &second in seconds {
            self.add(PORTAL, second);
        }
    }

    fn alarm(&mut self, second: u64) -> &mut LaneRecord {
        let record = self.add(PORTAL, second);
        (record.content.is_quiet, record.content.is_concern) = (false, true);
        record
    }

    fn weigh(&mut self, second: u64, tonnes: u32) -> &mut LaneRecord {
        let record = self.add(SCALE, second);
        record.content.payload_kg = Some(tonnes * 1000);
        record
    }

    fn align(&self, now_s: u64) -> Vec<(LaneRecord, Ownership)> {
        let mut records = self.0.clone();
        records.retain(|record| record.received_at <= at(now_s));
        records.sort_by_key(|record| record.received_at);
        (0..)
            .zip(&mut records)
            .for_each(|(sequence, record)| record.sequence = sequence);
        let devices = [true, true, false, false].map(|sees_trucks| LaneDevice {
            window_ms: 30_000,
            sees_trucks,
            delivered_until: at(now_s),
        });
        let input = LaneInput {
            devices: devices.to_vec(),
            records,
            starts_at: Timestamp::ZERO,
        };
        let ownerships = align(&input).ownerships;
        input.records.into_iter().zip(ownerships).collect()
    }

    fn trucks_in(&self, now_s: u64, list: fn(Ownership) -> Vec<VisitRef>) -> Vec<u64> {
        let visits = self.align(now_s).into_iter().flat_map(|(_, ownership)| list(ownership));
        let mut trucks = Vec::from_iter(visits.map(|(no, _)| no.0));
        trucks.sort_unstable();
        trucks
    }

    fn credited(&self, now_s: u64) -> Vec<u64> {
        self.trucks_in(now_s, |ownership| ownership.credited)
    }

    fn has_quiet_credit(&self, now_s: u64, truck: u64) -> bool {
        self.align(now_s).iter().any(|(record, ownership)| {
            record.content.is_quiet && ownership.credited.iter().any(|(no, _)| no.0 == truck)
        })
    }

    fn owners(&self, now_s: u64) -> Vec<u64> {
        self.trucks_in(now_s, |ownership| ownership.owners)
    }
}

#[test]
fn a_truck_is_credited_once_no_later_truck_can_own_its_record() {
    let mut lane = Lane::with_trucks(&[100]);
    lane.quiet(&[95]);
    assert_eq!((lane.credited(125), lane.credited(137)), (vec![], vec![100]));
}

#[test]
fn close_trucks_are_credited_in_order_unless_a_record_is_lost() {
    let mut lane = Lane::with_trucks(&[100, 115, 130, 300]);
    lane.quiet(&[95, 125, 295]);
    assert_eq!(lane.credited(999), [300]);
    lane.quiet(&[110]);
    assert_eq!(lane.credited(999), [100, 115, 130, 300]);
}

#[test]
fn a_second_trigger_of_the_portal_does_not_replace_the_next_trucks_record() {
    let mut lane = Lane::with_trucks(&[100, 120]);
    lane.quiet(&[95, 103]);
    assert_eq!(lane.credited(999), [0; 0]);
}

#[test]
fn an_extra_record_costs_a_credit_only_if_it_differs() {
    let mut lane = Lane::with_trucks(&[100, 300]);
    for (second, tonnes) in [(85, 20), (110, 20), (285, 8), (310, 20)] {
        lane.weigh(second, tonnes);
    }
    assert_eq!(lane.credited(999), [100]);
}

#[test]
fn an_alarm_stops_its_truck_and_no_accounted_neighbour() {
    let mut lane = Lane::with_trucks(&[100, 120, 140]);
    lane.quiet(&[95, 135]);
    lane.alarm(115);
    assert_eq!(lane.owners(999), [120]);
}

#[test]
fn an_alarm_that_fits_no_truck_stops_only_those_without_a_record() {
    let mut lane = Lane::with_trucks(&[220]);
    lane.alarm(100);
    assert_eq!(lane.owners(999), [220]);
    lane.quiet(&[215]);
    assert!((216..999).all(|now_s| lane.owners(now_s).is_empty()));
    assert_eq!(lane.credited(999), [220]);
}

#[test]
fn a_standing_queue_does_not_pass_a_source_on_the_next_trucks_record() {
    let mut lane = Lane::with_trucks(&[200, 300, 400, 500]);
    lane.quiet(&[100, 300, 400]);
    lane.alarm(200);
    assert!((0..999).all(|now_s| !lane.has_quiet_credit(now_s, 300)));
    assert!(lane.owners(999).contains(&300));
}

#[test]
fn a_source_that_stood_between_two_devices_is_not_passed_when_the_queue_moves() {
    let mut lane = Lane::with_trucks(&[1300, 1400, 1500]);
    lane.alarm(100);
    lane.quiet(&[1300, 1400]);
    assert!((1300..1999).all(|now_s| !lane.has_quiet_credit(now_s, 1300)));
}

#[test]
fn a_clock_that_was_set_back_does_not_swap_two_records() {
    let mut lane = Lane::with_trucks(&[100, 120]);
    lane.quiet(&[95]);
    lane.alarm(90).received_at = at(116);
    assert_eq!((lane.credited(999), lane.owners(999)), (vec![], vec![100, 120]));
}

#[test]
fn one_wrong_time_does_not_pass_a_trucks_record_to_its_follower() {
    let mut lane = Lane::with_trucks(&[625, 700]);
    lane.read(CAMERA, 675, 675);
    lane.read(X_RAY, 80, 675).received_at = at(681);
    lane.quiet(&[620, 670]);
    assert!((0..999).all(|now_s| !lane.has_quiet_credit(now_s, 700)));
}

#[test]
fn an_offset_beyond_the_window_is_learned_from_irregular_traffic() {
    let trucks = [100, 370, 520, 900, 1150];
    let mut lane = Lane::with_trucks(&trucks);
    lane.quiet(&trucks.map(|second| second + 70));
    assert_eq!(lane.credited(1999), trucks);
}

#[test]
fn a_device_that_exports_in_batches_is_awaited() {
    let (mut lane, trucks) = (Lane::default(), [100, 700, 1000, 1700, 1900, 1920]);
    for second in trucks {
        lane.read(CAMERA, second, second).received_at = at(second.next_multiple_of(900));
    }
    // The last truck but one has lost its record.
    lane.quiet(&[95, 695, 995, 1695, 1915]);
    assert_eq!(lane.credited(2699), [100, 700, 1000, 1700]);
    assert_eq!(lane.credited(9999), [100, 700, 1000, 1700]);
}

#[test]
fn two_numbers_for_one_truck_conflict_unless_one_repeats_the_previous_truck() {
    for (number, conflicts, credited) in [(7, vec![7, 300], vec![100]), (100, vec![], vec![100, 300])] {
        let mut lane = Lane::with_trucks(&[100]);
        lane.read(CAMERA, 300, 300);
        lane.read(X_RAY, 305, number);
        lane.quiet(&[95, 295]);
        assert_eq!(lane.trucks_in(999, |ownership| ownership.conflicts), conflicts);
        assert_eq!(lane.credited(999), credited);
    }
}

#[test]
fn a_stuck_camera_alone_does_not_give_an_alarm_to_the_previous_truck() {
    let mut lane = Lane::default();
    lane.read(CAMERA, 100, 100);
    lane.read(CAMERA, 300, 100);
    lane.alarm(295);
    assert_eq!(lane.credited(999), [0; 0]);
}

#[test]
fn an_image_without_a_number_shows_a_truck_that_competes_for_records() {
    let mut lane = Lane::with_trucks(&[100]);
    lane.add(X_RAY, 125);
    lane.quiet(&[115]);
    assert_eq!(lane.credited(999), [0; 0]);
}

/// Draws irregular traffic with one alarm, and loses each portal record in turn.
#[test]
fn no_single_loss_credits_the_source_with_a_quiet_record() {
    for seed in 0..40_u64 {
        let (mut second, bytes) = (100, Digest::of(&seed.to_le_bytes()).0);
        let trucks = Vec::from_iter(bytes[..6].iter().map(|byte| {
            second += 10 + u64::from(*byte) / 4;
            second
        }));
        for lost in 0..trucks.len() {
            let mut lane = Lane::with_trucks(&trucks);
            for (index, truck) in trucks.iter().enumerate().filter(|(index, _)| *index != lost) {
                match index {
                    3 => drop(lane.alarm(truck - 5)),
                    _ => lane.quiet(&[truck - 5]),
                }
            }
            for now_s in (100..second + 60).step_by(7) {
                assert!(!lane.has_quiet_credit(now_s, trucks[3]), "{trucks:?} {lost} {now_s}");
            }
        }
    }
}
