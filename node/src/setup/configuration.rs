//! Creates the directories, and writes the configuration of the node and the gateway.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use portcullis_config::NodeConfig;
use portcullis_consensus::{StdDisk, data_folder_owner};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_identity::authority::CRL_FILE;
use portcullis_identity::read_name_and_expiry;
use portcullis_server::backup::init_first_node;
use toml::{Table, Value};

use super::questions::backup_directory;
use super::token::PACKAGED_CONFIG;
use crate::cli::NEW_STORE_MARKER;
use crate::installation::{
    DOCUMENTS_IDENTITY, GATEWAY_CONFIG, GATEWAY_IDENTITY, Installation, NODE_CONFIG, NODE_IDENTITY, ROOT_IDENTITY,
    SETTINGS_FILE, Settings, WEB_CERTIFICATE,
};
use crate::output::print_stderr;
use crate::ownership::SERVICE_USER;

/// The name under which the scanner is registered.
pub(super) const SCANNER: &str = "scanner-1";
/// Tells a gateway or the worker its machine's node, so that only one member runs each of them at a time.
pub(super) const MEMBER_VARIABLE: &str = "FAILOVER_MEMBER";

/// Returns whether the machine has a node that was configured without setup.
pub(super) fn has_foreign_node(installation: &Installation) -> bool {
    let config = installation.config_path(NODE_CONFIG);
    !installation.config_path(SETTINGS_FILE).exists() && config.exists() && !is_packaged_default(&config)
}

/// Fails if an installation's data is missing, because setup would replace it with an empty cluster, unless the machine
/// is to join the other nodes.
pub(super) fn check_existing(
    installation: &Installation,
    saved: Option<&Settings>,
    rejoin: bool,
) -> anyhow::Result<()> {
    let data = data_directory(installation)?;
    let is_lost = saved.is_some_and(|saved| saved.provisioned && !saved.joining) && is_empty(&data);
    ensure!(
        is_lost || !rejoin,
        "--rejoin: it is for an installation that has lost its data in {}; run setup without it",
        data.display()
    );
    ensure!(
        !is_lost || rejoin,
        "{} holds no cluster; mount its disk. If the data is lost and other nodes still run, add --rejoin. Otherwise \
         restore a backup with --restore URL",
        data.display()
    );
    Ok(())
}

fn is_packaged_default(config: &Path) -> bool {
    std::fs::read(config).is_ok_and(|content| content == PACKAGED_CONFIG.as_bytes())
}

/// Ignores `lost+found`, so that a newly formatted ext4 volume counts as empty.
fn is_empty(directory: &Path) -> bool {
    !std::fs::read_dir(directory).is_ok_and(|entries| entries.flatten().any(|entry| entry.file_name() != "lost+found"))
}

pub(super) fn read_config(installation: &Installation, name: &str) -> anyhow::Result<Table> {
    match is_packaged_default(&installation.config_path(name)) {
        true => Ok(Table::new()),
        false => Ok(installation.read_toml::<Table>(name)?.unwrap_or_default()),
    }
}

/// Returns the configured data directory, which may have been moved, for example by `cluster recover --to`.
pub(super) fn data_directory(installation: &Installation) -> anyhow::Result<PathBuf> {
    let config = read_config(installation, NODE_CONFIG)?;
    let configured = config.get("node").and_then(|node| node.get("data_dir")?.as_str());
    Ok(configured.map_or_else(
        || installation.data_dir.clone(),
        |path| installation.config_dir.join(path),
    ))
}

pub(super) fn has_data(installation: &Installation) -> anyhow::Result<bool> {
    Ok(!is_empty(&data_directory(installation)?))
}

pub(super) fn load_node_config(installation: &Installation) -> anyhow::Result<NodeConfig> {
    let file = installation.config_path(NODE_CONFIG);
    Ok(NodeConfig::load(Some(&file), std::iter::empty(), &[])?)
}

/// Returns the id of this machine's node: that of its data, or else that of its certificate. The first node has id 1.
pub(super) fn node_id(installation: &Installation) -> NodeId {
    let data = data_directory(installation).ok();
    let owner = data.and_then(|data| data_folder_owner(&StdDisk, &data));
    let certified = || {
        let (name, _) = read_name_and_expiry(&installation.config_path(NODE_IDENTITY.file)).ok()?;
        name.node()
    };
    owner.map(|(_, node)| node).or_else(certified).unwrap_or(NodeId(1))
}

/// Returns the name in the certificate of this machine's node, such as `node/1`.
pub(super) fn node_name(installation: &Installation) -> String {
    format!("node/{}", node_id(installation).0)
}

