//! What every client of the port has: a name, draws of its own, and calls that are put down.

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
use crate::write::Told;

/// A client asks again so often until it knows.
const TRIES: u32 = 40;

/// One client.
pub(super) struct Client {
    pub(super) shared: Arc<Shared>,
    pub(super) name: Arc<str>,
    pub(super) rng: ChaCha8Rng,
    ids: u64,
}

impl Client {
    /// The client of this name. Its draws depend on the port's seed and its name, and on nothing that others do.
    pub(super) fn new(shared: &Arc<Shared>, name: impl Into<String>) -> Self {
        let name: String = name.into();
        let mut rng = ChaCha8Rng::seed_from_u64(shared.options.seed);
        rng.set_stream(stream(&name));
        Self {
            shared: shared.clone(),
            name: name.into(),
            rng,
            ids: shared.options.first_request,
        }
    }

    /// Asks any node, once.
    pub(super) async fn ask(&mut self, request: Request) -> Told {
        self.ask_shared(&Arc::new(request)).await
    }

    /// Asks any node, once, for a request that others may hold, too.
    pub(super) async fn ask_shared(&mut self, request: &Arc<Request>) -> Told {
        let Some((node, _)) = self.shared.nodes.any(&mut self.rng) else {
            tokio::time::sleep(self.shared.options.pause).await;
            return Told::Unknown;
        };
        self.shared.ask(&self.name, node, request).await
    }

    /// Asks one node after the other until the answer is known and final, as a careful system does.
    pub(super) async fn insist(&mut self, request: &Arc<Request>) -> Told {
        let mut told = Told::Unknown;
        for _ in 0..TRIES {
            told = self.ask_shared(request).await;
            if is_known(&told) {
                return told;
            }
            self.pause(self.shared.options.pause).await;
        }
        told
    }

    /// Some inspections at these stages, as some node sees them.
    pub(super) async fn at_stages(&mut self, stages: &[pb::Stage]) -> Vec<pb::Inspection> {
        let request = Request::ListInspections(pb::ListInspectionsRequest {
            stages: stages.iter().map(|stage| (*stage).into()).collect(),
            page_size: 20,
            consistency: pb::Consistency::Local.into(),
            view: pb::InspectionView::Basic.into(),
            ..pb::ListInspectionsRequest::default()
        });
        let Told::Applied(bytes) = self.ask(request).await else {
            return Vec::new();
        };
        pb::ListInspectionsResponse::decode(&*bytes)
            .unwrap_or_default()
            .inspections
    }

    /// Insists on a write, and now and then repeats it afterwards.
    pub(super) async fn write(&mut self, request: Request) -> Told {
        let request = Arc::new(request);
        let told = self.insist(&request).await;
        if self.misbehaves(|share| share.repeat) {
            self.ask_shared(&request).await;
        }
        told
    }

    /// True so many times of a thousand, and never once the port is calm.
    pub(super) fn misbehaves(&mut self, share: impl Fn(&Misbehaviour) -> u32) -> bool {
        let draw = self.rng.random_range(0..1000);
        !self.shared.is_calm() && draw < share(&self.shared.options.misbehaviour)
    }

    /// Waits about so long.
    pub(super) async fn pause(&mut self, mean: Duration) {
        let factor = self.rng.random_range(0.2..1.8);
        tokio::time::sleep(mean.mul_f64(factor)).await;
    }

    /// A context under a request id that was never used.
    pub(super) fn context(&mut self, source: &str, principal: &str) -> Option<pb::RequestContext> {
        self.ids += 1;
        Some(pb::RequestContext {
            source: source.to_owned(),
            request_id: format!("{}.{}", self.name, self.ids),
            principal: principal.to_owned(),
        })
    }
}

/// Asking again under the same id gives the same refusal: it is the ledger's own.
pub fn is_final(reason: &str) -> bool {
    // A cluster that is still being founded or upgraded does not keep these answers.
    let passing = [RefusalReason::NotFounded, RefusalReason::VersionNotActive];
    RefusalReason::ALL
        .iter()
        .any(|known| !passing.contains(known) && known.as_str() == reason)
}

/// Whether asking again would tell nothing new.
pub(super) fn is_known(told: &Told) -> bool {
    match told {
        Told::Applied(_) => true,
        Told::Refused(reason) => is_final(reason),
        Told::Unknown => false,
    }
}

/// FNV-1a, 64 bits: a stream of draws for each name.
fn stream(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
