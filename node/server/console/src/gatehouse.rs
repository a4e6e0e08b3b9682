//! The gate page: a guard types a container number, sees go or stop, and records the exit.
//!
//! Every answer is sent hidden unless it is a stop. `gatehouse.js` shows it only while the cluster keeps confirming it,
//! and recording an exit checks again.

mod answer;
mod slip;

use axum::Router;
use axum::extract::{Form, Query};
use axum::http::{Extensions, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::terminal_service_client::TerminalServiceClient;
use tonic::{Code, Status};

use self::answer::{Answer, Signal, gate_url};
use crate::Backend;
use crate::api_client::{ApiClient, is_outcome_unknown, new_secret};
use crate::browser::{is_encrypted, set_cookie_header};
use crate::controls::{FormError, forbidden};
use crate::form::Fields;
use crate::formatting::{container_number, full_timestamp, person_name};
use crate::frame::{Frame, RETURN_COOKIE, View, html_document, language_switcher};
use crate::language::{phrase, say};

const EXIT_METHOD: &str = "TerminalService/ReportExit";
/// The name of the gate, by which the cluster knows that an exit is by road.
const ROAD_GATE: &str = "road";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/gate", get(page))
        .route("/live/gate", get(live))
        .route("/gate/exit", post(record_exit))
        .route("/case/{inspection}/slip", get(slip::page))
}

async fn page(
    api: ApiClient,
    frame: Result<Frame, Response>,
    extensions: Extensions,
    Query(query): Query<Vec<(String, String)>>,
) -> Result<Response, Response> {
    let query = Fields(query);
    let (number, visit) = (query.get("container"), query.get("visit"));
    let address = gate_url(number, visit);
    let frame = frame.map_err(|response| frame_error_page(response, &address, &extensions))?;
    if !frame.may_call("TerminalService/GetInstruction") {
        return Err(forbidden(&frame, View::Other, &say!("gatehouse-title")));
    } else if number.is_empty() {
        return Ok(layout(&frame, None));
    }
    let answer = Answer::load(&api, number, visit)
        .await
        .map_err(|status| error_page(&frame, status))?;
    let content = html! {
        @if answer.signal != Signal::Stop {
            noscript { (container_number(&answer.container)) p.notice { (phrase!("gatehouse-no-script", time = full_timestamp(frame.now()), answer = &answer.sentence)) } }
        }
        div #answer data-poll=(format!("/live{address}")) { (answer_fragment(&frame, &answer)) }
    };
    Ok(layout(&frame, Some(content)))
}

async fn live(api: ApiClient, frame: Frame) -> Result<Markup, StatusCode> {
    match Answer::load(&api, frame.query_param("container"), frame.query_param("visit")).await {
        Ok(answer) => Ok(answer_fragment(&frame, &answer)),
        Err(status) => Err(FormError::from(status).http_status()),
    }
}

/// The receipt is the response itself. If it had an address, a forged slip could link to it.
async fn record_exit(
    api: ApiClient,
    frame: Result<Frame, Response>,
    extensions: Extensions,
    Form(fields): Form<Vec<(String, String)>>,
) -> Result<Response, Response> {
    let fields = Fields(fields);
    let (number, visit) = (fields.get("container"), fields.get("visit"));
    let frame = frame.map_err(|response| frame_error_page(response, &gate_url(number, visit), &extensions))?;
    if !frame.may_call(EXIT_METHOD) {
        return Err(forbidden(&frame, View::Other, &say!("gatehouse-title")));
    }
    let answer = Answer::load(&api, number, visit)
        .await
        .map_err(|status| error_page(&frame, status))?;
    if answer.signal == Signal::Stop && fields.get("left").is_empty() {
        let content =
            html! { p.problem role="alert" { (say!("gatehouse-not-recorded")) } (answer_fragment(&frame, &answer)) };
        return Err((StatusCode::CONFLICT, layout(&frame, Some(content))).into_response());
    }
    // A new request id, because replaying the first response would give a second truck the same receipt.
    let context = frame
        .request_context(&new_secret(), "")
        .map(|context| pb::TerminalContext {
            source: context.source,
            request_id: context.request_id,
            principal: context.principal,
        });
    let request = pb::ReportExitRequest {
        context,
        equipment_id: answer.container.clone(),
        gate: ROAD_GATE.to_owned(),
        ..Default::default()
    };
    let exit = TerminalServiceClient::new(api).report_exit(request).await;
    let exit = exit.map_err(|status| error_page(&frame, status))?.into_inner();
    let content = match answer.objection_to(exit) {
        Some(objection) => stop_panel(&answer.container, &objection),
        None => {
            let text = html! { (answer.sentence) br; (full_timestamp(frame.now())) };
            panel("recorded", &say!("gatehouse-recorded"), &answer.container, &text)
        }
    };
    Ok(layout(&frame, Some(content)))
}

