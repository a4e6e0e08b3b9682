//! Simulates the yard events of the `selective` option: arrivals, contraband finds, NQR (nuclear quadrupole resonance)
//! checks, exits without a release, moves under a permit, visits closed by an officer, and containers that return on a
//! later voyage.

use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::Stage::{Assigned, Held, Profiled, Queued, Released, UnderReview};
use rand::RngExt as _;

use super::client::Client;
use super::documents::{Flaw, flaw};
use super::lanes::TERMINAL;
use super::targeter::{random_case, release};
use super::terminal::announce_request;
use crate::history::Request;
use crate::write::CallOutcome;

const SOURCE: &str = "yard";
/// A scanner site without lanes.
const SITE: &str = "SITE";

/// Runs until the workload winds down. Actions are taken round-robin, so that even a short run covers all of them.
pub(super) async fn run(mut client: Client) {
    let shared = client.shared.clone();
    for turn in 0_u64.. {
        client.pause(shared.options.pause / 2).await;
        let _in_flight = shared.begin_announcement();
        if shared.is_winding_down() {
            return;
        }
        match turn % 10 {
            0 | 4 => record_find(&mut client).await,
            1 | 5 => record_unreleased_exit(&mut client).await,
            2 => move_under_permit(&mut client).await,
            3 => announce_later_voyage(&mut client, turn).await,
            6 => close_visit(&mut client).await,
            8 => check_by_nqr(&mut client, pb::NqrStatus::Ordered).await,
            9 => check_by_nqr(&mut client, pb::NqrStatus::Alarm).await,
            _ => discharge(&mut client).await,
        };
    }
}

/// Reports the arrival of export containers at the gate. The cluster waits for this gate-in before it selects their
/// controls. Keeps running while the workload winds down.
pub(super) async fn admit_exports(mut client: Client) {
    let shared = client.shared.clone();
    loop {
        client.pause(shared.options.pause * 2).await;
        // `list_inspections` returns only one page, so a long review queue could hide the waiting exports.
        let stages: &[_] = match shared.is_winding_down() {
            true => &[Profiled],
            false => &[Profiled, Queued, Released, UnderReview],
        };
        for case in client.list_inspections(stages).await {
            let visit = case.equipment_id.parse().ok();
            let visit = visit.and_then(|equipment| shared.plan.visit(&equipment));
            let is_due = !shared.is_winding_down() || case.stage() == Profiled;
            if is_due && visit.and_then(flaw) == Some(Flaw::Export) {
                record_arrival(&mut client, &case, TERMINAL, pb::ArrivalMode::GateIn).await;
            }
        }
    }
}

/// Records a find, then has a single officer try to release the container.
async fn record_find(client: &mut Client) -> Option<()> {
    let case = random_case(client, &[Held]).await?;
    let already_examined = case.examination() == pb::inspection::ExaminationResult::NothingFound;
    let find = pb::ExaminationFind {
        family: pb::ThreatFamily::Narcotics.into(),
        goods: "cocaine".to_owned(),
        ..pb::ExaminationFind::default()
    };
    examine_and_release(client, case.number, vec![find], already_examined).await
}

/// Stops a released container with an NQR report, then has a single officer try to release it after a clean
/// examination.
async fn check_by_nqr(client: &mut Client, status: pb::NqrStatus) -> Option<()> {
    let case = random_case(client, &[Released]).await?;
    let request = pb::ReportNqrRequest {
        context: client.context(SOURCE, "examiner"),
        inspection: case.number,
        status: status.into(),
    };
    write(client, Request::ReportNqr(request)).await?;
    examine_and_release(client, case.number, Vec::new(), false).await
}

async fn examine_and_release(
    client: &mut Client,
    inspection: u64,
    finds: Vec<pb::ExaminationFind>,
    is_correction: bool,
) -> Option<()> {
    let request = pb::RecordExaminationRequest {
        context: client.context(SOURCE, "examiner"),
        inspection,
        result: Some(pb::ExaminationResult {
            method: pb::ExaminationMethod::Full.into(),
            finds,
            ..pb::ExaminationResult::default()
        }),
        correction: is_correction.then(|| "the laboratory has reported".to_owned()),
    };
    write(client, Request::Examine(request)).await?;
    release(client, inspection, false).await;
    Some(())
}

