//! Adapts a `--dir` installation that has been moved or copied. Its files have absolute paths, so a copy would otherwise
//! run on the original's data.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use toml::{Table, Value};
use url::Url;

use super::certificates::open_ca;
use super::configuration::{node_name, read_config, replace_config};
use super::questions::backup_directory;
use crate::installation::{GATEWAY_CONFIG, Installation, NODE_CONFIG, NODE_IDENTITY, PARTNERS_CONFIG, SETTINGS_FILE};
use crate::output::print_stderr;

/// The node's configuration reveals the former directory, so it comes last: an interrupted run is then repeated.
const FILES: [&str; 4] = [SETTINGS_FILE, GATEWAY_CONFIG, PARTNERS_CONFIG, NODE_CONFIG];

/// Points the paths in the former directory at `dir`. A copy is also detached from what the original writes elsewhere.
pub(super) fn adapt(installation: &Installation, dir: &Path) -> anyhow::Result<()> {
    let Some(former) = former_directory(installation, dir)? else {
        return Ok(());
    };
    // Setup resolves symbolic links in some paths, and not in others.
    let prefixes = [former.clone(), resolve(&former)];
    let mut tables = Vec::new();
    for name in FILES {
        let mut table = read_config(installation, name)?;
        table.iter_mut().for_each(|(_, value)| rebase(value, &prefixes, dir));
        tables.push(table);
    }
    let mut notices = vec![format!("This installation was in {}.", former.display())];
    if Installation::in_directory(&former).config_path(SETTINGS_FILE).exists() {
        let context = || {
            format!(
                "this is a copy of {0}; if it replaces that installation, rename {0} first",
                former.display()
            )
        };
        check_independent(installation, dir, &tables).with_context(context)?;
        notices.extend(detach(installation, dir, &mut tables[0])?);
    }
    for (name, table) in FILES.into_iter().zip(&tables).filter(|(_, table)| !table.is_empty()) {
        replace_config(installation, name, table)?;
    }
    print_stderr(notices.join("\n"));
    Ok(())
}

/// Returns the directory that the configuration was written for, unless that is `dir`.
fn former_directory(installation: &Installation, dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    if !installation.config_path(SETTINGS_FILE).exists() {
        return Ok(None);
    }
    let config = read_config(installation, NODE_CONFIG)?;
    let certificate = text_at(&config, "tls", "certificate").map(Path::new);
    Ok(certificate
        .filter(|path| path.is_absolute() && path.ends_with(Path::new("config").join(NODE_IDENTITY.file)))
        .and_then(|path| path.parent()?.parent())
        .filter(|former| resolve(former) != resolve(dir))
        .map(Path::to_owned))
}

/// Resolves the symbolic links in the part of `path` that exists.
pub(super) fn resolve(path: &Path) -> PathBuf {
    path.canonicalize()
        .unwrap_or_else(|_| match (path.parent(), path.file_name()) {
            (Some(parent), Some(name)) => resolve(parent).join(name),
            _ => path.to_owned(),
        })
}

fn text_at<'a>(table: &'a Table, section: &str, key: &str) -> Option<&'a str> {
    table.get(section)?.get(key)?.as_str()
}

/// Moves the paths and `file://` URLs under one of `prefixes` to `dir`.
pub(super) fn rebase(value: &mut Value, prefixes: &[PathBuf], dir: &Path) {
    match value {
        Value::Table(table) => table.iter_mut().for_each(|(_, value)| rebase(value, prefixes, dir)),
        Value::Array(values) => values.iter_mut().for_each(|value| rebase(value, prefixes, dir)),
        Value::String(text) => {
            let url_path = backup_directory(text);
            let path = url_path.as_deref().unwrap_or(Path::new(text.as_str()));
            let Some(inner) = prefixes.iter().find_map(|prefix| path.strip_prefix(prefix).ok()) else {
                return;
            };
            let moved = PathBuf::from_iter(dir.join(inner).components());
            *text = match url_path.and(Url::from_file_path(&moved).ok()) {
                Some(url) => url.to_string(),
                None => moved.display().to_string(),
            };
        }
        _ => {}
    }
}

