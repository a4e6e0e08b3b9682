//! Drives a story's trucks through their lanes, and lists what each source records and when. This is the truth that
//! both the files and the oracle start from.

use std::collections::BTreeMap;

use crate::mishap::{DeviceFault, Field, FieldFault, FileFault, Mishap, Source, TruckFault};
use crate::story::changes::Change;
use crate::story::paperwork::Paper;
use crate::story::{Feature, Story, Truck, YARD};

pub(crate) const TRIAL_LANE: u32 = 2;
pub(crate) const PORTAL_PASS_MS: u64 = 8_000;
/// The shortest time between two trucks at one device. Trucks do not overtake.
const HEADWAY_MS: u64 = 10_000;
const STOP_MS: u64 = 45_000;
const REVERSE_MS: u64 = 25_000;
const RETURN_AFTER_S: u64 = 720;
const LATE_MS: u64 = 200_000;
const BACKLOG_MS: u64 = 480_000;
pub(crate) const EXPORT_INTERVAL_MS: u64 = 900_000;
/// The first export is shortly before a drawn threat arrives, so that its record waits for most of an interval.
const FIRST_EXPORT_MS: u64 = 500_000;

/// One source's record of one truck.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) truck: Truck,
    pub(crate) source: Source,
    /// Only matters for a manifest.
    pub(crate) paper: Paper,
    pub(crate) lane: u32,
    pub(crate) is_return: bool,
    /// Unique among the records of its source. Seeds the measurement's noise.
    pub(crate) serial: usize,
    /// The true start of the measurement.
    pub(crate) at_ms: u64,
    pub(crate) duration_ms: u64,
    pub(crate) written_ms: u64,
    pub(crate) mishaps: Vec<Mishap>,
    /// The earlier record whose measurement this one repeats, and how many times it has been repeated.
    pub(crate) repeats: Option<(Box<Record>, usize)>,
    /// The preceding row of its table lacks its line break.
    pub(crate) follows_broken_row: bool,
}

/// A period in which a gateway delivers nothing from one folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Backlog {
    pub(crate) scanner: String,
    pub(crate) period_ms: std::ops::Range<u64>,
}

#[derive(Debug)]
pub(crate) struct Traffic {
    /// The records that are written, in that order.
    pub(crate) records: Vec<Record>,
    pub(crate) backlogs: Vec<Backlog>,
}

impl Record {
    fn new(story: &Story, truck: Truck, source: Source, is_return: bool) -> Self {
        let takes_trial_lane = story
            .mishaps
            .contains(&(truck.id, Mishap::Truck(TruckFault::TakesTrialLane)));
        let applies = |&(id, mishap): &(usize, Mishap)| match mishap {
            Mishap::Device(device, _) => device == source.device() && (id <= truck.id || is_return),
            // A table has one time format.
            Mishap::Field(table @ (Source::Camera | Source::Scale), Field::Time, FieldFault::Coarse) => table == source,
            Mishap::Truck(TruckFault::TwoContainers) => id == truck.id,
            _ => id == truck.id && !is_return && mishap.source().is_none_or(|own| own == source),
        };
        Self {
            truck,
            source,
            paper: Paper::Master,
            lane: if takes_trial_lane && story.has(Feature::TrialLane) && !is_return {
                TRIAL_LANE
            } else {
                1
            },
            is_return,
            serial: truck.id * 4 + usize::from(is_return),
            at_ms: story.start_ms,
            duration_ms: 0,
            written_ms: story.start_ms,
            mishaps: story
                .mishaps
                .iter()
                .filter(|item| applies(item))
                .map(|item| item.1)
                .collect(),
            repeats: None,
            follows_broken_row: false,
        }
    }

    pub(crate) fn fault(&self, field: Field) -> Option<FieldFault> {
        self.mishaps.iter().find_map(|mishap| match *mishap {
            Mishap::Field(_, own, fault) if own == field => Some(fault),
            Mishap::Truck(TruckFault::DirtyNumber) if field == Field::Number && self.source != Source::Manifest => {
                Some(FieldFault::Unreadable)
            }
            _ => None,
        })
    }

    pub(crate) fn file_is(&self, fault: FileFault) -> bool {
        self.mishaps.contains(&Mishap::File(self.source, fault))
    }

    pub(crate) fn device_is(&self, fault: DeviceFault) -> bool {
        self.mishaps.contains(&Mishap::Device(self.source.device(), fault))
    }

