//! `portcullis cluster backup`, `list-backups` and `check-backup`.

pub(crate) mod jobs;
pub(crate) mod key;
mod mount;
mod nodes;
mod restore_test;

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use portcullis_consensus::ReferencedReadings;
use portcullis_identity::backup_key::{BACKUP_KEY_FILE, BackupKeys};
use portcullis_server::backup::store::{BackupRecord, Catalog, Store, UploadReport};
use portcullis_server::backup::{self, Backup, MissingPersonalRecords};
use serde_json::{Value, json};
use tempfile::TempDir;

use self::key::KeyArgs;
use self::mount::Mount;
pub(crate) use self::mount::NEW_STORE_MARKER;
use self::nodes::RemoteNodes;
pub(crate) use self::restore_test::TestRestoreArgs;
pub(crate) use self::restore_test::test_restore;
use crate::cli::GlobalOptions;
use crate::cli::common::this_node;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, print_stderr};
use crate::ownership::Owner;

pub(crate) const DEFAULT_KEEP_DAYS: u32 = 14;
/// What to do if a node lacks personal records. Waiting does not help if no node has them.
const PERSONAL_GAP_REMEDY: &str = "If `portcullis alarm ls` shows lost-personal:COUNT, recover them with `portcullis cluster import`, or accept the loss with `portcullis alarm ack lost-personal:COUNT --reason REASON`. Otherwise start the nodes that are down. Then back up again.";

/// `portcullis cluster backup`.
#[derive(Debug, Clone, clap::Args)]
pub struct BackupArgs {
    /// Node configuration file, which supplies the data directory, endpoint and identity.
    #[arg(short, long, value_name = "FILE", conflicts_with = "data_dir")]
    config: Option<PathBuf>,
    /// Data directory of the node (node.data_dir). If the node is running, --endpoint must name a reachable node.
    #[arg(long, value_name = "DIR", required_unless_present = "config")]
    data_dir: Option<PathBuf>,
    /// Directory to create, or the URL of a store: file:///DIR, s3://BUCKET/PATH, az://CONTAINER/PATH or gs://BUCKET/PATH.
    #[arg(long, value_name = "DIR|URL")]
    to: PathBuf,
    /// Omit the raw readings, which make up most of a backup.
    #[arg(long)]
    without_readings: bool,
    /// Omit the raw readings only if the cluster stores them on several machines.
    #[arg(long, conflicts_with = "without_readings")]
    without_replicated_readings: bool,
    /// Set by the worker, which raises its own alarm if the backup fails.
    #[arg(long, hide = true)]
    job: bool,
    /// Set by a worker if another member may have begun the store, so that an empty directory is not taken for it.
    #[arg(long, hide = true)]
    continue_store: bool,
    /// Number of days for which a store keeps the last backup of each day, in addition to the twelve newest [default:
    /// 14].
    #[arg(long, value_name = "DAYS")]
    keep_days: Option<u32>,
    /// Whether the destination is at another site, for monitoring [default: true for an object store on another machine].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    off_site: Option<bool>,
}

/// `portcullis cluster check-backup`.
#[derive(Debug, Clone, clap::Args)]
pub struct CheckBackupArgs {
    /// The backup to check.
    #[command(flatten)]
    source: SourceArgs,
}

/// Options that select the backup to read.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct SourceArgs {
    /// Directory of the backup, or the URL of a store. A backup in a store is downloaded first.
    #[arg(long, value_name = "DIR|URL")]
    pub(crate) from: PathBuf,
    /// ID of a backup in the store; by default the newest. Required for a restore if the store holds several clusters.
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    #[command(flatten)]
    pub(crate) key: KeyArgs,
}

/// A backup in a local directory, possibly downloaded from a store.
struct LocalBackup {
    directory: PathBuf,
    /// Whether the backup was made with raw readings.
    with_readings: bool,
    /// Damaged or missing objects found during the download.
    damage: Vec<String>,
    _download_dir: Option<TempDir>,
}

