//! Handlers that show why a container was selected for checks, waive those checks, report how much of the scan budget
//! is used, and list the requests that await a second officer's approval.

use std::sync::Arc;

use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::detail;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::scan_waiver::WaiverChange;
use portcullis_domain::selection::{Ground, Selection};
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Agency, Cause};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_wire::context::decode_context;
use portcullis_wire::reconciliation::{
    count_stopped, decode_cause, decode_withdraw_cause, encode_counts, encode_pending_withdrawals,
};
use portcullis_wire::selection_record::{encode_selection, encode_selection_status};
use portcullis_wire::stop::encode_agency;
use portcullis_wire::targeting::encode_pending_approvals;
use portcullis_wire::vocabulary::encode_stage;
use portcullis_wire::write::encode_applied;
use tonic::Status;

use super::targeting::invalid;
use super::{Core, LedgerRead, RpcContext, refusal_status};
use crate::personal::InspectionRef;

impl Core {
    pub(super) async fn get_selection(
        &self,
        rpc: &RpcContext,
        request: pb::GetSelectionRequest,
    ) -> Result<pb::GetSelectionResponse, Status> {
        let LedgerRead { view, read_point } = self.read_ledger(request.consistency, rpc).await?;
        let (ledger, no) = (&view.ledger, InspectionNo(request.inspection));
        let unknown = || {
            refusal_status(
                RefusalReason::UnknownInspection,
                "inspection",
                detail!("inspection-not-found", inspection = no),
            )
        };
        let (case, open) = match ledger.inspection(no) {
            Some(open) => (Arc::clone(open), true),
            None => (
                Arc::new(self.closed_inspection(&view, no).await?.ok_or_else(unknown)?.0),
                false,
            ),
        };
        // A hold placed before the announcement is attached to the inspection only when the container goes through
        // selection.
        let unattached = ledger.hold_on(&case.equipment).filter(|_| open);
        let hold = match case.targeting.hold.as_ref().or(unattached) {
            Some(hold) => Some(self.hold_with_note(&case.equipment, hold, Some(&case)).await?),
            None => None,
        };
        let selection = match &case.targeting.selection {
            Some(selection) => Some(self.selection_with_rules(ledger, &case, selection).await?),
            None => None,
        };
        let equipment_id = case.equipment.to_string();
        let mut approvals = encode_pending_approvals(ledger);
        approvals.retain(|approval| {
            approval
                .inspection
                .map_or(open && approval.equipment_id == equipment_id, |number| number == no.0)
        });
        Ok(pb::GetSelectionResponse {
            inspection: no.0,
            equipment_id,
            stage: encode_stage(ledger.stage_for_clients(case.stage)).into(),
            pending: open && (case.stage == Stage::Announced || ledger.awaits_selection(&case)),
            selection,
            hold,
            approvals,
            read_point: Some(read_point),
        })
    }

    /// Encodes a selection and its rules, with the rules' notes from the personal data store.
    async fn selection_with_rules(
        &self,
        ledger: &Ledger,
        case: &Inspection,
        selection: &Selection,
    ) -> Result<pb::SelectionRecord, Status> {
        let now = self.now(ledger);
        let mut record = encode_selection(ledger, case, selection);
        for (ground, encoded) in selection.grounds.iter().zip(&mut record.grounds) {
            if let Ground::Rule(no) | Ground::RuleUnknown(no) = ground
                && let Some(rule) = ledger.rule(*no)
            {
                encoded.rule = Some(self.rule_with_note(*no, rule, now).await?);
            }
        }
        Ok(record)
    }

