//! Reassigns a scan to the container that an officer specifies.
//!
//! This does not go through the scan's lane, which may have been removed since.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::ledger::{Ledger, ScanTarget};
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
        let scanner_records = source_case
            .scans
            .iter()
            .filter(|record| record.scan.origin.scanner().is_some());
        // A notice only says that an unidentified scan in another case may show this container. That scan must be
        // reassigned from the other case, which has its files.
        let scanner_records = scanner_records.filter(|record| !record.scan.is_notice());
        let chosen = scanner_records.filter(|record| request.scan.is_empty() || record.scan.id.0 == *request.scan);
        let [recorded] = Vec::from_iter(chosen)[..] else {
            return Err(invalid_field(
                "scan",
                format!(
                    "give the id of one scan of an installed scanner that {} has",
                    source_case.no
                ),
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
                let detail = format!("{} is closed, or no longer has this scan", source_case.no);
                return already_moved
                    .then_some(no)
                    .ok_or_else(|| invalid_field("inspection", detail));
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
        let files = self
            .load_originals(scan, |kind| !kind.is_personal())
            .await?
            .ok_or_else(lost)?;
        let intake = ScanIntake {
            scans: self,
            rpc,
            context,
            route: Route::Direct(decode_originals(&files, scan.setup)),
            files,
        };
        let neighbour = ledger
            .other_inspection_in_scan(scan.id, source_case.no)
            .map(|other| &other.equipment);
        let part = intake.record_part(scan, neighbour, &target).await?;
        intake
            .detach(source_case.no, source_case.equipment.clone(), scan.id)
            .await?;
        Ok(InspectionNo(part.inspection))
    }
}
