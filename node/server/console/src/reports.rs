//! Reports: their console pages, and the same content as HTML, CSV and JSON files.

mod cells;
pub(crate) mod chart;
mod csv;
mod html;
mod json;
mod period;
mod summary;
mod translate;

use axum::Router;
use axum::extract::{Path, Query};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use jiff::civil::Date;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_service_client::ReportServiceClient;
use tonic::Status;

pub use self::cells::report_cell_text;
pub use self::csv::{report_csv, text as csv_field};
pub use self::html::report_html;
pub use self::json::report_json;
use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden, url_with_query};
use crate::frame::{Frame, View, refusal_page};
use crate::input_format;
use crate::language::say;

/// Each report kind with its name in URLs and file names.
const KINDS: [(pb::ReportKind, &str); 8] = [
    (pb::ReportKind::Kpi, "kpi"),
    (pb::ReportKind::Shift, "shift"),
    (pb::ReportKind::Fairness, "fairness"),
    (pb::ReportKind::Analysts, "analysts"),
    (pb::ReportKind::Agreement, "agreement"),
    (pb::ReportKind::Forecast, "forecast"),
    (pb::ReportKind::Transparency, "transparency"),
    (pb::ReportKind::Compliance, "compliance"),
];

/// The form fields for comparing two periods or two groups of lanes.
const COMPARISON_FIELDS: [&str; 5] = [
    "compare_since",
    "compare_until",
    "lanes",
    "compare_lanes",
    "compare_sensors",
];

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/reports", get(first_report))
        .route("/reports/{name}", get(page))
}

/// A port operator may not read the key figures.
async fn first_report(frame: Frame) -> Redirect {
    match !frame.has_customs_role() && frame.may_call("LaneService/CloseLane") {
        true => Redirect::to("/reports/shift"),
        false => Redirect::to("/reports/kpi"),
    }
}

async fn page(
    api: ApiClient,
    frame: Frame,
    Path(name): Path<String>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let title = say!("view-reports");
    if !frame.may_call("ReportService/GetReport") {
        return forbidden(&frame, View::Reports, &title);
    }
    let Some((kind, name)) = KINDS.into_iter().find(|(_, known)| *known == name) else {
        return refusal_page(&Status::not_found(say!("reports-unknown")), "/reports");
    };
    let mut draft = FormDraft::new(query);
    let now = frame.now();
    let rendered = match Box::pin(fetch(api, kind, &draft, now)).await {
        Ok(report) => match download(&report, name, draft.get("format")) {
            Ok(Some(file)) => return file,
            Ok(None) => Ok(
                html! { (period::shift_links(kind, &report)) (download_links(name, &draft)) (html::body(&report, html::OutputTarget::Console)) },
            ),
            Err(problem) => Err(problem),
        },
        Err(problem) => Err(problem),
    };
    let rendered = rendered.map_err(|problem| draft.error = Some(problem));
    let first_day = period::first_day(kind, &draft, now).ok().flatten();
    let content = html! {
        h1 { (title) }
        nav.subviews.noprint aria-label=(title) {
            @for (tab_kind, path) in KINDS {
                a href=(format!("/reports/{path}")) aria-current=[(tab_kind == kind).then_some("page")] { (tab_label(tab_kind)) }
            }
        }
        (period::links(kind, name, &draft))
        (form(kind, name, &draft, first_day))
        div #results {
            @if let Some(problem) = &draft.error { (problem.render()) }
            (rendered.unwrap_or_default())
        }
    };
    draft.with_error_status(frame.page(View::Reports, &format!("{} · {title}", tab_label(kind)), "", &content))
}

async fn fetch(api: ApiClient, kind: pb::ReportKind, draft: &FormDraft, now: u64) -> Result<pb::Report, FormError> {
    let request = build_request(kind, draft, now)?;
    let mut client = ReportServiceClient::new(api).max_decoding_message_size(64 << 20);
    Ok(client
        .get_report(request)
        .await?
        .into_inner()
        .report
        .unwrap_or_default())
}

