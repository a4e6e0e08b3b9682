//! The Today dashboard, a supervisor's start page. Each tile shows a key metric with its seven-day trend, and links to
//! the underlying list.

use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;
use portcullis_proto::v1::report_service_client::ReportServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::{VESSEL_CALL_PATH, case_link, forbidden, url_with_query};
use crate::formatting::{format_duration, format_number, time, vessel_call_name};
use crate::frame::{Frame, View, load_error_page, status_message};
use crate::lanes::{OUTLOOK_METHOD, load_outlook};
use crate::language::{phrase, say};

const READ_METHOD: &str = "TargetingService/GetSelectionStatus";
const REPORT_METHOD: &str = "ReportService/GetReport";
const DAY_MS: u64 = 24 * 3_600_000;
/// Vessels that arrive within this time are due.
const DUE_WITHIN_MS: u64 = 3 * DAY_MS;
const MAX_TILE_LINES: usize = 3;

/// The current state, read from the ledger.
struct CurrentState {
    cases: pb::ListCasesResponse,
    pending_approvals: Vec<pb::PendingApproval>,
    budget: pb::GetSelectionStatusResponse,
    calls: pb::ListVesselCallsResponse,
    reading_room: pb::GetReadingRoomResponse,
    /// Empty if the user may not read it, or if it is unavailable.
    outlook: pb::GetOutlookResponse,
}

/// Statistics for the last seven days, read from the search index. The index can be unavailable independently of the
/// ledger.
#[derive(Default)]
struct WeekStats {
    days: pb::ReportSection,
    finds: Vec<pb::SearchResult>,
    error: Option<Status>,
}

pub(crate) async fn page(api: ApiClient, frame: Frame) -> Response {
    if !frame.may_call(READ_METHOD) {
        return forbidden(&frame, View::Today, &say!("today"));
    }
    match Box::pin(dashboard(&api, &frame)).await {
        Ok(rendered) => {
            let content = html! {
                header.page-head { h1 { (say!("today")) } span.m { (say!("today-trends")) } }
                (rendered)
                (crate::lanes::suggestions::for_officers(&frame))
                (crate::assets::script("/today.js"))
            };
            frame.page(View::Today, &say!("today"), "", &content)
        }
        Err(status) => load_error_page(&status),
    }
}

pub(crate) async fn live(api: ApiClient, frame: Frame) -> Response {
    if !frame.may_call(READ_METHOD) {
        return forbidden(&frame, View::Today, &say!("today"));
    }
    let rendered = Box::pin(dashboard(&api, &frame)).await;
    rendered.map_or_else(|status| load_error_page(&status), |rendered| rendered.into_response())
}

async fn dashboard(api: &ApiClient, frame: &Frame) -> Result<Markup, Status> {
    let (current, week) = tokio::join!(load_current_state(api, frame), load_week_stats(api, frame));
    Ok(tiles(frame, &current?, &week))
}

async fn load_current_state(api: &ApiClient, frame: &Frame) -> Result<CurrentState, Status> {
    let request = pb::ListCasesRequest {
        limit: 1,
        ..Default::default()
    };
    let cases = api.inspections().list_cases(request).await?.into_inner();
    let mut targeting = api.targeting();
    let requests = targeting.list_approvals(pb::ListApprovalsRequest::default()).await?;
    let budget = targeting.get_selection_status(pb::GetSelectionStatusRequest::default());
    let budget = budget.await?.into_inner();
    let request = pb::ListVesselCallsRequest::default();
    let calls = api.visits().list_vessel_calls(request).await?.into_inner();
    let mut reading_room = pb::GetReadingRoomResponse::default();
    if frame.may_call("ReadingRoomService/GetReadingRoom") {
        let request = pb::GetReadingRoomRequest::default();
        reading_room = api.reading_room().get_reading_room(request).await?.into_inner();
    }
    let mut outlook = pb::GetOutlookResponse::default();
    if frame.may_call(OUTLOOK_METHOD) {
        let request = pb::GetOutlookRequest {
            brief: true,
            ..Default::default()
        };
        outlook = load_outlook(api.clone(), request).await.unwrap_or_default();
    }
    Ok(CurrentState {
        outlook,
        cases,
        pending_approvals: requests.into_inner().approvals,
        budget,
        calls,
        reading_room,
    })
}

