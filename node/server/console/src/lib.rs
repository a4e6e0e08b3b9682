//! The web console that each node serves. It uses only the public API, and makes every call with the browser's session,
//! so a page can do no more than its user may.
//!
//! Start with `router` for the routes, then `frame` for the context and layout that all pages share.
//!
//! | module | purpose |
//! |---|---|
//! | `api_client` | API calls on behalf of the user, with retries |
//! | `browser` | cookies, and protection against cross-site requests |
//! | `frame` | the shared page context and layout |
//! | `assets`, `help` | versioned URLs of scripts and styles; the built-in help |
//! | `formatting` | container numbers, times, probabilities and domain terms as the user sees them |
//! | `login` | logging in and out |
//! | `account`, `people` | the user's local account; account administration |
//! | `first_steps` | a new administrator's start page |
//! | `language` | localization; the messages are in `texts/` |
//! | `training_report` | translates the worker's report for each reader |
//! | `today`, `queue`, `case`, `cluster`, `policies`, `log`, `alarms` | one view each |
//! | `lanes`, `examinations`, `targeting`, `search`, `reports`, `vessels`, `bills`, `recovery` | one area each, with its own routes |
//! | `uploads`, `multipart` | uploading lists, scans, gate-outs and watch lists; forms with files |
//! | `jobs` | scanners and backups; policy training; the share of images that a second analyst reads |
//! | `mail` | the settings for e-mail about urgent alarms |
//! | `controls`, `input_format` | forms that preserve their input; parsing of entered dates and numbers |
//! | `reading_room`, `station` | the pages of image analysts, and the workstation that they share |
//! | `me` | the user's identity and permissions |
//! | `pilot` | a pilot's checklist, the results of the port's existing process, and the switch to enforcement |
//! | `practice` | practice for officers on completed cases |
//! | `verdict`, `score_breakdown` | a case's localized headline, and its score breakdown |
//! | `call_up` | a waiting container's window, priority and deadline |
//! | `changes` | changes to a case since its page was opened |
//! | `gate` | a case's open release conditions |
//! | `gatehouse`, `qr_code` | the guard's page, and the slip that a driver shows there |
//! | `declaration`, `notes`, `history`, `compare` | a case's goods, notes and radiation alarm, record of decisions, and similar cargo |
//! | `selection` | a case's selected control (such as a scan), hold, examination result and parties |
//! | `visit` | a case's vessel calls, bills, permit and pickup parties; permitting a move and closing the visit |
//! | `viewer`, `material` | the X-ray images with their marks; colouring by material from dual-energy scans |
//! | `evidence`, `charts`, `readings` | the other detectors' measurements, and raw readings |
//! | `report` | a case as one file, for `portcullis screen` and for evidence packs |
//! | `decision` | the officer's decision form and its confirmation |
//! | `handover` | reserving, returning and reassigning cases; taking the next case |
//!
//! Everything except the reading room works without JavaScript. Scripts add live updates, keyboard shortcuts, and
//! contrast and zoom for X-ray images. Live updates poll `/live/...` once a second instead of holding a connection
//! open: browsers allow few connections per host, and eight open pages must not block each other.

mod account;
mod air;
mod alarms;
mod api_client;
mod assets;
mod bills;
mod browser;
mod call_up;
mod case;
mod catalogue;
mod changes;
mod charts;
mod checks;
mod cluster;
mod compare;
mod controls;
mod countries;
mod decision;
mod declaration;
mod detail;
mod documents;
mod evidence;
mod examinations;
mod first_steps;
mod form;
mod formatting;
mod frame;
mod gate;
mod gatehouse;
mod handover;
mod help;
mod history;
mod home;
mod image_verdicts;
mod input_format;
mod inspection;
mod jobs;
mod lanes;
mod language;
mod log;
mod login;
mod mail;
mod material;
mod me;
mod multipart;
mod notes;
mod originals;
mod people;
mod pilot;
mod policies;
mod practice;
mod qr_code;
mod queue;
mod reading_room;
mod readings;
mod recovery;
mod report;
mod reports;
mod scans;
mod score_breakdown;
mod search;
mod selection;
mod station;
mod targeting;
mod today;
mod training_report;
mod uploads;
mod verdict;
mod vessels;
mod viewer;
mod visit;

use std::convert::Infallible;

use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::from_fn;
use axum::routing::{get, post};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::util::BoxCloneSyncService;

