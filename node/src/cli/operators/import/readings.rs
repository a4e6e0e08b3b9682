//! Imports lost raw readings.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use portcullis_client::{Activity, PacedChannel, identity};
use portcullis_consensus::{DerivedReadings, StdDisk, StoredReadings};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_identity::backup_key::BackupKeys;
use portcullis_proto::v1;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_server::backup::store::{BackupRecord, Store};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

use super::{CHUNK_BYTES, ImportSummary};
use crate::cli::officers::readings;
use crate::cli::operators::backup::{store_url, to_failure};
use crate::client::Cluster;
use crate::failure::{CallKind, Failure};
use crate::output::print_stderr;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

enum Source {
    /// A directory without readings.
    Empty,
    Directory(StoredReadings),
    /// A backup store, with one backup per cluster and key.
    Store(Store, Vec<BackupRecord>),
}

impl Source {
    async fn open(from: &Path, key: Option<BackupKeys>) -> anyhow::Result<Self> {
        let Some(url) = store_url(from) else {
            if !from.join("blobs").is_dir() {
                return Ok(Self::Empty);
            }
            return Ok(Self::Directory(StoredReadings::open(Arc::new(StdDisk), from)?));
        };
        let store = Store::open(url)?.with_key(key);
        let mut backups = store.list_readable().await?;
        let skipped = store.list().await?.len().saturating_sub(backups.len());
        if skipped > 0 {
            print_stderr(format!(
                "{skipped} backups are skipped, because they need another --recovery-key."
            ));
        }
        anyhow::ensure!(!backups.is_empty(), "--from: {url} holds no backup");
        backups.dedup_by(|a, b| a.root() == b.root());
        Ok(Self::Store(store, backups))
    }

    async fn get(&self, inspection: InspectionNo, digest: Digest) -> anyhow::Result<Option<Bytes>> {
        let (store, backups) = match self {
            Self::Empty => return Ok(None),
            Self::Directory(readings) => return Ok(readings.get(digest)?),
            Self::Store(store, backups) => (store, backups),
        };
        for backup in backups.iter().rev() {
            if let Some(content) = store.download_reading(backup, inspection, digest).await? {
                return Ok(Some(content));
            }
        }
        Ok(None)
    }
}

pub(super) async fn import(cluster: &Cluster, from: &Path, key: Option<BackupKeys>) -> Result<ImportSummary, Failure> {
    let source = Source::open(from, key).await.map_err(|error| to_failure(&error))?;
    // After a node removal or a restore, the nodes need time to detect which readings are lost.
    let replication = readings::wait_for_replication(cluster).await;
    let (mut imported, mut still_lost, mut after) = (0_u64, 0_u64, Bytes::new());
    let interruption_failure = |status: &Status, imported: u64| {
        Failure::from_status(status, CallKind::Read)
            .with_hint(format!("{imported} were imported; run the command again for the rest"))
    };
    // Some readings are derived from an original scanner file. Import these last, because a node verifies them against
    // that file.
    let mut derived = Vec::new();
    loop {
        let page = cluster
            .call(&v1::ListLostReadingsRequest { after, describe: false })
            .await?
            .readings;
        let Some(last) = page.last() else { break };
        after = last.digest.clone();
        for lost in &page {
            let digest = Digest(lost.digest[..].try_into().unwrap_or_default());
            match source.get(InspectionNo(lost.inspection), digest).await {
                Ok(Some(content)) if DerivedReadings::decode(&content).is_some() => {
                    derived.push((lost.inspection, content))
                }
                Ok(Some(content)) => match send_or_skip(cluster, lost.inspection, &content).await {
                    Ok(true) => imported += 1,
                    Ok(false) => still_lost += 1,
                    Err(status) => return Err(interruption_failure(&status, imported)),
                },
                Ok(None) => still_lost += 1,
                Err(error) => {
                    print_stderr(format!(
                        "Skipping a reading of insp-{}: {}",
                        lost.inspection,
                        to_failure(&error).what
                    ));
                    still_lost += 1;
                }
            }
        }
    }
    for (inspection, derived_content) in derived {
        match send_or_skip(cluster, inspection, &derived_content).await {
            Ok(true) => imported += 1,
            Ok(false) => still_lost += 1,
            Err(status) => return Err(interruption_failure(&status, imported)),
        }
    }
    let deadline = Instant::now() + cluster.timeout();
    while readings::replication_status(cluster)
        .await
        .is_some_and(|replication| replication.lost > still_lost)
        && Instant::now() < deadline
    {
        sleep(POLL_INTERVAL).await;
    }
    let complete = replication
        .is_some_and(|replication| readings::is_replica_check_current(&replication) && replication.missing == 0);
    Ok(ImportSummary {
        imported,
        still_lost,
        complete,
    })
}

/// Sends a reading to each node in turn until one accepts it. Returns `false` if this particular reading is rejected.
/// Fails on errors that would also affect other readings.
async fn send_or_skip(cluster: &Cluster, inspection: u64, content: &Bytes) -> Result<bool, Status> {
    let mut rejection = None;
    let mut last_error = Status::unavailable("no node was queried");
    for index in 0..cluster.endpoint_count() {
        let part = |data: &[u8]| v1::ImportReadingRequest {
            inspection,
            data: content.slice_ref(data),
        };
        let parts = futures::stream::iter(content.chunks(CHUNK_BYTES).map(part).collect::<Vec<_>>());
        let result = async {
            let mut client = ReadingServiceClient::new(PacedChannel::new(cluster.connect(index).await?.0));
            let activity = Activity::default();
            let call = client.import_reading(activity.track(identity::authenticated_request(parts)));
            activity.timeout(cluster.timeout(), call).await?
        };
        let result: Result<_, Status> = result.await;
        match result {
            Ok(_) => return Ok(true),
            Err(status) if matches!(status.code(), Code::InvalidArgument | Code::NotFound | Code::Internal) => {
                rejection = Some(status)
            }
            Err(status) => last_error = status,
        }
    }
    print_stderr(format!(
        "Skipping a reading of insp-{inspection}: {}",
        rejection.ok_or(last_error)?.message()
    ));
    Ok(false)
}
