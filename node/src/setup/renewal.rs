//! `setup --renew`, which every member runs once a minute: exchanges the installation, and renews what is due.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, anyhow, ensure};
use portcullis_identity::authority::replicas::load_or_create_key;
use portcullis_proto::v1;
use serde_json::{Value, json};

use super::certificates::{self, HOLDERS};
use super::configuration::{node_id, node_name, write_gateway_environment};
use super::exchange::{self, RESTART_MARKER, State};
use super::foreground::Children;
use super::stored::{CA_CERTIFICATE, Stored};
use super::{commands, node_keys, recovery_key, shared_files, systemd};
use crate::cli::{GlobalOptions, print_document};
use crate::client::Cluster;
use crate::installation::{Installation, NODE_CONFIG, NODE_IDENTITY, ROOT_IDENTITY, Settings};
use crate::member_keys::MemberKeys;
use crate::output::print_stderr;

/// Kept short, because a suspended machine may wake up with expired certificates.
const INTERVAL: Duration = Duration::from_secs(60);
const UPDATE_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A plain member's next private key, while it waits for the certificate.
pub(super) const NEXT_KEY: &str = ".node-next.key";
const NEXT_CERTIFICATE: &str = ".node-next.pem";

pub(super) async fn run(global: &GlobalOptions, installation: &Installation) -> anyhow::Result<()> {
    load_settings(installation)?;
    let _only_run = installation.lock_renewal()?;
    // A running setup has the settings in memory, and exchanges them itself when it is done.
    let idle_setup = installation.try_lock_settings()?;
    let settings = load_settings(installation)?;
    let mut renewed = Vec::new();
    let exchanged = match (settings.plain, idle_setup.is_some()) {
        (true, true) => Box::pin(renew_plain(installation, &settings, &mut renewed)).await,
        (true, false) => Ok(None),
        (false, may_exchange) => Box::pin(renew_full(installation, &settings, may_exchange, &mut renewed)).await,
    };
    let mut settings = load_settings(installation)?;
    if let Some(remote) = exchanged.as_ref().ok().and_then(Option::as_ref) {
        let peers = exchange::peers(remote, node_id(installation).0);
        if peers != settings.peers && !settings.is_joining() {
            settings.peers = peers;
            installation.save_settings(&settings)?;
            // The gateways and the worker read their endpoints at the start, and need the others if this node hangs.
            installation.write_config(RESTART_MARKER, "")?;
        }
        write_gateway_environment(installation, &settings)?;
    }
    let marker = installation.config_path(RESTART_MARKER);
    if marker.exists() && idle_setup.is_some() && !settings.plain && systemd::manages(installation) {
        systemd::restart_clients(installation, &settings)?;
        std::fs::remove_file(marker)?;
    }
    let stored = exchanged?.map(|remote| Stored::decode_public(&remote.content));
    let needs_recovery_key = stored
        .as_ref()
        .map(|stored| stored.as_ref().is_ok_and(Stored::needs_recovery_key));
    print_document(
        global,
        || json!({ "renewed": renewed, "stored": stored.is_some(), "needs_recovery_key": needs_recovery_key }),
        |_| format!("Certificates renewed: {}", renewed.len()),
    )
}

fn load_settings(installation: &Installation) -> anyhow::Result<Settings> {
    let saved = installation.load_settings()?;
    saved.context("there is nothing to renew; run `portcullis setup` first")
}

/// Needs no running node, so that an office that was switched off for months starts again. Returns the cluster's response
/// if the exchange succeeded.
async fn renew_full(
    installation: &Installation,
    settings: &Settings,
    may_exchange: bool,
    renewed: &mut Vec<String>,
) -> anyhow::Result<Option<v1::GetInstallationResponse>> {
    let keys = MemberKeys::load(installation)?.filter(|_| may_exchange && settings.provisioned);
    if let Some(keys) = &keys {
        recovery_key::record_public_half(installation, keys)?;
    }
    let exchange = async || {
        let exchanged = Box::pin(exchange::exchange(installation, settings, keys.as_ref()?, None)).await;
        exchanged
            .inspect_err(|error| print_stderr(format!("The installation is not stored in the cluster: {error:#}")))
            .ok()
    };
    // Root's certificate comes first, because the exchange needs it. The exchange shows whether the others are allowed.
    let mut issued = match exchange::ensure_member(installation) {
        Ok(()) => certificates::issue_due(installation, settings, &[ROOT_IDENTITY])?,
        Err(_) => Vec::new(),
    };
    let mut remote = exchange().await;
    exchange::ensure_member(installation)?;
    let others = certificates::issue_due(installation, &load_settings(installation)?, &HOLDERS)?;
    if !others.is_empty() && remote.is_some() {
        remote = exchange().await;
    }
    issued.extend(others);
    if let Some((keys, remote)) = keys.as_ref().zip(remote.as_ref())
        && let Err(error) = update_keys(installation, settings, keys, remote)
    {
        print_stderr(format!(
            "The backup keys are not up to date; run `portcullis setup`: {error:#}"
        ));
    }
    for holder in HOLDERS.into_iter().filter(|holder| issued.contains(holder)) {
        renewed.push(certificates::certified_name(installation, holder));
        // A node keeps warning that a client's certificate expires until it sees the renewed one. Running services keep
        // their connections and so never present it. Make one call to every node with each new certificate instead.
        let endpoints = settings.endpoints().into_iter().filter(|_| holder != NODE_IDENTITY);
        let calls = endpoints.map(|endpoint| {
            let mut command = commands::command_as(installation, settings, holder);
            command
                .args(["whoami", "--timeout=2s", "--endpoint", &endpoint])
                .output()
        });
        futures::future::join_all(calls).await;
    }
    Ok(remote)
}

