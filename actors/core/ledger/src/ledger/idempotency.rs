//! Idempotency of external requests: a retry receives the first response.
//!
//! The idempotency key is half of the SHA-256 of a request's source and id. The response to an announcement is pinned
//! while its inspection is open. It expires [`RESPONSE_RETENTION_MS`](super::RESPONSE_RETENTION_MS) after the
//! inspection closes. Any other response expires that long after its request. After expiry, only the key remains as a
//! tombstone, so that a very late retry is refused instead of executed.

use std::sync::Arc;

use portcullis_domain::codec::{Canonical, CodecError, Reader, canonical};
use portcullis_domain::command::{Command, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::detail::legacy::downgraded;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::hashing;
use portcullis_domain::id::{CommandNo, Digest, EntryNo, InspectionNo, RequestId};
use portcullis_domain::outcome::{Answer, Applied, Outcome, Refusal, RefusalReason};

use super::Ledger;
use super::digest_map::Key;

/// A request's idempotency key.
pub(super) type IdempotencyKey = Key;

/// The cached response to an earlier request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CachedResponse {
    /// Half of the digest of the request body.
    body: [u8; 16],
    /// The first response.
    outcome: CompactOutcome,
}

canonical!(struct CachedResponse { body, outcome });

/// The compact form of a cached outcome: there may be millions, nearly all of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
enum CompactOutcome {
    /// An announcement opened an inspection whose number equals the command number.
    Opened { inspection: InspectionNo, entry: EntryNo },
    /// Any other outcome.
    Other(Arc<Outcome>),
}

impl CompactOutcome {
    fn from_outcome(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Applied(Applied {
                number,
                entry: Some(entry),
                answer:
                    Answer::Inspection {
                        inspection,
                        known: false,
                    },
            }) if number.0 == inspection.0 => Self::Opened {
                inspection: *inspection,
                entry: *entry,
            },
            other => Self::Other(Arc::new(other.clone())),
        }
    }

    fn outcome(&self) -> Outcome {
        match self {
            Self::Opened { inspection, entry } => Outcome::Applied(Applied {
                number: CommandNo(inspection.0),
                entry: Some(*entry),
                answer: Answer::Inspection {
                    inspection: *inspection,
                    known: false,
                },
            }),
            Self::Other(outcome) => (**outcome).clone(),
        }
    }

    /// Returns the inspection number, if this is the outcome of an announcement.
    fn inspection(&self) -> Option<InspectionNo> {
        match self {
            Self::Opened { inspection, .. } => Some(*inspection),
            Self::Other(outcome) => match &**outcome {
                Outcome::Applied(applied) => applied.answer.announced().map(|(inspection, _)| inspection),
                Outcome::Refused(_) => None,
            },
        }
    }
}

/// Encoded as an [`Outcome`].
impl Canonical for CompactOutcome {
    fn put(&self, out: &mut Vec<u8>) {
        self.outcome().put(out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Outcome::take(from).map(|outcome| Self::from_outcome(&outcome))
    }
}

/// Identifies a request by two truncated digests: one of its source and id, and one of its body.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fingerprint {
    key: IdempotencyKey,
    body: [u8; 16],
}

impl Fingerprint {
    /// Returns the fingerprint of a document command, consistent with [`Self::for_batch`].
    pub(super) fn for_document(request: &RequestId) -> Self {
        let mut key = Vec::new();
        put_document_key(request, &mut key);
        Self {
            key: truncate_digest(Digest::of(&key)),
            body: truncate_digest(Digest::of(&[])),
        }
    }

    /// Returns the fingerprint of each command, or `None` for those that are not external.
    pub(super) fn for_batch(commands: &[Command]) -> Vec<Option<Self>> {
        let mut bytes = Vec::with_capacity(512 * commands.len());
        let mut ends = Vec::with_capacity(2 * commands.len());
        for external in commands.iter().filter_map(as_external) {
            if matches!(&external.body, ExternalBody::Document(command) if command.is_content_addressed()) {
                put_document_key(&external.request, &mut bytes);
                // The request id already identifies the content, so the body is hashed as empty.
                ends.extend([bytes.len(); 2]);
                continue;
            }
            external.source.put(&mut bytes);
            external.request.put(&mut bytes);
            ends.push(bytes.len());
            put_comparable(&external.body, &mut bytes);
            ends.push(bytes.len());
        }
        let starts = std::iter::once(0).chain(ends.iter().copied());
        let hash_inputs: Vec<&[u8]> = starts.zip(&ends).map(|(start, end)| &bytes[start..*end]).collect();
        let mut digests = hashing::sha256_batch(&[], &hash_inputs)
            .into_iter()
            .map(truncate_digest);
        let mut next = || digests.next().expect("a request has two hashes");
        let mut next_fingerprint = |_| Self {
            key: next(),
            body: next(),
        };
        commands
            .iter()
            .map(|command| as_external(command).map(&mut next_fingerprint))
            .collect()
    }
}

