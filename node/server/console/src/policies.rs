//! The Policies page: candidates and their trial run, training, drift charts and the list of policies. A second page
//! compares a policy with the active one.

mod rollout;
mod settings;
mod training;

use axum::Router;
use axum::extract::{Form, Path, Query};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, forbidden};
use crate::form::Fields;
use crate::formatting::{
    chart_name, container_number, format_number, hex, person_name, source_display_name, tier_badge, time,
};
use crate::frame::{Frame, View, load_error_page, refusal_page, request_id_field, status_message};
use crate::language::say;
use crate::verdict::reason_sentence;

const PAGE_PATH: &str = "/policies";
/// The number of drift charts shown initially. The rest are in a collapsed section.
const VISIBLE_CHARTS: usize = 12;

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route(PAGE_PATH, get(page).post(reset_chart))
        .route("/policies/{digest}", get(comparison_page))
        .route(training::PAGE_PATH, get(page).post(training::submit))
        .route(training::LIVE_PATH, get(training::live))
        .route("/policies/training/{job}/report", get(training::report))
        .merge(rollout::routes())
        .merge(settings::routes())
}

/// Renders the links at the top of the Policies page.
fn setting_links(frame: &Frame) -> Markup {
    html! {
        @if frame.may_call("PolicyService/ActivatePolicy") {
            div.tags { @for setting in settings::Setting::ALL { a.btn href=(setting.path()) { (setting.title()) } } }
        }
    }
}

async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    let draft = FormDraft::new(query);
    show(&api, &frame, &draft, &draft).await
}

/// Renders the page with the input to its rollout forms and its training form.
async fn show(api: &ApiClient, frame: &Frame, rollout: &FormDraft, training: &FormDraft) -> Response {
    let title = say!("policies");
    if !frame.may_call("PolicyService/ListPolicies") {
        return forbidden(frame, View::Policies, &title);
    }
    let stored = match Box::pin(drift_and_policies(api, frame)).await {
        Ok(stored) => stored,
        Err(status) => return load_error_page(&status),
    };
    let (mut sections, mut live_url) = (Vec::new(), "");
    if frame.may_call("RolloutService/GetRollout") {
        let (rollout, training) = tokio::join!(
            Box::pin(rollout::section(api, frame, rollout)),
            Box::pin(training::section(api, frame, training))
        );
        if training.is_ok() {
            live_url = training::LIVE_PATH;
        }
        sections.extend([rollout, training]);
    }
    let content = html! {
        header.page-head { h1 { (title) } (setting_links(frame)) }
        @if let Some(error) = &rollout.error { (error.render()) }
        // These sections need a quorum. The rest of the page works without one.
        @for section in &sections {
            @match section {
                Ok(rendered) => { (rendered) }
                Err(status) => { p.caution { (status_message(status)) } }
            }
        }
        (stored)
    };
    frame.page(View::Policies, &title, live_url, &content)
}

