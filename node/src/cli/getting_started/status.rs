//! `portcullis cluster status`: prints one node's view of the cluster and assesses the cluster's health.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_domain::version::Version;
use portcullis_ledger::health_alarms::{MAX_CLOCK_SKEW_MS, is_disk_nearly_full};
use portcullis_proto::v1;
use portcullis_wire::cluster::no_quorum_message;
use serde_json::json;

use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::cli::officers::readings;
use crate::cli::operators::standby;
use crate::cli::operators::upgrade::upgrade_hint;
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash, short_digest};
use crate::output::Output;
use crate::personal_data_replication;

/// Name prefix of the alarms for lost readings.
const LOST_READINGS_PREFIX: &str = "lost:";
/// Name prefix of the alarms for lost personal records.
pub(crate) const LOST_PERSONAL_PREFIX: &str = "lost-personal:";
/// Only the leader knows the leases, and a status must not wait for an election.
const LEASES_TIMEOUT: Duration = Duration::from_secs(2);

/// The state kept outside the Raft log: replicated data, and leases.
#[derive(Default)]
struct DataStatus {
    readings: String,
    personal: String,
    leases: v1::ListLeasesResponse,
    /// Any problem listed here marks the cluster as degraded.
    problems: Vec<String>,
}

pub(crate) async fn show(cluster: &Cluster, output: &mut Output, all_placements: bool) -> Result<Exit, Failure> {
    let status = cluster.status().await?;
    let (reading_replicas, personal) = futures::join!(
        readings::fetch_replica_counts(cluster),
        personal_data_replication::fetch(cluster)
    );
    let mut data = DataStatus::default();
    if status.leader.is_some() {
        let leader = cluster.with_timeout(LEASES_TIMEOUT.min(cluster.timeout()));
        let leases = Box::pin(leader.call(&v1::ListLeasesRequest {})).await;
        data.leases = leases.unwrap_or_default();
    }
    let reading_replicas = reading_replicas.map(Some).unwrap_or_else(|failure| {
        data.problems
            .push(format!("the raw readings could not be counted: {}", failure.what));
        None
    });
    data.readings = reading_replicas
        .as_ref()
        .map(readings::describe_replication)
        .unwrap_or_default();
    let lost_count = reading_replicas
        .as_ref()
        .map_or(0, |reading_replicas| reading_replicas.lost);
    let complete = reading_replicas
        .as_ref()
        .is_some_and(readings::is_replica_check_current);
    let lost = fetch_unacknowledged_loss(cluster, &status, LOST_READINGS_PREFIX, lost_count, complete).await;
    data.problems.extend(loss_message(lost, "raw readings"));
    match &personal {
        Ok(personal) => {
            let gaps = Vec::from_iter(personal_data_replication::gaps(personal));
            let lost =
                fetch_unacknowledged_loss(cluster, &status, LOST_PERSONAL_PREFIX, personal.lost, gaps.is_empty()).await;
            data.problems.extend(loss_message(lost, "personal records"));
            let is_serving = |id: u64| {
                status
                    .nodes
                    .iter()
                    .any(|node| node.id == id && node.up && !node.leaving && node.standby.is_none())
            };
            let gaps = gaps.into_iter().filter(|(node, _)| is_serving(*node));
            data.problems.extend(gaps.map(|(_, gap)| gap));
            data.personal = personal_data_replication::summary(personal);
        }
        Err(failure) => data
            .problems
            .push(format!("the personal records could not be counted: {}", failure.what)),
    }
    let (exit, problems) = assess_health(&status, &data.problems);
    output.print_document(
        || {
            let mut json = to_json("GetStatusResponse", &status);
            if let Some(reading_replicas) = &reading_replicas {
                json["readings"] = to_json("GetReadingCopiesResponse", reading_replicas);
            }
            if let Ok(personal) = &personal {
                json["personal_data"] = to_json("GetPersonalDataCopiesResponse", personal);
            }
            json["services"] = to_json("ListLeasesResponse", &data.leases)["leases"].take();
            let joining = status.nodes.iter().filter(|node| is_joining(&status, node));
            json["joining"] = json!(Vec::from_iter(joining.map(|node| node.id)));
            json["failover_warning"] = json!(failover_warning(&status));
            json["health"] = json!(health_label(exit));
            json["troubles"] = json!(problems);
            json
        },
        |layout| render_status(&status, &data, all_placements, layout),
    )?;
    Ok(exit)
}

