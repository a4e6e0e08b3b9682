//! Downloads an audit pack from a cluster. A pack is a directory of log entries, proofs and files that can be verified
//! offline. Entries and proofs are requested relative to one fixed checkpoint, so any node can serve any request.

use std::collections::BTreeSet;

use bytes::Bytes;
use portcullis_audit::{ConfigurationSelector, FORMAT, Pack, PackManifest, Report, Scope, Writer, belongs_to_case};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_tlog::{Checkpoint, ConsistencyProof, Receipt, SignedCheckpoint};
use tokio::time::{Instant, sleep};

use super::files::{AttachmentFetcher, RETRY_DELAY};
use super::{AuditExportArgs, file_failure, summary};
use crate::cli::auditors::trust;
use crate::cli::common::time_bound::resolve;
use crate::cli::officers::{inspection, search};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

const MAX_ENTRIES_PER_REQUEST: u64 = 16_384;

struct Exporter<'a> {
    cluster: &'a Cluster,
    args: &'a AuditExportArgs,
    signed_checkpoint: &'a SignedCheckpoint,
    manifest: &'a PackManifest,
}

/// Writes the pack atomically, and returns the result of verifying it without a trusted key.
pub(super) async fn write_pack(cluster: &Cluster, args: &AuditExportArgs) -> Result<Report, Failure> {
    let [since, until] = resolve(cluster, [args.since, args.until]).await?;
    search::check_range("--since", since, until)?;
    let saved_checkpoints = super::read_checkpoints(&args.checkpoint)?;
    let target = args.case.as_deref().map(|text| inspection::parse_target(text, false));
    let target = target.transpose()?;
    let mut writer = Writer::create(&args.to).map_err(file_failure)?;
    let inspection = match target {
        None => None,
        Some(Target::Inspection(number)) => Some(number),
        target => {
            let request = v1::GetInspectionRequest {
                target,
                consistency: v1::Consistency::Quorum.into(),
                ..Default::default()
            };
            Some(cluster.call(&request).await?.inspection.unwrap_or_default().number)
        }
    };
    let export_start = cluster.call(&v1::BeginAuditExportRequest { inspection }).await?;
    let (signed, keys) = trust::fetch_checkpoint(cluster, args.cosigned).await?;
    let size = signed.checkpoint().size;
    let mut signatures = signed.note().signatures.iter();
    if args.cosigned && signatures.all(|item| item.name == signed.checkpoint().origin) {
        let failure = Failure::new(Exit::Precondition, "no witness has cosigned; nothing was written");
        return Err(failure
            .with_field("--cosigned")
            .with_hint("check that witnesses are configured and respond, or leave the option out"));
    }
    let mut manifest = PackManifest {
        format: FORMAT.to_owned(),
        scope: Scope::Period {
            first_entry: 0,
            entries: size,
        },
        readings: !args.no_readings,
        personal_data: !args.no_personal_data,
    };
    let exporter = Exporter {
        cluster,
        args,
        signed_checkpoint: &signed,
        manifest: &manifest,
    };
    let scope = match inspection {
        Some(number) => Box::pin(exporter.write_case(&mut writer, InspectionNo(number), export_start.entries)).await?,
        None => Box::pin(exporter.write_period(&mut writer, since, until)).await?,
    };
    let mut earlier_sizes: BTreeSet<u64> = saved_checkpoints.iter().map(|item| item.size).collect();
    if let Scope::Period { entries, .. } = scope {
        earlier_sizes.insert(entries);
    }
    for old_size in earlier_sizes.into_iter().filter(|old_size| *old_size < size) {
        let proof = ConsistencyProof {
            old: old_size,
            proof: trust::fetch_consistency(cluster, old_size, size).await?,
            checkpoint: signed.clone(),
        };
        writer.add_consistency_proof(&proof).map_err(file_failure)?;
    }
    manifest.scope = scope;
    writer.seal(&manifest, &signed, &keys).map_err(file_failure)?;
    let (report, summary) = verify_pack(Pack::open(writer.path()).map_err(file_failure)?, saved_checkpoints).await?;
    writer.publish(&summary).map_err(file_failure)?;
    Ok(report)
}

