//! Tests that uploaded scans need a second person's approval (P15), and that gate-out previews show repeated exits.

use portcullis_domain::access::{Grant, Name, Role};
use portcullis_domain::id::Epoch;
use portcullis_domain::session::Login;
use portcullis_driver::from_v6;

use super::*;

const CLERK: &str = "person/kim";

/// Uploads a clean scan with a forged uploader name, then interprets it as the lane actor would.
fn upload(port: &mut Port, inspection: InspectionNo, container: &str) {
    let mut scan = record(port, 7, container);
    scan.set_uploader("somebody-else");
    let receive = ScanCommand::Receive {
        inspection,
        equipment: id(container),
        scan: scan.into(),
        numbers: vec![id(container)],
        same_plate: Vec::new(),
    };
    port.external(CLERK, ExternalBody::Scan(receive)).unwrap();
    let lane = port.ledger.lanes_with_records().next().unwrap();
    let (key, expect, node, boot) = (ActorKey::Lane(lane), Epoch::NONE, build::NODE, build::BOOT);
    port.cluster(ClusterCommand::Place {
        key,
        expect,
        node,
        boot,
    })
    .unwrap();
    let scan = port.ledger.records_due(lane).next().unwrap().scan.into();
    let analysis = Analysis {
        evidence: vec![image(port, "north-1", CLEAN)],
        manifest: port
            .ledger
            .inspection(inspection)
            .map_or(Digest([0; 32]), |case| case.manifest_digest()),
    };
    port.actor(
        ActorKey::Lane(lane),
        ActorBody::RecordPass {
            inspection,
            scan,
            analysis,
        },
    )
    .unwrap();
}

fn with_upload(mut port: Port) -> Port {
    declare(&mut port, BOX, "M");
    port.settle(BOX);
    let no = port.case(BOX).no;
    upload(&mut port, no, BOX);
    assert_eq!(settle(&mut port, BOX), Stage::UnderReview);
    port
}

#[apply(from_v6!)]
fn a_clean_upload_is_released_only_by_another_officer(version: Version) {
    let mut port = with_upload(port(version, None));
    assert_eq!(port.case(BOX).scans[0].scan.uploader(), Some(CLERK));
    assert_eq!(gate(&port, BOX), [Blocker::UploadedScan]);
    // Reports use the verdict based on the evidence alone.
    let case = port.case(BOX);
    let verdict = case.conclusion.as_ref().unwrap().verdict.without_outstanding();
    assert!(verdict.tier == Tier::Release && case.has_only_clean_uploads_open());
    for emergency in [false, true] {
        assert_eq!(
            release_by(&mut port, CLERK, BOX, emergency),
            Err(RefusalReason::OwnRuling)
        );
    }
    release_by(&mut port, "ben", BOX, false).unwrap();
    assert!(port.ledger.may_leave(&port.case(BOX)));
    port.check();
}

#[apply(from_v6!)]
fn a_clean_upload_with_a_mistyped_number_stops_no_similar_container(version: Version) {
    let mut port = released(version, BOX);
    let (scanner, equipment) = ("north-1".parse().unwrap(), id(MISREAD));
    port.external(CLERK, ExternalBody::Scan(ScanCommand::OpenVisit { scanner, equipment }))
        .unwrap();
    let no = port.case(MISREAD).no;
    upload(&mut port, no, MISREAD);
    assert_eq!(
        (port.stage(MISREAD), port.stage(BOX)),
        (Stage::UnderReview, Stage::Released)
    );
    port.check();
}

#[apply(from_v6!)]
fn an_upload_to_an_observe_only_lane_leaves_without_an_alarm_and_stays_in_the_queue(version: Version) {
    let mut port = port(version, None);
    crate::scans::lanes::observe(&mut port, portcullis_domain::id::LaneId(9001));
    let mut port = with_upload(port);
    let (equipment, gate) = (id(BOX), String::new());
    let exit = ExternalBody::RecordExit { equipment, gate };
    port.external(CLERK, exit).unwrap();
    assert_eq!(alarms(&mut port), [""; 0]);
    assert_eq!(port.stage(BOX), Stage::UnderReview);
    port.check();
}

#[apply(from_v6!)]
fn the_maker_of_the_uploaders_login_link_cannot_release_even_days_later(version: Version) {
    let mut port = port(version, None);
    let (name, link): (Name, _) = (CLERK.parse().unwrap(), Digest::of(b"link"));
    let grant = Grant {
        name: name.clone(),
        role: Role::Clerk,
        terminal: None,
    };
    for body in [
        ExternalBody::GrantRole {
            grant,
            reason: "new".to_owned(),
        },
        ExternalBody::MakeLoginLink {
            link,
            name,
            lasts_ms: 600_000,
            reason: "new".to_owned(),
        },
        ExternalBody::BeginSession {
            session: link,
            login: Login::Link(link),
            lasts_ms: HOUR_MS,
            idle_ms: HOUR_MS,
        },
    ] {
        port.external("person/admin", body).unwrap();
    }
    let mut port = with_upload(port);
    port.wait(72 * HOUR_MS);
    assert_eq!(
        release_by(&mut port, "person/admin", BOX, false),
        Err(RefusalReason::OwnRuling)
    );
    port.check();
}

#[apply(from_v6!)]
fn the_uploader_neither_gets_nor_clears_the_image_and_a_verdict_releases_nothing(version: Version) {
    let mut port = with_upload(room(version, None));
    sign_on(&mut port, CLERK);
    allocate(&mut port);
    assert!(held(&port, CLERK).is_empty());
    let review = read_as(&mut port, "ida", Clear, TWICE);
    read_as(&mut port, "jon", Suspicious, ONCE);
    assert_eq!(
        arbitrate(&mut port, CLERK, review, Clear),
        Err(RefusalReason::OwnRuling)
    );
    arbitrate(&mut port, "sam", review, Clear).unwrap();
    assert_eq!(gate(&port, BOX), [Blocker::UploadedScan]);
    port.check();
}

#[apply(from_v6!)]
fn the_uploader_does_not_get_the_image_of_an_ended_visit(version: Version) {
    let mut port = waiting(version);
    read(&mut port, Clear);
    let no = port.case(BOX).no;
    port.depart(BOX).unwrap();
    upload(&mut port, no, BOX);
    for (analyst, count) in [(CLERK, 0), ("ida", 1)] {
        sign_on(&mut port, analyst);
        allocate(&mut port);
        assert_eq!(held(&port, analyst).len(), count, "{analyst}");
    }
    port.check();
}

#[apply(from_v6!)]
fn a_gate_out_preview_shows_an_earlier_exit_and_hides_other_terminals(version: Version) {
    let mut port = released(version, BOX);
    let preview = |port: &Port, is_own: bool| {
        let one = port.ledger.preview_exit(&id(BOX), &|_| is_own);
        (one.inspection.is_some(), one.may_leave, one.left_before)
    };
    assert_eq!(preview(&port, true), (true, true, false));
    assert_eq!(preview(&port, false), (false, false, false));
    port.depart(BOX).unwrap();
    assert_eq!(preview(&port, true), (false, false, true));
    port.wait(72 * HOUR_MS);
    port.announce_only(BOX, "BR");
    assert_eq!(preview(&port, true), (true, false, true));
}