impl Ledger {
    /// Prefetches the table entries of a batch of requests into the CPU cache.
    pub(super) fn prefetch(&self, requests: &[Option<Fingerprint>]) {
        self.responses
            .prefetch(requests.iter().flatten().map(|request| request.key));
    }

    /// Returns the cached response to an earlier request, or a refusal if its id was reused or has expired.
    pub(super) fn cached_response(&self, fingerprint: Fingerprint, request: &RequestId) -> Option<Outcome> {
        if let Some(cached) = self.responses.cached().get(&fingerprint.key) {
            return Some(
                // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
                match mutant!(BodiesNotCompared, true, cached.body == fingerprint.body) {
                    true => cached.outcome.outcome(),
                    false => Outcome::Refused(Refusal::typed(
                        RefusalReason::RequestIdReused,
                        "context.request_id",
                        detail!("request-id-reused", request),
                    )),
                },
            );
        }
        self.responses.has_expired(&fingerprint.key).then(|| {
            Outcome::Refused(Refusal::typed(
                RefusalReason::RequestExpired,
                "context.request_id",
                detail!("request-expired", request),
            ))
        })
    }

    /// Caches the first response.
    pub(super) fn cache_response(&mut self, Fingerprint { key, body }: Fingerprint, outcome: &Outcome) {
        mutant!(RequestsForgotten, return);
        let outcome = self.in_stored_form(CompactOutcome::from_outcome(outcome));
        let pinned = outcome
            .inspection()
            .is_some_and(|no| self.cases.record_announcing_request(no, key));
        if pinned {
            self.responses.pin(key, CachedResponse { body, outcome });
        } else {
            self.responses.insert(key, CachedResponse { body, outcome }, self.now);
        }
    }

    /// Rebuilds the links from open inspections to their pinned responses.
    pub(super) fn restore_pinned_responses(&mut self) {
        for (key, cached) in self.responses.cached().iter() {
            if let Some(no) = cached.outcome.inspection() {
                self.cases.record_announcing_request(no, *key);
            }
        }
    }
}

fn as_external(command: &Command) -> Option<&ExternalCommand> {
    match &command.body {
        CommandBody::External(external) => Some(external),
        CommandBody::Actor(_) | CommandBody::Cluster(_) => None,
    }
}

/// Encodes a document command's key with an empty source. Real sources are never empty, so it cannot collide with a
/// caller's key.
fn put_document_key(request: &RequestId, out: &mut Vec<u8>) {
    String::new().put(out);
    request.put(out);
}

fn truncate_digest(Digest(digest): Digest) -> [u8; 16] {
    std::array::from_fn(|at| digest[at])
}

/// Encodes a request body for comparison with its retries. Parties and sealed reasons are omitted, because they get a
/// new salt on each retry. Hashing them without a salt would leave a trace of them after they are erased.
fn put_comparable(body: &ExternalBody, out: &mut Vec<u8>) {
    let without_reason = body.without_reason_record();
    let body = without_reason.as_ref().unwrap_or(body);
    match body {
        ExternalBody::Announce(announcement) => announcement.put_without_parties(out),
        ExternalBody::Amend {
            equipment,
            amendment,
            declaration,
            replaces,
            findings,
        } => {
            equipment.put(out);
            amendment.put(out);
            match declaration {
                Some(declaration) => declaration.put_without_parties(out),
                None => out.push(0),
            }
            replaces.put(out);
            let caller_findings = findings
                .iter()
                .filter(|finding| finding.code != FindingCode::GoodsVague);
            Vec::from_iter(caller_findings.map(downgraded)).put(out);
        }
        // Encoded as in earlier versions: a request that was sent to an older binary may be retried here.
        ExternalBody::Decide {
            inspection,
            ruling,
            reason,
            facts: facts_version,
            alone: emergency,
            salt: _,
        } => {
            let legacy_body = ExternalBody::Adjudicate {
                inspection: *inspection,
                ruling: *ruling,
                reason: reason.clone(),
            };
            legacy_body.put(out);
            if facts_version.0 != 0 || *emergency {
                facts_version.put(out);
                emergency.put(out);
            }
        }
        ExternalBody::Targeting(command) => {
            // A tag that no other body has.
            out.push(41);
            command.encode_for_deduplication(out);
        }
        ExternalBody::Visit(command) => {
            out.push(50);
            command.encode_for_deduplication(out);
        }
        ExternalBody::ImageReview(command) => {
            out.push(60);
            command.encode_for_deduplication(out);
        }
        // These can contain findings, and the first attempt may predate typed details.
        ExternalBody::Scan(_) | ExternalBody::Document(_) => downgraded(body).put(out),
        other => other.put(out),
    }
}
