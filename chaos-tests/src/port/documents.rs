//! Generates the documents used with the `selective` option: vessel calls and shared bills of lading. Six in ten
//! containers get a flaw.

use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Announcement, Document, GoodsItem, Manifest};
use portcullis_domain::routing::{Bill, BillNo, Direction, Routing, VesselCall};
use portcullis_simulator::Visit;

/// A document problem that affects whether a container may be released. A container has at most one flaw, so that the
/// check for one flaw cannot hide a missing check for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    /// The container stays on board, bound for another port.
    OtherPort,
    /// The document has a free-text remark that was not screened.
    UnreadText,
    LateManifest,
    ConflictingStowagePlan,
    OnWatchList,
    /// An export whose gate-in is reported late.
    Export,
}

pub(super) fn flaw(visit: &Visit) -> Option<Flaw> {
    match visit.index % 10 {
        3 => Some(Flaw::LateManifest),
        4 => Some(Flaw::ConflictingStowagePlan),
        5 => Some(Flaw::OtherPort),
        6 => Some(Flaw::UnreadText),
        7 => Some(Flaw::OnWatchList),
        8 => Some(Flaw::Export),
        _ => None,
    }
}

/// Returns the bill number. Containers without a flaw share bills. The containers on one bill of lading arrive far
/// apart, so that some arrive after an examination has found contraband in another.
pub(super) fn bill_number(visit: &Visit) -> String {
    match flaw(visit) {
        Some(_) => format!("OWN{}", visit.index),
        None => format!("SHARED{}X{}", visit.index / 40, visit.index % 2),
    }
}

/// Adds the vessel call, the bill and the flaw to an announcement.
pub(super) fn add_routing_and_flaw(announcement: &mut Announcement, visit: &Visit) {
    let mut manifest = Manifest::clone(&announcement.manifest);
    let bill = BillNo::new(&bill_number(visit)).map(|number| Bill { number, house: false });
    manifest.routing = Routing {
        direction: Some(match flaw(visit) {
            Some(Flaw::OtherPort) => Direction::RemainingOnBoard,
            _ => Direction::Import,
        }),
        inbound: Some(VesselCall {
            vessel_name: "Amber Petrel".into(),
            voyage: "1".into(),
            ..VesselCall::default()
        }),
        bills: Vec::from_iter(bill),
        ..Routing::default()
    };
    if flaw(visit) == Some(Flaw::Export) {
        let routing = &mut manifest.routing;
        (routing.direction, routing.outbound) = (Some(Direction::Export), routing.inbound.take());
    }
    announcement.manifest = manifest.into();
    if flaw(visit) == Some(Flaw::UnreadText) {
        let finding = Finding::new(FindingCode::TextUnread, "FTX", "a remark was not screened");
        announcement.findings.push(finding);
    }
}

/// Gives a returning container a new voyage and document reference. Otherwise the announcement would be matched to its
/// ended visit.
pub(super) fn assign_new_voyage(manifest: &mut Manifest, earlier_visits: usize) {
    for call in manifest
        .routing
        .inbound
        .iter_mut()
        .chain(&mut manifest.routing.outbound)
    {
        call.voyage = (earlier_visits + 1).to_string().into();
    }
    if let Some(reference) = manifest
        .document
        .as_mut()
        .and_then(|document| document.reference.as_mut())
    {
        *reference = format!("{reference}-{earlier_visits}").into();
    }
}

/// Returns the stowage plan to send before the manifest, if any. For `Flaw::ConflictingStowagePlan`, the plan
/// contradicts the manifest by declaring explosives.
pub(super) fn stowage_plan(announcement: &Announcement, visit: &Visit) -> Option<Announcement> {
    let goods = match flaw(visit)? {
        Flaw::LateManifest => Vec::new(),
        Flaw::ConflictingStowagePlan => vec![GoodsItem {
            sequence: 1,
            dangerous_goods: Some(81),
            ..GoodsItem::default()
        }],
        Flaw::OtherPort | Flaw::UnreadText | Flaw::OnWatchList | Flaw::Export => return None,
    };
    let plan = Manifest {
        document: Some(Document {
            digest: Digest::of(b"stowage plan"),
            format: "edifact/baplie/d95b".into(),
            reference: None,
        }),
        goods,
        routing: announcement.manifest.routing.clone(),
        ..Manifest::default()
    };
    Some(Announcement {
        manifest: plan.into(),
        ..announcement.clone()
    })
}
