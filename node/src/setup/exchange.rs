//! Exchanges this machine's part of the installation with the copy in the cluster (`docs/adr/installation.md`).

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use portcullis_client::identity::{Credentials, connect_as, set_credentials};
use portcullis_domain::access::{Name, NameKind};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::version::Version;
use portcullis_identity::authority::{Authority, replace_secret};
use portcullis_identity::recovery_key::WRAPPING_KEY_FILE;
use portcullis_identity::{Identity, IdentityFiles};
use portcullis_proto::v1;
use portcullis_server::access::methods::invited_node;
use portcullis_server::process::INVALID_SETTINGS_MARKER;
use portcullis_wire::status::WriteFailure;
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::certificates::{self, LIFETIME};
use super::configuration::node_id;
use super::merge::{Baseline, baseline, merge};
use super::stored::{CA_CERTIFICATE, CA_KEY, Files, Renewal, Stored};
use super::{gateway_key, shared_files};
use crate::client::Cluster;
use crate::installation::{
    ENVIRONMENT_FILE, GATEWAY_KEY, Installation, NODE_IDENTITY, PUBLIC_HALVES, ROOT_IDENTITY, Settings,
};
use crate::member_keys::MemberKeys;
use crate::output::print_stderr;

const STATE_FILE: &str = ".exchange.json";
/// Exists from an exchange that changes this machine's files until the gateways and the worker have restarted.
pub(super) const RESTART_MARKER: &str = ".restart-pending";
/// What a plain member sends in place of a key once it uses its new certificate. Its earlier keys are then revoked.
pub(super) const INSTALLED: &[u8] = b"installed";
/// Nodes reread the list of certificates several times in this period, so a new one works when its command ends.
const LIST_DELAY: Duration = Duration::from_millis(700);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const CALL_TIMEOUT: Duration = Duration::from_secs(15);
/// Attempts to store a change while other members store theirs.
pub(super) const ATTEMPTS: usize = 5;

/// The result of this machine's last exchange.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct State {
    generation: u64,
    baseline: Baseline,
    revoked_nodes: BTreeSet<u64>,
    /// The id of this machine's node, if the cluster has removed or revoked it.
    excluded: Option<u64>,
}

impl State {
    /// Without a state, all of this machine's files count as changed.
    pub(super) fn load(installation: &Installation) -> Self {
        let content = std::fs::read(installation.config_path(STATE_FILE)).unwrap_or_default();
        serde_json::from_slice(&content).unwrap_or_default()
    }

    fn save(&self, installation: &Installation) -> anyhow::Result<()> {
        let (path, text) = (installation.config_path(STATE_FILE), serde_json::to_string(self)?);
        if std::fs::read_to_string(&path).ok().as_ref() != Some(&text) {
            replace_secret(&path, &text)?;
        }
        Ok(())
    }

    /// Records that this machine has just received `stored`. Files that it had before count as its own changes.
    pub(super) fn start(installation: &Installation, stored: &Stored) -> anyhow::Result<()> {
        let (mut files, _) = shared_files::collect(installation)?;
        files.retain(|name, content| {
            let shared = stored.files.get(name);
            shared.is_some_and(|shared| name != ENVIRONMENT_FILE || shared == content)
        });
        let state = Self {
            generation: stored.generation,
            baseline: baseline(&files),
            revoked_nodes: stored.revoked_nodes.clone(),
            ..Self::default()
        };
        state.save(installation)
    }
}

/// Fails if the last exchange showed that this machine's node was removed or revoked.
pub(super) fn ensure_member(installation: &Installation) -> anyhow::Result<()> {
    let id = node_id(installation).0;
    ensure!(
        State::load(installation).excluded != Some(id),
        "node {id} was removed or revoked, so it gets no certificate; delete its data directory, and join again with a \
         token from `portcullis setup --invite`"
    );
    Ok(())
}

/// Returns a client, if some node accepts connections. A process has one identity, so only the first `identity` counts.
pub(super) async fn connect(identity: &Path, endpoints: &[String]) -> anyhow::Result<Cluster> {
    let probes = endpoints
        .iter()
        .map(|endpoint| timeout(CONNECT_TIMEOUT, TcpStream::connect(endpoint.as_str())));
    let probes = futures::future::join_all(probes).await;
    let open = endpoints
        .iter()
        .zip(probes)
        .filter(|(_, probe)| matches!(probe, Ok(Ok(_))));
    let open = Vec::from_iter(open.map(|(endpoint, _)| endpoint.clone()));
    ensure!(!open.is_empty(), "no node responds at {}", endpoints.join(", "));
    set_credentials(Credentials::read(identity)?);
    Cluster::new(&open, CALL_TIMEOUT).map_err(|failure| anyhow!("{failure}"))
}

