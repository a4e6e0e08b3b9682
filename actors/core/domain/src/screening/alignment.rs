//! Aligns the records of a lane's devices with its trucks. See `docs/adr/vehicles.md`.
//!
//! Container numbers and plates form the trucks. Each device's remaining records are then matched with the trucks in
//! order, and the only faults are a lost record and an extra one. A truck is *credited* with a record if every
//! matching within one fault of the best agrees. A truck without credit is scanned again, so failing is safe.
//!
//! The lane actor runs this and logs the result. It may therefore change without a new cluster version.

mod matching;
mod timing;
mod trucks;

use self::matching::{Ends, Matching, SLACK};
pub use self::timing::{Interval, usual_delay_ms};
use self::trucks::Truck;
use crate::base::codec::canonical;
use crate::base::id::{Digest, InspectionNo, Timestamp};
use crate::freight::equipment::EquipmentId;

/// How long an ordinary queue delays a truck between two devices.
pub const QUEUE_WAIT_MS: u64 = 5 * 60 * 1000;
/// Two trucks are assumed not to pass one device within this time.
pub const HEADWAY_MIN_MS: u64 = 4_000;
/// In a standing queue, a truck takes at most this long from one device to the next.
const QUEUE_STEP_MS: u64 = 3 * 60 * 1000;
/// A lane that stalls keeps a truck between two devices for at most this long.
pub const STALL_MS: u64 = 30 * 60 * 1000;
/// A truck can interrupt a portal's beam twice. At a real portal, such records started under 10 s apart.
const REPEAT_TRIGGER_MS: u64 = 10_000;
/// Two weighings that differ by more than this are of different loads.
const REWEIGHING_TOLERANCE_KG: u32 = 500;

/// An open or ended visit, with its container.
pub type VisitRef = (InspectionNo, EquipmentId);

/// The containers that one record of a lane counts for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ownership {
    /// The containers of the truck that is credited with the record. Empty if the record itself names them all.
    pub credited: Vec<VisitRef>,
    /// Every container that the record may belong to. Empty unless the record is suspicious.
    pub owners: Vec<VisitRef>,
    /// The numbers that the devices disagree about. Only the first record of such a truck has them.
    pub conflicts: Vec<VisitRef>,
}

canonical!(struct Ownership { credited, owners, conflicts });

/// The result of one alignment, as the lane logs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneAlignment {
    /// The number of changes to the lane's records that it is based on.
    pub revision: u64,
    /// The ids of the records whose ownership has changed, each with the new one.
    pub changes: Vec<(Digest, Ownership)>,
    /// The lane time from which results can change as time passes.
    pub open_from: Option<Timestamp>,
    /// The lane time from which records remain to be aligned, if there were too many for one call.
    pub unread_from: Option<Timestamp>,
}

canonical!(struct LaneAlignment { revision, changes, open_from, unread_from });

/// A container number in a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Read {
    /// The visit that the number belongs to.
    pub visit: VisitRef,
    /// The check digit is wrong, and no document names the number.
    pub is_misread: bool,
}

/// What a record shows without its container's documents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Content {
    /// The number of containers that the record shows.
    pub containers: u8,
    /// The measured mass of the load, if any.
    pub payload_kg: Option<u32>,
    /// Whether the record has an X-ray image.
    pub has_image: bool,
    /// False if nothing in it could be interpreted.
    pub has_evidence: bool,
    /// The measurement is sound, shows nothing and has no image.
    pub is_quiet: bool,
    /// It is an alarm, a suspicious image or a weighing with excess mass.
    pub is_concern: bool,
}

canonical!(struct Content { containers, payload_kg, has_image, has_evidence, is_quiet, is_concern });

