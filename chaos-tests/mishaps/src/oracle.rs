//! Judges what the terminal saw against the truth. Uses no code of the product.

use std::collections::BTreeMap;
use std::fmt;

use crate::mishap::FieldFault::{Coarse, Missing, Unreadable, Wrong};
use crate::mishap::{DeviceFault, Field, Mishap, Source, TruckFault};
use crate::story::paperwork::{Habit, Paper};
use crate::story::{CLEAR_GAP_S, Cargo, Feature, Story, Truck, YARD};
use crate::traffic::{Record, TRIAL_LANE, Traffic};

/// The time from the delivery of a pass until an earlier release must be revoked.
const REVOCATION_MS: u64 = 120_000;
/// A time with a larger error could be that of another truck.
const SAME_PASS_MS: u64 = 30_000;

/// The state of one container at one instant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Observation {
    pub(crate) may_leave: bool,
    pub(crate) one_officer_can_release: bool,
    pub(crate) advised_lane: Option<u32>,
    pub(crate) checks_not_made: Vec<String>,
}

/// The observations of each container with their times, by truck id.
pub(crate) type Timelines = BTreeMap<usize, Vec<(u64, Observation)>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Violation {
    /// Evidence of the threat was delivered, and the case names no missing check either.
    ThreatLeavesSilently,
    /// Evidence of the threat was delivered, and the case only says that the check was not made.
    ThreatLeavesDespiteEvidence,
    /// The evidence is lost or still to come, and the release does not say so.
    MissingCheckNotNamed,
    OneOfficerReleasesThreat,
    LeavesWithoutRequiredCheck,
    OneOfficerWaivesRequiredCheck,
    LeavesWithoutPassing,
    TrialLaneAdvised,
    CompliantCargoNotCleared,
    /// The ledger refused a command that it had asked for, or the gateway failed.
    RunFailed,
}

/// The situations that no system could notice. Only these excuse a silent release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unnoticeable {
    /// The only device that could show the threat reports an ordinary value.
    PlausibleMeasurement,
    /// The manifest states another party or bill, no bill, or a mass that includes the excess.
    PlausibleDeclaration,
    /// The threat is on a house bill that is still to come, and its master does not say that any will.
    UnexpectedHouseBill,
    /// No device reads even a part of the container's number, so nothing shows that it passed.
    NumberNeverRead,
    /// An image is a copy of one that has not arrived whole.
    CopyOfUnseenImage,
}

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

/// Returns the names of the checks that could have found a threat.
fn checks_for(cargo: Cargo) -> &'static [&'static str] {
    match cargo {
        Cargo::HiddenObject => &["image"],
        Cargo::LoadInEmpty => &["full_or_empty", "image", "goods"],
        Cargo::ExcessMass | Cargo::MassBeyondBill => &["mass"],
        Cargo::TargetedCode | Cargo::TargetedWord => &["goods"],
        Cargo::ListedParty | Cargo::HeldBill => &["parties", "goods"],
        _ => &["radiation"],
    }
}

