//! `portcullis cluster backup`, `list-backups` and `check-backup`.

pub(super) mod jobs;
mod mount;
mod nodes;
mod restore_test;

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use portcullis_consensus::NamedReadings;
use portcullis_server::backup::store::{Catalog, Made, Store, Stored};
use portcullis_server::backup::{self, Backup, PersonalGap};
use serde_json::{Value, json};
use tempfile::TempDir;

use self::mount::Mount;
use self::nodes::RemoteNodes;
pub use self::restore_test::TestRestoreArgs;
pub(super) use self::restore_test::test_restore;
use super::{GlobalOptions, this_node};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, remark};
use crate::ownership::Owner;

pub(super) const KEEP_DAYS: u32 = 14;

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
pub(super) struct SourceArgs {
    /// Directory of the backup, or the URL of a store. A backup in a store is downloaded first.
    #[arg(long, value_name = "DIR|URL")]
    pub(super) from: PathBuf,
    /// ID of a backup in the store; by default the newest. Required for a restore if the store holds several clusters.
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
}

/// A backup in a local directory, possibly downloaded from a store.
pub(super) struct Fetched {
    pub(super) directory: PathBuf,
    /// Whether the backup was made with raw readings.
    with_readings: bool,
    /// Damaged or missing objects found during the download.
    pub(super) damage: Vec<String>,
    _downloaded: Option<TempDir>,
}

impl SourceArgs {
    /// Fails if the store holds backups of several clusters and `--backup` is not given. The newest backup is not a
    /// safe default: it may come from a rehearsal, or from a lost node that came back.
    pub(super) async fn check_one_cluster(&self) -> Result<(), Failure> {
        let Some(url) = store_url(&self.from).filter(|_| self.backup.is_none()) else {
            return Ok(());
        };
        let listed = async { Store::open(url)?.list().await };
        let backups = listed.await.map_err(|error| failed(&error))?;
        let clusters = backups.chunk_by(|one, other| one.cluster == other.cluster);
        let newest: Vec<String> = clusters
            .filter_map(<[_]>::last)
            .map(|last| format!("{} (cluster {}, {} entries)", last.id, last.cluster, last.log_size))
            .collect();
        if newest.len() > 1 {
            let why = format!(
                "{url} holds backups of several clusters; the newest of each: {}",
                newest.join(", ")
            );
            return Err(Failure::usage("--backup", why).next("specify a backup of the most recently active cluster"));
        }
        Ok(())
    }

    /// Downloads the backup into `scratch` if it is in a store.
    pub(super) async fn fetch(
        &self,
        scratch: &Path,
        unreadable: fn(&anyhow::Error) -> Failure,
    ) -> Result<Fetched, Failure> {
        let Some(url) = store_url(&self.from) else {
            if self.backup.is_some() {
                return Err(Failure::usage(
                    "--backup",
                    "a directory holds only one backup; this option requires the URL of a store",
                ));
            }
            return Ok(Fetched {
                directory: self.from.clone(),
                with_readings: self
                    .from
                    .join("blobs")
                    .read_dir()
                    .is_ok_and(|mut packs| packs.next().is_some()),
                damage: Vec::new(),
                _downloaded: None,
            });
        };
        let found = async {
            let store = Store::open(url)?;
            let stored = store.find(self.backup.as_deref()).await?;
            Ok((store, stored, work_directory(scratch)?))
        };
        let (store, stored, work) = found.await.map_err(|error| failed(&error))?;
        let fetched = Box::pin(store.download(&stored, work.path(), true)).await;
        let damage = fetched.map_err(|error| unreadable(&error))?;
        Ok(Fetched {
            directory: work.path().to_owned(),
            with_readings: stored.readings_through == stored.log_size,
            damage,
            _downloaded: Some(work),
        })
    }
}

/// Creates a temporary directory in `parent`, which is removed on drop.
pub(super) fn work_directory(within: &Path) -> anyhow::Result<TempDir> {
    let made = std::fs::create_dir_all(within)
        .and_then(|()| tempfile::Builder::new().prefix("portcullis-work-").tempdir_in(within));
    made.with_context(|| format!("creating a directory in {}", within.display()))
}

