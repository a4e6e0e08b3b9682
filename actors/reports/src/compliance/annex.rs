//! Builds the report sections for the nine points of Annex IV of the EU AI Act.

use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Policy;

use super::history::{EventList, History, LISTED_MAX};
use super::table::{join_or, key_value_table, short_digest, table, text};
use super::{Deployment, policies};
use crate::document::{Cell, Row, Section};
use crate::period::{HOUR_MS, format_time};

pub(super) fn sections(history: &History, ledger: &Ledger, deployment: &Deployment) -> Vec<Section> {
    let not_recorded_section = |id, title, item| key_value_table(id, title, "", vec![(item, String::new())]);
    let mut sections = vec![system_section(ledger, deployment), lanes_section(ledger)];
    sections.extend(policies::sections(history, deployment));
    sections.extend([
        targeting_section(ledger),
        oversight_section(history, ledger),
        policy_usage_section(history),
        metrics_section(),
        risk_section(history, ledger),
        changes_section(&history.changes),
        not_recorded_section("standards", "Annex IV 7: standards", "Harmonised standards applied"),
        not_recorded_section(
            "declaration",
            "Annex IV 8: declaration of conformity",
            "EU declaration of conformity",
        ),
        monitoring_section(history, ledger),
        incidents_section(&history.incidents),
    ]);
    sections
}

fn system_section(ledger: &Ledger, deployment: &Deployment) -> Section {
    let cluster = ledger.cluster().map(|id| format!("{} ({id})", deployment.name));
    let nodes = ledger.roster().filter(|(_, node)| !node.removed).count();
    let purpose = "Selects containers for customs controls and proposes release, review or examination from declarations and \
                   detector readings.";
    let rows = vec![
        ("Purpose", purpose.to_owned()),
        ("Provider and deployer", String::new()),
        (
            "Software",
            format!(
                "Portcullis {}, cluster version {}",
                deployment.version,
                ledger.version()
            ),
        ),
        ("Cluster", cluster.unwrap_or_default()),
        ("Nodes", nodes.to_string()),
        ("Server hardware", String::new()),
        ("Interfaces", "web console, command line, gRPC and HTTP".to_owned()),
        ("Local instructions for use", String::new()),
    ];
    key_value_table("system", "Annex IV 1: general description (current)", "", rows)
}

fn lanes_section(ledger: &Ledger) -> Section {
    let rows = ledger.lanes().map(|(id, lane)| {
        let mode = if ledger.is_observe_only(id) {
            "observe-only"
        } else {
            "enforcing"
        };
        let devices = lane
            .spec
            .devices
            .iter()
            .map(|device| format!("{} ({})", device.id, device.kind));
        let scanners = ledger.scanners_of(id).map(|device| {
            let sensors = device.sensors().into_iter().map(|sensor| sensor.to_string());
            format!("{} ({})", device.spec.id, join_or(sensors, "no scan yet"))
        });
        let devices = devices.chain(scanners);
        let cells = vec![text(&lane.spec.terminal), text(mode), text(join_or(devices, "none"))];
        Row::new(id.0.to_string(), id.to_string(), cells)
    });
    let headings = ["Lane", "Terminal", "Mode", "Devices"];
    table("lanes", "Annex IV 1: lanes (current)", "", &headings, rows.collect())
}

fn targeting_section(ledger: &Ledger) -> Section {
    let rules = ledger.rules().filter(|(_, rule)| !rule.has_ended(ledger.now()));
    let rules = rules.map(|(no, rule)| {
        let details = format!(
            "{}; {} hits, {} examined, {} finds",
            rule.spec.action.as_str(),
            rule.hits,
            rule.examined,
            rule.finds
        );
        let cells = vec![
            text(&rule.spec.owner),
            text(&rule.by),
            text(format_time(rule.at)),
            text(details),
        ];
        Row::new(format!("rule_{}", no.0), format!("Rule {}", rule.spec.name), cells)
    });
    let lists = ledger.watch_lists().map(|stored| {
        let details = format!(
            "{} entries, version {}",
            stored.list.entries,
            short_digest(&stored.list.version)
        );
        let cells = vec![text(""), text(&stored.by), text(format_time(stored.at)), text(details)];
        Row::new(
            format!("list_{}", stored.list.name),
            format!("Watch list {}", stored.list.name),
            cells,
        )
    });
    let headings = ["Name", "Owner", "Added by", "Added on", "Details"];
    let title = "Annex IV 2: targeting rules and watch lists (current)";
    table("targeting", title, "", &headings, rules.chain(lists).collect())
}

