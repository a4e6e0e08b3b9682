//! What to try in the demo. A real port shows none of it.

use maud::{Markup, html};

use super::hosts::may_kill;
use super::outlook::OUTLOOK_METHOD;
use crate::frame::Frame;
use crate::language::{phrase, say};

/// Renders the first steps, above the lanes. It leaves out those that the user or the cluster cannot take.
pub(crate) fn for_visitors(frame: &Frame) -> Markup {
    html! {
        @if frame.is_simulated() && frame.may_call(OUTLOOK_METHOD) {
            section.first-try #try {
                h2 { (say!("today-try")) }
                ol {
                    li { (phrase!("try-outlook", link = link("#outlook", &say!("try-outlook-link")))) }
                    @if frame.may_call("PlanningService/ChangeLaneCalendar") {
                        li { (phrase!("try-remedy", link = link("#outlook", &say!("try-remedy-link")))) }
                    }
                    @if frame.status.nodes.iter().any(|node| may_kill(frame, node.id)) {
                        li { (phrase!("try-kill", link = link("#hosts", &say!("try-kill-link")))) }
                    }
                    @if frame.may_call("InspectionService/Adjudicate") {
                        li { (phrase!("try-case", link = link("/queue", &say!("try-case-link")))) }
                    }
                }
            }
        }
    }
}

/// Renders the further steps, on Today.
pub(crate) fn for_officers(frame: &Frame) -> Markup {
    html! {
        @if frame.is_simulated() {
            section.rule #try {
                header { h2 { (say!("today-try")) } span.m { (say!("today-simulated")) } }
                ol.tiles {
                    li { (phrase!("today-try-reading", link = link("/reading", &say!("view-reading")))) }
                    li { (phrase!("today-try-hold", link = link("/targeting#hold", &say!("view-targeting")))) }
                    li { (phrase!("today-try-rule", link = link("/targeting/rules#rule", &say!("rules-tab")))) }
                }
            }
        }
    }
}

fn link(address: &str, text: &str) -> Markup {
    html! { a href=(address) { (text) } }
}

#[cfg(test)]
mod tests {
    use portcullis_proto::v1 as pb;

    use super::*;

    #[test]
    fn a_visitor_is_offered_only_the_steps_that_work() {
        let links = |methods: &[&str], nodes: u64, speed_permille: u32| {
            let mut frame = Frame::for_test("", methods);
            frame.status.port_speed_permille = speed_permille;
            frame.status.nodes = Vec::from_iter((1..=nodes).map(|id| pb::Node {
                id,
                ..Default::default()
            }));
            let page = for_visitors(&frame).into_string();
            let addresses = page.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
            Vec::from_iter(addresses).join(" ")
        };
        let all = [
            OUTLOOK_METHOD,
            "PlanningService/ChangeLaneCalendar",
            "DrillService/BeginDrill",
            "InspectionService/Adjudicate",
        ];
        assert_eq!(links(&all, 3, 6000), "#outlook #outlook #hosts /queue");
        assert_eq!(links(&all, 1, 6000), "#outlook #outlook /queue");
        assert_eq!(links(&[OUTLOOK_METHOD], 3, 6000), "#outlook");
        assert_eq!(links(&all, 3, 1000), "");
    }
}
