//! Keeps the node's register of certificates in step with the stored installation and the membership.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use portcullis_consensus::Consensus;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::version::Version;
use portcullis_identity::Identity;
use portcullis_identity::authority::replicas::Lists;
use portcullis_identity::register::{Membership, Register};
use serde::Deserialize;

use crate::personal::PersonalData;

/// A new certificate must work by the time that its holder has started.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The parts of the stored installation that a node reads. `portcullis setup` defines the format.
#[derive(Deserialize)]
struct Envelope {
    public: String,
}

#[derive(Deserialize)]
struct Public {
    lists: StoredLists,
}

#[derive(Deserialize)]
struct StoredLists {
    issued: BTreeSet<String>,
    revoked: BTreeSet<String>,
}

/// Returns the CA's certificate and its lists.
fn parse(content: &[u8]) -> Option<(Vec<u8>, Lists)> {
    let envelope: Envelope = serde_json::from_slice(content).ok()?;
    let (public, files): (Public, BTreeMap<String, String>) = serde_json::from_str(&envelope.public).ok()?;
    let lists = Lists {
        issued: public.lists.issued,
        revoked: public.lists.revoked,
        crl: String::new(),
    };
    Some((STANDARD.decode(files.get("pki/authority.pem")?).ok()?, lists))
}

/// `present` has this node and the members of its Raft group, which may not have enrolled yet.
fn membership(ledger: &Ledger, present: BTreeSet<u64>) -> Membership {
    let mut known = present;
    known.extend(ledger.roster().map(|(node, _)| node.0));
    let removed = ledger.roster().filter(|(_, enrolment)| enrolment.removed);
    let mut departed = BTreeSet::from_iter(removed.map(|(node, _)| node.0));
    // A restore clears the roster, but the former cluster's ids stay used.
    departed.extend(
        ledger
            .nodes()
            .map(|(node, _)| node.0)
            .filter(|node| !known.contains(node)),
    );
    Membership {
        // Members of earlier releases do not record their keys.
        is_closed: !departed.is_empty() && ledger.version() >= Version::V8.number(),
        known,
        departed,
    }
}

/// `own_list` is this machine's copy of the issued certificates. It has those that the cluster has yet to hear of.
#[allow(clippy::disallowed_methods, reason = "a simulated node has no certificates")]
pub(super) async fn follow(
    identity: Identity,
    own_list: Option<PathBuf>,
    node: NodeId,
    consensus: Consensus,
    personal: PersonalData,
) {
    let mut stored: Option<(Digest, Vec<u8>, Lists)> = None;
    let mut applied: Option<(Digest, Membership, Option<SystemTime>)> = None;
    loop {
        let record = consensus.with_ledger(Ledger::installation_record);
        if let Some(id) = record.filter(|id| stored.as_ref().is_none_or(|(known, ..)| known != id))
            && let Ok(found) = personal.get(id).await
            && let Some((authority, lists)) = found.found().and_then(|content| parse(&content))
        {
            stored = Some((id, authority, lists));
        }
        if let Some((id, authority, lists)) = &stored {
            let present = consensus.members().into_keys().chain([node.0]).collect();
            let membership = consensus.with_ledger(|ledger| membership(ledger, present));
            let modified = own_list.as_ref().and_then(|file| file.metadata().ok()?.modified().ok());
            let inputs = Some((*id, membership.clone(), modified));
            if applied != inputs {
                let own = own_list.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
                let mut lists = lists.clone();
                lists.issued.extend(own.unwrap_or_default().lines().map(str::to_owned));
                identity.set_register(Register::new(authority, lists, membership));
                applied = inputs;
            }
        }
        let is_behind = record.is_some() && record != stored.as_ref().map(|(id, ..)| *id);
        tokio::time::sleep(POLL_INTERVAL * if is_behind { 10 } else { 1 }).await;
    }
}
