//! The layout and context shared by all pages: the current user, the top bar, banners and error pages.

mod banners;
pub(crate) mod claimed_name;
mod navigation;

use axum::extract::{FromRef, FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{DOCTYPE, Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

pub(crate) use self::banners::{alarm_description, kind_and_subject, lanes_link, priority_badge, remedy};
pub(crate) use self::navigation::{View, home_path};
use crate::Backend;
use crate::api_client::{ApiClient, is_outcome_unknown};
use crate::browser::{cookie, is_encrypted, set_cookie_header};
use crate::form::Fields;
use crate::formatting::{
    capitalize, day, format_number, person_name, time_element, time_of_day_with_seconds, zone_name,
};
use crate::language::{Language, language, phrase, safe_redirect_path, say, translate_code};

/// The style sheet of all pages.
pub(crate) const STYLE: &str = concat!(
    include_str!("../assets/console.css"),
    include_str!("../assets/case.css"),
    include_str!("../assets/desk.css"),
    include_str!("../assets/reports.css"),
    include_str!("../assets/today.css"),
    include_str!("../assets/outlook.css"),
    include_str!("../assets/viewer.css"),
    include_str!("../assets/station.css"),
    include_str!("../assets/gatehouse.css"),
);

const STATUS_METHOD: &str = "ClusterService/GetStatus";
/// The pages of a gate guard, who may not read the cluster status.
const GUARD_PATHS: [&str; 6] = ["/gate", "/gate/exit", "/live/gate", "/me", "/help", "/live/frame"];
/// Holds the address to open after logging in.
pub(crate) const RETURN_COOKIE: &str = "portcullis-return";
/// The page for lifting a recovery freeze.
pub(crate) const RECOVERY_PATH: &str = "/recovery";

/// Builds a substitute status for guards and for other agencies, such as the police, who may not call
/// `GetStatus`.
async fn agency_status(api: &ApiClient, observe_only_lanes: Vec<u32>) -> pb::GetStatusResponse {
    let recovery = api.recovery().get_recovery(pb::GetRecoveryRequest::default()).await;
    pb::GetStatusResponse {
        frozen: recovery.is_ok_and(|recovery| recovery.get_ref().frozen),
        observe_only_lanes,
        port_time_ms: jiff::Timestamp::now().as_millisecond().unsigned_abs(),
        port_speed_permille: 1000,
        ..pb::GetStatusResponse::default()
    }
}

/// The per-request page context: the user, their permissions and the cluster status. Renders the layout around a page's
/// content.
#[derive(Debug, Default)]
pub(crate) struct Frame {
    /// Empty if authentication is disabled.
    pub(crate) authenticated_name: String,
    /// The name that the user last entered. Empty if authentication is enabled.
    claimed_name: String,
    /// The user's roles.
    pub(crate) grants: Vec<pb::Grant>,
    /// Other names that count as this user for four-eyes approval.
    pub(crate) aliases: Vec<String>,
    /// `None` if the user has no local account.
    pub(crate) recovery_codes_left: Option<u32>,
    /// The API methods that the user may call.
    permitted_methods: Vec<String>,
    pub(crate) can_log_out: bool,
    /// Empty if none is set.
    pub(crate) office_name: String,
    pub(crate) receives_no_manifests: bool,
    pub(crate) status: pb::GetStatusResponse,
    alarms: Vec<pb::Alarm>,
    /// The request path.
    path: String,
    /// The raw query string. `parameters` holds its decoded form.
    query: String,
    parameters: Fields,
}

impl Frame {
    /// Loads the context from the node. The error is a login redirect or an error page.
    async fn load(api: &ApiClient, request: &Parts) -> Result<Self, Response> {
        let login = api.login().get_login(pb::GetLoginRequest {}).await;
        let login = login.map_err(|status| load_error_page(&status))?.into_inner();
        let is_auth_disabled = login.claimed;
        if login.name.is_empty() && !is_auth_disabled {
            return Err(Redirect::to("/login").into_response());
        }
        let may_call = |method: &str| login.methods.iter().any(|permitted| permitted == method);
        let is_guard_page = may_call("TerminalService/GetInstruction") && GUARD_PATHS.contains(&request.uri.path());
        let status = match (is_guard_page || may_call("TargetingService/ListHolds")) && !may_call(STATUS_METHOD) {
            true => agency_status(api, login.observe_only_lanes).await,
            false => {
                let status = api.cluster().get_status(pb::GetStatusRequest {}).await;
                status.map_err(|status| load_error_page(&status))?.into_inner()
            }
        };
        crate::language::set_time_zone(&login.time_zone);
        // Some roles may not list alarms.
        let mut alarms = Vec::new();
        if may_call("AlarmService/ListAlarms") {
            let listed = api.alarms().list_alarms(pb::ListAlarmsRequest::default()).await;
            alarms = listed.map(|listed| listed.into_inner().alarms).unwrap_or_default();
        }
        banners::sort_by_urgency(&mut alarms);
        // Only GET requests have a URI that can be linked back to.
        let uri = match request.method {
            Method::GET => request.uri.clone(),
            _ => Uri::default(),
        };
        let (authenticated_name, claimed_name) = match is_auth_disabled {
            true => (String::new(), claimed_name::name_from_cookie(&request.headers)),
            false => (login.name, String::new()),
        };
        Ok(Self {
            authenticated_name,
            claimed_name,
            grants: login.grants,
            aliases: login.same_person,
            recovery_codes_left: login.recovery_codes_left,
            permitted_methods: login.methods,
            office_name: login.office_name,
            receives_no_manifests: login.receives_no_manifests,
            can_log_out: login.ends_at_ms > 0,
            status,
            alarms,
            path: uri.path().to_owned(),
            query: uri.query().unwrap_or_default().to_owned(),
            parameters: Fields(Query::try_from_uri(&uri).map(|Query(pairs)| pairs).unwrap_or_default()),
        })
    }

    /// Creates a frame for a user who may call `methods`.
    #[cfg(test)]
    pub(crate) fn for_test(name: &str, methods: &[&str]) -> Self {
        Self {
            authenticated_name: name.to_owned(),
            permitted_methods: methods.iter().map(ToString::to_string).collect(),
            ..Self::default()
        }
    }

    /// Returns the user's authenticated or claimed name, or an empty string if it is not known yet.
    pub(crate) fn user_name(&self) -> &str {
        if self.authenticated_name.is_empty() {
            &self.claimed_name
        } else {
            &self.authenticated_name
        }
    }

    /// Returns whether the logged `principal` is the current user.
    pub(crate) fn is_current_user(&self, principal: &str) -> bool {
        // If a self-declared name looks like an authenticated one, the node logs it with the prefix `claimed/`.
        let claimed = principal
            .strip_prefix("claimed/")
            .filter(|_| self.authenticated_name.is_empty());
        !principal.is_empty() && (principal == self.user_name() || claimed == Some(self.user_name()))
    }

    /// Returns whether `principal` is an alias of the current user. If so, the user cannot give the second approval to
    /// an action taken under that name.
    pub(crate) fn is_same_person(&self, principal: &str) -> bool {
        self.aliases.iter().any(|name| name == principal)
    }

    /// Renders a notice if `principal` counts as the same person as the current user.
    pub(crate) fn same_person_notice(&self, principal: &str) -> Markup {
        html! { @if self.is_same_person(principal) { p.m { (say!("same-person", who = person_name(principal))) } } }
    }

    /// Renders the `officer` form field if authentication is disabled.
    pub(crate) fn name_field(&self) -> Markup {
        html! { @if self.authenticated_name.is_empty() { (claimed_name::field(&self.claimed_name)) } }
    }

    /// Returns a query parameter, or an empty string if it is absent.
    pub(crate) fn query_param(&self, name: &str) -> &str {
        self.parameters.get(name)
    }

    /// Returns the page's path and query. For a live update, returns those of the page being updated.
    fn current_url(&self) -> String {
        match self.query.as_str() {
            _ if self.path == "/live/frame" => "/".to_owned(),
            "" => self.path.trim_start_matches("/live").to_owned(),
            query => format!("{}?{query}", self.path.trim_start_matches("/live")),
        }
    }

    /// Returns whether the user may call this API method.
    pub(crate) fn may_call(&self, method: &str) -> bool {
        self.permitted_methods.iter().any(|permitted| permitted == method)
    }

    /// Returns whether the user has an officer role for `terminal`.
    pub(crate) fn is_officer_at(&self, terminal: &str) -> bool {
        let covers = |grant: &pb::Grant| {
            matches!(grant.role(), pb::Role::Officer | pb::Role::SeniorOfficer)
                && (grant.terminal.is_empty() || grant.terminal == terminal)
        };
        self.authenticated_name.is_empty() || self.grants.iter().any(covers)
    }

    /// Returns whether the user has a role that can place and lift this agency's holds.
    pub(crate) fn has_agency_role(&self, agency: pb::Agency) -> bool {
        let is_for_agency = |grant: &pb::Grant| match agency {
            pb::Agency::FoodSafety => grant.role() == pb::Role::FoodSafety,
            pb::Agency::Police => grant.role() == pb::Role::Police,
            pb::Agency::Customs | pb::Agency::Unspecified => {
                matches!(grant.role(), pb::Role::Officer | pb::Role::SeniorOfficer)
            }
        };
        self.authenticated_name.is_empty() || self.grants.iter().any(is_for_agency)
    }

    /// Returns whether the port's clock runs at a simulated speed.
    pub(crate) fn is_simulated(&self) -> bool {
        self.status.port_speed_permille != 1000
    }

    /// Returns whether the port has more than one lane. Every lane has a placement, even while it is closed.
    pub(crate) fn has_several_lanes(&self) -> bool {
        let placements = self.status.placements.iter();
        let keys = placements.filter_map(|placement| placement.key.as_ref()?.key.as_ref());
        keys.filter(|key| matches!(key, pb::actor_key::Key::Lane(_))).count() > 1
    }

    /// Returns whether the user has a customs role, and so may see why containers are stopped.
    pub(crate) fn has_customs_role(&self) -> bool {
        self.may_call("CaseworkService/GetCasework")
    }

    /// Returns the port's time in milliseconds.
    pub(crate) fn now(&self) -> u64 {
        self.status.port_time_ms
    }

    /// Returns the number of containers in any of `stages`.
    pub(crate) fn count_in_stages(&self, stages: &[pb::Stage]) -> u64 {
        let counts = self
            .status
            .stages
            .iter()
            .filter(|entry| stages.contains(&entry.stage()));
        counts.map(|entry| entry.count).sum()
    }

    /// Returns the number of cases in the officers' queue.
    pub(crate) fn awaiting_officer(&self) -> u64 {
        self.count_in_stages(&[pb::Stage::UnderReview, pb::Stage::Held])
            .saturating_sub(self.status.awaiting_analyst)
    }

    /// Renders `content` as a full page. `live_url` serves the fragments that are refreshed while the page is open.
    pub(crate) fn page(&self, view: View, title: &str, live_url: &str, content: &Markup) -> Response {
        let search_text = if view == View::Search {
            self.query_param("q")
        } else {
            ""
        };
        let user_name = match self.user_name() {
            "" => html! { (say!("set-name")) },
            name => html! { (person_name(name)) },
        };
        let log_out = html! {
            @if self.can_log_out { form method="post" action="/logout" { button.flat { (say!("log-out")) } } }
        };
        let user_links = html! { a href="/help" { (say!("help-title")) } a href="/me" { (user_name) } (log_out) };
        let content = html! {
            a.skip href="#main" { (say!("to-the-content")) }
            header.bar {
                a.brand href="/" aria-label="Portcullis" { (logo(18)) span.roomy { "Portcullis" } }
                (navigation::bar(self, view, &user_links))
                @if self.may_call("SearchService/SearchInspections") { (navigation::search_box(search_text)) }
                div.state {
                    (self.clock())
                    a.to-help href="/help" { (say!("help-title")) }
                    a.who href="/me" data-name=(self.authenticated_name) { (user_name) }
                    (log_out)
                }
            }
            (banners::connection_banners(self))
            (banners::status_banners(self))
            (banners::write_warning(self))
            (navigation::tabs(self, view))
            main id="main" { (content) }
            footer.foot {
                @if self.may_call(STATUS_METHOD) { span { (say!("answered-by", node = self.status.answering_node)) } }
                @if self.is_simulated() {
                    span.sim title=(say!("simulated-port-means")) { (say!("simulated-port")) }
                }
                button.link #pause aria-pressed="false" data-other=(say!("paused")) { (say!("pause")) }
                span.opt { (phrase!("press-for-keys", key = html! { kbd { "?" } })) }
                @if let Some(policy) = &self.status.active_policy { span { (say!("policy-is", name = &policy.name)) } }
                (navigation::unused_views(self))
                (language_switcher(&self.current_url()))
            }
            (shortcuts_dialog(view))
            (crate::assets::script("/live.js"))
            (crate::assets::script("/keys.js"))
        };
        html_document(title, live_url, &content).into_response()
    }

    /// Renders the fragments that are refreshed on every page: the clock, badges and banners.
    pub(crate) fn live_fragments(&self) -> Markup {
        html! { (self.clock()) (self.badge(View::Queue)) (self.badge(View::Alarms)) (banners::status_banners(self)) }
    }

    /// Renders the count shown after a view's name.
    fn badge(&self, view: View) -> Markup {
        let (id, count) = match view {
            // During a freeze, the status counts every released container as under review.
            View::Queue if self.status.frozen => ("queue-count", 0),
            View::Queue => ("queue-count", self.awaiting_officer()),
            View::Alarms => ("alarm-count", self.alarms.len() as u64),
            _ => return Markup::default(),
        };
        html! { b id=(id) { @if count > 0 { (format_number(count)) } } }
    }

    fn clock(&self) -> Markup {
        let now = self.now();
        html! {
            span.roomy #stamp data-old=(say!("page-is-old")) {
                span.date { (day(now)) " " } (time_element(now, &time_of_day_with_seconds(now))) " " (zone_name(now))
            }
        }
    }

    pub(crate) fn alarms(&self) -> &[pb::Alarm] {
        &self.alarms
    }

    /// Builds the context of a write request. `request_id` comes from the form, which makes resubmission idempotent.
    pub(crate) fn request_context(&self, request_id: &str, entered_name: &str) -> Option<pb::RequestContext> {
        let entered_name = claimed_name::to_principal(entered_name);
        let principal = match (self.authenticated_name.as_str(), entered_name.as_str()) {
            ("", "") if self.claimed_name.is_empty() => "console",
            ("", "") => &self.claimed_name,
            ("", entered) => {
                claimed_name::remember(entered);
                entered
            }
            (authenticated, _) => authenticated,
        };
        Some(pb::RequestContext {
            source: "console".to_owned(),
            request_id: request_id.to_owned(),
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
        let Ok(api) = ApiClient::from_request_parts(parts, state).await;
        Self::load(&api.without_retries(), parts).await
    }
}

/// Redirects to the page that asked for a login, if there is one.
pub(crate) fn return_after_login(extensions: &Extensions, headers: &HeaderMap) -> Option<Response> {
    let address = cookie(headers, RETURN_COOKIE)?;
    let deletion = set_cookie_header(RETURN_COOKIE, "", is_encrypted(extensions));
    Some(([deletion], Redirect::to(safe_redirect_path(address))).into_response())
}

/// Loads the part of a frame that the choice of a start page needs. [`Frame::load`] would refuse a guard, who may not
/// read the status.
pub(crate) async fn load_for_start_page(api: &ApiClient) -> Frame {
    let login = api.login().get_login(pb::GetLoginRequest {}).await;
    let login = login.map(tonic::Response::into_inner).unwrap_or_default();
    let mut frame = Frame {
        authenticated_name: if login.claimed { String::new() } else { login.name },
        permitted_methods: login.methods,
        ..Frame::default()
    };
    if frame.may_call(STATUS_METHOD) {
        let status = api.cluster().get_status(pb::GetStatusRequest {}).await;
        frame.status = status.map(tonic::Response::into_inner).unwrap_or_default();
    }
    frame
}

/// Serves the frame's live fragments, for pages without live content of their own.
pub(crate) async fn live(frame: Frame) -> Markup {
    frame.live_fragments()
}

/// Renders a hidden field with a random request id, the form's idempotency key.
pub(crate) fn request_id_field() -> Markup {
    let id = rand::random::<u128>();
    html! { input type="hidden" name="request" value=(format!("{id:032x}")); }
}

/// Formats a server message as a sentence, with a leading capital and a full stop.
pub(crate) fn format_sentence(text: &str) -> String {
    let end = if text.ends_with('.') { "" } else { "." };
    // Preserve the case of a person's name.
    match text.strip_prefix("person/") {
        Some(named) => format!("{named}{end}"),
        None => format!("{}{end}", capitalize(text)),
    }
}

/// Renders buttons that switch to the other languages.
pub(crate) fn language_switcher(back: &str) -> Markup {
    let others = Language::all().filter(|other| *other != language());
    html! {
        form.inline method="post" action="/language" {
            input type="hidden" name="back" value=(back);
            @for other in others { button.link name="language" value=(other.code()) lang=(other.code()) { (other.name()) } " " }
            @if let Some(note) = language().own_text("language-note") { span.m { (note) } }
        }
    }
}

/// Renders the dialog that lists the keyboard shortcuts.
fn shortcuts_dialog(view: View) -> Markup {
    let case_keys = vec![
        ("j k", say!("key-move")),
        ("Enter", say!("key-open")),
        ("c", say!("key-take")),
        ("n", say!("key-next")),
        ("r h s", say!("key-rule")),
        ("1–9", say!("reason-keys")),
    ];
    let reading_room_keys = vec![
        ("c s r", say!("key-verdict")),
        ("s 1–9", say!("key-adopt")),
        ("n", say!("key-remark")),
        ("j k", say!("key-comparable")),
    ];
    let mut keys = if view == View::Reading {
        reading_room_keys
    } else {
        case_keys
    };
    keys.extend([
        ("x", say!("key-image")),
        ("/", say!("seek")),
        ("g q", say!("key-go")),
        ("p", say!("key-pause")),
        ("?", say!("key-help")),
    ]);
    // The image viewer appends the shortcuts of its own buttons.
    let image_keys = [
        ("← → ↑ ↓", say!("key-pan")),
        ("1 9", say!("key-to-mark")),
        ("q", say!("contrast-preset")),
    ];
    let rows = |keys: &[(&str, String)]| html! { @for (keys, description) in keys { dt { @for key in keys.split(' ') { kbd { (key) } } } dd { (description) } } };
    html! {
        dialog #keys aria-label=(say!("keys")) {
            h2 { (say!("keys")) }
            div.lists { dl.kv { (rows(&keys)) } dl.kv #image-keys hidden { (rows(&image_keys)) } }
            div.row {
                button data-do="letters" data-other=(say!("letters-on")) { (say!("letters-off")) }
                button data-do="close" { (say!("close")) }
            }
        }
    }
}

/// Wraps `content` in an HTML document.
pub(crate) fn html_document(title: &str, live_url: &str, content: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang=(language().code()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Portcullis" }
                @if !live_url.is_empty() { meta name="live" content=(live_url); }
                link rel="icon" href=(crate::assets::asset_url("/icon.svg"));
                link rel="stylesheet" href=(crate::assets::asset_url("/console.css"));
            }
            body { (content) }
        }
    }
}

/// Renders a page without the top bar and footer.
pub(crate) fn bare_page(title: &str, content: &Markup) -> Markup {
    let content = html! {
        main id="main" {
            div.alone {
                (logo(34))
                (content)
            }
        }
    };
    html_document(title, "", &content)
}

fn logo(width: u32) -> Markup {
    html! {
        svg width=(width) height=(width) viewBox="0 0 18 18" aria-hidden="true" {
            path d="M3 1v13l1.5 3L6 14V1M7.5 1v13L9 17l1.5-3V1M12 1v13l1.5 3 1.5-3V1M1 4.5h16M1 9.5h16" fill="none" stroke="currentColor" stroke-width="1.3" {}
        }
    }
}

/// Renders the output of another program, such as a parser, which cannot be translated.
pub(crate) fn quoted(text: &str) -> Markup {
    html! { code lang="en" { (text) } }
}

/// Renders an API error as a user-facing message.
pub(crate) fn status_message(status: &Status) -> Markup {
    // Messages have the form "REASON (field): detail". Users need only the detail.
    let text = status.message();
    // The console's own messages have no reason, but may have a colon.
    let has_reason = |prefix: &str| {
        let reason = prefix.split(" (").next().unwrap_or_default();
        reason.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_')
    };
    let parts = text.split_once(": ").filter(|(prefix, _)| has_reason(prefix));
    let reason = parts.and_then(|(reason, _)| reason.split(' ').next());
    let translated = reason.and_then(|reason| translate_code("refusal", reason, ""));
    let message = parts.map_or(text, |(_, rest)| rest);
    if let Some(detail) = crate::detail::translate_refusal(status) {
        let (sentence, quote) = (format_sentence(&detail), crate::detail::refusal_quote(status));
        if let Some(quote) = quote
            && let Some((before, after)) = sentence.split_once(quote.as_str())
        {
            return html! { (before) (quoted(&quote)) (after) };
        }
        return html! { (sentence) @if crate::detail::is_summary(status) { " " (quoted(message)) } };
    }
    let detail = format_sentence(message);
    html! {
        @match translated { Some(translated) => { (translated) " " span.m.s lang="en" { (detail) } } None => (detail) }
    }
}

/// Returns the error page for a failed page load.
pub(crate) fn load_error_page(status: &Status) -> Response {
    let content = html! {
        h1 { (say!("not-now")) }
        p { (status_message(status)) }
        p.gap { a href="/" { (say!("try-again")) } }
    };
    // Avoid 503 for access errors: load balancers treat it as a node failure.
    let code = match status.code() {
        Code::PermissionDenied | Code::Unauthenticated => StatusCode::FORBIDDEN,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    (code, bare_page(&say!("not-now"), &content)).into_response()
}

/// Returns the error page for a refused or unconfirmed request, with a link to `back`.
pub(crate) fn refusal_page(status: &Status, back: &str) -> Response {
    let (code, title, explanation) = match status.code() {
        Code::NotFound => (StatusCode::NOT_FOUND, say!("not-found"), status_message(status)),
        _ if is_outcome_unknown(status) => {
            let explanation = html! { (say!("not-confirmed-means")) };
            (StatusCode::SERVICE_UNAVAILABLE, say!("not-confirmed"), explanation)
        }
        Code::InvalidArgument => (StatusCode::BAD_REQUEST, say!("not-done"), status_message(status)),
        _ => (StatusCode::CONFLICT, say!("not-done"), status_message(status)),
    };
    let content = html! {
        h1 { (title) }
        p { (explanation) }
        p.gap { a href=(back) { (say!("back")) } }
    };
    (code, bare_page(&title, &content)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[tokio::test]
    async fn unknown_outcome_is_reported_as_unconfirmed() {
        let page = refusal_page(&Status::unknown("OUTCOME_UNKNOWN: the leader is gone"), "/case/1");
        let page = axum::body::to_bytes(page.into_body(), usize::MAX).await.unwrap();
        let page = String::from_utf8_lossy(&page);
        assert!(page.contains("Not confirmed") && !page.contains("Not done"), "{page}");
    }

    #[test]
    fn status_message_omits_the_error_code() {
        let render = |text: &str| status_message(&Status::unavailable(text)).into_string();
        assert_eq!(
            render("UNKNOWN_LINK (link): the link was used before, or its time is over"),
            "The link was used before, or its time is over."
        );
        assert_eq!(render("nobody answers"), "Nobody answers.");
        assert_eq!(render("Nom incorrect : Ana"), "Nom incorrect : Ana.");
        let german = in_german(|| render("UNKNOWN_LINK (link): the link was used before"));
        assert!(
            german.starts_with("Dieser Link") && german.contains("The link was used before."),
            "{german}"
        );
    }
}
