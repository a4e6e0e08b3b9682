//! A simulated terminal system that announces containers, with the retries and duplicates that real systems produce.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::Announcement;
use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use tokio::task::JoinSet;

use super::client::{Client, is_final_outcome};
use super::documents;
use super::shared::{InFlightGuard, Shared};
use crate::history::Request;

/// Maximum concurrent announcements per terminal system.
const MAX_IN_FLIGHT: usize = 12;
/// Number of past requests retained for late resends.
const MAX_PAST_REQUESTS: usize = 64;
/// Each time it has sent this many announcements, the terminal may resend an old request.
const LATE_RESEND_PERIOD: u64 = 12;

/// Announces this terminal's share of the planned visits, cycling through them until the workload winds down.
pub(super) async fn run(mut client: Client, terminal_index: u32, terminal_count: u32) {
    let shared = client.shared.clone();
    if !shared
        .plan
        .visits()
        .iter()
        .any(|visit| visit.index % terminal_count == terminal_index)
    {
        return;
    }
    let mut in_flight = JoinSet::new();
    let mut past_requests: VecDeque<Arc<Request>> = VecDeque::new();
    let mut sent = 0;
    for round in 0_u64.. {
        let plan_start = shared.port_clock().await.now();
        for visit in shared.plan.visits() {
            if visit.index % terminal_count != terminal_index {
                continue;
            }
            // Read the clock on each iteration, because it is resynchronised periodically.
            let time = shared.port_clock().await;
            let due = plan_start.plus_millis(visit.ready_after_ms);
            tokio::time::sleep(time.real_duration(due.millis_since(time.now()))).await;
            while in_flight.len() >= MAX_IN_FLIGHT {
                in_flight.join_next().await;
            }
            while in_flight.try_join_next().is_some() {}
            let guard = shared.begin_announcement();
            if shared.is_winding_down() {
                drop(guard);
                // Finish the announcements in flight and start no more.
                while in_flight.join_next().await.is_some() {}
                return;
            }
            let source = format!("tos-{terminal_index}");
            let declared = build_announcement(&shared, visit, plan_start);
            let request = Arc::new(encode_request(&declared, &source, &format!("{round}.{}", visit.index)));
            // Do not keep requests with a document flaw for late resends. Such a resend could deliver the manifest
            // before the stowage plan, and the plan would then open an inspection that never gets a manifest.
            if !shared.options.selective || documents::flaw(visit).is_none() {
                past_requests.push_back(request.clone());
            }
            if past_requests.len() > MAX_PAST_REQUESTS {
                past_requests.pop_front();
            }
            let visit_client = Client::new(&shared, format!("{source}/{round}.{}", visit.index));
            in_flight.spawn(announce(visit_client, visit.clone(), declared, request, guard));
            sent += 1;
            if sent % LATE_RESEND_PERIOD == 0
                && client.misbehaves(|rates| rates.repeat * 4)
                && let Some(old) = past_requests.make_contiguous().choose(&mut client.rng).cloned()
            {
                let mut resend_client = Client::new(&shared, format!("{source}/late.{sent}"));
                let guard = shared.begin_announcement();
                in_flight.spawn(async move {
                    let _guard = guard;
                    resend_client.send_shared(&old).await;
                });
            }
        }
    }
}

/// Sends one announcement. May also resend it, reuse its request id, or duplicate it from a second system.
async fn announce(
    mut client: Client,
    visit: Visit,
    declared: Announcement,
    request: Arc<Request>,
    _guard: InFlightGuard,
) {
    let shared = client.shared.clone();
    let sends_twice = client.misbehaves(|rates| rates.repeat);
    let plan = documents::stowage_plan(&declared, &visit).filter(|_| shared.options.selective);
    if let Some(plan) = plan {
        let plan = self::encode_request(&plan, "tos-stowage", &client.name);
        client.send_with_retries(&Arc::new(plan)).await;
        client.pause(shared.options.pause * 3).await;
        // Without its manifest the container would wait for ever.
        while !is_final_outcome(&client.send_with_retries(&request).await) {}
    } else if sends_twice {
        // Send the same request twice concurrently.
        let mut twin = Client::new(&shared, format!("{}/twin", client.name));
        tokio::join!(client.send_with_retries(&request), twin.send_shared(&request));
    } else {
        client.send_with_retries(&request).await;
    }
    if client.misbehaves(|rates| rates.repeat) {
        let wait = client.rng.random_range(50..5000);
        tokio::time::sleep(Duration::from_millis(wait)).await;
        client.send_shared(&request).await;
    }
    if client.misbehaves(|rates| rates.reuse)
        && let Request::Announce(original) = &*request
    {
        let mut modified = original.clone();
        if let Some(announcement) = &mut modified.announcement {
            announcement.priority = (announcement.priority + 1) % 200;
        }
        client.send(Request::Announce(modified)).await;
    }
    // Sometimes a second system announces the same container.
    if client.misbehaves(|rates| rates.both) {
        let tag = format!("{}.{}", client.name, visit.index);
        client
            .send(self::encode_request(&declared, "tos-shipping-line", &tag))
            .await;
    }
}

/// Builds the `Announce` request that `source` sends for a visit.
pub(super) fn announce_request(
    shared: &Shared,
    visit: &Visit,
    plan_start: Timestamp,
    source: &str,
    tag: &str,
) -> Request {
    encode_request(&build_announcement(shared, visit, plan_start), source, tag)
}

fn build_announcement(shared: &Shared, visit: &Visit, plan_start: Timestamp) -> Announcement {
    let mut announcement = visit.announcement_for_start(plan_start);
    if shared.options.selective {
        documents::add_routing_and_flaw(&mut announcement, visit);
    }
    if let Some(ended) = shared.containers().ended_visits.get(announcement.equipment.as_str()) {
        documents::assign_new_voyage(&mut announcement.manifest, ended.len());
    }
    announcement
}

fn encode_request(announcement: &Announcement, source: &str, tag: &str) -> Request {
    Request::Announce(pb::AnnounceRequest {
        context: Some(pb::RequestContext {
            source: source.to_owned(),
            request_id: format!("visit-{tag}"),
            principal: "gate-clerk".to_owned(),
        }),
        announcement: Some(portcullis_wire::announcement::encode_announcement(announcement)),
    })
}
