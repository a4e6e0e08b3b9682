//! Encodes the details of events about scanners and their scans.

use portcullis_domain::alignment::{Ownership, VisitRef};
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, EntryNo, PassNo};
use portcullis_domain::inspection::Stage;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::inspection::encode_evidence;
use crate::inspection::scans::encode_verdict;
use crate::scan::{encode_definition, encode_scan};
use crate::vocabulary::encode_tier;

/// Encodes an event of the `Scanner` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(entry: EntryNo, leaf: &Leaf) -> Option<Details> {
    let stage_name = |stage: Option<Stage>| stage.map_or("", |stage| stage.as_str()).to_owned();
    Some(match &leaf.event {
        Event::ScannerDefined { spec } => Details::ScannerDefined(pb_event::ScannerDefined {
            definition: Some(encode_definition(spec, None)),
        }),
        Event::ScannerInstalled {
            spec,
            lane,
            sensors,
            timing,
        } => Details::ScannerInstalled(pb_event::ScannerInstalled {
            definition: Some(encode_definition(spec, Some((*lane, sensors, *timing)))),
        }),
        Event::RecordsAligned { lane, alignment } => Details::RecordsAligned(pb_event::RecordsAligned {
            lane: lane.0,
            records: alignment.changes.iter().map(encode_ownership).collect(),
        }),
        Event::RecordReceived {
            inspection,
            equipment,
            scan,
            numbers: container_numbers,
            same_plate: records_with_same_plate,
        } => Details::RecordReceived(pb_event::RecordReceived {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            scan: Some(encode_scan(scan)),
            numbers: container_numbers.iter().map(ToString::to_string).collect(),
            same_plate: records_with_same_plate.iter().map(encode_digest).collect(),
        }),
        Event::ScanRecorded {
            inspection,
            equipment,
            scan,
            analysis,
            result,
        } => Details::ScanRecorded(pb_event::ScanRecorded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            scan: Some(pb::Scan {
                verdict: Some(encode_verdict(
                    &result.verdict,
                    result.policy,
                    Vec::new(),
                    (entry, leaf.at),
                )),
                suspicion: encode_tier(result.suspicion).into(),
                copy_of: result.copy_of.map(|no| no.0),
                ..encode_scan(scan)
            }),
            evidence: Vec::from_iter(
                analysis
                    .evidence
                    .iter()
                    .map(|item| encode_evidence(item, entry, PassNo(0), leaf.at)),
            ),
            stage: stage_name(result.stage),
        }),
        Event::ScanDetached {
            inspection,
            equipment,
            scan,
            stage,
            ..
        } => Details::ScanDetached(pb_event::ScanDetached {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            scan: encode_digest(scan),
            stage: stage_name(*stage),
        }),
        _ => return None,
    })
}

fn encode_ownership((id, ownership): &(Digest, Ownership)) -> pb_event::records_aligned::Record {
    let numbers = |visits: &[VisitRef]| visits.iter().map(|(no, _)| no.0).collect();
    pb_event::records_aligned::Record {
        scan: id.to_string(),
        credited: numbers(&ownership.credited),
        possible_owners: numbers(&ownership.owners),
        conflicts: numbers(&ownership.conflicts),
    }
}
