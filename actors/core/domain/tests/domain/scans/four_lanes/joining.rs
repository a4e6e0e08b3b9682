//! Tests for joining unnumbered records (those without a container number) to their container, including in dense
//! traffic with late and lost records.

use super::*;

fn after(at: Timestamp, ms: i64) -> Timestamp {
    Timestamp(at.0.saturating_add_signed(ms))
}

#[test]
fn ocr_camera_supplies_container_number_for_image() {
    for image_weight in [None, Some(CONTRABAND)] {
        for_each_transport(FILES_ONLY, |site| {
            site.install(LANE, Ocr);
            site.declare_default_cargo(CONTAINER);
            let (now, load) = (
                site.now,
                Load {
                    image_weight,
                    ..Load::default()
                },
            );
            site.write_record(Ocr, &[CONTAINER], now, load);
            for sensor in SENSORS {
                site.write_record(sensor, &[], after(now, 5_000), load);
            }
            site.advance(JOIN_WAIT_MS);
            site.review_image(Clear);
            assert_eq!(
                (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
                (SENSORS.to_vec(), image_weight.is_none())
            );
            assert_eq!(site.open_cases().len(), 1);
        });
    }
}

#[test]
fn unnumbered_image_is_not_joined_to_previous_truck_on_same_scanner() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    let now = site.now;
    site.write_record(Radiography, &[CONTAINER], now, Load::default());
    let image = site.write_record(Radiography, &[], after(now, 20_000), Load::default());
    site.write_record(Radiation, &[], after(now, 20_000), Load::default());
    site.advance(2 * JOIN_WAIT_MS);
    assert_eq!(
        (site.case(CONTAINER).scans.len(), site.cases_awaiting_officer()),
        (1, vec![image.named.to_string()])
    );
}

#[test]
fn departed_container_with_non_iso_number_keeps_its_records_and_alarms() {
    const NON_ISO_NUMBER: &str = "AD4638";
    for has_radiation_source in [false, true] {
        let mut site = Site::without_image_review();
        site.install(LANE, Ocr);
        site.change_policy(|policy| policy.selection = Some(SelectionPolicy::with_budget(0)));
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(NON_ISO_NUMBER);
        site.depart(NON_ISO_NUMBER).unwrap();
        assert!(site.ledger.open_inspection(&id(NON_ISO_NUMBER)).is_none());
        let now = site.now;
        let load = Load {
            has_radiation_source,
            ..Load::default()
        };
        site.write_record(Ocr, &[NON_ISO_NUMBER], now, load);
        site.write_record(Ocr, &[CONTAINER], after(now, 15_000), Load::default());
        let record = site.write_record(Radiation, &[], now, load);
        site.advance(2 * JOIN_WAIT_MS);
        assert!(site.case(CONTAINER).scan(record.id).is_none());
        // The `late` alarm reports a suspicion that arose after the container had left.
        assert_eq!(
            alarms(&mut site).contains(&format!("late:{NON_ISO_NUMBER}")),
            has_radiation_source
        );
        site.assert_consistent();
    }
}

