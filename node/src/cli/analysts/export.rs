//! `portcullis export`: writes the decision log to a data lake as Parquet tables.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use portcullis_client::signal::shutdown_signal;
use portcullis_config::ArchiveSection;
use portcullis_lake::{ExportError, Lake, LakeError, Log, Options, Summary};
use portcullis_proto::v1;
use serde_json::json;
use tokio::time::{Instant, sleep};
use url::Url;

use crate::cli::operators::backup::store_url;
use crate::client::Cluster;
use crate::duration::parse_duration;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// Delay before retrying a read from a replica that lags behind the log head.
const LAG_RETRY_DELAY: Duration = Duration::from_millis(100);

/// `portcullis export`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "\
Examples:
  portcullis export --to lake
  portcullis export --to s3://customs/lake --name hamburg --follow")]
pub struct ExportArgs {
    /// Directory of the lake, or the URL of a store: file:///DIR, s3://BUCKET/PATH, az://CONTAINER/PATH or gs://BUCKET/PATH.
    #[arg(long, value_name = "DIR|URL")]
    to: PathBuf,
    /// Name of this port in the `ports` table, for a lake shared by several ports. Later exports reuse it.
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: Option<String>,
    /// Keep exporting new entries until stopped, and retry while the cluster or the store is unavailable.
    #[arg(long, short)]
    follow: bool,
    /// Interval between exports with --follow, such as 30s or 5m.
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = parse_duration, requires = "follow")]
    every: Duration,
    /// Move this port's files to _superseded/ and export the whole log again.
    #[arg(long)]
    rebuild: bool,
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, args: ExportArgs) -> Result<Exit, Failure> {
    let stop = shutdown_signal();
    let lake =
        open_lake(&args.to).map_err(|reason| Failure::usage("--to", format!("{}: {reason}", args.to.display())))?;
    tokio::select! {
        result = Box::pin(export(cluster, &lake, output, &args)) => result,
        () = stop => {
            print_stderr("Stopped. The next export continues from here.");
            Ok(if args.follow { Exit::Ok } else { Exit::Interrupted })
        }
    }
}

fn open_lake(location: &Path) -> Result<Lake, String> {
    let url = match store_url(location) {
        Some(url) => Url::parse(url).map_err(|error| error.to_string())?,
        None => {
            let created = std::fs::create_dir_all(location).and_then(|()| location.canonicalize());
            let directory = created.map_err(|error| format!("cannot create the directory: {error}"))?;
            Url::from_directory_path(directory).map_err(|()| "the path cannot be used".to_owned())?
        }
    };
    let store = portcullis_server::archive::open(&ArchiveSection {
        url: url.to_string(),
        endpoint: None,
        region: None,
    })?;
    let directory = url.to_file_path().ok().filter(|_| url.scheme() == "file");
    Ok(Lake::new(store, directory))
}

async fn export(cluster: &Cluster, lake: &Lake, output: &mut Output, args: &ExportArgs) -> Result<Exit, Failure> {
    let mut options = Options {
        name: args.name.clone(),
        rebuild: args.rebuild,
    };
    // The first export is not retried, so a wrong address or missing permission fails immediately.
    let mut is_first = true;
    loop {
        let progress = |summary: &Summary| {
            let (exported, log_size) = (summary.entries, summary.head);
            if exported < log_size {
                print_stderr(format!("Exported {exported} of {log_size} entries ..."));
            }
        };
        match portcullis_lake::export(&RemoteLog(cluster), lake, &options, progress).await {
            Ok(summary) if is_first || summary.entries > summary.from => print_summary(output, args, &summary)?,
            Ok(_) => {}
            Err(error) if is_first || !is_transient(&error) => return Err(export_failure(error, &args.to)),
            Err(error) => print_stderr(format!("{}. Retrying ...", export_failure(error, &args.to).what)),
        }
        if !args.follow {
            return Ok(Exit::Ok);
        }
        (is_first, options.rebuild) = (false, false);
        sleep(args.every).await;
    }
}

fn is_transient(error: &ExportError<Failure>) -> bool {
    match error {
        ExportError::Log(failure) => failure.exit != Exit::Denied,
        ExportError::Lake(error) => matches!(error, LakeError::Store { .. } | LakeError::Busy),
    }
}

fn export_failure(error: ExportError<Failure>, location: &Path) -> Failure {
    let error = match error {
        ExportError::Log(failure) => return failure,
        ExportError::Lake(error) => error,
    };
    let (exit, hint) = match error {
        LakeError::Store { .. } => (
            Exit::Error,
            "check the store and its permissions, then run the export again",
        ),
        LakeError::Busy => (Exit::Precondition, "wait for it to end, or stop it"),
        LakeError::File { .. } => (Exit::Precondition, "export this port again with --rebuild"),
        LakeError::Diverged { .. } => (
            Exit::Precondition,
            "check --endpoint; if this cluster is the port's real one, replace the rows with --rebuild",
        ),
        LakeError::Entry { .. } => (Exit::Error, "run the export again, or through another node"),
    };
    Failure::new(exit, format!("{}: {error}", location.display())).with_hint(hint)
}

fn print_summary(output: &mut Output, args: &ExportArgs, summary: &Summary) -> Result<(), Failure> {
    if let Some(cluster) = &summary.superseded {
        print_stderr(format!("The port's earlier files are now in _superseded/{cluster}."));
    }
    let (to, new_entries) = (args.to.display(), summary.entries - summary.from);
    let json = || {
        json!({
            "to": to.to_string(), "port": summary.port, "entries": summary.entries, "new_entries": new_entries,
            "files_written": summary.files, "superseded": summary.superseded,
        })
    };
    let text = |_| {
        let Summary {
            entries, files, port, ..
        } = summary;
        format!("{to} has {entries} log entries of port {port}: {new_entries} new, {files} files written.")
    };
    match args.follow {
        true => output.print_stream_item(json, text),
        false => output.print_document(json, text),
    }
}

/// The cluster's decision log, read through the API.
struct RemoteLog<'a>(&'a Cluster);

impl Log for RemoteLog<'_> {
    type Error = Failure;

    async fn head(&self) -> Result<(String, u64), Failure> {
        let consistency = v1::Consistency::Quorum.into();
        let head = self.0.call(&v1::GetHeadRequest { consistency }).await?;
        Ok((head.cluster_id, head.size))
    }

    async fn leaves(&self, from: u64, max: u64) -> Result<Vec<Bytes>, Failure> {
        let max = max.try_into().unwrap_or(u32::MAX);
        let started = Instant::now();
        loop {
            // After a failover, this node may not yet have applied the head that the previous node reported.
            let leaves = self.0.call(&v1::GetEntriesRequest { from, max }).await?.leaves;
            if !leaves.is_empty() || from >= self.head().await?.1 || started.elapsed() > self.0.timeout() {
                return Ok(leaves);
            }
            sleep(LAG_RETRY_DELAY).await;
        }
    }
}
