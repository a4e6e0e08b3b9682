//! Findings, alarms and refusals up to cluster version 6, which stored sentences.

use portcullis_domain::codec::Canonical;
use portcullis_domain::detail::legacy;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Returns an event, refusal or alarm cause as the active version stores it.
    pub(in crate::ledger) fn in_stored_form<T: Canonical>(&self, mut value: T) -> T {
        if !self.is_rule_active(Rule::DetailsAreTyped) {
            legacy::downgrade(&mut value);
        }
        value
    }
}