#[test]
fn failed_camera_read_counts_as_another_truck_unless_a_known_truck_explains_it() {
    const UNREAD: &str = "NOREAD";
    // The X-ray identifies the container at 0 s, and the portal records a pass at 1 s. Each case lists the records that
    // arrive next, as (sensor, number read, capture time in seconds), and whether the portal's record is joined to the
    // container.
    let cases = [
        (vec![(Ocr, UNREAD, 15)], true),
        (vec![(Ocr, UNREAD, 0), (Ocr, UNREAD, 15)], false),
        (vec![(Ocr, CONTAINER, 0), (Ocr, UNREAD, 1)], true),
        (vec![(Ocr, CONTAINER, 0), (Ocr, UNREAD, 15)], false),
        (vec![(Ocr, UNREAD, 15), (Ocr, CONTAINER, 0)], false),
        (vec![(Weighbridge, CONTAINER, 0), (Weighbridge, UNREAD, 15)], true),
        // Exactly one unidentified truck follows. The portal's two records can be matched to the two trucks by their
        // order.
        (
            vec![
                (Ocr, CONTAINER, 0),
                (Ocr, UNREAD, 25),
                (Ocr, UNREAD, 26),
                (Radiography, UNREAD, 25),
                (Radiation, UNREAD, 26),
            ],
            true,
        ),
    ];
    for (records, is_joined) in cases {
        for delay_ms in [0, 2 * JOIN_WAIT_MS] {
            let mut site = Site::without_image_review();
            site.install(LANE, Ocr);
            site.declare_default_cargo(CONTAINER);
            let now = site.now;
            site.write_record(Radiography, &[CONTAINER], now, Load::default());
            let portal = site.write_record(Radiation, &[], after(now, 1_000), Load::default());
            site.advance(delay_ms);
            for &(sensor, number, seconds) in &records {
                site.write_record(sensor, &[number], after(now, seconds * 1_000), Load::default());
            }
            site.advance(2 * JOIN_WAIT_MS);
            let is_attached = site
                .case(CONTAINER)
                .scans
                .iter()
                .any(|item| item.scan.id == portal.id && !item.detached);
            assert_eq!(is_attached, is_joined, "{records:?} after {delay_ms} ms");
            site.assert_consistent();
        }
    }
}

#[test]
fn failed_camera_read_with_the_plate_of_a_known_truck_does_not_block_a_join() {
    for has_same_plate in [false, true] {
        let mut site = Site::without_image_review();
        site.install(LANE, Ocr);
        site.declare_default_cargo(CONTAINER);
        let now = site.now;
        site.write_record(Radiography, &[CONTAINER], now, Load::default());
        let portal = site.write_record(Radiation, &[], after(now, 1_000), Load::default());
        let first_read = site.write_record(Ocr, &[CONTAINER], now, Load::default());
        site.same_plate.extend(has_same_plate.then_some(first_read.id));
        site.write_record(Ocr, &["NOREAD"], after(now, 15_000), Load::default());
        site.advance(2 * JOIN_WAIT_MS);
        let scans = &site.case(CONTAINER).scans;
        let is_attached = scans.iter().any(|item| item.scan.id == portal.id && !item.detached);
        assert_eq!(is_attached, has_same_plate);
        site.assert_consistent();
    }
}

#[test]
fn join_waits_for_lagging_gateway_and_is_undone_if_another_truck_matches() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    let now = site.now;
    site.heartbeat(LANE, Radiography, now);
    site.write_record(Radiography, &[CONTAINER], now, Load::default());
    site.write_record(Weighbridge, &[CONTAINER], now, Load::default());
    site.write_record(Radiation, &[], after(now, 15_000), Load::default());
    site.advance(3 * MINUTE_MS);
    assert_eq!(site.stage(CONTAINER), Stage::Queued);
    site.heartbeat(LANE, Radiography, after(now, 60_000));
    align(&mut site, LANE);
    let planned = site.ledger.joins_due(LANE, site.now).remove(0);
    site.declare_default_cargo(OTHER_CONTAINER);
    assert!(site.may_leave(CONTAINER));

    site.write_record(Radiography, &[OTHER_CONTAINER], after(now, 20_000), Load::default());
    site.advance(JOIN_WAIT_MS);
    // The terminal is told that the container must stay, then that it may leave, and then that it must stay.
    assert_eq!(site.clearances(CONTAINER), [false, true, false]);
    assert_eq!(site.interpret(LANE, planned), Err(RefusalReason::StalePlan));
    site.assert_consistent();
}

