//! The privacy service: authorized access to personal data, legal holds and retention periods. Export and erasure are
//! in `privacy/requests.rs`.

mod legacy;
mod requests;

use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{PartyDetails, TEXT_MAX};
use portcullis_domain::privacy::PrivacyRetention;
use portcullis_domain::search::Disposition;
use portcullis_personal::Trader;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::privacy_service_server::PrivacyService;
use portcullis_wire::announcement::encode_role;
use portcullis_wire::case_list::goods_summary;
use portcullis_wire::context::{Context, decode_context};
use portcullis_wire::write::{encode_applied, encode_applied_with_warning};
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status, Streaming};

use super::{Core, GrpcServices, LedgerRead, RpcContext};
use crate::personal::{Lookup, NamedParty, read_error_to_write_error};

/// Maximum number of visits per response that include a goods summary. Each is read from the decision log.
const MAX_VISITS_WITH_GOODS: usize = 200;

/// The default and maximum number of traders per search.
const TRADER_LIMITS: (u32, u32) = (20, 100);
/// The default and maximum number of visits per trader.
const VISIT_LIMITS: (u32, u32) = (10, 200);

#[portcullis_macros::grpc_service]
impl PrivacyService for GrpcServices {
    async fn get_parties(
        &self,
        request: Request<pb::GetPartiesRequest>,
    ) -> Result<Response<pb::GetPartiesResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let request = request.into_inner();
        let LedgerRead { view, read_point } = core.read_ledger(request.consistency, &rpc).await?;
        let case = find_open_or_closed(core, &view, InspectionNo(request.inspection)).await?;
        let parties = core.personal.parties_to_show(&case, view.log_size).await?;
        let equipment_id = case.equipment.to_string();
        self.access_log
            .record_access(&rpc.caller, "parties", case.no.0, equipment_id.clone())
            .await?;
        Ok(Response::new(pb::GetPartiesResponse {
            parties: parties.into_iter().map(encode_party).collect(),
            inspection: case.no.0,
            equipment_id,
            legal_hold: view.ledger.is_under_legal_hold(case.no),
            read_point: Some(read_point),
        }))
    }

    async fn search_parties(
        &self,
        request: Request<pb::SearchPartiesRequest>,
    ) -> Result<Response<pb::SearchPartiesResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let request = request.into_inner();
        check_text("text", &request.text)?;
        let (trader_limit, visit_limit) = (
            resolve_limit("limit", request.limit, TRADER_LIMITS)?,
            resolve_limit("visit_limit", request.visit_limit, VISIT_LIMITS)?,
        );
        let LedgerRead { view, read_point } = core.read_ledger(request.consistency, &rpc).await?;
        core.personal.wait_caught_up(view.log_size).await?;
        let unavailable_records = core.personal.unavailable_count(view.log_size).await?;
        let mut traders = core
            .personal
            .read(move |store| store.search_traders(&request.text, trader_limit + 1, visit_limit))
            .await?;
        let truncated = traders.len() > trader_limit as usize;
        traders.truncate(trader_limit as usize);
        let newest = traders
            .iter()
            .filter_map(|trader| Some(trader.visits.first()?.inspection));
        self.access_log
            .record_access(&rpc.caller, "party-search", 0, access_log_detail(newest))
            .await?;
        let mut traders = Vec::from_iter(traders.into_iter().map(encode_trader));
        if self
            .core
            .access
            .has_role(&rpc.caller, crate::access::methods::CUSTOMS_ROLES)
        {
            for visit in traders
                .iter_mut()
                .flat_map(|encoded| &mut encoded.visits)
                .take(MAX_VISITS_WITH_GOODS)
            {
                // The personal data store may already know an inspection that this ledger view does not have yet.
                let Ok(case) = super::examinations::find_inspection(core, &view, visit.inspection).await else {
                    continue;
                };
                (visit.goods, visit.seized) = (goods_summary(&case), Disposition::of(&case) == Disposition::Seized);
            }
        }
        Ok(Response::new(pb::SearchPartiesResponse {
            traders,
            truncated,
            read_point: Some(read_point),
            unavailable_records,
        }))
    }

    async fn get_personal_data_copies(
        &self,
        request: Request<pb::GetPersonalDataCopiesRequest>,
    ) -> Result<Response<pb::GetPersonalDataCopiesResponse>, Status> {
        let timeout = RpcContext::from_request(&self.core, &request).timeout * 3 / 4;
        Ok(Response::new(self.core.personal_copies(timeout).await))
    }

    async fn list_missing_personal_data(
        &self,
        request: Request<pb::ListMissingPersonalDataRequest>,
    ) -> Result<Response<pb::ListMissingPersonalDataResponse>, Status> {
        let page = self.core.missing_personal_data(request.into_inner().after).await;
        page.map(Response::new)
    }

    async fn import_personal_data(
        &self,
        request: Request<Streaming<pb::ImportPersonalDataRequest>>,
    ) -> Result<Response<pb::ImportPersonalDataResponse>, Status> {
        let _permit = self.readings.acquire_permit()?;
        let imported = self.core.import_personal_data(request.into_inner()).await?;
        Ok(Response::new(pb::ImportPersonalDataResponse { imported }))
    }

    async fn export_personal_data(
        &self,
        request: Request<pb::ExportPersonalDataRequest>,
    ) -> Result<Response<pb::ExportPersonalDataResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let page = requests::export(&self.core, &rpc, request.into_inner()).await?;
        let parties = page.records.iter().filter(|record| record.role.is_some());
        let newest = parties
            .flat_map(|party| &party.inspections)
            .max()
            .copied()
            .map(InspectionNo);
        self.access_log
            .record_access(&rpc.caller, "export", 0, access_log_detail(newest))
            .await?;
        Ok(Response::new(page))
    }

    async fn erase_personal_data(
        &self,
        request: Request<pb::ErasePersonalDataRequest>,
    ) -> Result<Response<pb::ErasePersonalDataResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        requests::erase(&self.core, &rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn set_legal_hold(
        &self,
        request: Request<pb::SetLegalHoldRequest>,
    ) -> Result<Response<pb::SetLegalHoldResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let request = request.into_inner();
        let context = parse_context(request.context)?;
        let view = quorum_view(core, &rpc).await.map_err(read_error_to_write_error)?;
        let case = find_open_or_closed(core, &view, InspectionNo(request.inspection)).await?;
        let (mut reason, mut warning) = (request.reason, None);
        match request.held {
            true => {
                warning = core
                    .personal
                    .redact_or_withhold(&case, vec![&mut reason], rpc.timeout)
                    .await
            }
            false => reason = core.personal.redact(&case, &reason).await?,
        }
        let command = TargetingCommand::SetLegalHold {
            inspection: case.no,
            held: request.held,
            reason,
        };
        let (applied, not_stored) = core
            .write_with_warning(context.command(ExternalBody::Targeting(command)), &rpc)
            .await?;
        Ok(Response::new(pb::SetLegalHoldResponse {
            applied: Some(encode_applied_with_warning(&applied, warning.or(not_stored))),
        }))
    }

    async fn get_privacy_settings(
        &self,
        request: Request<pb::GetPrivacySettingsRequest>,
    ) -> Result<Response<pb::GetPrivacySettingsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        // `found_days` applies instead of `days` if an examination found something or the container was seized.
        let PrivacyRetention { days, found_days } = view.ledger.privacy_retention();
        let holds = view.ledger.legal_holds().map(|(no, entry)| pb::LegalHold {
            inspection: no.0,
            entry: entry.0,
        });
        Ok(Response::new(pb::GetPrivacySettingsResponse {
            retention: Some(pb::PrivacyRetention { days, found_days }),
            legal_holds: holds.collect(),
            erasable: true,
            read_point: Some(read_point),
        }))
    }

    async fn set_privacy_retention(
        &self,
        request: Request<pb::SetPrivacyRetentionRequest>,
    ) -> Result<Response<pb::SetPrivacyRetentionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let context = parse_context(request.context)?;
        let pb::PrivacyRetention { days, found_days } = request
            .retention
            .ok_or_else(|| status::invalid(&InvalidField::missing("retention")))?;
        let command = TargetingCommand::SetPrivacyRetention {
            retention: PrivacyRetention { days, found_days },
            reason: request.reason,
        };
        let applied = self
            .core
            .write(context.command(ExternalBody::Targeting(command)), &rpc)
            .await?;
        Ok(Response::new(pb::SetPrivacyRetentionResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }
}

