//! `setup --restore`: rebuilds an office from its backup.

use std::ffi::OsString;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use portcullis_identity::backup_key::BACKUP_KEY_FILE;
use portcullis_identity::recovery_key::RecoveryKey;
use portcullis_server::backup::{MANIFEST, read_installation};
use tokio::io::AsyncWriteExt as _;
use url::Url;

use super::certificates::{self, HOLDERS};
use super::configuration::{self, create_directory};
use super::{newcomer, questions, recovery_key};
use crate::cli::SetupArgs;
use crate::installation::{ENVIRONMENT_FILE, Installation, NODE_CONFIG, Settings};
use crate::member_keys::{MemberKeys, public_halves};
use crate::output::print_stderr;

const STAGING_DIRECTORY: &str = "restoring";
const NEW_CA_NOTICE: &str = "This office has a new CA and a new recovery key. Accounts, decisions and images are \
    kept. Keep the former key for the former backups.\nEvery browser must import the new CA, and every system, device and person needs a \
    new certificate.\nAdd secret files and credentials again, and register further scanners with the gateway's new key.\n\
    The log's signing key cannot be read: run `portcullis log rotate-key --lost`, and give auditors the new key.";

/// Restores the data, and the installation that it holds. The rest of setup then starts it like any other.
pub(super) async fn restore(installation: &Installation, args: &mut SetupArgs, source: &str) -> anyhow::Result<()> {
    newcomer::check_unused(installation)?;
    let key = args.recovery_key.as_deref().map(recovery_key::read).transpose()?;
    if let Some(saved) = installation.load_settings()? {
        return Box::pin(restore_data(installation, args, source, &saved, key.as_ref())).await;
    }
    let (address, listen) = questions::ask_own_address(args)?;
    (args.address, args.listen) = (Some(address.clone()), Some(listen.ip()));
    let key = key.map_or_else(questions::ask_recovery_key, |key| Ok(Some(key)))?;

    // The data stays out of place until the recovery key has been checked against it.
    // The fixed name lets a later run remove what an interrupted one has left.
    let parent = installation.data_dir.parent().unwrap_or(&installation.data_dir);
    create_directory(parent, 0o755)?;
    let _ = std::fs::remove_dir_all(parent.join(STAGING_DIRECTORY));
    let staging = tempfile::Builder::new()
        .prefix(STAGING_DIRECTORY)
        .rand_bytes(0)
        .tempdir_in(parent)?;
    let data = staging.path().join("data");
    let target = [
        "--data-dir".into(),
        data.clone().into(),
        format!("--address={listen}").into(),
    ];
    let report = Box::pin(run_restore(args, source, &target, key.as_ref())).await?;
    let content = read_installation(&data)?;
    let key = key.filter(|_| content.is_some() && !args.new_ca);
    let decoded = content
        .map(|content| newcomer::decode(&content, key.as_ref()))
        .transpose()?;
    let (stored, keys) = decoded.unzip();
    let mut settings = None;
    if let Some(stored) = &stored {
        let own_variables = std::fs::read_to_string(installation.config_path(ENVIRONMENT_FILE));
        newcomer::receive(installation, stored, keys.flatten().as_ref())?;
        // Credentials that were needed to reach the backup may be newer than those in it.
        if let (Ok(own), Some(shared)) = (own_variables, stored.files.get(ENVIRONMENT_FILE)) {
            installation.write_config(
                ENVIRONMENT_FILE,
                overlay_variables(&String::from_utf8_lossy(shared), &own),
            )?;
        }
        settings = Some(Settings {
            address: address.clone(),
            plain: false,
            ..newcomer::settings(installation, stored, listen, key.is_some())?
        });
    }
    if key.is_none() && stored.is_some() {
        certificates::create_ca(installation, &[address, listen.ip().to_string()])?;
    }
    std::fs::rename(&data, &installation.data_dir).with_context(|| {
        format!(
            "creating {}; mount a data disk one level above it",
            installation.data_dir.display()
        )
    })?;
    if let (Some(stored), Some(mut settings)) = (&stored, settings) {
        newcomer::finish(installation, stored, &settings)?;
        if args.rehearsal {
            detach(installation, &mut settings)?;
        }
    }
    print_stderr(report);
    if key.is_none() {
        print_stderr(NEW_CA_NOTICE);
    }
    Ok(())
}

/// Fails if a restore was interrupted, because setup would otherwise create an empty office in its place.
pub(super) fn check_not_interrupted(installation: &Installation) -> anyhow::Result<()> {
    let staging = installation.data_dir.with_file_name(STAGING_DIRECTORY);
    ensure!(
        !staging.exists() || configuration::has_data(installation)?,
        "a restore was interrupted; run it again with --restore URL. For an empty office instead, delete {} first",
        staging.display()
    );
    Ok(())
}

