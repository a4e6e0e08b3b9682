//! `portcullis cluster import`: recovers lost raw readings and personal records from a data directory or from backups.

pub(crate) mod lost;
mod personal;
mod readings;

use std::path::Path;

use portcullis_identity::backup_key::BackupKeys;
use serde::Serialize;
use serde_json::json;

use super::backup::{store_url, to_failure};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// Maximum payload size of one streamed message.
const CHUNK_BYTES: usize = 32 << 10;

/// The result for one kind of data.
#[derive(Debug, Clone, Copy, Serialize)]
struct ImportSummary {
    imported: u64,
    still_lost: u64,
    /// Whether the nodes had finished checking for missing data.
    complete: bool,
}

pub(crate) async fn import(
    cluster: &Cluster,
    output: &mut Output,
    from: &Path,
    key: Option<BackupKeys>,
) -> Result<Exit, Failure> {
    let personal_source = personal::Source::open(from, key.clone())
        .await
        .map_err(|error| to_failure(&error));
    if matches!(personal_source, Ok(None)) && store_url(from).is_none() && !from.join("blobs").is_dir() {
        let message = format!(
            "--from: {} has neither a `blobs` directory nor a personal data store; specify a data directory or a backup",
            from.display()
        );
        return Err(Failure::new(Exit::Error, message));
    }
    let readings = readings::import(cluster, from, key).await?;
    let personal_source =
        personal_source.inspect_err(|_| print_stderr(format!("Imported {} readings.", readings.imported)))?;
    let personal = personal::import(cluster, personal_source).await?;
    output.print_document(
        || {
            let mut json = json!(readings);
            json["personal_data"] = json!(personal);
            json
        },
        |_| {
            let summary_line = |kind: &str, summary: ImportSummary| {
                let suffix = match summary.complete {
                    true => "",
                    false => ". The nodes are still checking for missing data: run this again when they have finished",
                };
                let (imported, lost, from) = (summary.imported, summary.still_lost, from.display());
                format!("Imported {imported} {kind}; {lost} lost {kind} were not found in {from}{suffix}")
            };
            format!(
                "{}\n{}",
                summary_line("readings", readings),
                summary_line("personal records", personal)
            )
        },
    )?;
    if readings.still_lost > 0 {
        print_stderr("`portcullis scanner lost` lists the containers and scans of the lost readings.");
    }
    match [readings, personal]
        .iter()
        .all(|summary| summary.still_lost == 0 && summary.complete)
    {
        true => Ok(Exit::Ok),
        false => Ok(Exit::Degraded),
    }
}
