//! A lane's calendar page: its weekly hours, its planned closures and openings, and its terminal's service standard.

use axum::extract::{Form, Path};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::calendar_change::Change;
use tonic::Status;

use super::outlook::{OUTLOOK_METHOD, load_outlook};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, MAX_REASON_BYTES, READ_AFTER_WRITE, notice, redirect_with_outcome};
use crate::formatting::{day, time, time_element, time_of_day, zone_name};
use crate::frame::{Frame, View, load_error_page, refusal_page, request_id_field};
use crate::input_format::{format_decimal_field, parse_datetime_occurrences, parse_decimal};
use crate::language::{phrase, say};

/// The first cluster version with calendars and service standards.
const CALENDAR_VERSION: u32 = 8;
const ALWAYS_OPEN: &str = "24/7";
/// The service standard is entered in hours, with two decimals.
const STANDARD_DECIMALS: u32 = 2;
const STANDARD_UNIT_MS: u64 = 36_000;

pub(super) fn page_path(lane: u32) -> String {
    format!("/lanes/{lane}/calendar")
}

pub(super) fn has_calendars(frame: &Frame) -> bool {
    frame.status.cluster_version >= CALENDAR_VERSION
}

pub(super) fn may_change(frame: &Frame) -> bool {
    has_calendars(frame) && frame.may_call("PlanningService/ChangeLaneCalendar")
}

pub(super) async fn page(api: ApiClient, frame: Frame, Path(lane): Path<u32>) -> Response {
    show(&api, &frame, lane, &FormDraft::new(Vec::new())).await
}

/// Handles all forms of the page, and the buttons of the outlook and of a tried change. The field `what` tells them apart.
pub(super) async fn submit(
    api: ApiClient,
    frame: Frame,
    Path(lane): Path<u32>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply(&api, &frame, lane, &draft).await {
        Ok(()) if draft.get("what") == "remedy" => redirect_with_outcome("/lanes", "remedy"),
        Ok(()) => redirect_with_outcome(&page_path(lane), "saved"),
        Err(error) => {
            draft.error = Some(error);
            draft.with_error_status(show(&api, &frame, lane, &draft).await)
        }
    }
}

async fn apply(api: &ApiClient, frame: &Frame, lane: u32, draft: &FormDraft) -> Result<(), FormError> {
    // A request id in the outlook's form would change it with every live update. Repeating any change is harmless.
    let request_id = match draft.get("request") {
        "" => format!("calendar-{:032x}", rand::random::<u128>()),
        sent => sent.to_owned(),
    };
    let context = frame.request_context(&request_id, draft.get("officer"));
    if draft.get("what") == "standard" {
        let units = parse_decimal(draft.get("standard"), STANDARD_DECIMALS);
        let units = units.ok_or_else(|| FormError::Input(say!("calendar-bad-standard")))?;
        let request = pb::SetServiceStandardRequest {
            context,
            terminal: draft.get("terminal").to_owned(),
            standard_ms: units.saturating_mul(STANDARD_UNIT_MS),
        };
        api.planning().set_service_standard(request).await?;
    } else {
        let change = Some(pb::CalendarChange {
            change: Some(parse_change(draft)?),
        });
        let request = pb::ChangeLaneCalendarRequest { context, lane, change };
        api.planning().change_lane_calendar(request).await?;
    }
    Ok(())
}

fn parse_change(draft: &FormDraft) -> Result<Change, FormError> {
    match draft.get("what") {
        "hours" => Ok(Change::Hours(draft.get("hours").to_owned())),
        "plan" => Ok(Change::Add(entered_period(draft)?)),
        "cancel" => Ok(Change::Cancel(hidden_period(draft)?)),
        "tried" => Ok(Change::Add(pb::LanePeriod {
            open: draft.get("state") == "open",
            reason: draft.get("reason").to_owned(),
            ..hidden_period(draft)?
        })),
        "remedy" => Ok(Change::Add(pb::LanePeriod {
            open: true,
            reason: say!("outlook-remedy-reason"),
            ..hidden_period(draft)?
        })),
        _ => Err(FormError::Input(say!("job-page-outdated"))),
    }
}

