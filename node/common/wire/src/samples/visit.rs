//! Sample events for movements and agency holds. Customs-only text is set to [`SECRET`].

use std::sync::Arc;

use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::routing::{ArrivalMode, Direction, Routing};
use portcullis_domain::visit::{Agency, Closure, Collector, IdentityCheck, NqrStatus, Stop, StopKey, StopTarget};

use super::{SECRET, announcement, equipment};

pub(crate) fn visit_events() -> Vec<Event> {
    let (inspection, reason) = (InspectionNo(9), || SECRET.to_owned());
    let key = || StopKey {
        target: StopTarget::Bill("MAEU123".parse().unwrap()),
        agency: Agency::Police,
    };
    let moved = |arrived| Event::Moved {
        inspection,
        equipment: equipment(),
        amendment: Amendment::default(),
        routing: Some(Arc::new(Routing {
            direction: Some(Direction::Import),
            ..Routing::default()
        })),
        arrived,
        planned_mass_g: Some(12_000_000),
        released: false,
    };
    let removed = |released| Event::StopRemoved {
        inspection,
        equipment: equipment(),
        key: key(),
        released,
    };
    let nqr = |status| Event::NqrReported {
        inspection,
        equipment: equipment(),
        status,
    };
    vec![
        moved(None),
        moved(Some(ArrivalMode::Discharge)),
        Event::MovePermitted {
            inspection,
            equipment: equipment(),
            destination: "T2".parse().unwrap(),
            within_ms: 3_600_000,
            returns: true,
            reason: reason(),
        },
        Event::PermitCancelled {
            inspection,
            equipment: equipment(),
            reason: reason(),
        },
        Event::MoveStarted {
            inspection,
            equipment: equipment(),
            gate: "out-1".to_owned(),
        },
        // The collector is the haulier, driver and vehicle that picked up the container.
        Event::Collected {
            inspection: Some(inspection),
            equipment: equipment(),
            collector: Arc::new(Collector {
                parties: announcement().manifest.parties.clone(),
                identity_check: IdentityCheck::Passed,
                listed_on: vec!["ofac".parse().unwrap()],
                unscreened: true,
            }),
        },
        Event::VisitClosed {
            inspection,
            equipment: equipment(),
            closure: Closure::Officer(reason()),
            cleared: false,
        },
        Event::StopPlaced {
            key: key(),
            note: Digest([3; 32]),
        },
        Event::StopLiftRequested {
            key: key(),
            reason: reason(),
            ends: Timestamp(9_000),
        },
        Event::StopLifted {
            key: key(),
            first: "person/ben".parse().unwrap(),
            reason: reason(),
        },
        Event::StopApplied {
            inspection,
            equipment: equipment(),
            stop: Arc::new(Stop {
                key: key(),
                by: "person/ben".parse().unwrap(),
                at: Timestamp(1_000),
                note: Digest([3; 32]),
            }),
        },
        removed(false),
        removed(true),
        Event::RelatedFindNoted {
            inspection,
            equipment: equipment(),
            find: InspectionNo(4),
            bill: "MAEU123".parse().unwrap(),
        },
        nqr(NqrStatus::NoAlarm),
        nqr(NqrStatus::Alarm),
    ]
}
