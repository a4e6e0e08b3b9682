//! Builds an inspection's trace from its entries in the decision log.
//!
//! The trace id is derived from the inspection number, so every node computes the same id, even after a restart, and no
//! trace context has to be propagated along the decision path.

mod detectors;
mod results;
mod scans;

use std::collections::BTreeMap;

use portcullis_config::PortClock;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{ClusterId, Digest, EntryNo, Epoch, InspectionNo, NodeId, Timestamp};

pub(super) use self::results::{result_inspection, stops_container};
pub(super) use self::scans::ScanOrigins;

/// A 16-byte trace id and an 8-byte span id.
pub type SpanId = ([u8; 16], [u8; 8]);

/// A timed operation within a trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The trace id and span id.
    pub id: SpanId,
    /// The parent span's id, or `None` for a root span.
    pub parent: Option<[u8; 8]>,
    /// The operation name.
    pub name: &'static str,
    /// The node that did the work, if known.
    pub node: Option<NodeId>,
    /// Wall-clock start time, in nanoseconds since the Unix epoch.
    pub begin: u64,
    /// Wall-clock end time, in nanoseconds since the Unix epoch.
    pub end: u64,
    /// The span's attributes.
    pub about: Vec<(&'static str, String)>,
    /// Related spans in other traces.
    pub links: Vec<SpanId>,
    /// The error description, if the operation failed.
    pub failed: Option<String>,
}

/// Derives trace ids, sampling decisions and spans for inspections.
#[derive(Debug, Clone, Copy)]
pub struct InspectionTracer {
    /// The cluster id, which is hashed into every trace id.
    pub cluster: ClusterId,
    /// The port's clock, used to convert log time to wall-clock time.
    pub clock: PortClock,
    /// Percentage of released containers that are traced.
    pub releases_percent: u8,
}

/// Maps an epoch, the number of one placement of an actor on a node, to that node. Epochs are unique across actors.
pub type NodesByEpoch = BTreeMap<Epoch, NodeId>;

impl InspectionTracer {
    /// Returns the id of an inspection's root span.
    pub(crate) fn root_span_id(&self, no: InspectionNo) -> SpanId {
        let digest = self.digest(&[&no.0.to_be_bytes()]);
        (trace_id_from(&digest), span_id_from(&digest))
    }

    /// Returns an inspection's trace id in hexadecimal.
    pub(crate) fn trace_id_hex(&self, no: InspectionNo) -> String {
        self.root_span_id(no)
            .0
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect()
    }

    /// Returns whether an inspection is traced. Of the containers that were `released` immediately, `releases_percent`
    /// are traced. All other containers are always traced. All nodes reach the same decision.
    pub fn is_sampled(&self, no: InspectionNo, released: bool) -> bool {
        let hash_prefix = u32::from(self.root_span_id(no).0[0]) << 8 | u32::from(self.root_span_id(no).0[1]);
        !released || hash_prefix * 100 < u32::from(self.releases_percent) << 16
    }

    /// Converts a time on the port's clock to wall-clock nanoseconds since the Unix epoch.
    pub(crate) fn to_unix_nanos(self, at: Timestamp) -> u64 {
        self.clock.real_nanos(at)
    }

    /// Creates a child of an inspection's root span. The caller sets its times.
    pub(crate) fn child_span(&self, no: InspectionNo, name: &'static str, entry: EntryNo) -> Span {
        let (trace, root) = self.root_span_id(no);
        let digest = self.digest(&[&no.0.to_be_bytes(), name.as_bytes(), &entry.0.to_be_bytes()]);
        Span {
            id: (trace, span_id_from(&digest)),
            parent: Some(root),
            name,
            node: None,
            begin: 0,
            end: 0,
            about: vec![
                ("portcullis.inspection", no.0.to_string()),
                ("portcullis.entry", entry.0.to_string()),
            ],
            links: Vec::new(),
            failed: None,
        }
    }

    /// Creates a span that ends at a log entry, attributed to the node of that entry's actor.
    fn span_until(
        &self,
        no: InspectionNo,
        name: &'static str,
        from: Timestamp,
        (entry, leaf): (EntryNo, &Leaf),
        nodes: &NodesByEpoch,
    ) -> Span {
        let mut span = self.child_span(no, name, entry);
        (span.begin, span.end) = (self.to_unix_nanos(from), self.to_unix_nanos(leaf.at));
        if let Actor::Placed { key, epoch } = &leaf.actor {
            span.node = nodes.get(epoch).copied();
            span.about.push(("portcullis.actor", key.to_string()));
        }
        span
    }

