//! Tries one change on the live port. The form is on the lanes page; the result has a page that does not refresh.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::tried_change::Kind;

use super::outlook::range_text;
use super::{EXERCISE_TERMINAL, calendar, outlook_chart};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden};
use crate::formatting::{format_duration, format_number, time};
use crate::frame::{Frame, View, load_error_page};
use crate::input_format::{format_datetime_field, localize_decimal};
use crate::language::{phrase, say};

pub(super) const PAGE_PATH: &str = "/lanes/what-if";
const METHOD: &str = "PlanningService/GetWhatIf";
/// The length of the period that the form suggests.
const SUGGESTED_PERIOD_MS: u64 = 4 * 3_600_000;

/// A figure's title, its format, and where it is in the results.
type Figure = (
    String,
    fn(u64) -> String,
    fn(&pb::WhatIfFigures) -> Option<pb::Estimate>,
);

/// Renders the form for the lanes page. Live updates do not include it, so they keep what is entered.
pub(super) fn folded_form(frame: &Frame, lanes: &[pb::Lane]) -> Markup {
    html! {
        @if frame.may_call(METHOD) && !lanes.is_empty() {
            details.more #what-if { summary { (say!("what-if")) } (form(frame, lanes, &FormDraft::new(Vec::new()))) }
        }
    }
}

pub(super) async fn page(api: ApiClient, frame: Frame, Query(fields): Query<Vec<(String, String)>>) -> Response {
    let title = say!("what-if");
    if !frame.may_call(METHOD) {
        return forbidden(&frame, View::Lanes, &title);
    }
    let lanes = match api.lanes().list_lanes(pb::ListLanesRequest::default()).await {
        Ok(listed) => listed.into_inner().lanes,
        Err(status) => return load_error_page(&status),
    };
    let mut draft = FormDraft::new(fields);
    let result = try_change(&api, &frame, &draft).await.unwrap_or_else(|error| {
        draft.error = Some(error);
        Markup::default()
    });
    let content = html! {
        header.page-head { h1 { (title) } a href="/lanes" { (say!("calendar-back")) } }
        @if let Some(error) = &draft.error { (error.render()) }
        div #what-if { (form(&frame, &lanes, &draft)) }
        (result)
    };
    draft.with_error_status(frame.page(View::Lanes, &title, "", &content))
}

/// The style sheet hides the fields that the chosen change does not use.
fn form(frame: &Frame, lanes: &[pb::Lane], draft: &FormDraft) -> Markup {
    let changes = [
        ("close", say!("what-if-close")),
        ("open", say!("what-if-open")),
        ("add", say!("what-if-add")),
        ("hours", say!("what-if-hours")),
        ("scanned", say!("what-if-scanned")),
    ];
    let lanes = Vec::from_iter(lanes.iter().filter_map(|lane| lane_option(lane, lanes)));
    let lanes = Vec::from_iter(lanes.iter().map(|(number, label)| (number.as_str(), label.clone())));
    let times = [
        ("from", say!("calendar-from"), frame.now()),
        ("until", say!("calendar-until"), frame.now() + SUGGESTED_PERIOD_MS),
    ];
    html! {
        form.answer.try action=(PAGE_PATH) {
            (draft.select("change", &say!("what-if-change"), &changes))
            div.for-lane { (draft.select("lane", &say!("lane"), &lanes)) }
            @for (name, label, suggested) in times {
                @let value = entered_or(draft, name, format_datetime_field(suggested));
                label.for-period { span { (label) } input type="datetime-local" name=(name) value=(value); }
            }
            label.for-hours {
                span { (say!("calendar-hours")) }
                input name="hours" value=(entered_or(draft, "hours", "Mo-Sa 06:00-22:00".to_owned())) autocomplete="off";
            }
            label.for-share { span { (say!("what-if-percent")) } input name="percent" value=(draft.get("percent")) inputmode="decimal" autocomplete="off"; }
            button { (say!("what-if-try")) }
        }
    }
}

fn entered_or(draft: &FormDraft, name: &str, suggestion: String) -> String {
    match draft.get(name) {
        "" => suggestion,
        entered => entered.to_owned(),
    }
}

/// Returns `None` for a lane that the outlook leaves out. It has unscheduled ones only where none is scheduled.
fn lane_option(lane: &pb::Lane, all: &[pb::Lane]) -> Option<(String, String)> {
    let definition = lane.definition.as_ref()?;
    let mut others = all.iter().filter_map(|other| other.definition.as_ref());
    let has_scheduled = others.any(|other| other.terminal == definition.terminal && other.scheduled);
    if definition.scheduled != has_scheduled || definition.terminal == EXERCISE_TERMINAL {
        return None;
    }
    let mut label = format!("{} · {}", definition.lane, definition.terminal);
    if !lane.open {
        label += &format!(" · {}", say!("closed"));
    }
    Some((definition.lane.to_string(), label))
}

/// Returns `None` if no change was chosen.
fn parse_change(draft: &FormDraft) -> Result<Option<Kind>, FormError> {
    Ok(Some(match draft.get("change") {
        change @ ("close" | "open") => Kind::Period(pb::LanePeriod {
            open: change == "open",
            ..calendar::entered_period(draft)?
        }),
        "add" => Kind::AddLane(true),
        "hours" => Kind::Hours(draft.get("hours").to_owned()),
        "scanned" => {
            let text = draft.get("percent").trim_end_matches(['%', ' ']).replace(',', ".");
            let percent = text.parse().ok().filter(|percent| *percent > 0.0 && *percent <= 100.0);
            Kind::ScannedPercent(percent.ok_or_else(|| FormError::Input(say!("what-if-bad-percent")))?)
        }
        _ => return Ok(None),
    }))
}

