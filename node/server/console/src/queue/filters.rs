//! Filters the queue by view (own, awaiting approval or overdue), vessel and reason.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::controls::url_with_query;
use crate::formatting::format_number;
use crate::frame::Frame;
use crate::gate::reason_name;
use crate::language::say;

const MINE: &str = "mine";
const APPROVALS: &str = "approvals";
const OVERDUE: &str = "overdue";

/// The queue's filters, each taken from the query parameter of the same name.
pub(super) struct Filters {
    /// The selected tab: `MINE`, `APPROVALS`, `OVERDUE`, or empty for all cases.
    show: String,
    vessel: String,
    reason: String,
}

impl Filters {
    pub(super) fn from_frame(frame: &Frame) -> Result<Self, Status> {
        let [show, vessel, reason] = ["show", "vessel", "reason"].map(|name| frame.query_param(name).to_owned());
        let error = match show.as_str() {
            MINE | APPROVALS if !frame.has_customs_role() => say!("input-not-your-role"),
            _ if !reason.is_empty() && !frame.has_customs_role() => say!("input-not-your-role"),
            MINE if frame.user_name().is_empty() => say!("queue-no-name"),
            "" | MINE | APPROVALS | OVERDUE => return Ok(Self { show, vessel, reason }),
            other => say!("lookup-unknown-value", field = "show", text = other),
        };
        Err(Status::invalid_argument(error))
    }

    pub(super) fn shows_approvals(&self) -> bool {
        self.show == APPROVALS
    }

    pub(super) fn request(&self, frame: &Frame) -> pb::ListCasesRequest {
        let user_name_if = |wanted: bool| if wanted { frame.user_name() } else { "" }.to_owned();
        pb::ListCasesRequest {
            reserved_by: user_name_if(self.show == MINE),
            awaiting_approval: self.shows_approvals(),
            approver: user_name_if(self.shows_approvals()),
            overdue: self.show == OVERDUE,
            call: self.vessel.clone(),
            reason: self.reason.clone(),
            ..Default::default()
        }
    }

    pub(super) fn url_for(&self, path: &str) -> String {
        self.url_for_view(path, &self.show)
    }

    fn url_for_view(&self, path: &str, show: &str) -> String {
        url_with_query(
            path,
            &[("show", show), ("vessel", &self.vessel), ("reason", &self.reason)],
        )
    }

    pub(super) fn view_tabs(
        &self,
        frame: &Frame,
        listed: &pb::ListCasesResponse,
        requests: &[pb::PendingApproval],
    ) -> Markup {
        let approvals = u64::from(listed.awaiting_ruling) + requests.len() as u64;
        let views = [
            ("", say!("queue-all"), 0, true),
            (
                MINE,
                say!("queue-mine"),
                0,
                frame.has_customs_role() && !frame.user_name().is_empty(),
            ),
            (APPROVALS, say!("queue-approvals"), approvals, frame.has_customs_role()),
            (OVERDUE, say!("queue-overdue"), listed.late.into(), true),
        ];
        html! {
            nav.subviews #queue-views aria-label=(say!("lookup-filters")) {
                @for (show, name, count, _) in views.iter().filter(|(.., offered)| *offered) {
                    a href=(self.url_for_view("/queue", show)) aria-current=[(*show == self.show).then_some("page")] {
                        (name) @if *count > 0 { " " b.tag.warn { (format_number(*count)) } }
                    }
                }
            }
        }
    }

    pub(super) fn form(&self, listed: &pb::ListCasesResponse) -> Markup {
        let vessels = group_dropdown(
            "vessel",
            &say!("queue-any-vessel"),
            &self.vessel,
            &listed.calls,
            str::to_owned,
        );
        let reasons = group_dropdown(
            "reason",
            &say!("queue-any-reason"),
            &self.reason,
            &listed.reasons,
            reason_name,
        );
        html! {
            @if !(vessels.0.is_empty() && reasons.0.is_empty()) {
                form method="get" action="/queue" {
                    input type="hidden" name="show" value=(self.show);
                    (vessels) (reasons)
                    button { (say!("queue-filter")) }
                }
            }
        }
    }
}

/// Renders a dropdown with one option per group of cases, such as the cases of one vessel. The selected group stays
/// listed after its last case is decided.
fn group_dropdown(
    name: &str,
    any_label: &str,
    chosen: &str,
    groups: &[pb::CaseGroup],
    label: fn(&str) -> String,
) -> Markup {
    let chosen_is_unlisted = !chosen.is_empty() && groups.iter().all(|group| group.name != chosen);
    let groups = groups.iter().map(|group| (group.name.as_str(), group.count));
    let groups = Vec::from_iter(groups.chain(chosen_is_unlisted.then_some((chosen, 0))));
    html! {
        @if !groups.is_empty() {
            select name=(name) aria-label=(any_label) {
                option value="" { (any_label) }
                @for (value, count) in groups { option value=(value) selected[value == chosen] { (label(value)) " (" (format_number(count.into())) ")" } }
            }
        }
    }
}
