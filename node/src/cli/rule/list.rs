//! `portcullis rule ls` and `rule fields`: lists targeting rules and the fields available to them.

use portcullis_domain::id::RuleNo;
use portcullis_domain::targeting::VISIBLE_FINDINGS;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::json::to_json;
use crate::cli::selection::{control, sensors};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;
use crate::time;

pub(super) async fn rules(
    cluster: &Cluster,
    output: &mut Output,
    only: Option<&str>,
    all: bool,
) -> Result<Exit, Failure> {
    let mut request = v1::ListRulesRequest {
        all: all || only.is_some(),
        after: 0,
        consistency: v1::Consistency::Quorum.into(),
    };
    let mut listed = cluster.ask(&request).await?;
    while let Some(last) = listed.rules.last().filter(|_| listed.more) {
        request.after = last.number;
        let page = cluster.ask(&request).await?;
        listed.rules.extend(page.rules);
        listed.more = page.more;
    }
    if let Some(only) = only {
        let number = only.parse::<RuleNo>().ok();
        listed
            .rules
            .retain(|rule| number == Some(RuleNo(rule.number)) || definition(rule).name == only);
        if listed.rules.is_empty() {
            let failure = Failure::new(Exit::NotFound, format!("there is no rule {only}"));
            return Err(failure.field("rule").next("`portcullis rule ls --all` lists the rules"));
        }
    }
    output.document(
        || to_json("ListRulesResponse", &listed),
        |layout| match only.filter(|_| !layout.is_csv()) {
            Some(_) => Vec::from_iter(listed.rules.iter().map(|rule| details(rule, layout))).join("\n\n"),
            None => table(&listed.rules, all, layout),
        },
    )?;
    Ok(Exit::Ok)
}

fn table(rules: &[v1::TargetingRule], all: bool, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 9] = [
        Column::key("NAME"),
        Column::extra("ID"),
        Column::key("STATE"),
        Column::main("ACTION"),
        Column::key("HITS").number(),
        Column::main("EXAMINED").number(),
        Column::key("FINDS").number(),
        Column::main("VALID").prose(),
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
        vec![
            definition.name,
            format!("rule-{}", rule.number),
            state(rule),
            control(definition.action),
            rule.hits.to_string(),
            rule.examined.to_string(),
            rule.finds.to_string(),
            validity(rule),
            definition.owner,
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

fn details(rule: &v1::TargetingRule, layout: Layout) -> String {
    let definition = definition(rule);
    let unknown = if definition.ignore_unknown {
        "ignore"
    } else {
        "document check"
    };
    let results = format!("hits {}, examined {}, finds {}", rule.hits, rule.examined, rule.finds);
    layout.facts(&[
        (
            "Rule",
            format!("{} (rule-{}), {}", definition.name, rule.number, state(rule)),
        ),
        ("Condition", definition.expression),
        ("Action", control(definition.action)),
        ("Extra sensors", sensors(&definition.sensors)),
        ("If unknown", unknown.to_owned()),
        ("Reason", definition.reason),
        ("Instructions", definition.instructions),
        ("Valid", validity(rule)),
        ("Owner", definition.owner),
        (
            "Added",
            format!("{} by {}", time::with_day(rule.added_at_ms), rule.added_by),
        ),
        ("Results", results),
    ])
}

fn definition(rule: &v1::TargetingRule) -> v1::RuleDefinition {
    rule.definition.clone().unwrap_or_default()
}

fn state(rule: &v1::TargetingRule) -> String {
    rule.state()
        .as_str_name()
        .trim_start_matches("RULE_STATE_")
        .to_ascii_lowercase()
}

/// Formats a rule's validity period. Whole days are inclusive at both ends, matching `--from` and `--until`.
fn validity(rule: &v1::TargetingRule) -> String {
    let definition = definition(rule);
    let shown = |ms: u64, day: u64| match ms % time::DAY_MS {
        0 => time::day(day),
        _ => time::with_day(ms),
    };
    let from = definition
        .from_ms
        .map_or_else(|| time::day(rule.added_at_ms), |from| shown(from, from));
    match definition.until_ms.into_iter().chain(rule.retired_at_ms).min() {
        Some(end) => format!("{from} to {}", shown(end, end.saturating_sub(1))),
        None => format!("from {from}"),
    }
}

pub(super) fn fields(output: &mut Output) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("FIELD"),
        Column::key("TYPE"),
        Column::main("OPTIONAL"),
        Column::main("MEANING").prose(),
    ];
    let fields = portcullis_rules::fields();
    let codes: Vec<_> = VISIBLE_FINDINGS.iter().map(|code| code.as_str()).collect();
    output.document(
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
    use crate::cli::search::{end, start};

    #[test]
    fn the_validity_reads_as_it_was_given_and_ends_with_the_retirement() {
        let mut rule = v1::TargetingRule {
            definition: Some(v1::RuleDefinition {
                from_ms: start("2026-12-01").ok(),
                until_ms: end("2026-12-31").ok(),
                ..Default::default()
            }),
            ..Default::default()
        };
        assert_eq!(validity(&rule), "2026-12-01 to 2026-12-31");
        rule.retired_at_ms = start("2026-12-05T08:30").ok();
        assert_eq!(validity(&rule), "2026-12-01 to 2026-12-05 08:30:00Z");
    }
}
