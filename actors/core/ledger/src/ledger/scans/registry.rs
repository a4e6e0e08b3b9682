//! The registry of installed scanners, and an index of recent scans used to deduplicate submissions and detect copied
//! images.

use imbl::{OrdMap, Vector};
use portcullis_domain::codec::{Canonical, CodecError, Reader, canonical};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{
    CONTAINERS_MAX, Fingerprint, ImageSketch, Scan, ScannerSpec, is_same_image, joined_placeholder_number,
};

use super::backgrounds::PortalBackgrounds;
use super::lanes::{Installation, LaneCheck};
use super::traffic::Traffic;
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

const SCANNERS_MAX: usize = 1000;
/// The capacity of the scan index, at about 300 bytes per slot. The oldest slots are evicted first.
const SLOTS_MAX: usize = 100_000;
/// Only the latest images keep their sketch, at about 700 bytes each. Older ones are matched by their fingerprint.
const SKETCHES_MAX: usize = 20_000;
/// Sentinel revision for a record whose files were lost, so that a resubmission is not treated as a duplicate.
pub(super) const LOST_REVISION: Digest = Digest([0; 32]);
const HOUR_MS: u64 = 3600 * 1000;
/// Hourly counts are kept for 400 days.
const COUNT_RETENTION_HOURS: u64 = 400 * 24;

/// A registered scanner and its delivery statistics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scanner {
    /// The scanner's configuration.
    pub spec: ScannerSpec,
    /// The registration time.
    pub since: Timestamp,
    /// When the latest new scan was recorded.
    pub last_recorded: Option<Timestamp>,
    /// The value of `last_recorded` when the cluster was last restored from a backup.
    pub restored_until: Option<Timestamp>,
    /// The modalities seen in this scanner's scans.
    pub modalities: Vec<Modality>,
    /// Scan counts by capture time, in hours since 1970.
    hourly_counts: OrdMap<u64, u32>,
    /// None before cluster version 6.
    pub(super) installation: Option<Installation>,
}

canonical!(struct Scanner { spec, since, last_recorded, restored_until, modalities, hourly_counts } besides { installation });

/// A period of whole hours in which a scanner captured nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Downtime {
    /// The start of the period.
    pub from: Timestamp,
    /// The end of the period.
    pub until: Timestamp,
}

impl Scanner {
    /// Whether the scanner's inactivity limit (`spec.quiet_ms`) has passed since its last delivery or its lane's last
    /// reopening, whichever is later.
    pub fn is_inactive(&self, now: Timestamp) -> bool {
        let reopened_at = self
            .installation
            .as_ref()
            .and_then(|installation| installation.reopened_at);
        let since = self.last_recorded.max(reopened_at).unwrap_or(self.since);
        self.spec.quiet_ms > 0 && now.millis_since(since) > self.spec.quiet_ms
    }

    /// Returns the number of scans captured in the hours that overlap the period.
    pub fn scan_count(&self, from: Timestamp, until: Timestamp) -> u64 {
        let hours = from.0 / HOUR_MS..until.0.max(from.0).div_ceil(HOUR_MS);
        self.hourly_counts
            .range(hours)
            .map(|(_, count)| u64::from(*count))
            .sum()
    }

    /// Returns the gaps that last at least the inactivity limit, clipped to the period. Gaps are based on capture time,
    /// so they disappear when a gateway catches up.
    pub fn downtime(&self, from: Timestamp, until: Timestamp, now: Timestamp) -> Vec<Downtime> {
        let current_hour = now.0 / HOUR_MS;
        let mut idle_since = self
            .since
            .0
            .div_ceil(HOUR_MS)
            .max(current_hour.saturating_sub(COUNT_RETENTION_HOURS));
        let mut gaps = Vec::new();
        for active_hour in self
            .hourly_counts
            .keys()
            .map(|hour| current_hour.min(*hour))
            .chain([current_hour])
        {
            let (start, end) = (idle_since * HOUR_MS, active_hour * HOUR_MS);
            let (clipped_start, clipped_end) = (start.max(from.0), end.min(until.0));
            if self.spec.quiet_ms > 0 && end.saturating_sub(start) >= self.spec.quiet_ms && clipped_start < clipped_end
            {
                let (from, until) = (Timestamp(clipped_start), Timestamp(clipped_end));
                gaps.push(Downtime { from, until });
            }
            idle_since = idle_since.max(active_hour + 1);
        }
        gaps
    }
}

