//! Builds the data governance sections, which follow the six activities of the ISO/IEC 38505-1 data accountability map.

use std::collections::BTreeSet;

use portcullis_domain::access::Role;
use portcullis_domain::ledger::Ledger;

use super::Deployment;
use super::history::History;
use super::table::{attribution, join_or, key_value_table, table, text};
use crate::document::{Cell, Row, Section};

pub(super) fn sections(history: &History, ledger: &Ledger, deployment: &Deployment) -> Vec<Section> {
    vec![
        owners_section(ledger),
        collection_section(history),
        storage_section(ledger, deployment),
        access_section(ledger),
        lineage_section(),
        distribution_section(ledger, deployment),
        disposal_section(history, ledger),
    ]
}

fn owners_section(ledger: &Ledger) -> Section {
    let row = |id: &str, data: &str, roles: &[Role], owner: String| {
        let grants = ledger.grants().filter(|(grant, _)| roles.contains(&grant.role));
        let holders: BTreeSet<String> = grants.map(|(grant, _)| grant.name.to_string()).collect();
        Row::new(
            id,
            data,
            vec![text(owner), text(join_or(roles, "")), text(join_or(holders, "nobody"))],
        )
    };
    let rules = ledger.rules().filter(|(_, rule)| !rule.has_ended(ledger.now()));
    let rule_owners: BTreeSet<_> = rules.map(|(_, rule)| &rule.spec.owner).collect();
    let targeting_roles = [Role::Analyst, Role::SeniorOfficer];
    let rows = vec![
        row(
            "declarations",
            "Declarations",
            &[Role::System, Role::Operator],
            String::new(),
        ),
        row(
            "personal_data",
            "Names, notes and photos",
            &[Role::PrivacyOfficer],
            String::new(),
        ),
        row("readings", "Raw readings", &[Role::SeniorOfficer], String::new()),
        row("policies", "Policies and models", &[Role::Analyst], String::new()),
        row("rules", "Targeting rules", &targeting_roles, join_or(rule_owners, "")),
        row("lists", "Watch lists", &targeting_roles, String::new()),
        row("log", "Decision log and roles", &[Role::Administrator], String::new()),
    ];
    let note =
        "Only targeting rules have a recorded owner. For other data, the roles that manage it are the closest record.";
    let headings = ["Data", "Owner", "Managing roles", "Holders"];
    table(
        "data_owners",
        "ISO/IEC 38505-1: data owners (current)",
        note,
        &headings,
        rows,
    )
}

fn collection_section(history: &History) -> Section {
    let sources = history.sources.iter().map(|(source, count)| {
        let cells = vec![
            text("pre-arrival notices and declarations"),
            Cell::Count(*count),
            text(""),
        ];
        Row::new(format!("system_{source}"), source.to_string(), cells)
    });
    let sensors = history.sensors.iter().map(|(sensor, count)| {
        let cells = vec![text("evidence from signed readings"), Cell::Count(*count), text("")];
        Row::new(format!("sensor_{sensor}"), sensor.to_string(), cells)
    });
    let headings = ["Source", "Data", "Inspections", "Legal basis"];
    table(
        "data_collect",
        "ISO/IEC 38505-1: collect",
        "",
        &headings,
        sources.chain(sensors).collect(),
    )
}

fn storage_section(ledger: &Ledger, deployment: &Deployment) -> Section {
    let members = ledger.roster().filter(|(_, node)| !node.removed);
    let zones: BTreeSet<&str> = members
        .map(|(id, _)| ledger.zone(id))
        .filter(|zone| !zone.is_empty())
        .collect();
    let signing = match ledger.log_keys().next_back() {
        Some(key) => format!("signed checkpoints; the newest key is from entry {}", key.entry.0),
        None => "no checkpoint has been signed".to_owned(),
    };
    let personal_data_storage =
        "in an erasable store on every node; from cluster version 3 on, the log has only commitments";
    let mut rows = vec![
        (
            "Decision log",
            format!("{} entries, on every node", ledger.log().size()),
        ),
        ("Tamper evidence", signing),
        ("Names, notes and photos", personal_data_storage.to_owned()),
        (
            "Raw readings",
            format!("{} copies, if there are as many nodes", ledger.replication_factor()),
        ),
        ("Zones", join_or(zones, "")),
        ("Disk encryption", String::new()),
        ("Backups", String::new()),
    ];
    rows.extend(
        deployment
            .security
            .iter()
            .map(|(label, value)| (label.as_str(), value.clone())),
    );
    let note =
        "Portcullis does not encrypt data at rest. Configured settings are those of the node that made this report.";
    key_value_table("data_store", "ISO/IEC 38505-1: store (current)", note, rows)
}

