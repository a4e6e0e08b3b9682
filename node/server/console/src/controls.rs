//! Form helpers that preserve user input when a request is refused, and page fragments and URLs shared by the pages
//! with forms.

use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect, Response};
use jiff::civil::Date;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use crate::api_client::is_outcome_unknown;
use crate::form::Fields;
use crate::formatting::container_number;
use crate::frame::{Frame, View, quoted, request_id_field, status_message};
use crate::input_format;
use crate::language::say;

/// Read consistency for a page shown after a write, which must reflect that write on any node.
pub(crate) const READ_AFTER_WRITE: i32 = pb::Consistency::Lease as i32;

/// The path of the page for a vessel call (one stay of a ship in the port).
pub(crate) const VESSEL_CALL_PATH: &str = "/vessels/call";

pub(crate) const SCAN_WAIVERS_PATH: &str = "/targeting/waivers";

/// Maximum length of a reason recorded in the log, in bytes.
pub(crate) const MAX_REASON_BYTES: usize = 512;

/// The reason a form was rejected.
pub(crate) enum FormError {
    /// A field failed validation in the console.
    Input(String),
    /// A file cannot be read. `cause` is the parser's message.
    Unreadable { advice: String, cause: String },
    /// The node returned an error.
    Node(Status),
}

impl From<Status> for FormError {
    fn from(status: Status) -> Self {
        Self::Node(status)
    }
}

impl FormError {
    pub(crate) fn render(&self) -> Markup {
        html! {
            div.problem role="alert" {
                @match self {
                    Self::Input(message) => (message),
                    Self::Unreadable { advice, cause } => { (advice) " " (quoted(cause)) }
                    Self::Node(status) if is_outcome_unknown(status) => (say!("input-not-confirmed")),
                    Self::Node(status) => (status_message(status)),
                }
            }
        }
    }

    pub(crate) fn http_status(&self) -> StatusCode {
        match self {
            Self::Input(_) | Self::Unreadable { .. } => StatusCode::UNPROCESSABLE_ENTITY,
            Self::Node(status) => match status.code() {
                Code::InvalidArgument => StatusCode::UNPROCESSABLE_ENTITY,
                Code::PermissionDenied | Code::Unauthenticated => StatusCode::FORBIDDEN,
                Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
                _ if is_outcome_unknown(status) => StatusCode::SERVICE_UNAVAILABLE,
                _ => StatusCode::CONFLICT,
            },
        }
    }
}

/// The user's input to a form, and the error from submitting it, if any.
pub(crate) struct FormDraft {
    pub(crate) fields: Fields,
    pub(crate) error: Option<FormError>,
}

impl FormDraft {
    pub(crate) fn new(fields: Vec<(String, String)>) -> Self {
        Self {
            fields: Fields(fields),
            error: None,
        }
    }

    pub(crate) fn get(&self, name: &str) -> &str {
        self.fields.get(name)
    }

    /// Returns the value of a text area, with CRLF normalized to LF.
    pub(crate) fn get_multiline(&self, name: &str) -> String {
        self.get(name).replace("\r\n", "\n")
    }

    pub(crate) fn request_context(&self, frame: &Frame) -> Option<pb::RequestContext> {
        frame.request_context(self.get("request"), self.get("officer"))
    }