async fn load_week_stats(api: &ApiClient, frame: &Frame) -> WeekStats {
    let load_stats = async {
        // Roles restricted to one terminal may not read reports.
        let mut days = None;
        if frame.may_call(REPORT_METHOD) {
            let request = pb::GetReportRequest {
                kind: pb::ReportKind::Today.into(),
                ..Default::default()
            };
            let report = ReportServiceClient::new(api.clone()).get_report(request).await?;
            days = report
                .into_inner()
                .report
                .and_then(|body| body.sections.into_iter().next());
        }
        let request = pb::SearchInspectionsRequest {
            found: true,
            page_size: MAX_TILE_LINES as u32,
            ..Default::default()
        };
        Ok(WeekStats {
            days: days.unwrap_or_default(),
            finds: api.search().search_inspections(request).await?.into_inner().results,
            error: None,
        })
    };
    load_stats.await.unwrap_or_else(|status: Status| WeekStats {
        error: Some(status),
        ..WeekStats::default()
    })
}

impl WeekStats {
    /// Returns a column's daily values, oldest first. Durations are in milliseconds.
    fn series(&self, id: &str) -> Vec<Option<u64>> {
        let index = self.days.columns.iter().position(|column| column.id == id);
        let value = |row: &pb::ReportRow| match row.cells.get(index?)?.content.as_ref()? {
            Content::Count(count) => Some(*count),
            Content::Measure(seconds) => Some((seconds.value * 1000.0) as u64),
            _ => None,
        };
        self.days.rows.iter().map(value).collect()
    }

    fn latest_value(&self, id: &str) -> Option<u64> {
        self.series(id).pop().flatten()
    }
}

/// A dashboard tile for one metric.
struct Tile {
    id: &'static str,
    title: String,
    link: String,
    value: String,
    /// The label shown after the value.
    unit: String,
    /// A warning that needs action.
    alert: Option<Markup>,
    details: Markup,
    trend: Markup,
}

impl Tile {
    fn show(&self) -> Markup {
        html! {
            section.panel.tile.attention[self.alert.is_some()] id=(format!("today-{}", self.id)) {
                h2 { a href=(self.link) { (self.title) } }
                p.figure { b { (self.value) } " " span.m { (self.unit) } }
                div.details { @if let Some(alert) = &self.alert { p.soon { (alert) } } (self.details) }
                (self.trend)
            }
        }
    }
}

fn tiles(frame: &Frame, current: &CurrentState, week: &WeekStats) -> Markup {
    let tiles = [
        backlog_tile(frame, current, week),
        approvals_tile(frame, current, week),
        vessels_tile(frame, current, week),
        scans_tile(&current.budget, week),
        finds_tile(week),
        release_time_tile(week),
    ];
    let queues = [lane_queue_tile(&current.outlook), unread_tile(&current.reading_room)];
    html! {
        div #today {
            @if let Some(status) = &week.error { p.caution role="status" { (say!("today-no-trends")) " " (status_message(status)) } }
            @else if !frame.may_call(REPORT_METHOD) { p.m { (say!("today-no-reports")) } }
            div.tiles { @for tile in queues.into_iter().flatten().chain(tiles) { (tile.show()) } }
        }
    }
}

/// Builds the tile for the containers that wait for a lane. Returns `None` if the port has no lane.
fn lane_queue_tile(outlook: &pb::GetOutlookResponse) -> Option<Tile> {
    let (terminals, now) = (&outlook.terminals, outlook.now_ms);
    let longest_wait_ms = terminals.iter().map(|terminal| terminal.longest_wait_ms).max()?;
    let total = |count: fn(&pb::TerminalOutlook) -> u64| terminals.iter().map(count).sum::<u64>();
    let missed = total(|terminal| terminal.missed_count.unwrap_or_default().likely);
    let fewest_missed = total(|terminal| terminal.missed_count.unwrap_or_default().low);
    let overdue = total(|terminal| terminal.overdue.into());
    let left_over = total(|terminal| terminal.left_over.unwrap_or_default().likely);
    let clear_times = terminals.iter().filter_map(|terminal| terminal.clears_at_ms);
    Some(Tile {
        id: "lanes",
        title: say!("today-lanes"),
        link: "/lanes".to_owned(),
        value: format_number(total(|terminal| terminal.waiting.into())),
        unit: say!("today-lanes-unit"),
        alert: match (missed, overdue) {
            (0, 0) => None,
            (0, _) => Some(phrase!("outlook-overdue", count = overdue)),
            _ if fewest_missed == 0 => Some(phrase!("outlook-may-miss", count = missed)),
            _ => Some(phrase!("outlook-will-miss", count = missed)),
        },
        details: html! {
            p { (say!("today-lanes-longest", time = format_duration(longest_wait_ms))) }
            p { (say!("today-lanes-expected", count = total(|terminal| terminal.expected.into()))) }
            @if left_over > 0 { p { (say!("outlook-left-over", count = left_over)) } }
            @else if let Some(at) = clear_times.map(|at| at.likely).max() { p { (phrase!("outlook-clears", time = time(at, now))) } }
        },
        trend: Markup::default(),
    })
}