fn access_section(ledger: &Ledger) -> Section {
    let rows = ledger.grants().map(|(grant, record)| {
        let scope = grant
            .terminal
            .as_ref()
            .map_or_else(|| "all".to_owned(), ToString::to_string);
        let granted = attribution(&record.by, record.at, record.entry, &record.reason);
        let cells = vec![text(grant.role), text(scope), text(granted)];
        Row::new(grant.to_string(), grant.name.to_string(), cells)
    });
    let note =
        "Roles apply only with TLS. Each node records who read cases, readings and names (`portcullis access log`).";
    let headings = ["Name", "Role", "Terminals", "Granted by"];
    table(
        "data_access",
        "ISO/IEC 38505-1: report, and access (current)",
        note,
        &headings,
        rows.collect(),
    )
}

fn lineage_section() -> Section {
    let row = |id: &str, data: &str, from: &str, event: &str| Row::new(id, data, vec![text(from), text(event)]);
    let rows = vec![
        row(
            "risk",
            "Declaration risk",
            "declarations, and the policy's rules or model",
            "profiled",
        ),
        row(
            "selection",
            "Selection",
            "declaration risk, trader history, targeting rules, watch-list hits, holds and the random draw",
            "selected",
        ),
        row(
            "evidence",
            "Evidence",
            "signed readings, named by their digests, and an interpreter",
            "evidence_recorded",
        ),
        row(
            "conclusion",
            "Recommendation",
            "the listed evidence, and a policy named by its digest",
            "concluded",
        ),
        row(
            "ruling",
            "Decision",
            "one or two officers, with their reasons",
            "adjudicated, ruled",
        ),
        row(
            "outcome",
            "Outcome",
            "an officer's examination record",
            "examination_recorded",
        ),
    ];
    let note = "Each step is a log entry. `portcullis audit export` writes the lineage of one case.";
    let headings = ["Data", "Derived from", "Log event"];
    table(
        "data_lineage",
        "ISO/IEC 38505-1: decide, and lineage",
        note,
        &headings,
        rows,
    )
}

fn distribution_section(ledger: &Ledger, deployment: &Deployment) -> Section {
    let webhooks = ledger.webhooks().iter();
    let webhooks = webhooks.map(|(name, _)| (format!("Webhook {name}"), "events of the log".to_owned()));
    let shared_watch_lists = ledger.shares().map(|(name, shared_list)| {
        let description = format!(
            "answers to blinded queries against a watch list; {} so far",
            shared_list.total
        );
        (format!("Share {name}"), description)
    });
    let partners = ledger.partners();
    let partners = partners.map(|(name, _)| (format!("Partner {name}"), "blinded identifiers".to_owned()));
    let recipients = webhooks
        .chain(shared_watch_lists)
        .chain(partners)
        .chain(deployment.recipients.clone());
    let rows = recipients.enumerate().map(|(index, (name, description))| {
        Row::new(
            format!("recipient_{}", index + 1),
            name,
            vec![text(description), text("")],
        )
    });
    let note = "Permanent recipients. The destinations of exports by authorised people or systems are not recorded.";
    let headings = ["Recipient", "Receives", "Agreement"];
    table(
        "data_distribute",
        "ISO/IEC 38505-1: distribute (current)",
        note,
        &headings,
        rows.collect(),
    )
}

fn disposal_section(history: &History, ledger: &Ledger) -> Section {
    let ((reading_retention, set_by), personal_retention) = (ledger.retention(), ledger.privacy_retention());
    let days = |days: Option<u32>| days.map_or_else(|| "indefinitely".to_owned(), |days| format!("{days} days"));
    let low_space_rule = reading_retention
        .free_percent
        .map(|percent| format!("when less than {percent} % of a disk is free"));
    let set_by = set_by.map(|set_by| attribution(&set_by.by, set_by.at, set_by.entry, &set_by.reason));
    let rows = vec![
        ("Decision log", "indefinitely".to_owned()),
        ("Personal data", days(Some(personal_retention.days))),
        (
            "Personal data after a find or seizure",
            days(Some(personal_retention.found_days)),
        ),
        ("Legal holds", ledger.legal_holds().count().to_string()),
        ("Readings of released containers", days(reading_retention.released)),
        ("Readings of held containers", days(reading_retention.held)),
        ("Readings of seized containers", days(reading_retention.seized)),
        (
            "Earlier deletion of readings",
            low_space_rule.unwrap_or_else(|| "never".to_owned()),
        ),
        (
            "Retention of readings set by",
            set_by.unwrap_or_else(|| "nobody".to_owned()),
        ),
        ("Retention in backups and in the archive", String::new()),
        ("Records erased in the period", history.erased_records.to_string()),
        (
            "Inspections whose readings were deleted in the period",
            history.readings_deleted.to_string(),
        ),
        (
            "Inspections whose readings were archived in the period",
            history.readings_archived.to_string(),
        ),
    ];
    key_value_table(
        "data_dispose",
        "ISO/IEC 38505-1: dispose, and retention (current)",
        "",
        rows,
    )
}