pub(super) async fn fetch(cluster: &Cluster) -> anyhow::Result<v1::GetInstallationResponse> {
    let response = Box::pin(cluster.call(&v1::GetInstallationRequest {})).await;
    response.map_err(|failure| anyhow!("{failure}"))
}

/// Replaces the stored installation. Returns `false` if it is no longer the one of `remote`.
pub(super) async fn store(
    cluster: &Cluster,
    remote: &v1::GetInstallationResponse,
    content: Vec<u8>,
) -> anyhow::Result<bool> {
    let request = v1::PutInstallationRequest {
        context: request_context(ROOT_IDENTITY.name),
        expected_version: remote.version,
        content: content.into(),
    };
    match Box::pin(cluster.call(&request)).await {
        Err(failure) if failure.reason.as_deref() == Some("INSTALLATION_CHANGED") => return Ok(false),
        result => drop(result.map_err(|failure| anyhow!("{failure}"))?),
    }
    tokio::time::sleep(LIST_DELAY).await;
    Ok(true)
}

/// Returns whether no member of 0.7.0 can be left.
async fn is_upgraded(cluster: &Cluster) -> anyhow::Result<bool> {
    let status = Box::pin(cluster.call(&v1::GetStatusRequest {})).await;
    Ok(status.map_err(|failure| anyhow!("{failure}"))?.cluster_version >= Version::V8.number())
}

/// Fetches with the node's certificate. That is how a machine learns that root's is revoked, or its node removed.
/// It asks all members, because a removed node has no quorum to answer with.
async fn fetch_as_node(
    installation: &Installation,
    settings: &Settings,
) -> anyhow::Result<v1::GetInstallationResponse> {
    let files = IdentityFiles::from_bundle(installation.config_path(NODE_IDENTITY.file));
    let (identity, endpoints) = (Identity::read(files, Vec::new())?, settings.endpoints());
    let mut responses = FuturesUnordered::from_iter(endpoints.iter().map(|address| fetch_from(address, &identity)));
    while let Some(response) = responses.next().await {
        let error = match response {
            Ok(remote) => return Ok(remote),
            Err(error) => error,
        };
        if let Some(WriteFailure::Refused { reason, .. }) = error.downcast_ref().map(WriteFailure::from_status)
            && reason == RefusalReason::NodeRemoved.as_str()
        {
            let mut state = State::load(installation);
            state.excluded = Some(node_id(installation).0);
            state.save(installation)?;
            return Err(error);
        }
    }
    bail!("no member answers this machine's node")
}

async fn fetch_from(address: &str, identity: &Identity) -> anyhow::Result<v1::GetInstallationResponse> {
    let endpoint = tonic::transport::Endpoint::from_shared(format!("http://{address}"))?;
    let channel = timeout(CALL_TIMEOUT, Box::pin(connect_as(&endpoint, identity.clone()))).await??;
    let call = portcullis_client::call::call(&channel, &v1::GetInstallationRequest {}, CALL_TIMEOUT);
    Ok(Box::pin(call).await?)
}

pub(super) fn request_context(principal: &str) -> Option<v1::RequestContext> {
    Some(v1::RequestContext {
        source: "setup".to_owned(),
        request_id: format!("{:032x}", rand::random::<u128>()),
        principal: principal.to_owned(),
    })
}

pub(super) fn node_name(id: u64) -> anyhow::Result<Name> {
    Name::new(NameKind::Node, &id.to_string()).map_err(|error| anyhow!("{error}"))
}

/// Returns the addresses of the voting members other than node `own_id`.
pub(super) fn peers(remote: &v1::GetInstallationResponse, own_id: u64) -> Vec<String> {
    let is_peer = |member: &&v1::InstallationMember| !member.removed && !member.standby && member.id != own_id;
    let peers = remote.members.iter().filter(is_peer);
    peers.map(|member| member.address.clone()).collect()
}

