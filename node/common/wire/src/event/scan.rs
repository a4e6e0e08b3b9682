//! Encodes the details of events about lane assignments, passes (a container's trips through a lane), evidence and
//! conclusions.

use portcullis_domain::command::AbortCause;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{EntryNo, PassNo};
use portcullis_domain::inspection::Conclusion;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::inspection::{encode_conclusion, encode_evidence, encode_reason};
use crate::vocabulary::{encode_modality, encode_tier};

/// Encodes only the fields that any reader of the log may see. Returns `None` if the event has no public subset.
pub(super) fn encode_public_details(event: &Event) -> Option<Details> {
    match event {
        // The result of a scan on an observe-only lane, which neither releases nor holds the container.
        Event::Observed {
            inspection, equipment, ..
        } => Some(Details::Observed(pb_event::Observed {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            proposal: None,
        })),
        _ => None,
    }
}

/// Encodes all fields of an event of the `Scan` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(entry: EntryNo, leaf: &Leaf) -> Option<Details> {
    let encode_item = |evidence: &Evidence, pass: PassNo| encode_evidence(evidence, entry, pass, leaf.at);
    Some(match &leaf.event {
        // The manifest's risk was assessed.
        Event::Profiled {
            inspection,
            evidence,
            queued,
        } => Details::Profiled(pb_event::Profiled {
            inspection: inspection.0,
            evidence: Some(encode_item(evidence, PassNo(0))),
            queued: *queued,
        }),
        Event::EvidenceRecorded {
            inspection,
            pass,
            evidence,
            completes_pass,
            ..
        } => Details::EvidenceRecorded(pb_event::EvidenceRecorded {
            inspection: inspection.0,
            pass: pass.0,
            evidence: evidence.iter().map(|item| encode_item(item, *pass)).collect(),
            completes_pass: *completes_pass,
        }),
        Event::Aborted {
            inspection,
            lane,
            cause,
        } => Details::Aborted(pb_event::Aborted {
            inspection: inspection.0,
            lane: lane.0,
            cause: encode_cause(*cause) as i32,
        }),
        Event::SecondLookGranted {
            inspection,
            equipment,
            with: rescan_modality,
            verdict,
            ends,
        } => Details::SecondLookGranted(pb_event::SecondLookGranted {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            with: encode_modality(*rescan_modality) as i32,
            tier: encode_tier(verdict.tier) as i32,
            reasons: verdict.reasons.iter().map(encode_reason).collect(),
            ends_at_ms: ends.0,
        }),
        Event::Concluded {
            inspection,
            equipment,
            policy,
            evidence,
            verdict,
        } => Details::Concluded(pb_event::Concluded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            conclusion: Some(encode_conclusion(&Conclusion {
                verdict: verdict.clone(),
                policy: *policy,
                evidence: evidence.clone(),
                at: leaf.at,
                entry,
            })),
        }),
        Event::Observed {
            inspection,
            equipment,
            policy,
            evidence,
            verdict,
        } => Details::Observed(pb_event::Observed {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            proposal: Some(encode_conclusion(&Conclusion {
                verdict: verdict.clone(),
                policy: *policy,
                evidence: evidence.clone(),
                at: leaf.at,
                entry,
            })),
        }),
        Event::EvidenceAfterConclusion {
            inspection,
            evidence,
            reopened,
        } => Details::EvidenceAfterConclusion(pb_event::EvidenceAfterConclusion {
            inspection: inspection.0,
            evidence: evidence.iter().map(|item| encode_item(item, PassNo(0))).collect(),
            reopened: *reopened,
        }),
        _ => return None,
    })
}

fn encode_cause(cause: AbortCause) -> pb::AbortCause {
    match cause {
        AbortCause::NodeLost => pb::AbortCause::NodeLost,
        AbortCause::LaneMoved => pb::AbortCause::LaneMoved,
        AbortCause::DeviceLost => pb::AbortCause::DeviceLost,
        AbortCause::TimedOut | AbortCause::Absent => pb::AbortCause::TimedOut,
        AbortCause::LaneClosed => pb::AbortCause::LaneClosed,
    }
}
