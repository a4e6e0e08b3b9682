//! The ledger: the one state machine of the cluster.
//!
//! Applying a command has two halves. *Deciding* reads the state and says either which event follows or why not; it
//! changes nothing. *Evolving* takes an event into the state; it cannot fail. So a refused command has no effect by
//! construction, and an auditor who has only the decision log can replay the events and arrive at the same state.
//!
//! Every structure is an ordered persistent map: cloning the ledger is O(1), which is how snapshots and readers get a
//! consistent cut without stopping anyone.

mod access;
mod accounts;
mod actor;
mod alarms;
mod announcements;
mod cases;
mod casework;
mod cluster;
mod copies;
mod digest_map;
mod documents;
mod drift;
mod drills;
mod evolve;
mod exit_preview;
mod exits;
mod external;
mod four_eyes;
mod freeze;
mod gate;
mod house_bills;
mod idempotency;
mod image_review;
mod instructions;
mod jobs;
mod leaves;
mod log_keys;
mod policies;
mod recovery;
mod rejections;
mod replay;
mod reports;
mod retention;
mod rollout;
mod roster;
mod rulings;
mod scans;
mod scheduling;
mod second_looks;
mod sessions;
mod snapshot;
mod standbys;
mod state;
mod targeting;
#[cfg(test)]
mod testing;
mod upgrade;
mod users;
mod validation;
mod visits;
mod webhooks;

use self::idempotency::Fingerprint;
use crate::base::codec::{canonical, from_bytes};
use crate::base::id::{CommandNo, EntryNo, Epoch, Sequence, Timestamp};
use crate::base::merkle::leaf_hash;
use crate::base::version::Rule;
use crate::log::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
use crate::log::event::{Actor, Event, LEAF_MAX, Leaf};
use crate::log::outcome::{Answer, Applied, Outcome, Refusal, RefusalReason};
use crate::screening::drift::DriftAlarm;

pub use crate::log::transitions::NO_SHOW_AGAIN_MS;
pub use crate::sensing::device_mark::DeviceMark;
pub use access::Scope;
pub use exit_preview::ExitPreview;
pub use image_review::{OpenReview, ReviewBacklog};
pub use leaves::Leaves;
pub use log_keys::LogKey;
pub use policies::Activation;
pub use replay::{Excerpt, Proved, Replay};
pub use reports::StandingPermit;
pub use rollout::{COMPARISONS_MAX, Candidate, Checkpoint, Ending, Rollout, Run};
pub use scans::{Downtime, RecordTask, ScanTarget, Scanner, ScannerState};
pub use state::Ledger;
pub use targeting::{CARRIED_MS, HOLDS_MAX};
pub use upgrade::Behind;
pub use visits::{LiftRequest, StopRecord};

/// How long answers to external requests are kept at least, milliseconds of log time: from the answer on, or, to an
/// announcement, from the departure of its container.
pub const ANSWERS_KEPT_MS: u64 = 24 * 3600 * 1000;

/// Log time that is further ahead of the leader's clock, milliseconds, was stamped by a wrong one: it comes back. Anything less is what
/// clocks differ by when leaders change, also where the port's clock runs a few hundred times faster than real time.
pub const TIME_AHEAD_MS: u64 = 30 * 60 * 1000;

/// How many outcomes of an actor are remembered, which is also how many commands it may have in flight.
pub const OUTCOMES_KEPT: u64 = 64;

/// What applying a command did.
#[derive(Debug, Clone, PartialEq)]
pub struct Application {
    /// For whoever asked.
    pub outcome: Outcome,
    /// For the decision log, if anything changed.
    pub entry: Option<LogEntry>,
    /// For the decision log, right after it: its further entries, such as drift alarms or the containers that a hold stops.
    pub alarms: Vec<LogEntry>,
}

impl Application {
    /// Everything for the decision log, in order.
    pub fn into_entries(self) -> impl Iterator<Item = LogEntry> {
        self.entry.into_iter().chain(self.alarms)
    }
}

/// A new leaf of the decision log.
#[derive(Debug, Clone, PartialEq)]
pub struct LogEntry {
    /// Its position.
    pub no: EntryNo,
    /// Its canonical bytes.
    pub bytes: Vec<u8>,
}

impl LogEntry {
    /// What it says.
    pub fn leaf(&self) -> Leaf {
        from_bytes(&self.bytes).expect("these are the bytes of a leaf")
    }
}

/// What follows from a command: an event if anything changes, and what the caller is told.
struct Decision {
    event: Option<Event>,
    answer: Answer,
}

impl Decision {
    fn event(event: Event) -> Result<Self, Refusal> {
        Ok(Self {
            event: Some(event),
            answer: Answer::Done,
        })
    }

    fn answered(event: Event, answer: Answer) -> Result<Self, Refusal> {
        Ok(Self {
            event: Some(event),
            answer,
        })
    }

