//! Live passes up to cluster version 6, which had a command of their own and no fingerprint.

use std::sync::Arc;

use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{InspectionNo, LaneId, PassNo};
use portcullis_domain::inspection::PassFingerprints;
use portcullis_domain::lane::Lane;
use portcullis_domain::outcome::Refusal;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::version::Rule;

use crate::ledger::{Decision, Ledger};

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