/// Builds the tile for unread scans. Returns `None` if the port has no reading room.
fn unread_tile(room: &pb::GetReadingRoomResponse) -> Option<Tile> {
    (room.enabled || room.waiting > 0).then(|| Tile {
        id: "unread",
        title: say!("today-unread"),
        link: "/reading/room".to_owned(),
        value: format_number(room.waiting.into()),
        unit: say!("today-unread-unit"),
        alert: (room.waiting > 0 && room.analysts.is_empty()).then(|| phrase!("room-unstaffed")),
        details: html! {
            @if let Some(at) = room.oldest_at_ms { p { (say!("room-oldest")) ": " (format_duration(room.port_time_ms.saturating_sub(at))) } }
            p { (say!("room-on-duty")) ": " (room.analysts.len()) }
            p { (say!("room-disputes")) ": " (room.disputed) }
        },
        trend: Markup::default(),
    })
}

fn backlog_tile(frame: &Frame, current: &CurrentState, week: &WeekStats) -> Tile {
    let cases = &current.cases;
    let total: u32 = cases.counts.iter().map(|tier_count| tier_count.count).sum();
    let late = say!(
        "today-late",
        count = cases.late,
        time = format_duration(frame.now().saturating_sub(cases.first_due_ms))
    );
    Tile {
        id: "backlog",
        title: say!("today-backlog"),
        link: "/queue".to_owned(),
        value: format_number(total.into()),
        unit: say!("today-backlog-unit", count = total),
        alert: (cases.late > 0).then(|| html! { a href="/queue?show=overdue" { (late) } }),
        details: html! {
            @if cases.late == 0 && cases.first_due_ms > 0 {
                p { (say!("today-next-due", time = format_duration(cases.first_due_ms.saturating_sub(frame.now())))) }
            }
            @for group in cases.reasons.iter().take(MAX_TILE_LINES - 1) {
                p { a href=(url_with_query("/queue", &[("reason", &group.name)])) { (crate::gate::reason_name(&group.name)) } " " (format_number(group.count.into())) }
            }
        },
        trend: trend(&say!("today-backlog-trend"), &week.series("backlog"), format_number),
    }
}

fn approvals_tile(frame: &Frame, current: &CurrentState, week: &WeekStats) -> Tile {
    let (rulings, requests) = (
        u64::from(current.cases.awaiting_ruling),
        current.pending_approvals.len() as u64,
    );
    let expiry = current
        .pending_approvals
        .iter()
        .map(|approval| approval.expires_at_ms)
        .min();
    Tile {
        id: "approvals",
        title: say!("today-approvals"),
        link: "/queue?show=approvals".to_owned(),
        value: format_number(rulings + requests),
        unit: say!("today-approvals-unit"),
        alert: (rulings + requests > 0)
            .then(|| phrase!("today-approvals-kinds", rulings = rulings, requests = requests)),
        details: html! {
            @if let Some(expiry) = expiry { p { (say!("today-approvals-expiry", time = format_duration(expiry.saturating_sub(frame.now())))) } }
        },
        trend: trend(&say!("today-approvals-trend"), &week.series("approvals"), format_number),
    }
}

/// Returns the vessel calls that still have containers to deliver, earliest first. Calls dated more than
/// `DUE_WITHIN_MS` ahead are left out, and calls without a date come last.
fn due_calls(calls: &[pb::VesselCallSummary], now: u64) -> Vec<(Option<u64>, &pb::VesselCallSummary)> {
    let expected = calls.iter().filter(|summary| summary.expected > 0);
    let dated = expected.map(|summary| {
        (
            summary
                .call
                .as_ref()
                .and_then(|call| call.arrives_at_ms.or(call.departs_at_ms)),
            summary,
        )
    });
    let mut due = Vec::from_iter(dated.filter(|(at, _)| at.is_none_or(|at| at < now + DUE_WITHIN_MS)));
    due.sort_by_key(|(at, _)| at.unwrap_or(u64::MAX));
    due
}

