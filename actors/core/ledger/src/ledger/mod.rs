//! The ledger, the cluster's replicated state machine.
//!
//! A command is applied in two steps. *Deciding* reads the state and returns an event or a refusal, without changing
//! anything. *Evolving* applies the event to the state and cannot fail. A refused command therefore has no effect by
//! construction, and an auditor can rebuild the state by replaying the decision log.
//!
//! All state is held in ordered persistent maps, so cloning the ledger is O(1). This gives snapshots and readers a
//! consistent view without blocking writes.

mod access;
mod accounts;
mod actor;
mod alarms;
mod announcements;
mod awaited;
mod cases;
mod casework;
mod checks;
mod cluster;
mod column_choices;
mod device_duties;
mod digest_map;
mod documents;
mod drift;
mod drills;
mod evolve;
mod exit_preview;
mod exits;
mod external;
mod feature_gates;
mod follow_ups;
mod four_eyes;
mod freeze;
mod gate;
mod house_bills;
mod idempotency;
mod image_review;
mod installation;
mod instruction_inputs;
mod instructions;
mod jobs;
mod leaves;
mod legacy;
mod log_keys;
mod mail;
mod manifests;
mod planning;
mod policies;
mod recovery;
mod rejections;
mod replay;
mod replication;
mod reports;
mod rescans;
mod retention;
mod rollout;
mod roster;
mod rulings;
mod scan_waivers;
mod scans;
mod scheduling;
mod sessions;
mod standbys;
mod state;
mod targeting;
#[cfg(test)]
mod testing;
mod unreleased_exits;
mod upgrade;
mod users;
mod validation;
mod visits;
mod way_out;
mod webhooks;
mod workload;

use portcullis_domain::codec::{canonical, from_bytes};
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::detail::legacy::downgrade;
use portcullis_domain::drift::DriftAlarm;
use portcullis_domain::event::{Actor, Event, LEAF_MAX, Leaf};
use portcullis_domain::id::{CommandNo, EntryNo, Epoch, Sequence, Timestamp};
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::outcome::{Answer, Applied, Outcome, Refusal, RefusalReason};
use portcullis_domain::selection::draw::VerifiedDraws;

use self::idempotency::Fingerprint;

pub use access::Scope;
pub use exit_preview::ExitPreview;
pub use image_review::{OpenReview, ReviewBacklog};
pub use instruction_inputs::{InstructionContext, InstructionDependency};
pub use leaves::Leaves;
pub use log_keys::LogKey;
pub use policies::Activation;
pub use portcullis_domain::device_mark::DeviceMark;
pub use replay::{CaseReplay, DrawVerifiedLeaf, Replay};
pub use reports::StandingPermit;
pub use rollout::{COMPARISONS_MAX, Candidate, Ending, Rollout, Run, UnmetCriterion};
pub use scans::{Downtime, RecordTask, ScanTarget, Scanner, ScannerState};
pub use state::Ledger;
pub use targeting::{HOLDS_MAX, OrderEffect, SELECTION_CARRY_OVER_MS};
pub use upgrade::UpgradeBlocker;
pub use visits::{AgencyHoldRecord, LiftRequest};
pub use workload::{CycleBasis, IsAbsent, LaneIntake, OUTLOOK_MS, Workload, WorkloadContainer, WorkloadLane};

/// Minimum time for which responses to external requests are cached, in milliseconds of log time. The period starts
/// when the request is answered. For an announcement, it starts when the container departs.
pub const RESPONSE_RETENTION_MS: u64 = 24 * 3600 * 1000;

/// If log time is more than this many milliseconds ahead of the leader's clock, it came from a faulty clock and is
/// reset. Smaller differences are normal clock skew between leaders, even if the port's clock runs a few hundred times
/// faster than real time.
pub const LOG_TIME_RESET_THRESHOLD_MS: u64 = 30 * 60 * 1000;

/// Number of outcomes cached per actor, which also limits its in-flight commands.
pub(crate) const CACHED_OUTCOMES_PER_ACTOR: u64 = 64;

