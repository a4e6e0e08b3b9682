//! Selection decides which checks each container gets. This module computes the inputs that the ledger cannot compute
//! itself: the proof of the random draw, watch-list hits, risk indicators and the trader's history. The leader proposes
//! these inputs, and the ledger makes the selection.

mod alarms;
mod collectors;
mod departures;
mod draw_key;
mod gate_answers;
mod held_bills;
mod hits;
mod indicators;
mod inputs;
mod jobs;
mod lists;
mod partners;
mod queue;
mod routine_text;
mod screenings;
mod store_calls;
mod worker;

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::outcome::Outcome;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub(crate) use self::draw_key::{DRAW_KEY_BYTES, prepare_draw_key, prepare_draw_key_replacement};
pub(crate) use self::gate_answers::recent_lists;
pub(crate) use self::hits::{HitRecord, MatchedEntry};
pub(crate) use self::lists::{ListState, WatchListFiles, WatchListIndexes};
pub(crate) use self::routine_text::routine_text_hits;
use crate::actor_ports::command_without_timestamp;
use crate::clock::PortTime;
use crate::heartbeat::Heartbeats;
use crate::personal::PersonalData;
use crate::search::SearchIndex;
use crate::tasks::{supervise, while_leader};

/// The parts of a node that the selector uses.
#[derive(Clone)]
struct Selector {
    consensus: Consensus,
    personal: PersonalData,
    heartbeats: Heartbeats,
    port_time: PortTime,
    lists: WatchListIndexes,
    partners: partners::Partners,
    indicators: Arc<indicators::IndicatorScorer>,
}

/// Starts the selector, and the task that keeps this node's watch lists indexed.
pub(crate) fn start(
    consensus: &Consensus,
    personal: &PersonalData,
    heartbeats: &Heartbeats,
    port_time: &PortTime,
    config: &portcullis_config::NodeConfig,
    index: Option<SearchIndex>,
    stop: &CancellationToken,
) -> WatchListIndexes {
    let lists = WatchListIndexes::default();
    supervise!(
        heartbeats.tasks(),
        "watch-lists",
        stop,
        [lists, consensus, personal],
        async move {
            stop.run_until_cancelled(lists.follow(&consensus, &personal)).await;
        }
    );
    let selector = Selector {
        consensus: consensus.clone(),
        personal: personal.clone(),
        heartbeats: heartbeats.clone(),
        port_time: port_time.clone(),
        lists: lists.clone(),
        partners: partners::Partners::new(consensus, &lists, config),
        indicators: Arc::new(indicators::IndicatorScorer::new(&config.goods.vague_terms, index)),
    };
    supervise!(heartbeats.tasks(), "selector", stop, [selector], async move {
        let consensus = &selector.consensus;
        while_leader(consensus.node(), consensus.leadership(), &stop, |term_stop| {
            selector.run_as_leader(term_stop)
        })
        .await;
    });
    lists
}

impl Selector {
    /// Runs for one leader term. A new leader checks every open inspection.
    async fn run_as_leader(&self, term_stop: CancellationToken) {
        let (key_sender, key) = watch::channel(None);
        let (delayed_sender, delayed) = watch::channel(BTreeSet::new());
        let screenings = screenings::Screenings::default();
        let work = futures::future::join5(
            Box::pin(worker::run(self, &screenings, key, delayed_sender)),
            Box::pin(draw_key::maintain(self, key_sender)),
            Box::pin(alarms::watch_lists_and_rules(self)),
            Box::pin(alarms::watch_progress(self, delayed)),
            Box::pin(self.partners.run_as_leader(self)),
        );
        let work = futures::future::join4(
            work,
            Box::pin(departures::watch(self, &screenings)),
            Box::pin(held_bills::watch(self)),
            Box::pin(self.indicators.load_profiles(&self.consensus)),
        );
        term_stop.run_until_cancelled(work).await;
    }

    /// Proposes `commands` and returns whether each was applied.
    async fn propose(&self, commands: Vec<ClusterCommand>) -> Vec<bool> {
        let command = |command| command_without_timestamp(CommandBody::Cluster(command), String::new());
        let outcomes = self
            .consensus
            .propose(commands.into_iter().map(command).collect())
            .await;
        let applied = outcomes.into_iter().map(|outcome| {
            let applied = matches!(outcome, Ok(Outcome::Applied(_)));
            if !applied {
                tracing::debug!(?outcome, "a command of the selector was not applied");
            }
            applied
        });
        applied.collect()
    }
}