/// Returns whether a path or `file://` URL leads into `dir`. A relative path starts in the configuration directory.
fn is_inside(location: &str, dir: &Path) -> bool {
    let path = backup_directory(location).or_else(|| (!location.contains("://")).then(|| location.into()));
    path.is_some_and(|path| resolve(&dir.join("config").join(path)).starts_with(resolve(dir)))
}

/// Refuses a copy that would share data or a cluster with the original. `tables` are in the order of `FILES`.
fn check_independent(installation: &Installation, dir: &Path, tables: &[Table]) -> anyhow::Result<()> {
    let own_name = node_name(installation);
    let records = open_ca(installation)?.records()?;
    let mut nodes = records
        .iter()
        .filter(|record| record.name.starts_with("node/") && !record.revoked);
    if let Some(other) = nodes.find(|record| record.name != own_name) {
        bail!(
            "it would act as {own_name} in the cluster of {}; for a test copy, use `portcullis setup --restore URL --rehearsal`",
            other.name
        );
    }
    let (gateway, node) = (&tables[1], &tables[3]);
    for (file, key, location) in [
        (NODE_CONFIG, "node.data_dir", text_at(node, "node", "data_dir")),
        (NODE_CONFIG, "archive.url", text_at(node, "archive", "url")),
        (
            GATEWAY_CONFIG,
            "state_dir",
            gateway.get("state_dir").and_then(Value::as_str),
        ),
    ] {
        ensure!(
            location.is_none_or(|location| is_inside(location, dir)),
            "{key} in {} leads out of the copy; copy its content into {}, and change that key",
            installation.config_path(file).display(),
            dir.display()
        );
    }
    let partners = tables[2].get("partners").and_then(Value::as_table);
    for (name, partner) in partners.into_iter().flatten() {
        // `detach` turns the document folder off.
        let keys = ["inbox", "outbox"].into_iter();
        for key in keys.filter(|key| (name.as_str(), *key) != ("documents", "inbox")) {
            let location = partner.get(key).and_then(Value::as_str);
            ensure!(
                location.is_none_or(|location| is_inside(location, dir)),
                "partners.{name}.{key} in {} leads out of the copy; remove that partner, or give it other folders",
                installation.config_path(PARTNERS_CONFIG).display()
            );
        }
    }
    Ok(())
}

