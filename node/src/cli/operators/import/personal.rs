//! Imports the personal records that one node lacks. That node then replicates them to the other nodes.

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;
use portcullis_client::{Activity, PacedChannel, identity, request_with_timeout};
use portcullis_domain::id::Digest;
use portcullis_identity::backup_key::BackupKeys;
use portcullis_proto::v1;
use portcullis_proto::v1::privacy_service_client::PrivacyServiceClient;
use portcullis_server::backup::PersonalRecords;
use portcullis_server::backup::store::{BackupRecord, Store};
use tonic::Status;

use super::{CHUNK_BYTES, ImportSummary};
use crate::cli::operators::backup::{store_url, to_failure};
use crate::client::Cluster;
use crate::failure::{CallKind, Failure};
use crate::output::print_stderr;
use crate::personal_data_replication;

/// A batch is sent once it has this many bytes.
const BATCH_BYTES: usize = 4 << 20;
/// A batch is also sent once it has this many chunks.
const BATCH_CHUNKS: usize = 1024;

pub(super) enum Source {
    Directory(Box<PersonalRecords>),
    /// A backup store and its backups, newest first.
    Store(Store, Vec<BackupRecord>),
}

impl Source {
    /// Returns `None` for a directory without a personal data store.
    pub(super) async fn open(from: &Path, key: Option<BackupKeys>) -> anyhow::Result<Option<Self>> {
        let Some(url) = store_url(from) else {
            let records = PersonalRecords::open(from, &std::env::temp_dir())?;
            return Ok(records.map(|records| Self::Directory(Box::new(records))));
        };
        let store = Store::open(url)?.with_key(key);
        let backups = store.personal_record_sources().await?;
        Ok(Some(Self::Store(store, backups)))
    }
}

/// The node to import into, and the records that it is missing.
struct TargetNode<'a> {
    cluster: &'a Cluster,
    client: PrivacyServiceClient<PacedChannel>,
    missing: BTreeSet<Digest>,
    imported: u64,
}

pub(super) async fn import(cluster: &Cluster, source: Option<Source>) -> Result<ImportSummary, Failure> {
    let mut target = TargetNode::find(cluster).await?;
    match source {
        Some(Source::Directory(mut records)) => target.import_from(&mut records).await?,
        Some(Source::Store(store, backups)) => {
            for backup in backups {
                if target.missing.is_empty() {
                    break;
                }
                match store.personal_records(&backup, &std::env::temp_dir()).await {
                    Ok(mut records) => target.import_from(&mut records).await?,
                    Err(error) => print_stderr(format!("Skipping backup {}: {}", backup.id, to_failure(&error).what)),
                }
            }
        }
        None => {}
    }
    // Records missing from the target may exist on another node, so take the minimum over all nodes.
    let copies = personal_data_replication::fetch(cluster).await?;
    let checked_nodes = copies
        .nodes
        .iter()
        .filter(|node| node.answered && node.checked >= copies.log_size);
    let min_missing = checked_nodes.map(|node| node.missing + copies.lost).min();
    Ok(ImportSummary {
        imported: target.imported,
        still_lost: min_missing.unwrap_or(u64::MAX).min(target.missing.len() as u64),
        complete: min_missing.is_some() || copies.nodes.is_empty(),
    })
}

impl<'a> TargetNode<'a> {
    /// Connects to the first node that can list its missing records.
    async fn find(cluster: &'a Cluster) -> Result<Self, Failure> {
        let mut last_error = Status::unavailable("no node was queried");
        for index in 0..cluster.endpoint_count() {
            match Self::connect(cluster, index).await {
                Ok(target) => return Ok(target),
                Err(status) => last_error = status,
            }
        }
        Err(Failure::from_status(&last_error, CallKind::Read))
    }

    async fn connect(cluster: &'a Cluster, index: usize) -> Result<Self, Status> {
        let mut client = PrivacyServiceClient::new(PacedChannel::new(cluster.connect(index).await?.0));
        let (mut missing, mut after) = (BTreeSet::new(), 0);
        loop {
            let request = request_with_timeout(v1::ListMissingPersonalDataRequest { after }, cluster.timeout());
            let page = client.list_missing_personal_data(request).await?.into_inner();
            // Each record is identified by its commitment, the hash of its stored bytes.
            if page.commitments.is_empty() {
                return Ok(Self {
                    cluster,
                    client,
                    missing,
                    imported: 0,
                });
            }
            after = page.next;
            missing.extend(
                page.commitments
                    .iter()
                    .filter_map(|id| id[..].try_into().ok().map(Digest)),
            );
        }
    }

    async fn import_from(&mut self, records: &mut PersonalRecords) -> Result<(), Failure> {
        let (mut chunks, mut size, mut unreadable) = (Vec::new(), 0, Vec::new());
        for id in self.missing.clone() {
            // Continue after an error, so that one damaged page of the source store does not block the remaining
            // records.
            let Ok(Some((kind, bytes))) = records
                .get(id)
                .map_err(|error| unreadable.push(to_failure(&error).what))
            else {
                continue;
            };
            let bytes = Bytes::from(bytes);
            chunks.extend(bytes.chunks(CHUNK_BYTES).map(|data| v1::ImportPersonalDataRequest {
                commitment: Bytes::copy_from_slice(&id.0),
                kind: kind.into(),
                size: bytes.len() as u32,
                data: bytes.slice_ref(data),
            }));
            self.missing.remove(&id);
            size += bytes.len();
            if size >= BATCH_BYTES || chunks.len() >= BATCH_CHUNKS {
                self.send(std::mem::take(&mut chunks)).await?;
                size = 0;
            }
        }
        if let Some(first) = unreadable.first() {
            print_stderr(format!("{} records could not be read: {first}", unreadable.len()));
        }
        self.send(chunks).await
    }

    async fn send(&mut self, chunks: Vec<v1::ImportPersonalDataRequest>) -> Result<(), Failure> {
        let activity = Activity::default();
        let request = activity.track(identity::authenticated_request(futures::stream::iter(chunks)));
        let call = activity.timeout(self.cluster.timeout(), self.client.import_personal_data(request));
        let response = call.await.map_err(Status::from).flatten();
        let response = response.map_err(|status| {
            let hint = format!(
                "{} personal records were imported; run the command again for the rest",
                self.imported
            );
            Failure::from_status(&status, CallKind::Read).with_hint(hint)
        })?;
        self.imported += response.into_inner().imported;
        Ok(())
    }
}
