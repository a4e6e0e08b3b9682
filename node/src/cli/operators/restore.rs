//! `portcullis cluster restore` and `recover`: creates the first node of a new cluster, from a backup or from a
//! surviving node of the old cluster.

mod former_cluster;
mod undone;

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use portcullis_config::NodeConfig;
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_server::backup::{self, Backup};
use serde_json::json;

use self::undone::UndoneChanges;
use super::backup::{
    SourceArgs, create_work_dir, describe_personal_data, describe_readings, report_damage, set_private_umask,
    to_failure,
};
use crate::cli::common::this_node;
use crate::failure::{Exit, Failure};
use crate::installation::peers_of_config;
use crate::output::Output;
use crate::ownership::Owner;

/// Arguments of `portcullis cluster restore`.
#[derive(Debug, Clone, clap::Args)]
pub struct RestoreArgs {
    #[command(flatten)]
    source: SourceArgs,
    /// Configuration file of the new node, which supplies the data directory, ID and address.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["data_dir", "node_id", "address"])]
    config: Option<PathBuf>,
    /// Data directory to create.
    #[arg(long, value_name = "DIR", required_unless_present = "config")]
    data_dir: Option<PathBuf>,
    /// ID of the node. With TLS, it must match the node's certificate.
    #[arg(long, value_name = "ID", required_unless_present_any = ["config", "for_setup"])]
    node_id: Option<NodeId>,
    /// Address that the node will listen on.
    #[arg(long, value_name = "HOST:PORT", required_unless_present = "config")]
    address: Option<String>,
    /// ID of the new cluster; random by default.
    #[arg(long, value_name = "ID")]
    cluster_id: Option<ClusterId>,
    /// Make a test copy, even if the backup's cluster still runs.
    #[arg(long)]
    rehearsal: bool,
    /// Choose an unused node ID unless there is a configuration, and omit the steps that `setup` takes itself.
    #[arg(long, hide = true, conflicts_with = "node_id")]
    for_setup: bool,
}

/// Arguments of `portcullis cluster recover`.
#[derive(Debug, Clone, clap::Args)]
pub struct RecoverArgs {
    /// Configuration file of the surviving node.
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
    /// Write the new data directory here and leave the old one in place. Required if the old one is a mount point.
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
}

/// The first node of the new cluster.
struct RestoredNode {
    backup: Backup,
    cluster: ClusterId,
    node: NodeId,
    data_dir: Option<PathBuf>,
    /// Messages about the other backups that supplied personal records.
    personal_data_sources: Vec<String>,
    undone: UndoneChanges,
    /// Instructions for the operator.
    next_steps: Vec<String>,
    /// Suggested configuration for the node, if `--config` was not given.
    suggested_config: Option<String>,
}

