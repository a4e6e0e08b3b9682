//! `portcullis log proof` and `log verify`: that an entry is in the decision log, checked by whoever wants to.
//!
//! A proof is a text that a shell can check as well: `leaf` with the entry's bytes, then `L` or `R` with each hash beside the way up, then `root`.

use std::path::Path;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo};
use portcullis_domain::merkle::follow;
use portcullis_proto::v1;
use portcullis_wire::audience::Audience;
use portcullis_wire::event::encode_event_for;
use serde_json::json;

use super::files;
use super::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;
use crate::time;

pub(super) async fn print(cluster: &Cluster, output: &mut Output, entry: u64) -> Result<Exit, Failure> {
    let proof = cluster.ask(&v1::GetProofRequest { entry }).await?;
    let mut text = format!("leaf {}\n", hex::encode(&proof.leaf));
    for step in &proof.path {
        let side = if step.left { "L" } else { "R" };
        text += &format!("{side} {}\n", hex::encode(&step.hash));
    }
    text += &format!("root {}", hex::encode(&proof.root));
    output.verbatim(&text)?;
    Ok(Exit::Ok)
}

/// A proof as its file has it.
struct Proof {
    leaf: Vec<u8>,
    path: Vec<(bool, Digest)>,
    root: Digest,
}

impl Proof {
    fn read(text: &str) -> Result<Self, String> {
        let (mut leaf, mut root, mut path) = (None, None, Vec::new());
        let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
        for (number, line) in lines {
            let wrong = |why: &str| format!("line {}: {why}", number + 1);
            let (name, value) = line
                .trim()
                .split_once(' ')
                .ok_or_else(|| wrong("expected a word and a value"))?;
            let bytes = hex::decode(value.trim()).map_err(|_| wrong("the value is not hexadecimal"))?;
            let digest = <[u8; 32]>::try_from(&bytes[..])
                .map(Digest)
                .map_err(|_| wrong("a hash has 64 digits"));
            match name {
                "leaf" => leaf = Some(bytes),
                "L" | "R" => path.push((name == "L", digest?)),
                "root" => root = Some(digest?),
                _ => return Err(wrong("expected leaf, L, R or root")),
            }
        }
        match (leaf, root) {
            (Some(leaf), Some(root)) => Ok(Self { leaf, path, root }),
            _ => Err("the leaf or the root is missing; create the file again with `portcullis log proof`".to_owned()),
        }
    }
}

pub(super) fn verify(output: &mut Output, file: &Path, root: Option<&str>) -> Result<Exit, Failure> {
    let failure = |exit, why: String| Failure::new(exit, why).field(file.display().to_string());
    let proof = Proof::read(&files::read_text(file)?).map_err(|why| failure(Exit::Error, why))?;
    let led_to = follow(&proof.leaf, &proof.path);
    let wanted = root.map_or_else(|| proof.root.to_string(), |root| root.trim().to_lowercase());
    if led_to.to_string() != wanted {
        let why = format!("the proof does not match the root {wanted}; it yields {led_to}");
        return Err(failure(Exit::VerificationFailed, why).next("keep the file and notify the auditor"));
    }
    let leaf: Leaf = from_bytes(&proof.leaf).map_err(|error| failure(Exit::VerificationFailed, error.to_string()))?;
    // Its number is not in its bytes.
    let event = encode_event_for(Audience::Customs, EntryNo(0), &leaf);
    let mut said = to_json("Event", &event);
    if let Some(said) = said.as_object_mut() {
        said.remove("entry");
    }
    output.document(
        || json!({ "verified": true, "root": wanted, "event": said }),
        |_| {
            let who = event.actor.as_ref().map(|actor| actor.text.clone()).unwrap_or_default();
            let when = time::with_day(event.at_ms);
            format!(
                "In the log, unchanged: {} at {when} by {who}\n{}",
                event.kind, event.detail_json
            )
        },
    )?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_is_read_as_it_is_written_and_others_are_refused_by_line() {
        let hash = "ab".repeat(32);
        let proof = Proof::read(&format!("leaf 0102\r\nL {hash}\nR {hash}\n\nroot {hash}\n")).unwrap();
        assert_eq!(
            (proof.leaf.as_slice(), proof.path.len(), proof.path[0].0),
            (&[1, 2][..], 2, true)
        );
        let wrong = |text: &str| Proof::read(text).err().unwrap();
        assert!(wrong("leaf 01\nL 12").contains("line 2"));
        assert!(wrong("leaf zz").contains("not hexadecimal") && wrong("x 01").contains("expected leaf"));
        assert!(wrong("").contains("missing"));
    }
}
