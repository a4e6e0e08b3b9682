//! Places, lists and lifts the holds that customs and other agencies put on containers and bills of lading. Also
//! rejects requests that await a second officer's approval, such as lifting a hold. The restriction then stays in
//! force.

use portcullis_domain::approval::RequestKey;
use portcullis_domain::command::{ExternalBody, TargetingCommand, VisitCommand};
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::selection::Hold;
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};
use portcullis_ledger::{AgencyHoldRecord, Ledger};
use portcullis_proto::v1 as pb;
use portcullis_wire::approval::decode_request_key;
use portcullis_wire::context::{Context, decode_context};
use portcullis_wire::status;
use portcullis_wire::stop::{
    decode_agency, decode_bill, decode_cursor, decode_stop_key, encode_cursor, encode_stop_record,
};
use portcullis_wire::targeting::{check_note, encode_hold, encode_pending_approvals};
use portcullis_wire::write::{encode_applied, encode_applied_with_warning};
use tonic::{Code, Status};

use super::targeting::{PAGE_SIZE, invalid};
use super::{Core, LedgerRead, RpcContext};
use crate::access::Caller;
use crate::access::methods::CUSTOMS_ROLES;
use crate::personal::InspectionRef;

/// Customs' hold on a container orders an examination. Every other hold is a stop, which only prevents the release.
enum AnyHold<'a> {
    Customs(&'a EquipmentId, &'a Hold),
    Stop(&'a AgencyHoldRecord),
}

fn hold_command(key: StopKey, note: Digest) -> ExternalBody {
    match key {
        StopKey {
            target: StopTarget::Container(equipment),
            agency: Agency::Customs,
        } => ExternalBody::Targeting(TargetingCommand::PlaceHold { equipment, note }),
        key => ExternalBody::Visit(VisitCommand::PlaceStop { key, note }),
    }
}

/// Returns a number with its missing check digit, or the open containers that differ from an invalid one in one character.
fn similar_numbers(ledger: &Ledger, target: &StopTarget) -> Vec<EquipmentId> {
    let StopTarget::Container(typed) = target else {
        return Vec::new();
    };
    let mut numbers = typed.corrections();
    numbers.retain(|number| ledger.open_inspection(number).is_some());
    numbers.extend(typed.completed());
    numbers
}