async fn drift_and_policies(api: &ApiClient, frame: &Frame) -> Result<Markup, Status> {
    let policies = api
        .policies()
        .list_policies(pb::ListPoliciesRequest::default())
        .await?
        .into_inner()
        .policies;
    let charts = api
        .policies()
        .list_charts(pb::ListChartsRequest::default())
        .await?
        .into_inner();
    let mut sorted_charts = charts.charts.clone();
    // Charts with an alarm come first, then those closest to the alarm limit. Each chart holds two cumulative sums
    // (CUSUM), in micro-nats: the evidence that its value has risen, and the evidence that it has fallen.
    sorted_charts.sort_by_key(|chart| {
        (
            chart.alarm.is_none(),
            std::cmp::Reverse(chart.rises_micro_nats.max(chart.falls_micro_nats)),
        )
    });
    let (visible, collapsed) = sorted_charts.split_at(sorted_charts.len().min(VISIBLE_CHARTS));
    Ok(html! {
        section.rule #drift {
            header { h2 { (say!("drift")) } span.s.m { (say!("drift-means")) } }
            p { b { (drift_heading(&charts)) } }
            @if charts.charts.is_empty() { p.m { (say!("nothing-watched")) } } @else {
                (drift_table(frame, visible, charts.limit_micro_nats))
                @if !collapsed.is_empty() { details.gap { summary { (say!("and-more", count = collapsed.len())) } (drift_table(frame, collapsed, charts.limit_micro_nats)) } }
            }
        }
        section.rule {
            header { h2 { (say!("policies-stored")) } }
            div.wide {
                table.stack {
                    thead { tr { th { (say!("name")) } th { (say!("since")) } th { (say!("by")) } th { (say!("because")) } th.r { "SHA-256" } } }
                    tbody {
                        @for policy in &policies {
                            @let activation = policy.activation.clone().unwrap_or_default();
                            tr {
                                td {
                                    @if policy.active { b { (policy.name) } ", " (say!("active")) }
                                    @else if frame.may_call("PolicyService/TryPolicy") { a href=(format!("/policies/{}", hex(&policy.sha256))) title=(say!("what-it-would-change")) { (policy.name) } }
                                    @else { (policy.name) }
                                }
                                td data-label=(say!("since")) { @if activation.at_ms > 0 { a href=(format!("/log/{}", activation.entry)) { (time(activation.at_ms, frame.now())) } } }
                                td data-label=(say!("by")) { (person_name(&activation.principal)) }
                                td { (activation.reason) }
                                td.r { code { (hex(&policy.sha256[..policy.sha256.len().min(6)])) } }
                            }
                        }
                    }
                }
            }
        }
    })
}

fn drift_heading(drift: &pb::ListChartsResponse) -> String {
    match drift.charts.iter().filter(|chart| chart.alarm.is_some()).count() {
        0 if drift.limit_micro_nats == 0 => say!("drift-not-monitored"),
        0 if drift.charts.iter().all(|chart| chart.seen == 0) => say!("drift-not-measured"),
        alarms => say!("things-adrift", count = alarms),
    }
}

fn drift_table(frame: &Frame, charts: &[pb::DriftChart], limit: u32) -> Markup {
    html! {
        div.wide {
            table.list.stack.compact {
                thead { tr { th { (say!("what")) } th { (say!("lane")) } th.r { (say!("containers")) } th { (say!("how-far")) } th { (say!("looked-into")) } } }
                tbody { @for chart in charts { (drift_row(frame, chart, limit)) } }
            }
        }
    }
}

fn drift_row(frame: &Frame, chart: &pb::DriftChart, limit: u32) -> Markup {
    let cusum = chart.rises_micro_nats.max(chart.falls_micro_nats);
    let fraction_of_limit = (cusum as f64 / f64::from(limit.max(1))).min(1.0);
    let name = chart_name(&chart.chart);
    html! {
        tr {
            td { @if chart.modality() == pb::Modality::Unspecified { (name) } @else {
                (source_display_name(chart.modality(), &chart.sensor_kind)) " " span.m { (name) }
            } }
            td data-label=(say!("lane")) { @if let Some(lane) = chart.lane { (lane) } }
            td.r data-label=(say!("containers")) { (format_number(chart.seen)) }
            td {
                svg width="160" height="10" role="img" aria-label=(say!("way-to-an-alarm", percent = (fraction_of_limit * 100.0) as u64)) {
                    rect class="f0" width="160" height="10" {}
                    rect class=(if chart.alarm.is_some() { "fx" } else { "f1" }) width=(format!("{:.0}", fraction_of_limit * 160.0)) height="10" {}
                }
            }
            td {
                @if chart.alarm.is_some() && frame.may_call("PolicyService/ResetChart") {
                    form.answer method="post" action=(PAGE_PATH) {
                        (request_id_field())
                        input type="hidden" name="chart" value=(chart.chart);
                        input name="reason" aria-label=(say!("checked-and-found")) placeholder=(say!("what-was-found")) maxlength="512" required;
                        button { (say!("begin-anew")) }
                    }
                }
            }
        }
    }
}

