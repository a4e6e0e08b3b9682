//! Agency holds in cluster version 4.

use std::collections::BTreeSet;

use portcullis_domain::inspection::Inspection;
use portcullis_domain::routing::BillNo;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Returns the only number that matches `bill`: the carrier code could not be omitted.
    pub(in crate::ledger) fn legacy_bill_numbers(&self, bill: &BillNo) -> Option<Vec<BillNo>> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(vec![bill.clone()])
    }

    /// Returns the bills whose holds apply: only those of the container's routing.
    pub(in crate::ledger) fn legacy_bills(&self, case: &Inspection) -> Option<BTreeSet<BillNo>> {
        self.before(Rule::ReportsAreReconciled)?;
        Some(case.routing().bills.into_iter().map(|bill| bill.number).collect())
    }

    /// Queues the containers that a new hold on a bill affects.
    pub(in crate::ledger) fn legacy_recheck_bill(&mut self, number: &BillNo) -> Option<()> {
        self.before(Rule::ReportsAreReconciled)?;
        self.recheck_agency_holds_where(|case| case.routing().has_bill(number));
        Some(())
    }

    /// An adverse conclusion did not invalidate an earlier ruling.
    pub(in crate::ledger) fn legacy_has_valid_release_approval(&self, case: &Inspection) -> Option<bool> {
        self.before(Rule::ImagesAreReviewed)?;
        Some(case.is_approved_for_release() && case.pending_ruling(self.now).is_none())
    }
}
