//! The base of every simulated client: a name, a private RNG, and RPC helpers that record each call in the history.

use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1 as pb;
use prost::Message as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::options::Misbehaviour;
use super::shared::Shared;
use crate::history::Request;
use crate::write::CallOutcome;

const MAX_ATTEMPTS: u32 = 40;

pub(super) struct Client {
    pub(super) shared: Arc<Shared>,
    pub(super) name: Arc<str>,
    pub(super) rng: ChaCha8Rng,
    request_counter: u64,
}

impl Client {
    /// Creates a client. Its RNG depends only on the port's seed and `name`, so other clients cannot affect it.
    pub(super) fn new(shared: &Arc<Shared>, name: impl Into<String>) -> Self {
        let name: String = name.into();
        let mut rng = ChaCha8Rng::seed_from_u64(shared.options.seed);
        rng.set_stream(rng_stream_id(&name));
        Self {
            shared: shared.clone(),
            name: name.into(),
            rng,
            request_counter: shared.options.first_request,
        }
    }

    /// Sends a request once, to a random node.
    pub(super) async fn send(&mut self, request: Request) -> CallOutcome {
        self.send_shared(&Arc::new(request)).await
    }

    /// Like `send`, for a request that is already in an `Arc`.
    pub(super) async fn send_shared(&mut self, request: &Arc<Request>) -> CallOutcome {
        let Some((node, _)) = self.shared.nodes.choose_random(&mut self.rng) else {
            tokio::time::sleep(self.shared.options.pause).await;
            return CallOutcome::Unknown;
        };
        self.shared.send(&self.name, node, request).await
    }

    /// Retries on random nodes until the outcome is final or the attempts run out.
    pub(super) async fn send_with_retries(&mut self, request: &Arc<Request>) -> CallOutcome {
        let mut outcome = CallOutcome::Unknown;
        for _ in 0..MAX_ATTEMPTS {
            outcome = self.send_shared(request).await;
            if is_final_outcome(&outcome) {
                return outcome;
            }
            self.pause(self.shared.options.pause).await;
        }
        outcome
    }

    /// Lists one page of inspections at these stages, using a local read on a random node.
    pub(super) async fn list_inspections(&mut self, stages: &[pb::Stage]) -> Vec<pb::Inspection> {
        let request = Request::ListInspections(pb::ListInspectionsRequest {
            stages: stages.iter().map(|stage| (*stage).into()).collect(),
            page_size: 20,
            consistency: pb::Consistency::Local.into(),
            view: pb::InspectionView::Basic.into(),
            ..pb::ListInspectionsRequest::default()
        });
        let CallOutcome::Applied(bytes) = self.send(request).await else {
            return Vec::new();
        };
        pb::ListInspectionsResponse::decode(&*bytes)
            .unwrap_or_default()
            .inspections
    }

    /// Sends a write with retries, and occasionally sends a duplicate afterwards.
    pub(super) async fn write(&mut self, request: Request) -> CallOutcome {
        let request = Arc::new(request);
        let outcome = self.send_with_retries(&request).await;
        if self.misbehaves(|rates| rates.repeat) {
            self.send_shared(&request).await;
        }
        outcome
    }

    /// Decides at random whether the client misbehaves now. `rate` picks the probability, in permille, from the
    /// configured rates. Always returns `false` once the workload winds down.
    pub(super) fn misbehaves(&mut self, rate: impl Fn(&Misbehaviour) -> u32) -> bool {
        let roll = self.rng.random_range(0..1000);
        !self.shared.is_winding_down() && roll < rate(&self.shared.options.misbehaviour)
    }

    /// Sleeps for a random time that averages `mean`.
    pub(super) async fn pause(&mut self, mean: Duration) {
        let factor = self.rng.random_range(0.2..1.8);
        tokio::time::sleep(mean.mul_f64(factor)).await;
    }

    /// Returns a request context with a fresh request id.
    pub(super) fn context(&mut self, source: &str, principal: &str) -> Option<pb::RequestContext> {
        self.request_counter += 1;
        Some(pb::RequestContext {
            source: source.to_owned(),
            request_id: format!("{}.{}", self.name, self.request_counter),
            principal: principal.to_owned(),
        })
    }
}

/// Returns whether the ledger caches this refusal, so that a retry with the same id is refused again.
pub fn is_final_refusal(reason: &str) -> bool {
    // These refusals occur during bootstrap or an upgrade and are not cached.
    let transient = [RefusalReason::NotFounded, RefusalReason::VersionNotActive];
    RefusalReason::ALL
        .iter()
        .any(|known| !transient.contains(known) && known.as_str() == reason)
}

/// Returns whether a retry would have the same outcome.
pub(super) fn is_final_outcome(outcome: &CallOutcome) -> bool {
    match outcome {
        CallOutcome::Applied(_) => true,
        CallOutcome::Refused(reason) => is_final_refusal(reason),
        CallOutcome::Unknown => false,
    }
}

/// Derives an RNG stream id from a name, using 64-bit FNV-1a.
fn rng_stream_id(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
