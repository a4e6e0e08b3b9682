//! Steps of an inspection's trace that are not in the decision log: what a caller asked for, and the order to the barrier.

use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::Applied;

use super::Core;
use crate::telemetry::trace::caller;

impl Core {
    /// The id of the trace that an inspection has at the port's collector; empty without one.
    pub(super) fn trace_of(&self, inspection: &Inspection) -> String {
        match self.traced.get() {
            Some((traces, _)) if traces.has_trace(inspection) => traces.id(inspection.no),
            _ => String::new(),
        }
    }

    /// In the trace of whoever has announced a container, a link to that of its inspection. `since`: real time, milliseconds since 1970.
    pub(super) fn trace_announcement(&self, traceparent: &str, since: u64, applied: &Applied) {
        let Some((traces, collector)) = self.traced.get() else {
            return;
        };
        let (Some((trace, parent)), Some((no, _))) = (caller(traceparent), applied.answer.announced()) else {
            return;
        };
        let mut span = traces.step(no, "announce", applied.entry.unwrap_or(EntryNo(applied.number.0)));
        (span.id.0, span.parent) = (trace, Some(parent));
        (span.begin, span.end) = (since * 1_000_000, collector.now());
        span.node = Some(self.config.node.id);
        span.links.push(traces.root(no));
        collector.send(span);
    }

    /// The last step of a screening: the order that leaves this node for the barrier.
    pub(super) fn trace_barrier(&self, no: InspectionNo, entry: EntryNo, open: bool) {
        let Some((traces, collector)) = self.traced.get() else {
            return;
        };
        if !traces.keeps(no, open)
            && !self
                .consensus
                .peek(|ledger| ledger.inspection(no).is_some_and(|case| traces.has_trace(case)))
        {
            return;
        }
        let mut span = traces.step(no, "order the barrier", entry);
        let concluded = self.consensus.peek(|ledger| {
            let conclusion = ledger.inspection(no)?.conclusion.clone()?;
            Some(traces.nanos(conclusion.at))
        });
        span.end = collector.now();
        span.begin = concluded.unwrap_or(span.end).min(span.end);
        span.node = Some(self.config.node.id);
        span.about
            .push(("portcullis.barrier", if open { "open" } else { "shut" }.to_owned()));
        collector.send(span);
    }
}