/// Stores a full member's changes in the cluster, and applies those of the other members. `invited` is a node with
/// the certificate of its token. Returns the cluster's response, with the content that it has now.
pub(super) async fn exchange(
    installation: &Installation,
    settings: &Settings,
    keys: &MemberKeys,
    invited: Option<(u64, &str)>,
) -> anyhow::Result<v1::GetInstallationResponse> {
    for _ in 0..ATTEMPTS {
        let cluster = connect(&installation.config_path(ROOT_IDENTITY.file), &settings.endpoints()).await?;
        let (mut remote, is_root_accepted) = match fetch(&cluster).await {
            Ok(remote) => (remote, true),
            Err(error) => (fetch_as_node(installation, settings).await.map_err(|_| error)?, false),
        };
        let mut state = State::load(installation);
        let current = read_remote(installation, &remote, keys)?;
        let mut next = merge_certificates(installation, &remote, &current, &mut state)?;
        if !is_root_accepted {
            ensure_member(installation)?;
            certificates::issue_due(installation, settings, &[ROOT_IDENTITY])?;
            continue;
        }
        if current.generation < state.generation || current.files.is_empty() {
            // The cluster has lost changes in a restore, and this machine still has them.
            state.baseline.clear();
        }
        // A mistake in the settings must not hold up revocations and renewals.
        // A former member stores only the lists, so that the others learn of what it has issued to itself.
        let valid_files = ensure_member(installation).and_then(|()| {
            let collected = collect_valid(installation, &state.baseline);
            report_validity(installation, collected.is_ok());
            collected.context("this machine's settings are invalid; correct them")
        });
        if let Ok((own, references)) = &valid_files {
            next.references.extend(references.iter().cloned());
            next.files = merge(&state.baseline, own, next.files)?;
            // A member that has lost one of these gets it back, instead of taking it from all others.
            for name in [CA_CERTIFICATE, CA_KEY, GATEWAY_KEY, WRAPPING_KEY_FILE, PUBLIC_HALVES] {
                if let Some(content) = current.files.get(name) {
                    next.files.entry(name.to_owned()).or_insert_with(|| content.clone());
                }
            }
        }
        if !next.needs_recovery_key() || keys.recovery.is_none() || is_upgraded(&cluster).await? {
            next.use_member_key(keys)?;
        }
        if let Some((node, certificate)) = invited {
            next.invite(node, certificate, keys)?;
        }
        if next != current && !next.files.is_empty() {
            next.generation = next.generation.max(state.generation) + 1;
            let content = next.encode(keys)?;
            if !store(&cluster, &remote, content.clone()).await? {
                continue;
            }
            remote.content = content.into();
        }
        receive(installation, &valid_files?.0, &next, state)?;
        return Ok(remote);
    }
    bail!("the cluster has not accepted the change; the next attempt is in a minute")
}

/// Makes this machine's node raise or clear its alarm. A failure must not hold up revocations and renewals.
pub(super) fn report_validity(installation: &Installation, are_settings_valid: bool) {
    if are_settings_valid {
        let _ = std::fs::remove_file(installation.config_path(INVALID_SETTINGS_MARKER));
    } else if let Err(error) = installation.write_config(INVALID_SETTINGS_MARKER, "") {
        print_stderr(format!("The invalid settings raise no alarm: {error:#}"));
    }
}

/// Collects this machine's shared files, and validates them if they have changed since the `last` exchange.
fn collect_valid(installation: &Installation, last: &Baseline) -> anyhow::Result<(Files, BTreeSet<String>)> {
    let (files, references) = shared_files::collect(installation)?;
    if baseline(&files) != *last {
        shared_files::validate(installation)?;
    }
    Ok((files, references))
}

/// Returns the cluster's copy, or an empty one if this machine's is to replace it.
fn read_remote(
    installation: &Installation,
    remote: &v1::GetInstallationResponse,
    keys: &MemberKeys,
) -> anyhow::Result<Stored> {
    if remote.version == 0 || remote.lost {
        return Ok(Stored::default());
    }
    if let Some(stored) = Stored::decode(&remote.content, keys)? {
        return Ok(stored);
    }
    ensure!(
        peers(remote, node_id(installation).0).is_empty(),
        "the other members have another recovery key; give it with `portcullis setup --recovery-key FILE`"
    );
    // This machine was restored without the former key. If it kept the CA, it also keeps that CA's revocations.
    let (former, authority) = (
        Stored::decode_public(&remote.content)?,
        certificates::open_ca(installation)?,
    );
    let mut stored = Stored::default();
    if former.files.get(CA_CERTIFICATE).map(Vec::as_slice) == Some(authority.certificate().as_bytes()) {
        (stored.lists.issued, stored.lists.revoked) = (former.lists.issued, former.lists.revoked);
    }
    Ok(stored)
}