    fn nothing_new(answer: Answer) -> Result<Self, Refusal> {
        Ok(Self { event: None, answer })
    }
}

/// The last outcomes of an actor under its present epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
struct SequenceWindow {
    epoch: Epoch,
    high: Sequence,
    outcomes: imbl::OrdMap<Sequence, Outcome>,
}

canonical!(struct SequenceWindow { epoch, high, outcomes });

impl Ledger {
    /// Applies one command. Total and deterministic: every replica gets the same outcome and the same leaf.
    pub fn apply(&mut self, command: Command) -> Application {
        let (outcomes, leaves) = self.apply_all(vec![command]);
        let mut entries = leaves.entries();
        Application {
            outcome: outcomes.into_iter().next().expect("one command has one outcome"),
            entry: entries.next(),
            alarms: entries.collect(),
        }
    }

    /// Applies commands that came together, each as [`apply`](Self::apply) does, and faster: an outcome for each, and what they
    /// add to the decision log.
    pub fn apply_all(&mut self, commands: Vec<Command>) -> (Vec<Outcome>, Leaves) {
        let fingerprints = Fingerprint::each(&commands);
        self.prefetch(&fingerprints);
        let mut leaves = Leaves::after(EntryNo(self.log.size()), commands.len());
        let both = commands.into_iter().zip(fingerprints);
        let outcomes = both.map(|(command, fingerprint)| {
            let before = self.number;
            let outcome = self.decide_and_evolve(command, fingerprint, &mut leaves);
            // An active mutant is left for the simulation's own checks to find.
            if cfg!(debug_assertions) && !crate::mutation::is_any_active() {
                assert_eq!(
                    self.missed_revocation(before),
                    None,
                    "a release outlasts a new entry of its gate (P19)"
                );
            }
            outcome
        });
        let outcomes = outcomes.collect();
        self.log.extend(leaves.hash().iter().copied());
        (outcomes, leaves)
    }

    /// A request from outside comes with its fingerprint. The new leaves are not in the log's tree yet.
    fn decide_and_evolve(
        &mut self,
        command: Command,
        fingerprint: Option<Fingerprint>,
        leaves: &mut Leaves,
    ) -> Outcome {
        self.number = CommandNo(self.number.0 + 1);
        self.now = mutant!(ClockGoesBack, command.at, self.time_at(command.at));
        self.evict_expired_responses();
        if let Err(refusal) = self.admits(&command.body) {
            // Not kept as the answer: the same request is right once the cluster is upgraded.
            return Outcome::Refused(refusal);
        }
        match command.body {
            CommandBody::External(external) => {
                let fingerprint = fingerprint.expect("every request from outside has one");
                let outcome = self.apply_external(external, fingerprint, leaves);
                self.shown_outcome(outcome)
            }
            CommandBody::Actor(actor) => {
                let key = actor.key.clone();
                if let Some(outcome) = self.fence(&actor) {
                    return outcome;
                }
                let by = Actor::Placed {
                    key: key.clone(),
                    epoch: actor.epoch,
                };
                let decision = self.decide_actor(&actor);
                let outcome = self.carry_out(by, decision, leaves);
                self.remember(&key, actor.sequence, &outcome);
                outcome
            }
            CommandBody::Cluster(body) => {
                if let (ClusterCommand::RestoreFrozen { cluster, until }, Some(former)) = (&body, self.former) {
                    return self.restore_frozen(*cluster, former, *until, leaves);
                }
                let decision = self.decide_cluster(&body);
                if let ClusterCommand::ScannerHeartbeat {
                    scanner,
                    valid_ms,
                    folder_readable,
                    delivered_until,
                } = &body
                {
                    self.record_heartbeat(scanner, *valid_ms, *folder_readable, *delivered_until);
                }
                self.carry_out(Actor::Cluster, decision, leaves)
            }
        }
    }

    /// Log time once a command was stamped with `at`.
    fn time_at(&self, at: Timestamp) -> Timestamp {
        let was_wrong = self.holds(Rule::TimeComesBack) && self.now.millis_since(at) > TIME_AHEAD_MS;
        if was_wrong { at } else { self.now.max(at) }
    }