    /// Parses an optional field. `error_message` builds the message if `parse` rejects the value.
    pub(crate) fn parse_optional<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Option<T>,
        error_message: impl FnOnce() -> String,
    ) -> Result<Option<T>, FormError> {
        match self.get(name) {
            "" => Ok(None),
            text => parse(text).map(Some).ok_or_else(|| FormError::Input(error_message())),
        }
    }

    /// Parses two date fields as a period, from the start of the first day to the end of the last.
    pub(crate) fn parse_period(&self, first: &str, last: &str) -> Result<(Option<u64>, Option<u64>), FormError> {
        let parse_day = |name: &str| {
            self.parse_optional(name, input_format::parse_date, || {
                say!("input-no-date", text = self.get(name))
            })
        };
        period_bounds(parse_day(first)?, parse_day(last)?)
    }

    /// Renders the error, if any, and the hidden request ID. After a write with an unknown outcome the ID is reused, so
    /// that resubmitting is idempotent.
    pub(crate) fn error_and_request_id(&self) -> Markup {
        html! {
            @if let Some(problem) = &self.error { (problem.render()) }
            @match &self.error {
                Some(FormError::Node(status)) if is_outcome_unknown(status) => { input type="hidden" name="request" value=(self.get("request")); }
                _ => (request_id_field()),
            }
        }
    }

    pub(crate) fn text_input(&self, name: &str, label: &str, max_length: usize, required: bool) -> Markup {
        html! { label { span { (label) } input name=(name) value=(self.get(name)) maxlength=(max_length) required[required] autocomplete="off"; } }
    }

    pub(crate) fn text_area(&self, name: &str, label: &str, max_length: usize, required: bool) -> Markup {
        html! { label { span { (label) } textarea name=(name) maxlength=(max_length) required[required] { (self.get(name)) } } }
    }

    pub(crate) fn number_input(&self, name: &str, label: &str, step: &str) -> Markup {
        html! { label { span { (label) } input type="number" name=(name) value=(self.get(name)) min="0" step=(step); } }
    }

    /// Renders a date field. The value is converted to ISO format, the only one that browsers accept.
    pub(crate) fn date_input(&self, name: &str, label: &str) -> Markup {
        let value = input_format::parse_date(self.get(name)).map(|date| date.to_string());
        html! { label { span { (label) } input type="date" name=(name) value=[value]; } }
    }

    pub(crate) fn select(&self, name: &str, label: &str, options: &[(&str, String)]) -> Markup {
        html! {
            label {
                span { (label) }
                select name=(name) { @for (value, text) in options { option value=(value) selected[*value == self.get(name)] { (text) } } }
            }
        }
    }

    /// Returns whether the cluster was unavailable or the outcome is unknown. Loading the full page would then fail
    /// too, so callers show only the form.
    pub(crate) fn is_cluster_unavailable(&self) -> bool {
        matches!(&self.error, Some(FormError::Node(status)) if is_outcome_unknown(status) || status.code() == Code::Unavailable)
    }

    /// Sets the HTTP status of `page` from the form's error, if any.
    pub(crate) fn with_error_status(&self, mut page: Response) -> Response {
        if let Some(problem) = &self.error {
            *page.status_mut() = problem.http_status();
        }
        page
    }
}

/// Returns the period from the start of day `first` to the end of day `last`.
pub(crate) fn period_bounds(first: Option<Date>, last: Option<Date>) -> Result<(Option<u64>, Option<u64>), FormError> {
    if first.zip(last).is_some_and(|(first, last)| last < first) {
        return Err(FormError::Input(say!("input-period-reversed")));
    }
    Ok((
        first.map(input_format::start_of_day_ms),
        last.map(input_format::end_of_day_ms),
    ))
}

/// Renders a form that asks for a reason to record in the log. The `hidden` fields identify the target of the action.
pub(crate) fn reason_form(frame: &Frame, action: &str, hidden: &[(&str, String)], button: &str) -> Markup {
    reason_form_with_buttons(frame, action, hidden, &html! { button { (button) } })
}

/// Like `reason_form`, but with custom buttons.
pub(crate) fn reason_form_with_buttons(
    frame: &Frame,
    action: &str,
    hidden: &[(&str, String)],
    buttons: &Markup,
) -> Markup {
    html! {
        form.stacked method="post" action=(action) {
            (request_id_field())
            @for (name, value) in hidden { input type="hidden" name=(name) value=(value); }
            (frame.name_field())
            label { span { (say!("input-reason-for-the-log")) } input name="reason" maxlength=(MAX_REASON_BYTES) required autocomplete="off"; }
            div.row { (buttons) }
        }
    }
}

/// Renders the confirmation message shown after a redirect.
pub(crate) fn notice(text: Option<String>) -> Markup {
    html! { @if let Some(text) = text { p.notice role="status" { (text) } } }
}

