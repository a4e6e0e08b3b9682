//! Follows the decision log and exports traces.
//!
//! Each node exports the spans of the results (verdicts, and changes to their consequences) recorded by its own actors.
//! The leader exports all other results, and decisions made by people. Every node also adds a span that shows when it
//! received a conclusion.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::codec;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo, NodeId};
use portcullis_domain::policy::Tier;
use tokio_util::sync::CancellationToken;

use super::collector::Collector;
use super::trace::{InspectionTracer, NodesByEpoch, ScanOrigins, result_inspection, stops_container};
use crate::closed::{self, LoadEventsError};
use crate::projection::{self, Projection};

/// When the map of actor placements reaches this size, all but the current placements are evicted.
const PLACEMENTS_MAX: usize = 10_000;

/// Exports traces until `stop` is cancelled.
pub async fn follow(tracer: InspectionTracer, collector: Collector, consensus: Consensus, stop: CancellationToken) {
    let (placements, from) = consensus.with_ledger(|ledger| {
        let placements: NodesByEpoch = ledger
            .placements()
            .map(|(_, placement)| (placement.epoch, placement.node))
            .collect();
        (placements, ledger.log().size())
    });
    let export = TraceExport {
        tracer,
        collector,
        consensus: consensus.clone(),
        placements,
    };
    projection::run_projection(export, &consensus, from, &stop).await;
}

struct TraceExport {
    tracer: InspectionTracer,
    collector: Collector,
    consensus: Consensus,
    placements: NodesByEpoch,
}

impl Projection for TraceExport {
    async fn apply(&mut self, entry: EntryNo, leaf: &Leaf) {
        let Self {
            tracer,
            collector,
            consensus,
            placements,
        } = self;
        let this_node = NodeId(consensus.node());
        match &leaf.event {
            Event::Placed { epoch, node, .. } => {
                if placements.len() >= PLACEMENTS_MAX {
                    *placements = consensus.with_ledger(|ledger| {
                        let current = ledger.placements();
                        current
                            .map(|(_, placement)| (placement.epoch, placement.node))
                            .collect()
                    });
                }
                placements.insert(*epoch, *node);
            }
            Event::Concluded {
                inspection, verdict, ..
            }
            | Event::Observed {
                inspection, verdict, ..
            } if tracer.is_sampled(*inspection, verdict.tier == Tier::Release) => {
                collector.send_span(tracer.commit_span(*inspection, entry, leaf.at, this_node, collector.now_ns()));
            }
            Event::Adjudicated { inspection, .. }
            | Event::Ruled { inspection, .. }
            | Event::Departed { inspection, .. }
            | Event::VisitClosed { inspection, .. }
                if consensus.is_leader() =>
            {
                if tracer.is_sampled(
                    *inspection,
                    matches!(
                        leaf.event,
                        Event::Departed { .. } | Event::VisitClosed { cleared: true, .. }
                    ),
                ) && let Some(span) = tracer.follow_up_span(*inspection, entry, leaf)
                {
                    collector.send_span(span);
                }
            }
            _ => {}
        }
        let Some(no) = result_inspection(&leaf.event) else {
            return;
        };
        let is_exporter = match &leaf.actor {
            Actor::Placed { epoch, .. } => placements.get(epoch) == Some(&this_node),
            _ => consensus.is_leader(),
        };
        // A cheap check that avoids reading the log for most routine releases.
        let may_have_trace = || {
            stops_container(&leaf.event)
                || consensus.with_ledger(|ledger| {
                    ledger
                        .inspection(no)
                        .is_none_or(|case| !case.scans.is_empty() || tracer.has_trace(case))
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
    async fn export(&self, no: InspectionNo, result_entry: EntryNo) -> Result<(), LoadEventsError> {
        // The index may briefly lag behind the newest entries, which are the ones needed here.
        let indexed = async {
            while self.consensus.status().indexed <= result_entry.0 {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let _ = tokio::time::timeout(Duration::from_secs(1), indexed).await;
        let entries = self.read_entries(no, result_entry).await?;
        let origins = self.find_scan_origins(no, &entries).await?;
        let view = self.consensus.view();
        for span in self
            .tracer
            .new_spans(&entries, &origins, &self.placements, &view.ledger)
        {
            self.collector.send_span(span);
        }
        Ok(())
    }

    /// Reads an inspection's log entries up to and including `last`.
    async fn read_entries(&self, no: InspectionNo, last: EntryNo) -> Result<Vec<(EntryNo, Leaf)>, LoadEventsError> {
        let entries = closed::load_events(&self.consensus, no).await?.into_iter();
        Ok(entries
            .filter(|(entry, _)| *entry <= last.0)
            .filter_map(|(entry, bytes)| Some((EntryNo(entry), codec::from_bytes::<Leaf>(&bytes).ok()?)))
            .collect())
    }

    /// Finds the original receipt of each scan record that a lane or an officer later matched to this inspection.
    async fn find_scan_origins(
        &self,
        no: InspectionNo,
        history: &[(EntryNo, Leaf)],
    ) -> Result<ScanOrigins, LoadEventsError> {
        let (mut origins, mut seen_scans) = (ScanOrigins::new(), BTreeSet::new());
        for (entry, leaf) in history {
            let (Event::RecordReceived { scan, .. } | Event::ScanRecorded { scan, .. }) = &leaf.event else {
                continue;
            };
            if !seen_scans.insert(scan.id) || matches!(leaf.event, Event::RecordReceived { .. }) {
                continue;
            }
            let mut sources = self
                .consensus
                .with_ledger(|ledger| BTreeSet::from_iter(ledger.inspections_with_scan(scan.id)));
            // Once an officer has reassigned a record, its original inspection can be found only by the container
            // number that the scanner read.
            let by_container_number = self
                .consensus
                .last_inspection_of_container(&scan.named, u64::MAX)
                .await?;
            sources.extend(by_container_number.map(InspectionNo));
            sources.remove(&no);
            for source in sources {
                let mut entries = self.read_entries(source, *entry).await?.into_iter();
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
