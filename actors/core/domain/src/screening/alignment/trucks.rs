//! Forms trucks from the records that have a container number or a known licence plate.

use super::{Interval, LaneInput, LaneRecord, QUEUE_STEP_MS, QUEUE_WAIT_MS, Read, VisitRef};
use crate::base::id::Timestamp;
use crate::sensing::scan::{MISREAD_CHARS_MAX, PassTiming, edit_distance};

/// One drive-through.
#[derive(Debug, Clone)]
pub(super) struct Truck {
    /// Indices into [`LaneInput::records`].
    pub(super) records: Vec<usize>,
    pub(super) during: Interval,
    /// The truck had reached the lane by this time, even if one device's clock is slow.
    pub(super) seen_by: Timestamp,
    /// When its first record arrived, which no device's clock affects.
    pub(super) delivered: Interval,
    /// Its containers, sorted. A misread number stands for one that no device has read correctly.
    pub(super) visits: Vec<VisitRef>,
    misread: Vec<VisitRef>,
    containers: usize,
    /// No device has read all of its valid numbers.
    pub(super) has_conflict: bool,
    /// Its number is the previous truck's, and comes from only one of several readers, which may be stuck.
    is_number_repeated: bool,
    /// The records that only their time links to the truck's numbers, or whose own number is unlike those.
    pub(super) doubtful: Vec<usize>,
}

/// Records that belong together, as indices. Empty after it was merged into another group.
type Group = Vec<usize>;

impl Truck {
    pub(super) fn unidentified(during: Interval) -> Self {
        Self {
            records: Vec::new(),
            during,
            seen_by: during.until,
            delivered: during,
            visits: Vec::new(),
            misread: Vec::new(),
            containers: 1,
            has_conflict: false,
            is_number_repeated: false,
            doubtful: Vec::new(),
        }
    }

    /// Whether it may have passed within an ordinary queue's wait of `at`, even if its devices' clocks are wrong.
    pub(super) fn is_near(&self, at: Interval) -> bool {
        self.during.gap_ms(at).min(self.delivered.gap_ms(at)) <= QUEUE_WAIT_MS
    }

    /// Returns the containers that a record of this truck is evidence for. Empty unless they are all known.
    pub(super) fn creditable_visits(&self) -> Vec<VisitRef> {
        match self.has_conflict || self.is_number_repeated || self.visits.len() < self.containers {
            true => Vec::new(),
            false => self.visits.clone(),
        }
    }

    /// Returns the visits that a suspicion about this truck counts for.
    pub(super) fn possible_visits(&self) -> Vec<VisitRef> {
        self.visits.iter().chain(&self.misread).cloned().collect()
    }

    /// Returns the records whose number no other device confirms. A device's second record may be of the next truck.
    pub(super) fn unconfirmed_records(&self, input: &LaneInput) -> impl Iterator<Item = usize> {
        self.records.iter().copied().filter(move |index| {
            let is_same_device = |other: &&usize| input.records[**other].device == input.records[*index].device;
            let count = self.records.iter().filter(is_same_device).count();
            count > 1 || count == self.records.len()
        })
    }
}

/// Returns the trucks that a number shows. All numbers from before `horizon` have arrived.
pub(super) fn form(input: &LaneInput, spans: &[Interval], horizon: Timestamp) -> Vec<Truck> {
    let records = &input.records;
    let window_ms = input.devices.iter().map(|device| device.window_ms).max().unwrap_or(0);
    let gap_ms = |one: usize, other: usize| spans[one].gap_ms(spans[other]);
    let has_plate = |one: usize, other: usize| records[one].same_plate.contains(&records[other].id);

    let mut groups = Vec::<Group>::new();
    for (index, record) in records.iter().enumerate() {
        let is_repeat = |earlier: &usize| {
            records[*earlier].device == record.device
                && (share_number(&records[*earlier], record) || has_plate(index, *earlier))
                && records[*earlier].stated.gap_ms(record.stated) <= 2 * window_ms
        };
        let is_linkable = || {
            !record.reads.is_empty()
                || !record.same_plate.is_empty()
                || (0..records.len()).any(|other| has_plate(other, index))
        };
        match groups.iter_mut().rfind(|group| group.iter().any(is_repeat)) {
            Some(group) => group.push(index),
            None if is_linkable() => groups.push(vec![index]),
            None => {}
        }
    }
    let mut merge = |reach_ms: u64, is_link: &dyn Fn(usize, usize) -> bool| {
        merge_closest(records, &mut groups, |one, other| {
            let gap_ms = gap_ms(one, other);
            (gap_ms <= reach_ms && (is_link(one, other) || is_link(other, one))).then_some(gap_ms)
        });
    };
    merge(PassTiming::MAX_MS, &|one, other| {
        // After a long wait, the later record may turn out to start a second pass.
        let is_settled = spans[one].hull(spans[other]).until.plus_millis(window_ms) <= horizon;
        share_number(&records[one], &records[other]) && (is_settled || gap_ms(one, other) <= 2 * window_ms)
    });
    merge(QUEUE_STEP_MS.max(2 * window_ms), &has_plate);
    merge(QUEUE_STEP_MS.max(window_ms), &|one, other| {
        is_misread_of(&records[one], &records[other])
    });
    groups.retain(|group| group.iter().any(|index| !records[*index].reads.is_empty()));

    let is_identified = |group: &&Group| {
        let mut reads = group.iter().flat_map(|index| &records[*index].reads);
        reads.any(|read| !read.is_misread)
    };
    let unidentified = Vec::from_iter(groups.iter().filter(|group| !is_identified(group)).flatten().copied());
    // Two numbers at one time, each from devices that lack the other, are two readings of one truck.
    merge_closest(records, &mut groups, |one, other| {
        let gap_ms = gap_ms(one, other);
        (gap_ms <= window_ms).then_some(gap_ms)
    });
    let to_truck = |group| describe(input, spans, group, &unidentified);
    groups.into_iter().map(to_truck).collect()
}