/// Reports the exit of a container that still awaits selection or a scan.
async fn record_unreleased_exit(client: &mut Client) -> Option<()> {
    let case = random_case(client, &[Profiled, Queued, Assigned]).await?;
    record_exit(client, &case).await
}

/// Moves a container to `SITE` and back. Uses only concluded containers, because `SITE` has no lanes: an unscanned
/// container that got stuck there would never be scanned.
async fn move_under_permit(client: &mut Client) -> Option<()> {
    let case = random_case(client, &[UnderReview, Held]).await?;
    let concluded = client.shared.containers().concluded.contains(&case.number);
    concluded.then_some(())?;
    let request = pb::PermitMoveRequest {
        context: client.context(SOURCE, "officer"),
        inspection: case.number,
        destination: SITE.to_owned(),
        within_ms: 3_600_000,
        returns: true,
        reason: "a second scan".to_owned(),
    };
    write(client, Request::PermitMove(request)).await?;
    for terminal in [SITE, TERMINAL] {
        record_exit(client, &case).await?;
        record_arrival(client, &case, terminal, pb::ArrivalMode::GateIn).await?;
    }
    Some(())
}

/// Announces a discharged container on another vessel without first reporting its departure.
async fn announce_later_voyage(client: &mut Client, turn: u64) -> Option<()> {
    let case = random_case(client, &[Released]).await?;
    record_arrival(client, &case, TERMINAL, pb::ArrivalMode::Discharge).await?;
    let shared = client.shared.clone();
    let visit = shared.plan.visit(&case.equipment_id.parse().ok()?)?;
    let plan_start = Timestamp(shared.port_clock().await.now().0.saturating_sub(visit.ready_after_ms));
    let mut request = announce_request(&shared, visit, plan_start, SOURCE, &turn.to_string());
    if let Request::Announce(announce) = &mut request {
        let routing = announce.announcement.as_mut()?.manifest.as_mut()?.routing.as_mut()?;
        routing.inbound.as_mut()?.vessel_name = format!("Coral {turn} Tern");
    }
    write(client, request).await
}

async fn close_visit(client: &mut Client) -> Option<()> {
    let case = random_case(client, &[Profiled, Queued, UnderReview, Held]).await?;
    let request = pb::CloseVisitRequest {
        context: client.context(SOURCE, "officer"),
        inspection: case.number,
        reason: "it was never landed".to_owned(),
    };
    write(client, Request::CloseVisit(request)).await
}

async fn discharge(client: &mut Client) -> Option<()> {
    let case = random_case(client, &[Profiled, Queued, UnderReview]).await?;
    record_arrival(client, &case, TERMINAL, pb::ArrivalMode::Discharge).await
}

async fn record_arrival(
    client: &mut Client,
    case: &pb::Inspection,
    terminal: &str,
    mode: pb::ArrivalMode,
) -> Option<()> {
    let request = pb::RecordArrivalRequest {
        context: client.context(SOURCE, "gate-clerk"),
        equipment_id: case.equipment_id.clone(),
        terminal: terminal.to_owned(),
        mode: mode.into(),
    };
    write(client, Request::RecordArrival(request)).await
}

/// Records an exit. Half of the exits name the haulier who picks up the container, and so produce two log entries.
async fn record_exit(client: &mut Client, case: &pb::Inspection) -> Option<()> {
    let mut request = pb::RecordExitRequest {
        context: client.context(SOURCE, "gate-clerk"),
        equipment_id: case.equipment_id.clone(),
        gate: "north".to_owned(),
        ..pb::RecordExitRequest::default()
    };
    if client.rng.random() {
        request.haulier = "Tolvane Haulage".to_owned();
        request.set_identity_check(pb::IdentityCheck::Passed);
    }
    write(client, Request::RecordExit(request)).await
}

async fn write(client: &mut Client, request: Request) -> Option<()> {
    matches!(client.write(request).await, CallOutcome::Applied(_)).then_some(())
}
