//! `portcullis pki cluster`: creates all certificates or join tokens for a new cluster.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_domain::access::{Name, NameKind};
use portcullis_identity::authority::{Authority, CRL_FILE, write_secret};
use serde_json::json;

use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::invitation::{Invitation, parse_listen_address};
use crate::output::Output;

/// The cluster to issue credentials for.
pub(super) struct ClusterSpec {
    /// Node addresses, in order of node ID.
    pub(super) nodes: Vec<String>,
    pub(super) administrator: Option<Name>,
    pub(super) validity: Duration,
    pub(super) write_tokens: bool,
    pub(super) zones: Vec<String>,
    /// Additional addresses to include in every node's certificate.
    pub(super) addresses: Vec<String>,
}

/// Writes the certificate or token files to `output_dir`, skipping files that already exist.
pub(super) fn create_credentials(
    output: &mut Output,
    ca_dir: &Path,
    spec: &ClusterSpec,
    output_dir: &Path,
) -> Result<(), Failure> {
    if !spec.zones.is_empty() && spec.zones.len() != spec.nodes.len() {
        let message = format!(
            "{} zones for {} nodes; give one for each",
            spec.zones.len(),
            spec.nodes.len()
        );
        return Err(Failure::usage("--zones", message));
    }
    let listen_addresses: anyhow::Result<Vec<SocketAddr>> = spec
        .nodes
        .iter()
        .filter(|_| spec.write_tokens)
        .map(|node| parse_listen_address(node))
        .collect();
    let listen_addresses = listen_addresses.map_err(|error| Failure::usage("--nodes", error.to_string()))?;
    if listen_addresses
        .iter()
        .enumerate()
        .any(|(index, listen)| listen_addresses[..index].contains(listen))
    {
        return Err(Failure::usage("--nodes", "an address is listed twice"));
    }
    let authority = match Authority::exists(ca_dir) {
        true => Authority::open(ca_dir)?,
        false => Authority::init(ca_dir, "port")?,
    };
    std::fs::create_dir_all(output_dir)
        .map_err(|error| Failure::new(Exit::Error, error.to_string()).with_field(output_dir.display().to_string()))?;
    let mut credential_files: Vec<PathBuf> = Vec::new();
    for (index, host) in spec.nodes.iter().enumerate() {
        let node = index as u64 + 1;
        let file = output_dir.join(format!(
            "node-{node}.{}",
            if spec.write_tokens { "token" } else { "pem" }
        ));
        credential_files.push(file.clone());
        if file.exists() {
            continue;
        }
        let name = Name::new(NameKind::Node, &node.to_string())
            .map_err(|error| Failure::usage("--nodes", error.to_string()))?;
        let host = listen_addresses
            .get(index)
            .map_or_else(|| host.clone(), |listen| listen.ip().to_string());
        let certificate = authority
            .issue(&name, &[vec![host], spec.addresses.clone()].concat(), spec.validity)?
            .pem;
        let content = match listen_addresses.get(index) {
            None => certificate,
            Some(listen) => Invitation {
                node,
                listen: *listen,
                // In a single-node cluster, the join list contains the node itself.
                join: listen_addresses
                    .iter()
                    .filter(|other| *other != listen || listen_addresses.len() == 1)
                    .map(ToString::to_string)
                    .collect(),
                certificate,
                revoked: files::read_text(&ca_dir.join(CRL_FILE))?,
                zone: spec.zones.get(index).cloned(),
                administrator: spec.administrator.as_ref().map(ToString::to_string),
                // The first node bootstraps the cluster, and the other nodes join it.
                first: index == 0,
                standby: false,
                shared_config: None,
                full_member: false,
            }
            .encode(),
        };
        write_secret(&file, &content)?;
    }
    if let Some(name) = &spec.administrator {
        let file = output_dir.join(format!("person-{}.pem", name.id));
        if !file.exists() {
            write_secret(&file, &authority.issue(name, &[], spec.validity)?.pem)?;
        }
        credential_files.push(file);
    }
    let next_step = match spec.write_tokens {
        true => {
            "copy only its own token to each machine, and install node 1 first: PORTCULLIS_TOKEN=/PATH/node-1.token apt install ./portcullis.deb"
        }
        false => "copy only its own file to each node (tls.certificate)",
    };
    output.print_document(
        || json!({ "dir": ca_dir, "files": credential_files }),
        |_| {
            let files: Vec<_> = credential_files.iter().map(|file| file.display().to_string()).collect();
            format!(
                "{}\nNext: {next_step}\nBack up {}, and do not store it on the nodes.",
                files.join("\n"),
                ca_dir.display()
            )
        },
    )
}