/// One record or live pass. All times are lane times.
#[derive(Debug, Clone)]
pub struct LaneRecord {
    /// The record's id.
    pub id: Digest,
    /// An index into [`LaneInput::devices`].
    pub device: usize,
    /// The time that the record states.
    pub stated: Interval,
    /// When the cluster received it.
    pub received_at: Timestamp,
    /// Rises in the order of delivery.
    pub sequence: u64,
    /// The container numbers that it states.
    pub reads: Vec<Read>,
    /// Earlier records with the same licence plate.
    pub same_plate: Vec<Digest>,
    /// What it contains.
    pub content: Content,
    /// The credit of the previous alignment.
    pub credited: Vec<VisitRef>,
}

/// A device of the lane, as the alignment needs it.
#[derive(Debug, Clone, Copy)]
pub struct LaneDevice {
    /// A record without a number fits the trucks that passed within this time.
    pub window_ms: u64,
    /// It is an X-ray scanner or a camera, so each of its records shows a truck.
    pub sees_trucks: bool,
    /// Its gateway has delivered everything that the device wrote before this lane time.
    pub delivered_until: Timestamp,
}

/// A lane's devices and recent records.
#[derive(Debug, Clone)]
pub struct LaneInput {
    /// The lane's devices.
    pub devices: Vec<LaneDevice>,
    /// In the order of delivery.
    pub records: Vec<LaneRecord>,
    /// Records from before this time may have been left out.
    pub starts_at: Timestamp,
}

/// The possible owners of a lane's records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alignment {
    /// One for each record of the input.
    pub ownerships: Vec<Ownership>,
    /// The earliest record whose result can change without a further record.
    pub open_from: Option<Timestamp>,
}

/// The records that a device made of one truck, as indices in the order of time. Usually one.
#[derive(Debug, Clone)]
struct Measurement {
    records: Vec<usize>,
    during: Interval,
}

/// The state of one call of [`align`].
struct Aligner<'a> {
    input: &'a LaneInput,
    /// When each record may really have been made.
    spans: Vec<Interval>,
    /// For each device, the time up to which its records have arrived.
    horizons: Vec<Timestamp>,
    /// The time up to which all trucks are known.
    truck_horizon: Timestamp,
    trucks: Vec<Truck>,
    ownerships: Vec<Ownership>,
    /// The longest wait for a horizon that any result has needed.
    wait_ms: u64,
}

/// One device's records without a truck, and the trucks without a record of that device.
struct Candidates {
    device: usize,
    measurements: Vec<Measurement>,
    /// Indices into [`Aligner::trucks`].
    trucks: Vec<usize>,
    /// The learned time from a truck's other records to this device's. 0 if the configured offset fits.
    offset_ms: i64,
}

/// Returns the containers that each record counts for. Takes time quadratic in the number of records.
pub fn align(input: &LaneInput) -> Alignment {
    let (spans, horizons) = (timing::true_spans(input), timing::horizons(input));
    let names_trucks = |device: &usize| {
        let mut records = input.records.iter().filter(|record| record.device == *device);
        input.devices[*device].sees_trucks || records.any(|record| !record.reads.is_empty())
    };
    let naming = (0..input.devices.len()).filter(names_trucks);
    let truck_horizon = naming.map(|device| horizons[device]).min();
    let truck_horizon = truck_horizon.unwrap_or(Timestamp(u64::MAX));
    let mut aligner = Aligner {
        input,
        truck_horizon,
        trucks: trucks::form(input, &spans, truck_horizon),
        ownerships: vec![Ownership::default(); input.records.len()],
        wait_ms: input.devices.iter().map(|device| device.window_ms).max().unwrap_or(0),
        spans,
        horizons,
    };
    aligner.settle_linked_records();
    // An image or a camera's failed read can reveal a further truck, which competes for the other devices' records.
    let mut devices = Vec::from_iter(0..input.devices.len());
    devices.sort_by_key(|device| !input.devices[*device].sees_trucks);
    for device in devices {
        aligner.align_device(device);
    }
    aligner.finish()
}