/// Returns `location` as a URL, or `None` if it is a plain path.
pub(super) fn store_url(place: &Path) -> Option<&str> {
    place.to_str().filter(|text| text.contains("://"))
}

/// Sets the umask so that only the owner can access files that this process creates.
pub(super) fn write_privately() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
}

fn now_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_millis() as u64
}

/// Transfers ownership of files that root wrote in the data directory to the node's user.
fn hand_back(data_dir: &Path) -> Result<(), Failure> {
    let owner = Owner::of(data_dir).filter(|_| data_dir.join("meta/node").exists());
    owner
        .map_or(Ok(()), |owner| owner.take_over(data_dir))
        .map_err(|error| failed(&error))
}

/// Prints the first findings; JSON output has them all.
pub(super) fn report_damage(damage: &[String]) {
    const SHOWN: usize = 10;
    for finding in damage.iter().take(SHOWN) {
        remark(format!("Damage: {finding}."));
    }
    if damage.len() > SHOWN {
        remark(format!("There are {} more findings.", damage.len() - SHOWN));
    }
}

pub(super) async fn make(global: &GlobalOptions, output: &mut Output, args: &BackupArgs) -> Result<Exit, Failure> {
    let url = store_url(&args.to);
    if url.is_none() && args.keep_days.is_some() {
        return Err(Failure::usage(
            "--keep-days",
            "only a store can be pruned; give --to as a URL, such as file:///srv/backups",
        ));
    }
    let config = args.config.as_deref().map(this_node::load).transpose()?;
    let cluster = this_node::cluster(global, config.as_ref())?;
    let data_dir = config
        .map(|config| config.node.data_dir)
        .or_else(|| args.data_dir.clone())
        .unwrap_or_default();
    write_privately();
    let mut args = args.clone();
    args.without_readings |= args.without_replicated_readings && Box::pin(nodes::has_several_machines(&cluster)).await;
    let alarm_dir = (!args.job && data_dir.join("meta/node").exists()).then(|| data_dir.clone());
    let raise_alarm = move |cause: &str| {
        if let Some(data_dir) = &alarm_dir {
            warn_unrecorded(backup::note_failure(data_dir, Some(cause)));
            // Ignore this error: the backup's own failure is the one to report.
            let _ = hand_back(data_dir);
        }
    };
    let mount = Mount::of(&args.to);
    let _watchdog = mount.as_ref().map(|mount| mount.watch(raise_alarm.clone()));
    // A non-empty target directory is a usage error, not a storage fault, so it raises no alarm.
    let is_taken = url.is_none() && args.to.read_dir().is_ok_and(|mut entries| entries.next().is_some());
    let exit = Box::pin(write(&cluster, output, &data_dir, &args, mount.as_ref())).await;
    match &exit {
        Ok(_) => warn_unrecorded(backup::note_failure(&data_dir, None)),
        Err(_) if is_taken => {}
        Err(failure) => raise_alarm(&failure.what),
    }
    hand_back(&data_dir)?;
    exit
}

fn warn_unrecorded(recorded: anyhow::Result<()>) {
    if let Err(error) = recorded {
        remark(format!(
            "The result could not be recorded for the node's alarms: {error:#}"
        ));
    }
}

/// Warns if the store retains pruned objects, because it is versioned or rejects deletes.
fn report_protection(store: &Store, data_dir: &Path) {
    let (protection, mut causes) = (store.protection(), Vec::new());
    if protection.versioned {
        causes
            .push("the store is versioned, and needs a lifecycle rule such as NoncurrentVersionExpiration".to_owned());
    }
    if let Some(error) = &protection.delete_error {
        causes.push(format!("the store did not delete {error}"));
    }
    let cause = causes.join("; ");
    if !cause.is_empty() {
        remark(format!(
            "The backup was written, but erased data may stay in its store: {cause}."
        ));
    }
    warn_unrecorded(backup::note_erasure_blocked(
        data_dir,
        protection.blocks_erasure().then_some(cause.as_str()),
    ));
}

