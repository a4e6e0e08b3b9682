//! The directories and saved settings of a machine that `portcullis setup` has configured.

use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use portcullis_identity::authority::write_secret_bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::invitation::CONFIG_DIR;
use crate::ownership::Owner;

/// The binary that the systemd units run.
pub(crate) const INSTALLED_BINARY: &str = "/usr/bin/portcullis";
/// The node's configuration file. This and the following file names are relative to the configuration directory.
pub(crate) const NODE_CONFIG: &str = "node.toml";
pub(crate) const GATEWAY_CONFIG: &str = "gateway.toml";
pub(crate) const PARTNERS_CONFIG: &str = "partners.toml";
pub(crate) const WEB_CERTIFICATE: &str = "web.pem";
pub(crate) const SETTINGS_FILE: &str = "setup.toml";
pub(crate) const CA_DIRECTORY: &str = "pki";
pub(crate) const RECOVERY_KEY: &str = "recovery.key";
/// Takes the place of [`RECOVERY_KEY`].
pub(crate) const MEMBER_KEY: &str = "member.key";
/// The public half and the generation of each recovery key that the installation has had.
pub(crate) const PUBLIC_HALVES: &str = "recovery.pub";
/// The scanner gateway's signing key. Its state directory has a copy of the same name.
pub(crate) const GATEWAY_KEY: &str = "gateway.key";
/// The services' variables, such as an object store's credentials. systemd reads it as root.
pub(crate) const ENVIRONMENT_FILE: &str = "environment";
const SETTINGS_LOCK: &str = ".settings.lock";
const RENEWAL_LOCK: &str = ".renewal.lock";
/// Sections of `node.toml` that a node inherits from its token. They must be the same on all nodes, and refer to no files or
/// credentials.
const SHARED_SECTIONS: [&str; 7] = ["clock", "costs", "lists", "liveness", "raft", "shifts", "visits"];

/// The name and certificate file of one of the installation's identities.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CertificateHolder {
    pub(crate) name: &'static str,
    pub(crate) file: &'static str,
}

/// The certificate's name also has the node's id, which changes when the machine rejoins its cluster.
pub(crate) const NODE_IDENTITY: CertificateHolder = CertificateHolder {
    name: "node",
    file: "node.pem",
};
pub(crate) const GATEWAY_IDENTITY: CertificateHolder = CertificateHolder {
    name: "system/gateway",
    file: "gateway.pem",
};
pub(crate) const DOCUMENTS_IDENTITY: CertificateHolder = CertificateHolder {
    name: "system/documents",
    file: "documents.pem",
};
pub(crate) const WORKER_IDENTITY: CertificateHolder = CertificateHolder {
    name: "system/worker",
    file: "worker.pem",
};
/// The identity of the machine's root user. Its name starts with `system/` instead of `person/`, so that administrators
/// cannot create a login link or an account for it.
pub(crate) const ROOT_IDENTITY: CertificateHolder = CertificateHolder {
    name: "system/root",
    file: "root.pem",
};

/// The directories of an installation. All paths are absolute.
#[derive(Debug)]
pub(crate) struct Installation {
    pub(crate) config_dir: PathBuf,
    pub(crate) data_dir: PathBuf,
    pub(crate) gateway_state: PathBuf,
    pub(crate) edi_state: PathBuf,
    pub(crate) worker_state: PathBuf,
    pub(crate) default_backups: PathBuf,
    pub(crate) default_scans: PathBuf,
}

/// The saved options and progress of `setup`, so that later runs need only the options that change.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Settings {
    /// The host name or IP address that browsers use.
    pub(crate) address: String,
    pub(crate) listen: SocketAddr,
    pub(crate) time_zone: String,
    pub(crate) terminal: String,
    pub(crate) scanner_folder: PathBuf,
    pub(crate) document_folder: Option<PathBuf>,
    /// The URL of the backup destination.
    pub(crate) backup_to: String,
    /// Whether the first policy scans only ordered containers.
    #[serde(default)]
    pub(crate) scans_listed: bool,
    /// The first administrator, such as `person/ana`.
    pub(crate) admin: String,
    /// Roles that are yet to be granted to `admin`.
    pub(crate) pending_roles: Vec<String>,
    /// The office's name, until the cluster has stored it.
    pub(crate) pending_office: Option<String>,
    /// Whether the office receives manifests, until the cluster has stored it.
    pub(crate) pending_manifests: Option<bool>,
    /// Paths of the user-supplied web certificate and its key.
    pub(crate) certificate: Option<(PathBuf, PathBuf)>,
    /// The addresses of the other nodes when `setup` last ran.
    pub(crate) peers: Vec<String>,
    /// The node that this machine was before it rejoined, until the new node has caught up.
    pub(crate) replaces: Option<u64>,
    /// The path of the binary that last ran `setup`.
    pub(crate) program: PathBuf,
    /// Whether the data directory, policy and lane have been created. After that the operators manage them, and `setup`
    /// never recreates them.
    pub(crate) provisioned: bool,
    /// Whether this machine has used a token, and its node is not a member yet.
    #[serde(default)]
    pub(crate) joining: bool,
    /// Whether this machine lacks the member key and the CA, and so runs only a node.
    #[serde(default)]
    pub(crate) plain: bool,
    #[serde(default)]
    pub(crate) recovery_key_shown: bool,
}

