//! Imports the personal records that a node lacks. The node replicates them to the others.

use std::collections::BTreeSet;
use std::path::Path;

use bytes::Bytes;
use portcullis_client::{Activity, PacedChannel, identity, within};
use portcullis_domain::id::Digest;
use portcullis_proto::v1;
use portcullis_proto::v1::privacy_service_client::PrivacyServiceClient;
use portcullis_server::backup::PersonalRecords;
use portcullis_server::backup::store::{Store, Stored};
use tonic::{Code, Status};

use super::{Imported, PART_BYTES};
use crate::cli::backup::{failed, store_url};
use crate::client::Cluster;
use crate::failure::{CallKind, Failure};
use crate::output::remark;
use crate::personal_copies;

/// A batch is sent once it reaches this size or `BATCH_CHUNKS` chunks.
const CALL_BYTES: usize = 4 << 20;
const CALL_PARTS: usize = 1024;

pub(super) enum Source {
    Directory(Box<PersonalRecords>),
    /// A backup store and its backups, newest first.
    Store(Store, Vec<Stored>),
}

impl Source {
    /// Returns `None` for a directory without a personal data store.
    pub(super) async fn open(from: &Path) -> anyhow::Result<Option<Self>> {
        let Some(url) = store_url(from) else {
            let records = PersonalRecords::open(from, &std::env::temp_dir())?;
            return Ok(records.map(|records| Self::Directory(Box::new(records))));
        };
        let store = Store::open(url)?;
        let backups = store.personal_sources().await?;
        Ok(Some(Self::Store(store, backups)))
    }
}

/// The node to import into, and the records that it is missing.
struct Target<'a> {
    cluster: &'a Cluster,
    node: PrivacyServiceClient<PacedChannel>,
    missing: BTreeSet<Digest>,
    imported: u64,
}

pub(super) async fn import(cluster: &Cluster, source: Option<Source>) -> Result<Imported, Failure> {
    let Some(mut target) = Target::find(cluster).await? else {
        return Ok(Imported {
            imported: 0,
            still_lost: 0,
            complete: true,
        });
    };
    match source {
        Some(Source::Directory(mut records)) => target.fill_from(&mut records).await?,
        Some(Source::Store(store, backups)) => {
            for backup in backups {
                if target.missing.is_empty() {
                    break;
                }
                match store.personal_records(&backup, &std::env::temp_dir()).await {
                    Ok(mut records) => target.fill_from(&mut records).await?,
                    Err(error) => remark(format!("Skipping backup {}: {}", backup.id, failed(&error).what)),
                }
            }
        }
        None => {}
    }
    // Records missing from the target may exist on another node, so take the minimum over all nodes.
    let copies = personal_copies::of(cluster).await?.unwrap_or_default();
    let answered = copies
        .nodes
        .iter()
        .filter(|node| node.answered && node.checked >= copies.log_size);
    let nowhere = answered.map(|node| node.missing + copies.lost).min();
    Ok(Imported {
        imported: target.imported,
        still_lost: nowhere.unwrap_or(u64::MAX).min(target.missing.len() as u64),
        complete: nowhere.is_some() || copies.nodes.is_empty(),
    })
}

impl<'a> Target<'a> {
    /// Connects to the first node that can list its missing records. Returns `None` if the nodes are older than 0.4.0.
    async fn find(cluster: &'a Cluster) -> Result<Option<Self>, Failure> {
        let mut last = Status::unavailable("no node was queried");
        for number in 0..cluster.size() {
            match Self::of_node(cluster, number).await {
                Ok(target) => return Ok(Some(target)),
                Err(status) => last = status,
            }
        }
        if last.code() == Code::Unimplemented {
            remark("The nodes are older than 0.4.0, and cannot import personal data.");
            return Ok(None);
        }
        Err(Failure::of_status(&last, CallKind::Read))
    }

    async fn of_node(cluster: &'a Cluster, number: usize) -> Result<Self, Status> {
        let mut node = PrivacyServiceClient::new(PacedChannel::new(cluster.connect(number).await?.0));
        let (mut missing, mut after) = (BTreeSet::new(), 0);
        loop {
            let request = within(v1::ListMissingPersonalDataRequest { after }, cluster.timeout());
            let page = node.list_missing_personal_data(request).await?.into_inner();
            if page.commitments.is_empty() {
                return Ok(Self {
                    cluster,
                    node,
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

    async fn fill_from(&mut self, records: &mut PersonalRecords) -> Result<(), Failure> {
        let (mut parts, mut size, mut unreadable) = (Vec::new(), 0, Vec::new());
        for id in self.missing.clone() {
            // Continue after an error, so that a damaged page does not block the remaining records.
            let Ok(Some((kind, bytes))) = records.get(id).map_err(|error| unreadable.push(failed(&error).what)) else {
                continue;
            };
            let bytes = Bytes::from(bytes);
            parts.extend(bytes.chunks(PART_BYTES).map(|data| v1::ImportPersonalDataRequest {
                commitment: Bytes::copy_from_slice(&id.0),
                kind: kind.into(),
                size: bytes.len() as u32,
                data: bytes.slice_ref(data),
            }));
            self.missing.remove(&id);
            size += bytes.len();
            if size >= CALL_BYTES || parts.len() >= CALL_PARTS {
                self.send(std::mem::take(&mut parts)).await?;
                size = 0;
            }
        }
        if let Some(first) = unreadable.first() {
            remark(format!("{} records could not be read: {first}", unreadable.len()));
        }
        self.send(parts).await
    }

    async fn send(&mut self, parts: Vec<v1::ImportPersonalDataRequest>) -> Result<(), Failure> {
        let activity = Activity::default();
        let request = activity.track(identity::request(futures::stream::iter(parts)));
        let call = activity.timeout(self.cluster.timeout(), self.node.import_personal_data(request));
        let response = call.await.map_err(Status::from).flatten();
        let response = response.map_err(|status| {
            let next = format!(
                "{} personal records were imported; run the command again for the rest",
                self.imported
            );
            Failure::of_status(&status, CallKind::Read).next(next)
        })?;
        self.imported += response.into_inner().imported;
        Ok(())
    }
}