    pub(crate) fn truck_is(&self, fault: TruckFault) -> bool {
        self.mishaps.contains(&Mishap::Truck(fault))
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.file_is(FileFault::Cut) || self.file_is(FileFault::ZeroFilled)
    }

    pub(crate) fn is_whole_image(&self) -> bool {
        self.source == Source::Image
            && !self.is_broken()
            && !self.device_is(DeviceFault::Faulty)
            && matches!(self.fault(Field::Pixels), None | Some(FieldFault::Wrong))
    }

    /// Returns the record whose measurement the file contains.
    pub(crate) fn measured(&self) -> &Self {
        self.repeats.as_ref().map_or(self, |(earlier, _)| earlier)
    }

    /// Returns the start of the measurement by the device's clock.
    pub(crate) fn stated_ms(&self) -> u64 {
        let errors_s = self.mishaps.iter().map(|mishap| match mishap {
            Mishap::Device(_, DeviceFault::ClockOffSeconds(offset)) => *offset,
            Mishap::Field(_, Field::Time, FieldFault::Wrong) => -600,
            _ => 0,
        });
        self.at_ms.saturating_add_signed(errors_s.sum::<i64>() * 1000)
    }

    pub(crate) fn is_in_log(&self, story: &Story) -> bool {
        matches!(self.source, Source::Camera | Source::Scale)
            || (self.source == Source::Portal && !story.has(Feature::PortalFiles))
    }

    pub(crate) fn has_number_field(&self, story: &Story) -> bool {
        match self.source {
            Source::Portal => story.has(Feature::PortalFiles),
            Source::Scale => story.has(Feature::TicketsHaveNumbers),
            source => source != Source::Image,
        }
    }

    /// Returns the time from the previous device of the lane to this one.
    fn approach_ms(&self) -> u64 {
        let waits_s = self.mishaps.iter().map(|mishap| match (self.source, mishap) {
            (Source::Camera, Mishap::Truck(TruckFault::WaitsAfterPortalSeconds(seconds)))
            | (Source::Xray, Mishap::Truck(TruckFault::WaitsBeforeXraySeconds(seconds))) => *seconds,
            _ => 0,
        });
        let usual_s = match self.source {
            Source::Camera => 5,
            Source::Scale => 2,
            Source::Xray => 3,
            _ => 0,
        };
        (usual_s + waits_s.sum::<u64>()) * 1000
    }
}

/// Returns the devices' records, with each device's in the order of measurement.
fn drive(story: &Story) -> Vec<Record> {
    let mut passes = Vec::from_iter(story.trucks.iter().map(|truck| (truck.arrives_s, *truck, false)));
    let returning = story.trucks.iter().filter(|truck| truck.returns);
    passes.extend(returning.map(|truck| (truck.arrives_s + RETURN_AFTER_S, *truck, true)));
    passes.sort();
    let (mut records, mut free_at_ms) = (Vec::new(), BTreeMap::new());
    for (arrives_s, truck, is_return) in passes {
        let mut now_ms = story.start_ms + arrives_s * 1000;
        for source in Source::DEVICES.into_iter().chain([Source::Image]) {
            let mut record = Record::new(story, truck, source, is_return);
            let free_ms = free_at_ms.entry((record.lane, source)).or_insert(now_ms);
            now_ms = (now_ms + record.approach_ms()).max(*free_ms);
            if source == Source::Portal && record.truck_is(TruckFault::CloseBehind) {
                now_ms = *free_ms;
            }
            record.at_ms = now_ms;
            if source == Source::Portal {
                let stop_ms = u64::from(record.truck_is(TruckFault::StopsInPortal)) * STOP_MS;
                record.duration_ms = PORTAL_PASS_MS + stop_ms;
                now_ms += stop_ms;
            }
            if matches!(source, Source::Portal | Source::Scale) && record.truck_is(TruckFault::Reverses) {
                records.push(record.clone());
                now_ms += REVERSE_MS;
                (record.at_ms, record.serial) = (now_ms, record.serial + 2);
                record.duration_ms = record.duration_ms.min(PORTAL_PASS_MS);
            }
            *free_ms = now_ms + HEADWAY_MS;
            records.push(record);
        }
    }
    records
}

