//! The open inspections, indexed by number, container and last change.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use portcullis_domain::codec::{Canonical, CodecError, Reader};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{CommandNo, InspectionNo};
use portcullis_domain::inspection::Inspection;

use super::idempotency::IdempotencyKey;

/// All open inspections. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Cases {
    by_number: OrdMap<InspectionNo, Case>,
    by_equipment: OrdMap<EquipmentId, InspectionNo>,
    /// Index by last change. Omits inspections that never changed, because `by_number` already has them in that order:
    /// an inspection's number is the number of the command that announced it.
    changed: OrdSet<(CommandNo, InspectionNo)>,
}

/// An open inspection.
#[derive(Debug, Clone, PartialEq)]
struct Case {
    inspection: Arc<Inspection>,
    announced_by: AnnouncingRequests,
}

/// The sorted keys of the requests that announced an inspection, almost always just one. Their responses are retained
/// while the inspection is open.
#[derive(Debug, Clone, PartialEq, Default)]
enum AnnouncingRequests {
    #[default]
    None,
    One(IdempotencyKey),
    Many(OrdSet<IdempotencyKey>),
}

impl AnnouncingRequests {
    fn insert(&mut self, request: IdempotencyKey) {
        match self {
            Self::None => *self = Self::One(request),
            Self::One(first) if *first == request => {}
            Self::One(first) => *self = Self::Many([*first, request].into_iter().collect()),
            // A set keeps insertion cheap even if a client sends a request every second for a day.
            Self::Many(requests) => drop(requests.insert(request)),
        }
    }

    fn into_vec(self) -> Vec<IdempotencyKey> {
        match self {
            Self::None => Vec::new(),
            Self::One(request) => vec![request],
            Self::Many(requests) => requests.into_iter().collect(),
        }
    }
}

fn has_changed(inspection: &Inspection) -> bool {
    inspection.version.0 != inspection.no.0
}

impl Cases {
    pub(super) fn len(&self) -> usize {
        self.by_number.len()
    }

    pub(super) fn get(&self, no: InspectionNo) -> Option<&Arc<Inspection>> {
        self.by_number.get(&no).map(|case| &case.inspection)
    }

    pub(super) fn get_by_equipment(&self, equipment: &EquipmentId) -> Option<&Arc<Inspection>> {
        self.get(*self.by_equipment.get(equipment)?)
    }

    /// Iterates over the inspections numbered `first` or higher.
    pub(super) fn iter_from(&self, first: InspectionNo) -> impl Iterator<Item = &Arc<Inspection>> {
        self.by_number.range(first..).map(|(_, case)| &case.inspection)
    }

    /// Iterates over the inspections last changed after command `cursor`, in command order.
    pub(super) fn changed_since(&self, cursor: CommandNo) -> impl Iterator<Item = &Arc<Inspection>> {
        let first_no = cursor.0.saturating_add(1);
        let mut changed = self
            .changed
            .range((CommandNo(first_no), InspectionNo(0))..)
            .filter_map(|(_, no)| self.get(*no))
            .peekable();
        let mut announced = self
            .iter_from(InspectionNo(first_no))
            .filter(|inspection| !has_changed(inspection))
            .peekable();
        std::iter::from_fn(move || match (changed.peek(), announced.peek()) {
            (Some(next_changed), Some(next_announced)) if next_changed.version > next_announced.version => {
                announced.next()
            }
            (None, _) => announced.next(),
            _ => changed.next(),
        })
    }

    pub(super) fn open(&mut self, inspection: Inspection) {
        let no = inspection.no;
        self.by_equipment.insert(inspection.equipment.clone(), no);
        if has_changed(&inspection) {
            self.changed.insert((inspection.version, no));
        }
        let case = Case {
            inspection: Arc::new(inspection),
            announced_by: AnnouncingRequests::None,
        };
        self.by_number.insert(no, case);
    }

    /// Applies `change` to an inspection. The closure must set the inspection's version to the current command number.
    pub(super) fn update(&mut self, no: InspectionNo, change: impl FnOnce(&mut Inspection)) {
        let Some(case) = self.by_number.get_mut(&no) else {
            return;
        };
        let inspection = Arc::make_mut(&mut case.inspection);
        if has_changed(inspection) {
            self.changed.remove(&(inspection.version, no));
        }
        change(inspection);
        if has_changed(inspection) {
            self.changed.insert((inspection.version, no));
        }
    }

