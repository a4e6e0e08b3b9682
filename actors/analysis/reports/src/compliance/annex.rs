//! Builds the report sections for the nine points of Annex IV of the EU AI Act.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::policy::Policy;
use portcullis_ledger::Ledger;

use super::history::{EventList, History, LISTED_MAX};
use super::table::{
    counts_by_kind, join_or, key_value_table, lane_mode, none, not_recorded, number, short_digest, table, text_row,
};
use super::{Deployment, policies};
use crate::document::{Cell, Row, Section};
use crate::period::{HOUR_MS, format_time};
use crate::texts::{keyword, verbatim};

pub(super) fn sections(history: &History, ledger: &Ledger, deployment: &Deployment) -> Vec<Section> {
    let not_recorded_section = |id, title, item| key_value_table(id, title, None, vec![(item, not_recorded())]);
    let mut sections = vec![system_section(ledger, deployment), lanes_section(ledger)];
    sections.extend(policies::sections(history, deployment));
    sections.extend([
        targeting_section(ledger),
        oversight_section(history, ledger),
        policy_usage_section(history),
        metrics_section(),
        risk_section(history, ledger),
        changes_section(&history.changes),
        not_recorded_section(
            "standards",
            detail!("report-annex-standards"),
            detail!("report-harmonised-standards-applied"),
        ),
        not_recorded_section(
            "declaration",
            detail!("report-annex-declaration-of-conformity"),
            detail!("report-eu-declaration-of-conformity"),
        ),
        monitoring_section(history, ledger),
        incidents_section(&history.incidents),
    ]);
    sections
}

fn system_section(ledger: &Ledger, deployment: &Deployment) -> Section {
    let cluster = ledger
        .cluster()
        .map(|id| verbatim(format!("{} ({id})", deployment.name)));
    let nodes = ledger.roster().filter(|(_, node)| !node.removed).count();
    let purpose = detail!("report-value-purpose");
    let rows = vec![
        (detail!("report-purpose"), purpose),
        (detail!("report-provider-and-deployer"), not_recorded()),
        (
            detail!("report-software"),
            detail!(
                "report-software-version",
                version = deployment.version,
                cluster_version = ledger.version()
            ),
        ),
        (detail!("report-cluster"), cluster.unwrap_or_else(not_recorded)),
        (detail!("report-nodes"), number(nodes)),
        (detail!("report-server-hardware"), not_recorded()),
        (detail!("report-interfaces"), detail!("report-value-interfaces")),
        (detail!("report-local-instructions-for-use"), not_recorded()),
    ];
    key_value_table("system", detail!("report-annex-general-description"), None, rows)
}

fn lanes_section(ledger: &Ledger) -> Section {
    let rows = ledger.lanes().map(|(id, lane)| {
        let mode = lane_mode(ledger.is_observe_only(id));
        let devices = lane
            .spec
            .devices
            .iter()
            .map(|device| detail!("report-qualified", subject = device.id, qualifier = device.kind));
        let scanners = ledger.scanners_of(id).map(|device| {
            let sensors = device.sensors().into_iter().map(|sensor| sensor.to_string());
            detail!(
                "report-qualified",
                subject = device.spec.id,
                qualifier = join_or(sensors, detail!("report-value-no-scan-yet"))
            )
        });
        let devices = devices.chain(scanners);
        let cells = vec![verbatim(&lane.spec.terminal), mode, join_or(devices, none())];
        text_row(id.0.to_string(), detail!("report-lane-id", lane = id.0), cells)
    });
    let headings = [
        detail!("report-lane"),
        detail!("report-terminal"),
        detail!("report-mode"),
        detail!("report-devices"),
    ];
    table("lanes", detail!("report-annex-lanes"), None, &headings, rows.collect())
}