/// Iterates over the members that are neither standbys nor leaving.
fn serving_members(status: &v1::GetStatusResponse) -> impl Iterator<Item = &v1::Node> {
    let nodes = status.nodes.iter();
    nodes.filter(|node| !node.leaving && node.standby.is_none())
}

fn is_ready(node: &v1::Node) -> bool {
    node.up && node.not_ready.is_empty()
}

/// Returns whether the cluster has too few ready members for more than one of them to vote.
fn needs_sole_voter(status: &v1::GetStatusResponse) -> bool {
    let counted = serving_members(status).filter(|node| node.voter || is_ready(node));
    status.cluster_version >= Version::V8.number() && counted.count() < 3
}

/// Returns whether `node` has yet to catch up, or to get a vote that is due to it.
pub(crate) fn is_joining(status: &v1::GetStatusResponse, node: &v1::Node) -> bool {
    !(node.voter || node.standby.is_some() || (is_ready(node) && needs_sole_voter(status)))
}

/// Returns whether `node` is one of two members, and is about to leave the only vote to the other.
pub(crate) fn is_losing_vote(status: &v1::GetStatusResponse, node: &v1::Node) -> bool {
    let has_successor = || serving_members(status).any(|other| !other.drained && is_ready(other));
    node.voter && needs_sole_voter(status) && (status.leader != Some(node.id) || (node.drained && has_successor()))
}

/// Returns a warning if the cluster has several members, but too few voters to survive the loss of any one.
fn failover_warning(status: &v1::GetStatusResponse) -> Option<String> {
    let voters = status.nodes.iter().filter(|node| node.voter);
    let voters = Vec::from_iter(voters.map(|node| format!("node-{}", node.id)));
    (serving_members(status).count() > 1 && (1..3).contains(&voters.len())).then(|| {
        format!(
            "two members cannot fail over: nothing is decided without {}; add a third",
            voters.join(" or ")
        )
    })
}

/// Returns a message with advice on `count` lost items, or `None` if `count` is 0.
pub(crate) fn loss_message(count: u64, data_kind: &str) -> Option<String> {
    (count > 0).then(|| format!("{count} {data_kind} are lost: run `cluster import`, or acknowledge the alarm"))
}

/// Returns the number of lost items, or 0 if the loss has been acknowledged. `alarm_prefix` selects the kind of alarm,
/// and `complete` is whether `lost_count` covers all nodes.
pub(crate) async fn fetch_unacknowledged_loss(
    cluster: &Cluster,
    status: &v1::GetStatusResponse,
    alarm_prefix: &str,
    lost_count: u64,
    complete: bool,
) -> u64 {
    let alarms = match lost_count > 0 || (!complete && status.has_quorum) {
        true => loss_alarms(cluster, alarm_prefix).await,
        false => Vec::new(),
    };
    unacknowledged_loss(lost_count, complete, &alarms)
}

/// Fetches the alarms whose names start with `prefix`, each with the loss count from its name. Returns an empty list on
/// error.
async fn loss_alarms(cluster: &Cluster, prefix: &str) -> Vec<(u64, v1::Alarm)> {
    let request = v1::ListAlarmsRequest {
        with_shelved: true,
        ..Default::default()
    };
    let alarms = cluster
        .call(&request)
        .await
        .map(|response| response.alarms)
        .unwrap_or_default();
    let with_count = |alarm: v1::Alarm| Some((alarm.name.strip_prefix(prefix)?.parse().ok()?, alarm));
    alarms.into_iter().filter_map(with_count).collect()
}

