//! Builds the spans for records from installed scanners and for image reviews.
//!
//! A `join` span covers matching a record to its container. Span attributes (`Span::about`) never include file names,
//! plates, people or free text.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, Timestamp};
use portcullis_domain::scan::Scan;

use super::{InspectionTracer, NodesByEpoch, Span};

/// Caps the upload span's duration for archived scans and for scanners with a wrong clock.
const UPLOAD_MAX_MS: u64 = 24 * 3600 * 1000;

/// Some scan records are first logged under another inspection, and only later matched to the traced one. This maps the
/// id of each such record to the log entries of its original receipt and first analysis.
pub(in crate::telemetry) type ScanOrigins = BTreeMap<Digest, Vec<(EntryNo, Leaf)>>;

impl InspectionTracer {
    /// Returns the spans of all scans in an inspection's entries.
    pub(super) fn scan_spans(
        &self,
        no: InspectionNo,
        entries: &[(EntryNo, Leaf)],
        origins: &ScanOrigins,
        nodes: &NodesByEpoch,
    ) -> Vec<Span> {
        let mut spans = Vec::new();
        // Start times of the pending analyses and image reviews.
        let (mut received_at, mut review_opened_at) = (BTreeMap::new(), BTreeMap::new());
        let mut seen_scans = BTreeSet::new();
        let scan_span = |name: &'static str, from: Timestamp, (entry, leaf): &(EntryNo, Leaf), scan: &Scan| {
            let mut span = self.span_until(no, name, from, (*entry, leaf), nodes);
            span.about
                .extend(scan.origin.scanner().map(|id| ("portcullis.scanner", id.to_string())));
            span.about
                .extend(scan.origin.lane().map(|lane| ("portcullis.lane", lane.0.to_string())));
            span
        };
        let upload_span = |logged: &(EntryNo, Leaf), scan: &Scan| {
            let earliest = Timestamp(logged.1.at.0.saturating_sub(UPLOAD_MAX_MS));
            scan_span("upload", scan.captured_at.clamp(earliest, logged.1.at), logged, scan)
        };
        for logged in entries {
            let (entry, leaf) = logged;
            match &leaf.event {
                Event::RecordReceived { scan, equipment, .. } => {
                    spans.push(upload_span(logged, scan));
                    if seen_scans.insert(scan.id) && equipment.findings().is_empty() {
                        spans.push(scan_span("join", leaf.at, logged, scan));
                    }
                    received_at.insert((scan.id, scan.revision), leaf.at);
                }
                Event::ScanRecorded { scan, result, .. } => {
                    if seen_scans.insert(scan.id) && scan.origin.scanner().is_some() {
                        let (mut previous_at, mut source_inspections) = (None, Vec::new());
                        for earlier in origins.get(&scan.id).into_iter().flatten() {
                            spans.push(match previous_at.replace(earlier.1.at) {
                                None => upload_span(earlier, scan),
                                Some(from) => scan_span("analyse", from, earlier, scan),
                            });
                            source_inspections = earlier.1.event.subjects().inspections;
                        }
                        // Before cluster version 6, one entry covers receipt and analysis.
                        spans.extend(previous_at.is_none().then(|| upload_span(logged, scan)));
                        let mut join = scan_span("join", previous_at.unwrap_or(leaf.at), logged, scan);
                        join.links
                            .extend(source_inspections.into_iter().map(|source| self.root_span_id(source)));
                        spans.push(join);
                    }
                    let from = received_at.remove(&(scan.id, scan.revision)).unwrap_or(leaf.at);
                    let mut analysis = scan_span("analyse", from, logged, scan);
                    analysis.failed = scan
                        .unreadable_finding()
                        .map(|_| "the record cannot be read in full".to_owned());
                    let mut verdict = scan_span("verdict", leaf.at, logged, scan);
                    verdict.about.extend([
                        ("portcullis.tier", result.verdict.tier.as_str().to_owned()),
                        ("portcullis.revokes", result.revokes.to_string()),
                    ]);
                    spans.extend([analysis, verdict]);
                }
                Event::ScanDetached { .. } => spans.push(self.span_until(no, "detach", leaf.at, (*entry, leaf), nodes)),
                Event::ImageReviewOpened { .. } => {
                    review_opened_at.insert(*entry, leaf.at);
                }
                Event::ImageReviewSettled { review, outcome, .. } => {
                    let from = review_opened_at.remove(review).unwrap_or(leaf.at);
                    let mut span = self.span_until(no, "read the image", from, (*entry, leaf), nodes);
                    span.about
                        .extend(outcome.map(|verdict| ("portcullis.image_verdict", verdict.as_str().to_owned())));
                    spans.push(span);
                }
                _ => {}
            }
        }
        spans
    }
}
