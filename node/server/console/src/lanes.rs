//! The lanes page: the outlook, and a live table with the status, queue, devices and node of each lane.

mod calendar;
mod calling_order;
mod duties;
mod hosts;
mod missed_checks;
mod outlook;
mod outlook_chart;
pub(crate) mod suggestions;
mod what_if;

use std::collections::{BTreeMap, BTreeSet};

use axum::Router;
use axum::extract::{Form, Path};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::device::Kind;
use portcullis_proto::v1::rollout_service_client::RolloutServiceClient;

pub(crate) use self::hosts::request_kill;
use self::missed_checks::MissedChecks;
pub(crate) use self::outlook::{OUTLOOK_METHOD, load_outlook};
use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::notice;
use crate::form::Fields;
use crate::formatting::{
    container_number, format_duration, format_number, modality_label, person_name, short_modality_label,
};
use crate::frame::{Frame, View, format_sentence, load_error_page, refusal_page};
use crate::language::say;

/// The terminal of the lanes that `portcullis exercise` uses.
const EXERCISE_TERMINAL: &str = "exercise";
/// The width of a lane's diagram, in SVG units.
const DIAGRAM_WIDTH: f64 = 420.0;
/// The width of the container in the diagram, in SVG units.
const CONTAINER_WIDTH: f64 = 64.0;
/// A container's pass through the lane is highlighted once it exceeds the usual duration by this factor.
const SLOW_PASS_FACTOR: f64 = 1.5;

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/lanes", get(page))
        .route("/live/lanes", get(live))
        .route(calling_order::PAGE_PATH, get(calling_order::page))
        .route(what_if::PAGE_PATH, get(what_if::page))
        .route(duties::DUTY_PATH, post(duties::change_duty))
        .route("/lanes/{lane}/calendar", get(calendar::page).post(calendar::submit))
        .route("/lanes/{lane}/{what}", post(apply_lane_action))
}

async fn page(api: ApiClient, frame: Frame) -> Response {
    let title = say!("lanes");
    let waivers = crate::targeting::scan_waivers(&api, &frame).await;
    match outlook_and_board(&api, &frame).await {
        Ok((outlook, board, lanes)) => {
            let content = html! {
                h1.vh { (title) }
                (suggestions::for_visitors(&frame))
                (notice((frame.query_param("done") == "remedy").then(|| say!("outlook-applied"))))
                (outlook.unwrap_or_else(outlook::placeholder)) (what_if::folded_form(&frame, &lanes)) (board) (waivers)
            };
            frame.page(View::Lanes, &title, "/live/lanes", &content)
        }
        Err(status) => load_error_page(&status),
    }
}

async fn live(api: ApiClient, frame: Frame) -> Response {
    let waivers = crate::targeting::scan_waivers(&api, &frame).await;
    match outlook_and_board(&api, &frame).await {
        Ok((outlook, board, _)) => {
            html! { (frame.live_fragments()) (outlook.unwrap_or_default()) (board) (waivers) }.into_response()
        }
        Err(status) => load_error_page(&status),
    }
}

async fn outlook_and_board(
    api: &ApiClient,
    frame: &Frame,
) -> Result<(Option<Markup>, Markup, Vec<pb::Lane>), tonic::Status> {
    let listed = api.lanes().list_lanes(pb::ListLanesRequest::default()).await?;
    let listed = listed.into_inner();
    let board = overview(api, frame, &listed).await?;
    Ok((outlook::section(api, frame, &listed.lanes).await, board, listed.lanes))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LaneAction {
    Open,
    Close,
    SetMode { observe_only: bool },
}

impl LaneAction {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "open" => Some(Self::Open),
            "close" => Some(Self::Close),
            "observe" => Some(Self::SetMode { observe_only: true }),
            "enforce" => Some(Self::SetMode { observe_only: false }),
            _ => None,
        }
    }
}