impl Installation {
    pub(crate) fn system() -> Self {
        Self {
            config_dir: CONFIG_DIR.into(),
            data_dir: "/var/lib/portcullis/data".into(),
            gateway_state: "/var/lib/portcullis-scanner".into(),
            edi_state: "/var/lib/portcullis-edi".into(),
            worker_state: "/var/lib/portcullis-worker".into(),
            default_backups: "/var/lib/portcullis-backup".into(),
            default_scans: "/srv/scans".into(),
        }
    }

    pub(crate) fn in_directory(dir: &Path) -> Self {
        Self {
            config_dir: dir.join("config"),
            data_dir: dir.join("data"),
            gateway_state: dir.join("gateway"),
            edi_state: dir.join("edi"),
            worker_state: dir.join("worker"),
            default_backups: dir.join("backups"),
            default_scans: dir.join("scans"),
        }
    }

    /// The path of a file in the configuration directory.
    pub(crate) fn config_path(&self, name: &str) -> PathBuf {
        self.config_dir.join(name)
    }

    /// Returns the installation that `setup` has created around the CA in `ca_directory`.
    pub(crate) fn of_ca(ca_directory: &Path) -> Option<Self> {
        let config_dir = ca_directory.canonicalize().ok()?.parent()?.to_owned();
        let installation = match Path::new(CONFIG_DIR)
            .canonicalize()
            .is_ok_and(|system| system == config_dir)
        {
            true => Self::system(),
            false => Self::in_directory(config_dir.parent()?),
        };
        let is_own_ca = installation.config_path(CA_DIRECTORY).canonicalize().ok() == ca_directory.canonicalize().ok();
        (is_own_ca && installation.config_path(SETTINGS_FILE).exists()).then_some(installation)
    }

    /// Returns the command line that renews this installation.
    pub(crate) fn renewal_arguments(&self) -> Vec<OsString> {
        let dir = self.config_dir.parent().filter(|_| !self.is_system());
        let option = dir.into_iter().flat_map(|dir| ["--dir".into(), dir.into()]);
        ["setup", "--renew"]
            .map(OsString::from)
            .into_iter()
            .chain(option)
            .collect()
    }

    /// Runs `setup --renew` now, and returns its result in JSON. A change must not be lost with this machine.
    pub(crate) fn renew_now(&self) -> serde_json::Value {
        let renewal = std::env::current_exe().and_then(|program| {
            let mut renewal = std::process::Command::new(program);
            renewal.args(self.renewal_arguments()).arg("--output=json");
            renewal.stderr(std::process::Stdio::inherit()).output()
        });
        let result = renewal
            .ok()
            .and_then(|output| serde_json::from_slice(&output.stdout).ok());
        result.unwrap_or_default()
    }

    pub(crate) fn is_full_member(&self) -> bool {
        [RECOVERY_KEY, MEMBER_KEY]
            .iter()
            .any(|name| self.config_path(name).exists())
    }

    pub(crate) fn is_system(&self) -> bool {
        self.config_dir == Path::new(CONFIG_DIR)
    }

    /// Waits until no other process changes the CA's lists.
    pub(crate) fn lock_ca(&self) -> anyhow::Result<File> {
        let lock = File::open(self.config_path(CA_DIRECTORY))?;
        lock.lock()?;
        Ok(lock)
    }

    /// Waits until no other process exchanges the installation with the cluster.
    pub(crate) fn lock_renewal(&self) -> anyhow::Result<File> {
        let lock = self.open_lock(RENEWAL_LOCK)?;
        lock.lock()?;
        Ok(lock)
    }

    /// Waits until no other process changes the settings.
    pub(crate) fn lock_settings(&self) -> anyhow::Result<File> {
        let lock = self.open_lock(SETTINGS_LOCK)?;
        lock.lock()?;
        Ok(lock)
    }

