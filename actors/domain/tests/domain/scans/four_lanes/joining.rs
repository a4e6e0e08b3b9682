//! Tests for joining unnumbered records (those without a container number) to their container, including in dense
//! traffic with late and lost records.

use super::*;

fn after(at: Timestamp, ms: i64) -> Timestamp {
    Timestamp(at.0.saturating_add_signed(ms))
}

#[test]
fn a_camera_supplies_the_number_of_an_image() {
    for object in [None, Some(CONTRABAND)] {
        over(FILES, |site| {
            site.install(LANE, Ocr);
            site.land(BOX);
            let (now, load) = (
                site.now,
                Load {
                    object,
                    ..Load::default()
                },
            );
            site.write(Ocr, &[BOX], now, load);
            for sensor in SENSORS {
                site.write(sensor, &[], after(now, 5_000), load);
            }
            site.advance(JOIN_MS);
            site.read(Clear);
            assert_eq!(
                (site.weighed(BOX), site.may_leave(BOX)),
                (SENSORS.to_vec(), object.is_none())
            );
            assert_eq!(site.open_cases().len(), 1);
        });
    }
}

#[test]
fn an_image_without_a_number_is_not_given_to_the_truck_that_the_scanner_has_just_named() {
    let mut site = Site::unattended();
    site.land(BOX);
    let now = site.now;
    site.write(Radiography, &[BOX], now, Load::default());
    let image = site.write(Radiography, &[], after(now, 20_000), Load::default());
    site.write(Radiation, &[], after(now, 20_000), Load::default());
    site.advance(2 * JOIN_MS);
    assert_eq!(
        (site.case(BOX).scans.len(), site.officers_cases()),
        (1, vec![image.named.to_string()])
    );
}

#[test]
fn a_join_waits_for_a_gateway_that_is_behind_and_is_taken_back_if_a_neighbour_turns_up() {
    let mut site = Site::unattended();
    site.land(BOX);
    let now = site.now;
    site.heartbeat(LANE, Radiography, now);
    site.write(Radiography, &[BOX], now, Load::default());
    site.write(Weighbridge, &[BOX], now, Load::default());
    site.write(Radiation, &[], after(now, 15_000), Load::default());
    site.advance(3 * MINUTE_MS);
    assert_eq!(site.stage(BOX), Stage::Queued);
    site.heartbeat(LANE, Radiography, after(now, 60_000));
    let planned = site.ledger.joins_due(LANE, site.now).next().unwrap();
    site.land(SECOND);
    assert!(site.may_leave(BOX));

    site.write(Radiography, &[SECOND], after(now, 20_000), Load::default());
    assert_eq!(site.clearances(BOX), [false, true, false]);
    assert_eq!(site.interpret(LANE, planned), Err(RefusalReason::StalePlan));
    site.check();
}

#[test]
fn a_plate_tells_trucks_apart_that_time_and_order_cannot() {
    let heavy = Load {
        is_overweight: true,
        ..Load::default()
    };
    // In the last case, the weighbridge ticket is close in time only to the first truck, and too far from the truck
    // with the matching plate.
    for (second_ms, is_ticket_first, is_joined) in [
        (8_000, true, true),
        (8_000, false, true),
        (55_000, false, true),
        (90_000, false, false),
    ] {
        let mut site = Site::unattended();
        site.land(BOX);
        site.land(SECOND);
        let now = site.now;
        site.write(Radiography, &[BOX], now, Load::default());
        let mut records: [(_, &[&str], _); 2] =
            [(Radiography, &[SECOND], after(now, second_ms)), (Weighbridge, &[], now)];
        records.rotate_left(usize::from(is_ticket_first));
        for (sensor, numbers, at) in records {
            site.same_plate = vec![site.write(sensor, numbers, at, heavy).id];
        }
        site.advance(2 * MINUTE_MS);
        let expected = [Tier::Release, if is_joined { Tier::Review } else { Tier::Release }];
        assert_eq!(
            [BOX, SECOND].map(|one| site.case(one).suspicion()),
            expected,
            "{second_ms}"
        );
        site.check();
    }
}

#[test]
fn a_quiet_record_outlasts_an_outage_of_the_gateway_that_has_its_number() {
    let mut site = Site::unattended();
    site.land(BOX);
    let now = site.now;
    site.heartbeat(LANE, Radiography, now);
    site.write(Radiation, &[], now, Load::default());
    site.advance(5 * HOUR_MS);
    alarms(&mut site);
    site.write(Radiography, &[BOX], now, Load::default());
    site.heartbeat(LANE, Radiography, site.now);
    alarms(&mut site);
    site.advance(JOIN_MS);
    site.advance(2 * MINUTE_MS);
    assert!(site.may_leave(BOX));
}

