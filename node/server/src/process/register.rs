//! Keeps the node's register of certificates in step with the stored installation and the membership.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use portcullis_consensus::Consensus;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_domain::version::Version;
use portcullis_identity::Identity;
use portcullis_identity::authority::ISSUED_FILE;
use portcullis_identity::authority::replicas::Lists;
use portcullis_identity::register::{Membership, Register};
use portcullis_ledger::Ledger;
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use super::startup::Startup;
use crate::personal::PersonalData;
use crate::tasks::{Tasks, supervise};

/// A new certificate must work by the time that its holder has started.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The other nodes may be waiting for this one, if it must fetch the installation from them.
const LOAD_TIMEOUT: Duration = Duration::from_secs(2);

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
    let restored_at = ledger.former_clusters().map(|(_, _, at)| at.0).max();
    Membership {
        // Members of earlier releases do not record their keys.
        is_closed: (restored_at.is_some() || !departed.is_empty()) && ledger.version() >= Version::V8.number(),
        known,
        departed,
        restored_at: restored_at.map(|ms| SystemTime::UNIX_EPOCH + Duration::from_millis(ms)),
    }
}

/// Starts following the register, and waits until it is loaded, so that a restart lets no forged certificate in.
pub(super) async fn start(startup: &Startup, personal: &PersonalData, tasks: &Tasks) {
    let (Some(identity), Some(tls)) = (&startup.identity, &startup.config.tls) else {
        return;
    };
    let follower = &Follower {
        identity: identity.clone(),
        own_list: tls.revoked.as_ref().map(|crl| crl.with_file_name(ISSUED_FILE)),
        node: startup.config.node.id,
        consensus: startup.consensus.clone(),
        stored: None,
        applied: None,
    };
    let (loaded, stop) = (&CancellationToken::new(), &startup.stop);
    supervise!(
        tasks,
        "certificate-register",
        stop,
        [follower, personal, loaded],
        async move {
            stop.run_until_cancelled(Box::pin(follower.run(personal, loaded))).await;
        }
    );
    let _ = tokio::time::timeout(LOAD_TIMEOUT, loaded.cancelled()).await;
}

#[derive(Clone)]
struct Follower {
    identity: Identity,
    /// This machine's copy of the issued certificates. It has those that the cluster has yet to hear of.
    own_list: Option<PathBuf>,
    node: NodeId,
    consensus: Consensus,
    /// The record that was read last, with its CA and lists.
    stored: Option<(Digest, Vec<u8>, Lists)>,
    /// The record, the membership and the time of `own_list` from which the register was built.
    applied: Option<(Option<Digest>, Membership, Option<SystemTime>)>,
}

impl Follower {
    async fn run(mut self, personal: PersonalData, loaded: CancellationToken) {
        loop {
            let mut pause = POLL_INTERVAL;
            if let Some(id) = self.consensus.with_ledger(Ledger::installation_record) {
                self.apply();
                if self.stored.as_ref().is_none_or(|(known, ..)| *known != id) {
                    let content = personal.get(id).await.ok().and_then(|found| found.found());
                    match content.and_then(|content| parse(&content)) {
                        Some((authority, lists)) => self.stored = Some((id, authority, lists)),
                        None => pause = LOAD_TIMEOUT,
                    }
                    self.apply();
                }
            }
            loaded.cancel();
            tokio::time::sleep(pause).await;
        }
    }

    /// Rebuilds the register if its inputs have changed. Until a record has been read, the machine's own list serves.
    #[allow(clippy::disallowed_methods, reason = "a simulated node has no certificates")]
    fn apply(&mut self) {
        let present = self.consensus.members().into_keys().chain([self.node.0]).collect();
        let membership = self.consensus.with_ledger(|ledger| membership(ledger, present));
        let modified = (self.own_list.as_ref()).and_then(|file| file.metadata().ok()?.modified().ok());
        let record = self.stored.as_ref().map(|(id, ..)| *id);
        let inputs = Some((record, membership.clone(), modified));
        if self.applied == inputs || (record.is_none() && modified.is_none()) {
            return;
        }
        let (authority, mut lists) = match &self.stored {
            Some((_, authority, lists)) => (authority.clone(), lists.clone()),
            None => (self.identity.ca_certificate(), Lists::default()),
        };
        let own = (self.own_list.as_ref()).and_then(|file| std::fs::read_to_string(file).ok());
        lists.issued.extend(own.unwrap_or_default().lines().map(str::to_owned));
        self.identity.set_register(Register::new(&authority, lists, membership));
        self.applied = inputs;
    }
}
