//! Turns a container's instruction into go or stop. It uses only the terminal service, which returns no reasons.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::container_instruction::{Action, CallUpWindow, WayOut};
use portcullis_proto::v1::terminal_service_client::TerminalServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::url_with_query;
use crate::input_format::has_valid_check_digit;
use crate::language::say;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Signal {
    Go,
    Stop,
    /// The office's existing procedure decides.
    Observing,
}

pub(super) struct Answer {
    pub(super) container: String,
    /// The inspection number, or 0 for an unknown container.
    pub(super) visit: u64,
    pub(super) signal: Signal,
    pub(super) sentence: String,
    pub(super) typo_warning: Option<String>,
    /// When the container can expect to be called up for its scan.
    pub(super) call_up_window: Option<CallUpWindow>,
}

pub(super) fn gate_url(container: &str, visit: &str) -> String {
    url_with_query("/gate", &[("container", container), ("visit", visit)])
}

impl Answer {
    /// Unless `visit` is empty, the answer for any other visit of the container is a stop.
    pub(super) async fn load(api: &ApiClient, container: &str, visit: &str) -> Result<Self, Status> {
        let request = pb::GetInstructionRequest {
            equipment_id: container.to_owned(),
        };
        let response = TerminalServiceClient::new(api.clone()).get_instruction(request).await?;
        Ok(Self::new(response.into_inner(), visit))
    }

    fn new(response: pb::GetInstructionResponse, visit: &str) -> Self {
        use Signal::{Go, Observing, Stop};
        let mut instruction = response.instruction.unwrap_or_default();
        // Without its old slip, a container that has come back is like any unlisted one.
        if instruction.action() == Action::VisitEnded && response.observe_only && matches!(visit, "" | "0") {
            (instruction.action, instruction.inspection) = (Action::UnknownContainer.into(), 0);
        }
        let is_other_visit = !visit.is_empty() && visit != instruction.inspection.to_string();
        let typo_warning = match has_valid_check_digit(&instruction.equipment_id) {
            Some(is_valid) => (!is_valid).then(|| say!("gatehouse-check-digit")),
            None => (instruction.inspection == 0).then(|| say!("gatehouse-no-number")),
        };
        let destination = &instruction.permitted_move_to;
        let (signal, sentence) = match (instruction.action(), instruction.lane.map(|lane| lane.to_string())) {
            (Action::VisitEnded, _) => (Stop, say!("gatehouse-ended")),
            (Action::UnknownContainer, _) if response.observe_only && typo_warning.is_none() && !is_other_visit => {
                (Observing, say!("gatehouse-own-procedure-unlisted"))
            }
            (Action::UnknownContainer, _) => (Stop, say!("gatehouse-unknown")),
            _ if is_other_visit => (Stop, say!("gatehouse-other-visit")),
            (action, _) if response.truck_must_wait && (action == Action::Leave || !destination.is_empty()) => {
                (Stop, say!("gatehouse-other-container"))
            }
            _ if !destination.is_empty() => (Go, say!("gatehouse-move", destination = destination)),
            (Action::GoToLane | Action::ScanAgain, _) if response.observe_only => {
                (Observing, say!("gatehouse-own-procedure-scan"))
            }
            (action, _) if action == Action::OwnProcedure || response.observe_only => {
                (Observing, say!("gatehouse-own-procedure"))
            }
            (Action::Leave, _) if instruction.way_out() == WayOut::Sea => (Stop, say!("gatehouse-only-by-sea")),
            (Action::Leave, _) => (Go, say!("gatehouse-released")),
            (Action::GoToLane | Action::ScanAgain, Some(lane)) => (Stop, say!("gatehouse-to-lane", lane = lane)),
            (Action::GoToLane | Action::ScanAgain, None) => (Stop, say!("gatehouse-to-scanner")),
            (Action::GoToExamination, _) => (Stop, say!("gatehouse-to-examination")),
            _ => (Stop, say!("gatehouse-not-released")),
        };
        Self {
            container: instruction.equipment_id,
            visit: instruction.inspection,
            signal,
            sentence,
            typo_warning,
            call_up_window: instruction.call_up_window.filter(|_| !is_other_visit),
        }
    }

