//! `portcullis cluster backup-key`, and the key with which other commands read a store.

use std::io::{IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use portcullis_config::NodeConfig;
use portcullis_domain::text_file;
use portcullis_identity::backup_key::BackupKey;
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};
use serde_json::json;

use super::{now_ms, restore_ownership, to_failure};
use crate::cli::GlobalOptions;
use crate::failure::{Exit, Failure};
use crate::installation::{Installation, NODE_CONFIG, RECOVERY_KEY};
use crate::output::Output;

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
    /// Create another recovery key, because the present one is lost. The next backup uploads everything again.
    #[arg(long, conflicts_with = "recovery_key")]
    replace: bool,
}

impl KeyArgs {
    /// Returns the key of `--recovery-key`. Whoever gave it has it, so it is confirmed.
    pub(crate) fn given(&self) -> Result<Option<BackupKey>, Failure> {
        let key = self.recovery_key.as_deref().map(read_recovery_key).transpose();
        let key = key.map_err(|error| to_failure(&error).with_field("--recovery-key"))?;
        Ok(key.map(|key| confirmed(BackupKey::derive(&key, None))))
    }

    /// Like [`Self::given`], but defaults to the key of the node in `data_dir`, or else of this machine's node.
    pub(crate) fn load(&self, global: &GlobalOptions, data_dir: Option<&Path>) -> Result<Option<BackupKey>, Failure> {
        if let Some(key) = self.given()? {
            return Ok(Some(key));
        }
        Ok(match data_dir {
            Some(data_dir) => BackupKey::load(data_dir).map_err(|error| to_failure(&error.into()))?,
            // A plain store needs no key, and an encrypted one asks for the option.
            None => data_dir_of(&default_config(global))
                .ok()
                .and_then(|own| BackupKey::load(&own).ok()?),
        })
    }
}

fn confirmed(mut key: BackupKey) -> BackupKey {
    key.is_confirmed = true;
    key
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
    let (key, created) = next_key(args, &config, &data_dir).map_err(|error| to_failure(&error))?;
    key.save(&data_dir).map_err(|error| to_failure(&error.into()))?;
    let created = created.map(|key| key.to_string());
    output.print_document(
        || json!({ "key_id": key.id(), "confirmed": key.is_confirmed, "recovery_key": created }),
        |_| match &created {
            Some(created) => format!(
                "Write down this recovery key, and keep it away from the backups. It is shown only once:\n  {created}\n\
                 A restore needs it. Now run this command again, without --replace, and type the key from your copy."
            ),
            None => {
                "The recovery key is confirmed. The next backup deletes all plain backups, however recent.".to_owned()
            }
        },
    )?;
    restore_ownership(&data_dir)?;
    Ok(Exit::Ok)
}

/// Returns the node's next backup key, and its recovery key if that is new.
fn next_key(args: &BackupKeyArgs, config: &Path, data_dir: &Path) -> anyhow::Result<(BackupKey, Option<RecoveryKey>)> {
    ensure!(
        data_dir.join("meta/node").exists(),
        "{} holds no node's data, or you may not read it; run this as root on a member",
        data_dir.display()
    );
    let present = BackupKey::load(data_dir)?;
    let has_setup = data_dir.join(WRAPPING_KEY_FILE).exists();
    ensure!(
        !has_setup || (present.is_some() && !args.replace),
        "`portcullis setup` manages this office's keys. Run `portcullis setup --renew` on a full member, and then this \
         command without --replace. If the recovery key is lost, root can read it there in {RECOVERY_KEY}"
    );
    if args.replace || (present.is_none() && args.recovery_key.is_none()) {
        let created = RecoveryKey::generate();
        let mut key = BackupKey::derive(&created, present.as_ref());
        // This node may not have the key that the other members have, and must supersede it all the same.
        key.generation = key.generation.max(now_ms());
        return Ok((key, Some(created)));
    }
    let copy = read_copy(args.recovery_key.as_deref(), config)?;
    let key = present.unwrap_or_else(|| BackupKey::derive(&copy, None));
    ensure!(
        key.belongs_to(&copy),
        "the backups are encrypted for another recovery key; check your copy. If the key is lost, --replace says what to do"
    );
    Ok((confirmed(key), None))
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