/// An index entry that maps one container of a scan to its visit.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Slot {
    pub(super) inspection: InspectionNo,
    pub(super) equipment: EquipmentId,
    pub(super) revision: Digest,
    /// The most severe verdict across all revisions.
    pub(super) tier: Tier,
    fingerprint: Option<Fingerprint>,
    /// None before cluster version 7.
    sketch: Option<ImageSketch>,
}

canonical!(struct Slot { inspection, equipment, revision, tier, fingerprint } besides { sketch });

impl Slot {
    /// Whether this slot has the same revision or image as `scan`.
    pub(super) fn matches_scan(&self, scan: &Scan) -> bool {
        self.revision == scan.revision || (self.fingerprint.is_some() && self.fingerprint == scan.fingerprint)
    }
}

/// The scanners, scan index and lane traffic. Empty before cluster version 5. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Registry {
    pub(super) scanners: OrdMap<DeviceId, Scanner>,
    /// Keyed by scan id and the container number that the scan names.
    slots: OrdMap<(Digest, EquipmentId), Slot>,
    /// The keys of `slots`, in eviction order.
    oldest_first: Vector<(Digest, EquipmentId)>,
    /// The keys of the slots that got a sketch, in the order in which they lose it.
    sketched: Vector<(Digest, EquipmentId)>,
    /// Empty before cluster version 6.
    pub(in crate::ledger) traffic: Traffic,
    pub(in crate::ledger) backgrounds: PortalBackgrounds,
    /// None between commands.
    pub(super) lane_check: Option<LaneCheck>,
    /// A called-up pass that reused readings. None between commands.
    pub(super) pass_to_abort: Option<(InspectionNo, LaneId)>,
}

canonical!(struct Registry { scanners, slots, oldest_first } besides {
    sketched, traffic, backgrounds, lane_check, pass_to_abort
});

impl Registry {
    pub(in crate::ledger) fn slot_count(&self) -> usize {
        self.slots.len()
    }

    /// Appends the sketches to a snapshot, after the slots.
    pub(in crate::ledger) fn put_sketches(&self, out: &mut Vec<u8>) {
        let sketch_of = |key: &(Digest, EquipmentId)| self.slots.get(key).and_then(|slot| slot.sketch.clone());
        Vec::from_iter(self.sketched.iter().map(|key| (key.clone(), sketch_of(key)))).put(out);
    }

    pub(in crate::ledger) fn take_sketches(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        let entries: Vec<((Digest, EquipmentId), Option<ImageSketch>)> = Canonical::take(from)?;
        for (key, sketch) in entries {
            if let Some(slot) = self.slots.get_mut(&key) {
                slot.sketch = sketch;
            }
            self.sketched.push_back(key);
        }
        Ok(())
    }

    pub(super) fn slot(&self, id: Digest, scanned_number: &EquipmentId) -> Option<&Slot> {
        self.slots.get(&(id, scanned_number.clone()))
    }

    pub(super) fn slots_of(&self, id: Digest) -> impl Iterator<Item = (&EquipmentId, &Slot)> {
        let min_id = EquipmentId::new("0").expect("a digit is an id");
        let entries = self.slots.range((id, min_id)..);
        entries
            .take_while(move |((scan_id, _), _)| *scan_id == id)
            .map(|((_, scanned_number), slot)| (scanned_number, slot))
    }

    /// Returns the slots of a record without a container number that its lane has matched (joined) to containers.
    pub(super) fn joined_slots(&self, id: Digest) -> impl Iterator<Item = &Slot> {
        (0..CONTAINERS_MAX as u8).filter_map(move |position| self.slot(id, &joined_placeholder_number(id, position)))
    }