async fn write(
    cluster: &Cluster,
    output: &mut Output,
    data_dir: &Path,
    args: &BackupArgs,
    mount: Option<&Mount>,
) -> Result<Exit, Failure> {
    let now_ms = now_ms();
    let store = store_url(&args.to)
        .map(Store::open)
        .transpose()
        .map_err(|error| failed(&error))?;
    if let Some(mount) = mount {
        mount.check(
            data_dir,
            store.as_ref().is_some_and(|store| store.was_used_by(data_dir)),
        )?;
    }
    let off_site = args.off_site.unwrap_or(store.as_ref().is_some_and(Store::is_remote));
    let exit = match &store {
        Some(store) => into_store(cluster, output, (data_dir, store), args, now_ms, off_site).await?,
        None => into_directory(cluster, output, data_dir, &args.to, !args.without_readings).await?,
    };
    if let Some(mount) = mount {
        // The disk may have been unmounted during the backup.
        mount.check(data_dir, false)?;
        warn_unrecorded(mount.remember(data_dir).context("recording the destination"));
    }
    let note_off_site = |()| {
        if off_site {
            backup::note_off_site(data_dir, now_ms)
        } else {
            Ok(())
        }
    };
    if exit == Exit::Ok
        && let Err(error) = backup::note_made(data_dir, now_ms).and_then(note_off_site)
    {
        remark(format!(
            "The backup is complete, but could not be recorded in the node's metrics: {error:#}"
        ));
    }
    Ok(exit)
}

async fn into_store(
    cluster: &Cluster,
    output: &mut Output,
    (data_dir, store): (&Path, &Store),
    args: &BackupArgs,
    now_ms: u64,
    off_site: bool,
) -> Result<Exit, Failure> {
    let (with_readings, days) = (!args.without_readings, args.keep_days.unwrap_or(KEEP_DAYS));
    let made = Box::pin(store.make(data_dir, with_readings, days, now_ms, &RemoteNodes(cluster))).await;
    let Made {
        stored,
        uploaded,
        pruned,
        lost_objects,
        readings_unverified,
        damage,
    } = made.map_err(|error| failed(&error))?;
    output.document(
        || {
            let mut told = told_of_stored(&stored);
            (told["uploaded_bytes"], told["pruned"]) = (uploaded.into(), pruned.into());
            (told["lost_objects"], told["damage"]) = (json!(lost_objects), json!(damage));
            (told["off_site"], told["readings_unverified"]) = (off_site.into(), readings_unverified.into());
            let protection = store.protection();
            told["erasure_blocked"] = protection.blocks_erasure().into();
            (told["versioned"], told["delete_error"]) = (protection.versioned.into(), json!(protection.delete_error));
            told
        },
        |layout| {
            layout.facts(&[
                ("backup", format!("{} in {}", stored.id, args.to.display())),
                ("off site", if off_site { "yes" } else { "no" }.to_owned()),
                ("cluster", stored.cluster.clone()),
                ("log", format!("{} entries", stored.log_size)),
                ("raw readings", readings_of(&stored)),
                ("personal data", personal_of(stored.personal_gap)),
                ("uploaded", format!("{uploaded} bytes")),
                ("pruned", format!("{pruned} older backups")),
            ])
        },
    )?;
    report_protection(store, data_dir);
    if readings_unverified > 0 {
        remark(format!(
            "{readings_unverified} raw readings are in the store but not verified yet; the next backup continues with them."
        ));
    }
    if let Some(first) = lost_objects.first() {
        remark(format!(
            "The store had lost or damaged {} of its objects, such as {first}. This backup does not rely on them, but older ones may. Check the store's disks, and its rules for expiry and archive tiers.",
            lost_objects.len()
        ));
    }
    let exit = judge_personal(stored.personal_gap, &damage);
    if with_readings && !stored.missing.is_empty() && !loss_is_acknowledged(cluster, stored.missing.len()).await {
        remark(format!(
            "The backup lacks {} raw readings that no node supplied; the next backup retries them. See `portcullis cluster status`.",
            stored.missing.len()
        ));
        return Ok(Exit::Error);
    }
    Ok(exit)
}