    /// Returns the spans for an inspection's documents, passes through a lane and conclusions, followed by the root
    /// span, which ends at the last of `entries`.
    pub(crate) fn screening_spans(
        &self,
        no: InspectionNo,
        entries: &[(EntryNo, Leaf)],
        nodes: &NodesByEpoch,
    ) -> Vec<Span> {
        let mut spans = Vec::new();
        let (mut announced, mut previous_at, mut tier) = (None, None, None);
        let (mut in_pass, mut pass_lane) = (false, None);
        for (entry, leaf) in entries {
            let name = match &leaf.event {
                Event::Announced { announcement, .. } => {
                    announced = announced.or(Some((leaf.at, announcement)));
                    previous_at = Some(leaf.at);
                    continue;
                }
                Event::Profiled { .. } => "weigh the manifest",
                Event::Assigned { .. } => "wait for a lane",
                Event::PassStarted { .. } => "call up",
                Event::EvidenceRecorded { .. } | Event::Aborted { .. } => "scan",
                // Nothing in the log marks the start of a pass after the conclusion, so it begins with its first capture.
                Event::EvidenceAfterConclusion { evidence, .. } => {
                    let captures = evidence.iter().map(|item| item.captured_at).chain([leaf.at]);
                    let from = captures.min().max(previous_at).unwrap_or(leaf.at);
                    spans.push(self.span_until(no, "scan", from, (*entry, leaf), nodes));
                    continue;
                }
                Event::ScanRecorded { result, .. } => {
                    tier = Some(result.verdict.tier);
                    // A scanner's record that arrives while the container is passing through a lane does not shorten
                    // the span of that pass.
                    if !in_pass {
                        previous_at = Some(leaf.at);
                    }
                    continue;
                }
                Event::Concluded { .. } | Event::Observed { .. } | Event::EvidenceCompleted { .. } => "conclude",
                _ => continue,
            };
            in_pass = matches!(leaf.event, Event::PassStarted { .. });
            let Some(from) = previous_at.replace(leaf.at) else {
                continue;
            };
            let mut span = self.span_until(no, name, from, (*entry, leaf), nodes);
            if let Event::Assigned { lane, .. } | Event::PassStarted { lane, .. } = &leaf.event {
                pass_lane = Some(*lane);
            }
            if let Some(lane) = pass_lane.filter(|_| matches!(name, "wait for a lane" | "call up" | "scan")) {
                span.about.push(("portcullis.lane", lane.0.to_string()));
            }
            match &leaf.event {
                Event::Aborted { cause, .. } => span.failed = Some(format!("{cause:?}")),
                Event::Concluded { equipment, verdict, .. }
                | Event::Observed { equipment, verdict, .. }
                | Event::EvidenceCompleted { equipment, verdict, .. } => {
                    tier = Some(verdict.tier);
                    span.about.extend([
                        ("portcullis.tier", verdict.tier.as_str().to_owned()),
                        ("portcullis.container", equipment.to_string()),
                    ]);
                }
                _ => {}
            }
            spans.push(span);
        }
        if let (Some((at, announcement)), Some((entry, leaf)), Some(tier)) = (announced, entries.last(), tier) {
            let mut root = self.span_until(no, "screen a container", at, (*entry, leaf), nodes);
            (root.id, root.parent) = (self.root_span_id(no), None);
            root.about.extend([
                ("portcullis.tier", tier.as_str().to_owned()),
                ("portcullis.terminal", announcement.terminal.to_string()),
            ]);
            // Omit invalid container numbers, since the scanner may have read a licence plate.
            if announcement.equipment.findings().is_empty() {
                root.about
                    .push(("portcullis.container", announcement.equipment.to_string()));
            }
            spans.push(root);
        }
        spans
    }

    /// Creates the replication span of a conclusion, from the leader's timestamp `at` until `node` received the entry
    /// at wall-clock time `received_ns`.
    pub(crate) fn commit_span(
        &self,
        no: InspectionNo,
        entry: EntryNo,
        at: Timestamp,
        node: NodeId,
        received_ns: u64,
    ) -> Span {
        let mut span = self.child_span(no, "commit", entry);
        let digest = self.digest(&[b"commit", &entry.0.to_be_bytes(), &node.0.to_be_bytes()]);
        span.parent = Some(self.child_span(no, "conclude", entry).id.1);
        (span.id.1, span.node) = (span_id_from(&digest), Some(node));
        (span.begin, span.end) = (self.to_unix_nanos(at), received_ns);
        span
    }

