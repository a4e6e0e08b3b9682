//! The expected log entries for acknowledged writes about arrivals, exits, permits, closures and agency holds.

use portcullis_domain::event::{Actor, Event};
use portcullis_domain::report::ReportKind;
use portcullis_domain::visit::{Closure, StopKey, StopTarget};
use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::{DecodedLog, is_logged_as};
use crate::history::Request;

/// Returns whether these entries result from applying a request exactly once. One request can log several entries: its
/// main event, and accompanying events about the container's visit, at most one of each kind. Only the cluster's own
/// follow-up entries may lie between them.
pub(super) fn is_applied_once(log: &DecodedLog, entries: &[u64]) -> bool {
    let events = Vec::from_iter(entries.iter().filter_map(|entry| Some(&log.leaf(*entry)?.event)));
    let is_allowed_pair = |pair: &[&Event]| match pair {
        [Event::Collected { .. }, second] => !matches!(second, Event::Collected { .. }),
        [Event::Selected { .. }, Event::NqrReported { .. }] => true,
        [Event::AlarmRaised { .. }, Event::VisitClosed { .. }] => true,
        [Event::VisitClosed { closure, .. }, Event::Announced { .. }] => *closure == Closure::LaterVisit,
        // If a scan opened the visit without an announcement, an exit closes that visit before it logs its own event.
        [
            Event::VisitClosed {
                closure: Closure::Unannounced,
                ..
            },
            second,
        ] => !matches!(second, Event::VisitClosed { .. }),
        [Event::LeftUnreleased { .. }, second] => !matches!(second, Event::LeftUnreleased { .. }),
        [
            Event::Disputed { .. },
            Event::AnnouncedAgain { .. } | Event::Amended { .. },
        ] => true,
        [
            Event::Announced { .. },
            Event::HoldPlaced { .. } | Event::StopPlaced { .. },
        ] => true,
        [
            Event::AnnouncedAgain { .. } | Event::Amended { .. } | Event::Disputed { .. } | Event::Moved { .. },
            Event::Reported { .. },
        ] => true,
        [Event::Reported { report, .. }, Event::Reported { .. }] => report.kind == ReportKind::Displaced,
        [Event::Reported { .. }, second] => matches!(second, Event::AlarmRaised { .. }),
        [first, Event::Moved { .. }] => !matches!(first, Event::Moved { .. }),
        _ => false,
    };
    let mut intervening_entries = entries.windows(2).flat_map(|pair| pair[0] + 1..pair[1]);
    let reports = events
        .iter()
        .filter(|event| matches!(event, Event::Reported { .. }))
        .count();
    entries.len() <= 4 + reports.min(2)
        && events.windows(2).all(is_allowed_pair)
        && intervening_entries.all(|entry| log.leaf(entry).is_some_and(|leaf| leaf.actor == Actor::Cluster))
}

/// Whether an event matches the request and its response.
pub(super) fn matches_request(event: &Event, request: &Request, response_bytes: &[u8]) -> bool {
    let exit_response = || pb::RecordExitResponse::decode(response_bytes).unwrap_or_default();
    let awaits_officer = || pb::LiftHoldResponse::decode(response_bytes).is_ok_and(|response| response.awaits_officer);
    match (request, event) {
        (Request::Announce(_), Event::Moved { inspection, .. }) => pb::AnnounceResponse::decode(response_bytes)
            .is_ok_and(|response| response.known && response.inspection == inspection.0),
        (
            Request::Announce(sent),
            Event::Reported {
                inspection: Some(inspection_no),
                equipment,
                ..
            },
        ) => {
            let response = pb::AnnounceResponse::decode(response_bytes).unwrap_or_default();
            let same_equipment = sent
                .announcement
                .as_ref()
                .is_some_and(|announcement| announcement.equipment_id == equipment.as_str());
            same_equipment
                && response.known
                && response.inspection == inspection_no.0
                && response.stage() == pb::Stage::Departed
        }
        (Request::RecordArrival(sent), Event::Moved { equipment, arrived, .. }) => {
            sent.equipment_id == equipment.as_str() && arrived.is_some()
        }
        // `was_free` means that the container was cleared to leave, and `moving` that it left under a permit to move.
        (Request::RecordExit(sent), Event::Departed { equipment, .. }) => {
            sent.equipment_id == equipment.as_str() && exit_response().was_free
        }
        (Request::RecordExit(sent), Event::LeftUnreleased { equipment, .. }) => {
            sent.equipment_id == equipment.as_str() && !exit_response().was_free && !exit_response().moving
        }
        (Request::RecordExit(sent), Event::MoveStarted { equipment, .. }) => {
            sent.equipment_id == equipment.as_str() && !exit_response().was_free && exit_response().moving
        }
        (
            Request::PermitMove(sent),
            Event::MovePermitted {
                inspection,
                destination,
                ..
            },
        ) => sent.inspection == inspection.0 && sent.destination == destination.as_str(),
        (
            Request::CloseVisit(sent),
            Event::VisitClosed {
                inspection, closure, ..
            },
        ) => {
            sent.inspection == inspection.0
                && matches!(closure, Closure::Officer(reason) if is_logged_as(&sent.reason, reason))
        }
        (Request::ReportNqr(sent), Event::NqrReported { inspection, status, .. }) => {
            let stops_container = matches!(sent.status(), pb::NqrStatus::Ordered | pb::NqrStatus::Alarm);
            sent.inspection == inspection.0 && stops_container == status.stops_container()
        }
        // The log calls an agency's hold a stop.
        (Request::PlaceHold(sent), Event::StopPlaced { key, .. }) => {
            matches_stop_key(key, sent.agency(), &sent.equipment_id, &sent.bill)
        }
        (Request::LiftHold(sent), Event::StopLiftRequested { key, .. } | Event::StopLifted { key, .. }) => {
            matches_stop_key(key, sent.agency(), &sent.equipment_id, &sent.bill)
                && awaits_officer() == matches!(event, Event::StopLiftRequested { .. })
        }
        (Request::ImportList(sent), Event::ListImported { list }) => sent.name == list.name.as_str(),
        _ => false,
    }
}

fn matches_stop_key(key: &StopKey, agency: pb::Agency, equipment: &str, bill: &str) -> bool {
    let target = match &key.target {
        StopTarget::Container(container) => (container.as_str(), ""),
        StopTarget::Bill(number) => ("", number.as_str()),
    };
    target == (equipment, bill) && agency.as_str_name().trim_start_matches("AGENCY_").parse() == Ok(key.agency)
}
