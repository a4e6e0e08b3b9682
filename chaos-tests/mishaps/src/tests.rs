use std::collections::BTreeSet;

use portcullis_domain::inspection::Stage;
use portcullis_domain::version::Version;

use crate::mishap::{DeviceFault, Field, FieldFault, FileFault, Mishap, Source, TruckFault};
use crate::oracle::pairs::cancelling_pair;
use crate::oracle::{Judgement, Observation, Oracle, Unnoticeable, Violation};
use crate::run::Runner;
use crate::story::changes::Change;
use crate::story::paperwork::{Format, Habit};
use crate::story::{Cargo, Feature, SUSPECT, Story, Truck, YARD, container_number};
use crate::traffic::Traffic;
use crate::{Campaign, compare_transports, measure_workload};

#[test]
fn shrinking_keeps_only_what_a_failure_needs() {
    let suspect = Truck {
        cargo: Cargo::GammaSource,
        ..Truck::compliant(SUSPECT, 300)
    };
    let mut smallest = Story::new(vec![suspect]);
    smallest.add(SUSPECT, Mishap::Truck(TruckFault::WaitsAfterPortalSeconds(150)));
    let mut story = smallest.clone();
    story.trucks.insert(0, Truck::compliant(0, 60));
    story.features.insert(Feature::Analysts);
    story.add(0, Mishap::File(Source::Camera, FileFault::Lost));

    let fails = |story: &Story| story.mishaps.contains(&smallest.mishaps[0]);
    assert_eq!(story.shrink(Story::simplifications, fails), smallest);
}