    /// Creates a span for a ruling, departure or visit closure. These follow a long wait, so each gets a separate trace
    /// that links to the screening trace.
    pub(crate) fn follow_up_span(&self, no: InspectionNo, entry: EntryNo, leaf: &Leaf) -> Option<Span> {
        let (name, attributes) = match &leaf.event {
            Event::Adjudicated { ruling, .. } | Event::Ruled { ruling, .. } => {
                ("decide", vec![("portcullis.ruling", ruling.as_str().to_owned())])
            }
            Event::Departed { .. } => ("depart", Vec::new()),
            Event::VisitClosed { .. } => ("close", Vec::new()),
            _ => return None,
        };
        let mut span = self.child_span(no, name, entry);
        let digest = self.digest(&[b"later", &entry.0.to_be_bytes()]);
        (span.id.0, span.parent) = (trace_id_from(&digest), None);
        (span.begin, span.end) = (self.to_unix_nanos(leaf.at), self.to_unix_nanos(leaf.at));
        span.about.extend(attributes);
        span.links.push(self.root_span_id(no));
        Some(span)
    }

    fn digest(&self, parts: &[&[u8]]) -> Digest {
        Digest::of(&[b"trace".as_slice(), &self.cluster.0, &parts.concat()].concat())
    }
}

/// Parses a W3C `traceparent` header. Returns `None` if the header is invalid or the trace is not sampled.
pub(crate) fn parse_traceparent(traceparent: &str) -> Option<SpanId> {
    let mut parts = traceparent.split('-');
    let (version, trace, span, flags) = (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let byte = |text: &str| u8::from_str_radix(text, 16).ok();
    let is_sampled = version != "ff" && byte(flags)? & 1 == 1;
    let bytes = |text: &str| -> Option<Vec<u8>> {
        (0..text.len())
            .step_by(2)
            .map(|at| byte(text.get(at..at + 2)?))
            .collect()
    };
    let id = (bytes(trace)?.try_into().ok()?, bytes(span)?.try_into().ok()?);
    (is_sampled && id.0 != [0; 16] && id.1 != [0; 8]).then_some(id)
}

fn trace_id_from(digest: &Digest) -> [u8; 16] {
    std::array::from_fn(|index| digest.0[index])
}

fn span_id_from(digest: &Digest) -> [u8; 8] {
    std::array::from_fn(|index| digest.0[16 + index])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_valid_sampled_traceparent_headers() {
        let header = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        let (trace, span) = parse_traceparent(header).unwrap();
        assert_eq!((trace[0], trace[15], span[1], span[7]), (0x4b, 0x36, 0xf0, 0xb7));
        for rejected in [
            "",
            "00-é-00f067aa0ba902b7-01",
            &header[..54],
            &header.replace("-01", "-00"),
            &header.replace('4', "x"),
        ] {
            assert_eq!(parse_traceparent(rejected), None, "{rejected}");
        }
        assert_eq!(
            parse_traceparent(&format!("00-{}-{}-01", "0".repeat(32), "0".repeat(16))),
            None
        );
    }

    #[test]
    fn samples_configured_share_of_releases_and_all_other_inspections() {
        let tracer = InspectionTracer {
            cluster: ClusterId([7; 16]),
            clock: PortClock::REAL,
            releases_percent: 10,
        };
        let sampled = (0..10_000)
            .filter(|no| tracer.is_sampled(InspectionNo(*no), true))
            .count();
        assert!((900..1100).contains(&sampled), "{sampled}");
        assert!((0..100).all(|no| tracer.is_sampled(InspectionNo(no), false)));
        let (none, all) = (
            InspectionTracer {
                releases_percent: 0,
                ..tracer
            },
            InspectionTracer {
                releases_percent: 100,
                ..tracer
            },
        );
        assert!(
            (0..10_000).all(|no| !none.is_sampled(InspectionNo(no), true) && all.is_sampled(InspectionNo(no), true))
        );
        let other = InspectionTracer {
            cluster: ClusterId([8; 16]),
            ..tracer
        };
        assert_ne!(
            tracer.trace_id_hex(InspectionNo(1)),
            other.trace_id_hex(InspectionNo(1))
        );
        assert_eq!(tracer.trace_id_hex(InspectionNo(1)).len(), 32);
    }
}
