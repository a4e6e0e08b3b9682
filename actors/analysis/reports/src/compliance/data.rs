//! Builds the data governance sections, which follow the six activities of the ISO/IEC 38505-1 data accountability map.

use std::collections::BTreeSet;

use portcullis_domain::access::Role;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_ledger::Ledger;

use super::Deployment;
use super::history::History;
use super::table::{attribution, join_or, key_value_table, not_recorded, number, table, text_row};
use crate::document::{Cell, Row, Section};
use crate::texts::{TypedCell, keyword, verbatim};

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
    let row = |id: &str, data: Detail, roles: &[Role], owner: Detail| {
        let grants = ledger.grants().filter(|(grant, _)| roles.contains(&grant.role));
        let holders: BTreeSet<String> = grants.map(|(grant, _)| grant.name.to_string()).collect();
        let roles = join_or(roles.iter().map(keyword), not_recorded());
        text_row(
            id,
            data,
            [owner, roles, join_or(holders, detail!("report-value-nobody"))],
        )
    };
    let rules = ledger
        .selecting_rules()
        .filter(|(_, rule)| !rule.has_ended(ledger.now()));
    let rule_owners: BTreeSet<_> = rules.map(|(_, rule)| &rule.spec.owner).collect();
    let targeting_roles = [Role::Analyst, Role::SeniorOfficer];
    let rows = vec![
        row(
            "declarations",
            detail!("report-declarations"),
            &[Role::System, Role::Operator],
            not_recorded(),
        ),
        row(
            "personal_data",
            detail!("report-names-notes-and-photos"),
            &[Role::PrivacyOfficer],
            not_recorded(),
        ),
        row(
            "readings",
            detail!("report-raw-readings"),
            &[Role::SeniorOfficer],
            not_recorded(),
        ),
        row(
            "policies",
            detail!("report-policies-and-models"),
            &[Role::Analyst],
            not_recorded(),
        ),
        row(
            "rules",
            detail!("report-targeting-rules"),
            &targeting_roles,
            join_or(rule_owners.iter().map(verbatim), not_recorded()),
        ),
        row("lists", detail!("report-watch-lists"), &targeting_roles, not_recorded()),
        row(
            "log",
            detail!("report-decision-log-and-roles"),
            &[Role::Administrator],
            not_recorded(),
        ),
    ];
    let note = detail!("report-data-owners-note");
    let headings = [
        detail!("report-data"),
        detail!("report-owner"),
        detail!("report-managing-roles"),
        detail!("report-holders"),
    ];
    table("data_owners", detail!("report-iso-data-owners"), note, &headings, rows)
}

fn collection_section(history: &History) -> Section {
    let row = |kind: &str, name: String, data: Detail, count: u64| {
        let cells: Vec<TypedCell> = vec![data.into(), Cell::Count(count).into(), not_recorded().into()];
        Row::typed(format!("{kind}_{name}"), verbatim(name), cells)
    };
    let sources = history.sources.iter().map(|(source, count)| {
        let data = detail!("report-value-pre-arrival-notices-and-declarations");
        row("system", source.to_string(), data, *count)
    });
    let sensors = history.sensors.iter().map(|(sensor, count)| {
        let data = detail!("report-value-evidence-from-signed-readings");
        row("sensor", sensor.to_string(), data, *count)
    });
    let headings = [
        detail!("report-source"),
        detail!("report-data"),
        detail!("report-inspections"),
        detail!("report-legal-basis"),
    ];
    table(
        "data_collect",
        detail!("report-iso-collect"),
        None,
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
        Some(key) => detail!("report-signed-checkpoints", entry = key.entry.0),
        None => detail!("report-value-no-checkpoint-has-been-signed"),
    };
    let personal_data_storage = detail!("report-value-personal-data-storage");
    let mut rows = vec![
        (
            detail!("report-decision-log"),
            detail!("report-log-size", entries = ledger.log().size()),
        ),
        (detail!("report-tamper-evidence"), signing),
        (detail!("report-names-notes-and-photos"), personal_data_storage),
        (
            detail!("report-raw-readings"),
            detail!("report-reading-copies", copies = ledger.replication_factor()),
        ),
        (detail!("report-zones"), join_or(zones, not_recorded())),
        (detail!("report-disk-encryption"), not_recorded()),
        (detail!("report-backups"), not_recorded()),
    ];
    rows.extend(deployment.security.iter().map(verbatim_pair));
    rows.extend(deployment.typed_security.clone());
    let note = detail!("report-storage-note");
    key_value_table("data_store", detail!("report-iso-store"), note, rows)
}

fn verbatim_pair((label, value): &(String, String)) -> (Detail, Detail) {
    (verbatim(label), verbatim(value))
}