fn build_request(kind: pb::ReportKind, draft: &FormDraft, now: u64) -> Result<pb::GetReportRequest, FormError> {
    let (since_ms, until_ms) = match period::first_day(kind, draft, now)? {
        Some(day) => (Some(input_format::start_of_day_ms(day)), None),
        None => draft.parse_period("since", "until")?,
    };
    let (compare_since_ms, compare_until_ms) = draft.parse_period("compare_since", "compare_until")?;
    let parse_list = |name: &str| -> Vec<String> {
        let words = draft.get(name).split([',', ';', ' ']).filter(|word| !word.is_empty());
        words.map(str::to_owned).collect()
    };
    let shifts = draft.parse_optional(
        "shifts",
        |text| text.parse::<u32>().ok().filter(|shifts| *shifts > 0),
        || say!("reports-no-shifts"),
    )?;
    Ok(pb::GetReportRequest {
        kind: kind.into(),
        since_ms,
        until_ms: until_ms.or(period::shift_end_ms(draft)?),
        compare_since_ms,
        compare_until_ms,
        lanes: parse_list("lanes"),
        compare_lanes: parse_list("compare_lanes"),
        compare_sensors: parse_list("compare_sensors"),
        shifts: shifts.unwrap_or(0),
        ..Default::default()
    })
}

/// Returns the report as a file download, or `None` if `format` is empty.
fn download(report: &pb::Report, name: &str, format: &str) -> Result<Option<Response>, FormError> {
    let (content_type, content) = match format {
        "" => return Ok(None),
        "html" => ("text/html; charset=utf-8", report_html(report)),
        "csv" => ("text/csv; charset=utf-8", report_csv(report)),
        "json" => ("application/json", report_json(report).to_string()),
        _ => return Err(FormError::Input(say!("reports-no-format"))),
    };
    let headers = [
        (CONTENT_TYPE, content_type.to_owned()),
        (CONTENT_DISPOSITION, format!("attachment; filename=\"{name}.{format}\"")),
    ];
    Ok(Some((headers, content).into_response()))
}

fn download_links(name: &str, draft: &FormDraft) -> Markup {
    let link = |format: &str| {
        let fields = ["period", "since", "until", "before", "shifts"]
            .into_iter()
            .chain(COMPARISON_FIELDS);
        let mut query: Vec<_> = fields.map(|field| (field, draft.get(field))).collect();
        query.push(("format", format));
        url_with_query(&format!("/reports/{name}"), &query)
    };
    html! {
        p.downloads.noprint {
            span.m { (say!("reports-download")) }
            @for format in ["html", "csv", "json"] { a.btn href=(link(format)) { (format.to_uppercase()) } }
        }
    }
}

fn tab_label(kind: pb::ReportKind) -> String {
    match kind {
        pb::ReportKind::Kpi | pb::ReportKind::Today | pb::ReportKind::Unspecified => say!("reports-kpi"),
        pb::ReportKind::Shift => say!("reports-shift"),
        pb::ReportKind::Fairness => say!("reports-fairness"),
        pb::ReportKind::Transparency => say!("reports-transparency"),
        pb::ReportKind::Compliance => say!("reports-compliance"),
        pb::ReportKind::Analysts => say!("reports-analysts"),
        pb::ReportKind::Agreement => say!("pilot-agreement"),
        pb::ReportKind::Forecast => say!("reports-forecast"),
    }
}

/// Renders the filter form. `first_day` is the start of a named period such as "this week". It prefills the date field,
/// so that submitting the form keeps the period.
fn form(kind: pb::ReportKind, name: &str, draft: &FormDraft, first_day: Option<Date>) -> Markup {
    let prefilled = first_day.map(|day| FormDraft::new(vec![("since".to_owned(), day.to_string())]));
    let comparing = COMPARISON_FIELDS.iter().any(|field| !draft.get(field).is_empty());
    html! {
        form.stacked.gap.noprint method="get" action=(format!("/reports/{name}")) {
            div.filters {
                (prefilled.as_ref().unwrap_or(draft).date_input("since", &say!("reports-since")))
                (draft.date_input("until", &say!("reports-until")))
                @if kind == pb::ReportKind::Forecast { (draft.number_input("shifts", &say!("reports-shifts"), "1")) }
                div { button { (say!("report-submit")) } }
            }
            @if kind == pb::ReportKind::Kpi {
                details.more open[comparing] {
                    summary { (say!("reports-compare")) }
                    div.filters {
                        (draft.date_input("compare_since", &say!("reports-compare-since")))
                        (draft.date_input("compare_until", &say!("reports-compare-until")))
                        (draft.text_input("lanes", &say!("reports-lanes"), 512, false))
                        (draft.text_input("compare_lanes", &say!("reports-compare-lanes"), 512, false))
                        (draft.text_input("compare_sensors", &say!("reports-compare-sensors"), 512, false))
                    }
                }
            }
        }
    }
}