fn parse_context(context: Option<pb::RequestContext>) -> Result<Context, Status> {
    decode_context(context).map_err(|invalid| status::invalid(&invalid))
}

async fn quorum_view(core: &Core, rpc: &RpcContext) -> Result<Arc<View>, Status> {
    Ok(core.read_ledger(pb::Consistency::Quorum.into(), rpc).await?.view)
}

pub(super) async fn find_open_or_closed(core: &Core, view: &View, no: InspectionNo) -> Result<Arc<Inspection>, Status> {
    if let Some(open) = view.ledger.inspection(no) {
        return Ok(Arc::clone(open));
    }
    let closed = core.closed_inspection(view, no).await?.map(|(case, _)| Arc::new(case));
    closed.ok_or_else(|| super::inspections::unknown_inspection(no))
}

/// Validates the length of `text`. The error does not quote the text, which may be a name.
fn check_text(field: &str, text: &str) -> Result<(), Status> {
    match text.trim().is_empty() || text.len() > TEXT_MAX {
        true => Err(status::invalid_typed(
            field,
            &portcullis_domain::detail!("search-text-length", max = TEXT_MAX),
        )),
        false => Ok(()),
    }
}

fn resolve_limit(field: &str, value: u32, (default, max): (u32, u32)) -> Result<u32, Status> {
    match value {
        0 => Ok(default),
        _ if value <= max => Ok(value),
        _ => Err(status::invalid(&InvalidField::new(
            field,
            format!("at most {max} is allowed"),
        ))),
    }
}