/// Returns the highest count of lost readings among the acknowledged alarms.
pub(crate) async fn acknowledged_loss(cluster: &Cluster) -> Option<u64> {
    max_acknowledged(&loss_alarms(cluster, LOST_READINGS_PREFIX).await)
}

fn max_acknowledged(alarms: &[(u64, v1::Alarm)]) -> Option<u64> {
    alarms
        .iter()
        .filter(|(_, alarm)| alarm.acknowledged.is_some())
        .map(|(count, _)| *count)
        .max()
}

/// Returns the number of lost items, or 0 if that loss has been acknowledged. If `lost_count` does not cover all nodes,
/// it may omit the node that detected a loss. The counts in open alarms are then considered too.
fn unacknowledged_loss(lost_count: u64, complete: bool, alarms: &[(u64, v1::Alarm)]) -> u64 {
    // `returned_at_ms` is set once the alarm's cause has cleared.
    let is_open = |alarm: &v1::Alarm| alarm.acknowledged.is_none() && alarm.returned_at_ms.is_none();
    let open = alarms
        .iter()
        .filter(|(_, alarm)| !complete && is_open(alarm))
        .map(|(count, _)| *count);
    let lost_count = Some(lost_count).filter(|count| max_acknowledged(alarms) != Some(*count));
    open.chain(lost_count).max().unwrap_or(0)
}

fn health_label(health: Exit) -> &'static str {
    match health {
        Exit::Ok => "healthy",
        Exit::Degraded => "degraded",
        _ => "unhealthy",
    }
}

/// Returns the cluster's health as an exit code, and its problems, which include `data_problems`.
fn assess_health(status: &v1::GetStatusResponse, data_problems: &[String]) -> (Exit, Vec<String>) {
    let mut exit = if data_problems.is_empty() {
        Exit::Ok
    } else {
        Exit::Degraded
    };
    let mut problems = data_problems.to_vec();
    if status.frozen {
        exit = Exit::Degraded;
        problems
            .push("releases are frozen after a restore, until two officers confirm: see `recovery show`".to_owned());
    }
    for node in &status.nodes {
        if node.leaving {
            // A node that is leaving the cluster may be down.
        } else if !node.up {
            exit = Exit::Degraded;
            problems.push(format!("node-{} is down", node.id));
        } else if node.role == v1::NodeRole::Stopped as i32 {
            exit = Exit::Degraded;
            problems.push(format!("node-{} has stopped itself", node.id));
        } else if !node.not_ready.is_empty() && status.has_quorum && status.leader.is_some() && !is_migrating(status) {
            exit = Exit::Degraded;
            problems.push(format!("node-{} is not ready: {}", node.id, node.not_ready));
        }
        if node.up && !node.failing_tasks.is_empty() {
            exit = Exit::Degraded;
            let tasks = node.failing_tasks.join(", ");
            problems.push(format!(
                "node-{} has background tasks that keep failing ({tasks}); see its log",
                node.id
            ));
        }
        let warnings = node_warnings(node);
        if !warnings.is_empty() {
            exit = Exit::Degraded;
            problems.extend(warnings);
        }
    }
    // Logs of the same size must have the same Merkle root; otherwise the replicas have diverged.
    let mut roots: BTreeMap<u64, &v1::Node> = BTreeMap::new();
    for node in status
        .nodes
        .iter()
        .filter(|node| node.log_size > 0 && !node.root.is_empty())
    {
        let first = *roots.entry(node.log_size).or_insert(node);
        if first.root != node.root {
            exit = Exit::Unhealthy;
            problems.push(format!(
                "the logs of node-{} and node-{} differ at {} entries",
                first.id, node.id, node.log_size
            ));
        }
    }
    if !status.has_quorum || status.leader.is_none() {
        exit = Exit::Unhealthy;
        let voters = || status.nodes.iter().filter(|node| node.voter);
        let reason = match status.has_quorum {
            true => "no leader has been elected yet".to_owned(),
            false => no_quorum_message(voters().filter(|node| node.up).count(), voters().count()),
        };
        problems.insert(0, reason);
    }
    if is_migrating(status) {
        exit = Exit::Unhealthy;
        let answering = status.nodes.iter().filter(|node| node.id == status.answering_node);
        problems.splice(..0, answering.map(|node| node.not_ready.clone()));
    }
    (exit, problems)
}