/// Creates a directory with `mode`, regardless of the umask. An existing directory keeps its mode.
pub(super) fn create_directory(path: &Path, mode: u32) -> anyhow::Result<()> {
    if let Some(parent) = path.parent().filter(|_| !path.is_dir()) {
        create_directory(parent, 0o755)?;
        std::fs::create_dir(path)
            .and_then(|()| std::fs::set_permissions(path, Permissions::from_mode(mode)))
            .with_context(|| format!("creating {}", path.display()))?;
    }
    Ok(())
}

/// Creates the installation's directories. Scanner and custom backup directories from earlier runs are not recreated,
/// because an empty directory would mask an unmounted network share.
pub(super) fn create_directories(
    installation: &Installation,
    settings: &Settings,
    saved: Option<&Settings>,
) -> anyhow::Result<()> {
    if settings.plain {
        return Ok(());
    }
    let consequence = |alone: &'static str, otherwise: &'static str| match settings.peers.is_empty() {
        true => alone,
        false => otherwise,
    };
    let folder = &settings.scanner_folder;
    if saved.is_none_or(|saved| saved.scanner_folder != *folder) {
        if !folder.exists() {
            create_directory(folder, 0o755).context("--scanner-folder")?;
            print_stderr(format!("Created {}, which did not exist.", folder.display()));
        }
        check_access(installation, folder, "-r", "read").context("--scanner-folder")?;
    } else if let Err(error) = check_access(installation, folder, "-r", "read") {
        let effect = consequence("no scans will arrive", "this machine cannot read the scans");
        print_stderr(format!("Warning: {effect}, because {error}."));
    }
    let is_new_store = saved.is_none_or(|saved| saved.backup_to != settings.backup_to);
    if let Some(backups) = backup_directory(&settings.backup_to) {
        // Always prepare the default directory. If the installation was moved to a new machine, that directory is
        // either missing or holds backups that root copied there and still owns.
        let is_default = backups == installation.default_backups;
        if is_new_store || is_default {
            create_directory(&backups, 0o700).context("--backup-to")?;
            let is_unused = is_empty(&backups);
            if is_unused && !settings.peers.is_empty() {
                // With several members, the worker would take an empty directory for an unmounted share.
                let _ = std::fs::write(backups.join(NEW_STORE_MARKER), "");
            }
            if is_default || is_unused {
                // A network share may reject `chown` and still be writable.
                let _ = chown_to_service_user(installation, &backups);
            }
        }
        match check_access(installation, &backups, "-w", "write to") {
            Err(error) if !is_new_store => {
                let effect = consequence("backups will fail", "this machine cannot make backups");
                print_stderr(format!("Warning: {effect}, because {error}."));
            }
            result => result.context("--backup-to")?,
        }
    }
    create_directory(&installation.config_dir, 0o755)?;
    for directory in [&installation.gateway_state, &installation.worker_state] {
        create_directory(directory, 0o700)?;
        chown_to_service_user(installation, directory)?;
    }
    Ok(())
}

/// Checks that the user who runs the services can access `directory`. `option` is a flag of test(1), such as `-r`, and
/// `verb` names that access in the error message.
pub(super) fn check_access(
    installation: &Installation,
    directory: &Path,
    option: &str,
    verb: &str,
) -> anyhow::Result<()> {
    ensure!(
        directory.exists(),
        "{} does not exist; mount or create it",
        directory.display()
    );
    let (mut command, mut user) = (Command::new("test"), "this user".to_owned());
    if installation.service_user().is_some() {
        (command, user) = (Command::new("/sbin/runuser"), format!("the user {SERVICE_USER}"));
        command.args(["-u", SERVICE_USER, "--", "test"]);
    }
    // If `test` or `runuser` is missing, skip the check. The services report access problems themselves.
    let denied = command
        .arg(option)
        .arg(directory.join("."))
        .status()
        .is_ok_and(|status| !status.success());
    ensure!(
        !denied,
        "{user} cannot {verb} {}; check its permissions and those of the directories above it",
        directory.display()
    );
    Ok(())
}

/// Transfers the root-owned files in `directory` to the service user.
pub(super) fn chown_to_service_user(installation: &Installation, directory: &Path) -> anyhow::Result<()> {
    installation
        .service_user()
        .map_or(Ok(()), |user| user.chown_root_files(directory))
}

