//! What all pages have in common: who looks, where the port stands, and what is wrong.

use axum::extract::{FromRef, FromRequestParts};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{DOCTYPE, Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use crate::Backend;
use crate::asking::{Asking, may_have_happened};
use crate::language::{Language, language, of_code, phrase, say};
use crate::words::{capital, chart_name, day, moment, number, person, seconds, span, zone_name};

/// The style sheet of all pages.
pub(crate) const STYLE: &str = concat!(
    include_str!("../assets/console.css"),
    include_str!("../assets/case.css"),
    include_str!("../assets/desk.css"),
);

/// The views that the bar leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum View {
    Lanes,
    Queue,
    Cluster,
    Policies,
    Log,
    /// Reached from elsewhere.
    Other,
}

/// What every page shows around its content.
#[derive(Debug)]
pub(crate) struct Frame {
    /// The proved name; empty where everybody may do everything.
    pub(crate) name: String,
    /// The roles of that name.
    pub(crate) grants: Vec<pb::Grant>,
    /// What it may call.
    methods: Vec<String>,
    can_leave: bool,
    pub(crate) status: pb::GetStatusResponse,
    alarms: Vec<pb::Alarm>,
    /// The page that was asked for.
    address: String,
}

impl Frame {
    /// Asks the node; a response where there is no page for whoever asks.
    async fn load(asking: &Asking, address: String) -> Result<Self, Response> {
        let about = asking.login().get_login(pb::GetLoginRequest {}).await;
        let about = about.map_err(|status| failed(&status))?.into_inner();
        if about.name.is_empty() && !about.claimed {
            return Err(Redirect::to("/login").into_response());
        }
        let status = asking.cluster().get_status(pb::GetStatusRequest {}).await;
        let status = status.map_err(|status| failed(&status))?.into_inner();
        crate::language::at(&status.time_zone);
        // A cluster of version 1 has none, and not everybody may see them.
        let alarms = asking.alarms().list_alarms(pb::ListAlarmsRequest::default()).await;
        Ok(Self {
            name: if about.claimed { String::new() } else { about.name },
            grants: about.grants,
            methods: about.methods,
            can_leave: about.ends_at_ms > 0,
            status,
            alarms: alarms.map(|alarms| alarms.into_inner().alarms).unwrap_or_default(),
            address,
        })
    }

    /// Whether to offer what this method of the contract does.
    pub(crate) fn may(&self, method: &str) -> bool {
        self.methods.iter().any(|one| one == method)
    }

    /// The port's clock.
    pub(crate) fn now(&self) -> u64 {
        self.status.port_time_ms
    }

    /// How many containers are at one of these stages.
    pub(crate) fn count(&self, stages: &[pb::Stage]) -> u64 {
        let counts = self.status.stages.iter().filter(|one| stages.contains(&one.stage()));
        counts.map(|one| one.count).sum()
    }

    /// A page. `live` is where its parts come from that change while it is open.
    pub(crate) fn page(&self, view: View, title: &str, live: &str, content: &Markup) -> Response {
        let waiting = self.count(&[pb::Stage::UnderReview, pb::Stage::Held]);
        let views = [
            (View::Lanes, "/lanes", say!("lanes"), String::new()),
            (View::Queue, "/queue", say!("queue"), number(waiting)),
            (View::Cluster, "/cluster", say!("cluster"), String::new()),
            (View::Policies, "/policies", say!("policies"), String::new()),
            (View::Log, "/log", say!("log"), String::new()),
        ];
        let content = html! {
            a.skip href="#main" { (say!("to-the-content")) }
            header.bar {
                a.brand href="/" { (gate(18)) "Portcullis" }
                nav aria-label=(say!("views")) {
                    @for (one, address, name, count) in &views {
                        a href=(address) aria-current=[(*one == view).then_some("page")] {
                            (name)
                            @if !count.is_empty() { b { (count) } }
                        }
                    }
                }
                div.state {
                    @if self.status.port_speed_permille != 1000 {
                        span.sim.opt title=(say!("simulated-port-means")) { (say!("simulated-port")) }
                    }
                    (self.stamp())
                    button.flat.opt #pause aria-pressed="false" title=(say!("pause-means")) data-other=(say!("paused")) { (say!("pause")) }
                    @if !self.name.is_empty() { a href="/me" { (person(&self.name)) } }
                    @if self.can_leave {
                        form method="post" action="/logout" { button.flat { (say!("log-out")) } }
                    }
                }
            }
            (self.trouble())
            main id="main" { (content) }
            footer.foot {
                span { (say!("answered-by", node = self.status.answering_node)) }
                span.opt { (phrase!("press-for-keys", key = html! { kbd { "?" } })) }
                @if let Some(policy) = &self.status.active_policy { span { (say!("policy-is", name = &policy.name)) } }
                (languages(&self.address))
            }
            (keys())
            script type="module" src="/live.js" {}
            script type="module" src="/keys.js" {}
        };
        page(title, live, &content).into_response()
    }

    /// What changes on every page.
    pub(crate) fn live(&self) -> Markup {
        html! { (self.stamp()) (self.trouble()) }
    }