fn vessels_tile(frame: &Frame, current: &CurrentState, week: &WeekStats) -> Tile {
    let due = due_calls(&current.calls.calls, frame.now());
    let undeclared: u32 = due.iter().map(|(_, summary)| summary.without_manifest).sum();
    Tile {
        id: "vessels",
        title: say!("today-vessels"),
        link: "/vessels".to_owned(),
        value: format!(
            "{}{}",
            format_number(due.len() as u64),
            if current.calls.truncated { "+" } else { "" }
        ),
        unit: say!("today-vessels-unit"),
        alert: (undeclared > 0).then(|| phrase!("today-no-manifest", count = undeclared)),
        details: html! {
            @for (at, summary) in due.iter().take(MAX_TILE_LINES - usize::from(undeclared > 0)) {
                p {
                    a href=(url_with_query(VESSEL_CALL_PATH, &[("vessel", &summary.id), ("terminal", &summary.terminal)])) { (summary.call.as_ref().map(vessel_call_name).unwrap_or_default()) }
                    " " span.m { @if let Some(at) = at { (time(*at, frame.now())) ", " } (say!("today-expected", count = summary.expected)) }
                }
            }
        },
        trend: trend(&say!("today-vessels-trend"), &week.series("arrivals"), format_number),
    }
}

/// Builds the tile for the scan budget, or for the number of scans if the policy sets no budget.
fn scans_tile(selection: &pb::GetSelectionStatusResponse, week: &WeekStats) -> Tile {
    let scans = Tile {
        id: "budget",
        title: say!("today-budget-trend"),
        link: "/equipment".to_owned(),
        value: or_dash(week.latest_value("scans"), format_number),
        unit: say!("today-scans-unit"),
        alert: None,
        details: Markup::default(),
        trend: trend(&say!("today-budget-trend"), &week.series("scans"), format_number),
    };
    if selection.budget_ppm == 0 {
        return scans;
    }
    let day = selection.today.unwrap_or_default();
    Tile {
        title: say!("budget-title"),
        link: "/targeting#budget".to_owned(),
        value: format_number(day.random + day.risk),
        unit: say!("today-budget-unit", budget = day.budget.round() as u64),
        alert: day.exceeded.then(|| phrase!("budget-exceeded")),
        details: html! { p { (say!("today-budget-mandatory", count = day.mandatory)) } },
        ..scans
    }
}

fn finds_tile(week: &WeekStats) -> Tile {
    let cases = week.finds.iter().filter_map(|result| result.inspection.as_ref());
    Tile {
        id: "finds",
        title: say!("today-finds"),
        link: "/search?examination=found".to_owned(),
        value: or_dash(week.latest_value("finds"), format_number),
        unit: say!("today-finds-unit"),
        alert: None,
        details: html! {
            @for case in cases {
                p { (case_link(&case.equipment_id, Some(case.number))) " " span.m { (crate::formatting::day(case.announced_at_ms)) } }
            }
        },
        trend: trend(&say!("today-finds-trend"), &week.series("finds"), format_number),
    }
}

fn release_time_tile(week: &WeekStats) -> Tile {
    Tile {
        id: "release",
        title: say!("today-release"),
        link: "/reports/kpi#report-times".to_owned(),
        value: or_dash(week.latest_value("release_median"), format_duration),
        unit: say!("today-release-unit"),
        alert: None,
        details: html! { p { (say!("today-release-means")) } },
        trend: trend(
            &say!("today-release-trend"),
            &week.series("release_median"),
            format_duration,
        ),
    }
}

fn or_dash(value: Option<u64>, format_value: fn(u64) -> String) -> String {
    value.map_or_else(|| "–".to_owned(), format_value)
}

