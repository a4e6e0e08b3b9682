//! `portcullis cluster test-restore`.

use std::path::{Path, PathBuf};
use std::time::Instant;

use portcullis_domain::id::Digest;
use portcullis_server::backup::store::Store;
use portcullis_server::backup::{self, MissingPersonalRecords};

use super::key::KeyArgs;
use super::{
    PERSONAL_GAP_REMEDY, backup_json, describe_personal_data, describe_readings, now_ms, read_error_to_failure,
    report_damage, restore_ownership, set_private_umask, store_url, to_failure,
};
use crate::cli::GlobalOptions;
use crate::cli::common::this_node;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// `portcullis cluster test-restore`.
#[derive(Debug, Clone, clap::Args)]
pub struct TestRestoreArgs {
    /// URL of the store.
    #[arg(long, value_name = "URL")]
    from: String,
    /// Configuration file of the node whose backup is tested, and whose metrics report the result.
    #[arg(short, long, value_name = "FILE", conflicts_with = "data_dir")]
    config: Option<PathBuf>,
    /// Data directory of that node, instead of --config.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Do not download and verify the raw readings.
    #[arg(long)]
    without_readings: bool,
    /// Set by a worker that fails over, to test the newest backup even if another member made it.
    #[arg(long, hide = true)]
    any_node: bool,
    #[command(flatten)]
    key: KeyArgs,
}

pub(crate) async fn test_restore(
    global: &GlobalOptions,
    output: &mut Output,
    args: &TestRestoreArgs,
) -> Result<Exit, Failure> {
    if store_url(Path::new(&args.from)).is_none() {
        return Err(
            Failure::usage("--from", "expected the URL of a store, such as file:///srv/backups")
                .with_hint("verify a backup directory with `portcullis cluster check-backup`"),
        );
    }
    let config = args
        .config
        .as_deref()
        .map(this_node::load_config_and_identity)
        .transpose()?;
    let data_dir = config
        .map(|config| config.node.data_dir)
        .or_else(|| args.data_dir.clone());
    set_private_umask();
    let node_dir = data_dir.clone();
    let record_hang = move |_: &str| {
        if let Some(data_dir) = node_dir {
            super::warn_if_not_recorded(backup::note_restore_test(&data_dir, now_ms(), false));
        }
    };
    let _watchdog = super::Mount::for_destination(Path::new(&args.from)).map(|mount| mount.start_watchdog(record_hang));
    let mut lost_readings = Vec::new();
    let result = run(global, output, args, data_dir.as_deref(), &mut lost_readings).await;
    if let Some(data_dir) = data_dir.filter(|data_dir| data_dir.join("meta/node").exists()) {
        let exit = result.as_ref().map_or_else(|failure| failure.exit, |exit| *exit);
        let mut recorded = backup::note_restore_test(&data_dir, now_ms(), exit == Exit::Ok);
        if exit == Exit::VerificationFailed {
            recorded = recorded.and(
                Store::open(&args.from).and_then(|store| store.mark_for_reverification(&data_dir, &lost_readings)),
            );
        }
        if let Err(error) = recorded {
            print_stderr(format!(
                "The result could not be recorded in the node's metrics: {error:#}"
            ));
        }
        restore_ownership(&data_dir)?;
    }
    result
}

/// Runs the test restore. Appends the digests of readings missing from the store to `lost_readings`.
async fn run(
    global: &GlobalOptions,
    output: &mut Output,
    args: &TestRestoreArgs,
    data_dir: Option<&Path>,
    lost_readings: &mut Vec<Digest>,
) -> Result<Exit, Failure> {
    let started = Instant::now();
    let store = Store::open(&args.from).map_err(|error| to_failure(&error))?;
    let store = store.with_key(args.key.load(global, data_dir)?);
    let record = match data_dir {
        Some(data_dir) => store.newest_backup(data_dir, !args.any_node).await,
        None => store.find(None).await,
    };
    let record = record.map_err(|error| to_failure(&error))?;
    // `readings_through` is the number of log entries whose readings the backup covers.
    let with_readings = !args.without_readings && record.readings_through == record.log_size;
    let restored = Box::pin(store.test_restore(&record, with_readings, &std::env::temp_dir())).await;
    let restored = restored.map_err(|error| read_error_to_failure(&error))?;
    if with_readings {
        lost_readings.extend(&restored.readings.missing);
    }
    let passed = restored.damage.is_empty() && restored.personal.is_some_and(|gap| gap.is_complete());
    let seconds = started.elapsed().as_secs_f64();
    output.print_document(
        || {
            let mut document = backup_json(&restored);
            (document["id"], document["passed"], document["seconds"]) =
                (record.id.clone().into(), passed.into(), seconds.into());
            document["readings_missing"] = with_readings.then_some(restored.readings.missing.len()).into();
            document
        },
        |layout| {
            let readings = if with_readings {
                describe_readings(&restored.readings)
            } else {
                "omitted".to_owned()
            };
            layout.key_values(&[
                (
                    "test restore",
                    format!("{} after {seconds:.1} s", if passed { "passed" } else { "FAILED" }),
                ),
                ("backup", format!("{} in {}", record.id, args.from)),
                ("made", layout.format_time(record.made_ms)),
                ("log", format!("{} entries, verified", restored.manifest.size)),
                ("raw readings", readings),
                ("personal data", describe_personal_data(restored.personal)),
            ])
        },
    )?;
    if passed {
        return Ok(Exit::Ok);
    }
    report_damage(&restored.damage);
    print_stderr(incomplete_backup_advice(record.personal_gap));
    Ok(Exit::VerificationFailed)
}

/// Returns the next step after a failed test. `gap` counts the records that the node lacked when it was backed up,
/// which another backup would lack too.
fn incomplete_backup_advice(gap: Option<MissingPersonalRecords>) -> String {
    match gap.filter(|gap| !gap.is_complete()) {
        Some(gap) => format!(
            "The backup lacks {} personal records, because its node lacked them too. {PERSONAL_GAP_REMEDY}",
            gap.missing
        ),
        None => "The backup is incomplete. Run `portcullis cluster backup`, which repairs the store, and test again."
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_backup_is_advised_only_if_the_node_had_the_records() {
        let advice =
            |missing, acknowledged| incomplete_backup_advice(Some(MissingPersonalRecords { missing, acknowledged }));
        assert!(advice(1, 0).contains("portcullis alarm ack lost-personal:COUNT"));
        assert!(advice(1, 1).contains("repairs the store") && advice(0, 0).contains("repairs the store"));
    }
}