    /// Whether this revision is recorded with this inspection.
    pub(super) fn has_revision(&self, scan: &Scan, no: InspectionNo) -> bool {
        let slot = self.slot(scan.id, &scan.named);
        slot.is_some_and(|slot| (slot.revision, slot.inspection) == (scan.revision, no))
    }

    /// Whether this revision's image is recorded with this inspection.
    pub(in crate::ledger) fn has_image(&self, scan: &Scan, no: InspectionNo) -> bool {
        self.slots_of(scan.id)
            .any(|(_, slot)| slot.inspection == no && slot.matches_scan(scan))
    }

    /// Returns the visits, open or ended, that a scan is attached to.
    pub(in crate::ledger) fn visits_of(&self, id: Digest) -> Vec<(InspectionNo, EquipmentId)> {
        Vec::from_iter(
            self.slots_of(id)
                .map(|(_, slot)| (slot.inspection, slot.equipment.clone())),
        )
    }

    /// Returns the first other inspection that has the same image under a different record. A record once indexed as an
    /// original is never reported as a copy.
    pub(super) fn find_original(&self, scan: &Scan, no: InspectionNo) -> Option<InspectionNo> {
        let image = scan.image_identity()?;
        let is_same = |slot: &Slot| match (slot.fingerprint.as_ref(), slot.sketch.as_ref()) {
            (None, _) => false,
            // Most slots have lost their sketch. Among so many, an empty container would match loosely by chance.
            (Some(other), None) if image.1.is_some() => other.matches_closely(image.0),
            (Some(other), sketch) => is_same_image((other, sketch), image),
        };
        let mut matching: Vec<_> = self.slots.iter().filter(|(_, slot)| is_same(slot)).collect();
        // Only originals are indexed with a fingerprint. A match with this record or this inspection therefore means
        // that `scan` is itself an original.
        if matching
            .iter()
            .any(|((id, _), slot)| *id == scan.id || slot.inspection == no)
        {
            matching.clear();
        }
        matching.into_iter().map(|(_, slot)| slot.inspection).min()
    }

    /// Returns the visit of another container for which a portal streamed the same counts.
    pub(super) fn find_original_counts(&self, scan: &Scan) -> Option<InspectionNo> {
        let (number, slot) = self.slots_of(scan.copy_clues.counts?).next()?;
        (*number != scan.named).then_some(slot.inspection)
    }

    /// Indexes the original parts of a live pass. Counts only match exactly, so their digest serves as a record's id.
    pub(super) fn index_live_pass(&mut self, scan: &Scan, no: InspectionNo, tier: Tier) {
        if scan.fingerprint.is_some() && !scan.copy_clues.image_is_copied {
            self.index_scan(scan, (no, &scan.named), tier, false);
        }
        if let Some(id) = scan.copy_clues.counts.filter(|_| !scan.copy_clues.counts_are_copied) {
            let counts = Scan {
                id,
                fingerprint: None,
                ..scan.clone()
            };
            self.index_scan(&counts, (no, &scan.named), tier, false);
        }
    }

    pub(super) fn upsert_scanner(&mut self, spec: ScannerSpec, at: Timestamp) {
        let scanner = self.scanners.entry(spec.id.clone()).or_insert_with(|| Scanner {
            spec: spec.clone(),
            since: at,
            last_recorded: None,
            restored_until: None,
            modalities: Vec::new(),
            hourly_counts: OrdMap::new(),
            installation: None,
        });
        scanner.spec = spec;
    }

    pub(in crate::ledger) fn record_restore(&mut self) {
        for (id, scanner) in self.scanners.clone() {
            let restored_until = scanner.last_recorded;
            self.scanners.insert(
                id,
                Scanner {
                    restored_until,
                    ..scanner
                },
            );
        }
    }

    pub(super) fn remove_scanner(&mut self, id: &DeviceId) {
        self.scanners.remove(id);
        self.backgrounds.remove_scanner(id);
    }