    pub(super) async fn waive_selection(
        &self,
        rpc: &RpcContext,
        request: pb::WaiveSelectionRequest,
    ) -> Result<pb::WaiveSelectionResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let inspection = InspectionNo(request.inspection);
        let reason = self
            .personal
            .redact_for_inspection(InspectionRef::Number(inspection), &request.reason)
            .await?;
        let body = ExternalBody::Targeting(TargetingCommand::Approve {
            action: Action::Waive { inspection },
            reason,
            closed: None,
        });
        let applied = self.write(context.command(body), rpc).await?;
        Ok(pb::WaiveSelectionResponse {
            applied: Some(encode_applied(&applied)),
            awaits_officer: applied.answer == Answer::AwaitsOfficer,
        })
    }

    pub(super) async fn change_scan_waiver(
        &self,
        rpc: &RpcContext,
        context: Option<pb::RequestContext>,
        change: WaiverChange,
        mut reason: String,
    ) -> Result<pb::Applied, Status> {
        let context = decode_context(context).map_err(invalid)?;
        let listed = self
            .consensus
            .with_ledger(|ledger| ledger.waiver_terms(&change)?.containers.clone());
        for container in listed.unwrap_or_default() {
            reason = self
                .personal
                .redact_for_inspection(InspectionRef::Container(&container), &reason)
                .await?;
        }
        let body = ExternalBody::Targeting(TargetingCommand::ChangeScanWaiver { change, reason });
        Ok(encode_applied(&self.write(context.command(body), rpc).await?))
    }

    pub(super) async fn selection_status(
        &self,
        rpc: &RpcContext,
        request: pb::GetSelectionStatusRequest,
    ) -> Result<pb::GetSelectionStatusResponse, Status> {
        let LedgerRead { view, read_point } = self.read_ledger(request.consistency, rpc).await?;
        Ok(pb::GetSelectionStatusResponse {
            read_point: Some(read_point),
            ..encode_selection_status(&view.ledger, self.now(&view.ledger))
        })
    }

    /// Withdraws a mistaken cause that has stopped many containers at once, such as a watch list or something found in
    /// a related container.
    pub(super) async fn withdraw_cause(
        &self,
        rpc: &RpcContext,
        request: pb::WithdrawCauseRequest,
    ) -> Result<pb::WithdrawCauseResponse, Status> {
        let cause = decode_cause(request.cause.clone()).map_err(invalid)?;
        let command = decode_withdraw_cause(request).map_err(invalid)?;
        let LedgerRead { view, .. } = self.read_ledger(pb::Consistency::Quorum.into(), rpc).await?;
        // The ledger runs these checks for open inspections but no longer holds closed ones.
        if let Cause::Find(no) = cause
            && view.ledger.inspection(no).is_none()
            && let Some((case, _)) = self.closed_inspection(&view, no).await?
        {
            if case
                .adjudications
                .last()
                .is_some_and(|last| last.ruling == Ruling::Seize)
            {
                let detail = detail!("cause-seizure-in-force", inspection = no);
                return Err(refusal_status(RefusalReason::WrongStage, "cause", detail));
            }
            if case.targeting.examination_has_finds() == Some(true) {
                let detail = detail!("cause-find-still-recorded", inspection = no);
                return Err(refusal_status(RefusalReason::WrongStage, "cause", detail));
            }
        }
        let applied = self.write(command, rpc).await?;
        let awaits_officer = applied.answer == Answer::AwaitsOfficer;
        Ok(pb::WithdrawCauseResponse {
            applied: Some(encode_applied(&applied)),
            awaits_officer,
            containers: match awaits_officer {
                true => count_stopped(&view.ledger, &cause),
                false => encode_counts(&applied.answer)[0],
            },
        })
    }

    pub(super) async fn list_approvals(
        &self,
        rpc: &RpcContext,
        request: pb::ListApprovalsRequest,
    ) -> Result<pb::ListApprovalsResponse, Status> {
        let LedgerRead { view, read_point } = self.read_ledger(request.consistency, rpc).await?;
        let (mut approvals, agencies) = (
            encode_pending_approvals(&view.ledger),
            self.readable_agencies(&rpc.caller),
        );
        if !agencies.contains(&Agency::Customs) {
            approvals.retain(|approval| agencies.iter().any(|own| encode_agency(*own) == approval.agency()));
        }
        Ok(pb::ListApprovalsResponse {
            approvals,
            withdrawals: match agencies.contains(&Agency::Customs) {
                true => encode_pending_withdrawals(&view.ledger),
                false => Vec::new(),
            },
            read_point: Some(read_point),
        })
    }
}