/// Returns whether the data is too old to be served, so that every node gives the same reason for not being ready.
fn is_migrating(status: &v1::GetStatusResponse) -> bool {
    (1..Version::OLDEST_SERVED.number()).contains(&status.cluster_version)
}

/// Returns a node's non-fatal problems: store faults, clock skew, a wrong address, standby lag and low disk space.
fn node_warnings(node: &v1::Node) -> Vec<String> {
    let mut warnings = Vec::from_iter(node.store_faults.iter().map(|fault| fault.description.clone()));
    let skew_ms = node.clock_error_ms.unwrap_or(0);
    if skew_ms.unsigned_abs() > MAX_CLOCK_SKEW_MS {
        warnings.push(format!(
            "the clock of node-{} is {}: synchronize it, for example with NTP",
            node.id,
            describe_skew(skew_ms)
        ));
    }
    // Empty unless the node is reached at a different address than the one that the cluster expects.
    let actual_address = &node.found_at;
    if !actual_address.is_empty() {
        warnings.push(format!(
            "the cluster expects node-{} at {}, but it listens on {}: correct its address in its configuration",
            node.id, node.address, actual_address
        ));
    }
    if node.up && !node.leaving && standby::is_lagging(node, standby::LAG_MAX_MS) {
        warnings.push(format!("the standby node-{} has not caught up", node.id));
    }
    let load = node.load.unwrap_or_default();
    if is_disk_nearly_full(load.disk_free_bytes, load.disk_bytes) {
        let free = load.disk_free_bytes / 1_000_000;
        warnings.push(format!(
            "the disk of node-{} is almost full: {free} MB are free",
            node.id
        ));
    }
    warnings
}

/// Names the member that runs a service, and those that wait to take over.
fn describe_lease(lease: &v1::ServiceLease) -> String {
    let service = match lease.service() {
        v1::LeasedService::ScannerGateway => "scanner gateway",
        v1::LeasedService::EdiGateway => "EDI gateway",
        v1::LeasedService::Worker => "worker",
        v1::LeasedService::Unspecified => "unknown service",
    };
    let mut text = match lease.holder {
        Some(holder) => format!("{service} on node-{holder}"),
        None => format!("{service} on no member"),
    };
    for claimant in lease
        .claimants
        .iter()
        .filter(|claimant| Some(claimant.member) != lease.holder)
    {
        text += &match claimant.reachable_folders {
            0 => format!(", node-{} waits without its folders", claimant.member),
            _ => format!(", node-{} waits", claimant.member),
        };
    }
    text
}

/// Formats clock skew for a sentence, such as "2.0 s behind".
fn describe_skew(ms: i64) -> String {
    let span = format_duration(ms.unsigned_abs());
    match ms {
        0.. => format!("{span} ahead"),
        _ => format!("{span} behind"),
    }
}

/// Formats clock skew for a table cell, such as "-2.0 s".
fn signed_duration(ms: i64) -> String {
    let sign = match ms {
        0 => "",
        1.. => "+",
        _ => "-",
    };
    format!("{sign}{}", format_duration(ms.unsigned_abs()))
}

const NODE_COLUMNS: [Column<'_>; 17] = [
    Column::key("NODE"),
    Column::key("ADDRESS"),
    Column::key("STATE"),
    Column::main("ROLE"),
    Column::main("LAG").numeric(),
    Column::main("LAST SEEN").numeric(),
    Column::main("VERSION"),
    Column::extra("ZONE"),
    Column::extra("CERT EXPIRES"),
    Column::extra("CLOCK").numeric(),
    Column::extra("ACTORS").numeric(),
    Column::extra("DEVICES").numeric(),
    Column::extra("MEMORY").numeric(),
    Column::extra("LOG").numeric(),
    Column::extra("ROOT"),
    Column::extra("APPLIED").numeric(),
    Column::extra("TERM").numeric(),
];