fn targeting_section(ledger: &Ledger) -> Section {
    let rules = ledger
        .selecting_rules()
        .filter(|(_, rule)| !rule.has_ended(ledger.now()));
    let rules = rules.map(|(no, rule)| {
        let details = detail!(
            "report-rule-results",
            action = keyword(rule.spec.action.as_str()),
            hits = rule.hits,
            examined = rule.examined,
            finds = rule.finds
        );
        let cells = vec![
            verbatim(&rule.spec.owner),
            verbatim(&rule.by),
            verbatim(format_time(rule.at)),
            details,
        ];
        text_row(
            format!("rule_{}", no.0),
            detail!("report-rule-name", name = rule.spec.name),
            cells,
        )
    });
    let lists = ledger.watch_lists().map(|stored| {
        let details = detail!(
            "report-list-size",
            entries = stored.list.entries,
            version = short_digest(&stored.list.version)
        );
        let cells = vec![
            not_recorded(),
            verbatim(&stored.by),
            verbatim(format_time(stored.at)),
            details,
        ];
        text_row(
            format!("list_{}", stored.list.name),
            detail!("report-watch-list-name", name = stored.list.name),
            cells,
        )
    });
    let headings = [
        detail!("report-name"),
        detail!("report-owner"),
        detail!("report-added-by"),
        detail!("report-added-on"),
        detail!("report-details"),
    ];
    let title = detail!("report-annex-targeting-rules-and-watch-lists");
    table("targeting", title, None, &headings, rules.chain(lists).collect())
}

fn oversight_section(history: &History, ledger: &Ledger) -> Section {
    let describe_policy = |describe: fn(&Policy) -> Detail| ledger.policy().map(|(_, policy)| describe(policy));
    let two_officers = describe_policy(|policy| {
        let rules = policy.two_officers.iter();
        join_or(
            rules.map(|rule| {
                detail!(
                    "report-decision-after",
                    decision = keyword(rule.ruling.as_str()),
                    recommendation = keyword(rule.concluded)
                )
            }),
            none(),
        )
    });
    let required = describe_policy(|policy| {
        let required = policy.required.iter();
        join_or(
            required.map(|rule| {
                detail!(
                    "report-evidence-otherwise",
                    sensor = rule.modality,
                    otherwise = keyword(rule.otherwise)
                )
            }),
            none(),
        )
    });
    let automatic = detail!("report-value-automatic-decisions");
    let rows = vec![
        (detail!("report-automatic-decisions"), automatic),
        (
            detail!("report-decisions-by-officers-in-the-period"),
            number(history.rulings),
        ),
        (
            detail!("report-decisions-that-need-two-officers"),
            two_officers.unwrap_or_else(not_recorded),
        ),
        (
            detail!("report-required-evidence"),
            required.unwrap_or_else(not_recorded),
        ),
        (detail!("report-training-of-officers"), not_recorded()),
    ];
    key_value_table("oversight", detail!("report-annex-human-oversight"), None, rows)
}

fn policy_usage_section(history: &History) -> Section {
    let used = history.policies.iter().filter(|policy| policy.announced > 0);
    let rows = used.map(|policy| {
        let cells = vec![
            Cell::Count(policy.announced),
            policy.hold_rate.cell(),
            policy.hit_rate.cell(),
        ];
        Row::new(short_digest(&policy.digest), policy.label(), cells)
    });
    let note = detail!("report-policy-use-note");
    let headings = [
        detail!("report-policy"),
        detail!("report-notified"),
        detail!("report-hold-rate"),
        detail!("report-hit-rate"),
    ];
    let mut section = table(
        "use",
        detail!("report-annex-policies-in-use"),
        note,
        &headings,
        rows.collect(),
    );
    let definitions = [
        detail!("report-policy-notified-definition"),
        detail!("report-policy-hold-rate-definition"),
        detail!("report-policy-hit-rate-definition"),
    ];
    let columns = section.columns.into_iter().zip(definitions);
    section.columns = Vec::from_iter(columns.map(|(column, definition)| column.with_definition(definition)));
    section
}

fn metrics_section() -> Section {
    let note = detail!("report-metrics-note");
    let rows = vec![(detail!("report-metrics-justification"), not_recorded())];
    key_value_table(
        "metrics",
        detail!("report-annex-suitability-of-the-metrics"),
        note,
        rows,
    )
}

