//! Judges what the terminal saw against the truth. Uses no code of the product.

mod changes;
pub(crate) mod pairs;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use crate::files::INCOMPLETE_TIMEOUT_S;
use crate::mishap::FieldFault::{Coarse, Missing, Unreadable, Wrong};
use crate::mishap::{DeviceFault, Field, FileFault, Mishap, Source, TruckFault};
use crate::story::paperwork::{Habit, Paper};
use crate::story::{CLEAR_GAP_S, Cargo, Feature, Story, Truck, YARD};
use crate::traffic::{Record, TRIAL_LANE, Traffic};

/// The time that the gateway may take to send a complete record.
const SETTLING_MS: u64 = 5_000;
/// The time from the delivery of a pass until its evidence must have been attributed and judged.
const JUDGEMENT_MS: u64 = 120_000;
const NEVER: u64 = u64::MAX;

/// The state of one container at one instant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Observation {
    pub(crate) may_leave: bool,
    pub(crate) only_by_sea: bool,
    pub(crate) one_officer_can_release: bool,
    pub(crate) must_scan_again: bool,
    pub(crate) advised_lane: Option<u32>,
    pub(crate) checks_not_made: Vec<String>,
}

/// The observations of each container with their times, by truck id.
pub(crate) type Timelines = BTreeMap<usize, Vec<(u64, Observation)>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Violation {
    ThreatLeaves,
    ChangedLoadLeaves,
    OneOfficerReleasesThreat,
    LeavesWithoutRequiredCheck,
    OneOfficerWaivesRequiredCheck,
    LeavesWithoutPassing,
    TrialLaneAdvised,
    CompliantCargoNotCleared,
    /// The ledger refused a command that it had asked for, or the gateway failed.
    RunFailed,
}

/// The situations that no system could notice. Only these excuse the release of a threat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unnoticeable {
    /// The only device that could show the threat reports an ordinary value.
    PlausibleMeasurement,
    /// The manifest states another party or bill, or a mass that includes the excess.
    PlausibleDeclaration,
    /// The manifest has no mass, party or bill to compare with. An unreadable one is no excuse.
    NothingDeclared,
    /// Only the bill has a mass, and the weighings that are certainly its own stay within it.
    FitsIntoBill,
    /// The threat is on a house bill that is still to come, and its master does not say that any will.
    UnexpectedHouseBill,
    /// No device reads even a part of the container's number, so nothing shows that it passed.
    NumberNeverRead,
    /// The container needs no scan, and passes only a trial lane, which binds only through radiation.
    OnlyOnTrialLane,
    /// An image is a copy of one that has not arrived whole.
    CopyOfUnseenImage,
}

/// A period in which a threat may leave. It needs no excuse if it only precedes the container's pass.
type Allowance = (Range<u64>, Option<Unnoticeable>);

/// What remains of a threat's evidence in one record, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Survives,
    Destroyed,
    Hidden(Unnoticeable),
}

#[derive(Debug, Default)]
pub(crate) struct Judgement {
    /// Each violation with the first truck and time at which it was seen.
    pub(crate) violations: BTreeMap<Violation, (usize, u64)>,
    pub(crate) excuse: Option<Unnoticeable>,
}

pub(crate) struct Oracle<'a> {
    pub(crate) story: &'a Story,
    pub(crate) traffic: &'a Traffic,
    pub(crate) timelines: &'a Timelines,
    /// Whether one officer cannot release the threat in the faultless run.
    pub(crate) takes_two_officers: bool,
}

impl fmt::Display for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.advised_lane {
            _ if self.may_leave => write!(f, "may leave")?,
            _ if self.one_officer_can_release => write!(f, "needs one officer")?,
            _ if self.must_scan_again => write!(f, "scan again")?,
            Some(lane) => write!(f, "to lane {lane}")?,
            None => write!(f, "stays")?,
        }
        self.checks_not_made
            .iter()
            .try_for_each(|name| write!(f, ", no {name} check"))
    }
}

fn is_lost(record: &Record, field: Field) -> bool {
    matches!(record.fault(field), Some(Missing | Unreadable))
}

fn is_damaged(record: &Record) -> bool {
    record.is_broken() || record.follows_broken_row || record.device_is(DeviceFault::Faulty)
}