/// Opens or closes a lane, or sets its mode.
async fn apply_lane_action(
    api: ApiClient,
    frame: Frame,
    Path((lane, action)): Path<(u32, String)>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let fields = Fields(fields);
    let context = frame.request_context(fields.get("request"), "");
    let reason = fields.get("reason").to_owned();
    let mut lanes = api.lanes();
    let result = match LaneAction::parse(&action) {
        Some(LaneAction::Open) => {
            let request = pb::OpenLaneRequest { context, lane, reason };
            lanes.open_lane(request).await.map(drop)
        }
        Some(LaneAction::SetMode { observe_only }) => {
            // Use a fresh request id: setting a mode is idempotent, and the same mode may be set again later.
            let request = pb::SetLaneModeRequest {
                context: frame.request_context(&format!("mode-{:032x}", rand::random::<u128>()), fields.get("officer")),
                lane,
                observe_only,
                reason,
            };
            RolloutServiceClient::new(api).set_lane_mode(request).await.map(drop)
        }
        Some(LaneAction::Close) => {
            let request = pb::CloseLaneRequest { context, lane, reason };
            lanes.close_lane(request).await.map(drop)
        }
        None => Err(tonic::Status::not_found(format!("{action:?} is not a lane action"))),
    };
    match result {
        Ok(()) => Redirect::to("/lanes").into_response(),
        Err(status) => refusal_page(&status, "/lanes"),
    }
}

/// The data that the board's rows need besides their lanes.
struct Board {
    header_detectors: Vec<String>,
    /// Keyed by inspection.
    container_numbers: BTreeMap<u64, String>,
    monitored_scanners: BTreeSet<String>,
    missed_checks: MissedChecks,
}

/// Returns the names of the scanners whose failure would be noticed. The API also reports the others as OK, for lack of
/// a known fault.
async fn monitored_scanners(api: &ApiClient, frame: &Frame) -> BTreeSet<String> {
    if !frame.may_call("ScanService/ListScanners") {
        return BTreeSet::new();
    }
    let listed = api.scans().list_scanners(pb::ListScannersRequest::default()).await;
    let scanners = listed.map(|listed| listed.into_inner().scanners).unwrap_or_default();
    scanners.into_iter().filter_map(name_if_monitored).collect()
}

fn name_if_monitored(scanner: pb::list_scanners_response::Scanner) -> Option<String> {
    let definition = scanner.definition?;
    let scans_regularly = definition.quiet_ms > 0 && scanner.last_scan_at_ms.is_some();
    (scanner.heartbeat_age_ms.is_some() || scans_regularly).then_some(definition.name)
}

async fn overview(api: &ApiClient, frame: &Frame, listed: &pb::ListLanesResponse) -> Result<Markup, tonic::Status> {
    let request = pb::ListInspectionsRequest {
        stages: vec![pb::Stage::Assigned.into(), pb::Stage::InPass.into()],
        page_size: 500,
        view: pb::InspectionView::Basic.into(),
        ..pb::ListInspectionsRequest::default()
    };
    let active = api
        .inspections()
        .list_inspections(request)
        .await?
        .into_inner()
        .inspections;
    let container_numbers: BTreeMap<u64, String> = active
        .into_iter()
        .map(|case| (case.number, case.equipment_id))
        .collect();
    let board = Board {
        // In most ports all lanes have the same detectors, so the table header shows those of the first lane.
        header_detectors: listed.lanes.first().map(detector_names).unwrap_or_default(),
        container_numbers,
        monitored_scanners: monitored_scanners(api, frame).await,
        missed_checks: MissedChecks::load(api, frame).await,
    };
    Ok(html! {
        (hosts::summary(frame, &listed.lanes))
        div #wall {
            (totals(frame, listed))
            @if listed.lanes.is_empty() { (empty_state(frame)) } @else {
                div.wide tabindex="0" role="group" aria-label=(say!("lanes")) {
                    table.wall aria-label=(say!("lanes")) {
                        thead {
                            tr {
                                th { (say!("lane")) } th { (say!("state")) } th { (say!("container")) }
                                th.lane {
                                    span.vh { (say!("detectors-in-order")) }
                                    svg viewBox="0 0 420 14" aria-hidden="true" { (detector_labels(&board.header_detectors, 11)) }
                                }
                                th.opt { (say!("board-queue")) } th { (say!("last-hour")) } th { (say!("detectors")) } th { span.vh { (say!("change")) } }
                            }
                        }
                        tbody {
                            @for lane in &listed.lanes { (row(frame, lane, &board)) }
                        }
                    }
                }
                (board.missed_checks.note())
            }
        }
        (duties::section(frame, &listed.lanes))
    })
}