/// Redirects to `page`, which then confirms the outcome. `#top` overrides the form's URL fragment, which the browser
/// would otherwise keep.
pub(crate) fn redirect_with_outcome(page: &str, outcome: &str) -> Response {
    Redirect::to(&format!("{page}?done={outcome}#top")).into_response()
}

/// Appends a `warning` query parameter to `outcome` if the write succeeded but the free text submitted with it was not
/// stored. Every page displays that warning.
pub(crate) fn outcome_with_warning(outcome: &str, applied: Option<portcullis_proto::v1::Applied>) -> String {
    match applied.filter(|applied| applied.warning.is_some()) {
        Some(applied) => format!("{outcome}&warning={}", applied.warning().as_str_name()),
        None => outcome.to_owned(),
    }
}

/// Renders a page with only a form, without calling the API.
pub(crate) fn form_page(frame: &Frame, view: View, title: &str, form: &Markup) -> Response {
    let content = html! { h1 { (title) } div.out.gap { (form) } };
    frame.page(view, title, "", &content)
}

/// Renders the 403 page for a role without access. It makes no API call, because a denied call counts as a security
/// event.
pub(crate) fn forbidden(frame: &Frame, view: View, title: &str) -> Response {
    let content = html! { h1 { (title) } p.gap { (say!("input-not-your-role")) } };
    (StatusCode::FORBIDDEN, frame.page(view, title, "", &content)).into_response()
}

/// Renders a container number, linked to its case if there is one.
pub(crate) fn case_link(equipment: &str, inspection: Option<u64>) -> Markup {
    html! {
        @match inspection {
            Some(number) => a.case-link href=(format!("/case/{number}")) { (container_number(equipment)) },
            None => (container_number(equipment)),
        }
    }
}

/// Builds a URL from a path and query parameters, omitting empty values.
pub(crate) fn url_with_query(path: &str, query: &[(&str, &str)]) -> String {
    let mut url = path.to_owned();
    for (index, (name, value)) in query.iter().filter(|(_, value)| !value.is_empty()).enumerate() {
        url += &format!("{}{name}=", if index == 0 { '?' } else { '&' });
        push_percent_encoded(&mut url, value);
    }
    url
}

pub(crate) fn push_percent_encoded(url: &mut String, value: &str) {
    for byte in value.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' => url.push(char::from(byte)),
            other => *url += &format!("%{other:02X}"),
        }
    }
}

/// Returns the URL of the page for a bill of lading.
pub(crate) fn bill_page_url(number: &str) -> String {
    let mut url = "/bills/".to_owned();
    push_percent_encoded(&mut url, number);
    url
}

pub(crate) fn bill_link(number: &str) -> Markup {
    html! { a href=(bill_page_url(number)) { (number) } }
}

/// Returns the search URL for all containers of a vessel call, including those that have left.
pub(crate) fn vessel_call_search_url(call: &pb::VesselCall) -> String {
    let vessel = if call.vessel_id.is_empty() {
        &call.vessel_name
    } else {
        &call.vessel_id
    };
    url_with_query("/search", &[("vessel", vessel), ("voyage", &call.voyage)])
}

#[cfg(test)]
pub(crate) fn draft(fields: &[(&str, &str)]) -> FormDraft {
    let fields = fields
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    FormDraft::new(fields.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_values_are_percent_encoded() {
        let query = [("name", "A&B \u{e9}#\r\n"), ("empty", ""), ("page", "2")];
        assert_eq!(
            url_with_query("/search", &query),
            "/search?name=A%26B%20%C3%A9%23%0D%0A&page=2"
        );
    }

    #[test]
    fn only_a_write_with_an_unknown_outcome_keeps_its_request_id() {
        let render = |status: Status| {
            let mut submitted = draft(&[("request", "first-id")]);
            submitted.error = Some(status.into());
            submitted.error_and_request_id().into_string()
        };
        assert!(render(Status::unknown("OUTCOME_UNKNOWN: no leader")).contains("first-id"));
        let refused = render(Status::invalid_argument("INVALID_ARGUMENT (reason): <too> long"));
        assert!(
            !refused.contains("first-id") && refused.contains("&lt;too&gt;"),
            "{refused}"
        );
    }
}