/// Removes the backup destination and the document folder from a copy's settings if they are the original's. Returns
/// notices for the user.
fn detach(installation: &Installation, dir: &Path, settings: &mut Table) -> anyhow::Result<Vec<String>> {
    let is_shared = |settings: &Table, key: &str| {
        let location = settings.get(key).and_then(Value::as_str);
        location.is_some_and(|location| !is_inside(location, dir))
    };
    let mut notices = vec![
        "That one still exists, so this is a copy. It too sends any webhooks and e-mail that were set up.".to_owned(),
    ];
    if is_shared(settings, "backup_to") {
        let url = Url::from_file_path(&installation.default_backups).ok();
        let url = url.context("--dir: expected an absolute path")?;
        notices.push(format!("The copy's backups go to {url}; --backup-to changes that."));
        settings.insert("backup_to".to_owned(), Value::from(url.as_str()));
    }
    if is_shared(settings, "document_folder") {
        notices.push("The copy reads no documents, unless you give it its own --document-folder.".to_owned());
        settings.remove("document_folder");
    }
    Ok(notices)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use portcullis_identity::authority::Authority;

    use super::*;

    /// Creates an installation in `dir` whose files were written for `former`.
    fn office(dir: &Path, former: &Path, settings: &str) -> Installation {
        let installation = Installation::in_directory(dir);
        Authority::init(&installation.config_path("pki"), "port").unwrap();
        let former = former.display();
        let node = format!("[node]\ndata_dir = '{former}/data'\n[tls]\ncertificate = '{former}/config/node.pem'\n");
        fs::write(installation.config_path(NODE_CONFIG), node).unwrap();
        let gateway = format!("state_dir = '{former}/gateway'\n[scanners.s]\nfolder = '{former}-scans'\n");
        fs::write(installation.config_path(GATEWAY_CONFIG), gateway).unwrap();
        fs::write(installation.config_path(SETTINGS_FILE), settings).unwrap();
        installation
    }

    fn file_url(path: &Path) -> String {
        Url::from_file_path(path).unwrap().to_string()
    }

    #[test]
    fn a_moved_installation_keeps_only_its_outside_paths() {
        let temp = tempfile::tempdir().unwrap();
        let (former, dir) = (temp.path().join("old pilot"), temp.path().join("new pilot"));
        let settings = format!(
            "backup_to = '{}'\ndocument_folder = '/srv/documents'",
            file_url(&former.join("backups"))
        );
        let installation = office(&dir, &former, &settings);
        adapt(&installation, &dir).unwrap();

        let read = |name| read_config(&installation, name).unwrap();
        assert_eq!(
            read(NODE_CONFIG)["node"]["data_dir"].as_str(),
            dir.join("data").to_str()
        );
        assert_eq!(
            read(GATEWAY_CONFIG)["scanners"]["s"]["folder"].as_str(),
            temp.path().join("old pilot-scans").to_str()
        );
        let settings = read(SETTINGS_FILE);
        assert_eq!(settings["backup_to"].as_str().unwrap(), file_url(&dir.join("backups")));
        assert_eq!(settings["document_folder"].as_str(), Some("/srv/documents"));
        assert!(!installation.config_path(PARTNERS_CONFIG).exists());
        assert_eq!(former_directory(&installation, &dir).unwrap(), None);
    }

    #[test]
    fn a_copy_gives_up_the_backup_store_and_the_document_folder_of_the_original() {
        let temp = tempfile::tempdir().unwrap();
        let (former, dir) = (temp.path().join("pilot"), temp.path().join("copy"));
        let settings = "backup_to = 's3://backups/north'\ndocument_folder = '/srv/documents'";
        let original = office(&former, &former, settings);
        let copy = office(&dir, &former, settings);
        adapt(&copy, &dir).unwrap();
        adapt(&original, &former).unwrap();

        let detached = read_config(&copy, SETTINGS_FILE).unwrap();
        assert_eq!(detached["backup_to"].as_str().unwrap(), file_url(&dir.join("backups")));
        assert!(!detached.contains_key("document_folder"));
        assert_eq!(
            fs::read_to_string(original.config_path(SETTINGS_FILE)).unwrap(),
            settings
        );
    }

    #[test]
    fn a_copy_that_would_share_data_or_a_cluster_is_refused_unchanged() {
        let temp = tempfile::tempdir().unwrap();
        let (former, dir) = (temp.path().join("pilot"), temp.path().join("copy"));
        let original = office(&former, &former, "");
        let copy = office(&dir, &former, "");
        let refusal = || format!("{:#}", adapt(&copy, &dir).unwrap_err());

        fs::create_dir(&original.data_dir).unwrap();
        std::os::unix::fs::symlink(&original.data_dir, &copy.data_dir).unwrap();
        assert!(refusal().contains("node.data_dir"), "{}", refusal());

        fs::remove_file(&copy.data_dir).unwrap();
        let partners = "[partners.documents]\ninbox = '/srv/documents'\n[partners.terminal]\noutbox = '/srv/edi/out'";
        fs::write(copy.config_path(PARTNERS_CONFIG), partners).unwrap();
        assert!(refusal().contains("partners.terminal.outbox"), "{}", refusal());

        let lifetime = std::time::Duration::from_secs(60);
        let ca = open_ca(&copy).unwrap();
        ca.issue(&"node/2".parse().unwrap(), &[], lifetime).unwrap();
        assert!(refusal().contains("cluster of node/2"), "{}", refusal());
        assert_eq!(former_directory(&copy, &dir).unwrap(), Some(former));
    }
}
