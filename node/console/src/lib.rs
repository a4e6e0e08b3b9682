//! What a node shows in a browser: a client of the contract and of nothing else. Whoever looks is asked for at each call, by the session
//! that their browser shows, so that a page can do no more than its reader may.
//!
//! | file | idea |
//! |---|---|
//! | `api_client` | API calls on behalf of the user, with retries |
//! | `browser` | what comes from a browser: cookies, and requests that another site has sent |
//! | `frame` | what all pages have in common |
//! | `assets`, `help` | versioned addresses of scripts and styles; the built-in help |
//! | `words` | how containers, times, chances and the port's own words are written |
//! | `login` | logging in and out |
//! | `account`, `people` | one's own local account; the administration of all of them |
//! | `language` | texts and times as whoever reads is used to them; `texts/` has a file for each language |
//! | `today`, `lanes`, `queue`, `case`, `cluster`, `policies`, `log`, `alarms` | one view each |
//! | `examinations`, `targeting`, `search`, `rollout`, `reports`, `vessels`, `bills`, `recovery` | one area each, with its own routes |
//! | `uploads`, `multipart` | uploading lists, scans, gate-outs and watch lists; forms with files |
//! | `jobs` | scanners and backups; training and second readings |
//! | `controls`, `typed` | forms that keep their input; dates and numbers as people type them |
//! | `reading_room`, `station` | the pages of image analysts, and the workstation that they share |
//! | `me` | who I am, and what I may do |
//! | `pilot` | a pilot's checklist, the results of the present process, and the switch to enforcement |
//! | `practice` | cases that are over, to practise on |
//! | `verdict`, `score_breakdown` | a case's headline in the reader's language, and its score breakdown |
//! | `changes` | what has happened to a case since its page was opened |
//! | `gate` | what is open before a case can be released |
//! | `declaration`, `notes`, `history`, `compare` | a case's goods, notes and radiation alarm, record of decisions, and similar cargo |
//! | `selection` | a case's channel, hold, examination result and parties |
//! | `visit` | a case's calls, bills, permit and collectors; permitting a move and closing the visit |
//! | `viewer`, `material` | the X-ray images with their marks; material colour from two energies |
//! | `evidence`, `charts`, `readings` | what the other detectors measured, and the raw readings |
//! | `report` | a case as one file, for `portcullis screen` and for evidence packs |
//! | `decision` | what an officer may decide, and signs |
//! | `handover` | taking, giving back and reassigning a case, and the next one |
//!
//! Everything but the reading room works without scripts. They add what a page cannot: it stays up to date, has keys, and an X-ray image gets contrast and
//! zoom. What changes while a page is open comes from `/live/...`, asked for once a second: a browser has few connections to one
//! address, and eight open pages must not wait for each other.

mod account;
mod air;
mod alarms;
mod api_client;
mod assets;
mod bills;
mod browser;
mod case;
mod catalogue;
mod changes;
mod charts;
mod cluster;
mod compare;
mod controls;
mod countries;
mod decision;
mod declaration;
mod documents;
mod evidence;
mod examinations;
mod form;
mod frame;
mod gate;
mod handover;
mod help;
mod history;
mod image_verdicts;
mod inspection;
mod jobs;
mod lanes;
mod language;
mod log;
mod login;
mod material;
mod me;
mod multipart;
mod notes;
mod people;
mod pilot;
mod policies;
mod practice;
mod queue;
mod reading_room;
mod readings;
mod recovery;
mod report;
mod reports;
mod rollout;
mod scans;
mod score_breakdown;
mod search;
mod selection;
mod station;
mod targeting;
mod today;
mod typed;
mod uploads;
mod verdict;
mod vessels;
mod viewer;
mod visit;
mod words;

use std::convert::Infallible;

use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::from_fn;
use axum::routing::{get, post};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::util::BoxCloneSyncService;

pub use decision::reason_contradiction;
pub use gate::closed_by;
pub use report::{CaseRecord, Report, standalone_page};
pub use reports::{csv_field, report_cell_text, report_csv, report_html, report_json};

/// The services of the contract, as a node has them.
pub type Backend = BoxCloneSyncService<Request<Body>, Response<Body>, Infallible>;

/// All pages.
pub fn pages(backend: Backend) -> Router {
    Router::new()
        .route("/", get(frame::home))
        .route("/live/frame", get(frame::live))
        .route("/today", get(today::page))
        .route("/live/today", get(today::live))
        .route("/lanes", get(lanes::page))
        .route("/lanes/{lane}/{what}", post(lanes::switch))
        .route("/live/lanes", get(lanes::live))
        .route("/queue", get(queue::page))
        .route("/live/queue", get(queue::live))
        .merge(case::routes())
        .route("/case/{inspection}/reserve", post(handover::reserve))
        .route("/case/{inspection}/reassign", post(handover::reassign))
        .route("/queue/next", post(handover::next))
        .route("/live/case/{inspection}", get(changes::live))
        .route("/practice", get(practice::draw))
        .route("/practice/{inspection}", get(practice::page).post(practice::answer))
        .route("/me", get(me::page).post(me::rename))
        .route("/help", get(help::page))
        .route("/language", post(language::choose))
        .route("/alarms", get(alarms::page).post(alarms::answer))
        .route("/alarms/instruction", post(alarms::instruct))
        .route("/policies", get(policies::page).post(policies::reset))
        .route("/policies/{digest}", get(policies::tried))
        .route("/cluster", get(cluster::page))
        .route("/cluster/{node}/{what}", post(cluster::change))
        .route("/live/cluster", get(cluster::live))
        .route("/log", get(log::page))
        .route("/log/{entry}", get(log::entry))
        .route("/log/{entry}/proof", get(log::proof))
        .route("/login", get(login::page).post(login::with_link))
        .merge(account::routes())
        .route("/people", get(people::page).post(people::change))
        .route("/login/provider", post(login::at_provider))
        .route("/login/done", get(login::from_provider))
        .route("/logout", post(login::out))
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
        .merge(rollout::routes())
        .merge(pilot::routes())
        .merge(reports::routes())
        .with_state(backend)
        .layer(from_fn(frame::claimed::store))
        .layer(from_fn(language::speak))
        .layer(from_fn(browser::check))
        .merge(assets::versioned(static_files()))
}

fn static_files() -> Router {
    let asset = |kind: &'static str, content: &'static str| {
        let headers = [(CONTENT_TYPE, kind)];
        get(move || async move { (headers, content) })
    };
    let script = |content| asset("text/javascript; charset=utf-8", content);
    let modules = viewer::images::SCRIPTS
        .iter()
        .fold(Router::new(), |all, &(address, source)| {
            all.route(address, script(source))
        });
    Router::new()
        .route("/console.css", asset("text/css; charset=utf-8", frame::STYLE))
        .route("/icon.svg", asset("image/svg+xml", include_str!("../assets/icon.svg")))
        .route("/live.js", script(include_str!("../assets/live.js")))
        .route("/keys.js", script(include_str!("../assets/keys.js")))
        .route("/xray.js", script("import './viewer/embedded.js';"))
        .merge(modules)
        .route("/changes.js", script(include_str!("../assets/changes.js")))
        .route("/case.js", script(include_str!("../assets/case.js")))
        .route("/today.js", script(include_str!("../assets/today.js")))
        .route("/photos.js", script(include_str!("../assets/photos.js")))
        .route("/proof.js", script(include_str!("../assets/proof.js")))
        .route("/decide.js", script(include_str!("../assets/decide.js")))
}