/// Merges the CA's lists and answers the nodes' requests. Returns `current` with the results.
fn merge_certificates(
    installation: &Installation,
    remote: &v1::GetInstallationResponse,
    current: &Stored,
    state: &mut State,
) -> anyhow::Result<Stored> {
    let (authority, own_id) = (certificates::open_ca(installation)?, node_id(installation).0);
    let _lock: File = installation.lock_ca()?;
    // Decided before the merge, which may bring a certificate that a revoked member has issued to itself since.
    for member in &remote.members {
        // The only member revokes its own certificate to change its key.
        let may_continue = member.id == own_id && peers(remote, own_id).is_empty();
        if !may_continue && unrevoked_certificates(&authority, member.id)? == Some(0) {
            state.revoked_nodes.insert(member.id);
        }
    }
    state.revoked_nodes.extend(&current.revoked_nodes);
    authority.merge(&current.lists)?;
    for id in &state.revoked_nodes {
        if unrevoked_certificates(&authority, *id)?.is_some_and(|count| count > 0) {
            authority.revoke(&node_name(*id)?)?;
            print_stderr(format!(
                "Node {id} was revoked, so its newer certificate is revoked too. Replace it: portcullis setup --invite IP --replace {id}"
            ));
        }
    }
    let removed = remote.members.iter().filter(|member| member.removed);
    authority.revoke_held_by(&removed.map(|member| member.id).collect())?;
    let has_joined = |node: u64| remote.members.iter().any(|member| member.id == node);
    for record in authority.records()?.iter().filter(|record| !record.revoked) {
        if invited_node(&record.name).is_some_and(|node| has_joined(node.0)) {
            authority.revoke(&record.name.parse().map_err(|error| anyhow!("{error}"))?)?;
        }
    }
    let mut next = current.clone();
    next.invitations.retain(|node, _| !has_joined(*node));
    next.renewals
        .retain(|node, _| remote.requests.iter().any(|request| request.node == *node));
    for request in &remote.requests {
        if request.public_key == INSTALLED {
            if let Some(renewal) = next.renewals.remove(&request.node) {
                authority.revoke_other_keys(&renewal.chain)?;
            }
            continue;
        }
        let public_key = hex::encode(&request.public_key);
        let is_answered = |renewal: &Renewal| renewal.public_key == public_key;
        if state.revoked_nodes.contains(&request.node) || next.renewals.get(&request.node).is_some_and(is_answered) {
            continue;
        }
        match authority.renew_for_key(&node_name(request.node)?, &request.public_key, LIFETIME) {
            Ok(chain) => drop(next.renewals.insert(request.node, Renewal { public_key, chain })),
            Err(error) => print_stderr(format!("Node {} gets no certificate: {error}", request.node)),
        }
    }
    next.lists = authority.lists()?;
    next.revoked_nodes.clone_from(&state.revoked_nodes);
    let is_removed = remote
        .members
        .iter()
        .any(|member| member.id == own_id && member.removed);
    state.excluded = (is_removed || state.revoked_nodes.contains(&own_id)).then_some(own_id);
    state.save(installation)?;
    Ok(next)
}

/// Returns `None` if the CA has issued nothing to the node.
fn unrevoked_certificates(authority: &Authority, node: u64) -> anyhow::Result<Option<usize>> {
    let (mut records, name) = (authority.records()?, format!("node/{node}"));
    records.retain(|record| record.name == name);
    Ok((!records.is_empty()).then(|| records.iter().filter(|record| !record.revoked).count()))
}

/// Writes the files of `stored` that differ from this machine's `own`, and saves the new baseline.
pub(super) fn receive(
    installation: &Installation,
    own: &Files,
    stored: &Stored,
    mut state: State,
) -> anyhow::Result<()> {
    let mut changed = stored.files.clone();
    changed.retain(|name, content| own.get(name) != Some(&*content));
    shared_files::apply(installation, &changed, &stored.references)?;
    if state.baseline.contains_key(ENVIRONMENT_FILE) && !stored.files.contains_key(ENVIRONMENT_FILE) {
        let _ = std::fs::remove_file(installation.config_path(ENVIRONMENT_FILE));
    }
    for name in own
        .keys()
        .filter(|name| Path::new(name).starts_with(shared_files::LANGUAGES_DIRECTORY))
    {
        if state.baseline.contains_key(name) && !stored.files.contains_key(name) {
            let _ = std::fs::remove_file(installation.config_path(name));
        }
    }
    if changed.contains_key(GATEWAY_KEY) {
        gateway_key::install(installation)?;
    }
    // Parts that this machine has left out must not count as its changes next time.
    let (files, _) = shared_files::collect(installation)?;
    if files != *own {
        installation.write_config(RESTART_MARKER, "")?;
        print_stderr("Another member has changed the settings. The node applies them at its next start.");
    }
    (state.generation, state.baseline) = (stored.generation, baseline(&files));
    state.save(installation)
}
