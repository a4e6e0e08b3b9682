//! `portcullis rule ls` and `rule fields`: lists targeting rules and the fields available to them.

use portcullis_domain::id::RuleNo;
use portcullis_domain::targeting::VISIBLE_FINDINGS;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::analysts::selection::{channel_label, format_sensors};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;
use crate::time;

pub(super) async fn print_rules(
    cluster: &Cluster,
    output: &mut Output,
    name_or_number: Option<&str>,
    all: bool,
) -> Result<Exit, Failure> {
    let mut request = v1::ListRulesRequest {
        all: all || name_or_number.is_some(),
        after: 0,
        consistency: v1::Consistency::Quorum.into(),
    };
    let mut response = cluster.call(&request).await?;
    while let Some(last) = response.rules.last().filter(|_| response.more) {
        request.after = last.number;
        let page = cluster.call(&request).await?;
        response.rules.extend(page.rules);
        response.more = page.more;
    }
    if let Some(name_or_number) = name_or_number {
        let number = name_or_number.parse::<RuleNo>().ok();
        response
            .rules
            .retain(|rule| number == Some(RuleNo(rule.number)) || definition(rule).name == name_or_number);
        if response.rules.is_empty() {
            let failure = Failure::new(Exit::NotFound, format!("there is no rule {name_or_number}"));
            return Err(failure
                .with_field("rule")
                .with_hint("`portcullis rule ls --all` lists the rules"));
        }
    }
    output.print_document(
        || to_json("ListRulesResponse", &response),
        |layout| match name_or_number.filter(|_| !layout.is_csv()) {
            Some(_) => Vec::from_iter(response.rules.iter().map(|rule| render_details(rule, layout))).join("\n\n"),
            None => render_table(&response.rules, all, layout),
        },
    )?;
    Ok(Exit::Ok)
}

fn render_table(rules: &[v1::TargetingRule], all: bool, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 9] = [
        Column::key("NAME"),
        Column::extra("ID"),
        Column::key("STATE"),
        Column::main("ACTION"),
        Column::key("HITS").numeric(),
        Column::main("EXAMINED").numeric(),
        Column::key("FINDS").numeric(),
        Column::main("VALID").wrapping(),
        Column::extra("OWNER"),
    ];
    if rules.is_empty() && !layout.is_csv() {
        let hint = if all {
            ""
        } else {
            " --all also lists retired and expired ones."
        };
        return format!("No rules.{hint}");
    }
    let rows = rules.iter().map(|rule| {
        let definition = definition(rule);
        let effects = format_effects(&definition);
        vec![
            definition.name,
            format!("rule-{}", rule.number),
            state_label(rule),
            effects,
            rule.hits.to_string(),
            rule.examined.to_string(),
            rule.finds.to_string(),
            format_validity(rule),
            definition.owner,
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

fn render_details(rule: &v1::TargetingRule, layout: Layout) -> String {
    let definition = definition(rule);
    let on_unknown = if definition.ignore_unknown {
        "ignore"
    } else {
        "document check"
    };
    let effects = format_effects(&definition);
    let results = format!("hits {}, examined {}, finds {}", rule.hits, rule.examined, rule.finds);
    layout.key_values(&[
        (
            "Rule",
            format!("{} (rule-{}), {}", definition.name, rule.number, state_label(rule)),
        ),
        ("Condition", definition.expression),
        ("Action", effects),
        ("Extra sensors", format_sensors(&definition.sensors)),
        ("If unknown", on_unknown.to_owned()),
        ("Reason", definition.reason),
        ("Instructions", definition.instructions),
        ("Valid", format_validity(rule)),
        ("Owner", definition.owner),
        (
            "Added",
            format!("{} by {}", time::format_date_time(rule.added_at_ms), rule.added_by),
        ),
        ("Results", results),
    ])
}

fn definition(rule: &v1::TargetingRule) -> v1::RuleDefinition {
    rule.definition.clone().unwrap_or_default()
}

/// Lists a rule's control, priority and deadline.
fn format_effects(definition: &v1::RuleDefinition) -> String {
    let effects = [
        (definition.action != i32::from(v1::Channel::Unspecified)).then(|| channel_label(definition.action)),
        (definition.priority > 0).then(|| format!("priority {}", definition.priority)),
        definition
            .due_within_ms
            .map(|ms| format!("due within {}", format_duration(ms))),
    ];
    Vec::from_iter(effects.into_iter().flatten()).join(", ")
}

fn state_label(rule: &v1::TargetingRule) -> String {
    rule.state()
        .as_str_name()
        .trim_start_matches("RULE_STATE_")
        .to_ascii_lowercase()
}

/// Formats a rule's validity period. Whole days are inclusive at both ends, matching `--from` and `--until`.
fn format_validity(rule: &v1::TargetingRule) -> String {
    let definition = definition(rule);
    // A bound at midnight is shown as the date of `date_ms`. For the exclusive end, that is the preceding day.
    let format_bound = |ms: u64, date_ms: u64| match ms % time::DAY_MS {
        0 => time::format_date(date_ms),
        _ => time::format_date_time(ms),
    };
    let from = definition
        .from_ms
        .map_or_else(|| time::format_date(rule.added_at_ms), |from| format_bound(from, from));
    match definition.until_ms.into_iter().chain(rule.retired_at_ms).min() {
        Some(end) => format!("{from} to {}", format_bound(end, end.saturating_sub(1))),
        None => format!("from {from}"),
    }
}

pub(super) fn print_fields(output: &mut Output) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("FIELD"),
        Column::key("TYPE"),
        Column::main("OPTIONAL"),
        Column::main("MEANING").wrapping(),
    ];
    let fields = portcullis_rules::fields();
    let codes: Vec<_> = VISIBLE_FINDINGS.iter().map(|code| code.as_str()).collect();
    output.print_document(
        || {
            let fields = fields.iter().map(|field| {
                json!({ "name": field.name, "type": field.type_name, "optional": field.optional, "description": field.description })
            });
            json!({ "fields": Vec::from_iter(fields), "finding_codes": codes })
        },
        |layout| {
            let rows = fields.iter().map(|field| {
                let optional = if field.optional { "yes" } else { "no" };
                [field.name, field.type_name, optional, field.description].map(str::to_owned).to_vec()
            });
            format!(
                "{}\n\n{}\n{}",
                layout.table(&COLUMNS, rows.collect()),
                layout.paragraph("`item` stands for the loop variable, as in goods.exists(g, g.origin == 'EC')."),
                layout.section("Finding codes", |layout| layout.paragraph(&codes.join(", ")))
            )
        },
    )?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::officers::search::{parse_range_end, parse_range_start};

    #[test]
    fn validity_shows_inclusive_dates_and_ends_at_retirement() {
        let mut rule = v1::TargetingRule {
            definition: Some(v1::RuleDefinition {
                from_ms: parse_range_start("2026-12-01").ok(),
                until_ms: parse_range_end("2026-12-31").ok(),
                ..Default::default()
            }),
            ..Default::default()
        };
        assert_eq!(format_validity(&rule), "2026-12-01 to 2026-12-31");
        rule.retired_at_ms = parse_range_start("2026-12-05T08:30").ok();
        assert_eq!(format_validity(&rule), "2026-12-01 to 2026-12-05 08:30:00Z");
    }
}