/// Returns the scans per hour that a lane achieves if containers pass back to back, as measured or else as configured.
/// Returns 0 if the lane is closed, receives no containers from the scheduler, or is used for exercises.
fn hourly_capacity(lane: &pb::Lane) -> u32 {
    let scheduled = lane
        .definition
        .as_ref()
        .filter(|definition| lane.open && definition.scheduled && definition.terminal != EXERCISE_TERMINAL);
    scheduled.map_or(0, |definition| {
        3_600 / lane.cycle_s.unwrap_or(definition.usual_pass_s).max(1)
    })
}

/// Says in the user's language why an open lane cannot take work.
fn obstacle_text(english: &str, facts: Option<&pb::Detail>) -> String {
    let translated = facts.and_then(crate::detail::translate);
    format_sentence(translated.as_deref().unwrap_or(english))
}

fn totals(frame: &Frame, listed: &pb::ListLanesResponse) -> Markup {
    let lanes = || listed.lanes.iter();
    let (scanned, capacity): (u32, u32) = (
        lanes().map(|lane| lane.scanned).sum(),
        lanes().map(hourly_capacity).sum(),
    );
    // All lanes of a terminal share its queue.
    let queues =
        BTreeMap::from_iter(lanes().filter_map(|lane| Some((&lane.definition.as_ref()?.terminal, lane.queued))));
    let waiting: u32 = queues.values().sum();
    let metrics = [
        (say!("wait-for-a-lane"), format_number(waiting.into())),
        (say!("longest-wait"), format_duration(listed.longest_wait_ms)),
        (
            say!("usual-wait"),
            listed.usual_wait_ms.map_or_else(|| "–".to_owned(), format_duration),
        ),
    ];
    html! {
        div.tot {
            dl {
                @for (name, value) in &metrics { div { dt { (name) } dd { (value) } } }
                div { dt { (say!("scanned-last-hour")) } dd { (format_number(scanned.into())) @if capacity > 0 { " " small { (say!("of-planned", count = capacity)) } } } }
                div { dt { (say!("wait-for-an-officer")) } dd { a href="/queue" { (format_number(frame.awaiting_officer())) } } }
            }
        }
    }
}

fn empty_state(frame: &Frame) -> Markup {
    let is_catching_up = |node: &pb::Node| node.id == frame.status.answering_node && !node.not_ready.is_empty();
    if frame.status.nodes.iter().any(is_catching_up) {
        return html! { p.m { (say!("board-node-not-ready")) } };
    }
    html! {
        div.first {
            h2 { (say!("no-lane-yet")) }
            ol {
                li { div { h2 { (say!("define-a-lane")) } p { (say!("define-a-lane-how")) } pre { "portcullis lane define --file lane-1.toml" } } }
                li { div { h2 { (say!("announce-the-first")) } p { (say!("announce-the-first-how")) } pre { "portcullis announce --declaration FILE" } } }
            }
        }
    }
}

/// The short names of a lane's detectors, in the order of its devices.
fn detector_names(lane: &pb::Lane) -> Vec<String> {
    let devices = lane.definition.iter().flat_map(|definition| &definition.devices);
    let sensors = devices.filter_map(|device| match &device.kind {
        Some(Kind::Sensor(modality)) => pb::Modality::try_from(*modality).ok().map(short_modality_label),
        Some(Kind::SensorKind(name)) => Some(name.clone()),
        _ => None,
    });
    let installed = lane
        .scanners
        .iter()
        .flat_map(|scanner| scanner.sensors().map(short_modality_label));
    sensors.chain(installed).collect()
}

/// Describes an installed scanner's fault, if one is known.
fn scanner_fault(scanner: &pb::LaneScanner) -> Option<String> {
    let name = &scanner.name;
    match scanner.state() {
        pb::ScannerState::Unspecified | pb::ScannerState::Ok | pb::ScannerState::Closed => None,
        pb::ScannerState::GatewaySilent => Some(say!("scanner-gateway-silent", scanner = name)),
        pb::ScannerState::FolderUnreadable => Some(say!("scanner-folder-unreadable", scanner = name)),
        pb::ScannerState::Quiet => Some(say!("scanner-quiet", scanner = name)),
        pb::ScannerState::Faulty => Some(say!("scanner-faulty", scanner = name)),
    }
}