impl SourceArgs {
    /// Fails if the store holds backups of several clusters and `--backup` is not given. The newest backup is not a
    /// safe default: it may come from a rehearsal, or from a lost node that came back.
    pub(crate) async fn require_single_cluster(&self) -> Result<(), Failure> {
        let Some(url) = store_url(&self.from).filter(|_| self.backup.is_none()) else {
            return Ok(());
        };
        let listing = async { Store::open(url)?.list().await };
        let backups = listing.await.map_err(|error| to_failure(&error))?;
        let clusters = backups.chunk_by(|a, b| a.cluster == b.cluster);
        let newest: Vec<String> = clusters
            .filter_map(<[_]>::last)
            .map(|last| format!("{} (cluster {}, {} entries)", last.id, last.cluster, last.log_size))
            .collect();
        if newest.len() > 1 {
            let message = format!(
                "{url} holds backups of several clusters; the newest of each: {}",
                newest.join(", ")
            );
            return Err(
                Failure::usage("--backup", message).with_hint("specify a backup of the most recently active cluster")
            );
        }
        Ok(())
    }

    /// Looks the backup up, and creates a directory in `scratch` for its download. Returns `None` unless `--from` is a store.
    pub(crate) async fn find_in_store(
        &self,
        scratch: &Path,
        key: Option<BackupKeys>,
    ) -> Result<Option<(Store, BackupRecord, TempDir)>, Failure> {
        let Some(url) = store_url(&self.from) else {
            if self.backup.is_some() {
                return Err(Failure::usage(
                    "--backup",
                    "a directory holds only one backup; this option requires the URL of a store",
                ));
            }
            return Ok(None);
        };
        let lookup = async {
            let store = Store::open(url)?.with_key(key);
            let record = store.find(self.backup.as_deref()).await?;
            Ok((store, record, create_work_dir(scratch)?))
        };
        lookup.await.map(Some).map_err(|error| to_failure(&error))
    }

    /// Returns the backup as a local directory. A backup in a store is first downloaded into `scratch`.
    async fn fetch(&self, scratch: &Path, key: Option<BackupKeys>) -> Result<LocalBackup, Failure> {
        let Some((store, record, work_dir)) = self.find_in_store(scratch, key).await? else {
            return Ok(LocalBackup {
                directory: self.from.clone(),
                with_readings: self
                    .from
                    .join("blobs")
                    .read_dir()
                    .is_ok_and(|mut packs| packs.next().is_some()),
                damage: Vec::new(),
                _download_dir: None,
            });
        };
        let fetched = Box::pin(store.download(&record, work_dir.path(), true)).await;
        let damage = fetched.map_err(|error| read_error_to_failure(&error))?;
        Ok(LocalBackup {
            directory: work_dir.path().to_owned(),
            // `readings_through` is the number of log entries whose readings the backup covers.
            with_readings: record.readings_through == record.log_size,
            damage,
            _download_dir: Some(work_dir),
        })
    }
}

/// Creates a temporary directory in `parent`, which is removed on drop.
pub(crate) fn create_work_dir(parent: &Path) -> anyhow::Result<TempDir> {
    let result = std::fs::create_dir_all(parent)
        .and_then(|()| tempfile::Builder::new().prefix("portcullis-work-").tempdir_in(parent));
    result.with_context(|| format!("creating a directory in {}", parent.display()))
}

/// Returns `location` as a URL, or `None` if it is a plain path.
pub(crate) fn store_url(location: &Path) -> Option<&str> {
    location.to_str().filter(|text| text.contains("://"))
}

/// Returns whether a backup to `url` would continue an existing store. A bucket is assumed to be reachable.
pub(crate) fn reaches_store(url: &str, data_dir: &Path) -> bool {
    Mount::for_destination(Path::new(url)).is_none_or(|mount| mount.shows_store(data_dir))
}

/// Sets the umask so that only the owner can access files that this process creates.
pub(crate) fn set_private_umask() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
}

fn now_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_millis() as u64
}

/// Transfers ownership of files that root wrote in the data directory to the node's user.
fn restore_ownership(data_dir: &Path) -> Result<(), Failure> {
    // Only a node's data directory contains `meta/node`.
    let owner = Owner::for_path(data_dir).filter(|_| data_dir.join("meta/node").exists());
    owner
        .map_or(Ok(()), |owner| owner.chown_root_files(data_dir))
        .map_err(|error| to_failure(&error))
}

/// Prints the first few descriptions of damage. The JSON output lists all of them.
pub(crate) fn report_damage(damage: &[String]) {
    const MAX_SHOWN: usize = 10;
    for finding in damage.iter().take(MAX_SHOWN) {
        print_stderr(format!("Damage: {finding}."));
    }
    if damage.len() > MAX_SHOWN {
        print_stderr(format!("There are {} more findings.", damage.len() - MAX_SHOWN));
    }
}