fn risk_section(history: &History, ledger: &Ledger) -> Section {
    let requirements = ledger.rollout().requirements;
    let required = [
        requirements.evaluation.then(|| detail!("report-value-an-evaluation")),
        (requirements.shadow_ms > 0).then(|| {
            detail!(
                "report-required-shadow-hours",
                hours = Value::number(requirements.shadow_ms as f64 / HOUR_MS as f64)
            )
        }),
        (requirements.shadow_containers > 0).then(|| {
            detail!(
                "report-required-shadow-containers",
                containers = requirements.shadow_containers
            )
        }),
        (requirements.fairness_containers > 0).then(|| {
            detail!(
                "report-required-fairness-check",
                containers = requirements.fairness_containers
            )
        }),
        requirements
            .second_approver
            .then(|| detail!("report-value-approval-by-a-second-person")),
    ];
    let rows = vec![
        (detail!("report-risk-assessment"), not_recorded()),
        (
            detail!("report-required-before-a-policy-is-activated"),
            join_or(required.into_iter().flatten(), detail!("report-value-nothing")),
        ),
        (
            detail!("report-failure-drills-in-the-period"),
            counts_by_kind(&history.drills),
        ),
    ];
    key_value_table("risk", detail!("report-annex-risk-management"), None, rows)
}

fn monitoring_section(history: &History, ledger: &Ledger) -> Section {
    // `policy.watch` holds the drift monitoring settings.
    let drift_monitoring = ledger.policy().map(|(_, policy)| {
        if policy.watch.is_some() {
            detail!("report-value-on")
        } else {
            detail!("report-value-off")
        }
    });
    let unacknowledged = ledger.alarms().iter().filter(|(_, alarm)| alarm.acknowledged.is_none());
    let rows = vec![
        (detail!("report-monitoring-plan"), not_recorded()),
        (
            detail!("report-drift-monitoring"),
            drift_monitoring.unwrap_or_else(not_recorded),
        ),
        (
            detail!("report-incidents-in-the-period"),
            counts_by_kind(&history.incidents.counts),
        ),
        (detail!("report-unacknowledged-alarms"), number(unacknowledged.count())),
        (detail!("report-reports-of-incidents-to-authorities"), not_recorded()),
    ];
    key_value_table("monitoring", detail!("report-annex-post-market-monitoring"), None, rows)
}

fn changes_section(changes: &EventList) -> Section {
    let rows = changes.latest.iter().map(|event| {
        let cells = [
            verbatim(format_time(event.at)),
            keyword(event.kind.replace('_', " ")),
            event.description.clone(),
            event.by.clone(),
            event.remark.clone(),
        ];
        text_row(event.entry.0.to_string(), verbatim(event.entry.0), cells)
    });
    let headings = [
        detail!("report-entry"),
        detail!("report-time"),
        detail!("report-change"),
        detail!("report-subject"),
        detail!("report-by"),
        detail!("report-reason"),
    ];
    let section = table(
        "changes",
        detail!("report-annex-changes"),
        None,
        &headings,
        rows.collect(),
    );
    with_truncation_note(section, changes)
}

fn incidents_section(incidents: &EventList) -> Section {
    let rows = incidents.latest.iter().map(|event| {
        let cells = [
            verbatim(format_time(event.at)),
            keyword(event.kind),
            event.description.clone(),
            event.remark.clone(),
        ];
        text_row(event.entry.0.to_string(), verbatim(event.entry.0), cells)
    });
    let note = detail!("report-incidents-note");
    let headings = [
        detail!("report-entry"),
        detail!("report-time"),
        detail!("report-kind"),
        detail!("report-what-happened"),
        detail!("report-acknowledged-by"),
    ];
    let section = table(
        "incidents",
        detail!("report-annex-incidents"),
        note,
        &headings,
        rows.collect(),
    );
    with_truncation_note(section, incidents)
}

fn with_truncation_note(mut section: Section, listing: &EventList) -> Section {
    if listing.total() > LISTED_MAX as u64 {
        let total = listing.total();
        let note = detail!("report-events-truncated-note", limit = LISTED_MAX, total);
        section.push_note(note);
    }
    section
}
