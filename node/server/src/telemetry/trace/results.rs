//! Decides which spans each result of an inspection adds to its trace.
//!
//! This depends only on the log, so different nodes can export successive parts of a trace without repeating a span.

use std::collections::BTreeSet;

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::rebuilding::{apply_entry, open_inspection};
use portcullis_ledger::Ledger;
use portcullis_wire::instruction::{encode_instruction, instruction_text};

use super::{InspectionTracer, NodesByEpoch, ScanOrigins, Span};

/// Returns the event's inspection if the event is a *result*: a verdict on a container, or a change to a verdict's
/// consequences.
pub(in crate::telemetry) fn result_inspection(event: &Event) -> Option<InspectionNo> {
    match event {
        Event::Concluded { inspection, .. }
        | Event::Observed { inspection, .. }
        | Event::ScanRecorded { inspection, .. }
        | Event::ScanDetached { inspection, .. }
        | Event::EvidenceCompleted { inspection, .. }
        | Event::EvidenceAfterConclusion { inspection, .. }
        | Event::SecondLookGranted { inspection, .. }
        | Event::RescanOrdered { inspection, .. }
        | Event::ImageReviewOpened {
            inspection,
            revokes: true,
            ..
        }
        | Event::ImageReviewSettled { inspection, .. }
        | Event::Selected { inspection, .. }
        | Event::Adjudicated { inspection, .. }
        | Event::Ruled { inspection, .. }
        | Event::ReleaseResumed { inspection, .. } => Some(*inspection),
        _ => None,
    }
}

/// Returns whether a result stops its container, which forces a trace regardless of sampling. Selection for a scan is
/// routine and does not count.
pub(in crate::telemetry) fn stops_container(result: &Event) -> bool {
    result.clearance_change() == Some(false) && !matches!(result, Event::Selected { .. })
}

fn is_screened(case: &Inspection) -> bool {
    case.conclusion.is_some() || !case.scans.is_empty()
}

impl InspectionTracer {
    /// Returns whether an inspection in this state is traced.
    pub(crate) fn has_trace(&self, case: &Inspection) -> bool {
        // A radiation portal's record with no alarm and no container number is routine: it is only waiting to be
        // matched to a container.
        let is_unexpected = case.is_unannounced() && (!case.is_unidentified() || case.stage == Stage::UnderReview);
        // A case stays traced even after an officer or a rescan has cleared the suspicion.
        let mut verdicts = case.image_reviews.iter().filter_map(|review| review.outcome);
        let is_clear = case.suspicion() == Tier::Release
            && case.adjudications.is_empty()
            && verdicts.all(|verdict| verdict == ImageVerdict::Clear)
            && case
                .conclusion
                .as_ref()
                .is_none_or(|conclusion| conclusion.verdict.tier == Tier::Release);
        is_screened(case) && self.is_sampled(case.no, is_clear && !is_unexpected)
    }

    /// Returns whether an order to the barrier gets a span, which needs the root as its parent. A shut barrier alone
    /// does not promise one: the container may be released after a rescan, and not be sampled.
    pub(crate) fn traces_barrier(&self, no: InspectionNo, open: bool, case: Option<&Inspection>) -> bool {
        (open && self.is_sampled(no, true)) || case.is_some_and(|case| self.has_trace(case))
    }

