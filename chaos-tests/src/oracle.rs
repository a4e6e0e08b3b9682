//! A test oracle that reads the log through the public API and compares it with the responses that clients received.
//!
//! The oracle hashes every leaf itself and computes the Merkle root. If a node reports the same root, its log contains
//! exactly the entries read so far.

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

use crate::cluster::{RPC_TIMEOUT, call_with_timeout, request_with_timeout};
use crate::write::{CallOutcome, SOURCE, equipment};
use crate::write_journal::WriteJournal;

const CONCURRENT_REQUESTS: usize = 32;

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
    logged_writes: BTreeMap<u64, LoggedWrite>,
    violations: Vec<Violation>,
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
    pub async fn read_up_to(&mut self, node: &Channel, head: &pb::GetHeadResponse) -> anyhow::Result<()> {
        if head.size < self.size() {
            self.violations.push(Violation::LogChanged {
                what: format!("it had {} entries, now it has {}", self.size(), head.size),
            });
            return Ok(());
        }
        let mut entries = fetch_entries(node, self.size(), head.size);
        while let Some(entry) = entries.next().await {
            self.ingest(&entry?);
        }
        if self.frontier.root().0.as_slice() != head.root {
            self.violations.push(Violation::LogChanged {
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
        let mut entries = fetch_entries(node, 0, self.size());
        while let Some(entry) = entries.next().await {
            let entry = entry?;
            let original_hash = usize::try_from(entry.entry)
                .ok()
                .and_then(|index| self.hashes.get(index));
            if original_hash != Some(&leaf_hash(&entry.leaf)) {
                self.violations.push(Violation::LogChanged {
                    what: format!("entry {} differs from when it was first read", entry.entry),
                });
            }
        }
        Ok(())
    }

    /// Records a violation unless the retry of an acknowledged write returned an identical response.
    pub fn check_retry(&mut self, serial: u64, original: &CallOutcome, retried: &CallOutcome) {
        let CallOutcome::Applied(acknowledged) = original else {
            return;
        };
        let found = match retried {
            CallOutcome::Applied(found) if found == acknowledged => return,
            CallOutcome::Applied(found) => hex::encode(found),
            CallOutcome::Refused(reason) => format!("refused with {reason}"),
            CallOutcome::Unknown => "unknown".to_owned(),
        };
        self.violations.push(Violation::Changed {
            serial,
            told: hex::encode(acknowledged),
            found,
        });
    }

    /// Returns the violations found while reading and retrying, without consulting the write journal.
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// Compares the log with the write journal and returns all violations, including those found earlier.
    pub fn check(&self, journal: &WriteJournal) -> Vec<Violation> {
        let mut violations = self.violations.clone();
        for (serial, outcome) in journal.outcomes() {
            let logged = self.logged_writes.get(serial);
            match (outcome, logged) {
                (CallOutcome::Applied(_), None) => violations.push(Violation::Lost { serial: *serial }),
                (CallOutcome::Applied(response), Some(logged)) => {
                    violations.extend(check_response_matches_log(*serial, response, logged))
                }
                (CallOutcome::Refused(_), Some(logged)) => violations.push(Violation::Phantom {
                    serial: *serial,
                    entry: logged.entry,
                }),
                (CallOutcome::Refused(_), None) | (CallOutcome::Unknown, _) => {}
            }
        }
        for (serial, logged) in self.logged_writes.range(journal.next_serial()..) {
            violations.push(Violation::Phantom {
                serial: *serial,
                entry: logged.entry,
            });
        }
        violations
    }

    fn ingest(&mut self, entry: &pb::GetEntryResponse) {
        let hash = leaf_hash(&entry.leaf);
        self.frontier.append(hash);
        self.hashes.push(hash);
        let Some(event) = &entry.event else {
            self.violations.push(Violation::LogChanged {
                what: format!("entry {} has no event", entry.entry),
            });
            return;
        };
        let Some((serial, logged)) = parse_load_write(event) else {
            return;
        };
        if let Some(first_occurrence) = self.logged_writes.get(&serial) {
            self.violations.push(Violation::Twice {
                serial,
                entries: [first_occurrence.entry, logged.entry],
            });
        } else {
            self.logged_writes.insert(serial, logged);
        }
    }
}

/// Returns the serial number and details of an event, if the load generator wrote it.
fn parse_load_write(event: &pb::Event) -> Option<(u64, LoggedWrite)> {
    let Actor::External(context) = event.actor.as_ref()?.actor.as_ref()? else {
        return None;
    };
    if context.source != SOURCE {
        return None;
    }
    let logged = LoggedWrite {
        entry: event.entry,
        command_number: event.command_number,
        inspection: event.inspections.first().copied().unwrap_or_default(),
        equipment: event.equipment_id.clone(),
    };
    // The load generator sends only numeric request ids. Map any other id to a serial number that was never used, so
    // that `check` reports the entry as a phantom write.
    Some((context.request_id.parse().unwrap_or(u64::MAX), logged))
}

fn check_response_matches_log(serial: u64, response: &[u8], logged: &LoggedWrite) -> Option<Violation> {
    let changed = |acknowledged: String| Violation::Changed {
        serial,
        told: acknowledged,
        found: format!("{logged:?}"),
    };
    let Ok(response) = pb::AnnounceResponse::decode(response) else {
        return Some(changed(format!("an undecodable response: {}", hex::encode(response))));
    };
    let applied = response.applied.as_ref();
    let acknowledged = LoggedWrite {
        entry: applied.and_then(|applied| applied.entry).unwrap_or(u64::MAX),
        command_number: applied.map_or(0, |applied| applied.command_number),
        inspection: response.inspection,
        equipment: equipment(serial),
    };
    (acknowledged != *logged).then(|| changed(format!("{acknowledged:?}")))
}

fn fetch_entries(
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
                    // Retry, because the node may first have to download the bundle of log entries that contains this
                    // entry.
                    crate::wait::eventually(&format!("entry {entry} is read"), RPC_TIMEOUT, async || {
                        call_with_timeout(
                            log.get_entry(request_with_timeout(pb::GetEntryRequest { entry }, RPC_TIMEOUT)),
                        )
                        .await
                    })
                    .await
                }
            })
            .buffered(CONCURRENT_REQUESTS),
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

    fn applied(entry: u64) -> CallOutcome {
        let response = pb::AnnounceResponse {
            inspection: entry + 100,
            known: false,
            applied: Some(pb::Applied {
                command_number: entry + 10,
                entry: Some(entry),
                warning: None,
            }),
            ..pb::AnnounceResponse::default()
        };
        CallOutcome::Applied(response.encode_to_vec())
    }

    fn journal_with(outcome: &[CallOutcome]) -> (tempfile::TempDir, WriteJournal) {
        let dir = tempfile::tempdir().unwrap();
        let mut journal = WriteJournal::open(&dir.path().join("account.jsonl")).unwrap();
        for outcome in outcome {
            let serial = journal.reserve().unwrap();
            journal.record(serial, outcome.clone()).unwrap();
        }
        (dir, journal)
    }

    #[test]
    fn log_matching_the_journal_has_no_violations() {
        let mut oracle = Oracle::default();
        for (index, serial) in [(0, 0), (1, 2)] {
            oracle.ingest(&entry(index, serial));
        }
        let refused = CallOutcome::Refused("NO_LEADER".to_owned());
        let (_dir, journal) = journal_with(&[applied(0), refused, applied(1), CallOutcome::Unknown]);
        assert_eq!(oracle.check(&journal), []);
    }

    #[test]
    fn detects_lost_changed_duplicate_and_phantom_writes() {
        let refused = CallOutcome::Refused("NO_LEADER".to_owned());
        let check = |entries: &[(u64, u64)], outcomes: &[CallOutcome]| {
            let mut oracle = Oracle::default();
            for (index, serial) in entries {
                oracle.ingest(&entry(*index, *serial));
            }
            let (_dir, journal) = journal_with(outcomes);
            oracle.check(&journal)
        };
        assert_eq!(check(&[], &[applied(0)]), [Violation::Lost { serial: 0 }]);
        assert!(matches!(
            check(&[(1, 0)], &[applied(0)])[..],
            [Violation::Changed { serial: 0, .. }]
        ));
        assert_eq!(
            check(&[(0, 0), (1, 0)], &[CallOutcome::Unknown]),
            [Violation::Twice {
                serial: 0,
                entries: [0, 1]
            }],
            "a write with an unknown outcome may be logged at most once"
        );
        assert_eq!(
            check(&[(0, 0)], &[refused]),
            [Violation::Phantom { serial: 0, entry: 0 }]
        );
        assert_eq!(check(&[(0, 9)], &[]), [Violation::Phantom { serial: 9, entry: 0 }]);
    }

    #[test]
    fn detects_different_response_to_a_retry() {
        let mut oracle = Oracle::default();
        oracle.check_retry(3, &applied(0), &applied(0));
        oracle.check_retry(3, &CallOutcome::Unknown, &applied(0));
        let (_dir, journal) = journal_with(&[]);
        assert_eq!(oracle.check(&journal), []);
        oracle.check_retry(3, &applied(0), &applied(1));
        assert!(matches!(
            oracle.check(&journal)[..],
            [Violation::Changed { serial: 3, .. }]
        ));
    }
}
