//! The Today dashboard, a supervisor's start page. Each tile shows a key metric with its seven-day trend, and links to
//! the underlying list.

use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;
use portcullis_proto::v1::report_service_client::ReportServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::{CALL, address, case_link, forbidden};
use crate::frame::{Frame, View, failed, said};
use crate::language::{phrase, say};
use crate::words::{call_name, number, span, time};

const READ: &str = "TargetingService/GetSelectionStatus";
const REPORT: &str = "ReportService/GetReport";
const DAY_MS: u64 = 24 * 3_600_000;
/// Vessels that arrive within this time are due.
const DUE_WITHIN_MS: u64 = 3 * DAY_MS;
const LINES: usize = 3;

/// The current state, read from the ledger.
struct Now {
    cases: pb::ListCasesResponse,
    requests: Vec<pb::PendingApproval>,
    budget: pb::GetSelectionStatusResponse,
    calls: pb::ListVesselCallsResponse,
    room: pb::GetReadingRoomResponse,
    /// The policy's activation time, if it lies within the seven-day trend window.
    policy_since: Option<u64>,
}

/// Statistics for the last seven days, read from the search index. The index can be unavailable independently of the
/// ledger.
#[derive(Default)]
struct Week {
    days: pb::ReportSection,
    finds: Vec<pb::SearchResult>,
    problem: Option<Status>,
}

pub(crate) async fn page(api: ApiClient, frame: Frame) -> Response {
    if !frame.may(READ) {
        return forbidden(&frame, View::Today, &say!("today"));
    }
    match Box::pin(figures(&api, &frame)).await {
        Ok(figures) => {
            let content = html! {
                header.page-head { h1 { (say!("today")) } span.m { (say!("today-trends")) } }
                (figures)
                @if frame.is_simulated() { (suggestions()) }
                (crate::assets::script("/today.js"))
            };
            frame.page(View::Today, &say!("today"), "", &content)
        }
        Err(status) => failed(&status),
    }
}

pub(crate) async fn live(api: ApiClient, frame: Frame) -> Response {
    if !frame.may(READ) {
        return forbidden(&frame, View::Today, &say!("today"));
    }
    let figures = Box::pin(figures(&api, &frame)).await;
    figures.map_or_else(|status| failed(&status), |figures| figures.into_response())
}

async fn figures(api: &ApiClient, frame: &Frame) -> Result<Markup, Status> {
    let (now, week) = tokio::join!(now(api, frame), week(api, frame));
    Ok(tiles(frame, &now?, &week))
}

async fn now(api: &ApiClient, frame: &Frame) -> Result<Now, Status> {
    let request = pb::ListCasesRequest {
        limit: 1,
        ..Default::default()
    };
    let cases = api.inspections().list_cases(request).await?.into_inner();
    let mut targeting = api.targeting();
    let requests = targeting.list_approvals(pb::ListApprovalsRequest::default()).await?;
    let budget = targeting.get_selection_status(pb::GetSelectionStatusRequest::default());
    let budget = budget.await?.into_inner();
    let mut calls = pb::ListVesselCallsResponse::default();
    if frame.status.cluster_version >= 4 {
        let listed = api
            .visits()
            .list_vessel_calls(pb::ListVesselCallsRequest::default())
            .await;
        calls = listed?.into_inner();
    }
    let mut room = pb::GetReadingRoomResponse::default();
    if frame.status.cluster_version >= 5 && frame.may("ReadingRoomService/GetReadingRoom") {
        let request = pb::GetReadingRoomRequest::default();
        room = api.reading_room().get_reading_room(request).await?.into_inner();
    }
    let policy = api.policies().get_policy(pb::GetPolicyRequest::default()).await.ok();
    let activated = policy.and_then(|one| Some(one.into_inner().record?.activation?.at_ms));
    Ok(Now {
        policy_since: activated.filter(|at| at + 7 * DAY_MS > frame.now()),
        cases,
        requests: requests.into_inner().approvals,
        budget,
        calls,
        room,
    })
}