/// Reads a period in the port's time zone. If the clocks go back, it covers both occurrences of a repeated time.
pub(super) fn entered_period(draft: &FormDraft) -> Result<pb::LanePeriod, FormError> {
    let occurrences = |name: &str| {
        let text = draft.get(name);
        parse_datetime_occurrences(text)
            .ok_or_else(|| FormError::Input(say!("calendar-bad-time", text = text.replace('T', " "))))
    };
    let ((from_ms, _), (_, until_ms)) = (occurrences("from")?, occurrences("until")?);
    if until_ms <= from_ms {
        return Err(FormError::Input(say!("calendar-reversed")));
    }
    Ok(pb::LanePeriod {
        from_ms,
        until_ms,
        open: draft.get("state") == "open",
        reason: draft.get("reason").to_owned(),
    })
}

/// Reads the period that [`period_form`] sent.
fn hidden_period(draft: &FormDraft) -> Result<pb::LanePeriod, FormError> {
    match (draft.get("from_ms").parse(), draft.get("until_ms").parse()) {
        (Ok(from_ms), Ok(until_ms)) => Ok(pb::LanePeriod {
            from_ms,
            until_ms,
            ..Default::default()
        }),
        _ => Err(FormError::Input(say!("job-page-outdated"))),
    }
}

fn period_form(lane: u32, what: &str, period: &pb::LanePeriod, label: &str) -> Markup {
    html! {
        form.inline method="post" action=(page_path(lane)) {
            input type="hidden" name="from_ms" value=(period.from_ms);
            input type="hidden" name="until_ms" value=(period.until_ms);
            button name="what" value=(what) { (label) }
        }
    }
}

/// Renders the button that opens a lane for the period of one of the outlook's remedies.
pub(super) fn remedy_form(lane: u32, period: &pb::LanePeriod, label: &str) -> Markup {
    period_form(lane, "remedy", period, label)
}

/// Renders the form that plans a tried closure or opening, if the user may.
pub(super) fn tried_form(frame: &Frame, lane: u32, period: &pb::LanePeriod) -> Markup {
    html! {
        @if may_change(frame) {
            form.answer.gap #apply method="post" action=(page_path(lane)) {
                (request_id_field())
                input type="hidden" name="from_ms" value=(period.from_ms);
                input type="hidden" name="until_ms" value=(period.until_ms);
                input type="hidden" name="state" value=(if period.open { "open" } else { "closed" });
                (frame.name_field())
                label { span { (say!("reason")) } input name="reason" value=(say!("what-if-reason")) maxlength=(MAX_REASON_BYTES) required autocomplete="off"; }
                button.go name="what" value="tried" { (say!("calendar-add")) }
            }
        }
    }
}

/// Renders a period within a sentence, such as "from now until 18:00".
pub(super) fn period_text(period: &pb::LanePeriod, now: u64) -> Markup {
    let until = time(period.until_ms, period.from_ms.max(now));
    match period.from_ms <= now {
        true => phrase!("calendar-from-now", until = until),
        false => phrase!("calendar-from-until", from = time(period.from_ms, now), until = until),
    }
}

/// Says when the calendar next opens or closes the lane.
pub(super) fn next_change(lane: &pb::Lane, now: u64) -> Option<Markup> {
    let at = time(lane.calendar.as_ref()?.next_change_at_ms?, now);
    Some(match lane.open {
        true => phrase!("calendar-closes", time = at),
        false => phrase!("calendar-opens", time = at),
    })
}

