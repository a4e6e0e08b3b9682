//! The outlook above the lane board. For each terminal, it answers whether another lane is needed.

use std::time::Duration;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::remedy::Kind;
use tonic::Status;

use super::{EXERCISE_TERMINAL, calendar, calling_order, obstacle_text, outlook_chart};
use crate::api_client::ApiClient;
use crate::formatting::{format_duration, format_number, time};
use crate::frame::{Frame, status_message};
use crate::language::{phrase, say};

pub(crate) const OUTLOOK_METHOD: &str = "PlanningService/GetOutlook";
/// The number of containers in each list on the lanes page.
const LISTED_CONTAINERS: u32 = 20;
/// How long the lane board waits for the outlook. `live.js` reports a lost node after four seconds.
const BOARD_TIMEOUT: Duration = Duration::from_millis(1500);
/// A queue is not worth a chart while the lanes can scan it in this many minutes.
const SHORT_QUEUE_MINUTES: u64 = 15;
const MAX_OTHER_REMEDIES: usize = 2;

pub(crate) async fn load_outlook(
    api: ApiClient,
    request: pb::GetOutlookRequest,
) -> Result<pb::GetOutlookResponse, Status> {
    let mut outlook = api.planning().get_outlook(request).await?.into_inner();
    // A terminal without lanes has nothing to plan.
    let terminals = &mut outlook.terminals;
    terminals.retain(|terminal| !terminal.lanes.is_empty() && terminal.terminal != EXERCISE_TERMINAL);
    Ok(outlook)
}

/// Renders the outlook of all terminals. Returns `None` if it takes too long, so that the lane board stays live. The
/// call then runs on, and a later update gets the node's shared result.
pub(super) async fn section(api: &ApiClient, frame: &Frame, lanes: &[pb::Lane]) -> Option<Markup> {
    if !frame.may_call(OUTLOOK_METHOD) {
        return Some(Markup::default());
    }
    let request = pb::GetOutlookRequest {
        containers_max: LISTED_CONTAINERS,
        ..Default::default()
    };
    let call = tokio::spawn(load_outlook(api.clone().without_retries(), request));
    let mut loaded = tokio::time::timeout(BOARD_TIMEOUT, call).await.ok()?.ok()?;
    for terminal in loaded.iter_mut().flat_map(|outlook| &mut outlook.terminals) {
        add_closing_reasons(terminal, lanes);
        // A shared outlook can be a few seconds older than the board, and the page must show one count.
        let is_at_terminal = |lane: &&pb::Lane| {
            lane.definition
                .as_ref()
                .is_some_and(|it| it.terminal == terminal.terminal)
        };
        terminal.waiting = lanes
            .iter()
            .find(is_at_terminal)
            .map_or(terminal.waiting, |lane| lane.queued);
    }
    Some(html! {
        div #outlook {
            @match &loaded {
                Ok(outlook) => @for terminal in &outlook.terminals { (terminal_section(frame, terminal, outlook.now_ms)) },
                Err(status) => p.m { (say!("outlook-unavailable")) " " (status_message(status)) },
            }
        }
    })
}

/// Gives the current closure of each lane that a person has closed that person's reason, which the outlook lacks.
fn add_closing_reasons(outlook: &mut pb::TerminalOutlook, lanes: &[pb::Lane]) {
    for lane in lanes.iter().filter(|lane| !lane.open) {
        let number = lane.definition.as_ref().map(|definition| definition.lane);
        let played = outlook.lanes.iter_mut().find(|played| Some(played.lane) == number);
        let closure = played.and_then(|played| played.closures.first_mut());
        if let Some(closure) = closure.filter(|closure| closure.reason.is_empty()) {
            closure.reason.clone_from(&lane.reason);
        }
    }
}