    /// Like [`Self::lock_settings`], but returns `None` instead of waiting.
    pub(crate) fn try_lock_settings(&self) -> anyhow::Result<Option<File>> {
        let lock = self.open_lock(SETTINGS_LOCK)?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => Ok(None),
            result => Ok(result.map(|()| Some(lock))?),
        }
    }

    fn open_lock(&self, name: &str) -> anyhow::Result<File> {
        let path = self.config_path(name);
        let file = File::options().create(true).append(true).mode(0o600).open(&path);
        file.with_context(|| format!("opening {}", path.display()))
    }

    /// The user who runs the services, if that is not the current user.
    pub(crate) fn service_user(&self) -> Option<Owner> {
        Owner::service_user().filter(|_| self.is_system())
    }

    pub(crate) fn load_settings(&self) -> anyhow::Result<Option<Settings>> {
        self.read_toml(SETTINGS_FILE)
    }

    pub(crate) fn save_settings(&self, settings: &Settings) -> anyhow::Result<()> {
        let header = "# Written by `portcullis setup`. To change a value, run that again with its option.";
        self.write_config(SETTINGS_FILE, format!("{header}\n{}", toml::to_string(settings)?))
    }

    /// Parses a configuration file; `None` if it does not exist.
    pub(crate) fn read_toml<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<Option<T>> {
        let path = self.config_path(name);
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            text => text.with_context(|| format!("reading {}", path.display()))?,
        };
        toml::from_str(&text)
            .map(Some)
            .with_context(|| format!("{} is invalid", path.display()))
    }

    /// Replaces a configuration file atomically. The services can read it, unless it is one of root's secrets.
    pub(crate) fn write_config(&self, name: &str, content: impl AsRef<[u8]>) -> anyhow::Result<()> {
        let content = content.as_ref();
        let (path, staged) = (self.config_path(name), self.config_path(&format!("{name}.new")));
        let context = || format!("writing {}", path.display());
        if std::fs::read(&path).is_ok_and(|current| current == content) {
            return self.set_access(name, &path).with_context(context);
        }
        let _ = std::fs::remove_file(&staged);
        write_secret_bytes(&staged, content)?;
        self.set_access(name, &staged).with_context(context)?;
        std::fs::rename(&staged, &path).with_context(context)
    }

    fn set_access(&self, name: &str, path: &Path) -> std::io::Result<()> {
        let is_roots = [
            ROOT_IDENTITY.file,
            RECOVERY_KEY,
            MEMBER_KEY,
            GATEWAY_KEY,
            ENVIRONMENT_FILE,
        ]
        .contains(&name)
            || Path::new(name).starts_with(CA_DIRECTORY);
        let reader = self.service_user().filter(|_| !is_roots);
        chown(path, None, reader.map(|user| user.group))?;
        let mode = if reader.is_some() { 0o640 } else { 0o600 };
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
    }
}

/// Returns the configuration sections that a new node inherits from the installation that contains `ca_directory`.
/// Returns `None` if that CA was not created by `setup`.
pub(crate) fn shared_config_for_ca(ca_directory: &Path) -> anyhow::Result<Option<String>> {
    let Some(installation) = Installation::of_ca(ca_directory) else {
        return Ok(None);
    };
    let mut config = installation.read_toml::<toml::Table>(NODE_CONFIG)?.unwrap_or_default();
    let shared: toml::Table = SHARED_SECTIONS
        .into_iter()
        .filter_map(|name| Some((name.to_owned(), config.remove(name)?)))
        .collect();
    Ok(Some(toml::to_string(&shared)?))
}

/// Returns the addresses of the other nodes, if `setup` wrote the node configuration `file`.
pub(crate) fn peers_of_config(file: &Path) -> Vec<String> {
    let installation = Installation {
        config_dir: file.parent().unwrap_or(file).to_owned(),
        ..Installation::system()
    };
    let settings = installation.load_settings().ok().flatten();
    settings.map(|settings| settings.peers).unwrap_or_default()
}

impl Settings {
    /// The identity of root's commands. A plain member has only its node's.
    pub(crate) fn root_identity(&self) -> CertificateHolder {
        if self.plain { NODE_IDENTITY } else { ROOT_IDENTITY }
    }

    /// Whether the node has yet to become a member, through `peers`.
    pub(crate) fn is_joining(&self) -> bool {
        self.joining || self.replaces.is_some()
    }

    /// The host and port that browsers use.
    pub(crate) fn public_endpoint(&self) -> String {
        match self.address.parse::<IpAddr>() {
            Ok(address) => SocketAddr::new(address, self.listen.port()).to_string(),
            Err(_) => format!("{}:{}", self.address, self.listen.port()),
        }
    }

    /// The addresses of all nodes, this one first.
    pub(crate) fn endpoints(&self) -> Vec<String> {
        [vec![self.listen.to_string()], self.peers.clone()].concat()
    }

    /// The endpoints for CLI commands. The public endpoint comes first, because login links are built from the first
    /// one.
    pub(crate) fn command_endpoints(&self) -> Vec<String> {
        let mut endpoints = [vec![self.public_endpoint()], self.endpoints()].concat();
        endpoints.dedup();
        endpoints
    }
}
