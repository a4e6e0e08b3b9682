//! Follows the decision log and exports traces.
//!
//! Each node exports the spans of the results recorded by its own actors. The leader exports all other results, and
//! decisions made by people. Every node also adds a span that shows when it received a conclusion.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::codec;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo, NodeId};
use portcullis_domain::policy::Tier;
use tokio_util::sync::CancellationToken;

use super::collector::Collector;
use super::trace::{Homes, Origins, Traces, is_stop, result_of};
use crate::closed::{self, CourseError};
use crate::projection::{self, Projection};

/// Past placements are evicted when the map reaches this size.
const PLACEMENTS_MAX: usize = 10_000;

/// Exports traces until `stop` is cancelled.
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
        let Some(no) = result_of(&leaf.event) else { return };
        let is_exporter = match &leaf.actor {
            Actor::Placed { epoch, .. } => placements.get(epoch) == Some(&me),
            _ => consensus.leads(),
        };
        // A cheap check that avoids reading the log for most routine releases.
        let may_have_trace = || {
            is_stop(&leaf.event)
                || consensus.peek(|ledger| {
                    ledger
                        .inspection(no)
                        .is_none_or(|case| !case.scans.is_empty() || traces.has_trace(case))
                })
        };
        if is_exporter
            && may_have_trace()
            && let Err(error) = Box::pin(self.export(no, entry)).await
        {
            tracing::debug!(inspection = %no, %error, "cannot build a trace for the inspection");
        }
    }
}

impl TraceExport {
    async fn export(&self, no: InspectionNo, result: EntryNo) -> Result<(), CourseError> {
        // The index may briefly lag behind the newest entries, which are the ones needed here.
        let indexed = async {
            while self.consensus.status().indexed <= result.0 {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let _ = tokio::time::timeout(Duration::from_secs(1), indexed).await;
        let course = self.course(no, result).await?;
        let origins = self.origins(no, &course).await?;
        let view = self.consensus.view();
        for span in self.traces.new_spans(&course, &origins, &self.placements, &view.ledger) {
            self.collector.send(span);
        }
        Ok(())
    }

    /// Reads an inspection's log entries up to and including `last`.
    async fn course(&self, no: InspectionNo, last: EntryNo) -> Result<Vec<(EntryNo, Leaf)>, CourseError> {
        let entries = closed::course(&self.consensus, no).await?.into_iter();
        Ok(entries
            .filter(|(entry, _)| *entry <= last.0)
            .filter_map(|(entry, bytes)| Some((EntryNo(entry), codec::from_bytes::<Leaf>(&bytes).ok()?)))
            .collect())
    }

    /// Finds the original receipt of each scan record that a lane or an officer joined to this inspection.
    async fn origins(&self, no: InspectionNo, course: &[(EntryNo, Leaf)]) -> Result<Origins, CourseError> {
        let (mut origins, mut known) = (Origins::new(), BTreeSet::new());
        for (entry, leaf) in course {
            let (Event::RecordReceived { scan, .. } | Event::ScanRecorded { scan, .. }) = &leaf.event else {
                continue;
            };
            if !known.insert(scan.id) || matches!(leaf.event, Event::RecordReceived { .. }) {
                continue;
            }
            let mut sources = self
                .consensus
                .peek(|ledger| BTreeSet::from_iter(ledger.inspections_with_scan(scan.id)));
            // Once an officer has reassigned a record, its original inspection can be found only by the container
            // number that the scanner read.
            let named = self
                .consensus
                .last_inspection_of_container(&scan.named, u64::MAX)
                .await?;
            sources.extend(named.map(InspectionNo));
            sources.remove(&no);
            for source in sources {
                let mut entries = self.course(source, *entry).await?.into_iter();
                let receipt = entries.find(
                    |(_, leaf)| matches!(&leaf.event, Event::RecordReceived { scan: other, .. } if other.id == scan.id),
                );
                let analysis = entries.find(
                    |(_, leaf)| matches!(&leaf.event, Event::ScanRecorded { scan: other, .. } if other.id == scan.id),
                );
                if receipt.is_some() {
                    origins.insert(scan.id, receipt.into_iter().chain(analysis).collect());
                    break;
                }
            }
        }
        Ok(origins)
    }
}