    /// Returns the spans added by the last of `entries`, ending with the `instruct` span, which records what the
    /// container must do next. The first traced result also yields all earlier spans.
    pub(in crate::telemetry) fn new_spans(
        &self,
        entries: &[(EntryNo, Leaf)],
        origins: &ScanOrigins,
        nodes: &NodesByEpoch,
        ledger: &Ledger,
    ) -> Vec<Span> {
        let Some(mut case) = entries
            .first()
            .and_then(|(entry, leaf)| open_inspection(*entry, leaf.clone()))
        else {
            return Vec::new();
        };
        // `entries[..latest_end]` ends with the latest traced result, and `entries[..previous_end]` with the one before
        // it. The spans of the shorter prefix have already been exported.
        let (mut previous_end, mut latest_end) = (0, 0);
        for (index, (entry, leaf)) in entries.iter().enumerate().skip(1) {
            apply_entry(&mut case, *entry, leaf.clone());
            let is_traced =
                latest_end > 0 || self.has_trace(&case) || (is_screened(&case) && stops_container(&leaf.event));
            if is_traced && result_inspection(&leaf.event).is_some() {
                (previous_end, latest_end) = (latest_end, index + 1);
            }
        }
        let Some((entry, leaf)) = entries.last().filter(|_| latest_end == entries.len()) else {
            return Vec::new();
        };
        let spans_for = |entries: &[(EntryNo, Leaf)]| {
            let mut spans = self.screening_spans(case.no, entries, nodes);
            spans.extend(self.scan_spans(case.no, entries, origins, nodes));
            let detectors = self.detector_spans(case.no, entries, &spans);
            spans.extend(detectors);
            spans
        };
        let exported = BTreeSet::from_iter(spans_for(&entries[..previous_end]).into_iter().map(|span| span.id));
        let mut spans = spans_for(entries);
        spans.retain(|span| !exported.contains(&span.id));
        // Extend the root span back to the earliest span, because an unannounced container is scanned before its visit
        // opens.
        let begin = spans.iter().map(|span| span.begin).min();
        if let Some((root, begin)) = spans.iter_mut().find(|span| span.parent.is_none()).zip(begin) {
            root.begin = begin;
        }
        let instruction = ledger.instruction(&case, leaf.at).map(encode_instruction);
        let mut span = self.span_until(case.no, "instruct", leaf.at, (*entry, leaf), nodes);
        // Add span attributes.
        span.about.extend([
            (
                "portcullis.instruction",
                instruction.map_or_else(|| "none".to_owned(), instruction_text),
            ),
            ("portcullis.cause", leaf.event.kind().to_owned()),
        ]);
        spans.push(span);
        spans
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use portcullis_config::PortClock;
    use portcullis_domain::event::Actor;
    use portcullis_domain::finding::{Finding, FindingCode};
    use portcullis_domain::fusion::Verdict;
    use portcullis_domain::id::{CommandNo, Digest, LaneId, SampleNo, Timestamp};
    use portcullis_domain::image_review::{ImageSource, ReviewGround, ReviewTask};
    use portcullis_domain::inspection::Ruling;
    use portcullis_domain::manifest::Manifest;
    use portcullis_domain::scan::{Analysis, ImageSetup, Origin, Scan};
    use portcullis_domain::scans::ScanResult;
    use portcullis_driver::{LedgerDriver, Version, build};

    use super::*;

    const CONTAINER: &str = "MSKU1234565";
    const FIRST_SCAN_SPANS: [&str; 6] = ["screen a container", "upload", "join", "analyse", "verdict", "instruct"];

    /// An announced container. Appended log entries are one second apart.
    struct Visit {
        driver: LedgerDriver,
        no: InspectionNo,
        entries: Vec<(EntryNo, Leaf)>,
        origins: ScanOrigins,
    }

    fn tracer_with_sampling(releases_percent: u8) -> InspectionTracer {
        InspectionTracer {
            cluster: build::CLUSTER,
            clock: PortClock::REAL,
            releases_percent,
        }
    }

    fn scan(id: u8) -> Arc<Scan> {
        Arc::new(Scan {
            id: Digest::of(&[id]),
            revision: Digest::of(&[id]),
            origin: Origin::LaneScanner {
                id: "north".parse().unwrap(),
                signed: true,
                lane: LaneId(3),
            },
            clues: Default::default(),
            copy_clues: Default::default(),
            background_rate: None,
            limited_to: None,
            captured_at: Timestamp(u64::MAX / 2),
            named: CONTAINER.parse().unwrap(),
            position: 0,
            containers: 1,
            setup: ImageSetup::default(),
            fingerprint: None,
            files: Vec::new(),
            record: None,
            names: Vec::new(),
            findings: vec![Finding::new(FindingCode::ScanUnreadable, "files", "Brenholm.jpg")],
        })
    }

    impl Visit {
        fn new() -> Self {
            let mut driver = LedgerDriver::at_version(Version::NEWEST);
            let announcement = build::announcement(CONTAINER.parse().unwrap(), "T1", Manifest::default());
            let no = driver.announce(announcement).unwrap();
            let announced = driver.leaves.iter().find(|leaf| leaf.event.kind() == "announced");
            let entries = vec![(EntryNo(1), announced.unwrap().clone())];
            Self {
                driver,
                no,
                entries,
                origins: ScanOrigins::new(),
            }
        }

        fn push(&mut self, event: Event) {
            let (entry, last) = self.entries.last().unwrap().clone();
            let leaf = Leaf {
                number: CommandNo(last.number.0 + 1),
                at: last.at.plus_millis(1000),
                actor: Actor::Cluster,
                event,
                salt: None,
            };
            self.entries.push((EntryNo(entry.0 + 1), leaf));
        }

        fn receive_scan(&mut self, id: u8) -> &mut Self {
            self.push(Event::RecordReceived {
                inspection: self.no,
                equipment: CONTAINER.parse().unwrap(),
                scan: scan(id),
                numbers: Vec::new(),
                same_plate: Vec::new(),
            });
            self
        }

        fn record_verdict(&mut self, id: u8, tier: Tier) -> &mut Self {
            let revokes = tier > Tier::Release;
            self.push(Event::ScanRecorded {
                inspection: self.no,
                equipment: CONTAINER.parse().unwrap(),
                scan: scan(id),
                analysis: Analysis {
                    evidence: Vec::new(),
                    manifest: Digest::of(b"manifest"),
                },
                result: ScanResult {
                    policy: Digest::of(b"policy"),
                    verdict: Verdict {
                        tier,
                        scores: build::narcotics_weights(0),
                        at_sample: SampleNo(0),
                        gaps: Vec::new(),
                        stopped: false,
                        reasons: Vec::new(),
                    },
                    with_manifest: false,
                    copy_of: None,
                    suspicion: tier,
                    stage: Some(if revokes { Stage::UnderReview } else { Stage::Announced }),
                    revokes,
                },
            });
            self
        }

        fn spans(&self, releases_percent: u8) -> Vec<Span> {
            let tracer = tracer_with_sampling(releases_percent);
            let spans = tracer.new_spans(&self.entries, &self.origins, &NodesByEpoch::new(), &self.driver.ledger);
            assert!(
                spans
                    .iter()
                    .all(|span| span.id.0 == tracer.root_span_id(self.no).0 && span.begin <= span.end)
            );
            assert!(!format!("{spans:?}").contains("Brenholm"));
            spans
        }

        fn span_names(&self, releases_percent: u8) -> Vec<&'static str> {
            self.spans(releases_percent).iter().map(|span| span.name).collect()
        }
    }