/// Makes a login return to `address`, and shows an outage as a stop.
fn frame_error_page(response: Response, address: &str, extensions: &Extensions) -> Response {
    const MAX_AGE_TEN_MINUTES: &str = "; Max-Age=600";
    let (name, cookie) = set_cookie_header(RETURN_COOKIE, address, is_encrypted(extensions));
    match response.status() {
        StatusCode::SEE_OTHER => ([(name, cookie + MAX_AGE_TEN_MINUTES)], response).into_response(),
        code @ StatusCode::SERVICE_UNAVAILABLE => {
            let content = stop_panel("", &say!("gatehouse-no-answer"));
            (code, layout(&Frame::default(), Some(content))).into_response()
        }
        _ => response,
    }
}

fn error_page(frame: &Frame, status: Status) -> Response {
    let sentence = match status.code() {
        Code::InvalidArgument => say!("gatehouse-no-number"),
        Code::PermissionDenied => say!("input-not-your-role"),
        _ if is_outcome_unknown(&status) => say!("gatehouse-outcome-unknown"),
        _ => say!("gatehouse-no-answer"),
    };
    (
        FormError::from(status).http_status(),
        layout(frame, Some(stop_panel("", &sentence))),
    )
        .into_response()
}

fn panel(signal: &str, heading: &str, container: &str, text: &Markup) -> Markup {
    html! { section data-signal=(signal) role="status" { h2 { (heading) } (container_number(container)) p { (text) } } }
}

fn stop_panel(container: &str, sentence: &str) -> Markup {
    panel("stop", &say!("gatehouse-stop"), container, &html! { (sentence) })
}

fn answer_fragment(frame: &Frame, answer: &Answer) -> Markup {
    let expiring_panel = |signal: &str, heading: String| {
        html! {
            div #confirmed hidden { (panel(signal, &heading, &answer.container, &html! { (answer.sentence) })) }
            div #unconfirmed { (panel("unconfirmed", &say!("gatehouse-wait"), &answer.container, &html! { (say!("gatehouse-unconfirmed")) })) }
        }
    };
    html! {
        @match answer.signal {
            Signal::Go => (expiring_panel("go", say!("gatehouse-go"))),
            Signal::Observing => (expiring_panel("observing", say!("gatehouse-observing"))),
            Signal::Stop => (stop_panel(&answer.container, &answer.sentence)),
        }
        @if let Some(window) = answer.call_up_window {
            p.notice #call-up-window { (say!("call-up-window")) " " b { (crate::call_up::window(window.from_ms, window.until_ms, frame.now())) } ". " (say!("call-up-may-move")) }
        }
        @if let Some(warning) = &answer.typo_warning { p.caution { (warning) } }
        @if frame.may_call(EXIT_METHOD) {
            form method="post" action="/gate/exit" {
                input type="hidden" name="container" value=(answer.container);
                input type="hidden" name="visit" value=(answer.visit);
                @if answer.signal == Signal::Stop {
                    details {
                        summary { (say!("gatehouse-left-anyway")) }
                        input type="hidden" name="left" value="yes";
                        button { (say!("gatehouse-report")) }
                    }
                } @else {
                    button.go { (say!("gatehouse-record")) }
                    p.m { (say!("gatehouse-record-first")) }
                }
            }
        }
    }
}

fn layout(frame: &Frame, result: Option<Markup>) -> Response {
    let guard_grants = frame.grants.iter().filter(|grant| grant.role() == pb::Role::Guard);
    let content = html! {
        main.gatehouse {
            h1 { (say!("gatehouse-title")) @for grant in guard_grants { " " (grant.terminal) } " " span.m { (frame.office_name) } }
            form role="search" method="get" action="/gate" {
                label {
                    span { (say!("gatehouse-number")) }
                    input name="container" autocomplete="off" autocapitalize="characters" autocorrect="off" spellcheck="false" enterkeyhint="search" autofocus[result.is_none()] required;
                }
                button { (say!("gatehouse-look-up")) }
            }
            @if let Some(result) = result { (result) }
            footer {
                a.who href="/me" { @if frame.user_name().is_empty() { (say!("you")) } @else { (person_name(frame.user_name())) } }
                (language_switcher("/gate"))
                @if frame.can_log_out { form method="post" action="/logout" { button.link { (say!("log-out")) } } }
            }
        }
        (crate::assets::script("/gatehouse.js"))
    };
    html_document(&say!("gatehouse-title"), "", &content).into_response()
}