fn render_status(status: &v1::GetStatusResponse, data: &DataStatus, all_placements: bool, layout: Layout) -> String {
    let (health, problems) = assess_health(status, &data.problems);
    let stages = status
        .stages
        .iter()
        .map(|stage| format!("{} {}", stage.count, words::stage(stage.stage)));
    let stages = stages.collect::<Vec<_>>().join(", ");
    let policy = status.active_policy.as_ref();
    let drill = status.drill.as_ref();
    let facts = layout.key_values(&[
        (
            "health",
            match problems.as_slice() {
                [] => health_label(health).to_owned(),
                problems => format!("{}: {}", health_label(health).to_uppercase(), problems.join("; ")),
            },
        ),
        (
            "cluster",
            format!("{}, version {}", status.cluster_id, status.cluster_version),
        ),
        ("failover", failover_warning(status).unwrap_or_default()),
        ("upgrade", upgrade_hint(status)),
        (
            "drill",
            drill
                .map(|drill| format!("{} is running, started by {}", drill.name, drill.by))
                .unwrap_or_default(),
        ),
        ("leader", or_dash(status.leader.map(|leader| format!("node-{leader}")))),
        (
            "answered by",
            format!("node-{}, {}", status.answering_node, words::role(status.role)),
        ),
        (
            "policy",
            policy
                .map(|policy| format!("{}, digest {}", policy.name, short_digest(&policy.sha256)))
                .unwrap_or_default(),
        ),
        ("drifting", status.adrift.join(", ")),
        (
            "inspections",
            match stages.as_str() {
                "" => "none open".to_owned(),
                stages => stages.to_owned(),
            },
        ),
        ("readings", data.readings.clone()),
        ("personal", data.personal.clone()),
        (
            "services",
            Vec::from_iter(data.leases.leases.iter().map(describe_lease)).join("; "),
        ),
        ("indexing", describe_building_indexes(&status.nodes)),
        ("standby lag", standby::describe_lag(&status.nodes)),
        (
            "port time",
            match status.port_speed_permille {
                0 | 1000 => layout.format_time(status.port_time_ms),
                speed => format!(
                    "{}, {} times real time",
                    layout.format_time(status.port_time_ms),
                    format_permille(speed)
                ),
            },
        ),
        (
            "fenced",
            match status.fenced_commands {
                0 => String::new(),
                count => format!("{count} outdated commands refused"),
            },
        ),
    ]);
    let max_applied = status.nodes.iter().map(|node| node.applied_command).max().unwrap_or(0);
    let nodes = status.nodes.iter().map(|node| {
        let load = node.load.unwrap_or_default();
        vec![
            format!("node-{}", node.id),
            node.address.clone(),
            node_state_label(node).to_owned(),
            node.standby
                .map_or_else(|| words::role(node.role), |_| "standby".to_owned()),
            max_applied.saturating_sub(node.applied_command).to_string(),
            or_dash(node.heartbeat_age_ms.map(format_duration)),
            or_dash(Some(&node.program_version).filter(|version| !version.is_empty())),
            or_dash(Some(&node.zone).filter(|zone| !zone.is_empty())),
            or_dash(node.certificate_expires_ms.map(|ms| layout.format_time(ms))),
            or_dash(node.clock_error_ms.map(signed_duration)),
            load.actors.to_string(),
            load.devices.to_string(),
            format!("{} MB", load.memory_bytes / 1_000_000),
            node.log_size.to_string(),
            short_digest(&node.root),
            node.applied_command.to_string(),
            node.term.to_string(),
        ]
    });
    let nodes = layout.table(&NODE_COLUMNS, nodes.collect());
    let title = match all_placements {
        true => "Actors",
        false => "Actors (--placements lists each fusion shard)",
    };
    let actors = layout.section(title, |layout| {
        render_placements(&status.placements, all_placements, layout)
    });
    format!("{facts}\n\n{nodes}\n{actors}")
}

