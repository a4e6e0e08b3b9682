//! Converts between this machine's configuration directory and the files that all members share.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, anyhow, bail, ensure};
use portcullis_config::NodeConfig;
use portcullis_identity::authority::{CRL_FILE, ISSUED_FILE};
use portcullis_identity::recovery_key::WRAPPING_KEY_FILE;
use toml::{Table, Value};

use super::certificates::HOLDERS;
use super::configuration::{create_directory, load_node_config, read_config, replace_config, set_dotted_key};
use super::relocation::{rebase, resolve};
use super::stored::{CA_CERTIFICATE, CA_KEY, Files};
use crate::installation::{
    CA_DIRECTORY, ENVIRONMENT_FILE, GATEWAY_CONFIG, GATEWAY_KEY, Installation, MEMBER_KEY, NODE_CONFIG,
    PARTNERS_CONFIG, PUBLIC_HALVES, RECOVERY_KEY, SETTINGS_FILE, WEB_CERTIFICATE,
};
use crate::output::print_stderr;

/// The files that mix shared keys with those of one machine.
pub(super) const SETTINGS_FILES: [&str; 4] = [NODE_CONFIG, GATEWAY_CONFIG, PARTNERS_CONFIG, SETTINGS_FILE];
/// Shared although no setting names them.
const OTHER_FILES: [&str; 6] = [
    CA_CERTIFICATE,
    CA_KEY,
    GATEWAY_KEY,
    WRAPPING_KEY_FILE,
    PUBLIC_HALVES,
    ENVIRONMENT_FILE,
];
pub(super) const LANGUAGES_DIRECTORY: &str = "languages";
/// Keeps the sections of the node's configuration that could not be applied. A restore may leave no other copy.
const OMITTED_SECTIONS: &str = "node.toml.omitted";
/// Far above any mapping, layout or key. The cluster stores 2 MiB in all.
const MAX_FILE_BYTES: u64 = 512 << 10;

/// Returns the dotted keys of a settings file that stay on their machine.
fn machine_keys(name: &str) -> std::str::SplitWhitespace<'static> {
    match name {
        NODE_CONFIG => {
            "node log cluster.id cluster.bootstrap cluster.peers cluster.join cluster.standby tls.certificate tls.key \
             tls.revoked tls.web_certificate tls.plain_on_loopback"
        }
        SETTINGS_FILE => {
            "address listen pending_roles pending_office pending_manifests certificate peers replaces program \
             provisioned joining plain recovery_key_shown"
        }
        _ => "state_dir metrics",
    }
    .split_whitespace()
}

/// Returns the directories whose paths differ between machines, each with the path that stands for it when shared.
fn placeholders(installation: &Installation) -> [(&Path, &'static Path); 3] {
    [
        (installation.config_dir.as_path(), Path::new("/@config")),
        (installation.default_scans.as_path(), Path::new("/@scans")),
        (installation.default_backups.as_path(), Path::new("/@backups")),
    ]
}

fn localized(installation: &Installation, mut value: Value) -> Value {
    for (local, placeholder) in placeholders(installation) {
        rebase(&mut value, &[placeholder.to_owned()], local);
    }
    value
}

/// Returns the path that a shared value would name on this machine.
fn local_path(installation: &Installation, text: &str) -> PathBuf {
    let local = localized(installation, Value::from(text));
    installation.config_path(local.as_str().unwrap_or(text))
}

fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text.as_str()],
        Value::Array(values) => values.iter().flat_map(strings).collect(),
        Value::Table(table) => table.values().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

fn dotted_value(table: &Table, key: &str) -> Option<Value> {
    match key.split_once('.') {
        Some((section, rest)) => dotted_value(table.get(section)?.as_table()?, rest),
        None => table.get(key).cloned(),
    }
}

fn remove_machine_keys(name: &str, table: &mut Table) {
    for key in machine_keys(name) {
        set_dotted_key(table, key, None);
    }
    table.retain(|_, value| value.as_table().is_none_or(|section| !section.is_empty()));
}

/// Returns whether a file may be copied between members. Its name comes from a setting or from the cluster.
fn may_share(name: &str) -> bool {
    let is_plain =
        |part: Component<'_>| matches!(part, Component::Normal(part) if !part.as_encoded_bytes().starts_with(b"."));
    let is_machine_file = HOLDERS.iter().any(|holder| holder.file == name)
        || [RECOVERY_KEY, MEMBER_KEY, WEB_CERTIFICATE, CRL_FILE, ISSUED_FILE].contains(&name)
        || Path::new(name).starts_with(CA_DIRECTORY);
    OTHER_FILES.contains(&name) || (!is_machine_file && Path::new(name).components().all(is_plain))
}

