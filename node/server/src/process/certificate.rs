//! The node's certificate: who it is, connections to other nodes by it, and reading it again when its files change.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use portcullis_config::{NodeConfig, TlsSection};
use portcullis_consensus::Connector;
use portcullis_domain::id::NodeId;
use portcullis_identity::{Expected, FileError, Files, Identity, NameRule};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::platform::Stream;
use crate::platform::faults::Faults;

/// Between two looks at the files.
const LOOK: Duration = Duration::from_secs(2);
/// Between two warnings that the certificate ends soon.
const WARN_EVERY: Duration = Duration::from_secs(6 * 3600);

/// Reads and validates the files of a `[tls]` section, as a node does at its start and at each reload.
fn read_identity(tls: &TlsSection) -> Result<Identity, FileError> {
    let files = Files {
        certificate: tls.certificate.clone(),
        key: tls.key.clone(),
        authorities: tls.authorities.clone(),
        revoked: tls.revoked.clone(),
    };
    let rule = |(certificate, name): &(String, String)| NameRule {
        certificate: certificate.clone(),
        name: name.clone(),
    };
    Identity::read(files, tls.names.iter().map(rule).collect())
}

/// Reads who this node is, if its file names a certificate. A node that joins gets the number that stands there.
///
/// # Errors
/// When the files cannot be used, or are another node's.
pub fn identify(config: &mut NodeConfig) -> anyhow::Result<Option<Identity>> {
    let Some(tls) = &config.tls else { return Ok(None) };
    let identity = read_identity(tls).context("tls")?;
    let name = identity.name();
    let Some(node) = name.node() else {
        bail!("tls.certificate: it belongs to {name}, but a node needs a certificate for node/NUMBER");
    };
    if config.node.id == NodeId::NONE {
        config.node.id = node;
        for peer in &mut config.cluster.peers {
            peer.id = node;
        }
    }
    if config.node.id != node {
        bail!(
            "tls.certificate: it belongs to {node}, but this is {} (node.id)",
            config.node.id
        );
    }
    Ok(Some(identity))
}

/// Connects to other nodes and nobody else.
pub(super) fn tls_connector(identity: Identity, faults: &Faults) -> Connector {
    let drilled = faults.clone();
    faults.connector(Arc::new(move |uri, node| {
        let over = drilled.is_certificate_over(node);
        let identity = identity.clone();
        let expected = node.map_or(Expected::AnyNode, Expected::Node);
        Box::pin(async move {
            let (host, port) = (uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(0));
            let stream = match over {
                false => identity.dial(host, port, expected).await?,
                true => identity.dial_too_late(host, port, expected).await?,
            };
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }))
}

/// Follows the files until `stop`, and says when the certificate ends soon.
pub(super) async fn reread(identity: Identity, stop: CancellationToken) {
    let mut warned = None;
    let mut told = None;
    while tokio::time::timeout(LOOK, stop.cancelled()).await.is_err() {
        match identity.reread() {
            Ok(false) => {}
            Ok(true) => {
                tracing::info!(name = %identity.name(), "new certificates hold for connections from now on");
                (warned, told) = (None, None);
            }
            Err(error) => {
                let error = error.to_string();
                if told.as_ref() != Some(&error) {
                    tracing::warn!(
                        error,
                        "the changed certificates cannot be used; the previous ones remain in effect"
                    );
                    told = Some(error);
                }
            }
        }
        let problems = warnings(&identity);
        if !problems.is_empty()
            && warned.is_none_or(|(at, count): (Instant, usize)| at.elapsed() >= WARN_EVERY || count != problems.len())
        {
            for problem in &problems {
                tracing::warn!("{problem}");
            }
            warned = Some((Instant::now(), problems.len()));
        }
    }
}

/// What an operator has to see to about files that were accepted.
pub fn warnings(identity: &Identity) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(left) = identity.ends_soon() {
        let whose = identity
            .validity()
            .authority
            .map_or_else(|| "this node".to_owned(), |ca| format!("the CA {ca}"));
        let hours = left.as_secs() / 3600;
        warnings.push(format!(
            "the certificate of {whose} expires in {hours} hours; `portcullis pki renew` makes a new one"
        ));
    }
    if identity.is_invalid() {
        warnings.push("the certificate of this node is expired or revoked, so the node is not ready".to_owned());
    }
    if identity.lists_due().is_some_and(|due| due.elapsed().is_ok()) {
        warnings
            .push("tls.revoked is past its nextUpdate and may lack revocations; get the CA's current list".to_owned());
    }
    warnings
}
