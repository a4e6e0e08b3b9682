//! Scan waivers in cluster version 7.

use portcullis_domain::evidence::Modality;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// A waiver replaced every sensor that the policy required for a scan.
    pub(in crate::ledger) fn legacy_waivable_sensors(&self, missing: &[Modality]) -> Option<Vec<Modality>> {
        self.before(Rule::WaiversCoverOneDevice)?;
        Some(missing.to_vec())
    }

    /// A release listed no optional sensor.
    pub(in crate::ledger) fn legacy_bypassed_sensors(&self) -> Option<Vec<Modality>> {
        self.before(Rule::WaiversCoverOneDevice)?;
        Some(Vec::new())
    }

    /// A terminal's waiver also covered containers at sea.
    pub(in crate::ledger) fn legacy_counts_as_arrived(&self) -> Option<bool> {
        self.before(Rule::WaiversCoverOneDevice)?;
        Some(true)
    }
}
