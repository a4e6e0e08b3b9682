//! `portcullis debug`: collects diagnostics from all nodes into a support bundle, and streams local files as a tar
//! archive.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::OpenOptions;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use flate2::Compression;
use flate2::write::GzEncoder;
use portcullis_client::call::call;
use portcullis_client::channel::channel;
use portcullis_proto::v1;
use serde_json::json;

use super::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, remark};
use crate::time;

/// Collect diagnostics for troubleshooting.
#[derive(Debug, Clone, Subcommand)]
pub enum DebugCommand {
    /// Collect status, configuration, metrics and recent log lines of all nodes in one file.
    ///
    /// Works without a leader, and records the error for each unreachable node. The bundle contains no keys or personal
    /// names, but does contain host names and container IDs: review it before you share it.
    Bundle {
        /// File to create; by default portcullis-debug-TIME.tar.gz in the current directory.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// Write a local file or directory to standard output as a tar archive, to copy it out of a container that has no `tar`.
    ///
    /// A copy of a running node's data directory is inconsistent: make a backup, and copy that.
    #[command(after_help = "\
Example:
  portcullis debug tar /tmp/backup > backup.tar")]
    Tar {
        /// File or directory. Symbolic links inside a directory are stored as links.
        path: PathBuf,
    },
}

const ANSWER: Duration = Duration::from_secs(5);

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: DebugCommand) -> Result<Exit, Failure> {
    match command {
        DebugCommand::Bundle { to } => collect(cluster, output, to).await,
        DebugCommand::Tar { path } => stream_tar(&path),
    }
}

fn stream_tar(path: &Path) -> Result<Exit, Failure> {
    if io::stdout().is_terminal() {
        let failure = Failure::new(Exit::Usage, "a terminal would corrupt the archive");
        return Err(failure.next("redirect standard output, and run `kubectl exec` or `docker exec` without -t"));
    }
    let written = std::fs::canonicalize(path).and_then(|source| {
        let name = path.file_name().map_or(Path::new("."), Path::new);
        let mut archive = tar::Builder::new(io::BufWriter::new(io::stdout().lock()));
        archive.follow_symlinks(false);
        match source.is_dir() {
            true => archive.append_dir_all(name, &source)?,
            false => archive.append_path_with_name(&source, name)?,
        }
        archive.into_inner()?.flush()
    });
    written.map(|()| Exit::Ok).map_err(|error| {
        Failure::new(Exit::Error, format!("cannot be archived: {error}"))
            .field(path.display().to_string())
            .next("discard the output, and check the path and its permissions")
    })
}

async fn collect(cluster: &Cluster, output: &mut Output, to: Option<PathBuf>) -> Result<Exit, Failure> {
    let now = time::now();
    let to = to.unwrap_or_else(|| {
        let name = time::with_day(now).replace([':', ' '], "-");
        PathBuf::from(format!("portcullis-debug-{name}.tar.gz"))
    });
    let mut bundle = Bundle::new(now / 1000);
    let status = cluster.ask(&v1::GetStatusRequest {}).await;
    let mut addresses: BTreeSet<String> = cluster.addresses().into_iter().collect();
    if let Ok(status) = &status {
        addresses.extend(status.nodes.iter().map(|node| match node.found_at.as_str() {
            "" => node.address.clone(),
            found => found.to_owned(),
        }));
        bundle.add("cluster.json", &pretty(&to_json("GetStatusResponse", status)))?;
    }
    let asked = addresses.into_iter().map(async |address| {
        let answer = call(&channel(&address), &v1::GetDiagnosticsRequest {}, ANSWER).await;
        (address, answer)
    });
    let (mut nodes, mut silent) = (BTreeSet::new(), BTreeMap::new());
    for (address, answer) in futures::future::join_all(asked).await {
        match answer {
            Ok(answer) => {
                let node = answer.status.as_ref().and_then(|status| status.node.as_ref());
                let node = node.map_or(0, |node| node.id);
                // A node may have several addresses.
                if nodes.insert(node) {
                    bundle.add_node(node, &answer)?;
                }
            }
            Err(status) => {
                silent.insert(address, status.message().to_owned());
            }
        }
    }
    if nodes.is_empty() {
        let why = silent.values().next().cloned().unwrap_or_default();
        let failure = Failure::new(Exit::Unreachable, format!("no node returned diagnostics: {why}"));
        return Err(failure.next("specify the nodes with --endpoint; the operator or administrator role is required"));
    }
    let silent: BTreeMap<_, _> = match &status {
        // Failed addresses do not matter if every member responded at some address.
        Ok(status) if status.nodes.iter().all(|node| nodes.contains(&node.id)) => BTreeMap::new(),
        _ => silent,
    };
    let about =
        json!({ "made": time::with_day(now), "program": env!("CARGO_PKG_VERSION"), "nodes": nodes, "silent": silent });
    bundle.add("about.json", &pretty(&about))?;
    write(&to, &bundle.finish()?)?;
    output.document(
        || json!({ "file": to.display().to_string(), "nodes": nodes, "silent": silent }),
        |_| format!("Wrote {} with diagnostics from {}.", to.display(), count(nodes.len())),
    )?;
    for (address, why) in &silent {
        remark(format!("no diagnostics from {address}: {why}"));
    }
    Ok(if silent.is_empty() { Exit::Ok } else { Exit::Degraded })
}

fn count(nodes: usize) -> String {
    match nodes {
        1 => "one node".to_owned(),
        more => format!("{more} nodes"),
    }
}

fn pretty(json: &serde_json::Value) -> String {
    format!("{json:#}\n")
}

fn write(to: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let file = OpenOptions::new().write(true).create_new(true).open(to);
    file.and_then(|mut file| file.write_all(bytes)).map_err(|error| {
        Failure::new(Exit::Error, format!("cannot write the file: {error}")).field(to.display().to_string())
    })
}

struct Bundle {
    archive: tar::Builder<GzEncoder<Vec<u8>>>,
    made: u64,
}

impl Bundle {
    /// `mtime_secs` is the modification time of every archived file, in seconds since 1970.
    fn new(made: u64) -> Self {
        Self {
            archive: tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default())),
            made,
        }
    }

    fn add(&mut self, name: &str, text: &str) -> Result<(), Failure> {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(self.made);
        let path = Path::new("portcullis-debug").join(name);
        let added = self.archive.append_data(&mut header, path, text.as_bytes());
        added.map_err(|error| failed(&error))
    }

    fn add_node(&mut self, node: u64, answer: &v1::GetDiagnosticsResponse) -> Result<(), Failure> {
        let status = answer.status.clone().unwrap_or_default();
        let status = pretty(&to_json("GetNodeStatusResponse", &status));
        self.add(&format!("node-{node}/status.json"), &status)?;
        self.add(&format!("node-{node}/configuration.toml"), &answer.configuration)?;
        self.add(&format!("node-{node}/figures.txt"), &answer.figures)?;
        self.add(&format!("node-{node}/log.txt"), &(answer.log.join("\n") + "\n"))
    }

    fn finish(self) -> Result<Vec<u8>, Failure> {
        let packed = self.archive.into_inner().and_then(GzEncoder::finish);
        packed.map_err(|error| failed(&error))
    }
}

fn failed(error: &io::Error) -> Failure {
    Failure::new(Exit::Error, format!("cannot create the bundle: {error}"))
}