    /// Updates the scanner's last delivery time for a new record. After a restore, the gateway resubmits everything
    /// that it delivered after this time.
    pub(super) fn record_delivery(&mut self, scan: &Scan, at: Timestamp) {
        if self.slots_of(scan.id).next().is_none()
            && let Some(scanner) = scan.origin.scanner().and_then(|id| self.scanners.get_mut(id))
        {
            scanner.last_recorded = Some(at);
            scanner.update_fault(scan);
            self.backgrounds.record(scan, at);
        }
    }

    /// Updates the scanner's statistics. A scan counts once, however many containers and revisions it has.
    pub(super) fn update_statistics(&mut self, scan: &Scan, evidence: &[Evidence], at: Timestamp) {
        let is_new = self.slots_of(scan.id).next().is_none();
        let Some(scanner) = scan.origin.scanner().and_then(|id| self.scanners.get_mut(id)) else {
            return;
        };
        scanner.modalities.extend(evidence.iter().map(|item| item.modality));
        scanner.modalities.sort_unstable();
        scanner.modalities.dedup();
        if is_new {
            *scanner
                .hourly_counts
                .entry(scan.captured_at.min(at).0 / HOUR_MS)
                .or_default() += 1;
            while let Some(&(oldest, _)) = scanner.hourly_counts.get_min()
                && oldest + COUNT_RETENTION_HOURS < at.0 / HOUR_MS
            {
                scanner.hourly_counts.remove(&oldest);
            }
        }
    }

    pub(super) fn index_scan(
        &mut self,
        scan: &Scan,
        (inspection, equipment): (InspectionNo, &EquipmentId),
        tier: Tier,
        is_copy: bool,
    ) {
        let key = (scan.id, scan.named.clone());
        let fingerprint = scan.fingerprint.filter(|_| !is_copy);
        let sketch = scan.copy_clues.sketch.clone().filter(|_| fingerprint.is_some());
        if sketch.is_some() && self.slots.get(&key).is_none_or(|known| known.sketch.is_none()) {
            self.sketched.push_back(key.clone());
        }
        let slot = Slot {
            inspection,
            equipment: equipment.clone(),
            revision: scan.revision,
            tier: self.slots.get(&key).map_or(tier, |known| known.tier.max(tier)),
            fingerprint,
            sketch,
        };
        if self.slots.insert(key.clone(), slot).is_none() {
            self.oldest_first.push_back(key);
        }
        while self.oldest_first.len() > SLOTS_MAX
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.slots.remove(&oldest);
        }
        if self.sketched.len() > SKETCHES_MAX
            && let Some(oldest) = self.sketched.pop_front()
            && let Some(slot) = self.slots.get_mut(&oldest)
        {
            slot.sketch = None;
        }
    }

    /// Marks a newly inserted scan's files as lost, so that it can be resubmitted.
    pub(super) fn mark_lost(&mut self, scan: &Scan) {
        if let Some(slot) = self.slots.get_mut(&(scan.id, scan.named.clone())) {
            slot.revision = LOST_REVISION;
        }
    }

    pub(in crate::ledger) fn detach(&mut self, id: Digest, no: InspectionNo) {
        let attached = self.slots_of(id).filter(|(_, slot)| slot.inspection == no);
        for scanned_number in Vec::from_iter(attached.map(|(scanned_number, _)| scanned_number.clone())) {
            self.slots.remove(&(id, scanned_number));
        }
    }
}

impl Ledger {
    /// Whether a scan with this capture time may have been evicted from the index, and so be found only in the log.
    pub fn may_have_evicted_scan(&self, captured_at: Timestamp) -> bool {
        self.scans.oldest_first.len() >= SLOTS_MAX && captured_at.plus_millis(HOUR_MS) < self.now()
    }

    /// Returns the registered scanners, sorted by name.
    pub fn scanners(&self) -> impl Iterator<Item = &Scanner> {
        self.scans.scanners.values()
    }

    /// Returns the scanner with this id, if registered.
    pub fn scanner(&self, id: &DeviceId) -> Option<&Scanner> {
        self.scans.scanners.get(id)
    }