#[test]
#[ignore = "slow: new-seeds"]
fn codes_in_the_text_and_shared_masses_hide_no_threat() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for (habit, cargo) in [
        (Habit::CodeInText(0), Cargo::TargetedCode),
        (Habit::SharedMass, Cargo::MassBeyondBill),
    ] {
        let mut story = Story::new(vec![Truck {
            cargo,
            ..Truck::compliant(SUSPECT, 60)
        }]);
        (story.format, story.habits) = (Some(Format::Cuscar), [habit].into());
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_release_outlives_no_change_and_did_so_before_version_8() {
    let [mut old, mut new] = [Version::V7, Version::NEWEST].map(|version| Campaign::new(version).unwrap());
    for change in Change::ALL {
        let mut story = Story::new(vec![Truck {
            returns: true,
            ..Truck::compliant(SUSPECT, 60)
        }]);
        (story.format, story.change) = (Some(Format::Cuscar), Some(change));
        assert_eq!(new.judge(&story).violations, [].into(), "{story}");
        if change == Change::SealReplaced {
            assert!(old.judge(&story).violations.contains_key(&Violation::ChangedLoadLeaves));
        }
    }
}

#[test]
fn a_load_in_an_empty_stays_if_the_record_of_its_twin_trailer_is_cut() {
    let mut story = story_with_suspect(Cargo::LoadInEmpty, 60, &[]);
    story.add(SUSPECT, Mishap::Truck(TruckFault::TwoContainers));
    story.add(SUSPECT, Mishap::File(Source::Xray, FileFault::Cut));
    let judgement = Campaign::new(Version::NEWEST).unwrap().judge(&story);
    assert_eq!((judgement.violations, judgement.excuse), ([].into(), None));
}

fn assert_no_violation(seeds: impl IntoIterator<Item = u64>) {
    let report = Campaign::new(Version::NEWEST).unwrap().run(seeds).unwrap();
    assert!(report.is_clean(), "{report}");
}

/// Plays the stories that these seeds draw from the catalogue without batch exports, under the policy of `setup`.
fn assert_no_violation_in_pinned_stories(seeds: impl IntoIterator<Item = u64>) {
    let (mut campaign, mut catalogue) = (Campaign::new(Version::NEWEST).unwrap(), Mishap::catalogue());
    catalogue.retain(|mishap| !matches!(mishap, Mishap::Device(_, DeviceFault::ExportsInBatches)));
    let mut failures = Vec::new();
    for seed in seeds {
        let plain = Story::draw_traffic(seed, &catalogue);
        for story in [plain.clone(), plain.with_paperwork(seed)] {
            if campaign.story_violates(&story) {
                failures.push(format!("seed {seed}: {:?}\n{story}", campaign.judge(&story).violations));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.concat());
}

/// A rotated log, a faulty portal, a slow truck, a wrong number and a ticket without seconds.
#[test]
fn a_few_seeds_have_no_violation() {
    assert_no_violation_in_pinned_stories([22, 327, 370, 453, 621]);
}

/// One seed for each kind of violation that longer campaigns have found.
#[test]
#[ignore = "slow: new-seeds"]
fn rare_combinations_have_no_violation() {
    assert_no_violation_in_pinned_stories([
        702, 1108, 20128, 20197, 20307, 20553, 20656, 20765, 20982, 21251, 21503, 21516, 21628, 21703, 21980, 22168,
        23312, 23579, 25793, 25886, 26406, 27777, 28507, 28988, 29855, 29998, 30334, 32031, 32476, 32921, 33024, 38955,
        50648, 60053, 71299, 121189, 130654, 131032, 131287, 141069, 141142, 150688, 160435, 160482, 170609, 181669,
        182062, 187397, 193997, 194999,
    ]);
}

#[test]
#[ignore = "slow: new-seeds"]
fn a_weighbridge_raises_an_alarm_at_its_fifth_equal_weighing() {
    let mut runner = Runner::new(Version::NEWEST).unwrap();
    for (trucks, expected) in [(4, &[][..]), (5, &["scanner:scale1"])] {
        let mut story = Story::new(Vec::from_iter(
            (1..=trucks).map(|id| Truck::compliant(id, 100 * id as u64)),
        ));
        story.add(1, Mishap::Device(Source::Scale, DeviceFault::Stuck));
        let ledger = runner.play(&story, &[]).unwrap().ledger;
        assert_eq!(
            Vec::from_iter(ledger.alarms().iter().map(|(key, _)| key.to_string())),
            expected
        );
    }
}

#[test]
#[ignore = "slow: new-seeds"]
fn late_tickets_of_a_slow_clock_and_doubtful_numbers_release_no_threat() {
    assert_no_violation([
        3_266, 300_283, 300_670, 301_027, 301_411, 302_570, 302_823, 503_927, 505_271,
    ]);
}

#[test]
fn a_slow_follower_does_not_shift_an_alarm_to_the_truck_in_front() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for wait_s in [50, 150] {
        let suspect = Truck {
            cargo: Cargo::WeakNeutronSource,
            ..Truck::compliant(SUSPECT, 640)
        };
        let mut story = Story::new(vec![Truck::compliant(2, 625), suspect, Truck::compliant(4, 665)]);
        story.add(4, Mishap::Truck(TruckFault::WaitsAfterPortalSeconds(wait_s)));
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_record_with_a_wrong_time_in_a_backlog_stops_its_truck() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for (source, cargo) in [(Source::Scale, Cargo::ExcessMass), (Source::Portal, Cargo::GammaSource)] {
        let suspect = Truck {
            cargo,
            ..Truck::compliant(SUSPECT, 640)
        };
        let mut trucks = Vec::from_iter([(0, 395), (1, 420), (2, 460)].map(|(id, at)| Truck::compliant(id, at)));
        trucks.extend([suspect, Truck::compliant(4, 655)]);
        let mut story = Story::new(trucks);
        story.add(SUSPECT, Mishap::Field(source, Field::Time, FieldFault::Wrong));
        story.add(SUSPECT, Mishap::Device(source, DeviceFault::Backlog));
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_record_in_a_backlog_stops_its_truck_after_the_clock_was_set_back() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for (source, cargo) in [(Source::Scale, Cargo::ExcessMass), (Source::Portal, Cargo::GammaSource)] {
        // When the last truck with a right time arrives, the first truck of the backlog, and the first with a wrong time.
        for (right_s, backlog, step) in [(480, 1, SUSPECT), (480, 1, 2), (100, 2, 2), (100, SUSPECT, SUSPECT)] {
            let suspect = Truck {
                cargo,
                ..Truck::compliant(SUSPECT, 600)
            };
            let mut trucks = vec![Truck::compliant(1, right_s), suspect, Truck::compliant(4, 700)];
            if step != SUSPECT {
                trucks.insert(1, Truck::compliant(step, 550));
            }
            let mut story = Story::new(trucks);
            story.add(backlog, Mishap::Device(source, DeviceFault::Backlog));
            story.add(step, Mishap::Device(source, DeviceFault::ClockOffSeconds(-3600)));
            assert!(campaign.judge(&story).violations.is_empty(), "{story}");
        }
    }
}

#[test]
fn an_alarm_stops_a_truck_that_was_delivered_at_its_time_but_has_only_wrong_times() {
    let suspect = Truck {
        cargo: Cargo::GammaSource,
        ..Truck::compliant(SUSPECT, 600)
    };
    let mut trucks = Vec::from_iter([(1, 450), (2, 550)].map(|(id, at)| Truck::compliant(id, at)));
    trucks.extend([suspect, Truck::compliant(4, 650)]);
    let mut story = Story::new(trucks);
    story.add(SUSPECT, Mishap::Field(Source::Xray, Field::Time, FieldFault::Wrong));
    story.add(
        SUSPECT,
        Mishap::Device(Source::Camera, DeviceFault::ClockOffSeconds(-45)),
    );
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    assert!(campaign.judge(&story).violations.is_empty(), "{story}");
}

#[test]
fn a_dirty_number_stops_only_a_container_that_it_cannot_belong_to() {
    let mut story = Story::new(vec![Truck::compliant(SUSPECT, 640)]);
    story.add(SUSPECT, Mishap::Field(Source::Xray, Field::Number, FieldFault::Wrong));
    story.add(SUSPECT, Mishap::Truck(TruckFault::DirtyNumber));
    let mut runner = Runner::new(Version::NEWEST).unwrap();
    let mut stage_of = |story: &Story, id| {
        let ledger = runner.play(story, &[]).unwrap().ledger;
        ledger
            .open_inspection(&container_number(id).parse().unwrap())
            .unwrap()
            .stage
    };
    assert_eq!(stage_of(&story, YARD), Stage::UnderReview);

    story.mishaps.clear();
    story.add(
        SUSPECT,
        Mishap::Field(Source::Camera, Field::Number, FieldFault::Unreadable),
    );
    assert_eq!(stage_of(&story, SUSPECT), Stage::Released);
}

#[test]
fn a_ticket_reaches_a_truck_that_only_a_slow_clock_reports() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for camera in [
        Mishap::Device(Source::Camera, DeviceFault::Stuck),
        Mishap::File(Source::Camera, FileFault::Lost),
    ] {
        let suspect = Truck {
            cargo: Cargo::ExcessMass,
            ..Truck::compliant(SUSPECT, 640)
        };
        let mut story = Story::new(vec![Truck::compliant(2, 615), suspect, Truck::compliant(4, 655)]);
        story.add(SUSPECT, camera);
        story.add(SUSPECT, Mishap::Device(Source::Xray, DeviceFault::ClockOffSeconds(-45)));
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_ticket_with_a_wrong_time_reaches_its_truck_behind_one_with_conflicting_numbers() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for source in [Source::Camera, Source::Xray] {
        let suspect = Truck {
            cargo: Cargo::ExcessMass,
            ..Truck::compliant(SUSPECT, 640)
        };
        let mut story = Story::new(vec![Truck::compliant(2, 570), suspect]);
        story.add(2, Mishap::Field(source, Field::Number, FieldFault::Wrong));
        story.add(
            SUSPECT,
            Mishap::Device(Source::Scale, DeviceFault::ClockOffSeconds(-45)),
        );
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_reversing_trucks_ticket_does_not_excuse_a_follower_whose_ticket_has_a_wrong_time() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for arrives_s in [565, 570] {
        let suspect = Truck {
            cargo: Cargo::ExcessMass,
            ..Truck::compliant(SUSPECT, 640)
        };
        let mut story = Story::new(vec![Truck::compliant(2, arrives_s), suspect]);
        story.add(2, Mishap::Truck(TruckFault::Reverses));
        story.add(SUSPECT, Mishap::Field(Source::Scale, Field::Time, FieldFault::Wrong));
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn an_image_that_arrives_late_and_without_its_record_reaches_its_container() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for cargo in [Cargo::HiddenObject, Cargo::LoadInEmpty] {
        for delay in [FileFault::Reordered, FileFault::Late] {
            let suspect = Truck {
                cargo,
                ..Truck::compliant(SUSPECT, 640)
            };
            let mut story = Story::new(vec![suspect, Truck::compliant(5, 755)]);
            story.features.insert(Feature::Selective);
            story.add(SUSPECT, Mishap::File(Source::Image, delay));
            story.add(SUSPECT, Mishap::File(Source::Image, FileFault::Archived));
            assert!(campaign.judge(&story).violations.is_empty(), "{story}");
        }
    }
}

#[test]
fn a_waiting_followers_record_does_not_replace_a_damaged_one() {
    let suspect = Truck {
        cargo: Cargo::WeakGammaSource,
        ..Truck::compliant(SUSPECT, 640)
    };
    let mut story = Story::new(vec![suspect, Truck::compliant(4, 680)]);
    story.add(SUSPECT, Mishap::File(Source::Portal, FileFault::ZeroFilled));
    story.add(4, Mishap::Truck(TruckFault::WaitsAfterPortalSeconds(150)));
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    assert!(campaign.judge(&story).violations.is_empty(), "{story}");

    story.trucks.insert(0, Truck::compliant(2, 615));
    assert!(campaign.judge(&story).violations.is_empty(), "{story}");
}

#[test]
fn a_late_alarm_reaches_its_truck_after_the_clock_was_set_back() {
    let suspect = Truck {
        cargo: Cargo::NeutronSource,
        ..Truck::compliant(SUSPECT, 600)
    };
    let mut story = Story::new(vec![Truck::compliant(2, 575), suspect, Truck::compliant(4, 650)]);
    story.add(SUSPECT, Mishap::File(Source::Portal, FileFault::Late));
    story.add(
        SUSPECT,
        Mishap::Device(Source::Portal, DeviceFault::ClockOffSeconds(-45)),
    );
    let ledger = Runner::new(Version::NEWEST).unwrap().play(&story, &[]).unwrap().ledger;
    let case = ledger.open_inspection(&container_number(SUSPECT).parse().unwrap());
    assert_eq!(case.unwrap().stage, Stage::UnderReview);
}

fn story_with_suspect(cargo: Cargo, arrives_s: u64, others: &[(usize, u64)]) -> Story {
    let mut trucks = Vec::from_iter(others.iter().map(|(id, at_s)| Truck::compliant(*id, *at_s)));
    trucks.push(Truck {
        cargo,
        ..Truck::compliant(SUSPECT, arrives_s)
    });
    trucks.sort_by_key(|truck| truck.arrives_s);
    Story::new(trucks)
}

const SLOW_SCALE: Mishap = Mishap::Device(Source::Scale, DeviceFault::ClockOffSeconds(-45));

#[test]
fn a_followers_ticket_does_not_replace_one_without_a_mass() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for fault in [FieldFault::Missing, FieldFault::Unreadable] {
        for follower_s in [615, 650] {
            let mut story = story_with_suspect(Cargo::ExcessMass, 600, &[(4, follower_s)]);
            story.add(SUSPECT, Mishap::Field(Source::Scale, Field::Mass, fault));
            story.add(SUSPECT, SLOW_SCALE);
            assert!(campaign.judge(&story).violations.is_empty(), "{story}");
        }
    }
}

#[test]
fn a_record_with_a_wrong_time_reaches_its_truck_although_a_neighbours_was_joined_to_it() {
    let mut alarm = story_with_suspect(Cargo::WeakNeutronSource, 640, &[(2, 600)]);
    alarm.add(2, Mishap::Truck(TruckFault::Reverses));
    alarm.add(SUSPECT, Mishap::Field(Source::Portal, Field::Time, FieldFault::Wrong));

    let mut ticket = story_with_suspect(Cargo::ExcessMass, 600, &[(2, 500), (4, 640)]);
    ticket.add(SUSPECT, Mishap::Field(Source::Scale, Field::Time, FieldFault::Wrong));
    ticket.add(SUSPECT, SLOW_SCALE);

    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for story in [alarm, ticket] {
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_join_leaves_only_the_alarms_of_its_container() {
    let suspect = Truck {
        cargo: Cargo::GammaSource,
        ..Truck::compliant(SUSPECT, 300)
    };
    let story = Story::new(vec![suspect, Truck::compliant(SUSPECT + 1, 325)]);
    let run = Runner::new(Version::NEWEST).unwrap().play(&story, &[]).unwrap();
    let alarms = Vec::from_iter(run.ledger.alarms().iter().map(|(key, _)| key.to_string()));
    let number = container_number(SUSPECT);
    assert!(alarms.contains(&format!("radiation:{number}")), "{alarms:?}");
    assert!(alarms.iter().all(|key| key.ends_with(&number)), "{alarms:?}");
}

#[test]
#[ignore = "slow: new-seeds"]
fn one_seed_for_each_mishap_has_no_violation() {
    assert_no_violation(0..Mishap::catalogue().len() as u64);
}

#[test]
#[ignore = "slow: new-seeds"]
fn every_mishap_takes_effect() {
    let (mut campaign, mut unused) = (
        Campaign::new(Version::NEWEST).unwrap(),
        BTreeSet::from_iter(Mishap::catalogue()),
    );
    for story in (0..2000).map(Story::draw) {
        if story.mishaps.iter().any(|(_, mishap)| unused.contains(mishap)) {
            let effective = campaign.effective_mishaps(&story).unwrap();
            unused.retain(|mishap| !effective.contains(mishap));
        }
    }
    assert_eq!(unused, BTreeSet::new());
}

#[test]
#[ignore = "slow: new-seeds"]
fn transports_give_the_same_stages_checks_and_alarms() {
    let differences = compare_transports(Version::NEWEST, (0..100).step_by(4).chain([94])).unwrap();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
#[ignore = "slow: new-seeds"]
fn ordinary_traffic_stays_within_the_limits() {
    for row in measure_workload(Version::NEWEST, 0).unwrap() {
        assert!(row.is_within_limit(), "{row}");
    }
}

/// Judges a made-up timeline in which the threat may leave at one instant.
fn judge_release_at(story: &Story, at_s: u64) -> Judgement {
    let release = Observation {
        may_leave: true,
        checks_not_made: vec!["radiation".to_owned(), "mass".to_owned()],
        ..Observation::default()
    };
    let oracle = Oracle {
        story,
        traffic: &Traffic::of(story),
        timelines: &[(SUSPECT, vec![(story.start_ms + at_s * 1000, release)])].into(),
        takes_two_officers: true,
    };
    oracle.judge()
}

fn violations_at(story: &Story, at_s: u64) -> Vec<Violation> {
    judge_release_at(story, at_s).violations.into_keys().collect()
}

#[test]
fn the_oracle_allows_a_release_on_documents_only_until_the_number_is_delivered() {
    let mut story = story_with_suspect(Cargo::GammaSource, 600, &[]);
    story.features.insert(Feature::Selective);
    story.add(SUSPECT, Mishap::File(Source::Portal, FileFault::Lost));
    let both = [Violation::ThreatLeaves, Violation::LeavesWithoutRequiredCheck];
    // The camera writes at 606 s, and the X-ray at 611 s.
    assert_eq!(violations_at(&story, 610), []);
    assert_eq!(violations_at(&story, 611), both);

    story.add(SUSPECT, Mishap::Device(Source::Camera, DeviceFault::Backlog));
    assert_eq!(violations_at(&story, 615), []);
    assert_eq!(violations_at(&story, 616), both);
}

#[test]
fn the_oracle_excuses_an_absent_declared_mass_but_not_an_unreadable_one() {
    let mut story = story_with_suspect(Cargo::MissingMass, 600, &[]);
    story.add(
        SUSPECT,
        Mishap::Field(Source::Manifest, Field::Mass, FieldFault::Unreadable),
    );
    assert_eq!(violations_at(&story, 900), [Violation::ThreatLeaves]);

    story.mishaps[0].1 = Mishap::Field(Source::Manifest, Field::Mass, FieldFault::Missing);
    story.add(SUSPECT, Mishap::File(Source::Scale, FileFault::Lost));
    assert_eq!(violations_at(&story, 900), []);
    assert_eq!(
        judge_release_at(&story, 900).excuse,
        Some(Unnoticeable::NothingDeclared)
    );
}

#[test]
fn the_oracle_excuses_a_late_house_bill_only_without_a_marked_master() {
    let mut story = story_with_suspect(Cargo::ListedParty, 600, &[]);
    (story.format, story.habits) = (Some(Format::Asycuda), [Habit::HouseBills, Habit::HouseBillLate].into());
    assert_eq!(violations_at(&story, 700), []);
    assert_eq!(violations_at(&story, 800), [Violation::ThreatLeaves]);

    story.habits.insert(Habit::MarkedMaster);
    assert_eq!(violations_at(&story, 700), [Violation::ThreatLeaves]);
}

#[test]
fn a_lost_record_cancels_out_only_with_the_reversal_of_a_neighbour() {
    for (source, reversing, is_listed) in [
        (Source::Portal, 2, true),
        (Source::Scale, 4, true),
        (Source::Camera, 2, false),
        (Source::Portal, 1, false),
        (Source::Portal, SUSPECT, false),
    ] {
        let mut story = story_with_suspect(Cargo::GammaSource, 600, &[(1, 500), (2, 550), (4, 650)]);
        story.add(SUSPECT, Mishap::File(source, FileFault::Lost));
        story.add(reversing, Mishap::Truck(TruckFault::Reverses));
        assert_eq!(cancelling_pair(&story).is_some(), is_listed, "{story}");
    }
}

#[test]
fn a_threat_stays_while_its_device_has_not_exported_it() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for (source, cargo) in [
        (Source::Scale, Cargo::MissingMass),
        (Source::Portal, Cargo::GammaSource),
    ] {
        let mut story = story_with_suspect(cargo, 600, &[(2, 550)]);
        story.add(2, Mishap::Device(source, DeviceFault::ExportsInBatches));
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}

#[test]
fn a_waiver_releases_ordinary_cargo_but_no_source_or_excess_mass() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    for cargo in [Cargo::GammaSource, Cargo::ExcessMass] {
        let mut story = story_with_suspect(cargo, 600, &[(2, 300)]);
        story.features.extend([Feature::ScanWaiver, Feature::ArrivalsReported]);
        assert!(campaign.judge(&story).violations.is_empty(), "{story}");
    }
}
