//! `portcullis cluster backup-key`, and the key with which other commands read a store.

use std::io::{IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use portcullis_config::NodeConfig;
use portcullis_domain::text_file;
use portcullis_identity::backup_key::BackupKeys;
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};
use serde_json::json;

use super::{now_ms, restore_ownership, to_failure};
use crate::cli::GlobalOptions;
use crate::failure::{Exit, Failure};
use crate::installation::{CA_DIRECTORY, Installation, NODE_CONFIG, RECOVERY_KEY};
use crate::member_keys::add_public_half;
use crate::output::{Output, print_stderr};

const MAX_FILE_BYTES: u64 = 4096;

/// The option of the commands that read a store.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct KeyArgs {
    /// File with the recovery key, or - for standard input. Only a restore needs it on a member of the cluster.
    #[arg(long, value_name = "FILE")]
    recovery_key: Option<PathBuf>,
}

/// `portcullis cluster backup-key`.
#[derive(Debug, Clone, clap::Args)]
pub struct BackupKeyArgs {
    /// Configuration file of the node; by default that of this machine's installation.
    #[arg(short, long, value_name = "FILE", conflicts_with = "data_dir")]
    config: Option<PathBuf>,
    /// Data directory of the node, instead of --config.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// File with your copy of the recovery key, or - for standard input. Without it, you are asked to type the key.
    #[arg(long, value_name = "FILE")]
    recovery_key: Option<PathBuf>,
    /// Create another recovery key, because the present one is lost or stolen. The next backup uploads everything again.
    #[arg(long, conflicts_with = "recovery_key")]
    replace: bool,
}

impl KeyArgs {
    /// Returns the keys that `--recovery-key` gives.
    pub(crate) fn given(&self) -> Result<Option<BackupKeys>, Failure> {
        let key = self.recovery_key.as_deref().map(read_recovery_key).transpose();
        let key = key.map_err(|error| to_failure(&error).with_field("--recovery-key"))?;
        Ok(key.map(BackupKeys::of_recovery_key))
    }

    /// Like [`Self::given`], but defaults to the key of the node in `data_dir`, or else of this machine's node.
    pub(crate) fn load(&self, global: &GlobalOptions, data_dir: Option<&Path>) -> Result<Option<BackupKeys>, Failure> {
        if let Some(key) = self.given()? {
            return Ok(Some(key));
        }
        Ok(match data_dir {
            Some(data_dir) => BackupKeys::load(data_dir).map_err(|error| to_failure(&error.into()))?,
            // A plain store needs no key, and an encrypted one asks for the option.
            None => data_dir_of(&default_config(global))
                .ok()
                .and_then(|own| BackupKeys::load(&own).ok()?),
        })
    }
}

/// Reads a recovery key from a file, or from standard input if `file` is `-`.
pub(crate) fn read_recovery_key(file: &Path) -> anyhow::Result<RecoveryKey> {
    let read = || -> anyhow::Result<RecoveryKey> {
        let mut bytes = Vec::new();
        match file.as_os_str() == "-" {
            true => std::io::stdin().take(MAX_FILE_BYTES).read_to_end(&mut bytes)?,
            false => std::fs::File::open(file)?
                .take(MAX_FILE_BYTES)
                .read_to_end(&mut bytes)?,
        };
        parse_recovery_key(&text_file::decode(&bytes).map_err(|error| anyhow!("{error}"))?)
    };
    // The name may be the key itself, typed in place of a file, so it is not repeated.
    read().context("reading the file with the recovery key")
}

pub(crate) fn parse_recovery_key(text: &str) -> anyhow::Result<RecoveryKey> {
    text.parse().map_err(|reason: &str| anyhow!("{reason}"))
}

/// Returns the node configuration beside the identity, as `setup --dir` has it, or else the system's.
fn default_config(global: &GlobalOptions) -> PathBuf {
    let beside_identity = global.identity.as_ref().map(|file| file.with_file_name(NODE_CONFIG));
    beside_identity
        .filter(|file| file.exists())
        .unwrap_or_else(|| Installation::system().config_path(NODE_CONFIG))
}

fn data_dir_of(config: &Path) -> anyhow::Result<PathBuf> {
    let config = NodeConfig::load(Some(config), portcullis_config::environment(), &[]);
    let config =
        config.map_err(|error| anyhow!("{error}; run this as root on a member, or name the node with --config"));
    Ok(config?.node.data_dir)
}