async fn show(api: &ApiClient, frame: &Frame, number: u32, draft: &FormDraft) -> Response {
    // After a failed write the cluster may have no quorum, and the page must still show the error and the input.
    let consistency = if draft.error.is_none() {
        READ_AFTER_WRITE
    } else {
        pb::Consistency::Local.into()
    };
    let request = pb::ListLanesRequest {
        consistency,
        ..Default::default()
    };
    let lanes = match api.lanes().list_lanes(request).await {
        Ok(listed) => listed.into_inner().lanes,
        Err(status) => return load_error_page(&status),
    };
    let mut lanes = lanes.iter().filter_map(|lane| Some((lane, lane.definition.as_ref()?)));
    let Some((lane, definition)) = lanes.find(|(_, definition)| definition.lane == number) else {
        let status = Status::not_found(say!("calendar-no-lane", lane = number.to_string()));
        return refusal_page(&status, "/lanes");
    };
    let standard_ms = service_standard_ms(api, frame, &definition.terminal).await;
    let calendar = lane.calendar.clone().unwrap_or_default();
    let title = say!("calendar-title", lane = number.to_string());
    let content = html! {
        (notice((frame.query_param("done") == "saved").then(|| say!("calendar-saved"))))
        @if let Some(error) = &draft.error { (error.render()) }
        header.page-head { h1 { (title) } a href="/lanes" { (say!("calendar-back")) } }
        p #state {
            b { @if lane.open { (say!("calendar-is-open")) } @else { (say!("calendar-is-closed")) } } " "
            @if let Some(change) = next_change(lane, frame.now()) { (change) ". " }
            @if calendar.switched_off { (say!("calendar-switched-off")) }
            @if !has_calendars(frame) { (say!("calendar-needs-upgrade")) }
        }
        div.desk.even {
            div {
                (periods_section(frame, number, &calendar.periods))
                (hours_section(frame, number, &calendar.hours, draft))
                @if let Some(standard_ms) = standard_ms { (standard_section(frame, definition, standard_ms, draft)) }
            }
            @if may_change(frame) { (plan_form(frame, number, draft)) }
        }
    };
    frame.page(View::Lanes, &title, "", &content)
}

async fn service_standard_ms(api: &ApiClient, frame: &Frame, terminal: &str) -> Option<u64> {
    if !frame.may_call(OUTLOOK_METHOD) {
        return None;
    }
    let request = pb::GetOutlookRequest {
        terminal: terminal.to_owned(),
        brief: true,
        ..Default::default()
    };
    let outlook = load_outlook(api.clone(), request).await.ok()?;
    Some(outlook.terminals.first()?.service_standard_ms)
}

/// Renders a time with its day and zone, which tells the two occurrences of a repeated hour apart.
fn zoned_time(at: u64) -> Markup {
    time_element(at, &format!("{} {} {}", day(at), time_of_day(at), zone_name(at)))
}

fn periods_section(frame: &Frame, lane: u32, periods: &[pb::LanePeriod]) -> Markup {
    html! {
        section.rule #periods {
            header { h2 { (say!("calendar-periods")) } }
            @if periods.is_empty() { p.m { (say!("calendar-no-periods")) } }
            ul.entries {
                @for period in periods {
                    li {
                        header {
                            b { @if period.open { (say!("calendar-opening")) } @else { (say!("calendar-closure")) } }
                            span { (zoned_time(period.from_ms)) " – " (zoned_time(period.until_ms)) }
                            @if may_change(frame) { div.m { (period_form(lane, "cancel", period, &say!("calendar-cancel"))) } }
                        }
                        @if !period.reason.is_empty() { p.lines { (period.reason) } }
                    }
                }
            }
        }
    }
}

fn plan_form(frame: &Frame, lane: u32, draft: &FormDraft) -> Markup {
    let states = [("closed", say!("calendar-closure")), ("open", say!("calendar-opening"))];
    html! {
        form.panel.stacked #plan method="post" action=(page_path(lane)) {
            h2 { (say!("calendar-plan")) }
            (draft.select("state", &say!("calendar-kind"), &states))
            div.halves {
                @for (name, label) in [("from", say!("calendar-from")), ("until", say!("calendar-until"))] {
                    label { span { (label) } input type="datetime-local" name=(name) value=(draft.get(name)) required; }
                }
            }
            p.s.m { (phrase!("calendar-zone", now = zoned_time(frame.now()))) }
            (draft.text_input("reason", &say!("reason"), MAX_REASON_BYTES, true))
            (frame.name_field())
            button.go name="what" value="plan" { (say!("calendar-add")) }
        }
    }
}