async fn week(api: &ApiClient, frame: &Frame) -> Week {
    let read = async {
        // Roles restricted to one terminal may not read reports.
        let mut days = None;
        if frame.may(REPORT) {
            let request = pb::GetReportRequest {
                kind: pb::ReportKind::Today.into(),
                ..Default::default()
            };
            let report = ReportServiceClient::new(api.clone()).get_report(request).await?;
            days = report
                .into_inner()
                .report
                .and_then(|one| one.sections.into_iter().next());
        }
        let request = pb::SearchInspectionsRequest {
            found: true,
            page_size: LINES as u32,
            ..Default::default()
        };
        Ok(Week {
            days: days.unwrap_or_default(),
            finds: api.search().search_inspections(request).await?.into_inner().results,
            problem: None,
        })
    };
    read.await.unwrap_or_else(|status: Status| Week {
        problem: Some(status),
        ..Week::default()
    })
}

impl Week {
    /// Returns a column's daily values, oldest first. Durations are in milliseconds.
    fn series(&self, id: &str) -> Vec<Option<u64>> {
        let at = self.days.columns.iter().position(|one| one.id == id);
        let value = |row: &pb::ReportRow| match row.cells.get(at?)?.content.as_ref()? {
            Content::Count(count) => Some(*count),
            Content::Measure(seconds) => Some((seconds.value * 1000.0) as u64),
            _ => None,
        };
        self.days.rows.iter().map(value).collect()
    }

    fn last(&self, id: &str) -> Option<u64> {
        self.series(id).pop().flatten()
    }
}

/// A dashboard tile for one metric.
struct Tile {
    id: &'static str,
    title: String,
    link: String,
    figure: String,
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
                p.figure { b { (self.figure) } " " span.m { (self.unit) } }
                div.details { @if let Some(alert) = &self.alert { p.soon { (alert) } } (self.details) }
                (self.trend)
            }
        }
    }
}

fn tiles(frame: &Frame, now: &Now, week: &Week) -> Markup {
    let tiles = [
        backlog(frame, now, week),
        approvals(frame, now, week),
        vessels(frame, now, week),
        budget(frame, now, week),
        finds(week),
        release_time(week),
    ];
    html! {
        div #today {
            @if let Some(status) = &week.problem { p.caution role="status" { (say!("today-no-trends")) " " (said(status)) } }
            @else if !frame.may(REPORT) { p.m { (say!("today-no-reports")) } }
            div.tiles { @for tile in unread(&now.room).into_iter().chain(tiles) { (tile.show()) } }
        }
    }
}

/// Builds the tile for unread scans. Returns `None` if the port has no reading room.
fn unread(room: &pb::GetReadingRoomResponse) -> Option<Tile> {
    (room.enabled || room.waiting > 0).then(|| Tile {
        id: "unread",
        title: say!("today-unread"),
        link: "/reading/room".to_owned(),
        figure: number(room.waiting.into()),
        unit: say!("today-unread-unit"),
        alert: (room.waiting > 0 && room.analysts.is_empty()).then(|| phrase!("room-unstaffed")),
        details: html! {
            @if let Some(at) = room.oldest_at_ms { p { (say!("room-oldest")) ": " (span(room.port_time_ms.saturating_sub(at))) } }
            p { (say!("room-on-duty")) ": " (room.analysts.len()) }
            p { (say!("room-disputes")) ": " (room.disputed) }
        },
        trend: Markup::default(),
    })
}

fn backlog(frame: &Frame, now: &Now, week: &Week) -> Tile {
    let cases = &now.cases;
    let all: u32 = cases.counts.iter().map(|one| one.count).sum();
    let late = say!(
        "today-late",
        count = cases.late,
        time = span(frame.now().saturating_sub(cases.first_due_ms))
    );
    Tile {
        id: "backlog",
        title: say!("today-backlog"),
        link: "/queue".to_owned(),
        figure: number(all.into()),
        unit: say!("today-backlog-unit", count = all),
        alert: (cases.late > 0).then(|| html! { a href="/queue?show=overdue" { (late) } }),
        details: html! {
            @if cases.late == 0 && cases.first_due_ms > 0 {
                p { (say!("today-next-due", time = span(cases.first_due_ms.saturating_sub(frame.now())))) }
            }
            @for group in cases.reasons.iter().take(LINES - 1) {
                p { a href=(address("/queue", &[("reason", &group.name)])) { (crate::gate::reason_name(&group.name)) } " " (number(group.count.into())) }
            }
        },
        trend: trend(&say!("today-backlog-trend"), &week.series("backlog"), number),
    }
}

