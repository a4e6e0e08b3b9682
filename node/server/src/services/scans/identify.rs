//! Reassigns a scan to the container that an officer specifies.
//!
//! This does not go through the scan's lane, which may have been removed since.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::ledger::{Ledger, ScanTarget};
use portcullis_proto::v1 as pb;
use portcullis_wire::{InvalidField, status};
use tonic::Status;

use super::analysis::read_originals;
use super::intake::{Intake, QUORUM, Route};
use super::{Scans, check_terminal};
use crate::access::methods::JUDGES;
use crate::services::Asked;
use crate::services::targeting::invalid;

impl Scans {
    /// Reassigns the scan and returns the inspection that it now belongs to.
    pub(super) async fn identify(
        &self,
        asked: &Asked,
        mut request: pb::IdentifyScanRequest,
    ) -> Result<InspectionNo, Status> {
        let context = asked.context(&mut request.context)?;
        let wrong = |field, why: String| invalid(InvalidField::new(field, why));
        let equipment =
            EquipmentId::new(&request.equipment_id).map_err(|error| wrong("equipment_id", error.to_string()))?;
        let view = self.core.view(QUORUM, asked).await?.view;
        let (ledger, from) = (
            &view.ledger,
            crate::services::examinations::find(&self.core, &view, request.inspection).await?,
        );
        check_terminal(ledger, asked, JUDGES, &from.terminal)?;
        let installed = from.scans.iter().filter(|one| one.scan.origin.scanner().is_some());
        // A nearby alarm only points to another case's record. It must be reassigned from that case, which has the
        // files.
        let installed = installed.filter(|one| !one.scan.is_nearby_alarm());
        let chosen = installed.filter(|one| request.scan.is_empty() || one.scan.id.0 == *request.scan);
        let [recorded] = Vec::from_iter(chosen)[..] else {
            return Err(wrong(
                "scan",
                format!("give the id of one scan of an installed scanner that {} has", from.no),
            ));
        };
        let scan = &recorded.scan;
        let target = |ledger: &Ledger| {
            let visit = ledger.visit_at(&equipment, scan.captured_at);
            visit.unwrap_or_else(|| ScanTarget::Unannounced(equipment.clone()))
        };
        match (target(ledger), equipment.findings().first()) {
            (ScanTarget::Visit(no, _), _) if no == from.no => {
                return Err(wrong(
                    "equipment_id",
                    format!("the scan is already recorded with {equipment}"),
                ));
            }
            // Succeed if this is a retry of a completed move. Any other request must specify the inspection that now
            // has the scan.
            (ScanTarget::Visit(no, _), _) if recorded.detached || ledger.inspection(from.no).is_none() => {
                let is_there = ledger.inspections_with_scan(scan.id).any(|known| known == no);
                let why = format!("{} is closed, or no longer has this scan", from.no);
                return is_there.then_some(no).ok_or_else(|| wrong("inspection", why));
            }
            (ScanTarget::Visit(no, _), _) => {
                if let Some(to) = ledger.inspection(no) {
                    check_terminal(ledger, asked, JUDGES, &to.terminal)?;
                }
            }
            (_, Some(flaw)) => {
                return Err(wrong(
                    "equipment_id",
                    format!("{equipment} is not announced, and {}", flaw.detail),
                ));
            }
            _ if recorded.detached || ledger.inspection(from.no).is_none() => {
                return Err(wrong(
                    "inspection",
                    format!("{} is closed, or no longer has this scan", from.no),
                ));
            }
            _ => {}
        }
        let _slot = self.slots.acquire().await;
        let lost = || status::reading_missing("scan", "the files of this scan are no longer on any node");
        let files = self
            .originals(scan, |kind| !kind.is_personal())
            .await?
            .ok_or_else(lost)?;
        let intake = Intake {
            scans: self,
            asked,
            context,
            route: Route::Direct(read_originals(&files, scan.setup)),
            files,
        };
        let neighbour = ledger.sharing_scan(scan.id, from.no).map(|other| &other.equipment);
        let part = intake.record(scan, neighbour, &target).await?;
        intake.detach(from.no, from.equipment.clone(), scan.id).await?;
        Ok(InspectionNo(part.inspection))
    }
}
