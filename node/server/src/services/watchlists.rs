//! The watch-list service: imports lists, checks names against them and manages inspections' hits.

mod hits;
mod import;

use std::cmp::Reverse;

use portcullis_actors::block_in_place;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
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

use super::{AGAIN_AFTER, Asked, Gateway, Viewed, absent};
use crate::selector::{ListState, Listed};

/// Maximum number of names and identifiers per check, and of hits returned for each.
const CHECK_MAX: usize = 100;

#[tonic::async_trait]
impl WatchlistService for Gateway {
    async fn import_watchlist(
        &self,
        request: Request<pb::ImportWatchlistRequest>,
    ) -> Result<Response<pb::ImportWatchlistResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        import::import(self, &asked, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn list_watchlists(
        &self,
        request: Request<pb::ListWatchlistsRequest>,
    ) -> Result<Response<pb::ListWatchlistsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let Viewed { view, read_point } = self.core.view(request.into_inner().consistency, &asked).await?;
        let (lists, now) = (view.ledger.watch_lists(), self.core.now(&view.ledger));
        Ok(Response::new(pb::ListWatchlistsResponse {
            lists: lists
                .map(|one| encode_list(one, &self.lists.state(&one.list), now))
                .collect(),
            read_point: Some(read_point),
        }))
    }

    async fn remove_watchlist(
        &self,
        request: Request<pb::RemoveWatchlistRequest>,
    ) -> Result<Response<pb::RemoveWatchlistResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let request = request.into_inner();
        let context = decode_context(request.context).map_err(|field| status::invalid(&field))?;
        let body = ExternalBody::Targeting(TargetingCommand::RemoveList {
            name: list_name(&request.name)?,
            reason: request.reason,
        });
        let applied = self.core.write(context.command(body), &asked).await?;
        Ok(Response::new(pb::RemoveWatchlistResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }

    async fn check_name(
        &self,
        request: Request<pb::CheckNameRequest>,
    ) -> Result<Response<pb::CheckNameResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let response = check(self, &asked, request.into_inner()).await?;
        // Omit the names, because the access log cannot be erased.
        let detail = format!("watchlist check of {} values", response.checks.len());
        self.access_log.record_look(&asked.caller, "list", 0, detail).await?;
        Ok(Response::new(response))
    }

    async fn list_hits(&self, request: Request<pb::ListHitsRequest>) -> Result<Response<pb::ListHitsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let response = hits::list(&self.core, &asked, request.into_inner()).await?;
        let detail = format!("{} watchlist hits", response.equipment_id);
        self.access_log
            .record_look(&asked.caller, "case", response.inspection, detail)
            .await?;
        Ok(Response::new(response))
    }

    async fn list_open_hits(
        &self,
        request: Request<pb::ListOpenHitsRequest>,
    ) -> Result<Response<pb::ListOpenHitsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let response = hits::list_open(&self.core, &asked, request.into_inner()).await?;
        // The response contains names, so record one access per inspection, as `list_hits` does.
        for one in &response.inspections {
            let detail = format!("{} watchlist hits", one.equipment_id);
            self.access_log
                .record_look(&asked.caller, "case", one.inspection, detail)
                .await?;
        }
        Ok(Response::new(response))
    }

    async fn dismiss_hit(
        &self,
        request: Request<pb::DismissHitRequest>,
    ) -> Result<Response<pb::DismissHitResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        hits::dismiss(&self.core, &asked, request.into_inner())
            .await
            .map(Response::new)
    }
}