fn hours_section(frame: &Frame, lane: u32, hours: &str, draft: &FormDraft) -> Markup {
    let hours = if hours.is_empty() { ALWAYS_OPEN } else { hours };
    let entered = (draft.get("what") == "hours").then(|| draft.get("hours"));
    html! {
        section.rule #hours {
            header { h2 { (say!("calendar-hours")) } }
            @if may_change(frame) {
                form.answer method="post" action=(page_path(lane)) {
                    input name="hours" value=(entered.unwrap_or(hours)) aria-label=(say!("calendar-hours")) required autocomplete="off";
                    button name="what" value="hours" { (say!("calendar-save-hours")) }
                }
                p.s.m.gap {
                    (phrase!("calendar-hours-means", example = html! { code { "Mo-Fr 08:00-12:00,13:00-18:00; Sa 22:00-06:00" } }, always = html! { code { (ALWAYS_OPEN) } }))
                }
            } @else { p { code { (hours) } } }
        }
    }
}

fn standard_section(frame: &Frame, lane: &pb::LaneDefinition, standard_ms: u64, draft: &FormDraft) -> Markup {
    let hours = format_decimal_field(standard_ms / STANDARD_UNIT_MS, STANDARD_DECIMALS);
    let entered = (draft.get("what") == "standard").then(|| draft.get("standard"));
    let may_set = has_calendars(frame) && frame.may_call("PlanningService/SetServiceStandard");
    html! {
        section.rule #standard {
            header { h2 { (say!("calendar-standard", terminal = &lane.terminal)) } }
            form.answer method="post" action=(page_path(lane.lane)) {
                input type="hidden" name="terminal" value=(lane.terminal);
                label {
                    span { (say!("calendar-standard-hours")) }
                    input type="number" name="standard" value=(entered.unwrap_or(&hours)) min="0.5" max="336" step="0.01" required disabled[!may_set];
                }
                @if may_set { button name="what" value="standard" { (say!("calendar-save-standard")) } }
            }
            p.s.m.gap { (say!("calendar-standard-means")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;
    use crate::formatting::iso;
    use crate::language::in_german;

    /// Returns the period in UTC, or the error.
    fn plan_in_berlin(from: &str, until: &str) -> Result<[String; 2], String> {
        match in_german(|| entered_period(&draft(&[("from", from), ("until", until)]))) {
            Ok(period) => Ok([period.from_ms, period.until_ms].map(iso)),
            Err(error) => Err(error.render().into_string()),
        }
    }

    #[test]
    fn a_period_keeps_its_local_times_across_daylight_saving() {
        assert_eq!(
            plan_in_berlin("2026-03-28T22:00", "2026-03-29T06:00").unwrap(),
            ["2026-03-28T21:00:00Z", "2026-03-29T04:00:00Z"]
        );
        let skipped = plan_in_berlin("2026-03-29T02:30", "2026-03-29T06:00").unwrap_err();
        assert!(skipped.contains("2026-03-29 02:30"), "{skipped}");
        assert_eq!(
            plan_in_berlin("2026-10-25T02:15", "2026-10-25T02:45").unwrap(),
            ["2026-10-25T00:15:00Z", "2026-10-25T01:45:00Z"]
        );
    }

    #[test]
    fn unreadable_forms_change_nothing() {
        assert!(plan_in_berlin("2026-01-05T16:00", "2026-01-05T14:00").is_err());
        assert!(plan_in_berlin("", "2026-01-05T14:00").is_err());
        assert!(parse_change(&draft(&[("what", "cancel"), ("from_ms", "5")])).is_err());
        assert!(parse_change(&draft(&[("what", "cancle"), ("from_ms", "5"), ("until_ms", "9")])).is_err());
    }

    #[test]
    fn a_viewer_reads_the_calendar_without_forms() {
        let mut viewer = Frame::for_test("vic", &[]);
        viewer.status.cluster_version = CALENDAR_VERSION;
        let repeated_hour = pb::LanePeriod {
            from_ms: 1_792_887_300_000,
            until_ms: 1_792_892_700_000,
            ..Default::default()
        };
        let page = in_german(|| {
            html! { (periods_section(&viewer, 1, &[repeated_hour])) (hours_section(&viewer, 1, "", &draft(&[]))) }.0
        });
        assert!(page.contains("02:15 CEST") && page.contains("02:45 CET"), "{page}");
        assert!(page.contains("24/7") && !page.contains("<form"), "{page}");
    }
}
