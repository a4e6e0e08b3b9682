//! The reading room, where analysts review X-ray images: the work page, an overview, disputes and practice.

mod dispute;
mod exercise;
mod overview;
mod work;

use axum::Router;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use tonic::Status;

use crate::Backend;
use crate::controls::FormError;
use crate::frame::{Frame, View};
use crate::language::say;

const START_DUTY_METHOD: &str = "ReadingRoomService/StartDuty";
const OVERVIEW_METHOD: &str = "ReadingRoomService/GetReadingRoom";
const ARBITRATE_METHOD: &str = "ReadingRoomService/ArbitrateImage";
const PRACTICE_METHOD: &str = "PracticeService/DrawPractice";

const WORK_PATH: &str = "/reading";
const OVERVIEW_PATH: &str = "/reading/room";
const PRACTICE_PATH: &str = "/reading/practice";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route(WORK_PATH, get(work::page))
        .route("/live/reading", get(work::live))
        .route("/reading/duty/start", post(work::start_duty))
        .route("/reading/duty/end", post(work::end_duty))
        .route("/reading/reviews/{review}", post(work::submit))
        .route(OVERVIEW_PATH, get(overview::page))
        .route("/live/reading/room", get(overview::live))
        .route(
            "/reading/disputes/{inspection}/{review}",
            get(dispute::page).post(dispute::settle),
        )
        .route(PRACTICE_PATH, get(exercise::redirect_to_random_exercise))
        .route(
            "/reading/practice/{exercise}",
            get(exercise::page).post(exercise::submit_answer),
        )
        .route("/reading/practice/{exercise}/image", get(exercise::image))
}

/// Renders a reading room page, with `status_line` next to the tabs.
fn room_page(frame: &Frame, active_tab: &str, live_url: &str, status_line: &Markup, content: &Markup) -> Response {
    let tabs = [
        (WORK_PATH, START_DUTY_METHOD, say!("room-read")),
        (OVERVIEW_PATH, OVERVIEW_METHOD, say!("room-overview")),
        (PRACTICE_PATH, PRACTICE_METHOD, say!("practice")),
    ];
    let content = html! {
        div.station {
            div.station-bar {
                nav aria-label=(say!("room-title")) {
                    @for (address, method, name) in &tabs {
                        @if frame.may_call(method) {
                            a href=(address) aria-current=[(*address == active_tab).then_some("page")] { (name) }
                        }
                    }
                }
                (status_line)
            }
            (content)
        }
    };
    frame.page(View::Reading, &say!("room-title"), live_url, &content)
}

/// Responds to a script's request with an HTML fragment or an error message.
fn fragment_response(result: Result<Markup, Status>) -> Response {
    match result.map_err(FormError::Node) {
        Ok(fragment) => fragment.into_response(),
        Err(problem) => (problem.http_status(), problem.render()).into_response(),
    }
}
