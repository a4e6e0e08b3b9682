//! Live passes up to cluster version 6, which had a command of their own and no fingerprint.

use std::sync::Arc;

use crate::base::id::{InspectionNo, LaneId, PassNo};
use crate::base::refusal::Refusal;
use crate::base::version::Rule;
use crate::ledger::{Decision, Ledger};
use crate::screening::live_pass::PassFingerprints;
use crate::sensing::evidence::Evidence;
use crate::sensing::lane::Lane;
use crate::sensing::scan::{Analysis, Scan};

impl Ledger {
    /// Decides `RecordEvidence`. From version 7 it counts as a pass without a fingerprint, because a refusal would
    /// abort the passes that end during the upgrade.
    pub(in crate::ledger) fn legacy_record_evidence(
        &self,
        lane: &Lane,
        pass: (InspectionNo, PassNo),
        evidence: &[Evidence],
        completes_pass: bool,
    ) -> Result<Decision, Refusal> {
        let fingerprints = PassFingerprints {
            is_checked: self.before(Rule::TransportsAgree).is_none(),
            ..PassFingerprints::NONE
        };
        self.record_lane_evidence(lane, pass, evidence, fingerprints, completes_pass)
    }

    /// Version 6 took every `RecordPass` for an installed scanner's record.
    pub(in crate::ledger) fn legacy_record_pass(
        &self,
        lane: LaneId,
        no: InspectionNo,
        scan: &Arc<Scan>,
        analysis: &Analysis,
    ) -> Option<Result<Decision, Refusal>> {
        self.before(Rule::TransportsAgree)?;
        Some(self.record_pass(lane, no, scan, analysis))
    }
}