    #[test]
    fn each_scan_adds_its_spans_once() {
        let mut visit = Visit::new();
        assert!(visit.receive_scan(1).span_names(100).is_empty());
        assert_eq!(visit.record_verdict(1, Tier::Release).span_names(100), FIRST_SCAN_SPANS);
        assert_eq!(
            visit.receive_scan(2).record_verdict(2, Tier::Release).span_names(100),
            FIRST_SCAN_SPANS[1..]
        );
    }

    #[test]
    fn a_revoking_scan_exports_the_whole_trace_of_an_unsampled_container() {
        let mut visit = Visit::new();
        assert!(
            visit
                .receive_scan(1)
                .record_verdict(1, Tier::Release)
                .span_names(0)
                .is_empty()
        );
        assert_eq!(
            visit.receive_scan(2).record_verdict(2, Tier::Review).span_names(0),
            [&FIRST_SCAN_SPANS[..5], &FIRST_SCAN_SPANS[1..]].concat()
        );
        let instruction = visit.spans(0).pop().unwrap();
        assert!(
            instruction
                .about
                .contains(&("portcullis.instruction", "wait".to_owned()))
        );
    }

    #[test]
    fn joined_record_includes_its_upload_and_first_analysis() {
        let mut visit = Visit::new();
        visit
            .receive_scan(1)
            .record_verdict(1, Tier::Release)
            .record_verdict(1, Tier::Release);
        visit.origins.insert(scan(1).id, visit.entries.drain(1..3).collect());
        assert_eq!(
            visit.span_names(100)[1..],
            ["upload", "analyse", "join", "analyse", "verdict", "instruct"]
        );
        let join = visit.spans(100).remove(3);
        assert_eq!((join.end - join.begin, join.links.len()), (1_000_000_000, 1));
    }

    #[test]
    fn suspicious_image_verdict_starts_a_trace_with_the_review_span() {
        let mut visit = Visit::new();
        visit.receive_scan(1).record_verdict(1, Tier::Release);
        visit.push(Event::ImageReviewOpened {
            inspection: visit.no,
            equipment: CONTAINER.parse().unwrap(),
            task: Arc::new(ReviewTask {
                terminal: None,
                source: ImageSource::Scan(scan(1).id),
                image: Digest::of(b"image"),
                views: Vec::new(),
                ground: ReviewGround::All,
                inherited: Vec::new(),
            }),
            revokes: false,
        });
        let review = visit.entries.last().unwrap().0;
        visit.push(Event::ImageReviewSettled {
            inspection: visit.no,
            equipment: CONTAINER.parse().unwrap(),
            review,
            outcome: Some(ImageVerdict::Suspicious),
            stage: Some(Stage::UnderReview),
        });
        assert_eq!(visit.span_names(0)[4..], ["verdict", "read the image", "instruct"]);
        let review_span = visit.spans(0).remove(5);
        assert_eq!(review_span.end - review_span.begin, 1_000_000_000);
        assert!(
            review_span
                .about
                .contains(&("portcullis.image_verdict", "suspicious".to_owned()))
        );
    }

    #[test]
    fn a_case_keeps_its_trace_after_an_officer_clears_the_suspicion() {
        let mut visit = Visit::new();
        visit.receive_scan(1).record_verdict(1, Tier::Review);
        visit.push(Event::Adjudicated {
            inspection: visit.no,
            equipment: CONTAINER.parse().unwrap(),
            ruling: Ruling::Release,
            reason: "asked Brenholm".to_owned(),
        });
        // A ruling needs a principal, so reuse the announcement's.
        let officer = visit.entries[0].1.actor.clone();
        visit.entries[3].1.actor = officer;
        assert_eq!(visit.span_names(0), ["instruct"]);
        let (entry, leaf) = visit.entries.remove(0);
        let mut case = open_inspection(entry, leaf).unwrap();
        for (entry, leaf) in visit.entries {
            apply_entry(&mut case, entry, leaf);
        }
        assert_eq!(case.suspicion(), Tier::Release);
        assert!(tracer_with_sampling(0).has_trace(&case));
    }
}