fn access_section(ledger: &Ledger) -> Section {
    let rows = ledger.grants().map(|(grant, record)| {
        let scope = grant
            .terminal
            .as_ref()
            .map_or_else(|| detail!("report-value-all"), verbatim);
        let granted = attribution(&record.by, record.at, record.entry, &record.reason);
        let cells = [keyword(grant.role), scope, granted];
        text_row(grant.to_string(), verbatim(&grant.name), cells)
    });
    let note = detail!("report-access-note");
    let headings = [
        detail!("report-name"),
        detail!("report-role"),
        detail!("report-terminals"),
        detail!("report-granted-by"),
    ];
    table(
        "data_access",
        detail!("report-iso-report-and-access"),
        note,
        &headings,
        rows.collect(),
    )
}

fn lineage_section() -> Section {
    let row = |id: &str, data: Detail, from: Detail, event: &str| text_row(id, data, [from, verbatim(event)]);
    let rows = vec![
        row(
            "risk",
            detail!("report-declaration-risk"),
            detail!("report-lineage-risk"),
            "profiled",
        ),
        row(
            "selection",
            detail!("report-selection"),
            detail!("report-lineage-selection"),
            "selected",
        ),
        row(
            "evidence",
            detail!("report-evidence"),
            detail!("report-lineage-evidence"),
            "evidence_recorded",
        ),
        row(
            "conclusion",
            detail!("report-recommendation"),
            detail!("report-lineage-recommendation"),
            "concluded",
        ),
        row(
            "ruling",
            detail!("report-decision"),
            detail!("report-lineage-decision"),
            "adjudicated, ruled",
        ),
        row(
            "outcome",
            detail!("report-outcome"),
            detail!("report-lineage-outcome"),
            "examination_recorded",
        ),
    ];
    let note = detail!("report-lineage-note");
    let headings = [
        detail!("report-data"),
        detail!("report-derived-from"),
        detail!("report-log-event"),
    ];
    table(
        "data_lineage",
        detail!("report-iso-decide-and-lineage"),
        note,
        &headings,
        rows,
    )
}

fn distribution_section(ledger: &Ledger, deployment: &Deployment) -> Section {
    let webhooks = ledger.webhooks().iter();
    let webhooks = webhooks.map(|(name, _)| {
        (
            detail!("report-recipient-webhook", name),
            detail!("report-value-events-of-the-log"),
        )
    });
    let shared_watch_lists = ledger.shares().map(|(name, shared_list)| {
        let description = detail!("report-blinded-answers", count = shared_list.total);
        (detail!("report-recipient-share", name), description)
    });
    let partners = ledger.partners();
    let partners = partners.map(|(name, _)| {
        (
            detail!("report-recipient-partner", name),
            detail!("report-value-blinded-identifiers"),
        )
    });
    let recipients = webhooks
        .chain(shared_watch_lists)
        .chain(partners)
        .chain(deployment.recipients.iter().map(verbatim_pair))
        .chain(deployment.typed_recipients.clone());
    let rows = recipients.enumerate().map(|(index, (name, description))| {
        text_row(format!("recipient_{}", index + 1), name, [description, not_recorded()])
    });
    let note = detail!("report-recipients-note");
    let headings = [
        detail!("report-recipient"),
        detail!("report-receives"),
        detail!("report-agreement"),
    ];
    table(
        "data_distribute",
        detail!("report-iso-distribute"),
        note,
        &headings,
        rows.collect(),
    )
}

fn disposal_section(history: &History, ledger: &Ledger) -> Section {
    let ((reading_retention, set_by), personal_retention) = (ledger.retention(), ledger.privacy_retention());
    let days = |days: Option<u32>| {
        days.map_or_else(
            || detail!("report-value-indefinitely"),
            |days| detail!("report-retention-days", days),
        )
    };
    let low_space_rule = reading_retention
        .free_percent
        .map(|percent| detail!("report-retention-low-space", free_percent = percent));
    let set_by = set_by.map(|set_by| attribution(&set_by.by, set_by.at, set_by.entry, &set_by.reason));
    let rows = vec![
        (detail!("report-decision-log"), detail!("report-value-indefinitely")),
        (detail!("report-personal-data"), days(Some(personal_retention.days))),
        (
            detail!("report-personal-data-after-a-find-or-seizure"),
            days(Some(personal_retention.found_days)),
        ),
        (detail!("report-legal-holds"), number(ledger.legal_holds().count())),
        (
            detail!("report-readings-of-released-containers"),
            days(reading_retention.released),
        ),
        (
            detail!("report-readings-of-held-containers"),
            days(reading_retention.held),
        ),
        (
            detail!("report-readings-of-seized-containers"),
            days(reading_retention.seized),
        ),
        (
            detail!("report-earlier-deletion-of-readings"),
            low_space_rule.unwrap_or_else(|| detail!("report-value-never")),
        ),
        (
            detail!("report-retention-of-readings-set-by"),
            set_by.unwrap_or_else(|| detail!("report-value-nobody")),
        ),
        (
            detail!("report-retention-in-backups-and-in-the-archive"),
            not_recorded(),
        ),
        (
            detail!("report-records-erased-in-the-period"),
            number(history.erased_records),
        ),
        (detail!("report-readings-deleted"), number(history.readings_deleted)),
        (detail!("report-readings-archived"), number(history.readings_archived)),
    ];
    key_value_table("data_dispose", detail!("report-iso-dispose-and-retention"), None, rows)
}