/// Returns whether a scanner has no known fault, but might have one. The faults of a closed lane are not reported.
fn is_health_unknown(scanner: &pb::LaneScanner, monitored: &BTreeSet<String>) -> bool {
    match scanner.state() {
        pb::ScannerState::Ok => !monitored.contains(&scanner.name),
        _ => scanner_fault(scanner).is_none(),
    }
}

/// Returns whether the lane is a spare: nobody is sent there, and its devices are optional and switched off.
fn is_spare(lane: &pb::Lane, definition: &pb::LaneDefinition) -> bool {
    let is_optional = !lane.duties.is_empty() && lane.duties.iter().all(|duty| duty.optional);
    is_optional && !definition.scheduled && lane.scanners.is_empty() && lane.absent.len() == definition.devices.len()
}

fn row(frame: &Frame, lane: &pb::Lane, board: &Board) -> Markup {
    // Only the lane's node knows which devices are attached. While it is silent, the API lists none as absent, or
    // repeats its last report.
    let host_works = lane.node.is_some_and(|node| hosts::is_working(&frame.status, node));
    let definition = lane.definition.clone().unwrap_or_default();
    let devices = detector_names(lane);
    let usual_ms = u64::from(definition.usual_pass_s.max(1)) * 1000;
    let elapsed_ms = frame.now().saturating_sub(lane.changed_at_ms);
    let progress = lane
        .current_inspection
        .filter(|_| host_works)
        .map(|_| elapsed_ms as f64 / usual_ms as f64);
    let faults = Vec::from_iter(lane.scanners.iter().filter_map(scanner_fault));
    let (missing_ids, drifting_ids) = (&lane.absent, &lane.adrift);
    let is_unable = !lane.obstacle.is_empty();
    let is_ready = missing_ids.is_empty() && faults.is_empty() && !is_unable;
    let is_spare = is_spare(lane, &definition);
    let unknown = lane
        .scanners
        .iter()
        .filter(|scanner| is_health_unknown(scanner, &board.monitored_scanners));
    let unknown = Vec::from_iter(unknown.map(|scanner| scanner.name.as_str()));
    let drifting_scanners = lane
        .scanners
        .iter()
        .filter(|installed| installed.drifting)
        .map(|installed| installed.name.clone());
    let drifting_devices = (!drifting_ids.is_empty()).then(|| device_labels(&definition, drifting_ids));
    let drifting = Vec::from_iter(drifting_devices.into_iter().chain(drifting_scanners));
    // The scheduler advises trucks to come to an installed scanner, and calls none up.
    let is_advised = definition.scheduled && !lane.scanners.is_empty();
    let awaits_truck = lane.next_inspection.is_some() || (is_advised && lane.queued > 0);
    let state = match (lane.node, lane.open, progress) {
        (None, ..) => say!("no-node-runs-it"),
        _ if !host_works => say!("board-unknown"),
        (_, _, Some(_)) => say!("scanning"),
        (_, false, None) => say!("closed"),
        (_, true, None) if is_unable => say!("board-unable"),
        (_, true, None) if is_spare => say!("board-spare"),
        (_, true, None) if !is_ready => say!("lane-not-ready"),
        (_, true, None) if awaits_truck => say!("board-awaits-truck"),
        (_, true, None) => say!("free"),
    };
    let name = |inspection: u64| board.container_numbers.get(&inspection).map_or("", String::as_str);
    let capacity = hourly_capacity(lane);
    html! {
        tr id=(format!("lane-{}", definition.lane)) {
            td.no { (definition.lane) }
            td.nw.status {
                @if lane.node.is_none() { b.late { (state) } } @else if !host_works || (lane.open && !is_ready && !is_spare) { b.soon { (state) } } @else { (state) }
                @if lane.observe_only { " " span.sim title=(say!("lane-observes-means")) { (say!("lane-observes")) } }
                br; span.s.m { (definition.terminal) @if let Some(node) = lane.node { ", " (say!("on-node", node = node)) } }
                @if let Some(change) = calendar::next_change(lane, frame.now()) { br; span.s { (change) } }
                @for scanner in &lane.scanners { br; span.s.m { (scanner.name) } }
            }
            td.box {
                @if let Some(inspection) = lane.current_inspection {
                    a href=(format!("/case/{inspection}")) { (container_number(name(inspection))) } br;
                    span.s.m.nw {
                        @if progress.is_some_and(|share| share > SLOW_PASS_FACTOR) { b.soon { (say!("longer-than-usual", time = format_duration(elapsed_ms), usual = format_duration(usual_ms))) } }
                        @else { (say!("of-about", time = format_duration(elapsed_ms), usual = format_duration(usual_ms))) }
                    }
                } @else if !lane.open && !lane.reason.is_empty() {
                    span.s.m { (say!("says-why", who = person_name(&lane.reason_by), reason = &lane.reason)) }
                } @else if lane.open && !definition.scheduled { span.m { (say!("takes-what-stands-there")) } }
            }
            td.lane { (diagram(&devices, devices != board.header_detectors, progress)) }
            td.nw.opt {
                @if let Some(inspection) = lane.next_inspection {
                    div { span.s.m { (say!("next")) } " " a href=(format!("/case/{inspection}")) { (container_number(name(inspection))) } }
                }
                // Until a lane calls a container up, it waits in a queue that all lanes of its terminal share.
                div.s.m { (say!("board-waiting", count = lane.queued, terminal = &definition.terminal)) }
            }
            td.nw.rate {
                (lane.scanned)
                @if capacity > 0 { " " span.s.m { (say!("of", count = capacity)) } (utilization_bar(lane.scanned, capacity)) }
                @if let Some(cycle_s) = lane.cycle_s { div.s.m title=(say!("board-cycle-means")) { (say!("board-cycle", seconds = cycle_s)) } }
            }
            td.s.health {
                @if !host_works { b.soon { (say!("board-unknown")) } " " }
                @else if !unknown.is_empty() { b.soon { (say!("board-devices-unknown", devices = unknown.join(", "))) } " " }
                @else if definition.devices.is_empty() && lane.scanners.is_empty() { b.soon { (say!("board-no-devices")) } }
                @else if is_ready && drifting.is_empty() { span.m { (say!("all-fine")) } }
                @if is_unable { div.soon { (obstacle_text(&lane.obstacle, lane.obstacle_facts.as_ref())) } }
                @if is_spare { span.m { (say!("board-spare-means")) } }
                @else if !missing_ids.is_empty() {
                    span class=(if definition.scheduled { "late" } else { "m" })
                        { (say!("missing", devices = device_labels(&definition, missing_ids))) } " "
                }
                @for fault in &faults { span.late { (fault) } " " }
                @if !drifting.is_empty() { b.soon { (say!("drifts", devices = drifting.join(", "))) } }
                (board.missed_checks.line(definition.lane))
            }
            td.act {
                @if frame.may_call("LaneService/OpenLane") { (open_close_form(frame, lane, definition.lane)) }
                @if frame.may_call("RolloutService/SetLaneMode") { (mode_form(frame, lane, definition.lane)) }
                @if calendar::has_calendars(frame) {
                    a href=(calendar::page_path(definition.lane)) aria-label=(say!("calendar-title", lane = definition.lane.to_string())) { (say!("calendar")) }
                }
            }
        }
    }
}

