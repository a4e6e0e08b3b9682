//! Forms that keep their input when a request is refused, and the parts that the pages with such forms share.

use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect, Response};
use jiff::civil::Date;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use crate::api_client::is_outcome_unknown;
use crate::form::Fields;
use crate::frame::{Frame, View, request_field, said};
use crate::language::say;
use crate::typed;
use crate::words::container;

/// The consistency of a page that follows a write: it must show that write on every node.
pub(crate) const FRESH: i32 = pb::Consistency::Lease as i32;

/// The page of one vessel call.
pub(crate) const CALL: &str = "/vessels/call";

/// The longest reason that enters the log, in bytes.
pub(crate) const REASON_MAX: usize = 512;

/// Why a form was not accepted.
pub(crate) enum Problem {
    /// The console could not read a field.
    Input(String),
    /// The node's response.
    Node(Status),
}

impl From<Status> for Problem {
    fn from(status: Status) -> Self {
        Self::Node(status)
    }
}

impl Problem {
    pub(crate) fn show(&self) -> Markup {
        html! {
            div.problem role="alert" {
                @match self {
                    Self::Input(why) => (why),
                    Self::Node(status) if is_outcome_unknown(status) => (say!("input-not-confirmed")),
                    Self::Node(status) => (said(status)),
                }
            }
        }
    }

