//! Provisions the running cluster with roles, a policy, a scanner and the first administrator.

use std::time::{Duration, Instant};

use anyhow::Context as _;
use serde_json::Value;

use super::commands::{self, RootShell};
use super::configuration::{SCANNER, chown_to_service_user, node_id, write_gateway_environment};
use crate::installation::{
    DOCUMENTS_IDENTITY, GATEWAY_CONFIG, GATEWAY_IDENTITY, Installation, ROOT_IDENTITY, Settings, WORKER_IDENTITY,
};

const POLICY: &str = include_str!("../../../cluster-config/policies/x-ray-only.toml");
const LISTED_ONLY: &str =
    "\n# Only scan orders, rules, holds and watch lists select containers.\n[selection]\nbudget = 0.0\n";
const LANE_FILE: &str = "setup-lane.toml";
const REASON: &str = "--reason=portcullis setup";
const START_TIMEOUT: Duration = Duration::from_secs(90);
const START_POLL_INTERVAL: Duration = Duration::from_millis(300);

/// Waits for the node, creates what is missing, and saves the progress.
pub(super) async fn run(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    if settings.plain {
        return wait_for_own_node(installation, settings).await.map(drop);
    }
    let shell = RootShell(installation, settings);
    let deadline = Instant::now() + START_TIMEOUT;
    let may_administer = grant_service_roles(&shell, deadline).await?;
    if !may_administer {
        crate::output::print_stderr(
            "Root is no longer an administrator, so setup changes no role, account, policy or setting of the office.",
        );
    } else if !settings.provisioned {
        wait_for_root_grant(&shell, deadline).await?;
        activate_policy(&shell).await?;
    }
    register_scanner(&shell).await?;
    if may_administer {
        set_office(&shell).await?;
    }
    let (status, own_id) = (
        wait_for_own_node(installation, settings).await?,
        node_id(installation).0,
    );
    let others = array_items(&status["nodes"])
        .iter()
        .filter(|node| node["id"] != own_id && node["leaving"] != true && node["standby"].is_null());
    settings.peers = others
        .filter_map(|node| node["address"].as_str().map(str::to_owned))
        .collect();
    settings.provisioned = true;
    (settings.pending_office, settings.pending_manifests) = (None, None);
    write_gateway_environment(installation, settings)?;
    installation.save_settings(settings)
}

/// Grants the roles of root and the services. Returns false if root's administrator role was revoked.
async fn grant_service_roles(shell: &RootShell<'_>, deadline: Instant) -> anyhow::Result<bool> {
    let settings = shell.1;
    let terminal = format!("--terminal={}", settings.terminal);
    let mut grants = vec![
        vec![ROOT_IDENTITY.name, "operator", REASON],
        vec![GATEWAY_IDENTITY.name, "device", REASON],
        vec![WORKER_IDENTITY.name, "worker", REASON],
    ];
    if settings.document_folder.is_some() {
        grants.push(vec![DOCUMENTS_IDENTITY.name, "system", terminal.as_str(), REASON]);
    }
    // These fail until the node is up, has a quorum, and has caught up with it.
    for grant in &grants {
        while let Err(error) = shell.run("access grant", grant).await {
            let is_denied = error.to_string().contains("NOT_PERMITTED");
            if is_denied && is_root_demoted(shell).await {
                return Ok(false);
            }
            if Instant::now() > deadline {
                return Err(error.context(match is_denied {
                    true => {
                        "root has no role; have an administrator run `portcullis access grant system/root operator`"
                    }
                    false => "the node is not ready",
                }));
            }
            tokio::time::sleep(START_POLL_INTERVAL).await;
        }
    }
    Ok(true)
}

/// Returns whether root has the roles that an earlier setup gave it, but is no administrator any more.
async fn is_root_demoted(shell: &RootShell<'_>) -> bool {
    let login = shell.run("whoami", &[]).await.unwrap_or_default();
    let has_role = |role: &str| array_items(&login["grants"]).iter().any(|grant| grant["role"] == role);
    has_role("operator") && !has_role("administrator")
}