pub(crate) async fn create(global: &GlobalOptions, output: &mut Output, args: &BackupArgs) -> Result<Exit, Failure> {
    let url = store_url(&args.to);
    if url.is_none() && args.keep_days.is_some() {
        return Err(Failure::usage(
            "--keep-days",
            "only a store can be pruned; give --to as a URL, such as file:///srv/backups",
        ));
    }
    let config = args
        .config
        .as_deref()
        .map(this_node::load_config_and_identity)
        .transpose()?;
    let cluster = this_node::cluster_client(global, config.as_ref())?;
    let data_dir = config
        .map(|config| config.node.data_dir)
        .or_else(|| args.data_dir.clone())
        .unwrap_or_default();
    set_private_umask();
    let mut args = args.clone();
    args.without_readings |=
        args.without_replicated_readings && Box::pin(nodes::has_replicas_on_several_hosts(&cluster)).await;
    let alarm_dir = (!args.job && data_dir.join("meta/node").exists()).then(|| data_dir.clone());
    let raise_alarm = move |cause: &str| {
        if let Some(data_dir) = &alarm_dir {
            warn_if_not_recorded(backup::note_failure(data_dir, Some(cause)));
            // Ignore this error: the backup's own failure is the one to report.
            let _ = restore_ownership(data_dir);
        }
    };
    let mount = Mount::for_destination(&args.to);
    let _watchdog = mount.as_ref().map(|mount| mount.start_watchdog(raise_alarm.clone()));
    // A non-empty target directory is a usage error, not a storage fault, so it raises no alarm.
    let target_in_use = url.is_none() && args.to.read_dir().is_ok_and(|mut entries| entries.next().is_some());
    let exit = Box::pin(write_backup(&cluster, output, &data_dir, &args, mount.as_ref())).await;
    match &exit {
        Ok(_) => warn_if_not_recorded(backup::note_failure(&data_dir, None)),
        Err(_) if target_in_use => {}
        Err(failure) => raise_alarm(&failure.what),
    }
    restore_ownership(&data_dir)?;
    exit
}

fn warn_if_not_recorded(result: anyhow::Result<()>) {
    if let Err(error) = result {
        print_stderr(format!(
            "The result could not be recorded for the node's alarms: {error:#}"
        ));
    }
}

/// Warns if the store retains pruned objects, because it is versioned or rejects deletes.
fn warn_if_erasure_blocked(store: &Store, data_dir: &Path) {
    let (protection, mut causes) = (store.protection(), Vec::new());
    if protection.versioned {
        let rules = "NoncurrentVersionExpiration and ExpiredObjectDeleteMarker";
        causes.push(format!(
            "the store is versioned, and needs lifecycle rules such as {rules}"
        ));
    }
    if let Some(error) = &protection.delete_error {
        causes.push(format!("the store did not delete {error}"));
    }
    let cause = causes.join("; ");
    if !cause.is_empty() {
        print_stderr(format!(
            "The backup was written, but erased data may stay in its store: {cause}."
        ));
    }
    warn_if_not_recorded(backup::note_erasure_blocked(
        data_dir,
        protection.blocks_erasure().then_some(cause.as_str()),
    ));
}

async fn write_backup(
    cluster: &Cluster,
    output: &mut Output,
    data_dir: &Path,
    args: &BackupArgs,
    mount: Option<&Mount>,
) -> Result<Exit, Failure> {
    let now_ms = now_ms();
    let store = store_url(&args.to)
        .map(|url| Store::open(url)?.with_key_of(data_dir))
        .transpose()
        .map_err(|error| to_failure(&error))?;
    if let Some(mount) = mount {
        mount.ensure_mounted(
            data_dir,
            args.continue_store || store.as_ref().is_some_and(|store| store.was_used_by(data_dir)),
        )?;
    }
    let off_site = args.off_site.unwrap_or(store.as_ref().is_some_and(Store::is_remote));
    let exit = match &store {
        Some(store) => back_up_to_store(cluster, output, (data_dir, store), args, now_ms, off_site).await?,
        None => back_up_to_directory(cluster, output, data_dir, &args.to, !args.without_readings).await?,
    };
    if let Some(mount) = mount {
        // The disk may have been unmounted during the backup.
        mount.ensure_mounted(data_dir, false)?;
        warn_if_not_recorded(mount.record_backup(data_dir).context("recording the destination"));
    }
    let is_on_data_device = mount.is_some_and(|mount| mount.shares_device_with(data_dir));
    // A copy that somebody makes by hand says nothing about where the regular backups go.
    if exit == Exit::Ok && (args.job || !is_on_data_device) {
        warn_if_not_recorded(backup::note_device(data_dir, now_ms, is_on_data_device));
    }
    let record_off_site = |()| {
        if off_site {
            backup::note_off_site(data_dir, now_ms)
        } else {
            Ok(())
        }
    };
    if exit == Exit::Ok
        && let Err(error) = backup::note_success(data_dir, now_ms).and_then(record_off_site)
    {
        print_stderr(format!(
            "The backup is complete, but could not be recorded in the node's metrics: {error:#}"
        ));
    }
    Ok(exit)
}

