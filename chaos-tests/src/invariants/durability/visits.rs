//! The expected log entries for acknowledged writes about arrivals, exits, permits, closures and agency holds.

use portcullis_domain::event::{Actor, Event};
use portcullis_domain::report::ReportKind;
use portcullis_domain::visit::{Closure, StopKey, StopTarget};
use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::Record;
use crate::history::Request;

/// Returns whether these entries result from applying a request exactly once. They must be its main event and at most
/// one of each accompanying visit event, separated only by the cluster's follow-up entries.
pub(super) fn is_one_application(record: &Record, entries: &[u64]) -> bool {
    let events = Vec::from_iter(entries.iter().filter_map(|entry| Some(&record.leaf(*entry)?.event)));
    let accompanies = |pair: &[&Event]| match pair {
        [Event::Collected { .. }, second] => !matches!(second, Event::Collected { .. }),
        [Event::Selected { .. }, Event::NqrReported { .. }] => true,
        [Event::AlarmRaised { .. }, Event::VisitClosed { .. }] => true,
        [Event::VisitClosed { closure, .. }, Event::Announced { .. }] => *closure == Closure::LaterVisit,
        // An exit first closes a visit that was opened by a scan, without an announcement.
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
    let mut between = entries.windows(2).flat_map(|pair| pair[0] + 1..pair[1]);
    let reports = events
        .iter()
        .filter(|event| matches!(event, Event::Reported { .. }))
        .count();
    entries.len() <= 4 + reports.min(2)
        && events.windows(2).all(accompanies)
        && between.all(|entry| record.leaf(entry).is_some_and(|leaf| leaf.actor == Actor::Cluster))
}

/// Whether an event matches the request and its response.
pub(super) fn matches_request(event: &Event, request: &Request, answer: &[u8]) -> bool {
    let exit = || pb::RecordExitResponse::decode(answer).unwrap_or_default();
    let awaits_officer = || pb::LiftHoldResponse::decode(answer).is_ok_and(|told| told.awaits_officer);
    match (request, event) {
        (Request::Announce(_), Event::Moved { inspection, .. }) => {
            pb::AnnounceResponse::decode(answer).is_ok_and(|told| told.known && told.inspection == inspection.0)
        }
        (
            Request::Announce(asked),
            Event::Reported {
                inspection: Some(no),
                equipment,
                ..
            },
        ) => {
            let told = pb::AnnounceResponse::decode(answer).unwrap_or_default();
            let is_named = asked
                .announcement
                .as_ref()
                .is_some_and(|one| one.equipment_id == equipment.as_str());
            is_named && told.known && told.inspection == no.0 && told.stage() == pb::Stage::Departed
        }
        (Request::RecordArrival(asked), Event::Moved { equipment, arrived, .. }) => {
            asked.equipment_id == equipment.as_str() && arrived.is_some()
        }
        (Request::RecordExit(asked), Event::Departed { equipment, .. }) => {
            asked.equipment_id == equipment.as_str() && exit().was_free
        }
        (Request::RecordExit(asked), Event::LeftUnreleased { equipment, .. }) => {
            asked.equipment_id == equipment.as_str() && !exit().was_free && !exit().moving
        }
        (Request::RecordExit(asked), Event::MoveStarted { equipment, .. }) => {
            asked.equipment_id == equipment.as_str() && !exit().was_free && exit().moving
        }
        (
            Request::PermitMove(asked),
            Event::MovePermitted {
                inspection,
                destination,
                ..
            },
        ) => asked.inspection == inspection.0 && asked.destination == destination.as_str(),
        (
            Request::CloseVisit(asked),
            Event::VisitClosed {
                inspection, closure, ..
            },
        ) => asked.inspection == inspection.0 && *closure == Closure::Officer(asked.reason.clone()),
        (Request::ReportNqr(asked), Event::NqrReported { inspection, status, .. }) => {
            let stops = matches!(asked.status(), pb::NqrStatus::Ordered | pb::NqrStatus::Alarm);
            asked.inspection == inspection.0 && stops == status.stops_container()
        }
        (Request::PlaceHold(asked), Event::StopPlaced { key, .. }) => {
            is_key(key, asked.agency(), &asked.equipment_id, &asked.bill)
        }
        (Request::LiftHold(asked), Event::StopLiftRequested { key, .. } | Event::StopLifted { key, .. }) => {
            is_key(key, asked.agency(), &asked.equipment_id, &asked.bill)
                && awaits_officer() == matches!(event, Event::StopLiftRequested { .. })
        }
        (Request::ImportList(asked), Event::ListImported { list }) => asked.name == list.name.as_str(),
        _ => false,
    }
}

fn is_key(key: &StopKey, agency: pb::Agency, equipment: &str, bill: &str) -> bool {
    let target = match &key.target {
        StopTarget::Container(one) => (one.as_str(), ""),
        StopTarget::Bill(number) => ("", number.as_str()),
    };
    target == (equipment, bill) && agency.as_str_name().trim_start_matches("AGENCY_").parse() == Ok(key.agency)
}
