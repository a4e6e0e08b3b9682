//! Adds a machine to an installation: `setup --invite` on a member, and `setup --join` on the new machine.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail, ensure};
use portcullis_domain::access::Name;
use portcullis_domain::id::NodeId;
use portcullis_identity::authority::replicas::load_or_create_key;
use portcullis_identity::authority::{Authority, write_secret};
use portcullis_identity::recovery_key::RecoveryKey;
use portcullis_proto::v1;
use portcullis_server::access::methods::invitation_name;
use serde_json::json;
use toml::Value;

use super::certificates::{self, HOLDERS, LIFETIME};
use super::configuration::{self, node_id};
use super::exchange::{self, node_name};
use super::stored::Stored;
use super::{network, newcomer, recovery_key, rejoin, renewal};
use crate::cli::{GlobalOptions, SetupArgs, print_document};
use crate::client::Cluster;
use crate::installation::{Installation, NODE_CONFIG, NODE_IDENTITY, Settings};
use crate::invitation::{Invitation, parse_listen_address};
use crate::member_keys::MemberKeys;
use crate::output::print_stderr;

/// Writes the token of a new full member, after retiring the member that it replaces.
pub(super) async fn invite(
    global: &GlobalOptions,
    installation: &Installation,
    address: &str,
    replace: Option<u64>,
) -> anyhow::Result<()> {
    let listen = parse_listen_address(address).context("--invite")?;
    let host = network::parse_host(&listen.ip().to_string()).context("--invite")?;
    let settings = installation.load_settings()?.filter(|settings| settings.provisioned);
    let (settings, keys) = settings.zip(MemberKeys::load(installation)?).context(
        "--invite: this machine is not a full member; use one that is, or run `portcullis setup` here first",
    )?;
    let _locks = (installation.lock_settings()?, installation.lock_renewal()?);
    let context = "--invite: the installation could not be stored in the cluster";
    let remote = Box::pin(exchange::exchange(installation, &settings, &keys, None)).await;
    let remote = remote.context(context)?;
    let authority = certificates::open_ca(installation)?;
    ensure!(
        authority.permits(&host),
        "--invite: the CA's name constraints exclude {host}; first run `portcullis setup --allow {host}`"
    );
    ensure!(
        listen.ip().is_loopback() == settings.listen.ip().is_loopback(),
        "--invite: {listen} and {} cannot reach each other; first change this machine's with --address",
        settings.listen
    );
    let node = rejoin::unused_id(&authority, remote.members.iter().map(|member| member.id))?;
    let replaced = find_replaced(&remote, listen, replace, node)?;
    if let Some(id) = replaced {
        let retired = Box::pin(rejoin::retire(installation, &settings, id, listen)).await;
        retired.context("--invite")?;
        let _lock = installation.lock_ca()?;
        revoke_replaced(&authority, &remote, id)?;
    }
    let certificate = authority.issue(&token_name(node)?, &[], LIFETIME)?.pem;
    let remote = Box::pin(exchange::exchange(
        installation,
        &settings,
        &keys,
        Some((node, &certificate)),
    ))
    .await;
    let remote = remote.context(context)?;
    let mut join = exchange::peers(&remote, node);
    // Members of 0.7.0 refuse the token.
    join.sort_by_key(|address| *address != settings.listen.to_string());
    let invitation = Invitation {
        node,
        listen,
        join,
        certificate,
        revoked: authority.lists()?.crl,
        zone: None,
        administrator: None,
        first: false,
        standby: false,
        shared_config: None,
        full_member: true,
    };
    let file = PathBuf::from(format!("node-{node}.token"));
    write_secret(&file, &invitation.encode())?;
    print_document(
        global,
        || json!({ "node": node, "file": file, "replaces": replaced }),
        |_| {
            let retired = replaced.map_or_else(String::new, |id| {
                format!(
                    "Node {id} is removed and locked out. If it was stolen, run `portcullis cluster replace-secrets`.\n"
                )
            });
            format!(
                "{retired}Mount the shared folders on {}, copy {1} there, and run: portcullis setup --join {1}\n\
                 Keep the token secret until then. It works once.",
                listen.ip(),
                file.display()
            )
        },
    )
}

/// Revokes a replaced node, and what abandoned joins and rejoins have left: they may be the same machine's.
fn revoke_replaced(authority: &Authority, remote: &v1::GetInstallationResponse, id: u64) -> anyhow::Result<()> {
    let mut ended = BTreeSet::from_iter(authority.records()?.iter().filter_map(|record| record.member));
    ended.retain(|holder| remote.members.iter().all(|member| member.id != *holder));
    ended.insert(id);
    authority.revoke_held_by(&ended)?;
    for node in ended {
        // A member from another CA has no record here.
        let _ = authority.revoke(&node_name(node)?);
        let _ = authority.revoke(&token_name(node)?);
    }
    Ok(())
}

fn token_name(node: u64) -> anyhow::Result<Name> {
    invitation_name(NodeId(node))
        .parse()
        .map_err(|error| anyhow!("{error}"))
}

/// Returns the node that `--replace` names, or else the member that has the new machine's address.
fn find_replaced(
    remote: &v1::GetInstallationResponse,
    listen: SocketAddr,
    replace: Option<u64>,
    next_id: u64,
) -> anyhow::Result<Option<u64>> {
    let mut members = remote.members.iter();
    let at_address = members.find(|member| !member.removed && member.address == listen.to_string());
    let Some(id) = replace else {
        return Ok(at_address.map(|member| member.id));
    };
    ensure!(
        (1..next_id).contains(&id),
        "--replace: the cluster has no node {id}; see `portcullis status`"
    );
    ensure!(
        at_address.is_none_or(|member| member.id == id),
        "--invite: another member has the address {listen}; see `portcullis status`"
    );
    Ok(Some(id))
}