/// Returns the lines of the environment file `base` whose variables `newer` does not set, followed by `newer`.
fn overlay_variables(base: &str, newer: &str) -> String {
    let name = |line: &str| line.split('=').next().unwrap_or_default().trim().to_owned();
    let replaced = Vec::from_iter(newer.lines().map(name));
    let kept = base.lines().filter(|line| !replaced.contains(&name(line)));
    kept.chain(newer.lines()).flat_map(|line| [line, "\n"]).collect()
}

/// Restores a machine that has kept its configuration directory, under its former node id.
async fn restore_data(
    installation: &Installation,
    args: &SetupArgs,
    source: &str,
    saved: &Settings,
    key: Option<&RecoveryKey>,
) -> anyhow::Result<()> {
    let own_key = MemberKeys::load(installation)?.and_then(|keys| keys.recovery);
    let mut own_halves = Vec::from_iter(public_halves(installation).iter().map(|half| half.public_half));
    own_halves.extend(own_key.as_ref().map(RecoveryKey::public_half));
    let is_own = |key: &RecoveryKey| own_halves.contains(&key.public_half());
    ensure!(
        !saved.plain && !args.rehearsal && !args.new_ca && key.is_none_or(is_own),
        "this machine is already set up; move {} away first, or choose another --dir",
        installation.config_dir.display()
    );
    certificates::issue_due(installation, saved, &HOLDERS)?;
    if let Some(parent) = configuration::data_directory(installation)?.parent() {
        create_directory(parent, 0o755)?;
    }
    let target = ["--config".into(), installation.config_path(NODE_CONFIG).into()];
    let asked = match key.is_none() && own_key.is_none() {
        true => questions::ask_recovery_key()?,
        false => None,
    };
    let key = key.or(asked.as_ref());
    print_stderr(Box::pin(run_restore(args, source, &target, key.or(own_key.as_ref()))).await?);
    if key.is_none() {
        // The machine's own file does not show that a person has the key. Setup installs it again, unconfirmed.
        let _ = std::fs::remove_file(configuration::data_directory(installation)?.join(BACKUP_KEY_FILE));
    }
    Ok(())
}

/// Runs `cluster restore`, which prints its progress and errors itself. Returns its report.
async fn run_restore(
    args: &SetupArgs,
    source: &str,
    target: &[OsString],
    key: Option<&RecoveryKey>,
) -> anyhow::Result<String> {
    // The worker writes a store into the backup directory, which people name by its path.
    let is_store = !source.contains("://") && !Path::new(source).join(MANIFEST).exists();
    let url = std::path::absolute(source).ok().filter(|_| is_store);
    let url = url.and_then(|path| Url::from_file_path(path).ok());
    let mut command = tokio::process::Command::new(std::env::current_exe()?);
    command
        .args(["cluster", "restore", "--for-setup", "--output=table", "--from"])
        .arg(url.as_ref().map_or(source, Url::as_str))
        .args(target)
        .args(args.backup.iter().map(|id| format!("--backup={id}")))
        .args(args.rehearsal.then_some("--rehearsal"))
        .args(key.map(|_| "--recovery-key=-"))
        .env_remove("PORTCULLIS_IDENTITY")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    let mut child = command.spawn()?;
    if let Some((mut input, key)) = child.stdin.take().zip(key) {
        // If the command has already ended, it has printed the reason.
        let _ = input.write_all(key.to_string().as_bytes()).await;
    }
    let output = Box::pin(child.wait_with_output()).await?;
    ensure!(output.status.success(), "nothing was restored");
    Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}

/// Keeps a test copy away from everything that the original writes to.
fn detach(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    let backups = Url::from_file_path(&installation.default_backups).ok();
    settings.backup_to = backups.context("--dir: expected an absolute path")?.to_string();
    settings.document_folder = None;
    installation.save_settings(settings)?;
    if let Ok(variables) = std::fs::read_to_string(installation.config_path(ENVIRONMENT_FILE)) {
        let kept = variables
            .split_inclusive('\n')
            .filter(|line| !line.trim_start().starts_with("BACKUP_TO"));
        installation.write_config(ENVIRONMENT_FILE, String::from_iter(kept))?;
    }
    print_stderr(format!(
        "The test copy reads no documents and has no archive. Its backups go to {}.",
        settings.backup_to
    ));
    configuration::update_config(installation, NODE_CONFIG, vec![("archive", None)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_credentials_replace_those_of_the_backup_and_keep_its_other_variables() {
        let merged = overlay_variables("KEY=old\nWORKER_OPTIONS=--keep-days=30", "KEY=new\n");
        assert_eq!(merged, "WORKER_OPTIONS=--keep-days=30\nKEY=new\n");
    }
}