pub(crate) async fn restore(output: &mut Output, args: &RestoreArgs) -> Result<Exit, Failure> {
    let config = args
        .config
        .as_deref()
        .map(this_node::load_config_and_identity)
        .transpose()?;
    let (data_dir, mut node, address) = match &config {
        Some(config) => (config.node.data_dir.clone(), config.node.id, this_node::address(config)),
        None => (
            args.data_dir.clone().unwrap_or_default(),
            args.node_id.unwrap_or(NodeId::NONE),
            args.address.clone().unwrap_or_default(),
        ),
    };
    if node == NodeId::NONE && !args.for_setup {
        return Err(Failure::usage(
            if config.is_some() { "node.id" } else { "--node-id" },
            "node IDs start at 1",
        ));
    }
    if !address.contains(':') {
        return Err(Failure::usage(
            "--address",
            "expected HOST:PORT, such as 127.0.0.1:7401",
        ));
    }
    set_private_umask();
    let owner = config.as_ref().and_then(|_| Owner::for_path(&data_dir));
    let cluster = args.cluster_id.unwrap_or_else(|| ClusterId(rand::random()));
    args.source.require_single_cluster().await?;
    let (key, scratch) = (args.source.key.given()?, parent_of(&data_dir));
    let stored = args.source.find_in_store(&scratch, key.clone()).await?;
    if !args.rehearsal || node == NodeId::NONE {
        let ledger = match &stored {
            Some((store, record, work_dir)) => Box::pin(store.read_ledger(record, work_dir.path())).await,
            None => backup::read_ledger(&args.source.from),
        };
        let ledger = Box::new(ledger.map_err(|error| to_failure(&error))?);
        let mut configured = config.as_ref().map(this_node::endpoints).unwrap_or_default();
        configured.extend(args.config.as_deref().map(peers_of_config).unwrap_or_default());
        if !args.rehearsal {
            former_cluster::ensure_stopped(&ledger, configured).await?;
        }
        if node == NodeId::NONE {
            let used = ledger
                .roster()
                .map(|(id, _)| id)
                .chain(ledger.nodes().map(|(id, _)| id));
            node = NodeId(used.map(|id| id.0).max().unwrap_or(0) + 1);
        }
    }
    let (restored, store) = match stored {
        Some((store, record, work_dir)) => {
            let restored = Box::pin(store.restore(&record, work_dir.path(), &data_dir, cluster, node, &address)).await;
            (restored, Some(store))
        }
        None => (
            backup::restore(&args.source.from, &data_dir, cluster, node, &address),
            None,
        ),
    };
    let mut backup = restored.map_err(|error| to_failure(&error))?;
    if args.rehearsal {
        backup::mark_as_rehearsal(&data_dir).map_err(|error| to_failure(&error))?;
    }
    let mut personal_data_sources = Vec::new();
    if let Some(mut keys) = key {
        if let Some(store) = &store {
            let backups = store.list().await.unwrap_or_default();
            backups
                .iter()
                .flat_map(|backup| &backup.key_id)
                .for_each(|id| keys.keep(id));
        }
        keys.add_to(&data_dir).map_err(|error| to_failure(&error.into()))?;
    }
    if let Some(store) = &store {
        let fill_result = store.fill_missing_records(&mut backup, &data_dir, &scratch).await;
        personal_data_sources =
            fill_result.unwrap_or_else(|error| vec![format!("the other backups could not be read: {error:#}")]);
    }
    let chown_result = owner.map(|owner| owner.chown_root_files(&data_dir)).transpose();
    chown_result.map_err(|error| to_failure(&error))?;
    let undone = UndoneChanges::find_and_store(&data_dir, backup.manifest.cluster, store.as_ref(), &scratch).await;
    let undone = undone.map_err(|error| to_failure(&error))?;
    let mut next_steps = match &config {
        _ if args.for_setup => Vec::new(),
        Some(config) => startup_steps(config, cluster),
        None => vec![format!(
            "On a non-loopback address the node needs [tls] with a certificate for node/{0}: portcullis pki issue --dir DIR node {0} --address HOST",
            node.0
        )],
    };
    if args.rehearsal {
        next_steps.push(
            "This is a test copy. Keep gateways and clients away from it, and never confirm its recovery: webhooks and e-mail \
             would resume."
                .to_owned(),
        );
    }
    next_steps
        .push("Roles that were revoked after the backup are valid again: check `portcullis access ls`.".to_owned());
    let suggested_config = (config.is_none() && !args.for_setup).then(|| {
        format!(
            "[cluster]\nid = \"{cluster}\"\n\n[node]\nid = {}\ndata_dir = {data_dir:?}\nlisten = {address:?}",
            node.0
        )
    });
    print_restore_summary(
        output,
        RestoredNode {
            backup,
            cluster,
            node,
            // Setup moves the directory afterwards.
            data_dir: Some(data_dir).filter(|_| !args.for_setup),
            personal_data_sources,
            undone,
            next_steps,
            suggested_config,
        },
    )
}

pub(crate) async fn recover(output: &mut Output, args: &RecoverArgs) -> Result<Exit, Failure> {
    let config = this_node::load_config_and_identity(&args.config)?;
    set_private_umask();
    let restored = recover_node(&config, args.to.as_deref()).await;
    print_restore_summary(output, restored.map_err(|error| to_failure(&error))?)
}

