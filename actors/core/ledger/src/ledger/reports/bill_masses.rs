//! Compares the sum of the loads in a bill's containers with the bill's mass.

use std::collections::BTreeMap;

use portcullis_domain::checks::Measurements;
use portcullis_domain::codec::canonical;
use portcullis_domain::command::{DocumentCommand, ExternalBody};
use portcullis_domain::comparison::{Discrepancy, is_plan};
use portcullis_domain::declarations::TARE_ALLOWANCE_G;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::is_contradiction;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Difference;
use portcullis_domain::routing::{BillNo, VesselCall};

use super::bills::COMPARED_VISITS_MAX;
use crate::ledger::Ledger;
use crate::ledger::announcements::document_reference;

/// The same as for the weighing of one container.
const TOLERANCE_PERCENT: u64 = 5;

/// One container's part of a shared mass.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Load {
    bill: BillNo,
    voyage: String,
    declared_g: u64,
    at_least_g: u64,
}

canonical!(struct Load { bill, voyage, declared_g, at_least_g });

impl Load {
    /// A bill that is shipped in parts has a mass for each voyage.
    fn shares_mass_with(&self, other: &Self) -> bool {
        self.bill.is_compatible_with(&other.bill)
            && (&self.voyage, self.declared_g) == (&other.voyage, other.declared_g)
    }
}

/// Returns the masses that a container shares with others, by bill or else by document reference.
pub(super) fn shared_masses(case: &Inspection) -> impl Iterator<Item = (BillNo, u64)> {
    let own = case
        .individual_declarations()
        .iter()
        .filter(|document| document.joined_bill().is_none());
    own.flat_map(|document| {
        document.routing.details.shared_masses.iter().filter_map(|shared| {
            let reference = || BillNo::new(document_reference(document)?.split('@').next()?).ok();
            Some((shared.bill.clone().or_else(reference)?, shared.mass_g))
        })
    })
}

/// Returns the least that a container holds of each shared mass, assuming that it holds all of its other goods.
fn loads_of(case: &Inspection) -> Option<Vec<Load>> {
    let bound_g = case.manifest.mass_bound_g()?;
    let plans = case.accepted_documents().filter(|document| is_plan(document));
    let planned_g = plans.filter_map(|plan| plan.declared_mass_g()).last();
    let reported = || Some(planned_g?.saturating_sub(TARE_ALLOWANCE_G));
    let goods_g = Measurements::of(case, None).least_shared_load_g().or_else(reported)?;
    let voyage = case
        .manifest
        .routing
        .call()
        .map(VesselCall::voyage_key)
        .unwrap_or_default();
    let loads = shared_masses(case).map(|(bill, declared_g)| Load {
        bill,
        voyage: voyage.clone(),
        declared_g,
        at_least_g: goods_g.saturating_sub(bound_g.saturating_sub(declared_g)),
    });
    Some(loads.filter(|load| load.at_least_g > 0).collect())
}

impl Ledger {
    /// Replaces a declared mass that no container can hold with a finding. Call this before proposing a request.
    pub fn discard_impossible_mass(&self, body: &mut ExternalBody) {
        let (equipment, manifest, findings) = match body {
            ExternalBody::Announce(announcement)
            | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => (
                &announcement.equipment,
                &mut announcement.manifest,
                &mut announcement.findings,
            ),
            ExternalBody::Amend {
                equipment,
                declaration: Some(manifest),
                findings,
                ..
            } => (&*equipment, manifest, findings),
            _ => return,
        };
        if self.legacy_ignore_bills().is_none()
            && let Some(finding) = manifest.impossible_mass_finding()
            // A retry of a request from before the upgrade must stay the same request.
            && self.open_inspection(equipment).is_none_or(|case| !case.documents().any(|known| known.same_cargo(manifest)))
        {
            manifest.clear_masses();
            finding.add_to(findings);
        }
    }

    /// Updates a visit's loads. If a bill's mass is now exceeded, any of its loaded containers could hold the excess.
    pub(in crate::ledger) fn add_up_bill_masses(&mut self, no: InspectionNo) {
        let Some((visit, case)) = self.reconciliation.bills.visits.get(&no).zip(self.cases.get(no)) else {
            return;
        };
        let loads = loads_of(case).unwrap_or_default();
        if loads == visit.loads {
            return;
        }
        self.reconciliation.bills.visits[&no].loads.clone_from(&loads);
        for load in loads {
            // A container that has had several visits counts once.
            let parts = BTreeMap::from_iter(
                self.reconciliation
                    .bills
                    .visits_of(&load.bill)
                    .take(COMPARED_VISITS_MAX)
                    .filter_map(|(no, visit)| {
                        let part = visit.loads.iter().find(|other| other.shares_mass_with(&load))?;
                        Some((visit.equipment.clone(), (no, part.at_least_g)))
                    }),
            );
            let loaded_g = parts.values().map(|(_, grams)| *grams).fold(0, u64::saturating_add);
            if loaded_g.saturating_sub(load.declared_g) > load.declared_g / 100 * TOLERANCE_PERCENT {
                let (loaded_kg, declared_kg) = (loaded_g / 1_000, load.declared_g / 1_000);
                let detail = detail!("bill-mass-exceeded", bill = load.bill, loaded_kg, declared_kg);
                let overload = Discrepancy::observed(Difference::Load, detail.clone());
                let mut findings = self.findings_for_differences(vec![overload], false);
                // The overload fails the mass check, so the policy cannot make it a note.
                if self.stops_failed_checks() && !findings.iter().any(is_contradiction) {
                    findings.insert(0, Finding::typed(FindingCode::PlanDiffers, "manifest", detail));
                }
                let overloads = parts.values().map(|(no, _)| (*no, findings.clone()));
                self.reconciliation.bills.overloads.extend(overloads);
            }
        }
    }

    pub(in crate::ledger) fn next_overload_event(&mut self) -> Option<Event> {
        loop {
            let (no, findings) = self.reconciliation.bills.overloads.pop_front()?;
            let case = self.cases.get(no).filter(|case| case.bill_overload().is_none());
            if let Some(event) = case.and_then(|case| self.new_findings_event(case, findings)) {
                return Some(event);
            }
        }
    }
}
