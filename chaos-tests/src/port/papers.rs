//! The documents of a selective port: vessel calls, shared bills, and one flaw for six containers in ten.

use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Announcement, Document, GoodsItem, Manifest};
use portcullis_domain::routing::{Bill, BillNo, Direction, Routing, VesselCall};
use portcullis_simulator::Visit;

/// What opens an entry of the release gate for a container. Each has at most one, so that no entry hides another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    OtherPort,
    UnreadText,
    LateManifest,
    ContradictingPlan,
    Listed,
    /// It is an export, whose gate-in comes late.
    Export,
}

pub(super) fn flaw(visit: &Visit) -> Option<Flaw> {
    match visit.index % 10 {
        3 => Some(Flaw::LateManifest),
        4 => Some(Flaw::ContradictingPlan),
        5 => Some(Flaw::OtherPort),
        6 => Some(Flaw::UnreadText),
        7 => Some(Flaw::Listed),
        8 => Some(Flaw::Export),
        _ => None,
    }
}

/// Containers without a flaw share bills. Those of one bill come far apart, so that a find precedes some of them.
pub(super) fn bill(visit: &Visit) -> String {
    match flaw(visit) {
        Some(_) => format!("OWN{}", visit.index),
        None => format!("SHARED{}X{}", visit.index / 40, visit.index % 2),
    }
}

/// Adds the call, the bill and the flaw to an announcement.
pub(super) fn complete(announcement: &mut Announcement, visit: &Visit) {
    let mut manifest = Manifest::clone(&announcement.manifest);
    let bill = BillNo::new(&bill(visit)).map(|number| Bill { number, house: false });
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

/// Gives a container that returns another voyage and reference: with the old ones, it would be filed with its ended visit.
pub(super) fn renumber(manifest: &mut Manifest, earlier_visits: usize) {
    for call in manifest
        .routing
        .inbound
        .iter_mut()
        .chain(&mut manifest.routing.outbound)
    {
        call.voyage = (earlier_visits + 1).to_string().into();
    }
    if let Some(reference) = manifest.document.as_mut().and_then(|one| one.reference.as_mut()) {
        *reference = format!("{reference}-{earlier_visits}").into();
    }
}

/// The stowage plan that precedes a manifest, if one does. A contradicting one has explosives.
pub(super) fn plan(announcement: &Announcement, visit: &Visit) -> Option<Announcement> {
    let goods = match flaw(visit)? {
        Flaw::LateManifest => Vec::new(),
        Flaw::ContradictingPlan => vec![GoodsItem {
            sequence: 1,
            dangerous_goods: Some(81),
            ..GoodsItem::default()
        }],
        Flaw::OtherPort | Flaw::UnreadText | Flaw::Listed | Flaw::Export => return None,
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