/// Formats progress as "40 % of 800 entries".
pub(crate) fn describe_index_progress(progress: &v1::IndexProgress) -> String {
    let percent = progress.indexed.saturating_mul(100) / progress.log_size.max(1);
    format!("{percent} % of {} entries", progress.log_size)
}

fn describe_building_indexes(nodes: &[v1::Node]) -> String {
    let indexes = nodes.iter().flat_map(|node| {
        node.building_indexes.iter().map(|progress| {
            format!(
                "{} index of node-{}: {}",
                progress.index,
                node.id,
                describe_index_progress(progress)
            )
        })
    });
    Vec::from_iter(indexes).join("; ")
}

/// Returns the label for a node's `STATE` column.
pub(crate) fn node_state_label(node: &v1::Node) -> &'static str {
    match node {
        node if node.leaving => "leaving",
        node if !node.up => "DOWN",
        node if !node.not_ready.is_empty() => "NOT READY",
        node if node.drained => "drained",
        _ => "up",
    }
}

/// Renders the node that each actor runs on. Fusion shards (the actors that combine evidence into recommendations) are
/// grouped by node unless `all` is set.
fn render_placements(placements: &[v1::ActorPlacement], all: bool, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("ACTOR"),
        Column::key("NODE"),
        Column::key("STATE"),
        Column::extra("EPOCH").numeric(),
    ];
    let state = |live| if live { "running" } else { "UNPLACED" }.to_owned();
    let is_fusion = |placement: &&v1::ActorPlacement| {
        let key = placement.key.as_ref().and_then(|key| key.key.as_ref());
        matches!(key, Some(v1::actor_key::Key::FusionShard(_)))
    };
    let listed = placements.iter().filter(|placement| all || !is_fusion(placement));
    let mut rows: Vec<Vec<String>> = listed
        .map(|placement| {
            vec![
                placement.text.clone(),
                format!("node-{}", placement.node),
                state(placement.live),
                placement.epoch.to_string(),
            ]
        })
        .collect();
    if !all {
        let mut shards: BTreeMap<(u64, bool), usize> = BTreeMap::new();
        for placement in placements.iter().filter(is_fusion) {
            *shards.entry((placement.node, placement.live)).or_default() += 1;
        }
        rows.extend(shards.into_iter().map(|((node, live), count)| {
            vec![
                format!("{count} fusion shards"),
                format!("node-{node}"),
                state(live),
                "-".to_owned(),
            ]
        }));
    }
    if rows.is_empty() {
        return "none".to_owned();
    }
    layout.table(&COLUMNS, rows)
}