fn share_number(one: &LaneRecord, other: &LaneRecord) -> bool {
    let is_shared = |read: &Read| other.reads.iter().any(|theirs| theirs.visit.0 == read.visit.0);
    one.reads.iter().any(is_shared)
}

fn is_misread_of(one: &LaneRecord, other: &LaneRecord) -> bool {
    one.reads.iter().filter(|read| read.is_misread).any(|read| {
        let mut theirs = other.reads.iter();
        theirs.any(|right| edit_distance(&read.visit.1, &right.visit.1) <= MISREAD_CHARS_MAX)
    })
}

/// Merges the groups that no device saw both of, the closest pair first. `link` returns the distance of two records, if
/// they are linked.
fn merge_closest(records: &[LaneRecord], groups: &mut Vec<Group>, link: impl Fn(usize, usize) -> Option<u64>) {
    let share_device = |one: &Group, other: &Group| {
        one.iter().any(|index| {
            other
                .iter()
                .any(|theirs| records[*theirs].device == records[*index].device)
        })
    };
    let mut links = Vec::new();
    for (later, second) in groups.iter().enumerate() {
        for (earlier, first) in groups[..later].iter().enumerate() {
            if !share_device(first, second) {
                let pairs = first
                    .iter()
                    .flat_map(|one| second.iter().map(move |other| (*one, *other)));
                let distance = pairs.filter_map(|(one, other)| link(one, other)).min();
                links.extend(distance.map(|distance| (distance, earlier, later)));
            }
        }
    }
    links.sort_unstable();
    let mut merged_into = Vec::from_iter(0..groups.len());
    for (_, earlier, later) in links {
        let (kept, absorbed) = (merged_into[earlier], merged_into[later]);
        if !share_device(&groups[kept], &groups[absorbed]) {
            let moved = std::mem::take(&mut groups[absorbed]);
            groups[kept].extend(moved);
            for target in merged_into.iter_mut().filter(|target| **target == absorbed) {
                *target = kept;
            }
        }
    }
    groups.retain(|group| !group.is_empty());
}

/// Whether a record has the numbers of its device's previous one, as when a reader is stuck.
fn repeats_previous(records: &[LaneRecord], index: usize) -> bool {
    let record = &records[index];
    let previous = records[..index].iter().rfind(|other| other.device == record.device);
    !record.reads.is_empty() && previous.is_some_and(|previous| previous.reads == record.reads)
}

/// Whether all of a record's numbers are too far from `visits` to be misreads of them. Then the valid number may be the
/// wrong one.
fn reads_other_number(record: &LaneRecord, visits: &[VisitRef]) -> bool {
    let is_close = |read: &Read| {
        let mut numbers = visits.iter().map(|visit| &visit.1);
        numbers.any(|number| edit_distance(&read.visit.1, number) <= MISREAD_CHARS_MAX)
    };
    !record.reads.is_empty() && !record.reads.iter().any(is_close)
}

/// `unidentified` lists the records that no plate or similar number has linked to a valid one.
fn describe(input: &LaneInput, spans: &[Interval], mut group: Group, unidentified: &[usize]) -> Truck {
    let records = &input.records;
    group.sort_unstable();
    let reads_of = |index: &usize, is_misread: bool| {
        let reads = records[*index].reads.iter();
        reads
            .filter(move |read| read.is_misread == is_misread)
            .map(|read| read.visit.clone())
    };
    let collect = |indices: &[usize], is_misread: bool| {
        let mut visits = Vec::from_iter(indices.iter().flat_map(|index| reads_of(index, is_misread)));
        visits.sort_unstable();
        visits.dedup();
        visits
    };
    let (repeated, fresh): (Group, Group) = group.iter().partition(|index| repeats_previous(records, **index));
    // A repeated number yields to a new one.
    let naming = match collect(&fresh, false).is_empty() {
        true => &group,
        false => &fresh,
    };
    let (mut visits, misread) = (collect(naming, false), collect(&group, true));
    let has_read_all = |index: &usize| {
        let of_device = naming
            .iter()
            .filter(|other| records[**other].device == records[*index].device);
        collect(&Vec::from_iter(of_device.copied()), false) == visits
    };
    let has_conflict = !naming.iter().any(has_read_all);

    let readers = input.devices.iter().filter(|device| device.sees_trucks).count();
    let is_number_repeated = readers > 1
        && fresh.is_empty()
        && group
            .iter()
            .all(|index| records[*index].device == records[group[0]].device);

    let mut doubtful = repeated;
    doubtful.retain(|index| reads_of(index, false).any(|visit| !visits.contains(&visit)));
    doubtful.extend(
        group
            .iter()
            .filter(|index| unidentified.contains(index) && !visits.is_empty()),
    );
    let containers = naming
        .iter()
        .map(|index| usize::from(records[*index].content.containers));
    let containers = containers.max().unwrap_or(1).max(1);
    if visits.len() < containers {
        visits.extend(misread.iter().cloned());
    } else {
        doubtful.extend(
            group
                .iter()
                .filter(|index| reads_other_number(&records[**index], &visits)),
        );
    }
    let times = group.iter().map(|index| spans[*index]);
    Truck {
        during: times.clone().fold(spans[group[0]], Interval::hull),
        seen_by: times.map(|span| span.until).min().unwrap_or(Timestamp::ZERO),
        delivered: Interval::instant(records[group[0]].received_at),
        records: group,
        visits,
        misread,
        containers,
        has_conflict,
        is_number_repeated,
        doubtful,
    }
}