/// Renders the element that a live update replaces once the outlook is ready.
pub(super) fn placeholder() -> Markup {
    html! { div #outlook { p.m { (say!("outlook-computing")) } } }
}

fn needs_attention(outlook: &pb::TerminalOutlook) -> bool {
    outlook.missed_count.unwrap_or_default().high > 0 || outlook.overdue > 0 || outlook.unservable > 0
}

fn is_calm(outlook: &pb::TerminalOutlook) -> bool {
    let is_short = |point: &pb::QueuePoint| {
        point.waiting.unwrap_or_default().likely * 60 <= u64::from(point.capacity_per_hour) * SHORT_QUEUE_MINUTES
    };
    !needs_attention(outlook) && outlook.forecast.iter().all(is_short)
}

fn terminal_section(frame: &Frame, outlook: &pb::TerminalOutlook, now: u64) -> Markup {
    let terminal = &outlook.terminal;
    let title = html! { h2 { (say!("outlook-title", terminal = terminal)) } };
    let chart = outlook_chart::figure(outlook, now);
    let mut lists = Vec::new();
    let overview = if is_calm(outlook) {
        lists.extend(chart.map(|chart| ("chart", say!("outlook-chart"), chart)));
        html! { div.calm { (title) p { b { (say!("outlook-calm")) } " " span.m { (queue_size(outlook)) } } } }
    } else {
        html! {
            div.overview {
                div.answer-first {
                    header { (title) span.s.m { (phrase!("outlook-as-of", time = time(now, now))) } }
                    (verdict(outlook, now))
                    (remedies(frame, outlook, now))
                }
                @if let Some(chart) = chart { (chart) }
            }
        }
    };
    lists.extend(folded_lists(outlook, now));
    html! {
        section.panel.outlook.attention[needs_attention(outlook)] data-terminal=(terminal) {
            (overview)
            div.folds {
                @for (name, summary, content) in lists {
                    details.more.kept id=(format!("{name}-{terminal}")) { summary { (summary) } (content) }
                }
                @if let Some(lane) = outlook.lanes.first() {
                    a href=(format!("{}#standard", calendar::page_path(lane.lane))) {
                        (say!("outlook-standard", time = format_duration(outlook.service_standard_ms)))
                    }
                }
                @if frame.may_call("ReportService/GetReport") { a href="/reports/shift" { (say!("outlook-shift-report")) } }
            }
        }
    }
}

/// Returns the name, summary and content of each list that has entries.
fn folded_lists(outlook: &pb::TerminalOutlook, now: u64) -> Vec<(&'static str, String, Markup)> {
    let mut lists = Vec::new();
    let missed = outlook.missed_count.unwrap_or_default().likely;
    if !outlook.missed.is_empty() {
        let list = calling_order::excerpt(&outlook.terminal, &outlook.missed, missed, now);
        lists.push(("missed", say!("outlook-missed-list", count = missed), list));
    }
    if !outlook.queue.is_empty() {
        let list = calling_order::excerpt(&outlook.terminal, &outlook.queue, outlook.waiting.into(), now);
        lists.push(("queue", say!("outlook-queue-list", count = outlook.waiting), list));
    }
    let busy_hours = Vec::from_iter(outlook.hours.iter().filter(|hour| hour.arriving + hour.scans > 0));
    if let Some(analysts) = busy_hours.iter().map(|hour| hour.analysts).max() {
        let summary = say!("outlook-hours", count = analysts);
        lists.push(("hours", summary, hours_table(&busy_hours, now)));
    }
    lists
}

fn queue_size(outlook: &pb::TerminalOutlook) -> String {
    say!(
        "outlook-queue-size",
        waiting = outlook.waiting,
        expected = outlook.expected
    )
}

fn verdict(outlook: &pb::TerminalOutlook, now: u64) -> Markup {
    let missed = outlook.missed_count.unwrap_or_default();
    html! {
        @if missed.likely > 0 {
            p.headline.soon {
                @if missed.low > 0 { (say!("outlook-will-miss", count = missed.likely)) }
                @else { (say!("outlook-may-miss", count = missed.likely)) }
            }
            p {
                @if let Some(at) = outlook.first_miss_at_ms { (phrase!("outlook-first-miss", time = time(at, now))) " " }
                @if missed.low < missed.high { span.m { (say!("outlook-missed-range", low = missed.low, high = missed.high)) } }
            }
        } @else if missed.high > 0 {
            p.headline.soon { (say!("outlook-tight")) }
            p { (say!("outlook-tight-means", count = missed.high)) }
        } @else if outlook.unservable > 0 {
            p.headline.soon { (say!("outlook-stuck")) }
        } @else {
            p.headline { (say!("outlook-no-lane-needed")) }
            p { (say!("outlook-all-kept")) }
        }
        p { (queue_size(outlook)) }
        p { (clearing(outlook, now)) }
        @if outlook.lanes.iter().all(|lane| !lane.measured) { p.s.m { (say!("outlook-unmeasured")) } }
        @if outlook.overdue > 0 { p.soon { (say!("outlook-overdue", count = outlook.overdue)) } }
        @if outlook.unservable > 0 { p.soon { (say!("outlook-unservable", count = outlook.unservable)) } }
    }
}

/// Says when the queue clears, or how much of it is left after 24 hours.
fn clearing(outlook: &pb::TerminalOutlook, now: u64) -> Markup {
    let Some(clears) = outlook.clears_at_ms else {
        let left = outlook.left_over.unwrap_or_default();
        return html! { @if left.likely > 0 { b { (say!("outlook-left-over", count = left.likely)) } " " (range_text(left, format_number)) } };
    };
    // The day is named once: the ends of the range have one only if it differs.
    let (earliest, latest) = (time(clears.low, clears.likely), time(clears.high, clears.likely));
    html! {
        b { (phrase!("outlook-clears", time = time(clears.likely, now))) } " "
        span.m.nw {
            @if clears.high >= now + outlook_chart::HORIZON_MS { (phrase!("outlook-range-open", low = earliest)) }
            @else if clears.low < clears.high { (phrase!("outlook-range", low = earliest, high = latest)) }
        }
    }
}

pub(super) fn range_text(estimate: pb::Estimate, format: fn(u64) -> String) -> Markup {
    let [low, high] = [estimate.low, estimate.high].map(format);
    html! { @if low != high { span.m.nw { (say!("outlook-range", low = low, high = high)) } } }
}

fn remedies(frame: &Frame, outlook: &pb::TerminalOutlook, now: u64) -> Markup {
    let missed = outlook.missed_count.unwrap_or_default().likely;
    let Some((best, others)) = outlook.remedies.split_first() else {
        return html! { @if missed > 0 { p.remedy { (say!("outlook-no-remedy")) } } };
    };
    let left = missed.saturating_sub(best.saved.unwrap_or_default().likely);
    html! {
        div.remedy.best data-lane=(best.lane) {
            h3 { (remedy_action(best, now)) }
            p { (savings(best)) ". " @if left > 0 { (say!("outlook-still-missed", count = left)) " " } (closing_reason(outlook, best)) }
            (remedy_button(frame, best))
            (remedy_note(outlook, best))
        }
        @for other in others.iter().take(MAX_OTHER_REMEDIES) {
            div.remedy.s data-lane=(other.lane) {
                p { span.m { (say!("outlook-or")) } " " (remedy_action(other, now)) ". " (savings(other)) ". " (closing_reason(outlook, other)) }
                (remedy_button(frame, other))
            }
        }
    }
}

fn remedy_action(remedy: &pb::Remedy, now: u64) -> Markup {
    let lane = remedy.lane.to_string();
    let period = calendar::period_text(&remedy.period.clone().unwrap_or_default(), now);
    match remedy.kind() {
        Kind::OpenLane | Kind::Unspecified => phrase!("outlook-open", lane = lane, period = period),
        Kind::LongerHours => phrase!("outlook-longer-hours", lane = lane, period = period),
        Kind::PostponeClosure => phrase!("outlook-postpone", lane = lane, period = period),
        Kind::Repair => phrase!("outlook-repair", lane = lane),
    }
}

fn savings(remedy: &pb::Remedy) -> Markup {
    let saved = remedy.saved.unwrap_or_default();
    html! { span.saves { (say!("outlook-saves", count = saved.likely)) @if saved.low < saved.high { " " (range_text(saved, format_number)) } } }
}

/// Says why the lane is closed in the remedy's period, because that reason may rule the remedy out.
fn closing_reason(outlook: &pb::TerminalOutlook, remedy: &pb::Remedy) -> Markup {
    let start = remedy.period.as_ref().map_or(0, |period| period.from_ms);
    let lanes = outlook.lanes.iter().filter(|lane| lane.lane == remedy.lane);
    let closure = lanes
        .flat_map(|lane| &lane.closures)
        .find(|closure| closure.until_ms > start);
    html! {
        @if let Some(closure) = closure.filter(|closure| !closure.reason.is_empty() && remedy.kind() != Kind::Repair) {
            span.m { (say!("outlook-closed-for", reason = &closure.reason)) }
        }
    }
}

fn remedy_note(outlook: &pb::TerminalOutlook, remedy: &pb::Remedy) -> Markup {
    let lane = outlook.lanes.iter().find(|lane| lane.lane == remedy.lane);
    html! {
        @match (remedy.kind(), lane) {
            (Kind::Repair, Some(lane)) => p.s.m { (obstacle_text(&lane.obstacle, lane.obstacle_facts.as_ref())) },
            (Kind::PostponeClosure, _) => p.s.m { (say!("outlook-postpone-means")) },
            _ => {}
        }
    }
}

fn remedy_button(frame: &Frame, remedy: &pb::Remedy) -> Markup {
    let lane = remedy.lane.to_string();
    let label = match remedy.kind() {
        Kind::OpenLane | Kind::LongerHours => say!("open-lane-number", lane = remedy.lane),
        Kind::PostponeClosure => say!("outlook-keep-open", lane = lane),
        Kind::Repair | Kind::Unspecified => return Markup::default(),
    };
    let period = remedy.period.as_ref().filter(|_| calendar::may_change(frame));
    html! { @if let Some(period) = period { (calendar::remedy_form(remedy.lane, period, &label)) } }
}

fn hours_table(hours: &[&pb::OutlookHour], now: u64) -> Markup {
    html! {
        table.figures {
            thead { tr { th { (say!("outlook-hour")) } th.r { (say!("outlook-arriving")) } th.r { (say!("outlook-scans")) } th.r { (say!("outlook-analysts")) } } }
            tbody {
                @for hour in hours { tr { td.nw { (time(hour.from_ms, now)) } td.r { (hour.arriving) } td.r { (hour.scans) } td.r { (hour.analysts) } } }
            }
        }
        p.s.m { (say!("outlook-analysts-means")) }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::lanes) const HOUR_MS: u64 = 3_600_000;
    /// Monday, 5 January 2026, 06:00 UTC.
    pub(in crate::lanes) const NOW: u64 = 1_767_592_800_000;

    fn estimate(low: u64, likely: u64, high: u64) -> Option<pb::Estimate> {
        Some(pb::Estimate { low, likely, high })
    }

    /// Returns a terminal that scans 40 containers an hour, with this queue now and in each following hour.
    pub(in crate::lanes) fn terminal_with(queue: &[u64]) -> pb::TerminalOutlook {
        let point = |(hour, waiting): (u64, &u64)| pb::QueuePoint {
            at_ms: NOW + hour * HOUR_MS,
            waiting: estimate(waiting / 2, *waiting, waiting * 2),
            capacity_per_hour: 40,
        };
        pb::TerminalOutlook {
            terminal: "T1".to_owned(),
            waiting: queue[0] as u32,
            forecast: (0..).zip(queue).map(point).collect(),
            lanes: vec![pb::OutlookLane {
                lane: 4,
                obstacle: "the <weighbridge> is missing".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn peak(kind: Kind) -> pb::TerminalOutlook {
        pb::TerminalOutlook {
            clears_at_ms: estimate(NOW + 4 * HOUR_MS, NOW + 5 * HOUR_MS, NOW + 6 * HOUR_MS),
            missed_count: estimate(70, 84, 96),
            first_miss_at_ms: Some(NOW + 2 * HOUR_MS),
            remedies: vec![pb::Remedy {
                kind: kind.into(),
                lane: 4,
                period: Some(pb::LanePeriod {
                    from_ms: NOW,
                    until_ms: NOW + 3 * HOUR_MS,
                    open: true,
                    ..Default::default()
                }),
                saved: estimate(52, 61, 70),
            }],
            ..terminal_with(&[200, 160, 120])
        }
    }

    fn operator() -> Frame {
        let mut frame = Frame::for_test("olga", &["PlanningService/ChangeLaneCalendar"]);
        frame.status.cluster_version = 8;
        frame
    }

    fn text(frame: &Frame, outlook: &pb::TerminalOutlook) -> String {
        let page = terminal_section(frame, outlook, NOW).into_string();
        String::from_iter(page.split('<').filter_map(|tag| Some(tag.split_once('>')?.1)))
    }

    #[test]
    fn a_peak_names_the_missed_deadlines_the_end_of_the_queue_and_the_best_remedy() {
        let shown = text(&operator(), &peak(Kind::OpenLane));
        for expected in [
            "84 deadlines will be missed",
            "The first one is at 08:00. With faster or slower lanes: 70 to 96.",
            "The queue clears at about 11:00 (10:00 to 12:00)",
            "Open lane 4 from now until 09:00",
            "Saves 61 deadlines (52 to 70). 23 would still be missed.",
        ] {
            assert!(shown.contains(expected), "{expected}: {shown}");
        }
    }

    #[test]
    fn a_remedy_says_why_its_lane_is_closed() {
        let mut outlook = peak(Kind::OpenLane);
        outlook.lanes[0].closures.push(pb::LanePeriod {
            from_ms: NOW,
            until_ms: NOW + 24 * HOUR_MS,
            ..Default::default()
        });
        let closed = pb::Lane {
            open: false,
            reason: "No crew".to_owned(),
            ..crate::lanes::tests::lane_on(4, 1)
        };
        add_closing_reasons(&mut outlook, &[closed]);
        assert!(text(&operator(), &outlook).contains("Reason for the closure: No crew"));
    }

    #[test]
    fn only_a_remedy_that_the_user_and_the_cluster_can_apply_has_a_button() {
        let has_button = |frame: &Frame, kind| terminal_section(frame, &peak(kind), NOW).0.contains("<button");
        let (mut viewer, mut before_upgrade) = (Frame::for_test("vic", &[]), operator());
        (viewer.status.cluster_version, before_upgrade.status.cluster_version) = (8, 7);
        assert!(has_button(&operator(), Kind::OpenLane) && has_button(&operator(), Kind::PostponeClosure));
        assert!(!has_button(&viewer, Kind::OpenLane) && !has_button(&before_upgrade, Kind::OpenLane));
        assert!(!has_button(&operator(), Kind::Repair));
        assert!(text(&operator(), &peak(Kind::Repair)).contains("The &lt;weighbridge&gt; is missing."));
    }

    #[test]
    fn the_outlook_is_one_line_until_a_queue_forms_or_a_deadline_is_at_risk() {
        let short = terminal_with(&[10, 0]);
        assert!(text(&operator(), &short).contains("The lanes keep up."));
        let long = text(&operator(), &terminal_with(&[0, 11]));
        assert!(long.contains("No other lane is needed"), "{long}");
        let tight = pb::TerminalOutlook {
            missed_count: estimate(0, 0, 3),
            ..short.clone()
        };
        assert!(text(&operator(), &tight).contains("up to 3 deadlines"));
        let stuck = pb::TerminalOutlook { unservable: 2, ..short };
        assert!(text(&operator(), &stuck).contains("No working lane can scan 2 waiting containers."));
    }

    #[test]
    fn a_queue_that_may_not_clear_is_given_no_end() {
        let mut outlook = peak(Kind::OpenLane);
        outlook.clears_at_ms = estimate(NOW + 20 * HOUR_MS, NOW + 23 * HOUR_MS, NOW + 24 * HOUR_MS);
        assert!(text(&operator(), &outlook).contains("Tue 6 Jan 05:00 (02:00 at the earliest, or much later)"));
        (outlook.clears_at_ms, outlook.left_over, outlook.remedies) = (None, estimate(5, 9, 12), Vec::new());
        let shown = text(&operator(), &outlook);
        assert!(
            shown.contains("9 still wait after 24 hours (5 to 12)") && shown.contains("No single change"),
            "{shown}"
        );
    }
}