/// Returns this machine's shared files, and the values in its settings that name a file.
pub(super) fn collect(installation: &Installation) -> anyhow::Result<(Files, BTreeSet<String>)> {
    let (mut files, mut references) = (Files::new(), BTreeSet::new());
    let mut names = BTreeSet::from(OTHER_FILES.map(str::to_owned));
    names.extend(language_files(installation));
    for name in SETTINGS_FILES {
        let mut table = read_config(installation, name)?;
        if table.is_empty() {
            continue;
        }
        remove_machine_keys(name, &mut table);
        let mut value = Value::Table(table);
        for (local, placeholder) in placeholders(installation) {
            rebase(&mut value, &[local.to_owned(), resolve(local)], placeholder);
        }
        for text in strings(&value) {
            let path = local_path(installation, text);
            if path.is_file() {
                references.insert(text.to_owned());
                let inner = path.strip_prefix(&installation.config_dir).ok();
                names.extend(inner.map(|inner| PathBuf::from_iter(inner.components()).display().to_string()));
            }
        }
        files.insert(name.to_owned(), toml::to_string(&value)?.into_bytes());
    }
    for name in names {
        let path = installation.config_path(&name);
        if !may_share(&name) || SETTINGS_FILES.contains(&name.as_str()) || !path.exists() {
            continue;
        }
        ensure!(
            path.metadata()?.len() <= MAX_FILE_BYTES,
            "{} is too large to share between members; keep it outside {}, on each of them",
            path.display(),
            installation.config_dir.display()
        );
        let content = std::fs::read(&path).with_context(|| format!("reading {}", path.display()))?;
        files.insert(name, content);
    }
    Ok((files, references))
}

/// Returns the names of the files in the folder of each language, or none if the cluster has no room for them.
fn language_files(installation: &Installation) -> Vec<String> {
    let entries = |directory: PathBuf| std::fs::read_dir(directory).into_iter().flatten().flatten();
    let files = entries(installation.config_path(LANGUAGES_DIRECTORY)).flat_map(|tag| entries(tag.path()));
    let paths = Vec::from_iter(
        files
            .map(|file| file.path())
            .filter(|path| path.extension().is_some_and(|end| end == "ftl")),
    );
    if paths
        .iter()
        .filter_map(|path| Some(path.metadata().ok()?.len()))
        .sum::<u64>()
        > MAX_FILE_BYTES
    {
        print_stderr(format!(
            "Warning: {LANGUAGES_DIRECTORY} is too large to share; copy it to each member."
        ));
        return Vec::new();
    }
    let name = |path: &PathBuf| Some(path.strip_prefix(&installation.config_dir).ok()?.to_str()?.to_owned());
    paths.iter().filter_map(name).collect()
}

/// Fails if a service would not start with this machine's settings, so that a mistake does not reach the other members.
pub(super) fn validate(installation: &Installation) -> anyhow::Result<()> {
    let config = load_node_config(installation)?;
    if let Some(missing) = named_files(&config).find(|file| !installation.config_dir.join(file).exists()) {
        bail!("{NODE_CONFIG} names {}, which does not exist", missing.display());
    }
    let languages = installation.config_path(LANGUAGES_DIRECTORY);
    if languages.is_dir() {
        portcullis_console::check_languages(&languages).map_err(anyhow::Error::msg)?;
    }
    let (gateway, partners) = (
        installation.config_path(GATEWAY_CONFIG),
        installation.config_path(PARTNERS_CONFIG),
    );
    portcullis_gateway::scanner::check_settings(&gateway).map_err(|failure| anyhow!("{failure}"))?;
    if partners.exists() {
        portcullis_gateway::edi::check_settings(&partners).map_err(|failure| anyhow!("{failure}"))?;
    }
    Ok(())
}

/// Returns the files in the shared sections, which a node opens when it starts.
fn named_files(config: &NodeConfig) -> impl Iterator<Item = &PathBuf> {
    let mut files = vec![&config.webhooks.authorities];
    if let Some(provider) = &config.login.provider {
        files.extend([&provider.secret, &provider.authorities]);
    }
    files.extend(config.tls.iter().map(|tls| &tls.authorities));
    files.extend(config.telemetry.iter().map(|telemetry| &telemetry.authorities));
    files.extend(config.witnesses.iter().map(|witness| &witness.authorities));
    for server in &config.model_servers {
        files.extend([&server.authorities, &server.token_file]);
    }
    for partner in &config.partners {
        files.extend([
            &partner.certificate,
            &partner.key,
            &partner.authorities,
            &partner.revoked,
        ]);
    }
    files.into_iter().flatten()
}

