//! `portcullis cluster`: its subcommands, and the handlers of `init`, `drain`, `undrain`, `remove`, `replace` and
//! `transfer-leader`.

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_domain::id::NodeId;
use portcullis_proto::v1;
use portcullis_wire::context::Context;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout_at};

use super::backup::key::{BackupKeyArgs, KeyArgs};
use super::backup::{BackupArgs, CheckBackupArgs, TestRestoreArgs};
use super::node::NodeRunArgs;
use super::promote::PromoteArgs;
use super::restore::{RecoverArgs, RestoreArgs};
use super::secrets::{self, ReplaceSecretsArgs};
use super::upgrade;
use super::upgrade::UpgradeCommand;
use super::wait::WaitArgs;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::getting_started::status;
use crate::cli::json::to_json;
use crate::cli::officers::readings;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};
use crate::personal_data_replication;

/// `portcullis cluster`.
#[derive(Debug, Clone, Subcommand)]
pub enum ClusterCommand {
    /// Show health, leader, nodes and where tasks run.
    ///
    /// Exit codes: 0 healthy, 10 no quorum, 11 degraded.
    Status {
        /// List every fusion shard instead of counting them by node.
        #[arg(long)]
        placements: bool,
    },
    /// Wait until every node is up, ready and caught up, and has its raw readings and personal data. Use it between the steps of a
    /// rolling upgrade or a repair.
    ///
    /// After --timeout, exits with code 3 and prints the reasons. Only heartbeats received after the command starts
    /// count, so a node that was just stopped does not pass.
    #[command(after_help = "\
Examples:
  portcullis cluster wait --timeout 2m
  portcullis cluster wait --node 3 --runs 0.8.0 --timeout 2m")]
    Wait(WaitArgs),
    /// Set the number of replicas of each raw reading. Replicas are spread across zones first.
    #[command(visible_alias = "set-replicas")]
    SetCopies {
        /// Number of replicas, 2 to 9; the cluster default is 2.
        copies: u32,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Set the office's name, or whether it receives manifests.
    SetOffice {
        /// The name on slips: one line of at most 120 characters.
        #[arg(long, required_unless_present = "manifests", conflicts_with = "manifests")]
        name: Option<String>,
        /// Whether the office receives manifests. With no, containers are released without a check of goods or parties.
        #[arg(long, value_name = "yes|no", value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
        manifests: Option<bool>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Recover lost raw readings and personal data from a backup or from the data directory of a removed node.
    ///
    /// The exit code is 11 if some are still missing afterwards.
    #[command(name = "import", visible_alias = "import-readings")]
    ImportReadings {
        /// Unused data directory or personal data store, backup directory, or URL of a backup store.
        #[arg(long, value_name = "DIR|URL")]
        from: PathBuf,
        #[command(flatten)]
        key: KeyArgs,
    },
    /// Bootstrap a new cluster from running nodes that are not in a cluster yet.
    #[command(after_help = "\
Example:
  portcullis cluster init --members 1=127.0.0.1:7401,2=127.0.0.1:7402,3=127.0.0.1:7403")]
    Init {
        /// Members of the cluster; by default only the node that receives the request. Repeat or separate with commas.
        #[arg(long, value_name = "ID=HOST:PORT", value_delimiter = ',', value_parser = parse_member)]
        members: Vec<(NodeId, String)>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Run a new node that joins the cluster named under cluster.join in its configuration.
    Join(NodeRunArgs),
    /// Take a node out of service. It hands over its tasks and leadership, and remains a member.
    Drain {
        /// Node ID, such as 3.
        node: NodeId,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Return a drained node to service.
    Undrain {
        /// Node ID, such as 3.
        node: NodeId,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Remove a node permanently. Its ID is never reused.
    Remove {
        /// Node ID, such as 3.
        node: NodeId,
        /// Remove a node that is down, even if it may hold the only copy of some raw readings or personal data.
        #[arg(long)]
        force: bool,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Replace a node: wait until the new one has caught up, then remove the old one.
    #[command(after_help = "\
Example:
  portcullis cluster replace 3 --with 127.0.0.1:7404")]
    Replace {
        /// ID of the old node, such as 3.
        old: NodeId,
        /// ID or address of the new node, which must be running and joining the cluster.
        #[arg(long, value_name = "ID|HOST:PORT")]
        with: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// After a theft, replace the secrets that were on a member's disk, and list who must replace the rest.
    ///
    /// Remove the stolen member first. The command replaces the keys of the random draw and the log, and the secrets of
    /// webhooks. Nobody is locked out, and it is safe to repeat. The exit code is 11 if a webhook has failed.
    #[command(after_help = "\
Example:
  portcullis cluster replace-secrets --reason \"machine 2 was stolen\"")]
    ReplaceSecrets(ReplaceSecretsArgs),
    /// Back up a node on this machine: state, decision log, raw readings, personal data and access log.
    ///
    /// The node can keep running. A backup to a directory is full. A backup to a store (URL) is incremental and prunes
    /// old backups. The exit code is 1 if readings or personal records are damaged or missing.
    #[command(after_help = "\
Examples:
  portcullis cluster backup --config /etc/portcullis/node.toml --to s3://backups/north
  portcullis cluster backup --data-dir data-3 --to backup-3")]
    Backup(BackupArgs),
    /// List the backups in a store.
    ListBackups {
        /// URL of the store.
        #[arg(long, value_name = "URL")]
        from: String,
    },
    /// Verify every byte of a backup without restoring it.
    ///
    /// The exit code is 12 if it is damaged, or if readings or personal records are missing.
    CheckBackup(CheckBackupArgs),
    /// Restore the newest backup of a store into a temporary directory (TMPDIR), open it, and delete it.
    ///
    /// The exit code is 12 if the backup is damaged or incomplete.
    #[command(after_help = "\
Example:
  portcullis cluster test-restore --config /etc/portcullis/node.toml --from s3://backups/north")]
    TestRestore(TestRestoreArgs),
    /// Confirm that you have the recovery key, which a restore needs. In a cluster without `setup`, first create it.
    ///
    /// Run it on one member; the others follow within seconds.
    #[command(after_help = "\
Example:
  portcullis cluster backup-key")]
    BackupKey(BackupKeyArgs),
    /// Verify a backup and create a new cluster from it.
    ///
    /// Writes the data directory of the new cluster's first node. Other nodes join it with empty directories and new
    /// IDs. If a node of the old cluster survives, `cluster recover` loses less data.
    #[command(after_help = "\
Examples:
  portcullis cluster restore --config /etc/portcullis/node.toml --from s3://backups/north
  portcullis cluster restore --from backup-3 --data-dir data-11 --node-id 11 --address 127.0.0.1:7411")]
    Restore(RestoreArgs),
    /// Create a new cluster from the last surviving node after a permanent loss of quorum. Keeps all of that node's
    /// data.
    ///
    /// Stop the node first. Its data directory is kept beside the new one. The other nodes of the old cluster must never run again.
    Recover(RecoverArgs),
    /// Promote the standby on this machine to a new cluster, after the loss of the main site.
    ///
    /// The standby can keep running. The new cluster releases nothing until two officers confirm: see `recovery show`.
    /// Nodes of the former cluster stop permanently when they reach it.
    #[command(after_help = "\
Example:
  portcullis cluster promote --config /etc/portcullis/node.toml")]
    Promote(PromoteArgs),
    /// Make a voter a standby, which keeps its data. Use it to fail back after a promotion.
    Demote {
        /// Node ID, such as 4.
        node: NodeId,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Transfer leadership to another voter. Of two members, the new leader also gets the only vote.
    TransferLeader {
        /// ID of the new leader; by default a healthy, undrained voter.
        node: Option<NodeId>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show the state of an upgrade, or finish it once all nodes run the new binary.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
}

/// Poll interval while waiting for a node to catch up or leave.
const POLL_INTERVAL: std::time::Duration = std::time::Duration::from_millis(250);
/// Limits the queries after a removal, because the removed node may be the only endpoint.
const REMOVAL_REPORT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: ClusterCommand) -> Result<Exit, Failure> {
    match command {
        ClusterCommand::Status { placements } => status::show(cluster, output, placements).await,
        ClusterCommand::Init { members, options } => init(cluster, output, members, &options).await,
        ClusterCommand::Drain { node, options } => set_drained(cluster, output, node, true, &options).await,
        ClusterCommand::Undrain { node, options } => set_drained(cluster, output, node, false, &options).await,
        ClusterCommand::Remove { node, force, options } => {
            let context = build_context(&options, None)?;
            remove(cluster, output, node, force, None, &context).await
        }
        ClusterCommand::Demote { node, options } => {
            let context = build_context(&options, None)?;
            let request = v1::DemoteNodeRequest {
                context: to_proto_context(&context),
                node: node.0,
            };
            let message = format!(
                "{node} is now a standby; `cluster wait --node {}` passes once all data is replicated",
                node.0
            );
            print_receipt(
                output,
                cluster.call(&request).await?.applied,
                &context,
                json!({ "node": node.0 }),
                &message,
            )
        }
        ClusterCommand::Replace { old, with, options } => replace(cluster, output, old, &with, &options).await,
        ClusterCommand::ReplaceSecrets(args) => Box::pin(secrets::replace(cluster, output, args)).await,
        ClusterCommand::TransferLeader { node, options } => transfer_leader(cluster, output, node, &options).await,
        ClusterCommand::Upgrade(command) => upgrade::run(cluster, output, command).await,
        ClusterCommand::SetCopies {
            copies,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::SetReadingCopiesRequest {
                context: to_proto_context(&context),
                copies,
                reason,
            };
            let message = format!(
                "Each raw reading is now replicated to {copies} nodes, if the cluster has that many; `cluster status` shows the progress"
            );
            print_receipt(
                output,
                cluster.call(&request).await?.applied,
                &context,
                json!({ "copies": copies }),
                &message,
            )
        }
        ClusterCommand::SetOffice {
            name,
            manifests,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::SetOfficeNameRequest {
                context: to_proto_context(&context),
                name: name.unwrap_or_default(),
                receives_manifests: manifests,
            };
            let applied = cluster.call(&request).await?.applied;
            let message = match manifests {
                None => "The office's name is set",
                Some(true) => "Laden containers wait for their manifests",
                Some(false) => "Containers do not wait for manifests",
            };
            print_receipt(output, applied, &context, json!({}), message)
        }
        // Handled before this function is reached: `join` runs a node, and `crate::cli::run` dispatches the rest.
        ClusterCommand::Join(_)
        | ClusterCommand::Wait(_)
        | ClusterCommand::Backup(_)
        | ClusterCommand::ListBackups { .. }
        | ClusterCommand::ImportReadings { .. }
        | ClusterCommand::CheckBackup(_)
        | ClusterCommand::TestRestore(_)
        | ClusterCommand::BackupKey(_)
        | ClusterCommand::Restore(_)
        | ClusterCommand::Promote(_)
        | ClusterCommand::Recover(_) => Ok(Exit::Ok),
    }
}

async fn init(
    cluster: &Cluster,
    output: &mut Output,
    members: Vec<(NodeId, String)>,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let members: Vec<_> = members
        .into_iter()
        .map(|(node, address)| v1::FoundingMember { node: node.0, address })
        .collect();
    let response = cluster
        .call(&v1::InitClusterRequest {
            context: to_proto_context(&context),
            members: members.clone(),
        })
        .await?;
    output.print_document(
        || json!({ "cluster_id": response.cluster_id, "members": members.len().max(1) }),
        |_| format!("Bootstrapped cluster {}", response.cluster_id),
    )?;
    Ok(Exit::Ok)
}

async fn set_drained(
    cluster: &Cluster,
    output: &mut Output,
    node: NodeId,
    drained: bool,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let (encoded_context, node_id) = (to_proto_context(&context), node.0);
    let applied = if drained {
        let request = v1::DrainNodeRequest {
            context: encoded_context,
            node: node_id,
        };
        cluster.call(&request).await?.applied
    } else {
        let request = v1::UndrainNodeRequest {
            context: encoded_context,
            node: node_id,
        };
        cluster.call(&request).await?.applied
    };
    let message = match drained {
        true => format!("{node} is drained: its tasks move to other nodes, and it remains a member"),
        false => format!("{node} is back in service"),
    };
    let extra_fields = json!({ "node": node.0, "drained": drained });
    print_receipt(output, applied, &context, extra_fields, &message)
}

async fn remove(
    cluster: &Cluster,
    output: &mut Output,
    node: NodeId,
    force: bool,
    replaced_by: Option<u64>,
    context: &Context,
) -> Result<Exit, Failure> {
    let request = v1::RemoveNodeRequest {
        context: to_proto_context(context),
        node: node.0,
        force,
    };
    let deadline = Instant::now() + cluster.timeout();
    let removed = cluster.call(&request).await?;
    // A node ends each call after `limits.call_ms`, which may be sooner than `--timeout`.
    let mut removal_finished = removed.left;
    while !removal_finished && let Ok(Ok(status)) = timeout_at(deadline, cluster.status()).await {
        removal_finished = status.nodes.iter().all(|member| member.id != node.0);
        sleep(POLL_INTERVAL).await;
    }
    let mut extra_fields = json!({ "node": node.0, "left": removal_finished });
    if let Some(new) = replaced_by {
        extra_fields["replaced_by"] = json!(new);
    }
    let mut message = match removal_finished {
        true => format!("{node} has left the cluster permanently"),
        false if force => format!("{node} is leaving the cluster; the leader completes the removal automatically"),
        false => format!(
            "{node} is leaving the cluster once its data is on other nodes; the leader completes the removal automatically"
        ),
    };
    let cluster = &cluster.with_timeout(REMOVAL_REPORT_TIMEOUT.min(cluster.timeout()));
    if let Some(copies) = readings::wait_for_replication(cluster).await {
        extra_fields["readings"] = to_json("GetReadingCopiesResponse", &copies);
        message = format!("{message}; raw readings: {}", readings::describe_replication(&copies));
    }
    if let Ok(copies) = personal_data_replication::fetch(cluster).await
        && !copies.nodes.is_empty()
    {
        extra_fields["personal_data"] = to_json("GetPersonalDataCopiesResponse", &copies);
        message = format!(
            "{message}; personal data: {}",
            personal_data_replication::summary(&copies)
        );
    }
    message += ". Keep its data directory until `cluster wait` passes and `cluster status` reports no loss. Then delete it: erasures \
             of personal data do not reach it";
    print_receipt(output, removed.applied, context, extra_fields, &message)
}

async fn replace(
    cluster: &Cluster,
    output: &mut Output,
    old: NodeId,
    replacement: &str,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let new_id: Option<NodeId> = replacement.parse().ok();
    let is_replacement = |node: &v1::Node| match new_id {
        Some(new_id) => node.id == new_id.0,
        None => node.address == replacement,
    };
    if new_id == Some(old) {
        return Err(Failure::usage(
            "--with",
            "a node cannot replace itself; the new node needs a new ID",
        ));
    }
    let deadline = Instant::now() + cluster.timeout();
    let mut printed_waiting = false;
    let new = loop {
        let status = cluster.status().await?;
        let found = status.nodes.iter().find(|node| is_replacement(node));
        if let Some(new) = found.filter(|node| node.up && node.standby.is_none() && !status::is_joining(&status, node))
        {
            if new.id == old.0 {
                return Err(Failure::usage(
                    "--with",
                    format!("{replacement} is the address of {old} itself"),
                ));
            }
            // Print the member count, because the cluster shrinks if the "new" node was already a member.
            let stays = |node: &&v1::Node| node.id != old.0 && !node.leaving && node.standby.is_none();
            let remaining = status.nodes.iter().filter(stays);
            print_stderr(format!("Members that remain without {old}: {}.", remaining.count()));
            break new.id;
        }
        if Instant::now() >= deadline {
            let message = match found {
                Some(node) if node.standby.is_some() => format!("node-{} is a standby", node.id),
                Some(node) => format!("node-{} has not caught up yet", node.id),
                None => format!("{replacement} is not a member of the cluster"),
            };
            return Err(Failure::new(Exit::Unreachable, message)
                .with_field("--with")
                .with_hint("start the new node with `portcullis cluster join`, or wait longer with --timeout"));
        }
        if !printed_waiting {
            print_stderr(format!("Waiting for {replacement} to catch up ..."));
            printed_waiting = true;
        }
        sleep(POLL_INTERVAL).await;
    };
    remove(cluster, output, old, false, Some(new), &context).await
}

async fn transfer_leader(
    cluster: &Cluster,
    output: &mut Output,
    node: Option<NodeId>,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let response = cluster
        .call(&v1::TransferLeaderRequest {
            context: to_proto_context(&context),
            node: node.map(|node| node.0),
        })
        .await?;
    output.print_document(
        || json!({ "leader": response.leader, "held_us": response.held_us }),
        |_| {
            let pause = std::time::Duration::from_micros(response.held_us);
            format!(
                "node-{} is the leader now; commands were paused for {:.1} ms",
                response.leader,
                pause.as_secs_f64() * 1e3
            )
        },
    )?;
    Ok(Exit::Ok)
}

fn parse_member(text: &str) -> Result<(NodeId, String), String> {
    let member = text.split_once('=').and_then(|(node, address)| {
        let node: NodeId = node.trim().parse().ok()?;
        (address.contains(':') && node != NodeId::NONE).then(|| (node, address.trim().to_owned()))
    });
    member.ok_or_else(|| "expected a node ID and its address, such as 1=127.0.0.1:7401".to_owned())
}