    fn stamp(&self) -> Markup {
        let now = self.now();
        html! {
            span #stamp data-old=(say!("page-is-old")) {
                span.opt { (day(now)) " " } (moment(now, &seconds(now))) " " (zone_name(now))
            }
        }
    }

    /// What stops the port, and alarms that want an answer.
    fn trouble(&self) -> Markup {
        let silent = self.status.nodes.iter().filter(|node| !node.up).count();
        let answer = match self.may("AlarmService/AcknowledgeAlarm") {
            true => say!("answer"),
            false => say!("see"),
        };
        html! {
            div #trouble {
                @if !self.status.has_quorum || self.status.leader.is_none() {
                    div.banner.stop role="alert" {
                        b { (say!("nothing-is-released")) }
                        a href="/cluster" { (say!("see-which")) }
                    }
                } @else if silent > 0 {
                    div.banner role="alert" {
                        b { (say!("nodes-are-silent", count = silent)) }
                        " " (say!("others-carry-on"))
                        a href="/cluster" { (say!("see-which")) }
                    }
                }
                @if let Some(drill) = &self.status.drill {
                    div.banner.practice role="status" {
                        b { (say!("drill-under-way", name = &drill.name, who = person(&drill.by))) }
                        " " (say!("drill-means"))
                    }
                }
                @if !self.alarms.is_empty() {
                    section.alarms role="status" aria-label=(say!("alarms")) {
                        ul {
                            @for alarm in self.alarms.iter().filter(|alarm| alarm.acknowledged.is_none()).take(4) {
                                li {
                                    (priority(alarm))
                                    span { b { (happened(alarm)) } " " (remedy(alarm)) }
                                    span.m.nw { (say!("for-so-long", time = span(self.now().saturating_sub(alarm.raised_at_ms)))) }
                                    a.btn href=(format!("/alarms#{}", alarm.name)) { (answer) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }

    pub(crate) fn alarms(&self) -> &[pb::Alarm] {
        &self.alarms
    }

    /// Who asks for a change. `request` is what the form came with, so that sending it twice does it once.
    pub(crate) fn context(&self, request: &str, claimed: &str) -> Option<pb::RequestContext> {
        let principal = match (self.name.as_str(), claimed.trim()) {
            ("", "") => "console",
            ("", claimed) => claimed,
            (proved, _) => proved,
        };
        Some(pb::RequestContext {
            source: "console".to_owned(),
            request_id: request.to_owned(),
            principal: principal.to_owned(),
        })
    }
}

impl<S> FromRequestParts<S> for Frame
where
    Backend: FromRef<S>,
    S: Send + Sync,
{
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Response> {
        let Ok(asking) = Asking::from_request_parts(parts, state).await;
        // What a form has asked for cannot be opened again.
        let address = if parts.method == Method::GET {
            parts.uri.path()
        } else {
            "/"
        };
        Self::load(&asking.once(), address.to_owned()).await
    }
}

/// What makes a form's request one of its own.
pub(crate) fn request_field() -> Markup {
    let id = rand::random::<u128>();
    html! { input type="hidden" name="request" value=(format!("{id:032x}")); }
}

/// How urgent an alarm is, as shape, figure and colour.
pub(crate) fn priority(alarm: &pb::Alarm) -> Markup {
    let (class, number) = match alarm.name.split(':').next() {
        Some("exit") => ("pri p1", "1"),
        Some("drift") => ("pri p3", "3"),
        _ => ("pri p2", "2"),
    };
    html! { span class=(class) { (number) } }
}

/// What happened, as the alarm's name says it, else in the words of whoever raised it.
pub(crate) fn happened(alarm: &pb::Alarm) -> String {
    let (kind, about) = alarm.name.split_once(':').unwrap_or((&alarm.name, ""));
    let about = match kind {
        "drift" => &chart_name(about),
        _ => about,
    };
    of_code("alarm", kind, about).unwrap_or_else(|| sentence(&alarm.detail))
}

/// What to do about it.
pub(crate) fn remedy(alarm: &pb::Alarm) -> String {
    match alarm.name.split(':').next() {
        Some("exit") => say!("remedy-exit"),
        Some("drift") => say!("remedy-drift"),
        Some("node") => say!("remedy-node"),
        Some("clock") => say!("remedy-clock"),
        Some("disk") => say!("remedy-disk"),
        Some("lane") => say!("remedy-lane"),
        Some("alone") => say!("remedy-alone"),
        Some("lost") => say!("remedy-lost"),
        Some("archive") => say!("remedy-archive"),
        Some("security") => say!("remedy-security"),
        Some("list") => say!("remedy-list"),
        Some("draw") => say!("remedy-draw"),
        _ => String::new(),
    }
}

/// What the port's own programs say, as a sentence.
pub(crate) fn sentence(text: &str) -> String {
    let end = if text.ends_with('.') { "" } else { "." };
    // People write their names as they like.
    match text.strip_prefix("person/") {
        Some(named) => format!("{named}{end}"),
        None => format!("{}{end}", capital(text)),
    }
}

/// The languages that somebody may read in instead.
pub(crate) fn languages(back: &str) -> Markup {
    let others = Language::ALL.into_iter().filter(|one| *one != language());
    html! {
        form.inline method="post" action="/language" {
            input type="hidden" name="back" value=(back);
            @for one in others { button.link name="language" value=(one.code()) lang=(one.code()) { (one.name()) } }
        }
    }
}

/// What keys do, for whoever asks.
fn keys() -> Markup {
    let keys = [
        ("j k", say!("key-move")),
        ("Enter", say!("key-open")),
        ("c", say!("key-take")),
        ("r h s", say!("key-rule")),
        ("x", say!("key-image")),
        ("g l", say!("key-go")),
        ("p", say!("key-pause")),
        ("?", say!("key-help")),
    ];
    html! {
        dialog #keys aria-label=(say!("keys")) {
            h2 { (say!("keys")) }
            dl.kv { @for (keys, what) in &keys { dt { @for key in keys.split(' ') { kbd { (key) } } } dd { (what) } } }
            div.row {
                button data-do="letters" data-other=(say!("letters-on")) { (say!("letters-off")) }
                button data-do="close" { (say!("close")) }
            }
        }
    }
}

/// A page with a title.
fn page(title: &str, live: &str, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang=(language().code()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                title { (title) " · Portcullis" }
                @if !live.is_empty() { meta name="live" content=(live); }
                link rel="icon" href="/icon.svg";
                link rel="stylesheet" href="/console.css";
            }
            body { (content) }
        }
    }
}

/// A page with nothing around it.
pub(crate) fn alone(title: &str, content: &Markup) -> Markup {
    let content = html! {
        main id="main" {
            div.alone {
                (gate(34))
                (content)
            }
        }
    };
    page(title, "", &content)
}

fn gate(width: u32) -> Markup {
    html! {
        svg width=(width) height=(width) viewBox="0 0 18 18" aria-hidden="true" {
            path d="M3 1v13l1.5 3L6 14V1M7.5 1v13L9 17l1.5-3V1M12 1v13l1.5 3 1.5-3V1M1 4.5h16M1 9.5h16" fill="none" stroke="currentColor" stroke-width="1.3" {}
        }
    }
}

/// What the node said instead of an answer, for people.
pub(crate) fn said(status: &Status) -> Markup {
    // "REASON (field): what it is" has what people need behind the colon.
    let text = status.message();
    let named = text
        .split_once(": ")
        .filter(|(reason, _)| reason.starts_with(|first: char| first.is_ascii_uppercase()));
    let reason = named.and_then(|(reason, _)| reason.split(' ').next());
    let known = reason.and_then(|reason| of_code("refusal", reason, ""));
    let detail = sentence(named.map_or(text, |(_, rest)| rest));
    html! {
        @match known { Some(known) => { (known) " " span.m.s lang="en" { (detail) } } None => (detail) }
    }
}

/// A page that says why there is none.
pub(crate) fn failed(status: &Status) -> Response {
    let content = html! {
        h1 { (say!("not-now")) }
        p { (said(status)) }
        p.gap { a href="/" { (say!("try-again")) } }
    };
    // A load balancer takes a 503 for a node that has failed.
    let code = match status.code() {
        Code::PermissionDenied | Code::Unauthenticated => StatusCode::FORBIDDEN,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    (code, alone(&say!("not-now"), &content)).into_response()
}

/// A page that says why something was not done, and leads back.
pub(crate) fn refused(status: &Status, back: &str) -> Response {
    let (code, title, why) = match status.code() {
        Code::NotFound => (StatusCode::NOT_FOUND, say!("not-found"), said(status)),
        _ if may_have_happened(status) => {
            let why = html! { (say!("not-confirmed-means")) };
            (StatusCode::SERVICE_UNAVAILABLE, say!("not-confirmed"), why)
        }
        _ => (StatusCode::CONFLICT, say!("not-done"), said(status)),
    };
    let content = html! {
        h1 { (title) }
        p { (why) }
        p.gap { a href=(back) { (say!("back")) } }
    };
    (code, alone(&title, &content)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[tokio::test]
    async fn what_may_have_happened_is_not_said_to_be_undone() {
        let page = refused(&Status::unknown("OUTCOME_UNKNOWN: the leader is gone"), "/case/1");
        let page = axum::body::to_bytes(page.into_body(), usize::MAX).await.unwrap();
        let page = String::from_utf8_lossy(&page);
        assert!(page.contains("Not confirmed") && !page.contains("Not done"), "{page}");
    }

    #[test]
    fn people_read_a_sentence_and_no_code() {
        let told = |text: &str| said(&Status::unavailable(text)).into_string();
        assert_eq!(
            told("UNKNOWN_LINK (link): the link was used before, or its time is over"),
            "The link was used before, or its time is over."
        );
        assert_eq!(told("nobody answers"), "Nobody answers.");
        let there = in_german(|| told("UNKNOWN_LINK (link): the link was used before"));
        assert!(
            there.starts_with("Dieser Link") && there.contains("The link was used before."),
            "{there}"
        );
    }
}