/// Shows how a stored policy would have assessed recent containers, compared with the active policy.
async fn comparison_page(api: ApiClient, frame: Frame, Path(digest): Path<String>) -> Response {
    match compare_with_active(&api, &digest).await {
        Ok((name, comparison)) => frame.page(View::Policies, &name, "", &differences(&name, &comparison)),
        Err(status) => refusal_page(&status, PAGE_PATH),
    }
}

async fn compare_with_active(api: &ApiClient, digest: &str) -> Result<(String, pb::TryPolicyResponse), Status> {
    let mut policies = api.policies();
    let listed = policies
        .list_policies(pb::ListPoliciesRequest::default())
        .await?
        .into_inner();
    let found = listed.policies.into_iter().find(|stored| hex(&stored.sha256) == digest);
    let found = found.ok_or_else(|| Status::not_found(format!("no policy has the digest {digest}")))?;
    let request = pb::GetPolicyRequest {
        sha256: found.sha256,
        ..pb::GetPolicyRequest::default()
    };
    let policy = policies.get_policy(request).await?.into_inner().policy;
    let request = pb::TryPolicyRequest {
        policy,
        ..pb::TryPolicyRequest::default()
    };
    Ok((found.name, policies.try_policy(request).await?.into_inner()))
}

/// Renders the comparison. In each row, `active` is the active policy's recommendation. `tried` is that of the policy
/// called `name`, and `reason` is its reason.
fn differences(name: &str, comparison: &pb::TryPolicyResponse) -> Markup {
    let differing = comparison.counts.iter().filter(|item| item.active != item.tried);
    let differing: u32 = differing.map(|item| item.containers).sum();
    html! {
        h1 {
            @if comparison.containers == 0 { (say!("none-concluded")) } @else { (say!("others-with", count = differing, policy = name)) }
        }
        @if comparison.containers > 0 { p.m { (say!("judged-by-both", count = comparison.containers)) } }
        @if !comparison.counts.is_empty() {
            section.rule {
                table.list {
                    thead { tr { th { (say!("by-the-active")) } th { (say!("by")) " " (name) } th.r { (say!("containers")) } } }
                    tbody {
                        @for item in &comparison.counts { tr { td { (tier_badge(item.active())) } td { (tier_badge(item.tried())) } td.r { (format_number(item.containers.into())) } } }
                    }
                }
            }
        }
        @if !comparison.differences.is_empty() {
            section.rule {
                header { h2 { (say!("which-ones")) } span.s.m { (say!("last-ones-first")) } }
                div.wide {
                    table.list {
                        thead { tr { th { (say!("container")) } th { (say!("by-the-active")) } th { (say!("then")) } th { (say!("because")) } } }
                        tbody {
                            @for item in &comparison.differences {
                                tr data-row="" {
                                    td { a href=(format!("/case/{}", item.inspection)) { (container_number(&item.equipment_id)) } }
                                    td { (tier_badge(item.active())) } td { (tier_badge(item.tried())) }
                                    @let reason = item.reason.as_ref().map(|reason| reason_sentence(reason, None)).unwrap_or_default();
                                    td.why title=(reason) { (reason) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Resets a drift chart after its alarm has been investigated.
async fn reset_chart(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let fields = Fields(fields);
    let request = pb::ResetChartRequest {
        context: frame.request_context(fields.get("request"), ""),
        chart: fields.get("chart").to_owned(),
        reason: fields.get("reason").to_owned(),
    };
    match api.policies().reset_chart(request).await {
        Ok(_) => Redirect::to(PAGE_PATH).into_response(),
        Err(status) => refusal_page(&status, PAGE_PATH),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_no_drift_only_when_measured() {
        for (limit_micro_nats, seen, expected) in [
            (0, 0, "Drift is not monitored"),
            (9, 0, "Drift is not measured yet"),
            (9, 500, "No drift detected"),
        ] {
            let drift = pb::ListChartsResponse {
                charts: vec![pb::DriftChart {
                    seen,
                    ..Default::default()
                }],
                limit_micro_nats,
                read_point: None,
            };
            assert_eq!(drift_heading(&drift), expected);
        }
    }
}
