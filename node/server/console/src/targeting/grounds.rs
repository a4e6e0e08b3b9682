//! Renders the grounds on which a container was selected, with the rules' instructions and the hold's note.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::client;
use crate::api_client::ApiClient;
use crate::controls::READ_AFTER_WRITE;
use crate::detail::translate;
use crate::formatting::{format_one_decimal, person_name};
use crate::frame::{Frame, status_message};
use crate::language::say;

/// Renders the grounds as a list for other pages. Empty if there is no ground specific to this container, or the user
/// lacks permission.
pub(crate) async fn grounds(api: &ApiClient, frame: &Frame, inspection: u64) -> Markup {
    if !frame.may_call("TargetingService/GetSelection") {
        return Markup::default();
    }
    let request = pb::GetSelectionRequest {
        inspection,
        consistency: READ_AFTER_WRITE,
    };
    match client(api).get_selection(request).await {
        Ok(found) => list(found.get_ref()),
        Err(status) => html! { p { (status_message(&status)) } },
    }
}

fn list(response: &pb::GetSelectionResponse) -> Markup {
    let grounds = response.selection.iter().flat_map(|selection| &selection.grounds);
    // Skip the ground "everything", which only says that the policy scans every container. Also skip the ground of an
    // active hold, which is shown separately with its note.
    let grounds =
        grounds.filter(|ground| ground.kind != "everything" && (ground.kind != "hold" || response.hold.is_none()));
    let grounds: Vec<_> = grounds.collect();
    html! {
        @if response.hold.is_some() || !grounds.is_empty() {
            ul.grounds #grounds {
                @if let Some(hold) = &response.hold {
                    li { b { (say!("ground-hold", who = person_name(&hold.placed_by))) } " " span.typed { (hold.reason) } }
                }
                @for ground in grounds { li { (render_ground(ground)) } }
            }
        }
        @if let Some(selection) = response.selection.as_ref().filter(|selection| !selection.indicators.is_empty()) {
            ul.grounds #indicators { @for indicator in &selection.indicators { li { (render_indicator(indicator)) } } }
            p.s.m { (say!("indicators-assumed")) }
        }
    }
}

fn render_indicator(indicator: &pb::RiskIndicator) -> Markup {
    let localised =
        |facts: Option<&pb::Detail>, english: &str| facts.and_then(translate).unwrap_or_else(|| english.to_owned());
    let source = localised(indicator.source_facts.as_ref(), &indicator.source);
    let points = format_one_decimal(f64::from(indicator.weight_milli_decibans) / 1000.0);
    html! {
        (localised(indicator.reason_facts.as_ref(), &indicator.reason)) " "
        span.m { (say!("indicator-weight", points = points, source = source)) }
    }
}

fn render_ground(ground: &pb::SelectionGround) -> Markup {
    let rule = ground.rule.as_ref().and_then(|rule| rule.definition.as_ref());
    let text = match (ground.kind.as_str(), rule) {
        ("rule", Some(rule)) => say!("ground-rule", name = &rule.name),
        ("rule_unknown", Some(rule)) => say!("ground-rule-unknown", name = &rule.name),
        ("list", _) if ground.dismissed => say!("ground-list-dismissed", name = &ground.list),
        ("list", _) => say!("ground-list", name = &ground.list),
        ("unscreened", _) => say!("ground-unscreened"),
        ("not_checked", _) => say!("ground-not-checked", name = &ground.list),
        ("hold", _) => say!("ground-earlier-hold"),
        ("random", _) => say!("ground-random"),
        ("risk" | "budget" | "manifest", _) => say!("ground-risk"),
        ("order", _) => say!("ground-order"),
        ("tie", _) => say!("ground-tie"),
        ("referral", _) => say!("ground-referral"),
        _ => return html! { span lang="en" { (ground.text) } },
    };
    html! {
        b { (text) }
        @if let Some(rule) = rule {
            " " span.typed { (rule.reason) }
            @if !rule.instructions.is_empty() { br; b { (say!("rules-instructions")) ": " } span.typed { (rule.instructions) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unselected_container_shows_its_indicators_as_assumptions() {
        let mut response = pb::GetSelectionResponse::default();
        response
            .selection
            .get_or_insert_default()
            .indicators
            .push(pb::RiskIndicator {
                reason: "Vague.".to_owned(),
                source: "ICS2".to_owned(),
                weight_milli_decibans: 5000,
                ..Default::default()
            });
        let rendered = list(&response).into_string();
        for part in ["Vague.", "ICS2", "5.0", "assumptions"] {
            assert!(rendered.contains(part), "{rendered}");
        }
    }

    #[test]
    fn hides_scan_everything_ground_and_escapes_instructions() {
        let render = |ground: pb::SelectionGround| {
            let selection = pb::SelectionRecord {
                grounds: vec![ground],
                ..Default::default()
            };
            let found = pb::GetSelectionResponse {
                selection: Some(selection),
                ..Default::default()
            };
            list(&found).into_string()
        };
        let of_kind = |kind: &str| pb::SelectionGround {
            kind: kind.to_owned(),
            ..Default::default()
        };
        assert_eq!(render(of_kind("everything")), "");
        let definition = pb::RuleDefinition {
            name: "<i>".to_owned(),
            instructions: "<b>open".to_owned(),
            ..Default::default()
        };
        let rule = Some(pb::TargetingRule {
            definition: Some(definition),
            ..Default::default()
        });
        let rendered = render(pb::SelectionGround {
            rule,
            ..of_kind("rule")
        });
        assert!(
            rendered.contains("&lt;i&gt;") && rendered.contains("&lt;b&gt;open"),
            "{rendered}"
        );
    }
}
