//! Sample events for scanners and scans. Customs-only text is set to [`SECRET`].

use std::sync::Arc;

use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Modality, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, SampleNo, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{Analysis, ImageSetup, Origin, PassTiming, Scan, ScannerSpec};
use portcullis_domain::scans::ScanResult;

use super::{SECRET, equipment};

pub(crate) fn scan_events() -> Vec<Event> {
    let (inspection, digest, id) = (InspectionNo(9), Digest([7; 32]), DeviceId::new("north").unwrap());
    let (code, tier) = (FindingCode::RecognitionAlarm, Tier::Review);
    let scan = Scan {
        id: digest,
        revision: digest,
        origin: Origin::Scanner {
            id: id.clone(),
            signed: true,
        },
        clues: Default::default(),
        copy_clues: Default::default(),
        background_rate: None,
        limited_to: None,
        captured_at: Timestamp(900),
        // The container number as the scanner read it.
        named: equipment(),
        position: 0,
        containers: 1,
        setup: ImageSetup::default(),
        fingerprint: None,
        files: Vec::new(),
        record: None,
        names: Vec::new(),
        findings: vec![Finding::new(code, "record", SECRET)],
    };
    let verdict = Verdict {
        tier,
        scores: Weights::ZERO,
        at_sample: SampleNo(0),
        gaps: Vec::new(),
        stopped: false,
        reasons: vec![Reason::Found { code, tier }],
    };
    let spec = ScannerSpec {
        id: id.clone(),
        terminal: "T1".parse().unwrap(),
        public_key: None,
        quiet_ms: 0,
    };
    vec![
        Event::ScannerDefined { spec: spec.clone() },
        Event::ScannerInstalled {
            spec,
            lane: LaneId(3),
            sensors: vec![Modality::Radiography],
            timing: PassTiming::default(),
        },
        Event::LaneAdvised {
            inspection,
            equipment: equipment(),
            lane: Some(LaneId(3)),
        },
        Event::RescanOrdered {
            inspection,
            equipment: equipment(),
            reason: SECRET.to_owned(),
        },
        Event::EvidenceCompleted {
            inspection,
            equipment: equipment(),
            policy: digest,
            evidence: vec![0, 1],
            verdict: verdict.clone(),
            released: true,
        },
        Event::ChecksChanged {
            inspection,
            equipment: equipment(),
            released: true,
        },
        Event::RecordsAligned {
            lane: LaneId(3),
            alignment: Arc::new(portcullis_domain::alignment::LaneAlignment {
                revision: 7,
                changes: vec![(
                    digest,
                    portcullis_domain::alignment::Ownership {
                        credited: vec![(inspection, equipment())],
                        ..Default::default()
                    },
                )],
                open_from: None,
                unread_from: None,
            }),
        },
        Event::ScannerRemoved { scanner: id },
        Event::RecordReceived {
            inspection,
            equipment: equipment(),
            scan: Arc::new(scan.clone()),
            numbers: vec![equipment()],
            same_plate: vec![digest],
        },
        Event::ScanRecorded {
            inspection,
            equipment: equipment(),
            scan: Arc::new(scan),
            analysis: Analysis {
                evidence: Vec::new(),
                manifest: digest,
            },
            result: ScanResult {
                policy: digest,
                verdict,
                with_manifest: false,
                copy_of: None,
                suspicion: tier,
                stage: Some(Stage::UnderReview),
                // The scan revokes an earlier release.
                revokes: true,
            },
        },
        Event::ScanDetached {
            inspection,
            equipment: equipment(),
            scan: digest,
            stage: Some(Stage::Queued),
            revokes: false,
        },
    ]
}