/// Builds the access log text for a read of traders' data. Names cannot be erased from that log, so the text identifies
/// each trader by the number of one of its inspections.
fn access_log_detail(inspections: impl IntoIterator<Item = InspectionNo>) -> String {
    let inspections: Vec<String> = inspections.into_iter().map(|no| no.to_string()).collect();
    match inspections.is_empty() {
        true => "no trader".to_owned(),
        false => format!("traders of {}", inspections.join(", ")),
    }
}

fn encode_party(party: NamedParty) -> pb::NamedParty {
    let (state, name) = match party.name {
        Lookup::Found(name) => (
            pb::PersonalDataState::Stored,
            String::from_utf8_lossy(&name).into_owned(),
        ),
        Lookup::Erased => (pb::PersonalDataState::Erased, String::new()),
        Lookup::Missing => (pb::PersonalDataState::Unavailable, String::new()),
    };
    let details = PartyDetails::parse(&name);
    pb::NamedParty {
        role: encode_role(party.role).into(),
        name: details.name.to_owned(),
        address: details.address.to_owned(),
        country: details.country.to_owned(),
        state: state.into(),
        commitment: party.id.0.to_vec().into(),
    }
}

fn encode_trader(trader: Trader) -> pb::Trader {
    let visits = trader.visits.into_iter().map(|visit| pb::TraderVisit {
        inspection: visit.inspection.0,
        equipment_id: visit.container,
        declared_at_ms: visit.at.0,
        roles: visit.roles.into_iter().map(|role| encode_role(role).into()).collect(),
        found: visit.found,
        ..Default::default()
    });
    pb::Trader {
        name: trader.name,
        visit_count: trader.history.visits,
        examined_count: trader.history.examined,
        found_count: trader.history.found,
        visits: visits.collect(),
    }
}