/// Writes shared files to this machine, and keeps its own keys.
pub(super) fn apply(installation: &Installation, files: &Files, references: &BTreeSet<String>) -> anyhow::Result<()> {
    // Settings come last, because they name the other files.
    for (name, content) in files {
        if !may_share(name) || SETTINGS_FILES.contains(&name.as_str()) {
            continue;
        }
        let mode = if name.starts_with("pki/") { 0o700 } else { 0o755 };
        if let Some(parent) = installation.config_path(name).parent() {
            create_directory(parent, mode)?;
        }
        installation.write_config(name, content)?;
    }
    for name in SETTINGS_FILES {
        if let Some(content) = files.get(name) {
            let table = local_table(installation, name, content, references)?;
            replace_config(installation, name, &table)?;
        }
    }
    Ok(())
}

/// Returns this machine's form of a shared settings file. A section of the node's configuration that names a missing
/// file keeps its present value, because the node would not start with it.
pub(super) fn local_table(
    installation: &Installation,
    name: &str,
    content: &[u8],
    references: &BTreeSet<String>,
) -> anyhow::Result<Table> {
    let own = read_config(installation, name)?;
    let mut shared: Table = toml::from_slice(content).with_context(|| format!("the shared {name} is invalid"))?;
    remove_machine_keys(name, &mut shared);
    let (mut table, mut omitted) = (Table::new(), Table::new());
    for (section, value) in shared {
        let named = strings(&value).into_iter().filter(|text| references.contains(*text));
        let missing = named
            .map(|text| local_path(installation, text))
            .find(|path| !path.exists());
        if let Some(path) = &missing {
            print_stderr(format!(
                "Warning: {section} in {name} needs {}; copy that file to this machine.",
                path.display()
            ));
        }
        let value = match missing.is_some() && name == NODE_CONFIG {
            true => {
                omitted.insert(section.clone(), localized(installation, value));
                own.get(&section).cloned()
            }
            false => Some(localized(installation, value)),
        };
        table.extend(value.map(|value| (section, value)));
    }
    if !omitted.is_empty() {
        installation.write_config(OMITTED_SECTIONS, toml::to_string(&omitted)?)?;
        let path = installation.config_path(OMITTED_SECTIONS);
        print_stderr(format!("The sections that were not applied are in {}.", path.display()));
    }
    if name == PARTNERS_CONFIG {
        let state_dir = installation.edi_state.display().to_string();
        table.insert("state_dir".to_owned(), Value::from(state_dir));
    }
    for key in machine_keys(name) {
        if let Some(value) = dotted_value(&own, key) {
            set_dotted_key(&mut table, key, Some(value));
        }
    }
    Ok(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(dir: &Path, files: &[(&str, &str)]) -> Installation {
        let installation = Installation::in_directory(dir);
        std::fs::create_dir_all(&installation.config_dir).unwrap();
        for (name, content) in files {
            let content = content.replace("DIR", &dir.display().to_string());
            std::fs::write(installation.config_path(name), content).unwrap();
        }
        installation
    }

    #[test]
    fn a_member_gets_the_settings_and_their_files_under_its_own_paths() {
        let dir = tempfile::tempdir().unwrap();
        let node = "[node]\nlisten = 'a'\n[tls]\ncertificate = 'DIR/config/node.pem'\n[cluster]\njoin = ['a']\n\
                    locodes = ['GHTEM']\n[login]\nsecret = 'DIR/config/login.secret'\nclient = 'root.pem'\n";
        let gateway = "state_dir = 'DIR/gateway'\n[scanners.one]\nfolder = 'DIR/scans'\nmapping = './north.toml'\n";
        let first = machine(
            &dir.path().join("first"),
            &[
                (NODE_CONFIG, node),
                (GATEWAY_CONFIG, gateway),
                ("north.toml", "mapping"),
                ("login.secret", "secret"),
                ("node.pem", "own"),
                ("root.pem", "own"),
                ("person-ana.pem", "own"),
            ],
        );
        let (files, references) = collect(&first).unwrap();
        assert_eq!(
            Vec::from_iter(files.keys()),
            [GATEWAY_CONFIG, "login.secret", NODE_CONFIG, "north.toml"]
        );

        let second_dir = dir.path().join("second");
        let second = machine(
            &second_dir,
            &[(NODE_CONFIG, "[node]\nlisten = 'b'\n[cluster]\njoin = ['b']\n")],
        );
        std::fs::write(second.config_path("root.pem"), "kept").unwrap();
        apply(&second, &files, &references).unwrap();
        assert_eq!(std::fs::read(second.config_path("root.pem")).unwrap(), b"kept");
        let value = |file, key| dotted_value(&read_config(&second, file).unwrap(), key);
        let path = |name| Some(Value::from(second_dir.join(name).display().to_string()));
        assert_eq!(value(NODE_CONFIG, "node.listen"), Some(Value::from("b")));
        assert_eq!(value(NODE_CONFIG, "cluster.join"), Some(Value::from(vec!["b"])));
        assert_eq!(value(NODE_CONFIG, "tls.certificate"), None);
        assert_eq!(value(NODE_CONFIG, "login.secret"), path("config/login.secret"));
        assert_eq!(value(GATEWAY_CONFIG, "scanners.one.folder"), path("scans"));
        assert_eq!(std::fs::read(second.config_path("north.toml")).unwrap(), b"mapping");
    }

    #[test]
    fn a_member_gets_the_language_folders() {
        let dir = tempfile::tempdir().unwrap();
        let [first, second] = ["first", "second"].map(|name| machine(&dir.path().join(name), &[]));
        std::fs::create_dir_all(first.config_path("languages/fr")).unwrap();
        for name in ["office.ftl", "notes.txt"] {
            std::fs::write(first.config_path(&format!("languages/fr/{name}")), "back = Retour").unwrap();
        }
        let (files, references) = collect(&first).unwrap();
        assert_eq!(Vec::from_iter(files.keys()), ["languages/fr/office.ftl"]);
        apply(&second, &files, &references).unwrap();
        assert_eq!(
            std::fs::read(second.config_path("languages/fr/office.ftl")).unwrap(),
            b"back = Retour"
        );
    }

    #[test]
    fn a_section_is_left_out_while_its_file_is_missing() {
        let dir = tempfile::tempdir().unwrap();
        let member = machine(dir.path(), &[]);
        let node = "[login]\nsecret = '/@config/login.secret'\n[visits]\nstorage_days = 9\n";
        let files = Files::from([(NODE_CONFIG.to_owned(), node.into())]);
        let references = BTreeSet::from(["/@config/login.secret".to_owned()]);
        let sections = || {
            apply(&member, &files, &references).unwrap();
            Vec::from_iter(read_config(&member, NODE_CONFIG).unwrap().keys().cloned())
        };
        assert_eq!(sections(), ["visits"]);
        assert!(read_config(&member, OMITTED_SECTIONS).unwrap().contains_key("login"));
        std::fs::write(member.config_path("login.secret"), "secret").unwrap();
        assert_eq!(sections(), ["login", "visits"]);
    }

    #[test]
    fn a_member_gets_its_own_state_directory_for_a_new_document_folder() {
        let dir = tempfile::tempdir().unwrap();
        let member = machine(dir.path(), &[]);
        let partners = "[partners.documents]\ninbox = '/srv/documents'\nterminal = 'T1'\n";
        let files = Files::from([(PARTNERS_CONFIG.to_owned(), partners.into())]);
        apply(&member, &files, &BTreeSet::new()).unwrap();
        let received = read_config(&member, PARTNERS_CONFIG).unwrap();
        assert_eq!(received["state_dir"].as_str(), member.edi_state.to_str());
        assert!(!collect(&member).unwrap().0[PARTNERS_CONFIG].starts_with(b"state_dir"));
    }

    #[test]
    fn a_setting_that_names_a_missing_file_is_not_shared() {
        let dir = tempfile::tempdir().unwrap();
        let node = "[node]\nid = 1\ndata_dir = 'DIR/data'\n[cluster]\nname = 'port'\nbootstrap = true\n\
                    [webhooks]\nauthorities = 'DIR/config/typo.pem'\n";
        let error = validate(&machine(dir.path(), &[(NODE_CONFIG, node)])).unwrap_err();
        assert!(
            error.to_string().contains("typo.pem, which does not exist"),
            "{error:#}"
        );
    }

    #[test]
    fn the_cluster_cannot_replace_a_machine_s_own_files_or_write_elsewhere() {
        for name in [
            "../x.toml",
            "/etc/x.toml",
            "a/../../x",
            "root.pem",
            "recovery.key",
            "pki/issued.tsv",
            ".lock",
        ] {
            assert!(!may_share(name), "{name}");
        }
        assert!(may_share("mappings/north.toml") && may_share(CA_KEY));
    }
}
