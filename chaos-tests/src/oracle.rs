//! A test oracle that reads the log through the public API and compares it with the responses that clients received.
//!
//! The oracle hashes every leaf itself, so a matching root from a node verifies all entries read so far.

use std::collections::BTreeMap;
use std::fmt;

use futures::StreamExt as _;
use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{Frontier, leaf_hash};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::actor::Actor;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use prost::Message as _;
use tonic::transport::Channel;

use crate::cluster::{CALL, call, deadline};
use crate::write::{SOURCE, Told, equipment};
use crate::write_journal::Account;

const AT_ONCE: usize = 32;

/// A load generator write, as recorded in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LoggedWrite {
    entry: u64,
    command_number: u64,
    inspection: u64,
    equipment: String,
}

/// An invariant violation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Violation {
    /// A write was acknowledged and is not in the log.
    Lost {
        /// The write's serial number.
        serial: u64,
    },
    /// The log entry or a retry's response differs from the acknowledged response.
    Changed {
        /// The write's serial number.
        serial: u64,
        /// The acknowledged result.
        told: String,
        /// The current result.
        found: String,
    },
    /// A write took effect twice.
    Twice {
        /// The write's serial number.
        serial: u64,
        /// The two log entries.
        entries: [u64; 2],
    },
    /// The log contains a write that was refused or never sent.
    Phantom {
        /// The write's serial number.
        serial: u64,
        /// The log entry.
        entry: u64,
    },
    /// Raw readings that the log references are missing or under-replicated.
    Readings {
        /// A description of the readings and their replicas.
        what: String,
    },
    /// An entry or the log root has changed, or does not match its hash.
    LogChanged {
        /// A description of the mismatch.
        what: String,
    },
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost { serial } => write!(f, "write {serial} was acknowledged and is lost"),
            Self::Changed { serial, told, found } => {
                write!(
                    f,
                    "write {serial} has changed: it was acknowledged as {told}, now it is {found}"
                )
            }
            Self::Twice {
                serial,
                entries: [a, b],
            } => write!(f, "write {serial} took effect twice, in entries {a} and {b}"),
            Self::Phantom { serial, entry } => {
                write!(f, "entry {entry} has write {serial}, which was refused or never sent")
            }
            Self::Readings { what } => write!(f, "{what}"),
            Self::LogChanged { what } => write!(f, "the log has changed: {what}"),
        }
    }
}

/// Tracks the log entries read so far and the violations found in them.
#[derive(Debug, Default)]
pub struct Oracle {
    frontier: Frontier,
    hashes: Vec<Digest>,
    seen: BTreeMap<u64, LoggedWrite>,
    found: Vec<Violation>,
}

impl Oracle {
    /// Returns the number of entries read.
    pub fn size(&self) -> u64 {
        self.frontier.size()
    }

    /// Reads new entries from `node` up to `head`, and compares the head's root with the locally computed root.
    ///
    /// # Errors
    /// Fails if the node does not respond. Invariant violations are returned by [`Oracle::check`] instead.
    pub async fn follow(&mut self, node: &Channel, head: &pb::GetHeadResponse) -> anyhow::Result<()> {
        if head.size < self.size() {
            self.found.push(Violation::LogChanged {
                what: format!("it had {} entries, now it has {}", self.size(), head.size),
            });
            return Ok(());
        }
        let mut entries = entries(node, self.size(), head.size);
        while let Some(entry) = entries.next().await {
            self.take(&entry?);
        }
        if self.frontier.root().0.as_slice() != head.root {
            self.found.push(Violation::LogChanged {
                what: format!(
                    "the leaves of its {} entries give root {}, the nodes report {}",
                    head.size,
                    hex::encode(self.frontier.root().0),
                    hex::encode(&head.root)
                ),
            });
        }
        Ok(())
    }

    /// Rereads all entries from `node` and compares them with those read before.
    ///
    /// # Errors
    /// Fails if the node does not respond.
    pub async fn read_again(&mut self, node: &Channel) -> anyhow::Result<()> {
        let mut entries = entries(node, 0, self.size());
        while let Some(entry) = entries.next().await {
            let entry = entry?;
            let before = usize::try_from(entry.entry).ok().and_then(|at| self.hashes.get(at));
            if before != Some(&leaf_hash(&entry.leaf)) {
                self.found.push(Violation::LogChanged {
                    what: format!("entry {} differs from when it was first read", entry.entry),
                });
            }
        }
        Ok(())
    }