/// Reports missing personal records and damage in a backup. Returns `Exit::Error` if there are any.
fn judge_personal(gap: Option<PersonalGap>, damage: &[String]) -> Exit {
    report_damage(damage);
    match gap.filter(|gap| !gap.is_complete()) {
        _ if !damage.is_empty() => remark(
            "The backup contains the log and all readable data, and no older backup was deleted. Back up another node. To repair a personal data store, stop its node and move `personal` out of its data directory: it refills from the other nodes, or with `portcullis cluster import`.",
        ),
        Some(gap) => remark(format!(
            "The backup lacks {} personal records, because the node lacks them too. Retry once `portcullis cluster wait` passes.",
            gap.missing
        )),
        None => return Exit::Ok,
    }
    Exit::Error
}

/// Describes how complete a backup's personal records are.
pub(super) fn personal_of(gap: Option<PersonalGap>) -> String {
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
    super::status::acknowledged_loss(cluster)
        .await
        .is_some_and(|lost| lost >= missing as u64)
}

fn told_of_stored(stored: &Stored) -> Value {
    json!({
        "id": stored.id, "cluster_id": stored.cluster, "node": stored.node, "made_at_ms": stored.made_ms, "log_size": stored.log_size,
        "log_root": stored.log_root, "with_readings": stored.readings_through == stored.log_size, "readings_missing": stored.missing.len(),
        "personal_records_missing": stored.personal_gap.map(|gap| gap.missing),
    })
}

fn readings_of(stored: &Stored) -> String {
    match stored.missing.len() {
        _ if stored.readings_through < stored.log_size => "omitted".to_owned(),
        0 => "all".to_owned(),
        missing => format!("{missing} MISSING"),
    }
}

pub(super) async fn list(output: &mut Output, url: &str) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("ID"),
        Column::key("MADE"),
        Column::main("ENTRIES").number(),
        Column::main("READINGS"),
        Column::main("PERSONAL DATA"),
        Column::extra("CLUSTER"),
    ];
    let Catalog { backups, damaged } = async { Store::open(url)?.full_catalog().await }
        .await
        .map_err(|error| failed(&error))?;
    output.document(
        || json!({ "backups": backups.iter().map(told_of_stored).collect::<Vec<_>>(), "damaged": damaged }),
        |layout| {
            let row = |one: &Stored| {
                vec![
                    one.id.clone(),
                    layout.time(one.made_ms),
                    one.log_size.to_string(),
                    readings_of(one),
                    personal_of(one.personal_gap),
                    one.cluster.clone(),
                ]
            };
            match backups.is_empty() && !layout.is_csv() {
                true => format!("No backups in {url}"),
                false => layout.table(&COLUMNS, backups.iter().map(row).collect()),
            }
        },
    )?;
    for key in &damaged {
        remark(format!(
            "{key} is damaged, so that backup cannot be restored. The next backup deletes it."
        ));
    }
    Ok(if damaged.is_empty() { Exit::Ok } else { Exit::Error })
}

async fn into_directory(
    cluster: &Cluster,
    output: &mut Output,
    data_dir: &Path,
    to: &Path,
    with_readings: bool,
) -> Result<Exit, Failure> {
    let made = Box::pin(backup::make(data_dir, to, with_readings, &RemoteNodes(cluster))).await;
    let made = made.map_err(|error| failed(&error))?;
    let readings = &made.readings;
    let counted = if with_readings {
        counted(readings)
    } else {
        "omitted".to_owned()
    };
    output.document(|| told(&made), |layout| facts(&made, to, layout, counted))?;
    let exit = judge_personal(made.personal, &made.damage);
    if with_readings && !readings.missing.is_empty() {
        let why = made
            .unasked
            .as_ref()
            .map_or("none of the queried nodes has them".to_owned(), |why| {
                format!("they could not be fetched: {why}")
            });
        remark(format!(
            "The backup lacks {} of {} raw readings; {why}. To include them, repeat the backup while the other nodes are running, with --config, or with --endpoint and a node's or an auditor's --identity.",
            readings.missing.len(),
            readings.count
        ));
        return Ok(Exit::Error);
    }
    Ok(exit)
}

