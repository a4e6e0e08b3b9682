//! The watch-list service: imports lists, checks names against them and manages inspections' hits.

mod hits;
mod import;

use std::cmp::Reverse;

use portcullis_actors::block_in_place;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::detail;
use portcullis_domain::id::{ListName, Timestamp};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::targeting::WatchList;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watchlist_service_server::WatchlistService;
use portcullis_watchlist::{Hit, Index, QueryError};
use portcullis_wire::context::decode_context;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, READ_RETRY_DELAY, RpcContext, refusal_status};
use crate::selector::{ListState, MatchedEntry};

/// Maximum number of names and identifiers per check, and of hits returned for each.
const MAX_CHECK_ITEMS: usize = 100;
/// Further hits of one check have only their English reason, so that the response stays within a client's size limit.
const HITS_WITH_FACTS_MAX: usize = 500;

#[portcullis_macros::grpc_service]
impl WatchlistService for GrpcServices {
    async fn import_watchlist(
        &self,
        request: Request<pb::ImportWatchlistRequest>,
    ) -> Result<Response<pb::ImportWatchlistResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        import::import(self, &rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn list_watchlists(
        &self,
        request: Request<pb::ListWatchlistsRequest>,
    ) -> Result<Response<pb::ListWatchlistsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        let (lists, now) = (view.ledger.watch_lists(), self.core.now(&view.ledger));
        Ok(Response::new(pb::ListWatchlistsResponse {
            lists: lists
                .map(|watch_list| encode_list(watch_list, &self.watch_lists.state(&watch_list.list), now))
                .collect(),
            read_point: Some(read_point),
        }))
    }

    async fn remove_watchlist(
        &self,
        request: Request<pb::RemoveWatchlistRequest>,
    ) -> Result<Response<pb::RemoveWatchlistResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let context = decode_context(request.context).map_err(|field| status::invalid(&field))?;
        let body = ExternalBody::Targeting(TargetingCommand::RemoveList {
            name: list_name(&request.name)?,
            reason: request.reason,
        });
        let applied = self.core.write(context.command(body), &rpc).await?;
        Ok(Response::new(pb::RemoveWatchlistResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }

    async fn check_name(
        &self,
        request: Request<pb::CheckNameRequest>,
    ) -> Result<Response<pb::CheckNameResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = check_against_lists(self, &rpc, request.into_inner()).await?;
        // Omit the names, because the access log cannot be erased.
        let detail = format!("watchlist check of {} values", response.checks.len());
        self.access_log.record_access(&rpc.caller, "list", 0, detail).await?;
        Ok(Response::new(response))
    }

    async fn list_hits(&self, request: Request<pb::ListHitsRequest>) -> Result<Response<pb::ListHitsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = hits::list(&self.core, &rpc, request.into_inner()).await?;
        let detail = format!("{} watchlist hits", response.equipment_id);
        self.access_log
            .record_access(&rpc.caller, "case", response.inspection, detail)
            .await?;
        Ok(Response::new(response))
    }

    async fn list_open_hits(
        &self,
        request: Request<pb::ListOpenHitsRequest>,
    ) -> Result<Response<pb::ListOpenHitsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let response = hits::list_open(&self.core, &rpc, request.into_inner()).await?;
        // The response contains names, so record one access per inspection, as `list_hits` does.
        for case in &response.inspections {
            let detail = format!("{} watchlist hits", case.equipment_id);
            self.access_log
                .record_access(&rpc.caller, "case", case.inspection, detail)
                .await?;
        }
        Ok(Response::new(response))
    }

    async fn dismiss_hit(
        &self,
        request: Request<pb::DismissHitRequest>,
    ) -> Result<Response<pb::DismissHitResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        hits::dismiss(&self.core, &rpc, request.into_inner())
            .await
            .map(Response::new)
    }
}

