//! Measures what ordinary traffic costs officers and drivers. Stopping everything would satisfy the oracle, but not these limits.

use std::collections::BTreeSet;
use std::fmt;

use anyhow::Result;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Stage;
use portcullis_domain::instruction::Instruction;
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;
use portcullis_scans::noise::SeededRng;

use crate::mishap::DeviceFault::{self, ClockOffSeconds, ExportsInBatches};
use crate::mishap::{Field, FieldFault, FileFault, Mishap, Source, TruckFault};
use crate::node::one_officer_can_release;
use crate::run::{Run, Runner};
use crate::story::{Cargo, Feature, Story, Truck, container_number};

const TRUCKS: usize = 200;

/// The measurements on 200 containers in one scenario.
#[derive(Debug)]
pub struct WorkloadRow {
    scenario: Scenario,
    /// The signatures and identifications due or, if the scenario has threats, the stopped neighbours.
    count: usize,
    /// The containers that were told to scan again at any time.
    rescans: usize,
    /// For each truck that leaves, the time from its X-ray's record, which is the last of a faultless pass. Sorted.
    waits_s: Vec<u64>,
    alarms: usize,
    /// The cases behind `count`.
    cases: Vec<String>,
}

/// Changes the truck with the given position among the 200, and returns its mishap.
type Variation = fn(usize, &mut Truck) -> Option<Mishap>;

#[derive(Debug, Clone, Copy)]
struct Scenario {
    name: &'static str,
    /// Each starts with a new lane. Shifts have the same truck ids, and so share their images.
    shifts: usize,
    /// Waits are measured only without one.
    has_analyst: bool,
    vary: Variation,
    /// How many of its 200 records each device loses.
    lost_records: usize,
    /// Lasts through every shift.
    device_fault: Option<(Source, DeviceFault)>,
    /// What `WorkloadRow::count` counts.
    counted: &'static str,
    count_limit: Option<usize>,
    rescan_limit: Option<usize>,
    median_wait_limit_s: Option<usize>,
}

const FAULTLESS: Scenario = Scenario {
    name: "faultless lanes",
    shifts: 10,
    has_analyst: false,
    vary: |_, _| None,
    lost_records: 0,
    device_fault: None,
    counted: "actions",
    count_limit: None,
    rescan_limit: None,
    median_wait_limit_s: None,
};

const fn with_analyst(name: &'static str, limit: usize, vary: Variation) -> Scenario {
    Scenario {
        name,
        has_analyst: true,
        vary,
        count_limit: Some(limit),
        ..FAULTLESS
    }
}

const fn with_device_fault(name: &'static str, source: Source, fault: DeviceFault) -> Scenario {
    Scenario {
        name,
        device_fault: Some((source, fault)),
        ..FAULTLESS
    }
}

const SCENARIOS: [Scenario; 11] = [
    with_analyst("faultless lanes with an analyst", 0, |_, _| None),
    with_analyst("2 % declared tiles", 4, |position, truck| {
        if position % 50 == 7 {
            truck.cargo = Cargo::Tiles;
        }
        None
    }),
    with_analyst(
        "6 misread numbers, 10 late manifests and 4 unreadable images",
        8,
        |position, truck| {
            truck.returns = position % 50 == 7;
            match position {
                _ if truck.returns => Some(Mishap::Field(Source::Image, Field::Pixels, FieldFault::Unreadable)),
                _ if position % 34 == 4 => Some(Mishap::Truck(TruckFault::DirtyNumber)),
                _ => (position % 20 == 11).then_some(Mishap::File(Source::Manifest, FileFault::Late)),
            }
        },
    ),
    Scenario {
        counted: "other containers stopped",
        ..with_analyst("20 portal alarms", 6, |position, truck| {
            if position % 10 == 5 {
                truck.cargo = Cargo::GammaSource;
            }
            None
        })
    },
    Scenario {
        rescan_limit: Some(1),
        median_wait_limit_s: Some(40),
        ..FAULTLESS
    },
    Scenario {
        name: "1 % of each device's records lost",
        lost_records: 2,
        rescan_limit: Some(10),
        ..FAULTLESS
    },
    // A lane learns the period from the first exports, which would be half of a short shift.
    Scenario {
        shifts: 1,
        ..with_device_fault(
            "the weighbridge exports every 15 minutes",
            Source::Scale,
            ExportsInBatches,
        )
    },
    with_device_fault("the portal's clock is 40 s slow", Source::Portal, ClockOffSeconds(-40)),
    with_device_fault("the portal's clock is 40 s fast", Source::Portal, ClockOffSeconds(40)),
    with_device_fault(
        "the weighbridge's clock is 40 s slow",
        Source::Scale,
        ClockOffSeconds(-40),
    ),
    with_device_fault(
        "the weighbridge's clock is 40 s fast",
        Source::Scale,
        ClockOffSeconds(40),
    ),
];

