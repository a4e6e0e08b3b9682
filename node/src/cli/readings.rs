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
use portcullis_wire::kept::decode_kept;
use prost::Message as _;
use serde_json::json;
use tokio::time::{Instant, sleep};
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::files;
use super::json::to_json;
use crate::client::Cluster;
use crate::failure::{CallKind, Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// A node's replica check counts as up to date if it trails the log by at most this many entries. Nodes run the check
/// twice a second.
const LAG: u64 = 2_048;
/// Maximum time that a command waits for missing replicas to be created.
const SETTLES_WITHIN: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// The form in which a node returns readings that are derived from an original scanner file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Readings,
    /// Only the stored recipe for deriving the readings. Used by backups, which also contain the original file.
    Stored,
}

/// Summary of the readings saved for one device and pass.
struct Saved {
    device: String,
    pass: u32,
    digest: Digest,
    readings: usize,
    bytes: usize,
    file: String,
}

/// Saves an inspection's readings in the directory `to`. Each device and pass gets a `.readings` file with the exact
/// bytes whose SHA-256 is in the decision log, and a `.jsonl` file with the same data as JSON Lines.
pub(super) async fn save(cluster: &Cluster, output: &mut Output, target: Target, to: &Path) -> Result<Exit, Failure> {
    let request = v1::GetInspectionRequest {
        target: Some(target),
        ..Default::default()
    };
    let inspection = cluster.ask(&request).await?.inspection.unwrap_or_default();
    let measured = inspection
        .evidence
        .iter()
        .filter_map(|one| Some((one, one.readings.as_ref()?)));
    let measured: Vec<_> = measured.collect();
    if measured.is_empty() {
        let what = format!("insp-{} has no readings yet", inspection.number);
        return Err(Failure::new(Exit::NotFound, what));
    }
    std::fs::create_dir_all(to).map_err(|error| files::failure(to, format!("cannot create the directory: {error}")))?;
    let (mut saved, mut missing) = (Vec::new(), Vec::new());
    let mut names = BTreeSet::new();
    for (at, &(evidence, range)) in measured.iter().enumerate() {
        let Ok(digest) = <[u8; 32]>::try_from(&evidence.digest[..]).map(Digest) else {
            continue;
        };
        // Prefer a request by source, which is logged under the inspection. A source identifies only a device's last
        // evidence in a pass, so earlier evidence is requested by digest.
        let mut later = measured[at + 1..].iter();
        let target = match later.any(|(one, other)| one.pass == evidence.pass && other.device == range.device) {
            true => by_digest(digest),
            false => ReadingTarget::Source(v1::ReadingSource {
                inspection: inspection.number,
                device: range.device.clone(),
                pass: evidence.pass,
            }),
        };
        let readings = match get(cluster, &target).await {
            Ok(readings) => readings,
            Err(status) if status.code() == Code::NotFound => {
                missing.push(range.device.clone());
                continue;
            }
            Err(status) => return Err(Failure::of_status(&status, CallKind::Read)),
        };
        let kept = decode_kept(&readings);
        if Digest::of(&kept) != digest {
            let what = format!(
                "the readings that a node returned for {} do not match the decision log",
                range.device
            );
            return Err(Failure::new(Exit::VerificationFailed, what));
        }
        let name = free_name(evidence.pass, &range.device, &mut names);
        let lines: Result<Vec<String>, _> = readings.iter().map(line).collect();
        let lines = lines.map_err(|error| Failure::new(Exit::Error, format!("{}: {error}", range.device)))?;
        files::write(&to.join(format!("{name}.readings")), &kept)?;
        files::write(&to.join(format!("{name}.jsonl")), lines.concat())?;
        saved.push(Saved {
            device: range.device.clone(),
            pass: evidence.pass,
            digest,
            readings: readings.len(),
            bytes: kept.len(),
            file: name,
        });
    }
    show(output, inspection.number, &saved, &missing)?;
    match missing.as_slice() {
        [] => Ok(Exit::Ok),
        missing => {
            let what = format!("no node has the readings of {} any more", missing.join(", "));
            Err(Failure::new(Exit::NotFound, what))
        }
    }
}

