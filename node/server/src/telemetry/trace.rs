//! Builds an inspection's trace from its entries in the decision log.
//!
//! The trace id is derived from the inspection number, so every node computes the same id, even after a restart, and no
//! trace context has to be propagated along the decision path.

mod results;
mod scans;

use std::collections::BTreeMap;

use portcullis_config::PortClock;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{ClusterId, Digest, EntryNo, Epoch, InspectionNo, NodeId, Timestamp};

pub(super) use self::results::{is_stop, result_of};
pub(super) use self::scans::Origins;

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
pub struct Traces {
    /// The cluster id, which is hashed into every trace id.
    pub cluster: ClusterId,
    /// The port's clock, used to convert log time to wall-clock time.
    pub clock: PortClock,
    /// Percentage of released containers that are traced.
    pub releases_percent: u8,
}

/// Maps each placement epoch to the node that ran the actor. Epochs are unique across actors.
pub type Homes = BTreeMap<Epoch, NodeId>;

impl Traces {
    /// Returns the id of an inspection's root span.
    pub fn root(&self, no: InspectionNo) -> SpanId {
        let digest = self.digest(&[&no.0.to_be_bytes()]);
        (half(&digest), eighth(&digest))
    }

    /// Returns an inspection's trace id in hexadecimal.
    pub fn id(&self, no: InspectionNo) -> String {
        self.root(no).0.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Returns whether an inspection is traced: always, unless it was `released` immediately, in which case
    /// `releases_percent` applies. All nodes reach the same decision.
    pub fn keeps(&self, no: InspectionNo, released: bool) -> bool {
        let share = u32::from(self.root(no).0[0]) << 8 | u32::from(self.root(no).0[1]);
        !released || share * 100 < u32::from(self.releases_percent) << 16
    }

    /// Converts a time on the port's clock to wall-clock nanoseconds since the Unix epoch.
    pub fn nanos(&self, at: Timestamp) -> u64 {
        self.clock.real_nanos(at)
    }

    /// Creates a child of an inspection's root span. The caller sets its times.
    pub fn step(&self, no: InspectionNo, name: &'static str, entry: EntryNo) -> Span {
        let (trace, root) = self.root(no);
        let digest = self.digest(&[&no.0.to_be_bytes(), name.as_bytes(), &entry.0.to_be_bytes()]);
        Span {
            id: (trace, eighth(&digest)),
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
        homes: &Homes,
    ) -> Span {
        let mut span = self.step(no, name, entry);
        (span.begin, span.end) = (self.nanos(from), self.nanos(leaf.at));
        if let Actor::Placed { key, epoch } = &leaf.actor {
            span.node = homes.get(epoch).copied();
            span.about.push(("portcullis.actor", key.to_string()));
        }
        span
    }

    /// Returns the spans for an inspection's documents, live passes and conclusions, followed by the root span, which
    /// ends at the last of `entries`.
    pub fn screening(&self, no: InspectionNo, course: &[(EntryNo, Leaf)], homes: &Homes) -> Vec<Span> {
        let mut spans = Vec::new();
        let (mut announced, mut before, mut tier) = (None, None, None);
        let mut in_pass = false;
        for (entry, leaf) in course {
            let name = match &leaf.event {
                Event::Announced { announcement, .. } => {
                    announced = announced.or(Some((leaf.at, announcement)));
                    before = Some(leaf.at);
                    continue;
                }
                Event::Profiled { .. } => "weigh the manifest",
                Event::Assigned { .. } => "wait for a lane",
                Event::PassStarted { .. } => "call up",
                Event::EvidenceRecorded { .. } | Event::Aborted { .. } => "scan",
                Event::ScanRecorded { result, .. } => {
                    tier = Some(result.verdict.tier);
                    // A record that arrives during a live pass does not shorten the span of that pass.
                    if !in_pass {
                        before = Some(leaf.at);
                    }
                    continue;
                }
                Event::Concluded { .. } | Event::Observed { .. } | Event::EvidenceCompleted { .. } => "conclude",
                _ => continue,
            };
            in_pass = matches!(leaf.event, Event::PassStarted { .. });
            let Some(from) = before.replace(leaf.at) else { continue };
            let mut span = self.span_until(no, name, from, (*entry, leaf), homes);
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
        if let (Some((at, announcement)), Some((entry, leaf)), Some(tier)) = (announced, course.last(), tier) {
            let mut root = self.span_until(no, "screen a container", at, (*entry, leaf), homes);
            (root.id, root.parent) = (self.root(no), None);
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
    pub fn commit(&self, no: InspectionNo, entry: EntryNo, at: Timestamp, node: NodeId, seen: u64) -> Span {
        let mut span = self.step(no, "commit", entry);
        let digest = self.digest(&[b"commit", &entry.0.to_be_bytes(), &node.0.to_be_bytes()]);
        span.parent = Some(self.step(no, "conclude", entry).id.1);
        (span.id.1, span.node) = (eighth(&digest), Some(node));
        (span.begin, span.end) = (self.nanos(at), seen);
        span
    }

    /// Creates a span for a ruling, departure or visit closure. These follow a long wait, so each gets a separate trace
    /// that links to the screening trace.
    pub fn later(&self, no: InspectionNo, entry: EntryNo, leaf: &Leaf) -> Option<Span> {
        let (name, about) = match &leaf.event {
            Event::Adjudicated { ruling, .. } | Event::Ruled { ruling, .. } => {
                ("decide", vec![("portcullis.ruling", ruling.as_str().to_owned())])
            }
            Event::Departed { .. } => ("depart", Vec::new()),
            Event::VisitClosed { .. } => ("close", Vec::new()),
            _ => return None,
        };
        let mut span = self.step(no, name, entry);
        let digest = self.digest(&[b"later", &entry.0.to_be_bytes()]);
        (span.id.0, span.parent) = (half(&digest), None);
        (span.begin, span.end) = (self.nanos(leaf.at), self.nanos(leaf.at));
        span.about.extend(about);
        span.links.push(self.root(no));
        Some(span)
    }

    fn digest(&self, parts: &[&[u8]]) -> Digest {
        Digest::of(&[b"trace".as_slice(), &self.cluster.0, &parts.concat()].concat())
    }
}

/// Parses a W3C `traceparent` header. Returns `None` if the header is invalid or the trace is not sampled.
pub fn caller(traceparent: &str) -> Option<SpanId> {
    let mut parts = traceparent.split('-');
    let (version, trace, span, flags) = (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let byte = |text: &str| u8::from_str_radix(text, 16).ok();
    let kept = version != "ff" && byte(flags)? & 1 == 1;
    let bytes = |text: &str| -> Option<Vec<u8>> {
        (0..text.len())
            .step_by(2)
            .map(|at| byte(text.get(at..at + 2)?))
            .collect()
    };
    let id = (bytes(trace)?.try_into().ok()?, bytes(span)?.try_into().ok()?);
    (kept && id.0 != [0; 16] && id.1 != [0; 8]).then_some(id)
}

fn half(digest: &Digest) -> [u8; 16] {
    std::array::from_fn(|at| digest.0[at])
}

fn eighth(digest: &Digest) -> [u8; 8] {
    std::array::from_fn(|at| digest.0[16 + at])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_step_of_a_caller_is_read_as_the_header_has_it() {
        let header = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        let (trace, span) = caller(header).unwrap();
        assert_eq!((trace[0], trace[15], span[1], span[7]), (0x4b, 0x36, 0xf0, 0xb7));
        for odd in [
            "",
            "00-é-00f067aa0ba902b7-01",
            &header[..54],
            &header.replace("-01", "-00"),
            &header.replace('4', "x"),
        ] {
            assert_eq!(caller(odd), None, "{odd}");
        }
        assert_eq!(caller(&format!("00-{}-{}-01", "0".repeat(32), "0".repeat(16))), None);
    }

    #[test]
    fn all_nodes_agree_on_who_has_a_trace_and_few_releases_do() {
        let traces = Traces {
            cluster: ClusterId([7; 16]),
            clock: PortClock::REAL,
            releases_percent: 10,
        };
        let kept = (0..10_000).filter(|no| traces.keeps(InspectionNo(*no), true)).count();
        assert!((900..1100).contains(&kept), "{kept}");
        assert!((0..100).all(|no| traces.keeps(InspectionNo(no), false)));
        let (none, all) = (
            Traces {
                releases_percent: 0,
                ..traces
            },
            Traces {
                releases_percent: 100,
                ..traces
            },
        );
        assert!((0..10_000).all(|no| !none.keeps(InspectionNo(no), true) && all.keeps(InspectionNo(no), true)));
        let other = Traces {
            cluster: ClusterId([8; 16]),
            ..traces
        };
        assert_ne!(traces.id(InspectionNo(1)), other.id(InspectionNo(1)));
        assert_eq!(traces.id(InspectionNo(1)).len(), 32);
    }
}