/// Lists devices by what they measure, which is more informative than their ids.
fn device_labels(definition: &pb::LaneDefinition, ids: &[String]) -> String {
    let devices = definition.devices.iter().filter(|device| ids.contains(&device.id));
    let names = devices.map(|device| match &device.kind {
        Some(Kind::Sensor(modality)) => modality_label(pb::Modality::try_from(*modality).unwrap_or_default()),
        Some(Kind::SensorKind(name)) => name.clone(),
        _ => say!("lane-controller"),
    });
    names.collect::<Vec<_>>().join(", ")
}

/// Renders a bar that compares a lane's scans with its capacity.
fn utilization_bar(scanned: u32, capacity: u32) -> Markup {
    const LENGTH: f64 = 80.0;
    let length = (f64::from(scanned) / f64::from(capacity.max(1))).min(1.0) * LENGTH;
    html! {
        svg width="80" height="8" aria-hidden="true" {
            rect class="f0" width="80" height="6" {}
            rect class="f1" width=(format!("{length:.0}")) height="6" {}
        }
    }
}

/// Renders the form that opens or closes a lane. It requires a reason for later reference.
fn open_close_form(frame: &Frame, lane: &pb::Lane, number: u32) -> Markup {
    let (action, short_label, label) = match lane.open {
        true => ("close", say!("close-lane"), say!("close-lane-number", lane = number)),
        false => ("open", say!("open-lane"), say!("open-lane-number", lane = number)),
    };
    html! {
        details.switch {
            summary aria-label=(label) { (short_label) }
            form.panel method="post" action=(format!("/lanes/{number}/{action}")) {
                // The request id is stable until the lane changes, so resubmission is idempotent.
                input type="hidden" name="request" value=(format!("{action}-{number}-{}-{}", lane.entry, person_name(&frame.authenticated_name)));
                label { span { (say!("reason")) } input name="reason" maxlength="512" required; }
                @if lane.open && lane.scanners.is_empty() { p.s.m { (say!("closing-means")) } }
                @else if lane.open { p.s.m { (say!("closing-means-for-scanners")) } }
                button.go { (label) }
            }
        }
    }
}

