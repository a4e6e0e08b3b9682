//! The rules of earlier cluster versions, which replay and audits still need. They must never change.
//!
//! Today's rule calls one `legacy_…` method where an earlier version decided differently. That method returns the
//! old result, or `None` if today's rule applies. A method that changes state returns `Some(())` if it has done the
//! work. Steps that are the same in all versions stay with today's rule, and are called from here.

mod agency_holds;
mod alarms;
mod amendments;
mod announcements;
mod checks;
mod cluster;
mod details;
mod documents;
mod exits;
mod gate;
mod goods_text;
mod lanes;
pub(super) mod nearby_alarms;
mod parties;
mod passes;
mod policies;
mod reports;
mod rollout;
mod rulings;
mod scan_waivers;
mod scans;
mod selection;
mod vehicles;
mod visits;

use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Returns `None` once `rule` is active, so that `?` leaves the decision to today's rule.
    fn before(&self, rule: Rule) -> Option<()> {
        (!self.is_rule_active(rule)).then_some(())
    }
}