/// Runs after an exchange, so that no backup is made for a recovery key that cannot open the installation in it.
fn update_keys(
    installation: &Installation,
    settings: &Settings,
    keys: &MemberKeys,
    remote: &v1::GetInstallationResponse,
) -> anyhow::Result<()> {
    node_keys::install_backup_key(installation)?;
    match settings.recovery_key_shown && !Stored::decode_public(&remote.content)?.needs_recovery_key() {
        true => recovery_key::forget_if_confirmed(installation, keys),
        false => Ok(()),
    }
}

/// Takes the node's settings and the revocation list from the cluster. If the certificate is due, requests one for a new
/// key, and installs it on a later run, once a full member has signed it.
async fn renew_plain(
    installation: &Installation,
    settings: &Settings,
    renewed: &mut Vec<String>,
) -> anyhow::Result<Option<v1::GetInstallationResponse>> {
    certificates::copy_web_certificate(installation, settings)?;
    let (id, file) = (node_id(installation).0, installation.config_path(NODE_IDENTITY.file));
    let cluster = match exchange::connect(&file, &settings.endpoints()).await {
        Ok(cluster) => cluster,
        Err(error) => {
            print_stderr(format!("The certificate was not checked: {error:#}"));
            return Ok(None);
        }
    };
    let remote = exchange::fetch(&cluster).await.context(
        "this machine cannot renew its certificate. If that has expired, install one from `portcullis pki issue` on a full \
         member. If the node was removed or revoked, join again with a new token",
    )?;
    let mut stored = Stored::decode_public(&remote.content)?;
    let pem = std::fs::read(&file)?;
    let has_current_ca = stored.files.get(CA_CERTIFICATE).is_none_or(|ca| pem.ends_with(ca));
    certificates::write_lists(installation, &stored.lists)?;
    stored.files.retain(|name, _| name == NODE_CONFIG);
    // A mistake in the settings must not hold up the renewal.
    let received = shared_files::collect(installation)
        .and_then(|(own, _)| exchange::receive(installation, &own, &stored, State::default()));
    exchange::report_validity(installation, received.is_ok());

    let is_current = |name| certificates::is_current(installation, NODE_IDENTITY, name, &[], SystemTime::now());
    if has_current_ca && is_current(NODE_IDENTITY.file) && !installation.config_path(NEXT_KEY).exists() {
        if (stored.renewals.get(&id)).is_some_and(|renewal| pem.ends_with(renewal.chain.as_bytes())) {
            request_certificate(installation, &cluster, exchange::INSTALLED.to_vec()).await?;
        }
        return received.map(|()| Some(remote));
    }
    let (private_key, public_key) = load_or_create_key(&installation.config_path(NEXT_KEY))?;
    match stored.renewals.get(&id) {
        Some(renewal) if renewal.public_key == hex::encode(&public_key) => {
            installation.write_config(NEXT_CERTIFICATE, format!("{private_key}{}", renewal.chain))?;
            // An unusable answer is followed by a request for another key.
            std::fs::remove_file(installation.config_path(NEXT_KEY))?;
            ensure!(
                is_current(NEXT_CERTIFICATE),
                "the renewed certificate is not valid; check this machine's clock"
            );
            std::fs::rename(installation.config_path(NEXT_CERTIFICATE), &file)?;
            renewed.push(node_name(installation));
        }
        _ if remote.requests.iter().any(|request| request.public_key == public_key) => {}
        _ => request_certificate(installation, &cluster, public_key).await?,
    }
    received.map(|()| Some(remote))
}

async fn request_certificate(
    installation: &Installation,
    cluster: &Cluster,
    public_key: Vec<u8>,
) -> anyhow::Result<()> {
    let request = v1::RequestCertificateRequest {
        context: exchange::request_context(&node_name(installation)),
        public_key: public_key.into(),
    };
    let response = Box::pin(cluster.call(&request)).await;
    response
        .map(drop)
        .map_err(|failure| anyhow!("the renewal could not be requested: {failure}"))
}

/// Runs `setup --renew`, which has its own identity. Returns whether the cluster has the installation, and the messages.
pub(super) async fn run_in_child(installation: &Installation, settings: &Settings) -> (bool, String) {
    let mut command = commands::command_as(installation, settings, ROOT_IDENTITY);
    command.args(installation.renewal_arguments()).arg("--output=json");
    match Box::pin(command.output()).await {
        Ok(output) => (
            serde_json::from_slice::<Value>(&output.stdout).is_ok_and(|result| result["stored"] == true),
            String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        ),
        Err(error) => (false, format!("The certificates could not be renewed: {error}")),
    }
}

/// Replaces the timer when systemd is not used.
pub(super) async fn run_forever(installation: &Installation, mut settings: Settings, children: &mut Children) {
    let (mut timer, mut last_messages) = (tokio::time::Instant::now() + INTERVAL, String::new());
    loop {
        tokio::time::sleep(UPDATE_POLL_INTERVAL).await;
        if tokio::time::Instant::now() >= timer {
            settings = load_settings(installation).unwrap_or(settings);
            let (_, messages) = run_in_child(installation, &settings).await;
            if messages != last_messages && !messages.is_empty() {
                print_stderr(&messages);
            }
            (timer, last_messages) = (tokio::time::Instant::now() + INTERVAL, messages);
        }
        if std::fs::remove_file(installation.config_path(RESTART_MARKER)).is_ok() {
            settings = load_settings(installation).unwrap_or(settings);
            children.stop_clients().await;
            children.start_clients(installation, &settings);
        }
    }
}
