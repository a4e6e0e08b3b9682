//! Reassigns a scan, and the other records of its pass, to the container that an officer specifies.
//!
//! This does not go through the scan's lane, which may have been removed since.

use std::cmp::Reverse;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{PassTiming, Scan};
use portcullis_domain::scans::{RecordedScan, ScanFlaw};
use portcullis_ledger::{Ledger, ScanTarget};
use portcullis_proto::v1 as pb;
use portcullis_wire::{InvalidField, status};
use tonic::Status;

use super::analysis::decode_originals;
use super::intake::{QUORUM, Route, ScanIntake};
use super::{Scans, check_terminal};
use crate::access::methods::OFFICER_ROLES;
use crate::services::RpcContext;
use crate::services::targeting::invalid;

impl Scans {
    /// Reassigns the scan and returns the inspection that it now belongs to.
    pub(super) async fn reassign(
        &self,
        rpc: &RpcContext,
        mut request: pb::IdentifyScanRequest,
    ) -> Result<InspectionNo, Status> {
        let context = rpc.resolve_context(&mut request.context)?;
        let invalid_field = |field, detail: String| invalid(InvalidField::new(field, detail));
        let equipment = EquipmentId::new(&request.equipment_id)
            .map_err(|error| invalid_field("equipment_id", error.to_string()))?;
        let view = self.core.read_ledger(QUORUM, rpc).await?.view;
        let (ledger, source_case) = (
            &view.ledger,
            crate::services::examinations::find_inspection(&self.core, &view, request.inspection).await?,
        );
        check_terminal(ledger, rpc, OFFICER_ROLES, &source_case.terminal)?;
        let Some((recorded, mut records)) = choose_records(&source_case, &request.scan) else {
            return Err(invalid_field(
                "scan",
                format!("choose one scan of an installed scanner that {} has", source_case.no),
            ));
        };
        let scan = &recorded.scan;
        let target = |ledger: &Ledger| {
            let visit = ledger.visit_at(&equipment, scan.captured_at);
            visit.unwrap_or_else(|| ScanTarget::Unannounced(equipment.clone()))
        };
        match (target(ledger), equipment.findings().first()) {
            (ScanTarget::Visit(no, _), _) if no == source_case.no => {
                return Err(invalid_field(
                    "equipment_id",
                    format!("the scan is already recorded with {equipment}"),
                ));
            }
            // Succeed if this is a retry of a completed move. Any other request must specify the inspection that now
            // has the scan.
            (ScanTarget::Visit(no, _), _) if recorded.detached || ledger.inspection(source_case.no).is_none() => {
                let already_moved = ledger.inspections_with_scan(scan.id).any(|known| known == no);
                if !already_moved {
                    let detail = format!("{} is closed, or no longer has this scan", source_case.no);
                    return Err(invalid_field("inspection", detail));
                } else if records.is_empty() || ledger.inspection(source_case.no).is_none() {
                    return Ok(no);
                } else if let Some(target_case) = ledger.inspection(no) {
                    check_terminal(ledger, rpc, OFFICER_ROLES, &target_case.terminal)?;
                }
            }
            (ScanTarget::Visit(no, _), _) => {
                if let Some(target_case) = ledger.inspection(no) {
                    check_terminal(ledger, rpc, OFFICER_ROLES, &target_case.terminal)?;
                }
            }
            (_, Some(finding)) => {
                return Err(invalid_field(
                    "equipment_id",
                    format!("{equipment} is not announced, and {}", finding.detail),
                ));
            }
            _ if recorded.detached || ledger.inspection(source_case.no).is_none() => {
                return Err(invalid_field(
                    "inspection",
                    format!("{} is closed, or no longer has this scan", source_case.no),
                ));
            }
            _ => {}
        }
        let _slot = self.decode_slots.acquire().await;
        let lost = || status::reading_missing("scan", "the files of this scan are no longer on any node");
        // A clean record must not release the container before a suspicious one has followed. A joined record depends on
        // those with a number.
        records.sort_by_key(|record| (Reverse(record.suspicion), record.scan.is_joined()));
        let (mut moved, mut last) = (Vec::new(), None);
        for RecordedScan { scan: record, .. } in records {
            let files = match self.load_originals(record, |kind| !kind.is_personal()).await? {
                Some(files) => files,
                None if record.id == scan.id => return Err(lost()),
                // This record stays behind, and keeps its case open.
                None => continue,
            };
            let intake = ScanIntake {
                scans: self,
                rpc,
                context: context.clone(),
                route: Route::Direct(decode_originals(&files, record.setup)),
                files,
            };
            let neighbour = ledger
                .other_inspection_in_scan(record.id, source_case.no)
                .map(|other| &other.equipment);
            // The lane may have joined the record meanwhile.
            let record_target = |ledger: &Ledger| match target(ledger) {
                ScanTarget::Visit(no, equipment)
                    if record.id != scan.id && ledger.inspections_with_scan(record.id).any(|known| known == no) =>
                {
                    ScanTarget::Recorded(no, equipment)
                }
                other => other,
            };
            let part = intake.record_part(record, neighbour, &record_target).await?;
            moved.push(record.id);
            last = Some((intake, InspectionNo(part.inspection)));
        }
        let (intake, inspection) = last.ok_or_else(lost)?;
        for id in moved.into_iter().rev() {
            intake.detach(source_case.no, source_case.equipment.clone(), id).await?;
        }
        Ok(inspection)
    }
}

/// Returns the requested scan and the records that have yet to move. An empty `id` is accepted only if those are all of
/// the case's records.
fn choose_records<'a>(case: &'a Inspection, id: &[u8]) -> Option<(&'a RecordedScan, Vec<&'a RecordedScan>)> {
    // A notice only says that an unidentified scan in another case may show this container. That scan must be
    // reassigned from the other case, which has its files.
    let all = case
        .scans
        .iter()
        .filter(|record| record.scan.origin.scanner().is_some() && !record.scan.is_notice());
    let requested = all.clone().filter(|record| id.is_empty() || record.scan.id.0 == *id);
    let chosen = requested.min_by_key(|record| record.scan.is_joined())?;
    let (mut records, others): (Vec<_>, Vec<_>) = all
        .filter(|record| record.pass == chosen.pass || case.flaw_of(record) != Some(ScanFlaw::Candidate))
        .partition(|record| record.pass == chosen.pass || is_same_misread_pass(case, &chosen.scan, &record.scan));
    records.retain(|record| !record.detached);
    (!id.is_empty() || others.is_empty()).then_some((chosen, records))
}

/// Returns whether `other` was made in the same drive-through as `chosen`, under a number that no document has named.
/// An announced container may really have passed, and a wrong join says nothing about the other records.
fn is_same_misread_pass(case: &Inspection, chosen: &Scan, other: &Scan) -> bool {
    let distance_ms = |scan: &Scan| scan.captured_at.0.abs_diff(other.captured_at.0);
    let mut further_passes =
        case.scans.iter().map(|record| &*record.scan).filter(|scan| {
            scan.id != chosen.id && scan.origin.scanner() == chosen.origin.scanner() && !scan.is_notice()
        });
    case.is_unannounced()
        && !chosen.is_joined()
        && (case.is_unidentified() || other.origin.lane() == chosen.origin.lane())
        && distance_ms(chosen) <= PassTiming::MAX_MS
        && further_passes.all(|scan| distance_ms(scan) > distance_ms(chosen))
}
