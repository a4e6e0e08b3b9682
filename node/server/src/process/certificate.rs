//! Loads the node's TLS identity, uses it to connect to other nodes, and reloads it when its files change.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use portcullis_actors::block_in_place;
use portcullis_config::{NodeConfig, Peer, TlsSection};
use portcullis_consensus::{Connector, Consensus};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::id::NodeId;
use portcullis_identity::{ExpectedPeer, FileError, Identity, IdentityFiles, NameRule};
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::alarms;
use crate::platform::Stream;
use crate::platform::faults::Faults;

/// The accepted revocation lists, in the data directory.
const SAVED_CRLS_FILE: &str = "revocation-lists.der";
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How often certificate warnings, such as an upcoming expiry, are repeated.
const WARN_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// Reads and validates the files of a `[tls]` section, as a node does at its start and at each reload.
fn read_identity(tls: &TlsSection, data_dir: &Path) -> Result<Identity, FileError> {
    let files = IdentityFiles {
        certificate: tls.certificate.clone(),
        key: tls.key.clone(),
        authorities: tls.authorities.clone(),
        revoked: tls.revoked.clone(),
    };
    let rule = |(certificate, name): &(String, String)| NameRule {
        certificate: certificate.clone(),
        name: name.clone(),
    };
    Identity::read_with_saved_crls(
        files,
        tls.names.iter().map(rule).collect(),
        Some(&data_dir.join(SAVED_CRLS_FILE)),
    )
}

/// Loads this node's identity if TLS is configured. A node without `node.id` takes the id from its certificate.
///
/// # Errors
/// Fails if the files are unusable or belong to another node.
pub fn load_identity(config: &mut NodeConfig) -> anyhow::Result<Option<Identity>> {
    let Some(tls) = &config.tls else { return Ok(None) };
    let identity = read_identity(tls, &config.node.data_dir).context("tls")?;
    if let Some(file) = &tls.web_certificate {
        identity.load_web_certificate(file).context("tls.web_certificate")?;
    }
    let name = identity.name();
    let Some(node) = name.node() else {
        bail!("tls.certificate: it belongs to {name}, but a node needs a certificate for node/NUMBER");
    };
    if config.node.id == NodeId::NONE {
        adopt_certificate_id(config, node)?;
    }
    if config.node.id != node {
        bail!(
            "tls.certificate: it belongs to {node}, but this is {} (node.id)",
            config.node.id
        );
    }
    Ok(Some(identity))
}

/// Gives a node without `node.id` the id of its certificate. If `cluster.peers` does not list that id, the node joins
/// the cluster as a new member, using the listed peers as seeds.
fn adopt_certificate_id(config: &mut NodeConfig, id: NodeId) -> anyhow::Result<()> {
    config.node.id = id;
    for peer in config.cluster.peers.iter_mut().filter(|peer| peer.id == NodeId::NONE) {
        peer.id = id;
    }
    let Some(address) = config.node.advertise.clone() else {
        return Ok(());
    };
    match config.address_of(id) {
        Some(listed) if *listed == address => {}
        Some(listed) => bail!(
            "tls.certificate: it belongs to {id}, which cluster.peers has at {listed}, but node.advertise is {address}; give \
             this node its own certificate"
        ),
        None => {
            let mut seeds: Vec<_> = config.cluster.peers.iter().map(|peer| peer.address.clone()).collect();
            // A replacement node reuses its predecessor's address, so skip that seed. Never empty the list, or the node
            // would wait for a bootstrap.
            if seeds.len() > 1 {
                seeds.retain(|seed| *seed != address);
            }
            config.cluster.join = seeds;
            config.cluster.peers = vec![Peer { id, address }];
        }
    }
    Ok(())
}

/// Extends a "join as a new node" error with the steps for getting a new certificate. Matches on text, because that is
/// how peers send the advice.
pub(super) fn with_replacement_advice(error: anyhow::Error, config: &NodeConfig) -> anyhow::Error {
    let text = format!("{error:#}");
    if config.tls.is_none() || !text.contains("join as a new node") {
        return error;
    }
    anyhow::anyhow!(
        "{text}. The certificate determines the node id: run `portcullis cluster remove` for the old id if it is still a member, \
         install a certificate for an unused id (`portcullis pki issue`), and empty the data directory. For Kubernetes, see \
         \"Replacing a lost volume\" in docs/kubernetes.md"
    )
}

