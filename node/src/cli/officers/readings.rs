//! `portcullis inspection readings`: saves raw device readings to files. Also reports the replication status of
//! readings for other commands.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use portcullis_client::{Activity, PacedChannel, identity};
use portcullis_consensus::blob_key;
use portcullis_domain::id::Digest;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_proto::v1::get_reading_request::Target as ReadingTarget;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_server::services::AS_STORED_HEADER;
use portcullis_wire::reading_blob::readings_to_blob;
use prost::Message as _;
use serde_json::json;
use tokio::time::{Instant, sleep};
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::cli::files;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{CallKind, Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// A node's replica check counts as up to date if it trails the log by at most this many entries. Nodes run the check
/// twice a second.
const MAX_LAG_ENTRIES: u64 = 2_048;
/// Maximum time that a command waits for missing replicas to be created.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The form in which a node returns readings that are derived from an original scanner file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadingForm {
    /// The readings themselves, derived from the original file.
    Derived,
    /// Only the stored recipe for deriving the readings. Used by backups, which also contain the original file.
    AsStored,
}

/// Summary of the readings saved for one device and pass.
struct SavedReadings {
    device: String,
    pass: u32,
    digest: Digest,
    reading_count: usize,
    bytes: usize,
    file_stem: String,
}

/// Saves an inspection's readings in the directory `to`. Each device and pass gets a `.readings` file with the exact
/// bytes whose SHA-256 is in the decision log, and a `.jsonl` file with the same data as JSON Lines.
pub(crate) async fn save(cluster: &Cluster, output: &mut Output, target: Target, to: &Path) -> Result<Exit, Failure> {
    let response = super::inspection::fetch_inspection(cluster, target, v1::InspectionView::Unspecified).await?;
    let inspection = response.inspection.unwrap_or_default();
    let evidence_with_readings = inspection
        .evidence
        .iter()
        .filter_map(|entry| Some((entry, entry.readings.as_ref()?)));
    let evidence_with_readings: Vec<_> = evidence_with_readings.collect();
    if evidence_with_readings.is_empty() {
        let message = format!("insp-{} has no readings yet", inspection.number);
        return Err(Failure::new(Exit::NotFound, message));
    }
    std::fs::create_dir_all(to).map_err(|error| files::failure(to, format!("cannot create the directory: {error}")))?;
    let (mut saved, mut missing) = (Vec::new(), Vec::new());
    let mut names = BTreeSet::new();
    for (index, &(evidence, range)) in evidence_with_readings.iter().enumerate() {
        let Ok(digest) = <[u8; 32]>::try_from(&evidence.digest[..]).map(Digest) else {
            continue;
        };
        // Prefer to request readings by source (inspection, device and pass), because that access is logged under the
        // inspection. If a device has several evidence entries in one pass, the source identifies only the last entry,
        // so earlier entries are requested by digest.
        let mut later_evidence = evidence_with_readings[index + 1..].iter();
        let target =
            match later_evidence.any(|(entry, other)| entry.pass == evidence.pass && other.device == range.device) {
                true => by_digest(digest),
                false => ReadingTarget::Source(v1::ReadingSource {
                    inspection: inspection.number,
                    device: range.device.clone(),
                    pass: evidence.pass,
                }),
            };
        let readings = match fetch(cluster, &target).await {
            Ok(readings) => readings,
            Err(status) if status.code() == Code::NotFound => {
                missing.push(range.device.clone());
                continue;
            }
            Err(status) => return Err(Failure::from_status(&status, CallKind::Read)),
        };
        let stored_bytes = readings_to_blob(&readings);
        if Digest::of(&stored_bytes) != digest {
            let message = format!(
                "the readings that a node returned for {} do not match the decision log",
                range.device
            );
            return Err(Failure::new(Exit::VerificationFailed, message));
        }
        let name = unique_file_stem(evidence.pass, &range.device, &mut names);
        let lines: Result<Vec<String>, _> = readings.iter().map(json_line).collect();
        let lines = lines.map_err(|error| Failure::new(Exit::Error, format!("{}: {error}", range.device)))?;
        files::write(&to.join(format!("{name}.readings")), &stored_bytes)?;
        files::write(&to.join(format!("{name}.jsonl")), lines.concat())?;
        saved.push(SavedReadings {
            device: range.device.clone(),
            pass: evidence.pass,
            digest,
            reading_count: readings.len(),
            bytes: stored_bytes.len(),
            file_stem: name,
        });
    }
    print_saved(output, inspection.number, &saved, &missing)?;
    match missing.as_slice() {
        [] => Ok(Exit::Ok),
        missing => {
            let message = format!("no node has the readings of {} any more", missing.join(", "));
            Err(Failure::new(Exit::NotFound, message))
        }
    }
}