    /// Returns the scanner with this id.
    ///
    /// # Errors
    /// Fails if no such scanner is registered.
    pub fn require_scanner(&self, id: &DeviceId) -> Result<&Scanner, Refusal> {
        self.scanner(id).ok_or_else(|| {
            let detail = detail!("scanner-unknown", scanner = id);
            Refusal::typed(RefusalReason::UnknownScanner, "scanner", detail)
        })
    }

    pub(super) fn define_scanner(&self, spec: ScannerSpec) -> Result<Decision, Refusal> {
        let existing = self.scanner(&spec.id);
        if existing.is_some_and(|existing| existing.spec == spec) {
            return Decision::no_change(Answer::Done);
        }
        self.check_scanner(&spec, existing.and_then(Scanner::lane))?;
        Decision::event(Event::ScannerDefined { spec })
    }

    /// Checks that the registry and `lane`, if given, can accept a new or changed scanner.
    pub(super) fn check_scanner(&self, spec: &ScannerSpec, lane: Option<LaneId>) -> Result<(), Refusal> {
        if self.scanner(&spec.id).is_none() && self.scans.scanners.len() >= SCANNERS_MAX {
            let detail = detail!("scanners-limit", max = SCANNERS_MAX);
            return refuse(RefusalReason::TooMany, "scanner", detail);
        }
        lane.map_or(Ok(()), |lane| self.check_lane_accepts_scanner(lane, spec))
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::codec::{from_bytes, to_bytes};
    use portcullis_domain::id::PassNo;
    use portcullis_domain::scan::SketchRow;

    use super::*;

    #[test]
    fn an_image_that_has_lost_its_sketch_needs_a_close_match() {
        let (mut registry, container) = (Registry::default(), EquipmentId::new("MSKU1234565").unwrap());
        let scan_of = |no: InspectionNo, differing_bytes: usize| {
            let bytes = std::array::from_fn(|at| if at < differing_bytes { 0xff } else { 0 });
            Scan::of_live_pass(LaneId(1), (no, PassNo(1)), container.clone(), Some(Fingerprint(bytes)))
        };
        let (old, new) = (InspectionNo(1), InspectionNo(2));
        registry.index_scan(&scan_of(old, 0), (old, &container), Tier::Release, false);
        let row = SketchRow {
            positive: 1,
            textured: u32::MAX,
            faint: u32::MAX,
        };
        for (differing_bytes, has_sketch, is_copy) in [(12, true, true), (15, true, false), (15, false, true)] {
            let mut scan = scan_of(new, differing_bytes);
            scan.copy_clues.sketch = ImageSketch::new(vec![vec![row; 4]]).filter(|_| has_sketch);
            assert_eq!(registry.find_original(&scan, new), is_copy.then_some(old));
        }
    }

    #[test]
    fn only_the_latest_sketches_are_kept_and_a_snapshot_restores_them() {
        let row = SketchRow {
            positive: 1,
            textured: u32::MAX,
            faint: u32::MAX,
        };
        let sketch = ImageSketch::new(vec![vec![row; 4]]);
        let (mut registry, container) = (Registry::default(), EquipmentId::new("MSKU1234565").unwrap());
        let mut index = |number: usize| {
            let (no, fingerprint) = (InspectionNo(number as u64), Some(Fingerprint([0; 64])));
            let mut scan = Scan::of_live_pass(LaneId(1), (no, PassNo(1)), container.clone(), fingerprint);
            scan.copy_clues.sketch = sketch.clone();
            registry.index_scan(&scan, (no, &container), Tier::Release, false);
        };
        // The last image is indexed twice, as after a new revision.
        (0..=SKETCHES_MAX).chain([SKETCHES_MAX]).for_each(&mut index);
        let without_sketch = registry.slots.values().filter(|slot| slot.sketch.is_none());
        assert_eq!(
            Vec::from_iter(without_sketch.map(|slot| slot.inspection)),
            [InspectionNo(0)]
        );

        let (mut restored, mut sketches) = (from_bytes::<Registry>(&to_bytes(&registry)).unwrap(), Vec::new());
        registry.put_sketches(&mut sketches);
        restored.take_sketches(&mut Reader::new(&sketches)).unwrap();
        assert!(restored == registry);
    }
}
