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

use super::client::{Client, is_known};
use super::papers;
use super::shared::{Asking, Shared};
use crate::history::Request;

/// Maximum concurrent announcements per terminal system.
const AT_ONCE: usize = 12;
/// Number of past requests retained for late resends.
const REMEMBERED: usize = 64;
/// Number of announcements between chances to resend an old request.
const LATE_EVERY: u64 = 12;

/// Announces this terminal's share of the planned visits, cycling through them until the port is calm.
pub(super) async fn run(mut client: Client, number: u32, of: u32) {
    let shared = client.shared.clone();
    if !shared.plan.visits().iter().any(|visit| visit.index % of == number) {
        return;
    }
    let mut under_way = JoinSet::new();
    let mut past: VecDeque<Arc<Request>> = VecDeque::new();
    let mut sent = 0;
    for round in 0_u64.. {
        let begin = shared.time().await.now();
        for visit in shared.plan.visits() {
            if visit.index % of != number {
                continue;
            }
            // Read the clock on each iteration, because it is resynchronised periodically.
            let time = shared.time().await;
            let due = begin.plus_millis(visit.ready_after_ms);
            tokio::time::sleep(time.real_wait(due.millis_since(time.now()))).await;
            while under_way.len() >= AT_ONCE {
                under_way.join_next().await;
            }
            while under_way.try_join_next().is_some() {}
            let asking = shared.asking();
            if shared.is_calm() {
                drop(asking);
                // Finish the announcements in flight and start no more.
                while under_way.join_next().await.is_some() {}
                return;
            }
            let source = format!("tos-{number}");
            let declared = declared(&shared, visit, begin);
            let request = Arc::new(request(&declared, &source, &format!("{round}.{}", visit.index)));
            // A late resend must not overtake the stowage plan, which would then open an inspection that gets no
            // manifest.
            if !shared.options.selective || papers::flaw(visit).is_none() {
                past.push_back(request.clone());
            }
            if past.len() > REMEMBERED {
                past.pop_front();
            }
            let one = Client::new(&shared, format!("{source}/{round}.{}", visit.index));
            under_way.spawn(announce(one, visit.clone(), declared, request, asking));
            sent += 1;
            if sent % LATE_EVERY == 0
                && client.misbehaves(|share| share.repeat * 4)
                && let Some(old) = past.make_contiguous().choose(&mut client.rng).cloned()
            {
                let mut again = Client::new(&shared, format!("{source}/late.{sent}"));
                let asking = shared.asking();
                under_way.spawn(async move {
                    let _asking = asking;
                    again.ask_shared(&old).await;
                });
            }
        }
    }
}

/// Sends one announcement. May also resend it, reuse its request id, or duplicate it from a second system.
async fn announce(mut client: Client, visit: Visit, declared: Announcement, request: Arc<Request>, _asking: Asking) {
    let shared = client.shared.clone();
    let hasty = client.misbehaves(|share| share.repeat);
    let plan = papers::plan(&declared, &visit).filter(|_| shared.options.selective);
    if let Some(plan) = plan {
        let plan = self::request(&plan, "tos-stowage", &client.name);
        client.insist(&Arc::new(plan)).await;
        client.pause(shared.options.pause * 3).await;
        // Without its manifest the container would wait for ever.
        while !is_known(&client.insist(&request).await) {}
    } else if hasty {
        // Send the same request twice concurrently.
        let mut twin = Client::new(&shared, format!("{}/twin", client.name));
        tokio::join!(client.insist(&request), twin.ask_shared(&request));
    } else {
        client.insist(&request).await;
    }
    if client.misbehaves(|share| share.repeat) {
        let wait = client.rng.random_range(50..5000);
        tokio::time::sleep(Duration::from_millis(wait)).await;
        client.ask_shared(&request).await;
    }
    if client.misbehaves(|share| share.reuse)
        && let Request::Announce(asked) = &*request
    {
        let mut other = asked.clone();
        if let Some(announcement) = &mut other.announcement {
            announcement.priority = (announcement.priority + 1) % 200;
        }
        client.ask(Request::Announce(other)).await;
    }
    if client.misbehaves(|share| share.both) {
        let tag = format!("{}.{}", client.name, visit.index);
        client.ask(self::request(&declared, "tos-shipping-line", &tag)).await;
    }
}

/// Builds the `Announce` request that `source` sends for a visit.
pub(super) fn announcement(shared: &Shared, visit: &Visit, begin: Timestamp, source: &str, tag: &str) -> Request {
    request(&declared(shared, visit, begin), source, tag)
}

fn declared(shared: &Shared, visit: &Visit, begin: Timestamp) -> Announcement {
    let mut announcement = visit.announcement_from(begin);
    if shared.options.selective {
        papers::complete(&mut announcement, visit);
    }
    if let Some(ended) = shared.world().ended.get(announcement.equipment.as_str()) {
        papers::renumber(&mut announcement.manifest, ended.len());
    }
    announcement
}

fn request(announcement: &Announcement, source: &str, tag: &str) -> Request {
    Request::Announce(pb::AnnounceRequest {
        context: Some(pb::RequestContext {
            source: source.to_owned(),
            request_id: format!("visit-{tag}"),
            principal: "gate-clerk".to_owned(),
        }),
        announcement: Some(portcullis_wire::announcement::encode_announcement(announcement)),
    })
}
