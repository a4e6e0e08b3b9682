//! `portcullis cluster backup`, `check-backup` and `restore`: on folders of this machine.

use std::path::Path;
use std::time::Instant;

use anyhow::Context as _;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use portcullis_client::nodes::Nodes;
use portcullis_consensus::NamedReadings;
use portcullis_domain::id::{ClusterId, Digest, NodeId};
use portcullis_proto::v1;
use portcullis_server::backup::{self, Backup, Manifest, RunningNodes, SNAPSHOT_WITHIN};
use serde_json::{Value, json};

use super::client::Cluster;
use super::failure::{Exit, Failure};
use super::output::{Output, remark};
use super::readings;
use super::screen::Screen;

impl RunningNodes for Cluster {
    fn readings(&self, digest: Digest) -> BoxFuture<'_, anyhow::Result<Option<bytes::Bytes>>> {
        readings::from_elsewhere(self, digest).boxed()
    }

    fn write_state(&self, node: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
        async move {
            let status = self.ask(&v1::GetStatusRequest {}).await;
            let status = status.map_err(|failure| anyhow::anyhow!("{}", failure.what))?;
            let found = status.nodes.iter().find(|known| known.id == node.0);
            let found = found.with_context(|| format!("{node} is not a member of the cluster that answers"))?;
            let only = Nodes::new([found.address.as_str()], SNAPSHOT_WITHIN)?;
            let until = Instant::now() + SNAPSHOT_WITHIN;
            let mut position = 0;
            while Instant::now() < until {
                let answer = only.ask(&v1::WriteStateRequest { node: node.0, position }).await;
                let answer = answer.map_err(|unanswered| anyhow::anyhow!("{node}: {}", unanswered.status.message()))?;
                if answer.written {
                    return Ok(());
                }
                position = answer.position;
            }
            anyhow::bail!(
                "{node} has not written its state in {} s; look at its disk",
                SNAPSHOT_WITHIN.as_secs()
            )
        }
        .boxed()
    }
}

pub(super) async fn make(
    cluster: &Cluster,
    output: &mut Output,
    data_dir: &Path,
    to: &Path,
    with_readings: bool,
) -> Result<Exit, Failure> {
    let made = backup::make(data_dir, to, with_readings, cluster).await;
    let Backup {
        manifest,
        readings,
        unasked,
    } = made.map_err(|error| failed(&error))?;
    output.document(
        || {
            let mut told = told(&manifest);
            told["readings"] = readings.count.into();
            told["readings_missing"] = readings.missing.len().into();
            told
        },
        |screen| {
            let counted = match with_readings {
                true => counted(&readings),
                false => "left out".to_owned(),
            };
            facts(&manifest, to, screen, &[("raw readings", counted)])
        },
    )?;
    if with_readings && !readings.missing.is_empty() {
        let why = unasked.map_or("no node that was asked has them".to_owned(), |why| {
            format!("nobody gave them: {why}")
        });
        remark(format!(
            "The backup lacks {} of {} raw readings; {why}. To have them, back the node up again while others run, and name \
             these with --endpoint.",
            readings.missing.len(),
            readings.count
        ));
        return Ok(Exit::Error);
    }
    Ok(Exit::Ok)
}

/// Reads a backup to its last byte.
pub(super) fn check(output: &mut Output, from: &Path) -> Result<Exit, Failure> {
    let manifest = backup::verify(from).map_err(|error| failed(&error))?;
    output.document(|| told(&manifest), |screen| facts(&manifest, from, screen, &[]))?;
    Ok(Exit::Ok)
}

fn told(manifest: &Manifest) -> Value {
    json!({
        "cluster_id": manifest.cluster.to_string(), "node": manifest.node.0, "log_size": manifest.size,
        "log_root": manifest.root.to_string(), "command_number": manifest.command.0,
        "files": manifest.files.len(), "bytes": manifest.bytes(),
    })
}

fn facts(manifest: &Manifest, at: &Path, screen: Screen, more: &[(&str, String)]) -> String {
    let size = format!("{} bytes in {} files", manifest.bytes(), manifest.files.len());
    let mut facts = vec![
        ("backup", at.display().to_string()),
        ("cluster", manifest.cluster.to_string()),
        ("node", manifest.node.to_string()),
        ("log", format!("{} entries, verified", manifest.size)),
        ("log root", manifest.root.to_string()),
    ];
    facts.extend(more.iter().cloned());
    facts.push(("size", size));
    screen.facts(&facts)
}

/// How many readings a backup has.
fn counted(readings: &NamedReadings) -> String {
    match readings.missing.len() {
        0 => format!("all {}", readings.count),
        missing => format!("{} of {} ARE MISSING", missing, readings.count),
    }
}

pub(super) fn restore(
    output: &mut Output,
    from: &Path,
    data_dir: &Path,
    node: NodeId,
    address: &str,
    cluster: Option<ClusterId>,
) -> Result<Exit, Failure> {
    if node == NodeId::NONE {
        return Err(Failure::usage("--node-id", "node IDs start at 1"));
    }
    if !address.contains(':') {
        return Err(Failure::usage(
            "--address",
            "expected HOST:PORT, such as 127.0.0.1:7401",
        ));
    }
    let cluster = cluster.unwrap_or_else(|| ClusterId(rand::random()));
    let restored = backup::restore(from, data_dir, cluster, node, address);
    let Backup { manifest, readings, .. } = restored.map_err(|error| failed(&error))?;
    output.document(
        || {
            json!({
                "cluster_id": cluster.to_string(), "former_cluster_id": manifest.cluster.to_string(), "node": node.0,
                "log_size": manifest.size, "log_root": manifest.root.to_string(),
                "readings": readings.count, "readings_missing": readings.missing.len(),
            })
        },
        |screen| {
            let facts = screen.facts(&[
                ("data directory", data_dir.display().to_string()),
                ("cluster", format!("{cluster}, new")),
                (
                    "restored from",
                    format!("{} of cluster {}", manifest.node, manifest.cluster),
                ),
                ("log", format!("{} entries, verified", manifest.size)),
                ("raw readings", counted(&readings)),
            ]);
            let start = format!(
                "[cluster]\nid = \"{cluster}\"\n\n[node]\nid = {}\ndata_dir = \"{}\"\nlisten = \"{address}\"",
                node.0,
                data_dir.display()
            );
            format!(
                "{facts}\n{}",
                screen.section("Start the node with these settings:", |_| start)
            )
        },
    )?;
    Ok(Exit::Ok)
}

fn failed(error: &anyhow::Error) -> Failure {
    Failure::new(Exit::Error, format!("{error:#}"))
}
