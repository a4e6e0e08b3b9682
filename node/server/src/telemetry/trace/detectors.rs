//! Builds a span for each detector that measured a container, and a failed one for each that should have.

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::id::{EntryNo, InspectionNo};

use super::{InspectionTracer, Span, span_id_from};

impl InspectionTracer {
    /// Returns the detectors' spans, as children of the `steps` that were built from the same entries.
    pub(super) fn detector_spans(&self, no: InspectionNo, entries: &[(EntryNo, Leaf)], steps: &[Span]) -> Vec<Span> {
        let mut spans = Vec::new();
        let mut latest_scan = None;
        for (entry, leaf) in entries {
            let step = |name: &'static str| {
                let id = self.child_span(no, name, *entry).id;
                steps.iter().find(|span| span.id == id)
            };
            let (parent, evidence, gaps) = match &leaf.event {
                Event::EvidenceRecorded { evidence, .. } | Event::EvidenceAfterConclusion { evidence, .. } => {
                    latest_scan = step("scan");
                    (latest_scan, &evidence[..], &[][..])
                }
                Event::ScanRecorded { analysis, .. } => (step("analyse"), &analysis.evidence[..], &[][..]),
                Event::Concluded { verdict, .. } | Event::Observed { verdict, .. } => {
                    (latest_scan.or_else(|| step("conclude")), &[][..], &verdict.gaps[..])
                }
                _ => continue,
            };
            let Some(parent) = parent else {
                continue;
            };
            for (index, item) in evidence.iter().enumerate() {
                if item.modality.is_measured() {
                    let mut span = self.detector_span(no, (*entry, index), item.modality, parent);
                    describe(&mut span, item);
                    // A record's analysis begins after the capture, so only a live detector can end early.
                    if parent.name == "scan" {
                        span.end = self.to_unix_nanos(item.captured_at).min(span.end).max(span.begin);
                    }
                    spans.push(span);
                }
            }
            for (index, gap) in gaps.iter().enumerate() {
                let mut span = self.detector_span(no, (*entry, index), gap.modality, parent);
                span.failed = Some("the sensor was due and contributed nothing usable".to_owned());
                if let Some((_, device)) = &gap.source {
                    span.about.push(("portcullis.device", device.to_string()));
                }
                spans.push(span);
            }
        }
        spans
    }

    /// Creates the span of one item of a log entry, with its parent's times, node and lane.
    fn detector_span(
        &self,
        no: InspectionNo,
        (entry, index): (EntryNo, usize),
        sensor: Modality,
        parent: &Span,
    ) -> Span {
        let mut span = self.child_span(no, sensor.as_str(), entry);
        span.id.1 = span_id_from(&self.digest(&[&span.id.1, &(index as u64).to_be_bytes()]));
        (span.parent, span.node) = (Some(parent.id.1), parent.node);
        (span.begin, span.end) = (parent.begin, parent.end);
        let inherited =
            (parent.about.iter()).filter(|(key, _)| matches!(*key, "portcullis.lane" | "portcullis.scanner"));
        span.about.extend(inherited.cloned());
        span.about.push(("portcullis.sensor", sensor.name().to_owned()));
        span
    }
}

/// Adds the attributes of a detector's evidence. Findings appear by their codes, because their texts may name files.
fn describe(span: &mut Span, evidence: &Evidence) {
    span.about
        .push(("portcullis.interpreter", evidence.interpreter.clone()));
    if let Some(readings) = &evidence.readings {
        span.about.push(("portcullis.device", readings.device.to_string()));
    }
    if let Some(step) = evidence.steps.last() {
        span.about
            .push(("portcullis.ability", step.ability.as_str().to_owned()));
    }
    let codes = Vec::from_iter(evidence.findings.iter().map(|found| found.finding.code.as_str()));
    if !codes.is_empty() {
        span.about.push(("portcullis.findings", codes.join(",")));
    }
}