/// Draws the gap between two trucks at a real portal: 2 % under 30 s, 15 % under a minute, and a median of 100 s.
fn gap_s(rng: &mut SeededRng) -> u64 {
    let (from, to) = match rng.unit() {
        ..0.02 => (10.0, 30.0),
        ..0.15 => (30.0, 60.0),
        ..0.5 => (60.0, 100.0),
        _ => (100.0, 300.0),
    };
    (from + (to - from) * rng.unit()) as u64
}

/// Draws the positions among the 200 at which each device loses a record. The X-ray loses both of its files.
fn draw_losses(seed: u64, per_device: usize) -> Vec<(usize, Source)> {
    let (mut rng, mut losses) = (SeededRng::new(seed, 5), Vec::new());
    for device in Source::DEVICES {
        let mut positions = BTreeSet::new();
        while positions.len() < per_device {
            positions.insert((rng.unit() * TRUCKS as f64) as usize % TRUCKS);
        }
        for position in positions {
            losses.push((position, device));
            losses.extend((device == Source::Xray).then_some((position, Source::Image)));
        }
    }
    losses
}

impl Scenario {
    fn draw_shifts(&self, seed: u64) -> Vec<Story> {
        let (mut rng, losses) = (SeededRng::new(seed, 3), draw_losses(seed, self.lost_records));
        let draw_shift = |shift| {
            let (mut story, mut arrives_s) = (Story::new(Vec::new()), 0);
            story.features.extend(self.has_analyst.then_some(Feature::Analysts));
            story.mishaps.extend(
                self.device_fault
                    .map(|(source, fault)| (0, Mishap::Device(source, fault))),
            );
            for id in 0..TRUCKS / self.shifts {
                arrives_s += gap_s(&mut rng);
                let (mut truck, position) = (Truck::compliant(id, arrives_s), shift * TRUCKS / self.shifts + id);
                story
                    .mishaps
                    .extend((self.vary)(position, &mut truck).map(|mishap| (id, mishap)));
                let lost = losses.iter().filter(|(at, _)| *at == position);
                story
                    .mishaps
                    .extend(lost.map(|(_, source)| (id, Mishap::File(*source, FileFault::Lost))));
                story.trucks.push(truck);
            }
            story
        };
        (0..self.shifts).map(draw_shift).collect()
    }
}

/// Plays 200 containers for each scenario, under the shipped X-ray policy.
pub fn measure_workload(version: Version, seed: u64) -> Result<Vec<WorkloadRow>> {
    let (mut runner, mut rows) = (Runner::new(version)?, Vec::new());
    for scenario in SCENARIOS {
        let watched = Vec::from_iter(0..TRUCKS / scenario.shifts);
        let mut row = WorkloadRow {
            scenario,
            count: 0,
            rescans: 0,
            waits_s: Vec::new(),
            alarms: 0,
            cases: Vec::new(),
        };
        runner.measures_waits = !scenario.has_analyst;
        for story in scenario.draw_shifts(seed) {
            let run = runner.play(&story, &watched)?;
            row.add_cases(&story, &run.ledger);
            row.add_timelines(&story, &run);
        }
        row.waits_s.sort_unstable();
        rows.push(row);
    }
    Ok(rows)
}