#[test]
fn licence_plate_resolves_ambiguous_join() {
    let heavy = Load {
        is_overweight: true,
        ..Load::default()
    };
    // In the last two cases, the weighbridge ticket is close in time only to the first truck.
    for (second_truck_ms, is_ticket_first) in [(8_000, true), (8_000, false), (55_000, false), (90_000, false)] {
        let mut site = Site::without_image_review();
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        let now = site.now;
        site.write_record(Radiography, &[CONTAINER], now, Load::default());
        let mut records: [(_, &[&str], _); 2] = [
            (Radiography, &[OTHER_CONTAINER], after(now, second_truck_ms)),
            (Weighbridge, &[], now),
        ];
        records.rotate_left(usize::from(is_ticket_first));
        for (sensor, numbers, at) in records {
            site.same_plate = vec![site.write_record(sensor, numbers, at, heavy).id];
        }
        site.advance(2 * MINUTE_MS);
        let expected = [Tier::Release, Tier::Review];
        assert_eq!(
            [CONTAINER, OTHER_CONTAINER].map(|number| site.case(number).suspicion()),
            expected,
            "{second_truck_ms}"
        );
        site.assert_consistent();
    }
}

#[test]
fn clean_unnumbered_record_is_joined_after_long_gateway_outage() {
    let mut site = Site::without_image_review();
    site.make_optional(Weighbridge);
    site.declare_default_cargo(CONTAINER);
    let now = site.now;
    site.heartbeat(LANE, Radiography, now);
    site.write_record(Radiation, &[], now, Load::default());
    site.advance(5 * HOUR_MS);
    alarms(&mut site);
    site.write_record(Radiography, &[CONTAINER], now, Load::default());
    site.heartbeat(LANE, Radiography, site.now);
    alarms(&mut site);
    site.advance(JOIN_WAIT_MS);
    site.advance(2 * MINUTE_MS);
    assert!(site.may_leave(CONTAINER));
}

#[test]
fn overweight_record_joined_after_departure_raises_alarm() {
    for_each_transport(FILES_ONLY, |site| {
        site.enable_gate_scanning();
        site.declare_default_cargo(CONTAINER);
        let (now, load) = (
            site.now,
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        site.write_record(Radiography, &[CONTAINER], now, load);
        site.write_record(Weighbridge, &[], now, load);
        site.depart(CONTAINER).unwrap();
        site.review_image(Clear);
        site.advance(JOIN_WAIT_MS);
        assert_eq!(alarms(site), [format!("late:{CONTAINER}")]);
    });
}

#[test]
fn release_waits_while_another_gateway_delays_weighbridge_join() {
    let mut site = Site::without_image_review();
    site.install(LANE, Ocr);
    site.declare_default_cargo(CONTAINER);
    let (now, load) = (
        site.now,
        Load {
            is_overweight: true,
            ..Load::default()
        },
    );
    site.heartbeat(LANE, Ocr, now);
    for sensor in SENSORS {
        site.write_record(
            sensor,
            if sensor == Weighbridge { &[] } else { &[CONTAINER] },
            now,
            load,
        );
    }
    (0..10).for_each(|_| site.advance(JOIN_WAIT_MS));
    assert_eq!(
        (site.conclusion_sensors(CONTAINER), site.clearances(CONTAINER)),
        (SENSORS.to_vec(), vec![false])
    );
}

#[test]
fn undoing_ambiguous_join_of_overweight_record_raises_alarm() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.drive_with(&[CONTAINER], vehicles::ticket(24, true));
    let passed_at = site.case(CONTAINER).scans[0].scan.captured_at;
    site.write_record(Weighbridge, &[], after(passed_at, 25_000), vehicles::ticket(15, false));
    site.advance(JOIN_WAIT_MS);
    assert!(alarms(&mut site).contains(&"record:weighbridge-11".to_owned()) && !site.may_leave(CONTAINER));
    site.assert_consistent();
}