impl Core {
    pub(super) async fn place_hold(
        &self,
        rpc: &RpcContext,
        request: pb::PlaceHoldRequest,
    ) -> Result<pb::PlaceHoldResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let key = decode_stop_key(&request.equipment_id, &request.bill, request.agency).map_err(invalid)?;
        check_note("reason", &request.reason, true).map_err(invalid)?;
        self.check_agency(&rpc.caller, key.agency)?;
        let (note, warning) = self
            .personal
            .put_or_defer(request.reason.into_bytes(), rpc.timeout)
            .await?;
        // These come first, so that repeating a request that failed halfway completes it.
        let similar_equipment_ids = self.hold_similar(rpc, &context, &key, note).await?;
        let applied = self.write(context.command(hold_command(key, note)), rpc).await?;
        Ok(pb::PlaceHoldResponse {
            applied: Some(encode_applied_with_warning(&applied, warning)),
            inspection: match applied.answer {
                Answer::OnHold { inspection } => Some(inspection.0),
                _ => None,
            },
            similar_equipment_ids,
        })
    }

    /// Holds the containers that a mistyped number may stand for, as far as the caller may. Returns their numbers.
    async fn hold_similar(
        &self,
        rpc: &RpcContext,
        context: &Context,
        typed: &StopKey,
        note: Digest,
    ) -> Result<Vec<String>, Status> {
        let (view, mut held) = (self.consensus.view(), Vec::new());
        for number in similar_numbers(&view.ledger, &typed.target) {
            let key = StopKey {
                target: StopTarget::Container(number.clone()),
                agency: typed.agency,
            };
            let is_held = match key.agency {
                Agency::Customs => view.ledger.hold_on(&number).is_some(),
                _ => view.ledger.has_agency_hold(&key),
            };
            if !is_held {
                // A retry derives the same request id.
                let request = Digest::of(format!("{}/{number}", context.request).as_bytes()).to_string();
                let context = Context {
                    request: request.parse().expect("a digest is a valid request id"),
                    ..context.clone()
                };
                match self.write(context.command(hold_command(key, note)), rpc).await {
                    Err(status) if status.code() == Code::PermissionDenied => continue,
                    result => drop(result?),
                }
            }
            held.push(number.to_string());
        }
        Ok(held)
    }

    pub(super) async fn list_holds(
        &self,
        rpc: &RpcContext,
        request: pb::ListHoldsRequest,
    ) -> Result<pb::ListHoldsResponse, Status> {
        let after = decode_cursor(&request.after).map_err(invalid)?;
        let bill = (!request.bill.is_empty()).then(|| decode_bill(&request.bill).map(StopTarget::Bill));
        let bill = bill.transpose().map_err(invalid)?;
        let mut agencies = self.readable_agencies(&rpc.caller);
        if let Some(requested) = decode_agency(request.agency).map_err(invalid)? {
            if !agencies.contains(&requested) {
                self.check_agency(&rpc.caller, requested)?;
            }
            agencies = vec![requested];
        }
        let LedgerRead { view, read_point } = self.read_ledger(request.consistency, rpc).await?;
        let ledger = &view.ledger;
        let customs = ledger.container_holds().map(|(equipment, hold)| {
            let (target, agency) = (StopTarget::Container(equipment.clone()), Agency::Customs);
            (StopKey { target, agency }, AnyHold::Customs(equipment, hold))
        });
        let stops = ledger
            .agency_holds()
            .map(|entry| (entry.stop.key.clone(), AnyHold::Stop(entry)));
        let mut matching = Vec::from_iter(customs.chain(stops).filter(|(key, _)| {
            let matches_bill = bill.as_ref().is_none_or(|bill| *bill == key.target);
            matches_bill && Some(&key.target) > after.as_ref() && agencies.contains(&key.agency)
        }));
        matching.sort_by(|(entry, _), (other, _)| entry.cmp(other));
        let page = &matching[..page_length(&Vec::from_iter(matching.iter().map(|(key, _)| &key.target)))];
        let (mut holds, approvals) = (Vec::new(), encode_pending_approvals(ledger));
        for (_, hold) in page {
            holds.push(match hold {
                AnyHold::Stop(record) => self.stop_with_note(ledger, record).await?,
                AnyHold::Customs(equipment, hold) => {
                    let case = ledger.open_inspection(equipment).map(AsRef::as_ref);
                    let mut hold = self.hold_with_note(equipment, hold, case).await?;
                    let is_lift_request = |entry: &&pb::PendingApproval| {
                        entry.agency == hold.agency && entry.equipment_id == hold.equipment_id
                    };
                    hold.lift_request = approvals.iter().find(is_lift_request).cloned();
                    hold
                }
            });
        }
        if rpc.caller.authenticated_name().is_some() && !self.access.has_role(&rpc.caller, CUSTOMS_ROLES) {
            // Hide the stage, which would reveal customs seizures to other agencies.
            holds.iter_mut().for_each(|hold| hold.set_stage(pb::Stage::Unspecified));
        }
        let last = page.last().filter(|_| page.len() < matching.len());
        Ok(pb::ListHoldsResponse {
            holds,
            more: last.is_some(),
            next_after: last.map(|(key, _)| encode_cursor(&key.target)).unwrap_or_default(),
            read_point: Some(read_point),
        })
    }

    /// Redacts the party names of the held containers from `reason`.
    async fn redact_for_hold(&self, key: &StopKey, mut reason: String) -> Result<String, Status> {
        match &key.target {
            StopTarget::Container(equipment) => {
                reason = self
                    .personal
                    .redact_for_inspection(InspectionRef::Container(equipment), &reason)
                    .await?;
            }
            StopTarget::Bill(_) => {
                let view = self.consensus.view();
                let open = view.ledger.inspections_from(InspectionNo(0));
                for case in Vec::from_iter(open.filter(|case| case.visit.stops.iter().any(|stop| stop.key == *key))) {
                    reason = self.personal.redact(case, &reason).await?;
                }
            }
        }
        Ok(reason)
    }

    pub(super) async fn reject_approval(
        &self,
        rpc: &RpcContext,
        request: pb::RejectApprovalRequest,
    ) -> Result<pb::RejectApprovalResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let (reason, request) = (request.reason, decode_request_key(request.request).map_err(invalid)?);
        let agency = match &request {
            RequestKey::LiftStop(key) => key.agency,
            _ => Agency::Customs,
        };
        self.check_agency(&rpc.caller, agency)?;
        let reason = match &request {
            RequestKey::LiftStop(key) => self.redact_for_hold(key, reason).await?,
            RequestKey::Action(Action::LiftHold { equipment }) => {
                self.personal
                    .redact_for_inspection(InspectionRef::Container(equipment), &reason)
                    .await?
            }
            RequestKey::Action(
                Action::Waive { inspection }
                | Action::ReverseSeizure { inspection }
                | Action::DismissHit { inspection, .. },
            ) => {
                self.personal
                    .redact_for_inspection(InspectionRef::Number(*inspection), &reason)
                    .await?
            }
            RequestKey::Withdrawal(_) | RequestKey::Recovery => reason,
        };
        let body = ExternalBody::Targeting(TargetingCommand::Reject { request, reason });
        let applied = self.write(context.command(body), rpc).await?;
        Ok(pb::RejectApprovalResponse {
            applied: Some(encode_applied(&applied)),
        })
    }

    pub(super) async fn lift_hold(
        &self,
        rpc: &RpcContext,
        request: pb::LiftHoldRequest,
    ) -> Result<pb::LiftHoldResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let key = decode_stop_key(&request.equipment_id, &request.bill, request.agency).map_err(invalid)?;
        self.check_agency(&rpc.caller, key.agency)?;
        let reason = self.redact_for_hold(&key, request.reason).await?;
        let body = match key {
            StopKey {
                target: StopTarget::Container(equipment),
                agency: Agency::Customs,
            } => ExternalBody::Targeting(TargetingCommand::Approve {
                action: Action::LiftHold { equipment },
                reason,
                closed: None,
            }),
            key => ExternalBody::Visit(VisitCommand::LiftStop { key, reason }),
        };
        let applied = self.write(context.command(body), rpc).await?;
        Ok(pb::LiftHoldResponse {
            applied: Some(encode_applied(&applied)),
            awaits_officer: applied.answer == Answer::AwaitsOfficer,
        })
    }

    /// Refuses a caller from another agency. Call this before storing the caller's note.
    fn check_agency(&self, caller: &Caller, agency: Agency) -> Result<(), Status> {
        let roles = agency.roles();
        if self.access.has_role(caller, roles) {
            return Ok(());
        }
        let detail = detail!("hold-needs-agency-role", agency, role = roles[0]);
        Err(status::refused(&Refusal::typed(
            RefusalReason::OtherAgency,
            "agency",
            detail,
        )))
    }

    /// Returns the agencies whose holds the caller may read: all of them for customs and nodes, otherwise only the
    /// caller's own.
    pub(super) fn readable_agencies(&self, caller: &Caller) -> Vec<Agency> {
        let reads_all = caller.authenticated_name().is_none() || self.access.has_role(caller, CUSTOMS_ROLES);
        let readable = |agency: &Agency| reads_all || self.access.has_role(caller, agency.roles());
        Agency::ALL.into_iter().filter(readable).collect()
    }

    /// Encodes a customs hold with its note from the personal data store.
    pub(super) async fn hold_with_note(
        &self,
        equipment: &EquipmentId,
        hold: &Hold,
        case: Option<&Inspection>,
    ) -> Result<pb::ContainerHold, Status> {
        let reason = self.personal.note_text(Some(hold.note)).await?;
        Ok(encode_hold(equipment, hold, case, reason))
    }

    /// Encodes a stop (a hold on a bill or by another agency) with its note.
    pub(super) async fn stop_with_note(
        &self,
        ledger: &Ledger,
        record: &AgencyHoldRecord,
    ) -> Result<pb::ContainerHold, Status> {
        let reason = self.personal.note_text(Some(record.stop.note)).await?;
        Ok(encode_stop_record(ledger, record, reason))
    }
}

/// Returns how many of the sorted holds belong on the page. Holds on the same target are never split.
fn page_length(targets: &[&StopTarget]) -> usize {
    targets
        .get(PAGE_SIZE - 1)
        .map_or(targets.len(), |last| targets.partition_point(|target| target <= last))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_never_splits_a_target() {
        let length = |containers: usize, agencies: usize, bills: usize| {
            let container = |index| StopTarget::Container(format!("MSKU{:07}", index / agencies).parse().unwrap());
            let bill = |index| StopTarget::Bill(format!("B{index:04}").parse().unwrap());
            let all = Vec::from_iter((0..containers * agencies).map(container).chain((0..bills).map(bill)));
            page_length(&Vec::from_iter(&all))
        };
        assert_eq!([length(0, 1, 0), length(150, 1, 5), length(50, 3, 0)], [0, 100, 102]);
        assert_eq!([length(99, 1, 50), length(1, 1, 50)], [100, 51]);
    }
}