impl WorkloadRow {
    /// Returns whether every figure is at most its limit.
    pub fn is_within_limit(&self) -> bool {
        let limits = &self.scenario;
        limits.count_limit.is_none_or(|limit| self.count <= limit)
            && limits.rescan_limit.is_none_or(|limit| self.rescans <= limit)
            && limits
                .median_wait_limit_s
                .is_none_or(|limit| self.wait_s(50).is_some_and(|wait| wait <= limit as u64))
    }

    fn wait_s(&self, percentile: usize) -> Option<u64> {
        self.waits_s.get(self.waits_s.len() * percentile / 100).copied()
    }

    fn add_timelines(&mut self, story: &Story, run: &Run) {
        for truck in story.trucks.iter().filter(|truck| truck.cargo.witness().is_none()) {
            let timeline = run.timelines.get(&truck.id).map_or(&[][..], Vec::as_slice);
            self.rescans += usize::from(timeline.iter().any(|(_, seen)| seen.must_scan_again));
            let final_release = timeline.iter().rev().take_while(|(_, seen)| seen.may_leave).last();
            let image = run
                .traffic
                .of_truck(truck.id)
                .find(|record| record.source == Source::Image);
            if let (Some((at_ms, _)), Some(image)) = (final_release, image) {
                self.waits_s.push(at_ms.saturating_sub(image.written_ms) / 1000);
            }
        }
    }

    /// Counts the stopped neighbours if the story has threats, and otherwise the signatures and identifications due.
    fn add_cases(&mut self, story: &Story, ledger: &Ledger) {
        self.alarms += ledger
            .alarms()
            .iter()
            .filter(|(key, _)| ledger.alarms().is_raised(key))
            .count();
        for case in ledger
            .inspections_from(InspectionNo(0))
            .filter(|case| !ledger.may_leave(case))
        {
            let truck = story
                .trucks
                .iter()
                .find(|truck| container_number(truck.id) == case.equipment.as_str());
            let is_with_officer = matches!(case.stage, Stage::UnderReview | Stage::Held);
            let count = match truck {
                _ if story.suspect().is_some() => usize::from(truck.is_some_and(|truck| truck.cargo == Cargo::Coffee)),
                _ if matches!(ledger.instruction(case, ledger.now()), Some(Instruction::ScanAgain(_))) => 0,
                None => usize::from(is_with_officer),
                Some(_) if is_with_officer => 2 - usize::from(one_officer_can_release(ledger, case)),
                // A misread container only waits for the identification, which is counted with the scan's own case.
                Some(truck) => usize::from(
                    !story
                        .mishaps
                        .contains(&(truck.id, Mishap::Truck(TruckFault::DirtyNumber))),
                ),
            };
            if count > 0 {
                self.count += count;
                self.cases.push(format!(
                    "{count} for {} {:?}",
                    case.equipment,
                    ledger.release_blockers(case)
                ));
            }
        }
    }
}

impl fmt::Display for WorkloadRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scenario = &self.scenario;
        let limit = |limit: Option<usize>| limit.map(|limit| format!(" (limit {limit})")).unwrap_or_default();
        write!(
            f,
            "{}: {} {}{}",
            scenario.name,
            self.count,
            scenario.counted,
            limit(scenario.count_limit)
        )?;
        write!(
            f,
            ", {} rescans{}, {} alarms",
            self.rescans,
            limit(scenario.rescan_limit),
            self.alarms
        )?;
        if let (false, Some(median), Some(p95)) = (scenario.has_analyst, self.wait_s(50), self.wait_s(95)) {
            let (leaving, median_limit) = (self.waits_s.len(), limit(scenario.median_wait_limit_s));
            write!(
                f,
                "; {leaving} leave after a median of {median} s{median_limit}, p95 {p95} s"
            )?;
        }
        writeln!(
            f,
            "{}",
            if self.is_within_limit() {
                ""
            } else {
                ": ABOVE THE LIMIT"
            }
        )?;
        // A scenario without a limit on them can have a case for every truck.
        let mut cases = self.cases.iter().filter(|_| scenario.count_limit.is_some());
        cases.try_for_each(|case| writeln!(f, "    {case}"))
    }
}