/// The result of applying a command.
#[derive(Debug, Clone, PartialEq)]
pub struct ApplyResult {
    /// The response for the caller.
    pub outcome: Outcome,
    /// The command's log entry, if the state changed.
    pub entry: Option<LogEntry>,
    /// The log entries that follow `entry`, which need not be alarms. Examples are a drift alarm, and an entry for each
    /// container that a new hold stops.
    pub alarms: Vec<LogEntry>,
}

impl ApplyResult {
    /// Returns all new log entries, in order.
    pub fn into_entries(self) -> impl Iterator<Item = LogEntry> {
        self.entry.into_iter().chain(self.alarms)
    }
}

/// A new leaf of the decision log.
#[derive(Debug, Clone, PartialEq)]
pub struct LogEntry {
    /// The position in the log.
    pub no: EntryNo,
    /// The leaf's canonical encoding.
    pub bytes: Vec<u8>,
}

impl LogEntry {
    /// Decodes the leaf.
    pub fn leaf(&self) -> Leaf {
        from_bytes(&self.bytes).expect("entry bytes should decode")
    }
}

/// The result of deciding a command: an event if the state changes, and the response for the caller.
struct Decision {
    event: Option<Event>,
    response: Answer,
}

impl Decision {
    fn event(event: Event) -> Result<Self, Refusal> {
        Ok(Self {
            event: Some(event),
            response: Answer::Done,
        })
    }

    fn with_response(event: Event, response: Answer) -> Result<Self, Refusal> {
        Ok(Self {
            event: Some(event),
            response,
        })
    }

    fn no_change(response: Answer) -> Result<Self, Refusal> {
        Ok(Self { event: None, response })
    }
}

/// An actor's most recent outcomes in its current epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
struct SequenceWindow {
    epoch: Epoch,
    highest: Sequence,
    outcomes: imbl::OrdMap<Sequence, Outcome>,
}

canonical!(struct SequenceWindow { epoch, highest, outcomes });

impl Ledger {
    /// Applies one command. Every possible command has an outcome, and the function is deterministic: every replica
    /// gets the same outcome and the same leaf.
    pub fn apply(&mut self, command: Command) -> ApplyResult {
        let (outcomes, leaves) = self.apply_all(vec![command]);
        let mut entries = leaves.entries();
        ApplyResult {
            outcome: outcomes.into_iter().next().expect("one command has one outcome"),
            entry: entries.next(),
            alarms: entries.collect(),
        }
    }

    /// Applies a batch of commands. Equivalent to calling [`apply`](Self::apply) for each, but faster. Returns one
    /// outcome per command and the new leaves.
    pub fn apply_all(&mut self, commands: Vec<Command>) -> (Vec<Outcome>, Leaves) {
        self.apply_all_with_draws(commands, &VerifiedDraws::default())
    }

    /// Like [`apply_all`](Self::apply_all), but does not verify again the proofs in `draws`. The result is the same
    /// whatever `draws` holds.
    pub fn apply_all_with_draws(&mut self, commands: Vec<Command>, draws: &VerifiedDraws) -> (Vec<Outcome>, Leaves) {
        let fingerprints = Fingerprint::for_batch(&commands);
        self.prefetch(&fingerprints);
        let mut leaves = Leaves::starting_at(EntryNo(self.log.size()), commands.len());
        let fingerprinted = commands.into_iter().zip(fingerprints);
        let outcomes = fingerprinted.map(|(command, fingerprint)| {
            let previous_command_no = self.command_no;
            let outcome = self.decide_and_evolve(command, fingerprint, draws, &mut leaves);
            let outcome = self.in_stored_form(outcome);
            // Skip this assertion in mutation tests, which inject a deliberate bug to test that the simulation's own
            // checks detect it.
            if cfg!(debug_assertions) && !portcullis_domain::mutation::is_any_active() {
                assert_eq!(
                    self.missed_revocation(previous_command_no),
                    None,
                    "a new blocker did not revoke a release (P19)"
                );
            }
            outcome
        });
        let outcomes = outcomes.collect();
        self.log.extend(leaves.compute_hashes().iter().copied());
        (outcomes, leaves)
    }