async fn set_office(shell: &RootShell<'_>) -> anyhow::Result<()> {
    if let Some(name) = &shell.1.pending_office {
        shell.run("cluster set-office", &[&format!("--name={name}")]).await?;
    }
    if let Some(received) = shell.1.pending_manifests {
        shell
            .run("cluster set-office", &[&format!("--manifests={received}")])
            .await?;
    }
    Ok(())
}

/// Returns the status of this machine's node once it is ready. Other commands also succeed through other members.
async fn wait_for_own_node(installation: &Installation, settings: &Settings) -> anyhow::Result<Value> {
    let (id, deadline) = (node_id(installation).0, Instant::now() + START_TIMEOUT);
    let own = Settings {
        peers: Vec::new(),
        ..settings.clone()
    };
    loop {
        let status = cluster_status(installation, &own).await?.unwrap_or_default();
        let reason = match array_items(&status["nodes"]).iter().find(|node| node["id"] == id) {
            Some(node) => node["not_ready"].as_str().unwrap_or_default(),
            None => "it does not respond",
        };
        if reason.is_empty() {
            return Ok(status);
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "node {id} on this machine is not ready: {reason}"
        );
        tokio::time::sleep(START_POLL_INTERVAL).await;
    }
}

/// Returns the output of `status`, or `None` if no node responds.
pub(super) async fn cluster_status(installation: &Installation, settings: &Settings) -> anyhow::Result<Option<Value>> {
    // Ignore the exit code: `status` fails while a node is down, but still lists the members.
    let mut command = commands::command_as(installation, settings, settings.root_identity());
    let output = Box::pin(command.args(["status", "--output=json"]).output()).await?;
    let status = serde_json::from_slice::<Value>(&output.stdout).ok();
    Ok(status.filter(|status| status["nodes"].is_array()))
}

pub(super) fn array_items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Waits until the node has logged root's role. Before that, inviting the first administrator would lock root out.
async fn wait_for_root_grant(shell: &RootShell<'_>, deadline: Instant) -> anyhow::Result<()> {
    loop {
        let listed = shell.run("access ls", &[ROOT_IDENTITY.name]).await?;
        if array_items(&listed["grants"])
            .iter()
            .any(|entry| entry["grant"]["role"] == "administrator")
        {
            return Ok(());
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "the node has not granted root the administrator role"
        );
        tokio::time::sleep(START_POLL_INTERVAL).await;
    }
}

/// Activates the X-ray-only policy if the cluster still has its initial policy.
async fn activate_policy(shell: &RootShell<'_>) -> anyhow::Result<()> {
    let listed = shell.run("policy ls", &[]).await?;
    let is_initial = |policy: &Value| policy["active"] == true && policy["activation"]["principal"] == "";
    if array_items(&listed["policies"]).iter().any(is_initial) {
        let selection = if shell.1.scans_listed { LISTED_ONLY } else { "" };
        shell
            .0
            .write_config("x-ray-only.toml", format!("{POLICY}{selection}"))?;
        shell.run("policy activate ./x-ray-only.toml", &[REASON]).await?;
    } else if shell.1.scans_listed {
        crate::output::print_stderr("--scan: the cluster keeps its policy; check Policies, Containers to scan");
    }
    Ok(())
}

