//! Answers to requests from outside: the first one is given again to whoever repeats the request.
//!
//! A request is known by half of the SHA-256 of its source and id. The answer to an announcement stays while its inspection
//! is open; from then on, and for every other request from the start, it is kept for [`ANSWERS_KEPT_MS`]. After that only
//! the key stays, so that a very late repetition is refused instead of run.

use std::sync::Arc;

use super::digest_map::{DigestMap, Key};
use super::{ANSWERS_KEPT_MS, Ledger};
use crate::base::codec::{Canonical, CodecError, Reader, canonical};
use crate::base::finding::FindingCode;
use crate::base::hashing;
use crate::base::id::{CommandNo, Digest, EntryNo, InspectionNo, RequestId, Timestamp};
use crate::log::command::{Command, CommandBody, ExternalBody, ExternalCommand};
use crate::log::outcome::{Answer, Applied, Outcome, Refusal, RefusalReason};

/// How many answers one command forgets at most: more than it can bring, so that they become fewer, and few enough that no
/// command takes long, also after a day without any.
const FORGOTTEN_AT_ONCE: usize = 64;

/// What a request is known by.
pub(super) type RequestKey = Key;
/// The first answers that are kept.
pub(super) type Answers = DigestMap<Answered, 8>;
/// Which requests were answered so long ago that only this is still known of them, for ever: so it has to be small.
pub(super) type Spent = DigestMap<(), 64>;

/// The answer to a request that was taken in before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Answered {
    /// Half of the digest of what was asked.
    body: [u8; 16],
    /// The first answer.
    outcome: Kept,
}

canonical!(struct Answered { body, outcome });

/// An outcome as it is kept: there may be millions, nearly all of them of one kind.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Kept {
    /// An announcement opened the inspection of its own number.
    Opened { inspection: InspectionNo, entry: EntryNo },
    /// Anything else.
    Other(Arc<Outcome>),
}