async fn try_change(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Markup, FormError> {
    let Some(kind) = parse_change(draft)? else {
        return Ok(Markup::default());
    };
    if let Kind::Period(period) = &kind
        && (period.until_ms <= frame.now() || period.from_ms >= frame.now() + outlook_chart::HORIZON_MS)
    {
        return Err(FormError::Input(say!("what-if-bad-period")));
    }
    let lane = draft.get("lane").parse().unwrap_or_default();
    let request = pb::GetWhatIfRequest {
        changes: vec![pb::TriedChange {
            lane,
            kind: Some(kind.clone()),
        }],
        ..Default::default()
    };
    let tried = api.planning().get_what_if(request).await?.into_inner();
    Ok(html! { @for terminal in &tried.terminals { (result(frame, (lane, &kind), terminal, &tried)) } })
}

fn result(
    frame: &Frame,
    (lane, kind): (u32, &Kind),
    terminal: &pb::TerminalWhatIf,
    tried: &pb::GetWhatIfResponse,
) -> Markup {
    let (Some(unchanged), Some(changed)) = (&terminal.unchanged, &terminal.changed) else {
        return Markup::default();
    };
    let now = tried.now_ms;
    html! {
        section.panel.outlook.tried data-terminal=(terminal.terminal) {
            div.overview {
                div {
                    header { h2 { (terminal.terminal) " · " (describe(lane, kind, now)) } span.s.m { (phrase!("outlook-as-of", time = time(now, now))) } }
                    (verdict(unchanged, changed))
                    (figures_table(unchanged, changed))
                    @if let Kind::Period(period) = kind { (calendar::tried_form(frame, lane, period)) }
                }
                @if let Some(chart) = outlook_chart::comparison(&unchanged.queue, &changed.queue, now, tried.step_ms) { (chart) }
            }
            p.s.m.gap {
                (say!("what-if-announced", announced = terminal.announced, selected = terminal.selected)) " "
                (say!("what-if-assumptions", standard = format_duration(terminal.service_standard_ms)))
            }
        }
    }
}

fn describe(lane: u32, kind: &Kind, now: u64) -> Markup {
    let lane = lane.to_string();
    match kind {
        Kind::Period(period) if period.open => {
            phrase!("outlook-open", lane = lane, period = calendar::period_text(period, now))
        }
        Kind::Period(period) => phrase!(
            "what-if-closed",
            lane = lane,
            period = calendar::period_text(period, now)
        ),
        Kind::AddLane(_) => phrase!("what-if-added", lane = lane),
        Kind::Hours(hours) => phrase!("what-if-works", lane = lane, hours = hours),
        Kind::ScannedPercent(percent) => {
            let percent = localize_decimal((percent * 100.0).round() as u64, 2);
            phrase!("what-if-share", percent = percent)
        }
    }
}

fn verdict(unchanged: &pb::WhatIfFigures, changed: &pb::WhatIfFigures) -> Markup {
    let [before, after] = [unchanged, changed].map(|figures| figures.missed_count.unwrap_or_default());
    html! {
        @if after.likely > before.likely { p.headline.soon { (say!("what-if-costs", count = after.likely - before.likely)) } }
        @else if after.likely < before.likely { p.headline { (say!("outlook-saves", count = before.likely - after.likely)) } }
        @else if after.high > before.high { p.headline.soon { (say!("what-if-risks", count = after.high - before.high)) } }
        @else { p.headline { (say!("what-if-same")) } }
    }
}

fn figures_table(unchanged: &pb::WhatIfFigures, changed: &pb::WhatIfFigures) -> Markup {
    let figures: [Figure; 6] = [
        (say!("what-if-missed"), format_number, |all| all.missed_count),
        (say!("what-if-mean-wait"), format_duration, |all| all.mean_wait_ms),
        (say!("longest-wait"), format_duration, |all| all.longest_wait_ms),
        (say!("what-if-longest-queue"), format_number, |all| all.longest_queue),
        (say!("what-if-left-over"), format_number, |all| all.left_over),
        (say!("what-if-containers"), format_number, |all| all.containers),
    ];
    html! {
        table {
            thead { tr { td {} th { (say!("what-if-unchanged")) } th { (say!("what-if-changed")) } } }
            tbody {
                @for (title, format, figure) in figures {
                    tr {
                        th scope="row" { (title) }
                        @for value in [unchanged, changed].map(|all| figure(all).unwrap_or_default()) {
                            td { b.nw { (format(value.likely)) } " " (range_text(value, format)) }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    fn missing(likely: u64, high: u64) -> pb::WhatIfFigures {
        pb::WhatIfFigures {
            missed_count: Some(pb::Estimate { low: 0, likely, high }),
            ..Default::default()
        }
    }

    #[test]
    fn the_verdict_compares_missed_deadlines_and_mentions_a_risk() {
        for (changed, expected) in [
            (missing(12, 20), "Costs 7 deadlines"),
            (missing(1, 2), "Saves 4 deadlines"),
            (missing(5, 11), "Puts 2 more deadlines at risk"),
            (missing(5, 9), "Neither saves nor costs"),
        ] {
            let shown = verdict(&missing(5, 9), &changed).into_string();
            assert!(shown.contains(expected), "{shown}");
        }
    }

    #[test]
    fn a_share_takes_either_decimal_mark_and_must_be_a_percentage() {
        let parse = |text| parse_change(&draft(&[("change", "scanned"), ("percent", text)])).ok();
        assert_eq!(parse("12,5 %"), Some(Some(Kind::ScannedPercent(12.5))));
        for text in ["", "0", "101", "NaN", "half"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
