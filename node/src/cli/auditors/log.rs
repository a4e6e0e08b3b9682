//! `portcullis log`: subcommand definitions, and the handlers for `head` and `entry`.

use std::path::PathBuf;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo};
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::sealed_reason;
use portcullis_proto::v1;
use portcullis_wire::audience::Audience;
use portcullis_wire::event::encode_event_for;
use serde_json::{Value, json};

use super::proof::{ProofArgs, VerifyArgs};
use super::trust::TrustArgs;
use super::{checkpoint, proof, tiles};
use crate::cli::common::request::RequestOptions;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::Output;
use crate::time;

/// `portcullis log`.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum LogCommand {
    /// Show the size of the log and its Merkle root.
    Head,
    /// Show an entry, and verify its hash on this machine.
    Entry {
        /// Position in the log, counted from 0.
        entry: u64,
    },
    /// Print the public key that verifies checkpoints.
    Key {
        /// Print the key only if it is this trusted key or an endorsed successor; otherwise exit with code 12.
        #[arg(long, value_name = "KEY|FILE")]
        follow: Vec<String>,
        /// Print the endorsements of all replaced keys instead, for `log verify --key-chain`.
        #[arg(long, conflicts_with = "follow")]
        chain: bool,
    },
    /// Print a signed checkpoint, and check it against earlier ones.
    ///
    /// The configured witnesses cosign it. If a check fails, nothing is printed and the exit code is 12.
    #[command(after_help = "\
Example:
  portcullis log key > port.vkey
  portcullis log checkpoint --key port.vkey > monday.checkpoint
  portcullis log checkpoint --key port.vkey --since monday.checkpoint > tuesday.checkpoint")]
    Checkpoint {
        /// The signatures that the checkpoint must have.
        #[command(flatten)]
        trust: TrustArgs,
        /// An earlier checkpoint that the log must extend. Repeatable.
        #[arg(long, value_name = "FILE")]
        since: Vec<PathBuf>,
    },
    /// Print the inclusion proof of a log entry.
    #[command(after_help = "\