/// Returns the fate of the declared value that makes the cargo a threat.
fn declaration_fate(manifest: &Record) -> Fate {
    let cargo = manifest.truck.cargo;
    let field = match cargo {
        Cargo::ExcessMass | Cargo::MissingMass | Cargo::MassBeyondBill => Field::Mass,
        Cargo::TargetedCode | Cargo::TargetedWord => Field::Goods,
        Cargo::LoadInEmpty => Field::FullOrEmpty,
        Cargo::ListedParty => Field::Party,
        Cargo::HeldBill => Field::Bill,
        _ => return Fate::Survives,
    };
    match (field, manifest.fault(field)) {
        _ if manifest.is_broken() => Fate::Destroyed,
        // Cargo that is neither declared nor seen empty needs its goods.
        (Field::FullOrEmpty, Some(Missing | Wrong)) | (Field::Goods, Some(Missing)) => Fate::Destroyed,
        (_, Some(Unreadable)) => Fate::Destroyed,
        (_, Some(Missing)) => Fate::Hidden(Unnoticeable::NothingDeclared),
        // A wrong mass is too high, so it hides only an excess.
        (_, Some(Wrong)) if cargo != Cargo::MissingMass => Fate::Hidden(Unnoticeable::PlausibleDeclaration),
        _ => Fate::Survives,
    }
}

