//! Scans up to cluster version 5.

use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::Scan;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::scans::{DOCUMENT_TIMEOUT_MS, can_store_repeat_pass, has_result};

impl Ledger {
    /// Version 5 repeated passes only for decided containers, and earlier versions for none.
    pub(in crate::ledger) fn legacy_accepts_repeat_pass(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::AllPassesCount)?;
        Some(self.is_rule_active(Rule::ScansAreRecorded) && has_result(case) && can_store_repeat_pass(case))
    }

    /// Returns a repeat pass as version 5 stored it; see [`Scan::is_legacy_repeat_pass`].
    pub(in crate::ledger) fn legacy_repeat_pass(&self, scan: &Scan) -> Option<Scan> {
        self.before(Rule::AllPassesCount)?;
        Some(Scan {
            limited_to: None,
            ..scan.clone()
        })
    }

    /// Version 5 ignored examinations and shared trailers. It had no uploads or damaged records.
    pub(in crate::ledger) fn legacy_scan_suspicion(
        &self,
        case: Option<&Inspection>,
        scan: &Scan,
        verdict: &Verdict,
    ) -> Option<Tier> {
        self.before(Rule::ExaminationsStand)?;
        Some(match case.and_then(|case| Some((case, case.scan(scan.id)?))) {
            Some((case, existing)) => existing.suspicion_after(scan, verdict, case.adjudications.is_empty()),
            None => verdict.tier,
        })
    }

    /// Version 5 had no shorter timeout for records without a container number, and no inbox.
    pub(in crate::ledger) fn legacy_has_lapsed(&self, case: &Inspection, now: Timestamp) -> Option<bool> {
        self.before(Rule::AlarmsAreJoined)?;
        Some(now.millis_since(case.announced_at) > DOCUMENT_TIMEOUT_MS && self.may_lapse(case))
    }
}