    /// Returns why the barrier must stay closed although the exit was reported. A hold or another gate's report can
    /// arrive between this answer and the report.
    pub(super) fn objection_to(&self, exit: pb::ReportExitResponse) -> Option<String> {
        let was_allowed = exit.was_free || exit.moving || exit.observe_only;
        match exit.repeated {
            true => Some(say!("gatehouse-repeated")),
            false => (self.signal == Signal::Stop || !was_allowed).then(|| say!("gatehouse-reported")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NUMBER: &str = "MSKU1234565";

    fn response(number: &str, action: i32, observe_only: bool) -> pb::GetInstructionResponse {
        let instruction = pb::ContainerInstruction {
            equipment_id: number.to_owned(),
            action,
            inspection: if action == Action::UnknownContainer as i32 {
                0
            } else {
                7
            },
            ..Default::default()
        };
        pb::GetInstructionResponse {
            instruction: Some(instruction),
            observe_only,
            ..Default::default()
        }
    }

    #[test]
    fn only_a_release_of_the_slips_visit_is_a_go() {
        // Includes actions of future versions.
        for action in 0..20 {
            let signal = |visit| Answer::new(response(NUMBER, action, false), visit).signal;
            assert_eq!(signal("") == Signal::Go, action == Action::Leave as i32);
            assert_eq!(signal("") == Signal::Observing, action == Action::OwnProcedure as i32);
            assert_eq!(
                [signal("7"), signal("6"), signal("x")],
                [signal(""), Signal::Stop, Signal::Stop]
            );
        }
    }

    #[test]
    fn while_observing_a_returning_container_is_unlisted_and_its_old_slip_is_a_stop() {
        let answer = |visit| Answer::new(response(NUMBER, Action::VisitEnded.into(), true), visit);
        assert_eq!(
            ["", "0", "7"].map(|visit| answer(visit).signal),
            [Signal::Observing, Signal::Observing, Signal::Stop]
        );
        assert_eq!(answer("").visit, 0);
    }

    #[test]
    fn a_release_is_a_stop_if_it_is_for_the_sea_or_the_truck_has_a_stopped_container() {
        let mut by_sea = response(NUMBER, Action::Leave.into(), false);
        by_sea.instruction.as_mut().unwrap().set_way_out(WayOut::Sea);
        let shared_truck = pb::GetInstructionResponse {
            truck_must_wait: true,
            ..response(NUMBER, Action::Leave.into(), false)
        };
        for (response, words) in [(by_sea, "only on a vessel"), (shared_truck, "second container")] {
            let answer = Answer::new(response, "");
            assert_eq!(answer.signal, Signal::Stop);
            assert!(answer.sentence.contains(words), "{}", answer.sentence);
        }
    }

    #[test]
    fn a_window_is_no_go_and_is_not_shown_for_another_visit() {
        let mut waiting = response(NUMBER, Action::Wait.into(), false);
        let window = Some(CallUpWindow {
            from_ms: 1,
            until_ms: 2,
        });
        waiting.instruction.as_mut().unwrap().call_up_window = window;
        let [own, other] = ["7", "6"].map(|visit| Answer::new(waiting.clone(), visit));
        assert_eq!(
            (own.signal, own.call_up_window, other.call_up_window),
            (Signal::Stop, window, None)
        );
    }

    #[test]
    fn a_permit_names_its_destination_and_is_no_release() {
        let mut permitted = response(NUMBER, Action::Wait.into(), false);
        permitted.instruction.as_mut().unwrap().permitted_move_to = "T2".to_owned();
        let answer = Answer::new(permitted, "");
        assert_eq!(answer.signal, Signal::Go);
        assert!(answer.sentence.starts_with("Not released") && answer.sentence.contains("T2"));
    }

    #[test]
    fn a_wrong_check_digit_is_named_and_stops_only_an_unknown_container() {
        for (number, action, observe_only, signal) in [
            (NUMBER, Action::UnknownContainer, true, Signal::Observing),
            ("MSKU1234566", Action::UnknownContainer, true, Signal::Stop),
            ("MSKU123456", Action::UnknownContainer, true, Signal::Stop),
            ("MSKU1234566", Action::Leave, false, Signal::Go),
        ] {
            let answer = Answer::new(response(number, action.into(), observe_only), "");
            assert_eq!(
                (answer.signal, answer.typo_warning.is_some()),
                (signal, number != NUMBER)
            );
        }
    }

    #[test]
    fn a_hold_or_another_exit_just_before_the_report_is_a_stop() {
        for observe_only in [false, true] {
            let answer = Answer::new(response(NUMBER, Action::Leave.into(), observe_only), "");
            let allowed = pb::ReportExitResponse {
                was_free: !observe_only,
                observe_only,
                ..Default::default()
            };
            assert_eq!(answer.objection_to(allowed), None);
            assert!(answer.objection_to(pb::ReportExitResponse::default()).is_some());
            assert!(
                answer
                    .objection_to(pb::ReportExitResponse {
                        repeated: true,
                        ..allowed
                    })
                    .is_some()
            );
        }
    }
}