/// Checks names and identifiers against all watch lists. Fails instead of reporting "no hit" if any list is
/// unavailable.
async fn check_against_lists(
    services: &GrpcServices,
    rpc: &RpcContext,
    request: pb::CheckNameRequest,
) -> Result<pb::CheckNameResponse, Status> {
    let deadline = Instant::now() + rpc.timeout;
    if !(1..=MAX_CHECK_ITEMS).contains(&(request.names.len() + request.identifiers.len())) {
        return Err(invalid(
            "names",
            format!("give 1 to {MAX_CHECK_ITEMS} names and identifiers"),
        ));
    }
    let threshold = match u8::try_from(request.threshold) {
        Ok(0) => None,
        Ok(threshold @ ..=100) => Some(threshold),
        _ => return Err(invalid("threshold", "give a score from 1 to 100")),
    };
    let LedgerRead { view, read_point } = services.core.read_ledger(request.consistency, rpc).await?;
    let current: Vec<WatchList> = view.ledger.watch_lists().cloned().collect();
    if current.is_empty() {
        let detail = detail!("watch-list-none-imported");
        return Err(refusal_status(RefusalReason::UnknownList, "", detail));
    }
    let (mut indexes, mut lists) = (Vec::new(), Vec::new());
    for watch_list in &current {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let state = services.watch_lists.wait_loaded(&watch_list.list, remaining).await;
        lists.push(encode_list(watch_list, &state, services.core.now(&view.ledger)));
        let ListState::Ready(indexed) = state else {
            let detail = format!(
                "this node has not loaded watch list {}; see `watchlist ls`",
                watch_list.list.name
            );
            return Err(status::unavailable("INDEX_NOT_READY", &detail, READ_RETRY_DELAY));
        };
        indexes.push((&watch_list.list, indexed));
    }
    type Find<'f> = &'f dyn for<'i> Fn(&'i Index, &str, u8) -> Result<Vec<Hit<'i>>, QueryError>;
    let check_one = |field: String, query: &String, find: Find<'_>| {
        let mut hits = Vec::new();
        for (list, indexed) in &indexes {
            let found = find(&indexed.index, query, threshold.unwrap_or(indexed.threshold))
                .map_err(|error| invalid(&field, error.to_string()))?;
            hits.extend(
                found
                    .iter()
                    .map(|hit| MatchedEntry::from_hit(hit).encode(&list.name, list.version)),
            );
        }
        hits.sort_by_key(|hit| Reverse(hit.score));
        let omitted = saturating_u32(hits.len().saturating_sub(MAX_CHECK_ITEMS));
        hits.truncate(MAX_CHECK_ITEMS);
        let query = query.clone();
        Ok(pb::NameCheck { query, hits, omitted })
    };
    let mut checks: Vec<pb::NameCheck> = block_in_place(|| {
        let names = request.names.iter().enumerate().map(|(position, name)| {
            check_one(format!("names[{position}]"), name, &|index, name, threshold| {
                index.check_name(name, threshold)
            })
        });
        let identifiers = request.identifiers.iter().enumerate().map(|(position, id)| {
            check_one(format!("identifiers[{position}]"), id, &|index, id, _| {
                index.check_identifier(id)
            })
        });
        names.chain(identifiers).collect::<Result<_, Status>>()
    })?;
    for hit in checks
        .iter_mut()
        .flat_map(|check| &mut check.hits)
        .skip(HITS_WITH_FACTS_MAX)
    {
        hit.facts = None;
    }
    Ok(pb::CheckNameResponse {
        checks,
        lists,
        read_point: Some(read_point),
    })
}

fn encode_list(watch_list: &WatchList, state: &ListState, now: Timestamp) -> pb::Watchlist {
    let (state, files, threshold) = match state {
        ListState::Loading | ListState::Building => (pb::WatchlistState::Loading, &[][..], 0),
        ListState::Ready(indexed) => (pb::WatchlistState::Ready, indexed.index.lists(), indexed.threshold),
        ListState::Unreadable | ListState::TooLarge(_) => (pb::WatchlistState::Unreadable, &[][..], 0),
    };
    let published = files.iter().filter_map(|file| file.published.clone()).min();
    pb::Watchlist {
        name: watch_list.list.name.to_string(),
        version: watch_list.list.version.0.to_vec().into(),
        entries: watch_list.list.entries,
        imported_by: watch_list.by.to_string(),
        imported_at_ms: watch_list.at.0,
        max_age_days: watch_list.list.max_age_days,
        stale: watch_list.is_stale(now),
        state: state.into(),
        published: published.unwrap_or_default(),
        threshold: threshold.into(),
    }
}

fn list_name(text: &str) -> Result<ListName, Status> {
    ListName::new(text).map_err(|error| invalid("name", error.to_string()))
}

fn invalid(field: &str, detail: impl Into<String>) -> Status {
    status::invalid(&InvalidField::new(field, detail.into()))
}

fn saturating_u32(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}