fn unreadable(error: &anyhow::Error) -> Failure {
    match backup::is_damage(error) {
        true => Failure::new(Exit::VerificationFailed, failed(error).what),
        false => failed(error),
    }
}

/// Verifies a backup by reading it in full.
pub(super) async fn check(output: &mut Output, args: &CheckBackupArgs) -> Result<Exit, Failure> {
    write_privately();
    let fetched = args.source.fetch(&std::env::temp_dir(), unreadable).await?;
    let is_backup = fetched.directory.join(backup::MANIFEST).exists();
    let checked = backup::check(&fetched.directory);
    let mut checked = checked.map_err(|error| if is_backup { unreadable(&error) } else { failed(&error) })?;
    checked.damage.extend_from_slice(&fetched.damage);
    let readings = &checked.readings;
    let left_out = !fetched.with_readings && !readings.missing.is_empty();
    let counted = match left_out {
        true => format!("{} omitted", readings.missing.len()),
        false => counted(readings),
    };
    output.document(
        || told(&checked),
        |layout| facts(&checked, &args.source.from, layout, counted),
    )?;
    let mut lacks = Vec::new();
    if !left_out && !readings.missing.is_empty() {
        lacks.push(format!("{} of {} raw readings", readings.missing.len(), readings.count));
    }
    let gap = checked.personal.filter(|gap| !gap.is_complete());
    lacks.extend(gap.map(|gap| format!("{} personal records", gap.missing)));
    report_damage(&checked.damage);
    if lacks.is_empty() {
        return Ok(if checked.damage.is_empty() {
            Exit::Ok
        } else {
            Exit::VerificationFailed
        });
    }
    remark(format!(
        "The backup lacks {}. Its log and state can be restored.",
        lacks.join(" and ")
    ));
    Ok(Exit::VerificationFailed)
}

fn told(backup: &Backup) -> Value {
    let Backup { manifest, readings, .. } = backup;
    json!({
        "cluster_id": manifest.cluster.to_string(), "node": manifest.node.0, "log_size": manifest.size,
        "log_root": manifest.root.to_string(), "command_number": manifest.command.0,
        "files": manifest.files.len(), "bytes": manifest.bytes(),
        "readings": readings.count, "readings_missing": readings.missing.len(),
        "personal_records_missing": backup.personal.map(|gap| gap.missing), "damage": backup.damage,
    })
}

fn facts(backup: &Backup, at: &Path, layout: Layout, readings: String) -> String {
    let manifest = &backup.manifest;
    let size = format!("{} bytes in {} files", manifest.bytes(), manifest.files.len());
    layout.facts(&[
        ("backup", at.display().to_string()),
        ("cluster", manifest.cluster.to_string()),
        ("node", manifest.node.to_string()),
        ("log", format!("{} entries, verified", manifest.size)),
        ("log root", manifest.root.to_string()),
        ("raw readings", readings),
        ("personal data", personal_of(backup.personal)),
        ("size", size),
    ])
}

/// Describes how many of the referenced readings a backup contains.
pub(super) fn counted(readings: &NamedReadings) -> String {
    match readings.missing.len() {
        0 => format!("all {}", readings.count),
        missing => format!("{} of {} ARE MISSING", missing, readings.count),
    }
}

pub(super) fn failed(error: &anyhow::Error) -> Failure {
    // Object store errors already include their causes, so avoid repeating them.
    let mut message = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !message.contains(&cause) {
            message = format!("{message}: {cause}");
        }
    }
    Failure::new(Exit::Error, message)
}
