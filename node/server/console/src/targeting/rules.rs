//! The targeting rules page: the list of rules with their results, and the form to back-test and add a rule.

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::backtest::Backtest;
use super::{RULES_PATH, builder, client, tab_page, traders};
use crate::api_client::ApiClient;
use crate::call_up::{parse_priority, priority_input};
use crate::controls::{
    FormDraft, FormError, READ_AFTER_WRITE, forbidden, form_page, outcome_with_warning, reason_form,
    redirect_with_outcome,
};
use crate::formatting::{capitalize, format_number, modality_label, person_name};
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::input_format::{localize_decimal, parse_decimal, short_date};
use crate::language::say;

/// The API's length limit for each of condition, reason and instructions.
const MAX_TEXT_BYTES: usize = 4096;
/// Hours are entered and shown with two decimals.
const HUNDREDTH_HOUR_MS: u64 = 36_000;
const ADD_METHOD: &str = "TargetingService/AddRule";
const LIST_METHOD: &str = "TargetingService/ListRules";

const EXAMPLES: [&str; 3] = [
    r#"goods.exists(g, g.hs_code.startsWith("08") && g.origin == "EC")"#,
    r#"goods.exists(g, g.description.lowerAscii().contains("general cargo"))"#,
    r#"!container.empty && size(seals) == 0"#,
];

/// The sensors that a rule can require, with their form field names.
const SENSORS: [(&str, pb::Modality); 7] = [
    ("radiography", pb::Modality::Radiography),
    ("radiography-above", pb::Modality::RadiographyAbove),
    ("radiation", pb::Modality::Radiation),
    ("trace", pb::Modality::Trace),
    ("nqr", pb::Modality::Nqr),
    ("magnetometer", pb::Modality::Magnetometer),
    ("weighbridge", pb::Modality::Weighbridge),
];

fn actions() -> [(&'static str, pb::Channel, String); 4] {
    [
        ("scan", pb::Channel::Scan, say!("rules-scan")),
        ("examination", pb::Channel::Examination, say!("rules-examination")),
        (
            "document-check",
            pb::Channel::DocumentCheck,
            say!("rules-document-check"),
        ),
        ("none", pb::Channel::Unspecified, say!("call-up-rule-no-control")),
    ]
}

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &FormDraft::new(query), None).await
}

/// Handles the form's "test" and "add" buttons. Only "add" modifies state.
pub(super) async fn submit(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let mut draft = FormDraft::new(fields);
    let is_add = draft.get("do") == "add";
    if !frame.may_call(if is_add { ADD_METHOD } else { LIST_METHOD }) {
        return forbidden(&frame, View::Targeting, &say!("targeting-title"));
    }
    // A newly generated condition is only back-tested, so that the analyst sees it before it is added.
    let outcome = match builder::apply(&mut draft) {
        Ok(false) if is_add => match add(&api, &frame, &draft).await {
            Ok(applied) => return redirect_with_outcome(RULES_PATH, &outcome_with_warning("added", applied)),
            Err(problem) => Err(problem),
        },
        Ok(_) => Backtest::run(&api, &draft).await.map(Some),
        Err(problem) => Err(problem),
    };
    if is_add && matches!(outcome, Ok(Some(_))) {
        draft.error = Some(FormError::Input(say!("builder-check-first")));
    }
    match outcome {
        Ok(backtest) => show(&api, &frame, &draft, backtest).await,
        Err(problem) => {
            draft.error = Some(problem);
            draft.with_error_status(show(&api, &frame, &draft, None).await)
        }
    }
}