    /// Records a violation unless the retry of an acknowledged write returned an identical response.
    pub fn repeated(&mut self, serial: u64, before: &Told, now: &Told) {
        let Told::Applied(told) = before else { return };
        let found = match now {
            Told::Applied(found) if found == told => return,
            Told::Applied(found) => hex::encode(found),
            Told::Refused(reason) => format!("refused with {reason}"),
            Told::Unknown => "unknown".to_owned(),
        };
        self.found.push(Violation::Changed {
            serial,
            told: hex::encode(told),
            found,
        });
    }

    /// Returns the violations found while reading and retrying, without consulting the write journal.
    pub fn met(&self) -> &[Violation] {
        &self.found
    }

    /// Compares the log with the write journal and returns all violations, including those found earlier.
    pub fn judge(&self, account: &Account) -> Vec<Violation> {
        let mut found = self.found.clone();
        for (serial, told) in account.told() {
            let seen = self.seen.get(serial);
            match (told, seen) {
                (Told::Applied(_), None) => found.push(Violation::Lost { serial: *serial }),
                (Told::Applied(answer), Some(seen)) => found.extend(compare(*serial, answer, seen)),
                (Told::Refused(_), Some(seen)) => found.push(Violation::Phantom {
                    serial: *serial,
                    entry: seen.entry,
                }),
                (Told::Refused(_), None) | (Told::Unknown, _) => {}
            }
        }
        for (serial, seen) in self.seen.range(account.end()..) {
            found.push(Violation::Phantom {
                serial: *serial,
                entry: seen.entry,
            });
        }
        found
    }

    fn take(&mut self, entry: &pb::GetEntryResponse) {
        let hash = leaf_hash(&entry.leaf);
        self.frontier.append(hash);
        self.hashes.push(hash);
        let Some(event) = &entry.event else {
            self.found.push(Violation::LogChanged {
                what: format!("entry {} has no event", entry.entry),
            });
            return;
        };
        let Some((serial, seen)) = ours(event) else { return };
        if let Some(before) = self.seen.get(&serial) {
            self.found.push(Violation::Twice {
                serial,
                entries: [before.entry, seen.entry],
            });
        } else {
            self.seen.insert(serial, seen);
        }
    }
}

/// Returns the serial number and details of an event, if the load generator wrote it.
fn ours(event: &pb::Event) -> Option<(u64, LoggedWrite)> {
    let Actor::External(context) = event.actor.as_ref()?.actor.as_ref()? else {
        return None;
    };
    if context.source != SOURCE {
        return None;
    }
    let seen = LoggedWrite {
        entry: event.entry,
        command_number: event.command_number,
        inspection: event.inspections.first().copied().unwrap_or_default(),
        equipment: event.equipment_id.clone(),
    };
    // A non-numeric request id was never sent, so map it to a serial that is reported as a phantom.
    Some((context.request_id.parse().unwrap_or(u64::MAX), seen))
}

fn compare(serial: u64, answer: &[u8], seen: &LoggedWrite) -> Option<Violation> {
    let changed = |told: String| Violation::Changed {
        serial,
        told,
        found: format!("{seen:?}"),
    };
    let Ok(answer) = pb::AnnounceResponse::decode(answer) else {
        return Some(changed(format!("an undecodable response: {}", hex::encode(answer))));
    };
    let applied = answer.applied.as_ref();
    let told = LoggedWrite {
        entry: applied.and_then(|applied| applied.entry).unwrap_or(u64::MAX),
        command_number: applied.map_or(0, |applied| applied.command_number),
        inspection: answer.inspection,
        equipment: equipment(serial),
    };
    (told != *seen).then(|| changed(format!("{told:?}")))
}