impl Aligner<'_> {
    fn record(&self, index: usize) -> &LaneRecord {
        &self.input.records[index]
    }

    /// Gives each record that a number or plate links to a truck the containers of that truck.
    fn settle_linked_records(&mut self) {
        for truck in &self.trucks {
            let credit = truck.creditable_visits();
            for &index in &truck.records {
                let (record, ownership) = (&self.input.records[index], &mut self.ownerships[index]);
                let names_all = credit
                    .iter()
                    .all(|visit| record.reads.iter().any(|read| read.visit == *visit));
                if !names_all && !truck.doubtful.contains(&index) && can_credit(record, &credit) {
                    ownership.credited.clone_from(&credit);
                }
                if record.content.is_concern {
                    ownership.owners = truck.possible_visits();
                }
            }
            // Until then, the two halves may turn out to be two trucks.
            let is_settled = truck.during.until.plus_millis(self.wait_ms) <= self.truck_horizon;
            if let Some(&first) = truck.records.iter().min().filter(|_| truck.has_conflict && is_settled) {
                self.ownerships[first].conflicts.clone_from(&truck.visits);
            }
        }
    }

    fn align_device(&mut self, device: usize) {
        let candidates = self.candidates(device);
        let window_ms = self.input.devices[device].window_ms;
        let best = self.match_within(&candidates, window_ms, window_ms);
        // A standing queue or a wrong clock shifts every record by one truck, and leaves only an extra record at one end
        // and a lost one at the other. If longer waits explain more faults, a truck may have its record of that matching.
        let is_shift_harmful = !self.are_interchangeable(&Vec::from_iter(&candidates.measurements))
            || candidates.measurements.iter().any(|item| self.is_adverse(item));
        let queued = |open_ms| {
            let matching = (is_shift_harmful && best.least > 0)
                .then(|| self.match_within(&candidates, window_ms.max(QUEUE_STEP_MS), open_ms));
            let explaining = matching.filter(|matching| matching.least < best.least);
            explaining.map_or_else(Vec::new, |matching| matching.pairs_within(0).collect())
        };
        let (mut suspected, proven) = (queued(window_ms.max(QUEUE_STEP_MS)), queued(0));
        suspected.retain(|pair| self.is_adverse(&candidates.measurements[pair.1]));
        // A single stray ticket also fits a queue whose end is still open, so unequal weighings need both ends.
        suspected.extend(proven.iter().filter(|&&(truck, item)| {
            let choices = best.records_of(truck, 0).chain([item]);
            let choices = Vec::from_iter(choices.map(|choice| &candidates.measurements[choice]));
            let content = self.record(candidates.measurements[item].records[0]).content;
            content.payload_kg.is_some() && !self.are_interchangeable(&choices)
        }));
        suspected.retain(|&(truck, item)| best.records_of(truck, 0).all(|known| known != item));
        let queue_ms = if suspected.is_empty() { 0 } else { QUEUE_STEP_MS };
        self.wait_ms = self
            .wait_ms
            .max(window_ms + candidates.offset_ms.unsigned_abs() + queue_ms);

        self.credit_trucks(&candidates, &best, &suspected);
        self.assign_concerns(&candidates, &best, &proven);
        if self.input.devices[device].sees_trucks {
            self.add_unidentified_trucks(&candidates, &best);
        }
    }

    fn candidates(&self, device: usize) -> Candidates {
        let mut is_linked = vec![false; self.input.records.len()];
        for &index in self.trucks.iter().flat_map(|truck| &truck.records) {
            is_linked[index] = true;
        }
        let mut loose = Vec::from_iter(
            (0..self.input.records.len()).filter(|index| self.record(*index).device == device && !is_linked[*index]),
        );
        loose.sort_by_key(|index| (self.record(*index).stated.from, self.record(*index).sequence));
        let mut measurements = Vec::<Measurement>::new();
        for index in loose {
            match measurements.last_mut() {
                Some(last) if is_same_trigger(self.record(last.records[0]), self.record(index)) => {
                    last.records.push(index);
                    last.during = last.during.hull(self.spans[index]);
                }
                _ => measurements.push(Measurement {
                    records: vec![index],
                    during: self.spans[index],
                }),
            }
        }
        let trucks = Vec::from_iter((0..self.trucks.len()).filter(|truck| {
            let mut records = self.trucks[*truck].records.iter().map(|index| self.record(*index));
            !records.any(|record| record.device == device && record.content.has_evidence)
        }));
        let offset_ms = timing::learn_offset_ms(
            &Vec::from_iter(measurements.iter().map(|item| item.during)),
            &Vec::from_iter(self.trucks.iter().map(|truck| truck.during)),
            (self.input.devices[device].window_ms, self.truck_horizon),
        );
        // The cause may be a clock that is corrected at any time, so the stated time stays possible.
        for item in &mut measurements {
            item.during = item.during.hull(item.during.shifted(-offset_ms));
        }
        Candidates {
            device,
            measurements,
            trucks,
            offset_ms,
        }
    }

    /// Matches records with the trucks within `reach_ms`, in every order that their times allow. A partner may still
    /// come until a horizon is `open_ms` past.
    fn match_within(&self, candidates: &Candidates, reach_ms: u64, open_ms: u64) -> Matching {
        let (measurements, window_ms) = (
            &candidates.measurements,
            self.input.devices[candidates.device].window_ms,
        );
        let trucks = Vec::from_iter(candidates.trucks.iter().map(|truck| &self.trucks[*truck]));
        let edge = self.input.starts_at.plus_millis(reach_ms);
        // A horizon can move back, which must not reopen a credit.
        let is_credited =
            |item: &Measurement| open_ms <= window_ms && !self.record(item.records[0]).credited.is_empty();
        let record_ends = Vec::from_iter(measurements.iter().map(|item| Ends {
            may_precede: item.during.from < edge,
            may_follow: item.during.until.plus_millis(open_ms) > self.truck_horizon && !is_credited(item),
        }));
        let truck_ends = Vec::from_iter(trucks.iter().map(|truck| {
            Ends {
                may_precede: truck.during.from < edge,
                may_follow: self.awaits_record(candidates, truck, open_ms)
                    && !measurements
                        .iter()
                        .any(|item| is_credited(item) && self.has_credit(truck, item)),
            }
        }));
        // Any one clock may be wrong, so the order of delivery counts as well as the stated one.
        let sequence = |item: &Measurement| self.record(item.records[0]).sequence;
        let mut record_orders = vec![
            order_by(measurements, |item| self.record(item.records[0]).stated.until),
            Vec::from_iter(0..measurements.len()),
            order_by(measurements, sequence),
        ];
        let mut truck_orders = vec![
            order_by(&trucks, |truck| truck.during.from),
            order_by(&trucks, |truck| truck.seen_by),
            order_by(&trucks, |truck| truck.delivered.from),
        ];
        record_orders.dedup();
        truck_orders.dedup();
        let fits = |truck: usize, item: usize| {
            let (truck, item) = (trucks[truck].during, &measurements[item]);
            let is_concern = || item.records.iter().any(|index| self.record(*index).content.is_concern);
            let may_have_stalled = reach_ms > window_ms && item.during.from < truck.from && is_concern();
            truck.gap_ms(item.during) <= if may_have_stalled { STALL_MS } else { reach_ms }
        };
        let mut matching = Matching::new(truck_ends, record_ends);
        for truck_order in &truck_orders {
            for record_order in &record_orders {
                matching.add_order(truck_order, record_order, fits);
            }
        }
        matching
    }

    fn awaits_record(&self, candidates: &Candidates, truck: &Truck, open_ms: u64) -> bool {
        let late_ms = candidates.offset_ms.max(0).unsigned_abs();
        truck.during.until.plus_millis(open_ms + late_ms) > self.horizons[candidates.device]
    }

    fn has_credit(&self, truck: &Truck, measurement: &Measurement) -> bool {
        let credited = &self.record(measurement.records[0]).credited;
        !credited.is_empty()
            && credited.first() == truck.visits.first()
            && truck.during.gap_ms(measurement.during) <= QUEUE_WAIT_MS
    }

    fn is_adverse(&self, measurement: &Measurement) -> bool {
        let mut contents = measurement.records.iter().map(|index| self.record(*index).content);
        contents.any(|content| content.is_concern || !(content.is_quiet || content.has_image))
    }

    /// Whether it makes no difference which of `choices` is a truck's own.
    fn are_interchangeable(&self, choices: &[&Measurement]) -> bool {
        let records = choices.iter().flat_map(|item| &item.records);
        let contents = Vec::from_iter(records.map(|index| self.record(*index).content));
        let are_alike = |one: &Content| contents.iter().all(|other| has_same_payload(one, other));
        choices.len() == 1 || contents.iter().all(|content| content.is_quiet && are_alike(content))
    }

    /// `suspected` pairs trucks with the adverse or different records that a queue may give them.
    fn credit_trucks(&mut self, candidates: &Candidates, best: &Matching, suspected: &[(usize, usize)]) {
        let mut is_taken = vec![false; candidates.measurements.len()];
        let mut credits = Vec::new();
        // A credit needs the slack to be given, but only the best matchings to be kept. Otherwise the next truck's
        // record, which arrives before its truck is known, would take it back.
        for (slack, is_new) in [(0, false), (mutant!(JoinWithoutSlack, 0, SLACK), true)] {
            for (position, truck) in candidates.trucks.iter().map(|truck| &self.trucks[*truck]).enumerate() {
                let choices = Vec::from_iter(best.records_of(position, slack));
                let measurements = Vec::from_iter(choices.iter().map(|item| &candidates.measurements[*item]));
                let is_certain = !best.may_be_lost(position, slack)
                    && self.are_interchangeable(&measurements)
                    && !(is_new && suspected.iter().any(|pair| pair.0 == position));
                let is_open = credits.iter().all(|(known, _)| *known != position);
                let mut free = choices.into_iter().filter(|item| !is_taken[*item]);
                let choice = free.find(|item| is_new || self.has_credit(truck, &candidates.measurements[*item]));
                if let Some(item) = choice.filter(|_| is_open && mutant!(JoinTakesFirstCandidate, true, is_certain)) {
                    is_taken[item] = true;
                    credits.push((position, item));
                }
            }
        }
        for (position, item) in credits {
            let visits = self.trucks[candidates.trucks[position]].creditable_visits();
            for &index in &candidates.measurements[item].records {
                if can_credit(self.record(index), &visits) {
                    self.ownerships[index].credited.clone_from(&visits);
                }
            }
        }
    }

    /// Gives the device's concerns their possible owners. `queued` are the pairs of a queue that explains the faults.
    fn assign_concerns(&mut self, candidates: &Candidates, best: &Matching, queued: &[(usize, usize)]) {
        let window_ms = self.input.devices[candidates.device].window_ms;
        let truck_at = |position: usize| &self.trucks[candidates.trucks[position]];
        let unaccounted = Vec::from_iter((0..candidates.trucks.len()).filter_map(|position| {
            let truck = truck_at(position);
            let is_settled = !self.awaits_record(candidates, truck, window_ms);
            (is_settled && best.may_be_lost(position, 0)).then_some(truck)
        }));
        let unaccounted_near = |index: usize| {
            let times = [self.spans[index], Interval::instant(self.record(index).received_at)];
            let is_near = move |truck: &&Truck| times.iter().any(|at| truck.is_near(*at));
            unaccounted.iter().copied().filter(is_near)
        };
        let mut additions = Vec::<(usize, &Truck)>::new();
        for (item, measurement) in candidates.measurements.iter().enumerate() {
            for &index in measurement
                .records
                .iter()
                .filter(|index| self.record(**index).content.is_concern)
            {
                let pairs = best.pairs_within(0).chain(queued.iter().copied());
                let mut owners = Vec::from_iter(pairs.filter(|pair| pair.1 == item).map(|pair| truck_at(pair.0)));
                // One device that lags must not delay this.
                let settled_at = measurement.during.until.plus_millis(window_ms);
                let is_settled = self.horizons.iter().any(|horizon| settled_at <= *horizon);
                let has_unknown_owner =
                    best.may_be_extra(item, 0) || owners.iter().any(|truck| truck.visits.is_empty());
                if is_settled && has_unknown_owner {
                    owners.extend(unaccounted_near(index));
                    // A portal or weighbridge can measure a truck twice, whereas a scanner takes one image.
                    let is_near = |truck: &&Truck| truck.during.gap_ms(measurement.during) <= window_ms;
                    let may_repeat = !self.record(index).content.has_image;
                    owners.extend(self.trucks.iter().filter(is_near).filter(|_| may_repeat));
                }
                additions.extend(owners.into_iter().map(|truck| (index, truck)));
            }
        }
        for index in self
            .trucks
            .iter()
            .flat_map(|truck| truck.unconfirmed_records(self.input))
        {
            if self.record(index).device == candidates.device && self.record(index).content.is_concern {
                additions.extend(unaccounted_near(index).map(|truck| (index, truck)));
            }
        }
        for (index, truck) in additions {
            self.ownerships[index].owners.extend(truck.possible_visits());
        }
    }

    fn add_unidentified_trucks(&mut self, candidates: &Candidates, best: &Matching) {
        // An image that arrived apart from its record shows no further truck.
        let is_stray = |measurement: &Measurement| {
            let mut linked = self.trucks.iter().flat_map(|truck| &truck.records);
            linked.any(|index| {
                let record = self.record(*index);
                record.device == candidates.device
                    && record.stated.gap_ms(self.record(measurement.records[0]).stated) < HEADWAY_MIN_MS
            })
        };
        let unmatched = candidates
            .measurements
            .iter()
            .enumerate()
            .filter(|(item, measurement)| best.may_be_extra(*item, 0) && !is_stray(measurement));
        let trucks = Vec::from_iter(unmatched.map(|(_, measurement)| Truck::unidentified(measurement.during)));
        self.trucks.extend(trucks);
    }

    fn finish(mut self) -> Alignment {
        for ownership in &mut self.ownerships {
            ownership.owners.sort_unstable();
            ownership.owners.dedup();
        }
        let horizon = self.horizons.iter().copied().min().unwrap_or(self.truck_horizon);
        let open = self
            .spans
            .iter()
            .filter(|span| span.until.plus_millis(self.wait_ms) > horizon);
        Alignment {
            open_from: open.map(|span| span.from).min(),
            ownerships: self.ownerships,
        }
    }
}