/// Checks names and identifiers against all watch lists. Fails instead of reporting "no hit" if any list is
/// unavailable.
async fn check(
    gateway: &Gateway,
    asked: &Asked,
    request: pb::CheckNameRequest,
) -> Result<pb::CheckNameResponse, Status> {
    let deadline = Instant::now() + asked.within;
    if !(1..=CHECK_MAX).contains(&(request.names.len() + request.identifiers.len())) {
        return Err(invalid("names", format!("give 1 to {CHECK_MAX} names and identifiers")));
    }
    let threshold = match u8::try_from(request.threshold) {
        Ok(0) => None,
        Ok(threshold @ ..=100) => Some(threshold),
        _ => return Err(invalid("threshold", "give a score from 1 to 100")),
    };
    let Viewed { view, read_point } = gateway.core.view(request.consistency, asked).await?;
    let current: Vec<WatchList> = view.ledger.watch_lists().cloned().collect();
    if current.is_empty() {
        let why = "the cluster has no watch list; import one (`watchlist import`), or check against files (`--list`)";
        return Err(absent(RefusalReason::UnknownList, "", why.to_owned()));
    }
    let (mut indexes, mut lists) = (Vec::new(), Vec::new());
    for one in &current {
        let left = deadline.saturating_duration_since(Instant::now());
        let state = gateway.lists.loaded(&one.list, left).await;
        lists.push(encode_list(one, &state, gateway.core.now(&view.ledger)));
        let ListState::Ready(indexed) = state else {
            let why = format!(
                "this node has not loaded watch list {}; see `watchlist ls`",
                one.list.name
            );
            return Err(status::unavailable("INDEX_NOT_READY", &why, AGAIN_AFTER));
        };
        indexes.push((&one.list, indexed));
    }
    type Find<'f> = &'f dyn for<'i> Fn(&'i Index, &str, u8) -> Result<Vec<Hit<'i>>, QueryError>;
    let check_one = |field: String, query: &String, find: Find<'_>| {
        let mut hits = Vec::new();
        for (list, indexed) in &indexes {
            let found = find(&indexed.index, query, threshold.unwrap_or(indexed.threshold))
                .map_err(|error| invalid(&field, error.to_string()))?;
            hits.extend(found.iter().map(|hit| Listed::of(hit).encode(&list.name, list.version)));
        }
        hits.sort_by_key(|hit| Reverse(hit.score));
        let omitted = count(hits.len().saturating_sub(CHECK_MAX));
        hits.truncate(CHECK_MAX);
        let query = query.clone();
        Ok(pb::NameCheck { query, hits, omitted })
    };
    let checks = block_in_place(|| {
        let names = request.names.iter().enumerate().map(|(at, name)| {
            check_one(format!("names[{at}]"), name, &|index, name, threshold| {
                index.check_name(name, threshold)
            })
        });
        let identifiers = request.identifiers.iter().enumerate().map(|(at, id)| {
            check_one(format!("identifiers[{at}]"), id, &|index, id, _| {
                index.check_identifier(id)
            })
        });
        names.chain(identifiers).collect::<Result<_, Status>>()
    })?;
    Ok(pb::CheckNameResponse {
        checks,
        lists,
        read_point: Some(read_point),
    })
}

fn encode_list(one: &WatchList, state: &ListState, now: Timestamp) -> pb::Watchlist {
    let (state, files, threshold) = match state {
        ListState::Loading | ListState::Building => (pb::WatchlistState::Loading, &[][..], 0),
        ListState::Ready(indexed) => (pb::WatchlistState::Ready, indexed.index.lists(), indexed.threshold),
        ListState::Unreadable | ListState::TooLarge(_) => (pb::WatchlistState::Unreadable, &[][..], 0),
    };
    let published = files.iter().filter_map(|file| file.published.clone()).min();
    pb::Watchlist {
        name: one.list.name.to_string(),
        version: one.list.version.0.to_vec().into(),
        entries: one.list.entries,
        imported_by: one.by.to_string(),
        imported_at_ms: one.at.0,
        max_age_days: one.list.max_age_days,
        stale: one.is_stale(now),
        state: state.into(),
        published: published.unwrap_or_default(),
        threshold: threshold.into(),
    }
}

fn list_name(text: &str) -> Result<ListName, Status> {
    ListName::new(text).map_err(|error| invalid("name", error.to_string()))
}

fn invalid(field: &str, why: impl Into<String>) -> Status {
    status::invalid(&InvalidField::new(field, why.into()))
}

fn count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}
