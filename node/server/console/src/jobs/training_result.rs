//! The result of a training job, in the table of jobs.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::formatting::hex;
use crate::frame::Frame;
use crate::input_format::ppm_as_percent;
use crate::language::say;

/// Formats a share as a percentage, rounded to one decimal.
fn rounded_percent(ppm: u32) -> String {
    ppm_as_percent(ppm.saturating_add(500) / 1000 * 1000)
}

/// Renders a trained policy's measured hold rate, with links to its report and rollout.
pub(super) fn render(frame: &Frame, job: &pb::Job) -> Markup {
    let Some(result) = &job.result else { return html! {} };
    let evaluation = result.evaluation.clone().unwrap_or_default();
    let compliant_count = evaluation.honest;
    let interval = evaluation.interval.unwrap_or_default();
    let [low, high] = [interval.low_ppm, interval.high_ppm].map(rounded_percent);
    html! {
        p { (say!("training-result", held = evaluation.held, total = compliant_count, low = low, high = high)) }
        p {
            @if frame.may_call("JobService/GetJobReport") {
                a href=(format!("/policies/training/{}/report", job.id)) { (say!("training-report")) }
            } @else { span.m { (say!("training-report-restricted")) } }
            // The query makes the browser load the page again, because the candidate is newer than the open page.
            " · " a href=(format!("/policies?job={}#policy-{}", job.id, hex(&result.policy_sha256))) { (say!("training-roll-out")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_is_shown_to_one_decimal() {
        assert_eq!([76_676, 400_012].map(rounded_percent), ["7.7 %", "40 %"]);
    }

    #[test]
    fn report_link_requires_permission() {
        let job = pb::Job {
            id: 7,
            result: Some(pb::TrainingResult::default()),
            ..Default::default()
        };
        let is_offered = |method: &str| {
            render(&Frame::for_test("ana", &[method]), &job)
                .into_string()
                .contains("/policies/training/7/report")
        };
        assert!(is_offered("JobService/GetJobReport") && !is_offered("JobService/RequestTraining"));
    }
}