    pub(crate) fn code(&self) -> StatusCode {
        match self {
            Self::Input(_) => StatusCode::UNPROCESSABLE_ENTITY,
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

/// What is entered in a form, and what is wrong with it.
pub(crate) struct Draft {
    pub(crate) fields: Fields,
    pub(crate) problem: Option<Problem>,
}

impl Draft {
    pub(crate) fn new(fields: Vec<(String, String)>) -> Self {
        Self {
            fields: Fields(fields),
            problem: None,
        }
    }

    pub(crate) fn get(&self, name: &str) -> &str {
        self.fields.get(name)
    }

    /// The value of a text area, with the line breaks of a text file.
    pub(crate) fn lines(&self, name: &str) -> String {
        self.get(name).replace("\r\n", "\n")
    }

    pub(crate) fn context(&self, frame: &Frame) -> Option<pb::RequestContext> {
        frame.context(self.get("request"), self.get("officer"))
    }

    /// An optional field, read by `parse`. `complaint` makes the message for a value that it refuses.
    pub(crate) fn read<T>(
        &self,
        name: &str,
        parse: impl FnOnce(&str) -> Option<T>,
        complaint: impl FnOnce() -> String,
    ) -> Result<Option<T>, Problem> {
        match self.get(name) {
            "" => Ok(None),
            text => parse(text).map(Some).ok_or_else(|| Problem::Input(complaint())),
        }
    }

    /// The period from the start of the day in one field to the end of the day in another.
    pub(crate) fn period(&self, first: &str, last: &str) -> Result<(Option<u64>, Option<u64>), Problem> {
        let day = |name: &str| self.read(name, typed::date, || say!("input-no-date", text = self.get(name)));
        period(day(first)?, day(last)?)
    }

    /// The problem and the request id. A write with an unknown outcome keeps its id, so that sending it again is idempotent.
    pub(crate) fn head(&self) -> Markup {
        html! {
            @if let Some(problem) = &self.problem { (problem.show()) }
            @match &self.problem {
                Some(Problem::Node(status)) if is_outcome_unknown(status) => { input type="hidden" name="request" value=(self.get("request")); }
                _ => (request_field()),
            }
        }
    }

    pub(crate) fn text(&self, name: &str, label: &str, longest: usize, required: bool) -> Markup {
        html! { label { span { (label) } input name=(name) value=(self.get(name)) maxlength=(longest) required[required] autocomplete="off"; } }
    }

    pub(crate) fn area(&self, name: &str, label: &str, longest: usize, required: bool) -> Markup {
        html! { label { span { (label) } textarea name=(name) maxlength=(longest) required[required] { (self.get(name)) } } }
    }

    pub(crate) fn number(&self, name: &str, label: &str, step: &str) -> Markup {
        html! { label { span { (label) } input type="number" name=(name) value=(self.get(name)) min="0" step=(step); } }
    }

    /// A date field. Browsers show only ISO dates in it.
    pub(crate) fn date(&self, name: &str, label: &str) -> Markup {
        let value = typed::date(self.get(name)).map(|date| date.to_string());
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

    /// Whether the cluster did not respond. The reads of a whole page would then fail too, so the form is shown by itself.
    pub(crate) fn is_interrupted(&self) -> bool {
        matches!(&self.problem, Some(Problem::Node(status)) if is_outcome_unknown(status) || status.code() == Code::Unavailable)
    }

    /// The page that shows this form, with the HTTP status of its problem.
    pub(crate) fn respond(&self, mut page: Response) -> Response {
        if let Some(problem) = &self.problem {
            *page.status_mut() = problem.code();
        }
        page
    }
}

/// From the start of the first day to the end of the last.
pub(crate) fn period(first: Option<Date>, last: Option<Date>) -> Result<(Option<u64>, Option<u64>), Problem> {
    if first.zip(last).is_some_and(|(first, last)| last < first) {
        return Err(Problem::Input(say!("input-period-reversed")));
    }
    Ok((first.map(typed::start_of), last.map(typed::end_of)))
}

/// A form whose only input is a reason for the log. `hidden` says what it is about.
pub(crate) fn reason_form(frame: &Frame, action: &str, hidden: &[(&str, String)], button: &str) -> Markup {
    reason_form_with(frame, action, hidden, &html! { button { (button) } })
}

/// The same with any buttons.
pub(crate) fn reason_form_with(frame: &Frame, action: &str, hidden: &[(&str, String)], buttons: &Markup) -> Markup {
    html! {
        form.stacked method="post" action=(action) {
            (request_field())
            @for (name, value) in hidden { input type="hidden" name=(name) value=(value); }
            (frame.name_field())
            label { span { (say!("input-reason-for-the-log")) } input name="reason" maxlength=(REASON_MAX) required autocomplete="off"; }
            div.row { (buttons) }
        }
    }
}

/// The confirmation after a redirect.
pub(crate) fn notice(text: Option<String>) -> Markup {
    html! { @if let Some(text) = text { p.notice role="status" { (text) } } }
}

/// Redirects to a page that confirms what was done. The fragment replaces that of the form, which a browser would keep.
pub(crate) fn done(page: &str, what: &str) -> Response {
    Redirect::to(&format!("{page}?done={what}#top")).into_response()
}

/// The outcome of a write for the address of the next page, with the warning that every page shows if the write went without its text.
pub(crate) fn warned(outcome: &str, applied: Option<portcullis_proto::v1::Applied>) -> String {
    match applied.filter(|applied| applied.warning.is_some()) {
        Some(applied) => format!("{outcome}&warning={}", applied.warning().as_str_name()),
        None => outcome.to_owned(),
    }
}

/// A page with only a form, which needs no call.
pub(crate) fn form_page(frame: &Frame, view: View, title: &str, form: &Markup) -> Response {
    let content = html! { h1 { (title) } div.out.gap { (form) } };
    frame.page(view, title, "", &content)
}

/// The page for a role without access. It makes no call, since a denied one counts as a security event.
pub(crate) fn forbidden(frame: &Frame, view: View, title: &str) -> Response {
    let content = html! { h1 { (title) } p.gap { (say!("input-not-your-role")) } };
    (StatusCode::FORBIDDEN, frame.page(view, title, "", &content)).into_response()
}

/// A container number that links to its case, if it has one.
pub(crate) fn case_link(equipment: &str, inspection: Option<u64>) -> Markup {
    html! {
        @match inspection {
            Some(number) => a.case-link href=(format!("/case/{number}")) { (container(equipment)) },
            None => (container(equipment)),
        }
    }
}

/// A path with a query. Empty values are left out.
pub(crate) fn address(path: &str, query: &[(&str, &str)]) -> String {
    let mut address = path.to_owned();
    for (at, (name, value)) in query.iter().filter(|(_, value)| !value.is_empty()).enumerate() {
        address += &format!("{}{name}=", if at == 0 { '?' } else { '&' });
        push_encoded(&mut address, value);
    }
    address
}

pub(crate) fn push_encoded(address: &mut String, value: &str) {
    for byte in value.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' => address.push(char::from(byte)),
            other => *address += &format!("%{other:02X}"),
        }
    }
}

/// The page of a bill of lading.
pub(crate) fn bill_address(number: &str) -> String {
    let mut address = "/bills/".to_owned();
    push_encoded(&mut address, number);
    address
}

pub(crate) fn bill_link(number: &str) -> Markup {
    html! { a href=(bill_address(number)) { (number) } }
}

/// The search for all containers of a call, including those that have left.
pub(crate) fn call_search(call: &pb::VesselCall) -> String {
    let vessel = if call.vessel_id.is_empty() {
        &call.vessel_name
    } else {
        &call.vessel_id
    };
    address("/search", &[("vessel", vessel), ("voyage", &call.voyage)])
}

#[cfg(test)]
pub(crate) fn draft(fields: &[(&str, &str)]) -> Draft {
    let fields = fields
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Draft::new(fields.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_stays_in_its_place_in_an_address() {
        let query = [("name", "A&B \u{e9}#\r\n"), ("empty", ""), ("page", "2")];
        assert_eq!(
            address("/search", &query),
            "/search?name=A%26B%20%C3%A9%23%0D%0A&page=2"
        );
    }

    #[test]
    fn only_a_write_with_an_unknown_outcome_keeps_its_request_id() {
        let head = |status: Status| {
            let mut sent = draft(&[("request", "first-id")]);
            sent.problem = Some(status.into());
            sent.head().into_string()
        };
        assert!(head(Status::unknown("OUTCOME_UNKNOWN: no leader")).contains("first-id"));
        let refused = head(Status::invalid_argument("INVALID_ARGUMENT (reason): <too> long"));
        assert!(
            !refused.contains("first-id") && refused.contains("&lt;too&gt;"),
            "{refused}"
        );
    }
}