/// Renders a sparkline with one bar per day with data, and compares the last day with the mean of the others.
fn trend(caption: &str, days: &[Option<u64>], format_value: fn(u64) -> String) -> Markup {
    const HEIGHT: u64 = 36;
    const BAR_PITCH: usize = 14;
    let Some((last, earlier_days)) = days.split_last() else {
        return Markup::default();
    };
    let max_value = days.iter().flatten().copied().max().unwrap_or(0).max(1);
    let days_with_data = earlier_days.iter().flatten().count() as u64;
    let mean = (earlier_days.iter().flatten().sum::<u64>() + days_with_data / 2).checked_div(days_with_data);
    let values = Vec::from_iter(days.iter().map(|day| or_dash(*day, format_value))).join(", ");
    html! {
        figure.trend {
            svg width=(days.len() * BAR_PITCH) height=(HEIGHT)
                viewBox=(format!("0 0 {} {HEIGHT}", days.len() * BAR_PITCH)) role="img"
                    aria-label=(format!("{caption}: {values}")) {
                title { (values) }
                @for (index, day) in days.iter().enumerate() {
                    @if let Some(value) = day {
                        @let height = (value.saturating_mul(HEIGHT) / max_value).max(1);
                        rect class=(if index == earlier_days.len() { "f3" } else { "f2" }) x=(index * BAR_PITCH)
                            y=(HEIGHT - height) width=(BAR_PITCH - 3) height=(height) {}
                    }
                }
            }
            figcaption.s {
                (caption) br; span.m {
                    (say!("today-trend", last = or_dash(*last, format_value), mean = or_dash(mean, format_value)))
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trend_compares_the_last_day_with_the_days_that_have_a_value() {
        let rendered = trend("Scans", &[Some(10), None, Some(21), Some(4)], format_number).into_string();
        assert!(rendered.contains("Scans: 10, –, 21, 4"), "{rendered}");
        assert!(rendered.contains("Last 24 h: 4. Mean before: 16"), "{rendered}");
        assert_eq!(rendered.matches("<rect").count(), 3, "{rendered}");
    }

    #[test]
    fn the_budget_appears_only_if_the_policy_sets_one() {
        for budget_ppm in [0, 100_000] {
            let selection = pb::GetSelectionStatusResponse {
                selective: true,
                budget_ppm,
                ..Default::default()
            };
            let title = scans_tile(&selection, &WeekStats::default()).title;
            assert_eq!(title.contains("budget"), budget_ppm > 0, "{title}");
        }
    }

    #[test]
    fn a_vessel_is_due_while_containers_are_expected_within_three_days() {
        let call = |id: &str, expected, arrives_at_ms| pb::VesselCallSummary {
            id: id.to_owned(),
            expected,
            call: Some(pb::VesselCall {
                arrives_at_ms,
                ..Default::default()
            }),
            ..Default::default()
        };
        let calls = [
            call("undated", 1, None),
            call("next week", 1, Some(8 * DAY_MS)),
            call("discharged", 0, Some(DAY_MS)),
            call("tomorrow", 1, Some(2 * DAY_MS)),
            call("late", 1, Some(0)),
        ];
        let due = Vec::from_iter(
            due_calls(&calls, DAY_MS)
                .into_iter()
                .map(|(_, summary)| summary.id.as_str()),
        );
        assert_eq!(due, ["late", "tomorrow", "undated"]);
    }

    #[test]
    fn the_lane_queue_gets_an_edge_when_deadlines_will_be_missed() {
        assert!(lane_queue_tile(&pb::GetOutlookResponse::default()).is_none());
        for missed in [0, 7] {
            let terminal = pb::TerminalOutlook {
                waiting: 253,
                missed_count: Some(pb::Estimate {
                    likely: missed,
                    ..Default::default()
                }),
                ..Default::default()
            };
            let outlook = pb::GetOutlookResponse {
                terminals: vec![terminal; 2],
                ..Default::default()
            };
            let rendered = lane_queue_tile(&outlook).unwrap().show().into_string();
            assert!(rendered.contains("<b>506</b>"), "{rendered}");
            assert_eq!(rendered.contains("attention"), missed > 0, "{rendered}");
            assert_eq!(
                rendered.contains("14 deadlines are likely to be missed"),
                missed > 0,
                "{rendered}"
            );
        }
    }

    #[test]
    fn unread_tile_appears_only_with_a_reading_room() {
        assert!(unread_tile(&pb::GetReadingRoomResponse::default()).is_none());
        let room = pb::GetReadingRoomResponse {
            enabled: true,
            waiting: 35,
            ..Default::default()
        };
        let rendered = unread_tile(&room).unwrap().show().into_string();
        assert!(
            rendered.contains("<b>35</b>") && rendered.contains("nobody is on duty"),
            "{rendered}"
        );
    }
}