    fn apply_external(&mut self, command: ExternalCommand, fingerprint: Fingerprint, leaves: &mut Leaves) -> Outcome {
        if let Some(outcome) = self.cached_response(fingerprint, &command.request) {
            return outcome;
        }
        if let Err(refusal) = self.founded() {
            // Not kept as the answer: the caller is told to ask again, and does so under the same id.
            return Outcome::Refused(refusal);
        }
        let ExternalCommand {
            source,
            request,
            principal,
            body,
        } = command;
        let parties = match &body {
            _ if self.holds(Rule::PersonalDataIsErasable) => Vec::new(),
            ExternalBody::Announce(announcement) => announcement.manifest.parties(),
            ExternalBody::Amend {
                declaration: Some(declaration),
                ..
            } => declaration.parties(),
            _ => Vec::new(),
        };
        let model = match &body {
            ExternalBody::AddModel(model) => Some(model.clone()),
            _ => None,
        };
        let first = match &body {
            ExternalBody::Decide {
                inspection,
                ruling,
                reason,
                salt,
                ..
            } => Some((
                *inspection,
                self.first_ruling(&principal, *ruling, reason.clone(), *salt),
            )),
            _ => None,
        };
        let by = Actor::External {
            source: source.clone(),
            request,
            principal: principal.clone(),
        };
        let outcome = self.apply_request(
            &mut reports::Request {
                by,
                source: &source,
                principal: &principal,
                leaves,
            },
            body,
        );
        self.keep_personal(parties, &outcome);
        self.keep_model(model, &outcome);
        self.keep_ruling(first, &outcome);
        self.cache_response(fingerprint, &outcome);
        outcome
    }

    /// Turns a decision into an outcome, and its event into a leaf and into state.
    fn carry_out(&mut self, by: Actor, decision: Result<Decision, Refusal>, leaves: &mut Leaves) -> Outcome {
        let decision = match decision {
            Ok(decision) => decision,
            Err(refusal) => return Outcome::Refused(refusal),
        };
        let Some(event) = decision.event else {
            return Outcome::Applied(Applied {
                number: self.number,
                entry: None,
                answer: decision.answer,
            });
        };
        let leaf = Leaf {
            number: self.number,
            at: self.now,
            actor: by,
            event,
        };
        let entry = leaves.next();
        let size = leaves.push(&leaf);
        if size > LEAF_MAX {
            leaves.pop();
            return Outcome::Refused(Refusal::new(
                RefusalReason::TooMany,
                "",
                format!("its log entry would have {size} bytes; at most {LEAF_MAX} are allowed"),
            ));
        }
        for alarm in self.evolve(entry, leaf) {
            self.append(Event::DriftAlarmed { alarm }, leaves);
        }
        if let Some(rollback) = self.rollback_due() {
            self.append(rollback, leaves);
        }
        let number = self.number;
        while let Some(event) = self.stop_entry_due() {
            self.take_number();
            self.append(event, leaves);
        }
        Outcome::Applied(Applied {
            number,
            entry: Some(entry),
            answer: decision.answer,
        })
    }

    /// Logs a consequence of the last event, under the current command number.
    fn append(&mut self, event: Event, leaves: &mut Leaves) {
        let leaf = Leaf {
            number: self.number,
            at: self.now,
            actor: Actor::Cluster,
            event,
        };
        let entry = leaves.next();
        leaves.push(&leaf);
        self.evolve(entry, leaf);
    }

    /// Takes in a leaf of an existing decision log: how an auditor rebuilds the state from the log alone. Answers that
    /// only the log's writers need (to repeated requests and actor commands) are not rebuilt. Returns the drift alarms that
    /// must follow in the log, right after this leaf and in this order.
    pub fn replay(&mut self, leaf: Leaf) -> Vec<DriftAlarm> {
        let no = EntryNo(self.log.size());
        self.number = leaf.number;
        self.now = leaf.at;
        self.log.append(leaf_hash(&leaf.bytes()));
        let alarms = self.evolve(no, leaf);
        // The log has these entries; asking for them forgets the inspections that need none.
        self.stop_entry_due();
        alarms
    }

    fn remember(&mut self, key: &crate::cluster::placement::ActorKey, sequence: Sequence, outcome: &Outcome) {
        let Some(window) = self.sequences.get_mut(key) else {
            return;
        };
        window.high = window.high.max(sequence);
        window.outcomes.insert(sequence, outcome.clone());
        let oldest = Sequence(window.high.0.saturating_sub(OUTCOMES_KEPT - 1));
        while let Some((first, _)) = window.outcomes.get_min() {
            if *first >= oldest {
                break;
            }
            let first = *first;
            window.outcomes.remove(&first);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_time_never_goes_back_but_from_far_ahead_under_the_rules_of_version_2() {
        let stamped = |version, times: &[u64]| {
            let mut ledger = Ledger {
                version,
                ..Ledger::default()
            };
            let mut now = |at: &u64| {
                let body = CommandBody::Cluster(ClusterCommand::ActivateVersion { version });
                ledger.apply(Command {
                    at: Timestamp(*at),
                    traceparent: String::new(),
                    body,
                });
                ledger.now().0
            };
            times.iter().map(&mut now).collect::<Vec<_>>()
        };
        let far = 3 * TIME_AHEAD_MS;
        let times = [far, far - 5, far - TIME_AHEAD_MS, 7, 6, 9];
        assert_eq!(stamped(2, &times), [far, far, far, 7, 7, 9]);
        assert_eq!(stamped(1, &times), [far; 6]);
    }
}