fn entries(
    node: &Channel,
    from: u64,
    to: u64,
) -> impl futures::Stream<Item = anyhow::Result<pb::GetEntryResponse>> + Unpin {
    let log = LogServiceClient::new(node.clone());
    Box::pin(
        futures::stream::iter(from..to)
            .map(move |entry| {
                let mut log = log.clone();
                async move {
                    // Retry, because the node may first have to download a missing bundle.
                    crate::wait::eventually(&format!("entry {entry} is read"), CALL, async || {
                        call(log.get_entry(deadline(pb::GetEntryRequest { entry }, CALL))).await
                    })
                    .await
                }
            })
            .buffered(AT_ONCE),
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

    use super::*;

    fn entry(entry: u64, serial: u64) -> pb::GetEntryResponse {
        let context = crate::write::request(serial).context.unwrap();
        pb::GetEntryResponse {
            entry,
            leaf: vec![u8::try_from(serial).unwrap()].into(),
            leaf_hash: Vec::new().into(),
            event: Some(pb::Event {
                entry,
                command_number: entry + 10,
                kind: "announced".to_owned(),
                actor: Some(pb::Actor {
                    actor: Some(Actor::External(context)),
                    text: String::new(),
                }),
                inspections: vec![entry + 100],
                equipment_id: equipment(serial),
                ..pb::Event::default()
            }),
        }
    }

    fn applied(entry: u64) -> Told {
        let answer = pb::AnnounceResponse {
            inspection: entry + 100,
            known: false,
            applied: Some(pb::Applied {
                command_number: entry + 10,
                entry: Some(entry),
                warning: None,
            }),
            ..pb::AnnounceResponse::default()
        };
        Told::Applied(answer.encode_to_vec())
    }

    fn account(told: &[Told]) -> (tempfile::TempDir, Account) {
        let place = tempfile::tempdir().unwrap();
        let mut account = Account::open(&place.path().join("account.jsonl")).unwrap();
        for told in told {
            let serial = account.reserve().unwrap();
            account.record(serial, told.clone()).unwrap();
        }
        (place, account)
    }

    #[test]
    fn a_log_that_holds_what_was_told_breaks_no_promise() {
        let mut oracle = Oracle::default();
        for (at, serial) in [(0, 0), (1, 2)] {
            oracle.take(&entry(at, serial));
        }
        let refused = Told::Refused("NO_LEADER".to_owned());
        let (_place, account) = account(&[applied(0), refused, applied(1), Told::Unknown]);
        assert_eq!(oracle.judge(&account), []);
    }

    #[test]
    fn each_broken_promise_is_found() {
        let refused = Told::Refused("NO_LEADER".to_owned());
        let judge = |entries: &[(u64, u64)], told: &[Told]| {
            let mut oracle = Oracle::default();
            for (at, serial) in entries {
                oracle.take(&entry(*at, *serial));
            }
            let (_place, account) = account(told);
            oracle.judge(&account)
        };
        assert_eq!(judge(&[], &[applied(0)]), [Violation::Lost { serial: 0 }]);
        assert!(matches!(
            judge(&[(1, 0)], &[applied(0)])[..],
            [Violation::Changed { serial: 0, .. }]
        ));
        assert_eq!(
            judge(&[(0, 0), (1, 0)], &[Told::Unknown]),
            [Violation::Twice {
                serial: 0,
                entries: [0, 1]
            }],
            "a write with an unknown outcome may be logged at most once"
        );
        assert_eq!(
            judge(&[(0, 0)], &[refused]),
            [Violation::Phantom { serial: 0, entry: 0 }]
        );
        assert_eq!(judge(&[(0, 9)], &[]), [Violation::Phantom { serial: 9, entry: 0 }]);
    }

    #[test]
    fn a_repeated_request_with_other_bytes_is_found() {
        let mut oracle = Oracle::default();
        oracle.repeated(3, &applied(0), &applied(0));
        oracle.repeated(3, &Told::Unknown, &applied(0));
        let (_place, account) = account(&[]);
        assert_eq!(oracle.judge(&account), []);
        oracle.repeated(3, &applied(0), &applied(1));
        assert!(matches!(
            oracle.judge(&account)[..],
            [Violation::Changed { serial: 3, .. }]
        ));
    }
}