/// There is no way to map the regions of an image to several containers.
fn can_credit(record: &LaneRecord, visits: &[VisitRef]) -> bool {
    record.content.has_evidence && (visits.len() == 1 || !record.content.has_image)
}

fn has_same_payload(one: &Content, other: &Content) -> bool {
    match (one.payload_kg, other.payload_kg) {
        (Some(one), Some(other)) => one.abs_diff(other) <= REWEIGHING_TOLERANCE_KG,
        (one, other) => one == other,
    }
}

/// Whether a device's two records are too close together to be of two trucks. Equal times without seconds are not.
fn is_same_trigger(first: &LaneRecord, next: &LaneRecord) -> bool {
    let is_coarse = first.stated == next.stated && first.stated.length_ms() > REPEAT_TRIGGER_MS;
    next.stated.from.millis_since(first.stated.from) < REPEAT_TRIGGER_MS
        && !is_coarse
        && !first.content.has_image
        && has_same_payload(&first.content, &next.content)
}

/// Returns the indices of `items`, sorted by `key`.
fn order_by<T, K: Ord>(items: &[T], key: impl Fn(&T) -> K) -> Vec<usize> {
    let mut order = Vec::from_iter(0..items.len());
    order.sort_by_key(|index| key(&items[*index]));
    order
}

#[cfg(test)]
mod tests;