async fn back_up_to_store(
    cluster: &Cluster,
    output: &mut Output,
    (data_dir, store): (&Path, &Store),
    args: &BackupArgs,
    now_ms: u64,
    off_site: bool,
) -> Result<Exit, Failure> {
    let (with_readings, keep_days) = (!args.without_readings, args.keep_days.unwrap_or(DEFAULT_KEEP_DAYS));
    let result = Box::pin(store.create_backup(data_dir, with_readings, keep_days, now_ms, &RemoteNodes(cluster))).await;
    let UploadReport {
        stored: record,
        uploaded,
        pruned,
        lost_objects,
        readings_unverified,
        damage,
    } = result.map_err(|error| to_failure(&error))?;
    output.print_document(
        || {
            let mut document = stored_backup_json(&record);
            (document["uploaded_bytes"], document["pruned"]) = (uploaded.into(), pruned.into());
            (document["lost_objects"], document["damage"]) = (json!(lost_objects), json!(damage));
            (document["off_site"], document["readings_unverified"]) = (off_site.into(), readings_unverified.into());
            let protection = store.protection();
            document["erasure_blocked"] = protection.blocks_erasure().into();
            (document["versioned"], document["delete_error"]) =
                (protection.versioned.into(), json!(protection.delete_error));
            document
        },
        |layout| {
            layout.key_values(&[
                ("backup", format!("{} in {}", record.id, args.to.display())),
                ("off site", if off_site { "yes" } else { "no" }.to_owned()),
                (
                    "encrypted",
                    if record.key_id.is_some() { "yes" } else { "no" }.to_owned(),
                ),
                ("cluster", record.cluster.clone()),
                ("log", format!("{} entries", record.log_size)),
                ("raw readings", describe_stored_readings(&record)),
                ("personal data", describe_personal_data(record.personal_gap)),
                ("uploaded", format!("{uploaded} bytes")),
                ("pruned", format!("{pruned} older backups")),
            ])
        },
    )?;
    warn_if_erasure_blocked(store, data_dir);
    if readings_unverified > 0 {
        print_stderr(format!(
            "{readings_unverified} raw readings are in the store but not verified yet; the next backup continues with them."
        ));
    }
    if let Some(first) = lost_objects.first() {
        print_stderr(format!(
            "The store had lost or damaged {} of its objects, such as {first}. This backup does not rely on them, but older ones may. Check the store's disks, and its rules for expiry and archive tiers.",
            lost_objects.len()
        ));
    }
    let exit = report_gaps_and_damage(record.personal_gap, &damage);
    if with_readings && !record.missing.is_empty() && !loss_is_acknowledged(cluster, record.missing.len()).await {
        print_stderr(format!(
            "The backup lacks {} raw readings that no node supplied; the next backup retries them. See `portcullis cluster status`.",
            record.missing.len()
        ));
        return Ok(Exit::Error);
    }
    Ok(exit)
}

/// Reports missing personal records and damage in a backup. Returns `Exit::Error` if there are any.
fn report_gaps_and_damage(gap: Option<MissingPersonalRecords>, damage: &[String]) -> Exit {
    report_damage(damage);
    match gap.filter(|gap| !gap.is_complete()) {
        _ if !damage.is_empty() => print_stderr(
            "The backup contains the log and all readable data, and no older backup was deleted. Back up another node. To repair a personal data store, stop its node and move `personal` out of its data directory: it refills from the other nodes, or with `portcullis cluster import`.",
        ),
        Some(gap) => print_stderr(format!(
            "The backup lacks {} personal records, because the node lacks them too. {PERSONAL_GAP_REMEDY}",
            gap.missing
        )),
        None => return Exit::Ok,
    }
    Exit::Error
}