#[test]
fn an_excess_that_is_joined_after_the_container_has_left_raises_an_alarm() {
    over(FILES, |site| {
        site.scan_at_the_gate();
        site.land(BOX);
        let (now, load) = (
            site.now,
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        site.write(Radiography, &[BOX], now, load);
        site.write(Weighbridge, &[], now, load);
        site.depart(BOX).unwrap();
        site.read(Clear);
        site.advance(JOIN_MS);
        assert_eq!(alarms(site), [format!("late:{BOX}")]);
    });
}

#[test]
fn a_release_waits_for_a_weighing_whose_join_waits_for_another_gateway() {
    let mut site = Site::unattended();
    site.install(LANE, Ocr);
    site.land(BOX);
    let (now, load) = (
        site.now,
        Load {
            is_overweight: true,
            ..Load::default()
        },
    );
    site.heartbeat(LANE, Ocr, now);
    for sensor in SENSORS {
        site.write(sensor, if sensor == Weighbridge { &[] } else { &[BOX] }, now, load);
    }
    (0..10).for_each(|_| site.advance(JOIN_MS));
    assert_eq!(
        (site.weighed(BOX), site.clearances(BOX)),
        (SENSORS.to_vec(), vec![false])
    );
}

#[test]
fn a_suspicious_weighing_that_turns_out_to_be_contested_is_taken_back_with_an_alarm() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.drive_with(
        &[BOX],
        Load {
            is_overweight: true,
            ..Load::default()
        },
    );
    let passed_at = site.case(BOX).scans[0].scan.captured_at;
    site.write(Weighbridge, &[], after(passed_at, 25_000), Load::default());
    assert!(alarms(&mut site).contains(&"record:weighbridge-11".to_owned()) && !site.may_leave(BOX));
    site.check();
}

const TRUCKS: usize = 200;

/// A sensor record of one truck, with its capture and delivery times.
struct Delivery {
    truck: usize,
    sensor: Modality,
    captured_at: Timestamp,
    arrives_at: Timestamp,
}

/// Generates a day's records from an X-ray scanner and a portal, in arrival order. The portal's clock is skewed by up
/// to 15 s, and 7 % of trucks interrupt its beam twice. With `faults`, 3 % of portal records are lost, and 10 % of all
/// records are up to an hour late.
fn traffic(random: &mut Random, mut at: Timestamp, faults: bool) -> Vec<Delivery> {
    let (clock_error_ms, mut deliveries) = (random.within(-15_000..15_001), Vec::new());
    for truck in 0..TRUCKS {
        at = after(at, random.gap_ms());
        let portal_records = match random.within(0..100) {
            0..3 if faults => 0,
            93.. => 2,
            _ => 1,
        };
        for sensor in std::iter::repeat_n(Radiation, portal_records).chain([Radiography]) {
            let offset_ms = if sensor == Radiation {
                clock_error_ms + random.within(0..15_000)
            } else {
                0
            };
            let delay_max_ms = if faults && random.within(0..10) == 0 {
                3_600_000
            } else {
                20_000
            };
            let captured_at = after(at, offset_ms);
            let arrives_at = after(captured_at, random.within(0..delay_max_ms));
            deliveries.push(Delivery {
                truck,
                sensor,
                captured_at,
                arrives_at,
            });
        }
    }
    deliveries.sort_by_key(|delivery| delivery.arrives_at);
    deliveries
}

/// Delivers the records, calling `after_each` after each one. Returns the truck index for each scan id.
fn deliver(
    site: &mut Site,
    deliveries: &[Delivery],
    sources: &[bool],
    each: impl Fn(&mut Site, &Delivery),
) -> BTreeMap<Digest, usize> {
    command(site, ScanCommand::Remove(scanner_name(LANE, Weighbridge)));
    let mut trucks = BTreeMap::new();
    for delivery in deliveries {
        site.advance(delivery.arrives_at.millis_since(site.now));
        let (number, load) = (
            container(delivery.truck),
            Load {
                has_source: sources[delivery.truck],
                ..Load::default()
            },
        );
        let numbers = Vec::from_iter((delivery.sensor == Radiography).then_some(number.as_str()));
        numbers.iter().for_each(|number| site.land(number));
        trucks.insert(
            site.write(delivery.sensor, &numbers, delivery.captured_at, load).id,
            delivery.truck,
        );
        each(site, delivery);
    }
    site.advance(10 * MINUTE_MS);
    trucks
}