fn print_saved(
    output: &mut Output,
    inspection: u64,
    saved: &[SavedReadings],
    missing: &[String],
) -> Result<(), Failure> {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("DEVICE"),
        Column::main("PASS").numeric(),
        Column::main("READINGS").numeric(),
        Column::main("BYTES").numeric(),
        Column::main("FILES"),
    ];
    output.print_document(
        || {
            let saved = saved.iter().map(|entry| {
                json!({
                    "device": entry.device, "pass": entry.pass, "sha256": entry.digest.to_string(), "readings": entry.reading_count,
                    "bytes": entry.bytes, "files": [format!("{}.readings", entry.file_stem), format!("{}.jsonl", entry.file_stem)],
                })
            });
            json!({ "inspection": inspection, "saved": saved.collect::<Vec<_>>(), "missing": missing })
        },
        |layout| {
            let rows = saved.iter().map(|entry| {
                vec![
                    entry.device.clone(),
                    entry.pass.to_string(),
                    entry.reading_count.to_string(),
                    entry.bytes.to_string(),
                    format!("{}.readings, .jsonl", entry.file_stem),
                ]
            });
            layout.table(&COLUMNS, rows.collect())
        },
    )
}

/// Formats a reading as one line of JSON.
fn json_line(reading: &v1::SignedReading) -> Result<String, prost::DecodeError> {
    let mut json = to_json("ReadingBody", &v1::ReadingBody::decode(&reading.body[..])?);
    json["signature"] = json!(hex::encode(&reading.signature));
    Ok(format!("{json}\n"))
}

/// Returns a safe, unique file stem. Device names are arbitrary (even `../x`), and two names may collide after
/// sanitising.
fn unique_file_stem(pass: u32, device: &str, taken: &mut BTreeSet<String>) -> String {
    let sanitize = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
    let name = format!("pass-{pass}-{}", device.chars().map(sanitize).collect::<String>());
    let numbered = (2..).map(|number| format!("{name}-{number}"));
    let unique = std::iter::once(name.clone())
        .chain(numbered)
        .find(|name| !taken.contains(name));
    let unique = unique.unwrap_or(name);
    taken.insert(unique.clone());
    unique
}

fn by_digest(digest: Digest) -> ReadingTarget {
    ReadingTarget::Digest(digest.0.to_vec().into())
}

/// Fetches readings, trying each node in turn.
pub(crate) async fn fetch(cluster: &Cluster, target: &ReadingTarget) -> Result<Vec<v1::SignedReading>, Status> {
    fetch_in_form(cluster, target, ReadingForm::Derived).await
}

async fn fetch_in_form(
    cluster: &Cluster,
    target: &ReadingTarget,
    form: ReadingForm,
) -> Result<Vec<v1::SignedReading>, Status> {
    let mut last_error = Status::unavailable("no node was queried");
    for node_index in 0..cluster.endpoint_count() {
        let activity = Activity::default();
        let download = async {
            let (channel, _) = cluster.connect(node_index).await?;
            let request = v1::GetReadingRequest {
                target: Some(target.clone()),
                // Do not restrict the request to the responding node's own disk.
                here: false,
            };
            let mut request = identity::authenticated_request(request);
            if form == ReadingForm::AsStored {
                request
                    .metadata_mut()
                    .insert(AS_STORED_HEADER, MetadataValue::from_static("1"));
            }
            let mut stream = ReadingServiceClient::new(PacedChannel::new(channel))
                .get_reading(activity.track(request))
                .await?
                .into_inner();
            let (mut readings, mut count) = (Vec::new(), 0);
            while let Some(response) = stream.message().await? {
                count = response.count as usize;
                readings.extend(response.readings);
            }
            match readings.len() == count {
                true => Ok(readings),
                false => Err(Status::unavailable("the node returned incomplete readings")),
            }
        };
        match activity.timeout(cluster.timeout(), download).await {
            Ok(Ok(readings)) => return Ok(readings),
            // Keep a `NotFound` error, which is more informative than a later node being down.
            _ if last_error.code() == Code::NotFound => {}
            Ok(Err(status)) => last_error = status,
            Err(_) => last_error = Status::deadline_exceeded("timed out"),
        }
    }
    Err(last_error)
}