/// Describes how complete a backup's personal records are.
pub(crate) fn describe_personal_data(gap: Option<MissingPersonalRecords>) -> String {
    match gap {
        None => "not counted".to_owned(),
        Some(gap) if gap.missing == 0 => "all".to_owned(),
        Some(gap) if gap.is_complete() => format!("all but {} lost earlier", gap.missing),
        Some(gap) => format!("{} MISSING", gap.missing),
    }
}

/// Returns whether the loss of at least `missing` readings has been acknowledged. Without this check, every backup
/// after a permanent loss would fail.
async fn loss_is_acknowledged(cluster: &Cluster, missing: usize) -> bool {
    crate::cli::getting_started::status::acknowledged_loss(cluster)
        .await
        .is_some_and(|lost| lost >= missing as u64)
}

fn stored_backup_json(record: &BackupRecord) -> Value {
    json!({
        "id": record.id, "cluster_id": record.cluster, "node": record.node, "made_at_ms": record.made_ms,
        "log_size": record.log_size,
        "log_root": record.log_root, "with_readings": record.readings_through == record.log_size,
        "readings_missing": record.missing.len(), "key_id": record.key_id,
        "personal_records_missing": record.personal_gap.map(|gap| gap.missing),
    })
}

fn describe_stored_readings(record: &BackupRecord) -> String {
    match record.missing.len() {
        _ if record.readings_through < record.log_size => "omitted".to_owned(),
        0 => "all".to_owned(),
        missing => format!("{missing} MISSING"),
    }
}

pub(crate) async fn list(output: &mut Output, url: &str) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 7] = [
        Column::key("ID"),
        Column::key("MADE"),
        Column::main("ENTRIES").numeric(),
        Column::main("READINGS"),
        Column::main("PERSONAL DATA"),
        Column::extra("CLUSTER"),
        Column::main("KEY"),
    ];
    let Catalog { backups, damaged } = async { Store::open(url)?.full_catalog().await }
        .await
        .map_err(|error| to_failure(&error))?;
    output.print_document(
        || json!({ "backups": backups.iter().map(stored_backup_json).collect::<Vec<_>>(), "damaged": damaged }),
        |layout| {
            let row = |record: &BackupRecord| {
                vec![
                    record.id.clone(),
                    layout.format_time(record.made_ms),
                    record.log_size.to_string(),
                    describe_stored_readings(record),
                    describe_personal_data(record.personal_gap),
                    record.cluster.clone(),
                    (record.key_id.as_ref()).map_or_else(|| "not encrypted".to_owned(), |id| format!("{id:.16}")),
                ]
            };
            match backups.is_empty() && !layout.is_csv() {
                true => format!("No backups in {url}"),
                false => layout.table(&COLUMNS, backups.iter().map(row).collect()),
            }
        },
    )?;
    for key in &damaged {
        print_stderr(format!(
            "{key} is damaged, so that backup cannot be restored. The next backup deletes it."
        ));
    }
    Ok(if damaged.is_empty() { Exit::Ok } else { Exit::Error })
}

async fn back_up_to_directory(
    cluster: &Cluster,
    output: &mut Output,
    data_dir: &Path,
    to: &Path,
    with_readings: bool,
) -> Result<Exit, Failure> {
    let created = Box::pin(backup::create(data_dir, to, with_readings, &RemoteNodes(cluster))).await;
    let created = created.map_err(|error| to_failure(&error))?;
    let readings = &created.readings;
    let readings_text = if with_readings {
        describe_readings(readings)
    } else {
        "omitted".to_owned()
    };
    output.print_document(
        || backup_json(&created),
        |layout| render_backup(&created, to, layout, readings_text),
    )?;
    if data_dir.join(BACKUP_KEY_FILE).exists() {
        print_stderr(
            "This copy is not encrypted. For an encrypted backup, give --to as a URL, such as file:///srv/backups.",
        );
    }
    let exit = report_gaps_and_damage(created.personal, &created.damage);
    if with_readings && !readings.missing.is_empty() {
        let fetch_error = created.unasked.as_ref();
        let reason = fetch_error.map_or("none of the queried nodes has them".to_owned(), |reason| {
            format!("they could not be fetched: {reason}")
        });
        print_stderr(format!(
            "The backup lacks {} of {} raw readings; {reason}. To include them, repeat the backup while the other nodes are running, with --config, or with --endpoint and a node's or an auditor's --identity.",
            readings.missing.len(),
            readings.count
        ));
        return Ok(Exit::Error);
    }
    Ok(exit)
}

