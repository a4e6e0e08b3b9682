//! Filters the queue by view (own, awaiting approval or overdue), vessel and reason.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::controls::url_with_query;
use crate::frame::Frame;
use crate::gate::reason_name;
use crate::language::say;
use crate::words::number;

const MINE: &str = "mine";
const APPROVALS: &str = "approvals";
const OVERDUE: &str = "overdue";

/// The parameters `show`, `vessel` and `reason`.
pub(super) struct Filters {
    show: String,
    vessel: String,
    reason: String,
}

impl Filters {
    pub(super) fn from_frame(frame: &Frame) -> Result<Self, Status> {
        let [show, vessel, reason] = ["show", "vessel", "reason"].map(|name| frame.parameter(name).to_owned());
        let error = match show.as_str() {
            MINE | APPROVALS if !frame.is_customs() => say!("input-not-your-role"),
            _ if !reason.is_empty() && !frame.is_customs() => say!("input-not-your-role"),
            MINE if frame.officer().is_empty() => say!("queue-no-name"),
            "" | MINE | APPROVALS | OVERDUE => return Ok(Self { show, vessel, reason }),
            other => say!("lookup-unknown-value", field = "show", text = other),
        };
        Err(Status::invalid_argument(error))
    }

    pub(super) fn shows_approvals(&self) -> bool {
        self.show == APPROVALS
    }

    pub(super) fn request(&self, frame: &Frame) -> pb::ListCasesRequest {
        let officer_if = |wanted: bool| if wanted { frame.officer() } else { "" }.to_owned();
        pb::ListCasesRequest {
            reserved_by: officer_if(self.show == MINE),
            awaiting_approval: self.shows_approvals(),
            approver: officer_if(self.shows_approvals()),
            overdue: self.show == OVERDUE,
            call: self.vessel.clone(),
            reason: self.reason.clone(),
            ..Default::default()
        }
    }

    pub(super) fn address(&self, path: &str) -> String {
        self.url_for_view(path, &self.show)
    }

    fn url_for_view(&self, path: &str, show: &str) -> String {
        url_with_query(
            path,
            &[("show", show), ("vessel", &self.vessel), ("reason", &self.reason)],
        )
    }

    pub(super) fn views(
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
                frame.is_customs() && !frame.officer().is_empty(),
            ),
            (APPROVALS, say!("queue-approvals"), approvals, frame.is_customs()),
            (OVERDUE, say!("queue-overdue"), listed.late.into(), true),
        ];
        html! {
            nav.subviews #queue-views aria-label=(say!("lookup-filters")) {
                @for (show, name, count, _) in views.iter().filter(|(.., offered)| *offered) {
                    a href=(self.url_for_view("/queue", show)) aria-current=[(*show == self.show).then_some("page")] {
                        (name) @if *count > 0 { " " b.tag.warn { (number(*count)) } }
                    }
                }
            }
        }
    }

    pub(super) fn form(&self, listed: &pb::ListCasesResponse) -> Markup {
        let vessels = select(
            "vessel",
            &say!("queue-any-vessel"),
            &self.vessel,
            &listed.calls,
            str::to_owned,
        );
        let reasons = select(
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

/// Renders a dropdown of groups. The selected group stays listed after its last case is decided.
fn select(name: &str, any_label: &str, chosen: &str, groups: &[pb::CaseGroup], label: fn(&str) -> String) -> Markup {
    let emptied = !chosen.is_empty() && groups.iter().all(|one| one.name != chosen);
    let groups = groups.iter().map(|one| (one.name.as_str(), one.count));
    let groups = Vec::from_iter(groups.chain(emptied.then_some((chosen, 0))));
    html! {
        @if !groups.is_empty() {
            select name=(name) aria-label=(any_label) {
                option value="" { (any_label) }
                @for (value, count) in groups { option value=(value) selected[value == chosen] { (label(value)) " (" (number(count.into())) ")" } }
            }
        }
    }
}