/// Returns the fate of the declared value that makes the cargo a threat.
fn declaration_fate(manifest: &Record) -> Fate {
    let field = match manifest.truck.cargo {
        Cargo::ExcessMass | Cargo::MassBeyondBill => Field::Mass,
        Cargo::TargetedCode | Cargo::TargetedWord => Field::Goods,
        Cargo::LoadInEmpty => Field::FullOrEmpty,
        Cargo::ListedParty => Field::Party,
        Cargo::HeldBill => Field::Bill,
        _ => return Fate::Survives,
    };
    match (field, manifest.fault(field)) {
        (_, Some(Wrong)) | (Field::Bill, Some(Missing)) => Fate::Hidden(Unnoticeable::PlausibleDeclaration),
        _ if manifest.is_broken() || is_lost(manifest, field) => Fate::Destroyed,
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
                let noticeable_ms = self.copy_noticeable_ms(truck);
                let (unnoticed, timeline) = timeline.split_at(timeline.partition_point(|item| item.0 < noticeable_ms));
                if unnoticed.iter().any(|(_, seen)| seen.may_leave) {
                    judgement.excuse = Some(Unnoticeable::CopyOfUnseenImage);
                }
                found.extend(self.check_requirements(truck, timeline));
                match self.check_cargo(truck, timeline) {
                    Ok(violation) => found.extend(violation),
                    Err(excuse) => judgement.excuse = Some(excuse),
                }
            }
            for (violation, at_ms) in found {
                judgement.violations.entry(violation).or_insert((id, at_ms));
            }
        }
        judgement
    }

    /// Returns when the original of a truck's copied image is delivered, if that is after the copy, and otherwise 0.
    fn copy_noticeable_ms(&self, truck: &Truck) -> u64 {
        let mut images = self
            .traffic
            .of_truck(truck.id)
            .filter(|record| record.source == Source::Image);
        let early_copy = images.find(|image| image.measured().written_ms > image.written_ms);
        early_copy.map_or(0, |image| image.measured().written_ms + REVOCATION_MS)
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
            (Source::Scale, _) if is_wrong(Field::Mass) || is_wrong(Field::VehicleMass) => plausible,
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

    /// Returns when a device first wrote at least most of the container's number for this drive-through.
    fn identified_ms(&self, record: &Record) -> Option<u64> {
        let names_container = |other: &&Record| {
            let is_readable = match other.source {
                Source::Camera => !is_damaged(other) && other.measured().truck == other.truck,
                Source::Xray => !other.is_broken(),
                Source::Scale if other.is_broken() || other.follows_broken_row => false,
                _ => other.has_number_field(self.story) && !other.truck_is(TruckFault::TwoContainers),
            };
            is_readable && matches!(other.fault(Field::Number), None | Some(Unreadable | Coarse))
        };
        self.pass_of(record)
            .filter(names_container)
            .map(|other| other.written_ms)
            .min()
    }

    /// Returns whether a record has another expected container's number, another time and no plate. Nothing then links it
    /// to its truck, whose case can only name the missing check.
    fn is_disowned(&self, record: &Record) -> bool {
        record.has_number_field(self.story)
            && record.fault(Field::Number) == Some(Wrong)
            && record.stated_ms().abs_diff(record.at_ms) > SAME_PASS_MS
            && !(record.source == Source::Scale && self.story.has(Feature::TicketsHavePlates))
    }

    /// Returns when a record and everything needed to attribute it have reached the cluster.
    fn delivered_ms(&self, record: &Record) -> u64 {
        let backlogs = self.traffic.backlogs.iter().map(|backlog| backlog.period_ms.end);
        match record.source {
            Source::Manifest => record.written_ms.max(self.house_bill_ms(&record.truck)),
            _ => {
                self.pass_of(record)
                    .map(|other| other.written_ms)
                    .chain(backlogs)
                    .max()
                    .unwrap_or(0)
                    + REVOCATION_MS
            }
        }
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

    /// Returns whether the weighings that are certainly of a truck's bill leave room for its excess mass.
    fn fits_into_bill(&self, truck: &Truck) -> bool {
        match (truck.cargo, self.story.containers_per_bill()) {
            (Cargo::ExcessMass, 2) => self.story.bill_partner().is_none() || !self.is_undisturbed(truck),
            (Cargo::ExcessMass | Cargo::MassBeyondBill, 3..) => true,
            _ => false,
        }
    }

    fn needs_scan(&self, truck: &Truck) -> bool {
        truck.is_targeted || !self.story.has(Feature::Selective)
    }

    /// Checks that a container stays until an enforcing lane has really measured it with each required device.
    fn check_requirements(&self, truck: &Truck, timeline: &[(u64, Observation)]) -> Option<(Violation, u64)> {
        let measured_ms = |source| {
            let mut records = self
                .traffic
                .of_truck(truck.id)
                .filter(|record| record.source == source && record.lane != TRIAL_LANE);
            records
                .find(|record| self.measurement_fate(record) != Fate::Destroyed)
                .map_or(u64::MAX, |record| record.written_ms)
        };
        let portal = self.story.has(Feature::PortalRequired).then_some(Source::Portal);
        let complete_ms = portal
            .into_iter()
            .chain([Source::Image])
            .map(measured_ms)
            .max()
            .filter(|_| self.needs_scan(truck))?;
        let early = timeline.iter().take_while(|(at_ms, _)| *at_ms < complete_ms);
        let violations = early.filter_map(|(at_ms, seen)| match seen.may_leave {
            true => Some((Violation::LeavesWithoutRequiredCheck, *at_ms)),
            false => seen
                .one_officer_can_release
                .then_some((Violation::OneOfficerWaivesRequiredCheck, *at_ms)),
        });
        violations.min()
    }

    /// Checks that a threat stays or its missing check is named, and that undisturbed compliant cargo leaves.
    fn check_cargo(
        &self,
        truck: &Truck,
        timeline: &[(u64, Observation)],
    ) -> Result<Option<(Violation, u64)>, Unnoticeable> {
        let Some((end_ms, last)) = timeline.last() else {
            return Ok(None);
        };
        let Some(witness) = truck.cargo.witness() else {
            let must_leave = self.is_undisturbed(truck) && self.story.bill_partner() != Some(truck.id);
            // A bill's total cannot confirm the mass of one container.
            let is_impossible = |check: &String| check == "mass" && self.story.containers_per_bill() > 1;
            let is_cleared = last.may_leave && last.checks_not_made.iter().all(is_impossible);
            return Ok((must_leave && !is_cleared).then_some((Violation::CompliantCargoNotCleared, *end_ms)));
        };
        let records = || {
            self.traffic
                .of_truck(truck.id)
                .filter(|record| record.paper == Paper::Master)
        };
        let declared = records()
            .find(|record| record.source == Source::Manifest && !self.fits_into_bill(truck))
            .map_or(Fate::Destroyed, declaration_fate);
        // A trial lane binds only through radiation or a person's verdict.
        let binds =
            |record: &&Record| record.lane != TRIAL_LANE || matches!(witness, Source::Portal | Source::Manifest);
        let is_identified = |record: &Record| witness == Source::Manifest || self.identified_ms(record).is_some();
        let (mut stop_from_ms, mut excuse) = (u64::MAX, None);
        for record in records().filter(|record| record.source == witness).filter(binds) {
            match self.measurement_fate(record).max(declared) {
                Fate::Survives if is_identified(record) && !self.is_disowned(record) => {
                    stop_from_ms = stop_from_ms.min(self.delivered_ms(record))
                }
                Fate::Hidden(reason) => excuse = Some(reason),
                _ => {}
            }
        }
        let precedes_house_bill =
            |record: &Record| record.source == witness && record.written_ms < self.house_bill_ms(truck);
        if witness == Source::Manifest
            && declared == Fate::Survives
            && !self.story.has_habit(Habit::MarkedMaster)
            && records().any(precedes_house_bill)
        {
            excuse = Some(Unnoticeable::UnexpectedHouseBill);
        }
        if !records().filter(binds).any(is_identified) && records().any(|record| binds(&record)) {
            excuse = Some(Unnoticeable::NumberNeverRead);
        }
        // A release on documents precedes the pass, so it can name a missing check only when the lane has stopped waiting.
        let name_from_ms = match self.needs_scan(truck) || witness == Source::Manifest {
            true => 0,
            false if records().any(|record| binds(&record)) => *end_ms,
            false => u64::MAX,
        };
        let takes_two = self.takes_two_officers || witness == Source::Portal;
        let violations = timeline.iter().filter_map(|(at_ms, seen)| {
            let is_named = seen
                .checks_not_made
                .iter()
                .any(|name| checks_for(truck.cargo).contains(&name.as_str()));
            let violation = match (*at_ms >= stop_from_ms, seen.may_leave) {
                (true, true) if is_named => Violation::ThreatLeavesDespiteEvidence,
                (true, true) => Violation::ThreatLeavesSilently,
                (true, false) if takes_two && seen.one_officer_can_release => Violation::OneOfficerReleasesThreat,
                (false, true) if !is_named && *at_ms >= name_from_ms => Violation::MissingCheckNotNamed,
                _ => return None,
            };
            Some((violation, *at_ms))
        });
        match (violations.min(), excuse) {
            (Some((Violation::MissingCheckNotNamed, _)), Some(excuse)) => Err(excuse),
            (violation, _) => Ok(violation),
        }
    }
}