fn approvals(frame: &Frame, now: &Now, week: &Week) -> Tile {
    let (rulings, requests) = (u64::from(now.cases.awaiting_ruling), now.requests.len() as u64);
    let expiry = now.requests.iter().map(|one| one.expires_at_ms).min();
    Tile {
        id: "approvals",
        title: say!("today-approvals"),
        link: "/queue?show=approvals".to_owned(),
        figure: number(rulings + requests),
        unit: say!("today-approvals-unit"),
        alert: (rulings + requests > 0)
            .then(|| phrase!("today-approvals-kinds", rulings = rulings, requests = requests)),
        details: html! {
            @if let Some(expiry) = expiry { p { (say!("today-approvals-expiry", time = span(expiry.saturating_sub(frame.now())))) } }
        },
        trend: trend(&say!("today-approvals-trend"), &week.series("approvals"), number),
    }
}

/// Returns the vessel calls that still have expected containers and are due or undated, earliest first.
fn due(calls: &[pb::VesselCallSummary], now: u64) -> Vec<(Option<u64>, &pb::VesselCallSummary)> {
    let expected = calls.iter().filter(|one| one.expected > 0);
    let dated = expected.map(|one| {
        (
            one.call
                .as_ref()
                .and_then(|call| call.arrives_at_ms.or(call.departs_at_ms)),
            one,
        )
    });
    let mut due = Vec::from_iter(dated.filter(|(at, _)| at.is_none_or(|at| at < now + DUE_WITHIN_MS)));
    due.sort_by_key(|(at, _)| at.unwrap_or(u64::MAX));
    due
}

fn vessels(frame: &Frame, now: &Now, week: &Week) -> Tile {
    let due = due(&now.calls.calls, frame.now());
    let undeclared: u32 = due.iter().map(|(_, one)| one.without_manifest).sum();
    Tile {
        id: "vessels",
        title: say!("today-vessels"),
        link: "/vessels".to_owned(),
        figure: format!(
            "{}{}",
            number(due.len() as u64),
            if now.calls.truncated { "+" } else { "" }
        ),
        unit: say!("today-vessels-unit"),
        alert: (undeclared > 0).then(|| phrase!("today-no-manifest", count = undeclared)),
        details: html! {
            @for (at, one) in due.iter().take(LINES - usize::from(undeclared > 0)) {
                p {
                    a href=(address(CALL, &[("vessel", &one.id), ("terminal", &one.terminal)])) { (one.call.as_ref().map(call_name).unwrap_or_default()) }
                    " " span.m { @if let Some(at) = at { (time(*at, frame.now())) ", " } (say!("today-expected", count = one.expected)) }
                }
            }
        },
        trend: trend(&say!("today-vessels-trend"), &week.series("arrivals"), number),
    }
}

fn budget(frame: &Frame, now: &Now, week: &Week) -> Tile {
    let day = now.budget.today.unwrap_or_default();
    let (figure, unit, details) = match now.budget.selective {
        true => (
            number(day.random + day.risk),
            say!("today-budget-unit", budget = day.budget.round() as u64),
            phrase!("today-budget-mandatory", count = day.mandatory),
        ),
        false => (
            or_dash(week.last("scans"), number),
            say!("today-scans-unit"),
            match now.policy_since {
                Some(since) => phrase!("today-no-budget-since", time = time(since, frame.now())),
                None => phrase!("today-no-budget"),
            },
        ),
    };
    Tile {
        id: "budget",
        title: say!("budget-title"),
        link: "/targeting#budget".to_owned(),
        figure,
        unit,
        alert: day.exceeded.then(|| phrase!("budget-exceeded")),
        details: html! { p { (details) } },
        trend: trend(&say!("today-budget-trend"), &week.series("scans"), number),
    }
}

fn finds(week: &Week) -> Tile {
    let cases = week.finds.iter().filter_map(|one| one.inspection.as_ref());
    Tile {
        id: "finds",
        title: say!("today-finds"),
        link: "/search?examination=found".to_owned(),
        figure: or_dash(week.last("finds"), number),
        unit: say!("today-finds-unit"),
        alert: None,
        details: html! {
            @for case in cases {
                p { (case_link(&case.equipment_id, Some(case.number))) " " span.m { (crate::words::day(case.announced_at_ms)) } }
            }
        },
        trend: trend(&say!("today-finds-trend"), &week.series("finds"), number),
    }
}

