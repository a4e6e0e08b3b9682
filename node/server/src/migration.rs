//! Moves a cluster whose data is too old to serve to the newest cluster version.
//!
//! Until then a node runs Raft alone: no actors, only the tasks that membership needs, and only the calls that let an
//! operator see and remove a dead member. Each node records that it supports the newest version, and the leader activates
//! it once all have. Both steps are ordinary log entries, so a node may be killed at any point.

use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody};
use portcullis_domain::event::Actor;
use portcullis_domain::id::{BootId, NodeId};
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;
use portcullis_wire::audience::Audience;
use portcullis_wire::upgrade::{
    LIST_UNPASSED_COMMAND, MAKE_OPTIONAL_COMMAND, RULE_CHANGES, encode_newly_due_devices, encode_unpassed_releases,
};
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;
use crate::applied_config::config_command;

/// How often a node checks for its next step.
const STEP_INTERVAL: Duration = Duration::from_millis(200);
/// The principal that activates the newest version.
const PRINCIPAL: &str = "migration";

/// The tasks that run before the node serves. They keep the Raft group, its members and their copies of data working.
pub(crate) const EARLY_TASKS: [&str; 15] = [
    "bootstrap",
    "certificate-reload",
    "discovery",
    "disk-space",
    "enrolment",
    "failure-detector",
    "heartbeats",
    "links",
    "membership",
    "migration",
    "neighbours",
    "personal-data",
    "personal-data-refill",
    "readiness",
    "state-log",
];

/// The public calls that are answered during a migration: those that show and change the membership.
const EARLY_CALLS: [&str; 10] = [
    "AlarmService/ListAlarms",
    "ClusterService/GetDiagnostics",
    "ClusterService/GetNodeStatus",
    "ClusterService/GetStatus",
    "ClusterService/InitCluster",
    "ClusterService/RemoveNode",
    "ClusterService/TransferLeader",
    "JobService/ListLeases",
    "PrivacyService/GetPersonalDataCopies",
    "ReadingService/GetReadingCopies",
];

/// Returns whether a call to this gRPC path is answered during a migration.
pub(crate) fn allows_call(path: &str) -> bool {
    let public_method = path.strip_prefix("/portcullis.v1.");
    public_method.is_none_or(|method| EARLY_CALLS.contains(&method))
}

/// Returns what the migration is waiting for, or `None` if the data needs none.
pub(crate) fn waiting_reason(consensus: &Consensus) -> Option<String> {
    let version = consensus.with_ledger(|ledger| ledger.needs_migration().then(|| ledger.version()))?;
    let mut outdated = outdated_members(consensus);
    outdated.retain(|node| node.0 != consensus.node());
    let next_step = if consensus.leadership().borrow().leader.is_none() {
        "There is no leader: start the other members, or use `portcullis cluster recover` if they are lost".to_owned()
    } else if outdated.is_empty() {
        "That is under way".to_owned()
    } else {
        let nodes = Vec::from_iter(outdated.iter().map(|node| format!("node {}", node.0)));
        format!(
            "Waiting for {}: start it with that release, or use `portcullis cluster remove` if it is lost",
            nodes.join(" and ")
        )
    };
    Some(format!(
        "The data has cluster version {version}, and is upgraded once every member runs {}. {next_step}",
        Version::NEWEST.program()
    ))
}

/// Migrates the data if necessary, and cancels `serving` once the ledger has a version that this binary serves.
pub(crate) async fn run(consensus: Consensus, serving: CancellationToken) {
    let mut log_size = consensus.watch_log_size();
    let mut logged_reason = None;
    let was_served = consensus.with_ledger(Ledger::is_served);
    while !consensus.with_ledger(Ledger::is_served) {
        // Wait first: a new cluster, and a node that replays its log, pass through old versions for a moment.
        let upgraded = log_size.wait_for(|_| consensus.with_ledger(Ledger::is_served));
        if tokio::time::timeout(STEP_INTERVAL, upgraded)
            .await
            .is_ok_and(|upgraded| upgraded.is_ok())
        {
            break;
        }
        let reason = waiting_reason(&consensus);
        if let Some(why) = reason.as_ref().filter(|_| reason != logged_reason) {
            tracing::warn!(why, "waiting to upgrade");
        }
        logged_reason = reason;
        if let Some(command) = next_command(&consensus) {
            let outcome = consensus.propose(vec![command]).await;
            tracing::debug!(?outcome, "proposed a step of the upgrade");
        }
    }
    serving.cancel();
    if !was_served && consensus.with_ledger(is_migrated) {
        block_in_place(|| log_changes(&consensus.view().ledger));
    }
}

