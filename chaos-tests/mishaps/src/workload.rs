//! Measures what ordinary traffic costs the officers. Stopping everything would satisfy the oracle, but not these limits.

use std::fmt;

use anyhow::Result;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Stage;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::version::Version;
use portcullis_scans::noise::SeededRng;

use crate::mishap::{Field, FieldFault, FileFault, Mishap, Source, TruckFault};
use crate::node::one_officer_can_release;
use crate::run::Runner;
use crate::story::{Cargo, Feature, Story, Truck, container_number};

/// 200 trucks pass in shifts with the same ids, which share their images.
const SHIFTS: usize = 10;
const TRUCKS_PER_SHIFT: usize = 20;

/// One measurement on 200 containers.
#[derive(Debug)]
pub struct WorkloadRow {
    name: &'static str,
    count: usize,
    limit: usize,
    alarms: usize,
    /// The cases that were counted.
    cases: Vec<String>,
}

/// Changes the truck with the given position among the 200, and returns its mishap.
type Variation = fn(usize, &mut Truck) -> Option<Mishap>;

const ROWS: [(&str, usize, Variation); 4] = [
    ("actions on faultless lanes", 0, |_, _| None),
    ("actions with 2 % declared tiles", 4, |position, truck| {
        truck.cargo = if position % 50 == 7 {
            Cargo::Tiles
        } else {
            Cargo::Coffee
        };
        None
    }),
    (
        "actions with 6 misread numbers, 10 late manifests and 4 unreadable images",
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
    ("other containers stopped by 20 portal alarms", 6, |position, truck| {
        truck.cargo = if position % 10 == 5 {
            Cargo::GammaSource
        } else {
            Cargo::Coffee
        };
        None
    }),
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

/// Plays 200 containers for each row, under the shipped X-ray policy.
pub fn measure_workload(version: Version, seed: u64) -> Result<Vec<WorkloadRow>> {
    let (mut runner, mut rows) = (Runner::new(version)?, Vec::new());
    for (name, limit, vary) in ROWS {
        let (mut rng, mut row) = (
            SeededRng::new(seed, 3),
            WorkloadRow {
                name,
                count: 0,
                limit,
                alarms: 0,
                cases: Vec::new(),
            },
        );
        for shift in 0..SHIFTS {
            let (mut story, mut arrives_s) = (Story::new(Vec::new()), 0);
            story.features.insert(Feature::Analysts);
            for id in 0..TRUCKS_PER_SHIFT {
                arrives_s += gap_s(&mut rng);
                let mut truck = Truck::compliant(id, arrives_s);
                story
                    .mishaps
                    .extend(vary(shift * TRUCKS_PER_SHIFT + id, &mut truck).map(|mishap| (id, mishap)));
                story.trucks.push(truck);
            }
            row.add(&story, &runner.play(&story, &[])?.ledger);
        }
        rows.push(row);
    }
    Ok(rows)
}

impl WorkloadRow {
    /// Returns whether the count is at most its limit.
    pub fn is_within_limit(&self) -> bool {
        self.count <= self.limit
    }

    /// Counts the stopped neighbours if the story has threats, and otherwise the signatures and identifications due.
    fn add(&mut self, story: &Story, ledger: &Ledger) {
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
        writeln!(
            f,
            "{}: {} (limit {}), and {} alarms",
            self.name, self.count, self.limit, self.alarms
        )?;
        self.cases.iter().try_for_each(|case| writeln!(f, "    {case}"))
    }
}
