//! The evidence that counts once later scans complete a conclusion.

use crate::base::id::PassNo;
use crate::screening::inspection::Inspection;
use crate::screening::scans::RecordedScan;

impl Inspection {
    /// Returns indices into `self.evidence`: the evidence that the conclusion used, plus the evidence of the later
    /// scans that `is_eligible` accepts. A rescan replaces all earlier measurements.
    pub fn completed_evidence_set(&self, is_eligible: impl Fn(&RecordedScan) -> bool) -> Vec<u32> {
        let mut set = Vec::from_iter(self.conclusion.iter().flat_map(|item| &item.evidence).copied());
        if self.has_open_gaps() && !self.has_rescan_order() {
            return self.evidence_filling_gaps(set, is_eligible);
        }
        // Pass 0 holds the manifest's evidence, which a rescan does not replace.
        set.retain(|index| !self.has_rescan_order() || self.evidence[*index as usize].pass == PassNo(0));
        let is_intact = |index: &u32| !self.is_defective_image(self.evidence[*index as usize].evidence.digest);
        set.retain(is_intact);
        let mut set = self.supplement_evidence_set(
            set,
            self.scans
                .iter()
                .filter(|item| self.flaw_of(item).is_none() && is_eligible(item)),
        );
        set.retain(is_intact);
        set
    }

    /// Returns the sound evidence recorded since the conclusion, plus the `concluded` evidence of the other sensors.
    /// New evidence takes precedence, because the first pass may have expired in the meantime.
    fn evidence_filling_gaps(&self, mut concluded: Vec<u32>, is_eligible: impl Fn(&RecordedScan) -> bool) -> Vec<u32> {
        let later = self
            .usable_scans()
            .filter(|item| self.is_after_conclusion(item) && is_eligible(item));
        let mut set = self.supplement_evidence_set(Vec::new(), later);
        set.retain(|index| !self.is_faulty_evidence(*index));
        let modality = |index: &u32| self.evidence[*index as usize].evidence.modality;
        let replaced = Vec::from_iter(set.iter().map(modality).chain(self.required_gaps()));
        concluded.retain(|index| !replaced.contains(&modality(index)));
        set.extend(concluded);
        set.sort_unstable();
        set
    }

    /// Whether `scan` was recorded after the conclusion.
    pub fn is_after_conclusion(&self, scan: &RecordedScan) -> bool {
        self.conclusion
            .as_ref()
            .is_some_and(|conclusion| scan.entry > conclusion.entry)
    }
}