/// Returns a connector that only accepts peers with a node certificate.
pub(super) fn tls_connector(identity: Identity, faults: &Faults) -> Connector {
    let injected = faults.clone();
    faults.connector(Arc::new(move |uri, node| {
        let treat_as_expired = injected.is_certificate_expired(node);
        let identity = identity.clone();
        let expected = node.map_or(ExpectedPeer::AnyNode, ExpectedPeer::Node);
        Box::pin(async move {
            let (host, port) = (uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(0));
            let stream = match treat_as_expired {
                false => identity.dial(host, port, expected).await?,
                true => identity.dial_after_expiry(host, port, expected).await?,
            };
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }))
}

/// Reloads changed certificate files and warns about upcoming expiry, until `stop` is cancelled.
pub(super) async fn reload_loop(identity: Identity, data_dir: PathBuf, stop: CancellationToken) {
    let mut last_warning = None;
    let mut last_error = None;
    let save = || block_in_place(|| identity.save_crls(&data_dir.join(SAVED_CRLS_FILE))).err();
    let mut save_error = save();
    while tokio::time::timeout(POLL_INTERVAL, stop.cancelled()).await.is_err() {
        let reload_result = block_in_place(|| identity.reload());
        if reload_result != Ok(false) || save_error.is_some() {
            save_error = save();
        }
        match reload_result {
            Ok(false) => {}
            Ok(true) => {
                tracing::info!(name = %identity.name(), "new certificates are in effect for new connections");
                (last_warning, last_error) = (None, None);
            }
            Err(error) => {
                let error = error.to_string();
                if last_error.as_ref() != Some(&error) {
                    tracing::warn!(
                        error,
                        "the changed certificates cannot be used; the previous ones remain in effect"
                    );
                    last_error = Some(error);
                }
            }
        }
        let mut problems = warnings(&identity);
        problems.extend(save_error.iter().map(ToString::to_string));
        if !problems.is_empty()
            && last_warning
                .is_none_or(|(at, count): (Instant, usize)| at.elapsed() >= WARN_INTERVAL || count != problems.len())
        {
            for problem in &problems {
                tracing::warn!("{problem}");
            }
            last_warning = Some((Instant::now(), problems.len()));
        }
    }
}

/// Raises an alarm while this node's revocation list file has a problem, and clears it afterwards.
pub(super) async fn watch_revocation_lists(
    identity: Identity,
    node: NodeId,
    consensus: Consensus,
    stop: CancellationToken,
) {
    let change = move |ledger: &Ledger| alarm_change(ledger, node, identity.crl_problem());
    alarms::watch_own(consensus, stop, change).await;
}

fn alarm_change(ledger: &Ledger, node: NodeId, problem: Option<FileError>) -> Option<ClusterCommand> {
    let alarm = AlarmKey::Revocation(node);
    match (problem, ledger.alarms().is_raised(&alarm)) {
        (Some(problem), false) if !ledger.alarms().is_full() => {
            let detail = detail!("revocation-list-unusable", node, cause = problem.why);
            Some(ClusterCommand::raise_alarm(alarm, detail))
        }
        (None, true) => Some(ClusterCommand::ClearAlarm { alarm }),
        _ => None,
    }
}

/// Returns warnings for the operator about the loaded certificates and revocation lists.
pub fn warnings(identity: &Identity) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(remaining) = identity.expires_soon() {
        let subject = identity
            .validity()
            .authority
            .map_or_else(|| "this node".to_owned(), |ca| format!("the CA {ca}"));
        let hours = remaining.as_secs() / 3600;
        warnings.push(format!(
            "the certificate of {subject} expires in {hours} hours; `portcullis pki renew` makes a new one"
        ));
    }
    if identity
        .web_validity()
        .is_some_and(|validity| validity.is_expired() || validity.expires_soon().is_some())
    {
        warnings.push("tls.web_certificate has expired or expires soon; get a new one from its CA".to_owned());
    }
    if identity.is_invalid() {
        warnings.push("the certificate of this node is expired or revoked, so the node is not ready".to_owned());
    }
    warnings.extend(identity.crl_problem().map(|problem| format!("tls.revoked: {problem}")));
    if identity.crl_next_update().is_some_and(|due| due.elapsed().is_ok()) {
        warnings
            .push("tls.revoked is past its nextUpdate and may lack revocations; get the CA's current list".to_owned());
    }
    warnings
}