/// Fetches the readings with this digest as a single blob. Returns `None` if no reachable node has them.
pub(crate) async fn fetch_blob(cluster: &Cluster, digest: Digest, form: ReadingForm) -> anyhow::Result<Option<Bytes>> {
    match fetch_in_form(cluster, &by_digest(digest), form).await {
        Ok(readings) => {
            let blob = Bytes::from(readings_to_blob(&readings));
            anyhow::ensure!(blob_key(&blob) == digest, "a node returned different data");
            Ok(Some(blob))
        }
        Err(status) if status.code() == Code::NotFound || is_replica_unreachable(&status) => Ok(None),
        Err(status) => Err(anyhow::anyhow!("{}", status.message())),
    }
}

/// Returns whether the error means that only unreachable nodes could have the reading. A lost reading can also produce
/// this error, because a node that is stopped for its backup counts as unreachable.
fn is_replica_unreachable(status: &Status) -> bool {
    let info = status.get_details_error_info();
    info.is_some_and(|info| info.reason == "READING_AWAY")
}

/// Fetches the replica counts of the readings.
pub(crate) async fn fetch_replica_counts(cluster: &Cluster) -> Result<v1::GetReadingCopiesResponse, Failure> {
    cluster.call(&v1::GetReadingCopiesRequest {}).await
}

/// Like `fetch_replica_counts`, but returns `None` on any error.
pub(crate) async fn replication_status(cluster: &Cluster) -> Option<v1::GetReadingCopiesResponse> {
    fetch_replica_counts(cluster).await.ok()
}

/// Polls the replication status after a membership change, until all nodes have checked their replicas and none is
/// missing. Returns the latest status on timeout.
pub(crate) async fn wait_for_replication(cluster: &Cluster) -> Option<v1::GetReadingCopiesResponse> {
    let deadline = Instant::now() + REPLICATION_TIMEOUT.min(cluster.timeout());
    loop {
        let status = replication_status(cluster).await?;
        if (is_replica_check_current(&status) && status.missing == 0) || Instant::now() >= deadline {
            return Some(status);
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(crate) fn is_replica_check_current(status: &v1::GetReadingCopiesResponse) -> bool {
    let is_current = |node: &v1::NodeCopies| node.answered && node.checked + MAX_LAG_ENTRIES >= status.log_size;
    status.nodes.iter().all(is_current)
}

/// Summarises the replication status in one line.
pub(crate) fn describe_replication(status: &v1::GetReadingCopiesResponse) -> String {
    let mut problems = Vec::new();
    if status.lost > 0 {
        problems.push(format!("{} LOST, with no replica left", status.lost));
    }
    if status.missing > 0 {
        problems.push(format!("{} copies still to be made", status.missing));
    }
    if !is_replica_check_current(status) {
        problems.push("nodes are still checking for missing copies, or do not respond".to_owned());
    }
    let single_copy_count = status.alone;
    match (status.nodes.len(), problems.is_empty()) {
        (0, _) => String::new(),
        (1, true) => format!("{single_copy_count} with one copy, as there is one node"),
        (_, true) if status.copies > 2 => format!("each on {} nodes", status.copies),
        (_, true) => "each on two nodes".to_owned(),
        _ => problems.join("; "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_stems_are_sanitized_and_unique() {
        let mut taken = BTreeSet::new();
        let mut name = |device| unique_file_stem(1, device, &mut taken);
        assert_eq!(name("lane-1-radiation"), "pass-1-lane-1-radiation");
        assert_eq!(name("../../etc/x"), "pass-1-______etc_x");
        assert_eq!(name("../..:etc/x"), "pass-1-______etc_x-2");
    }

    #[test]
    fn summary_reports_lost_missing_and_unchecked_replicas() {
        let node = |node, checked| v1::NodeCopies {
            node,
            answered: true,
            checked,
            missing: 0,
        };
        let copies = |nodes: Vec<v1::NodeCopies>, missing, lost| v1::GetReadingCopiesResponse {
            copies: 2,
            alone: if nodes.len() == 1 { 12 } else { 0 },
            nodes,
            missing,
            lost,
            log_size: 9_000,
        };
        let two_current_nodes = || vec![node(1, 9_000), node(2, 8_990)];
        assert_eq!(describe_replication(&copies(vec![], 0, 0)), "");
        assert_eq!(
            describe_replication(&copies(two_current_nodes(), 0, 0)),
            "each on two nodes"
        );
        assert_eq!(
            describe_replication(&copies(vec![node(1, 9_000)], 0, 0)),
            "12 with one copy, as there is one node"
        );
        assert_eq!(
            describe_replication(&copies(two_current_nodes(), 31, 2)),
            "2 LOST, with no replica left; 31 copies still to be made"
        );
        let behind = copies(vec![node(1, 9_000), node(2, 100)], 0, 0);
        assert_eq!(
            describe_replication(&behind),
            "nodes are still checking for missing copies, or do not respond"
        );
    }
}
