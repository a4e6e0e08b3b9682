//! The user's own page: name, roles, account and decision statistics.

use axum::extract::Form;
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::formatting::{capitalize, format_duration, person_name, ruling_label};
use crate::frame::{Frame, View, claimed_name, refusal_page};
use crate::language::{phrase, safe_redirect_path, say};

pub(crate) async fn page(api: ApiClient, frame: Frame) -> Response {
    let stats = match frame.may_call("InspectionService/Adjudicate") && !frame.authenticated_name.is_empty() {
        true => {
            let request = pb::GetOwnFiguresRequest::default();
            api.inspections().get_own_figures(request).await.ok()
        }
        false => None,
    };
    let stats = stats.map(tonic::Response::into_inner);
    let content = html! {
        @if frame.authenticated_name.is_empty() {
            div.alone {
                h1 { (say!("who-takes-it")) }
                p.m { (say!("everybody-means")) }
                form.gap method="post" action="/me" {
                    input type="hidden" name="back" value=(frame.query_param("back"));
                    (frame.name_field())
                    button.go { (say!("go-on")) }
                }
            }
        } @else {
            h1 { (person_name(&frame.authenticated_name)) }
            section.rule {
                header { h2 { (say!("your-roles")) } }
                @if frame.grants.is_empty() {
                    p { (phrase!("no-roles", command = html! { code { "portcullis access grant" } })) }
                } @else {
                    table {
                        thead { tr { th { (say!("role")) } th { (say!("terminal")) } } }
                        tbody {
                            @for grant in &frame.grants {
                                tr { td { (role_label(grant.role())) } td { @if grant.terminal.is_empty() { (say!("all-terminals")) } @else { (grant.terminal) } } }
                            }
                        }
                    }
                }
            }
            @if let Some(left) = frame.recovery_codes_left { (crate::account::section(&frame.authenticated_name, left)) }
            @if let Some(stats) = &stats { (decision_stats(stats)) }
        }
    };
    frame.page(View::Other, &say!("you"), "", &content)
}

/// Sets the user's claimed name on a node without authentication.
pub(crate) async fn set_claimed_name(frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let fields = Fields(fields);
    if !frame.authenticated_name.is_empty() {
        return refusal_page(&tonic::Status::invalid_argument(say!("name-is-fixed")), "/me");
    }
    let name = claimed_name::to_principal(fields.get("officer"));
    if !claimed_name::is_valid_principal(&name) {
        return refusal_page(&tonic::Status::invalid_argument(say!("name-format")), "/me");
    }
    claimed_name::remember(&name);
    Redirect::to(safe_redirect_path(fields.get("back"))).into_response()
}

pub(crate) fn role_label(role: pb::Role) -> String {
    match role {
        pb::Role::Viewer => say!("role-viewer"),
        pb::Role::Officer => say!("role-officer"),
        pb::Role::SeniorOfficer => say!("role-senior-officer"),
        pb::Role::Operator => say!("role-operator"),
        pb::Role::System => say!("role-system"),
        pb::Role::Device => say!("role-device"),
        pb::Role::Auditor => say!("role-auditor"),
        pb::Role::Worker => say!("role-worker"),
        pb::Role::Analyst => say!("role-analyst"),
        pb::Role::Administrator => say!("role-administrator"),
        pb::Role::Monitor => say!("role-monitor"),
        pb::Role::Observer => say!("role-observer"),
        pb::Role::PrivacyOfficer => say!("role-privacy-officer"),
        pb::Role::FoodSafety => say!("role-food-safety"),
        pb::Role::Police => say!("role-police"),
        pb::Role::Guard => say!("role-guard"),
        pb::Role::Clerk => say!("role-clerk"),
        pb::Role::ImageAnalyst => say!("role-image-analyst"),
        pb::Role::Unspecified => String::new(),
    }
}

/// Renders the user's decision statistics, which only they can see.
fn decision_stats(stats: &pb::GetOwnFiguresResponse) -> Markup {
    let rows = [
        (capitalize(&ruling_label(pb::Ruling::Release)), stats.released),
        (capitalize(&ruling_label(pb::Ruling::Hold)), stats.held),
        (say!("seized-afterwards"), stats.found),
        (capitalize(&ruling_label(pb::Ruling::Seize)), stats.seized),
        (say!("another-decided-the-same"), stats.confirmed),
        (say!("exercises-judged"), stats.exercises),
        (say!("exercises-right"), stats.exercises_right),
    ];
    html! {
        section.rule {
            header { h2 { (say!("your-decisions")) } span.s.m { (say!("only-you-see-this", count = stats.containers)) } }
            table {
                tbody {
                    @for (name, value) in rows { tr { td { (name) } td.r { (value) } } }
                    @if let Some(median_ms) = stats.usual_ms {
                        tr { td { (say!("usual-time-to-decide")) } td.r { (format_duration(median_ms)) } }
                    }
                }
            }
        }
    }
}