fn mode_form(frame: &Frame, lane: &pb::Lane, number: u32) -> Markup {
    if lane.observe_only {
        return html! { a href=(format!("/pilot/enforce/{number}")) { (say!("pilot-enforce", lane = number.to_string())) } };
    }
    let (label, effect) = (say!("lane-observe", lane = number), say!("lane-observe-means"));
    html! {
        details.switch {
            summary aria-label=(label) { (say!("lane-mode")) }
            form.panel method="post" action=(format!("/lanes/{number}/observe")) {
                label { span { (say!("reason")) } input name="reason" maxlength="512" required; }
                (frame.name_field())
                p.s.m { (effect) }
                button.go { (label) }
            }
        }
    }
}

/// Returns the x coordinate of a detector in the diagram.
fn detector_x(index: usize, count: usize) -> f64 {
    (index as f64 + 0.5) * DIAGRAM_WIDTH / count.max(1) as f64
}

/// Truncates a name to the space between two detectors. Custom sensor kinds can have long names.
fn truncate_label(name: &str, detectors: usize) -> Markup {
    const CHAR_WIDTH: f64 = 6.0;
    let max_chars = ((DIAGRAM_WIDTH / detectors.max(1) as f64 / CHAR_WIDTH) as usize).max(7);
    html! {
        @if name.chars().count() <= max_chars { (name) } @else { title { (name) } (name.chars().take(max_chars - 1).collect::<String>()) "…" }
    }
}

/// Renders each detector's label at its position.
fn detector_labels(devices: &[String], y: u32) -> Markup {
    html! {
        @for (index, device) in devices.iter().enumerate() {
            text x=(format!("{:.0}", detector_x(index, devices.len()))) y=(y) text-anchor="middle" { (truncate_label(device, devices.len())) }
        }
    }
}