async fn recover_node(config: &NodeConfig, target_dir: Option<&Path>) -> anyhow::Result<RestoredNode> {
    let old_dir = std::fs::canonicalize(&config.node.data_dir)
        .with_context(|| format!("node.data_dir: {}", config.node.data_dir.display()))?;
    let data_dir = target_dir.unwrap_or(&old_dir).to_owned();
    let work_dir = create_work_dir(&parent_of(&data_dir))?;
    let new_dir = target_dir.map_or_else(|| work_dir.path().join("new"), Path::to_owned);
    let cluster = ClusterId(rand::random());
    let (node, backup) = backup::recover(
        &old_dir,
        work_dir.path(),
        &new_dir,
        cluster,
        &this_node::address(config),
    )
    .await?;
    Owner::for_path(&old_dir)
        .map(|owner| owner.chown_root_files(&new_dir))
        .transpose()?;
    let undone = UndoneChanges::find_and_store(&new_dir, backup.manifest.cluster, None, work_dir.path()).await?;
    let mut next_steps = startup_steps(config, cluster);
    next_steps.insert(
        0,
        format!(
            "If a backup has more than {} entries (`portcullis cluster list-backups`), restore that instead.",
            backup.manifest.size
        ),
    );
    match target_dir {
        Some(target_dir) => next_steps.insert(0, format!("Set node.data_dir = {target_dir:?}.")),
        None => {
            let mut renamed_dir = old_dir.clone().into_os_string();
            renamed_dir.push(format!(".of-cluster-{}", backup.manifest.cluster));
            let renamed_dir = PathBuf::from(renamed_dir);
            std::fs::rename(&old_dir, &renamed_dir).with_context(|| {
                format!(
                    "{} cannot be renamed; specify a new directory with --to",
                    old_dir.display()
                )
            })?;
            if let Err(error) = std::fs::rename(&new_dir, &old_dir) {
                std::fs::rename(&renamed_dir, &old_dir).with_context(|| {
                    format!(
                        "the old data directory is now {}; rename it back",
                        renamed_dir.display()
                    )
                })?;
                return Err(error).context("nothing was changed; specify a new directory with --to");
            }
            next_steps.push(format!(
                "The old data directory is kept as {}. It holds personal data: delete it once the new cluster works.",
                renamed_dir.display()
            ));
        }
    }
    Ok(RestoredNode {
        backup,
        cluster,
        node,
        data_dir: Some(data_dir),
        personal_data_sources: Vec::new(),
        undone,
        next_steps,
        suggested_config: None,
    })
}

fn parent_of(directory: &Path) -> PathBuf {
    directory
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
        .to_owned()
}

/// Returns the steps for starting the configured node as the first node of the new cluster.
fn startup_steps(config: &NodeConfig, cluster: ClusterId) -> Vec<String> {
    let mut steps = Vec::new();
    if config.cluster.id.is_some_and(|id| id != cluster) {
        steps.push(format!("Set cluster.id = \"{cluster}\"."));
    }
    // If `node.advertise` is set, new nodes may use this same configuration file and join through the peers that it
    // lists, so the peers can stay.
    if config.other_peers().next().is_some() && config.node.advertise.is_none() {
        steps.push("Remove the other nodes from [[cluster.peers]].".to_owned());
    }
    steps.push("Start the node.".to_owned());
    steps
}

fn print_restore_summary(output: &mut Output, restored: RestoredNode) -> Result<Exit, Failure> {
    let RestoredNode {
        backup:
            Backup {
                manifest,
                readings,
                personal,
                damage,
                ..
            },
        cluster,
        node,
        data_dir,
        personal_data_sources,
        undone,
        mut next_steps,
        suggested_config,
    } = restored;
    report_damage(&damage);
    next_steps.extend(undone.recovery_steps());
    next_steps.push(
        "Add nodes with IDs that the old cluster never used: `portcullis setup --invite`, `pki invite`, or without TLS `cluster join`."
            .to_owned(),
    );
    next_steps.push(
        "The log has a new origin and key: give `portcullis log key` to its witnesses, if it has any.".to_owned(),
    );
    next_steps.push("Never start another node of the old cluster; with TLS, revoke their certificates.".to_owned());
    if !readings.missing.is_empty() || personal.is_some_and(|gap| !gap.is_complete()) {
        next_steps
            .push("Recover the missing data from other disks or backups: `portcullis cluster import`.".to_owned());
    }
    next_steps.push("Set the retention rules again, if there were any: `portcullis retention set`.".to_owned());
    output.print_document(
        || {
            json!({
                "cluster_id": cluster.to_string(), "former_cluster_id": manifest.cluster.to_string(), "node": node.0,
                "log_size": manifest.size, "log_root": manifest.root.to_string(),
                "readings": readings.count, "readings_missing": readings.missing.len(), "next": next_steps,
                "undone": undone, "personal_records_missing": personal.map(|gap| gap.missing), "personal_data_sources": personal_data_sources,
                "damage": damage,
            })
        },
        |layout| {
            let mut facts = Vec::from_iter(data_dir.map(|dir| ("data directory", dir.display().to_string())));
            facts.extend([
                ("cluster", format!("{cluster}, new")),
                (
                    "restored from",
                    format!("{} of cluster {}", manifest.node, manifest.cluster),
                ),
                ("log", format!("{} entries, verified", manifest.size)),
                ("raw readings", describe_readings(&readings)),
                ("personal data", [&[describe_personal_data(personal)], &personal_data_sources[..]].concat().join("; ")),
            ]);
            let mut parts = vec![layout.key_values(&facts)];
            parts.extend(undone.render(layout));
            parts.push(layout.section("Next", |layout| layout.bullets(&next_steps)));
            parts.extend(suggested_config.map(|suggested_config| layout.section("Start the node with these settings:", |_| suggested_config)));
            parts.join("\n")
        },
    )?;
    Ok(Exit::Ok)
}