fn read_error_to_failure(error: &anyhow::Error) -> Failure {
    match backup::is_caused_by_corruption(error) {
        true => Failure::new(Exit::VerificationFailed, to_failure(error).what),
        false => to_failure(error),
    }
}

/// Verifies a backup by reading it in full.
pub(crate) async fn check(
    global: &GlobalOptions,
    output: &mut Output,
    args: &CheckBackupArgs,
) -> Result<Exit, Failure> {
    set_private_umask();
    let fetched = args
        .source
        .fetch(&std::env::temp_dir(), args.source.key.load(global, None)?)
        .await?;
    let is_backup = fetched.directory.join(backup::MANIFEST).exists();
    let checked = backup::check(&fetched.directory);
    let mut checked = checked.map_err(|error| {
        if is_backup {
            read_error_to_failure(&error)
        } else {
            to_failure(&error)
        }
    })?;
    checked.damage.extend_from_slice(&fetched.damage);
    let readings = &checked.readings;
    let readings_omitted = !fetched.with_readings && !readings.missing.is_empty();
    let readings_text = match readings_omitted {
        true => format!("{} omitted", readings.missing.len()),
        false => describe_readings(readings),
    };
    output.print_document(
        || backup_json(&checked),
        |layout| render_backup(&checked, &args.source.from, layout, readings_text),
    )?;
    let mut missing = Vec::new();
    if !readings_omitted && !readings.missing.is_empty() {
        missing.push(format!("{} of {} raw readings", readings.missing.len(), readings.count));
    }
    let gap = checked.personal.filter(|gap| !gap.is_complete());
    missing.extend(gap.map(|gap| format!("{} personal records", gap.missing)));
    report_damage(&checked.damage);
    if missing.is_empty() {
        return Ok(if checked.damage.is_empty() {
            Exit::Ok
        } else {
            Exit::VerificationFailed
        });
    }
    print_stderr(format!(
        "The backup lacks {}. Its log and state can be restored.",
        missing.join(" and ")
    ));
    Ok(Exit::VerificationFailed)
}

fn backup_json(backup: &Backup) -> Value {
    let Backup { manifest, readings, .. } = backup;
    json!({
        "cluster_id": manifest.cluster.to_string(), "node": manifest.node.0, "log_size": manifest.size,
        "log_root": manifest.root.to_string(), "command_number": manifest.command.0,
        "files": manifest.files.len(), "bytes": manifest.bytes(),
        "readings": readings.count, "readings_missing": readings.missing.len(),
        "personal_records_missing": backup.personal.map(|gap| gap.missing), "damage": backup.damage,
    })
}

fn render_backup(backup: &Backup, path: &Path, layout: Layout, readings: String) -> String {
    let manifest = &backup.manifest;
    let size = format!("{} bytes in {} files", manifest.bytes(), manifest.files.len());
    layout.key_values(&[
        ("backup", path.display().to_string()),
        ("cluster", manifest.cluster.to_string()),
        ("node", manifest.node.to_string()),
        ("log", format!("{} entries, verified", manifest.size)),
        ("log root", manifest.root.to_string()),
        ("raw readings", readings),
        ("personal data", describe_personal_data(backup.personal)),
        ("size", size),
    ])
}

/// Describes how many of the referenced readings a backup contains.
pub(crate) fn describe_readings(readings: &ReferencedReadings) -> String {
    match readings.missing.len() {
        0 => format!("all {}", readings.count),
        missing => format!("{} of {} ARE MISSING", missing, readings.count),
    }
}

pub(crate) fn to_failure(error: &anyhow::Error) -> Failure {
    // Object store errors already include their causes, so avoid repeating them.
    let mut message = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !message.contains(&cause) {
            message = format!("{message}: {cause}");
        }
    }
    Failure::new(Exit::Error, message)
}