async fn add(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Option<pb::Applied>, FormError> {
    let request = pb::AddRuleRequest {
        context: draft.request_context(frame),
        definition: Some(parse_definition(draft)?),
    };
    Ok(client(api).add_rule(request).await?.into_inner().applied)
}

fn parse_definition(draft: &FormDraft) -> Result<pb::RuleDefinition, FormError> {
    let (from_ms, until_ms) = draft.parse_period("first-day", "last-day")?;
    let action = actions()
        .into_iter()
        .find(|(keyword, ..)| *keyword == draft.get("action"));
    let sensors = SENSORS.iter().filter(|(name, _)| !draft.get(name).is_empty());
    let parse_hours = |text: &str| parse_decimal(text, 2)?.checked_mul(HUNDREDTH_HOUR_MS);
    Ok(pb::RuleDefinition {
        priority: parse_priority(draft)?,
        due_within_ms: draft.parse_optional("due-hours", parse_hours, || say!("call-up-rule-no-hours"))?,
        name: draft.get("name").to_owned(),
        expression: draft.get_multiline("expression"),
        action: action.map(|(_, channel, _)| channel).unwrap_or_default().into(),
        sensors: sensors.map(|(_, sensor)| (*sensor).into()).collect(),
        reason: draft.get_multiline("reason"),
        instructions: draft.get_multiline("instructions"),
        owner: draft.get("owner").to_owned(),
        from_ms,
        until_ms,
        ignore_unknown: draft.get("unknown") == "ignore",
    })
}

pub(super) async fn retire(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let draft = FormDraft::new(fields);
    let request = pb::RetireRuleRequest {
        context: draft.request_context(&frame),
        rule: draft.get("rule").to_owned(),
        reason: draft.get("reason").to_owned(),
    };
    match client(&api).retire_rule(request).await {
        Ok(_) => redirect_with_outcome(RULES_PATH, "retired"),
        Err(status) => refusal_page(&status, RULES_PATH),
    }
}

/// Fetches all pages of rules, newest first. The cluster stores at most 1,000 rules.
async fn fetch_rules(api: &ApiClient, include_ended: bool) -> Result<Vec<pb::TargetingRule>, Status> {
    let mut rules: Vec<pb::TargetingRule> = Vec::new();
    loop {
        let request = pb::ListRulesRequest {
            all: include_ended,
            after: rules.last().map_or(0, |rule| rule.number),
            consistency: READ_AFTER_WRITE,
        };
        let page = client(api).list_rules(request).await?.into_inner();
        rules.extend(page.rules);
        if !page.more {
            rules.reverse();
            return Ok(rules);
        }
    }
}

async fn show(api: &ApiClient, frame: &Frame, draft: &FormDraft, backtest: Option<Backtest>) -> Response {
    if !frame.may_call(LIST_METHOD) {
        return forbidden(frame, View::Targeting, &say!("targeting-title"));
    }
    if draft.is_cluster_unavailable() {
        return form_page(frame, View::Targeting, &say!("targeting-title"), &form(frame, draft));
    }
    let include_ended = !draft.get("all").is_empty();
    let rules = match fetch_rules(api, include_ended).await {
        Ok(rules) => rules,
        Err(status) => return load_error_page(&status),
    };
    let content = html! {
        div.desk.even {
            div {
                @if let Some(backtest) = &backtest { (backtest.show()) }
                section.rule #rules {
                    header {
                        h2 { @if include_ended { (say!("rules-all")) } @else { (say!("rules-current")) } }
                        @if include_ended { a href=(RULES_PATH) { (say!("rules-hide-ended")) } } @else { a href=(format!("{RULES_PATH}?all=1")) { (say!("rules-show-ended")) } }
                    }
                    @if rules.is_empty() { p.m { (say!("rules-none")) } }
                    ul.entries { @for rule in &rules { (entry(frame, rule)) } }
                }
            }
            div { (form(frame, draft)) (traders::form(frame, &FormDraft::new(Vec::new()))) }
        }
    };
    tab_page(frame, RULES_PATH, draft.get("done"), &content)
}

fn entry(frame: &Frame, rule: &pb::TargetingRule) -> Markup {
    let definition = rule.definition.clone().unwrap_or_default();
    let action = actions()
        .into_iter()
        .find(|(_, channel, _)| *channel == definition.action());
    let controls: Vec<_> = action
        .map(|(.., text)| text)
        .into_iter()
        .chain(definition.sensors().map(modality_label))
        .collect();
    let (state, is_current) = match rule.state() {
        pb::RuleState::Scheduled => (say!("rules-scheduled"), true),
        pb::RuleState::Expired => (say!("rules-expired"), false),
        pb::RuleState::Retired => (say!("rules-retired"), false),
        pb::RuleState::Active | pb::RuleState::Unspecified => (say!("rules-active"), true),
    };
    html! {
        li {
            header {
                h3 { (definition.name) }
                span.tag { (state) }
                span.m { (say!("rules-results", hits = format_number(rule.hits), examined = format_number(rule.examined), finds = format_number(rule.finds))) }
            }
            @match super::condition::describe_condition(&definition.expression) {
                Some(words) => {
                    p { (capitalize(&words)) "." }
                    details.more { summary { (say!("condition-code")) } pre { (definition.expression) } }
                }
                None => { pre { (definition.expression) } }
            }
            dl.kv {
                dt { (say!("rules-action")) } dd { (controls.join(", ")) }
                @if definition.priority > 0 { dt { (say!("changes-priority")) } dd { (definition.priority) } }
                @if let Some(ms) = definition.due_within_ms {
                    dt { (say!("due-to-leave")) } dd { (say!("call-up-rule-due", hours = localize_decimal(ms / HUNDREDTH_HOUR_MS, 2))) }
                }
                dt { (say!("rules-reason")) } dd.typed { (definition.reason) }
                @if !definition.instructions.is_empty() { dt { (say!("rules-instructions")) } dd.typed { (definition.instructions) } }
                dt { (say!("rules-owner")) } dd { (person_name(&definition.owner)) }
                dt { (say!("rules-from")) } dd { (short_date(definition.from_ms.unwrap_or(rule.added_at_ms))) }
                @if let Some(end) = rule.retired_at_ms.or(definition.until_ms) { dt { (say!("rules-until")) } dd { (short_date(end)) } }
            }
            @if is_current && frame.may_call("TargetingService/RetireRule") {
                details.more {
                    summary { (say!("rules-retire")) }
                    @let hidden = [("rule", format!("rule-{}", rule.number))];
                    (reason_form(frame, "/targeting/rules/retirement", &hidden, &say!("rules-retire-rule")))
                }
            }
        }
    }
}