fn release_time(week: &Week) -> Tile {
    Tile {
        id: "release",
        title: say!("today-release"),
        link: "/reports/kpi#report-times".to_owned(),
        figure: or_dash(week.last("release_median"), span),
        unit: say!("today-release-unit"),
        alert: None,
        details: html! { p { (say!("today-release-means")) } },
        trend: trend(&say!("today-release-trend"), &week.series("release_median"), span),
    }
}

fn or_dash(value: Option<u64>, show: fn(u64) -> String) -> String {
    value.map_or_else(|| "–".to_owned(), show)
}

/// Renders a sparkline with one bar per day with data, and compares the last day with the mean of the others.
fn trend(what: &str, days: &[Option<u64>], show: fn(u64) -> String) -> Markup {
    const HEIGHT: u64 = 36;
    const STEP: usize = 14;
    let Some((last, before)) = days.split_last() else {
        return Markup::default();
    };
    let most = days.iter().flatten().copied().max().unwrap_or(0).max(1);
    let known = before.iter().flatten().count() as u64;
    let mean = (before.iter().flatten().sum::<u64>() + known / 2).checked_div(known);
    let values = Vec::from_iter(days.iter().map(|day| or_dash(*day, show))).join(", ");
    html! {
        figure.trend {
            svg width=(days.len() * STEP) height=(HEIGHT) viewBox=(format!("0 0 {} {HEIGHT}", days.len() * STEP)) role="img" aria-label=(format!("{what}: {values}")) {
                title { (values) }
                @for (at, day) in days.iter().enumerate() {
                    @if let Some(value) = day {
                        @let height = (value.saturating_mul(HEIGHT) / most).max(1);
                        rect class=(if at == before.len() { "f3" } else { "f2" }) x=(at * STEP) y=(HEIGHT - height) width=(STEP - 3) height=(height) {}
                    }
                }
            }
            figcaption.s { (what) br; span.m { (say!("today-trend", last = or_dash(*last, show), mean = or_dash(mean, show))) } }
        }
    }
}

/// Renders suggested first steps for the demo.
fn suggestions() -> Markup {
    let link = |address: &str, text: String| html! { a href=(address) { (text) } };
    html! {
        section.rule #try {
            header { h2 { (say!("today-try")) } span.m { (say!("today-simulated")) } }
            ol.tiles {
                li { (phrase!("today-try-case", link = link("/queue", say!("queue")))) }
                li { (phrase!("today-try-reading", link = link("/reading", say!("view-reading")))) }
                li { (phrase!("today-try-hold", link = link("/targeting#hold", say!("view-targeting")))) }
                li { (phrase!("today-try-rule", link = link("/targeting/rules#rule", say!("rules-tab")))) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trend_compares_the_last_day_with_the_days_that_have_a_value() {
        let shown = trend("Scans", &[Some(10), None, Some(21), Some(4)], number).into_string();
        assert!(shown.contains("Scans: 10, –, 21, 4"), "{shown}");
        assert!(shown.contains("Last 24 h: 4. Mean before: 16"), "{shown}");
        assert_eq!(shown.matches("<rect").count(), 3, "{shown}");
    }

    #[test]
    fn a_recent_policy_does_not_claim_the_containers_before_it() {
        let now = Now {
            cases: Default::default(),
            requests: Vec::new(),
            budget: Default::default(),
            calls: Default::default(),
            room: Default::default(),
            policy_since: Some(DAY_MS),
        };
        let shown = budget(&Frame::of("", &[]), &now, &Week::default())
            .details
            .into_string();
        assert!(
            shown.contains("in force since <time") && !shown.contains("every container"),
            "{shown}"
        );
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
        let due = Vec::from_iter(due(&calls, DAY_MS).into_iter().map(|(_, one)| one.id.as_str()));
        assert_eq!(due, ["late", "tomorrow", "undated"]);
    }

    #[test]
    fn unread_scans_are_counted_where_analysts_read() {
        assert!(unread(&pb::GetReadingRoomResponse::default()).is_none());
        let room = pb::GetReadingRoomResponse {
            enabled: true,
            waiting: 35,
            ..Default::default()
        };
        let shown = unread(&room).unwrap().show().into_string();
        assert!(
            shown.contains("<b>35</b>") && shown.contains("nobody is on duty"),
            "{shown}"
        );
    }
}