Example:
  portcullis log proof 2360 --receipt > entry-2360.tlog-proof
  portcullis log verify entry-2360.tlog-proof --key port.vkey")]
    Proof(ProofArgs),
    /// Print the proof that the log extends an earlier checkpoint.
    Consistency {
        /// The earlier checkpoint.
        #[arg(long, value_name = "FILE")]
        since: PathBuf,
        /// The later checkpoint; a new one by default.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// Verify a proof, receipt or checkpoint offline.
    ///
    /// The exit code is 12 if a check fails. Without --key or --root the result is not trusted: anybody can make a file that passes.
    Verify(VerifyArgs),
    /// Write the log as static tiles (c2sp.org/tlog-tiles), or bring them up to date.
    Tiles {
        /// Directory for the tiles.
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
    },
    /// Replace the key that signs checkpoints.
    RotateKey {
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Proceed even if the old key cannot endorse the new one, because no node has its secret.
        #[arg(long)]
        lost: bool,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: LogCommand) -> Result<Exit, Failure> {
    match command {
        LogCommand::Head => head(cluster, output).await,
        LogCommand::Entry { entry: number } => entry(cluster, output, number).await,
        LogCommand::Key { follow, chain } => checkpoint::print_key(cluster, output, &follow, chain).await,
        LogCommand::Checkpoint { trust, since } => checkpoint::print(cluster, output, &trust, &since).await,
        LogCommand::Proof(args) => proof::print(cluster, output, &args).await,
        LogCommand::Consistency { since, to } => {
            checkpoint::print_consistency_proof(cluster, output, &since, to.as_deref()).await
        }
        LogCommand::Verify(args) => proof::verify(output, &args),
        LogCommand::Tiles { to } => tiles::write(cluster, output, &to).await,
        LogCommand::RotateKey { reason, lost, options } => {
            checkpoint::rotate_key(cluster, output, reason, lost, &options).await
        }
    }
}

async fn head(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let head = get_head(cluster).await?;
    output.print_document(
        || to_json("GetHeadResponse", &head),
        |layout| {
            let read_point = head.read_point.unwrap_or_default();
            layout.key_values(&[
                ("cluster", head.cluster_id.clone()),
                ("entries", head.size.to_string()),
                ("root", hex::encode(&head.root)),
                (
                    "answered by",
                    format!("node-{}, at command {}", read_point.node, read_point.command_number),
                ),
            ])
        },
    )?;
    Ok(Exit::Ok)
}

/// Fetches the log head from any reachable node, with local consistency.
pub(crate) async fn get_head(cluster: &Cluster) -> Result<v1::GetHeadResponse, Failure> {
    let request = v1::GetHeadRequest {
        consistency: v1::Consistency::Local.into(),
    };
    cluster.call(&request).await
}

async fn entry(cluster: &Cluster, output: &mut Output, entry: u64) -> Result<Exit, Failure> {
    let response = cluster.call(&v1::GetEntryRequest { entry }).await?;
    if response.event.as_ref().is_some_and(v1::Event::redacted) {
        let message = format!("entry {entry} is confidential: verifying it needs a customs role, such as auditor");
        let hint = format!("see its public part: portcullis events tail --from {entry} --max 1");
        return Err(Failure::new(Exit::Denied, message).with_hint(hint));
    }
    let checked = CheckedEntry::verify(&response, entry);
    output.print_document(|| checked.json(&response), |layout| checked.text(&response, layout))?;
    if checked.problems.is_empty() {
        return Ok(Exit::Ok);
    }
    Err(Failure::new(Exit::VerificationFailed, checked.problems.join("; "))
        .with_field(format!("log entry {entry}"))
        .with_hint("compare with other nodes: --endpoint HOST:PORT"))
}

/// Width of the leaf's hex dump, chosen to fit in 60 columns.
const HEX_BYTES_PER_LINE: usize = 28;

/// The result of verifying a log entry locally.
struct CheckedEntry {
    hash: Digest,
    leaf: Option<Leaf>,
    problems: Vec<String>,
}

impl CheckedEntry {
    fn verify(response: &v1::GetEntryResponse, entry: u64) -> Self {
        let hash = leaf_hash(&response.leaf);
        let mut problems = Vec::new();
        if response.entry != entry {
            problems.push(format!("the node sent entry {} instead", response.entry));
        }
        if response.leaf_hash.as_ref() != hash.0 {
            problems.push(format!(
                "the hash is {hash}, but the node claims {}",
                hex::encode(&response.leaf_hash)
            ));
        }
        let leaf = match from_bytes::<Leaf>(&response.leaf) {
            Ok(leaf) => {
                problems.extend(response.event.as_ref().and_then(|event| first_mismatch(&leaf, event)));
                Some(leaf)
            }
            Err(error) => {
                problems.push(format!("the leaf cannot be decoded: {error}"));
                None
            }
        };
        Self { hash, leaf, problems }
    }

    /// Returns the event decoded locally from the Merkle leaf. If the leaf cannot be decoded, returns the event as the
    /// node reported it. The texts of sealed reasons also come from the node.
    fn event(&self, response: &v1::GetEntryResponse) -> Value {
        let decoded = self
            .leaf
            .as_ref()
            .map(|leaf| encode_event_for(Audience::Customs, EntryNo(response.entry), leaf));
        let reported = response
            .event
            .as_ref()
            .map(|event| to_json("Event", event))
            .unwrap_or_default();
        let Some(decoded) = decoded else { return reported };
        let mut event = to_json("Event", &decoded);
        copy_reasons(&mut event, &reported);
        event
    }

    fn json(&self, response: &v1::GetEntryResponse) -> Value {
        let mut json = to_json("GetEntryResponse", response);
        json["event"] = self.event(response);
        json["computed_leaf_hash"] = json!(self.hash.to_string());
        json["verified"] = json!(self.problems.is_empty());
        json["troubles"] = json!(self.problems);
        json
    }

    fn text(&self, response: &v1::GetEntryResponse, layout: Layout) -> String {
        let verdict = match self.problems.is_empty() {
            true => "verified: computed here from the bytes below",
            false => "NOT VERIFIED",
        };
        let leaf_field = |show: fn(&Leaf) -> String| self.leaf.as_ref().map(show).unwrap_or_default();
        let facts = layout.key_values(&[
            ("entry", response.entry.to_string()),
            ("hash", format!("{} {verdict}", self.hash)),
            ("problems", self.problems.join("; ")),
            ("event", leaf_field(|leaf| leaf.event.kind().to_owned())),
            ("time", leaf_field(|leaf| time::format_rfc3339(leaf.at.0))),
            ("by", leaf_field(|leaf| leaf.actor.to_string())),
            ("command", leaf_field(|leaf| leaf.number.to_string())),
        ]);
        let event = self.event(response);
        let bytes: Vec<String> = response.leaf.chunks(HEX_BYTES_PER_LINE).map(hex::encode).collect();
        let details = layout.section("Details", |_| format!("{event:#}"));
        let leaf = layout.section(&format!("Leaf ({} bytes)", response.leaf.len()), |_| bytes.join("\n"));
        format!("{facts}\n{details}{leaf}")
    }
}

/// Replaces each text of `decoded` that refers to a sealed reason with the same field of `reported`.
fn copy_reasons(decoded: &mut Value, reported: &Value) {
    match (decoded, reported) {
        (Value::String(text), Value::String(revealed)) if text.contains(sealed_reason::PREFIX) => {
            text.clone_from(revealed)
        }
        (Value::Object(fields), _) => {
            (fields.iter_mut()).for_each(|(name, field)| copy_reasons(field, &reported[name]))
        }
        _ => {}
    }
}

/// Describes the first field in which the node's `event` differs from the decoded `leaf`.
fn first_mismatch(leaf: &Leaf, event: &v1::Event) -> Option<String> {
    let subjects = leaf.event.subjects();
    let inspections: Vec<u64> = subjects.inspections.iter().map(|inspection| inspection.0).collect();
    let lane = subjects.lane.map(|lane| lane.0);
    let pairs = [
        ("command", leaf.number.0.to_string(), event.command_number.to_string()),
        ("time", leaf.at.0.to_string(), event.at_ms.to_string()),
        ("kind", leaf.event.kind().to_owned(), event.kind.clone()),
        (
            "inspections",
            format!("{inspections:?}"),
            format!("{:?}", event.inspections),
        ),
        ("lane", format!("{lane:?}"), format!("{:?}", event.lane)),
    ];
    pairs
        .into_iter()
        .find(|(_, leaf, claimed)| leaf != claimed)
        .map(|(field, leaf, claimed)| format!("the leaf's {field} is {leaf}, but the node claims {claimed}"))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::{Actor, Event};
    use portcullis_domain::id::{CommandNo, LaneId, Timestamp};

    use super::*;

    fn sample_response() -> v1::GetEntryResponse {
        let leaf = Leaf {
            number: CommandNo(9),
            at: Timestamp(1_772_366_400_000),
            actor: Actor::Cluster,
            event: Event::LaneOpened { lane: LaneId(3) },
            salt: None,
        };
        let bytes = leaf.bytes();
        v1::GetEntryResponse {
            entry: 4,
            leaf_hash: leaf_hash(&bytes).0.to_vec().into(),
            leaf: bytes.into(),
            event: Some(v1::Event {
                entry: 4,
                command_number: 9,
                at_ms: 1_772_366_400_000,
                kind: "lane_opened".to_owned(),
                lane: Some(3),
                detail_json: "{}".to_owned(),
                ..Default::default()
            }),
        }
    }

    #[test]
    fn valid_entry_is_verified_and_rendered() {
        let response = sample_response();
        let check = CheckedEntry::verify(&response, 4);
        assert_eq!(check.problems, Vec::<String>::new());
        assert_eq!(check.json(&response)["verified"], json!(true));
        let text = check.text(&response, Layout::unbounded());
        assert!(text.contains(" verified: computed here"), "{text}");
        assert!(
            text.contains("event    lane_opened") && text.contains("2026-03-01T12:00:00.000Z"),
            "{text}"
        );
    }

    #[test]
    fn tampered_leaf_hash_event_or_position_is_detected() {
        let problems_after = |tamper: fn(&mut v1::GetEntryResponse)| {
            let mut response = sample_response();
            tamper(&mut response);
            CheckedEntry::verify(&response, 4).problems
        };
        assert!(problems_after(|response| response.leaf_hash = vec![0; 32].into())[0].contains("the node claims"));
        assert!(problems_after(|response| response.leaf = response.leaf.slice(1..))[0].contains("the hash is"));
        assert!(problems_after(|response| response.entry = 5)[0].contains("entry 5"));
        let mismatch = problems_after(|response| response.event.as_mut().unwrap().lane = Some(4));
        assert_eq!(mismatch, ["the leaf's lane is Some(3), but the node claims Some(4)"]);
    }
}
