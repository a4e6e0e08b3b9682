//! `portcullis log`: subcommand definitions, and the handlers for `head` and `entry`.

use std::path::PathBuf;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo};
use portcullis_domain::merkle::leaf_hash;
use portcullis_proto::v1;
use portcullis_wire::audience::Audience;
use portcullis_wire::event::encode_event_for;
use serde_json::{Value, json};

use super::json::to_json;
use super::proof::{ProofArgs, VerifyArgs};
use super::request::RequestOptions;
use super::trust::TrustArgs;
use super::{checkpoint, proof, tiles};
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

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: LogCommand) -> Result<Exit, Failure> {
    match command {
        LogCommand::Head => head(cluster, output).await,
        LogCommand::Entry { entry: number } => entry(cluster, output, number).await,
        LogCommand::Key { follow, chain } => checkpoint::key(cluster, output, &follow, chain).await,
        LogCommand::Checkpoint { trust, since } => checkpoint::print(cluster, output, &trust, &since).await,
        LogCommand::Proof(args) => proof::print(cluster, output, &args).await,
        LogCommand::Consistency { since, to } => checkpoint::consistency(cluster, output, &since, to.as_deref()).await,
        LogCommand::Verify(args) => proof::verify(output, &args),
        LogCommand::Tiles { to } => tiles::write(cluster, output, &to).await,
        LogCommand::RotateKey { reason, lost, options } => {
            checkpoint::rotate(cluster, output, reason, lost, &options).await
        }
    }
}

async fn head(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let head = get_head(cluster).await?;
    output.document(
        || to_json("GetHeadResponse", &head),
        |layout| {
            let point = head.read_point.unwrap_or_default();
            layout.facts(&[
                ("cluster", head.cluster_id.clone()),
                ("entries", head.size.to_string()),
                ("root", hex::encode(&head.root)),
                (
                    "answered by",
                    format!("node-{}, at command {}", point.node, point.command_number),
                ),
            ])
        },
    )?;
    Ok(Exit::Ok)
}

/// Fetches the log head from any reachable node, with local consistency.
pub(super) async fn get_head(cluster: &Cluster) -> Result<v1::GetHeadResponse, Failure> {
    let request = v1::GetHeadRequest {
        consistency: v1::Consistency::Local.into(),
    };
    cluster.ask(&request).await
}

async fn entry(cluster: &Cluster, output: &mut Output, entry: u64) -> Result<Exit, Failure> {
    let answer = cluster.ask(&v1::GetEntryRequest { entry }).await?;
    if answer.event.as_ref().is_some_and(v1::Event::redacted) {
        let what = format!("entry {entry} is confidential: verifying it needs a customs role, such as auditor");
        let next = format!("see its public part: portcullis events tail --from {entry} --max 1");
        return Err(Failure::new(Exit::Denied, what).next(next));
    }
    let checked = CheckedEntry::of(&answer, entry);
    output.document(|| checked.json(&answer), |layout| checked.text(&answer, layout))?;
    if checked.troubles.is_empty() {
        return Ok(Exit::Ok);
    }
    Err(Failure::new(Exit::VerificationFailed, checked.troubles.join("; "))
        .field(format!("log entry {entry}"))
        .next("compare with other nodes: --endpoint HOST:PORT"))
}

/// Width of the leaf's hex dump, chosen to fit in 60 columns.
const BYTES_IN_LINE: usize = 28;

/// The result of verifying a log entry locally.
struct CheckedEntry {
    hash: Digest,
    leaf: Option<Leaf>,
    troubles: Vec<String>,
}

impl CheckedEntry {
    fn of(answer: &v1::GetEntryResponse, entry: u64) -> Self {
        let hash = leaf_hash(&answer.leaf);
        let mut troubles = Vec::new();
        if answer.entry != entry {
            troubles.push(format!("the node sent entry {} instead", answer.entry));
        }
        if answer.leaf_hash.as_ref() != hash.0 {
            troubles.push(format!(
                "the hash is {hash}, but the node claims {}",
                hex::encode(&answer.leaf_hash)
            ));
        }
        let leaf = match from_bytes::<Leaf>(&answer.leaf) {
            Ok(leaf) => {
                troubles.extend(answer.event.as_ref().and_then(|event| differs(&leaf, event)));
                Some(leaf)
            }
            Err(error) => {
                troubles.push(format!("the leaf cannot be decoded: {error}"));
                None
            }
        };
        Self { hash, leaf, troubles }
    }

