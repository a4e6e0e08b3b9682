//! Sets up the folder from which the EDI gateway reads incoming documents.

use std::path::Path;

use anyhow::{Context as _, ensure};
use toml::Value;

use super::configuration::{check_access, chown_to_service_user, create_directory, read_config, update_config};
use super::questions::backup_directory;
use crate::installation::{Installation, PARTNERS_CONFIG, Settings};
use crate::output::print_stderr;

/// Matches the default backup retention, so that the gateway can resubmit documents lost in a restore.
const KEEP_PROCESSED_DAYS: i64 = 15;

/// Validates the document folder. It must not overlap other directories, because the gateway removes the files that it
/// finds there. The folder cannot be enabled or disabled if the gateway also serves EDI partners that setup did not
/// configure, because the change would break their service.
pub(super) fn check(installation: &Installation, settings: &Settings, previous: Option<&Path>) -> anyhow::Result<()> {
    if settings.document_folder.is_some() != previous.is_some() {
        let config = read_config(installation, PARTNERS_CONFIG)?;
        let partners = config.get("partners").and_then(Value::as_table);
        ensure!(
            partners.is_none_or(|all| all.keys().all(|name| name == "documents")),
            "--document-folder: {} has partners of your own; edit it by hand",
            installation.config_path(PARTNERS_CONFIG).display()
        );
    }
    let Some(folder) = &settings.document_folder else {
        return Ok(());
    };
    let backups = backup_directory(&settings.backup_to);
    for other in backups.iter().chain([
        &settings.scanner_folder,
        &installation.config_dir,
        &installation.data_dir,
        &installation.gateway_state,
        &installation.edi_state,
        &installation.worker_state,
    ]) {
        ensure!(
            !other.starts_with(folder) && !folder.starts_with(other),
            "--document-folder: it overlaps {}; choose a separate folder",
            other.display()
        );
    }
    Ok(())
}

/// Creates the document folder and the gateway's state directory. A folder from an earlier run is not recreated,
/// because an empty folder would mask an unmounted network share.
pub(super) fn create(installation: &Installation, folder: &Path, previous: Option<&Path>) -> anyhow::Result<()> {
    let is_new = previous != Some(folder);
    if is_new && !folder.exists() {
        create_directory(folder, 0o770).context("--document-folder")?;
        chown_to_service_user(installation, folder)?;
        print_stderr(format!(
            "Created {}. Share it with those who receive the documents.",
            folder.display()
        ));
    } else if is_new && !folder.join("answers").exists() {
        let entries = std::fs::read_dir(folder).context("--document-folder")?;
        ensure!(
            !entries.flatten().any(|entry| entry.path().is_file()),
            "--document-folder: the files in {} would be submitted and removed; start with an empty folder",
            folder.display()
        );
    }
    // With several members, a gateway takes an empty folder for an unmounted share. It reports any failure itself.
    if is_new && create_directory(&folder.join("answers"), 0o770).is_ok() {
        let _ = chown_to_service_user(installation, &folder.join("answers"));
    }
    match check_access(installation, folder, "-w", "write to") {
        Err(error) if !is_new => print_stderr(format!("Warning: this machine cannot read documents, because {error}.")),
        result => result.context("--document-folder")?,
    }
    create_directory(&installation.edi_state, 0o700)?;
    chown_to_service_user(installation, &installation.edi_state)
}

pub(super) fn configure(installation: &Installation, settings: &Settings) -> anyhow::Result<()> {
    let Some(folder) = &settings.document_folder else {
        return Ok(());
    };
    let path = |path: &Path| Some(Value::from(path.display().to_string()));
    let mut keys = vec![
        ("state_dir", path(&installation.edi_state)),
        ("partners.documents.inbox", path(folder)),
        (
            "partners.documents.terminal",
            Some(Value::from(settings.terminal.as_str())),
        ),
    ];
    if !installation.config_path(PARTNERS_CONFIG).exists() {
        keys.push(("keep_processed_days", Some(Value::from(KEEP_PROCESSED_DAYS))));
    }
    update_config(installation, PARTNERS_CONFIG, keys)
}