#[test]
fn in_dense_traffic_no_alarm_misses_its_container_and_none_stays_released_on_a_neighbours_record() {
    let (mut alarms_delivered, mut others_stopped, mut released) = (0, 0, 0);
    for seed in 0..8 {
        let (mut site, mut random) = (Site::unattended(), Random(seed));
        let sources = Vec::from_iter((0..TRUCKS).map(|_| random.within(0..10) == 0));
        let deliveries = traffic(&mut random, site.now, true);
        let trucks = deliver(&mut site, &deliveries, &sources, |_, _| {});
        for (truck, has_source) in sources.into_iter().enumerate() {
            let (number, case) = (container(truck), site.case(&container(truck)));
            let is_alarmed = has_source
                && deliveries
                    .iter()
                    .any(|one| (one.truck, one.sensor) == (truck, Radiation));
            let is_stopped = gate(&site, &number).contains(&Blocker::Radiation);
            assert!(
                is_stopped || !is_alarmed,
                "seed {seed}: truck {truck} was not stopped by its alarm"
            );
            if site.may_leave(&number) {
                let weighed = case.scans.iter().filter(|scan| case.rests_on(scan));
                assert_eq!(
                    Vec::from_iter(weighed.map(|one| trucks[&one.scan.id])),
                    [truck; 2],
                    "seed {seed}"
                );
                released += 1;
            }
            alarms_delivered += usize::from(is_alarmed);
            others_stopped += usize::from(is_stopped && !is_alarmed);
        }
        if seed == 0 {
            site.check();
        }
    }
    println!(
        "{alarms_delivered} trucks with an alarm stopped {others_stopped} others; {released} of {} were released",
        8 * TRUCKS
    );
    assert!(alarms_delivered > 100 && others_stopped * 10 <= alarms_delivered * 3 && released > 6 * TRUCKS);
}

#[test]
fn in_dense_traffic_compliant_containers_rarely_need_an_officer() {
    let cases = |mut site: Site, seed, each: &dyn Fn(&mut Site, &Delivery)| {
        let deliveries = traffic(&mut Random(seed), site.now, false);
        deliver(&mut site, &deliveries, &[false; TRUCKS], |site, delivery| {
            let delivered_until = after(site.now, -20_000);
            site.heartbeat(LANE, Radiography, delivered_until);
            site.heartbeat(LANE, Radiation, delivered_until);
            each(site, delivery);
        });
        site.officers_cases().len()
            + alarms(&mut site)
                .iter()
                .filter(|alarm| !alarm.starts_with("scanner:"))
                .count()
    };
    for seed in 0..4 {
        let (mut optional, mut at_gate) = (Site::unattended(), Site::new(Transport::Files));
        optional.change_policy(|policy| policy.required.retain(|one| one.modality == Radiography));
        at_gate.scan_at_the_gate();
        let drive_on = |site: &mut Site, delivery: &Delivery| {
            if delivery.sensor == Radiography {
                site.depart(&container(delivery.truck)).unwrap();
                site.read(Clear);
            }
        };
        let (optional, at_gate) = (cases(optional, seed, &|_, _| {}), cases(at_gate, seed, &drive_on));
        let required = cases(Site::unattended(), seed, &|_, _| {});
        println!(
            "of {TRUCKS}: {optional} with an optional portal, {required} with a required one, {at_gate} at the gate"
        );
        assert!(optional == 0 && at_gate == 0 && required <= TRUCKS / 20);
    }
}

#[test]
fn a_join_that_was_taken_back_is_made_again_once_the_order_is_clear() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.land(SECOND);
    let now = site.now;
    site.write(Radiography, &[BOX], now, Load::default());
    let portal = site.write(Radiation, &[], after(now, 25_000), Load::default());
    let owners = |site: &Site| Vec::from_iter(site.ledger.inspections_with_scan(portal.id));
    site.advance(JOIN_MS);
    assert_eq!(owners(&site), [site.case(BOX).no]);
    site.write(Radiography, &[SECOND], after(now, 25_000), Load::default());
    assert!(owners(&site).is_empty());
    site.write(Radiation, &[], now, Load::default());
    site.advance(JOIN_MS);
    assert_eq!(owners(&site), [site.case(SECOND).no]);
    site.advance(2 * MINUTE_MS);
    assert!(site.may_leave(BOX) && site.may_leave(SECOND));
    site.check();
}

#[test]
fn a_ticket_that_names_one_container_is_weighed_again_when_the_image_names_two() {
    for fits_both in [true, false] {
        let mut site = Site::unattended();
        site.land(BOX);
        site.land(SECOND);
        let (now, heavy) = (
            site.now,
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        let ticket = site.write(Weighbridge, &[BOX], now, heavy);
        site.run_actors();
        for sensor in [Radiography, Radiation] {
            site.write(sensor, &[BOX, SECOND], now, Load::default());
        }
        let case = site.case(BOX);
        let neighbour = |captured_at| {
            let scan = Scan {
                captured_at,
                ..Scan::clone(&case.scans[0].scan)
            };
            site.ledger.trailer_neighbour(&case, &scan).map(|other| other.no)
        };
        assert_eq!(
            [now, after(now, 600_000)].map(neighbour),
            [Some(site.case(SECOND).no), None]
        );
        assert_eq!(case.suspicion(), Tier::Review);
        site.loads.get_mut(&ticket.id).unwrap().1.is_overweight = !fits_both;
        site.advance(2 * MINUTE_MS);
        assert_eq!(site.may_leave(BOX), fits_both);
        site.check();
    }
}