impl Traffic {
    pub(crate) fn of(story: &Story) -> Self {
        let (mut records, mut backlogs) = (drive(story), Vec::<Backlog>::new());
        records.retain(|record| !record.file_is(FileFault::Lost) && !record.device_is(DeviceFault::Silent));
        records.retain(|record| record.source.device() != Source::Xray || !story.has(Feature::ScanWaiver));
        let finished_ms = |record: &Record| record.at_ms + record.duration_ms + 1000;
        for index in 0..records.len() {
            let mut record = records[index].clone();
            let device = (record.lane, record.source);
            let is_same_device = |other: &&Record| (other.lane, other.source) == device;
            record.written_ms = finished_ms(&record) + u64::from(record.file_is(FileFault::Late)) * LATE_MS;
            if record.file_is(FileFault::Reordered) {
                let next = records[index + 1..].iter().find(is_same_device);
                record.written_ms = record.written_ms.max(next.map_or(0, finished_ms) + 1000);
            }
            if let Some(previous) = records[..index].iter().rfind(is_same_device) {
                if record.is_in_log(story) && !previous.file_is(FileFault::Reordered) {
                    record.written_ms = record.written_ms.max(previous.written_ms + 1);
                }
                let is_stuck =
                    record.device_is(DeviceFault::Stuck) && !matches!(record.source, Source::Xray | Source::Portal);
                if is_stuck || record.fault(Field::Pixels) == Some(FieldFault::Wrong) {
                    let times = previous.repeats.as_ref().map_or(0, |(_, times)| *times);
                    record.repeats = Some((Box::new(previous.measured().clone()), times + 1));
                }
            }
            let scanner = record.source.scanner(record.lane);
            if record.device_is(DeviceFault::Backlog) && backlogs.iter().all(|known| known.scanner != scanner) {
                let period_ms = record.at_ms - 1..record.at_ms + BACKLOG_MS;
                backlogs.push(Backlog { scanner, period_ms });
            }
            records[index] = record;
        }
        let yard = Truck {
            is_targeted: true,
            ..Truck::compliant(YARD, 0)
        };
        let with_own_bill = story
            .trucks
            .iter()
            .filter(|truck| Some(truck.id) != story.bill_partner());
        for truck in with_own_bill.chain([&yard]) {
            let late_ms = truck.arrives_s * 1000 + LATE_MS;
            let changes = story.change_of(truck.id).into_iter().flat_map(Change::papers);
            let changes = changes.map(|(paper, delay_ms)| (*paper, truck.arrives_s * 1000 + delay_ms));
            for (paper, delay_ms) in story.papers(late_ms).into_iter().chain(changes) {
                let mut manifest = Record::new(story, *truck, Source::Manifest, false);
                manifest.paper = paper;
                manifest.mishaps.retain(|_| paper == Paper::Master);
                manifest.written_ms += delay_ms + u64::from(manifest.file_is(FileFault::Late)) * late_ms;
                records.extend((!manifest.file_is(FileFault::Lost)).then_some(manifest));
            }
        }
        records.sort_by_key(|record| record.written_ms);
        let first_export_ms = story.start_ms + FIRST_EXPORT_MS;
        for record in records
            .iter_mut()
            .filter(|record| record.device_is(DeviceFault::ExportsInBatches))
        {
            let since_first_ms = record.written_ms.saturating_sub(first_export_ms);
            record.written_ms = first_export_ms + since_first_ms.next_multiple_of(EXPORT_INTERVAL_MS);
        }
        // The sort is stable, so the records of one export stay in their order.
        records.sort_by_key(|record| record.written_ms);
        let mut ends_broken = BTreeMap::new();
        for row in records
            .iter_mut()
            .filter(|record| matches!(record.source, Source::Camera | Source::Scale))
        {
            // The row after an archived one starts a new file.
            let is_open_ended = row.is_broken() && !row.file_is(FileFault::Archived);
            row.follows_broken_row = ends_broken.insert((row.lane, row.source), is_open_ended) == Some(true);
        }
        Self { records, backlogs }
    }

    /// Returns when the gateway can first read a record.
    pub(crate) fn delivered_ms(&self, record: &Record) -> u64 {
        let scanner = record.source.scanner(record.lane);
        let is_holding =
            |backlog: &&Backlog| backlog.scanner == scanner && backlog.period_ms.contains(&record.written_ms);
        self.backlogs
            .iter()
            .find(is_holding)
            .map_or(record.written_ms, |backlog| backlog.period_ms.end)
    }

    pub(crate) fn of_truck(&self, id: usize) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(move |record| record.truck.id == id)
    }
}
