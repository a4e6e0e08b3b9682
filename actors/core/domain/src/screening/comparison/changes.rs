//! Decides which differences show that the load may have changed, so that a release no longer covers it (from cluster
//! version 8).

use super::{Discrepancy, VisitDocuments, is_plan};
use crate::base::id::Timestamp;
use crate::freight::consignments::has_house_bill;
use crate::freight::declarations::declares_goods;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{ArrivalMode, BillNo, Direction, search_key};
use crate::screening::policy::Difference;
use crate::screening::report::ReportKind;

/// Senders add or omit a seal's prefix. A shorter common ending may be a coincidence.
const SEAL_ENDING_MIN: usize = 5;

/// What a difference implies, besides the response that the policy chooses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Implication {
    /// Nothing follows.
    None,
    /// Earlier scans no longer count. Has the stated time of the move that showed the change, if any.
    LoadChanged(Option<Timestamp>),
    /// An officer decides under every policy.
    CustomsSealReplaced,
}

impl VisitDocuments<'_> {
    /// Adds a difference for another master bill, and sets what each of the differences in `new` implies.
    pub(super) fn add_implications(&self, new: &PackedManifest, discrepancies: &mut Vec<Discrepancy>) {
        if !self.follows_load {
            return;
        }
        discrepancies.extend(self.other_master_bill(new));
        let change = match self.describes_load_as_shipped(new) {
            true => Implication::None,
            false => Implication::LoadChanged(new.routing.details.moved_at),
        };
        let customs_seal = self.customs_seals.iter().rfind(|seal| !seal.is_empty());
        let known = self
            .declarations
            .iter()
            .chain(self.reported_documents(ReportKind::is_accepted));
        let known_seals = Vec::from_iter(known.flat_map(|document| &document.seals));
        let names_seal = |known: &str| new.seals.iter().any(|seal| is_same_seal(seal, known));
        for discrepancy in discrepancies {
            discrepancy.implication = match (discrepancy.kind, customs_seal) {
                (Difference::Seal, Some(seal)) if !names_seal(seal) => Implication::CustomsSealReplaced,
                // The doors stay shut when a seal is added.
                (Difference::Seal, Some(_)) => Implication::None,
                (Difference::Seal, None) if known_seals.iter().any(|seal| names_seal(seal)) => Implication::None,
                (Difference::Seal | Difference::Mass | Difference::Load | Difference::Bill, _) => change,
                _ => Implication::None,
            };
        }
    }

    /// Returns whether a document describes the load before any scan in this port: it is the first manifest, or reports
    /// the first arrival. Only an export can be scanned before it arrives, at the gate.
    fn describes_load_as_shipped(&self, new: &PackedManifest) -> bool {
        let routing = &new.routing;
        let is_export = routing.direction == Some(Direction::Export) || routing.is_outbound();
        let mut known = self
            .declarations
            .iter()
            .chain(self.reported_documents(ReportKind::is_accepted));
        match routing.arrived {
            Some(mode) => {
                known.all(|old| old.routing.arrived.is_none()) && (mode == ArrivalMode::Discharge || is_export)
            }
            None => !is_plan(new) && !self.declarations.iter().any(|document| declares_goods(document)),
        }
    }

    /// Returns a difference if a carrier puts a container that was already handled on another bill for the same leg.
    fn other_master_bill(&self, new: &PackedManifest) -> Option<Discrepancy> {
        let earlier = self
            .declarations
            .iter()
            .chain(self.reported_documents(ReportKind::is_accepted));
        let same_leg = earlier.filter(|old| old.routing.is_outbound() == new.routing.is_outbound());
        let known = Vec::from_iter(same_leg.flat_map(carrier_bills));
        let is_known = |bill: &BillNo| known.iter().any(|old| old.is_compatible_with(bill));
        let bill = carrier_bills(new).next()?;
        let is_other = self.is_selection_final && !known.is_empty() && !carrier_bills(new).any(is_known);
        is_other.then(|| Discrepancy::declared(Difference::Bill, detail!("bill-new", bill)))
    }
}

/// Returns the master bills of a carrier's manifest or list.
fn carrier_bills(document: &PackedManifest) -> impl Iterator<Item = &BillNo> {
    let kind = DocumentKind::of(document);
    let is_carriers = matches!(kind, DocumentKind::CargoManifest | DocumentKind::List) && !has_house_bill(document);
    let bills = document.routing.bills.iter().filter(move |_| is_carriers);
    bills.map(|bill| &bill.number)
}

fn is_same_seal(one: &str, other: &str) -> bool {
    let mut keys = [one, other].map(search_key);
    keys.sort_by_key(String::len);
    let [short, long] = keys;
    short == long || (short.len() >= SEAL_ENDING_MIN && long.ends_with(&short))
}