fn oversight_section(history: &History, ledger: &Ledger) -> Section {
    let describe_policy = |describe: fn(&Policy) -> String| ledger.policy().map(|(_, policy)| describe(policy));
    let two_officers = describe_policy(|policy| {
        let rules = policy.two_officers.iter();
        join_or(
            rules.map(|rule| format!("{} after {}", rule.ruling.as_str(), rule.concluded)),
            "none",
        )
    });
    let required = describe_policy(|policy| {
        let required = policy.required.iter();
        join_or(
            required.map(|rule| format!("{}, otherwise {}", rule.modality, rule.otherwise)),
            "none",
        )
    });
    let automatic =
        "A release needs no officer. Officers decide cases that are held, and can hold a released container.";
    let rows = vec![
        ("Automatic decisions", automatic.to_owned()),
        ("Decisions by officers in the period", history.rulings.to_string()),
        ("Decisions that need two officers", two_officers.unwrap_or_default()),
        ("Required evidence", required.unwrap_or_default()),
        ("Training of officers", String::new()),
    ];
    key_value_table("oversight", "Annex IV 3: human oversight (current)", "", rows)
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
    let note = "A container counts for the policy that was active when it was notified. Intervals are 95 %.";
    let headings = ["Policy", "Notified", "Hold rate", "Hit rate"];
    let mut section = table("use", "Annex IV 3: policies in use", note, &headings, rows.collect());
    let definitions = [
        "Containers notified in the period.",
        "Recommendations whose evidence called for a review or an examination, of all recommendations.",
        "Examinations with a find, of all recorded examinations.",
    ];
    for (column, definition) in section.columns.iter_mut().zip(definitions) {
        definition.clone_into(&mut column.definition);
    }
    section
}

fn metrics_section() -> Section {
    let note = "Only examined containers have a known outcome, so a hit rate says nothing about misses. The kpi report estimates \
                misses from the random sample, and the fairness report compares groups.";
    let rows = vec![("The port's justification of its metrics and thresholds", String::new())];
    key_value_table("metrics", "Annex IV 4: suitability of the metrics", note, rows)
}

fn risk_section(history: &History, ledger: &Ledger) -> Section {
    let requirements = ledger.rollout().requirements;
    let required = [
        requirements.evaluation.then(|| "an evaluation".to_owned()),
        (requirements.shadow_ms > 0)
            .then(|| format!("{} hours in shadow", requirements.shadow_ms as f64 / HOUR_MS as f64)),
        (requirements.shadow_containers > 0)
            .then(|| format!("{} containers in shadow", requirements.shadow_containers)),
        (requirements.fairness_containers > 0)
            .then(|| format!("a fairness check on {} containers", requirements.fairness_containers)),
        requirements
            .second_approver
            .then(|| "approval by a second person".to_owned()),
    ];
    let drills = history
        .drills
        .iter()
        .map(|(verdict, count)| format!("{verdict}: {count}"));
    let rows = vec![
        ("Risk assessment", String::new()),
        (
            "Required before a policy is activated",
            join_or(required.into_iter().flatten(), "nothing"),
        ),
        ("Failure drills in the period", join_or(drills, "none")),
    ];
    key_value_table("risk", "Annex IV 5: risk management (current)", "", rows)
}

fn monitoring_section(history: &History, ledger: &Ledger) -> Section {
    // `policy.watch` holds the drift monitoring settings.
    let drift_monitoring = ledger
        .policy()
        .map(|(_, policy)| if policy.watch.is_some() { "on" } else { "off" });
    let incidents = history
        .incidents
        .counts
        .iter()
        .map(|(kind, count)| format!("{kind}: {count}"));
    let unacknowledged = ledger.alarms().iter().filter(|(_, alarm)| alarm.acknowledged.is_none());
    let rows = vec![
        ("Monitoring plan", String::new()),
        ("Drift monitoring", drift_monitoring.unwrap_or_default().to_owned()),
        ("Incidents in the period", join_or(incidents, "none")),
        ("Unacknowledged alarms", unacknowledged.count().to_string()),
        ("Reports of incidents to authorities", String::new()),
    ];
    key_value_table("monitoring", "Annex IV 9: post-market monitoring (current)", "", rows)
}

fn changes_section(changes: &EventList) -> Section {
    let rows = changes.latest.iter().map(|event| {
        let cells = [
            format_time(event.at),
            event.kind.replace('_', " "),
            event.description.clone(),
            event.by.clone(),
            event.remark.clone(),
        ];
        Row::new(
            event.entry.0.to_string(),
            event.entry.0.to_string(),
            cells.map(text).into(),
        )
    });
    let headings = ["Entry", "Time", "Change", "Subject", "By", "Reason"];
    let section = table("changes", "Annex IV 6: changes", "", &headings, rows.collect());
    with_truncation_note(section, changes)
}

fn incidents_section(incidents: &EventList) -> Section {
    let rows = incidents.latest.iter().map(|event| {
        let cells = [
            format_time(event.at),
            event.kind.to_owned(),
            event.description.clone(),
            event.remark.clone(),
        ];
        Row::new(
            event.entry.0.to_string(),
            event.entry.0.to_string(),
            cells.map(text).into(),
        )
    });
    let note = "Logged alarms, drift, canary rollbacks, exits without a release, decisions without the second \
                officer, nodes that went down (even if planned) and restores. Radiation alarms concern cargo and are \
                left out. The policy in use at the time is not necessarily the cause.";
    let headings = ["Entry", "Time", "Kind", "What happened", "Acknowledged by"];
    let section = table("incidents", "Annex IV 9: incidents", note, &headings, rows.collect());
    with_truncation_note(section, incidents)
}

fn with_truncation_note(mut section: Section, listing: &EventList) -> Section {
    if listing.total() > LISTED_MAX as u64 {
        let total = listing.total();
        let note = format!("These are the latest {LISTED_MAX} of {total}. Choose a shorter period for the others.");
        section.notes.push(note);
    }
    section
}