/// Returns whether a migration activated the ledger's version.
fn is_migrated(ledger: &Ledger) -> bool {
    let actor = ledger.version_activation().map(|activation| &activation.by);
    matches!(actor, Some(Actor::External { principal, .. }) if principal.as_str() == PRINCIPAL)
}

/// Logs what `cluster upgrade finish` would have printed: the new rules, the devices that become due, and the releases
/// that predate the rules.
fn log_changes(ledger: &Ledger) {
    tracing::warn!(
        version = ledger.version(),
        changes = RULE_CHANGES.join(" "),
        "the cluster was upgraded"
    );
    for due in encode_newly_due_devices(ledger) {
        tracing::warn!(
            lane = due.lane,
            devices = due.devices.join(", "),
            make_optional = MAKE_OPTIONAL_COMMAND,
            "devices that the policy did not require are now due"
        );
    }
    let (count, releases) = encode_unpassed_releases(ledger, Audience::Customs);
    if count > 0 {
        tracing::warn!(
            count,
            list_all = LIST_UNPASSED_COMMAND,
            "containers with a failed or missing check stay released"
        );
    }
    for release in releases {
        tracing::warn!(
            container = release.equipment_id,
            failed = release.failed.join(", "),
            not_made = release.not_made.join(", "),
            "a released container has a failed or missing check"
        );
    }
}

/// Returns the members that have not recorded their support for the newest version.
fn outdated_members(consensus: &Consensus) -> Vec<NodeId> {
    let members = consensus.members().into_keys().map(NodeId);
    let blockers = consensus.with_ledger(|ledger| ledger.upgrade_blockers(Version::NEWEST, members));
    Vec::from_iter(blockers.iter().map(|blocker| blocker.node))
}

fn next_command(consensus: &Consensus) -> Option<Command> {
    let (node, ledger) = (NodeId(consensus.node()), &consensus.view().ledger);
    // A restored ledger has no cluster until the leader has logged the restore.
    if !ledger.needs_migration() || ledger.cluster().is_none() || consensus.leadership().borrow().leader.is_none() {
        return None;
    }
    let outdated = outdated_members(consensus);
    if outdated.contains(&node) {
        // The actors register again, with the process's boot id and capacity. Until then nothing can be placed here.
        let registration = ClusterCommand::NodeUp {
            node,
            boot: BootId(rand::random::<u64>() >> 1),
            expect: ledger.node(node).map(|record| record.boot),
            capacity: 0,
            version: Version::NEWEST.number(),
        };
        return Some(command_without_timestamp(
            CommandBody::Cluster(registration),
            String::new(),
        ));
    }
    if !consensus.is_leader() {
        return None;
    }
    // After a restore, the ledger still lists the former cluster's processes as up.
    let members = consensus.members();
    let is_former = |node: NodeId| !members.contains_key(&node.0) && ledger.enrolment(node).is_none();
    if let Some((node, record)) = ledger.nodes().find(|(node, record)| record.up && is_former(*node)) {
        let down = ClusterCommand::NodeDown {
            node,
            boot: record.boot,
        };
        return Some(command_without_timestamp(CommandBody::Cluster(down), String::new()));
    }
    if !outdated.is_empty() {
        return None;
    }
    let version = Version::NEWEST;
    let request = format!("migration-{}", ledger.last_command_no().0);
    config_command(
        request,
        Some(PRINCIPAL.to_owned()),
        ExternalBody::FinishUpgrade { version },
    )
}