fn form(frame: &Frame, draft: &FormDraft) -> Markup {
    html! {
        form.panel.stacked #rule method="post" action=(RULES_PATH) {
            h2 { @if frame.may_call(ADD_METHOD) { (say!("rules-new")) } @else { (say!("rules-try")) } }
            (draft.error_and_request_id())
            (builder::fields(draft))
            label {
                span { (say!("rules-condition")) }
                textarea.mono name="expression" maxlength=(MAX_TEXT_BYTES) rows="4" placeholder=(say!("builder-placeholder")) spellcheck="false" autocapitalize="off" { (draft.get("expression")) }
            }
            details.more {
                summary { (say!("rules-examples")) }
                @for example in EXAMPLES { pre { (example) } }
                p.s.m { (say!("rules-fields")) " " code { "portcullis rule fields" } }
            }
            div.halves { (draft.date_input("since", &say!("backtest-since"))) (draft.date_input("until", &say!("backtest-until"))) }
            // The back-test button comes first, so that pressing Enter in a field tests the rule instead of adding it.
            div { button name="do" value="test" formnovalidate formaction=(format!("{RULES_PATH}#backtest")) { (say!("backtest-run")) } }
            @if frame.may_call(ADD_METHOD) { (detail_fields(frame, draft)) } @else { p.s.m { (say!("rules-who-adds")) } }
        }
    }
}

/// Renders the rule's fields other than its condition.
fn detail_fields(frame: &Frame, draft: &FormDraft) -> Markup {
    let on_unknown_choices = [
        ("review", say!("rules-document-check")),
        ("ignore", say!("rules-unknown-ignore")),
    ];
    let options = ["first-day", "last-day", "owner"]
        .into_iter()
        .chain(SENSORS.map(|(name, _)| name));
    let has_options = options.into_iter().any(|name| !draft.get(name).is_empty());
    html! {
        div.halves {
            label { span { (say!("rules-name")) } input name="name" value=(draft.get("name")) maxlength="64" pattern="[!-~]+" required autocomplete="off"; }
            (draft.select("action", &say!("rules-action"), &actions().map(|(keyword, _, text)| (keyword, text))))
        }
        div.halves { (priority_input(draft)) (draft.number_input("due-hours", &say!("call-up-rule-hours"), "0.01")) }
        (draft.text_area("reason", &say!("rules-reason"), MAX_TEXT_BYTES, true))
        (draft.text_area("instructions", &say!("rules-instructions-label"), MAX_TEXT_BYTES, false))
        (draft.select("unknown", &say!("rules-unknown"), &on_unknown_choices))
        details.more open[has_options] {
            summary { (say!("rules-options")) }
            div.stacked {
                div.halves { (draft.date_input("first-day", &say!("rules-first-day"))) (draft.date_input("last-day", &say!("rules-last-day"))) }
                (draft.text_input("owner", &say!("rules-owner"), 64, false))
                fieldset.ticks {
                    legend { (say!("rules-sensors")) }
                    @for (name, sensor) in SENSORS {
                        label { input type="checkbox" name=(name) value="1" checked[!draft.get(name).is_empty()]; (modality_label(sensor)) }
                    }
                }
            }
        }
        (frame.name_field())
        button.go name="do" value="add" formaction=(format!("{RULES_PATH}#rule")) { (say!("rules-add")) }
        p.s.m { (say!("rules-adding-means")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    #[test]
    fn a_rule_can_set_only_a_priority_and_a_deadline() {
        let rule = parse_definition(&draft(&[("action", "none"), ("priority", "5"), ("due-hours", "2.5")]));
        let rule = rule.ok().unwrap();
        assert_eq!(
            (rule.action(), rule.priority, rule.due_within_ms),
            (pb::Channel::Unspecified, 5, Some(9_000_000))
        );
        assert!(parse_definition(&draft(&[("due-hours", "3h")])).is_err());
    }

    #[test]
    fn validity_includes_last_day_and_ignores_backtest_period() {
        let fields = [
            ("action", "examination"),
            ("expression", "true\r\n&& true"),
            ("trace", "1"),
            ("since", "2020-01-01"),
            ("last-day", "2026-01-05"),
        ];
        let rule = parse_definition(&draft(&fields)).ok().unwrap();
        assert_eq!((rule.from_ms, rule.until_ms), (None, Some(1_767_657_600_000)));
        assert_eq!(
            (rule.action(), &*rule.expression),
            (pb::Channel::Examination, "true\n&& true")
        );
        assert_eq!(rule.sensors().collect::<Vec<_>>(), [pb::Modality::Trace]);
        assert!(parse_definition(&draft(&[("first-day", "2026-01-06"), ("last-day", "2026-01-05")])).is_err());
    }
}
