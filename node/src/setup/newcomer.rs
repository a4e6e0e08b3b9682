//! Writes a stored installation to a machine that joins it or is restored from it.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use portcullis_identity::recovery_key::RecoveryKey;
use toml::Value;

use super::configuration::{self, create_directory, read_config};
use super::exchange::State;
use super::stored::{CA_KEY, Stored};
use super::{certificates, shared_files};
use crate::installation::{ENVIRONMENT_FILE, Installation, NODE_CONFIG, SETTINGS_FILE, Settings};
use crate::member_keys::MemberKeys;

/// Fails if the machine has a node's data, or a node that setup did not configure.
pub(super) fn check_unused(installation: &Installation) -> anyhow::Result<()> {
    ensure!(
        !configuration::has_data(installation)?,
        "{} already holds a node's data; run setup without this option, or stop the services and move the data away",
        configuration::data_directory(installation)?.display()
    );
    let config = read_config(installation, NODE_CONFIG)?;
    ensure!(
        installation.load_settings()?.is_some() || config.get("node").and_then(|node| node.get("data_dir")).is_none(),
        "{} was not written by setup; move it away first",
        installation.config_path(NODE_CONFIG).display()
    );
    Ok(())
}

/// Reads a stored installation: all of it with `key`, and otherwise its public part. Also returns the keys to keep.
pub(super) fn decode(content: &[u8], key: Option<&RecoveryKey>) -> anyhow::Result<(Stored, Option<MemberKeys>)> {
    let public = Stored::decode_public(content)?;
    let Some(keys) = key.map(|key| public.keys_from(key)) else {
        return Ok((public, None));
    };
    let stored = Stored::decode(content, &keys)?.context("the recovery key belongs to another installation")?;
    Ok((stored, Some(keys)))
}

/// Writes all files except the settings, whose presence marks the machine as set up.
pub(super) fn receive(installation: &Installation, stored: &Stored, keys: Option<&MemberKeys>) -> anyhow::Result<()> {
    let own_ca = std::fs::read(installation.config_path(CA_KEY)).ok();
    ensure!(
        own_ca.is_none() || own_ca.as_ref() == stored.files.get(CA_KEY),
        "{} holds a CA that would be replaced; move that directory away first",
        installation.config_dir.display()
    );
    let mut files = stored.files.clone();
    files.remove(SETTINGS_FILE);
    files.retain(|name, _| keys.is_some() || !name.starts_with("pki/"));
    create_directory(&installation.config_dir, 0o755)?;
    let environment = installation.config_path(ENVIRONMENT_FILE);
    if let (Ok(own), Some(shared)) = (std::fs::read(&environment), files.get(ENVIRONMENT_FILE))
        && own != *shared
    {
        let kept = environment.with_extension("old");
        std::fs::rename(&environment, &kept).with_context(|| format!("creating {}", kept.display()))?;
    }
    shared_files::apply(installation, &files, &stored.references)?;
    if let Some(keys) = keys {
        certificates::open_ca(installation)?.merge(&stored.lists)?;
        keys.save(installation)?;
    }
    Ok(())
}

/// Returns the installation's settings for a machine that listens on `listen`.
pub(super) fn settings(
    installation: &Installation,
    stored: &Stored,
    listen: SocketAddr,
    has_key: bool,
) -> anyhow::Result<Settings> {
    let shared = stored.files.get(SETTINGS_FILE);
    let shared = shared.context("the stored installation has no settings")?;
    let mut table = shared_files::local_table(installation, SETTINGS_FILE, shared, &stored.references)?;
    let program = std::env::current_exe().context("finding this program")?;
    let own = [
        ("address", Value::from(listen.ip().to_string())),
        ("listen", Value::from(listen.to_string())),
        ("pending_roles", Value::Array(Vec::new())),
        ("peers", Value::Array(Vec::new())),
        ("program", Value::from(program.display().to_string())),
        ("provisioned", Value::from(true)),
    ];
    table.extend(own.map(|(key, value)| (key.to_owned(), value)));
    Ok(Settings {
        replaces: None,
        joining: false,
        plain: !has_key,
        recovery_key_shown: has_key,
        ..table
            .try_into()
            .context("the stored installation's settings are invalid")?
    })
}

/// Saves the settings. Later changes on this machine, including those of this run's options, go to all members.
pub(super) fn finish(installation: &Installation, stored: &Stored, settings: &Settings) -> anyhow::Result<()> {
    installation.save_settings(settings)?;
    State::start(installation, stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newcomer_takes_the_environment_of_the_members_and_keeps_a_copy_of_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let installation = Installation::in_directory(dir.path());
        std::fs::create_dir(&installation.config_dir).unwrap();
        std::fs::write(installation.config_path(ENVIRONMENT_FILE), "KEY=stale\n").unwrap();
        let mut stored = Stored::default();
        stored
            .files
            .insert(ENVIRONMENT_FILE.to_owned(), b"KEY=current\n".to_vec());
        receive(&installation, &stored, None).unwrap();
        let read = |name| std::fs::read_to_string(installation.config_path(name)).unwrap();
        assert_eq!(read(ENVIRONMENT_FILE), "KEY=current\n");
        assert_eq!(read("environment.old"), "KEY=stale\n");
    }
}