/// Draws the lane's edges, a tick per detector (dark once passed), and the container at its estimated position.
fn diagram(devices: &[String], show_labels: bool, progress: Option<f64>) -> Markup {
    let front_x = progress.map(|share| share.clamp(0.02, 1.0) * (DIAGRAM_WIDTH - 30.0));
    let description = match progress {
        Some(share) => say!("scanning-so-far", percent = (share * 100.0).min(100.0) as u64),
        None => say!("nothing-on-the-lane"),
    };
    html! {
        svg viewBox=(if show_labels { "0 0 420 46" } else { "0 0 420 36" }) role="img" aria-label=(description) {
            path class="k0" d="M2 6H418M2 30H418" {}
            @for index in 0..devices.len() {
                @let x = detector_x(index, devices.len());
                path class=(if front_x.is_some_and(|front_x| front_x >= x) { "k1" } else { "k2" })
                    d=(format!("M{x:.0} 1V6M{x:.0} 30V35")) {}
            }
            @if show_labels { (detector_labels(devices, 45)) }
            @if let Some(front_x) = front_x {
                rect class="f1" x=(format!("{:.0}", (front_x - CONTAINER_WIDTH).max(2.0))) y="11"
                    width=(format!("{:.0}", front_x.min(CONTAINER_WIDTH + 2.0) - 2.0)) height="14" {}
                rect class="f2" x=(format!("{:.0}", front_x + 3.0)) y="14" width="11" height="8" {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a frame served by node 1 of a healthy cluster.
    pub(super) fn three_nodes(methods: &[&str]) -> Frame {
        let mut frame = Frame::for_test("ana", methods);
        frame.status.has_quorum = true;
        frame.status.answering_node = 1;
        frame.status.nodes = Vec::from([1, 2, 3].map(|id| pb::Node {
            id,
            up: true,
            heartbeat_age_ms: Some(100),
            ..Default::default()
        }));
        frame
    }

    /// Returns an open lane whose only device is attached.
    pub(super) fn lane_on(number: u32, node: u64) -> pb::Lane {
        let controller = pb::Device {
            id: "gate".to_owned(),
            kind: Some(Kind::Controller(true)),
            ..Default::default()
        };
        pb::Lane {
            definition: Some(pb::LaneDefinition {
                lane: number,
                terminal: "T1".to_owned(),
                devices: vec![controller],
                ..Default::default()
            }),
            open: true,
            node: Some(node),
            ..Default::default()
        }
    }

    fn render(frame: &Frame, lane: &pb::Lane) -> String {
        let board = Board {
            header_detectors: Vec::new(),
            container_numbers: BTreeMap::new(),
            monitored_scanners: BTreeSet::from(["north".to_owned()]),
            missed_checks: MissedChecks::Counted(BTreeMap::new()),
        };
        row(frame, lane, &board).into_string()
    }

    #[test]
    fn a_row_shows_queue_health_checks_and_node() {
        let lane = pb::Lane {
            queued: 12,
            next_inspection: Some(7),
            ..lane_on(1, 2)
        };
        let page = render(&three_nodes(&[]), &lane);
        for text in [
            "12 waiting at T1",
            "/case/7",
            "All OK",
            "Checks not made: none",
            "node 2",
            "Awaiting truck",
        ] {
            assert!(page.contains(text), "{text}: {page}");
        }
    }

    #[test]
    fn a_lane_is_idle_only_if_no_truck_is_expected() {
        let is_idle = |lane: &pb::Lane| render(&three_nodes(&[]), lane).contains("Idle");
        let (mut called, mut installed) = (lane_on(1, 2), lane_on(2, 2));
        installed.scanners.push(pb::LaneScanner::default());
        installed.definition.as_mut().unwrap().scheduled = true;
        assert!(is_idle(&called) && is_idle(&installed));
        (called.next_inspection, installed.queued) = (Some(7), 3);
        assert!(!is_idle(&called) && !is_idle(&installed));
    }

    #[test]
    fn a_lane_without_its_devices_is_a_spare_only_if_they_are_optional_and_nobody_is_sent_there() {
        for (optional, scheduled, state) in [
            (true, false, "Spare"),
            (false, false, "Not ready"),
            (true, true, "Not ready"),
        ] {
            let mut lane = lane_on(1, 2);
            lane.definition.as_mut().unwrap().scheduled = scheduled;
            lane.absent.push("gate".to_owned());
            lane.duties.push(pb::DeviceDuty {
                optional,
                ..Default::default()
            });
            let page = render(&three_nodes(&[]), &lane);
            assert!(page.contains(state), "{page}");
            assert_eq!(page.contains("soon"), state != "Spare", "{page}");
        }
    }

    #[test]
    fn the_totals_count_each_queue_once_and_the_same_cases_as_the_bar() {
        let mut frame = three_nodes(&[]);
        frame.status.awaiting_analyst = 4;
        frame.status.stages = Vec::from([(pb::Stage::Queued, 900), (pb::Stage::UnderReview, 12)].map(
            |(stage, count)| pb::StageCount {
                stage: stage.into(),
                count,
            },
        ));
        let mut lanes = Vec::from([1, 2, 3].map(|number| pb::Lane {
            queued: 20,
            ..lane_on(number, 1)
        }));
        lanes[2].definition.as_mut().unwrap().terminal = "T2".to_owned();
        let listed = pb::ListLanesResponse {
            lanes,
            ..Default::default()
        };
        let page = totals(&frame, &listed).into_string();
        assert!(page.contains("<dd>40</dd>") && page.contains(">8</a>"), "{page}");
        assert!(frame.live_fragments().into_string().contains("queue-count\">8<"));
    }

    #[test]
    fn a_starting_node_does_not_claim_that_there_are_no_lanes() {
        let mut frame = three_nodes(&[]);
        assert!(empty_state(&frame).into_string().contains("No lanes yet"));
        frame.status.nodes[0].not_ready = "no leader is known".to_owned();
        assert!(empty_state(&frame).into_string().contains("not ready"));
    }

    #[test]
    fn a_row_says_why_an_open_lane_cannot_work_and_shows_its_measured_rate() {
        let mut lane = pb::Lane {
            obstacle: "it has no weighbridge".to_owned(),
            cycle_s: Some(75),
            ..lane_on(1, 2)
        };
        lane.definition.as_mut().unwrap().scheduled = true;
        let page = render(&three_nodes(&[]), &lane);
        for text in ["Cannot take work", "It has no weighbridge.", "of 48", "Measured: 75 s"] {
            assert!(page.contains(text), "{text}: {page}");
        }
        assert!(!page.contains("All OK") && !page.contains("Idle"), "{page}");
    }

    #[test]
    fn a_lane_does_not_look_healthy_unless_its_node_is_known_to_work() {
        let doubts: [fn(&mut pb::GetStatusResponse); 5] = [
            |status| status.nodes[1].heartbeat_age_ms = None,
            |status| status.nodes[1].heartbeat_age_ms = Some(2_500),
            |status| status.nodes[1].up = false,
            |status| status.nodes.clear(),
            |status| status.has_quorum = false,
        ];
        for doubt in doubts {
            let mut frame = three_nodes(&[]);
            doubt(&mut frame.status);
            let page = render(&frame, &lane_on(1, 2));
            assert!(
                page.contains("Status unknown") && !page.contains("All OK") && !page.contains("Idle"),
                "{page}"
            );
        }
    }

    #[test]
    fn a_scanner_looks_healthy_only_if_its_failure_would_be_noticed() {
        for (name, state, text) in [
            ("north", pb::ScannerState::Ok, "All OK"),
            ("south", pb::ScannerState::Ok, "Status unknown: south"),
            ("north", pb::ScannerState::Closed, "Status unknown: north"),
            ("north", pb::ScannerState::Unspecified, "Status unknown: north"),
            ("south", pb::ScannerState::Quiet, "No recent scans from south"),
        ] {
            let mut lane = lane_on(1, 1);
            lane.scanners.push(pb::LaneScanner {
                name: name.to_owned(),
                state: state.into(),
                ..Default::default()
            });
            let page = render(&three_nodes(&[]), &lane);
            assert!(
                page.contains(text) && page.contains("All OK") == (text == "All OK"),
                "{page}"
            );
        }
    }

    #[test]
    fn a_scanner_is_monitored_by_heartbeats_or_by_a_deadline_for_its_next_scan() {
        let is_monitored = |heartbeat_age_ms: Option<u64>, quiet_ms: u64, last_scan_at_ms: Option<u64>| {
            let scanner = pb::list_scanners_response::Scanner {
                definition: Some(pb::ScannerDefinition {
                    quiet_ms,
                    ..Default::default()
                }),
                heartbeat_age_ms,
                last_scan_at_ms,
                ..Default::default()
            };
            name_if_monitored(scanner).is_some()
        };
        assert!(is_monitored(Some(5), 0, None) && is_monitored(None, 60_000, Some(5)));
        assert!(!is_monitored(None, 60_000, None) && !is_monitored(None, 0, Some(5)));
    }

    #[test]
    fn unknown_action_does_not_close_the_lane() {
        assert_eq!(LaneAction::parse("close"), Some(LaneAction::Close));
        assert_eq!(LaneAction::parse("opne"), None);
    }
}
