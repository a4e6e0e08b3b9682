//! Finds the visits that a house bill may belong to, if the number of its master is mistyped.

use std::collections::BTreeSet;

use portcullis_domain::consignments::has_house_bill;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::routing::BillNo;

use super::bills::BillCargo;
use crate::ledger::Ledger;

/// No carrier's bill has a longer number. Bounds the search.
const BILL_LEN_MAX: usize = 35;
/// An unknown number with more similar bills is a gap in the carrier's series, such as a bill for another port.
const SIMILAR_BILLS_MAX: usize = 2;

/// Returns the numbers that differ from `bill` in one digit, or in the order of two neighbouring characters.
fn similar_numbers(bill: &BillNo) -> Vec<BillNo> {
    let bytes = bill.as_str().as_bytes();
    let mut similar = Vec::new();
    for at in (0..bytes.len()).filter(|_| bytes.len() <= BILL_LEN_MAX) {
        let (before, rest) = bytes.split_at(at);
        if let [first, second, after @ ..] = rest {
            similar.push([before, &[*second, *first], after].concat());
        }
        if rest[0].is_ascii_digit() {
            similar.extend((b'0'..=b'9').map(|digit| [before, &[digit], &rest[1..]].concat()));
        }
    }
    let others = similar.into_iter().filter(|other| other != bytes);
    Vec::from_iter(others.filter_map(|other| BillNo::new(str::from_utf8(&other).ok()?).ok()))
}

impl Ledger {
    /// Returns the open and ended visits on a bill that is one typing error away from `bill`.
    pub(in crate::ledger) fn visits_on_similar_bills(&self, bill: &BillNo) -> BTreeSet<InspectionNo> {
        let (bills, similar) = (&self.reconciliation.bills, similar_numbers(bill));
        let visits = similar.iter().flat_map(|other| bills.visits_of(other));
        visits.map(|(no, _)| no).collect()
    }

    /// Returns the visits that a document on `bill` may be meant for, if no carrier has declared that bill.
    pub(in crate::ledger) fn visits_meant_by(&self, bill: &BillNo) -> BTreeSet<InspectionNo> {
        let is_known = |bill: &BillNo| self.reconciliation.bills.visits_of(bill).next().is_some();
        match !is_known(bill) && similar_numbers(bill).into_iter().filter(is_known).count() <= SIMILAR_BILLS_MAX {
            true => self.visits_on_similar_bills(bill),
            false => BTreeSet::new(),
        }
    }

    /// Returns the bill of the cargo that is stored under a placeholder for its containers.
    pub(in crate::ledger) fn bill_of_placeholder(&self, placeholder: &EquipmentId) -> Option<&BillNo> {
        Some(&self.reconciliation.bills.cargo_under(placeholder).next()?.bill)
    }

    /// Returns whether a house bill of the visit's vessel has a master that no carrier has declared, and that is one
    /// typing error away from one of the visit's bills.
    pub(in crate::ledger) fn may_lack_mistyped_house_bill(&self, case: &Inspection) -> bool {
        let (bills, routing) = (&self.reconciliation.bills, case.routing());
        let is_break_bulk = |cargo: &BillCargo| {
            let manifest = &cargo.announcement.manifest;
            DocumentKind::of(manifest) == DocumentKind::CargoManifest && !has_house_bill(manifest)
        };
        let is_missing = |cargo: &BillCargo| {
            let (manifest, stated) = (&cargo.announcement.manifest, &cargo.announcement.manifest.routing);
            // The forwarder may have sent the house bill again, with the right master.
            let mut houses = stated.bills.iter().filter(|bill| bill.house);
            has_house_bill(manifest)
                && routing.same_call(stated) == Some(true)
                && !houses.all(|house| bills.visits_of(&house.number).next().is_some())
                && bills.visits_of(&cargo.bill).next().is_none()
                && !bills.cargo_of(&cargo.bill).any(is_break_bulk)
        };
        let masters = routing.bills.iter().filter(|bill| !bill.house);
        let mut similar = masters.flat_map(|bill| similar_numbers(&bill.number));
        !case.manifest.empty && similar.any(|bill| bills.cargo_of(&bill).any(is_missing))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_numbers_differ_in_one_digit_or_one_transposition() {
        let similar = similar_numbers(&"AB1203".parse().unwrap());
        for (number, is_similar) in [("AB1023", true), ("AB1209", true), ("AB1203", false), ("AB3201", false)] {
            assert_eq!(similar.contains(&number.parse().unwrap()), is_similar, "{number}");
        }
    }
}