pub use decision::reason_contradiction;
pub use detail::translate_detail;
pub use formatting::size_label;
pub use gate::resolvable_by;
pub use language::{check_languages, load_languages};
pub use report::{CaseRecord, ScreeningReport, standalone_page};
pub use reports::{csv_field, report_cell_text, report_csv, report_html, report_json};
pub use training_report::translatable_text;

/// The node's API services, which the console calls.
pub type Backend = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// Returns the router for all console pages and assets.
pub fn router(backend: Backend) -> Router {
    Router::new()
        .route("/", get(home::redirect))
        .route("/live/frame", get(frame::live))
        .route(first_steps::PAGE_PATH, get(first_steps::page))
        .route("/today", get(today::page))
        .route("/live/today", get(today::live))
        .merge(lanes::routes())
        .route("/queue", get(queue::page))
        .route("/live/queue", get(queue::live))
        .merge(case::routes())
        .merge(gatehouse::routes())
        .route("/case/{inspection}/reserve", post(handover::reserve))
        .route("/case/{inspection}/reassign", post(handover::reassign))
        .route("/queue/next", post(handover::take_next_case))
        .route("/live/case/{inspection}", get(changes::live_revision))
        .route("/practice", get(practice::redirect_to_random_case))
        .route(
            "/practice/{inspection}",
            get(practice::page).post(practice::submit_answer),
        )
        .route("/me", get(me::page).post(me::set_claimed_name))
        .route("/help", get(help::page))
        .route("/language", post(language::set_language))
        .route("/alarms", get(alarms::page).post(alarms::acknowledge_or_shelve))
        .route("/alarms/together", post(alarms::acknowledge_together))
        .route("/alarms/instruction", post(alarms::set_instruction))
        .route("/cluster", get(cluster::page))
        .route("/cluster/{node}/{what}", post(cluster::apply_node_action))
        .route("/live/cluster", get(cluster::live))
        .route("/log", get(log::page))
        .route("/log/{entry}", get(log::entry_page))
        .route("/log/{entry}/proof", get(log::download_proof))
        .route("/login", get(login::page).post(login::redeem_link))
        .merge(account::routes())
        .route("/people", get(people::page).post(people::submit))
        .route(mail::PAGE_PATH, get(mail::page).post(mail::submit))
        .route("/login/provider", post(login::redirect_to_provider))
        .route("/login/done", get(login::provider_callback))
        .route("/logout", post(login::logout))
        .merge(examinations::routes())
        .merge(targeting::routes())
        .merge(search::routes())
        .merge(vessels::routes())
        .merge(bills::routes())
        .merge(jobs::routes())
        .merge(visit::routes())
        .merge(scans::routes())
        .merge(uploads::routes())
        .merge(reading_room::routes())
        .merge(viewer::images::routes())
        .merge(recovery::routes())
        .merge(policies::routes())
        .merge(pilot::routes())
        .merge(reports::routes())
        .with_state(backend)
        .layer(from_fn(frame::claimed_name::cookie_middleware))
        .layer(from_fn(language::with_locale))
        .layer(from_fn(browser::security_middleware))
        .merge(assets::versioned(static_files()))
}

fn static_files() -> Router {
    let asset = |content_type: &'static str, content: &'static str| {
        let headers = [(CONTENT_TYPE, content_type)];
        get(move || async move { (headers, content) })
    };
    let script = |content| asset("text/javascript; charset=utf-8", content);
    let modules = viewer::images::SCRIPTS
        .iter()
        .fold(Router::new(), |router, &(address, source)| {
            router.route(address, script(source))
        });
    Router::new()
        .route("/console.css", asset("text/css; charset=utf-8", frame::STYLE))
        .route("/icon.svg", asset("image/svg+xml", include_str!("../assets/icon.svg")))
        .route("/live.js", script(include_str!("../assets/live.js")))
        .route("/keys.js", script(include_str!("../assets/keys.js")))
        .route("/xray.js", script("import './viewer/embedded.js';"))
        .merge(modules)
        .route("/changes.js", script(include_str!("../assets/changes.js")))
        .route("/columns.js", script(include_str!("../assets/columns.js")))
        .route("/case.js", script(include_str!("../assets/case.js")))
        .route("/gatehouse.js", script(include_str!("../assets/gatehouse.js")))
        .route("/today.js", script(include_str!("../assets/today.js")))
        .route("/photos.js", script(include_str!("../assets/photos.js")))
        .route("/proof.js", script(include_str!("../assets/proof.js")))
        .route("/decide.js", script(include_str!("../assets/decide.js")))
}