/// Formats thousandths as a decimal number without trailing zeros.
fn format_permille(value: u32) -> String {
    let text = format!("{}.{:03}", value / 1000, value % 1000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: u64, root: u8) -> v1::Node {
        v1::Node {
            id,
            address: format!("127.0.0.1:740{id}"),
            up: true,
            role: if id == 1 {
                v1::NodeRole::Leader
            } else {
                v1::NodeRole::Follower
            } as i32,
            term: 3,
            applied_command: 120,
            log_size: 77,
            root: vec![root; 32].into(),
            heartbeat_age_ms: Some(id * 100 - 100),
            clock_error_ms: Some(0),
            voter: true,
            program_version: "0.3.0".to_owned(),
            zone: "east".to_owned(),
            load: Some(v1::NodeLoad {
                actors: 25,
                memory_bytes: 50_000_000,
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    fn status() -> v1::GetStatusResponse {
        let placement = |key, node, text: &str| v1::ActorPlacement {
            key: Some(v1::ActorKey { key: Some(key) }),
            node,
            boot: 5,
            epoch: 9,
            live: true,
            text: text.to_owned(),
        };
        v1::GetStatusResponse {
            cluster_id: "00ff".to_owned(),
            cluster_version: 7,
            leader: Some(1),
            answering_node: 2,
            role: v1::NodeRole::Follower as i32,
            nodes: vec![node(1, 7), node(2, 7)],
            placements: vec![
                placement(v1::actor_key::Key::FusionShard(0), 1, "fusion/0"),
                placement(v1::actor_key::Key::FusionShard(1), 1, "fusion/1"),
                placement(v1::actor_key::Key::Lane(3), 2, "lane/3"),
            ],
            stages: vec![v1::StageCount {
                stage: v1::Stage::Queued as i32,
                count: 4,
            }],
            port_time_ms: 1_772_366_400_000,
            port_speed_permille: 60_000,
            has_quorum: true,
            ..Default::default()
        }
    }

    #[test]
    fn renders_healthy_cluster() {
        let expected = "\
health       healthy
cluster      00ff, version 7
failover     two members cannot fail over: nothing is decided without node-1 or node-2; add a third
leader       node-1
answered by  node-2, follower
inspections  4 queued
readings     each on two nodes
personal     on every node
port time    2026-03-01 12:00:00Z, 60 times real time

NODE    ADDRESS         STATE  ROLE      LAG  LAST SEEN  VERSION  ZONE  CERT EXPIRES  CLOCK  ACTORS  DEVICES  MEMORY  LOG  ROOT          APPLIED  TERM
node-1  127.0.0.1:7401  up     leader      0       0 ms  0.3.0    east  -              0 ms      25        0   50 MB   77  070707070707      120     3
node-2  127.0.0.1:7402  up     follower    0     100 ms  0.3.0    east  -              0 ms      25        0   50 MB   77  070707070707      120     3

Actors (--placements lists each fusion shard)
  ACTOR            NODE    STATE    EPOCH
  lane/3           node-2  running      9
  2 fusion shards  node-1  running      -
";
        let data = DataStatus {
            readings: "each on two nodes".to_owned(),
            personal: "on every node".to_owned(),
            ..DataStatus::default()
        };
        assert_eq!(render_status(&status(), &data, false, Layout::unbounded()), expected);
    }

    #[test]
    fn old_data_is_unhealthy_and_says_once_what_it_waits_for() {
        let mut status = status();
        status.cluster_version = 5;
        for node in &mut status.nodes {
            node.not_ready = "Waiting for node 3".to_owned();
        }
        assert_eq!(
            assess_health(&status, &[]),
            (Exit::Unhealthy, vec!["Waiting for node 3".to_owned()])
        );
    }

    #[test]
    fn a_second_member_has_joined_without_a_vote_until_a_third_is_ready() {
        let mut status = status();
        status.nodes[1].voter = false;
        assert!(is_joining(&status, &status.nodes[1]), "older clusters promote it");
        status.cluster_version = Version::V8.number();
        assert!(!is_joining(&status, &status.nodes[1]));
        assert_eq!(
            failover_warning(&status).unwrap(),
            "two members cannot fail over: nothing is decided without node-1; add a third"
        );
        status.nodes.push(v1::Node {
            voter: false,
            up: false,
            ..node(3, 7)
        });
        assert!(!is_joining(&status, &status.nodes[1]) && is_joining(&status, &status.nodes[2]));
        status.nodes[2].up = true;
        assert!(is_joining(&status, &status.nodes[1]));
        (status.nodes[1].voter, status.nodes[2].voter) = (true, true);
        assert_eq!(failover_warning(&status), None);
    }

    #[test]
    fn a_node_that_is_down_degrades_the_cluster() {
        let mut status = status();
        status.nodes[1].up = false;
        let (exit, problems) = assess_health(&status, &[]);
        assert_eq!((exit, problems), (Exit::Degraded, vec!["node-2 is down".to_owned()]));
        let text = render_status(&status, &DataStatus::default(), false, Layout::unbounded());
        assert!(text.starts_with("health       DEGRADED: node-2 is down\n"), "{text}");
    }

    #[test]
    fn incomplete_loss_count_falls_back_to_open_alarms() {
        let open = [(8, v1::Alarm::default())];
        let acknowledged = [(
            8,
            v1::Alarm {
                acknowledged: Some(Default::default()),
                ..Default::default()
            },
        )];
        assert_eq!(unacknowledged_loss(0, false, &open), 8);
        assert_eq!(
            unacknowledged_loss(0, true, &open),
            0,
            "imported; the alarm is about to clear"
        );
        assert_eq!(unacknowledged_loss(8, false, &acknowledged), 0);
        assert_eq!(unacknowledged_loss(9, true, &acknowledged), 9);
    }

    #[test]
    fn failing_task_degrades_cluster_and_is_named() {
        let mut status = status();
        status.nodes[1].failing_tasks = vec!["retention".to_owned()];
        let expected = "node-2 has background tasks that keep failing (retention); see its log";
        assert_eq!(assess_health(&status, &[]), (Exit::Degraded, vec![expected.to_owned()]));
    }

    #[test]
    fn lost_readings_or_unready_node_degrade_cluster() {
        assert_eq!(
            assess_health(&status(), &Vec::from_iter(loss_message(8, "raw readings"))).0,
            Exit::Degraded
        );
        let mut status = status();
        status.nodes[1].not_ready = "it lags".to_owned();
        assert_eq!(
            assess_health(&status, &[]),
            (Exit::Degraded, vec!["node-2 is not ready: it lags".to_owned()])
        );
    }

    #[test]
    fn reports_clock_skew_wrong_address_and_full_disk() {
        let mut status = status();
        status.nodes[0].clock_error_ms = Some(-2_000);
        assert_eq!(assess_health(&status, &[]).0, Exit::Ok);
        status.nodes[0].clock_error_ms = Some(-2_001);
        status.nodes[1].clock_error_ms = Some(3_600_001);
        status.nodes[1].found_at = "127.0.0.1:24033".to_owned();
        if let Some(load) = &mut status.nodes[1].load {
            (load.disk_free_bytes, load.disk_bytes) = (9_000_000, 100_000_000);
        }
        let expected = [
            "the clock of node-1 is 2.0 s behind: synchronize it, for example with NTP",
            "the clock of node-2 is 1 h 0 min ahead: synchronize it, for example with NTP",
            "the cluster expects node-2 at 127.0.0.1:7402, but it listens on 127.0.0.1:24033: correct its address in its configuration",
            "the disk of node-2 is almost full: 9 MB are free",
        ];
        assert_eq!(
            assess_health(&status, &[]),
            (Exit::Degraded, expected.map(str::to_owned).to_vec())
        );
    }

    #[test]
    fn lost_quorum_or_diverged_replica_is_unhealthy() {
        assert_eq!(assess_health(&status(), &[]).0, Exit::Ok);
        let leaderless = v1::GetStatusResponse {
            leader: None,
            has_quorum: false,
            ..status()
        };
        assert_eq!(assess_health(&leaderless, &[]).0, Exit::Unhealthy);
        let mut one_node_up = leaderless;
        one_node_up.nodes[1].up = false;
        let (_, problems) = assess_health(&one_node_up, &[]);
        assert_eq!(problems, ["No quorum: 1 of 2 nodes answers", "node-2 is down"]);
        let mut diverged = status();
        diverged.nodes[1].root = vec![8; 32].into();
        let (exit, problems) = assess_health(&diverged, &[]);
        assert_eq!(
            (exit, problems),
            (
                Exit::Unhealthy,
                vec!["the logs of node-1 and node-2 differ at 77 entries".to_owned()]
            )
        );
        // Logs of different sizes are expected to have different roots.
        diverged.nodes[1].log_size = 76;
        assert_eq!(assess_health(&diverged, &[]).0, Exit::Ok);
    }
}