const TRUCK_COUNT: usize = 200;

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
fn generate_traffic(random: &mut Random, mut at: Timestamp, faults: bool) -> Vec<Delivery> {
    let (clock_error_ms, mut deliveries) = (random.within(-15_000..15_001), Vec::new());
    for truck in 0..TRUCK_COUNT {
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
    has_radiation_source: &[bool],
    after_each: impl Fn(&mut Site, &Delivery),
) -> BTreeMap<Digest, usize> {
    command(site, ScanCommand::Remove(scanner_name(LANE, Weighbridge)));
    let mut trucks = BTreeMap::new();
    for delivery in deliveries {
        site.advance(delivery.arrives_at.millis_since(site.now));
        let (number, load) = (
            container(delivery.truck),
            Load {
                has_radiation_source: has_radiation_source[delivery.truck],
                ..Load::default()
            },
        );
        let numbers = Vec::from_iter((delivery.sensor == Radiography).then_some(number.as_str()));
        numbers.iter().for_each(|number| site.declare_default_cargo(number));
        trucks.insert(
            site.write_record(delivery.sensor, &numbers, delivery.captured_at, load)
                .id,
            delivery.truck,
        );
        after_each(site, delivery);
    }
    site.advance(10 * MINUTE_MS);
    trucks
}

#[test]
#[ignore = "slow: scanners"]
fn dense_traffic_causes_no_missed_alarm_or_release_based_on_wrong_record() {
    let (mut alarms_delivered, mut others_stopped, mut released, mut exchanged) = (0, 0, 0, 0);
    for seed in 0..8 {
        let (mut site, mut random) = (Site::without_image_review(), Random(seed));
        let radioactive_trucks = Vec::from_iter((0..TRUCK_COUNT).map(|_| random.within(0..10) == 0));
        let deliveries = generate_traffic(&mut random, site.now, true);
        let trucks = deliver(&mut site, &deliveries, &radioactive_trucks, |_, _| {});
        for (truck, has_source) in radioactive_trucks.into_iter().enumerate() {
            let (number, case) = (container(truck), site.case(&container(truck)));
            let is_alarmed = has_source
                && deliveries
                    .iter()
                    .any(|record| (record.truck, record.sensor) == (truck, Radiation));
            let is_stopped = release_blockers(&site, &number).contains(&Blocker::Radiation);
            assert!(
                is_stopped || !is_alarmed,
                "seed {seed}: truck {truck} was not stopped by its alarm"
            );
            if site.may_leave(&number) {
                let used_scans = case.scans.iter().filter(|scan| case.conclusion_uses_scan(scan));
                // Quiet records are interchangeable, as long as the truck has one of its own.
                let has_own = deliveries
                    .iter()
                    .any(|record| (record.truck, record.sensor) == (truck, Radiation));
                assert!(has_own && !has_source, "seed {seed}: truck {truck}");
                exchanged += used_scans.filter(|record| trucks[&record.scan.id] != truck).count();
                released += 1;
            }
            alarms_delivered += usize::from(is_alarmed);
            others_stopped += usize::from(is_stopped && !is_alarmed);
        }
        if seed == 0 {
            site.assert_consistent();
        }
    }
    println!(
        "{alarms_delivered} trucks with an alarm stopped {others_stopped} others; {released} of {} were released",
        8 * TRUCK_COUNT
    );
    assert!(alarms_delivered > 100 && others_stopped * 10 <= alarms_delivered * 3 && released > 6 * TRUCK_COUNT);
    assert!(exchanged * 500 <= released, "{exchanged}");
}

#[test]
fn in_dense_traffic_compliant_containers_rarely_need_an_officer() {
    let count_cases_and_alarms = |mut site: Site, seed, after_each: &dyn Fn(&mut Site, &Delivery)| {
        let deliveries = generate_traffic(&mut Random(seed), site.now, false);
        deliver(&mut site, &deliveries, &[false; TRUCK_COUNT], |site, delivery| {
            let delivered_until = after(site.now, -20_000);
            site.heartbeat(LANE, Radiography, delivered_until);
            site.heartbeat(LANE, Radiation, delivered_until);
            after_each(site, delivery);
        });
        site.cases_awaiting_officer().len()
            + alarms(&mut site)
                .iter()
                .filter(|alarm| !alarm.starts_with("scanner:"))
                .count()
    };
    for seed in 0..4 {
        // Compare three sites: one where the portal is optional, one that scans at the gate and lets trucks leave
        // before the image review, and one where the portal is required.
        let (mut optional, mut at_gate) = (Site::without_image_review(), Site::new(Transport::Files));
        optional.change_policy(|policy| {
            policy
                .required
                .retain(|requirement| requirement.modality == Radiography)
        });
        at_gate.enable_gate_scanning();
        let depart_before_review = |site: &mut Site, delivery: &Delivery| {
            if delivery.sensor == Radiography {
                site.depart(&container(delivery.truck)).unwrap();
                site.review_image(Clear);
            }
        };
        let (optional, at_gate) = (
            count_cases_and_alarms(optional, seed, &|_, _| {}),
            count_cases_and_alarms(at_gate, seed, &depart_before_review),
        );
        let required = count_cases_and_alarms(Site::without_image_review(), seed, &|_, _| {});
        println!(
            "of {TRUCK_COUNT}: {optional} with an optional portal, {required} with a required one, {at_gate} at the gate"
        );
        assert!(optional == 0 && at_gate == 0 && required <= TRUCK_COUNT / 20);
    }
}

#[test]
fn undone_join_is_retried_once_truck_order_is_unambiguous() {
    let mut site = Site::without_image_review();
    site.make_optional(Weighbridge);
    site.declare_default_cargo(CONTAINER);
    site.declare_default_cargo(OTHER_CONTAINER);
    let now = site.now;
    site.write_record(Radiography, &[CONTAINER], now, Load::default());
    let portal = site.write_record(Radiation, &[], after(now, 25_000), Load::default());
    let owners = |site: &Site| Vec::from_iter(site.ledger.inspections_with_scan(portal.id));
    site.advance(JOIN_WAIT_MS);
    assert_eq!(owners(&site), [site.case(CONTAINER).no]);
    site.write_record(Radiography, &[OTHER_CONTAINER], after(now, 25_000), Load::default());
    site.advance(JOIN_WAIT_MS);
    assert!(owners(&site).is_empty());
    site.write_record(Radiation, &[], now, Load::default());
    site.advance(JOIN_WAIT_MS);
    assert_eq!(owners(&site), [site.case(OTHER_CONTAINER).no]);
    site.advance(2 * MINUTE_MS);
    assert!(site.may_leave(CONTAINER) && site.may_leave(OTHER_CONTAINER));
    site.assert_consistent();
}

#[test]
fn weighbridge_ticket_is_reanalysed_when_image_identifies_second_container() {
    for mass_matches_both in [true, false] {
        let mut site = Site::without_image_review();
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        let (now, heavy) = (
            site.now,
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        let ticket = site.write_record(Weighbridge, &[CONTAINER], now, heavy);
        site.run_actors();
        for sensor in [Radiography, Radiation] {
            site.write_record(sensor, &[CONTAINER, OTHER_CONTAINER], now, Load::default());
        }
        let case = site.case(CONTAINER);
        let neighbour = |captured_at| {
            let scan = Scan {
                captured_at,
                ..Scan::clone(&case.scans[0].scan)
            };
            site.ledger.trailer_neighbour(&case, &scan).map(|other| other.no)
        };
        assert_eq!(
            [now, after(now, 600_000)].map(neighbour),
            [Some(site.case(OTHER_CONTAINER).no), None]
        );
        assert_eq!(case.suspicion(), Tier::Review);
        site.loads.get_mut(&ticket.id).unwrap().1.is_overweight = !mass_matches_both;
        site.advance(2 * MINUTE_MS);
        assert_eq!(site.may_leave(CONTAINER), mass_matches_both);
        site.assert_consistent();
    }
}
