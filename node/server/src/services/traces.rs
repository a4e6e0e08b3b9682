//! Emits the spans of an inspection's trace that cannot be derived from the decision log: the announce request and the
//! order that opens or shuts the lane's barrier.

use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::Applied;

use super::Core;
use crate::telemetry::trace::parse_traceparent;

impl Core {
    /// Returns the inspection's trace id, or an empty string if it is not traced.
    pub(super) fn trace_id(&self, inspection: &Inspection) -> String {
        match self.trace_export.get() {
            Some((tracer, _)) if tracer.has_trace(inspection) => tracer.trace_id_hex(inspection.no),
            _ => String::new(),
        }
    }

    /// Adds a span to the announcing client's trace that links to the inspection's trace. `start_ms` is real Unix time
    /// in milliseconds.
    pub(super) fn trace_announcement(&self, traceparent: &str, start_ms: u64, applied: &Applied) {
        let Some((tracer, collector)) = self.trace_export.get() else {
            return;
        };
        let (Some((trace, parent)), Some((no, _))) = (parse_traceparent(traceparent), applied.answer.announced())
        else {
            return;
        };
        let mut span = tracer.child_span(no, "announce", applied.entry.unwrap_or(EntryNo(applied.number.0)));
        (span.id.0, span.parent) = (trace, Some(parent));
        (span.begin, span.end) = (start_ms * 1_000_000, collector.now_ns());
        span.node = Some(self.config.node.id);
        span.links.push(tracer.root_span_id(no));
        collector.send_span(span);
    }

    /// Emits the span for the last step of a screening: sending the order to the barrier.
    pub(super) fn trace_barrier(&self, no: InspectionNo, entry: EntryNo, open: bool) {
        let Some((tracer, collector)) = self.trace_export.get() else {
            return;
        };
        let is_traced = self
            .consensus
            .with_ledger(|ledger| tracer.traces_barrier(no, open, ledger.inspection(no).map(AsRef::as_ref)));
        if !is_traced {
            return;
        }
        let mut span = tracer.child_span(no, "order the barrier", entry);
        let concluded_ns = self.consensus.with_ledger(|ledger| {
            let conclusion = ledger.inspection(no)?.conclusion.clone()?;
            Some(tracer.to_unix_nanos(conclusion.at))
        });
        span.end = collector.now_ns();
        span.begin = concluded_ns.unwrap_or(span.end).min(span.end);
        span.node = Some(self.config.node.id);
        span.about
            .push(("portcullis.barrier", if open { "open" } else { "shut" }.to_owned()));
        collector.send_span(span);
    }
}