    /// Applies one command of a batch. `fingerprint` must be set for external commands. The caller adds the new leaves
    /// to the Merkle tree.
    fn decide_and_evolve(
        &mut self,
        command: Command,
        fingerprint: Option<Fingerprint>,
        draws: &VerifiedDraws,
        leaves: &mut Leaves,
    ) -> Outcome {
        self.command_no = CommandNo(self.command_no.0 + 1);
        // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
        self.now = mutant!(ClockGoesBack, command.at, self.next_log_time(command.at));
        self.responses.evict_expired(self.now);
        if let Err(refusal) = self.check_command_supported(&command.body) {
            // Not cached, because the same request becomes valid once the cluster is upgraded.
            return Outcome::Refused(refusal);
        }
        match command.body {
            CommandBody::External(external) => {
                let fingerprint = fingerprint.expect("external commands have a fingerprint");
                let outcome = self.apply_external(external, fingerprint, leaves);
                self.outcome_for_clients(outcome)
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
                let outcome = self.apply_decision(by, decision, leaves);
                self.cache_actor_outcome(&key, actor.sequence, &outcome);
                outcome
            }
            CommandBody::Cluster(body) => {
                if let (ClusterCommand::RestoreFrozen { cluster, until }, Some(former)) = (&body, self.former_cluster) {
                    return self.restore_frozen(*cluster, former, *until, leaves);
                }
                let decision = self.decide_cluster_with_draws(&body, draws);
                if let ClusterCommand::ScannerHeartbeat {
                    scanner,
                    valid_ms,
                    folder_readable,
                    delivered_until,
                } = &body
                {
                    self.record_heartbeat(scanner, *valid_ms, *folder_readable, *delivered_until);
                }
                self.apply_decision(Actor::Cluster, decision, leaves)
            }
        }
    }

    /// Returns the log time after a command with timestamp `at`. Log time never goes back, except to correct a faulty
    /// clock.
    fn next_log_time(&self, at: Timestamp) -> Timestamp {
        if let Some(time) = self.legacy_next_log_time(at) {
            return time;
        }
        let is_too_far_ahead = self.now.millis_since(at) > LOG_TIME_RESET_THRESHOLD_MS;
        if is_too_far_ahead { at } else { self.now.max(at) }
    }

    fn apply_external(&mut self, command: ExternalCommand, fingerprint: Fingerprint, leaves: &mut Leaves) -> Outcome {
        if let Some(outcome) = self.cached_response(fingerprint, &command.request) {
            return outcome;
        }
        if let Err(refusal) = self.check_bootstrapped() {
            // Not cached, because the caller retries with the same request id.
            return Outcome::Refused(refusal);
        }
        let ExternalCommand {
            source,
            request,
            principal,
            body,
        } = command;
        let parties = self.legacy_parties_to_store(&body).unwrap_or_default();
        let model = match &body {
            ExternalBody::AddModel(model) => Some(model.clone()),
            _ => None,
        };
        let first_ruling = match &body {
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
            &mut reports::RequestContext {
                by,
                source: &source,
                principal: &principal,
                leaves,
            },
            body,
        );
        self.store_personal_values(parties, &outcome);
        self.store_model(model, &outcome);
        self.store_sealed_ruling(first_ruling, &outcome);
        self.cache_response(fingerprint, &outcome);
        outcome
    }

