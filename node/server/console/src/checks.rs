//! The checks of a visit: one line with their results, which unfolds to what each of them compared.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::formatting::modality_label;
use crate::language::{say, untranslated_tag};

/// Returns the display name of a check. The checks of further sensors are named after them.
pub(crate) fn check_label(name: &str) -> String {
    match name {
        "identity" => say!("check-identity"),
        "image" => say!("check-image"),
        "full_or_empty" => say!("check-full-or-empty"),
        "mass" => say!("check-mass"),
        "radiation" => say!("check-radiation"),
        "goods" => say!("check-goods"),
        "parties" => say!("check-parties"),
        sensor => pb::Modality::from_str_name(&format!("MODALITY_{}", sensor.to_uppercase().replace('-', "_")))
            .map_or_else(|| sensor.to_owned(), modality_label),
    }
}

/// Renders the checks. The folded form leaves out those that do not apply.
pub(crate) fn section(case: &pb::Inspection, unfolded: bool) -> Markup {
    let state = |check: &pb::Check| say!("check-state", state = &check.state);
    html! {
        @if !case.checks.is_empty() {
            details #checks open[unfolded] {
                summary {
                    span.m { (say!("checks-title")) }
                    @for group in ["failed", "not_made", "pending", "passed"] {
                        @let members = Vec::from_iter(case.checks.iter().filter(|check| check.state == group));
                        @if let Some(first) = members.first() {
                            " " span data-state=(group) {
                                b { (state(first)) ": " }
                                (Vec::from_iter(members.iter().map(|check| check_label(&check.name))).join(", "))
                            }
                        }
                    }
                }
                dl {
                    @for check in &case.checks {
                        dt { (check_label(&check.name)) }
                        dd data-state=(check.state) { b { (state(check)) } }
                        dd { (explanation(check)) }
                    }
                }
            }
        }
    }
}

fn explanation(check: &pb::Check) -> Markup {
    let notes = [
        check.required.then(|| say!("check-required")),
        check.lane.map(|lane| say!("check-lane", lane = lane.to_string())),
        (!check.source.is_empty()).then(|| check.source.clone()),
    ];
    let notes = Vec::from_iter(notes.into_iter().flatten());
    html! {
        @match check.facts.as_ref().and_then(crate::detail::translate) {
            Some(translated) => (translated),
            None => span lang=[untranslated_tag()] { (check.detail) },
        }
        @if !notes.is_empty() { " " span.m { "(" (notes.join(", ")) ")" } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn folded_line_names_checks_not_made_first_and_omits_those_that_do_not_apply() {
        let checks = [
            ("image", "passed"),
            ("trace", "passed"),
            ("mass", "not_made"),
            ("radiation", "not_applicable"),
        ];
        let case = pb::Inspection {
            checks: Vec::from(checks.map(|(name, state)| pb::Check {
                name: name.to_owned(),
                state: state.to_owned(),
                ..Default::default()
            })),
            ..Default::default()
        };
        let page = section(&case, false).into_string();
        let (line, rest) = page.split_once("</summary>").unwrap();
        assert!(
            line.contains("Not made: </b>Mass<") && line.ends_with("Passed: </b>Image, Trace detector</span>"),
            "{line}"
        );
        assert!(!line.contains("Radiation") && rest.contains("Not applicable"), "{page}");
        let german = in_german(|| section(&case, false).into_string());
        assert!(german.contains("Nicht durchgeführt: </b>Masse"), "{german}");
    }
}