/// Writes the node and gateway configurations, and bootstraps a new cluster if the data directory is empty.
pub(super) fn write(installation: &Installation, settings: &Settings, use_systemd: bool) -> anyhow::Result<()> {
    let path = |path: &Path| Some(Value::from(path.display().to_string()));
    let text = |text: &str| Some(Value::from(text));
    let (data, listen) = (data_directory(installation)?, settings.listen.to_string());
    let web = path(&installation.config_path(WEB_CERTIFICATE)).filter(|_| settings.certificate.is_some());
    let join = match settings.is_joining() {
        true => settings.peers.clone(),
        false => vec![listen.clone()],
    };
    let mut keys = vec![
        ("node.data_dir", path(&data)),
        ("node.listen", text(&listen)),
        ("cluster.join", Some(Value::from(join))),
        ("clock.time_zone", text(&settings.time_zone)),
        ("tls.certificate", path(&installation.config_path(NODE_IDENTITY.file))),
        ("tls.revoked", path(&installation.config_path(CRL_FILE))),
        ("tls.web_certificate", web),
        ("access.administrator", text(ROOT_IDENTITY.name)),
    ];
    if !use_systemd && !settings.provisioned {
        // Routine log lines would scroll the administrator's invitation link off the terminal.
        keys.push(("log.filter", text("warn")));
    }
    update_config(installation, NODE_CONFIG, keys)?;
    load_node_config(installation)?;

    let folder = format!("scanners.{SCANNER}.folder");
    let keys = vec![
        ("state_dir", path(&installation.gateway_state)),
        ("time_zone", text(&settings.time_zone)),
        (folder.as_str(), path(&settings.scanner_folder)),
    ];
    update_config(installation, GATEWAY_CONFIG, keys)?;
    write_gateway_environment(installation, settings)?;

    if settings.is_joining() {
        create_directory(&data, 0o700)?;
    } else if is_empty(&data) {
        // Renamed when complete, so that an interruption leaves no partial cluster.
        let staged = data.with_extension("setup");
        let _ = std::fs::remove_dir_all(&staged);
        create_directory(&staged, 0o700)?;
        init_first_node(&staged, ClusterId(rand::random()), NodeId(1), &listen)?;
        std::fs::rename(&staged, &data)
            .with_context(|| format!("creating {}; mount a data disk one level above it", data.display()))?;
    }
    super::node_keys::install(installation)?;
    chown_to_service_user(installation, &data)
}

pub(super) fn write_gateway_environment(installation: &Installation, settings: &Settings) -> anyhow::Result<()> {
    let (endpoints, member) = (settings.endpoints().join(","), node_id(installation).0);
    let edi = settings
        .document_folder
        .is_some()
        .then_some(("edi.environment", DOCUMENTS_IDENTITY));
    for (name, holder) in edi.into_iter().chain([("gateway.environment", GATEWAY_IDENTITY)]) {
        let identity = installation.config_path(holder.file);
        let content = format!(
            "PORTCULLIS_ENDPOINT={endpoints}\nPORTCULLIS_IDENTITY={}\n{MEMBER_VARIABLE}={member}\n",
            identity.display()
        );
        installation.write_config(name, &content)?;
    }
    Ok(())
}

/// Sets or removes dotted keys, and keeps all others.
pub(super) fn update_config(
    installation: &Installation,
    name: &str,
    keys: Vec<(&str, Option<Value>)>,
) -> anyhow::Result<()> {
    let mut table = read_config(installation, name)?;
    for (key, value) in keys {
        set_dotted_key(&mut table, key, value)
            .with_context(|| format!("{name}: {key} is not in a table; correct the file"))?;
    }
    replace_config(installation, name, &table)
}

/// Rewriting a file drops its comments, so a changed file is kept as `NAME.old`.
pub(super) fn replace_config(installation: &Installation, name: &str, table: &Table) -> anyhow::Result<()> {
    let previous = std::fs::read_to_string(installation.config_path(name)).unwrap_or_default();
    if *table == read_config(installation, name)? {
        return installation.write_config(name, &previous);
    }
    if !previous.is_empty() {
        installation.write_config(&format!("{name}.old"), &previous)?;
    }
    installation.write_config(name, toml::to_string(table)?)
}

pub(super) fn set_dotted_key(table: &mut Table, key: &str, value: Option<Value>) -> Option<()> {
    if let Some((section, rest)) = key.split_once('.') {
        let section = table.entry(section).or_insert(Value::Table(Table::new()));
        return set_dotted_key(section.as_table_mut()?, rest, value);
    }
    match value {
        Some(value) => table.insert(key.to_owned(), value),
        None => table.remove(key),
    };
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newly_formatted_disk_is_empty() {
        let disk = tempfile::tempdir().unwrap();
        std::fs::create_dir(disk.path().join("lost+found")).unwrap();
        assert!(is_empty(disk.path()));
        std::fs::create_dir(disk.path().join("tlog")).unwrap();
        assert!(!is_empty(disk.path()));
    }

    #[test]
    fn a_missing_folder_is_not_blamed_on_permissions() {
        let dir = tempfile::tempdir().unwrap();
        let installation = Installation::in_directory(dir.path());
        let error = check_access(&installation, &installation.default_scans, "-r", "read").unwrap_err();
        assert!(error.to_string().contains("mount or create it"), "{error}");
    }
}
