//! Matches two sequences in order, as an edit distance does, and keeps every matching that is nearly the best.

use std::collections::BTreeMap;

/// A matching with at most this many faults more than the best one may be the true one.
pub(super) const SLACK: u32 = 1;

/// Whether the partner of a truck or record may lie outside the input. Lacking it there is no fault.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Ends {
    pub(super) may_precede: bool,
    pub(super) may_follow: bool,
}

/// For each possibility, the fewest faults of a matching that has it. Trucks and records are indices.
#[derive(Debug)]
pub(super) struct Matching {
    truck_ends: Vec<Ends>,
    record_ends: Vec<Ends>,
    /// The faults of the best matching.
    pub(super) least: u32,
    lost: Vec<u32>,
    extra: Vec<u32>,
    /// Keyed by truck and record.
    pairs: BTreeMap<(usize, usize), u32>,
}

/// One step of a matching: a pair, a truck without a record, or a record without a truck.
#[derive(Clone, Copy)]
struct Step {
    /// Cells of the table of trucks by records.
    from: usize,
    to: usize,
    faults: u32,
    truck: Option<usize>,
    record: Option<usize>,
}

impl Matching {
    /// Call [`Self::add_order`] at least once before reading a result.
    pub(super) fn new(truck_ends: Vec<Ends>, record_ends: Vec<Ends>) -> Self {
        Self {
            least: u32::MAX,
            lost: vec![u32::MAX; truck_ends.len()],
            extra: vec![u32::MAX; record_ends.len()],
            pairs: BTreeMap::new(),
            truck_ends,
            record_ends,
        }
    }

    /// Adds the matchings in which trucks and records come in these orders. `fits` takes a truck and a record.
    pub(super) fn add_order(&mut self, trucks: &[usize], records: &[usize], fits: impl Fn(usize, usize) -> bool) {
        let steps = self.steps(trucks, records, fits);
        let cells = (trucks.len() + 1) * (records.len() + 1);
        let (mut before, mut after) = (vec![u32::MAX; cells], vec![u32::MAX; cells]);
        (before[0], after[cells - 1]) = (0, 0);
        for step in &steps {
            before[step.to] = before[step.to].min(before[step.from] + step.faults);
        }
        for step in steps.iter().rev() {
            after[step.from] = after[step.from].min(after[step.to] + step.faults);
        }
        self.least = self.least.min(after[0]);
        for step in steps {
            let known = match (step.truck, step.record) {
                (Some(truck), Some(record)) => self.pairs.entry((truck, record)).or_insert(u32::MAX),
                (Some(truck), None) => &mut self.lost[truck],
                (None, Some(record)) => &mut self.extra[record],
                (None, None) => continue,
            };
            *known = (*known).min(before[step.from] + step.faults + after[step.to]);
        }
    }

    /// Returns all steps, ordered by the cell that they leave.
    fn steps(&self, trucks: &[usize], records: &[usize], fits: impl Fn(usize, usize) -> bool) -> Vec<Step> {
        let fault = |ends: Ends, passed: usize, all: usize| {
            u32::from(!((passed == 0 && ends.may_precede) || (passed == all && ends.may_follow)))
        };
        let (mut steps, row) = (Vec::new(), records.len() + 1);
        for truck_count in 0..=trucks.len() {
            for record_count in 0..=records.len() {
                let (truck, record) = (trucks.get(truck_count).copied(), records.get(record_count).copied());
                let from = truck_count * row + record_count;
                let mut add = |to, faults, truck, record| {
                    steps.push(Step {
                        from,
                        to,
                        faults,
                        truck,
                        record,
                    });
                };
                if let Some(index) = truck {
                    let faults = fault(self.truck_ends[index], record_count, records.len());
                    add(from + row, faults, truck, None);
                }
                if let Some(index) = record {
                    let faults = fault(self.record_ends[index], truck_count, trucks.len());
                    add(from + 1, faults, None, record);
                }
                if truck.zip(record).is_some_and(|(truck, record)| fits(truck, record)) {
                    add(from + row + 1, 0, truck, record);
                }
            }
        }
        steps
    }

    fn is_within(&self, faults: u32, slack: u32) -> bool {
        faults <= self.least + slack
    }

    /// Returns each truck and record that a matching within `slack` pairs.
    pub(super) fn pairs_within(&self, slack: u32) -> impl Iterator<Item = (usize, usize)> {
        let pairs = self.pairs.iter();
        pairs.filter_map(move |(pair, faults)| self.is_within(*faults, slack).then_some(*pair))
    }

    pub(super) fn records_of(&self, truck: usize, slack: u32) -> impl Iterator<Item = usize> {
        let pairs = self.pairs.range((truck, 0)..=(truck, usize::MAX));
        pairs.filter_map(move |(pair, faults)| self.is_within(*faults, slack).then_some(pair.1))
    }

    pub(super) fn may_be_lost(&self, truck: usize, slack: u32) -> bool {
        self.is_within(self.lost[truck], slack)
    }

    pub(super) fn may_be_extra(&self, record: usize, slack: u32) -> bool {
        self.is_within(self.extra[record], slack)
    }
}