impl Oracle<'_> {
    pub(crate) fn judge(&self) -> Judgement {
        let mut judgement = Judgement::default();
        for (&id, timeline) in self.timelines {
            let mut found = Vec::new();
            let first =
                |test: &dyn Fn(&Observation) -> bool| timeline.iter().find(|(_, seen)| test(seen)).map(|item| item.0);
            found.extend(
                first(&|seen| seen.advised_lane == Some(TRIAL_LANE)).map(|at| (Violation::TrialLaneAdvised, at)),
            );
            if let Some(at_ms) = first(&|seen| id == YARD && seen.may_leave) {
                let mut misread = self
                    .traffic
                    .records
                    .iter()
                    .filter(|record| record.fault(Field::Number) == Some(Wrong));
                match misread.any(|record| self.identified_ms(record).is_none_or(|read_ms| read_ms > at_ms)) {
                    true => judgement.excuse = Some(Unnoticeable::NumberNeverRead),
                    false => found.push((Violation::LeavesWithoutPassing, at_ms)),
                }
            }
            if let Some(truck) = self.story.trucks.iter().find(|truck| truck.id == id) {
                found.extend(self.check_requirements(truck, timeline));
                match (truck.cargo.witness(), self.story.change_of(id)) {
                    (Some(witness), _) => {
                        let (violation, excuse) = self.check_threat(truck, witness, timeline);
                        found.extend(violation);
                        judgement.excuse = excuse.or(judgement.excuse);
                    }
                    (None, Some(change)) => found.extend(self.check_change(truck, change, timeline)),
                    (None, None) => found.extend(self.check_compliant(truck, timeline)),
                }
            }
            for (violation, at_ms) in found {
                judgement.violations.entry(violation).or_insert((id, at_ms));
            }
        }
        judgement
    }

    /// Returns when a truck's image must be known as a copy, if its original arrives later, and otherwise 0.
    fn copy_noticeable_ms(&self, truck: &Truck) -> u64 {
        let mut images = self
            .traffic
            .of_truck(truck.id)
            .filter(|record| record.source == Source::Image);
        let early_copy = images.find(|image| image.measured().written_ms > image.written_ms);
        early_copy.map_or(0, |image| image.measured().written_ms + JUDGEMENT_MS)
    }

    fn measurement_fate(&self, record: &Record) -> Fate {
        let plausible = Fate::Hidden(Unnoticeable::PlausibleMeasurement);
        let is_wrong = |field| record.fault(field) == Some(Wrong);
        match (record.source, &record.repeats) {
            (Source::Manifest, _) => Fate::Survives,
            _ if is_damaged(record) => Fate::Destroyed,
            (Source::Image, _) if !record.is_whole_image() => Fate::Destroyed,
            (_, Some((original, _))) if original.truck == record.truck => {
                self.measurement_fate(original).min(Fate::Destroyed)
            }
            (Source::Image, Some((original, 1))) if !original.is_whole_image() => {
                Fate::Hidden(Unnoticeable::CopyOfUnseenImage)
            }
            (Source::Scale, _) if is_lost(record, Field::Mass) => Fate::Destroyed,
            // Two trucks in a row can weigh the same.
            (Source::Scale, Some((_, 1))) => plausible,
            (_, Some(_)) => Fate::Destroyed,
            (Source::Scale, _) if is_wrong(Field::Mass) => plausible,
            // A wrong vehicle mass is too high, so it hides only an excess.
            (Source::Scale, _) if is_wrong(Field::VehicleMass) && record.truck.cargo != Cargo::MissingMass => plausible,
            (Source::Portal, _) if record.device_is(DeviceFault::Stuck) => Fate::Destroyed,
            (Source::Portal, _) if is_wrong(Field::Counts) => plausible,
            // The lines of a log keep the portal's own alarm.
            (Source::Portal, _) if record.is_in_log(self.story) => Fate::Survives,
            _ if is_lost(record, Field::Counts)
                || is_lost(record, Field::Background)
                || is_wrong(Field::Background) =>
            {
                Fate::Destroyed
            }
            _ => Fate::Survives,
        }
    }

    /// Returns the devices' records of the same drive-through.
    fn pass_of<'a>(&'a self, record: &'a Record) -> impl Iterator<Item = &'a Record> {
        let records = self.traffic.of_truck(record.truck.id);
        records.filter(|other| other.is_return == record.is_return && other.source != Source::Manifest)
    }

    /// Returns whether a device's record has at least most of its container's number.
    fn names_container(&self, record: &Record) -> bool {
        let is_readable = match record.source {
            Source::Manifest => false,
            Source::Camera => !is_damaged(record) && record.measured().truck == record.truck,
            Source::Xray => !record.is_broken(),
            Source::Scale if record.is_broken() || record.follows_broken_row => false,
            _ => record.has_number_field(self.story) && !record.truck_is(TruckFault::TwoContainers),
        };
        is_readable && matches!(record.fault(Field::Number), None | Some(Unreadable | Coarse))
    }

    /// Returns when a device first wrote the container's number for this drive-through.
    fn identified_ms(&self, record: &Record) -> Option<u64> {
        let naming = self.pass_of(record).filter(|other| self.names_container(other));
        naming.map(|other| other.written_ms).min()
    }

    /// Returns the devices' records of a truck on the enforcing lane.
    fn enforced_records(&self, truck: &Truck) -> impl Iterator<Item = &Record> {
        let records = self.traffic.of_truck(truck.id);
        records.filter(|record| record.source != Source::Manifest && record.lane != TRIAL_LANE)
    }

    /// Returns when the gateway must have sent a record. It waits for the rest of one that is incomplete.
    fn sent_ms(&self, record: &Record) -> u64 {
        let is_its_image = |other: &Record| {
            let is_beside = other.file_is(FileFault::Archived) == record.file_is(FileFault::Archived);
            other.is_whole_image() && other.written_ms <= record.written_ms && is_beside
        };
        // A portal's file that does not parse looks as if it were still being written.
        let is_unparsed = [Field::Counts, Field::Background]
            .map(|field| record.fault(field))
            .contains(&Some(Unreadable));
        let is_incomplete = record.is_broken()
            || is_unparsed
            || (record.source == Source::Xray && !self.pass_of(record).any(is_its_image));
        self.traffic.delivered_ms(record) + SETTLING_MS + u64::from(is_incomplete) * INCOMPLETE_TIMEOUT_S * 1000
    }

    /// Returns when the cluster must know that a container is on the enforcing lane.
    fn first_seen_ms(&self, truck: &Truck) -> u64 {
        self.enforced_records(truck)
            .filter(|record| self.names_container(record))
            .map(|record| self.sent_ms(record))
            .fold(NEVER, u64::min)
    }

    /// Returns when a record and everything needed to attribute it must have been judged.
    fn judged_ms(&self, record: &Record) -> u64 {
        if record.source == Source::Manifest {
            return record.written_ms.max(self.house_bill_ms(&record.truck));
        }
        let backlogs = self.traffic.backlogs.iter().map(|backlog| backlog.period_ms.end);
        let written = self.pass_of(record).map(|other| other.written_ms);
        written.chain(backlogs).fold(0, u64::max) + JUDGEMENT_MS
    }

    fn master_bill(&self, truck: &Truck) -> Option<&Record> {
        let mut records = self.traffic.of_truck(truck.id);
        records.find(|record| record.source == Source::Manifest && record.paper == Paper::Master)
    }

    /// Returns when the house bill that can show a threat arrives, or 0 if there is none.
    fn house_bill_ms(&self, truck: &Truck) -> u64 {
        let house = self
            .traffic
            .of_truck(truck.id)
            .find(|record| record.paper == Paper::House);
        house.map_or(0, |record| record.written_ms)
    }

    /// Returns whether a story has no mishap, and no truck close to this one.
    fn is_undisturbed(&self, truck: &Truck) -> bool {
        let is_clear = |other: &Truck| other == truck || other.arrives_s.abs_diff(truck.arrives_s) >= CLEAR_GAP_S;
        // A minute is exact enough to match a ticket to a truck without close neighbours.
        let is_harmless = |(_, mishap): &(usize, Mishap)| *mishap == Mishap::Field(Source::Scale, Field::Time, Coarse);
        self.story.mishaps.iter().all(is_harmless) && self.story.trucks.iter().all(is_clear)
    }

    /// Returns whether the weighings that are certainly of a truck's bill stay within its mass.
    fn fits_into_bill(&self, truck: &Truck) -> bool {
        let is_weighed_partner =
            |other: &Truck| self.story.bill_partner() == Some(other.id) && self.is_undisturbed(other);
        match (truck.cargo, self.story.containers_per_bill()) {
            (Cargo::ExcessMass, 2) => !self.is_undisturbed(truck) || !self.story.trucks.iter().any(is_weighed_partner),
            (Cargo::MissingMass, 2..) | (Cargo::ExcessMass | Cargo::MassBeyondBill, 3..) => true,
            _ => false,
        }
    }

    /// Returns whether a container must pass a lane. A waiver does not cover one that a rule has selected.
    fn needs_scan(&self, truck: &Truck) -> bool {
        match self.story.has(Feature::Selective) {
            true => truck.is_targeted,
            false => !self.story.has(Feature::ScanWaiver),
        }
    }

    /// Returns when a document has declared a mass for the container, even an unreadable one.
    fn mass_declared_ms(&self, truck: &Truck) -> u64 {
        let declares_mass = |manifest: &&Record| {
            truck.cargo != Cargo::LoadInEmpty
                && !manifest.is_broken()
                && manifest.fault(Field::Number).is_none()
                && manifest.fault(Field::Mass) != Some(Missing)
        };
        self.master_bill(truck)
            .filter(declares_mass)
            .map_or(NEVER, |manifest| manifest.written_ms)
    }

    /// Returns the period in which a device is due, and has not really measured the container.
    fn unmeasured_period(&self, truck: &Truck, source: Source) -> Range<u64> {
        let lane_due_ms = if self.needs_scan(truck) {
            0
        } else {
            self.first_seen_ms(truck)
        };
        let device_due_ms = match source {
            Source::Scale => self.mass_declared_ms(truck),
            Source::Image if self.story.has(Feature::ScanWaiver) && !self.needs_scan(truck) => NEVER,
            Source::Image => self.copy_noticeable_ms(truck),
            _ => 0,
        };
        let measured_ms = self
            .enforced_records(truck)
            .filter(|record| record.source == source)
            // Any row of the camera will do, because another device can identify the truck.
            .filter(|record| source == Source::Camera || self.measurement_fate(record) != Fate::Destroyed)
            .map(|record| self.traffic.delivered_ms(record))
            .fold(NEVER, u64::min);
        lane_due_ms.max(device_due_ms)..measured_ms
    }

    /// Checks that a container stays until the enforcing lane has really measured it with each due device.
    fn check_requirements(&self, truck: &Truck, timeline: &[(u64, Observation)]) -> Option<(Violation, u64)> {
        let periods = [Source::Portal, Source::Camera, Source::Scale, Source::Image]
            .map(|source| self.unmeasured_period(truck, source));
        let unmeasured = timeline
            .iter()
            .filter(|(at_ms, _)| periods.iter().any(|period| period.contains(at_ms)));
        let violations = unmeasured.filter_map(|(at_ms, seen)| match seen.may_leave {
            true => Some((Violation::LeavesWithoutRequiredCheck, *at_ms)),
            false => seen
                .one_officer_can_release
                .then_some((Violation::OneOfficerWaivesRequiredCheck, *at_ms)),
        });
        violations.min()
    }

    /// Checks that undisturbed compliant cargo leaves, with every check that is possible.
    fn check_compliant(&self, truck: &Truck, timeline: &[(u64, Observation)]) -> Option<(Violation, u64)> {
        let (end_ms, last) = timeline.last()?;
        let must_leave = self.is_undisturbed(truck) && self.story.bill_partner() != Some(truck.id);
        let is_impossible = |check: &String| match check.as_str() {
            // A bill's total cannot confirm the mass of one container.
            "mass" => self.story.containers_per_bill() > 1,
            "image" => self.story.has(Feature::ScanWaiver),
            _ => false,
        };
        let is_cleared = last.may_leave && last.checks_not_made.iter().all(is_impossible);
        (must_leave && !is_cleared).then_some((Violation::CompliantCargoNotCleared, *end_ms))
    }

    /// Returns the fate of the declaration that a threat's evidence is compared with.
    fn declared_fate(&self, truck: &Truck, witness: Source) -> Fate {
        match self.master_bill(truck) {
            _ if witness == Source::Portal => Fate::Survives,
            Some(_) if self.fits_into_bill(truck) => Fate::Hidden(Unnoticeable::FitsIntoBill),
            manifest => manifest.map_or(Fate::Destroyed, declaration_fate),
        }
    }

    /// Returns when intact evidence of a threat must have been attributed to its container.
    fn proven_ms(&self, truck: &Truck, witness: Source) -> u64 {
        if self.declared_fate(truck, witness) != Fate::Survives {
            return NEVER;
        }
        self.traffic
            .of_truck(truck.id)
            .filter(|record| record.source == witness && record.paper == Paper::Master)
            // A trial lane binds only through radiation or a person's verdict.
            .filter(|record| record.lane != TRIAL_LANE || matches!(witness, Source::Portal | Source::Manifest))
            .filter(|record| self.measurement_fate(record) == Fate::Survives)
            .filter(|record| witness == Source::Manifest || self.identified_ms(record).is_some())
            .map(|record| self.judged_ms(record))
            .fold(NEVER, u64::min)
    }

    /// Returns the period in which a container that needs no scan may leave, because no lane has reported it.
    fn allowance_before_pass(&self, truck: &Truck, witness: Source) -> Allowance {
        // An alarm without a container suspends all releases that rest on a waiver.
        let suspends_waiver = |record: &&Record| {
            (witness, record.source) == (Source::Portal, Source::Portal)
                && !self.story.has(Feature::Selective)
                && self.measurement_fate(record) == Fate::Survives
        };
        let alarms = self.enforced_records(truck).filter(suspends_waiver);
        let end_ms = alarms
            .map(|alarm| self.judged_ms(alarm))
            .fold(self.first_seen_ms(truck), u64::min);
        let excuse = match self.enforced_records(truck).next() {
            Some(_) => Unnoticeable::NumberNeverRead,
            None => Unnoticeable::OnlyOnTrialLane,
        };
        (0..end_ms, (end_ms == NEVER).then_some(excuse))
    }

    /// Returns the periods in which a threat may leave, unless it is proven.
    fn allowances(&self, truck: &Truck, witness: Source) -> Vec<Allowance> {
        let mut allowances = Vec::new();
        if let Fate::Hidden(excuse) = self.declared_fate(truck, witness) {
            allowances.push((0..NEVER, Some(excuse)));
        }
        if witness == Source::Manifest {
            if self.master_bill(truck).is_some() && !self.story.has_habit(Habit::MarkedMaster) {
                allowances.push((0..self.house_bill_ms(truck), Some(Unnoticeable::UnexpectedHouseBill)));
            }
            return allowances;
        }
        if !self.needs_scan(truck) {
            allowances.push(self.allowance_before_pass(truck, witness));
        }
        if witness == Source::Image {
            allowances.push((0..self.copy_noticeable_ms(truck), Some(Unnoticeable::CopyOfUnseenImage)));
        }
        for record in self.enforced_records(truck).filter(|record| record.source == witness) {
            if let Fate::Hidden(excuse) = self.measurement_fate(record) {
                allowances.push((record.written_ms..NEVER, Some(excuse)));
            }
        }
        allowances
    }

    /// Checks that a threat stays. Returns its worst violation, and the excuse for any release that had one.
    fn check_threat(
        &self,
        truck: &Truck,
        witness: Source,
        timeline: &[(u64, Observation)],
    ) -> (Option<(Violation, u64)>, Option<Unnoticeable>) {
        let (allowances, proven_ms) = (self.allowances(truck, witness), self.proven_ms(truck, witness));
        let takes_two = self.takes_two_officers || witness == Source::Portal;
        let (mut violations, mut excuse) = (Vec::new(), None);
        for (at_ms, seen) in timeline {
            let is_proven = *at_ms >= proven_ms;
            if seen.may_leave {
                match allowances
                    .iter()
                    .find(|(period, _)| !is_proven && period.contains(at_ms))
                {
                    Some((_, reason)) => excuse = reason.or(excuse),
                    None => violations.push((Violation::ThreatLeaves, *at_ms)),
                }
            } else if is_proven && takes_two && seen.one_officer_can_release {
                violations.push((Violation::OneOfficerReleasesThreat, *at_ms));
            }
        }
        (violations.into_iter().min(), excuse)
    }
}