pub(crate) fn run(global: &GlobalOptions, output: &mut Output, args: &BackupKeyArgs) -> Result<Exit, Failure> {
    let config = args.config.clone().unwrap_or_else(|| default_config(global));
    let data_dir = args.data_dir.clone().map_or_else(|| data_dir_of(&config), Ok);
    let data_dir = data_dir.map_err(|error| to_failure(&error))?;
    let office = Installation::of_ca(&config.with_file_name(CA_DIRECTORY));
    let office = office.filter(|office| office.is_full_member() && args.data_dir.is_none());
    let created = change_keys(args, &config, &data_dir, office.as_ref()).map_err(|error| to_failure(&error))?;
    let created = created.map(|key| key.to_string());
    output.print_document(
        || json!({ "confirmed": created.is_none(), "recovery_key": created }),
        |_| match &created {
            Some(created) => format!(
                "Write down this recovery key, and keep it away from the backups. It is shown only once:\n  {created}\n\
                 A restore needs it. Now run this command again, without --replace, and type the key from your copy."
            ),
            None => "The recovery key is confirmed. Once any upgrade is finished, no machine keeps it, and the next \
                     backup deletes all plain backups."
                .to_owned(),
        },
    )?;
    restore_ownership(&data_dir)?;
    if let Some(office) = office.filter(|_| !args.replace) {
        // This deletes the machine's copy of the key.
        office.renew_now();
    }
    Ok(Exit::Ok)
}

/// Creates, replaces or confirms the recovery key. Returns it if it is new.
fn change_keys(
    args: &BackupKeyArgs,
    config: &Path,
    data_dir: &Path,
    office: Option<&Installation>,
) -> anyhow::Result<Option<RecoveryKey>> {
    ensure!(
        data_dir.join("meta/node").exists(),
        "{} holds no node's data, or you may not read it; run this as root on a member",
        data_dir.display()
    );
    let present = BackupKeys::load(data_dir)?;
    if args.replace || (present.is_none() && args.recovery_key.is_none()) {
        if data_dir.join(WRAPPING_KEY_FILE).exists() {
            let office = office.filter(|_| args.replace).context(
                "`portcullis setup` manages this office's keys; run `portcullis setup --renew` on a full member, and then \
                 this command there, without --data-dir",
            )?;
            return replace_in_office(office).map(Some);
        }
        let created = RecoveryKey::generate();
        // This node may not have the key that the other members have, and must supersede it all the same.
        let generation = present.map_or(0, |present| present.generation.saturating_add(1));
        BackupKeys::new(created.public_half(), generation.max(now_ms())).add_to(data_dir)?;
        return Ok(Some(created));
    }
    let copy = BackupKeys::of_recovery_key(read_copy(args.recovery_key.as_deref(), config)?);
    ensure!(
        present.is_none_or(|present| present.public_half == copy.public_half),
        "the backups are encrypted for another recovery key; check your copy. If the key is lost, run this with --replace"
    );
    copy.add_to(data_dir)?;
    Ok(None)
}

/// The members pass the new key's public half to their nodes once the stored installation can be opened with it.
fn replace_in_office(office: &Installation) -> anyhow::Result<RecoveryKey> {
    ensure!(
        office.renew_now()["needs_recovery_key"] == false,
        "--replace needs a quorum and a finished upgrade; see `portcullis status`. Before the upgrade is finished, root \
         can read the key in {}",
        office.config_path(RECOVERY_KEY).display()
    );
    let (created, lock) = (RecoveryKey::generate(), office.lock_renewal()?);
    add_public_half(office, &created, now_ms())?;
    drop(lock);
    if office.renew_now()["stored"] != true {
        print_stderr("The cluster does not have the new key yet; confirm it once `portcullis setup --renew` succeeds.");
    }
    Ok(created)
}

/// Reads the operator's own copy of the recovery key.
fn read_copy(file: Option<&Path>, config: &Path) -> anyhow::Result<RecoveryKey> {
    let Some(file) = file else {
        ensure!(
            std::io::stdin().is_terminal(),
            "give your copy of the recovery key with --recovery-key FILE"
        );
        eprint!("Recovery key, from your copy: ");
        let mut line = String::new();
        std::io::stdin().read_line(&mut line)?;
        return parse_recovery_key(&line);
    };
    let own_file = config.with_file_name(RECOVERY_KEY).canonicalize().ok();
    ensure!(
        own_file.is_none() || own_file != file.canonicalize().ok(),
        "--recovery-key: that file is lost with this machine; give the copy that you keep elsewhere"
    );
    read_recovery_key(file)
}