/// Verifies the pack and renders its HTML summary. Runs on a separate thread, so that Ctrl-C can still interrupt the
/// command.
async fn verify_pack(pack: Pack, saved_checkpoints: Vec<Checkpoint>) -> Result<(Report, String), Failure> {
    let (sender, result) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let (report, case) = portcullis_audit::verify(&pack, None, &saved_checkpoints);
        let summary = summary::render_html(&pack, &report, case.as_ref());
        drop(sender.send((report, summary)));
    });
    let crashed = |_| Failure::new(Exit::Error, "the verification of the pack crashed; nothing was written");
    result.await.map_err(crashed)
}

impl Exporter<'_> {
    /// Writes the log from entry 0 to the end of the period, because a decision depends on all earlier entries. Files
    /// are included only for entries within the period and for entries that contain a policy.
    async fn write_period(
        &self,
        writer: &mut Writer,
        since: Option<u64>,
        until: Option<u64>,
    ) -> Result<Scope, Failure> {
        let size = self.signed_checkpoint.checkpoint().size;
        let mut files = AttachmentFetcher::new(self.cluster, self.manifest, None);
        let (mut next_entry, mut first_entry, mut end) = (0, None, None);
        while next_entry < end.unwrap_or(size) {
            let page = self.fetch_entries(next_entry, end.unwrap_or(size) - next_entry).await?;
            let mut batch = Vec::with_capacity(page.len());
            for bytes in &page {
                let leaf = decode_leaf(next_entry, bytes)?;
                if let Some(until) = until.filter(|until| end.is_none() && leaf.at.0 >= *until) {
                    end = Some(self.end_of_period(next_entry, until).await?);
                }
                if end == Some(next_entry) {
                    break;
                }
                if since.is_none_or(|since| leaf.at.0 >= since) {
                    first_entry.get_or_insert(next_entry);
                }
                if first_entry.is_some() || leaf.event.policy().is_some() {
                    files.enqueue(next_entry, &leaf.event);
                }
                batch.push(&bytes[..]);
                next_entry += 1;
            }
            writer.append(&batch).map_err(file_failure)?;
            files.fetch_pending(writer).await?;
        }
        let first_entry = first_entry.ok_or_else(|| {
            Failure::new(Exit::NotFound, "the log has no entry in this period")
                .with_hint("check --since and --until against the port's clock: portcullis cluster status")
        })?;
        Ok(Scope::Period {
            first_entry,
            entries: next_entry,
        })
    }

    /// Returns the index just past the last entry dated before `until`, searching from `next_entry`. Scans the rest of
    /// the log, because log time can go backwards after a clock correction.
    async fn end_of_period(&self, mut next_entry: u64, until: u64) -> Result<u64, Failure> {
        let (size, mut end) = (self.signed_checkpoint.checkpoint().size, next_entry);
        while next_entry < size {
            for bytes in self.fetch_entries(next_entry, size - next_entry).await? {
                if decode_leaf(next_entry, &bytes)?.at.0 < until {
                    end = next_entry + 1;
                }
                next_entry += 1;
            }
        }
        Ok(end)
    }

    /// Fetches a non-empty page of entries. Retries until the timeout, because the responding node may lag after a
    /// failover.
    async fn fetch_entries(&self, from: u64, max_count: u64) -> Result<Vec<Bytes>, Failure> {
        let max = u32::try_from(max_count.min(MAX_ENTRIES_PER_REQUEST)).unwrap_or(1);
        let deadline = Instant::now() + self.cluster.timeout();
        loop {
            let page = self.cluster.call(&v1::GetEntriesRequest { from, max }).await;
            match page.map(|page| page.leaves) {
                Ok(leaves) if !leaves.is_empty() => return Ok(leaves),
                Err(failure) if !is_node_lagging(&failure) => return Err(failure),
                _ if Instant::now() < deadline => sleep(RETRY_DELAY).await,
                _ => return Err(lagging_node_failure(from)),
            }
        }
    }

    async fn write_case(
        &self,
        writer: &mut Writer,
        inspection: InspectionNo,
        entries: Vec<u64>,
    ) -> Result<Scope, Failure> {
        let mut case_history = Vec::new();
        for entry in entries {
            let (leaf, bytes, receipt) = self.fetch_with_proof(entry).await?;
            if belongs_to_case(&leaf.event, inspection) {
                writer.add_case_entry(&bytes, &receipt).map_err(file_failure)?;
                case_history.push((entry, leaf));
            }
        }
        let announced = case_history
            .first()
            .and_then(|(entry, leaf)| Some((*entry, leaf.event.subjects().equipment?)));
        let (announcement_entry, equipment) = announced
            .ok_or_else(|| Failure::new(Exit::NotFound, format!("the log has no announcement of {inspection}")))?;
        let until_entry = ConfigurationSelector::last_relevant_entry(&case_history).unwrap_or(announcement_entry);
        let mut configuration = ConfigurationSelector::new(
            equipment.clone(),
            announcement_entry,
            case_history.iter().map(|(_, leaf)| leaf),
        );
        let mut from_entry = 0;
        while from_entry < until_entry {
            let request = v1::ListConfigurationEntriesRequest {
                from_entry,
                until_entry,
            };
            let page = self.cluster.call(&request).await?;
            for item in &page.entries {
                configuration.consider_entry(item.entry, &decode_leaf(item.entry, &item.leaf)?);
            }
            from_entry = page.next_entry.max(from_entry + 1);
        }
        let container_filter = (!self.args.shared_documents).then_some(equipment);
        let mut files = AttachmentFetcher::new(self.cluster, self.manifest, container_filter);
        let mut entries = configuration.into_selected_entries();
        for &entry in &entries {
            let (leaf, bytes, receipt) = self.fetch_with_proof(entry).await?;
            writer.add_case_entry(&bytes, &receipt).map_err(file_failure)?;
            files.enqueue(entry, &leaf.event);
        }
        for (entry, leaf) in &case_history {
            files.enqueue(*entry, &leaf.event);
            entries.insert(*entry);
        }
        files.fetch_pending(writer).await?;
        Ok(Scope::Case {
            inspection: inspection.0,
            entries: entries.into_iter().collect(),
        })
    }

    async fn fetch_with_proof(&self, entry: u64) -> Result<(Leaf, Bytes, Receipt), Failure> {
        let size = Some(self.signed_checkpoint.checkpoint().size);
        let deadline = Instant::now() + self.cluster.timeout();
        let proof = loop {
            match self.cluster.call(&v1::GetProofRequest { entry, size }).await {
                Err(failure) if is_node_lagging(&failure) && Instant::now() < deadline => sleep(RETRY_DELAY).await,
                Err(failure) if is_node_lagging(&failure) => return Err(lagging_node_failure(entry)),
                proof => break proof?,
            }
        };
        let hashes = proof.path.iter().filter_map(|step| step.hash[..].try_into().ok());
        let receipt = Receipt {
            extra: None,
            index: entry,
            proof: hashes.map(Digest).collect(),
            checkpoint: self.signed_checkpoint.clone(),
        };
        Ok((decode_leaf(entry, &proof.leaf)?, proof.leaf, receipt))
    }
}

fn is_node_lagging(failure: &Failure) -> bool {
    failure.reason.as_deref() == Some("ENTRY_BEYOND_HEAD")
}

fn lagging_node_failure(entry: u64) -> Failure {
    let message = format!("the node that responds is behind, and cannot serve entry {entry}; nothing was written");
    Failure::new(Exit::Unreachable, message).with_hint("retry, or name another node with --endpoint")
}

fn decode_leaf(entry: u64, bytes: &[u8]) -> Result<Leaf, Failure> {
    from_bytes(bytes).map_err(|error| {
        Failure::new(Exit::Error, format!("entry {entry} cannot be read: {error}"))
            .with_hint("use a portcullis binary at least as new as the cluster's")
    })
}