fn show(output: &mut Output, inspection: u64, saved: &[Saved], missing: &[String]) -> Result<(), Failure> {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("DEVICE"),
        Column::main("PASS").number(),
        Column::main("READINGS").number(),
        Column::main("BYTES").number(),
        Column::main("FILES"),
    ];
    output.document(
        || {
            let saved = saved.iter().map(|one| {
                json!({
                    "device": one.device, "pass": one.pass, "sha256": one.digest.to_string(), "readings": one.readings,
                    "bytes": one.bytes, "files": [format!("{}.readings", one.file), format!("{}.jsonl", one.file)],
                })
            });
            json!({ "inspection": inspection, "saved": saved.collect::<Vec<_>>(), "missing": missing })
        },
        |layout| {
            let rows = saved.iter().map(|one| {
                vec![
                    one.device.clone(),
                    one.pass.to_string(),
                    one.readings.to_string(),
                    one.bytes.to_string(),
                    format!("{}.readings, .jsonl", one.file),
                ]
            });
            layout.table(&COLUMNS, rows.collect())
        },
    )
}

/// Formats a reading as one line of JSON.
fn line(reading: &v1::SignedReading) -> Result<String, prost::DecodeError> {
    let mut json = to_json("ReadingBody", &v1::ReadingBody::decode(&reading.body[..])?);
    json["signature"] = json!(hex::encode(&reading.signature));
    Ok(format!("{json}\n"))
}

/// Returns a safe, unique file stem. Device names are arbitrary (even `../x`), and two names may collide after
/// sanitising.
fn free_name(pass: u32, device: &str, taken: &mut BTreeSet<String>) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
    let name = format!("pass-{pass}-{}", device.chars().map(plain).collect::<String>());
    let numbered = (2..).map(|number| format!("{name}-{number}"));
    let free = std::iter::once(name.clone())
        .chain(numbered)
        .find(|name| !taken.contains(name));
    let free = free.unwrap_or(name);
    taken.insert(free.clone());
    free
}

fn by_digest(digest: Digest) -> ReadingTarget {
    ReadingTarget::Digest(digest.0.to_vec().into())
}

/// Fetches readings, trying each node in turn.
pub(super) async fn get(cluster: &Cluster, target: &ReadingTarget) -> Result<Vec<v1::SignedReading>, Status> {
    get_in_form(cluster, target, Form::Readings).await
}

async fn get_in_form(cluster: &Cluster, target: &ReadingTarget, form: Form) -> Result<Vec<v1::SignedReading>, Status> {
    let mut last = Status::unavailable("no node was queried");
    for number in 0..cluster.size() {
        let activity = Activity::default();
        let asked = async {
            let (channel, _) = cluster.connect(number).await?;
            let request = v1::GetReadingRequest {
                target: Some(target.clone()),
                here: false,
            };
            let mut request = identity::request(request);
            if form == Form::Stored {
                request
                    .metadata_mut()
                    .insert(AS_STORED_HEADER, MetadataValue::from_static("1"));
            }
            let mut answers = ReadingServiceClient::new(PacedChannel::new(channel))
                .get_reading(activity.track(request))
                .await?
                .into_inner();
            let (mut readings, mut count) = (Vec::new(), 0);
            while let Some(answer) = answers.message().await? {
                count = answer.count as usize;
                readings.extend(answer.readings);
            }
            match readings.len() == count {
                true => Ok(readings),
                false => Err(Status::unavailable("the node returned incomplete readings")),
            }
        };
        match activity.timeout(cluster.timeout(), asked).await {
            Ok(Ok(readings)) => return Ok(readings),
            // Keep a `NotFound` error, which is more informative than a later node being down.
            _ if last.code() == Code::NotFound => {}
            Ok(Err(status)) => last = status,
            Err(_) => last = Status::deadline_exceeded("timed out"),
        }
    }
    Err(last)
}

