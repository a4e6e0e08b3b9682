//! Follows the decision log, and has the trace of each inspection sent that this node has concluded. Every node adds when it had the
//! conclusion; what a person decides later is sent by the leader.

use portcullis_consensus::Consensus;
use portcullis_domain::codec;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo, NodeId};
use portcullis_domain::policy::Tier;
use tokio_util::sync::CancellationToken;

use super::collector::Collector;
use super::trace::{Homes, Traces};
use crate::closed;
use crate::projection::{self, Projection};

/// Homes that actors had before their last ones are remembered up to this number.
const HOMES_MAX: usize = 10_000;

/// Sends traces until `stop`.
pub async fn follow(traces: Traces, collector: Collector, consensus: Consensus, stop: CancellationToken) {
    let (homes, from) = consensus.peek(|ledger| {
        let homes: Homes = ledger
            .placements()
            .map(|(_, placement)| (placement.epoch, placement.node))
            .collect();
        (homes, ledger.log().size())
    });
    let journeys = Journeys {
        traces,
        collector,
        consensus: consensus.clone(),
        homes,
    };
    projection::project(journeys, &consensus, from, &stop).await;
}

struct Journeys {
    traces: Traces,
    collector: Collector,
    consensus: Consensus,
    homes: Homes,
}

impl Projection for Journeys {
    async fn apply(&mut self, entry: EntryNo, leaf: &Leaf) {
        let Self {
            traces,
            collector,
            consensus,
            homes,
        } = self;
        let me = NodeId(consensus.node());
        match &leaf.event {
            Event::Placed { epoch, node, .. } => {
                if homes.len() >= HOMES_MAX {
                    *homes = consensus.peek(|ledger| {
                        let now = ledger.placements();
                        now.map(|(_, placement)| (placement.epoch, placement.node)).collect()
                    });
                }
                homes.insert(*epoch, *node);
            }
            Event::Concluded {
                inspection, verdict, ..
            }
            | Event::Observed {
                inspection, verdict, ..
            } if traces.keeps(*inspection, verdict.tier == Tier::Release) => {
                collector.send(traces.commit(*inspection, entry, leaf.at, me, collector.now()));
                if matches!(&leaf.actor, Actor::Placed { epoch, .. } if homes.get(epoch) == Some(&me)) {
                    send(traces, collector, consensus, *inspection, homes).await;
                }
            }
            Event::Adjudicated { inspection, .. }
            | Event::Ruled { inspection, .. }
            | Event::Departed { inspection, .. }
            | Event::VisitClosed { inspection, .. }
                if consensus.leads() =>
            {
                if traces.keeps(
                    *inspection,
                    matches!(
                        leaf.event,
                        Event::Departed { .. } | Event::VisitClosed { cleared: true, .. }
                    ),
                ) && let Some(span) = traces.later(*inspection, entry, leaf)
                {
                    collector.send(span);
                }
            }
            _ => {}
        }
    }
}

async fn send(traces: &Traces, collector: &Collector, consensus: &Consensus, no: InspectionNo, homes: &Homes) {
    // The index may lack the last entries for a moment, which are those that matter.
    let indexed = async {
        while consensus.status().indexed < consensus.status().log_size {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    let _ = tokio::time::timeout(std::time::Duration::from_secs(1), indexed).await;
    let course = match closed::course(consensus, no).await {
        Ok(course) => course,
        Err(error) => {
            tracing::debug!(inspection = %no, %error, "cannot build a trace for the inspection");
            return;
        }
    };
    let read = |(entry, bytes): (u64, bytes::Bytes)| Some((EntryNo(entry), codec::from_bytes::<Leaf>(&bytes).ok()?));
    let course: Vec<_> = course.into_iter().filter_map(read).collect();
    for span in traces.screening(no, &course, homes) {
        collector.send(span);
    }
}