impl Kept {
    fn of(outcome: &Outcome) -> Self {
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

    /// The inspection that it names, if it answers an announcement.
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

/// As the outcome.
impl Canonical for Kept {
    fn put(&self, out: &mut Vec<u8>) {
        self.outcome().put(out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Outcome::take(from).map(|outcome| Self::of(&outcome))
    }
}

/// What a request is recognised by: half the digests of its source and id, and of its body.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fingerprint {
    key: RequestKey,
    body: [u8; 16],
}

impl Fingerprint {
    /// Of a step of a document, as [`Self::each`] computes it.
    pub(super) fn of_document(request: &RequestId) -> Self {
        let mut key = Vec::new();
        put_document_key(request, &mut key);
        Self {
            key: half(Digest::of(&key)),
            body: half(Digest::of(&[])),
        }
    }

    /// Of each command; none of those that do not come from outside.
    pub(super) fn each(commands: &[Command]) -> Vec<Option<Self>> {
        let mut bytes = Vec::with_capacity(512 * commands.len());
        let mut ends = Vec::with_capacity(2 * commands.len());
        for external in commands.iter().filter_map(from_outside) {
            if matches!(&external.body, ExternalBody::Document(step) if step.is_content_addressed()) {
                put_document_key(&external.request, &mut bytes);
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
        let pieces: Vec<&[u8]> = starts.zip(&ends).map(|(start, end)| &bytes[start..*end]).collect();
        let mut halves = hashing::each(&[], &pieces).into_iter().map(half);
        let mut next = || halves.next().expect("a request has two hashes");
        let mut of = |_| Self {
            key: next(),
            body: next(),
        };
        commands.iter().map(|one| from_outside(one).map(&mut of)).collect()
    }
}

impl Ledger {
    /// Requests are about to be looked up one after the other: brings what is needed for that into the processor's caches.
    pub(super) fn prefetch(&self, requests: &[Option<Fingerprint>]) {
        let keys = || requests.iter().flatten().map(|request| request.key);
        // How many are known does not matter, but that they were looked for does.
        std::hint::black_box(self.answers.known(keys()) + self.spent.known(keys()));
    }

    /// The answer to a request that was taken in before.
    pub(super) fn answer_again(&self, fingerprint: Fingerprint, request: &RequestId) -> Option<Outcome> {
        if let Some(known) = self.answers.get(&fingerprint.key) {
            return Some(match mutant!(BodiesNotCompared, true, known.body == fingerprint.body) {
                true => known.outcome.outcome(),
                false => Outcome::Refused(Refusal::new(
                    RefusalReason::RequestIdReused,
                    "context.request_id",
                    format!("{request} was used for another request; take a new id"),
                )),
            });
        }
        self.spent.get(&fingerprint.key).map(|()| {
            Outcome::Refused(Refusal::new(
                RefusalReason::RequestExpired,
                "context.request_id",
                format!("the answer to {request} is no longer kept; look up what became of it"),
            ))
        })
    }

    /// Keeps the first answer.
    pub(super) fn keep_answer(&mut self, Fingerprint { key, body }: Fingerprint, outcome: &Outcome) {
        mutant!(RequestsForgotten, return);
        let outcome = Kept::of(outcome);
        let stays = outcome.inspection().is_some_and(|no| self.cases.announced_by(no, key));
        if !stays {
            let now = self.now;
            if self.expiring.back().is_some_and(|(last, _)| *last > now) {
                // Log time came back: what was stamped ahead of it would be kept for as long.
                self.expiring.iter_mut().for_each(|(since, _)| *since = now.min(*since));
            }
            self.expiring.push_back((now, key));
        }
        self.answers.insert(key, Answered { body, outcome });
    }

    /// Which answers stay with their inspection follows from the answers.
    pub(super) fn find_staying(&mut self) {
        for (key, answered) in self.answers.iter() {
            if let Some(no) = answered.outcome.inspection() {
                self.cases.announced_by(no, *key);
            }
        }
    }

    pub(super) fn forget_old_answers(&mut self) {
        let horizon = Timestamp(self.now.0.saturating_sub(ANSWERS_KEPT_MS));
        for _ in 0..FORGOTTEN_AT_ONCE {
            match self.expiring.front() {
                Some((at, key)) if *at < horizon => {
                    let key = *key;
                    self.expiring.pop_front();
                    self.answers.remove(&key);
                    self.spent.insert(key, ());
                }
                _ => return,
            }
        }
    }
}

fn from_outside(command: &Command) -> Option<&ExternalCommand> {
    match &command.body {
        CommandBody::External(external) => Some(external),
        CommandBody::Actor(_) | CommandBody::Cluster(_) => None,
    }
}

/// No source is empty, so no caller can take the id of a document's step.
fn put_document_key(request: &RequestId, out: &mut Vec<u8>) {
    String::new().put(out);
    request.put(out);
}

fn half(Digest(digest): Digest) -> [u8; 16] {
    std::array::from_fn(|at| digest[at])
}

/// The body without parties: their salts differ between two intakes of one request, and an unsalted hash of a name would
/// outlive its erasure.
fn put_comparable(body: &ExternalBody, out: &mut Vec<u8>) {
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
            let of_caller = findings
                .iter()
                .filter(|finding| finding.code != FindingCode::GoodsVague);
            Vec::from_iter(of_caller.cloned()).put(out);
        }
        // As the programs before knew it: a request that was sent to one of them is asked again here.
        ExternalBody::Decide {
            inspection,
            ruling,
            reason,
            facts,
            alone,
            salt: _,
        } => {
            let known = ExternalBody::Adjudicate {
                inspection: *inspection,
                ruling: *ruling,
                reason: reason.clone(),
            };
            known.put(out);
            if facts.0 != 0 || *alone {
                facts.put(out);
                alone.put(out);
            }
        }
        ExternalBody::Targeting(command) => {
            // A tag that no other body has.
            out.push(41);
            command.put_comparable(out);
        }
        ExternalBody::Visit(command) => {
            out.push(50);
            command.put_comparable(out);
        }
        other => other.put(out),
    }
}