    /// Returns the event decoded locally from the leaf. Falls back to the node's version if the leaf cannot be decoded.
    fn event(&self, answer: &v1::GetEntryResponse) -> Value {
        let decoded = self
            .leaf
            .as_ref()
            .map(|leaf| encode_event_for(Audience::Customs, EntryNo(answer.entry), leaf));
        decoded
            .or_else(|| answer.event.clone())
            .map(|event| to_json("Event", &event))
            .unwrap_or_default()
    }

    fn json(&self, answer: &v1::GetEntryResponse) -> Value {
        let mut json = to_json("GetEntryResponse", answer);
        json["event"] = self.event(answer);
        json["computed_leaf_hash"] = json!(self.hash.to_string());
        json["verified"] = json!(self.troubles.is_empty());
        json["troubles"] = json!(self.troubles);
        json
    }

    fn text(&self, answer: &v1::GetEntryResponse, layout: Layout) -> String {
        let verdict = match self.troubles.is_empty() {
            true => "verified: computed here from the bytes below",
            false => "NOT VERIFIED",
        };
        let of_leaf = |show: fn(&Leaf) -> String| self.leaf.as_ref().map(show).unwrap_or_default();
        let facts = layout.facts(&[
            ("entry", answer.entry.to_string()),
            ("hash", format!("{} {verdict}", self.hash)),
            ("problems", self.troubles.join("; ")),
            ("event", of_leaf(|leaf| leaf.event.kind().to_owned())),
            ("time", of_leaf(|leaf| time::exact(leaf.at.0))),
            ("by", of_leaf(|leaf| leaf.actor.to_string())),
            ("command", of_leaf(|leaf| leaf.number.to_string())),
        ]);
        let event = self.event(answer);
        let bytes: Vec<String> = answer.leaf.chunks(BYTES_IN_LINE).map(hex::encode).collect();
        let details = layout.section("Details", |_| format!("{event:#}"));
        let leaf = layout.section(&format!("Leaf ({} bytes)", answer.leaf.len()), |_| bytes.join("\n"));
        format!("{facts}\n{details}{leaf}")
    }
}

/// Describes the first field in which the node's `event` differs from the decoded `leaf`.
fn differs(leaf: &Leaf, event: &v1::Event) -> Option<String> {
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
        .find(|(_, leaf, said)| leaf != said)
        .map(|(what, leaf, said)| format!("the leaf's {what} is {leaf}, but the node claims {said}"))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::{Actor, Event};
    use portcullis_domain::id::{CommandNo, LaneId, Timestamp};

    use super::*;

    fn answer() -> v1::GetEntryResponse {
        let leaf = Leaf {
            number: CommandNo(9),
            at: Timestamp(1_772_366_400_000),
            actor: Actor::Cluster,
            event: Event::LaneOpened { lane: LaneId(3) },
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
    fn an_honest_entry_is_verified_and_shown() {
        let answer = answer();
        let check = CheckedEntry::of(&answer, 4);
        assert_eq!(check.troubles, Vec::<String>::new());
        assert_eq!(check.json(&answer)["verified"], json!(true));
        let text = check.text(&answer, Layout::unbounded());
        assert!(text.contains(" verified: computed here"), "{text}");
        assert!(
            text.contains("event    lane_opened") && text.contains("2026-03-01T12:00:00.000Z"),
            "{text}"
        );
    }

    #[test]
    fn a_changed_leaf_hash_event_or_position_is_found() {
        let troubles = |spoil: fn(&mut v1::GetEntryResponse)| {
            let mut answer = answer();
            spoil(&mut answer);
            CheckedEntry::of(&answer, 4).troubles
        };
        assert!(troubles(|answer| answer.leaf_hash = vec![0; 32].into())[0].contains("the node claims"));
        assert!(troubles(|answer| answer.leaf = answer.leaf.slice(1..))[0].contains("the hash is"));
        assert!(troubles(|answer| answer.entry = 5)[0].contains("entry 5"));
        let lie = troubles(|answer| answer.event.as_mut().unwrap().lane = Some(4));
        assert_eq!(lie, ["the leaf's lane is Some(3), but the node claims Some(4)"]);
    }
}