/// Fetches the installation with a token's certificate, and writes it to this machine.
pub(super) async fn join(installation: &Installation, args: &SetupArgs, token: &Path) -> anyhow::Result<()> {
    let invitation = Invitation::read(token)?;
    ensure!(
        !invitation.first,
        "this token starts a new cluster; use `portcullis node setup`"
    );
    let is_repeated = installation.load_settings()?.is_some() && node_id(installation).0 == invitation.node;
    if is_repeated && configuration::has_data(installation)? {
        return Ok(());
    }
    newcomer::check_unused(installation)?;
    let listen = invitation.listen;
    ensure!(
        network::is_local(listen.ip()),
        "the token is for {}, which is not an address of this machine; create another with the right one",
        listen.ip()
    );
    let scratch = tempfile::tempdir()?;
    let identity = scratch.path().join(NODE_IDENTITY.file);
    write_secret(&identity, &invitation.certificate)?;
    let cluster = exchange::connect(&identity, &invitation.join).await?;
    let used = format!(
        "a token works once; if node {} has already joined, create another",
        invitation.node
    );
    let remote = Box::pin(fetch(&cluster)).await.with_context(|| used.clone())?;
    ensure!(remote.members.iter().all(|member| member.id != invitation.node), used);
    let key = match invitation.full_member {
        true => {
            let key = Stored::decode_public(&remote.content)?.invited_key(invitation.node, &invitation.certificate);
            Some(key.context("the cluster no longer has this invitation; create another token")?)
        }
        false => args.recovery_key.as_deref().map(recovery_key::read).transpose()?,
    };
    let (stored, member_keys) = newcomer::decode(&remote.content, key.as_ref())?;

    newcomer::receive(installation, &stored, member_keys.as_ref())?;
    certificates::write_lists(installation, &stored.lists)?;
    let keys = vec![
        ("node.zone", invitation.zone.map(Value::from)),
        ("cluster.standby", invitation.standby.then_some(Value::from(true))),
    ];
    configuration::update_config(installation, NODE_CONFIG, keys)?;
    let settings = Settings {
        peers: exchange::peers(&remote, invitation.node),
        joining: true,
        ..newcomer::settings(installation, &stored, listen, key.is_some())?
    };
    match member_keys.filter(|_| invitation.full_member) {
        Some(keys) => {
            Box::pin(create_certificates(
                installation,
                &settings,
                invitation.node,
                &cluster,
                &keys,
            ))
            .await?
        }
        None => {
            installation.write_config(NODE_IDENTITY.file, &invitation.certificate)?;
            // The next renewals replace the token's key with this one.
            load_or_create_key(&installation.config_path(renewal::NEXT_KEY))?;
        }
    }
    newcomer::finish(installation, &stored, &settings)?;
    print_stderr(format!("Joining as node {}.", invitation.node));
    Ok(())
}

/// Gives a new full member keys of its own, and adds their certificates to the cluster's list in the token's name.
async fn create_certificates(
    installation: &Installation,
    settings: &Settings,
    node: u64,
    cluster: &Cluster,
    keys: &MemberKeys,
) -> anyhow::Result<()> {
    // Keys from an earlier membership may have been copied.
    for holder in HOLDERS {
        let _ = std::fs::remove_file(installation.config_path(holder.file));
    }
    certificates::issue_for_new_node(installation, settings, node)?;
    certificates::issue_due(installation, settings, &HOLDERS)?;
    let issued = certificates::open_ca(installation)?.lists()?.issued;
    for _ in 0..exchange::ATTEMPTS {
        let remote = Box::pin(fetch(cluster)).await?;
        let mut stored =
            Stored::decode(&remote.content, keys)?.context("the installation was replaced; run this again")?;
        stored.lists.issued.extend(issued.iter().cloned());
        stored.generation += 1;
        if exchange::store(cluster, &remote, stored.encode(keys)?).await? {
            return Ok(());
        }
    }
    bail!("other members keep changing the installation; run this again")
}

/// Makes a running node a member of its cluster's installation: a full one with `key`, and otherwise a plain one.
pub(super) async fn adopt(installation: &Installation, key: Option<&RecoveryKey>) -> anyhow::Result<()> {
    ensure!(
        configuration::has_data(installation)?,
        "this machine's node has no data; start it first, or use --join"
    );
    let saved = installation.load_settings()?;
    let config = configuration::load_node_config(installation)?;
    let endpoints = match &saved {
        Some(saved) => saved.endpoints(),
        None => std::iter::once(config.node.listen.to_string())
            .chain(config.cluster.join.iter().map(ToString::to_string))
            .collect(),
    };
    let identity = installation.config_path(NODE_IDENTITY.file);
    let remote = Box::pin(fetch(&exchange::connect(&identity, &endpoints).await?)).await?;
    let (stored, keys) = newcomer::decode(&remote.content, key)?;
    newcomer::receive(installation, &stored, keys.as_ref())?;
    let mut settings = newcomer::settings(installation, &stored, config.node.listen, key.is_some())?;
    settings.peers = exchange::peers(&remote, node_id(installation).0);
    if let Some(saved) = saved {
        (settings.address, settings.certificate) = (saved.address, saved.certificate);
    }
    newcomer::finish(installation, &stored, &settings)
}

async fn fetch(cluster: &Cluster) -> anyhow::Result<v1::GetInstallationResponse> {
    let remote = exchange::fetch(cluster).await?;
    ensure!(
        !remote.content.is_empty(),
        "the cluster stores no installation; run `portcullis setup` on its first machine, or use `portcullis node setup`"
    );
    Ok(remote)
}