#[cfg(test)]
fn sample_facts(id: &str) -> Option<pb::Detail> {
    Some(pb::Detail {
        id: id.to_owned(),
        arguments: Vec::new(),
    })
}

/// Builds a report with every kind of cell. `label` is the title of its first row.
#[cfg(test)]
fn sample_report(label: &str) -> pb::Report {
    use pb::report_cell::Content;
    let rate = Content::Measure(pb::ReportMeasure {
        value: 0.125,
        unit: pb::ReportUnit::Share.into(),
        low: Some(0.0419),
        high: Some(0.268),
        events: Some(5),
        total: Some(40),
    });
    let cell = |content| pb::ReportCell {
        content,
        text_facts: None,
    };
    let row = |id: &str, title: &str, cells: [Option<Content>; 2]| pb::ReportRow {
        id: id.to_owned(),
        title: title.to_owned(),
        cells: cells.map(cell).into(),
        ..Default::default()
    };
    let column = |id: &str, definition: &str| pb::ReportColumn {
        id: id.to_owned(),
        title: crate::formatting::capitalize(id),
        definition: definition.to_owned(),
        ..Default::default()
    };
    let too_few = Content::TooFew(pb::ReportTooFew { have: 3, need: 20 });
    pb::Report {
        title: "KPIs".to_owned(),
        since_ms: 0,
        until_ms: 86_400_000,
        notes: vec!["Exercises are left out.".to_owned()],
        sections: vec![pb::ReportSection {
            id: "origin".to_owned(),
            title: "By origin".to_owned(),
            title_facts: sample_facts("report-by-origin"),
            label: "Origin".to_owned(),
            columns: vec![column("examined", ""), column("finds", "Finds per examination.")],
            rows: vec![
                row("a", label, [Some(Content::Count(1240)), Some(rate)]),
                row("b", "B", [Some(Content::Suppressed(true)), Some(too_few)]),
                row("c", "C", [Some(Content::Text(label.to_owned())), None]),
            ],
            chart: Some(pb::ReportChart {
                time_series: false,
                columns: vec!["finds".to_owned()],
            }),
            ..Default::default()
        }],
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    #[test]
    fn request_and_download_links_use_the_form_filters() {
        let form = draft(&[("since", "2.1.1970"), ("lanes", "1, 2"), ("compare_lanes", "3")]);
        let Ok(parsed) = build_request(pb::ReportKind::Kpi, &form, 0) else {
            panic!("the form is valid");
        };
        assert_eq!((parsed.since_ms, parsed.until_ms), (Some(86_400_000), None));
        assert_eq!(parsed.lanes, ["1", "2"]);
        let links = download_links("kpi", &form).into_string();
        assert!(
            links.contains("/reports/kpi?since=2.1.1970&amp;lanes=1%2C%202&amp;compare_lanes=3&amp;format=csv"),
            "{links}"
        );
    }

    #[test]
    fn named_period_is_open_ended_and_appears_in_download_links() {
        let form = draft(&[("period", "today")]);
        let parsed = build_request(pb::ReportKind::Fairness, &form, 90_000_000).ok().unwrap();
        assert_eq!((parsed.since_ms, parsed.until_ms), (Some(86_400_000), None));
        let links = download_links("fairness", &form).into_string();
        assert!(links.contains("?period=today&amp;format=html"), "{links}");
    }

    #[test]
    fn rejects_unknown_format_and_forecast_of_zero_shifts() {
        assert!(download(&sample_report("A"), "kpi", "pdf").is_err());
        assert!(build_request(pb::ReportKind::Forecast, &draft(&[("shifts", "0")]), 0).is_err());
    }
}