    /// Logs and applies a decision's event and any follow-up events, and returns the outcome.
    fn apply_decision(&mut self, by: Actor, decision: Result<Decision, Refusal>, leaves: &mut Leaves) -> Outcome {
        let decision = match decision {
            Ok(decision) => decision,
            Err(refusal) => return Outcome::Refused(refusal),
        };
        let Some(event) = decision.event else {
            return Outcome::Applied(Applied {
                number: self.command_no,
                entry: None,
                answer: decision.response,
            });
        };
        let entry = leaves.next_entry();
        let mut leaf = self.new_leaf(entry, by, event);
        let mut size = leaves.push(&leaf);
        if size > LEAF_MAX {
            // Truncated sentences can be smaller than typed details, and are better than losing the event.
            leaves.pop();
            downgrade(&mut leaf.event);
            size = leaves.push(&leaf);
        }
        if size > LEAF_MAX {
            leaves.pop();
            return Outcome::Refused(Refusal::typed(
                RefusalReason::TooMany,
                "",
                detail!("entry-too-large", bytes = size, max_bytes = LEAF_MAX),
            ));
        }
        for alarm in self.evolve(entry, leaf) {
            self.append_follow_up(Event::DriftAlarmed { alarm }, leaves);
        }
        if let Some(rollback) = self.rollback_due() {
            self.append_follow_up(rollback, leaves);
        }
        let number = self.command_no;
        while let Some(event) = self.next_follow_up_event() {
            self.advance_command_number();
            self.append_follow_up(event, leaves);
        }
        Outcome::Applied(Applied {
            number,
            entry: Some(entry),
            answer: decision.response,
        })
    }

    /// Logs a consequence of the last event, under the current command number.
    fn append_follow_up(&mut self, event: Event, leaves: &mut Leaves) {
        let entry = leaves.next_entry();
        let leaf = self.new_leaf(entry, Actor::Cluster, event);
        leaves.push(&leaf);
        self.evolve(entry, leaf);
    }

    fn new_leaf(&self, entry: EntryNo, actor: Actor, event: Event) -> Leaf {
        Leaf {
            number: self.command_no,
            at: self.now,
            actor,
            event: self.in_stored_form(event),
            salt: self.leaf_salt(entry),
        }
    }

    /// Applies a leaf from an existing decision log, which lets an auditor rebuild the state from the log alone. Cached
    /// responses to requests and actor commands are not rebuilt, because only a live cluster needs them. Returns the
    /// drift alarms that must directly follow this leaf in the log, in order.
    pub fn replay(&mut self, leaf: Leaf) -> Vec<DriftAlarm> {
        let no = EntryNo(self.log.size());
        self.command_no = leaf.number;
        self.now = leaf.at;
        self.log.append(leaf_hash(&leaf.bytes()));
        let alarms = self.evolve(no, leaf);
        // Discard the result, because the log already contains the follow-up events. The call is needed for its side
        // effect: it dequeues the inspections that need no follow-up event.
        self.next_follow_up_event();
        alarms
    }

    fn cache_actor_outcome(
        &mut self,
        key: &portcullis_domain::placement::ActorKey,
        sequence: Sequence,
        outcome: &Outcome,
    ) {
        let outcome = self.in_stored_form(outcome.clone());
        let Some(window) = self.sequences.get_mut(key) else {
            return;
        };
        window.highest = window.highest.max(sequence);
        window.outcomes.insert(sequence, outcome);
        let oldest = Sequence(window.highest.0.saturating_sub(CACHED_OUTCOMES_PER_ACTOR - 1));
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
    fn log_time_is_monotonic_unless_far_ahead_in_version_2() {
        let log_times = |version, times: &[u64]| {
            let mut ledger = Ledger {
                version,
                ..Ledger::default()
            };
            let mut apply_at = |at: &u64| {
                let body = CommandBody::Cluster(ClusterCommand::ActivateVersion { version });
                ledger.apply(Command {
                    at: Timestamp(*at),
                    traceparent: String::new(),
                    body,
                });
                ledger.now().0
            };
            times.iter().map(&mut apply_at).collect::<Vec<_>>()
        };
        let ahead = 3 * LOG_TIME_RESET_THRESHOLD_MS;
        let times = [ahead, ahead - 5, ahead - LOG_TIME_RESET_THRESHOLD_MS, 7, 6, 9];
        assert_eq!(log_times(2, &times), [ahead, ahead, ahead, 7, 7, 9]);
        assert_eq!(log_times(1, &times), [ahead; 6]);
    }
}
