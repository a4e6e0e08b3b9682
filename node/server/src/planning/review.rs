//! On the leader: plays each terminal's outlook every few seconds, and acts on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_consensus::Consensus;
use portcullis_domain::version::Rule;
use portcullis_planning::duties::{Review, Reviewer};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{AbsentDevices, Outlooks};
use crate::clock::PortTime;
use crate::heartbeat::Heartbeats;

const INTERVAL: Duration = Duration::from_secs(2);
/// After an election, devices need this long to attach to their lanes again.
const ELECTION_GRACE: Duration = Duration::from_secs(6);
/// The pause after a review is at least this multiple of its duration, which bounds its share of a processor.
const PAUSE_FACTOR: u32 = 10;

pub(super) async fn watch(
    outlooks: &Outlooks,
    consensus: &Consensus,
    heartbeats: &Heartbeats,
    port_time: &PortTime,
    stop: CancellationToken,
) {
    let (mut pause, mut reviewer) = (ELECTION_GRACE, Reviewer::default());
    // Forget the figures of an earlier term.
    outlooks.set_endangered(BTreeMap::new());
    while tokio::time::timeout(pause, stop.cancelled()).await.is_err() {
        let (ledger, began) = (Arc::clone(&consensus.view().ledger), Instant::now());
        let review = match ledger.is_rule_active(Rule::LanesArePlanned) {
            true => {
                let absent = AbsentDevices::reported(&ledger, heartbeats);
                block_in_place(|| reviewer.review(&ledger, &absent.workloads(&ledger, port_time.now())))
            }
            false => Review::default(),
        };
        outlooks.set_endangered(review.endangered);
        pause = INTERVAL.max(began.elapsed() * PAUSE_FACTOR);
        super::propose(consensus, review.commands, &stop).await;
    }
}
