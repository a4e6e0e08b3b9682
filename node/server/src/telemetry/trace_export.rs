//! Trace export: follows the decision log and exports the trace of each inspection that this node concluded. Every node adds a
//! span for when it received the conclusion. The leader exports later decisions by people.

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

/// The number of remembered actor placements at which past ones are dropped.
const PLACEMENTS_MAX: usize = 10_000;

/// Exports traces until `stop`.
pub async fn follow(traces: Traces, collector: Collector, consensus: Consensus, stop: CancellationToken) {
    let (placements, from) = consensus.peek(|ledger| {
        let placements: Homes = ledger
            .placements()
            .map(|(_, placement)| (placement.epoch, placement.node))
            .collect();
        (placements, ledger.log().size())
    });
    let export = TraceExport {
        traces,
        collector,
        consensus: consensus.clone(),
        placements,
    };
    projection::project(export, &consensus, from, &stop).await;
}

struct TraceExport {
    traces: Traces,
    collector: Collector,
    consensus: Consensus,
    placements: Homes,
}

impl Projection for TraceExport {
    async fn apply(&mut self, entry: EntryNo, leaf: &Leaf) {
        let Self {
            traces,
            collector,
            consensus,
            placements,
        } = self;
        let me = NodeId(consensus.node());
        match &leaf.event {
            Event::Placed { epoch, node, .. } => {
                if placements.len() >= PLACEMENTS_MAX {
                    *placements = consensus.peek(|ledger| {
                        let now = ledger.placements();
                        now.map(|(_, placement)| (placement.epoch, placement.node)).collect()
                    });
                }
                placements.insert(*epoch, *node);
            }
            Event::Concluded {
                inspection, verdict, ..
            }
            | Event::Observed {
                inspection, verdict, ..
            } if traces.keeps(*inspection, verdict.tier == Tier::Release) => {
                collector.send(traces.commit(*inspection, entry, leaf.at, me, collector.now()));
                if matches!(&leaf.actor, Actor::Placed { epoch, .. } if placements.get(epoch) == Some(&me)) {
                    send(traces, collector, consensus, *inspection, placements).await;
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

async fn send(traces: &Traces, collector: &Collector, consensus: &Consensus, no: InspectionNo, placements: &Homes) {
    // The index may briefly lag behind the newest entries, which are the ones needed here.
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
    for span in traces.screening(no, &course, placements) {
        collector.send(span);
    }
}