/// Registers the scanner. Setting its key is the last step, so a scanner that has a key is fully registered. For such a
/// scanner, including one restored from a backup, the lane is not switched back to observe-only mode.
async fn register_scanner(shell: &RootShell<'_>) -> anyhow::Result<()> {
    let RootShell(installation, settings) = shell;
    let key = shell.run("scanner key --config", &[GATEWAY_CONFIG]).await?;
    let key = key["public_key"].as_str().context("the gateway has no key")?;
    chown_to_service_user(installation, &installation.gateway_state)?;
    super::gateway_key::adopt(installation)?;

    let listed = shell.run("scanner ls", &[]).await?;
    let mut definitions = array_items(&listed["scanners"])
        .iter()
        .map(|scanner| &scanner["definition"]);
    let existing = definitions.find(|definition| definition["name"] == SCANNER);
    let existing_key = existing
        .and_then(|existing| existing["public_key"].as_str())
        .unwrap_or_default();
    let terminal = existing
        .and_then(|existing| existing["terminal"].as_str())
        .unwrap_or(&settings.terminal);
    // After provisioning, a missing scanner or key means that the administrator removed it.
    if existing_key == key || (existing_key.is_empty() && settings.provisioned) {
        return Ok(());
    }
    if existing_key.is_empty() {
        add_observe_only_scanner(shell, terminal).await?;
    }
    shell
        .run(
            "scanner add",
            &[SCANNER, &format!("--terminal={terminal}"), "--key", key],
        )
        .await
        .map(drop)
}

/// Adds the scanner on an unscheduled, observe-only lane. Uses lane 1 unless the cluster already has lanes.
async fn add_observe_only_scanner(shell: &RootShell<'_>, terminal: &str) -> anyhow::Result<()> {
    let listed = shell.run("lane ls", &[]).await?;
    let terminal_option = format!("--terminal={terminal}");
    let mut values = vec![SCANNER, terminal_option.as_str()];
    values.extend(array_items(&listed["lanes"]).is_empty().then_some("--lane=1"));
    // `--quiet 3d` avoids an alarm over a weekend without scans. A dead gateway or a missing folder is still reported.
    let added = shell.run("scanner add --kind radiography --quiet 3d", &values).await?;
    let lane = added["lane"].as_u64().context("the scanner has no lane")?;
    shell.run("lane observe", &[&lane.to_string(), REASON]).await?;
    if lane == 1 {
        // `scanner add --lane` creates a lane to which the scheduler sends containers. Redefine it as unscheduled.
        let terminal = toml::Value::from(terminal);
        let definition = format!("[[lanes]]\nid = 1\nterminal = {terminal}\nusual_pass_s = 60\nscheduled = false\n");
        shell.0.write_config(LANE_FILE, &definition)?;
        shell.run("lane define --file", &[LANE_FILE]).await?;
        std::fs::remove_file(shell.0.config_path(LANE_FILE)).with_context(|| format!("removing {LANE_FILE}"))?;
    }
    Ok(())
}

/// Returns an invitation for the administrator, unless they have enrolled or were removed, or root may not invite.
pub(super) async fn invite_administrator(
    installation: &Installation,
    settings: &mut Settings,
) -> anyhow::Result<Option<String>> {
    if settings.plain || is_root_demoted(&RootShell(installation, settings)).await {
        return Ok(None);
    }
    let (shell, admin) = (RootShell(installation, settings), settings.admin.as_str());
    let listed = shell.run("user ls", &[]).await?;
    let base_url = format!("--base-url=https://{}", settings.public_endpoint());
    let mut invitation = Value::Null;
    if let Some(user) = array_items(&listed["users"]).iter().find(|user| user["name"] == admin) {
        for role in &settings.pending_roles {
            shell.run("access grant", &[admin, role, REASON]).await?;
        }
        // A new link cancels the previous one, which another member may have printed.
        let is_invited_elsewhere = !settings.peers.is_empty() && user["invited_until_ms"].as_u64() > Some(0);
        if user["enrolled"] == false && !is_invited_elsewhere {
            invitation = shell.run("user reset", &[admin, &base_url, REASON]).await?;
        }
    } else if !settings.pending_roles.is_empty() {
        let mut values = vec![admin, base_url.as_str(), REASON];
        values.extend(settings.pending_roles.iter().flat_map(|role| ["--role", role.as_str()]));
        invitation = shell.run("user add", &values).await?;
    }
    settings.pending_roles.clear();
    installation.save_settings(settings)?;
    Ok(invitation["url"].as_str().map(str::to_owned))
}