/// Fetches the readings with this digest as a single blob. Returns `None` if no reachable node has them.
pub(super) async fn from_elsewhere(cluster: &Cluster, digest: Digest, form: Form) -> anyhow::Result<Option<Bytes>> {
    match get_in_form(cluster, &by_digest(digest), form).await {
        Ok(readings) => {
            let kept = Bytes::from(decode_kept(&readings));
            anyhow::ensure!(blob_key(&kept) == digest, "a node returned different data");
            Ok(Some(kept))
        }
        Err(status) if status.code() == Code::NotFound || is_away(&status) => Ok(None),
        Err(status) => Err(anyhow::anyhow!("{}", status.message())),
    }
}

/// Returns whether only unreachable nodes could have the reading. A node is stopped while it is backed up, so a lost
/// reading can also produce this error.
fn is_away(status: &Status) -> bool {
    let info = status.get_details_error_info();
    info.is_some_and(|info| info.reason == "READING_AWAY")
}

/// Fetches the replica counts of the readings. Returns `None` if the node's version does not track them.
pub(super) async fn count_copies(cluster: &Cluster) -> Result<Option<v1::GetReadingCopiesResponse>, Failure> {
    cluster.ask_if_supported(&v1::GetReadingCopiesRequest {}).await
}

/// Like `count_copies`, but returns `None` on any error.
pub(super) async fn copies(cluster: &Cluster) -> Option<v1::GetReadingCopiesResponse> {
    count_copies(cluster).await.ok().flatten()
}

/// Polls the replication status after a membership change, until all nodes have checked their replicas and none is
/// missing. Returns the latest status on timeout.
pub(super) async fn copies_after_a_change(cluster: &Cluster) -> Option<v1::GetReadingCopiesResponse> {
    let end = Instant::now() + SETTLES_WITHIN.min(cluster.timeout());
    loop {
        let copies = copies(cluster).await?;
        if (is_checked(&copies) && copies.missing == 0) || Instant::now() >= end {
            return Some(copies);
        }
        sleep(LOOK_EVERY).await;
    }
}

pub(super) fn is_checked(copies: &v1::GetReadingCopiesResponse) -> bool {
    let near = |node: &v1::NodeCopies| node.answered && node.checked + LAG >= copies.log_size;
    copies.nodes.iter().all(near)
}

/// Summarises the replication status in one line.
pub(super) fn in_words(copies: &v1::GetReadingCopiesResponse) -> String {
    let mut said = Vec::new();
    if copies.lost > 0 {
        said.push(format!("{} LOST, with no replica left", copies.lost));
    }
    if copies.missing > 0 {
        said.push(format!("{} copies still to be made", copies.missing));
    }
    if !is_checked(copies) {
        said.push("nodes are still checking for missing copies, or do not respond".to_owned());
    }
    match (copies.nodes.len(), said.is_empty()) {
        (0, _) => String::new(),
        (1, true) => format!("{} with one copy, as there is one node", copies.alone),
        (_, true) if copies.copies > 2 => format!("each on {} nodes", copies.copies),
        (_, true) => "each on two nodes".to_owned(),
        _ => said.join("; "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_cannot_choose_where_its_files_go_or_take_those_of_another() {
        let mut taken = BTreeSet::new();
        let mut name = |device| free_name(1, device, &mut taken);
        assert_eq!(name("lane-1-radiation"), "pass-1-lane-1-radiation");
        assert_eq!(name("../../etc/x"), "pass-1-______etc_x");
        assert_eq!(name("../..:etc/x"), "pass-1-______etc_x-2");
    }

    #[test]
    fn the_line_of_the_status_says_what_an_operator_has_to_know() {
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
        let both = || vec![node(1, 9_000), node(2, 8_990)];
        assert_eq!(in_words(&copies(vec![], 0, 0)), "");
        assert_eq!(in_words(&copies(both(), 0, 0)), "each on two nodes");
        assert_eq!(
            in_words(&copies(vec![node(1, 9_000)], 0, 0)),
            "12 with one copy, as there is one node"
        );
        assert_eq!(
            in_words(&copies(both(), 31, 2)),
            "2 LOST, with no replica left; 31 copies still to be made"
        );
        let behind = copies(vec![node(1, 9_000), node(2, 100)], 0, 0);
        assert_eq!(
            in_words(&behind),
            "nodes are still checking for missing copies, or do not respond"
        );
    }
}