    /// Removes an inspection and returns the sorted keys of the requests that announced it.
    pub(super) fn close(&mut self, no: InspectionNo) -> Option<Vec<IdempotencyKey>> {
        let Case {
            inspection,
            announced_by,
        } = self.by_number.remove(&no)?;
        self.changed.remove(&(inspection.version, no));
        self.by_equipment.remove(&inspection.equipment);
        Some(announced_by.into_vec())
    }

    /// Records a request that announced the inspection. Returns false if the inspection is not open.
    pub(super) fn record_announcing_request(&mut self, no: InspectionNo, request: IdempotencyKey) -> bool {
        let Some(case) = self.by_number.get_mut(&no) else {
            return false;
        };
        case.announced_by.insert(request);
        true
    }
}

/// Encodes the fields that [`Inspection`]'s own encoding omits, one field at a time. Each `put_*` method writes an
/// (inspection number, value) pair for every non-default value, and the matching `take_*` method reads the pairs back.
impl Cases {
    pub(super) fn put_declarations(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.declarations);
    }

    pub(super) fn take_declarations(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.declarations)
    }

    pub(super) fn put_ruling_states(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.attention);
    }

    pub(super) fn take_ruling_states(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.attention)
    }

    pub(super) fn put_rescans(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.second_look);
    }

    pub(super) fn take_rescans(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.second_look)
    }

    pub(super) fn put_targeting(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.targeting);
    }

    pub(super) fn take_targeting(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.targeting)
    }

    pub(super) fn put_rollout(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.rollout);
    }

    pub(super) fn take_rollout(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.rollout)
    }

    pub(super) fn put_visits(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.visit);
    }

    pub(super) fn take_visits(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.visit)
    }

    pub(super) fn put_scans(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.scans);
    }

    pub(super) fn take_scans(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.scans)
    }

    pub(super) fn put_reports(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.reports);
    }

    pub(super) fn take_reports(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.reports)
    }

    pub(super) fn put_image_reviews(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.image_reviews);
    }

    pub(super) fn take_image_reviews(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.image_reviews)
    }

    pub(super) fn put_lane_work(&self, out: &mut Vec<u8>) {
        self.put_extra_field(out, |case| &case.visit.lane_work);
    }

    pub(super) fn take_lane_work(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        self.take_extra_field(from, |case| &mut case.visit.lane_work)
    }

    fn put_extra_field<T: Canonical + Default + PartialEq>(&self, out: &mut Vec<u8>, field: fn(&Inspection) -> &T) {
        let non_default: Vec<_> = self
            .iter_from(InspectionNo(0))
            .filter(|case| *field(case) != T::default())
            .collect();
        portcullis_domain::codec::put_len(non_default.len(), out);
        for case in non_default {
            case.no.put(out);
            field(case).put(out);
        }
    }

    fn take_extra_field<T: Canonical>(
        &mut self,
        from: &mut Reader<'_>,
        field: fn(&mut Inspection) -> &mut T,
    ) -> Result<(), CodecError> {
        for (no, value) in Vec::<(InspectionNo, T)>::take(from)? {
            let Some(case) = self.by_number.get_mut(&no) else {
                return Err(CodecError::Invalid {
                    what: "part of an inspection",
                    why: format!("{no} is not open"),
                });
            };
            *field(Arc::make_mut(&mut case.inspection)) = value;
        }
        Ok(())
    }
}

/// Encoded as a map from number to inspection. The announcing requests are rebuilt from the cached responses.
impl Canonical for Cases {
    fn put(&self, out: &mut Vec<u8>) {
        portcullis_domain::codec::put_len(self.len(), out);
        for (no, case) in &self.by_number {
            no.put(out);
            case.inspection.put(out);
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let mut cases = Self::default();
        let inspections: OrdMap<InspectionNo, Arc<Inspection>> = Canonical::take(from)?;
        for (no, inspection) in inspections {
            if no != inspection.no {
                return Err(CodecError::Invalid {
                    what: "open inspection",
                    why: format!("{} stands under the number {no}", inspection.no),
                });
            }
            // `mutant!` marks a deliberate bug that runs only in mutation tests.
            mutant!(OpenNotRebuilt, {
                let announced_by = AnnouncingRequests::None;
                let case = Case {
                    inspection,
                    announced_by,
                };
                cases.by_number.insert(no, case);
                continue;
            });
            cases.open(Arc::unwrap_or_clone(inspection));
        }
        Ok(cases)
    }
}
